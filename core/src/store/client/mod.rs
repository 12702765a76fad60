//! A store as one process sees it. Its requests go to the member, which runs in this process or in
//! another, and are repeated where that is safe. An attempt is repeated only when it has failed,
//! never because it is slow.

mod direct;
mod errors;
mod remote;
mod renewals;
mod route;
mod site;

use std::future::Future;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use futures_channel::oneshot;

pub(super) use self::direct::Extract;
pub(super) use self::errors::closed;
pub(super) use self::remote::Remote;
pub(super) use self::renewals::renewal_timed_out;
pub(super) use self::site::SharedDirectory;

use self::errors::history_ended;
use self::renewals::Renewals;
use self::route::{Backend, StoreRoute};
use super::command::encoded_bytes;
use super::member::StoreMember;
use super::request::{Freshness, StoreAnswer, StoreRequest, WriteKind, content};
use super::waiting::{Deadline, Latch, detach, unless};
use super::{Changes, Command, Cursor, EventPage, KeyRange, Page, Query, Response, Revision};
use super::{StoreStatus, Txn, TxnResult};
use crate::os::lock::Mutex;
use crate::{Attempts, Code, Error, Group, Node, Result, RetryScope, Scheduler};

/// A long wait for changes is renewed this often, so that a member that hangs is noticed.
const WAIT_MAX: Duration = Duration::from_secs(15);
/// The pause of a watch that has found no member within its timeout.
const WATCH_PAUSE: Duration = Duration::from_millis(100);
/// How long a close waits for the locks that are being released.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// It stays with the first history of the store that it reaches. So each call has a client of its
/// own, which its lease, lock or watch keeps: see [`StoreClient::for_call`].
pub(super) struct StoreClient {
    shared: Arc<SharedClient>,
    /// The number of that history.
    history: OnceLock<u64>,
}

impl Deref for StoreClient {
    type Target = SharedClient;

    fn deref(&self) -> &SharedClient {
        &self.shared
    }
}

/// What all calls of a store share.
pub(super) struct SharedClient {
    pub scheduler: Scheduler,
    /// The default for a call, including its retries.
    pub timeout: Duration,
    /// Once it is set, calls are refused, waits end, and leases are lost.
    pub closing: Latch,
    /// The node that this process has opened for the store.
    pub own_node: OnceLock<Node>,
    route: StoreRoute,
    /// Whether it goes to another member when its own fails.
    fails_over: bool,
    renewals: Renewals,
    /// The highest of any status so far.
    applied_index: AtomicU64,
    unfinished: Weak<Unfinished>,
    closed: Latch,
    close_error: Mutex<Option<Error>>,
}

/// A close waits briefly for all of these to be dropped.
pub(super) struct Unfinished(#[allow(dead_code)] oneshot::Sender<()>);

/// Closes a client, when that is asked for.
struct Closer {
    client: Arc<StoreClient>,
    unfinished: Arc<Unfinished>,
    finished: oneshot::Receiver<()>,
}

impl StoreClient {
    /// A client of a member in this process. Closing it stops the member.
    pub fn of_member(
        scheduler: Scheduler,
        timeout: Duration,
        member: Arc<StoreMember>,
    ) -> Arc<StoreClient> {
        let (client, closer) = StoreClient::new(scheduler, timeout, false);
        client.route.set(Backend::Local(member.clone()));
        let closing = client.clone();
        detach(&client.scheduler, async move {
            closer.wait().await;
            closing.finish_close(member.stop().await);
        });
        client
    }

    fn new(
        scheduler: Scheduler,
        timeout: Duration,
        fails_over: bool,
    ) -> (Arc<StoreClient>, Closer) {
        let (sender, finished) = oneshot::channel();
        let unfinished = Arc::new(Unfinished(sender));
        let shared = Arc::new(SharedClient {
            scheduler,
            timeout,
            closing: Latch::default(),
            own_node: OnceLock::new(),
            route: StoreRoute::default(),
            fails_over,
            renewals: Renewals::default(),
            applied_index: AtomicU64::new(0),
            unfinished: Arc::downgrade(&unfinished),
            closed: Latch::default(),
            close_error: Mutex::default(),
        });
        let client = Arc::new(StoreClient { shared, history: OnceLock::new() });
        (client.clone(), Closer { client, unfinished, finished })
    }

    /// A client of the same store that has reached no history yet.
    pub fn for_call(&self) -> Arc<StoreClient> {
        Arc::new(StoreClient { shared: self.shared.clone(), history: OnceLock::new() })
    }

    /// The same, for the history that the store follows now.
    pub fn for_current_history(&self) -> Arc<StoreClient> {
        // In a forked child, a thread that is gone may have held a lock.
        let number = if self.scheduler.is_forked() { 0 } else { self.route.history() };
        Arc::new(StoreClient { shared: self.shared.clone(), history: number.into() })
    }

    /// Whether the store has left this client's history.
    pub fn has_history_ended(&self) -> bool {
        self.history.get().is_some_and(|own| *own < self.route.history())
    }

    async fn send(&self, request: &StoreRequest, deadline: Deadline<'_>) -> Result<StoreAnswer> {
        self.route.send(&self.scheduler, &self.history, request, deadline).await
    }

    pub async fn close(self: Arc<StoreClient>) -> Result<()> {
        self.closing.set();
        self.closed.wait().await;
        if let Some(node) = self.own_node.get() {
            // It fails again for as long as one of its callbacks hangs.
            return node.close().await;
        }
        self.close_error.lock().take().map_or(Ok(()), Err)
    }

    fn finish_close(&self, result: Result<()>) {
        self.route.close();
        *self.close_error.lock() = result.err();
        self.closed.set();
    }

    pub fn unfinished(&self) -> Option<Arc<Unfinished>> {
        self.unfinished.upgrade()
    }

    /// `None` unless the member runs in this process.
    pub fn group(&self) -> Option<Group> {
        self.route.member().map(|member| member.group().clone())
    }

    pub fn deadline(&self) -> Deadline<'_> {
        self.within(None)
    }

    /// The deadline of a call that begins now, and may have a timeout of its own.
    pub fn within(&self, timeout: Option<Duration>) -> Deadline<'_> {
        Deadline::after(&self.scheduler, timeout.unwrap_or(self.timeout))
    }

    /// For a transaction that has an idempotency key, or is read-only.
    pub async fn repeatable_txn(&self, txn: Txn, deadline: Deadline<'_>) -> Result<TxnResult> {
        let mut applied_index = 0;
        if txn.idempotency_key.is_some() {
            txn.check()?;
            let freshness = Freshness::BeforeWrite { bytes: encoded_bytes(&txn) as u64 };
            let status = Box::pin(self.status(freshness, deadline)).await?;
            applied_index = status.applied_index;
        }
        let command = Command::Txn { txn, applied_index };
        content!(self.write(command, WriteKind::Repeatable, deadline).await, Response::Txn)
    }

    pub async fn range(&self, query: Query, deadline: Deadline<'_>) -> Result<Page> {
        query.range.check()?;
        let request = StoreRequest::Range(query.clone());
        loop {
            let mut page = content!(self.call(&request, deadline).await, StoreAnswer::Range)?;
            match self.read_rest(&query, &mut page, deadline).await {
                // The caller has named no revision, so a later one will do.
                Err(error) if error.code == Code::Compacted && query.revision == 0 => {}
                read => return read.map(|()| page),
            }
            if deadline.has_passed() {
                let message = "the range was compacted each time it was read: read it in pages";
                return Err(Error::rejected(Code::Timeout, message));
            }
        }
    }

    /// Completes a page that has only the first part of its items.
    async fn read_rest(
        &self,
        query: &Query,
        page: &mut Page,
        deadline: Deadline<'_>,
    ) -> Result<()> {
        while let Some(rest) = query.after(page) {
            let part = content!(
                self.call(&StoreRequest::Range(rest), deadline).await,
                StoreAnswer::Range
            )?;
            page.items.extend(part.items);
            page.count = page.count.max(page.items.len() as u64);
            page.more = part.more;
        }
        Ok(())
    }

    /// Joins parts, until they end with a whole revision.
    pub async fn changes(
        &self,
        range: &KeyRange,
        after: Revision,
        wait: Duration,
    ) -> Result<Changes> {
        let end = Deadline::after(&self.scheduler, wait);
        let mut events = Vec::new();
        let mut cursor = Cursor::after(after);
        loop {
            let part = self.next_part(range, cursor, end.left()).await?;
            events.extend(part.events);
            let is_stalled = std::mem::replace(&mut cursor, part.next) == part.next;
            if is_stalled || !cursor.is_within_revision() {
                // A process that has taken over may not have applied the last revision yet.
                events.retain(|event| event.item.mod_revision <= cursor.revision);
                return Ok(Changes { events, revision: cursor.revision });
            }
        }
    }

    /// The part ends at `from` only if `wait` has passed.
    pub async fn next_part(
        &self,
        range: &KeyRange,
        from: Cursor,
        wait: Duration,
    ) -> Result<EventPage> {
        range.check()?;
        let end = Deadline::after(&self.scheduler, wait);
        loop {
            let wait = end.left().min(WAIT_MAX);
            let request = |wait| StoreRequest::Changes { range: range.clone(), from, wait };
            // A member reports progress when a wait ends. If it goes away first, its successor is
            // asked for that at once, or frequent restarts would leave the cursor to be compacted.
            let deadline = self.deadline();
            let answer = match self.send(&request(wait), deadline).await {
                Err(error) => {
                    // A wait whose answer was lost does not count toward the timeout.
                    let is_lost = matches!(error.code, Code::Unreachable | Code::Busy)
                        || self.fails_over && self.scope().covers(&error);
                    let end = if is_lost { self.deadline() } else { deadline };
                    self.repeat(&request(Duration::ZERO), Some(error), end, Ok).await
                }
                answer => answer,
            };
            if self.has_history_ended() {
                return Err(history_ended(Code::Compacted));
            }
            let part = match answer {
                // It has missed nothing, and has already been looking for another member.
                Err(error)
                    if self.fails_over && self.scope().covers(&error) && !end.has_passed() =>
                {
                    tracing::warn!(%error, "a watch waits for a member of its store");
                    self.scheduler.sleep(WATCH_PAUSE).await?;
                    continue;
                }
                answer => content!(answer, StoreAnswer::Changes)?,
            };
            if part.next > from || end.has_passed() {
                return Ok(part);
            }
        }
    }

    /// It is never older than an earlier one. A process that has just taken over has applied
    /// nothing, and would show an empty store with the default limits.
    pub async fn status(&self, freshness: Freshness, end: Deadline<'_>) -> Result<StoreStatus> {
        let seen = self.applied_index.load(Ordering::Relaxed);
        let mut status =
            content!(self.call(&StoreRequest::Status(freshness), end).await, StoreAnswer::Status)?;
        if status.applied_index < seen {
            // Another member may lag although it has once caught up.
            let fresh = if self.fails_over { Freshness::Linearizable } else { Freshness::CaughtUp };
            let again = self.call(&StoreRequest::Status(fresh), end).await;
            status = content!(again, StoreAnswer::Status)?;
        }
        self.applied_index.fetch_max(status.applied_index, Ordering::Relaxed);
        Ok(status)
    }

    pub async fn write(
        &self,
        command: Command,
        kind: WriteKind,
        end: Deadline<'_>,
    ) -> Result<Response> {
        let request = StoreRequest::Write { command: command.encode()?, kind };
        drop(command);
        self.repeat(&request, None, end, decode_write).await
    }

    pub async fn call(
        &self,
        request: &StoreRequest,
        deadline: Deadline<'_>,
    ) -> Result<StoreAnswer> {
        self.repeat(request, None, deadline, Ok).await
    }

    /// `failure` is that of an attempt which has already been made.
    async fn repeat<T>(
        &self,
        request: &StoreRequest,
        mut failure: Option<Error>,
        deadline: Deadline<'_>,
        decode: impl Fn(StoreAnswer) -> Result<T>,
    ) -> Result<T> {
        let router = self.route.router().filter(|_router| self.fails_over);
        let _permit = router.as_ref().map(|it| it.admit(request.size_bytes())).transpose()?;
        let now = self.scheduler.now();
        let mut attempts = Attempts::new(request.kind(), self.scope(), now, deadline.left());
        loop {
            let answer = match failure.take() {
                Some(error) => Err(error),
                None => self.send(request, deadline).await,
            };
            match answer {
                Ok(answer) => return decode(answer).map_err(|refusal| attempts.fail(refusal)),
                Err(error) if self.is_cut_off(request, &error) => return Err(error),
                Err(error) => attempts.retry(&self.scheduler, error).await?,
            }
        }
    }

    /// A watcher is told that its member is cut off, so that it can move to another.
    fn is_cut_off(&self, request: &StoreRequest, error: &Error) -> bool {
        let is_watch = matches!(request, StoreRequest::Changes { .. });
        is_watch && error.code == Code::NoLeader && !self.fails_over
    }

    fn scope(&self) -> RetryScope {
        if self.fails_over { RetryScope::Failovers } else { RetryScope::Elections }
    }
}

impl Closer {
    /// Completes when the member may be stopped.
    async fn wait(self) {
        let Closer { client, unfinished, finished } = self;
        client.closing.wait().await;
        drop(unfinished);
        // Without a release, a lock expires.
        let _ = Deadline::after(&client.scheduler, RELEASE_TIMEOUT).limit(finished).await;
    }
}

fn decode_write(answer: StoreAnswer) -> Result<Response> {
    Response::decode(&content!(Ok::<_, Error>(answer), StoreAnswer::Write)?)
}

/// Ends `work` when the client begins to close.
pub(super) fn while_open<'a, T: 'a>(
    client: &'a StoreClient,
    work: impl Future<Output = Result<T>> + 'a,
) -> impl Future<Output = Result<T>> + 'a {
    let interruptible = unless(client.closing.wait(), work);
    async { interruptible.await.unwrap_or_else(|()| Err(closed())) }
}
