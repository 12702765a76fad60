//! Receives snapshots from peers.

use std::sync::Arc;
use std::time::Duration;

use super::super::calls::closed;
use super::super::calls::group_handle::{GroupHandle, Moved};
use super::super::calls::inbox::Command;
use super::progress::{Direction, Progress, TransferStage, Wait};
use super::rate_limit::LimitedStream;
use super::reuse::save_old_state;
use super::scarcity::Admitted;
use super::transfers::Transfers;
use crate::os::stream::Stream;
use crate::replica::{Event, SnapshotMeta};
use crate::snapshot::{receive_snapshot, Begin, Manifest, SnapshotPoint};
use crate::types::charter::admits;
use crate::types::error::{Code, Error, Result};
use crate::types::message::PeerIdentity;
use crate::types::status::Member;

/// The largest snapshot, in bytes, that is accepted from a peer. In practice the disk sets the
/// limit.
const SNAPSHOT_BYTES_MAX: u64 = 1 << 50;
/// The transport takes 5 s to disconnect a silent node. A sender that is still connected after that
/// waits for its callback.
const SILENT_SENDER_WAIT_MAX: Duration = Duration::from_secs(7);
/// How often a transfer that waits for its turn checks.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Receives one snapshot over `stream`, on a background thread, and offers it to its replica.
pub(in crate::runtime) fn receive(
    transfers: &Transfers,
    peer: PeerIdentity,
    stream: Box<dyn Stream>,
    stall_max: Duration,
    progress: Arc<Progress>,
) {
    let limit = transfers.receive_limit.clone();
    let received = transfers.connections.hold(&*stream).and_then(|_guard| {
        let stream = LimitedStream::new(stream, limit, &transfers.system, progress.clone());
        receive_over(Box::new(stream), transfers, peer, stall_max, &progress)
    });
    let Moved { bytes, total_bytes } = progress.ended(received.as_ref().err());
    if let Err(error) = received {
        transfers.note_failure(Direction::In, &error);
        let peer = peer.node_id;
        tracing::warn!(peer, bytes, total_bytes, %error, "a snapshot was not received");
    }
}

fn receive_over(
    stream: Box<dyn Stream>,
    transfers: &Transfers,
    peer: PeerIdentity,
    stall_max: Duration,
    progress: &Arc<Progress>,
) -> Result<()> {
    let (mut admitted, mut reuses_state, mut received_bytes) = (None, false, 0);
    let accept = |begin: &Begin| {
        let group = accept(transfers, peer, begin)?;
        // A state that ends beyond the log must replace that too.
        let lost_until = group.has_lost_state().then(|| group.status().last_index);
        let others = transfers.incoming.add(begin, progress, |index| Some(index) <= lost_until);
        await_end(transfers, &others, progress, stall_max / 8);
        let place = transfers.scarcity.admit(begin.point.group_id, transfers.reading())?;
        reuses_state = group.options.snapshot_reuse_state;
        // The sender waits meanwhile.
        let check = || accept(transfers, peer, begin).map(drop);
        await_turn(transfers, admitted.insert(place), progress, stall_max / 4, check)?;
        if reuses_state {
            await_old_state(transfers, &group, begin, progress, stall_max / 2)?;
        }
        progress.begin(group, begin);
        Ok(())
    };
    let moved = |bytes| {
        received_bytes = bytes;
        progress.moved(bytes);
    };
    let mut result =
        receive_snapshot(stream, &transfers.store, accept, SNAPSHOT_BYTES_MAX, stall_max, moved);
    if let Some(error) = result.as_mut().err().filter(|it| it.code == Code::NoSpace && reuses_state)
    {
        error.message += " (with `snapshot_reuse_state`, the old state needs room there too)";
    }
    if let Some(admitted) = admitted {
        if result.as_ref().is_err_and(|error| error.code == Code::NoSpace) {
            // A failure only makes the room seem smaller, so that the next attempt comes sooner.
            let _ = transfers.store.collect();
        }
        admitted.end(result.as_ref().err(), received_bytes, transfers.reading());
    }
    let (begin, manifest) = result?;
    let Some(group) = transfers.groups.get(begin.point.group_id) else {
        return transfers.store.remove(begin.point.group_id, manifest.point.snapshot);
    };
    let event = received(peer, &begin, &manifest);
    transfers.inbox.command(Command::Event { key: group.key, event }).map_err(|_| closed())
}

/// The blocks of a transfer become the base of the next one only when it has ended. So this waits
/// for the `others` that are aborted, and for those that may be soon, since their sender is silent.
fn await_end(
    transfers: &Transfers,
    others: &[Arc<Progress>],
    progress: &Progress,
    wait_max: Duration,
) {
    let (system, begun_at) = (&transfers.system, transfers.system.now());
    let is_awaited = |other: &Arc<Progress>| match other.wait() {
        _ if other.stage() == TransferStage::Ended => false,
        _ if other.is_aborted() => system.now() < begun_at + wait_max,
        (Wait::Peer, since) => {
            since < begun_at && system.now() < since + wait_max.min(SILENT_SENDER_WAIT_MAX)
        }
        _ => false,
    };
    while others.iter().any(is_awaited) && !progress.is_aborted() {
        system.sleep(LOOK_EVERY);
    }
}

/// Blocks while the old state is saved. Fails if the sender is gone meanwhile: it would hold this
/// thread, or send the whole state in vain.
fn await_old_state(
    transfers: &Transfers,
    group: &GroupHandle,
    begin: &Begin,
    progress: &Progress,
    wait_max: Duration,
) -> Result<()> {
    let obstacle = || {
        let status = group.status();
        // A replica that lags may not know its leader as a member, and then names none.
        let knows_sender = || group.members().iter().any(|it| it.raft_id == begin.from.raw());
        let why = match progress.check_not_aborted() {
            Err(reason) => reason.to_string(),
            Ok(()) if group.has_lost_state() => return None,
            // It may still be needed to commit, and waits for no save.
            Ok(()) if status.failure.is_some() => return None,
            Ok(()) if status.term > begin.leader_term => "a later term has begun".to_string(),
            Ok(()) if status.leader.is_none() && knows_sender() => {
                "the receiver does not hear the sender as its leader".to_string()
            }
            Ok(()) => return None,
        };
        Some(Error::rejected(Code::Busy, why))
    };
    save_old_state(transfers, group, wait_max, || obstacle().is_none());
    obstacle().map_or(Ok(()), Err)
}

/// Blocks while space is scarce and an earlier transfer runs, unless `check` fails meanwhile.
fn await_turn(
    transfers: &Transfers,
    place: &mut Admitted<'_>,
    progress: &Progress,
    wait_max: Duration,
    check: impl Fn() -> Result<()>,
) -> Result<()> {
    let (system, (wait, _)) = (&transfers.system, progress.wait());
    let end = system.now() + wait_max;
    while !place.has_turn(transfers.reading()) {
        let message = "the receiver has run out of space, and takes one snapshot at a time";
        if system.now() >= end || progress.check_not_aborted().is_err() {
            return Err(Error::rejected(Code::Busy, message));
        }
        if progress.wait().0 != Wait::Thread {
            tracing::info!(peer = progress.peer(), "a snapshot waits for its turn: {message}");
        }
        progress.set_wait(Wait::Thread, system.now());
        system.sleep(LOOK_EVERY);
        check()?;
    }
    progress.set_wait(wait, system.now());
    Ok(())
}

/// Checks whether an announced snapshot is usable here. The error is returned to the sender.
fn accept(transfers: &Transfers, peer: PeerIdentity, begin: &Begin) -> Result<Arc<GroupHandle>> {
    let group_id = begin.point.group_id;
    let Some(group) = transfers.groups.get(group_id) else {
        return Err(Error::rejected(
            Code::GroupNotFound,
            format!("group {group_id} does not run on node {}", transfers.node_id),
        ));
    };
    // Neither its members nor its formation are known yet.
    if group.is_starting() {
        let message = format!("group {group_id} is still starting on node {}", transfers.node_id);
        return Err(Error::rejected(Code::Busy, message));
    }
    if !may_send(&group, peer) {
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
    let is_rival = !status.formation.is_nil() && status.formation != begin.formation;
    if is_rival || !admits(generation, begin.formation) {
        return Err(Error::rejected(
            Code::WrongIdentity,
            format!("group {group_id} has a different formation on node {}", transfers.node_id),
        ));
    }
    Ok(group)
}

/// Whether a peer may send a snapshot of a group. A replica that is new, or lags, may not know its
/// leader as a member yet. Its status names no leader then.
pub(in crate::runtime) fn may_send(group: &GroupHandle, peer: PeerIdentity) -> bool {
    let is_peer =
        |member: &Member| member.node_id == peer.node_id && member.incarnation == peer.incarnation;
    group.members().iter().any(is_peer) || group.status().leader.is_none()
}

fn received<C>(peer: PeerIdentity, begin: &Begin, manifest: &Manifest) -> Event<C> {
    let SnapshotPoint { snapshot, index, term, membership, .. } = manifest.point.clone();
    Event::SnapshotReceived {
        from: begin.from,
        peer,
        term: begin.leader_term,
        snapshot: SnapshotMeta { snapshot, index, term, membership },
    }
}
