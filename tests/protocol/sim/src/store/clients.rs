//! The clients of a store world. They do not wait for their calls, which go to any member.
//!
//! The store completes many calls at once, on the caller's stack, and dropping one of its handles
//! is a call too. So nothing here calls it, or drops a handle, while it holds the table.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use libraft::internals::ids::{GroupId, Index};
use libraft::store::{KeyRange, LeaseId, Revision, Txn};
use libraft::{Code, Error, Group, GroupOptions, Machine, Node, Outcome, Pending, Store};

use super::holdings::Holding;
use super::workload::{self, Action, Known, Workload};
use super::{HostedStore, Reply, Request, StoreObservation, status_of};
use crate::event::{Event, MS, RunId};
use crate::hub::{Hub, NodeRun};
use crate::machine::{RegisterMachine, lock};
use crate::node::Running;
use crate::observation::{CallId, Observation};
use crate::random::Random;

/// A node gets no further calls while this many are pending on it.
const PENDING_MAX: usize = 24;
/// The number of watchers of each group.
const WATCHERS: u64 = 3;

/// See the module. Clones share their state.
#[derive(Clone)]
pub struct StoreClients {
    pub(super) hub: Hub,
    pub(super) workload: Arc<Workload>,
    pub(super) table: Arc<Mutex<Table>>,
}

#[derive(Default)]
pub(super) struct Table {
    pub stores: BTreeMap<(RunId, GroupId), Store>,
    pub connected: BTreeMap<(RunId, GroupId), Store>,
    next_call: CallId,
    pending: BTreeMap<CallId, RunId>,
    /// The range of each watcher, and the revision through which it has received the events.
    cursors: BTreeMap<(GroupId, u64), (KeyRange, Revision)>,
    keyed: BTreeMap<GroupId, Vec<Txn>>,
    /// The leases that holders have received, oldest first.
    pub granted: BTreeMap<GroupId, Vec<LeaseId>>,
    pub holdings: Vec<Holding>,
}

/// The member to which a call goes.
#[derive(Clone)]
pub(super) struct Member {
    pub run: NodeRun,
    pub group_id: GroupId,
    /// The last entry that it had applied when the client chose it. `None` if a connected store in
    /// this run chooses the member.
    applied: Option<Index>,
}

impl Member {
    pub fn any(run: &NodeRun, group_id: GroupId) -> Member {
        Member { run: run.clone(), group_id, applied: None }
    }

    pub fn report(&self, seen: StoreObservation) {
        let place = self.run.place;
        let group_id = self.group_id;
        if self.applied.is_some() {
            return seen.report(&self.run, group_id);
        }
        self.run.observe(move |see| see(&Observation::Connected { place, group_id, seen: &seen }));
    }
}

impl StoreClients {
    pub(super) fn new(hub: &Hub, workload: Workload) -> StoreClients {
        StoreClients { hub: hub.clone(), workload: Arc::new(workload), table: Arc::default() }
    }

    /// Starts a store whose state machine is hosted by `machine`.
    pub fn start(
        &self,
        node: &Node,
        options: GroupOptions,
        machine: RegisterMachine,
    ) -> libraft::Result<Group> {
        let key = (machine.run.id, machine.group_id);
        let store = Store::start_on(node, options, machine.disk_of_hosted(), |store| {
            let hosted = Some(HostedStore::new(store, &machine.run, machine.group_id));
            Machine::deferred(RegisterMachine { hosted, ..machine })
        })?;
        let group = store.group()?;
        lock(&self.table).stores.insert(key, store);
        Ok(group)
    }

    pub fn store(&self, run: RunId, group_id: GroupId) -> Option<Store> {
        lock(&self.table).stores.get(&(run, group_id)).cloned()
    }

    pub fn stopped(&self, run: RunId, group_id: GroupId) -> Option<Store> {
        lock(&self.table).stores.remove(&(run, group_id))
    }

    /// Called when a run of a node has ended, and with it the clients in its process.
    pub fn on_run_ended(&self, run: RunId) {
        let mut table = lock(&self.table);
        table.pending.retain(|_, of| *of != run);
        let stores = std::mem::take(&mut table.stores).into_iter();
        let (stores, kept): (BTreeMap<_, _>, _) = stores.partition(|((of, _), _)| *of == run);
        table.stores = kept;
        let connected = std::mem::take(&mut table.connected).into_iter();
        let (connected, kept): (BTreeMap<_, _>, _) = connected.partition(|((of, _), _)| *of == run);
        table.connected = kept;
        let holdings = std::mem::take(&mut table.holdings).into_iter();
        let (holdings, kept): (Vec<_>, _) = holdings.partition(|it| it.member.run.id == run);
        table.holdings = kept;
        drop(table);
        drop((holdings, stores, connected));
    }

    /// Reports a call that has not completed.
    pub(super) fn not_completed(&self) -> Option<String> {
        let call = *lock(&self.table).pending.first_key_value()?.0;
        Some(format!("call {call} of the store has not completed"))
    }

    /// Makes a client's next call, to a member that has applied the entries through `applied`.
    /// Without that, it goes to a connected store.
    pub fn next_call(
        &self,
        host: &Running,
        group_id: GroupId,
        applied: Option<Index>,
        client: usize,
    ) {
        let run = &host.run;
        let mut random = Random::new(self.hub.core().random.next());
        let pause = random.between(1, self.workload.pause_max_ms) * MS;
        self.hub.core().after(pause, Event::Client { client });
        self.tend_holdings(&mut random);

        let pending = lock(&self.table).pending.values().filter(|of| **of == run.id).count();
        let Some(store) = self.store(run.id, group_id) else {
            return;
        };
        if pending >= PENDING_MAX {
            return;
        }
        let Some(status) = status_of(&store) else { return };
        let store = if applied.is_some() { Some(store) } else { self.connected(host, group_id) };
        let Some(store) = store else { return };
        let member = Member { run: run.clone(), group_id, applied };
        if status.limits != self.workload.limits && random.once_in(4) {
            return self.other(&member, "set_limits", store.set_limits(self.workload.limits));
        }
        let lease = recent(lock(&self.table).granted.get(&group_id), &mut random).unwrap_or(0);
        self.act(&store, &member, &Known { revision: status.revision, lease }, &mut random);
    }

    fn act(&self, store: &Store, member: &Member, known: &Known, random: &mut Random) {
        let group_id = member.group_id;
        let number = lock(&self.table).next_call;
        match self.workload.action(random) {
            Action::Txn => self.txn(store, member, self.workload.txn(random, number, known)),
            Action::KeyedTxn => {
                // Now and then it is the key of another transaction.
                let key =
                    number.saturating_sub(if random.once_in(8) { random.below(8) } else { 0 });
                let txn = self.workload.txn(random, number, known);
                let txn = txn.with_idempotency_key(key.to_string());
                lock(&self.table).keyed.entry(group_id).or_default().push(txn.clone());
                self.txn(store, member, txn);
            }
            Action::Repeat => {
                let Some(txn) = recent(lock(&self.table).keyed.get(&group_id), random) else {
                    return;
                };
                self.hub.count("store: keyed transactions repeated");
                self.txn(store, member, txn);
            }
            Action::Range => {
                let query = workload::query(random, known);
                self.call(member, Request::Range(query.clone()), store.range(query), Reply::Range);
            }
            Action::Watch => self.watch(store, member, known, random),
            Action::Lease => self.take_lease(store, member, random),
            Action::Lock => self.take_lock(store, member, random),
            Action::Compact => {
                self.other(
                    member,
                    "compact",
                    store.compact(workload::revision_near(random, known)),
                );
            }
            Action::Renew => self.other(member, "renew_lease", store.renew_lease(known.lease)),
            Action::Revoke => {
                member.report(StoreObservation::Revokes(known.lease));
                self.other(member, "revoke_lease", store.revoke_lease(known.lease));
            }
        }
    }

    fn txn(&self, store: &Store, member: &Member, txn: Txn) {
        self.call(member, Request::Txn(txn.clone()), store.txn(txn), Reply::Txn);
    }

    /// Continues one of the watches on this member, wherever it was before.
    fn watch(&self, store: &Store, member: &Member, known: &Known, random: &mut Random) {
        let watcher = (member.group_id, random.below(WATCHERS));
        let cursor = lock(&self.table).cursors.get(&watcher).cloned();
        let (range, after) = match cursor {
            Some(cursor) if !random.once_in(8) => cursor,
            _ => (workload::range(random), workload::revision_near(random, known)),
        };
        let timeout_ms = if random.once_in(4) { 0 } else { random.below(8_000) };
        let changes = store.changes(range.clone(), after, Duration::from_millis(timeout_ms));
        let request = Request::Changes { range: range.clone(), after };
        let table = self.table.clone();
        // After an error the watcher begins anew.
        lock(&table).cursors.remove(&watcher);
        self.call(member, request, changes, move |changes| {
            lock(&table).cursors.insert(watcher, (range, changes.revision));
            Reply::Changes(changes)
        });
    }

    pub(super) fn other<T: Send + 'static>(
        &self,
        member: &Member,
        what: &'static str,
        pending: Pending<'static, T>,
    ) {
        self.call(member, Request::Other(what), pending, |_| Reply::Other);
    }

    /// Submits a call. Its callback runs on the completion thread or at once, at random.
    pub(super) fn call<T: Send + 'static>(
        &self,
        member: &Member,
        request: Request,
        pending: Pending<'static, T>,
        receive: impl FnOnce(T) -> Reply + Send + 'static,
    ) {
        let run = member.run.clone();
        let member = member.clone();
        let mut table = lock(&self.table);
        let call = table.next_call;
        table.next_call += 1;
        table.pending.insert(call, run.id);
        drop(table);
        let applied = member.applied.unwrap_or(0);
        member.report(StoreObservation::Called { call, request, applied });
        let table = self.table.clone();
        let deliver = move |result: libraft::Result<T>| {
            if run.is_over() {
                return;
            }
            lock(&table).pending.remove(&call);
            let reply = result.map(receive);
            run.hub.count(reply.as_ref().map_or_else(error_counter, reply_counter));
            if member.applied.is_none() && reply.is_ok() {
                run.hub.count("store: answers to connected stores");
            }
            member.report(StoreObservation::Completed { call, reply });
        };
        let is_quick = self.hub.core().random.once_in(2);
        let submitted = if is_quick {
            pending.on_complete_quick(deliver)
        } else {
            pending.on_complete(deliver)
        };
        submitted.expect("the process has not forked");
    }
}

/// Mostly one of the last items.
fn recent<T: Clone>(items: Option<&Vec<T>>, random: &mut Random) -> Option<T> {
    items?.iter().rev().nth(random.skewed(0, 16) as usize).cloned()
}

fn reply_counter(reply: &Reply) -> &'static str {
    match reply {
        Reply::Txn(_) => "store: transactions",
        Reply::Range(_) => "store: ranges",
        Reply::Changes(changes) if changes.events.is_empty() => "store: watches without events",
        Reply::Changes(_) => "store: watches with events",
        Reply::Other => "store: other calls",
    }
}

fn error_counter(error: &Error) -> &'static str {
    match error.code {
        Code::QuotaExceeded if error.message.contains("idempotency") => {
            "store: answers idempotency table full"
        }
        Code::QuotaExceeded => "store: answers quota exceeded",
        Code::Compacted => "store: answers compacted",
        Code::FutureRevision => "store: answers future revision",
        Code::LeaseLost => "store: answers lease lost",
        Code::IdempotencyConflict => "store: answers idempotency conflict",
        Code::OutcomeLost if error.message.contains("idempotency") => "store: answers key expired",
        _ if error.outcome == Outcome::Unknown => "store: answers with an unknown outcome",
        _ => "store: answers with another error",
    }
}
