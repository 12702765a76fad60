//! The native half of `libraft.Store` and `libraft.AsyncStore`. Its calls never block.

use std::sync::Arc;
use std::time::Duration;

use libraft::lock::Mutex;
use libraft::store::{LockOptions, OperationResult, Renewal, Txn, TxnResult};
use libraft::{Code, Error, GroupOptions, Pending, Store};
use pyo3::prelude::*;
use pyo3::types::PyDict;

use crate::arguments::{boolean, data, number, path};
use crate::call::{Call, Value};
use crate::error::OrRaise;
use crate::event::EventHub;
use crate::future::{duration, seconds, Future};
use crate::group::Group;
use crate::interface::{group_options, node_options};
use crate::interpreter::{Detached, Process};
use crate::item::ToPython;
use crate::lease::{NativeLease, NativeLock};
use crate::lifecycle::OpenStore;
use crate::log;
use crate::started::{GroupState, StartedGroup};
use crate::txn::{lease_id, parts, query, Argument, Compare, KeyRange, Operation};
use crate::wait::NativeWait;
use crate::watch::NativeWatch;

/// What `Store` and `AsyncStore` call.
#[pyclass(frozen, module = "libraft._libraft")]
pub struct NativeStore {
    open: Arc<OpenStore>,
    /// A group has one listener, so all its objects share this. Locked only while attached to the
    /// interpreter and without calling Python, so never during a fork.
    events: Mutex<Option<(Process, Arc<EventHub>)>>,
}

#[pymethods]
impl NativeStore {
    /// Takes the keyword arguments of `Node.open` and of `Node.start_group`. Blocks.
    #[staticmethod]
    fn open(
        py: Python<'_>,
        node: &Bound<'_, PyDict>,
        group_id: Argument<'_, '_>,
        group: &Bound<'_, PyDict>,
    ) -> PyResult<NativeStore> {
        let (node, group_id) = (node_options(py, Some(node))?, number(group_id, "`group_id`")?);
        let group = GroupOptions { group_id, ..group_options(py, Some(group))? };
        log::start();
        py.detached(|| OpenStore::new(Store::open(node, group)?)).map(NativeStore::new).or_raise(py)
    }

    /// See `Store.attach`. Blocks.
    #[staticmethod]
    fn attach(
        py: Python<'_>,
        directory: Argument<'_, '_>,
        group_id: Argument<'_, '_>,
    ) -> PyResult<NativeStore> {
        let (directory, id) = (path(directory, "`directory`")?, number(group_id, "`group_id`")?);
        log::start();
        let attach = || OpenStore::new(Store::attach(directory, id)?);
        py.detached(attach).map(NativeStore::new).or_raise(py)
    }

    /// See `Store.wait_ready`.
    fn wait_ready(&self, py: Python<'_>, timeout: Argument<'_, '_>) -> PyResult<Future> {
        let timeout = limit(timeout)?;
        start(py, self.store(py)?.wait_ready(timeout), Ok)
    }

    /// See `Store.close`.
    fn close(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.store(py)?.close(), Ok)
    }

    /// See `Store.group`.
    fn group(&self, py: Python<'_>) -> PyResult<Group> {
        let group = self.store(py)?.group().or_raise(py)?;
        if let Some(started) = self.open.group_on_node() {
            return Ok(Group::new(self.open.clone(), started));
        }
        let events = self.events_of(&group).or_raise(py)?;
        Ok(Group::new(self.open.clone(), StartedGroup { group, events, state: GroupState::new(0) }))
    }

    /// See `Store.status`.
    fn status(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.store(py)?.status(), Ok)
    }

    /// Changes the limits that `changes` names, unless their value is None.
    fn set_limits(&self, py: Python<'_>, changes: &Bound<'_, PyDict>) -> PyResult<Future> {
        let given = |name: &str| {
            let value = changes.get_item(name)?.filter(|value| !value.is_none());
            value.map(|value| number(&value, &format!("`{name}`"))).transpose()
        };
        let (quota, history) = (given("quota_bytes")?, given("history_ms")?);
        let (window, kept) = (given("idempotency_window_ms")?, given("idempotency_bytes_max")?);
        let lock_ttl = given("lock_ttl_ms_max")?;
        let (store, call) = (self.store(py)?.clone(), Arc::new(Call::default()));
        // The linearizable read makes the status current.
        chain(call.clone(), store.revision(), move |call, _| {
            chain(call, store.status(), move |call, status| {
                let mut limits = status.limits;
                limits.quota_bytes = quota.unwrap_or(limits.quota_bytes);
                limits.history_ms = history.unwrap_or(limits.history_ms);
                limits.idempotency_window_ms = window.unwrap_or(limits.idempotency_window_ms);
                limits.idempotency_bytes_max = kept.unwrap_or(limits.idempotency_bytes_max);
                limits.lock_ttl_ms_max = lock_ttl.unwrap_or(limits.lock_ttl_ms_max);
                chain(call, store.set_limits(limits), |call, ()| call.complete(Ok(Value::Nothing)));
            });
        });
        Ok(Future(call))
    }

    /// See `Store.health`.
    fn health(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.store(py)?.health(), Ok)
    }

    /// See `Store.metrics`.
    fn metrics(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.store(py)?.metrics(), Ok)
    }

    /// See `Store.get`.
    fn get(&self, py: Python<'_>, key: Argument<'_, '_>) -> PyResult<Future> {
        start(py, self.store(py)?.get(data(key, "`key`")?), Ok)
    }

    /// See `Store.range`.
    fn range(
        &self,
        py: Python<'_>,
        keys: &KeyRange,
        revision: Argument<'_, '_>,
        limit: Argument<'_, '_>,
        keys_only: Argument<'_, '_>,
        local: Argument<'_, '_>,
    ) -> PyResult<Future> {
        let query = query(keys, Some(revision), Some(limit), Some(keys_only))?;
        start(py, self.store(py)?.range(query.with_local(boolean(local, "`local`")?)), Ok)
    }

    /// See `Store.txn`.
    fn txn(
        &self,
        compares: Argument<'_, '_>,
        then: Argument<'_, '_>,
        otherwise: Argument<'_, '_>,
        idempotency_key: Argument<'_, '_>,
    ) -> PyResult<Future> {
        let compare = |it: Argument<'_, '_>| Some(it.cast::<Compare>().ok()?.get().0.clone());
        let operation = |it: Argument<'_, '_>| Some(it.cast::<Operation>().ok()?.get().0.clone());
        let txn = Txn::new()
            .when(parts(compares, "`compares`", "Compare", compare)?)
            .then(parts(then, "`then`", "Operation", operation)?)
            .otherwise(parts(otherwise, "`otherwise`", "Operation", operation)?);
        self.transact(txn, idempotency_key, Ok)
    }

    /// Executes one operation. The result is the revision.
    fn put(&self, operation: &Operation, idempotency_key: Argument<'_, '_>) -> PyResult<Future> {
        self.transact(operation.0.clone().into(), idempotency_key, |done| Ok(done.revision))
    }

    /// Executes a deletion. The result is whether it has deleted a key.
    fn delete(&self, operation: &Operation, idempotency_key: Argument<'_, '_>) -> PyResult<Future> {
        let existed = |done| Ok(only_result(done)? != OperationResult::Delete(0));
        self.transact(operation.0.clone().into(), idempotency_key, existed)
    }

    /// Executes a deletion or an increment. The result is that of the operation.
    fn count(&self, operation: &Operation, idempotency_key: Argument<'_, '_>) -> PyResult<Future> {
        self.transact(operation.0.clone().into(), idempotency_key, only_result)
    }

    /// See `Store.compare_and_set`.
    fn compare_and_set(
        &self,
        key: Argument<'_, '_>,
        expected: Argument<'_, '_>,
        value: Argument<'_, '_>,
        idempotency_key: Argument<'_, '_>,
    ) -> PyResult<Future> {
        let expected = given(expected).map(|it| data(it, "`expected`")).transpose()?;
        let (key, value) = (data(key, "`key`")?, data(value, "`value`")?);
        let txn = Txn::compare_and_set(key, expected.as_deref(), value);
        self.transact(txn, idempotency_key, |done| Ok(done.succeeded))
    }

    /// See `Store.revision`.
    fn revision(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.store(py)?.revision(), Ok)
    }

    /// See `Store.compact`.
    fn compact(&self, py: Python<'_>, revision: Argument<'_, '_>) -> PyResult<Future> {
        start(py, self.store(py)?.compact(number(revision, "`revision`")?), Ok)
    }

    /// See `Store.changes`.
    fn changes(
        &self,
        py: Python<'_>,
        keys: &KeyRange,
        after: Argument<'_, '_>,
        timeout: Argument<'_, '_>,
    ) -> PyResult<NativeWait> {
        let (after, timeout) = (number(after, "`after`")?, limit(timeout)?);
        let begin = |store: &Store| store.changes(keys.0.clone(), after, timeout);
        NativeWait::start(py, &self.open, begin, |py, _, it| Ok(it.to_python(py)?.unbind()))
    }

    /// Watches the changes that follow this call.
    fn watch(&self, py: Python<'_>, keys: &KeyRange) -> PyResult<NativeWait> {
        // The watch outlives this wait, so it must not have the handle that the wait cancels.
        let begun = self.store(py)?.watch(keys.0.clone());
        NativeWait::start(
            py,
            &self.open,
            |_| begun,
            |py, open, watch| Ok(Py::new(py, NativeWatch::new(open, watch))?.into_any()),
        )
    }

    /// Watches the changes after a revision.
    fn watch_after(
        &self,
        py: Python<'_>,
        keys: &KeyRange,
        after: Argument<'_, '_>,
    ) -> PyResult<NativeWatch> {
        let watch = self.store(py)?.watch_after(keys.0.clone(), number(after, "`after`")?);
        Ok(NativeWatch::new(self.open.clone(), watch))
    }

    /// See `Store.lease`.
    fn lease(
        &self,
        py: Python<'_>,
        ttl: Argument<'_, '_>,
        auto_renew: Argument<'_, '_>,
    ) -> PyResult<NativeWait> {
        let (ttl, is_automatic) = (ttl_of(ttl)?, boolean(auto_renew, "`auto_renew`")?);
        let renewal = if is_automatic { Renewal::Automatic } else { Renewal::Manual };
        NativeWait::start(py, &self.open, |store| store.lease(ttl, renewal), NativeLease::keep)
    }

    /// See `Store.renew_lease`.
    fn renew_lease(&self, py: Python<'_>, lease: Argument<'_, '_>) -> PyResult<Future> {
        start(py, self.store(py)?.renew_lease(lease_id(lease)?), Ok)
    }

    /// See `Store.revoke_lease`.
    fn revoke_lease(&self, py: Python<'_>, lease: Argument<'_, '_>) -> PyResult<Future> {
        start(py, self.store(py)?.revoke_lease(lease_id(lease)?), Ok)
    }

    /// See `Store.lease_info`.
    fn lease_info(&self, py: Python<'_>, lease: Argument<'_, '_>) -> PyResult<Future> {
        start(py, self.store(py)?.lease_info(lease_id(lease)?), Ok)
    }

    /// See `Store.leases`.
    fn leases(&self, py: Python<'_>) -> PyResult<Future> {
        start(py, self.store(py)?.leases(), Ok)
    }

    /// See `Store.lock`.
    fn lock(
        &self,
        py: Python<'_>,
        name: Argument<'_, '_>,
        ttl: Argument<'_, '_>,
        value: Argument<'_, '_>,
        timeout: Argument<'_, '_>,
    ) -> PyResult<NativeWait> {
        let name = data(name, "`name`")?;
        let options = lock_options(ttl, value)?.with_timeout(limit(timeout)?);
        NativeWait::start(py, &self.open, |store| store.lock(name, options), NativeLock::keep)
    }

    /// See `Store.try_lock`.
    fn try_lock(
        &self,
        py: Python<'_>,
        name: Argument<'_, '_>,
        ttl: Argument<'_, '_>,
        value: Argument<'_, '_>,
    ) -> PyResult<NativeWait> {
        let (name, options) = (data(name, "`name`")?, lock_options(ttl, value)?);
        NativeWait::start(
            py,
            &self.open,
            |store| store.try_lock(name, options),
            |py, open, lock| lock.map_or(Ok(py.None()), |lock| NativeLock::keep(py, open, lock)),
        )
    }

    /// See `Store.holder`.
    fn holder(&self, py: Python<'_>, name: Argument<'_, '_>) -> PyResult<Future> {
        start(py, self.store(py)?.holder(data(name, "`name`")?), Ok)
    }
}

impl NativeStore {
    pub fn new(open: Arc<OpenStore>) -> NativeStore {
        NativeStore { open, events: Mutex::default() }
    }

    /// Holds the lock throughout, because a second hub would end the events of the first.
    fn events_of(&self, group: &libraft::Group) -> libraft::Result<Arc<EventHub>> {
        let mut events = self.events.lock();
        let known = events.clone().filter(|(process, _)| process.is_current());
        let hub = known.map_or_else(|| EventHub::of(group), |(_, hub)| Ok(hub))?;
        *events = Some((Process::default(), hub.clone()));
        Ok(hub)
    }

    fn store(&self, py: Python<'_>) -> PyResult<&Store> {
        self.open.store().or_raise(py)
    }

    fn transact<T: ToPython>(
        &self,
        mut txn: Txn,
        idempotency_key: Argument<'_, '_>,
        extract: fn(TxnResult) -> libraft::Result<T>,
    ) -> PyResult<Future> {
        let (py, key) = (idempotency_key.py(), given(idempotency_key));
        txn.idempotency_key = key.map(|key| data(key, "`idempotency_key`")).transpose()?;
        start(py, self.store(py)?.txn(txn), extract)
    }
}

/// Starts a call. The completer is quick, because it does not need the interpreter's lock.
pub fn start<T: Send + 'static, U: ToPython>(
    py: Python<'_>,
    begin: Pending<'_, T>,
    extract: fn(T) -> libraft::Result<U>,
) -> PyResult<Future> {
    let call = Arc::new(Call::default());
    let pending = call.clone();
    let complete = move |result: libraft::Result<T>| {
        pending.complete(result.and_then(extract).map(|value| Value::Store(Box::new(value))));
    };
    begin.on_complete_quick(complete).or_raise(py)?;
    Ok(Future(call))
}

/// Calls `next` when `step` has succeeded, or else fails the call.
fn chain<T: Send + 'static>(
    call: Arc<Call>,
    step: Pending<'_, T>,
    next: impl FnOnce(Arc<Call>, T) + Send + 'static,
) {
    let pending = call.clone();
    let begun = step.on_complete_quick(move |result| match result {
        Ok(value) => next(pending, value),
        Err(error) => pending.complete(Err(error)),
    });
    if let Err(error) = begun {
        call.complete(Err(error));
    }
}

fn only_result(mut done: TxnResult) -> libraft::Result<OperationResult> {
    let missing = || Error::unknown(Code::Internal, "the store's answer has no result");
    done.results.pop().ok_or_else(missing)
}

fn given<'a, 'py>(value: Argument<'a, 'py>) -> Option<Argument<'a, 'py>> {
    (!value.is_none()).then_some(value)
}

/// A timeout in seconds. None means no limit.
fn limit(timeout: Argument<'_, '_>) -> PyResult<Duration> {
    Ok(seconds(given(timeout))?.unwrap_or(Duration::MAX))
}

/// Rounds to the nearest millisecond. The store rounds down, and 0.3 is slightly less than 300 ms.
fn ttl_of(ttl: Argument<'_, '_>) -> PyResult<Duration> {
    let ttl = duration(ttl, "`ttl`")?.unwrap_or(Duration::MAX);
    Ok(ttl.saturating_add(Duration::from_micros(500)))
}

fn lock_options(ttl: Argument<'_, '_>, value: Argument<'_, '_>) -> PyResult<LockOptions> {
    Ok(LockOptions::default().with_ttl(ttl_of(ttl)?).with_value(data(value, "`value`")?))
}
