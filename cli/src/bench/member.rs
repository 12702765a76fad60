//! One member of the benchmark's cluster: a process that reads commands as lines from its input.
//!
//! - `start <id>=<address> ...` forms the group.
//! - `run <bytes> <in flight> <mode> <seconds>` measures a load; only the leader is asked for it.
//! - `role` prints the role of the member.
//! - `applied` prints the index up to which the member has applied.
//! - `cpu` prints the seconds of CPU time used so far.
//! - `state` prints the totals of the checksum state machine.
//!
//! The process exits at the end of its input.
//!
//! With `checksum` as its first argument the process is the Rust member in the benchmark that
//! compares languages (tests/conformance/PROTOCOL.md).

use std::io::{BufRead, Read as _};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use libraft::machine::{
    AppliedEntry, Machine, MachineResult, SnapshotReader, SnapshotWriter, StateMachine,
};
use libraft::{Group, GroupOptions, InitialMember, Node, NodeOptions, Role};

use super::checksum::Checksum;
use super::driver::{self, Load};
use super::Outcome;

const GROUP: u64 = 1;

/// Counts entries. The result of an entry is the count.
struct Counter {
    count: u64,
}

impl StateMachine for Counter {
    fn quick(&self) -> bool {
        true
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let first = self.count;
        self.count += entries.len() as u64;
        let mut results = Vec::with_capacity(entries.len());
        let flat: Vec<u8> = (first + 1..=self.count).flat_map(u64::to_le_bytes).collect();
        let flat = Bytes::from(flat);
        for position in 0..entries.len() {
            results.push(flat.slice(position * 8..position * 8 + 8));
        }
        Ok(results)
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let saved = writer.write_all(&self.count.to_le_bytes());
        Ok(saved?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut count = [0; 8];
        let read = reader.read_exact(&mut count);
        self.count = u64::from_le_bytes(count);
        Ok(read?)
    }
}

pub fn run(arguments: &[String]) -> Outcome<()> {
    let (node_id, directory, cluster_key, reads) = match arguments {
        [node_id, directory] => (node_id, directory, "", false),
        [checksum, node_id, directory] if checksum == "checksum" => (node_id, directory, "", true),
        [node_id, directory, cluster_key] => (node_id, directory, &**cluster_key, false),
        _ => return Err("bench-member needs a node id and a directory".into()),
    };
    let node = Node::open(NodeOptions {
        cluster: "bench".to_string(),
        node_id: node_id.parse()?,
        directory: PathBuf::from(directory),
        cluster_key: cluster_key.to_string(),
        ..NodeOptions::default()
    })?;
    println!("{}", node.status()?.address);
    let checksum = Checksum::default();
    let totals = checksum.totals();
    let mut machine: Option<Machine> =
        Some(if reads { checksum.into() } else { Counter { count: 0 }.into() });
    let mut group = None;
    for line in std::io::stdin().lock().lines() {
        let line = line?;
        let words: Vec<&str> = line.split(' ').collect();
        match (words[0], &group) {
            ("start", _) => {
                let machine = machine.take().ok_or("the group was started before")?;
                group = Some(start(&node, &words[1..], machine)?);
                println!("started");
            }
            ("role", Some(group)) => println!("{:?}", role(group)?),
            ("applied", Some(group)) => println!("{}", applied(group)?),
            ("run", Some(group)) => println!("{}", measure(group, &words[1..])?),
            ("state", _) => {
                let crc = totals.crc.load(Ordering::Relaxed);
                println!("{} {crc}", totals.count.load(Ordering::Relaxed));
            }
            ("cpu", _) => println!("{}", cpu_seconds()?),
            _ => return Err(format!("'{line}' is not understood").into()),
        }
    }
    node.close().wait()?;
    Ok(())
}

fn start(node: &Node, members: &[&str], machine: Machine) -> Outcome<Group> {
    let mut initial_members = Vec::new();
    for member in members {
        let (node_id, address) = member.split_once('=').ok_or("a member is <id>=<address>")?;
        initial_members
            .push(InitialMember { node_id: node_id.parse()?, address: address.to_string() });
    }
    let options = GroupOptions { group_id: GROUP, initial_members, ..GroupOptions::default() };
    let group = node.start_group(options, machine)?;
    group.wait_ready(Duration::from_secs(30)).wait()?;
    Ok(group)
}

fn role(group: &Group) -> Outcome<Role> {
    Ok(group.status()?.role)
}

fn applied(group: &Group) -> Outcome<u64> {
    let status = group.status()?;
    match status.failure {
        Some(failure) => Err(failure.into()),
        None => Ok(status.applied_index),
    }
}

fn measure(group: &Group, words: &[&str]) -> Outcome<String> {
    let [bytes, in_flight, mode, seconds] = words else {
        return Err("run needs bytes, in flight, mode and seconds".into());
    };
    let load = Load {
        bytes: bytes.parse()?,
        in_flight: in_flight.parse()?,
        mode: mode.parse()?,
        seconds: seconds.parse()?,
    };
    let measured = driver::run(group, &load)?;
    Ok(format!(
        "{} {} {} {}",
        measured.proposals, measured.seconds, measured.p50_us, measured.p99_us
    ))
}

/// The user and system time of this process in seconds, over all threads.
fn cpu_seconds() -> Outcome<f64> {
    let mut usage = std::mem::MaybeUninit::<libc::rusage>::uninit();
    // SAFETY: `usage` is valid for writing.
    if unsafe { libc::getrusage(libc::RUSAGE_SELF, usage.as_mut_ptr()) } != 0 {
        return Err(std::io::Error::last_os_error().into());
    }
    // SAFETY: `getrusage` succeeded and filled it in.
    let usage = unsafe { usage.assume_init() };
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    Ok(seconds(usage.ru_utime) + seconds(usage.ru_stime))
}
