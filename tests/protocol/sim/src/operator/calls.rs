//! The operator's calls to running nodes.

use std::sync::Arc;
use std::time::Duration;

use libraft::ProblemKind;
use libraft::internals::control::{ControlAnswer, ControlRequest, GroupCommand};
use libraft::internals::error::Code;
use libraft::{Change, Completion, Group, Member, MemberRole, Role};

use super::ReplicaStatus;
use crate::client::{Call, Done, Finish};
use crate::event::{MS, Time};
use crate::object_store::CalledStore;
use crate::observation::{Observation, Violation};
use crate::world::World;

impl World {
    /// Chooses the replica for a leader-only call: usually the one that this node believes
    /// to be the leader.
    fn addressee(&mut self, group: usize, node: usize) -> Option<ReplicaStatus> {
        let group_id = self.groups[group].options.group_id;
        let asked = self.ask(node, group_id)?;
        match asked.status.leader.as_ref() {
            Some(leader) if !self.random.once_in(6) => {
                self.ask(leader.node_id as usize - 1, group_id)
            }
            _ => Some(asked),
        }
    }

    pub(super) fn change_members(&mut self, group: usize, node: usize, force: bool) {
        let Some(asked) = self.ask(node, self.groups[group].options.group_id) else { return };
        let (what, steps) = if self.groups[group].one_voter {
            self.drawn_change_of_learners(&asked.members)
        } else {
            self.drawn_change(&asked.members, self.groups[group].voters_min)
        };
        let steps = steps.into_iter().map(|step| Change { force, ..step }).collect();
        self.change(group, &asked, what, steps);
    }

    /// A change, and the counter of those that succeed.
    fn drawn_change(&mut self, members: &[Member], least: usize) -> (&'static str, Vec<Change>) {
        let of_role =
            |role| members.iter().filter(|member| member.role == role).collect::<Vec<_>>();
        let voters = [of_role(MemberRole::Voter), of_role(MemberRole::Witness)].concat();
        let learners = of_role(MemberRole::Learner);
        let is_member = |node: &u64| members.iter().any(|member| member.node_id == *node);
        let others: Vec<u64> = (1..=self.nodes.len() as u64).filter(|id| !is_member(id)).collect();
        let addresses = Vec::from_iter((0..self.nodes.len()).map(|node| self.address(node)));
        let random = &mut self.random;
        let voter = random.pick(&voters).copied();
        let learner = random.pick(&learners).copied();
        let other = random.pick(&others).copied();
        let at = |node_id: u64| addresses[node_id as usize - 1].clone();
        let names_directory = random.once_in(2);
        let step = |make: fn(u64) -> Change, member: &Member| {
            if names_directory {
                make(member.node_id).of(member.incarnation)
            } else {
                make(member.node_id)
            }
        };
        let may_shrink = voters.len() > least;
        let mut changes = Vec::new();
        if let Some(id) = other {
            changes.push(("learners added", vec![Change::add_learner(id, at(id))]));
            changes.push(("voters added", vec![Change::add_voter(id, at(id))]));
        }
        if let Some(new) = learner {
            changes.push(("learners promoted", vec![step(Change::promote, new)]));
            changes.push(("members removed", vec![step(Change::remove, new)]));
        }
        if let Some(old) = voter {
            changes
                .push(("addresses set", vec![Change::set_address(old.node_id, at(old.node_id))]));
            let demote = step(Change::demote, old);
            let remove = step(Change::remove, old);
            if may_shrink {
                changes.push(("voters demoted", vec![demote.clone()]));
                changes.push(("members removed", vec![remove.clone()]));
            }
            if let Some(new) = learner {
                changes.push(("voters exchanged", vec![step(Change::promote, new), demote]));
            }
            if let Some(id) = other {
                changes.push(("voters exchanged", vec![Change::add_voter(id, at(id)), remove]));
            }
        }
        random.pick(&changes).cloned().unwrap_or_default()
    }

    /// A change for a group with one voter.
    fn drawn_change_of_learners(&mut self, members: &[Member]) -> (&'static str, Vec<Change>) {
        let node = self.any_node();
        let node_id = node as u64 + 1;
        match members.iter().find(|member| member.node_id == node_id).map(|found| found.role) {
            None => ("learners added", vec![Change::add_learner(node_id, self.address(node))]),
            Some(MemberRole::Learner) if self.random.once_in(4) => {
                ("members removed", vec![Change::remove(node_id)])
            }
            Some(_) => ("", Vec::new()),
        }
    }

    /// Requests a change, which counts as `what` if it succeeds.
    pub fn change(&self, group: usize, at: &ReplicaStatus, what: &'static str, steps: Vec<Change>) {
        if steps.is_empty() {
            return;
        }
        let plan = &self.groups[group];
        let group_id = plan.options.group_id;
        let has_founder = plan.initial.len() == 1;
        self.hub.note(|| format!("operator of group {group_id}: {steps:?}"));
        for node_id in steps.iter().filter(|step| step.force).map(|step| step.node_id) {
            self.hub.observe(move |see| see(&Observation::Forced { group_id, node_id }));
        }
        let notes = plan.notes.clone();
        let run = at.run.clone();
        notes.open().changing.push(run.clone());
        let done = Box::new(move |result: &libraft::Result<_>| {
            let mut notes = notes.open();
            if let Some(at) = notes.changing.iter().position(|known| known.id == run.id) {
                notes.changing.remove(at);
            }
            match result {
                Ok(_) => run.hub.count(what),
                Err(error) if error.code == Code::InitialMembersConflict && has_founder => {
                    notes.founder_refuses = true;
                }
                Err(_) => {}
            }
        });
        let timeout = Some(plan.options.proposal_timeout_ms * MS);
        let make =
            |group: &Group, finish| self.caller.submit(group.change_membership(steps), finish);
        self.caller.other(&at.run, group_id, Call { what: "change", timeout, done }, make);
    }

    /// Counts a call as `what` if it succeeds.
    fn counted(&self, what: &'static str, timeout: Option<Time>) -> Call {
        let hub = self.hub.clone();
        let done: Done = Box::new(move |result| {
            if result.is_ok() {
                hub.count(what);
            }
        });
        Call { what, timeout, done }
    }

    pub fn transfer(&mut self, group: usize, node: usize) {
        let Some(asked) = self.addressee(group, node) else { return };
        let to = self.any_node() as u64 + 1;
        if asked.status.role != Role::Leader {
            return self.command(&asked, GroupCommand::Transfer(to), "forwarded transfers");
        }
        let call = self.counted("transfers", Some(2 * self.election_timeout()));
        let make =
            |group: &Group, finish| self.caller.submit(group.transfer_leadership(to), finish);
        self.caller.other(&asked.run, asked.status.group_id, call, make);
    }

    /// As `raftctl` does: a follower reaches the leader with the control protocol. The command
    /// counts as `what` if the leader has answered it with success.
    fn command(&self, asked: &ReplicaStatus, command: GroupCommand, what: &'static str) {
        let Some(running) = &self.nodes[asked.run.node].running else { return };
        let group_id = asked.status.group_id;
        let hub = self.hub.clone();
        let count = move |answer: libraft::Result<ControlAnswer>| {
            if !matches!(answer?, ControlAnswer::Group(view) if view.status.role != Role::Leader) {
                hub.count(what);
            }
            Ok(Completion::default())
        };
        let answer = running.node.answer(ControlRequest::ToLeader(group_id, command)).map(count);
        let make = |_: &Group, finish| self.caller.submit(answer, finish);
        self.caller.other(&asked.run, group_id, self.counted("commands", None), make);
    }

    pub fn take_snapshot(&self, group: usize, node: usize) {
        let Some(asked) = self.ask(node, self.groups[group].options.group_id) else { return };
        let call = self.counted("snapshots on demand", None);
        let make = |group: &Group, finish| self.caller.submit(group.take_snapshot(), finish);
        self.caller.other(&asked.run, asked.status.group_id, call, make);
    }

    /// Makes the read-only calls.
    pub fn query(&mut self, group: usize, node: usize) {
        let Some(asked) = self.ask(node, self.groups[group].options.group_id) else { return };
        let timeout = self.swarm.lasts(&mut self.random);
        let for_room = self.random.once_in(2);
        let make = |group: &Group, finish| {
            let length = Duration::from_micros(timeout);
            let call = if for_room {
                group.wait_for_room(length)
            } else {
                group.read_index().timeout(length)
            };
            self.caller.submit(call, finish)
        };
        let call = self.counted("waits", Some(timeout));
        self.caller.other(&asked.run, asked.status.group_id, call, make);
        if asked.status.role != Role::Leader {
            self.command(&asked, GroupCommand::View, "forwarded views");
        }
        if let Some(running) = &self.nodes[node].running {
            // The results do not matter here; the calls just must not block or panic.
            drop((running.node.metrics(), running.node.status()));
        }
    }

    /// Stops a group for a while, and tries `forget_group` on the running node. That must refuse
    /// a member of a group with other members.
    pub(super) fn stop_and_forget(&mut self, group: usize, node: usize) {
        let group_id = self.groups[group].options.group_id;
        let lasts = self.swarm.lasts(&mut self.random) / 4;
        let Some(stopped) = self.group_on(node, group_id) else { return };
        self.stop_group(node, group_id, lasts);
        let has_formed = self.nodes[node].views.get(&group_id).is_some_and(|view| view.commit > 1);
        if !has_formed {
            return;
        }
        let Some(running) = self.nodes[node].running.as_ref() else {
            return;
        };
        let run = running.run.clone();
        let handle = running.node.clone();
        let refused = move |result: libraft::Result<()>| {
            if result.is_ok() && !run.is_over() {
                let what = format!("{} forgets group {group_id}, which has formed", run.place);
                run.hub.break_rule(Violation { rule: "identity", what });
            }
        };
        running.run.later(lasts / 2, move || {
            let failure = stopped.status().ok().and_then(|status| status.failure);
            let is_removed = failure.is_some_and(|failure| failure.code == Code::Removed);
            if !is_removed && stopped.members().is_ok_and(|members| members.len() > 1) {
                drop(handle.forget_group(group_id).on_complete(refused));
            }
        });
    }

    pub(super) fn back_up(&self, group: usize, node: usize) {
        let Some(asked) = self.ask(node, self.groups[group].options.group_id) else { return };
        let archive = Arc::new(CalledStore { store: self.archive.clone(), run: asked.run.clone() });
        let make = |group: &Group, finish: Finish| {
            let done = move |result: libraft::Result<libraft::backup::Backup>| {
                finish(
                    result.map(|made| Completion { index: made.index, ..Completion::default() }),
                );
            };
            group.backup(archive).on_complete(done)
        };
        self.caller.other(&asked.run, asked.status.group_id, self.counted("backups", None), make);
    }

    /// Runs `raftctl restore` or `start-empty` on a node that asks for it. That may also be an
    /// emptied node of a group that exists, or one that is about to hear of an earlier answer.
    pub(super) fn choose_beginning(&mut self, group: usize) {
        let plan = &self.groups[group];
        let node = self.random.below(self.nodes.len() as u64);
        let group_id = plan.options.group_id;
        let Some(backup) = plan.beginning.clone() else {
            return;
        };
        let Some(asked) = self.ask(node as usize, group_id) else { return };
        let problem = asked.status.warning.as_ref().and_then(|it| it.problem.as_ref());
        let is_asked_for = problem.is_some_and(|it| it.kind == ProblemKind::AwaitsRestore);
        let running = self.nodes[asked.run.node].running.as_ref();
        if let Some(running) = running
            && is_asked_for
        {
            let answer = running.node.answer(ControlRequest::Begin { group_id, backup });
            let answer = answer.map(|answer| answer.map(|_| Completion::default()));
            let make = |_: &Group, finish| self.caller.submit(answer, finish);
            self.caller.other(&asked.run, group_id, self.counted("beginnings chosen", None), make);
        }
    }

    pub(super) fn has_backup(&self, group: usize) -> bool {
        let group_id = self.groups[group].options.group_id;
        self.read_archive(|archive| archive.has_backups(group_id)).unwrap_or(false)
    }

    /// Checks that every call completes within its timeout.
    pub(super) fn require_timeouts(&self) {
        let serves = |node: usize| self.nodes[node].serves();
        if let Some(what) = self.caller.overdue(serves) {
            self.hub.break_rule(Violation { rule: "timeout", what });
        }
    }
}
