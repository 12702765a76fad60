//! What a healed catalog world must reach.

use libraft::catalog::CatalogGroup;
use libraft::internals::ids::GroupId;
use libraft::internals::log::RecoveredGroup;
use libraft::internals::replica::is_tombstone;
use libraft::internals::snapshot::Manifest;
use libraft::{MemberRole, Problem, ProblemKind};

use super::{CATALOG, IDS, Ledger, alias_of};
use crate::behaviour::Behaviour;
use crate::node::Node;
use crate::observation::Judge;
use crate::truth::place_of;
use crate::world::World;

impl World {
    /// Every group must settle and serve, and every node must hold exactly its own groups.
    pub fn heal_catalog(&mut self, judge: &mut dyn Judge) {
        // A restart makes a node look at all its groups again, which hides one that it has missed.
        // But only a restart ends a call that a storage never answers.
        let is_waiting = |node: &Node| node.storage.as_ref().is_some_and(|it| !it.is_idle());
        if self.random.once_in(3) || self.nodes.iter().any(is_waiting) {
            let last_run = self.last_run;
            self.restart_all();
            self.wait_for(&|world| world.not_restarted(last_run), judge);
        }
        for node in &mut self.nodes {
            node.behaviour = Behaviour::default();
            node.flip = false;
            if let Some(running) = &node.running {
                drop(running.node.undrain());
            }
        }
        self.wait_until_settled(judge);
        if self.has_archive() && !self.is_broken() {
            self.lose_all_and_restore(judge);
            self.wait_until_settled(judge);
        }
        if !self.is_broken() {
            self.contest_ids(judge);
        }
    }

    fn wait_until_settled(&mut self, judge: &mut dyn Judge) {
        let not_probed = self.all_serve();
        self.wait_for(&|world| world.not_settled().or_else(|| not_probed(world)), judge);
        self.quiet = true;
        self.wait_for(&|world| world.not_settled().or_else(|| world.not_equal()), judge);
        self.wait_for(&|world| world.not_settled().or_else(|| world.not_deleted()), judge);
    }

    /// Reports a difference between the catalog and the nodes. Only its groups have to serve.
    fn not_settled(&mut self) -> Option<String> {
        let ledger = self.ledger.clone()?;
        let Some(listed) = ledger.open().listed.clone() else {
            return Some("the catalog does not list its groups".to_string());
        };
        for (alias, plan) in (1..).zip(&mut self.groups) {
            plan.is_served = listed.iter().any(|group| alias_of(group) == alias);
        }
        if let Some(node) = self.nodes.iter().find(|node| !node.serves()) {
            return Some(format!("node {} does not serve", node.index + 1));
        }
        let on_node = |node: &Node| {
            let wrong = |id| wrong_replica(&ledger, node, id, &listed, self.was_recovered());
            let what = IDS.into_iter().find_map(wrong).or_else(|| self.problem_of(node))?;
            Some(format!("{} {what}", node.place()))
        };
        let of_group = listed.iter().find_map(|group| self.wrong_members(group));
        of_group.or_else(|| self.nodes.iter().find_map(on_node))
    }

    fn wrong_members(&self, group: &CatalogGroup) -> Option<String> {
        if group.lost {
            return Some(format!("group id {} is lost", group.group_id));
        }
        let alias = alias_of(group);
        let Some(led) = self.led(alias as usize - 1) else {
            return Some(format!("group {alias} has no leader: {group:?}"));
        };
        let voters = led.members.iter().filter(|member| member.role == MemberRole::Voter);
        let mut voters: Vec<_> = voters.map(place_of).collect();
        voters.sort_unstable();
        let wanted = group.members.iter().map(|node_id| self.nodes[*node_id as usize - 1].place());
        let is_right = wanted.eq(voters) && led.members.len() == group.members.len();
        (!group.settled || !is_right)
            .then(|| format!("group {alias} has not settled: {group:?}, {:?}", led.members))
    }

    fn problem_of(&self, node: &Node) -> Option<String> {
        let handle = &node.running.as_ref()?.node;
        let health = handle.health().ok()?;
        // The archive still has the groups that a recovery has forgotten.
        let is_excused = |it: &Problem| it.kind == ProblemKind::GroupsLost && self.was_recovered();
        if !health.problems.iter().all(is_excused) || self.group_on(node.index, CATALOG).is_none() {
            return Some(format!("is not healthy: {health:?}"));
        }
        let metrics = handle.metrics().ok()?;
        let evictions = metrics.lines().find(|line| line.starts_with("libraft_catalog_evictions"));
        (!evictions.is_some_and(|line| line.ends_with(" 0"))).then(|| format!("has {evictions:?}"))
    }
}

/// Reports a replica that a node lacks, or anything but a tombstone that is left of another one.
fn wrong_replica(
    ledger: &Ledger,
    node: &Node,
    id: GroupId,
    listed: &[CatalogGroup],
    was_recovered: bool,
) -> Option<String> {
    let place = node.place();
    let running = node.running.as_ref()?;
    let is_own = |it: &&CatalogGroup| it.group_id == id && it.members.contains(&place.node_id);
    let wanted = listed.iter().find(is_own).map(alias_of);
    let kept = ledger.open().states.get(&(place, id)).map(|state| state.alias);
    let runs = running.node.group(id).is_some();
    if kept != wanted || runs != wanted.is_some() {
        return Some(format!("has the state {kept:?} for {id} (runs: {runs}), not {wanted:?}"));
    }
    if runs {
        return None;
    }
    // A recovery leaves the empty log of a replica that had not joined its group.
    let is_left = |held: &RecoveredGroup| {
        held.group_id == id && !is_tombstone(held) && !(was_recovered && held.meta.is_empty())
    };
    if running.stepped.recovered().any(is_left) {
        return Some(format!("keeps a log of {id}"));
    }
    let is_of_group = |(path, _): &(String, u64)| {
        let name = path.strip_prefix("manifests/")?;
        Some(Manifest::decode(&node.snapshot_object(path)?, name).ok()?.point.group_id == id)
    };
    let keeps_snapshot = node.snapshot_objects().iter().any(|it| is_of_group(it) == Some(true));
    keeps_snapshot.then(|| format!("keeps a snapshot of {id}"))
}
