//! Applies a recovery plan to the directory of a stopped node.
//!
//! The directory first stores a copy of the plan, which keeps the node from starting, and deletes
//! it last. Every step in between can be repeated. So after a crash the directory is either
//! unchanged, or recovered, or waits for the same plan to be applied again.

use super::inventory::Inventory;
use super::node::StoppedNode;
use super::plan::{Plan, RecoveryStep};
use crate::directory::{Mark, Recoveries, Secret, UnfinishedPlan};
use crate::log::{Record, RecoveredGroup};
use crate::replica::{begin_with, continue_from, fence};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::message::PeerIdentity;

impl StoppedNode {
    /// What a plan must know of this directory.
    ///
    /// **Errors**: `InvalidArgument` if it has an [unfinished plan](StoppedNode::unfinished_plan);
    /// `Corrupted`.
    pub fn inventory(&self) -> Result<Inventory> {
        UnfinishedPlan(&*self.data).check_absent()?;
        let Recoveries { plans, lost, .. } = Recoveries::load(&*self.data)?;
        let is_marked = self.mark()?.is_some();
        let lost = Vec::from_iter(lost);
        let StoppedNode { identity, logs, log, snapshots, snapshot_disk, .. } = self;
        Inventory::of(identity, is_marked, &plans, &lost, logs, log, snapshots, &**snapshot_disk)
    }

    /// The plan whose application was interrupted, if any.
    pub fn unfinished_plan(&self) -> Result<Option<Plan>> {
        let copy = UnfinishedPlan(&*self.data).read()?;
        copy.map(|bytes| Plan::decode(&String::from_utf8_lossy(&bytes))).transpose()
    }

    /// Whether [`StoppedNode::apply`] has anything to do. Fails as that would refuse, and changes
    /// nothing.
    pub fn needs(&self, plan: &Plan) -> Result<bool> {
        let id = plan.id;
        let node_id = self.identity.node_id;
        let refuse = |why: String| {
            Err(Error::rejected(Code::InvalidArgument, format!("nothing was changed: {why}")))
        };
        if self.unfinished_plan()?.is_some_and(|unfinished| unfinished.id == id) {
            return Ok(true);
        }
        UnfinishedPlan(&*self.data).check_absent()?;
        match Recoveries::load(&*self.data)?.plans.split_last() {
            Some((last, _)) if *last == id => return Ok(false),
            Some((last, earlier)) if earlier.contains(&id) => {
                return refuse(format!(
                    "node {node_id} has applied the plan {last} since this one"
                ));
            }
            _ => {}
        }
        if plan.cluster != self.identity.cluster {
            let other = &plan.cluster;
            let own = &self.identity.cluster;
            return refuse(format!("the plan is for the cluster {other:?}, not for {own:?}"));
        }
        let own = PeerIdentity { node_id, incarnation: self.identity.incarnation };
        match plan.nodes.iter().find(|(directory, _)| *directory == own) {
            Some((_, digest)) if *digest == self.inventory()?.digest() => Ok(true),
            Some(_) => refuse(format!(
                "the directory of node {node_id} has changed since its inventory. Stop all \
                 surviving nodes, also those that have applied this plan, and make a new plan from \
                 new inventories"
            )),
            None if plan.lost.contains(&own) => {
                refuse(format!("the plan names this directory of node {node_id} as lost"))
            }
            None => {
                refuse(format!("the plan has no inventory of this directory of node {node_id}"))
            }
        }
    }

    /// Applies this node's part of a plan, and lifts its mark. Durable on return. Returns `false`
    /// if that had been done before.
    ///
    /// **Errors**: `InvalidArgument`, which changes nothing, if the plan was not made from this
    /// directory as it is now; those of the disk, after which the call must be repeated.
    pub fn apply(&mut self, plan: &Plan) -> Result<bool> {
        if !self.needs(plan)? {
            return Ok(false);
        }
        let steps = plan.steps_of(self.identity.node_id);
        // Read all that is needed first. A log that turns out damaged must not leave a plan that
        // can never be finished.
        let records = steps.iter().map(|(group_id, step)| self.records(*group_id, step));
        let records = records.collect::<Result<Vec<_>>>()?;

        UnfinishedPlan(&*self.data).store(plan.encode().as_bytes())?;
        self.remember(plan)?;
        for ((group_id, _), records) in steps.iter().zip(records).filter(|it| !it.1.is_empty()) {
            let held = self.log_of(*group_id).map(|group| group.log_id);
            let log_id = held.unwrap_or_else(|| self.log.create_group(*group_id));
            for record in records {
                self.log.append(log_id, record, true);
            }
        }
        self.sync()?;
        // An older copy may have been recovered on purpose: nobody may prove its rollback again.
        Secret::revoke(&*self.data)?;
        Mark::lift(&*self.data)?;
        UnfinishedPlan(&*self.data).delete().map(|()| true)
    }

    fn remember(&self, plan: &Plan) -> Result<()> {
        let mut recoveries = Recoveries::load(&*self.data)?;
        recoveries.plans.retain(|id| *id != plan.id);
        recoveries.plans.push(plan.id);
        recoveries.survivors = plan.nodes.iter().map(|(directory, _)| *directory).collect();
        recoveries.lost.extend(&plan.lost);
        recoveries.store(&*self.data)
    }

    /// What remains to be written for a step.
    fn records(&self, group_id: GroupId, step: &RecoveryStep) -> Result<Vec<Record>> {
        let absent = RecoveredGroup::new(0, group_id);
        let group = self.log_of(group_id).unwrap_or(&absent);
        match step {
            RecoveryStep::Continue(succession) => {
                continue_from(group, &*self.log.reader(group.log_id), succession)
            }
            RecoveryStep::GiveWay(formation) => fence(group, *formation),
            RecoveryStep::Begin(succession, commands) => begin_with(group, commands, 0, succession),
        }
    }
}
