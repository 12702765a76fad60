//! Descriptions of snapshots. Their content stays in the snapshot store.

use bytes::{Bytes, BytesMut};
use raft::eraftpb::{Snapshot, SnapshotMetadata};

use super::membership::Membership;
use crate::types::ids::{Index, NUMBER_LIMIT, Term, Uuid};

/// A new group starts as if its log were compacted up to this entry. So a member that joins always
/// begins with a snapshot, which contains the membership.
pub const FORMATION_INDEX: Index = 1;
pub const FORMATION_TERM: Term = 1;

const ID_BYTES: usize = 16;

/// A snapshot that is complete in this node's snapshot store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotTaken {
    pub snapshot: Uuid,
    pub index: Index,
    pub bytes: u64,
}

/// A snapshot's id, the last entry that it covers, and the membership at that entry.
#[derive(Clone, Debug)]
pub struct SnapshotMeta {
    pub snapshot: Uuid,
    pub index: Index,
    pub term: Term,
    pub membership: Bytes,
}

impl SnapshotMeta {
    /// Whether a member in `sender_term` can have a snapshot with this index and term.
    pub(in crate::replica) fn is_in_range(&self, sender_term: Term) -> bool {
        let is_in_range = |number: &u64| (1..NUMBER_LIMIT).contains(number);
        [self.index, self.term, sender_term].iter().all(is_in_range) && self.term <= sender_term
    }

    /// Converts to the raft-rs type, whose data is the id followed by the membership. `None` if the
    /// snapshot lists no members, as in a backup: other members cannot start from it.
    pub(in crate::replica) fn to_raft(&self) -> Option<Snapshot> {
        let membership = Membership::from_bytes(&self.membership).ok()?;
        if membership.members.is_empty() {
            return None;
        }
        let mut data = BytesMut::with_capacity(ID_BYTES + self.membership.len());
        data.extend_from_slice(&self.snapshot.0);
        data.extend_from_slice(&self.membership);
        let index = self.index;
        let term = self.term;
        let mut metadata = SnapshotMetadata { index, term, ..SnapshotMetadata::default() };
        metadata.set_conf_state(membership.conf_state());
        let mut snapshot = Snapshot { data: data.freeze(), ..Snapshot::default() };
        snapshot.set_metadata(metadata);
        Some(snapshot)
    }

    /// The inverse of [`SnapshotMeta::to_raft`].
    pub(in crate::replica) fn from_raft(snapshot: &Snapshot) -> Option<SnapshotMeta> {
        let SnapshotMetadata { index, term, .. } = *snapshot.get_metadata();
        let id = snapshot.data.get(..ID_BYTES).and_then(Uuid::from_slice)?;
        Some(SnapshotMeta {
            snapshot: id,
            index,
            term,
            membership: snapshot.data.slice(ID_BYTES..),
        })
    }
}

/// What the archives of a group that has not formed say about its beginning.
#[derive(Debug)]
pub enum Fetched {
    /// They have no backup of it.
    Nothing,
    /// It has backups, and the options name none of them.
    Undecided,
    Backup(InitialState),
}

/// The state of a backup, with which a new group begins. It is a snapshot in the store of each
/// initial member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialState {
    pub snapshot: Uuid,
    pub index: Index,
    pub term: Term,
    /// For an on-disk state machine, the last entry that was passed to it.
    pub last_user_index: Option<Index>,
    /// The version of the state machine that was in force. The state may be in its format.
    pub machine_version: u64,
    /// The feature level that was in force. No build with a lower one reads the backup.
    pub feature_level: u32,
}
