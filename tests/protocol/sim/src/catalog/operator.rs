//! The operator of a catalog world, who makes any call from any node, and waits for none.

use std::time::Duration;

use libraft::catalog::{CatalogGroup, GroupSpec};
use libraft::internals::error::Outcome;
use libraft::internals::ids::{GroupId, NodeId};
use libraft::{Backup, Catalog, Change, Code, Pending, Result};

use super::{CATALOG, Deletion, Generation, IDS, Ledger, alias_in, alias_of};
use crate::client::Target;
use crate::event::{Event, MS};
use crate::hub::NodeRun;
use crate::observation::{Observation, Place, Violation};
use crate::settings::{Family, Fault};
use crate::world::{Plan, World};

/// A call that the operator makes soon after another, on any node.
pub enum FollowUp {
    Create(GroupId, Vec<usize>),
    SetMembers(GroupId, Vec<NodeId>),
}

/// The catalog on one node.
pub(super) struct Desk {
    pub run: NodeRun,
    pub ledger: Ledger,
    pub catalog: Catalog,
}

impl Desk {
    /// Counts a call as `what` if it succeeds. `done` is not called after a crash.
    pub fn submit<T: Send + 'static>(
        &self,
        what: &'static str,
        call: Pending<'_, T>,
        done: impl FnOnce(&Ledger, Result<T>) + Send + 'static,
    ) {
        let run = self.run.clone();
        let ledger = self.ledger.clone();
        let finish = move |result: Result<T>| {
            if run.is_over() {
                return;
            }
            match &result {
                Ok(_) => run.hub.count(what),
                Err(error) if matches!(error.code, Code::Panicked | Code::Internal) => {
                    run.hub.break_rule(Violation { rule: "defect", what: error.to_string() });
                }
                Err(error) => run.hub.note(|| format!("not {what} at {}: {error}", run.place)),
            }
            done(&ledger, result);
        };
        call.on_complete(finish).expect("the process has not forked");
    }

    /// Submits a call after which the group must have settled, with members that are `wanted`.
    pub fn settle(
        &self,
        what: &'static str,
        call: Pending<'_, CatalogGroup>,
        wanted: impl FnOnce(&[NodeId]) -> bool + Send + 'static,
    ) {
        let hub = self.run.hub.clone();
        self.submit(what, call, move |_, result| {
            let Ok(group) = result else { return };
            if !group.settled || !group.leaving.is_empty() || !wanted(&group.members) {
                let what = format!("a call for \"{what}\" succeeds with {group:?}");
                hub.break_rule(Violation { rule: "catalog", what });
            }
        });
    }

    fn set_members(&self, id: GroupId, members: Vec<NodeId>) {
        self.run
            .hub
            .note(|| format!("operator at {}: {id} is to have {members:?}", self.run.place));
        let call = self.catalog.set_members(id, members.clone());
        self.settle("catalog: members set", call, move |now| now == members);
    }

    fn delete(&self, id: GroupId) {
        self.run.hub.note(|| format!("operator at {}: delete {id}", self.run.place));
        let mut books = self.ledger.open();
        books.calls += 1;
        let call = books.calls;
        books.deletions.insert(call, Deletion { id, run: self.run.clone(), last_alias: None });
        let started = books.generations.iter().filter(|(_, it)| it.id == id && it.number.is_some());
        let started: Vec<GroupId> = started.map(|(alias, _)| *alias).collect();
        drop(books);
        self.submit(
            "catalog: groups deleted",
            self.catalog.delete_group(id),
            move |ledger, result| {
                let mut books = ledger.open();
                let last_alias = Some(books.last_alias());
                books.deletions.entry(call).and_modify(|call| call.last_alias = last_alias);
                match result {
                    Ok(()) => {
                        for alias in started {
                            books.generations.entry(alias).and_modify(|it| {
                                it.is_deleted = true;
                                it.known_from = None;
                            });
                        }
                    }
                    Err(error) if error.outcome == Outcome::Rejected => {
                        books.deletions.remove(&call);
                    }
                    Err(_) => {}
                }
            },
        );
    }

    /// The list has every group that was started before, unless it may be deleted, and none whose
    /// deletion had succeeded.
    fn list(&self) {
        let books = self.ledger.open();
        let started = books.generations.iter().filter(|(_, it)| it.number.is_some());
        let started: Vec<_> = started.map(|(alias, it)| (*alias, it.is_deleted)).collect();
        drop(books);
        let hub = self.run.hub.clone();
        self.submit("catalog: lists", self.catalog.list_groups(), move |ledger, result| {
            let Ok(groups) = result else { return };
            let mut books = ledger.open();
            let is_wrong = |(alias, is_deleted): &(GroupId, bool)| {
                if groups.iter().any(|group| alias_of(group) == *alias) {
                    *is_deleted
                } else {
                    !books.may_be_deleted(*alias) && !books.generations[alias].may_be_forgotten
                }
            };
            let wrong = started.into_iter().find(is_wrong);
            let what = wrong.map(|(alias, _)| format!("group {alias} is misstated in {groups:?}"));
            books.listed = Some(groups);
            drop(books);
            if let Some(what) = what {
                hub.break_rule(Violation { rule: "catalog", what });
            }
        });
    }
}

impl World {
    /// Performs the next action. In a healed world, that is only a repair.
    pub fn operate_catalog(&mut self) {
        if self.ledger.as_ref().is_some_and(|ledger| ledger.open().is_ending) {
            return;
        }
        self.add_learners();
        self.note_what_catalog_knows();
        if !self.are_repairs_paused && !self.recoveries.is_halfway() && self.is_stuck_for_long(0) {
            self.hub.count("lost majorities");
            self.recover(&[]);
        }
        let node = self.any_node();
        let Some(desk) = self.desk(node) else { return };
        desk.list();
        if self.is_healed() {
            return self.repair_lost_groups(&desk);
        }
        let family = if self.random.once_in(5) { Family::Action } else { Family::Catalog };
        if let Some(action) = self.swarm.pick(family, &mut self.random) {
            self.act_on_catalog(action, node);
        }
    }

    pub(super) fn desk(&self, node: usize) -> Option<Desk> {
        let running = self.nodes[node].running.as_ref()?;
        if !self.nodes[node].serves() || self.nodes[node].is_written_off {
            return None;
        }
        let catalog = running.catalog.clone()?;
        let ledger = self.ledger.clone()?;
        Some(Desk { run: running.run.clone(), ledger, catalog })
    }

    /// Makes the nodes that do not vote in the catalog its learners.
    fn add_learners(&mut self) {
        let Some(led) = self.led(0) else { return };
        if self.is_changing(0) {
            return;
        }
        let is_new = |node: &usize| led.members.iter().all(|it| it.node_id != *node as u64 + 1);
        let add = |node: usize| Change::add_learner(node as u64 + 1, self.address(node));
        let new = (0..self.nodes.len()).filter(|node| is_new(node) && self.nodes[*node].serves());
        self.change(0, &led, "learners added", new.map(add).collect());
    }

    /// Deletes the groups that have no replica. Those that have lost their majority are deleted or
    /// recovered.
    fn repair_lost_groups(&mut self, desk: &Desk) {
        let listed = desk.ledger.open().listed.clone().unwrap_or_default();
        for group in listed.iter().filter(|it| !it.lost && self.has_lost_its_backup(it)) {
            self.hub.count("catalog: clones of expired backups deleted");
            desk.delete(group.group_id);
        }
        if self.lost.is_empty() && !listed.iter().any(|it| it.lost) || self.are_repairs_paused {
            return;
        }
        for group in listed {
            if group.lost {
                self.hub.count("recovery: lost groups deleted");
                desk.delete(group.group_id);
            } else if self.is_noted_as_deleted(&group) {
                self.hub.count("recovery: forgotten deletions repeated");
                desk.delete(group.group_id);
            } else if self.is_stuck_for_long(alias_of(&group) as usize - 1) {
                self.hub.count("lost majorities");
                if self.random.once_in(2) {
                    desk.delete(group.group_id);
                } else {
                    return drop(self.recover(&[]));
                }
            }
        }
    }

    /// Performs an action, whether or not it makes sense now.
    pub fn act_on_catalog(&mut self, action: Fault, node: usize) {
        // No operator forms a catalog again, so it must have formed on all initial members.
        let has_formed = |node: &usize| self.nodes[*node].views.contains_key(&CATALOG);
        if action == Fault::Recover && self.groups[0].initial.iter().all(has_formed) {
            return self.recover_without_some();
        }
        let Some(desk) = self.desk(node) else { return };
        let listed = desk.ledger.open().listed.clone().unwrap_or_default();
        let group = self.random.pick(&listed);
        let hosted = self.any_group_on(node);
        let is_free = |id: &GroupId| listed.iter().all(|group| group.group_id != *id);
        let id = IDS[self.random.below(IDS.len() as u64) as usize];
        match (action, group, hosted) {
            (Fault::CreateGroup | Fault::MoveReplica | Fault::DeleteGroup, None, _)
            | (Fault::CreateGroup, ..) => {
                let id = match IDS.into_iter().find(is_free) {
                    Some(free) if !self.random.once_in(4) => free,
                    _ => id,
                };
                let members = self.drawn_members();
                self.create(&desk, id, members);
            }
            (Fault::MoveReplica, Some(group), _) => self.move_replicas(&desk, group),
            (Fault::DeleteGroup, Some(group), _) if self.random.once_in(2) => {
                // The note of the deletion then has to be repeated.
                if self.swarm.has(Fault::Backup) && self.random.once_in(3) {
                    self.fail_archive();
                }
                desk.delete(group.group_id);
                self.reuse_id(group);
            }
            (Fault::Backup, ..) => self.fail_archive(),
            (Fault::Restore, ..) => {
                self.restore_groups(&desk);
                self.clone_group(&desk, IDS.into_iter().find(is_free).unwrap_or(id));
            }
            (Fault::Drain, ..) => self.drain(&desk),
            (Fault::Transfer, _, Some(group)) => self.transfer(group, node),
            (Fault::Snapshot, _, hosted) => self.take_snapshot(hosted.unwrap_or(0), node),
            (Fault::Query, _, Some(group)) => self.query(group, node),
            (Fault::StopGroup, ..) => {
                let lasts = self.swarm.lasts(&mut self.random) / 4;
                self.stop_group(node, CATALOG, lasts);
            }
            (Fault::Wipe, ..) if self.can_lose(node) => self.empty(node),
            (Fault::LostMajority, ..) if self.can_lose_replica(0, node) => self.empty(node),
            _ => {}
        }
    }

    /// Uses the id of a group again before all members have heard of its deletion.
    fn reuse_id(&mut self, deleted: &CatalogGroup) {
        let id = deleted.group_id;
        let members = deleted.members.clone();
        let Some(late) = self.random.pick(&members).map(|node_id| *node_id as usize - 1) else {
            return;
        };
        match self.random.below(3) {
            0 => {}
            1 => {
                let delay = self.random.skewed(1, 500) * MS;
                let members = self.drawn_members();
                self.hub.core().after(delay, Event::FollowUp(FollowUp::Create(id, members)));
            }
            // The old replica of one node keeps calling the others. They wait to be added to the
            // new group, which only that node can found.
            _ if self.swarm.allows(Fault::StopGroup) => {
                let lasts = self.random.between(2_000, 6_000) * MS;
                self.stop_group(late, CATALOG, lasts);
                let mut core = self.hub.core();
                core.after(500 * MS, Event::FollowUp(FollowUp::Create(id, vec![late])));
                core.after(1_000 * MS, Event::FollowUp(FollowUp::SetMembers(id, members)));
            }
            _ => {}
        }
    }

    pub fn follow_up(&mut self, follow_up: FollowUp) {
        let node = self.any_node();
        let Some(desk) = self.desk(node) else { return };
        match follow_up {
            FollowUp::Create(id, members) => {
                // These queries wait at the replicas that have not heard of the deletion.
                if self.has(Fault::Client) {
                    for node in &self.nodes {
                        self.caller.route(node, Target::Id(id), true, None);
                    }
                }
                self.create(&desk, id, members);
            }
            FollowUp::SetMembers(id, members) => desk.set_members(id, members),
        }
    }

    /// Mostly three nodes, but also one or two, which a single failure stops.
    pub(super) fn drawn_members(&mut self) -> Vec<usize> {
        let count = self.random.pick(&[1, 1, 2, 3, 3, 3, 4]).copied().unwrap_or(3);
        let mut members = self.random.sample((0..self.nodes.len()).collect(), count);
        members.sort_unstable();
        members
    }

    fn create(&mut self, desk: &Desk, id: GroupId, members: Vec<usize>) {
        // The catalog chooses the nodes of every fourth group.
        let (what, spec) = match self.groups.len() % 4 {
            3 => {
                ("catalog: groups placed", GroupSpec::new(id, []).with_voters(members.len() as u64))
            }
            _ => (
                "catalog: groups created",
                GroupSpec::new(id, members.iter().map(|node| *node as u64 + 1)),
            ),
        };
        let spec = self.enlist(desk, spec, None);
        // Another call may have moved it since.
        desk.settle(what, desk.catalog.create_group(spec), |_| true);
    }

    /// Gives a group that is about to be created its alias and its plan.
    pub(super) fn enlist(
        &mut self,
        desk: &Desk,
        spec: GroupSpec,
        from: Option<&Backup>,
    ) -> GroupSpec {
        let id = spec.group_id;
        let at = self.groups.len() as u64;
        let members: Vec<usize> = if spec.members.is_empty() {
            // Any node may become a founder.
            (0..self.nodes.len()).collect()
        } else {
            spec.members.iter().map(|id| *id as usize - 1).collect()
        };
        let mut plan = Plan::drawn(&mut self.random, at, self.nodes.len());
        if let Some(random) = &mut self.evaluations {
            plan.draw_evaluation(random, 0);
        }
        // As in the catalog's own group, which decides for all.
        plan.options.refuse_emptied_nodes = false;
        // The catalog may still list the earlier directory of an emptied node.
        let was_emptied =
            |node: &usize| self.nodes[*node].place() != Place::first(*node as u64 + 1);
        plan.has_lost_founder = !self.is_healed() && members.iter().any(was_emptied);
        let alias = at + 1;
        let mut spec = spec.with_data(alias.to_le_bytes().to_vec());
        if let Some(from) = from {
            let source = &self.groups[alias_in(&from.data) as usize - 1];
            plan.options.machine_version = source.options.machine_version;
            plan.shape = source.shape.clone();
            plan.shape.restored_index = from.index;
            plan.beginning = Some(Some(from.name.clone()));
            spec.backup = from.name.clone();
            let backup = Some((from.formation, from.index));
            self.hub.observe(move |see| see(&Observation::FormsAnew { group_id: alias, backup }));
        } else {
            spec.machine_version = plan.options.machine_version;
        }
        let Plan { options, shape, priorities, .. } = &plan;
        let options = options.clone();
        let shape = shape.clone();
        let priorities = priorities.clone();
        let generation = Generation {
            id,
            options,
            shape,
            priorities,
            number: None,
            is_deleted: false,
            known_from: None,
            may_be_forgotten: false,
            is_lost: false,
        };
        let mut books = desk.ledger.open();
        for call in books.deletions.values_mut().filter(|call| call.run.is_over()) {
            call.last_alias.get_or_insert(at);
        }
        books.generations.insert(alias, generation);
        drop(books);
        self.groups.push(Plan { initial: members, created_at: 0, is_served: false, ..plan });
        self.hub.note(|| format!("operator at {}: alias {alias} is {spec:?}", desk.run.place));
        spec
    }

    /// Moves one replica or all of them, also while a move is under way, and also back.
    fn move_replicas(&mut self, desk: &Desk, group: &CatalogGroup) {
        let id = group.group_id;
        let place = desk.run.place;
        let all = 1..=self.nodes.len() as NodeId;
        let others: Vec<NodeId> = all.filter(|node| !group.members.contains(node)).collect();
        let returns = !group.leaving.is_empty() && self.random.once_in(2);
        let to = self.random.pick(if returns { &group.leaving } else { &others }).copied();
        let from = self.random.pick(&group.members).copied();
        match from.zip(to) {
            Some((from, to)) if !self.random.once_in(3) => {
                self.hub.note(|| format!("operator at {place}: move {id} from {from} to {to}"));
                let call = desk.catalog.move_replica(id, from, to);
                let wanted = move |now: &[NodeId]| now.contains(&to) && !now.contains(&from);
                desk.settle("catalog: replicas moved", call, wanted);
            }
            _ => {
                let members = self.drawn_members().into_iter().map(|node| node as u64 + 1);
                desk.set_members(id, members.collect());
            }
        }
        // Back: before the move begins, while it runs, or while the old replica is deleted.
        if self.random.once_in(3) {
            let back = FollowUp::SetMembers(id, group.members.clone());
            self.hub.core().after(self.random.skewed(1, 4_000) * MS, Event::FollowUp(back));
        }
    }

    /// Drains a node, or lets it lead again.
    fn drain(&mut self, desk: &Desk) {
        let timeout = Duration::from_micros(self.swarm.lasts(&mut self.random));
        let Some(running) = &self.nodes[desk.run.node].running else { return };
        if running.node.status().is_ok_and(|status| status.drained) {
            drop(running.node.undrain());
        } else {
            desk.submit("nodes drained", running.node.drain(timeout), |_, _| {});
        }
    }
}
