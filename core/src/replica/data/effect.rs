//! What a replica asks its driver to do: the output of [`crate::replica::Replica::drain`].

use std::sync::atomic::AtomicUsize;

use std::sync::Arc;

use bytes::Bytes;

use super::stored_keys::{KeyedResults, SnapshotKeys};
use crate::log::Record;
use crate::machine::Batch;
use crate::types::cancellation::Cancellation;
use crate::types::error::Result;
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, NodeId, RaftId, Term, Uuid};
use crate::types::message::{AppliedEntry, Completion, Envelope, PeerIdentity};

/// The effects of a batch of events. Carry them out in the order of the fields. The caller drains
/// the buffers and reuses them for the next batch.
pub struct Effects<C> {
    /// Records to append to the log, in order. If there are any, `number` is set: once all of them
    /// are durable, the caller must step [`crate::replica::ReplicaEvent::Persisted`] with this
    /// number, or with a later one.
    pub records: Vec<Record>,
    pub number: u64,
    /// Whether the records must be synced now. If not, they may wait for the next sync.
    pub must_sync: bool,
    /// Messages to send immediately. The replica holds back those that must wait for the disk.
    pub messages: Vec<(NodeId, Envelope)>,
    /// Work for the state machine, strictly in order. The caller answers each piece with one event.
    pub work: Vec<MachineWork>,
    /// Results of finished calls. Each call appears here exactly once.
    pub completions: Vec<(C, Result<Completion>)>,
    /// Entries to read from the log, as `(low, high, max_bytes)`; `high` is exclusive.
    /// Answered by `EntriesRead`.
    pub reads: Vec<(Index, Index, u64)>,
    /// Snapshots to be sent to a peer, answered by `SnapshotSent`.
    pub send_snapshots: Vec<SendSnapshot>,
    /// What a new group needs from an archive, answered by `Fetched`.
    pub fetch: Option<Fetch>,
    /// The complete list of the other members and their addresses, if it changed.
    pub peers: Option<Vec<(PeerIdentity, String)>>,
    /// Events for the listener of the group.
    pub group_events: Vec<GroupEvent>,
}

impl<C> Effects<C> {
    pub fn new() -> Effects<C> {
        Effects {
            records: Vec::new(),
            number: 0,
            must_sync: false,
            messages: Vec::new(),
            work: Vec::new(),
            completions: Vec::new(),
            reads: Vec::new(),
            send_snapshots: Vec::new(),
            fetch: None,
            peers: None,
            group_events: Vec::new(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
            && self.messages.is_empty()
            && self.work.is_empty()
            && self.completions.is_empty()
            && self.reads.is_empty()
            && self.send_snapshots.is_empty()
            && self.fetch.is_none()
            && self.peers.is_none()
            && self.group_events.is_empty()
    }

    /// Appends everything in `other` to `self`. Swaps buffers where it can, so that a caller that
    /// reuses its effects also reuses their memory.
    pub(in crate::replica) fn take_from(&mut self, other: &mut Effects<C>) {
        if self.records.is_empty() {
            // `number` and `must_sync` describe records that are already drained, perhaps
            // those of another replica.
            self.number = 0;
            self.must_sync = false;
        }
        append(&mut self.records, &mut other.records);
        append(&mut self.messages, &mut other.messages);
        append(&mut self.work, &mut other.work);
        append(&mut self.completions, &mut other.completions);
        append(&mut self.reads, &mut other.reads);
        append(&mut self.send_snapshots, &mut other.send_snapshots);
        append(&mut self.group_events, &mut other.group_events);
        if other.fetch.is_some() {
            self.fetch = other.fetch.take();
        }
        if other.peers.is_some() {
            self.peers = other.peers.take();
        }
        self.number = if self.records.is_empty() { 0 } else { self.number.max(other.number) };
        self.must_sync = !self.records.is_empty() && (self.must_sync || other.must_sync);
        other.number = 0;
        other.must_sync = false;
    }
}

impl<C> Default for Effects<C> {
    fn default() -> Effects<C> {
        Effects::new()
    }
}

fn append<T>(to: &mut Vec<T>, from: &mut Vec<T>) {
    if to.is_empty() {
        std::mem::swap(to, from);
    } else {
        to.append(from);
    }
}

#[derive(Debug)]
pub enum MachineWork {
    Apply(ApplyWork),
    /// Evaluate these requests. Answered by `Evaluated`, or by `MachineFailed`.
    Evaluate {
        batch: Batch,
    },
    /// Save a snapshot of the state as it is after all earlier work, with the idempotency `keys`.
    TakeSnapshot {
        snapshot: Uuid,
        index: Index,
        term: Term,
        membership: Bytes,
        keys: SnapshotKeys,
    },
    /// Hash the state as it is after all earlier work. Answered by `StateHashed`.
    HashState {
        index: Index,
    },
    /// Replace the state by this snapshot from the snapshot store.
    Restore {
        snapshot: Uuid,
        index: Index,
        term: Term,
    },
    /// Stream the state, as it is after all earlier work, from the state machine to a peer: the
    /// stored snapshots of an on-disk state machine contain no state. Answered by `SnapshotSent`
    /// when the transfer has ended.
    Stream {
        send: SendSnapshot,
        index: Index,
        term: Term,
        membership: Bytes,
        keys: SnapshotKeys,
    },
}

/// Entries to apply. Answered by `Applied`.
#[derive(Debug)]
pub struct ApplyWork {
    /// There is at least one, unless the work only clears the alarm.
    pub entries: Vec<AppliedEntry>,
    /// First clear the state machine's alarm, unless that is set to a later time than this.
    pub woken_at_ms: Option<u64>,
    /// Takes the results, if some of the entries have idempotency keys.
    pub keyed: Option<Arc<KeyedResults>>,
}

/// The most entries in one [`MachineWork::Apply`], and the most requests in one batch.
pub const BATCH_ENTRIES_MAX: u64 = 4_096;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendSnapshot {
    pub to: RaftId,
    pub peer: PeerIdentity,
    pub snapshot: Uuid,
    pub term: Term,
}

/// Asks for the state with which a new group begins.
#[derive(Debug)]
pub struct Fetch {
    /// The name of the backup. Without one, `restore_from` and `backup_to` decide.
    pub backup: Option<String>,
    /// The answer is due even if it is cancelled, but may then be any error.
    pub cancellation: Cancellation,
    /// How many of the backup's objects the driver has copied, in percent.
    pub percent: Arc<AtomicUsize>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::HardState;

    fn with_record(number: u64, must_sync: bool) -> Effects<()> {
        let records = vec![Record::HardState(HardState::default())];
        Effects { records, number, must_sync, ..Effects::new() }
    }

    #[test]
    fn a_buffer_that_served_one_replica_brings_nothing_of_it_to_the_next() {
        let mut buffer = Effects::new();
        buffer.take_from(&mut with_record(7, true));
        assert_eq!((buffer.number, buffer.must_sync), (7, true));
        // A caller may leave effects in the buffer, to carry them out later.
        buffer.take_from(&mut with_record(8, false));
        assert_eq!((buffer.number, buffer.must_sync, buffer.records.len()), (8, true, 2));
        buffer.records.clear();
        buffer.take_from(&mut with_record(3, false));
        assert_eq!((buffer.number, buffer.must_sync), (3, false));
        buffer.records.clear();
        buffer.take_from(&mut Effects::new());
        assert_eq!((buffer.number, buffer.must_sync), (0, false));
    }
}
