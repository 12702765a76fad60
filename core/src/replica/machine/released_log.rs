//! When a leader lets a member whose state machine has failed compact its log.
//!
//! Such a member still acknowledges entries, but takes no snapshots. Its log would fill the disk,
//! which all groups of the node share. So it drops entries without a snapshot, and its next start
//! gets the state from another member.
//!
//! Two things must be preserved. A majority must keep each entry, so the leader releases only what
//! a majority has in working state machines. And a skip relies on a member that has failed
//! at the entry to build the state without it. So the member first withdraws that offer, and the
//! leader releases nothing until it has seen the withdrawal, nor while a skip may be pending.

use crate::log::RecoveredGroup;
use crate::replica::data::membership::MemberRecord;
use crate::replica::data::meta::Meta;
use crate::replica::members::Reports;
use crate::types::ids::{Index, RaftId};
use crate::types::report::Impairment;

/// Whether the log begins where it was dropped without a snapshot, so that this node never had one
/// that fits.
pub fn has_released_log(group: &RecoveredGroup) -> bool {
    Meta::from_bytes(&group.meta).is_ok_and(|meta| meta.released_index >= group.compacted_index)
}

/// Whether a majority has applied and compacted entries that a member's failed state machine lacks.
pub fn is_left_behind(meta: &Meta, reports: &Reports<'_>, member: RaftId) -> bool {
    reports.report_of(member).is_some_and(|report| {
        report.impairment == Some(Impairment::MachineFailed)
            && kept_by_majority(meta, reports) > report.applied_index.max(report.failed_index)
    })
}

/// Up to where a member may drop its log without a snapshot; 0 if it must not.
pub fn released_index(meta: &Meta, reports: &Reports<'_>, member: RaftId) -> Index {
    let may_skip = reports.consensus.has_pending_configuration();
    let offers_skip = reports.report_of(member).is_some_and(|report| report.failed_index != 0);
    if is_left_behind(meta, reports, member) && !may_skip && !offers_skip {
        kept_by_majority(meta, reports)
    } else {
        0
    }
}

/// The last entry that this leader has compacted, and that a majority of the voters has in working
/// state machines.
fn kept_by_majority(meta: &Meta, reports: &Reports<'_>) -> Index {
    let membership = reports.membership();
    // A witness does not know which states have the effect of a skipped entry.
    if membership.is_joint() || meta.is_witness {
        return 0;
    }
    let applied_by = |member: &MemberRecord| {
        let report = reports.report_of(member.raft_id())?;
        let is_useless = |impairment: Impairment| {
            impairment.lacks_state() || impairment == Impairment::StateDiffers
        };
        // A state from before a skip may have the effect of the skipped entry.
        let is_repaired = report.applied_index >= meta.repaired_index;
        (is_repaired && !report.impairment.is_some_and(is_useless)).then_some(report.applied_index)
    };
    let mut applied: Vec<Index> = membership.full_voters().filter_map(applied_by).collect();
    applied.sort_by(|left, right| right.cmp(left));
    let by_majority = applied.get(membership.voters().count() / 2).copied().unwrap_or(0);
    by_majority.min(reports.consensus.log().compacted_index())
}
