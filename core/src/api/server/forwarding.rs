//! Forwards a command to the leader of its group. A leader that cannot be reached or no longer
//! leads has done nothing, so the command then waits for the next one. A command for a named node
//! gets one attempt.

use std::sync::Arc;
use std::time::Duration;

use crate::api::group::Group;
use crate::control::caller::{ControlCaller, dial_node};
use crate::control::link::Priority;
use crate::control::messages::{ControlAnswer, ControlRequest, GroupCommand};
use crate::runtime::NodeHandle;
use crate::task::first;
use crate::task::scheduler::Scheduler;
use crate::types::error::{Code, Error, Leader, Outcome, Result};
use crate::types::ids::{NodeId, Term};
use crate::types::status::{GroupStatus, Role};

/// How long a node waits for its leader's view of a group, before it shows its own.
pub(super) const VIEW_TIMEOUT: Duration = Duration::from_secs(2);
/// How long another node may take to accept a connection, or to answer a ping.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Has the leader answer. Returns `None` if this node is to answer itself.
pub(super) async fn forward(
    node: &Arc<NodeHandle>,
    group: &Group,
    command: &GroupCommand,
) -> Result<Option<ControlAnswer>> {
    let status = group.status()?;
    let Some(leader) = &status.leader else { return Ok(None) };
    if leads(node, &status) {
        return Ok(None);
    }
    node.timers().start()?;
    let request = ControlRequest::ToLeader(group.group_id(), command.clone());
    let forwarder = Forwarder { node, group, request, scheduler: group.scheduler() };
    match command {
        GroupCommand::View => Ok(forwarder.view(leader, status.term).await),
        _ => forwarder.change(leader.clone(), status.term).await,
    }
}

/// Has the node at an address answer.
pub(super) async fn forward_to_node(
    node: &NodeHandle,
    (node_id, address): (NodeId, &str),
    request: &ControlRequest,
) -> Result<ControlAnswer> {
    node.timers().start()?;
    let scheduler = Scheduler::of(node.timers().clone());
    let answer = async {
        let caller = dial_node(node, &scheduler, (node_id, address), SILENCE_MAX).await?;
        caller.ask(request, &scheduler, SILENCE_MAX).await
    };
    let explain = |it: Error| Error { message: format!("node {node_id}: {}", it.message), ..it };
    answer.await.map_err(explain)
}

/// A leader whose state machine has failed has the role `Stopped`.
pub(super) fn leads(node: &NodeHandle, status: &GroupStatus) -> bool {
    let is_own = |leader: &Leader| leader.node_id == node.identity().node_id;
    status.role == Role::Leader || status.leader.as_ref().is_some_and(is_own)
}

struct Forwarder<'a> {
    node: &'a NodeHandle,
    group: &'a Group,
    request: ControlRequest,
    scheduler: Scheduler,
}

impl Forwarder<'_> {
    async fn view(&self, leader: &Leader, term: Term) -> Option<ControlAnswer> {
        let view = async {
            let caller = self.dial(leader, term).await.ok()?;
            caller.send(&self.request, Priority::Ordinary).ok()?.await.ok()
        };
        first(view, async { self.scheduler.sleep(VIEW_TIMEOUT).await.ok().and(None) }).await
    }

    async fn change(&self, mut leader: Leader, mut term: Term) -> Result<Option<ControlAnswer>> {
        let mut first_failed_at = None;
        loop {
            let failure = match self.dial(&leader, term).await {
                Ok(caller) => match self.ask(&caller, &leader).await {
                    Err(it) if (it.code, it.outcome) == (Code::NotLeader, Outcome::Rejected) => it,
                    answer => return answer.map(Some),
                },
                Err(error) => error,
            };
            let failed_at = *first_failed_at.get_or_insert(self.scheduler.now());
            let deadline = failed_at + 3 * self.node.options().election_timeout();
            (leader, term) = loop {
                self.next_tick().await?;
                let status = self.group.status()?;
                let is_late = self.scheduler.now() >= deadline;
                if leads(self.node, &status) {
                    return Ok(None);
                }
                match status.leader {
                    Some(_) if is_late => return Err(failure),
                    // Without a leader, the call itself says why there is none.
                    None if is_late => return Ok(None),
                    Some(next) if (&next, status.term) != (&leader, term) => {
                        break (next, status.term);
                    }
                    _ => {}
                }
            };
        }
    }

    async fn ask(
        &self,
        caller: &ControlCaller,
        Leader { node_id, .. }: &Leader,
    ) -> Result<ControlAnswer> {
        caller.ask(&self.request, &self.scheduler, SILENCE_MAX).await.map_err(|error| {
            if (error.code, error.outcome) != (Code::Unreachable, Outcome::Unknown) {
                return error;
            }
            let message = format!(
                "node {node_id}, the leader, did not answer: {error}. Check `members` to see \
                 whether the change was made"
            );
            Error { message, ..error }
        })
    }

    /// Dials the leader of `term`, until a later one is known.
    async fn dial(
        &self,
        Leader { node_id, address }: &Leader,
        term: Term,
    ) -> Result<ControlCaller> {
        let superseded = async {
            loop {
                self.next_tick().await?;
                let status = self.group.status()?;
                if status.term > term && status.leader.is_some() {
                    return Err(Error::rejected(Code::NotLeader, "a later term has begun"));
                }
            }
        };
        let dialed = dial_node(self.node, &self.scheduler, (*node_id, address), SILENCE_MAX);
        first(dialed, superseded).await.map_err(|error| Error {
            message: format!("node {node_id}, the leader, was not asked: {error}"),
            ..error
        })
    }

    async fn next_tick(&self) -> Result<()> {
        self.scheduler.sleep(Duration::from_millis(self.node.options().tick_ms)).await
    }
}
