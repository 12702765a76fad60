//! Handles contact between two formations of one group.
//!
//! A second formation comes from a recovery, or from initial members that form the group
//! again on empty directories. A replica stops, and keeps its data, when it has proof that its own
//! formation is the wrong one:
//!
//! - the leader of another formation lists this node under an earlier incarnation, and this replica
//!   has formed its own; or
//! - another formation has succeeded this one by a recovery, and this one has had no leader
//!   recently, nor since the two met.
//!
//! The log records that, so a restart changes nothing. Without proof, only an operator can say
//! which formation counts. While both have a leader, all their members have a warning. So do those
//! of a second formation while a replica of the first one runs without a leader. That proves no
//! mistake, since the second one may have been restored from a backup.

use raft::eraftpb::MessageType;

use super::HealthHandler;
use crate::deliberate::{is_on, Bug};
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::membership::Member;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, NodeId, RaftId};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage, Refusal};
use crate::types::problem::ProblemKind;

/// A formation that has had a leader within this many election timeouts is alive. A warning lasts
/// equally long.
const RECENT_ELECTIONS: u64 = 10;

/// The grounds for a warning.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rivalry {
    /// Some replica has another history. A recovery stops this formation as usual.
    #[default]
    Divergence,
    /// Two formations have a leader. This one does not stop for the other's recovery.
    SplitBrain,
}

impl Rivalry {
    /// The refusal with which members pass the warning on.
    fn refusal(self) -> Refusal {
        match self {
            Rivalry::Divergence => Refusal::Divergence,
            Rivalry::SplitBrain => Refusal::SplitBrain,
        }
    }
}

#[derive(Default)]
pub struct Rivals {
    /// The last tick at which this replica led, or had recently heard from its leader.
    leader_seen_at: Option<Tick>,
    warning: Option<Error>,
    warns_until: Tick,
    rivalry: Rivalry,
}

impl Rivals {
    /// The warning that the group has two histories.
    pub fn warning(&self, now: Tick) -> Option<&Error> {
        self.warning.as_ref().filter(|_| now < self.warns_until)
    }

    /// The leader was alive for this many more ticks, while the replica slept.
    pub fn credit_leader(&mut self, ticks: u64) {
        self.leader_seen_at = self.leader_seen_at.map(|at| at + ticks);
    }
}

impl<C> HealthHandler<'_, C> {
    /// Notes whether this formation has a leader. Called at every tick.
    pub fn note_leader(&mut self) {
        if !self.hears_leader() {
            return;
        }
        let (rivals, clock) = (&mut self.health.rivals, self.cx.clock);
        rivals.leader_seen_at = Some(clock.now());
        let split_ends = if rivals.rivalry == Rivalry::SplitBrain { rivals.warns_until } else { 0 };
        if clock.now() > split_ends.max(clock.elections(RECENT_ELECTIONS)) {
            self.set_contested(false);
        }
    }

    fn had_leader_recently(&mut self) -> bool {
        self.note_leader();
        let clock = self.cx.clock;
        let is_recent = |at| clock.since(at) <= clock.elections(RECENT_ELECTIONS);
        let seen_at = self.health.rivals.leader_seen_at;
        seen_at.is_some_and(|at| is_recent(at) || is_on(Bug::TakeAnyPastLeaderForLife))
    }

    /// Handles a message of another formation.
    ///
    /// **Errors**: `WrongIdentity` if it proves that this replica must stop.
    pub fn on_rival(&mut self, peer: PeerIdentity, envelope: &Envelope) -> Result<()> {
        if self.cx.meta.former_formations.contains(&envelope.formation) {
            let reason = "the group was recovered without this member";
            self.cx.refuse_as_addressee(peer, envelope, Refusal::RecoveredWithout, reason);
        } else {
            self.cx.drop_message("it is of another formation of the group");
        }
        if !self.phase.is_running() {
            return Ok(());
        }
        let (node, is_founder) = (peer.node_id, !self.cx.meta.initial_nodes.is_empty());
        let is_earlier = envelope.to_incarnation.precedes(self.cx.options.incarnation);
        if envelope.raft_type() != Some(MessageType::MsgHeartbeat) {
            if is_founder && is_earlier {
                let message = describe_survivor(self.cx.node_id(), node);
                self.warn_of_rival(Rivalry::Divergence, &message, None);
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
        if self.had_leader_recently() {
            let message = describe_split_brain(self.cx, node);
            self.cx.refuse_as_addressee(peer, envelope, Refusal::SplitBrain, &message);
            self.warn_of_rival(Rivalry::SplitBrain, &message, None);
        }
        Ok(())
    }

    /// A member says that the group was recovered without this one. That stops the members that
    /// come back. But if a node of a live group was recovered by mistake, the others continue.
    ///
    /// **Errors**: `WrongIdentity` if this replica must stop.
    pub fn on_recovered_without(&mut self, node: NodeId) -> Result<()> {
        if self.had_leader_recently() && !is_on(Bug::StopForAMistakenRecovery) {
            let message = describe_split_brain(self.cx, node);
            self.warn_of_rival(Rivalry::SplitBrain, &message, None);
            return Ok(());
        }
        if self.cx.meta.is_contested {
            // This formation continued after the recovery, and may have acknowledged writes.
            return Ok(());
        }
        Err(self.record_stop(format!(
            "the group was recovered without this member, on node {node}. This member may hold \
             entries that the group lacks"
        )))
    }

    /// The leader `from` has a different entry at `index` than the one that this replica has
    /// committed.
    pub fn on_conflict(&mut self, from: RaftId, index: Index) {
        let Some(Member { node_id, .. }) = self.members.membership().get(from) else { return };
        let message = format!(
            "node {} has committed another entry at index {index} than its leader, node {node_id}",
            self.cx.node_id()
        );
        self.warn_of_rival(Rivalry::Divergence, &message, None);
    }

    /// Raises the warning. It goes to the leader, and from there to all members, once per election
    /// timeout. `told_by` is the member that has passed it on. A split brain outranks a divergence.
    pub fn warn_of_rival(&mut self, rivalry: Rivalry, message: &str, told_by: Option<RaftId>) {
        let (clock, rivals) = (self.cx.clock, &self.health.rivals);
        if rivalry < rivals.rivalry && clock.now() < rivals.warns_until {
            return;
        }
        let before = if rivalry == rivals.rivalry { rivals.warns_until } else { 0 };
        let (until, was_raised) =
            (clock.now() + clock.elections(RECENT_ELECTIONS), clock.now() < before);
        let Some(quorum) =
            self.diagnosis().quorum().filter(|_| until >= before + clock.elections(1))
        else {
            return;
        };
        let (leads, leader) = (quorum.roster.leads(), quorum.roster.consensus.leader());
        // A leader that has just lost its majority does not count.
        let is_led =
            quorum.roster.hears_leader() && (!leads || quorum.spare_voters(None).is_some());
        self.health.rivals.warning = Some(Error::rejected(Code::WrongIdentity, message));
        (self.health.rivals.warns_until, self.health.rivals.rivalry) = (until, rivalry);
        if !was_raised {
            let problem = ProblemKind::SecondGroup.with(message);
            tracing::error!(group = self.cx.group_id(), "{problem}");
        } else if is_led && rivalry == Rivalry::SplitBrain {
            self.set_contested(true);
        }
        for to in self.members.membership().raft_ids() {
            if to != self.cx.raft_id() && (leads || to == leader && told_by.is_none()) {
                let warning =
                    PeerMessage::Refused { refusal: rivalry.refusal(), message: message.into() };
                self.members.send(self.cx, to, warning);
            }
        }
    }

    fn set_contested(&mut self, is_contested: bool) {
        if std::mem::replace(&mut self.cx.meta.is_contested, is_contested) != is_contested {
            self.cx.sync_meta();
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
         each has a leader, or had one seconds ago",
        cx.node_id()
    )
}
