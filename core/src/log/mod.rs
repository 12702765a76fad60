//! The log of a node: a journal that is checkpointed into sled.
//!
//! One [`Log`] holds every group of a node. Appending only writes to memory. A [`Barrier`] then
//! makes everything appended so far durable, with one write and one sync for all groups. This
//! module starts no threads: the owner of the log runs the barriers (`Log::begin_barrier`,
//! `Barrier::run`, `Log::finish_barrier`) and the [`MaintenanceJob`]s on threads of its choice.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use raft::eraftpb::Entry;

use crate::disk::{DirectWriter, Disk};
use crate::types::chain::ByteChain;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index};

mod admission;
mod assembly;
mod backoff;
mod batch;
mod builtin_store;
mod checkpoint;
mod checkpointer;
mod codec;
mod file_checkpoint;
mod generation;
mod index;
mod journal;
mod maintenance;
mod maintenance_job;
mod newest;
mod pairing;
mod presence;
mod program_store;
mod reader;
mod reclaim;
pub mod record;
mod recovery;
mod reserve;
mod segment;
mod sled_checkpoint;
mod sled_process;
mod state;
mod summary;
mod value_files;

pub use admission::LogAdmission;
pub use journal::{Barrier, FinishedBarrier};
pub use maintenance_job::{FinishedMaintenance, MaintenanceJob};
pub use pairing::{SLED_FOLDER, StoreOwner};
pub use presence::OpenFiles;
pub use program_store::ProgramStore;
pub use reader::EntryReader;
pub use record::{HardState, LogId, Lsn, Record, RecoveredGroup};
pub use segment::check_journal_exists;

pub(crate) use self::reserve::with_reserve;
use self::sled_checkpoint::SledCheckpoints;
pub(crate) use self::sled_process::check_sled_usable;
use backoff::FailureBackoff;
use batch::{BLOCK_BYTES, JournalBatch};
use builtin_store::BuiltinStore;
use checkpoint::KeyValueStore;
use codec::{EntriesHeader, FramePart, RecordKind};
use file_checkpoint::FileCheckpoints;
use generation::CheckpointFolder;
use index::{GroupIndex, RecordLocation};
use journal::{JournalWriter, LiveSegment, PendingRecords, PendingRun};
use maintenance::MaintenanceState;
use maintenance_job::Checkpointed;
use newest::NewestFile;
use reader::GroupReader;
use record::EntryDeletion;
use reserve::DiskSpace;
use segment::{CheckpointMark, SegmentFile, SegmentFiles};

/// Records that need no sync of their own wait for the next barrier. More pending bytes than
/// this trigger one.
const UNSYNCED_BYTES_MAX: u64 = 1 << 20;
/// A larger buffer is freed after its barrier instead of being reused.
const BUFFER_BYTES_MAX: usize = 16 << 20;

const SEGMENT_BYTES_MIN: u64 = 64 << 10;
/// The size of the first segment of a fresh journal. It is small because `Log::open` waits while it
/// is zero-filled. Later segments grow with the journal, so that a node that writes little uses
/// little space.
const FIRST_BYTES: u64 = 8 << 20;
/// The minimum space for a new log: a 256 MiB disk, minus file system overhead.
const DISK_BYTES_MIN: u64 = 192 << 20;

/// The settings of a [`Log`].
#[derive(Clone, Debug)]
pub struct LogOptions {
    /// The size of a journal segment in bytes, rounded up to whole blocks; from 64 KiB to 1 GiB.
    pub segment_bytes: u64,
    /// The journal's files together have at most this many times `segment_bytes`.
    pub segments_max: usize,
    /// Bytes that the journal leaves free on the disk, beside the reserve. It is raised to what a
    /// checkpoint needs.
    pub free_bytes_min: u64,
    /// A random number, different each time the log is opened, from which the batch salts are
    /// derived. The default comes from the operating system.
    pub salt_seed: u64,
    pub checkpoint: CheckpointPlace,
}

/// Where a [`Log`] keeps its checkpoint.
#[derive(Clone, Debug)]
pub enum CheckpointPlace {
    /// In sled, in this folder of the real file system.
    Sled(PathBuf),
    /// In a store that the program implements.
    Program(ProgramStore),
    /// The same, for a log that is only read. The store is not written to.
    ProgramReadOnly(ProgramStore),
    /// For tests and simulations: in memory, and written to files on the log's own disk.
    Files,
}

impl CheckpointPlace {
    /// Opens the checkpoint, and recovers the log on `disk`.
    fn recover(
        &self,
        disk: Arc<dyn Disk>,
        random: u64,
        segment_bytes: u64,
    ) -> Result<recovery::RecoveredLog> {
        let folder: Arc<dyn CheckpointFolder> = match self {
            CheckpointPlace::Program(store) => return store.recover(disk, random),
            CheckpointPlace::ProgramReadOnly(store) => return store.inspect(disk),
            CheckpointPlace::Sled(path) => {
                pairing::check_unpaired(&*disk)?;
                Arc::new(SledCheckpoints::new(path.clone()))
            }
            CheckpointPlace::Files => Arc::new(FileCheckpoints::new(Arc::clone(&disk))),
        };
        recovery::recover(Arc::clone(&disk), |mark| {
            BuiltinStore::open(folder, disk, segment_bytes, mark)
        })
    }
}

impl Default for LogOptions {
    #[expect(clippy::disallowed_methods, reason = "a simulation chooses its own salts")]
    fn default() -> LogOptions {
        LogOptions {
            segment_bytes: 64 << 20,
            segments_max: 4,
            free_bytes_min: 64 << 20,
            // If the system cannot provide a random number, the seed is 0. The salts of a journal
            // still differ, because each also depends on its segment's sequence number.
            salt_seed: getrandom::u64().unwrap_or_default(),
            checkpoint: CheckpointPlace::Files,
        }
    }
}

impl LogOptions {
    /// The size of the smallest segment.
    fn first_bytes(&self) -> u64 {
        self.segment_bytes.min(FIRST_BYTES)
    }

    /// The active segment, the next one and the spare one. Tiny barriers never need more.
    fn journal_bytes_min(&self) -> u64 {
        3 * self.first_bytes()
    }

    fn journal_bytes_max(&self) -> u64 {
        self.segment_bytes * self.segments_max as u64
    }

    /// Whether a file can be recycled. It may have been created with other options, or before
    /// its folder stopped copy on write.
    fn suits(&self, file: &SegmentFile) -> bool {
        (self.first_bytes()..=2 * self.segment_bytes).contains(&file.bytes)
            && !file.still_copies_on_write
    }

    fn checked(mut self) -> LogOptions {
        let bytes = self.segment_bytes.clamp(SEGMENT_BYTES_MIN, 1 << 30);
        self.segment_bytes = bytes.next_multiple_of(BLOCK_BYTES as u64);
        self.segments_max = self.segments_max.max(2);
        self
    }
}

/// The journal of one node, and its checkpoint.
///
/// **Threads**: the owner may use it from any thread, one at a time. Its methods do no I/O, except
/// `open` and `close`. Barriers, jobs and readers may run concurrently on other threads.
pub struct Log {
    options: LogOptions,
    /// The size of the next segment.
    segment_bytes: u64,
    groups: BTreeMap<LogId, Arc<GroupIndex>>,
    next_log_id: LogId,
    appended_lsn: Lsn,
    durable_lsn: Lsn,
    pending: Box<PendingRecords>,
    /// A second buffer, for records appended during a barrier. `None` while a barrier
    /// is in progress.
    spare: Option<Box<PendingRecords>>,
    /// `None` while a barrier owns it.
    writer: Option<Box<JournalWriter>>,
    barrier_bytes: u64,
    /// Bytes left in the active segment.
    room: u64,
    ready: VecDeque<SegmentFile>,
    /// The size of all prepared segments, including those that a barrier has taken.
    ready_bytes: u64,
    /// Oldest first. The last one is the active segment or, if nothing was written since the log
    /// was opened, the previously active one.
    live: VecDeque<LiveSegment>,
    files: Arc<SegmentFiles>,
    checkpoint: Arc<dyn KeyValueStore>,
    newest_file: NewestFile,
    maintenance: MaintenanceState,
    space: DiskSpace,
    backoff: Option<FailureBackoff>,
    is_sealed: bool,
    /// The last barrier could not create a segment. No other barrier starts until that is retried.
    is_deferred: bool,
    failed: Option<Error>,
}

/// The status counters of a log.
#[derive(Clone, Debug, Default)]
pub struct LogStatus {
    pub appended_lsn: Lsn,
    pub durable_lsn: Lsn,
    pub journal_bytes: u64,
    pub checkpoint_bytes: u64,
    pub segments: usize,
    /// Whether new entries are refused because the disk is full.
    pub full: bool,
    /// Free bytes on the disk, as last measured.
    pub free_bytes: u64,
}

impl Log {
    /// Opens and recovers the log under the root of `disk`, or creates it if the folder is empty.
    ///
    /// **Errors**: `Corrupted` with file and offset; `NewerFormat`; `Io`; `NoSpace`;
    /// `PermissionDenied`; `WrongIdentity` if the checkpoint store is not the one of this log.
    pub fn open(disk: Arc<dyn Disk>, options: LogOptions) -> Result<(Log, Vec<RecoveredGroup>)> {
        disk.stop_copy_on_write(Path::new(""));
        with_reserve(&*disk, || Log::recover(Arc::clone(&disk), options.clone().checked()))
    }

    fn recover(disk: Arc<dyn Disk>, mut options: LogOptions) -> Result<(Log, Vec<RecoveredGroup>)> {
        let recovered =
            options.checkpoint.recover(disk, options.salt_seed, options.segment_bytes)?;
        let newest = recovered.newest();
        let newest_file = recovered.files.open_newest(newest)?;
        let files = Arc::new(recovered.files);
        let available_bytes = files.available_bytes()?;
        let is_new = recovered.live.is_empty() && recovered.free.is_empty();
        let is_simulated = matches!(options.checkpoint, CheckpointPlace::Files);
        if is_new && !is_simulated && available_bytes < DISK_BYTES_MIN {
            return Err(too_small(&files, available_bytes));
        }
        let first_bytes = options.first_bytes();
        options.free_bytes_min =
            options.free_bytes_min.max(recovered.store.spare_bytes() + first_bytes);
        let (ready, surplus): (Vec<_>, Vec<_>) =
            recovered.free.into_iter().partition(|file| options.suits(file));
        let mut ready = VecDeque::from(ready);
        // If each opening on a full disk created a segment, restarts would use up the space that a
        // checkpoint needs to free any.
        let is_full = available_bytes.saturating_sub(options.free_bytes_min) < first_bytes;
        let can_resume = ready.is_empty() && is_full && !recovered.has_partial_end;
        let resumed = if can_resume { recovered.live.back().cloned() } else { None };
        if ready.is_empty() && resumed.is_none() {
            ready.push_back(files.create(first_bytes, first_bytes)?);
        }
        let checkpointed = Checkpointed::of(&*recovered.store, recovered.state)?;
        let space = DiskSpace {
            available_bytes: files.available_bytes()?,
            reserved_bytes: reserve::bytes(files.disk())?,
            start_bytes: checkpointed.start_bytes,
            has_run_out: false,
        };
        let mut writer = JournalWriter {
            files: Arc::clone(&files),
            active: None,
            next_sequence: recovered.next_sequence,
            next_batch: recovered.next_batch,
            salt_seed: options.salt_seed,
            segment_bytes: first_bytes,
            ready: VecDeque::new(),
            checkpoint: CheckpointMark::default(),
            newest_file: newest_file.clone(),
            newest,
            durable_lsn: recovered.last_lsn,
            scratch: JournalBatch::new(),
            direct: DirectWriter::default(),
        };
        resumed.map_or(Ok(()), |last| writer.resume(last))?;
        let mut log = Log {
            room: writer.room(),
            options,
            segment_bytes: first_bytes,
            groups: recovered.indexes,
            next_log_id: recovered.next_log_id,
            appended_lsn: recovered.last_lsn,
            durable_lsn: recovered.last_lsn,
            pending: PendingRecords::new(),
            spare: Some(PendingRecords::new()),
            writer: Some(Box::new(writer)),
            barrier_bytes: 0,
            ready_bytes: ready.iter().map(|file| file.bytes).sum(),
            ready,
            live: recovered.live,
            checkpoint: recovered.store,
            newest_file,
            maintenance: MaintenanceState::new(checkpointed, recovered.deletions, surplus),
            space,
            backoff: None,
            is_sealed: recovered.is_sealed,
            is_deferred: false,
            failed: None,
            files,
        };
        log.size_next_segment();
        // The opening does not wait for the reserve: the first job allocates it.
        if space.reserved_bytes != log.reserve_bytes_wanted() {
            log.measure_free_space();
        }
        Ok((log, recovered.groups.into_values().collect()))
    }

    /// Creates an empty log for a group. It is durable after the next barrier.
    pub fn create_group(&mut self, group_id: GroupId) -> LogId {
        let log_id = self.next_log_id;
        self.next_log_id += 1;
        let before = self.groups.insert(log_id, Arc::new(GroupIndex::new(log_id, 0, 0)));
        assert!(before.is_none(), "a log id is never reused");
        self.put(log_id, RecordKind::Created, true, |buffer| {
            buffer.copied().extend_from_slice(&group_id.to_le_bytes());
        });
        log_id
    }

    /// Removes the log of a group. This is durable after the next barrier; maintenance frees
    /// the space later.
    pub fn remove_group(&mut self, log_id: LogId) {
        if let Some(group) = self.groups.remove(&log_id) {
            let mut runs = group.lock();
            let last = runs.last();
            runs.reset(last);
            drop(runs);
            self.note_deletion(log_id, Index::MAX);
            self.put(log_id, RecordKind::Removed, true, |_| {});
        }
    }

    /// Removes the log of a group. With a `tombstone`, replaces it with an empty log that has that
    /// meta record, and returns the new log. This is durable after the next barrier. A crash during
    /// that barrier may leave both logs: see [`Log::keep_oldest`].
    pub fn forget_group(
        &mut self,
        group: &RecoveredGroup,
        tombstone: Option<Bytes>,
    ) -> Option<RecoveredGroup> {
        let remains = self.set_tombstone(group.group_id, None, tombstone);
        self.remove_group(group.log_id);
        remains
    }

    /// Replaces the tombstone of a group, creates it, or removes it. Returns the log that remains.
    /// This is durable after the next barrier.
    pub fn set_tombstone(
        &mut self,
        group_id: GroupId,
        old: Option<LogId>,
        tombstone: Option<Bytes>,
    ) -> Option<RecoveredGroup> {
        let Some(meta) = tombstone else {
            if let Some(log_id) = old {
                self.remove_group(log_id);
            }
            return None;
        };
        let log_id = old.unwrap_or_else(|| self.create_group(group_id));
        self.append(log_id, Record::Meta(meta.clone()), true);
        Some(RecoveredGroup { meta, ..RecoveredGroup::new(log_id, group_id) })
    }

    /// Rolls back a [`Log::forget_group`] that a crash interrupted: if a group has several logs,
    /// only the oldest is kept. `groups` is the result of [`Log::open`].
    pub fn keep_oldest(&mut self, groups: &mut Vec<RecoveredGroup>) {
        let mut seen = BTreeSet::new();
        groups.retain(|group| {
            let is_oldest = seen.insert(group.group_id);
            if !is_oldest {
                self.remove_group(group.log_id);
            }
            is_oldest
        });
    }

    /// Appends a record in memory, and returns its position. The record is durable once a barrier
    /// has covered that position. Without `must_sync` (for a hard state that only advances the
    /// commit index), it waits for the next barrier instead of requesting one.
    ///
    /// Entries must not leave a gap after the log's last entry. A gap is a bug in the caller: the
    /// log fails with `Internal` before any of these entries reaches the disk.
    pub fn append(&mut self, log_id: LogId, record: Record, must_sync: bool) -> Lsn {
        let Some(group) = self.groups.get(&log_id).map(Arc::clone) else {
            self.fail(Code::Internal, format!("log {log_id} does not exist"));
            return self.appended_lsn;
        };
        match &record {
            Record::Entries(entries) => self.put_entries(&group, entries, must_sync),
            _ => {
                match &record {
                    Record::Compact { index, .. } => {
                        group.lock().compact(*index);
                        self.note_deletion(log_id, *index);
                    }
                    Record::Reset { index, .. } => {
                        group.lock().reset(*index);
                        self.note_deletion(log_id, Index::MAX);
                    }
                    _ => {}
                }
                self.put(log_id, codec::kind_of(&record), must_sync, |buffer| {
                    codec::put_record(buffer, &record);
                });
            }
        }
        self.appended_lsn
    }

    /// Notes that the next record deletes the entries of a log up to `index`.
    fn note_deletion(&mut self, log_id: LogId, index: Index) {
        self.maintenance.reclaim.add(EntryDeletion { lsn: self.appended_lsn + 1, log_id, index });
        self.maintenance.reclaim.resume();
        self.maintenance.reconsider_oldest();
        self.retry_for_space();
    }

    /// Clears a log's in-memory index, so that its next entry leaves a gap.
    #[cfg(feature = "injected-faults")]
    pub fn inject_gap(&self, log_id: LogId) {
        if let Some(group) = self.groups.get(&log_id) {
            group.lock().reset(0);
        }
    }

    fn put_entries(&mut self, group: &Arc<GroupIndex>, mut rest: &[Entry], must_sync: bool) {
        while let Some(first) = rest.first() {
            let (now, later) = rest.split_at(codec::frame_of_entries(rest));
            rest = later;
            let count = now.len() as u32;
            let header = EntriesHeader { first: first.index, term: first.term, count };
            let lsn = self.appended_lsn + 1;
            if !group.lock().append(header, lsn, RecordLocation::Pending) {
                let log_id = group.log_id;
                let index = first.index;
                let message = format!("entry {index} would leave a gap in log {log_id}");
                return self.fail(Code::Internal, message);
            }
            let start = self.pending.batch.bytes.len();
            self.put(group.log_id, RecordKind::Entries, must_sync, |buffer| {
                codec::put_entries(buffer, now);
            });
            let length = self.pending.batch.bytes.len() - start;
            assert_eq!(lsn, self.appended_lsn, "the index has the position of the record");
            self.pending.runs.push(PendingRun { group: Arc::clone(group), lsn, start, length });
        }
    }

    fn put(
        &mut self,
        log_id: LogId,
        kind: RecordKind,
        must_sync: bool,
        payload: impl FnOnce(&mut ByteChain),
    ) {
        self.appended_lsn += 1;
        let lsn = self.appended_lsn;
        if self.failed.is_some() {
            return;
        }
        let pending = &mut self.pending;
        pending.batch.put((lsn, log_id, kind, FramePart::Whole), payload);
        pending.must_sync |= must_sync || pending.bytes() > UNSYNCED_BYTES_MAX;
        self.is_sealed = kind == RecordKind::Seal;
    }

    /// Why the log is out of service, if it is.
    pub fn failure(&self) -> Option<Error> {
        self.failed.clone()
    }

    pub fn durable_lsn(&self) -> Lsn {
        self.durable_lsn
    }

    /// Whether the last record is a seal, which an idle log ends with.
    pub fn is_sealed(&self) -> bool {
        self.is_sealed
    }

    /// Whether a pending record must be synced, and a barrier can start now.
    pub fn wants_barrier(&self) -> bool {
        let is_ready = self.writer.is_some() && !self.is_deferred && self.failed.is_none();
        self.pending.must_sync && is_ready
    }

    /// Takes everything appended since the last barrier. The caller runs the barrier, on any
    /// thread, and passes the result to `finish_barrier`. Returns `None` if a barrier is in
    /// progress, nothing was appended, the disk is full, or the log has failed.
    pub fn begin_barrier(&mut self) -> Option<Barrier> {
        if self.pending.is_empty() || self.is_deferred || self.failed.is_some() {
            return None;
        }
        let mut writer = self.writer.take()?;
        writer.ready.append(&mut self.ready);
        assert_eq!(self.pending.batch.first_lsn, self.durable_lsn + 1, "no record is skipped");
        assert_eq!(self.pending.batch.last_lsn, self.appended_lsn, "a barrier takes all records");
        assert_eq!(self.room, writer.room(), "admission knows the room in the active segment");
        let ready_bytes: u64 = writer.ready.iter().map(|file| file.bytes).sum();
        assert_eq!(self.ready_bytes, ready_bytes, "admission knows the prepared space");
        let oldest = self.live.front().map(|live| live.segment.header.sequence);
        writer.checkpoint = CheckpointMark {
            generation: self.maintenance.generation,
            checkpointed_lsn: self.maintenance.state.checkpointed_lsn,
            oldest_sequence: oldest.unwrap_or(writer.next_sequence),
        };
        let empty = self.spare.take().unwrap_or_else(PendingRecords::new);
        assert!(empty.is_empty(), "no record is written twice");
        let pending = std::mem::replace(&mut self.pending, empty);
        self.barrier_bytes = pending.bytes();
        Some(Barrier { writer, pending, is_sealed: self.is_sealed })
    }

    /// Processes the result of a barrier, and returns the position up to which
    /// everything is durable.
    ///
    /// **Errors**: `StorageFailed`, which is permanent: the log refuses all further work. A full
    /// disk is not an error. Admission keeps enough space free, but another program may use it up.
    /// The records then stay in memory, the position does not advance, and `wants_barrier` is false
    /// until there is space again. The same holds for any other failure to create a segment.
    pub fn finish_barrier(&mut self, finished: FinishedBarrier) -> Result<Lsn> {
        let FinishedBarrier { mut writer, mut pending, result } = finished;
        assert!(self.writer.is_none(), "only the running barrier finishes");
        assert_eq!(pending.batch.first_lsn, self.durable_lsn + 1, "barriers finish in order");
        let synced_lsn = writer.durable_lsn;
        self.room = writer.room();
        let mut ready = std::mem::take(&mut writer.ready);
        ready.append(&mut self.ready);
        self.ready = ready;
        self.ready_bytes = self.ready.iter().map(|file| file.bytes).sum();
        self.writer = Some(writer);
        self.barrier_bytes = 0;
        let written = match result {
            Ok(written) => written,
            Err(error) => {
                self.fail(Code::StorageFailed, error.message);
                return self.check();
            }
        };
        if let Some(bytes) = written.available_bytes {
            self.space.available_bytes = bytes;
        }
        if let Some(error) = written.deferred_by {
            assert_eq!(synced_lsn, self.durable_lsn, "a deferred barrier has written nothing");
            pending.extend(&mut self.pending);
            self.spare = Some(std::mem::replace(&mut self.pending, pending));
            self.is_deferred = true;
            self.back_off(error);
            return self.check();
        }
        assert_eq!(synced_lsn, pending.batch.last_lsn, "only what was synced counts as durable");
        assert_eq!(written.locations.len(), pending.runs.len(), "all entries have a location");
        let used = self.live.len();
        for live in written.segments {
            match self.live.back_mut().filter(|back| Arc::ptr_eq(&back.segment, &live.segment)) {
                Some(back) => *back = live,
                None => {
                    assert!(
                        !self.is_live(&live.segment.file),
                        "a file holds one segment at a time"
                    );
                    self.live.push_back(live);
                }
            }
        }
        if self.live.len() != used {
            self.size_next_segment();
            self.maintenance.reconsider_oldest();
        }
        for (run, location) in pending.runs.iter().zip(written.locations) {
            run.group.lock().place(run.lsn, location);
        }
        self.durable_lsn = self.durable_lsn.max(pending.batch.last_lsn);
        if pending.batch.bytes.capacity() > BUFFER_BYTES_MAX {
            self.maintenance.garbage.push(pending.batch.bytes.release());
        }
        pending.clear();
        self.spare = Some(pending);
        self.check()
    }

    /// The next segment is as large as all segments in use together, within limits.
    fn size_next_segment(&mut self) {
        self.segment_bytes =
            self.live_bytes().clamp(self.options.first_bytes(), self.options.segment_bytes);
    }

    /// Whether a file holds records that the checkpoint may lack.
    fn is_live(&self, file: &SegmentFile) -> bool {
        self.live.iter().any(|live| live.segment.file.path == file.path)
    }

    /// The size of the segments in use.
    fn live_bytes(&self) -> u64 {
        self.live.iter().map(|live| live.segment.file.bytes).sum()
    }

    /// The size of the segments in use and of the prepared ones.
    fn journal_bytes(&self) -> u64 {
        self.live_bytes() + self.ready_bytes
    }

    /// After this many bytes of new log, a group should take a snapshot and compact. This is at
    /// most a quarter of the journal, which must hold the new entries, those retained for slow
    /// followers, and the writes of other groups. The overflow is written a second time, into
    /// the checkpoint. It is also at most an eighth of the room that the log has on its disk.
    pub fn compact_after_bytes(&self) -> u64 {
        let room_bytes = self.usable_bytes() + self.journal_bytes() + self.maintenance.disk_bytes;
        // It is rounded, so that it seldom changes.
        let bytes = (room_bytes / 8).max(1).next_multiple_of(self.options.first_bytes() / 2);
        bytes.min(self.options.journal_bytes_max() / 4)
    }

    /// Bytes that stay free on the disk.
    pub fn free_bytes_min(&self) -> u64 {
        self.options.free_bytes_min
    }

    fn check(&self) -> Result<Lsn> {
        match &self.failed {
            Some(error) => Err(error.clone()),
            None => Ok(self.durable_lsn),
        }
    }

    /// Takes the log out of service permanently.
    fn fail(&mut self, code: Code, cause: String) {
        if self.failed.is_none() {
            let message = format!("the log is out of service until the node is restarted: {cause}");
            self.failed = Some(Error::rejected(code, message));
        }
    }

    /// Returns a reader for the entries of a group. It finds only entries that a barrier has
    /// written, and returns an `Internal` error for others.
    pub fn reader(&self, log_id: LogId) -> Arc<dyn EntryReader> {
        let nothing = || Arc::new(GroupIndex::new(log_id, 0, 0));
        let group = self.groups.get(&log_id).map_or_else(nothing, Arc::clone);
        Arc::new(GroupReader { group, checkpoint: Arc::clone(&self.checkpoint) })
    }

    /// Whether an entry is read from the checkpoint, rather than from the journal.
    pub fn is_checkpointed(&self, log_id: LogId, index: Index) -> bool {
        self.groups.get(&log_id).is_some_and(|group| index <= group.lock().checkpointed().1)
    }

    pub fn status(&self) -> LogStatus {
        LogStatus {
            appended_lsn: self.appended_lsn,
            durable_lsn: self.durable_lsn,
            journal_bytes: self.journal_bytes(),
            checkpoint_bytes: self.maintenance.disk_bytes,
            segments: self.live.len(),
            full: self.admission(1) == LogAdmission::Full,
            free_bytes: self.space.available_bytes,
        }
    }

    /// Writes the pending records, seals the journal and closes sled. The directory can be reopened
    /// when this returns. Finish all barriers and jobs first: nothing can be written while a
    /// barrier is in progress.
    ///
    /// **Errors**: `NoSpace` if the disk has no room for the last records; any error
    /// from a barrier.
    pub fn close(mut self) -> Result<()> {
        let appended_lsn = self.appended_lsn;
        if !self.is_sealed {
            self.put_seal();
        }
        let sealed = match self.begin_barrier() {
            Some(barrier) => self.finish_barrier(barrier.run()),
            None => self.check(),
        };
        self.checkpoint.close()?;
        if sealed? < appended_lsn {
            if let Some(error) = self.temporary_failure() {
                let message = format!(
                    "the last records of the log were not written, and none of them had been \
                     acknowledged: {error}"
                );
                return Err(Error::rejected(error.code, message));
            }
            let message = "there is no space, so the last records of the log were not written. None of them had been acknowledged: \
                           free space, and open the node again";
            return Err(Error::rejected(Code::NoSpace, message));
        }
        Ok(())
    }

    fn put_seal(&mut self) {
        self.put(0, RecordKind::Seal, true, |_| {});
    }
}

#[cfg(test)]
mod tests;

fn too_small(files: &SegmentFiles, bytes: u64) -> Error {
    let message = format!(
        "the disk of {} has {} MiB for the log, which needs one of 256 MiB at least",
        files.display(),
        bytes >> 20
    );
    Error::rejected(Code::NoSpace, message)
}
