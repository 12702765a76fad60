//! The saving threads, which the snapshots and state comparisons of all groups share.
//!
//! A save cannot be interrupted, so all that can be done about one that hangs is to report it. Its
//! writes show that it does not. A save that waits for a thread hangs only if all work ahead of it
//! does.

use std::io::{self, Write};
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::Arc;

use super::super::background::Jobs;
use super::super::machine::queue::MachineQueue;
use super::save_failed;
use super::watched_storage::StorageCalls;
use crate::machine::lent::save_to;
use crate::machine::{MachineError, SnapshotSaver, SnapshotWriter};
use crate::os::lock::Mutex;
use crate::replica::SaveQueue;
use crate::types::error::Result;
use crate::types::ids::GroupId;

pub(super) struct Saves {
    pub(super) jobs: Arc<Jobs>,
    /// The saves that have a thread.
    running: Mutex<Vec<(GroupId, Purpose)>>,
    /// One of them has written since the last poll.
    has_written: Arc<AtomicBool>,
    /// How many jobs had begun at the last poll, and how many objects had been deleted.
    begun_count: AtomicU64,
    removal_count: AtomicU64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Snapshot,
    Comparison,
    /// See `reuse.rs`.
    OldState,
}

impl Saves {
    pub(super) fn new(jobs: Arc<Jobs>) -> Saves {
        let (running, has_written, begun_count, removal_count) = Default::default();
        Saves { jobs, running, has_written, begun_count, removal_count }
    }

    /// Returns the call that reports progress of work on a saving thread.
    pub(super) fn reporter(&self) -> impl Fn() + Send + 'static {
        let has_written = self.has_written.clone();
        move || has_written.store(true, Ordering::Relaxed)
    }

    /// Saves a prepared snapshot to `writer`, on a saving thread. Returns the writer and the result
    /// of the save.
    pub(super) fn save<W: SnapshotWriter + 'static>(
        &self,
        purpose: Purpose,
        writer: W,
        queue: &MachineQueue,
        prepared: Box<dyn SnapshotSaver>,
    ) -> Result<(W, Result<()>)> {
        let (entry, writer) = ((queue.group_id, purpose), Watched::new(writer, self.reporter()));
        self.running.lock().push(entry);
        let saved = catch_unwind(AssertUnwindSafe(|| save_to(writer, prepared)));
        let mut running = self.running.lock();
        if let Some(position) = running.iter().position(|other| *other == entry) {
            running.remove(position);
        }
        drop(running);
        let failed = |error: MachineError| save_failed("save_snapshot", queue, &error);
        let (writer, saved) =
            saved.map_err(|_| failed(MachineError::new("the callback panicked")))??;
        Ok((writer.into_inner(), saved.map_err(failed)))
    }

    /// What the threads have done since the last call.
    pub(super) fn poll(&self, storage: &StorageCalls) -> SaveQueue {
        let has_grown = |last: &AtomicU64, count| last.swap(count, Ordering::Relaxed) != count;
        let has_begun = has_grown(&self.begun_count, self.jobs.begun_count());
        let has_removed = has_grown(&self.removal_count, storage.removal_count());
        let mut has_moved = self.has_written.swap(false, Ordering::Relaxed) || has_begun;
        let describe = |(group_id, purpose): &(GroupId, Purpose)| match purpose {
            Purpose::Snapshot => format!("the snapshot of group {group_id}"),
            Purpose::Comparison => format!("the state comparison of group {group_id}"),
            Purpose::OldState => format!("the save of the old state of group {group_id}"),
        };
        let mut holders: Vec<String> = self.running.lock().iter().map(describe).collect();
        if holders.len() < self.jobs.thread_count() {
            // Of the other jobs, only the deletion of old snapshots makes many calls.
            holders.push("calls of the snapshot storage".to_string());
            has_moved |= has_removed;
        }
        SaveQueue { has_moved, holders: holders.join(", ").into() }
    }
}

/// A writer that reports each write that succeeds.
pub(super) struct Watched<W> {
    writer: W,
    on_write: Box<dyn Fn() + Send>,
}

impl<W> Watched<W> {
    pub(super) fn new(writer: W, on_write: impl Fn() + Send + 'static) -> Watched<W> {
        Watched { writer, on_write: Box::new(on_write) }
    }

    pub(super) fn into_inner(self) -> W {
        self.writer
    }
}

impl<W: Write> Write for Watched<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer.write(bytes).inspect(|_| (self.on_write)())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

impl<W: SnapshotWriter> SnapshotWriter for Watched<W> {
    fn is_comparison(&self) -> bool {
        self.writer.is_comparison()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_that_fails_is_no_progress() {
        struct Fails(bool);
        impl Write for Fails {
            fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
                self.0.then_some(()).map_or(Ok(bytes.len()), |()| Err(io::Error::other("refused")))
            }
            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }
        for fails in [false, true] {
            let (sender, writes) = std::sync::mpsc::channel();
            let mut writer = Watched::new(Fails(fails), move || sender.send(()).unwrap());
            assert_eq!(writer.write(b"state").is_err(), fails);
            assert_eq!(writes.try_recv().is_err(), fails);
        }
    }
}
