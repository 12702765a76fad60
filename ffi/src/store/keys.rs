//! Blocking shorthands for the most common reads and transactions.

use std::ffi::c_void;

use libraft::store::{Operation, OperationResult, Txn, TxnResult};
use libraft::{Code, Error, Result};

use super::range::{item_block, libraft_item, libraft_range, read_range};
use super::txn::keyed;
use super::{libraft_store, registry};
use crate::boundary::{self, Out};
use crate::bytes::libraft_bytes;
use crate::error::libraft_error;
use crate::reply::BlockOut;
use crate::wait;

/// Reads one key linearizably. If it does not exist, `*item` and `*memory` are NULL. The
/// asynchronous form is libraft_store_range.
///
/// ```c
/// const libraft_item *item = NULL;
/// libraft_bytes *memory = NULL;
/// if (libraft_store_get_wait(store, "color", 5, &item, &memory, &error) == LIBRAFT_OK && item)
///   puts(item->value);
/// libraft_bytes_free(memory);
/// ```
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*item` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_store_range_wait.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_get_wait(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    item: *mut *const libraft_item,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(item, "item", memory)?;
            let call = registry::get(store)?.store.get(boundary::bytes(key, key_len, "key")?);
            out.set(item_block(wait::until_done("libraft_store_get_wait", call)?))
        })
    }
}

/// Creates or replaces a key. `lease` is as in libraft_operation, and `idempotency_key` as in
/// libraft_txn. `*revision` is that of the change; `revision` may be NULL. The asynchronous form is
/// libraft_store_txn.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_store_txn_wait.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_put_wait(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    value: *const c_void,
    value_len: usize,
    lease: u64,
    idempotency_key: *const c_void,
    idempotency_key_len: usize,
    revision: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::optional(revision, "revision")?;
            let key = boundary::bytes(key, key_len, "key")?;
            let value = boundary::bytes(value, value_len, "value")?;
            let put = Operation::put_with_lease(key, value, lease);
            let txn = keyed(put.into(), idempotency_key, idempotency_key_len)?;
            out.set(execute("libraft_store_put_wait", store, txn)?.revision);
            Ok(())
        })
    }
}

/// Deletes a key or a range. `idempotency_key` is as in libraft_txn. `*deleted` is the number of
/// keys that were deleted; `deleted` may be NULL. The asynchronous form is libraft_store_txn.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_store_txn_wait.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_delete_wait(
    store: *mut libraft_store,
    range: *const libraft_range,
    idempotency_key: *const c_void,
    idempotency_key_len: usize,
    deleted: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::optional(deleted, "deleted")?;
            let delete = Operation::Delete(read_range(range)?);
            let txn = keyed(delete.into(), idempotency_key, idempotency_key_len)?;
            let done = execute("libraft_store_delete_wait", store, txn)?;
            let [OperationResult::Delete(count)] = done.results[..] else {
                return Err(unexpected_result());
            };
            out.set(count);
            Ok(())
        })
    }
}

/// Puts `value` if the key has the value `expected`, or, if `expected` is NULL, if it does not
/// exist. `idempotency_key` is as in libraft_txn. `*succeeded` is 1 if the key was put, and
/// otherwise 0. The asynchronous form is libraft_store_txn.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_store_txn_wait.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_compare_and_set_wait(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    expected: *const c_void,
    expected_len: usize,
    value: *const c_void,
    value_len: usize,
    idempotency_key: *const c_void,
    idempotency_key_len: usize,
    succeeded: *mut i32,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(succeeded, "succeeded")?;
            let key = boundary::bytes(key, key_len, "key")?;
            let old = boundary::bytes(expected, expected_len, "expected")?;
            let value = boundary::bytes(value, value_len, "value")?;
            let txn = Txn::compare_and_set(key, (!expected.is_null()).then_some(old), value);
            let txn = keyed(txn, idempotency_key, idempotency_key_len)?;
            out.set(execute("libraft_store_compare_and_set_wait", store, txn)?.succeeded.into());
            Ok(())
        })
    }
}

/// Adds `amount` to a key: see LIBRAFT_OPERATION_INCREMENT. `idempotency_key` is as in libraft_txn.
/// `*value` is the new value; `value` may be NULL. The asynchronous form is libraft_store_txn.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_store_txn_wait.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_increment_wait(
    store: *mut libraft_store,
    key: *const c_void,
    key_len: usize,
    amount: i64,
    idempotency_key: *const c_void,
    idempotency_key_len: usize,
    value: *mut i64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::optional(value, "value")?;
            let increment = Operation::increment(boundary::bytes(key, key_len, "key")?, amount);
            let txn = keyed(increment.into(), idempotency_key, idempotency_key_len)?;
            let done = execute("libraft_store_increment_wait", store, txn)?;
            let [OperationResult::Increment(sum)] = done.results[..] else {
                return Err(unexpected_result());
            };
            out.set(sum);
            Ok(())
        })
    }
}

fn execute(function: &str, store: *mut libraft_store, txn: Txn) -> Result<TxnResult> {
    let call = registry::get(store)?.store.txn(txn);
    wait::until_done(function, call)
}

fn unexpected_result() -> Error {
    let message = "the result does not match the operation, which is a defect; please report it";
    Error::unknown(Code::Internal, message)
}
