//! The ordered tables of a store's file. Only this module knows their engine, redb.
//!
//! The log is durable, so the tables are written in one open transaction, until a commit is due.
//! A crash returns them to the last commit, and the log repeats the rest.

use std::io;
use std::ops::Bound;
use std::sync::{Arc, OnceLock, Weak};

use redb::{AccessGuard, Database, Durability, ReadOnlyTable, ReadableDatabase, ReadableTable};
use redb::{CompactionMode, StorageBackend, Table, TableDefinition, WriteTransaction};

use super::pages::CheckedPages;
use crate::disk::File;
use crate::store::Cursor;
use crate::store::state::map::directed;
use crate::{Code, Error, Result};

/// A commit is due after this much. That bounds the pause of a sync, the replay after a crash, and
/// the freed pages that cannot be reused yet.
const COMMIT_BYTES: usize = 64 << 20;
/// What a change of a row counts besides its bytes, since it rewrites a page.
const ROW_WEIGHT_BYTES: usize = 512;

/// `docs/internals/formats.md` describes their rows.
#[derive(Clone, Copy)]
pub(super) enum TableName {
    Live,
    Past,
    Values,
    Changes,
    Attached,
    Leases,
    Receipts,
    Header,
}

const NAMES: [&str; 8] =
    ["live", "past", "values", "changes", "attached", "leases", "receipts", "header"];

/// The rows of every table are ordered by some bytes, and then by a number.
pub(super) type RowKey<'a> = (&'a [u8], u64);
pub(super) type RowBounds<'a> = (Bound<RowKey<'a>>, Bound<RowKey<'a>>);
type RowValue = &'static [u8];

pub(super) struct Row<'a> {
    key: AccessGuard<'a, RowKey<'static>>,
    value: AccessGuard<'a, RowValue>,
}

/// After their first error, they are empty and ignore changes.
pub(in crate::store::state) struct Tables {
    /// `None` once they are closed.
    access: Option<(TableAccess, Arc<Database>)>,
    /// The database owns it.
    file: Weak<dyn File>,
    /// For messages.
    path: Arc<str>,
    failure: OnceLock<Error>,
    uncommitted_bytes: usize,
    /// No sweep has examined the changes from here on, since the file was opened.
    pub(super) unswept: Cursor,
}

enum TableAccess {
    /// Nothing has changed since the last commit.
    Reading(Vec<ReadOnlyTable<RowKey<'static>, RowValue>>),
    Writing(OpenTransaction),
}

type WritableTables<'a> = Vec<Table<'a, RowKey<'static>, RowValue>>;

self_cell::self_cell!(
    struct OpenTransaction {
        owner: WriteTransaction,
        #[covariant]
        dependent: WritableTables,
    }
);

/// A commit that is not durable yet. The tables can be read meanwhile, but not changed.
#[must_use]
pub(in crate::store) struct UnsyncedCommit {
    database: Arc<Database>,
    path: Arc<str>,
}

impl Tables {
    pub(super) fn open(
        file: Arc<dyn File>,
        is_new: bool,
        path: &str,
        cache_bytes: usize,
    ) -> Result<Tables> {
        let weak = Arc::downgrade(&file);
        let open = || {
            let backend = CheckedPages::new(file);
            if !is_new && backend.len().is_ok_and(|bytes| bytes == 0) {
                return Err(redb::Error::Corrupted("it is empty".to_string()));
            }
            let database =
                Database::builder().set_cache_size(cache_bytes).create_with_backend(backend)?;
            let access = if is_new { begin_writing(&database) } else { begin_reading(&database) };
            Ok((access?, Arc::new(database)))
        };
        let access = Some(open().map_err(|error| failure(path, error))?);
        Ok(Tables {
            access,
            file: weak,
            path: path.into(),
            failure: OnceLock::new(),
            uncommitted_bytes: 0,
            unswept: Cursor::after(0),
        })
    }

    /// **Errors**: their first.
    pub(in crate::store::state) fn check(&self) -> Result<()> {
        self.failure.get().map_or(Ok(()), |error| Err(error.clone()))
    }

    /// Fails them, because a row is not what the others say.
    pub(super) fn report_damage(&self, what: &str) {
        self.accept::<()>(Err(redb::Error::Corrupted(what.to_string())));
    }

    pub(super) fn get<T>(
        &self,
        table: TableName,
        key: RowKey,
        read: impl FnOnce(&[u8]) -> T,
    ) -> Option<T> {
        let found = match self.access()? {
            TableAccess::Reading(tables) => tables[table as usize].get(key),
            TableAccess::Writing(open) => open.borrow_dependent()[table as usize].get(key),
        };
        self.accept(found.map_err(Into::into))?.map(|row| read(row.value()))
    }

    pub(super) fn rows(
        &self,
        table: TableName,
        bounds: RowBounds,
        is_reverse: bool,
    ) -> impl Iterator<Item = Row<'_>> + use<'_> {
        let range = self.access().map(|access| match access {
            TableAccess::Reading(tables) => tables[table as usize].range(bounds),
            TableAccess::Writing(open) => open.borrow_dependent()[table as usize].range(bounds),
        });
        let range = range.and_then(|range| self.accept(range.map_err(Into::into)));
        let rows = range.into_iter().flat_map(move |range| directed(range, is_reverse));
        let rows = rows.map_while(|row| self.accept(row.map_err(Into::into)));
        rows.map(|(key, value)| Row { key, value })
    }

    pub(super) fn insert(&mut self, table: TableName, key: RowKey, value: &[u8]) {
        self.change(table, key.0.len() + value.len(), |table| table.insert(key, value).map(drop));
    }

    pub(super) fn remove(&mut self, table: TableName, key: RowKey) {
        self.change(table, 0, |table| table.remove(key).map(drop));
    }

    pub(super) fn is_commit_due(&self) -> bool {
        self.uncommitted_bytes >= COMMIT_BYTES
    }

    pub(super) fn commit(&mut self) -> Result<UnsyncedCommit> {
        self.check()?;
        let (access, database) = self.access.take().expect("closed tables have a failure");
        let commit = || {
            if let TableAccess::Writing(open) = access {
                open.into_owner().commit()?;
            }
            begin_reading(&database)
        };
        self.access = self.accept(commit()).map(|access| (access, database.clone()));
        self.uncommitted_bytes = 0;
        self.check().map(|()| UnsyncedCommit { database, path: self.path.clone() })
    }

    /// Blocks.
    pub(super) fn commit_durably(&mut self) {
        if let Err(error) = self.commit().and_then(UnsyncedCommit::sync) {
            self.failure.get_or_init(|| error);
        }
    }

    /// It differs after each change, until the next commit.
    pub(super) fn changes(&self) -> usize {
        self.uncommitted_bytes
    }

    pub(super) fn file_bytes(&self) -> Result<u64> {
        self.check()?;
        let file = self.file.upgrade().expect("closed tables have a failure");
        file.used_bytes().map_err(|error| failure(&self.path, error.into()))
    }

    /// Moves the pages to the start of the file, and cuts off the rest. Call it after a commit.
    /// Returns false if another thread is still syncing an earlier one. Blocks.
    pub(super) fn shrink(&mut self) -> Result<bool> {
        self.check()?;
        let (access, mut database) = self.access.take().expect("closed tables have a failure");
        drop(access);
        let compacted = Arc::get_mut(&mut database).map(|it| it.compact(CompactionMode::Maximum));
        let has_shrunk = compacted.is_some();
        let reopen = || {
            compacted.transpose()?;
            begin_reading(&database)
        };
        self.access = self.accept(reopen()).map(|access| (access, database.clone()));
        self.commit_durably();
        self.check().map(|()| has_shrunk)
    }

    /// Releases the file, without the changes since the last commit. Blocks.
    pub(super) fn close(&mut self, reason: Error) {
        self.failure.get_or_init(|| reason);
        self.access = None;
    }

    fn access(&self) -> Option<&TableAccess> {
        let (access, _) = self.access.as_ref()?;
        self.failure.get().is_none().then_some(access)
    }

    fn change(
        &mut self,
        table: TableName,
        bytes: usize,
        change: impl FnOnce(&mut Table<RowKey, RowValue>) -> redb::Result,
    ) {
        let (Some((access, database)), None) = (&mut self.access, self.failure.get()) else {
            return;
        };
        let write = || {
            if let TableAccess::Reading(_) = access {
                *access = begin_writing(database)?;
            }
            let TableAccess::Writing(open) = access else { unreachable!("it has just begun") };
            Ok(open.with_dependent_mut(|_, tables| change(&mut tables[table as usize]))?)
        };
        let written = write();
        self.accept(written);
        self.uncommitted_bytes += ROW_WEIGHT_BYTES + bytes;
    }

    fn accept<T>(&self, result: Result<T, redb::Error>) -> Option<T> {
        result.map_err(|error| self.failure.get_or_init(|| failure(&self.path, error))).ok()
    }
}

impl Row<'_> {
    pub fn key(&self) -> RowKey<'_> {
        self.key.value()
    }

    pub fn value(&self) -> &[u8] {
        self.value.value()
    }
}

impl UnsyncedCommit {
    /// Blocks.
    pub fn sync(self) -> Result<()> {
        let sync = || {
            let mut transaction = self.database.begin_write()?;
            // Otherwise an opening after a crash would read the whole file.
            transaction.set_quick_repair(true);
            Ok(transaction.commit()?)
        };
        sync().map_err(|error| failure(&self.path, error))
    }
}

fn begin_reading(database: &Database) -> Result<TableAccess, redb::Error> {
    let transaction = database.begin_read()?;
    let tables = NAMES.iter().map(|name| transaction.open_table(TableDefinition::new(name)));
    Ok(TableAccess::Reading(tables.collect::<Result<_, _>>()?))
}

fn begin_writing(database: &Database) -> Result<TableAccess, redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_durability(Durability::None)?;
    let open = OpenTransaction::try_new(transaction, |transaction| {
        NAMES.iter().map(|name| transaction.open_table(TableDefinition::new(name))).collect()
    });
    Ok(TableAccess::Writing(open?))
}

/// Says what has happened to the file, and what to do about it.
fn failure(path: &str, error: redb::Error) -> Error {
    let what = match error {
        redb::Error::Io(error) if error.kind() != io::ErrorKind::InvalidData => {
            let failure = Error::from_io("use", format_args!("the store's file {path}"), &error);
            let advice = "No entry is at fault: repair or enlarge that disk, and restart the node";
            // Another member can serve a client, whatever the cause is.
            return Error::rejected(Code::Io, format!("{}. {advice}", failure.message));
        }
        redb::Error::Io(error) => error.to_string(),
        redb::Error::Corrupted(what) => what,
        other => return Error::rejected(Code::Io, format!("cannot use {path}: {other}")),
    };
    let message = format!(
        "the store's file {path} is damaged: {what}. No entry is at fault: stop the node, move that \
         file away and restart it, so that it gets the state of another member"
    );
    Error::rejected(Code::Corrupted, message)
}
