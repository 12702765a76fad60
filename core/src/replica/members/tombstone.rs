//! The tombstone of a group that was forgotten on this node.
//!
//! Other members may rely on the node's earlier votes and entries, for example those that have not
//! learned of its removal yet. The data directory keeps its incarnation, so they would mistake an
//! empty replica for the old one. A tombstone prevents that: it lists the raft ids that the node
//! must never use again, and keeps the node from forming the group again.
//!
//! A leader that still lists such a raft id is notified. It marks the member as lost, and takes the
//! node back like an emptied one: see `returning.rs`.

use bytes::Bytes;
use raft::eraftpb::MessageType;

use crate::deliberate::{Bug, is_on};
use crate::log::{HardState, RecoveredGroup};
use crate::replica::context::Context;
use crate::replica::data::meta::Meta;
use crate::types::charter::UndeletedState;
use crate::types::error::Result;
use crate::types::ids::Uuid;
use crate::types::message::{Envelope, PeerIdentity, PeerRefusal};

/// The meta record that must remain when a group is forgotten. `None` if the group never formed on
/// this node: it has neither voted nor acknowledged anything then.
///
/// **Errors**: `Corrupted`.
pub fn tombstone(group: &RecoveredGroup) -> Result<Option<Bytes>> {
    if group.meta.is_empty() {
        return Ok(None);
    }
    let meta = Meta::from_bytes(&group.meta)?;
    let is_unformed = meta.formation.is_nil() && group.hard_state == HardState::default();
    if is_unformed && meta.forgotten.is_empty() || is_on(Bug::ForgetWithoutATombstone) {
        return Ok(None);
    }
    let mut forgotten = meta.forgotten;
    let raft_id = forgotten.entry(meta.formation).or_default();
    *raft_id = meta.raft_id.max(*raft_id);
    let Meta { generation, incarnation, .. } = meta;
    // The id of a catalog that is forgotten may become that of any group.
    let catalog = if generation == 0 { 0 } else { meta.catalog };
    Ok(Some(Meta { forgotten, generation, catalog, ..Meta::new(incarnation) }.to_bytes()))
}

/// A `tombstone`, or the lack of one, that records whose state the program has yet to delete.
/// `None` if nothing is left to record.
///
/// **Errors**: `Corrupted`.
pub fn with_undeleted_state(
    tombstone: Option<&[u8]>,
    incarnation: Uuid,
    undeleted_state: Option<UndeletedState>,
) -> Result<Option<Bytes>> {
    let meta = tombstone.map_or(Ok(Meta::new(incarnation)), Meta::from_bytes)?;
    let meta = Meta { undeleted_state, ..meta };
    Ok(meta.is_tombstone().then(|| meta.to_bytes()))
}

/// A `tombstone` that records that the catalog has deleted its generation on all nodes. A recovery
/// then does not bring it back from a replica that has missed that.
///
/// **Errors**: `Corrupted`.
pub fn with_deletion(tombstone: &[u8]) -> Result<Bytes> {
    Ok(Meta { was_deleted: true, ..Meta::from_bytes(tombstone)? }.to_bytes())
}

/// The state that the program has yet to delete. The log is then only a tombstone.
pub fn undeleted_state(group: &RecoveredGroup) -> Option<UndeletedState> {
    Meta::from_bytes(&group.meta).ok()?.undeleted_state
}

/// Whether a tombstone is all that the log holds of a group.
pub fn is_tombstone(group: &RecoveredGroup) -> bool {
    Meta::from_bytes(&group.meta).is_ok_and(|meta| meta.is_tombstone())
}

/// Whether the group was forgotten, and its log has been empty since. Its stored snapshots then
/// belong to the forgotten history.
pub fn has_forgotten(group: &RecoveredGroup) -> bool {
    group.last_index == 0
        && Meta::from_bytes(&group.meta).is_ok_and(|meta| !meta.forgotten.is_empty())
}

/// Whether a message is addressed to a member that this node has forgotten. If so, a heartbeat is
/// answered with a refusal.
pub(super) fn refuses<C>(cx: &mut Context<C>, peer: PeerIdentity, envelope: &Envelope) -> bool {
    let last_raft_id = cx.meta.forgotten.get(&envelope.formation);
    let is_forgotten = last_raft_id.is_some_and(|last| envelope.to <= *last);
    if is_forgotten && envelope.raft_type() == Some(MessageType::MsgHeartbeat) {
        let reason = "the group was forgotten on this node";
        cx.refuse_as_addressee(peer, envelope, PeerRefusal::Forgotten, reason);
    }
    is_forgotten
}
