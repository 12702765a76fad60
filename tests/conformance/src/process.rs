//! A driver process, which receives requests and sends answers and events. It dies with the thread
//! that started it.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use libraft_conformance::words::{Words, unhex};
use libraft_rig::log_tail;

use crate::Outcome;
use crate::cluster::TIMEOUT;
use crate::driver::Driver;

pub struct Process {
    pub driver: Driver,
    /// Groups that were started, and groups whose start was requested. At the end, the number of
    /// destroyed state machines must lie between the two.
    pub started: u64,
    pub attempted: u64,
    child: libraft_rig::Process,
    lines: Lines,
    errors: PathBuf,
    requests: u64,
}

/// One answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    pub ok: bool,
    pub words: Words,
}

#[derive(Default)]
struct Lines {
    answers: HashMap<u64, String>,
    /// The lines that are not answers, in order.
    events: Vec<String>,
}

impl Process {
    /// Starts a driver in the current folder, with its standard error in `errors`, and checks that
    /// it runs the executable that it reports.
    pub fn start(driver: &Driver, errors: PathBuf) -> Outcome<Process> {
        let mut command = command(&driver.command)?;
        command.stderr(std::fs::File::create(&errors)?);
        let child = libraft_rig::Process::piped(command)?;
        let lines = Lines::default();
        let driver = driver.clone();
        let mut process =
            Process { driver, started: 0, attempted: 0, child, lines, errors, requests: 0 };
        process.check_identity().map_err(|error| process.explain(&error.to_string()))?;
        Ok(process)
    }

    /// Sends a request. Returns the number by which its answer can be awaited.
    pub fn ask(&mut self, request: &str) -> Outcome<u64> {
        self.requests += 1;
        self.child
            .send_line(&format!("{} {request}", self.requests))
            .map_err(|_| self.explain("the driver has ended"))?;
        Ok(self.requests)
    }

    pub fn wait(&mut self, request: u64, limit: Duration) -> Outcome<Answer> {
        let found = self.wait_until(limit, |lines| lines.answers.remove(&request));
        let line = found.map_err(|why| self.explain(why))?;
        Ok(parse_answer(&line).map_err(|error| self.explain(&error))?)
    }

    pub fn call(&mut self, request: &str, limit: Duration) -> Outcome<Answer> {
        let number = self.ask(request)?;
        self.wait(number, limit)
    }

    /// Whether the answer has arrived.
    pub fn is_answered(&mut self, request: u64) -> bool {
        self.receive();
        self.lines.answers.contains_key(&request)
    }

    /// The first event for which `wanted` returns something.
    pub fn wait_event<T>(
        &mut self,
        limit: Duration,
        wanted: impl Fn(&Words) -> Option<T>,
    ) -> Outcome<T> {
        let found = self.wait_until(limit, |lines| {
            let words = lines.events.iter().filter_map(|line| event_words(line));
            words.into_iter().find_map(|words| wanted(&words))
        });
        Ok(found.map_err(|why| self.explain(&format!("no such event: {why}")))?)
    }

    /// Discards the events so far, because the next user of this process requests its own.
    pub fn forget_events(&mut self) {
        self.receive();
        self.lines.events.clear();
    }

    pub fn signal(&self, signal: i32) {
        self.child.signal(signal);
    }

    /// An error message with the end of the driver's standard error.
    pub fn explain(&self, what: &str) -> String {
        format!("{what} (driver {}){}", self.driver.name, log_tail(&self.errors))
    }

    fn check_identity(&mut self) -> Outcome<()> {
        let greeting = self.wait_until(TIMEOUT, |lines| {
            let first = lines.events.first().cloned();
            lines.events.clear();
            first
        });
        let greeting = greeting.map_err(|why| format!("no greeting: {why}"))?;
        let words = greeting.strip_prefix("! driver ").unwrap_or_default();
        let words = Words::parse(words.split(' ').filter(|word| !word.is_empty()))?;
        let expected = self.driver.language.as_ref().unwrap_or(&self.driver.name);
        if words.get("protocol") != Some("1") || words.get("language") != Some(expected) {
            return Err(format!("its first line is '{greeting}'").into());
        }
        let reported = unhex(words.get("runtime").unwrap_or_default())?;
        let reported = std::fs::canonicalize(String::from_utf8_lossy(&reported).as_ref())?;
        let runs = std::fs::canonicalize(format!("/proc/{}/exe", self.child.id()))?;
        let name = runs.file_name().unwrap_or_default().to_string_lossy();
        if runs != reported || !name.starts_with(&self.driver.runtime) {
            return Err(format!(
                "it says that {} runs, and {} does; it should be {}",
                reported.display(),
                runs.display(),
                self.driver.runtime
            )
            .into());
        }
        Ok(())
    }

    /// Sorts the lines that have arrived, without waiting.
    fn receive(&mut self) {
        for line in self.child.read_lines() {
            self.lines.add(line);
        }
    }

    /// Reads the output until `found` returns something.
    fn wait_until<T>(
        &mut self,
        limit: Duration,
        mut found: impl FnMut(&mut Lines) -> Option<T>,
    ) -> Result<T, &'static str> {
        let deadline = Instant::now() + limit;
        loop {
            self.receive();
            if let Some(found) = found(&mut self.lines) {
                return Ok(found);
            }
            let left = deadline.saturating_duration_since(Instant::now());
            match self.child.read_line(left) {
                Ok(line) if !left.is_zero() => self.lines.add(line),
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                    return Err("the driver has ended");
                }
                _ => return Err("nothing came in time"),
            }
        }
    }
}

impl Lines {
    fn add(&mut self, line: String) {
        match line.split_once(' ').map(|(id, _)| id.parse()) {
            Some(Ok(id)) => {
                self.answers.insert(id, line);
            }
            _ => self.events.push(line),
        }
    }
}

/// The command for a program and its arguments.
pub fn command(words: &[String]) -> Outcome<Command> {
    let (program, arguments) = words.split_first().ok_or("a driver's command is empty")?;
    let mut command = Command::new(program);
    command.args(arguments);
    Ok(command)
}

fn event_words(line: &str) -> Option<Words> {
    Words::parse(line.strip_prefix("! event ")?.split(' ')).ok()
}

fn parse_answer(line: &str) -> Result<Answer, String> {
    let mut words = line.split(' ');
    let kind = words.nth(1).unwrap_or_default();
    let ok = match kind {
        "ok" => true,
        "error" => false,
        _ => return Err(format!("'{line}' is no answer")),
    };
    let words = Words::parse(words).map_err(|error| format!("'{line}' is no answer: {error}"))?;
    Ok(Answer { ok, words })
}
