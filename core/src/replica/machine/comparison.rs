//! Compares the states of the members, if the program enables it.
//!
//! 1. The leader appends an entry. Its index is where the states are compared.
//! 2. Each member hashes its state at that index, and sends the hash to all others.
//! 3. Each member compares the hashes, and requests those that are missing, so the comparison
//!    survives a leader change.

use std::collections::BTreeMap;

use crate::replica::context::Context;
use crate::replica::data::effect::MachineWork;
use crate::replica::data::event::StateHash;
use crate::replica::members::{Members, Reports, Roster};
use crate::types::error::Result;
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, RaftId};
use crate::types::message::PeerMessage;

/// How many comparisons' hashes are kept, since members may be slightly out of step.
const KEPT_MAX: usize = 4;
/// A member whose state machine cannot be compared never sends its hash. Requests for a missing
/// hash therefore back off exponentially, up to this many intervals.
const RETRY_INTERVALS_MAX: u64 = 64;

#[derive(Debug, Default)]
pub struct Comparisons {
    /// The leader begins no comparison before this tick.
    not_before: u64,
    /// The index of the last comparison entry.
    last_index: Index,
    /// Entries up to here were committed at startup. They are replayed without being compared
    /// again. Later ones may still be replaced.
    replayed: Index,
    /// The index at which the state machine is hashing its state, and the tick at which it began.
    hashing: Option<(Index, u64)>,
    hashes: BTreeMap<Index, BTreeMap<RaftId, StateHash>>,
    /// How often the leader has repeated the comparison only because a hash was missing.
    repetitions: u32,
    /// When to request the missing hashes.
    ask_at: Option<u64>,
    /// How often this replica has requested the hashes of the last comparison.
    requests: u32,
    /// Each member's result in its last comparison.
    verdicts: BTreeMap<RaftId, ComparisonResult>,
    /// The last index at which all members had the same state.
    equal_index: Index,
}

#[derive(Clone, Copy, Debug, Default)]
struct ComparisonResult {
    index: Index,
    agreement: Agreement,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Agreement {
    #[default]
    Agrees,
    /// The states differ, and no majority says which is right.
    Tied,
    /// Its state differed from a majority's, and has not agreed with the others since.
    Outvoted,
}

impl ComparisonResult {
    fn differs(&self) -> bool {
        self.agreement != Agreement::Agrees
    }
}

impl Comparisons {
    /// The log is committed up to `commit_index`.
    pub fn start(&mut self, commit_index: Index) {
        self.replayed = commit_index;
    }

    pub fn equal_index(&self) -> Index {
        self.equal_index
    }

    /// The index at which a member's state was found to differ; 0 if it was not.
    pub fn different_at(&self, member: RaftId) -> Index {
        self.verdicts
            .get(&member)
            .filter(|result| result.differs())
            .map_or(0, |result| result.index)
    }

    /// Whether the state of a member is known to be the wrong one.
    pub fn is_outvoted(&self, member: RaftId) -> bool {
        self.verdicts.get(&member).is_some_and(|result| result.agreement == Agreement::Outvoted)
    }

    pub fn has_found_difference(&self) -> bool {
        self.verdicts.values().any(ComparisonResult::differs)
    }

    /// How the state of the replica `own` differs, if it does.
    pub fn describe(&self, own: RaftId) -> Option<String> {
        let index = Some(self.different_at(own)).filter(|index| *index > 0)?;
        let effect = if self.is_outvoted(own) {
            "It is outvoted, and withholds its state unless it leads or restarts"
        } else {
            "No majority agrees"
        };
        Some(format!(
            "at index {index}, the state machine of this node had a different state from those of \
             other members. {effect}"
        ))
    }

    pub fn is_hashing(&self) -> bool {
        self.hashing.is_some()
    }

    /// When an idle replica may have to request a hash, or to begin a comparison as the leader.
    pub fn next_timer<C>(
        &self,
        cx: &Context<C>,
        roster: &Roster<'_>,
        last_user_index: Index,
    ) -> Option<u64> {
        let interval = interval_ticks(cx)?;
        let is_settled = self.last_index >= last_user_index.max(1)
            && roster.membership().full_ids().all(|id| self.has_hash_of(id, self.last_index))
            && !self.has_found_difference();
        // One that is due has been put off, because a member is away.
        let next = if self.not_before > cx.now() { self.not_before } else { cx.now() + interval };
        (roster.leads() && !is_settled).then_some(next).into_iter().chain(self.ask_at).min()
    }

    /// Whether the interval between two comparisons has elapsed.
    pub fn may_begin<C>(&self, cx: &Context<C>) -> bool {
        interval_ticks(cx).is_some() && cx.now() >= self.not_before
    }

    /// Decides whether this leader appends the entry for a comparison now. `last_user_index` is the
    /// last entry that its state machine was given.
    pub fn begin<C>(
        &mut self,
        cx: &Context<C>,
        reports: &Reports<'_>,
        last_user_index: Index,
    ) -> bool {
        if self.hashing.is_some() {
            return false;
        }
        let Some(interval) = interval_ticks(cx) else {
            return false;
        };
        // Nothing is known after a restart, so compare even if no write follows.
        let is_first = self.last_index == 0 && reports.own.applied_index > 0;
        let has_news = is_first || last_user_index > self.last_index;
        if !has_news && !self.repeats(reports, interval) {
            return false;
        }
        self.repetitions = if has_news { 0 } else { self.repetitions + 1 };
        // If the entry is lost, the next one follows after the interval.
        self.not_before = cx.now() + interval;
        true
    }

    /// Whether to compare again although nothing was written. A member that lagged, or whose
    /// message was lost, has not delivered its hash. One that has restarted no longer knows that
    /// its state differs.
    fn repeats(&mut self, reports: &Reports<'_>, interval: u64) -> bool {
        let has_forgotten = |id| {
            self.different_at(id) > 0
                && reports.report_of(id).is_some_and(|report| report.impairment.is_none())
        };
        let is_settled = |id| self.has_hash_of(id, self.last_index) && !has_forgotten(id);
        if self.last_index == 0 || reports.membership().full_ids().all(is_settled) {
            return false;
        }
        if !reports.membership().full_ids().all(|id| reports.is_up_to_date(id)) {
            // Reset the backoff: the member may respond once it is back.
            self.repetitions = 0;
            return false;
        }
        reports.clock.now() >= self.not_before + retry_ticks(interval, self.repetitions) - interval
    }

    /// The state machine was handed all entries up to `index`, which asks for a comparison.
    pub(super) fn on_submitted<C>(&mut self, cx: &mut Context<C>, index: Index) {
        let Some(interval) = interval_ticks(cx) else { return };
        self.last_index = index;
        self.not_before = self.not_before.max(cx.now() + interval);
        if index > self.replayed && self.hashing.is_none() {
            self.hashing = Some((index, cx.now()));
            cx.outbox.submit(MachineWork::HashState { index });
        }
    }

    pub fn on_hashed<C>(
        &mut self,
        cx: &mut Context<C>,
        members: &Members,
        hash: Result<StateHash>,
    ) {
        let Some((index, since)) = self.hashing.take() else { return };
        // An in-memory state machine is blocked while it hashes. Limit that to a tenth of the time.
        self.not_before = self.not_before.max(cx.now() + 9 * cx.clock.since(since));
        let hash = match hash {
            Ok(hash) => hash,
            Err(error) => {
                return tracing::warn!(
                    group = cx.group_id(),
                    index,
                    "the state was not compared: {error}"
                );
            }
        };
        self.on_hash(cx, members, cx.raft_id(), index, hash);
        for to in members.membership().full_ids() {
            self.send_hash(cx, members, to, index, false);
        }
        self.ask_at = Some(cx.now() + interval_ticks(cx).unwrap_or(0).div_ceil(2));
        self.requests = 0;
    }

    /// Sends another member the hash of this replica's state at `index`, if that is known.
    pub fn send_hash<C>(
        &self,
        cx: &mut Context<C>,
        members: &Members,
        to: RaftId,
        index: Index,
        answer_wanted: bool,
    ) {
        let own = self.hashes.get(&index).and_then(|hashes| hashes.get(&cx.raft_id()));
        if to != cx.raft_id()
            && let Some(&hash) = own
        {
            members.send(cx, to, PeerMessage::StateHash { index, hash, answer_wanted });
        }
    }

    /// Requests missing hashes, since messages may be lost and an idle group starts no new
    /// comparison. Called at every tick.
    pub fn ask_for_hashes<C>(&mut self, cx: &mut Context<C>, members: &Members) {
        let has_hash = |member| self.has_hash_of(member, self.last_index);
        // The member whose hash was missing, or differed, may have been removed.
        let is_complete = self.ask_at.is_some() && members.membership().full_ids().all(has_hash);
        let verdict_count = self.verdicts.len();
        self.verdicts.retain(|member, _| members.membership().get(*member).is_some());
        if is_complete || self.verdicts.len() < verdict_count {
            self.compare_all(cx, members);
        }
        if self.ask_at.take_if(|at| *at <= cx.now()).is_none() {
            return;
        }
        let wait_ticks = retry_ticks(interval_ticks(cx).unwrap_or(0), self.requests);
        for member in members.membership().full_ids() {
            if !self.has_hash_of(member, self.last_index) {
                self.send_hash(cx, members, member, self.last_index, true);
                self.ask_at = Some(cx.now() + wait_ticks);
            }
        }
        self.requests += 1;
    }

    pub fn on_hash<C>(
        &mut self,
        cx: &mut Context<C>,
        members: &Members,
        from: RaftId,
        index: Index,
        hash: StateHash,
    ) {
        if interval_ticks(cx).is_none() {
            return;
        }
        self.note(from, index, hash);
        self.compare_all(cx, members);
    }

    fn compare_all<C>(&mut self, cx: &mut Context<C>, members: &Members) {
        let raft_ids: Vec<RaftId> = members.membership().full_ids().collect();
        for index in self.hashes.keys().copied().collect::<Vec<Index>>() {
            for node_id in
                self.compare(index, &raft_ids).into_iter().filter_map(|id| members.node_of(id))
            {
                let group = cx.group_id();
                let message = "the state machines of the members have different states";
                tracing::error!(group, index, member = node_id, "{message}");
                cx.outbox.emit(GroupEvent::StateDiffers { node_id, index });
            }
        }
    }

    fn has_hash_of(&self, member: RaftId, index: Index) -> bool {
        self.hashes.get(&index).is_some_and(|hashes| hashes.contains_key(&member))
    }

    fn note(&mut self, member: RaftId, index: Index, hash: StateHash) {
        self.hashes.entry(index).or_default().insert(member, hash);
        while self.hashes.len() > KEPT_MAX {
            self.hashes.pop_first();
        }
    }

    /// Compares the known hashes for an index. Returns the members that are newly found to differ.
    fn compare(&mut self, index: Index, members: &[RaftId]) -> Vec<RaftId> {
        let is_last = self.hashes.last_key_value().is_some_and(|(last, _)| *last == index);
        let Some(hashes) = self.hashes.get(&index) else { return Vec::new() };
        let reported: Vec<(RaftId, StateHash)> = members
            .iter()
            .filter_map(|member| hashes.get(member).map(|hash| (*member, *hash)))
            .collect();
        let count = |hash: &StateHash| reported.iter().filter(|(_, other)| other == hash).count();
        let usual =
            reported.iter().map(|(_, hash)| *hash).find(|hash| 2 * count(hash) > members.len());
        let is_complete = reported.len() == members.len();
        if usual.is_some_and(|usual| count(&usual) == members.len()) {
            self.equal_index = self.equal_index.max(index);
        }
        let are_equal = reported.windows(2).all(|pair| pair[0].1 == pair[1].1);
        if usual.is_none() && (are_equal || is_last && !is_complete) {
            // No verdict is possible until more members have sent their hashes.
            return Vec::new();
        }
        // A tie does not clear a member that a majority has outvoted, nor blame the others.
        // Nor does the silence of the other side clear a member that is tied.
        let mut trusted = reported.iter().filter(|(member, _)| !self.is_outvoted(*member));
        let is_undisputed = trusted.clone().all(|(member, _)| self.different_at(*member) == 0)
            || members
                .iter()
                .all(|member| hashes.contains_key(member) || self.is_outvoted(*member));
        let first = if is_undisputed { trusted.next().map(|(_, hash)| *hash) } else { None };
        let usual = usual.or(first.filter(|first| trusted.all(|(_, hash)| hash == first)));
        let mut found = Vec::new();
        for (member, hash) in reported {
            let known = self.verdicts.get(&member).copied().unwrap_or_default();
            let agreement = match usual {
                Some(usual) if usual == hash => Agreement::Agrees,
                None if known.agreement != Agreement::Outvoted => Agreement::Tied,
                _ => Agreement::Outvoted,
            };
            if known.index <= index {
                let result = ComparisonResult { index, agreement };
                self.verdicts.insert(member, result);
                if result.differs() && !known.differs() {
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

/// `None` if comparisons are disabled.
fn interval_ticks<C>(cx: &Context<C>) -> Option<u64> {
    let interval_ms = cx.options.group.state_comparison_interval_ms;
    (interval_ms > 0).then(|| cx.clock.ticks(interval_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares after each hash. Returns the raft ids that were found to differ.
    fn reported(hashes: &[(Index, u64, u8)], members: &[u64]) -> (Comparisons, Vec<u64>) {
        let members: Vec<RaftId> = members.iter().copied().map(RaftId::new).collect();
        let mut comparisons = Comparisons::default();
        let mut found = Vec::new();
        for (index, member, hash) in hashes {
            comparisons.note(RaftId::new(*member), *index, [*hash; 32]);
            let indexes: Vec<Index> = comparisons.hashes.keys().copied().collect();
            for index in &indexes {
                found.extend(comparisons.compare(*index, &members));
            }
        }
        (comparisons, found.into_iter().map(RaftId::raw).collect())
    }

    #[test]
    fn the_member_whose_state_differs_from_that_of_most_is_named_once() {
        let (comparisons, found) = reported(
            &[(5, 1, 7), (5, 2, 8), (5, 3, 7), (9, 2, 8), (9, 1, 7), (9, 3, 7)],
            &[1, 2, 3],
        );
        assert_eq!(found, [2]);
        assert_eq!(comparisons.different_at(RaftId::new(2)), 9);
        assert_eq!(comparisons.equal_index(), 0);
    }

    #[test]
    fn without_a_majority_all_are_named_once_no_other_report_can_arrive() {
        assert_eq!(reported(&[(5, 1, 7), (5, 2, 8)], &[1, 2]).1, [1, 2]);
        assert!(reported(&[(5, 1, 7), (5, 2, 8)], &[1, 2, 3]).1.is_empty());
        assert_eq!(reported(&[(5, 1, 7), (5, 2, 8), (9, 1, 7)], &[1, 2, 3]).1, [1, 2]);
    }

    #[test]
    fn a_member_that_differs_is_not_forgotten_because_only_it_has_reported_its_hash() {
        let (comparisons, found) =
            reported(&[(5, 1, 7), (5, 2, 7), (5, 3, 8), (9, 3, 8), (13, 1, 7)], &[1, 2, 3]);
        assert_eq!((found, comparisons.different_at(RaftId::new(3))), (vec![3], 5));
    }

    #[test]
    fn a_member_stays_outvoted_when_the_others_come_to_differ_too() {
        let (comparisons, found) = reported(
            &[(5, 1, 7), (5, 2, 7), (5, 3, 8), (9, 1, 4), (9, 2, 5), (9, 3, 6)],
            &[1, 2, 3],
        );
        assert_eq!(found, [3, 1, 2]);
        assert_eq!(
            [1, 2, 3].map(|id| comparisons.is_outvoted(RaftId::new(id))),
            [false, false, true]
        );
    }

    #[test]
    fn a_tied_member_is_not_cleared_while_the_other_is_silent() {
        let tie = [(5, 1, 7), (5, 2, 7), (5, 3, 8), (9, 1, 4), (9, 2, 5), (9, 3, 6)];
        let without_first = [(13, 2, 1), (13, 3, 2), (17, 2, 3)];
        let (comparisons, _) = reported(&[&tie[..], &without_first].concat(), &[1, 2, 3]);
        assert_ne!(comparisons.different_at(RaftId::new(2)), 0);
    }

    #[test]
    fn a_member_that_got_its_state_again_is_named_no_more() {
        let (comparisons, _) = reported(
            &[(5, 1, 7), (5, 2, 7), (5, 3, 8), (9, 1, 6), (9, 2, 6), (9, 3, 6)],
            &[1, 2, 3],
        );
        assert_eq!(comparisons.different_at(RaftId::new(3)), 0);
        assert_eq!(comparisons.equal_index(), 9);
    }
}
