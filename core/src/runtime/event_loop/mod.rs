//! The event loop of a node: it passes events to the replicas, and executes their effects.
//!
//! One turn takes everything that has arrived (messages, calls, a tick), executes the effects of
//! every replica that it touched, sends the messages, and returns the next barrier if the log needs
//! one. Whatever arrives while the barrier runs belongs to the next turn. So one sync serves all
//! groups.

pub(super) mod assembly;
mod call_spin;
mod disk;
mod dropped_transfers;
mod effects;
mod forget;
mod groups;
mod identify;
mod liveness;
pub(super) mod lock;
mod messages;
mod missed_groups;
mod reads;
mod restores;
mod sendings;
mod shares;
mod shortages;
mod shutdown;
mod sleep;
mod snapshot_audit;
mod snapshots;
mod starts;
pub(super) mod stepped;
mod ticks;
mod waiting_calls;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use self::sendings::Sending;
use super::calls::completions::{Call, Delivered};
use super::calls::inbox::{Command, Taken};
use super::calls::GroupKey;
use super::connector_calls::ConnectorCalls;
use super::node::NodeHandle;
use super::snapshots::progress::Progress;
use super::snapshots::turns::Turns;
use super::system::random::Random;
use crate::directory::Presence;
use crate::log::{Barrier, Log, LogId, Lsn, Record, RecoveredGroup};
use crate::replica::Effects;
use crate::transport::{Inbound, Transport};
use crate::types::error::Error;
use crate::types::ids::GroupId;
use call_spin::CallSpin;
use disk::{Disk, Space};
use forget::Deletions;
use groups::{HostedGroup, StoppedGroup};
use identify::Identifications;
use messages::Peers;
use missed_groups::MissedGroups;
use reads::UnclaimedReads;
use restores::EndedRestores;
use shares::Shares;
use shortages::Shortages;
use shutdown::Shutdown;
use sleep::Sleepers;
use snapshot_audit::Audits;
use starts::Starts;
use ticks::Ticks;

/// How many times a turn picks up the calls made by its own completions before it reads the sockets
/// again.
const ROUNDS_PER_TURN: usize = 4;

/// How many items a buffer keeps room for, when the node is idle.
const BUFFERED_ITEMS: usize = 64;

/// What the thread that runs the loop must do after a turn.
// A turn is returned by value and matched immediately, so boxing the barrier would gain nothing.
#[allow(clippy::large_enum_variant)]
pub enum Turn {
    Again,
    /// Run the barrier without the loop's lock, then call `barrier_done`.
    Barrier(Barrier),
    /// Close the node.
    Closing,
}

/// Observes every record that a loop appends to its log, with the position of its first byte.
pub type Observer = Box<dyn FnMut(GroupId, Lsn, &Record) + Send>;

/// All of this belongs to the thread that holds the loop's lock. The types of the fields are
/// defined in the other files of this folder.
pub(super) struct EventLoop {
    node: Arc<NodeHandle>,
    network: Transport,
    /// `None` unless the program has a connector.
    connector_calls: Option<ConnectorCalls>,
    log: Log,
    /// The id under which the log keeps the node's own records.
    own_records: LogId,
    groups: BTreeMap<GroupKey, Box<HostedGroup>>,
    keys: BTreeMap<GroupId, GroupKey>,
    /// What the log holds of groups that are not running.
    stopped_groups: BTreeMap<GroupId, StoppedGroup>,
    deletions: Deletions,
    identifications: Identifications,
    missed_groups: MissedGroups,
    ended_restores: EndedRestores,
    sleepers: Sleepers,
    shares: Shares,
    starts: Starts,
    unclaimed_reads: UnclaimedReads,
    /// Groups whose replicas may have effects.
    dirty: Vec<GroupKey>,
    disk: Disk,
    space: Space,
    shortages: Shortages,
    /// The snapshot transfers to and from peers that may not have ended.
    sendings: Vec<Sending>,
    turns: Turns,
    receptions: Vec<Weak<Progress>>,
    audits: Audits,
    peers: Peers,
    /// Groups with commit updates to send at the end of the turn.
    with_commit_updates: Vec<GroupKey>,
    ticks: Ticks,
    call_spin: CallSpin,
    shutdown: Shutdown,
    /// Why the node is out of service, if it is.
    failure: Option<Error>,
    /// Completions and events for the program, until the end of the turn.
    deliveries: Vec<Delivered>,
    random: Random,
    /// Greater than every sequence number that a replica has used in an id since the node was
    /// opened.
    next_sequence: u64,
    observer: Option<Observer>,
    // Reused from turn to turn.
    effects: Effects<Call>,
    inbound: Vec<Inbound>,
    taken: Taken,
}

/// The inputs for constructing an event loop.
struct Parts {
    node: Arc<NodeHandle>,
    network: Transport,
    data: Arc<dyn crate::disk::Disk>,
    presence: Presence,
    log: Log,
    own_records: LogId,
    recovered: Vec<RecoveredGroup>,
    random: Random,
}

impl EventLoop {
    fn new(parts: Parts) -> EventLoop {
        let Parts { node, network, data, presence, log, own_records, recovered, random } = parts;
        let turns = Turns::new(node.options.snapshot_transfers_max as usize);
        let now = node.system.now();
        let connector = node.options.connector.clone();
        let connector_calls = connector.map(|it| ConnectorCalls::new(it, node.inbox.clone()));
        let mut event_loop = EventLoop {
            sleepers: Sleepers::new(&node.options),
            node,
            network,
            connector_calls,
            log,
            own_records,
            groups: BTreeMap::new(),
            keys: BTreeMap::new(),
            stopped_groups: recovered.into_iter().map(StoppedGroup::of_log).collect(),
            shares: Shares::default(),
            starts: Starts::default(),
            unclaimed_reads: UnclaimedReads::default(),
            deletions: Deletions::default(),
            identifications: Identifications::default(),
            missed_groups: MissedGroups::default(),
            ended_restores: EndedRestores::default(),
            dirty: Vec::new(),
            disk: Disk::new(data, presence, now),
            space: Space::default(),
            shortages: Shortages::default(),
            sendings: Vec::new(),
            turns,
            receptions: Vec::new(),
            audits: Audits::new(now),
            peers: Peers::default(),
            with_commit_updates: Vec::new(),
            ticks: Ticks::new(now),
            call_spin: CallSpin::new(),
            shutdown: Shutdown::default(),
            failure: None,
            deliveries: Vec::new(),
            next_sequence: random.first_sequence(),
            random,
            observer: None,
            effects: Effects::new(),
            inbound: Vec::new(),
            taken: Taken::default(),
        };
        event_loop.publish_node();
        event_loop
    }

    pub(super) fn node(&self) -> &Arc<NodeHandle> {
        &self.node
    }

    /// Runs one turn. Sleeps first if there is nothing to do.
    fn turn(&mut self) -> Turn {
        self.wait();
        self.receive();
        for _ in 0..ROUNDS_PER_TURN {
            self.take_calls();
            self.open_due_groups();
            self.execute_effects();
            match self.deliver_quick() {
                Called::None => break,
                Called::Last if !self.spin_for_calls() => break,
                _ => {}
            }
        }
        if self.may_close() {
            // A completion may have closed the node. Still send this turn's messages, so that the
            // other members do not wait for them.
            self.send();
            return Turn::Closing;
        }
        self.tick();
        self.execute_effects();
        self.deliver();
        self.send();
        self.maintain_log();
        self.update_backpressure();
        match self.next_barrier() {
            Some(barrier) => Turn::Barrier(barrier),
            None => Turn::Again,
        }
    }

    /// Sleeps until a socket, another thread or the clock needs the loop.
    fn wait(&mut self) {
        let timeout = self.prepare_to_sleep();
        self.network.wait(timeout);
        self.node.inbox.awake();
    }

    /// Returns how long the loop may sleep if nothing happens. From now on the inbox wakes it.
    fn prepare_to_sleep(&mut self) -> Duration {
        let until_tick = self.ticks.until_next(self.now());
        let network_wants_ms = self.network.next_deadline_ms().saturating_sub(self.now_ms());
        let busy = !self.dirty.is_empty()
            || !self.with_commit_updates.is_empty()
            || self.starts.is_due(&self.ticks)
            || !self.deliveries.is_empty();
        if busy || !self.node.inbox.may_sleep() {
            return Duration::ZERO;
        }
        until_tick.min(Duration::from_millis(network_wants_ms))
    }

    /// Passes the program's calls, and the commands of other threads, to the replicas.
    fn take_calls(&mut self) {
        let mut taken = std::mem::take(&mut self.taken);
        self.node.inbox.take(&mut taken);
        // Commands come first, since one may start the group that a proposal is for. Stops come
        // after proposals, so that calls made before a stop complete before it. A program may close
        // its archive right after it stops a group, and the resulting archive error must not be
        // reported as the reason why the group ended.
        let (mut stops, mut fetched_backups) = (Vec::new(), Vec::new());
        for command in taken.commands.drain(..) {
            match command {
                Command::StopGroup { key } => stops.push(key),
                Command::FetchedBackup { key, fetched } => fetched_backups.push((key, fetched)),
                command => self.command(command),
            }
        }
        if !taken.proposals.is_empty() {
            self.note_calls();
        }
        for (key, timeout_ticks, proposals) in taken.proposals.drain(..) {
            self.propose(key, proposals, timeout_ticks);
        }
        for key in stops {
            self.leave_group(key);
        }
        for (key, fetched) in fetched_backups {
            self.fetched_backup(key, fetched);
        }
        self.taken = taken;
    }

    /// Frees the room that a burst has left in the buffers of the loop.
    fn shrink_buffers(&mut self) {
        self.inbound.shrink_to(BUFFERED_ITEMS);
        self.deliveries.shrink_to(BUFFERED_ITEMS);
        // The inbox has the other one of two, which are swapped at every turn.
        self.taken.commands.shrink_to(BUFFERED_ITEMS);
    }

    /// Updates the status that the node's handles show.
    fn publish_node(&mut self) {
        self.network.set_position(self.log.status().durable_lsn);
        let (network, log) = (self.network.status(), self.log.status());
        let free_bytes_min = self.log.free_bytes_min();
        let (groups, failure) = (self.groups.len() as u64, self.failure.clone());
        let disk_wait = self.disk.waiting_for(self.now()).unwrap_or_default();
        let sendings = self.count_sendings();
        self.node.publish(|status| {
            (status.groups, status.sleeping_groups) = (groups, self.sleepers.count);
            (status.led_groups, status.drained) = (self.shares.led(), self.shares.is_drained());
            (status.sending_snapshots, status.waiting_snapshots) = sendings;
            status.connected_peers = network.connected_peers;
            status.refused_frames = network.refused_frames;
            status.refused_connections = network.refused_connections;
            status.journal_bytes = log.journal_bytes;
            status.checkpoint_bytes = log.checkpoint_bytes;
            status.segments = log.segments as u64;
            status.full = log.full;
            status.failure = failure;
            status.free_bytes = log.free_bytes;
            status.free_bytes_min = free_bytes_min;
            status.disk_wait_ms = disk_wait.as_millis() as u64;
        });
    }
}

/// Which completions the event loop called itself.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Called {
    None,
    Some,
    /// Exactly one, and the program has no other call to that group in flight.
    Last,
}
