//! Error numbers.

/// For the faults of simulated disks.
pub const IO: i32 = libc::EIO;
pub const NO_SPACE: i32 = libc::ENOSPC;
pub const IS_FOLDER: i32 = libc::EISDIR;
pub const TOO_MANY_FILES: i32 = libc::EMFILE;

/// If a call failed for lack of a resource, or was interrupted, returns advice for an operator.
pub fn advice_for_shortage(number: i32) -> Option<&'static str> {
    Some(match number {
        libc::EMFILE => "the process has no free file descriptor: close some, or raise `ulimit -n`",
        libc::ENFILE if cfg!(target_os = "linux") => {
            "the host has no free file descriptor: see the sysctl fs.file-max"
        }
        libc::ENFILE => "the host has no free file descriptor: see the sysctl kern.maxfiles",
        libc::ENOMEM | libc::ENOBUFS | libc::ENOLCK => "the kernel is short of memory",
        libc::EAGAIN => "the process is short of threads or memory: see `ulimit -u` and pids.max",
        libc::EINTR => "the call was interrupted",
        _ => return None,
    })
}

/// The error for an `errno` of the C library, as Python reports it.
pub fn from_errno(errno: i32) -> std::io::Error {
    std::io::Error::from_raw_os_error(errno)
}
