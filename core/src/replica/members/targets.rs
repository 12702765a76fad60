//! Which members a requested change means while it waits.
//!
//! A caller names nodes, but the steps of a configuration entry name members. A node becomes
//! another member whenever it is emptied (`returning.rs`), also while a change waits for hours. So
//! the steps follow their nodes until they are proposed, unless the caller has named an
//! incarnation. That stands for a data directory, which becomes another member whenever it forgets
//! the group (`tombstone.rs`).

use super::roster::Roster;
use crate::replica::data::membership::{ConfiguredRole, Member, Membership};
use crate::types::change::{Change, ChangeKind};

/// The steps of a request that mean a node, whichever member that is.
#[derive(Default)]
pub struct Targets {
    nodes: Vec<Change>,
    directories: Vec<Directory>,
}

/// A removal, demotion or new address whose incarnation the caller has named.
struct Directory {
    requested: Change,
    /// It is a removal, and the same change adds or promotes its node.
    is_kept: bool,
    /// The steps that stand for it at present.
    steps: Vec<Change>,
}

impl Targets {
    /// `requested` are the steps before their members are named. A node that is added has always
    /// told its incarnation, so that is not the caller's choice.
    pub fn of(requested: &[Change]) -> Targets {
        let of_node = |node_id| requested.iter().filter(move |step| step.node_id == node_id);
        let keeps = |node_id| of_node(node_id).any(|it| it.kind.keeps_member());
        let is_unnamed = |step: &Change| {
            requested.iter().filter(|it| is_step_of(step, it)).all(|it| it.incarnation.is_nil())
        };
        let means_node = |step: &&Change| match step.kind {
            ChangeKind::AddVoter => true,
            ChangeKind::AddLearner => false,
            ChangeKind::Remove => step.incarnation.is_nil() && !keeps(step.node_id),
            ChangeKind::Promote | ChangeKind::Demote | ChangeKind::SetAddress => is_unnamed(step),
        };
        let is_named = |it: &&Change| !it.kind.keeps_member() && !it.incarnation.is_nil();
        let directory = |step: &Change| Directory {
            requested: step.clone(),
            is_kept: step.kind == ChangeKind::Remove && keeps(step.node_id),
            steps: vec![step.clone()],
        };
        Targets {
            nodes: requested.iter().filter(means_node).cloned().collect(),
            directories: requested.iter().filter(is_named).map(directory).collect(),
        }
    }

    /// A node moves with all its members, and leaves with all if another one replaces it. On its
    /// own, the removal of a node with two members is ambiguous: the caller may mean only the
    /// earlier one.
    pub fn name_whole_nodes(&self, membership: &Membership, steps: &mut Vec<Change>) {
        let replaces = steps.iter().any(|step| step.kind == ChangeKind::AddVoter);
        for target in &self.nodes {
            if target.kind == ChangeKind::SetAddress
                || target.kind == ChangeKind::Remove && replaces
            {
                self.name_all_members(membership, target, steps);
            }
        }
    }

    /// Whether a step fits any member of its node, so that the node's return need not wait for it.
    pub fn allows_return(&self, step: &Change) -> bool {
        matches!(step.kind, ChangeKind::Remove | ChangeKind::Demote | ChangeKind::SetAddress)
            && self.nodes.iter().any(|target| self.stands_for(target, step))
    }

    /// Brings the steps that remove, demote or move a node up to date.
    pub fn follow_members(&self, membership: &Membership, steps: &mut Vec<Change>) {
        for target in &self.nodes {
            if matches!(target.kind, ChangeKind::Remove | ChangeKind::SetAddress) {
                self.name_all_members(membership, target, steps);
            } else if target.kind == ChangeKind::Demote {
                let mut members = membership.of_node(target.node_id);
                let voter = members.find(|member| member.role() == ConfiguredRole::Voter);
                let step = steps.iter_mut().find(|step| is_step_of(target, step));
                if let Some((step, voter)) = step.zip(voter) {
                    step.incarnation = voter.incarnation();
                }
            }
        }
    }

    /// Brings the steps that give a node a vote up to date, once it has been added as a learner.
    /// Returns whether another member is to become a voter now.
    pub fn follow_new_voters(&self, roster: &Roster<'_>, steps: &mut [Change]) -> bool {
        let mut has_new_voter = false;
        for target in self.nodes.iter().filter(|target| target.kind.adds_voter()) {
            let position = steps.iter().position(|step| is_step_of(target, step));
            let Some(position) = position else { continue };
            if let Some(learner) = next_learner(roster, steps, position) {
                steps[position].incarnation = learner.incarnation();
                has_new_voter = true;
            }
        }
        has_new_voter
    }

    /// Brings the steps that name an incarnation up to date. A removal means all members that the
    /// directory has been, or only the earliest if the change keeps the node. A demotion means the
    /// one that votes, and a new address is that of all. This follows from the membership alone, so
    /// a call that is repeated on another leader has the same effect.
    pub fn follow_directories(&mut self, membership: &Membership, steps: &mut Vec<Change>) {
        let requested: Vec<_> = self.directories.iter().map(|it| it.requested.clone()).collect();
        for directory in &mut self.directories {
            let target = &directory.requested;
            let step_for = |member: &Member| target.clone().of(member.incarnation());
            let needs_vote = target.kind == ChangeKind::Demote;
            let is_removed = |step: &Change| {
                let is_it = |it: &Change| it.incarnation == step.incarnation && it != target;
                requested.iter().any(|it| it.kind == ChangeKind::Remove && is_it(it))
            };
            let meant: Vec<Change> = (membership.of_node(target.node_id))
                .filter(|member| member.is_of_directory(target.incarnation))
                .filter(|member| !needs_vote || member.role() == ConfiguredRole::Voter)
                .map(step_for)
                .filter(|step| step == target || !requested.contains(step) && !is_removed(step))
                .take(if directory.is_kept { 1 } else { usize::MAX })
                .collect();
            let first = steps.iter().position(|step| directory.steps.contains(step));
            if let Some(first) = first.filter(|_| !meant.is_empty() && meant != directory.steps) {
                steps.retain(|step| !directory.steps.contains(step));
                steps.splice(first..first, meant.iter().cloned());
                directory.steps = meant;
            }
        }
    }

    fn named(&self) -> impl Iterator<Item = &Change> {
        self.directories.iter().flat_map(|directory| &directory.steps)
    }

    fn stands_for(&self, target: &Change, step: &Change) -> bool {
        is_step_of(target, step) && self.named().all(|named| named != step)
    }

    /// Replaces the steps of `target` by one for each member that its node has. They keep their
    /// place, since a later step may remove one of those members.
    fn name_all_members(&self, membership: &Membership, target: &Change, steps: &mut Vec<Change>) {
        let Some(first) = steps.iter().position(|it| self.stands_for(target, it)) else { return };
        let is_removed = |member: &Member| {
            let removal = (ChangeKind::Remove, member.node_id, member.incarnation());
            let later = self.named().filter(|_| target.kind == ChangeKind::Remove);
            let mut others = steps[..first].iter().chain(later);
            others.any(|step| (step.kind, step.node_id, step.incarnation) == removal)
        };
        let members = membership.of_node(target.node_id).filter(|member| !is_removed(member));
        let named: Vec<Change> = members.map(|it| target.clone().of(it.incarnation())).collect();
        if !named.is_empty() {
            steps.retain(|step| !self.stands_for(target, step));
            steps.splice(first..first, named);
        }
    }
}

fn is_step_of(target: &Change, step: &Change) -> bool {
    (step.kind, step.node_id) == (target.kind, target.node_id)
}

/// The learner that a step is to promote in place of one that is silent, or has been dropped.
fn next_learner<'a>(roster: &Roster<'a>, steps: &[Change], position: usize) -> Option<&'a Member> {
    let step = &steps[position];
    let of_node = || roster.membership().of_node(step.node_id);
    let is_learner = |member: &&Member| member.role() == ConfiguredRole::Learner;
    let other = match of_node().find(|member| member.incarnation() == step.incarnation) {
        Some(named) => roster.stand_in(named).filter(|_| is_learner(&named)),
        None => of_node().last(),
    };
    let changes_role = |step: &&Change| step.kind != ChangeKind::SetAddress;
    let is_free = |other: &&Member| {
        steps.iter().filter(changes_role).all(|step| step.incarnation != other.incarnation())
    };
    other.filter(is_learner).filter(is_free)
}
