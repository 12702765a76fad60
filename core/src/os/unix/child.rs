//! A forked child that works on a copy of the process's memory, and talks to its parent.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};

use super::fork::{CloseOnFork, for_each_descriptor};

/// A read of the parent fails with `WouldBlock` after this long.
const READ_TIMEOUT: Duration = Duration::from_millis(100);

/// Dropping it kills the child.
pub struct Child {
    process: Pid,
    socket: CloseOnFork<File>,
}

impl Child {
    pub const IS_SUPPORTED: bool = true;

    /// Runs `body` in a child, with the other end of [`Child::socket`]. The child has only the
    /// calling thread, blocks all signals, and has no other descriptor above 2.
    ///
    /// # Safety
    /// `body` takes no lock that another thread may hold now, except those of the C library.
    pub unsafe fn fork(body: impl FnOnce(File)) -> io::Result<Child> {
        let (near, far) = UnixStream::pair()?;
        near.set_read_timeout(Some(READ_TIMEOUT))?;
        let socket = CloseOnFork::adopt(File::from(OwnedFd::from(near)));
        // SAFETY: the caller vouches for `body`, and the child never returns from here.
        let number = unsafe { libc::fork() };
        if number < 0 {
            return Err(io::Error::last_os_error());
        }
        let Some(process) = Pid::from_raw(number) else { run(OwnedFd::from(far).into(), body) };
        drop(far);
        let child = Child { process, socket };
        // Until the child has closed its copy of a socket, an epoll of the parent would report
        // events for it even after the parent has closed it.
        while let Err(error) = child.socket().read_exact(&mut [0]) {
            if error.kind() != ErrorKind::WouldBlock {
                return Err(error);
            }
        }
        Ok(child)
    }

    pub fn socket(&self) -> &File {
        &self.socket
    }
}

fn run(mut socket: File, body: impl FnOnce(File)) -> ! {
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_parent_process_death_signal(Some(Signal::KILL));
    let kept = socket.as_raw_fd();
    // SAFETY: the set is filled before it is read. The child has only this thread, and never runs
    // the destructors of the descriptors' owners.
    unsafe {
        let mut all = std::mem::zeroed();
        libc::sigfillset(&raw mut all);
        libc::pthread_sigmask(libc::SIG_SETMASK, &raw const all, std::ptr::null_mut());
        for_each_descriptor(|descriptor| {
            if descriptor > 2 && descriptor != kept {
                libc::close(descriptor);
            }
        });
    }
    if socket.write_all(&[0]).is_ok() {
        let _ = catch_unwind(AssertUnwindSafe(|| body(socket)));
    }
    // SAFETY: it ends the process, without the exit handlers of the parent.
    unsafe { libc::_exit(0) }
}

impl Drop for Child {
    fn drop(&mut self) {
        // If the program has reaped the child, its number may belong to another process by now.
        if let Ok(None) = waitpid(Some(self.process), WaitOptions::NOHANG) {
            let _ = kill_process(self.process, Signal::KILL);
            let reap = || waitpid(Some(self.process), WaitOptions::empty());
            let _ = rustix::io::retry_on_intr(reap);
        }
    }
}
