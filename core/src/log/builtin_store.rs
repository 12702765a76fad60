//! The default checkpoint store. sled does not recover from an error and seldom returns space, so
//! this store replaces it with a copy, the next generation, when that is needed.

use std::sync::Arc;

use super::checkpoint::{space_for, Changes, CheckpointState, CheckpointStore, Visit};
use super::generation::{self, CheckpointFolder};
use super::segment::CheckpointMark;
use crate::os::lock::{Mutex, RwLock};
use crate::types::error::Result;

/// sled normally takes up to this multiple of its live bytes on disk.
const AMPLIFICATION_MAX: u64 = 3;

pub(super) struct BuiltinStore {
    folder: Arc<dyn CheckpointFolder>,
    current: RwLock<Generation>,
    /// The size of all keys and values.
    live_bytes: Mutex<u64>,
}

#[derive(Clone)]
struct Generation {
    number: u64,
    tree: Arc<dyn CheckpointStore>,
    /// The size on disk after the renewal that created it, or 0.
    renewed_bytes: u64,
}

impl BuiltinStore {
    /// Opens the generation that holds what `mark` requires.
    pub fn open(
        folder: Arc<dyn CheckpointFolder>,
        mark: CheckpointMark,
    ) -> Result<(Arc<dyn CheckpointStore>, CheckpointState)> {
        let (number, tree, state) = generation::open(&*folder, mark)?;
        let live_bytes = Mutex::new(bytes_in(&*tree, &[], &[u8::MAX])?);
        let current = RwLock::new(Generation { number, tree, renewed_bytes: 0 });
        Ok((Arc::new(BuiltinStore { folder, current, live_bytes }), state))
    }

    fn tree(&self) -> Arc<dyn CheckpointStore> {
        Arc::clone(&self.current.read().tree)
    }
}

fn bytes_in(tree: &dyn CheckpointStore, low: &[u8], high: &[u8]) -> Result<u64> {
    let mut bytes = 0;
    tree.scan(low, high, &mut |key, value| {
        bytes += (key.len() + value.len()) as u64;
        Ok(true)
    })?;
    Ok(bytes)
}

impl CheckpointStore for BuiltinStore {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.tree().get(key)
    }

    fn scan(&self, low: &[u8], high: &[u8], visit: &mut Visit<'_>) -> Result<()> {
        self.tree().scan(low, high, visit)
    }

    fn apply(&self, changes: Changes) -> Result<()> {
        let tree = self.tree();
        let (mut added, mut removed) = (0, 0);
        for (low, high) in &changes.deleted_ranges {
            removed += bytes_in(&*tree, low, high)?;
        }
        for (key, value) in &changes.values {
            removed += bytes_in(&*tree, key, key)?;
            added += value.as_ref().map_or(0, |value| (key.len() + value.len()) as u64);
        }
        tree.apply(changes)?;
        let mut live_bytes = self.live_bytes.lock();
        *live_bytes = (*live_bytes + added).saturating_sub(removed);
        Ok(())
    }

    fn sync(&self) -> Result<()> {
        self.tree().sync()
    }

    fn disk_bytes(&self) -> Result<u64> {
        self.tree().disk_bytes()
    }

    fn close(&self) -> Result<()> {
        self.tree().close()
    }

    fn display(&self) -> String {
        self.tree().display()
    }

    fn spare_bytes(&self) -> u64 {
        self.folder.spare_bytes()
    }

    fn generation(&self) -> u64 {
        self.current.read().number
    }

    fn excess_bytes(&self) -> Result<u64> {
        let Generation { tree, renewed_bytes, .. } = self.current.read().clone();
        let bytes = tree.disk_bytes()?;
        // A renewal that gained little is not repeated until the store has doubled.
        if bytes <= 2 * renewed_bytes {
            return Ok(0);
        }
        Ok(bytes.saturating_sub(*self.live_bytes.lock() * AMPLIFICATION_MAX))
    }

    fn renew(&self, available_bytes: u64) -> Result<bool> {
        if space_for(*self.live_bytes.lock(), self.spare_bytes()) > available_bytes {
            return Ok(false);
        }
        let old = self.current.read().clone();
        let number = old.number + 1;
        let tree = generation::create(&*self.folder, number, &*old.tree)?;
        let renewed_bytes = tree.disk_bytes().unwrap_or(0);
        // A reader that still uses the old generation gets an error, and its next attempt reads
        // from the new one.
        *self.current.write() = Generation { number, tree, renewed_bytes };
        // If the old generation cannot be closed or deleted now, the next recovery deletes it.
        let _ = old.tree.close().and_then(|()| self.folder.delete(old.number));
        Ok(true)
    }
}
