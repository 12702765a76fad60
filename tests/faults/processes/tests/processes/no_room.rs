//! A new member whose snapshot directory is too small for the state.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use libraft::machine::folder::write_folder;
use libraft::machine::{
    AppliedEntry, MachineResult, OnDiskStateMachine, PreparedSnapshot, SnapshotReader,
    SnapshotWriter, StateMachine,
};
use libraft::{
    Bytes, Change, Code, DirectoryStorage, Group, GroupOptions, Machine, Node, NodeOptions,
    Problem, ProblemKind,
};
use libraft_rig::poll;

use libraft_processes::counter::{TIMEOUT, alone, node_options};
use libraft_processes::fresh_directory;
use libraft_processes::tmpfs::{Tmpfs, in_own_namespace};

const MIB: u64 = 1 << 20;
const STATE_BYTES: u64 = 48 * MIB;

#[derive(Clone, Copy, PartialEq)]
enum Form {
    InMemory,
    Stream,
    Files,
}

/// Its state is a folder of noise that never changes.
#[derive(Clone)]
struct Noise {
    form: Form,
    folder: PathBuf,
    counts: Arc<Counts>,
}

#[derive(Default)]
struct Counts {
    prepares: AtomicU64,
    saves: AtomicU64,
    restored_bytes: AtomicU64,
}

impl Noise {
    fn new(form: Form, root: &Path) -> Noise {
        let folder = root.join("state");
        fs::create_dir_all(&folder).unwrap();
        for number in 0..3 {
            let mut noise =
                io::Read::take(fs::File::open("/dev/urandom").unwrap(), STATE_BYTES / 3);
            let mut file = fs::File::create(folder.join(number.to_string())).unwrap();
            io::copy(&mut noise, &mut file).unwrap();
        }
        Noise { form, folder, counts: Arc::default() }
    }

    fn machine(&self) -> Machine {
        if self.form == Form::InMemory {
            self.clone().into()
        } else {
            Machine::on_disk(self.clone())
        }
    }

    fn await_restore(&self) {
        wait_for(|| (self.counts.restored_bytes.load(SeqCst) >= STATE_BYTES).then_some(()));
    }
}

impl StateMachine for Noise {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        self.counts.saves.fetch_add(1, SeqCst);
        if self.form == Form::Files {
            return Ok(write_folder(writer, &self.folder)?);
        }
        for entry in fs::read_dir(&self.folder)? {
            io::copy(&mut fs::File::open(entry?.path())?, writer)?;
        }
        Ok(())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        self.counts.restored_bytes.store(io::copy(reader, &mut io::sink())?, SeqCst);
        Ok(())
    }
}

impl OnDiskStateMachine for Noise {
    type Snapshot = Noise;

    fn open(&mut self) -> MachineResult<u64> {
        Ok(0)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        StateMachine::apply(self, entries)
    }

    fn sync(&mut self) -> MachineResult<()> {
        Ok(())
    }

    fn prepare_snapshot(&mut self) -> MachineResult<Noise> {
        self.counts.prepares.fetch_add(1, SeqCst);
        Ok(self.clone())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        StateMachine::restore_snapshot(self, reader)
    }
}

impl PreparedSnapshot for Noise {
    fn save(mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        self.save_snapshot(writer)
    }
}

fn wait_for<T>(mut find: impl FnMut() -> Option<T>) -> T {
    poll(TIMEOUT, Duration::from_millis(10), || find().ok_or("it has not happened")).unwrap()
}

fn await_refusal(node: &Node, kind: ProblemKind) -> Problem {
    let is_refusal = |it: &&Problem| it.kind == kind && it.message.contains("needs at least");
    let find = || {
        let problems = node.health().unwrap().problems;
        problems.iter().find(is_refusal).cloned().ok_or(format!("{problems:?}"))
    };
    poll(TIMEOUT, Duration::from_millis(10), find).unwrap()
}

/// The bytes that a refusal names as needed and as free.
fn numbers(message: &str) -> [u64; 2] {
    ["needs at least ", ", and "].map(|before| {
        let (_, rest) = message.split_once(before).expect(message);
        rest.split(' ').next().unwrap().parse().expect(message)
    })
}

fn start_leader(root: &Path, noise: &Noise) -> (Node, Group) {
    let options = NodeOptions { tick_ms: 20, ..node_options(&root.join("1")) };
    let node = Node::open(options).unwrap();
    // A list of one would refuse further members.
    let group = node.start_group(alone(), noise.machine()).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    group.stop().wait().unwrap();
    let options = GroupOptions { retained_entries: 0, ..GroupOptions::new(1) };
    let group = node.start_group(options, noise.machine()).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    group.propose(b"x").wait().unwrap();
    group.take_snapshot().wait().unwrap();
    (node, group)
}

/// A node with room for half of the state, until the returned file is deleted.
fn open_short_of_room(root: &Path, node_id: u64) -> (Node, PathBuf, Tmpfs) {
    let folder = root.join("small");
    // The storage leaves 32 MiB free.
    let disk = Tmpfs::mount(&folder, 32 * MIB + 3 * STATE_BYTES / 2);
    let ballast = folder.join("ballast");
    fs::write(&ballast, vec![1; STATE_BYTES as usize]).unwrap();
    let snapshot_directory = Some(folder.join("snapshots"));
    let options =
        NodeOptions { node_id, tick_ms: 20, snapshot_directory, ..node_options(&root.join("2")) };
    (Node::open(options).unwrap(), ballast, disk)
}

/// Returns what the member has said that it needs.
fn join_after_refusals(name: &str, form: Form) -> u64 {
    let root = fresh_directory(env!("CARGO_TARGET_TMPDIR"), name);
    let noise = Noise::new(form, &root);
    let (leader, group) = start_leader(&root, &noise);
    let (member, ballast, _disk) = open_short_of_room(&root, 2);
    let joining = member.start_group(GroupOptions::new(1), noise.machine()).unwrap();
    let address = member.status().unwrap().address;
    group.change_membership([Change::add_learner(2, address)]).on_complete(drop).unwrap();

    let [needed, free] = numbers(&await_refusal(&member, ProblemKind::SnapshotNotStored).message);
    assert!(free < needed && free.abs_diff(STATE_BYTES / 2) < MIB, "{needed}, {free}");
    assert_eq!(joining.status().unwrap().warning.unwrap().code, Code::NoSpace);
    let of_leader = await_refusal(&leader, ProblemKind::SnapshotRefused);
    assert_eq!((of_leader.node_id, numbers(&of_leader.message)[0]), (Some(2), needed));
    assert!(leader.health().unwrap().ready);
    if form != Form::InMemory {
        wait_for(|| (noise.counts.prepares.load(SeqCst) >= 8).then_some(()));
    }
    assert_eq!(noise.counts.saves.load(SeqCst), 1, "the leader saves its state once");

    fs::remove_file(ballast).unwrap();
    noise.await_restore();
    wait_for(|| {
        (leader.health().unwrap().healthy && member.health().unwrap().healthy).then_some(())
    });
    member.close().wait().unwrap();
    leader.close().wait().unwrap();
    needed
}

#[test]
fn a_stored_snapshot_is_refused_until_there_is_room() {
    in_own_namespace("no_room::a_stored_snapshot_is_refused_until_there_is_room", || {
        assert_eq!(join_after_refusals("no-room-stored", Form::InMemory), STATE_BYTES);
    });
}

#[test]
fn a_stream_that_did_not_fit_is_refused_until_there_is_more_room() {
    let name = "no_room::a_stream_that_did_not_fit_is_refused_until_there_is_more_room";
    in_own_namespace(name, || {
        assert!(join_after_refusals("no-room-stream", Form::Stream) <= STATE_BYTES);
    });
}

#[test]
fn a_folder_is_refused_as_a_whole_until_there_is_room() {
    in_own_namespace("no_room::a_folder_is_refused_as_a_whole_until_there_is_room", || {
        assert_eq!(join_after_refusals("no-room-files", Form::Files), STATE_BYTES);
    });
}

#[test]
fn a_backup_is_not_copied_until_there_is_room() {
    in_own_namespace("no_room::a_backup_is_not_copied_until_there_is_room", || {
        let root = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "no-room-backup");
        let noise = Noise::new(Form::InMemory, &root);
        let (old, group) = start_leader(&root, &noise);
        let archive = Arc::new(DirectoryStorage::at(root.join("archive")).unwrap());
        group.backup(archive.clone()).wait().unwrap();
        old.close().wait().unwrap();
        let (node, ballast, _disk) = open_short_of_room(&root, 1);
        let options = GroupOptions { restore_from: Some(archive), ..alone() };
        let group = node.start_group(options.clone(), noise.machine()).unwrap();
        let refusal = await_refusal(&node, ProblemKind::GroupFailed);
        assert_eq!(numbers(&refusal.message)[0], STATE_BYTES);
        fs::remove_file(ballast).unwrap();
        // It reports the failure once more.
        let _ = group.stop().wait();
        let _group = node.start_group(options, noise.machine()).unwrap();
        noise.await_restore();
        node.close().wait().unwrap();
    });
}
