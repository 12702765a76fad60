//! A node of `make bench-groups`. It is a process that prints its address, and then answers
//! commands:
//!
//! - `start <groups> <address> ...` starts the groups, and waits until each is ready.
//! - `first` prints the milliseconds from the start of the process until the last group was ready.
//!   It is asked before the others.
//! - `sleeping` and `leading` print how many of them do so, and `disk` the node's bytes.
//! - `write` prints the median latency of a write to a sleeping group and to one that is awake.
//! - `outlive <id>` waits until another node leads each group.
//! - `load <in flight>` proposes to the groups that it leads, and prints the rate.
//! - `catalog <address> ...` starts a catalog, for `create <groups>` and `delete <groups>`.

use std::collections::VecDeque;
use std::io::Read;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use libraft::catalog::{CatalogGroup, GroupFactory, GroupSpec};
use libraft::machine::{AppliedEntry, MachineResult, SnapshotReader, SnapshotWriter, StateMachine};
use libraft::{
    Bytes, Catalog, Error, Group, GroupId, GroupOptions, InitialMember, Machine, Node, NodeId,
    NodeOptions, Pending, Role,
};
use libraft_rig::poll;

use super::{POLL_INTERVAL, TIMEOUT};
use crate::Outcome;

/// How many groups get a first write.
const WRITTEN_GROUPS_MAX: usize = 100;
/// The pause before each measured write. It is too short for a group to fall asleep.
const WRITE_PAUSE: Duration = Duration::from_millis(5);
const LOAD_LENGTH: Duration = Duration::from_secs(3);
const LOAD_ENTRY: [u8; 256] = [1; 256];
const CATALOG_ID: GroupId = 1 << 32;
const CALLS_MAX: usize = 256;

/// The process of a node. It exits at the end of its input.
pub fn run_node(node_id: NodeId, listen_address: String, directory: &Path) -> Outcome<()> {
    let begun = Instant::now();
    let mut first_ready = Duration::ZERO;
    let cluster = "bench".to_string();
    let directory = directory.to_path_buf();
    let options =
        NodeOptions { cluster, node_id, directory, listen_address, ..NodeOptions::default() };
    let node = Node::open(options)?;
    println!("{}", node.status()?.address);
    let mut groups = Vec::new();
    let mut catalog = None;
    for line in std::io::stdin().lines() {
        match line?.split(' ').collect::<Vec<&str>>()[..] {
            ["start", count, ref members @ ..] => {
                groups = start(&node, count.parse()?, members)?;
                groups.last().map(|last| last.wait_ready(TIMEOUT).wait()).transpose()?;
                first_ready = begun.elapsed();
                for_each(groups.len() as u64, |id| groups[id as usize - 1].wait_ready(TIMEOUT))?;
                println!("{}", groups.len());
            }
            ["first"] => println!("{}", first_ready.as_millis()),
            ["sleeping"] => println!("{}", node.status()?.sleeping_groups),
            ["leading"] => println!("{}", led(&groups).count()),
            ["write"] => {
                let (first_ms, usual_ms) = write(&groups)?;
                println!("{first_ms:.3} {usual_ms:.3}");
            }
            ["outlive", node_id] => {
                outlive(&groups, node_id.parse()?)?;
                println!("{}", groups.len());
            }
            ["load", in_flight] => println!("{}", load(&groups, in_flight.parse()?)?),
            ["disk"] => {
                let status = node.status()?;
                println!(
                    "{}",
                    status.journal_bytes + status.checkpoint_bytes + status.snapshot_bytes
                );
            }
            ["catalog", ref members @ ..] => {
                let initial_members = initial_members(members);
                let options = GroupOptions { initial_members, ..GroupOptions::new(CATALOG_ID) };
                catalog
                    .insert(Catalog::start(&node, options, Counters)?)
                    .wait_ready(TIMEOUT)
                    .wait()?;
                println!("0");
            }
            [verb @ ("create" | "delete"), count] => {
                let catalog = catalog.as_ref().ok_or("no catalog runs")?;
                let count = count.parse()?;
                match verb {
                    "create" => {
                        for_each(count, |id| catalog.create_group(GroupSpec::new(id, 1..=3)))?
                    }
                    _ => for_each(count, |id| catalog.delete_group(id))?,
                }
                println!("{count}");
            }
            ref words => return Err(format!("{words:?} is not understood").into()),
        }
    }
    Ok(node.close().wait()?)
}

fn start(node: &Node, count: u64, members: &[&str]) -> Outcome<Vec<Group>> {
    let options =
        GroupOptions { initial_members: initial_members(members), ..GroupOptions::default() };
    let start = |group_id| {
        node.start_group(GroupOptions { group_id, ..options.clone() }, Counter::default())
    };
    Ok((1..=count).map(start).collect::<Result<_, _>>()?)
}

fn led(groups: &[Group]) -> impl Iterator<Item = &Group> {
    groups.iter().filter(|group| group.status().is_ok_and(|status| status.role == Role::Leader))
}

/// Writes twice to some groups. Returns the median milliseconds of the first and the second write.
fn write(groups: &[Group]) -> Outcome<(f64, f64)> {
    let mut latencies = [Vec::new(), Vec::new()];
    for group in led(groups).take(WRITTEN_GROUPS_MAX) {
        for of_write in &mut latencies {
            std::thread::sleep(WRITE_PAUSE);
            let begun = Instant::now();
            group.propose(b"entry").wait()?;
            of_write.push(begun.elapsed());
        }
    }
    let [first, usual] = latencies.map(|mut all| {
        all.sort_unstable();
        all.get(all.len() / 2).map(|median| median.as_secs_f64() * 1e3)
    });
    Ok(first.zip(usual).ok_or("the node leads no group")?)
}

fn outlive(groups: &[Group], node_id: NodeId) -> Outcome<()> {
    for group in groups {
        poll(TIMEOUT, POLL_INTERVAL, || {
            let leader = group.status().ok().and_then(|status| status.leader);
            leader.filter(|leader| leader.node_id != node_id).ok_or("a group has no new leader")
        })?;
    }
    Ok(())
}

/// Returns the proposals per second.
fn load(groups: &[Group], in_flight: u64) -> Outcome<u64> {
    let (failures, ended) = mpsc::channel();
    let begun = Instant::now();
    let done = Arc::new(AtomicU64::new(0));
    for group in led(groups) {
        let group = group.clone();
        let done = done.clone();
        let failures = failures.clone();
        let load = Arc::new(Load { group, end: begun + LOAD_LENGTH, done, failures });
        for _ in 0..in_flight {
            load.clone().propose();
        }
    }
    drop(failures);
    if let Ok(error) = ended.recv() {
        return Err(error.into());
    }
    Ok((done.load(Ordering::Relaxed) as f64 / begun.elapsed().as_secs_f64()) as u64)
}

/// Each completion makes the next proposal.
struct Load {
    group: Group,
    end: Instant,
    done: Arc<AtomicU64>,
    failures: mpsc::Sender<Error>,
}

impl Load {
    fn propose(self: Arc<Load>) {
        let load = self.clone();
        let made = self.group.propose(&LOAD_ENTRY).on_complete_quick(move |result| {
            load.done.fetch_add(1, Ordering::Relaxed);
            match result {
                Ok(_) if Instant::now() < load.end => load.propose(),
                Ok(_) => {}
                Err(error) => {
                    let _ = load.failures.send(error);
                }
            }
        });
        made.unwrap_or_else(|error| {
            let _ = self.failures.send(error);
        });
    }
}

/// The nodes with these addresses, from node 1 on.
fn initial_members(addresses: &[&str]) -> Vec<InitialMember> {
    let member =
        |(node_id, &address): (_, &&str)| InitialMember { node_id, address: address.into() };
    (1..).zip(addresses).map(member).collect()
}

/// Counts its entries.
#[derive(Default)]
struct Counter(u64);

impl StateMachine for Counter {
    fn quick(&self) -> bool {
        true
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        self.0 += entries.len() as u64;
        Ok(vec![Bytes::new(); entries.len()])
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&self.0.to_le_bytes())?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut count = [0; 8];
        reader.read_exact(&mut count)?;
        self.0 = u64::from_le_bytes(count);
        Ok(())
    }
}

struct Counters;

impl GroupFactory for Counters {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        Ok((GroupOptions::new(group.group_id), Counter::default().into()))
    }

    fn delete(&self, _: &CatalogGroup) -> MachineResult<()> {
        Ok(())
    }
}

/// Makes a call for each group, with a limited number in flight.
fn for_each<'a, T: Send + 'static>(
    count: u64,
    call: impl Fn(GroupId) -> Pending<'a, T>,
) -> Outcome<()> {
    let mut calls = VecDeque::new();
    for group_id in 1..=count {
        calls.push_back(call(group_id).submit()?);
        if calls.len() == CALLS_MAX {
            calls.pop_front().map(|oldest| oldest.wait()).transpose()?;
        }
    }
    Ok(calls.into_iter().try_for_each(|call| call.wait().map(drop))?)
}
