//! Configuration entries: how membership changes are encoded in the log.
//!
//! Every change goes through joint consensus. The entry that enters the joint configuration and the
//! one that leaves it each carry the complete resulting membership.

use bytes::Bytes;
use prost::Message as _;
use raft::eraftpb;

use super::distrust::IndexRange;
use super::membership::{
    ConfiguredRole, MEMBERS_MAX, MachineVersion, MemberRecord, Membership, check_witnesses,
};
use crate::deliberate::{Bug, is_on};
use crate::types::change::{Change, ChangeKind};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{ADDRESS_BYTES_MAX, FEATURE_LEVEL_EFFECTS, Index, NodeId, RaftId, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::problem::ProblemKind;

/// The raft-rs transition type in which a separate entry leaves the joint configuration.
const EXPLICIT: i32 = 2;

/// `ConfChangeV2` of raft-rs, with the same encoding.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ConfChange {
    #[prost(int32, tag = "1")]
    transition: i32,
    #[prost(message, repeated, tag = "2")]
    changes: Vec<SingleChange>,
    /// The membership that results from the entry.
    #[prost(bytes = "bytes", tag = "3")]
    membership: Bytes,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct SingleChange {
    #[prost(enumeration = "ChangeType", tag = "1")]
    change_type: i32,
    #[prost(uint64, tag = "2")]
    raft_id: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
enum ChangeType {
    AddVoter = 0,
    Remove = 1,
    AddLearner = 2,
}

impl ConfChange {
    /// The entry that takes the group from `current` to the joint configuration `next`.
    fn enter(current: &Membership, next: &Membership) -> ConfChange {
        let mut changes: Vec<SingleChange> = Vec::new();
        let mut change = |change_type: ChangeType, raft_id: RaftId| {
            changes.push(SingleChange { change_type: change_type as i32, raft_id: raft_id.raw() });
        };
        for member in &next.members {
            let before = current.get(member.raft_id()).map(|member| member.role());
            match member.role() {
                role if before == Some(role) => {}
                ConfiguredRole::Voter => change(ChangeType::AddVoter, member.raft_id()),
                ConfiguredRole::Learner => change(ChangeType::AddLearner, member.raft_id()),
                ConfiguredRole::Leaving => change(ChangeType::Remove, member.raft_id()),
            }
        }
        for member in current.members.iter().filter(|member| next.get(member.raft_id()).is_none()) {
            change(ChangeType::Remove, member.raft_id());
        }
        if changes.is_empty() {
            // Only addresses change. Re-add an existing voter, because raft-rs would interpret an
            // empty change as leaving the joint configuration.
            let voter = next.voters().next().map_or(RaftId::NONE, MemberRecord::raft_id).raw();
            changes.push(SingleChange { change_type: ChangeType::AddVoter as i32, raft_id: voter });
        }
        ConfChange { transition: EXPLICIT, changes, membership: next.to_bytes() }
    }

    /// The entry that leaves the joint configuration `current`.
    pub fn leave(current: &Membership) -> ConfChange {
        let membership = current.after_joint().to_bytes();
        ConfChange { transition: 0, changes: Vec::new(), membership }
    }

    /// The entry at `index` with which a member introduces itself. If all members then support a
    /// newer state machine version, it takes effect, up to `version_max`.
    pub fn introduce(
        current: &Membership,
        index: Index,
        raft_id: RaftId,
        text: &str,
        machine_version: u64,
        version_max: u64,
    ) -> ConfChange {
        ConfChange::with_same_members(current, |next| {
            if let Some(member) = next.members.iter_mut().find(|member| member.raft_id() == raft_id)
            {
                member.text = text.to_string();
                member.machine_version = machine_version;
            }
            let version = next.common_machine_version().min(version_max);
            if version > next.machine_version() {
                next.machine_versions.push(MachineVersion { since: index, version });
            }
        })
    }

    /// The entry after which the group may use a higher feature level.
    pub fn raise_level(current: &Membership, feature_level: u32) -> ConfChange {
        ConfChange::with_same_members(current, |next| next.feature_level = feature_level)
    }

    /// The entry which records that a member is a witness.
    pub fn mark_witness(current: &Membership, raft_id: RaftId) -> ConfChange {
        ConfChange::with_same_members(current, |next| {
            for member in &mut next.members {
                member.is_witness |= member.raft_id() == raft_id;
            }
        })
    }

    /// The entry which gives the learners the marks that they have in `members`.
    pub fn mark(current: &Membership, members: &[MemberRecord]) -> ConfChange {
        ConfChange::with_same_members(current, |next| {
            for (member, marked) in next.members.iter_mut().zip(members) {
                member.is_standby = marked.is_standby;
                member.is_promoting = marked.is_promoting;
            }
        })
    }

    /// The entry at `own_index` that makes all members skip the entry at `index`.
    pub fn skip(current: &Membership, index: Index, own_index: Index) -> ConfChange {
        ConfChange::with_same_members(current, |next| {
            next.skipped.push(index);
            if next.feature_level >= FEATURE_LEVEL_EFFECTS {
                next.voided.push(IndexRange { start: index, end: own_index });
            }
        })
    }

    /// The entry that marks a member as emptied although its node has kept its incarnation: the
    /// member is assigned an incarnation that no directory has. With `takes_back`, the node is
    /// re-added as a learner, if the membership has room.
    pub fn mark_lost(current: &Membership, raft_id: RaftId, takes_back: bool) -> ConfChange {
        let mut next = joint(current);
        if let Some(lost) = next.members.iter_mut().find(|member| member.raft_id() == raft_id) {
            let step =
                Change::add_learner(lost.node_id, lost.address.clone()).of(lost.incarnation());
            lost.mark_lost();
            if takes_back && next.members.len() < MEMBERS_MAX {
                // A node that already has two members is taken back once one of them is removed.
                let _ = apply(&mut next, &step);
            }
        }
        ConfChange::enter(current, &next)
    }

    /// An entry that keeps the members still goes through a joint configuration, with identical
    /// halves.
    fn with_same_members(current: &Membership, edit: impl FnOnce(&mut Membership)) -> ConfChange {
        let mut next = joint(current);
        edit(&mut next);
        ConfChange::enter(current, &next)
    }

    /// Decodes a configuration entry without using the protobuf parser of raft-rs.
    pub fn from_bytes(data: &[u8]) -> Result<(ConfChange, Membership)> {
        let change = ConfChange::decode(data).map_err(|error| {
            Error::rejected(Code::Corrupted, format!("a configuration entry is damaged: {error}"))
        })?;
        let membership = Membership::from_bytes(&change.membership)?;
        Ok((change, membership))
    }

    pub fn to_bytes(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    pub fn membership(&self) -> &Bytes {
        &self.membership
    }

    /// Converts the change to the raft-rs type.
    pub fn to_raft(&self) -> eraftpb::ConfChangeV2 {
        let mut change = eraftpb::ConfChangeV2::default();
        if self.transition == EXPLICIT {
            change.set_transition(eraftpb::ConfChangeTransition::Explicit);
        }
        let single = |single: &SingleChange| eraftpb::ConfChangeSingle {
            change_type: match single.change_type() {
                ChangeType::AddVoter => eraftpb::ConfChangeType::AddNode,
                ChangeType::Remove => eraftpb::ConfChangeType::RemoveNode,
                ChangeType::AddLearner => eraftpb::ConfChangeType::AddLearnerNode,
            },
            node_id: single.raft_id,
            ..eraftpb::ConfChangeSingle::default()
        };
        change.set_changes(self.changes.iter().map(single).collect::<Vec<_>>().into());
        change
    }
}

/// How a change is made.
pub enum ChangePlan {
    /// Its new voters join as learners first. Otherwise the group might need the vote of a
    /// node that never comes up.
    AddLearners(ConfChange),
    /// All steps at once, and the resulting joint membership.
    All(ConfChange, Membership),
}

/// Plans a change. The whole change is validated before its first part is made.
pub fn plan(current: &Membership, steps: &[Change]) -> Result<ChangePlan> {
    if steps.is_empty() {
        return Err(refuse("a membership change needs at least one step"));
    }
    let next = after(current, steps)?;
    if next.voters().next().is_none() {
        return Err(refuse("the change would leave the group without a voter"));
    }
    if next.members.len() > MEMBERS_MAX {
        return Err(refuse(&format!("a group has at most {MEMBERS_MAX} members")));
    }
    check_votes(current, &next)?;
    if next.changes_voters() {
        let voters = next.voters().count();
        check_witnesses(voters, voters - next.full_voters().count()).map_err(|why| {
            refuse(&format!("{why}: add a full member first, or remove a witness"))
        })?;
    }
    let is_newcomer =
        |step: &&Change| step.kind == ChangeKind::AddVoter && !is_member(current, step);
    let learners: Vec<Change> = steps
        .iter()
        .filter(is_newcomer)
        .map(|step| Change { kind: ChangeKind::AddLearner, ..step.clone() })
        .collect();
    if learners.is_empty() {
        return Ok(ChangePlan::All(ConfChange::enter(current, &next), next));
    }
    Ok(ChangePlan::AddLearners(ConfChange::enter(current, &after(current, &learners)?)))
}

/// Refuses to give a vote to a node that keeps one through an earlier member. The loss of that node
/// would cost two votes.
fn check_votes(current: &Membership, next: &Membership) -> Result<()> {
    let votes_of = |node_id| next.voters().filter(|voter| voter.node_id == node_id).count();
    let is_new =
        |new: &&MemberRecord| current.voters().all(|voter| voter.raft_id() != new.raft_id());
    let doubled = next.voters().filter(is_new).find(|new| votes_of(new.node_id) > 1);
    let Some(MemberRecord { node_id, .. }) = doubled else { return Ok(()) };
    let what = match current.voters().find(|voter| votes_of(voter.node_id) == 0) {
        Some(replaced) => format!("take the place of node {}", replaced.node_id),
        None => "get a second vote".to_string(),
    };
    let voter = current.voters().find(|voter| voter.node_id == *node_id);
    let incarnation = voter.map_or(Uuid::NIL, MemberRecord::incarnation);
    Err(refuse(&format!(
        "node {node_id} cannot {what}: its other member, {incarnation}, is a voter. If the node \
         runs with that data directory, it needs no change. Otherwise see {}",
        ProblemKind::Returning.link()
    )))
}

/// Adds the member's incarnation to each step that names only a node. A node whose directory was
/// emptied can have two members, and a retried step must not affect the other one.
///
/// **Errors**: `UnknownMember`; `MembershipInvalid` if the node has two members and either could be
/// meant.
pub fn name_members(current: &Membership, steps: &mut [Change]) -> Result<()> {
    for step in steps.iter_mut().filter(|step| !step.kind.adds() && step.incarnation.is_nil()) {
        let of_node: Vec<&MemberRecord> = current.of_node(step.node_id).collect();
        // Of two learners, the newer one is usually the one that runs: see `members/targets.rs`.
        let learner = of_node.iter().rfind(|member| member.role() == ConfiguredRole::Learner);
        let meant = match (&of_node[..], learner) {
            ([], _) => return Err(unknown(step.node_id)),
            ([only], _) => only,
            (_, Some(learner)) if step.kind == ChangeKind::Promote => learner,
            ([old, new, ..], _) => return Err(ambiguous(old, new)),
        };
        step.incarnation = meant.incarnation();
    }
    Ok(())
}

/// The joint configuration with the same voters in both halves.
fn joint(current: &Membership) -> Membership {
    let mut next = current.clone();
    for member in next.members.iter_mut() {
        member.outgoing = member.role() == ConfiguredRole::Voter;
    }
    next
}

/// The joint configuration that results from the steps.
fn after(current: &Membership, steps: &[Change]) -> Result<Membership> {
    let mut next = joint(current);
    for (position, step) in steps.iter().enumerate() {
        check_removal(&steps[..position], step)?;
    }
    for step in steps {
        apply(&mut next, step)?;
    }
    Ok(next)
}

/// Refuses a removal that repeats or undoes an earlier step.
fn check_removal(earlier: &[Change], step: &Change) -> Result<()> {
    let node_id = step.node_id;
    let is_removal = |it: &Change| it.kind == ChangeKind::Remove;
    if !is_removal(step) {
        return Ok(());
    }
    let is_same = |it: &&Change| (it.node_id, it.incarnation) == (node_id, step.incarnation);
    let last = earlier.iter().filter(is_same).rfind(|it| is_removal(it) || it.kind.keeps_member());
    match last {
        None => Ok(()),
        Some(last) if is_removal(last) => {
            Err(refuse(&format!("the change removes a member of node {node_id} twice")))
        }
        Some(_) => Err(refuse(&format!(
            "the change adds or promotes a member of node {node_id}, and removes the same member: \
             that node runs with the data directory of this member. If it has forgotten the group, \
             start the group there, and repeat the change when the leader has noticed that"
        ))),
    }
}

fn apply(next: &mut Membership, step: &Change) -> Result<()> {
    let node_id = step.node_id;
    match step.kind {
        ChangeKind::AddLearner => add(next, step, ConfiguredRole::Learner),
        ChangeKind::AddVoter if is_member(next, step) => promote(next, step),
        ChangeKind::AddVoter => add(next, step, ConfiguredRole::Voter),
        ChangeKind::Promote => promote(next, step),
        ChangeKind::Demote => {
            let member = find(next, step)?;
            if !member.is_or_becomes_voter() {
                return Err(refuse(&format!("node {node_id} is not a voter")));
            }
            member.awaits_vote = false;
            member.set_role(ConfiguredRole::Learner);
            Ok(())
        }
        ChangeKind::Remove => {
            let member = find(next, step)?;
            let raft_id = member.raft_id();
            member.set_role(ConfiguredRole::Leaving);
            next.members.retain(|member| member.raft_id() != raft_id || member.outgoing);
            Ok(())
        }
        ChangeKind::SetAddress => {
            check_address(&step.address)?;
            find(next, step)?.address = step.address.clone();
            Ok(())
        }
    }
}

fn promote(next: &mut Membership, step: &Change) -> Result<()> {
    let member = find(next, step)?;
    if member.role() == ConfiguredRole::Voter {
        return Err(refuse(&format!("node {} is already a voter", step.node_id)));
    }
    member.set_role(ConfiguredRole::Voter);
    member.awaits_vote = false;
    member.is_standby = false;
    member.is_promoting = false;
    Ok(())
}

/// Whether the incarnation that the step names is a member already.
fn is_member(membership: &Membership, step: &Change) -> bool {
    let mut of_node = membership.of_node(step.node_id);
    of_node.any(|member| {
        member.incarnation() == step.incarnation && member.role() != ConfiguredRole::Leaving
    })
}

/// The member that a step refers to.
fn find<'a>(next: &'a mut Membership, step: &Change) -> Result<&'a mut MemberRecord> {
    let is_it = |member: &&mut MemberRecord| {
        member.node_id == step.node_id
            && member.incarnation() == step.incarnation
            && member.role() != ConfiguredRole::Leaving
    };
    let Change { node_id, incarnation, .. } = *step;
    let has_other = next.of_node(node_id).any(|member| member.incarnation() != incarnation);
    next.members.iter_mut().find(is_it).ok_or_else(|| {
        if !has_other {
            unknown(node_id)
        } else if incarnation.is_placeholder() {
            Error::rejected(
                Code::UnknownMember,
                format!("the member {incarnation} of node {node_id} has been removed"),
            )
        } else {
            Error::rejected(
                Code::UnknownMember,
                format!("node {node_id} is a member, but not with incarnation {incarnation}"),
            )
        }
    })
}

fn add(next: &mut Membership, step: &Change, role: ConfiguredRole) -> Result<()> {
    let Change { node_id, incarnation, ref address, .. } = *step;
    check_address(address)?;
    if node_id == 0 || incarnation.is_nil() {
        return Err(refuse("a new member needs a node id and an incarnation"));
    }
    if next.of_node(node_id).any(|member| member.incarnation() == incarnation) {
        return Err(refuse(&format!("node {node_id} is already a member")));
    }
    if next.of_node(node_id).count() > 1 {
        // The node runs as neither, and the group needs only the vote.
        let learner = next.of_node(node_id).rfind(|it| it.role() == ConfiguredRole::Learner);
        let spare = learner.map_or("its old replica".to_string(), |learner| {
            let incarnation = learner.incarnation();
            let is_shared = next.of_node(node_id).all(|it| it.is_of_directory(incarnation));
            let what = if is_shared { "both its members" } else { "its learner" };
            let then = if is_shared { "add the node" } else { "repeat this change" };
            format!("{what}, by the incarnation {incarnation}, and then {then}")
        });
        return Err(refuse(&format!(
            "node {node_id} is already being replaced; first remove {spare}"
        )));
    }
    let unused = next.members.last().map_or(RaftId::FIRST, |last| last.raft_id().next());
    let reuses = unused < next.next_raft_id() && is_on(Bug::ReuseRaftIds);
    let raft_id = if reuses { unused } else { next.next_raft_id() };
    next.set_next_raft_id(raft_id.next());
    next.members.push(MemberRecord::new(
        raft_id,
        PeerIdentity { node_id, incarnation },
        address,
        role,
    ));
    Ok(())
}

fn check_address(address: &str) -> Result<()> {
    if address.is_empty() || address.len() > ADDRESS_BYTES_MAX {
        return Err(refuse(&format!("an address has 1 to {ADDRESS_BYTES_MAX} bytes")));
    }
    Ok(())
}

fn refuse(message: &str) -> Error {
    Error::rejected(Code::MembershipInvalid, message)
}

fn unknown(node_id: NodeId) -> Error {
    Error::rejected(Code::UnknownMember, format!("node {node_id} is not a member of the group"))
}

fn ambiguous(old: &MemberRecord, new: &MemberRecord) -> Error {
    if old.is_of_directory(new.incarnation()) {
        return refuse(&format!(
            "node {} has two members, as it has forgotten the group and was added again: name the \
             incarnation that is meant, {} (only the old one) or {} (both)",
            old.node_id,
            old.incarnation(),
            new.incarnation()
        ));
    }
    refuse(&format!(
        "node {} has two members, as its data directory was emptied and it was added again: name the \
         incarnation that is meant, {} (the old one) or {} (the new one)",
        old.node_id,
        old.incarnation(),
        new.incarnation()
    ))
}
