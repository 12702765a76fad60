//! Recovers a log when it is opened: loads the checkpoint, then replays the later journal records.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;

use super::assembly::{Assembled, RawRecord, RecordAssembler};
use super::batch::{BATCH_HEADER_BYTES, BLOCK_BYTES};
use super::checkpoint::{
    CheckpointState, KeyValueStore, chunk_at, damaged, group_key, log_id_in, row_crc,
};
use super::codec::{
    self, DecodedRecord, JournalFrame, RecordKind, decode_change, entries_header, frames,
};
use super::index::{FrameAt, GroupIndex, RecordLocation};
use super::journal::LiveSegment;
use super::newest::NewestSegment;
use super::record::{EntryDeletion, LogId, Lsn, RecoveredGroup};
use super::segment::{
    CheckpointMark, FoundHeader, JOURNAL_FOLDER, Scanner, Segment, SegmentFile, SegmentFiles,
    UnreadableSegment,
};
use super::summary::SegmentSummary;
use crate::deliberate::{Bug, is_on};
use crate::disk::Disk;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Index;

/// Everything that was recovered.
pub(super) struct RecoveredLog {
    pub files: SegmentFiles,
    /// The numbers of all segment files that were found.
    numbers: BTreeSet<u64>,
    pub groups: BTreeMap<LogId, RecoveredGroup>,
    pub indexes: BTreeMap<LogId, Arc<GroupIndex>>,
    /// Oldest first.
    pub live: VecDeque<LiveSegment>,
    /// Files that hold no live records.
    pub free: Vec<SegmentFile>,
    pub next_sequence: u64,
    pub next_batch: u64,
    pub last_lsn: Lsn,
    pub next_log_id: LogId,
    pub is_sealed: bool,
    /// See [`NewestSegment::sealed_lsn`].
    sealed_lsn: Lsn,
    /// The last live segment ends with a part of a record that a crash left incomplete.
    pub has_partial_end: bool,
    pub store: Arc<dyn KeyValueStore>,
    pub state: CheckpointState,
    /// The replayed records that delete entries.
    pub deletions: Vec<EntryDeletion>,
}

/// Recovers a log. This completes or rolls back a change that a crash interrupted, and makes the
/// recovered state durable. `open_store` is told what the checkpoint must hold at least.
pub(super) fn recover(
    disk: Arc<dyn Disk>,
    open_store: impl FnOnce(CheckpointMark) -> Result<(Arc<dyn KeyValueStore>, CheckpointState)>,
) -> Result<RecoveredLog> {
    let (files, found) = SegmentFiles::open(disk)?;
    let numbers: BTreeSet<u64> = found.iter().map(|file| file.number).collect();
    let mut segments = Vec::new();
    let mut fresh = Vec::new();
    let mut unreadable = Vec::new();
    for file in found {
        match file.identify()? {
            FoundHeader::Used(header) => {
                let segment = Segment::new(header, file, SegmentSummary::default());
                segments.push(Arc::new(segment));
            }
            FoundHeader::Fresh => fresh.push(file),
            // It is missed only if it is needed.
            FoundHeader::Unreadable(damaged) => unreadable.push(damaged),
        }
    }
    segments.sort_by_key(|segment| segment.header.sequence);
    let named = files.read_newest()?;
    let is_end_known = named.is_some();
    let named = match (named, unreadable.first()) {
        // Nothing shows that it was free.
        (None, Some(damaged)) => return Err(damaged.error()),
        (named, _) => named.unwrap_or_default(),
    };
    // The process may have died after naming a segment and before using it.
    if segments.last().map_or(0, |last| last.header.sequence) < named.sequence {
        require_file(&files, named.number, &unreadable, &numbers)?;
    }
    let mark = segments.last().map_or(CheckpointMark::default(), |newest| newest.header.checkpoint);
    let (store, state) = open_store(mark)?;
    let mut recovered = RecoveredLog {
        files,
        numbers,
        groups: BTreeMap::new(),
        indexes: BTreeMap::new(),
        live: VecDeque::new(),
        free: fresh,
        next_sequence: segments.last().map_or(1, |newest| newest.header.sequence + 1),
        next_batch: 1,
        last_lsn: state.checkpointed_lsn,
        next_log_id: state.next_log_id.max(1),
        is_sealed: true,
        sealed_lsn: named.sealed_lsn,
        has_partial_end: false,
        store,
        state,
        deletions: Vec::new(),
    };
    recovered.load_groups()?;
    let has_header = segments.last().is_some_and(|last| last.file.number == named.number);
    recovered.replay(&segments, &unreadable)?;
    if recovered.newest().sequence < named.sequence {
        for number in [named.number, named.previous].into_iter().filter(|number| *number != 0) {
            require_file(&recovered.files, number, &unreadable, &recovered.numbers)?;
        }
    }
    let verified = recovered.check_sealed(named.number, has_header);
    let verified = verified.and_then(|()| recovered.verify_checkpoint());
    verified.map_err(|error| {
        if is_end_known {
            name_unreadable(error, &unreadable)
        } else {
            let folder = recovered.files.disk().display(Path::new(JOURNAL_FOLDER));
            let cause =
                format!("{folder} has no intact file `newest`, and may lack its last segment");
            with_likely_cause(error, &cause)
        }
    })?;
    recovered.store.confirm()?;
    // A later segment is free, but keeps its header until the first sync of its next use.
    let newest = recovered.newest().sequence;
    for segment in segments.iter().filter(|segment| segment.header.sequence > newest) {
        segment.file.erase_torn_batch(BLOCK_BYTES as u64)?;
    }
    // These are free. But a power cut at their next use could keep the first batch without the new
    // header, which could not be told from lost data.
    for UnreadableSegment { file, .. } in &unreadable {
        tracing::warn!(
            file = &*file.display,
            "a segment that is not needed is damaged, and is dropped"
        );
        recovered.files.delete(file)?;
    }
    Ok(recovered)
}

/// A segment that is zeroed cannot be told from a free one, so its loss shows only as a gap.
fn name_unreadable(error: Error, unreadable: &[UnreadableSegment]) -> Error {
    match unreadable.first() {
        Some(damaged) => with_likely_cause(error, &damaged.describe()),
        None => error,
    }
}

fn with_likely_cause(error: Error, cause: &str) -> Error {
    match error.code {
        Code::Corrupted => {
            Error { message: format!("{cause}. That may be why {}", error.message), ..error }
        }
        _ => error,
    }
}

/// Fails if a file at the end of the journal is missing, or has lost its header. No batch follows
/// it, so only the file `newest` can reveal that. A crash leaves the old header or the new.
fn require_file(
    files: &SegmentFiles,
    number: u64,
    unreadable: &[UnreadableSegment],
    numbers: &BTreeSet<u64>,
) -> Result<()> {
    match unreadable.iter().find(|damaged| damaged.file.number == number) {
        Some(damaged) => Err(damaged.error()),
        None if numbers.contains(&number) => Ok(()),
        None => Err(files.missing(number)),
    }
}

impl RecoveredLog {
    /// The segment that holds the end of the journal.
    pub fn newest(&self) -> NewestSegment {
        let replayed_seal = if self.is_sealed { self.last_lsn.saturating_sub(1) } else { 0 };
        self.live.back().map_or(NewestSegment::default(), |live| NewestSegment {
            sequence: live.segment.header.sequence,
            number: live.segment.file.number,
            previous: 0,
            sealed_lsn: self.sealed_lsn.max(replayed_seal),
        })
    }

    /// Fails if the journal ends before its last seal. `number` is the file of the newest segment.
    fn check_sealed(&self, number: u64, has_header: bool) -> Result<()> {
        if self.last_lsn >= self.sealed_lsn || is_on(Bug::TakeDamageForATornEnd) {
            return Ok(());
        }
        let live = self.live.back().filter(|live| live.segment.file.number == number);
        let offset = live.map_or(if has_header { BLOCK_BYTES as u64 } else { 0 }, |live| live.end);
        Err(Error::damaged(format!(
            "{} is damaged at offset {offset}: the journal ends at position {}, but was durable up \
             to {}",
            self.files.display_segment(number),
            self.last_lsn,
            self.sealed_lsn
        )))
    }

    fn load_groups(&mut self) -> Result<()> {
        let mut rows = 0;
        let mut rows_crc = 0;
        let groups = &mut self.groups;
        let indexes = &mut self.indexes;
        let store = Arc::clone(&self.store);
        store.scan(&group_key(0), &group_key(LogId::MAX), &mut |key, row| {
            let damaged = || damaged(&*store, "the row of a group");
            let was_assigned = |log_id: &LogId| *log_id < self.next_log_id;
            let log_id = log_id_in(key).filter(was_assigned).ok_or_else(damaged)?;
            let group = RecoveredGroup::decode(log_id, row).ok_or_else(damaged)?;
            let index = GroupIndex::new(log_id, group.compacted_index, group.last_index);
            indexes.insert(log_id, Arc::new(index));
            groups.insert(log_id, group);
            rows += 1;
            rows_crc ^= row_crc(log_id, row);
            Ok(true)
        })?;
        if (rows, rows_crc) != (self.state.rows, self.state.rows_crc) {
            return Err(damaged(&*store, "rows of groups are missing or old"));
        }
        Ok(())
    }

    /// Replays the segments that hold records beyond the checkpoint, and finds out which
    /// files are free.
    fn replay(
        &mut self,
        segments: &[Arc<Segment>],
        unreadable: &[UnreadableSegment],
    ) -> Result<()> {
        let start = self.first_needed(segments)?;
        let mut replay = JournalReplay {
            assembly: RecordAssembler::default(),
            parts: Vec::new(),
            end: None,
            last_batch: None,
            sequence: 0,
            empty: None,
        };
        for (position, segment) in segments.iter().enumerate() {
            let replayed = position >= start && {
                let result = self.replay_segment(segment, &mut replay);
                let is_first = replay.end.is_none();
                let before = is_first.then_some(segment.header.previous);
                result.map_err(|error| self.blame_header(unreadable, before, error))?
            };
            if !replayed {
                self.free.push(segment.file.clone());
            }
        }
        if self.live.is_empty() && self.state.checkpointed_lsn > 0 {
            let folder = self.files.display();
            let message = format!("the segments of the journal in {folder} are missing or damaged");
            return Err(name_unreadable(Error::damaged(message), unreadable));
        }
        if let Some(lsn) = replay.assembly.partial_lsn() {
            self.has_partial_end = true;
            self.forget_partial(lsn);
        }
        self.check_tail(segments, start, &replay, unreadable)?;
        self.settle_tail(&replay)?;
        Ok(())
    }

    /// Makes the last batch durable. If its writer was killed before the sync, or the sync failed,
    /// the batch may exist only in the page cache. It must be rewritten: after a failed sync the
    /// kernel marks the pages clean, so another sync alone would do nothing.
    fn settle_tail(&self, replay: &JournalReplay) -> Result<()> {
        let (Some(live), Some(begin)) = (self.live.back(), replay.last_batch) else {
            return Ok(());
        };
        let file = &live.segment.file;
        let mut bytes = vec![0; (live.end - begin) as usize];
        let count = file.read(&mut bytes, begin)?;
        file.write(&bytes[..count], begin)?;
        file.write(&live.segment.header.encode(), 0)?;
        file.sync()
    }

    /// Finds the cause of a gap in the journal. If a file with an unreadable header holds the
    /// missing batch, the error names that file. If the gap is before the first batch, its number
    /// is not known, and `before` is the file that must hold it.
    fn blame_header(
        &self,
        unreadable: &[UnreadableSegment],
        before: Option<u64>,
        gap: Error,
    ) -> Error {
        let holds_next = |UnreadableSegment { file, .. }: &&UnreadableSegment| {
            let found = Scanner::new(file).find(None, self.next_batch);
            before == Some(file.number)
                || matches!(found, Ok(Some((_, sequence))) if sequence == self.next_batch)
        };
        let holder = unreadable.iter().find(holds_next);
        holder.map_or_else(|| name_unreadable(gap, unreadable), UnreadableSegment::error)
    }

    /// Whether the file that was active before this segment is missing. That alone is not damage:
    /// the file may have been deleted when it was no longer needed.
    fn is_missing_before(&self, segment: &Segment) -> bool {
        let previous = segment.header.previous;
        previous != 0 && !self.numbers.contains(&previous)
    }

    /// The error if the records before a segment are neither in the journal nor in the checkpoint.
    /// Either their file is missing, or it was deleted after they were checkpointed, and the
    /// checkpoint has lost them.
    fn blame_missing(&self, later: &Segment) -> Error {
        let missing = self.files.display_segment(later.header.previous);
        let checkpoint = self.store.display();
        let moved = self.state.checkpointed_lsn;
        Error::damaged(format!(
            "{missing} is missing. If nobody has removed it, then {checkpoint} is damaged: it holds \
             only what was moved up to position {moved}"
        ))
    }

    /// The error if whole segments are gone as if they had been checkpointed, but the checkpoint
    /// does not have their records.
    fn blame_checkpoint(&self, later: &Segment) -> Error {
        let file = &later.file.display;
        let moved = self.state.checkpointed_lsn;
        let what = format!(
            "it holds what was moved up to position {moved}, and the segments that follow are gone \
             up to {file}"
        );
        damaged(&*self.store, &what)
    }

    /// The position in `segments` of the last one that begins at or before the first
    /// record to replay.
    fn first_needed(&self, segments: &[Arc<Segment>]) -> Result<usize> {
        let mut start = 0;
        for (position, segment) in segments.iter().enumerate() {
            let mut scanner = Scanner::new(&segment.file);
            let Some(batch) = scanner.next(Some(segment.header.salt))? else { continue };
            let first = frames(batch.frames).next().flatten();
            let begins = first.is_some_and(|(_, frame)| begins_record(&frame));
            // A segment that begins in the middle of a record needs the segment before it, unless
            // that record is in the checkpoint.
            if batch.header.first_lsn < self.state.checkpointed_lsn + 1 + u64::from(begins) {
                start = position;
            }
        }
        Ok(start)
    }

    /// Replays a segment. Returns whether it holds any batch.
    fn replay_segment(
        &mut self,
        segment: &Arc<Segment>,
        replay: &mut JournalReplay,
    ) -> Result<bool> {
        let mut scanner = Scanner::new(&segment.file);
        let mut last_lsn = None;
        let mut filled_bytes = 0;
        while let Some(batch) = scanner.next(Some(segment.header.salt))? {
            let expected = replay.end.as_ref().map(|_| self.next_batch);
            // The first batch must not continue a record that is to be replayed.
            let first = frames(batch.frames).next().flatten();
            let may_add = expected.is_some() || first.is_none_or(|(_, it)| begins_record(&it));
            let begins = batch.header.first_lsn <= self.last_lsn + u64::from(may_add);
            if expected.is_some_and(|expected| expected != batch.header.sequence) || !begins {
                let are_gone = replay.sequence + 1 < segment.header.sequence;
                return Err(match &replay.end {
                    _ if self.is_missing_before(segment) => self.blame_missing(segment),
                    Some(_) if are_gone => self.blame_checkpoint(segment),
                    Some((file, offset)) => file.corrupted(*offset, "later batches are intact"),
                    None => {
                        match replay.empty.take_if(|file| file.number == segment.header.previous) {
                            Some(file) => {
                                file.corrupted(BLOCK_BYTES as u64, "later batches are intact")
                            }
                            None => segment
                                .file
                                .corrupted(batch.offset, "the records before are missing"),
                        }
                    }
                });
            }
            let mut position = batch.offset + BATCH_HEADER_BYTES as u64;
            for frame in frames(batch.frames) {
                let malformed = || {
                    let at = (position - batch.offset) as usize - BATCH_HEADER_BYTES;
                    if codec::begins_with_newer(&batch.frames[at..]) {
                        segment.file.written_by_newer(position)
                    } else {
                        segment.file.corrupted(position, "a frame cannot be decoded")
                    }
                };
                let (bytes, frame) = frame.ok_or_else(malformed)?;
                last_lsn = Some(frame.lsn);
                let length = bytes.len() as u32;
                let at = FrameAt { segment: Arc::clone(segment), offset: position as u32, length };
                self.replay_frame(&frame, at, replay)?;
                position += u64::from(length);
            }
            filled_bytes += batch.header.total_bytes() as u64;
            self.next_batch = batch.header.sequence + 1;
            replay.end = Some((segment.file.clone(), batch.offset + batch.header.block_bytes()));
            replay.last_batch = Some(batch.offset);
        }
        replay.sequence = segment.header.sequence;
        let Some(last_lsn) = last_lsn else {
            // This segment has no valid batch. If later batches exist, the damage is here.
            if let Some(end) = &mut replay.end {
                *end = (segment.file.clone(), scanner.offset());
            }
            replay.empty = Some(segment.file.clone());
            return Ok(false);
        };
        let end = scanner.offset();
        self.live.push_back(LiveSegment {
            segment: Arc::clone(segment),
            end,
            last_lsn,
            filled_bytes,
        });
        Ok(true)
    }

    fn replay_frame(
        &mut self,
        frame: &JournalFrame<'_>,
        at: FrameAt,
        replay: &mut JournalReplay,
    ) -> Result<()> {
        if frame.lsn <= self.state.checkpointed_lsn {
            return Ok(());
        }
        if begins_record(frame) {
            if let Some(lsn) = replay.assembly.partial_lsn() {
                self.forget_partial(lsn);
            }
            replay.parts.clear();
        }
        replay.parts.push(at.clone());
        let file = &at.segment.file;
        let offset = u64::from(at.offset);
        match replay.assembly.add(frame) {
            Assembled::Incomplete => Ok(()),
            Assembled::Orphan => Err(file.corrupted(offset, "the first part of it is missing")),
            Assembled::Complete(record) => {
                if record.lsn != self.last_lsn + 1 {
                    return Err(file.corrupted(offset, "the record before is missing"));
                }
                self.last_lsn = record.lsn;
                self.is_sealed = record.kind == RecordKind::Seal;
                let location = match &replay.parts[..] {
                    [] | [_] => RecordLocation::Frame(at.clone()),
                    parts => RecordLocation::Parts(parts.into()),
                };
                self.replay_record(&record, location)
                    .ok_or_else(|| file.corrupted(offset, "the record contradicts those before"))
            }
        }
    }

    /// Discards the record at `lsn`, which a power cut left incomplete, so that no segment
    /// ends with it.
    fn forget_partial(&mut self, lsn: Lsn) {
        for live in &mut self.live {
            live.last_lsn = live.last_lsn.min(lsn - 1);
        }
    }

    fn replay_record(&mut self, record: &RawRecord<'_>, location: RecordLocation) -> Option<()> {
        let log_id = record.log_id;
        let change = decode_change(record.kind, &record.payload)?;
        let deleted = match &change {
            DecodedRecord::Compact { index, .. } => Some(*index),
            DecodedRecord::Reset { .. } | DecodedRecord::Removed => Some(Index::MAX),
            _ => None,
        };
        self.deletions.extend(deleted.map(|index| EntryDeletion {
            lsn: record.lsn,
            log_id,
            index,
        }));
        match &change {
            DecodedRecord::Seal => return Some(()),
            DecodedRecord::Created { group_id } => {
                self.next_log_id = self.next_log_id.max(log_id + 1);
                self.groups.insert(log_id, RecoveredGroup::new(log_id, *group_id));
                self.indexes.insert(log_id, Arc::new(GroupIndex::new(log_id, 0, 0)));
                return Some(());
            }
            DecodedRecord::Removed => {
                self.groups.remove(&log_id)?;
                self.indexes.remove(&log_id)?;
                return Some(());
            }
            _ => {}
        }
        self.groups.get_mut(&log_id)?.fold(&change)?;
        let mut runs = self.indexes.get(&log_id)?.lock();
        match &change {
            DecodedRecord::Entries(header) => {
                runs.append(*header, record.lsn, location).then_some(())?
            }
            DecodedRecord::Compact { index, .. } => runs.compact(*index),
            DecodedRecord::Reset { index, .. } => runs.reset(*index),
            _ => {}
        }
        Some(())
    }

    /// Fails if there is an intact batch after the end of the journal. Only the last write can be
    /// torn, so that indicates damage.
    fn check_tail(
        &self,
        segments: &[Arc<Segment>],
        start: usize,
        replay: &JournalReplay,
        unreadable: &[UnreadableSegment],
    ) -> Result<()> {
        let next = if replay.end.is_some() { self.next_batch } else { 1 };
        let newest = self.live.back().map(|live| live.segment.header.sequence);
        for segment in segments.iter().skip(start) {
            let is_newest = Some(segment.header.sequence) == newest;
            if !is_newest && self.live.iter().any(|live| Arc::ptr_eq(&live.segment, segment)) {
                continue;
            }
            let mut scanner = Scanner::new(&segment.file);
            let end = match self.live.back() {
                Some(live) if is_newest => live.end,
                _ => 0,
            };
            scanner.skip_to(end.max(BLOCK_BYTES as u64));
            let bad = scanner.offset();
            let follows = scanner.find(Some(segment.header.salt), next)?;
            if follows.is_some() && !is_on(Bug::TakeDamageForATornEnd) {
                return Err(segment.file.corrupted(bad, "a later batch is intact"));
            }
        }
        for damaged in unreadable {
            if Scanner::new(&damaged.file).find(None, next)?.is_some() {
                return Err(Error::damaged(damaged.describe() + ", and it holds batches"));
            }
        }
        Ok(())
    }

    /// Fails if the checkpoint lacks entries that it should have according to its rows
    /// and the journal.
    fn verify_checkpoint(&self) -> Result<()> {
        for (log_id, group) in &self.groups {
            let index = self.indexes.get(log_id).expect("each group has an index");
            assert_eq!(index.lock().last(), group.last_index, "the index ends with its group");
            let (compacted, last) = index.lock().checkpointed();
            let mut next = compacted + 1;
            while next <= last {
                let missing =
                    || damaged(&*self.store, &format!("entry {next} of log {log_id} is missing"));
                let (_, payload) = chunk_at(&*self.store, *log_id, next)?.ok_or_else(missing)?;
                let header = entries_header(&payload).ok_or_else(missing)?;
                let before = group.terms.partition_point(|(_, first)| *first <= next);
                let term = before.checked_sub(1).map(|position| group.terms[position].0);
                if header.last() < next || term != Some(header.term) {
                    return Err(missing());
                }
                next = header.last() + 1;
            }
        }
        Ok(())
    }
}

struct JournalReplay {
    assembly: RecordAssembler,
    /// The frames of the record that is being assembled.
    parts: Vec<FrameAt>,
    /// The end of the last batch, or the offset at which the next one was expected.
    end: Option<(SegmentFile, u64)>,
    /// Where the last batch begins, in the last live segment.
    last_batch: Option<u64>,
    /// The sequence number of the last segment that was read.
    sequence: u64,
    /// The last segment that had no intact batch.
    empty: Option<SegmentFile>,
}

fn begins_record(frame: &JournalFrame<'_>) -> bool {
    matches!(frame.part, super::codec::FramePart::Whole | super::codec::FramePart::First)
}
