//! One member of the benchmark's cluster: a process that reads commands as lines from its input.
//!
//! - `start <id>=<address> ...` forms the group.
//! - `run <bytes> <in flight> <mode> <seconds>` measures a load; only the leader is asked for it.
//! - `role` prints the role of the member.
//! - `applied` prints the index up to which the member has applied.
//! - `cpu` prints the seconds of CPU time used so far.
//! - `state` prints the totals of the checksum state machine.
//!
//! Version 2 of the protocol answers `start` with `started 2`, reports p99.9 and refusals, and has
//! these commands too. Never change an existing command: `raftctl bench --base` sends it to other
//! builds.
//!
//! - `begin <bytes> <in flight> <mode>` starts a load without answering. The next line must be
//!   `end`, which is answered like `run`, for the whole time since `begin`.
//! - `restores` prints how many snapshots the member has restored.
//!
//! Version 3 has the mode `default`. It is meant for a member whose state machine is not quick,
//! because its environment has `BENCH_MACHINE=default`. An older build ignores the variable, and so
//! gets as far as to report its version. `BENCH_TICK_MS` sets `tick_ms`, for a member that valgrind
//! slows down.
//!
//! Version 4 has the mode `evaluate`, for `BENCH_MACHINE=evaluate`. An entry then has many
//! requests, so `applied` prints their number.
//!
//! The process exits at the end of its input.
//!
//! With `checksum` as its first argument the process is the Rust member in the benchmark that
//! compares languages (tests/conformance/PROTOCOL.md).

use std::io::Read as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use libraft::machine::{
    AppliedEntry, Batch, Evaluation, Machine, MachineResult, SnapshotReader, SnapshotWriter,
    StateMachine,
};
use libraft::{Group, GroupOptions, InitialMember, Node, NodeOptions, Role};
use libraft_rig::bench::Answer;

use super::checksum::Checksum;
use super::driver::{self, Load};
use crate::result::CliResult;

const GROUP: u64 = 1;
const PROTOCOL_VERSION: u32 = 4;
pub const MACHINE_VARIABLE: &str = "BENCH_MACHINE";

/// Counts entries. The result of an entry is the count.
#[derive(Default)]
pub struct Counter {
    count: u64,
    is_quick: bool,
    restores: Arc<AtomicU64>,
}

impl StateMachine for Counter {
    fn quick(&self) -> bool {
        self.is_quick
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let first = self.count;
        self.count += entries.len() as u64;
        Ok(counts(first, self.count).collect())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let saved = writer.write_all(&self.count.to_le_bytes());
        Ok(saved?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut count = [0; 8];
        let read = reader.read_exact(&mut count);
        self.count = u64::from_le_bytes(count);
        self.restores.fetch_add(1, Ordering::Relaxed);
        Ok(read?)
    }
}

/// Counts requests. The result of a request is the count, and an effect holds the count and all
/// requests, so the log gets as many bytes as from proposals.
#[derive(Default)]
struct RequestCounter {
    count: Arc<AtomicU64>,
    restores: Arc<AtomicU64>,
}

impl StateMachine for RequestCounter {
    fn evaluates_from(&self) -> Option<u64> {
        Some(0)
    }

    fn evaluate(&self, batch: &Batch) -> MachineResult<Evaluation> {
        let before = self.count.load(Ordering::Relaxed);
        let after = before + batch.requests.len() as u64;
        let mut effect = after.to_le_bytes().to_vec();
        for request in &batch.requests {
            effect.extend_from_slice(request);
        }
        Ok(Evaluation::new(counts(before, after).map(Ok).collect(), effect))
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        for entry in entries {
            self.count.store(entry.data.as_ref().try_get_u64_le()?, Ordering::Relaxed);
        }
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&self.count.load(Ordering::Relaxed).to_le_bytes())?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut count = [0; 8];
        reader.read_exact(&mut count)?;
        self.count.store(u64::from_le_bytes(count), Ordering::Relaxed);
        self.restores.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}

/// The numbers after `before`, up to `after`, in one allocation.
fn counts(before: u64, after: u64) -> impl Iterator<Item = Bytes> {
    let flat = Bytes::from_iter((before + 1..=after).flat_map(u64::to_le_bytes));
    (0..flat.len() / 8).map(move |position| flat.slice(position * 8..position * 8 + 8))
}

pub fn run(arguments: &[String]) -> CliResult<()> {
    let (node_id, directory, cluster_key, reads) = match arguments {
        [node_id, directory] => (node_id, directory, "", false),
        [checksum, node_id, directory] if checksum == "checksum" => (node_id, directory, "", true),
        [node_id, directory, cluster_key] => (node_id, directory, &**cluster_key, false),
        _ => return Err("bench-member needs a node id and a directory".into()),
    };
    let defaults = NodeOptions::default();
    let node = Node::open(NodeOptions {
        cluster: "bench".to_string(),
        node_id: node_id.parse()?,
        directory: PathBuf::from(directory),
        cluster_key: cluster_key.to_string(),
        tick_ms: std::env::var("BENCH_TICK_MS").map_or(Ok(defaults.tick_ms), |ms| ms.parse())?,
        ..defaults
    })?;
    println!("{}", node.status()?.address);
    let checksum = Checksum::default();
    let totals = checksum.totals();
    let restores = Arc::new(AtomicU64::new(0));
    let requests = Arc::new(AtomicU64::new(0));
    let name = std::env::var(MACHINE_VARIABLE).unwrap_or_default();
    let mut machine: Option<Machine> = Some(match name.as_str() {
        _ if reads => checksum.into(),
        "evaluate" => RequestCounter { count: requests.clone(), restores: restores.clone() }.into(),
        _ => Counter { count: 0, is_quick: name != "default", restores: restores.clone() }.into(),
    });
    let mut group = None;
    while let Some(line) = next_line()? {
        let words: Vec<&str> = line.split(' ').collect();
        match (words[0], &group) {
            ("start", _) => {
                let machine = machine.take().ok_or("the group was started before")?;
                group = Some(start(&node, &words[1..], machine)?);
                println!("started {PROTOCOL_VERSION}");
            }
            ("role", Some(group)) => println!("{:?}", role(group)?),
            ("applied", _) if name == "evaluate" => {
                println!("{}", requests.load(Ordering::Relaxed))
            }
            ("applied", Some(group)) => println!("{}", applied(group)?),
            ("run", Some(group)) => println!("{}", measure(group, &words[1..])?),
            ("begin", Some(group)) => {
                let wait_for_end = || drop(next_line());
                println!("{}", driver::sustain(group, &load(&words[1..])?, wait_for_end)?);
            }
            ("restores", _) => println!("{}", restores.load(Ordering::Relaxed)),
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

/// Reads a line. The input is not locked between lines, because another thread reads `end`.
fn next_line() -> std::io::Result<Option<String>> {
    std::io::stdin().lines().next().transpose()
}

/// Parses words of the form `<id>=<address>`.
fn initial_members(members: &[&str]) -> CliResult<Vec<InitialMember>> {
    let mut initial_members = Vec::new();
    for member in members {
        let (node_id, address) = member.split_once('=').ok_or("a member is <id>=<address>")?;
        initial_members
            .push(InitialMember { node_id: node_id.parse()?, address: address.to_string() });
    }
    Ok(initial_members)
}

fn start(node: &Node, members: &[&str], machine: Machine) -> CliResult<Group> {
    let initial_members = initial_members(members)?;
    let options = GroupOptions { group_id: GROUP, initial_members, ..GroupOptions::default() };
    let group = node.start_group(options, machine)?;
    group.wait_ready(libraft_rig::TIMEOUT).wait()?;
    Ok(group)
}

fn role(group: &Group) -> CliResult<Role> {
    Ok(group.status()?.role)
}

fn applied(group: &Group) -> CliResult<u64> {
    let status = group.status()?;
    match status.failure {
        Some(failure) => Err(failure.into()),
        None => Ok(status.applied_index),
    }
}

fn measure(group: &Group, words: &[&str]) -> CliResult<Answer> {
    let (seconds, words) = words.split_last().ok_or("run needs a load and seconds")?;
    driver::run(group, &load(words)?, Duration::try_from_secs_f64(seconds.parse()?)?)
}

fn load(words: &[&str]) -> CliResult<Load> {
    let [bytes, in_flight, mode] = words else {
        return Err("a load is bytes, in flight and mode".into());
    };
    Ok(Load { bytes: bytes.parse()?, in_flight: in_flight.parse()?, mode: mode.parse()? })
}

/// The user and system time of this process in seconds, over all threads.
fn cpu_seconds() -> CliResult<f64> {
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
