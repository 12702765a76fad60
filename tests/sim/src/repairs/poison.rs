//! A command makes `apply` fail, and the operator has the group skip it.
//!
//! Some members may run a program that does apply it. Whether they are up, down or opening when the group decides, they must end
//! with the state of the others.

use std::sync::{Arc, Mutex};

use libraft::error::Code;
use libraft::ids::{GroupId, Index};
use libraft::{Completer, Group};

use crate::behaviour::Behaviour;
use crate::event::{MS, SECOND};
use crate::machine::{lock, POISON_FAILURES};
use crate::observation::{Judge, Violation};
use crate::registers::Payload;
use crate::world::World;

impl World {
    pub(super) fn skip_poisoned_entry(&mut self, judge: &mut dyn Judge) {
        let group_id = self.groups[0].options.group_id;
        let Ok(members) = self.member_nodes(group_id) else { return };
        let members: Vec<usize> = members.iter().map(|node| node.index).collect();
        let Some(proposer) = self.random.pick(&members).copied() else { return };
        for node in members.iter().copied().filter(|node| *node != proposer) {
            self.nodes[node].behaviour.applies_poison = self.random.once_in(3);
        }
        self.restart_all(judge);

        self.poisoned = Some(group_id);
        let Some(index) = self.poison(proposer, group_id, judge) else { return };
        for node in members.iter().copied().filter(|node| *node != proposer) {
            self.disturb(node, group_id, judge);
        }
        self.mistype(group_id, index);
        self.skip(group_id, index, judge);
        self.run_up_to(2 * SECOND, judge);
        if self.random.once_in(3) {
            members.iter().for_each(|node| self.restart(*node, 100 * MS));
        }
        self.nodes.iter_mut().for_each(|node| node.behaviour = Behaviour::default());
        self.wait_for(&|world| world.not_skipped(group_id, index), judge);
        self.poisoned = None;
        self.wait_until_all_serve(judge);
        self.hub.count("entries skipped");

        // Neither a replay nor a new member gets the entry.
        let failures = self.hub.core().counters.get(POISON_FAILURES);
        self.restart_all(judge);
        self.join_and_lose_state(proposer, judge);
        if self.hub.core().counters.get(POISON_FAILURES) > failures {
            let what = format!("a machine got entry {index} of group {group_id}, which is skipped");
            self.hub.break_rule(Violation { rule: "skip", what });
        }
    }

    fn group_on(&self, node: usize, group_id: GroupId) -> Option<Group> {
        Some(self.caller.running(self.nodes[node].life()?.id, group_id)?.group)
    }

    fn apply_failure(&self, node: usize, group_id: GroupId) -> Option<String> {
        let failure = self.group_on(node, group_id)?.status().ok()?.failure?;
        (failure.code == Code::ApplyFailed).then_some(failure.message)
    }

    /// Proposes the command among others. Returns its index, as the operator reads it in the error.
    fn poison(&mut self, node: usize, group_id: GroupId, judge: &mut dyn Judge) -> Option<Index> {
        let (life, group) = (self.nodes[node].life()?.clone(), self.group_on(node, group_id)?);
        self.caller.swap(&life, group_id, None, None);
        group.propose(&Payload::POISON.encode(0), Completer::quick(drop)).ok()?;
        for _ in 0..self.random.below(8) {
            self.caller.swap_padded(&life, group_id, None, None, 12_000);
        }
        drop(group);
        let failure = |world: &World| world.apply_failure(node, group_id);
        for _ in 0..3 {
            let works = || format!("the machine of node {} does not fail", node + 1);
            self.wait_for(&|world| failure(world).is_none().then(works), judge);
            let message = failure(self)?;
            if let Some(rest) = message.strip_prefix("entry ") {
                return rest.split(' ').next()?.parse().ok();
            }
            // It was one of a batch, and the next start says which.
            self.close(node, 100 * MS);
            let closing = self.nodes[node].life()?.id;
            let runs = |world: &mut World| {
                world.nodes[node]
                    .in_life(closing)
                    .map(|_| format!("node {} does not close", node + 1))
            };
            self.wait_for(&runs, judge);
        }
        let what = format!("node {} does not name the entry that it cannot apply", node + 1);
        self.hub.break_rule(Violation { rule: "skip", what });
        None
    }

    /// A member may save the state that it has, and may be down or slow to open while the group decides.
    fn disturb(&mut self, node: usize, group_id: GroupId, judge: &mut dyn Judge) {
        if let Some(group) = self.group_on(node, group_id).filter(|_| self.random.once_in(2)) {
            // It is refused if the machine has failed.
            let _ = group.take_snapshot(Completer::quick(drop));
        }
        self.run_up_to(100 * MS, judge);
        if self.random.once_in(2) {
            self.nodes[node].behaviour.slow_once_in = self.random.below(2);
            let after = self.random.below(4 * SECOND);
            self.restart(node, after);
        }
    }

    /// Asks for an earlier entry to be skipped, which no machine has failed at.
    fn mistype(&mut self, group_id: GroupId, index: Index) {
        let wrong = index.saturating_sub(self.random.skewed(1, index));
        for group in (0..self.nodes.len()).filter_map(|node| self.group_on(node, group_id)) {
            let hub = self.hub.clone();
            let check = move |result: libraft::Result<_>| {
                if result.is_ok() {
                    let what = format!("entry {wrong} is skipped, and machines fail at {index}");
                    hub.break_rule(Violation { rule: "skip", what });
                }
            };
            // A refusal at once is as good as a later one.
            let _ = group.skip_entry(wrong, Completer::quick(check));
        }
    }

    /// Asks all nodes until one of them leads, and has the entry skipped.
    fn skip(&mut self, group_id: GroupId, index: Index, judge: &mut dyn Judge) {
        let refusal = Arc::new(Mutex::new(Some("nobody leads".to_string())));
        let ask = |world: &mut World| {
            for group in (0..world.nodes.len()).filter_map(|node| world.group_on(node, group_id)) {
                let refusal = refusal.clone();
                let note = move |result: libraft::Result<_>| match (result, &mut *lock(&refusal)) {
                    (Ok(_), refusal) => *refusal = None,
                    (Err(error), Some(why)) if error.code != Code::NotLeader => {
                        *why = error.message
                    }
                    _ => {}
                };
                // If it is refused at once, it is asked again.
                let _ = group.skip_entry(index, Completer::quick(note));
            }
            let why = lock(&refusal).clone()?;
            Some(format!("entry {index} is not skipped: {why}"))
        };
        self.wait_for(&ask, judge);
    }

    /// Reports a member that has not gone beyond the entry, or whose state has its effect. Starts the programs again whose machines
    /// have failed.
    fn not_skipped(&mut self, group_id: GroupId, index: Index) -> Option<String> {
        for node in 0..self.nodes.len() {
            if self.apply_failure(node, group_id).is_some() {
                let after = self.random.below(8 * SECOND);
                self.schedule_kill(node, after);
            }
        }
        let members = match self.member_nodes(group_id) {
            Ok(members) => members,
            Err(what) => return Some(what),
        };
        let lagging = members.into_iter().find(|node| {
            let running = node.life().and_then(|life| self.caller.running(life.id, group_id));
            running.is_none_or(|running| {
                let applied = running.group.status().map_or(0, |status| status.applied_index);
                applied <= index || lock(&running.shared).is_poisoned()
            })
        })?;
        Some(format!("node {} has not skipped entry {index}", lagging.index + 1))
    }
}
