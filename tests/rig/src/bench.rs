//! A cluster whose members speak the benchmark's protocol (tests/conformance/PROTOCOL.md).

use std::error::Error;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::{Process, TIMEOUT, poll};

type Outcome<T> = Result<T, Box<dyn Error>>;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub struct Members {
    /// The process of node 1 comes first.
    pub processes: Vec<Process>,
    /// The version of the protocol: the number after `started`, or else 1.
    pub version: u32,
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
        let mut version = 1;
        for process in &mut processes {
            if let Some(number) = process.read_line(Duration::MAX)?.strip_prefix("started ") {
                version = number.parse()?;
            }
        }
        Ok(Members { processes, version })
    }

    /// Sends `run` with the arguments `load` to the leader.
    pub fn measure(&mut self, load: &str) -> Outcome<Row> {
        let leader = self.leader()?;
        let cpu_before = self.sum("cpu")?;
        let begun = Instant::now();
        let answer = self.processes[leader].ask(&format!("run {load}"))?;
        let wall = begun.elapsed().as_secs_f64();
        let cpu = self.sum("cpu")? - cpu_before;
        let numbers: Result<Vec<f64>, _> = answer.split(' ').map(str::parse).collect();
        let Ok(&[proposals, seconds, p50_us, p99_us, ..]) = numbers.as_deref() else {
            return Err(format!("the leader answered '{answer}'").into());
        };
        let per_second = proposals / seconds;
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

    /// Waits until a member leads, and returns its position.
    fn leader(&mut self) -> Outcome<usize> {
        let found = poll(TIMEOUT, POLL_INTERVAL, || {
            let roles = self.ask_all("role");
            let leader = roles.map(|roles| roles.iter().position(|role| role == "Leader"));
            leader.transpose().ok_or("no member became leader")
        });
        Ok(found??)
    }

    /// Sends a line to each member, and adds up the numbers that they answer.
    fn sum(&mut self, line: &str) -> Outcome<f64> {
        let answers = self.ask_all(line)?;
        Ok(answers.iter().map(|answer| answer.parse::<f64>()).sum::<Result<f64, _>>()?)
    }
}
