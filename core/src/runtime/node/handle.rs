//! The state that a node's handles, event loop and other threads share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use super::backups::NodeBackups;
use super::closing::Closing;
use super::health::{self, GroupFacts, NodeFacts, ProblemHistory};
use super::inventory::GroupInventory;
use super::monitor::{Monitor, Observations};
use super::program_files::ProgramFiles;
use crate::diagnostics::counters::{Counters, GroupMetrics};
use crate::diagnostics::metrics;
use crate::diagnostics::overview::Overview;
use crate::directory::DirectoryIdentity;
use crate::disk::Disk;
use crate::machine::{Machine, MachineKind};
use crate::options::{GroupOptions, NodeOptions};
use crate::os::fork::fork_generation;
use crate::os::lock::Mutex;
use crate::os::socket::OwnedSocket;
use crate::runtime::backup::{Backups, RestoreWaits};
use crate::runtime::calls::completions::{Completions, Invocation};
use crate::runtime::calls::events::EventDispatcher;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::{Inbox, LoopCommand, NewMachine};
use crate::runtime::calls::running_groups::RunningGroups;
use crate::runtime::calls::{DoneCallback, closed};
use crate::runtime::control::Control;
use crate::runtime::handlers::Handlers;
use crate::runtime::machine::lingering::{self, StateOwner};
use crate::runtime::machine::threads::MachineThreads;
use crate::runtime::memory::MemoryBudget;
use crate::runtime::snapshots::MachineSnapshots;
use crate::runtime::supervisor::{Lane, Supervisor};
use crate::runtime::system::System;
use crate::runtime::timers::Timers;
use crate::runtime::transfer::{RateLimit, TransferRegistry};
use crate::runtime::watched_store::WatchedStore;
use crate::security::{Credentials, Security};
use crate::snapshot::SnapshotStore;
use crate::transport::SuppliedSocket;
use crate::types::charter::{Charter, Evicted, Generation};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::problem::ProblemKind;
use crate::types::status::{Health, NodeStatus};

pub(crate) struct NodeHandle {
    config: Config,
    inbox: Arc<Inbox>,
    system: Arc<dyn System>,
    threads: Threads,
    stores: Stores,
    groups: GroupResources,
    program_files: ProgramFiles,
    inventory: GroupInventory,
    monitor: Monitor,
    problem_history: Mutex<ProblemHistory>,
    events: Arc<EventDispatcher>,
    handlers: Handlers,
    closing: Closing,
}

/// What the node was opened with.
struct Config {
    options: NodeOptions,
    /// `options` with the address that peers connect to.
    options_of_replicas: Arc<NodeOptions>,
    identity: DirectoryIdentity,
    /// `None` without TLS.
    security: Option<Arc<Security>>,
    fork_generation: u64,
}

/// The work that is not done by the event loop.
struct Threads {
    completions: Arc<Completions>,
    machines: Arc<MachineThreads>,
    supervisor: Arc<Supervisor>,
    timers: Arc<Timers>,
    control: Arc<Control>,
}

/// Where states are kept, and the ways in and out.
struct Stores {
    snapshots: Arc<SnapshotStore>,
    machine_snapshots: Arc<MachineSnapshots>,
    transfers: Arc<TransferRegistry>,
    backups: NodeBackups,
    checkpoint: Option<Arc<WatchedStore>>,
}

/// The groups that run, and what they share.
struct GroupResources {
    running: Arc<RunningGroups>,
    next_key: AtomicU64,
    budget: Arc<MemoryBudget>,
    /// The sums of their metrics.
    counters: Arc<Counters>,
}

/// The inputs for constructing a node handle.
pub(in crate::runtime) struct NodeParts {
    pub(in crate::runtime) system: Arc<dyn System>,
    pub(in crate::runtime) security: Option<Arc<Security>>,
    pub(in crate::runtime) options: NodeOptions,
    pub(in crate::runtime) identity: DirectoryIdentity,
    pub(in crate::runtime) address: String,
    pub(in crate::runtime) inbox: Arc<Inbox>,
    pub(in crate::runtime) snapshots: Arc<SnapshotStore>,
    pub(in crate::runtime) snapshot_disk: Option<Arc<dyn Disk>>,
    pub(in crate::runtime) supervisor: Arc<Supervisor>,
    pub(in crate::runtime) checkpoint_store: Option<Arc<WatchedStore>>,
    pub(in crate::runtime) inventory: GroupInventory,
}

/// The longest frame body in bytes: the largest entry plus its overhead.
pub(in crate::runtime) const FRAME_BYTES_MAX: usize = 36 << 20;

impl NodeHandle {
    pub(in crate::runtime) fn new(parts: NodeParts) -> NodeHandle {
        let NodeParts { system, options, identity, address, inbox, .. } = parts;
        let NodeParts { snapshots, supervisor, security, .. } = parts;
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
        let events = Arc::new(EventDispatcher::new(completions.clone(), system.clone()));
        let groups = Arc::<RunningGroups>::default();
        let transfers = Arc::new(TransferRegistry {
            node_id: identity.node_id,
            shortage: Mutex::default(),
            election_timeout: options.election_timeout(),
            all: Default::default(),
            admission: Default::default(),
            snapshot_disk: parts.snapshot_disk,
            send_limit: Arc::new(RateLimit::new(options.snapshot_send_bytes_per_second)),
            receive_limit: Arc::new(RateLimit::new(options.snapshot_receive_bytes_per_second)),
            store: snapshots.clone(),
            groups: groups.clone(),
            events: events.clone(),
            inbox: inbox.clone(),
            supervisor: supervisor.clone(),
            system: system.clone(),
        });
        let backups = Arc::new(Backups {
            cluster: identity.cluster.clone(),
            store: snapshots.clone(),
            supervisor: supervisor.clone(),
            inbox: inbox.clone(),
            system: system.clone(),
            waits: RestoreWaits::default(),
        });
        let options_of_replicas = Arc::new(NodeOptions { advertised_address, ..options.clone() });
        let backups = NodeBackups::new(backups, &completions, &groups, &options_of_replicas);
        let store = snapshots.clone();
        let has_storage = options.snapshot_storage.is_some();
        let machine_snapshots = MachineSnapshots::new(store, supervisor.clone(), has_storage);
        // The inbox holds groups, which hold the budget.
        let of_budget = Arc::downgrade(&inbox);
        let notify = move |key| {
            // This fails only after close, when nothing waits for room.
            if let Some(inbox) = of_budget.upgrade() {
                let _ = inbox.command(LoopCommand::RoomFreed { key });
            }
        };
        let timers = Timers::of_node(system.clone(), completions.clone(), supervisor.clone());
        NodeHandle {
            threads: Threads {
                machines: Arc::new(MachineThreads::new(&completions, options.callback_stack_bytes)),
                completions,
                supervisor,
                timers: Arc::new(timers),
                control: Arc::default(),
            },
            stores: Stores {
                snapshots,
                machine_snapshots: Arc::new(machine_snapshots),
                transfers,
                backups,
                checkpoint: parts.checkpoint_store,
            },
            groups: GroupResources {
                running: groups,
                next_key: AtomicU64::new(1),
                budget: Arc::new(MemoryBudget::new(options.memory_bytes_max, Arc::new(notify))),
                counters: Arc::default(),
            },
            program_files: ProgramFiles::new(StateOwner::new(
                system.process(),
                identity.incarnation,
                &options.directory,
            )),
            config: Config {
                options_of_replicas,
                options,
                identity,
                security,
                fork_generation: fork_generation(),
            },
            inventory: parts.inventory,
            monitor: Monitor::new(status, system.now()),
            problem_history: Mutex::default(),
            inbox,
            system,
            events,
            handlers: Handlers::default(),
            closing: Closing::default(),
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
        fork_generation() != self.config.fork_generation
    }

    pub(crate) fn command(&self, command: LoopCommand) -> Result<()> {
        self.inbox.command(command).map_err(|_| closed())
    }

    pub(crate) fn start_group(
        &self,
        options: GroupOptions,
        charter: Option<Arc<Charter>>,
        machine: Machine,
    ) -> Result<Arc<GroupHandle>> {
        if options.witness && (machine.is_private || charter.is_some()) {
            let message = "a store or a catalog cannot be opened with `witness`. For a witness of \
                           a store, start an ordinary group with it, or `raftctl serve --witness`";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        let options = options.for_its_kind();
        if options.store_directory.is_some() && !machine.is_private {
            let message = "`store_directory` is only for stores: a state machine of the program \
                           keeps its own files";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        let backups = &self.stores.backups;
        options.backup_to.as_deref().map_or(Ok(()), |archive| backups.check_archive(archive))?;
        self.program_files.check_not_barred(options.group_id)?;
        self.inventory.check_state_deleted(options.group_id)?;
        let key = self.groups.next_key.fetch_add(1, Ordering::Relaxed);
        let group = GroupHandle::new(key, options, self.config.options.tick_ms);
        let mut group =
            group.on_node(self.system.clone(), self.groups.budget.clone(), machine.pool, charter);
        group.metrics = Arc::new(GroupMetrics::new(self.groups.counters.clone()));
        group.is_private = machine.is_private;
        group.call_identity = machine.call_identity;
        // This runs the program's code. If that panics, the group id must remain free.
        let machine = NewMachine::new(machine);
        group.machine_kind = machine.kind;
        group.alarm = machine.alarm.clone();
        let group = Arc::new(group);
        if machine.kind == MachineKind::InMemory && machine.query_handler.is_some() {
            let message = "only a concurrent or on-disk state machine can have concurrent queries";
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        self.groups.running.add(&group)?;
        backups.give_keys(&group);
        if let Err(error) = self.command(LoopCommand::StartGroup { group: group.clone(), machine })
        {
            // Another thread may have found the group meanwhile, and be waiting for it to stop.
            self.remove_group(&group);
            end_group(&group, error.clone());
            return Err(error);
        }
        backups.schedule().add(&group, &self.config.options);
        Ok(group)
    }

    /// Whether a group may start with its list, which could form a second group beside one of the
    /// catalog. False while that is not known. A group that has formed here always may.
    ///
    /// **Errors**: `GroupExists` if the catalog has the id.
    pub(crate) fn may_form(&self, options: &GroupOptions) -> Result<bool> {
        let group_id = options.group_id;
        let held = self.inventory.stopped_lineage(group_id).unwrap_or_default();
        let catalog = self.handlers.catalog();
        if options.initial_members.is_empty()
            || !held.formation.is_nil()
            || catalog == Some(group_id)
        {
            return Ok(true);
        }
        match self.handlers.catalog_has(group_id) {
            Some(true) => {
                let message = format!("the catalog has a group {group_id}: choose another id");
                Err(Error::rejected(Code::GroupExists, message))
            }
            Some(false) => Ok(true),
            None => Ok(catalog.is_none() && !self.inventory.holds_catalog()),
        }
    }

    /// Passes a socket that the program has accepted to the event loop.
    pub(crate) fn accept(&self, socket: OwnedSocket, already_read: &[u8]) -> Result<()> {
        self.check_process()?;
        let refused = |why: &str| {
            Error::rejected(Code::InvalidArgument, format!("the socket cannot be accepted: {why}"))
        };
        if self.config.security.is_none() {
            return Err(refused(
                "this node does not authenticate its peers; open it with `cluster_key` or \
                 `certificate`",
            ));
        }
        let socket = SuppliedSocket::new(socket, already_read).map_err(|why| refused(&why))?;
        self.command(LoopCommand::Accept(socket))
    }

    /// Limits the rates of all snapshot transfers together; 0 means no limit.
    pub(crate) fn limit_transfers(
        &self,
        send_bytes_per_second: u64,
        receive_bytes_per_second: u64,
    ) {
        self.stores.transfers.send_limit.set(send_bytes_per_second);
        self.stores.transfers.receive_limit.set(receive_bytes_per_second);
    }

    /// All running groups, sorted by id.
    pub(crate) fn groups(&self) -> Vec<Arc<GroupHandle>> {
        self.groups.running.all()
    }

    pub(crate) fn has_groups(&self) -> bool {
        !self.groups.running.is_empty()
    }

    pub(crate) fn group(&self, group_id: GroupId) -> Option<Arc<GroupHandle>> {
        if self.is_forked() {
            // A thread that does not exist in the child may have held the lock.
            return None;
        }
        self.groups.running.get(group_id)
    }

    fn remove_group(&self, group: &GroupHandle) {
        self.groups.running.remove(group);
        self.inventory.note_ended(group);
    }

    /// Called when the group's state machine has been dropped: the group may start again, and
    /// `stop` calls return.
    pub(in crate::runtime) fn group_ended(&self, group: &GroupHandle) {
        self.remove_group(group);
        let call = |done: DoneCallback| Invocation::Run(Box::new(move || done(Ok(()))));
        self.threads.completions.push_all(&mut group.set_ended().into_iter().map(call).collect());
    }

    /// Deletes the data of a group, and calls `done` when that is durable: see
    /// `event_loop/stopped.rs`.
    pub(crate) fn forget(
        &self,
        group_id: GroupId,
        evicted: Option<Evicted>,
        done: DoneCallback,
    ) -> Result<()> {
        self.check_process()?;
        // Its state machine may outlive its replica.
        if self.group(group_id).is_some() && evicted.is_none() {
            let message =
                format!("group {group_id} runs on this node: stop it before it is forgotten");
            return Err(Error::rejected(Code::GroupExists, message));
        }
        self.command(LoopCommand::ForgetGroup { group_id, evicted, done })
    }

    /// Lets the id of an evicted replica start again, and calls `done` when that is durable.
    pub(crate) fn state_deleted(
        &self,
        group_id: GroupId,
        generation: Generation,
        done: DoneCallback,
    ) -> Result<()> {
        self.command(LoopCommand::StateDeleted { group_id, generation, done })
    }

    /// The incarnation with which a node runs, if it can be reached.
    pub(crate) fn reach(&self, node_id: NodeId) -> Option<Uuid> {
        if node_id == self.config.identity.node_id {
            return Some(self.config.identity.incarnation);
        }
        self.monitor.reachable(node_id).map(|(peer, _)| peer.incarnation)
    }

    /// Whether a member's node has not shown for an election timeout that it hears this one.
    pub(crate) fn is_silent(&self, node_id: NodeId) -> bool {
        self.monitor.is_silent(node_id)
    }

    /// The last node that has dialed an earlier data directory of this one, if that was recently.
    pub(crate) fn caller_of_earlier_directory(&self) -> Option<PeerIdentity> {
        let (peer, at) = self.monitor.observations().caller_of_earlier_directory?;
        (self.system.now().saturating_duration_since(at) <= health::CLAIM_LASTS).then_some(peer)
    }

    /// What this node's catalog has seen of another formation of itself.
    pub(crate) fn second_catalog(&self) -> Option<String> {
        let (problems, _) = self.group(self.handlers.catalog()?)?.health();
        let kinds = [ProblemKind::SecondGroup, ProblemKind::InactiveSecondGroup];
        problems.into_iter().find(|problem| kinds.contains(&problem.kind)).map(|it| it.detail)
    }

    /// Whether the log of a node has space for entries, if it can be reached.
    pub(crate) fn has_space(&self, node_id: NodeId) -> Option<bool> {
        if node_id == self.config.identity.node_id {
            return Some(!self.monitor.is_log_full());
        }
        self.monitor.reachable(node_id).map(|(_, has_space)| has_space)
    }

    /// The option `zone` of a node, as far as this one has heard. `None` if it has none.
    pub(crate) fn zone_of(&self, node_id: NodeId) -> Option<String> {
        let is_own = node_id == self.config.identity.node_id;
        let zone = if is_own { self.options().zone.clone() } else { self.monitor.zone(node_id) };
        (!zone.is_empty()).then_some(zone)
    }

    pub(crate) fn status(&self) -> NodeStatus {
        NodeStatus { snapshot_bytes: self.stores.snapshots.total_bytes(), ..self.brief_status() }
    }

    /// Without the sum over all snapshots, which takes too long for every tick.
    fn brief_status(&self) -> NodeStatus {
        let expires =
            self.config.security.as_ref().map_or(0, |security| security.expires_seconds());
        NodeStatus { certificate_expires_seconds: expires, ..self.monitor.status() }
    }

    /// See [`crate::Node::health`].
    pub(crate) fn health(&self) -> Health {
        // Read this first: when the audit's failure ends, the groups have published its findings.
        let observed = self.monitor.observations();
        let node = self.facts(&observed);
        let groups = self.groups();
        let mut awaited_groups = self.inventory.awaited_groups();
        let runs =
            |id: &GroupId| groups.binary_search_by_key(id, |group| group.options.group_id).is_ok();
        awaited_groups.retain(|id| !runs(id));
        let mut missed_groups = observed.missed_groups;
        missed_groups.retain(|(id, _)| !runs(id) && awaited_groups.binary_search(id).is_err());
        let (awaited_from_catalog, awaited_groups) = (awaited_groups.into_iter()).partition(|id| {
            self.inventory.recovered_lineage(*id).is_some_and(|held| held.generation != 0)
        });
        let lingering = lingering::on_disk(self.program_files.owner());
        let facts = GroupFacts {
            of_handlers: self.handlers.health(),
            awaited_groups,
            awaited_from_catalog,
            missed_groups,
            lingering_groups: lingering.iter().map(|state| state.group_id).collect(),
            peers: observed.reachable_nodes.iter().map(|(peer, _)| *peer).collect(),
            loopback: observed.loopback,
        };
        health::of_node(&node, &facts, &groups, &mut self.problem_history.lock())
    }

    fn facts(&self, observed: &Observations) -> NodeFacts<'_> {
        let now = self.system.now();
        NodeFacts {
            status: self.brief_status(),
            options: &self.config.options,
            is_closing: self.closing.has_begun(),
            now_seconds: self.system.unix_seconds(),
            since_tick: now.saturating_duration_since(observed.ticked_at),
            rollback_claim: observed
                .rollback_claim
                .map(|(by, at)| (by, now.saturating_duration_since(at))),
            storage_problem: self.stores.snapshots.check_open().err().map(|error| error.message),
            audit_failure: observed.audit_failure.clone(),
            checkpoint_hang: self.stores.checkpoint.as_ref().and_then(|store| store.hang()),
            shortages: observed.shortages.clone(),
            storage_hang: self.threads.supervisor.hang(Lane::Storage),
        }
    }

    /// Called by the event loop at every tick.
    pub(in crate::runtime) fn tick(&self, now: Instant) {
        self.stores.machine_snapshots.tick(now);
        self.groups.budget.tick();
        if let Some(security) = &self.config.security {
            security.warn_of_expiry(self.system.unix_seconds());
        }
    }

    pub(in crate::runtime) fn note_tick(&self, now: Instant) {
        self.monitor.note_tick(now);
        let facts = self.facts(&self.monitor.observations());
        self.problem_history.lock().observe(&facts);
    }

    /// See [`crate::Node::metrics`].
    pub(crate) fn metrics(&self) -> String {
        self.monitor.refresh_free_space();
        let groups = self.groups();
        let health = self.health();
        let overview = Overview::of(groups.iter().filter_map(|group| group.reported()));
        let status = self.status();
        let now_seconds = self.system.unix_seconds();
        let of_program = metrics::text_of_program(&status, self.handlers.metrics());
        let text = |of_node: &metrics::NodeMetrics| {
            metrics::text(&status, &health, now_seconds, of_node, &overview)
        };
        self.monitor.with_metrics(&self.groups.counters, text) + &of_program
    }

    /// Starts timing a call, if it is sampled. Invoke the returned closure when the call completes.
    pub(crate) fn timer(&self, group: &GroupHandle) -> Option<impl FnOnce() + Send + 'static> {
        group.metrics.samples_call().then(|| {
            let system = self.system.clone();
            let metrics = group.metrics.clone();
            let begun = system.now();
            move || {
                let length = system.now().saturating_duration_since(begun);
                metrics.observe_call(length);
            }
        })
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.closing.has_begun()
    }

    /// Begins to close the node. A second call does nothing.
    pub(crate) fn begin_close(&self) {
        if self.closing.begin() {
            // Each connection tells its client to leave.
            self.threads.control.poller().wake_all();
            self.stores.backups.schedule().close(&self.config.options);
        }
    }

    /// Completes `close` with an error while the worker thread is still waiting for the disk, or
    /// for a callback.
    pub(in crate::runtime) fn set_closed_early(&self, error: Error) {
        tracing::error!("{error}");
        self.complete_close(Err(error));
    }

    /// The worker thread's last action: wakes everything that waits for this node.
    pub(in crate::runtime) fn set_closed(&self, result: Result<()>) {
        self.closing.set_worker_done();
        self.complete_close(result);
    }

    pub(in crate::runtime) fn complete_close(&self, result: Result<()>) {
        self.inbox.close();
        self.threads.timers.close();
        // Groups remain only if closing the node failed.
        for group in self.groups.running.take_all() {
            end_group(&group, closed());
        }
        self.closing.finish(result);
    }

    pub(crate) fn set_credentials(&self, credentials: &Credentials) -> Result<()> {
        let Some(security) = &self.config.security else {
            let message = "this node has plain connections, and cannot change that while it runs: open \
                           it with `cluster_key` or `certificate`";
            return Err(Error::rejected(Code::InvalidArgument, message));
        };
        security.replace(credentials)?;
        let node = self.config.identity.node_id;
        let expires_seconds = security.expires_seconds();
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

/// The parts.
impl NodeHandle {
    pub(crate) fn options(&self) -> &NodeOptions {
        &self.config.options
    }

    pub(crate) fn identity(&self) -> &DirectoryIdentity {
        &self.config.identity
    }

    /// The address that peers connect to.
    pub(crate) fn advertised_address(&self) -> &str {
        &self.config.options_of_replicas.advertised_address
    }

    pub(in crate::runtime) fn options_of_replicas(&self) -> &Arc<NodeOptions> {
        &self.config.options_of_replicas
    }

    pub(crate) fn program_files(&self) -> &ProgramFiles {
        &self.program_files
    }

    pub(crate) fn inbox(&self) -> &Arc<Inbox> {
        &self.inbox
    }

    pub(crate) fn system(&self) -> &Arc<dyn System> {
        &self.system
    }

    pub(crate) fn completions(&self) -> &Arc<Completions> {
        &self.threads.completions
    }

    pub(in crate::runtime) fn machine_threads(&self) -> &Arc<MachineThreads> {
        &self.threads.machines
    }

    pub(crate) fn supervisor(&self) -> &Arc<Supervisor> {
        &self.threads.supervisor
    }

    pub(crate) fn timers(&self) -> &Arc<Timers> {
        &self.threads.timers
    }

    pub(crate) fn control(&self) -> &Arc<Control> {
        &self.threads.control
    }

    pub(in crate::runtime) fn snapshots(&self) -> &Arc<SnapshotStore> {
        &self.stores.snapshots
    }

    pub(in crate::runtime) fn machine_snapshots(&self) -> &Arc<MachineSnapshots> {
        &self.stores.machine_snapshots
    }

    pub(in crate::runtime) fn transfers(&self) -> &Arc<TransferRegistry> {
        &self.stores.transfers
    }

    pub(crate) fn backups(&self) -> &NodeBackups {
        &self.stores.backups
    }

    /// `None` unless the program has a checkpoint store of its own.
    pub(in crate::runtime) fn checkpoint_store(&self) -> &Option<Arc<WatchedStore>> {
        &self.stores.checkpoint
    }

    pub(crate) fn events(&self) -> &Arc<EventDispatcher> {
        &self.events
    }

    pub(crate) fn handlers(&self) -> &Handlers {
        &self.handlers
    }

    pub(crate) fn inventory(&self) -> &GroupInventory {
        &self.inventory
    }

    pub(crate) fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    pub(crate) fn closing(&self) -> &Closing {
        &self.closing
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.config.security.is_some()
    }
}

/// Puts a group out of service, and invokes the callbacks waiting for its end on this thread.
fn end_group(group: &GroupHandle, error: Error) {
    group.put_out_of_service(error);
    group.events.subscriptions.end();
    for done in group.set_ended() {
        Invocation::Run(Box::new(move || done(Ok(())))).call();
    }
}
