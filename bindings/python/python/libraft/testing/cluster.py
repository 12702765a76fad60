"""A cluster of real nodes in one process."""

import contextlib
import os
import shutil
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Generic, TypeVar

from libraft._libraft import Catalog, Group, Node, generate_cluster_key
from libraft.catalog import GroupFactory
from libraft.codes import Code, Outcome
from libraft.errors import Error
from libraft.exceptions import ClosedError, UsageError, WaitTimeoutError
from libraft.machine import ConcurrentStateMachine, StateMachine
from libraft.status import MemberRole, Role
from libraft.store import Store

_T = TypeVar("_T")
_Found = TypeVar("_Found")

# With the default of ten ticks, an election begins after 0.2 to 0.4 s.
_TICK_MS = 20
_POLL_S = 0.01
_OWN_OPTIONS = ("node_id", "listen_address", "log_directory", "snapshot_directory")


class ClusterNode:
    """One run of a node, from its start to its stop. The cluster's `start` function gets it."""

    def __init__(self, node_id: int, node: Node, directory: Path, members: dict[int, str]) -> None:
        self.node_id = node_id
        """The node's id, from 1."""
        self.node = node
        """The open node. The cluster closes it."""
        self.directory = directory
        """A folder for the program's own files. It survives a restart, but not `empty`."""
        self.initial_members = members
        """The addresses of all nodes, by their ids."""
        self.groups: dict[int, Group] = {}
        """The groups that the cluster knows of, by their ids."""
        self._cleanups: list[Callable[[], object]] = []
        self._stores: list[Store] = []
        self._catalog: Catalog | None = None

    def start_group(
        self, group_id: int, machine: StateMachine | ConcurrentStateMachine[Any], **options: Any
    ) -> Group:
        """Like `Node.start_group`, with all nodes as the initial members. Registers the group."""
        options.setdefault("initial_members", self.initial_members)
        return self.register(self.node.start_group(group_id, machine, **options))

    def start_store(self, group_id: int = 1, **options: Any) -> Store:
        """Like `Node.start_store`, with all nodes as the initial members. Registers its group.

        `Cluster(ClusterNode.start_store)` is a cluster of stores.
        """
        options.setdefault("initial_members", self.initial_members)
        store = self.node.start_store(group_id, **options)
        self.register(store.group)
        self._stores.append(store)
        return store

    def start_catalog(self, group_id: int, factory: GroupFactory, **options: Any) -> Catalog:
        """Like `Node.start_catalog`, with all nodes as its voters. From then on, `wait_ready` and
        `leader` include all groups of the node.
        """
        options.setdefault("initial_members", self.initial_members)
        self._catalog = self.node.start_catalog(group_id, factory, **options)
        self.register(self._catalog.group)
        return self._catalog

    def _known_groups(self) -> dict[int, Group]:
        of_catalog = self.node.groups() if self._catalog else []
        return {group.group_id: group for group in of_catalog} | self.groups

    def register(self, group: Group) -> Group:
        """Includes a group that was started in another way in `wait_ready` and `leader`."""
        self.groups[group.group_id] = group
        return group

    def on_stop(self, cleanup: Callable[[], object]) -> None:
        """Calls `cleanup` before this node, or one that stops with it, is closed. Newest first."""
        self._cleanups.append(cleanup)


class Cluster(Generic[_T]):
    """Nodes that can be stopped, emptied and restarted, with real logs and loopback connections.

    Returns when all nodes run and their groups are ready. Use it in a `with` block, or call
    `close`. Its methods block, and one thread at a time may call them.

    Args:
        start: Starts what runs on a node. It is called at each start of each node, so it must
            create new state machines. It must not wait for the other nodes, which may start later.
            `cluster[node_id]` is what it has returned.
        size: The number of nodes. Their ids are 1 to `size`.
        directory: Where to create the cluster's folder, which `close` deletes. By default the
            system's temporary folder.
        timeout: How many seconds each wait may take before it raises WaitTimeoutError.
        node_options: More options of `Node.open`, for all nodes. `tick_ms` is 20 by default.
    """

    def __init__(
        self,
        start: Callable[[ClusterNode], _T],
        *,
        size: int = 3,
        directory: str | os.PathLike[str] | None = None,
        timeout: float = 60.0,
        **node_options: Any,
    ) -> None:
        if size < 1:
            raise _invalid(f"`size` is {size}, but a cluster needs at least one node")
        for name in node_options.keys() & _OWN_OPTIONS:
            raise _invalid(f"`{name}` differs from node to node, so the cluster chooses it")
        self.node_ids = list(range(1, size + 1))
        """The ids of all nodes."""
        self._start = start
        self._timeout = timeout
        self._options = {"cluster": "test", "tick_ms": _TICK_MS, **node_options}
        if not node_options.keys() & {"cluster_keys", "certificate"}:
            # Only an authenticated node is readmitted after it was emptied.
            self._options.setdefault("cluster_key", generate_cluster_key())
        self._nodes: dict[int, ClusterNode] = {}
        self._programs: dict[int, _T] = {}
        self._is_closed = False
        self._resources = contextlib.ExitStack()
        self._emptied: dict[int, int] = {}
        self._directory = Path(tempfile.mkdtemp(prefix="libraft-", dir=directory))
        self._resources.callback(shutil.rmtree, self._directory)
        try:
            self._ports = {node_id: self._reserve_port() for node_id in self.node_ids}
            self._addresses = {
                node_id: f"127.0.0.1:{holder.getsockname()[1]}"
                for node_id, holder in self._ports.items()
            }
            self.start(*self.node_ids)
        except BaseException:
            with contextlib.suppress(Exception):  # it would hide the cause
                self.close()
            raise

    def __getitem__(self, node_id: int) -> _T:
        """What the `start` function has returned for a running node, at its latest start."""
        self.node(node_id)
        return self._programs[node_id]

    # Without this, Python would iterate by calling `__getitem__` from 0.
    __iter__ = None

    def node(self, node_id: int) -> ClusterNode:
        """A running node. Raises UsageError if it is stopped."""
        self._check(node_id, is_running=True)
        return self._nodes[node_id]

    @property
    def running(self) -> list[int]:
        """The ids of the running nodes, in ascending order."""
        return sorted(self._nodes)

    def stop(self, *node_ids: int) -> None:
        """Closes running nodes. They keep their data and their addresses.

        Raises the failure of a state machine that no call has raised, as `Node.close` does.
        """
        for node_id in node_ids:
            self._check(node_id, is_running=True)
        # A cleanup may need a quorum, for example to release a lock.
        with contextlib.ExitStack() as closes, contextlib.ExitStack() as cleanups:
            for node_id in set(node_ids):
                node = self._nodes.pop(node_id)
                self._programs.pop(node_id, None)
                closes.callback(node.node.close)
                for store in node._stores:
                    closes.callback(store.close)
                for cleanup in node._cleanups:
                    cleanups.callback(self._call, cleanup)

    def empty(self, *node_ids: int) -> None:
        """Deletes all data of nodes, as if their disks were lost. Stops those that run."""
        for node_id in node_ids:
            self._check(node_id)
        self.stop(*(node_id for node_id in node_ids if node_id in self._nodes))
        for node_id in node_ids:
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(self._folder(node_id))
            # A callback that has outlasted its node must not find the next files.
            self._emptied[node_id] = self._emptied.get(node_id, 0) + 1

    def start(self, *node_ids: int, wait: bool = True) -> None:
        """Starts stopped nodes. If a majority then runs, calls `wait_ready`, unless not `wait`.

        Pass `wait=False` if a group on only some of the nodes will still lack its own majority.
        """
        for node_id in node_ids:
            self._check(node_id, is_running=False)
        for node_id in sorted(set(node_ids)):
            self._start_node(node_id)
        if wait and 2 * len(self._nodes) > len(self.node_ids):
            self.wait_ready()

    def restart(self, *node_ids: int) -> None:
        """Stops running nodes, and starts them again."""
        self.stop(*node_ids)
        self.start(*node_ids)

    def wait_ready(self) -> None:
        """Waits until each running node has applied all that its groups have committed so far.

        Also waits until emptied nodes have replaced their old members, so that another node may be
        stopped next. Raises the failure of a group, if it has one.
        """
        deadline = time.monotonic() + self._timeout
        for node in self._nodes.values():
            if node._catalog:
                with contextlib.suppress(ClosedError):
                    self._wait_for_group(node, node._catalog.group, deadline)
                    node._catalog.wait_ready(max(_POLL_S, deadline - time.monotonic())).result()
            for group in node._known_groups().values():
                with contextlib.suppress(ClosedError):  # the test has stopped or removed it
                    self._wait_for_group(node, group, deadline)

    def leader(self, group_id: int | None = None) -> int:
        """Waits until a running node leads a group, and returns the node's id.

        `group_id` may be omitted if there is only one group. On a busy host, the leadership can
        move at any time.
        """
        known = sorted({known for node in self._nodes.values() for known in node._known_groups()})
        if group_id is None and len(known) == 1:
            [group_id] = known
        if group_id not in known:
            raise _invalid(f"`group_id` must be one of the groups of the running nodes: {known}")

        def find() -> int | None:
            groups = {id_: node._known_groups().get(group_id) for id_, node in self._nodes.items()}
            statuses = {node_id: group.status() for node_id, group in groups.items() if group}
            term = max((status.term for status in statuses.values()), default=0)
            leaders = (
                node_id
                for node_id, status in statuses.items()
                if status.role == Role.LEADER and status.term == term
            )
            return next(leaders, None)

        return self._wait(f"a leader of group {group_id}", find, time.monotonic() + self._timeout)

    def close(self) -> None:
        """Stops all nodes, and deletes their data. Raises as `stop` does, but closes anyway."""
        with self._resources:
            try:
                self.stop(*self._nodes)
            finally:
                self._is_closed = True

    def __enter__(self) -> "Cluster[_T]":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _start_node(self, node_id: int) -> None:
        own_files = self._folder(node_id) / "program"
        own_files.mkdir(parents=True, exist_ok=True)
        if sys.platform != "linux":
            # Only Linux lets the node listen on a port that another socket is bound to.
            self._ports[node_id].close()
        opened = Node.open(
            node_id=node_id,
            directory=self._folder(node_id) / "libraft",
            listen_address=self._addresses[node_id],
            **self._options,
        )
        self._nodes[node_id] = ClusterNode(node_id, opened, own_files, dict(self._addresses))
        try:
            self._programs[node_id] = self._call(self._start, self._nodes[node_id])
        except BaseException:
            with contextlib.suppress(Exception):  # it would hide the cause
                self.stop(node_id)
            raise

    def _call(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Calls a function of the test. AsyncCluster does that on its event loop."""
        return function(*arguments)

    def _wait_for_group(self, node: ClusterNode, group: Group, deadline: float) -> None:
        incarnation = node.node.status().incarnation

        def is_ready() -> bool:
            try:
                group.wait_ready(max(_POLL_S, deadline - time.monotonic())).result()
            except Error as error:
                if error.retriable or error.code == Code.TIMEOUT:
                    return False
                raise
            return not any(
                member.role == MemberRole.OUTGOING
                or (member.node_id == node.node_id and member.incarnation != incarnation)
                for member in group.members()
            )

        self._wait(f"group {group.group_id} on node {node.node_id}", is_ready, deadline)

    def _wait(self, what: str, find: Callable[[], _Found | None], deadline: float) -> _Found:
        while not (found := find()):
            if time.monotonic() >= deadline:
                problems = "".join(
                    f"\nnode {node_id}: {problem}"
                    for node_id in self.running
                    for problem in self._nodes[node_id].node.health().problems
                )
                raise WaitTimeoutError(
                    f"waited {self._timeout} s for {what}; "
                    f"the running nodes are {self.running}{problems}",
                    code=Code.TIMEOUT,
                    outcome=Outcome.UNKNOWN,
                )
            time.sleep(_POLL_S)
        return found

    def _reserve_port(self) -> socket.socket:
        """A bound socket that does not listen keeps the port while the node is stopped."""
        holder = self._resources.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return holder

    def _folder(self, node_id: int) -> Path:
        return self._directory / f"node-{node_id}-disk-{self._emptied.get(node_id, 0)}"

    def _check(self, node_id: int, is_running: bool | None = None) -> None:
        if self._is_closed:
            raise _invalid("the cluster is closed")
        if node_id not in self.node_ids:
            raise _invalid(f"there is no node {node_id!r}: the ids are {self.node_ids}")
        if is_running is not None and is_running != (node_id in self._nodes):
            raise _invalid(f"node {node_id} is {'stopped' if is_running else 'running already'}")


def _invalid(message: str) -> UsageError:
    return UsageError(message, code=Code.INVALID_ARGUMENT)
