//! Executes the effects of replicas: records go to the log, messages to peers, work to state
//! machines, and completions to the program.

use super::EventLoop;
use crate::directory::Mark;
use crate::log::FinishedBarrier;
use crate::replica::{Effects, MachineWork, Replica, SnapshotMeta};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::completions::Call;
use crate::runtime::calls::inbox::MachineAnswer;
use crate::runtime::event_loop::snapshots::{self, delete_if_unused};
use crate::runtime::machine::queue::QueuedWork;
use crate::runtime::snapshots::restore::RestoreSource;
use crate::snapshot::StatePoint;
use crate::types::ids::Index;

impl EventLoop {
    /// Drains every replica that was stepped, until none has effects.
    pub(super) fn execute_effects(&mut self) {
        if !self.groups.has_stepped() {
            return;
        }
        let mut effects = self.input.effects.take().unwrap_or_default();
        while let Some(key) = self.groups.drain_next(&mut effects) {
            self.execute(key, &mut effects);
        }
        self.input.effects = Some(effects);
    }

    pub(super) fn execute(&mut self, key: GroupKey, effects: &mut Effects<Call>) {
        let Some(hosted) = self.groups.get_mut(key) else { return };
        self.space.count_queued(key, hosted.replica().map_or(0, |it| it.queued_bytes()));
        self.disk.append(hosted, effects);
        if let Some(snapshot) = hosted.take_refused() {
            delete_if_unused(&self.node, hosted, snapshot);
        }
        if let Some(fetch) = effects.fetch.take() {
            snapshots::fetch(&self.node, hosted, fetch);
        }
        self.peers.send(&mut self.groups, key, &mut effects.messages);
        for work in effects.work.drain(..) {
            self.submit_to_machine(key, work);
        }
        self.groups.complete_all(key, effects);
        for range in effects.reads.drain(..) {
            self.read_entries(key, range);
        }
        for order in effects.send_snapshots.drain(..) {
            self.transfer_scheduler.send(&self.groups, key, order, None);
        }
        if let Some(peers) = effects.peers.take()
            && let Some(hosted) = self.groups.get_mut(key)
        {
            hosted.set_peers(self.peers.replace_listing(hosted.peers(), &peers));
        }
        for group_event in effects.group_events.drain(..) {
            self.groups.group_event(key, group_event);
        }
        self.groups.publish(key);
        self.groups.time_commit(key);
    }

    fn submit_to_machine(&mut self, key: GroupKey, work: MachineWork) {
        let Some(hosted) = self.groups.get_mut(key) else { return };
        let snapshots = self.node.machine_snapshots();
        match work {
            MachineWork::Apply(work) => self.perform_or_queue(key, QueuedWork::Apply(work)),
            MachineWork::Evaluate { batch } => {
                self.perform_or_queue(key, QueuedWork::Evaluate(batch));
            }
            MachineWork::TakeSnapshot { snapshot, index, term, membership, keys } => {
                let snapshots = snapshots.clone();
                let meta = SnapshotMeta { snapshot, index, term, membership };
                let point = StatePoint::new(hosted.id(), meta, keys);
                hosted.queue().push(QueuedWork::task(move |queue| snapshots.take(queue, point)));
            }
            MachineWork::HashState { .. } => {
                let snapshots = snapshots.clone();
                hosted.queue().push(QueuedWork::task(move |queue| snapshots.hash_state(queue)));
            }
            MachineWork::Stream { send, index, term, membership, keys } => {
                let snapshot = send.snapshot;
                let meta = SnapshotMeta { snapshot, index, term, membership };
                let point = StatePoint::new(hosted.id(), meta, keys);
                self.transfer_scheduler.send(&self.groups, key, send, Some(point));
            }
            MachineWork::Restore { snapshot, .. } => {
                hosted.restore(&self.node, RestoreSource::Installed(snapshot));
            }
        }
    }

    fn perform_or_queue(&mut self, key: GroupKey, work: QueuedWork) {
        let Some(hosted) = self.groups.get(key) else { return };
        match hosted.queue().perform_or_queue(work) {
            Some(answer) => self.machine_answered(key, answer),
            None => {
                let is_awaited = hosted.replica().is_some_and(Replica::has_calls);
                self.wakeups.add(hosted.queue(), is_awaited);
            }
        }
    }

    pub(super) fn machine_answered(&mut self, key: GroupKey, mut answer: MachineAnswer) {
        // An effect may be much larger than its requests, for which the log has admitted room.
        if let MachineAnswer::Evaluated(Ok(evaluation)) = &answer
            && !self.space.admits_effect(self.disk.log(), &self.groups, key, evaluation)
        {
            answer = MachineAnswer::EffectNotAdmitted;
        }
        let may_have_found_damage = matches!(
            answer,
            MachineAnswer::SnapshotTaken(Err(_))
                | MachineAnswer::SnapshotDamaged { .. }
                | MachineAnswer::StateLost { .. }
        );
        let has_sent = matches!(answer, MachineAnswer::SnapshotSent { .. });
        self.groups.on_machine_answer(key, answer);
        if may_have_found_damage {
            self.audits.report_damage(&mut self.groups);
        }
        if has_sent {
            self.begin_waiting_transfers();
        }
    }

    pub(super) fn begin_waiting_transfers(&mut self) {
        while let Some(transfer) = self.transfer_scheduler.next_with_slot() {
            self.execute_effects();
            self.transfer_scheduler.begin_waiting(&mut self.groups, transfer);
        }
    }

    /// `range` has the first index, the end, and the most bytes.
    pub(super) fn read_entries(&self, key: GroupKey, range: (Index, Index, u64)) {
        if let Some(held) = self.groups.get(key).and_then(|hosted| hosted.held()) {
            self.input.reads.begin(&self.node, self.disk.log(), key, held.log_id, range);
        }
    }

    /// Handles a finished barrier. Replies that waited for it are sent immediately. Everything else
    /// follows in the next turn, which does not sleep: by then more messages have arrived, and a
    /// leader answers all of them with one.
    pub fn barrier_done(&mut self, finished: FinishedBarrier) {
        self.needs_turn = true;
        let durable = match self.disk.finish_barrier(finished) {
            Ok(durable) => durable,
            Err(error) => return self.storage_failed(error),
        };
        // Acknowledgements carry the position, so that a peer that counts them can detect it if
        // this node returns without those entries.
        self.peers.network_mut().set_position(durable);
        while let Some((key, number)) = self.disk.next_persisted(durable) {
            let messages = &mut self.input.released;
            self.groups.on_persisted(key, number, messages);
            self.peers.send(&mut self.groups, key, messages);
        }
        self.peers.network_mut().flush();
        self.stopped.on_persisted(durable);
        self.deliver_deletions();
        self.open_waiting_groups();
    }

    pub(super) fn maintain_log(&mut self) {
        if let Err(error) = self.disk.maintain(self.peers.network_mut()) {
            self.storage_failed(error);
        }
        // An append may have failed the log. Without a barrier nothing else reports it.
        if let (None, Some(error)) = (self.disk.failure(), self.disk.log().failure()) {
            self.storage_failed(error);
        }
    }

    /// Takes the node out of service if another thread has met a defect in what the groups share.
    /// Call it before a barrier, so that no record that follows from the defect becomes durable.
    pub(super) fn check_for_defects(&mut self) {
        let checked = self.node.snapshots().check_invariants();
        let checked = checked.and(self.node.supervisor().check_no_panic());
        if let (None, Err(error)) = (self.disk.failure(), checked) {
            self.storage_failed(error);
        }
    }

    pub(super) fn mark_directory(&mut self, mark: Mark) {
        if let Err(error) = self.disk.mark_directory(mark) {
            self.storage_failed(error);
        }
    }
}
