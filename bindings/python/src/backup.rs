//! Backups in an archive, which is any storage.

use libraft::backup;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;

use crate::arguments::{boolean, number};
use crate::error::OrRaise;
use crate::interpreter::Detached;
use crate::storage::storage;

/// Finds the newest backup of a group, or the newest one whose index is below `before_index`.
///
/// Returns a Backup, or None if there is none. Only the formation that was backed up last counts:
/// `list_backups` has all. With `verify`, reads all of the backup and checks every byte.
///
/// Blocks while the archive is read; other threads continue.
///
/// Raises:
///     OperationalError: The backup is damaged (Code.CORRUPTED); the message names the object.
///     UsageError: Several clusters have backups of such a group in the archive.
///     Error: The archive failed.
#[pyfunction]
#[pyo3(
    signature = (archive, group_id, *, before_index=None, verify=None),
    text_signature = "(archive, group_id, *, before_index=0, verify=False)"
)]
pub fn find_backup<'py>(
    py: Python<'py>,
    archive: &Bound<'py, PyAny>,
    group_id: &Bound<'py, PyAny>,
    before_index: Option<&Bound<'py, PyAny>>,
    verify: Option<&Bound<'py, PyAny>>,
) -> PyResult<Option<Bound<'py, PyAny>>> {
    let archive = storage(archive, "`archive`")?;
    let group_id = number(group_id, "`group_id`")?;
    let before = before_index.map_or(Ok(0), |index| number(index, "`before_index`"))?;
    let verify = verify.map_or(Ok(false), |verify| boolean(verify, "`verify`"))?;
    let found = py.detached(|| backup::find(&*archive, group_id, before, verify)).or_raise(py)?;
    found.map(|found| to_python(py, &found)).transpose()
}

/// Removes the backup of a group at `index`. Does nothing if there is none.
///
/// What other backups may share with it stays in the archive. Blocks until the removal is durable;
/// other threads continue.
#[pyfunction]
pub fn remove_backup(
    py: Python<'_>,
    archive: &Bound<'_, PyAny>,
    group_id: &Bound<'_, PyAny>,
    index: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let archive = storage(archive, "`archive`")?;
    let (group_id, index) = (number(group_id, "`group_id`")?, number(index, "`index`")?);
    py.detached(|| backup::remove(&*archive, group_id, index)).or_raise(py)
}

/// Lists all backups in an archive, and returns a BackupList.
///
/// Blocks while the manifests are read; other threads continue.
#[pyfunction]
pub fn list_backups<'py>(
    py: Python<'py>,
    archive: &Bound<'py, PyAny>,
) -> PyResult<Bound<'py, PyAny>> {
    let archive = storage(archive, "`archive`")?;
    let module = py.import("libraft.backup")?;
    let (mut backups, mut problems) = (Vec::new(), Vec::new());
    for item in py.detached(|| backup::list(&*archive)).or_raise(py)? {
        match item {
            Ok(item) => {
                let (formation, backup) =
                    (item.formation.to_string(), to_python(py, &item.backup)?);
                let fields = (item.cluster, formation, item.made_at_seconds, backup);
                backups.push(module.call_method1("ArchivedBackup", fields)?);
            }
            Err(problem) => problems.push(problem.message),
        }
    }
    module.call_method1("BackupList", (backups, problems))
}

/// Frees the space of removed and failed backups, and returns the number of blocks removed.
///
/// Blocks until the removals are durable; other threads continue.
///
/// Raises:
///     Error: A backup or a scheduled prune of this archive is in progress (Code.BUSY), a manifest
///         cannot be read (Code.CORRUPTED), or the archive failed.
#[pyfunction]
pub fn prune_backups(py: Python<'_>, archive: &Bound<'_, PyAny>) -> PyResult<u64> {
    let archive = storage(archive, "`archive`")?;
    py.detached(|| backup::prune(&*archive, &mut |_, _| ())).or_raise(py)
}

pub fn to_python<'py>(py: Python<'py>, backup: &libraft::Backup) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let libraft::Backup { group_id, index, term, bytes, written_bytes } = *backup;
    let fields = (group_id, index, term, bytes, written_bytes);
    CLASS.import(py, "libraft.backup", "Backup")?.call1(fields)
}
