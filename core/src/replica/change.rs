//! Changes of the membership, and of leadership.

use raft::eraftpb::{Entry, EntryType, Message, MessageType};
use raft::StateRole;

use super::conf_change::{name_members, plan, ConfChange, Plan};
use super::core::{Phase, Replica};
use super::initial_members;
use super::membership::{same_configuration, ConfiguredRole, Member, Membership};
use super::readiness::{Progress, Readiness};
use super::removal::Removal;
use crate::deliberate::{is_on, Bug};
use crate::log::Record;
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, NodeId, RaftId, Term};
use crate::types::message::Completion;

/// A change of the membership that this replica was asked for, or decided on.
pub struct ChangeCall<C> {
    steps: Vec<Change>,
    /// `None` if the replica decided on it.
    completion: Option<C>,
    timeout_ticks: u64,
    deadline: u64,
    readiness: Readiness,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// No part of it has been proposed yet.
    Queued,
    /// Waits until the members are ready: see `readiness.rs`.
    Waiting,
    /// An entry of it is in the log. `is_last` is false if that only adds its new voters as learners.
    Proposed { index: Index, term: Term, is_last: bool },
    /// The group is in the joint configuration that the change leads to.
    Joint { is_last: bool },
    /// The entry that has left it is committed. Waits until the new voters know: see `confirmation.rs`.
    Unconfirmed { index: Index, term: Term },
}

const UNCONFIRMED: &str =
    "the change is committed, but a majority of the new voters has not confirmed that yet";

/// How long a change may take that the leader decided on, in election timeouts.
const CHANGE_ELECTIONS: u64 = 10;

/// A transfer of leadership that this replica was asked for.
pub struct TransferCall<C> {
    to: NodeId,
    completion: C,
    deadline: u64,
    /// The member, until it can take over. The group takes proposals meanwhile.
    waits_for: Option<RaftId>,
}

impl<C> Replica<C> {
    pub(super) fn change_membership(
        &mut self,
        steps: Vec<Change>,
        completion: C,
        timeout_ticks: u64,
    ) {
        let mut steps = steps;
        let checked = self.check_leading().and_then(|()| self.check_no_change());
        let checked =
            checked.and_then(|()| initial_members::check_change(&self.options.group, &steps));
        if let Err(error) = checked.and_then(|()| name_members(&self.membership, &mut steps)) {
            return self.out.completions.push((completion, Err(error)));
        }
        self.begin_change(steps, Some(completion), timeout_ticks, Stage::Queued);
    }

    /// Makes a change that the leader has decided on itself. It blocks no other change while it waits.
    pub(super) fn change_members_itself(&mut self, steps: Vec<Change>) {
        if self.membership.is_joint() || self.changes.iter().any(|call| call.steps == steps) {
            return;
        }
        let timeout_ticks = CHANGE_ELECTIONS * self.options.node.election_ticks;
        self.begin_change(steps, None, timeout_ticks, Stage::Waiting);
    }

    /// Ends the changes whose callers have gone, unless their last entry is in the log.
    pub(super) fn cancel_changes(&mut self, is_cancelled: fn(&C) -> bool) {
        let can_end = |call: &ChangeCall<C>| {
            let is_made = matches!(
                call.stage,
                Stage::Proposed { is_last: true, .. }
                    | Stage::Joint { is_last: true }
                    | Stage::Unconfirmed { .. }
            );
            !is_made && call.completion.as_ref().is_some_and(is_cancelled)
        };
        for call in self.take_changes(can_end) {
            let (group, change) = (self.options.group.group_id, describe_steps(&call.steps));
            tracing::info!(
                group,
                change,
                "a change of the members is given up, since its caller has gone"
            );
            self.complete_change(call.completion, Err(Error::cancelled()));
        }
    }

    /// The changes that are not complete, and what each waits for, as text for people.
    pub(super) fn pending_changes(&self) -> String {
        let describe = |call: &ChangeCall<C>| {
            let obstacle = match plan(&self.membership, &call.steps) {
                Ok(Plan::All(_, next)) => self.obstacle(&call.readiness, &next),
                _ => None,
            };
            let state = match call.stage {
                Stage::Proposed { index, .. } => format!("entry {index} is not committed yet"),
                Stage::Joint { .. } => "the joint configuration is not left yet".to_string(),
                Stage::Unconfirmed { .. } => UNCONFIRMED.to_string(),
                _ => obstacle.unwrap_or_else(|| self.why_no_configuration().to_string()),
            };
            format!("{}: {state}", describe_steps(&call.steps))
        };
        let changes = self.changes.iter().filter(|call| !call.steps.is_empty());
        changes.map(describe).collect::<Vec<String>>().join("; ")
    }

    pub(super) fn changes_count(&self) -> usize {
        self.changes.len()
    }

    /// Whether a caller has asked for a change of this node that is not complete yet.
    pub(super) fn is_being_changed(&self, node_id: NodeId) -> bool {
        let asked = self.changes.iter().filter(|call| call.completion.is_some());
        asked.flat_map(|call| &call.steps).any(|step| step.node_id == node_id)
    }

    /// A change of the configuration was proposed at this index and term. Its caller waits until the group has left the joint
    /// configuration.
    pub(super) fn await_change(&mut self, (index, term): (Index, Term), completion: C) {
        let timeout_ticks = CHANGE_ELECTIONS * self.options.node.election_ticks;
        let stage = Stage::Proposed { index, term, is_last: true };
        self.begin_change(Vec::new(), Some(completion), timeout_ticks, stage);
    }

    fn begin_change(
        &mut self,
        steps: Vec<Change>,
        completion: Option<C>,
        timeout_ticks: u64,
        stage: Stage,
    ) {
        let (deadline, readiness) =
            (self.now.saturating_add(timeout_ticks.max(1)), self.readiness());
        self.changes.push(ChangeCall {
            steps,
            completion,
            timeout_ticks,
            deadline,
            readiness,
            stage,
        });
    }

    fn complete_change(&mut self, completion: Option<C>, result: Result<Completion>) {
        match (completion, result) {
            (Some(completion), result) => self.out.completions.push((completion, result)),
            (None, Ok(_)) => {}
            // It is tried again as long as there is a reason for it.
            (None, Err(error)) => {
                let group = self.options.group.group_id;
                tracing::info!(group, "a member was not replaced yet: {error}");
            }
        }
    }

    fn take_changes(&mut self, wanted: impl Fn(&ChangeCall<C>) -> bool) -> Vec<ChangeCall<C>> {
        let (taken, others) = std::mem::take(&mut self.changes).into_iter().partition(wanted);
        self.changes = others;
        taken
    }

    fn check_leading(&self) -> Result<()> {
        if let Some(error) = self.ended() {
            return Err(error);
        }
        if self.leads() {
            return Ok(());
        }
        let leader = self.leader();
        let (code, message) = match (&self.phase, &leader) {
            (Phase::Active, Some(leader)) => {
                (Code::NotLeader, format!("node {} leads it", leader.node_id))
            }
            (Phase::Active, None) => (Code::NoLeader, self.describe_missing_leader()),
            _ => (Code::Forming, self.what_is_missing()),
        };
        let message = format!("only the leader of the group can do this, but {message}");
        Err(Error::rejected(code, message).with_leader(leader))
    }

    pub(super) fn check_no_change(&self) -> Result<()> {
        // A change that waits for a member to catch up does not block others, since that may take long.
        let is_made = |call: &ChangeCall<C>| {
            !matches!(call.stage, Stage::Waiting | Stage::Unconfirmed { .. })
        };
        if self.changes.iter().any(is_made) || self.membership.is_joint() {
            let message = "another change of the membership is in progress; wait for its end";
            return Err(Error::rejected(Code::MembershipBusy, message));
        }
        Ok(())
    }

    /// Proposes the next configuration entry, if one is due. The entry may leave a joint configuration,
    /// even one that an earlier leader has entered, or make a change that waits.
    /// Returns whether it proposed one.
    pub(super) fn drive_change(&mut self) -> bool {
        let Some(raft) = self.raft.as_ref() else { return false };
        let takes_entry = raft.raft.state == StateRole::Leader
            && !raft.raft.has_pending_conf()
            && raft.raft.lead_transferee.is_none();
        if !takes_entry {
            return false;
        }
        if self.membership.is_joint() && !is_on(Bug::StayInTheJointConfiguration) {
            let leave = ConfChange::leave(&self.membership);
            return self.propose_configuration(&leave).is_some();
        }
        (0..self.changes.len()).any(|position| self.propose_change(position))
    }

    /// Whether a member is known to support a feature level. All do once the group uses it.
    pub(super) fn understands(&self, member: RaftId, feature_level: u32) -> bool {
        self.membership.feature_level.max(self.feature_level_of(member)) >= feature_level
    }

    /// The highest feature level that a member is known to support. 0 if it has not reported any.
    pub(super) fn feature_level_of(&self, member: RaftId) -> u32 {
        match self.peer_health.get(member) {
            _ if member == self.meta.raft_id => self.options.feature_level,
            peer => peer.map_or(0, |peer| peer.reported.feature_level),
        }
    }

    /// Proposes a change that waits, or the first part of it, if that is safe now. Returns whether it did.
    fn propose_change(&mut self, position: usize) -> bool {
        // An earlier change may have been removed from the list.
        let Some(call) = self.changes.get(position) else { return false };
        if !matches!(call.stage, Stage::Queued | Stage::Waiting) {
            return false;
        }
        if call.completion.is_none() && call.steps.iter().any(|step| self.takes_from_live(step)) {
            self.changes.remove(position);
            return false;
        }
        let force = call.steps.iter().any(|step| step.force);
        let planned = plan(&self.membership, &call.steps).and_then(|plan| match plan {
            Plan::AddLearners(_) if call.stage == Stage::Waiting => {
                let message = "a node that was to become a voter has been removed meanwhile";
                Err(Error::rejected(Code::UnknownMember, message))
            }
            plan => Ok(plan),
        });
        let (change, is_last) = match planned {
            Ok(Plan::AddLearners(change)) => (change, false),
            Ok(Plan::All(change, next))
                if force || self.obstacle(&call.readiness, &next).is_none() =>
            {
                (change, true)
            }
            Ok(Plan::All(..)) => {
                let before = std::mem::replace(&mut self.changes[position].stage, Stage::Waiting);
                if let Some(raft) = self.raft.as_mut().filter(|_| before == Stage::Queued) {
                    // The change need not wait for the next heartbeat to learn who is ready.
                    raft.ping();
                }
                return false;
            }
            Err(error) => {
                let call = self.changes.remove(position);
                self.complete_change(call.completion, Err(error));
                return false;
            }
        };
        let Some((index, term)) = self.propose_configuration(&change) else {
            // raft-rs takes no more entries at the moment. Try again later.
            return false;
        };
        self.changes[position].stage = Stage::Proposed { index, term, is_last };
        true
    }

    /// Whether a step removes or demotes a member that answers. The leader never does that unasked: the member may have come back
    /// while the change waited.
    fn takes_from_live(&self, step: &Change) -> bool {
        let mut named = self.membership.of_node(step.node_id);
        matches!(step.kind, ChangeKind::Remove | ChangeKind::Demote)
            && named.any(|m| m.incarnation() == step.incarnation && self.answers(m.raft_id))
    }

    /// The nodes that a change is to make voters, and that are only learners so far.
    fn added_as_learners(&self, steps: &[Change]) -> Vec<NodeId> {
        let added = steps.iter().filter(|step| step.kind == ChangeKind::AddVoter);
        let nodes = added.map(|step| step.node_id);
        let learns = |node: &NodeId| {
            self.membership.of_node(*node).any(|member| member.role() == ConfiguredRole::Learner)
        };
        nodes.filter(learns).collect()
    }

    pub(super) fn propose_configuration(&mut self, change: &ConfChange) -> Option<(Index, Term)> {
        debug_assert!(Membership::from_bytes(change.membership()).is_ok(), "all members refuse it");
        // raft-rs would silently append an empty entry instead of a second configuration.
        let raft = self.raft.as_mut().filter(|raft| !raft.raft.has_pending_conf())?;
        let entry = Entry {
            entry_type: EntryType::EntryConfChangeV2,
            data: change.to_bytes(),
            ..Entry::default()
        };
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.from = raft.raft.id;
        message.set_entries(vec![entry].into());
        raft.step(message).ok()?;
        Some((raft.raft.raft_log.last_index(), raft.raft.term))
    }

    /// Applies a committed configuration entry, to raft-rs and to this replica's membership.
    pub(super) fn apply_configuration(&mut self, entry: &Entry) -> Result<()> {
        let (change, membership) = ConfChange::from_bytes(&entry.data)?;
        membership.check_level(self.options.feature_level)?;
        membership.check_machine_version(self.options.group.machine_version)?;
        let Some(raft) = self.raft.as_mut() else { return Ok(()) };
        let applied = raft.apply_conf_change(&change.to_raft());
        let agreed = applied
            .as_ref()
            .is_ok_and(|conf_state| same_configuration(conf_state, &membership.conf_state()));
        if !agreed {
            let message = format!(
                "the configuration entry at index {} does not fit the configuration before it",
                entry.index
            );
            return Err(Error::rejected(Code::Internal, message));
        }
        self.notice_skipped(&membership, entry.index);
        self.log_membership(&membership, entry.index);
        let changes_voters = self.membership.is_joint() && self.membership.changes_voters();
        self.membership = membership;
        debug_assert!(self.history.back().is_none_or(|(index, _)| *index < entry.index));
        self.history.push_back((entry.index, change.membership().clone()));
        self.configuration_number = self.persist.next_number();
        self.out.records.push(Record::Membership {
            index: entry.index,
            membership: change.membership().clone(),
        });
        if !self.membership.is_joint() {
            // The leader and removed replicas wait for this record.
            self.out.must_sync = true;
            self.persist.requires_sync();
        }
        let (members, contacts) = (&self.membership, &mut self.contacts);
        contacts.retain(|(raft_id, _)| *raft_id >= members.next_raft_id);
        self.out.peers = Some(self.peers());
        self.out.group_events.push(GroupEvent::Membership { index: entry.index });
        let members = &self.membership;
        self.peer_health.retain(|raft_id| members.get(raft_id).is_some());
        self.configuration_in_force(entry.index, entry.term, changes_voters);
        Ok(())
    }

    /// Acts on a new membership: completes the calls that wait for it, and makes this replica leave the group
    /// or step down if it has to.
    fn configuration_in_force(&mut self, index: Index, term: Term, changes_voters: bool) {
        for call in &mut self.changes {
            match call.stage {
                Stage::Proposed { index: own, term: own_term, is_last }
                    if own == index && own_term == term =>
                {
                    call.stage = Stage::Joint { is_last };
                }
                _ => {}
            }
        }
        if self.membership.is_joint() {
            return;
        }
        self.joint_left(index, term, changes_voters);
        if self.membership.is_dead(self.meta.raft_id) {
            return self.removed(Removal::default());
        }
        self.notice_leader_without_vote(term);
        let role = self.membership.get(self.meta.raft_id).map(|member| member.role());
        let Some(raft) = self.raft.as_mut() else { return };
        if role != Some(ConfiguredRole::Voter) && raft.raft.state == StateRole::Leader {
            let term = raft.raft.term;
            raft.raft.become_follower(term, 0);
        }
    }

    /// The group has left its joint configuration. Completes the changes that led to it.
    fn joint_left(&mut self, index: Index, term: Term, changes_voters: bool) {
        // The leader decides anew what the new membership needs.
        self.changes.retain(|call| call.completion.is_some() || call.stage != Stage::Waiting);
        for call in &mut self.changes {
            if call.stage == (Stage::Joint { is_last: false }) {
                call.stage = Stage::Waiting;
                call.deadline = self.now.saturating_add(call.timeout_ticks);
            }
        }
        if !self.leads() {
            // The leader was replaced while it added the new voters as learners.
            self.give_up_changes();
        }
        for mut call in self.take_changes(|call| call.stage == Stage::Joint { is_last: true }) {
            if changes_voters && call.completion.is_some() {
                call.stage = Stage::Unconfirmed { index, term };
                call.deadline = self.now.saturating_add(call.timeout_ticks.max(1));
                self.changes.push(call);
            } else {
                let completion = Completion { index, term, ..Completion::default() };
                self.complete_change(call.completion, Ok(completion));
            }
        }
    }

    /// Completes the changes that the new voters have confirmed.
    pub(super) fn complete_confirmed_changes(&mut self) {
        for position in (0..self.changes.len()).rev() {
            let Stage::Unconfirmed { index, term } = self.changes[position].stage else { continue };
            if self.is_confirmed(index) {
                let (call, completion) = (
                    self.changes.remove(position),
                    Completion { index, term, ..Completion::default() },
                );
                self.complete_change(call.completion, Ok(completion));
            }
        }
    }

    /// Completes every call with `error`, except for changes that only wait for their confirmation.
    pub(super) fn complete_all_but_committed_changes(&mut self, error: &Error) {
        let committed = self.take_changes(|call| matches!(call.stage, Stage::Unconfirmed { .. }));
        self.complete_all(error);
        self.changes = committed;
    }

    /// A snapshot has replaced the log up to `index`. Completes the changes whose entries it replaced, since this
    /// replica will not see them.
    pub(super) fn lose_changes(&mut self, index: Index, term: Term) {
        let is_replaced = |call: &ChangeCall<C>| match call.stage {
            Stage::Proposed { index: own, .. } => own <= index,
            _ => false,
        };
        for call in self.take_changes(is_replaced) {
            let error = match call.stage {
                // At most its new voters were added as learners.
                Stage::Proposed { is_last: false, .. } => self.leadership_moved(),
                _ => {
                    let message =
                        "a snapshot took the place of the change's entry; the change may be in it";
                    Error::unknown(Code::OutcomeLost, message)
                }
            };
            self.complete_change(call.completion, Err(error));
        }
        if !self.membership.is_joint() {
            self.joint_left(index, term, true);
        }
    }

    /// An entry of `term` is committed. Changes that were proposed in an earlier term, and are not
    /// committed yet, never will be.
    pub(super) fn settle_change(&mut self, term: Term) {
        let lost = |call: &ChangeCall<C>| match call.stage {
            Stage::Proposed { term: own, .. } => own < term,
            _ => false,
        };
        let leader = self.leader();
        for call in self.take_changes(lost) {
            let message = "a new leader came before the change was committed; it was not made";
            let error = Error::rejected(Code::Overwritten, message).with_leader(leader.clone());
            self.complete_change(call.completion, Err(error));
        }
    }

    pub(super) fn transfer_leadership(&mut self, to: NodeId, completion: C, timeout_ticks: u64) {
        let deadline = self.now.saturating_add(timeout_ticks.max(1));
        let target = self.check_leading().and_then(|()| self.transfer_target(to));
        match target {
            Err(error) => self.out.completions.push((completion, Err(error))),
            Ok(target) if target == self.meta.raft_id => {
                self.out.completions.push((completion, Ok(Completion::default())));
            }
            Ok(target) => {
                let waits_for = Some(target);
                self.transfer = Some(TransferCall { to, completion, deadline, waits_for });
            }
        }
    }

    /// Begins the transfer that was asked for, once its member can lead.
    pub(super) fn start_transfer_if_ready(&mut self) {
        let Some(target) = self.transfer.as_ref().and_then(|call| call.waits_for) else { return };
        if self.leads() && self.can_take_over(target) {
            self.transfer.iter_mut().for_each(|call| call.waits_for = None);
            self.raft.iter_mut().for_each(|raft| raft.transfer_leader(target));
        }
    }

    fn transfer_target(&self, to: NodeId) -> Result<RaftId> {
        if self.transfer.is_some() {
            let message = "another transfer of leadership is in progress; wait for its end";
            return Err(Error::rejected(Code::Busy, message));
        }
        // A node that is being taken back has two members.
        let rank = |m: &&Member| (m.role() == ConfiguredRole::Voter, self.answers(m.raft_id));
        let member = self.membership.of_node(to).max_by_key(rank).ok_or_else(|| {
            Error::rejected(Code::UnknownMember, format!("node {to} is not a member of the group"))
        })?;
        if member.role() != ConfiguredRole::Voter {
            let message = format!("node {to} is not a voter and cannot lead");
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        Ok(member.raft_id)
    }

    /// There is a new leader, or none (0).
    pub(super) fn leader_changed(&mut self, leader: RaftId) {
        if leader != 0 && leader != self.meta.raft_id {
            if let Some(call) = self.transfer.take() {
                let result = match call.waits_for {
                    _ if self.node_of(leader) == Some(call.to) => Ok(Completion::default()),
                    Some(_) => Err(self.leadership_moved()),
                    None => {
                        let message = format!("another node than {} took over", call.to);
                        Err(Error::unknown(Code::NotLeader, message).with_leader(self.leader()))
                    }
                };
                self.out.completions.push((call.completion, result));
            }
        }
        if leader != self.meta.raft_id {
            self.give_up_changes();
        }
    }

    /// Fails the changes that are yet to be proposed. This replica does not lead any more, and no other leader
    /// knows of them.
    fn give_up_changes(&mut self) {
        let is_unproposed =
            |call: &ChangeCall<C>| matches!(call.stage, Stage::Queued | Stage::Waiting);
        for call in self.take_changes(is_unproposed) {
            let error = self.leadership_moved();
            self.complete_change(call.completion, Err(error));
        }
    }

    /// The error for a change that this replica was to make as the leader, which it no longer is.
    fn leadership_moved(&self) -> Error {
        let moved = || Error::rejected(Code::NotLeader, "leadership moved");
        self.check_leading().err().unwrap_or_else(moved)
    }

    pub(super) fn expire_calls(&mut self) {
        let now = self.now;
        for position in (0..self.changes.len()).rev() {
            self.expire_change(position);
        }
        // raft-rs gives up a leader transfer after an election timeout.
        let given_up = self.raft.as_ref().is_some_and(|raft| {
            raft.raft.state == StateRole::Leader && raft.raft.lead_transferee.is_none()
        });
        let is_over = |call: &mut TransferCall<C>| {
            call.deadline <= now || given_up && call.waits_for.is_none()
        };
        if let Some(TransferCall { to, completion, waits_for, .. }) = self.transfer.take_if(is_over)
        {
            let error = match waits_for {
                Some(target) => {
                    let problem =
                        self.problem_of(target).unwrap_or_else(|| "is behind".to_string());
                    Error::rejected(
                        Code::Timeout,
                        format!("node {to} cannot lead now: it {problem}"),
                    )
                }
                None => Error::unknown(
                    Code::Timeout,
                    format!("node {to} did not take over in time; it still may"),
                ),
            };
            self.out.completions.push((completion, Err(error)));
        }
    }

    fn expire_change(&mut self, position: usize) {
        let ChangeCall { stage, mut readiness, timeout_ticks, mut deadline, .. } =
            self.changes[position];
        let next = match plan(&self.membership, &self.changes[position].steps) {
            Ok(Plan::All(_, next)) if stage == Stage::Waiting => Some(next),
            _ => None,
        };
        match next.as_ref().map(|next| self.progress(&mut readiness, next)) {
            Some(Progress::Transferring) => deadline = deadline.saturating_add(1),
            Some(Progress::Gained) => deadline = self.now.saturating_add(timeout_ticks.max(1)),
            Some(Progress::None) | None => {}
        }
        let call = &mut self.changes[position];
        (call.readiness, call.deadline) = (readiness, deadline);
        if deadline > self.now {
            return;
        }
        let call = self.changes.remove(position);
        let error = match call.stage {
            Stage::Queued | Stage::Waiting => {
                let obstacle = next.and_then(|next| self.obstacle(&readiness, &next));
                let why = obstacle.unwrap_or_else(|| self.why_no_configuration().to_string());
                let message = match self.added_as_learners(&call.steps) {
                    added if added.is_empty() => format!("the membership did not change: {why}"),
                    added => format!(
                        "the nodes {added:?} are learners now, and no voters yet: {why}; make the change again"
                    ),
                };
                Error::rejected(Code::Timeout, message)
            }
            Stage::Unconfirmed { .. } => {
                let message = format!("{UNCONFIRMED}: keep the removed members running until `raftctl health --can-stop` passes there");
                Error::unknown(Code::Timeout, message)
            }
            _ => {
                let message = "the change did not come into force in time; it still may";
                Error::unknown(Code::Timeout, message)
            }
        };
        self.complete_change(call.completion, Err(error));
    }

    /// Why the leader appends no configuration entry, although the members are ready.
    fn why_no_configuration(&self) -> &'static str {
        match self.raft.as_ref().map(|raft| &raft.raft) {
            Some(raft) if raft.lead_transferee.is_some() => "leadership is being transferred",
            Some(raft) if raft.has_pending_conf() => "earlier entries are not committed yet",
            _ => "too many entries wait for their commit",
        }
    }

    pub(super) fn end_calls(&mut self, error: &Error) {
        let failed = |outcome| Err(Error { outcome, ..error.clone() });
        for call in std::mem::take(&mut self.changes) {
            let outcome = match call.stage {
                Stage::Queued | Stage::Waiting => Outcome::Rejected,
                _ => Outcome::Unknown,
            };
            self.complete_change(call.completion, failed(outcome));
        }
        if let Some(call) = self.transfer.take() {
            self.out.completions.push((call.completion, failed(Outcome::Unknown)));
        }
        for completion in self.snapshots.take_calls() {
            self.out.completions.push((completion, failed(Outcome::Unknown)));
        }
    }
}

fn describe_steps(steps: &[Change]) -> String {
    let describe = |Change { kind, node_id, address, .. }: &Change| match kind {
        ChangeKind::AddLearner => format!("add node {node_id} at {address} as a learner"),
        ChangeKind::AddVoter => format!("add node {node_id} at {address}"),
        ChangeKind::Promote => format!("promote node {node_id}"),
        ChangeKind::Demote => format!("demote node {node_id}"),
        ChangeKind::Remove => format!("remove node {node_id}"),
        ChangeKind::SetAddress => format!("move node {node_id} to {address}"),
    };
    steps.iter().map(describe).collect::<Vec<String>>().join(" and ")
}
