//! Opens a node: directory, log, snapshots, sockets, threads. Starts its groups.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{mpsc, Arc};
use std::thread::JoinHandle;
use std::time::Duration;

use super::api::group_handle::GroupHandle;
use super::api::inbox::{Command, Inbox};
use super::api::node_handle::{NodeHandle, Parts, FRAME_BYTES_MAX};
use super::control::{Control, Serve};
use super::event_loop::lock::LoopLock;
use super::event_loop::{self, EventLoop};
use super::machine::queue::MachineQueue;
use super::snapshots::program_storage::{prefix_of, ProgramStorages};
use super::snapshots::watched_storage::{StorageCalls, WatchedStorage};
use super::system::random::{new_incarnation, new_secret, Random};
use super::system::sockets::{no_poll, Sockets, FIRST_TRANSPORT_TOKEN};
use super::system::{Network, OperatingSystem, System, Wake};
use super::threads::background::catch_panic;
use super::threads::spawn::{refuse_in_forked_child, spawn, with_signals_blocked};
use crate::deliberate::{is_on, Bug};
use crate::directory::{Directory, Identity, Mark, Opening, Presence, Secret};
use crate::disk::{Disk, FileSystem};
use crate::log::{Log, LogOptions, Record, RecoveredGroup};
use crate::machine::RequestHandler;
use crate::options::{GroupOptions, NodeOptions};
use crate::replica::HeldGroup;
use crate::security::Security;
use crate::snapshot::{BlockSizes, DirectoryStorage, SnapshotStore};
use crate::transport::{RollbackDetector, Transport, TransportOptions};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId};
use crate::types::message::PeerIdentity;
use crate::types::status::NodeStatus;

/// The standby thread runs the event loop when a barrier takes longer than this, or than a tick if that is shorter.
const STANDBY_AFTER: Duration = Duration::from_millis(20);

/// `serve` answers `raftctl`.
pub(crate) fn open(options: NodeOptions, serve: Serve) -> Result<Arc<NodeHandle>> {
    options.check()?;
    let security = security(&options)?;
    refuse_in_forked_child()?;
    let mut random = Random::from_system()?;
    let mut directory = Directory::open(
        &options.directory,
        options.log_directory.as_deref(),
        options.snapshot_directory.as_deref(),
        &options.cluster,
        options.node_id,
        new_incarnation()?,
    )?;
    let disks = Disks {
        data: Arc::new(FileSystem::new(directory.path().to_path_buf())),
        log: Arc::new(FileSystem::new(directory.log_directory())),
        snapshots: Arc::new(FileSystem::new(directory.snapshot_directory())),
        sled: Some(directory.log_directory().join("sled")),
    };
    // sled starts threads of its own, which inherit the blocked signals.
    let storage = with_signals_blocked(|| {
        let (block_sizes, seed) = (BlockSizes::default(), random.next());
        let storages = ProgramStorages::new(Box::new(|| Arc::new(OperatingSystem::default())));
        Storage::open(&options, directory.identity(), disks, block_sizes, seed, storages)
    })?;

    directory.begin_opening(storage.opening(&mut random))?;
    let secret = Secret::load_or_store(&*directory.disk(directory.path()), new_secret()?)?;
    let (poll, waker) = Sockets::poll()?;
    let transport = Transport::bind(
        poll.registry().try_clone().map_err(|error| no_poll(&error))?,
        FIRST_TRANSPORT_TOKEN,
        transport_options(&options, &directory, secret, security.clone(), random.next()),
    )?;
    let connected = Connected {
        address: transport.local_address().to_string(),
        network: Box::new(Sockets::new(poll, transport)),
        waker: Box::new(waker),
        system: Arc::new(OperatingSystem::new(security.clone())),
        security,
    };
    let identity = directory.identity().clone();
    let event_loop = make_event_loop(options, identity, storage, connected, random);
    let node = event_loop.node().clone();
    let path = directory.path().to_path_buf();
    start_threads(&node, event_loop, directory)?;
    Control::begin(&node, &path, serve);
    node.machine_snapshots.wait_for_storage();
    let NodeStatus { node_id, cluster, address, boot_counter, .. } = node.status();
    tracing::info!(
        node = node_id,
        cluster,
        address,
        directory = %node.options.directory.display(),
        starts = boot_counter,
        encrypted = node.security.is_some(),
        "the node is open"
    );
    Ok(node)
}

/// The log keeps records of the node itself under this id, which no group has.
const OWN_RECORDS: GroupId = 0;

/// The disks of a node.
pub(super) struct Disks {
    /// The root of the data directory.
    pub(super) data: Arc<dyn Disk>,
    pub(super) log: Arc<dyn Disk>,
    pub(super) snapshots: Arc<dyn Disk>,
    /// The folder of sled. `None` in a simulator, which has a model of it.
    pub(super) sled: Option<PathBuf>,
}

/// What a node has on its disks, and in the storage of its snapshots.
pub(super) struct Storage {
    data: Arc<dyn Disk>,
    presence: Presence,
    log: Log,
    /// The records of the node itself.
    own: RecoveredGroup,
    recovered: Vec<RecoveredGroup>,
    snapshots: Arc<SnapshotStore>,
    program_storages: ProgramStorages,
    storage_calls: Arc<StorageCalls>,
}

impl Storage {
    pub(super) fn open(
        options: &NodeOptions,
        identity: &Identity,
        disks: Disks,
        block_sizes: BlockSizes,
        salt_seed: u64,
        program_storages: ProgramStorages,
    ) -> Result<Storage> {
        let data = disks.data;
        if let Some(mark) = Mark::find(&*data)?.filter(|_| !is_on(Bug::StartWithAMarkedDirectory)) {
            return Err(mark.refusal(&*data));
        }
        let log_options = LogOptions {
            segment_bytes: options.segment_bytes,
            segments_max: options.segments_max as usize,
            free_bytes_min: options.free_bytes_min,
            salt_seed,
            checkpoint_directory: disks.sled,
        };
        let presence = Presence::of(&data, &disks.log)?;
        let (mut log, mut recovered) = Log::open(disks.log, log_options)?;
        log.keep_oldest(&mut recovered);
        let own = recovered.iter().position(|group| group.group_id == OWN_RECORDS);
        let mut own = match own {
            Some(position) => recovered.swap_remove(position),
            None => RecoveredGroup::new(log.create_group(OWN_RECORDS), OWN_RECORDS),
        };
        forget_former_peers(&mut log, &mut own, &recovered);
        let storage_calls = Arc::<StorageCalls>::default();
        let watched = |storage| {
            let (calls, system) = (storage_calls.clone(), program_storages.new_system());
            Arc::new(WatchedStorage { storage, calls, system })
        };
        let snapshots = match options.snapshot_storage.clone() {
            Some(storage) => {
                let storage = program_storages.add(storage, prefix_of(identity));
                // The first tick begins to read it.
                SnapshotStore::open_later(watched(storage), &recovered, block_sizes)
            }
            None => {
                // Snapshots free space in the log, so they may use some of the space that the log leaves free.
                let free_bytes_min = log.free_bytes_min().min(options.free_bytes_min) / 2;
                let storage = DirectoryStorage::open_exclusively(disks.snapshots, free_bytes_min)?;
                SnapshotStore::open(watched(Arc::new(storage)), &recovered, block_sizes)?
            }
        };
        Ok(Storage {
            data,
            presence,
            log,
            own,
            recovered,
            snapshots: Arc::new(snapshots),
            program_storages,
            storage_calls,
        })
    }

    /// The opening of the data directory that begins now.
    pub(super) fn opening(&self, random: &mut Random) -> Opening {
        Opening { number: random.next(), position: self.log.status().durable_lsn }
    }
}

/// Forgets the positions of the nodes that are in no group of this one any more. Nothing here relies on what they have promised.
/// A node that was recovered from an older copy could otherwise never add this one again.
fn forget_former_peers(log: &mut Log, own: &mut RecoveredGroup, groups: &[RecoveredGroup]) {
    // A group whose records are damaged reports that when it starts. It may have any member.
    let Ok(held) = groups.iter().map(HeldGroup::of).collect::<Result<Vec<_>>>() else { return };
    let members = held.iter().flat_map(|group| &group.members);
    let members: BTreeSet<NodeId> = members.map(|member| member.node_id).collect();
    let memory = RollbackDetector::only_of(&own.meta, |node_id| members.contains(&node_id));
    if memory.len() < own.meta.len() {
        own.meta = memory.into();
        log.append(own.log_id, Record::Meta(own.meta.clone()), false);
    }
}

/// What connects an event loop to the rest of the world.
pub(super) struct Connected {
    pub(super) address: String,
    pub(super) network: Box<dyn Network>,
    pub(super) waker: Box<dyn Wake>,
    pub(super) system: Arc<dyn System>,
    /// `None` if connections are plain.
    pub(super) security: Option<Arc<Security>>,
}

/// Makes an event loop. No thread runs it yet.
pub(super) fn make_event_loop(
    options: NodeOptions,
    identity: Identity,
    storage: Storage,
    connected: Connected,
    random: Random,
) -> EventLoop {
    let Storage { data, log, own, recovered, snapshots, program_storages, storage_calls, presence } =
        storage;
    let Connected { address, mut network, waker, system, security } = connected;
    let node = Arc::new(NodeHandle::new(Parts {
        system,
        security,
        identity,
        address,
        inbox: Arc::new(Inbox::new(waker)),
        snapshots,
        program_storages,
        storage_calls,
        recovered_groups: recovered.iter().map(|group| group.group_id).collect(),
        awaited_groups: recovered
            .iter()
            .filter(|group| HeldGroup::of(group).is_ok_and(|held| held.votes_with_others()))
            .map(|group| group.group_id)
            .collect(),
        options,
    }));
    network.recall(&own.meta);
    let own_records = own.log_id;
    EventLoop::new(event_loop::Parts {
        node,
        network,
        data,
        presence,
        log,
        own_records,
        recovered,
        random,
    })
}

fn security(options: &NodeOptions) -> Result<Option<Arc<Security>>> {
    let Some(credentials) = options.credentials()? else { return Ok(None) };
    let (name, cluster) = (&options.certificate_name, &options.cluster);
    Security::new(&credentials, name, cluster, options.node_id).map(|made| Some(Arc::new(made)))
}

fn transport_options(
    options: &NodeOptions,
    directory: &Directory,
    secret: Secret,
    security: Option<Arc<Security>>,
    seed: u64,
) -> TransportOptions {
    let identity = directory.identity();
    let peer = PeerIdentity { node_id: identity.node_id, incarnation: identity.incarnation };
    let mut transport = TransportOptions::new(&identity.cluster, peer);
    transport.openings = identity.openings.clone();
    transport.secret = Some(secret);
    transport.advertised_address = options.advertised_address.clone();
    transport.listen_address = options.listen_address.clone();
    transport.security = security;
    transport.insecure_transport = options.insecure_transport;
    transport.seed = seed;
    transport.frame_bytes_max = FRAME_BYTES_MAX;
    transport.queue_bytes_max = 2 * FRAME_BYTES_MAX;
    let min = Duration::from_millis(transport.handshake_timeout_ms);
    transport.handshake_timeout_ms = options.handshake_timeout(min).as_millis() as u64;
    transport
}

/// Starts the worker thread, which starts the others and ends them again. If one of them cannot start, all have ended and
/// the directory is released when this returns.
fn start_threads(
    node: &Arc<NodeHandle>,
    event_loop: EventLoop,
    directory: Directory,
) -> Result<()> {
    let (report, reported) = mpsc::sync_channel(1);
    let worker_node = node.clone();
    let worker = spawn("libraft-worker", move || {
        run_worker(&worker_node, event_loop, directory, &report);
    })?;
    let ended = || Err(Error::rejected(Code::Internal, "the worker thread ended at once"));
    let started = reported.recv().unwrap_or_else(|_| ended());
    match started {
        Ok(()) => node.set_worker(worker),
        // Its panics are caught inside.
        Err(_) => drop(worker.join()),
    }
    started
}

/// The body of the worker thread.
fn run_worker(
    node: &Arc<NodeHandle>,
    event_loop: EventLoop,
    directory: Directory,
    report: &mpsc::SyncSender<Result<()>>,
) {
    let standby_after = STANDBY_AFTER.min(Duration::from_millis(node.options.tick_ms));
    let loop_lock = Arc::new(LoopLock::new(event_loop, node.inbox.clone(), standby_after));
    let Others { completion, standby } = match start_others(node, &loop_lock) {
        Ok(started) => started,
        Err(error) => {
            drop((loop_lock, directory));
            // `start_threads` waits for it.
            let _ = report.send(Err(error));
            return;
        }
    };
    let _ = report.send(Ok(()));
    let worked = catch_panic("the event loop", || loop_lock.work());
    loop_lock.stop_standby();
    let _ = standby.join();
    let result = catch_panic("the end of the node", || match Arc::try_unwrap(loop_lock) {
        Ok(loop_lock) => loop_lock.into_loop().close(worked, directory, completion),
        Err(_) => Err(Error::rejected(Code::Internal, "the event loop is still in use")),
    });
    // These have ended already, unless `close` panicked.
    node.machine_threads.stop();
    node.completions.stop();
    node.set_closed(result);
}

/// The threads that the worker joins itself.
struct Others {
    completion: JoinHandle<()>,
    standby: JoinHandle<()>,
}

fn start_others(node: &Arc<NodeHandle>, loop_lock: &Arc<LoopLock>) -> Result<Others> {
    let for_thread = node.clone();
    let completion = spawn("libraft-notify", move || for_thread.completions.run())?;
    match start_machines_and_standby(node, loop_lock) {
        Ok(standby) => Ok(Others { completion, standby }),
        Err(error) => {
            node.machine_threads.stop();
            node.completions.stop();
            let _ = completion.join();
            Err(error)
        }
    }
}

fn start_machines_and_standby(
    node: &Arc<NodeHandle>,
    loop_lock: &Arc<LoopLock>,
) -> Result<JoinHandle<()>> {
    for _ in 0..node.options.apply_threads {
        node.machine_threads.add_thread()?;
    }
    let (loop_lock, node) = (loop_lock.clone(), node.clone());
    spawn("libraft-standby", move || loop_lock.stand_by(&node))
}

pub(crate) fn start_group(
    node: &Arc<NodeHandle>,
    options: GroupOptions,
    machine: Box<dyn RequestHandler>,
) -> Result<Arc<GroupHandle>> {
    let group = Arc::new(GroupHandle::new(node.next_key(), options, node.options.tick_ms));
    node.add_group(&group)?;
    let queue = Arc::new(MachineQueue::new(
        group.key,
        group.options.group_id,
        machine,
        node.inbox.clone(),
        node.machine_threads.clone(),
        node.machine_snapshots.clone(),
        group.metrics.clone(),
    ));
    let command = Command::StartGroup { group: group.clone(), queue };
    if let Err(error) = node.command(command) {
        node.not_started(&group, error.clone());
        return Err(error);
    }
    Ok(group)
}
