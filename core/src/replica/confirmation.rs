//! When a change of the voters is done.
//!
//! A member leaves the joint configuration only when it learns that the entry which ends it is committed. Until then it needs a
//! majority of the old voters too. So the call succeeds, and a removed replica may be stopped, only when a majority of the new voters
//! has the new membership on disk. They tell the leader in their heartbeat responses, and a removed replica when it asks. The leader tells
//! the other members.

use super::core::{Phase, Replica};
use super::removal::Removal;
use crate::deliberate::{is_on, Bug};
use crate::types::ids::{Index, RaftId};

impl<C> Replica<C> {
    /// Every configuration entry up to here is in force on this replica, also after a power cut.
    pub(super) fn configured_index(&self) -> Index {
        match self.persist.is_durable(self.configuration_number) {
            true => self.apply.applying(),
            false => 0,
        }
    }

    /// Whether the voters no longer depend on those from before the entry at `index`, which this replica has applied.
    pub(super) fn is_confirmed(&self, index: Index) -> bool {
        let knows = |raft_id: RaftId| {
            self.report_of(raft_id).is_some_and(|report| report.configured_index >= index)
        };
        let is_confirmed = match &self.phase {
            Phase::Removed(removal) => *removal == Removal::Confirmed,
            _ if self.leads() => self.is_majority_of_others(0, knows),
            _ => self
                .leader_report()
                .is_some_and(|report| report.is_confirmed && report.commit_index >= index),
        };
        is_confirmed || is_on(Bug::SucceedBeforeTheVotersKnow)
    }

    /// The same for the present membership. A leader may have committed entries that it has not applied yet.
    pub(super) fn is_membership_confirmed(&self) -> bool {
        let is_changing =
            self.leads() && self.raft.as_ref().is_some_and(|raft| raft.raft.has_pending_conf());
        let index = self.history.back().map_or(0, |(index, _)| *index);
        !is_changing
            && !self.membership.is_joint()
            && !self.is_removed()
            && self.is_confirmed(index)
    }

    /// Whether a majority of the voters other than `without` is chosen.
    pub(super) fn is_majority_of_others(
        &self,
        without: RaftId,
        is_chosen: impl Fn(RaftId) -> bool,
    ) -> bool {
        let voters =
            || self.membership.voters().map(|voter| voter.raft_id).filter(|id| *id != without);
        voters().filter(|id| is_chosen(*id)).count() > voters().count() / 2
    }
}
