//! Temporary folders for tests.

use std::path::{Path, PathBuf};

/// Shared memory, where a sync takes no time.
const MEMORY: &str = "/dev/shm";

/// A folder of this process, deleted on drop. If a process was killed, the next one
/// deletes its folder.
pub struct Scratch {
    path: PathBuf,
}

impl Scratch {
    /// Creates the folder in memory if the system supports that, and otherwise under `fallback`.
    /// There is no real power cut, so syncing thousands of states would prove nothing and would
    /// take most of the test's time.
    pub fn in_memory(name: &str, fallback: &Path) -> Scratch {
        match Scratch::below(Path::new(MEMORY), name) {
            Ok(scratch) => scratch,
            Err(_) => Scratch::below(fallback, name).expect("the test's directory can be made"),
        }
    }

    fn below(parent: &Path, name: &str) -> std::io::Result<Scratch> {
        let prefix = format!("libraft-storage-{name}-");
        for entry in std::fs::read_dir(parent)?.flatten() {
            let file_name = entry.file_name().to_string_lossy().into_owned();
            let owner = file_name.strip_prefix(&prefix).and_then(|id| id.parse::<u32>().ok());
            if owner.is_some_and(|id| !Path::new("/proc").join(id.to_string()).exists()) {
                // Deleting another user's folder may fail. That user's next process deletes it.
                let _ = std::fs::remove_dir_all(entry.path());
            }
        }
        let path = parent.join(format!("{prefix}{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        std::fs::create_dir(&path)?;
        Ok(Scratch { path })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path);
    }
}
