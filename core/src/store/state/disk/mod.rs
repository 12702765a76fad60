//! A store's state in a file.
//!
//! The keys and their history are only there. Leases and idempotency keys are also in memory. Each
//! commit has the whole state after some entry, so a crash leaves one from which the log continues.

mod pages;
mod tables;
#[cfg(test)]
mod tests;
mod versions;

use std::io::{self, Read};
use std::ops::Bound::{Included, Unbounded};
use std::path::Path;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(super) use self::tables::Tables;
pub(in crate::store) use self::tables::UnsyncedCommit;

use self::tables::TableName::{self, Header, Leases, Receipts};
use super::keyspace::{KeyCounts, Keyspace};
use super::map::StoreMap;
use super::snapshot::{self, StateHeader};
use super::{Grant, StoreState};
use crate::disk::{Disk, OpenMode, is_missing};
use crate::store::LeaseId;
use crate::store::command::{decode, encode};
use crate::{Code, Error, GroupId, Index, NodeId, Result, Uuid};

/// The number of the row that has the [`FileHeader`].
const FORMAT: u64 = 1;
const EXTENSION: &str = ".store";
const SWEPT_PER_STEP: usize = 16_384;

/// The file of one member.
///
/// Its name has the incarnation of the data directory. So it is never taken for the state of
/// another log, and the lock of that directory covers it.
#[derive(Clone)]
pub(crate) struct StoreFile {
    disk: Arc<dyn Disk>,
    /// What the name begins with, for any incarnation.
    prefix: String,
    name: String,
    cache_bytes: usize,
}

#[derive(Serialize, Deserialize)]
struct FileHeader {
    /// The last entry that it has. After a restore, that may be one that the store has not seen.
    index: Index,
    counts: KeyCounts,
    state: StateHeader,
}

impl StoreFile {
    pub fn new(
        disk: Arc<dyn Disk>,
        (node_id, incarnation): (NodeId, Uuid),
        group_id: GroupId,
        cache_bytes: u64,
    ) -> StoreFile {
        let prefix = format!("group-{group_id}-node-{node_id}-");
        let name = format!("{prefix}{incarnation}{EXTENSION}");
        StoreFile { disk, prefix, name, cache_bytes: cache_bytes.try_into().unwrap_or(usize::MAX) }
    }

    /// Returns its state, and the last entry that this has. Creates an empty one if there is none.
    pub(in crate::store) fn open(&self) -> Result<(StoreState, Index)> {
        self.disk.create_dir(Path::new("")).map_err(self.failed("create", ""))?;
        self.delete_file(&self.unfinished_name())?;
        let names = self.disk.list(Path::new("")).map_err(self.failed("list", ""))?;
        if !names.contains(&self.name) {
            self.check_no_predecessor(&names)?;
            let mut empty = Vec::new();
            snapshot::write_empty(&mut empty).map_err(self.failed("create", &self.name))?;
            return Ok((self.restore(&empty[..], 0, || ())?, 0));
        }
        let file = self.disk.open(Path::new(&self.name), OpenMode::ReadWrite);
        let tables = self.tables(file.map_err(self.failed("open", &self.name))?, false)?;
        // A crash may have come between the rename of a restore and its sync.
        self.disk.sync_dir(Path::new("")).map_err(self.failed("sync", ""))?;
        let header = tables.get(Header, (&[], FORMAT), decode::<FileHeader>).flatten();
        let leases = tables.values(Leases).collect();
        let receipts = tables.values(Receipts).map(|(_, receipt)| receipt).collect();
        tables.check()?;
        let unknown = || {
            let path = self.disk.display(Path::new(&self.name));
            let message = format!("{path} is no store of this version of libraft");
            Error::rejected(Code::NewerFormat, message)
        };
        let FileHeader { index, counts, state } = header.ok_or_else(unknown)?;
        let keyspace = Keyspace::new(StoreMap::Disk(tables), counts);
        Ok((state.into_state(keyspace, leases, receipts).ok_or_else(unknown)?, index))
    }

    /// Builds a new file from the snapshot at `index`. Once that is durable, calls `close_old`, and
    /// puts it in place of the old one.
    pub(in crate::store) fn restore(
        &self,
        snapshot: impl Read,
        index: Index,
        close_old: impl FnOnce(),
    ) -> Result<StoreState> {
        let unfinished = self.unfinished_name();
        self.delete_file(&unfinished)?;
        let state = self.build(&unfinished, snapshot, index).inspect_err(|_| {
            // The disk may be full.
            let _ = self.delete_file(&unfinished);
        })?;
        close_old();
        let renamed = self.disk.rename(Path::new(&unfinished), Path::new(&self.name));
        renamed.map_err(self.failed("rename", &unfinished))?;
        self.disk.sync_dir(Path::new("")).map_err(self.failed("sync", ""))?;
        Ok(state)
    }

    /// Deletes the member's files durably, also those of earlier data directories.
    pub fn delete(&self) -> Result<()> {
        let names = match self.disk.list(Path::new("")) {
            Err(error) if is_missing(&error) => return Ok(()),
            names => names.map_err(self.failed("list", ""))?,
        };
        for name in names.iter().filter(|name| name.starts_with(&self.prefix)) {
            self.delete_file(name)?;
        }
        self.disk.sync_dir(Path::new("")).map_err(self.failed("sync", ""))?;
        // Another node may have a file there.
        let _ = self.disk.delete_empty_dir(Path::new(""));
        Ok(())
    }

    fn build(&self, name: &str, snapshot: impl Read, index: Index) -> Result<StoreState> {
        let file = self.disk.open(Path::new(name), OpenMode::CreateNew);
        let tables = self.tables(file.map_err(self.failed("create", name))?, true)?;
        let mut state = snapshot::restore(snapshot, StoreMap::Disk(tables))?;
        let leases = Vec::from_iter(state.leases.iter().map(|(id, grant)| (id, Some(grant))));
        state.store_leases(&leases);
        state.commit_at(index)?.map_or(Ok(()), UnsyncedCommit::sync)?;
        Ok(state)
    }

    fn tables(&self, file: Arc<dyn crate::disk::File>, is_new: bool) -> Result<Box<Tables>> {
        let path = self.disk.display(Path::new(&self.name));
        Tables::open(file, is_new, &path, self.cache_bytes).map(Box::new)
    }

    /// A member must not begin empty beside what may be the only copy of its keys.
    fn check_no_predecessor(&self, names: &[String]) -> Result<()> {
        let is_own = |name: &&String| name.starts_with(&self.prefix) && name.ends_with(EXTENSION);
        let Some(name) = names.iter().find(is_own) else { return Ok(()) };
        let message = format!(
            "the store's file {} belongs to another data directory of this node. If that is not \
             mounted, mount it. If the group has a leader on another node, or is being restored \
             from a backup, move the file away and start again. It may be the only copy",
            self.disk.display(Path::new(name))
        );
        Err(Error::rejected(Code::WrongIdentity, message))
    }

    fn unfinished_name(&self) -> String {
        format!("{}new", self.prefix)
    }

    fn delete_file(&self, name: &str) -> Result<()> {
        match self.disk.delete(Path::new(name)) {
            Err(error) if is_missing(&error) => Ok(()),
            deleted => deleted.map_err(self.failed("delete", name)),
        }
    }

    fn failed(&self, verb: &'static str, name: &str) -> impl FnOnce(io::Error) -> Error {
        let path = self.disk.display(Path::new(name));
        move |error| Error::from_io(verb, path, &error)
    }
}

// These do nothing to a state in memory.
impl StoreState {
    /// Writes the leases that have changed.
    pub(super) fn store_leases(&mut self, changed: &[(LeaseId, Option<Grant>)]) {
        let Some(tables) = self.keyspace.tables() else { return };
        for (id, grant) in changed {
            match grant {
                Some(grant) => tables.insert(Leases, (&[], *id), &encode(grant)),
                None => tables.remove(Leases, (&[], *id)),
            }
        }
    }

    pub fn is_commit_due(&mut self) -> bool {
        self.keyspace.tables().is_some_and(|tables| tables.is_commit_due())
    }

    /// Commits all that was applied, unless the file has it.
    pub fn commit_file(&mut self) -> Result<Option<UnsyncedCommit>> {
        let applied_index = self.applied_index;
        let Some(tables) = self.keyspace.tables() else { return Ok(None) };
        let header = tables.get(Header, (&[], FORMAT), decode::<FileHeader>).flatten();
        if header.is_some_and(|header| header.index >= applied_index) {
            return Ok(None);
        }
        self.commit_at(applied_index)
    }

    pub fn file_bytes(&mut self) -> Result<u64> {
        let in_memory = || Error::rejected(Code::Unsupported, "this member's store is in memory");
        self.keyspace.tables().ok_or_else(in_memory)?.file_bytes()
    }

    /// Frees some compacted history, or else shrinks the file. Returns whether it has shrunk it.
    /// Blocks, and leaves no transaction open, for which the sync of `apply` would wait.
    pub fn defragment_some(&mut self) -> Result<bool> {
        let Some(tables) = self.keyspace.tables() else { return Ok(true) };
        let header = tables.get(Header, (&[], FORMAT), decode::<FileHeader>).flatten();
        let changes = tables.changes();
        self.keyspace.sweep(SWEPT_PER_STEP, 0);
        let has_swept = self.keyspace.tables().is_some_and(|it| it.changes() != changes);
        let index = header.map_or(0, |header| header.index).max(self.applied_index);
        self.commit_at(index)?.map_or(Ok(()), UnsyncedCommit::sync)?;
        match self.keyspace.tables() {
            Some(tables) if !has_swept => tables.shrink(),
            _ => Ok(false),
        }
    }

    /// Releases the file. Whatever still uses this state fails with `reason`. Blocks.
    pub fn close_file(&mut self, reason: Error) {
        if let Some(tables) = self.keyspace.tables() {
            tables.close(reason);
        }
    }

    fn commit_at(&mut self, index: Index) -> Result<Option<UnsyncedCommit>> {
        let header =
            FileHeader { index, counts: self.keyspace.counts(), state: StateHeader::of(self) };
        let Some(tables) = self.keyspace.tables() else { return Ok(None) };
        let receipts = self.idempotency.receipts();
        let expired = (Unbounded, Included((&[][..], receipts.expired_through)));
        let expired = Vec::from_iter(tables.rows(Receipts, expired, false).map(|row| row.key().1));
        for index in expired {
            tables.remove(Receipts, (&[], index));
        }
        let last = tables.rows(Receipts, (Unbounded, Unbounded), true).next().map(|it| it.key().1);
        for receipt in receipts.after(last.unwrap_or(0)) {
            tables.insert(Receipts, (&[], receipt.index), &encode(receipt));
        }
        tables.insert(Header, (&[], FORMAT), &encode(&header));
        tables.commit().map(Some)
    }
}

impl Tables {
    /// The rows of a table that are named only by their numbers.
    fn values<T: DeserializeOwned>(&self, table: TableName) -> impl Iterator<Item = (u64, T)> + '_ {
        self.rows(table, (Unbounded, Unbounded), false).map_while(|row| {
            let value = decode(row.value());
            if value.is_none() {
                self.report_damage("a row is malformed");
            }
            Some((row.key().1, value?))
        })
    }
}
