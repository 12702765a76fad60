//! Keys and values as fields of objects. They are copied in both directions, so neither side keeps
//! the other's memory.

use std::ptr;

use bytes::Bytes;
use napi::bindgen_prelude::{FromNapiValue, ToNapiValue};
use napi::{check_status, sys, Result};

/// Read from any `Uint8Array`, and written as a `Buffer`.
pub struct CopiedBuffer(pub Bytes);

impl FromNapiValue for CopiedBuffer {
    unsafe fn from_napi_value(env: sys::napi_env, value: sys::napi_value) -> Result<CopiedBuffer> {
        // SAFETY: the caller passes a value of `env`, on its thread. No JavaScript runs before the
        // slice is copied.
        let bytes = unsafe { <&[u8]>::from_napi_value(env, value) }?;
        Ok(CopiedBuffer(Bytes::copy_from_slice(bytes)))
    }
}

impl ToNapiValue for CopiedBuffer {
    unsafe fn to_napi_value(env: sys::napi_env, buffer: CopiedBuffer) -> Result<sys::napi_value> {
        let (CopiedBuffer(bytes), mut value) = (buffer, ptr::null_mut());
        let (length, data) = (bytes.len(), bytes.as_ptr().cast());
        // SAFETY: the caller is on the thread of `env`, and `data` is valid for `length` bytes. The
        // output for the address of the copy may be null.
        check_status!(unsafe {
            sys::napi_create_buffer_copy(env, length, data, ptr::null_mut(), &mut value)
        })?;
        Ok(value)
    }
}
