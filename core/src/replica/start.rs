//! Initializes the parts of a replica, from its log or for a new group.
//!
//! raft-rs starts with `applied` equal to its commit index, and with the configuration at that
//! index. The state machine may have applied less. The replica reads the entries in between from
//! the log, and hands them over itself.

use bytes::Bytes;

use super::consensus::{Consensus, InitialRaftState, ReplicaStorage};
use super::context::Context;
use super::data::conf_change::ConfChange;
use super::data::membership::Membership;
use super::data::meta::Meta;
use super::data::snapshot::{FORMATION_INDEX, FORMATION_TERM, SnapshotMeta};
use super::machine::MachineTracker;
use super::members::formation::{self, Unformed};
use super::members::{Members, founding, initial_members, succession};
use super::snapshots::Snapshots;
use crate::deliberate::{Bug, is_on};
use crate::log::{HardState, Record, RecoveredGroup};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId, Term, Uuid};
use crate::types::problem::ProblemKind;

/// What the log says about the group.
pub enum LoggedGroup<'a> {
    Unformed(Unformed),
    Formed(&'a RecoveredGroup),
}

/// Loads the meta, and begins to form the group if that is due.
///
/// **Errors**: `WrongIdentity`; `InitialMembersConflict`; `GroupExists`; `Unsupported`;
/// `Corrupted`.
pub fn examine<'a, C>(
    cx: &mut Context<C>,
    group: Option<&'a RecoveredGroup>,
) -> Result<LoggedGroup<'a>> {
    let charter = cx.options.charter.clone();
    let begin = |cx: &mut Context<C>| match &charter {
        Some(charter) => founding::start(cx, charter).map(LoggedGroup::Unformed),
        None => Ok(LoggedGroup::Unformed(formation::start(cx))),
    };
    let Some(group) = group.filter(|group| !group.meta.is_empty()) else {
        cx.meta.expects_empty_machine = cx.has_on_disk_machine();
        return begin(cx);
    };
    cx.meta = Meta::from_bytes(&group.meta)?;
    let begins_anew = match &charter {
        Some(charter) => founding::supersedes(cx, charter)?,
        None => formation::may_restart_formation(cx),
    };
    if begins_anew {
        return begin(cx);
    }
    check_identity(cx)?;
    if cx.meta.is_tombstone() {
        cx.meta.expects_empty_machine = cx.has_on_disk_machine();
        let group = cx.group_id();
        tracing::info!(group, "the group was forgotten on this node, which waits to be added");
        return Ok(LoggedGroup::Unformed(Unformed::Waiting));
    }
    check_witness(cx)?;
    if cx.meta.awaits_successor() {
        succession::connect(cx, group)?;
        return Ok(LoggedGroup::Unformed(Unformed::Waiting));
    }
    if !cx.meta.stop_reason.is_empty() {
        let problem = ProblemKind::Superseded.with(&*cx.meta.stop_reason);
        return Err(Error::of_problem(Code::WrongIdentity, problem));
    }
    // If the first record of the group was lost, the replica has never voted, so it can form again.
    let has_begun = group.compacted_index > 0 || !group.membership.is_empty();
    let has_formation = !cx.meta.formation.is_nil() || cx.meta.is_source();
    if has_formation && (has_begun || cx.meta.initial_nodes.is_empty()) {
        check_kind(cx).map(|()| LoggedGroup::Formed(group))
    } else {
        begin(cx)
    }
}

/// An option that was forgotten must not load a store that is larger than the memory.
fn check_kind<C>(cx: &Context<C>) -> Result<()> {
    if !cx.options.is_built_in || cx.meta.has_on_disk_machine == cx.has_on_disk_machine() {
        return Ok(());
    }
    let (place, option) =
        if cx.meta.has_on_disk_machine { ("on disk", "with") } else { ("in memory", "without") };
    let message = format!(
        "this member keeps the store of group {} {place}: start it {option} `store_directory`. To \
         change that, empty one member at a time while the others serve, or restore a backup",
        cx.group_id()
    );
    Err(Error::rejected(Code::InvalidArgument, message))
}

/// The others count on the state of a full member, and the log of a witness continues none.
fn check_witness<C>(cx: &Context<C>) -> Result<()> {
    if cx.meta.is_witness == cx.is_witness() {
        return Ok(());
    }
    let (kind, option) =
        if cx.meta.is_witness { ("a witness", "with") } else { ("a full member", "without") };
    let message = format!(
        "this data directory is that of {kind} of group {}: start it {option} `witness`. To change \
         its kind, start the node on an empty directory while the other members serve",
        cx.group_id()
    );
    Err(Error::rejected(Code::InvalidArgument, message))
}

fn check_identity<C>(cx: &Context<C>) -> Result<()> {
    let group = cx.group_id();
    if cx.meta.incarnation != cx.options.incarnation {
        let message = format!("the log of group {group} belongs to another data directory");
        return Err(Error::rejected(Code::WrongIdentity, message));
    }
    let nodes = formation::listed_nodes(cx);
    let formed_with = &cx.meta.initial_nodes;
    if nodes.is_empty() || formed_with.is_empty() || nodes == *formed_with {
        return Ok(());
    }
    if !cx.meta.formation.is_nil() {
        // Programs often keep starting with the same list, long after the members have changed.
        let message = "the group has formed: its list of initial members only helps to find them";
        tracing::debug!(group, "{message}");
        return Ok(());
    }
    let message = format!(
        "group {group} is still forming, with the nodes {formed_with:?}, not {nodes:?}: start it \
         with them, or stop it and call `forget_group` on each of its nodes to begin anew"
    );
    Err(Error::rejected(Code::InitialMembersConflict, message))
}

/// The parts that a start sets up, with an empty log.
pub struct Starter<'a, C> {
    pub cx: &'a mut Context<C>,
    pub members: &'a mut Members,
    pub machine: &'a mut MachineTracker,
    pub snapshots: &'a mut Snapshots<C>,
    pub log: ReplicaStorage,
}

impl<C> Starter<'_, C> {
    /// Restarts from the log. From now on the replica votes and acknowledges entries, however long
    /// its state machine takes to open.
    pub fn resume(mut self, group: &RecoveredGroup) -> Result<Consensus> {
        self.log.recover(group);
        // The log of a failed state machine may have been compacted beyond the snapshot.
        let interrupted = (group.unrestored)
            .filter(|(snapshot, index)| !snapshot.is_nil() && *index >= group.compacted_index);
        let commit = self.commit_index(group, interrupted.map_or(0, |(_, index)| index))?;
        self.load_membership(group, commit)?;
        let Starter { cx, members, machine, snapshots, mut log } = self;
        let membership = members.membership();
        let last_index = group.last_index;
        membership.check_level(cx.options.feature_level)?;
        membership.check_machine_version(cx.options.group.machine_version)?;
        initial_members::check_start(&cx.options.group, membership, &log, (commit, last_index))?;
        log.load_tail(commit)?;
        machine.resume(cx, (commit, last_index), interrupted);
        let stored = cx.options.stored_snapshot.take();
        let stored = if interrupted.is_none() { stored } else { None };
        snapshots.start(cx, &mut log, commit, stored.map(|it| *it))?;
        members.connect(cx);
        let hard_state = HardState { commit, ..term_and_vote(group) };
        let consensus = Consensus::start(
            cx,
            log,
            InitialRaftState { hard_state, applied: commit, membership },
        )?;
        let group = cx.group_id();
        let term = hard_state.term;
        let commit_index = commit;
        tracing::info!(
            group,
            term,
            commit_index,
            last_index,
            "the group is recovered from its log"
        );
        Ok(consensus)
    }

    /// What the log proves to be committed. A power cut can lose the newest commit index, and keep
    /// the records that followed from it.
    fn commit_index(&self, group: &RecoveredGroup, restoring_index: Index) -> Result<Index> {
        // A snapshot contains only committed entries, and only a membership in force is recorded.
        let proofs = [group.compacted_index, restoring_index, group.membership_index];
        let recorded = proofs.into_iter().fold(group.hard_state.commit, Index::max);
        if recorded > group.last_index {
            let message = format!(
                "the log of group {} ends at index {} and says that {recorded} is committed",
                group.group_id, group.last_index
            );
            return Err(Error::rejected(Code::Corrupted, message));
        }
        // A replica must be at most one configuration behind its log, since quorums that are two
        // changes apart need not overlap. A leader appends a configuration entry only when the
        // previous one is committed, so all but the last one are.
        let mut commit = recorded;
        let mut newest = recorded;
        self.log.for_each_configuration(recorded, group.last_index, |entry| {
            commit = std::mem::replace(&mut newest, entry.index);
            Ok(())
        })?;
        let is_trusting = commit > recorded && is_on(Bug::TrustTheRecordedCommitIndex);
        Ok(if is_trusting { recorded } else { commit })
    }

    /// Loads the recorded membership, and applies the later configuration entries up to `commit`.
    fn load_membership(&mut self, group: &RecoveredGroup, commit: Index) -> Result<()> {
        let Starter { cx, members, machine, log, .. } = self;
        if !group.membership.is_empty() {
            let recorded = Membership::from_bytes(&group.membership)?;
            members.load(group.membership_index, recorded, group.membership.clone());
        }
        let from = group.membership_index.max(group.compacted_index);
        log.for_each_configuration(from, commit, |entry| {
            if is_on(Bug::ForgetTheConfigurationAtRestart) {
                return Ok(());
            }
            let (change, next) = ConfChange::from_bytes(&entry.data)?;
            machine.notice_skipped(cx, (members.membership(), &next), entry.index, None)?;
            members.load(entry.index, next, change.membership().clone());
            Ok(())
        })
    }

    /// Begins the log of a group that has just formed. All initial members begin with the same.
    pub fn begin_group(self, membership: Membership) -> Result<Consensus> {
        let Starter { cx, members, machine, snapshots, mut log } = self;
        let backup = cx.options.initial_state.clone();
        let (snapshot, index, term) = match &backup {
            Some(backup) => (backup.snapshot, backup.index, backup.term),
            None => (Uuid::NIL, FORMATION_INDEX, FORMATION_TERM),
        };
        let hard_state = HardState { term, vote: RaftId::NONE, commit: index };
        let bytes = membership.to_bytes();
        members.begin(index, membership, bytes.clone());
        let ticket = cx.outbox.record(Record::Reset {
            index,
            term,
            membership: bytes,
            snapshot,
            hard_state,
        });
        if backup.is_some() {
            // The stored snapshot names no members.
            let meta = SnapshotMeta { snapshot, index, term, membership: Bytes::new() };
            machine.on_log_replaced(meta, Some(ticket));
        } else {
            cx.outbox.record(Record::Restored { snapshot });
            machine.begin_group(index);
        }
        cx.meta.keyless_index = None;
        cx.meta.last_user_index = backup.and_then(|backup| backup.last_user_index);
        cx.sync_meta();
        log.reset(index, term);
        snapshots.on_log_replaced(cx, index);
        members.connect(cx);
        let membership = members.membership();
        Consensus::start(cx, log, InitialRaftState { hard_state, applied: index, membership })
    }

    /// Replaces the log of a fenced replica by a snapshot of the successor, whose
    /// leader is in `leader_term`, and lists this node as `raft_id`.
    pub fn join_successor(
        self,
        raft_id: RaftId,
        leader_term: Term,
        first: SnapshotMeta,
    ) -> Result<Consensus> {
        let Starter { cx, members, machine, snapshots, mut log } = self;
        initial_members::check_joining(&cx.options.group)?;
        let SnapshotMeta { snapshot, index, term, membership } = first.clone();
        tracing::info!(
            group = cx.group_id(),
            index,
            "the recovered state replaces this node's own"
        );
        // Between these two records of the meta, the log counts for neither formation.
        cx.meta.drop_log();
        cx.record_meta();
        let hard_state = HardState { term: leader_term, vote: RaftId::NONE, commit: index };
        members.reset(
            cx,
            &first,
            Record::Reset { index, term, membership, snapshot, hard_state },
        )?;
        cx.meta.enter_successor();
        cx.meta.raft_id = raft_id;
        cx.meta.has_foreign_state = !machine.is_absent();
        machine.on_log_replaced(first, Some(cx.sync_meta()));
        log.reset(index, term);
        snapshots.on_log_replaced(cx, index);
        let membership = members.membership();
        Consensus::start(cx, log, InitialRaftState { hard_state, applied: index, membership })
    }

    /// Starts a replica that a running group has added. It knows no member until its first
    /// snapshot.
    pub fn join(self) -> Result<Consensus> {
        let membership = self.members.membership();
        Consensus::start(
            self.cx,
            self.log,
            InitialRaftState { hard_state: HardState::default(), applied: 0, membership },
        )
    }
}

/// A crash may keep entries but lose the record of their term, which follows them. The replica has
/// then cast no vote in that term, since a vote is sent only once it is durable.
fn term_and_vote(group: &RecoveredGroup) -> HardState {
    let recorded = group.hard_state;
    let log_term = group.last_term();
    if recorded.term < log_term || recorded.term > log_term && is_on(Bug::ForgetTheTerm) {
        return HardState { term: log_term, vote: RaftId::NONE, ..recorded };
    }
    let forgets = recorded.vote != RaftId::NONE && is_on(Bug::ForgetTheVote);
    HardState { vote: if forgets { RaftId::NONE } else { recorded.vote }, ..recorded }
}
