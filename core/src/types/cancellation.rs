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

/// What a call of a storage shares with the node that waits for it.
#[derive(Clone, Default)]
pub(crate) struct StorageCall {
    pub(crate) cancellation: Cancellation,
    pub(crate) on_progress: Option<Arc<dyn Fn() + Send + Sync>>,
}

thread_local! {
    static STORAGE_CALL: RefCell<StorageCall> = RefCell::default();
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
        StorageCall::current().cancellation
    }
}

impl StorageCall {
    /// The one that runs on this thread.
    pub(crate) fn current() -> StorageCall {
        STORAGE_CALL.with(|call| call.borrow().clone())
    }

    /// Tells the node that bytes have moved, so that it goes on waiting.
    pub(crate) fn report_progress() {
        if let Some(on_progress) = StorageCall::current().on_progress {
            on_progress();
        }
    }

    /// Runs the call on this thread.
    pub(crate) fn during<T>(self, body: impl FnOnce() -> T) -> T {
        STORAGE_CALL.with(|call| call.replace(self));
        let result = body();
        STORAGE_CALL.with(|call| call.take());
        result
    }
}
