//! Tests of on-disk states that consist of files, which a new member gets without a copy.
#![cfg(unix)]

use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc;

use crate::support::{
    Folder, TIMEOUT, eventually, form_alone, group_options, keeping_nothing, large, node_options,
    propose, take_snapshot,
};
use libraft::machine::folder::{read_folder, write_folder};
use libraft::machine::{
    AppliedEntry, Machine, MachineResult, OnDiskStateMachine, PreparedSnapshot, SnapshotReader,
    SnapshotWriter,
};
use libraft::stopped::{self, RecoveryAction, StoppedNode};
use libraft::{Bytes, Change, Group, Node};

/// Its state is a folder with one file. It reports how many names that has after a restore.
struct FolderMachine {
    path: PathBuf,
    link_counts: mpsc::Sender<u64>,
}

struct View(PathBuf);

impl PreparedSnapshot for View {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        writer.write_all(b"head")?;
        write_folder(writer, &self.0)?;
        Ok(writer.write_all(b"tail")?)
    }
}

impl OnDiskStateMachine for FolderMachine {
    type Snapshot = View;

    fn open(&mut self) -> MachineResult<u64> {
        Ok(0)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn sync(&mut self) -> MachineResult<()> {
        Ok(())
    }

    fn prepare_snapshot(&mut self) -> MachineResult<View> {
        Ok(View(self.path.clone()))
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        reader.read_exact(&mut [0; 4])?;
        read_folder(reader, &self.path)?;
        assert_eq!(io::read_to_string(reader)?, "tail");
        if self.path.ends_with("changed") {
            fs::write(self.path.join("file"), "changed")?;
            return Err(io::Error::other("the restore is interrupted").into());
        }
        let _ = self.link_counts.send(fs::metadata(self.path.join("file"))?.nlink());
        Ok(())
    }
}

fn content() -> String {
    large(1).repeat(1 + 100_000 / large(1).len())
}

/// Begins to add a member whose state is in `path`. Returns both nodes, and its group.
fn add(folder: &Folder, path: &Path) -> ([Node; 2], Group, mpsc::Receiver<u64>) {
    let source = folder.node(1).with_extension("state");
    fs::create_dir_all(&source).unwrap();
    fs::write(source.join("file"), content()).unwrap();
    let (link_counts, restored) = mpsc::channel();
    let machine = |path| Machine::on_disk(FolderMachine { path, link_counts: link_counts.clone() });
    let node = Node::open(node_options(folder, 1)).unwrap();
    let options = form_alone(&node, keeping_nothing(group_options(&[])));
    let group = node.start_group(options, machine(source)).unwrap();
    propose(&group, "entry").unwrap();
    take_snapshot(&group).unwrap();
    let joiner = Node::open(node_options(folder, 2)).unwrap();
    let joining = joiner.start_group(group_options(&[]), machine(path.into())).unwrap();
    let _ =
        group.change_membership(vec![Change::add_learner(2, folder.address(2))]).on_complete(drop);
    ([node, joiner], joining, restored)
}

/// Adds such a member, and returns how many names its restored file had.
fn join(folder: &Folder, path: PathBuf) -> u64 {
    let (_nodes, joining, restored) = add(folder, &path);
    joining.wait_ready(TIMEOUT).wait().unwrap();
    eventually("the snapshot is deleted", || {
        fs::read_dir(folder.node(2).join("snapshots/files")).unwrap().next().is_none().then_some(())
    });
    assert!(fs::read_to_string(path.join("file")).unwrap() == content());
    fs::remove_dir_all(path).unwrap();
    restored.try_recv().unwrap()
}

#[test]
fn a_new_member_links_the_files_that_it_has_received() {
    let folder = Folder::new();
    assert_eq!(join(&folder, folder.node(2).with_extension("state")), 2);
}

#[test]
#[cfg(target_os = "linux")]
fn files_are_copied_to_another_file_system() {
    let path = format!("/dev/shm/libraft-linked-files-{}", std::process::id());
    assert_eq!(join(&Folder::new(), path.into()), 1);
}

#[test]
fn a_recovery_does_not_continue_from_files_that_an_interrupted_restore_has_changed() {
    let folder = Folder::new();
    let (nodes, joining, _) = add(&folder, &folder.node(2).with_extension("state").join("changed"));
    eventually("the restore has failed", || joining.status().unwrap().failure);
    for node in nodes {
        node.close().wait().unwrap();
    }
    let inventory = StoppedNode::open(&node_options(&folder, 2)).unwrap().inventory().unwrap();
    let plan = stopped::plan(&[inventory], &[1]).unwrap();
    assert_eq!(plan.groups[0].action, RecoveryAction::Lost);
}
