//! The identifiers and limits that the whole library shares.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::types::error::{Code, Error, Result};

/// Identifies a node within its cluster. The user chooses it; it is never 0, and stays the same
/// when the node is wiped.
pub type NodeId = u64;
/// Identifies a group within its cluster. The user chooses it; it is never 0.
pub type GroupId = u64;
/// Identifies one start of a group on this node. Never reused while the node is open.
pub(crate) type GroupKey = u64;
/// A replica's raft id as a plain number, as a status shows it. It is never reused within the
/// group, and need not equal the node id: a wiped node comes back with a new one.
pub type RawRaftId = u64;
/// A position in a group's log. The first entry a fresh group can hold has index 2 (see
/// `docs/internals/formats.md`).
pub type Index = u64;
/// A Raft term.
pub type Term = u64;

/// Indexes and terms at or above this limit (2^62) are refused, wherever they come from, so that
/// arithmetic on them cannot overflow.
pub const NUMBER_LIMIT: u64 = 1 << 62;
/// A message is refused if its term exceeds the replica's own by more than this. A term can never
/// decrease, so a forged one close to [`NUMBER_LIMIT`] would stop the group permanently. Real
/// elections stay below this step, even at one every 100 ms for ten years.
pub const TERM_STEP_MAX: u64 = 1 << 32;
/// The feature level of this build. Each addition to the log's records or to the messages between
/// members raises it. A group uses an addition only once all its members understand it: see
/// `docs/internals/formats.md`.
pub const FEATURE_LEVEL: u32 = 3;
/// The feature level from which entries have a time, and may hold effects.
pub const FEATURE_LEVEL_EFFECTS: u32 = 3;
/// The level from which an idempotency key has the digest of its call, and a snapshot its result.
pub const FEATURE_LEVEL_DIGESTS: u32 = 3;
/// The level from which a membership marks standbys, and learners that are being promoted.
pub const FEATURE_LEVEL_STANDBYS: u32 = 3;
/// The feature level from which a log may have idempotency keys.
pub const FEATURE_LEVEL_KEYS: u32 = 2;
/// The level from which a group's snapshots and backups may have compressed blocks.
pub const FEATURE_LEVEL_COMPRESSION: u32 = 2;
/// The level from which a group's backups may hold its entries.
pub const FEATURE_LEVEL_INCREMENTS: u32 = 2;
/// The feature level from which a received snapshot may be stored as files.
pub const FEATURE_LEVEL_FILES: u32 = 2;
/// The feature level from which a group may have witnesses.
pub const FEATURE_LEVEL_WITNESSES: u32 = 2;
/// The feature level of the first version.
pub const FEATURE_LEVEL_MIN: u32 = 1;
/// The longest address of a node in bytes. A host name (253) and a port need fewer; C has 264
/// bytes, including the NUL.
pub const ADDRESS_BYTES_MAX: usize = 263;

/// Identifies a replica within its group; raft-rs knows members by this id. It comes from the
/// group's replicated counter and is never reused: a wiped node comes back with a new one.
///
/// In a new group the raft ids often equal the node ids, so tests rarely notice a mix-up. This type
/// lets the compiler notice it. It has no `Display`, because operators know members by node id.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize,
)]
pub struct RaftId(u64);

impl RaftId {
    /// No replica: an unknown leader, no vote, or a node that waits to be added.
    pub const NONE: RaftId = RaftId(0);
    /// The id of the first initial member.
    pub const FIRST: RaftId = RaftId(1);

    /// For a number from raft-rs, the network, the disk or a status.
    pub const fn new(raw: RawRaftId) -> RaftId {
        RaftId(raw)
    }

    /// The number for raft-rs, the network, the disk or a status.
    pub const fn raw(self) -> RawRaftId {
        self.0
    }

    /// The id that a group assigns after this one.
    pub const fn next(self) -> RaftId {
        RaftId(self.0 + 1)
    }
}

/// Sixteen bytes that permanently identify one thing: an incarnation of a data directory, a
/// formation of a group, or a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default, Deserialize)]
pub struct Uuid(pub [u8; 16]);

/// Text in JSON, and otherwise the bytes.
impl Serialize for Uuid {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl Uuid {
    /// All zeros: no identity.
    pub const NIL: Uuid = Uuid([0; 16]);

    /// Whether this is [`Uuid::NIL`].
    pub fn is_nil(&self) -> bool {
        *self == Uuid::NIL
    }

    /// `None` unless there are exactly sixteen bytes.
    pub fn from_slice(bytes: &[u8]) -> Option<Uuid> {
        bytes.try_into().ok().map(Uuid)
    }

    /// Whether this incarnation of a node was created before `other`. Nil, and the placeholder for
    /// a member whose log is lost, precede none.
    pub(crate) fn precedes(self, other: Uuid) -> bool {
        self.0[..8] != [0; 8] && self < other
    }

    /// What stands for this incarnation in the member `raft_id` once its directory has forgotten
    /// the group: eight zero bytes, which no real one begins with, a checksum, and the low half of
    /// the raft id.
    pub(crate) fn placeholder(self, raft_id: RaftId) -> Uuid {
        let checksum = u64::from(crc32c::crc32c(&self.0));
        Uuid(u128::from(checksum << 32 | raft_id.0 & u64::from(u32::MAX)).to_be_bytes())
    }

    /// Whether this is a [`Uuid::placeholder`] of `incarnation`.
    pub(crate) fn stands_for(self, incarnation: Uuid) -> bool {
        self.0[..12] == incarnation.placeholder(RaftId::NONE).0[..12]
    }

    /// Whether this stands for the incarnation of a member whose node has forgotten the group.
    pub(crate) fn is_placeholder(self) -> bool {
        self.0[..8] == [0; 8] && !self.is_nil()
    }
}

impl FromStr for Uuid {
    type Err = Error;

    fn from_str(text: &str) -> Result<Uuid> {
        let parsed = uuid::Uuid::try_parse(text).map(|uuid| Uuid(uuid.into_bytes()));
        parsed.map_err(|_| {
            let message =
                format!("'{text}' is not a UUID, such as 6f0a2ad4-9a5e-4c3f-8d0e-0b2f7a1c9e55");
            Error::rejected(Code::InvalidArgument, message)
        })
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        uuid::Uuid::from_bytes(self.0).fmt(f)
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
