//! The changes of a map in memory.
//!
//! They have a lock of their own, which is held only to add a change or to copy a few pointers. So
//! watchers and `apply` run side by side.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;

use crate::Result;
use crate::os::lock::RwLock;
use crate::store::state::history::{HistoryRead, KeyChange};
use crate::store::{Cursor, EventPage, Revision};

#[derive(Default)]
pub(super) struct ChangeQueue {
    changes: VecDeque<KeyChange>,
    /// Those before this revision may be gone.
    swept_before: Revision,
}

/// The history through a committed revision.
#[derive(Clone)]
pub(in crate::store) struct HistoryView {
    pub(super) queue: Arc<RwLock<ChangeQueue>>,
    pub(super) compacted: Revision,
    pub(super) revision: Revision,
}

impl HistoryView {
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// **Errors**: `Compacted`.
    pub fn read(&self, read: &HistoryRead) -> Result<EventPage> {
        let queue = self.queue.read();
        let compacted = self.compacted.max(queue.swept_before);
        let found = read.find(compacted, self.revision, |from, visit| queue.visit(from, visit))?;
        drop(queue);
        Ok(found.into_page(|record| Cow::Borrowed(record)))
    }
}

impl ChangeQueue {
    pub fn visit(&self, from: Cursor, visit: &mut dyn FnMut(&KeyChange) -> bool) {
        let first = self.changes.partition_point(|change| change.cursor() < from);
        self.changes.range(first..).all(visit);
    }

    pub fn push(&mut self, change: KeyChange) {
        self.changes.push_back(change);
    }

    pub fn pop_newest(&mut self) -> Option<KeyChange> {
        self.changes.pop_back()
    }

    /// Removes the oldest change, if it precedes `revision`.
    pub fn pop_before(&mut self, revision: Revision) -> Option<KeyChange> {
        self.changes.front().filter(|change| change.record.mod_revision() < revision)?;
        if self.changes.len() < self.changes.capacity() / 4 {
            self.changes.shrink_to(2 * self.changes.len());
        }
        self.swept_before = revision;
        self.changes.pop_front()
    }

    /// Puts the changes in order, sets their `bytes_before`, and returns their total.
    pub fn sum(&mut self) -> u64 {
        self.changes.make_contiguous().sort_by_cached_key(KeyChange::cursor);
        let mut total_bytes = 0;
        for change in &mut self.changes {
            change.bytes_before = total_bytes;
            total_bytes += change.history_bytes();
        }
        total_bytes
    }
}
