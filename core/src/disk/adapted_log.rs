//! The program's file system, as the [`Disk`] of a log. Names are handled as for a storage, and
//! files are read and written at offsets.

use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use super::adapted::{AdaptedDisk, caught, impossible_count, unsupported};
use super::{Disk, File, OpenMode, is_missing};
use crate::os::lock::Mutex;
use crate::types::error::{Code, Error, Result};
use crate::types::file_system_adaptor::{FileMode, RandomAccessAdaptor};

/// The free space is unknown, so only the writes to a new file find that the disk is full.
const AVAILABLE_BYTES: u64 = 1 << 50;

/// Experimental: a folder of your own file system that holds the log of one node. Set it as
/// `log_file_system` in [`NodeOptions`](crate::NodeOptions). Clones share the adaptor.
#[derive(Clone)]
pub struct LogFileSystem {
    disk: Arc<dyn Disk>,
    root: String,
}

impl LogFileSystem {
    /// The folder `root` must exist, durably, when the node opens. This call does not touch it.
    ///
    /// **Errors**: `InvalidArgument` for an empty root.
    pub fn new(adaptor: impl RandomAccessAdaptor, root: &str) -> Result<LogFileSystem> {
        if root.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "the root of a log is empty"));
        }
        let names = AdaptedDisk { adaptor: Arc::new(adaptor), root: root.to_string() };
        Ok(LogFileSystem { disk: Arc::new(AdaptedLog(names)), root: root.to_string() })
    }

    pub(crate) fn root(&self) -> &str {
        &self.root
    }

    /// **Errors**: those of the adaptor, if it cannot list the root.
    #[doc(hidden)]
    pub fn open(&self) -> Result<Arc<dyn Disk>> {
        let listed = self.disk.list(Path::new(""));
        listed.map_err(|error| Error::from_io("list the log's folder", &self.root, &error))?;
        Ok(self.disk.clone())
    }
}

impl fmt::Debug for LogFileSystem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LogFileSystem").field(&self.root).finish()
    }
}

struct AdaptedLog<A>(AdaptedDisk<A>);

impl<A: RandomAccessAdaptor> Disk for AdaptedLog<A> {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        if mode == OpenMode::CreateNew {
            if self.exists(path)? {
                return Err(io::ErrorKind::AlreadyExists.into());
            }
            self.0.open(path, mode)?.close()?;
        }
        let file = match mode {
            OpenMode::Read => self.0.call(path, |it, path| it.open(path, FileMode::Read))?,
            OpenMode::ReadWrite | OpenMode::CreateNew => self.0.call(path, A::open_for_update)?,
            OpenMode::Direct => return unsupported(),
        };
        Ok(Arc::new(LogFile { adaptor: self.0.adaptor.clone(), file: Mutex::new(Some(file)) }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn delete(&self, path: &Path) -> io::Result<()> {
        self.0.delete(path)
    }

    fn delete_dir(&self, _: &Path) -> io::Result<()> {
        unsupported()
    }

    /// The new folder is durable on return, as on the real file system.
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.0.create_dir(path)?;
        path.parent().map_or(Ok(()), |parent| self.sync_dir(parent))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.0.sync_dir(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let names = self.0.list(path)?;
        let mut names = Vec::from_iter(names.iter().map(|it| it.trim_end_matches('/').to_string()));
        names.sort();
        Ok(names)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        match self.list(path.parent().unwrap_or(path)) {
            Err(error) if is_missing(&error) => Ok(false),
            names => {
                let names = names?;
                Ok(path.file_name().is_none_or(|name| names.iter().any(|it| **it == *name)))
            }
        }
    }

    fn available_bytes(&self) -> io::Result<u64> {
        Ok(AVAILABLE_BYTES)
    }

    fn display(&self, path: &Path) -> String {
        self.0.display(path)
    }
}

struct LogFile<A: RandomAccessAdaptor> {
    adaptor: Arc<A>,
    /// `None` only while it is dropped.
    file: Mutex<Option<A::File>>,
}

impl<A: RandomAccessAdaptor> LogFile<A> {
    fn call<T>(&self, call: impl FnOnce(&A, &mut A::File) -> io::Result<T>) -> io::Result<T> {
        let mut file = self.file.lock();
        let file = file.as_mut().expect("a closed file is not used");
        caught(|| call(&self.adaptor, file))
    }
}

impl<A: RandomAccessAdaptor> File for LogFile<A> {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            let rest = &mut buffer[filled..];
            match self.call(|adaptor, file| adaptor.read_at(file, rest, offset + filled as u64))? {
                0 => break,
                count if count <= rest.len() => filled += count,
                count => return Err(impossible_count("read_at", count, rest.len())),
            }
        }
        Ok(filled)
    }

    fn write_at(&self, data: &[u8], offset: u64) -> io::Result<()> {
        self.call(|adaptor, file| adaptor.write_at(file, data, offset))
    }

    fn sync(&self) -> io::Result<()> {
        self.call(A::sync)
    }

    fn allocate(&self, _: u64, _: u64) -> io::Result<()> {
        unsupported()
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.call(|adaptor, file| adaptor.truncate(file, length))
    }

    fn len(&self) -> io::Result<u64> {
        self.call(A::size)
    }
}

impl<A: RandomAccessAdaptor> Drop for LogFile<A> {
    fn drop(&mut self) {
        // Whatever the log relies on was synced before.
        if let Some(file) = self.file.lock().take() {
            let _ = caught(|| self.adaptor.close(file));
        }
    }
}
