//! How much of the log is retained before the newest snapshot.

use std::collections::VecDeque;

use super::transfers::Transfers;
use super::RETRY_ELECTIONS;
use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::machine::Machine;
use crate::types::ids::{Index, RaftId};

/// The limit on the log that a transfer pins when disk space is low, unless snapshots are taken by
/// size.
const PINNED_BYTES_MAX: u64 = 1 << 30;
/// The distance between two marks, in bytes of log.
const MARK_BYTES: u64 = 64 << 10;

#[derive(Default)]
pub struct Compaction {
    /// The bytes of all entries that were committed since the start.
    total_bytes: u64,
    /// Indexes with the `total_bytes` up to each, ascending. They bound the size of the log that is
    /// retained for lagging followers, which a number of entries does not.
    marks: VecDeque<(Index, u64)>,
    /// Every index up to here is followed by more log than is retained.
    surplus_index: Index,
    pins: Vec<Pin>,
}

/// Keeps the log that a member needs after its snapshot, until it has caught up.
struct Pin {
    member: RaftId,
    index: Index,
    /// The `total_bytes` when the transfer began.
    total_bytes: u64,
    /// When the member was last seen to make progress.
    moved_at: Tick,
}

impl Compaction {
    pub fn on_log_grown(&mut self, last_index: Index, bytes: u64) {
        debug_assert!(self.marks.back().is_none_or(|(index, _)| *index < last_index));
        self.total_bytes += bytes;
        if self.marks.back().is_none_or(|(_, marked)| self.total_bytes - marked >= MARK_BYTES) {
            self.marks.push_back((last_index, self.total_bytes));
        }
    }

    /// The snapshot at `index` is being sent to a member.
    pub fn pin(&mut self, member: RaftId, index: Index, now: Tick) {
        self.unpin(member);
        self.pins.push(Pin { member, index, total_bytes: self.total_bytes, moved_at: now });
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
        transfers: &Transfers,
        may_grow: bool,
    ) -> Index {
        let (group, snapshot_index) = (&cx.options.group, consensus.log().snapshot_index());
        let retained = if cx.outbox.space().refuses_entries() { 0 } else { group.retained_entries };
        let mut index = snapshot_index.saturating_sub(retained);
        // Without a limit, this drops all marks.
        self.drop_marks(group.snapshot_log_bytes);
        if group.snapshot_log_bytes > 0 {
            index = index.max(self.surplus_index.min(snapshot_index));
        }
        if cx.has_on_disk_machine() {
            index = index.min(machine.synced_index());
        }
        self.release_pins(cx, consensus, transfers, index, may_grow);
        let pinned = self.pins.iter().map(|pin| pin.index);
        pinned.fold(index.min(machine.submitted()), Index::min)
    }

    /// Drops the marks that are followed by at least `bytes_max` of log.
    fn drop_marks(&mut self, bytes_max: u64) {
        while let Some(&(index, marked)) = self.marks.front() {
            if self.total_bytes - marked < bytes_max {
                break;
            }
            self.surplus_index = index;
            self.marks.pop_front();
        }
    }

    /// Releases the pins of members that have caught up or must do without. Without pins, the log
    /// would be compacted up to `index`. While it `may_grow`, a member that makes progress keeps
    /// its pin: otherwise one long transfer would be followed by the next.
    fn release_pins<C>(
        &mut self,
        cx: &Context<C>,
        consensus: &Consensus,
        transfers: &Transfers,
        index: Index,
        may_grow: bool,
    ) {
        if !consensus.leads() {
            return self.pins.clear();
        }
        let bytes_max = match cx.options.group.snapshot_log_bytes {
            0 => PINNED_BYTES_MAX,
            bytes => bytes.saturating_mul(4),
        };
        self.pins.retain_mut(|pin| {
            let Some(matched) = consensus.matched(pin.member) else { return false };
            // A transfer that stalls ends by itself.
            if transfers.is_sending_to(pin.member) || matched > pin.index {
                (pin.index, pin.moved_at) = (pin.index.max(matched), cx.now());
            }
            let moves = cx.clock.since(pin.moved_at) < cx.clock.elections(RETRY_ELECTIONS);
            match matched >= pin.index {
                true => may_grow && moves && matched < index,
                false => may_grow && moves || self.total_bytes - pin.total_bytes <= bytes_max,
            }
        });
    }
}
