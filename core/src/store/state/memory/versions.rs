//! The versions of one key.

use std::collections::VecDeque;

use crate::store::Revision;
use crate::store::state::record::KeyRecord;

/// In ascending order of their revisions; never empty.
pub(super) enum Versions {
    /// Most keys have one version, which needs no further allocation.
    One(KeyRecord),
    #[allow(clippy::box_collection)] // Keeps the enum at two words.
    Many(Box<VecDeque<KeyRecord>>),
}

impl Versions {
    /// The record that a read at `revision` sees.
    pub fn at(&self, revision: Revision) -> Option<&KeyRecord> {
        let newest = self.get(self.count_through(revision).checked_sub(1)?);
        newest.filter(|record| !record.is_tombstone())
    }

    /// The record that a read sees now.
    pub fn current(&self) -> Option<&KeyRecord> {
        self.get(self.len() - 1).filter(|record| !record.is_tombstone())
    }

    /// The newest record up to `revision`, or else the oldest.
    pub fn nearest(&self, revision: Revision) -> &KeyRecord {
        match self {
            Versions::One(only) => only,
            Versions::Many(records) => &records[self.count_through(revision).saturating_sub(1)],
        }
    }

    /// The records from `revision` on.
    pub fn since(&self, revision: Revision) -> impl Iterator<Item = &KeyRecord> {
        let first = self.count_through(revision.saturating_sub(1));
        (first..self.len()).filter_map(|position| self.get(position))
    }

    pub fn push(&mut self, record: KeyRecord) {
        match self {
            Versions::One(only) => *self = Versions::Many(Box::new([only.clone(), record].into())),
            Versions::Many(records) => records.push_back(record),
        }
    }

    /// Removes the newest record. Returns false if it is the only one: remove the key instead.
    pub fn pop(&mut self) -> bool {
        self.remove(VecDeque::pop_back)
    }

    /// Removes the records up to `revision`. Returns false if none would remain: remove the key
    /// instead.
    pub fn remove_through(&mut self, revision: Revision) -> bool {
        (0..self.count_through(revision)).all(|_| self.remove(VecDeque::pop_front))
    }

    /// Removes the record of `revision`, which must exist. Returns false if it is the only one:
    /// remove the key instead.
    pub fn remove_at(&mut self, revision: Revision) -> bool {
        let position = self.count_through(revision).saturating_sub(1);
        debug_assert_eq!(self.get(position).map(KeyRecord::mod_revision), Some(revision));
        self.remove(|records| records.remove(position))
    }

    fn remove(&mut self, pop: impl FnOnce(&mut VecDeque<KeyRecord>) -> Option<KeyRecord>) -> bool {
        let Versions::Many(records) = self else { return false };
        pop(records);
        if records.len() == 1 {
            *self = Versions::One(records[0].clone());
        } else if records.len() < records.capacity() / 4 {
            records.shrink_to(2 * records.len());
        }
        true
    }

    fn count_through(&self, revision: Revision) -> usize {
        match self {
            Versions::One(only) => usize::from(only.mod_revision() <= revision),
            Versions::Many(all) => all.partition_point(|record| record.mod_revision() <= revision),
        }
    }

    fn len(&self) -> usize {
        match self {
            Versions::One(_) => 1,
            Versions::Many(records) => records.len(),
        }
    }

    fn get(&self, position: usize) -> Option<&KeyRecord> {
        match self {
            Versions::One(only) => (position == 0).then_some(only),
            Versions::Many(records) => records.get(position),
        }
    }
}
