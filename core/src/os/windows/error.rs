//! Error numbers.

use std::io;

use windows_sys::Win32::Foundation::*;
use windows_sys::Win32::Networking::WinSock::{WSAEMFILE, WSAENOBUFS};

pub const IO: i32 = ERROR_IO_DEVICE as i32;
pub const NO_SPACE: i32 = ERROR_DISK_FULL as i32;
pub const IS_FOLDER: i32 = ERROR_DIRECTORY_NOT_SUPPORTED as i32;
pub const TOO_MANY_FILES: i32 = ERROR_TOO_MANY_OPEN_FILES as i32;

pub fn advice_for_shortage(number: i32) -> Option<&'static str> {
    Some(match (number, number as u32) {
        (TOO_MANY_FILES | WSAEMFILE, _) => "the process has no free handle: close some",
        (WSAENOBUFS, _) => "the host is short of ports or memory",
        (_, ERROR_NOT_ENOUGH_MEMORY | ERROR_OUTOFMEMORY) => "the process is short of memory",
        (_, ERROR_NO_SYSTEM_RESOURCES | ERROR_COMMITMENT_LIMIT) => "the host is short of memory",
        (_, ERROR_SHARING_VIOLATION) => {
            "another program, such as a virus scanner, has the file open"
        }
        _ => return None,
    })
}

/// The numbers of the C runtime are not those of the system.
pub fn from_errno(errno: i32) -> io::Error {
    match errno {
        12 => io::Error::from_raw_os_error(ERROR_NOT_ENOUGH_MEMORY as i32),
        13 => io::ErrorKind::PermissionDenied.into(),
        23 | 24 => io::Error::from_raw_os_error(TOO_MANY_FILES),
        28 => io::Error::from_raw_os_error(NO_SPACE),
        30 => io::ErrorKind::ReadOnlyFilesystem.into(),
        _ => io::ErrorKind::Other.into(),
    }
}
