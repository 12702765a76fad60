//! A driver process, which receives requests and sends answers and events. It dies with the thread
//! that started it.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use libraft_conformance::words::{unhex, Words};

use crate::cluster::TIMEOUT;
use crate::driver::Driver;
use crate::Outcome;

/// How many lines of its standard error are shown after a failure.
const LAST_LINES: usize = 12;

pub struct Process {
    pub driver: Driver,
    /// Groups that were started, and groups whose start was requested. At the end, the number of
    /// destroyed state machines must lie between the two.
    pub started: u64,
    pub attempted: u64,
    child: Child,
    input: ChildStdin,
    output: Arc<Output>,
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
struct Output {
    lines: Mutex<Lines>,
    more: Condvar,
}

#[derive(Default)]
struct Lines {
    answers: HashMap<u64, String>,
    /// The lines that are not answers, in order.
    events: Vec<String>,
    ended: bool,
}

impl Process {
    /// Starts a driver in the current folder, with its standard error in `errors`, and checks that
    /// it runs the executable that it reports.
    pub fn start(driver: &Driver, errors: PathBuf) -> Outcome<Process> {
        let mut command = command(&driver.command)?;
        let log = std::fs::File::create(&errors)?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log);
        let mut child = command
            .spawn()
            .map_err(|error| format!("cannot start {}: {error}", driver.command.join(" ")))?;
        let input = child.stdin.take().ok_or("the driver has no input")?;
        let stdout = child.stdout.take().ok_or("the driver has no output")?;
        let output = Arc::<Output>::default();
        let reader = output.clone();
        std::thread::spawn(move || reader.read(stdout));
        let driver = driver.clone();
        let mut process =
            Process { driver, started: 0, attempted: 0, child, input, output, errors, requests: 0 };
        process.check_identity().map_err(|error| process.explain(&error.to_string()))?;
        Ok(process)
    }

    /// Sends a request. Returns the number by which its answer can be awaited.
    pub fn ask(&mut self, request: &str) -> Outcome<u64> {
        self.requests += 1;
        writeln!(self.input, "{} {request}", self.requests)
            .and_then(|()| self.input.flush())
            .map_err(|_| self.explain("the driver has ended"))?;
        Ok(self.requests)
    }

    pub fn wait(&mut self, request: u64, limit: Duration) -> Outcome<Answer> {
        let found = self.output.wait(limit, |lines| lines.answers.remove(&request));
        let line = found.map_err(|why| self.explain(why))?;
        Ok(parse_answer(&line).map_err(|error| self.explain(&error))?)
    }

    pub fn call(&mut self, request: &str, limit: Duration) -> Outcome<Answer> {
        let number = self.ask(request)?;
        self.wait(number, limit)
    }

    /// Whether the answer has arrived.
    pub fn is_answered(&self, request: u64) -> bool {
        self.output.lock().answers.contains_key(&request)
    }

    /// The first event for which `wanted` returns something.
    pub fn wait_event<T>(
        &self,
        limit: Duration,
        wanted: impl Fn(&Words) -> Option<T>,
    ) -> Outcome<T> {
        let found = self.output.wait(limit, |lines| {
            let words = lines.events.iter().filter_map(|line| event_words(line));
            words.into_iter().find_map(|words| wanted(&words))
        });
        Ok(found.map_err(|why| self.explain(&format!("no such event: {why}")))?)
    }

    /// Discards the events so far, because the next user of this process requests its own.
    pub fn forget_events(&self) {
        self.output.lock().events.clear();
    }

    pub fn signal(&self, signal: i32) {
        // SAFETY: no pointers; the child has not been waited for, so the id is still its own.
        unsafe { libc::kill(self.child.id() as i32, signal) };
    }

    /// An error message with the end of the driver's standard error.
    pub fn explain(&self, what: &str) -> String {
        format!("{what} (driver {}){}", self.driver.name, last_lines(&self.errors))
    }

    fn check_identity(&mut self) -> Outcome<()> {
        let greeting = self.output.wait(TIMEOUT, |lines| {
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
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Output {
    fn read(&self, stdout: ChildStdout) {
        for line in BufReader::new(stdout).lines().map_while(Result::ok) {
            let mut lines = self.lock();
            match line.split_once(' ').map(|(id, _)| id.parse()) {
                Some(Ok(id)) => drop(lines.answers.insert(id, line)),
                _ => lines.events.push(line),
            }
            self.more.notify_all();
        }
        self.lock().ended = true;
        self.more.notify_all();
    }

    fn wait<T>(
        &self,
        limit: Duration,
        mut found: impl FnMut(&mut Lines) -> Option<T>,
    ) -> Result<T, &'static str> {
        let deadline = Instant::now() + limit;
        let mut lines = self.lock();
        loop {
            if let Some(found) = found(&mut lines) {
                return Ok(found);
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if lines.ended {
                return Err("the driver has ended");
            }
            if left.is_zero() {
                return Err("nothing came in time");
            }
            lines = match self.more.wait_timeout(lines, left) {
                Ok((lines, _)) => lines,
                Err(poisoned) => poisoned.into_inner().0,
            };
        }
    }

    fn lock(&self) -> MutexGuard<'_, Lines> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A command that dies with the thread that starts it.
pub fn command(words: &[String]) -> Outcome<Command> {
    let (program, arguments) = words.split_first().ok_or("a driver's command is empty")?;
    let mut command = Command::new(program);
    command.args(arguments);
    // SAFETY: only an async-signal-safe call is made between fork and exec.
    unsafe {
        command.pre_exec(|| match libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL) {
            0 => Ok(()),
            _ => Err(std::io::Error::last_os_error()),
        });
    }
    Ok(command)
}

/// The tail of a driver's standard error, if any.
pub fn last_lines(errors: &Path) -> String {
    let text = std::fs::read(errors).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().collect();
    if lines.is_empty() {
        return String::new();
    }
    let last = &lines[lines.len().saturating_sub(LAST_LINES)..];
    format!("; its last words:\n      {}", last.join("\n      "))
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
