//! Moves the live data of the oldest segment into the checkpoint.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use raft::eraftpb::Entry;

use super::assembly::{Assembled, RawRecord, RecordAssembler};
use super::checkpoint::{
    BATCH_ROWS, CheckpointState, KeyValueStore, STATE_KEY, WriteBatch, compact_chunks, damaged,
    delete_chunks, group_key, put_chunk, row_crc, truncate_chunks,
};
use super::codec::{
    DecodedRecord, EntriesHeader, JournalFrame, decode_change, frames, take_entries,
};
use super::journal::LiveSegment;
use super::record::{LogId, Lsn, RecoveredGroup};
use super::segment::{Scanner, SegmentFile};
use crate::deliberate::{Bug, is_on};
use crate::types::error::Result;
use crate::types::ids::Index;

/// Entries go into the checkpoint in chunks of about this size.
const CHUNK_BYTES: usize = 56 << 10;
/// Changes are applied in atomic batches of about half a segment, up to this size. Each batch with
/// entries costs a sync.
const CHANGES_BYTES_MAX: u64 = 4 << 20;

/// What to move into the checkpoint. Entries that later records overwrote or compacted are left
/// out, so the plan must not run before those records are durable.
pub(super) struct CheckpointPlan {
    /// All live segments. The first is the one to move; the others may hold the rest of
    /// its last record.
    pub segments: Vec<LiveSegment>,
    /// For each group, the records that hold needed entries, as (position, first index, last
    /// index), ascending.
    pub needed: BTreeMap<LogId, Vec<(Lsn, Index, Index)>>,
    /// The plan may run when everything up to this position is durable.
    pub durable_from: Lsn,
}

impl CheckpointPlan {
    /// The last record to move.
    pub fn last_lsn(&self) -> Lsn {
        self.segments.first().map_or(0, |oldest| oldest.last_lsn)
    }

    /// Moves the records into the checkpoint. They are durable there when this returns.
    pub fn run(&self, store: Arc<dyn KeyValueStore>) -> Result<CheckpointState> {
        let state = CheckpointState::read(&*store)?
            .ok_or_else(|| damaged(&*store, "its progress row is missing"))?;
        let mut checkpointer = Checkpointer {
            plan: self,
            store,
            state,
            changes: WriteBatch::default(),
            groups: BTreeMap::new(),
            chunks: BTreeMap::new(),
            chunk_bytes: 0,
        };
        if !self.take_summary(&mut checkpointer)? {
            self.take_records(&mut checkpointer)?;
        }
        checkpointer.commit(self.last_lsn().max(checkpointer.state.checkpointed_lsn))?;
        if !is_on(Bug::ReleaseBeforeTheCheckpointIsSynced) {
            checkpointer.store.sync()?;
        }
        Ok(checkpointer.state)
    }

    /// Processes the records from the in-memory summary. Returns `false`, without processing any,
    /// if the file must be read instead.
    fn take_summary(&self, checkpointer: &mut Checkpointer<'_>) -> Result<bool> {
        let Some(oldest) = self.segments.first() else { return Ok(false) };
        let summary = oldest.segment.summary();
        let has_needed =
            self.needed.values().flatten().all(|(lsn, ..)| summary.has_entries_of(*lsn));
        if !has_needed {
            return Ok(false);
        }
        let Some(summarized) = summary.frames() else { return Ok(false) };
        let mut assembly = RecordAssembler::default();
        for frame in frames(summarized) {
            let file = &oldest.segment.file;
            let (_, frame) = frame.ok_or_else(|| file.corrupted(0, "its summary is damaged"))?;
            self.take_frame(checkpointer, &mut assembly, &frame, (file, 0))?;
        }
        Ok(true)
    }

    fn take_records(&self, checkpointer: &mut Checkpointer<'_>) -> Result<()> {
        let last_lsn = self.last_lsn();
        let mut assembly = RecordAssembler::default();
        let mut position = checkpointer.state.checkpointed_lsn;
        for live in &self.segments {
            let mut scanner = Scanner::new(&live.segment.file);
            while scanner.offset() < live.end && position < last_lsn {
                let offset = scanner.offset();
                let file = &live.segment.file;
                let damaged = || file.corrupted(offset, "a batch written before is unreadable");
                let salt = Some(live.segment.header.salt);
                let batch = scanner.next(salt)?.ok_or_else(damaged)?;
                for frame in frames(batch.frames) {
                    let (_, frame) = frame.ok_or_else(damaged)?;
                    if self.take_frame(checkpointer, &mut assembly, &frame, (file, offset))? {
                        position = frame.lsn;
                    }
                }
            }
        }
        Ok(())
    }

    /// Processes a frame if its record is to be moved. Returns whether the frame
    /// completed a record.
    fn take_frame(
        &self,
        checkpointer: &mut Checkpointer<'_>,
        assembly: &mut RecordAssembler,
        frame: &JournalFrame<'_>,
        (file, offset): (&SegmentFile, u64),
    ) -> Result<bool> {
        if frame.lsn <= checkpointer.state.checkpointed_lsn || frame.lsn > self.last_lsn() {
            return Ok(false);
        }
        match assembly.add(frame) {
            Assembled::Complete(record) => checkpointer.take(record, file, offset).map(|()| true),
            _ => Ok(false),
        }
    }
}

struct Checkpointer<'a> {
    plan: &'a CheckpointPlan,
    store: Arc<dyn KeyValueStore>,
    state: CheckpointState,
    changes: WriteBatch,
    groups: BTreeMap<LogId, CheckpointedGroup>,
    /// Entries buffered until their chunk is full.
    chunks: BTreeMap<LogId, EntryChunk>,
    chunk_bytes: usize,
}

struct CheckpointedGroup {
    /// As of the last record processed; `None` if the group was removed.
    state: Option<RecoveredGroup>,
    /// The stored row's contribution to `rows_crc`; `None` if the group has no row.
    stored_crc: Option<u64>,
    is_changed: bool,
    /// The pending changes delete the stored entries starting at this index.
    cut: Index,
}

impl CheckpointedGroup {
    fn new() -> CheckpointedGroup {
        CheckpointedGroup { state: None, stored_crc: None, is_changed: false, cut: Index::MAX }
    }
}

#[derive(Default)]
struct EntryChunk {
    entries: Vec<Entry>,
    bytes: usize,
}

impl Checkpointer<'_> {
    fn take(&mut self, record: RawRecord<'_>, file: &SegmentFile, offset: u64) -> Result<()> {
        let unreadable = || file.corrupted(offset, "a record cannot be decoded");
        let change = decode_change(record.kind, &record.payload).ok_or_else(unreadable)?;
        if matches!(change, DecodedRecord::Seal) {
            return Ok(());
        }
        let log_id = record.log_id;
        let known_groups = self.groups.len();
        self.load(log_id)?;
        let unknown = || file.corrupted(offset, "a record of an unknown group");
        match &change {
            DecodedRecord::Created { group_id } => {
                self.state.next_log_id = self.state.next_log_id.max(log_id + 1);
                self.group(log_id).state = Some(RecoveredGroup::new(log_id, *group_id));
            }
            DecodedRecord::Removed => {
                self.group(log_id).state = None;
                self.delete_all(log_id);
            }
            _ => {
                let state = self.group(log_id).state.as_mut().ok_or_else(unknown)?;
                let last_before = state.last_index;
                state.fold(&change).ok_or_else(unreadable)?;
                match &change {
                    DecodedRecord::Entries(header) => {
                        self.take_entries(&record, *header, last_before)
                            .ok_or_else(unreadable)??;
                    }
                    DecodedRecord::Reset { .. } => self.delete_all(log_id),
                    _ => {}
                }
            }
        }
        self.group(log_id).is_changed = true;
        // Only new groups count: many busy ones would otherwise cost a row for each record.
        let has_many_rows = self.groups.len() / BATCH_ROWS > known_groups / BATCH_ROWS;
        let bytes = (self.changes.bytes + self.chunk_bytes) as u64;
        if has_many_rows || bytes >= CHANGES_BYTES_MAX.min(file.bytes / 2) {
            self.commit(record.lsn)?;
        }
        Ok(())
    }

    /// `None` if the record is damaged.
    fn take_entries(
        &mut self,
        record: &RawRecord<'_>,
        header: EntriesHeader,
        last_before: Index,
    ) -> Option<Result<()>> {
        let log_id = record.log_id;
        // Only the store has to be truncated: no record in the plan overwrites entries that the
        // plan needs. Skip entries that a pending change already deletes. A second truncation would
        // start from the store's contents, and would resurrect what the first one deleted.
        let overwrites = header.first <= last_before && header.first < self.group(log_id).cut;
        if overwrites && !is_on(Bug::KeepTruncatedInTheCheckpoint) {
            self.group(log_id).cut = header.first;
            let truncated = truncate_chunks(&*self.store, &mut self.changes, log_id, header.first);
            if truncated.is_err() {
                return Some(truncated);
            }
        }
        let needed = self.plan.needed.get(&log_id).map_or(&[][..], |runs| runs);
        let position = needed.binary_search_by_key(&record.lsn, |(lsn, ..)| *lsn);
        let Ok(position) = position else { return Some(Ok(())) };
        let (_, first, last) = needed[position];
        let payload = Bytes::copy_from_slice(&record.payload);
        take_entries(&payload, first, last, |entry| {
            self.add(log_id, entry);
            true
        })?;
        Some(Ok(()))
    }

    fn add(&mut self, log_id: LogId, entry: Entry) {
        let bytes = entry.data.len() + entry.context.len() + 8;
        let chunk = self.chunks.entry(log_id).or_default();
        let follows = chunk.entries.last().is_none_or(|last| {
            last.term == entry.term
                && last.index + 1 == entry.index
                && chunk.bytes + bytes <= CHUNK_BYTES
        });
        if !follows {
            let full = std::mem::take(chunk);
            self.put(log_id, full);
        }
        let chunk = self.chunks.entry(log_id).or_default();
        chunk.entries.push(entry);
        chunk.bytes += bytes;
        self.chunk_bytes += bytes;
    }

    fn put(&mut self, log_id: LogId, chunk: EntryChunk) {
        put_chunk(&mut self.changes, log_id, &chunk.entries);
        self.chunk_bytes -= chunk.bytes;
    }

    /// Applies everything up to `lsn`, atomically.
    fn commit(&mut self, lsn: Lsn) -> Result<()> {
        assert!(lsn >= self.state.checkpointed_lsn, "a checkpoint never goes back");
        for (log_id, chunk) in std::mem::take(&mut self.chunks) {
            self.put(log_id, chunk);
        }
        assert_eq!(self.chunk_bytes, 0, "a batch has all entries up to its position");
        for (log_id, group) in &mut self.groups {
            group.cut = Index::MAX;
            if !std::mem::take(&mut group.is_changed) {
                continue;
            }
            let key = group_key(*log_id);
            if let Some(crc) = group.stored_crc.take() {
                self.state.rows_crc ^= crc;
                self.state.rows -= 1;
            }
            let Some(state) = &group.state else {
                self.changes.delete(key);
                continue;
            };
            let row = state.encode();
            let crc = row_crc(*log_id, &row);
            group.stored_crc = Some(crc);
            self.state.rows_crc ^= crc;
            self.state.rows += 1;
            let compacted = state.compacted_index;
            let last = state.last_index;
            self.changes.put(key, row);
            compact_chunks(&*self.store, &mut self.changes, *log_id, compacted, last)?;
        }
        self.state.checkpointed_lsn = lsn;
        let mut changes = std::mem::take(&mut self.changes);
        changes.put(STATE_KEY.to_vec(), self.state.encode());
        self.store.apply(changes)
    }

    fn delete_all(&mut self, log_id: LogId) {
        delete_chunks(&mut self.changes, log_id, 0, Index::MAX);
        self.group(log_id).cut = 0;
    }

    fn load(&mut self, log_id: LogId) -> Result<()> {
        if self.groups.contains_key(&log_id) {
            return Ok(());
        }
        let key = group_key(log_id);
        let mut group = CheckpointedGroup::new();
        if let Some(row) = self.store.get(&key)? {
            let damaged = || damaged(&*self.store, &format!("the row of log {log_id}"));
            group.state = Some(RecoveredGroup::decode(log_id, &row).ok_or_else(damaged)?);
            group.stored_crc = Some(row_crc(log_id, &row));
        }
        self.groups.insert(log_id, group);
        Ok(())
    }

    fn group(&mut self, log_id: LogId) -> &mut CheckpointedGroup {
        self.groups.entry(log_id).or_insert_with(CheckpointedGroup::new)
    }
}
