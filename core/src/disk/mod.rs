//! The disk, as two traits: [`Disk`] and [`File`].
//!
//! The log, the identity and the snapshot store do all their I/O through them, except for sled, so
//! a simulator can lose, tear and corrupt their writes. Calls map directly to system calls, and
//! errors are those of the operating system.

use std::io;
use std::path::Path;
use std::sync::Arc;

mod adapted;
mod adapted_log;
pub(crate) mod direct;
pub mod file_system;
pub mod memory;
mod overlay;

pub(crate) use adapted::AdaptedDisk;
pub use adapted_log::LogFileSystem;
pub use direct::{BLOCK_BYTES, DirectWriter};
pub use file_system::FileSystem;
pub(crate) use file_system::{open_regular, sync_folder, sync_name};
pub use memory::MemoryDisk;
pub(crate) use overlay::Overlay;

/// Whether `path` no longer names the open file `held`. A failed call proves nothing, and counts as
/// no.
pub(crate) fn is_replaced(disk: &dyn Disk, path: &Path, held: &dyn File) -> bool {
    match disk.inode(path) {
        Ok(found) => held.inode().is_ok_and(|held| held != found),
        Err(error) => is_missing(&error),
    }
}

/// Whether an error says that nothing has the name.
pub fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// How [`Disk::open`] opens a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// For reading; the file must exist.
    Read,
    /// For reading and writing; the file must exist.
    ReadWrite,
    /// For reading and writing; the file must not exist.
    CreateNew,
    /// For aligned blocks, with direct I/O; the file must exist. Not every file system supports
    /// this.
    Direct,
}

/// A tree of files below one root. Paths are relative to it and never contain `..`.
///
/// **Threads**: every method may be called from any thread. **Durability**: the content of a file
/// is durable after [`File::sync`]. Its name, whether new or changed, is durable after
/// [`Disk::sync_dir`] of its folder.
pub trait Disk: Send + Sync + 'static {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>>;
    /// Atomically renames a file, replacing the target.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    fn delete(&self, path: &Path) -> io::Result<()>;
    /// Deletes a folder recursively. Not atomic.
    fn delete_dir(&self, path: &Path) -> io::Result<()>;
    /// Deletes a folder if it is empty. A disk that is not used for long may leave it.
    fn delete_empty_dir(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }
    /// Creates a folder and its missing parents. Succeeds if it already exists.
    fn create_dir(&self, path: &Path) -> io::Result<()>;
    /// Makes the names in a folder durable. `""` is the root.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
    /// The names of the files and folders in a folder, sorted. A missing folder is an error of kind
    /// `NotFound`.
    fn list(&self, path: &Path) -> io::Result<Vec<String>>;
    /// Whether `list` ends the name of each folder with a `/`.
    fn marks_folders(&self) -> bool {
        false
    }
    fn exists(&self, path: &Path) -> io::Result<bool>;
    /// Whether the last part of the path is a symbolic link.
    fn is_link(&self, _path: &Path) -> io::Result<bool> {
        Ok(false)
    }
    /// Like [`File::inode`], for the file that has this name now. On the real file system it needs
    /// no file descriptor.
    fn inode(&self, path: &Path) -> io::Result<Option<(u64, u64)>> {
        self.open(path, OpenMode::Read)?.inode()
    }
    /// Gives a file a second name (a hard link). `target` is a path of the program, and may lie
    /// outside the root. Succeeds only if [`Disk::link_count`] shows that name from now on.
    fn link(&self, _path: &Path, _target: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// How many names a file has. A disk without `link` reports 1.
    fn link_count(&self, path: &Path) -> io::Result<u64> {
        self.open(path, OpenMode::Read).map(|_| 1)
    }
    /// Has the future files of a folder overwritten in place, if the disk can. With copy on write,
    /// overwriting needs free space.
    fn stop_copy_on_write(&self, _folder: &Path) {}
    /// Whether a file is copied on write, although a new one in its folder would not be.
    fn still_copies_on_write(&self, _path: &Path) -> bool {
        false
    }
    /// The bytes that an unprivileged process may still allocate here.
    fn available_bytes(&self) -> io::Result<u64>;
    /// The full path, for messages.
    fn display(&self, path: &Path) -> String;
}

/// An open file. Closed on drop.
pub trait File: Send + Sync {
    /// Reads from `offset` until `buffer` is full or the file ends. Returns the number of bytes
    /// read, which is 0 at the end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Replaces `content` with the whole file. Returns false if that has more than `bytes_max`.
    fn read_all(&self, content: &mut Vec<u8>, bytes_max: usize) -> io::Result<bool> {
        let length = self.len()?;
        if length > bytes_max as u64 {
            return Ok(false);
        }
        content.resize(length as usize, 0);
        let read = self.read_at(content, 0)?;
        content.truncate(read);
        Ok(true)
    }
    /// Writes all of `buffer` at `offset`.
    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()>;
    /// Writes all of `buffer` at offset 0, starting write-back in small parts as it goes. Other
    /// writers can use the disk meanwhile, and `sync` has little left to do.
    fn write_steadily(&self, buffer: &[u8]) -> io::Result<()> {
        self.write_steadily_at(buffer, 0)
    }
    /// Like `write_steadily`, at any offset.
    fn write_steadily_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(buffer, offset)
    }
    /// Makes all content written so far durable (`fdatasync`). After an error, it is unknown how
    /// much of it is durable.
    fn sync(&self) -> io::Result<()>;
    /// Closes the file now, if that can fail or must precede a rename. It is not used afterwards.
    fn close(&self) -> io::Result<()> {
        Ok(())
    }
    /// Preallocates a range, so that writing to it needs no more space. Extends the file to
    /// cover the range. Fails with `Unsupported` if the file system cannot do that.
    fn allocate(&self, offset: u64, length: u64) -> io::Result<()>;
    /// The device and inode number, if the disk has them. They are unique among open files.
    fn inode(&self) -> io::Result<Option<(u64, u64)>> {
        Ok(None)
    }
    fn set_len(&self, length: u64) -> io::Result<()>;
    fn len(&self) -> io::Result<u64>;
    /// What the file takes on the disk, which is less than its length if it has holes.
    fn used_bytes(&self) -> io::Result<u64> {
        self.len()
    }
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
}
