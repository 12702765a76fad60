//! Calls that no replica has seen yet: they wait until it is open, or until the nodes that a
//! membership change adds are identified. Each completes, whatever happens to the group, and none
//! waits longer than its timeout.

use raft::eraftpb::MessageType;

use super::Groups;
use super::hosted::{GroupStage, HostedGroup};
use super::identify::{Targets, add_incarnations, targets_of};
use crate::replica::{ChangeRequest, ReplicaEvent};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::completions::Call;
use crate::runtime::calls::inbox::stopped;
use crate::types::change::ChangeKind;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;

/// How many messages wait for a replica that is being opened. Their senders would repeat them, but
/// only at their next tick.
const EARLY_MESSAGES_MAX: usize = 2;

/// The waiting calls of one group. Its limits on pending calls bound their number.
#[derive(Default)]
pub(super) struct WaitingCalls {
    /// Each with the tick at which it times out.
    for_replica: Vec<(u64, ReplicaEvent<Call>)>,
    for_identities: Vec<MembershipCall>,
    /// What has arrived while the replica was being opened.
    early_messages: Vec<ReplicaEvent<Call>>,
}

/// A membership change whose new nodes are being identified.
struct MembershipCall {
    number: u64,
    deadline: u64,
    request: ChangeRequest,
    call: Call,
}

impl WaitingCalls {
    pub(super) fn is_empty(&self) -> bool {
        self.for_replica.is_empty() && self.for_identities.is_empty()
    }

    pub(super) fn is_late(&self, now: u64) -> bool {
        self.for_replica.iter().any(|(deadline, _)| *deadline <= now)
            || self.for_identities.iter().any(|waiting| waiting.deadline <= now)
    }
}

impl Groups {
    /// Keeps an event until the group's replica is open, if it carries a call.
    pub(super) fn keep_waiting(&mut self, key: GroupKey, mut event: ReplicaEvent<Call>) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        if !carries_call(&event) {
            let messages = &mut hosted.waiting_calls.early_messages;
            if matches!(hosted.stage, GroupStage::Opening) && messages.len() < EARLY_MESSAGES_MAX {
                messages.extend(is_small_message(&event).then_some(event));
            }
            return;
        }
        // For its timeout.
        self.sleepers.keep_awake(key);
        if matches!(hosted.stage, GroupStage::Queued) && hosted.waiting_calls.is_empty() {
            self.starts.prefer(key);
        }
        let by_default = hosted.group.proposal_timeout_ticks;
        let timeout_ticks = timeout_of(&mut event).map_or(by_default, |ticks| *ticks);
        let deadline = self.ticks.count().saturating_add(timeout_ticks);
        hosted.waiting_calls.for_replica.push((deadline, event));
    }

    /// Passes the waiting messages and calls to the replica, which has just opened.
    pub(super) fn resume_waiting(&mut self, key: GroupKey) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        let calls = std::mem::take(&mut hosted.waiting_calls.for_replica);
        for message in std::mem::take(&mut hosted.waiting_calls.early_messages) {
            self.step(key, message);
        }
        for (deadline, mut event) in calls {
            if let Some(ticks) = timeout_of(&mut event) {
                *ticks = deadline.saturating_sub(self.ticks.count()).max(1);
            }
            self.step(key, event);
        }
    }

    /// Fails every waiting call with `error`, since the group will no longer have a replica.
    pub(super) fn refuse_waiting(&mut self, key: GroupKey, error: &Error) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        let WaitingCalls { for_replica, for_identities, .. } =
            std::mem::take(&mut hosted.waiting_calls);
        for (_, event) in for_replica {
            self.refuse(key, event, error.clone());
        }
        for waiting in for_identities {
            self.complete(key, waiting.call, Err(error.clone()));
        }
    }

    /// Completes the calls that have timed out. They had no effect, since no replica has seen them.
    pub(super) fn expire_waiting(&mut self, key: GroupKey) {
        let now = self.ticks.count();
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        let group_id = hosted.queue.group_id;
        let WaitingCalls { for_replica, for_identities, early_messages } =
            std::mem::take(&mut hosted.waiting_calls);
        let (late, for_replica): (Vec<_>, Vec<_>) =
            for_replica.into_iter().partition(|(deadline, _)| *deadline <= now);
        let (silent, for_identities): (Vec<_>, Vec<_>) =
            for_identities.into_iter().partition(|waiting| waiting.deadline <= now);
        hosted.waiting_calls = WaitingCalls { for_replica, for_identities, early_messages };
        for (_, event) in late {
            let message = format!(
                "group {group_id} did not open in time on this node, whose health says why"
            );
            self.refuse(key, event, Error::rejected(Code::Timeout, message));
        }
        for waiting in silent {
            let describe = |(node_id, address)| format!("node {node_id} at {address}");
            let nodes: Vec<_> =
                targets_of(&waiting.request.steps).into_iter().map(describe).collect();
            let message = format!("{} did not answer in time", nodes.join(" or "));
            self.complete(key, waiting.call, Err(Error::rejected(Code::Timeout, message)));
        }
    }

    /// Changes the membership. If the change adds nodes, a background thread first queries their
    /// identities.
    pub fn change_membership(&mut self, key: GroupKey, request: ChangeRequest, call: Call) {
        let targets = targets_of(&request.steps);
        if targets.is_empty() {
            return self.request_change(key, Ok(request), call);
        }
        let deadline = self.ticks.count().saturating_add(request.timeout_ticks);
        let number = self.random.next();
        self.wake(key);
        match self.hosted.get_mut(&key) {
            Some(hosted) if !matches!(hosted.stage, GroupStage::Failed) => {
                let waiting = MembershipCall { number, deadline, request, call };
                hosted.waiting_calls.for_identities.push(waiting);
                self.sleepers.keep_awake(key);
            }
            hosted => {
                let error = not_running(hosted.map(|hosted| &**hosted));
                return self.complete(key, call, Err(error));
            }
        }
        self.identifications.begin(key, number, targets);
    }

    /// The nodes to be added have been identified, or one of them could not be queried.
    pub fn on_identified(&mut self, targets: Targets, found: Result<Vec<Uuid>>) {
        for (key, number) in self.identifications.finish(targets) {
            self.resume_change(key, number, &found);
        }
    }

    fn resume_change(&mut self, key: GroupKey, number: u64, asked: &Result<Vec<Uuid>>) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        let waiting = &mut hosted.waiting_calls.for_identities;
        let found = waiting.iter().position(|waiting| waiting.number == number);
        // It may have timed out meanwhile.
        let Some(found) = found.map(|at| waiting.swap_remove(at)) else { return };
        let timeout_ticks = found.deadline.saturating_sub(self.ticks.count()).max(1);
        let mut request = ChangeRequest { timeout_ticks, ..found.request };
        let named = asked.clone().and_then(|asked| add_incarnations(&mut request.steps, &asked));
        self.request_change(key, named.map(|()| request), found.call);
    }

    fn request_change(&mut self, key: GroupKey, request: Result<ChangeRequest>, completion: Call) {
        match request.and_then(|request| self.check_change(key, &request).map(|()| request)) {
            Ok(request) => self.step(key, ReplicaEvent::ChangeMembership { request, completion }),
            Err(error) => self.complete(key, completion, Err(error)),
        }
    }

    /// The catalog deletes the replicas that it has removed, so only it may add or remove members
    /// of its groups. Its requests are those with a term.
    fn check_change(&self, key: GroupKey, request: &ChangeRequest) -> Result<()> {
        let (Some(hosted), None) = (self.hosted.get(&key), request.term) else { return Ok(()) };
        let keeps_members = request.steps.iter().all(|step| step.kind == ChangeKind::SetAddress);
        if hosted.group.charter.is_some() && !keeps_members {
            return Err(Error::decided_by_catalog(hosted.queue.group_id));
        }
        self.node.handlers().check_change(hosted.queue.group_id, &request.steps)
    }

    /// Completes the calls of an event that no replica will see.
    pub fn refuse(&mut self, key: GroupKey, event: ReplicaEvent<Call>, error: Error) {
        match event {
            ReplicaEvent::Propose { proposals, .. } => {
                for (_, call) in proposals {
                    self.complete(key, call, Err(error.clone()));
                }
            }
            ReplicaEvent::ReadIndex { completion, .. }
            | ReplicaEvent::WaitForRoom { completion, .. }
            | ReplicaEvent::ChangeMembership { completion, .. }
            | ReplicaEvent::TransferLeadership { completion, .. }
            | ReplicaEvent::Begin { completion, .. }
            | ReplicaEvent::SkipEntry { completion, .. }
            | ReplicaEvent::TakeSnapshot { completion } => {
                self.complete(key, completion, Err(error))
            }
            _ => {}
        }
    }
}

/// The error for calls to a group that is not running on this node.
pub(super) fn not_running(group: Option<&HostedGroup>) -> Error {
    group.and_then(|hosted| hosted.group.check_in_service().err()).unwrap_or_else(stopped)
}

pub(super) fn carries_call(event: &ReplicaEvent<Call>) -> bool {
    matches!(
        event,
        ReplicaEvent::Propose { .. }
            | ReplicaEvent::ReadIndex { .. }
            | ReplicaEvent::WaitForRoom { .. }
            | ReplicaEvent::ChangeMembership { .. }
            | ReplicaEvent::TransferLeadership { .. }
            | ReplicaEvent::Begin { .. }
            | ReplicaEvent::SkipEntry { .. }
            | ReplicaEvent::TakeSnapshot { .. }
    )
}

fn timeout_of(event: &mut ReplicaEvent<Call>) -> Option<&mut u64> {
    match event {
        ReplicaEvent::Propose { timeout_ticks, .. }
        | ReplicaEvent::ReadIndex { timeout_ticks, .. }
        | ReplicaEvent::WaitForRoom { timeout_ticks, .. }
        | ReplicaEvent::ChangeMembership { request: ChangeRequest { timeout_ticks, .. }, .. }
        | ReplicaEvent::TransferLeadership { timeout_ticks, .. } => Some(timeout_ticks),
        _ => None,
    }
}

/// Whether it is a heartbeat or a request for a pre-vote.
fn is_small_message(event: &ReplicaEvent<Call>) -> bool {
    let ReplicaEvent::Message { envelope, .. } = event else { return false };
    matches!(envelope.raft_type(), Some(MessageType::MsgHeartbeat | MessageType::MsgRequestPreVote))
}
