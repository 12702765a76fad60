//! The core's rule for repeating a call, for the calls that Python makes in several steps.

use std::time::{Duration, Instant};

use libraft::internals::lock::Mutex;
use libraft::internals::{Attempts, CallKind, RetryScope};
use libraft::{Code, Error, Outcome};
use pyo3::prelude::*;

#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeAttempts(Mutex<Attempts>);

#[pymethods]
impl NativeAttempts {
    #[new]
    fn new(is_idempotent: bool, timeout_s: f64) -> NativeAttempts {
        let kind = if is_idempotent { CallKind::Repeatable } else { CallKind::Once };
        let timeout = Duration::try_from_secs_f64(timeout_s.max(0.0)).unwrap_or(Duration::MAX);
        let attempts = Attempts::new(kind, RetryScope::Shortages, Instant::now(), timeout);
        NativeAttempts(Mutex::new(attempts))
    }

    /// The seconds until the next attempt; `None` if there is none.
    fn pause_after(&self, code: i32, outcome: &str) -> Option<f64> {
        let outcome = match outcome {
            "applied" => Outcome::Applied,
            "rejected" => Outcome::Rejected,
            _ => Outcome::Unknown,
        };
        let mut error = Error::rejected(Code::from_number(code)?, "");
        error.outcome = outcome;
        self.0.lock().pause_after(Instant::now(), error).ok().map(|pause| pause.as_secs_f64())
    }

    fn may_have_effect(&self) -> bool {
        self.0.lock().may_have_effect()
    }
}
