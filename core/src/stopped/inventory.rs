//! What a recovery plan must know of one data directory.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::text_file;
use crate::catalog::rebuild::{CatalogListing, CatalogReplay};
use crate::directory::DirectoryIdentity;
use crate::disk::Disk;
use crate::log::{EntryReader, Log, RecoveredGroup};
use crate::replica::{
    HeldGroup, Meta, has_released_log, may_keep_skipped, memberships, payload_of,
};
use crate::snapshot::{MANIFESTS, Manifest, SnapshotStore};
use crate::types::charter::{Generation, UndeletedState};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, NodeId, RaftId, Term, Uuid};
use crate::types::message::PeerIdentity;

/// How many bytes of entries are read at once.
const READ_BYTES: u64 = 4 << 20;

/// What the directory of a stopped node holds, for [`plan`](super::plan()). It has the members and
/// the `data` of the groups, but none of their entries or states.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory {
    pub(super) cluster: String,
    pub(super) directory: PeerIdentity,
    pub(super) is_marked: bool,
    /// The plans that it has applied, so that no later plan has the id of one of them.
    pub(super) plans: Vec<Uuid>,
    /// The directories that those plans have lost.
    pub(super) lost: Vec<PeerIdentity>,
    pub(super) groups: BTreeMap<GroupId, StoredGroup>,
}

/// What a directory has under one group id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredGroup {
    pub generation: Generation,
    /// The catalog that has started the group, or that it is; else 0.
    pub catalog: GroupId,
    pub data: Bytes,
    /// For each formation, the highest raft id under which the directory takes part no more.
    pub forgotten: BTreeMap<Uuid, RaftId>,
    pub was_deleted: bool,
    pub undeleted_state: Option<UndeletedState>,
    /// `None` for a tombstone, and while the group forms.
    pub replica: Option<StoredReplica>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredReplica {
    pub raft_id: RaftId,
    pub formation: Uuid,
    pub predecessors: Vec<Uuid>,
    /// False if it is fenced for another formation, or was stopped by one.
    pub takes_part: bool,
    /// The membership with which it would start, and then the last one in its log, unless that is
    /// the same. Empty if it has joined, but has no log yet.
    pub memberships: Vec<Bytes>,
    pub last_entry: (Term, Index),
    pub has_state: bool,
    /// Its state may have the effect of an entry that the group skips.
    pub may_keep_skipped: bool,
    /// Only of the catalog: its state, and the last entry in that.
    pub listing: Option<((Term, Index), CatalogListing)>,
}

impl Inventory {
    /// The node whose directory it describes.
    pub fn node_id(&self) -> NodeId {
        self.directory.node_id
    }

    /// The content of a text file, with a checksum.
    pub fn encode(&self) -> String {
        text_file::encode("inventory", self)
    }

    /// Reads what [`Inventory::encode`] has returned.
    ///
    /// **Errors**: `InvalidArgument` if it is something else; `NewerFormat`; `Corrupted`.
    pub fn decode(text: &str) -> Result<Inventory> {
        text_file::decode("inventory", text)
    }

    /// Changes whenever the directory changes in a way that could change a plan.
    pub(super) fn digest(&self) -> Uuid {
        text_file::digest_of(self)
    }

    /// `groups` includes the tombstones. `snapshots` is the store on `snapshot_disk`.
    ///
    /// **Errors**: `Corrupted`; `NewerFormat`; those of the disk.
    #[allow(clippy::too_many_arguments)] // The parts of a `StoppedNode`.
    pub(super) fn of(
        identity: &DirectoryIdentity,
        is_marked: bool,
        plans: &[Uuid],
        lost: &[PeerIdentity],
        groups: &[RecoveredGroup],
        log: &Log,
        snapshots: &SnapshotStore,
        snapshot_disk: &dyn Disk,
    ) -> Result<Inventory> {
        let folder = Path::new(MANIFESTS.trim_end_matches('/'));
        let is_in_use = snapshot_disk.exists(folder);
        let is_in_use =
            is_in_use.map_err(|it| Error::from_io("read", snapshot_disk.display(folder), &it))?;
        let holding = |group: &RecoveredGroup| {
            let reader = log.reader(group.log_id);
            let holding =
                InventoryReader { group, entries: &*reader, snapshots, is_in_use }.holding();
            holding.map(|holding| (group.group_id, holding)).map_err(|error| Error {
                message: format!("group {}: {}", group.group_id, error.message),
                ..error
            })
        };
        let groups = groups.iter().filter(|group| !group.meta.is_empty());
        Ok(Inventory {
            cluster: identity.cluster.clone(),
            directory: PeerIdentity {
                node_id: identity.node_id,
                incarnation: identity.incarnation,
            },
            is_marked,
            plans: plans.to_vec(),
            lost: lost.to_vec(),
            groups: groups.map(holding).collect::<Result<_>>()?,
        })
    }
}

/// Reads what a directory has of one group.
struct InventoryReader<'a> {
    group: &'a RecoveredGroup,
    entries: &'a dyn EntryReader,
    snapshots: &'a SnapshotStore,
    /// The snapshot directory has had a snapshot. If not, the program may have a
    /// `snapshot_storage`, and a missing snapshot proves nothing.
    is_in_use: bool,
}

impl InventoryReader<'_> {
    fn holding(&self) -> Result<StoredGroup> {
        let meta = Meta::from_bytes(&self.group.meta)?;
        let has_joined = !meta.is_tombstone() && !meta.formation.is_nil();
        let replica = has_joined.then(|| self.replica(&meta)).transpose()?;
        let Meta { generation, catalog, data, forgotten, undeleted_state, .. } = meta;
        let was_deleted = meta.was_deleted && replica.is_none();
        Ok(StoredGroup {
            generation,
            catalog,
            data,
            forgotten,
            was_deleted,
            undeleted_state,
            replica,
        })
    }

    /// Whether the state machine has changed linked files in a restore that is to be repeated.
    fn has_changed_files(&self, manifest: &Manifest) -> bool {
        let snapshot = manifest.point.snapshot;
        let is_to_be_restored = self.group.unrestored.is_some_and(|(id, _)| id == snapshot);
        if manifest.files.is_none() || !is_to_be_restored {
            return false;
        }
        let reader = self.snapshots.open_reader(self.group.group_id, snapshot);
        let verified = reader.and_then(|mut reader| reader.verify(|| false));
        verified.is_err_and(|error| error.code == Code::Corrupted)
    }

    fn replica(&self, meta: &Meta) -> Result<StoredReplica> {
        let group = self.group;
        let held = HeldGroup::of(self.group)?;
        let all = memberships(group, self.entries)?.into_iter().flatten();
        let mut memberships: Vec<Bytes> = all.map(|it| it.to_bytes()).collect();
        memberships.dedup();

        let snapshot = held.snapshot_index_min.map(|index_min| {
            let usable = self.snapshots.list(group.group_id).into_iter();
            let points = usable.filter(|it| !self.has_changed_files(it)).map(|it| it.point.clone());
            let fitting = points.filter(|it| (index_min..=group.last_index).contains(&it.index));
            fitting.map(|it| (it.snapshot, (it.term, it.index))).next()
        });
        let is_missing = snapshot == Some(None);
        let was_dropped = meta.is_witness || meta.released_index > 0 && has_released_log(group);
        let has_state = held.has_log() && !was_dropped && !(is_missing && self.is_in_use);
        let is_readable_catalog = meta.catalog == group.group_id && has_state && !is_missing;
        let listing = match is_readable_catalog.then(|| self.listing(snapshot.flatten())) {
            // The catalog can be rebuilt without this copy.
            Some(Err(error)) if error.code == Code::Corrupted => None,
            listing => listing.transpose()?,
        };
        Ok(StoredReplica {
            raft_id: held.raft_id,
            formation: held.formation,
            predecessors: held.predecessors,
            takes_part: held.successor.is_none() && !held.is_stopped,
            memberships,
            last_entry: (group.last_term(), group.last_index),
            has_state,
            may_keep_skipped: may_keep_skipped(group, self.entries)?,
            listing,
        })
    }

    /// Replays the committed entries after a snapshot. Later ones may have been overwritten on the
    /// lost nodes, and a deletion among them would destroy a group that the program still uses.
    fn listing(
        &self,
        snapshot: Option<(Uuid, (Term, Index))>,
    ) -> Result<((Term, Index), CatalogListing)> {
        let group = self.group;
        let state = snapshot.map(|(snapshot, _)| self.read_snapshot(snapshot)).transpose()?;
        let mut replay = CatalogReplay::new(state.as_deref())?;
        let mut last = snapshot.map_or((group.compacted_term, group.compacted_index), |it| it.1);
        let commit = group.hard_state.commit.min(group.last_index);
        while last.1 < commit {
            for entry in self.entries.read(last.1 + 1, commit + 1, READ_BYTES)? {
                payload_of(&entry).map_or(Ok(()), |payload| replay.apply(entry.index, payload))?;
                last = (entry.term, entry.index);
            }
        }
        Ok((last, replay.finish()))
    }

    fn read_snapshot(&self, snapshot: Uuid) -> Result<Vec<u8>> {
        let mut reader = self.snapshots.open_reader(self.group.group_id, snapshot)?;
        let mut bytes = Vec::new();
        while let Some(block) = reader.next_block()? {
            bytes.extend_from_slice(block);
        }
        Ok(bytes)
    }
}
