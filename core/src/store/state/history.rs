//! All changes in the order of their application. Watches are cursors over it.

use std::collections::VecDeque;

use super::record::Record;
use crate::store::{Changes, Event, EventKind, KeyRange, Revision};

/// One result has about this many events and bytes at most, or else a single revision.
const EVENTS_MAX: usize = 1000;
const EVENT_BYTES_MAX: usize = 1 << 20;

#[derive(Default)]
pub(super) struct History {
    changes: VecDeque<Change>,
    /// `total_bytes` of the last change that was removed from the front.
    removed_bytes: u64,
}

pub(in crate::store) struct Change {
    pub record: Record,
    /// Never a tombstone.
    pub previous: Option<Record>,
    /// What this change and all earlier ones have made history: the versions that they superseded,
    /// and their tombstones.
    total_bytes: u64,
}

impl History {
    pub fn push(&mut self, record: Record, previous: Option<Record>) {
        let tombstone_bytes = if record.is_tombstone() { record.cost_bytes() } else { 0 };
        let superseded_bytes = previous.as_ref().map_or(0, Record::cost_bytes);
        let total_bytes = self.total_bytes() + tombstone_bytes + superseded_bytes;
        self.changes.push_back(Change { record, previous, total_bytes });
    }

    pub fn pop_newest(&mut self) -> Option<Change> {
        self.changes.pop_back()
    }

    /// Removes the oldest change, if it precedes `revision`.
    pub fn pop_before(&mut self, revision: Revision) -> Option<Change> {
        self.changes.front().filter(|change| change.record.mod_revision() < revision)?;
        if self.changes.len() < self.changes.capacity() / 4 {
            self.changes.shrink_to(2 * self.changes.len());
        }
        self.changes.pop_front().inspect(|change| self.removed_bytes = change.total_bytes)
    }

    pub fn total_bytes(&self) -> u64 {
        self.bytes_before(self.changes.len())
    }

    /// `total_bytes` as of `revision`.
    pub fn bytes_through(&self, revision: Revision) -> u64 {
        self.bytes_before(self.count_through(revision))
    }

    /// The oldest revision whose successors have made at most `bytes` of history.
    pub fn revision_leaving(&self, bytes: u64) -> Option<Revision> {
        let excess = self.total_bytes().checked_sub(bytes)?;
        let position = self.changes.partition_point(|change| change.total_bytes < excess);
        self.changes.get(position).map(|change| change.record.mod_revision())
    }

    pub fn after(&self, revision: Revision) -> impl Iterator<Item = &Change> {
        self.changes.range(self.count_through(revision)..)
    }

    /// The events of `range` after the revision `after`. Stops between two revisions, once it has
    /// examined `examined_max` changes or found enough.
    pub fn changes(&self, range: &KeyRange, after: Revision, examined_max: usize) -> Changes {
        let (mut found, mut bytes) = (Changes { events: Vec::new(), revision: after }, 0);
        for (examined, change) in self.after(after).enumerate() {
            let revision = change.record.mod_revision();
            let is_enough = found.events.len() >= EVENTS_MAX || bytes >= EVENT_BYTES_MAX;
            if revision > found.revision && (is_enough || examined >= examined_max) {
                break;
            }
            found.revision = revision;
            if range.contains(change.record.key()) {
                let records = [&change.record].into_iter().chain(&change.previous);
                bytes += records.map(|record| record.as_bytes().len()).sum::<usize>();
                found.events.push(change.to_event());
            }
        }
        found
    }

    fn count_through(&self, revision: Revision) -> usize {
        self.changes.partition_point(|change| change.record.mod_revision() <= revision)
    }

    fn bytes_before(&self, position: usize) -> u64 {
        position.checked_sub(1).map_or(self.removed_bytes, |last| self.changes[last].total_bytes)
    }
}

impl Change {
    fn to_event(&self) -> Event {
        Event {
            kind: if self.record.is_tombstone() { EventKind::Delete } else { EventKind::Put },
            item: self.record.to_item(false),
            previous: self.previous.as_ref().map(|previous| previous.to_item(false)),
        }
    }
}
