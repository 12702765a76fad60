//! Leases and locks. In C, a lock is a lease that has a token.

use std::ffi::{c_char, c_void};
use std::time::Duration;

use libraft::Bytes;
use libraft_shared::calls::{Lease, LeaseOptions, Lock};

use super::{LIBRAFT_STORE_RELATION_EQUAL, LIBRAFT_STORE_TARGET_CREATE_REVISION};
use super::{libraft_store, libraft_store_compare, libraft_store_lock_options, registry};
use crate::arena::{Arena, Record};
use crate::base::{Answer, call, libraft_call, libraft_call_options, libraft_error, submit};
use crate::boundary::{self, Input, Out, invalid};
use crate::handle;

/// A lease or a lock that this process holds: see LEASES AND LOCKS.
pub struct libraft_lease;

pub enum Held {
    Lease(Lease),
    Lock { lock: Lock, key: Bytes, ttl: Duration },
}

impl Held {
    fn lock(lock: Lock, ttl: Duration) -> Held {
        Held::Lock { key: lock.key(), lock, ttl }
    }
}

/// The options of a lease.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_store_lease_options {
    pub struct_size: usize,
    /// 1 if the program calls libraft_lease_renew, and so loses the lease if it hangs. By default
    /// the library renews it, on its own thread.
    pub manual_renewal: i32,
    pub reserved0: i32,
}

impl Input for libraft_store_lease_options {
    type Read = LeaseOptions;

    unsafe fn read(&self) -> libraft::Result<LeaseOptions> {
        boundary::reserved(self.reserved0)?;
        Ok(LeaseOptions { auto_renew: !boundary::flag(self.manual_renewal, "manual_renewal")? })
    }
}

/// A key or a value, as an element of an array, or where NULL means that there is none.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_bytes {
    pub struct_size: usize,
    pub data: *const c_char,
    pub data_len: usize,
}

// SAFETY: the struct has its size first, and only numbers and pointers.
unsafe impl Record for Bytes {
    type Raw = libraft_bytes;

    fn describe(&self, raw: &mut libraft_bytes, arena: &mut Arena) {
        raw.data = arena.text(self);
        raw.data_len = self.len();
    }
}

impl Input for libraft_bytes {
    type Read = Bytes;

    unsafe fn read(&self) -> libraft::Result<Bytes> {
        // SAFETY: the caller guarantees it.
        unsafe { boundary::copy(self.data.cast(), self.data_len, "`data`") }
    }
}

/// Takes a lease that ends when it has not been renewed for `ttl_ms`: from 100 to a year, and best
/// at least five election timeouts. Result: libraft_call_take_lease.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_lease(
    store: *mut libraft_store,
    ttl_ms: u64,
    options: *const libraft_store_lease_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let options = boundary::read_or_default(options)?;
            let asking = store.lease(boundary::duration(ttl_ms), options);
            submit::call(
                asking.map(|lease| Ok(Some(Held::Lease(lease?)))),
                Answer::Result,
                how,
                call,
            )
        })
    }
}

/// Completes when this call holds the lock `name`, also through elections and outages. Waiters
/// acquire it in the order of their arrival. A lock is not reentrant. By default the call has no
/// timeout. If it fails or is cancelled, it holds nothing. Result: libraft_call_take_lease.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_lock(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    options: *const libraft_store_lock_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let options = boundary::read_or_default(options)?;
            let name = boundary::copy(name, name_len, "name")?;
            let ttl = options.ttl;
            let asking = store.lock(name, options).map(move |it| Ok(Some(Held::lock(it?, ttl))));
            submit::call(asking, Answer::Result, how, call)
        })
    }
}

/// Acquires the lock `name` if it is free. Fails with LIBRAFT_ERR_BUSY while no lock is granted
/// after a restore or a recovery. Result: libraft_call_take_lease; NULL if it has another holder.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_store_try_lock(
    store: *mut libraft_store,
    name: *const c_void,
    name_len: usize,
    options: *const libraft_store_lock_options,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let store = registry::get(store)?;
            let options = boundary::read_or_default(options)?;
            let name = boundary::copy(name, name_len, "name")?;
            let ttl = options.ttl;
            let held = move |lock| Held::lock(lock, ttl);
            let asking = store.try_lock(name, options).map(move |lock| Ok(lock?.map(held)));
            submit::call(asking, Answer::Result, how, call)
        })
    }
}

/// Waits for a call, and takes its lease or lock, which the caller then owns. That works once. One
/// that is never taken is freed with the call.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_call_take_lease(
    call: *mut libraft_call,
    lease: *mut *mut libraft_lease,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            Out::required(lease, "lease")?.set(call::take(call)?);
            Ok(())
        })
    }
}

/// The id of a lease, for a put. If the handle is invalid, it is UINT64_MAX, so that the put fails.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_id(lease: *const libraft_lease) -> u64 {
    number(lease, u64::MAX, |held| match held {
        Held::Lease(lease) => lease.id(),
        Held::Lock { lock, .. } => lock.lease_id(),
    })
}

/// The TTL of a lease. 0 if the handle is invalid.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_ttl_ms(lease: *const libraft_lease) -> u64 {
    number(lease, 0, |held| match held {
        Held::Lease(lease) => boundary::milliseconds(lease.ttl()),
        Held::Lock { ttl, .. } => boundary::milliseconds(*ttl),
    })
}

/// How much longer the lease is certain to last, unless it is revoked, the key of its lock is
/// deleted, or the group is restored or recovered. 0 once it is lost, or if the handle is invalid.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_valid_for_ms(lease: *const libraft_lease) -> u64 {
    number(lease, 0, |held| match held {
        Held::Lease(lease) => boundary::milliseconds(lease.valid_for()),
        Held::Lock { lock, .. } => boundary::milliseconds(lock.valid_for()),
    })
}

/// The fencing token of a lock. Every later holder has a higher one. 0 for any other handle.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_token(lock: *const libraft_lease) -> u64 {
    number(lock, 0, |held| match held {
        Held::Lease(_) => 0,
        Held::Lock { lock, .. } => lock.token(),
    })
}

fn number(lease: *const libraft_lease, if_invalid: u64, get: fn(&Held) -> u64) -> u64 {
    boundary::value(if_invalid, || handle::get(lease).map_or(if_invalid, |held| get(&held)))
}

/// Fills in a comparison that holds as long as the store counts this as the holder of the lock. Set
/// its `struct_size` first. Its `key` is the holder's key in the store, and belongs to the lock.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_guard(
    lock: *const libraft_lease,
    guard: *mut libraft_store_compare,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let held = handle::get(lock)?;
            let Held::Lock { lock, key, .. } = &*held else {
                return Err(invalid("this lease is no lock, so it has no guard"));
            };
            let compare = libraft_store_compare {
                target: LIBRAFT_STORE_TARGET_CREATE_REVISION,
                relation: LIBRAFT_STORE_RELATION_EQUAL,
                key: key.as_ptr().cast(),
                key_len: key.len(),
                number: lock.token(),
                ..std::mem::zeroed()
            };
            boundary::write_sized(guard, &compare)
        })
    }
}

/// Renews a lease that is no lock. Fails with LIBRAFT_ERR_LEASE_LOST if it has ended, or the
/// renewal came too late.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_renew(
    lease: *mut libraft_lease,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || match &*handle::get(lease)? {
            Held::Lease(lease) => submit::call(lease.renew(), Answer::Code, how, call),
            Held::Lock { .. } => Err(invalid("only the library renews a lock")),
        })
    }
}

/// Ends a lease and deletes its keys, which unlocks a lock. It counts as lost from the start of the
/// call. The call waits no longer than it was still valid; if the call fails, it expires. Optional
/// result: libraft_call_get_flag, whether it was still valid.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_release(
    lease: *mut libraft_lease,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || match &*handle::get(lease)? {
            Held::Lease(lease) => {
                let was_valid = !lease.valid_for().is_zero();
                submit::call(
                    lease.revoke().map(move |done| done.and(Ok(was_valid))),
                    Answer::Code,
                    how,
                    call,
                )
            }
            Held::Lock { lock, .. } => submit::call(lock.unlock(), Answer::Code, how, call),
        })
    }
}

/// Completes when the lease is lost, for whatever reason: also if it is released or freed, or its
/// store closed. By default the call has no timeout.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_lost(
    lease: *mut libraft_lease,
    how: *const libraft_call_options,
    call: *mut *mut libraft_call,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            // The wait must not keep the lease alive.
            let lost = match &*handle::get(lease)? {
                Held::Lease(lease) => lease.lost(),
                Held::Lock { lock, .. } => lock.lost(),
            };
            submit::call(lost, Answer::Code, how, call)
        })
    }
}

/// Frees the handle. A lock begins to unlock. Any other lease is no longer renewed, and expires.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_lease_free(lease: *mut libraft_lease) {
    handle::free(lease, drop);
}
