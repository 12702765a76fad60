//! The map of a store in memory. A sweep keeps only the versions that a pin needs, so a slow reader
//! keeps at most one further state.

mod changes;
mod index;
mod key;
mod versions;

use std::borrow::Cow;
use std::collections::{BTreeSet, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

pub(in crate::store) use self::changes::HistoryView;

use self::changes::ChangeQueue;
use self::index::KeyIndex;
use self::key::Key;
use self::versions::Versions;
use super::history::KeyChange;
use super::map::{KeyBounds, KeyMap, Records, Sweep};
use super::record::{Allocation, KeyRecord, RecordHeader};
use crate::Bytes;
use crate::os::lock::RwLock;
use crate::store::{Cursor, LeaseId, Revision};

#[derive(Default)]
pub(super) struct MemoryMap {
    keys: KeyIndex,
    changes: Arc<RwLock<ChangeQueue>>,
    /// The keys that have a lease.
    attached: BTreeSet<(LeaseId, Box<[u8]>)>,
    /// The compacted changes whose predecessors are still pinned, in order.
    unswept: VecDeque<Unswept>,
}

struct Unswept {
    key: Box<[u8]>,
    revision: Revision,
    is_tombstone: bool,
}

impl KeyMap for MemoryMap {
    fn current(&self, key: &[u8]) -> Option<Cow<'_, KeyRecord>> {
        self.keys.current(key).map(Cow::Borrowed)
    }

    fn with_value<'a>(&self, record: &'a KeyRecord) -> Cow<'a, KeyRecord> {
        Cow::Borrowed(record)
    }

    fn keys<'a>(&'a self, bounds: &'a KeyBounds, revision: Option<Revision>) -> Records<'a> {
        let keys = self.keys.keys_in(bounds.as_slices(), bounds.is_reverse, revision.is_some());
        let revision = revision.unwrap_or(Revision::MAX);
        Box::new(keys.map(move |(_, versions)| Cow::Borrowed(versions.nearest(revision))))
    }

    fn versions<'a>(&'a self, start: &'a [u8], revision: Revision) -> Records<'a> {
        let keys = self.keys.keys_in((Bound::Included(start), Bound::Unbounded), false, true);
        let first = move |key| if key == start { revision } else { 0 };
        Box::new(keys.flat_map(move |(key, all)| all.since(first(key))).map(Cow::Borrowed))
    }

    fn visit_changes(&self, from: Cursor, visit: &mut dyn FnMut(&KeyChange) -> bool) {
        self.changes.read().visit(from, visit);
    }

    fn keys_of(&self, lease: LeaseId) -> Box<dyn Iterator<Item = Bytes> + '_> {
        let from = self.attached.range((lease, Box::default())..);
        let own = from.take_while(move |(holder, _)| *holder == lease);
        Box::new(own.map(|(_, key)| Bytes::copy_from_slice(key)))
    }

    fn set_attached(&mut self, lease: LeaseId, key: &[u8], is_attached: bool) {
        if is_attached {
            self.attached.insert((lease, key.into()));
        } else {
            self.attached.remove(&(lease, key.into()));
        }
    }

    fn push(
        &mut self,
        key: &[u8],
        value: &[u8],
        header: &dyn Fn(Option<&KeyRecord>) -> RecordHeader,
        bytes_before: u64,
    ) -> KeyChange {
        let (record, previous) =
            self.keys.put(key, |old| KeyRecord::new(header(old), key, value, Allocation::Lasting));
        let change = KeyChange { record, previous, bytes_before };
        self.changes.write().push(change.clone());
        change
    }

    fn pop(&mut self) -> Option<KeyChange> {
        let change = self.changes.write().pop_newest()?;
        self.keys.update(change.record.key(), Versions::pop);
        Some(change)
    }

    fn sweep(&mut self, sweep: &Sweep) {
        let floor = sweep.floor();
        for _ in 0..sweep.changes {
            if self.unswept.front().is_some_and(|change| change.revision < floor) {
                let Some(change) = self.unswept.pop_front() else { break };
                self.free_before(&change.key, change.revision, change.is_tombstone);
                continue;
            }
            let Some(change) = self.changes.write().pop_before(sweep.compacted) else { break };
            let Some(previous) = change.previous.map(|it| it.mod_revision()) else { continue };
            let record = change.record;
            let key = record.key();
            let revision = record.mod_revision();
            if revision < floor {
                self.free_before(key, revision, record.is_tombstone());
                continue;
            }
            if sweep.is_pinned(previous, revision) || !self.free_previous(key, previous, revision) {
                let is_tombstone = record.is_tombstone();
                self.unswept.push_back(Unswept { key: key.into(), revision, is_tombstone });
            }
        }
    }

    fn load_versions(&mut self, records: &mut dyn Iterator<Item = KeyRecord>) {
        let mut keys = Vec::<(Key, Versions)>::new();
        for record in records {
            match keys.last_mut().filter(|(key, _)| **key == *record.key()) {
                Some((_, versions)) => versions.push(record),
                None => keys.push((record.key().into(), Versions::One(record))),
            }
        }
        self.keys = keys.into_iter().collect();
    }

    fn load_change(&mut self, change: KeyChange) {
        self.changes.write().push(change);
    }

    fn sum_changes(&mut self) -> u64 {
        self.changes.write().sum()
    }
}

impl MemoryMap {
    pub fn history_view(&self, compacted: Revision, revision: Revision) -> HistoryView {
        HistoryView { queue: self.changes.clone(), compacted, revision }
    }

    /// Frees all versions before a change, and the change itself if it is a deletion.
    fn free_before(&mut self, key: &[u8], revision: Revision, is_tombstone: bool) {
        let through = revision - u64::from(!is_tombstone);
        self.keys.update(key, |versions| versions.remove_through(through));
    }

    /// Frees only the version that a change has superseded. Returns false if the change is a
    /// deletion that must stay, because it hides an older version that is pinned.
    fn free_previous(&mut self, key: &[u8], previous: Revision, revision: Revision) -> bool {
        let mut must_stay = false;
        self.keys.update(key, |versions| {
            versions.remove_at(previous);
            let is_deletion = versions.at(revision).is_none();
            must_stay = is_deletion && versions.at(revision - 1).is_some();
            !is_deletion || must_stay || versions.remove_at(revision)
        });
        !must_stay
    }
}
