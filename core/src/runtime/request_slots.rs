//! Limits long-running `raftctl` requests, so that threads are always left for `status` and
//! `health`.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::types::error::{Code, Error, Result};

/// How many requests of one kind may run at a time.
const SLOTS: usize = 16;
/// The threads that serve the socket: enough for both kinds of long requests, plus some for short
/// ones.
pub(super) const THREADS_MAX: usize = 2 * SLOTS + 8;
/// The threads for forwarded requests. One that waited for a thread would show in no status.
pub(super) const THREADS_OF_PEERS_MAX: usize = SLOTS + 8;

/// How many clients the program's handlers may have. Each takes two threads.
const CHANNELS_MAX: usize = 512;

/// The number of running long requests, by kind.
#[derive(Default)]
pub(crate) struct RequestSlots {
    followers: AtomicUsize,
    calls: AtomicUsize,
    forwarded_calls: AtomicUsize,
    channels: AtomicUsize,
}

/// Frees its slot when it is dropped.
pub(crate) struct Slot<'a>(&'a AtomicUsize);

impl RequestSlots {
    /// Takes a slot for a request; `None` if it is a short one. **Errors**: `Busy` if none is free.
    pub(crate) fn take(&self, words: &[&str], is_forwarded: bool) -> Result<Option<Slot<'_>>> {
        let (taken, what) = match words {
            ["change" | "transfer" | "skip", ..] if is_forwarded => {
                (&self.forwarded_calls, "of other nodes wait for a change on the leader")
            }
            _ if is_forwarded => return Ok(None),
            ["events", .., "follow"] => (&self.followers, "follow the events of this node"),
            ["change" | "transfer" | "skip" | "snapshot" | "backup" | "drain", ..] => {
                (&self.calls, "wait for a change, a snapshot or a backup on this node")
            }
            _ => return Ok(None),
        };
        let slot = Slot(taken);
        if taken.fetch_add(1, Ordering::Relaxed) < SLOTS {
            return Ok(Some(slot));
        }
        let message =
            format!("{SLOTS} commands {what} already: end one of them, or try again later");
        Err(Error::rejected(Code::Busy, message))
    }

    /// Takes a slot for a client of the program's handlers. **Errors**: `Busy` if none is free.
    pub(crate) fn take_for_channel(&self) -> Result<Slot<'_>> {
        let slot = Slot(&self.channels);
        if self.channels.fetch_add(1, Ordering::Relaxed) < CHANNELS_MAX {
            return Ok(slot);
        }
        let message = format!("{CHANNELS_MAX} clients are attached to this node: end one of them");
        Err(Error::rejected(Code::Busy, message))
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
