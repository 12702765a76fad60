//! Steps replicas and executes their effects: records go to the log, messages to peers, work to
//! state machines, and completions to the program.

use super::super::calls::completions::{Call, Delivered};
use super::super::calls::GroupKey;
use super::super::machine::queue::Work;
use super::super::snapshots::restore::Restore;
use super::groups::Stage;
use super::waiting_calls::{carries_call, not_running};
use super::{Called, EventLoop};
use crate::log::Record;
use crate::replica::{Effects, Event, MachineWork};
use crate::snapshot::SnapshotPoint;
use crate::types::error::Result;
use crate::types::event::GroupEvent;
use crate::types::message::Completion;

impl EventLoop {
    /// Passes an event to a group's replica. Calls are held until the replica is open.
    pub(super) fn step(&mut self, key: GroupKey, event: Event<Call>) {
        let Some(mut hosted) = self.groups.get_mut(&key) else {
            return self.refuse(key, event, not_running(None));
        };
        if hosted.asleep.is_some() {
            if !self.wake_for(key, &event) {
                return;
            }
            let Some(woken) = self.groups.get_mut(&key) else { return };
            hosted = woken;
        }
        match &mut hosted.stage {
            Stage::Running(replica) => {
                if let Event::SnapshotReceived { snapshot, .. } = &event {
                    // A snapshot that was received twice may have been found useless and deleted
                    // the first time.
                    if !self.node.snapshots.holds(hosted.queue.group_id, snapshot.snapshot) {
                        return;
                    }
                    hosted.offered_snapshot = Some(snapshot.snapshot);
                }
                replica.step(event);
                hosted.mark_dirty(&mut self.dirty);
            }
            Stage::Queued
                if matches!(event, Event::Message { .. })
                    || carries_call(&event) && self.starts.has_reserve() =>
            {
                self.open_queued(key);
                self.step(key, event);
            }
            Stage::Queued | Stage::WaitingForDisk | Stage::Opening => self.keep_waiting(key, event),
            Stage::Failed => {
                let error = not_running(Some(hosted));
                self.refuse(key, event, error);
            }
        }
    }

    /// Drains every replica that was stepped, until none has effects.
    pub(super) fn execute_effects(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        while let Some(key) = self.dirty.pop() {
            let Some(hosted) = self.groups.get_mut(&key) else { continue };
            hosted.dirty = false;
            let Stage::Running(replica) = &mut hosted.stage else { continue };
            hosted.memory.prepare(replica);
            replica.drain(&mut effects);
            if hosted.asleep.is_some() {
                replica.shrink();
            }
            hosted.memory.count(replica.memory());
            self.execute(key, &mut effects);
            self.drop_unused_snapshot(key);
            self.publish(key);
        }
        self.effects = effects;
    }

    pub(super) fn execute(&mut self, key: GroupKey, effects: &mut Effects<Call>) {
        self.count_queued(key);
        self.append(key, effects);
        self.send_messages(key, &mut effects.messages);
        for work in effects.work.drain(..) {
            self.submit_to_machine(key, work);
        }
        self.complete_all(key, effects);
        for (low, high, bytes_max) in effects.reads.drain(..) {
            self.read_entries(key, low, high, bytes_max);
        }
        for order in effects.send_snapshots.drain(..) {
            self.send_snapshot(key, order, None);
        }
        if let Some(peers) = effects.peers.take() {
            if let Some(hosted) = self.groups.get_mut(&key) {
                self.peers.replace_listing(&mut hosted.peers, &peers);
                if let Stage::Running(replica) = &hosted.stage {
                    let mut members = replica.members();
                    replica.fill_in_progress(&mut members);
                    hosted.group.publish_members(members);
                }
            }
        }
        for group_event in effects.group_events.drain(..) {
            self.group_event(key, group_event);
        }
    }

    /// Appends records to the log, in memory. The next barrier writes them.
    fn append(&mut self, key: GroupKey, effects: &mut Effects<Call>) {
        if effects.records.is_empty() {
            return;
        }
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let Some(held) = &mut hosted.held else { return };
        let mut position = 0;
        for record in effects.records.drain(..) {
            if let Record::Reset { snapshot, .. } | Record::Restoring { snapshot, .. } = &record {
                hosted.offered_snapshot.take_if(|offered| offered == snapshot);
            }
            if let Some(observe) = &mut self.observer {
                observe(held.group_id, self.log.status().appended_lsn + 1, &record);
            }
            held.note(&record);
            position = self.log.append(held.log_id, record, effects.must_sync);
        }
        if effects.must_sync {
            hosted.must_be_durable = position;
        }
        self.disk.await_effects(position, key, effects.number);
    }

    fn submit_to_machine(&mut self, key: GroupKey, work: MachineWork) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let snapshots = &self.node.machine_snapshots;
        match work {
            MachineWork::Apply { entries } if hosted.queue.quick => {
                if let Some(answer) = hosted.queue.clone().apply_inline(entries) {
                    self.machine_answered(key, answer);
                }
            }
            MachineWork::Apply { entries } => hosted.queue.push(Work::Apply(entries)),
            MachineWork::TakeSnapshot { snapshot, index, term, membership } => {
                let (snapshots, group_id) = (snapshots.clone(), hosted.queue.group_id);
                let point = SnapshotPoint { group_id, snapshot, index, term, membership };
                hosted.queue.push(Work::task(move |queue| snapshots.take(queue, point)));
            }
            MachineWork::HashState { .. } => {
                let snapshots = snapshots.clone();
                hosted.queue.push(Work::task(move |queue| snapshots.hash_state(queue)));
            }
            MachineWork::Stream { send, index, term, membership } => {
                let (group_id, snapshot) = (hosted.queue.group_id, send.snapshot);
                let point = SnapshotPoint { group_id, snapshot, index, term, membership };
                self.send_snapshot(key, send, Some(point));
            }
            MachineWork::Restore { snapshot, .. } => {
                let restore = snapshots.restore(Restore::Installed(snapshot));
                hosted.push_restore(self.node.system.now(), restore);
            }
        }
    }

    fn complete_all(&mut self, key: GroupKey, effects: &mut Effects<Call>) {
        if effects.completions.is_empty() {
            return;
        }
        let group = self.groups.get(&key).map(|hosted| &hosted.group);
        let done = effects.completions.drain(..);
        let done = done.filter_map(|(call, result)| call.finish(result));
        self.deliveries.extend(done.map(|delivery| Delivered::Call(group.cloned(), delivery)));
    }

    /// Completes a call that never reached a replica.
    pub(super) fn complete(&mut self, key: GroupKey, call: Call, result: Result<Completion>) {
        let group = self.groups.get(&key).map(|hosted| hosted.group.clone());
        if let Some(delivery) = call.finish(result) {
            self.deliveries.push(Delivered::Call(group, delivery));
        }
    }

    /// Invokes the completions that may run on the event loop. They may make new calls.
    pub(super) fn deliver_quick(&mut self) -> Called {
        let mut outcome = Called::None;
        let is_one = self.deliveries.len() == 1;
        let mut others = Vec::new();
        for delivered in self.deliveries.drain(..) {
            match delivered {
                Delivered::Call(ref group, ref delivery) if delivery.is_quick() => {
                    let group = if is_one { group.clone() } else { None };
                    delivered.call();
                    let is_idle = group.is_some_and(|group| group.is_idle());
                    outcome = if is_idle { Called::Last } else { Called::Some };
                }
                other => others.push(other),
            }
        }
        self.deliveries = others;
        outcome
    }

    /// Calls the quick completions, and gives the others to the completion thread.
    pub(super) fn deliver(&mut self) {
        self.deliver_quick();
        self.node.completions.push_all(&mut self.deliveries);
    }

    pub(super) fn group_event(&mut self, key: GroupKey, group_event: GroupEvent) {
        if let Some(hosted) = self.groups.get(&key) {
            if let GroupEvent::Leader { .. } = group_event {
                hosted.group.metrics.count_leader_change();
            }
            self.deliveries.extend(self.node.events.record(&hosted.group, group_event));
        }
    }

    /// Updates the status that the group's handles show.
    pub(super) fn publish(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let Stage::Running(replica) = &hosted.stage else { return };
        let (status, condition_key) = replica.status_and_key();
        self.shares.count(&mut hosted.leads, replica.leads());
        if status.leader.is_some() {
            self.starts.finish(key);
        }
        hosted
            .group
            .metrics
            .note_snapshot(status.snapshot_index, || self.node.system.unix_seconds());
        let now = (self.ticks.count(), condition_key);
        if hosted.published.replace(now) != Some(now) {
            hosted.group.publish_progress(|members| replica.fill_in_progress(members));
            hosted.group.publish_condition(replica.condition_of(condition_key));
        }
        hosted.group.note_move(&status, || self.node.system.now());
        hosted.group.publish(status);
    }
}
