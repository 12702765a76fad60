//! Terminates `raftctl` when a command takes too long, whatever it waits for: a socket, a
//! leader or a disk.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use libraft::{Code, Error};

use crate::all_groups::DRAIN_TIMEOUT;
use crate::arguments::CliCommand;
use crate::catalog::CatalogSubcommand;
use crate::failure;
use crate::members::of_group;
use crate::replace::ReplaceArguments;
use crate::result::CliResult;
use crate::store::StoreSubcommand;
use crate::target::{GroupTarget, NodeTarget};
use crate::text::shown;
use crate::via::OF_QUESTIONS;

/// For queries that list all groups.
const OF_LISTS: Duration = Duration::from_secs(60);

/// How much later a command ends while it asks the node why it has timed out.
const CAUSE_WAIT: Duration = Duration::from_millis(250);

/// Runs until it is dropped.
pub struct Timeout {
    _running: Sender<()>,
}

impl Timeout {
    /// `consequence` is appended to the error message.
    pub fn start(length: Duration, consequence: &'static str) -> CliResult<Timeout> {
        Timeout::start_with(length, move || consequence.to_string())
    }

    fn start_with(
        length: Duration,
        consequence: impl FnOnce() -> String + Send + 'static,
    ) -> CliResult<Timeout> {
        let (_running, ended) = mpsc::channel();
        thread::Builder::new().spawn(move || {
            if ended.recv_timeout(length) == Err(RecvTimeoutError::Timeout) {
                let message =
                    format!("timed out after {} s{}", length.as_secs_f64(), consequence());
                failure::report(&Error::unknown(Code::Timeout, message));
                std::process::exit(1);
            }
        })?;
        Ok(Timeout { _running })
    }

    /// The timeout of a whole command. `given` comes from the command line.
    pub fn of(command: &CliCommand, given: Option<Duration>) -> CliResult<Option<Timeout>> {
        let (default, consequence) = match command {
            // `top` has a timeout for each screen.
            CliCommand::Top { .. } => return Ok(None),
            // It runs until it is stopped, also where LIBRAFT_TIMEOUT is set for other commands.
            CliCommand::Serve(_) => return Ok(None),
            // It limits only the wait for the lock.
            CliCommand::OnStore(StoreSubcommand::Lock(_)) => return Ok(None),
            // Their answers grow with the number of groups.
            CliCommand::Status { all: true, .. }
            | CliCommand::Status { target: NodeTarget { json: true, .. }, .. }
            | CliCommand::Health { all: true, .. }
            | CliCommand::OnCatalog(CatalogSubcommand::Groups { .. }) => {
                (Some(OF_LISTS), NO_ANSWER)
            }
            CliCommand::Status { .. }
            | CliCommand::Undrain(_)
            | CliCommand::Health { .. }
            | CliCommand::Ready(_)
            | CliCommand::Members(_)
            | CliCommand::Metrics(_)
            | CliCommand::Events { follow: false, .. } => (Some(OF_QUESTIONS), NO_ANSWER),
            // The node's own timeout comes first, since its error has the cause.
            CliCommand::Drain(_) => {
                let length = given.unwrap_or(DRAIN_TIMEOUT).saturating_add(Duration::from_secs(2));
                return Timeout::start(length, NO_ANSWER).map(Some);
            }
            // The same holds for the client's timeout.
            CliCommand::Call(_) => {
                let length = given.unwrap_or(OF_QUESTIONS).saturating_add(Duration::from_secs(2));
                return Timeout::start(length, NO_ANSWER).map(Some);
            }
            CliCommand::OnCatalog(_) => (None, MAY_CONTINUE),
            CliCommand::Replace(ReplaceArguments { group, .. }) => {
                let group = group.clone();
                let describe = move || match group.group {
                    Some(_) => describe_change(group),
                    None => format!("{}. {OF_REPLACEMENT}", describe_change(group)),
                };
                return given.map(|length| Timeout::start_with(length, describe)).transpose();
            }
            CliCommand::Add { group, .. }
            | CliCommand::Promote { group, .. }
            | CliCommand::Remove { group, .. }
            | CliCommand::SetAddress { group, .. } => {
                let group = group.clone();
                let start = |length| Timeout::start_with(length, || describe_change(group));
                return given.map(start).transpose();
            }
            CliCommand::Transfer { .. }
            | CliCommand::Skip { .. }
            | CliCommand::Restore(_)
            | CliCommand::StartEmpty { .. }
            | CliCommand::Snapshot(_)
            | CliCommand::OnStore(StoreSubcommand::Put { .. } | StoreSubcommand::Delete { .. })
            | CliCommand::OnStore(
                StoreSubcommand::RevokeLease { .. } | StoreSubcommand::Defrag { .. },
            )
            | CliCommand::Backup { .. } => (None, ": the node may still do it"),
            _ => (None, ""),
        };
        given.or(default).map(|length| Timeout::start(length, consequence)).transpose()
    }
}

pub const NO_ANSWER: &str = ": the node has not answered";
const MAY_CONTINUE: &str =
    ": the nodes carry on with what the catalog has recorded, which `raftctl groups` shows";
const OF_REPLACEMENT: &str =
    "Moves that a catalog has recorded continue. Repeat the command to finish";

/// What a membership change has waited for, and what becomes of it.
fn describe_change(group: GroupTarget) -> String {
    let (sender, answer) = mpsc::channel();
    let ask = move || {
        let pending = of_group(&group).map(|found| shown(&found.status.pending_change));
        // The process may have stopped waiting.
        let _ = sender.send(pending.unwrap_or_default());
    };
    let asking = thread::Builder::new().spawn(ask).ok();
    let pending = asking.and_then(|_| answer.recv_timeout(CAUSE_WAIT).ok());
    let cause = match pending.as_deref() {
        None => " (the node has not said why)".to_string(),
        Some("") => String::new(),
        Some(pending) => format!(" (pending: {pending})"),
    };
    format!(
        "{cause}. The node abandons the change, unless its last step is under way: \
         `raftctl members` shows the outcome once nothing is pending"
    )
}
