//! The context that all parts of a replica share: options, clock, identity and outbox.

use std::sync::Arc;

use super::data::clock::{Clock, Tick};
use super::data::memory::MemoryShares;
use super::data::meta::Meta;
use super::data::options::ReplicaOptions;
use super::outbox::{Outbox, Ticket};
use crate::log::Record;
use crate::machine::MachineKind;
use crate::machine::alarm::NEVER;
use crate::machine::standing::ClassFit;
use crate::types::ids::{GroupId, Index, NodeId, RaftId, Uuid};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage, PeerRefusal};

pub struct Context<C> {
    pub options: ReplicaOptions,
    pub clock: Clock,
    /// A part that changes it also records it: see [`Context::record_meta`].
    pub meta: Meta,
    pub outbox: Outbox<C>,
    pub shares: MemoryShares,
    /// The Unix time and the state machine's alarm, in milliseconds, as the driver last gave them.
    /// Entries carry the time, but consensus never depends on it.
    pub time_ms: u64,
    pub wake_at_ms: u64,
    /// A later program may be unable to replay the commands up to here, so the log keeps none.
    pub commands_end: Index,
    /// Only the library's own state machines that evaluate have it.
    pub class_fit: Option<ClassFit>,
    pub timer_refusal: Option<Arc<str>>,
    dropped_messages: u64,
    refusals_sent: u64,
}

impl<C> Context<C> {
    pub fn new(options: ReplicaOptions) -> Context<C> {
        Context {
            clock: Clock::new(&options),
            meta: Meta::new(options.incarnation),
            outbox: Outbox::new(),
            shares: MemoryShares::UNLIMITED,
            time_ms: 0,
            wake_at_ms: NEVER,
            commands_end: 0,
            class_fit: None,
            timer_refusal: None,
            dropped_messages: 0,
            refusals_sent: 0,
            options,
        }
    }

    pub fn now(&self) -> Tick {
        self.clock.now()
    }

    pub fn group_id(&self) -> GroupId {
        self.options.group.group_id
    }

    pub fn node_id(&self) -> NodeId {
        self.options.node.node_id
    }

    pub fn raft_id(&self) -> RaftId {
        self.meta.raft_id
    }

    /// The option of that name, or less if the node's log is smaller.
    pub fn snapshot_log_bytes(&self) -> u64 {
        self.options.group.snapshot_log_bytes.min(self.options.log_bytes_max)
    }

    pub fn has_on_disk_machine(&self) -> bool {
        self.options.machine_kind == MachineKind::OnDisk
    }

    /// See `members/witness.rs`.
    pub fn is_witness(&self) -> bool {
        self.options.group.witness
    }

    pub fn record_meta(&mut self) {
        let record = self.meta_record();
        self.outbox.record(record);
    }

    pub fn sync_meta(&mut self) -> Ticket {
        let record = self.meta_record();
        self.outbox.record_synced(record)
    }

    /// Adds what a recovery needs to rebuild the catalog.
    fn meta_record(&mut self) -> Record {
        self.meta.has_on_disk_machine = self.has_on_disk_machine();
        self.meta.is_witness = self.is_witness();
        if let Some(charter) = &self.options.charter {
            self.meta.catalog = charter.catalog;
            self.meta.data = charter.data.clone();
        } else if self.options.is_catalog {
            self.meta.catalog = self.group_id();
        }
        Record::Meta(self.meta.to_bytes())
    }

    /// See [`Meta::was_removed`].
    pub fn record_was_removed(&mut self, was_removed: bool) {
        if std::mem::replace(&mut self.meta.was_removed, was_removed) != was_removed {
            self.sync_meta();
        }
    }

    /// Records the last entry that an on-disk state machine must have applied to cover the
    /// compacted log. This must precede the compaction record: after a crash between the two, the
    /// replica requests a snapshot instead of mistaking an old state for a complete one.
    ///
    /// `last_user_index` is that of the snapshot at `index`. A member of a store may be of another
    /// kind than the one that has taken it.
    pub fn record_last_user_index(&mut self, last_user_index: Option<Index>, index: Index) {
        let last_user_index = self.has_on_disk_machine().then(|| last_user_index.unwrap_or(index));
        if self.meta.last_user_index != last_user_index {
            self.meta.last_user_index = last_user_index;
            self.record_meta();
        }
    }

    /// Sends a message to the replica `to`, which runs on `peer`.
    pub fn send(&mut self, peer: PeerIdentity, to: RaftId, body: PeerMessage) {
        self.send_as(self.meta.formation, self.meta.raft_id, (peer, to), body);
    }

    /// Like `send`, but on behalf of any replica.
    pub fn send_as(
        &mut self,
        formation: Uuid,
        from: RaftId,
        (peer, to): (PeerIdentity, RaftId),
        body: PeerMessage,
    ) {
        let group_id = self.group_id();
        let to_incarnation = peer.incarnation;
        let envelope = Envelope { group_id, formation, from, to, to_incarnation, body };
        self.outbox.send(peer.node_id, envelope);
    }

    /// Tells a peer that the group will never accept it as the member `to`.
    pub fn refuse(&mut self, peer: PeerIdentity, to: RaftId, refusal: PeerRefusal, reason: &str) {
        let body = self.refusal(peer, refusal, reason);
        self.send(peer, to, body);
    }

    /// Refuses a message on behalf of its addressee, which is not this member.
    pub fn refuse_as_addressee(
        &mut self,
        peer: PeerIdentity,
        envelope: &Envelope,
        refusal: PeerRefusal,
        reason: &str,
    ) {
        let body = self.refusal(peer, refusal, reason);
        self.send_as(envelope.formation, envelope.to, (peer, envelope.from), body);
    }

    fn refusal(&mut self, peer: PeerIdentity, refusal: PeerRefusal, reason: &str) -> PeerMessage {
        // The peer repeats its message at every tick, until an operator acts.
        self.refusals_sent += 1;
        // Every move of a catalog ends with these answers.
        let is_routine = self.options.charter.is_some()
            && matches!(refusal, PeerRefusal::Removed | PeerRefusal::NoLongerNeeded);
        if self.refusals_sent.is_power_of_two() && !is_routine {
            let group = self.group_id();
            let node = peer.node_id;
            let count = self.refusals_sent;
            tracing::warn!(
                group,
                peer = node,
                count,
                "a node's message is refused with the answer: {reason}"
            );
        }
        PeerMessage::Refused { refusal, message: reason.to_string() }
    }

    /// Counts a message that is dropped without an answer. Only the 1st, 2nd, 4th, 8th... is
    /// logged, so that a hostile peer cannot fill a disk.
    pub fn drop_message(&mut self, reason: &str) {
        self.dropped_messages += 1;
        if self.dropped_messages.is_power_of_two() {
            let group = self.group_id();
            let count = self.dropped_messages;
            tracing::warn!(group, count, "a message to this replica is refused: {reason}");
        }
    }

    /// Counts a message that every group of an emptied node gets until it has returned. Health
    /// reports that cause, so thousands of groups need not log it.
    pub fn drop_stale_message(&mut self) {
        self.dropped_messages += 1;
        tracing::debug!(group = self.group_id(), "a message is for another incarnation");
    }

    #[cfg(test)]
    pub fn dropped_messages(&self) -> u64 {
        self.dropped_messages
    }
}
