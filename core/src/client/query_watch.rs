//! Follows the answer to a query.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;

use super::attempts::{Attempts, CallKind, RetryScope};
use crate::runtime::WatchCalls;
use crate::task::canceller::Canceller;
use crate::task::pending::{InFlight, Pending};
use crate::task::scheduler::{Scheduler, start};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::query::{QueryAnswer, QueryPosition};

/// The answers to a query: the current one, and then each whose bytes differ from the last. A slow
/// reader skips answers, but always gets the newest. It is a blocking [`Iterator`] and a
/// [`Stream`](futures_core::Stream).
///
/// The watches of one group or client that have equal queries share them: one runs for all.
///
/// It waits through failovers, restarts and restores without a limit, and so for a group that has
/// been deleted. Any other error is its last item: for example `QueryFailed`, `Stopped` or
/// `Closed`.
pub struct QueryWatch {
    source: QuerySource,
    last: Option<QueryAnswer>,
    next: Option<InFlight<QueryAnswer>>,
    /// That of all its calls.
    canceller: Canceller,
    has_ended: bool,
}

/// A group or a client. Its calls have no timeout, whose end would wake an idle group.
pub(crate) trait Watched: Send + Sync {
    fn wait(&self, group_id: GroupId, after: QueryPosition, bytes: usize) -> WatchStep<()>;
    fn query(&self, group_id: GroupId, data: Bytes) -> WatchStep<QueryAnswer>;
    fn shared(&self) -> WatchCalls;
}

/// It does nothing until it is polled.
pub(crate) type WatchStep<T> = Pin<Box<dyn Future<Output = Result<T>> + Send>>;

#[derive(Clone)]
struct QuerySource {
    scheduler: Scheduler,
    scope: RetryScope,
    watched: Arc<dyn Watched>,
    group_id: GroupId,
    data: Bytes,
}

impl QueryWatch {
    pub(crate) fn new(
        scheduler: Scheduler,
        scope: RetryScope,
        watched: Arc<dyn Watched>,
        group_id: GroupId,
        data: &[u8],
    ) -> QueryWatch {
        let data = Bytes::copy_from_slice(data);
        QueryWatch {
            source: QuerySource { scheduler, scope, watched, group_id, data },
            last: None,
            next: None,
            canceller: Canceller::new(),
            has_ended: false,
        }
    }

    /// Ends the watch from another thread or task, also while it waits.
    pub fn canceller(&self) -> Canceller {
        self.canceller.clone()
    }

    /// Like `next`, but returns `None` also if there is no answer within `timeout`.
    pub fn next_timeout(&mut self, timeout: Duration) -> Option<Result<QueryAnswer>> {
        let answer = match self.next_call()? {
            Ok(call) => call.wait_timeout(timeout)?,
            Err(error) => Err(error),
        };
        self.receive(answer)
    }

    internal! {
        /// For bindings, which wait for its answers.
        fn scheduler(&self) -> Scheduler {
            self.source.scheduler.clone()
        }
    }

    /// `None` once the watch has ended.
    fn next_call(&mut self) -> Option<Result<&mut InFlight<QueryAnswer>>> {
        if self.has_ended {
            return None;
        }
        let call = self.source.scheduler.0.check_process().and_then(|()| match self.next.take() {
            Some(call) => Ok(call),
            None => self.submit(),
        });
        Some(call.map(|call| self.next.insert(call)))
    }

    fn submit(&self) -> Result<InFlight<QueryAnswer>> {
        let next = self.source.clone().next_answer(self.last.clone());
        let scheduler = &self.source.scheduler;
        let call = Pending::with_limits(|limits| scheduler.spawn(limits.unless_ended(next)));
        call.cancelled_by(self.canceller.clone()).submit()
    }

    fn receive(&mut self, answer: Result<QueryAnswer>) -> Option<Result<QueryAnswer>> {
        self.next = None;
        self.has_ended = answer.is_err();
        self.last = answer.as_ref().ok().cloned();
        let is_cancelled = answer.as_ref().is_err_and(|error| error.code == Code::Cancelled);
        (!is_cancelled).then_some(answer)
    }
}

impl QuerySource {
    async fn next_answer(self, last: Option<QueryAnswer>) -> Result<QueryAnswer> {
        let QuerySource { scheduler, scope, .. } = &self;
        let mut attempts = Attempts::new(CallKind::Query, *scope, scheduler.now(), Duration::MAX);
        let mut after = last.as_ref().map(QueryPosition::from);
        loop {
            let error = match self.query(after.take()).await {
                Ok(answer) if last.as_ref().is_some_and(|it| it.result == answer.result) => {
                    after = Some(QueryPosition::from(&answer));
                    continue;
                }
                Ok(answer) => return Ok(answer),
                // A group that has answered before is missing for a while when it is restored.
                Err(error) if error.code == Code::GroupNotFound && last.is_some() => {
                    Error { code: Code::Unreachable, ..error }
                }
                Err(error) => error,
            };
            // The next query does not wait: the group may return from older directories.
            attempts.retry(scheduler, error).await?;
        }
    }

    /// A query that had begun already might have read an older state than the last answer has.
    async fn query(&self, after: Option<QueryPosition>) -> Result<QueryAnswer> {
        let QuerySource { watched, group_id, data, .. } = self;
        let WatchCalls { waits, queries } = watched.shared();
        if let Some(after) = after {
            let key = (*group_id, after.formation, after.index, data.clone());
            waits.join(key, start, || watched.wait(*group_id, after, data.len())).await.0?;
        }
        let query = || watched.query(*group_id, data.clone());
        queries.join_fresh((*group_id, data.clone()), start, query).await
    }
}

impl Drop for QueryWatch {
    fn drop(&mut self) {
        self.canceller.cancel();
    }
}

impl Iterator for QueryWatch {
    type Item = Result<QueryAnswer>;

    fn next(&mut self) -> Option<Result<QueryAnswer>> {
        self.next_timeout(Duration::MAX)
    }
}

impl futures_core::Stream for QueryWatch {
    type Item = Result<QueryAnswer>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let answer = match self.next_call() {
            Some(Ok(call)) => ready!(Pin::new(call).poll(context)),
            Some(Err(error)) => Err(error),
            None => return Poll::Ready(None),
        };
        Poll::Ready(self.receive(answer))
    }
}

impl fmt::Debug for QueryWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("QueryWatch").field("last", &self.last).finish_non_exhaustive()
    }
}
