//! Compares the states of the members, if the program asks for that.
//!
//! 1. The leader appends an entry. Its index is where the states are compared.
//! 2. Each member hashes the state that its machine has there, and tells all others the hash.
//! 3. Each member compares what it hears, and asks for what it has not heard. So nobody depends on one leader.

use std::collections::BTreeMap;

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType};

use super::core::Replica;
use super::effect::MachineWork;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, RaftId};
use crate::types::message::PeerMessage;

/// The data of the entry. That of a proposal never begins with 0: see [`super::entry::ProposalId`].
pub const COMPARE_STATES: &[u8] = &[0, 1];
/// Of how many comparisons the hashes are kept: members may be a little apart.
const KEPT_MAX: usize = 4;
/// A member whose state machine cannot be compared never tells its hash. So each attempt to get a missing hash waits twice as long
/// as the one before, up to this many intervals.
const RETRY_INTERVALS_MAX: u64 = 64;

/// BLAKE3 of what a state machine has written.
pub type StateHash = [u8; 32];

#[derive(Debug, Default)]
pub struct Comparisons {
    /// The leader begins no comparison before this tick.
    not_before: u64,
    /// The last entry of a comparison.
    last_index: Index,
    /// Entries up to here were in the log when this replica started. They are applied again, and compared no more.
    replayed: Index,
    /// The machine hashes its state at this index, since this tick.
    hashing: Option<(Index, u64)>,
    hashes: BTreeMap<Index, BTreeMap<RaftId, StateHash>>,
    /// How often the leader has repeated the comparison only because a hash was missing.
    repetitions: u32,
    /// When to ask for the hashes that have not come.
    ask_at: Option<u64>,
    /// How often this replica has asked for those of the last comparison.
    requests: u32,
    /// What the last comparison has said about each member.
    verdicts: BTreeMap<RaftId, Verdict>,
    /// Where all members had the same state last.
    equal_index: Index,
}

#[derive(Clone, Copy, Debug, Default)]
struct Verdict {
    index: Index,
    /// Its state was another one than that of most members.
    differs: bool,
}

impl Comparisons {
    /// The log ends at `last_index`.
    pub fn start(&mut self, last_index: Index) {
        self.replayed = last_index;
    }

    pub fn equal_index(&self) -> Index {
        self.equal_index
    }

    /// The index at which a member was found to have another state; 0 if it was not.
    pub fn different_at(&self, member: RaftId) -> Index {
        self.verdicts
            .get(&member)
            .filter(|verdict| verdict.differs)
            .map_or(0, |verdict| verdict.index)
    }

    /// Whether the comparison at `index`, or a later one, has found the state of some member to be the right one.
    pub fn has_majority_at(&self, index: Index) -> bool {
        self.verdicts.values().any(|verdict| verdict.index >= index && !verdict.differs)
    }

    fn has_told(&self, member: RaftId, index: Index) -> bool {
        self.hashes.get(&index).is_some_and(|hashes| hashes.contains_key(&member))
    }

    fn note(&mut self, member: RaftId, index: Index, hash: StateHash) {
        self.hashes.entry(index).or_default().insert(member, hash);
        while self.hashes.len() > KEPT_MAX {
            self.hashes.pop_first();
        }
    }

    /// Compares what is known for an index. Returns the members whose state is another one, which was not known before.
    fn compare(&mut self, index: Index, members: &[RaftId]) -> Vec<RaftId> {
        let is_last = self.hashes.last_key_value().is_some_and(|(last, _)| *last == index);
        let Some(hashes) = self.hashes.get(&index) else { return Vec::new() };
        let told: Vec<(RaftId, StateHash)> = members
            .iter()
            .filter_map(|member| hashes.get(member).map(|hash| (*member, *hash)))
            .collect();
        let count = |hash: &StateHash| told.iter().filter(|(_, other)| other == hash).count();
        let usual = told.iter().map(|(_, hash)| *hash).find(|hash| 2 * count(hash) > members.len());
        let is_complete = told.len() == members.len();
        if usual.is_some_and(|usual| count(&usual) == members.len()) {
            self.equal_index = self.equal_index.max(index);
        }
        let are_equal = told.windows(2).all(|pair| pair[0].1 == pair[1].1);
        if usual.is_none() && (are_equal || is_last && !is_complete) {
            // Nobody knows who is right before the others have told theirs.
            return Vec::new();
        }
        self.verdicts.retain(|member, _| members.contains(member));
        let mut found = Vec::new();
        for (member, hash) in told {
            let known = self.verdicts.get(&member).copied().unwrap_or_default();
            // Without a majority, each of them may be the one that is wrong.
            let differs = usual != Some(hash);
            if known.index <= index {
                self.verdicts.insert(member, Verdict { index, differs });
                if differs && !known.differs {
                    found.push(member);
                }
            }
        }
        found
    }
}

/// How long to wait for a missing hash, after this many attempts.
fn retry_ticks(interval: u64, attempts: u32) -> u64 {
    interval * 2_u64.saturating_pow(attempts).min(RETRY_INTERVALS_MAX)
}

/// Whether a committed entry asks for a comparison.
pub fn asks_for_comparison(entry: &Entry) -> bool {
    entry.entry_type == EntryType::EntryNormal && entry.data == COMPARE_STATES
}

impl<C> Replica<C> {
    fn comparison_ticks(&self) -> Option<u64> {
        let interval_ms = self.options.group.state_comparison_interval_ms;
        (interval_ms > 0).then(|| interval_ms.div_ceil(self.options.node.tick_ms))
    }

    /// The leader begins a comparison if one is due.
    pub(super) fn begin_comparison(&mut self) {
        let Some(interval) = self.comparison_ticks() else { return };
        if !self.leads() || self.now < self.comparisons.not_before {
            return;
        }
        // After a start nothing is known, although perhaps nobody writes any more.
        let last_index = self.comparisons.last_index;
        let is_first = last_index == 0 && self.apply.applied() > 0;
        let has_news = is_first || self.apply.last_user_index() > last_index;
        let is_idle = self.comparisons.hashing.is_none() && self.overload().is_none();
        if is_idle && (has_news || self.repeats_comparison(interval)) {
            let repetitions = &mut self.comparisons.repetitions;
            *repetitions = if has_news { 0 } else { *repetitions + 1 };
            self.comparisons.not_before = self.now + interval;
            // If the entry is lost, the next one follows after the interval.
            self.append(vec![Bytes::from_static(COMPARE_STATES)]);
        }
    }

    /// Whether to compare again although nothing was written. A member that lagged, or whose message was lost, has not told its hash,
    /// and may do so another time. One that has restarted no longer knows that its state differs.
    fn repeats_comparison(&mut self, interval: u64) -> bool {
        let (members, last_index) = (self.comparable_members(), self.comparisons.last_index);
        let has_forgotten = |id: RaftId| {
            self.comparisons.different_at(id) > 0
                && self.report_of(id).is_some_and(|report| report.ailment.is_none())
        };
        let is_settled =
            |id: &RaftId| self.comparisons.has_told(*id, last_index) && !has_forgotten(*id);
        if last_index == 0 || members.iter().all(is_settled) {
            return false;
        }
        if !members.iter().all(|member| self.is_in_step(*member)) {
            // When it is back, it may answer.
            self.comparisons.repetitions = 0;
            return false;
        }
        let wait = retry_ticks(interval, self.comparisons.repetitions);
        self.now >= self.comparisons.not_before + wait - interval
    }

    /// The machine was handed all entries up to `index`, which asks for a comparison.
    pub(super) fn compare_state(&mut self, index: Index) {
        let Some(interval) = self.comparison_ticks() else { return };
        let comparisons = &mut self.comparisons;
        comparisons.last_index = index;
        comparisons.not_before = comparisons.not_before.max(self.now + interval);
        if index > comparisons.replayed && comparisons.hashing.is_none() {
            comparisons.hashing = Some((index, self.now));
            self.out.work.push(MachineWork::HashState { index });
        }
    }

    pub(super) fn state_hashed(&mut self, result: Result<StateHash>) {
        let Some((index, since)) = self.comparisons.hashing.take() else { return };
        // A machine in memory stands still meanwhile. It should not do so for more than a tenth of the time.
        let rest_until = self.now + 9 * (self.now - since);
        self.comparisons.not_before = self.comparisons.not_before.max(rest_until);
        let hash = match result {
            Ok(hash) => hash,
            Err(error) => {
                let group = self.options.group.group_id;
                tracing::warn!(group, index, "the state was not compared: {error}");
                return;
            }
        };
        self.on_state_hash(self.meta.raft_id, index, hash);
        self.tell_hash(&self.comparable_members(), index, false);
        let interval = self.comparison_ticks().unwrap_or(0);
        self.comparisons.ask_at = Some(self.now + interval.div_ceil(2));
        self.comparisons.requests = 0;
    }

    /// Tells members the hash of this replica's state at an index, if that is known.
    pub(super) fn tell_hash(&mut self, members: &[RaftId], index: Index, answer_wanted: bool) {
        let own = self.meta.raft_id;
        let hashes = self.comparisons.hashes.get(&index);
        let Some(hash) = hashes.and_then(|hashes| hashes.get(&own)).copied() else { return };
        for member in members.iter().filter(|member| **member != own) {
            self.post(*member, PeerMessage::StateHash { index, hash, answer_wanted });
        }
    }

    /// Messages may be lost, and a quiet group makes no other comparison. So whoever misses a hash asks for it.
    pub(super) fn ask_for_hashes(&mut self) {
        if self.comparisons.ask_at.take_if(|at| *at <= self.now).is_some() {
            let index = self.comparisons.last_index;
            let mut silent = self.comparable_members();
            silent.retain(|member| !self.comparisons.has_told(*member, index));
            self.tell_hash(&silent, index, true);
            let interval = self.comparison_ticks().unwrap_or(0);
            let wait = retry_ticks(interval, self.comparisons.requests);
            self.comparisons.ask_at = (!silent.is_empty()).then_some(self.now + wait);
            self.comparisons.requests += 1;
        }
    }

    pub(super) fn on_state_hash(&mut self, from: RaftId, index: Index, hash: StateHash) {
        if self.comparison_ticks().is_none() {
            return;
        }
        self.comparisons.note(from, index, hash);
        let members = self.comparable_members();
        let indexes: Vec<Index> = self.comparisons.hashes.keys().copied().collect();
        for index in indexes {
            for member in self.comparisons.compare(index, &members) {
                let Some(node_id) = self.node_of(member) else { continue };
                let group = self.options.group.group_id;
                tracing::error!(
                    group,
                    index,
                    node = node_id,
                    "the state machines of the members have different states"
                );
                self.out.group_events.push(GroupEvent::StateDiffers { node_id, index });
            }
        }
    }

    fn comparable_members(&self) -> Vec<RaftId> {
        self.membership.members.iter().map(|member| member.raft_id).collect()
    }

    /// Fails if the majority has another state than this replica.
    pub(crate) fn check_state_is_right(&self) -> Result<()> {
        self.state_warning().filter(|_| self.is_outvoted()).map_or(Ok(()), Err)
    }

    /// Whether no member is known to have had a wrong state at `index`: one that differs, or that has a skipped entry.
    pub(crate) fn are_states_sound_at(&self, index: Index) -> bool {
        let is_skipped = !self.membership.skipped.is_empty() && index < self.meta.repaired_index;
        !is_skipped && self.comparisons.verdicts.values().all(|verdict| !verdict.differs)
    }

    /// The warning of a replica whose own state differs.
    pub(super) fn state_warning(&self) -> Option<Error> {
        let index = self.comparisons.different_at(self.meta.raft_id);
        (index > 0).then(|| {
            let message = format!(
                "at index {index}, the state machine of this node had another state than those of other members; its \
                 `apply` may depend on more than the entries"
            );
            Error::rejected(Code::Corrupted, message)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(hashes: &[(Index, RaftId, u8)], members: &[RaftId]) -> (Comparisons, Vec<RaftId>) {
        let (mut comparisons, mut found) = (Comparisons::default(), Vec::new());
        for (index, member, hash) in hashes {
            comparisons.note(*member, *index, [*hash; 32]);
            let indexes: Vec<Index> = comparisons.hashes.keys().copied().collect();
            indexes.iter().for_each(|index| found.extend(comparisons.compare(*index, members)));
        }
        (comparisons, found)
    }

    #[test]
    fn the_member_whose_state_differs_from_that_of_most_is_named_once() {
        let (comparisons, found) =
            told(&[(5, 1, 7), (5, 2, 8), (5, 3, 7), (9, 2, 8), (9, 1, 7), (9, 3, 7)], &[1, 2, 3]);
        assert_eq!(found, [2]);
        assert_eq!(comparisons.different_at(2), 9);
        assert_eq!(comparisons.equal_index(), 0);
    }

    #[test]
    fn without_a_majority_all_are_named_once_nobody_else_can_be_waited_for() {
        assert_eq!(told(&[(5, 1, 7), (5, 2, 8)], &[1, 2]).1, [1, 2]);
        assert_eq!(told(&[(5, 1, 7), (5, 2, 8)], &[1, 2, 3]).1, []);
        assert_eq!(told(&[(5, 1, 7), (5, 2, 8), (9, 1, 7)], &[1, 2, 3]).1, [1, 2]);
    }

    #[test]
    fn a_member_that_differs_is_not_forgotten_because_only_it_has_told_its_hash() {
        let (comparisons, found) =
            told(&[(5, 1, 7), (5, 2, 7), (5, 3, 8), (9, 3, 8), (13, 1, 7)], &[1, 2, 3]);
        assert_eq!((found, comparisons.different_at(3)), (vec![3], 5));
    }

    #[test]
    fn a_member_that_got_its_state_again_is_named_no_more() {
        let (comparisons, _) =
            told(&[(5, 1, 7), (5, 2, 7), (5, 3, 8), (9, 1, 6), (9, 2, 6), (9, 3, 6)], &[1, 2, 3]);
        assert_eq!(comparisons.different_at(3), 0);
        assert_eq!(comparisons.equal_index(), 9);
    }
}
