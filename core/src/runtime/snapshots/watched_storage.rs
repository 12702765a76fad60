//! Tracks running snapshot storage calls, so that the node's health can report one that hangs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::super::system::System;
use crate::os::lock::Mutex;
use crate::types::error::Result;
use crate::types::storage::Storage;

/// The calls that are running, oldest first: the method of each, and when it began.
#[derive(Default)]
pub(in crate::runtime) struct StorageCalls(Mutex<BTreeMap<u64, (&'static str, Instant)>>);

impl StorageCalls {
    /// The method that has been running longest, and for how long.
    pub(in crate::runtime) fn oldest(&self, now: Instant) -> Option<(&'static str, Duration)> {
        let (method, since) = *self.0.lock().values().next()?;
        Some((method, now.saturating_duration_since(since)))
    }
}

/// Unregisters a call, even if the storage panics.
struct Running<'a>(&'a StorageCalls, u64);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0 .0.lock().remove(&self.1);
    }
}

pub(in crate::runtime) struct WatchedStorage {
    pub(in crate::runtime) storage: Arc<dyn Storage>,
    pub(in crate::runtime) calls: Arc<StorageCalls>,
    pub(in crate::runtime) system: Arc<dyn System>,
}

impl WatchedStorage {
    fn begin(&self, method: &'static str) -> Running<'_> {
        let now = self.system.now();
        let mut calls = self.calls.0.lock();
        let number = calls.keys().next_back().map_or(0, |last| last + 1);
        calls.insert(number, (method, now));
        Running(&self.calls, number)
    }
}

impl Storage for WatchedStorage {
    fn put(&self, name: &str, content: &[u8]) -> Result<()> {
        let _running = self.begin("put");
        self.storage.put(name, content)
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool> {
        let _running = self.begin("get");
        self.storage.get(name, content)
    }

    fn remove(&self, name: &str) -> Result<()> {
        let _running = self.begin("remove");
        self.storage.remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>> {
        let _running = self.begin("list");
        self.storage.list(prefix)
    }

    fn sync(&self) -> Result<()> {
        let _running = self.begin("sync");
        self.storage.sync()
    }

    fn display(&self, name: &str) -> String {
        self.storage.display(name)
    }
}
