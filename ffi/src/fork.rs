//! Gives a forked child an error instead of a hang. The child has copies of its parent's handles,
//! but not of the threads that they rely on, and some locks may be held forever by threads that
//! were not copied.
//!
//! Every handle contains the *epoch* of the process that created it. A child starts the next epoch
//! with empty tables, so it never touches a lock or an object of its parent. Only the handles of
//! stores survive a fork: see `store/registry.rs`.

use std::sync::Once;
use std::sync::atomic::{AtomicPtr, AtomicU8, Ordering};

use libraft::internals::fork::at_fork;

use crate::handle::Tables;

static EPOCH: AtomicU8 = AtomicU8::new(0);
static TABLES: AtomicPtr<Tables> = AtomicPtr::new(std::ptr::null_mut());
/// The parent's tables. They are never used again; this pointer only shows leak checkers that they
/// are not lost.
static ABANDONED: AtomicPtr<Tables> = AtomicPtr::new(std::ptr::null_mut());
static REGISTER: Once = Once::new();

/// The number of forks between the first process and this one (modulo 256).
pub fn epoch() -> u8 {
    EPOCH.load(Ordering::Acquire)
}

/// The tables of this process. They live until the process ends, because a handle may be looked up
/// at any time.
pub fn tables() -> &'static Tables {
    let mut current = TABLES.load(Ordering::Acquire);
    if current.is_null() {
        REGISTER.call_once(register);
        let fresh = Box::into_raw(Box::<Tables>::default());
        match TABLES.compare_exchange(
            std::ptr::null_mut(),
            fresh,
            Ordering::AcqRel,
            Ordering::Acquire,
        ) {
            Ok(_) => current = fresh,
            Err(other) => {
                // SAFETY: `fresh` was made by `Box::into_raw` above and was not published.
                drop(unsafe { Box::from_raw(fresh) });
                current = other;
            }
        }
    }
    // SAFETY: a published table is never freed. The pointer to it only ever changes to NULL, in a
    // forked child.
    unsafe { &*current }
}

fn register() {
    // SAFETY: the handler only stores to atomics, which is allowed between fork and exec. If there
    // is no memory to register it, a child goes without the check; there is no way to report that
    // here.
    unsafe { at_fork(None, None, Some(in_child)) };
}

extern "C" fn in_child() {
    EPOCH.fetch_add(1, Ordering::AcqRel);
    ABANDONED.store(TABLES.swap(std::ptr::null_mut(), Ordering::AcqRel), Ordering::Release);
}
