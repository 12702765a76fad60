//! The changes in the order of their application. Watches are cursors over them.

use std::borrow::Cow;

use super::record::KeyRecord;
use crate::store::{Cursor, Event, EventKind, EventPage, KeyRange, Revision};
use crate::{Code, Error, Result};

/// A part ends with the event that reaches one of these.
const EVENTS_MAX: usize = 1000;
const EVENT_BYTES_MAX: usize = 1 << 20;

#[derive(Clone)]
pub(super) struct KeyChange {
    pub record: KeyRecord,
    /// Never a tombstone.
    pub previous: Option<KeyRecord>,
    /// The `history_bytes` of all earlier changes.
    pub bytes_before: u64,
}

/// A read of the next events of a range.
#[derive(Clone)]
pub(in crate::store) struct HistoryRead {
    pub range: KeyRange,
    pub from: Cursor,
    /// How many changes it may examine.
    pub examined_max: usize,
}

/// The changes that a [`HistoryRead`] has found.
pub(super) struct FoundChanges {
    changes: Vec<KeyChange>,
    next: Cursor,
}

impl HistoryRead {
    /// A part that begins within a revision does not go beyond it. As in etcd, the events of the
    /// compacted revision itself are still there (etcd #18089). **Errors**: `Compacted`.
    pub(super) fn find(
        &self,
        compacted: Revision,
        revision: Revision,
        visit_changes: impl Fn(Cursor, &mut dyn FnMut(&KeyChange) -> bool),
    ) -> Result<FoundChanges> {
        let HistoryRead { range, from, examined_max } = self;
        let first = from.revision.saturating_add(1);
        check_retained(first, compacted)?;
        let last = if from.is_within_revision() { first.min(revision) } else { revision };
        let mut found = FoundChanges { changes: Vec::new(), next: Cursor::after(last).max(*from) };
        let mut examined = 0;
        let mut bytes = 0;
        let mut start = Some(*from);
        while let Some(cursor) = start.take() {
            visit_changes(cursor, &mut |change| {
                let KeyChange { record, previous, .. } = change;
                if record.mod_revision() > last {
                    return false;
                }
                let is_full = found.changes.len() >= EVENTS_MAX || bytes >= EVENT_BYTES_MAX;
                if is_full || examined == *examined_max {
                    found.next = change.cursor();
                    return false;
                }
                examined += 1;
                if range.contains(record.key()) {
                    bytes +=
                        record.size_bytes() + previous.as_ref().map_or(0, |it| it.size_bytes());
                    found.changes.push(change.clone());
                    // A revision changes a key only once.
                    if let KeyRange::Key(_) = range {
                        start = Some(Cursor::after(record.mod_revision()));
                    }
                }
                start.is_none()
            });
        }
        Ok(found)
    }
}

impl FoundChanges {
    pub fn into_page(self, with_value: impl Fn(&KeyRecord) -> Cow<'_, KeyRecord>) -> EventPage {
        let item = |record: &KeyRecord| with_value(record).to_item(false);
        let event = |KeyChange { record, previous, .. }: &KeyChange| Event {
            kind: if record.is_tombstone() { EventKind::Delete } else { EventKind::Put },
            item: item(record),
            previous: previous.as_ref().map(item),
        };
        EventPage { events: self.changes.iter().map(event).collect(), next: self.next }
    }
}

impl KeyChange {
    /// The place just before it.
    pub fn cursor(&self) -> Cursor {
        self.record.cursor()
    }

    /// What it has made history: the version that it has superseded, and its tombstone.
    pub fn history_bytes(&self) -> u64 {
        let tombstone_bytes = if self.record.is_tombstone() { self.record.cost_bytes() } else { 0 };
        tombstone_bytes + self.previous.as_ref().map_or(0, KeyRecord::cost_bytes)
    }
}

/// **Errors**: `Compacted`.
pub(super) fn check_retained(revision: Revision, compacted: Revision) -> Result<()> {
    if revision >= compacted {
        return Ok(());
    }
    let message = format!(
        "revision {revision} was compacted, and the oldest is now {compacted}: read the current \
         state, and continue from its revision"
    );
    Err(Error::rejected(Code::Compacted, message))
}
