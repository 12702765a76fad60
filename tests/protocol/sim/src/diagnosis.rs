//! Compares the health that nodes report with the ground truth.

use libraft::internals::ids::GroupId;
use libraft::{Code, GroupStatus, Problem, ProblemKind, Role};

use crate::event::{SECOND, Time};
use crate::observation::{Judge, Violation};
use crate::persistent_faults::{FaultSet, PersistentFault};
use crate::truth::place_of;
use crate::witnesses::votes;
use crate::world::World;

/// A failing state machine may have been given this many entries beyond those it applied.
const BATCH_ENTRIES: u64 = 10;

impl World {
    /// A ready node can replace another one, so in every group it must be a member, and its
    /// node's only one.
    pub fn require_honest_health(&self, node: usize) {
        let Some(running) = &self.nodes[node].running else { return };
        let Some(health) = running.node.health().ok().filter(|health| health.ready) else { return };
        let is_healthy = health.healthy;
        self.hub.count("healthy nodes examined");
        let place = running.run.place;
        for group_id in running.groups.keys() {
            let Some(group) = self.group_on(node, *group_id) else { continue };
            let (Ok(status), Ok(members)) = (group.status(), group.members()) else { continue };
            // The health of the node does not cover a group that it is only about to start.
            let has_started = running.stepped.voters(*group_id).is_some();
            let mut own = members.iter().filter(|member| member.node_id == place.node_id);
            let is_member = own.next().is_some_and(|first| place_of(first) == place);
            let has_problem = status.failure.is_some() || is_healthy && status.warning.is_some();
            if has_started && (!is_member || has_problem || status.leader.is_none()) {
                let what = format!("{place} says that it is ready: {status:?}, {members:?}");
                self.hub.break_rule(Violation { rule: "health", what });
            }
        }
    }

    /// If a group has several formations, gives them time to discover each other before the
    /// operator removes all but one.
    pub fn let_formations_meet(&mut self, judge: &mut dyn Judge) {
        if (0..self.groups.len()).any(|group| self.in_other_formation(group).is_some()) {
            self.hub.count("formations that meet");
            self.are_repairs_paused = true;
            self.run_for(4 * self.election_timeout(), judge);
            self.run_until_met(
                &[&|world| world.wrong_view_of_rival()],
                self.now() + 60 * SECOND,
                judge,
            );
            self.are_repairs_paused = false;
        }
    }

    /// Reports a replica that draws the wrong conclusion from another formation of its group.
    fn wrong_view_of_rival(&self) -> Option<String> {
        self.groups.iter().find_map(|plan| {
            let group_id = plan.options.group_id;
            self.holders(group_id).find_map(|(node, _)| {
                let group = self.group_on(node.index, group_id)?;
                let status = group.status().ok()?;
                let members = group.members().ok()?;
                let warns = status.warning.as_ref().is_some_and(|w| w.code == Code::WrongIdentity);
                // A replica that has not received the membership yet cannot name its leader.
                let names_one = |other: GroupStatus| {
                    other.leader.is_some() && other.formation == status.formation
                };
                let mut statuses = (0..self.nodes.len()).flat_map(|n| self.status_on(n, group_id));
                let has_leader =
                    status.leader.is_some() || members.is_empty() && statuses.any(names_one);
                if warns && !has_leader && status.failure.is_none() {
                    return Some(format!(
                        "{} takes its formation for alive: {status:?}",
                        node.place()
                    ));
                }
                if status.role != Role::Leader {
                    return None;
                }
                members.iter().find_map(|member| {
                    let listed = &self.nodes[member.node_id as usize - 1];
                    let other = self.status_on(listed.index, group_id).filter(|other| {
                        !other.formation.is_nil()
                            && other.formation != status.formation
                            && !listed.is_rolled_back
                    })?;
                    let has_founded = other.raft_id <= plan.initial.len() as u64
                        && !plan.recovered.contains(&other.formation);
                    let is_emptied = member.incarnation < listed.incarnation;
                    let what = match other.failure {
                        None if has_founded && is_emptied => "goes on with a second formation",
                        None if other.leader.is_some() && (other.ready || status.ready) => {
                            "hides a split"
                        }
                        _ => return None,
                    };
                    Some(format!(
                        "{}, listed by {}, {what}: {other:?}",
                        listed.place(),
                        node.place()
                    ))
                })
            })
        })
    }

    /// Reports a member that is not healthy, or that does not know how many failures its group
    /// tolerates, although nothing is wrong.
    pub fn not_healthy(&self) -> Option<String> {
        (0..self.groups.len()).find_map(|group| {
            let group_id = self.groups[group].options.group_id;
            let tolerated = (self.voters(group).len().max(1) as u64 - 1) / 2;
            let members = self.members(group_id)?;
            self.nodes.iter().filter(|node| members.contains(&node.place())).find_map(|node| {
                let status = self.status_on(node.index, group_id)?;
                let is_true = status.healthy && status.failures_tolerated == tolerated;
                if is_true {
                    return None;
                }
                let health = node.running.as_ref()?.node.health();
                Some(format!("node {} is not healthy: {health:?}, {status:?}", node.index + 1))
            })
        })
    }

    /// Reports members that misjudge or mishandle faulty members, which they have known
    /// about since `known`.
    pub fn not_diagnosed(&self, faults: &FaultSet, known: Time) -> Option<String> {
        faults.serving().find_map(|(group_id, _)| {
            self.member_nodes(group_id).ok()?.into_iter().find_map(|node| {
                let status = self.status_on(node.index, group_id)?;
                let what = match faults.fault(node.index) {
                    Some(fault) => {
                        self.misreport_of_faulty_node(node.index, &status, fault, (faults, known))
                    }
                    None => self.misreport_of_healthy_node(node.index, &status, faults),
                }?;
                let node = node.index + 1;
                Some(format!("node {node} of group {group_id} {what}: {faults:?}, {status:?}"))
            })
        })
    }

    fn misreport_of_faulty_node(
        &self,
        node: usize,
        status: &GroupStatus,
        fault: PersistentFault,
        (faults, known): (&FaultSet, Time),
    ) -> Option<&'static str> {
        let group = status.group_id as usize - 1;
        let has_no_machine = match fault {
            // A quick state machine applies on the event loop, which is not stuck.
            PersistentFault::StuckMachines => !self.groups[group].shape.quick,
            _ => matches!(fault, PersistentFault::FailedMachines | PersistentFault::Opening),
        };
        let cannot_serve =
            has_no_machine || matches!(fault, PersistentFault::CutOff | PersistentFault::HungDisk);
        let health = self.nodes[node].running.as_ref()?.node.health().ok()?;
        let offered_at = self.hub.core().offered_leadership.get(&(node, status.group_id)).copied();
        let says =
            |text| status.warning.as_ref().is_some_and(|warning| warning.message.contains(text));
        if has_no_machine && offered_at.is_some_and(|at| at > known) && !faults.kills_others {
            Some("is offered the leadership")
        } else if cannot_serve && (status.ready || health.ready || health.problems.is_empty()) {
            Some("says that it is ready")
        } else if fault == PersistentFault::FailedMachines && says("opening") {
            Some("says that its failed state machine is opening")
        } else if fault == PersistentFault::FailedMachines && self.keeps_useless_log(status, faults)
        {
            Some("does not compact the log of its failed state machine")
        } else {
            None
        }
    }

    /// Whether a log is more than twice as long as the options allow, although a healthy majority
    /// has advanced past its start.
    fn keeps_useless_log(&self, status: &GroupStatus, faults: &FaultSet) -> bool {
        let group = status.group_id as usize - 1;
        let failed_at = status.applied_index + BATCH_ENTRIES;
        let voters = self.voters(group);
        let has_state =
            |node: &&usize| !self.nodes[**node].is_witness && faults.fault(**node).is_none();
        faults.serving().any(|serving| serving == (status.group_id, true))
            && voters.iter().filter(has_state).count() > voters.len() / 2
            && self.led(group).is_some_and(|led| led.status.first_index > failed_at)
            && status.commit_index > failed_at + 2 * self.groups[group].options.snapshot_entries
            && status.first_index <= status.applied_index + 1
    }

    fn misreport_of_healthy_node(
        &self,
        node: usize,
        status: &GroupStatus,
        faults: &FaultSet,
    ) -> Option<&'static str> {
        let spare = self.spare_voters(status.group_id, faults);
        let is_voter = self.voters(status.group_id as usize - 1).contains(&node);
        if status.failures_tolerated > spare {
            Some("counts on a voter that stores nothing")
        } else if status.can_stop && is_voter && spare == 0 {
            Some("says that the group goes on without it")
        } else if !status.healthy
            && !faults.has_silent_storages
            && !self.blames_full_disk(node, status, faults)
        {
            Some("says that it is not healthy")
        } else {
            None
        }
    }

    /// Whether the only problem of a replica is that a member, whose disk is indeed full, refuses
    /// its snapshot.
    fn blames_full_disk(&self, node: usize, status: &GroupStatus, faults: &FaultSet) -> bool {
        let health = self.nodes[node].running.as_ref().and_then(|it| it.node.health().ok());
        let mut problems = health.map(|health| health.problems).unwrap_or_default();
        problems.retain(|problem| problem.group_id == Some(status.group_id));
        let is_true = |problem: &Problem| {
            let fault = problem.node_id.and_then(|node_id| faults.fault(node_id as usize - 1));
            problem.kind == ProblemKind::SnapshotRefused && fault == Some(PersistentFault::FullDisk)
        };
        !problems.is_empty() && problems.iter().all(is_true)
    }

    /// How many voters beyond a majority can still store entries.
    fn spare_voters(&self, group_id: GroupId, faults: &FaultSet) -> u64 {
        let voters = self.voters(group_id as usize - 1);
        let stores_nothing = |voter: &&usize| {
            matches!(
                faults.fault(**voter),
                Some(PersistentFault::Dead | PersistentFault::CutOff | PersistentFault::HungDisk)
            )
        };
        let storing = voters.len() - voters.iter().filter(stores_nothing).count();
        storing.saturating_sub(voters.len() / 2 + 1) as u64
    }

    /// The nodes that vote in a group, as its leader reports them.
    pub fn voters(&self, group: usize) -> Vec<usize> {
        let members = self.led(group).map(|led| led.members).unwrap_or_default();
        let voters = members.iter().filter(|member| votes(member));
        voters.map(|member| member.node_id as usize - 1).collect()
    }
}
