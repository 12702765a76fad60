//! What a replica and its driver tell each other when it falls asleep and wakes.

use crate::types::ids::{NodeId, Uuid};

/// What the driver knows of another node, from the heartbeats between the two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Liveness {
    pub state: NodeState,
    /// The ticks since its last heartbeat.
    pub silent_ticks: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// This incarnation is connected, sends heartbeats, and has a working disk.
    Live(Uuid),
    /// It is neither connected nor heard.
    Absent,
    /// Anything in between, or a node whose libraft sends no heartbeats.
    Uncertain,
}

/// The terms on which a replica sleeps. The driver gives it no ticks, and wakes it before any event
/// that may concern it, or when the [`NodeState`] of one of its peers changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SleepTerms {
    /// The nodes whose replicas sleep on the same terms: the leader's, or those of its followers.
    pub partners: Box<[NodeId]>,
    /// A hash of the group's formation, term and last index. The partners have the same.
    pub fingerprint: u64,
    /// After this many ticks, one of the replica's own timers is due.
    pub alarm_ticks: Option<u64>,
    /// At this Unix time in milliseconds, a leader must serve its state machine's alarm.
    pub wake_at_ms: Option<u64>,
}
