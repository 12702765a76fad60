//! Calls that no replica has seen yet: they wait until it is open, or until the nodes that a
//! membership change adds are identified. Each completes, whatever happens to the group, and none
//! waits longer than its timeout.

use raft::eraftpb::MessageType;

use super::hosted::{HostedGroup, Stage};
use super::identify::{targets_of, with_incarnations, Targets};
use super::Groups;
use crate::replica::Event;
use crate::runtime::calls::completions::{Asker, Call};
use crate::runtime::calls::inbox::stopped;
use crate::runtime::calls::GroupKey;
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;

/// How many messages wait for a replica that is being opened. Their senders would repeat them, but
/// only at their next tick.
const EARLY_MESSAGES_MAX: usize = 2;

/// The waiting calls of one group. Its limits on pending calls bound their number.
#[derive(Default)]
pub(super) struct WaitingCalls {
    /// Each with the tick at which it times out.
    for_replica: Vec<(u64, Event<Call>)>,
    for_identities: Vec<MembershipCall>,
    /// What has arrived while the replica was being opened.
    early_messages: Vec<Event<Call>>,
}

/// A membership change whose new nodes are being identified.
struct MembershipCall {
    number: u64,
    deadline: u64,
    changes: Vec<Change>,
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
    pub(super) fn keep_waiting(&mut self, key: GroupKey, mut event: Event<Call>) {
        let Some(hosted) = self.hosted.get_mut(&key) else { return };
        if !carries_call(&event) {
            let messages = &mut hosted.waiting_calls.early_messages;
            if matches!(hosted.stage, Stage::Opening) && messages.len() < EARLY_MESSAGES_MAX {
                messages.extend(is_small_message(&event).then_some(event));
            }
            return;
        }
        // For its timeout.
        self.sleepers.keep_awake(key);
        if matches!(hosted.stage, Stage::Queued) && hosted.waiting_calls.is_empty() {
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
            match event {
                // It may have been cancelled meanwhile.
                Event::ChangeMembership { change, completion, timeout_ticks, .. } => {
                    self.propose_change(key, Ok(change), timeout_ticks, completion);
                }
                event => self.step(key, event),
            }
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
            let nodes: Vec<_> = targets_of(&waiting.changes).into_iter().map(describe).collect();
            let message = format!("{} did not answer in time", nodes.join(" or "));
            self.complete(key, waiting.call, Err(Error::rejected(Code::Timeout, message)));
        }
    }

    /// Changes the membership. If the change adds nodes, a background thread first queries their
    /// identities.
    pub fn change_membership(
        &mut self,
        key: GroupKey,
        changes: Vec<Change>,
        timeout_ticks: u64,
        call: Call,
    ) {
        let targets = targets_of(&changes);
        if targets.is_empty() {
            return self.propose_change(key, Ok(changes), timeout_ticks, call);
        }
        let deadline = self.ticks.count().saturating_add(timeout_ticks);
        let number = self.random.next();
        self.wake(key);
        match self.hosted.get_mut(&key) {
            Some(hosted) if !matches!(hosted.stage, Stage::Failed) => {
                let waiting = MembershipCall { number, deadline, changes, call };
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
        let change = asked.clone().and_then(|asked| with_incarnations(found.changes, &asked));
        self.propose_change(key, change, timeout_ticks, found.call);
    }

    fn propose_change(
        &mut self,
        key: GroupKey,
        change: Result<Vec<Change>>,
        timeout_ticks: u64,
        completion: Call,
    ) {
        match change.and_then(|steps| self.check_asker(key, completion.asker(), steps)) {
            _ if completion.is_cancelled() => {
                self.complete(key, completion, Err(Error::cancelled()))
            }
            Ok(change) => {
                let asked_by = completion.asker().peer();
                self.step(
                    key,
                    Event::ChangeMembership { change, asked_by, completion, timeout_ticks },
                )
            }
            Err(error) => self.complete(key, completion, Err(error)),
        }
    }

    /// The catalog deletes the replicas that it has removed. So nobody else may add or remove
    /// members of its groups.
    fn check_asker(&self, key: GroupKey, asker: Asker, steps: Vec<Change>) -> Result<Vec<Change>> {
        let Some(hosted) = self.hosted.get(&key) else { return Ok(steps) };
        let keeps_members = steps.iter().all(|step| step.kind == ChangeKind::SetAddress);
        match (asker, &hosted.stage) {
            (Asker::Catalog(term), Stage::Running(replica)) if replica.status().term == term => {}
            (Asker::Catalog(_), _) => {
                return Err(Error::rejected(Code::NotLeader, "a later term has begun"))
            }
            _ if hosted.group.charter.is_none() || keeps_members => {
                self.node.handlers().check_change(hosted.queue.group_id, &steps)?;
            }
            _ => {
                let message = format!(
                    "the catalog decides on the members of group {}: use `move_replica` or \
                     `set_members` of the catalog, or `raftctl move`",
                    hosted.queue.group_id
                );
                return Err(Error::rejected(Code::MembershipInvalid, message));
            }
        }
        Ok(steps)
    }

    /// Completes the calls of an event that no replica will see.
    pub fn refuse(&mut self, key: GroupKey, event: Event<Call>, error: Error) {
        match event {
            Event::Propose { proposals, .. } => {
                for (_, call) in proposals {
                    self.complete(key, call, Err(error.clone()));
                }
            }
            Event::ReadIndex { completion, .. }
            | Event::CheckFitness { completion, .. }
            | Event::WaitForRoom { completion, .. }
            | Event::ChangeMembership { completion, .. }
            | Event::TransferLeadership { completion, .. }
            | Event::SkipEntry { completion, .. }
            | Event::TakeSnapshot { completion } => self.complete(key, completion, Err(error)),
            _ => {}
        }
    }
}

/// The error for calls to a group that is not running on this node.
pub(super) fn not_running(group: Option<&HostedGroup>) -> Error {
    group.and_then(|hosted| hosted.group.check_in_service().err()).unwrap_or_else(stopped)
}

pub(super) fn carries_call(event: &Event<Call>) -> bool {
    matches!(
        event,
        Event::Propose { .. }
            | Event::ReadIndex { .. }
            | Event::CheckFitness { .. }
            | Event::WaitForRoom { .. }
            | Event::ChangeMembership { .. }
            | Event::TransferLeadership { .. }
            | Event::SkipEntry { .. }
            | Event::TakeSnapshot { .. }
    )
}

fn timeout_of(event: &mut Event<Call>) -> Option<&mut u64> {
    match event {
        Event::Propose { timeout_ticks, .. }
        | Event::ReadIndex { timeout_ticks, .. }
        | Event::CheckFitness { timeout_ticks, .. }
        | Event::WaitForRoom { timeout_ticks, .. }
        | Event::ChangeMembership { timeout_ticks, .. }
        | Event::TransferLeadership { timeout_ticks, .. } => Some(timeout_ticks),
        _ => None,
    }
}

/// Whether it is a heartbeat or a request for a pre-vote.
fn is_small_message(event: &Event<Call>) -> bool {
    let Event::Message { envelope, .. } = event else { return false };
    matches!(envelope.raft_type(), Some(MessageType::MsgHeartbeat | MessageType::MsgRequestPreVote))
}
