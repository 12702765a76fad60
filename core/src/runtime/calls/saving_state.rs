//! A request to save the old state of an on-disk state machine before a snapshot arrives.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

use super::super::system::Signal;

/// The request. Dropping it signals completion, whether it succeeded or not.
pub(crate) struct SavingState(Arc<SavingStatus>);

/// The status that the requesting thread waits on.
#[derive(Default)]
pub(crate) struct SavingStatus {
    is_over: AtomicBool,
    is_too_early: AtomicBool,
    ended: Signal,
}

impl SavingState {
    pub(crate) fn new() -> (SavingState, Arc<SavingStatus>) {
        let status = Arc::<SavingStatus>::default();
        (SavingState(status.clone()), status)
    }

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
