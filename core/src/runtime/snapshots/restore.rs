//! Restores state machines from this node's snapshots.

use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::MachineSnapshots;
use crate::machine::lent::Lent;
use crate::machine::{MachineKind, MachineResult, Reply, Request, SnapshotInfo, SnapshotReader};
use crate::replica::StoredKeys;
use crate::runtime::calls::inbox::MachineAnswer;
use crate::runtime::machine::queue::{MachineQueue, QueuedWork, describe};
use crate::runtime::supervisor::{Job, JobGuard, Lane, POLL_INTERVAL};
use crate::snapshot::BlockReader;
use crate::snapshot::replay::{ReplayReader, read_start};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, Uuid};
use crate::types::shortage::retry_delay;

/// A local snapshot counts as lost after this many failed restores, which take about 13 s.
const FAILED_READS_MAX: u32 = 16;

/// Which snapshot a state machine is restored from.
#[derive(Clone, Copy)]
pub(in crate::runtime) enum RestoreSource {
    /// The newest one of this node, if there is one.
    Newest { has_whole_log: bool },
    /// One that the replica has installed.
    Installed(Uuid),
    /// An on-disk state machine has opened with its own state, and needs only the idempotency keys
    /// of the newest one.
    Keys { applied_index: Index },
}

/// What the program reads from. For an asynchronous restore, it waits through outages.
struct ProgramReader {
    reader: Box<Lent<BlockReader>>,
    snapshots: Arc<MachineSnapshots>,
    queue: Arc<MachineQueue>,
    job: Job,
}

impl Read for ProgramReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // The idempotency keys follow the state.
        let left_bytes = self.reader.inspect(BlockReader::state_bytes_left).unwrap_or(u64::MAX);
        let length = left_bytes.min(buffer.len() as u64) as usize;
        let mut failures = 0;
        loop {
            let read = self.reader.read(&mut buffer[..length]);
            // A failed attempt counts too, since the program is not to blame for the wait.
            if !matches!(read, Ok(0)) {
                self.job.progress();
            }
            failures += 1;
            if read.is_ok() || !self.queue.restores_asynchronously || !self.pause(failures) {
                return read;
            }
        }
    }
}

impl ProgramReader {
    /// Waits before the next attempt. Returns false if there must be none.
    fn pause(&self, failures: u32) -> bool {
        let Some(Some(error)) = self.reader.inspect(|it| it.failure().cloned()) else {
            return false;
        };
        if self.snapshots.is_lost(&error, failures) {
            return false;
        }
        self.queue.notify_event_loop(MachineAnswer::RestoreDelayed(error));
        let system = &self.snapshots.system;
        let end = system.now() + retry_delay(failures);
        while system.now() < end && !self.queue.is_stopped() {
            system.sleep(POLL_INTERVAL);
        }
        !self.queue.is_stopped()
    }
}

impl MachineSnapshots {
    /// Returns the work that restores a state machine, as soon as the snapshot storage responds.
    pub(in crate::runtime) fn restore(
        self: &Arc<MachineSnapshots>,
        restore: RestoreSource,
    ) -> QueuedWork {
        let snapshots = self.clone();
        QueuedWork::restore(move |queue| match restore {
            _ if snapshots.defer_until_open(queue, restore) => {}
            RestoreSource::Newest { has_whole_log } => {
                snapshots.restore_newest(queue, has_whole_log)
            }
            RestoreSource::Installed(snapshot) => snapshots.restore_installed(queue, snapshot),
            RestoreSource::Keys { applied_index } => snapshots.read_keys(queue, applied_index),
        })
    }

    fn restore_installed(self: &Arc<MachineSnapshots>, queue: &Arc<MachineQueue>, snapshot: Uuid) {
        let restore = RestoreSource::Installed(snapshot);
        // The replica asks for this only after the record that names the snapshot is durable.
        self.store.installed(queue.group_id, snapshot);
        let answer = move |result| MachineAnswer::Restored { snapshot, result };
        match self.store.open_reader(queue.group_id, snapshot) {
            Ok(reader) => self.read_into_machine(queue, reader, restore, answer),
            Err(error) => queue.answered(Some(state_lost(error, false))),
        }
    }

    /// Restores an in-memory state machine when its group starts.
    fn restore_newest(
        self: &Arc<MachineSnapshots>,
        queue: &Arc<MachineQueue>,
        has_whole_log: bool,
    ) {
        let reader = match self.open_newest(queue) {
            Ok(Some(reader)) if !reader.manifest().has_only_keys() => reader,
            Ok(_) => return queue.answered(Some(MachineAnswer::RestoredNewest(Ok((0, None))))),
            Err(error) => return queue.answered(Some(state_lost(error, false))),
        };
        let restore = RestoreSource::Newest { has_whole_log };
        let index = reader.manifest().point.index;
        let answer = move |result: Result<_>| {
            MachineAnswer::RestoredNewest(result.map(|keys| (index, keys)))
        };
        self.read_into_machine(queue, reader, restore, answer);
    }

    fn open_newest(&self, queue: &MachineQueue) -> Result<Option<BlockReader>> {
        let snapshot = self.store.newest(queue.group_id)?.map(|newest| newest.point.snapshot);
        snapshot.map(|snapshot| self.store.open_reader(queue.group_id, snapshot)).transpose()
    }

    /// Without them, the replica decides whether its log can take their place.
    fn read_keys(&self, queue: &Arc<MachineQueue>, applied_index: Index) {
        let mut keys = None;
        if let Ok(Some(mut reader)) = self.open_newest(queue) {
            let snapshot = reader.manifest().point.snapshot;
            let restore = RestoreSource::Keys { applied_index };
            match reader.read_keys() {
                Ok(read) => keys = read,
                Err(error) => return self.not_read(queue, snapshot, restore, error, false),
            }
        }
        queue.failed_restores.store(0, Ordering::Relaxed);
        queue.answered(Some(MachineAnswer::RestoredNewest(Ok((applied_index, keys)))));
    }

    /// Passes a snapshot to the state machine to read.
    fn read_into_machine(
        self: &Arc<MachineSnapshots>,
        queue: &Arc<MachineQueue>,
        mut reader: BlockReader,
        restore: RestoreSource,
        answer: impl FnOnce(Result<Option<Box<StoredKeys>>>) -> MachineAnswer + Send + 'static,
    ) {
        let manifest = reader.manifest().clone();
        let snapshot = manifest.point.snapshot;
        // Damage must be found before the program has read anything, if the state could be rebuilt
        // from the log instead, if the restore cannot be repeated, or if files may be linked.
        let has_whole_log = matches!(restore, RestoreSource::Newest { has_whole_log: true });
        if has_whole_log || queue.restores_asynchronously || manifest.files.is_some() {
            let verified = reader.verify(|| queue.is_stopped());
            if queue.is_stopped() {
                return queue.answered(None);
            }
            if let Err(error) = verified {
                return self.not_read(queue, snapshot, restore, error, false);
            }
        }
        let parts = reader.read_keys().and_then(|keys| Ok((keys, read_start(&mut reader)?)));
        let (keys, (index, term)) = match parts {
            Ok(parts) => parts,
            Err(error) => return self.not_read(queue, snapshot, restore, error, false),
        };
        let info = SnapshotInfo { index, term, bytes: manifest.state_bytes() };
        let reader = Lent::new(reader);
        let watch = self.supervisor.watch(Lane::Restore, "a restore");
        let job = watch.job.clone();
        job.set_limit(Duration::from_millis(queue.restore_timeout_ms));
        queue.restore.set(job.clone());
        let mut of_links = reader.share();
        let job_of_links = job.clone();
        let link = move |unread_bytes, bytes, target: &Path| {
            job_of_links.progress();
            of_links.change(|reader| reader.link(unread_bytes, bytes, target)) == Some(true)
        };
        let stream = ProgramReader {
            reader: reader.share(),
            snapshots: self.clone(),
            queue: queue.clone(),
            job,
        };
        let for_program = SnapshotReader::new(info, stream).linking(link);
        let snapshots = self.clone();
        let queue_of_reply = queue.clone();
        let reply = Reply::new(move |restored: MachineResult<()>| {
            let queue = queue_of_reply;
            let reader = reader.take_back().ok();
            let failure = reader.as_ref().and_then(|reader| reader.failure().cloned());
            let end =
                RestoreEnd { snapshots, snapshot, restore, watch, keys, answer: Box::new(answer) };
            // Whatever the program reports, it has not seen the whole state. But after an
            // asynchronous failure, a second attempt could overlap with what is left of this one.
            if let (Some(error), false) = (failure, queue.has_failed()) {
                return end.not_read(&queue, error);
            }
            match (restored, reader) {
                (Ok(()), Some(reader)) if manifest.entries_bytes > 0 => {
                    end.resume(&queue, move |end, queue| match ReplayReader::new(reader) {
                        Ok(entries) => end.replay(queue, entries),
                        Err(error) => end.not_read(queue, error),
                    });
                }
                (restored, _) => end.finish(&queue, "restore_snapshot", restored),
            }
        });
        queue.alarm.wake_at(None);
        queue.call(Request::RestoreSnapshot(for_program, reply));
    }

    /// Handles an unreadable block: the snapshot is lost, or its storage is temporarily
    /// unavailable. See [`MachineAnswer::StateLost`] for `is_begun`.
    fn not_read(
        &self,
        queue: &Arc<MachineQueue>,
        snapshot: Uuid,
        restore: RestoreSource,
        error: Error,
        is_begun: bool,
    ) {
        let failures = queue.failed_restores.fetch_add(1, Ordering::Relaxed).saturating_add(1);
        if self.is_lost(&error, failures) {
            queue.failed_restores.store(0, Ordering::Relaxed);
            self.store.damaged(queue.group_id, snapshot, error.clone());
            if let RestoreSource::Keys { applied_index } = restore {
                tracing::error!(group = queue.group_id, %error, "the idempotency keys are lost");
                return queue
                    .answered(Some(MachineAnswer::RestoredNewest(Ok((applied_index, None)))));
            }
            return queue.answered(Some(state_lost(error, is_begun)));
        }
        queue.answered_before_retry();
        tracing::warn!(
            group = queue.group_id, %error,
            "a state machine was not restored, because its snapshot cannot be read now; this will \
             be retried"
        );
        queue.notify_event_loop(MachineAnswer::RestoreDelayed(error));
        self.restore_later(queue, restore, failures);
    }

    fn is_lost(&self, error: &Error, failures: u32) -> bool {
        match error.code {
            Code::Corrupted => true,
            // A lasting local I/O error means a bad sector. The program's storage may recover.
            Code::Io => !self.is_storage_of_program && failures >= FAILED_READS_MAX,
            _ => false,
        }
    }
}

/// A restore whose state machine has answered `restore_snapshot`. It still has to apply the entries
/// of the snapshot, if there are any.
struct RestoreEnd {
    snapshots: Arc<MachineSnapshots>,
    snapshot: Uuid,
    restore: RestoreSource,
    watch: JobGuard,
    keys: Option<Box<StoredKeys>>,
    answer: AnswerRestore,
}

type AnswerRestore = Box<dyn FnOnce(Result<Option<Box<StoredKeys>>>) -> MachineAnswer + Send>;

impl RestoreEnd {
    /// Makes the next request on a thread of the queue, ahead of all other work.
    fn resume(
        self,
        queue: &Arc<MachineQueue>,
        request: impl FnOnce(RestoreEnd, &Arc<MachineQueue>) + Send + 'static,
    ) {
        self.watch.job.progress();
        queue.answered_before_retry();
        queue.resume_with(QueuedWork::restore(move |queue| request(self, queue)));
    }

    fn replay(mut self, queue: &Arc<MachineQueue>, mut reader: ReplayReader) {
        let (woken_at_ms, entries) = match reader.next_batch() {
            Ok(batch) => batch,
            Err(error) => return self.not_read(queue, error),
        };
        if let Some(time_ms) = woken_at_ms {
            queue.alarm.clear_up_to(time_ms);
        }
        let of_reply = queue.clone();
        let Some((first, last)) = entries.first().zip(entries.last()) else {
            if queue.kind != MachineKind::OnDisk {
                return self.finish(queue, "apply", Ok(()));
            }
            // The replica takes a restored state for durable.
            let reply = Reply::new(move |synced| self.finish(&of_reply, "sync", synced));
            return queue.call(Request::Sync(reply));
        };
        let what = format!("apply, for the entries {} to {} of a backup,", first.index, last.index);
        let places = Vec::from_iter(entries.iter().map(|entry| (entry.index, entry.term)));
        queue.call_apply(entries, move |applied| match applied {
            Ok(results) => {
                if let Some(keys) = &mut self.keys {
                    for ((index, term), result) in places.into_iter().zip(&results) {
                        keys.keep_result(index, term, result);
                    }
                }
                self.resume(&of_reply, move |end, queue| end.replay(queue, reader));
            }
            Err(error) => self.finish(&of_reply, &what, Err(error)),
        });
    }

    fn not_read(self, queue: &Arc<MachineQueue>, error: Error) {
        drop(self.watch);
        self.snapshots.not_read(queue, self.snapshot, self.restore, error, true);
    }

    fn finish(self, queue: &Arc<MachineQueue>, callback: &str, result: MachineResult<()>) {
        drop(self.watch);
        queue.failed_restores.store(0, Ordering::Relaxed);
        let result = result.map_err(|error| {
            Error::unknown(Code::RestoreFailed, describe(callback, queue.group_id, &error))
        });
        queue.answered(Some((self.answer)(result.map(|()| self.keys))));
    }
}

fn state_lost(error: Error, is_begun: bool) -> MachineAnswer {
    MachineAnswer::StateLost { error, is_begun }
}
