//! How a snapshot of the leader replaces the log and the state of the machine.
//!
//! The order ensures that a power cut at any point does no harm:
//!
//! 1. The snapshot is complete and durable in the store. Only then does raft-rs see it.
//! 2. One record, `Reset`, replaces the log together with the hard state.
//! 3. Once that is durable, the leader gets the acknowledgement, and the machine is restored.
//! 4. The record `Restored` says that the machine has the state. Without it, the next start does this again.

use raft::eraftpb::{Message, MessageType};
use raft::Ready;

use super::core::Replica;
use super::effect::MachineWork;
use super::event::SnapshotMeta;
use super::membership::Membership;
use super::ready::hard_state_of;
use super::receive::check_term;
use super::start;
use crate::deliberate::{is_on, Bug};
use crate::log::{HardState, Record};
use crate::machine::MachineKind;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, RaftId, Term, Uuid, NUMBER_LIMIT};
use crate::types::message::PeerIdentity;

/// A snapshot that the log continues, and that the machine has not been restored from yet.
pub struct Installing {
    pub snapshot: SnapshotMeta,
    /// Whether the record that names it is durable.
    pub durable: bool,
    /// The number of the effects with that record. `None` if raft-rs tracks the record, as a part of a ready.
    pub recorded_with: Option<u64>,
}

impl<C> Replica<C> {
    /// A snapshot is complete in the store. raft-rs decides whether it replaces the log.
    pub(super) fn snapshot_received(
        &mut self,
        from: RaftId,
        peer: PeerIdentity,
        term: Term,
        received: SnapshotMeta,
    ) {
        let is_installing = self.snapshots.installing.is_some();
        if let Some(failure) = self.failure.clone().filter(|_| self.only_votes && is_installing) {
            // An earlier snapshot waits for the next start. The leader would send this one again and again.
            return self.fail(failure);
        }
        // A removed replica takes it too. A leader that is still in the joint configuration may need its acknowledgements.
        if is_installing {
            return;
        }
        let Some(raft) = self.raft.as_ref() else { return };
        let term_checked = check_term(raft, term);
        let is_empty = raft.store().last_log_index() == 0;
        if !self.knows_sender(peer, from) {
            return;
        }
        let in_range = |number: u64| number > 0 && number < NUMBER_LIMIT;
        let SnapshotMeta { index, term: snapshot_term, .. } = received;
        if !in_range(index) || !in_range(term) || !in_range(snapshot_term) || snapshot_term > term {
            return self.drop_message("a snapshot's index or term is out of range");
        }
        if let Err(reason) = term_checked {
            return self.drop_message(reason);
        }
        let Ok(membership) = Membership::from_bytes(&received.membership) else {
            return self.drop_message("a snapshot's membership is damaged");
        };
        // It may have been taken before this replica was added: the log names the members.
        if self.takes_state(&received) {
            return;
        }
        if membership.get(self.meta.raft_id).is_none() {
            // It was taken before this replica was added.
            if !is_empty || membership.next_raft_id > self.meta.raft_id {
                return self.drop_message("a snapshot's membership is not this replica's");
            }
            self.snapshots.first = Some(received);
            return;
        }
        let Some(snapshot) = received.to_raft() else { return };
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgSnapshot);
        message.from = from;
        message.to = self.meta.raft_id;
        message.term = term;
        message.set_snapshot(snapshot);
        self.step_raft(message);
    }

    /// A new member begins with a snapshot that was taken before it was added. raft-rs refuses a snapshot that does not name the
    /// member. So it starts again, as after a restart, with a log that was compacted at the snapshot. The entries behind it,
    /// which the leader sends next, name the member.
    ///
    /// This waits until nothing is on its way to the disk, because the new raft-rs node does not know of it.
    pub(super) fn begin_with_snapshot(&mut self) {
        let at_rest = self.persist.is_empty() && self.snapshots.installing.is_none();
        let Some(raft) = self.raft.as_ref().filter(|raft| at_rest && !raft.has_ready()) else {
            return;
        };
        let (last_index, hard_state) = (raft.store().last_log_index(), raft.raft.hard_state());
        let Some(first) = self.snapshots.first.take() else { return };
        if last_index > 0 || hard_state.term < first.term {
            return;
        }
        let Some(raft) = self.raft.take() else { return };
        let mut storage = raft.raft.r.raft_log.store;
        storage.reset(first.index, first.term);
        let hard_state = HardState { commit: first.index, ..hard_state_of(&hard_state) };
        let index = first.index;
        let recorded_with = Some(self.persist.next_number());
        let begun = self
            .replace_log(first, hard_state, recorded_with)
            .and_then(|()| start::make_raft(self, storage, hard_state, index));
        if let Err(error) = begun {
            return self.fail(error);
        }
        self.out.must_sync = true;
        self.persist.requires_sync();
    }

    /// Replaces the log by the snapshot in `ready`. Returns its index, or 0 if there is none.
    pub(super) fn reset_to(&mut self, ready: &mut Ready) -> Result<Index> {
        if ready.snapshot().is_empty() {
            return Ok(0);
        }
        let metadata = ready.snapshot().get_metadata();
        let (index, term) = (metadata.index, metadata.term);
        let data = ready.snapshot().data.clone();
        let damaged = || Error::unknown(Code::Internal, "a snapshot in raft is damaged");
        let snapshot = data.get(..16).and_then(Uuid::from_slice).ok_or_else(damaged)?;
        let mut membership = data.slice(16..);
        let is_member = self.membership.get(self.meta.raft_id).is_some();
        if is_member && is_on(Bug::LoseTheMembershipOfASnapshot) {
            membership = self.membership.to_bytes();
        }
        let Some(raft) = self.raft.as_mut() else { return Ok(0) };
        // Entries of the same ready may be committed too, but their record follows this one.
        let hard_state = HardState { commit: index, ..hard_state_of(&raft.raft.hard_state()) };
        raft.mut_store().reset(index, term);
        let snapshot = SnapshotMeta { snapshot, index, term, membership };
        self.replace_log(snapshot, hard_state, None)?;
        self.lose_changes(index, term);
        Ok(index)
    }

    /// Everything that follows from a new log that begins after a snapshot, but for raft-rs and its storage. `recorded_with` is
    /// that of [`Installing`].
    fn replace_log(
        &mut self,
        snapshot: SnapshotMeta,
        hard_state: HardState,
        recorded_with: Option<u64>,
    ) -> Result<()> {
        let SnapshotMeta { snapshot, index, term, membership } = snapshot;
        let next = Membership::from_bytes(&membership)?;
        self.log_membership(&next, index);
        self.membership = next;
        self.membership.check_level(self.options.feature_level)?;
        let understood = self.membership.check_machine_version(self.options.group.machine_version);
        if understood.is_err() && !is_on(Bug::IgnoreTheVersionOfASnapshot) {
            return understood;
        }
        let last_user_index = self.membership.last_user_index.take();
        self.write_last_user_index(last_user_index);
        self.history.clear();
        self.history.push_back((index, membership.clone()));
        self.configuration_number = self.persist.next_number();
        let (members, contacts) = (&self.membership, &mut self.contacts);
        contacts.retain(|(raft_id, _)| *raft_id >= members.next_raft_id);
        let installed = membership.clone();
        self.out.records.push(Record::Reset { index, term, membership, snapshot, hard_state });
        self.apply.jump(index);
        self.snapshots.replaced(Installing {
            snapshot: SnapshotMeta { snapshot, index, term, membership: installed },
            durable: false,
            recorded_with,
        });
        self.out.peers = Some(self.peers());
        self.out.group_events.push(GroupEvent::Membership { index });
        self.lose_outcomes(term);
        Ok(())
    }

    /// The machine continues from a snapshot that ends with an entry of `term`. Nobody can tell any more what
    /// became of proposals up to that term: the snapshot may contain them, but not their results.
    pub(super) fn lose_outcomes(&mut self, term: Term) {
        let lost = || {
            let message =
                "a snapshot took the place of the entries before it; the proposal may be in it";
            Error::unknown(Code::OutcomeLost, message)
        };
        self.proposals.complete_terms(|own| own <= term, &mut self.out.completions, lost);
    }

    /// The record of the snapshot is durable. Restores the machine from it.
    pub(super) fn install(&mut self, index: Index) {
        let installing = self.snapshots.installing.as_mut();
        let Some(installing) = installing.filter(|installing| installing.snapshot.index == index)
        else {
            return;
        };
        installing.durable = true;
        if self.only_votes {
            // The machine has failed. The next start restores it.
            return;
        }
        let SnapshotMeta { snapshot, term, .. } = installing.snapshot;
        if is_on(Bug::RecordARestoreBeforeItIsDone) {
            self.out.records.push(Record::Restored { snapshot });
            self.out.must_sync = true;
            self.persist.requires_sync();
        }
        self.out.work.push(MachineWork::Restore { snapshot, index, term });
    }

    /// The machine was restored from a snapshot.
    pub(super) fn restored(&mut self, snapshot: Uuid) {
        let held = |installing: &mut Installing| installing.snapshot.snapshot == snapshot;
        let Some(installing) = self.snapshots.installing.take_if(held) else { return };
        self.snapshots.restore_delay = None;
        debug_assert!(installing.durable, "a power cut could lose which snapshot the machine has");
        self.out.records.push(Record::Restored { snapshot });
        self.out.must_sync = true;
        self.persist.requires_sync();
        self.snapshots.not_before_durable = self.persist.next_number();
        let index = installing.snapshot.index;
        if let Err(error) = self.check_skipped(index) {
            return self.state_lost(error, true);
        }
        self.snapshots.machine_synced(index);
        if self.options.machine_kind == MachineKind::OnDisk {
            self.snapshots.has_superfluous_state = true;
        } else if let Some(raft) = self.raft.as_mut() {
            // Other members can have it too.
            if let Some(snapshot) = installing.snapshot.to_raft() {
                raft.mut_store().set_snapshot(snapshot);
            }
        }
        self.snapshots.needs_state = false;
        self.apply.restored();
        self.apply.set_last_user_index(self.meta.last_user_index.unwrap_or(0));
        self.out.group_events.push(GroupEvent::SnapshotInstalled { index });
        self.reads.applied(self.apply.applied(), &mut self.out.completions);
    }
}
