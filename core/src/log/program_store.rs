//! The checkpoint in a store that the program implements. Such a store lies outside the log
//! directory, so the log first verifies that the two belong together: see `pairing.rs`.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::checkpoint::{CheckpointState, KeyValueStore, STATE_KEY, Visit, WriteBatch, damaged};
use super::pairing::{self, FoundOwner, LogOpening, OWNER_KEY, OwnerRow, Pairing, StoreOwner};
use super::recovery::{self, RecoveredLog};
use super::segment::CheckpointMark;
use crate::disk::Disk;
use crate::types::checkpoint_store::{CheckpointStore, guarded};
use crate::types::error::{Code, Error, Result};

/// The store may be on the log's disk, so the log leaves as much room for it as for sled.
const SPARE_BYTES: u64 = 32 << 20;

/// A checkpoint makes thousands of reads, and would never complete if each error restarted it.
const READ_ATTEMPTS_MAX: usize = 3;

/// A store of the program, and the node that it must belong to.
#[derive(Clone, Debug)]
pub struct ProgramStore {
    pub store: Arc<dyn CheckpointStore>,
    pub owner: StoreOwner,
}

impl ProgramStore {
    /// Recovers the log on `disk` without writing to the store. The log must not be written to.
    pub(super) fn inspect(&self, disk: Arc<dyn Disk>) -> Result<RecoveredLog> {
        self.verify(disk).map(|(recovered, _)| recovered)
    }

    /// Recovers the log on `disk`, and records this opening there and in the store. `random` is
    /// different each time.
    pub(super) fn recover(&self, disk: Arc<dyn Disk>, random: u64) -> Result<RecoveredLog> {
        let (mut recovered, found) = self.verify(Arc::clone(&disk))?;
        let next = LogOpening { count: found.count + 1, random };
        let owner_row = OwnerRow { owner: self.owner.clone(), opening: next }.encode();
        let store = Arc::new(Adapter::new(&self.store, owner_row));
        // A process that crashed may have left batches that are visible but not durable.
        store.sync_store()?;
        // After a crash at any step, the directory accepts what the store then holds.
        Pairing { current: found, next }.write(&*disk)?;
        let state_row = recovered.state.encode();
        store.write(&[], &[(STATE_KEY, &state_row), (OWNER_KEY, &store.owner_row)])?;
        store.sync_store()?;
        Pairing { current: next, next }.write(&*disk)?;
        recovered.store = store;
        Ok(recovered)
    }

    /// Recovers the log if the store matches it. Also returns the store's last opening.
    fn verify(&self, disk: Arc<dyn Disk>) -> Result<(RecoveredLog, LogOpening)> {
        let pairing = Pairing::read(&*disk)?;
        let store = Arc::new(Adapter::new(&self.store, Vec::new()));
        let mut opening = LogOpening::NONE;
        let recovered = recovery::recover(Arc::clone(&disk), |mark| {
            let is_new = mark == CheckpointMark::default();
            opening = pairing::check(&*disk, pairing, is_new, &self.owner, store.find_owner()?)?;
            let state = match CheckpointState::read(&*store)? {
                Some(state) => state,
                None if opening == LogOpening::NONE => CheckpointState::default(),
                None => return Err(damaged(&*store, "its progress row is missing")),
            };
            let held = state.checkpointed_lsn;
            let needed = mark.checkpointed_lsn;
            if held < needed {
                let how = format!("it ends at journal position {held}, and should reach {needed}");
                return Err(pairing::older(&*disk, &how));
            }
            Ok((store as Arc<dyn KeyValueStore>, state))
        })?;
        let held = recovered.state.checkpointed_lsn;
        let end = recovered.live.back().map_or(0, |live| live.last_lsn);
        if held > end {
            let how = format!("it reaches journal position {held}, and the journal ends at {end}");
            return Err(pairing::newer(&*disk, &how));
        }
        Ok((recovered, opening))
    }
}

/// Presents the program's store to the log, and does not trust its answers.
struct Adapter {
    store: Arc<dyn CheckpointStore>,
    /// What this opening has written. Empty until then, which prevents any write.
    owner_row: Vec<u8>,
    /// The journal position in the last progress row that this opening has written.
    written_lsn: AtomicU64,
}

impl Adapter {
    fn new(store: &Arc<dyn CheckpointStore>, owner_row: Vec<u8>) -> Adapter {
        Adapter { store: Arc::clone(store), owner_row, written_lsn: AtomicU64::new(0) }
    }

    fn first(&self, keys: Range<&[u8]>) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        let attempt = || guarded(|| self.store.first(keys.clone()));
        let found = (1..READ_ATTEMPTS_MAX).fold(attempt(), |found, _| match found {
            Err(error) if error.code != Code::Corrupted => attempt(),
            found => found,
        });
        match found {
            Ok(Some((key, _))) if !keys.contains(&&key[..]) => {
                let message = "`first` of the checkpoint store returned a key outside the range: \
                               correct the store, which must compare keys as unsigned bytes";
                Err(Error::rejected(Code::Io, message))
            }
            Ok(found) => Ok(found),
            Err(error) if error.code == Code::Corrupted => Err(damaged(self, &error.message)),
            Err(error) => Err(failed(Code::Io, "first", &error)),
        }
    }

    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> Result<()> {
        assert!(!self.owner_row.is_empty(), "a store that is only inspected is not written to");
        guarded(|| self.store.write(deleted, puts)).map_err(|error| match error.code {
            // The batch is atomic, and the next attempt begins with what the store then holds.
            Code::NoSpace | Code::ResourceExhausted => failed(error.code, "write", &error),
            _ => failed(Code::StorageFailed, "write", &error),
        })?;
        let progress = puts.iter().find(|(key, _)| *key == STATE_KEY);
        if let Some(state) = progress.and_then(|(_, row)| CheckpointState::decode(row)) {
            self.written_lsn.store(state.checkpointed_lsn, Ordering::Relaxed);
        }
        Ok(())
    }

    fn sync_store(&self) -> Result<()> {
        guarded(|| self.store.sync()).map_err(|error| failed(Code::StorageFailed, "sync", &error))
    }

    fn value(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.first(key..&successor(key))?.map(|(_, value)| value))
    }

    fn find_owner(&self) -> Result<FoundOwner> {
        match self.value(OWNER_KEY)? {
            Some(row) => OwnerRow::decode(&row),
            None if self.first(&[0]..&[u8::MAX; 32])?.is_none() => Ok(FoundOwner::Nothing),
            None => Ok(FoundOwner::OtherData),
        }
    }

    /// Returns the progress row. Fails if the store was emptied, replaced, opened by another node
    /// or rolled back since this opening. The next batch would hide that from later openings.
    fn checked_progress(&self) -> Result<Option<Vec<u8>>> {
        if !self.value(OWNER_KEY)?.is_some_and(|row| !row.is_empty() && row == self.owner_row) {
            let message = "the checkpoint store was emptied, replaced or given to another node \
                           while this node was running";
            return Err(Error::rejected(Code::StorageFailed, message));
        }
        let row = self.value(STATE_KEY)?;
        let written = self.written_lsn.load(Ordering::Relaxed);
        let state = row.as_deref().and_then(CheckpointState::decode);
        if let Some(held) = state.map(|state| state.checkpointed_lsn).filter(|lsn| *lsn < written) {
            let message = format!(
                "the checkpoint store has lost batches while this node was running: it ends at \
                 journal position {held}, and had reached {written}"
            );
            return Err(Error::rejected(Code::StorageFailed, message));
        }
        Ok(row)
    }
}

impl KeyValueStore for Adapter {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        if key == STATE_KEY && !self.owner_row.is_empty() {
            self.checked_progress()
        } else {
            self.value(key)
        }
    }

    fn scan(&self, low: &[u8], high: &[u8], visit: &mut Visit<'_>) -> Result<()> {
        let mut start = low.to_vec();
        let end = successor(high);
        while start < end {
            match self.first(&start..&end)? {
                Some((key, value)) if visit(&key, &value)? => start = successor(&key),
                _ => break,
            }
        }
        Ok(())
    }

    fn apply(&self, changes: WriteBatch) -> Result<()> {
        self.checked_progress()?;
        let ranges = changes.deleted_ranges.iter().map(|(low, high)| (low, successor(high)));
        let mut ranges = ranges.collect::<Vec<_>>();
        let mut puts = Vec::new();
        for (key, value) in &changes.values {
            match value {
                Some(value) => puts.push((&key[..], &value[..])),
                None => ranges.push((key, successor(key))),
            }
        }
        let deleted: Vec<_> = ranges.iter().map(|(start, end)| &start[..]..&end[..]).collect();
        self.write(&deleted, &puts)
    }

    fn sync(&self) -> Result<()> {
        self.sync_store()?;
        self.checked_progress().map(drop)
    }

    /// A read that merely fails proves nothing.
    fn check_files(&self) -> Result<()> {
        match self.checked_progress() {
            Err(error) if !error.is_temporary() => Err(error),
            _ => Ok(()),
        }
    }

    /// Only the program knows the size of its store.
    fn disk_bytes(&self) -> Result<u64> {
        Ok(0)
    }

    /// The program closes its store.
    fn close(&self) -> Result<()> {
        Ok(())
    }

    fn display(&self) -> String {
        "the checkpoint store".to_string()
    }

    fn spare_bytes(&self) -> u64 {
        SPARE_BYTES
    }
}

/// The smallest key that is greater than `key`.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// The program's own code is replaced, because it would mislead: `Closed` means this node.
fn failed(code: Code, method: &str, error: &Error) -> Error {
    Error::rejected(code, format!("`{method}` of the checkpoint store failed: {error}"))
}
