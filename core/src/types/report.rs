//! What members and their leader tell each other, once in each heartbeat and its response.
//!
//! These types are the wire format, as postcard. A new field goes at the end, and a new field or
//! variant needs a feature level: see `docs/internals/formats.md`.

use serde::{Deserialize, Serialize};

use crate::types::ids::{Index, RaftId};

/// Why a member should not lead. If there are several reasons, it reports the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Impairment {
    MachineFailed,
    /// It waits for the state of another member.
    LostState,
    Restoring,
    Opening,
    /// Its group stops, or its node closes.
    Stopping,
    LogFull,
    DiskHangs,
    /// Its log accepts no entries until a checkpoint completes.
    LogBehind,
    MachineStuck,
    StateDiffers,
    /// Its state machine lacks entries that were committed a while ago.
    Lags,
    SnapshotsFail,
    /// The snapshot that it must restore is temporarily unreadable.
    RestoreDelayed,
    /// A snapshot pauses its state machine: see `health/pauses.rs`.
    Saving,
    /// Reads of its log keep failing, hang, or are so slow that they have stalled the group.
    LogUnreadable,
    /// Its node lacks descriptors, threads or memory.
    Shortage,
    SnapshotNotStored,
    /// The snapshot from which it would start again is lost or unavailable.
    SnapshotLost,
}

impl Impairment {
    /// Whether the member's state machine has no state that it could serve or send.
    pub fn lacks_state(self) -> bool {
        use Impairment::*;
        matches!(self, MachineFailed | LostState | RestoreDelayed | Restoring | Opening)
    }

    /// Whether the member could still serve as the leader if there is no better candidate.
    pub fn is_mild(self) -> bool {
        use Impairment::*;
        matches!(
            self,
            LogUnreadable
                | StateDiffers
                | Lags
                | SnapshotsFail
                | Shortage
                | SnapshotNotStored
                | SnapshotLost
        )
    }

    /// A description that completes a sentence such as "node 3 ...".
    pub fn description(self) -> &'static str {
        match self {
            Impairment::MachineFailed => "has a failed state machine",
            Impairment::LostState => "has lost its state, and waits for a snapshot",
            Impairment::Restoring => "restores its state from a snapshot",
            Impairment::Opening => "is still opening its state machine",
            Impairment::Stopping => "is stopping",
            Impairment::LogFull => "has no space for its log",
            Impairment::DiskHangs => "has a disk that does not answer",
            Impairment::LogBehind => "accepts no entries until its log is checkpointed",
            Impairment::MachineStuck => "has stopped applying entries",
            Impairment::StateDiffers => "has a different state from the other members",
            Impairment::Lags => "is behind",
            Impairment::SnapshotsFail => "cannot save or send snapshots",
            Impairment::RestoreDelayed => "cannot read the snapshot that it is to restore",
            Impairment::Saving => "is saving a snapshot",
            Impairment::LogUnreadable => "cannot read its log",
            Impairment::Shortage => "lacks file descriptors, threads or memory",
            Impairment::SnapshotNotStored => "cannot store the snapshot that it needs",
            Impairment::SnapshotLost => {
                "has no usable snapshot, so its state may be only in memory"
            }
        }
    }
}

/// How long a snapshot keeps a state machine from applying entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PauseLength {
    #[default]
    Unknown,
    Short,
    Long,
}

/// How good a leader a member would be. Ranks compare field by field: see `health/rank.rs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LeaderRank {
    pub fitness: LeaderFitness,
    /// The voters with whose nodes it exchanges heartbeats, itself included.
    pub reached_voters: u32,
    pub priority: i64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum LeaderFitness {
    /// It cannot serve, or is stopping.
    #[default]
    Unfit,
    Drained,
    /// It serves, but may fail a member that needs its help, or is about to pause for a snapshot.
    Degraded,
    Fit,
}

/// What a member reports about itself in each heartbeat response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    /// Its state machine has applied everything up to here.
    pub applied_index: Index,
    /// Its log currently accepts no entries: the disk is full, or far behind.
    pub refuses_entries: bool,
    pub rank: LeaderRank,
    /// The feature level that it supports: see [`crate::types::ids::FEATURE_LEVEL`].
    pub feature_level: u32,
    /// The entry at which its state machine has failed; 0 if there is none, or if it is not known
    /// which.
    pub failed_index: Index,
    pub impairment: Option<Impairment>,
    /// It is stopping, or its disk hangs. Reported separately because another impairment may mask
    /// these.
    pub is_unavailable: bool,
    /// The voters that it cannot connect to.
    pub unreachable: Vec<RaftId>,
    /// It has durably applied every configuration entry up to this index.
    pub configured_index: Index,
    /// The `machine_version` of its program.
    pub machine_version: u64,
    /// The snapshot from which it would start again is lost or unavailable. Reported separately
    /// because another impairment may mask [`Impairment::SnapshotLost`].
    pub has_lost_snapshot: bool,
    /// What to expect of its next snapshot.
    pub pause: PauseLength,
    /// It would sleep if its leader did: see `health/sleep.rs`.
    pub is_idle: bool,
    /// Only a witness has it. On the wire it follows the other fields, if it is there.
    #[serde(skip)]
    pub witness: Option<WitnessReport>,
    /// It is a joiner: see `members/standby.rs`. On the wire it follows `witness`, if it is set.
    #[serde(skip)]
    pub wants_vote: bool,
}

/// What a witness reports about its log: see `members/witness.rs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WitnessReport {
    /// The log begins after this index; 0 if the witness has none yet.
    pub compacted_index: Index,
    /// The room that is left is for the entries in flight, and for changes of the members.
    pub is_full: bool,
}

/// What a leader reports to a member in each heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderReport {
    /// The leader's commit index. The one in the Raft message is capped at the end of the member's
    /// log.
    pub commit_index: Index,
    pub failures_tolerated: u64,
    /// The group stays available if the member stops.
    pub can_stop: bool,
    /// The leader has not heard from the member for an election timeout.
    pub is_unheard: bool,
    /// The leader commits nothing or accepts no proposals, and has found no successor.
    pub is_stalled: bool,
    /// The member's state machine has failed, and a majority has advanced without it.
    pub is_left_behind: bool,
    /// A majority of the voters has the membership as of `commit_index` on disk: see
    /// `members/roster.rs`.
    pub is_confirmed: bool,
    /// This is the leader's last heartbeat before it sleeps: see `health/sleep.rs`.
    pub is_asleep: bool,
    /// The voter that is to campaign when the leader has given up its vote, or [`RaftId::NONE`].
    pub successor: RaftId,
    /// A witness, or a member whose state machine has failed, may compact its log up to here: see
    /// `members/witness.rs` and `machine/released_log.rs`.
    pub released_index: Index,
    /// The working voters that cannot connect to the member, or it to them: see `health/links.rs`.
    pub unlinked: Vec<RaftId>,
    /// A node of this catalog does not answer, which may be a voter of other groups. On the wire it
    /// follows the other fields, if it is set.
    #[serde(skip)]
    pub misses_node: bool,
}
