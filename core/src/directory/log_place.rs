//! Records that the log is on the program's file system. Without the record, a tool that lacks the
//! adaptor would report the log as lost, and advise replacing the node.

use std::path::Path;

use super::identity::{delete_file, read_file, replace_file};
use crate::disk::Disk;
use crate::types::error::{Code, Error, Result};

const FILE: &str = "log-file-system";

/// `root` is `None` for a log in a real directory. Writes only if that has changed.
pub(super) fn record(data: &dyn Disk, root: Option<&str>) -> Result<()> {
    let root = root.map(str::as_bytes);
    if read_file(data, FILE)?.as_deref() == root {
        return Ok(());
    }
    match root {
        Some(root) => replace_file(data, Path::new(""), FILE, root),
        None => delete_file(data, FILE),
    }
}

pub(super) fn check_unrecorded(data: &dyn Disk) -> Result<()> {
    let Some(root) = read_file(data, FILE)? else { return Ok(()) };
    let message = format!(
        "the node in {} keeps its log on a file system of its program, in the folder {:?}: pass \
         that as `log_file_system`. `raftctl` cannot, so use the program's own commands for a \
         stopped node",
        data.display(Path::new("")),
        String::from_utf8_lossy(&root)
    );
    Err(Error::rejected(Code::WrongIdentity, message))
}
