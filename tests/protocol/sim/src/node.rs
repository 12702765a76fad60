//! One node. The work of its threads is split into steps, which the world schedules.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::{Arc, Mutex};

use libraft::GroupStatus;
use libraft::NodeOptions;
use libraft::internals::disk::{Disk, MemoryDisk, OpenMode};
use libraft::internals::error::Code;
use libraft::internals::ids::{GroupId, NodeId, RaftId, Uuid};
use libraft::internals::log::{Barrier, FinishedBarrier, Lsn};
use libraft::internals::runtime::SteppedNode;

use crate::behaviour::Behaviour;
use crate::event::{RunId, Time};
use crate::hub::NodeRun;
use crate::machine::Store;
use crate::object_store::ObjectStore;
use crate::observation::Place;
use crate::operator::DetachedVolume;
use crate::storages::LostState;
use crate::tasks::Purpose;
use crate::truth::View;

pub type Work = Box<dyn FnOnce() + Send>;
pub type Spawned = Arc<Mutex<Vec<(Purpose, Work)>>>;

/// A node of the world, whether it is running or not.
pub struct Node {
    pub index: usize,
    pub incarnation: Uuid,
    pub disk: MemoryDisk,
    /// The states that on-disk state machines keep on their own disks.
    pub stores: BTreeMap<GroupId, Store>,
    /// Where it keeps its snapshots, if not on its disk.
    pub storage: Option<ObjectStore>,
    pub lost_state: Option<LostState>,
    /// Its real volume, while it runs without it.
    pub detached_volume: Option<DetachedVolume>,
    pub options: NodeOptions,
    pub running: Option<Running>,
    /// How long a barrier may take at most.
    pub barrier_max: Time,
    /// A barrier that begins now hangs forever.
    pub disk_hangs: bool,
    /// Its apply threads do no work.
    pub machines_are_stuck: bool,
    /// Its disk is set to fail writes or syncs.
    pub disk_fails: bool,
    pub behaviour: Behaviour,
    /// The `machine_version` of its program, after an upgrade.
    pub machine_version: u64,
    /// When it went down.
    pub down_since: Time,
    /// A file was damaged while it was down, so it may refuse to open.
    pub damaged: bool,
    /// An older image of its directory was restored. The directory counts as lost, and
    /// will be emptied.
    pub is_rolled_back: bool,
    /// It was named as lost in a recovery, although it still has its directory.
    pub is_written_off: bool,
    /// The operator keeps it from starting.
    pub is_held_down: bool,
    /// The last run in which it has opened its directory.
    pub last_run: RunId,
    /// The runs of the nodes that remember a later state than that image has.
    pub witnesses: Vec<RunId>,
    /// A bit in its files will be flipped when it is closed gracefully.
    pub flip: bool,
    /// An older image of the directory.
    pub image: Option<(MemoryDisk, BTreeMap<GroupId, Store>)>,
    /// Set if the image was taken while the node ran: in which run, and the
    /// position of the journal.
    pub image_of: Option<(RunId, Lsn)>,
    /// Its directory is a copy of the directory of a running node, so its peers must refuse it.
    pub is_copy: bool,
    /// It was the only voter of a group at some time.
    pub has_voted_alone: bool,
    /// It runs all groups as a witness.
    pub is_witness: bool,
    pub views: BTreeMap<GroupId, View>,
}

/// One run of a node.
pub struct Running {
    pub run: NodeRun,
    /// The application's handle. Dropping the last clone closes the node.
    pub node: libraft::Node,
    /// In a catalog world, the last catalog that it has started.
    pub catalog: Option<libraft::Catalog>,
    pub stepped: SteppedNode,
    /// Functions that wait for a thread.
    pub spawned: Spawned,
    pub barrier: Option<RunningBarrier>,
    pub visits: VecDeque<Work>,
    pub visiting: usize,
    pub deliveries: VecDeque<Work>,
    pub delivering: bool,
    pub stage: Stage,
    pub groups: BTreeMap<GroupId, HostedGroup>,
    pub turns: u64,
    /// Its final work is done, and only its log is still open.
    pub has_finished: bool,
    /// It will be killed soon.
    pub killed: bool,
    /// The delay before it is reopened.
    pub reopen_after: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Turning,
    /// The loop should end, but a barrier is still running.
    Closing,
    /// The state machines are being dropped.
    Ending,
}

/// A barrier: either not run yet, or run but not reported as ended.
pub struct RunningBarrier {
    pub barrier: Option<Barrier>,
    pub finished: Option<FinishedBarrier>,
    /// From this time on, the standby thread runs the event loop.
    pub standby_from: Time,
}

#[derive(Default)]
pub struct HostedGroup {
    pub seen: Option<Seen>,
    pub stopping: bool,
    pub is_asleep: bool,
}

/// The parts of a group's status whose change triggers an observation.
#[derive(Clone, Debug, PartialEq)]
pub struct Seen {
    numbers: [u64; 7],
    role: libraft::Role,
    leader: Option<NodeId>,
    failed: bool,
    pub warning: Option<Code>,
    pub has_offer: bool,
    pub voters: [Vec<RaftId>; 2],
}

impl Seen {
    pub fn of(status: &GroupStatus, voters: [Vec<RaftId>; 2], has_offer: bool) -> Seen {
        let numbers = [
            status.raft_id,
            status.term,
            status.first_index,
            status.last_index,
            status.commit_index,
            status.applied_index,
            status.snapshot_index,
        ];
        let leader = status.leader.as_ref().map(|leader| leader.node_id);
        let failed = status.failure.is_some();
        let warning = status.warning.as_ref().map(|w| w.code);
        Seen { numbers, role: status.role, leader, failed, warning, has_offer, voters }
    }
}

impl Seen {
    pub fn leads(&self) -> bool {
        self.role == libraft::Role::Leader
    }

    pub fn commit(&self) -> u64 {
        self.numbers[4]
    }

    pub fn is_joint(&self) -> bool {
        !self.voters[1].is_empty()
    }
}

impl Node {
    pub fn place(&self) -> Place {
        Place { node_id: self.index as u64 + 1, incarnation: self.incarnation }
    }

    /// Whether its directory counts as lost, so that its peers may stop it.
    pub fn is_to_be_emptied(&self) -> bool {
        self.is_rolled_back || self.is_written_off
    }

    pub fn run(&self) -> Option<&NodeRun> {
        self.running.as_ref().map(|running| &running.run)
    }

    /// The names and lengths of the objects of its snapshots, such as `blocks/0f..`.
    pub fn snapshot_objects(&self) -> Vec<(String, u64)> {
        if let Some(storage) = &self.storage {
            let objects = storage.objects_of(self.place()).into_iter();
            return objects.map(|(name, content)| (name, content.len() as u64)).collect();
        }
        let files = self.disk.files().into_iter();
        let objects = files.filter_map(|(path, length)| {
            let name = path.strip_prefix("snapshots").ok()?.to_string_lossy().into_owned();
            Some((name, length))
        });
        objects.collect()
    }

    /// The content of such an object.
    pub fn snapshot_object(&self, name: &str) -> Option<Vec<u8>> {
        if let Some(storage) = &self.storage {
            return storage.objects_of(self.place()).remove(name);
        }
        let file = self.disk.open(&Path::new("snapshots").join(name), OpenMode::Read).ok()?;
        let mut content = vec![0; file.len().ok()? as usize];
        file.read_at(&mut content, 0).ok()?;
        Some(content)
    }

    /// The current run, if it has this id.
    pub fn in_run(&mut self, run: RunId) -> Option<&mut Running> {
        self.running.as_mut().filter(|running| running.run.id == run)
    }

    /// Whether clients can call it.
    pub fn serves(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.stage == Stage::Turning)
    }
}

impl Running {
    /// Collects the work that is queued for apply threads and for the completion thread.
    pub fn gather(&mut self) {
        while let Some(work) = self.stepped.next_machine_work() {
            self.visits.push_back(work);
        }
        while let Some(work) = self.stepped.next_deliveries() {
            self.deliveries.push_back(work);
        }
    }

    /// Whether it has no work left.
    pub fn is_idle(&self) -> bool {
        let none_wait = self.visits.is_empty() && self.deliveries.is_empty();
        none_wait && self.visiting == 0 && !self.delivering
    }
}
