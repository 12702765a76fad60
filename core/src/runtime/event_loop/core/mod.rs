//! The event loop itself: its turn, and what comes in.

mod effects;
mod lifecycle;

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::TurnOutcome;
use super::disk::LogDisk;
use super::groups::Groups;
use super::openings::Openings;
use super::peers::Peers;
use super::reads::UnclaimedReads;
use super::shortages::Shortages;
use super::shutdown::Shutdown;
use super::snapshot_audit::{Audits, report_lost};
use super::space::SpaceAdmission;
use super::stopped::StoppedGroups;
use super::wakeups::Wakeups;
use crate::directory::Mark;
use crate::log::{LogAdmission, RecoveredGroup};
use crate::replica::{Effects, Replica, ReplicaEvent};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::completions::Call;
use crate::runtime::calls::inbox::{InboxContents, LoopCommand, ProposalBatch};
use crate::runtime::connector_calls::call_connector;
use crate::runtime::control::RequestOrigin;
use crate::runtime::event_loop::effect_count::count_effects;
use crate::runtime::node::NodeHandle;
use crate::runtime::system::random::Random;
use crate::runtime::transfer::{self, TransferScheduler};
use crate::transport::{Inbound, Transport};
use crate::types::ids::NodeId;
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};

/// How many times a turn picks up the calls made by its own completions before it reads the sockets
/// again.
const ROUNDS_PER_TURN: usize = 4;

/// A call that a completion has made may wait this long for the end of a sleep.
const SHORT_SLEEP: Duration = Duration::from_millis(1);

/// How many items a buffer keeps room for, when the node is idle.
const BUFFERED_ITEMS: usize = 64;

/// All of this belongs to the thread that holds the loop's lock.
pub struct EventLoop {
    node: Arc<NodeHandle>,
    groups: Groups,
    stopped: StoppedGroups,
    openings: Openings,
    disk: LogDisk,
    space: SpaceAdmission,
    peers: Peers,
    transfer_scheduler: TransferScheduler,
    audits: Audits,
    shortages: Shortages,
    shutdown: Shutdown,
    input: InputBuffers,
    wakeups: Wakeups,
    /// When the last sleep was to end.
    sleeps_until: Instant,
    /// [`EventLoop::assist`] or the end of a barrier may have left work.
    needs_turn: bool,
}

/// What the loop takes in at each turn. The buffers are reused.
struct InputBuffers {
    inbound: Vec<Inbound>,
    taken: InboxContents,
    /// `None` while they are being executed.
    effects: Option<Box<Effects<Call>>>,
    /// The messages that a barrier releases.
    released: Vec<(NodeId, Envelope)>,
    reads: UnclaimedReads,
}

impl EventLoop {
    pub(super) fn new(
        node: Arc<NodeHandle>,
        network: Transport,
        disk: LogDisk,
        recovered: Vec<RecoveredGroup>,
        random: Random,
    ) -> EventLoop {
        let mut event_loop = EventLoop {
            openings: Openings::new(node.clone(), random.first_sequence()),
            groups: Groups::new(node.clone(), random),
            stopped: StoppedGroups::new(node.clone(), recovered),
            disk,
            space: SpaceAdmission::new(node.clone()),
            peers: Peers::new(node.clone(), network),
            transfer_scheduler: TransferScheduler::new(
                node.transfers().clone(),
                node.options().snapshot_transfers_max as usize,
            ),
            audits: Audits::new(node.clone()),
            shortages: Shortages::new(node.clone()),
            shutdown: Shutdown::default(),
            input: InputBuffers {
                inbound: Vec::new(),
                taken: InboxContents::default(),
                effects: None,
                released: Vec::new(),
                reads: UnclaimedReads::default(),
            },
            wakeups: Wakeups::default(),
            sleeps_until: node.system().now(),
            needs_turn: false,
            node,
        };
        event_loop.publish_node();
        event_loop
    }

    /// Runs one turn, after a sleep for as long as [`EventLoop::prepare_to_sleep`] has allowed.
    pub(super) fn turn(&mut self) -> TurnOutcome {
        self.node.inbox().awake();
        self.needs_turn = false;
        self.receive();
        self.run_rounds();
        if self.may_close() {
            // A completion may have closed the node. Still send this turn's messages, so that the
            // other members do not wait for them.
            self.groups.announce_commits(None);
            self.execute_effects();
            self.peers.flush();
            return TurnOutcome::Closing;
        }
        let now = self.node.system().now();
        self.groups.announce_commits(Some(now));
        self.tick(now);
        self.send_and_deliver();
        self.check_for_defects();
        self.maintain_log();
        self.space.update_backpressure(&self.disk, &mut self.groups);
        match self.disk.begin_barrier(self.peers.network_mut(), self.groups.ticks().count()) {
            Some(barrier) => TurnOutcome::Barrier(barrier),
            None => TurnOutcome::Again,
        }
    }

    /// Takes what the inbox has, between two turns and on any thread. The sleep ends if that leaves
    /// work for a turn.
    pub(super) fn assist(&mut self) {
        let is_sleeping = self.node.inbox().awake();
        let is_routine = self.run_rounds();
        self.send_and_deliver();
        self.needs_turn |= !is_sleeping
            || !is_routine
            || self.shutdown.has_begun()
            || self.disk.log().wants_barrier();
        let now = self.node.system().now();
        let is_too_late = now + self.idle_time(now) < self.sleeps_until;
        if is_sleeping && (is_too_late || !self.node.inbox().may_sleep()) {
            self.node.inbox().wake_always();
        }
    }

    /// Returns whether the inbox had only proposals and answers of state machines.
    fn run_rounds(&mut self) -> bool {
        let mut is_routine = true;
        for _ in 0..ROUNDS_PER_TURN {
            is_routine &= self.take_calls();
            self.open_due_groups();
            self.execute_effects();
            if !self.groups.deliveries().deliver_quick() {
                break;
            }
        }
        is_routine
    }

    fn send_and_deliver(&mut self) {
        self.execute_effects();
        self.groups.deliveries().deliver();
        self.peers.flush();
    }

    /// Returns how long the loop may sleep if nothing happens. From now on the inbox wakes it.
    pub(super) fn prepare_to_sleep(&mut self) -> Duration {
        let now = self.node.system().now();
        let timeout = self.idle_time(now);
        self.sleeps_until = now + timeout;
        self.node.inbox().set_due_soon(timeout <= SHORT_SLEEP);
        if timeout.is_zero() || !self.node.inbox().may_sleep() {
            return Duration::ZERO;
        }
        timeout
    }

    /// The time until the groups or the network need a turn.
    fn idle_time(&self, now: Instant) -> Duration {
        if self.needs_turn || self.groups.has_work() {
            return Duration::ZERO;
        }
        let ticks = self.groups.ticks();
        let network_wants_ms =
            self.peers.network().next_deadline_ms().saturating_sub(ticks.elapsed_ms(now));
        let groups_want = ticks.until_next(now).min(self.groups.until_next_announcement(now));
        groups_want.min(Duration::from_millis(network_wants_ms))
    }

    /// Whoever runs the loop takes them before each sleep and each barrier.
    pub(super) fn wakeups(&mut self) -> &mut Wakeups {
        &mut self.wakeups
    }

    /// For a node without threads.
    pub(super) fn poll_sockets(&mut self, timeout: Duration) {
        self.peers.network_mut().wait(timeout);
    }

    /// Runs the per-tick work, if a tick is due.
    fn tick(&mut self, now: Instant) {
        if !self.groups.begin_tick(now, self.peers.network().has_backlog()) {
            return;
        }
        self.space.tick(&self.disk, &mut self.groups);
        for key in self.openings.due(now) {
            self.open_replica(key);
        }
        self.disk.tick(now);
        self.shortages.tick(
            &mut self.groups,
            &self.disk,
            self.peers.network(),
            self.openings.problems(),
        );
        self.node.tick(now);
        self.audits.tick(&mut self.groups, now);
        // A disk that hangs does not stop the ticks, so the next one would report it.
        if !self.groups.ticks().follows_pause() {
            self.disk.report_hang();
        }
        self.peers.tick(&mut self.groups);
        self.transfer_scheduler.tick(&mut self.groups, now);
        self.begin_waiting_transfers();
        self.space.keep_to_budget(self.disk.log(), &mut self.groups);
        for (key, mut effects) in self.groups.tick() {
            self.execute(key, &mut effects);
        }
        if self.groups.are_all_asleep() {
            self.shrink_buffers();
        }
        let is_full = self.disk.log().status().full;
        self.peers.exchange_heartbeats(&mut self.groups, self.disk.has_disk_fault(), is_full);
        self.groups.end_tick(now);
        self.publish_node();
    }

    /// Frees the room that a burst has left in the buffers of the loop.
    fn shrink_buffers(&mut self) {
        self.input.inbound.shrink_to(BUFFERED_ITEMS);
        self.groups.deliveries().shrink_to(BUFFERED_ITEMS);
        // The inbox has the other one of two, which are swapped at every turn.
        self.input.taken.commands.shrink_to(BUFFERED_ITEMS);
    }

    /// Updates the status that the node's handles show.
    fn publish_node(&mut self) {
        self.peers.network_mut().set_position(self.disk.log().status().durable_lsn);
        self.node.monitor().publish(|status| {
            self.groups.fill_in(status);
            self.disk.fill_in(status);
            self.peers.fill_in(status);
            (status.sending_snapshots, status.waiting_snapshots) =
                self.transfer_scheduler.count_outgoing();
        });
    }

    pub fn node(&self) -> &Arc<NodeHandle> {
        &self.node
    }

    /// For the simulator, which inspects them.
    pub(super) fn parts(&self) -> (&Groups, &StoppedGroups, &LogDisk, &Peers) {
        (&self.groups, &self.stopped, &self.disk, &self.peers)
    }

    pub(super) fn parts_mut(&mut self) -> (&mut Groups, &mut LogDisk) {
        (&mut self.groups, &mut self.disk)
    }
}

/// What comes from peers.
impl EventLoop {
    /// Passes received messages to the replicas.
    fn receive(&mut self) {
        let mut inbound = std::mem::take(&mut self.input.inbound);
        let now_ms = self.groups.ticks().elapsed_ms(self.node.system().now());
        self.peers.network_mut().receive(now_ms, &mut inbound);
        for arrived in inbound.drain(..) {
            self.arrived(arrived);
        }
        self.input.inbound = inbound;
    }

    fn arrived(&mut self, arrived: Inbound) {
        match arrived {
            Inbound::Message { peer, envelope } => self.on_message(peer, envelope),
            Inbound::Connected { peer } => self.peers.on_connected(&mut self.groups, peer),
            Inbound::Disconnected { node_id } => {
                self.peers.on_disconnected(&mut self.groups, node_id, self.shutdown.has_begun());
            }
            Inbound::Refused { node_id } => {
                for key in self.groups.keys_with(node_id) {
                    self.groups.step(key, ReplicaEvent::ConnectionRefused { node_id });
                }
            }
            Inbound::Marked { mark } => self.mark_directory(mark),
            Inbound::RollbackClaimed { by, mark, is_proven } => {
                if is_proven && (self.peers.shares_group_with(by) || self.stopped.lists(by)) {
                    self.mark_directory(mark);
                } else if matches!(mark, Mark::RolledBack { .. }) {
                    self.node.monitor().record_rollback_claim(by.node_id, self.node.system().now());
                }
            }
            Inbound::DialedEarlierDirectory { by } => {
                let now = self.node.system().now();
                self.node.monitor().record_caller_of_earlier_directory(by, now);
            }
            Inbound::Snapshot { peer, stream } => {
                let groups = self.groups.iter().map(|(_, hosted)| hosted.handle());
                self.transfer_scheduler.receive(groups, peer, stream);
            }
            Inbound::Control { peer, stream } => {
                self.node.control().admit(stream, RequestOrigin::Peer(peer))
            }
            Inbound::Client { client, stream } => self.node.control().admit_client(stream, client),
            Inbound::Connect(call) => {
                call_connector(self.node.supervisor(), self.node.inbox(), self.node.options(), call)
            }
        }
    }

    fn on_message(&mut self, peer: PeerIdentity, envelope: Envelope) {
        if let PeerMessage::NodeHeartbeat(heartbeat) = &envelope.body {
            // Any other node could make this one remember it, and search its groups.
            if self.peers.network().lists(peer) {
                self.groups.on_node_heartbeat(peer, heartbeat);
                if heartbeat.hears_receiver {
                    self.peers.on_linked(peer);
                }
            }
            return;
        }
        let admission = self.space.admit_message(self.disk.log(), &self.groups, &envelope);
        match self.groups.key_of(envelope.group_id) {
            None if self.stopped.is_for_evicted(&envelope) => {}
            None => self.peers.note_missed(peer, &envelope, self.groups.ticks().count()),
            Some(key) if admission == LogAdmission::Admitted => {
                self.submit(key, ReplicaEvent::Message { peer, envelope });
            }
            // The replica refuses the proposals, so that their callers need not wait for the
            // timeout.
            Some(key) if matches!(envelope.body, PeerMessage::Propose { .. }) => {
                self.groups.step(key, self.space.refusal(admission));
                self.submit(key, ReplicaEvent::Message { peer, envelope });
                self.execute_effects();
                self.groups.step(key, self.space.event(key));
            }
            // An append is dropped as if it were lost.
            Some(_) => {}
        }
    }
}

/// What comes from the program, and from other threads.
impl EventLoop {
    /// Passes the program's calls, and the commands of other threads, to the replicas. Returns as
    /// `run_rounds`.
    fn take_calls(&mut self) -> bool {
        if !self.node.inbox().has_pending() {
            return true;
        }
        let mut taken = std::mem::take(&mut self.input.taken);
        self.node.inbox().take(&mut taken);
        let is_routine = taken.commands.iter().all(|it| matches!(it, LoopCommand::Answered { .. }));
        // Commands come first, since one may start the group that a proposal is for. Stops come
        // after proposals, so that calls made before a stop complete before it. A program may close
        // its archive right after it stops a group, and the resulting archive error must not be
        // reported as the reason why the group ended.
        let mut stops = Vec::new();
        let mut fetched_backups = Vec::new();
        for command in taken.commands.drain(..) {
            match command {
                LoopCommand::StopGroup { key } => stops.push(key),
                LoopCommand::FetchedBackup { key, fetched } => fetched_backups.push((key, fetched)),
                command => self.command(command),
            }
        }
        for batch in taken.proposals.drain(..) {
            self.propose(batch);
        }
        for key in stops {
            self.leave_group(key);
        }
        for (key, fetched) in fetched_backups {
            self.fetched_backup(key, fetched);
        }
        self.input.taken = taken;
        is_routine
    }

    fn propose(&mut self, batch: ProposalBatch) {
        let ProposalBatch { key, timeout_ticks, expected_term, proposals } = batch;
        let proposals =
            self.space.admit_proposals(self.disk.log(), &mut self.groups, key, proposals);
        if !proposals.is_empty() {
            self.submit(key, ReplicaEvent::Propose { proposals, timeout_ticks, expected_term });
        }
    }

    /// Steps a message or a call. A group that waits for its turn to start opens for it.
    fn submit(&mut self, key: GroupKey, event: ReplicaEvent<Call>) {
        if self.groups.opens_for(key, &event) {
            self.open_queued(key);
        }
        self.groups.step(key, event);
    }

    fn command(&mut self, command: LoopCommand) {
        match command {
            LoopCommand::Event { key, event } => self.submit(key, event),
            LoopCommand::Answered { key, answer } => {
                if let Some(hosted) = self.groups.get(key) {
                    hosted.queue().answer_taken();
                }
                self.machine_answered(key, answer);
            }
            LoopCommand::Machine { key, answer } => self.machine_answered(key, answer),
            LoopCommand::EntriesRead { key, low, entries } => {
                self.input.reads.claim(&entries);
                self.groups.step(key, ReplicaEvent::EntriesRead { low, entries });
            }
            LoopCommand::ReadPostponed { key, low, high, bytes_max } => {
                self.read_entries(key, (low, high, bytes_max));
            }
            LoopCommand::AlarmSet { key } => self.groups.on_alarm_set(key),
            LoopCommand::RoomFreed { key } => self.groups.on_room_freed(key),
            LoopCommand::StartGroup { group, machine } => self.start_group(group, machine),
            LoopCommand::ReplicaOpened { key, group_id, replica } => {
                self.stopped.set_being_read(group_id, false);
                self.replica_opened(key, replica);
                self.open_waiting_groups();
            }
            LoopCommand::FetchedBackup { key, fetched } => self.fetched_backup(key, fetched),
            LoopCommand::StopGroup { key } => self.leave_group(key),
            LoopCommand::AbandonGroup { key } => self.stop_group(key),
            LoopCommand::ForgetGroup { group_id, evicted, done } => {
                let disk = &mut self.disk;
                let groups = &mut self.groups;
                if self.stopped.forget(disk, groups, group_id, evicted, done) {
                    self.peers.forget_missed(group_id);
                }
                self.deliver_deletions();
            }
            LoopCommand::StateDeleted { group_id, generation, done } => {
                self.stopped.state_deleted(&mut self.disk, group_id, generation, done);
                self.deliver_deletions();
            }
            LoopCommand::SnapshotsDeleted { group_id, result } => {
                self.stopped.snapshots_deleted(group_id, result);
                self.deliver_deletions();
            }
            LoopCommand::ChangeMembership { key, request, call } => {
                self.groups.change_membership(key, request, call);
            }
            LoopCommand::Identified { targets, found } => self.groups.on_identified(targets, found),
            LoopCommand::Audited(audit) => {
                if let Ok(audit) = &audit {
                    report_lost(&mut self.groups, &audit.lost);
                }
                self.execute_effects();
                self.audits.finish(&audit);
            }
            LoopCommand::BackUp(call) => {
                self.execute_effects();
                self.node.backups().on_read(&mut self.groups, call);
            }
            LoopCommand::ReadAppliedLog { key, done } => {
                self.execute_effects();
                done(self.groups.get(key).and_then(|hosted| hosted.replica()?.applied_log()));
            }
            LoopCommand::CountEffects { key, index, done } => {
                let log = self.groups.replica(key).and_then(Replica::committed_log);
                count_effects(&self.node, log, index, done);
            }
            LoopCommand::SaveState { key, saving } => {
                self.execute_effects();
                transfer::begin_save(self.node.transfers(), &mut self.groups, key, saving);
            }
            #[cfg(feature = "injected-faults")]
            LoopCommand::InjectGap { key, done } => {
                if let Some(held) = self.groups.get(key).and_then(|hosted| hosted.held()) {
                    self.disk.log_mut().inject_gap(held.log_id);
                    let _ = done.send(());
                }
            }
            #[cfg(test)]
            LoopCommand::DamageLog(damage) => damage(self.disk.log_mut()),
            LoopCommand::Dial(request) => self.peers.network_mut().dial(&request),
            LoopCommand::Connected { call, socket } => {
                self.peers.network_mut().connector_returned(call, socket)
            }
            LoopCommand::Accept(socket) => self.peers.network_mut().accept_supplied(socket),
            LoopCommand::RefreshGroups(done) => self.groups.refresh_groups(done),
            LoopCommand::Drain { is_drained } => {
                self.groups.set_drained(is_drained);
                self.publish_node();
            }
            LoopCommand::Close => {
                self.shutdown.begin(&mut self.groups, self.node.options().election_ticks)
            }
        }
    }
}
