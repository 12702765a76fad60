//! The store, as a program holds it.

use std::fmt;
use std::future::Future;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use super::client::{Extract, Remote, SharedDirectory, StoreClient, closed, while_open};
use super::command::unexpected_answer;
use super::lock::{Contender, holder};
use super::member::{StoreMember, disk_of};
use super::request::{Freshness, StoreAnswer, StoreRequest, WriteKind, content};
use super::state::lease_ended;
use super::{Changes, Command, Item, KeyRange, Lease, LeaseId, LeaseInfo, Lock, copied};
use super::{Cursor, EventPage, LimitChanges, StoreMachine, StoreStatus, Txn, TxnResult, Watch};
use super::{LockOptions, Operation, OperationResult, Page, Query, Renewal, Response, Revision};
use crate::disk::Disk;
use crate::{CallLimits, Endpoints};
use crate::{
    Code, Error, Group, GroupId, GroupOptions, Health, Machine, Node, NodeOptions, Pending, Result,
    Scheduler,
};

/// A replicated key-value store: see [the module](super). All clones refer to the same store. When
/// the last clone is dropped, with its leases, locks and watches, the store begins to close.
///
/// **Threads**: every method may be called from any thread. Only `open`, `attach` and `connect`
/// block. Calls that are in flight together take effect in any order.
///
/// **Errors**: a call waits through elections, and retries where that is safe, until its
/// [timeout](Pending::timeout), by default `proposal_timeout_ms`. Then it fails with `Timeout`, or
/// `Unreachable` if no process runs the node. A write may end with an unknown outcome. Any call may
/// also fail with `InvalidArgument`, `TooLarge`, `Busy`, `Closed`, or the failure of the group, and
/// with `GroupNotFound` if the store is restored, recovered or emptied meanwhile.
#[derive(Clone)]
pub struct Store {
    owner: Arc<HandleOwner>,
}

/// Makes the client of a forked child, which is told whether it is closing.
type Reopen = Arc<dyn Fn(bool) -> Result<Arc<StoreClient>> + Send + Sync>;

/// Closes the client when the last handle is dropped.
struct HandleOwner {
    client: Arc<StoreClient>,
    /// `None` for a store on the program's own node.
    reopen: Option<Reopen>,
    /// In a forked child, the client's threads are gone and its locks may be held. This one
    /// replaces it.
    forked: OnceLock<Box<HandleOwner>>,
}

// Opening and closing.
impl Store {
    /// Opens a node that runs this store and nothing else. Blocks until the node is open, not until
    /// the group has a leader.
    ///
    /// Several processes of one host may open the same directory, with the same options. The first
    /// runs the node, and the others reach it through its socket. When it ends, another takes over.
    /// In a forked child, the store attaches anew at its first call, and holds no lease or lock.
    /// A child of the process that runs the node cannot take over: see `Forked` in [`Node::open`].
    ///
    /// Unless `listen_address` or `advertised_address` is set, the node listens on its address in
    /// `initial_members`. A single member may have port 0 there.
    ///
    /// **Errors**: those of [`Node::open`] and [`Node::start_group`].
    pub fn open(node: NodeOptions, group: GroupOptions) -> Result<Store> {
        Store::of_site(SharedDirectory::shared(node, group)?, CallLimits::default())
    }

    /// Uses a store that another process of this host runs, and never runs its node. Waits for up
    /// to two seconds for one to run it. If that process ends, calls wait for its successor.
    ///
    /// **Errors**: `Unreachable`, `GroupNotFound`, `PermissionDenied`.
    pub fn attach(directory: impl Into<PathBuf>, group_id: GroupId) -> Result<Store> {
        Store::attach_within(directory.into(), group_id, CallLimits::default())
    }

    internal! {
        /// For bindings: a timeout replaces the two seconds.
        fn attach_within(directory: PathBuf, group_id: GroupId, limits: CallLimits) -> Result<Store> {
            Store::of_site(SharedDirectory::attached(directory, group_id)?, limits)
        }
    }

    /// Uses a store of other hosts, as a client: without a directory, and without a vote. Blocks
    /// until a member has answered, however long that takes.
    ///
    /// `addresses` are those of some members, whose nodes need `clients_max`. The client learns the
    /// others, and goes to another one when its own dies, hangs or has no leader. Watches, leases
    /// and locks continue there. See [`Client::connect`](crate::Client::connect) for `client_key`.
    ///
    /// **Errors**: `GroupNotFound`, `PermissionDenied`, `HandshakeRefused`, `Busy`;
    /// `InvalidArgument` for the key, or `AddressInvalid`.
    pub fn connect(
        addresses: impl IntoIterator<Item = impl Into<String>>,
        client_key: &str,
        group_id: GroupId,
    ) -> Result<Store> {
        Store::connect_timeout(addresses, client_key, group_id, Duration::MAX)
    }

    /// Like [`connect`](Store::connect), but fails with `Unreachable` or `Timeout` after `timeout`.
    /// The message says what each address has answered.
    pub fn connect_timeout(
        addresses: impl IntoIterator<Item = impl Into<String>>,
        client_key: &str,
        group_id: GroupId,
        timeout: Duration,
    ) -> Result<Store> {
        Store::connect_within(Endpoints::new(addresses, client_key)?, group_id, timeout.into())
    }

    internal! {
        /// For bindings, which may cancel it.
        fn connect_within(endpoints: Endpoints, group_id: GroupId, limits: CallLimits) -> Result<Store> {
            let remote = Remote { endpoints, group_id };
            let client = remote.open(limits)?;
            Ok(Store::new(client, Some(Arc::new(move |is_closing| remote.reopen(is_closing)))))
        }
    }

    /// For a simulator: like [`Store::connect`], but returns at once.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn of_router(scheduler: Scheduler, router: crate::Router, group_id: GroupId) -> Store {
        Store::new(StoreClient::of_router(scheduler, Arc::new(router), group_id), None)
    }

    /// Starts a store as a group of the program's own node, beside any other groups. Returns at
    /// once. Other processes can [attach](Store::attach) to it.
    ///
    /// **Errors**: those of [`Node::start_group`].
    pub fn start(node: &Node, options: GroupOptions) -> Result<Store> {
        Store::start_with(node, options, StoreMachine::into_machine)
    }

    /// Like [`Store::start`], but `wrap` puts a state machine of the program around the store's,
    /// for example to record its entries. It must be of the same kind, and pass on every call.
    pub fn start_with(
        node: &Node,
        options: GroupOptions,
        wrap: impl FnOnce(StoreMachine) -> Machine,
    ) -> Result<Store> {
        let disk = disk_of(&options)?;
        Store::start_on(node, options, disk, wrap)
    }

    internal! {
        /// For a simulator, whose `disk` takes the place of `store_directory`.
        fn start_on(
            node: &Node,
            options: GroupOptions,
            disk: Option<Arc<dyn Disk>>,
            wrap: impl FnOnce(StoreMachine) -> Machine,
        ) -> Result<Store> {
            let timeout = Duration::from_millis(options.proposal_timeout_ms);
            let scheduler = node.scheduler()?;
            let member = StoreMember::start(node, options, disk, false, wrap)?;
            Ok(Store::new(StoreClient::of_member(scheduler, timeout, member), None))
        }
    }

    /// Completes when this member has caught up with the leader, and serves.
    pub fn wait_ready(&self, timeout: Duration) -> Pending<'static, ()> {
        self.revision().map(|read| read.map(drop)).timeout(timeout)
    }

    /// Closes the store in this process: stops its group, or closes the node that `open` has
    /// opened. Waits end with `Closed`. Leases and locks that are still held count as lost, and
    /// expire: they are not revoked, since another thread may still rely on them. It completes
    /// after all other calls of the store, and their callbacks. So a callback that gets `Closed`
    /// must not call again.
    ///
    /// **Errors**: those of [`Node::close`].
    pub fn close(&self) -> Pending<'_, ()> {
        let client = self.owner.client(true);
        let reason = "the store waits for a callback, its disk, or a transfer of leadership";
        client.scheduler.close_after(client.clone().close()).waiting_for(|| reason.to_string())
    }

    /// For C: [`Node::join`] of the node that [`Store::close`] has closed, if there is one.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn join(&self) {
        if let Some(node) = self.owner.client(true).own_node.get() {
            node.join();
        }
    }

    /// For `raftctl serve`: the node of [`Store::open`], once this process runs it.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn own_node(&self) -> Option<Node> {
        self.owner.client(false).own_node.get().cloned()
    }
}

// Keys.
impl Store {
    /// A linearizable read of one key.
    pub fn get(&self, key: impl AsRef<[u8]>) -> Pending<'static, Option<Item>> {
        self.range(KeyRange::key(key)).map(|page| Ok(page?.items.pop()))
    }

    /// Reads a [`KeyRange`] or a [`Query`]. All items belong to one revision.
    ///
    /// **Errors**: `Compacted`, `FutureRevision`.
    pub fn range(&self, query: impl Into<Query>) -> Pending<'static, Page> {
        let query = query.into();
        self.run(|client, timeout| async move { client.range(query, client.within(timeout)).await })
            .without_effect()
    }

    internal! {
        /// Like [`Store::range`], but another process's member answers with only a few megabytes.
        /// `Query::after` continues.
        fn first_part(&self, query: Query) -> Pending<'static, Page> {
            self.ask(StoreRequest::Range(query), |answer| content!(answer, StoreAnswer::Range))
        }
    }

    /// Experimental: how much of the disk this member's file takes.
    ///
    /// **Errors**: `Unsupported` for a store in memory.
    pub fn file_bytes(&self) -> Pending<'static, u64> {
        self.ask(StoreRequest::FileBytes, |answer| content!(answer, StoreAnswer::FileBytes))
    }

    /// Experimental: gives the free space in this member's file back to the system, and returns
    /// [`Store::file_bytes`]. History takes space until it is compacted. The member serves no calls
    /// meanwhile, so pass a long timeout.
    ///
    /// **Errors**: `Unsupported` for a store in memory; `Io`, which also stops the member.
    pub fn defragment(&self) -> Pending<'static, u64> {
        self.ask(StoreRequest::Defragment, |answer| content!(answer, StoreAnswer::FileBytes))
    }

    /// Executes a [`Txn`], or a single [`Operation`].
    ///
    /// **Errors**: `QuotaExceeded`; `LeaseLost` if a put names a lease that has ended;
    /// `IdempotencyConflict`; `Compacted` and `FutureRevision` for its reads. Then nothing changes.
    pub fn txn(&self, txn: impl Into<Txn>) -> Pending<'static, TxnResult> {
        self.transact(txn.into(), Ok)
    }

    /// Creates or replaces a key, without a lease. Returns the revision of the change.
    pub fn put(
        &self,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
    ) -> Pending<'static, Revision> {
        self.put_with_lease(key, value, 0)
    }

    /// Like [`Store::put`], but the key is deleted when `lease` ends.
    pub fn put_with_lease(
        &self,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        lease: LeaseId,
    ) -> Pending<'static, Revision> {
        self.transact(Operation::put_with_lease(key, value, lease).into(), |done| Ok(done.revision))
    }

    /// Executes [`Operation::put_with_ttl`]. Returns the revision of the change.
    pub fn put_with_ttl(
        &self,
        key: impl AsRef<[u8]>,
        value: impl AsRef<[u8]>,
        ttl: Duration,
    ) -> Pending<'static, Revision> {
        self.transact(Operation::put_with_ttl(key, value, ttl).into(), |done| Ok(done.revision))
    }

    /// Deletes a key. Returns whether it existed.
    pub fn delete(&self, key: impl AsRef<[u8]>) -> Pending<'static, bool> {
        self.transact(Operation::delete(key).into(), |done| Ok(deleted(done)? > 0))
    }

    /// Deletes a range. Returns how many keys it had.
    pub fn delete_range(&self, range: KeyRange) -> Pending<'static, u64> {
        self.transact(Operation::Delete(range).into(), deleted)
    }

    /// Executes [`Txn::compare_and_set`]. Returns whether the key was put.
    pub fn compare_and_set(
        &self,
        key: impl AsRef<[u8]>,
        expected: Option<&[u8]>,
        value: impl AsRef<[u8]>,
    ) -> Pending<'static, bool> {
        self.transact(Txn::compare_and_set(key, expected, value), |done| Ok(done.succeeded))
    }

    /// Executes [`Operation::Increment`]. Returns the new value.
    pub fn increment(&self, key: impl AsRef<[u8]>, amount: i64) -> Pending<'static, i64> {
        self.transact(Operation::increment(key, amount).into(), |mut done| {
            content!(done.results.pop().ok_or_else(unexpected_answer), OperationResult::Increment)
        })
    }
}

// History.
impl Store {
    /// The current revision, read linearizably.
    pub fn revision(&self) -> Pending<'static, Revision> {
        self.read_status(Freshness::Linearizable).map(|status| Ok(status?.revision))
    }

    /// Watches the changes of `range` that follow this call.
    pub fn watch(&self, range: KeyRange) -> Pending<'static, Watch> {
        let store = self.clone();
        self.run(|client, timeout| async move {
            range.check()?;
            let status = client.status(Freshness::Linearizable, client.within(timeout)).await?;
            Ok(Watch::new(store, client, range, status.revision))
        })
        .without_effect()
    }

    /// Watches the changes of `range` after `revision`, such as that of a [`Page`].
    pub fn watch_after(&self, range: KeyRange, revision: Revision) -> Watch {
        Watch::new(self.clone(), self.owner.client(false).for_current_history(), range, revision)
    }

    /// The next changes of `range` after the revision `after`. Waits for up to `wait` if there are
    /// none. A member that has not reached `after` waits too. By default the call has no timeout.
    ///
    /// The result may have no events, also before `wait` has passed: every 15 seconds, after a
    /// takeover, and before an error, it reports how far other keys have advanced. Continue after
    /// its revision, and their compaction does not fail the watch.
    ///
    /// **Errors**: `Compacted`; `NoLeader` if this member has lost contact with its group. A
    /// [connected](Store::connect) store looks for another member for as long as it may wait.
    pub fn changes(
        &self,
        range: KeyRange,
        after: Revision,
        wait: Duration,
    ) -> Pending<'static, Changes> {
        self.run_wait(move |client, _| async move { client.changes(&range, after, wait).await })
            .waiting_for(|| "no change has arrived".to_string())
    }

    /// For a [`Watch`], which need not hold a whole revision.
    /// In a forked child, `client` is replaced.
    pub(super) fn next_part(
        &self,
        client: &mut Arc<StoreClient>,
        range: KeyRange,
        from: Cursor,
    ) -> Pending<'static, EventPage> {
        if client.scheduler.is_forked() {
            std::mem::forget(std::mem::replace(client, self.owner.client(false).for_call()));
        }
        let client = client.clone();
        self.run_wait(
            move |_, _| async move { client.next_part(&range, from, Duration::MAX).await },
        )
    }

    /// Drops the history before `revision`. This also happens automatically: see
    /// [`Limits`](super::Limits).
    ///
    /// **Errors**: `Compacted` if that has already happened; `FutureRevision`.
    pub fn compact(&self, revision: Revision) -> Pending<'static, ()> {
        self.command(Command::Compact(revision))
    }
}

// Leases and locks.
impl Store {
    /// Takes a lease that ends when it has not been renewed for `ttl`, which is rounded down to
    /// milliseconds and lies between [`TTL_MIN`](super::TTL_MIN) and [`TTL_MAX`](super::TTL_MAX).
    ///
    /// **Errors**: `QuotaExceeded`.
    pub fn lease(&self, ttl: Duration, renewal: Renewal) -> Pending<'static, Lease> {
        let store = self.clone();
        self.run(move |client, timeout| async move {
            Lease::grant(store, &client, (ttl, renewal), false, client.within(timeout)).await
        })
        .without_effect()
    }

    /// Renews a lease for a holder elsewhere, such as a client of this program. Returns its TTL.
    ///
    /// **Errors**: `LeaseLost`.
    pub fn renew_lease(&self, id: LeaseId) -> Pending<'static, Duration> {
        self.run(move |client, timeout| async move {
            let renewed = client.renew_by(id, client.within(timeout)).await?;
            renewed.map(|renewed| renewed.ttl).ok_or_else(|| lease_ended(id))
        })
    }

    /// Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may count
    /// it as valid until its next renewal.
    ///
    /// **Errors**: `LeaseLost`.
    pub fn revoke_lease(&self, id: LeaseId) -> Pending<'static, Revision> {
        self.run(move |client, timeout| async move {
            let revoked =
                client.write(Command::Revoke(id), WriteKind::Once, client.within(timeout));
            content!(revoked.await, Response::Done)
        })
    }

    /// The status of a lease, read linearizably; `None` if it has ended.
    pub fn lease_info(&self, id: LeaseId) -> Pending<'static, Option<LeaseInfo>> {
        self.ask(StoreRequest::Lease(id), |answer| content!(answer, StoreAnswer::Lease))
    }

    /// The ids of all leases in ascending order, read linearizably.
    pub fn leases(&self) -> Pending<'static, Vec<LeaseId>> {
        self.ask(StoreRequest::Leases, |answer| content!(answer, StoreAnswer::Leases))
    }

    /// Waits until this call holds the lock `name`, also through elections and outages. Waiters
    /// acquire it in the order of their arrival. A lock is not reentrant, and `a` and `a/b` are
    /// unrelated locks.
    ///
    /// By default the call has no timeout. [`Store::try_lock`] does not wait for another holder.
    ///
    /// **Errors**: `Timeout`, `QuotaExceeded`. The call then leaves the queue. If the grant of its
    /// lease was still under way, that lease expires: it has no key, and delays no one.
    pub fn lock(&self, name: impl AsRef<[u8]>, options: LockOptions) -> Pending<'static, Lock> {
        let store = self.clone();
        let name = copied(name);
        self.run_wait(|client, timeout| async move {
            Contender { store, client, name, options }.lock(timeout.unwrap_or(Duration::MAX)).await
        })
    }

    /// Like [`Store::lock`], but returns `None` if the lock has another holder.
    ///
    /// **Errors**: also `Busy`, while no lock is granted after a restore, a recovery or
    /// `raftctl start-empty`.
    pub fn try_lock(
        &self,
        name: impl AsRef<[u8]>,
        options: LockOptions,
    ) -> Pending<'static, Option<Lock>> {
        let store = self.clone();
        let name = copied(name);
        self.run_wait(|client, timeout| async move {
            Contender { store, client, name, options }.try_lock(timeout).await
        })
    }

    /// The key that holds the lock `name`, read linearizably. Its value is that of the holder's
    /// [`LockOptions`], and its `create_revision` the token.
    pub fn holder(&self, name: impl AsRef<[u8]>) -> Pending<'static, Option<Item>> {
        let name = copied(name);
        self.run(
            |client, timeout| async move { holder(&client, &name, client.within(timeout)).await },
        )
        .without_effect()
    }
}

// Operation.
impl Store {
    /// The store's group: its members, status, snapshots and backups. Do not propose to it.
    ///
    /// **Errors**: `NotFound` if another process runs the node.
    pub fn group(&self) -> Result<Group> {
        let client = self.owner.client(false);
        if client.scheduler.is_forked() || client.closing.is_set() {
            return Err(closed());
        }
        let message = "another process or handle runs the store's node: use `raftctl` on that node";
        client.group().ok_or_else(|| Error::rejected(Code::NotFound, message))
    }

    /// The status of the store, as this member has applied it. After a start, it waits until the
    /// member has replayed its log. It needs a quorum only if the store has not formed, or if it
    /// would go back in time after a takeover.
    pub fn status(&self) -> Pending<'static, StoreStatus> {
        self.read_status(Freshness::Replayed)
    }

    /// Changes limits on all members. Keys, leases and locks that exceed them stay.
    pub fn set_limits(&self, changes: impl Into<LimitChanges>) -> Pending<'static, ()> {
        self.command(Command::SetLimits(changes.into()))
    }

    /// [`Node::ready`], from whichever process runs the node.
    pub fn ready(&self) -> Pending<'static, bool> {
        self.health().map(|health| Ok(health?.ready))
    }

    /// [`Node::health`], from whichever process runs the node.
    pub fn health(&self) -> Pending<'static, Health> {
        self.ask(StoreRequest::Health, |answer| match answer? {
            StoreAnswer::Health(health) => Ok(health),
            _ => Err(unexpected_answer()),
        })
    }

    /// [`Node::metrics`], from whichever process runs the node.
    pub fn metrics(&self) -> Pending<'static, String> {
        self.ask(StoreRequest::Metrics, |answer| content!(answer, StoreAnswer::Metrics))
    }
}

impl Store {
    fn of_site(site: SharedDirectory, limits: CallLimits) -> Result<Store> {
        let site = Arc::new(site);
        Ok(Store::new(
            site.open(limits)?,
            Some(Arc::new(move |is_closing| site.reopen(is_closing))),
        ))
    }

    fn new(client: Arc<StoreClient>, reopen: Option<Reopen>) -> Store {
        let owner = HandleOwner { client, reopen, forked: OnceLock::new() };
        Store { owner: Arc::new(owner) }
    }

    internal! {
        /// For bindings: `close` waits for the calls that are made through it.
        fn scheduler(&self) -> Scheduler {
            self.owner.client(false).scheduler.clone()
        }
    }

    /// Runs a call as a task, which gets its timeout. A cancellation drops it at any point.
    fn run<T: Send + 'static, F>(
        &self,
        call: impl FnOnce(Arc<StoreClient>, Option<Duration>) -> F + Send + 'static,
    ) -> Pending<'static, T>
    where
        F: Future<Output = Result<T>> + Send,
    {
        let client = self.owner.client(false).for_call();
        Pending::with_limits(move |limits| {
            client.scheduler.clone().spawn(async move {
                if client.closing.is_set() {
                    return Err(closed());
                }
                let call = call(client, limits.timeout());
                limits.unless_ended(call).await
            })
        })
    }

    /// Runs a wait, which also ends when the store begins to close.
    fn run_wait<T: Send + 'static, F>(
        &self,
        call: impl FnOnce(Arc<StoreClient>, Option<Duration>) -> F + Send + 'static,
    ) -> Pending<'static, T>
    where
        F: Future<Output = Result<T>> + Send,
    {
        self.run(|client, timeout| async move {
            let _unfinished = client.unfinished();
            while_open(&client, call(client.clone(), timeout)).await
        })
        .without_effect()
    }

    fn read_status(&self, freshness: Freshness) -> Pending<'static, StoreStatus> {
        self.run(move |client, timeout| async move {
            client.status(freshness, client.within(timeout)).await
        })
        .without_effect()
    }

    fn transact<T: Send + 'static>(&self, txn: Txn, extract: Extract<T>) -> Pending<'static, T> {
        if txn.idempotency_key.is_some() || txn.is_read_only() {
            return self.run(move |client, timeout| async move {
                extract(client.repeatable_txn(txn, client.within(timeout)).await?)
            });
        }
        let client = self.owner.client(false).for_call();
        Pending::with_limits(move |limits| {
            let scheduler = client.scheduler.clone();
            let timeout = limits.timeout();
            scheduler.call(move |completer| client.write_once(txn, timeout, extract, completer))
        })
    }

    fn command(&self, command: Command) -> Pending<'static, ()> {
        self.run(|client, timeout| async move {
            client.write(command, WriteKind::Once, client.within(timeout)).await.map(drop)
        })
    }

    fn ask<T: Send + 'static>(
        &self,
        request: StoreRequest,
        extract: fn(Result<StoreAnswer>) -> Result<T>,
    ) -> Pending<'static, T> {
        self.run(move |client, timeout| async move {
            extract(client.call(&request, client.within(timeout)).await)
        })
        .without_effect()
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").finish_non_exhaustive()
    }
}

impl HandleOwner {
    /// The client of this process. If there can be none, calls fail with `Forked`.
    fn client(&self, is_closing: bool) -> &Arc<StoreClient> {
        let Some(reopen) = self.reopen.as_ref() else {
            return &self.client;
        };
        if !self.client.scheduler.is_forked() {
            return &self.client;
        }
        if self.forked.get().is_none()
            && let Ok(client) = reopen(is_closing || self.client.closing.is_set())
        {
            let owner =
                HandleOwner { client, reopen: Some(reopen.clone()), forked: OnceLock::new() };
            // If another thread was faster, this one closes.
            let _ = self.forked.set(Box::new(owner));
        }
        self.forked.get().map_or(&self.client, |owner| owner.client(is_closing))
    }
}

impl Drop for HandleOwner {
    fn drop(&mut self) {
        if self.client.scheduler.is_forked() {
            return std::mem::forget(self.client.clone());
        }
        let closing = self.client.scheduler.close_after(self.client.clone().close());
        // It is refused only in a forked child.
        let _ = closing.on_complete_quick(drop);
    }
}

fn deleted(mut done: TxnResult) -> Result<u64> {
    content!(done.results.pop().ok_or_else(unexpected_answer), OperationResult::Delete)
}
