//! A simulated cluster for tests: replicas, state machines, disks that lose what was not synced,
//! and a network that delivers only what a test tells it to.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::random::Chance;
use crate::log::{EntryReader, HardState, LogAdmission, Record, RecoveredGroup};
use crate::machine::standing::Standing;
use crate::machine::{Batch, Evaluation, MachineKind, Refusal};
use crate::options::{GroupOptions, InitialMember, NodeOptions};
use crate::replica::*;
use crate::replica::{MemoryShares, OversizedEntry};
use crate::types::change::Change;
use crate::types::charter::Site;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{FEATURE_LEVEL, Index, NodeId, RaftId, Term, Uuid};
use crate::types::status::Role;

/// Its first candidate is the first of up to seven initial members.
pub const GROUP: u64 = 421;

/// A simple model of one group's log, which shows what the records mean.
#[derive(Clone, Default)]
pub struct LogModel {
    pub hard_state: HardState,
    pub membership: (Index, Bytes),
    pub meta: Bytes,
    pub compacted: (Index, Term),
    pub entries: Vec<Entry>,
    pub unrestored: Option<(Uuid, Index)>,
    /// Every read fails with an I/O error.
    pub is_unreadable: bool,
    /// Requests to read wait.
    pub is_slow: bool,
}

impl LogModel {
    pub fn apply(&mut self, record: &Record) {
        match record {
            Record::Entries(entries) => {
                let first = entries[0].index;
                assert!(first > self.compacted.0 && first <= self.last_index() + 1, "a gap");
                self.entries.truncate((first - self.compacted.0 - 1) as usize);
                self.entries.extend(entries.iter().cloned());
            }
            Record::HardState(hard_state) => self.hard_state = *hard_state,
            Record::Membership { index, membership } => {
                self.membership = (*index, membership.clone());
            }
            Record::Meta(meta) => self.meta = meta.clone(),
            Record::Compact { index, term } => {
                assert!(*index > self.compacted.0 && *index <= self.last_index());
                self.entries.drain(..(index - self.compacted.0) as usize);
                self.compacted = (*index, *term);
            }
            Record::Reset { index, term, membership, snapshot, hard_state } => {
                self.entries.clear();
                self.compacted = (*index, *term);
                self.membership = (*index, membership.clone());
                self.hard_state = *hard_state;
                self.unrestored = Some((*snapshot, *index));
            }
            Record::Restoring { snapshot, index } => self.unrestored = Some((*snapshot, *index)),
            Record::Restored { snapshot } => {
                if self.unrestored.is_some_and(|(wanted, _)| wanted == *snapshot) {
                    self.unrestored = None;
                }
            }
        }
    }

    pub fn last_index(&self) -> Index {
        self.compacted.0 + self.entries.len() as u64
    }

    pub fn recovered(&self) -> RecoveredGroup {
        let mut terms: Vec<(Term, Index)> = Vec::new();
        for entry in &self.entries {
            if terms.last().is_none_or(|(term, _)| *term != entry.term) {
                terms.push((entry.term, entry.index));
            }
        }
        RecoveredGroup {
            log_id: 1,
            group_id: GROUP,
            hard_state: self.hard_state,
            membership_index: self.membership.0,
            membership: self.membership.1.clone(),
            meta: self.meta.clone(),
            compacted_index: self.compacted.0,
            compacted_term: self.compacted.1,
            last_index: self.last_index(),
            terms,
            unrestored: self.unrestored,
        }
    }
}

pub struct Reader(pub Arc<Mutex<LogModel>>);

impl EntryReader for Reader {
    fn read(&self, low: Index, high: Index, max_bytes: u64) -> Result<Vec<Entry>> {
        let log = self.0.lock().unwrap();
        if log.is_unreadable {
            return Err(Error::rejected(Code::Io, "the cable is loose"));
        }
        let start = low.checked_sub(log.compacted.0 + 1);
        let start = start.filter(|start| *start < log.entries.len() as u64);
        let Some(start) = start else {
            return Err(Error::rejected(Code::Internal, format!("entry {low} is not held")));
        };
        let mut bytes = 0;
        let mut entries = Vec::new();
        for entry in &log.entries[start as usize..] {
            bytes += entry.data.len() as u64;
            if entry.index >= high || (!entries.is_empty() && bytes > max_bytes) {
                break;
            }
            entries.push(entry.clone());
        }
        Ok(entries)
    }
}

/// A state machine that keeps what it applied.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Machine {
    pub applied_index: Index,
    pub entries: Vec<(Index, Bytes)>,
    /// The state machine version at each entry.
    pub versions: Vec<u64>,
    pub times_ms: Vec<u64>,
}

impl Machine {
    /// The result of a request names the number of entries that this state has. The effect joins
    /// the results, but not that of "read". "no" is refused, "fail" fails, "last" ends the batch,
    /// and "large" has 600 KiB more.
    fn evaluate(&self, batch: &Batch) -> Result<Evaluation> {
        let mut results = Vec::new();
        let mut effect = Vec::new();
        for request in &batch.requests {
            let request = str::from_utf8(request).unwrap();
            let result = format!("{request}@{}", self.entries.len());
            match request {
                "fail" => return Err(Error::rejected(Code::EvaluateFailed, "as requested")),
                "no" | "read" => {}
                "large" => effect.push(" ".repeat(600 << 10)),
                _ => effect.push(result.clone()),
            }
            results.push(if request == "no" {
                Err(Refusal::new(result))
            } else {
                Ok(result.into())
            });
            if request == "last" {
                break;
            }
        }
        Ok(Evaluation::new(results, effect.join(",")))
    }
}

#[derive(Clone)]
pub struct StoredSnapshot {
    pub received: SnapshotMeta,
    pub machine: Machine,
    pub keys: Bytes,
}

impl StoredSnapshot {
    fn decoded_keys(&self) -> Option<Box<StoredKeys>> {
        StoredKeys::decode(&self.keys, self.received.index, &self.received.membership).unwrap()
    }
}

/// One node. Everything below `replica` survives a crash, except what was not synced.
pub struct Node {
    pub options: ReplicaOptions,
    pub replica: Option<Replica<u64>>,
    /// `log` has every record that was appended, `durable` only those that were synced.
    pub log: Arc<Mutex<LogModel>>,
    pub durable: LogModel,
    pub unsynced: VecDeque<(u64, Vec<Record>)>,
    pub work: VecDeque<MachineWork>,
    pub reads: Vec<(Index, Index, u64)>,
    pub sends: Vec<SendSnapshot>,
    pub fetch: Option<Fetch>,
    pub machine: Machine,
    /// What its clock shows, and the time of its state machine's alarm.
    pub time_ms: u64,
    pub wake_at_ms: Option<u64>,
    /// Set if its state machine is that of a replicated object.
    pub standing: Option<Standing>,
    /// The state of an on-disk state machine that survives a crash.
    pub machine_durable: Machine,
    pub store: BTreeMap<Uuid, StoredSnapshot>,
    pub done: Vec<(u64, Result<Completion>)>,
    pub group_events: Vec<GroupEvent>,
    pub peers: Vec<(PeerIdentity, String)>,
}

#[derive(Clone)]
pub struct Packet {
    pub from: NodeId,
    pub to: NodeId,
    pub peer: PeerIdentity,
    pub envelope: Envelope,
}

#[derive(Default)]
pub struct World {
    pub nodes: BTreeMap<NodeId, Node>,
    pub network: VecDeque<Packet>,
    pub jitter: u64,
    pub next_call: u64,
    pub calls: BTreeMap<u64, NodeId>,
    /// Calls on nodes that lost power. They never complete.
    pub lost: BTreeSet<u64>,
    /// For each read, the highest applied index of any state machine when it began. The read must
    /// not return an older state.
    pub floors: BTreeMap<u64, Index>,
    /// Every effect as a line of text, if `traces` is set.
    pub trace: Vec<String>,
    pub traces: bool,
    /// Draws the share for batches before each drain, so that many entries exceed it.
    pub shortage: Option<Chance>,
    /// Otherwise the time for which a leader may withhold its commit index ends at once.
    pub delays_commits: bool,
    /// How many recoveries were planned.
    pub plans: u8,
}

fn drain_with_little_memory(
    replica: &mut Replica<u64>,
    chance: &mut Chance,
    effects: &mut Effects<u64>,
) {
    let batch_bytes = 20 + chance.below(100);
    let admits_oversized_entry = chance.one_in(2);
    let shares = MemoryShares { batch_bytes, admits_oversized_entry, ..MemoryShares::UNLIMITED };
    let before = replica.memory();
    replica.set_shares(shares);
    replica.drain(effects);
    let after = replica.memory();
    assert!(after.batch_bytes <= batch_bytes.max(before.batch_bytes), "{after:?} in {shares:?}");
    match after.oversized_entry {
        Some(OversizedEntry::Wanted { .. }) => assert!(!admits_oversized_entry),
        held @ Some(_) => assert!(admits_oversized_entry || held == before.oversized_entry),
        None => {}
    }
}

pub fn options(node_id: NodeId, initial: &[NodeId]) -> ReplicaOptions {
    let member =
        |node_id: &NodeId| InitialMember { node_id: *node_id, address: format!("host{node_id}:1") };
    let group = GroupOptions {
        group_id: GROUP,
        initial_members: initial.iter().map(member).collect(),
        proposal_bytes_max: 1 << 20,
        pending_bytes_max: 64 << 20,
        unapplied_bytes_max: 64 << 20,
        entry_cache_bytes: 1 << 20,
        snapshot_entries: 0,
        snapshot_log_bytes: 0,
        retained_entries: 0,
        ..GroupOptions::default()
    };
    let node = NodeOptions {
        node_id,
        advertised_address: format!("host{node_id}:1"),
        ..NodeOptions::default()
    };
    ReplicaOptions {
        group: group.into(),
        log_bytes_max: u64::MAX,
        is_catalog: false,
        charter: None,
        node: node.into(),
        incarnation: Uuid([node_id as u8; 16]),
        boot_counter: 1,
        feature_level: FEATURE_LEVEL,
        catalog_feature_level: 0,
        stored_snapshot: None,
        machine_kind: MachineKind::InMemory,
        evaluates_from: None,
        is_built_in: false,
        is_joiner: false,
        initial_state: None,
        first_sequence: 1,
        unix_seconds: 1_700_000_000,
        jitter: node_id,
    }
}

impl ReplicaOptions {
    pub fn group_mut(&mut self) -> &mut GroupOptions {
        Arc::make_mut(&mut self.group)
    }
}

/// Like `options`, with some group options changed.
pub fn options_with(
    node_id: NodeId,
    initial: &[NodeId],
    change: impl FnOnce(&mut GroupOptions),
) -> ReplicaOptions {
    let mut options = options(node_id, initial);
    change(options.group_mut());
    options
}

pub fn on_disk(node_id: NodeId, initial: &[NodeId]) -> ReplicaOptions {
    ReplicaOptions { machine_kind: MachineKind::OnDisk, ..options(node_id, initial) }
}

/// The event reporting that the log admits entries of any size, or none.
pub fn space(admission: LogAdmission) -> ReplicaEvent<u64> {
    ReplicaEvent::Space {
        admission,
        of_refused: admission,
        is_low: admission == LogAdmission::Full,
    }
}

/// The step that adds a node, with its first incarnation, as a learner.
pub fn learner(node_id: NodeId) -> Change {
    Change::add_learner(node_id, format!("host{node_id}:1")).of(Uuid([node_id as u8; 16]))
}

impl World {
    /// Nodes 1 to `count`, each with all of them as initial members; nothing has happened yet.
    pub fn of(count: u64) -> World {
        let mut world = World::default();
        let initial: Vec<NodeId> = (1..=count).collect();
        for node_id in 1..=count {
            world.add(options(node_id, &initial)).unwrap();
        }
        world
    }

    /// Like `of`, with tracing enabled from the start.
    pub fn of_traced(count: u64) -> World {
        let mut world = World { traces: true, ..World::default() };
        let initial: Vec<NodeId> = (1..=count).collect();
        for node_id in 1..=count {
            world.add(options(node_id, &initial)).unwrap();
        }
        world
    }

    /// Nodes that have formed a group and elected the first of them.
    pub fn formed(count: u64) -> World {
        let mut world = World::of(count);
        world.settle();
        world.elect(1);
        world.traces = true;
        world
    }

    /// Like `formed`, with on-disk state machines.
    pub fn formed_on_disk(count: u64) -> World {
        let mut world = World::default();
        let initial = Vec::from_iter(1..=count);
        for node_id in initial.iter() {
            world.add(on_disk(*node_id, &initial)).unwrap();
        }
        world.settle();
        world.elect(1);
        world
    }

    pub fn add(&mut self, options: ReplicaOptions) -> Result<()> {
        let node_id = options.node.node_id;
        let log = Arc::new(Mutex::new(LogModel::default()));
        let reader = Arc::new(Reader(log.clone()));
        let replica = Replica::open(options.clone(), None, reader)?;
        let former = self.nodes.remove(&node_id);
        let (done, group_events) =
            former.map(|node| (node.done, node.group_events)).unwrap_or_default();
        let node = Node {
            options,
            replica: Some(replica),
            log,
            durable: LogModel::default(),
            unsynced: VecDeque::new(),
            work: VecDeque::new(),
            reads: Vec::new(),
            sends: Vec::new(),
            fetch: None,
            machine: Machine::default(),
            time_ms: 0,
            wake_at_ms: None,
            standing: None,
            machine_durable: Machine::default(),
            store: BTreeMap::new(),
            done,
            group_events,
            peers: Vec::new(),
        };
        self.nodes.insert(node_id, node);
        self.step(node_id, ReplicaEvent::MachineOpened { applied_index: 0, keys: None });
        Ok(())
    }

    pub fn node(&self, node_id: NodeId) -> &Node {
        &self.nodes[&node_id]
    }

    pub fn node_mut(&mut self, node_id: NodeId) -> &mut Node {
        self.nodes.get_mut(&node_id).expect("the test names a node that exists")
    }

    pub fn status(&self, node_id: NodeId) -> ReplicaStatus {
        self.node(node_id).replica.as_ref().expect("the node runs").status()
    }

    /// Steps an event, and carries out its effects.
    pub fn step(&mut self, node_id: NodeId, event: ReplicaEvent<u64>) {
        if let Some(replica) = self.node_mut(node_id).replica.as_mut() {
            replica.step(event);
            self.drain(node_id);
        }
    }

    pub fn drain(&mut self, node_id: NodeId) {
        let Some(node) = self.nodes.get_mut(&node_id) else { return };
        let Some(replica) = node.replica.as_mut() else { return };
        if replica.withholds_commit() && !self.delays_commits {
            replica.step(ReplicaEvent::AnnounceCommit);
        }
        let mut effects = Effects::new();
        replica.set_time(node.time_ms, node.wake_at_ms);
        if let Some(standing) = &node.standing {
            replica.set_standing(standing.clone());
        }
        match &mut self.shortage {
            Some(chance) => drain_with_little_memory(replica, chance, &mut effects),
            None => replica.drain(&mut effects),
        }
        let lines = &mut self.trace;
        let traces = self.traces;
        if traces {
            super::transcript::describe(node_id, &effects, lines);
        }
        assert_eq!(effects.number != 0, !effects.records.is_empty(), "records have a number");
        for record in &effects.records {
            node.log.lock().unwrap().apply(record);
        }
        if effects.number != 0 {
            node.unsynced.push_back((effects.number, effects.records));
        }
        node.work.extend(effects.work);
        node.reads.extend(effects.reads);
        node.sends.extend(effects.send_snapshots);
        node.fetch = effects.fetch.or(node.fetch.take());
        node.done.extend(effects.completions);
        node.group_events.extend(effects.group_events);
        if let Some(peers) = effects.peers {
            node.peers = peers;
        }
        let peer = PeerIdentity { node_id, incarnation: node.options.incarnation };
        for (to, envelope) in effects.messages {
            self.network.push_back(Packet { from: node_id, to, peer, envelope });
        }
    }

    pub fn tick(&mut self, node_id: NodeId) {
        self.jitter =
            self.jitter.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        let jitter = self.jitter >> 16;
        self.step(node_id, ReplicaEvent::Tick { jitter });
    }

    /// Syncs everything that was appended. Returns whether there was anything.
    pub fn sync(&mut self, node_id: NodeId) -> bool {
        let node = self.node_mut(node_id);
        let mut last = None;
        for (number, records) in node.unsynced.drain(..) {
            for record in records.iter() {
                node.durable.apply(record);
            }
            last = Some(number);
        }
        let Some(number) = last else { return false };
        self.step(node_id, ReplicaEvent::Persisted { number });
        true
    }

    /// Runs the state machine's next piece of work. Returns whether there was one.
    pub fn work(&mut self, node_id: NodeId) -> bool {
        let node = self.node_mut(node_id);
        let Some(work) = node.work.pop_front() else { return false };
        let event = match work {
            MachineWork::Evaluate { batch } => {
                ReplicaEvent::Evaluated { result: node.machine.evaluate(&batch) }
            }
            MachineWork::Apply(ApplyWork { entries, woken_at_ms, keyed }) => {
                node.wake_at_ms.take_if(|at| Some(*at) <= woken_at_ms);
                for entry in &entries {
                    assert!(entry.index > node.machine.applied_index, "applied twice");
                    node.machine.applied_index = entry.index;
                    node.machine.entries.push((entry.index, entry.data.clone()));
                    node.machine.versions.push(entry.machine_version);
                    node.machine.times_ms.push(entry.time_ms);
                }
                let results = Vec::from_iter(entries.into_iter().map(|entry| Ok(entry.data)));
                if let Some(keyed) = keyed {
                    keyed.set(&results);
                }
                ReplicaEvent::Applied { results }
            }
            MachineWork::TakeSnapshot { snapshot, index, term, membership, keys } => {
                let received = SnapshotMeta { snapshot, index, term, membership };
                let machine = Machine { applied_index: index, ..node.machine.clone() };
                node.store
                    .insert(snapshot, StoredSnapshot { received, machine, keys: keys.encode() });
                ReplicaEvent::SnapshotTaken {
                    result: Ok(SnapshotTaken { snapshot, index, bytes: 1 }),
                }
            }
            MachineWork::HashState { .. } => {
                let state = format!("{:?}", node.machine.entries);
                ReplicaEvent::StateHashed { result: Ok(*blake3::hash(state.as_bytes()).as_bytes()) }
            }
            MachineWork::Restore { snapshot, .. } => {
                node.machine = node.store[&snapshot].machine.clone();
                node.machine_durable = node.machine.clone();
                ReplicaEvent::Restored { snapshot, keys: node.store[&snapshot].decoded_keys() }
            }
            MachineWork::Stream { send, index, term, membership, keys } => {
                let received = SnapshotMeta { snapshot: send.snapshot, index, term, membership };
                let machine = Machine { applied_index: index, ..node.machine.clone() };
                node.store.insert(
                    send.snapshot,
                    StoredSnapshot { received, machine, keys: keys.encode() },
                );
                node.sends.push(send);
                return true;
            }
        };
        self.step(node_id, event);
        true
    }

    /// Makes every node take a snapshot.
    pub fn snapshot_all(&mut self) {
        for node_id in Vec::from_iter(self.nodes.keys().copied()) {
            let completion = self.call(node_id);
            self.step(node_id, ReplicaEvent::TakeSnapshot { completion });
        }
        self.settle();
    }

    /// Makes the state of an on-disk state machine durable.
    pub fn sync_machine(&mut self, node_id: NodeId) {
        let node = self.node_mut(node_id);
        node.machine_durable = node.machine.clone();
        let index = node.machine.applied_index;
        self.step(node_id, ReplicaEvent::MachineSynced { index });
    }

    /// Answers all requests to read from the disk. Returns whether there were any.
    pub fn read(&mut self, node_id: NodeId) -> bool {
        if self.node(node_id).log.lock().unwrap().is_slow {
            return false;
        }
        let reads = std::mem::take(&mut self.node_mut(node_id).reads);
        let any = !reads.is_empty();
        for (low, high, max_bytes) in reads {
            let entries = Reader(self.node(node_id).log.clone()).read(low, high, max_bytes);
            self.step(node_id, ReplicaEvent::EntriesRead { low, entries });
        }
        any
    }

    /// Transfers the snapshots that are to be sent. Returns whether there were any.
    pub fn transfer(&mut self, node_id: NodeId) -> bool {
        let sends = std::mem::take(&mut self.node_mut(node_id).sends);
        let any = !sends.is_empty();
        for send in sends {
            let from = RaftId::new(self.status(node_id).raft_id);
            let stored = self.node(node_id).store.get(&send.snapshot).cloned();
            let target = self.nodes.get(&send.peer.node_id);
            let reached = target.is_some_and(|n| {
                n.replica.is_some() && n.options.incarnation == send.peer.incarnation
            });
            let succeeded = reached && stored.is_some();
            if reached && let Some(stored) = stored {
                let peer =
                    PeerIdentity { node_id, incarnation: self.node(node_id).options.incarnation };
                let target = self.node_mut(send.peer.node_id);
                target.store.insert(send.snapshot, stored.clone());
                let snapshot = stored.received;
                let event =
                    ReplicaEvent::SnapshotReceived { from, peer, term: send.term, snapshot };
                self.step(send.peer.node_id, event);
            }
            self.step(node_id, ReplicaEvent::SnapshotSent { to: send.to, succeeded });
        }
        any
    }

    pub fn deliver(&mut self, packet: Packet) {
        if self.nodes.contains_key(&packet.to) {
            self.step(
                packet.to,
                ReplicaEvent::Message { peer: packet.peer, envelope: packet.envelope },
            );
        }
    }

    /// Finishes everything that is in progress, without any ticks.
    pub fn quiesce(&mut self) {
        for _ in 0..10_000 {
            let mut busy = false;
            for node_id in self.nodes.keys().copied().collect::<Vec<_>>() {
                busy |= self.sync(node_id);
                busy |= self.work(node_id);
                busy |= self.read(node_id);
                busy |= self.transfer(node_id);
            }
            if let Some(packet) = self.network.pop_front() {
                self.deliver(packet);
                busy = true;
            }
            if !busy {
                return;
            }
        }
        panic!("the world does not come to rest");
    }

    /// Finishes everything that is in progress, and then lets three ticks pass.
    pub fn settle(&mut self) {
        self.quiesce();
        for _ in 0..3 {
            for node_id in self.nodes.keys().copied().collect::<Vec<_>>() {
                self.tick(node_id);
            }
            self.quiesce();
        }
    }

    /// Runs all nodes, one message at a time, until a condition holds. What is sent at that moment
    /// is still in the network.
    pub fn run_until(&mut self, holds: impl Fn(&World) -> bool) {
        let nodes: Vec<NodeId> = self.nodes.keys().copied().collect();
        let mut steps = 0..1_000_000;
        while !holds(self) {
            assert!(steps.next().is_some(), "the condition never holds");
            let mut act = |id: &NodeId| {
                self.sync(*id) || self.work(*id) || self.read(*id) || self.transfer(*id)
            };
            if !nodes.iter().any(&mut act) {
                match self.network.pop_front() {
                    Some(packet) => self.deliver(packet),
                    None => {
                        for node_id in nodes.iter() {
                            self.tick(*node_id);
                        }
                    }
                }
            }
        }
    }

    /// Whether the last of these nodes can write within ten election timeouts, while they reach
    /// only each other.
    pub fn serves(&mut self, nodes: &[NodeId]) -> bool {
        self.run(&[nodes], 60);
        let call = self.propose(nodes[nodes.len() - 1], "probe");
        self.run(&[nodes], 40);
        self.has_succeeded(call)
    }

    /// Runs `ticks` ticks with the network partitioned into `sides`. Returns the packets that would
    /// have crossed the partition, in order.
    pub fn run(&mut self, sides: &[&[NodeId]], ticks: u64) -> Vec<Packet> {
        let mut held = self.quiesce_sides(sides);
        for _ in 0..ticks {
            for node_id in sides.iter().copied().flatten() {
                self.tick(*node_id);
            }
            held.extend(self.quiesce_sides(sides));
        }
        held
    }

    fn quiesce_sides(&mut self, sides: &[&[NodeId]]) -> Vec<Packet> {
        let meet = |a, b| sides.iter().any(|side| side.contains(&a) && side.contains(&b));
        let mut held = Vec::new();
        let mut busy = true;
        while std::mem::take(&mut busy) {
            for &node_id in sides.iter().copied().flatten() {
                busy |= self.sync(node_id) | self.work(node_id) | self.read(node_id);
                let sends = std::mem::take(&mut self.node_mut(node_id).sends).into_iter();
                let (near, far): (Vec<_>, Vec<_>) =
                    sends.partition(|send| meet(node_id, send.peer.node_id));
                self.node_mut(node_id).sends = near;
                busy |= self.transfer(node_id);
                for send in far {
                    self.step(
                        node_id,
                        ReplicaEvent::SnapshotSent { to: send.to, succeeded: false },
                    );
                }
            }
            while let Some(packet) = self.network.pop_front() {
                busy = true;
                if meet(packet.from, packet.to) {
                    self.deliver(packet);
                } else {
                    held.push(packet);
                }
            }
        }
        held
    }

    /// Finishes everything that is in progress, without any ticks, but delivers nothing to one
    /// node.
    pub fn settle_without(&mut self, cut_off: NodeId) {
        for _ in 0..50 {
            for node_id in
                self.nodes.keys().copied().filter(|id| *id != cut_off).collect::<Vec<_>>()
            {
                self.sync(node_id);
                self.work(node_id);
            }
            while let Some(packet) = self.network.pop_front() {
                if packet.to != cut_off {
                    self.deliver(packet);
                }
            }
        }
    }

    /// Finishes everything that is in progress, without any ticks, but no state machine does its
    /// work.
    pub fn settle_without_machines(&mut self) {
        for _ in 0..50 {
            for node_id in self.nodes.keys().copied().collect::<Vec<_>>() {
                self.sync(node_id);
            }
            while let Some(packet) = self.network.pop_front() {
                self.deliver(packet);
            }
        }
    }

    /// Ticks one node until it leads.
    pub fn elect(&mut self, node_id: NodeId) {
        for _ in 0..100 {
            if self.status(node_id).role == Role::Leader {
                return;
            }
            self.tick(node_id);
            self.quiesce();
        }
        panic!("node {node_id} is not elected");
    }

    /// Lets time pass until some node leads.
    pub fn await_leader(&mut self) {
        for _ in 0..100 {
            let leads = |node: &Node| {
                node.replica.as_ref().is_some_and(|replica| replica.status().role == Role::Leader)
            };
            if self.nodes.values().any(leads) {
                return;
            }
            self.settle();
        }
        panic!("nobody is elected");
    }

    /// Transfers leadership to a node.
    pub fn elect_by_transfer(&mut self, to: NodeId) {
        let leader = self.nodes.keys().copied().find(|id| self.status(*id).role == Role::Leader);
        let leader = leader.expect("there is a leader");
        let completion = self.call(leader);
        self.step(leader, ReplicaEvent::TransferLeadership { to, completion, timeout_ticks: 50 });
        self.quiesce();
        assert_eq!(self.status(to).role, Role::Leader);
    }

    pub fn call(&mut self, node_id: NodeId) -> u64 {
        self.next_call += 1;
        self.calls.insert(self.next_call, node_id);
        self.next_call
    }

    pub fn propose(&mut self, node_id: NodeId, data: &str) -> u64 {
        self.propose_in(node_id, data, None)
    }

    pub fn propose_in(&mut self, node_id: NodeId, data: &str, expected_term: Option<u64>) -> u64 {
        let call = self.call(node_id);
        let proposals = vec![(Bytes::copy_from_slice(data.as_bytes()).into(), call)];
        self.step(node_id, ReplicaEvent::Propose { proposals, timeout_ticks: 50, expected_term });
        call
    }

    pub fn read_index(&mut self, node_id: NodeId) -> u64 {
        let completion = self.call(node_id);
        let floor = self.nodes.values().map(|node| node.machine.applied_index).max();
        self.floors.insert(completion, floor.unwrap_or(0));
        self.step(node_id, ReplicaEvent::ReadIndex { completion, timeout_ticks: 50 });
        completion
    }

    pub fn wait_for_room(&mut self, node_id: NodeId, wanted: WantedRoom) -> u64 {
        let completion = self.call(node_id);
        self.step(node_id, ReplicaEvent::WaitForRoom { completion, timeout_ticks: 50, wanted });
        completion
    }

    /// Asks for a change. A group of one may grow, as if its node had been started again without
    /// initial members.
    pub fn change(&mut self, node_id: NodeId, change: Vec<Change>) -> u64 {
        let node = self.node_mut(node_id);
        if let (Some(replica), [_]) = (&mut node.replica, &node.options.group.initial_members[..]) {
            replica.context_mut().options.group_mut().initial_members.clear();
            node.options.group_mut().initial_members.clear();
        }
        self.change_as_started(node_id, change)
    }

    pub fn change_as_started(&mut self, node_id: NodeId, change: Vec<Change>) -> u64 {
        let completion = self.call(node_id);
        let request = crate::replica::ChangeRequest::new(change, 50);
        self.step(node_id, ReplicaEvent::ChangeMembership { request, completion });
        completion
    }

    /// The result of a call, which must have completed exactly once.
    pub fn outcome(&self, call: u64) -> &Result<Completion> {
        let node = self.node(self.calls[&call]);
        let mut outcomes = node.done.iter().filter(|(done, _)| *done == call);
        let outcome = outcomes.next().unwrap_or_else(|| panic!("call {call} is not done"));
        assert!(outcomes.next().is_none(), "call {call} completed twice");
        &outcome.1
    }

    pub fn is_done(&self, call: u64) -> bool {
        self.node(self.calls[&call]).done.iter().any(|(done, _)| *done == call)
    }

    pub fn has_succeeded(&self, call: u64) -> bool {
        self.is_done(call) && self.outcome(call).is_ok()
    }

    pub fn code(&self, call: u64) -> (Code, crate::types::error::Outcome) {
        let error = self.outcome(call).as_ref().expect_err("the call should have failed");
        (error.code, error.outcome)
    }

    /// What a node's state machine has applied.
    pub fn applied(&self, node_id: NodeId) -> Vec<String> {
        let entries = self.node(node_id).machine.entries.iter();
        entries.map(|(_, data)| String::from_utf8_lossy(data).into_owned()).collect()
    }

    /// Simulates a power cut on a node: unsynced data is lost.
    pub fn crash(&mut self, node_id: NodeId) {
        let open =
            self.calls.iter().filter(|(call, node)| **node == node_id && !self.is_done(**call));
        self.lost.extend(open.map(|(call, _)| *call).collect::<Vec<_>>());
        let node = self.node_mut(node_id);
        node.replica = None;
        node.unsynced.clear();
        node.work.clear();
        node.reads.clear();
        node.sends.clear();
        node.fetch = None;
        *node.log.lock().unwrap() = node.durable.clone();
        node.machine = match node.options.machine_kind {
            MachineKind::OnDisk => node.machine_durable.clone(),
            _ => Machine::default(),
        };
        self.network.retain(|packet| packet.from != node_id && packet.to != node_id);
    }

    /// Recovers the group from a stopped node, as if all others were lost.
    pub fn recover(&mut self, node_id: NodeId) {
        let plan = self.plan(node_id, &[]);
        self.apply(node_id, &plan);
    }

    /// A recovery from the log of `source`, which the nodes `others` have survived too.
    pub fn plan(&mut self, source: NodeId, others: &[NodeId]) -> Succession {
        self.plans += 1;
        let site = |node_id: &NodeId| Site {
            node_id: *node_id,
            incarnation: self.node(*node_id).options.incarnation.0,
            address: format!("host{node_id}:1"),
        };
        let log = self.node(source).durable.clone();
        let found = memberships(&log.recovered(), &Reader(Arc::new(Mutex::new(log))));
        let [_, last] = found.unwrap().expect("the source has a log");
        let formation = Uuid([0x80 + self.plans; 16]);
        Succession::new(formation, site(&source), &last, others.iter().map(site).collect())
    }

    /// What a plan has yet to write on a stopped node.
    pub fn records_of(&self, node_id: NodeId, plan: &Succession) -> Vec<Record> {
        let node = self.node(node_id);
        let records = if node_id == plan.source.node_id {
            continue_from(&node.durable.recovered(), &Reader(node.log.clone()), plan)
        } else {
            fence(&node.durable.recovered(), plan.formation)
        };
        records.unwrap()
    }

    /// Stops a node, and applies a plan there.
    pub fn apply(&mut self, node_id: NodeId, plan: &Succession) {
        self.crash(node_id);
        self.write(node_id, &self.records_of(node_id, plan));
    }

    /// Appends to the log of a stopped node.
    pub fn write(&mut self, node_id: NodeId, records: &[Record]) {
        for record in records {
            self.node_mut(node_id).durable.apply(record);
        }
        self.crash(node_id);
    }

    /// Deletes what a stopped node holds, as `raftctl forget-group --force` does.
    pub fn forget(&mut self, node_id: NodeId) {
        let node = self.node_mut(node_id);
        let meta = tombstone(&node.durable.recovered()).unwrap().unwrap_or_default();
        node.durable = LogModel { meta, ..LogModel::default() };
        node.store.clear();
        self.crash(node_id);
    }

    /// Restarts a node from the contents of its disk.
    pub fn restart(&mut self, node_id: NodeId) -> Result<()> {
        let applied_index = self.restart_without_machine(node_id)?;
        let node = self.node(node_id);
        let is_on_disk = node.options.machine_kind == MachineKind::OnDisk;
        let mut stored = Vec::from_iter(node.store.values());
        stored.retain(|it| is_on_disk || it.received.index == applied_index);
        let newest = stored.into_iter().max_by_key(|it| it.received.index);
        let keys = newest.and_then(StoredSnapshot::decoded_keys);
        self.step(node_id, ReplicaEvent::MachineOpened { applied_index, keys });
        Ok(())
    }

    /// Like `restart`, but the state machine is not open yet. Returns the applied index that it
    /// will report.
    pub fn restart_without_machine(&mut self, node_id: NodeId) -> Result<Index> {
        let node = self.node_mut(node_id);
        node.options.boot_counter += 1;
        let recovered = node.durable.recovered();
        let usable = |stored: &&StoredSnapshot| {
            stored.received.index >= recovered.compacted_index
                && stored.received.index <= recovered.last_index
                && SnapshotTrust::in_state(&recovered, stored.received.index)
                    != SnapshotTrust::Never
        };
        let rank = |stored: &&StoredSnapshot| {
            (SnapshotTrust::in_state(&recovered, stored.received.index), stored.received.index)
        };
        // As in the runtime, an in-memory state machine starts from the newest snapshot in the
        // store.
        if node.options.machine_kind != MachineKind::OnDisk && recovered.unrestored.is_none() {
            let newest = node.store.values().filter(usable).max_by_key(rank);
            node.options.stored_snapshot = newest.map(|stored| stored.received.clone().into());
            node.machine = newest.map(|stored| stored.machine.clone()).unwrap_or_default();
        }
        let applied = node.machine.applied_index;
        let reader = Arc::new(Reader(node.log.clone()));
        let options = node.options.clone();
        node.replica = Some(Replica::open(options, Some(&recovered), reader)?);
        Ok(applied)
    }
}
