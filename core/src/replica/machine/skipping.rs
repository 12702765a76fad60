//! Entries that the group skips, because no state machine can apply them.
//!
//! Every member applies the same entries, so an entry that makes `apply` fail stops all state
//! machines, and again after each start. Their replicas still vote, so an operator can propose to
//! skip the entry on all members. The decision is a part of the membership: every member knows it
//! before its state machine gets the entry, also after a restart or from a snapshot.
//!
//! A member that has applied the entry anyway, perhaps because its program is newer, has diverged
//! from the others. It gets the state of a member that has skipped the entry.

use super::released_log::released_index;
use super::Machine;
use crate::deliberate::{is_on, Bug};
use crate::log::RecoveredGroup;
use crate::replica::context::Context;
use crate::replica::data::membership::{Member, Membership};
use crate::replica::data::meta::Meta;
use crate::replica::data::report::Impairment;
use crate::replica::members::Reports;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId, FEATURE_LEVEL_SKIPS_AND_VERSIONS};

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
    let (consensus, membership) = (reports.consensus, reports.membership());
    let committed = consensus.commit_index();
    if !(1..=committed).contains(&index) {
        return refuse(format!(
            "entry {index} cannot be skipped: the last committed entry is {committed}"
        ));
    }
    if membership.skipped.len() >= SKIPPED_MAX {
        return refuse(format!("the group already skips {SKIPPED_MAX} entries"));
    }
    // An emergency does not wait for members that are down. One that is too old stops at the entry.
    let answering = || membership.members.iter().filter(|member| reports.answers(member.raft_id()));
    let is_too_old = |member: &&Member| {
        let level = reports.last_report_of(member.raft_id()).feature_level;
        (1..FEATURE_LEVEL_SKIPS_AND_VERSIONS).contains(&level)
    };
    if let Some(Member { node_id, .. }) = answering().find(is_too_old) {
        return refuse(format!(
            "the libraft of node {node_id} is too old to skip an entry: upgrade it"
        ));
    }
    // Such a member can build the state without the entry. Without one, all would wait for a state.
    let has_failed_at_it = |member: &Member| {
        reports.report_of(member.raft_id()).is_some_and(|report| report.failed_index == index)
            && consensus.matched(member.raft_id()) >= Some(consensus.log().compacted_index())
    };
    if reports.own.failed_index != index && !answering().any(has_failed_at_it) {
        let is_released =
            |member: &&Member| released_index(meta, reports, member.raft_id()) >= index;
        return refuse(match answering().find(is_released) {
            Some(Member { node_id, .. }) => format!(
                "entry {index} cannot be skipped: a majority has applied and compacted it. Start \
                 the program again on node {node_id}, which then gets their state"
            ),
            None => format!(
                "no running member has failed at entry {index}: `raftctl status` names the entry. \
                 If it names several, start the program again on one node"
            ),
        });
    }
    // They would all give up their state, and depend on the few that have failed.
    let counts = |voter| counts_as_applied(reports, voter, index);
    if membership.is_majority(|voter| counts(voter) && reports.answers(voter)) {
        return refuse(format!(
            "entry {index} cannot be skipped: a majority has applied it. Give the members that \
             have failed a program that can apply it, or start each on an empty directory once \
             `raftctl health --can-stop` passes there"
        ));
    }
    if membership.is_majority(counts) {
        let is_silent = |it: &&Member| counts(it.raft_id()) && !reports.answers(it.raft_id());
        let node_id = membership.voters().find(is_silent).map_or(0, |member| member.node_id);
        return refuse(format!(
            "entry {index} cannot be skipped now: node {node_id} does not answer, and with it a \
             majority may have applied the entry. Start that node, or repeat the call after \
             {AWAY_ELECTIONS} election timeouts"
        ));
    }
    Ok(())
}

/// Whether this leader must assume that a member has applied an entry. A silent one counts with its
/// last report to this leader, or else like the leader, until [`AWAY_ELECTIONS`] have passed.
fn counts_as_applied(reports: &Reports<'_>, member: RaftId, index: Index) -> bool {
    let (peers, clock) = (reports.peers(), reports.clock);
    let leads_since = peers.leads_since();
    let heard_at = peers.heard_at(member).max(leads_since.unwrap_or(clock.now()));
    if member != reports.own_id && clock.since(heard_at) > clock.elections(AWAY_ELECTIONS) {
        return false;
    }
    let last =
        peers.get(member).filter(|peer| leads_since.is_some() && peer.answered_at >= leads_since);
    let report =
        reports.report_of(member).or(last.map(|peer| peer.reported)).unwrap_or(reports.own);
    report.applied_index >= index && !report.impairment.is_some_and(Impairment::lacks_state)
}

/// Whether a stored snapshot at `index` may have the effect of an entry that the group skips. The
/// state machine must not start from it then.
pub fn may_hold_skipped(group: &RecoveredGroup, index: Index) -> bool {
    Meta::from_bytes(&group.meta).is_ok_and(|meta| meta.may_hold_skipped(index))
}

/// Whether the group was recovered with a state that may have the effect of a skipped entry. Its
/// log is no substitute for its snapshot then.
pub fn has_inherited_skips(group: &RecoveredGroup) -> bool {
    Membership::from_bytes(&group.membership).is_ok_and(|it| it.inherited_skips > 0)
}

impl Machine {
    /// The one entry at which `apply` has failed, if the state from before it can be built again.
    /// `snapshot_index` is that of the last snapshot.
    pub fn failed_entry<C>(&self, cx: &Context<C>, snapshot_index: Index) -> Option<Index> {
        self.failure().filter(|failure| failure.code == Code::ApplyFailed)?;
        let (first, last) = self.queue.current()?;
        let restarts_at = if cx.has_on_disk_machine() { self.applied() } else { snapshot_index };
        let can_rebuild = !self.is_restoring()
            && !self.is_state_given_up()
            && !cx.meta.may_hold_skipped(restarts_at);
        (first == last && can_rebuild).then_some(first)
    }

    /// The membership `next` is in force from `since` on. Call this before it is recorded.
    ///
    /// **Errors**: `RestoreFailed` if it skips an entry that the state machine has been given: see
    /// [`Machine::lose_state`].
    pub fn notice_skipped<C>(
        &mut self,
        cx: &mut Context<C>,
        (before, next): (&Membership, &Membership),
        since: Index,
        failed_entry: Option<Index>,
    ) -> Result<()> {
        let new = next.skipped.iter().filter(|index| !before.skipped.contains(index));
        // Up to the repaired index, it was noticed before the last start.
        let Some(&index) = new.min().filter(|_| since > cx.meta.repaired_index) else {
            return Ok(());
        };
        let may_have_applied = match self.is_open() {
            true => index <= self.submitted(),
            // Unless it has failed at this very entry, that is known only when it is open.
            false => failed_entry != Some(index) && !is_on(Bug::TrustAMachineThatOpens),
        };
        let may_have_applied = may_have_applied && !is_on(Bug::KeepAStateWithASkippedEntry);
        // The store may hold a snapshot of a member that has applied the entry.
        let starts_from_store =
            !cx.has_on_disk_machine() && !is_on(Bug::StartFromASnapshotWithASkippedEntry);
        let (is_on_disk, meta) = (cx.has_on_disk_machine(), &mut cx.meta);
        meta.repaired_index = since;
        if may_have_applied || starts_from_store {
            meta.distrust_states(index, since, is_on_disk);
        }
        // Otherwise the next start could not tell whether it has applied the entry or passed it.
        self.gated_by = cx.sync_meta();
        match may_have_applied && self.is_open() {
            true => Err(has_applied_skipped(index)),
            false => Ok(()),
        }
    }

    /// The state machine was opened or restored, with the state at `index`. If the store may still
    /// hold a snapshot with a skipped entry, returns the index of one that can replace it.
    ///
    /// **Errors**: `RestoreFailed` if it must not continue from there.
    pub(super) fn check_skipped<C>(
        &mut self,
        cx: &mut Context<C>,
        index: Index,
    ) -> Result<Option<Index>> {
        if cx.meta.may_hold_skipped(index) {
            return Err(has_applied_skipped(cx.meta.skipped_index));
        }
        if index < cx.meta.state_since && !cx.has_on_disk_machine() {
            return Ok(Some(cx.meta.state_since));
        }
        self.trust_state(cx);
        Ok(None)
    }

    /// The state machine was opened with its own state at `index`, and the log continues it.
    /// Returns whether that leads to the state of the group.
    ///
    /// A state from before a recovery may have the effect of skipped entries, and new members get
    /// it. So the first start after the recovery decides for good: the log is never replayed across
    /// an entry that this state has passed, and no other snapshot from before the recovery is used.
    pub(super) fn adopt_recovered_state<C>(
        &mut self,
        cx: &mut Context<C>,
        membership: &Membership,
        index: Index,
    ) -> bool {
        if index < cx.meta.state_index_min {
            return false;
        }
        if index >= cx.meta.repaired_index || membership.inherited_skips == 0 {
            return true;
        }
        let mut inherited = membership.skipped.iter().take(membership.inherited_skips as usize);
        let (is_on_disk, meta) = (cx.has_on_disk_machine(), &mut cx.meta);
        let before = (meta.state_index_min, meta.skipped_index, meta.state_since);
        if is_on_disk {
            // After a power cut it may open with less than it has reported now.
            let passed = inherited.copied().filter(|skipped| *skipped <= index).max();
            meta.state_index_min = meta.state_index_min.max(passed.unwrap_or(0));
        } else {
            if inherited.any(|skipped| *skipped <= index) {
                meta.state_index_min = index;
            }
            meta.distrust_states(index + 1, meta.repaired_index, false);
        }
        if before != (meta.state_index_min, meta.skipped_index, meta.state_since) {
            self.gated_by = cx.sync_meta();
        }
        true
    }

    /// Neither the state machine nor the snapshot that it starts from has a skipped entry.
    pub fn trust_state<C>(&mut self, cx: &mut Context<C>) {
        if cx.meta.state_since != 0 {
            if !cx.has_on_disk_machine() {
                cx.meta.keep_distrusting_snapshots();
            }
            (cx.meta.skipped_index, cx.meta.state_since) = (0, 0);
            self.gated_by = cx.sync_meta();
        }
    }
}

fn has_applied_skipped(index: Index) -> Error {
    let message = format!(
        "the state machine has applied entry {index}, which the group now skips (if no member has \
         a state without it, `raftctl recover` continues with this one)"
    );
    Error::rejected(Code::RestoreFailed, message)
}
