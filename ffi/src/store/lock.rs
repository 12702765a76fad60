//! Locks with fencing tokens.

use std::ffi::c_void;
use std::time::Duration;

use bytes::Bytes;
use libraft::store::{Lock, LockOptions};
use libraft::Result;

use super::held::{self, Held};
use super::lease::milliseconds;
use super::range::{item_block, libraft_item};
use super::txn::{libraft_compare, LIBRAFT_RELATION_EQUAL, LIBRAFT_TARGET_CREATE_REVISION};
use super::{libraft_store, registry};
use crate::boundary::{self, Out, SizeFirst};
use crate::bytes::libraft_bytes;
use crate::completion::libraft_completer;
use crate::error::libraft_error;
use crate::group::timeout;
use crate::handle::{self, Handle, Table, Tables};
use crate::queue::LIBRAFT_WAIT_FOREVER;
use crate::reply::{self, BlockOut};
use crate::wait;

/// A lock of a store. The library renews it until it is unlocked or freed. A forked child does not
/// hold it. A holder can lose the lock at any time, for example while it is paused. So guard writes
/// to the store with libraft_lock_guard, and let any other resource refuse a libraft_lock_token
/// that is lower than one it has seen. Nothing else protects an outside resource.
pub struct libraft_lock {
    _opaque: [u8; 0],
}

impl Handle for libraft_lock {
    type Object = Held<Lock>;
    const NOUN: &'static str = "lock";
    const KIND: u8 = 20;

    fn table(tables: &Tables) -> &Table<Held<Lock>> {
        &tables.locks
    }
}

/// How to take a lock. Initialize them with libraft_lock_options_init.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_lock_options {
    /// The size of this struct in bytes; set by libraft_lock_options_init.
    pub size: usize,
    /// How long the lock outlives a holder that has crashed or is cut off. By default 10 seconds;
    /// at most `lock_ttl_ms_max`.
    pub ttl_ms: u64,
    /// What libraft_store_holder shows to others, such as the address of an elected leader.
    pub value: *const c_void,
    /// Its length in bytes.
    pub value_len: usize,
    /// How long libraft_store_lock waits. By default LIBRAFT_WAIT_FOREVER.
    pub timeout_ms: u64,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_lock_options {
    const NAME: &'static str = "libraft_lock_options";
    const FIRST_SIZE: usize = 40;

    fn initial() -> libraft_lock_options {
        libraft_lock_options {
            size: 0,
            ttl_ms: milliseconds(LockOptions::default().ttl),
            value: std::ptr::null(),
            value_len: 0,
            timeout_ms: LIBRAFT_WAIT_FOREVER,
        }
    }
}

/// Fills a libraft_lock_options with its defaults. Do not call this function directly:
/// libraft_lock_options_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_options_init_sized(
    options: *mut libraft_lock_options,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(options, size) }
}

/// Acquires the lock `name`, and completes when this call holds it, also through elections and
/// outages. Waiters acquire it in the order of their arrival. A lock is not reentrant, and `a` and
/// `a/b` are unrelated locks. `options` may be NULL for the defaults.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns `*lock`, and frees it with libraft_lock_free, even if the
/// completion has an error. The handle is stored before the call can complete, and is usable once
/// the lock is granted.
/// **Errors**: LIBRAFT_ERR_TIMEOUT, LIBRAFT_ERR_QUOTA_EXCEEDED; LIBRAFT_ERR_STOPPED after
/// libraft_lock_free or libraft_store_cancel; those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_lock(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    options: *const libraft_lock_options,
    lock: *mut *mut libraft_lock,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let (name, options) =
                (boundary::bytes(name, name_len, "name")?, read_options(options)?);
            let (store, canceller) = registry::get(store)?.store.cancellable();
            let call = (store.lock(name, options), Some(canceller));
            held::ask(call, lock, completer, user_data, |lock| (Some(lock), Bytes::new()))
        })
    }
}

/// Like libraft_store_lock, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: the caller owns `*lock`, and frees it with libraft_lock_free.
/// **Errors**: as libraft_store_lock; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_lock_wait(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    options: *const libraft_lock_options,
    lock: *mut *mut libraft_lock,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(lock, "lock")?;
            let (name, options) =
                (boundary::bytes(name, name_len, "name")?, read_options(options)?);
            let call = registry::get(store)?.store.lock(name, options);
            let lock = wait::until_done("libraft_store_lock_wait", call)?;
            out.set(handle::insert(Held::granted(lock))?);
            Ok(())
        })
    }
}

/// Like libraft_store_lock, but does not wait for another holder. The `result` of the completion is
/// an int32_t: 1 if the lock was acquired, and otherwise 0.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: as libraft_store_lock: the caller frees `*lock`, even if the lock was not
/// acquired.
/// **Errors**: LIBRAFT_ERR_QUOTA_EXCEEDED; LIBRAFT_ERR_BUSY while no lock is granted after a
/// restore or a recovery; those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_try_lock(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    options: *const libraft_lock_options,
    lock: *mut *mut libraft_lock,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let (name, options) =
                (boundary::bytes(name, name_len, "name")?, read_options(options)?);
            let call = (registry::get(store)?.store.try_lock(name, options), None);
            held::ask(call, lock, completer, user_data, |lock| {
                let acquired = reply::flag(lock.is_some());
                (lock, acquired)
            })
        })
    }
}

/// Like libraft_store_try_lock, but waits for the result. `*lock` is NULL if the lock has another
/// holder.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: the caller owns `*lock`, and frees it with libraft_lock_free.
/// **Errors**: as libraft_store_try_lock; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_try_lock_wait(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    options: *const libraft_lock_options,
    lock: *mut *mut libraft_lock,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(lock, "lock")?;
            let (name, options) =
                (boundary::bytes(name, name_len, "name")?, read_options(options)?);
            let call = registry::get(store)?.store.try_lock(name, options);
            let lock = wait::until_done("libraft_store_try_lock_wait", call)?.map(Held::granted);
            out.set(lock.map_or(Ok(std::ptr::null_mut()), handle::insert)?);
            Ok(())
        })
    }
}

/// # Safety
/// `options` is as the crate's contract says.
unsafe fn read_options(options: *const libraft_lock_options) -> Result<LockOptions> {
    if options.is_null() {
        return Ok(LockOptions::default());
    }
    // SAFETY: the caller guarantees it.
    let options = unsafe { boundary::read_sized(options) }?;
    // SAFETY: as above.
    let value = unsafe { boundary::bytes(options.value, options.value_len, "`value`") }?;
    Ok(LockOptions::default()
        .with_ttl(Duration::from_millis(options.ttl_ms))
        .with_value(value)
        .with_timeout(timeout(options.timeout_ms)))
}

/// Reads linearizably which key holds the lock `name`. Its value is that of the holder's
/// libraft_lock_options, and its `create_revision` the token. The `result` of the completion is a
/// libraft_item, or NULL if the lock is free.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_holder(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let call = registry::get(store)?.store.holder(boundary::bytes(name, name_len, "name")?);
            reply::submit(call, completer, user_data, item_block)
        })
    }
}

/// Like libraft_store_holder, but waits for the result. If the lock is free, `*item` and `*memory`
/// are NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: `*item` is valid until the caller frees `*memory` with libraft_bytes_free.
/// **Errors**: as libraft_store_holder; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_store_holder_wait(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    item: *mut *const libraft_item,
    memory: *mut *mut libraft_bytes,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = BlockOut::new(item, "item", memory)?;
            let call = registry::get(store)?.store.holder(boundary::bytes(name, name_len, "name")?);
            out.set(item_block(wait::until_done("libraft_store_holder_wait", call)?))
        })
    }
}

/// The fencing token of a lock. Every later holder has a higher one.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none; 0 if the lock was not granted, or the handle is not valid.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_token(lock: *const libraft_lock) -> u64 {
    held::number(lock, Lock::token)
}

/// The id of the lock's lease. Keys that are put with it are deleted when the lock is released or
/// lost.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none; 0 if the lock was not granted, or the handle is not valid.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_lease_id(lock: *const libraft_lock) -> u64 {
    held::number(lock, Lock::lease_id)
}

/// For how many more milliseconds no one else can acquire the lock, unless its lease is revoked or
/// its key deleted. 0 once it is lost. It does not use the network.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: none; 0 if the lock was not granted, or the handle is not valid.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_valid_for_ms(lock: *const libraft_lock) -> u64 {
    held::number(lock, |lock| milliseconds(lock.valid_for()))
}

/// Gets a comparison that holds as long as the store counts this holder as the current one. Its
/// `key` is the holder's key in the store.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct. Its `key` is valid until libraft_lock_free.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_guard(
    lock: *const libraft_lock,
    guard: *mut libraft_compare,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::required(guard, "guard")?;
            out.set(held::with(lock, |lock| libraft_compare {
                target: LIBRAFT_TARGET_CREATE_REVISION,
                relation: LIBRAFT_RELATION_EQUAL,
                key: lock.key().as_ptr().cast(),
                key_len: lock.key().len(),
                value: std::ptr::null(),
                value_len: 0,
                number: lock.token(),
                reserved: [0; 2],
            })?);
            Ok(())
        })
    }
}

/// Completes when the lock is lost, for whatever reason: also if it is unlocked or freed, or its
/// store closed. It has no timeout.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_lost(
    lock: *mut libraft_lock,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(held::with(lock, Lock::lost)?, completer, user_data, reply::nothing)
        })
    }
}

/// Like libraft_lock_lost, but waits for the result.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred.
/// **Errors**: as libraft_lock_lost; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_lost_wait(
    lock: *mut libraft_lock,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            wait::until_done("libraft_lock_lost_wait", held::with(lock, Lock::lost)?)
        })
    }
}

/// Releases a lock; never that of a later holder. If the call fails, the lock expires. The `result`
/// of the completion is an int32_t: 1 if the lock was still valid when the call began, and
/// otherwise 0.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: not transferred; the handle must still be freed with libraft_lock_free.
/// **Errors**: those of every call of a store.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_unlock(
    lock: *mut libraft_lock,
    completer: *const libraft_completer,
    user_data: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            reply::submit(held::with(lock, Lock::unlock)?, completer, user_data, reply::flag)
        })
    }
}

/// Like libraft_lock_unlock, but waits for the result. `was_valid` may be NULL.
///
/// **Threads**: any thread, but not in a callback. Blocks.
/// **Ownership**: not transferred; the handle must still be freed with libraft_lock_free.
/// **Errors**: as libraft_lock_unlock; LIBRAFT_ERR_WOULD_DEADLOCK.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_unlock_wait(
    lock: *mut libraft_lock,
    was_valid: *mut i32,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let out = Out::optional(was_valid, "was_valid")?;
            let call = held::with(lock, Lock::unlock)?;
            out.set(wait::until_done("libraft_lock_unlock_wait", call)?.into());
            Ok(())
        })
    }
}

/// Frees the handle of a lock. If the lock is held, this begins to release it. If its call is still
/// waiting, this cancels the call. NULL is allowed.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: takes the handle.
/// **Errors**: none; an invalid handle is ignored.
#[no_mangle]
pub unsafe extern "C" fn libraft_lock_free(lock: *mut libraft_lock) {
    held::free(lock);
}
