//! The calls of a store, and of its watches.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use libraft::store::{self, Changes, Event, Item, KeyRange, LeaseId, LeaseInfo, LimitChanges};
use libraft::store::{LockOptions, Page, Renewal, Revision, StoreStatus};
use libraft::{Bytes, Code, Error, Health, Pending, Result};

use super::txn::query;
use super::{AnyLease, Group, Lease, Lock, Operation, RangeOptions, Txn, TxnResult, WAIT_TIMEOUT};
use crate::open::Open;
use crate::reader::{NO_EVENT, Reader};

/// A replicated key-value store with revisions, transactions, watches, leases and locks. Keys and
/// values are bytes, and text is stored as UTF-8. See `docs/guides/store.md`.
///
/// A call waits through elections, and retries where that is safe, until its timeout: by default
/// `proposal_timeout_ms`. A write may then have an unknown outcome. One with an `idempotency_key`
/// can be repeated safely. Calls that are in flight together take effect in any order.
#[derive(Clone)]
pub struct Store {
    inner: libraft::Store,
    open: Arc<Open>,
}

/// The options of a write.
#[derive(Default)]
pub struct WriteOptions {
    /// With a key, the write is applied at most once: a repetition through any member returns the
    /// first result, for ten minutes by default. The same key with another request is an error.
    pub idempotency_key: Option<Bytes>,
}

/// The options of a put.
#[derive(Default)]
pub struct PutOptions {
    /// The key is deleted when this lease ends. Without it, the key loses any lease that it had.
    pub lease: Option<AnyLease>,
    /// With a key, the put is applied at most once: a repetition returns the first result.
    pub idempotency_key: Option<Bytes>,
    /// The key is deleted after this long, from 0.1 seconds to a year, unless it is put again. It
    /// gets a lease of its own, so this excludes `lease`.
    pub ttl: Option<Duration>,
}

/// The options of a watch.
#[derive(Default)]
pub struct WatchOptions {
    /// Watches the changes after this revision, such as that of a page. Without it, the watch sees
    /// every change that begins after the call has completed.
    pub after: Option<Revision>,
}

/// The options of a lease.
pub struct LeaseOptions {
    /// Whether the library renews the lease, on its own thread. If not, the program calls `renew`,
    /// and so loses the lease if it hangs.
    pub auto_renew: bool,
}

impl Default for LeaseOptions {
    fn default() -> LeaseOptions {
        LeaseOptions { auto_renew: true }
    }
}

impl Store {
    /// Completes when this member has caught up with the leader. The default timeout is 30 seconds.
    pub fn wait_ready(&self) -> Pending<'_, ()> {
        self.inner.wait_ready(WAIT_TIMEOUT)
    }

    /// Reads one key linearizably, if it exists.
    pub fn get(&self, key: Bytes) -> Pending<'_, Option<Item>> {
        self.inner.get(key)
    }

    /// Reads a range linearizably. All items belong to one revision. Fails with [`Code::Compacted`]
    /// or [`Code::FutureRevision`].
    pub fn range(&self, range: KeyRange, options: RangeOptions) -> Pending<'_, Page> {
        self.inner.range(query(range, options))
    }

    /// Creates or replaces a key. Returns the revision of the change. Fails as `txn` does.
    pub fn put(&self, key: Bytes, value: Bytes, options: PutOptions) -> Pending<'_, Revision> {
        match Operation::put_with(key, value, options.lease, options.ttl) {
            Ok(put) => self.write(put.0, options.idempotency_key).map(|done| Ok(done?.revision)),
            Err(error) => self.inner.scheduler().spawn(async { Err(error) }),
        }
    }

    /// Deletes a key. Returns whether it existed.
    pub fn delete(&self, key: Bytes, options: WriteOptions) -> Pending<'_, bool> {
        self.delete_range(KeyRange::Key(key), options).map(|count| Ok(count? > 0))
    }

    /// Deletes a range. Returns how many keys it had.
    pub fn delete_range(&self, range: KeyRange, options: WriteOptions) -> Pending<'_, u64> {
        let deleting = self.write(Operation::delete(range).0, options.idempotency_key);
        deleting.map(|done| match done?.results[..] {
            [store::OperationResult::Delete(count)] => Ok(count),
            _ => Err(unexpected_result()),
        })
    }

    /// Puts `value` if the key has the value `expected`; with `None`, if it does not exist. Returns
    /// whether the key was put. Fails as `txn` does.
    pub fn compare_and_set(
        &self,
        key: Bytes,
        expected: Option<Bytes>,
        value: Bytes,
        options: WriteOptions,
    ) -> Pending<'_, bool> {
        let txn = store::Txn::compare_and_set(key, expected.as_deref(), value);
        self.write(txn, options.idempotency_key).map(|done| Ok(done?.succeeded))
    }

    /// Adds `amount`, by default 1, to a signed 64-bit integer in decimal text. Returns the new
    /// value. A key that does not exist counts as 0. The key keeps its lease. Fails as `txn` does.
    pub fn increment(
        &self,
        key: Bytes,
        amount: Option<i64>,
        options: WriteOptions,
    ) -> Pending<'_, i64> {
        let adding = self.write(Operation::increment(key, amount).0, options.idempotency_key);
        adding.map(|done| match done?.results[..] {
            [store::OperationResult::Increment(value)] => Ok(value),
            _ => Err(unexpected_result()),
        })
    }

    /// Atomically executes `then` if all comparisons hold, and `otherwise` if not. All changes get
    /// the same revision.
    ///
    /// Fails with [`Code::TooLarge`] if a key exceeds 8 KiB, a value 2 MiB or the transaction 4
    /// MiB; [`Code::LeaseLost`] if a put names a lease that has ended;
    /// [`Code::IdempotencyConflict`]; or [`Code::QuotaExceeded`]. Nothing has changed then.
    pub fn txn(&self, txn: Txn) -> Pending<'_, TxnResult> {
        let whole = store::Txn::new()
            .when(txn.compares.into_iter().map(|compare| compare.0))
            .then(txn.then.into_iter().map(|operation| operation.0))
            .otherwise(txn.otherwise.into_iter().map(|operation| operation.0));
        self.write(whole, txn.idempotency_key).map(|done| done.map(TxnResult::from))
    }

    /// The current revision, read linearizably. An empty store has revision 1.
    pub fn revision(&self) -> Pending<'_, Revision> {
        self.inner.revision()
    }

    /// Watches the changes of a range. The timeout is that of its start.
    pub fn watch(&self, range: KeyRange, options: WatchOptions) -> Pending<'_, Watch> {
        let starting = match options.after {
            Some(after) => {
                let watch = self.inner.watch_after(range, after);
                self.inner.scheduler().spawn(async { Ok(watch) })
            }
            None => self.inner.watch(range),
        };
        let store = self.clone();
        starting.map(|watch| {
            let watch = watch?;
            let revision = Arc::new(watch.revision().into());
            Ok(Watch { reader: Arc::new(Reader::new(watch)), revision, store })
        })
    }

    /// The next changes of a range after the revision `after`, in whole revisions. If there are
    /// none, it waits for up to `wait`. By default neither that nor the call has a limit.
    ///
    /// The result may have no events, also earlier, to report how far other keys have advanced:
    /// continue after its revision. Fails with [`Code::Compacted`], or with [`Code::NoLeader`] if
    /// this member has lost contact with its group.
    pub fn changes(
        &self,
        range: KeyRange,
        after: Revision,
        wait: Option<Duration>,
    ) -> Pending<'_, Changes> {
        self.inner.changes(range, after, wait.unwrap_or(Duration::MAX))
    }

    /// Drops the history before `revision`. This also happens automatically. Fails with
    /// [`Code::Compacted`] if it has happened already, or with [`Code::FutureRevision`].
    pub fn compact(&self, revision: Revision) -> Pending<'_, ()> {
        self.inner.compact(revision)
    }

    /// Takes a lease that ends when it has not been renewed for `ttl`, which is from 0.1 seconds to
    /// a year. Choose at least five election timeouts, or a change of leader may cost the lease.
    pub fn lease(&self, ttl: Duration, options: LeaseOptions) -> Pending<'_, Lease> {
        let renewal = if options.auto_renew { Renewal::Automatic } else { Renewal::Manual };
        self.holding(self.inner.lease(ttl, renewal), |it, _open| Lease { inner: it.into(), _open })
    }

    /// Renews a lease for a holder elsewhere, such as a client of this program. Returns its TTL.
    /// Fails with [`Code::LeaseLost`] if it has ended.
    pub fn renew_lease(&self, lease: AnyLease) -> Pending<'_, Duration> {
        self.inner.renew_lease(lease.0)
    }

    /// Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may count
    /// it as valid until its next renewal. Fails with [`Code::LeaseLost`] if it has ended.
    pub fn revoke_lease(&self, lease: AnyLease) -> Pending<'_, Revision> {
        self.inner.revoke_lease(lease.0)
    }

    /// The status of a lease, read linearizably, unless it has ended.
    pub fn lease_info(&self, lease: AnyLease) -> Pending<'_, Option<LeaseInfo>> {
        self.inner.lease_info(lease.0)
    }

    /// The ids of all leases in ascending order, read linearizably.
    pub fn leases(&self) -> Pending<'_, Vec<LeaseId>> {
        self.inner.leases()
    }

    /// Waits until this call holds the lock `name`, also through elections and outages. Waiters
    /// acquire it in the order of their arrival. A lock is not reentrant.
    ///
    /// By default the call has no timeout. A call that fails or is cancelled leaves the queue.
    pub fn lock(&self, name: Bytes, options: LockOptions) -> Pending<'_, Lock> {
        self.holding(self.inner.lock(name, options), |it, _open| Lock { inner: it.into(), _open })
    }

    /// Acquires the lock `name`, unless it has another holder. Fails with [`Code::Busy`] while no
    /// lock is granted after a restore or a recovery.
    pub fn try_lock(&self, name: Bytes, options: LockOptions) -> Pending<'_, Option<Lock>> {
        let trying = self.inner.try_lock(name, options);
        self.holding(trying, |lock, _open| Some(Lock { inner: lock?.into(), _open }))
    }

    /// The key that holds the lock `name`, read linearizably, unless the lock is free. Its value is
    /// the holder's `value`, and its `create_revision` the token.
    pub fn holder(&self, name: Bytes) -> Pending<'_, Option<Item>> {
        self.inner.holder(name)
    }

    /// The store's group: its members, status, snapshots and backups. Do not propose to it. Fails
    /// with [`Code::NotFound`] if another process runs the node.
    #[doc(alias = "property")]
    pub fn group(&self) -> Result<Group> {
        Ok(Group::new(self.inner.group()?, self.open.clone()))
    }

    /// The status of the store, as this member has applied it.
    pub fn status(&self) -> Pending<'_, StoreStatus> {
        self.inner.status()
    }

    /// Changes the given limits on all members, atomically. Keys, leases and locks that exceed them
    /// stay.
    pub fn set_limits(&self, changes: LimitChanges) -> Pending<'_, ()> {
        self.inner.set_limits(changes)
    }

    /// Whether the store's node can serve, from whichever process runs it. Use it as the probe for
    /// traffic. `health` says why it is false.
    pub fn ready(&self) -> Pending<'_, bool> {
        self.inner.ready()
    }

    /// The health of the store's node, from whichever process runs it.
    pub fn health(&self) -> Pending<'_, Health> {
        self.inner.health()
    }

    /// The metrics of the store's node in the Prometheus text format, from whichever process runs
    /// it.
    pub fn metrics(&self) -> Pending<'_, String> {
        self.inner.metrics()
    }

    /// Closes the store in this process: stops its group, or closes the node that `open` has
    /// opened. Waits fail with [`Code::Closed`]. Leases and locks that are still held count as
    /// lost, and expire. By default the call has no timeout. Closing a closed store does nothing.
    #[doc(hidden)]
    pub fn close(&self) -> Pending<'_, ()> {
        self.inner.close()
    }
}

#[doc(hidden)]
impl Store {
    pub(super) fn new(inner: libraft::Store, open: Arc<Open>) -> Store {
        Store { inner, open }
    }

    pub fn core(&self) -> &libraft::Store {
        &self.inner
    }

    fn write(
        &self,
        txn: impl Into<store::Txn>,
        key: Option<Bytes>,
    ) -> Pending<'_, store::TxnResult> {
        let mut txn = txn.into();
        txn.idempotency_key = key;
        self.inner.txn(txn)
    }

    /// For a result that keeps the store open.
    fn holding<T: Send + 'static, U: Send + 'static>(
        &self,
        call: Pending<'static, T>,
        wrap: fn(T, Arc<Open>) -> U,
    ) -> Pending<'static, U> {
        let open = self.open.clone();
        call.map(move |result| Ok(wrap(result?, open)))
    }
}

fn unexpected_result() -> Error {
    Error::unknown(Code::Internal, "the result is that of another operation")
}

/// The changes of a range, in order, each exactly once.
///
/// After a timeout, a cancellation or an error that is retriable, such as [`Code::NoLeader`], the
/// same watch continues without a gap. After any other error it ends. [`Code::Compacted`] means
/// that it fell too far behind: read the range, and watch after the revision of that read.
#[derive(Clone)]
pub struct Watch {
    reader: Arc<Reader<store::Watch>>,
    revision: Arc<AtomicU64>,
    store: Store,
}

impl Watch {
    /// The revision through which all events have been returned. A watch after it, on any member,
    /// continues without a gap. It repeats the events of a revision that was returned in part.
    #[doc(alias = "property")]
    pub fn revision(&self) -> Revision {
        self.revision.load(Ordering::Relaxed)
    }

    /// The next event, if one has arrived.
    #[doc(hidden)]
    pub fn take(&self) -> Result<Option<Event>> {
        self.reader
            .take(|watch| self.revision.store(watch.revision(), Ordering::Relaxed))
            .transpose()
    }

    /// Completes when `take` is worth calling again.
    #[doc(hidden)]
    pub fn ready(&self) -> Pending<'_, ()> {
        self.store.inner.scheduler().spawn_wait(NO_EVENT, self.reader.ready())
    }

    /// Whether no more events will come.
    #[doc(hidden)]
    pub fn has_ended(&self) -> bool {
        self.reader.has_ended()
    }

    /// Ends the iteration, also where it is waiting.
    pub fn close(&self) {
        self.reader.close();
    }
}
