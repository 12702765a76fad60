//! `raftctl backups` on an archive that a running group has written.

use std::path::Path;
use std::process::Command;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use libraft::Bytes;
use libraft::internals::disk::FileSystem;
use libraft::internals::snapshot::DirectoryStorage;
use libraft::machine::{AppliedEntry, MachineResult, SnapshotReader, SnapshotWriter, StateMachine};
use libraft::{Backup, Group, GroupOptions, InitialMember, Node, NodeOptions};

const TIMEOUT: Duration = Duration::from_secs(60);
const STATE_MIB: u64 = 24;

/// Its state is a large block of pseudorandom bytes, and the last entry.
struct Machine(Vec<u8>);

impl StateMachine for Machine {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let results = entries.iter().map(|entry| entry.data.clone()).collect::<Vec<_>>();
        self.0 = results.last().map(|last| last.to_vec()).unwrap_or_default();
        Ok(results)
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let mut state = 1_u64;
        for _ in 0..STATE_MIB {
            let piece: Vec<u8> = (0..1 << 17)
                .flat_map(|_| {
                    state ^= state << 13;
                    state ^= state >> 7;
                    state ^= state << 17;
                    state.to_le_bytes()
                })
                .collect();
            writer.write_all(&piece).expect("the snapshot is written");
        }
        Ok(writer.write_all(&self.0)?)
    }

    fn restore_snapshot(&mut self, _reader: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

fn back_up(group: &Group, archive: &Path) -> Backup {
    let disk = Arc::new(FileSystem::new(archive.to_path_buf()));
    let archive = Arc::new(DirectoryStorage::open(disk, 0).expect("the archive opens"));
    let (sender, receiver) = mpsc::channel();
    let done = Box::new(move |result| {
        let _ = sender.send(result);
    });
    group.backup(archive).on_complete(done).expect("the backup begins");
    receiver.recv_timeout(TIMEOUT).expect("the backup ends").expect("it succeeds")
}

fn propose(group: &Group, text: &str) {
    let (sender, receiver) = mpsc::channel();
    group
        .propose(text.as_bytes())
        .on_complete(move |result| {
            let _ = sender.send(result);
        })
        .expect("the proposal is accepted");
    receiver.recv_timeout(TIMEOUT).expect("it completes").expect("it is applied");
}

/// Runs `raftctl backups`. Returns its output, and whether it succeeded.
fn raftctl(arguments: &[&str]) -> (String, bool) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
    let output = command.arg("backups").args(arguments).output().expect("raftctl runs");
    let text = [output.stdout, output.stderr].concat();
    (String::from_utf8(text).expect("it prints UTF-8"), output.status.success())
}

#[test]
fn an_operator_lists_verifies_and_removes_backups() {
    let folder =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("archive-{}", std::process::id()));
    let archive = folder.join("archive");
    let directory = archive.to_str().expect("the path is UTF-8");
    let node = Node::open(NodeOptions {
        cluster: "test".to_string(),
        node_id: 1,
        directory: folder.join("node"),
        ..NodeOptions::default()
    })
    .expect("the node opens");
    let address = node.status().expect("it is open").address;
    let initial_members = vec![InitialMember { node_id: 1, address }];
    let options = GroupOptions { group_id: 7, initial_members, ..GroupOptions::default() };
    let group = node.start_group(options, Machine(Vec::new())).expect("it starts");
    group.wait_ready(TIMEOUT).wait().expect("the group is ready");

    assert!(raftctl(&["list", directory]).0.contains("is not an archive"));
    propose(&group, "one");
    let first = back_up(&group, &archive);
    propose(&group, "two");
    let second = back_up(&group, &archive);
    assert!(second.written_bytes < first.written_bytes, "{second:?}");

    let (text, succeeded) = raftctl(&["list", directory]);
    assert!(succeeded && text.lines().count() == 2 && text.contains(&second.name), "{text}");
    assert_eq!(raftctl(&["list", directory, "--all"]).0.lines().count(), 3);
    let (json, _) = raftctl(&["list", directory, "--json"]);
    let begin = format!("[{{\"group_id\":7,\"index\":{},", first.index);
    assert!(json.starts_with(&begin), "{json}");
    let (text, succeeded) = raftctl(&["verify", directory]);
    assert!(succeeded && text.contains("every backup can be restored"), "{text}");

    let blocks = std::fs::read_dir(archive.join("backups").join(&first.chain));
    let blocks = blocks.expect("it is a folder").map(|entry| entry.expect("it is readable").path());
    let block = blocks.min().expect("it has one");
    std::fs::write(&block, "damage").expect("the test may write");
    let (text, succeeded) = raftctl(&["verify", directory]);
    assert!(!succeeded && text.contains(block.to_str().expect("UTF-8")), "{text}");

    assert!(!raftctl(&["remove", &first.chain, directory, "--force"]).1, "it is not confirmed");
    assert!(!raftctl(&["remove", &first.name, directory, "--yes"]).1, "it is no folder");
    for folder in [&first.chain, "7"] {
        let (text, succeeded) = raftctl(&["remove", folder, directory, "--yes"]);
        assert!(!succeeded && text.contains("has the newest backup"), "{text}");
    }
    let (text, succeeded) = raftctl(&["remove", &first.chain, directory, "--yes", "--force"]);
    assert!(succeeded && text.contains("removes 2 backups"), "{text}");
    back_up(&group, &archive);
    assert!(raftctl(&["verify", directory]).1);
    let mut keyless = Command::new(env!("CARGO_BIN_EXE_raftctl"));
    keyless.args(["backups", "verify", directory]).env("LIBRAFT_BACKUP_KEY", "");
    let errors = keyless.output().expect("raftctl runs").stderr;
    assert!(String::from_utf8_lossy(&errors).contains("LIBRAFT_BACKUP_KEY is empty"));

    node.close().wait().expect("the node closes");
    std::fs::remove_dir_all(&folder).expect("the folder is deleted");
}
