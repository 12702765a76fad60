//! Membership changes, from the request until a majority of the new voters knows of them.
//!
//! [`Changes`] holds them and follows the log. [`ChangeHandler`] decides when to propose them.

use super::initial_members;
use super::readiness::{needs_snapshot, Progress, Readiness, SnapshotActivity};
use super::removal::Removal;
use super::roster::{Reports, Roster};
use super::targets::Targets;
use super::Members;
use crate::deliberate::{is_on, Bug};
use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::conf_change::{name_members, plan, ConfChange, Plan};
use crate::replica::data::event::Position;
use crate::replica::data::membership::{ConfiguredRole, Member, Membership};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{Index, NodeId, RaftId, Term};
use crate::types::message::{Completion, PeerIdentity};
use crate::types::report::MemberReport;

/// The timeout of an automatic change, in election timeouts.
const CHANGE_ELECTIONS: u64 = 10;

const UNCONFIRMED: &str =
    "the change is committed, but a majority of the new voters has not confirmed that yet";

const IN_PROGRESS: &str = "another change of the membership is in progress; wait for it to finish";

const LEARNERS_REMAIN: &str = ". The voters did not change, and new ones remain learners";

pub struct Changes<C> {
    pending: Vec<PendingChange<C>>,
}

struct PendingChange<C> {
    /// Empty for an entry that keeps the members, such as a skip.
    steps: Vec<Change>,
    targets: Targets,
    /// `None` for an automatic change.
    call: Option<C>,
    /// The node that has forwarded it.
    asked_by: Option<PeerIdentity>,
    timeout_ticks: u64,
    deadline: Tick,
    readiness: Readiness,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// No part of it has been proposed yet.
    Queued,
    /// Waits until the members are ready: see `readiness.rs`.
    Waiting,
    /// An entry of it is in the log. Without `is_last`, that only adds its new voters as learners.
    Proposed { index: Index, term: Term, is_last: bool },
    /// The group is in the joint configuration that the change leads to.
    Joint { is_last: bool },
    /// The entry that leaves it is committed: see [`Reports::is_confirmed`].
    Unconfirmed { index: Index, term: Term },
}

impl<C> PendingChange<C> {
    fn is_unproposed(&self) -> bool {
        matches!(self.stage, Stage::Queued | Stage::Waiting)
    }

    fn adds_voters(&self) -> bool {
        self.steps.iter().any(|step| step.kind.adds_voter())
    }

    /// Whether it has added its new voters as learners, and has not promoted them.
    fn leaves_learners(&self) -> bool {
        self.stage == Stage::Waiting && self.adds_voters()
    }

    /// Whether one of its new voters is a learner in `membership`.
    fn has_learners(&self, membership: &Membership) -> bool {
        let is_learner = |step: &Change| {
            membership.of_node(step.node_id).any(|m| m.role() == ConfiguredRole::Learner)
        };
        self.steps.iter().any(|step| step.kind.adds_voter() && is_learner(step))
    }

    fn is_committed(&self) -> bool {
        matches!(self.stage, Stage::Unconfirmed { .. })
    }

    /// Only a member may change the group, so a change does not outlast the removal of its sender.
    fn check_asker(&self, membership: &Membership) -> Result<()> {
        let is_gone =
            |peer: &PeerIdentity| membership.members.iter().all(|m| m.identity() != *peer);
        let Some(PeerIdentity { node_id, .. }) =
            self.asked_by.filter(|it| is_gone(it) && !is_on(Bug::ObeyAnyNode))
        else {
            return Ok(());
        };
        let rest =
            if self.has_learners(membership) { ", and new voters remain learners" } else { "" };
        let message = format!(
            "node {node_id}, which has asked for this change, is no longer a member. The voters did \
             not change{rest}: run raftctl on a member"
        );
        Err(Error::rejected(Code::UnknownMember, message))
    }

    /// The joint membership that it leads to, unless new voters must be added as learners first.
    fn target(&self, membership: &Membership) -> Option<Membership> {
        match plan(membership, &self.steps) {
            Ok(Plan::All(_, next)) => Some(next),
            _ => None,
        }
    }

    /// Why the leader appends no entry for it.
    fn describe_wait(&self, reports: &Reports<'_>, target: Option<&Membership>) -> String {
        let consensus = reports.consensus;
        let otherwise = match () {
            () if consensus.transferee().is_some() => "leadership is being transferred",
            () if consensus.has_pending_configuration() => "earlier entries are not committed yet",
            () => "too many entries wait for their commit",
        };
        let obstacle = target.and_then(|next| self.readiness.obstacle(reports, next));
        obstacle.unwrap_or_else(|| otherwise.to_string())
    }

    fn timeout_error(&self, reports: &Reports<'_>, target: Option<&Membership>) -> Error {
        if self.is_committed() {
            let message = format!(
                "{UNCONFIRMED}: keep the removed members running until `raftctl health --can-stop` \
                 passes there"
            );
            return Error::unknown(Code::Timeout, message);
        }
        if !self.is_unproposed() {
            let voters = reports
                .membership()
                .members
                .iter()
                .filter(|member| member.outgoing || member.role() == ConfiguredRole::Voter);
            let silent = voters.filter(|voter| reports.is_missed(voter.raft_id()));
            let causes: String =
                silent.map(|voter| format!("; {}", reports.describe_silence(voter))).collect();
            let message =
                format!("the change did not come into force in time, but still may{causes}");
            return Error::unknown(Code::Timeout, message);
        }
        let is_learner = |node: &NodeId| {
            reports.membership().of_node(*node).any(|m| m.role() == ConfiguredRole::Learner)
        };
        let new_voters = self.steps.iter().filter(|step| step.kind == ChangeKind::AddVoter);
        let added: Vec<NodeId> = new_voters.map(|step| step.node_id).filter(is_learner).collect();
        let mut why = self.describe_wait(reports, target);
        let futile =
            |next| self.readiness.futile_recipient(reports.membership(), next, self.timeout_ticks);
        if let Some(node) = target.and_then(futile).map(|voter| voter.node_id) {
            why = format!(
                "{why}, and the repeated attempts to give node {node} its state get no further (the \
                 logs of that node and the leader have their errors)"
            );
        }
        let changes_members = self.steps.iter().any(|step| step.kind != ChangeKind::SetAddress);
        let message = match added.is_empty() {
            // The catalog repeats the change.
            _ if reports.is_chartered && changes_members => {
                format!("the voters have not changed yet: {why}")
            }
            true => {
                format!("the membership did not change: {why}. The change is not pending any more")
            }
            false => format!(
                "the nodes {added:?} are learners now, but not yet voters: {why}; make the change \
                 again once that has ended"
            ),
        };
        Error::rejected(Code::Timeout, message)
    }

    fn succeed(self, cx: &mut Context<C>, index: Index, term: Term) {
        if let Some(call) = self.call {
            cx.outbox.complete(call, Ok(Completion { index, term, ..Completion::default() }));
        }
    }

    fn fail(self, cx: &mut Context<C>, error: Error) {
        match self.call {
            Some(call) => cx.outbox.fail(call, error),
            // The leader retries as long as the change is needed.
            None => tracing::info!(group = cx.group_id(), "a member was not replaced yet: {error}"),
        }
    }
}

impl<C> Changes<C> {
    pub fn new() -> Changes<C> {
        Changes { pending: Vec::new() }
    }

    pub fn count(&self) -> usize {
        self.pending.len()
    }

    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Whether a caller has asked for a change of the node of a `silent` member, and that is not
    /// complete yet. The promotion of that member does not count, since it would wait in vain. Nor
    /// does a step that follows the node: the group may need its vote for hours until then.
    pub(super) fn concerns(&self, silent: &Member) -> bool {
        let concerns = |change: &PendingChange<C>, step: &Change| {
            let is_futile =
                step.kind == ChangeKind::Promote && step.incarnation == silent.incarnation();
            step.node_id == silent.node_id && !is_futile && !change.targets.allows_return(step)
        };
        let mut requested = self.pending.iter().filter(|change| change.call.is_some());
        requested.any(|change| change.steps.iter().any(|step| concerns(change, step)))
    }

    /// A human-readable list of the incomplete changes and what each waits for.
    pub fn describe(&self, reports: &Reports<'_>) -> String {
        let describe = |change: &PendingChange<C>| {
            let state = match change.stage {
                Stage::Proposed { index, .. } => format!("entry {index} is not committed yet"),
                Stage::Joint { .. } => {
                    "the group has not left the joint configuration yet".to_string()
                }
                Stage::Unconfirmed { .. } => UNCONFIRMED.to_string(),
                Stage::Queued | Stage::Waiting => {
                    change.describe_wait(reports, change.target(reports.membership()).as_ref())
                }
            };
            format!("{}: {state}", describe_steps(&change.steps))
        };
        let changes = self.pending.iter().filter(|change| !change.steps.is_empty());
        changes.map(describe).collect::<Vec<String>>().join("; ")
    }

    /// Fails if another change is being made. One that waits for a member blocks no other, since
    /// that may take long.
    pub fn check_idle(&self, membership: &Membership) -> Result<()> {
        let blocks =
            |change: &PendingChange<C>| change.stage != Stage::Waiting && !change.is_committed();
        if self.pending.iter().any(blocks) || membership.is_joint() {
            return Err(Error::rejected(Code::MembershipBusy, IN_PROGRESS));
        }
        Ok(())
    }

    pub fn on_snapshot_sending(&mut self, to: RaftId, position: Position) {
        for change in &mut self.pending {
            change.readiness.attempts_of(to).on_sending(position);
        }
    }

    pub fn on_snapshot_sent(&mut self, to: RaftId, succeeded: bool) {
        self.pending.iter_mut().for_each(|it| it.readiness.attempts_of(to).on_sent(succeeded));
    }

    /// The configuration entry at `index` is in force.
    pub fn on_configuration(&mut self, index: Index, term: Term) {
        for change in &mut self.pending {
            if let Stage::Proposed { index: own_index, term: own_term, is_last } = change.stage {
                if (own_index, own_term) == (index, term) {
                    change.stage = Stage::Joint { is_last };
                }
            }
        }
    }

    /// The group has left its joint configuration. `deposed` is the error for what remains to be
    /// proposed, if this replica no longer leads.
    pub fn on_joint_left(
        &mut self,
        cx: &mut Context<C>,
        (index, term): (Index, Term),
        changes_voters: bool,
        deposed: Option<&Error>,
    ) {
        // The leader reevaluates its automatic changes against the new membership.
        self.pending.retain(|change| change.call.is_some() || change.stage != Stage::Waiting);
        for change in &mut self.pending {
            if change.stage == (Stage::Joint { is_last: false }) {
                change.stage = Stage::Waiting;
            }
        }
        if let Some(error) = deposed {
            self.give_up(cx, error);
        }
        for mut change in self.take(|change| change.stage == Stage::Joint { is_last: true }) {
            if changes_voters && change.call.is_some() {
                change.stage = Stage::Unconfirmed { index, term };
                self.pending.push(change);
            } else {
                change.succeed(cx, index, term);
            }
        }
    }

    /// Completes the changes that the new voters have confirmed.
    pub fn complete_confirmed(
        &mut self,
        cx: &mut Context<C>,
        reports: &Reports<'_>,
        removal: Option<&Removal>,
    ) {
        for position in (0..self.pending.len()).rev() {
            let Stage::Unconfirmed { index, term } = self.pending[position].stage else { continue };
            if reports.is_confirmed(index, removal) {
                self.pending.remove(position).succeed(cx, index, term);
            }
        }
    }

    /// An entry of `term` is committed. Entries of earlier terms that are not committed yet never
    /// will be.
    pub fn on_committed(&mut self, cx: &mut Context<C>, roster: &Roster<'_>, term: Term) {
        let is_lost = |change: &PendingChange<C>| matches!(change.stage, Stage::Proposed { term: own, .. } if own < term);
        for change in self.take(is_lost) {
            let rest = if change.has_learners(roster.membership()) { LEARNERS_REMAIN } else { "" };
            let message = format!(
                "the leader changed before the change was committed; it was not made{rest}"
            );
            change
                .fail(cx, Error::rejected(Code::Overwritten, message).with_leader(roster.leader()));
        }
    }

    /// A snapshot has replaced the log up to `index`, so this replica will not see those entries.
    pub fn on_log_replaced(&mut self, cx: &mut Context<C>, index: Index, deposed: &Error) {
        let is_replaced = |change: &PendingChange<C>| matches!(change.stage, Stage::Proposed { index: own, .. } if own <= index);
        for change in self.take(is_replaced) {
            let message = "a snapshot replaced the change's entry; the change may be in it";
            let error = match change.stage {
                // At most its new voters were added as learners.
                Stage::Proposed { is_last: false, .. } => deposed.clone(),
                _ => Error::unknown(Code::OutcomeLost, message),
            };
            change.fail(cx, error);
        }
    }

    /// Fails the changes that are yet to be proposed. No other leader knows of them.
    pub fn give_up(&mut self, cx: &mut Context<C>, deposed: &Error) {
        for change in self.take(PendingChange::is_unproposed) {
            let mut error = deposed.clone();
            let rest = if change.leaves_learners() { ", and new ones remain learners" } else { "" };
            error.message = format!(
                "the leader stepped down while the change waited, so the voters did not \
                 change{rest}: {}. Make the change again",
                deposed.message
            );
            change.fail(cx, error);
        }
    }

    /// Cancels the changes that their callers have abandoned, unless their last entry is in the
    /// log.
    pub fn cancel(&mut self, cx: &mut Context<C>, is_cancelled: fn(&C) -> bool) {
        let can_end = |change: &PendingChange<C>| {
            let is_made = match change.stage {
                Stage::Queued | Stage::Waiting => false,
                Stage::Proposed { is_last, .. } | Stage::Joint { is_last } => is_last,
                Stage::Unconfirmed { .. } => true,
            };
            !is_made && change.call.as_ref().is_some_and(is_cancelled)
        };
        for cancelled in self.take(can_end) {
            let (group, change) = (cx.group_id(), describe_steps(&cancelled.steps));
            let message = "a membership change is abandoned, because its caller is disconnected";
            tracing::info!(group, change, "{message}");
            cancelled.fail(cx, Error::cancelled());
        }
    }

    /// Fails all changes with `error`. With `keeps_committed`, those remain that only wait for
    /// their confirmation.
    pub fn fail_all(&mut self, cx: &mut Context<C>, error: &Error, keeps_committed: bool) {
        for change in self.take(|change| !(keeps_committed && change.is_committed())) {
            let outcome = if change.is_unproposed() { Outcome::Rejected } else { Outcome::Unknown };
            let mut error = Error { outcome, ..error.clone() };
            if change.leaves_learners() {
                error.message += LEARNERS_REMAIN;
            }
            change.fail(cx, error);
        }
    }

    fn take(&mut self, is_wanted: impl Fn(&PendingChange<C>) -> bool) -> Vec<PendingChange<C>> {
        let (taken, others) = std::mem::take(&mut self.pending).into_iter().partition(is_wanted);
        self.pending = others;
        taken
    }
}

/// Begins and proposes changes. It exists for one step, and borrows what that needs.
pub struct ChangeHandler<'a, C> {
    pub cx: &'a mut Context<C>,
    pub consensus: &'a mut Consensus,
    pub members: &'a Members,
    pub changes: &'a mut Changes<C>,
    pub own_report: MemberReport,
}

impl<C> ChangeHandler<'_, C> {
    pub fn reports(&self) -> Reports<'_> {
        Roster::new(self.cx, self.consensus, self.members).with_own_report(self.own_report.clone())
    }

    /// Begins a change that this leader was asked for. One without steps completes when a majority
    /// of the voters has the current membership on disk.
    pub fn request(
        &mut self,
        mut steps: Vec<Change>,
        asked_by: Option<PeerIdentity>,
        call: C,
        timeout_ticks: u64,
    ) {
        if steps.is_empty() {
            return self.confirm(call, timeout_ticks);
        }
        let membership = self.members.membership();
        let mut targets = Targets::of(&steps);
        targets.follow_directories(membership, &mut steps);
        targets.name_whole_nodes(membership, &mut steps);
        let checked = (self.changes.check_idle(membership))
            .and_then(|()| initial_members::check_change(&self.cx.options.group, &steps))
            .and_then(|()| name_members(membership, &mut steps));
        match checked {
            Ok(()) => {
                let change = self.begin(steps, Some(call), timeout_ticks, Stage::Queued);
                (change.targets, change.asked_by) = (targets, asked_by);
            }
            Err(error) => self.cx.outbox.fail(call, error),
        }
    }

    fn confirm(&mut self, call: C, timeout_ticks: u64) {
        let is_joint = self.members.membership().is_joint();
        if !self.changes.is_empty() || self.consensus.has_pending_configuration() || is_joint {
            return self.cx.outbox.fail(call, Error::rejected(Code::MembershipBusy, IN_PROGRESS));
        }
        let (index, term) = (self.members.changed_at(), self.consensus.term());
        self.begin(Vec::new(), Some(call), timeout_ticks, Stage::Unconfirmed { index, term });
        self.consensus.ping();
    }

    /// Begins an automatic change. It blocks no other while it waits.
    pub(super) fn decide(&mut self, steps: Vec<Change>) {
        let is_pending = self.changes.pending.iter().any(|change| change.steps == steps);
        if !is_pending && !self.members.membership().is_joint() {
            self.begin(steps, None, self.cx.clock.elections(CHANGE_ELECTIONS), Stage::Waiting);
        }
    }

    /// Proposes an entry that keeps the members. `call` completes when the group has left the joint
    /// configuration.
    pub fn propose_entry(&mut self, entry: &ConfChange, call: C) {
        let Some((index, term)) = self.consensus.propose_configuration(entry) else {
            let message = "the leader accepts no entries at the moment; try again";
            return self.cx.outbox.fail(call, Error::rejected(Code::Busy, message));
        };
        let stage = Stage::Proposed { index, term, is_last: true };
        self.begin(Vec::new(), Some(call), self.cx.clock.elections(CHANGE_ELECTIONS), stage);
    }

    fn begin(
        &mut self,
        steps: Vec<Change>,
        call: Option<C>,
        timeout_ticks: u64,
        stage: Stage,
    ) -> &mut PendingChange<C> {
        let (deadline, readiness) =
            (self.cx.clock.deadline(timeout_ticks), Readiness::new(&self.reports()));
        let (targets, position) = (Targets::default(), self.changes.count());
        let change = PendingChange {
            steps,
            targets,
            call,
            asked_by: None,
            timeout_ticks,
            deadline,
            readiness,
            stage,
        };
        self.changes.pending.push(change);
        &mut self.changes.pending[position]
    }

    /// Proposes the next configuration entry, if one is due, and returns whether it did. The entry
    /// leaves a joint configuration, even one of an earlier leader, or makes a pending change.
    pub fn propose_next(&mut self) -> bool {
        let consensus = &mut *self.consensus;
        let is_busy = consensus.has_pending_configuration() || consensus.transferee().is_some();
        if !consensus.leads() || is_busy {
            return false;
        }
        let membership = self.members.membership();
        if membership.is_joint() && !is_on(Bug::StayInTheJointConfiguration) {
            return consensus.propose_configuration(&ConfChange::leave(membership)).is_some();
        }
        let roster = Roster::new(self.cx, consensus, self.members);
        // An automatic change may have overtaken even a change that has just been requested.
        for change in self.changes.pending.iter_mut().filter(|change| change.is_unproposed()) {
            let PendingChange { targets, steps, stage, .. } = change;
            targets.follow_directories(membership, steps);
            targets.follow_members(membership, steps);
            if *stage == Stage::Waiting && targets.follow_new_voters(&roster, steps) {
                change.readiness.on_new_voter();
            }
        }
        (0..self.changes.count()).any(|position| self.propose(position))
    }

    /// Proposes a change, or the first part of it, if that is safe now. Returns whether it did.
    fn propose(&mut self, position: usize) -> bool {
        // An earlier change may have been removed from the list.
        let change = self.changes.pending.get(position).filter(|change| change.is_unproposed());
        let Some(change) = change else { return false };
        if change.call.is_none() && change.steps.iter().any(|step| self.removes_live_member(step)) {
            self.changes.pending.remove(position);
            return false;
        }
        if let Err(error) = change.check_asker(self.members.membership()) {
            tracing::info!(group = self.cx.group_id(), "a membership change is abandoned: {error}");
            self.changes.pending.remove(position).fail(self.cx, error);
            return false;
        }
        let is_forced = change.steps.iter().any(|step| step.force);
        let is_ready =
            |next| is_forced || change.readiness.obstacle(&self.reports(), next).is_none();
        let planned = plan(self.members.membership(), &change.steps);
        let (entry, is_last) = match &planned {
            Ok(Plan::AddLearners(entry)) if change.stage == Stage::Queued => (entry, false),
            Ok(Plan::All(entry, next)) if is_ready(next) => (entry, true),
            Ok(Plan::All(..)) => {
                let stage = &mut self.changes.pending[position].stage;
                if std::mem::replace(stage, Stage::Waiting) == Stage::Queued {
                    // The change need not wait for the next heartbeat to learn who is ready.
                    self.consensus.ping();
                }
                return false;
            }
            Ok(Plan::AddLearners(_)) | Err(_) => {
                let message = "a node that was to become a voter has been removed meanwhile";
                let mut error =
                    planned.err().unwrap_or(Error::rejected(Code::UnknownMember, message));
                if change.leaves_learners() && change.has_learners(self.members.membership()) {
                    error.message += LEARNERS_REMAIN;
                }
                self.changes.pending.remove(position).fail(self.cx, error);
                return false;
            }
        };
        // If raft-rs currently accepts no entries, the next drain retries.
        let Some((index, term)) = self.consensus.propose_configuration(entry) else { return false };
        self.changes.pending[position].stage = Stage::Proposed { index, term, is_last };
        true
    }

    /// Whether a step removes or demotes a member that responds. The leader never does that
    /// automatically: the member may have come back while the change waited.
    fn removes_live_member(&self, step: &Change) -> bool {
        let mut named = self.members.membership().of_node(step.node_id);
        matches!(step.kind, ChangeKind::Remove | ChangeKind::Demote)
            && named
                .any(|m| m.incarnation() == step.incarnation && self.reports().answers(m.raft_id()))
    }

    /// Fails the changes that have timed out. Called at every tick.
    pub fn expire(&mut self, snapshots: &SnapshotActivity) {
        let roster = Roster::new(self.cx, self.consensus, self.members);
        let reports = roster.with_own_report(self.own_report.clone());
        for position in (0..self.changes.count()).rev() {
            let change = &mut self.changes.pending[position];
            let waits = change.stage == Stage::Waiting;
            let target = change.target(reports.membership()).filter(|_| waits);
            let timeout_ticks = change.timeout_ticks;
            let measure = |next| change.readiness.measure(&reports, snapshots, next, timeout_ticks);
            match target.as_ref().map(measure) {
                Some(Progress::Working) => change.deadline = change.deadline.saturating_add(1),
                Some(Progress::Gained) => change.deadline = roster.clock.deadline(timeout_ticks),
                Some(Progress::None) | None => {}
            }
            if change.deadline <= self.cx.now() {
                let mut error = change.timeout_error(&reports, target.as_ref());
                let is_served = |id| reports.answers(id) && needs_snapshot(&reports, id);
                let mut voters = target.iter().flat_map(Membership::voters);
                let needs_state =
                    waits && change.adds_voters() || voters.any(|it| is_served(it.raft_id()));
                if let Some(warning) = snapshots.warning.as_ref().filter(|_| needs_state) {
                    error.message = format!("{}. On the leader: {warning}", error.message);
                }
                self.changes.pending.remove(position).fail(self.cx, error);
            }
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
    let mut described: Vec<String> = steps.iter().map(describe).collect();
    // A node may have two members.
    described.dedup();
    described.join(" and ")
}
