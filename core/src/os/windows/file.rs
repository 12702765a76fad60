//! Files and folders. They inherit the access control list of their parent.

use std::fs::{DirBuilder, File, OpenOptions, ReadDir};
use std::io;
use std::os::windows::ffi::OsStrExt;
use std::os::windows::fs::{FileExt, OpenOptionsExt};
use std::os::windows::io::{AsRawHandle, FromRawHandle, OwnedHandle};
use std::path::{Path, PathBuf};
use std::ptr::null_mut;

use windows_sys::Win32::Foundation::{ERROR_INVALID_FUNCTION, ERROR_LOCK_VIOLATION, WAIT_TIMEOUT};
use windows_sys::Win32::Storage::FileSystem::*;
use windows_sys::Win32::System::IO::OVERLAPPED;
use windows_sys::Win32::System::Threading::{
    OpenProcess, PROCESS_SYNCHRONIZE, WaitForSingleObject,
};
use windows_sys::core::BOOL;

pub const SYNCS_IN_PIECES: bool = false;

pub const RESERVED_CHARACTERS: &[char] = &['\0', '\\', ':', '*', '?', '"', '<', '>', '|'];

/// Locks are mandatory, so they cover one byte far behind the content, at this offset times 2^32.
const LOCKED_OFFSET_HIGH: u32 = 1 << 30;

/// The bytes are UTF-8.
pub fn path_from_bytes(bytes: &[u8]) -> PathBuf {
    String::from_utf8_lossy(bytes).into_owned().into()
}

pub fn private_options() -> OpenOptions {
    OpenOptions::new()
}

pub fn private_folders() -> DirBuilder {
    DirBuilder::new()
}

pub fn make_private(_path: &Path, _is_folder: bool) {}

pub fn share_like_parent(_path: &Path, _is_folder: bool) {}

pub fn stop_copy_on_write(_folder: &Path) -> io::Result<()> {
    Ok(())
}

pub fn copies_on_write(_path: &Path) -> Option<bool> {
    None
}

pub fn unprivileged_owner(_path: &Path) -> Option<u32> {
    None
}

pub fn open_in_place(
    options: &mut OpenOptions,
    path: &Path,
    is_direct: bool,
) -> io::Result<Option<File>> {
    if is_direct {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let flags = FILE_FLAG_OPEN_REPARSE_POINT | FILE_FLAG_BACKUP_SEMANTICS;
    let file = options.custom_flags(flags).open(path)?;
    Ok((!file.metadata()?.is_symlink()).then_some(file))
}

pub struct Folder(File);

impl Folder {
    /// A sync needs a right to write.
    pub fn open(path: &Path) -> io::Result<Folder> {
        open_with_access(path, FILE_ADD_SUBDIRECTORY).map(Folder)
    }

    pub fn sync(&self) -> io::Result<()> {
        match self.0.sync_all() {
            // Network and virtual file systems cannot sync a folder.
            Err(error) if error.raw_os_error() == Some(ERROR_INVALID_FUNCTION as i32) => Ok(()),
            synced => synced,
        }
    }
}

/// Opens a file or a folder.
fn open_with_access(path: &Path, access: u32) -> io::Result<File> {
    OpenOptions::new().access_mode(access).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(path)
}

/// Without the volume, which wine forgets when an open file is renamed.
pub fn id_of(file: &File) -> io::Result<(u64, u64)> {
    let mut found = BY_HANDLE_FILE_INFORMATION::default();
    // SAFETY: the handle is open as long as `file` is borrowed, and `found` is valid for writing.
    check(unsafe { GetFileInformationByHandle(file.as_raw_handle(), &mut found) })?;
    let index = u64::from(found.nFileIndexHigh) << 32 | u64::from(found.nFileIndexLow);
    Ok((0, index))
}

pub fn used_bytes(file: &File) -> io::Result<u64> {
    Ok(file.metadata()?.len())
}

pub fn id_at(path: &Path) -> io::Result<(u64, u64)> {
    id_of(&open_with_access(path, FILE_READ_ATTRIBUTES)?)
}

/// The library makes no links here.
pub fn link_count(path: &Path) -> io::Result<u64> {
    path.symlink_metadata().map(|_| 1)
}

pub fn list(folder: &Path) -> io::Result<ReadDir> {
    folder.read_dir().map_err(|error| {
        if folder.ancestors().any(Path::is_file) {
            io::ErrorKind::NotADirectory.into()
        } else {
            error
        }
    })
}

pub fn available_bytes(folder: &Path) -> io::Result<u64> {
    let name: Vec<u16> = folder.canonicalize()?.as_os_str().encode_wide().chain([0]).collect();
    let mut bytes = 0;
    // SAFETY: the name ends with a NUL, `bytes` is valid for writing, and the others are optional.
    check(unsafe { GetDiskFreeSpaceExW(name.as_ptr(), &mut bytes, null_mut(), null_mut()) })?;
    Ok(bytes)
}

pub fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    file.seek_read(buffer, offset)
}

pub fn write_all_at(file: &File, mut bytes: &[u8], mut offset: u64) -> io::Result<()> {
    while !bytes.is_empty() {
        match file.seek_write(bytes, offset)? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            count => {
                bytes = &bytes[count..];
                offset += count as u64;
            }
        }
    }
    Ok(())
}

/// A file that is not marked as sparse gets its clusters when it grows.
pub fn allocate(file: &File, offset: u64, length: u64) -> io::Result<()> {
    match offset.saturating_add(length) {
        end if end > file.metadata()?.len() => file.set_len(end),
        _ => Ok(()),
    }
}

pub fn write_back(_file: &File, _offset: u64, _length: usize, _waits: bool) -> io::Result<()> {
    Ok(())
}

pub fn try_lock(file: &File, is_shared: bool) -> io::Result<()> {
    let flags = LOCKFILE_FAIL_IMMEDIATELY | if is_shared { 0 } else { LOCKFILE_EXCLUSIVE_LOCK };
    let mut position = OVERLAPPED::default();
    position.Anonymous.Anonymous.OffsetHigh = LOCKED_OFFSET_HIGH;
    // SAFETY: the handle is open and synchronous, so `position` is not used after the call.
    match check(unsafe { LockFileEx(file.as_raw_handle(), flags, 0, 1, 0, &mut position) }) {
        Err(error) if error.raw_os_error() == Some(ERROR_LOCK_VIOLATION as i32) => {
            Err(io::ErrorKind::WouldBlock.into())
        }
        locked => locked,
    }
}

pub fn unlock(file: &File) -> io::Result<()> {
    // SAFETY: the handle is open as long as `file` is borrowed.
    check(unsafe { UnlockFile(file.as_raw_handle(), 0, LOCKED_OFFSET_HIGH, 1, 0) })
}

pub fn is_locked_by(_file: &File, process_id: u32) -> bool {
    // SAFETY: no pointer is passed, and a handle that is not null is new and open.
    unsafe {
        let process = OpenProcess(PROCESS_SYNCHRONIZE, 0, process_id);
        let process = (!process.is_null()).then(|| OwnedHandle::from_raw_handle(process));
        process.is_some_and(|it| WaitForSingleObject(it.as_raw_handle(), 0) == WAIT_TIMEOUT)
    }
}

fn check(result: BOOL) -> io::Result<()> {
    match result {
        0 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}
