//! When a replica takes a snapshot, how much of the log it compacts afterwards, and
//! which snapshot a peer gets.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use raft::eraftpb::{Entry, Message};
use raft::SnapshotStatus;

use super::core::{Phase, Replica};
use super::effect::{MachineWork, SendSnapshot};
use super::entry::entry_bytes;
use super::event::{SnapshotMeta, SnapshotTaken};
use super::install::Installing;
use super::membership::Membership;
use super::meta::snapshot_id;
use super::state::StateSearch;
use crate::deliberate::{is_on, Bug};
use crate::log::Record;
use crate::machine::MachineKind;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, RaftId, Term, Uuid};
use crate::types::message::Completion;
use crate::types::message::PeerIdentity;

/// After a failed snapshot, no automatic one is taken for this many election timeouts. A member to which transfers fail is sent
/// one as often.
const RETRY_ELECTIONS: u64 = 5;
/// An on-disk machine counts as unable to send its state after this many failures in a row.
const STREAM_FAILURES_MIN: u32 = 3;
/// The most bytes of log that a transfer keeps from being compacted on a disk without room, if snapshots are not taken by size.
const PINNED_BYTES_MAX: u64 = 1 << 30;
/// The distance between two marks of the [`Tail`], in bytes of log.
const MARK_BYTES: u64 = 64 << 10;

pub struct Snapshots<C> {
    /// The number of the next snapshot. Its id also contains the raft id and the boot counter.
    pub next_sequence: u64,
    taking: Option<SnapshotMeta>,
    /// `answers` complete with the snapshot that is being taken, `calls` with the next one.
    answers: Vec<C>,
    calls: Vec<C>,
    /// For how many ticks `calls` have waited for a state machine that has no state, and is not being restored.
    calls_waited: u64,
    /// The index of the last snapshot, taken or installed.
    last_index: Index,
    /// Bytes of log since then, and in total.
    bytes_since: u64,
    bytes_total: u64,
    /// Bytes of log that the snapshot that is being taken covers.
    bytes_taken: u64,
    not_before: u64,
    /// The tick of the last snapshot, and that at which the one that is being taken was begun.
    last_at: u64,
    begun_at: u64,
    /// A machine in memory stands still while it is saved. Until this tick no automatic snapshot is taken, so that saving takes at
    /// most a tenth of the time.
    rest_until: u64,
    /// A peer needs a snapshot of this index or later.
    pub wanted: Option<Index>,
    /// Members that a snapshot is being sent to.
    pub sending: BTreeSet<RaftId>,
    /// Members to which a transfer has just ended. Otherwise a member that cannot take a snapshot, because its disk is full, would be
    /// offered one at every heartbeat.
    rests: BTreeMap<RaftId, Rest>,
    pub search: StateSearch,
    pins: Vec<Pin>,
    /// The disk has no room for more log than the options ask for.
    pub space_is_scarce: bool,
    tail: Tail,
    /// The machine's own state is durable up to here.
    synced_index: Index,
    pub installing: Option<Installing>,
    /// The snapshot with which a new member begins, until nothing is on its way to the disk.
    pub first: Option<SnapshotMeta>,
    /// The number of the effects that record the last installed snapshot as restored. Until they are durable,
    /// no new snapshot may replace it in the store: a restart could still need it.
    pub not_before_durable: u64,
    /// The membership was recorded as of this index.
    pub membership_written: Index,
    /// The machine's state ends before the log begins, so it needs the snapshot of another member.
    pub needs_state: bool,
    /// The machine has failed, and its log may be dropped without a snapshot: see `released_log.rs`.
    pub is_state_given_up: bool,
    /// Why the last snapshot that was due has failed. It is repeated until it succeeds.
    pub failure: Option<Error>,
    stream_failures: Option<StreamFailures>,
    /// The snapshot that is being taken was due, and not only asked for.
    is_taking_due: bool,
    /// Why the snapshot that the machine is being restored from cannot be read now.
    pub restore_delay: Option<Error>,
    /// An on-disk machine has taken over the state of a received snapshot. One with only metadata replaces it, which frees the
    /// space.
    pub has_superfluous_state: bool,
    /// A snapshot that the machine was being restored from when the node stopped.
    pub unrestored: Option<(Uuid, Index)>,
}

/// The saves of an on-disk machine that have failed since it last sent its state.
struct StreamFailures {
    count: u32,
    /// The tick of the last one, and the warning about it.
    last_at: u64,
    warning: Error,
}

/// No snapshot is sent to a member for so long.
#[derive(Default)]
struct Rest {
    until: u64,
    /// The length of the pause after a failed transfer.
    ticks: u64,
    /// The member has asked for the state since, and was sent to another.
    is_told: bool,
}

/// Keeps the log that a peer needs after its snapshot, from the start of the transfer
/// until the peer has caught up.
struct Pin {
    peer: RaftId,
    index: Index,
    bytes_total: u64,
    /// The tick at which the peer was last seen to make progress.
    moved_at: u64,
}

/// Knows how many bytes of log follow an index, to the precision of `MARK_BYTES`. The log that is
/// retained for lagging followers needs a limit in bytes too, since a limit on the number of
/// entries does not bound its size.
#[derive(Default)]
struct Tail {
    /// An index, and the bytes of log up to it; ascending.
    marks: VecDeque<(Index, u64)>,
    /// Every index up to here is followed by at least the limit in bytes.
    surplus: Index,
}

impl Tail {
    fn grew(&mut self, last_index: Index, bytes_total: u64) {
        debug_assert!(self.marks.back().is_none_or(|(index, _)| *index < last_index));
        if self.marks.back().is_none_or(|(_, bytes)| bytes_total - bytes >= MARK_BYTES) {
            self.marks.push_back((last_index, bytes_total));
        }
    }

    /// The last index that is followed by `bytes_max` of log or more; 0 if there is none.
    fn surplus(&mut self, bytes_total: u64, bytes_max: u64) -> Index {
        while let Some((index, bytes)) = self.marks.front().copied() {
            if bytes_total - bytes < bytes_max {
                break;
            }
            self.surplus = index;
            self.marks.pop_front();
        }
        self.surplus
    }
}

impl<C> Snapshots<C> {
    /// `first_sequence` is the number of the first snapshot.
    pub fn new(first_sequence: u64) -> Snapshots<C> {
        Snapshots {
            next_sequence: first_sequence,
            taking: None,
            answers: Vec::new(),
            calls: Vec::new(),
            calls_waited: 0,
            last_index: 0,
            bytes_since: 0,
            bytes_total: 0,
            bytes_taken: 0,
            not_before: 0,
            last_at: 0,
            begun_at: 0,
            rest_until: 0,
            wanted: None,
            sending: BTreeSet::new(),
            rests: BTreeMap::new(),
            search: StateSearch::default(),
            pins: Vec::new(),
            space_is_scarce: false,
            tail: Tail::default(),
            synced_index: 0,
            installing: None,
            first: None,
            not_before_durable: 0,
            membership_written: 0,
            needs_state: false,
            is_state_given_up: false,
            failure: None,
            stream_failures: None,
            is_taking_due: false,
            restore_delay: None,
            has_superfluous_state: false,
            unrestored: None,
        }
    }

    /// The log begins after `compacted_index`, and ends at `last_index`.
    pub fn start(&mut self, compacted_index: Index, last_index: Index) {
        self.last_index = compacted_index;
        // The size of the log is not known, only whether a snapshot would free anything.
        self.bytes_since = u64::from(last_index > compacted_index);
    }

    /// Called at the start, if the machine must be restored from a snapshot that the log already continues.
    pub fn restoring(&mut self, snapshot: SnapshotMeta) {
        self.last_index = snapshot.index;
        self.installing = Some(Installing { snapshot, durable: true, recorded_with: None });
    }

    /// A received snapshot replaces the log.
    pub fn replaced(&mut self, installing: Installing) {
        self.last_index = installing.snapshot.index;
        self.bytes_since = 0;
        self.membership_written = installing.snapshot.index;
        self.installing = Some(installing);
    }

    pub fn last_index(&self) -> Index {
        self.last_index
    }

    pub fn is_taking(&self) -> bool {
        self.taking.is_some()
    }

    pub fn bytes_since(&self) -> u64 {
        self.bytes_since
    }

    /// Whether the last transfer to a member has failed. True once for each failure.
    pub fn take_failed_transfer(&mut self, to: RaftId) -> bool {
        let failed = self.rests.get_mut(&to).filter(|rest| rest.ticks > 0);
        failed.is_some_and(|rest| !std::mem::replace(&mut rest.is_told, true))
    }

    /// Why this replica cannot be relied on to send a snapshot.
    pub fn warning(&self) -> Option<&Error> {
        let lasting = self.stream_failures.as_ref().filter(|f| f.count >= STREAM_FAILURES_MIN);
        self.failure.as_ref().or(lasting.map(|failures| &failures.warning))
    }

    /// Whether a snapshot is on its way to the disk.
    pub fn is_installing(&self) -> bool {
        self.installing.as_ref().is_some_and(|installing| !installing.durable)
    }

    pub fn machine_synced(&mut self, index: Index) {
        self.synced_index = self.synced_index.max(index);
    }

    pub fn log_grew(&mut self, entries: &[Entry]) {
        let bytes: u64 = entries.iter().map(entry_bytes).sum();
        self.bytes_since += bytes;
        self.bytes_total += bytes;
        if let Some(last) = entries.last() {
            self.tail.grew(last.index, self.bytes_total);
        }
    }

    pub fn take_calls(&mut self) -> Vec<C> {
        let mut calls = std::mem::take(&mut self.answers);
        calls.append(&mut self.calls);
        calls
    }
}

impl<C> Replica<C> {
    pub(super) fn machine_synced(&mut self, index: Index) {
        self.snapshots.machine_synced(index);
        self.compact();
    }

    pub(super) fn take_snapshot(&mut self, completion: C) {
        let error = self.ended().or_else(|| {
            let idle = !matches!(self.phase, Phase::Active);
            idle.then(|| Error::rejected(Code::Forming, self.what_is_missing()))
        });
        match error {
            Some(error) => self.out.completions.push((completion, Err(error))),
            None => self.snapshots.calls.push(completion),
        }
    }

    /// Fails the calls for a snapshot that cannot begin. Saving and restoring have limits of their own. Called at every tick.
    pub(super) fn expire_snapshot_calls(&mut self) {
        let snapshots = &mut self.snapshots;
        let is_busy = snapshots.taking.is_some() || snapshots.installing.is_some();
        if snapshots.calls.is_empty() || is_busy {
            snapshots.calls_waited = 0;
            return;
        }
        snapshots.calls_waited += 1;
        if snapshots.calls_waited * self.options.node.tick_ms
            < self.options.group.proposal_timeout_ms
        {
            return;
        }
        let message = format!("no snapshot could be begun in time: {}", self.what_is_missing());
        let failed =
            |completion| (completion, Err(Error::rejected(Code::Timeout, message.clone())));
        self.out.completions.extend(self.snapshots.calls.drain(..).map(failed));
        self.snapshots.calls_waited = 0;
    }

    /// Begins a snapshot if one is due.
    pub(super) fn drive_snapshots(&mut self) {
        self.send_older_snapshot();
        let Some(raft) = self.raft.as_mut() else { return };
        if let Some(index) = raft.mut_store().take_snapshot_wanted() {
            self.want_snapshot(index);
        }
        let Some(raft) = self.raft.as_ref() else { return };
        // raft-rs may have asked again while a snapshot that suits was being written.
        let held = raft.store().snapshot_index();
        self.snapshots.wanted.take_if(|wanted| *wanted <= held);
        if self.snapshots.taking.is_some() || self.snapshots.installing.is_some() {
            return;
        }
        if !self.persist.is_durable(self.snapshots.not_before_durable) {
            return;
        }
        let is_due = self.is_snapshot_due(self.apply.submitted());
        if !is_due && self.snapshots.calls.is_empty() {
            return;
        }
        let Some((index, term, membership)) = self.point_of_machine() else { return };
        let snapshot = self.next_snapshot_id();
        let snapshots = &mut self.snapshots;
        snapshots.wanted = None;
        snapshots.is_taking_due = is_due;
        snapshots.bytes_taken = std::mem::take(&mut snapshots.bytes_since);
        snapshots.begun_at = self.now;
        debug_assert!(snapshots.answers.is_empty(), "one snapshot is taken at a time");
        snapshots.answers.append(&mut snapshots.calls);
        snapshots.taking =
            Some(SnapshotMeta { snapshot, index, term, membership: membership.clone() });
        self.out.work.push(MachineWork::TakeSnapshot { snapshot, index, term, membership });
    }

    /// A peer needs a snapshot of at least this index. It must contain the newest membership: raft-rs refuses one that does not
    /// name the peer.
    fn want_snapshot(&mut self, index: Index) {
        let membership_index = self.history.back().map_or(0, |(index, _)| *index);
        self.snapshots.wanted = self.snapshots.wanted.max(Some(index.max(membership_index)));
    }

    /// The point that the machine reaches with the work it has now: index, term and the membership there.
    /// `None` if one of them is not known. After a start, the membership is known once the machine has
    /// been handed enough entries.
    fn point_of_machine(&self) -> Option<(Index, Term, Bytes)> {
        let mut index = self.apply.submitted();
        if !self.apply.is_open || self.apply.waits_for_restore || index == 0 {
            return None;
        }
        if self.may_hold_skipped(index) {
            // The next start would not trust such a snapshot.
            return None;
        }
        if index < self.apply.applying() && is_on(Bug::DateASnapshotAhead) {
            index = self.apply.applying();
        }
        let (_, membership) = self.history.iter().rev().find(|(since, _)| *since <= index)?.clone();
        let term = self.raft.as_ref()?.store().term_of(index)?;
        if self.options.machine_kind != MachineKind::OnDisk {
            return Some((index, term, membership));
        }
        let membership = Membership::from_bytes(&membership).ok()?;
        let with_last =
            Membership { last_user_index: Some(self.apply.last_user_index()), ..membership };
        Some((index, term, with_last.to_bytes()))
    }

    /// Identifies a snapshot of the state that the machine has once it has done all work that was drained so far: its id,
    /// index, term and membership. `None` if the machine has no state yet.
    pub fn next_snapshot(&mut self) -> Option<(Uuid, Index, Term, Bytes)> {
        let (index, term, membership) = self.point_of_machine()?;
        Some((self.next_snapshot_id(), index, term, membership))
    }

    /// Whether the state machine has said which state it has.
    pub fn has_open_machine(&self) -> bool {
        self.apply.is_open
    }

    /// The term of an entry; `None` if the log does not have it.
    pub fn term_of(&self, index: Index) -> Option<Term> {
        self.raft.as_ref()?.store().term_of(index)
    }

    /// Records which entry an on-disk machine must have applied to lack nothing that is compacted. This must
    /// come before the record that compacts. After a crash between the two, the replica then asks for a
    /// snapshot; the other way round, it could take an old state for a complete one.
    pub(super) fn write_last_user_index(&mut self, last_user_index: Option<Index>) {
        if self.meta.last_user_index != last_user_index {
            self.meta.last_user_index = last_user_index;
            self.out.records.push(Record::Meta(self.meta.to_bytes()));
        }
    }

    fn next_snapshot_id(&mut self) -> Uuid {
        let sequence = self.snapshots.next_sequence;
        self.snapshots.next_sequence += 1;
        let (raft_id, boot) = (self.meta.raft_id, self.options.boot_counter);
        snapshot_id(self.meta.formation, raft_id, boot, sequence)
    }

    fn is_snapshot_due(&self, index: Index) -> bool {
        let (options, snapshots) = (&self.options, &self.snapshots);
        if self.now < snapshots.not_before {
            return false;
        }
        let is_wanted = snapshots.wanted.is_some_and(|wanted| wanted <= index);
        if snapshots.has_superfluous_state || is_wanted || snapshots.failure.is_some() {
            return true;
        }
        let entries = index.saturating_sub(snapshots.last_index);
        if entries == 0 {
            return false;
        }
        let group = &options.group;
        let has = |limit: u64, value: u64| limit > 0 && value >= limit;
        let age_ms = (self.now - snapshots.last_at) * options.node.tick_ms;
        let by_bytes = has(group.snapshot_log_bytes, snapshots.bytes_since);
        let is_due = by_bytes
            || has(group.snapshot_entries, entries)
            || has(group.snapshot_interval_ms, age_ms);
        let limits = [group.snapshot_entries, group.snapshot_log_bytes, group.snapshot_interval_ms];
        let is_automatic = limits.iter().any(|limit| *limit > 0);
        // If the log is full, a snapshot may be the only way to make room.
        let is_urgent = is_automatic && snapshots.bytes_since > 0 && self.trouble.refuses_entries()
            || has(group.snapshot_log_bytes, snapshots.bytes_since / 2);
        is_urgent || is_due && self.now >= snapshots.rest_until
    }

    pub(super) fn snapshot_taken(&mut self, result: Result<SnapshotTaken>) {
        let Some(taking) = self.snapshots.taking.take() else { return };
        self.snapshots.last_at = self.now;
        if self.options.machine_kind == MachineKind::InMemory {
            self.snapshots.rest_until = self.now + 9 * (self.now - self.snapshots.begun_at);
        }
        let answers = std::mem::take(&mut self.snapshots.answers);
        let outcome = match result {
            Ok(taken) => {
                if self.snapshots.failure.take().is_some() {
                    tracing::info!(group = self.options.group.group_id, "snapshots succeed again");
                }
                self.snapshot_is_there(taking, taken.bytes);
                Ok(Completion { index: taken.index, ..Completion::default() })
            }
            Err(error) => {
                let group = self.options.group.group_id;
                if self.snapshots.failure.as_ref().is_none_or(|last| last.code != error.code) {
                    tracing::warn!(group, "a snapshot could not be taken: {error}");
                }
                self.snapshots.bytes_since += self.snapshots.bytes_taken;
                if self.snapshots.is_taking_due {
                    let message =
                        format!("snapshots fail, so the log is not compacted: {}", error.message);
                    self.snapshots.failure = Some(Error::rejected(error.code, message));
                }
                let wait = RETRY_ELECTIONS * self.options.node.election_ticks;
                // A machine in memory must not spend most of its time on attempts that fail late.
                self.snapshots.not_before = self.now + wait.max(self.now - self.snapshots.begun_at);
                // The log that is kept for peers may take the space that it needs.
                self.compact();
                Err(error)
            }
        };
        let answered = answers.into_iter().map(|completion| (completion, outcome.clone()));
        self.out.completions.extend(answered);
    }

    fn snapshot_is_there(&mut self, taken: SnapshotMeta, bytes: u64) {
        let index = taken.index;
        self.out.group_events.push(GroupEvent::SnapshotTaken { index, bytes });
        let Some(raft) = self.raft.as_mut() else { return };
        // A received snapshot may have overtaken this one, which is of no use then.
        if index < raft.store().compacted_index() || index < self.snapshots.last_index {
            return;
        }
        let Ok(membership) = Membership::from_bytes(&taken.membership) else { return };
        let Some(snapshot) = taken.to_raft() else { return };
        raft.mut_store().set_snapshot(snapshot);
        self.snapshots.last_index = index;
        self.snapshots.has_superfluous_state = false;
        if index >= self.meta.state_since {
            self.trust_state();
        }
        self.write_last_user_index(membership.last_user_index);
        self.compact();
    }

    /// Compacts the log as far as the newest snapshot allows.
    fn compact(&mut self) {
        let Some(raft) = self.raft.as_ref() else { return };
        let total = self.snapshots.bytes_total;
        let snapshot = raft.store().snapshot_index();
        let retained = match self.trouble.refuses_entries() {
            true => 0,
            false => self.options.group.retained_entries,
        };
        let mut index = snapshot.saturating_sub(retained);
        // Also without a limit, which drops all marks.
        let surplus = self.snapshots.tail.surplus(total, self.options.group.snapshot_log_bytes);
        if self.options.group.snapshot_log_bytes > 0 {
            index = index.max(surplus.min(snapshot));
        }
        if self.options.machine_kind == MachineKind::OnDisk {
            index = index.min(self.snapshots.synced_index);
        }
        self.release_pins(index);
        let pinned = self.snapshots.pins.iter().map(|pin| pin.index).min();
        index = index.min(self.apply.submitted()).min(pinned.unwrap_or(Index::MAX));
        let applying = self.apply.applying();
        if index > 0 && index < applying && is_on(Bug::CompactBeyondTheApplied) {
            index = applying;
        }
        debug_assert!(index <= snapshot, "a start needs what no snapshot covers");
        debug_assert!(index <= self.apply.submitted(), "the machine still needs the entries");
        let Some(raft) = self.raft.as_mut() else { return };
        let Some(term) = raft.mut_store().compact(index) else { return };
        // Record the membership first: the entry that contains it may be compacted.
        self.write_membership(applying);
        self.out.records.push(Record::Compact { index, term });
    }

    /// Lets go of the log that peers have by now, or must do without. Without pins, the log would be compacted up to `index`.
    ///
    /// While the disk has room and snapshots succeed, a peer that makes progress keeps its pin. Otherwise a long transfer would be followed by the next.
    fn release_pins(&mut self, index: Index) {
        let Some(raft) = self.raft.as_ref().filter(|_| self.leads()) else {
            return self.snapshots.pins.clear();
        };
        let bytes_max = match self.options.group.snapshot_log_bytes {
            0 => PINNED_BYTES_MAX,
            bytes => bytes.saturating_mul(4),
        };
        let (now, stall_ticks) = (self.now, RETRY_ELECTIONS * self.options.node.election_ticks);
        let has_room = !self.snapshots.space_is_scarce && now >= self.snapshots.not_before;
        let Snapshots { pins, sending, bytes_total, .. } = &mut self.snapshots;
        pins.retain_mut(|pin| {
            let Some(progress) = raft.raft.prs().get(pin.peer) else { return false };
            // A transfer that stalls ends by itself.
            if sending.contains(&pin.peer) || progress.matched > pin.index {
                (pin.index, pin.moved_at) = (pin.index.max(progress.matched), now);
            }
            let may_grow = has_room && now - pin.moved_at < stall_ticks;
            match progress.matched >= pin.index {
                true => may_grow && progress.matched < index,
                false => may_grow || *bytes_total - pin.bytes_total <= bytes_max,
            }
        });
    }

    /// A new member has nothing yet. It gets the newest snapshot there is, although that was taken before it was added, and then
    /// the log behind it. So no state is saved anew, for which a machine in memory would have to stand still. raft-rs does not
    /// send such a snapshot, because it would not take one: see [`Replica::begin_with_snapshot`].
    fn send_older_snapshot(&mut self) {
        let Some(raft) = self.raft.as_mut() else { return };
        let Some((to, least)) = raft.mut_store().take_unnamed() else { return };
        let term = raft.raft.term;
        let snapshot = raft.store().snapshot().cloned();
        let progress = raft.raft.mut_prs().get_mut(to);
        // A member that has an empty log has refused everything down to the first entry.
        let is_empty = progress.as_ref().is_some_and(|p| p.matched == 0 && p.next_idx <= 1);
        let (Some(progress), Some(snapshot), true) = (progress, snapshot, is_empty) else {
            return self.want_snapshot(least);
        };
        progress.become_snapshot(snapshot.get_metadata().index);
        let mut message = Message { to, term, ..Message::default() };
        message.set_snapshot(snapshot);
        self.send_snapshot(message);
    }

    /// raft-rs wants to send a snapshot.
    pub(super) fn send_snapshot(&mut self, message: Message) {
        if self.snapshots.rests.get(&message.to).is_some_and(|rest| self.now < rest.until) {
            // raft-rs tries again after the next heartbeat.
            return self.report_snapshot(message.to, false);
        }
        let metadata = message.get_snapshot().get_metadata();
        if metadata.index < self.meta.repaired_index && !is_on(Bug::SendASnapshotFromBeforeARepair)
        {
            self.want_snapshot(self.meta.repaired_index);
            return self.report_snapshot(message.to, false);
        }
        let snapshot = Uuid::from_slice(message.get_snapshot().data.get(..16).unwrap_or(&[]));
        let Some(snapshot) = snapshot else { return self.snapshot_sent(message.to, false) };
        let bytes_total = self.snapshots.bytes_total;
        self.snapshots.pins.retain(|pin| pin.peer != message.to);
        if !is_on(Bug::DropThePinOfASnapshot) {
            let pin =
                Pin { peer: message.to, index: metadata.index, bytes_total, moved_at: self.now };
            self.snapshots.pins.push(pin);
        }
        self.send_state(message.to, message.term, snapshot);
    }

    /// Sends a stored snapshot to a member. An on-disk machine sends its current state instead.
    pub(super) fn send_state(&mut self, to: RaftId, term: Term, snapshot: Uuid) {
        let Some((node_id, incarnation)) = self.route(to) else {
            return self.snapshot_sent(to, false);
        };
        self.snapshots.sending.insert(to);
        let peer = PeerIdentity { node_id, incarnation };
        let send = SendSnapshot { to, peer, snapshot, term };
        if self.options.machine_kind != MachineKind::OnDisk {
            return self.out.send_snapshots.push(send);
        }
        // The current state is newer than the stored snapshot, so it needs an id of its own.
        let Some((index, term, membership)) = self.point_of_machine() else {
            return self.snapshot_sent(to, false);
        };
        let send = SendSnapshot { snapshot: self.next_snapshot_id(), ..send };
        self.out.work.push(MachineWork::Stream { send, index, term, membership });
    }

    /// The newest snapshot is damaged. A new one takes its place, since a start and other members may need it.
    pub(super) fn snapshot_damaged(&mut self, snapshot: Uuid) {
        let Some(raft) = self.raft.as_mut() else { return };
        let newest = raft.store().snapshot();
        if newest.is_some_and(|newest| newest.data.get(..16) == Some(&snapshot.0)) {
            raft.mut_store().drop_snapshot();
            self.snapshots.wanted = self.snapshots.wanted.max(Some(1));
        }
    }

    pub(super) fn stream_failed(&mut self, error: &Error) {
        let before = self.snapshots.stream_failures.as_ref().map_or(0, |failures| failures.count);
        let message = format!(
            "the state machine cannot save its state for a member that needs it: {}",
            error.message
        );
        let (count, warning) =
            (before.saturating_add(1), Error::rejected(Code::SaveFailed, message));
        self.snapshots.stream_failures = Some(StreamFailures { count, last_at: self.now, warning });
    }

    /// An on-disk machine saves only for a member that needs it. Once none does, no success could end the warning. Called at every tick.
    pub(super) fn expire_stream_failures(&mut self) {
        let (now, ticks) = (self.now, 2 * RETRY_ELECTIONS * self.options.node.election_ticks);
        let Snapshots { stream_failures, sending, .. } = &mut self.snapshots;
        stream_failures.take_if(|failures| sending.is_empty() && now - failures.last_at > ticks);
    }

    pub(super) fn snapshot_sent(&mut self, to: RaftId, succeeded: bool) {
        self.snapshots.sending.remove(&to);
        self.snapshots.rests.retain(|peer, _| self.membership.get(*peer).is_some());
        if succeeded {
            self.snapshots.rests.remove(&to);
            self.snapshots.stream_failures = None;
            if self.options.machine_kind == MachineKind::OnDisk {
                // The member refuses entries until its replica hears of the snapshot. That must not stream the state again.
                let until = self.now + self.options.node.election_ticks;
                self.snapshots.rests.insert(to, Rest { until, ..Rest::default() });
            }
            let pins = self.snapshots.pins.iter_mut();
            pins.filter(|pin| pin.peer == to).for_each(|pin| pin.moved_at = self.now);
        } else {
            self.snapshots.pins.retain(|pin| pin.peer != to);
            let node = &self.options.node;
            let (least, most) = (node.heartbeat_ticks, RETRY_ELECTIONS * node.election_ticks);
            let rest = self.snapshots.rests.entry(to).or_default();
            rest.ticks = (2 * rest.ticks).clamp(least, most);
            (rest.until, rest.is_told) = (self.now + rest.ticks, false);
        }
        self.report_snapshot(to, succeeded);
    }

    fn report_snapshot(&mut self, to: RaftId, succeeded: bool) {
        if let Some(raft) = self.raft.as_mut() {
            let status = if succeeded { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
            raft.report_snapshot(to, status);
        }
    }
}
