//! The Python class `Catalog`.

use std::sync::Arc;

use libraft::catalog::{CatalogGroup, GroupSpec};
use libraft::{GroupOptions, NodeId, Pending};
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyBytes, PyList};

use crate::arguments::{bytes, number, type_name};
use crate::call::{Call, Value};
use crate::error::{wrong_type, OrRaise};
use crate::factory::Factory;
use crate::future::Future;
use crate::group::{timeout_of, Group};
use crate::interpreter::exclusively;
use crate::lifecycle::OpenNode;
use crate::started::{GroupState, StartedGroup};

/// The catalog of a cluster, on one node. It creates, moves and deletes groups.
///
/// Start one with `Node.start_catalog`. It runs until its `group` is stopped or the node is closed.
/// Every method may be called from any thread, and none blocks.
///
/// Any node of the catalog can make any call, if a majority of its voters runs. Otherwise the call
/// fails as `Group.propose` does. After an OutcomeUnknownError the decision may be recorded. The
/// nodes then carry it out, and keep trying until another call replaces it.
#[pyclass(frozen, weakref, module = "libraft")]
pub struct Catalog {
    open: Arc<OpenNode>,
    catalog: libraft::Catalog,
    group: StartedGroup,
}

impl Catalog {
    pub fn start(
        open: &Arc<OpenNode>,
        options: GroupOptions,
        factory: &Bound<'_, PyAny>,
    ) -> PyResult<Catalog> {
        let py = factory.py();
        let factory = Factory::new(open, factory)?;
        let state = GroupState::new(factory.callback_loop);
        let start = || {
            let catalog = libraft::Catalog::start(&open.node, options, factory)?;
            let group = open.started.add(catalog.group().clone(), state)?;
            Ok(Catalog { open: open.clone(), catalog, group })
        };
        exclusively(py, start).or_raise(py)
    }

    fn call<T: Send + 'static>(
        &self,
        py: Python<'_>,
        value: fn(T) -> Value,
        begin: Pending<'_, T>,
    ) -> PyResult<Future> {
        self.open.process.check().or_raise(py)?;
        let call = Call::of_group(&self.group.state);
        let pending = call.clone();
        begin.on_complete_quick(move |result| pending.complete(result.map(value))).or_raise(py)?;
        Ok(Future(call))
    }
}

#[pymethods]
impl Catalog {
    /// The catalog's own group. Change its members to add a node to the cluster, or to remove one.
    /// Do not propose to it. Stopping it leaves the other groups running.
    #[getter]
    fn group(&self, py: Python<'_>) -> PyResult<Group> {
        self.open.process.check().or_raise(py)?;
        Ok(Group::new(self.open.clone(), self.group.clone()))
    }

    /// Waits until the catalog has caught up on this node, and `Node.group` has each of the node's
    /// groups. They may not have a leader yet.
    ///
    /// Returns a Future of None. It raises UnavailableError after `timeout` seconds, or an error
    /// with Code.OPEN_FAILED if a callback of the factory has failed.
    #[pyo3(signature = (timeout=None), text_signature = "($self, timeout=30.0)")]
    fn wait_ready(&self, py: Python<'_>, timeout: Option<&Bound<'_, PyAny>>) -> PyResult<Future> {
        self.call(py, |()| Value::Nothing, self.catalog.wait_ready(timeout_of(timeout)?))
    }

    /// Creates a group, which begins empty. Members that are down start it when they return.
    ///
    /// Returns a Future of a CatalogGroup. It is done when the group has a leader, and runs on this
    /// node if that is a member.
    ///
    /// Args:
    ///     group_id: An id that no other group of the cluster has, in the catalog or outside.
    ///     members: The node ids of its voters, at most 15. Each is a member of the catalog, and a
    ///         majority must run.
    ///     data: Bytes that every node can read, such as the kind of the group or its range of
    ///         keys. At most 4 KiB. They never change.
    ///     machine_version: The version of its state machine from the first entry on.
    ///
    /// Raises:
    ///     UsageError: The group exists (Code.GROUP_EXISTS), a node is not in the catalog
    ///         (Code.UNKNOWN_MEMBER), or an argument is wrong.
    ///     Error: No majority of the members runs (Code.UNREACHABLE), or no majority of them or of
    ///         the catalog's voters has space (Code.NO_SPACE).
    ///     OutcomeUnknownError: No majority has started the group in time.
    ///     StateMachineError: The group exists, but its state machine has failed to open on this
    ///         node (Code.OPEN_FAILED).
    #[pyo3(
        signature = (group_id, members, *, data=None, machine_version=None),
        text_signature = "($self, group_id, members, *, data=b'', machine_version=0)"
    )]
    fn create_group(
        &self,
        py: Python<'_>,
        group_id: &Bound<'_, PyAny>,
        members: &Bound<'_, PyAny>,
        data: Option<&Bound<'_, PyAny>>,
        machine_version: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Future> {
        let mut spec = GroupSpec::new(number(group_id, "`group_id`")?, node_ids(members)?);
        if let Some(data) = data {
            spec.data = bytes(data, "`data`")?.as_bytes().to_vec().into();
        }
        if let Some(version) = machine_version {
            spec.machine_version = number(version, "`machine_version`")?;
        }
        self.call(py, Value::CatalogGroup, self.catalog.create_group(spec))
    }

    /// Moves a group's replica from one node to another.
    ///
    /// Returns a Future of a CatalogGroup. It is done when the new member has the state and votes,
    /// and the old one is removed. That node deletes its replica next, or when it returns. The
    /// timeout is paused while the state is transferred.
    ///
    /// The call may be repeated. To abandon a move that cannot complete, move the replica back, or
    /// on to a third node.
    ///
    /// Raises:
    ///     UsageError: There is no such group (Code.GROUP_NOT_FOUND), `from_node` is not a member
    ///         or `to_node` is not in the catalog (Code.UNKNOWN_MEMBER), or both are members
    ///         (Code.MEMBERSHIP_INVALID).
    ///     OutcomeUnknownError: The move is late, and the message says what is missing
    ///         (Code.TIMEOUT), or another call has undone it (Code.OVERWRITTEN).
    fn move_replica(
        &self,
        py: Python<'_>,
        group_id: &Bound<'_, PyAny>,
        from_node: &Bound<'_, PyAny>,
        to_node: &Bound<'_, PyAny>,
    ) -> PyResult<Future> {
        let group_id = number(group_id, "`group_id`")?;
        let (from, to) = (number(from_node, "`from_node`")?, number(to_node, "`to_node`")?);
        self.call(py, Value::CatalogGroup, self.catalog.move_replica(group_id, from, to))
    }

    /// Like `move_replica`, for any new set of node ids, also a larger or a smaller one.
    fn set_members(
        &self,
        py: Python<'_>,
        group_id: &Bound<'_, PyAny>,
        members: &Bound<'_, PyAny>,
    ) -> PyResult<Future> {
        let (group_id, members) = (number(group_id, "`group_id`")?, node_ids(members)?);
        self.call(py, Value::CatalogGroup, self.catalog.set_members(group_id, members))
    }

    /// Deletes a group and its data for good. Backups stay.
    ///
    /// Returns a Future of None. It is done when every member that this node can reach has deleted
    /// its replica. The others do so when they return.
    ///
    /// Raises:
    ///     UsageError: There is no such group (Code.GROUP_NOT_FOUND).
    ///     OutcomeUnknownError: A member is late; its health says why.
    fn delete_group(&self, py: Python<'_>, group_id: &Bound<'_, PyAny>) -> PyResult<Future> {
        let group_id = number(group_id, "`group_id`")?;
        self.call(py, |()| Value::Nothing, self.catalog.delete_group(group_id))
    }

    /// Returns a Future of a list with a CatalogGroup for each group of the catalog, sorted by id.
    /// The read is linearizable.
    fn list_groups(&self, py: Python<'_>) -> PyResult<Future> {
        self.call(py, Value::CatalogGroups, self.catalog.list_groups())
    }

    fn __repr__(&self) -> String {
        format!("<libraft.Catalog in group {}>", self.catalog.group().group_id())
    }
}

/// A `libraft.CatalogGroup`.
pub fn to_python<'py>(py: Python<'py>, group: &CatalogGroup) -> PyResult<Bound<'py, PyAny>> {
    static CLASS: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
    CLASS.import(py, "libraft.catalog", "CatalogGroup")?.call1((
        group.group_id,
        group.generation,
        &group.members,
        &group.leaving,
        group.settled,
        &group.problem,
        PyBytes::new(py, &group.data),
    ))
}

pub fn to_list<'py>(py: Python<'py>, groups: &[CatalogGroup]) -> PyResult<Bound<'py, PyAny>> {
    let groups: Vec<_> = groups.iter().map(|it| to_python(py, it)).collect::<PyResult<_>>()?;
    Ok(PyList::new(py, groups)?.into_any())
}

fn node_ids(members: &Bound<'_, PyAny>) -> PyResult<Vec<NodeId>> {
    let Ok(iterator) = members.try_iter() else {
        let message = format!("`members` must be a list of node ids, not {}", type_name(members));
        return Err(wrong_type(members.py(), &message));
    };
    iterator.map(|member| number(&member?, "a node id in `members`")).collect()
}
