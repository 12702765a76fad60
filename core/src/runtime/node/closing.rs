//! The progress of `close`, and those who wait for it.

use std::thread::JoinHandle;

use super::super::calls::completions::Delivered;
use super::super::calls::Done;
use crate::os::lock::{Condvar, Mutex};
use crate::types::error::Result;

#[derive(Default)]
pub(crate) struct Closing {
    end: Mutex<End>,
    ended: Condvar,
}

#[derive(Default)]
struct End {
    begun: bool,
    result: Option<Result<()>>,
    waiting: Vec<Done>,
    worker: Option<JoinHandle<()>>,
}

impl Closing {
    pub(in crate::runtime) fn set_worker(&self, worker: JoinHandle<()>) {
        self.end.lock().worker = Some(worker);
    }

    /// No call will wait for the worker thread.
    pub(super) fn detach_worker(&self) {
        drop(self.end.lock().worker.take());
    }

    /// Returns whether this is the first call.
    pub(super) fn begin(&self) -> bool {
        !std::mem::replace(&mut self.end.lock().begun, true)
    }

    pub(super) fn has_begun(&self) -> bool {
        self.end.lock().begun
    }

    /// Blocks until the node is closed.
    pub(crate) fn wait_closed(&self) -> Result<()> {
        let mut end = self.end.lock();
        while end.result.is_none() {
            end = self.ended.wait(end);
        }
        let result = end.result.clone().unwrap_or(Ok(()));
        let worker = end.worker.take();
        drop(end);
        if let Some(worker) = worker {
            // The thread has nothing left to do but return. Its panics are caught inside.
            let _ = worker.join();
        }
        result
    }

    /// Calls `done` once the node is closed, which may be immediately.
    pub(crate) fn when_closed(&self, done: Done) {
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
        self.ended.notify_all();
        for done in waiting {
            let result = result.clone();
            Delivered::Run(Box::new(move || done(result))).call();
        }
    }
}
