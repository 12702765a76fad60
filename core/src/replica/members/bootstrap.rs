//! The state with which a new group begins: none, or that of one backup.
//!
//! A member takes part in a formation only once it has that state. It may have to ask its driver to
//! look into an archive, and to copy a backup from there. If the archive has backups of the group,
//! and nobody has named one, the member waits for an operator: an empty group would look healthy,
//! and its backups would displace the real ones.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::effect::Fetch;
use crate::replica::data::snapshot::Fetched;
use crate::types::cancellation::Cancellation;
use crate::types::error::{Code, Error, Result};
use crate::types::problem::ProblemKind;
use crate::types::shortage::retry_delay;

/// A backup that cannot be used is tried again after this many election timeouts. Its files may
/// have been put back.
const RETRY_ELECTIONS: u64 = 30;

#[derive(Default)]
pub struct Bootstrap {
    state: BootstrapState,
    /// The request that the driver works on. There is only one, even if it is no longer wanted: it
    /// could otherwise delete the copy that the next one relies on.
    running: Option<Cancellation>,
    /// See [`Fetch::percent`].
    percent: Arc<AtomicUsize>,
}

#[derive(Default)]
enum BootstrapState {
    /// It is the `initial_state` of the options, or empty without one.
    #[default]
    Known,
    Wanted {
        /// See [`Fetch::backup`].
        backup: Option<String>,
        due_at: Tick,
        failures: u32,
        error: Option<Error>,
    },
    /// The archive is not read again: if its disk were unmounted, it would look empty.
    AwaitsOperator,
}

impl Bootstrap {
    pub fn is_known(&self) -> bool {
        matches!(self.state, BootstrapState::Known)
    }

    /// Gives up what was known or wanted, for the backup with this name.
    pub fn fetch(&mut self, backup: Option<String>) {
        self.enter(BootstrapState::Wanted { backup, due_at: 0, failures: 0, error: None });
    }

    pub fn set_known(&mut self) {
        self.enter(BootstrapState::Known);
    }

    fn enter(&mut self, state: BootstrapState) {
        if let Some(running) = &self.running {
            running.cancel();
        }
        self.state = state;
    }

    /// Asks the driver, if that is due.
    pub fn advance<C>(&mut self, cx: &mut Context<C>) {
        let BootstrapState::Wanted { backup, due_at, .. } = &self.state else { return };
        if self.running.is_none() && cx.now() >= *due_at {
            let cancellation = self.running.insert(Cancellation::default()).clone();
            self.percent = Arc::default();
            let percent = self.percent.clone();
            cx.outbox.fetch(Fetch { backup: backup.clone(), cancellation, percent });
        }
    }

    /// Returns whether the beginning has become known.
    pub fn on_fetched<C>(&mut self, cx: &mut Context<C>, result: Result<Fetched>) -> bool {
        let is_wanted = self.running.take().is_some_and(|it| !it.is_cancelled());
        if !is_wanted {
            return false;
        }
        let BootstrapState::Wanted { due_at, failures, error, .. } = &mut self.state else {
            return false;
        };
        let group = cx.group_id();
        match result {
            Ok(Fetched::Nothing) => self.state = BootstrapState::Known,
            Ok(Fetched::Backup(state)) => {
                cx.options.initial_state = Some(state.into());
                self.state = BootstrapState::Known;
            }
            Ok(Fetched::Undecided) => {
                tracing::warn!(group, "{}", ProblemKind::AwaitsRestore.with(advice(cx)).message);
                self.state = BootstrapState::AwaitsOperator;
            }
            Err(failure) => {
                *failures = failures.saturating_add(1);
                if failures.is_power_of_two() {
                    tracing::error!(group, "the group cannot begin: {failure}");
                }
                let pause_ticks = if is_lasting(&failure) {
                    cx.clock.elections(RETRY_ELECTIONS)
                } else {
                    cx.clock.ticks(retry_delay(*failures).as_millis() as u64)
                };
                *due_at = cx.now() + pause_ticks;
                *error = Some(failure);
            }
        }
        self.is_known()
    }

    /// What the replica reports until the beginning is known.
    pub fn problem(&self) -> Option<ProblemKind> {
        match self.state {
            BootstrapState::Known => None,
            BootstrapState::Wanted { error: None, .. } => Some(ProblemKind::Fetching),
            BootstrapState::Wanted { .. } => Some(ProblemKind::BackupUnavailable),
            BootstrapState::AwaitsOperator => Some(ProblemKind::AwaitsRestore),
        }
    }

    /// The detail of that problem.
    pub fn describe<C>(&self, cx: &Context<C>) -> String {
        let percent = self.percent.load(Ordering::Relaxed);
        match &self.state {
            BootstrapState::Wanted { error: Some(error), .. } if cx.options.charter.is_some() => {
                error.message.clone()
            }
            BootstrapState::Wanted { error: Some(error), .. } => {
                format!("{}. Repair that, or {}", error.message, advice(cx))
            }
            BootstrapState::Wanted { backup, .. } if percent > 0 => {
                format!("it has copied {percent}% of {}", backup.as_deref().unwrap_or("the newest"))
            }
            BootstrapState::Wanted { backup: Some(name), .. } => format!("it copies {name}"),
            BootstrapState::Wanted { .. } | BootstrapState::Known => String::new(),
            BootstrapState::AwaitsOperator => advice(cx),
        }
    }

    /// Why the last attempt has failed.
    pub fn error(&self) -> Option<&Error> {
        match &self.state {
            BootstrapState::Wanted { error, .. } => error.as_ref(),
            _ => None,
        }
    }

    /// The same, unless it is likely to pass.
    pub fn lasting_error(&self) -> Option<&Error> {
        self.error().filter(|error| is_lasting(error))
    }
}

impl Drop for Bootstrap {
    fn drop(&mut self) {
        if let Some(running) = &self.running {
            running.cancel();
        }
    }
}

/// `Busy` also means that the snapshot storage has not responded yet.
fn is_lasting(error: &Error) -> bool {
    !error.is_temporary() && !matches!(error.code, Code::Busy | Code::Timeout)
}

fn advice<C>(cx: &Context<C>) -> String {
    let group = cx.group_id();
    format!(
        "choose a backup with `raftctl restore --group {group}`, or begin without one with \
         `raftctl start-empty --group {group}`"
    )
}
