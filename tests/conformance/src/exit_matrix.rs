//! The exit matrix: however a program exits, it does so with the documented code and in
//! time, and nothing that was acknowledged is lost. See PROTOCOL.md for the cases,
//! `exit-codes.txt` for the codes.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use libraft_conformance::words::unhex;
use libraft_rig::{Process, log_tail};

use crate::Outcome;
use crate::driver::Driver;
use crate::process::command;
use crate::reopen::reopen;
use crate::table::Table;

/// How long a case may take until it prints `ending`.
const START_LIMIT: Duration = Duration::from_secs(120);
/// How many proposals a case acknowledges before it is killed.
const BEFORE_KILL: usize = 130;
/// The cell of a case that is killed by SIGKILL.
const KILLED: &str = "killed";

pub struct ExitMatrix {
    pub drivers: Vec<Driver>,
    /// The code of each case and language.
    pub codes: Table,
    /// The cases to run; empty for all.
    pub only: Vec<String>,
    pub repetitions: usize,
    /// The time limit from `ending` until the process has exited.
    pub limit: Duration,
    pub jobs: usize,
    pub folder: PathBuf,
}

#[derive(Clone)]
struct Run {
    driver: Driver,
    case: String,
    code: String,
    repetition: usize,
}

/// What one run printed before it ended.
#[derive(Default)]
struct Printed {
    acknowledged: Vec<u64>,
    failed: Option<(String, String)>,
    closed: Option<String>,
    child: Option<String>,
}

impl ExitMatrix {
    /// Runs all cases. Returns how many ended as documented, and how many did not.
    pub fn run(&self) -> (usize, usize) {
        let runs = self.runs();
        let queue = Mutex::new(runs.iter().cloned().collect::<VecDeque<Run>>());
        let results = Mutex::new(Vec::new());
        std::thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope.spawn(|| {
                    loop {
                        let Some(run) = lock(&queue).pop_front() else { return };
                        let result = self.run_once(&run).map_err(|error| error.to_string());
                        lock(&results).push((run, result));
                    }
                });
            }
        });
        let results = results.into_inner().unwrap_or_else(PoisonError::into_inner);
        self.print(&results)
    }

    fn runs(&self) -> Vec<Run> {
        let mut runs = Vec::new();
        for driver in &self.drivers {
            for case in self.codes.rows() {
                let code = self.codes.get(case, &driver.name);
                if code == "-" || !self.only.is_empty() && !self.only.contains(case) {
                    continue;
                }
                for repetition in 1..=self.repetitions {
                    let driver = driver.clone();
                    let case = case.clone();
                    let code = code.to_string();
                    runs.push(Run { driver, case, code, repetition });
                }
            }
        }
        runs
    }

    fn print(&self, results: &[(Run, Result<Duration, String>)]) -> (usize, usize) {
        let mut table = Table::default();
        let mut slowest = (Duration::ZERO, String::new());
        for driver in &self.drivers {
            for case in self.codes.rows() {
                let of_case = results
                    .iter()
                    .filter(|(run, _)| run.driver.name == driver.name && run.case == *case);
                let of_case: Vec<_> = of_case.collect();
                let good = of_case.iter().filter(|(_, result)| result.is_ok()).count();
                if !of_case.is_empty() {
                    table.set(case, &driver.name, &format!("{good}/{}", of_case.len()));
                }
            }
        }
        for (run, result) in results {
            match result {
                Ok(took) if *took > slowest.0 => {
                    slowest = (*took, format!("{}, {}", run.driver.name, run.case));
                }
                Ok(_) => {}
                Err(error) => println!(
                    "FAILED  {} {} (repetition {}): {error}",
                    run.driver.name, run.case, run.repetition
                ),
            }
        }
        println!("\n{}", table.to_text());
        println!("the slowest end took {:.2} s ({})", slowest.0.as_secs_f64(), slowest.1);
        let passed = results.iter().filter(|(_, result)| result.is_ok()).count();
        (passed, results.len() - passed)
    }

    /// Runs one case; returns how long it took to exit.
    fn run_once(&self, run: &Run) -> Outcome<Duration> {
        let name = format!("{}-{}-{}", run.driver.name, run.case, run.repetition);
        let directory = self.folder.join(&name);
        let errors = self.folder.join(format!("{name}.stderr"));
        std::fs::create_dir_all(&directory)?;
        let mut words = run.driver.command.clone();
        words.extend(["exit".to_string(), run.case.clone(), directory.display().to_string()]);
        let mut command = command(&words)?;
        let log = std::fs::File::create(&errors)?;
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log);
        let mut child = Process::spawn(command)?;
        let explain = |what: String| format!("{what}{}", log_tail(&errors));
        let (printed, took, status) =
            self.watch(run, &mut child).map_err(|error| explain(error.to_string()))?;
        check_status(run, status).map_err(&explain)?;
        check_words(run, &printed).map_err(&explain)?;
        check_directory(&directory, &printed.acknowledged)
            .map_err(|error| explain(error.to_string()))?;
        std::fs::remove_dir_all(&directory)?;
        std::fs::remove_file(&errors)?;
        Ok(took)
    }

    /// Reads the output until the process has exited.
    fn watch(&self, run: &Run, child: &mut Process) -> Outcome<(Printed, Duration, ExitStatus)> {
        let mut printed = Printed::default();
        let mut ending = None;
        let begun = Instant::now();
        loop {
            let deadline =
                ending.map_or(begun + START_LIMIT, |ending: Instant| ending + self.limit);
            let line = child.read_line(deadline.saturating_duration_since(Instant::now()));
            match line.as_deref() {
                Ok("ending") => ending = Some(Instant::now()),
                Ok(line) => printed.add(line)?,
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => break,
                Err(_) => {
                    return Err(match ending {
                        Some(_) => format!("it did not end within {:?}", self.limit).into(),
                        None => "it did not come to its end".into(),
                    });
                }
            }
            if run.code == KILLED && printed.acknowledged.len() == BEFORE_KILL {
                ending = Some(Instant::now());
                child.signal(libc::SIGKILL);
            }
        }
        let Some(ending) = ending else {
            let status = child.wait(self.limit).ok_or("it closed its output before its time")?;
            return Err(format!("it ended before its time: {status}").into());
        };
        // Its output is closed; the process itself may take a little longer.
        match child.wait(self.limit.saturating_sub(ending.elapsed())) {
            Some(status) => Ok((printed, ending.elapsed(), status)),
            None => Err(format!("it did not end within {:?}", self.limit).into()),
        }
    }
}

impl Printed {
    fn add(&mut self, line: &str) -> Result<(), String> {
        let words: Vec<&str> = line.split(' ').collect();
        match words[..] {
            ["acknowledged", count] => {
                self.acknowledged.push(count.parse().map_err(|_| format!("it said '{line}'"))?);
            }
            ["failed", code, message] => {
                let message = unhex(message)?;
                let message = String::from_utf8_lossy(&message).into_owned();
                self.failed = Some((code.to_string(), message));
            }
            ["closed", code] => self.closed = Some(code.to_string()),
            ["child", ..] => self.child = Some(line.to_string()),
            _ => return Err(format!("it said '{line}'")),
        }
        Ok(())
    }
}

fn check_status(run: &Run, status: ExitStatus) -> Result<(), String> {
    let ended = match (status.code(), status.signal()) {
        (_, Some(libc::SIGKILL)) => KILLED.to_string(),
        (_, Some(signal)) => format!("signal {signal}"),
        (Some(code), None) => code.to_string(),
        _ => status.to_string(),
    };
    if ended != run.code {
        return Err(format!("it ended with {ended}, and {} is documented", run.code));
    }
    Ok(())
}

/// Checks what the cases with a failure have printed.
fn check_words(run: &Run, printed: &Printed) -> Result<(), String> {
    let failed = match run.case.as_str() {
        "apply_error" => Some(("APPLY_FAILED", "planned failure of apply")),
        "save_error" => Some(("SAVE_FAILED", "planned failure of save")),
        "restore_error" => Some(("RESTORE_FAILED", "planned failure of restore")),
        _ => None,
    };
    if let Some((code, message)) = failed {
        let (found, text) = printed.failed.as_ref().ok_or("it said nothing of a failure")?;
        if found != code || !text.contains(message) || !text.contains(&run.driver.trace) {
            return Err(format!("the failure was {found}: {text}"));
        }
        // A failed save stops nothing. The other failures may be reported once more by close.
        let closed = printed.closed.as_deref().unwrap_or("nothing");
        if closed != "OK" && (closed != code || run.case == "save_error") {
            return Err(format!("close said {closed}"));
        }
    }
    if run.case == "close_in_callback" {
        let code = printed.failed.as_ref().map(|(code, _)| code.as_str());
        if !matches!(code, Some("WOULD_DEADLOCK" | "OK")) {
            return Err(format!("close inside of apply said {code:?}"));
        }
    }
    if run.case == "fork" && printed.child.as_deref() != Some("child FORKED FORKED FORKED") {
        return Err(format!("the child said {:?}", printed.child));
    }
    Ok(())
}

/// Checks that each number was acknowledged once, and that the directory holds all of them.
fn check_directory(directory: &Path, acknowledged: &[u64]) -> Outcome<()> {
    let mut numbers = acknowledged.to_vec();
    numbers.sort_unstable();
    if numbers.len() < 100 || numbers.windows(2).any(|pair| pair[0] == pair[1]) {
        return Err(format!("acknowledged were {numbers:?}").into());
    }
    let ledger = reopen(directory)?;
    let last = numbers.last().copied().unwrap_or_default();
    let value = ledger.items.get(&b"k"[..]).map(|value| String::from_utf8_lossy(value));
    let value: u64 = value.and_then(|value| value.parse().ok()).ok_or("the last value is lost")?;
    // The values are counted from 1, so the last one shows that none is missing and none was
    // applied twice. One proposal that belongs to the case itself may have no such value.
    if value < last || !(value..=value + 1).contains(&ledger.count) {
        return Err(format!(
            "{last} were acknowledged, and the directory holds {} with the last one {value}",
            ledger.count
        )
        .into());
    }
    Ok(())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
