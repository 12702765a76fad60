//! The progress of `close`, and those who wait for it.

use std::thread::JoinHandle;

use crate::os::lock::Mutex;
use crate::runtime::calls::DoneCallback;
use crate::runtime::calls::completions::Invocation;
use crate::types::error::Result;

#[derive(Default)]
pub(crate) struct Closing {
    end: Mutex<CloseState>,
    worker: Mutex<Option<JoinHandle<()>>>,
}

#[derive(Default)]
struct CloseState {
    begun: bool,
    result: Option<Result<()>>,
    waiting: Vec<DoneCallback>,
    /// Until then, `result` is that of a close that has given up on the disk or on a callback.
    is_worker_done: bool,
}

impl Closing {
    pub(in crate::runtime) fn set_worker(&self, worker: JoinHandle<()>) {
        *self.worker.lock() = Some(worker);
    }

    /// The worker thread only has to call `finish`.
    pub(super) fn set_worker_done(&self) {
        self.end.lock().is_worker_done = true;
    }

    /// Returns whether this is the first call.
    pub(super) fn begin(&self) -> bool {
        !std::mem::replace(&mut self.end.lock().begun, true)
    }

    pub(super) fn has_begun(&self) -> bool {
        self.end.lock().begun
    }

    /// Joins the worker thread, unless it still waits for the disk or for a callback.
    pub(crate) fn join_if_done(&self) {
        if self.end.lock().is_worker_done {
            self.join();
        }
    }

    /// Blocks until the worker thread has exited. No callback runs after that.
    pub(crate) fn join(&self) {
        // Held meanwhile, so that a second caller waits too.
        let mut worker = self.worker.lock();
        if let Some(worker) = worker.take() {
            // Its panics are caught inside.
            let _ = worker.join();
        }
    }

    /// Calls `done` once the node is closed, which may be immediately.
    pub(crate) fn when_closed(&self, done: DoneCallback) {
        let mut end = self.end.lock();
        match end.result.clone() {
            Some(result) => {
                drop(end);
                done(result);
            }
            None => end.waiting.push(done),
        }
    }

    pub(super) fn finish(&self, result: Result<()>) {
        let mut end = self.end.lock();
        end.result = Some(result.clone());
        let waiting = std::mem::take(&mut end.waiting);
        drop(end);
        for done in waiting {
            let result = result.clone();
            Invocation::Run(Box::new(move || done(result))).call();
        }
    }
}
