//! When a change of the voters may begin, and how long it waits for that.
//!
//! Raft makes any change safe for the log. But a group stops for good if most of its new voters are
//! away, and a program loses its data if it deletes a removed replica while the new ones only have
//! the log. So every new voter, and a majority of the future voters, must be *ready*: it has
//! answered a heartbeat since the change was requested, its log has caught up, and its state
//! machine has applied everything that the log held at that moment.

use std::collections::BTreeMap;

use super::attempts::Attempts;
use super::roster::{Reports, Roster};
use crate::deliberate::{is_on, Bug};
use crate::replica::data::clock::Tick;
use crate::replica::data::effect::BATCH_ENTRIES_MAX;
use crate::replica::data::membership::{Member, Membership};
use crate::types::ids::{Index, RaftId};
use crate::types::report::Impairment;

/// How long a new voter may take for each entry of a batch, before it counts as making no progress.
const APPLY_MS_PER_ENTRY: u64 = 100;

/// What the members must have reached for one change.
#[derive(Debug)]
pub struct Readiness {
    /// The end of the log when the change was requested.
    index: Index,
    /// How many heartbeat responses had arrived by then.
    report_count: u64,
    /// The smallest backlog of the new voters so far, in entries.
    backlog_min: u64,
    /// Of each member that has been sent a snapshot since the change was requested.
    attempts: BTreeMap<RaftId, Attempts>,
    /// For each new voter, its applied index, and until when the batch after that may take.
    batches: BTreeMap<RaftId, (Index, Tick)>,
}

/// What the new voters of a change have achieved in a tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    None,
    /// One of them receives or restores a snapshot, and not in vain (see `attempts.rs`), or applies
    /// a long batch.
    Working,
    /// They are closer to being ready than ever before.
    Gained,
}

/// What the leader's snapshots are doing for other members.
pub struct SnapshotActivity {
    /// It saves one that a member needs.
    pub is_saving: bool,
    pub recipients: Vec<RaftId>,
    /// Why it cannot save or send one.
    pub warning: Option<String>,
}

impl Readiness {
    /// For a change that is requested now.
    pub fn new(roster: &Roster<'_>) -> Readiness {
        let (index, report_count) = (roster.consensus.last_index(), roster.peers().report_count());
        let (attempts, batches) = Default::default();
        Readiness { index, report_count, backlog_min: u64::MAX, attempts, batches }
    }

    /// Another member is to become a voter, and begins with the whole backlog.
    pub fn on_new_voter(&mut self) {
        self.backlog_min = u64::MAX;
    }

    pub fn attempts_of(&mut self, member: RaftId) -> &mut Attempts {
        self.attempts.entry(member).or_default()
    }

    /// A new voter whose wasted attempts have taken `timeout_ticks`.
    pub fn futile_recipient<'a>(
        &self,
        now: &'a Membership,
        next: &'a Membership,
        timeout_ticks: u64,
    ) -> Option<&'a Member> {
        new_voters(now, next).find(|voter| self.is_futile(voter.raft_id(), timeout_ticks))
    }

    fn is_futile(&self, member: RaftId, timeout_ticks: u64) -> bool {
        self.attempts.get(&member).is_some_and(|it| it.wasted_ticks() >= timeout_ticks)
    }

    /// Why the change to `next` may not begin yet. One that keeps the voters needs none of them
    /// to be ready.
    pub fn obstacle(&self, reports: &Reports<'_>, next: &Membership) -> Option<String> {
        let id = |voter: &Member| voter.raft_id();
        let keeps_voters = next.voters().map(id).eq(reports.membership().voters().map(id));
        if keeps_voters || is_on(Bug::CountVotersThatAreAway) {
            return self.risk_to_state(reports, next);
        }
        let why_not = |voter: &Member| self.unready_reason(reports, voter);
        if let Some(why) = new_voters(reports.membership(), next).find_map(why_not) {
            return Some(why);
        }
        let unready: Vec<String> = next.voters().filter_map(why_not).collect();
        let voters = next.voters().count();
        let needed = voters / 2 + 1;
        let is_busy = |voter: &Member| {
            use Impairment::{Lags, Opening, Restoring, Saving};
            match reports.impairment_of(voter.raft_id()) {
                Some(impairment) => matches!(impairment, Opening | Restoring | Saving | Lags),
                None => self.has_reported(reports, voter.raft_id()),
            }
        };
        let is_stuck = |voter: &Member| {
            reports.impairment_of(voter.raft_id()) == Some(Impairment::MachineStuck)
        };
        let lasting = || next.voters().filter(|voter| why_not(voter).is_some() && !is_busy(voter));
        let advice = match voters - lasting().count() >= needed {
            true => "wait until that member is ready",
            false if reports.is_chartered => {
                "unless such a member is only slow, repair it or choose other members"
            }
            false if voters - lasting().filter(|voter| !is_stuck(voter)).count() >= needed => {
                "wait if such a member is only slow; else repair or remove it first, or force the change"
            }
            false => "repair or remove such a member first, or force the change",
        };
        let lacks_majority = (voters - unready.len() < needed).then(|| {
            format!(
                "{needed} of the {voters} voters that the group would have must be ready, but {}: \
                 {advice}",
                unready.join(", and ")
            )
        });
        lacks_majority.or_else(|| self.risk_to_state(reports, next))
    }

    /// Why the members that leave may have the last durable copy of the state.
    fn risk_to_state(&self, reports: &Reports<'_>, next: &Membership) -> Option<String> {
        let is_lost = |voter: &Member| reports.has_lost_snapshot(voter.raft_id());
        let has_snapshot = |voter: &Member| {
            self.has_reported(reports, voter.raft_id())
                && reports.has_durable_state(voter.raft_id())
        };
        let lacking = next.voters().find(|voter| is_lost(voter))?;
        if next.voters().any(has_snapshot) {
            return None;
        }
        let may_have_it = |member: &&Member| {
            let id = member.raft_id();
            let is_demoted = reports.membership().is_voter(id) && !next.is_voter(id);
            (is_demoted || next.get(id).is_none()) && !is_lost(member)
        };
        let leaving = reports.membership().members.iter().find(may_have_it)?;
        Some(format!(
            "node {} may have the last usable snapshot: node {} has none, and no other voter that \
             the group would have is known to have one. Wait until one is healthy, or force the \
             change",
            leaving.node_id, lacking.node_id
        ))
    }

    fn unready_reason(&self, reports: &Reports<'_>, member: &Member) -> Option<String> {
        let (raft_id, node_id) = (member.raft_id(), member.node_id);
        if !self.has_reported(reports, raft_id) {
            let is_connected = reports.peers().dial_failure(node_id).is_none()
                && reports.stand_in(member).is_none();
            let advice = if is_connected { ": `raftctl health` on that node says why" } else { "" };
            // A new address is not dialed before the change is complete.
            let listed = reports.membership().get(raft_id).unwrap_or(member);
            return Some(format!("{}{advice}", reports.describe_silence(listed)));
        }
        let is_unready = |impairment: &Impairment| {
            use Impairment::{DiskHangs, LogFull, SnapshotNotStored, Stopping};
            matches!(impairment, Stopping | LogFull | DiskHangs | SnapshotNotStored)
                || impairment.lacks_state() && !is_on(Bug::PromoteAVoterWithoutState)
        };
        if let Some(impairment) = reports.impairment_of(raft_id).filter(is_unready) {
            return Some(format!("node {node_id} {}", impairment.description()));
        }
        if !reports.is_up_to_date(raft_id) {
            let matched = reports.consensus.matched(raft_id).unwrap_or(0);
            let last = reports.consensus.last_index();
            let needs_state = needs_snapshot(reports, raft_id);
            let cause = match reports.own.impairment.filter(|it| it.lacks_state() && needs_state) {
                Some(own) => {
                    format!(", and the leader, which must send its state, {}", own.description())
                }
                None => String::new(),
            };
            return Some(format!(
                "node {node_id} has the log up to index {matched} of {last} only{cause}"
            ));
        }
        let (applied, index) = (reports.last_report_of(raft_id).applied_index, self.index);
        (applied < index && !is_on(Bug::PromoteAVoterWithoutState)).then(|| {
            let is_saving = reports.impairment_of(raft_id) == Some(Impairment::Saving);
            let cause = if is_saving { "is saving a snapshot, and " } else { "" };
            format!(
                "the state machine of node {node_id} {cause}has applied index {applied} of {index} \
                 only"
            )
        })
    }

    /// Whether a member has answered a heartbeat since the change was requested, and still answers.
    fn has_reported(&self, roster: &Roster<'_>, raft_id: RaftId) -> bool {
        let is_new = roster.peers().has_reported_after(raft_id, self.report_count);
        raft_id == roster.own_id || is_new && roster.report_of_peer(raft_id).is_some()
    }

    /// Whether a member is in a long call of `apply`, whose progress shows only when it returns. It
    /// cannot be told from one that hangs, so it gets a time for each entry that it may have.
    fn is_applying(&mut self, reports: &Reports<'_>, member: RaftId) -> bool {
        let Some(report) = reports.report_of_peer(member) else { return false };
        let (applied, clock) = (report.applied_index, reports.clock);
        let last = self.index.max(reports.consensus.matched(member).unwrap_or(0));
        let entries = last.saturating_sub(applied).min(BATCH_ENTRIES_MAX);
        let next = (applied, clock.deadline(clock.ticks(APPLY_MS_PER_ENTRY * entries)));
        let batch = self.batches.entry(member).or_insert(next);
        if applied > batch.0 {
            *batch = next;
        }
        let is_busy = report.impairment == Some(Impairment::MachineStuck);
        is_busy && applied < self.index && clock.now() < batch.1
    }

    /// Only new voters make progress. The logs of the others grow with every write, which brings
    /// the change no closer.
    pub fn measure(
        &mut self,
        reports: &Reports<'_>,
        snapshots: &SnapshotActivity,
        next: &Membership,
        timeout_ticks: u64,
    ) -> Progress {
        let new_voters = || new_voters(reports.membership(), next).map(|voter| voter.raft_id());
        let consensus = reports.consensus;
        let matched = |id| consensus.matched(id).unwrap_or(0);
        let backlog_of = |id| {
            let unreceived = consensus.last_index().saturating_sub(matched(id));
            let unapplied = self.index.saturating_sub(reports.last_report_of(id).applied_index);
            unapplied + if consensus.has_caught_up(id) { 0 } else { unreceived }
        };
        let backlog = new_voters().map(backlog_of).fold(0, u64::saturating_add);
        let gets_state = |id| {
            let can_store = reports.impairment_of(id) != Some(Impairment::SnapshotNotStored);
            matched(id) == 0 && snapshots.is_saving && can_store
                || snapshots.recipients.contains(&id)
                || reports.impairment_of(id) == Some(Impairment::Restoring)
        };
        for (id, report) in new_voters().filter_map(|id| Some((id, reports.report_of_peer(id)?))) {
            self.attempts_of(id).on_report(report.impairment == Some(Impairment::Restoring));
        }
        // A gain is known when its transfer has failed, and the member may be away by then.
        let has_gained = new_voters().filter(|id| self.attempts_of(*id).take_gain()).count() > 0;
        let mut is_transferring = false;
        for id in new_voters().filter(|id| reports.answers(*id) && gets_state(*id)) {
            // A transfer counts its own ticks, without those in which it waits for a thread.
            if !snapshots.recipients.contains(&id) {
                self.attempts_of(id).count_tick();
            }
            is_transferring |= !self.is_futile(id, timeout_ticks);
        }
        let is_applying = new_voters().filter(|id| self.is_applying(reports, *id)).count() > 0;
        if is_transferring || is_applying || has_gained {
            // The log grows meanwhile. Catching up with that will be progress.
            self.backlog_min = backlog;
            return if has_gained { Progress::Gained } else { Progress::Working };
        }
        let before = self.backlog_min;
        self.backlog_min = before.min(backlog);
        match backlog < before && before != u64::MAX || is_on(Bug::ExtendTheTimeoutOfAnyChange) {
            true => Progress::Gained,
            false => Progress::None,
        }
    }
}

fn new_voters<'a>(now: &'a Membership, next: &'a Membership) -> impl Iterator<Item = &'a Member> {
    next.voters().filter(|voter| !now.is_voter(voter.raft_id()))
}

/// Whether the leader's log no longer has the entries that a member lacks.
pub(super) fn needs_snapshot(reports: &Reports<'_>, member: RaftId) -> bool {
    let consensus = reports.consensus;
    consensus.matched(member).unwrap_or(0) < consensus.log().compacted_index().max(1)
}
