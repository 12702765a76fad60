//! Repairs by a careful operator who follows the manual. The operator does no more than the manual
//! asks for, so a group that should repair itself gets no help.

use libraft::internals::ids::RaftId;
use libraft::{Change, Code, Member, MemberRole};

use super::ReplicaStatus;
use crate::event::{MS, SECOND, Time};
use crate::truth::place_of;
use crate::witnesses::votes;
use crate::world::World;

/// How long the operator waits before repairing a group that cannot make progress by itself.
const PATIENCE: Time = 4 * SECOND;

impl World {
    /// Takes the next step towards one group that has all its members.
    pub(super) fn repair(&mut self, group: usize) {
        self.choose_beginning(group);
        self.skip_poison(group);
        self.set_address(group);
        if let Some(node) = self.in_other_formation(group) {
            if self.groups.len() == 1 && self.random.once_in(2) {
                self.empty(node);
            } else {
                self.forget(group, node);
            }
        }
        if let Some(node) = self.half_formed(group) {
            self.forget(group, node);
        }
        if self.is_stuck_for_long(group) {
            if let Some(witness) = self.stranded_witness(group) {
                self.hub.count("witnesses that could not catch up");
                self.empty(witness);
            } else if !self.recover_group(group, self.has_lost_state(group)) {
                self.restore(0);
            }
        } else if let Some(led) = self.led(group)
            && !self.is_changing(group)
        {
            self.complete_members(group, &led);
        }
    }

    /// Whether the operator's patience with a group that cannot make progress has just run out.
    pub fn is_stuck_for_long(&mut self, group: usize) -> bool {
        let lacks_quorum = || self.has_lost_majority(group) || self.awaits_failed_machine(group);
        let is_stuck = self.has_lost_state(group)
            || self.led(group).is_none() && lacks_quorum()
            || self.stranded_witness(group).is_some();
        let now = self.now();
        let since = &mut self.groups[group].stuck_since;
        *since = is_stuck.then(|| since.unwrap_or(now));
        since.take_if(|since| now >= *since + PATIENCE).is_some()
    }

    /// A group that was started with a list of one node grows once that node runs without the list.
    pub(super) fn give_up_list(&mut self, group: usize) {
        let founder = self.groups[group].initial[0];
        let group_id = self.groups[group].options.group_id;
        let failure = self.status_on(founder, group_id).and_then(|status| status.failure);
        let refuses_to_join =
            failure.is_some_and(|failure| failure.message.contains("names only this node"));
        let plan = &mut self.groups[group];
        let has_formed =
            self.nodes[founder].views.get(&group_id).is_some_and(|view| view.commit > 1);
        if std::mem::take(&mut plan.notes.open().founder_refuses) && has_formed || refuses_to_join {
            plan.without_list.insert(founder);
            self.hub.count("founders started without their list");
            self.stop_group(founder, group_id, 10 * MS);
        }
    }

    /// A node that must forget the group, because the group continues without that replica.
    pub fn in_other_formation(&self, group: usize) -> Option<usize> {
        let kept = self.kept_formation(group);
        let mut holders = self.holders(self.groups[group].options.group_id);
        let found = holders.find(|(_, view)| Some(view.formation) != kept || view.has_stopped);
        found.map(|(node, _)| node.index)
    }

    /// A node that had begun to form the group, and refuses to start without the list.
    fn half_formed(&self, group: usize) -> Option<usize> {
        let plan = &self.groups[group];
        plan.without_list.iter().copied().find(|node| {
            let status = self.status_on(*node, plan.options.group_id);
            let failure = status.filter(|status| status.formation.is_nil()).and_then(|s| s.failure);
            failure.is_some_and(|failure| failure.code == Code::InitialMembersConflict)
        })
    }

    /// Returns `false` if the group needs a backup.
    fn recover_group(&mut self, group: usize, has_lost_state: bool) -> bool {
        let group_id = self.groups[group].options.group_id;
        let (aside, mut members): (Vec<_>, Vec<_>) =
            self.holders(group_id).partition(|(_, view)| view.raft_id == RaftId::NONE);
        members.sort_by_key(|(_, view)| view.commit);
        // A plan cannot see what ails the members. The operator gives up those that are of no use.
        if has_lost_state {
            if aside.is_empty() || members.is_empty() {
                return false;
            }
            self.hub.count("recovery: sources without a state");
        } else if self.has_lost_majority(group) {
            members.clear();
        } else {
            members.pop();
        }
        let mut lost: Vec<usize> = members.iter().map(|(node, _)| node.index).collect();
        // The manual says to name a witness that cannot catch up.
        if let Some((newest, _)) = self.newest(group) {
            let is_behind =
                |it: &usize| self.nodes[*it].is_witness && self.needs_snapshot_of(*it, &newest);
            lost.extend((0..self.nodes.len()).filter(is_behind));
            lost.sort_unstable();
            lost.dedup();
        }
        self.hub.count("lost majorities");
        self.recover(&lost).is_some_and(|continuing| continuing.contains(&group_id))
    }

    pub fn is_changing(&self, group: usize) -> bool {
        let changing = &mut self.groups[group].notes.open().changing;
        changing.retain(|run| !run.is_over());
        !changing.is_empty()
    }

    fn gone<'a>(&'a self, led: &'a ReplicaStatus) -> impl Iterator<Item = &'a Member> {
        let formation = led.status.formation;
        led.members
            .iter()
            .filter(move |m| self.is_gone(formation, RaftId::new(m.raft_id), place_of(m)))
    }

    /// A witness that cannot catch up while one of five voters is gone.
    fn stranded_witness(&self, group: usize) -> Option<usize> {
        self.is_healed().then_some(())?;
        let led = self.led(group)?;
        let voters = led.members.iter().filter(|it| it.role != MemberRole::Learner).count();
        self.gone(&led).find(|gone| voters > 4 && votes(gone))?;
        let witnesses = led.members.iter().filter(|it| it.role == MemberRole::Witness);
        let mut present = witnesses.filter(|it| self.gone(&led).all(|gone| gone != *it));
        let behind = present.find(|it| it.match_index + 1 < led.status.first_index.max(2))?;
        Some(behind.node_id as usize - 1)
    }

    fn is_witness(&self, member: &Member) -> bool {
        self.nodes[member.node_id as usize - 1].is_witness
    }

    fn full_members<'a>(&self, led: &'a ReplicaStatus) -> Vec<&'a Member> {
        led.members.iter().filter(|member| !self.is_witness(member)).collect()
    }

    /// A learner that must get a vote before a witness can have its own back.
    fn second_full_voter<'a>(&self, led: &'a ReplicaStatus) -> Option<&'a Member> {
        led.members.iter().find(|it| it.awaits_vote && self.is_witness(it))?;
        let mut others = self.full_members(led).into_iter().filter(|it| !votes(it));
        let is_needed = self.full_members(led).len() - others.clone().count() == 1;
        others.find(|it| is_needed && !it.awaits_vote && self.gone(led).all(|gone| gone != *it))
    }

    /// Adds members to a group of one, and replaces lost members unless the library does so.
    fn complete_members(&mut self, group: usize, led: &ReplicaStatus) {
        let plan = &self.groups[group];
        if let [only] = self.full_members(led)[..] {
            let is_other = |node: &usize| *node as u64 + 1 != only.node_id;
            let others =
                (0..self.nodes.len()).filter(is_other).filter(|it| !self.nodes[*it].is_witness);
            let add = if plan.one_voter { Change::add_learner } else { Change::add_voter };
            let others = self.random.sample(others.collect(), 2);
            let steps = others.into_iter().map(|node| add(node as u64 + 1, self.address(node)));
            self.change(group, led, "groups of one that grew", steps.collect());
        } else if let Some(learner) = self.second_full_voter(led) {
            let step = Change::promote(learner.node_id).of(learner.incarnation);
            self.change(group, led, "voters promoted for a witness", vec![step]);
        } else if plan.options.refuse_emptied_nodes {
            self.change(group, led, "steps of replacements", self.replacement(led));
        } else if self.is_healed() && plan.options.standby_after_ms == 0 {
            // Only then is there no pending change that could demote such a node
            // for another reason.
            let is_settled = led.status.commit_index == led.status.last_index;
            let voters = self.gone(led).filter(|m| votes(m) && is_settled);
            let count = led.members.iter().filter(|it| votes(it)).count();
            let voters = Vec::from_iter(voters.map(|it| (led.status.formation, it.node_id, count)));
            self.groups[group].returning.extend(voters);
        }
    }

    /// The next step to replace a lost member.
    fn replacement(&self, led: &ReplicaStatus) -> Vec<Change> {
        let urgency = |it: &&Member| (it.role == MemberRole::Learner, !self.is_witness(it));
        let lost = self.gone(led).max_by_key(urgency);
        let Some(lost) = lost else { return Vec::new() };
        let node_id = lost.node_id;
        let node = &self.nodes[lost.node_id as usize - 1];
        let remove = Change::remove(node_id).of(lost.incarnation);
        let mut others = led.members.iter().filter(|member| member.raft_id != lost.raft_id);
        match others.find(|member| member.node_id == node_id) {
            _ if lost.role == MemberRole::Learner || place_of(lost) == node.place() => vec![remove],
            None => vec![Change::add_voter(node_id, self.address(node.index)), remove],
            Some(new) if new.role == MemberRole::Learner => {
                vec![Change::promote(node_id).of(new.incarnation), remove]
            }
            Some(_) => vec![remove],
        }
    }

    /// Reports what is left to repair, by the operator or by the library.
    pub fn not_repaired(&self) -> Option<String> {
        if let Some(node) = self.nodes.iter().find(|node| !node.serves()) {
            return Some(format!("node {} does not serve", node.index + 1));
        }
        (0..self.groups.len()).find_map(|group| {
            let what = self.needed_repair(group)?;
            Some(format!("group {} {what}", self.groups[group].options.group_id))
        })
    }

    fn needed_repair(&self, group: usize) -> Option<String> {
        if let Some(node) = self.in_other_formation(group) {
            return Some(format!("has another formation on node {}", node + 1));
        }
        let Some(led) = self.led(group) else { return Some("has no leader".to_string()) };
        if let Some(gone) = self.gone(&led).next() {
            return Some(format!("still has the member {} on {}", gone.raft_id, place_of(gone)));
        }
        if let Some(moved) = self.moved_member(&led.members) {
            return Some(format!("still lists node {} at {}", moved.node_id, moved.address));
        }
        if self.full_members(&led).len() == 1
            || self.second_full_voter(&led).is_some()
            || self.is_changing(group)
        {
            return Some("does not get its members".to_string());
        }
        let has_vote = |id| led.members.iter().any(|m| m.node_id == id && votes(m));
        let mut returning = self.groups[group].returning.iter();
        // A joiner may have taken the vote instead.
        let voters = led.members.iter().filter(|it| votes(it)).count();
        let is_taken = |count| self.groups[group].join_voters.is_some() && voters >= count;
        let (_, node_id, _) = returning.find(|(of, id, count)| {
            *of == led.status.formation && !has_vote(*id) && !is_taken(*count)
        })?;
        Some(format!("does not give the emptied node {node_id} its vote again"))
    }
}
