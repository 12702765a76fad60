//! Health reports between members and their leader. They travel in otherwise unused fields of
//! heartbeats and their responses, so a member with an older libraft ignores them and sends zeros.

use raft::eraftpb::Message;

use crate::types::ids::{Index, RaftId, FEATURE_LEVEL_SNAPSHOT_TURNS, NUMBER_LIMIT};

/// Why a member should not lead. If there are several reasons, it reports the first. The numbers
/// are those on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impairment {
    MachineFailed = 1,
    /// It waits for the state of another member.
    LostState = 2,
    Restoring = 3,
    Opening = 4,
    /// Its group stops, or its node closes.
    Stopping = 5,
    LogFull = 6,
    DiskHangs = 7,
    /// Its log accepts no entries until a checkpoint completes.
    LogBehind = 8,
    MachineStuck = 9,
    StateDiffers = 10,
    /// Its state machine lacks entries that were committed a while ago.
    Lags = 11,
    SnapshotsFail = 12,
    /// The snapshot that it must restore is temporarily unreadable.
    RestoreDelayed = 13,
    /// A snapshot pauses its state machine: see `health/turns.rs`.
    Saving = 14,
    /// Reads of its log keep failing, hang, or are so slow that they have stalled the group.
    LogUnreadable = 15,
    /// Its node lacks descriptors, threads or memory.
    Shortage = 16,
    SnapshotNotStored = 17,
    /// The snapshot from which it would start again is lost or unavailable.
    SnapshotLost = 18,
    /// A reason that only a newer libraft knows.
    Other = 127,
}

impl Impairment {
    fn from_number(number: u64) -> Option<Impairment> {
        use Impairment::*;
        let known = [
            MachineFailed,
            LostState,
            Restoring,
            Opening,
            Stopping,
            LogFull,
            DiskHangs,
            LogBehind,
            MachineStuck,
            StateDiffers,
            Lags,
            SnapshotsFail,
            RestoreDelayed,
            Saving,
            LogUnreadable,
            Shortage,
            SnapshotNotStored,
            SnapshotLost,
        ];
        let found = known.into_iter().find(|impairment| *impairment as u64 == number);
        found.or((number != 0).then_some(Other))
    }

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
            Impairment::Other => "reports a problem that this version of libraft does not know",
        }
    }
}

const IMPAIRMENT_BITS: u32 = 8;
/// The highest of the impairment bits.
const IS_UNAVAILABLE: u64 = 1 << (IMPAIRMENT_BITS - 1);

/// A set of raft ids, with one bit for each id modulo 53. It may have false positives in a group
/// with both an old and a very new member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberSet(u64);

impl MemberSet {
    pub fn of(raft_ids: impl Iterator<Item = RaftId>) -> MemberSet {
        MemberSet(raft_ids.fold(0, |bits, raft_id| bits | 1 << (raft_id.raw() % 53)))
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn contains(self, raft_id: RaftId) -> bool {
        self.0 & MemberSet::of([raft_id].into_iter()).0 != 0
    }
}

/// How long a snapshot keeps a state machine from applying entries. The numbers are those on the
/// wire.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum PauseLength {
    #[default]
    Unknown = 0,
    Short = 1,
    Long = 2,
}

/// What a member reports about its next snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SnapshotOutlook {
    /// The snapshot is due, and has not begun.
    pub wants_turn: bool,
    pub pause: PauseLength,
    /// How far the member is on the way from its last snapshot to the next, from 0 to 100.
    pub due_percent: u8,
    /// The last one is lost or unavailable. Another impairment may mask
    /// [`Impairment::SnapshotLost`].
    pub is_lost: bool,
}

/// The outlook shares a field with the feature level, which has the lower bits.
const FEATURE_LEVEL_BITS: u32 = 32;
/// The bit above those of the outlook.
const IS_IDLE: u64 = 1 << (FEATURE_LEVEL_BITS + 12);

impl SnapshotOutlook {
    fn to_bits(self) -> u64 {
        u64::from(self.due_percent)
            | (self.pause as u64) << 8
            | u64::from(self.wants_turn) << 10
            | u64::from(self.is_lost) << 11
    }

    fn from_bits(bits: u64) -> SnapshotOutlook {
        let pause = match bits >> 8 & 3 {
            1 => PauseLength::Short,
            2 => PauseLength::Long,
            _ => PauseLength::Unknown,
        };
        SnapshotOutlook {
            wants_turn: bits >> 10 & 1 != 0,
            pause,
            due_percent: bits as u8,
            is_lost: bits >> 11 & 1 != 0,
        }
    }
}

/// What a member reports about itself in each heartbeat response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberReport {
    /// Its state machine has applied everything up to here.
    pub applied_index: Index,
    /// Its log currently accepts no entries: the disk is full, or far behind.
    pub refuses_entries: bool,
    pub priority: i64,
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
    pub unreachable: MemberSet,
    /// It has durably applied every configuration entry up to this index.
    pub configured_index: Index,
    /// The `machine_version` of its program; `None` if its libraft is too old to report it.
    pub machine_version: Option<u64>,
    pub outlook: SnapshotOutlook,
    /// It would sleep if its leader did: see `health/sleep.rs`.
    pub is_idle: bool,
}

impl MemberReport {
    /// The report as a libraft with `feature_level` understands it.
    pub fn at_level(mut self, feature_level: u32) -> MemberReport {
        if feature_level < FEATURE_LEVEL_SNAPSHOT_TURNS {
            self.outlook = SnapshotOutlook::default();
            if self.impairment == Some(Impairment::Saving) {
                self.impairment = Some(Impairment::MachineStuck);
            }
        }
        self
    }

    pub fn write(self, answer: &mut Message) {
        answer.index = self.applied_index;
        answer.reject = self.refuses_entries;
        answer.priority = self.priority;
        answer.log_term = u64::from(self.feature_level)
            | self.outlook.to_bits() << FEATURE_LEVEL_BITS
            | (u64::from(self.is_idle) * IS_IDLE);
        answer.reject_hint = self.failed_index;
        answer.commit_term = self.impairment.map_or(0, |impairment| impairment as u64)
            | (u64::from(self.is_unavailable) * IS_UNAVAILABLE)
            | self.unreachable.0 << IMPAIRMENT_BITS;
        answer.commit = self.configured_index;
        answer.request_snapshot =
            self.machine_version.map_or(0, |version| version.min(NUMBER_LIMIT - 2) + 1);
    }

    pub fn read(answer: &Message) -> MemberReport {
        MemberReport {
            applied_index: answer.index,
            refuses_entries: answer.reject,
            priority: answer.priority,
            feature_level: answer.log_term as u32,
            failed_index: answer.reject_hint,
            impairment: Impairment::from_number(answer.commit_term % IS_UNAVAILABLE),
            is_unavailable: answer.commit_term & IS_UNAVAILABLE != 0,
            unreachable: MemberSet(answer.commit_term >> IMPAIRMENT_BITS),
            configured_index: answer.commit,
            machine_version: answer.request_snapshot.checked_sub(1),
            outlook: SnapshotOutlook::from_bits(answer.log_term >> FEATURE_LEVEL_BITS),
            is_idle: answer.log_term & IS_IDLE != 0,
        }
    }
}

/// What a leader reports to a member in each heartbeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderReport {
    pub feature_level: u32,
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
    /// The member may take the snapshot for which it has asked: see `health/turns.rs`.
    pub has_turn: bool,
    /// This is the leader's last heartbeat before it sleeps: see `health/sleep.rs`.
    pub is_asleep: bool,
    /// The voter that is to campaign when the leader has given up its vote, or [`RaftId::NONE`].
    pub successor: RaftId,
    /// A member whose state machine has failed may compact its log up to here: see
    /// `machine/released_log.rs`.
    pub released_index: Index,
    /// The working voters that cannot connect to the member, or it to them: see `health/links.rs`.
    pub unlinked: MemberSet,
}

const CAN_STOP: u64 = 1;
const IS_UNHEARD: u64 = 2;
const IS_STALLED: u64 = 4;
const IS_LEFT_BEHIND: u64 = 8;
const IS_CONFIRMED: u64 = 16;
const HAS_TURN: u64 = 32;
const IS_ASLEEP: u64 = 64;
const FLAG_BITS: u32 = 8;

impl LeaderReport {
    pub fn write(self, heartbeat: &mut Message) {
        let flag = |is_set: bool, bit: u64| u64::from(is_set) * bit;
        heartbeat.log_term = u64::from(self.feature_level);
        heartbeat.index = self.commit_index;
        heartbeat.reject_hint = self.failures_tolerated;
        heartbeat.commit_term = flag(self.can_stop, CAN_STOP)
            | flag(self.is_unheard, IS_UNHEARD)
            | flag(self.is_stalled, IS_STALLED)
            | flag(self.is_left_behind, IS_LEFT_BEHIND)
            | flag(self.is_confirmed, IS_CONFIRMED)
            | flag(self.has_turn, HAS_TURN)
            | flag(self.is_asleep, IS_ASLEEP)
            | self.unlinked.0 << FLAG_BITS;
        heartbeat.priority = i64::try_from(self.successor.raw()).unwrap_or(0);
        heartbeat.request_snapshot = self.released_index;
    }

    pub fn read(heartbeat: &Message) -> LeaderReport {
        let has = |bit: u64| heartbeat.commit_term & bit != 0;
        LeaderReport {
            feature_level: u32::try_from(heartbeat.log_term).unwrap_or(0),
            commit_index: heartbeat.index.max(heartbeat.commit),
            failures_tolerated: heartbeat.reject_hint,
            can_stop: has(CAN_STOP),
            is_unheard: has(IS_UNHEARD),
            is_stalled: has(IS_STALLED),
            is_left_behind: has(IS_LEFT_BEHIND),
            is_confirmed: has(IS_CONFIRMED),
            has_turn: has(HAS_TURN),
            is_asleep: has(IS_ASLEEP),
            successor: u64::try_from(heartbeat.priority).map_or(RaftId::NONE, RaftId::new),
            released_index: heartbeat.request_snapshot,
            unlinked: MemberSet(heartbeat.commit_term >> FLAG_BITS),
        }
    }
}
