//! The folder of one run, which holds gigabytes. It is deleted when the run ends, or by the next
//! run if this one was killed.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use crate::os::file_system;
use crate::result::CliResult;

const PREFIX: &str = "run-";

/// `<parent>/run-<process id>`. The run holds a lock on it, which the system releases however
/// the process ends.
pub struct Folder {
    path: PathBuf,
    _lock: File,
}

impl Folder {
    /// Like [`Folder::create`], but refuses an in-memory file system, where a sync costs nothing
    /// and the results would be meaningless.
    pub fn on_disk(parent: &Path) -> CliResult<Folder> {
        let folder = Folder::create(parent)
            .map_err(|error| format!("no folder in {}: {error}", parent.display()))?;
        if file_system(&folder.path)? == "tmpfs" {
            let what = format!("{} lies in memory (tmpfs)", folder.path.display());
            return Err(format!("{what}: name a folder on a disk with --directory").into());
        }
        Ok(folder)
    }

    /// Creates the folder, and deletes the folders of runs that were killed.
    pub fn create(parent: &Path) -> io::Result<Folder> {
        fs::create_dir_all(parent)?;
        // Lock the parent meanwhile. Otherwise another run could delete this folder after it is
        // created and before it is locked.
        let turn = File::open(parent)?;
        turn.lock()?;
        remove_abandoned(parent)?;
        let path = parent.join(format!("{PREFIX}{}", std::process::id()));
        fs::create_dir(&path)?;
        let own = File::open(&path)?;
        own.lock()?;
        Ok(Folder { path, _lock: own })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.path) {
            eprintln!("{} could not be removed: {error}", self.path.display());
        }
    }
}

fn remove_abandoned(parent: &Path) -> io::Result<()> {
    for entry in fs::read_dir(parent)? {
        let entry = entry?;
        if !entry.file_name().to_string_lossy().starts_with(PREFIX) {
            continue;
        }
        // A run that ends may delete its folder at any time, so it may be gone already.
        let Ok(folder) = File::open(entry.path()) else { continue };
        match folder.try_lock() {
            Ok(()) => fs::remove_dir_all(entry.path())?,
            Err(TryLockError::WouldBlock) => {}
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_killed_run_left_goes_and_what_a_living_one_has_stays() {
        let parent = std::env::temp_dir().join(format!("libraft-bench-{}", std::process::id()));
        let abandoned = parent.join("run-1");
        let living = parent.join("run-2");
        for folder in [&abandoned, &living] {
            fs::create_dir_all(folder.join("member-1")).unwrap();
        }
        fs::create_dir_all(parent.join("something else")).unwrap();
        let held = File::open(&living).unwrap();
        held.lock().unwrap();

        let folder = Folder::create(&parent).unwrap();
        assert!(!abandoned.exists());
        assert!(living.exists() && parent.join("something else").exists());
        let path = folder.path().to_path_buf();
        assert!(path.exists());
        drop(folder);
        assert!(!path.exists());
        fs::remove_dir_all(&parent).unwrap();
    }
}
