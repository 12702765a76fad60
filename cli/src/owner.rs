//! When run as root, a command that writes first switches to the directory's owner. Files owned by
//! root would keep the service from starting.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::bench::Outcome;

/// If this process is root, switches permanently to the user that owns `path`. Call this before any
/// other thread runs.
pub fn become_owner_of(path: &Path) -> Outcome<()> {
    // The command itself reports a path that cannot be read.
    let Ok(metadata) = path.symlink_metadata() else { return Ok(()) };
    let (user_id, group_id) = (metadata.uid(), metadata.gid());
    // SAFETY: takes no arguments, and cannot fail.
    if unsafe { libc::geteuid() } != 0 || user_id == 0 {
        return Ok(());
    }
    // SAFETY: no other thread calls `getpwuid`, so its entry stays valid until `initgroups` has
    // read the name. `setgroups` reads one id.
    let is_owner = unsafe {
        // The parent folders may be accessible through another of the user's groups. In a container
        // the user may have no passwd entry.
        let has_groups = match libc::getpwuid(user_id).as_ref() {
            Some(user) => libc::initgroups(user.pw_name, group_id) == 0,
            None => libc::setgroups(1, &group_id) == 0,
        };
        has_groups && libc::setgid(group_id) == 0 && libc::setuid(user_id) == 0
    };
    if is_owner {
        return Ok(());
    }
    let (error, path) = (std::io::Error::last_os_error(), path.display());
    Err(format!(
        "cannot become user {user_id}, who owns {path}: {error}. Run this command as that user"
    )
    .into())
}
