//! The ordered map under the keyspace, in memory or on disk. It stores what it is given, and
//! decides nothing.
//!
//! No method fails. A map on disk remembers its first error, and from then on appears empty. So
//! whoever uses a state calls [`StoreMap::check`] before a result leaves it.

use std::borrow::Cow;
use std::ops::{Bound, Deref, DerefMut, RangeInclusive};

use super::disk::Tables;
use super::history::KeyChange;
use super::memory::MemoryMap;
use super::record::{KeyRecord, RecordHeader};
use crate::store::{Cursor, KeyRange, LeaseId, Revision};
use crate::{Bytes, Result};

/// A record that comes from a map may lack its value: see [`KeyMap::with_value`].
pub(super) type Records<'a> = Box<dyn Iterator<Item = Cow<'a, KeyRecord>> + 'a>;

/// The versions of all keys, by key and revision, and their changes, by revision.
pub(super) trait KeyMap {
    /// The newest version of a key, unless that is a deletion.
    fn current(&self, key: &[u8]) -> Option<Cow<'_, KeyRecord>>;

    fn with_value<'a>(&self, record: &'a KeyRecord) -> Cow<'a, KeyRecord>;

    /// One record for each key: its version at `revision`, or else any that did not exist then.
    /// Without a revision, only the keys that exist now.
    fn keys<'a>(&'a self, bounds: &'a KeyBounds, revision: Option<Revision>) -> Records<'a>;

    /// All versions, from that of `key` at `revision` on.
    fn versions<'a>(&'a self, key: &'a [u8], revision: Revision) -> Records<'a>;

    /// Visits the changes from a place on, until `visit` returns false.
    fn visit_changes(&self, from: Cursor, visit: &mut dyn FnMut(&KeyChange) -> bool);

    /// The keys that have this lease, in order.
    fn keys_of(&self, lease: LeaseId) -> Box<dyn Iterator<Item = Bytes> + '_>;

    fn set_attached(&mut self, lease: LeaseId, key: &[u8], is_attached: bool);

    /// Adds the newest version of a key, and its change. `header` gets the current version.
    fn push(
        &mut self,
        key: &[u8],
        value: &[u8],
        header: &dyn Fn(Option<&KeyRecord>) -> RecordHeader,
        bytes_before: u64,
    ) -> KeyChange;

    /// Undoes the last `push`.
    fn pop(&mut self) -> Option<KeyChange>;

    /// Frees changes, and the versions that they have superseded.
    fn sweep(&mut self, sweep: &Sweep);

    /// The first step of a restore: fills an empty map with versions, which are in order.
    fn load_versions(&mut self, records: &mut dyn Iterator<Item = KeyRecord>);

    /// The second, for each change in any order.
    fn load_change(&mut self, change: KeyChange);

    /// The last: sets the `bytes_before` of all changes, and returns their total.
    fn sum_changes(&mut self) -> u64;
}

pub(super) enum StoreMap {
    Memory(MemoryMap),
    Disk(Box<Tables>),
}

/// Keys, and the direction in which they are read.
pub(super) struct KeyBounds {
    pub start: Bound<Bytes>,
    pub end: Bound<Bytes>,
    pub is_reverse: bool,
}

/// What a sweep may free.
pub(super) struct Sweep {
    /// Only the changes before this revision.
    pub compacted: Revision,
    /// Nothing that a read at one of these revisions needs.
    pub pins: Vec<RangeInclusive<Revision>>,
    /// How many changes it should free.
    pub changes: usize,
    /// A file goes on until it has also freed this much, so that new versions reuse its pages.
    pub bytes: u64,
}

impl StoreMap {
    /// **Errors**: the first that its file has had.
    pub fn check(&self) -> Result<()> {
        match self {
            StoreMap::Memory(_) => Ok(()),
            StoreMap::Disk(tables) => tables.check(),
        }
    }
}

impl Deref for StoreMap {
    type Target = dyn KeyMap;

    fn deref(&self) -> &Self::Target {
        match self {
            StoreMap::Memory(map) => map,
            StoreMap::Disk(tables) => &**tables,
        }
    }
}

impl DerefMut for StoreMap {
    fn deref_mut(&mut self) -> &mut Self::Target {
        match self {
            StoreMap::Memory(map) => map,
            StoreMap::Disk(tables) => &mut **tables,
        }
    }
}

impl KeyBounds {
    pub fn of(range: &KeyRange, is_reverse: bool) -> KeyBounds {
        let (start, end) = range.bounds();
        KeyBounds { start: Bound::Included(start), end, is_reverse }
    }

    pub fn as_slices(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        (self.start.as_ref().map(|key| &key[..]), self.end.as_ref().map(|key| &key[..]))
    }

    /// Leaves out the keys that are read before this one, which is within the bounds.
    pub fn resume_at(&mut self, key: Bytes) {
        let first = if self.is_reverse { &mut self.end } else { &mut self.start };
        *first = Bound::Included(key);
    }
}

impl Sweep {
    /// No read needs what the changes before this revision have superseded.
    pub fn floor(&self) -> Revision {
        self.pins.iter().map(|pin| *pin.start()).fold(self.compacted, Revision::min)
    }

    /// Whether a pin needs the version of `previous`, which `revision` has superseded.
    pub fn is_pinned(&self, previous: Revision, revision: Revision) -> bool {
        self.pins.iter().any(|pin| previous <= *pin.end() && revision >= *pin.start())
    }
}

/// The items from the last to the first, if `is_reverse`.
pub(super) fn directed<I: DoubleEndedIterator>(
    mut items: I,
    is_reverse: bool,
) -> impl Iterator<Item = I::Item> {
    std::iter::from_fn(move || if is_reverse { items.next_back() } else { items.next() })
}

/// Whether `key` is read before `other`.
pub(super) fn precedes(key: &[u8], other: &[u8], is_reverse: bool) -> bool {
    if is_reverse { key > other } else { key < other }
}
