//! The Python class `Node`.

use std::sync::Arc;

use libraft::runtime::is_library_thread;
use libraft::{Credentials, GroupOptions, Health};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyDict, PyTuple, PyType};

use crate::arguments::{bytes, number, pem, text, type_name};
use crate::call::{runs, would_deadlock, Call, Value};
use crate::catalog::Catalog;
use crate::connector::detach_socket;
use crate::error::{to_exception, wrong_type, OrRaise};
use crate::future::{Future, Ready};
use crate::group::{timeout_of, Group};
use crate::interface::{self, group_options, node_options};
use crate::interface::{open_options, open_signature, start_group_options, start_group_signature};
use crate::interpreter::{exclusively, Detached};
use crate::lifecycle::{OpenNode, OpenStore};
use crate::log;
use crate::machine::{running_loop, Checked};
use crate::started::GroupState;
use crate::store::NativeStore;

/// A member of a cluster: an address, a data directory, and the groups that run on it.
///
/// Open one with `Node.open`. Every method may be called from any thread. Close the node when it is
/// no longer needed, best with `with` or `async with`; after that the data directory can be opened
/// again. A node that was not closed begins to close when it is garbage-collected, and at the end
/// of the program.
#[pyclass(frozen, weakref, module = "libraft")]
pub struct Node {
    open: Arc<OpenNode>,
}

#[pymethods]
impl Node {
    /// Python's own error would not say how to get a node.
    #[new]
    #[pyo3(signature = (*_arguments, **_options))]
    fn new(
        py: Python<'_>,
        _arguments: &Bound<'_, PyTuple>,
        _options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Node> {
        let message = "a node is not made by `Node(...)`, but by \
                       `Node.open(cluster=..., node_id=..., directory=...)`";
        Err(wrong_type(py, message))
    }

    #[doc = open_signature!()]
    /// Opens a node: its data directory, its log, and its address.
    ///
    /// Blocks while the log is recovered; other threads continue.
    ///
    #[doc = open_options!()]
    ///
    /// Raises:
    ///     UsageError: An option is missing or wrong; the message says which.
    ///     OperationalError: The address to listen on is in use, or the data directory cannot be
    ///         used: it is open already, belongs to another node, is damaged or is not writable.
    ///     UnavailableError: The disk is full.
    #[classmethod]
    #[pyo3(signature = (**options), text_signature = None)]
    fn open(
        _class: &Bound<'_, PyType>,
        py: Python<'_>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Node> {
        let options = node_options(py, options)?;
        log::start();
        let open = py.detached(|| OpenNode::open(options)).or_raise(py)?;
        Ok(Node { open })
    }

    #[doc = start_group_signature!()]
    /// Starts a group on this node, or resumes the one that is in its data directory.
    ///
    /// Returns at once. Later failures, such as a state machine that cannot `open`, are raised by
    /// `wait_ready` and by every other call of the group. If callbacks of the state machine are
    /// coroutines, call this from a coroutine: they run on its event loop.
    ///
    #[doc = start_group_options!()]
    ///
    /// Raises:
    ///     UsageError: An option is wrong, or the group runs on this node already.
    ///     ClosedError: The node is closed.
    #[pyo3(signature = (group_id, machine, **options), text_signature = None)]
    fn start_group(
        &self,
        py: Python<'_>,
        group_id: &Bound<'_, PyAny>,
        machine: &Bound<'_, PyAny>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Group> {
        let group_id = number(group_id, "`group_id`")?;
        let options = GroupOptions { group_id, ..group_options(py, options)? };
        self.open.process.check().or_raise(py)?;
        let checked = Checked::new(machine, running_loop(py)?, "start_group")?;
        let state = GroupState::with_machine(checked.callback_loop(), machine);
        let machine = checked.into_machine(Arc::downgrade(&self.open), group_id);
        let start = || self.open.started.add(self.open.node.start_group(options, machine)?, state);
        Ok(Group::new(self.open.clone(), exclusively(py, start).or_raise(py)?))
    }

    /// Starts the catalog on this node, and from then on the groups that it gives this node.
    ///
    /// Returns at once. A node has at most one catalog. If callbacks of the factory or of its state
    /// machines are coroutines, call this from a coroutine: they run on its event loop.
    ///
    /// The id and the options are those of `start_group`, for the catalog's own group, and the same
    /// on all nodes. `initial_members` lists its voters, and `machine_version` is ignored. Any
    /// other node waits until it is added to that group, usually as a learner.
    ///
    /// Raises:
    ///     UsageError: An option is wrong, or the node has a catalog or a group with this id.
    ///     ClosedError: The node is closed.
    #[pyo3(signature = (group_id, factory, **options))]
    fn start_catalog(
        &self,
        py: Python<'_>,
        group_id: &Bound<'_, PyAny>,
        factory: &Bound<'_, PyAny>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Catalog> {
        let group_id = number(group_id, "`group_id`")?;
        let options = GroupOptions { group_id, ..group_options(py, options)? };
        self.open.process.check().or_raise(py)?;
        Catalog::start(&self.open, options, factory)
    }

    /// Starts a store as a group of this node, or resumes the one that is in its data directory.
    ///
    /// Takes the options of `start_group`, and returns at once. The store runs until it or the node
    /// is closed. Other processes can use it through `Store.attach`. For `asyncio`, pass it to
    /// `AsyncStore`.
    ///
    /// Raises:
    ///     UsageError: An option is wrong, or the group runs on this node already.
    ///     ClosedError: The node is closed.
    #[pyo3(signature = (group_id, **options))]
    fn start_store<'py>(
        &self,
        py: Python<'py>,
        group_id: &Bound<'_, PyAny>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let group_id = number(group_id, "`group_id`")?;
        let options = GroupOptions { group_id, ..group_options(py, options)? };
        self.open.process.check().or_raise(py)?;
        let open = exclusively(py, || OpenStore::start(&self.open, options)).or_raise(py)?;
        let store = NativeStore::new(open);
        CLASS.import(py, "libraft.store", "Store")?.call_method1("_of", (store,))
    }

    /// The group with this id, or None unless it runs on this node. The program or the catalog may
    /// have started it.
    fn group(&self, py: Python<'_>, group_id: &Bound<'_, PyAny>) -> PyResult<Option<Group>> {
        let group_id = number(group_id, "`group_id`")?;
        self.open.process.check().or_raise(py)?;
        let found =
            exclusively(py, || self.open.started.find(&self.open.node, group_id)).or_raise(py)?;
        Ok(found.map(|group| Group::new(self.open.clone(), group)))
    }

    /// All groups that run on this node, sorted by id. Those of stores and of the catalog itself
    /// are among them.
    fn groups(&self, py: Python<'_>) -> PyResult<Vec<Group>> {
        self.open.process.check().or_raise(py)?;
        let groups = exclusively(py, || self.open.started.all(&self.open.node)).or_raise(py)?;
        Ok(groups.into_iter().map(|group| Group::new(self.open.clone(), group)).collect())
    }

    /// Moves the leadership of all groups to other nodes, and keeps it away until `undrain` or a
    /// restart. The node keeps its votes, and leads a group only if no other member can.
    ///
    /// Returns a Future of None, which is done when the node leads no group that has another voter.
    /// After `timeout` seconds it raises an error with Code.TIMEOUT, which names a group that the
    /// node still leads. The node stays drained.
    #[pyo3(signature = (timeout=None), text_signature = "($self, timeout=30.0)")]
    fn drain(&self, py: Python<'_>, timeout: Option<&Bound<'_, PyAny>>) -> PyResult<Future> {
        let timeout = timeout_of(timeout)?;
        self.open.process.check().or_raise(py)?;
        let call = Arc::new(Call::default());
        let drained = call.clone();
        let done = move |result: libraft::Result<()>| {
            drained.complete(result.map(|()| Value::Nothing));
        };
        self.open.node.drain(timeout).on_complete_quick(done).or_raise(py)?;
        Ok(Future(call))
    }

    /// Lets the node lead again. Returns at once.
    fn undrain(&self, py: Python<'_>) -> PyResult<()> {
        self.open.process.check().or_raise(py)?;
        self.open.node.undrain().or_raise(py)
    }

    /// Deletes this node's log and snapshots of a group on which no other member relies.
    ///
    /// Stop the group first. Delete the files of an on-disk state machine yourself, afterwards.
    /// These groups can be forgotten:
    ///
    /// - One that could not form. It can then be formed again, with other initial members.
    /// - One from which this node was removed, if its status had `can_stop` when it was last
    ///   stopped. The node can be added again.
    /// - One whose only member is this node. Its id cannot form another group here.
    ///
    /// Returns a Future of None, which is done when the deletion is durable.
    ///
    /// Raises:
    ///     UsageError: This node has no data of the group (Code.GROUP_NOT_FOUND), or the group runs
    ///         here (Code.GROUP_EXISTS), or other members may rely on the data of this node
    ///         (Code.MEMBERSHIP_INVALID).
    ///     UnavailableError: Its data is still in use (Code.BUSY): call again.
    fn forget_group(&self, py: Python<'_>, group_id: &Bound<'_, PyAny>) -> PyResult<Future> {
        let group_id = number(group_id, "`group_id`")?;
        self.open.process.check().or_raise(py)?;
        let call = Arc::new(Call::default());
        let (forgotten, remove) = (call.clone(), self.open.started.remover(group_id));
        let done = move |result: libraft::Result<()>| {
            if result.is_ok() {
                remove();
            }
            forgotten.complete(result.map(|()| Value::Nothing));
        };
        if let Err(error) = self.open.node.forget_group(group_id).on_complete(done) {
            call.complete(Err(error));
        }
        Ok(Future(call))
    }

    /// Changes how many bytes of snapshots per second this node may send and receive, while it
    /// runs.
    ///
    /// 0 means no limit. The limits apply immediately to transfers in progress. The options
    /// `snapshot_send_bytes_per_second` and `snapshot_receive_bytes_per_second` are the limits at
    /// the start.
    #[pyo3(signature = (*, send_bytes_per_second, receive_bytes_per_second))]
    fn limit_snapshots(
        &self,
        py: Python<'_>,
        send_bytes_per_second: &Bound<'_, PyAny>,
        receive_bytes_per_second: &Bound<'_, PyAny>,
    ) -> PyResult<()> {
        let send = number(send_bytes_per_second, "`send_bytes_per_second`")?;
        let receive = number(receive_bytes_per_second, "`receive_bytes_per_second`")?;
        self.open.process.check().or_raise(py)?;
        self.open.node.limit_snapshots(send, receive);
        Ok(())
    }

    /// The node's metrics in the Prometheus text format.
    ///
    /// Answer HTTP requests for `/metrics` with it, with the content type
    /// `text/plain; version=0.0.4`.
    fn metrics(&self, py: Python<'_>) -> PyResult<String> {
        self.open.process.check().or_raise(py)?;
        self.open.node.metrics().or_raise(py)
    }

    /// Whether the node is healthy, why not, and whether its groups remain available without it.
    ///
    /// Use it for a readiness probe. Never blocks, and also works after the node was closed.
    fn health<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        self.open.process.check().or_raise(py)?;
        let Health { healthy, can_stop, problems } = self.open.node.health().or_raise(py)?;
        CLASS.import(py, "libraft.health", "Health")?.call1((healthy, can_stop, problems))
    }

    /// Replaces the cluster key, or the certificate, while the node runs.
    ///
    /// Nodes that are no longer accepted are disconnected. The connections to all others are
    /// renewed one after another, without an election.
    ///
    /// Args:
    ///     credentials: A `ClusterKey` or a `Certificate`.
    ///
    /// Raises:
    ///     UsageError: The credentials are invalid, or the node was opened without any.
    ///         Then nothing changes.
    fn set_credentials(&self, py: Python<'_>, credentials: &Bound<'_, PyAny>) -> PyResult<()> {
        let parts = credentials.call_method0("_parts").map_err(|_| {
            let given = type_name(credentials);
            wrong_type(
                py,
                &format!("`credentials` must be a ClusterKey or a Certificate, not {given}"),
            )
        })?;
        let made = Credentials::new(
            text(&parts.get_item(0)?, "the keys, separated by spaces,")?,
            pem(&parts.get_item(1)?, "`certificate`")?,
            pem(&parts.get_item(2)?, "`private_key`")?,
            pem(&parts.get_item(3)?, "`authorities`")?,
        );
        self.open.process.check().or_raise(py)?;
        let node = &self.open.node;
        py.detached(|| made.and_then(|made| node.set_credentials(&made))).or_raise(py)
    }

    /// Takes over a connection from another node that the program has accepted.
    ///
    /// With it, nodes can share the port of an HTTP server; see the option `connector` for the
    /// other end. The peer is authenticated later, like one that connects to `listen_address`.
    /// Never blocks.
    ///
    /// Args:
    ///     connection: A connected TCP or Unix stream socket. It is detached: the library owns
    ///         its descriptor, and closes it if the node refuses it.
    ///     already_read: The bytes of that node that the program has read, at most 64 KiB.
    ///
    /// Raises:
    ///     UsageError: The node has neither a key nor a certificate, the socket is of another
    ///         kind, or the peer has already reset the connection.
    ///     ClosedError: The node is closed.
    #[pyo3(signature = (connection, already_read = None))]
    fn accept(
        &self,
        py: Python<'_>,
        connection: &Bound<'_, PyAny>,
        already_read: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<()> {
        let already_read = already_read.map(|it| bytes(it, "`already_read`")).transpose()?;
        let socket = detach_socket(connection, "`connection`")?;
        self.open.process.check().or_raise(py)?;
        let already_read = already_read.as_ref().map_or(&[][..], |it| it.as_bytes());
        self.open.node.accept(socket, already_read).or_raise(py)
    }

    /// The status of this node.
    fn status<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.open.process.check().or_raise(py)?;
        interface::node_status(py, &self.open.node.status().or_raise(py)?)
    }

    /// Closes the node: stops its groups, completes pending calls, and releases the data directory.
    ///
    /// The data directory can be opened again when this returns. Does nothing if the node is
    /// closed.
    ///
    /// It does not wait for a state machine's coroutine that is suspended. If that of an on-disk
    /// one is, other processes can open the directory only after its end.
    ///
    /// Blocks until running callbacks have returned; other threads continue. In a callback, or in a
    /// coroutine on the event loop that callbacks run on, this begins to close the node and raises
    /// UsageError: use `aclose` there.
    ///
    /// If a failed callback has stopped a group and no call to that group has raised the failure,
    /// this raises it. The node is closed anyway.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        self.close_and_wait(py, false)
    }

    /// Closes the node without blocking. Returns a Future of None, which is done when it is closed.
    fn aclose(&self, py: Python<'_>) -> PyResult<Future> {
        self.begin_close(py, false)
    }

    fn __enter__(this: Py<Node>) -> Py<Node> {
        this
    }

    /// Closes the node. An exception from the `with` block has priority over an error of the close.
    fn __exit__(
        &self,
        py: Python<'_>,
        exception_type: &Bound<'_, PyAny>,
        _exception: &Bound<'_, PyAny>,
        _traceback: &Bound<'_, PyAny>,
    ) -> PyResult<()> {
        self.close_and_wait(py, !exception_type.is_none())
    }

    fn __aenter__(this: Py<Node>) -> Ready {
        Ready { value: this.into_any() }
    }

    fn __aexit__(
        &self,
        py: Python<'_>,
        exception_type: &Bound<'_, PyAny>,
        _exception: &Bound<'_, PyAny>,
        _traceback: &Bound<'_, PyAny>,
    ) -> PyResult<Future> {
        self.begin_close(py, !exception_type.is_none())
    }

    fn __repr__(&self) -> String {
        match self.open.process.check().and_then(|()| self.open.node.status()) {
            Ok(status) => format!(
                "<libraft.Node {} of cluster '{}' at {}>",
                status.node_id, status.cluster, status.address
            ),
            Err(_) => "<libraft.Node of another process>".to_string(),
        }
    }
}

impl Node {
    /// With `quietly`, the failure of a group is not reported.
    fn begin_close(&self, py: Python<'_>, quietly: bool) -> PyResult<Future> {
        self.open.process.check().or_raise(py)?;
        // The close may wait for a coroutine, so nothing may block its event loop meanwhile.
        let here = running_loop(py)?.map(|event_loop| event_loop.as_ptr() as usize);
        let here = here.filter(|it| self.open.started.callback_loops().contains(it));
        let call = Call::of_group(&GroupState::new(here.unwrap_or(0)));
        let closed = call.clone();
        let done = move |result: libraft::Result<()>| {
            let result = if quietly { Ok(()) } else { result };
            closed.complete(result.map(|()| Value::Nothing));
        };
        exclusively(py, || self.open.close_async(done)).or_raise(py)?;
        Ok(Future(call))
    }

    fn close_and_wait(&self, py: Python<'_>, quietly: bool) -> PyResult<()> {
        let Future(closing) = self.begin_close(py, quietly)?;
        if is_library_thread() || self.callbacks_run_here(py)? {
            return Err(to_exception(py, &would_deadlock("close")));
        }
        closing.wait(py, None)?;
        closing.result(py).map(|_| ())
    }

    fn callbacks_run_here(&self, py: Python<'_>) -> PyResult<bool> {
        for event_loop in self.open.started.callback_loops() {
            if runs(py, event_loop)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
