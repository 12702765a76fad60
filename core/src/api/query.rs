//! Queries to the state machine of a group on this node.
//!
//! A query with `after` is two steps: a wait, and then a query like any other. A client makes the
//! same two steps, as two requests.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_channel::oneshot;

use super::group::Group;
use crate::client::{QueryWatch, RetryScope, WatchStep, Watched, shortly_before};
use crate::runtime::{PendingQuery, WatchCalls};
use crate::task::first;
use crate::task::pending::Pending;
use crate::task::scheduler::FOREVER;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;
use crate::types::query::{QueryAnswer, QueryPosition};

impl Group {
    /// A linearizable read: returns the answer of the state machine's
    /// [`query`](crate::StateMachine::query) on this node.
    ///
    /// **Errors**: those of [`Group::read_index`]; `QueryFailed`; `TooLarge` beyond
    /// `proposal_bytes_max`; `Busy` during a restore.
    pub fn query(&self, data: impl AsRef<[u8]>) -> Pending<'static, QueryAnswer> {
        self.submit_query(Bytes::copy_from_slice(data.as_ref()), None)
    }

    /// Like [`Group::query`], but first waits until `apply` has had an entry after an earlier
    /// answer, as a blocking query of Consul does.
    ///
    /// The wait also ends if the group has another formation, if this member loses its leader, and
    /// shortly before the timeout. The call then returns the current answer, which may be the same.
    /// Without a leader, it fails after `proposal_timeout_ms` at the latest.
    ///
    /// **Errors**: also `Busy` if the waiting queries have a quarter of `pending_count_max` or of
    /// `pending_bytes_max`.
    pub fn query_after(
        &self,
        data: impl AsRef<[u8]>,
        after: impl Into<QueryPosition>,
    ) -> Pending<'static, QueryAnswer> {
        self.submit_query(Bytes::copy_from_slice(data.as_ref()), Some(after.into()))
    }

    /// The answers to a query: the current one, and then each that differs from the last.
    pub fn watch(&self, data: impl AsRef<[u8]>) -> QueryWatch {
        let watched = Arc::new(self.clone());
        QueryWatch::new(
            self.scheduler(),
            RetryScope::Shortages,
            watched,
            self.group_id(),
            data.as_ref(),
        )
    }

    fn submit_query(
        &self,
        data: Bytes,
        after: Option<QueryPosition>,
    ) -> Pending<'static, QueryAnswer> {
        let group = self.clone();
        let call = Pending::with_limits(move |limits| {
            let scheduler = group.scheduler();
            let timeout = limits.timeout().unwrap_or_else(|| group.default_timeout());
            let query = async move { group.run_query(data, after, timeout).await };
            scheduler.spawn(limits.unless_ended(query))
        });
        call.without_effect()
    }

    async fn run_query(
        &self,
        data: Bytes,
        after: Option<QueryPosition>,
        timeout: Duration,
    ) -> Result<QueryAnswer> {
        self.check_payload("query", &data)?;
        self.check_in_service()?;
        self.timers().start()?;
        let scheduler = self.scheduler();
        let end = scheduler.now() + timeout.min(FOREVER);
        let left = || end.saturating_duration_since(scheduler.now());
        let mut read_timeout = left();
        if let Some(after) = after {
            self.wait_for_change(after, data.len(), shortly_before(left())).await?;
            // A member that is cut off must not keep its caller for the rest of a long timeout.
            read_timeout = left().min(self.default_timeout());
        }
        let answer = self.begin_query(data, read_timeout).await?;
        let expiry = async {
            scheduler.sleep(left()).await?;
            let message = format!("`query` of group {} has not answered in time", self.group_id());
            Err(Error::rejected(Code::Timeout, message))
        };
        first(answer, expiry).await
    }

    /// The query of a client. That keeps the time itself, and repeats a read that has timed out.
    pub(super) async fn serve_query(self, data: Bytes, timeout: Duration) -> Result<QueryAnswer> {
        self.check_payload("query", &data)?;
        self.begin_query(data, timeout.min(self.default_timeout())).await?.await
    }

    /// Waits for at most `length`. `bytes` is the size of the query that is kept meanwhile.
    pub(super) async fn wait_for_change(
        &self,
        after: QueryPosition,
        bytes: usize,
        length: Duration,
    ) -> Result<()> {
        self.check_in_service()?;
        self.timers().start()?;
        first(self.handle().wait_for_change(after, bytes), self.scheduler().sleep(length)).await
    }

    /// Completes when the read has, and the query is queued for the state machine.
    async fn begin_query(
        &self,
        data: Bytes,
        read_timeout: Duration,
    ) -> Result<impl Future<Output = Result<QueryAnswer>> + '_> {
        self.check_in_service()?;
        let (sender, answer) = oneshot::channel();
        self.read_for(PendingQuery::new(self.handle(), data, sender)?, read_timeout).await?;
        Ok(async {
            let Ok(answer) = answer.await else {
                self.check_in_service()?;
                let message = "the state machine has stopped, or is being restored";
                return Err(Error::rejected(Code::Busy, message));
            };
            answer.map_err(|error| {
                let message = format!("query of group {} failed: {error}", self.group_id());
                Error::rejected(Code::QueryFailed, message)
            })
        })
    }

    fn default_timeout(&self) -> Duration {
        Duration::from_millis(self.options().proposal_timeout_ms)
    }
}

impl Watched for Group {
    fn wait(&self, _: GroupId, after: QueryPosition, bytes: usize) -> WatchStep<()> {
        let group = self.clone();
        Box::pin(async move { group.wait_for_change(after, bytes, FOREVER).await })
    }

    fn query(&self, _: GroupId, data: Bytes) -> WatchStep<QueryAnswer> {
        let group = self.clone();
        Box::pin(async move { group.run_query(data, None, Duration::MAX).await })
    }

    fn shared(&self) -> WatchCalls {
        self.handle().watch_calls.clone()
    }
}
