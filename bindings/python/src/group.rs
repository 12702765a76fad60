//! The Python class `Group`.

use std::sync::Arc;
use std::time::Duration;

use libraft::{Completion, Pending};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyBytes, PyList};

use crate::arguments::{bytes, number, type_name};
use crate::call::{Call, Value};
use crate::change::steps;
use crate::error::{wrong_type, OrRaise};
use crate::event::EventHub;
use crate::future::{seconds, Future};
use crate::interface;
use crate::interpreter::Process;
use crate::started::{GroupState, StartedGroup};
use crate::storage::storage;

/// How long `wait_ready`, `wait_for_room` and `drain` wait by default.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// A group that runs on a node. Proposals, reads and membership changes are made through it.
///
/// Every method may be called from any thread, and none blocks. Methods that take time return a
/// Future. If a call is refused at once, for example because the proposal is too large or the node
/// is closed, the call itself raises the error. The Future raises all other errors.
#[pyclass(frozen, weakref, module = "libraft")]
pub struct Group {
    /// Keeps the node, or the store, open as long as the group exists.
    _owner: Arc<dyn Send + Sync>,
    process: Process,
    group: libraft::Group,
    events: Arc<EventHub>,
    state: Arc<GroupState>,
}

impl Group {
    pub fn new(owner: Arc<dyn Send + Sync>, started: StartedGroup) -> Group {
        let StartedGroup { group, events, state } = started;
        Group { _owner: owner, process: Process::default(), group, events, state }
    }

    /// Starts a call, whose completion `value` converts. The completer is quick, because it does
    /// not need the interpreter's lock.
    fn start<T: Send + 'static>(
        &self,
        py: Python<'_>,
        value: fn(T) -> Value,
        begin: Pending<'_, T>,
    ) -> PyResult<Future> {
        self.process.check().or_raise(py)?;
        let call = Call::of_group(&self.state);
        let pending = call.clone();
        let begun = begin.on_complete_quick(move |result| pending.complete(result.map(value)));
        begun.inspect_err(|error| self.state.mark_raised(error)).or_raise(py)?;
        Ok(Future(call))
    }
}

#[pymethods]
impl Group {
    /// The group's id.
    #[getter]
    fn group_id(&self) -> u64 {
        self.group.group_id()
    }

    /// Whether this is the group's state machine.
    fn _has_machine(&self, machine: &Bound<'_, PyAny>) -> bool {
        self.state.has_machine(machine)
    }

    /// Waits until the group has a leader and this node has applied what was committed before.
    ///
    /// Returns a Future of None. It raises the group's failure if it has one, or UnavailableError
    /// after `timeout` seconds.
    #[pyo3(signature = (timeout=None), text_signature = "($self, timeout=30.0)")]
    fn wait_ready(&self, py: Python<'_>, timeout: Option<&Bound<'_, PyAny>>) -> PyResult<Future> {
        let timeout = timeout_of(timeout)?;
        self.start(py, |_| Value::Nothing, self.group.wait_ready(timeout))
    }

    /// Proposes an entry. You can call this on any member: a follower sends the proposal to the
    /// leader.
    ///
    /// Returns a Future of a Completion. It is done once the entry is committed and applied on this
    /// node. The Completion contains what `apply` returned for the entry on this node.
    ///
    /// If the `outcome` of an error is REJECTED, the proposal had no effect: propose again if the
    /// error is `retriable`. If it is UNKNOWN, the entry may have been applied: check your state
    /// first.
    ///
    /// An entry that makes `apply` raise stops the group on every member, and again after each
    /// restart, because all members apply the same entries. So check a command before you propose
    /// it, catch errors in `apply`, and return them as results.
    ///
    /// A change of leadership delays a proposal, but does not make it fail.
    ///
    /// Raises:
    ///     UnavailableError: It had no effect: propose it again. Code.BUSY means that too much is
    ///         pending: first wait for completions, or for `wait_for_room`.
    ///     OutcomeUnknownError: It may have been applied. For example, it took longer than
    ///         `proposal_timeout_ms`, or this node received a snapshot in place of the entry.
    ///     UsageError: The entry is empty, or exceeds `proposal_bytes_max`.
    fn propose(&self, py: Python<'_>, data: &Bound<'_, PyAny>) -> PyResult<Future> {
        let data = bytes(data, "a proposal")?;
        self.start(py, Value::Completion, self.group.propose(data.as_bytes()))
    }

    /// Proposes many entries at once, which is faster than one by one.
    ///
    /// Either all entries are accepted or none. Returns a Future of a list with a Completion or an
    /// Error for each entry. Check each one: some entries of an accepted batch may still fail, for
    /// example with Code.BUSY when the leader is overloaded.
    ///
    /// The call itself raises the same errors as `propose`.
    fn propose_batch(&self, py: Python<'_>, entries: &Bound<'_, PyAny>) -> PyResult<Future> {
        self.process.check().or_raise(py)?;
        let (data, offsets) = flatten(entries)?;
        self.start(py, Value::Batch, self.group.propose_packed(&data, &offsets))
    }

    /// Waits after Code.BUSY or Code.NO_SPACE until it is worth proposing again.
    ///
    /// Returns a Future of None. When it is done, there is room for the proposal that was refused
    /// last, and at least half of the limits on pending proposals is free. The room is shared:
    /// others may propose first. A follower waits longer after each refusal by its leader.
    ///
    /// The Future raises the group's failure if it has one. It raises UnavailableError after
    /// `timeout` seconds, or if 1,024 calls are waiting for room already.
    #[pyo3(signature = (timeout=None), text_signature = "($self, timeout=30.0)")]
    fn wait_for_room(
        &self,
        py: Python<'_>,
        timeout: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Future> {
        let timeout = timeout_of(timeout)?;
        self.start(py, |_| Value::Nothing, self.group.wait_for_room(timeout))
    }

    /// Makes a read linearizable: await this, then read your state.
    ///
    /// Returns a Future of an index. It is done once this node has applied everything that was
    /// committed before the call.
    fn read_index(&self, py: Python<'_>) -> PyResult<Future> {
        self.start(py, index_of, self.group.read_index())
    }

    /// Changes the membership. All steps take effect together.
    ///
    /// You can call this on any member: a follower forwards it to the leader. Nodes to be added
    /// must be running. The change waits until it is safe: until the new voters have caught up, and
    /// a majority of the future voters responds. The timeout is paused while the new voters catch
    /// up.
    ///
    /// Returns a Future of the index at which the new membership takes effect.
    ///
    /// Raises:
    ///     NotLeaderError: The leadership has moved meanwhile: call again.
    ///     UnavailableError: Another change is in progress (Code.MEMBERSHIP_BUSY), or the members
    ///         that the message names do not answer or have not caught up (Code.TIMEOUT).
    ///     OutcomeUnknownError: The change was proposed, and may still take effect.
    ///     UsageError: The change is impossible, or a catalog decides on the group's members: use
    ///         `Catalog.set_members`.
    fn change_membership(&self, py: Python<'_>, changes: &Bound<'_, PyAny>) -> PyResult<Future> {
        let steps = steps(changes)?;
        self.start(py, index_of, self.group.change_membership(steps))
    }

    /// Transfers the leadership to the node `to`. Call this on the leader.
    ///
    /// Returns a Future of None, which is done when another member leads. That one keeps the
    /// leadership, whatever its `priority`, until it fails, stops or is drained.
    fn transfer_leadership(&self, py: Python<'_>, to: &Bound<'_, PyAny>) -> PyResult<Future> {
        let to = number(to, "`to`")?;
        self.start(py, |_| Value::Nothing, self.group.transfer_leadership(to))
    }

    /// Takes a snapshot of this node's state. Returns a Future of its index.
    fn take_snapshot(&self, py: Python<'_>) -> PyResult<Future> {
        self.start(py, index_of, self.group.take_snapshot())
    }

    /// Backs up the state of this node to `archive`, a Storage, while the group keeps running.
    ///
    /// You can call this on any member. Only the parts of the state that the archive lacks are
    /// written. An archive may hold backups of many groups.
    ///
    /// Returns a Future of a Backup, which is done when the backup is durable. A failed backup does
    /// not affect the group, and the next one resumes from what the archive already holds.
    ///
    /// Raises:
    ///     StateMachineError: `save_snapshot` or `prepare_snapshot` failed.
    ///     UnavailableError: This node lags or has no leader, so the backup could lack entries.
    ///     Error: The archive failed.
    fn backup(&self, py: Python<'_>, archive: &Bound<'_, PyAny>) -> PyResult<Future> {
        self.process.check().or_raise(py)?;
        let archive = storage(archive, "`archive`")?;
        self.start(py, Value::Backup, self.group.backup(archive))
    }

    /// The status of the group's replica on this node.
    fn status<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.process.check().or_raise(py)?;
        interface::group_status(py, &self.group.status().or_raise(py)?)
    }

    /// The group's members, as far as this node knows them.
    fn members<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        self.process.check().or_raise(py)?;
        let members = self.group.members().or_raise(py)?;
        let members: Vec<_> =
            members.iter().map(|member| interface::member(py, member)).collect::<PyResult<_>>()?;
        PyList::new(py, members)
    }

    /// The group's events from now on, until the group stops. Read them with `for` or `async for`.
    /// Any number of these iterators may be used at the same time.
    fn events<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        self.process.check().or_raise(py)?;
        CLASS.import(py, "libraft.listener", "Events")?.call1((self.events.listen(),))
    }

    /// Stops the group on this node, and keeps its data. Returns a Future that is done when the
    /// group has stopped.
    ///
    /// It waits for `destroy`, unless a callback is suspended in an `await` or saves a prepared
    /// snapshot. `destroy` then follows that callback, and precedes the next `open` of the group
    /// and the catalog's `delete`.
    fn stop(&self, py: Python<'_>) -> PyResult<Future> {
        self.start(py, |()| Value::Nothing, self.group.stop())
    }

    /// Objects are equal if they are of the same start of a group.
    fn __eq__(&self, other: &Group) -> bool {
        Arc::ptr_eq(&self.events, &other.events)
    }

    fn __hash__(&self) -> u64 {
        self.group.group_id()
    }

    fn __repr__(&self) -> String {
        format!("<libraft.Group {}>", self.group.group_id())
    }
}

pub fn timeout_of(timeout: Option<&Bound<'_, PyAny>>) -> PyResult<Duration> {
    match timeout {
        Some(_) => Ok(seconds(timeout)?.unwrap_or(Duration::MAX)),
        None => Ok(READY_TIMEOUT),
    }
}

fn index_of(completion: Completion) -> Value {
    Value::Index(completion.index)
}

/// Concatenates the entries. Also returns the offset of each entry, and the end of the last.
fn flatten(entries: &Bound<'_, PyAny>) -> PyResult<(Vec<u8>, Vec<usize>)> {
    let mut data = Vec::new();
    let mut offsets = vec![0];
    let mut push = |entry: &Bound<'_, PyAny>| -> PyResult<()> {
        match entry.cast::<PyBytes>() {
            Ok(entry) => data.extend_from_slice(entry.as_bytes()),
            Err(_) => data.extend_from_slice(bytes(entry, "an entry of the batch")?.as_bytes()),
        }
        offsets.push(data.len());
        Ok(())
    };
    if let Ok(list) = entries.cast::<PyList>() {
        list.iter().try_for_each(|entry| push(&entry))?;
        return Ok((data, offsets));
    }
    // Text and bytes can be iterated over too, but are not a batch.
    let Some(iterator) = entries.try_iter().ok().filter(|_| bytes(entries, "").is_err()) else {
        let message = format!("a batch must be a list of bytes, not {}", type_name(entries));
        return Err(wrong_type(entries.py(), &message));
    };
    for entry in iterator {
        push(&entry?)?;
    }
    Ok((data, offsets))
}
