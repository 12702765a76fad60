//! Files and folders.

use std::ffi::OsStr;
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, FlockOperation, OFlags, flock};
use rustix::io::{Errno, retry_on_intr};

use super::process::with_write_signals_blocked;

/// Whether it pays to sync a large file in pieces. On macOS every sync flushes the whole device.
pub const SYNCS_IN_PIECES: bool = cfg!(target_os = "linux");

/// Characters that the name of a file cannot have, beside `/`.
pub const RESERVED_CHARACTERS: &[char] = &['\0'];

/// A path as C and Java pass it.
pub fn path_from_bytes(bytes: &[u8]) -> PathBuf {
    OsStr::from_bytes(bytes).into()
}

/// Options with which only the owner can read a new file.
pub fn private_options() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.mode(0o600);
    options
}

/// A builder of folders that only their owner can enter.
pub fn private_folders() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.mode(0o700);
    builder
}

/// Restricts a file or a folder to its owner, if its file system has permissions.
pub fn make_private(path: &Path, is_folder: bool) {
    let mode = if is_folder { 0o700 } else { 0o600 };
    let _ = fs::set_permissions(path, Permissions::from_mode(mode));
}

/// Gives a new file or folder to its parent's group too, if the parent is set up for sharing: its
/// group may write, and it has the set-group-ID bit.
pub fn share_like_parent(path: &Path, is_folder: bool) {
    const SET_GROUP_ID: u32 = 0o2000;
    let Some(parent) = path.parent().and_then(|parent| parent.metadata().ok()) else { return };
    if parent.mode() & SET_GROUP_ID != 0 && parent.mode() & 0o020 != 0 {
        let mode = if is_folder { SET_GROUP_ID | 0o770 } else { 0o660 };
        let _ = fs::set_permissions(path, Permissions::from_mode(mode));
    }
}

/// The user that owns a file; `None` if that is root, or unknown.
pub fn unprivileged_owner(path: &Path) -> Option<u32> {
    Some(path.symlink_metadata().ok()?.uid()).filter(|user_id| *user_id != 0)
}

/// Opens a file without following a symbolic link, for which it returns `None`, and without waiting
/// for the other end of a pipe. **Errors**: `Unsupported` if the system has no direct I/O.
pub fn open_in_place(
    options: &mut OpenOptions,
    path: &Path,
    is_direct: bool,
) -> io::Result<Option<File>> {
    #[cfg(target_os = "linux")]
    let direct = if is_direct { OFlags::DIRECT } else { OFlags::empty() };
    #[cfg(not(target_os = "linux"))]
    if is_direct {
        return Err(io::ErrorKind::Unsupported.into());
    }
    #[cfg(not(target_os = "linux"))]
    let direct = OFlags::empty();
    let flags = direct | OFlags::NOFOLLOW | OFlags::NONBLOCK;
    match options.custom_flags(flags.bits() as i32).open(path) {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::LOOP) => Ok(None),
        opened => opened.map(Some),
    }
}

/// A folder that is open, so that the names in it can be made durable.
pub struct Folder(File);

impl Folder {
    pub fn open(path: &Path) -> io::Result<Folder> {
        File::open(path).map(Folder)
    }

    pub fn sync(&self) -> io::Result<()> {
        self.0.sync_all()
    }
}

/// The device and the inode of an open file.
pub fn id_of(file: &File) -> io::Result<(u64, u64)> {
    file.metadata().map(|metadata| (metadata.dev(), metadata.ino()))
}

pub fn used_bytes(file: &File) -> io::Result<u64> {
    Ok(file.metadata()?.blocks() * 512)
}

/// The same for the file that has this name now.
pub fn id_at(path: &Path) -> io::Result<(u64, u64)> {
    fs::metadata(path).map(|metadata| (metadata.dev(), metadata.ino()))
}

/// How many names a file has. It is not opened.
pub fn link_count(path: &Path) -> io::Result<u64> {
    fs::symlink_metadata(path).map(|metadata| metadata.nlink())
}

/// **Errors**: `NotADirectory` for a file, and for a path below one.
pub fn list(folder: &Path) -> io::Result<fs::ReadDir> {
    fs::read_dir(folder)
}

/// The bytes that an unprivileged process may still allocate in a folder.
pub fn available_bytes(folder: &Path) -> io::Result<u64> {
    let found = rustix::fs::statvfs(folder)?;
    Ok(found.f_bavail.saturating_mul(found.f_frsize))
}

/// One read, which may be short. The file's position is unspecified afterwards.
pub fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    file.read_at(buffer, offset)
}

pub fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    with_write_signals_blocked(|| file.write_all_at(bytes, offset))
}

/// Reserves the blocks of a range, and extends the file to cover it. It never falls back to
/// writing. **Errors**: `Unsupported` if the file system cannot do that.
pub fn allocate(file: &File, offset: u64, length: u64) -> io::Result<()> {
    // On macOS the call would set the length, also to a smaller one.
    if !cfg!(target_os = "linux") && offset.saturating_add(length) <= file.metadata()?.len() {
        return Ok(());
    }
    let allocate = || rustix::fs::fallocate(file, FallocateFlags::empty(), offset, length);
    match with_write_signals_blocked(|| retry_on_intr(allocate)) {
        Err(error) if [Errno::OPNOTSUPP, Errno::NOTSUP].contains(&error) => {
            Err(io::ErrorKind::Unsupported.into())
        }
        result => Ok(result?),
    }
}

/// Has btrfs overwrite the future files of a folder in place. Other file systems do that anyway, or
/// cannot.
#[cfg(target_os = "linux")]
pub fn stop_copy_on_write(folder: &Path) -> io::Result<()> {
    use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
    if copies_on_write(folder) != Some(true) {
        return Ok(());
    }
    let folder = File::open(folder)?;
    // The flags exclude each other, and one call cannot exchange them.
    let flags = ioctl_getflags(&folder)? - IFlags::COMPRESSED;
    ioctl_setflags(&folder, flags)?;
    Ok(ioctl_setflags(&folder, flags | IFlags::NOCOW)?)
}

/// Whether btrfs copies this file on write, or the future files of this folder. `None` on another
/// file system, or if it is unknown.
#[cfg(target_os = "linux")]
pub fn copies_on_write(path: &Path) -> Option<bool> {
    const BTRFS: u32 = 0x9123_683e;
    if rustix::fs::statfs(path).ok()?.f_type as u32 != BTRFS {
        return None;
    }
    let flags = rustix::fs::ioctl_getflags(File::open(path).ok()?).ok()?;
    Some(!flags.contains(rustix::fs::IFlags::NOCOW))
}

#[cfg(not(target_os = "linux"))]
pub fn stop_copy_on_write(_folder: &Path) -> io::Result<()> {
    Ok(())
}

#[cfg(not(target_os = "linux"))]
pub fn copies_on_write(_path: &Path) -> Option<bool> {
    None
}

/// Starts the write-back of a range, or waits for one that has begun. It is only an optimization,
/// which some systems lack. But the kernel reports a disk error once, so a later sync may not.
#[cfg(target_os = "linux")]
pub fn write_back(file: &File, offset: u64, length: usize, waits: bool) -> io::Result<()> {
    let what = if waits { libc::SYNC_FILE_RANGE_WAIT_BEFORE } else { libc::SYNC_FILE_RANGE_WRITE };
    let descriptor = std::os::fd::AsRawFd::as_raw_fd(file);
    // SAFETY: the descriptor is open as long as `file` is borrowed, and no pointer is passed.
    if unsafe { libc::sync_file_range(descriptor, offset as i64, length as i64, what) } == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    match error.raw_os_error() {
        Some(libc::EIO | libc::ENOSPC | libc::EDQUOT) => Err(error),
        _ => Ok(()),
    }
}

#[cfg(not(target_os = "linux"))]
pub fn write_back(_file: &File, _offset: u64, _length: usize, _waits: bool) -> io::Result<()> {
    Ok(())
}

/// Locks a file against other openings of it, also in this process. Its content stays readable. The
/// lock ends with the process. **Errors**: `WouldBlock` if another holds it.
pub fn try_lock(file: &File, is_shared: bool) -> io::Result<()> {
    let kind = if is_shared {
        FlockOperation::NonBlockingLockShared
    } else {
        FlockOperation::NonBlockingLockExclusive
    };
    Ok(retry_on_intr(|| flock(file, kind))?)
}

pub fn unlock(file: &File) -> io::Result<()> {
    Ok(retry_on_intr(|| flock(file, FlockOperation::Unlock))?)
}

/// Whether a process holds the lock of a file, without trying it. Only Linux shows that. Elsewhere
/// it is enough that the process exists.
pub fn is_locked_by(file: &File, process_id: u32) -> bool {
    if !cfg!(target_os = "linux") {
        let process = i32::try_from(process_id).ok().and_then(rustix::process::Pid::from_raw);
        return process
            .is_some_and(|it| rustix::process::test_kill_process(it) != Err(Errno::SRCH));
    }
    let (Ok((_, inode)), Ok(locks)) = (id_of(file), fs::read_to_string("/proc/locks")) else {
        return false;
    };
    let process = format!(" {process_id} ");
    let inode = format!(":{inode} ");
    locks.lines().any(|lock| lock.contains(&process) && lock.contains(&inode))
}
