//! The pending events of a world, ordered by simulated time.

use std::collections::BTreeMap;

use crate::catalog::FollowUp;
use crate::moments::Moment;
use crate::network::{Arrival, ConnectionId};

/// Microseconds of simulated time.
pub type Time = u64;

pub const MS: Time = 1_000;
pub const SECOND: Time = 1_000_000;

/// Identifies one run of a node, from open to close or crash. Ids are never reused in a world, and
/// 0 means none.
pub type RunId = u64;

/// An event for one run of a node, or for the world.
pub enum Event {
    /// The event loop of a node runs one turn. Only the newest number counts.
    Turn { node: usize, run: RunId, number: u64 },
    /// The barrier that runs on a node has ended.
    BarrierEnd { node: usize, run: RunId },
    /// A task of a node resumes: see [`crate::tasks`].
    Task { task: u64, wait: u64 },
    /// Something arrives at one end of a connection.
    Arrival { connection: ConnectionId, side: usize, arrival: Arrival },
    /// A state machine or a completion runs deferred work.
    Later { node: usize, run: RunId, body: Box<dyn FnOnce() + Send> },
    /// A client makes its next call.
    Client { client: usize },
    /// The operator of a group takes the next action.
    Operator { group: usize },
    /// The operator of a catalog follows up on an action.
    FollowUp(FollowUp),
    /// The next fault begins.
    NextFault,
    /// A fault hits a node that has reached a short-lived state.
    Strike { moment: Moment, node: usize },
    /// The next fault of an application storage begins.
    NextStorageFault,
    /// A temporary fault ends.
    FaultEnd(FaultEnd),
    /// A node that was down restarts.
    Open { node: usize },
    /// A group starts on a node, for the first time or again.
    StartGroup { node: usize, run: RunId, group: usize },
    /// A node that is closing may have ended.
    MayEnd { node: usize, run: RunId },
}

/// Which fault ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultEnd {
    Links,
    Disk {
        node: usize,
    },
    Clock {
        node: usize,
    },
    /// The copy of a running node's directory is restored.
    Backup {
        node: usize,
    },
    /// A node that has started without its volume gets it back.
    Volume {
        node: usize,
    },
    /// The operator empties a directory that is an older image.
    OldImage {
        node: usize,
    },
    /// The process of a node that is out of service is killed.
    Kill {
        node: usize,
        run: RunId,
    },
}

/// Events ordered by time, with ties in insertion order.
#[derive(Default)]
pub struct Queue {
    events: BTreeMap<(Time, u64), Event>,
    next: u64,
}

impl Queue {
    pub fn push(&mut self, at: Time, event: Event) {
        self.events.insert((at, self.next), event);
        self.next += 1;
    }

    pub fn pop(&mut self) -> Option<(Time, Event)> {
        self.events.pop_first().map(|((at, _), event)| (at, event))
    }
}
