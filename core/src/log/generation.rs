//! The generations of the built-in checkpoint store: the choice of one when a log is opened, and
//! the copy that creates the next.

use std::sync::Arc;

use super::checkpoint::{
    BATCH_ROWS, CheckpointState, KeyValueStore, STATE_KEY, WriteBatch, damaged, space_for,
};
use super::record::Lsn;
use super::segment::CheckpointMark;
use crate::types::error::{Code, Error, Result};

/// A copy is applied in batches of about this size.
const COPY_BYTES: usize = 512 << 10;

/// Holds stores, each identified by its generation.
pub(super) trait CheckpointFolder: Send + Sync {
    /// The generations that exist, in ascending order.
    fn generations(&self) -> Result<Vec<u64>>;
    /// Opens a generation, or creates it. Fails if the disk has no room to undo the opening: see
    /// [`KeyValueStore::confirm`].
    fn open(&self, generation: u64) -> Result<Arc<dyn KeyValueStore>>;
    /// Deletes a generation, if it exists. It is durably gone when this returns.
    fn delete(&self, generation: u64) -> Result<()>;
    /// See [`KeyValueStore::spare_bytes`].
    fn spare_bytes(&self) -> u64;
    /// The free space that a new generation needs for this many bytes of keys and rows.
    fn space_for_copy(&self, bytes: u64) -> u64 {
        space_for(bytes, self.spare_bytes())
    }
    /// For messages.
    fn display(&self) -> String;
}

/// Opens the newest generation that holds everything the journal no longer has.
pub(super) fn open(
    folder: &dyn CheckpointFolder,
    mark: CheckpointMark,
) -> Result<(u64, Arc<dyn KeyValueStore>, CheckpointState)> {
    let generations = folder.generations()?;
    let mut failure = None;
    let mut chosen = None;
    let mut found = None;
    let mut empty = None;
    for &generation in generations.iter().rev() {
        let opened = folder.open(generation).and_then(|store| {
            let state = CheckpointState::read(&*store)?;
            Ok((store, state))
        });
        // An opening that was refused may have left an empty generation above the right one.
        let lsn_min = mark.checkpointed_lsn.max(u64::from(generation != generations[0]));
        match opened {
            Ok((store, Some(state))) if state.checkpointed_lsn >= lsn_min => {
                chosen = Some((generation, store, state));
                break;
            }
            // This generation was never completed, or it has lost data.
            Ok((store, state)) => {
                let moved = state.map_or(0, |state| state.checkpointed_lsn);
                if state.is_some() && moved == 0 {
                    empty = empty.or(Some(generation));
                }
                found = found.max(Some((moved, store.display())));
                store.close()?;
            }
            Err(error) if error.code == Code::Corrupted => failure = failure.or(Some(error)),
            Err(error) => return Err(error),
        }
    }
    match (chosen, failure) {
        (Some(chosen), _) => Ok(chosen),
        // No checkpointed segment has been overwritten yet, so the journal still has everything.
        // Start with an empty generation.
        (None, _) if mark.checkpointed_lsn == 0 => {
            if let Some(generation) = empty {
                let store = folder.open(generation)?;
                let missing = || damaged(&*store, "its progress row is missing");
                let state = CheckpointState::read(&*store)?.ok_or_else(missing)?;
                return Ok((generation, store, state));
            }
            let generation = generations.last().map_or(1, |newest| newest + 1);
            let store = folder.open(generation)?;
            let state = CheckpointState::default();
            let mut changes = WriteBatch::default();
            changes.put(STATE_KEY.to_vec(), state.encode());
            store.apply(changes)?;
            store.sync()?;
            Ok((generation, store, state))
        }
        (None, failure) => Err(lost(folder, mark, failure, found)),
    }
}

/// Copies a store into a new generation, which is complete and durable when this returns.
pub(super) fn create(
    folder: &dyn CheckpointFolder,
    generation: u64,
    old: &dyn KeyValueStore,
) -> Result<Arc<dyn KeyValueStore>> {
    if folder.generations()?.contains(&generation) {
        // An earlier attempt left this behind.
        folder.delete(generation)?;
    }
    let new = folder.open(generation)?;
    if let Err(error) = copy(old, &*new) {
        // Free the space. If this fails too, the next attempt or the next recovery does it.
        let _ = new.close().and_then(|()| folder.delete(generation));
        return Err(error);
    }
    Ok(new)
}

fn copy(old: &dyn KeyValueStore, new: &dyn KeyValueStore) -> Result<()> {
    let state =
        CheckpointState::read(old)?.ok_or_else(|| damaged(old, "its progress row is missing"))?;
    let mut changes = WriteBatch::default();
    old.scan(&[1], &[u8::MAX], &mut |key, value| {
        changes.put(key.to_vec(), value.to_vec());
        if changes.bytes >= COPY_BYTES || changes.values.len() >= BATCH_ROWS {
            new.apply(std::mem::take(&mut changes))?;
        }
        Ok(true)
    })?;
    new.apply(changes)?;
    new.sync()?;
    // Write this row last: a store without it is treated as incomplete.
    let mut changes = WriteBatch::default();
    changes.put(STATE_KEY.to_vec(), state.encode());
    new.apply(changes)?;
    new.sync()
}

/// The error if no generation holds everything that the journal no longer has.
fn lost(
    folder: &dyn CheckpointFolder,
    mark: CheckpointMark,
    failure: Option<Error>,
    found: Option<(Lsn, String)>,
) -> Error {
    let what = match (failure, found) {
        (Some(failure), _) => format!("{}. It", failure.message),
        (None, Some((0, display))) => format!("{display} holds no entries, and"),
        (None, Some((lsn, display))) => {
            format!("{display} is damaged: it holds what was moved up to position {lsn}, and")
        }
        (None, None) => format!("{} is empty, and", folder.display()),
    };
    let generation = mark.generation;
    let lsn = mark.checkpointed_lsn;
    Error::damaged(format!(
        "{what} should hold what was moved up to position {lsn} (generation {generation})"
    ))
}
