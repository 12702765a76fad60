//! A replica's persistent metadata: its raft id, the incarnation of its data directory, and how the
//! group was formed. It is a single log record, rewritten whenever it changes.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message as _;
use sha2::{Digest, Sha256};

use super::distrust::{DistrustedStates, IndexRange};
use super::snapshot::InitialState;
use crate::options::InitialMember;
use crate::types::charter::{
    Charter, Generation, Site, UndeletedState, generation_of, with_generation,
};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_MIN, GroupId, Index, NodeId, RaftId, Uuid};
use crate::types::message::BootstrapChoice;

#[derive(Clone, PartialEq, prost::Message)]
struct MetaRecord {
    #[prost(uint64, tag = "1")]
    raft_id: u64,
    #[prost(bytes = "bytes", tag = "2")]
    incarnation: Bytes,
    /// Empty until the group is formed.
    #[prost(bytes = "bytes", tag = "3")]
    formation: Bytes,
    /// The node ids of the initial members, ascending: initial member i has raft id i + 1. Empty if
    /// the node joined later.
    #[prost(uint64, repeated, tag = "4")]
    initial_nodes: Vec<u64>,
    #[prost(message, repeated, tag = "5")]
    stored: Vec<StoredIncarnation>,
    #[prost(bytes = "bytes", tag = "6")]
    members: Bytes,
    #[prost(uint64, optional, tag = "7")]
    last_user_index: Option<u64>,
    #[prost(message, optional, tag = "8")]
    successor: Option<Successor>,
    #[prost(uint64, tag = "9")]
    failed_through: u64,
    #[prost(uint64, tag = "10")]
    repaired_index: u64,
    #[prost(message, repeated, tag = "11")]
    forgotten: Vec<ForgottenMember>,
    #[prost(string, tag = "12")]
    stop_reason: String,
    #[prost(bool, tag = "13")]
    has_foreign_state: bool,
    #[prost(bool, tag = "14")]
    expects_empty_machine: bool,
    #[prost(uint64, tag = "15")]
    released_index: u64,
    #[prost(message, repeated, tag = "16")]
    log_marks: Vec<LogMark>,
    #[prost(uint64, tag = "17")]
    snapshot_unix_seconds: u64,
    #[prost(bool, tag = "18")]
    has_long_pauses: bool,
    #[prost(message, repeated, tag = "19")]
    distrusted: Vec<IndexRange>,
    #[prost(bool, tag = "20")]
    allows_last_resort: bool,
    #[prost(uint64, tag = "21")]
    generation: u64,
    #[prost(bool, tag = "22")]
    was_removed: bool,
    #[prost(message, optional, tag = "23")]
    undeleted_state: Option<UndeletedState>,
    #[prost(uint64, optional, tag = "24")]
    keyless_index: Option<u64>,
    #[prost(bool, tag = "25")]
    has_on_disk_machine: bool,
    #[prost(bool, tag = "26")]
    is_witness: bool,
    #[prost(message, optional, tag = "27")]
    voided: Option<IndexRange>,
    #[prost(message, optional, tag = "30")]
    choice: Option<BootstrapChoice>,
    #[prost(uint64, tag = "40")]
    catalog: u64,
    #[prost(bytes = "bytes", tag = "41")]
    data: Bytes,
    #[prost(bool, tag = "42")]
    was_deleted: bool,
    #[prost(bool, tag = "43")]
    has_joined: bool,
}

/// A committed entry, and a running total of the bytes of log up to it.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct LogMark {
    #[prost(uint64, tag = "1")]
    pub index: Index,
    #[prost(uint64, tag = "2")]
    pub total_bytes: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Successor {
    #[prost(bytes = "bytes", tag = "1")]
    formation: Bytes,
    #[prost(message, repeated, tag = "2")]
    awaited: Vec<AwaitedSite>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct AwaitedSite {
    #[prost(uint64, tag = "1")]
    node_id: u64,
    #[prost(bytes = "bytes", tag = "2")]
    incarnation: Bytes,
    #[prost(string, tag = "3")]
    address: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ForgottenMember {
    #[prost(uint64, tag = "1")]
    raft_id: u64,
    #[prost(bytes = "bytes", tag = "2")]
    formation: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct StoredIncarnation {
    #[prost(uint64, tag = "1")]
    raft_id: u64,
    #[prost(bytes = "bytes", tag = "2")]
    incarnation: Bytes,
    #[prost(uint64, tag = "3")]
    machine_version: u64,
    #[prost(uint32, tag = "4")]
    feature_level: u32,
    #[prost(bool, tag = "5")]
    is_witness: bool,
}

/// What an initial member supported when it began to form its group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FounderVersions {
    pub machine_version: u64,
    /// 0 in what 1.0.0-rc.1 has stored.
    pub feature_level: u32,
    pub is_witness: bool,
}

/// A replica's persistent metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Meta {
    /// [`RaftId::NONE`] while the replica waits to be added.
    pub raft_id: RaftId,
    pub incarnation: Uuid,
    /// Nil until the group is formed.
    pub formation: Uuid,
    /// A tombstone keeps it: see `members/founding.rs`.
    pub generation: Generation,
    /// The id of the catalog that has started the group, or that the group is; else 0.
    pub catalog: GroupId,
    /// The `data` of its charter, so that a recovery can rebuild its record.
    pub data: Bytes,
    /// Only in a tombstone: the catalog has deleted this generation.
    pub was_deleted: bool,
    /// The replica has learned of its removal, perhaps only from another member, and has served no
    /// linearizable read since. So its state may be arbitrarily old, even if it was added again. It
    /// has no effect on consensus: after a restart, the replica takes part until it is told again.
    pub was_removed: bool,
    /// As this member, a node with `join` has once been without the problem `Joining`.
    pub has_joined: bool,
    pub initial_nodes: Vec<NodeId>,
    /// The incarnations of the initial members that are known so far.
    pub stored: BTreeMap<RaftId, Uuid>,
    /// With what each of them began to form the group, unless that is the default.
    pub versions: BTreeMap<RaftId, FounderVersions>,
    /// The digest of the initial members' list; nil if the node joined later.
    pub members: Uuid,
    /// How an operator wants the group to begin; the default if the node joined later.
    pub choice: BootstrapChoice,
    /// For an on-disk state machine, the last entry passed to it before the newest snapshot. If it
    /// has applied this entry when it opens, it needs none of the compacted log. `None` if the
    /// newest snapshot is of an in-memory state machine.
    pub last_user_index: Option<Index>,
    /// Set before an on-disk state machine gets an entry that depends on an idempotency key: the
    /// group had no key up to this index. The later ones are in the log, or in a stored snapshot.
    pub keyless_index: Option<Index>,
    /// The kind of state machine with which this was last written. False in 1.0.0-rc.1.
    pub has_on_disk_machine: bool,
    pub is_witness: bool,
    /// The formation for which the replica is fenced, or nil: see `members/succession.rs`.
    pub successor: Uuid,
    /// If the successor begins with this log, the survivors that may not be fenced yet.
    pub awaited: Vec<Site>,
    /// The states that the state machine must not continue from, since the group skips an entry.
    pub distrusted: DistrustedStates,
    /// A recovery has continued from a state with a skipped entry. The later effects of the former
    /// log were computed from other states, and are void.
    pub voided: IndexRange,
    /// The last entry of the batch in which `apply` failed. Up to here, entries are applied one at
    /// a time, so that the next error identifies the failing entry.
    pub failed_through: Index,
    /// The index at which the group was last recovered, or decided to skip an entry. No member is
    /// sent an older snapshot: it would replay the log without knowing of the repair.
    pub repaired_index: Index,
    /// For each formation that this node has forgotten, or left in a recovery, the highest raft id
    /// that it had there: see `members/tombstone.rs`.
    pub forgotten: BTreeMap<Uuid, RaftId>,
    /// Only a tombstone has one, and no replica is opened then: see `event_loop/stopped.rs`.
    pub undeleted_state: Option<UndeletedState>,
    /// A human-readable reason why the replica must not run; empty if it may. See
    /// `health/conflicts.rs`.
    pub stop_reason: String,
    /// The log was dropped in a recovery. Until a restore has ended, the state of an on-disk state
    /// machine belongs to the former formation, whatever its index.
    pub has_foreign_state: bool,
    /// No on-disk state machine has been opened with this log yet, so any existing state belongs to
    /// a different history.
    pub expects_empty_machine: bool,
    /// The index up to which the log was last dropped without a snapshot, until a state is
    /// restored: see `machine/released_log.rs`.
    pub released_index: Index,
    /// The size of the log, in ascending order: see `snapshots/log_size.rs`.
    pub log_marks: Vec<LogMark>,
    /// When the last snapshot was taken or installed while `snapshot_interval_ms` was set; 0 if
    /// that is unknown.
    pub snapshot_unix_seconds: u64,
    /// The last snapshot paused the state machine for long: see `snapshots/pause.rs`.
    pub has_long_pauses: bool,
}

impl Meta {
    /// The metadata of a replica that is not a member yet.
    pub fn new(incarnation: Uuid) -> Meta {
        Meta { incarnation, ..Meta::default() }
    }

    /// Whether the node has forgotten the group, and was not added again since.
    pub fn is_tombstone(&self) -> bool {
        self.raft_id == RaftId::NONE
            && (!self.forgotten.is_empty() || self.undeleted_state.is_some())
    }

    pub fn is_fenced(&self) -> bool {
        !self.successor.is_nil()
    }

    /// Whether the successor is to begin with this log, and waits for other survivors.
    pub fn is_source(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Whether the state is to be replaced by that of the successor.
    pub fn awaits_successor(&self) -> bool {
        self.is_fenced() && !self.is_source()
    }

    /// Leaves the formation for good, and waits for `successor`.
    pub fn fence(&mut self, successor: Uuid) {
        let forgotten = self.forgotten.entry(self.formation).or_default();
        *forgotten = self.raft_id.max(*forgotten);
        self.successor = successor;
        self.members = Uuid::NIL;
        self.awaited.clear();
        self.stop_reason.clear();
        // The other initial members must not form the old group again with this one.
        self.initial_nodes.clear();
        self.stored.clear();
    }

    pub fn enter_successor(&mut self) {
        self.formation = std::mem::take(&mut self.successor);
        self.generation = generation_of(self.formation);
    }

    /// Forgets all that refers to the indexes of the log, which is about to be replaced by that of
    /// another formation.
    pub fn drop_log(&mut self) {
        self.voided = IndexRange::default();
        self.failed_through = 0;
        self.repaired_index = 0;
        self.released_index = 0;
        self.last_user_index = None;
        self.keyless_index = None;
        self.distrusted = DistrustedStates::default();
        self.log_marks.clear();
        self.has_foreign_state = true;
    }

    pub fn versions_of(&self, raft_id: RaftId) -> FounderVersions {
        self.versions.get(&raft_id).copied().unwrap_or_default()
    }

    /// Records the versions of an initial member. Returns whether they changed.
    pub fn set_versions(&mut self, raft_id: RaftId, versions: FounderVersions) -> bool {
        let before = if versions == FounderVersions::default() {
            self.versions.remove(&raft_id)
        } else {
            self.versions.insert(raft_id, versions)
        };
        before.unwrap_or_default() != versions
    }

    /// The newest versions that all initial members support.
    pub fn common_versions(&self) -> FounderVersions {
        let all = || self.stored.keys().map(|raft_id| self.versions_of(*raft_id));
        FounderVersions {
            machine_version: all().map(|it| it.machine_version).min().unwrap_or(0),
            feature_level: all().map(|it| it.feature_level).min().unwrap_or(0),
            is_witness: false,
        }
    }

    /// The initial members that are known to be witnesses.
    pub fn initial_witnesses(&self) -> impl Iterator<Item = RaftId> + '_ {
        self.stored.keys().copied().filter(|raft_id| self.versions_of(*raft_id).is_witness)
    }

    pub fn to_bytes(&self) -> Bytes {
        let uuid = |uuid: &Uuid| Bytes::copy_from_slice(&uuid.0);
        let or_empty = |id: &Uuid| if id.is_nil() { Bytes::new() } else { uuid(id) };
        let stored = self.stored.iter().map(|(raft_id, incarnation)| StoredIncarnation {
            raft_id: raft_id.raw(),
            incarnation: uuid(incarnation),
            machine_version: self.versions_of(*raft_id).machine_version,
            feature_level: self.versions_of(*raft_id).feature_level,
            is_witness: self.versions_of(*raft_id).is_witness,
        });
        let forgotten = self.forgotten.iter().map(|(formation, raft_id)| ForgottenMember {
            raft_id: raft_id.raw(),
            formation: uuid(formation),
        });
        let awaited = self.awaited.iter().map(|site| AwaitedSite {
            node_id: site.node_id,
            incarnation: Bytes::copy_from_slice(&site.incarnation),
            address: site.address.clone(),
        });
        let successor = Successor { formation: uuid(&self.successor), awaited: awaited.collect() };
        let record = MetaRecord {
            raft_id: self.raft_id.raw(),
            incarnation: uuid(&self.incarnation),
            formation: or_empty(&self.formation),
            generation: self.generation,
            catalog: self.catalog,
            data: self.data.clone(),
            was_deleted: self.was_deleted,
            was_removed: self.was_removed,
            has_joined: self.has_joined,
            initial_nodes: self.initial_nodes.clone(),
            stored: stored.collect(),
            members: or_empty(&self.members),
            choice: (self.choice.number > 0).then(|| self.choice.clone()),
            last_user_index: self.last_user_index,
            keyless_index: self.keyless_index,
            has_on_disk_machine: self.has_on_disk_machine,
            is_witness: self.is_witness,
            successor: self.is_fenced().then_some(successor),
            voided: Some(self.voided).filter(|range| range.end > 0),
            failed_through: self.failed_through,
            repaired_index: self.repaired_index,
            forgotten: forgotten.collect(),
            undeleted_state: self.undeleted_state.clone(),
            stop_reason: self.stop_reason.clone(),
            has_foreign_state: self.has_foreign_state,
            expects_empty_machine: self.expects_empty_machine,
            released_index: self.released_index,
            log_marks: self.log_marks.clone(),
            snapshot_unix_seconds: self.snapshot_unix_seconds,
            has_long_pauses: self.has_long_pauses,
            distrusted: self.distrusted.ranges().to_vec(),
            allows_last_resort: self.distrusted.allows_last_resort(),
        };
        record.encode_to_vec().into()
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Meta> {
        let damaged = || {
            Error::rejected(
                Code::Corrupted,
                "the log's record of this replica's identity is damaged",
            )
        };
        let record = MetaRecord::decode(bytes).map_err(|_| damaged())?;
        let uuid = |bytes: &Bytes| Uuid::from_slice(bytes).ok_or_else(damaged);
        let or_nil = |bytes: &Bytes| if bytes.is_empty() { Ok(Uuid::NIL) } else { uuid(bytes) };
        let mut stored = BTreeMap::new();
        let mut versions = BTreeMap::new();
        for one in &record.stored {
            let StoredIncarnation { raft_id, machine_version, feature_level, is_witness, .. } =
                *one;
            stored.insert(RaftId::new(raft_id), uuid(&one.incarnation)?);
            versions.insert(
                RaftId::new(raft_id),
                FounderVersions { machine_version, feature_level, is_witness },
            );
        }
        versions.retain(|_, versions| *versions != FounderVersions::default());
        let successor = record.successor.unwrap_or_default();
        let site = |AwaitedSite { node_id, incarnation, address }| {
            Ok(Site { node_id, incarnation: uuid(&incarnation)?.0, address })
        };
        let forgotten = record
            .forgotten
            .iter()
            .map(|one| Ok((uuid(&one.formation)?, RaftId::new(one.raft_id))));
        let forgotten: BTreeMap<Uuid, RaftId> = forgotten.collect::<Result<_>>()?;
        let ascends =
            |a: &LogMark, b: &LogMark| a.index < b.index && a.total_bytes <= b.total_bytes;
        let is_tombstone = !forgotten.is_empty() || record.undeleted_state.is_some();
        if record.raft_id == 0 && !is_tombstone || !record.log_marks.is_sorted_by(ascends) {
            return Err(damaged());
        }
        Ok(Meta {
            raft_id: RaftId::new(record.raft_id),
            incarnation: uuid(&record.incarnation)?,
            formation: or_nil(&record.formation)?,
            generation: record.generation,
            catalog: record.catalog,
            data: record.data,
            was_deleted: record.was_deleted,
            was_removed: record.was_removed,
            has_joined: record.has_joined,
            initial_nodes: record.initial_nodes,
            stored,
            versions,
            members: or_nil(&record.members)?,
            choice: record.choice.unwrap_or_default(),
            last_user_index: record.last_user_index,
            keyless_index: record.keyless_index,
            has_on_disk_machine: record.has_on_disk_machine,
            is_witness: record.is_witness,
            successor: or_nil(&successor.formation)?,
            awaited: successor.awaited.into_iter().map(site).collect::<Result<_>>()?,
            distrusted: DistrustedStates::from_parts(record.distrusted, record.allows_last_resort),
            voided: record.voided.unwrap_or_default(),
            failed_through: record.failed_through,
            repaired_index: record.repaired_index,
            forgotten,
            undeleted_state: record.undeleted_state,
            stop_reason: record.stop_reason,
            has_foreign_state: record.has_foreign_state,
            expects_empty_machine: record.expects_empty_machine,
            released_index: record.released_index,
            log_marks: record.log_marks,
            snapshot_unix_seconds: record.snapshot_unix_seconds,
            has_long_pauses: record.has_long_pauses,
        })
    }
}

/// A digest of the initial members and their initial state, on which all of them must agree.
pub fn members_digest(
    group_id: GroupId,
    sorted: &[InitialMember],
    initial_state: Option<&InitialState>,
) -> Uuid {
    let mut hash = Sha256::new();
    hash.update(b"libraft initial members");
    hash.update(group_id.to_be_bytes());
    for member in sorted {
        hash.update(member.node_id.to_be_bytes());
        hash.update((member.address.len() as u64).to_be_bytes());
        hash.update(member.address.as_bytes());
    }
    let mut digest = uuid_of(hash);
    if let Some(InitialState { snapshot, index, term, machine_version, .. }) = initial_state {
        let mut hash = Sha256::new();
        hash.update(b"libraft initial state");
        hash.update(snapshot.0);
        hash.update(index.to_be_bytes());
        hash.update(term.to_be_bytes());
        if *machine_version != 0 {
            // A build that would ignore the version must not form a group with this one.
            hash.update(machine_version.to_be_bytes());
        }
        digest.0[8..].copy_from_slice(&hash.finalize()[..8]);
    }
    digest
}

/// Whether two digests cover the same list of members. The initial states may differ.
pub fn have_same_members(left: Uuid, right: Uuid) -> bool {
    left.0[..8] == right.0[..8]
}

/// Identifies a formed group by its initial members, the incarnations of their data directories,
/// and its initial versions. Replicas of one formation therefore start with the same membership.
pub fn formation_id(
    digest: Uuid,
    incarnations: &BTreeMap<RaftId, Uuid>,
    versions: FounderVersions,
    witnesses: impl Iterator<Item = RaftId>,
) -> Uuid {
    let mut hash = Sha256::new();
    hash.update(b"libraft formation");
    hash.update(digest.0);
    for (raft_id, incarnation) in incarnations {
        hash.update(raft_id.raw().to_be_bytes());
        hash.update(incarnation.0);
    }
    if versions.machine_version != 0 {
        hash.update(versions.machine_version.to_be_bytes());
    }
    if versions.feature_level > FEATURE_LEVEL_MIN {
        hash.update(versions.feature_level.to_be_bytes());
    }
    for witness in witnesses {
        hash.update(b"witness");
        hash.update(witness.raw().to_be_bytes());
    }
    uuid_of(hash)
}

/// The formation id of a group that a catalog has created.
pub fn chartered_formation_id(group_id: GroupId, charter: &Charter) -> Uuid {
    let mut hash = Sha256::new();
    hash.update(b"libraft chartered formation");
    hash.update(group_id.to_be_bytes());
    hash.update(charter.machine_version.to_be_bytes());
    for founder in &charter.founders {
        hash.update(founder.node_id.to_be_bytes());
        hash.update(founder.incarnation);
    }
    hash.update(&charter.backup);
    with_generation(uuid_of(hash), charter.generation)
}

/// The id of a snapshot. No two snapshots have the same one, even if different replicas take them.
pub fn snapshot_id(formation: Uuid, raft_id: RaftId, boot: u64, counter: u64) -> Uuid {
    let mut hash = Sha256::new();
    hash.update(b"libraft snapshot");
    hash.update(formation.0);
    hash.update(raft_id.raw().to_be_bytes());
    hash.update(boot.to_be_bytes());
    hash.update(counter.to_be_bytes());
    uuid_of(hash)
}

/// The id of a node's copy of a backup, from what identifies that. It may have the id of a snapshot
/// that a running group is about to send to this node.
pub fn restored_snapshot_id(backup: &[u8]) -> Uuid {
    let mut hash = Sha256::new();
    hash.update(b"libraft restored snapshot");
    hash.update(backup);
    uuid_of(hash)
}

/// The first half of a hash, marked as a UUID of version 8.
fn uuid_of(hash: Sha256) -> Uuid {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&hash.finalize()[..16]);
    Uuid(uuid::Builder::from_custom_bytes(bytes).into_uuid().into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_reads_back_who_it_is() {
        let meta = Meta {
            is_witness: true,
            raft_id: RaftId::new(2),
            incarnation: Uuid([7; 16]),
            formation: Uuid::NIL,
            generation: 12,
            catalog: 1,
            data: "a to m".into(),
            was_deleted: true,
            was_removed: true,
            has_joined: true,
            initial_nodes: vec![10, 20],
            stored: BTreeMap::from([
                (RaftId::new(1), Uuid([8; 16])),
                (RaftId::new(2), Uuid([7; 16])),
            ]),
            versions: BTreeMap::from([(
                RaftId::new(2),
                FounderVersions { machine_version: 5, feature_level: 2, is_witness: true },
            )]),
            members: Uuid([6; 16]),
            choice: BootstrapChoice { number: 2, backup: "name".to_string() },
            last_user_index: Some(99),
            has_on_disk_machine: true,
            keyless_index: Some(0),
            successor: Uuid([5; 16]),
            awaited: vec![Site { node_id: 20, incarnation: [3; 16], address: "b:1".to_string() }],
            distrusted: DistrustedStates::from_parts(vec![IndexRange { start: 2, end: 4 }], true),
            repaired_index: 71,
            voided: IndexRange { start: 60, end: 70 },
            failed_through: 71,
            forgotten: BTreeMap::from([(Uuid([4; 16]), RaftId::new(3))]),
            undeleted_state: Some(UndeletedState { generation: 11, data: Some(Bytes::new()) }),
            stop_reason: "why".to_string(),
            has_foreign_state: true,
            expects_empty_machine: true,
            released_index: 7,
            log_marks: vec![LogMark { index: 3, total_bytes: 40 }],
            snapshot_unix_seconds: 1_700_000_000,
            has_long_pauses: true,
        };
        assert_eq!(Meta::from_bytes(&meta.to_bytes()).unwrap(), meta);
        let formed = Meta { formation: Uuid([9; 16]), ..meta };
        assert_eq!(Meta::from_bytes(&formed.to_bytes()).unwrap(), formed);
        assert_eq!(Meta::from_bytes(&formed.to_bytes()[3..]).unwrap_err().code, Code::Corrupted);
    }
}
