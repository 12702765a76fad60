//! What the snapshot that a group is taking does between two ticks.

use std::sync::atomic::{AtomicU8, Ordering};

#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(in crate::runtime) enum Activity {
    Idle,
    /// It waits for a saving thread.
    Queued,
    /// It has got its thread, or has written.
    Progressed,
}

/// Set by the threads that take the snapshot, and polled by the event loop.
#[derive(Default)]
pub(in crate::runtime) struct SaveActivity(AtomicU8);

impl SaveActivity {
    pub(in crate::runtime) fn set(&self, activity: Activity) {
        self.0.store(activity as u8, Ordering::Relaxed);
    }

    /// Reports `Progressed` once, and `Queued` for as long as it lasts.
    pub(in crate::runtime) fn poll(&self) -> Activity {
        let (progressed, idle) = (Activity::Progressed as u8, Activity::Idle as u8);
        match self.0.compare_exchange(progressed, idle, Ordering::Relaxed, Ordering::Relaxed) {
            Ok(_) => Activity::Progressed,
            Err(other) if other == idle => Activity::Idle,
            Err(_) => Activity::Queued,
        }
    }
}
