//! A member whose state is the sum of its entries, each a number of eight bytes. Nothing in it
//! recognizes a repeated deposit.
//!
//! Its arguments are the kind of its state machine (`in-memory`, `concurrent` or `on-disk`), its
//! node id, its directory, the cluster key, and the addresses of the nodes 1 and up. It prints
//! `ready`, and then for each line of its input the sum after a linearizable read.

use std::io::Read;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Buf, Bytes};
use libraft::machine::{AppliedEntry, MachineResult, SnapshotReader, SnapshotWriter};
use libraft::{
    ConcurrentStateMachine, GroupOptions, InitialMember, Machine, Node, NodeOptions,
    OnDiskStateMachine, StateMachine,
};

const TIMEOUT: Duration = Duration::from_secs(120);

struct Bank {
    sum: Arc<AtomicU64>,
    applied_index: u64,
    /// Only a state on disk has one. It is written after every batch, so a killed member starts
    /// ahead of its last snapshot.
    file: Option<PathBuf>,
}

impl Bank {
    fn encode(&self) -> Vec<u8> {
        [self.sum.load(Ordering::Relaxed).to_le_bytes(), self.applied_index.to_le_bytes()].concat()
    }

    fn load(&mut self, mut state: &[u8]) {
        self.sum.store(state.get_u64_le(), Ordering::Relaxed);
        self.applied_index = state.get_u64_le();
        assert!(state.is_empty(), "a state machine reads only what it has written");
    }

    /// The test kills processes, and cuts no power. So this needs no sync.
    fn store(&self) -> MachineResult<()> {
        let Some(file) = &self.file else { return Ok(()) };
        std::fs::write(file.with_extension("new"), self.encode())?;
        Ok(std::fs::rename(file.with_extension("new"), file)?)
    }
}

impl StateMachine for Bank {
    /// The result of a deposit is its amount.
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        for entry in entries {
            self.sum.fetch_add(entry.data.clone().get_u64_le(), Ordering::Relaxed);
            self.applied_index = entry.index;
        }
        self.store()?;
        Ok(entries.iter().map(|entry| entry.data.clone()).collect())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&self.encode())?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut state = Vec::new();
        reader.read_to_end(&mut state)?;
        self.load(&state);
        self.store()
    }
}

impl ConcurrentStateMachine for Bank {
    type Snapshot = Vec<u8>;

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        StateMachine::apply(self, entries)
    }

    fn prepare_snapshot(&mut self) -> MachineResult<Vec<u8>> {
        Ok(self.encode())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        StateMachine::restore_snapshot(self, reader)
    }
}

impl OnDiskStateMachine for Bank {
    type Snapshot = Vec<u8>;

    fn open(&mut self) -> MachineResult<u64> {
        if let Some(file) = self.file.clone().filter(|file| file.exists()) {
            self.load(&std::fs::read(file)?);
        }
        Ok(self.applied_index)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        StateMachine::apply(self, entries)
    }

    fn sync(&mut self) -> MachineResult<()> {
        Ok(())
    }

    fn prepare_snapshot(&mut self) -> MachineResult<Vec<u8>> {
        Ok(self.encode())
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        StateMachine::restore_snapshot(self, reader)
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [kind, node_id, directory, cluster_key, addresses @ ..] = &arguments[..] else {
        return Err("usage: bank_member KIND NODE_ID DIRECTORY CLUSTER_KEY ADDRESS...".into());
    };
    let node_id: u64 = node_id.parse()?;
    let directory = PathBuf::from(directory);
    std::fs::create_dir_all(&directory)?;
    let node = Node::open(NodeOptions {
        cluster: "bank".to_string(),
        node_id,
        directory: directory.join("node"),
        listen_address: addresses[node_id as usize - 1].clone(),
        cluster_key: cluster_key.clone(),
        clients_max: 16,
        tick_ms: 50,
        segment_bytes: 1 << 20,
        ..NodeOptions::default()
    })?;
    let sum = Arc::new(AtomicU64::new(0));
    let bank = Bank { sum: sum.clone(), applied_index: 0, file: None };
    let machine = match kind.as_str() {
        "in-memory" => Machine::in_memory(bank),
        "concurrent" => Machine::concurrent(bank),
        _ => Machine::on_disk(Bank { file: Some(directory.join("bank")), ..bank }),
    };
    let member = |(node_id, address): (u64, &String)| InitialMember::new(node_id, address);
    let options = GroupOptions {
        group_id: 1,
        initial_members: (1..).zip(addresses).map(member).collect(),
        snapshot_entries: 700,
        retained_entries: 50,
        ..GroupOptions::default()
    };
    let group = node.start_group(options, machine)?;
    println!("ready");
    for _line in std::io::stdin().lines() {
        group.wait_ready(TIMEOUT).wait()?;
        println!("{}", sum.load(Ordering::Relaxed));
    }
    Ok(node.close().wait()?)
}
