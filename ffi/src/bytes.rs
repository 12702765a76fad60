//! Bytes that the library returns.

use crate::boundary;
use crate::handle::{self, Handle, Table, Tables};

/// Bytes that a function returns, such as the result of a proposal. The caller owns them, and frees
/// them with libraft_bytes_free.
pub struct libraft_bytes {
    _opaque: [u8; 0],
}

impl Handle for libraft_bytes {
    type Object = bytes::Bytes;
    const NOUN: &'static str = "bytes object";
    const KIND: u8 = 5;

    fn table(tables: &Tables) -> &Table<bytes::Bytes> {
        &tables.bytes
    }
}

/// The address of the bytes; NULL if `bytes` is NULL or not a valid handle.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the bytes stay valid until libraft_bytes_free. Any thread may read them.
/// **Errors**: none.
#[no_mangle]
pub unsafe extern "C" fn libraft_bytes_data(bytes: *const libraft_bytes) -> *const u8 {
    boundary::value(std::ptr::null(), || {
        handle::get(bytes).map_or(std::ptr::null(), |bytes| bytes.as_ptr())
    })
}

/// The number of bytes; 0 if `bytes` is NULL or not a valid handle.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none.
#[no_mangle]
pub unsafe extern "C" fn libraft_bytes_len(bytes: *const libraft_bytes) -> usize {
    boundary::value(0, || handle::get(bytes).map_or(0, |bytes| bytes.len()))
}

/// Frees the bytes. NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle. Pointers from libraft_bytes_data become invalid.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_bytes_free(bytes: *mut libraft_bytes) {
    boundary::value((), || drop(handle::take(bytes)));
}
