//! Finds the backup with which a new group begins, and copies it to this node.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;

use super::write::Backups;
use crate::backup::{Archive, Backup, BackupManifest, RestorePoint, read_ahead};
use crate::deliberate::{Bug, is_on};
use crate::machine::MachineKind;
use crate::os::memory::Buffer;
use crate::replica::{
    EntryContent, Fetch, Fetched, InitialState, MachineVersion, Replay, StoredKeys,
    restored_snapshot_id,
};
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::supervisor::catch_panic;
use crate::security::BackupKey;
use crate::snapshot::replay::{encode_entry, encode_start, encode_wake_up};
use crate::snapshot::{SnapshotBuilder, SnapshotPoint, SnapshotSize};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_INCREMENTS, Index};
use crate::types::storage::Storage;

/// How many blocks of a state are read at a time.
const BLOCKS_AHEAD: usize = 8;
/// An increment that cannot be read is tried again this often, before the copy begins again.
const INCREMENT_RETRIES_MAX: u32 = 30;
const INCREMENT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The archives that the options of a group name. All calls block.
pub(crate) struct Archives<'a> {
    backups: &'a Backups,
    group: &'a GroupHandle,
    backup_to: Option<Arc<dyn Storage>>,
    restore_from: Option<Arc<dyn Storage>>,
    keys: Arc<[BackupKey]>,
}

impl<'a> Archives<'a> {
    /// `wrap` bounds the time of an archive's calls.
    pub fn new(
        backups: &'a Backups,
        group: &'a GroupHandle,
        wrap: impl Fn(Arc<dyn Storage>) -> Arc<dyn Storage>,
    ) -> Archives<'a> {
        let backup_to = group.options.backup_to.clone().map(&wrap);
        let restore_from = group.options.restore_from.clone().map(&wrap);
        Archives { backups, group, backup_to, restore_from, keys: group.backup_keys() }
    }

    fn open<'b>(&'b self, storage: &'b dyn Storage) -> Archive<'b> {
        Archive::new(storage).with_keys(&self.keys)
    }

    /// The backup that an operator means: the one with a name, or else the newest before a time.
    ///
    /// **Errors**: `NotFound`; `InvalidArgument` for one of another group, or of another cluster in
    /// `backup_to`; those of the archive.
    pub(crate) fn find(&self, name: Option<&str>, before_ms: Option<u64>) -> Result<Backup> {
        let group_id = self.group.options.group_id;
        let (archive, is_own) = self.source()?;
        let backup = match (name, before_ms) {
            (Some(name), _) => archive.describe(name)?,
            (None, None) => archive.newest(group_id, None)?.ok_or_else(|| self.no_backup(""))?,
            (None, Some(before_ms)) => archive
                .before(group_id, before_ms, self.backups.system.unix_ms())?
                .ok_or_else(|| self.no_backup(" from before that time"))?,
        };
        let owner = match &backup {
            Backup { group_id: other, .. } if *other != group_id => format!("group {other}"),
            Backup { cluster, .. } if is_own && *cluster != self.backups.cluster => {
                format!("another cluster, {cluster:?}, which only `restore_from` may read")
            }
            _ => return Ok(backup),
        };
        let message = format!("the backup {} belongs to {owner}", backup.name);
        Err(Error::rejected(Code::InvalidArgument, message))
    }

    /// Answers a replica. An attempt that fails is repeated for as long as each gets further.
    pub fn fetch(&self, fetch: &Fetch, kind: MachineKind) -> Result<Fetched> {
        let mut furthest = 0;
        loop {
            let mut copied_count = 0;
            let attempt = || self.try_fetch(fetch, kind, &mut copied_count);
            match catch_panic("reading the archive", attempt) {
                Err(error) if error.is_temporary() && copied_count > furthest => {}
                fetched => return fetched,
            }
            furthest = copied_count;
        }
    }

    /// `copied_count` is how many blocks and increments of the backup the snapshot store has.
    fn try_fetch(
        &self,
        fetch: &Fetch,
        kind: MachineKind,
        copied_count: &mut usize,
    ) -> Result<Fetched> {
        self.check_wanted(fetch)?;
        let group_id = self.group.options.group_id;
        if self.group.charter.is_none() {
            self.backups.waits.chosen.lock().insert(group_id, fetch.backup.clone());
        }
        let (archive, mut name) = match (&fetch.backup, self.restore_from.as_deref()) {
            (Some(name), _) => (self.source()?.0, name.clone()),
            (None, None) => {
                return self.own_backups()?.map_or(Ok(Fetched::Nothing), |own| self.wait(own));
            }
            (None, Some(storage)) => {
                let archive = self.open(storage);
                let own = self.own_backups()?;
                let newest = |it: Archive<'_>| it.newest(group_id, None).map(|it| Some(it?.name));
                // A `restore_from` that was left in the program must not bypass later backups.
                let name = newest(archive)?;
                if let Some(own) = own
                    && newest(own)? != name
                {
                    return self.wait(own);
                }
                (archive, name.ok_or_else(|| self.no_backup(""))?)
            }
        };
        loop {
            let copied = RestorePoint::named(archive, &name).and_then(|point| {
                // A store writes the same snapshots in memory and on disk.
                if !self.group.is_private {
                    check_kind(point.state(), kind)?;
                }
                *copied_count = 0;
                self.copy(fetch, &point, copied_count)
            });
            let error = match copied {
                Ok(state) => return Ok(Fetched::Backup(state)),
                Err(error) => error,
            };
            // The retention of the running group may have removed the chain of a rehearsal.
            if fetch.backup.is_none()
                && matches!(error.code, Code::Corrupted | Code::NotFound)
                && let Ok(Some(newest)) = archive.newest(group_id, None)
                && !name.starts_with(&newest.chain)
            {
                name = newest.name;
                continue;
            }
            let what = format!("group {group_id} cannot begin with the backup {name}");
            return Err(error.prefixed(&what));
        }
    }

    /// The group waits for an operator, beside the backups in `own`.
    fn wait(&self, own: Archive) -> Result<Fetched> {
        let group_id = self.group.options.group_id;
        let newest = own.listing(group_id)?.newest();
        self.backups.waits.first_seen.lock().extend(newest.map(|it| (group_id, it.to_string())));
        Ok(Fetched::Undecided)
    }

    /// `backup_to`, if that has backups of the group.
    fn own_backups(&self) -> Result<Option<Archive<'_>>> {
        let Some(archive) = self.backup_to.as_deref().map(|it| self.open(it)) else {
            return Ok(None);
        };
        let has_backups = archive.has_backups(self.group.options.group_id);
        let has_backups = has_backups.map_err(|it| it.prefixed("`backup_to` cannot be read"))?;
        Ok((has_backups && !is_on(Bug::FormBesideBackups)).then_some(archive))
    }

    /// Where a backup that was named is, and whether that is `backup_to`. A catalog passes its
    /// archive as `restore_from`.
    fn source(&self) -> Result<(Archive<'_>, bool)> {
        match (self.backup_to.as_deref(), self.restore_from.as_deref()) {
            (Some(own), None) => Ok((self.open(own), true)),
            (Some(own), _) if self.group.charter.is_none() && self.own_backups()?.is_some() => {
                Ok((self.open(own), true))
            }
            (_, Some(other)) => Ok((self.open(other), false)),
            (None, None) => {
                let group_id = self.group.options.group_id;
                let message = format!("group {group_id} has no `backup_to` on this node");
                Err(Error::rejected(Code::InvalidArgument, message))
            }
        }
    }

    fn no_backup(&self, which: &str) -> Error {
        let group_id = self.group.options.group_id;
        let message = format!("the archive has no backup of group {group_id}{which}");
        Error::rejected(Code::NotFound, message)
    }

    fn check_wanted(&self, fetch: &Fetch) -> Result<()> {
        self.group.check_in_service()?;
        if fetch.cancellation.is_cancelled() {
            Err(Error::rejected(Code::Cancelled, "the group no longer needs the backup"))
        } else {
            Ok(())
        }
    }

    /// Skips the blocks that an interrupted call has copied. The backup may be of another group id.
    fn copy(
        &self,
        fetch: &Fetch,
        point: &RestorePoint,
        copied_count: &mut usize,
    ) -> Result<InitialState> {
        let group_id = self.group.options.group_id;
        let store = &self.backups.store;
        let &Backup { index, term, machine_version, ref chain, .. } = point.backup();
        let state = &point.state().snapshot;
        let mut membership = point.state().membership();
        membership.machine_versions = vec![MachineVersion { since: 0, version: machine_version }];
        // An older program could misread the state, or drop part of it.
        membership.check_machine_version(self.group.options.machine_version)?;
        let mut snapshot = restored_snapshot_id(&state.point.snapshot.0);
        if point.has_entries() {
            snapshot = restored_snapshot_id(format!("{chain}@{index}").as_bytes());
            membership.feature_level = membership.feature_level.max(FEATURE_LEVEL_INCREMENTS);
        }
        let mut builder = None;
        if !store.holds(group_id, snapshot) {
            // The old group's members are irrelevant to the new one. So are its skipped entries,
            // since the new log begins after them.
            let membership_bytes = Bytes::new();
            let builder = builder.insert(store.begin_received(SnapshotPoint {
                group_id,
                snapshot,
                index,
                term,
                membership: membership_bytes,
                keys_bytes: 0,
            })?);
            builder.set_feature_level(membership.feature_level);
            builder
                .check_room(&SnapshotSize { blocks: state.blocks.clone(), ..Default::default() })?;
        }
        let mut keys = self.copy_state(fetch, point, builder.as_mut(), copied_count)?;
        let is_on_disk = self.group.machine_kind == MachineKind::OnDisk;
        let mut last_user_index =
            is_on_disk.then(|| membership.last_user_index.unwrap_or(state.point.index));
        if point.has_entries() {
            let stored = StoredKeys::decode(&keys, state.point.index, &state.point.membership)?;
            let mut replay = Replay::new(stored, state.point.index, membership.feature_level);
            let last =
                self.copy_entries(fetch, point, &mut replay, builder.as_mut(), copied_count)?;
            last_user_index = last_user_index.map(|index| last.unwrap_or(index));
            keys = replay.keys().into();
            membership.feature_level = replay.feature_level();
        }
        if let Some(mut builder) = builder {
            if !keys.is_empty() && !is_on(Bug::RestoreABackupWithoutItsKeys) {
                builder.add_keys(&keys)?;
            }
            builder.finish()?;
            tracing::info!(group = group_id, index, "a new group has the state of a backup");
        }
        let feature_level = membership.feature_level;
        Ok(InitialState { snapshot, index, term, last_user_index, machine_version, feature_level })
    }

    /// Returns the idempotency keys of the state. There is no `builder` if this node has the copy.
    fn copy_state(
        &self,
        fetch: &Fetch,
        point: &RestorePoint,
        mut builder: Option<&mut SnapshotBuilder>,
        copied_count: &mut usize,
    ) -> Result<Vec<u8>> {
        let state = point.state();
        let mut content = Buffer::default();
        let mut keys = Vec::new();
        let mut offset = 0;
        let mut begun = BTreeSet::new();
        let has_builder = builder.is_some();
        let blocks = state.snapshot.blocks.iter().map(|block| {
            let is_of_keys = offset >= state.snapshot.state_bytes();
            offset += u64::from(block.bytes);
            let is_lacking = has_builder && !self.backups.store.may_have_block(&block.hash);
            let is_due = (is_of_keys || is_lacking) && begun.insert(block.hash);
            (block, is_of_keys, is_due.then(|| point.objects().begin_block(block)))
        });
        for (block, is_of_keys, begun) in read_ahead(blocks, BLOCKS_AHEAD) {
            self.check_wanted(fetch)?;
            if is_of_keys {
                point.objects().read_stored_block(block, begun, &mut content)?;
                keys.extend_from_slice(&content);
            } else if let Some(builder) = builder.as_mut()
                && !builder.add(*block)?
            {
                point.objects().read_stored_block(block, begun, &mut content)?;
                builder.put(&block.hash, &content)?;
            }
            count_copy(fetch, point, copied_count);
        }
        Ok(keys)
    }

    /// Copies the entries that reach `apply`, and returns the index of the last.
    fn copy_entries(
        &self,
        fetch: &Fetch,
        point: &RestorePoint,
        replay: &mut Replay,
        mut builder: Option<&mut SnapshotBuilder>,
        copied_count: &mut usize,
    ) -> Result<Option<Index>> {
        let SnapshotPoint { index, term, .. } = point.state().snapshot.point;
        let block_bytes = self.backups.store.block_sizes().bytes_average as usize;
        let mut encoded = encode_start(index, term);
        let mut last_index = None;
        let mut flush = |encoded: &mut Vec<u8>| {
            let added = builder.as_mut().map_or(Ok(()), |builder| builder.add_entries(encoded));
            encoded.clear();
            added
        };
        let may_repeat = |error: &Error, failures| {
            let is_outage =
                error.is_temporary() || matches!(error.code, Code::Timeout | Code::Busy);
            let is_due = is_outage && failures <= INCREMENT_RETRIES_MAX;
            if is_due && self.check_wanted(fetch).is_ok() {
                self.backups.system.sleep(INCREMENT_RETRY_DELAY);
            }
            is_due && self.check_wanted(fetch).is_ok()
        };
        point.read_entries(&may_repeat, |entries, membership| {
            self.check_wanted(fetch)?;
            for entry in entries {
                if let Some(time_ms) = EntryContent::of(entry).woken_at_ms() {
                    encode_wake_up(time_ms, &mut encoded);
                }
                if let Some(entry) = replay.follow(entry, membership) {
                    encode_entry(&entry, &mut encoded);
                    last_index = Some(entry.index);
                }
                if encoded.len() >= block_bytes {
                    flush(&mut encoded)?;
                }
            }
            count_copy(fetch, point, copied_count);
            Ok(())
        })?;
        flush(&mut encoded).map(|()| last_index)
    }
}

fn count_copy(fetch: &Fetch, point: &RestorePoint, copied_count: &mut usize) {
    *copied_count += 1;
    fetch.percent.store(100 * *copied_count / point.object_count(), Ordering::Relaxed);
}

/// The state of an on-disk state machine contains its index, and that of the other kinds does not.
fn check_kind(manifest: &BackupManifest, kind: MachineKind) -> Result<()> {
    let was_on_disk = manifest.origin.machine_kind == MachineKind::OnDisk;
    if was_on_disk == (kind == MachineKind::OnDisk) {
        return Ok(());
    }
    let path = |is_on_disk| if is_on_disk { "on disk" } else { "in memory" };
    let message = format!(
        "its state machine kept the state {}, and the one that the group was started with keeps \
         it {}",
        path(was_on_disk),
        path(!was_on_disk)
    );
    Err(Error::rejected(Code::Unsupported, message))
}
