//! What a member does periodically. Each member frees compacted history and checks that its
//! watchers are not cut off. The leader also proposes expiry, compaction, and the ticks of the
//! replicated clock.

use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::StoreMember;
use super::expiry::Timeline;
use crate::deliberate::{Bug, is_on};
use crate::store::state::StateSummary;
use crate::store::waiting::{Deadline, unless};
use crate::store::{Command, Revision, StoreStatus};
use crate::{Code, Error, InFlight, Index, Role, Term};

const PERIOD_MIN: Duration = Duration::from_millis(5);
const PERIOD_MAX: Duration = Duration::from_millis(100);
/// A member that has just started works more often, and a new leader ticks more often: each time
/// after this fraction of its life, or of its term. So a short life counts too, and a long one
/// costs few entries: about 60 in its first day, and 3 in its second.
const BACKOFF_DIVISOR: u32 = 4;
const SWEPT_PER_ROUND: usize = 8192;
const EXPIRED_PER_ENTRY: u64 = 4096;
/// More than the encoding of an expired lease takes.
const EXPIRED_BYTES: u64 = 24;

pub(super) struct StoreMaintenance {
    member: Arc<StoreMember>,
    period: Duration,
    /// Advances by at most two periods at a time. So it never runs fast, and a member that was
    /// paused applies the renewals that it has missed before it finds anything expired.
    now: Duration,
    last_round: Instant,
    /// The term in which this member leads, and since when.
    leading: Option<(Term, Duration)>,
    /// The index of the replicated clock's last tick, and when this member found it applied.
    ticked: (Index, Duration),
    revisions: Timeline,
    indexes: Timeline,
    /// The applied index, and when this member last had a sign that it is not cut off.
    progress: (Index, Duration),
    catching_up: ExclusiveTask,
    probing: ExclusiveTask,
    expiring_leases: ExclusiveTask,
    expiring_keys: ExclusiveTask,
    compacting: ExclusiveTask,
    ticking: ExclusiveTask,
    reporting: ExclusiveTask,
}

/// A task of which only one runs at a time.
#[derive(Default)]
struct ExclusiveTask(Option<InFlight<()>>);

impl ExclusiveTask {
    fn is_idle(&mut self) -> bool {
        self.0.take_if(|task| task.wait_timeout(Duration::ZERO).is_some());
        self.0.is_none()
    }

    fn start<F>(&mut self, member: &Arc<StoreMember>, work: impl FnOnce(Arc<StoreMember>) -> F)
    where
        F: Future<Output = crate::Result<()>> + Send + 'static,
    {
        if self.is_idle() {
            self.0 = member.scheduler.spawn(work(member.clone())).submit().ok();
        }
    }

    /// A command that fails is decided on again in the next round.
    fn propose(&mut self, member: &Arc<StoreMember>, command: Command) {
        self.start(member, |member| async move {
            member.propose(&command, member.deadline()).await.map(drop)
        });
    }
}

impl StoreMaintenance {
    /// Runs until the group has stopped.
    pub async fn run(member: Arc<StoreMember>) {
        let mut maintenance = StoreMaintenance {
            period: (member.election_timeout / 10).clamp(PERIOD_MIN, PERIOD_MAX),
            now: Duration::ZERO,
            last_round: member.scheduler.now(),
            leading: None,
            ticked: (0, Duration::ZERO),
            revisions: Timeline::default(),
            indexes: Timeline::default(),
            progress: (0, Duration::ZERO),
            catching_up: ExclusiveTask::default(),
            probing: ExclusiveTask::default(),
            expiring_leases: ExclusiveTask::default(),
            expiring_keys: ExclusiveTask::default(),
            compacting: ExclusiveTask::default(),
            ticking: ExclusiveTask::default(),
            reporting: ExclusiveTask::default(),
            member: member.clone(),
        };
        let rounds = async {
            while member.scheduler.sleep(maintenance.pause()).await.is_ok() {
                maintenance.round();
            }
        };
        let is_closing = unless(member.applied.ended.wait(), rounds).await.is_ok();
        let failure = member.group.status().ok().and_then(|status| status.failure);
        member.applied.watchers.set_outage(Some(failure.unwrap_or_else(|| {
            if is_closing {
                Error::rejected(Code::Closed, "the node is closed")
            } else {
                Error::rejected(Code::Stopped, "the store's group is stopped on this node")
            }
        })));
    }

    fn pause(&self) -> Duration {
        (self.now / BACKOFF_DIVISOR).clamp(PERIOD_MIN, self.period)
    }

    fn round(&mut self) {
        let member = self.member.clone();
        let Ok(group) = member.group.status() else { return };
        member.observe(&group);
        if !member.is_on_disk {
            member.applied.sweep(SWEPT_PER_ROUND);
        } else if member.applied.has_failed() && group.failure.is_none() {
            // A read has found that. Any entry makes `apply` report it, which stops the replica.
            self.reporting.propose(&member, Command::Renew(Vec::new()));
        }
        let summary = member.applied.summary();
        let leases = member.applied.take_lease_changes();
        // After those: every entry that they reflect was proposed before this time.
        self.advance_clock();
        member.note_problems(&summary);
        let status = summary.status;
        let compaction = self.compaction(&summary);
        member.lease_deadlines.lock().advance(self.now, leases, &summary.clock);
        if summary.clock.last().index != self.ticked.0 {
            self.ticked = (summary.clock.last().index, self.now);
        }
        let window = Duration::from_millis(status.limits.idempotency_window_ms);
        let window = if is_on(Bug::ExpireKeysEarly) { window / 2 } else { window };
        let aged_index = self.indexes.advance(self.now, status.applied_index, window);
        let aged_index = aged_index.max(summary.clock.aged(window.as_millis() as u64).index);
        let has_aged_keys = summary.oldest_key_index.is_some_and(|at| at <= aged_index);

        if !member.caught_up.is_set() {
            let catch_up = |it: Arc<StoreMember>| async move { it.catch_up(it.deadline()).await };
            self.catching_up.start(&member, catch_up);
        }
        self.probe(status.applied_index);

        self.leading = (group.role == Role::Leader).then(|| {
            self.leading.filter(|(term, _)| *term == group.term).unwrap_or((group.term, self.now))
        });
        let Some((_, since)) = self.leading else { return };
        if !member.caught_up.is_set() {
            return;
        }
        self.expire_leases(since);
        if has_aged_keys {
            self.expiring_keys.propose(&member, Command::ExpireKeys(aged_index));
        }
        if let Some(revision) = compaction {
            self.compacting.propose(&member, Command::Compact(revision));
        }
        if has_anything_to_expire(&status) && !is_on(Bug::RestartEveryTimerWithTheNode) {
            self.tick(since);
        }
    }

    fn advance_clock(&mut self) {
        let now = self.member.scheduler.now();
        let elapsed = now.saturating_duration_since(std::mem::replace(&mut self.last_round, now));
        self.now += elapsed.min(2 * self.period);
        self.member.admission.advance(elapsed, self.member.election_timeout);
    }

    /// Renewals could not be committed while the group had no leader, so a new one waits for them.
    /// Meanwhile it goes only by the replicated clock, which has not counted that time.
    fn expire_leases(&mut self, leading_since: Duration) {
        let has_waited = self.now >= leading_since + 2 * self.member.election_timeout;
        let time = if has_waited { self.now } else { Duration::ZERO };
        let count_max = EXPIRED_PER_ENTRY.min(self.member.proposal_bytes_max / EXPIRED_BYTES);
        let deadlines = self.member.lease_deadlines.lock();
        let expired: Vec<_> = deadlines.due(time).take(count_max as usize).collect();
        drop(deadlines);
        if !expired.is_empty() {
            self.expiring_leases.propose(&self.member, Command::Expire(expired));
        }
    }

    fn tick(&mut self, leading_since: Duration) {
        let (after, ticked_at) = self.ticked;
        let elapsed = self.now - ticked_at.max(leading_since);
        if elapsed >= ((self.now - leading_since) / BACKOFF_DIVISOR).max(PERIOD_MIN) {
            let elapsed_ms = elapsed.as_millis() as u64;
            self.ticking.propose(&self.member, Command::Tick { after, elapsed_ms });
        }
    }

    fn compaction(
        &mut self,
        StateSummary { status, clock, quota_revision, .. }: &StateSummary,
    ) -> Option<Revision> {
        let by_age = match status.limits.history_ms {
            0 => 0,
            ms => (self.revisions.advance(self.now, status.revision, Duration::from_millis(ms)))
                .max(clock.aged(ms).revision),
        };
        // Revision 1 has no history before it.
        Some(by_age.max(*quota_revision)).filter(|to| *to > status.compacted_revision.max(1))
    }

    /// A member that applies nothing cannot tell an idle group from a lost one. A linearizable read
    /// can, also on a learner, which never forgets its leader.
    fn probe(&mut self, applied_index: Index) {
        let member = &self.member;
        let watchers = &self.member.applied.watchers;
        if applied_index != self.progress.0 {
            self.progress = (applied_index, self.now);
            watchers.set_outage(None);
        }
        let is_quiet = self.now >= self.progress.1 + member.election_timeout;
        if is_quiet && self.probing.is_idle() && watchers.take_demand() {
            self.progress.1 = self.now;
            self.probing.start(member, |member| async move {
                // Long enough for an election.
                let deadline = Deadline::after(&member.scheduler, 3 * member.election_timeout);
                let outage = member.read_index(deadline).await.err().and_then(outage_of);
                let is_cut_off = member.applied.status().applied_index == applied_index;
                if !member.applied.ended.is_set() {
                    let outage = if is_cut_off { outage } else { None };
                    member.applied.watchers.set_outage(outage);
                }
                Ok(())
            });
        }
    }
}

fn has_anything_to_expire(status: &StoreStatus) -> bool {
    let has_history = status.revision > status.compacted_revision.max(1);
    status.leases + status.idempotency_keys > 0 || (has_history && status.limits.history_ms > 0)
}

fn outage_of(error: Error) -> Option<Error> {
    match error.code {
        Code::Busy => None,
        Code::Timeout | Code::NoLeader | Code::Unreachable => {
            let message = format!(
                "this member has lost contact with its group, and may be missing changes: resume \
                 the watch later, or on another member ({})",
                error.message
            );
            Some(Error::rejected(Code::NoLeader, message))
        }
        _ => Some(error),
    }
}
