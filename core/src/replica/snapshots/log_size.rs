//! The size of the committed log in bytes, between any two indexes.
//!
//! A replica that is restarted often must still take snapshots and bound the log that it retains.
//! So the measurements are recorded in its metadata from time to time, and a start reads only the
//! entries after the last recorded one.

use raft::eraftpb::Entry;

use crate::deliberate::{Bug, is_on};
use crate::replica::consensus::ReplicaStorage;
use crate::replica::context::Context;
use crate::replica::data::entry::entry_bytes;
use crate::replica::data::meta::LogMark;
use crate::types::error::Result;
use crate::types::ids::Index;

/// Sizes are accurate to this fraction of `snapshot_log_bytes`.
const MARKS_PER_LIMIT: u64 = 16;
/// Beyond this number, older marks are thinned out.
const MARKS_MAX: usize = 128;
/// Limit on the bytes of log that a start must read to measure them.
const UNRECORDED_BYTES_MAX: u64 = 1 << 20;

#[derive(Default)]
pub struct LogSize {
    /// Ascending. The first one is at or before the start of the log.
    marks: Vec<LogMark>,
    /// The last committed entry.
    end: LogMark,
    /// The `total_bytes` of the last recorded mark.
    recorded_bytes: u64,
}

impl LogSize {
    /// Measures a recovered log that is committed up to `commit_index`. Blocks while it reads.
    ///
    /// **Errors**: those of reading the log.
    pub fn recover<C>(cx: &Context<C>, log: &ReplicaStorage, commit_index: Index) -> Result<Self> {
        let compacted = log.compacted_index();
        let mut marks = cx.meta.log_marks.clone();
        marks.retain(|mark| mark.index <= commit_index);
        let mut size = LogSize::default();
        match (marks.first(), marks.last()) {
            (Some(first), Some(&end)) if (first.index..end.index).contains(&compacted) => {
                size = LogSize { marks, end, recorded_bytes: end.total_bytes };
            }
            _ => size.reset(compacted),
        }
        log.scan(size.end.index, commit_index, |entries| {
            size.add(cx, entries);
            Ok(())
        })?;
        if commit_index > compacted && is_on(Bug::ForgetTheSizeOfTheLog) {
            size.reset(commit_index);
        }
        Ok(size)
    }

    /// The log is empty, and begins after `index`.
    pub fn reset(&mut self, index: Index) {
        self.end.index = index;
        self.marks = vec![self.end];
        self.recorded_bytes = self.end.total_bytes;
    }

    pub fn on_committed<C>(&mut self, cx: &mut Context<C>, entries: &[Entry]) {
        self.add(cx, entries);
        let unrecorded_bytes_max = limit_bytes(cx).min(UNRECORDED_BYTES_MAX);
        if self.end.total_bytes - self.recorded_bytes >= unrecorded_bytes_max {
            self.recorded_bytes = self.end.total_bytes;
            cx.meta.log_marks = self.marks.iter().copied().chain([self.end]).collect();
            cx.record_meta();
        }
    }

    /// Two adjacent marks are at most a step apart, or a single entry.
    fn add<C>(&mut self, cx: &Context<C>, entries: &[Entry]) {
        let follows = |first: &Entry| first.index == self.end.index + 1;
        assert!(entries.first().is_none_or(follows), "each entry is measured once");
        let step_bytes = limit_bytes(cx) / MARKS_PER_LIMIT;
        for entry in entries {
            let total_bytes = self.end.total_bytes + entry_bytes(entry);
            if self.marks.last().is_none_or(|last| total_bytes - last.total_bytes > step_bytes) {
                self.mark_end();
            }
            self.end = LogMark { index: entry.index, total_bytes };
        }
    }

    /// Makes the sizes from the current end of the log exact.
    pub fn mark_end(&mut self) {
        if self.marks.last() == Some(&self.end) {
            return;
        }
        if self.marks.len() >= MARKS_MAX {
            let mut keeps = (0..).map(|position| position % 2 == 0 || position >= MARKS_MAX / 2);
            self.marks.retain(|_| keeps.next() == Some(true));
        }
        self.marks.push(self.end);
    }

    pub fn on_compacted(&mut self, index: Index) {
        let covered = self.marks.partition_point(|mark| mark.index <= index);
        self.marks.drain(..covered.saturating_sub(1));
    }

    /// A running total that never decreases. Only differences have a meaning.
    pub fn total_bytes(&self) -> u64 {
        self.end.total_bytes
    }

    /// The bytes of the entries in `(from, to]`.
    pub fn bytes_between(&self, from: Index, to: Index) -> u64 {
        self.total_bytes_at(to).saturating_sub(self.total_bytes_at(from))
    }

    fn total_bytes_at(&self, index: Index) -> u64 {
        if index >= self.end.index {
            return self.end.total_bytes;
        }
        let position = self.marks.partition_point(|mark| mark.index <= index).saturating_sub(1);
        self.marks.get(position).unwrap_or(&self.end).total_bytes
    }

    /// Like `bytes_between`, but takes the entries between two marks to have equal sizes. The
    /// node's budget adds up the logs of many groups, each of which may be shorter than a step.
    pub fn estimate_between(&self, from: Index, to: Index) -> u64 {
        self.estimate_at(to).saturating_sub(self.estimate_at(from))
    }

    fn estimate_at(&self, index: Index) -> u64 {
        let position = self.marks.partition_point(|mark| mark.index <= index);
        let after = self.marks.get(position).unwrap_or(&self.end);
        if index >= after.index {
            return after.total_bytes;
        }
        let Some(before) = self.marks[..position].last() else {
            return after.total_bytes;
        };
        let entry_bytes = (after.total_bytes - before.total_bytes) / (after.index - before.index);
        before.total_bytes + entry_bytes * (index - before.index)
    }

    /// The last index that is known to be followed by at least `bytes` of log; 0 if there is none.
    pub fn last_followed_by(&self, bytes: u64) -> Index {
        let is_followed = |mark: &&LogMark| self.end.total_bytes - mark.total_bytes >= bytes;
        self.marks.iter().rfind(is_followed).map_or(0, |mark| mark.index)
    }
}

/// A log without a limit is measured too, since the next start may set one.
fn limit_bytes<C>(cx: &Context<C>) -> u64 {
    match cx.snapshot_log_bytes() {
        0 => MARKS_PER_LIMIT * UNRECORDED_BYTES_MAX,
        bytes => bytes,
    }
}
