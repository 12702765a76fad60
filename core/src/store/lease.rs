//! A lease, as its holder sees it.
//!
//! A member ends a lease no earlier than its TTL after it applied the last renewal. The holder
//! counts from when it sent that renewal, which was earlier, and subtracts a tenth for the drift of
//! clocks. So it learns of the loss first, and without the network.
//!
//! A renewal counts however late its answer comes, unless the lease has been lost by then.

use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_channel::oneshot;

use super::client::{StoreClient, closed, renewal_timed_out};
use super::request::{WriteKind, content};
use super::state::lease_ended;
use super::waiting::{Deadline, Latch, detach, unless};
use super::{Command, LeaseId, Response, Store, without_effect};
use crate::deliberate::{Bug, is_on};
use crate::os::lock::Mutex;
use crate::{Code, Error, Pending, Result, RetryBackoff};

/// A holder looks at the clock at least this often, since timers stand still during a suspension.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// Who renews a lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Renewal {
    /// The library, on its own thread, whenever a quarter of the TTL has passed.
    #[default]
    Automatic,
    /// The program, with [`Lease::renew`]. A program that hangs then loses the lease.
    Manual,
}

/// A lease that this process holds. Keys that are put with its id are deleted when it ends.
///
/// Dropping it stops the renewals, so the lease expires. A forked child does not hold it.
///
/// **Threads**: every method may be called from any thread, and none blocks.
#[must_use = "dropping it lets the lease expire"]
pub struct Lease {
    pub(super) holder: Arc<LeaseHolder>,
    /// Keeps the store open.
    _store: Store,
}

pub(super) struct LeaseHolder {
    pub client: Arc<StoreClient>,
    pub id: LeaseId,
    ttl: Duration,
    /// The uptime before the last successful renewal was sent; `None` once the lease is given up.
    renewed_at: Mutex<Option<Duration>>,
    pub lost: Latch,
    is_revoked: AtomicBool,
}

impl Lease {
    /// The id, for [`Operation::put_with_lease`](super::Operation::put_with_lease).
    pub fn id(&self) -> LeaseId {
        self.holder.id
    }

    /// The TTL that was granted.
    pub fn ttl(&self) -> Duration {
        self.holder.ttl
    }

    /// How much longer the lease is certain to exist, unless it is revoked, or the group is
    /// restored, recovered or emptied. Zero once it is lost, and from then on. Makes no call.
    pub fn valid_for(&self) -> Duration {
        self.holder.valid_for()
    }

    /// Renews the lease, and so extends [`Lease::valid_for`].
    ///
    /// **Errors**: `LeaseLost`, also if the renewal came too late; `Timeout`.
    pub fn renew(&self) -> Pending<'static, ()> {
        self.run(|holder, timeout| async move {
            if holder.valid_for().is_zero() {
                return Err(holder.lost_error());
            }
            let end = holder.client.within(timeout);
            let (sender, renewed) = oneshot::channel();
            // In a task of its own, so that it outlasts the call.
            let renewal = holder.clone().renew(end.left());
            detach(&holder.client.scheduler, async move { drop(sender.send(renewal.await)) });
            let renewed = end.limit(renewed).await?.ok_or_else(renewal_timed_out)?;
            renewed.unwrap_or_else(|_| Err(closed()))
        })
    }

    /// Ends the lease, and deletes its keys. It counts as lost from the start of the call. The call
    /// waits no longer than the lease was still valid: a lost one is revoked in the background.
    ///
    /// **Errors**: `Timeout`, `Closed`. The lease then expires.
    pub fn revoke(&self) -> Pending<'static, ()> {
        self.run(LeaseHolder::release).map(|released| released.map(drop))
    }

    /// Completes when [`Lease::valid_for`] has become zero, for whatever reason. By default the
    /// call has no timeout.
    pub fn lost(&self) -> Pending<'static, ()> {
        let holder = self.holder.clone();
        let lost = async move { holder.lost.wait().await };
        self.holder.client.scheduler.spawn_wait("the lease is still valid", lost)
    }

    /// Runs a call as a task, which gets its timeout. It continues after a cancellation.
    pub(super) fn run<T: Send + 'static, F: Future<Output = Result<T>> + Send + 'static>(
        &self,
        call: fn(Arc<LeaseHolder>, Option<Duration>) -> F,
    ) -> Pending<'static, T> {
        let holder = self.holder.clone();
        let scheduler = self.holder.client.scheduler.clone();
        Pending::with_limits(move |limits| scheduler.spawn(call(holder, limits.timeout())))
    }

    pub(super) async fn grant(
        store: Store,
        client: &Arc<StoreClient>,
        (ttl, renewal): (Duration, Renewal),
        is_lock: bool,
        deadline: Deadline<'_>,
    ) -> Result<Lease> {
        let ttl_ms = ttl.as_millis().try_into().unwrap_or(u64::MAX);
        let ttl = Duration::from_millis(ttl_ms);
        let mut pauses = RetryBackoff::default();
        loop {
            // A lease that is granted twice has no keys, and expires.
            let grant = Command::Grant { ttl_ms, is_lock };
            let sent_at = client.scheduler.uptime();
            let granted = client.write(grant, WriteKind::Repeatable, deadline).await;
            let id = content!(granted.map_err(without_effect), Response::Granted)?;
            let renewed_at = Mutex::new(Some(sent_at));
            let holder = LeaseHolder {
                client: client.clone(),
                id,
                ttl,
                renewed_at,
                lost: Default::default(),
                is_revoked: Default::default(),
            };
            // After an election, too little of it may be left.
            if holder.valid_for() >= ttl / 2 {
                let holder = Arc::new(holder);
                detach(&client.scheduler, holder.clone().keep(renewal));
                return Ok(Lease { holder, _store: store });
            }
            if !pauses.wait(&client.scheduler, deadline.left()).await {
                let message = format!(
                    "each grant of the lease took about half of its TTL of {ttl_ms} ms, or more: \
                     choose a longer TTL"
                );
                return Err(Error::rejected(Code::Timeout, message));
            }
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.holder.give_up();
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("Lease");
        debug.field("id", &self.id()).field("valid_for", &self.valid_for()).finish_non_exhaustive()
    }
}

impl LeaseHolder {
    pub fn valid_for(&self) -> Duration {
        if self.client.scheduler.is_forked() {
            return Duration::ZERO;
        }
        let renewed_at = self.renewed_at.lock();
        self.left_since(*renewed_at)
    }

    /// Reads the clock, so call it under the lock: once it has returned zero, no renewal counts.
    fn left_since(&self, renewed_at: Option<Duration>) -> Duration {
        if self.client.has_history_ended() {
            return Duration::ZERO;
        }
        let end = renewed_at.map_or(Duration::ZERO, |at| at + self.ttl - self.ttl / 10);
        end.saturating_sub(self.client.scheduler.uptime())
    }

    pub fn give_up(&self) {
        if !self.client.scheduler.is_forked() {
            *self.renewed_at.lock() = None;
            self.lost.set();
        }
    }

    /// Whether a revocation has begun.
    pub fn is_revoked(&self) -> bool {
        self.is_revoked.load(Ordering::Relaxed)
    }

    /// Revokes the lease, and returns whether it was still valid. Once it is not, it is about to
    /// expire anyway, so the call waits no longer.
    pub async fn release(self: Arc<LeaseHolder>, timeout: Option<Duration>) -> Result<bool> {
        let valid_for = self.valid_for();
        if valid_for.is_zero() {
            self.revoke_in_background();
            return Ok(false);
        }
        self.revoke(self.client.within(timeout).at_most(valid_for)).await.map(|()| true)
    }

    pub fn revoke_in_background(self: Arc<LeaseHolder>) {
        let unfinished = self.client.unfinished();
        detach(&self.client.scheduler.clone(), async move {
            // If it fails, the lease expires.
            let _ = self.revoke(self.client.deadline()).await;
            drop(unfinished);
        });
    }

    pub async fn revoke(&self, deadline: Deadline<'_>) -> Result<()> {
        let _unfinished = self.client.unfinished();
        self.is_revoked.store(true, Ordering::Relaxed);
        self.give_up();
        match self.client.write(Command::Revoke(self.id), WriteKind::Urgent, deadline).await {
            Err(error) if error.code != Code::LeaseLost => Err(error),
            _ => Ok(()),
        }
    }

    /// Renews the lease if that is its task, and reports its loss.
    async fn keep(self: Arc<LeaseHolder>, renewal: Renewal) {
        let client = &self.client;
        let scheduler = &self.client.scheduler;
        let interval = (self.ttl / 8).min(CHECK_INTERVAL_MAX);
        // This bounds the renewals that are in flight.
        let spacing = self.ttl / 20;
        let keeping = async {
            let mut due_at = Duration::ZERO;
            loop {
                // Leases with similar TTLs wake together, and share an entry.
                let past = scheduler.uptime().as_nanos() % interval.as_nanos();
                let pause = (interval - Duration::from_nanos(past as u64)).min(self.valid_for());
                let check = Deadline::after(scheduler, pause).limit(self.lost.wait()).await;
                let left = self.valid_for();
                let now = scheduler.uptime();
                if check.is_err() || left.is_zero() {
                    return check.is_ok_and(|lost| lost.is_none());
                }
                // It does not wait for earlier ones, so commits may take most of the TTL.
                if renewal == Renewal::Automatic && left <= self.ttl * 13 / 20 && now >= due_at {
                    due_at = now + spacing;
                    let renewal = self.clone().renew(spacing.max(interval));
                    // A loss is reported below.
                    detach(scheduler, async move { drop(renewal.await) });
                }
            }
        };
        // A manual lease may be meant to expire, or be renewed elsewhere.
        let has_lapsed = unless(client.closing.wait(), keeping).await == Ok(true);
        if has_lapsed && renewal == Renewal::Automatic {
            tracing::warn!(lease = self.id, ttl = ?self.ttl, "a lease was not renewed in time");
        }
        self.give_up();
    }

    /// An attempt lasts for as long as its success could count. One that fails early, as all do
    /// during a takeover, is repeated for `retry_for`.
    async fn renew(self: Arc<LeaseHolder>, retry_for: Duration) -> Result<()> {
        let retry_until = Deadline::after(&self.client.scheduler, retry_for);
        match unless(self.lost.wait(), self.client.renew(self.id, self.ttl, retry_until)).await {
            Ok(Ok(Some(renewed))) => self.on_renewal(renewed.sent_at),
            Ok(Ok(None)) => {
                self.give_up();
                Err(lease_ended(self.id))
            }
            Ok(Err(error)) => Err(error),
            Err(()) => Err(self.lost_error()),
        }
    }

    fn on_renewal(&self, sent_at: Duration) -> Result<()> {
        let mut renewed_at = self.renewed_at.lock();
        if self.left_since(*renewed_at).is_zero() {
            return Err(self.lost_error());
        }
        *renewed_at = Some(sent_at).max(*renewed_at);
        if is_on(Bug::CountALeaseFromTheAcknowledgement) {
            *renewed_at = Some(self.client.scheduler.uptime());
        }
        Ok(())
    }

    fn lost_error(&self) -> Error {
        let message = format!(
            "lease {} was given up, was not renewed within its TTL of {} ms, or is of a former \
             history of the store: take a new one",
            self.id,
            self.ttl.as_millis()
        );
        Error::rejected(Code::LeaseLost, message)
    }
}
