//! One member of the benchmark's cluster: a process that reads commands as lines from its input.
//!
//! - `start <id>=<address> ...` forms the group, and prints `started` and the protocol's version.
//! - `run <bytes> <in flight> <mode> <seconds>` measures a load; only the leader is asked for it.
//!   It prints the proposals, the seconds, p50, p99 and p99.9 in microseconds, and the refusals.
//! - `begin <bytes> <in flight> <mode>` starts a load without answering. The next line must be
//!   `end`, which is answered like `run`, for the whole time since `begin`.
//! - `role` prints the role of the member.
//! - `applied` prints the index up to which the member has applied.
//! - `cpu` prints the seconds of CPU time used so far.
//! - `restores` prints how many snapshots the member has restored.
//!
//! The process exits at the end of its input. Never change an existing command:
//! `make bench-compare` sends it to other builds.
//!
//! The state machine is quick, unless `BENCH_MACHINE` is `default` or `evaluate`, for the modes of
//! these names. With `evaluate` an entry has many requests, so `applied` prints their number.
//! `BENCH_TICK_MS` sets `tick_ms`, for a member that valgrind slows down.

use std::io::Read as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use libraft::machine::{
    AppliedEntry, Batch, Evaluation, Machine, MachineResult, SnapshotReader, SnapshotWriter,
    StateMachine,
};
use libraft::{Group, GroupOptions, InitialMember, Node, NodeOptions};

use super::driver::{self, Answer, Load};
use crate::result::CliResult;

const GROUP: u64 = 1;
/// Rises with each new command or mode.
const PROTOCOL_VERSION: u32 = 4;
pub const MACHINE_VARIABLE: &str = "BENCH_MACHINE";
/// How long an expected event may take. This is generous, because the host may be busy.
pub const TIMEOUT: Duration = Duration::from_secs(60);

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

    fn query(&self, _data: &[u8]) -> MachineResult<Bytes> {
        Ok(Bytes::copy_from_slice(&self.count.to_le_bytes()))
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
    let restores = Arc::new(AtomicU64::new(0));
    let requests = Arc::new(AtomicU64::new(0));
    let name = std::env::var(MACHINE_VARIABLE).unwrap_or_default();
    let machine = match name.as_str() {
        "evaluate" => RequestCounter { count: requests.clone(), restores: restores.clone() }.into(),
        _ => Counter { count: 0, is_quick: name != "default", restores: restores.clone() }.into(),
    };
    serve(arguments, machine, |command| match command {
        "applied" if name == "evaluate" => Some(requests.load(Ordering::Relaxed).to_string()),
        "restores" => Some(restores.load(Ordering::Relaxed).to_string()),
        _ => None,
    })
}

/// `of_machine` answers the commands that depend on the state machine.
fn serve(
    arguments: &[String],
    machine: Machine,
    of_machine: impl Fn(&str) -> Option<String>,
) -> CliResult<()> {
    let (node_id, directory, cluster_key) = match arguments {
        [node_id, directory] => (node_id, directory, ""),
        [node_id, directory, cluster_key] => (node_id, directory, &**cluster_key),
        _ => return Err("bench-member needs a node id and a directory".into()),
    };
    let defaults = NodeOptions::default();
    let node = Node::open(NodeOptions {
        cluster: "bench".to_string(),
        node_id: node_id.parse()?,
        directory: directory.into(),
        cluster_key: cluster_key.to_string(),
        tick_ms: std::env::var("BENCH_TICK_MS").map_or(Ok(defaults.tick_ms), |ms| ms.parse())?,
        ..defaults
    })?;
    println!("{}", node.status()?.address);
    let mut machine = Some(machine);
    let mut group = None;
    while let Some(line) = next_line()? {
        let words: Vec<&str> = line.split(' ').collect();
        if let Some(answer) = of_machine(words[0]) {
            println!("{answer}");
            continue;
        }
        match (words[0], &group) {
            ("start", _) => {
                let machine = machine.take().ok_or("the group was started before")?;
                group = Some(start(&node, &words[1..], machine)?);
                println!("started {PROTOCOL_VERSION}");
            }
            ("role", Some(group)) => println!("{:?}", group.status()?.role),
            ("applied", Some(group)) => println!("{}", applied(group)?),
            ("run", Some(group)) => println!("{}", measure(group, &words[1..])?),
            ("begin", Some(group)) => {
                let wait_for_end = || drop(next_line());
                println!("{}", driver::sustain(group, &load(&words[1..])?, wait_for_end)?);
            }
            ("cpu", _) => println!("{}", cpu_seconds()),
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
    group.wait_ready(TIMEOUT).wait()?;
    Ok(group)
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
fn cpu_seconds() -> f64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}
