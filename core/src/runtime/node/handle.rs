//! The state that a node's handles, event loop and other threads share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;

use super::super::calls::backup_call::{BackupCall, BackupDone};
use super::super::calls::completions::{Completions, Delivered};
use super::super::calls::events::Events;
use super::super::calls::group_handle::GroupHandle;
use super::super::calls::inbox::{Command, Inbox, NewMachine};
use super::super::calls::running_groups::RunningGroups;
use super::super::calls::{closed, Done};
use super::super::control::Control;
use super::super::handlers::Handlers;
use super::super::machine::lingering::{self, Owner, StateId};
use super::super::machine::threads::MachineThreads;
use super::super::memory::Budget;
use super::super::snapshots::back_up::Backups;
use super::super::snapshots::backup_schedule::BackupSchedule;
use super::super::snapshots::program_storage::ProgramStorage;
use super::super::snapshots::rate_limit::RateLimit;
use super::super::snapshots::transfers::Transfers;
use super::super::snapshots::MachineSnapshots;
use super::super::supervisor::{Lane, Supervisor};
use super::super::system::System;
use super::super::timers::Timers;
use super::super::watched_store::WatchedStore;
use super::health::{self, GroupFacts, NodeFacts, Onsets};
use crate::diagnostics::metrics::{self, Counters, GroupMetrics, Histogram, NodeMetrics};
use crate::diagnostics::overview::Overview;
use crate::directory::Identity;
use crate::disk::Disk;
use crate::machine::{Caller, Machine, MachineKind, StateGuard};
use crate::options::{GroupOptions, NodeOptions};
use crate::os::fork::fork_generation;
use crate::os::lock::{Condvar, Mutex};
use crate::os::socket::OwnedSocket;
use crate::security::{Credentials, Security};
use crate::snapshot::SnapshotStore;
use crate::transport::SuppliedSocket;
use crate::types::charter::{
    Evicted, Generation, Lineage, Mandate, UndeletedState, DELETE_BY_HAND,
};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::status::{Health, NodeStatus};
use crate::types::storage::Storage;

pub(crate) struct NodeHandle {
    pub(crate) options: NodeOptions,
    pub(crate) identity: Identity,
    pub(in crate::runtime) state_owner: Owner,
    /// The address that peers connect to.
    pub(crate) advertised_address: String,
    /// `options` with that address, which all replicas share.
    pub(in crate::runtime) options_of_replicas: Arc<NodeOptions>,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) system: Arc<dyn System>,
    /// `None` without TLS.
    pub(crate) security: Option<Arc<Security>>,
    pub(in crate::runtime) completions: Arc<Completions>,
    pub(in crate::runtime) machine_threads: Arc<MachineThreads>,
    pub(crate) supervisor: Arc<Supervisor>,
    pub(in crate::runtime) snapshots: Arc<SnapshotStore>,
    pub(in crate::runtime) machine_snapshots: Arc<MachineSnapshots>,
    /// `None` unless the program has a checkpoint store of its own.
    pub(in crate::runtime) checkpoint_store: Option<Arc<WatchedStore>>,
    pub(in crate::runtime) transfers: Arc<Transfers>,
    pub(in crate::runtime) backups: Arc<Backups>,
    backup_schedule: Arc<BackupSchedule>,
    /// Held by the catalog that may call its factory. The last callbacks outlast a catalog's stop.
    has_factory: AtomicBool,
    /// The sums of the metrics of all groups.
    counters: Arc<Counters>,
    /// Time to write and sync the log.
    pub(in crate::runtime) sync_times: Histogram,
    /// Round-trip time to each peer.
    pub(in crate::runtime) round_trips: Mutex<BTreeMap<NodeId, Histogram>>,
    groups: Arc<RunningGroups>,
    /// The groups that the log held when the node was opened, each with the lineage of its
    /// replica. That is empty for a tombstone, and once the group is forgotten.
    recovered_groups: Mutex<BTreeMap<GroupId, Lineage>>,
    predecessors: Predecessors,
    /// The replicas as they were when they last stopped, until they are forgotten.
    stopped_replicas: Mutex<BTreeMap<GroupId, Box<StoppedReplica>>>,
    /// What the tombstones say of the program's states: see `event_loop/stopped.rs`.
    undeleted_states: Mutex<BTreeMap<GroupId, Box<UndeletedState>>>,
    /// The recovered groups in which other members rely on this node's vote. Each stays here until
    /// the program has run and stopped it.
    awaited_groups: Mutex<BTreeSet<GroupId>>,
    /// Groups that are not running here, each with the leader that considers this node a member.
    pub(in crate::runtime) missed_groups: Mutex<Vec<(GroupId, NodeId)>>,
    /// The nodes that are connected and were heard recently, and whether their logs have space, as
    /// of the last tick.
    pub(in crate::runtime) reachable_nodes: Mutex<Vec<(PeerIdentity, bool)>>,
    /// Work that has failed temporarily and is being retried, as of the last tick.
    pub(in crate::runtime) shortages: Mutex<Vec<String>>,
    next_key: AtomicU64,
    /// A caller has asked for the free space, so the next tick measures it.
    pub(in crate::runtime) wants_free_space: AtomicBool,
    status: Mutex<NodeStatus>,
    /// When the event loop last gave the replicas a tick.
    ticked_at: Mutex<Instant>,
    onsets: Mutex<Onsets>,
    /// The last node that claimed, without causing a mark, that the data directory was rolled back,
    /// and when.
    rollback_claim: Mutex<Option<(NodeId, Instant)>>,
    /// Why the last audit of the snapshot directory has failed.
    pub(in crate::runtime) audit_failure: Mutex<Option<String>>,
    pub(crate) control: Arc<Control>,
    pub(crate) events: Arc<Events>,
    pub(crate) timers: Arc<Timers>,
    pub(crate) handlers: Handlers,
    pub(in crate::runtime) budget: Arc<Budget>,
    fork_generation: u64,
    end: Mutex<End>,
    ended: Condvar,
}

/// The progress of `close`.
#[derive(Default)]
struct End {
    begun: bool,
    result: Option<Result<()>>,
    waiting: Vec<Done>,
    worker: Option<JoinHandle<()>>,
}

/// The inputs for constructing a node handle.
pub(in crate::runtime) struct Parts {
    pub(in crate::runtime) system: Arc<dyn System>,
    pub(in crate::runtime) security: Option<Arc<Security>>,
    pub(in crate::runtime) options: NodeOptions,
    pub(in crate::runtime) identity: Identity,
    pub(in crate::runtime) address: String,
    pub(in crate::runtime) inbox: Arc<Inbox>,
    pub(in crate::runtime) snapshots: Arc<SnapshotStore>,
    pub(in crate::runtime) snapshot_disk: Option<Arc<dyn Disk>>,
    pub(in crate::runtime) supervisor: Arc<Supervisor>,
    pub(in crate::runtime) checkpoint_store: Option<Arc<WatchedStore>>,
    pub(in crate::runtime) recovered_groups: BTreeMap<GroupId, Lineage>,
    pub(in crate::runtime) predecessors: Predecessors,
    pub(in crate::runtime) awaited_groups: BTreeSet<GroupId>,
}

/// The recovered formations of a catalog's groups that the log held when the node was opened, each
/// with those that came before it.
type Predecessors = Vec<(Uuid, Vec<[u8; 16]>)>;

struct StoppedReplica {
    generation: Generation,
    had_started: Result<bool>,
    /// Of its log, which may be that of another generation if the replica did not open.
    lineage: Lineage,
}

/// The longest frame body in bytes: the largest entry plus its overhead.
pub(in crate::runtime) const FRAME_BYTES_MAX: usize = 36 << 20;

impl NodeHandle {
    pub(in crate::runtime) fn new(parts: Parts) -> NodeHandle {
        let Parts { system, options, identity, address, inbox, recovered_groups, .. } = parts;
        let Parts { snapshots, supervisor, security, awaited_groups, .. } = parts;
        let advertised_address = match options.advertised_address.as_str() {
            "" => address,
            advertised => advertised.to_string(),
        };
        let status = NodeStatus {
            cluster: identity.cluster.clone(),
            node_id: identity.node_id,
            incarnation: identity.incarnation,
            boot_counter: identity.boot_counter,
            address: advertised_address.clone(),
            ..NodeStatus::default()
        };
        let completions = Arc::<Completions>::default();
        let events = Arc::new(Events::new(completions.clone(), system.clone()));
        let groups = Arc::<RunningGroups>::default();
        let transfers = Arc::new(Transfers {
            node_id: identity.node_id,
            shortage: Mutex::default(),
            election_timeout: options.election_timeout(),
            all: Default::default(),
            scarcity: Default::default(),
            snapshot_disk: parts.snapshot_disk,
            send_limit: Arc::new(RateLimit::new(options.snapshot_send_bytes_per_second)),
            receive_limit: Arc::new(RateLimit::new(options.snapshot_receive_bytes_per_second)),
            store: snapshots.clone(),
            groups: groups.clone(),
            events: events.clone(),
            inbox: inbox.clone(),
            system: system.clone(),
        });
        let backups = Arc::new(Backups {
            cluster: identity.cluster.clone(),
            store: snapshots.clone(),
            supervisor: supervisor.clone(),
            delayed_fetches: Mutex::default(),
            inbox: inbox.clone(),
            system: system.clone(),
        });
        let backup_schedule =
            BackupSchedule::new(&identity, &options.directory, &backups, &completions);
        let (store, has_storage) = (snapshots.clone(), options.snapshot_storage.is_some());
        let machine_snapshots = MachineSnapshots::new(store, supervisor.clone(), has_storage);
        // The inbox holds groups, which hold the budget.
        let of_budget = Arc::downgrade(&inbox);
        let notify = move |key| {
            // This fails only after close, when nothing waits for room.
            let _ = of_budget.upgrade().map(|inbox| inbox.command(Command::RoomFreed { key }));
        };
        NodeHandle {
            state_owner: Owner::new(system.process(), identity.incarnation, &options.directory),
            budget: Arc::new(Budget::new(options.memory_bytes_max, Arc::new(notify))),
            options_of_replicas: Arc::new(NodeOptions {
                advertised_address: advertised_address.clone(),
                ..options.clone()
            }),
            options,
            identity,
            advertised_address,
            inbox,
            timers: Arc::new(Timers::of_node(
                system.clone(),
                completions.clone(),
                supervisor.clone(),
            )),
            handlers: Handlers::default(),
            ticked_at: Mutex::new(system.now()),
            onsets: Mutex::default(),
            rollback_claim: Mutex::default(),
            audit_failure: Mutex::default(),
            system,
            security,
            counters: Arc::default(),
            sync_times: Histogram::default(),
            round_trips: Mutex::default(),
            has_factory: AtomicBool::new(false),
            wants_free_space: AtomicBool::new(false),
            completions,
            machine_threads: Arc::default(),
            supervisor,
            machine_snapshots: Arc::new(machine_snapshots),
            checkpoint_store: parts.checkpoint_store,
            snapshots,
            transfers,
            backups,
            backup_schedule,
            groups,
            recovered_groups: Mutex::new(recovered_groups),
            predecessors: parts.predecessors,
            stopped_replicas: Mutex::default(),
            undeleted_states: Mutex::default(),
            reachable_nodes: Mutex::default(),
            awaited_groups: Mutex::new(awaited_groups),
            missed_groups: Mutex::default(),
            shortages: Mutex::default(),
            next_key: AtomicU64::new(1),
            status: Mutex::new(status),
            control: Arc::default(),
            events,
            fork_generation: fork_generation(),
            end: Mutex::default(),
            ended: Condvar::new(),
        }
    }

    /// Refuses a call in a forked child, which has none of the node's threads.
    pub(crate) fn check_process(&self) -> Result<()> {
        if !self.is_forked() {
            return Ok(());
        }
        Err(Error::rejected(
            Code::Forked,
            "this process was forked from the one that opened the node, and cannot use it",
        ))
    }

    pub(crate) fn is_forked(&self) -> bool {
        fork_generation() != self.fork_generation
    }

    pub(crate) fn command(&self, command: Command) -> Result<()> {
        self.inbox.command(command).map_err(|_| closed())
    }

    pub(crate) fn start_group(
        &self,
        options: GroupOptions,
        mandate: Option<Mandate>,
        machine: Machine,
    ) -> Result<Arc<GroupHandle>> {
        self.check_not_barred(options.group_id)?;
        self.check_state_deleted(options.group_id)?;
        let key = self.next_key.fetch_add(1, Ordering::Relaxed);
        let group = GroupHandle::new(key, options, self.options.tick_ms);
        let mut group =
            group.on_node(self.system.clone(), self.budget.clone(), machine.pool, mandate);
        group.metrics = Arc::new(GroupMetrics::new(self.counters.clone()));
        let group = Arc::new(group);
        // This runs the program's code. If that panics, the group id must remain free.
        let machine = NewMachine::new(machine);
        self.groups.add(&group)?;
        if let Err(error) = self.command(Command::StartGroup { group: group.clone(), machine }) {
            // Another thread may have found the group meanwhile, and be waiting for it to stop.
            self.remove_group(&group);
            end_group(&group, error.clone());
            return Err(error);
        }
        self.backup_schedule.add(&group, &self.options);
        Ok(group)
    }

    /// Continues a backup after its linearizable `read`, without which a member that is cut off
    /// would report backups of an old state as successful.
    pub(crate) fn back_up(
        &self,
        group: Arc<GroupHandle>,
        archive: Arc<dyn Storage>,
        read: Result<()>,
        done: BackupDone,
    ) {
        group.reserve_continuation();
        let archive = self.archive(archive);
        let call = Box::new(BackupCall::new(group, self.completions.clone(), archive, done));
        match read {
            Ok(()) => self.backups.begin(call),
            Err(error) => call.finish(Err(error)),
        }
    }

    /// Wraps an archive of the program, so that its calls block only for a bounded time.
    pub(in crate::runtime) fn archive(&self, archive: Arc<dyn Storage>) -> Arc<dyn Storage> {
        Arc::new(ProgramStorage::new(archive, &self.supervisor, Lane::Archive, &self.options))
    }

    /// Passes a socket that the program has accepted to the event loop.
    pub(crate) fn accept(&self, socket: OwnedSocket, already_read: &[u8]) -> Result<()> {
        self.check_process()?;
        let refused = |why: &str| {
            Error::rejected(Code::InvalidArgument, format!("the socket cannot be accepted: {why}"))
        };
        if self.security.is_none() {
            return Err(refused(
                "this node does not authenticate its peers; open it with `cluster_key` or \
                 `certificate`",
            ));
        }
        let socket = SuppliedSocket::new(socket, already_read).map_err(|why| refused(&why))?;
        self.command(Command::Accept(socket))
    }

    /// Limits the rates of all snapshot transfers together; 0 means no limit.
    pub(crate) fn limit_transfers(
        &self,
        send_bytes_per_second: u64,
        receive_bytes_per_second: u64,
    ) {
        self.transfers.send_limit.set(send_bytes_per_second);
        self.transfers.receive_limit.set(receive_bytes_per_second);
    }

    /// All running groups, sorted by id.
    pub(crate) fn groups(&self) -> Vec<Arc<GroupHandle>> {
        self.groups.all()
    }

    pub(crate) fn group(&self, group_id: GroupId) -> Option<Arc<GroupHandle>> {
        if self.is_forked() {
            // A thread that does not exist in the child may have held the lock.
            return None;
        }
        self.groups.get(group_id)
    }

    fn remove_group(&self, group: &GroupHandle) {
        self.groups.remove(group);
        // A group that has run was stopped on purpose. One that could not start is still awaited.
        if group.status().applied_index > 0 {
            self.awaited_groups.lock().remove(&group.options.group_id);
        }
    }

    /// Called when the group's state machine has been dropped: the group may start again, and
    /// `stop` calls return.
    pub(in crate::runtime) fn group_ended(&self, group: &GroupHandle) {
        self.remove_group(group);
        let call = |done: Done| Delivered::Run(Box::new(move || done(Ok(()))));
        self.completions.push_all(&mut group.set_ended().into_iter().map(call).collect());
    }

    /// Deletes the data of a group, and calls `done` when that is durable: see
    /// `event_loop/stopped.rs`.
    pub(crate) fn forget(
        &self,
        group_id: GroupId,
        evicted: Option<Evicted>,
        done: Done,
    ) -> Result<()> {
        self.check_process()?;
        // Its state machine may outlive its replica.
        if self.group(group_id).is_some() && evicted.is_none() {
            let message =
                format!("group {group_id} runs on this node: stop it before it is forgotten");
            return Err(Error::rejected(Code::GroupExists, message));
        }
        self.command(Command::ForgetGroup { group_id, evicted, done })
    }

    /// Lets the id of an evicted replica start again, and calls `done` when that is durable.
    pub(crate) fn state_deleted(
        &self,
        group_id: GroupId,
        generation: Generation,
        done: Done,
    ) -> Result<()> {
        self.command(Command::StateDeleted { group_id, generation, done })
    }

    pub(in crate::runtime) fn note_undeleted_state(
        &self,
        id: GroupId,
        state: Option<UndeletedState>,
    ) {
        let mut states = self.undeleted_states.lock();
        match state {
            Some(state) => states.insert(id, Box::new(state)),
            None => states.remove(&id),
        };
    }

    pub(crate) fn undeleted_state(&self, group_id: GroupId) -> Option<UndeletedState> {
        self.undeleted_states.lock().get(&group_id).map(|state| (**state).clone())
    }

    /// **Errors**: `Busy` while the program has yet to delete its state of an evicted replica.
    pub(in crate::runtime) fn check_state_deleted(&self, group_id: GroupId) -> Result<()> {
        let Some(UndeletedState { generation, .. }) = self.undeleted_state(group_id) else {
            return Ok(());
        };
        let message = format!(
            "group {group_id} is blocked on this node until the catalog's callback `delete` has \
             succeeded for its generation {generation}. If the node has no catalog any more, \
             {DELETE_BY_HAND}"
        );
        Err(Error::rejected(Code::Busy, message))
    }

    /// There is no `lineage` if the replica was never opened.
    pub(in crate::runtime) fn note_stopped(&self, group: &GroupHandle, lineage: Option<Lineage>) {
        let (group_id, generation) = (group.options.group_id, group.generation());
        let lineage = lineage.or_else(|| self.stopped_lineage(group_id)).unwrap_or_default();
        let stopped = StoppedReplica { generation, had_started: group.has_started(), lineage };
        self.stopped_replicas.lock().insert(group_id, Box::new(stopped));
    }

    /// What [`GroupHandle::has_started`] returned when this generation last stopped here.
    pub(crate) fn had_started(&self, group_id: GroupId, generation: Generation) -> Result<bool> {
        let replicas = self.stopped_replicas.lock();
        let stopped = replicas.get(&group_id).filter(|it| it.generation == generation);
        stopped.map_or(Ok(false), |it| it.had_started.clone())
    }

    /// What the log holds of a group whose replica is not open.
    pub(crate) fn stopped_lineage(&self, group_id: GroupId) -> Option<Lineage> {
        let stopped = self.stopped_replicas.lock().get(&group_id).map(|it| it.lineage);
        stopped.or_else(|| self.recovered_lineage(group_id))
    }

    pub(in crate::runtime) fn note_forgotten(&self, group_id: GroupId) {
        self.stopped_replicas.lock().remove(&group_id);
        self.awaited_groups.lock().remove(&group_id);
        self.recovered_groups.lock().entry(group_id).and_modify(|it| *it = Lineage::default());
    }

    /// `None` unless the log held the group when the node was opened.
    pub(crate) fn recovered_lineage(&self, group_id: GroupId) -> Option<Lineage> {
        self.recovered_groups.lock().get(&group_id).copied()
    }

    /// The formations from which this one was recovered. Empty unless the node was opened with it,
    /// as it is after any recovery, of the group or of its catalog.
    pub(crate) fn predecessors_of(&self, formation: Uuid) -> Vec<[u8; 16]> {
        let found = self.predecessors.iter().find(|(held, _)| *held == formation);
        found.map(|(_, predecessors)| predecessors.clone()).unwrap_or_default()
    }

    /// The groups of a catalog that the log held when the node was opened, and still holds, and
    /// those with an undeleted state.
    pub(crate) fn left_by_catalog(&self) -> Vec<GroupId> {
        let mut groups: Vec<GroupId> = self.undeleted_states.lock().keys().copied().collect();
        let recovered = self.recovered_groups.lock();
        groups.extend(recovered.iter().filter(|(_, held)| held.generation != 0).map(|(id, _)| *id));
        groups
    }

    /// The incarnation with which a node runs, if it can be reached.
    pub(crate) fn reach(&self, node_id: NodeId) -> Option<Uuid> {
        if node_id == self.identity.node_id {
            return Some(self.identity.incarnation);
        }
        let nodes = self.reachable_nodes.lock();
        nodes.iter().find(|(peer, _)| peer.node_id == node_id).map(|(peer, _)| peer.incarnation)
    }

    /// Whether the log of a node has space for entries, if it can be reached.
    pub(crate) fn has_space(&self, node_id: NodeId) -> Option<bool> {
        if node_id == self.identity.node_id {
            return Some(!self.status.lock().full);
        }
        let nodes = self.reachable_nodes.lock();
        nodes.iter().find(|(peer, _)| peer.node_id == node_id).map(|(_, has_space)| *has_space)
    }

    pub(crate) fn status(&self) -> NodeStatus {
        NodeStatus { snapshot_bytes: self.snapshots.total_bytes(), ..self.brief_status() }
    }

    /// Without the sum over all snapshots, which takes too long for every tick.
    fn brief_status(&self) -> NodeStatus {
        let expires = self.security.as_ref().map_or(0, |security| security.expires_seconds());
        NodeStatus { certificate_expires_seconds: expires, ..self.status.lock().clone() }
    }

    /// See [`crate::Node::health`].
    pub(crate) fn health(&self) -> Health {
        // Read this first: when the audit's failure ends, the groups have published its findings.
        let node = self.facts();
        let groups = self.groups();
        let mut awaited_groups: Vec<GroupId> = self.awaited_groups.lock().iter().copied().collect();
        let runs =
            |id: &GroupId| groups.binary_search_by_key(id, |group| group.options.group_id).is_ok();
        awaited_groups.retain(|id| !runs(id));
        let mut missed_groups = self.missed_groups.lock().clone();
        missed_groups.retain(|(id, _)| !runs(id) && awaited_groups.binary_search(id).is_err());
        let (awaited_from_catalog, awaited_groups) = (awaited_groups.into_iter())
            .partition(|id| self.recovered_lineage(*id).is_some_and(|held| held.generation != 0));
        let lingering = lingering::on_disk(self.state_owner);
        let facts = GroupFacts {
            of_handlers: self.handlers.health(),
            awaited_groups,
            awaited_from_catalog,
            missed_groups,
            lingering_groups: lingering.iter().map(|state| state.group_id).collect(),
            peers: self.reachable_nodes.lock().iter().map(|(peer, _)| *peer).collect(),
        };
        health::of_node(&node, &facts, &groups, &mut self.onsets.lock())
    }

    fn facts(&self) -> NodeFacts<'_> {
        let now = self.system.now();
        NodeFacts {
            status: self.brief_status(),
            options: &self.options,
            is_closing: self.end.lock().begun,
            now_seconds: self.system.unix_seconds(),
            since_tick: now.saturating_duration_since(*self.ticked_at.lock()),
            rollback_claim: self
                .rollback_claim
                .lock()
                .map(|(by, at)| (by, now.saturating_duration_since(at))),
            storage_problem: self.snapshots.check_open().err().map(|error| error.message),
            audit_failure: self.audit_failure.lock().clone(),
            checkpoint_hang: self.checkpoint_store.as_ref().and_then(|store| store.hang()),
            shortages: self.shortages.lock().clone(),
            storage_hang: self.supervisor.hang(Lane::Storage),
        }
    }

    /// Makes the caller the only catalog that calls a factory. False while another one does.
    pub(crate) fn claim_factory(&self) -> bool {
        !self.has_factory.swap(true, Ordering::SeqCst)
    }

    pub(crate) fn release_factory(&self) {
        let was_claimed = self.has_factory.swap(false, Ordering::SeqCst);
        debug_assert!(was_claimed, "a catalog has released a factory that it had not claimed");
    }

    /// Records that the program may change its files of a group until the result is dropped.
    pub(crate) fn guard_files(&self, group_id: GroupId) -> StateGuard {
        lingering::guard(self.state_id(group_id), MachineKind::OnDisk)
    }

    /// What bars the id if a request to change those files fails asynchronously.
    pub(crate) fn caller_for_files(&self, group_id: GroupId) -> Arc<impl Caller + 'static> {
        Arc::new(self.state_id(group_id))
    }

    /// See [the contract](crate::machine#the-contract).
    pub(crate) fn check_not_barred(&self, group_id: GroupId) -> Result<()> {
        lingering::check_not_barred(self.state_id(group_id))
    }

    pub(crate) fn count_barred_groups(&self) -> usize {
        let states = lingering::on_disk(self.state_owner).into_iter();
        let barred = states.filter(|state| lingering::is_barred(*state));
        barred.map(|state| state.group_id).collect::<BTreeSet<GroupId>>().len()
    }

    pub(in crate::runtime) fn state_id(&self, group_id: GroupId) -> StateId {
        StateId { group_id, owner: self.state_owner }
    }

    pub(in crate::runtime) fn record_rollback_claim(&self, by: NodeId) {
        let now = self.system.now();
        let before = self.rollback_claim.lock().replace((by, now));
        if before.is_none_or(|(_, at)| now.saturating_duration_since(at) > health::DOUBT_LASTS) {
            tracing::error!("{}", health::rollback_claim(by));
        }
    }

    /// Called by the event loop at every tick.
    pub(in crate::runtime) fn tick(&self, now: Instant) {
        self.machine_snapshots.tick(now);
        self.budget.tick();
        if let Some(security) = &self.security {
            security.warn_of_expiry(self.system.unix_seconds());
        }
    }

    pub(in crate::runtime) fn note_tick(&self, now: Instant) {
        *self.ticked_at.lock() = now;
        let facts = self.facts();
        self.onsets.lock().observe(&facts);
    }

    /// Requests a measurement of the free space for the next status. Measuring may block, so this
    /// call does not wait for it.
    pub(crate) fn refresh_free_space(&self) {
        self.wants_free_space.store(true, Ordering::Relaxed);
    }

    /// See [`crate::Node::metrics`].
    pub(crate) fn metrics(&self) -> String {
        self.refresh_free_space();
        let (groups, health) = (self.groups(), self.health());
        let overview = Overview::of(groups.iter().filter_map(|group| group.reported()));
        let of_program = metrics::text_of_program(self.handlers.metrics());
        let (counters, sync) = (&*self.counters, &self.sync_times);
        let metrics = NodeMetrics { counters, sync, round_trips: &self.round_trips.lock() };
        metrics::text(&self.status(), &health, self.system.unix_seconds(), &metrics, &overview)
            + &of_program
    }

    /// Starts timing a call, if it is sampled. Invoke the returned closure when the call completes.
    pub(crate) fn timer(&self, group: &GroupHandle) -> Option<impl FnOnce() + Send + 'static> {
        group.metrics.samples_call().then(|| {
            let (system, metrics) = (self.system.clone(), group.metrics.clone());
            let begun = system.now();
            move || {
                let length = system.now().saturating_duration_since(begun);
                metrics.observe_call(length);
            }
        })
    }

    pub(in crate::runtime) fn publish(&self, update: impl FnOnce(&mut NodeStatus)) {
        update(&mut self.status.lock());
    }

    pub(in crate::runtime) fn set_worker(&self, worker: JoinHandle<()>) {
        self.end.lock().worker = Some(worker);
    }

    /// Begins to close the node. A second call does nothing.
    pub(crate) fn begin_close(&self) {
        let begun = std::mem::replace(&mut self.end.lock().begun, true);
        if !begun {
            // Only the event loop closes the inbox, and it does that after this command. So the
            // command is accepted.
            let _ = self.inbox.command(Command::Close);
        }
    }

    /// Blocks until the node is closed.
    pub(crate) fn wait_closed(&self) -> Result<()> {
        let mut end = self.end.lock();
        while end.result.is_none() {
            end = self.ended.wait(end);
        }
        let result = end.result.clone().unwrap_or(Ok(()));
        let worker = end.worker.take();
        drop(end);
        if let Some(worker) = worker {
            // The thread has nothing left to do but return. Its panics are caught inside.
            let _ = worker.join();
        }
        result
    }

    /// Calls `done` once the node is closed, which may be immediately.
    pub(crate) fn when_closed(&self, done: Done) {
        let mut end = self.end.lock();
        match end.result.clone() {
            Some(result) => {
                drop(end);
                done(result);
            }
            None => end.waiting.push(done),
        }
    }

    /// Completes `close` with an error while the worker thread is still waiting for the disk. That
    /// thread is detached.
    pub(in crate::runtime) fn set_closed_early(&self, error: Error) {
        tracing::error!("{error}");
        drop(self.end.lock().worker.take());
        self.set_closed(Err(error));
    }

    /// The worker thread's last action: wakes everything that waits for this node.
    pub(in crate::runtime) fn set_closed(&self, result: Result<()>) {
        self.inbox.close();
        self.timers.close();
        // Groups remain only if closing the node failed.
        for group in self.groups.take_all() {
            end_group(&group, closed());
        }
        let mut end = self.end.lock();
        end.result = Some(result.clone());
        let waiting = std::mem::take(&mut end.waiting);
        drop(end);
        self.ended.notify_all();
        for done in waiting {
            let result = result.clone();
            Delivered::Run(Box::new(move || done(result))).call();
        }
    }

    pub(crate) fn set_credentials(&self, credentials: &Credentials) -> Result<()> {
        let Some(security) = &self.security else {
            let message =
                "this node has plain connections, and cannot change that while it runs: open \
                           it with `cluster_key` or `certificate`";
            return Err(Error::rejected(Code::InvalidArgument, message));
        };
        security.replace(credentials)?;
        let (node, expires_seconds) = (self.identity.node_id, security.expires_seconds());
        match credentials {
            Credentials::ClusterKey(keys) => {
                let accepted_keys = keys.split_whitespace().count();
                tracing::info!(node, accepted_keys, "the cluster keys of this node were replaced");
            }
            Credentials::Certificate { .. } => {
                tracing::info!(node, expires_seconds, "the certificate of this node was replaced");
            }
        }
        Ok(())
    }
}

/// Puts a group out of service, and invokes the callbacks waiting for its end on this thread.
fn end_group(group: &GroupHandle, error: Error) {
    group.put_out_of_service(error);
    group.subscriptions.end();
    for done in group.set_ended() {
        Delivered::Run(Box::new(move || done(Ok(())))).call();
    }
}
