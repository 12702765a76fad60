//! The status, the limits, the health and the metrics of a store.

use std::ffi::{c_char, c_void};

use bytes::Bytes;
use libraft::store::StoreStatus;
use libraft::Health;

use super::{libraft_store, registry};
use crate::boundary::{self, Out, SizeFirst};
use crate::bytes::libraft_bytes;
use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::node::problem_lines;
use crate::reply;
use crate::{handle, wait};

/// A field of libraft_store_limits with this value leaves its limit as it is.
pub const LIBRAFT_LIMIT_UNCHANGED: u64 = 0xFFFF_FFFF_FFFF_FFFF;

/// The status of a store, as one member has applied it. Initialize it with
/// libraft_store_status_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_status {
    /// The size of this struct in bytes; set by libraft_store_status_init.
    pub size: usize,
    /// The current revision.
    pub revision: u64,
    /// The oldest revision that can be read; 0 if nothing was compacted.
    pub compacted_revision: u64,
    /// The index of the last entry that the store has applied.
    pub applied_index: u64,
    /// How many keys exist.
    pub keys: u64,
    /// What the keys, their history and the leases count toward the quota.
    pub used_bytes: u64,
    /// The part of `used_bytes` that a compaction would free.
    pub history_bytes: u64,
    /// How many leases exist, including those of locks.
    pub leases: u64,
    /// How many watchers are waiting for a change on this member.
    pub watchers: u64,
    /// How many idempotency keys are kept.
    pub idempotency_keys: u64,
    /// What they count toward `idempotency_bytes_max`.
    pub idempotency_bytes: u64,
    /// The limit in force: see libraft_store_limits.
    pub quota_bytes: u64,
    /// The limit in force: see libraft_store_limits.
    pub history_ms: u64,
    /// The limit in force: see libraft_store_limits.
    pub idempotency_window_ms: u64,
    /// The limit in force: see libraft_store_limits.
    pub idempotency_bytes_max: u64,
    /// The limit in force: see libraft_store_limits.
    pub lock_ttl_ms_max: u64,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_store_status {
    const NAME: &'static str = "libraft_store_status";
    const FIRST_SIZE: usize = 128;
}

/// Fills a libraft_store_status with zeros. Do not call this function directly:
/// libraft_store_status_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_status_init_sized(
    status: *mut libraft_store_status,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(status, size) }
}

impl From<StoreStatus> for libraft_store_status {
    fn from(status: StoreStatus) -> libraft_store_status {
        libraft_store_status {
            size: size_of::<libraft_store_status>(),
            revision: status.revision,
            compacted_revision: status.compacted_revision,
            applied_index: status.applied_index,
            keys: status.keys,
            used_bytes: status.used_bytes,
            history_bytes: status.history_bytes,
            leases: status.leases,
            watchers: status.watchers,
            idempotency_keys: status.idempotency_keys,
            idempotency_bytes: status.idempotency_bytes,
            quota_bytes: status.limits.quota_bytes,
            history_ms: status.limits.history_ms,
            idempotency_window_ms: status.limits.idempotency_window_ms,
            idempotency_bytes_max: status.limits.idempotency_bytes_max,
            lock_ttl_ms_max: status.limits.lock_ttl_ms_max,
        }
    }
}

/// Gets the status of the store, as this member has applied it. The `result` of the completion is a
/// libraft_store_status, whose `size` is as the library knows it.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_get_status(
    store: *mut libraft_store,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.status();
            let convert = |status| reply::block(|_| libraft_store_status::from(status));
            reply::submit(call, completer, user_data, convert)
        })
    }
}

/// Like libraft_store_get_status, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: the caller owns the struct, which contains no pointers.
/// **Errors**: as libraft_store_get_status; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_get_status_wait(
    store: *mut libraft_store,
    status: *mut libraft_store_status,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            boundary::check_sized(status)?;
            let call = registry::get(store)?.store.status();
            let now = wait::until_done("libraft_store_get_status_wait", call)?;
            boundary::write_sized(status, &now.into())
        })
    }
}

/// New limits for a store. They are replicated state, so that all members decide alike.
/// libraft_store_limits_init sets them all to LIBRAFT_LIMIT_UNCHANGED.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_limits {
    /// The size of this struct in bytes; set by libraft_store_limits_init.
    pub size: usize,
    /// Puts and new leases are refused if the keys, their history and the leases would take more
    /// memory than this. 1 GiB in a new store.
    pub quota_bytes: u64,
    /// History is compacted when it is older than this, or earlier near the quota. 0 means never by
    /// age. Five minutes in a new store.
    pub history_ms: u64,
    /// An idempotency key is kept for at least this long. Ten minutes in a new store.
    pub idempotency_window_ms: u64,
    /// New idempotency keys are refused if the keys and their results would take more memory than
    /// this. 256 MiB in a new store.
    pub idempotency_bytes_max: u64,
    /// The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long.
    /// 60 seconds in a new store.
    pub lock_ttl_ms_max: u64,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_store_limits {
    const NAME: &'static str = "libraft_store_limits";
    const FIRST_SIZE: usize = 48;

    fn initial() -> libraft_store_limits {
        libraft_store_limits {
            size: 0,
            quota_bytes: LIBRAFT_LIMIT_UNCHANGED,
            history_ms: LIBRAFT_LIMIT_UNCHANGED,
            idempotency_window_ms: LIBRAFT_LIMIT_UNCHANGED,
            idempotency_bytes_max: LIBRAFT_LIMIT_UNCHANGED,
            lock_ttl_ms_max: LIBRAFT_LIMIT_UNCHANGED,
        }
    }
}

/// Fills a libraft_store_limits with its defaults. Do not call this function directly:
/// libraft_store_limits_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_limits_init_sized(
    limits: *mut libraft_store_limits,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(limits, size) }
}

/// Changes limits on all members. Keys, leases and locks that exceed them stay. It reads the
/// current limits and then replaces them, so of two concurrent calls one may be lost.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: LIBRAFT_ERR_WOULD_DEADLOCK; those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_set_limits_wait(
    store: *mut libraft_store,
    limits: *const libraft_store_limits,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let (object, given) = (registry::get(store)?, boundary::read_sized(limits)?);
            let function = "libraft_store_set_limits_wait";
            // After a linearizable read, this member has applied all earlier changes.
            wait::until_done(function, object.store.revision())?;
            let mut limits = wait::until_done(function, object.store.status())?.limits;
            for (limit, given) in [
                (&mut limits.quota_bytes, given.quota_bytes),
                (&mut limits.history_ms, given.history_ms),
                (&mut limits.idempotency_window_ms, given.idempotency_window_ms),
                (&mut limits.idempotency_bytes_max, given.idempotency_bytes_max),
                (&mut limits.lock_ttl_ms_max, given.lock_ttl_ms_max),
            ] {
                if given != LIBRAFT_LIMIT_UNCHANGED {
                    *limit = given;
                }
            }
            wait::until_done(function, object.store.set_limits(limits))
        })
    }
}

/// The health of a node. The fields mean the same as the outputs of libraft_node_health.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_health {
    /// The size of this struct in bytes, as the library knows it.
    pub size: usize,
    /// 1 if the node and all of its groups are in service.
    pub healthy: i32,
    /// 1 if every group of the node remains available if the node stops now.
    pub can_stop: i32,
    /// One line of text for each cause. Ends with a NUL.
    pub problems: *const c_char,
}

/// Gets the health of the store's node, from whichever process runs it. The `result` of the
/// completion is a libraft_health.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_health(
    store: *mut libraft_store,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(registry::get(store)?.store.health(), completer, user_data, health_block)
        })
    }
}

/// Like libraft_store_health, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*health` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_store_health; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_health_wait(
    store: *mut libraft_store,
    health: *mut *const libraft_health,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = reply::BlockOut::new(health, "health", memory)?;
            let call = registry::get(store)?.store.health();
            out.set(health_block(wait::until_done("libraft_store_health_wait", call)?))
        })
    }
}

fn health_block(health: Health) -> Bytes {
    let problems = problem_lines(&health);
    reply::block(|block| libraft_health {
        size: size_of::<libraft_health>(),
        healthy: health.healthy.into(),
        can_stop: health.can_stop.into(),
        problems: block.text(problems.as_bytes()),
    })
}

/// Gets the metrics of the store's node, from whichever process runs it. The `result` of the
/// completion is the text of libraft_node_metrics.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_metrics(
    store: *mut libraft_store,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(registry::get(store)?.store.metrics(), completer, user_data, Bytes::from)
        })
    }
}

/// Like libraft_store_metrics, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: the caller frees `*text` with libraft_bytes_free. It does not end with a NUL.
/// **Errors**: as libraft_store_metrics; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_metrics_wait(
    store: *mut libraft_store,
    text: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(text, "text")?;
            let call = registry::get(store)?.store.metrics();
            let metrics = wait::until_done("libraft_store_metrics_wait", call)?;
            out.set(handle::insert(Bytes::from(metrics))?);
            Ok(())
        })
    }
}
