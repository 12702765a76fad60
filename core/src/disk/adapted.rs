//! The program's file system, as the part of a [`Disk`] that a shared `DirectoryStorage` uses.
//!
//! A file is read or written whole and in order, and closed exactly once. No answer of the program
//! is trusted: one that is impossible, or a panic, becomes an error.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Component, Path};
use std::sync::Arc;

use super::{Disk, File, OpenMode};
use crate::os::lock::Mutex;
use crate::types::cancellation::Cancellation;
use crate::types::file_system_adaptor::{FileMode, FileSystemAdaptor};

/// The size of the buffer of each read.
const READ_BYTES: usize = 1 << 20;
/// Limit on a path below the root. It ends the listing of folders that contain themselves.
const PATH_BYTES_MAX: usize = 1024;

/// The folder `root` of an adaptor's file system.
pub(crate) struct AdaptedDisk<A> {
    pub(crate) adaptor: Arc<A>,
    pub(crate) root: String,
}

impl<A: FileSystemAdaptor> AdaptedDisk<A> {
    /// The path that the program gets.
    fn resolve(&self, path: &Path) -> io::Result<String> {
        let is_below = path.components().all(|part| matches!(part, Component::Normal(_)));
        if !is_below || path.as_os_str().len() > PATH_BYTES_MAX {
            return Err(io::Error::other("the path leaves the storage, or is too long"));
        }
        Ok(self.display(path))
    }

    pub(super) fn call<T>(
        &self,
        path: &Path,
        call: impl FnOnce(&A, &str) -> io::Result<T>,
    ) -> io::Result<T> {
        let path = self.resolve(path)?;
        caught(|| call(&self.adaptor, &path))
    }
}

impl<A: FileSystemAdaptor> Disk for AdaptedDisk<A> {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mode = match mode {
            OpenMode::Read => FileMode::Read,
            OpenMode::CreateNew => FileMode::Create,
            OpenMode::ReadWrite | OpenMode::Direct => return unsupported(),
        };
        let file = match self.call(path, |adaptor, path| adaptor.open(path, mode)) {
            // The name is random, and the caller would try others without end.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                return Err(io::Error::other(error));
            }
            // It may have been created all the same, for example if only the answer was lost.
            Err(error) if mode == FileMode::Create => {
                let _ = self.delete(path);
                return Err(error);
            }
            opened => Mutex::new(Some(opened?)),
        };
        Ok(Arc::new(AdaptedFile { adaptor: self.adaptor.clone(), file }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let to = self.resolve(to)?;
        self.call(from, |adaptor, from| adaptor.rename(from, &to))
    }

    fn delete(&self, path: &Path) -> io::Result<()> {
        self.call(path, A::delete_file)
    }

    fn delete_empty_dir(&self, path: &Path) -> io::Result<()> {
        // A recursive deletion, which some file systems offer, would take other backups with it.
        if !self.list(path)?.is_empty() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        self.call(path, A::delete_folder)
    }

    /// The new folder is durable only after `sync_dir`. The root is never created, because its own
    /// name could not be synced. A sync shows that it exists.
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        let Some(parent) = path.parent() else {
            return self.sync_dir(path).map_err(|error| {
                let message = format!("the folder {} must exist and work: {error}", self.root);
                io::Error::new(error.kind(), message)
            });
        };
        match self.call(path, A::create_folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.create_dir(parent)?;
                self.call(path, A::create_folder)
            }
            created => created,
        }
    }

    /// Also syncs the folders above it. Whoever created one of them may not have done that.
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        path.ancestors().try_for_each(|folder| self.call(folder, A::sync_folder))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let mut names = self.call(path, A::list)?;
        for name in &names {
            let bare = name.strip_suffix('/').unwrap_or(name);
            let is_long = name.len() > PATH_BYTES_MAX;
            if is_long || matches!(bare, "" | "." | "..") || bare.contains(['/', '\0']) {
                let name: String = name.chars().take(200).collect();
                let message = format!("`list` returned {name:?}, which is no name in a folder");
                return Err(io::Error::other(message));
            }
        }
        names.sort();
        names.dedup();
        Ok(names)
    }

    fn marks_folders(&self) -> bool {
        true
    }

    /// It is unknown, so only a write finds that the disk is full.
    fn available_bytes(&self) -> io::Result<u64> {
        Ok(u64::MAX)
    }

    fn display(&self, path: &Path) -> String {
        if path.as_os_str().is_empty() {
            return self.root.clone();
        }
        format!("{}/{}", self.root.strip_suffix('/').unwrap_or(&self.root), path.display())
    }

    fn delete_dir(&self, _: &Path) -> io::Result<()> {
        unsupported()
    }

    fn exists(&self, _: &Path) -> io::Result<bool> {
        unsupported()
    }
}

struct AdaptedFile<A: FileSystemAdaptor> {
    adaptor: Arc<A>,
    /// `None` once it is closed.
    file: Mutex<Option<A::File>>,
}

impl<A: FileSystemAdaptor> AdaptedFile<A> {
    /// Fails once the node has abandoned the storage call, so that the file is closed soon.
    fn call<T>(&self, call: impl FnOnce(&A, &mut A::File) -> io::Result<T>) -> io::Result<T> {
        if Cancellation::of_storage_call().is_cancelled() {
            return Err(io::Error::other("the call was cancelled"));
        }
        let mut file = self.file.lock();
        let file = file.as_mut().expect("a closed file is not used");
        caught(|| call(&self.adaptor, file))
    }
}

impl<A: FileSystemAdaptor> File for AdaptedFile<A> {
    fn read_all(&self, content: &mut Vec<u8>, bytes_max: usize) -> io::Result<bool> {
        let mut filled = 0;
        while filled <= bytes_max {
            content.resize(filled + READ_BYTES, 0);
            let count = self.call(|adaptor, file| adaptor.read(file, &mut content[filled..]))?;
            if count > READ_BYTES {
                return Err(impossible_count("read", count, READ_BYTES));
            }
            if count == 0 {
                content.truncate(filled);
                return Ok(true);
            }
            filled += count;
        }
        Ok(false)
    }

    fn write_steadily(&self, mut rest: &[u8]) -> io::Result<()> {
        while !rest.is_empty() {
            let count = self.call(|adaptor, file| adaptor.write(file, rest))?;
            if count == 0 || count > rest.len() {
                return Err(impossible_count("write", count, rest.len()));
            }
            rest = &rest[count..];
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.call(A::sync)
    }

    fn close(&self) -> io::Result<()> {
        let Some(file) = self.file.lock().take() else { return Ok(()) };
        caught(|| self.adaptor.close(file))
    }

    fn read_at(&self, _: &mut [u8], _: u64) -> io::Result<usize> {
        unsupported()
    }

    fn write_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        unsupported()
    }

    fn allocate(&self, _: u64, _: u64) -> io::Result<()> {
        unsupported()
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        unsupported()
    }

    fn len(&self) -> io::Result<u64> {
        unsupported()
    }
}

impl<A: FileSystemAdaptor> Drop for AdaptedFile<A> {
    fn drop(&mut self) {
        // It is still open only after an earlier error, which is the one to report.
        let _ = self.close();
    }
}

pub(super) fn caught<T>(call: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let result = catch_unwind(AssertUnwindSafe(call));
    result.unwrap_or_else(|_| Err(io::Error::other("the file-system adaptor panicked")))
}

pub(super) fn impossible_count(method: &str, count: usize, offered: usize) -> io::Error {
    io::Error::other(format!("`{method}` returned a count of {count} for {offered} bytes"))
}

pub(super) fn unsupported<T>() -> io::Result<T> {
    Err(io::ErrorKind::Unsupported.into())
}
