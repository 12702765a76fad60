//! The keys, with all their versions since the last compaction.
//!
//! Compaction only moves a number. [`Keyspace::sweep`] frees the space later, in small steps,
//! except what a reader has pinned. No result depends on how far a member has swept.

use std::borrow::Cow;
use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};

use serde::{Deserialize, Serialize};

use super::disk::Tables;
use super::history::{HistoryRead, KeyChange, check_retained};
use super::map::{KeyBounds, Records, StoreMap, Sweep};
use super::memory::{HistoryView, MemoryMap};
use super::record::{KeyRecord, RecordHeader};
use crate::deliberate::{Bug, is_on};
use crate::os::lock::Mutex;
use crate::store::{Cursor, EventPage, KeyRange, LeaseId, Page, Query, Revision, copied};
use crate::{Bytes, Code, Error, Result};

/// Work on any number of keys holds this many in memory at a time.
const STEP_KEYS: usize = 1024;
/// Limit on the records of [`RecentChanges`].
const RECENT_MAX: usize = 32_768;

pub(in crate::store) struct Keyspace {
    map: StoreMap,
    counts: KeyCounts,
    uncommitted: Uncommitted,
    recent: RecentChanges,
    pins: Mutex<Vec<Weak<RangeInclusive<Revision>>>>,
}

/// All that a keyspace has besides its map.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct KeyCounts {
    /// That of the last commit.
    revision: Revision,
    compacted: Revision,
    live_keys: u64,
    live_bytes: u64,
    /// What all changes have made history, and those through the compacted revision.
    total_bytes: u64,
    compacted_bytes: u64,
}

/// The changes since the last commit. They have the next revision.
#[derive(Default)]
struct Uncommitted {
    count: u32,
    put_bytes: u64,
    deleted_bytes: u64,
    /// The leases that have lost a key.
    detached: Vec<LeaseId>,
}

/// The changes since [`Keyspace::take_recent`]. Not replicated.
#[derive(Default)]
pub(in crate::store) struct RecentChanges {
    /// Those of the first ones.
    records: Vec<KeyRecord>,
    pub count: usize,
    pub bytes: u64,
}

/// While it exists, what reads at these revisions need is not swept.
pub(in crate::store) struct RevisionPin(#[allow(dead_code)] Arc<RangeInclusive<Revision>>);

/// A read of a range, which may release the lock of the state between its steps.
pub(in crate::store) struct Scan {
    /// The keys that it has yet to examine.
    rest: KeyBounds,
    revision: Revision,
    limit: u64,
    keys_only: bool,
    counts_all: bool,
    /// No further item is returned once this is used up.
    pub bytes_left: usize,
    pub page: Page,
}

impl Default for Keyspace {
    fn default() -> Keyspace {
        let counts = KeyCounts { revision: 1, ..KeyCounts::default() };
        Keyspace::new(StoreMap::Memory(MemoryMap::default()), counts)
    }
}

// Reads.
impl Keyspace {
    /// Includes uncommitted changes, as all reads do.
    pub fn revision(&self) -> Revision {
        self.counts.revision + u64::from(self.uncommitted.count > 0)
    }

    pub fn compacted(&self) -> Revision {
        self.counts.compacted
    }

    pub fn live_keys(&self) -> u64 {
        self.counts.live_keys
    }

    pub fn live_bytes(&self) -> u64 {
        self.counts.live_bytes
    }

    /// What the revisions after the compacted one have made history.
    pub fn history_bytes(&self) -> u64 {
        self.counts.total_bytes - self.counts.compacted_bytes
    }

    /// The oldest revision whose successors have made at most `bytes` of history.
    pub fn revision_leaving(&self, bytes: u64) -> Revision {
        let mut revisions = self.counts.compacted..self.counts.revision;
        while !revisions.is_empty() {
            let middle = revisions.start.midpoint(revisions.end);
            if self.counts.total_bytes - self.bytes_through(middle) <= bytes {
                revisions.end = middle;
            } else {
                revisions.start = middle + 1;
            }
        }
        revisions.end
    }

    /// See [`StoreMap::check`].
    pub fn check(&self) -> Result<()> {
        self.map.check()
    }

    /// It may lack its value.
    pub fn get(&self, key: &[u8]) -> Option<Cow<'_, KeyRecord>> {
        self.map.current(key)
    }

    pub fn with_value<'a>(&self, record: &'a KeyRecord) -> Cow<'a, KeyRecord> {
        self.map.with_value(record)
    }

    /// The keys that have this lease, in order.
    pub fn keys_of(&self, lease: LeaseId) -> impl Iterator<Item = Bytes> + '_ {
        self.map.keys_of(lease)
    }

    /// **Errors**: `Compacted`, `FutureRevision`.
    pub fn begin_scan(&self, query: &Query, bytes_max: usize) -> Result<Scan> {
        let revision = match query.revision {
            0 => self.revision(),
            future if future > self.counts.revision => return Err(self.future_error(future)),
            past => check_retained(past, self.compacted()).map(|()| past)?,
        };
        Ok(Scan {
            rest: KeyBounds::of(&query.range, query.reverse),
            revision,
            limit: query.limit,
            keys_only: query.keys_only,
            counts_all: query.count,
            bytes_left: bytes_max,
            page: Page { revision: self.revision(), ..Page::default() },
        })
    }

    /// Examines up to `keys_max` further keys. Returns whether the scan is complete.
    pub fn continue_scan(&self, scan: &mut Scan, keys_max: usize) -> bool {
        let Scan { revision, limit, keys_only, .. } = *scan;
        let page = &mut scan.page;
        let mut records =
            self.map.keys(&scan.rest, Some(revision).filter(|it| *it < self.revision()));
        for record in records.by_ref().take(keys_max).filter(|record| record.exists_at(revision)) {
            page.more = scan.bytes_left == 0 || (limit != 0 && page.count >= limit);
            if !page.more {
                let record =
                    if keys_only { Cow::Borrowed(&*record) } else { self.with_value(&record) };
                let item = record.to_item(keys_only);
                scan.bytes_left = scan.bytes_left.saturating_sub(item.size_bytes());
                page.items.push(item);
            } else if !scan.counts_all {
                return true;
            }
            page.count += 1;
        }
        let Some(next) = records.next().map(|record| copied(record.key())) else { return true };
        drop(records);
        scan.rest.resume_at(next);
        false
    }

    /// The history, for readers without the lock of the state. `None` if it is on disk.
    pub fn history_view(&self) -> Option<HistoryView> {
        let StoreMap::Memory(map) = &self.map else { return None };
        Some(map.history_view(self.compacted(), self.counts.revision))
    }

    /// **Errors**: `Compacted`.
    pub fn read_history(&self, read: &HistoryRead) -> Result<EventPage> {
        let KeyCounts { compacted, revision, .. } = self.counts;
        let found =
            read.find(compacted, revision, |at, visit| self.map.visit_changes(at, visit))?;
        Ok(found.into_page(|record| self.with_value(record)))
    }

    /// Keeps all that can be read now from being swept.
    pub fn pin(&self) -> RevisionPin {
        let revisions = Arc::new(self.compacted()..=self.counts.revision);
        let mut pins = self.pins.lock();
        pins.retain(|pin| pin.strong_count() > 0);
        pins.push(Arc::downgrade(&revisions));
        RevisionPin(revisions)
    }

    /// For a snapshot: all versions, from that of `key` at `revision` on.
    pub(super) fn versions<'a>(&'a self, key: &'a [u8], revision: Revision) -> Records<'a> {
        self.map.versions(key, revision)
    }

    fn bytes_through(&self, revision: Revision) -> u64 {
        let mut bytes = self.counts.total_bytes;
        self.map.visit_changes(Cursor::after(revision), &mut |next| {
            bytes = next.bytes_before;
            false
        });
        bytes
    }

    fn future_error(&self, revision: Revision) -> Error {
        let current = self.counts.revision;
        let message = format!("revision {revision} is in the future: the store is at {current}");
        Error::rejected(Code::FutureRevision, message)
    }
}

// Writes. Each key changes at most once between two commits.
impl Keyspace {
    pub(super) fn put(&mut self, key: &[u8], value: &[u8], lease: LeaseId) {
        let next = self.next_header();
        let successor = |previous: Option<&KeyRecord>| RecordHeader {
            create_revision: previous.map_or(next.mod_revision, KeyRecord::create_revision),
            version: previous.map_or(0, KeyRecord::version) + 1,
            lease,
            ..next
        };
        let change = self.map.push(key, value, &successor, self.counts.total_bytes);
        self.note_change(change);
    }

    /// Returns how many keys it has deleted.
    pub(super) fn delete_range(&mut self, range: &KeyRange) -> u64 {
        let bounds = KeyBounds::of(range, false);
        let key_of = |record: Cow<KeyRecord>| copied(record.key());
        self.delete_all(|map| map.keys(&bounds, None).take(STEP_KEYS).map(key_of).collect())
    }

    pub(super) fn delete_keys_of(&mut self, lease: LeaseId) {
        self.delete_all(|map| map.keys_of(lease).take(STEP_KEYS).collect());
    }

    /// Whether the uncommitted changes delete at least as much as they put.
    pub(super) fn frees_space(&self) -> bool {
        self.uncommitted.put_bytes <= self.uncommitted.deleted_bytes
    }

    /// Returns the leases that have lost a key.
    pub(super) fn commit(&mut self) -> Vec<LeaseId> {
        self.counts.revision = self.revision();
        std::mem::take(&mut self.uncommitted).detached
    }

    pub(super) fn roll_back(&mut self) {
        for _ in 0..std::mem::take(&mut self.uncommitted).count {
            let Some(KeyChange { record, previous, bytes_before }) = self.map.pop() else { break };
            self.replace_live(Some(&record), previous.as_ref());
            self.counts.total_bytes = bytes_before;
            self.recent.count -= 1;
        }
        self.recent.records.truncate(self.recent.count);
    }

    /// **Errors**: `Compacted`, also for the compacted revision itself; `FutureRevision`.
    pub(super) fn compact(&mut self, revision: Revision) -> Result<()> {
        let oldest = self.compacted();
        if revision <= oldest {
            let message = format!(
                "there is nothing to compact before revision {revision}: the oldest is {oldest}"
            );
            return Err(Error::rejected(Code::Compacted, message));
        }
        if revision > self.counts.revision {
            return Err(self.future_error(revision));
        }
        self.set_compacted(revision);
        Ok(())
    }

    /// Raises the revision to at least `revision`, and compacts it, so that every watch fails.
    pub(super) fn jump_to(&mut self, revision: Revision) {
        self.counts.revision = revision.max(self.counts.revision + 2);
        self.set_compacted(self.counts.revision);
    }

    pub fn take_recent(&mut self) -> RecentChanges {
        std::mem::take(&mut self.recent)
    }

    /// Frees what compacted changes have superseded: see [`Sweep`].
    pub fn sweep(&mut self, changes: usize, bytes: u64) {
        let compacted = self.compacted();
        let mut sweep = Sweep { compacted, pins: Vec::new(), changes, bytes };
        self.pins.lock().retain(|pin| {
            let Some(pin) = pin.upgrade() else { return false };
            sweep.pins.push((*pin).clone());
            true
        });
        if sweep.floor() < compacted && is_on(Bug::SweepWhatIsPinned) {
            sweep.pins.clear();
        }
        self.map.sweep(&sweep);
    }

    fn set_compacted(&mut self, revision: Revision) {
        self.counts.compacted = revision;
        self.counts.compacted_bytes = self.bytes_through(revision);
    }

    /// `first_keys` returns the first of those that are left.
    fn delete_all(&mut self, first_keys: impl Fn(&StoreMap) -> Vec<Bytes>) -> u64 {
        let mut count = 0;
        loop {
            let keys = first_keys(&self.map);
            for key in &keys {
                let tombstone = self.next_header();
                let change = self.map.push(key, &[], &|_| tombstone, self.counts.total_bytes);
                self.note_change(change);
            }
            count += keys.len() as u64;
            if keys.len() < STEP_KEYS {
                return count;
            }
        }
    }

    fn next_header(&self) -> RecordHeader {
        RecordHeader {
            mod_revision: self.counts.revision + 1,
            position: self.uncommitted.count,
            ..RecordHeader::default()
        }
    }

    fn note_change(&mut self, change: KeyChange) {
        self.counts.total_bytes += change.history_bytes();
        let KeyChange { record, previous, .. } = change;
        let previous = previous.as_ref();
        debug_assert!(previous.is_none_or(|old| old.mod_revision() <= self.counts.revision));
        self.replace_live(previous, Some(&record));
        let uncommitted = &mut self.uncommitted;
        uncommitted.count += 1;
        uncommitted.detached.extend(previous.map(KeyRecord::lease).filter(|lease| *lease != 0));
        match previous {
            Some(old) if record.is_tombstone() => uncommitted.deleted_bytes += old.cost_bytes(),
            _ => uncommitted.put_bytes += record.cost_bytes(),
        }
        self.recent.count += 1;
        self.recent.bytes += record.cost_bytes();
        if self.recent.count <= RECENT_MAX {
            self.recent.records.push(record);
        }
    }

    /// Accounts for the replacement of a key's current record.
    fn replace_live(&mut self, old: Option<&KeyRecord>, new: Option<&KeyRecord>) {
        if let Some(old) = old.filter(|old| !old.is_tombstone()) {
            self.counts.live_keys -= 1;
            self.counts.live_bytes -= old.cost_bytes();
            if old.lease() != 0 {
                self.map.set_attached(old.lease(), old.key(), false);
            }
        }
        if let Some(new) = new.filter(|new| !new.is_tombstone()) {
            self.counts.live_keys += 1;
            self.counts.live_bytes += new.cost_bytes();
            if new.lease() != 0 {
                self.map.set_attached(new.lease(), new.key(), true);
            }
        }
    }
}

// Snapshots and files.
impl Keyspace {
    pub(super) fn new(map: StoreMap, counts: KeyCounts) -> Keyspace {
        Keyspace {
            map,
            counts,
            uncommitted: Uncommitted::default(),
            recent: RecentChanges::default(),
            pins: Mutex::default(),
        }
    }

    /// Derives all else from a map that has only the versions of a snapshot.
    pub(super) fn restore(map: StoreMap, revision: Revision, compacted: Revision) -> Keyspace {
        let mut keyspace = Keyspace::new(map, KeyCounts { revision, ..KeyCounts::default() });
        let mut last: Option<KeyRecord> = None;
        loop {
            let (key, next) =
                last.as_ref().map_or((&[][..], 0), |it| (it.key(), it.mod_revision() + 1));
            let records = keyspace.map.versions(key, next).take(STEP_KEYS);
            let records = Vec::from_iter(records.map(Cow::into_owned));
            if records.is_empty() {
                break;
            }
            for record in records {
                let previous = last.replace(record.clone());
                let previous = previous.filter(|it| it.key() == record.key() && !it.is_tombstone());
                keyspace.replace_live(previous.as_ref(), Some(&record));
                if record.mod_revision() >= compacted {
                    keyspace.map.load_change(KeyChange { record, previous, bytes_before: 0 });
                }
            }
        }
        keyspace.counts.total_bytes = keyspace.map.sum_changes();
        keyspace.set_compacted(compacted);
        keyspace
    }

    pub(super) fn counts(&self) -> KeyCounts {
        self.counts
    }

    /// `None` in memory.
    pub(super) fn tables(&mut self) -> Option<&mut Tables> {
        let StoreMap::Disk(tables) = &mut self.map else { return None };
        Some(tables)
    }
}

impl RecentChanges {
    /// The place and the key of each change. `None` if there were too many to keep.
    pub fn keys(&self) -> Option<impl Iterator<Item = (Cursor, &[u8])>> {
        let keys = self.records.iter().map(|record| (record.cursor(), record.key()));
        (self.records.len() == self.count).then_some(keys)
    }
}
