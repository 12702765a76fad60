//! Leases that this process holds.

use std::ffi::c_void;
use std::time::Duration;

use bytes::Bytes;
use libraft::store::{Lease, Renewal};
use libraft::{Pending, Result};

use super::held::{self, Held};
use super::{libraft_store, registry};
use crate::boundary::{self, Out};
use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::handle::{self, Handle, Table, Tables};
use crate::reply;
use crate::wait;

/// A lease that this process holds. Keys that are put with its id are deleted when it ends. A
/// forked child does not hold it.
pub struct libraft_lease {
    _opaque: [u8; 0],
}

impl Handle for libraft_lease {
    type Object = Held<Lease>;
    const NOUN: &'static str = "lease";
    const KIND: u8 = 19;

    fn table(tables: &Tables) -> &Table<Held<Lease>> {
        &tables.leases
    }
}

/// Takes a lease that ends when it has not been renewed for `ttl_ms` milliseconds: from 100 to one
/// year, and best at least five election timeouts. If `auto_renew` is 1, the library renews it on
/// its own thread. If it is 0, the program calls libraft_lease_renew, and loses the lease if it
/// hangs.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*lease`, and frees it with libraft_lease_free, even if the
/// completion has an error. The handle is stored before the call can complete, and is usable once
/// the lease is granted.
/// **Errors**: LIBRAFT_ERR_QUOTA_EXCEEDED; those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_lease(
    store: *mut libraft_store,
    ttl_ms: u64,
    auto_renew: i32,
    lease: *mut *mut libraft_lease,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = (grant(store, ttl_ms, auto_renew)?, None);
            held::ask(call, lease, completer, user_data, |lease| (Some(lease), Bytes::new()))
        })
    }
}

/// Like libraft_store_lease, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: the caller owns `*lease`, and frees it with libraft_lease_free.
/// **Errors**: as libraft_store_lease; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_lease_wait(
    store: *mut libraft_store,
    ttl_ms: u64,
    auto_renew: i32,
    lease: *mut *mut libraft_lease,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(lease, "lease")?;
            let call = grant(store, ttl_ms, auto_renew)?;
            let lease = wait::until_done("libraft_store_lease_wait", call)?;
            out.set(handle::insert(Held::granted(lease))?);
            Ok(())
        })
    }
}

fn grant(
    store: *mut libraft_store,
    ttl_ms: u64,
    auto_renew: i32,
) -> Result<Pending<'static, Lease>> {
    let is_automatic = boundary::flag(auto_renew, "auto_renew")?;
    let renewal = if is_automatic { Renewal::Automatic } else { Renewal::Manual };
    Ok(registry::get(store)?.store.lease(Duration::from_millis(ttl_ms), renewal))
}

/// Rounds down, so that a holder never counts on more than it has.
pub(super) fn milliseconds(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}

/// The id of a lease, for a put.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none; 0 if the lease was not granted, or the handle is not valid.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_id(lease: *const libraft_lease) -> u64 {
    held::number(lease, Lease::id)
}

/// The TTL that was granted, in milliseconds.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none; 0 if the lease was not granted, or the handle is not valid.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_ttl_ms(lease: *const libraft_lease) -> u64 {
    held::number(lease, |lease| milliseconds(lease.ttl()))
}

/// For how many more milliseconds the lease is certain to exist, unless it is revoked, or the group
/// is restored or recovered. 0 once it is lost. It does not use the network.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none; 0 if the lease was not granted, or the handle is not valid.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_valid_for_ms(lease: *const libraft_lease) -> u64 {
    held::number(lease, |lease| milliseconds(lease.valid_for()))
}

/// Renews a lease, and so extends libraft_lease_valid_for_ms.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_LEASE_LOST, also if the renewal came too late; those of every call of a
/// store.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_renew(
    lease: *mut libraft_lease,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(held::with(lease, Lease::renew)?, completer, user_data, reply::nothing)
        })
    }
}

/// Like libraft_lease_renew, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_lease_renew; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_renew_wait(
    lease: *mut libraft_lease,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            wait::until_done("libraft_lease_renew_wait", held::with(lease, Lease::renew)?)
        })
    }
}

/// Ends a lease, and deletes its keys. It counts as lost from the start of the call, and expires if
/// the call fails. Revoking a lease that has ended does nothing.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_revoke(
    lease: *mut libraft_lease,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(held::with(lease, Lease::revoke)?, completer, user_data, reply::nothing)
        })
    }
}

/// Like libraft_lease_revoke, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_lease_revoke; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_revoke_wait(
    lease: *mut libraft_lease,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            wait::until_done("libraft_lease_revoke_wait", held::with(lease, Lease::revoke)?)
        })
    }
}

/// Completes when the lease is lost, for whatever reason: also if it is revoked or freed, or its
/// store closed. It has no timeout.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_lost(
    lease: *mut libraft_lease,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(held::with(lease, Lease::lost)?, completer, user_data, reply::nothing)
        })
    }
}

/// Like libraft_lease_lost, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_lease_lost; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_lost_wait(
    lease: *mut libraft_lease,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            wait::until_done("libraft_lease_lost_wait", held::with(lease, Lease::lost)?)
        })
    }
}

/// Frees the handle of a lease, and stops its renewals, so that it expires. To end it at once,
/// first call libraft_lease_revoke. NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_lease_free(lease: *mut libraft_lease) {
    held::free(lease);
}
