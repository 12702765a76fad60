//! Every native method goes through this module.
//!
//! The answer of a native method is a `byte[]`: null for success without data; otherwise a zero and
//! the data, or a one and the error. Panics are caught here. A native method throws only what the
//! JVM itself throws, for example when it has no memory for an array.

use std::panic::{catch_unwind, AssertUnwindSafe};

use jni::errors::{JniError, ThrowRuntimeExAndDefault};
use jni::objects::{JByteArray, JByteBuffer};
use jni::{Env, EnvUnowned};
use libraft::{Code, Error};

use crate::error;
use crate::flat::Writer;

const DATA: u8 = 0;
pub const FAILED: u8 = 1;

/// What went wrong in a native method.
pub enum Failure {
    Library(Error),
    /// An exception may be pending.
    Java(jni::errors::Error),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Library(error)
    }
}

impl From<jni::errors::Error> for Failure {
    fn from(error: jni::errors::Error) -> Failure {
        Failure::Java(error)
    }
}

/// A writer for the data of an answer.
pub fn data() -> Writer {
    let mut writer = Writer::default();
    writer.byte(DATA);
    writer
}

/// Answers with what `body` writes, which begins with [`data`], or with null.
pub fn answer<'local>(
    mut env: EnvUnowned<'local>,
    body: impl FnOnce(&mut Env<'local>) -> Result<Option<Writer>, Failure>,
) -> JByteArray<'local> {
    let outcome = env.with_env(|env| -> jni::errors::Result<_> {
        let answered = catch_unwind(AssertUnwindSafe(|| body(env))).unwrap_or_else(|_| {
            let message = "a panic in the native half of libraft: please report it";
            Err(Failure::Library(Error::unknown(Code::Panicked, message)))
        });
        let writer = match answered {
            Ok(None) => return Ok(JByteArray::default()),
            Ok(Some(writer)) => writer,
            Err(Failure::Library(error)) => {
                let mut writer = Writer::default();
                writer.byte(FAILED);
                error::write(&mut writer, &error);
                writer
            }
            Err(Failure::Java(error)) => return Err(error),
        };
        new_array(env, &writer.finish())
    });
    outcome.resolve::<ThrowRuntimeExAndDefault>()
}

/// Runs a native method that answers with a number, or throws.
pub fn run<'local, T: Default>(
    mut env: EnvUnowned<'local>,
    body: impl FnOnce(&mut Env<'local>) -> jni::errors::Result<T>,
) -> T {
    env.with_env(body).resolve::<ThrowRuntimeExAndDefault>()
}

/// Leaves the JVM's `OutOfMemoryError` pending. The `jni` crate would load classes to identify it,
/// which fails in the same way, and recurses until the stack overflows.
pub fn new_array<'local>(
    env: &mut Env<'local>,
    bytes: &[u8],
) -> jni::errors::Result<JByteArray<'local>> {
    let length = i32::try_from(bytes.len()).map_err(|_| JniError::InvalidArguments);
    let (raw, length) = (env.get_raw(), length.map_err(jni::errors::Error::JniCall)?);
    // SAFETY: `raw` is this thread's environment, and the result is a local reference or null.
    let array = unsafe { JByteArray::from_raw(env, ((**raw).v1_1.NewByteArray)(raw, length)) };
    if array.is_null() {
        return Err(jni::errors::Error::JavaException);
    }
    // SAFETY: i8 and u8 have the same size and alignment, and every bit pattern is a value of both.
    let bytes = unsafe { std::slice::from_raw_parts(bytes.as_ptr().cast::<i8>(), bytes.len()) };
    array.set_region(env, 0, bytes)?;
    Ok(array)
}

/// Like [`new_array`], for a buffer over native memory.
///
/// # Safety
/// The memory stays valid for as long as Java uses the buffer.
pub unsafe fn new_buffer<'local>(
    env: &mut Env<'local>,
    memory: *mut [u8],
) -> jni::errors::Result<JByteBuffer<'local>> {
    let raw = env.get_raw();
    // SAFETY: as in `new_array`. The crate requires JNI 1.4.
    let buffer = unsafe {
        let buffer = ((**raw).v1_4.NewDirectByteBuffer)(raw, memory.cast(), memory.len() as i64);
        JByteBuffer::from_raw(env, buffer)
    };
    (!buffer.is_null()).then_some(buffer).ok_or(jni::errors::Error::JavaException)
}

/// Fills `buffer` from the array, beginning at `start`.
pub fn read_region(
    env: &Env,
    array: &JByteArray,
    start: i32,
    buffer: &mut [u8],
) -> jni::errors::Result<()> {
    // SAFETY: as in `new_array`.
    let buffer =
        unsafe { std::slice::from_raw_parts_mut(buffer.as_mut_ptr().cast::<i8>(), buffer.len()) };
    array.get_region(env, start, buffer)
}

/// Overwrites a part of the array, beginning at `start`.
pub fn write_region(
    env: &Env,
    array: &JByteArray,
    start: i32,
    bytes: &[u8],
) -> jni::errors::Result<()> {
    // SAFETY: as in `new_array`.
    let bytes = unsafe { std::slice::from_raw_parts(bytes.as_ptr().cast::<i8>(), bytes.len()) };
    array.set_region(env, start, bytes)
}

/// Copies the whole array.
pub fn read_array(env: &Env, array: &JByteArray) -> jni::errors::Result<Vec<u8>> {
    let mut bytes = vec![0; array.len(env)?];
    read_region(env, array, 0, &mut bytes)?;
    Ok(bytes)
}

/// The object behind a pointer that the Java half keeps.
///
/// # Safety
/// `pointer` came from [`into_pointer`] of a `T` and was not taken back. The Java half guarantees
/// this: only its own classes know the pointer. They pass it from methods of the object that owns
/// it, and give it back when that object is gone.
pub unsafe fn borrow<'a, T>(pointer: i64) -> &'a T {
    // SAFETY: the caller guarantees it.
    unsafe { &*(pointer as *const T) }
}

pub fn into_pointer<T>(object: T) -> u64 {
    Box::into_raw(Box::new(object)) as u64
}

/// # Safety
/// The same as for [`borrow`]. In addition, the pointer must not be used afterwards.
pub unsafe fn take_back<T>(pointer: i64) -> Box<T> {
    // SAFETY: the caller guarantees it.
    unsafe { Box::from_raw(pointer as *mut T) }
}
