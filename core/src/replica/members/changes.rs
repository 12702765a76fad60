//! A change of the members stays with the replica that was asked for it, which repeats *read, plan
//! and try* until its log shows the change, or until the deadline.
//!
//! It reads a [`ConfigurationView`] from the leader once per term, plans the next entry from its
//! own membership, and asks the leader for that step (`step.rs`). The leader keeps nothing of a
//! step that it refuses. So a change outlasts any leader, and has no effect after it was rejected.

use super::pause::ProposalPauses;
use super::removal::Removal;
use super::roster::{Reports, Roster};
use super::{Members, targets};
use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::conf_change::{ChangePlan, ConfChange, plan};
use crate::replica::data::event::ChangeRequest;
use crate::replica::data::membership::{ConfiguredRole, Membership};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{Index, RaftId, Term};
use crate::types::message::{ChangeMessage, Completion, ConfigurationView, PeerMessage};
use crate::types::report::MemberReport;

pub struct MembershipChanges<C> {
    pending: Vec<PendingChange<C>>,
    /// The last id of a request to the leader. The first is random, so that no answer to an earlier
    /// run of this replica matches.
    last_id: u64,
    /// The id of the last step that each member has asked this replica for.
    last_steps: Vec<(RaftId, u64)>,
    /// For the status only: when and why this leader has last refused another member's step.
    refused: Option<(Tick, String)>,
    pub(super) pauses: ProposalPauses,
}

struct PendingChange<C> {
    request: ChangeRequest,
    /// `None` for an automatic change.
    call: Option<C>,
    deadline: Tick,
    stage: ChangeStage,
    /// Of the last request to the leader.
    id: u64,
    retry_at: Tick,
    /// The steps that the leader may have made, or may still make.
    unanswered: u64,
    refusal: Option<Error>,
}

#[derive(Clone, Copy)]
enum ChangeStage {
    Reading,
    Trying(ConfigurationView),
    /// This leader has appended an entry that keeps the members.
    Appended(EntryId),
    /// Its last step is committed, and has led to a joint configuration.
    Joint(EntryId, Voters),
    /// The group has left that: see [`Reports::is_confirmed`].
    Unconfirmed(EntryId, Voters),
}

/// The index and term of a configuration entry.
type EntryId = (Index, Term);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Voters {
    Kept,
    Changed,
}

impl<C> PendingChange<C> {
    /// The steps with their members named, and the next entry for them.
    fn plan(&self, membership: &Membership) -> Result<(Vec<Change>, ChangePlan)> {
        let voters = membership.members.iter().filter(|it| it.is_or_becomes_voter()).count();
        if self.request.voters_max.is_some_and(|max| voters as u64 >= max) {
            let message = format!("the group has {voters} voters already");
            return Err(Error::rejected(Code::MembershipInvalid, message));
        }
        let steps = match self.call {
            Some(_) => targets::resolve(membership, &self.request.steps)?,
            // An automatic change names members, and ends with the membership that it is for.
            None => self.request.steps.clone(),
        };
        plan(membership, &steps).map(|plan| (steps, plan))
    }

    /// Follows the configuration entry at `entry_id`, which leads from `before` to `next`. If that
    /// is what this change would do, it does not matter who has asked for it.
    fn on_configuration(&mut self, entry_id: EntryId, before: &Membership, next: &Membership) {
        let voters = if next.changes_voters() { Voters::Changed } else { Voters::Kept };
        let leads_there = |entry: &ConfChange| {
            Membership::from_bytes(entry.membership()).is_ok_and(|it| it.members == next.members)
        };
        match self.stage {
            ChangeStage::Appended(own) if own == entry_id => {
                self.stage = ChangeStage::Joint(entry_id, voters)
            }
            ChangeStage::Joint(_, voters) => {
                self.stage = ChangeStage::Unconfirmed(entry_id, voters)
            }
            ChangeStage::Trying(view) if entry_id.0 > view.commit_index => {
                // The leader refuses every step that was planned before this entry.
                self.unanswered = 0;
                self.refusal = None;
                self.retry_at = 0;
                if before.is_joint() || entry_id.1 != view.term {
                    return;
                }
                match self.plan(before) {
                    Ok((_, ChangePlan::All(entry, _))) if leads_there(&entry) => {
                        self.stage = ChangeStage::Joint(entry_id, voters);
                    }
                    Ok((_, ChangePlan::AddLearners(entry))) if leads_there(&entry) => {
                        targets::follow_learners(&mut self.request.steps);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }

    fn read_again(&mut self) {
        self.stage = ChangeStage::Reading;
        self.unanswered = 0;
        self.refusal = None;
        self.retry_at = 0;
    }

    fn outcome(&self) -> Outcome {
        match self.stage {
            ChangeStage::Reading | ChangeStage::Trying(_) if self.unanswered == 0 => {
                Outcome::Rejected
            }
            _ => Outcome::Unknown,
        }
    }

    /// The entry with which it has succeeded. `removal` is that of this replica.
    fn success(&self, reports: &Reports<'_>, removal: Option<&Removal>) -> Option<EntryId> {
        // A removed member may never get the entry that ends the joint configuration. A learner is
        // released before that entry, so its release says nothing about the voters.
        let is_listed = reports.own_member().is_some();
        let is_released = removal == Some(&Removal::Confirmed);
        let (entry_id, has_succeeded) = match self.stage {
            ChangeStage::Joint(entry_id, Voters::Kept) => (entry_id, !is_listed || is_released),
            ChangeStage::Joint(entry_id, Voters::Changed) => (entry_id, is_listed && is_released),
            ChangeStage::Unconfirmed(entry_id, Voters::Kept) => (entry_id, true),
            ChangeStage::Unconfirmed(entry_id, _) => {
                (entry_id, reports.is_confirmed(entry_id.0, removal))
            }
            ChangeStage::Reading | ChangeStage::Trying(_) | ChangeStage::Appended(_) => {
                return None;
            }
        };
        has_succeeded.then_some(entry_id)
    }

    /// What it waits for; `None` if that is an answer of the leader.
    fn describe_wait(&self) -> Option<&str> {
        match (self.stage, self.outcome()) {
            (ChangeStage::Joint(..), _) => {
                Some("the group has not left the joint configuration yet")
            }
            (ChangeStage::Unconfirmed(..), _) => Some(
                "the change is committed, but a majority of the new voters has not confirmed that \
                 yet, and may need the removed members",
            ),
            (_, Outcome::Unknown) => Some("its entry is not known to be committed"),
            _ => self.refusal.as_ref().map(|refusal| refusal.message.as_str()),
        }
    }

    /// `delay` says what calls wait for on this replica.
    fn timeout_error(&self, reports: &Reports<'_>, delay: &Error) -> Error {
        let wait = self.describe_wait().unwrap_or(&delay.message);
        if self.outcome() == Outcome::Unknown {
            let voters = reports.membership().members.iter();
            let voters = voters.filter(|it| it.outgoing || it.role() == ConfiguredRole::Voter);
            let silent = voters.filter(|voter| reports.is_missed(voter.raft_id()));
            let causes: String =
                silent.map(|voter| format!("; {}", reports.describe_silence(voter))).collect();
            let message = format!("the change did not end in time, but still may: {wait}{causes}");
            return Error::unknown(Code::Timeout, message);
        }
        let (code, cause) = match &self.refusal {
            _ if !reports.hears_leader() => (Code::NoLeader, delay),
            Some(refusal) if refusal.code == Code::MembershipBusy => (refusal.code, refusal),
            refusal => (Code::Timeout, refusal.as_ref().unwrap_or(delay)),
        };
        let what = if self.request.steps.iter().any(|step| step.kind.adds_voter()) {
            "the voters did not change in time, and new ones may remain learners"
        } else {
            "the membership did not change in time"
        };
        Error { code, message: format!("{what}: {}", cause.message), ..cause.clone() }
    }

    /// The outcome of `error` is replaced by that of the change.
    fn fail(self, cx: &mut Context<C>, error: Error) {
        let error = Error { outcome: self.outcome(), ..error };
        match self.call {
            Some(call) => cx.outbox.fail(call, error),
            // The leader begins it again as long as it is needed.
            None => tracing::info!(group = cx.group_id(), "a member was not replaced yet: {error}"),
        }
    }
}

impl<C> MembershipChanges<C> {
    pub fn new(random: u64) -> MembershipChanges<C> {
        MembershipChanges {
            pending: Vec::new(),
            last_id: random,
            last_steps: Vec::new(),
            refused: None,
            pauses: ProposalPauses::default(),
        }
    }

    /// How many changes [`MembershipChanges::describe`] knows of.
    pub fn count(&self) -> usize {
        self.pending.len() + usize::from(self.refused.is_some())
    }

    pub fn is_empty(&self) -> bool {
        self.count() == 0 && !self.is_paused()
    }

    /// Whether this member is about to be removed: see `pause.rs`.
    pub fn is_paused(&self) -> bool {
        self.pauses.is_paused()
    }

    /// A human-readable list of the incomplete changes and what each waits for.
    pub fn describe(&self) -> String {
        let own = self.pending.iter().filter(|it| !it.request.steps.is_empty()).map(|change| {
            let wait = change.describe_wait().unwrap_or("the leader has not answered");
            format!("{}: {wait}", describe_steps(&change.request.steps))
        });
        let others = self.refused.iter().map(|(_, refused)| refused.clone());
        own.chain(others).collect::<Vec<String>>().join("; ")
    }

    /// The configuration entry at `entry_id` leads from `before` to `next`.
    pub fn on_configuration(&mut self, entry_id: EntryId, before: &Membership, next: &Membership) {
        // The leader decides anew for the new membership.
        self.pending.retain(|change| change.call.is_some());
        for change in self.pending.iter_mut() {
            change.on_configuration(entry_id, before, next);
        }
        self.last_steps.retain(|(member, _)| next.get(*member).is_some());
        self.refused = None;
    }

    /// An entry of `term` is committed. Entries of earlier terms that are not committed yet never
    /// will be.
    pub fn on_committed(&mut self, cx: &mut Context<C>, term: Term) {
        for change in &mut self.pending {
            if matches!(change.stage, ChangeStage::Trying(view) if view.term < term) {
                change.read_again();
            }
        }
        for mut lost in
            self.take(|it| matches!(it.stage, ChangeStage::Appended((_, own)) if own < term))
        {
            lost.read_again();
            let message = "the leader changed before the entry was committed; it was not made";
            lost.fail(cx, Error::rejected(Code::Overwritten, message));
        }
    }

    /// A snapshot with `membership` has replaced the log up to `entry_id`, so this replica will not
    /// see those entries.
    pub fn on_log_replaced(
        &mut self,
        cx: &mut Context<C>,
        entry_id: EntryId,
        membership: &Membership,
    ) {
        for change in &mut self.pending {
            match change.stage {
                ChangeStage::Joint(_, voters) if !membership.is_joint() => {
                    change.stage = ChangeStage::Unconfirmed(entry_id, voters);
                }
                ChangeStage::Trying(_) if change.unanswered == 0 => change.read_again(),
                _ => {}
            }
        }
        for lost in
            self.take(|it| matches!(it.stage, ChangeStage::Trying(_) | ChangeStage::Appended(_)))
        {
            let message = "a snapshot replaced the change's entry; the change may be in it";
            lost.fail(cx, Error::unknown(Code::OutcomeLost, message));
        }
    }

    /// Completes the changes that have succeeded. `removal` is that of this replica.
    pub fn complete(
        &mut self,
        cx: &mut Context<C>,
        reports: &Reports<'_>,
        removal: Option<&Removal>,
    ) {
        for position in (0..self.pending.len()).rev() {
            let Some((index, term)) = self.pending[position].success(reports, removal) else {
                continue;
            };
            if let Some(call) = self.pending.remove(position).call {
                cx.outbox.complete(call, Ok(Completion { index, term, ..Completion::default() }));
            }
        }
    }

    /// Whether a call has reached its deadline.
    pub fn are_late(&self, now: Tick) -> bool {
        self.pending.iter().any(|change| change.deadline <= now)
    }

    /// Fails the calls that have reached their deadline. `delay` says what calls wait for.
    pub fn expire(&mut self, cx: &mut Context<C>, reports: &Reports<'_>, delay: &Error) {
        for change in self.take(|change| change.deadline <= reports.clock.now()) {
            let error = change.timeout_error(reports, delay);
            change.fail(cx, error);
        }
    }

    /// Fails all changes with `error`. If this replica `is_removed`, those remain that the
    /// confirmation of its removal completes.
    pub fn fail_all(&mut self, cx: &mut Context<C>, error: &Error, is_removed: bool) {
        self.refused = None;
        self.pauses = ProposalPauses::default();
        let is_own_removal = |step: &Change| {
            (step.kind, step.node_id) == (ChangeKind::Remove, cx.node_id())
                && (step.incarnation.is_nil() || step.incarnation == cx.options.incarnation)
        };
        for change in &mut self.pending {
            // It may hear of its removal without ever getting the entry.
            if let (ChangeStage::Trying(view), [step]) = (change.stage, &change.request.steps[..])
                && is_removed
                && change.unanswered > 0
                && is_own_removal(step)
            {
                let entry_id = (view.commit_index, view.term);
                change.stage = ChangeStage::Unconfirmed(entry_id, Voters::Changed);
            }
        }
        let is_made =
            |stage| matches!(stage, ChangeStage::Joint(..) | ChangeStage::Unconfirmed(..));
        for change in self.take(|change| !(is_removed && is_made(change.stage))) {
            change.fail(cx, error.clone());
        }
    }

    /// False for the copy of a step, or one that a later step has overtaken. It must not be made
    /// after its refusal, nor be refused after it was made.
    pub(super) fn is_new_step(&mut self, from: RaftId, id: u64) -> bool {
        let Some((_, last)) = self.last_steps.iter_mut().find(|(member, _)| *member == from) else {
            self.last_steps.push((from, id));
            return true;
        };
        // The ids of another run of that member are far away.
        let is_new = last.wrapping_sub(id) > u64::from(u32::MAX);
        if is_new {
            *last = id;
        }
        is_new
    }

    pub(super) fn note_refusal(&mut self, now: Tick, steps: &[Change], why: &str) {
        self.refused = Some((now, format!("{}: {why}", describe_steps(steps))));
    }

    fn next_id(&mut self) -> u64 {
        self.last_id = self.last_id.wrapping_add(1);
        self.last_id
    }

    fn position(&self, id: u64) -> Option<usize> {
        self.pending.iter().position(|change| change.id == id)
    }

    fn take(&mut self, is_wanted: impl Fn(&PendingChange<C>) -> bool) -> Vec<PendingChange<C>> {
        let (taken, others) = std::mem::take(&mut self.pending).into_iter().partition(is_wanted);
        self.pending = others;
        taken
    }
}

/// Plans changes, and makes steps as the leader. It borrows what that needs for one event.
pub struct ChangeHandler<'a, C> {
    pub cx: &'a mut Context<C>,
    pub consensus: &'a mut Consensus,
    pub members: &'a Members,
    pub changes: &'a mut MembershipChanges<C>,
    pub own_report: MemberReport,
    /// The membership is that of this index.
    pub configured_index: Index,
    /// Proposals of this node may be in a log, and have not completed.
    pub has_dispatched: bool,
    /// The members to which the transfers of a snapshot keep failing.
    pub failing_recipients: Vec<RaftId>,
}

impl<C> ChangeHandler<'_, C> {
    pub fn reports(&self) -> Reports<'_> {
        Roster::new(self.cx, self.consensus, self.members).with_own_report(self.own_report.clone())
    }

    /// Begins a change for a caller.
    pub fn request(&mut self, request: ChangeRequest, call: C) {
        match targets::check_removals(self.members.membership(), &request.steps) {
            Ok(()) => self.begin(request, Some(call), ChangeStage::Reading),
            Err(error) => self.cx.outbox.fail(call, error),
        }
    }

    /// Begins an automatic change of this leader. It goes on for as long as the leader decides on
    /// it again, which that does once per election timeout.
    pub(super) fn decide(&mut self, steps: Vec<Change>) {
        let timeout_ticks = self.cx.clock.elections(2);
        let is_it = |it: &&mut PendingChange<C>| it.call.is_none() && it.request.steps == steps;
        if let Some(pending) = self.changes.pending.iter_mut().find(is_it) {
            pending.deadline = self.cx.clock.deadline(timeout_ticks);
        } else if !self.members.membership().is_joint() {
            let term = Some(self.consensus.term());
            let request = ChangeRequest { term, ..ChangeRequest::new(steps, timeout_ticks) };
            self.begin(request, None, ChangeStage::Reading);
        }
    }

    /// Proposes an entry that keeps the members. `call` completes when the group has left the joint
    /// configuration.
    pub fn propose_entry(&mut self, entry: &ConfChange, call: C) {
        let Some(entry_id) = self.consensus.propose_configuration(entry) else {
            let message = "the leader accepts no entries at the moment; try again";
            return self.cx.outbox.fail(call, Error::rejected(Code::Busy, message));
        };
        let timeout_ticks = self.cx.clock.ticks(self.cx.options.group.proposal_timeout_ms);
        let request = ChangeRequest::new(Vec::new(), timeout_ticks);
        self.begin(request, Some(call), ChangeStage::Appended(entry_id));
    }

    fn begin(&mut self, request: ChangeRequest, call: Option<C>, stage: ChangeStage) {
        let change = PendingChange {
            deadline: self.cx.clock.deadline(request.timeout_ticks),
            request,
            call,
            stage,
            id: self.changes.next_id(),
            retry_at: 0,
            unanswered: 0,
            refusal: None,
        };
        self.changes.pending.push(change);
    }

    /// Does what is due. Called in every drain, while there is a change or a joint configuration.
    pub fn advance(&mut self) {
        let clock = self.cx.clock;
        // A member that still wants its step asks again at its next tick.
        self.changes.refused.take_if(|(at, _)| clock.since(*at) > 2 * clock.heartbeat_ticks());
        self.leave_joint_configuration();
        self.changes.pauses.end_if_due(&Roster::new(self.cx, self.consensus, self.members));
        self.answer_pause();
        for id in Vec::from_iter(self.changes.pending.iter().map(|change| change.id)) {
            self.read(id);
            self.try_step(id);
        }
    }

    /// The position of a change that may ask the leader now. Ends one that must not ask any more.
    fn due(&mut self, id: u64) -> Option<usize> {
        let position = self.changes.position(id)?;
        let PendingChange { request, stage, retry_at, .. } = &self.changes.pending[position];
        let led_term = self.consensus.leads().then(|| self.consensus.term());
        let error = match stage {
            ChangeStage::Appended(_) | ChangeStage::Joint(..) | ChangeStage::Unconfirmed(..) => {
                return None;
            }
            _ if request.cancellation.is_cancelled() => {
                Error::rejected(Code::Cancelled, "the change was cancelled")
            }
            _ if request.term.is_some() && request.term != led_term => {
                Error::rejected(Code::NotLeader, "the leadership has moved")
            }
            // The leader asks itself without a message, so it need not wait.
            _ => return (led_term.is_some() || *retry_at <= self.cx.now()).then_some(position),
        };
        self.changes.pending.remove(position).fail(self.cx, error);
        None
    }

    fn read(&mut self, id: u64) {
        let Some(position) = self.due(id) else { return };
        let change = &mut self.changes.pending[position];
        if matches!(change.stage, ChangeStage::Reading) {
            change.retry_at = self.cx.now() + 1;
            self.send(self.consensus.leader(), ChangeMessage::Read { id });
        }
    }

    fn try_step(&mut self, id: u64) {
        let Some(position) = self.due(id) else { return };
        let change = &mut self.changes.pending[position];
        let membership = self.members.membership();
        let ChangeStage::Trying(view) = change.stage else { return };
        let leader = self.consensus.leader();
        let planned_at = self.configured_index;
        let is_current = view.term == self.consensus.term() && planned_at >= view.commit_index;
        if !is_current || leader == RaftId::NONE || membership.is_joint() {
            return;
        }
        if change.request.steps.is_empty() {
            let entry_id = (self.members.changed_at(), view.term);
            change.stage = ChangeStage::Unconfirmed(entry_id, Voters::Changed);
            return;
        }
        let adds_voters = change.request.steps.iter().any(|it| it.kind == ChangeKind::AddVoter);
        if adds_voters && matches!(change.plan(membership), Ok((_, ChangePlan::All(..)))) {
            targets::follow_learners(&mut change.request.steps);
        }
        let steps = match change.plan(membership) {
            Ok((steps, _)) => steps,
            Err(error) => return self.changes.pending.remove(position).fail(self.cx, error),
        };
        if change.call.is_none() && steps.iter().any(|step| self.removes_live_member(step)) {
            self.changes.pending.remove(position);
            return;
        }
        let id = self.changes.next_id();
        let change = &mut self.changes.pending[position];
        change.id = id;
        change.retry_at = self.cx.clock.deadline(self.cx.clock.elections(1));
        change.unanswered += 1;
        let ready_index = *change.request.ready_index.get_or_insert(view.commit_index);
        self.send(leader, ChangeMessage::Step { id, view, planned_at, ready_index, steps });
    }

    /// The leader of the current term has answered a read.
    pub(super) fn on_view(&mut self, id: u64, view: ConfigurationView) {
        let Some(position) = self.changes.position(id) else { return };
        let change = &mut self.changes.pending[position];
        if matches!(change.stage, ChangeStage::Reading) && view.term == self.consensus.term() {
            change.stage = ChangeStage::Trying(view);
            change.refusal = None;
            change.retry_at = 0;
        }
    }

    /// A read or a step was refused, and has had no effect.
    pub(super) fn on_refused(&mut self, id: u64, error: Error) {
        let Some(position) = self.changes.position(id) else { return };
        let next_id = self.changes.next_id();
        let change = &mut self.changes.pending[position];
        match change.stage {
            ChangeStage::Reading => {}
            // A copy of the refusal must not count for another step.
            ChangeStage::Trying(_) => {
                change.id = next_id;
                change.unanswered = change.unanswered.saturating_sub(1);
            }
            ChangeStage::Appended(_) | ChangeStage::Joint(..) | ChangeStage::Unconfirmed(..) => {
                return;
            }
        }
        if error.code == Code::MembershipBusy && change.request.extends_timeout {
            change.deadline = self.cx.clock.deadline(change.request.timeout_ticks);
        }
        match error.code {
            Code::Busy | Code::MembershipBusy => {
                change.refusal = Some(error);
                change.retry_at = self.cx.now() + 1;
            }
            _ => self.changes.pending.remove(position).fail(self.cx, error),
        }
    }

    /// A message to this replica itself is handled at once.
    pub(super) fn send(&mut self, to: RaftId, message: ChangeMessage) {
        if to == self.cx.raft_id() {
            self.on_message(to, message);
        } else {
            self.members.send(self.cx, to, PeerMessage::Change(Box::new(message)));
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
