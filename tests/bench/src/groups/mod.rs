//! `make bench-groups`: what many idle groups cost, and how soon they serve after a failure.
//! Also the rate and memory of busy groups, and what remains of groups that were deleted.

pub mod node;

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use libraft_rig::{Process, poll};
use raftctl::bench::folder::Folder;
use raftctl::bench::usage::Usage;

use crate::Outcome;
use crate::memory::memory_bytes;

const MEMBERS: usize = 3;
const TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// For how long the CPU time of idle nodes is measured.
const IDLE_WINDOW: Duration = Duration::from_secs(3);
/// The time that idle nodes get to give back their space.
const SHRINK_WINDOW: Duration = Duration::from_secs(15);
/// Busy groups have this many proposals in flight each, and one group has as many as all of them.
const BUSY_GROUPS: u64 = 48;
const BUSY_IN_FLIGHT: u64 = 64;
const MIB: f64 = (1 << 20) as f64;

#[derive(Clone, Copy, clap::ValueEnum)]
pub enum GroupRows {
    /// Groups form and sleep; then a node is killed, and all restart
    Idle,
    /// 48 groups with 64 proposals in flight each, beside one with as many as all of them
    Busy,
    /// A catalog creates and deletes the groups
    Deleted,
}

pub fn run(directory: &Path, groups: u64, rows: &[GroupRows]) -> Outcome<()> {
    rows.iter().try_for_each(|rows| match rows {
        GroupRows::Idle => idle(directory, groups),
        GroupRows::Busy => busy(directory),
        GroupRows::Deleted => deleted(directory, groups),
    })
}

fn row(what: &str, figure: String) {
    println!("{what:<44} {figure}");
}

fn busy(directory: &Path) -> Outcome<()> {
    let mut rates = Vec::new();
    for (groups, in_flight) in [(1, BUSY_GROUPS * BUSY_IN_FLIGHT), (BUSY_GROUPS, BUSY_IN_FLIGHT)] {
        let folder = Folder::on_disk(directory)?;
        let mut nodes = Nodes::create(&folder)?;
        nodes.start(groups)?;
        let rate = nodes.ask_all(&format!("load {in_flight}"))?.iter().sum::<u64>() as f64;
        let peak = nodes.memory_bytes("VmHWM:")? / MIB;
        rates.push(rate);
        let figure = format!("{rate:.0}/s ({:.2} times), at most {peak:.0} MiB", rate / rates[0]);
        row(&format!("{groups} x {in_flight} proposals in flight"), figure);
    }
    Ok(())
}

fn deleted(directory: &Path, groups: u64) -> Outcome<()> {
    let folder = Folder::on_disk(directory)?;
    let mut nodes = Nodes::create(&folder)?;
    nodes.ask_all(&format!("catalog{}", nodes.members()))?;
    let mut before = (nodes.memory_bytes("VmRSS:")?, nodes.disk_bytes()?);
    // The second round leaves no new tombstones.
    for round in ["", " again"] {
        for verb in ["create", "delete"] {
            let begun = Instant::now();
            nodes.processes[0].ask(&format!("{verb} {groups}"))?;
            row(&format!("{verb} {groups} groups{round}"), seconds(begun.elapsed()));
        }
        std::thread::sleep(SHRINK_WINDOW);
        let after = (nodes.memory_bytes("VmRSS:")?, nodes.disk_bytes()?);
        let memory = (after.0 - before.0) / MIB;
        let disk = (after.1 - before.1) / MIB;
        row(
            "what remains on a node",
            format!("{memory:+.1} MiB of memory, {disk:+.1} MiB on disk"),
        );
        before = after;
    }
    Ok(())
}

fn idle(directory: &Path, groups: u64) -> Outcome<()> {
    let folder = Folder::on_disk(directory)?;
    let mut nodes = Nodes::create(&folder)?;
    let empty_bytes = nodes.memory_bytes("VmRSS:")?;
    row(&format!("{groups} groups form"), seconds(nodes.start(groups)?));
    row("all sleep after", seconds(nodes.wait_until_asleep(groups)?));
    row("CPU of an idle node", format!("{:.1}% of a core", 100.0 * nodes.idle_cpu()?));
    std::thread::sleep(SHRINK_WINDOW);
    let bytes = nodes.memory_bytes("VmRSS:")? - empty_bytes;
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

    nodes.wait_until_asleep(groups)?;
    let begun = Instant::now();
    nodes.restart(busiest, groups)?;
    row("that node restarts", seconds(begun.elapsed()));
    let first = Duration::from_millis(nodes.processes[busiest].ask("first")?.parse()?);
    row("  the first call returns after", seconds(first));

    nodes.wait_until_asleep(groups)?;
    drop(nodes.processes);
    let begun = Instant::now();
    let mut nodes = Nodes::open(folder.path(), &nodes.addresses)?;
    nodes.start(groups)?;
    row("all nodes restart", seconds(begun.elapsed()));
    let first = Duration::from_millis(nodes.ask_all("first")?.into_iter().max().unwrap_or(0));
    row("  the first call returns after", seconds(first));
    Ok(())
}

fn seconds(time: Duration) -> String {
    format!("{:.2} s", time.as_secs_f64())
}

fn spawn(directory: &Path, position: usize, listen_address: &str) -> Outcome<Process> {
    let mut command = Command::new(std::env::current_exe()?);
    let node_id = position + 1;
    command.args(["groups-node", &format!("{node_id}"), listen_address]);
    command.arg(directory.join(format!("node-{node_id}")));
    Ok(Process::piped(command)?)
}

struct Nodes<'a> {
    directory: &'a Path,
    processes: Vec<Process>,
    addresses: Vec<String>,
}

impl<'a> Nodes<'a> {
    fn create(folder: &'a Folder) -> Outcome<Nodes<'a>> {
        Nodes::open(folder.path(), &["127.0.0.1:0"; MEMBERS].map(String::from))
    }

    fn open(directory: &'a Path, listen_addresses: &[String]) -> Outcome<Nodes<'a>> {
        let spawn = |(position, address): (usize, &String)| spawn(directory, position, address);
        let mut processes =
            listen_addresses.iter().enumerate().map(spawn).collect::<Outcome<Vec<Process>>>()?;
        let addresses = processes.iter_mut().map(|process| process.read_line(TIMEOUT));
        let addresses = addresses.collect::<Result<_, _>>()?;
        Ok(Nodes { directory, processes, addresses })
    }

    /// Starts a node again that was killed, and waits until each of its groups is ready.
    fn restart(&mut self, position: usize, groups: u64) -> Outcome<()> {
        let mut process = spawn(self.directory, position, &self.addresses[position])?;
        process.read_line(TIMEOUT)?;
        process.send_line(&format!("start {groups}{}", self.members()))?;
        process.read_line(TIMEOUT)?;
        self.processes.insert(position, process);
        Ok(())
    }

    /// Sends a command to all nodes at once, and returns the number that each answers.
    fn ask_all(&mut self, line: &str) -> Outcome<Vec<u64>> {
        for process in &mut self.processes {
            process.send_line(line)?;
        }
        self.processes.iter_mut().map(|process| Ok(process.read_line(TIMEOUT)?.parse()?)).collect()
    }

    /// The last words of a command.
    fn members(&self) -> String {
        self.addresses.iter().map(|address| format!(" {address}")).collect()
    }

    fn start(&mut self, groups: u64) -> Outcome<Duration> {
        let line = format!("start {groups}{}", self.members());
        let begun = Instant::now();
        self.ask_all(&line)?;
        Ok(begun.elapsed())
    }

    fn wait_until_asleep(&mut self, groups: u64) -> Outcome<Duration> {
        let begun = Instant::now();
        poll(TIMEOUT, 10 * POLL_INTERVAL, || match self.ask_all("sleeping") {
            Ok(counts) if counts.iter().any(|count| *count != groups) => {
                Err(format!("only {counts:?} sleep"))
            }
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

    fn disk_bytes(&mut self) -> Outcome<f64> {
        Ok(self.ask_all("disk")?.into_iter().max().unwrap_or(0) as f64)
    }

    /// The largest of the nodes' values of a field in `/proc`.
    fn memory_bytes(&self, field: &str) -> Outcome<f64> {
        let sizes = self.processes.iter().map(|process| memory_bytes(process.id(), field));
        Ok(sizes.collect::<Outcome<Vec<f64>>>()?.into_iter().fold(0.0, f64::max))
    }
}
