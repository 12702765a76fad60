//! The boundary between C and Rust: panics, pointers, strings, and structs that grow.

use std::cell::Cell;
use std::ffi::{CStr, c_char};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::time::Duration;

use libraft::internals::error::panic_text;
use libraft::internals::os::file::path_from_bytes;
use libraft::{Bytes, Code, Error, Result};

use crate::base::{ErrorObject, LIBRAFT_OK, LIBRAFT_WAIT_FOREVER, libraft_error};
use crate::handle;
use crate::sanitizer;

/// Limit on what one function copies of its arguments: twice the largest proposal. A failed
/// allocation ends the process, so a length is checked before the copy, and not only by the core.
const COPIED_BYTES_MAX: usize = 64 << 20;

thread_local! {
    /// What the running function has copied. The limit is on the sum, because the elements of an
    /// array may all point to the same bytes.
    static COPIED_BYTES: Cell<usize> = const { Cell::new(0) };
}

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
    COPIED_BYTES.set(0);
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
    let what = panic_text(payload);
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

    pub fn set(&self, value: T) {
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

/// A copy of the caller's bytes.
///
/// # Safety
/// As [`bytes`].
pub unsafe fn copy(data: *const std::ffi::c_void, length: usize, name: &str) -> Result<Bytes> {
    // SAFETY: the caller guarantees it.
    unsafe { copy_array(data.cast::<u8>(), length, name) }.map(Bytes::from)
}

/// A copy of the caller's array.
///
/// # Safety
/// As [`array`].
pub unsafe fn copy_array<T: Copy>(data: *const T, count: usize, name: &str) -> Result<Vec<T>> {
    // SAFETY: the caller guarantees it.
    let given = unsafe { array(data, count, name) }?;
    count_copy(size_of_val(given), name)?;
    Ok(given.to_vec())
}

/// Call it before `length` bytes are copied. **Errors**: `TooLarge`.
#[inline(never)]
fn count_copy(length: usize, name: &str) -> Result<()> {
    let sum = COPIED_BYTES.get().saturating_add(length);
    if sum > COPIED_BYTES_MAX {
        let message =
            format!("with {name}, the arguments have {sum} bytes; the limit is {COPIED_BYTES_MAX}");
        return Err(Error::rejected(Code::TooLarge, message));
    }
    COPIED_BYTES.set(sum);
    Ok(())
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

/// A copy of the caller's string.
///
/// # Safety
/// As [`borrowed_text`].
#[inline(never)]
pub unsafe fn text(text: *const c_char, name: &str) -> Result<String> {
    // SAFETY: the caller guarantees it.
    let text = unsafe { borrowed_text(text, name) }?;
    count_copy(text.len(), name)?;
    Ok(text.to_string())
}

/// A string of the caller, in UTF-8.
///
/// # Safety
/// `text` is NULL, or ends with a NUL and is valid for `'a`.
pub unsafe fn borrowed_text<'a>(text: *const c_char, name: &str) -> Result<&'a str> {
    if text.is_null() {
        return Err(invalid(format!("{name} is NULL")));
    }
    // SAFETY: not NULL; the caller guarantees the NUL at its end.
    let bytes = unsafe { CStr::from_ptr(text) };
    bytes.to_str().map_err(|error| {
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

/// A path, which may contain any bytes that the file system accepts; None for NULL.
///
/// # Safety
/// As [`text`].
pub unsafe fn path(pointer: *const c_char) -> Result<Option<PathBuf>> {
    if pointer.is_null() {
        return Ok(None);
    }
    // SAFETY: not NULL; the caller guarantees the NUL at its end.
    let bytes = unsafe { CStr::from_ptr(pointer) };
    count_copy(bytes.count_bytes(), "a path")?;
    Ok(Some(path_from_bytes(bytes.to_bytes())))
}

/// Like [`path`], but refuses NULL and the empty path.
///
/// # Safety
/// As [`text`].
pub unsafe fn required_path(pointer: *const c_char, name: &str) -> Result<PathBuf> {
    // SAFETY: the caller guarantees it.
    let path = unsafe { path(pointer) }?.filter(|path| !path.as_os_str().is_empty());
    path.ok_or_else(|| invalid(format!("{name} is NULL or empty")))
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
pub fn reserved(value: i32) -> Result<()> {
    match value {
        0 => Ok(()),
        _ => Err(invalid(format!("a reserved field is {value}: fill the struct with zeros first"))),
    }
}

/// The error for a number that is none of the constants with this prefix.
pub fn unknown(what: &str, value: i32, prefix: &str) -> Error {
    invalid(format!("{what} is {value}, but must be one of LIBRAFT_{prefix}_..."))
}

pub fn duration(milliseconds: u64) -> Duration {
    match milliseconds {
        LIBRAFT_WAIT_FOREVER => Duration::MAX,
        _ => Duration::from_millis(milliseconds),
    }
}

/// Rounds down, so that the holder of a lease never counts on more than it has.
pub fn milliseconds(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}

/// A struct that the program fills in.
pub trait Input: Copy {
    type Read;

    /// # Safety
    /// Its pointers are as the crate's contract says.
    unsafe fn read(&self) -> Result<Self::Read>;
}

/// # Safety
/// As [`read_sized`] and [`Input::read`].
pub unsafe fn read<T: Input>(pointer: *const T) -> Result<T::Read> {
    // SAFETY: the caller guarantees it.
    unsafe { read_sized(pointer)?.read() }
}

/// # Safety
/// As [`read`].
pub unsafe fn read_or_default<T: Input<Read: Default>>(pointer: *const T) -> Result<T::Read> {
    // SAFETY: the caller guarantees it.
    unsafe { read_optional(pointer) }.map(Option::unwrap_or_default)
}

/// # Safety
/// As [`read`].
pub unsafe fn read_optional<T: Input>(pointer: *const T) -> Result<Option<T::Read>> {
    if pointer.is_null() {
        return Ok(None);
    }
    // SAFETY: the caller guarantees it.
    unsafe { read(pointer) }.map(Some)
}

/// Reads an array whose elements are as long as they say.
///
/// # Safety
/// As [`read`], for each of `count` elements.
pub unsafe fn read_array<T: Input>(first: *const T, count: usize) -> Result<Vec<T::Read>> {
    // SAFETY: the caller guarantees it.
    let read = |position: usize| unsafe {
        let size = size_at(first)?;
        let element = first.byte_add(position * size);
        if size_at(element)? != size {
            return Err(wrong_size::<T>("must have the same `struct_size` throughout an array"));
        }
        count_copy(size_of::<T::Read>(), name_of::<T>())?;
        read(element)
    };
    (0..count).map(read).collect()
}

/// No struct will ever be longer. If a size is larger, the caller has not initialized it.
const SIZE_LIMIT: usize = 4096;

/// Copies a caller's struct, which may be of another version of the header. Fields that it lacks
/// are zero. Fields that this version does not know must be zero; otherwise the caller asks for
/// something that this library cannot do.
///
/// # Safety
/// `T` is a struct of the header. `pointer` is NULL or valid for reads of as many bytes as its
/// first field says.
pub unsafe fn read_sized<T: Copy>(pointer: *const T) -> Result<T> {
    // SAFETY: the caller guarantees it.
    let (value, refused) = unsafe { read_sized_leniently(pointer) }?;
    refused.map_or(Ok(value), Err)
}

/// Like [`read_sized`], but if unknown fields are not zero, it returns the known fields together
/// with the error.
///
/// # Safety
/// As [`read_sized`].
pub unsafe fn read_sized_leniently<T: Copy>(pointer: *const T) -> Result<(T, Option<Error>)> {
    // SAFETY: the caller's struct has the bytes that it says, and zero is valid for every field.
    unsafe {
        let given = std::slice::from_raw_parts(pointer.cast::<u8>(), size_at(pointer)?);
        let (known, tail) = given.split_at(given.len().min(size_of::<T>()));
        let mut value: T = std::mem::zeroed();
        known.as_ptr().copy_to_nonoverlapping((&raw mut value).cast(), known.len());
        let newer = "uses fields that this version of libraft does not know; use a newer library";
        Ok((value, tail.iter().any(|byte| *byte != 0).then(|| wrong_size::<T>(newer))))
    }
}

/// Fills a caller's struct, up to its size, which stays.
///
/// # Safety
/// As [`read_sized`], and `pointer` is valid for writes too.
pub unsafe fn write_sized<T: Copy>(pointer: *mut T, value: &T) -> Result<()> {
    // SAFETY: the caller guarantees it.
    unsafe {
        let size = size_at(pointer)?;
        let target = pointer.cast::<u8>();
        target.write_bytes(0, size);
        target.copy_from((&raw const *value).cast(), size.min(size_of::<T>()));
        pointer.cast::<usize>().write(size);
    }
    Ok(())
}

/// # Safety
/// As [`read_sized`].
unsafe fn size_at<T>(pointer: *const T) -> Result<usize> {
    if pointer.is_null() || !pointer.is_aligned() {
        return Err(invalid(format!("{} is NULL or not aligned", name_of::<T>())));
    }
    // SAFETY: the caller guarantees it.
    let size = unsafe { pointer.cast::<usize>().read() };
    // Eight is the size of a pointer to the struct, and no multiple of it cuts a field in half.
    if size <= 8 || size > SIZE_LIMIT || size % 8 != 0 {
        return Err(wrong_size::<T>(&format!("has a `struct_size` of {size}: use its sizeof")));
    }
    Ok(size)
}

#[cold]
fn wrong_size<T>(problem: &str) -> Error {
    Error::rejected(Code::InvalidSize, format!("{} {problem}", name_of::<T>()))
}

fn name_of<T>() -> &'static str {
    std::any::type_name::<T>().rsplit("::").next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{libraft_error_code, libraft_error_free};

    #[repr(C)]
    #[derive(Clone, Copy, Debug, PartialEq)]
    struct sample {
        size: usize,
        old: u64,
        new: u64,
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
    fn what_a_shorter_struct_lacks_is_zero() {
        assert_eq!(read(&[16, 7, 77]).unwrap(), sample { size: 16, old: 7, new: 0 });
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
            words[0] = size as u64;
            let value = sample { size: 24, old: 5, new: 6 };
            // SAFETY: the array is longer than any of the sizes.
            unsafe { write_sized(words.as_mut_ptr().cast(), &value) }.unwrap();
            let mut expected = [size as u64, 5, 6, 0, 0];
            expected[size / 8..].fill(0xEEEE_EEEE_EEEE_EEEE);
            assert_eq!(words, expected, "{size}");
        }
    }
}
