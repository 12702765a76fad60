//! Renews the leases of one process that are due at the same time with one entry.

use std::sync::Arc;
use std::time::Duration;

use futures_channel::oneshot;

use super::StoreClient;
use super::errors::closed;
use crate::os::lock::Mutex;
use crate::store::request::{RENEWALS_MAX, StoreAnswer, StoreRequest, WriteKind, content};
use crate::store::waiting::{Deadline, detach};
use crate::store::{Command, LeaseId, Response};
use crate::{Attempts, CallKind, Code, Error, Result};

/// A renewal that was applied.
pub(in crate::store) struct Renewed {
    pub ttl: Duration,
    /// The uptime before the successful attempt was sent.
    pub sent_at: Duration,
}

#[derive(Default)]
pub(super) struct Renewals(Mutex<Vec<QueuedRenewal>>);

struct QueuedRenewal {
    id: LeaseId,
    timeout: Duration,
    /// Gets the TTL; `None` if the lease has ended.
    answer: oneshot::Sender<Result<Option<Duration>>>,
}

impl StoreClient {
    /// Returns `None` if the lease has ended. Each attempt may take `timeout`. One that fails is
    /// repeated until `retry_until`.
    pub async fn renew(
        self: &Arc<StoreClient>,
        id: LeaseId,
        timeout: Duration,
        retry_until: Deadline<'_>,
    ) -> Result<Option<Renewed>> {
        let now = self.scheduler.now();
        let mut attempts = Attempts::new(CallKind::Urgent, self.scope(), now, retry_until.left());
        loop {
            let sent_at = self.scheduler.uptime();
            match self.renew_once(id, timeout).await {
                Err(error) => attempts.retry(&self.scheduler, error).await?,
                Ok(ttl) => return Ok(ttl.map(|ttl| Renewed { ttl, sent_at })),
            }
        }
    }

    /// Like [`StoreClient::renew`], but does not wait for an attempt beyond `end`.
    pub async fn renew_by(
        self: &Arc<StoreClient>,
        id: LeaseId,
        end: Deadline<'_>,
    ) -> Result<Option<Renewed>> {
        let renewed = end.limit(Box::pin(self.renew(id, end.left(), end))).await?;
        renewed.unwrap_or_else(|| Err(renewal_timed_out()))
    }

    async fn renew_once(
        self: &Arc<StoreClient>,
        id: LeaseId,
        timeout: Duration,
    ) -> Result<Option<Duration>> {
        let (answer, answered) = oneshot::channel();
        let is_first = {
            let mut queue = self.renewals.0.lock();
            queue.push(QueuedRenewal { id, timeout, answer });
            queue.len() == 1
        };
        if is_first {
            detach(&self.scheduler, self.clone().flush_renewals());
        }
        answered.await.unwrap_or_else(|_| Err(closed()))
    }

    async fn flush_renewals(self: Arc<StoreClient>) {
        // The timers that are due now fire first. If this fails, so does the entry.
        let _ = self.scheduler.sleep(Duration::ZERO).await;
        let mut queue = std::mem::take(&mut *self.renewals.0.lock());
        while !queue.is_empty() {
            let batch: Vec<_> = queue.drain(..queue.len().min(RENEWALS_MAX)).collect();
            let client = self.clone();
            detach(&self.scheduler, async move {
                let ttls = client.send_renewals(&batch).await;
                for (position, attempt) in batch.into_iter().enumerate() {
                    let ttl_ms = ttls.as_ref().map(|ttls| ttls.get(position).filter(|ms| **ms > 0));
                    let ttl = ttl_ms.map(|ms| ms.copied().map(Duration::from_millis));
                    // The call may have timed out.
                    let _ = attempt.answer.send(ttl.map_err(Clone::clone));
                }
            });
        }
    }

    async fn send_renewals(&self, batch: &[QueuedRenewal]) -> Result<Vec<u64>> {
        let command = Command::Renew(batch.iter().map(|attempt| attempt.id).collect()).encode()?;
        let request = StoreRequest::Write { command, kind: WriteKind::Urgent };
        let end = self.within(batch.iter().map(|attempt| attempt.timeout).max());
        // The batch is of several calls. No history knows the leases of another.
        let answer = self.for_call().send(&request, end).await;
        content!(Response::decode(&content!(answer, StoreAnswer::Write)?), Response::Renewed)
    }
}

pub(in crate::store) fn renewal_timed_out() -> Error {
    let message = "the renewal was not committed in time: the group may have no quorum";
    Error::unknown(Code::Timeout, message)
}
