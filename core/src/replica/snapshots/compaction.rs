//! How much of the log is retained before the newest snapshot.
//!
//! A replica retains more than the options say only for members that are alive, and for an
//! archive.

use super::log_size::LogSize;
use super::retry::is_recent;
use super::transfers::TransferTracker;
use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::machine::MachineTracker;
use crate::replica::members::Roster;
use crate::types::ids::{Index, RaftId};
use crate::types::report::Impairment;

/// The limit on the log that a transfer pins when disk space is low, unless snapshots are taken by
/// size.
const PINNED_BYTES_MAX: u64 = 1 << 30;

#[derive(Default)]
pub struct Compaction {
    pins: Vec<LogPin>,
    /// A compaction is due, but could not be carried out yet.
    is_deferred: bool,
    /// How far the last compaction would have gone, if members have held it back.
    held_back_from: Option<Index>,
    /// `backup_to` needs the entries after this index.
    archived_index: Index,
}

/// Keeps the log that a member needs after its snapshot, until it has caught up.
struct LogPin {
    member: RaftId,
    index: Index,
    /// The [`LogSize::total_bytes`] when the transfer began.
    total_bytes: u64,
    /// When the member was last seen to make progress.
    moved_at: Tick,
}

impl LogPin {
    /// A transfer proves its own liveness, and ends by itself if it stalls.
    fn is_alive(&self, roster: &Roster<'_>, transfers: &TransferTracker) -> bool {
        transfers.is_sending_to(self.member)
            || is_recent(&roster.clock, self.moved_at.max(roster.peers().heard_at(self.member)))
    }
}

impl Compaction {
    pub fn defer(&mut self) {
        self.is_deferred = true;
    }

    pub fn take_deferred(&mut self) -> bool {
        std::mem::take(&mut self.is_deferred)
    }

    pub fn on_archived(&mut self, index: Index) {
        self.archived_index = index;
    }

    /// The last entry that is not kept for `backup_to`. The node's budget limits what follows it.
    pub fn archived_index<C>(&self, cx: &Context<C>) -> Index {
        let space = cx.outbox.space();
        let is_kept = cx.options.group.backup_to.is_some() && !space.is_low && !space.is_full();
        if is_kept { self.archived_index } else { Index::MAX }
    }

    pub fn is_held_back(&self) -> bool {
        self.held_back_from.is_some()
    }

    /// How far a compaction that was held back can go on, given that it may reach `covered` and no
    /// live member needs the entries up to `unneeded`.
    pub fn resume(&mut self, covered: Index, unneeded: Index) -> Index {
        let index = self.held_back_from.unwrap_or(0).min(covered);
        self.held_back_from = (unneeded < index).then_some(index);
        index.min(unneeded)
    }

    /// The log is compacted up to `index`, so the members that need an earlier entry need another
    /// snapshot.
    pub fn on_compacted(&mut self, consensus: &Consensus, index: Index) {
        self.pins.retain(|pin| pin.index.max(consensus.matched(pin.member).unwrap_or(0)) >= index);
    }

    /// The snapshot at `index` is being sent to a member.
    pub fn pin(&mut self, member: RaftId, index: Index, size: &LogSize, now: Tick) {
        self.unpin(member);
        self.pins.push(LogPin { member, index, total_bytes: size.total_bytes(), moved_at: now });
    }

    pub fn unpin(&mut self, member: RaftId) {
        self.pins.retain(|pin| pin.member != member);
    }

    pub fn on_transferred(&mut self, member: RaftId, now: Tick) {
        for pin in self.pins.iter_mut().filter(|pin| pin.member == member) {
            pin.moved_at = now;
        }
    }

    /// The index up to which the log can be compacted. With `may_grow`, the disk has room and
    /// snapshots succeed.
    pub fn target<C>(
        &mut self,
        cx: &Context<C>,
        roster: &Roster<'_>,
        machine: &MachineTracker,
        size: &LogSize,
        transfers: &TransferTracker,
        may_grow: bool,
    ) -> Index {
        let group = &cx.options.group;
        let snapshot_index = roster.consensus.log().snapshot_index();
        let retained = if cx.outbox.space().is_full() { 0 } else { group.retained_entries };
        let mut index = snapshot_index.saturating_sub(retained);
        if cx.commands_end <= snapshot_index {
            index = index.max(cx.commands_end);
        }
        // A number of entries does not bound their size.
        if cx.snapshot_log_bytes() > 0 {
            index = index.max(size.last_followed_by(cx.snapshot_log_bytes()).min(snapshot_index));
        }
        if cx.has_on_disk_machine() {
            index = index.min(machine.synced_index());
        }
        index = index.min(self.archived_index(cx));
        self.release_pins(cx, roster, size, transfers, index, may_grow);
        let pinned = self.pins.iter().map(|pin| pin.index);
        let limit = pinned.fold(limit_for_restores(cx, roster, size), Index::min);
        self.held_back_from = Some(index);
        self.resume(machine.submitted(), limit)
    }

    /// The last entry that no live member needs from this replica's log.
    pub fn unneeded_index<C>(
        &self,
        cx: &Context<C>,
        roster: &Roster<'_>,
        size: &LogSize,
        transfers: &TransferTracker,
    ) -> Index {
        if !roster.leads() {
            return Index::MAX;
        }
        let matched = |member| roster.consensus.matched(member);
        let pins = self.pins.iter().filter(|pin| pin.is_alive(roster, transfers));
        let pinned = pins.filter_map(|pin| Some(pin.index.max(matched(pin.member)?)));
        let answering = roster.membership().raft_ids().filter(|member| roster.answers(*member));
        let compacted = roster.consensus.log().compacted_index();
        let following = answering.filter_map(matched).filter(|index| *index >= compacted);
        pinned.chain(following).fold(limit_for_restores(cx, roster, size), Index::min)
    }

    /// Releases the pins of members that have caught up or must do without. Without pins, the log
    /// would be compacted up to `index`. While it `may_grow`, a member that makes progress keeps
    /// its pin: otherwise one long transfer would be followed by the next.
    fn release_pins<C>(
        &mut self,
        cx: &Context<C>,
        roster: &Roster<'_>,
        size: &LogSize,
        transfers: &TransferTracker,
        index: Index,
        may_grow: bool,
    ) {
        if !roster.leads() {
            return self.pins.clear();
        }
        let bytes_max = pinned_bytes_max(cx);
        self.pins.retain(|pin| pin.is_alive(roster, transfers));
        self.pins.retain_mut(|pin| {
            let Some(matched) = roster.consensus.matched(pin.member) else { return false };
            if transfers.is_sending_to(pin.member) || matched > pin.index {
                pin.index = pin.index.max(matched);
                pin.moved_at = cx.now();
            }
            let moves = is_recent(&cx.clock, pin.moved_at);
            if matched >= pin.index {
                may_grow && moves && matched < index
            } else {
                may_grow && moves || size.total_bytes() - pin.total_bytes <= bytes_max
            }
        });
    }
}

/// The last entry that the replica itself can do without; 0 while its state is not settled.
pub fn covered_index<C>(cx: &Context<C>, consensus: &Consensus, machine: &MachineTracker) -> Index {
    let snapshot_index = consensus.log().snapshot_index();
    if !machine.has_state() || machine.applied() < snapshot_index {
        return 0;
    }
    let synced = if cx.has_on_disk_machine() { machine.synced_index() } else { Index::MAX };
    // An on-disk state machine may open beyond the entries that raft-rs has handed out.
    snapshot_index.min(synced).min(machine.applying())
}

fn pinned_bytes_max<C>(cx: &Context<C>) -> u64 {
    match cx.snapshot_log_bytes() {
        0 => PINNED_BYTES_MAX,
        bytes => bytes.saturating_mul(4),
    }
}

/// The index up to which a leader can compact without leaving behind a member that is opening or
/// restoring its state. That member accepts no snapshot meanwhile, so it would acknowledge nothing
/// more. It may lag by as much as a transfer pins.
fn limit_for_restores<C>(cx: &Context<C>, roster: &Roster<'_>, size: &LogSize) -> Index {
    use Impairment::{Opening, RestoreDelayed, Restoring};
    if !roster.consensus.leads() || cx.outbox.space().is_full() {
        return Index::MAX;
    }
    let restores = |member: &RaftId| {
        // The last report of a member that has died stays for good.
        let peer = roster.peers().get(*member).filter(|peer| is_recent(&cx.clock, peer.heard_at));
        let impairment = peer.and_then(|peer| peer.reported.impairment);
        matches!(impairment, Some(Opening | Restoring | RestoreDelayed))
    };
    let oldest = size.last_followed_by(pinned_bytes_max(cx));
    let oldest = oldest.max(roster.consensus.log().compacted_index());
    let members = roster.membership().raft_ids().filter(restores);
    let matched = members.filter_map(|member| roster.consensus.matched(member));
    matched.filter(|matched| *matched >= oldest).min().unwrap_or(Index::MAX)
}
