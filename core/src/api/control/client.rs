//! The client side of the control protocol.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use super::encode;
use crate::directory::{control_socket, lock};
use crate::os::stream::Stream;
use crate::types::error::{Code, Error, Result};

/// A node sends a line every second. After this much silence it is considered hung.
const SILENCE_MAX: Duration = Duration::from_secs(30);
const TRANSITION_MAX: Duration = Duration::from_secs(2);

/// The lines of an answer, without the empty ones. See [`super`] for their format.
pub struct Answer {
    lines: BufReader<Timed>,
}

/// A stream whose reads and writes each wait for this long.
struct Timed(Box<dyn Stream>, Duration);

impl Read for Timed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer, self.1)
    }
}

impl Write for Timed {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes, self.1)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Sends a request to the node that has this data directory open. If a process is opening or
/// closing it, as when one takes over from another, this waits briefly.
/// **Errors**: `NotFound` if no node has; `PermissionDenied`; `Timeout`; `Io`.
pub fn ask(directory: &Path, words: &[&str]) -> Result<Answer> {
    let (start, mut is_in_transition) = (Instant::now(), false);
    loop {
        match send_request(directory, words, SILENCE_MAX) {
            Err(error) if error.code == Code::NotFound => {
                is_in_transition |= lock::holder(directory).is_some();
                if !is_in_transition || start.elapsed() >= TRANSITION_MAX {
                    return Err(error);
                }
                std::thread::sleep(TRANSITION_MAX / 100);
            }
            sent => {
                return sent
                    .map(|stream| Answer { lines: BufReader::new(Timed(stream, SILENCE_MAX)) })
            }
        }
    }
}

/// Connects, and sends a request. `timeout` applies to each step.
pub(super) fn send_request(
    directory: &Path,
    words: &[&str],
    timeout: Duration,
) -> Result<Box<dyn Stream>> {
    let stream = control_socket::connect(directory, timeout)
        .map_err(|error| unconnected(directory, timeout, &error))?;
    let mut stream = Timed(stream, timeout);
    stream.write_all(&encode(words)).map_err(|error| broken(&error))?;
    Ok(stream.0)
}

fn unconnected(directory: &Path, timeout: Duration, error: &io::Error) -> Error {
    let (holder, directory) = (lock::holder(directory), directory.display());
    let message = match (error.kind(), holder) {
        (io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused, Some(process_id)) => format!(
            "process {process_id} uses the data directory {directory}, but has no socket `{}` \
             there: the node is still opening, or is closing",
            control_socket::FILE
        ),
        (io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused, _) => {
            format!("no node is running with the data directory {directory}")
        }
        (io::ErrorKind::PermissionDenied, _) => {
            let message = format!(
                "the node in {directory} answers only the user that runs it: use that user, or root"
            );
            return Error::rejected(Code::PermissionDenied, message);
        }
        (io::ErrorKind::WouldBlock, _) => {
            let seconds = timeout.as_secs();
            let message =
                format!("the node in {directory} has accepted no connection for {seconds} s");
            return Error::rejected(Code::Timeout, message);
        }
        _ => return Error::from_io("reach the node in", directory, error),
    };
    Error::rejected(Code::NotFound, message)
}

fn broken(error: &io::Error) -> Error {
    let message = match error.kind() {
        io::ErrorKind::WouldBlock => {
            format!("the node has sent nothing for {} s", SILENCE_MAX.as_secs())
        }
        _ => format!("the connection to the node is lost: {error}"),
    };
    Error::unknown(Code::Io, message)
}

impl Iterator for Answer {
    type Item = Result<String>;

    fn next(&mut self) -> Option<Result<String>> {
        loop {
            let mut line = String::new();
            match self.lines.read_line(&mut line) {
                Ok(0) => return None,
                Ok(_) if !line.ends_with('\n') => {
                    let cut = "it has ended in the middle of the answer, as when that is not read for long";
                    return Some(Err(broken(&io::Error::other(cut))));
                }
                Ok(_) if line.trim().is_empty() => {}
                Ok(_) => return Some(Ok(line.trim_end().to_string())),
                Err(error) => return Some(Err(broken(&error))),
            }
        }
    }
}
