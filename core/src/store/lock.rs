//! Locks with fencing tokens.
//!
//! Each waiter puts the key `<name>/<its lease id in hexadecimal>`, as etcd's clients do. The key
//! with the lowest `create_revision` holds the lock, and that revision is its token. A waiter
//! watches only the key before its own, so a release wakes one waiter.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::client::{StoreClient, closed};
use super::lease::{Lease, LeaseHolder, Renewal};
use super::range::{KEY_BYTES_MAX, check_length};
use super::request::{WriteKind, content};
use super::txn::check_value;
use super::waiting::{Deadline, detach, unless};
use super::{Command, Compare, EventKind, Item, KeyRange, LeaseId, copied, invalid, quoted};
use super::{Operation, OperationResult, Page, Query, Relation, Response, Revision, Store};
use super::{Target, Txn, without_effect};
use crate::{Bytes, Code, Error, ErrorKind, Pending, Result, RetryBackoff};

/// Leaves room in a key for a slash and a lease id.
const NAME_BYTES_MAX: usize = KEY_BYTES_MAX - 17;
// Why a call has timed out.
const CONTENDED: &str = "it has another holder";
const INTERRUPTED: &str =
    "the lock's lease expired or was revoked during the attempt to take it: try again";
const NO_TIME: &str = "the timeout is zero: to take a lock only if it is free, use `try_lock`";
const UNANSWERED: &str = "the group has not answered, and may have no quorum: check its health";

/// How to take a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LockOptions {
    /// How long the lock outlives a holder that has crashed or is cut off. 10 seconds by default;
    /// at most [`Limits::lock_ttl_ms_max`](super::Limits).
    pub ttl: Duration,
    /// What [`Store::holder`] shows to others, such as the address of an elected leader.
    pub value: Bytes,
}

impl Default for LockOptions {
    fn default() -> LockOptions {
        LockOptions { ttl: Duration::from_secs(10), value: Bytes::new() }
    }
}

impl LockOptions {
    /// Sets `ttl`.
    pub fn with_ttl(self, ttl: Duration) -> LockOptions {
        LockOptions { ttl, ..self }
    }

    /// Sets `value`.
    pub fn with_value(self, value: impl AsRef<[u8]>) -> LockOptions {
        LockOptions { value: copied(value), ..self }
    }
}

/// A lock that this process has acquired. The library renews it until it is unlocked or dropped.
///
/// **A holder can lose the lock at any time**, for example while it is paused. So guard writes to
/// the store with [`Lock::guard`], and let any other resource refuse a [`Lock::token`] that is
/// lower than one it has seen. Nothing else protects an outside resource.
///
/// **Threads**: every method may be called from any thread, and none blocks.
#[must_use = "dropping it unlocks"]
pub struct Lock {
    claim: LockClaim,
    token: Revision,
}

/// A lease and the key that it may have. Dropping it revokes the lease.
struct LockClaim {
    lease: Lease,
    key: Bytes,
}

impl Lock {
    /// The fencing token. Every later holder of this lock has a higher one.
    pub fn token(&self) -> Revision {
        self.token
    }

    /// The holder's key in the store.
    pub fn key(&self) -> &[u8] {
        &self.claim.key
    }

    /// The lock's lease. Keys that are put with it are deleted when the lock is released or lost.
    pub fn lease_id(&self) -> LeaseId {
        self.claim.lease.id()
    }

    /// A comparison that holds as long as the store counts this holder as the current one.
    pub fn guard(&self) -> Compare {
        Compare::new(self.key(), Relation::Equal, Target::CreateRevision(self.token))
    }

    /// How much longer no one else can acquire the lock, unless its lease is revoked or its key
    /// deleted. Zero once it is lost, and from then on. Makes no call.
    pub fn valid_for(&self) -> Duration {
        self.claim.lease.valid_for()
    }

    /// Completes when [`Lock::valid_for`] has become zero, also by an unlock.
    pub fn lost(&self) -> Pending<'static, ()> {
        self.claim.lease.lost()
    }

    /// Releases the lock; never that of a later holder. Returns whether it was still valid when the
    /// call began. The call waits no longer than the lock was still valid.
    ///
    /// **Errors**: `Timeout`, `Closed`. The lock then expires.
    pub fn unlock(&self) -> Pending<'static, bool> {
        self.claim.lease.run(LeaseHolder::release)
    }
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("Lock");
        debug.field("token", &self.token).field("valid_for", &self.valid_for());
        debug.finish_non_exhaustive()
    }
}

impl Drop for LockClaim {
    fn drop(&mut self) {
        let holder = &self.lease.holder;
        if !holder.is_revoked() && !holder.client.scheduler.is_forked() {
            holder.clone().revoke_in_background();
        }
    }
}

/// One call that asks for a lock.
#[derive(Clone)]
pub(super) struct Contender {
    pub store: Store,
    pub client: Arc<StoreClient>,
    pub name: Bytes,
    pub options: LockOptions,
}

impl Contender {
    /// Waits through outages, and takes a new place in the queue if it loses its own.
    pub async fn lock(&self, timeout: Duration) -> Result<Lock> {
        self.check()?;
        if timeout.is_zero() {
            return Err(Error::rejected(Code::Timeout, NO_TIME));
        }
        let mut obstacle = UNANSWERED.to_string();
        let end = Deadline::after(&self.client.scheduler, timeout);
        let acquired = end.limit(Box::pin(self.queue_until_acquired(end, &mut obstacle))).await?;
        acquired.unwrap_or_else(|| {
            let name = quoted(&self.name);
            let ms = timeout.as_millis();
            let message = format!("the lock {name} was not acquired within {ms} ms: {obstacle}");
            Err(Error::rejected(Code::Timeout, message))
        })
    }

    pub async fn try_lock(&self, timeout: Option<Duration>) -> Result<Option<Lock>> {
        self.check()?;
        // The caller has no lease yet that it could have lost, and may simply try again.
        self.try_once(self.client.within(timeout)).await.map_err(|error| match error.code {
            Code::LeaseLost => Error::rejected(Code::Timeout, INTERRUPTED),
            _ => error,
        })
    }

    async fn try_once(&self, deadline: Deadline<'_>) -> Result<Option<Lock>> {
        if holder(&self.client, &self.name, deadline).await?.is_some() {
            return Ok(None);
        }
        let lock = self.enqueue(deadline).await?;
        if self.predecessor(&lock, deadline).await?.is_some() {
            // If that fails, the claim expires.
            let _ = lock.claim.lease.holder.revoke(deadline).await;
            return Ok(None);
        }
        Ok(Some(lock))
    }

    fn check(&self) -> Result<()> {
        check_name(&self.name).and(check_value(&self.name, &self.options.value))
    }

    /// Notes in `obstacle` what it waits for, or why the last attempt failed.
    async fn queue_until_acquired(&self, end: Deadline<'_>, obstacle: &mut String) -> Result<Lock> {
        let mut pauses = RetryBackoff::default();
        loop {
            // Its place in one history means nothing in the next.
            let attempt = Contender { client: self.client.for_call(), ..self.clone() };
            match attempt.queue(end, obstacle).await {
                Err(error) if is_passing(&error) || attempt.client.has_history_ended() => {
                    *obstacle = error.message;
                }
                queued => return queued,
            }
            if !pauses.wait(&self.client.scheduler, Duration::MAX).await {
                return Err(closed());
            }
        }
    }

    async fn queue(&self, end: Deadline<'_>, obstacle: &mut String) -> Result<Lock> {
        // Until the TTL has passed, a slow attempt may still succeed.
        let lock = self.enqueue(end.at_most(self.client.timeout.max(self.options.ttl))).await?;
        let holder = &lock.claim.lease.holder;
        let waiting = async {
            while let Some((key, revision)) =
                self.predecessor(&lock, self.client.deadline()).await?
            {
                CONTENDED.clone_into(obstacle);
                wait_for_deletion(&self.client, key, revision).await?;
            }
            Ok(())
        };
        unless(holder.lost.wait(), waiting).await.unwrap_or_else(|()| Err(place_lost()))?;
        Ok(lock)
    }

    /// Returns a lock that is not acquired yet.
    async fn enqueue(&self, deadline: Deadline<'_>) -> Result<Lock> {
        let client = &self.client;
        let lease = (self.options.ttl, Renewal::Automatic);
        let lease = Lease::grant(self.store.clone(), client, lease, true, deadline).await?;
        let key = Bytes::from([&self.name[..], suffix(lease.id()).as_bytes()].concat());
        let claim = LockClaim { lease, key };

        let key = &claim.key;
        let value = &self.options.value;
        let get = Operation::Get(Query::new(KeyRange::Key(key.clone())).with_keys_only(true));
        let put = Operation::put_with_lease(key, value, claim.lease.id());
        let txn = Txn::new().when([Compare::absent(key)]).then([put, get.clone()]).otherwise([get]);
        let command = Command::Txn { txn, applied_index: 0 };
        let written = client.write(command, WriteKind::Repeatable, deadline).await;
        let mut result = content!(written.map_err(without_effect), Response::Txn)?;
        let Some(OperationResult::Get(Page { items, .. })) = result.results.pop() else {
            return Err(place_lost());
        };
        let token = items.first().ok_or_else(place_lost)?.create_revision;
        let holder = claim.lease.holder.clone();
        detach(&client.scheduler, watch_own_key(holder, claim.key.clone(), result.revision));
        Ok(Lock { claim, token })
    }

    /// The key before that of `lock`, and a revision at which it exists. `None` if the lock is
    /// acquired.
    async fn predecessor(
        &self,
        lock: &Lock,
        deadline: Deadline<'_>,
    ) -> Result<Option<(Bytes, Revision)>> {
        // Any revision since the token will do: no earlier waiter can appear after it.
        let query = Query::new(waiters(&self.name)).with_keys_only(true);
        let mut page = self.client.range(query.clone().with_local(true), deadline).await?;
        if page.revision < lock.token {
            page = self.client.range(query, deadline).await?;
        }
        // The key may have been deleted during the wait (etcd #11456).
        let is_own = |item: &Item| item.key == lock.key() && item.create_revision == lock.token;
        if !page.items.iter().any(is_own) || lock.valid_for().is_zero() {
            return Err(place_lost());
        }
        let others = page.items.into_iter().filter(|item| is_waiter(&self.name, item));
        let earlier = others.filter(|item| item.create_revision < lock.token);
        Ok(earlier.max_by_key(|item| item.create_revision).map(|item| (item.key, page.revision)))
    }
}

pub(super) async fn holder(
    client: &StoreClient,
    name: &[u8],
    end: Deadline<'_>,
) -> Result<Option<Item>> {
    check_name(name)?;
    let items = client.range(waiters(name).into(), end).await?.items.into_iter();
    Ok(items.filter(|item| is_waiter(name, item)).min_by_key(|item| item.create_revision))
}

/// Reports the loss of a lock whose lease is revoked or whose key is deleted by someone else.
async fn watch_own_key(holder: Arc<LeaseHolder>, key: Bytes, revision: Revision) {
    if unless(holder.lost.wait(), wait_for_deletion(&holder.client, key, revision)).await.is_ok() {
        holder.give_up();
    }
}

/// Completes when a key that exists at `revision` has been deleted. It waits through outages.
/// **Errors**: `Closed`, once the node's timers are.
async fn wait_for_deletion(client: &StoreClient, key: Bytes, mut revision: Revision) -> Result<()> {
    let range = KeyRange::Key(key);
    let mut pauses = RetryBackoff::default();
    loop {
        match client.changes(&range, revision, Duration::MAX).await {
            Ok(changes) if changes.events.iter().any(|it| it.kind == EventKind::Delete) => {
                return Ok(());
            }
            Ok(changes) => {
                revision = changes.revision;
                continue;
            }
            Err(_) if client.has_history_ended() => return Ok(()),
            Err(error) if error.code == Code::Compacted => {
                let query = Query::new(range.clone()).with_keys_only(true);
                match client.range(query, client.deadline()).await {
                    Ok(page) if page.items.is_empty() => return Ok(()),
                    Ok(page) => revision = page.revision,
                    Err(_) => {}
                }
            }
            Err(_) => {}
        }
        if !pauses.wait(&client.scheduler, Duration::MAX).await {
            return Err(closed());
        }
    }
}

fn is_passing(error: &Error) -> bool {
    let is_unavailable = matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::NotLeader);
    let needs_operator = matches!(error.code, Code::QuotaExceeded | Code::NoSpace);
    (is_unavailable && !needs_operator) || matches!(error.code, Code::LeaseLost | Code::OutcomeLost)
}

fn waiters(name: &[u8]) -> KeyRange {
    KeyRange::Prefix([name, b"/"].concat().into())
}

/// Other keys with the same prefix, such as those of the lock `<name>/other`, are not waiters.
fn is_waiter(name: &[u8], item: &Item) -> bool {
    item.lease != 0 && item.key.strip_prefix(name) == Some(suffix(item.lease).as_bytes())
}

fn suffix(lease: LeaseId) -> String {
    format!("/{lease:x}")
}

fn check_name(name: &[u8]) -> Result<()> {
    if name.is_empty() {
        return Err(invalid("the name of the lock is empty: a name needs at least one byte"));
    }
    check_length("the name of a lock", name, NAME_BYTES_MAX)
}

fn place_lost() -> Error {
    let message = "the waiter's lease ended, or its key was deleted, before it acquired the lock";
    Error::rejected(Code::LeaseLost, message)
}
