//! One batch on the leader: which steps the class runs, and what becomes of their changes.
//!
//! The class first prepares the state, if it has not written it yet. The timers that are due
//! follow, and then the requests. A step's changes stay only if it returns.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use libraft::Bytes;
use libraft::machine::{Batch, EntryResult, Refusal};

use super::class::{Rename, StoredClass};
use super::draft::{Draft, Savepoint};
use super::state::Change;

/// A batch takes no further step once its effect and results have this size. A larger effect goes
/// in parts of this size.
pub(super) const PART_BYTES: usize = 512 << 10;
/// Nor does it after this time, so that the callers of its first steps get their answers.
const DURATION_MAX: Duration = Duration::from_millis(100);
/// A timer whose command has not run is due again after this time.
const POSTPONEMENT_MS: u64 = 10_000;
/// Begins the request that moves the clock. The milliseconds follow.
const ADVANCE_CLOCK: &str = "advance the clock by ";

static ALLOWS_TEST_CLOCK: AtomicBool = AtomicBool::new(false);

/// From now on, a request may move the clock of the objects that this process leads.
pub fn allow_test_clock() {
    ALLOWS_TEST_CLOCK.store(true, Ordering::Relaxed);
}

/// What the class is to do next, on the draft. `index` and `time_ms` are its context.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Store the object if the state has not begun. Give the attributes that it `lacks` their
    /// initial values, unless they have a value. Then run the migrations after `version`.
    Prepare { index: u64, time_ms: u64, lacks: Vec<String>, version: u64 },
    /// Run a command or a query. A timer has no caller, so log its exception.
    Call { index: u64, time_ms: u64, data: Bytes, is_timer: bool },
}

/// How a step has ended.
#[derive(Debug)]
pub enum Outcome {
    /// A command or a preparation has returned this result. Its changes stay.
    Returned(Bytes),
    /// A command has raised, with this result.
    Raised(Bytes),
    /// A query has this result.
    Queried(Bytes),
    /// The class lacks the call's method or a class that the state holds, or the preparation has
    /// failed, for this reason.
    Refused(String),
    /// A command waits for a change of the records.
    NotYet,
}

enum Running {
    Preparation(StoredClass, Rename),
    Timer { number: u64, call: Bytes },
    Request,
}

/// The preparation that a batch begins with.
pub(super) struct Preparation {
    pub lacks: Vec<String>,
    pub version: u64,
    pub class: StoredClass,
    pub rename: Rename,
}

pub(super) struct BatchRun {
    pub batch: Batch,
    pub draft: Draft,
    pub results: Vec<EntryResult>,
    /// Why the class cannot run commands, if it cannot.
    pub refusal: Option<String>,
    /// The number of a timer that the class cannot run, and why.
    pub refused_timer: Option<(u64, Arc<str>)>,
    preparation: Option<Preparation>,
    running: Option<(Running, Savepoint)>,
    result_bytes: usize,
    began: Instant,
    /// Timers with higher numbers are of this batch. They wait for the next, so each batch ends.
    last_timer: u64,
    has_moved_clock: bool,
    /// Whether the batch needs an effect, even if it has changed nothing else.
    must_store_counters: bool,
}

impl BatchRun {
    pub fn new(batch: Batch, draft: Draft, preparation: Option<Preparation>) -> BatchRun {
        BatchRun {
            results: Vec::with_capacity(batch.requests.len()),
            last_timer: draft.state.counters.number,
            batch,
            draft,
            refusal: None,
            refused_timer: None,
            preparation,
            running: None,
            result_bytes: 0,
            began: Instant::now(),
            has_moved_clock: false,
            must_store_counters: false,
        }
    }

    fn time_ms(&self) -> u64 {
        self.batch.time_ms.saturating_add(self.draft.state.counters.clock_offset_ms)
    }

    fn has_room(&self) -> bool {
        self.draft.effect.len() + self.result_bytes < PART_BYTES
            && self.began.elapsed() < DURATION_MAX
    }

    /// `None` at the end of the batch, which always answers its first request.
    pub fn next_step(&mut self) -> Option<Step> {
        assert!(self.running.is_none(), "a step ends before the next begins");
        if let Some(Preparation { lacks, version, class, rename }) = self.preparation.take() {
            let (index, time_ms) = self.begin(Running::Preparation(class, rename));
            return Some(Step::Prepare { index, time_ms, lacks, version });
        }
        loop {
            if let Some((number, call)) = self.due_timer() {
                self.draft.cancel(number);
                let (index, time_ms) = self.begin(Running::Timer { number, call: call.clone() });
                return Some(Step::Call { index, time_ms, data: call, is_timer: true });
            }
            if !self.results.is_empty() && !self.has_room() {
                return None;
            }
            let data = self.batch.requests.get(self.results.len())?.clone();
            if let Some(why) = &self.refusal {
                self.results.push(Err(Refusal::new(why)));
            } else if data.is_empty() || self.advance_clock(&data) {
                // `apply` sets the alarm again.
                self.must_store_counters = true;
                self.results.push(Ok(Bytes::new()));
            } else {
                let (index, time_ms) = self.begin(Running::Request);
                return Some(Step::Call { index, time_ms, data, is_timer: false });
            }
        }
    }

    fn due_timer(&self) -> Option<(u64, Bytes)> {
        let (&(time_ms, number), call) = self.draft.state.timers.first()?;
        let is_due = time_ms <= self.time_ms() && number <= self.last_timer;
        let may_run = || self.refusal.is_none() && (self.has_moved_clock || self.has_room());
        (is_due && may_run()).then(|| (number, call.clone()))
    }

    /// Returns whether the request was one to do so.
    fn advance_clock(&mut self, data: &[u8]) -> bool {
        let by_ms = |digits| str::from_utf8(digits).ok()?.parse::<u64>().ok();
        let Some(by_ms) = data.strip_prefix(ADVANCE_CLOCK.as_bytes()).and_then(by_ms) else {
            return false;
        };
        if ALLOWS_TEST_CLOCK.load(Ordering::Relaxed) {
            let counters = &mut self.draft.state.counters;
            counters.clock_offset_ms = counters.clock_offset_ms.saturating_add(by_ms);
            self.last_timer = counters.number;
            self.has_moved_clock = true;
        }
        self.has_moved_clock
    }

    /// Returns the index and the time of the step.
    fn begin(&mut self, running: Running) -> (u64, u64) {
        let index = self.draft.take_number(self.batch.index);
        self.running = Some((running, self.draft.savepoint()));
        (index, self.time_ms())
    }

    pub fn end_step(&mut self, mut outcome: Outcome) {
        let (mut running, savepoint) = self.running.take().expect("a step has begun");
        if let (Running::Preparation(_, rename), Outcome::Returned(_)) = (&mut running, &outcome) {
            // The migrations may have been for another change.
            rename.lost.retain(|name| self.draft.state.has_attribute(name));
            outcome = rename.refusal().map_or(outcome, Outcome::Refused);
        }
        if let (Running::Timer { number, .. }, Outcome::Refused(why)) = (&running, &outcome) {
            self.refused_timer = Some((*number, why.as_str().into()));
        }
        match outcome {
            Outcome::Returned(_) => self.draft.keep(),
            _ => self.draft.roll_back(savepoint),
        }
        self.must_store_counters |= matches!(outcome, Outcome::Returned(_) | Outcome::Raised(_));
        match (running, outcome) {
            (Running::Preparation(..), Outcome::Refused(why)) => self.refusal = Some(why),
            (Running::Preparation(mut stored, _), _) => {
                let state = &self.draft.state;
                if state.class.as_ref().is_some_and(|it| it.class.version < stored.class.version) {
                    // A later class may bring back a name that a migration has deleted.
                    let StoredClass { class, initialised } = &mut stored;
                    initialised
                        .retain(|it| class.attributes.contains(it) || state.has_attribute(it));
                }
                self.draft.change(Change::Class(stored));
            }
            (Running::Timer { number, call }, Outcome::Refused(_) | Outcome::NotYet) => {
                let time_ms = self.time_ms().saturating_add(POSTPONEMENT_MS);
                self.draft.change(Change::Schedule { number, time_ms, call });
            }
            (Running::Timer { .. }, _) => {}
            (Running::Request, Outcome::Refused(why)) => self.results.push(Err(Refusal::new(why))),
            (Running::Request, Outcome::NotYet) => {
                let revision = self.draft.state.counters.revision;
                self.results.push(Err(Refusal::new(format!("not yet, at revision {revision}"))));
            }
            (
                Running::Request,
                Outcome::Returned(result) | Outcome::Raised(result) | Outcome::Queried(result),
            ) => {
                self.result_bytes += result.len();
                self.results.push(Ok(result));
            }
        }
    }

    /// Takes the effect, after the last step.
    pub fn take_effect(&mut self) -> Bytes {
        let draft = &mut self.draft;
        if self.must_store_counters || !draft.effect.is_empty() {
            draft.state.counters.revision += u64::from(draft.has_changed_records);
            draft.change(Change::Counters(draft.state.counters));
        }
        std::mem::take(&mut draft.effect).into()
    }
}
