//! The members of a group: the node, incarnation, address and role of each raft id, and the counter
//! for new raft ids.
//!
//! Every configuration entry carries the complete resulting membership, so a replica never has to
//! compute one from a chain of changes.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message as _;
use raft::eraftpb::ConfState;

use super::distrust::IndexRange;
use crate::diagnostics::printable::printable;
use crate::types::charter::Site;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{ADDRESS_BYTES_MAX, Index, NUMBER_LIMIT, NodeId, RaftId, Term, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::status::Member;
use crate::types::status::MemberRole;

/// Limit on the members of a group. Each costs a connection and a copy of the log.
pub const MEMBERS_MAX: usize = 64;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Membership {
    #[prost(uint64, tag = "1")]
    next_raft_id: u64,
    /// Ascending by raft id.
    #[prost(message, repeated, tag = "2")]
    pub members: Vec<MemberRecord>,
    /// Only in a snapshot of an on-disk state machine: the last entry passed to it before the
    /// snapshot. Later entries up to the snapshot's index are internal, so a state machine that has
    /// applied this one is up to date.
    #[prost(uint64, optional, tag = "3")]
    pub last_user_index: Option<Index>,
    /// The feature level that every member supports, and that the group's log may use: see
    /// [`crate::types::ids::FEATURE_LEVEL`].
    #[prost(uint32, tag = "4")]
    pub feature_level: u32,
    /// Entries that no state machine applies: see `machine/skipping.rs`.
    #[prost(uint64, repeated, tag = "5")]
    pub skipped: Vec<Index>,
    /// The state machine versions that have taken effect, oldest first. Before the first, the
    /// version is 0.
    #[prost(message, repeated, tag = "6")]
    pub machine_versions: Vec<MachineVersion>,
    /// How many of the first entries of `skipped` may have their effect in the state that a
    /// recovery has continued with.
    #[prost(uint64, tag = "7")]
    pub inherited_skips: u64,
    /// This formation began with a restore, a recovery, or an operator's choice to start empty.
    #[prost(bool, tag = "8")]
    pub has_predecessor: bool,
    /// The ids of the formations that this one has superseded by recoveries.
    #[prost(bytes = "vec", repeated, tag = "9")]
    pub predecessors: Vec<Vec<u8>>,
    /// What the recoveries have kept of those. 1.0.0-rc.1 does not say.
    #[prost(message, repeated, tag = "10")]
    pub recovered_logs: Vec<RecoveredLog>,
    /// From each skipped entry to the decision to skip it. The effects in between were computed
    /// from a state with that entry, and are void.
    #[prost(message, repeated, tag = "11")]
    pub voided: Vec<IndexRange>,
}

/// The last entry of a formation with which a recovery has continued.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RecoveredLog {
    #[prost(bytes = "vec", tag = "1")]
    pub formation: Vec<u8>,
    #[prost(uint64, tag = "2")]
    pub term: Term,
    #[prost(uint64, tag = "3")]
    pub index: Index,
}

/// The entries after `since` have this version.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct MachineVersion {
    #[prost(uint64, tag = "1")]
    pub since: Index,
    #[prost(uint64, tag = "2")]
    pub version: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct MemberRecord {
    #[prost(uint64, tag = "1")]
    raft_id: u64,
    #[prost(uint64, tag = "2")]
    pub node_id: u64,
    #[prost(bytes = "bytes", tag = "3")]
    pub incarnation: Bytes,
    #[prost(string, tag = "4")]
    pub address: String,
    /// Its role in the configuration, or in the new half of a joint one.
    #[prost(enumeration = "ConfiguredRole", tag = "5")]
    pub role: i32,
    /// Whether it votes in the old half of a joint configuration.
    #[prost(bool, tag = "6")]
    pub outgoing: bool,
    /// Its `member_text`.
    #[prost(string, tag = "7")]
    pub text: String,
    /// Its `machine_version`.
    #[prost(uint64, tag = "8")]
    pub machine_version: u64,
    /// A learner that was a voter before a recovery. It is promoted once it is ready.
    #[prost(bool, tag = "9")]
    pub awaits_vote: bool,
    /// It has no state machine: see `members/witness.rs`.
    #[prost(bool, tag = "10")]
    pub is_witness: bool,
    /// A learner that takes the vote of a voter that goes: see `members/standby.rs`.
    #[prost(bool, tag = "11")]
    pub is_standby: bool,
    /// A learner whose promotion has begun, and for which a witness therefore keeps its log.
    #[prost(bool, tag = "12")]
    pub is_promoting: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
pub enum ConfiguredRole {
    /// Only in the old half of a joint configuration.
    Leaving = 0,
    Voter = 1,
    Learner = 2,
}

impl MemberRecord {
    /// A member that has not introduced itself yet.
    pub fn new(
        raft_id: RaftId,
        node: PeerIdentity,
        address: &str,
        role: ConfiguredRole,
    ) -> MemberRecord {
        MemberRecord {
            raft_id: raft_id.raw(),
            node_id: node.node_id,
            incarnation: Bytes::copy_from_slice(&node.incarnation.0),
            address: address.to_string(),
            role: role as i32,
            ..MemberRecord::default()
        }
    }

    pub fn raft_id(&self) -> RaftId {
        RaftId::new(self.raft_id)
    }

    pub fn identity(&self) -> PeerIdentity {
        PeerIdentity { node_id: self.node_id, incarnation: self.incarnation() }
    }

    pub fn incarnation(&self) -> Uuid {
        Uuid::from_slice(&self.incarnation).unwrap_or(Uuid::NIL)
    }

    pub fn site(&self) -> Site {
        let MemberRecord { node_id, address, .. } = self;
        Site { node_id: *node_id, incarnation: self.incarnation().0, address: address.clone() }
    }

    /// Whether it is a voter, or becomes one again after a recovery.
    pub fn is_or_becomes_voter(&self) -> bool {
        self.role() == ConfiguredRole::Voter || self.awaits_vote
    }

    /// Gives it a placeholder for an incarnation, because its directory has forgotten the group.
    pub fn mark_lost(&mut self) {
        self.incarnation =
            Bytes::copy_from_slice(&self.incarnation().placeholder(self.raft_id()).0);
    }

    /// Whether it has this incarnation, or had it until [`MemberRecord::mark_lost`].
    pub fn is_of_directory(&self, incarnation: Uuid) -> bool {
        self.incarnation() == incarnation || self.incarnation().stands_for(incarnation)
    }

    fn public_role(&self) -> MemberRole {
        match self.role() {
            ConfiguredRole::Voter if self.is_witness => MemberRole::Witness,
            ConfiguredRole::Voter => MemberRole::Voter,
            ConfiguredRole::Learner if !self.outgoing => MemberRole::Learner,
            _ => MemberRole::Outgoing,
        }
    }
}

impl Membership {
    /// The first entry that this membership skips, and `before` does not.
    pub fn first_new_skip(&self, before: &Membership) -> Option<Index> {
        self.skipped.iter().copied().filter(|entry| !before.skipped.contains(entry)).min()
    }

    /// Whether an effect at `index` is void: see [`Membership::voided`].
    pub fn voids(&self, index: Index) -> bool {
        self.voided.iter().any(|range| range.contains(index))
    }

    /// A membership without members.
    pub fn new(next_raft_id: RaftId) -> Membership {
        Membership { next_raft_id: next_raft_id.raw(), ..Membership::default() }
    }

    /// The raft id of the next new member. Ids are never reused: a lower one that belongs to no
    /// member is dead.
    pub fn next_raft_id(&self) -> RaftId {
        RaftId::new(self.next_raft_id)
    }

    pub fn set_next_raft_id(&mut self, raft_id: RaftId) {
        self.next_raft_id = raft_id.raw();
    }

    pub fn to_bytes(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    /// Decodes and validates a membership. An invalid one, from a peer or the disk, could make
    /// raft-rs panic.
    pub fn from_bytes(bytes: &[u8]) -> Result<Membership> {
        let mut membership = Membership::decode(bytes)
            .map_err(|error| invalid(format!("it cannot be decoded: {error}")))?;
        membership.check()?;
        // Addresses appear in errors and log lines. An address that sanitizing changes could not be
        // dialed anyway.
        for member in &mut membership.members {
            member.address = printable(&member.address, ADDRESS_BYTES_MAX);
        }
        Ok(membership)
    }

    /// The version of the state machine in force at an entry.
    pub fn machine_version_at(&self, index: Index) -> u64 {
        let before = self.machine_versions.iter().rev().find(|change| change.since < index);
        before.map_or(0, |change| change.version)
    }

    /// The version in force at the end of the log.
    pub fn machine_version(&self) -> u64 {
        self.machine_versions.last().map_or(0, |change| change.version)
    }

    /// The newest version that all members support, according to their last introductions.
    pub fn common_machine_version(&self) -> u64 {
        self.full_members().map(|member| member.machine_version).min().unwrap_or(0)
    }

    /// Refuses a group whose state machine version is higher than `own`: this program would apply
    /// its entries differently.
    pub fn check_machine_version(&self, own: u64) -> Result<()> {
        let version = self.machine_version();
        if version <= own {
            return Ok(());
        }
        let message = format!(
            "the state machine of the group has version {version}, and this program understands {own} (`machine_version`): \
             install the newer program on this node"
        );
        Err(Error::rejected(Code::OpenFailed, message))
    }

    /// Refuses a group with a higher feature level than `own`: its log may contain what this
    /// node does not understand.
    pub fn check_level(&self, own: u32) -> Result<()> {
        if self.feature_level <= own {
            return Ok(());
        }
        let message = format!(
            "this node is too old for the group: its members use feature level {}, and this version of libraft has {own}; \
             start the node with a newer one",
            self.feature_level
        );
        Err(Error::rejected(Code::NewerFormat, message))
    }

    fn check(&self) -> Result<()> {
        if self.members.len() > MEMBERS_MAX {
            return Err(invalid(format!("it has more than {MEMBERS_MAX} members")));
        }
        let ids = self.members.iter().map(|member| member.raft_id);
        let ascends = ids.clone().zip(ids.skip(1)).all(|(left, right)| left < right);
        if !ascends || self.next_raft_id >= NUMBER_LIMIT {
            return Err(invalid("its raft ids do not ascend or are out of range".to_string()));
        }
        for member in &self.members {
            let id = member.raft_id;
            if id == 0 || id >= self.next_raft_id || member.node_id == 0 {
                return Err(invalid(format!(
                    "the ids of the member with raft id {id} are out of range"
                )));
            }
            if Uuid::from_slice(&member.incarnation).is_none() {
                return Err(invalid(format!(
                    "the incarnation of the member with raft id {id} has a wrong length"
                )));
            }
            if member.address.len() > ADDRESS_BYTES_MAX
                || ConfiguredRole::try_from(member.role).is_err()
            {
                return Err(invalid(format!(
                    "address or role of the member with raft id {id} are out of range"
                )));
            }
            if member.role() == ConfiguredRole::Leaving && !member.outgoing {
                return Err(invalid(format!("the member with raft id {id} has no role")));
            }
        }
        if self.voters().next().is_none() {
            return Err(invalid("it has no voter".to_string()));
        }
        if self.last_user_index.is_some_and(|index| index >= NUMBER_LIMIT) {
            return Err(invalid("the index shown last is out of range".to_string()));
        }
        Ok(())
    }

    pub fn get(&self, raft_id: RaftId) -> Option<&MemberRecord> {
        let position = self.members.binary_search_by_key(&raft_id, MemberRecord::raft_id);
        position.ok().map(|position| &self.members[position])
    }

    pub fn voters(&self) -> impl Iterator<Item = &MemberRecord> {
        self.members.iter().filter(|member| member.role() == ConfiguredRole::Voter)
    }

    /// The members that have a state machine.
    pub fn full_members(&self) -> impl Iterator<Item = &MemberRecord> {
        self.members.iter().filter(|member| !member.is_witness)
    }

    pub fn full_ids(&self) -> impl Iterator<Item = RaftId> + '_ {
        self.full_members().map(MemberRecord::raft_id)
    }

    pub fn full_voters(&self) -> impl Iterator<Item = &MemberRecord> {
        self.voters().filter(|voter| !voter.is_witness)
    }

    pub fn is_witness(&self, raft_id: RaftId) -> bool {
        self.get(raft_id).is_some_and(|member| member.is_witness)
    }

    /// Whether a standby is of the kind that may take the vote of this member.
    pub fn has_standby_for(&self, voter: &MemberRecord) -> bool {
        self.members.iter().any(|it| it.is_standby && it.is_witness == voter.is_witness)
    }

    pub fn is_voter(&self, raft_id: RaftId) -> bool {
        self.get(raft_id).is_some_and(|member| member.role() == ConfiguredRole::Voter)
    }

    /// Whether `is_counted` is true for a majority of the voters.
    pub fn is_majority(&self, is_counted: impl Fn(RaftId) -> bool) -> bool {
        let counted = self.voters().filter(|voter| is_counted(voter.raft_id())).count();
        counted > self.voters().count() / 2
    }

    /// Whether the members that are counted can elect a leader and commit, also while the
    /// configuration is joint.
    pub fn has_quorum(&self, is_counted: impl Fn(&MemberRecord) -> bool) -> bool {
        let outgoing = || self.members.iter().filter(|member| member.outgoing);
        let counted = outgoing().filter(|member| is_counted(member)).count();
        self.is_majority(|voter| self.get(voter).is_some_and(&is_counted))
            && (!self.is_joint() || counted > outgoing().count() / 2)
    }

    pub fn predecessors(&self) -> impl Iterator<Item = Uuid> + '_ {
        self.predecessors.iter().filter_map(|id| Uuid::from_slice(id))
    }

    pub fn raft_ids(&self) -> impl Iterator<Item = RaftId> + '_ {
        self.members.iter().map(MemberRecord::raft_id)
    }

    pub fn is_joint(&self) -> bool {
        self.members.iter().any(|member| member.outgoing)
    }

    /// Whether the two halves of this joint configuration have different voters.
    pub fn changes_voters(&self) -> bool {
        self.members
            .iter()
            .any(|member| member.outgoing != (member.role() == ConfiguredRole::Voter))
    }

    /// Whether the id belonged to a member that was removed.
    pub fn is_dead(&self, raft_id: RaftId) -> bool {
        raft_id < self.next_raft_id() && self.get(raft_id).is_none()
    }

    /// The replicas of a node, oldest first. A node that was wiped and added again has two until
    /// the old one is removed.
    pub fn of_node(&self, node_id: NodeId) -> impl DoubleEndedIterator<Item = &MemberRecord> {
        self.members.iter().filter(move |member| member.node_id == node_id)
    }

    /// The membership that results from leaving this joint one.
    pub fn after_joint(&self) -> Membership {
        let mut next = self.clone();
        next.members.retain(|member| member.role() != ConfiguredRole::Leaving);
        for member in next.members.iter_mut() {
            member.outgoing = false;
        }
        next
    }

    /// The configuration in the type that raft-rs uses.
    pub fn conf_state(&self) -> ConfState {
        let ids = |wanted: fn(&MemberRecord) -> bool| -> Vec<u64> {
            let wanted = self.members.iter().filter(|member| wanted(member));
            wanted.map(|member| member.raft_id).collect()
        };
        ConfState {
            voters: ids(|member| member.role() == ConfiguredRole::Voter),
            voters_outgoing: ids(|member| member.outgoing),
            learners: ids(|member| member.role() == ConfiguredRole::Learner && !member.outgoing),
            learners_next: ids(|member| {
                member.role() == ConfiguredRole::Learner && member.outgoing
            }),
            auto_leave: false,
            ..ConfState::default()
        }
    }

    pub fn to_public(&self) -> Vec<Member> {
        // A witness holds back no version.
        let newest_version = self.full_members().map(|it| it.machine_version).max().unwrap_or(0);
        let member = |member: &MemberRecord| Member {
            raft_id: member.raft_id,
            node_id: member.node_id,
            incarnation: member.incarnation(),
            address: member.address.clone(),
            role: member.public_role(),
            match_index: 0,
            applied_index: 0,
            last_contact_ms: 0,
            sent_snapshot_bytes: 0,
            sent_snapshot_total_bytes: 0,
            different_at_index: 0,
            text: member.text.clone(),
            machine_version: member.machine_version.min(newest_version),
            feature_level: 0,
            problem: String::new(),
            awaits_vote: member.awaits_vote,
        };
        self.members.iter().map(member).collect()
    }

    /// The nodes that a member must connect to. A node with two members appears twice, the newer
    /// one first.
    pub fn peers(&self, own_node_id: NodeId) -> Vec<(PeerIdentity, String)> {
        let others = self.members.iter().rev().filter(|member| member.node_id != own_node_id);
        let mut peers: Vec<_> = others.map(|m| (m.identity(), m.address.clone())).collect();
        peers.sort_by_key(|(peer, _)| peer.node_id);
        peers.shrink_to_fit();
        peers
    }
}

/// Refuses voters among which a quorum could lack a state, or one disk could have the only one.
pub fn check_witnesses(voters: usize, witnesses: usize) -> std::result::Result<(), &'static str> {
    if witnesses > 0 && voters < witnesses + 2 {
        Err("a group with a witness needs two full voters")
    } else if witnesses > voters / 2 {
        Err("witnesses must not be a majority of the voters")
    } else {
        Ok(())
    }
}

/// Whether two configurations have the same members in the same roles.
pub fn same_configuration(left: &ConfState, right: &ConfState) -> bool {
    let set = |ids: &[u64]| ids.iter().copied().collect::<BTreeSet<u64>>();
    set(&left.voters) == set(&right.voters)
        && set(&left.learners) == set(&right.learners)
        && set(&left.voters_outgoing) == set(&right.voters_outgoing)
        && set(&left.learners_next) == set(&right.learners_next)
        && left.auto_leave == right.auto_leave
}

fn invalid(what: String) -> Error {
    Error::rejected(Code::Corrupted, format!("a membership is refused: {what}"))
}
