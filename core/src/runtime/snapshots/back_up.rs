//! Backs up the state of a group while it runs.
//!
//! 1. After a linearizable read, a backup thread lists the group's backups in the archive.
//! 2. The event loop asks the replica for its current state. If the archive already has it, the
//!    backup ends here.
//! 3. An in-memory state machine takes a snapshot, unless the newest one is current. A backup
//!    thread copies its blocks.
//! 4. An on-disk state machine writes its state directly to the archive, so this node needs no
//!    space for a copy.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::super::calls::backup_call::BackupCall;
use super::super::calls::group_handle::GroupHandle;
use super::super::calls::inbox::{Command, Inbox, MachineAnswer};
use super::super::calls::GroupKey;
use super::super::machine::queue::MachineQueue;
use super::super::supervisor::{catch_panic, Lane, Supervisor};
use super::super::system::System;
use super::save_failed;
use crate::backup::{Backup, BackupContext, BackupWriter, Origin};
use crate::machine::lent::save_to;
use crate::machine::{MachineKind, MachineResult, Reply, Request, SnapshotSaver};
use crate::os::lock::Mutex;
use crate::snapshot::writer::BlockWriter;
use crate::snapshot::{BlockReader, SnapshotPoint, SnapshotStore};
use crate::types::error::{Code, Error, Result};

/// Copies states between a node and archives.
pub(in crate::runtime) struct Backups {
    pub(in crate::runtime) cluster: String,
    pub(in crate::runtime) store: Arc<SnapshotStore>,
    pub(in crate::runtime) supervisor: Arc<Supervisor>,
    pub(in crate::runtime) inbox: Arc<Inbox>,
    pub(in crate::runtime) system: Arc<dyn System>,
    /// The groups whose `restore_from` has met a shortage, and has not been copied yet.
    pub(in crate::runtime) delayed_fetches: Mutex<BTreeMap<GroupKey, Error>>,
}

impl Backups {
    /// Reads the archive on a background thread, and then passes the call to the event loop.
    pub(in crate::runtime) fn begin(&self, mut call: Box<BackupCall>) {
        let inbox = self.inbox.clone();
        self.supervisor.run(Lane::Backup, "a backup", move |_| {
            match catch_panic("reading the archive", || call.read_archive()) {
                // If the node is closed, the call is dropped, which fails it.
                Ok(()) => drop(inbox.command(Command::BackUp { key: call.group().key, call })),
                Err(error) => call.finish(Err(error)),
            }
        });
    }

    /// Copies the newest snapshot of this node to the archive.
    pub(in crate::runtime) fn copy_newest(
        self: &Arc<Self>,
        call: Box<BackupCall>,
        kind: MachineKind,
    ) {
        self.finish_on_thread(call, move |backups, call| {
            let mut reader = backups.store.open_newest(call.group().options.group_id)?;
            let copied = backups.copy(call, &mut reader, kind);
            if reader.failure().is_some_and(|failure| failure.code == Code::Corrupted) {
                // The next backup begins with a new snapshot.
                let snapshot = reader.manifest().point.snapshot;
                let answer = MachineAnswer::SnapshotDamaged { snapshot };
                // A closed node refuses the command, and does not need it.
                let _ = backups.inbox.command(Command::Machine { key: call.group().key, answer });
            }
            copied
        });
    }

    /// Asks an on-disk state machine to write its state, described by `point`, to the archive.
    pub(in crate::runtime) fn write_state(
        self: Arc<Self>,
        queue: &Arc<MachineQueue>,
        call: Box<BackupCall>,
        point: SnapshotPoint,
    ) {
        let (block_sizes, queue_of_reply) = (self.store.block_sizes(), queue.clone());
        let call = queue.until_stopped(call);
        let reply = Reply::new(move |prepared: MachineResult<Box<dyn SnapshotSaver>>| {
            let queue = queue_of_reply;
            let prepared = prepared.map(|prepared| queue.prepared(prepared));
            queue.answered(None);
            let Some(call) = call.take() else { return };
            self.finish_on_thread(call, move |backups, call| {
                let prepared =
                    prepared.map_err(|error| save_failed("prepare_snapshot", &queue, &error))?;
                let writer =
                    BlockWriter::new(backups.writer(call, point, queue.kind)?, block_sizes);
                let (mut writer, saved) = save_to(writer, prepared)?;
                writer.end(saved.map_err(|error| save_failed("save_snapshot", &queue, &error)))?;
                writer.into_sink().finish()
            });
        });
        queue.call(Request::PrepareSnapshot(reply));
    }

    fn copy(
        &self,
        call: &BackupCall,
        reader: &mut BlockReader,
        kind: MachineKind,
    ) -> Result<Backup> {
        let manifest = reader.manifest().clone();
        let mut writer = self.writer(call, manifest.point.clone(), kind)?;
        for block in manifest.blocks.iter() {
            if writer.add(*block)? {
                reader.skip_block();
            } else {
                writer.put(block.hash, reader.next_block()?.unwrap_or_default())?;
            }
        }
        writer.finish()
    }

    fn writer(
        &self,
        call: &BackupCall,
        point: SnapshotPoint,
        machine_kind: MachineKind,
    ) -> Result<BackupWriter> {
        let origin = Origin {
            cluster: self.cluster.clone(),
            formation: call.group().status().formation,
            machine_kind,
            made_at_seconds: self.system.unix_seconds(),
        };
        let context = Running { system: self.system.clone(), group: call.group().clone() };
        call.writer(origin, point, Box::new(context))
    }

    fn finish_on_thread(
        self: &Arc<Self>,
        call: Box<BackupCall>,
        work: impl FnOnce(&Backups, &BackupCall) -> Result<Backup> + Send + 'static,
    ) {
        let backups = self.clone();
        let lane = if call.is_scheduled() { Lane::ScheduledBackup } else { Lane::Backup };
        self.supervisor.run(lane, "a backup", move |_| {
            let result = catch_panic("the backup", || work(&backups, &call));
            // A stop fails the state machine's request, which is not its fault.
            let cause = |error| call.group().check_in_service().err().unwrap_or(error);
            let result = result.map_err(cause);
            call.finish(result);
        });
    }
}

/// Lets a backup continue for as long as its group is in service.
pub(super) struct Running {
    pub(super) system: Arc<dyn System>,
    pub(super) group: Arc<GroupHandle>,
}

impl BackupContext for Running {
    fn check_not_cancelled(&self) -> Result<()> {
        self.group.check_in_service()
    }

    fn unix_seconds(&self) -> u64 {
        self.system.unix_seconds()
    }

    fn pause(&self) {
        self.system.sleep(std::time::Duration::from_millis(20));
    }

    fn has_schedule(&self) -> bool {
        self.group.options.backup_to.is_some()
    }
}
