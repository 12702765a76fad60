//! A replica that was removed from its group.
//!
//! It serves no calls, and its state machine gets no more entries. But it continues to vote and to
//! acknowledge entries: members that do not know yet that the removal is committed still count it
//! as a voter. Otherwise, in a group of two whose leader removed itself, the other member could
//! never be elected. The replica asks the others until a majority of the voters confirms that it
//! has the removal on disk. Those can elect a leader without it.
//!
//! A voter that was only told of its removal may even campaign, as the last resort: it may have the
//! longest log, and then refuses its vote to all others. As the leader it commits its own removal,
//! and steps down.
//!
//! If the node is added again, the replica returns under its new raft id. Like any member that was
//! away, it keeps its log and its vote, and only needs the entries that it missed.

use std::collections::BTreeSet;

use super::Members;
use super::phase::ReplicaPhase;
use super::roster::{Reports, Roster};
use crate::replica::consensus::InitialRaftState;
use crate::replica::context::Context;
use crate::replica::data::membership::{ConfiguredRole, Membership};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId};
use crate::types::message::{PeerIdentity, PeerMessage, PeerRefusal};
use crate::types::problem::ProblemKind;

/// Whether the others may still need a removed replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Removal {
    /// Only these members are known to have the removal on disk.
    Unconfirmed(BTreeSet<RaftId>),
    Confirmed,
}

impl Default for Removal {
    fn default() -> Removal {
        Removal::Unconfirmed(BTreeSet::new())
    }
}

impl Removal {
    /// The error with which a removed replica answers calls.
    pub fn error<C>(cx: &Context<C>) -> Error {
        let detail = match cx.options.charter {
            Some(_) => "it has moved to another node, and the catalog lists the members",
            None => "it takes part again when its node is added again",
        };
        Error::of_problem(Code::Removed, ProblemKind::Removed.with(detail))
    }

    /// Whether the replica `own` has applied the entry that removes it, or is needed no more.
    pub fn is_certain(&self, membership: &Membership, own: RaftId) -> bool {
        *self == Removal::Confirmed || membership.get(own).is_none()
    }

    /// Adds that the member `from` has the removal of `own` on disk.
    pub fn confirmed_by(self, membership: &Membership, own: RaftId, from: RaftId) -> Removal {
        let Removal::Unconfirmed(mut confirming) = self else { return self };
        // Any node can make up a raft id, so the set grows only by those of members.
        confirming.extend(membership.get(from).map(|member| member.raft_id()));
        // A replica that has missed the whole change does not know the voters, and waits for their
        // leader's confirmation.
        let is_leaving =
            membership.get(own).is_some_and(|own| own.role() == ConfiguredRole::Leaving);
        let knows_voters = is_leaving || membership.is_dead(own);
        if knows_voters && membership.is_majority(|voter| confirming.contains(&voter)) {
            Removal::Confirmed
        } else {
            Removal::Unconfirmed(confirming)
        }
    }
}

/// Takes the replica out of service, or notes a further confirmation. Returns whether it was in
/// service until now.
pub fn remove<C>(
    cx: &mut Context<C>,
    phase: &mut ReplicaPhase,
    members: &Members,
    removal: Removal,
) -> bool {
    let was_running = phase.is_running();
    let Some(consensus) = phase.consensus_mut() else { return false };
    if was_running || removal.is_certain(members.membership(), cx.raft_id()) {
        consensus.step_down();
    }
    if removal == Removal::Confirmed {
        // No member needs this one any more. A leader that adds the node again connects to it.
        cx.outbox.set_peers(Vec::new());
    }
    phase.set_removal(Some(removal));
    cx.record_was_removed(true);
    was_running
}

/// Returns to the group as the member `raft_id`. `applied` is the last entry that raft-rs has
/// handed out.
pub fn rejoin<C>(
    cx: &mut Context<C>,
    phase: &mut ReplicaPhase,
    members: &Members,
    raft_id: RaftId,
    applied: Index,
) -> Result<()> {
    phase.set_removal(None);
    let Some(consensus) = phase.consensus_mut() else { return Ok(()) };
    cx.meta.raft_id = raft_id;
    cx.meta.has_joined = false;
    cx.sync_meta();
    tracing::info!(group = cx.group_id(), raft_id = raft_id.raw(), "added to the group again");
    members.connect(cx);
    let hard_state = consensus.hard_state();
    let membership = members.membership();
    consensus.restart(cx, InitialRaftState { hard_state, applied, membership })
}

/// Whether it is time to [`ask`] all other members. A learner without a leader asks too: it never
/// campaigns, so it would not hear of its removal, or of a recovery, otherwise. So does a replica
/// that has just started, because its leader may sleep.
pub fn is_query_due(roster: &Roster<'_>, removal: Option<&Removal>, has_calls: bool) -> bool {
    let clock = roster.clock;
    match removal {
        Some(Removal::Confirmed) => false,
        Some(Removal::Unconfirmed(_)) if has_calls => clock.now() % clock.heartbeat_ticks() == 0,
        Some(Removal::Unconfirmed(_)) => clock.is_election_tick(),
        None if roster.hears_leader() => false,
        // The question has the term, which must be durable.
        None if clock.now() == 1 && roster.consensus.is_fully_persisted() => {
            !roster.consensus.is_campaigning()
        }
        None => clock.is_election_tick() && !roster.consensus.is_voter(),
    }
}

pub fn ask_all<C>(cx: &mut Context<C>, reports: &Reports<'_>) {
    // A new member knows no other until it has its first snapshot.
    let contacts = reports.members.contacts.iter().map(|(raft_id, _)| *raft_id);
    let known = reports.membership().raft_ids().chain(contacts);
    for to in known.filter(|id| *id != reports.own_id) {
        ask(cx, reports, to);
    }
}

/// Asks a member whether this replica was removed. One that knows of the removal refuses the
/// `WakeUp`. Its only effect on others is to wake them.
pub fn ask<C>(cx: &mut Context<C>, reports: &Reports<'_>, to: RaftId) {
    let term = reports.consensus.term();
    let report = Box::new(reports.own.clone());
    reports.members.send(cx, to, PeerMessage::WakeUp { term, report });
}

/// Tells the replica `from` that it was removed, unless a power cut could still undo that here.
/// `own` is the removal of this replica, which is a later one.
pub fn confirm<C>(
    cx: &mut Context<C>,
    reports: &Reports<'_>,
    own: Option<&Removal>,
    peer: PeerIdentity,
    from: RaftId,
) {
    if !reports.members.is_durable(&cx.outbox) {
        return;
    }
    cx.refuse(peer, from, PeerRefusal::Removed, "this replica was removed from the group");
    if reports.is_membership_confirmed(own) || own == Some(&Removal::Confirmed) {
        cx.refuse(
            peer,
            from,
            PeerRefusal::NoLongerNeeded,
            "the group no longer needs this replica",
        );
    }
}
