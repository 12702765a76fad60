//! Tracks running snapshot storage calls, so that the node's health can report one that hangs.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::super::system::System;
use crate::os::lock::Mutex;
use crate::types::error::Result;
use crate::types::storage::Storage;

#[derive(Default)]
pub(in crate::runtime) struct StorageCalls {
    /// Oldest first: the method of each, and when it began.
    running: Mutex<BTreeMap<u64, (&'static str, Instant)>>,
    removal_count: AtomicU64,
}

impl StorageCalls {
    pub(super) fn removal_count(&self) -> u64 {
        self.removal_count.load(Ordering::Relaxed)
    }

    /// The method that has been running longest, and for how long.
    pub(in crate::runtime) fn oldest(&self, now: Instant) -> Option<(&'static str, Duration)> {
        let (method, since) = *self.running.lock().values().next()?;
        Some((method, now.saturating_duration_since(since)))
    }
}

/// Unregisters a call, even if the storage panics.
struct Running<'a>(&'a StorageCalls, u64);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.running.lock().remove(&self.1);
    }
}

pub(in crate::runtime) struct WatchedStorage {
    pub(in crate::runtime) storage: Arc<dyn Storage>,
    pub(in crate::runtime) calls: Arc<StorageCalls>,
    pub(in crate::runtime) system: Arc<dyn System>,
}

impl WatchedStorage {
    fn watch<T>(&self, method: &'static str, call: impl FnOnce() -> Result<T>) -> Result<T> {
        let now = self.system.now();
        let mut calls = self.calls.running.lock();
        let number = calls.keys().next_back().map_or(0, |last| last + 1);
        calls.insert(number, (method, now));
        drop(calls);
        let _running = Running(&self.calls, number);
        call()
    }
}

impl Storage for WatchedStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        self.watch("put", || self.storage.put(name, content))
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        self.watch("get", || self.storage.get(name, content))
    }

    fn remove(&self, name: &str) -> Result<()> {
        self.watch("remove", || self.storage.remove(name))?;
        self.calls.removal_count.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        self.watch("list", || self.storage.list(prefix))
    }

    fn sync(&self) -> Result<()> {
        self.watch("sync", || self.storage.sync())
    }

    fn display(&self, name: &str) -> String {
        self.storage.display(name)
    }
}
