//! `raftctl bench-groups`: what many idle groups cost, and how soon they serve after a failure.
//!
//! Each of the three nodes is a process that prints its address, and then answers commands:
//!
//! - `start <groups> <id>=<address> ...` starts the groups, and waits until each is ready.
//! - `sleeping` and `leading` print how many of them do so.
//! - `write` prints the median latency of a write to a sleeping group and to one that is awake.
//! - `outlive <id>` waits until another node leads each group.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use libraft::{Group, GroupOptions, Node, NodeId, NodeOptions, Role};
use libraft_rig::{poll, Process};

use super::cluster::MEMBERS;
use super::folder::Folder;
use super::member::{initial_members, Counter};
use super::usage::{memory_bytes, Usage};
use super::{refuse_memory, Outcome};

const TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// For how long the CPU time of idle nodes is measured.
const IDLE_WINDOW: Duration = Duration::from_secs(3);
/// How many groups get a first write.
const WRITTEN_GROUPS_MAX: usize = 100;
/// The pause before each measured write. It is too short for a group to fall asleep.
const WRITE_PAUSE: Duration = Duration::from_millis(5);

pub fn run(directory: &Path, groups: u64) -> Outcome<()> {
    let folder = Folder::create(directory)?;
    refuse_memory(folder.path())?;
    let row = |what: &str, figure: String| println!("{what:<44} {figure}");
    let mut nodes = Nodes::open(folder.path(), &["127.0.0.1:0"; MEMBERS].map(String::from))?;
    let empty_bytes = nodes.memory_bytes()?;
    row(&format!("{groups} groups form"), seconds(nodes.start(groups)?));
    row("all sleep after", seconds(nodes.wait_until_asleep(groups)?));
    row("CPU of an idle node", format!("{:.1}% of a core", 100.0 * nodes.idle_cpu()?));
    let bytes = nodes.memory_bytes()? - empty_bytes;
    row("memory for each group", format!("{:.1} KiB", bytes / 1024.0 / groups as f64));

    let (busiest, _) = nodes.busiest()?;
    let latencies = nodes.processes[busiest].ask("write")?;
    let (first, usual) = latencies.split_once(' ').ok_or("`write` has two figures")?;
    row("first write to a sleeping group", format!("{first} ms, and {usual} ms when awake"));

    nodes.wait_until_asleep(groups)?;
    let (busiest, led) = nodes.busiest()?;
    let begun = Instant::now();
    nodes.processes.remove(busiest).signal(libc::SIGKILL);
    nodes.ask_all(&format!("outlive {}", busiest + 1))?;
    row(&format!("new leaders for {led} groups of a killed node"), seconds(begun.elapsed()));

    drop(nodes.processes);
    let begun = Instant::now();
    let mut nodes = Nodes::open(folder.path(), &nodes.addresses)?;
    nodes.start(groups)?;
    row("all nodes restart", seconds(begun.elapsed()));
    Ok(())
}

fn seconds(time: Duration) -> String {
    format!("{:.2} s", time.as_secs_f64())
}

struct Nodes<'a> {
    directory: &'a Path,
    processes: Vec<Process>,
    addresses: Vec<String>,
}

impl<'a> Nodes<'a> {
    fn open(directory: &'a Path, listen_addresses: &[String]) -> Outcome<Nodes<'a>> {
        let mut processes = Vec::new();
        for (node_id, address) in (1..).zip(listen_addresses) {
            let mut command = Command::new(std::env::current_exe()?);
            command.args(["bench-groups-node", &format!("{node_id}"), address]);
            command.arg(directory.join(format!("node-{node_id}")));
            processes.push(Process::piped(command)?);
        }
        let addresses = processes.iter_mut().map(|process| process.read_line(TIMEOUT));
        let addresses = addresses.collect::<Result<_, _>>()?;
        Ok(Nodes { directory, processes, addresses })
    }

    /// Sends a command to all nodes at once, and returns the number that each answers.
    fn ask_all(&mut self, line: &str) -> Outcome<Vec<u64>> {
        self.processes.iter_mut().try_for_each(|process| process.send_line(line))?;
        self.processes.iter_mut().map(|process| Ok(process.read_line(TIMEOUT)?.parse()?)).collect()
    }

    fn start(&mut self, groups: u64) -> Outcome<Duration> {
        let members = (1..).zip(&self.addresses).map(|(id, address)| format!(" {id}={address}"));
        let (line, begun) =
            (format!("start {groups}{}", String::from_iter(members)), Instant::now());
        self.ask_all(&line)?;
        Ok(begun.elapsed())
    }

    fn wait_until_asleep(&mut self, groups: u64) -> Outcome<Duration> {
        let begun = Instant::now();
        poll(TIMEOUT, 10 * POLL_INTERVAL, || match self.ask_all("sleeping") {
            Ok(counts) if counts != [groups; MEMBERS] => Err(format!("only {counts:?} sleep")),
            result => Ok(result),
        })??;
        Ok(begun.elapsed())
    }

    /// The position of the node that leads the most groups, and their number.
    fn busiest(&mut self) -> Outcome<(usize, u64)> {
        let counts = self.ask_all("leading")?.into_iter().enumerate();
        Ok(counts.max_by_key(|(_, count)| *count).ok_or("no node runs")?)
    }

    /// The mean share of a core that a node uses.
    fn idle_cpu(&self) -> Outcome<f64> {
        let process_ids: Vec<u32> = self.processes.iter().map(Process::id).collect();
        let before = Usage::of(&process_ids, self.directory)?;
        std::thread::sleep(IDLE_WINDOW);
        let used = Usage::of(&process_ids, self.directory)?.since(&before);
        Ok(used.cpu_seconds / IDLE_WINDOW.as_secs_f64() / MEMBERS as f64)
    }

    /// The largest resident memory of a node.
    fn memory_bytes(&self) -> Outcome<f64> {
        let sizes = self.processes.iter().map(|process| memory_bytes(process.id(), "VmRSS:"));
        Ok(sizes.collect::<Outcome<Vec<f64>>>()?.into_iter().fold(0.0, f64::max))
    }
}

/// The process of a node. It exits at the end of its input.
pub fn run_node(node_id: NodeId, listen_address: String, directory: &Path) -> Outcome<()> {
    let (cluster, directory) = ("bench".to_string(), directory.to_path_buf());
    let options =
        NodeOptions { cluster, node_id, directory, listen_address, ..NodeOptions::default() };
    let node = Node::open(options)?;
    println!("{}", node.status()?.address);
    let mut groups = Vec::new();
    for line in std::io::stdin().lines() {
        match line?.split(' ').collect::<Vec<&str>>()[..] {
            ["start", count, ref members @ ..] => {
                groups = start(&node, count.parse()?, members)?;
                println!("{}", groups.len());
            }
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
            ref words => return Err(format!("{words:?} is not understood").into()),
        }
    }
    Ok(node.close().wait()?)
}

fn start(node: &Node, count: u64, members: &[&str]) -> Outcome<Vec<Group>> {
    let options =
        GroupOptions { initial_members: initial_members(members)?, ..GroupOptions::default() };
    let start = |group_id| {
        node.start_group(GroupOptions { group_id, ..options.clone() }, Counter::default())
    };
    let groups = (1..=count).map(start).collect::<Result<Vec<Group>, _>>()?;
    groups.iter().try_for_each(|group| group.wait_ready(TIMEOUT).wait())?;
    Ok(groups)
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
