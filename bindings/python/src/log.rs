//! Passes the library's log records to Python's `logging`.
//!
//! The threads that log must not wait for the interpreter. So they put their records into a queue,
//! and one thread of the binding passes them on.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver};
use std::time::Instant;

use libraft::internals::lock::Mutex;
use libraft::internals::os::process::{SignalMask, with_signals_blocked};
use libraft::internals::os::thread::{self, STACK_BYTES_MIN};
use libraft::internals::process_local::ProcessLocal;
use libraft::logging::{LogLevel, LogRecord};
use libraft_shared::LogQueue;
use pyo3::prelude::*;

use crate::interpreter;

static STATE: ProcessLocal<Mutex<State>> = ProcessLocal::new();

#[derive(Default)]
enum State {
    #[default]
    NotStarted,
    /// The channel disconnects when the thread ends.
    Running(Arc<LogQueue>, Receiver<()>),
    Finished,
}

/// Starts to receive log records. Later calls do nothing.
pub fn start() {
    let mut state = STATE.get().lock();
    if !matches!(*state, State::NotStarted) {
        return;
    }
    let queue = LogQueue::new(());
    let (running, ended) = mpsc::channel();
    let records = queue.clone();
    let mask = SignalMask::current();
    let deliver = move || {
        // The program's log handlers run here.
        mask.adopt();
        let _running = running;
        while records.wait() {
            let taken = records.take();
            interpreter::attach(|py| {
                for record in taken.iter() {
                    emit(py, record);
                }
            });
        }
    };
    let thread = thread::builder("libraft-log", STACK_BYTES_MIN);
    // If there is no memory for the thread, there is no log. The node works anyway.
    if with_signals_blocked(|| thread.spawn(deliver)).is_err() {
        return;
    }
    // `logging` filters the records itself, and its levels may change at any time. So ask for all
    // levels down to Debug. Finer levels are for developers of the library.
    let _ = queue.set_level(LogLevel::Debug);
    *state = State::Running(queue, ended);
}

/// Passes on the remaining records, and ends the thread.
pub fn finish(deadline: Instant) {
    let state = std::mem::replace(&mut *STATE.get().lock(), State::Finished);
    if let State::Running(queue, ended) = state {
        queue.close();
        // A log handler of the program that blocks must not keep the process alive.
        let _ = ended.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}

fn emit(py: Python<'_>, record: &LogRecord) {
    let arguments = (record.level as i32, record.target, record.line, &record.message);
    let emitted = imported!(py, "libraft._log", "emit").and_then(|emit| emit.call1(arguments));
    if let Err(error) = emitted {
        error.write_unraisable(py, None);
    }
}
