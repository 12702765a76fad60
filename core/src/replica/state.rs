//! Repairs a member whose machine has lost its state, or has an old copy of it that
//! ends before the log begins.
//!
//! The log of such a member is complete. So it keeps the log, votes, and acknowledges entries. It asks
//! another member for a snapshot that ends within its own log, and its machine continues from there. raft-rs
//! would replace the log by the leader's snapshot instead, and acknowledge nothing before that has arrived:
//! with one more member away, the group would stop.

use super::core::Replica;
use super::event::SnapshotMeta;
use super::install::Installing;
use super::membership::Membership;
use super::start;
use crate::deliberate::{is_on, Bug};
use crate::error::{Code, Error};
use crate::ids::{Index, RaftId, Uuid};
use crate::log::Record;
use crate::machine::MachineKind;
use crate::message::PeerMessage;

/// The search for a member that has the state.
#[derive(Debug, Default)]
pub struct StateSearch {
    /// The member that was asked last.
    asked: RaftId,
    /// The tick at which to ask again.
    ask_at: u64,
    /// A snapshot that has arrived, and waits until the log is known to be committed up to it.
    offer: Option<SnapshotMeta>,
}

impl<C> Replica<C> {
    /// Whether a received snapshot may be of use later, and must be kept.
    pub(crate) fn keeps_snapshot(&self, snapshot: Uuid) -> bool {
        let kept = [&self.snapshots.search.offer, &self.snapshots.first];
        kept.into_iter().flatten().any(|kept| kept.snapshot == snapshot)
    }

    /// Asks another member for its state, once per election timeout. It stays with the same member as long as
    /// that answers, since a transfer may take long.
    pub(super) fn ask_for_state(&mut self) {
        let search = &self.snapshots.search;
        let has_some = search.offer.is_some() || self.snapshots.installing.is_some();
        if !self.snapshots.needs_state || self.is_removed() || has_some || self.now < search.ask_at
        {
            return;
        }
        let others = self.membership.members.iter().map(|member| member.raft_id);
        let answering: Vec<RaftId> =
            others.filter(|id| *id != self.meta.raft_id && self.answers(*id)).collect();
        let last = search.asked;
        let next = answering.iter().find(|id| **id > last).or(answering.first());
        let Some(to) = answering.iter().find(|id| **id == last).or(next).copied() else { return };
        let Some(raft) = self.raft.as_ref() else { return };
        let index = raft.store().compacted_index().max(self.meta.repaired_index);
        self.snapshots.search.asked = to;
        self.snapshots.search.ask_at = self.now + self.options.node.election_ticks;
        self.post(to, PeerMessage::StateWanted { index });
    }

    /// The snapshot that holds the machine's state is damaged. Another member can send its own.
    pub(super) fn state_lost(&mut self, error: Error, is_begun: bool) {
        let group = self.options.group.group_id;
        let was_open = self.apply.is_open;
        if let Err(error) = start::machine_opened(self, 0) {
            return self.fail(error);
        }
        if !was_open && !is_begun && !self.snapshots.needs_state {
            tracing::warn!(
                group,
                "the state is built again from the log, since its snapshot is lost: {error}"
            );
            return;
        }
        let is_alone = self.membership.members.iter().all(|m| m.raft_id == self.meta.raft_id);
        if is_alone {
            let message = format!("{}; no other member has the state", error.message);
            return self.fail(Error { message, ..error });
        }
        tracing::error!(
            group,
            "another member is asked for the state, since this node has lost it: {error}"
        );
        if let Some(raft) = self.raft.as_mut() {
            raft.mut_store().drop_snapshot();
        }
        self.snapshots.installing = None;
        self.snapshots.needs_state = true;
        self.apply.waits_for_restore = true;
        let message =
            format!("the replica waits for a snapshot of another member: {}", error.message);
        self.warning = Some(Error::rejected(Code::RestoreFailed, message));
    }

    /// The storage of the snapshots is out of order for the moment.
    pub(super) fn restore_delayed(&mut self, error: &Error) {
        let message = format!(
            "the state machine waits for its snapshot, which cannot be read now: {}",
            error.message
        );
        self.snapshots.restore_delay = Some(Error::rejected(error.code, message));
    }

    /// Another member has lost its state, and asks for this replica's.
    pub(super) fn on_state_wanted(&mut self, from: RaftId, index: Index) {
        if self.snapshots.sending.contains(&from) {
            return;
        }
        if !self.apply.is_open || self.apply.waits_for_restore {
            return self.post(from, PeerMessage::NoState);
        }
        let Some(raft) = self.raft.as_ref() else { return };
        let (term, held) = (raft.raft.term, raft.store().snapshot());
        let suits = held.filter(|snapshot| {
            snapshot.get_metadata().index >= index
                || self.options.machine_kind == MachineKind::OnDisk
        });
        match suits.and_then(|snapshot| Uuid::from_slice(snapshot.data.get(..16)?)) {
            Some(snapshot) => self.send_state(from, term, snapshot),
            // Take a new snapshot. It will be there when the member asks again.
            None => self.snapshots.wanted = self.snapshots.wanted.max(Some(index)),
        }
    }

    /// The member that was asked has no state either. Asks the next one at the next tick.
    pub(super) fn on_no_state(&mut self, from: RaftId) {
        let search = &mut self.snapshots.search;
        if search.asked == from {
            let others = self.membership.members.iter().map(|member| member.raft_id);
            let next = others.clone().filter(|id| *id != self.meta.raft_id).find(|id| *id > from);
            search.asked = next.unwrap_or(0);
            search.ask_at = self.now + 1;
        }
    }

    /// Whether a received snapshot ends within the log of a replica that lacks its state. It is kept for the
    /// machine then, and raft-rs does not see it.
    pub(super) fn takes_state(&mut self, received: &SnapshotMeta) -> bool {
        if !self.can_resume_from(received) {
            return false;
        }
        if !self.is_named_in(received) && is_on(Bug::RefuseStateFromBeforeItJoined) {
            return false;
        }
        self.snapshots.search.offer = Some(received.clone());
        self.take_offered_state();
        true
    }

    /// Whether the state machine needs a state, and the log continues this one.
    fn can_resume_from(&self, state: &SnapshotMeta) -> bool {
        let Some(log) = self.raft.as_ref().map(|raft| raft.store()) else { return false };
        let is_in_log = log.term_of(state.index) == Some(state.term)
            || state.index < log.compacted_index() && is_on(Bug::GoOnFromAnOldState);
        is_in_log && self.snapshots.needs_state && self.snapshots.installing.is_none()
    }

    fn is_named_in(&self, received: &SnapshotMeta) -> bool {
        let membership = Membership::from_bytes(&received.membership);
        membership.is_ok_and(|membership| membership.get(self.meta.raft_id).is_some())
    }

    /// Restores the machine from the snapshot that has arrived, once the log is known
    /// to be committed up to it.
    pub(super) fn take_offered_state(&mut self) {
        let Some(raft) = self.raft.as_ref() else { return };
        let committed = raft.raft.raft_log.committed;
        let is_committed = |offer: &mut SnapshotMeta| offer.index <= committed;
        let Some(offer) = self.snapshots.search.offer.take_if(is_committed) else { return };
        // While the offer waited, a snapshot of the leader may have replaced the log.
        if !self.can_resume_from(&offer) && !is_on(Bug::RestoreAnOldOffer) {
            return;
        }
        let SnapshotMeta { snapshot, index, term, .. } = offer;
        if index < self.meta.repaired_index {
            // It may have the effect of an entry that the group skips. The member is asked again.
            return;
        }
        let membership = Membership::from_bytes(&offer.membership);
        self.write_last_user_index(membership.ok().and_then(|members| members.last_user_index));
        self.out.records.push(Record::Restoring { snapshot, index });
        self.out.must_sync = true;
        self.persist.requires_sync();
        self.apply.go_on_from(index);
        self.lose_outcomes(term);
        let recorded_with = Some(self.persist.next_number());
        self.snapshots.installing =
            Some(Installing { snapshot: offer, durable: false, recorded_with });
    }

    /// Called when records have become durable. Restores the machine if the record of
    /// its snapshot is among them.
    pub(super) fn install_state(&mut self) {
        let Some(installing) = &self.snapshots.installing else { return };
        let is_recorded = |number| self.persist.is_durable(number);
        if !installing.durable && installing.recorded_with.is_some_and(is_recorded) {
            self.install(installing.snapshot.index);
        }
    }
}
