//! The log of a member whose state machine has failed.
//!
//! Such a member goes on acknowledging entries, but takes no snapshots. Its log would fill the disk, which all groups of the node
//! share. So it drops entries without a snapshot, and its next start gets the state from another member.
//!
//! Two things must not be lost by that. A majority must keep each entry, so the leader releases only what a majority has in working
//! state machines. And `raftctl skip` relies on a member that has failed at the entry to build the state without it. So the member first
//! stops offering that, and the leader releases nothing before it has heard so, nor while a skip may be on its way.

use super::core::Replica;
use super::membership::Member;
use super::report::Ailment;
use crate::deliberate::{is_on, Bug};
use crate::log::Record;
use crate::types::ids::{Index, RaftId};

impl<C> Replica<C> {
    /// Gives up the state of a failed machine once the log is twice as long as the options allow, or at once if they set no length. Called at every tick.
    pub(super) fn check_log_of_failed_machine(&mut self) {
        if !self.only_votes || self.snapshots.is_state_given_up {
            return;
        }
        let group = &self.options.group;
        let is_twice = |limit: u64, value: u64| limit > 0 && value / 2 >= limit;
        let entries = self.apply.applying().saturating_sub(self.apply.submitted());
        let is_long = is_twice(group.snapshot_entries, entries)
            || is_twice(group.snapshot_log_bytes, self.snapshots.bytes_since())
            || group.snapshot_entries == 0 && group.snapshot_log_bytes == 0;
        // Another member must have gone past the entry, or a skip is the only repair.
        let is_left_behind = self.leader_report().is_some_and(|report| report.is_left_behind);
        self.snapshots.is_state_given_up =
            is_long && is_left_behind && !is_on(Bug::KeepTheLogOfAFailedMachine);
    }

    /// Whether a majority has applied entries that the failed machine of a member has not, and has compacted them.
    pub(super) fn has_left_behind(&self, member: RaftId) -> bool {
        self.report_of(member).is_some_and(|report| {
            report.ailment == Some(Ailment::MachineFailed)
                && self.index_kept_by_majority() > report.applied_index.max(report.failed_index)
        })
    }

    /// Up to where a member may drop its log without a snapshot; 0 if it must not.
    pub(super) fn released_index(&self, member: RaftId) -> Index {
        let may_skip = self.raft.as_ref().is_none_or(|raft| raft.raft.has_pending_conf());
        let offers_skip = self.report_of(member).is_some_and(|report| report.failed_index != 0);
        match self.has_left_behind(member) && !may_skip && !offers_skip {
            true => self.index_kept_by_majority(),
            false => 0,
        }
    }

    /// The last entry that this leader has compacted, and that a majority of the voters has in working state machines.
    fn index_kept_by_majority(&self) -> Index {
        let Some(raft) = self.raft.as_ref().filter(|_| !self.membership.is_joint()) else {
            return 0;
        };
        let applied_by = |member: &Member| {
            let report = self.report_of(member.raft_id)?;
            let is_useless =
                |ailment: Ailment| ailment.lacks_state() || ailment == Ailment::StateDiffers;
            // A state from before a skip may have the effect of the skipped entry.
            let is_repaired = report.applied_index >= self.meta.repaired_index;
            (is_repaired && !report.ailment.is_some_and(is_useless)).then_some(report.applied_index)
        };
        let mut applied: Vec<Index> = self.membership.voters().filter_map(applied_by).collect();
        applied.sort_unstable_by(|left, right| right.cmp(left));
        let by_majority = applied.get(self.membership.voters().count() / 2).copied().unwrap_or(0);
        by_majority.min(raft.store().compacted_index())
    }

    /// Drops the entries that the leader has released.
    pub(super) fn drop_released_log(&mut self, released_index: Index) {
        if !self.snapshots.is_state_given_up || self.snapshots.is_installing() {
            return;
        }
        let applying = self.apply.applying();
        let Some(raft) = self.raft.as_mut() else { return };
        let index = released_index.min(applying).min(raft.raft.raft_log.persisted);
        let restoring =
            self.snapshots.installing.as_ref().map(|restoring| restoring.snapshot.index);
        let restoring = restoring.or(self.snapshots.unrestored.map(|(_, index)| index));
        if index <= self.apply.submitted().max(restoring.unwrap_or(0)) {
            return;
        }
        let Some(term) = raft.mut_store().compact(index) else { return };
        raft.mut_store().drop_snapshot();
        // The log no longer continues a snapshot that waited for the next start.
        (self.snapshots.installing, self.snapshots.unrestored) = (None, None);
        // An on-disk machine must not be taken to lack nothing.
        self.write_last_user_index(None);
        self.write_membership(applying);
        self.out.records.push(Record::Compact { index, term });
    }
}
