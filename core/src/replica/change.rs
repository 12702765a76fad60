//! Changes of the membership, and of leadership.

use raft::eraftpb::{Entry, EntryType, Message, MessageType};
use raft::{ProgressState, StateRole};

use super::conf_change::{name_members, plan, ConfChange, Plan};
use super::core::{Phase, Replica};
use super::membership::{same_configuration, ConfiguredRole, Member, Membership};
use super::removal::Removal;
use crate::change::{Change, ChangeKind};
use crate::deliberate::{is_on, Bug};
use crate::error::{Code, Error, Outcome, Result};
use crate::event::GroupEvent;
use crate::ids::{Index, NodeId, RaftId, Term};
use crate::log::Record;
use crate::message::Completion;

/// A change of the membership that this replica was asked for, or decided on.
pub struct ChangeCall<C> {
    steps: Vec<Change>,
    /// `None` if the replica decided on it.
    completion: Option<C>,
    timeout_ticks: u64,
    deadline: u64,
    /// The progress of the members that it waits for. Its deadline moves as long as this changes.
    progress: u64,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// No part of it has been proposed yet.
    Queued,
    /// Waits until its new voters have caught up, and a majority of all future voters answers.
    Waiting,
    /// An entry of it is in the log. `is_last` is false if that only adds its new voters as learners.
    Proposed { index: Index, term: Term, is_last: bool },
    /// The group is in the joint configuration that the change leads to.
    Joint { is_last: bool },
}

/// How long a change may take that the leader decided on, in election timeouts.
const CHANGE_ELECTIONS: u64 = 10;

/// A transfer of leadership that this replica was asked for.
pub struct TransferCall<C> {
    to: NodeId,
    completion: C,
    deadline: u64,
}

impl<C> Replica<C> {
    pub(super) fn change_membership(
        &mut self,
        steps: Vec<Change>,
        completion: C,
        timeout_ticks: u64,
    ) {
        let deadline = self.now.saturating_add(timeout_ticks.max(1));
        let mut steps = steps;
        let checked = self.check_leading().and_then(|()| self.check_no_change());
        if let Err(error) = checked.and_then(|()| name_members(&self.membership, &mut steps)) {
            return self.out.completions.push((completion, Err(error)));
        }
        let (completion, progress, stage) = (Some(completion), 0, Stage::Queued);
        let call = ChangeCall { steps, completion, timeout_ticks, deadline, progress, stage };
        self.changes.push(call);
    }

    /// Makes a change that nobody asked for, unless another one is in progress.
    pub(super) fn change_members_itself(&mut self, steps: Vec<Change>) {
        let is_own = |call: &ChangeCall<C>| call.completion.is_none();
        if self.changes.iter().any(is_own) || self.check_no_change().is_err() {
            return;
        }
        let timeout_ticks = CHANGE_ELECTIONS * self.options.node.election_ticks;
        let deadline = self.now.saturating_add(timeout_ticks);
        let (completion, progress, stage) = (None, 0, Stage::Queued);
        let call = ChangeCall { steps, completion, timeout_ticks, deadline, progress, stage };
        self.changes.push(call);
    }

    /// A change of the configuration was proposed at this index and term. Its caller waits until the group has left the joint
    /// configuration.
    pub(super) fn await_change(&mut self, (index, term): (Index, Term), completion: C) {
        let timeout_ticks = CHANGE_ELECTIONS * self.options.node.election_ticks;
        self.changes.push(ChangeCall {
            steps: Vec::new(),
            completion: Some(completion),
            timeout_ticks,
            deadline: self.now.saturating_add(timeout_ticks),
            progress: 0,
            stage: Stage::Proposed { index, term, is_last: true },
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
            (Phase::Active, Some(_)) => {
                (Code::NotLeader, "only the leader of the group can do this")
            }
            (Phase::Active, None) => {
                (Code::NoLeader, "the group has no leader now, and only a leader can do this")
            }
            _ => (Code::Forming, "the group is still forming"),
        };
        Err(Error::rejected(code, message).with_leader(leader))
    }

    pub(super) fn check_no_change(&self) -> Result<()> {
        // A change that waits for a member to catch up does not block others, since that may take long.
        let is_made = |call: &ChangeCall<C>| call.stage != Stage::Waiting;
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
        let force = call.steps.iter().any(|step| step.force);
        let planned = plan(&self.membership, &call.steps);
        let (change, is_last) = match planned {
            Ok(Plan::AddLearners(change)) => (change, false),
            Ok(Plan::All(change, next)) if force || self.missing_for(&next).is_none() => {
                (change, true)
            }
            Ok(Plan::All(..)) => {
                self.changes[position].stage = Stage::Waiting;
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

    /// Why a new membership is not safe yet, as text for people: a new voter has not caught up, or too few
    /// voters answer. `None` if it is safe. It always is if the voters stay the same.
    fn missing_for(&self, next: &Membership) -> Option<String> {
        let votes_now = |raft_id| {
            self.membership
                .get(raft_id)
                .is_some_and(|member| member.role() == ConfiguredRole::Voter)
        };
        if next.voters().map(|voter| voter.raft_id).eq(self.membership.voters().map(|v| v.raft_id))
            || is_on(Bug::CountVotersThatAreAway)
        {
            return None;
        }
        let mut newcomers = next.voters().filter(|voter| !votes_now(voter.raft_id));
        if let Some(newcomer) = newcomers.find(|newcomer| !self.is_in_step(newcomer.raft_id)) {
            return Some(self.describe_lag(newcomer));
        }
        let (ready, away): (Vec<&Member>, Vec<&Member>) =
            next.voters().partition(|voter| self.is_in_step(voter.raft_id));
        let needed = next.voters().count() / 2 + 1;
        if ready.len() >= needed {
            return None;
        }
        let away: Vec<NodeId> = away.iter().map(|voter| voter.node_id).collect();
        Some(format!(
            "{needed} of the {} voters that the group would have must answer and be in step, and the nodes {away:?} are \
             not: bring them back, remove one of them instead, or force the change",
            next.voters().count()
        ))
    }

    fn describe_lag(&self, member: &Member) -> String {
        let (node_id, address) = (member.node_id, &member.address);
        let raft = self.raft.as_ref().map(|raft| &raft.raft);
        let matched = raft.and_then(|raft| raft.prs().get(member.raft_id)).map_or(0, |p| p.matched);
        let last_index = raft.map_or(0, |raft| raft.raft_log.last_index());
        if !self.answers(member.raft_id) {
            return format!(
                "node {node_id} does not answer at {address}: it must run, with this group started and without initial \
                 members"
            );
        }
        format!("node {node_id} has the log up to index {matched} of {last_index} only")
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

    /// The progress of the members that a change waits for. The number changes as long as they catch up. It may
    /// drop when a snapshot has arrived.
    fn progress_of(&self, steps: &[Change]) -> u64 {
        let Some(raft) = self.raft.as_ref() else { return 0 };
        let of_step = |step: &Change| {
            let member = self.membership.of_node(step.node_id).next_back()?;
            let progress = raft.raft.prs().get(member.raft_id)?;
            match progress.state {
                // A snapshot is being sent, which shows no progress but ends by itself. Let
                // the time count as progress.
                ProgressState::Snapshot if self.answers(member.raft_id) => Some(self.now),
                _ => Some(progress.matched),
            }
        };
        steps.iter().filter_map(of_step).sum()
    }

    pub(super) fn propose_configuration(&mut self, change: &ConfChange) -> Option<(Index, Term)> {
        debug_assert!(Membership::from_bytes(change.membership()).is_ok(), "all members refuse it");
        let raft = self.raft.as_mut()?;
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
        self.membership = membership;
        debug_assert!(self.history.back().is_none_or(|(index, _)| *index < entry.index));
        self.history.push_back((entry.index, change.membership().clone()));
        self.configuration_number = self.persist.next_number();
        self.out.records.push(Record::Membership {
            index: entry.index,
            membership: change.membership().clone(),
        });
        let (members, contacts) = (&self.membership, &mut self.contacts);
        contacts.retain(|(raft_id, _)| *raft_id >= members.next_raft_id);
        self.out.peers = Some(self.peers());
        self.out.group_events.push(GroupEvent::Membership { index: entry.index });
        let members = &self.membership;
        self.peer_health.retain(|raft_id| members.get(raft_id).is_some());
        self.configuration_in_force(entry.index, entry.term);
        Ok(())
    }

    /// Acts on a new membership: completes the calls that wait for it, and makes this replica leave the group
    /// or step down if it has to.
    fn configuration_in_force(&mut self, index: Index, term: Term) {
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
        self.joint_left(index, term);
        if self.membership.is_dead(self.meta.raft_id) {
            return self.removed(Removal::Unconfirmed);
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
    fn joint_left(&mut self, index: Index, term: Term) {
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
        for call in self.take_changes(|call| call.stage == Stage::Joint { is_last: true }) {
            let completion = Completion { index, term, ..Completion::default() };
            self.complete_change(call.completion, Ok(completion));
        }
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
            self.joint_left(index, term);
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
                self.transfer = Some(TransferCall { to, completion, deadline });
                if let Some(raft) = self.raft.as_mut() {
                    raft.transfer_leader(target);
                }
            }
        }
    }

    fn transfer_target(&self, to: NodeId) -> Result<RaftId> {
        if self.transfer.is_some() {
            let message = "another transfer of leadership is in progress; wait for its end";
            return Err(Error::rejected(Code::Busy, message));
        }
        let member = self.membership.of_node(to).next_back().ok_or_else(|| {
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
        if leader != 0 {
            self.first_leader_at.get_or_insert(self.now);
        }
        if leader != 0 && leader != self.meta.raft_id {
            if let Some(call) = self.transfer.take() {
                self.out.completions.push((call.completion, Ok(Completion::default())));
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
        if let Some(call) = self.transfer.take_if(|call| call.deadline <= now || given_up) {
            let message = format!("node {} did not take over in time; it still may", call.to);
            self.out
                .completions
                .push((call.completion, Err(Error::unknown(Code::Timeout, message))));
        }
    }

    fn expire_change(&mut self, position: usize) {
        let now = self.now;
        if self.changes[position].stage == Stage::Waiting {
            let progress = self.progress_of(&self.changes[position].steps);
            let call = &mut self.changes[position];
            if progress != call.progress {
                call.progress = progress;
                call.deadline = now.saturating_add(call.timeout_ticks);
            }
        }
        if self.changes[position].deadline > now {
            return;
        }
        let call = self.changes.remove(position);
        let error = match call.stage {
            Stage::Queued | Stage::Waiting => {
                let planned = plan(&self.membership, &call.steps);
                let missing = match &planned {
                    Ok(Plan::All(_, next)) => self.missing_for(next),
                    _ => None,
                };
                let why = missing.unwrap_or_else(|| "the leader has too much to do".to_string());
                let message = match self.added_as_learners(&call.steps) {
                    added if added.is_empty() => format!("the membership did not change: {why}"),
                    added => format!(
                        "the nodes {added:?} are learners now, and no voters yet: {why}; make the change again"
                    ),
                };
                Error::rejected(Code::Timeout, message)
            }
            _ => {
                let message = "the change did not come into force in time; it still may";
                Error::unknown(Code::Timeout, message)
            }
        };
        self.complete_change(call.completion, Err(error));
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
