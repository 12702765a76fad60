//! What the program does with the snapshot from which a state machine is restored.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Set by the threads that restore, and polled by the event loop.
#[derive(Default)]
pub(in crate::runtime) struct RestoreActivity {
    is_running: AtomicBool,
    steps: AtomicU64,
}

impl RestoreActivity {
    /// The program is about to get the request.
    pub(in crate::runtime) fn begin(&self) {
        self.advance(1);
        self.is_running.store(true, Ordering::Relaxed);
    }

    pub(in crate::runtime) fn advance(&self, bytes: u64) {
        self.steps.fetch_add(bytes, Ordering::Relaxed);
    }

    /// The program has answered.
    pub(in crate::runtime) fn end(&self) {
        self.is_running.store(false, Ordering::Relaxed);
    }

    /// While the program has the request, a number that changes whenever it reads.
    pub(in crate::runtime) fn steps(&self) -> Option<u64> {
        self.is_running.load(Ordering::Relaxed).then(|| self.steps.load(Ordering::Relaxed))
    }
}
