//! Handles contact between two formations of one group.
//!
//! A second formation comes from initial members that form the group again on empty directories. A
//! replica stops, and keeps its data, when it has proof that its own formation is the wrong one: it
//! has formed that, and the leader of another lists this node under an earlier incarnation.
//!
//! The log records that, so a restart changes nothing. Without proof, only an operator can say
//! which formation counts. While both have a leader, no member of either is ready.
//!
//! A replica of the first formation that has no leader proves no mistake. The second one stays
//! ready if it was meant to replace the first: it has a predecessor, or is a catalog, which begins
//! empty before every restore and creates no group meanwhile. Any other may have lost its data.

use raft::eraftpb::MessageType;

use super::HealthHandler;
use crate::deliberate::{Bug, is_on};
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::membership::MemberRecord;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, NodeId, RaftId};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage, PeerRefusal};
use crate::types::problem::ProblemKind;

/// A warning lasts for this many election timeouts.
const WARNING_ELECTIONS: u64 = 10;

#[derive(Default)]
pub struct FormationConflicts {
    warning: Option<Error>,
    warns_until: Tick,
    /// A replica of the formation that this one has replaced, and until when it is reported.
    survivor: Option<(Error, Tick)>,
}

impl FormationConflicts {
    /// The warning that the group has two histories.
    pub fn warning(&self, now: Tick) -> Option<&Error> {
        if now < self.warns_until { self.warning.as_ref() } else { None }
    }

    pub fn survivor(&self, now: Tick) -> Option<&Error> {
        self.survivor.as_ref().filter(|(_, until)| now < *until).map(|(survivor, _)| survivor)
    }
}

impl<C> HealthHandler<'_, C> {
    /// Handles a message of another formation.
    ///
    /// **Errors**: `WrongIdentity` if it proves that this replica must stop.
    pub fn on_other_formation(&mut self, peer: PeerIdentity, envelope: &Envelope) -> Result<()> {
        self.cx.drop_message("it is of another formation of the group");
        if !self.phase.is_running() {
            return Ok(());
        }
        let node = peer.node_id;
        let is_founder = !self.cx.meta.initial_nodes.is_empty();
        let is_earlier = envelope.to_incarnation.precedes(self.cx.options.incarnation);
        if envelope.raft_type() != Some(MessageType::MsgHeartbeat) {
            if is_founder && is_earlier {
                self.on_survivor(node);
            }
            return Ok(());
        }
        if is_founder && is_earlier && !is_on(Bug::ServeASecondFormation) {
            return Err(self.record_stop(format!(
                "this node has formed the group a second time, on an empty data directory: node \
                 {node} leads the group that an earlier directory of this node belonged to. Writes \
                 that were acknowledged here are not in that group"
            )));
        }
        if self.hears_leader() {
            let message = describe_split_brain(self.cx, node);
            self.cx.refuse_as_addressee(peer, envelope, PeerRefusal::Divergence, &message);
            self.warn_of_other_formation(&message, None);
        }
        Ok(())
    }

    fn on_survivor(&mut self, survivor: NodeId) {
        let message = describe_survivor(self.cx.node_id(), survivor);
        if !self.members.membership().has_predecessor && !self.cx.options.is_catalog {
            return self.warn_of_other_formation(&message, None);
        }
        let clock = self.cx.clock;
        if self.health.conflicts.survivor(clock.now()).is_none() {
            let problem = ProblemKind::InactiveSecondGroup.with(&message);
            tracing::warn!(group = self.cx.group_id(), "{problem}");
        }
        let until = clock.now() + clock.elections(WARNING_ELECTIONS);
        self.health.conflicts.survivor =
            Some((Error::rejected(Code::WrongIdentity, message), until));
    }

    /// The leader `from` has a different entry at `index` than the one that this replica has
    /// committed.
    pub fn on_conflict(&mut self, from: RaftId, index: Index) {
        let Some(MemberRecord { node_id, .. }) = self.members.membership().get(from) else {
            return;
        };
        let message = format!(
            "node {} has committed another entry at index {index} than its leader, node {node_id}",
            self.cx.node_id()
        );
        self.warn_of_other_formation(&message, None);
    }

    /// Raises the warning. It goes to the leader, and from there to all members, once per election
    /// timeout. `told_by` is the member that has passed it on.
    pub fn warn_of_other_formation(&mut self, message: &str, told_by: Option<RaftId>) {
        let clock = self.cx.clock;
        let before = self.health.conflicts.warns_until;
        let until = clock.now() + clock.elections(WARNING_ELECTIONS);
        if until < before + clock.elections(1) {
            return;
        }
        let Some(consensus) = self.phase.consensus() else { return };
        let leads = consensus.leads();
        let leader = consensus.leader();
        self.health.conflicts.warning = Some(Error::rejected(Code::WrongIdentity, message));
        self.health.conflicts.warns_until = until;
        if clock.now() >= before {
            let problem = ProblemKind::SecondGroup.with(message);
            tracing::error!(group = self.cx.group_id(), "{problem}");
        }
        for to in self.members.membership().raft_ids() {
            if to != self.cx.raft_id() && (leads || to == leader && told_by.is_none()) {
                let refusal = PeerRefusal::Divergence;
                let message = message.into();
                self.members.send(self.cx, to, PeerMessage::Refused { refusal, message });
            }
        }
    }

    fn record_stop(&mut self, reason: String) -> Error {
        self.cx.meta.stop_reason.clone_from(&reason);
        self.cx.sync_meta();
        Error::of_problem(Code::WrongIdentity, ProblemKind::Superseded.with(reason))
    }
}

fn describe_survivor(founder: NodeId, survivor: NodeId) -> String {
    format!(
        "the group was formed again on empty data directories, and node {survivor} still has a \
         replica of the earlier formation, which lists an earlier directory of node {founder}"
    )
}

fn describe_split_brain<C>(cx: &Context<C>, other: NodeId) -> String {
    format!(
        "the group runs twice: node {} and node {other} belong to different formations of it, and \
         each has a leader",
        cx.node_id()
    )
}
