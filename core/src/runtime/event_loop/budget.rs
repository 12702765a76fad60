//! One budget for the logs of all groups: while they exceed it, the groups that hold the most log
//! free it. It refuses nothing; that is up to `space.rs`. A full disk has a budget of 0.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::groups::Groups;
use crate::log::Log;
use crate::replica::{HeldLog, LogPart, ReplicaEvent};
use crate::runtime::calls::GroupKey;
use crate::snapshot::SnapshotStore;

/// The budget starts no snapshot while this many are being taken. Each holds a view of its state.
const SAVES_MAX: usize = 256;
/// The entries that archives lack may take this part of the free space.
const UNARCHIVED_SHARE: u64 = 10;

#[derive(Default)]
pub struct LogBudget {
    /// What each running group held at its last tick. That does not change while it sleeps.
    held: BTreeMap<GroupKey, HeldLog>,
    /// Their sums.
    held_bytes: u64,
    unarchived_bytes: u64,
}

/// What the budget depends on.
#[derive(Clone, Copy)]
struct Sizes {
    /// The most log after which one group takes a snapshot: a quarter of the journal, or less.
    group_log_bytes: u64,
    free_bytes: u64,
    /// What the log leaves free. Snapshots may use half of it.
    free_bytes_min: u64,
    snapshots_bytes: u64,
    largest_snapshot_bytes: u64,
    is_full: bool,
}

impl LogBudget {
    /// Called at every tick, before any group can fall asleep.
    /// `exempt` is the group that may append although the log `is_full`.
    pub fn tick(
        &mut self,
        log: &Log,
        is_full: bool,
        exempt: Option<GroupKey>,
        store: &SnapshotStore,
        groups: &mut Groups,
    ) {
        for (key, replica) in groups.awake_replicas() {
            // Its snapshots would use up the spare space, which is for its entries.
            let is_exempt = exempt == Some(key);
            self.count(key, if is_exempt { HeldLog::default() } else { replica.held_log() });
        }
        if self.unarchived_bytes > 0
            && let Some(key) = self.most_unarchived(log.status().free_bytes)
        {
            groups.step(key, ReplicaEvent::FreeLog { part: LogPart::Unarchived });
        }
        let group_log_bytes = log.compact_after_bytes();
        // No budget is smaller, and the sizes cost a look at every snapshot.
        if self.held_bytes <= group_log_bytes && !is_full {
            return;
        }
        let sizes = Sizes {
            group_log_bytes,
            free_bytes: log.status().free_bytes,
            free_bytes_min: log.free_bytes_min(),
            snapshots_bytes: store.total_bytes(),
            largest_snapshot_bytes: store.largest_bytes(),
            is_full,
        };
        if self.held_bytes <= sizes.budget_bytes() {
            return;
        }
        let snapshot_bytes = |key| Some(store.newest(groups.get(key)?.id()).ok()??.stream_bytes);
        for (key, part) in self.choose(sizes, snapshot_bytes) {
            groups.step(key, ReplicaEvent::FreeLog { part });
        }
    }

    /// The group no longer runs, so it can free nothing.
    pub fn forget(&mut self, key: GroupKey) {
        self.count(key, HeldLog::default());
    }

    fn count(&mut self, key: GroupKey, held: HeldLog) {
        let counted = if held == HeldLog::default() {
            self.held.remove(&key)
        } else {
            self.held.insert(key, held)
        };
        self.held_bytes = self.held_bytes - counted.map_or(0, |it| it.bytes()) + held.bytes();
        self.unarchived_bytes -= counted.map_or(0, |it| it.unarchived_bytes);
        self.unarchived_bytes += held.unarchived_bytes;
    }

    /// The group that must give up the entries which its archive lacks, if one must.
    fn most_unarchived(&self, free_bytes: u64) -> Option<GroupKey> {
        if self.unarchived_bytes <= free_bytes / UNARCHIVED_SHARE {
            return None;
        }
        self.held.iter().max_by_key(|(_, held)| held.unarchived_bytes).map(|(key, _)| *key)
    }

    /// What to free so that the rest fits the budget. A snapshot that has no room yet waits for a
    /// later tick, and no group with less log takes its turn.
    fn choose(
        &self,
        sizes: Sizes,
        last_snapshot_bytes: impl Fn(GroupKey) -> Option<u64>,
    ) -> Vec<(GroupKey, LogPart)> {
        // A first snapshot is taken to be as large as the log that it replaces.
        let cost_bytes = |key, log_bytes| last_snapshot_bytes(key).unwrap_or(log_bytes);
        let saving =
            self.held.iter().filter_map(|(key, it)| Some(cost_bytes(*key, it.saving_bytes?)));
        let (mut saves, mut saves_bytes) =
            saving.fold((0, 0), |(count, sum), bytes| (count + 1, sum + bytes));
        let mut holders = Vec::from_iter(self.held.iter().map(|(key, held)| (*key, *held)));
        // The budget has room for half of each snapshot, so a state that is large for its log is
        // saved only if the disk is short.
        holders.sort_by_cached_key(|(key, held)| {
            let is_early =
                held.first_to_free() == LogPart::Unsaved && held.bytes() < cost_bytes(*key, 0) / 2;
            (is_early, Reverse(held.bytes()))
        });
        let mut left_bytes = self.held_bytes;
        let mut chosen = Vec::new();
        for (key, held) in holders {
            if left_bytes <= sizes.budget_bytes() {
                break;
            }
            // If the group's other parts must go too, they do so at the next ticks.
            left_bytes -= held.bytes();
            let part = held.first_to_free();
            if part == LogPart::Unsaved {
                saves += 1;
                saves_bytes += cost_bytes(key, held.unsaved_bytes);
                if saves > SAVES_MAX || saves > 1 && saves_bytes > sizes.saves_bytes_max() {
                    continue;
                }
            }
            chosen.push((key, part));
        }
        chosen
    }
}

impl Sizes {
    /// The budget grows with the snapshots, so that large states are not saved again for a little
    /// log. It takes at most half of the room: the logs grow further while snapshots are taken.
    fn budget_bytes(self) -> u64 {
        if self.is_full {
            return 0;
        }
        let wanted_bytes = 2 * self.group_log_bytes + self.snapshots_bytes / 2;
        let room_bytes =
            self.free_bytes.saturating_sub(self.free_bytes_min + self.largest_snapshot_bytes);
        wanted_bytes.min(room_bytes / 2).max(self.group_log_bytes)
    }

    /// Limit on the snapshots that are taken together, each of which is written beside the old one.
    fn saves_bytes_max(self) -> u64 {
        self.free_bytes.saturating_sub(self.free_bytes_min / 2) / 2
    }
}

#[cfg(test)]
mod tests {
    use super::LogPart::{Retained, Unsaved};
    use super::*;

    /// A budget of 200 + 400 / 2, with snapshots of 100.
    const ROOMY: Sizes = Sizes {
        group_log_bytes: 100,
        free_bytes: 100_000,
        free_bytes_min: 0,
        is_full: false,
        snapshots_bytes: 400,
        largest_snapshot_bytes: 100,
    };

    fn unsaved(unsaved_bytes: u64) -> HeldLog {
        HeldLog { unsaved_bytes, ..HeldLog::default() }
    }

    fn chosen(sizes: Sizes, groups: &[HeldLog]) -> Vec<(GroupKey, LogPart)> {
        let mut budget = LogBudget::default();
        for (key, held) in (0..).zip(groups) {
            budget.count(key, *held);
        }
        budget.choose(sizes, |_| Some(100))
    }

    #[test]
    fn only_as_many_groups_as_needed_free_their_log_and_those_with_the_most_go_first() {
        assert_eq!(chosen(ROOMY, &[100; 4].map(unsaved)), []);
        let groups = [90, 150, 95, 140, 80, 85].map(unsaved);
        assert_eq!(chosen(ROOMY, &groups), [(1, Unsaved), (3, Unsaved)]);
        let retaining = HeldLog { retained_bytes: 100, ..unsaved(200) };
        assert_eq!(chosen(ROOMY, &[unsaved(150), retaining]), [(1, Retained)]);
    }

    #[test]
    fn a_large_state_is_not_saved_for_the_logs_of_other_groups() {
        let mut budget = LogBudget::default();
        for (key, bytes) in (0..).zip([150, 90, 91, 92]) {
            budget.count(key, unsaved(bytes));
        }
        let snapshot_bytes = |key| Some(if key == 0 { 397 } else { 1 });
        assert_eq!(budget.choose(ROOMY, snapshot_bytes), [(3, Unsaved)]);
    }

    #[test]
    fn the_entries_that_archives_lack_take_a_tenth_of_the_free_space_and_no_other_budget() {
        let mut budget = LogBudget::default();
        for (key, unarchived_bytes) in [(1, 400), (2, 600)] {
            budget.count(key, HeldLog { unarchived_bytes, ..HeldLog::default() });
        }
        assert_eq!(budget.choose(ROOMY, |_| None), []);
        assert_eq!([10_000, 9_999].map(|free| budget.most_unarchived(free)), [None, Some(2)]);
    }

    #[test]
    fn a_short_disk_lowers_the_budget_and_has_only_the_snapshots_taken_that_fit() {
        let groups = [93, 92, 91, 90].map(unsaved);
        let with_free = |free_bytes| Sizes { free_bytes, ..ROOMY };
        assert_eq!(chosen(with_free(700), &groups), [(0, Unsaved)]);
        assert_eq!(chosen(with_free(400), &groups), [(0, Unsaved), (1, Unsaved)]);
        assert_eq!(chosen(with_free(0), &groups), [(0, Unsaved)]);
        let saving = HeldLog { saving_bytes: Some(90), ..HeldLog::default() };
        assert_eq!(chosen(with_free(0), &[saving, unsaved(92), unsaved(91)]), []);
        let full = Sizes { is_full: true, ..with_free(150) };
        assert_eq!(chosen(full, &[1, 2].map(unsaved)), [(1, Unsaved)]);
    }
}
