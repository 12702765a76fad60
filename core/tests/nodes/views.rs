//! Tests that a restore never runs while a view of the state exists, whatever the view is for.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::backups::open_archive;
use crate::support::{
    Folder, TIMEOUT, eventually, freeze, group_options, keeping_nothing, members_of, node_options,
    propose, read, status, take_snapshot, transfer,
};
use libraft::machine::{
    AppliedEntry, ConcurrentStateMachine, MachineKind, MachineResult, OnDiskStateMachine,
    PreparedSnapshot, SnapshotReader, SnapshotWriter,
};
use libraft::{Bytes, Change, Code, Group, GroupOptions, Machine, Node, ProblemKind, Role};

#[derive(Default)]
struct Seen {
    /// Set by a test: the next save writes until that fails, and then waits for `gate`.
    is_endless: AtomicBool,
    gate: Mutex<()>,
    is_saving: AtomicBool,
    has_write_failed: AtomicBool,
    views: AtomicUsize,
    /// How many views existed at each restore.
    restores: Mutex<Vec<usize>>,
}

struct Viewed(Arc<Seen>);

struct View(Arc<Seen>);

impl PreparedSnapshot for View {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        if self.0.is_endless.swap(false, SeqCst) {
            self.0.is_saving.store(true, SeqCst);
            while writer.write_all(b"x").is_ok() {
                std::thread::sleep(Duration::from_millis(1));
            }
            self.0.has_write_failed.store(true, SeqCst);
            drop(self.0.gate.lock());
        }
        Ok(())
    }
}

impl Drop for View {
    fn drop(&mut self) {
        self.0.views.fetch_sub(1, SeqCst);
    }
}

impl ConcurrentStateMachine for Viewed {
    type Snapshot = View;

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn prepare_snapshot(&mut self) -> MachineResult<View> {
        self.0.views.fetch_add(1, SeqCst);
        Ok(View(self.0.clone()))
    }

    fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
        self.0.restores.lock().unwrap().push(self.0.views.load(SeqCst));
        Ok(())
    }
}

impl OnDiskStateMachine for Viewed {
    type Snapshot = View;

    fn open(&mut self) -> MachineResult<u64> {
        Ok(0)
    }

    fn sync(&mut self) -> MachineResult<()> {
        Ok(())
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        ConcurrentStateMachine::apply(self, entries)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<View> {
        ConcurrentStateMachine::prepare_snapshot(self)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        ConcurrentStateMachine::restore_snapshot(self, reader)
    }
}

struct Member {
    node: Node,
    group: Group,
    seen: Arc<Seen>,
}

impl Member {
    fn start(node: Node, kind: MachineKind, options: GroupOptions) -> Member {
        let seen = Arc::<Seen>::default();
        let machine = match kind {
            MachineKind::OnDisk => Machine::on_disk(Viewed(seen.clone())),
            _ => Machine::concurrent(Viewed(seen.clone())),
        };
        let group = node.start_group(keeping_nothing(options), machine).unwrap();
        Member { node, group, seen }
    }
}

/// Node 1 leads, and its next save is endless.
fn cluster(folder: &Folder, kind: MachineKind, state_comparison_interval_ms: u64) -> [Member; 3] {
    folder.expect_elections();
    let nodes = [1, 2, 3].map(|node_id| Node::open(node_options(folder, node_id)).unwrap());
    let options =
        GroupOptions { state_comparison_interval_ms, ..group_options(&members_of(&nodes)) };
    let members = nodes.map(|node| Member::start(node, kind, options.clone()));
    for member in &members {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    transfer(&members[0].group, 1).unwrap();
    members[0].seen.is_endless.store(true, SeqCst);
    propose(&members[0].group, "to be saved").unwrap();
    members
}

/// Makes node 1 need a snapshot while its save runs.
fn overtake_the_save([saving, others @ ..]: &[Member; 3]) {
    let seen = &saving.seen;
    let gate = seen.gate.lock().unwrap();
    eventually("the save", || seen.is_saving.load(SeqCst).then_some(()));
    let frozen = freeze(&saving.node);
    let leads = |member: &Member| status(&member.group).role == Role::Leader;
    let at = eventually("another leader", || others.iter().position(leads));
    let leader = &others[at].group;
    // No more than this is in flight to a member that has never answered its leader.
    let in_flight = eventually("an entry", || propose(leader, "sent").ok()).index;
    let missed = propose(leader, "missed").unwrap().index;
    for member in others {
        read(&member.group).unwrap();
        take_snapshot(&member.group).unwrap();
        eventually("compaction", || (status(&member.group).first_index > in_flight).then_some(()));
    }
    drop(frozen);
    eventually("the snapshot", || (status(&saving.group).last_index >= missed).then_some(()));
    eventually("the cancellation", || seen.has_write_failed.load(SeqCst).then_some(()));
    others[1 - at].node.close().wait().unwrap();
    let voted = propose(leader, "needs the vote of node 1").unwrap().index;
    assert_eq!(*seen.restores.lock().unwrap(), [0; 0]);
    drop(gate);
    eventually("the state", || (status(&saving.group).applied_index >= voted).then_some(()));
    assert_eq!(*seen.restores.lock().unwrap(), [0]);
}

#[test]
fn a_restore_waits_for_the_view_of_a_snapshot_whose_caller_gets_the_next_one() {
    let folder = Folder::new();
    let members = cluster(&folder, MachineKind::Concurrent, 0);
    let before = status(&members[0].group).last_index;
    std::thread::scope(|scope| {
        let taken = scope.spawn(|| take_snapshot(&members[0].group));
        overtake_the_save(&members);
        assert!(taken.join().unwrap().unwrap() > before);
    });
    let problems = members[0].node.health().unwrap().problems;
    assert!(problems.iter().all(|it| it.kind != ProblemKind::SnapshotsFail), "{problems:?}");
}

#[test]
fn a_restore_waits_for_the_view_of_a_backup_which_may_be_tried_again() {
    let folder = Folder::new();
    let members = cluster(&folder, MachineKind::OnDisk, 0);
    let archive = open_archive(&folder.node(9));
    std::thread::scope(|scope| {
        let backup = scope.spawn(|| members[0].group.backup(archive.clone()).wait());
        overtake_the_save(&members);
        assert_eq!(backup.join().unwrap().unwrap_err().code, Code::Busy);
    });
    members[0].group.backup(archive).wait().unwrap();
}

#[test]
fn a_restore_waits_for_the_view_of_a_comparison() {
    let folder = Folder::new();
    overtake_the_save(&cluster(&folder, MachineKind::Concurrent, 100));
}

#[test]
fn a_restore_waits_for_the_view_of_a_transfer() {
    let folder = Folder::new();
    let members = cluster(&folder, MachineKind::OnDisk, 0);
    let node = Node::open(node_options(&folder, 4)).unwrap();
    let _learner = Member::start(node, MachineKind::OnDisk, group_options(&[]));
    let add = vec![Change::add_learner(4, folder.address(4))];
    members[0].group.change_membership(add).on_complete(drop).unwrap();
    overtake_the_save(&members);
}
