//! When a change of the voters may begin, and how long it waits for that.
//!
//! Raft makes any change safe for the log. But a group stops for good if most of its new voters are away, and a program loses its
//! data if it deletes a removed replica while the new ones only have the log. So every new voter, and a majority of the future
//! voters, must be *ready*: it has answered a heartbeat since the change was requested, its log has caught up, and its state
//! machine has applied everything that the log held at that moment.

use super::core::Replica;
use super::membership::{ConfiguredRole, Member, Membership};
use super::report::Ailment;
use crate::deliberate::{is_on, Bug};
use crate::types::ids::{Index, RaftId};

/// What the members must have reached for one change.
#[derive(Clone, Copy, Debug)]
pub struct Readiness {
    /// The end of the log when the change was requested.
    index: Index,
    /// How many heartbeat responses had arrived by then.
    reports: u64,
    /// The smallest backlog of the new voters so far, in entries.
    backlog_min: u64,
}

/// What the new voters of a change have achieved in a tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    None,
    /// One of them receives or restores a snapshot. That has timeouts of its own.
    Transferring,
    /// They are closer to being ready than ever before.
    Gained,
}

impl<C> Replica<C> {
    /// For a change that is requested now.
    pub(super) fn readiness(&self) -> Readiness {
        let reports = self.peer_health.reports();
        Readiness { index: self.last_index(), reports, backlog_min: u64::MAX }
    }

    /// Why the change to `next` may not begin yet, as text for people. A change that keeps the voters always may.
    pub(super) fn obstacle(&self, readiness: &Readiness, next: &Membership) -> Option<String> {
        let ids = |voter: &Member| voter.raft_id;
        if next.voters().map(ids).eq(self.membership.voters().map(ids))
            || is_on(Bug::CountVotersThatAreAway)
        {
            return None;
        }
        let why_not = |voter: &Member| self.why_not_ready(readiness, voter);
        if let Some(why) = self.new_voters(next).find_map(why_not) {
            return Some(why);
        }
        let unready: Vec<String> = next.voters().filter_map(why_not).collect();
        let voters = next.voters().count();
        let needed = voters / 2 + 1;
        (voters - unready.len() < needed).then(|| {
            format!(
                "{needed} of the {voters} voters that the group would have must be ready, but {}: repair or remove such a member \
                 first, or force the change",
                unready.join(", and ")
            )
        })
    }

    fn why_not_ready(&self, readiness: &Readiness, member: &Member) -> Option<String> {
        let Member { raft_id, node_id, .. } = member;
        if !self.has_reported(*raft_id, readiness) {
            let is_connected = self.peer_health.dial_failure(*node_id).is_none();
            let advice = if is_connected { ": `raftctl health` on that node says why" } else { "" };
            return Some(format!("{}{advice}", self.describe_silence(member)));
        }
        let is_unready = |ailment: &Ailment| {
            matches!(ailment, Ailment::Stopping | Ailment::LogFull | Ailment::DiskHangs)
                || ailment.lacks_state() && !is_on(Bug::PromoteAVoterWithoutState)
        };
        if let Some(ailment) = self.ailment_of(*raft_id).filter(is_unready) {
            return Some(format!("node {node_id} {}", ailment.words()));
        }
        if !self.is_in_step(*raft_id) {
            let (matched, last) = (self.matched(*raft_id), self.last_index());
            return Some(format!(
                "node {node_id} has the log up to index {matched} of {last} only"
            ));
        }
        let (applied, index) = (self.applied_by(*raft_id), readiness.index);
        (applied < index && !is_on(Bug::PromoteAVoterWithoutState)).then(|| {
            format!(
                "the state machine of node {node_id} has applied index {applied} of {index} only"
            )
        })
    }

    /// Whether a member has answered a heartbeat since the change was requested, and still answers.
    fn has_reported(&self, raft_id: RaftId, readiness: &Readiness) -> bool {
        let is_new =
            self.peer_health.get(raft_id).is_some_and(|peer| peer.report > readiness.reports);
        raft_id == self.meta.raft_id || is_new && self.report_of(raft_id).is_some()
    }

    /// Only new voters make progress. The logs of the others grow with every write, which brings the change no closer.
    pub(super) fn progress(&self, readiness: &mut Readiness, next: &Membership) -> Progress {
        let new_voters = || self.new_voters(next).map(|voter| voter.raft_id);
        let backlog = |raft_id| {
            let unreceived = self.last_index().saturating_sub(self.matched(raft_id));
            let unapplied = readiness.index.saturating_sub(self.applied_by(raft_id));
            unapplied + if self.has_caught_up(raft_id) { 0 } else { unreceived }
        };
        let backlog = new_voters().map(backlog).fold(0, u64::saturating_add);
        if new_voters().any(|raft_id| self.answers(raft_id) && self.gets_state(raft_id)) {
            // The log grows meanwhile. Catching up with that will be progress.
            readiness.backlog_min = backlog;
            return Progress::Transferring;
        }
        let before = readiness.backlog_min;
        readiness.backlog_min = before.min(backlog);
        match backlog < before && before != u64::MAX || is_on(Bug::ExtendTheTimeoutOfAnyChange) {
            true => Progress::Gained,
            false => Progress::None,
        }
    }

    /// Whether a snapshot for a member is being taken, sent or restored.
    fn gets_state(&self, raft_id: RaftId) -> bool {
        let awaits_snapshot = self.matched(raft_id) == 0 && self.snapshots.is_taking();
        awaits_snapshot
            || self.snapshots.sending.contains(&raft_id)
            || self.ailment_of(raft_id) == Some(Ailment::Restoring)
    }

    fn new_voters<'a>(&'a self, next: &'a Membership) -> impl Iterator<Item = &'a Member> {
        next.voters().filter(|voter| !self.is_voter(voter.raft_id))
    }

    fn is_voter(&self, raft_id: RaftId) -> bool {
        self.membership.get(raft_id).is_some_and(|member| member.role() == ConfiguredRole::Voter)
    }

    fn last_index(&self) -> Index {
        self.raft.as_ref().map_or(0, |raft| raft.raft.raft_log.last_index())
    }

    fn matched(&self, raft_id: RaftId) -> Index {
        let progress = self.raft.as_ref().and_then(|raft| raft.raft.prs().get(raft_id));
        progress.map_or(0, |progress| progress.matched)
    }

    fn applied_by(&self, raft_id: RaftId) -> Index {
        match self.peer_health.get(raft_id) {
            _ if raft_id == self.meta.raft_id => self.apply.applied(),
            peer => peer.map_or(0, |peer| peer.reported.applied_index),
        }
    }
}
