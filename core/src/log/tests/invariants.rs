//! Misuses the log, or damages its memory, and expects an assertion before any file is harmed.

use super::*;
use crate::log::checkpoint::{WriteBatch, put_chunk};
use crate::log::maintenance_job::MaintenanceResult;

impl Log {
    /// Violates an invariant that the event loop asserts.
    pub(crate) fn skip_a_position(&mut self) {
        self.appended_lsn += 1;
    }

    /// Violates an invariant that the next barrier asserts. It panics itself while one runs.
    pub(crate) fn move_the_writer_ahead(&mut self) {
        self.writer.as_mut().unwrap().durable_lsn += 1;
    }
}

/// A log whose journal has reached its size, so that the next job is a checkpoint.
fn full_journal() -> Log {
    let (mut log, _) = open(&MemoryDisk::new(), 1).unwrap();
    let log_id = log.create_group(1);
    for index in 1..=3 {
        log.append(log_id, entries(index, 1, 1, 50_000), true);
        log.barrier().unwrap();
    }
    log
}

#[test]
#[should_panic(expected = "no record is skipped")]
fn a_barrier_does_not_begin_after_a_lost_record() {
    let mut log = full_journal();
    log.skip_a_position();
    log.create_group(2);
    log.begin_barrier();
}

#[test]
#[should_panic(expected = "only the running barrier finishes")]
fn a_barrier_of_another_log_makes_nothing_durable() {
    let mut other = full_journal();
    other.create_group(2);
    let finished = other.begin_barrier().unwrap().run();
    let _ = full_journal().finish_barrier(finished);
}

#[test]
#[should_panic(expected = "a segment is recycled only after its checkpoint")]
fn a_segment_is_not_recycled_after_a_checkpoint_that_ends_too_early() {
    let mut log = full_journal();
    while let Some(job) = log.begin_maintenance(false) {
        let mut finished = job.run();
        if let MaintenanceResult::Checkpointed(_, Ok(checkpointed)) = &mut finished.done {
            checkpointed.state.checkpointed_lsn -= 1;
        }
        log.finish_maintenance(finished).unwrap();
    }
}

#[test]
fn a_chunk_that_the_store_returns_for_the_wrong_index_is_an_error_and_no_violation() {
    let mut log = full_journal();
    log.maintain().unwrap();
    assert!(log.is_checkpointed(1, 1));
    let chunk_of = |index| {
        let mut changes = WriteBatch::default();
        put_chunk(&mut changes, 1, &[entry(index, 1, "data")]);
        changes.values.pop_first().unwrap()
    };
    let (key, _) = chunk_of(1);
    let (_, later) = chunk_of(2);
    let mut changes = WriteBatch::default();
    changes.put(key, later.unwrap());
    log.checkpoint.apply(changes).unwrap();
    log.groups[&1].lock().checkpointed_up_to(log.durable_lsn);
    assert_eq!(log.reader(1).read(1, 3, u64::MAX).unwrap_err().code, Code::Corrupted);
}
