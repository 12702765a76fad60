//! Records the commands that a member applies. etcd's validators need them to check watches and
//! reads of old revisions, and would read them from etcd's own log.
//!
//! A member repeats lines after a restart, and omits those that it receives as a snapshot. The
//! files of all members together have every index.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use libraft::machine::{AppliedEntry, MachineResult, SnapshotReader};
use libraft::store::{Command, Response, StoreMachine, StoreSnapshot};
use libraft::{Bytes, ConcurrentStateMachine, Index};

pub struct Recorder {
    pub machine: StoreMachine,
    pub file: File,
}

pub fn open(path: &Path) -> io::Result<File> {
    let mut file = File::options().create(true).append(true).open(path)?;
    // An earlier process may have been killed in the middle of a line.
    file.write_all(b"\n").map(|()| file)
}

impl ConcurrentStateMachine for Recorder {
    type Snapshot = StoreSnapshot;

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let results = self.machine.apply(entries)?;
        let mut lines = String::new();
        for (entry, result) in entries.iter().zip(&results) {
            let Ok(command) = Command::decode(&entry.data) else { continue };
            // Of the results, only a lease's id is recorded: the validators compute the others.
            let lease = match Response::decode(result) {
                Ok(Response::Granted(lease)) => lease,
                _ => 0,
            };
            let line =
                serde_json::json!({"index": entry.index, "command": command, "lease": lease});
            lines += &format!("{line}\n");
        }
        self.file.write_all(lines.as_bytes())?;
        Ok(results)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<StoreSnapshot> {
        self.machine.prepare_snapshot()
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        self.machine.restore_snapshot(reader)
    }
}

impl libraft::OnDiskStateMachine for Recorder {
    type Snapshot = StoreSnapshot;

    fn open(&mut self) -> MachineResult<Index> {
        libraft::OnDiskStateMachine::open(&mut self.machine)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        ConcurrentStateMachine::apply(self, entries)
    }

    fn sync(&mut self) -> MachineResult<()> {
        libraft::OnDiskStateMachine::sync(&mut self.machine)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<StoreSnapshot> {
        ConcurrentStateMachine::prepare_snapshot(self)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        ConcurrentStateMachine::restore_snapshot(self, reader)
    }
}
