//! Takes the inventories, makes a plan, and shows its decisions to the checks.

use std::collections::BTreeMap;

use libraft::internals::error::{Code, Result};
use libraft::internals::ids::{GroupId, NodeId, Uuid};
use libraft::stopped::{self, Inventory, Plan, RecoveryAction};

use super::{Planned, Survivor, place_of};
use crate::catalog::CATALOG;
use crate::observation::{Held, Observation, Place};
use crate::world::World;

impl World {
    pub(super) fn make_plan(&mut self) -> Option<Planned> {
        let mut inventories = Vec::new();
        let mut survivors = BTreeMap::new();
        let mut lost = Vec::new();
        for node in 0..self.nodes.len() {
            let place = self.nodes[node].place();
            let inventory = (!self.nodes[node].is_written_off).then(|| self.inventory(node));
            match inventory {
                Some(Ok((inventory, logs))) => {
                    inventories.push(inventory);
                    survivors.insert(place, Survivor { logs, last_run: self.last_run });
                }
                Some(Err(error)) if error.code != Code::NotFound => {
                    self.break_recovery(format!("{place} gives no inventory: {error}"));
                }
                _ => lost.push(place.node_id),
            }
        }
        if inventories.is_empty() {
            return None;
        }
        let plan = self.plan_for(&inventories, lost).and_then(|plan| Plan::decode(&plan.encode()));
        let has_formed_twice = self.groups.iter().any(|group| {
            group.formations.iter().filter(|it| !group.recovered.contains(it)).count() > 1
        });
        match plan {
            Ok(plan) => return Some(Planned { plan, survivors }),
            Err(error) if error.code == Code::GroupExists && has_formed_twice => {
                self.hub.count("recovery: plans refused for two formations");
            }
            Err(error) => self.break_recovery(format!("there is no plan: {error}")),
        }
        None
    }

    fn inventory(&self, node: usize) -> Result<(Inventory, Vec<Held>)> {
        let inventory = self.with_stopped(node, |stopped| stopped.inventory())?;
        Ok((Inventory::decode(&inventory.encode())?, self.observe_logs(node)?))
    }

    /// A node that runs on a new directory is named as lost only if the plan asks for its old one.
    fn plan_for(&self, inventories: &[Inventory], mut lost: Vec<NodeId>) -> Result<Plan> {
        match stopped::plan(inventories, &lost) {
            Err(error) if error.code == Code::UnknownMember => {
                let advice = error.message.split("--lost ").nth(1).unwrap_or_default();
                let end = advice.find(|c: char| !c.is_ascii_digit() && c != ',');
                let named = advice[..end.unwrap_or(advice.len())].split(',').flat_map(str::parse);
                let has_lost_one = |id: &NodeId| {
                    let now = self.nodes[*id as usize - 1].place();
                    now != Place::first(*id) || self.lost.iter().any(|it| it.node_id == *id)
                };
                lost.extend(named.filter(has_lost_one));
                lost.sort_unstable();
                lost.dedup();
                stopped::plan(inventories, &lost)
            }
            result => result,
        }
    }

    /// Shows the decisions of a plan to the checks. Returns the groups that can continue.
    pub(super) fn judge_plan(&mut self, planned: &Planned) -> Vec<GroupId> {
        let logs = planned.survivors.iter().map(|(place, it)| (*place, &it.logs[..]));
        self.note_what_survives(&logs.collect::<Vec<_>>());
        let mut continuing = Vec::new();
        for decision in &planned.plan.groups {
            let alias = self.alias_of_generation(decision.group_id, decision.generation);
            let Some(group_id) = alias else { continue };
            let source = match &decision.action {
                RecoveryAction::Kept { formation } => {
                    self.hub.count("recovery: groups kept");
                    self.keep(group_id, *formation);
                    continuing.push(group_id);
                    continue;
                }
                RecoveryAction::Deleted => {
                    self.hub.count("recovery: deletions kept");
                    continue;
                }
                RecoveryAction::Lost => {
                    self.hub.count("recovery: groups lost");
                    self.note_lost(group_id);
                    None
                }
                RecoveryAction::Recovered { succession, .. } => {
                    self.groups[group_id as usize - 1].recovered.insert(succession.formation);
                    continuing.push(group_id);
                    Some(place_of(&succession.source.identity()))
                }
            };
            let survivors: Vec<Place> = planned.survivors.keys().copied().collect();
            // The checks do not know which states are lost. A catalog is rebuilt in any case.
            if !self.destroys_states && !self.is_catalog(group_id) {
                let planned = Observation::Planned { group_id, survivors, source };
                self.hub.observe(move |see| see(&planned));
            }
        }
        continuing
    }

    pub(super) fn is_catalog(&self, group_id: GroupId) -> bool {
        self.ledger.is_some() && group_id == CATALOG
    }

    /// Makes this the formation that the operator keeps.
    pub(super) fn keep(&mut self, group_id: GroupId, formation: Uuid) {
        let formations = &mut self.groups[group_id as usize - 1].formations;
        formations.retain(|other| *other != formation);
        formations.push(formation);
    }
}
