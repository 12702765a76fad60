//! What a member does periodically. Each member frees compacted history and checks that its
//! watchers are not cut off. The leader also proposes expiry and compaction.

use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::expiry::Timeline;
use super::machine::LeaseChanges;
use super::Member;
use crate::deliberate::{is_on, Bug};
use crate::store::request::WriteKind;
use crate::store::state::Summary;
use crate::store::waiting::{unless, Deadline};
use crate::store::{Command, LeaseId, Revision};
use crate::{Code, Error, InFlight, Index, Role, Term};

const SWEPT_PER_TICK: usize = 8192;
const EXPIRED_PER_ENTRY: usize = 4096;

pub(super) struct Maintenance {
    member: Arc<Member>,
    tick: Duration,
    /// Advances by at most two ticks at a time. So it never runs fast, and a member that was
    /// paused applies the renewals that it has missed before it finds anything expired.
    now: Duration,
    last_tick: Instant,
    /// The term in which this member leads, and since when.
    leading: Option<(Term, Duration)>,
    revisions: Timeline,
    indexes: Timeline,
    /// The applied index, and when this member last had a sign that it is not cut off.
    progress: (Index, Duration),
    catching_up: Job,
    probing: Job,
    expiring_leases: Job,
    expiring_keys: Job,
    compacting: Job,
}

/// A task of which only one runs at a time.
#[derive(Default)]
struct Job(Option<InFlight<()>>);

impl Job {
    fn is_idle(&mut self) -> bool {
        self.0.take_if(|task| task.wait_timeout(Duration::ZERO).is_some());
        self.0.is_none()
    }

    fn start<F>(&mut self, member: &Arc<Member>, work: impl FnOnce(Arc<Member>) -> F)
    where
        F: Future<Output = crate::Result<()>> + Send + 'static,
    {
        if self.is_idle() {
            self.0 = member.scheduler.spawn(work(member.clone())).submit().ok();
        }
    }

    /// A command that fails is decided on again at the next tick.
    fn propose(&mut self, member: &Arc<Member>, command: Command) {
        self.start(member, |member| async move {
            member.propose(&command.encode()?, WriteKind::Urgent, member.deadline()).await.map(drop)
        });
    }
}

impl Maintenance {
    /// Runs until the group has stopped.
    pub async fn run(member: Arc<Member>) {
        let tick = member.election_timeout / 10;
        let mut maintenance = Maintenance {
            tick: tick.clamp(Duration::from_millis(5), Duration::from_millis(100)),
            now: Duration::ZERO,
            last_tick: member.scheduler.now(),
            leading: None,
            revisions: Timeline::default(),
            indexes: Timeline::default(),
            progress: (0, Duration::ZERO),
            catching_up: Job::default(),
            probing: Job::default(),
            expiring_leases: Job::default(),
            expiring_keys: Job::default(),
            compacting: Job::default(),
            member: member.clone(),
        };
        let ticking = async {
            while member.scheduler.sleep(maintenance.tick).await.is_ok() {
                maintenance.on_tick();
            }
        };
        let is_closing = unless(member.applied.ended.wait(), ticking).await.is_ok();
        let failure = member.group.status().ok().and_then(|status| status.failure);
        member.applied.watchers.set_outage(Some(failure.unwrap_or_else(|| match is_closing {
            true => Error::rejected(Code::Closed, "the node is closed"),
            false => Error::rejected(Code::Stopped, "the store's group is stopped on this node"),
        })));
    }

    fn on_tick(&mut self) {
        let member = self.member.clone();
        let Ok(group) = member.group.status() else { return };
        member.applied.sweep(SWEPT_PER_TICK);
        let (summary, leases) = (member.applied.summary(), member.applied.take_lease_changes());
        // After those: every entry that they reflect was proposed before this time.
        self.advance_clock();
        let (status, compaction) = (summary.status, self.compaction(&summary));
        let expired = self.expired_leases(leases);
        let window = Duration::from_millis(status.limits.idempotency_window_ms);
        let window = if is_on(Bug::ExpireKeysEarly) { window / 2 } else { window };
        let aged_index = self.indexes.advance(self.now, status.applied_index, window);
        let has_aged_keys = summary.oldest_key_index.is_some_and(|at| at <= aged_index);

        if !member.caught_up.is_set() {
            member.check_replayed(&group);
            let catch_up = |it: Arc<Member>| async move { it.catch_up(it.deadline()).await };
            self.catching_up.start(&member, catch_up);
        }
        self.probe(status.applied_index);

        self.leading = (group.role == Role::Leader).then(|| {
            self.leading.filter(|(term, _)| *term == group.term).unwrap_or((group.term, self.now))
        });
        let Some((_, since)) = self.leading.filter(|_| member.caught_up.is_set()) else { return };
        // Renewals could not be committed while the group had no leader.
        if !expired.is_empty() && self.now >= since + 2 * member.election_timeout {
            self.expiring_leases.propose(&member, Command::Expire(expired));
        }
        if has_aged_keys {
            self.expiring_keys.propose(&member, Command::ExpireKeys(aged_index));
        }
        if let Some(revision) = compaction {
            self.compacting.propose(&member, Command::Compact(revision));
        }
    }

    fn advance_clock(&mut self) {
        let now = self.member.scheduler.now();
        let elapsed = now.saturating_duration_since(std::mem::replace(&mut self.last_tick, now));
        self.now += elapsed.min(2 * self.tick);
    }

    fn expired_leases(&self, changes: LeaseChanges) -> Vec<(LeaseId, Index)> {
        let mut deadlines = self.member.lease_deadlines.lock();
        deadlines.advance(self.now, changes);
        deadlines.due().take(EXPIRED_PER_ENTRY).collect()
    }

    fn compaction(
        &mut self,
        Summary { status, crowded_revision, .. }: &Summary,
    ) -> Option<Revision> {
        let by_age = match status.limits.history_ms {
            0 => 0,
            ms => self.revisions.advance(self.now, status.revision, Duration::from_millis(ms)),
        };
        // Revision 1 has no history before it.
        Some(by_age.max(*crowded_revision)).filter(|to| *to > status.compacted_revision.max(1))
    }

    /// A member that applies nothing cannot tell an idle group from a lost one. A linearizable read
    /// can, also on a learner, which never forgets its leader.
    fn probe(&mut self, applied_index: Index) {
        let (member, watchers) = (&self.member, &self.member.applied.watchers);
        if applied_index != self.progress.0 {
            self.progress = (applied_index, self.now);
            watchers.set_outage(None);
        }
        let is_quiet = self.now >= self.progress.1 + member.election_timeout;
        if is_quiet && self.probing.is_idle() && watchers.take_demand() {
            self.progress.1 = self.now;
            self.probing.start(member, |member| async move {
                let deadline = Deadline::after(&member.scheduler, member.attempt_timeout());
                let outage = member.read_index(deadline).await.err().and_then(outage_of);
                let is_cut_off = member.applied.status().applied_index == applied_index;
                if !member.applied.ended.is_set() {
                    member.applied.watchers.set_outage(outage.filter(|_| is_cut_off));
                }
                Ok(())
            });
        }
    }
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
