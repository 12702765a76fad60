//! A node without threads, for a simulator: the simulator does what the threads would do, in any
//! order that threads allow.
//!
//! Everything else is the production code: this event loop, and the `Node` that the program holds.

use std::sync::Arc;
use std::time::Duration;

use super::assembly::{LoopIo, make_event_loop, transport_options};
use super::groups::HostedGroup;
use super::shutdown::CountdownLatch;
use super::{EventLoop, Observer, TurnOutcome};
use crate::directory::{DirectoryIdentity, Secret};
use crate::disk::Disk;
use crate::log::{CheckpointPlace, FinishedBarrier, Log, LogStatus, RecoveredGroup};
use crate::options::NodeOptions;
use crate::runtime::node::NodeHandle;
use crate::runtime::storage::{Disks, NodeStorage};
use crate::runtime::system::random::Random;
use crate::runtime::system::{System, Wake};
use crate::runtime::timers::Timers;
use crate::snapshot::BlockSizes;
use crate::transport::{Sockets, Transport};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, RaftId};

/// Everything outside the node.
pub struct Environment {
    pub identity: DirectoryIdentity,
    /// The root of the data directory, which has the identity.
    pub data_disk: Arc<dyn Disk>,
    pub log_disk: Arc<dyn Disk>,
    pub snapshot_disk: Arc<dyn Disk>,
    pub block_sizes: BlockSizes,
    pub sockets: Box<dyn Sockets>,
    /// The address that peers connect to.
    pub address: String,
    pub waker: Box<dyn Wake>,
    pub system: Arc<dyn System>,
    /// The seed of all random numbers.
    pub seed: u64,
}

/// A node whose threads are driven by a simulator.
///
/// **Threads**: one caller at a time. The work items that it returns may block if the given
/// `System` blocks. They may run concurrently with this object, and each kind concurrently with the
/// others.
pub struct SteppedNode {
    event_loop: EventLoop,
    machines: Option<Arc<CountdownLatch>>,
    timers: Arc<Timers>,
    cleanup: CrashCleanup,
}

/// Frees a node that has crashed. The tasks that wait for its timers and calls hold the node, and
/// it holds them.
struct CrashCleanup(Arc<NodeHandle>);

impl CrashCleanup {
    fn end_groups(&self) {
        for group in self.0.groups() {
            group.put_out_of_service(Error::rejected(Code::Closed, "the node has crashed"));
            drop(group.set_ended());
        }
    }
}

impl Drop for CrashCleanup {
    fn drop(&mut self) {
        self.0.inbox().close();
        self.0.timers().close();
        self.0.control().poller().clear();
        self.0.transfers().cancel_all();
        self.0.inbox().take(&mut Default::default());
        self.end_groups();
        drop(self.0.completions().try_take());
    }
}

/// A piece of work for a thread of the node.
pub type ThreadWork = Box<dyn FnOnce() + Send>;

impl SteppedNode {
    /// Opens log and snapshots. Does not check the limits of [`NodeOptions`], because a simulator
    /// uses smaller values.
    pub fn open(options: NodeOptions, environment: Environment) -> Result<SteppedNode> {
        let mut random = Random::from_seed(environment.seed);
        let Environment { mut identity, data_disk, log_disk, snapshot_disk, .. } = environment;
        let block_sizes = environment.block_sizes;
        let Environment { sockets, address, waker, system, .. } = environment;
        let data = data_disk.clone();
        let checkpoint = CheckpointPlace::Files;
        let disks = Disks { data, log: log_disk, snapshots: snapshot_disk, checkpoint };
        let seed = random.next();
        let storage =
            NodeStorage::open(&options, &identity, disks, block_sizes, seed, system.clone())?;
        identity.begin_opening(&*data_disk, storage.opening(&mut random))?;
        let secret = Secret::new(std::array::from_fn(|_| random.next() as u8));
        let secret = Secret::load_or_store(&*data_disk, secret)?;
        let mut transport =
            transport_options(&options, &identity, &storage, secret, None, random.next());
        transport.advertised_address = address.clone();
        let network = Transport::new(sockets, transport);
        let connected = LoopIo { address, network, waker, system, security: None };
        let mut event_loop = make_event_loop(options, identity, storage, connected, random);
        event_loop.parts_mut().0.wake_one_per_tick();
        let timers = event_loop.node().timers().clone();
        let cleanup = CrashCleanup(event_loop.node().clone());
        timers.leave_to_simulator(event_loop.node().inbox().clone());
        event_loop.node().control().poller().leave_to_simulator(event_loop.node().inbox().clone());
        Ok(SteppedNode { event_loop, machines: None, timers, cleanup })
    }

    pub(crate) fn handle(&self) -> &Arc<NodeHandle> {
        self.event_loop.node()
    }

    pub fn set_observer(&mut self, observer: Observer) {
        self.event_loop.parts_mut().1.set_observer(observer);
    }

    /// Ends the groups of a node that has crashed, so that the work that lasts as long as they do
    /// returns.
    pub fn end_groups(&self) {
        self.cleanup.end_groups();
    }

    /// The groups that are in the log but not running.
    pub fn recovered(&self) -> impl Iterator<Item = &RecoveredGroup> {
        let (_, stopped, ..) = self.event_loop.parts();
        stopped.all()
    }

    fn hosted(&self, group_id: GroupId) -> Option<&HostedGroup> {
        let (groups, ..) = self.event_loop.parts();
        groups.get(groups.key_of(group_id)?)
    }

    fn log(&self) -> &Log {
        let (_, _, disk, _) = self.event_loop.parts();
        disk.log()
    }

    /// What the log holds of a running group.
    pub fn held(&self, group_id: GroupId) -> Option<&RecoveredGroup> {
        self.hosted(group_id)?.held()
    }

    /// The raft ids that vote in a running group: see [`crate::replica::Replica::voters`].
    pub fn voters(&self, group_id: GroupId) -> Option<[Vec<RaftId>; 2]> {
        Some(self.hosted(group_id)?.replica()?.voters())
    }

    /// Whether a running group has received a state that it cannot use yet.
    pub fn has_offered_state(&self, group_id: GroupId) -> bool {
        let replica = self.hosted(group_id).and_then(HostedGroup::replica);
        replica.is_some_and(|replica| replica.has_offered_state())
    }

    /// Whether a group sleeps on this node.
    pub fn is_asleep(&self, group_id: GroupId) -> bool {
        let (groups, ..) = self.event_loop.parts();
        groups.key_of(group_id).is_some_and(|key| !groups.is_awake(key))
    }

    /// Reads entries of a group back from the log.
    pub fn read_log(
        &self,
        group: &RecoveredGroup,
        low: u64,
        high: u64,
    ) -> Result<Vec<raft::eraftpb::Entry>> {
        self.log().reader(group.log_id).read(low, high, u64::MAX)
    }

    pub fn transport(&self) -> &Transport {
        let (.., peers) = self.event_loop.parts();
        peers.network()
    }

    pub fn log_status(&self) -> LogStatus {
        self.log().status()
    }

    /// Returns how long the next turn would sleep. From now on the waker is called if it must begin
    /// sooner.
    pub fn sleep_for(&mut self) -> Duration {
        self.event_loop.prepare_to_sleep().min(self.timers.until_next().unwrap_or(Duration::MAX))
    }

    /// Runs one turn of the event loop, as the worker thread does, or the standby thread while a
    /// barrier runs. The program's timers fire before it, and the control connections are polled.
    pub fn turn(&mut self) -> TurnOutcome {
        self.timers.fire();
        self.event_loop.node().control().poller().turn([]);
        let timeout = self.event_loop.prepare_to_sleep();
        self.event_loop.poll_sockets(timeout);
        let outcome = self.event_loop.turn();
        if let TurnOutcome::Barrier(_) = outcome {
            self.event_loop.wakeups().take_before_barrier().wake();
        } else {
            self.event_loop.wakeups().take_all().wake();
        }
        outcome
    }

    /// Takes what the inbox has, as an apply thread or the completion thread does between turns.
    pub fn assist(&mut self) {
        self.event_loop.assist();
        self.event_loop.wakeups().take_all().wake();
    }

    pub fn barrier_done(&mut self, finished: FinishedBarrier) {
        self.event_loop.barrier_done(finished);
        self.event_loop.wakeups().take_all().wake();
    }

    /// The next work of a state machine thread: draining one state machine's queue.
    pub fn next_machine_work(&self) -> Option<ThreadWork> {
        let job = self.event_loop.node().machine_threads().try_next()?;
        Some(Box::new(move || {
            if let Some(inbox) = job.run() {
                inbox.wake();
            }
        }))
    }

    /// The next work of the completion thread: invoking completions and listeners.
    pub fn next_deliveries(&self) -> Option<ThreadWork> {
        let deliveries = self.event_loop.node().completions().try_take();
        if deliveries.is_empty() {
            return None;
        }
        Some(Box::new(move || {
            for delivered in deliveries {
                delivered.call();
            }
        }))
    }

    /// Begins to shut down the node, after a turn returned `Closing`. Keep running the work of its
    /// threads until [`SteppedNode::may_finish_shutdown`] returns true.
    pub fn begin_shutdown(&mut self) {
        self.machines = Some(self.event_loop.end_groups());
    }

    /// Whether all state machines are dropped and all background threads have exited.
    pub fn may_finish_shutdown(&self) -> bool {
        if !self.machines.as_ref().is_some_and(|machines| machines.is_open()) {
            return false;
        }
        self.timers.close();
        self.event_loop.node().control().poller().clear();
        let supervisor = self.event_loop.node().supervisor();
        supervisor.stop();
        supervisor.awaited().is_none()
    }

    /// The worker thread's final work: it deletes old snapshots, and waits for the program's
    /// storages. Run it once [`SteppedNode::may_finish_shutdown`] returns true, and then call
    /// [`SteppedNode::end`].
    pub fn final_work(&self) -> ThreadWork {
        let node = self.event_loop.node().clone();
        Box::new(move || {
            node.snapshots().collect_quietly();
            node.supervisor().join();
        })
    }

    /// Closes the log. Blocks if the disk does.
    pub fn end(self) -> Result<()> {
        let node = self.event_loop.node().clone();
        let result = self.event_loop.close_log();
        node.set_closed(result.clone());
        result
    }
}
