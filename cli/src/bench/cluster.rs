//! Starts the three member processes of the benchmark, and sends them the commands of `member.rs`.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use super::driver::{Answer, Load, Mode};
use super::folder::Folder;
use super::member::{MACHINE_VARIABLE, TIMEOUT};
use super::process::Process;
use super::usage::Usage;
use crate::result::CliResult;

pub const MEMBERS: usize = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BenchTransport {
    Plain,
    Tls,
}

/// What a cluster is started with. Loads with the same setup can share one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Setup {
    transport: BenchTransport,
    /// The value of `BENCH_MACHINE`.
    machine: &'static str,
}

impl Setup {
    pub fn new(transport: BenchTransport, load: &Load) -> Setup {
        let machine = match load.mode {
            Mode::Default => "default",
            Mode::Evaluate => "evaluate",
            Mode::Callback | Mode::Thread | Mode::Batch(_) => "quick",
        };
        Setup { transport, machine }
    }
}

/// Dropping it kills the members, and then deletes their data.
pub struct Cluster {
    /// The process of node 1 comes first.
    members: Vec<Process>,
    folder: Folder,
}

pub struct Measured {
    pub answer: Answer,
    /// User and system time of all members.
    pub cpu_seconds_per_million: f64,
    /// What the whole turn used, including its warm-up.
    pub usage: Usage,
    /// The payload that the members together applied in the whole turn.
    pub payload_bytes: f64,
}

impl Cluster {
    /// Starts members on empty directories. Each chooses its own port, and learns the others'.
    pub fn start(program: &Path, directory: &Path, setup: Setup) -> CliResult<Cluster> {
        let Setup { transport, machine } = setup;
        let folder = Folder::create(&directory.join(format!("{transport:?}-{machine}")))?;
        let cluster_key = (transport == BenchTransport::Tls).then(libraft::generate_cluster_key);
        let cluster_key = cluster_key.transpose()?;
        let mut members = Vec::new();
        let mut start = "start".to_string();
        for node_id in 1..=MEMBERS {
            let mut command = Command::new(program);
            command.args(["bench-member", &node_id.to_string()]).env(MACHINE_VARIABLE, machine);
            command.arg(folder.path().join(format!("member-{node_id}"))).args(&cluster_key);
            let mut member = Process::start(command)?;
            start += &format!(" {node_id}={}", member.read_line()?);
            members.push(member);
        }
        // No member answers before the group has formed, which needs all of them.
        for member in &mut members {
            member.send_line(&start)?;
        }
        for member in &mut members {
            member.read_line()?;
        }
        Ok(Cluster { members, folder })
    }

    /// Measures a load for `seconds`, once it is steady.
    pub fn measure(&mut self, load: &Load, seconds: f64) -> CliResult<Measured> {
        let leader = self.leader()?;
        let first_index = self.wait_for_all(leader)?;
        let before = self.usage()?;
        let cpu_before = self.sum("cpu")?;
        let begun = Instant::now();
        let answer: Answer = self.members[leader].ask(&format!("run {load} {seconds}"))?.parse()?;
        // The answer does not count the proposals of the warm-up.
        let proposals = answer.per_second() * begun.elapsed().as_secs_f64();
        let last_index = self.wait_for_all(leader)?;
        Ok(Measured {
            answer,
            cpu_seconds_per_million: (self.sum("cpu")? - cpu_before) / proposals * 1e6,
            usage: self.usage()?.since(&before),
            payload_bytes: (last_index - first_index) as f64 * (MEMBERS * load.bytes) as f64,
        })
    }

    /// Starts a load that runs until `end`. Meanwhile the leader must not be sent any command.
    pub fn begin(&mut self, leader: usize, load: &Load) -> CliResult<()> {
        Ok(self.members[leader].send_line(&format!("begin {load}"))?)
    }

    /// Ends the load of `begin`, and returns the leader's figures.
    pub fn end(&mut self, leader: usize) -> CliResult<Answer> {
        Ok(self.members[leader].ask("end")?.parse()?)
    }

    /// The applied index of each member but `leader`. Fails if any member has exited.
    pub fn applied_by_followers(&mut self, leader: usize) -> CliResult<[u64; 2]> {
        if self.members[leader].child.try_wait()?.is_some() {
            return Err("the leader exited during the load".into());
        }
        let mut follower = |offset| applied(&mut self.members[(leader + offset) % MEMBERS]);
        Ok([follower(1)?, follower(2)?])
    }

    /// Sends a command to each member, and adds up the numbers that they answer.
    pub fn sum(&mut self, command: &str) -> CliResult<f64> {
        self.members.iter_mut().map(|member| Ok(member.ask(command)?.parse::<f64>()?)).sum()
    }

    /// Waits until a member leads, and returns its position.
    pub fn leader(&mut self) -> CliResult<usize> {
        let begun = Instant::now();
        while begun.elapsed() < TIMEOUT {
            for (position, member) in self.members.iter_mut().enumerate() {
                if member.ask("role")? == "Leader" {
                    return Ok(position);
                }
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Err("no member became leader".into())
    }

    /// Waits until all members have reached the leader's applied index, and returns it. Otherwise
    /// a row could be measured without one member participating.
    pub fn wait_for_all(&mut self, leader: usize) -> CliResult<u64> {
        let wanted = applied(&mut self.members[leader])?;
        for (node_id, member) in (1..).zip(&mut self.members) {
            let begun = Instant::now();
            while applied(member)? < wanted {
                if begun.elapsed() >= TIMEOUT {
                    let what = format!("member {node_id} has not applied entry {wanted}");
                    return Err(format!("{what} within {TIMEOUT:?}").into());
                }
                std::thread::sleep(POLL_INTERVAL);
            }
        }
        Ok(wanted)
    }

    pub fn usage(&self) -> CliResult<Usage> {
        let process_ids: Vec<u32> = self.members.iter().map(|member| member.child.id()).collect();
        Usage::of(&process_ids, self.folder.path())
    }

    /// Asks the members to exit. Fails unless each exits with code 0.
    pub fn stop(self) -> CliResult<()> {
        Ok(self.members.into_iter().try_for_each(Process::finish)?)
    }
}

fn applied(member: &mut Process) -> CliResult<u64> {
    Ok(member.ask("applied")?.parse()?)
}
