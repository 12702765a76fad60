//! Carries out a backup call: an increment if the newest chain can take one, or else a state.

use std::sync::Arc;

use super::RestoreWaits;
use crate::backup::{Backup, BackupWriter};
use crate::machine::lent::save_to;
use crate::machine::{MachineKind, MachineResult, Reply, Request, SnapshotSaver};
use crate::replica::ReplicaEvent;
use crate::runtime::calls::backup_call::BackupCall;
use crate::runtime::calls::completions::{Call, Callback};
use crate::runtime::calls::inbox::{Inbox, LoopCommand, MachineAnswer};
use crate::runtime::group_access::GroupAccess;
use crate::runtime::machine::queue::{MachineQueue, QueuedWork};
use crate::runtime::snapshots::save_failed;
use crate::runtime::supervisor::{Lane, Supervisor, catch_panic};
use crate::runtime::system::System;
use crate::snapshot::writer::{BlockSink, BlockWriter};
use crate::snapshot::{BlockReader, SnapshotPoint, SnapshotStore, StatePoint};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;

/// Copies states between a node and archives.
pub struct Backups {
    pub cluster: String,
    pub store: Arc<SnapshotStore>,
    pub supervisor: Arc<Supervisor>,
    pub inbox: Arc<Inbox>,
    pub system: Arc<dyn System>,
    pub(crate) waits: RestoreWaits,
}

impl Backups {
    /// Runs a backup, beginning on a background thread.
    pub fn begin(self: &Arc<Self>, call: Box<BackupCall>) {
        let backups = self.clone();
        self.supervisor.run(Lane::Backup, "a backup", move |_| backups.attempt(call));
    }

    /// Reads the archive on this thread, and passes the call to the event loop after a linearizable
    /// read.
    pub(super) fn attempt(&self, mut call: Box<BackupCall>) {
        if let Err(error) = catch_panic("reading the archive", || call.read_archive(&self.cluster))
        {
            return call.finish(Err(error));
        }
        let group = call.group().clone();
        let inbox = self.inbox.clone();
        // If the node is closed, the call is dropped, which fails it.
        let callback = Callback::quick(move |read| match read {
            Ok(_) => {
                let _ = inbox.command(LoopCommand::BackUp(call));
            }
            Err(error) => call.finish(Err(error)),
        });
        let completion = Call::One { callback, bytes: 0 };
        let event =
            ReplicaEvent::ReadIndex { completion, timeout_ticks: group.proposal_timeout_ticks };
        group.pending.reserve_continuation();
        if self.inbox.command(LoopCommand::Event { key: group.key, event }).is_err() {
            group.pending.release(1, 0);
        }
    }

    /// Continues a backup on the event loop, after its linearizable read. The replica's effects
    /// must have been executed.
    pub(in crate::runtime) fn on_read(
        self: Arc<Self>,
        groups: &mut dyn GroupAccess,
        mut call: Box<BackupCall>,
    ) {
        let key = call.group().key;
        // If the group has stopped or failed, the call is dropped, which fails it.
        let Some(group) = groups.group(key).filter(|group| !group.has_failed) else { return };
        let Some((replica, log)) = group.replica.and_then(|it| Some((it, it.applied_log()?)))
        else {
            return call.finish(Err(no_state()));
        };
        match replica.check_not_diverged().and_then(|()| call.admit(&log)) {
            Err(error) => call.finish(Err(error)),
            Ok(true) => {
                call.set_log(log);
                self.back_up_state(groups, call);
            }
            Ok(false) => self.finish_on_thread(call, move |backups, call| {
                call.add_entries(&log, backups.system.unix_seconds())
            }),
        }
    }

    fn back_up_state(self: Arc<Self>, groups: &mut dyn GroupAccess, call: Box<BackupCall>) {
        let key = call.group().key;
        let state = groups.current_point(key);
        let (Some(group), Some(StatePoint { point, keys })) = (groups.group(key), state) else {
            return call.finish(Err(no_state()));
        };
        let id = point.snapshot;
        if group.queue.kind == MachineKind::OnDisk {
            let state = StatePoint { point, keys };
            let write = QueuedWork::task(move |queue| self.write_state(queue, call, state));
            return group.queue.push(write);
        }
        let newest = self.store.newest(point.group_id).ok().flatten();
        match newest.filter(|newest| newest.point.index >= point.index && !newest.has_only_keys()) {
            // The group started from this backup, and has had no leader yet. A copy would list no
            // members, and could not be restored.
            Some(newest) if newest.point.membership.is_empty() => {
                return call.finish(Err(no_state()));
            }
            Some(_) => return self.copy_newest(call, id),
            None => {}
        }
        if let Err(error) = group.handle.reserve(1, 0) {
            return call.finish(Err(error));
        }
        let callback = Callback::quick(move |taken| match taken {
            Ok(_) => self.copy_newest(call, id),
            Err(error) => call.finish(Err(error)),
        });
        let completion = Call::One { callback, bytes: 0 };
        groups.step(key, ReplicaEvent::TakeSnapshot { completion });
    }

    /// Copies the newest snapshot of this node to the archive. `id` identifies the attempt.
    fn copy_newest(self: &Arc<Self>, call: Box<BackupCall>, id: Uuid) {
        self.finish_on_thread(call, move |backups, call| {
            let mut reader = backups.store.open_newest(call.group().options.group_id)?;
            if reader.manifest().has_only_keys() {
                let message = "the newest snapshot is that of a state on disk: try again after the \
                               next entry";
                return Err(Error::rejected(Code::Busy, message));
            }
            let copied = backups.copy(call, &mut reader, id);
            if reader.failure().is_some_and(|failure| failure.code == Code::Corrupted) {
                // The next backup begins with a new snapshot.
                let snapshot = reader.manifest().point.snapshot;
                let answer = MachineAnswer::SnapshotDamaged { snapshot };
                // A closed node refuses the command, and does not need it.
                let _ =
                    backups.inbox.command(LoopCommand::Machine { key: call.group().key, answer });
            }
            copied
        });
    }

    /// Asks an on-disk state machine to write its state, described by `state`, to the archive.
    fn write_state(
        self: Arc<Self>,
        queue: &Arc<MachineQueue>,
        call: Box<BackupCall>,
        state: StatePoint,
    ) {
        let (point, keys) = state.encode();
        let block_sizes = self.store.block_sizes();
        let queue_of_reply = queue.clone();
        let call = queue.until_stopped(call);
        let reply = Reply::new(move |prepared: MachineResult<Box<dyn SnapshotSaver>>| {
            let queue = queue_of_reply;
            let prepared = prepared.map(|prepared| queue.prepared(prepared));
            queue.answered(None);
            let Some(call) = call.take() else { return };
            self.finish_on_thread(call, move |backups, call| {
                let prepared =
                    prepared.map_err(|error| save_failed("prepare_snapshot", &queue, &error))?;
                let writer = backups.writer(call, &point, point.snapshot)?;
                let writer = BlockWriter::new(writer, block_sizes).with_keys(keys);
                let (mut writer, saved) = save_to(writer, prepared)?;
                writer.end(saved.map_err(|error| save_failed("save_snapshot", &queue, &error)))?;
                writer.into_sink().finish()
            });
        });
        queue.call(Request::PrepareSnapshot(reply));
    }

    fn copy(
        &self,
        call: &mut BackupCall,
        reader: &mut BlockReader,
        id: Uuid,
    ) -> Result<Option<Backup>> {
        let manifest = reader.manifest().clone();
        let mut writer = self.writer(call, &manifest.point, id)?;
        for block in manifest.blocks.iter() {
            if writer.reuse(*block)? {
                reader.skip_block();
            } else {
                writer.take(reader.next_block()?.unwrap_or_default())?;
            }
        }
        writer.finish()
    }

    fn writer(
        &self,
        call: &mut BackupCall,
        point: &SnapshotPoint,
        id: Uuid,
    ) -> Result<BackupWriter> {
        let writer = call.writer(&self.cluster, id, self.system.unix_seconds(), point.clone())?;
        let supervisor = self.supervisor.clone();
        Ok(writer.helped_by(Box::new(move |work| {
            // Without a thread, the backup does the work itself.
            let _ = supervisor.try_run(Lane::Compression, "a compression", move |_| work());
        })))
    }

    /// `work` returns `None` if the backup must begin again.
    fn finish_on_thread(
        self: &Arc<Self>,
        mut call: Box<BackupCall>,
        work: impl FnOnce(&Backups, &mut BackupCall) -> Result<Option<Backup>> + Send + 'static,
    ) {
        let backups = self.clone();
        let lane = if call.is_scheduled() { Lane::ScheduledBackup } else { Lane::Backup };
        self.supervisor.run(lane, "a backup", move |_| {
            let result = catch_panic("the backup", || {
                work(&backups, &mut call)?.map_or(Ok(None), |backup| call.read_back(backup))
            });
            // A stop fails the state machine's request, which is not its fault.
            let cause = |error| call.group().check_in_service().err().unwrap_or(error);
            match result.map_err(cause).transpose() {
                Some(result) => call.finish(result),
                None => backups.attempt(call),
            }
        });
    }
}

pub(super) fn no_state() -> Error {
    Error::rejected(Code::Forming, "this replica has no state yet: wait until the group is ready")
}
