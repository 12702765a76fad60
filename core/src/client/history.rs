//! Which history of a group a client follows.
//!
//! A client leaves its history only while no majority of that history's voters answers, and never
//! for one that it knows to be older. This part decides from the answers of the nodes alone. How
//! they are found and asked is not its concern.
//!
//! A client of one directory has no choice of nodes, and so follows whatever that holds.

use std::collections::BTreeSet;

use crate::control::messages::GroupHistory;
use crate::deliberate::{Bug, is_on};
use crate::runtime::ClientFitness;
use crate::types::charter::Generation;
use crate::types::ids::{Index, NodeId, Uuid};

impl GroupHistory {
    fn is_same(&self, other: &GroupHistory) -> bool {
        (self.generation, self.formation) == (other.generation, other.formation)
    }

    /// False if their order is not known.
    fn precedes(&self, other: &GroupHistory) -> bool {
        if self.generation != other.generation {
            return is_earlier(self.generation, other.generation);
        }
        // Only a recovery continues on the same directories.
        if self.incarnations.iter().any(|it| other.incarnations.contains(it)) {
            return self.recoveries < other.recoveries;
        }
        let newest = self.incarnations.iter().max();
        newest.zip(other.incarnations.iter().min()).is_some_and(|(own, its)| own.precedes(*its))
    }
}

/// Generation 0 is that of all groups without a catalog, and says nothing about their age.
pub(super) fn is_earlier(generation: Generation, other: Generation) -> bool {
    generation != 0 && generation < other
}

/// A node's answer that it holds a history.
pub(super) struct HistoryHolder {
    pub node_id: NodeId,
    pub history: GroupHistory,
    /// `Unfit` also if the replica does not run.
    pub fitness: ClientFitness,
}

/// What a client has seen of one group id.
#[derive(Clone, Default)]
pub(super) struct SeenHistories {
    /// The last one that it has followed, with the highest index that it has seen applied.
    last: Option<GroupHistory>,
    left: Vec<(Generation, Uuid)>,
    is_attached: bool,
}

impl SeenHistories {
    pub fn new(is_attached: bool) -> SeenHistories {
        SeenHistories { is_attached, ..SeenHistories::default() }
    }

    /// How many histories the client has left. A call stays with one number.
    pub fn number(&self) -> u64 {
        if !self.left.is_empty() && is_on(Bug::ContinueInAnotherHistory) {
            return 0;
        }
        self.left.len() as u64
    }

    /// `None` until the client has met a group that has formed.
    pub fn last(&self) -> Option<&GroupHistory> {
        self.last.as_ref()
    }

    /// Whether a replica belongs to the client's history, and has all that the client has seen.
    pub fn is_continued_by(&self, history: &GroupHistory) -> bool {
        self.is_own(history) && !self.is_beyond(history)
    }

    pub fn knows_as_older(&self, history: &GroupHistory) -> bool {
        let is_older = |last| !history.is_same(last) && history.precedes(last);
        self.has_left(history) || !self.is_attached && self.last.as_ref().is_some_and(is_older)
    }

    /// Notes that the client's history has applied this entry.
    pub fn advance(&mut self, applied_index: Index) {
        if let Some(last) = &mut self.last {
            last.applied_index = last.applied_index.max(applied_index);
        }
    }

    /// Decides which history to follow. Unless one of `holders` is ready and continues the client's
    /// history, all voters of that must have been asked.
    pub fn follow(&mut self, holders: &[HistoryHolder]) {
        if self.is_attached {
            return self.follow_directory(holders);
        }
        let own = Vec::from_iter(holders.iter().filter(|it| self.is_own(&it.history)));
        for HistoryHolder { history, .. } in &own {
            self.last.take_if(|last| last.applied_index <= history.applied_index);
            self.last.get_or_insert_with(|| history.clone());
        }
        let is_served = |it: &&HistoryHolder| {
            it.fitness == ClientFitness::Ready && self.is_continued_by(&it.history)
        };
        let stays = self.is_majority(&own) && !is_on(Bug::LeaveAHistoryThatAnswers);
        if self.has_gone_back(&own) {
            self.leave();
        } else if !own.iter().any(is_served) && !stays {
            let successors = holders.iter().filter(|it| self.may_move_to(it));
            if let Some(successor) = successors.max_by_key(|it| it.fitness) {
                self.leave();
                self.last = Some(successor.history.clone());
            }
        }
    }

    /// A member that was emptied lacks entries only until it is ready.
    fn follow_directory(&mut self, holders: &[HistoryHolder]) {
        let Some(holder) = holders.iter().find(|it| it.history.last_index > 0) else { return };
        let HistoryHolder { history, fitness, .. } = holder;
        if !self.is_own(history) || self.is_beyond(history) && *fitness == ClientFitness::Ready {
            self.leave();
            self.last = None;
        }
        self.last.take_if(|last| last.applied_index <= history.applied_index);
        self.last.get_or_insert_with(|| history.clone());
    }

    fn may_move_to(&self, HistoryHolder { history, fitness, .. }: &HistoryHolder) -> bool {
        if self.last.is_none() {
            return history.last_index > 0;
        }
        *fitness > ClientFitness::Unfit && !self.is_own(history) && !self.knows_as_older(history)
    }

    /// A majority that has a leader, and lacks an applied entry, runs on older copies of its
    /// directories. Its log will grow past that index with other entries.
    fn has_gone_back(&self, own: &[&HistoryHolder]) -> bool {
        let open = Vec::from_iter(own.iter().copied().filter(|it| it.history.last_index > 0));
        open.iter().all(|it| self.is_beyond(&it.history))
            && open.iter().any(|it| it.fitness > ClientFitness::Unfit)
            && self.is_majority(&open)
    }

    fn is_majority(&self, holders: &[&HistoryHolder]) -> bool {
        let Some(GroupHistory { voters, .. }) = &self.last else { return false };
        // A node may have answered at several addresses.
        let nodes = BTreeSet::from_iter(holders.iter().map(|it| it.node_id));
        2 * voters.keys().filter(|it| nodes.contains(it)).count() > voters.len()
    }

    pub fn is_own(&self, history: &GroupHistory) -> bool {
        self.last.as_ref().is_some_and(|last| last.is_same(history) && !self.has_left(last))
    }

    fn is_beyond(&self, history: &GroupHistory) -> bool {
        self.last.as_ref().is_some_and(|last| last.applied_index > history.last_index)
    }

    fn has_left(&self, history: &GroupHistory) -> bool {
        !self.is_attached && self.left.contains(&(history.generation, history.formation))
    }

    fn leave(&mut self) {
        self.left.extend(self.last.as_ref().map(|last| (last.generation, last.formation)));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use ClientFitness::{Impaired, Ready, Unfit};

    /// The voters 1 to 3, on directories of this age, at this index.
    fn history(formation: u8, created_at: u8, index: Index) -> GroupHistory {
        GroupHistory {
            formation: Uuid([formation; 16]),
            applied_index: index,
            last_index: index,
            voters: BTreeMap::from_iter((1..=3).map(|node_id| (node_id, String::new()))),
            incarnations: Vec::from_iter((0..3).map(|node| Uuid([created_at + node; 16]))),
            ..GroupHistory::default()
        }
    }

    fn holder(node_id: NodeId, history: &GroupHistory, fitness: ClientFitness) -> HistoryHolder {
        let applied_index = if fitness == Unfit { 0 } else { history.applied_index };
        HistoryHolder {
            node_id,
            history: GroupHistory { applied_index, ..history.clone() },
            fitness,
        }
    }

    fn following(history: &GroupHistory) -> SeenHistories {
        let mut seen = SeenHistories::default();
        seen.follow(&[holder(1, history, Ready)]);
        assert!(seen.is_continued_by(history));
        seen
    }

    fn moves(from: &GroupHistory, to: &GroupHistory) -> bool {
        let mut seen = following(from);
        seen.follow(&[holder(1, to, Ready)]);
        assert_eq!(seen.number(), u64::from(seen.is_continued_by(to)));
        seen.is_continued_by(to)
    }

    #[test]
    fn a_client_stays_while_a_majority_of_its_voters_answers_even_without_a_leader() {
        let own = history(1, 10, 50);
        let other = GroupHistory { generation: 9, ..history(2, 20, 5) };
        for (answering, stays) in [([1, 2], true), ([1, 1], false), ([1, 4], false)] {
            let mut seen = following(&own);
            let [first, second] = answering.map(|node_id| holder(node_id, &own, Unfit));
            seen.follow(&[holder(7, &other, Ready), first, second]);
            assert_eq!((seen.is_continued_by(&own), seen.is_continued_by(&other)), (stays, !stays));
        }
    }

    #[test]
    fn a_client_moves_only_to_a_history_that_serves() {
        let own = history(1, 10, 50);
        let other = history(2, 20, 5);
        let mut seen = following(&own);
        seen.follow(&[holder(1, &other, Unfit)]);
        assert!(seen.is_continued_by(&own));
        seen.follow(&[holder(1, &other, Impaired)]);
        assert!(seen.is_continued_by(&other));
    }

    #[test]
    fn a_client_moves_to_a_later_history_and_not_to_an_earlier_one() {
        let first = history(1, 10, 50);
        let restored = history(2, 20, 5);
        let recovered = GroupHistory { recoveries: 1, ..history(3, 8, 40) };
        let created = GroupHistory { generation: 5, ..history(4, 20, 50) };
        let created_again = GroupHistory { generation: 6, ..history(5, 10, 5) };
        for (earlier, later) in
            [(&first, &restored), (&first, &recovered), (&created, &created_again)]
        {
            assert!(moves(earlier, later) && !moves(later, earlier), "{later:?}");
        }
        assert!(moves(&first, &created) && moves(&created, &first), "their order is not known");
    }

    #[test]
    fn a_client_never_returns_to_a_history_that_it_has_left() {
        let first = history(1, 10, 50);
        let second = GroupHistory { generation: 5, ..history(2, 20, 5) };
        let mut seen = following(&first);
        seen.follow(&[holder(1, &second, Ready)]);
        seen.follow(&[holder(1, &first, Ready)]);
        assert!(seen.is_continued_by(&second) && seen.knows_as_older(&first));
    }

    #[test]
    fn a_majority_that_has_gone_back_ends_the_history_and_a_member_that_lags_does_not() {
        let own = history(1, 10, 50);
        let behind = history(1, 10, 30);
        let mut seen = following(&own);
        seen.follow(&[holder(2, &behind, Ready)]);
        seen.follow(&[holder(2, &behind, Unfit), holder(3, &behind, Unfit)]);
        assert!(seen.is_continued_by(&own) && !seen.is_continued_by(&behind));
        for _ in 0..2 {
            seen.follow(&[holder(2, &behind, Ready), holder(3, &behind, Ready)]);
        }
        let regrown = history(1, 10, 90);
        seen.follow(&[holder(2, &regrown, Ready)]);
        assert_eq!((seen.number(), seen.is_continued_by(&regrown)), (1, false));
    }

    #[test]
    fn an_attached_client_follows_its_directory_even_back_but_waits_for_a_member_that_lags() {
        let own = history(2, 20, 50);
        let behind = history(2, 20, 30);
        let older = history(1, 10, 5);
        let mut seen = SeenHistories::new(true);
        for (history, fitness, number, is_served) in [
            (&own, Ready, 0, true),
            (&behind, Impaired, 0, false),
            (&behind, Ready, 1, true),
            (&older, Ready, 2, true),
        ] {
            seen.follow(&[holder(1, history, fitness)]);
            assert_eq!((seen.number(), seen.is_continued_by(history)), (number, is_served));
        }
    }
}
