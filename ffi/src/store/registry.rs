//! The handles of stores, which a forked child inherits.
//!
//! A child abandons the other tables, because a thread that was not copied may hold their locks. A
//! fork waits for the lock of this one, so the child finds it consistent. Nothing blocks or calls
//! the program under that lock.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

use libraft::lock::{Mutex, MutexGuard};
use libraft::store::Canceller;
use libraft::{Code, Error, Result, Store};
use libraft_shared::SLOTS_MAX;

use super::libraft_store;
use crate::handle;

const KIND: u8 = 18;
const NOUN: &str = "store";

/// One handle of a store.
pub struct StoreObject {
    /// Its waits end with `canceller`.
    pub store: Store,
    pub canceller: Canceller,
    pub origin: Origin,
    /// The same store without a canceller, whose lock a child might inherit while it is held.
    plain: Store,
}

#[derive(Clone, Copy)]
pub struct Origin {
    /// False for a store on the program's own node.
    pub survives_fork: bool,
    /// Whether freeing the handle closes the store.
    pub is_owner: bool,
}

impl StoreObject {
    pub fn new(plain: Store, origin: Origin) -> StoreObject {
        let (store, canceller) = plain.cancellable();
        StoreObject { store, canceller, origin, plain }
    }

    /// Another handle, whose waits are cancelled separately.
    pub fn sibling(&self) -> StoreObject {
        StoreObject::new(self.plain.clone(), Origin { is_owner: false, ..self.origin })
    }
}

struct Stores {
    entries: BTreeMap<u64, Entry>,
    /// Numbers are never reused, so a stale handle finds nothing.
    last_number: u64,
}

struct Entry {
    object: Arc<StoreObject>,
    is_inherited: bool,
}

static STORES: Mutex<Stores> = Mutex::new(Stores { entries: BTreeMap::new(), last_number: 0 });

/// **Errors**: `Busy` when a million handles are open.
pub fn insert(object: StoreObject) -> Result<*mut libraft_store> {
    // Declared first, so that a refused store is dropped after the lock is released.
    let object = Arc::new(object);
    let mut stores = stores();
    if stores.entries.len() >= SLOTS_MAX as usize {
        return Err(handle::too_many(NOUN));
    }
    stores.last_number += 1;
    let number = stores.last_number;
    stores.entries.insert(number, Entry { object, is_inherited: false });
    Ok(handle::encode(KIND, number))
}

/// **Errors**: as [`handle::get`].
pub fn get(store: *const libraft_store) -> Result<Arc<StoreObject>> {
    let number = handle::number_of(store, KIND, NOUN)?;
    stores().find(number)
}

/// Invalidates a handle, and returns its object.
pub fn take(store: *const libraft_store) -> Result<Arc<StoreObject>> {
    let number = handle::number_of(store, KIND, NOUN)?;
    let mut stores = stores();
    let object = stores.find(number)?;
    stores.entries.remove(&number);
    Ok(object)
}

impl Stores {
    fn find(&mut self, number: u64) -> Result<Arc<StoreObject>> {
        let entry = self.entries.get_mut(&number).ok_or_else(|| handle::stale(NOUN))?;
        if entry.is_inherited {
            if !entry.object.origin.survives_fork {
                let message = "this store runs on a node of the process before fork(); call \
                               libraft_store_attach in the child";
                return Err(Error::rejected(Code::Forked, message));
            }
            let object = StoreObject::new(entry.object.plain.clone(), entry.object.origin);
            // The old canceller belongs to the parent's waits.
            std::mem::forget(std::mem::replace(&mut entry.object, Arc::new(object)));
            entry.is_inherited = false;
        }
        Ok(entry.object.clone())
    }
}

type Guard = MutexGuard<'static, Stores>;

fn stores() -> Guard {
    // A `Once` could be inherited while it is running. The handlers tolerate being installed twice.
    static INSTALLED: AtomicBool = AtomicBool::new(false);
    if !INSTALLED.load(Ordering::Acquire) {
        // SAFETY: the handler of the child does not allocate, and takes no lock. If there is no
        // memory for the handlers, the next call tries again.
        let is_installed =
            unsafe { libraft::fork::at_fork(Some(before_fork), Some(in_parent), Some(in_child)) };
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
        stores.entries.values_mut().for_each(|entry| entry.is_inherited = true);
    }
}
