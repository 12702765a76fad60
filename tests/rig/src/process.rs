//! A child process that reads and writes lines, and dies with the thread that started it.

use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Dropping it kills the process with SIGKILL, and waits until it has exited.
pub struct Process {
    child: Child,
    /// `None` if it is closed, or is not a pipe.
    input: Option<ChildStdin>,
    lines: Receiver<String>,
    /// Set once the process has been waited for. From then on its id may be reused.
    status: Option<ExitStatus>,
}

impl Process {
    /// Starts a command with pipes as its standard input and output.
    pub fn piped(mut command: Command) -> io::Result<Process> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        Process::spawn(command)
    }

    /// Starts a command with the standard streams that it specifies.
    pub fn spawn(mut command: Command) -> io::Result<Process> {
        // This must be the last hook before exec, because entering a user namespace resets it.
        dies_with_parent(&mut command);
        let mut child = command.spawn().map_err(|error| {
            io::Error::new(error.kind(), format!("cannot run {:?}: {error}", command.get_program()))
        })?;
        let (sender, lines) = mpsc::channel();
        if let Some(output) = child.stdout.take() {
            std::thread::spawn(move || {
                let mut lines = BufReader::new(output).lines().map_while(Result::ok);
                lines.try_for_each(|line| sender.send(line))
            });
        }
        Ok(Process { input: child.stdin.take(), child, lines, status: None })
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends a line. Fails if the process has exited, or its input is closed.
    pub fn send_line(&mut self, line: &str) -> io::Result<()> {
        let input = self.input.as_mut().ok_or(ErrorKind::BrokenPipe)?;
        input.write_all(format!("{line}\n").as_bytes())
    }

    /// Returns the next line of output. Fails with `TimedOut`, or with `UnexpectedEof` if the
    /// output has ended.
    pub fn read_line(&mut self, timeout: Duration) -> io::Result<String> {
        self.lines.recv_timeout(timeout).map_err(|error| match error {
            RecvTimeoutError::Timeout => {
                io::Error::new(ErrorKind::TimedOut, "the process printed nothing in time")
            }
            RecvTimeoutError::Disconnected => {
                io::Error::new(ErrorKind::UnexpectedEof, "the process ended early")
            }
        })
    }

    /// Returns the lines that have arrived and were not read yet, without waiting.
    pub fn read_lines(&mut self) -> Vec<String> {
        self.lines.try_iter().collect()
    }

    /// Sends a line and returns the next line of output, however long that takes.
    pub fn ask(&mut self, line: &str) -> io::Result<String> {
        self.send_line(line)?;
        self.read_line(Duration::MAX)
    }

    /// Sends a signal, unless the process is known to have exited.
    pub fn signal(&self, signal: i32) {
        if self.status.is_none() {
            // SAFETY: no pointers. The child has not been waited for, so the id is still its own.
            unsafe { libc::kill(self.child.id() as libc::pid_t, signal) };
        }
    }

    pub fn is_alive(&mut self) -> bool {
        self.wait(Duration::ZERO).is_none()
    }

    /// Waits until the process has exited. Returns `None` if it still runs after `timeout`.
    pub fn wait(&mut self, timeout: Duration) -> Option<ExitStatus> {
        let exited = || self.child.try_wait().ok().flatten().ok_or(());
        self.status = crate::poll(timeout, EXIT_POLL_INTERVAL, exited).ok();
        self.status
    }

    /// Closes the input, which asks the process to exit.
    pub fn close_input(&mut self) {
        self.input = None;
    }

    /// Closes the input and waits until the process has exited. Fails unless its exit code is 0.
    pub fn finish(mut self) -> io::Result<()> {
        self.close_input();
        match self.child.wait()? {
            status if status.success() => Ok(()),
            status => Err(io::Error::other(format!("the process ended with {status}"))),
        }
    }

    /// Waits until the process has exited, and returns the lines that were not read yet.
    pub fn reap(mut self) -> Vec<String> {
        let _ = self.child.wait();
        self.lines.iter().collect()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Makes the kernel kill the command's process when the thread that starts it ends.
pub fn dies_with_parent(command: &mut Command) {
    let parent = std::process::id();
    // SAFETY: the closure makes only async-signal-safe calls, and does not allocate.
    unsafe { command.pre_exec(move || die_with_parent(parent)) };
}

/// Makes the kernel kill the calling process when the thread that started it ends. Fails if the
/// process `parent` has already exited.
pub fn die_with_parent(parent: u32) -> io::Result<()> {
    // SAFETY: a system call without pointers.
    if unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL) } != 0 {
        return Err(io::Error::last_os_error());
    }
    if std::os::unix::process::parent_id() != parent {
        return Err(ErrorKind::BrokenPipe.into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use super::*;
    use crate::TIMEOUT;

    fn cat() -> Process {
        Process::piped(Command::new("cat")).unwrap()
    }

    #[test]
    fn a_silent_process_is_distinguished_from_one_that_has_exited() {
        let mut process = cat();
        assert_eq!(process.ask("hello").unwrap(), "hello");
        assert_eq!(process.read_line(Duration::ZERO).unwrap_err().kind(), ErrorKind::TimedOut);
        process.close_input();
        assert_eq!(process.read_line(TIMEOUT).unwrap_err().kind(), ErrorKind::UnexpectedEof);
        process.finish().unwrap();
    }

    #[test]
    fn a_process_dies_with_the_thread_that_started_it() {
        let mut process = std::thread::spawn(cat).join().unwrap();
        assert_eq!(process.wait(TIMEOUT).unwrap().signal(), Some(libc::SIGKILL));
        assert!(process.finish().is_err());
    }
}
