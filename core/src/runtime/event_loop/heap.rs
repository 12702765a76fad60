//! Packs the groups that sleep, and returns memory to the system after many groups have fallen
//! asleep or stopped.

use std::collections::VecDeque;

use super::super::calls::GroupKey;
use super::groups::{HostedGroup, Stage};
use super::EventLoop;
use crate::os::memory::trim_heap;
use crate::types::packed;

/// A smaller decline has freed only a few megabytes, which is not worth a walk of the host's heap.
const DECLINE_MIN: usize = 1024;

/// How many groups each tick visits, to pack those again that a reader has unpacked.
const SWEPT_GROUPS: usize = 64;

/// The *load* counts each group once, and once more unless it sleeps.
#[derive(Default)]
pub(super) struct HeapUse {
    /// The highest load since the last trim.
    peak: usize,
    /// The load an election timeout ago.
    previous: usize,
    /// The last trim is to be repeated, since a checkpoint of many groups needs much memory too.
    awaits_log: bool,
    /// How many groups were forgotten since the tombstones were last allocated anew.
    forgotten: usize,
    /// The groups that were drained in their sleep, each with the tick at which it is packed.
    unpacked: VecDeque<(u64, GroupKey)>,
    /// Where the sweep continues.
    swept_key: GroupKey,
}

impl HeapUse {
    pub(super) fn count_forgotten(&mut self) {
        self.forgotten += 1;
    }

    /// A leader is yet to get the answers to its last heartbeat, so packing waits for a whole tick.
    pub(super) fn pack_soon(&mut self, key: GroupKey, now: u64) {
        self.unpacked.push_back((now + 1, key));
    }

    /// Returns whether a large decline has ended.
    fn sample(&mut self, load: usize) -> bool {
        let is_declining = std::mem::replace(&mut self.previous, load) > load + DECLINE_MIN / 16;
        let is_due = !is_declining && self.peak >= load + DECLINE_MIN;
        if is_due {
            self.peak = load;
        }
        is_due
    }
}

impl EventLoop {
    /// Called at every tick.
    pub(super) fn tick_heap(&mut self) {
        self.pack_sleepers();
        let load = 2 * self.groups.len() - self.sleepers.count as usize;
        self.heap_use.peak = self.heap_use.peak.max(load);
        if self.ticks.count() % self.node.options.election_ticks == 0 && self.heap_use.sample(load)
        {
            self.defragment_tombstones();
            self.node.background.log_maintenance.run(trim_heap);
            self.heap_use.awaits_log = true;
        }
    }

    /// A new tombstone takes memory that its group has just freed, and so keeps a page of its own
    /// from being returned. Allocating all of them anew puts them side by side.
    fn defragment_tombstones(&mut self) {
        if self.heap_use.forgotten < DECLINE_MIN.max(self.stopped_groups.len() / 4) {
            return;
        }
        self.heap_use.forgotten = 0;
        let Some(bytes) = packed::to_bytes(&self.stopped_groups) else { return };
        self.stopped_groups.clear();
        self.log.defragment();
        self.stopped_groups = packed::from_bytes(&bytes);
    }

    /// The log has no maintenance left.
    pub(super) fn on_log_at_rest(&mut self) {
        if std::mem::take(&mut self.heap_use.awaits_log) {
            self.node.background.log_maintenance.run(trim_heap);
        }
    }

    fn pack_sleepers(&mut self) {
        let HeapUse { unpacked, swept_key, .. } = &mut self.heap_use;
        let due = unpacked.partition_point(|(at, _)| *at <= self.ticks.count());
        for (_, key) in unpacked.drain(..due) {
            self.groups.get_mut(&key).into_iter().for_each(|hosted| hosted.pack_if_asleep());
        }
        unpacked.shrink_to(2 * unpacked.len());
        let mut rest = self.groups.range_mut(*swept_key..);
        rest.by_ref().take(SWEPT_GROUPS).for_each(|(_, hosted)| hosted.pack_if_asleep());
        *swept_key = rest.next().map_or(0, |(key, _)| *key);
    }
}

impl HostedGroup {
    fn pack_if_asleep(&mut self) {
        let (Stage::Running(replica), Some(_)) = (&mut self.stage, &self.asleep) else { return };
        if !replica.is_packed() {
            replica.pack();
            self.queue.shrink();
            self.commit_updates.shrink();
        }
        self.group.pack();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_is_trimmed_once_when_a_large_decline_has_ended() {
        let mut heap = HeapUse { peak: 20_000, previous: 20_000, ..HeapUse::default() };
        let loads = [15_000, 10_000, 10_010, 10_000, 9_500, 9_500, 0, 0, 0];
        let trimmed: Vec<usize> = loads.into_iter().filter(|load| heap.sample(*load)).collect();
        assert_eq!(trimmed, [10_010, 0]);
    }
}
