//! The leases of a store by their ids, whoever holds them.

use std::ffi::c_void;

use bytes::Bytes;
use libraft::store::{Item, LeaseInfo};

use super::lease::milliseconds;
use super::range::{describe_item, libraft_item};
use super::{libraft_store, registry};
use crate::boundary::{self, Out};
use crate::bytes::libraft_bytes;
use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::reply::{self, BlockOut};
use crate::wait;

/// The status of a lease.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_lease_info {
    /// The size of this struct in bytes, as the library knows it.
    pub size: usize,
    /// The lease's id.
    pub id: u64,
    /// The TTL that was granted.
    pub ttl_ms: u64,
    /// An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
    /// the holder must use libraft_lease_valid_for_ms.
    pub remaining_ms: u64,
    /// The keys that its end will delete, in order. Only `key` and `key_len` of the items are set.
    pub keys: *const libraft_item,
    /// How many `keys` there are.
    pub keys_count: usize,
}

/// Renews a lease for a holder elsewhere, such as a client of this program. The `result` of the
/// completion is a uint64_t: its TTL in milliseconds.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_LEASE_LOST; those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_renew_lease(
    store: *mut libraft_store,
    id: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.renew_lease(id);
            reply::submit(call, completer, user_data, |ttl| reply::number(milliseconds(ttl)))
        })
    }
}

/// Like libraft_store_renew_lease, but waits for the result. `ttl_ms` may be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_store_renew_lease; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_renew_lease_wait(
    store: *mut libraft_store,
    id: u64,
    ttl_ms: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::optional(ttl_ms, "ttl_ms")?;
            let call = registry::get(store)?.store.renew_lease(id);
            out.set(milliseconds(wait::until_done("libraft_store_renew_lease_wait", call)?));
            Ok(())
        })
    }
}

/// Ends any lease, and deletes its keys. Its holder may count it as valid until its next renewal.
/// The `result` of the completion is a uint64_t: the revision afterwards.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_LEASE_LOST; those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_revoke_lease(
    store: *mut libraft_store,
    id: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.revoke_lease(id);
            reply::submit(call, completer, user_data, reply::number)
        })
    }
}

/// Like libraft_store_revoke_lease, but waits for the result. `revision` may be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_store_revoke_lease; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_revoke_lease_wait(
    store: *mut libraft_store,
    id: u64,
    revision: *mut u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::optional(revision, "revision")?;
            let call = registry::get(store)?.store.revoke_lease(id);
            out.set(wait::until_done("libraft_store_revoke_lease_wait", call)?);
            Ok(())
        })
    }
}

/// Reads the status of a lease linearizably. The `result` of the completion is a
/// libraft_lease_info, or NULL if the lease has ended.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_lease_info(
    store: *mut libraft_store,
    id: u64,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.lease_info(id);
            reply::submit(call, completer, user_data, info_block)
        })
    }
}

/// Like libraft_store_lease_info, but waits for the result. If the lease has ended, `*info` and
/// `*memory` are NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*info` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_store_lease_info; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_lease_info_wait(
    store: *mut libraft_store,
    id: u64,
    info: *mut *const libraft_lease_info,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(info, "info", memory)?;
            let call = registry::get(store)?.store.lease_info(id);
            out.set(info_block(wait::until_done("libraft_store_lease_info_wait", call)?))
        })
    }
}

/// Reads the ids of all leases linearizably. The `result` of the completion is an array of uint64_t
/// in ascending order, of `result_len` bytes.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_leases(
    store: *mut libraft_store,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(
                registry::get(store)?.store.leases(),
                completer,
                user_data,
                reply::numbers,
            )
        })
    }
}

/// Like libraft_store_leases, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*ids` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_store_leases; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_leases_wait(
    store: *mut libraft_store,
    ids: *mut *const u64,
    ids_count: *mut usize,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(ids, "ids", memory)?;
            let ids_count = Out::required(ids_count, "ids_count")?;
            let call = registry::get(store)?.store.leases();
            let ids = wait::until_done("libraft_store_leases_wait", call)?;
            let count = ids.len();
            out.set(reply::numbers(ids))?;
            ids_count.set(count);
            Ok(())
        })
    }
}

fn info_block(info: Option<LeaseInfo>) -> Bytes {
    let Some(info) = info else { return Bytes::new() };
    reply::block(|block| {
        let mut describe = |key: &Bytes| {
            let mut item = Item::default();
            item.key = key.clone();
            describe_item(block, &item)
        };
        let keys: Vec<_> = info.keys.iter().map(&mut describe).collect();
        libraft_lease_info {
            size: size_of::<libraft_lease_info>(),
            id: info.id,
            ttl_ms: milliseconds(info.ttl),
            remaining_ms: milliseconds(info.remaining),
            keys: block.array(&keys),
            keys_count: keys.len(),
        }
    })
}
