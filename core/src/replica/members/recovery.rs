//! Recovery: a group that has permanently lost its majority continues with one surviving member.
//!
//! That member's log gets records that make it the only member of a new formation. The other
//! members keep the old formation, so they cannot disrupt the group. They stop on contact with it,
//! unless they have a leader: see `health/rivals.rs`.

use raft::eraftpb::EntryType;

use crate::deliberate::{is_on, Bug};
use crate::log::{EntryReader, HardState, Record, RecoveredGroup};
use crate::replica::consensus::SCAN_BYTES_MAX;
use crate::replica::data::conf_change::ConfChange;
use crate::replica::data::membership::{ConfiguredRole, Membership};
use crate::replica::data::meta::{recovered_formation_id, Meta};
use crate::replica::data::snapshot::FORMATION_INDEX;
use crate::types::charter::{with_generation, Generation};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, NodeId, RaftId, Term, Uuid};
use crate::types::status::{Member, MemberRole};

/// A recovery raises the term by this much. An operator who compares logs for the next recovery
/// then never prefers a disk from the previous formation, whose members may have held later
/// elections.
pub(super) const RECOVERY_TERMS: Term = 1_000_000;

/// What the log of a stopped node says about a group.
#[derive(Clone, Debug)]
pub struct HeldGroup {
    /// [`RaftId::NONE`] if the node waited to be added.
    pub raft_id: RaftId,
    pub formation: Uuid,
    pub generation: Generation,
    /// The formations that the group had before it was recovered from the loss of its majority.
    pub former_formations: Vec<Uuid>,
    /// Unlike those, it is also known to members that have joined since.
    pub has_predecessor: bool,
    /// All formations that a catalog's group had before this one, on whichever nodes.
    pub predecessors: Vec<[u8; 16]>,
    pub members: Vec<Member>,
    /// The index up to which the state must come from a snapshot, because the log lacks those
    /// entries. `None` if it lacks none, or the state machine keeps its own state.
    pub snapshot_index_min: Option<Index>,
}

impl HeldGroup {
    pub fn of(group: &RecoveredGroup) -> Result<HeldGroup> {
        if group.meta.is_empty() {
            let (formation, members) = (Uuid::NIL, Vec::new());
            return Ok(HeldGroup {
                raft_id: RaftId::NONE,
                formation,
                generation: 0,
                former_formations: Vec::new(),
                has_predecessor: false,
                predecessors: Vec::new(),
                members,
                snapshot_index_min: None,
            });
        }
        let meta = Meta::from_bytes(&group.meta)?;
        let Meta { raft_id, formation, generation, former_formations, last_user_index, .. } = meta;
        let needs_snapshot = group.compacted_index > FORMATION_INDEX && last_user_index.is_none();
        let snapshot_index_min = needs_snapshot.then_some(group.compacted_index);
        let membership = match group.membership.is_empty() {
            true => Membership::default(),
            false => Membership::from_bytes(&group.membership)?,
        };
        Ok(HeldGroup {
            raft_id,
            formation,
            generation,
            former_formations,
            has_predecessor: membership.has_predecessor,
            predecessors: membership.predecessors.iter().flat_map(|id| id[..].try_into()).collect(),
            members: membership.to_public(),
            snapshot_index_min,
        })
    }

    /// Whether this node is the only member.
    pub fn is_alone(&self) -> bool {
        matches!(&self.members[..], [only] if only.raft_id == self.raft_id.raw())
    }

    /// Whether this node is a voter, and not the only member.
    pub fn votes_with_others(&self) -> bool {
        let is_own_vote = |member: &Member| {
            member.raft_id == self.raft_id.raw() && member.role == MemberRole::Voter
        };
        self.members.len() > 1 && self.members.iter().any(is_own_vote)
    }
}

/// The records that make this node the only member of a group. Everything in its log counts as
/// committed from then on. `nonce` must differ from that of any other recovery of this directory.
///
/// **Errors**: `MembershipInvalid` if the node is not a member of the group, or the group never
/// formed; any error from `reader`.
pub fn recover_alone(
    group: &RecoveredGroup,
    reader: &dyn EntryReader,
    node_id: NodeId,
    nonce: u64,
) -> Result<Vec<Record>> {
    let refuse = |message: &str| Error::rejected(Code::MembershipInvalid, message);
    if group.meta.is_empty() || group.membership.is_empty() {
        let message = "the group has never formed on this node: recover it on another member, or \
                       restore a backup if none has it. If it has formed nowhere, forget it";
        return Err(refuse(message));
    }
    if group.unrestored.is_some_and(|(snapshot, _)| !snapshot.is_nil()) {
        let message = "this node was restoring a snapshot: recover the group on another one, if there is any, or \
                       start this node for long enough to finish";
        return Err(refuse(message));
    }
    let mut meta = Meta::from_bytes(&group.meta)?;
    let mut membership = Membership::from_bytes(&group.membership)?;
    let newest = scan_configurations(group, reader, &membership, &mut meta)?;
    if let Some(newest) = newest.filter(|_| !is_on(Bug::RecoverWithAnOldMembership)) {
        // Its versions and skipped entries may already have taken effect. This node continues even
        // if it was about to be removed.
        let names_it = newest.get(meta.raft_id).is_some();
        let members = if names_it { newest.members.clone() } else { membership.members };
        membership = newest;
        membership.members = members;
    }
    membership
        .members
        .retain(|member| member.raft_id() == meta.raft_id && member.node_id == node_id);
    let [own] = &mut membership.members[..] else {
        let message = "this node was removed from the group, so its log cannot continue it: recover \
                       the group on one of its members. If all of those are lost, restore a backup, \
                       and keep this directory and the program's state, which may be newer";
        return Err(refuse(message));
    };
    (own.role, own.outgoing) = (ConfiguredRole::Voter as i32, false);
    membership.has_predecessor = true;
    membership.predecessors.extend((meta.generation != 0).then(|| meta.formation.0.to_vec()));
    meta.former_formations.push(meta.formation);
    let recovered = recovered_formation_id(meta.formation, meta.incarnation, nonce);
    meta.formation = with_generation(recovered, meta.generation);
    // No entry records the removal of the others, so new members must start after this index.
    meta.repaired_index = group.last_index + 1;
    meta.distrusted.allow_last_resort();
    if meta.distrusted.allows_last_resort() {
        membership.inherited_skips = membership.skipped.len() as u64;
    }
    // The former initial members must not mistake this replica for one of them and form the old
    // group again.
    meta.initial_nodes.clear();
    meta.stored.clear();
    meta.members = Uuid::NIL;
    meta.stop_reason.clear();
    meta.was_removed = false;
    let membership =
        Record::Membership { index: group.last_index, membership: membership.to_bytes() };
    let term = group.hard_state.term.max(group.last_term()) + RECOVERY_TERMS;
    let hard_state = HardState { term, vote: RaftId::NONE, commit: group.last_index };
    // Write the formation first: an interrupted recovery must not leave a second quorum within the
    // old formation.
    Ok(vec![Record::Meta(meta.to_bytes()), Record::HardState(hard_state), membership])
}

/// Whether a recovery would find a skipped entry whose effect a stored state may have.
///
/// **Errors**: `Corrupted`; any error from `reader`.
pub fn may_keep_skipped(group: &RecoveredGroup, reader: &dyn EntryReader) -> Result<bool> {
    if group.meta.is_empty() || group.membership.is_empty() {
        return Ok(false);
    }
    let mut meta = Meta::from_bytes(&group.meta)?;
    scan_configurations(group, reader, &Membership::from_bytes(&group.membership)?, &mut meta)?;
    // No in-memory state machine starts from a snapshot that the log does not continue.
    let index_min = if meta.last_user_index.is_some() { 0 } else { group.compacted_index };
    Ok(meta.distrusted.end() > index_min)
}

/// Notes in `meta` the skips of the configuration entries after the `recorded` membership. Returns
/// the membership of the last one.
fn scan_configurations(
    group: &RecoveredGroup,
    reader: &dyn EntryReader,
    recorded: &Membership,
    meta: &mut Meta,
) -> Result<Option<Membership>> {
    // The replica has acted on the decisions up to here. An interrupted recovery also raises the
    // repaired index, but not the commit index.
    let noticed_index = meta.repaired_index.min(group.hard_state.commit);
    let (mut newest, mut next) = (None, group.membership_index.max(group.compacted_index) + 1);
    while next <= group.last_index {
        let entries = reader.read(next, group.last_index + 1, SCAN_BYTES_MAX)?;
        for entry in entries.iter().filter(|entry| entry.entry_type != EntryType::EntryNormal) {
            let (_, membership) = ConfChange::from_bytes(&entry.data)?;
            let skipped = membership.first_new_skip(newest.as_ref().unwrap_or(recorded));
            if let Some(skipped) = skipped.filter(|_| entry.index > noticed_index) {
                meta.distrusted.add_skip(skipped, entry.index);
            }
            newest = Some(membership);
        }
        next += entries.len() as u64;
    }
    Ok(newest)
}
