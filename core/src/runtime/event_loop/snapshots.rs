//! Starts backups, and receives snapshots. Each transfer has its own connection and background
//! thread.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::super::calls::backup_call::BackupCall;
use super::super::calls::completions::{Call, Callback};
use super::super::calls::saving_state::SavingState;
use super::super::calls::GroupKey;
use super::super::machine::queue::Work;
use super::super::snapshots::progress::{Direction, Progress, Wait};
use super::super::snapshots::receive;
use super::groups::Stage;
use super::EventLoop;
use crate::machine::MachineKind;
use crate::os::stream::Stream;
use crate::replica::Event;
use crate::snapshot::SnapshotPoint;
use crate::types::error::{Code, Error};
use crate::types::ids::Uuid;
use crate::types::message::PeerIdentity;

/// A transfer is aborted when its peer has neither accepted data nor answered a heartbeat for this
/// many election timeouts, after the first. It would hold one of the few threads until its timeout.
pub(super) const SILENT_ELECTIONS_MAX: u32 = 2;

/// How long a sender must have been absent to count as gone. A connection that is merely replaced
/// is back sooner.
const GONE_AFTER: Duration = Duration::from_millis(500);
/// How long the data of a transfer counts as a sign of life.
const MOVED_WITHIN: Duration = Duration::from_millis(2500);

pub(super) const GROUP_STOPPED: &str = "the group has stopped";

impl EventLoop {
    /// Aborts the incoming transfers that wait for a sender which is gone, or has no further use:
    /// the term of its snapshot is over, or it has not even announced one. Called at every tick.
    pub(super) fn check_receptions(&mut self, now: Instant) {
        let election = self.node.options.election_timeout();
        let is_crowded = self.receptions.iter().any(waits_for_thread);
        // On a slow link, the other transfers of a peer may starve its pings.
        let is_moving = |it: &Arc<Progress>| matches!(it.wait(), (wait, since) if wait != Wait::Thread && now < since + MOVED_WITHIN);
        let running = self.receptions.iter().filter_map(Weak::upgrade);
        let sending_peers = Vec::from_iter(running.filter(is_moving).map(|it| it.peer()));
        self.receptions.retain(|progress| {
            let Some(progress) = progress.upgrade() else { return false };
            let (wait, since) = progress.wait();
            // A state that replaces a lost one is of use in any term, if it ends within the log.
            let has_lost_state = |key| {
                matches!(self.groups.get(&key).map(|hosted| &hosted.stage),
                    Some(Stage::Running(replica)) if replica.has_lost_state())
            };
            let is_over = || match progress.group_and_staleness() {
                Some((key, is_stale)) => is_stale && (is_crowded || !has_lost_state(key)),
                None => now >= since + (1 + SILENT_ELECTIONS_MAX) * election,
            };
            if wait == Wait::Peer && now >= since + election && is_over() {
                progress.abort("its sender is silent, and does not lead in this term");
            }
            let is_absent =
                !self.network.hears(progress.peer()) && !sending_peers.contains(&progress.peer());
            let is_gone = progress.absent.measure(is_absent, now) >= GONE_AFTER;
            if wait == Wait::Peer && now >= since + SILENT_ELECTIONS_MAX * election && is_gone {
                progress.abort("its sender is silent on all its connections");
            }
            if progress.is_overtaken() {
                progress.abort("its receiver has been restored from the state of another member");
            }
            if progress
                .group_and_staleness()
                .is_some_and(|(key, _)| !self.groups.contains_key(&key))
            {
                progress.abort(GROUP_STOPPED);
            }
            true
        });
    }

    /// A connection that is shut down still yields what it has buffered, at the rate of the limit.
    pub(super) fn abort_receptions(&self) {
        self.receptions.iter().filter_map(Weak::upgrade).for_each(|it| it.abort(GROUP_STOPPED));
    }

    /// Identifies the state that a group's state machine reaches with the work that it has now.
    pub(super) fn current_point(&mut self, key: GroupKey) -> Option<SnapshotPoint> {
        // The replica assumes that all work it has produced is already in the state machine's
        // queue.
        self.execute_effects();
        let hosted = self.groups.get_mut(&key)?;
        let Stage::Running(replica) = &mut hosted.stage else { return None };
        let (snapshot, index, term, membership) = replica.next_snapshot()?;
        Some(SnapshotPoint { group_id: hosted.queue.group_id, snapshot, index, term, membership })
    }

    /// Continues a backup after its archive has been read.
    pub(super) fn back_up(&mut self, key: GroupKey, mut call: Box<BackupCall>) {
        // The replica assumes that all work it has produced is already in the state machine's
        // queue.
        self.execute_effects();
        // If the group has stopped, the call is dropped, which fails it.
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let no_state = || {
            let message = "this replica has no state yet: wait until the group is ready";
            Err(Error::rejected(Code::Forming, message))
        };
        let replica = match &mut hosted.stage {
            Stage::Running(replica) => replica,
            Stage::Queued | Stage::WaitingForDisk | Stage::Opening => {
                return call.finish(no_state())
            }
            Stage::Failed => return,
        };
        if let Err(error) =
            replica.check_not_diverged().and_then(|()| call.check_formation(&replica.status()))
        {
            return call.finish(Err(error));
        }
        let Some((snapshot, index, term, membership)) = replica.next_snapshot() else {
            return call.finish(no_state());
        };
        let (group_id, kind) = (hosted.queue.group_id, hosted.queue.kind);
        let point = SnapshotPoint { group_id, snapshot, index, term, membership };
        if let Some(result) = call
            .unchanged(
                &point,
                |index| replica.term_of(index),
                |index| replica.are_states_consistent_at(index),
            )
            .transpose()
        {
            return call.finish(result);
        }
        call.set_id(snapshot);
        let backups = self.node.backups.clone();
        if kind == MachineKind::OnDisk {
            let write = Work::task(move |queue| backups.write_state(queue, call, point));
            return hosted.queue.push(write);
        }
        let newest = self.node.snapshots.newest(group_id).ok().flatten();
        match newest.filter(|newest| newest.point.index >= index) {
            // The group started from this backup, and has had no leader yet. A copy would list no
            // members, and could not be restored.
            Some(newest) if newest.point.membership.is_empty() => return call.finish(no_state()),
            Some(_) => return backups.copy_newest(call, kind),
            None => {}
        }
        if let Err(error) = hosted.group.reserve(1, 0) {
            return call.finish(Err(error));
        }
        let callback = Callback::quick(move |taken| match taken {
            Ok(_) => backups.copy_newest(call, kind),
            Err(error) => call.finish(Err(error)),
        });
        let completion = Call::One { callback, bytes: 0 };
        self.step(key, Event::TakeSnapshot { completion });
    }

    /// Asks an on-disk state machine to save its current state, unless that is already saved.
    pub(super) fn save_state(&mut self, key: GroupKey, saving: SavingState) {
        let point = self.current_point(key);
        let Some(hosted) = self.groups.get(&key) else { return };
        if matches!(&hosted.stage, Stage::Running(replica) if !replica.has_open_machine()) {
            return saving.end_too_early();
        }
        let Some(point) = point else { return };
        let newest = self.node.snapshots.newest(point.group_id).ok().flatten();
        let is_saved = newest.is_some_and(|newest| newest.point.index >= point.index);
        if hosted.queue.kind == MachineKind::OnDisk && !is_saved {
            let (snapshots, group) = (self.node.machine_snapshots.clone(), hosted.group.clone());
            hosted
                .queue
                .push(Work::task(move |queue| snapshots.save_state(queue, group, saving, point)));
        }
    }

    /// Receives a snapshot over a connection that a peer opened for it.
    pub(super) fn receive_snapshot(&mut self, peer: PeerIdentity, stream: Box<dyn Stream>) {
        // A silent non-member could otherwise hold one of the few threads until the timeout.
        if !self.groups.values().any(|hosted| receive::may_send(&hosted.group, peer)) {
            return tracing::debug!(
                peer = peer.node_id,
                "refused a snapshot of a node that is not a member"
            );
        }
        let options = self.groups.values().map(|hosted| &hosted.group.options);
        let timeout_ms = options.map(|it| it.snapshot_transfer_timeout_ms).max().unwrap_or(0);
        let stall_max = Duration::from_millis(timeout_ms);
        let transfers = self.node.transfers.clone();
        let progress = transfers.progress(peer.node_id, Direction::In);
        self.receptions.push(Arc::downgrade(&progress));
        let accepted = self.node.background.snapshots_in.run_unless_full(move || {
            receive::receive(&transfers, peer, stream, stall_max, progress);
        });
        if !accepted {
            tracing::warn!(
                peer = peer.node_id,
                "a snapshot was refused: too many are already waiting"
            );
        }
    }

    /// Deletes a received snapshot that its replica did not install. The replica may still keep one
    /// that arrived twice.
    pub(super) fn drop_unused_snapshot(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let is_unused = |snapshot: &mut Uuid| !hosted.stage.keeps_snapshot(*snapshot);
        if let Some(snapshot) = hosted.offered_snapshot.take_if(is_unused) {
            self.drop_snapshot_if_unused(key, snapshot);
        }
    }

    pub(super) fn drop_snapshot_if_unused(&mut self, key: GroupKey, snapshot: Uuid) {
        let Some(hosted) = self.groups.get(&key) else { return };
        let installing = hosted.held.as_ref().and_then(|held| held.unrestored);
        let is_installed = installing.is_some_and(|(installing, _)| installing == snapshot);
        if is_installed || hosted.stage.keeps_snapshot(snapshot) {
            return;
        }
        let node = self.node.clone();
        // Forget it immediately, so that nothing offers it again while it is being deleted.
        node.snapshots.forget(hosted.queue.group_id, snapshot);
        self.node.background.snapshots_saved.run(move || {
            if let Err(error) = node.snapshots.collect() {
                tracing::warn!(%error, "an unneeded snapshot was not deleted");
            }
        });
    }
}

pub(super) fn waits_for_thread(progress: &Weak<Progress>) -> bool {
    progress.upgrade().is_some_and(|progress| progress.wait().0 == Wait::Thread)
}
