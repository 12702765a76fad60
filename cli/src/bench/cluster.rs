//! Starts the three member processes of the benchmark, and sends them commands. The members may be
//! of an older build: `member.rs` lists what each version of the protocol has.

use std::fmt;
use std::process::Command;
use std::time::Duration;

use libraft_rig::bench::{Answer, Folder, Members, Row, Usage};
use libraft_rig::{Process, TIMEOUT, poll};

use super::context::Bench;
use super::driver::{Load, Mode};
use super::member::MACHINE_VARIABLE;
use crate::result::CliResult;

pub const MEMBERS: usize = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The length of a `run` that stands in for `begin`. It ends when the members are killed.
const ENDLESS_SECONDS: f64 = 1e6;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BenchTransport {
    Plain,
    Tls,
}

/// What a cluster is started with. Loads with the same setup can share one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Setup {
    /// The position in `Bench::programs`.
    build: usize,
    transport: BenchTransport,
    /// The value of `BENCH_MACHINE`, and the first version of the protocol that has it.
    machine: (&'static str, u32),
}

impl Setup {
    pub fn new(build: usize, transport: BenchTransport, load: &Load) -> Setup {
        let machine = match load.mode {
            Mode::Default => ("default", 3),
            Mode::Evaluate => ("evaluate", 4),
            Mode::Callback | Mode::Thread | Mode::Batch(_) => ("quick", 1),
        };
        Setup { build, transport, machine }
    }
}

/// The error of a build that is older than a setup.
#[derive(Debug)]
pub struct Unsupported;

impl fmt::Display for Unsupported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this build lacks the state machine of this mode")
    }
}

impl std::error::Error for Unsupported {}

/// Dropping it kills the members, and then deletes their data.
pub struct Cluster {
    members: Members,
    folder: Folder,
}

pub struct Measured {
    pub row: Row,
    /// What the whole turn used, including its warm-up.
    pub usage: Usage,
    /// The payload that the members together applied in the whole turn.
    pub payload_bytes: f64,
}

impl Cluster {
    /// Starts members on empty directories.
    pub fn start(bench: &Bench, setup: Setup) -> CliResult<Cluster> {
        let Setup { build, transport, machine: (machine, version_min) } = setup;
        let name = format!("{transport:?}-{machine}-{build}");
        let folder = Folder::create(&bench.directory.join(name))?;
        let cluster_key = (transport == BenchTransport::Tls).then(libraft::generate_cluster_key);
        let cluster_key = cluster_key.transpose()?;
        let commands = (1..=MEMBERS).map(|node_id| {
            let mut command = Command::new(&bench.programs[build]);
            command.args(["bench-member", &node_id.to_string()]).env(MACHINE_VARIABLE, machine);
            command.arg(folder.path().join(format!("member-{node_id}"))).args(&cluster_key);
            command
        });
        let members = Members::start(commands)?;
        if members.version < version_min {
            return Err(Unsupported.into());
        }
        Ok(Cluster { members, folder })
    }

    /// Measures a load for `seconds`, once it is steady.
    pub fn measure(&mut self, load: &Load, seconds: f64) -> CliResult<Measured> {
        let leader = self.leader()?;
        let first_index = self.wait_for_all(leader)?;
        let before = self.usage()?;
        let mut last_index = first_index;
        let row = self.members.measure(&format!("{load} {seconds}"), |members, leader| {
            last_index = wait_for_all(members, leader)?;
            Ok(())
        })?;
        let payload_bytes = (last_index - first_index) as f64 * (MEMBERS * load.bytes) as f64;
        Ok(Measured { row, usage: self.usage()?.since(&before), payload_bytes })
    }

    /// Starts a load that runs until `end`. Meanwhile the leader must not be sent any command.
    pub fn begin(&mut self, leader: usize, load: &Load) -> CliResult<()> {
        let process = &mut self.members.processes[leader];
        match self.members.version {
            1 => process.send_line(&format!("run {load} {ENDLESS_SECONDS}"))?,
            _ => process.send_line(&format!("begin {load}"))?,
        }
        Ok(())
    }

    /// Ends the load of `begin`, and returns the leader's figures. An older build has none, and
    /// continues until the cluster is dropped.
    pub fn end(&mut self, leader: usize) -> CliResult<Option<Answer>> {
        match self.members.version {
            1 => Ok(None),
            _ => Ok(Some(self.members.processes[leader].ask("end")?.parse()?)),
        }
    }

    /// The applied index of each member but `leader`. Fails if any member has exited.
    pub fn applied_by_followers(&mut self, leader: usize) -> CliResult<[u64; 2]> {
        let processes = &mut self.members.processes;
        if !processes[leader].is_alive() {
            return Err("the leader exited during the load".into());
        }
        let mut follower = |offset| applied(&mut processes[(leader + offset) % MEMBERS]);
        Ok([follower(1)?, follower(2)?])
    }

    /// How many snapshots the members have restored. An older build cannot tell.
    pub fn restores(&mut self) -> CliResult<Option<f64>> {
        match self.members.version {
            1 => Ok(None),
            _ => Ok(Some(self.members.sum("restores")?)),
        }
    }

    /// The position of the leader.
    pub fn leader(&mut self) -> CliResult<usize> {
        self.members.leader()
    }

    /// Waits until all members have reached the leader's applied index, and returns it.
    pub fn wait_for_all(&mut self, leader: usize) -> CliResult<u64> {
        wait_for_all(&mut self.members.processes, leader)
    }

    pub fn usage(&self) -> CliResult<Usage> {
        let process_ids: Vec<u32> = self.members.processes.iter().map(Process::id).collect();
        Usage::of(&process_ids, self.folder.path())
    }

    pub fn stop(self) -> CliResult<()> {
        self.members.stop()
    }
}

/// Waits until every member has caught up with the leader, and returns the leader's applied index.
/// Otherwise a row could be measured without one member participating.
fn wait_for_all(members: &mut [Process], leader: usize) -> CliResult<u64> {
    let wanted = applied(&mut members[leader])?;
    for (node_id, member) in (1..).zip(members) {
        poll(TIMEOUT, POLL_INTERVAL, || match applied(member) {
            Ok(index) if index < wanted => {
                Err(format!("member {node_id} has not applied entry {wanted} within {TIMEOUT:?}"))
            }
            result => Ok(result),
        })??;
    }
    Ok(wanted)
}

fn applied(member: &mut Process) -> CliResult<u64> {
    Ok(member.ask("applied")?.parse()?)
}
