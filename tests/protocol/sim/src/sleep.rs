//! Requirements for groups that sleep. No client makes a call, which would wake them and hide a
//! defect.

use libraft::Role;
use libraft::internals::ids::{GroupId, NodeId};

use crate::event::{Event, MS, SECOND, Time};
use crate::heal::SETTLED_AFTER;
use crate::network::Link;
use crate::node::Running;
use crate::observation::{Judge, Violation};
use crate::world::World;

/// An election with a few split votes ends within this many election timeouts.
const ELECTS_WITHIN_ELECTIONS: u64 = 10;

/// A sleeping group with at least three voters.
struct Sleeper {
    group: usize,
    group_id: GroupId,
    leader: usize,
    /// The other voters.
    followers: Vec<usize>,
}

impl World {
    /// Every group must fall asleep. One of them then meets a fault, and all must sleep again.
    pub fn disturb_sleepers(&mut self, judge: &mut dyn Judge) {
        // A client keeps its connections, and closes them in a later turn of its node.
        self.caller.close_clients();
        self.run_for(SECOND, judge);
        // An earlier stall would delay the votes.
        let drained_at = self.hub.core().last_arrival();
        self.run_for(drained_at.saturating_sub(self.now()), judge);
        self.wait_until_equal(judge);
        self.wait_for(&|world| world.not_asleep().or(world.needless_connection()), judge);
        let group = self.random.below(self.groups.len() as u64) as usize;
        let Some(sleeper) = self.sleeper(group) else { return };
        if self.is_broken() {
            return;
        }
        match self.random.below(6) {
            _ if self.groups[group].shape.has_alarm && self.random.once_in(2) => {
                self.wake_sleeper(group, sleeper.leader, judge);
            }
            0 => self.kill_sleeping_leader(&sleeper, judge),
            1 => self.pause_sleeping_leader(&sleeper, judge),
            2 => self.stop_sleeping_leader(&sleeper, judge),
            3 => self.disconnect_sleeping_leader(&sleeper, judge),
            4 => self.cut_link_of_sleeping_leader(&sleeper, judge),
            _ => self.wake_follower(&sleeper, judge),
        }
        self.wait_until_equal(judge);
        self.wait_for(&|world| world.not_asleep(), judge);
    }

    fn sleeper(&self, group: usize) -> Option<Sleeper> {
        let leader = self.led(group)?.status.leader?.node_id as usize - 1;
        let mut followers = self.voters(group);
        followers.retain(|node| *node != leader);
        let group_id = self.groups[group].options.group_id;
        (followers.len() >= 2).then_some(Sleeper { group, group_id, leader, followers })
    }

    /// Reports a connection between two nodes of which neither lists the other.
    fn needless_connection(&self) -> Option<String> {
        let core = self.hub.core();
        let nodes = self.nodes.len();
        let lists = |from: usize, to: usize| core.net.hosts[from].lists(core.net.hosts[to].node_id);
        let mut pairs = (0..nodes * nodes).map(|at| (at / nodes, at % nodes));
        let (from, to) = pairs.find(|&(from, to)| {
            !lists(from, to) && !lists(to, from) && !core.dialed_by(from, to).is_empty()
        })?;
        Some(format!("node {} stays connected to node {} without need", from + 1, to + 1))
    }

    /// Whether an emptied founder, which is no member any more, keeps asking to form the group.
    fn is_kept_awake(&self, group_id: GroupId) -> bool {
        let forms =
            |node| self.status_on(node, group_id).is_some_and(|it| it.role == Role::Forming);
        (0..self.nodes.len()).any(forms)
    }

    fn not_asleep(&self) -> Option<String> {
        self.groups.iter().find_map(|plan| self.awake_member(plan.options.group_id))
    }

    /// Reports a running member that is awake.
    pub fn awake_member(&self, group_id: GroupId) -> Option<String> {
        let members = match self.member_nodes(group_id) {
            _ if self.is_kept_awake(group_id) => return None,
            Ok(members) => members,
            Err(what) => return Some(what),
        };
        let is_awake = |it: &Running| !it.stepped.is_asleep(group_id);
        let awake = members.into_iter().find(|node| node.running.as_ref().is_some_and(is_awake))?;
        Some(format!("group {group_id} does not sleep on node {}", awake.index + 1))
    }

    /// The host closes the connections at once, and refuses new ones. No follower may wait for its
    /// election timeout.
    fn kill_sleeping_leader(&mut self, sleeper: &Sleeper, judge: &mut dyn Judge) {
        self.hub.count("leaders killed in their sleep");
        for follower in &sleeper.followers {
            let mut core = self.hub.core();
            for connection in core.connections_between(sleeper.leader, *follower) {
                core.close(connection, MS);
            }
        }
        self.crash(sleeper.leader, false, 3600 * SECOND);
        let within = self.election_timeout() / 2;
        self.require_within(within, &|world| world.lacks_successor(sleeper), judge);
        // A standby learner would have to replace the voter first.
        if self.groups[sleeper.group].options.standby_after_ms == 0 {
            let awake = |world: &mut World| world.awake_member(sleeper.group_id);
            self.wait_for(&awake, judge);
        }
        self.hub.core().after(0, Event::Open { node: sleeper.leader });
    }

    /// The connections stay open. The followers must time out as early as if they had been awake.
    fn pause_sleeping_leader(&mut self, sleeper: &Sleeper, judge: &mut dyn Judge) {
        self.hub.count("leaders paused in their sleep");
        let election = self.election_timeout();
        let tick = self.nodes[0].options.tick_ms * MS;
        let lasts = (ELECTS_WITHIN_ELECTIONS + 3) * election;
        let resumes_at = self.now() + lasts;
        self.pause(sleeper.leader, lasts);
        let trusts = |world: &World| {
            let leader = Some(sleeper.leader as NodeId + 1);
            let node = world.leaders_known(sleeper).position(|known| known == leader)?;
            Some(format!("node {} trusts a silent leader", sleeper.followers[node] + 1))
        };
        self.require_within(2 * election + 2 * tick, &trusts, judge);
        let within = ELECTS_WITHIN_ELECTIONS * election;
        self.require_within(within, &|world| world.lacks_successor(sleeper), judge);
        // Its peers have dropped its connections meanwhile.
        self.run_for(resumes_at.saturating_sub(self.now()) + SETTLED_AFTER, judge);
    }

    /// The leader's node stays alive.
    fn stop_sleeping_leader(&mut self, sleeper: &Sleeper, judge: &mut dyn Judge) {
        self.hub.count("leaders stopped in their sleep");
        let within = ELECTS_WITHIN_ELECTIONS * self.election_timeout();
        self.stop_group(sleeper.leader, sleeper.group_id, within);
        self.require_within(within, &|world| world.lacks_successor(sleeper), judge);
        self.run_for(within + SECOND, judge);
    }

    /// Only the leader's connections break. If the followers closed theirs in return, two nodes
    /// could keep disconnecting each other.
    fn disconnect_sleeping_leader(&mut self, sleeper: &Sleeper, judge: &mut dyn Judge) {
        self.hub.count("leaders disconnected in their sleep");
        let mut kept = Vec::new();
        for follower in sleeper.followers.iter().copied() {
            let mut core = self.hub.core();
            kept.extend(core.dialed_by(follower, sleeper.leader).last().map(|it| (follower, *it)));
            for connection in core.dialed_by(sleeper.leader, follower) {
                core.close(connection, MS);
            }
        }
        self.run_for(SECOND, judge);
        for (follower, connection) in kept {
            if !self.hub.core().is_held_by_dialer(connection) {
                let what = format!("node {} has closed a connection that worked", follower + 1);
                self.hub.break_rule(Violation { rule: "sleep", what });
            }
        }
    }

    /// The link to one follower silently drops everything. A full voter that reaches both leads.
    fn cut_link_of_sleeping_leader(&mut self, sleeper: &Sleeper, judge: &mut dyn Judge) {
        self.hub.count("leaders cut off from a follower in their sleep");
        let within = 5 * self.election_timeout();
        let victim = sleeper.followers[0];
        let until = self.now() + within;
        for (from, to) in [(sleeper.leader, victim), (victim, sleeper.leader)] {
            *self.hub.core().net.link(from, to) = Link { blocked: true, until, ..Link::default() };
        }
        let lacks_leader = |world: &World| {
            let known = world.leaders_known(sleeper).next().flatten();
            let is_served = known.is_some_and(|leader| leader != sleeper.leader as NodeId + 1);
            (!is_served).then(|| format!("node {} follows no leader that it reaches", victim + 1))
        };
        if sleeper.followers[1..].iter().all(|other| self.nodes[*other].is_witness) {
            self.run_for(within, judge);
        } else {
            self.require_within(within, &lacks_leader, judge);
        }
        let mut core = self.hub.core();
        for connection in core.connections_between(sleeper.leader, victim) {
            core.close(connection, MS);
        }
        core.net.heal(until);
        drop(core);
        self.run_for(SETTLED_AFTER, judge);
    }

    /// A follower that wakes by itself must not lose its leader.
    fn wake_follower(&mut self, sleeper: &Sleeper, judge: &mut dyn Judge) {
        self.hub.count("followers woken");
        self.take_snapshot(sleeper.group, sleeper.followers[0]);
        let until = self.now() + 3 * self.election_timeout();
        while self.now() < until && !self.is_broken() {
            self.drive(1, judge);
            let is_led = |node: usize| {
                self.status_on(node, sleeper.group_id)
                    .is_some_and(|it| it.role != Role::PreCandidate)
            };
            if !is_led(sleeper.followers[0]) {
                let group_id = sleeper.group_id;
                let node = sleeper.followers[0] + 1;
                let what = format!("node {node} has lost the leader of group {group_id}");
                self.hub.break_rule(Violation { rule: "sleep", what });
            }
        }
    }

    fn leaders_known<'a>(
        &'a self,
        sleeper: &'a Sleeper,
    ) -> impl Iterator<Item = Option<NodeId>> + 'a {
        let known = |node: &usize| Some(self.status_on(*node, sleeper.group_id)?.leader?.node_id);
        sleeper.followers.iter().map(known)
    }

    fn lacks_successor(&self, sleeper: &Sleeper) -> Option<String> {
        let is_new = |leader: NodeId| leader != sleeper.leader as NodeId + 1;
        let has_one = self.leaders_known(sleeper).flatten().any(is_new);
        (!has_one).then(|| format!("group {} has no new leader", sleeper.group_id))
    }

    /// Checks a condition after every event.
    pub fn require_within(
        &mut self,
        within: Time,
        missing: &dyn Fn(&World) -> Option<String>,
        judge: &mut dyn Judge,
    ) {
        let until = self.now() + within;
        while let Some(what) = missing(self) {
            if self.is_broken() {
                return;
            }
            if self.now() > until {
                let what = format!("after {} ms: {what}", within / MS);
                return self.hub.break_rule(Violation { rule: "sleep", what });
            }
            self.drive(1, judge);
        }
    }
}
