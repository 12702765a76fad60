//! The handles of stores, which a forked child inherits.
//!
//! A child abandons the other tables, because a thread that was not copied may hold their locks. A
//! fork waits for the lock of this one, so the child finds it consistent. Nothing blocks or calls
//! the program under that lock.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicBool, Ordering};

use libraft::internals::fork::at_fork;
use libraft::internals::lock::{Mutex, MutexGuard};

use libraft::{Code, Error, Result};
use libraft_shared::SLOTS_MAX;
use libraft_shared::calls::Store;

use super::libraft_store;
use crate::handle;

const KIND: u8 = handle::Kind::libraft_store as u8;
const NOUN: &str = "store";

struct Stores {
    entries: BTreeMap<u64, Entry>,
    /// Numbers are never reused, so a stale handle finds nothing.
    last_number: u64,
}

struct Entry {
    store: Store,
    /// False for a store on the program's own node.
    survives_fork: bool,
    is_inherited: bool,
}

static STORES: Mutex<Stores> = Mutex::new(Stores { entries: BTreeMap::new(), last_number: 0 });

/// **Errors**: `Busy` when a million handles are open.
pub fn insert(store: Store, survives_fork: bool) -> Result<*mut libraft_store> {
    let mut stores = stores();
    if stores.entries.len() >= SLOTS_MAX as usize {
        return Err(handle::too_many(NOUN));
    }
    stores.last_number += 1;
    let number = stores.last_number;
    stores.entries.insert(number, Entry { store, survives_fork, is_inherited: false });
    Ok(handle::encode(KIND, number))
}

/// **Errors**: as [`handle::get`].
pub fn get(store: *const libraft_store) -> Result<Store> {
    let number = handle::number_of(store, KIND, NOUN)?;
    stores().find(number)
}

/// Invalidates a handle, and returns its object.
pub fn take(store: *const libraft_store) -> Result<Store> {
    let number = handle::number_of(store, KIND, NOUN)?;
    let mut stores = stores();
    let object = stores.find(number)?;
    stores.entries.remove(&number);
    Ok(object)
}

impl Stores {
    fn find(&self, number: u64) -> Result<Store> {
        let entry = self.entries.get(&number).ok_or_else(|| handle::stale(NOUN))?;
        if entry.is_inherited && !entry.survives_fork {
            let message = "this store runs on a node of the process before fork(); call \
                               libraft_store_attach in the child";
            return Err(Error::rejected(Code::Forked, message));
        }
        Ok(entry.store.clone())
    }
}

type Guard = MutexGuard<'static, Stores>;

fn stores() -> Guard {
    // A `Once` could be inherited while it is running. The handlers tolerate being installed twice.
    static INSTALLED: AtomicBool = AtomicBool::new(false);
    if !INSTALLED.load(Ordering::Acquire) {
        // SAFETY: the handler of the child does not allocate, and takes no lock. If there is no
        // memory for the handlers, the next call tries again.
        let is_installed = unsafe { at_fork(Some(before_fork), Some(in_parent), Some(in_child)) };
        INSTALLED.fetch_or(is_installed, Ordering::Release);
    }
    STORES.lock()
}

thread_local! {
    /// The lock of a thread that is forking. It has no destructor, so it also works while the
    /// thread exits.
    static HELD: Cell<Option<ManuallyDrop<Guard>>> = const { Cell::new(None) };
}

extern "C" fn before_fork() {
    HELD.set(HELD.take().or_else(|| Some(ManuallyDrop::new(STORES.lock()))));
}

extern "C" fn in_parent() {
    drop(HELD.take().map(ManuallyDrop::into_inner));
}

extern "C" fn in_child() {
    if let Some(mut stores) = HELD.take().map(ManuallyDrop::into_inner) {
        for entry in stores.entries.values_mut() {
            entry.is_inherited = true;
        }
    }
}
