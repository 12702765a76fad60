//! Timers that belong to no node, since a call such as `close` outlasts those of its node. Their
//! thread exists only while one is set.

use std::collections::BTreeMap;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::Instant;

use super::system::spawn::spawn;
use crate::os::lock::{Condvar, Mutex};
use crate::os::process::SignalMask;
use crate::os::process_local::ProcessLocal;
use crate::types::error::Result;

static ALARMS: ProcessLocal<(Mutex<Alarms>, Condvar)> = ProcessLocal::new();

#[derive(Default)]
struct Alarms {
    actions: BTreeMap<(Instant, u64), Box<dyn FnOnce() + Send>>,
    last_number: u64,
    has_thread: bool,
}

/// Dropping it cancels its action.
pub(crate) struct Alarm((Instant, u64));

impl Alarm {
    /// **Errors**: `ResourceExhausted`.
    pub(crate) fn set(at: Instant, action: Box<dyn FnOnce() + Send>) -> Result<Alarm> {
        let (alarms, changed) = ALARMS.get();
        let mut alarms = alarms.lock();
        if !alarms.has_thread {
            spawn("libraft-alarm", SignalMask::current(), run)?;
            alarms.has_thread = true;
        }
        alarms.last_number += 1;
        let key = (at, alarms.last_number);
        alarms.actions.insert(key, action);
        changed.notify_one();
        Ok(Alarm(key))
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        let (alarms, changed) = ALARMS.get();
        let action = alarms.lock().actions.remove(&self.0);
        changed.notify_one();
        drop(action);
    }
}

fn run() {
    let (lock, changed) = ALARMS.get();
    let mut alarms = lock.lock();
    while let Some(first) = alarms.actions.first_entry() {
        let left = first.key().0.saturating_duration_since(Instant::now());
        if !left.is_zero() {
            alarms = changed.wait_timeout(alarms, left);
            continue;
        }
        let action = first.remove();
        drop(alarms);
        if catch_unwind(AssertUnwindSafe(action)).is_err() {
            tracing::error!("a completion callback panicked");
        }
        alarms = lock.lock();
    }
    alarms.has_thread = false;
}
