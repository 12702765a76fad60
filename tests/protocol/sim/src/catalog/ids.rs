//! The end of a catalog world, in which two groups compete for an id: the programs run a group
//! beside the catalog, or the catalog forms again beside the survivors of the first one.
//!
//! The second group must be refused while the nodes of the first one run. If they are away, it must
//! be reported when they return, and the first group must keep its data. The usual rules judge
//! that: the first group is never deleted, so any eviction of its replicas breaks them.

use std::sync::{Arc, Mutex};

use libraft::catalog::{CatalogGroup, CatalogRequest, GroupSpec};
use libraft::internals::ids::{GroupId, NodeId};
use libraft::{Code, InitialMember, ProblemKind, Result, stopped};

use super::{CATALOG, ORDINARY_ID, alias_in};
use crate::event::{MS, SECOND};
use crate::machine::lock;
use crate::observation::{Judge, Observation, Violation};
use crate::world::World;

/// A generation's alias, and whether its creation has succeeded. `None` while that is pending.
type Attempt = (GroupId, Arc<Mutex<Option<Result<()>>>>);

fn node_ids(nodes: &[usize]) -> Vec<NodeId> {
    nodes.iter().map(|node| *node as NodeId + 1).collect()
}

impl World {
    pub(super) fn contest_ids(&mut self, judge: &mut dyn Judge) {
        let Some(ledger) = &self.ledger else { return };
        ledger.open().is_ending = true;
        self.are_repairs_paused = true;
        for plan in self.groups.iter_mut() {
            plan.is_served = false;
        }
        // Calls of the operator may still be on their way.
        self.run_for(10 * SECOND, judge);
        let founders = self.groups[0].initial.clone();
        let others = Vec::from_iter((0..self.nodes.len()).filter(|it| !founders.contains(it)));
        // A recovery may have changed the catalog's voters.
        if others.is_empty() || self.was_recovered() || self.random.once_in(6) {
            self.run_group_beside_catalog(judge);
        } else {
            self.form_catalog_again(&founders, &others, judge);
        }
    }

    fn run_group_beside_catalog(&mut self, judge: &mut dyn Judge) {
        self.hub.count("catalog: ordinary groups");
        let count = self.random.between(1, self.nodes.len() as u64 - 1) as usize;
        let holders = self.random.sample((0..self.nodes.len()).collect(), count);
        let others = Vec::from_iter((0..self.nodes.len()).filter(|it| !holders.contains(it)));
        let Some(desk) = self.desk(others[0]) else { return };
        let spec = self.enlist(&desk, GroupSpec::new(ORDINARY_ID, node_ids(&holders)), None);
        let alias = alias_in(&spec.data);
        self.start_ordinary(alias, &holders);
        self.wait_until_served(alias, judge);
        self.require_refusal(ORDINARY_ID, &others, Code::GroupExists, judge);

        let voters = self.voters(0);
        let remaining = voters.iter().filter(|voter| !holders.contains(voter)).count();
        if 2 * remaining <= voters.len() {
            return;
        }
        self.hold_down(&holders);
        self.create_in_absence(ORDINARY_ID, &others, judge);
        self.let_start(&holders, judge);
        self.start_ordinary(alias, &holders);
        self.wait_for_problem(&holders, ProblemKind::IdInUse, judge);
        self.wait_until_served(alias, judge);
    }

    /// As a program does with `start_group`.
    fn start_ordinary(&mut self, alias: GroupId, holders: &[usize]) {
        let member = |node: &usize| InitialMember::new(*node as NodeId + 1, self.address(*node));
        let members = Vec::from_iter(holders.iter().map(member));
        let data = alias.to_le_bytes().to_vec().into();
        let group = CatalogGroup { group_id: ORDINARY_ID, data, ..CatalogGroup::default() };
        for &node in holders {
            let program = self.ledger.clone().and_then(|ledger| self.program_on(node, ledger));
            let (Some(program), Some(running)) = (program, &self.nodes[node].running) else {
                continue;
            };
            let (mut options, machine) = program.make_machine(&group);
            options.initial_members.clone_from(&members);
            if let Err(error) = running.node.start_group(options, machine) {
                self.break_id_rule(format!("group {alias} does not start: {error}"));
            }
        }
    }

    fn form_catalog_again(&mut self, founders: &[usize], others: &[usize], judge: &mut dyn Judge) {
        self.hub.count("catalog: formed again beside survivors");
        let count = self.random.between(1, others.len() as u64) as usize;
        let holders = self.random.sample(others.to_vec(), count);
        let alias = self.create_until_done(ORDINARY_ID, &holders, judge);
        self.wait_until_served(alias, judge);

        let are_away = self.random.once_in(2);
        if are_away {
            self.hold_down(others);
        }
        for node in founders {
            self.empty(*node);
        }
        let plan = &mut self.groups[0];
        plan.may_form = true;
        plan.has_lost_founder = false;
        plan.without_list.clear();
        self.hub.observe(|see| see(&Observation::FormsAnew { group_id: CATALOG, backup: None }));
        if are_away {
            self.create_in_absence(ORDINARY_ID, founders, judge);
            self.let_start(others, judge);
        } else {
            self.require_refusal(ORDINARY_ID, founders, Code::WrongIdentity, judge);
        }
        self.wait_for_problem(founders, ProblemKind::InactiveSecondGroup, judge);
        self.require_refusal(ORDINARY_ID + 1, founders, Code::WrongIdentity, judge);
        self.wait_until_served(alias, judge);
        if are_away && !self.is_broken() {
            self.require_a_choice(founders);
        }
    }

    /// The operator keeps the survivors' catalog. No plan may then choose a group by itself.
    fn require_a_choice(&mut self, founders: &[usize]) {
        let all = Vec::from_iter(0..self.nodes.len());
        self.hold_down(&all);
        let inventory = |node: &usize| {
            if founders.contains(node) {
                self.with_stopped(*node, |stopped| stopped.forget_group(CATALOG, true))?;
            }
            self.with_stopped(*node, |stopped| stopped.inventory())
        };
        let inventories = all.iter().map(inventory).collect::<Result<Vec<_>>>();
        match inventories.and_then(|all| stopped::plan(&all, &node_ids(founders))) {
            Err(error) if error.code == Code::GroupExists => {
                self.hub.count("recovery: plans refused for two generations");
            }
            Err(error) => self.break_id_rule(format!("there is no plan: {error}")),
            Ok(plan) => self.break_id_rule(format!("a plan chooses between two groups: {plan:#}")),
        }
    }

    /// Asks one of the `members` for a group, as an operator who overrides any backups.
    fn try_to_create(&mut self, id: GroupId, members: &[usize]) -> Option<Attempt> {
        let node = *self.random.pick(members)?;
        let desk = self.desk(node)?;
        let spec = self.enlist(&desk, GroupSpec::new(id, node_ids(members)), None);
        let attempt: Attempt = (alias_in(&spec.data), Arc::default());
        let outcome = attempt.1.clone();
        let creating = desk.catalog.serve(&CatalogRequest::Override(spec));
        desk.submit("catalog: groups created", creating, move |_, result| {
            *lock(&outcome) = Some(result.map(drop));
        });
        Some(attempt)
    }

    /// Repeats a creation, from the first moment on, until it `is_final`. Returns its alias.
    fn create_until(
        &mut self,
        id: GroupId,
        members: &[usize],
        is_final: impl Fn(&Result<()>) -> bool,
        judge: &mut dyn Judge,
    ) -> Option<(GroupId, Result<()>)> {
        let end = self.now() + 120 * SECOND;
        let mut last = None;
        while self.now() < end && !self.is_broken() {
            let attempt = self.try_to_create(id, members);
            self.run_for(20 * MS, judge);
            let Some((alias, outcome)) = attempt else { continue };
            while lock(&outcome).is_none() && self.now() < end && !self.is_broken() {
                self.run_for(20 * MS, judge);
            }
            last = lock(&outcome).take();
            if let Some(result) = last.take_if(|result| is_final(result)) {
                return Some((alias, result));
            }
        }
        self.break_id_rule(format!("the creation of {id} keeps ending with {last:?}"));
        None
    }

    /// Returns the alias of the group that has the id in the end.
    fn create_until_done(&mut self, id: GroupId, on: &[usize], judge: &mut dyn Judge) -> GroupId {
        let first = self.groups.len() as GroupId + 1;
        // An attempt with an unknown outcome may have created it.
        let exists = |result: &Result<()>| match result {
            Ok(()) => true,
            Err(error) => error.code == Code::GroupExists,
        };
        self.create_until(id, on, exists, judge);
        let started = self.started_from(first);
        if started.is_none() {
            self.break_id_rule(format!("the free id {id} is refused"));
        }
        started.unwrap_or(first)
    }

    fn create_in_absence(&mut self, id: GroupId, members: &[usize], judge: &mut dyn Judge) {
        self.hub.count("catalog: ids taken while their nodes were away");
        self.create_until_done(id, members, judge);
    }

    fn require_refusal(&mut self, id: GroupId, on: &[usize], code: Code, judge: &mut dyn Judge) {
        let first = self.groups.len() as GroupId + 1;
        let is_final = |result: &Result<()>| result.as_ref().err().is_none_or(|it| it.code == code);
        let ended = self.create_until(id, on, is_final, judge);
        if ended.is_some_and(|(_, result)| result.is_ok()) || self.started_from(first).is_some() {
            self.break_id_rule(format!("{id} is created, although {code:?} is due"));
        }
        self.hub.count("catalog: creations refused beside another group");
    }

    /// The first alias from `first` on that a node has started.
    fn started_from(&self, first: GroupId) -> Option<GroupId> {
        let books = self.ledger.as_ref()?.open();
        let mut later = books.generations.range(first..);
        later.find(|(_, generation)| generation.number.is_some()).map(|(alias, _)| *alias)
    }

    fn hold_down(&mut self, nodes: &[usize]) {
        for &node in nodes {
            self.crash(node, false, SECOND);
            self.nodes[node].is_held_down = true;
        }
    }

    fn let_start(&mut self, nodes: &[usize], judge: &mut dyn Judge) {
        for &node in nodes {
            self.nodes[node].is_held_down = false;
            self.open(node);
        }
        let is_down = |world: &mut World| {
            let node = nodes.iter().find(|node| world.desk(**node).is_none())?;
            Some(format!("node {} does not start", node + 1))
        };
        self.wait_for(&is_down, judge);
    }

    fn wait_until_served(&mut self, alias: GroupId, judge: &mut dyn Judge) {
        let Some(plan) = self.groups.get_mut(alias as usize - 1) else { return };
        plan.is_served = true;
        let probes = self.probes();
        self.wait_for(&|world| world.not_probed(&probes, None), judge);
        self.wait_for(&|world| world.not_equal(), judge);
        self.groups[alias as usize - 1].is_served = false;
    }

    fn wait_for_problem(&mut self, nodes: &[usize], kind: ProblemKind, judge: &mut dyn Judge) {
        let is_silent = |world: &mut World| {
            let reports = |node: usize| {
                let health = world.nodes[node].running.as_ref().map(|it| it.node.health());
                health.is_some_and(|it| {
                    it.is_ok_and(|it| it.problems.iter().any(|it| it.kind == kind))
                })
            };
            let node = nodes.iter().find(|node| !reports(**node))?;
            Some(format!("node {} does not report {kind}", node + 1))
        };
        self.wait_for(&is_silent, judge);
    }

    fn break_id_rule(&self, what: String) {
        if !self.is_broken() {
            self.hub.break_rule(Violation { rule: "one group", what });
        }
    }
}
