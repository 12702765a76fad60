//! Renews the leases of one process that are due at the same time with one entry.

use std::sync::Arc;
use std::time::Duration;

use futures_channel::oneshot;

use super::{closed, is_transient, Client, Pauses};
use crate::os::lock::Mutex;
use crate::store::request::{content, Answer, Request, WriteKind};
use crate::store::waiting::{detach, Deadline};
use crate::store::{Command, LeaseId, Response};
use crate::{Code, Error, Result};

/// So that a batch fits into the smallest `proposal_bytes_max` of a store.
const BATCH_MAX: usize = 400;

/// The TTL of a lease that was renewed; `None` if it has ended.
type Renewed = Result<Option<Duration>>;

#[derive(Default)]
pub(super) struct Renewals(Mutex<Vec<(LeaseId, oneshot::Sender<Renewed>)>>);

impl Client {
    /// Makes attempts until one is answered, or `deadline` has passed.
    pub async fn renew(self: &Arc<Client>, id: LeaseId, deadline: Deadline<'_>) -> Renewed {
        let mut pauses = Pauses::new(&self.scheduler);
        loop {
            match self.renew_once(id).await {
                Err(error) if is_transient(&error) && pauses.next(deadline).await => {}
                renewed => return renewed,
            }
        }
    }

    /// Like [`Client::renew`], but does not wait for an attempt beyond `deadline`.
    pub async fn renew_by(self: &Arc<Client>, id: LeaseId, deadline: Deadline<'_>) -> Renewed {
        let late = "the renewal was not committed in time: the group may have no quorum";
        let renewed = deadline.limit(Box::pin(self.renew(id, deadline))).await?;
        renewed.unwrap_or_else(|| Err(Error::unknown(Code::Timeout, late)))
    }

    async fn renew_once(self: &Arc<Client>, id: LeaseId) -> Renewed {
        let (sender, renewed) = oneshot::channel();
        let is_first = {
            let mut queue = self.renewals.0.lock();
            queue.push((id, sender));
            queue.len() == 1
        };
        if is_first {
            detach(&self.scheduler, self.clone().flush_renewals());
        }
        renewed.await.unwrap_or_else(|_| Err(closed()))
    }

    async fn flush_renewals(self: Arc<Client>) {
        // The timers that are due now fire first. If this fails, so does the entry.
        let _ = self.scheduler.sleep(Duration::ZERO).await;
        let mut queue = std::mem::take(&mut *self.renewals.0.lock());
        while !queue.is_empty() {
            let (ids, senders): (_, Vec<_>) = queue.drain(..queue.len().min(BATCH_MAX)).unzip();
            let client = self.clone();
            detach(&self.scheduler, async move {
                let ttls = client.send_renewals(ids).await;
                for (position, sender) in senders.into_iter().enumerate() {
                    let ttl_ms = ttls.as_ref().map(|ttls| ttls.get(position).filter(|ms| **ms > 0));
                    let ttl = ttl_ms.map(|ms| ms.copied().map(Duration::from_millis));
                    // The lease may have been lost meanwhile.
                    let _ = sender.send(ttl.map_err(Clone::clone));
                }
            });
        }
    }

    async fn send_renewals(&self, ids: Vec<LeaseId>) -> Result<Vec<u64>> {
        let command = Command::Renew(ids).encode()?;
        let request = Request::Write { command, kind: WriteKind::Urgent };
        let answer = self.route.send(&self.scheduler, &request, self.deadline()).await;
        content!(Response::decode(&content!(answer, Answer::Write)?), Response::Renewed)
    }
}
