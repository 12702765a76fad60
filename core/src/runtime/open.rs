//! Opens a node: directory, log, snapshots, sockets, threads.

use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use super::event_loop::assembly::{LoopIo, make_event_loop, transport_options};
use super::event_loop::lock::LoopLock;
use super::node::NodeHandle;
use super::storage::{Disks, NodeStorage};
use super::supervisor::{Lane, POLL_INTERVAL, catch_panic};
use super::system::OperatingSystem;
use super::system::random::{Random, new_incarnation, new_secret};
use super::system::spawn::spawn;
use crate::directory::{Access, Directory, DirectoryClaim, Places, Secret, check_user};
use crate::disk::FileSystem;
use crate::log::{CheckpointPlace, SLED_FOLDER, check_sled_usable};
use crate::options::NodeOptions;
use crate::os::process::SignalMask;
use crate::security::Security;
use crate::snapshot::BlockSizes;
use crate::transport::{TcpSockets, Transport};
use crate::types::error::{Code, Error, Result};
use crate::types::status::NodeStatus;

/// The standby thread runs the event loop when a barrier takes longer than this, or than a tick if
/// that is shorter.
const STANDBY_AFTER: Duration = Duration::from_millis(20);

pub(crate) fn open(options: NodeOptions) -> Result<Arc<NodeHandle>> {
    options.check()?;
    let security = security(&options)?;
    // Before the directory is locked, which would keep out a process that can open it.
    if options.checkpoint_store.is_none() {
        check_sled_usable()?;
    }
    check_user(&options.directory)?;
    let mut random = Random::from_system()?;
    let claim = DirectoryClaim {
        cluster: &options.cluster,
        node_id: options.node_id,
        new_incarnation: new_incarnation()?,
    };
    let mut directory = Directory::open_for(Access::Write, Places::of(&options), &claim)?;
    let disks = Disks {
        data: Arc::new(FileSystem::new(directory.path().to_path_buf())),
        log: directory.log_disk(),
        snapshots: Arc::new(FileSystem::new(directory.snapshot_directory())),
        checkpoint: CheckpointPlace::Sled(directory.log_directory().join(SLED_FOLDER)),
    };
    let block_sizes = BlockSizes::default();
    let seed = random.next();
    let for_jobs = Arc::new(OperatingSystem::new(options.callback_stack_bytes));
    let storage = catch_panic("opening the log and the snapshots", || {
        NodeStorage::open(&options, directory.identity(), disks, block_sizes, seed, for_jobs)
    })?;

    directory.begin_opening(storage.opening(&mut random))?;
    let secret = Secret::load_or_store(&*directory.disk(directory.path()), new_secret()?)?;
    let mut transport = transport_options(
        &options,
        directory.identity(),
        &storage,
        secret,
        security.clone(),
        random.next(),
    );
    let (sockets, waker) = TcpSockets::bind(&mut transport)?;
    let poll = sockets.poll();
    let bound = transport.bound_address.map(|address| address.to_string());
    let connected = LoopIo {
        address: bound.unwrap_or_else(|| transport.advertised_address.clone()),
        network: Transport::new(Box::new(sockets), transport),
        waker: Box::new(waker),
        system: Arc::new(OperatingSystem::new(options.callback_stack_bytes)),
        security,
    };
    let identity = directory.identity().clone();
    let event_loop = make_event_loop(options, identity, storage, connected, random);
    let node = event_loop.node().clone();
    let standby_after = STANDBY_AFTER.min(Duration::from_millis(node.options().tick_ms));
    start_threads(&node, LoopLock::new(event_loop, poll, standby_after), directory)?;
    node.machine_snapshots().wait_for_storage();
    let NodeStatus { node_id, cluster, address, boot_counter, .. } = node.status();
    tracing::info!(
        node = node_id,
        cluster,
        address,
        directory = %node.options().directory.display(),
        starts = boot_counter,
        encrypted = node.has_tls(),
        "the node is open"
    );
    Ok(node)
}

fn security(options: &NodeOptions) -> Result<Option<Arc<Security>>> {
    let Some(credentials) = options.credentials()? else { return Ok(None) };
    let name = &options.certificate_name;
    let cluster = &options.cluster;
    Security::new(&credentials, name, cluster, options.node_id).map(|made| Some(Arc::new(made)))
}

/// Starts the worker thread, which starts and later stops the others. If one of them cannot start,
/// all have exited and the directory is released when this returns.
fn start_threads(
    node: &Arc<NodeHandle>,
    loop_lock: Arc<LoopLock>,
    directory: Directory,
) -> Result<()> {
    let (report, reported) = mpsc::sync_channel(1);
    let worker_node = node.clone();
    let worker = spawn_for(node, "libraft-worker", move || {
        run_worker(&worker_node, loop_lock, directory, &report);
    })?;
    let ended = || Err(Error::rejected(Code::Internal, "the worker thread ended at once"));
    let started = reported.recv().unwrap_or_else(|_| ended());
    match started {
        Ok(()) => node.closing().set_worker(worker),
        // Its panics are caught inside.
        Err(_) => {
            let _ = worker.join();
        }
    }
    started
}

/// The body of the worker thread.
fn run_worker(
    node: &Arc<NodeHandle>,
    loop_lock: Arc<LoopLock>,
    directory: Directory,
    report: &mpsc::SyncSender<Result<()>>,
) {
    let AuxiliaryThreads { completion, standby } = match start_auxiliary_threads(node, &loop_lock) {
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
    let result = catch_panic("the end of the node", || {
        let event_loop = loop_lock.take_loop().expect("only the worker ends the loop");
        drop(loop_lock);
        event_loop.close(worked, directory, completion)
    });
    // These have already stopped, unless `close` panicked.
    node.machine_threads().stop();
    node.completions().stop();
    outlast_callbacks(node, &result);
    node.set_closed(result);
}

/// A close succeeds only if no callback runs any more. If one hangs, it fails now, and the node
/// ends when the last has returned. The last backup, which the close itself has begun, fails none.
fn outlast_callbacks(node: &NodeHandle, result: &Result<()>) {
    let Some(job) = node.supervisor().running_callback() else { return };
    let message = format!(
        "the callback `{}` has not returned: the node is closed, but that call still runs",
        job.label()
    );
    if result.is_ok() && job.lane() == Lane::LastBackup {
        node.complete_close(Ok(()));
    } else {
        node.set_closed_early(
            result.clone().err().unwrap_or(Error::unknown(Code::Timeout, message)),
        );
    }
    while let Some(job) = node.supervisor().running_callback() {
        job.wait(POLL_INTERVAL);
    }
}

/// The threads that the worker joins itself.
struct AuxiliaryThreads {
    completion: JoinHandle<()>,
    standby: JoinHandle<()>,
}

fn start_auxiliary_threads(
    node: &Arc<NodeHandle>,
    loop_lock: &Arc<LoopLock>,
) -> Result<AuxiliaryThreads> {
    let for_thread = node.clone();
    let run = move || for_thread.completions().run(Some(for_thread.inbox()));
    let completion = spawn_for(node, "libraft-notify", run)?;
    match start_machines_and_standby(node, loop_lock) {
        Ok(standby) => Ok(AuxiliaryThreads { completion, standby }),
        Err(error) => {
            node.control().poller().close();
            node.system().join();
            node.machine_threads().stop();
            node.completions().stop();
            let _ = completion.join();
            Err(error)
        }
    }
}

fn start_machines_and_standby(
    node: &Arc<NodeHandle>,
    loop_lock: &Arc<LoopLock>,
) -> Result<JoinHandle<()>> {
    for _ in 0..node.options().apply_threads {
        node.machine_threads().add_thread()?;
    }
    node.control().poller().start(node.system())?;
    let loop_lock = loop_lock.clone();
    let for_thread = node.clone();
    spawn_for(node, "libraft-standby", move || loop_lock.stand_by(&for_thread))
}

fn spawn_for(
    node: &NodeHandle,
    name: &str,
    body: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>> {
    spawn(name, node.options().callback_stack_bytes, SignalMask::current(), body)
}
