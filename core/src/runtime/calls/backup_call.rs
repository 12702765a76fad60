//! A `backup` call: what is known about its archive, and its completion.

use std::sync::Arc;

use super::closed;
use super::completions::{Completions, Delivered};
use super::group_handle::GroupHandle;
use crate::backup::{
    is_damage, Archive, Backup, BackupContext, BackupWriter, Origin, ScheduledBackup,
};
use crate::replica::{Membership, ReplicaStatus};
use crate::snapshot::SnapshotPoint;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, Term, Uuid};
use crate::types::storage::Storage;

/// Receives the result of a backup.
pub(crate) type BackupDone = Box<dyn FnOnce(Result<Backup>) + Send>;

/// A backup in progress. It counts as a pending call of the group, and fails if it is dropped.
pub(crate) struct BackupCall {
    group: Arc<GroupHandle>,
    completions: Arc<Completions>,
    /// `None` once `done` is called. Dropping it also runs the program's code.
    archive: Option<Arc<dyn Storage>>,
    /// `None` once it is called.
    done: Option<BackupDone>,
    /// Set by the event loop before anything is written.
    id: Uuid,
    /// The group's newest backup in the archive and, for an on-disk state machine, the last entry
    /// that it had seen.
    previous: Option<(Backup, Option<Index>)>,
    /// Whether the archive lacks a block of that backup, which must then be written again.
    is_previous_incomplete: bool,
    /// The formation whose backups were examined; nil if the replica had not started yet.
    formation: Uuid,
    /// The formation that was backed up last, which a restore treats as the newest.
    last_formation: Option<Uuid>,
    /// The number of this backup in the archive.
    number: u64,
    scheduled: Option<ScheduledBackup>,
}

impl BackupCall {
    /// The group must have reserved room for a call.
    pub(crate) fn new(
        group: Arc<GroupHandle>,
        completions: Arc<Completions>,
        archive: Arc<dyn Storage>,
        done: BackupDone,
    ) -> BackupCall {
        BackupCall {
            group,
            completions,
            archive: Some(archive),
            done: Some(done),
            id: Uuid::default(),
            previous: None,
            is_previous_incomplete: false,
            formation: Uuid::NIL,
            last_formation: None,
            number: 0,
            scheduled: None,
        }
    }

    /// Makes this a call of the group's schedule.
    pub(in crate::runtime) fn set_scheduled(&mut self, scheduled: ScheduledBackup) {
        self.scheduled = Some(scheduled);
    }

    pub(in crate::runtime) fn is_scheduled(&self) -> bool {
        self.scheduled.is_some()
    }

    pub(crate) fn group(&self) -> &Arc<GroupHandle> {
        &self.group
    }

    /// Lists the group's backups in the archive. Blocks.
    pub(crate) fn read_archive(&mut self) -> Result<()> {
        let storage = self.archive()?;
        let (archive, status) = (Archive::new(&*storage), self.group.status());
        let places = archive.places(status.group_id)?;
        self.number = places.last().map_or(1, |place| place.number.saturating_add(1));
        self.formation = status.formation;
        self.last_formation = places.last().map(|place| place.formation);
        let own = places.iter().filter(|place| place.formation == status.formation);
        let Some(newest) = own.max_by_key(|place| place.number) else {
            return Ok(());
        };
        match archive.read_manifest(newest) {
            Ok(manifest) => {
                let membership = Membership::from_bytes(&manifest.snapshot.point.membership)?;
                let backup = Backup { written_bytes: 0, ..manifest.backup() };
                let (present, mut blocks) = (archive.blocks()?, manifest.snapshot.blocks.iter());
                self.is_previous_incomplete = blocks.any(|block| !present.contains(&block.hash))
                    || self.scheduled.as_ref().is_some_and(|it| !it.damaged.is_empty());
                self.previous = Some((backup, membership.last_user_index));
            }
            // Nobody waits for the error of a scheduled call, which would fail again and again.
            Err(error)
                if error.code == Code::Corrupted || self.is_scheduled() && is_damage(&error) =>
            {
                tracing::warn!(%error, "the newest backup is not relied on");
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn archive(&self) -> Result<Arc<dyn Storage>> {
        self.archive.clone().ok_or_else(closed)
    }

    pub(in crate::runtime) fn set_id(&mut self, id: Uuid) {
        self.id = id;
    }

    /// Refuses to let a leaderless formation supersede the backups of another one, which may be its
    /// successor. The linearizable read does not rule that out: listing the archive may take long.
    pub(in crate::runtime) fn check_formation(&self, status: &ReplicaStatus) -> Result<()> {
        if status.formation != self.formation {
            let message = "this replica was still starting: wait until the group is ready";
            return Err(Error::rejected(Code::Forming, message));
        }
        let is_newest = self.last_formation.is_none_or(|last| last == status.formation);
        if is_newest || status.leader.is_some() {
            return Ok(());
        }
        let message = "this replica has no leader, and the newest backup in the archive is of \
                       another formation of the group: wait for a leader, or use another archive";
        Err(Error::rejected(Code::Busy, message))
    }

    /// Returns the newest backup if nothing was applied since. `point` describes the current state.
    /// `term_of` returns the term of a log entry. `is_sound` returns whether every member's state
    /// at an index can be trusted.
    ///
    /// **Errors**: `Busy` if the log ends before the backup does.
    pub(in crate::runtime) fn unchanged(
        &self,
        point: &SnapshotPoint,
        term_of: impl Fn(Index) -> Option<Term>,
        is_sound: impl Fn(Index) -> bool,
    ) -> Result<Option<Backup>> {
        let Some((backup, last_user_index)) = self.previous.as_ref() else { return Ok(None) };
        let is_reached = backup.index <= point.index;
        let is_newest = self.last_formation == Some(self.formation);
        match term_of(backup.index) {
            Some(term)
                if term == backup.term && is_newest && (is_sound(backup.index) || !is_reached) => {}
            // A different term means that all disks were rolled back to older copies, unless the
            // entry is uncommitted.
            _ if is_reached => return Ok(None),
            _ => {
                let message = format!(
                    "the archive has a backup at index {}, which this replica has not reached: try again when it has \
                     caught up, or use another archive if the disks of all members were set back to older copies",
                    backup.index
                );
                return Err(Error::rejected(Code::Busy, message));
            }
        }
        // Internal entries do not change the state.
        let seen = || Membership::from_bytes(&point.membership).ok()?.last_user_index;
        let is_unchanged =
            backup.index >= point.index || last_user_index.is_some() && *last_user_index == seen();
        Ok((is_unchanged && !self.is_previous_incomplete).then(|| backup.clone()))
    }

    /// Begins to write the state of `point` to the archive.
    pub(crate) fn writer(
        &self,
        origin: Origin,
        point: SnapshotPoint,
        context: Box<dyn BackupContext>,
    ) -> Result<BackupWriter> {
        let (archive, scheduled) = (self.archive()?, self.scheduled.clone());
        BackupWriter::begin(archive, self.id, origin, point, self.number, context, scheduled)
    }

    /// Passes the result to the program, on the completion thread.
    pub(in crate::runtime) fn finish(mut self, result: Result<Backup>) {
        self.complete(result);
    }

    fn complete(&mut self, result: Result<Backup>) {
        let Some(done) = self.done.take() else { return };
        // The schedule logs its own failures.
        if let (Err(error), None) = (&result, &self.scheduled) {
            let group = self.group.options.group_id;
            tracing::warn!(group, %error, "a group was not backed up");
        }
        let (group, archive) = (self.group.clone(), self.archive.take());
        let tell = move || {
            drop(archive);
            group.release(1, 0);
            done(result);
        };
        self.completions.push_all(&mut vec![Delivered::Run(Box::new(tell))]);
    }
}

impl Drop for BackupCall {
    fn drop(&mut self) {
        let error = self.group.check_in_service().err().unwrap_or_else(closed);
        self.complete(Err(error));
    }
}
