//! The default checkpoint store: a tree (sled), and value files for the entries.
//!
//! sled does not recover from an error and seldom returns space, so the tree is replaced with a
//! copy, the next generation, when that is needed. All generations share the value files.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::checkpoint::{
    CheckpointState, KeyBounds, KeyValueStore, Visit, WriteBatch, is_chunk_key, is_later_part,
    space_for,
};
use super::generation::{self, CheckpointFolder};
use super::segment::CheckpointMark;
use super::value_files::{ValueFiles, ValuePointer};
use crate::disk::Disk;
use crate::os::lock::{Mutex, RwLock};
use crate::types::error::{Code, Error, Result};

/// Larger values of entries go into the value files.
const INLINE_BYTES_MAX: usize = 256;
/// sled normally takes up to this multiple of its live bytes on disk.
const AMPLIFICATION_MAX: u64 = 3;
/// `discard` deletes about this many rows in one batch.
const DISCARD_ROWS: usize = 4096;
/// Garbage collection copies about this many bytes in one call, and in one batch.
const COLLECT_BYTES: u64 = 64 << 20;
const COLLECT_BATCH_BYTES: u64 = 4 << 20;
const HIGHEST_KEY: &[u8] = &[u8::MAX];

pub(super) struct BuiltinStore {
    folder: Arc<dyn CheckpointFolder>,
    disk: Arc<dyn Disk>,
    current: RwLock<TreeGeneration>,
    /// Held during I/O. Readers do not need it.
    space: Mutex<StoreSpace>,
}

#[derive(Clone)]
struct TreeGeneration {
    number: u64,
    tree: Arc<dyn KeyValueStore>,
    /// The size on disk after the renewal that created it, or 0.
    renewed_bytes: u64,
}

struct StoreSpace {
    values: ValueFiles,
    /// The size of all keys and rows in the tree.
    tree_bytes: u64,
    /// A failed renewal may have left a complete generation, which recovery would prefer.
    has_leftover: bool,
    digests: Digests,
}

/// Sums of the hashes of all rows, by which a reopened tree is recognised as intact.
#[derive(Default)]
struct Digests {
    /// At the last sync, and after each batch since.
    since_sync: Vec<u64>,
    /// The last batch has failed, so it is not known whether the tree has it.
    is_uncertain: bool,
}

impl Digests {
    fn of(digest: u64) -> Digests {
        Digests { since_sync: vec![digest], is_uncertain: false }
    }

    /// The digest of the tree as it is now.
    fn current(&mut self, tree: &dyn KeyValueStore) -> Result<u64> {
        if !self.is_uncertain
            && let Some(last) = self.since_sync.last()
        {
            return Ok(*last);
        }
        let digest = digest_of(tree)?;
        self.since_sync.push(digest);
        self.is_uncertain = false;
        Ok(digest)
    }
}

/// Not a CRC: many rows end with their own, so that all versions of one would have the same.
fn row_digest(key: &[u8], row: &[u8]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    let hash = hasher.update(&[key.len() as u8]).update(key).update(row).finalize();
    hash.as_bytes().first_chunk().map_or(0, |first| u64::from_le_bytes(*first))
}

fn digest_of(tree: &dyn KeyValueStore) -> Result<u64> {
    let mut digest = 0u64;
    tree.scan(&[], HIGHEST_KEY, &mut |key, row| {
        digest = digest.wrapping_add(row_digest(key, row));
        Ok(true)
    })?;
    Ok(digest)
}

impl StoreSpace {
    fn recount(&mut self, tree: &dyn KeyValueStore) -> Result<()> {
        let mut tree_bytes = 0;
        let mut digest = 0u64;
        let mut live_bytes = BTreeMap::new();
        tree.scan(&[], HIGHEST_KEY, &mut |key, row| {
            tree_bytes += (key.len() + row.len()) as u64;
            digest = digest.wrapping_add(row_digest(key, row));
            if let Some(reference) = reference_in(key, row) {
                *live_bytes.entry(reference.file).or_default() += u64::from(reference.length);
            }
            Ok(true)
        })?;
        self.digests = Digests::of(digest);
        self.tree_bytes = tree_bytes;
        self.values.recount(&live_bytes);
        Ok(())
    }
}

fn reference_in(key: &[u8], row: &[u8]) -> Option<ValuePointer> {
    if !is_chunk_key(key) {
        return None;
    }
    ValuePointer::decode(row)
}

/// A short value that could be mistaken for a reference goes into a value file too.
fn belongs_in_file(key: &[u8], value: &[u8]) -> bool {
    is_chunk_key(key) && (value.len() > INLINE_BYTES_MAX || ValuePointer::decode(value).is_some())
}

impl BuiltinStore {
    /// Opens the generation that holds what `mark` requires. The value files are on `disk`.
    pub fn open(
        folder: Arc<dyn CheckpointFolder>,
        disk: Arc<dyn Disk>,
        segment_bytes: u64,
        mark: CheckpointMark,
    ) -> Result<(Arc<dyn KeyValueStore>, CheckpointState)> {
        let (number, tree, state) = generation::open(&*folder, mark)?;
        let values = ValueFiles::open(Arc::clone(&disk), segment_bytes)?;
        let mut space =
            StoreSpace { values, tree_bytes: 0, has_leftover: false, digests: Digests::default() };
        space.recount(&*tree)?;
        let current = RwLock::new(TreeGeneration { number, tree, renewed_bytes: 0 });
        Ok((Arc::new(BuiltinStore { folder, disk, current, space: Mutex::new(space) }), state))
    }

    fn tree(&self) -> Arc<dyn KeyValueStore> {
        Arc::clone(&self.current.read().tree)
    }

    fn value<'a>(&self, key: &[u8], row: &'a [u8]) -> Result<Cow<'a, [u8]>> {
        match reference_in(key, row) {
            Some(reference) => reference.read(&*self.disk, self).map(Cow::Owned),
            None => Ok(Cow::Borrowed(row)),
        }
    }

    /// Opens the current generation again, as after a crash: the journal still has whatever was not
    /// synced. sled silently drops what it fails to read, so a tree that is in none of the states
    /// since the last sync is closed unconfirmed, and the error is temporary.
    ///
    /// Returns `false`, without starting, if a copy of its files exceeds `available_bytes`.
    fn reopen(&self, space: &mut StoreSpace, available_bytes: u64) -> Result<bool> {
        // It may have references that the reopened tree lacks, to files that are then deleted.
        self.delete_leftover(space)?;
        if self.tree().disk_bytes().is_ok_and(|bytes| bytes > available_bytes) {
            return Ok(false);
        }
        self.tree().close()?;
        let tree = self.folder.open(self.generation())?;
        if !space.digests.since_sync.contains(&digest_of(&*tree)?) {
            let message = format!("{} could not be read completely", tree.display());
            return tree.close().and(Err(Error::rejected(Code::Io, message)));
        }
        tree.confirm()?;
        space.recount(&*tree)?;
        self.current.write().tree = tree;
        Ok(true)
    }

    fn delete_leftover(&self, space: &mut StoreSpace) -> Result<()> {
        if space.has_leftover {
            self.folder.delete(self.generation() + 1)?;
            space.has_leftover = false;
        }
        Ok(())
    }

    /// Copies the live values of these files to the active file.
    fn evacuate(&self, files: &BTreeSet<u64>) -> Result<()> {
        let mut next = Some(Vec::new());
        while let Some(low) = next.take() {
            let mut changes = WriteBatch::default();
            self.tree().scan(&low, HIGHEST_KEY, &mut |key, row| {
                if changes.bytes as u64 >= COLLECT_BATCH_BYTES {
                    next = Some(key.to_vec());
                } else if reference_in(key, row).is_some_and(|at| files.contains(&at.file)) {
                    changes.put(key.to_vec(), self.value(key, row)?.into_owned());
                }
                Ok(next.is_none())
            })?;
            self.apply(changes)?;
        }
        self.space.lock().values.release_files(files);
        Ok(())
    }
}

impl KeyValueStore for BuiltinStore {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let row = self.tree().get(key)?;
        row.map(|row| self.value(key, &row).map(Cow::into_owned)).transpose()
    }

    fn scan(&self, low: &[u8], high: &[u8], visit: &mut Visit<'_>) -> Result<()> {
        self.tree().scan(low, high, &mut |key, row| visit(key, &self.value(key, row)?))
    }

    fn first_key(&self, low: &[u8], high: &[u8]) -> Result<Option<Vec<u8>>> {
        self.tree().first_key(low, high)
    }

    fn apply(&self, mut changes: WriteBatch) -> Result<()> {
        let tree = self.tree();
        let mut space = self.space.lock();
        self.delete_leftover(&mut space)?;
        let digest = space.digests.current(&*tree)?;
        // By key, because ranges may overlap, and a reference must be released only once.
        let mut replaced = BTreeMap::new();
        let ranges = changes.deleted_ranges.iter().map(|(low, high)| (low, high));
        for (low, high) in ranges.chain(changes.values.keys().map(|key| (key, key))) {
            tree.scan(low, high, &mut |key, row| {
                let old = (row.len(), row_digest(key, row), reference_in(key, row));
                replaced.insert(key.to_vec(), old);
                Ok(true)
            })?;
        }
        let large = changes
            .values
            .iter_mut()
            .filter_map(|(key, value)| value.as_mut().filter(|value| belongs_in_file(key, value)));
        // The tree may write a reference to the disk at any time, so the value is synced first.
        space.values.append(large.collect())?;
        for (key, row) in &changes.values {
            space.tree_bytes += row.as_ref().map_or(0, |row| (key.len() + row.len()) as u64);
        }
        let puts =
            changes.values.iter().filter_map(|(key, row)| Some(row_digest(key, row.as_ref()?)));
        let next = puts.fold(digest, u64::wrapping_add);
        let next = replaced.values().map(|old| old.1).fold(next, u64::wrapping_sub);
        space.digests.since_sync.push(next);
        // If this fails, both the old and the new values stay referenced until the next renewal.
        tree.apply(changes).inspect_err(|_| space.digests.is_uncertain = true)?;
        for (key, (row_bytes, _, reference)) in replaced {
            space.tree_bytes = space.tree_bytes.saturating_sub((key.len() + row_bytes) as u64);
            if let Some(reference) = reference {
                space.values.release(reference);
            }
        }
        Ok(())
    }

    /// sled deletes each key separately, so one batch would need memory and disk space in
    /// proportion to the log.
    fn discard(&self, ranges: Vec<KeyBounds>) -> Result<()> {
        let mut changes = WriteBatch::default();
        let mut rows = 0;
        for (low, high) in ranges {
            let mut next = Some(low);
            while let Some(low) = next.take() {
                self.tree().scan(&low, &high, &mut |key, _| {
                    if rows >= DISCARD_ROWS && !is_later_part(key) {
                        next = Some(key.to_vec());
                    } else {
                        changes.delete(key.to_vec());
                        rows += 1;
                    }
                    Ok(next.is_none())
                })?;
                if next.is_some() {
                    rows = 0;
                    self.apply(std::mem::take(&mut changes))?;
                    self.sync()?;
                }
            }
        }
        self.apply(changes)
    }

    fn sync(&self) -> Result<()> {
        let tree = self.tree();
        let mut space = self.space.lock();
        let digest = space.digests.current(&*tree)?;
        tree.sync()?;
        space.digests = Digests::of(digest);
        space.values.delete_unreferenced();
        Ok(())
    }

    fn disk_bytes(&self) -> Result<u64> {
        let tree_bytes = self.tree().disk_bytes()?;
        let space = self.space.lock();
        Ok(tree_bytes + space.values.disk_bytes() + space.values.undeleted_bytes())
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

    /// An opening copies the tree, and may fill two segments of sled. A renewal, which may use the
    /// same space, needs twice the size of the rows.
    fn start_bytes(&self) -> Result<u64> {
        let copy_bytes = self.tree().disk_bytes()?.max(2 * self.space.lock().tree_bytes);
        Ok(copy_bytes + self.spare_bytes() / 2)
    }

    fn confirm(&self) -> Result<()> {
        self.tree().confirm()?;
        let mut others = self.folder.generations()?;
        others.retain(|other| *other != self.generation());
        others.into_iter().try_for_each(|other| self.folder.delete(other))
    }

    fn check_files(&self) -> Result<()> {
        self.tree().check_files()?;
        self.space.lock().values.check()
    }

    fn needs_reopening(&self) -> bool {
        self.tree().needs_reopening()
    }

    fn generation(&self) -> u64 {
        self.current.read().number
    }

    fn excess_bytes(&self) -> Result<u64> {
        let TreeGeneration { tree, renewed_bytes, .. } = self.current.read().clone();
        let bytes = tree.disk_bytes()?;
        // A renewal that gained little is not repeated until the tree has doubled.
        if bytes <= 2 * renewed_bytes {
            return Ok(0);
        }
        Ok(bytes.saturating_sub(self.space.lock().tree_bytes * AMPLIFICATION_MAX))
    }

    fn renew(&self, available_bytes: u64) -> Result<bool> {
        let mut space = self.space.lock();
        let has_failed = self.tree().needs_reopening();
        if self.folder.space_for_copy(space.tree_bytes) > available_bytes {
            // Only a tree that works can free the space that its copy needs.
            return Ok(has_failed && self.reopen(&mut space, available_bytes)?);
        }
        let is_unreadable = has_failed && digest_of(&*self.tree()).is_err();
        if is_unreadable && !self.reopen(&mut space, available_bytes)? {
            return Ok(false);
        }
        let old = self.current.read().clone();
        let number = old.number + 1;
        space.has_leftover = true;
        let tree = generation::create(&*self.folder, number, &*old.tree)?;
        space.has_leftover = false;
        let renewed_bytes = tree.disk_bytes().unwrap_or(0);
        // A reader that still uses the old generation gets an error, and its next attempt reads
        // from the new one.
        *self.current.write() = TreeGeneration { number, tree, renewed_bytes };
        // If the old generation cannot be closed or deleted now, the next recovery deletes it.
        let _ = old.tree.close().and_then(|()| self.folder.delete(old.number));
        space.recount(&*self.tree())?;
        space.values.delete_unreferenced();
        Ok(true)
    }

    fn retry_deletions(&self) {
        self.space.lock().values.retry_deletions();
    }

    fn garbage_collection_bytes(&self) -> Option<u64> {
        let space = self.space.lock();
        if space.values.unreferenced().next().is_some() {
            return Some(0);
        }
        space.values.sparse().first().map(|(_, bytes)| space_for(*bytes, self.spare_bytes()))
    }

    fn collect_garbage(&self, available_bytes: u64) -> Result<()> {
        // Deleting comes first: it needs no space, and may make copying unnecessary.
        if self.space.lock().values.unreferenced().next().is_some() {
            return self.sync();
        }
        let mut files = BTreeSet::new();
        let mut bytes = 0;
        for (number, live_bytes) in self.space.lock().values.sparse() {
            bytes += live_bytes;
            if bytes > COLLECT_BYTES && !files.is_empty()
                || space_for(bytes, self.spare_bytes()) > available_bytes
            {
                break;
            }
            files.insert(number);
        }
        if files.is_empty() {
            return Ok(());
        }
        self.space.lock().values.seal();
        self.evacuate(&files)?;
        self.sync()
    }
}
