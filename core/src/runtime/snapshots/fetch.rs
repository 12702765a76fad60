//! Copies a backup to this node, for a new group that begins with it.

use std::sync::Arc;

use bytes::Bytes;

use super::super::calls::group_handle::GroupHandle;
use super::super::supervisor::catch_panic;
use super::back_up::Backups;
use crate::backup::{Archive, BackupManifest};
use crate::machine::MachineKind;
use crate::os::memory::Buffer;
use crate::replica::{restored_snapshot_id, InitialState, Membership};
use crate::snapshot::SnapshotPoint;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::shortage::retry_delay;
use crate::types::status::Role;
use crate::types::storage::Storage;

/// The pauses add up to about five seconds. A wrong path or password must end with its error.
const FAULTS_MAX: u32 = 7;

/// Copies the backup named in the group's options into the snapshot store, skipping blocks that an
/// interrupted call has already copied. Blocks until that is done or the group stops, and waits
/// for a shortage to end. A fault of a storage is retried until the copy gets no further.
pub(in crate::runtime) fn fetch_backup(
    backups: &Backups,
    group: &GroupHandle,
    archive: &Arc<dyn Storage>,
    kind: MachineKind,
) -> Result<InitialState> {
    // Both counts restart when an attempt copies more blocks than any before it.
    let (mut failures, mut faults, mut furthest) = (0, 0, 0);
    let fetched = loop {
        let mut copied_count = 0;
        let error = match try_fetch(backups, group, archive, kind, &mut copied_count) {
            Err(error) if is_shortage(&error) || is_fault(&error) => error,
            fetched => break fetched,
        };
        if copied_count > furthest {
            (failures, faults, furthest) = (0, 0, copied_count);
        }
        (failures, faults) = (failures + 1, faults + u32::from(is_fault(&error)));
        if faults > FAULTS_MAX {
            let message = format!("{}. Repair that, and start the group again", error.message);
            break Err(Error { message, ..error });
        }
        let message = format!("{}. It tries again", error.message);
        backups.delayed_fetches.lock().insert(group.key, Error { message, ..error });
        backups.system.sleep(retry_delay(failures));
        if let Err(error) = check_backup_needed(group) {
            break Err(error);
        }
    };
    backups.delayed_fetches.lock().remove(&group.key);
    fetched
}

/// `Busy` also means that the snapshot storage has not responded yet, or that the group was just
/// stopped and its copy is still running.
fn is_shortage(error: &Error) -> bool {
    matches!(error.code, Code::ResourceExhausted | Code::Busy)
}

fn is_fault(error: &Error) -> bool {
    matches!(error.code, Code::Io | Code::PermissionDenied | Code::Timeout)
}

/// `copied_count` is how many blocks of the backup the store has.
fn try_fetch(
    backups: &Backups,
    group: &GroupHandle,
    archive: &Arc<dyn Storage>,
    kind: MachineKind,
    copied_count: &mut usize,
) -> Result<InitialState> {
    let group_id = group.options.group_id;
    catch_panic("reading the archive", || {
        let (archive, cluster) = (Archive::new(&**archive), &backups.cluster);
        let place = archive.restorable(cluster, group_id, group.options.restore_index)?;
        let manifest = archive.read_manifest(&place)?;
        check_kind(&manifest, kind, group_id)?;
        check_version(&manifest, group.options.machine_version)?;
        let index = manifest.snapshot.point.index;
        tracing::info!(group = group_id, index, "a new group gets the state of a backup");
        copy(backups, group, archive, manifest, copied_count)
    })
    .map_err(|error| {
        let advice = match error.code {
            Code::Corrupted => {
                ". If the old group is gone, choose another backup with `restore_index`"
            }
            _ => "",
        };
        let message = format!(
            "group {group_id} cannot begin with the backup that `restore_from` names: {}{advice}",
            error.message
        );
        Error { message, ..error }
    })
}

/// The state of an on-disk state machine contains its index, and that of the other kinds does not.
fn check_kind(manifest: &BackupManifest, kind: MachineKind, group_id: GroupId) -> Result<()> {
    let was_on_disk = manifest.origin.machine_kind == MachineKind::OnDisk;
    if was_on_disk == (kind == MachineKind::OnDisk) {
        return Ok(());
    }
    let place = |is_on_disk| if is_on_disk { "on disk" } else { "in memory" };
    let message = format!(
        "its state machine kept the state {}, and the one that group {group_id} was started with keeps it {}",
        place(was_on_disk),
        place(!was_on_disk)
    );
    Err(Error::rejected(Code::Unsupported, message))
}

/// Refuses a backup made by a newer program: this one could misread the state, or drop part of it.
fn check_version(manifest: &BackupManifest, machine_version: u64) -> Result<()> {
    let membership = Membership::from_bytes(&manifest.snapshot.point.membership)?;
    membership.check_machine_version(machine_version)
}

/// A node that a running group has taken back needs no backup.
fn check_backup_needed(group: &GroupHandle) -> Result<()> {
    group.check_in_service()?;
    match group.status().role {
        Role::Forming => Ok(()),
        _ => Err(Error::rejected(Code::GroupExists, "the group is already running")),
    }
}

fn copy(
    backups: &Backups,
    group: &GroupHandle,
    archive: Archive<'_>,
    manifest: BackupManifest,
    copied_count: &mut usize,
) -> Result<InitialState> {
    let SnapshotPoint { snapshot, index, term, membership, .. } = manifest.snapshot.point.clone();
    let snapshot = restored_snapshot_id(snapshot);
    let membership = Membership::from_bytes(&membership)?;
    let (last_user_index, machine_version) =
        (membership.last_user_index, membership.machine_version());
    let initial_state = InitialState { snapshot, index, term, last_user_index, machine_version };
    // The old group's members are irrelevant to the new one. So are its skipped entries, since the
    // new log begins after them.
    let point = SnapshotPoint { snapshot, membership: Bytes::new(), ..manifest.snapshot.point };
    check_backup_needed(group)?;
    if backups.store.holds(point.group_id, point.snapshot) {
        return Ok(initial_state);
    }
    let mut builder = backups.store.begin_received(point)?;
    let mut content = Buffer::default();
    for block in manifest.snapshot.blocks.iter() {
        check_backup_needed(group)?;
        if !builder.add(*block)? {
            archive.read_block(block, &mut content)?;
            builder.put(&block.hash, &content)?;
        }
        *copied_count += 1;
    }
    builder.finish()?;
    Ok(initial_state)
}
