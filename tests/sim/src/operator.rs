//! The operator of a group changes its membership, replaces lost members, transfers leadership and requests
//! snapshots.
//!
//! The operator also knows how many more voters the world may destroy: never more than a minority, in any
//! configuration that may be in force.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use libraft::error::Outcome;
use libraft::ids::Term;
use libraft::Change;
use libraft::{Group, Member, MemberRole, Role};

use crate::event::{Event, MS};
use crate::heal::SETTLED_AFTER;
use crate::hub::Life;
use crate::machine::lock;
use crate::network::address;
use crate::observation::Place;
use crate::settings::Fault;
use crate::world::World;

/// What the operator remembers of a change that it has requested.
#[derive(Clone, Default)]
pub struct Operator {
    state: Arc<Mutex<State>>,
}

impl Operator {
    /// Whether a change was requested that has not completed.
    pub fn is_waiting(&self) -> bool {
        lock(&self.state).asked.is_some()
    }
}

#[derive(Default)]
struct State {
    /// The life in which a change was requested that has not completed, and the leader's term at that time.
    asked: Option<(Life, Term)>,
    /// A change of this term may still come into force.
    unsettled: Term,
    /// Members whose node had lost an earlier directory.
    taken_back: BTreeSet<Place>,
}

/// A group's leader, and the members that it reports.
pub struct Led {
    life: Life,
    pub group: Group,
    term: Term,
    pub members: Vec<Member>,
}

impl World {
    /// The operator of a group checks whether there is something to do.
    pub fn operate(&mut self, group: usize) {
        let least = if self.healing { 200 } else { 300 };
        let delay = self.random.between(least, 2_500) * MS;
        self.hub.core().after(delay, Event::Operator { group });
        self.give_up_on_lost_change(group);
        // Once the node has its state again, members may change.
        self.not_recovered();
        if self.groups[group].operator.is_waiting() {
            return;
        }
        let Some(led) = self.led(group) else { return };
        if !self.groups[group].options.refuse_emptied_nodes {
            self.count_taken_back(group, &led);
            if led.members.iter().any(|member| self.lost.contains(&place_of(member))) {
                // The library replaces it.
                return;
            }
        }
        if let Some(steps) = self.replacement(&led) {
            return self.change(group, &led, "replace", steps);
        }
        let is_gone = |member: &Member| self.is_gone(&place_of(member));
        if self.healing || led.members.iter().any(is_gone) {
            return;
        }
        match self.random.below(4) {
            0 if self.has(Fault::Transfer) => self.transfer(group, &led),
            1 if self.has(Fault::Snapshot) => self.take_snapshot(group),
            _ if self.has(Fault::Membership) => {
                let (what, steps) = match self.groups[group].one_voter {
                    true => self.drawn_change_of_learners(&led),
                    false => self.drawn_change(&led, self.groups[group].voters_min),
                };
                if !steps.is_empty() {
                    self.send_one_away(&led);
                    self.change(group, &led, what, steps);
                }
            }
            _ => {}
        }
    }

    /// Counts the nodes that lost their directory, and vote again without the operator's help.
    fn count_taken_back(&self, group: usize, led: &Led) {
        let mut state = lock(&self.groups[group].operator.state);
        for member in led.members.iter().filter(|member| member.role == MemberRole::Voter) {
            let place = place_of(member);
            let was_lost = self.lost.iter().any(|lost| lost.node_id == place.node_id);
            if was_lost && !self.lost.contains(&place) && state.taken_back.insert(place) {
                self.hub.count("nodes taken back");
            }
        }
    }

    /// Sometimes stops another member during a membership change, so that it learns of the change only
    /// afterwards.
    fn send_one_away(&mut self, led: &Led) {
        let can_be = self.has(Fault::Kill) && self.now() >= self.frozen_until;
        if !can_be || !self.random.once_in(4) {
            return;
        }
        let others =
            led.members.iter().filter(|member| member.node_id as usize != led.life.node + 1);
        let others: Vec<usize> = others.map(|member| member.node_id as usize - 1).collect();
        if let Some(away) = self.random.pick(&others).copied() {
            self.hub.count("members away while the membership changed");
            let lasts = self.random.between(100, 5_000) * MS;
            self.down(away, false, lasts);
        }
    }

    fn give_up_on_lost_change(&self, group: usize) {
        let mut state = lock(&self.groups[group].operator.state);
        let over = state.asked.take_if(|(life, _)| life.is_over());
        if let Some((_, term)) = over {
            state.unsettled = state.unsettled.max(term);
        }
    }

    /// The leader of a group, if it is running. If several nodes believe that they lead, the one with the
    /// highest term counts.
    pub fn led(&self, group: usize) -> Option<Led> {
        let group_id = self.groups[group].options.group_id;
        let serving = self.nodes.iter().filter(|node| node.serves());
        let led = serving.filter_map(|node| {
            let life = node.life()?.clone();
            let running = self.caller.running(life.id, group_id)?;
            let status = running.group.status().ok()?;
            let members = running.group.members().ok()?;
            let (group, term) = (running.group, status.term);
            (status.role == Role::Leader).then_some(Led { life, group, term, members })
        });
        led.max_by_key(|led| led.term)
    }

    /// The next step to replace a lost member; `None` if none is lost.
    fn replacement(&self, led: &Led) -> Option<Vec<Change>> {
        let lost = led.members.iter().find(|member| self.lost.contains(&place_of(member)))?;
        let node_id = lost.node_id;
        let node = &self.nodes[node_id as usize - 1];
        let fresh = node.place();
        if self.lost.contains(&fresh) {
            return Some(Vec::new());
        }
        let present = led.members.iter().find(|member| place_of(member) == fresh);
        let replicas = led.members.iter().filter(|member| member.node_id == node_id).count();
        let remove = Change::remove(node_id).of(lost.incarnation);
        Some(match present.map(|member| member.role) {
            _ if lost.role == MemberRole::Learner => vec![remove],
            // The replacement was lost as well. A node can have two replicas at most.
            None if replicas > 1 => vec![remove],
            None => vec![Change::add_learner(node_id, address(node.index))],
            Some(MemberRole::Learner) => vec![Change::promote(node_id), remove],
            Some(_) => vec![remove],
        })
    }

    fn drawn_change(&mut self, led: &Led, least: usize) -> (&'static str, Vec<Change>) {
        let of_role = |role| led.members.iter().filter(move |member| member.role == role);
        let voters: Vec<u64> = of_role(MemberRole::Voter).map(|member| member.node_id).collect();
        let learners: Vec<u64> =
            of_role(MemberRole::Learner).map(|member| member.node_id).collect();
        let is_member = |node: u64| led.members.iter().any(|member| member.node_id == node);
        // A node whose directory will be emptied soon is not added.
        let is_well = |node: &u64| !self.lost.contains(&self.nodes[*node as usize - 1].place());
        let others: Vec<u64> = (1..=self.nodes.len() as u64)
            .filter(|node| !is_member(*node) && is_well(node))
            .collect();
        let random = &mut self.random;
        let voter = random.pick(&voters).copied();
        let learner = random.pick(&learners).copied();
        let other = random.pick(&others).copied();
        let add = |node_id: u64| address(node_id as usize - 1);
        match (random.below(7), voter, learner, other) {
            (0, _, Some(node_id), _) => ("promote", vec![Change::promote(node_id)]),
            (1, _, _, Some(node_id)) => {
                ("add learner", vec![Change::add_learner(node_id, add(node_id))])
            }
            (2, _, _, Some(node_id)) => {
                ("add voter", vec![Change::add_voter(node_id, add(node_id))])
            }
            (3, Some(node_id), _, _) if voters.len() > least => {
                ("demote", vec![Change::demote(node_id)])
            }
            (4, Some(node_id), _, _) if voters.len() > least + 1 => {
                ("remove", vec![Change::remove(node_id)])
            }
            (5, Some(old), Some(new), _) => {
                ("exchange", vec![Change::promote(new), Change::demote(old)])
            }
            (6, _, Some(node_id), _) => ("remove learner", vec![Change::remove(node_id)]),
            (_, Some(node_id), _, _) => {
                ("set address", vec![Change::set_address(node_id, add(node_id))])
            }
            _ => ("", Vec::new()),
        }
    }

    /// A change for a group with one voter.
    fn drawn_change_of_learners(&mut self, led: &Led) -> (&'static str, Vec<Change>) {
        let node_id = 1 + self.random.below(self.nodes.len() as u64);
        match led.members.iter().find(|member| member.node_id == node_id).map(|found| found.role) {
            None if self.lost.contains(&self.nodes[node_id as usize - 1].place()) => {
                ("", Vec::new())
            }
            None => {
                let address = address(node_id as usize - 1);
                ("add learner", vec![Change::add_learner(node_id, address)])
            }
            Some(MemberRole::Learner) if self.random.once_in(4) => {
                ("remove learner", vec![Change::remove(node_id)])
            }
            Some(_) => ("", Vec::new()),
        }
    }

    pub fn change(&mut self, group: usize, led: &Led, what: &'static str, steps: Vec<Change>) {
        if steps.is_empty() {
            return;
        }
        let plan = &self.groups[group];
        self.hub.note(|| format!("operator of group {}: {steps:?}", plan.options.group_id));
        let (operator, hub, term) = (plan.operator.clone(), self.hub.clone(), led.term);
        lock(&operator.state).asked = Some((led.life.clone(), term));
        let life = led.life.clone();
        let done = Box::new(move |result: &libraft::Result<_>| {
            if life.is_over() {
                return;
            }
            hub.note(|| match result {
                Ok(_) => format!("{what}: done"),
                Err(error) => format!("{what}: {error}"),
            });
            let mut state = lock(&operator.state);
            state.asked = None;
            match result {
                Ok(_) => hub.core().counters.count(counted(what)),
                Err(error) if error.outcome == Outcome::Unknown => {
                    state.unsettled = state.unsettled.max(term);
                }
                Err(_) => {}
            }
        });
        let group_id = plan.options.group_id;
        let make = |group: &Group, completer| group.change_membership(steps, completer);
        self.caller.other(&led.life, group_id, what, make, done);
    }

    fn transfer(&mut self, group: usize, led: &Led) {
        let Some(member) = self.random.pick(&led.members) else { return };
        let (to, hub) = (member.node_id, self.hub.clone());
        let done = Box::new(move |result: &libraft::Result<_>| {
            if result.is_ok() {
                hub.count("transfers");
            }
        });
        let group_id = self.groups[group].options.group_id;
        let make = |group: &Group, completer| group.transfer_leadership(to, completer);
        debug_assert_eq!(led.group.group_id(), group_id);
        self.caller.other(&led.life, group_id, "transfer", make, done);
    }

    fn take_snapshot(&mut self, group: usize) {
        let at = self.random.below(self.nodes.len() as u64) as usize;
        let node = &self.nodes[at];
        let Some(life) = node.life().filter(|_| node.serves()).cloned() else { return };
        let hub = self.hub.clone();
        let done = Box::new(move |result: &libraft::Result<_>| {
            if result.is_ok() {
                hub.count("snapshots on demand");
            }
        });
        let group_id = self.groups[group].options.group_id;
        let make = |group: &Group, completer| group.take_snapshot(completer);
        self.caller.other(&life, group_id, "snapshot", make, done);
    }

    /// Whether the world may destroy a node's directory without losing any group.
    pub fn can_lose(&self, node: usize) -> bool {
        let now = self.now();
        let place = self.nodes[node].place();
        if now < self.frozen_until || self.lost.contains(&place) {
            return false;
        }
        let created = self.groups.iter().filter(|plan| plan.created_at <= now);
        created.into_iter().all(|plan| {
            let group_id = plan.options.group_id;
            let applied_term = self.caller.applied_term(group_id);
            let state = lock(&plan.operator.state);
            if applied_term == 0 || state.asked.is_some() || applied_term <= state.unsettled {
                return false;
            }
            let views = self.nodes.iter().filter_map(|node| node.views.get(&group_id));
            let former = self.nodes.iter().filter_map(|node| node.former_views.get(&group_id));
            let former = former.filter(|(replaced_at, _)| now < replaced_at + SETTLED_AFTER);
            let views = views.chain(former.map(|(_, view)| view));
            views.flatten().all(|half| self.survives(half, place))
        })
    }

    fn survives(&self, voters: &[Place], place: Place) -> bool {
        let gone = voters.iter().filter(|voter| **voter == place || self.is_gone(voter));
        !voters.contains(&place) || gone.count() <= (voters.len() - 1) / 2
    }

    /// Whether a place is lost, or is damaged and may turn out to be lost, or needs its state from another member.
    fn is_gone(&self, place: &Place) -> bool {
        let node = &self.nodes[place.node_id as usize - 1];
        let may_lack_state = node.damaged || node.lost_objects.is_some();
        self.lost.contains(place) || may_lack_state && node.place() == *place
    }
}

fn place_of(member: &Member) -> Place {
    Place { node_id: member.node_id, incarnation: member.incarnation }
}

fn counted(what: &str) -> &'static str {
    match what {
        "promote" => "learners promoted",
        "replace" => "steps of replacements",
        "exchange" => "voters exchanged",
        "add voter" => "voters added",
        "add learner" => "learners added",
        "demote" => "voters demoted",
        "remove" | "remove learner" => "members removed",
        _ => "addresses set",
    }
}
