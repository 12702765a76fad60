//! The leader appends one step of a change if the term and the membership are still those for which
//! it was planned, and the members are ready. Otherwise it refuses at once.
//!
//! The planner (`changes.rs`) tries again after `Busy`, and after `MembershipBusy`, which says that
//! a new voter is catching up. Any other refusal is final.

use super::changes::ChangeHandler;
use super::initial_members;
use super::readiness::Readiness;
use super::witness;
use crate::deliberate::{Bug, is_on};
use crate::replica::data::conf_change::{ChangePlan, ConfChange, plan};
use crate::replica::data::membership::{ConfiguredRole, Membership};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId};
use crate::types::message::{ChangeMessage, ConfigurationView};

impl<C> ChangeHandler<'_, C> {
    /// `from` is a member, perhaps this one.
    pub fn on_message(&mut self, from: RaftId, message: ChangeMessage) {
        let refusal =
            |id, Error { code, message, .. }| ChangeMessage::Refused { id, code, message };
        match message {
            ChangeMessage::Read { id } => {
                let answer = match self.view() {
                    Ok(view) => ChangeMessage::View { id, view },
                    Err(error) => refusal(id, error),
                };
                self.send(from, answer);
            }
            ChangeMessage::Step { id, view, planned_at, ready_index, steps } => {
                // A replica that has restarted may have made this step, and would not know.
                let is_asked = self.consensus.leads() && view.term == self.consensus.term();
                if !is_asked || !self.changes.is_new_step(from, id) {
                    return;
                }
                let readiness = Readiness { index: ready_index, report_count: view.report_count };
                let checked = self.check_plan(from, planned_at, &steps);
                let Err(error) = checked.and_then(|()| self.make_step(&steps, readiness)) else {
                    return;
                };
                if from != self.cx.raft_id() {
                    self.changes.note_refusal(self.cx.now(), &steps, &error.message);
                }
                self.send(from, refusal(id, error));
            }
            ChangeMessage::View { id, view } => self.on_view(id, view),
            ChangeMessage::Refused { id, code, message } => {
                self.on_refused(id, Error::rejected(code, message));
            }
            ChangeMessage::Pause if from == self.consensus.leader() => {
                self.changes.pauses.pause(&self.cx.clock);
                self.answer_pause();
            }
            ChangeMessage::Pause => {}
            ChangeMessage::Paused => self.changes.pauses.on_paused(from),
        }
    }

    /// Tells the leader that this member has paused, once its dispatched proposals have completed.
    pub(super) fn answer_pause(&mut self) {
        if self.changes.pauses.take_answer(self.has_dispatched) {
            self.send(self.consensus.leader(), ChangeMessage::Paused);
        }
    }

    /// The joint configuration may be that of an earlier leader.
    pub(super) fn leave_joint_configuration(&mut self) {
        let membership = self.members.membership();
        let is_due = membership.is_joint() && !is_on(Bug::StayInTheJointConfiguration);
        if is_due && self.consensus.leads() && !self.consensus.has_pending_configuration() {
            // If raft-rs currently accepts no entries, the next drain retries.
            self.consensus.propose_configuration(&ConfChange::leave(membership));
        }
    }

    /// **Errors**: `Busy` unless this replica leads, and may append a configuration entry.
    pub fn check_idle(&self) -> Result<()> {
        let consensus = &self.consensus;
        let why = if !consensus.leads() || consensus.transferee().is_some() {
            "the leadership is moving"
        } else if consensus.has_pending_configuration() || self.members.membership().is_joint() {
            "the leader has yet to commit an earlier change of the membership, or its first entries"
        } else {
            return Ok(());
        };
        Err(Error::rejected(Code::Busy, why))
    }

    fn view(&mut self) -> Result<ConfigurationView> {
        self.check_idle()?;
        // The change need not wait for the next heartbeat to learn who is ready.
        self.consensus.ping();
        Ok(ConfigurationView {
            term: self.consensus.term(),
            commit_index: self.consensus.commit_index(),
            report_count: self.members.peers().report_count(),
        })
    }

    fn check_plan(&self, from: RaftId, planned_at: Index, steps: &[Change]) -> Result<()> {
        self.check_idle()?;
        if planned_at < self.members.changed_at() {
            return Err(Error::rejected(Code::Busy, "the membership has changed"));
        }
        // The catalog plans on the leader, and deletes the replicas that it has removed.
        let keeps_members = steps.iter().all(|step| step.kind == ChangeKind::SetAddress);
        if self.cx.options.charter.is_some() && from != self.cx.raft_id() && !keeps_members {
            return Err(Error::decided_by_catalog(self.cx.group_id()));
        }
        initial_members::check_change(&self.cx.options.group, steps)
    }

    fn make_step(&mut self, steps: &[Change], readiness: Readiness) -> Result<()> {
        let entry = match plan(self.members.membership(), steps)? {
            ChangePlan::AddLearners(entry) => entry,
            ChangePlan::All(entry, next) => {
                witness::check_new_witnesses(self.cx, &self.reports(), &next)?;
                if !steps.iter().any(|step| step.force) {
                    readiness.check(&self.reports(), &next, &self.failing_recipients)?;
                }
                witness::check_full_voters(&self.reports(), &next)?;
                self.serve_new_voters(&next)?;
                self.pause_leaving_members(&next)?;
                entry
            }
        };
        let appended = self.consensus.propose_configuration(&entry);
        let refusal = || Error::rejected(Code::Busy, "too many entries wait for their commit");
        appended.map(drop).ok_or_else(refusal)
    }

    /// **Errors**: `Busy` while a member that `next` removes lets its proposals finish.
    fn pause_leaving_members(&mut self, next: &Membership) -> Result<()> {
        let members = self.members;
        let clock = self.cx.clock;
        let mut result = Ok(());
        for member in &members.membership().members {
            let id = member.raft_id();
            let stays = next.get(id).is_some_and(|it| it.role() != ConfiguredRole::Leaving);
            let is_connected = id == self.cx.raft_id() || members.peers().is_connected(id);
            if stays || !is_connected || !self.reports().answers(id) {
                continue;
            }
            if self.changes.pauses.must_ask(&clock, id) {
                self.send(id, ChangeMessage::Pause);
            }
            if self.changes.pauses.is_awaited(self.cx, id) {
                let message = format!("node {} lets its calls finish", member.node_id);
                result = Err(Error::rejected(Code::Busy, message));
            }
        }
        result
    }
}
