//! A member with an on-disk state machine that generates its state while it streams it. The state
//! can have any size, and none of it is in memory. So it shows how much memory the library itself
//! needs for a transfer.
//!
//! Arguments: node id, directory, state size in bytes, and `first` to form the group, or else
//! `joins` or `again`. Optionally also the listen address, the advertised address, and the snapshot
//! rate limit in bytes per second. Prints its address. `add <node id>=<address>` adds a voter and
//! prints `added <index>`; `memory` prints the peak allocation in KiB; `restored` waits for a
//! restore and prints its length and checksum.

use std::io::{BufRead, Read};
use std::path::PathBuf;
use std::sync::mpsc;
use std::time::Duration;

use libraft::Bytes;
use libraft::machine::{
    AppliedEntry, Machine, MachineResult, OnDiskStateMachine, PreparedSnapshot, SnapshotReader,
    SnapshotWriter,
};
use libraft::{Change, Group, GroupOptions, InitialMember, Node, NodeOptions};
use libraft_processes::allocated::{Counting, take_peak_bytes};

#[global_allocator]
static ALLOCATOR: Counting = Counting;

const TIMEOUT: Duration = Duration::from_secs(300);
const BLOCK: usize = 64 << 10;

/// Keeps its applied index in a file.
struct Streamed {
    file: PathBuf,
    applied_index: u64,
    bytes: u64,
    restored: mpsc::Sender<String>,
}

struct View {
    applied_index: u64,
    bytes: u64,
}

/// The `number`th block of the state: different from its neighbours, the same on every member.
fn block(number: u64) -> [u8; BLOCK] {
    let mut block = [number as u8; BLOCK];
    block[..8].copy_from_slice(&number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes());
    block
}

impl PreparedSnapshot for View {
    fn save(self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        writer.write_all(&self.applied_index.to_le_bytes())?;
        for number in 0..self.bytes / BLOCK as u64 {
            writer.write_all(&block(number))?;
        }
        Ok(())
    }
}

impl Streamed {
    fn restore(&mut self, reader: &mut dyn Read) -> std::io::Result<u64> {
        let mut index = [0; 8];
        reader.read_exact(&mut index)?;
        let mut buffer = vec![0; BLOCK];
        let mut blocks = 0;
        loop {
            match reader.read(&mut buffer[..1])? {
                0 => break,
                _ => reader.read_exact(&mut buffer[1..])?,
            }
            if buffer[..] != block(blocks) {
                return Err(std::io::Error::other(format!("block {blocks} differs")));
            }
            blocks += 1;
        }
        self.keep(u64::from_le_bytes(index))?;
        Ok(blocks * BLOCK as u64)
    }

    /// Tests kill the process but never cut the power, so the file need not be synced.
    fn keep(&mut self, applied_index: u64) -> std::io::Result<()> {
        self.applied_index = applied_index;
        std::fs::write(&self.file, applied_index.to_le_bytes())
    }
}

impl OnDiskStateMachine for Streamed {
    type Snapshot = View;

    fn open(&mut self) -> MachineResult<u64> {
        let kept = std::fs::read(&self.file).ok().and_then(|kept| kept.try_into().ok());
        self.applied_index = kept.map_or(0, u64::from_le_bytes);
        Ok(self.applied_index)
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let results = entries.iter().map(|_| Default::default()).collect();
        let kept = self.keep(entries.last().map_or(0, |entry| entry.index));
        Ok(kept.map(|()| results)?)
    }

    /// Its tests cut no power.
    fn sync(&mut self) -> MachineResult<()> {
        Ok(())
    }

    fn prepare_snapshot(&mut self) -> MachineResult<View> {
        Ok(View { applied_index: self.applied_index, bytes: self.bytes })
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let restored = self.restore(reader);
        let line = match &restored {
            Ok(bytes) => format!("restored {bytes}"),
            Err(error) => format!("failed {error}"),
        };
        // If the receiver is gone, the test has ended.
        let _ = self.restored.send(line);
        Ok(restored.map(|_| ())?)
    }
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let Err(error) = run(&arguments) {
        println!("failed {error}");
        std::process::exit(1);
    }
}

fn run(arguments: &[String]) -> Result<(), Box<dyn std::error::Error>> {
    let [node_id, directory, bytes, how, more @ ..] = arguments else {
        return Err("arguments are missing".into());
    };
    let defaults = NodeOptions::default();
    let more = |position: usize| more.get(position).cloned();
    let node_id: u64 = node_id.parse()?;
    let node = Node::open(NodeOptions {
        cluster: "stream".to_string(),
        node_id,
        directory: PathBuf::from(directory),
        tick_ms: 20,
        segment_bytes: 2 << 20,
        listen_address: more(0).unwrap_or(defaults.listen_address),
        advertised_address: more(1).unwrap_or_default(),
        snapshot_send_bytes_per_second: more(2).map_or(Ok(0), |limit| limit.parse())?,
        ..NodeOptions::default()
    })?;
    let address = node.status()?.address;
    let (restored, has_restored) = mpsc::channel();
    let file = PathBuf::from(directory).with_extension("applied");
    let bytes = bytes.parse()?;
    let machine = || {
        let file = file.clone();
        let restored = restored.clone();
        Machine::on_disk(Streamed { file, applied_index: 0, bytes, restored })
    };
    let options = GroupOptions { group_id: 1, ..GroupOptions::default() };
    if how == "first" {
        // A group of one grows only when it is started without initial members.
        let initial_members = vec![InitialMember { node_id, address: address.clone() }];
        let formed =
            node.start_group(GroupOptions { initial_members, ..options.clone() }, machine())?;
        formed.wait_ready(TIMEOUT).wait()?;
        formed.stop().wait()?;
    }
    let group = node.start_group(options, machine())?;
    println!("{address}");
    for line in std::io::stdin().lock().lines() {
        let line = line?;
        match line.split_once(' ') {
            Some(("add", member)) => println!("{}", add(&group, member)?),
            _ if line == "memory" => println!("{}", take_peak_bytes() >> 10),
            _ if line == "restored" => println!("{}", has_restored.recv()?),
            _ => return Err(format!("'{line}' is not understood").into()),
        }
    }
    node.close().wait()?;
    Ok(())
}

fn add(group: &Group, member: &str) -> Result<String, Box<dyn std::error::Error>> {
    let (node_id, address) = member.split_once('=').ok_or("a member is <id>=<address>")?;
    group.wait_ready(TIMEOUT).wait()?;
    let (sender, receiver) = mpsc::channel();
    let change = Change::add_learner(node_id.parse()?, address.to_string());
    group.change_membership(vec![change]).on_complete(move |result| {
        let _ = sender.send(result);
    })?;
    Ok(format!("added {}", receiver.recv_timeout(TIMEOUT)??.index))
}
