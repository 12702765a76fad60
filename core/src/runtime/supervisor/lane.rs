//! The lanes of blocking work. Jobs that could wait for each other are in different lanes, since
//! they would deadlock in one pool.

use crate::transport::CONNECTOR_CALLS_MAX;

/// Limit on scheduled backups in progress, including those whose archive hangs.
pub(in crate::runtime) const SCHEDULED_JOBS_MAX: usize = 64;
/// Limit on concurrent calls of a storage of the program.
pub(in crate::runtime) const STORAGE_CALLS_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lane {
    /// Reads the log for lagging followers and state machines.
    LogRead,
    /// Reads entries in the program's checkpoint store, which must not delay reads of the journal.
    StoreRead,
    /// Repeats a read of that store that has failed.
    StoreProbe,
    /// The calls of that store, which run on the threads of other lanes.
    StoreCall,
    /// Opens replicas, which read their entries from that store.
    Opening,
    /// Prepares and recycles journal segments, and moves entries into the checkpoint.
    Journal,
    /// Saves snapshots, and deletes old ones. It never waits for a peer, or the log could not be
    /// compacted.
    Save,
    /// The saves of in-memory state machines, which run on the threads that apply.
    PausingSave,
    /// The restores that the program has been asked for. They may wait for its only thread.
    Restore,
    /// Checks that the stored snapshots still exist.
    Audit,
    Send,
    Receive,
    /// Reads and writes archives for the program's calls.
    Backup,
    /// Compresses the blocks of backups.
    Compression,
    /// Reads archives for the groups that have not formed.
    Fetch,
    /// Starts the scheduled backups that are due.
    Timetable,
    /// Runs them.
    Schedule,
    /// Writes the states that those wait for.
    ScheduledBackup,
    /// Calls the snapshot storage.
    Storage,
    /// Calls the archives of all calls. A program may pass a new object for each backup.
    Archive,
    /// Calls one archive of a schedule, so that one that hangs does not delay the others.
    ScheduledArchive(u64),
    /// Calls the archives for the last increments of a node that closes.
    LastBackup,
    /// Calls the program's connector.
    Connect,
    /// Queries the identity of nodes that are to be added.
    Identify,
    /// Looks up groups in the catalog's archive, and notes deletions there.
    Catalog,
    /// Reads the backups from which the catalog is to create groups.
    Verification,
    /// Reads the files of stores.
    KeyRead,
    /// Runs the work of `Scheduler::spawn_blocking`.
    Task,
}

impl Lane {
    /// The name of its threads, and how many there may be.
    pub(super) fn threads(self, transfers_max: usize) -> (&'static str, usize) {
        match self {
            Lane::LogRead => ("libraft-reader", 1),
            Lane::StoreRead | Lane::StoreProbe => ("libraft-store", 1),
            Lane::StoreCall | Lane::PausingSave | Lane::Restore => ("", 0),
            Lane::Opening => ("libraft-opener", 2),
            Lane::Journal => ("libraft-journal", 1),
            Lane::Save => ("libraft-save", 4),
            Lane::Audit => ("libraft-audit", 1),
            Lane::Send => ("libraft-snap-tx", transfers_max),
            Lane::Receive => ("libraft-snap-rx", transfers_max),
            Lane::Backup => ("libraft-backup", 2),
            Lane::Compression => ("libraft-zstd", 3),
            Lane::Fetch => ("libraft-fetch", STORAGE_CALLS_MAX / 2),
            Lane::Timetable => ("libraft-timer", 1),
            Lane::Schedule => ("libraft-archive", SCHEDULED_JOBS_MAX),
            Lane::ScheduledBackup => ("libraft-backup", SCHEDULED_JOBS_MAX),
            Lane::Storage | Lane::Archive | Lane::ScheduledArchive(_) | Lane::LastBackup => {
                ("libraft-storage", STORAGE_CALLS_MAX)
            }
            Lane::Connect => ("libraft-connect", CONNECTOR_CALLS_MAX),
            Lane::Identify => ("libraft-peer-id", 16),
            Lane::Catalog | Lane::Verification => ("libraft-catalog", 8),
            Lane::KeyRead => ("libraft-keys", 64),
            Lane::Task => ("libraft-task", usize::MAX),
        }
    }

    /// Whether the directory may be released while a job hangs. Such a job changes nothing that the
    /// next opening of the node relies on. A write to the log or its checkpoint is never abandoned.
    pub(super) fn may_abandon(self) -> bool {
        self.calls_program() || self == Lane::Audit
    }

    /// Whether each of its jobs is one call of the program's storages or connector.
    pub(super) fn calls_program(self) -> bool {
        self.calls_storage() || self == Lane::Connect
    }

    /// Whether it accepts jobs while the node closes, because a caller waits for each of them.
    pub(super) fn outlasts_stop(self) -> bool {
        self.calls_storage()
            || matches!(self, Lane::Catalog | Lane::Verification | Lane::KeyRead | Lane::Task)
    }

    fn calls_storage(self) -> bool {
        matches!(self, Lane::Storage | Lane::Archive | Lane::ScheduledArchive(_) | Lane::LastBackup)
    }
}
