//! What reads and watches return.

use serde::{Deserialize, Serialize};

use crate::Bytes;

/// The logical clock of a store. An empty store has revision 1. Each transaction that changes
/// something adds 1, and so does the end of a lease that has keys. A restore or a recovery raises
/// it to the Unix time in microseconds.
pub type Revision = u64;

/// Identifies a lease. Ids are never reused; 0 means no lease.
pub type LeaseId = u64;

/// A key and its value, at some revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Item {
    /// The key. Never empty.
    pub key: Bytes,
    /// The value. Empty if only keys were asked for.
    pub value: Bytes,
    /// The revision that created the key. A key that is deleted and put again gets a new one.
    pub create_revision: Revision,
    /// The revision that last modified the key.
    pub mod_revision: Revision,
    /// How many times the key was put since it was created.
    pub version: u64,
    /// The lease whose end deletes the key; 0 if there is none.
    pub lease: LeaseId,
}

impl Item {
    /// What it counts toward the limits on a result.
    pub(super) fn size_bytes(&self) -> usize {
        48 + self.key.len() + self.value.len()
    }
}

/// The result of reading a range.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Page {
    /// In the order of their keys, compared as bytes: ascending, unless the read was in reverse.
    pub items: Vec<Item>,
    /// The number of items. If the read has asked for a count, the keys beyond the limit are
    /// included.
    pub count: u64,
    /// Whether the limit has cut off further items.
    pub more: bool,
    /// The revision of the store when the read began. Unless the query named another, the items are
    /// those of this revision, and a watch after it misses no change.
    pub revision: Revision,
}

/// Whether a key was put or deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventKind {
    /// The key was created or modified.
    Put = 1,
    /// The key was deleted, by a transaction or by the end of its lease.
    Delete = 2,
}

/// One change of one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Event {
    /// What happened to the key.
    pub kind: EventKind,
    /// The key after the change. Its `mod_revision` is the revision of the change. After a
    /// deletion, the value is empty and the other numbers are 0.
    pub item: Item,
    /// The key before the change, if it existed.
    pub previous: Option<Item>,
}

/// A part of the history of a range.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Changes {
    /// In the order in which they were applied. A revision is never split between two results.
    pub events: Vec<Event>,
    /// The revision through which the events are complete. Continue after it.
    pub revision: Revision,
}

/// A place in the history, between two changes. It is the same on all members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Cursor {
    /// All changes of this revision precede it.
    pub revision: Revision,
    /// So do this many changes of the next revision, of any keys.
    pub position: u32,
}

impl Cursor {
    pub fn after(revision: Revision) -> Cursor {
        Cursor { revision, position: 0 }
    }

    pub fn is_within_revision(self) -> bool {
        self.position > 0
    }
}

/// The events of a range between two cursors. Unlike [`Changes`], it has a limited size.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EventPage {
    pub events: Vec<Event>,
    pub next: Cursor,
}
