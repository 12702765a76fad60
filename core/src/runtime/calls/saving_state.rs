//! A request to save the old state of an on-disk state machine before a snapshot arrives.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use crate::os::lock::Mutex;
use crate::runtime::system::Signal;

/// The request. Dropping it signals completion, whether it succeeded or not.
pub(crate) struct SavingState(Arc<SavingStatus>);

/// The status that the requesting thread waits on.
#[derive(Default)]
pub(crate) struct SavingStatus {
    is_over: AtomicBool,
    is_too_early: AtomicBool,
    ended: Signal,
}

/// A group's latest request, and until when transfers wait for it. Only one runs at a time, since
/// each holds a view and a thread.
#[derive(Default)]
pub(crate) struct OldStateSave(Mutex<Option<(Arc<SavingStatus>, Instant)>>);

impl OldStateSave {
    /// Returns a new request, unless one is running, and the status of either. Also returns until
    /// when to wait for it: `wait_end` for a new one. So one that hangs delays transfers only once.
    pub(crate) fn begin_or_join(
        &self,
        wait_end: Instant,
    ) -> (Option<SavingState>, Arc<SavingStatus>, Instant) {
        let mut latest = self.0.lock();
        if let Some((running, wait_end)) = latest.clone().filter(|(it, _)| !it.is_over()) {
            return (None, running, wait_end);
        }
        let (status, _) = latest.insert((Arc::default(), wait_end));
        (Some(SavingState(status.clone())), status.clone(), wait_end)
    }

    /// Whether a transfer waits for it, and so shares its status with this and the request.
    pub(crate) fn is_awaited(&self) -> bool {
        self.0.lock().as_ref().is_some_and(|(it, _)| !it.is_over() && Arc::strong_count(it) > 2)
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
