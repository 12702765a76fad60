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
use super::report::Ailment;
use super::start;
use crate::deliberate::{is_on, Bug};
use crate::log::Record;
use crate::machine::MachineKind;
use crate::types::error::{Code, Error};
use crate::types::ids::{Index, RaftId, Uuid};
use crate::types::message::PeerMessage;

/// A member that says nothing may be sending. The next one is asked after so many election timeouts, and after twice as many the next
/// time, so that a long transfer is not doubled again and again.
const PATIENCE_ELECTIONS: u64 = 5;

/// The search for a member that has the state.
#[derive(Debug, Default)]
pub struct StateSearch {
    /// Why the state is needed, while it is.
    pub cause: Option<Error>,
    /// The member that was asked last, and the tick since which it is asked.
    asked: RaftId,
    asked_since: u64,
    /// That member has said that it has no state to give.
    is_refused: bool,
    /// How many members were given up because they said nothing.
    silent_count: u32,
    /// The tick at which to ask again.
    ask_at: u64,
    /// A snapshot that has arrived, and waits until the log is known to be committed up to it.
    offer: Option<SnapshotMeta>,
}

impl<C> Replica<C> {
    pub(crate) fn has_offered_state(&self) -> bool {
        self.snapshots.search.offer.is_some()
    }

    /// Whether a received snapshot may be of use later, and must be kept.
    pub(crate) fn keeps_snapshot(&self, snapshot: Uuid) -> bool {
        let kept = [&self.snapshots.search.offer, &self.snapshots.first];
        let backup = self.options.initial_state.as_ref().filter(|_| self.meta.formation.is_nil());
        kept.into_iter().flatten().any(|kept| kept.snapshot == snapshot)
            || backup.is_some_and(|backup| backup.snapshot == snapshot)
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
        let Some(to) = self.source_of_state() else { return };
        let Some(raft) = self.raft.as_ref() else { return };
        let index = raft.store().compacted_index().max(self.meta.repaired_index);
        self.snapshots.search.ask_at = self.now + self.options.node.election_ticks;
        self.post(to, PeerMessage::StateWanted { index });
    }

    /// Chooses the member to ask. Followers do not hear from each other, so one that is silent may be well.
    fn source_of_state(&mut self) -> Option<RaftId> {
        let StateSearch { asked, asked_since, is_refused, silent_count, .. } =
            self.snapshots.search;
        let elections = PATIENCE_ELECTIONS << silent_count.min(10);
        let is_patient = self.now - asked_since < elections * self.options.node.election_ticks;
        let others = self.membership.members.iter().filter(|member| {
            let is_reachable = self.peer_health.dial_failure(member.node_id).is_none();
            member.raft_id != self.meta.raft_id && (is_reachable || self.answers(member.raft_id))
        });
        let others: Vec<RaftId> = others.map(|member| member.raft_id).collect();
        let is_candidate = others.contains(&asked) && !is_refused;
        if is_candidate && (self.answers(asked) || is_patient) {
            return Some(asked);
        }
        let in_turn = others.iter().filter(|id| **id > asked).chain(&others);
        let mut in_turn = in_turn.copied().filter(|id| *id != asked || others.len() == 1);
        let next = match is_refused {
            true => in_turn.next(),
            false => in_turn
                .clone()
                .find(|id| self.answers(*id))
                .or(in_turn.next().filter(|_| asked != 0)),
        }?;
        let search = &mut self.snapshots.search;
        (search.asked, search.asked_since, search.is_refused) = (next, self.now, false);
        search.silent_count += u32::from(is_candidate);
        Some(next)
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
        self.snapshots.search.cause = Some(Error::rejected(Code::RestoreFailed, message));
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
        let has_failed_before = self.snapshots.take_failed_transfer(from);
        if self.ailment().is_some_and(Ailment::lacks_state)
            || has_failed_before
            || self.is_outvoted()
        {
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
            None => {
                // Take a new snapshot. It will be there when the member asks again.
                self.snapshots.wanted = self.snapshots.wanted.max(Some(index));
                if self.snapshots.failure.is_some() || self.machine_stuck_since().is_some() {
                    self.post(from, PeerMessage::NoState);
                }
            }
        }
    }

    /// Whether a comparison has found that this replica's state differs, and that the state of another member does not.
    pub(super) fn is_outvoted(&self) -> bool {
        let index = self.comparisons.different_at(self.meta.raft_id);
        index > 0 && self.comparisons.has_majority_at(index)
    }

    /// The member that was asked has no state either. Asks the next one at the next tick.
    pub(super) fn on_no_state(&mut self, from: RaftId) {
        let search = &mut self.snapshots.search;
        if search.asked == from {
            search.is_refused = true;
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
        self.snapshots.search.silent_count = 0;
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
