//! What a recovery writes into the logs of a group that has lost its majority.
//!
//! A recovered group is a new formation, which begins with one voter: the *source*. Every surviving
//! replica is first *fenced*: it leaves its formation for good, and keeps its data. The source
//! begins the new formation once it knows that all the others have (`succession.rs`).
//!
//! The functions here are pure. The node must not start before all of their records are durable.
//! After any prefix of the records, or after the node has run, they can be called again, and return
//! what remains to be written.

use bytes::{Bytes, BytesMut};
use raft::eraftpb::{Entry, EntryType};
use serde::{Deserialize, Serialize};

use crate::deliberate::{Bug, is_on};
use crate::log::{EntryReader, HardState, Record, RecoveredGroup};
use crate::replica::consensus::SCAN_BYTES_MAX;
use crate::replica::data::conf_change::ConfChange;
use crate::replica::data::entry::{ProposalId, entry_of};
use crate::replica::data::membership::{
    ConfiguredRole, MEMBERS_MAX, MachineVersion, MemberRecord, Membership, RecoveredLog,
};
use crate::replica::data::meta::Meta;
use crate::replica::data::snapshot::{FORMATION_INDEX, FORMATION_TERM};
use crate::types::charter::{Generation, Site};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_MIN, Index, RaftId, Term, Uuid};
use crate::types::status;

/// A recovery raises the term by this much, beyond any election that the lost members have held. So
/// an index and a term still identify one entry: no snapshot of a former formation fits the new
/// log, and a program sees no term twice.
pub const RECOVERY_TERMS: Term = 1_000_000;

/// The formation that a plan gives a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Succession {
    /// It must begin with the group's generation.
    pub formation: Uuid,
    /// The formations that it supersedes, besides those that the source knows.
    pub predecessors: Vec<Uuid>,
    /// The directory whose log continues. It is the first voter, whatever it was before.
    pub source: Site,
    /// The other members, lost ones too. No two are on one node.
    pub members: Vec<FormerMember>,
    /// The other surviving directories that hold the group, whether or not they are members.
    pub awaited: Vec<Site>,
}

/// A member that a recovered group lists again, as a learner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerMember {
    pub site: Site,
    /// It gets a vote once it has the state.
    pub is_voter: bool,
}

impl Succession {
    /// Continues with the members that `newest` has, or is changing to. A node that has two members
    /// there keeps one, which votes if either did: the surviving one, or else the later.
    pub fn new(formation: Uuid, source: Site, newest: &Membership, awaited: Vec<Site>) -> Self {
        let staying = |node_id| {
            newest.of_node(node_id).filter(|member| member.role() != ConfiguredRole::Leaving)
        };
        let survives =
            |member: &&MemberRecord| awaited.iter().any(|it| it.identity() == member.identity());
        let is_kept = |member: &&MemberRecord| {
            let kept = staying(member.node_id).max_by_key(survives);
            member.node_id != source.node_id && kept == Some(member)
        };
        let former = |member: &MemberRecord| FormerMember {
            site: member.site(),
            is_voter: staying(member.node_id).any(MemberRecord::is_or_becomes_voter),
        };
        let members = newest.members.iter().filter(is_kept).map(former).collect();
        Succession { formation, predecessors: Vec::new(), source, members, awaited }
    }

    /// Gives `membership` the new members. The source keeps its raft id, and the others get new
    /// ones, so no entry or snapshot in its log names them.
    fn assign_members(&self, membership: &mut Membership, meta: &Meta) -> Result<()> {
        let version = membership.machine_version();
        let witnesses = membership.members.iter().filter(|it| it.is_witness);
        let witnesses = Vec::from_iter(witnesses.map(MemberRecord::identity));
        let member = |raft_id, site: &Site, role| {
            let mut member = MemberRecord::new(raft_id, site.identity(), &site.address, role);
            member.machine_version = version;
            member.is_witness = witnesses.contains(&site.identity());
            member
        };
        membership.members = vec![member(meta.raft_id, &self.source, ConfiguredRole::Voter)];
        let mut raft_id = membership.next_raft_id().max(meta.raft_id.next());
        for FormerMember { site, is_voter } in self.members.iter().take(MEMBERS_MAX - 1) {
            let mut learner = member(raft_id, site, ConfiguredRole::Learner);
            learner.awaits_vote = *is_voter;
            membership.members.push(learner);
            raft_id = raft_id.next();
        }
        membership.set_next_raft_id(raft_id);
        membership.has_predecessor = true;
        for formation in [meta.formation].iter().chain(&self.predecessors) {
            if !formation.is_nil() && !membership.predecessors().any(|it| it == *formation) {
                membership.predecessors.push(formation.0.to_vec());
            }
        }
        Membership::from_bytes(&membership.to_bytes()).map(drop)
    }

    /// Whether the last record for the source has been written.
    fn is_recorded_in(&self, meta: &Meta) -> bool {
        meta.formation == self.formation || meta.successor == self.formation && meta.is_source()
    }

    /// The last record for the source.
    fn record_in(&self, mut meta: Meta) -> Record {
        meta.awaited.clone_from(&self.awaited);
        if meta.awaited.is_empty() {
            meta.enter_successor();
        }
        Record::Meta(meta.to_bytes())
    }
}

/// What the log of a stopped node says about a group.
#[derive(Clone, Debug, Default)]
pub struct HeldGroup {
    /// [`RaftId::NONE`] if the node waited to be added.
    pub raft_id: RaftId,
    /// The formation that the log is from.
    pub formation: Uuid,
    pub generation: Generation,
    /// The group is a catalog, which the replica has joined and was not removed from.
    pub is_member_of_catalog: bool,
    /// The formations that this one has superseded by recoveries, on whichever nodes.
    pub predecessors: Vec<Uuid>,
    /// The formation for which the replica is fenced. It then counts for no quorum of its
    /// own. So has a source that still waits for the other survivors.
    pub successor: Option<Uuid>,
    /// It was stopped as a second formation: see `health/conflicts.rs`.
    pub is_stopped: bool,
    pub has_on_disk_machine: bool,
    /// As last recorded: see [`memberships`]. Empty unless the replica has a log.
    pub members: Vec<status::Member>,
    /// The index up to which the state must come from a snapshot, because the log lacks those
    /// entries. `None` if it lacks none, or the state is on disk.
    pub snapshot_index_min: Option<Index>,
}

impl HeldGroup {
    /// **Errors**: `Corrupted`.
    pub fn of(group: &RecoveredGroup) -> Result<HeldGroup> {
        if group.meta.is_empty() {
            return Ok(HeldGroup::default());
        }
        let meta = Meta::from_bytes(&group.meta)?;
        let membership = recorded_membership(group, &meta)?.unwrap_or_default();
        let Meta { raft_id, formation, generation, successor, last_user_index, .. } = meta;
        let needs_snapshot = group.compacted_index > FORMATION_INDEX
            && !meta.is_witness
            && last_user_index.is_none();
        let is_catalog = meta.catalog == group.group_id;
        let restoring = group.unrestored.filter(|(snapshot, _)| !snapshot.is_nil());
        Ok(HeldGroup {
            raft_id,
            formation,
            generation,
            is_member_of_catalog: is_catalog && !formation.is_nil() && !meta.was_removed,
            // A source that waits already has the membership of its successor.
            predecessors: membership.predecessors().take_while(|it| *it != formation).collect(),
            successor: meta.is_fenced().then_some(successor),
            is_stopped: !meta.stop_reason.is_empty(),
            has_on_disk_machine: meta.has_on_disk_machine,
            members: membership.to_public(),
            snapshot_index_min: (restoring.map(|(_, index)| index))
                .or(needs_snapshot.then_some(group.compacted_index)),
        })
    }

    /// Whether the replica can be a source, given a snapshot from `snapshot_index_min` on.
    pub fn has_log(&self) -> bool {
        !self.members.is_empty()
    }

    /// Whether this node is the only member.
    pub fn is_alone(&self) -> bool {
        matches!(&self.members[..], [only] if only.raft_id == self.raft_id.raw())
    }

    /// Whether this node is a voter, and not the only member.
    pub fn votes_with_others(&self) -> bool {
        let is_own_vote = |member: &status::Member| {
            member.raft_id == self.raft_id.raw()
                && matches!(member.role, status::MemberRole::Voter | status::MemberRole::Witness)
        };
        self.members.len() > 1 && self.members.iter().any(is_own_vote)
    }
}

/// The membership with which the replica would start, and the last one in its log, which may be the
/// same. `None` unless it [has a log](HeldGroup::has_log).
///
/// **Errors**: `Corrupted`; any error from `reader`.
pub fn memberships(
    group: &RecoveredGroup,
    reader: &dyn EntryReader,
) -> Result<Option<[Membership; 2]>> {
    if group.meta.is_empty() {
        return Ok(None);
    }
    let Some(recorded) = recorded_membership(group, &Meta::from_bytes(&group.meta)?)? else {
        return Ok(None);
    };
    let mut applied = recorded.clone();
    let mut last = recorded;
    for_each_configuration(group, reader, |index, next| {
        // A configuration entry proves that the one before it is committed.
        applied = if index <= group.hard_state.commit { next.clone() } else { last.clone() };
        last = next;
    })?;
    Ok(Some([applied, last]))
}

/// The records that make this replica the source of a recovered group. Everything in its log counts
/// as committed from then on.
///
/// **Errors**: `MembershipInvalid` if the replica has no log; `Corrupted`; any error from `reader`.
pub fn continue_from(
    group: &RecoveredGroup,
    reader: &dyn EntryReader,
    succession: &Succession,
) -> Result<Vec<Record>> {
    if group.meta.is_empty() || group.membership.is_empty() {
        let message = format!("this node has no log of group {} to continue from", group.group_id);
        return Err(Error::rejected(Code::MembershipInvalid, message));
    }
    let mut meta = Meta::from_bytes(&group.meta)?;
    if succession.is_recorded_in(&meta) {
        return Ok(Vec::new());
    }
    let mut membership = commit_configurations(group, reader, &mut meta)?;
    succession.assign_members(&mut membership, &meta)?;
    let formation = meta.formation.0.to_vec();
    let kept = RecoveredLog { formation, term: group.last_term(), index: group.last_index };
    if !membership.recovered_logs.contains(&kept) {
        membership.recovered_logs.push(kept);
    }
    meta.fence(succession.formation);
    meta.was_removed = false;
    // No entry records the new membership, so the other members must start after this index.
    meta.repaired_index = group.last_index + 1;
    meta.distrusted.allow_last_resort();
    if meta.distrusted.allows_last_resort() {
        membership.inherited_skips = membership.skipped.len() as u64;
    }
    let term = group.hard_state.term.max(group.last_term() + RECOVERY_TERMS);
    Ok(vec![
        Record::Meta(meta.to_bytes()),
        Record::HardState(HardState { term, vote: meta.raft_id, commit: group.last_index }),
        Record::Membership { index: group.last_index, membership: membership.to_bytes() },
        succession.record_in(meta),
    ])
}

/// The records that make this node the source of a catalog whose log is replaced by `commands`,
/// which count as committed. `group` may be a log without records. No stored snapshot of the old
/// log fits the new one.
///
/// **Errors**: `Corrupted`.
pub fn begin_with(
    group: &RecoveredGroup,
    commands: &[Bytes],
    machine_version: u64,
    succession: &Succession,
) -> Result<Vec<Record>> {
    let mut meta = if group.meta.is_empty() {
        Meta::new(succession.source.identity().incarnation)
    } else {
        Meta::from_bytes(&group.meta)?
    };
    if succession.is_recorded_in(&meta) {
        return Ok(Vec::new());
    }
    meta.fence(succession.formation);
    meta.drop_log();
    meta.raft_id = meta.raft_id.max(RaftId::FIRST);
    meta.was_removed = false;
    meta.catalog = group.group_id;
    if meta.formation.is_nil() {
        meta.formation = succession.predecessors.last().copied().unwrap_or_default();
    }
    let mut membership = Membership::new(RaftId::FIRST);
    membership.feature_level = FEATURE_LEVEL_MIN;
    membership.predecessors = succession.predecessors.iter().map(|it| it.0.to_vec()).collect();
    if machine_version != 0 {
        membership.machine_versions.push(MachineVersion { since: 0, version: machine_version });
    }
    succession.assign_members(&mut membership, &meta)?;

    let term = group.hard_state.term.max(group.last_term()) + RECOVERY_TERMS;
    let raft_id = meta.raft_id;
    let entry = |(command, sequence): (&Bytes, u64)| {
        let mut data = BytesMut::new();
        // No run of a node has this boot counter.
        ProposalId { raft_id, boot: 0, sequence }.write(&mut data);
        data.extend_from_slice(command);
        Entry { index: FORMATION_INDEX + sequence, term, ..entry_of(data.freeze()) }
    };
    let hard_state = HardState { term, vote: raft_id, commit: FORMATION_INDEX };
    let mut records = vec![
        Record::Meta(meta.to_bytes()),
        Record::Reset {
            index: FORMATION_INDEX,
            term: FORMATION_TERM,
            membership: membership.to_bytes(),
            snapshot: Uuid::NIL,
            hard_state,
        },
        Record::Restored { snapshot: Uuid::NIL },
    ];
    records.extend(commands.iter().zip(1..).map(|it| Record::Entries(vec![entry(it)])));
    let commit = FORMATION_INDEX + commands.len() as u64;
    records.push(Record::HardState(HardState { commit, ..hard_state }));
    meta.has_foreign_state = false;
    meta.repaired_index = commit + 1;
    records.push(succession.record_in(meta));
    Ok(records)
}

/// The records with which any other replica gives way to `formation`. There are none if it runs in
/// that formation, or has never joined one.
///
/// A fenced replica returns only as a new member, even to its own formation, if a
/// later plan keeps that.
///
/// **Errors**: `Corrupted`.
pub fn fence(group: &RecoveredGroup, formation: Uuid) -> Result<Vec<Record>> {
    if group.meta.is_empty() {
        return Ok(Vec::new());
    }
    let mut meta = Meta::from_bytes(&group.meta)?;
    if meta.is_tombstone() || meta.formation == formation && !meta.is_fenced() {
        return Ok(Vec::new());
    }
    meta.fence(formation);
    Ok(vec![Record::Meta(meta.to_bytes())])
}

/// Whether a recovery would find a skipped entry whose effect a stored state may have.
///
/// **Errors**: `Corrupted`; any error from `reader`.
pub fn may_keep_skipped(group: &RecoveredGroup, reader: &dyn EntryReader) -> Result<bool> {
    if group.meta.is_empty() || group.membership.is_empty() {
        return Ok(false);
    }
    let mut meta = Meta::from_bytes(&group.meta)?;
    commit_configurations(group, reader, &mut meta)?;
    // No in-memory state machine starts from a snapshot that the log does not continue.
    let index_min = if meta.last_user_index.is_some() { 0 } else { group.compacted_index };
    Ok(meta.distrusted.end() > index_min)
}

/// `None` if the log has not begun, or a crash has interrupted its replacement.
fn recorded_membership(group: &RecoveredGroup, meta: &Meta) -> Result<Option<Membership>> {
    let is_replaced = meta.has_foreign_state && meta.awaits_successor();
    let has_log = !group.membership.is_empty() && !is_replaced;
    has_log.then(|| Membership::from_bytes(&group.membership)).transpose()
}

/// Returns the last membership in the log, whose versions and skips may already have taken effect.
/// Notes in `meta` the skips that the replica has not acted on.
fn commit_configurations(
    group: &RecoveredGroup,
    reader: &dyn EntryReader,
    meta: &mut Meta,
) -> Result<Membership> {
    // The replica has acted on the decisions up to here. An interrupted recovery also raises the
    // repaired index, but not the commit index.
    let noticed_index = meta.repaired_index.min(group.hard_state.commit);
    let mut last = Membership::from_bytes(&group.membership)?;
    for_each_configuration(group, reader, |index, next| {
        if index > noticed_index
            && let Some(skipped) = next.first_new_skip(&last)
        {
            meta.distrusted.add_skip(skipped, index);
        }
        if !is_on(Bug::RecoverWithAnOldMembership) {
            last = next;
        }
    })?;
    last.last_user_index = None;
    Ok(last)
}

/// Visits the configuration entries after the recorded membership, in order.
fn for_each_configuration(
    group: &RecoveredGroup,
    reader: &dyn EntryReader,
    mut visit: impl FnMut(Index, Membership),
) -> Result<()> {
    let mut next = group.membership_index.max(group.compacted_index) + 1;
    while next <= group.last_index {
        let entries = reader.read(next, group.last_index + 1, SCAN_BYTES_MAX)?;
        for entry in entries.iter().filter(|entry| entry.entry_type != EntryType::EntryNormal) {
            visit(entry.index, ConfChange::from_bytes(&entry.data)?.1);
        }
        next += entries.len() as u64;
    }
    Ok(())
}
