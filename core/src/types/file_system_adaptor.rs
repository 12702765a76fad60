//! A file system that the program supplies, for snapshots, backups and the log.

use std::io;

/// Experimental: a file system of your own, such as HDFS, an encrypting layer or RocksDB's `Env`.
/// [`DirectoryStorage::on`](crate::DirectoryStorage::on) makes a [`Storage`](crate::Storage) of it.
///
/// To put an object, the library creates a temporary file, writes it from start to end, syncs it,
/// closes it, and renames it. To get one, it reads the file from start to end. It never seeks, nor
/// changes a file that was closed. Temporary names have a random number, so nodes can share a
/// folder without locks or exclusive creation. They end in `.new`. A crash may leave such files,
/// which can be deleted while the storage is not in use.
///
/// **Paths** begin with the storage's root, and have `/` between their parts.
///
/// **Visibility**: once a call has returned, all later ones must see its effect, on every node that
/// shares the folder.
///
/// **Threads**: as for [`Storage`](crate::Storage), whose time limit is for all calls of one put or
/// get together. Calls overlap, also for one path. A file is opened, used and closed on one thread.
///
/// **Errors**: [`NotFound`](io::ErrorKind::NotFound) must mean that the path or its folder does
/// not exist, and never that it cannot be reached: the library acts on what is missing. It does not
/// know the free space, so report [`StorageFull`](io::ErrorKind::StorageFull), after which it
/// removes expendable objects. An error or a panic fails only the snapshot or the backup.
pub trait FileSystemAdaptor: Send + Sync + 'static {
    /// An open file.
    type File: Send;

    /// Opens a file. If this succeeds, `close` follows exactly once, whatever else fails.
    fn open(&self, path: &str, mode: FileMode) -> io::Result<Self::File>;

    /// Reads the next bytes, and returns their count. That may be less than `buffer` holds, but is
    /// 0 only at the end of the file. The buffer has 1 MiB.
    fn read(&self, file: &mut Self::File, buffer: &mut [u8]) -> io::Result<usize>;

    /// Appends at least one byte from the start of `data`, and returns how many. `data` is all that
    /// the file still lacks, at most 16 MiB.
    fn write(&self, file: &mut Self::File, data: &[u8]) -> io::Result<usize>;

    /// Makes the content and the length of a written file survive a power cut. Only `close`
    /// follows, so that may do it instead.
    fn sync(&self, file: &mut Self::File) -> io::Result<()>;

    /// Releases a file, also if it fails. An error fails the put or the get.
    fn close(&self, file: Self::File) -> io::Result<()>;

    /// Renames a closed file within its folder, and replaces `to` if that exists. It must be
    /// atomic: for readers, and after a power cut, `to` is either what it was or the new file.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// The names directly in a folder, in any order, without `.` and `..`. That of a folder ends
    /// with `/`. Fail rather than leave out a name that existed throughout the call.
    fn list(&self, folder: &str) -> io::Result<Vec<String>>;

    /// Deletes a file. If there is none, it may succeed or fail with `NotFound`.
    fn delete_file(&self, path: &str) -> io::Result<()>;

    /// Creates a folder, and succeeds if it exists. If its parent is missing, it may create that
    /// too, or fail with `NotFound`. Omit it if `open` needs no folders.
    fn create_folder(&self, _path: &str) -> io::Result<()> {
        Ok(())
    }

    /// Makes the names directly in a folder survive a power cut: those that were created, renamed
    /// or deleted. Omit it only if such changes are durable when their calls return.
    fn sync_folder(&self, _path: &str) -> io::Result<()> {
        Ok(())
    }

    /// Deletes a folder only if it is empty: another node may just have put a file there. Errors
    /// are ignored. Without it, removed backups leave empty folders.
    fn delete_folder(&self, _path: &str) -> io::Result<()> {
        Ok(())
    }
}

/// Experimental: a [`FileSystemAdaptor`] whose files have offsets, so that it can hold a log: see
/// [`LogFileSystem`](crate::LogFileSystem). **The log holds the node's votes**, and the adaptor
/// must keep the promises of `docs/guides/log-file-system.md`.
///
/// The log creates a file with `open` and `close`, and then opens it for update. It calls `sync`
/// any number of times, and neither `read` nor `write`. It renames and deletes open files, and may
/// open a path twice.
///
/// **Threads**: any thread of the node. Calls overlap, but not those for one open file. They have
/// no time limit.
///
/// **Errors**: a failed `write_at` or `sync` of the journal takes the node out of service until it
/// restarts. In a new file, [`StorageFull`](io::ErrorKind::StorageFull) only makes it refuse
/// proposals until there is space again.
pub trait RandomAccessAdaptor: FileSystemAdaptor {
    /// Opens an existing file, to read and write it. `close` follows exactly once.
    fn open_for_update(&self, path: &str) -> io::Result<Self::File>;

    /// Reads bytes from `offset` on, and returns their count. That may be less than `buffer` holds,
    /// but is 0 only at or beyond the end of the file.
    fn read_at(&self, file: &mut Self::File, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Writes all of `data` at `offset`, which is not beyond the end of the file.
    fn write_at(&self, file: &mut Self::File, data: &[u8], offset: u64) -> io::Result<()>;

    /// The length of a file in bytes.
    fn size(&self, file: &mut Self::File) -> io::Result<u64>;

    /// Cuts a file to this length, which is at most its own.
    fn truncate(&self, file: &mut Self::File, size_bytes: u64) -> io::Result<()>;
}

/// What [`FileSystemAdaptor::open`] opens a file for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileMode {
    /// To read an existing file from its start.
    Read,
    /// To write a new, empty file. No file has this name yet.
    Create,
}
