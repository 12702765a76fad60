//! How the survivors of a recovery get from the old formation into the new one.
//!
//! The source campaigns only once it has been connected to every other surviving holder. Nodes
//! connect only if both have applied the plan, so no quorum of the old formation is left by then.
//! Until then it is only fenced, and a later plan may choose another source.
//!
//! Any other replica waits like one that is to be added, but keeps its log and its state. It
//! answers the heartbeats of the new leader by asking for the state, which promises nothing. It
//! gives up its own only when that has arrived, so a source that lacks its state, or is lost
//! meanwhile, costs no other copy.

use super::{Members, tombstone};
use crate::log::RecoveredGroup;
use crate::replica::context::Context;
use crate::replica::data::membership::{MemberRecord, Membership};
use crate::replica::data::snapshot::SnapshotMeta;
use crate::types::charter::Site;
use crate::types::error::Result;
use crate::types::ids::{Index, RaftId};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};
use crate::types::report::MemberReport;

/// The index in the request of a member that has no log of the formation.
pub const WITHOUT_LOG: Index = 0;

/// The source is connected to `peer`. Returns whether the new formation begins.
pub fn on_connected<C>(cx: &mut Context<C>, members: &Members, peer: PeerIdentity) -> bool {
    let was_waiting = cx.meta.is_source();
    cx.meta.awaited.retain(|site| site.identity() != peer);
    let begins = was_waiting && cx.meta.awaited.is_empty();
    if begins {
        tracing::info!(
            group = cx.group_id(),
            "all survivors have applied the plan of the recovery"
        );
        cx.meta.enter_successor();
        // This precedes the record of its election.
        cx.sync_meta();
        members.connect(cx);
    }
    begins
}

/// Whom the source waits for, if it does.
pub fn describe_wait<C>(cx: &Context<C>, members: &Members) -> Option<String> {
    let describe = |Site { node_id, address, .. }: &Site| {
        format!("node {node_id} at {address}{}", members.peers().describe_dial_failure(*node_id))
    };
    let awaited = Vec::from_iter(cx.meta.awaited.iter().map(describe)).join(" and ");
    let wait = "the group was recovered on this node, and waits until the plan is applied and";
    cx.meta.is_source().then(|| format!("{wait} the node is started on {awaited}"))
}

/// Has a fenced replica dial its former members. They may not know its address.
///
/// **Errors**: `Corrupted`.
pub fn connect<C>(cx: &mut Context<C>, group: &RecoveredGroup) -> Result<()> {
    if !group.membership.is_empty() {
        let membership = Membership::from_bytes(&group.membership)?;
        Members { membership, ..Members::default() }.connect(cx);
    }
    Ok(())
}

/// Handles a message to a fenced replica that `can_restore` a state. A witness sends its `report`
/// in place of the request.
pub fn on_message<C>(
    cx: &mut Context<C>,
    peer: PeerIdentity,
    envelope: &Envelope,
    can_restore: bool,
    report: MemberReport,
) {
    if envelope.formation != cx.meta.successor || cx.meta.is_source() {
        return cx.drop_message("this replica has left its formation in a recovery");
    }
    let PeerMessage::Heartbeat { term, .. } = envelope.body else { return };
    if !tombstone::refuses(cx, peer, envelope) && can_restore {
        let request = if cx.is_witness() {
            PeerMessage::WakeUp { term, report: Box::new(report) }
        } else {
            PeerMessage::StateWanted { index: WITHOUT_LOG }
        };
        cx.send_as(envelope.formation, envelope.to, (peer, envelope.from), request);
    }
}

/// The raft id under which a fenced replica joins with a snapshot of the successor.
/// `None` unless that names both it, under an id that it has never had, and the sender.
///
/// **Errors**: if this libraft, or this program, is too old for the group.
pub fn raft_id_in<C>(
    cx: &Context<C>,
    snapshot: &SnapshotMeta,
    (peer, from): (PeerIdentity, RaftId),
) -> Result<Option<RaftId>> {
    let Ok(membership) = Membership::from_bytes(&snapshot.membership) else { return Ok(None) };
    if membership.get(from).map(MemberRecord::identity) != Some(peer) {
        return Ok(None);
    }
    membership.check_level(cx.options.feature_level)?;
    membership.check_machine_version(cx.options.group.machine_version)?;
    let forgotten = cx.meta.forgotten.get(&cx.meta.successor).copied().unwrap_or_default();
    let own = membership.of_node(cx.node_id()).rfind(|it| it.incarnation() == cx.meta.incarnation);
    Ok(own.map(MemberRecord::raft_id).filter(|raft_id| *raft_id > forgotten))
}
