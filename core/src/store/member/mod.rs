//! A store's member in the process that runs its node. It answers [`StoreRequest`]s, from this
//! process and from control connections alike. It makes one attempt for each: the client decides on
//! retries.

mod admission;
mod expiry;
mod machine;
mod maintenance;
mod metrics;
mod range_tree;
mod reads;
mod start;
mod watchers;

use std::future::Future;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures_channel::oneshot;

pub use self::machine::{StoreMachine, StoreSnapshot};
pub(super) use self::start::disk_of;
pub(crate) use self::start::{NewMember, delete_file};

use self::admission::{CallAdmission, Permit};
use self::expiry::LeaseDeadlines;
use self::machine::AppliedStore;
use super::command::{decode, encode, unexpected_answer};
use super::request::{
    Freshness, MemberIdentity, StoreAnswer, StoreRequest, WriteKind, handler_name,
};
use super::state::{StateSummary, StoreState};
use super::waiting::{Deadline, Latch, unless};
use super::{Command, LeaseId, LeaseInfo, Page, Query, Response, without_effect};
use crate::deliberate::{Bug, is_on};
use crate::os::lock::Mutex;
use crate::{
    Bytes, ClientRole, Code, Completion, Error, Group, GroupStatus, Index, Node, Outcome, Pending,
    Problem, Registration, Result, Scheduler,
};

/// An answer for another process is copied, often on the event loop. So the items of a range are
/// sent in parts of about this size.
const PART_BYTES: usize = 1 << 20;

pub(super) struct StoreMember {
    node: Node,
    group: Group,
    scheduler: Scheduler,
    timeout: Duration,
    election_timeout: Duration,
    proposal_bytes_max: u64,
    is_shared: bool,
    is_on_disk: bool,
    applied: Arc<AppliedStore>,
    admission: CallAdmission,
    lease_deadlines: Mutex<LeaseDeadlines>,
    /// The commit index that the member knew at its start.
    start_index: OnceLock<Index>,
    /// The state belongs to the group's formation, and is not in the middle of a replay of the log.
    /// Local reads and watches wait for this.
    replayed: Latch,
    /// In addition, a linearizable read has succeeded. All other requests wait for this.
    caught_up: Latch,
    /// The member knew no leader when its maintenance last looked.
    is_leaderless: AtomicBool,
    /// What the store refuses, as of the same time.
    problems: Arc<Mutex<Vec<Problem>>>,
    /// Those of a shared node outlive its state machine, so that other processes learn why it has
    /// failed.
    handlers: Mutex<Vec<Registration>>,
}

impl StoreMember {
    pub fn group(&self) -> &Group {
        &self.group
    }

    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Stops the group, and closes a node that runs nothing else.
    pub async fn stop(&self) -> Result<()> {
        let stopped = if self.is_shared { self.node.close() } else { self.group.stop() }.await;
        let handlers = std::mem::take(&mut *self.handlers.lock());
        drop(handlers);
        stopped
    }

    /// Answers within `timeout`, plus the wait that the request asks for.
    pub async fn serve(&self, request: &StoreRequest, timeout: Duration) -> Result<StoreAnswer> {
        match request {
            StoreRequest::Write { command, kind } => self.write(command, *kind, timeout).await,
            // Boxed, so that the future of a write stays small.
            _ => Box::pin(self.serve_in_parts(request, timeout, ClientRole::Admin, None)).await,
        }
    }

    /// Proposes a write that need not wait for anything. Returns false if it has not: then
    /// `on_completion` is never called.
    pub fn propose_at_once(
        &self,
        command: &[u8],
        timeout: Duration,
        on_completion: impl FnOnce(Result<Bytes>) + Send + 'static,
    ) -> bool {
        let admit = || self.admission.try_admit(command.len() as u64);
        let Some(permit) = (self.caught_up.is_set() && self.has_leader()).then(admit).flatten()
        else {
            return false;
        };
        let proposal = self.group.propose(command).timeout(timeout);
        let result_of = self.result_counter();
        let proposed = proposal.on_complete_quick(move |completion| {
            drop(permit);
            on_completion(completion.map(result_of));
        });
        proposed.is_ok()
    }

    async fn write(
        &self,
        command: &[u8],
        kind: WriteKind,
        timeout: Duration,
    ) -> Result<StoreAnswer> {
        let deadline = Deadline::after(&self.scheduler, timeout);
        // First, so that the writes which wait below are limited too.
        let permit = self.admit(command.len() as u64, kind, deadline).await?;
        if !self.caught_up.is_set() {
            Box::pin(self.catch_up(deadline)).await?;
        } else if !self.has_leader() && kind != WriteKind::Urgent {
            // If the time runs out here, the write has certainly had no effect.
            Box::pin(self.read_index(deadline)).await.map_err(without_effect)?;
        }
        self.propose_admitted(command, permit, deadline).await.map(StoreAnswer::Write)
    }

    async fn serve_in_parts(
        &self,
        request: &StoreRequest,
        timeout: Duration,
        role: ClientRole,
        part_bytes: Option<usize>,
    ) -> Result<StoreAnswer> {
        let deadline = Deadline::after(&self.scheduler, timeout);
        Ok(match request {
            StoreRequest::Write { command, kind } => self.write(command, *kind, timeout).await?,
            StoreRequest::Range(query) => {
                if query.local || is_on(Bug::ReadARangeWithoutAReadIndex) {
                    self.wait_replayed(deadline).await?;
                } else {
                    self.reach(Freshness::Linearizable, deadline).await?;
                }
                StoreAnswer::Range(match part_bytes {
                    Some(bytes) => self.part_of_range(query, bytes, role, deadline).await?,
                    None => reads::range(self, query, usize::MAX, deadline).await?,
                })
            }
            StoreRequest::Changes { range, from, wait } => {
                let end = Deadline::after(&self.scheduler, *wait);
                self.wait_replayed(deadline).await?;
                StoreAnswer::Changes(reads::changes(self, range, *from, role, end).await?)
            }
            StoreRequest::Status(freshness) => {
                self.reach(*freshness, deadline).await?;
                StoreAnswer::Status(self.applied.status())
            }
            StoreRequest::Lease(id) => {
                StoreAnswer::Lease(self.lease_info(*id, role, deadline).await?)
            }
            StoreRequest::Leases => {
                let ids = |state: &StoreState| state.leases.iter().map(|(id, _)| id).collect();
                StoreAnswer::Leases(self.inspect(role, deadline, ids).await?)
            }
            StoreRequest::Identify => {
                let status = self.node.status()?;
                let is_shared = self.is_shared;
                let cluster = status.cluster;
                let node_id = status.node_id;
                StoreAnswer::Identify(MemberIdentity { cluster, node_id, is_shared })
            }
            StoreRequest::History(seen) => {
                self.wait_replayed(deadline).await?;
                if self.applied.status().revision < *seen {
                    self.reach(Freshness::Linearizable, deadline).await?;
                }
                let StateSummary { formation, status, .. } = self.applied.summary();
                StoreAnswer::History { formation, revision: status.revision }
            }
            StoreRequest::Defragment => {
                // A compaction that the caller has just made may not be applied here yet.
                self.reach(Freshness::Linearizable, deadline).await?;
                let applied = self.applied.clone();
                let work = self.scheduler.spawn_blocking(move || applied.defragment());
                StoreAnswer::FileBytes(work.timeout(timeout).await?)
            }
            StoreRequest::FileBytes => {
                let applied = self.applied.clone();
                let work = self.scheduler.spawn_blocking(move || applied.file_bytes());
                StoreAnswer::FileBytes(work.timeout(timeout).await?)
            }
            StoreRequest::Health => StoreAnswer::Health(self.node.health()?),
            StoreRequest::Metrics => StoreAnswer::Metrics(self.node.metrics()?),
        })
    }

    /// For another process, which can ask for much more than this one can copy.
    async fn part_of_range(
        &self,
        query: &Query,
        bytes: usize,
        role: ClientRole,
        end: Deadline<'_>,
    ) -> Result<Page> {
        if let Some(page) = reads::short_range(self, query, end).await? {
            return Ok(page);
        }
        let _permit = self.begin_long_read(role, end).await?;
        reads::range(self, query, bytes, end).await
    }

    /// Waits for its turn, and leaves the event loop.
    async fn begin_long_read(&self, role: ClientRole, end: Deadline<'_>) -> Result<Permit> {
        let permit = self.permit_for_read(self.admission.admit_long_read(role), end).await?;
        self.scheduler.sleep(Duration::ZERO).await.map(|()| permit)
    }

    async fn permit_for_read(
        &self,
        admitted: impl Future<Output = Result<Permit>>,
        end: Deadline<'_>,
    ) -> Result<Permit> {
        let waited = "the read waited too long for earlier ones to complete";
        end.limit(pin!(admitted)).await?.ok_or_else(|| self.timed_out(Outcome::Rejected, waited))?
    }

    fn add_handlers(self: &Arc<StoreMember>) -> Result<Vec<Registration>> {
        let member = Arc::downgrade(self);
        let scheduler = self.scheduler.clone();
        let serve = move |request, role| {
            let scheduler = scheduler.clone();
            let work = StoreMember::serve_encoded(member.clone(), request, role);
            Ok(Pending::with_limits(move |limits| scheduler.spawn(limits.unless_ended(work))))
        };
        let applied = self.applied.clone();
        let group_id = self.group.group_id();
        let problems = self.problems.clone();
        Ok(vec![
            self.node.add_health_handler(move || problems.lock().clone())?,
            self.node.add_client_handler(&handler_name(group_id), serve)?,
            self.node.add_metrics_handler(move || metrics::of(group_id, applied.status()))?,
        ])
    }

    async fn serve_encoded(
        member: Weak<StoreMember>,
        encoded: Bytes,
        role: ClientRole,
    ) -> Result<Bytes> {
        let stopped = || Error::rejected(Code::Stopped, "the store is closed");
        let unknown = || Error::rejected(Code::NewerFormat, unexpected_answer().message);
        let member = member.upgrade().ok_or_else(stopped)?;
        let (request, timeout): (StoreRequest, Duration) = decode(&encoded).ok_or_else(unknown)?;
        // The limit on the memory of clients counts a request once.
        drop(encoded);
        request.check_role(role)?;
        let answer = match &request {
            // A reader adds nothing to the log, and so gives the other members no work.
            StoreRequest::Write { command, .. } if role == ClientRole::Read => {
                let deadline = Deadline::after(&member.scheduler, timeout);
                member.reach(Freshness::Linearizable, deadline).await?;
                let _permit = member.begin_long_read(role, deadline).await?;
                let result = reads::txn(&member, command.clone(), deadline).await?;
                Ok(StoreAnswer::Write(Response::encode(Ok(Response::Txn(result)))))
            }
            StoreRequest::Write { command, kind } => {
                let _write = member.group.admit_remote_write()?;
                member.write(command, *kind, timeout).await
            }
            _ => member.serve_in_parts(&request, timeout, role, Some(PART_BYTES)).await,
        };
        answer.map(|answer| encode(&answer))
    }

    async fn admit(
        &self,
        bytes: u64,
        kind: WriteKind,
        end: Deadline<'_>,
    ) -> Result<Option<Permit>> {
        if kind == WriteKind::Urgent {
            return Ok(None);
        }
        let permit = end.limit(pin!(self.admission.admit(bytes))).await?;
        let waited = "the write waited too long for earlier ones to complete";
        permit.ok_or_else(|| self.timed_out(Outcome::Rejected, waited))?.map(Some)
    }

    /// Proposes a command of the member itself. Returns the encoded response.
    async fn propose(&self, command: &Command, end: Deadline<'_>) -> Result<Bytes> {
        self.propose_admitted(&command.encode()?, None, end).await
    }

    async fn propose_admitted(
        &self,
        command: &[u8],
        permit: Option<Permit>,
        end: Deadline<'_>,
    ) -> Result<Bytes> {
        // A proposal that is refused drops its callback, and must not release the permit.
        let permit = permit.map(Arc::new);
        let completed = loop {
            let (sender, completed) = oneshot::channel();
            let permit = permit.clone();
            let proposal = self.group.propose(command).timeout(self.timeout.max(end.left()));
            let proposed = proposal.on_complete_quick(move |completion| {
                drop(permit);
                // The call may have timed out.
                let _ = sender.send(completion);
            });
            match proposed {
                // Other groups have reduced this one's share of the node's memory.
                Err(error) if error.code == Code::Busy && !end.has_passed() => {
                    self.group.wait_for_room(end.left()).await.map_err(without_effect)?;
                }
                proposed => break proposed.map(|()| completed)?,
            }
        };
        drop(permit);
        // The group repeats a proposal that was lost, and no other could overtake this one.
        match end.limit(completed).await {
            Ok(Some(Ok(completion))) => completion.map(self.result_counter()),
            Ok(_) => Err(self.timed_out(
                Outcome::Unknown,
                "the write has not completed in time, but may still be applied",
            )),
            Err(closed) => Err(Error::unknown(closed.code, closed.message)),
        }
    }

    async fn reach(&self, freshness: Freshness, deadline: Deadline<'_>) -> Result<()> {
        match freshness {
            Freshness::Replayed => self.wait_replayed(deadline).await,
            Freshness::BeforeWrite { bytes } if !self.caught_up.is_set() => {
                let bytes = bytes.min(self.proposal_bytes_max);
                let _permit = self.admit(bytes, WriteKind::Repeatable, deadline).await?;
                Box::pin(self.catch_up(deadline)).await
            }
            _ if !self.caught_up.is_set() => Box::pin(self.catch_up(deadline)).await,
            Freshness::CaughtUp | Freshness::BeforeWrite { .. } => Ok(()),
            Freshness::Linearizable => {
                let permit = self.permit_for_read(self.admission.admit_read(), deadline).await?;
                // The group counts the read until it completes, even if its request is cancelled.
                let release = move |read: Result<_>| {
                    drop(permit);
                    read.map(drop)
                };
                self.group.read_index().timeout(deadline.left()).map(release).await
            }
        }
    }

    /// Unlike a plain read, it also waits for a node that was removed and joins again.
    async fn read_index(&self, deadline: Deadline<'_>) -> Result<()> {
        self.group.wait_ready(deadline.left()).await
    }

    /// A linearizable read, after which the store serves under the group's formation.
    async fn catch_up(&self, deadline: Deadline<'_>) -> Result<()> {
        self.read_index(deadline).await?;
        let mut group = self.group.status()?;
        // The status may be published after the read has completed.
        while group.formation.is_nil() || group.applied_index == 0 {
            self.scheduler.sleep(Duration::from_millis(1)).await?;
            self.read_index(deadline).await?;
            group = self.group.status()?;
        }
        if self.applied.summary().formation != group.formation.0 {
            let form = Command::Form {
                formation: group.formation.0,
                has_predecessor: group.has_predecessor,
                unix_time_us: self.scheduler.unix_time().as_micros().try_into().unwrap_or(u64::MAX),
            };
            let result = self.propose(&form, deadline).await;
            // The request that waits for this has had no effect.
            Response::decode(&result.map_err(without_effect)?)?;
            if group.has_predecessor {
                tracing::warn!(
                    group = group.group_id,
                    lock_ttl_ms_max = self.applied.status().limits.lock_ttl_ms_max,
                    "the store was restored, recovered or started empty: its leases have ended, \
                     and it grants no lock until the longest TTL of a lock has passed"
                );
            }
        }
        self.caught_up.set();
        self.replayed.set();
        Ok(())
    }

    /// A member that restarts without a quorum can still serve local reads.
    async fn wait_replayed(&self, deadline: Deadline<'_>) -> Result<()> {
        if self.replayed.is_set() {
            return Ok(());
        }
        unless(self.replayed.wait(), self.catch_up(deadline)).await.unwrap_or(Ok(()))
    }

    /// Notes whether the group has a leader, and whether the member has replayed its log.
    fn observe(&self, group: &GroupStatus) {
        self.is_leaderless.store(group.leader.is_none(), Ordering::Relaxed);
        if !self.replayed.is_set() && !group.formation.is_nil() && group.commit_index > 0 {
            let start_index = *self.start_index.get_or_init(|| group.commit_index);
            if group.applied_index >= start_index
                && self.applied.summary().formation == group.formation.0
            {
                self.replayed.set();
            }
        }
    }

    fn note_problems(&self, summary: &StateSummary) {
        let now = self.scheduler.unix_time().as_secs();
        let mut known = self.problems.lock();
        let dated = |(kind, detail)| {
            let since = known.iter().find(|it| it.kind == kind).map_or(now, |it| it.since_seconds);
            Problem::new(kind, self.group.group_id(), detail, since)
        };
        *known = summary.problems().map(dated).collect();
    }

    /// A linearizable read that may take milliseconds.
    async fn inspect<T: Send + 'static>(
        &self,
        role: ClientRole,
        end: Deadline<'_>,
        read: impl FnOnce(&StoreState) -> T + Send + 'static,
    ) -> Result<T> {
        self.reach(Freshness::Linearizable, end).await?;
        let _permit = self.begin_long_read(role, end).await?;
        reads::read(self, &self.applied.state(), end, |state| Ok(read(state))).await
    }

    async fn lease_info(
        &self,
        id: LeaseId,
        role: ClientRole,
        end: Deadline<'_>,
    ) -> Result<Option<LeaseInfo>> {
        let read = move |state: &StoreState| {
            state.leases.get(id).map(|grant| (grant, state.keyspace.keys_of(id).collect()))
        };
        Ok(self.inspect(role, end, read).await?.map(|(grant, keys)| LeaseInfo {
            id,
            ttl: Duration::from_millis(grant.ttl_ms),
            remaining: self.lease_deadlines.lock().remaining(id, grant),
            keys,
        }))
    }

    /// Returns what takes the result of a proposal, and counts a refusal by the quota.
    fn result_counter(&self) -> impl FnOnce(Completion) -> Bytes + Send + 'static {
        let count_failure = self.group.failure_counter();
        move |Completion { result, .. }| {
            if let Some(code @ Code::QuotaExceeded) = Response::refusal_code(&result) {
                count_failure(code);
            }
            result
        }
    }

    fn has_leader(&self) -> bool {
        !self.is_leaderless.load(Ordering::Relaxed)
    }

    fn deadline(&self) -> Deadline<'_> {
        Deadline::after(&self.scheduler, self.timeout)
    }

    fn timed_out(&self, outcome: Outcome, what: &str) -> Error {
        let mut problems = self.node.health().map(|health| health.problems).unwrap_or_default();
        problems.retain(|it| it.group_id.is_none_or(|id| id == self.group.group_id()));
        let causes: Vec<&str> = problems.iter().map(|problem| &*problem.message).collect();
        let colon = if causes.is_empty() { "" } else { ": " };
        let message = format!("{what}{colon}{}", causes.join("; "));
        let mut error = Error::rejected(Code::Timeout, message);
        error.outcome = outcome;
        error.problem = problems.into_iter().next().map(Box::new);
        error
    }
}
