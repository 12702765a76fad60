//! Tests that the buffers of snapshots and backups do not stay resident. This is a separate program
//! because it measures the whole process.
#![cfg(target_os = "linux")]

mod support;

use std::sync::Arc;

use bytes::Bytes;
use libraft::internals::disk::FileSystem;
use libraft::machine::{
    Apply, Machine, MachineKind, MachineResult, Opened, PreparedSnapshot, Request, RequestHandler,
    SnapshotWriter,
};
use libraft::{Change, DirectoryStorage, Node, Storage, backup};
use support::{
    Folder, TIMEOUT, change, eventually, form_alone, group_options, keeping_nothing, node_options,
    propose, take_snapshot,
};

const STATE_BYTES: usize = 8 << 20;
const PIECE_BYTES: usize = 4 << 10;

/// A large state that takes no memory. Each entry changes all of its blocks.
#[derive(Clone, Copy, Default)]
struct Generated {
    entries: u8,
}

impl RequestHandler for Generated {
    fn kind(&self) -> MachineKind {
        MachineKind::Concurrent
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => reply.send(Ok(Opened::default())),
            Request::Apply(Apply { entries, reply }) => {
                self.entries += entries.len() as u8;
                reply.send(Ok(vec![Ok(Bytes::new()); entries.len()]))
            }
            Request::PrepareSnapshot(reply) => reply.send(Ok(self.into_saver())),
            Request::RestoreSnapshot(mut reader, reply) => {
                std::io::copy(&mut reader, &mut std::io::sink()).unwrap();
                reply.send(Ok(()))
            }
            Request::Sync(_)
            | Request::SaveSnapshot(..)
            | Request::Query(..)
            | Request::Evaluate(..) => unreachable!(),
        }
    }
}

impl PreparedSnapshot for Generated {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        for _ in 0..STATE_BYTES / PIECE_BYTES {
            writer.write_all(&[self.entries; PIECE_BYTES])?;
        }
        Ok(())
    }
}

/// Without the program's code, which is loaded as it runs.
fn resident_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("RssAnon:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<usize>().unwrap() << 10
}

#[test]
fn snapshots_transfers_and_backups_leave_no_block_resident() {
    let folder = Folder::new();
    let machine = || Machine::deferred(Generated::default());
    let options = || keeping_nothing(group_options(&[]));
    let [node, joiner] = [1, 2].map(|id| Node::open(node_options(&folder, id)).unwrap());
    let group = node.start_group(form_alone(&node, options()), machine()).unwrap();
    let joining = joiner.start_group(options(), machine()).unwrap();
    let disk = Arc::new(FileSystem::new(folder.node(3)));
    let archive: Arc<dyn Storage> = Arc::new(DirectoryStorage::open(disk, 0).unwrap());
    propose(&group, "first").unwrap();

    let before = resident_bytes();
    for _ in 0..3 {
        propose(&group, "change").unwrap();
        take_snapshot(&group).unwrap();
        group.backup(archive.clone()).wait().unwrap();
    }
    assert!(backup::verify(&*archive, &mut |_, _| ()).unwrap().is_empty());
    change(&group, vec![Change::add_learner(2, folder.address(2))]).unwrap();
    joining.wait_ready(TIMEOUT).wait().unwrap();

    eventually("the memory to return", || (resident_bytes() < before + STATE_BYTES).then_some(()));
    node.close().wait().unwrap();
    joiner.close().wait().unwrap();
}
