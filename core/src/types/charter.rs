//! What the catalog has decided about a group when it created it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::types::ids::{GroupId, NodeId, Uuid};
use crate::types::message::PeerIdentity;

/// Tells the groups apart that have had one id. A later one has a higher generation. 0 for a group
/// that no catalog has created.
pub type Generation = u64;

/// A formation id begins with its generation, in this many bytes.
const GENERATION_BYTES: usize = 6;
pub const GENERATION_MAX: Generation = (1 << (8 * GENERATION_BYTES)) - 1;
/// The UUID version of such an id: that for one that begins with a time in milliseconds (RFC 9562).
/// It is the high half of the next byte. All other formation ids have version 8.
const UUID_VERSION: u8 = 7;

/// Takes the place of the initial members' exchange: all founders get the same charter, and so
/// begin with the same log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charter {
    /// The id of the catalog's own group.
    pub catalog: GroupId,
    pub generation: Generation,
    /// Sorted by node id. Only these data directories found the group.
    pub founders: Vec<Site>,
    /// The version of the state machine from the first entry on.
    pub machine_version: u64,
    /// The `data` with which the group was created.
    pub data: Bytes,
    /// The name of the backup, in the catalog's archive, with which it begins. Empty for none.
    pub backup: String,
}

/// Which of the groups with one id a replica belongs to, and to which of its formations.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lineage {
    pub generation: Generation,
    pub formation: Uuid,
}

/// A replica that the catalog has told its node to delete.
#[derive(Clone, Debug)]
pub struct Evicted {
    pub generation: Generation,
    pub data: Bytes,
    /// The group is deleted, and has not only left this node.
    pub is_deleted: bool,
}

/// The state of an evicted replica, until the program has deleted it.
#[derive(Clone, PartialEq, Eq, prost::Message, Serialize, Deserialize)]
pub struct UndeletedState {
    #[prost(uint64, tag = "1")]
    pub generation: Generation,
    /// The group's `data`, which `delete` needs. `None` if the log had no room for it.
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub data: Option<Bytes>,
}

/// What the operator does for an evicted replica if no catalog calls the program's `delete`.
pub const DELETE_BY_HAND: &str = "stop the node, delete the program's state of the group, and \
    then run `raftctl forget-group --force` for it";

/// A data directory, and where its node is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    pub node_id: NodeId,
    pub incarnation: [u8; 16],
    pub address: String,
}

impl Site {
    pub fn identity(&self) -> PeerIdentity {
        PeerIdentity { node_id: self.node_id, incarnation: Uuid(self.incarnation) }
    }
}

/// Writes a generation into a formation id, so that a replica that has not joined its group yet can
/// tell it from another one with the same id.
pub fn with_generation(mut formation: Uuid, generation: Generation) -> Uuid {
    if generation != 0 {
        let bytes = generation.to_be_bytes();
        formation.0[..GENERATION_BYTES].copy_from_slice(&bytes[bytes.len() - GENERATION_BYTES..]);
        formation.0[GENERATION_BYTES] = UUID_VERSION << 4 | formation.0[GENERATION_BYTES] & 0x0f;
    }
    formation
}

/// The inverse of [`with_generation`]. 0 for the nil id.
pub fn generation_of(formation: Uuid) -> Generation {
    let bytes = formation.0[..GENERATION_BYTES].iter();
    match formation.0[GENERATION_BYTES] >> 4 {
        UUID_VERSION => bytes.fold(0, |generation, byte| generation << 8 | Generation::from(*byte)),
        _ => 0,
    }
}

/// Whether a replica of this generation may belong to a formation. One that the program has started
/// itself has generation 0 until it joins, and may join any.
pub fn admits(generation: Generation, formation: Uuid) -> bool {
    generation == 0 || generation == generation_of(formation)
}
