//! Follows the answer to a query.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;

use super::attempts::{Attempts, CallKind, RetryScope};
use crate::runtime::SharedWaits;
use crate::task::canceller::Canceller;
use crate::task::pending::{InFlight, Pending};
use crate::task::scheduler::{Scheduler, start};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::query::{QueryAnswer, QueryPosition, WatchKey};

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

type Query = Pin<Box<dyn Future<Output = Result<QueryAnswer>> + Send>>;

#[derive(Clone)]
struct QuerySource {
    scheduler: Scheduler,
    scope: RetryScope,
    query: Arc<dyn Fn(Option<QueryPosition>) -> Query + Send + Sync>,
}

impl QueryWatch {
    /// `query` has no timeout, since the end of a wait would wake an idle group.
    pub(crate) fn new<F: Future<Output = Result<QueryAnswer>> + Send + 'static>(
        scheduler: Scheduler,
        scope: RetryScope,
        waits: Arc<SharedWaits<WatchKey, QueryAnswer>>,
        (group_id, data): (GroupId, Bytes),
        query: impl Fn(Bytes, Option<QueryPosition>) -> F + Clone + Send + Sync + 'static,
    ) -> QueryWatch {
        let query = Arc::new(move |after: Option<QueryPosition>| -> Query {
            // The first answer is linearizable, so its query must begin after the watch.
            let Some(position) = after else { return Box::pin(query(data.clone(), None)) };
            let key = (group_id, position.formation, position.index, data.clone());
            let waits = waits.clone();
            let query = query.clone();
            Box::pin(
                async move { waits.join(key.clone(), start, move || query(key.3, after)).await },
            )
        });
        QueryWatch {
            source: QuerySource { scheduler, scope, query },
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
        let QuerySource { scheduler, scope, query } = self;
        let mut attempts = Attempts::new(CallKind::Query, scope, scheduler.now(), Duration::MAX);
        let mut after = last.as_ref().map(QueryPosition::from);
        loop {
            let error = match query(after.take()).await {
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
            attempts.retry(&scheduler, error).await?;
        }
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
