//! Entries that the group skips, because no state machine can apply them.
//!
//! Every member applies the same entries, so an entry that makes `apply` fail stops all state
//! machines, and again after each start. Their replicas still vote, so an operator can propose to
//! skip the entry on all members. The decision is a part of the membership: every member knows it
//! before its state machine gets the entry, also after a restart or from a snapshot.
//!
//! The effects between the entry and the decision were computed from a state with the entry, so
//! the skip voids them.
//!
//! A member that has applied the entry anyway, perhaps because its program is newer, has diverged
//! from the others. It gets the state of a member that has skipped the entry.

use super::MachineTracker;
use super::released_log::released_index;
use crate::deliberate::{Bug, is_on};
use crate::log::RecoveredGroup;
use crate::replica::context::Context;
use crate::replica::data::distrust::{Distrust, IndexRange};
use crate::replica::data::membership::{MemberRecord, Membership};
use crate::replica::data::meta::Meta;
use crate::replica::members::Reports;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId};
use crate::types::report::Impairment;

/// Limit on the entries that a group skips. Each indicates a bug in the program, and every
/// configuration entry lists them all.
const SKIPPED_MAX: usize = 64;
/// After this many election timeouts, a silent member no longer prevents a skip. It may be lost,
/// and cannot be replaced while most state machines have failed.
const AWAY_ELECTIONS: u64 = 30;

/// The result of a call to skip the entry at `index`, if the group already skips it.
pub fn answer_repetition(membership: &Membership, index: Index) -> Option<Result<()>> {
    let position = membership.skipped.iter().position(|skipped| *skipped == index)?;
    if position as u64 >= membership.inherited_skips {
        return Some(Ok(()));
    }
    let message = format!(
        "entry {index} was skipped before the group was recovered. No member applies it any more, \
         but the recovered state may have its effect"
    );
    Some(Err(Error::rejected(Code::InvalidArgument, message)))
}

/// Checks that this leader may propose to skip the entry at `index`.
pub fn check_skippable(meta: &Meta, reports: &Reports<'_>, index: Index) -> Result<()> {
    let refuse = |message: String| Err(Error::rejected(Code::InvalidArgument, message));
    let consensus = reports.consensus;
    let membership = reports.membership();
    let committed = consensus.commit_index();
    if !(1..=committed).contains(&index) {
        return refuse(format!(
            "entry {index} cannot be skipped: the last committed entry is {committed}"
        ));
    }
    if membership.skipped.len() >= SKIPPED_MAX {
        return refuse(format!("the group already skips {SKIPPED_MAX} entries"));
    }
    // An emergency does not wait for members that are down.
    let answering = || membership.members.iter().filter(|member| reports.answers(member.raft_id()));
    // Such a member can build the state without the entry. Without one, all would wait for a state.
    let has_failed_at_it = |member: &MemberRecord| {
        reports.report_of(member.raft_id()).is_some_and(|report| report.failed_index == index)
            && consensus.matched(member.raft_id()) >= Some(consensus.log().compacted_index())
    };
    if reports.own.failed_index != index && !answering().any(has_failed_at_it) {
        let is_released =
            |member: &&MemberRecord| released_index(meta, reports, member.raft_id()) >= index;
        return refuse(match answering().find(is_released) {
            Some(MemberRecord { node_id, .. }) => format!(
                "entry {index} cannot be skipped: a majority has applied and compacted it. Start \
                 the program again on node {node_id}, which then gets their state"
            ),
            None => describe_no_failure(reports, index),
        });
    }
    // They would all give up their state, and depend on the few that have failed.
    let counts = |voter| counts_as_applied(reports, voter, index);
    let is_majority = |counts: &dyn Fn(RaftId) -> bool| {
        let counted = membership.full_voters().filter(|voter| counts(voter.raft_id()));
        // A witness has gone on with those that have applied the entry, and so breaks a tie.
        let tiebreaker = usize::from(membership.voters().any(|voter| voter.is_witness));
        2 * counted.count() + tiebreaker > membership.full_voters().count()
    };
    if is_majority(&|voter| counts(voter) && reports.answers(voter)) {
        return refuse(format!(
            "entry {index} cannot be skipped: a majority has applied it. Give the members that \
             have failed a program that can apply it, or start each on an empty directory once \
             its health has `can_stop`"
        ));
    }
    if is_majority(&counts) {
        let is_silent = |it: &&MemberRecord| counts(it.raft_id()) && !reports.answers(it.raft_id());
        let node_id = membership.full_voters().find(is_silent).map_or(0, |member| member.node_id);
        return refuse(format!(
            "entry {index} cannot be skipped now: node {node_id} does not answer, and with it a \
             majority may have applied the entry. Start that node, or repeat the call after \
             {AWAY_ELECTIONS} election timeouts"
        ));
    }
    Ok(())
}

fn describe_no_failure(reports: &Reports<'_>, index: Index) -> String {
    let has_not_reported = |member: &&MemberRecord| reports.report_of(member.raft_id()).is_none();
    let unknown = reports.membership().members.iter().find(has_not_reported);
    let unknown = unknown.map_or(String::new(), |MemberRecord { node_id, .. }| {
        format!(". Node {node_id} has not reported to this leader: repeat the call once it has")
    });
    format!(
        "the leader knows of no running member that has failed at entry {index}: its status \
         names the entry. If it names several, start the program again on one node{unknown}"
    )
}

/// Whether this leader must assume that a member has applied an entry. A silent one counts with its
/// last report to this leader, or else like the leader, until [`AWAY_ELECTIONS`] have passed.
fn counts_as_applied(reports: &Reports<'_>, member: RaftId, index: Index) -> bool {
    let peers = reports.peers();
    let clock = reports.clock;
    let leads_since = peers.leads_since();
    let heard_at = peers.heard_at(member).max(leads_since.unwrap_or(clock.now()));
    if member != reports.own_id && clock.since(heard_at) > clock.elections(AWAY_ELECTIONS) {
        return false;
    }
    let last =
        peers.get(member).filter(|peer| leads_since.is_some() && peer.answered_at >= leads_since);
    let report =
        reports.report_of(member).or(last.map(|peer| &peer.reported)).unwrap_or(&reports.own);
    report.applied_index >= index && !report.impairment.is_some_and(Impairment::lacks_state)
}

/// Whether a state machine may start from a stored snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SnapshotTrust {
    /// It has the effect of a skipped entry, or lacks one that a recovery has kept.
    Never,
    /// Only if there is no other: the group was just recovered, and the log cannot rebuild one.
    LastResort,
    Full,
}

impl SnapshotTrust {
    /// The trust in the state at `index`. Index 0 is the empty state.
    pub fn in_state(group: &RecoveredGroup, index: Index) -> SnapshotTrust {
        let distrusted = Meta::from_bytes(&group.meta).unwrap_or_default().distrusted;
        let can_rebuild = group.has_whole_log() && !distrusted.contains(0);
        if !distrusted.contains(index) {
            SnapshotTrust::Full
        } else if distrusted.allows_last_resort() && !can_rebuild {
            SnapshotTrust::LastResort
        } else {
            SnapshotTrust::Never
        }
    }
}

impl MachineTracker {
    /// The one entry at which `apply` has failed, if the state from before it can be built again.
    /// `snapshot_index` is that of the last snapshot.
    pub fn failed_entry<C>(&self, cx: &Context<C>, snapshot_index: Index) -> Option<Index> {
        self.failure().filter(|failure| failure.code == Code::ApplyFailed)?;
        let (first, last) = self.queue.current()?;
        let restarts_at = if cx.has_on_disk_machine() { self.applied() } else { snapshot_index };
        let can_rebuild = !self.is_restoring()
            && !self.is_state_given_up()
            && !cx.meta.distrusted.contains(restarts_at);
        (first == last && can_rebuild).then_some(first)
    }

    /// The membership `next` is in force from `since` on. Call this before it is recorded.
    ///
    /// **Errors**: `RestoreFailed` if it skips an entry that the state machine has been given: see
    /// [`MachineTracker::lose_state`].
    pub fn notice_skipped<C>(
        &mut self,
        cx: &mut Context<C>,
        (before, next): (&Membership, &Membership),
        since: Index,
        failed_entry: Option<Index>,
    ) -> Result<()> {
        // Up to the repaired index, it was noticed before the last start.
        if since <= cx.meta.repaired_index || self.is_absent() {
            return Ok(());
        }
        let Some(index) = next.first_new_skip(before) else { return Ok(()) };
        let may_have_applied = if self.is_open() {
            index <= self.submitted()
        } else {
            // Unless it has failed at this very entry, that is known only when it is open.
            failed_entry != Some(index) && !is_on(Bug::TrustAMachineThatOpens)
        };
        let may_have_applied = may_have_applied && !is_on(Bug::KeepAStateWithASkippedEntry);
        // The store may hold a snapshot of a member that has applied the entry.
        let starts_from_store =
            !cx.has_on_disk_machine() && !is_on(Bug::StartFromASnapshotWithASkippedEntry);
        cx.meta.repaired_index = since;
        if may_have_applied || starts_from_store {
            cx.meta.distrusted.add_skip(index, since);
        }
        // Otherwise the next start could not tell whether it has applied the entry or passed it.
        self.gated_by = cx.sync_meta();
        if may_have_applied && self.is_open() {
            Err(Distrust::HasSkipped(index).into())
        } else {
            Ok(())
        }
    }

    /// The state machine was opened with its own state at `index`, and the log continues that. At
    /// the first start after a recovery it is accepted even if it is distrusted. New members get
    /// it, so this decides for good which skipped entries have their effect.
    pub(super) fn accept_last_resort<C>(
        &mut self,
        cx: &mut Context<C>,
        membership: &Membership,
        index: Index,
    ) {
        let distrusted = &cx.meta.distrusted;
        let Some(reason) = distrusted.reason(index) else { return };
        if !distrusted.allows_last_resort() {
            return;
        }
        tracing::warn!(
            group = cx.group_id(),
            "the recovered group continues from the state at index {index}, although it {}",
            reason.describe()
        );
        // After a power cut, an on-disk state machine may open with less than it has reported now.
        let passed = membership.skipped.iter().copied().filter(|skipped| *skipped <= index).max();
        let recovered_at = cx.meta.repaired_index;
        let same_states = match (cx.has_on_disk_machine(), cx.options.evaluates_from) {
            (true, None) => (passed.unwrap_or(0), recovered_at),
            // The effects that it would then lack are void, so the log does not bring them back.
            (true, Some(_)) => (index, recovered_at),
            (false, _) => (index, index),
        };
        cx.meta.distrusted.take_last_resort(same_states, recovered_at);
        cx.meta.voided = IndexRange { start: index + 1, end: recovered_at + 1 };
        self.gated_by = cx.sync_meta();
    }

    /// The state machine continues from the trusted state at `index`. If its next start might find
    /// only distrusted snapshots, returns the index of one that can replace them.
    pub(super) fn on_trusted_state<C>(
        &mut self,
        cx: &mut Context<C>,
        index: Index,
    ) -> Option<Index> {
        let is_on_disk = cx.has_on_disk_machine();
        let before = cx.meta.distrusted.clone();
        assert!(!before.contains(index), "the state is distrusted");
        cx.meta.distrusted.on_trusted_state(is_on_disk);
        if cx.meta.distrusted != before {
            self.gated_by = cx.sync_meta();
        }
        Some(before.end()).filter(|end| index < *end && !is_on_disk)
    }
}

impl Distrust {
    /// What is wrong, with the state as the subject.
    pub(super) fn describe(self) -> String {
        match self {
            Distrust::HasSkipped(index) => {
                format!("has the effect of entry {index}, which the group skips")
            }
            Distrust::PrecedesRecovery => {
                "ends before the state that the group was recovered with".to_string()
            }
        }
    }
}

impl From<Distrust> for Error {
    fn from(reason: Distrust) -> Error {
        let message = format!(
            "the state machine's state {} (if that is so on every member, see \
             docs/runbooks/state-machine-fails.md)",
            reason.describe()
        );
        Error::rejected(Code::RestoreFailed, message)
    }
}
