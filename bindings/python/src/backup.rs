//! Backups in an archive, which is any storage.

use libraft::backup;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;

use crate::arguments::{boolean, number};
use crate::error::OrRaise;
use crate::interpreter::check_process;
use crate::storage::storage;

/// Finds the newest backup of a group, or the newest one whose index is below `before_index`.
///
/// Returns a Backup, or None if there is none. To see all backups, pass the index of the last one,
/// until there is none. With `verify`, reads all of the backup and checks every byte.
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
    check_process().or_raise(py)?;
    let archive = storage(archive, "`archive`")?;
    let group_id = number(group_id, "`group_id`")?;
    let before = before_index.map_or(Ok(0), |index| number(index, "`before_index`"))?;
    let verify = verify.map_or(Ok(false), |verify| boolean(verify, "`verify`"))?;
    let found = py.detach(|| backup::find(&*archive, group_id, before, verify)).or_raise(py)?;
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
    check_process().or_raise(py)?;
    let archive = storage(archive, "`archive`")?;
    let (group_id, index) = (number(group_id, "`group_id`")?, number(index, "`index`")?);
    py.detach(|| backup::remove(&*archive, group_id, index)).or_raise(py)
}

pub fn to_python<'py>(py: Python<'py>, backup: &libraft::Backup) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    let libraft::Backup { group_id, index, term, bytes, written_bytes } = *backup;
    let fields = (group_id, index, term, bytes, written_bytes);
    CLASS.import(py, "libraft.backup", "Backup")?.call1(fields)
}
