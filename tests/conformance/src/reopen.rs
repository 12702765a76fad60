//! Opens a directory that a program left behind, and reads its state.

use std::io::Read;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use libraft::machine::{
    AppliedEntry, MachineError, MachineResult, SnapshotReader, SnapshotWriter, StateMachine,
};
use libraft::{GroupOptions, InitialMember, Node, NodeOptions};
use libraft_conformance::ledger::Ledger;

use crate::Outcome;

/// A state machine that accepts everything that the log and the snapshot hold.
struct Reader(Arc<Mutex<Ledger>>);

impl StateMachine for Reader {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let mut ledger = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for entry in entries {
            // A payload that asks for a failure has already had its effect in the
            // program that exited.
            let _ = ledger.apply(entry.index, &entry.data);
        }
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Err(MachineError::new("this one only reads"))
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut bytes = Vec::new();
        let read = reader.read_to_end(&mut bytes).map_err(MachineError::from);
        read.and_then(|_| {
            let ledger = Ledger::from_bytes(&bytes);
            let ledger = ledger.ok_or_else(|| MachineError::new("the snapshot is no ledger"))?;
            *self.0.lock().unwrap_or_else(PoisonError::into_inner) = ledger;
            Ok(())
        })
    }
}

/// The ledger in a directory of the exit matrix.
pub fn reopen(directory: &Path) -> Outcome<Ledger> {
    let address = "127.0.0.1:0".to_string();
    let node = Node::open(NodeOptions {
        cluster: "exit".to_string(),
        node_id: 1,
        directory: directory.to_owned(),
        tick_ms: 20,
        ..NodeOptions::default()
    })?;
    let ledger = Arc::<Mutex<Ledger>>::default();
    let options = GroupOptions {
        group_id: 1,
        initial_members: vec![InitialMember { node_id: 1, address }],
        ..GroupOptions::default()
    };
    let group = node.start_group(options, Reader(ledger.clone()))?;
    group.wait_ready(Duration::from_secs(60)).wait()?;
    node.close().wait()?;
    let ledger = ledger.lock().unwrap_or_else(PoisonError::into_inner).clone();
    Ok(ledger)
}
