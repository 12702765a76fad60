//! The event loop's disk work: admission to the log, barriers and their waiters, and log
//! maintenance.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::super::background::catch_panic;
use super::super::calls::completions::Call;
use super::super::calls::GroupKey;
use super::groups::Stage;
use super::EventLoop;
use crate::directory::{Mark, Presence};
use crate::log::{Admission, Barrier, FinishedBarrier, Lsn, Record};
use crate::replica::{Event, Payload};
use crate::types::error::{Code, Error};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};

/// The log counts as full for this many election timeouts after it has last refused an entry.
const REFUSAL_ELECTIONS: u64 = 10;

/// The journal is sealed once the node has written nothing for this long.
const IDLE: Duration = Duration::from_secs(1);

/// After this long, the log gives back the space that it needed while it was busy.
const LONG_IDLE: Duration = Duration::from_secs(3);

/// How often, at least, the directories and the files of the log are checked for having been
/// replaced.
const PRESENCE_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Disk {
    /// The root of the data directory.
    data: Arc<dyn crate::disk::Disk>,
    presence: Presence,
    /// When the log's files were last checked. Every maintenance job checks `presence` first.
    presence_checked: Instant,
    /// The tick at which the positions of the peers were last appended to the log.
    remembered_at: Option<u64>,
    /// When the running barrier began.
    barrier_since: Option<Instant>,
    /// The hanging disk has already been logged.
    hang_is_reported: bool,
    /// Effects whose records are not durable yet, in ascending order: their end position in the
    /// journal, their group, and their number.
    effects: VecDeque<(Lsn, GroupKey, u64)>,
    /// Groups that start once the journal is durable up to a position.
    starting_groups: Vec<(Lsn, GroupKey)>,
    /// When the last barrier began.
    last_busy: Instant,
    maintenance_runs: bool,
    /// Set after every barrier, maintenance job and tick, since only those can make new maintenance
    /// due.
    maintenance_may_be_due: bool,
}

impl Disk {
    pub(super) fn new(data: Arc<dyn crate::disk::Disk>, presence: Presence, now: Instant) -> Disk {
        Disk {
            data,
            presence,
            presence_checked: now,
            remembered_at: None,
            barrier_since: None,
            hang_is_reported: false,
            effects: VecDeque::new(),
            starting_groups: Vec::new(),
            last_busy: now,
            maintenance_runs: false,
            maintenance_may_be_due: true,
        }
    }

    pub(super) fn shortage(&self) -> Option<Error> {
        self.presence.shortage()
    }

    /// How long the running barrier has taken so far.
    pub(super) fn waiting_for(&self, now: Instant) -> Option<Duration> {
        self.barrier_since.map(|since| now.saturating_duration_since(since))
    }

    pub(super) fn maintenance_due(&mut self) {
        self.maintenance_may_be_due = true;
    }

    /// `Event::Persisted` follows once the journal is durable up to `position`.
    pub(super) fn await_effects(&mut self, position: Lsn, key: GroupKey, number: u64) {
        debug_assert!(self.effects.back().is_none_or(|(last, ..)| *last <= position));
        self.effects.push_back((position, key, number));
    }

    /// The group's replica opens once the journal is durable up to `position`.
    pub(super) fn await_start(&mut self, position: Lsn, key: GroupKey) {
        self.starting_groups.push((position, key));
    }
}

/// Log admission: what the log accepts, and what the replicas were told about it.
pub(super) struct Space {
    /// Total bytes of proposals queued in all replicas, waiting to be appended.
    queued_bytes: u64,
    /// The size of the largest entry that the log refused and still would refuse; 0 if there is
    /// none.
    refused_bytes: u64,
    /// The ticks until that is forgotten. So large an entry may never fit, nor be proposed again.
    refused_ticks: u64,
    /// Whether the log admits a small entry, and one of `refused_bytes`, as the replicas were last
    /// told.
    admission: Admission,
    of_refused: Admission,
    /// The group whose replica was told to use the spare space of a full log.
    exempt: Option<GroupKey>,
    is_scarce: bool,
    /// As the replicas were last told.
    compact_after_bytes: u64,
}

impl Default for Space {
    fn default() -> Space {
        let admission = Admission::Admitted;
        Space {
            queued_bytes: 0,
            refused_bytes: 0,
            refused_ticks: 0,
            admission,
            of_refused: admission,
            exempt: None,
            is_scarce: false,
            compact_after_bytes: 0,
        }
    }
}

impl EventLoop {
    /// Passes as many proposals to their replica as the disk has room for, and refuses the rest.
    pub(super) fn propose(
        &mut self,
        key: GroupKey,
        mut proposals: Vec<(Payload, Call)>,
        timeout_ticks: u64,
    ) {
        let bytes: usize = proposals.iter().map(|(payload, _)| payload.len()).sum();
        let refusal = self.admission_of_proposals(bytes as u64).cause();
        let refusal = refusal.filter(|_| self.exempt_group(bytes as u64) != Some(key));
        let refused = match &refusal {
            Some(_) => proposals.split_off(self.fitting(&proposals)),
            None => Vec::new(),
        };
        if !proposals.is_empty() {
            self.step(key, Event::Propose { proposals, timeout_ticks });
        }
        if let Some(error) = refusal {
            let first_bytes = refused.first().map_or(0, |(payload, _)| payload.len() as u64);
            self.note_refusal(first_bytes, Admission::Full);
            self.refuse(key, Event::Propose { proposals: refused, timeout_ticks }, error);
        }
    }

    fn note_refusal(&mut self, bytes: u64, admission: Admission) {
        // A small entry that waits for a checkpoint says nothing about a large one.
        if admission == Admission::Full || bytes >= self.space.refused_bytes {
            self.space.refused_ticks = REFUSAL_ELECTIONS * self.node.options.election_ticks;
        }
        self.space.refused_bytes = self.space.refused_bytes.max(bytes);
    }

    /// Called at every tick.
    pub(super) fn tick_space(&mut self) {
        self.space.refused_ticks = self.space.refused_ticks.saturating_sub(1);
        if self.space.refused_ticks == 0 {
            self.space.refused_bytes = 0;
        }
        self.update_space();
        let bytes = self.log.compact_after_bytes();
        if std::mem::replace(&mut self.space.compact_after_bytes, bytes) != bytes {
            for key in self.keys_of_running_groups() {
                self.step(key, Event::LogLimit { bytes });
            }
        }
    }

    /// Whether `bytes` more of proposals may be queued. They wait there while the log is behind.
    fn admission_of_proposals(&self, bytes: u64) -> Admission {
        match self.log.admission(self.space.queued_bytes + bytes) {
            Admission::Full => Admission::Full,
            Admission::Admitted | Admission::Behind => Admission::Admitted,
        }
    }

    /// Returns how many of the leading proposals fit on the disk.
    fn fitting(&self, proposals: &[(Payload, Call)]) -> usize {
        let mut bytes = 0;
        let fits = |(payload, _): &&(Payload, Call)| {
            bytes += payload.len() as u64;
            self.admission_of_proposals(bytes) == Admission::Admitted
        };
        proposals.iter().take_while(fits).count()
    }

    /// Returns whether the log admits the entries of a message.
    pub(super) fn admission_of(&self, envelope: &Envelope) -> Admission {
        let bytes = entry_bytes(envelope);
        let admission = match (bytes, &envelope.body) {
            (0, _) => Admission::Admitted,
            (bytes, PeerMessage::Propose { .. }) => self.admission_of_proposals(bytes),
            // A leader's entries need not leave room for locally queued proposals, which can keep
            // waiting.
            (bytes, _) => self.log.admission(bytes),
        };
        let is_addressed = |key| self.keys.get(&envelope.group_id) == Some(&key);
        match admission {
            Admission::Full if self.exempt_group(bytes).is_some_and(is_addressed) => {
                Admission::Admitted
            }
            admission => admission,
        }
    }

    /// The group that may append `bytes` although the log is full: the catalog's, without which no
    /// replica could be deleted or moved away.
    fn exempt_group(&self, bytes: u64) -> Option<GroupKey> {
        let key = self.keys.get(&self.node.handlers.group_that_frees_space()?)?;
        self.log.has_spare_for(self.groups.get(key)?.queued_bytes + bytes).then_some(*key)
    }

    /// Refuses a message whose entries the log does not admit. An append is dropped as if it were
    /// lost, since raft-rs cannot undo one that it has seen. The replica refuses proposals, so that
    /// their callers need not wait for the timeout.
    pub(super) fn refuse_for_space(
        &mut self,
        peer: PeerIdentity,
        envelope: Envelope,
        admission: Admission,
    ) {
        self.note_refusal(entry_bytes(&envelope), admission);
        let PeerMessage::Propose { .. } = envelope.body else { return };
        let Some(key) = self.keys.get(&envelope.group_id).copied() else { return };
        let is_scarce = self.space.is_scarce;
        self.step(key, Event::Space { admission, of_refused: admission, is_scarce });
        self.step(key, Event::Message { peer, envelope });
        self.execute_effects();
        self.step(key, self.space_event(key));
    }

    /// Counts the proposals that a replica has not appended yet: they were admitted, and still need
    /// their room.
    pub(super) fn count_queued(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        let Stage::Running(replica) = &hosted.stage else { return };
        let queued_bytes = replica.queued_bytes();
        let counted = std::mem::replace(&mut hosted.queued_bytes, queued_bytes);
        self.space.queued_bytes = self.space.queued_bytes - counted + queued_bytes;
    }

    /// Releases the queued bytes of a group that no longer has a replica.
    pub(super) fn forget_queued(&mut self, key: GroupKey) {
        let Some(hosted) = self.groups.get_mut(&key) else { return };
        self.space.queued_bytes -= std::mem::take(&mut hosted.queued_bytes);
    }

    /// Like `update_space`, but cheap enough for every turn: leaders must stop appending as soon as
    /// the log is behind, and need not wait for a tick to resume.
    pub(super) fn update_backpressure(&mut self) {
        let is_behind = |admission| admission == Admission::Behind;
        if is_behind(self.log.admission(0)) != is_behind(self.space.admission) {
            self.update_space();
        }
    }

    /// Tells every replica when the log stops admitting entries, and when it admits them again.
    fn update_space(&mut self) {
        if self.failure.is_some() {
            // A node that is out of service accepts no proposals, regardless of space.
            return;
        }
        let admission = self.log.admission(0);
        let of_refused = self.log.admission(self.space.refused_bytes);
        if of_refused == Admission::Admitted {
            self.space.refused_bytes = 0;
        }
        let before = (self.space.admission, self.space.of_refused);
        let is_scarce = self.log.is_space_scarce();
        let exempt = is_full(admission, of_refused).then(|| self.exempt_group(0)).flatten();
        if (admission, of_refused) == before
            && (is_scarce, exempt) == (self.space.is_scarce, self.space.exempt)
        {
            return;
        }
        (self.space.is_scarce, self.space.exempt) = (is_scarce, exempt);
        (self.space.admission, self.space.of_refused) = (admission, of_refused);
        if is_full(admission, of_refused) {
            let snapshots = self.node.snapshots.clone();
            self.node.background.snapshots_saved.run(move || snapshots.free_partial());
        }
        for key in self.keys_of_running_groups() {
            self.step(key, self.space_event(key));
        }
        // A log that is behind only slows its callers down. Health reports it if that lasts.
        match (is_full(before.0, before.1), is_full(admission, of_refused)) {
            // Each retry ends the refusal for a moment. The cause is logged as a shortage.
            _ if self.log.is_over_quota() => {}
            (true, false) => tracing::info!("the log accepts proposals again"),
            (false, true) => {
                tracing::error!("the log has no space left: proposals are refused until it has")
            }
            _ => {}
        }
    }

    /// The event that reports the log's admission state to a replica.
    pub(super) fn space_event(&self, key: GroupKey) -> Event<Call> {
        let Space { admission, of_refused, is_scarce, exempt, .. } = self.space;
        let [admission, of_refused] = [admission, of_refused].map(|it| match it {
            Admission::Full if exempt == Some(key) => Admission::Admitted,
            it => it,
        });
        Event::Space { admission, of_refused, is_scarce }
    }
}

impl EventLoop {
    pub(super) fn next_barrier(&mut self) -> Option<Barrier> {
        // `append` may have failed the log. Without a barrier nothing else reports it.
        if let (None, Some(error)) = (&self.failure, self.log.failure()) {
            self.storage_failed(error);
        }
        if self.failure.is_some() || !self.log.wants_barrier() {
            return None;
        }
        // Every acknowledgement changes a peer's position. Recording them only once per tick keeps
        // that off the proposal path.
        // Nothing may follow a seal: each node's seal would change its position, and so unseal the
        // others.
        if self.disk.remembered_at != Some(self.ticks.count()) && !self.log.is_sealed() {
            self.remember_peers();
        }
        let now = self.now();
        let barrier = self.log.begin_barrier();
        self.disk.last_busy = now;
        self.disk.barrier_since = barrier.as_ref().map(|_| now);
        barrier
    }

    /// Appends the peers' positions to the log, if they have changed. They let this node detect a
    /// peer that was rolled back.
    pub(super) fn remember_peers(&mut self) {
        if let Some(memory) = self.network.take_peer_records() {
            self.log.append(self.own_records, Record::Meta(memory.into()), false);
            self.disk.remembered_at = Some(self.ticks.count());
        }
    }

    /// Handles a finished barrier. Replies that waited for it are sent immediately. Everything else
    /// follows in the next turn, which does not sleep: by then more messages have arrived, and a
    /// leader answers all of them with one.
    pub(super) fn barrier_done(&mut self, finished: FinishedBarrier) {
        self.disk.maintenance_due();
        if std::mem::take(&mut self.disk.hang_is_reported) {
            let seconds = self.disk_hangs_for().unwrap_or_default().as_secs_f64();
            tracing::info!("the disk of this node answers again, after {seconds:.1} s");
        }
        if let Some(length) = self.disk.waiting_for(self.now()) {
            self.node.sync_times.observe(length);
        }
        self.disk.barrier_since = None;
        match self.log.finish_barrier(finished) {
            Ok(durable) => {
                // Acknowledgements carry the position, so that a peer that counts them can detect
                // it if this node returns without those entries.
                self.network.set_position(durable);
                self.persisted(durable);
                self.send_replies();
            }
            Err(error) => self.storage_failed(error),
        }
    }

    /// The journal is durable up to `durable`.
    fn persisted(&mut self, durable: Lsn) {
        while let Some((position, key, number)) = self.disk.effects.front().copied() {
            if position > durable {
                break;
            }
            self.disk.effects.pop_front();
            self.step(key, Event::Persisted { number });
        }
        self.finish_forgetting(durable);
        for (position, key) in std::mem::take(&mut self.disk.starting_groups) {
            match position <= durable {
                true => self.open_replica(key),
                false => self.disk.await_start(position, key),
            }
        }
    }

    /// Marks the data directory after a member has reported that it must not vote. This blocks the
    /// loop for one sync, so that the mark is durable before a program learns of the failure and
    /// restarts the node.
    pub(super) fn mark_directory(&mut self, mark: Mark) {
        let code = self.failure.as_ref().map(|failure| failure.code);
        if matches!(code, Some(Code::WrongIdentity | Code::DirectoryInUse)) {
            // Every member repeats the report at every dial.
            return;
        }
        let mut error = mark.refusal(&*self.disk.data);
        if let Err(failure) = mark.store(&*self.disk.data) {
            error.message +=
                &format!(". Do not start it again: the mark is not durable ({failure})");
        }
        self.storage_failed(error);
    }

    /// Handles a disk failure, which is permanent: no replica of this node may vote or acknowledge
    /// any more.
    pub(super) fn storage_failed(&mut self, error: Error) {
        if self.failure.is_none() {
            tracing::error!(%error, "the node is out of service");
        }
        self.failure = Some(error.clone());
        self.fail_forgetting(&error);
        let keys: Vec<GroupKey> = self.groups.keys().copied().collect();
        for key in keys {
            match self.groups.get(&key).map(|hosted| &hosted.stage) {
                Some(Stage::WaitingForDisk | Stage::Opening) => self.fail_group(key, error.clone()),
                Some(Stage::Running(_)) => {
                    self.step(key, Event::StorageFailed { error: error.clone() })
                }
                _ => {}
            }
        }
        self.publish_node();
    }

    /// Returns how long the disk has been unresponsive, if that is at least an election timeout.
    pub(super) fn disk_hangs_for(&self) -> Option<Duration> {
        let election = self.node.options.election_timeout();
        self.disk.waiting_for(self.now()).filter(|waited| *waited >= election)
    }

    /// Logs a hanging disk, once.
    pub(super) fn report_hanging_disk(&mut self) {
        if self.disk.hang_is_reported || self.disk_hangs_for().is_none() {
            return;
        }
        self.disk.hang_is_reported = true;
        tracing::warn!(
            node = self.node.identity.node_id,
            "{}: other members take over the leadership of its groups, and it resumes when the \
             disk answers",
            self.describe_disk()
        );
    }

    pub(super) fn describe_disk(&self) -> String {
        let seconds = self.disk_hangs_for().unwrap_or_default().as_secs_f64();
        format!("the disk of this node has not answered for {seconds:.1} s")
    }

    /// Collects the result of log maintenance, and starts the next due job on a background thread.
    pub(super) fn maintain_log(&mut self) {
        if let Some(finished) = self.node.take_finished_maintenance() {
            self.disk.maintenance_runs = false;
            self.disk.maintenance_due();
            if let Err(error) = finished.and_then(|done| self.log.finish_maintenance(done)) {
                self.storage_failed(error);
            }
        }
        let is_due = self.disk.maintenance_may_be_due && !self.disk.maintenance_runs;
        if !is_due || self.failure.is_some() {
            return;
        }
        self.disk.maintenance_may_be_due = false;
        let now = self.now();
        // The replicas measure how long a shortage lasts, so its end must be noticed at once.
        let tick = Duration::from_millis(self.node.options.tick_ms);
        let interval = if self.disk.shortage().is_some() { tick } else { PRESENCE_INTERVAL };
        let is_check_due = now.saturating_duration_since(self.disk.presence_checked) >= interval;
        if is_check_due {
            // Request the cheapest job, just to run the presence check.
            self.log.measure_free_space();
        }
        let idle_length = now.saturating_duration_since(self.disk.last_busy);
        if idle_length >= IDLE && !self.log.is_sealed() {
            self.remember_peers();
        }
        if idle_length >= LONG_IDLE {
            self.log.shrink();
        }
        let Some(job) = self.log.begin_maintenance(idle_length >= IDLE) else {
            return;
        };
        self.disk.maintenance_runs = true;
        let open_files = is_check_due.then(|| self.log.open_files());
        if is_check_due {
            self.disk.presence_checked = now;
        }
        let (node, presence) = (self.node.clone(), self.disk.presence.clone());
        self.node.background.log_maintenance.run(move || {
            let run = || {
                presence.check()?;
                open_files.map_or(Ok(()), |files| files.check())?;
                Ok(job.run())
            };
            node.maintenance_finished(catch_panic("maintenance of the log", run));
        });
    }
}

fn is_full(admission: Admission, of_refused: Admission) -> bool {
    admission == Admission::Full || of_refused == Admission::Full
}

/// The bytes of entries that a message may append to the log.
fn entry_bytes(envelope: &Envelope) -> u64 {
    let bytes: usize = match &envelope.body {
        PeerMessage::Raft(message) => message.entries.iter().map(|entry| entry.data.len()).sum(),
        PeerMessage::Propose { proposals, .. } => proposals.iter().map(bytes::Bytes::len).sum(),
        _ => return 0,
    };
    bytes as u64
}
