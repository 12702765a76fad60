//! Transactions, and their results.

use std::ffi::c_void;

use bytes::Bytes;
use libraft::store::{
    Compare, KeyRange, Operation, OperationResult, Query, Relation, Target, Txn, TxnResult,
};
use libraft::Result;

use super::range::{check_reserved, describe_page, libraft_page, libraft_range};
use super::range::{read_range, unknown};
use super::{libraft_store, registry};
use crate::boundary::{self, SizeFirst};
use crate::bytes::libraft_bytes;
use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::reply::{self, Block, BlockOut};
use crate::wait;

/// A libraft_compare examines the value of its key. If the key does not exist, it does not hold.
pub const LIBRAFT_TARGET_VALUE: i32 = 1;
/// It examines the version. This and the other numbers are 0 if the key does not exist.
pub const LIBRAFT_TARGET_VERSION: i32 = 2;
/// It examines the revision that created the key.
pub const LIBRAFT_TARGET_CREATE_REVISION: i32 = 3;
/// It examines the revision that last modified the key.
pub const LIBRAFT_TARGET_MOD_REVISION: i32 = 4;
/// It examines the id of the key's lease.
pub const LIBRAFT_TARGET_LEASE: i32 = 5;

/// The key's field equals the operand of the libraft_compare.
pub const LIBRAFT_RELATION_EQUAL: i32 = 0;
/// It differs from the operand.
pub const LIBRAFT_RELATION_NOT_EQUAL: i32 = 1;
/// It is less than the operand.
pub const LIBRAFT_RELATION_LESS: i32 = 2;
/// It is greater than the operand.
pub const LIBRAFT_RELATION_GREATER: i32 = 3;

/// A libraft_operation reads a range.
pub const LIBRAFT_OPERATION_GET: i32 = 1;
/// It creates or replaces a key.
pub const LIBRAFT_OPERATION_PUT: i32 = 2;
/// It deletes a range.
pub const LIBRAFT_OPERATION_DELETE: i32 = 3;
/// It adds to a value that is a signed 64-bit integer in decimal text. A key that does not exist
/// counts as 0. The key keeps its lease.
pub const LIBRAFT_OPERATION_INCREMENT: i32 = 4;

/// A condition of a transaction, on one key.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_compare {
    /// One of LIBRAFT_TARGET_...: the field of the key.
    pub target: i32,
    /// One of LIBRAFT_RELATION_...: how it must relate to the operand.
    pub relation: i32,
    /// The key.
    pub key: *const c_void,
    /// Its length in bytes.
    pub key_len: usize,
    /// The operand of LIBRAFT_TARGET_VALUE.
    pub value: *const c_void,
    /// Its length in bytes.
    pub value_len: usize,
    /// The operand of the other targets.
    pub number: u64,
    /// Zero.
    pub reserved: [u64; 2],
}

/// One step of a transaction. Fields that its kind does not use are ignored.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_operation {
    /// One of LIBRAFT_OPERATION_...
    pub kind: i32,
    /// For a get, as in libraft_query.
    pub keys_only: i32,
    /// The keys. A put or an increment needs LIBRAFT_RANGE_KEY.
    pub range: libraft_range,
    /// For a put, the new value.
    pub value: *const c_void,
    /// Its length in bytes.
    pub value_len: usize,
    /// For a put, the id of the lease whose end deletes the key. With 0, the key loses any lease
    /// that it had.
    pub lease: u64,
    /// For an increment, what to add; may be negative.
    pub amount: i64,
    /// For a get, as in libraft_query.
    pub revision: u64,
    /// For a get, as in libraft_query.
    pub limit: u64,
    /// Zero.
    pub reserved: [u64; 4],
}

/// An atomic "if, then, else". Each of the three arrays may have up to 128 elements. Initialize it
/// with libraft_txn_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_txn {
    /// The size of this struct in bytes; set by libraft_txn_init.
    pub size: usize,
    /// The transaction succeeds if all of these hold.
    pub compares: *const libraft_compare,
    /// How many `compares` there are.
    pub compares_count: usize,
    /// Executed in order if it succeeds. Later operations see the effects of earlier ones. No key
    /// may be written twice.
    pub then: *const libraft_operation,
    /// How many operations `then` has.
    pub then_count: usize,
    /// Executed instead if it does not succeed.
    pub otherwise: *const libraft_operation,
    /// How many operations `otherwise` has.
    pub otherwise_count: usize,
    /// NULL, or a key with which the transaction is applied at most once: a repetition through any
    /// member returns the first result, within `idempotency_window_ms`. The store then retries by
    /// itself when the outcome is unknown.
    pub idempotency_key: *const c_void,
    /// Its length in bytes.
    pub idempotency_key_len: usize,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_txn {
    const NAME: &'static str = "libraft_txn";
    const FIRST_SIZE: usize = 72;
}

/// Fills a libraft_txn with zeros. Do not call this function directly: libraft_txn_init calls it
/// with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_txn_init_sized(txn: *mut libraft_txn, size: usize) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(txn, size) }
}

/// The result of one libraft_operation. Fields that its kind does not use are zero.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_operation_result {
    /// One of LIBRAFT_OPERATION_...
    pub kind: i32,
    /// Zero.
    pub reserved0: i32,
    /// For a get, the items.
    pub page: *const libraft_page,
    /// For a delete, how many keys were deleted.
    pub deleted: u64,
    /// For an increment, the new value.
    pub value: i64,
    /// Zero.
    pub reserved: [u64; 4],
}

/// The result of a transaction.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_txn_result {
    /// The size of this struct in bytes, as the library knows it.
    pub size: usize,
    /// 1 if all comparisons held.
    pub succeeded: i32,
    /// Zero.
    pub reserved: i32,
    /// One for each operation of the branch that was executed.
    pub results: *const libraft_operation_result,
    /// How many `results` there are.
    pub results_count: usize,
    /// The revision of the store after the transaction.
    pub revision: u64,
}

/// Executes a transaction. All of its changes get the same revision. If one operation fails, it
/// changes nothing. The `result` of the completion is a libraft_txn_result.
///
/// ```c
/// libraft_compare absent = {.target = LIBRAFT_TARGET_VERSION, .key = "a", .key_len = 1};
/// libraft_operation put = {.kind = LIBRAFT_OPERATION_PUT, .range = {.key = "a", .key_len = 1}};
/// libraft_txn txn;
/// libraft_txn_init(&txn);
/// txn.compares = &absent, txn.compares_count = 1;
/// txn.then = &put, txn.then_count = 1;
/// libraft_store_txn(store, &txn, &completer, my_data, &error);
/// ```
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_QUOTA_EXCEEDED; LIBRAFT_ERR_LEASE_LOST if a put names a lease that has
/// ended; LIBRAFT_ERR_IDEMPOTENCY_CONFLICT if the key was used for another transaction;
/// LIBRAFT_ERR_COMPACTED and LIBRAFT_ERR_FUTURE_REVISION for its reads; those of every call of a
/// store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_txn(
    store: *mut libraft_store,
    txn: *const libraft_txn,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.txn(read_txn(txn)?);
            reply::submit(call, completer, user_data, result_block)
        })
    }
}

/// Like libraft_store_txn, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*result` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_store_txn; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_txn_wait(
    store: *mut libraft_store,
    txn: *const libraft_txn,
    result: *mut *const libraft_txn_result,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(result, "result", memory)?;
            let call = registry::get(store)?.store.txn(read_txn(txn)?);
            out.set(result_block(wait::until_done("libraft_store_txn_wait", call)?))
        })
    }
}

/// # Safety
/// `txn`, and what it points to, are as the crate's contract says.
unsafe fn read_txn(txn: *const libraft_txn) -> Result<Txn> {
    // SAFETY: the caller guarantees it.
    unsafe {
        let txn = boundary::read_sized(txn)?;
        let mut read = Txn::new();
        for compare in boundary::array(txn.compares, txn.compares_count, "`compares`")? {
            read.compares.push(read_compare(compare)?);
        }
        for operation in boundary::array(txn.then, txn.then_count, "`then`")? {
            read.then.push(read_operation(operation)?);
        }
        for operation in boundary::array(txn.otherwise, txn.otherwise_count, "`otherwise`")? {
            read.otherwise.push(read_operation(operation)?);
        }
        keyed(read, txn.idempotency_key, txn.idempotency_key_len)
    }
}

/// Adds the idempotency key, unless it is NULL.
///
/// # Safety
/// As [`boundary::bytes`].
pub(super) unsafe fn keyed(txn: Txn, key: *const c_void, key_len: usize) -> Result<Txn> {
    // SAFETY: the caller guarantees it.
    let bytes = unsafe { boundary::bytes(key, key_len, "idempotency_key") }?;
    Ok(if key.is_null() { txn } else { txn.with_idempotency_key(bytes) })
}

/// # Safety
/// Its pointers are as the crate's contract says.
unsafe fn read_compare(compare: &libraft_compare) -> Result<Compare> {
    check_reserved(compare.reserved == [0; 2], "a comparison")?;
    // SAFETY: the caller guarantees it.
    let bytes = |data, length, name| unsafe { boundary::bytes(data, length, name) };
    let target = match compare.target {
        LIBRAFT_TARGET_VALUE => {
            let value = bytes(compare.value, compare.value_len, "the value of a comparison")?;
            Target::Value(Bytes::copy_from_slice(value))
        }
        LIBRAFT_TARGET_VERSION => Target::Version(compare.number),
        LIBRAFT_TARGET_CREATE_REVISION => Target::CreateRevision(compare.number),
        LIBRAFT_TARGET_MOD_REVISION => Target::ModRevision(compare.number),
        LIBRAFT_TARGET_LEASE => Target::Lease(compare.number),
        target => return Err(unknown("the target of a comparison", target, "TARGET")),
    };
    let relation = match compare.relation {
        LIBRAFT_RELATION_EQUAL => Relation::Equal,
        LIBRAFT_RELATION_NOT_EQUAL => Relation::NotEqual,
        LIBRAFT_RELATION_LESS => Relation::Less,
        LIBRAFT_RELATION_GREATER => Relation::Greater,
        relation => return Err(unknown("the relation of a comparison", relation, "RELATION")),
    };
    let key = bytes(compare.key, compare.key_len, "the key of a comparison")?;
    Ok(Compare::new(key, relation, target))
}

/// # Safety
/// Its pointers are as the crate's contract says.
unsafe fn read_operation(operation: &libraft_operation) -> Result<Operation> {
    check_reserved(operation.reserved == [0; 4], "an operation")?;
    // SAFETY: the caller guarantees it.
    match (operation.kind, unsafe { read_range(&operation.range) }?) {
        (LIBRAFT_OPERATION_GET, range) => Ok(Operation::Get(
            Query::new(range)
                .with_revision(operation.revision)
                .with_limit(operation.limit)
                .with_keys_only(boundary::flag(operation.keys_only, "keys_only")?),
        )),
        (LIBRAFT_OPERATION_DELETE, range) => Ok(Operation::Delete(range)),
        (LIBRAFT_OPERATION_PUT, KeyRange::Key(key)) => {
            let (value, length) = (operation.value, operation.value_len);
            // SAFETY: as above.
            let value = unsafe { boundary::bytes(value, length, "the value of a put") }?;
            Ok(Operation::put_with_lease(key, value, operation.lease))
        }
        (LIBRAFT_OPERATION_INCREMENT, KeyRange::Key(key)) => {
            Ok(Operation::Increment { key, amount: operation.amount })
        }
        (LIBRAFT_OPERATION_PUT | LIBRAFT_OPERATION_INCREMENT, _) => Err(boundary::invalid(
            "a put or an increment writes one key: the kind of its range must be LIBRAFT_RANGE_KEY",
        )),
        (kind, _) => Err(unknown("the kind of an operation", kind, "OPERATION")),
    }
}

fn result_block(done: TxnResult) -> Bytes {
    reply::block(|block| {
        let results: Vec<_> = done.results.iter().map(|result| describe(block, result)).collect();
        libraft_txn_result {
            size: size_of::<libraft_txn_result>(),
            succeeded: done.succeeded.into(),
            reserved: 0,
            results: block.array(&results),
            results_count: results.len(),
            revision: done.revision,
        }
    })
}

fn describe(block: &mut Block, result: &OperationResult) -> libraft_operation_result {
    let of_kind = |kind| libraft_operation_result {
        kind,
        reserved0: 0,
        page: std::ptr::null(),
        deleted: 0,
        value: 0,
        reserved: [0; 4],
    };
    match *result {
        OperationResult::Get(ref page) => {
            let page = describe_page(block, page);
            let page = block.array(&[page]);
            libraft_operation_result { page, ..of_kind(LIBRAFT_OPERATION_GET) }
        }
        OperationResult::Put => of_kind(LIBRAFT_OPERATION_PUT),
        OperationResult::Delete(deleted) => {
            libraft_operation_result { deleted, ..of_kind(LIBRAFT_OPERATION_DELETE) }
        }
        OperationResult::Increment(value) => {
            libraft_operation_result { value, ..of_kind(LIBRAFT_OPERATION_INCREMENT) }
        }
        // C cannot ask for any other operation.
        _ => of_kind(0),
    }
}
