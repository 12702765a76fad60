//! Backs up the state of a group while it runs.
//!
//! 1. A backup thread looks at what the archive has of the group.
//! 2. The event loop asks the replica which state its machine has. If that is in the archive, the backup ends here.
//! 3. A machine in memory takes a snapshot, unless the newest one is of that state. A backup thread copies its blocks.
//! 4. An on-disk machine writes its state directly to the archive, so this node needs no space for a copy.

use std::sync::Arc;

use super::super::api::completions::Delivered;
use super::super::api::group_handle::GroupHandle;
use super::super::api::inbox::{closed, Command, MachineAnswer};
use super::super::api::node_handle::NodeHandle;
use super::super::machine::queue::MachineQueue;
use super::super::threads::background::catch_panic;
use super::{save_failed, MachineSnapshots};
use crate::backup::{Archive, Backup, BackupWriter, Origin, Surroundings};
use crate::machine::lent::save_to;
use crate::machine::{MachineKind, MachineResult, Reply, Request, SnapshotSaver};
use crate::replica::{Membership, ReplicaStatus};
use crate::snapshot::writer::BlockWriter;
use crate::snapshot::{BlockReader, SnapshotPoint};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, Term, Uuid};
use crate::types::storage::Storage;

/// Receives the result of a backup.
pub(crate) type BackupDone = Box<dyn FnOnce(Result<Backup>) + Send>;

/// A backup from its beginning to its end. It counts as a pending call of the group. If it is dropped, it fails.
pub(crate) struct BackupCall {
    node: Arc<NodeHandle>,
    group: Arc<GroupHandle>,
    /// `None` once `done` is called. Its drop is the program's code too.
    archive: Option<Arc<dyn Storage>>,
    /// `None` once it is called.
    done: Option<BackupDone>,
    /// Set by the event loop before anything is written.
    id: Uuid,
    /// The newest backup of the group in the archive, and the last entry that its machine had seen, if it was on disk.
    previous: Option<(Backup, Option<Index>)>,
    /// The formation whose backups were looked at. It is nil if the replica had not started yet.
    formation: Uuid,
    /// The formation that was backed up last, which a restore takes for the newest.
    last_formation: Option<Uuid>,
    /// The number of this backup in the archive.
    number: u64,
}

impl BackupCall {
    /// Begins a backup. The group must have reserved room for a call.
    pub(crate) fn begin(
        node: Arc<NodeHandle>,
        group: Arc<GroupHandle>,
        archive: Arc<dyn Storage>,
        done: BackupDone,
    ) {
        let archive: Arc<dyn Storage> = node.program_storages.add(archive, String::new());
        let (archive, done, id) = (Some(archive), Some(done), Uuid::default());
        let mut call = BackupCall {
            node,
            group,
            archive,
            done,
            id,
            previous: None,
            formation: Uuid::NIL,
            last_formation: None,
            number: 0,
        };
        let jobs = call.node.background.backups.clone();
        jobs.run(move || match catch_panic("reading the archive", || call.look_at_archive()) {
            Ok(()) => {
                let (node, key) = (call.node.clone(), call.group.key);
                // If the node is closed, the call is dropped, which ends it.
                let _ = node.command(Command::BackUp { key, call: Box::new(call) });
            }
            Err(error) => call.finish(Err(error)),
        });
    }

    fn look_at_archive(&mut self) -> Result<()> {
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
                self.previous = Some((backup, membership.last_user_index));
            }
            Err(error) if error.code == Code::Corrupted => {
                tracing::warn!(%error, "the newest backup is not counted on");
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

    /// Refuses to put the history of a formation without a leader in front of another one, which may have succeeded it.
    pub(in crate::runtime) fn check_formation(&self, status: &ReplicaStatus) -> Result<()> {
        if status.formation != self.formation {
            return Err(Error::rejected(
                Code::Forming,
                "this replica was still starting: wait until the group is ready",
            ));
        }
        if status.leader.is_some()
            || self.last_formation.is_none_or(|last| last == status.formation)
        {
            return Ok(());
        }
        let message = "this replica has no leader, and the newest backup in the archive is of another formation of the group: \
                       wait for a leader, or use another archive";
        Err(Error::rejected(Code::Busy, message))
    }

    /// Returns the newest backup if nothing was applied since. The machine's state is that of `point`. `term_of` returns the term
    /// that an entry of the log has. `is_sound` says whether any member's state at an index can be taken to be right.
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
            // Another term means that all disks were set back to older copies, unless the entry is not committed.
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
        // The library's own entries do not change the state.
        let seen = || Membership::from_bytes(&point.membership).ok()?.last_user_index;
        let is_unchanged =
            backup.index >= point.index || last_user_index.is_some() && *last_user_index == seen();
        Ok(is_unchanged.then(|| backup.clone()))
    }

    /// Copies the newest snapshot of this node to the archive.
    pub(in crate::runtime) fn copy_newest(self: Box<Self>, kind: MachineKind) {
        self.finish_on_thread(move |call| {
            let mut reader = call.node.snapshots.open_newest(call.group.options.group_id)?;
            let copied = call.copy(&mut reader, kind);
            if reader.failure().is_some_and(|failure| failure.code == Code::Corrupted) {
                // The next backup begins with a new snapshot.
                let snapshot = reader.manifest().point.snapshot;
                let answer = MachineAnswer::SnapshotDamaged { snapshot };
                // After the close nobody needs it.
                let _ = call.node.command(Command::Machine { key: call.group.key, answer });
            }
            copied
        });
    }

    fn copy(&self, reader: &mut BlockReader, kind: MachineKind) -> Result<Backup> {
        let manifest = reader.manifest().clone();
        let mut writer = self.writer(manifest.point.clone(), kind)?;
        for block in manifest.blocks.iter() {
            if writer.add(*block)? {
                reader.skip_block();
            } else {
                writer.put(block.hash, reader.next_block()?.unwrap_or_default())?;
            }
        }
        writer.finish()
    }

    fn writer(&self, point: SnapshotPoint, machine_kind: MachineKind) -> Result<BackupWriter> {
        let origin = Origin {
            cluster: self.node.identity.cluster.clone(),
            formation: self.group.status().formation,
            machine_kind,
            made_at_seconds: self.node.system.unix_seconds(),
        };
        let surroundings = Running { node: self.node.clone(), group: self.group.clone() };
        let (archive, number) = (self.archive()?, self.number);
        BackupWriter::begin(archive, self.id, origin, point, number, Box::new(surroundings))
    }

    fn finish_on_thread(
        self: Box<Self>,
        work: impl FnOnce(&BackupCall) -> Result<Backup> + Send + 'static,
    ) {
        let jobs = self.node.background.backups.clone();
        jobs.run(move || {
            let result = catch_panic("the backup", || work(&self));
            self.finish(result);
        });
    }

    /// Has the program told of the result, on the completion thread.
    pub(in crate::runtime) fn finish(mut self, result: Result<Backup>) {
        self.complete(result);
    }

    fn complete(&mut self, result: Result<Backup>) {
        let Some(done) = self.done.take() else { return };
        if let Err(error) = &result {
            let group = self.group.options.group_id;
            tracing::warn!(group, %error, "a group was not backed up");
        }
        let (group, archive) = (self.group.clone(), self.archive.take());
        let tell = move || {
            drop(archive);
            group.release(1, 0);
            done(result);
        };
        self.node.completions.push_all(&mut vec![Delivered::Run(Box::new(tell))]);
    }
}

impl Drop for BackupCall {
    fn drop(&mut self) {
        let error = self.group.check_in_service().err().unwrap_or_else(closed);
        self.complete(Err(error));
    }
}

/// A backup is wanted for as long as the group runs.
struct Running {
    node: Arc<NodeHandle>,
    group: Arc<GroupHandle>,
}

impl Surroundings for Running {
    fn check_wanted(&self) -> Result<()> {
        self.group.check_in_service()
    }

    fn unix_seconds(&self) -> u64 {
        self.node.system.unix_seconds()
    }
}

impl MachineSnapshots {
    /// Has an on-disk machine write its state, which is that of `point`, to the archive.
    pub(in crate::runtime) fn back_up(
        &self,
        queue: &Arc<MachineQueue>,
        call: Box<BackupCall>,
        point: SnapshotPoint,
    ) {
        let (block_sizes, queue_of_reply) = (self.store.block_sizes(), queue.clone());
        let reply = Reply::new(move |prepared: MachineResult<Box<dyn SnapshotSaver>>| {
            let queue = queue_of_reply;
            let prepared = prepared.map(|prepared| queue.prepared(prepared));
            queue.answered(None);
            call.finish_on_thread(move |call| {
                let prepared =
                    prepared.map_err(|error| save_failed("prepare_snapshot", &queue, &error))?;
                let writer = BlockWriter::new(call.writer(point, queue.kind)?, block_sizes);
                let (mut writer, saved) = save_to(writer, prepared)?;
                writer.end(saved.map_err(|error| save_failed("save_snapshot", &queue, &error)))?;
                writer.into_sink().finish()
            });
        });
        queue.call(Request::PrepareSnapshot(reply));
    }
}
