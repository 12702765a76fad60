//! Terminates `raftctl` when a command takes too long, whatever it waits for: a socket, a
//! leader or a disk.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use crate::arguments::Command;
use crate::bench::Outcome;

/// For commands that only query a node.
pub const OF_QUESTIONS: Duration = Duration::from_secs(10);

/// Runs until it is dropped.
pub struct Timeout {
    _running: Sender<()>,
}

impl Timeout {
    /// `consequence` is appended to the error message.
    pub fn start(length: Duration, consequence: &'static str) -> Outcome<Timeout> {
        let (_running, ended) = mpsc::channel();
        thread::Builder::new().spawn(move || {
            if ended.recv_timeout(length) == Err(RecvTimeoutError::Timeout) {
                eprintln!("raftctl: timed out after {} s{consequence}", length.as_secs_f64());
                std::process::exit(1);
            }
        })?;
        Ok(Timeout { _running })
    }

    /// The timeout of a whole command. `given` comes from the command line.
    pub fn of(command: &Command, given: Option<Duration>) -> Outcome<Option<Timeout>> {
        let (default, consequence) = match command {
            // `top` has a timeout for each screen.
            Command::Top { .. } => return Ok(None),
            Command::Status(_)
            | Command::Health { .. }
            | Command::Members(_)
            | Command::Metrics(_)
            | Command::Events { follow: false, .. } => (Some(OF_QUESTIONS), NO_ANSWER),
            Command::Add { .. }
            | Command::Promote { .. }
            | Command::Remove { .. }
            | Command::Replace { .. }
            | Command::SetAddress { .. } => (
                None,
                ": the change is abandoned, unless the leader had begun it. `raftctl members` \
                 shows which",
            ),
            Command::Transfer { .. }
            | Command::Skip { .. }
            | Command::Snapshot { command: None, .. }
            | Command::Backup { .. } => (None, ": the node may still do it"),
            _ => (None, ""),
        };
        given.or(default).map(|length| Timeout::start(length, consequence)).transpose()
    }
}

pub const NO_ANSWER: &str = ": the node has not answered";
