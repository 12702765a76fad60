//! The lifecycle of nodes: open, run, close and crash.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use libraft::internals::directory::{DirectoryClaim, DirectoryIdentity, claim};
use libraft::internals::error::{Code, Error, Result};
use libraft::internals::ids::{GroupId, Index};
use libraft::internals::log::{Barrier, Record};
use libraft::internals::runtime::{Environment, SteppedNode, TurnOutcome};
use libraft::internals::snapshot::BlockSizes;

use crate::event::{Event, MS, RunId, SECOND, Time};
use crate::hub::NodeRun;
use crate::large_state::SparseStore;
use crate::machine::lock;
use crate::network::SimulatedSockets;
use crate::node::{Running, RunningBarrier, Spawned, Stage, Work};
use crate::object_store::CalledStore;
use crate::observation::{Held, Observation, Violation};
use crate::system::{Alarm, SimulatedSystem};
use crate::tasks::{Pause, Purpose};
use crate::world::World;

pub const CLUSTER: &str = "simulated";
/// Small, so that snapshots consist of many blocks.
const BLOCK_SIZES: BlockSizes =
    BlockSizes { bytes_min: 512, bytes_average: 2048, bytes_max: 8192, chunk_bytes: 256 };
/// How long the production code's worker waits for a barrier before the standby thread takes over.
const STANDBY_AFTER: Time = 20 * MS;
/// More threads for state machines than a world has groups.
const APPLY_THREADS_MAX: usize = 64;

impl World {
    /// Opens a node that is down.
    pub fn open(&mut self, node: usize) {
        if self.nodes[node].running.is_some() || self.nodes[node].is_held_down {
            return;
        }
        let run = self.begin_run(node);
        match self.try_open(&run) {
            Ok(running) => {
                self.hub.count("opened");
                self.nodes[node].damaged = false;
                self.nodes[node].last_run = run.id;
                self.nodes[node].running = Some(running);
                self.start_groups(node);
                let mut core = self.hub.core();
                let now = core.now;
                core.turn_at(node, now);
            }
            Err(error) => {
                self.hub.core().set_run(node, 0);
                self.forget_tasks(run.id);
                self.not_opened(node, &error);
            }
        }
    }

    /// Whether a node that is down fails to open with this code. If not, the world must end.
    pub fn refuses_to_open(&mut self, node: usize, code: Code) -> bool {
        let run = self.begin_run(node);
        let opened = self.try_open(&run);
        self.hub.core().set_run(node, 0);
        self.forget_tasks(run.id);
        opened.is_err_and(|error| error.code == code)
    }

    fn begin_run(&mut self, node: usize) -> NodeRun {
        self.last_run += 1;
        self.hub.core().set_run(node, self.last_run);
        NodeRun { hub: self.hub.clone(), node, id: self.last_run, place: self.nodes[node].place() }
    }

    fn try_open(&mut self, run: &NodeRun) -> Result<Running> {
        let node = &self.nodes[run.node];
        let folder = |root| self.folder(run.node, root);
        let data = folder("")?;
        let log = folder("log")?;
        let snapshots = folder("snapshots")?;
        let claimed = DirectoryClaim {
            cluster: CLUSTER,
            node_id: node.options.node_id,
            new_incarnation: run.place.incarnation,
        };
        let identity: DirectoryIdentity = claim(&data, None, &snapshots, &claimed)?;
        let spawned = Spawned::default();
        self.hub.core().net.hosts[run.node].node_id = node.options.node_id;
        let address = self.advertise(run.node);
        let around = Environment {
            identity,
            log_disk: Arc::new(log),
            snapshot_disk: Arc::new(snapshots),
            block_sizes: if self.has_large_state() { BlockSizes::default() } else { BLOCK_SIZES },
            data_disk: Arc::new(data),
            sockets: Box::new(SimulatedSockets::new(run)),
            address,
            waker: Box::new(Alarm(run.clone())),
            system: Arc::new(SimulatedSystem::new(run, &spawned)),
            seed: self.hub.core().random.next(),
        };
        let mut options = node.options.clone();
        // Chosen anew at each start. The storage of large states must recognize their filler.
        options.snapshot_compression = around.seed % 2 == 0 && !self.has_large_state();
        if let Some(store) = node.storage.clone() {
            let store = CalledStore { store, run: run.clone() };
            options.snapshot_storage = if self.has_large_state() {
                Some(Arc::new(SparseStore(store)))
            } else {
                Some(Arc::new(store))
            };
        }
        let mut stepped = SteppedNode::open(options, around)?;
        run.check_undeleted_states(stepped.recovered());
        let recovered = stepped.recovered().filter_map(|group| run.aliased(group));
        let held = recovered
            .map(|group| Held::read(&group, |low, high| stepped.read_log(&group, low, high)))
            .collect::<Result<Vec<Held>>>()?;
        let place = run.place;
        run.observe(move |see| see(&Observation::Opened { place, held: held.clone() }));
        let observed = run.clone();
        let mut ends = LogEnds::of(&stepped);
        stepped.set_observer(Box::new(move |group_id, lsn, record| {
            if let Some(what) = ends.counter_of(group_id, record) {
                observed.hub.count(what);
            }
            if observed.observe_eviction(group_id, lsn, record) {
                ends.0.remove(&group_id);
                return;
            }
            let group_id = observed.alias(group_id);
            observed.hub.core().watch_record(observed.node, record);
            let record = record.clone();
            observed.observe(move |see| {
                see(&Observation::Appended { place, group_id, lsn, record: &record });
            });
        }));
        Ok(Running {
            run: run.clone(),
            node: libraft::Node::of_stepped(&stepped),
            catalog: None,
            stepped,
            spawned,
            barrier: None,
            visits: VecDeque::new(),
            visiting: 0,
            deliveries: VecDeque::new(),
            delivering: false,
            stage: Stage::Turning,
            groups: BTreeMap::new(),
            turns: 0,
            has_finished: false,
            killed: false,
            reopen_after: 0,
        })
    }

    /// Handles a failure to open a node, which is legitimate only if its files were damaged or
    /// its disk is full.
    fn not_opened(&mut self, node: usize, error: &Error) {
        self.hub.note(|| format!("node {} does not open: {error}", node + 1));
        match error.code {
            Code::Corrupted if self.nodes[node].damaged => {
                self.hub.count("damage refused");
                if !error.message.contains("memory:") {
                    let what = format!("damage is reported without its place: {error}");
                    self.hub.break_rule(Violation { rule: "damage", what });
                }
                self.wipe(node);
            }
            Code::WrongIdentity | Code::DirectoryInUse
                if self.nodes[node].is_to_be_emptied() || self.nodes[node].is_copy =>
            {
                self.hub.count("marked directories refused");
            }
            Code::NoSpace => {
                self.hub.count("opened without space");
                self.nodes[node].disk.set_capacity(None);
            }
            Code::Io if self.nodes[node].disk_fails => {
                self.hub.count("opened on a failing disk");
                self.heal_disk(node);
            }
            _ if self.nodes[node].damaged => self.wipe(node),
            _ => {
                let what = format!("node {} does not open: {error}", node + 1);
                self.hub.break_rule(Violation { rule: "open", what });
            }
        }
        self.hub.core().after(SECOND, Event::Open { node });
    }

    /// Runs one turn of a node's event loop.
    pub fn turn(&mut self, node: usize, run: RunId) {
        let Some(running) = self.nodes[node].in_run(run) else { return };
        if running.stage != Stage::Turning {
            return;
        }
        if let Some(barrier) = &running.barrier {
            let from = barrier.standby_from;
            let mut core = self.hub.core();
            if core.now < from {
                return core.turn_at(node, from);
            }
            core.counters.count("turns beside a barrier");
        }
        running.turns += 1;
        running.run.note_listed(running.stepped.transport());
        let turn = running.stepped.turn();
        running.run.judge_answers(running.stepped.transport());
        match turn {
            TurnOutcome::Again => {}
            TurnOutcome::Barrier(barrier) => self.begin_barrier(node, barrier),
            TurnOutcome::Closing => {
                let waits = running.barrier.is_some();
                running.stage = if waits { Stage::Closing } else { Stage::Ending };
                if !waits {
                    self.begin_shutdown(node);
                }
            }
        }
        self.after_turn(node);
    }

    fn after_turn(&mut self, node: usize) {
        self.follow_catalog(node);
        self.observe_groups(node);
        self.pump(node);
        let Some(running) = &mut self.nodes[node].running else { return };
        if running.stage == Stage::Turning {
            let sleep = running.stepped.sleep_for();
            let mut core = self.hub.core();
            let jitter = 1 + core.random.below(20);
            let at = core.now + core.nodes[node].in_world_time(sleep) + jitter;
            core.turn_at(node, at);
        }
    }

    fn begin_barrier(&mut self, node: usize, barrier: Barrier) {
        let longest = self.nodes[node].barrier_max;
        let hangs = self.nodes[node].disk_hangs;
        let Some(run) = self.nodes[node].run().map(|run| run.id) else { return };
        let mut core = self.hub.core();
        let drawn = core.random.skewed(20, longest);
        let length = if hangs { 3600 * SECOND } else { drawn };
        // The data is written either at the start or at the end of the barrier, so a crash in
        // between leaves all of it or none.
        let at_once = core.random.once_in(2);
        let standby_from = core.now + STANDBY_AFTER;
        core.after(length, Event::BarrierEnd { node, run });
        drop(core);
        let (barrier, finished) =
            if at_once { (None, self.run_barrier(node, barrier)) } else { (Some(barrier), None) };
        if let Some(running) = &mut self.nodes[node].running {
            running.barrier = Some(RunningBarrier { barrier, finished, standby_from });
        }
    }

    pub fn barrier_end(&mut self, node: usize, run: RunId) {
        let Some(running) = self.nodes[node].in_run(run) else { return };
        let Some(RunningBarrier { barrier, finished, .. }) = running.barrier.take() else { return };
        let finished = finished.or_else(|| self.run_barrier(node, barrier?));
        let (Some(finished), Some(running)) = (finished, &mut self.nodes[node].running) else {
            return;
        };
        self.hub.count("barriers");
        let place = running.run.place;
        if let Some(lsn) = finished.durable_lsn() {
            running.run.observe(move |see| see(&Observation::Durable { place, lsn }));
        }
        running.stepped.barrier_done(finished);
        if running.stage == Stage::Closing {
            running.stage = Stage::Ending;
            self.begin_shutdown(node);
        }
        self.after_turn(node);
    }

    /// Starts a task for each piece of work that waits for a thread.
    pub fn pump(&mut self, node: usize) {
        let threads = if self.nodes[node].machines_are_stuck {
            0
        } else if self.nodes[node].storage.is_some() {
            // The node starts more threads when state machines wait for a storage.
            APPLY_THREADS_MAX
        } else {
            self.nodes[node].options.apply_threads as usize
        };
        let Some(running) = &mut self.nodes[node].running else { return };
        running.gather();
        let mut begun: Vec<(Purpose, Work)> = Vec::new();
        let spawned = std::mem::take(&mut *lock(&running.spawned));
        begun.extend(spawned);
        while running.visiting < threads {
            let Some(work) = running.visits.pop_front() else { break };
            running.visiting += 1;
            begun.push((Purpose::Visit, work));
        }
        if !running.delivering
            && let Some(work) = running.deliveries.pop_front()
        {
            running.delivering = true;
            begun.push((Purpose::Delivery, work));
        }
        let run = running.run.id;
        for (purpose, body) in begun {
            let pause = self.tasks.add(node, run, purpose, body);
            let mut core = self.hub.core();
            let delay = core.random.skewed(1, 300);
            core.after(delay, pause.event());
        }
    }

    /// Resumes a task of a node.
    pub fn resume_task(&mut self, pause: Pause) {
        let Some((node, run)) = self.tasks.owner(pause.task) else { return };
        let ended = self.tasks.resume(pause);
        let Some(running) = self.nodes[node].in_run(run) else { return };
        match ended {
            Some(Purpose::Visit) => running.visiting -= 1,
            Some(Purpose::Delivery) => running.delivering = false,
            _ => return self.pump(node),
        }
        // The thread passes on what it has left in the inbox, unless another holds the loop's lock.
        if running.stage != Stage::Turning || self.hub.core().random.once_in(2) {
            return self.pump(node);
        }
        running.run.note_listed(running.stepped.transport());
        running.stepped.assist();
        running.run.judge_answers(running.stepped.transport());
        self.after_turn(node);
    }

    fn begin_shutdown(&mut self, node: usize) {
        let Some(running) = &mut self.nodes[node].running else { return };
        running.stepped.begin_shutdown();
        let run = running.run.id;
        self.hub.core().after(MS, Event::MayEnd { node, run });
    }

    /// Closes the log of a node once all its threads have ended.
    pub fn may_finish_shutdown(&mut self, node: usize, run: RunId) {
        self.pump(node);
        let has_tasks = self.tasks.has_any(run);
        let storage = self.nodes[node].storage.clone();
        let Some(running) = self.nodes[node].in_run(run) else { return };
        let may_finish = running.stepped.may_finish_shutdown();
        // That has closed the timers, which completes the calls that were waiting for one.
        running.gather();
        if !may_finish || !running.is_idle() || has_tasks {
            self.hub.core().after(MS, Event::MayEnd { node, run });
            return;
        }
        if !std::mem::replace(&mut running.has_finished, true) {
            let final_work = running.stepped.final_work();
            if storage.is_some() {
                // It may have to wait for the storage.
                lock(&running.spawned).push((Purpose::Job, final_work));
                return self.may_finish_shutdown(node, run);
            }
            final_work();
        }
        let Some(running) = self.nodes[node].running.take() else { return };
        let place = running.run.place;
        let reopen_after = running.reopen_after;
        let failed = running.node.status().is_ok_and(|status| status.failure.is_some());
        let lsn = running.stepped.log_status().appended_lsn;
        self.caller.forget_groups(run);
        match running.stepped.end() {
            Ok(()) => running.run.observe(move |see| see(&Observation::Durable { place, lsn })),
            Err(error) => self.end_failed(node, failed, &error),
        }
        running.run.observe(move |see| see(&Observation::Closed { place }));
        self.hub.count("closed in peace");
        self.over(node, run);
        let disk = self.nodes[node].disk.image();
        self.nodes[node].disk = disk;
        self.flip_bit(node);
        self.between_runs(node);
        self.hub.core().after(reopen_after, Event::Open { node });
    }

    /// Handles a failure to close the log, which is legitimate only if the node was out of service
    /// or its disk has just failed.
    fn end_failed(&self, node: usize, failed: bool, error: &Error) {
        self.hub.note(|| format!("node {} did not close its log: {error}", node + 1));
        if !failed && !matches!(error.code, Code::Io | Code::NoSpace | Code::StorageFailed) {
            let what = format!("node {} did not close its log: {error}", node + 1);
            self.hub.break_rule(Violation { rule: "close", what });
        }
    }

    /// Kills the process of a node, or cuts its host's power.
    pub fn crash(&mut self, node: usize, power: bool, reopen_after: Time) {
        let Some(running) = self.nodes[node].running.take() else { return };
        let Running { run, stepped, barrier, .. } = running;
        let mut random = self.hub.core().random.clone();
        self.hub.core().random.next();
        let known = &mut self.nodes[node];
        if let Some(RunningBarrier { barrier: Some(barrier), .. }) = barrier
            && random.once_in(2)
        {
            // The node crashes in the middle of its writes.
            known.disk.stop_after(random.below(4));
            drop(barrier.run());
        }
        known.disk = if power { known.disk.crash(random.next()) } else { known.disk.image() };
        for store in known.stores.values_mut() {
            *store = store.after_crash(power.then_some(&mut random));
        }
        if power {
            let lasts = self.hub.core().nodes[node].may_lose_blocks;
            self.may_lose_blocks(node, lasts);
        }
        let place = run.place;
        self.hub.observe(move |see| see(&Observation::Crashed { place }));
        self.hub.note(|| format!("node {} crashes (power: {power})", node + 1));
        self.hub.core().set_run(node, 0);
        stepped.end_groups();
        self.over(node, run.id);
        drop(stepped);
        self.between_runs(node);
        self.hub.core().after(reopen_after, Event::Open { node });
    }

    /// Ends a run of a node. Its remaining tasks run to completion, but no longer affect the world.
    fn over(&mut self, node: usize, run: RunId) {
        self.hub.core().set_run(node, 0);
        self.forget_tasks(run);
        self.caller.on_run_ended(run);
        if let Some(stores) = &self.stores {
            stores.on_run_ended(run);
        }
        self.hub.core().close_all_of(node, run);
        self.hub.core().nodes[node].paused_until = 0;
        self.nodes[node].down_since = self.now();
    }

    fn forget_tasks(&mut self, run: RunId) {
        loop {
            let left = self.tasks.of_run(run);
            if left.is_empty() {
                return;
            }
            for pause in left {
                self.tasks.resume(pause);
            }
        }
    }

    /// Reports that a fault may destroy snapshot blocks that a node has received. If it `lasts`,
    /// this includes blocks that arrive until the next call.
    pub fn may_lose_blocks(&mut self, node: usize, lasts: bool) {
        self.hub.core().nodes[node].may_lose_blocks = lasts;
        let place = self.nodes[node].place();
        self.hub.observe(move |see| see(&Observation::BlocksMayBeLost { place }));
    }

    /// Marks a node's directory as lost: its durable data no longer has to survive.
    pub fn lose(&mut self, node: usize) {
        let place = self.nodes[node].place();
        if self.lost.insert(place) {
            self.hub.observe(move |see| see(&Observation::Lost { place }));
        }
    }
}

/// The last index of each log of a node, to count how the logs change.
struct LogEnds(BTreeMap<GroupId, Index>);

impl LogEnds {
    fn of(stepped: &SteppedNode) -> LogEnds {
        LogEnds(stepped.recovered().map(|group| (group.group_id, group.last_index)).collect())
    }

    /// The name under which a record is counted, if it is worth counting.
    fn counter_of(&mut self, group_id: GroupId, record: &Record) -> Option<&'static str> {
        let end = self.0.entry(group_id).or_default();
        match record {
            Record::Entries(entries) => {
                let first = entries.first()?.index;
                let last = entries.last()?.index;
                let before = std::mem::replace(end, last);
                (first <= before).then_some("truncated conflicts")
            }
            Record::Reset { index, snapshot, .. } => {
                *end = *index;
                (!snapshot.is_nil()).then_some("snapshots installed")
            }
            Record::Compact { .. } => Some("compactions"),
            _ => None,
        }
    }
}
