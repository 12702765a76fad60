//! The Unix socket in a data directory, through which `raftctl` reaches the node that has the
//! directory open.
//!
//! Only the user that runs the node may connect: the socket has the mode 0600.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use socket2::{Domain, SockAddr, Socket, Type};

use crate::os::fork::CloseOnFork;

/// The socket's name in the data directory.
pub const FILE: &str = "control";

/// Limit on the length of a socket path. Linux allows 107 bytes, other systems slightly fewer.
const PATH_BYTES_MAX: usize = 100;

/// Creates the socket, replacing one that a killed process left behind. The caller has locked the
/// directory, and `temporary` is a folder in it.
pub fn listen(directory: &Path, temporary: &Path) -> io::Result<CloseOnFork<UnixListener>> {
    // Bind in a private folder, so that no other user can connect before the mode is set.
    let private = temporary.join(FILE);
    match fs::remove_dir_all(&private) {
        // An earlier attempt may have left it behind.
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => DirBuilder::new().mode(0o700).create(&private)?,
    }
    let listener = new_socket()?;
    with_short_path(&private, |folder| listener.bind(&SockAddr::unix(folder.join(FILE))?))?;
    // The kernel reduces the backlog to its own limit.
    listener.listen(i32::MAX)?;
    listener.set_nonblocking(true)?;
    fs::set_permissions(private.join(FILE), Permissions::from_mode(0o600))?;
    fs::rename(private.join(FILE), directory.join(FILE))?;
    Ok(listener.convert())
}

/// Waits for the next client of a socket from [`listen`]. Fails once that is shut down.
pub fn accept(listener: &UnixListener) -> io::Result<CloseOnFork<UnixStream>> {
    // Reserve a descriptor, so that `raftctl` can reach a process that has run out of them since.
    let reserved = new_socket()?;
    // A fork waits while a connection is accepted, so that call must not block.
    let mut readable = libc::pollfd { fd: listener.as_raw_fd(), events: libc::POLLIN, revents: 0 };
    // SAFETY: `readable` is one valid `pollfd`.
    if unsafe { libc::poll(&mut readable, 1, -1) } < 0 {
        return Err(io::Error::last_os_error());
    }
    drop(reserved);
    CloseOnFork::create(|| Ok(listener.accept()?.0))
}

/// Connects to the node that has the directory open. **Errors**: `NotFound` if there is no socket,
/// `ConnectionRefused` if its process has ended, `WouldBlock` if its backlog stays full for
/// `timeout`.
pub fn connect(directory: &Path, timeout: Duration) -> io::Result<CloseOnFork<UnixStream>> {
    let socket = new_socket()?;
    socket.set_write_timeout(Some(timeout))?;
    let connect = |folder: &Path| socket.connect(&SockAddr::unix(folder.join(FILE))?);
    while let Err(error) = with_short_path(directory, connect) {
        if error.kind() != io::ErrorKind::Interrupted {
            return Err(error);
        }
    }
    Ok(socket.convert())
}

fn new_socket() -> io::Result<CloseOnFork<Socket>> {
    CloseOnFork::create(|| Socket::new(Domain::UNIX, Type::STREAM, None))
}

/// The user id and the process id of the process that connected.
pub fn client_of(stream: &UnixStream) -> io::Result<(u32, i32)> {
    let mut client = libc::ucred { pid: 0, uid: 0, gid: 0 };
    let mut bytes = size_of::<libc::ucred>() as libc::socklen_t;
    let (socket, value) = (stream.as_raw_fd(), (&raw mut client).cast());
    // SAFETY: the descriptor is open as long as `stream` is borrowed, and `value` is valid for
    // writing `bytes` bytes.
    match unsafe {
        libc::getsockopt(socket, libc::SOL_SOCKET, libc::SO_PEERCRED, value, &mut bytes)
    } {
        0 => Ok((client.uid, client.pid)),
        _ => Err(io::Error::last_os_error()),
    }
}

/// Calls `body` with a path to the folder that is short enough to address a socket in it.
fn with_short_path<T>(folder: &Path, body: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    if folder.as_os_str().len() + 1 + FILE.len() <= PATH_BYTES_MAX {
        return body(folder);
    }
    let held = File::open(folder)?;
    body(&PathBuf::from(format!("/proc/self/fd/{}", held.as_raw_fd())))
}
