//! The states from which a state machine must not continue, because the group skips an entry.
//!
//! A state is identified by its applied index. One that ends between a skipped entry and the
//! decision to skip it has that entry's effect. A recovery may have to continue from such a state.
//! The effect then belongs to the state of the group, and the states that lack it are distrusted
//! instead. See `machine/skipping.rs`.

use crate::types::ids::Index;

/// The indexes from `start` up to before `end`.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct IndexRange {
    #[prost(uint64, tag = "1")]
    pub start: Index,
    #[prost(uint64, tag = "2")]
    pub end: Index,
}

impl IndexRange {
    pub fn contains(self, index: Index) -> bool {
        (self.start..self.end).contains(&index)
    }
}

/// Why a state is distrusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distrust {
    /// It has the effect of the skipped entry at this index.
    HasSkipped(Index),
    /// It may lack an effect that a recovery has kept, and a replay of the log would not add that.
    PrecedesRecovery,
}

/// A part of the replica's persistent metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DistrustedStates {
    /// One for each skip, and at most two for a recovery. Only those of a recovery start at 0.
    ranges: Vec<IndexRange>,
    /// The group was recovered, and no state machine has had a state since.
    allows_last_resort: bool,
}

impl DistrustedStates {
    pub(super) fn from_parts(mut ranges: Vec<IndexRange>, allows_last_resort: bool) -> Self {
        ranges.retain(|range| range.start < range.end);
        DistrustedStates { ranges, allows_last_resort }
    }

    pub(super) fn ranges(&self) -> &[IndexRange] {
        &self.ranges
    }

    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Why the state at `index` is distrusted, if it is.
    pub fn reason(&self, index: Index) -> Option<Distrust> {
        let range = self.ranges.iter().find(|range| range.contains(index))?;
        Some(match range.start {
            0 => Distrust::PrecedesRecovery,
            entry => Distrust::HasSkipped(entry),
        })
    }

    pub fn contains(&self, index: Index) -> bool {
        self.reason(index).is_some()
    }

    /// The index from which on every state is trusted.
    pub fn end(&self) -> Index {
        self.ranges.iter().map(|range| range.end).max().unwrap_or(0)
    }

    /// The group skips the entry at `entry`, by a decision at `since`.
    pub fn add_skip(&mut self, entry: Index, since: Index) {
        let range = IndexRange { start: entry, end: since };
        if !self.ranges.contains(&range) {
            self.ranges.push(range);
        }
        self.allows_last_resort = false;
    }

    /// The group is recovered, so no other member can send a state.
    pub fn allow_last_resort(&mut self) {
        self.allows_last_resort = !self.is_empty();
    }

    /// Whether a distrusted state may be used if there is no other.
    pub fn allows_last_resort(&self) -> bool {
        self.allows_last_resort
    }

    /// The state machine continues from a distrusted state. From now on, only states from
    /// `index_min` up to `index_max` lead to it, and those from `recovered_at` on follow from it.
    pub fn take_last_resort(
        &mut self,
        (index_min, index_max): (Index, Index),
        recovered_at: Index,
    ) {
        assert!(self.allows_last_resort, "only a recovery accepts a distrusted state");
        let before = IndexRange { start: 0, end: index_min };
        let after = IndexRange { start: index_max + 1, end: recovered_at };
        *self = DistrustedStates::from_parts(vec![before, after], false);
    }

    /// The state machine continues from a trusted state.
    ///
    /// An on-disk state machine has no other, and now passes the skipped entries without applying
    /// them. An in-memory one starts from a stored snapshot, and the storage may keep a replaced
    /// one indefinitely.
    pub fn on_trusted_state(&mut self, is_on_disk: bool) {
        self.ranges.retain(|range| !is_on_disk || range.start == 0);
        self.allows_last_resort = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(states: &DistrustedStates) -> Vec<Index> {
        (0..20).filter(|index| states.contains(*index)).collect()
    }

    #[test]
    fn a_state_between_two_skips_is_trusted() {
        let mut states = DistrustedStates::default();
        states.add_skip(10, 12);
        states.add_skip(15, 17);
        assert_eq!(listed(&states), [10, 11, 15, 16]);
        assert_eq!(states.reason(16), Some(Distrust::HasSkipped(15)));
    }

    #[test]
    fn only_the_last_resort_and_later_states_are_trusted_once_it_is_taken() {
        let mut states = DistrustedStates::default();
        states.add_skip(2, 6);
        states.allow_last_resort();
        states.take_last_resort((3, 3), 8);
        states.on_trusted_state(false);
        assert_eq!(listed(&states), [0, 1, 2, 4, 5, 6, 7]);
        assert!(!states.allows_last_resort());
        states.on_trusted_state(true);
        assert_eq!(listed(&states), [0, 1, 2]);
    }
}
