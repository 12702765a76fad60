//! A cluster whose members speak the benchmark's protocol: see tests/conformance/PROTOCOL.md.

use std::error::Error;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::{poll, Process, TIMEOUT};

type Outcome<T> = Result<T, Box<dyn Error>>;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub struct Members {
    /// The process of node 1 comes first.
    pub processes: Vec<Process>,
}

/// The result of one measurement.
pub struct Row {
    pub per_second: f64,
    pub p50_us: f64,
    pub p99_us: f64,
    /// User and system time of all members, in seconds per million proposals.
    pub cpu_seconds_per_million: f64,
}

impl Members {
    /// Starts a member for each command. Each chooses its own port, and learns the others'.
    pub fn start(commands: impl IntoIterator<Item = Command>) -> Outcome<Members> {
        let mut processes = Vec::new();
        let mut start = "start".to_string();
        for (node, command) in (1..).zip(commands) {
            let mut process = Process::piped(command)?;
            start.push_str(&format!(" {node}={}", process.read_line(Duration::MAX)?));
            processes.push(process);
        }
        for process in &mut processes {
            process.send_line(&start)?;
        }
        for process in &mut processes {
            process.read_line(Duration::MAX)?;
        }
        Ok(Members { processes })
    }

    /// Sends `run` with the arguments `load` to the leader. Then calls `after_load` with all
    /// processes and the leader's position; the CPU time until it returns is included.
    pub fn measure(
        &mut self,
        load: &str,
        after_load: impl FnOnce(&mut [Process], usize) -> Outcome<()>,
    ) -> Outcome<Row> {
        let leader = self.leader()?;
        let cpu_before = self.cpu_seconds()?;
        let begun = Instant::now();
        let answer = self.processes[leader].ask(&format!("run {load}"))?;
        let wall = begun.elapsed().as_secs_f64();
        after_load(&mut self.processes, leader)?;
        let cpu = self.cpu_seconds()? - cpu_before;
        let numbers: Vec<f64> = answer.split(' ').map(str::parse).collect::<Result<_, _>>()?;
        let [proposals, measured, p50_us, p99_us] = numbers[..] else {
            return Err(format!("the leader answered '{answer}'").into());
        };
        let per_second = proposals / measured;
        let cpu_seconds_per_million = cpu / (per_second * wall) * 1e6;
        Ok(Row { per_second, p50_us, p99_us, cpu_seconds_per_million })
    }

    /// Sends a line to each member, and returns the answers.
    pub fn ask_all(&mut self, line: &str) -> std::io::Result<Vec<String>> {
        self.processes.iter_mut().map(|process| process.ask(line)).collect()
    }

    /// Asks the members to exit. Fails unless each exits with code 0.
    pub fn stop(self) -> Outcome<()> {
        Ok(self.processes.into_iter().try_for_each(Process::finish)?)
    }

    fn leader(&mut self) -> Outcome<usize> {
        let found = poll(TIMEOUT, POLL_INTERVAL, || {
            let roles = self.ask_all("role");
            let leader = roles.map(|roles| roles.iter().position(|role| role == "Leader"));
            leader.transpose().ok_or("no member became leader")
        });
        Ok(found??)
    }

    fn cpu_seconds(&mut self) -> Outcome<f64> {
        let answers = self.ask_all("cpu")?;
        Ok(answers.iter().map(|answer| answer.parse::<f64>()).sum::<Result<f64, _>>()?)
    }
}
