"""A cluster of real nodes in one process."""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from libraft._libraft import RUNTIME, block, call
from libraft._values import Duration, invalid
from libraft.calls import Catalog, Group, Node, Store
from libraft.catalog import AnyMachine, GroupFactory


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
        self._cleanups: list[Callable[[], object]] = []
        self._stores: list[Store] = []

    def start_group(self, group_id: int, machine: AnyMachine, **options: Any) -> Group:
        """Like `Node.start_group`, with all nodes as the initial members."""
        options.setdefault("initial_members", self.initial_members)
        return self.node.start_group(group_id, machine, **options)

    def start_store(self, group_id: int = 1, **options: Any) -> Store:
        """Like `Node.start_store`, with all nodes as the initial members.

        `Cluster(ClusterNode.start_store)` is a cluster of stores.
        """
        options.setdefault("initial_members", self.initial_members)
        self._stores.append(self.node.start_store(group_id, **options))
        return self._stores[-1]

    def start_catalog(self, group_id: int, factory: GroupFactory, **options: Any) -> Catalog:
        """Like `Node.start_catalog`, with all nodes as its voters."""
        options.setdefault("initial_members", self.initial_members)
        return self.node.start_catalog(group_id, factory, **options)

    def on_stop(self, cleanup: Callable[[], object]) -> None:
        """Calls `cleanup` before this node, or one that stops with it, is closed. Newest first."""
        self._cleanups.append(cleanup)


class Cluster[T]:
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
        timeout: How many seconds each wait may take before it fails with Code.TIMEOUT.
        node_options: More options of `Node.open`, for all nodes. `tick_ms` is 20 by default.
    """

    def __init__(
        self,
        start: Callable[[ClusterNode], T],
        *,
        size: int = 3,
        directory: str | os.PathLike[str] | None = None,
        timeout: Duration | None = 60.0,
        **node_options: Any,
    ) -> None:
        self.node_ids = list(range(1, size + 1))
        """The ids of all nodes."""
        self._start = start
        self._timeout = timeout
        self._nodes: dict[int, ClusterNode] = {}
        self._programs: dict[int, T] = {}
        self._resources = contextlib.ExitStack()
        folder = tempfile.mkdtemp(prefix="libraft-", dir=directory)
        self._resources.callback(shutil.rmtree, folder)
        try:
            self._native = call("Cluster.create", RUNTIME, size, folder, node_options)
            self._resources.callback(call, "Cluster.close", self._native)
            self.start(*self.node_ids)
        except BaseException:
            with contextlib.suppress(Exception):  # it would hide the cause
                self.close()
            raise

    def __getitem__(self, node_id: int) -> T:
        """What the `start` function has returned for a running node, at its latest start."""
        self.node(node_id)
        return self._programs[node_id]

    # Without this, Python would iterate by calling `__getitem__` from 0.
    __iter__ = None

    def node(self, node_id: int) -> ClusterNode:
        """A running node. Raises UsageError if it is stopped."""
        call("Cluster.node", self._native, node_id)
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
            self.node(node_id)
        # A cleanup may need a quorum, for example to release a lock.
        with contextlib.ExitStack() as closes, contextlib.ExitStack() as cleanups:
            for node_id in set(node_ids):
                call("Cluster.remove", self._native, node_id)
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
            self._directory(node_id)  # a wrong id must change nothing
        self.stop(*(node_id for node_id in node_ids if node_id in self._nodes))
        for node_id in node_ids:
            call("Cluster.empty", self._native, node_id)

    def start(self, *node_ids: int, wait: bool = True) -> None:
        """Starts stopped nodes. If a majority then runs, calls `wait_ready`, unless not `wait`.

        Pass `wait=False` if a group on only some of the nodes will still lack its own majority.
        """
        for node_id in node_ids:
            if node_id in self._nodes:
                raise invalid(f"node {node_id} is running already")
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
        block("Cluster.wait_ready", self._timeout, self._native)

    def leader(self, group_id: int | None = None) -> int:
        """Waits until a running node leads a group, and returns the node's id.

        `group_id` may be omitted if there is only one group. On a busy host, the leadership can
        move at any time.
        """
        return int(block("Cluster.leader", self._timeout, self._native, group_id))

    def close(self) -> None:
        """Stops all nodes, and deletes their data. Raises as `stop` does, but closes anyway."""
        with self._resources:
            self.stop(*self._nodes)

    def __enter__(self) -> Cluster[T]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _start_node(self, node_id: int) -> None:
        directory = self._directory(node_id)
        members = dict(enumerate(call("Cluster.addresses", self._native), 1))
        opened = block("Cluster.open", None, self._native, node_id)
        self._nodes[node_id] = ClusterNode(node_id, opened, directory, members)
        try:
            self._programs[node_id] = self._call(self._start, self._nodes[node_id])
        except BaseException:
            with contextlib.suppress(Exception):  # it would hide the cause
                self.stop(node_id)
            raise

    def _call(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Calls a function of the test. AsyncCluster does that on its event loop."""
        return function(*arguments)

    def _directory(self, node_id: int) -> Path:
        return Path(call("Cluster.directory", self._native, node_id))
