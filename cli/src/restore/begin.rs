//! The last steps of a restore: the operator confirms, and the group begins.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use libraft::Code;
use libraft::internals::control::{ControlAnswer, ControlRequest};

use crate::ask::node_and_health;
use crate::failure::{NodeError, unexpected};
use crate::result::CliResult;
use crate::target::NodeTarget;
use crate::text::{confirm, explain, shown};
use crate::via::session;

/// How often the node is asked what the group waits for.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Fails unless the operator types `word`, or has given `--yes`.
pub fn confirm_old_cluster_is_gone(target: &NodeTarget, yes: bool, word: &str) -> CliResult<()> {
    if yes {
        return Ok(());
    }
    let warning = "Make sure that the old cluster does not run, and can never start again: two \
                   groups with one id would both acknowledge writes.";
    explain(target.json, warning);
    confirm(word)?.then_some(()).ok_or_else(|| "nothing was changed".into())
}

/// Fails if the old group has made a backup since the new one began to wait.
pub fn check_old_group_is_silent(target: &NodeTarget, group_id: u64) -> CliResult<()> {
    let (_, Some(added)) = waiting(target, group_id)? else { return Ok(()) };
    Err(format!(
        "the old group {group_id} still runs: it has added the backup {} since this one began to \
         wait. Stop it, and add --force. For a copy, use `restore_from`, and another cluster name",
        shown(&added)
    )
    .into())
}

/// The backup that an earlier restore has chosen, and one that was added during the wait.
pub fn waiting(target: &NodeTarget, group_id: u64) -> CliResult<(Option<String>, Option<String>)> {
    match session(&target.via)?.ask(ControlRequest::Waiting(group_id)) {
        Ok(ControlAnswer::Waiting { chosen, added }) => Ok((chosen, added)),
        Ok(_) => Err(unexpected().into()),
        // 1.0.0-rc.2 knows neither.
        Err(error) if error.code == Code::Unsupported => Ok((None, None)),
        Err(error) => Err(NodeError(error).into()),
    }
}

/// Gives the answer, and shows what the group waits for until it serves.
pub fn begin(target: &NodeTarget, group_id: u64, backup: Option<String>) -> CliResult<()> {
    let session = session(&target.via)?;
    let (sender, result) = mpsc::channel();
    let request = ControlRequest::Begin { group_id, backup };
    std::thread::Builder::new().spawn(move || {
        let _ = sender.send(session.ask(request));
    })?;
    let mut last = String::new();
    loop {
        match result.recv_timeout(PROGRESS_INTERVAL) {
            Err(RecvTimeoutError::Timeout) => {}
            ended => return Ok(ended?.map(drop).map_err(NodeError)?),
        }
        let (_, health) = node_and_health(&target.via)?;
        let problem = health.problems.iter().find(|problem| problem.group_id == Some(group_id));
        if let Some(message) = problem.map(|it| shown(&it.message)).filter(|it| *it != last) {
            explain(target.json, &message);
            last = message;
        }
    }
}
