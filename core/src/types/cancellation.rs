//! Signals to application code that its result is no longer needed.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How often work that waits checks whether it is still wanted.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Whether a request has been cancelled. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Cancellation(Arc<AtomicBool>);

thread_local! {
    static STORAGE_CALL: RefCell<Cancellation> = RefCell::default();
}

impl Cancellation {
    pub(crate) fn cancel(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Whether the result is no longer needed. Once true, it stays true.
    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// The cancellation of the [`Storage`](crate::Storage) call that runs on this thread. Clone it
    /// to check it from other threads.
    pub fn of_storage_call() -> Cancellation {
        STORAGE_CALL.with(|call| call.borrow().clone())
    }

    /// Runs a storage call on this thread, with this cancellation.
    pub(crate) fn during<T>(&self, body: impl FnOnce() -> T) -> T {
        STORAGE_CALL.with(|call| call.replace(self.clone()));
        let result = body();
        STORAGE_CALL.with(|call| call.take());
        result
    }
}
