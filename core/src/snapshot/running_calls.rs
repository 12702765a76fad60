//! Calls of the storage that other threads must wait for.
//!
//! No lock is held during a call, because a storage of the program may take half a minute. Everybody needs the catalog
//! meanwhile, also the event loop.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::catalog::Catalog;
use super::store::SnapshotStore;
use crate::os::lock::{MutexGuard, Signal};

/// After this time, a waiting thread looks again.
const WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Call {
    /// The next sync must wait until it is known which blocks this one has lost: the system may report the next one as a
    /// success.
    Sync,
    /// The object of this name is removed. Nobody may put it again, or count on it, before that is done.
    Remove(String),
}

/// The calls that run now, each with a signal that is given at its end.
#[derive(Default)]
pub(super) struct RunningCalls(BTreeMap<Call, Arc<Signal>>);

/// A call counts as running until this is dropped.
pub(super) struct RunningCall<'a> {
    store: &'a SnapshotStore,
    call: Call,
}

impl SnapshotStore {
    /// Locks the catalog at a moment when `call` does not run.
    pub(super) fn catalog_without(&self, call: &Call) -> MutexGuard<'_, Catalog> {
        loop {
            let catalog = self.catalog();
            let Some(end) = catalog.running_calls.0.get(call).cloned() else { return catalog };
            drop(catalog);
            self.wait(&end, WAIT_MAX);
        }
    }

    /// Notes that `call` begins. It must not run already.
    pub(super) fn begin_call(&self, catalog: &mut Catalog, call: Call) -> RunningCall<'_> {
        let before = catalog.running_calls.0.insert(call.clone(), Arc::default());
        debug_assert!(before.is_none(), "{call:?} runs already");
        RunningCall { store: self, call }
    }
}

impl Drop for RunningCall<'_> {
    fn drop(&mut self) {
        let end = self.store.catalog().running_calls.0.remove(&self.call);
        if let Some(end) = end {
            end.give();
        }
    }
}

#[cfg(test)]
mod tests;
