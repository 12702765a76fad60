//! Tells code of the program that nobody waits for its answer any more.

use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

/// Whether the answer to a request is still wanted. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Cancellation(Arc<AtomicBool>);

thread_local! {
    static STORAGE_CALL: RefCell<Cancellation> = RefCell::default();
}

impl Cancellation {
    pub(crate) fn cancel(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// That of the call of a [`Storage`](crate::Storage) which runs on this thread. Clone it to look at it on other threads.
    pub fn of_storage_call() -> Cancellation {
        STORAGE_CALL.with(|call| call.borrow().clone())
    }

    /// Calls a storage on this thread.
    pub(crate) fn during<T>(&self, body: impl FnOnce() -> T) -> T {
        STORAGE_CALL.with(|call| call.replace(self.clone()));
        let result = body();
        STORAGE_CALL.with(|call| call.take());
        result
    }
}
