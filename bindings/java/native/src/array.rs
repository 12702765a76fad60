//! Copies bytes to and from the heap of Java.

use jni::Env;
use jni::errors::JniError;
use jni::objects::JByteArray;

/// Leaves the JVM's `OutOfMemoryError` pending. The `jni` crate would load classes to identify it,
/// which fails in the same way, and recurses until the stack overflows.
pub fn new_array<'local>(
    env: &mut Env<'local>,
    bytes: &[u8],
) -> jni::errors::Result<JByteArray<'local>> {
    let length = i32::try_from(bytes.len()).map_err(|_| JniError::InvalidArguments);
    let raw = env.get_raw();
    let length = length.map_err(jni::errors::Error::JniCall)?;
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

/// Copies the whole array.
pub fn read_array(env: &Env, array: &JByteArray) -> jni::errors::Result<Vec<u8>> {
    let mut bytes = vec![0; array.len(env)?];
    read_region(env, array, 0, &mut bytes)?;
    Ok(bytes)
}
