//! Follows the answer to a query.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;

use super::canceller::Canceller;
use super::client::{Client, may_pass};
use super::group::Group;
use super::pending::{InFlight, Pending};
use super::scheduler::Scheduler;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::query::{QueryAnswer, QueryPosition};

const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The answers to a query: the current one, and then each whose bytes differ from the last. A slow
/// reader skips answers, but always gets the newest. It is a blocking [`Iterator`] and a
/// [`Stream`](futures_core::Stream).
///
/// It waits through failovers, restarts and restores without a limit, and so for a group that has
/// been deleted. Any other error is its last item: for example `QueryFailed`, `Stopped` or
/// `Closed`.
pub struct QueryWatch {
    source: QuerySource,
    scheduler: Scheduler,
    data: Bytes,
    last: Option<QueryAnswer>,
    next: Option<InFlight<QueryAnswer>>,
    /// That of all its calls.
    canceller: Canceller,
    has_ended: bool,
}

#[derive(Clone)]
pub(super) enum QuerySource {
    Group(Group),
    Client(Client, GroupId),
}

impl QueryWatch {
    pub(super) fn new(source: QuerySource, data: &[u8]) -> QueryWatch {
        let scheduler = match &source {
            QuerySource::Group(group) => group.scheduler(),
            QuerySource::Client(client, _) => client.state().router.scheduler().clone(),
        };
        QueryWatch {
            source,
            scheduler,
            data: Bytes::copy_from_slice(data),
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
            self.scheduler.clone()
        }
    }

    /// `None` once the watch has ended.
    fn next_call(&mut self) -> Option<Result<&mut InFlight<QueryAnswer>>> {
        if self.has_ended {
            return None;
        }
        let call = self.scheduler.0.check_process().and_then(|()| match self.next.take() {
            Some(call) => Ok(call),
            None => self.submit(),
        });
        Some(call.map(|call| self.next.insert(call)))
    }

    fn submit(&self) -> Result<InFlight<QueryAnswer>> {
        let next = self.source.clone().next_answer(self.data.clone(), self.last.clone());
        let call = Pending::with_limits(|limits| self.scheduler.spawn(limits.unless_ended(next)));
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
    async fn next_answer(self, data: Bytes, last: Option<QueryAnswer>) -> Result<QueryAnswer> {
        let mut after = last.as_ref().map(QueryPosition::from);
        loop {
            match self.query(data.clone(), after).await {
                Ok(answer) if last.as_ref().is_some_and(|it| it.result == answer.result) => {
                    after = Some(QueryPosition::from(&answer));
                }
                Ok(answer) => return Ok(answer),
                Err(error) => {
                    self.pause_after(error, last.is_some()).await?;
                    // The group may return from older directories, with the same formation.
                    after = None;
                }
            }
        }
    }

    /// It has no timeout, since the end of a wait would wake an idle group.
    async fn query(&self, data: Bytes, after: Option<QueryPosition>) -> Result<QueryAnswer> {
        match self {
            QuerySource::Group(group) => group.run_query(data, after, Duration::MAX).await,
            QuerySource::Client(client, group_id) => {
                client.state().query(*group_id, data, after, Duration::MAX).await
            }
        }
    }

    /// Returns an error that ends the watch. A group that has answered before is missing for a
    /// while when it is restored.
    async fn pause_after(&self, error: Error, has_answered: bool) -> Result<()> {
        match self {
            QuerySource::Group(group) if error.retriable() => {
                group.scheduler().sleep(RETRY_PAUSE).await
            }
            QuerySource::Client(client, _)
                if may_pass(&error) || has_answered && error.code == Code::GroupNotFound =>
            {
                client.state().router.sleep(RETRY_PAUSE).await
            }
            _ => Err(error),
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
