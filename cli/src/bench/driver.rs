//! Keeps a fixed number of proposals in flight at the leader, and measures the latency of each.

use std::fmt;
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex};
use std::time::{Duration, Instant};

use libraft::{Code, Group};

use super::histogram::Histogram;
use crate::result::CliResult;

#[derive(Clone, Copy, PartialEq)]
pub enum Mode {
    /// The completion of each proposal makes the next one. Neither the completions nor the state
    /// machine are quick: this is the path of a program that sets no option.
    Default,
    /// Like `Default`, but each proposal is a request for `evaluate`.
    Evaluate,
    /// Like `Default`, but both are quick, as in the remaining modes.
    Callback,
    /// One thread makes the proposals, and waits for each before the next.
    Thread,
    /// Like `Callback`, but with this many proposals in each call.
    Batch(usize),
}

#[derive(Clone)]
pub struct Load {
    pub bytes: usize,
    pub in_flight: usize,
    pub mode: Mode,
}

/// What the leader reports about a load.
pub struct Answer {
    proposals: f64,
    seconds: f64,
    pub p50_us: f64,
    pub p99_us: f64,
    pub p999_us: f64,
    /// How many proposals were refused with `Busy`.
    pub refused: f64,
}

impl Answer {
    pub fn per_second(&self) -> f64 {
        self.proposals / self.seconds
    }
}

/// How long the proposals in flight may take to complete after the end of the measurement.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Measures a load for `length`, once it is steady.
pub fn run(group: &Group, load: &Load, length: Duration) -> CliResult<Answer> {
    let run = BenchRun::new(group.clone(), load, MeasuredWindow::steady(load, length));
    run.drive()?;
    run.result(length)
}

/// Measures a load from its first proposal on. `wait` runs on another thread, and the load ends
/// when it returns. If the load fails, this returns without waiting for it.
pub fn sustain(
    group: &Group,
    load: &Load,
    wait: impl FnOnce() + Send + 'static,
) -> CliResult<Answer> {
    let run = BenchRun::new(group.clone(), load, MeasuredWindow::open());
    let ending = run.clone();
    std::thread::Builder::new().spawn(move || {
        wait();
        ending.lock().window.close(ending.started.elapsed());
        ending.over.store(true, Ordering::SeqCst);
        ending.idle.notify_all();
    })?;
    run.drive()?;
    let length = run.lock().window.end();
    run.result(length)
}

struct BenchRun {
    group: Group,
    payload: Vec<u8>,
    offsets: Vec<usize>,
    started: Instant,
    over: AtomicBool,
    /// The number of calls that have not completed yet.
    open: AtomicUsize,
    state: Mutex<RunState>,
    idle: Condvar,
    load: Load,
}

struct RunState {
    window: MeasuredWindow,
    histogram: Histogram,
    /// The number of proposals that were refused with `Busy`, also outside the window.
    refused: u64,
    failure: Option<String>,
}

impl BenchRun {
    fn new(group: Group, load: &Load, window: MeasuredWindow) -> Arc<BenchRun> {
        let count = match load.mode {
            Mode::Batch(count) => count,
            _ => 1,
        };
        let state = RunState { window, histogram: Histogram::default(), refused: 0, failure: None };
        Arc::new(BenchRun {
            group,
            payload: vec![0x5a; load.bytes * count],
            offsets: (0..=count).map(|position| position * load.bytes).collect(),
            started: Instant::now(),
            over: AtomicBool::new(false),
            open: AtomicUsize::new(0),
            state: Mutex::new(state),
            idle: Condvar::new(),
            load: load.clone(),
        })
    }

    /// Returns when the window has ended or the load has failed, and no call is in flight.
    fn drive(self: &Arc<BenchRun>) -> CliResult<()> {
        match self.load.mode {
            Mode::Thread => self.drive_by_thread(),
            Mode::Default | Mode::Evaluate | Mode::Callback | Mode::Batch(_) => {
                self.drive_by_callbacks()
            }
        }
    }

    fn drive_by_callbacks(self: &Arc<BenchRun>) -> CliResult<()> {
        let calls = match self.load.mode {
            Mode::Batch(count) => self.load.in_flight / count,
            _ => self.load.in_flight,
        };
        for _ in 0..calls {
            self.open.fetch_add(1, Ordering::SeqCst);
            self.propose(Instant::now());
        }
        let mut state = self.lock();
        while self.open.load(Ordering::SeqCst) > 0 {
            let deadline = state.window.end().saturating_add(TIMEOUT);
            let left = deadline.saturating_sub(self.started.elapsed());
            if left.is_zero() {
                return Err("the proposals did not complete in time".into());
            }
            state = match self.idle.wait_timeout(state, left) {
                Ok((state, _)) => state,
                Err(poisoned) => poisoned.into_inner().0,
            };
        }
        Ok(())
    }

    fn drive_by_thread(self: &Arc<BenchRun>) -> CliResult<()> {
        while !self.over.load(Ordering::Relaxed) {
            let begun = Instant::now();
            while let Err(error) = self.group.propose(&self.payload).wait() {
                if error.code != Code::Busy || begun.elapsed() > TIMEOUT {
                    return Err(error.into());
                }
                self.count_refusal(&error, 1);
                self.group.wait_for_room(TIMEOUT).wait()?;
            }
            self.record(begun, 1);
        }
        Ok(())
    }

    /// Makes a call. `begun` is earlier than now if the call was refused before.
    fn propose(self: &Arc<BenchRun>, begun: Instant) {
        let run = self.clone();
        let accepted = match self.load.mode {
            Mode::Batch(_) => self
                .group
                .propose_packed(&self.payload, &self.offsets)
                .on_complete_quick(move |results| {
                    let failed =
                        results.map_or_else(Some, |all| all.into_iter().find_map(Result::err));
                    run.completed(begun, failed);
                }),
            Mode::Default | Mode::Evaluate => self
                .group
                .propose(&self.payload)
                .on_complete(move |result| run.completed(begun, result.err())),
            Mode::Callback | Mode::Thread => self
                .group
                .propose(&self.payload)
                .on_complete_quick(move |result| run.completed(begun, result.err())),
        };
        if let Err(error) = accepted {
            self.completed(begun, Some(error));
        }
    }

    fn completed(self: &Arc<BenchRun>, begun: Instant, failed: Option<libraft::Error>) {
        let count = self.offsets.len() as u64 - 1;
        match failed {
            Some(error) if error.code == Code::Busy => {
                self.count_refusal(&error, count);
                if !self.over.load(Ordering::Relaxed) {
                    // The time spent waiting for room counts as latency.
                    let run = self.clone();
                    let room = self.group.wait_for_room(TIMEOUT);
                    match room.on_complete_quick(move |_| run.propose(begun)) {
                        Ok(()) => return,
                        Err(error) => self.fail(&error),
                    }
                }
            }
            Some(error) => self.fail(&error),
            None => self.record(begun, count),
        }
        if !self.over.load(Ordering::Relaxed) {
            return self.propose(Instant::now());
        }
        if self.open.fetch_sub(1, Ordering::SeqCst) == 1 {
            let _state = self.lock();
            self.idle.notify_all();
        }
    }

    fn count_refusal(&self, error: &libraft::Error, count: u64) {
        let mut state = self.lock();
        if state.refused == 0 {
            eprintln!("raftctl: the first refusal, after {:.1?}: {error}", self.started.elapsed());
        }
        state.refused += count;
    }

    fn fail(&self, error: &libraft::Error) {
        self.over.store(true, Ordering::SeqCst);
        self.lock().failure.get_or_insert(error.to_string());
    }

    fn record(&self, begun: Instant, count: u64) {
        let now = Instant::now();
        let mut state = self.lock();
        match state.window.place(now - self.started, count) {
            WindowPosition::Before => {}
            WindowPosition::Within => {
                let nanoseconds = (now - begun).as_nanos() as u64;
                for _ in 0..count {
                    state.histogram.record(nanoseconds);
                }
            }
            WindowPosition::Behind => self.over.store(true, Ordering::Relaxed),
        }
    }

    fn result(&self, length: Duration) -> CliResult<Answer> {
        let state = self.lock();
        if let Some(failure) = &state.failure {
            return Err(failure.clone().into());
        }
        Ok(Answer {
            proposals: state.histogram.total() as f64,
            seconds: length.as_secs_f64(),
            p50_us: state.histogram.quantile_us(0.5),
            p99_us: state.histogram.quantile_us(0.99),
            p999_us: state.histogram.quantile_us(0.999),
            refused: state.refused as f64,
        })
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, RunState> {
        self.state.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

/// The time window that is measured.
struct MeasuredWindow {
    earliest: Duration,
    length: Duration,
    /// How many more proposals must complete before the window begins.
    missing: u64,
    begin: Option<Duration>,
}

#[derive(Debug, PartialEq)]
enum WindowPosition {
    Before,
    Within,
    Behind,
}

impl MeasuredWindow {
    /// A window that begins when the load is steady.
    ///
    /// At the start all calls in flight are made at once, and that burst must not be measured. So
    /// the window begins only when twice that many proposals have completed: those of the second
    /// half were issued by completions. It also never begins before a quarter of its length has
    /// passed.
    fn steady(load: &Load, length: Duration) -> MeasuredWindow {
        MeasuredWindow {
            earliest: length / 4,
            length,
            missing: 2 * load.in_flight as u64,
            begin: None,
        }
    }

    /// A window that begins at once, and lasts until it is closed.
    fn open() -> MeasuredWindow {
        let start = Duration::ZERO;
        MeasuredWindow { earliest: start, length: Duration::MAX, missing: 0, begin: Some(start) }
    }

    /// Ends a window from `open`.
    fn close(&mut self, at: Duration) {
        self.length = at;
    }

    /// When the window ends; as long as it has not begun, the earliest possible end.
    fn end(&self) -> Duration {
        self.begin.unwrap_or(self.earliest) + self.length
    }

    /// Counts `count` proposals that completed at this time. Returns whether that was before,
    /// within or after the window.
    fn place(&mut self, at: Duration, count: u64) -> WindowPosition {
        match self.begin {
            Some(begin) if at >= begin + self.length => WindowPosition::Behind,
            Some(_) => WindowPosition::Within,
            None => {
                self.missing = self.missing.saturating_sub(count);
                if self.missing == 0 && at >= self.earliest {
                    self.begin = Some(at);
                }
                WindowPosition::Before
            }
        }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Answer { proposals, seconds, p50_us, p99_us, p999_us, refused } = self;
        write!(f, "{proposals} {seconds} {p50_us} {p99_us} {p999_us} {refused}")
    }
}

impl FromStr for Answer {
    type Err = String;

    /// Ignores further numbers, which a later version may add.
    fn from_str(line: &str) -> Result<Answer, String> {
        let numbers: Result<Vec<f64>, _> = line.split(' ').map(str::parse).collect();
        match numbers.as_deref() {
            Ok(&[proposals, seconds, p50_us, p99_us, p999_us, refused, ..]) => {
                Ok(Answer { proposals, seconds, p50_us, p99_us, p999_us, refused })
            }
            _ => Err(format!("the leader answered '{line}'")),
        }
    }
}

/// The form of a load in the commands of a member.
impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.bytes, self.in_flight, self.mode)
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Mode::Default => f.write_str("default"),
            Mode::Evaluate => f.write_str("evaluate"),
            Mode::Callback => f.write_str("callback"),
            Mode::Thread => f.write_str("thread"),
            Mode::Batch(count) => write!(f, "batch-{count}"),
        }
    }
}

impl FromStr for Mode {
    type Err = String;

    fn from_str(name: &str) -> Result<Mode, String> {
        match name {
            "default" => Ok(Mode::Default),
            "evaluate" => Ok(Mode::Evaluate),
            "callback" => Ok(Mode::Callback),
            "thread" => Ok(Mode::Thread),
            _ => name
                .strip_prefix("batch-")
                .and_then(|count| count.parse().ok())
                .map(Mode::Batch)
                .ok_or_else(|| format!("{name} is not a way to propose")),
        }
    }
}

#[cfg(test)]
mod tests {
    use libraft::{GroupOptions, InitialMember, Node, NodeOptions};

    use super::*;
    use crate::bench::folder::Folder;
    use crate::bench::member::Counter;

    #[test]
    fn a_refusal_is_counted_although_the_call_is_repeated() {
        let parent = std::env::current_exe().unwrap().with_file_name("bench-refusals");
        let folder = Folder::create(&parent).unwrap();
        let directory = folder.path().join("node");
        let options =
            NodeOptions { cluster: "bench".into(), node_id: 1, directory, ..Default::default() };
        let node = Node::open(options).unwrap();
        // The second member never answers, so the first proposal stays pending.
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let initial_members = vec![
            InitialMember { node_id: 1, address: node.status().unwrap().address },
            InitialMember { node_id: 2, address: silent.local_addr().unwrap().to_string() },
        ];
        let options = GroupOptions {
            group_id: 1,
            initial_members,
            pending_count_max: 4,
            proposal_timeout_ms: 3_600_000,
            ..Default::default()
        };
        let group = node.start_group(options, Counter::default()).unwrap();
        let load = Load { bytes: 1, in_flight: 8, mode: Mode::Batch(4) };
        let run = BenchRun::new(group, &load, MeasuredWindow::open());
        run.propose(Instant::now());
        assert_eq!(run.result(Duration::ZERO).unwrap().refused, 0.0);
        run.propose(Instant::now());
        assert_eq!(run.result(Duration::ZERO).unwrap().refused, 4.0);
        node.close().wait().unwrap();
    }

    #[test]
    fn the_window_begins_when_all_that_was_made_at_once_has_been_followed_by_as_many() {
        let load = Load { bytes: 1, in_flight: 128, mode: Mode::Batch(64) };
        let mut window = MeasuredWindow::steady(&load, Duration::from_secs(1));
        let ms = Duration::from_millis;
        for at in [500, 510, 900, 910] {
            assert_eq!(window.place(ms(at), 64), WindowPosition::Before);
        }
        assert_eq!(window.place(ms(911), 64), WindowPosition::Within);
        assert_eq!(window.end(), ms(1910));
        assert_eq!(window.place(ms(1909), 64), WindowPosition::Within);
        assert_eq!(window.place(ms(1910), 64), WindowPosition::Behind);
    }

    #[test]
    fn the_window_does_not_begin_before_a_quarter_of_its_length() {
        let load = Load { bytes: 1, in_flight: 1, mode: Mode::Callback };
        let mut window = MeasuredWindow::steady(&load, Duration::from_secs(1));
        let ms = Duration::from_millis;
        for at in 0..=250 {
            assert_eq!(window.place(ms(at), 1), WindowPosition::Before);
        }
        assert_eq!(window.place(ms(251), 1), WindowPosition::Within);
    }
}
