//! Starts a replica, from its log or from nothing.
//!
//! raft-rs starts with `applied` equal to its commit index, and with the configuration of that index. The
//! state machine may have applied less. The replica reads the entries in between from the log, and hands
//! them to the machine itself.

use bytes::Bytes;
use raft::eraftpb::{self, ConfState, Entry, EntryType};
use raft::{Config, RawNode};

use super::apply::ApplyQueue;
use super::conf_change::ConfChange;
use super::core::{Phase, Replica};
use super::effect::MachineWork;
use super::entry_cache::EntryCache;
use super::event::{InitialState, SnapshotMeta};
use super::formation;
use super::initial_members;
use super::install::Installing;
use super::logging;
use super::membership::Membership;
use super::meta::Meta;
use super::ready::{message_bytes_max, messages_max};
use super::removal::Removal;
use super::storage::ReplicaStorage;
use crate::deliberate::{is_on, Bug};
use crate::log::{HardState, Record, RecoveredGroup};
use crate::machine::MachineKind;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Index;

/// A new group starts as if its log were compacted up to here. So a member that joins always begins with a
/// snapshot, which contains the membership.
pub const FORMATION_INDEX: Index = 1;
pub const FORMATION_TERM: u64 = 1;
const FIRST_RAFT_ID: u64 = 1;

/// Committed entries that raft-rs hands out at once, in bytes.
const COMMITTED_BYTES_MAX: u64 = 4 << 20;
/// Bytes of entries read at once in the search for configuration entries.
pub const FOLD_BYTES_MAX: u64 = 1 << 20;

/// Restores a replica from its log. Without one, the group forms, or the replica waits to be added.
pub fn recover<C>(replica: &mut Replica<C>, recovered: Option<&RecoveredGroup>) -> Result<()> {
    let is_on_disk = replica.options.machine_kind == MachineKind::OnDisk;
    let Some(group) = recovered.filter(|group| !group.meta.is_empty()) else {
        replica.meta.expects_empty_machine = is_on_disk;
        formation::start(replica);
        return Ok(());
    };
    replica.meta = Meta::from_bytes(&group.meta)?;
    if formation::may_begin_anew(replica) {
        formation::start(replica);
        return Ok(());
    }
    check_identity(replica)?;
    if replica.meta.is_tombstone() {
        replica.meta.expects_empty_machine = is_on_disk;
        let group = group.group_id;
        tracing::info!(group, "the group was forgotten on this node, which waits to be added");
        return Ok(());
    }
    if !replica.meta.stop_reason.is_empty() {
        return Err(Error::rejected(Code::WrongIdentity, replica.meta.stop_reason.clone()));
    }
    if !has_formed(&replica.meta, group) {
        formation::start(replica);
        return Ok(());
    }
    resume(replica, group)
}

fn has_formed(meta: &Meta, group: &RecoveredGroup) -> bool {
    // If the first record of the group was lost, the replica has never voted, so it can form again.
    let begun = group.compacted_index > 0 || !group.membership.is_empty();
    !meta.formation.is_nil() && (begun || meta.initial_nodes.is_empty())
}

fn check_identity<C>(replica: &Replica<C>) -> Result<()> {
    let options = &replica.options;
    if replica.meta.incarnation != options.incarnation {
        return Err(Error::rejected(
            Code::WrongIdentity,
            format!(
                "the log of group {} belongs to another data directory",
                options.group.group_id
            ),
        ));
    }
    let mut nodes: Vec<u64> =
        options.group.initial_members.iter().map(|member| member.node_id).collect();
    nodes.sort_unstable();
    let formed_with = &replica.meta.initial_nodes;
    if nodes.is_empty() || formed_with.is_empty() || nodes == *formed_with {
        return Ok(());
    }
    if !replica.meta.formation.is_nil() {
        // Programs often keep starting with the same list, long after the members have changed.
        tracing::debug!(
            group = options.group.group_id,
            "the group has formed: its list of initial members only helps to find them"
        );
        return Ok(());
    }
    Err(Error::rejected(
        Code::InitialMembersConflict,
        format!(
            "group {} is still forming, with the nodes {formed_with:?}, not {nodes:?}: start it with them, or stop it \
             and call `forget_group` on each of its nodes to begin anew",
            options.group.group_id
        ),
    ))
}

/// Restarts a replica from its log. From now on it votes and acknowledges entries, however long
/// its machine takes to open.
fn resume<C>(replica: &mut Replica<C>, group: &RecoveredGroup) -> Result<()> {
    let mut storage = new_storage(replica);
    storage.recover(group);
    let hard_state = remembered(group);
    let unrestored = group.unrestored.filter(|(snapshot, _)| !snapshot.is_nil());
    // The log of a failed state machine may have been compacted beyond the snapshot.
    let unrestored = unrestored.filter(|(_, index)| *index >= group.compacted_index);
    // A snapshot contains committed entries only. A power cut can lose the newest commit index, and keep the
    // record that names the snapshot.
    let restored_to = unrestored.map_or(0, |(_, index)| index);
    let commit = hard_state.commit.max(group.compacted_index).max(restored_to);
    // A membership is recorded only once it is in force.
    let commit = commit.max(group.membership_index);
    if commit > group.last_index {
        return Err(Error::rejected(
            Code::Corrupted,
            format!(
                "the log of group {} ends at index {} and says that {commit} is committed",
                replica.options.group.group_id, group.last_index
            ),
        ));
    }
    let commit = implied_commit(&storage, commit, group.last_index)?;
    if !group.membership.is_empty() {
        replica.membership = Membership::from_bytes(&group.membership)?;
        replica.membership.last_user_index = None;
        let index = group.membership_index;
        replica.history.push_back((index, group.membership.clone()));
    }
    fold(replica, &storage, group.membership_index.max(group.compacted_index), commit)?;
    replica.membership.check_level(replica.options.feature_level)?;
    replica.membership.check_machine_version(replica.options.group.machine_version)?;
    let tail = (commit, group.last_index);
    initial_members::check_start(&replica.options.group, &replica.membership, &storage, tail)?;
    if replica.membership.is_joint() && is_on(Bug::ForgetTheOldHalf) {
        replica.membership = replica.membership.after_joint();
    }
    // A state machine that the log has never seen was given no entries. At most it was restored, and that is repeated.
    let is_new = replica.meta.expects_empty_machine;
    replica.last_index_at_start = if is_new { restored_to } else { group.last_index };
    replica.apply = ApplyQueue::new(0, commit);
    replica.snapshots.start(group.compacted_index, group.last_index);
    replica.comparisons.start(group.last_index);
    replica.snapshots.unrestored = unrestored;
    if let Some(stored) = replica.options.stored_snapshot.take().filter(|_| unrestored.is_none()) {
        if replica.options.machine_kind == MachineKind::OnDisk {
            // The node may have stopped before the copy could be replaced.
            replica.snapshots.has_superfluous_state = true;
        } else if storage.term_of(stored.index) == Some(stored.term) {
            replica.snapshots.start(stored.index, group.last_index);
            if let Some(snapshot) = stored.to_raft() {
                storage.set_snapshot(snapshot);
            }
        }
    }
    replica.phase = Phase::Active;
    make_raft(replica, storage, HardState { commit, ..hard_state }, commit)?;
    tracing::info!(
        group = replica.options.group.group_id,
        term = hard_state.term,
        commit_index = commit,
        last_index = group.last_index,
        "the group is recovered from its log"
    );
    replica.out.peers = Some(replica.peers());
    if replica.membership.is_dead(replica.meta.raft_id) {
        replica.removed(Removal::default());
    }
    Ok(())
}

/// The machine is open, and has applied everything up to `machine_applied`.
///
/// **Errors**: `MachineAhead`.
pub fn machine_opened<C>(replica: &mut Replica<C>, machine_applied: Index) -> Result<()> {
    replica.snapshots.restore_delay = None;
    if std::mem::replace(&mut replica.apply.is_open, true) {
        return Ok(());
    }
    let last_index = match replica.options.machine_kind {
        // The log may have grown past the index of a foreign state while that was being opened.
        MachineKind::OnDisk if !is_on(Bug::AdoptAForeignState) => replica.last_index_at_start,
        _ => replica.raft.as_ref().map_or(0, |raft| raft.raft.raft_log.last_index()),
    };
    if machine_applied > last_index {
        let group = replica.options.group.group_id;
        let message = match last_index == 0 || replica.meta.expects_empty_machine {
            true => format!(
                "the state machine has applied up to index {machine_applied}, but this node had no log of group {group}. If its data \
                 directory is not mounted, mount it. If that was emptied, or the group forgotten, move the files of the state machine \
                 away and start again"
            ),
            false => format!(
                "the state machine has applied up to index {machine_applied} and the log of group {group} ends at {last_index}: they do \
                 not belong together, or the log has lost entries. {}",
                Error::REPLACE_NODE
            ),
        };
        return Err(Error::rejected(Code::MachineAhead, message));
    }
    if std::mem::take(&mut replica.meta.expects_empty_machine) && replica.meta.raft_id != 0 {
        replica.record_before_applying();
    }
    // A snapshot that has arrived in the meantime replaces whatever the machine has.
    let Some(raft) = replica.raft.as_mut().filter(|_| replica.snapshots.installing.is_none())
    else {
        return Ok(());
    };
    // Whatever the machine has applied was committed. The log may not know it: a power cut can lose the
    // newest commit index, which is never synced by itself.
    if machine_applied > raft.raft.raft_log.committed {
        raft.raft.raft_log.commit_to(machine_applied);
    }
    let compacted_index = raft.store().compacted_index();
    let commit = raft.raft.raft_log.committed;
    if let Some((snapshot, index)) = replica.snapshots.unrestored.take() {
        let term = raft.store().term_of(index).unwrap_or(0);
        let holds = |(since, _): &&(Index, Bytes)| *since <= index;
        let membership = replica.history.iter().rev().find(holds);
        let membership = membership.map_or_else(Bytes::new, |(_, membership)| membership.clone());
        replica.apply.go_on_from(index);
        replica.snapshots.restoring(SnapshotMeta { snapshot, index, term, membership });
        replica.out.work.push(MachineWork::Restore { snapshot, index, term });
        return Ok(());
    }
    let applied = match lacks_nothing(replica, machine_applied) {
        true => machine_applied.max(compacted_index),
        false => machine_applied.max(FORMATION_INDEX.min(commit)),
    };
    let given = match applied < commit {
        true if is_on(Bug::SkipAnEntryAfterARestart) => applied + 1,
        _ if applied > compacted_index && is_on(Bug::ApplyTwiceAfterARestart) => applied - 1,
        _ => applied,
    };
    replica.apply.begin(given);
    replica.apply.set_last_user_index(machine_applied);
    replica.snapshots.machine_synced(machine_applied);
    let has_skipped = replica.check_skipped(machine_applied).is_ok();
    replica.snapshots.needs_state = applied < compacted_index || !has_skipped;
    if replica.snapshots.needs_state {
        replica.apply.waits_for_restore = true;
        let why = match has_skipped {
            true => "the state machine's state ends before the log begins",
            false => "the state machine has applied an entry that the group skips",
        };
        let is_alone = matches!(&replica.membership.members[..], [only] if only.raft_id == replica.meta.raft_id);
        let outlook = match is_alone && has_skipped {
            true => "this node has lost its state, and no other member has the state: put its files back, recover another node, or restore a backup",
            false => "the replica waits for a snapshot of another member",
        };
        let message = format!("{why}; {outlook}");
        replica.snapshots.search.cause = Some(Error::rejected(Code::RestoreFailed, message));
    }
    if has_skipped {
        // A read may have waited for the machine. In a quiet group no entry follows that would complete it.
        replica.reads.applied(replica.apply.applied(), &mut replica.out.completions);
    }
    Ok(())
}

/// The hard state of a log. A crash may keep entries and lose the record of their term, which follows them. The replica has cast
/// no vote in that term then, since a vote leaves only once it is durable.
fn remembered(group: &RecoveredGroup) -> HardState {
    let mut hard_state = group.hard_state;
    if hard_state.vote != 0 && is_on(Bug::ForgetTheVote) {
        hard_state.vote = 0;
    }
    let log_term = group.last_term();
    if hard_state.term < log_term || hard_state.term > log_term && is_on(Bug::ForgetTheTerm) {
        hard_state = HardState { term: log_term, vote: 0, ..hard_state };
    }
    hard_state
}

/// The commit index that follows from the configuration entries after the `recorded` one.
///
/// A configuration comes into force when it is committed. That is safe only while a replica is at most one configuration behind
/// its log: quorums that are two changes apart need not overlap. A crash may keep entries and lose the commit index that arrived
/// with them. But a leader appends a configuration entry only when the previous one is committed, so all but the last one are.
fn implied_commit(storage: &ReplicaStorage, recorded: Index, last_index: Index) -> Result<Index> {
    let (mut commit, mut newest) = (recorded, recorded);
    for_each_configuration(storage, recorded, last_index, |entry| {
        commit = std::mem::replace(&mut newest, entry.index);
        Ok(())
    })?;
    Ok(if commit > recorded && is_on(Bug::TrustTheRecordedCommitIndex) { recorded } else { commit })
}

/// Whether an on-disk machine has all entries that were compacted. Its applied index may still be below the
/// compacted one, since it never sees the library's own entries.
fn lacks_nothing<C>(replica: &Replica<C>, machine_applied: Index) -> bool {
    replica.options.machine_kind == MachineKind::OnDisk
        && replica.meta.last_user_index.is_some_and(|shown| machine_applied >= shown)
}

/// Applies the configuration entries in `(from, to]` to the membership, each exactly once.
fn fold<C>(
    replica: &mut Replica<C>,
    storage: &ReplicaStorage,
    from: Index,
    to: Index,
) -> Result<()> {
    for_each_configuration(storage, from, to, |entry| {
        if !is_on(Bug::ForgetTheConfigurationAtRestart) {
            let (change, membership) = ConfChange::from_bytes(&entry.data)?;
            replica.notice_skipped(&membership, entry.index);
            replica.membership = membership;
            replica.history.push_back((entry.index, change.membership().clone()));
        }
        Ok(())
    })
}

/// Visits the configuration entries in `(from, to]`, in order.
pub fn for_each_configuration(
    storage: &ReplicaStorage,
    from: Index,
    to: Index,
    mut visit: impl FnMut(&Entry) -> Result<()>,
) -> Result<()> {
    let mut next = from + 1;
    while next <= to {
        let entries = storage.read_now(next, to + 1, FOLD_BYTES_MAX)?;
        let is_configuration = |entry: &&Entry| entry.entry_type != EntryType::EntryNormal;
        entries.iter().filter(is_configuration).try_for_each(&mut visit)?;
        next += entries.len() as u64;
    }
    Ok(())
}

pub fn new_storage<C>(replica: &Replica<C>) -> ReplicaStorage {
    let options = &replica.options;
    let cache = EntryCache::new(options.group.entry_cache_bytes, message_bytes_max(options));
    ReplicaStorage::new(replica.reader.clone(), cache)
}

/// Creates the raft-rs node, which counts everything up to `applied` as applied.
pub fn make_raft<C>(
    replica: &mut Replica<C>,
    mut storage: ReplicaStorage,
    hard_state: HardState,
    applied: Index,
) -> Result<()> {
    let options = &replica.options;
    let raft_hard_state = eraftpb::HardState {
        term: hard_state.term,
        vote: hard_state.vote,
        commit: hard_state.commit,
        ..eraftpb::HardState::default()
    };
    storage.set_initial(raft_hard_state, configuration(replica));
    replica.inflight_messages_max = messages_max(options, 0);
    let message_bytes = message_bytes_max(options);
    let config = Config {
        id: replica.meta.raft_id,
        election_tick: options.node.election_ticks as usize,
        heartbeat_tick: options.node.heartbeat_ticks as usize,
        applied,
        max_size_per_msg: message_bytes,
        max_inflight_msgs: replica.inflight_messages_max,
        check_quorum: true,
        pre_vote: true,
        // The replica enforces the limit itself. raft-rs refuses one that is smaller than a message.
        max_uncommitted_size: options.group.pending_bytes_max.max(message_bytes),
        max_committed_size_per_ready: COMMITTED_BYTES_MAX,
        ..Config::default()
    };
    let logger = logging::logger(options.group.group_id, replica.meta.raft_id);
    let raft = RawNode::new(&config, storage, &logger).map_err(|error| {
        Error::rejected(Code::Corrupted, format!("raft cannot start from this log: {error}"))
    })?;
    replica.raft = Some(raft);
    replica.campaign_if_alone();
    Ok(())
}

/// The configuration that raft-rs starts with.
fn configuration<C>(replica: &Replica<C>) -> ConfState {
    let mut configuration = replica.membership.conf_state();
    if !configuration.learners.is_empty() && is_on(Bug::CountTheVotesOfLearners) {
        let learners = configuration.take_learners();
        configuration.mut_voters().extend(learners);
    }
    configuration
}

/// Begins the log of a group that has just formed. All initial members begin with the same log.
pub fn begin_group<C>(replica: &mut Replica<C>, membership: Membership) -> Result<()> {
    let bytes = membership.to_bytes();
    let restored = replica.options.initial_state.clone();
    let is_restored = restored.is_some();
    let InitialState { snapshot, index, term, last_user_index, .. } =
        restored.unwrap_or(InitialState {
            snapshot: crate::types::ids::Uuid::NIL,
            index: FORMATION_INDEX,
            term: FORMATION_TERM,
            last_user_index: None,
            machine_version: 0,
        });
    let hard_state = HardState { term, vote: 0, commit: index };
    let first = bytes.clone();
    replica.out.records.push(Record::Reset {
        index,
        term,
        membership: first,
        snapshot,
        hard_state,
    });
    if !is_restored {
        // There is no state to restore.
        replica.out.records.push(Record::Restored { snapshot });
    }
    replica.meta.last_user_index = last_user_index;
    replica.out.records.push(Record::Meta(replica.meta.to_bytes()));
    replica.out.must_sync = true;
    replica.persist.requires_sync();
    let mut storage = new_storage(replica);
    storage.reset(index, term);
    replica.membership = membership;
    replica.history.push_back((index, bytes));
    if is_restored {
        replica.apply.jump(index);
        let recorded_with = Some(replica.persist.next_number());
        // The stored snapshot names no members.
        let snapshot = SnapshotMeta { snapshot, index, term, membership: Bytes::new() };
        replica.snapshots.replaced(Installing { snapshot, durable: false, recorded_with });
    } else {
        // The machine may be open already. It lacks nothing, since the group has no earlier entries.
        replica.apply.begin_group(index);
        replica.snapshots.start(index, index);
        replica.snapshots.machine_synced(index);
    }
    replica.phase = Phase::Active;
    make_raft(replica, storage, hard_state, index)?;
    replica.out.peers = Some(replica.peers());
    if replica.meta.raft_id == FIRST_RAFT_ID {
        // One member campaigns at once, so that a new group need not wait for an election timeout.
        if is_restored {
            replica.trouble.leaderless_term = Some(term);
        } else {
            replica.campaign();
        }
    }
    Ok(())
}

/// Starts raft-rs in a replica that waited to be added, under the raft id that a
/// leader or a candidate gave it.
pub fn adopt<C>(replica: &mut Replica<C>) -> Result<()> {
    replica.out.records.push(Record::Meta(replica.meta.to_bytes()));
    replica.out.must_sync = true;
    replica.persist.requires_sync();
    let storage = new_storage(replica);
    replica.phase = Phase::Active;
    make_raft(replica, storage, HardState::default(), 0)
}
