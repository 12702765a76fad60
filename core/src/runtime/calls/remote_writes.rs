//! The writes that a group has accepted from other processes. A stop waits for them, since their
//! callers could not tell whether they were applied.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::types::error::{Code, Error, Result};

/// Is added to the count once the group has begun to stop.
const REFUSED: usize = 1 << (usize::BITS - 1);

#[derive(Default)]
pub(crate) struct RemoteWrites(Arc<AtomicUsize>);

/// Counts as a write, until it is dropped.
pub(crate) struct RemoteWrite(Arc<AtomicUsize>);

impl RemoteWrites {
    /// **Errors**: `Stopped`.
    pub(crate) fn admit(&self) -> Result<RemoteWrite> {
        let before = self.0.fetch_add(1, Ordering::AcqRel);
        let write = RemoteWrite(self.0.clone());
        if before >= REFUSED {
            return Err(Error::rejected(Code::Stopped, "the group is stopping on this node"));
        }
        Ok(write)
    }

    pub(crate) fn refuse_more(&self) {
        self.0.fetch_or(REFUSED, Ordering::AcqRel);
    }

    pub(crate) fn are_refused(&self) -> bool {
        self.0.load(Ordering::Acquire) >= REFUSED
    }

    pub(crate) fn are_pending(&self) -> bool {
        self.0.load(Ordering::Acquire) & !REFUSED > 0
    }
}

impl Drop for RemoteWrite {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}
