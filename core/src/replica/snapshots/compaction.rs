//! How much of the log is retained before the newest snapshot.

use super::log_size::LogSize;
use super::transfers::Transfers;
use super::RETRY_ELECTIONS;
use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::machine::Machine;
use crate::replica::members::Roster;
use crate::types::ids::{Index, RaftId};
use crate::types::report::Impairment;

/// The limit on the log that a transfer pins when disk space is low, unless snapshots are taken by
/// size.
const PINNED_BYTES_MAX: u64 = 1 << 30;

#[derive(Default)]
pub struct Compaction {
    pins: Vec<Pin>,
    /// A compaction is due, but could not be carried out yet.
    is_deferred: bool,
}

/// Keeps the log that a member needs after its snapshot, until it has caught up.
struct Pin {
    member: RaftId,
    index: Index,
    /// The [`LogSize::total_bytes`] when the transfer began.
    total_bytes: u64,
    /// When the member was last seen to make progress.
    moved_at: Tick,
}

impl Compaction {
    pub fn defer(&mut self) {
        self.is_deferred = true;
    }

    pub fn take_deferred(&mut self) -> bool {
        std::mem::take(&mut self.is_deferred)
    }

    /// The snapshot at `index` is being sent to a member.
    pub fn pin(&mut self, member: RaftId, index: Index, size: &LogSize, now: Tick) {
        self.unpin(member);
        self.pins.push(Pin { member, index, total_bytes: size.total_bytes(), moved_at: now });
    }

    pub fn unpin(&mut self, member: RaftId) {
        self.pins.retain(|pin| pin.member != member);
    }

    pub fn on_transferred(&mut self, member: RaftId, now: Tick) {
        self.pins.iter_mut().filter(|pin| pin.member == member).for_each(|pin| pin.moved_at = now);
    }

    /// The index up to which the log can be compacted. With `may_grow`, the disk has room and
    /// snapshots succeed.
    pub fn target<C>(
        &mut self,
        cx: &Context<C>,
        consensus: &Consensus,
        machine: &Machine,
        size: &LogSize,
        transfers: &Transfers,
        may_grow: bool,
    ) -> Index {
        let (group, snapshot_index) = (&cx.options.group, consensus.log().snapshot_index());
        let retained = if cx.outbox.space().is_full() { 0 } else { group.retained_entries };
        let mut index = snapshot_index.saturating_sub(retained);
        // A number of entries does not bound their size.
        if cx.snapshot_log_bytes() > 0 {
            index = index.max(size.last_followed_by(cx.snapshot_log_bytes()).min(snapshot_index));
        }
        if cx.has_on_disk_machine() {
            index = index.min(machine.synced_index());
        }
        self.release_pins(cx, consensus, size, transfers, index, may_grow);
        let pinned = self.pins.iter().map(|pin| pin.index);
        pinned.fold(index.min(machine.submitted()), Index::min)
    }

    /// Releases the pins of members that have caught up or must do without. Without pins, the log
    /// would be compacted up to `index`. While it `may_grow`, a member that makes progress keeps
    /// its pin: otherwise one long transfer would be followed by the next.
    fn release_pins<C>(
        &mut self,
        cx: &Context<C>,
        consensus: &Consensus,
        size: &LogSize,
        transfers: &Transfers,
        index: Index,
        may_grow: bool,
    ) {
        if !consensus.leads() {
            return self.pins.clear();
        }
        let bytes_max = pinned_bytes_max(cx);
        self.pins.retain_mut(|pin| {
            let Some(matched) = consensus.matched(pin.member) else { return false };
            // A transfer that stalls ends by itself.
            if transfers.is_sending_to(pin.member) || matched > pin.index {
                (pin.index, pin.moved_at) = (pin.index.max(matched), cx.now());
            }
            let moves = cx.clock.since(pin.moved_at) < cx.clock.elections(RETRY_ELECTIONS);
            match matched >= pin.index {
                true => may_grow && moves && matched < index,
                false => may_grow && moves || size.total_bytes() - pin.total_bytes <= bytes_max,
            }
        });
    }
}

fn pinned_bytes_max<C>(cx: &Context<C>) -> u64 {
    match cx.snapshot_log_bytes() {
        0 => PINNED_BYTES_MAX,
        bytes => bytes.saturating_mul(4),
    }
}

/// The index up to which a leader can compact without leaving behind a member that is opening or
/// restoring its state. That member accepts no snapshot meanwhile, so it would acknowledge nothing
/// more. It may lag by as much as a transfer pins, also while it is silent.
pub fn limit_for_restores<C>(cx: &Context<C>, roster: &Roster<'_>, size: &LogSize) -> Index {
    use Impairment::{Opening, RestoreDelayed, Restoring};
    if !roster.consensus.leads() || cx.outbox.space().is_full() {
        return Index::MAX;
    }
    let restores = |member: &RaftId| {
        let impairment = roster.peers().get(*member).and_then(|peer| peer.reported.impairment);
        matches!(impairment, Some(Opening | Restoring | RestoreDelayed))
    };
    let oldest = size.last_followed_by(pinned_bytes_max(cx));
    let oldest = oldest.max(roster.consensus.log().compacted_index());
    let members = roster.membership().raft_ids().filter(restores);
    let matched = members.filter_map(|member| roster.consensus.matched(member));
    matched.filter(|matched| *matched >= oldest).min().unwrap_or(Index::MAX)
}
