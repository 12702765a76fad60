//! The ground truth that no node can know: which members are permanently lost, and whether a group
//! can make progress without them.
//!
//! The safety checks never consult it. It decides only how much the faults destroy, and whether a
//! group must make progress by itself or may be recovered.

use libraft::internals::error::Code;
use libraft::internals::ids::{GroupId, Index, RaftId, Uuid};
use libraft::machine::MachineKind;
use libraft::{GroupStatus, Member, Role};

use crate::catalog::CATALOG;
use crate::node::Node;
use crate::observation::Place;
use crate::operator::is_poison;
use crate::world::World;

/// What a replica last reported about its group.
#[derive(Clone, Debug)]
pub struct View {
    pub formation: Uuid,
    pub raft_id: RaftId,
    pub commit: Index,
    /// The incoming and the outgoing half. Both are empty until a new member has
    /// its first snapshot.
    pub voters: [Vec<(RaftId, Place)>; 2],
    /// The replica has applied something. Until then, a crash may take its first snapshot.
    pub has_applied: bool,
    /// The survivors that the source of a recovery waits for, until it has committed as leader.
    /// A power cut before then can make it wait again.
    pub awaited: Vec<Place>,
    /// The replica has met another formation and stopped permanently.
    pub has_stopped: bool,
    /// The replica has reported that it lacks its state, and has received none since.
    lacks_state: bool,
}

impl View {
    pub fn new(formation: Uuid, raft_id: RaftId) -> View {
        let (voters, awaited) = Default::default();
        View {
            formation,
            raft_id,
            commit: 0,
            voters,
            has_applied: false,
            awaited,
            has_stopped: false,
            lacks_state: false,
        }
    }

    pub fn has_voters(&self) -> bool {
        !self.voters[0].is_empty()
    }

    pub fn has_voter(&self, place: Place) -> bool {
        self.voters.iter().flatten().any(|(_, voter)| *voter == place)
    }

    pub fn has_lone_voter(&self, place: Place) -> bool {
        self.voters.iter().any(|half| matches!(half[..], [(_, voter)] if voter == place))
    }

    fn has_majority(&self, counts: impl Fn(RaftId, Place) -> bool) -> bool {
        self.voters.iter().filter(|half| !half.is_empty()).all(|half| {
            half.iter().filter(|(raft_id, place)| counts(*raft_id, *place)).count() > half.len() / 2
        })
    }
}

pub fn place_of(member: &Member) -> Place {
    Place { node_id: member.node_id, incarnation: member.incarnation }
}

impl World {
    /// Records a replica's reported status.
    pub fn update_view(&mut self, node: usize, status: &GroupStatus, voters: &[Vec<RaftId>; 2]) {
        let GroupStatus { group_id, formation, raft_id, commit_index, .. } = *status;
        if formation.is_nil() {
            if status.role == Role::Forming {
                self.nodes[node].views.remove(&group_id);
            }
            return;
        }
        let plan = &mut self.groups[group_id as usize - 1];
        if !plan.formations.contains(&formation) {
            if std::mem::take(&mut plan.forms_by_mistake) {
                plan.formations.insert(0, formation);
                plan.without_list.extend(&plan.initial);
            } else {
                plan.formations.push(formation);
            }
            plan.may_form = false;
        }
        let ids = |half: &Vec<(RaftId, Place)>| half.iter().map(|(id, _)| *id).collect::<Vec<_>>();
        let known = self.nodes[node].views.get(&group_id);
        // A replica that is stopping reports no voters. The last known ones still count.
        let is_same = known.is_some_and(|view| {
            voters[0].is_empty() || view.voters.iter().map(ids).eq(voters.iter().cloned())
        });
        let members = match self.group_on(node, group_id) {
            Some(group) if !is_same => group.members().ok(),
            _ => None,
        };
        let place = self.nodes[node].place();
        let known = &mut self.nodes[node];
        let raft_id = RaftId::new(raft_id);
        let view = known.views.entry(group_id).or_insert(View::new(formation, raft_id));
        view.formation = formation;
        view.raft_id = raft_id;
        if status.role == Role::Leader && commit_index > view.commit {
            view.awaited.clear();
        }
        view.commit = if status.first_index > 0 { commit_index } else { view.commit };
        view.has_applied |= status.applied_index > 0;
        let mut problems = status.warning.iter().chain(&status.failure);
        if problems.any(|problem| matches!(problem.code, Code::RestoreFailed | Code::Corrupted)) {
            view.lacks_state = true;
        } else if status.first_index > 0 && status.applied_index + 1 >= status.first_index {
            view.lacks_state = false;
        }
        if let Some(members) = members {
            let voter = |id: &RaftId| {
                members.iter().find(|member| member.raft_id == id.raw()).map(|m| (*id, place_of(m)))
            };
            view.voters = voters.each_ref().map(|half| half.iter().filter_map(voter).collect());
            known.has_voted_alone |= view.has_lone_voter(place);
        }
    }

    /// The nodes that hold a group in a directory that is not lost.
    pub fn holders(&self, group_id: GroupId) -> impl Iterator<Item = (&Node, &View)> {
        let nodes = self.nodes.iter().filter(|node| !self.lost.contains(&node.place()));
        nodes.filter_map(move |node| Some((node, node.views.get(&group_id)?)))
    }

    /// The formation that the operator keeps: the newest remaining one.
    pub fn kept_formation(&self, group: usize) -> Option<Uuid> {
        let plan = &self.groups[group];
        let is_held = |formation: &&Uuid| {
            self.holders(plan.options.group_id).any(|(_, view)| view.formation == **formation)
        };
        plan.formations.iter().rfind(is_held).copied()
    }

    /// Whether a member of a formation has lost its persistent state.
    pub fn is_gone(&self, formation: Uuid, raft_id: RaftId, place: Place) -> bool {
        self.nodes[place.node_id as usize - 1].place() != place
            || self.lost.contains(&place)
            || self.forgotten.contains(&(formation, raft_id))
    }

    /// Whether every group keeps a majority with its log and state if this node loses its own.
    pub fn can_lose(&self, node: usize) -> bool {
        // Of a catalog's groups, most have been refused or deleted.
        let exists = |at: &usize| {
            if self.ledger.is_some() && *at > 0 {
                self.kept_formation(*at).is_some()
            } else {
                self.groups[*at].created_at <= self.now()
            }
        };
        let mut created = (0..self.groups.len()).filter(exists);
        !self.lost.contains(&self.nodes[node].place())
            && created.all(|group| self.can_lose_replica(group, node))
    }

    /// The same for one group.
    pub fn can_lose_replica(&self, group: usize, node: usize) -> bool {
        let place = self.nodes[node].place();
        let kept = self.kept_formation(group);
        let views = self.holders(self.groups[group].options.group_id).map(|(_, view)| view);
        let mut views = views.filter(|view| Some(view.formation) == kept);
        let stays = |view: &View, raft_id, voter: Place| {
            let node = &self.nodes[voter.node_id as usize - 1];
            let may_be_lost = voter == place || node.damaged || node.lost_state.is_some();
            !may_be_lost && !self.is_gone(view.formation, raft_id, voter)
        };
        // No operator forms a catalog again, so it must have formed on all initial members.
        let has_formed = |other: &usize| self.nodes[*other].views.contains_key(&CATALOG);
        if self.ledger.is_some() && !self.groups[0].initial.iter().all(has_formed) {
            return false;
        }
        kept.is_some() && views.all(|view| view.has_majority(|id, voter| stays(view, id, voter)))
    }

    /// Whether a group cannot make progress by itself. The remaining voters may need a majority of
    /// an older configuration until they learn of the newest one.
    pub fn has_lost_majority(&self, group: usize) -> bool {
        let plan = &self.groups[group];
        let kept = self.kept_formation(group);
        let holders = || {
            let holders = self.holders(plan.options.group_id);
            holders.filter(|(_, view)| Some(view.formation) == kept && view.has_voters())
        };
        let Some((_, newest)) = holders().max_by_key(|(_, view)| view.commit) else {
            return !plan.may_form || plan.has_lost_founder;
        };
        let lacks_majority = |view: &View| {
            !view.has_majority(|raft_id, place| !self.is_gone(view.formation, raft_id, place))
        };
        lacks_majority(newest)
            || newest.awaited.iter().any(|place| self.lost.contains(place))
            || holders().any(|(node, view)| newest.has_voter(node.place()) && lacks_majority(view))
    }

    /// The replica of the kept formation with the highest commit index.
    pub fn newest(&self, group: usize) -> Option<(GroupStatus, &View)> {
        let group_id = self.groups[group].options.group_id;
        let kept = self.kept_formation(group);
        let holders = self.holders(group_id).filter(|(_, view)| Some(view.formation) == kept);
        let (node, view) = holders.max_by_key(|(_, view)| view.commit)?;
        Some((self.status_on(node.index, group_id)?, view))
    }

    /// Whether the log of a node ends before that of `source` begins.
    pub fn needs_snapshot_of(&self, node: usize, source: &GroupStatus) -> bool {
        let status = self.status_on(node, source.group_id).filter(|status| status.first_index > 0);
        status.is_some_and(|status| status.last_index + 1 < source.first_index)
    }

    /// Whether no majority can store another entry, because the remaining voters need a snapshot of
    /// an on-disk state machine that has failed. Not even `skip` can be committed then.
    pub fn awaits_failed_machine(&self, group: usize) -> bool {
        let Some((source, view)) = self.newest(group) else { return false };
        let stores = |raft_id, place: Place| {
            !self.is_gone(view.formation, raft_id, place)
                && !self.needs_snapshot_of(place.node_id as usize - 1, &source)
        };
        self.groups[group].shape.kind == MachineKind::OnDisk
            && source.failure.as_ref().is_some_and(is_poison)
            && !view.has_majority(stores)
    }

    /// Whether the faults have left no member of a group with a state that the
    /// newest log continues.
    pub fn has_lost_state(&self, group: usize) -> bool {
        let group_id = self.groups[group].options.group_id;
        let kept = self.kept_formation(group);
        let members = self.members(group_id);
        let newest = self.newest(group);
        let mut holders = self.holders(group_id).filter(|(node, view)| {
            let is_member = members.as_ref().is_none_or(|members| members.contains(&node.place()));
            Some(view.formation) == kept && view.has_voters() && is_member
        });
        let is_too_old = |node: &Node| {
            newest.as_ref().is_some_and(|(source, _)| self.needs_snapshot_of(node.index, source))
        };
        // What one server and the witnesses have is safe from the loss of one disk, but not of two.
        let is_lost =
            |(id, place): &&(RaftId, Place)| kept.is_some_and(|it| self.is_gone(it, *id, *place));
        let lost = newest.iter().flat_map(|(_, view)| &view.voters[0]).filter(is_lost).count();
        let has_witness = self.nodes.iter().any(|node| node.is_witness);
        (self.destroys_states || has_witness && lost > 1)
            && kept.is_some()
            && holders.all(|(node, view)| view.lacks_state || node.is_witness || is_too_old(node))
    }
}
