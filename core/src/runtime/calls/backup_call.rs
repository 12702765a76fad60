//! A `backup` call: what is known about its archive, and its completion.

use std::sync::Arc;

use super::closed;
use super::completions::{Completions, Invocation};
use super::group_handle::GroupHandle;
use crate::backup::{
    Archive, Backup, BackupBaseline, BackupChain, BackupOrigin, BackupWriter, ChainTip, Extension,
    RestorePoint, confirm,
};
use crate::replica::AppliedLog;
use crate::security::BackupKey;
use crate::snapshot::SnapshotPoint;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;
use crate::types::storage::Storage;

/// Receives the result of a backup.
pub(crate) type BackupDone = Box<dyn FnOnce(Result<Backup>) + Send>;

/// Receives the chain of a scheduled full backup, before its state is written.
pub(in crate::runtime) type ChainBegun = Box<dyn Fn(ChainTip) + Send>;

/// How often a backup begins, while others come in between.
const ATTEMPTS_MAX: u32 = 5;

/// A backup in progress. It counts as a pending call of the group, and fails if it is dropped.
pub(crate) struct BackupCall {
    group: Arc<GroupHandle>,
    completions: Arc<Completions>,
    /// `None` once `done` is called. Dropping it also runs the program's code.
    archive: Option<Arc<dyn Storage>>,
    /// `None` once it is called.
    done: Option<BackupDone>,
    keys: Arc<[BackupKey]>,
    /// The event loop sets it before a state is written.
    log: Option<AppliedLog>,
    baseline: BackupBaseline,
    attempts: u32,
    /// Whether an increment will not do.
    needs_state: bool,
    /// Only in a call of the schedule.
    on_begun: Option<ChainBegun>,
    /// The chain in which the schedule, or this call, has found damage.
    damaged: Option<BackupChain>,
    /// Whether it reads all that a restore needs, before it succeeds.
    pub(in crate::runtime) reads_back: bool,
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
            keys: group.backup_keys(),
            group,
            completions,
            archive: Some(archive),
            done: Some(done),
            log: None,
            baseline: BackupBaseline::default(),
            attempts: 0,
            needs_state: false,
            on_begun: None,
            damaged: None,
            reads_back: false,
        }
    }

    /// Makes this a full backup of the group's schedule, which adds the increments itself.
    pub(in crate::runtime) fn set_scheduled(
        &mut self,
        damaged: Option<BackupChain>,
        on_begun: ChainBegun,
    ) {
        self.needs_state = true;
        self.on_begun = Some(on_begun);
        self.damaged = damaged;
    }

    pub(in crate::runtime) fn is_scheduled(&self) -> bool {
        self.on_begun.is_some()
    }

    pub(crate) fn group(&self) -> &Arc<GroupHandle> {
        &self.group
    }

    /// Begins an attempt: lists the group's backups in the archive. Blocks.
    pub(in crate::runtime) fn read_archive(&mut self, cluster: &str) -> Result<()> {
        let storage = self.archive()?;
        let group_id = self.group.options.group_id;
        self.attempts += 1;
        if self.attempts > ATTEMPTS_MAX {
            let message = "other backups of the group, or removals, keep coming in between, or the \
                           archive does not list what it has stored: try again";
            return Err(Error::rejected(Code::Busy, message));
        }
        let archive = Archive::new(&*storage).with_keys(&self.keys);
        self.baseline = BackupBaseline::read(archive, cluster, group_id, self.damaged)?;
        Ok(())
    }

    fn archive(&self) -> Result<Arc<dyn Storage>> {
        self.archive.clone().ok_or_else(closed)
    }

    /// Fails if the archive must not get a backup of this replica. Otherwise returns whether the
    /// backup must hold its state.
    pub(in crate::runtime) fn admit(&mut self, log: &AppliedLog) -> Result<bool> {
        self.baseline.check(log.formation, log.applied_index, &log.membership)?;
        Ok(self.needs_state || self.baseline.tip(log.formation).is_none())
    }

    /// Keeps the log whose state the backup is about to hold.
    pub(in crate::runtime) fn set_log(&mut self, log: AppliedLog) {
        self.log = Some(log);
    }

    /// Adds the applied entries to the newest chain. `None` if the call must begin again, perhaps
    /// for a full backup. Blocks.
    pub(in crate::runtime) fn add_entries(
        &mut self,
        log: &AppliedLog,
        made_at_seconds: u64,
    ) -> Result<Option<Backup>> {
        let storage = self.archive()?;
        let archive = Archive::new(&*storage).with_keys(&self.keys);
        let Some((mut tip, last)) = self.baseline.tip(log.formation) else { return Ok(None) };
        let proceed = || self.group.check_in_service();
        let extension = if tip.is_in(log)? {
            tip.extend(archive, log, log.applied_index, made_at_seconds, &proceed)?
        } else {
            Extension::NeedsState
        };
        match extension {
            Extension::Complete(added) if added.is_empty() => {
                Ok(Some(Backup { written_bytes: 0, ..last.backup() }))
            }
            Extension::Complete(added) if !tip.is_outweighed() => confirm(archive, &added),
            _ => {
                self.needs_state = true;
                Ok(None)
            }
        }
    }

    /// Begins to write the state of `point` to the archive, for as long as the group is in service.
    pub(in crate::runtime) fn writer(
        &mut self,
        cluster: &str,
        id: Uuid,
        made_at_seconds: u64,
        point: SnapshotPoint,
    ) -> Result<BackupWriter> {
        let group = self.group.clone();
        let mut log = self.log.take().expect("each attempt that writes a state has a log");
        // A busy group has applied more by the time of its snapshot.
        log.applied_index = log.applied_index.max(point.index);
        let last_entry = log.fingerprint(point.index)?;
        let origin = BackupOrigin {
            cluster: cluster.to_string(),
            formation: log.formation,
            machine_kind: group.machine_kind,
            data: group.charter.as_ref().map(|charter| charter.data.clone()).unwrap_or_default(),
            made_at_seconds,
        };
        let proceed = Box::new(move || group.check_in_service());
        let keys = self.keys.clone();
        let mut writer =
            BackupWriter::begin(self.archive()?, keys, &self.baseline, id, origin, point, proceed)?;
        if let Some((_, crc)) = last_entry {
            writer.set_last_entry_crc(crc);
        }
        if let Some(on_begun) = &self.on_begun {
            on_begun(writer.tip());
        }
        Ok(writer)
    }

    /// Reads a backup back, if that is asked for. `None` if the call must begin again, with a new
    /// chain. Blocks.
    pub(in crate::runtime) fn read_back(&mut self, backup: Backup) -> Result<Option<Backup>> {
        if !self.reads_back {
            return Ok(Some(backup));
        }
        let storage = self.archive()?;
        let archive = Archive::new(&*storage).with_keys(&self.keys);
        let proceed = || self.group.check_in_service();
        let verify = || RestorePoint::named(archive, &backup.name)?.verify(&proceed);
        let Err(error) = verify() else { return Ok(Some(backup)) };
        let chain = BackupChain::parse(&backup.chain).expect("a backup names its chain");
        let is_lost =
            error.code == Code::NotFound || archive.objects(chain)?.is_unusable(&error, verify);
        // An archive that loses a second chain would lose a third.
        if !is_lost || self.damaged.replace(chain).is_some() {
            return Err(error.prefixed("the backup cannot be read back"));
        }
        tracing::warn!(group = chain.group_id, %error, "a new chain replaces one that is unusable");
        self.needs_state = true;
        Ok(None)
    }

    /// Passes the result to the program, on the completion thread.
    pub(in crate::runtime) fn finish(mut self, result: Result<Backup>) {
        self.complete(result);
    }

    fn complete(&mut self, result: Result<Backup>) {
        let Some(done) = self.done.take() else { return };
        // The schedule logs its own failures.
        if let Err(error) = &result
            && !self.is_scheduled()
        {
            let group = self.group.options.group_id;
            tracing::warn!(group, %error, "a group was not backed up");
        }
        let group = self.group.clone();
        let archive = self.archive.take();
        let tell = move || {
            drop(archive);
            group.pending.release(1, 0);
            done(result);
        };
        self.completions.push_all(&mut vec![Invocation::Run(Box::new(tell))]);
    }
}

impl Drop for BackupCall {
    fn drop(&mut self) {
        let error = self.group.check_in_service().err().unwrap_or_else(closed);
        self.complete(Err(error));
    }
}
