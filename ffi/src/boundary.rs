//! The boundary between C and Rust: panics, pointers, strings, and structs that grow.

use std::ffi::{c_char, CStr};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::path::PathBuf;

use libraft::{Code, Error, Result};

use crate::error::{libraft_error, ErrorObject, LIBRAFT_OK};
use crate::handle;
use crate::sanitizer;

/// Like [`run`], for exported functions that hand something to the library, or change something.
///
/// # Safety
/// `error` is NULL or valid for a write.
pub unsafe fn call(error: *mut *mut libraft_error, body: impl FnOnce() -> Result<()>) -> i32 {
    sanitizer::release();
    // SAFETY: the caller guarantees it.
    unsafe { run(error, body) }
}

/// Runs the body of an exported function. Every exported function that returns a code goes through
/// here. Panics are caught here. A failure becomes a code and, if the caller asked for it, an error
/// object.
///
/// # Safety
/// `error` is NULL or valid for a write.
pub unsafe fn run(error: *mut *mut libraft_error, body: impl FnOnce() -> Result<()>) -> i32 {
    let failed = match catch_unwind(AssertUnwindSafe(body)) {
        Ok(Ok(())) => return LIBRAFT_OK,
        Ok(Err(failed)) => Ok(failed),
        Err(payload) => Err(payload),
    };
    // SAFETY: the caller guarantees it.
    unsafe { report(error, failed) }
}

/// Not inlined, like the other helpers that every exported function uses: the library has a limit
/// on its size.
///
/// # Safety
/// As for [`run`].
#[cold]
#[inline(never)]
unsafe fn report(error: *mut *mut libraft_error, failed: std::thread::Result<Error>) -> i32 {
    let failed = failed.unwrap_or_else(|payload| panicked(payload.as_ref()));
    let code = failed.code.number();
    if !error.is_null() && error.is_aligned() {
        // If no handle is free, the caller gets only the code.
        let object = handle::insert(ErrorObject::new(failed)).unwrap_or(std::ptr::null_mut());
        // SAFETY: not NULL and aligned; the caller guarantees the rest.
        unsafe { error.write(object) };
    }
    code
}

/// Runs the body of an exported function that returns something other than a code. After a panic it
/// returns `fallback`.
pub fn value<T>(fallback: T, body: impl FnOnce() -> T) -> T {
    catch_unwind(AssertUnwindSafe(body)).unwrap_or(fallback)
}

/// The error that a caller gets for a panic.
#[cold]
#[inline(never)]
pub fn panicked(payload: &(dyn std::any::Any + Send)) -> Error {
    let what = payload
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| payload.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("a panic without a message");
    Error::unknown(
        Code::Panicked,
        format!("libraft panicked, which is a defect of the library; please report: {what}"),
    )
}

#[cold]
#[inline(never)]
pub fn invalid(message: impl Into<String>) -> Error {
    Error::rejected(Code::InvalidArgument, message)
}

/// An output pointer. It is written only on success.
pub struct Out<T>(*mut T);

impl<T> Out<T> {
    /// # Safety
    /// `pointer` is NULL or valid for a write of `T` until the call returns.
    pub unsafe fn required(pointer: *mut T, name: &str) -> Result<Out<T>> {
        if pointer.is_null() {
            return Err(invalid(format!("{name} is NULL: there is no place for the output")));
        }
        // SAFETY: the caller guarantees it.
        unsafe { Out::optional(pointer, name) }
    }

    /// # Safety
    /// As [`Out::required`]. NULL means that the caller does not want this output.
    pub unsafe fn optional(pointer: *mut T, name: &str) -> Result<Out<T>> {
        if !pointer.is_aligned() {
            return Err(invalid(format!("{name} is not aligned")));
        }
        Ok(Out(pointer))
    }

    pub fn is_wanted(&self) -> bool {
        !self.0.is_null()
    }

    pub fn set(self, value: T) {
        if self.is_wanted() {
            // SAFETY: not NULL and aligned. The caller that made `self` guarantees the rest.
            unsafe { self.0.write(value) };
        }
    }
}

/// Bytes of the caller. `data` may be NULL if `length` is 0.
///
/// # Safety
/// `data` is valid for reads of `length` bytes for `'a`.
pub unsafe fn bytes<'a>(
    data: *const std::ffi::c_void,
    length: usize,
    name: &str,
) -> Result<&'a [u8]> {
    // SAFETY: the caller guarantees it; bytes have no invalid values.
    unsafe { array(data.cast::<u8>(), length, name) }
}

/// An array of the caller. `data` may be NULL if `count` is 0.
///
/// # Safety
/// `data` is valid for reads of `count` values for `'a`.
pub unsafe fn array<'a, T>(data: *const T, count: usize, name: &str) -> Result<&'a [T]> {
    if count == 0 {
        return Ok(&[]);
    }
    if data.is_null() {
        return Err(invalid(format!("{name} is NULL, but its length is {count}")));
    }
    if !data.is_aligned() {
        return Err(invalid(format!("{name} is not aligned")));
    }
    if count > isize::MAX as usize / size_of::<T>().max(1) {
        return Err(invalid(format!("{name} cannot have {count} elements")));
    }
    // SAFETY: not NULL, aligned, of a possible size; the caller guarantees the memory.
    Ok(unsafe { std::slice::from_raw_parts(data, count) })
}

/// A string of the caller, in UTF-8, which ends with a NUL.
///
/// # Safety
/// `text` is NULL or ends with a NUL.
#[inline(never)]
pub unsafe fn text(text: *const c_char, name: &str) -> Result<String> {
    if text.is_null() {
        return Err(invalid(format!("{name} is NULL")));
    }
    // SAFETY: not NULL; the caller guarantees the NUL at its end.
    let bytes = unsafe { CStr::from_ptr(text) };
    bytes.to_str().map(str::to_string).map_err(|error| {
        Error::rejected(
            Code::InvalidUtf8,
            format!("{name} is not UTF-8 from byte {} on", error.valid_up_to()),
        )
    })
}

/// Like [`text`], but NULL is allowed and gives None.
///
/// # Safety
/// As [`text`].
pub unsafe fn optional_text(pointer: *const c_char, name: &str) -> Result<Option<String>> {
    if pointer.is_null() {
        return Ok(None);
    }
    // SAFETY: the caller guarantees it.
    unsafe { text(pointer, name) }.map(Some)
}

/// An array of strings of the caller.
///
/// # Safety
/// As [`array`], and as [`text`] for each element.
pub unsafe fn texts(data: *const *const c_char, count: usize, name: &str) -> Result<Vec<String>> {
    // SAFETY: the caller guarantees it.
    let pointers = unsafe { array(data, count, name) }?;
    let read = |(pointer, number): (&*const c_char, usize)| {
        // SAFETY: the caller guarantees it.
        unsafe { text(*pointer, &format!("item {number} of {count} in {name}")) }
    };
    pointers.iter().zip(1..).map(read).collect()
}

/// A path, which may contain any bytes that the file system accepts; None for NULL.
///
/// # Safety
/// As [`text`].
pub unsafe fn path(pointer: *const c_char) -> Option<PathBuf> {
    if pointer.is_null() {
        return None;
    }
    // SAFETY: not NULL; the caller guarantees the NUL at its end.
    let bytes = unsafe { CStr::from_ptr(pointer) };
    Some(libraft::os::file::path_from_bytes(bytes.to_bytes()))
}

/// Checks a flag of the caller: 0 or 1.
pub fn flag(value: i32, name: &str) -> Result<bool> {
    match value {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(invalid(format!("`{name}` is {value}, but must be 0 or 1"))),
    }
}

/// Checks a reserved field: it must be 0, so that a later version can give it a meaning.
pub fn zero(value: i32, name: &str) -> Result<()> {
    if value == 0 {
        return Ok(());
    }
    Err(invalid(format!("`{name}` is {value}, but must be 0: call ..._init first")))
}

/// A struct that begins with its size, so that it can grow: a caller that was compiled with another
/// version of the header has a longer or a shorter one.
///
/// # Safety
/// The struct is `repr(C)` and has no padding. Its first field is a `usize`: the size. All bytes
/// zero is a valid value. So is every mixture of a caller's bytes and those of `initial`, as long
/// as the caller's fields have the types of the header.
pub unsafe trait SizeFirst: Copy {
    const NAME: &'static str;
    /// The size of the struct in its first version. No caller has a shorter one.
    const FIRST_SIZE: usize;

    /// The defaults, or zeros. `..._init` fills these in, and a shorter struct of a caller gets
    /// them for the fields that it lacks.
    fn initial() -> Self {
        // SAFETY: zero is a value, as the trait's contract says.
        unsafe { std::mem::zeroed() }
    }
}

/// No struct will ever be longer than this. If the size is larger, the caller has not initialized
/// it.
const SIZE_LIMIT: usize = 4096;

/// Copies a caller's struct. Fields that the caller's version lacks get their value from `initial`.
/// Fields that this version does not know must be zero; otherwise the caller asks for something
/// that this library cannot do.
///
/// # Safety
/// `pointer` is NULL or valid for reads of as many bytes as its first field says.
#[inline(never)]
pub unsafe fn read_sized<T: SizeFirst>(pointer: *const T) -> Result<T> {
    // SAFETY: the caller guarantees it.
    match unsafe { read_sized_leniently(pointer) }? {
        (value, None) => Ok(value),
        (_, Some(refused)) => Err(refused),
    }
}

/// Like [`read_sized`], but if unknown fields are not zero, it returns the known fields together
/// with the error.
///
/// # Safety
/// As [`read_sized`].
pub unsafe fn read_sized_leniently<T: SizeFirst>(pointer: *const T) -> Result<(T, Option<Error>)> {
    let size = sized_header(pointer)?;
    let known = size.min(size_of::<T>());
    let mut value = T::initial();
    // SAFETY: both are valid for `known` bytes and do not overlap; every mixture of a caller's
    // bytes and the initial ones is a value of `T`.
    unsafe {
        std::ptr::copy_nonoverlapping(pointer.cast::<u8>(), (&raw mut value).cast(), known);
    }
    // SAFETY: the caller guarantees `size` bytes.
    let tail = unsafe { std::slice::from_raw_parts(pointer.cast::<u8>().add(known), size - known) };
    let refused = tail.iter().any(|byte| *byte != 0).then(|| {
        Error::rejected(
            Code::InvalidSize,
            format!(
                "{} uses fields that this version of libraft does not know; use a newer library",
                T::NAME
            ),
        )
    });
    Ok((value, refused))
}

/// Writes a struct to a caller's struct, up to the caller's size.
///
/// # Safety
/// `pointer` is NULL or valid for reads and writes of as many bytes as its first field says.
#[inline(never)]
pub unsafe fn write_sized<T: SizeFirst>(pointer: *mut T, value: &T) -> Result<()> {
    let size = sized_header(pointer)?;
    // SAFETY: the caller guarantees `size` bytes.
    unsafe { fill(pointer, size, value) };
    Ok(())
}

/// Gives a caller's new struct its initial values: the body of every `..._init_sized`.
///
/// # Safety
/// `pointer` is NULL or valid for writes of `size` bytes.
pub unsafe fn init_sized<T: SizeFirst>(pointer: *mut T, size: usize) -> i32 {
    let body = || {
        check_size(pointer, size)?;
        // SAFETY: the caller guarantees `size` bytes.
        unsafe { fill(pointer, size, &T::initial()) };
        Ok(())
    };
    // SAFETY: NULL is allowed.
    unsafe { run(std::ptr::null_mut(), body) }
}

/// # Safety
/// `pointer` is valid for writes of `size` bytes, which hold at least the size itself.
unsafe fn fill<T: SizeFirst>(pointer: *mut T, size: usize, value: &T) {
    let target = pointer.cast::<u8>();
    let known = size.min(size_of::<T>());
    // SAFETY: never past `size` bytes of the target, nor past a `T`; the size is the first field.
    unsafe {
        std::ptr::copy((&raw const *value).cast::<u8>(), target, known);
        target.add(known).write_bytes(0, size - known);
        pointer.cast::<usize>().write(size);
    }
}

/// Validates an output struct up front, so that the work that fills it is not wasted.
pub fn check_sized<T: SizeFirst>(pointer: *const T) -> Result<()> {
    sized_header(pointer).map(|_| ())
}

fn sized_header<T: SizeFirst>(pointer: *const T) -> Result<usize> {
    if pointer.is_null() || !pointer.is_aligned() {
        return Err(invalid(format!("{} is NULL or not aligned", T::NAME)));
    }
    // SAFETY: aligned and not NULL; every such struct begins with its size, and callers have at
    // least that.
    let size = unsafe { pointer.cast::<usize>().read() };
    check_size(pointer, size)?;
    Ok(size)
}

fn check_size<T: SizeFirst>(pointer: *const T, size: usize) -> Result<()> {
    if pointer.is_null() || !pointer.is_aligned() {
        return Err(invalid(format!("{} is NULL or not aligned", T::NAME)));
    }
    // All structs consist of fields of eight bytes and pairs of four: another size would cut a
    // field in half.
    if size < T::FIRST_SIZE || size > SIZE_LIMIT || size % 8 != 0 {
        return Err(Error::rejected(
            Code::InvalidSize,
            format!(
                "{} says it has {size} bytes, and must have {} to {SIZE_LIMIT}; call {}_init first",
                T::NAME,
                T::FIRST_SIZE,
                T::NAME
            ),
        ));
    }
    Ok(())
}

/// Copies a string into a fixed array of a struct, with a NUL at its end. A string that is too long
/// is cut between two characters.
pub fn fixed_text<const N: usize>(text: &str) -> [c_char; N] {
    let mut end = text.len().min(N - 1);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    let mut fixed = [0; N];
    for (to, from) in fixed.iter_mut().zip(&text.as_bytes()[..end]) {
        *to = *from as c_char;
    }
    fixed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::{libraft_error_code, libraft_error_free};

    #[repr(C)]
    #[derive(Clone, Copy, Debug, PartialEq)]
    struct sample {
        size: usize,
        old: u64,
        new: u64,
    }

    // SAFETY: integers only, the size first.
    unsafe impl SizeFirst for sample {
        const NAME: &'static str = "sample";
        const FIRST_SIZE: usize = 16;

        fn initial() -> sample {
            sample { size: 0, old: 5, new: 6 }
        }
    }

    fn read(words: &[usize]) -> Result<sample> {
        // SAFETY: the tests pass arrays that are as long as their first word says, or refused
        // sizes.
        unsafe { read_sized(words.as_ptr().cast::<sample>()) }
    }

    #[test]
    fn a_panic_becomes_a_code_and_an_error_object() {
        let mut error = std::ptr::null_mut();
        // SAFETY: `error` is a place for a pointer.
        let code = unsafe { call(&mut error, || panic!("injected")) };
        assert_eq!(code, Code::Panicked.number());
        assert_eq!(handle::get(error).unwrap().error.message.matches("injected").count(), 1);
        // SAFETY: the handle is ours.
        unsafe {
            assert_eq!(libraft_error_code(error), code);
            libraft_error_free(error);
        }
    }

    #[test]
    fn a_panic_without_a_place_for_an_error_is_still_a_code() {
        // SAFETY: NULL is allowed.
        let code = unsafe { call(std::ptr::null_mut(), || panic!("injected")) };
        assert_eq!(code, Code::Panicked.number());
        assert_eq!(value(7, || panic!("injected")), 7);
    }

    #[test]
    fn what_a_shorter_struct_lacks_has_its_default() {
        assert_eq!(read(&[16, 7, 77]).unwrap(), sample { size: 16, old: 7, new: 6 });
        assert_eq!(read(&[24, 5, 77]).unwrap(), sample { size: 24, old: 5, new: 77 });
    }

    #[test]
    fn a_longer_struct_is_read_only_if_its_tail_is_zero() {
        assert_eq!(read(&[32, 5, 6, 0]).unwrap(), sample { size: 32, old: 5, new: 6 });
        assert_eq!(read(&[32, 5, 6, 1]).unwrap_err().code, Code::InvalidSize);
    }

    #[test]
    fn sizes_that_cannot_be_are_refused() {
        for size in [0, 8, 15, SIZE_LIMIT + 1, usize::MAX] {
            assert_eq!(read(&[size, 0, 0]).unwrap_err().code, Code::InvalidSize, "{size}");
        }
    }

    #[test]
    fn filling_never_writes_past_the_size_of_the_caller() {
        for size in [16usize, 24, 32] {
            let mut words = [0xEEEE_EEEE_EEEE_EEEEu64; 5];
            // SAFETY: the array is longer than any of the sizes.
            let code = unsafe { init_sized(words.as_mut_ptr().cast::<sample>(), size) };
            assert_eq!(code, LIBRAFT_OK);
            let mut expected = [size as u64, 5, 6, 0, 0];
            expected[size / 8..].fill(0xEEEE_EEEE_EEEE_EEEE);
            assert_eq!(words, expected, "{size}");
        }
    }

    #[test]
    fn no_struct_is_smaller_than_in_its_first_version() {
        fn check<T: SizeFirst>() {
            assert!(size_of::<T>() >= T::FIRST_SIZE, "{}", T::NAME);
        }
        check::<crate::interface::libraft_node_options>();
        check::<crate::interface::libraft_group_options>();
        check::<crate::interface::libraft_node_status>();
        check::<crate::interface::libraft_group_status>();
        check::<crate::completion::libraft_completer>();
        check::<crate::machine::libraft_state_machine>();
        check::<crate::queue::libraft_queue_options>();
    }

    #[test]
    fn a_long_text_is_cut_between_characters() {
        let fixed: [c_char; 4] = fixed_text("aäö");
        assert_eq!(fixed.map(|byte| byte as u8), [b'a', 0xC3, 0xA4, 0]);
        let fixed: [c_char; 4] = fixed_text("abä");
        assert_eq!(fixed.map(|byte| byte as u8), [b'a', b'b', 0, 0]);
    }
}
