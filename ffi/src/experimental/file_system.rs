//! File-system adaptors: a table of file operations that becomes a storage, or holds a log.

use std::ffi::{CString, c_char, c_void};
use std::io;
use std::sync::Arc;

use libraft::{Code, DirectoryStorage, Error, FileMode, FileSystemAdaptor};
use libraft::{LogFileSystem, RandomAccessAdaptor};
use libraft_shared::calls;

use crate::base::error::libraft_error;
use crate::base::names::{NamesObject, libraft_names};
use crate::base::request::libraft_request;
use crate::base::storage::{libraft_storage, with_request};
use crate::base::{Extension, libraft_destroy_callback, libraft_extension};
use crate::boundary::{self, Out};
use crate::callback::{self, OwnedUserData, UserPointer};
use crate::handle;

/// Opens an existing file, to read it from its start.
pub const LIBRAFT_FILE_READ: i32 = 0;
/// Creates an empty file, to write it. No file has this name yet.
pub const LIBRAFT_FILE_CREATE: i32 = 1;
/// Opens an existing file, to read and write it at offsets. Only for a log.
pub const LIBRAFT_FILE_UPDATE: i32 = 2;

/// Opens a file, and sets `*file` to any value that identifies it. `mode` is one of
/// LIBRAFT_FILE_.... After LIBRAFT_OK, `close` follows exactly once, whatever else fails. After any
/// other result it does not.
pub type libraft_file_open_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        path: *const c_char,
        mode: i32,
        file: *mut *mut c_void,
    ) -> i32,
>;

/// Reads the next bytes into `buffer`, and sets `*count`. That may be less than `capacity`, which
/// is 1 MiB, but is 0 only at the end of the file.
pub type libraft_file_read_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        file: *mut c_void,
        buffer: *mut c_void,
        capacity: usize,
        count: *mut usize,
    ) -> i32,
>;

/// Appends at least one byte from the start of `data`, and sets `*count` to how many. `data` is all
/// that the file still lacks, at most 16 MiB.
pub type libraft_file_write_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        file: *mut c_void,
        data: *const c_void,
        data_len: usize,
        count: *mut usize,
    ) -> i32,
>;

/// Reads bytes from `offset` on into `buffer`, and sets `*count`. That may be less than `capacity`,
/// but is 0 only at or beyond the end of the file.
pub type libraft_file_read_at_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        file: *mut c_void,
        buffer: *mut c_void,
        capacity: usize,
        offset: u64,
        count: *mut usize,
    ) -> i32,
>;

/// Writes all of `data` at `offset`, which is not beyond the end of the file.
pub type libraft_file_write_at_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        file: *mut c_void,
        data: *const c_void,
        data_len: usize,
        offset: u64,
    ) -> i32,
>;

/// Sets `*size_bytes` to the length of a file.
pub type libraft_file_size_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        file: *mut c_void,
        size_bytes: *mut u64,
    ) -> i32,
>;

/// Cuts a file to this length, which is at most its own.
pub type libraft_file_truncate_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        file: *mut c_void,
        size_bytes: u64,
    ) -> i32,
>;

/// Syncs or closes an open file: see libraft_file_system_adaptor.
pub type libraft_file_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        file: *mut c_void,
    ) -> i32,
>;

/// Renames a closed file within its folder, and replaces `to` if that exists. It must be atomic:
/// for readers, and after a power cut, `to` is either what it was or the new file.
pub type libraft_file_rename_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        from: *const c_char,
        to: *const c_char,
    ) -> i32,
>;

/// Calls libraft_names_add for each name directly in `folder`, in any order, except `.` and `..`.
/// A name is given without its folder, and that of a folder ends with `/`. Fail rather than leave
/// out a name that existed throughout the call.
pub type libraft_folder_list_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        folder: *const c_char,
        names: *mut libraft_names,
    ) -> i32,
>;

/// Acts on the file or the folder at `path`: see libraft_file_system_adaptor.
pub type libraft_path_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        path: *const c_char,
    ) -> i32,
>;

/// A file system that the program implements, such as HDFS, an encrypting layer or RocksDB's Env: a
/// table of callbacks. libraft_storage_open_file_system makes a storage of it, which is what the
/// rest of this comment describes. For a log, see libraft_log_file_system_open.
///
/// To put an object, the library creates a temporary file, writes it from start to end, syncs it,
/// closes it, and renames it. To get one, it reads the file from start to end. It never seeks, nor
/// changes a file that was closed. Temporary names have a random number, so nodes can share a
/// folder without locks or exclusive creation. They end in `.new`. A crash may leave such files,
/// which can be deleted while the storage is not in use.
///
/// Paths begin with the storage's root, have `/` between their parts, and are valid until the
/// callback returns. Once a callback has returned, all later ones must see its effect, on every
/// node that shares the folder.
///
/// Threads and results are as for libraft_storage_callbacks, whose time limit is for all callbacks
/// of one put or get together. Callbacks overlap, also for one path. A file is opened, used and
/// closed on one thread.
///
/// LIBRAFT_ERR_NOT_FOUND must mean that the path or its folder does not exist, and never that it
/// cannot be reached: the library acts on what is missing. It does not know the free space, so
/// return LIBRAFT_ERR_NO_SPACE, after which it removes expendable objects.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_file_system_adaptor {
    pub struct_size: usize,
    pub user_data: *mut c_void,
    /// Runs after the last callback, when all files are closed.
    pub destroy: libraft_destroy_callback,
    /// Required.
    pub open: libraft_file_open_callback,
    /// Required for a storage.
    pub read: libraft_file_read_callback,
    /// Required for a storage.
    pub write: libraft_file_write_callback,
    /// Required. Makes the content and the length of a written file survive a power cut. In a
    /// storage only `close` follows, so that may do it instead.
    pub sync: libraft_file_callback,
    /// Required. Releases a file, also if it fails. An error fails the put or the get.
    pub close: libraft_file_callback,
    /// Required.
    pub rename: libraft_file_rename_callback,
    /// Required.
    pub list: libraft_folder_list_callback,
    /// Required. If there is no such file, it may succeed or return LIBRAFT_ERR_NOT_FOUND.
    pub delete_file: libraft_path_callback,
    /// Creates a folder, and succeeds if it exists. If its parent is missing, it may create that
    /// too, or return LIBRAFT_ERR_NOT_FOUND. NULL if `open` needs no folders.
    pub create_folder: libraft_path_callback,
    /// Makes the names directly in a folder survive a power cut: those that were created, renamed
    /// or deleted. NULL only if such changes are durable when their callbacks return.
    pub sync_folder: libraft_path_callback,
    /// Deletes a folder only if it is empty: another node may just have put a file there. Errors
    /// are ignored. If NULL, removed backups leave empty folders.
    pub delete_folder: libraft_path_callback,
    /// Required for a log, as are those after it.
    pub read_at: libraft_file_read_at_callback,
    pub write_at: libraft_file_write_at_callback,
    pub size: libraft_file_size_callback,
    pub truncate: libraft_file_truncate_callback,
}

/// Creates a storage for snapshots or backups in the folder `root` of the program's file system.
/// The folder must exist, durably, when the storage is first used. Its files are those of
/// libraft_storage_open_directory. This function calls no callback but `destroy`, if it fails.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_storage_open_file_system(
    adaptor: *const libraft_file_system_adaptor,
    root: *const c_char,
    storage: *mut *mut libraft_storage,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let adaptor = ForeignFileSystem::adopt(adaptor)?;
            let out = Out::required(storage, "storage")?;
            let table = &adaptor.table;
            let required = [(table.read.is_some(), "read"), (table.write.is_some(), "write")];
            callback::check_required("a file system", &required)?;
            let storage = DirectoryStorage::on(adaptor, &boundary::text(root, "root")?)?;
            out.set(handle::insert(calls::Storage { inner: Arc::new(storage) })?);
            Ok(())
        })
    }
}

/// Creates the option `log_file_system`: a node keeps its log in the folder `root` of the program's
/// file system. Pass it in `extensions` of libraft_node_options, together with a checkpoint store,
/// and also to the functions for stopped nodes. The folder must exist, durably, when the node
/// opens. This function calls no callback but `destroy`, if it fails.
///
/// THE LOG HOLDS THE NODE'S VOTES, so the adaptor must keep the promises of
/// `docs/guides/log-file-system.md`. The log creates a file with `open` and `close`, and then opens
/// it with LIBRAFT_FILE_UPDATE. It calls `sync` any number of times, and neither `read` nor
/// `write`. It renames and deletes open files, and may open a path twice.
///
/// Callbacks run on any thread of the node, without a time limit. They overlap, but not those for
/// one open file. A failed `write_at` or `sync` of the journal takes the node out of service until
/// it restarts. In a new file, LIBRAFT_ERR_NO_SPACE only makes it refuse proposals until there is
/// space again.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_log_file_system_open(
    adaptor: *const libraft_file_system_adaptor,
    root: *const c_char,
    file_system: *mut *mut libraft_extension,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let adaptor = ForeignFileSystem::adopt(adaptor)?;
            let out = Out::required(file_system, "file_system")?;
            let table = &adaptor.table;
            let required = [
                (table.read_at.is_some(), "read_at"),
                (table.write_at.is_some(), "write_at"),
                (table.size.is_some(), "size"),
                (table.truncate.is_some(), "truncate"),
            ];
            callback::check_required("the file system of a log", &required)?;
            let log = LogFileSystem::new(adaptor, &boundary::text(root, "root")?)?;
            out.set(handle::insert(Extension::LogFileSystem(log))?);
            Ok(())
        })
    }
}

/// The program's file system.
struct ForeignFileSystem {
    table: libraft_file_system_adaptor,
    /// Dropped with the storage, which calls `destroy`.
    user_data: OwnedUserData,
}

// SAFETY: the header says that callbacks come from any thread; the table is only read.
unsafe impl Send for ForeignFileSystem {}
// SAFETY: as above.
unsafe impl Sync for ForeignFileSystem {}

impl ForeignFileSystem {
    /// From here on, `destroy` runs exactly once.
    ///
    /// # Safety
    /// `table` is as the crate's contract says.
    unsafe fn adopt(table: *const libraft_file_system_adaptor) -> libraft::Result<Self> {
        // The first fields are read even if a later version's fields are refused, because `destroy`
        // must run then too. SAFETY: the caller guarantees it.
        let (table, refused) = unsafe { boundary::read_sized_leniently(table) }?;
        let user_data = OwnedUserData::new(table.user_data, table.destroy);
        refused.map_or(Ok(()), Err)?;
        let required = [
            (table.open.is_some(), "open"),
            (table.sync.is_some(), "sync"),
            (table.close.is_some(), "close"),
            (table.rename.is_some(), "rename"),
            (table.list.is_some(), "list"),
            (table.delete_file.is_some(), "delete_file"),
        ];
        callback::check_required("a file system", &required)?;
        Ok(ForeignFileSystem { table, user_data })
    }
}

/// Calls a callback with `user_data`, a request, and the other arguments. One that is NULL has
/// nothing to do.
macro_rules! call {
    ($self:ident.$callback:ident($($argument:expr),*)) => {
        with_request(|request| {
            let callback = $self.table.$callback?;
            // SAFETY: the program declared the function for this. Each argument outlives the call,
            // and a buffer has the length that is passed with it.
            Some(unsafe { callback($self.user_data.pointer().get(), request, $($argument),*) })
        })
        .map_err(io_error)
    };
}

/// The initial value of a count. It is refused, so a callback that sets none does not end a file.
const NO_COUNT: usize = usize::MAX;

impl FileSystemAdaptor for ForeignFileSystem {
    type File = UserPointer;

    fn open(&self, path: &str, mode: FileMode) -> io::Result<UserPointer> {
        let mode = if mode == FileMode::Read { LIBRAFT_FILE_READ } else { LIBRAFT_FILE_CREATE };
        open(self, path, mode)
    }

    fn read(&self, file: &mut UserPointer, buffer: &mut [u8]) -> io::Result<usize> {
        let capacity = buffer.len();
        let mut count = NO_COUNT;
        call!(self.read(file.get(), buffer.as_mut_ptr().cast(), capacity, &raw mut count))?;
        Ok(count)
    }

    fn write(&self, file: &mut UserPointer, data: &[u8]) -> io::Result<usize> {
        let mut count = NO_COUNT;
        call!(self.write(file.get(), data.as_ptr().cast(), data.len(), &raw mut count))?;
        Ok(count)
    }

    fn sync(&self, file: &mut UserPointer) -> io::Result<()> {
        call!(self.sync(file.get()))
    }

    fn close(&self, file: UserPointer) -> io::Result<()> {
        call!(self.close(file.get()))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let from = CString::new(from)?;
        let to = CString::new(to)?;
        call!(self.rename(from.as_ptr(), to.as_ptr()))
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let folder = CString::new(folder)?;
        let names: *mut libraft_names = handle::insert(NamesObject::new("")).map_err(io_error)?;
        let listed = call!(self.list(folder.as_ptr(), names));
        let names = handle::take(names).and_then(|names| names.finish());
        listed.and(names.map_err(io_error))
    }

    fn delete_file(&self, path: &str) -> io::Result<()> {
        let path = CString::new(path)?;
        call!(self.delete_file(path.as_ptr()))
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        let path = CString::new(path)?;
        call!(self.create_folder(path.as_ptr()))
    }

    fn sync_folder(&self, path: &str) -> io::Result<()> {
        let path = CString::new(path)?;
        call!(self.sync_folder(path.as_ptr()))
    }

    fn delete_folder(&self, path: &str) -> io::Result<()> {
        let path = CString::new(path)?;
        call!(self.delete_folder(path.as_ptr()))
    }
}

impl RandomAccessAdaptor for ForeignFileSystem {
    fn open_for_update(&self, path: &str) -> io::Result<UserPointer> {
        open(self, path, LIBRAFT_FILE_UPDATE)
    }

    fn read_at(&self, file: &mut UserPointer, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let start = buffer.as_mut_ptr().cast();
        let mut count = NO_COUNT;
        call!(self.read_at(file.get(), start, buffer.len(), offset, &raw mut count))?;
        Ok(count)
    }

    fn write_at(&self, file: &mut UserPointer, data: &[u8], offset: u64) -> io::Result<()> {
        call!(self.write_at(file.get(), data.as_ptr().cast(), data.len(), offset))
    }

    fn size(&self, file: &mut UserPointer) -> io::Result<u64> {
        let mut size_bytes = u64::MAX;
        call!(self.size(file.get(), &raw mut size_bytes))?;
        (size_bytes != u64::MAX)
            .then_some(size_bytes)
            .ok_or_else(|| io::Error::other("`size` has set no size"))
    }

    fn truncate(&self, file: &mut UserPointer, size_bytes: u64) -> io::Result<()> {
        call!(self.truncate(file.get(), size_bytes))
    }
}

fn open(adaptor: &ForeignFileSystem, path: &str, mode: i32) -> io::Result<UserPointer> {
    let path = CString::new(path)?;
    let mut file = std::ptr::null_mut();
    call!(adaptor.open(path.as_ptr(), mode, &raw mut file))?;
    Ok(UserPointer(file))
}

fn io_error(error: Error) -> io::Error {
    let kind = match error.code {
        Code::NotFound => io::ErrorKind::NotFound,
        Code::NoSpace => io::ErrorKind::StorageFull,
        Code::PermissionDenied => io::ErrorKind::PermissionDenied,
        _ => io::ErrorKind::Other,
    };
    io::Error::new(kind, error.message)
}
