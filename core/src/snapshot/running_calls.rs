//! Storage calls in progress that other threads must wait for.
//!
//! No lock is held during a call, because a storage supplied by the program may take half a minute,
//! and other threads, including the event loop, need the registry meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::block::BlockHash;
use super::registry::SnapshotRegistry;
use super::store::SnapshotStore;
use crate::os::lock::{MutexGuard, Signal};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StorageCall {
    /// The next sync must wait until it is known which blocks this one lost, because the kernel may
    /// report success for the next one regardless.
    Sync,
    /// The object with this name is being removed. It must not be put again, or relied on, until
    /// that is done.
    Remove(String),
    /// This block is being put. Other snapshots with it wait, and then need no put: Windows may
    /// refuse to replace its file.
    Put(BlockHash),
}

/// The calls in progress, each with a signal that fires when it completes.
#[derive(Default)]
pub(super) struct RunningCalls(BTreeMap<StorageCall, Arc<Signal>>);

/// A guard that keeps a call registered until it is dropped.
pub(super) struct StorageCallGuard<'a> {
    store: &'a SnapshotStore,
    call: StorageCall,
}

impl SnapshotStore {
    /// Waits until `call` is not in progress, and locks the registry.
    pub(super) fn registry_without(&self, call: &StorageCall) -> MutexGuard<'_, SnapshotRegistry> {
        loop {
            let registry = self.registry();
            let Some(end) = registry.running_calls.0.get(call).cloned() else { return registry };
            drop(registry);
            self.wait(&end);
        }
    }

    /// Registers the start of `call`, which must not already be in progress.
    pub(super) fn begin_call(
        &self,
        registry: &mut SnapshotRegistry,
        call: StorageCall,
    ) -> StorageCallGuard<'_> {
        let before = registry.running_calls.0.insert(call.clone(), Arc::default());
        debug_assert!(before.is_none(), "{call:?} runs already");
        StorageCallGuard { store: self, call }
    }
}

impl Drop for StorageCallGuard<'_> {
    fn drop(&mut self) {
        let end = self.store.registry().running_calls.0.remove(&self.call);
        if let Some(end) = end {
            end.give();
        }
    }
}

#[cfg(test)]
mod tests;
