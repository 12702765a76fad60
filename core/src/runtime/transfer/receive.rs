//! Receives snapshots from peers.

use std::sync::Arc;
use std::time::Duration;

use super::admission::TransferPermit;
use super::progress::{Direction, TransferProgress, TransferStage, TransferSubject};
use super::registry::TransferRegistry;
use super::reuse::save_old_state;
use crate::replica::{ReplicaEvent, SnapshotMeta};
use crate::runtime::calls::closed;
use crate::runtime::calls::group_handle::{GroupHandle, TransferredBytes};
use crate::runtime::calls::inbox::LoopCommand;
use crate::runtime::supervisor::{Job, POLL_INTERVAL};
use crate::snapshot::{Begin, FramedStream, Manifest, Pace, SnapshotPoint, receive_snapshot};
use crate::types::charter::admits;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::NodeId;
use crate::types::message::PeerIdentity;
use crate::types::status::Member;

/// The largest snapshot, in bytes, that is accepted from a peer. In practice the disk sets the
/// limit.
const SNAPSHOT_BYTES_MAX: u64 = 1 << 50;

/// Receives one snapshot, on a background thread, and offers it to its replica.
pub fn receive(
    job: &Job,
    transfers: &TransferRegistry,
    framed: FramedStream,
    progress: &TransferProgress,
) {
    progress.run_as(job);
    let failure = receive_over(framed, transfers, progress).err();
    let transferred = progress.end(failure.as_ref());
    let Some(error) = failure else { return };
    transfers.note_failure(Direction::In, &error);
    let peer = progress.peer().node_id;
    let TransferredBytes { bytes, total_bytes } = transferred.unwrap_or_default();
    tracing::warn!(peer, bytes, total_bytes, %error, "a snapshot was not received");
    // A lost connection shows in the health as such, and the sender reports its own errors.
    let is_local = matches!(
        error.code,
        Code::NoSpace | Code::Io | Code::PermissionDenied | Code::ResourceExhausted
    );
    if !is_local || transferred.is_none() && error.code != Code::NoSpace {
        return;
    }
    if let Some(TransferSubject { group, begin }) = progress.subject() {
        let event = ReplicaEvent::SnapshotNotStored { index: begin.point.index, error };
        // A closing node needs no warning.
        let _ = transfers.inbox.command(LoopCommand::Event { key: group.key, event });
    }
}

fn receive_over(
    framed: FramedStream,
    transfers: &TransferRegistry,
    progress: &TransferProgress,
) -> Result<()> {
    let peer = progress.peer();
    let node_id = transfers.node_id;
    let mut held_permit = None;
    let mut reuses_state = false;
    let mut received_bytes = 0;
    let accept = |begin: &Begin| {
        let group_id = begin.point.group_id;
        let Some(group) = transfers.groups.get(group_id) else {
            let message = format!("group {group_id} does not run on node {node_id}");
            return Err(Error::rejected(Code::GroupNotFound, message));
        };
        check_usable(node_id, &group, peer, begin)?;
        let replaced = transfers.replace_incoming(progress, group.clone(), begin)?;
        await_end(transfers, &replaced, progress)?;
        let needed_bytes = transfers.admission.needed_bytes(begin, transfers.system.now());
        transfers.store.check_room(needed_bytes)?;
        let permit = transfers.admission.admit(group_id, transfers.space_sample())?;
        await_turn(transfers, held_permit.insert(permit), progress)?;
        reuses_state = group.options.snapshot_reuse_state;
        if reuses_state {
            let wait_max = Duration::from_millis(group.options.snapshot_transfer_timeout_ms / 2);
            save_old_state(transfers, &group, wait_max, || progress.proceed().is_ok());
            progress.proceed()?;
        }
        progress.begin_reports();
        Ok(group.machine_kind)
    };
    let transferred = |bytes| {
        received_bytes = bytes;
        progress.moved(bytes);
    };
    let mut result =
        receive_snapshot(framed, &transfers.store, accept, SNAPSHOT_BYTES_MAX, transferred);
    if let Some(error) = result.as_mut().err().filter(|it| it.code == Code::NoSpace && reuses_state)
    {
        error.message += " (with `snapshot_reuse_state`, the old state needs room there too)";
    }
    if let Some(held_permit) = held_permit {
        if result.as_ref().is_err_and(|error| error.code == Code::NoSpace) {
            // A failure only makes the room seem smaller, so that the next attempt comes sooner.
            let _ = transfers.store.collect();
        }
        held_permit.end(result.as_ref().err(), received_bytes, transfers.space_sample());
    }
    if let Some(TransferSubject { begin, .. }) = progress.subject() {
        let needed_bytes = transfers.store.take_need(begin.point.group_id);
        if let (Some(bytes), Err(Error { code: Code::NoSpace, .. })) = (needed_bytes, &result) {
            transfers.admission.note_need(begin, bytes, transfers.system.now());
        }
    }
    let (begin, manifest) = result?;
    let Some(group) = transfers.groups.get(begin.point.group_id) else {
        return transfers.store.remove(begin.point.group_id, manifest.point.snapshot);
    };
    let event = received(peer, &begin, &manifest);
    transfers.inbox.command(LoopCommand::Event { key: group.key, event }).map_err(|_| closed())
}

/// The blocks of a transfer become the base of the next one only when it has ended. One that hangs
/// may never end, so the wait is limited.
fn await_end(
    transfers: &TransferRegistry,
    replaced: &[Arc<TransferProgress>],
    progress: &TransferProgress,
) -> Result<()> {
    let end = transfers.system.now() + transfers.silence_max();
    let runs = |other: &Arc<TransferProgress>| other.stage() != TransferStage::Ended;
    while replaced.iter().any(runs) && transfers.system.now() < end {
        progress.proceed()?;
        transfers.system.sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Blocks while space is scarce and an earlier transfer runs.
fn await_turn(
    transfers: &TransferRegistry,
    permit: &mut TransferPermit<'_>,
    progress: &TransferProgress,
) -> Result<()> {
    if !permit.has_turn(transfers.space_sample()) {
        let peer = progress.peer().node_id;
        tracing::info!(peer, "a snapshot waits for its turn: the receiver has run out of space");
    }
    while !permit.has_turn(transfers.space_sample()) {
        progress.proceed()?;
        transfers.system.sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Checks whether the replica could use a snapshot now: before that is sent, and at every tick of
/// its transfer. The sender gets the error.
pub(super) fn check_usable(
    node_id: NodeId,
    group: &GroupHandle,
    peer: PeerIdentity,
    begin: &Begin,
) -> Result<()> {
    let group_id = begin.point.group_id;
    let busy = |why: &str| {
        Err(Error::rejected(Code::Busy, format!("group {group_id} {why} on node {node_id}")))
    };
    if group.options.witness {
        let message = format!("node {node_id} is a witness of group {group_id}, and has no state");
        return Err(Error::rejected(Code::Unsupported, message));
    }
    // Neither its members nor its formation are known yet.
    if group.is_starting() {
        return busy("is still starting");
    }
    if !may_send(group, peer) {
        let message = format!("node {} is not a member of group {group_id}", peer.node_id);
        return Err(Error::rejected(Code::UnknownMember, message));
    }
    // A state machine that fails at an entry does so after every restart. If the group has
    // advanced, only a snapshot gets it past that entry. A removed replica may still be needed to
    // commit.
    let is_final = |error: &Error| !matches!(error.code, Code::ApplyFailed | Code::Removed);
    if let Some(error) = group.check_in_service().err().filter(is_final) {
        return Err(error);
    }
    let status = group.status();
    let generation = group.charter.as_ref().map_or(0, |charter| charter.generation);
    let is_other_formation = !status.formation.is_nil() && status.formation != begin.formation;
    if is_other_formation || !admits(generation, begin.formation) {
        return Err(Error::rejected(
            Code::WrongIdentity,
            format!("group {group_id} has a different formation on node {node_id}"),
        ));
    }
    if group.is_restoring() {
        return busy("is restoring an earlier snapshot");
    }
    // Raft ignores a snapshot of an earlier term, but it can still replace a lost state.
    if status.term > begin.leader_term && !group.has_lost_state() {
        return busy("has reached a later term");
    }
    Ok(())
}

/// Whether a peer may send a snapshot of a group. A replica that is new, or lags, may not know its
/// leader as a member yet. Its status names no leader then.
pub fn may_send(group: &GroupHandle, peer: PeerIdentity) -> bool {
    let is_peer =
        |member: &Member| member.node_id == peer.node_id && member.incarnation == peer.incarnation;
    group.members().iter().any(is_peer) || group.status().leader.is_none()
}

fn received<C>(peer: PeerIdentity, begin: &Begin, manifest: &Manifest) -> ReplicaEvent<C> {
    let SnapshotPoint { snapshot, index, term, membership, .. } = manifest.point.clone();
    ReplicaEvent::SnapshotReceived {
        from: begin.from,
        peer,
        term: begin.leader_term,
        snapshot: SnapshotMeta { snapshot, index, term, membership },
    }
}
