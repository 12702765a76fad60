//! A request to save the old state of an on-disk state machine before a snapshot arrives.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

use super::super::system::Signal;
use crate::os::lock::Mutex;

/// The request. Dropping it signals completion, whether it succeeded or not.
pub(crate) struct SavingState(Arc<SavingStatus>);

/// The status that the requesting thread waits on.
#[derive(Default)]
pub(crate) struct SavingStatus {
    is_over: AtomicBool,
    is_too_early: AtomicBool,
    ended: Signal,
}

/// A group's latest request. Only one runs at a time, since each holds a view and a thread.
#[derive(Default)]
pub(crate) struct OldStateSave(Mutex<Option<Arc<SavingStatus>>>);

impl OldStateSave {
    /// Returns a new request, unless one is running, and the status of either.
    pub(crate) fn begin_or_join(&self) -> (Option<SavingState>, Arc<SavingStatus>) {
        let mut latest = self.0.lock();
        if let Some(running) = latest.clone().filter(|it| !it.is_over()) {
            return (None, running);
        }
        let status = latest.insert(Arc::default());
        (Some(SavingState(status.clone())), status.clone())
    }

    pub(crate) fn is_running(&self) -> bool {
        self.0.lock().as_ref().is_some_and(|it| !it.is_over())
    }
}

impl SavingState {
    pub(crate) fn end_too_early(self) {
        self.0.is_too_early.store(true, Ordering::Release);
    }
}

impl Drop for SavingState {
    fn drop(&mut self) {
        self.0.is_over.store(true, Ordering::Release);
        self.0.ended.give();
    }
}

impl SavingStatus {
    pub(crate) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Acquire)
    }

    /// Whether the state machine was still opening, so that its state was not known yet.
    pub(crate) fn is_too_early(&self) -> bool {
        self.is_too_early.load(Ordering::Acquire)
    }

    /// The signal that is given when the request ends.
    pub(crate) fn ended(&self) -> &Signal {
        &self.ended
    }
}
