"""What `Store` and `AsyncStore` have in common: how they are opened."""

import inspect
import os
from collections.abc import Mapping
from typing import Any, TypeVar

from libraft._libraft import Group, NativeStore, Node
from libraft.codes import Code
from libraft.exceptions import ArgumentTypeError, UsageError

_Store = TypeVar("_Store", bound="BaseStore")


class BaseStore:
    _native: NativeStore

    def __init__(self, store: "BaseStore | None" = None, /, **options: object) -> None:
        """The same store in the other form: `AsyncStore(store)` or `Store(async_store)`.

        Closing either closes both.
        """
        if options or not isinstance(store, BaseStore):
            name = type(self).__name__
            message = (
                f"`{name}(store)` takes an open store; to open one, call "
                f"`{name}.open(cluster=..., node_id=..., directory=..., members=...)`"
            )
            raise ArgumentTypeError(message, code=Code.INVALID_ARGUMENT)
        self._native = store._native

    @classmethod
    def open(
        cls: type[_Store],
        *,
        cluster: str,
        node_id: int,
        directory: str | os.PathLike[str],
        members: Mapping[int, str] | None = None,
        group_id: int = 1,
        **options: Any,
    ) -> _Store:
        """Opens a node that runs this store and nothing else.

        Blocks while the log is recovered, but not until the group has a leader.

        Several processes of one host may open the same directory, with the same options. The first
        runs the node, and the others reach it through its socket. When it ends, another takes over.
        In a forked child, the store attaches anew at its first call, and holds no lease or lock. A
        child of a process that has run a node cannot take over.

        Args:
            cluster: The name of the cluster, as in `Node.open`.
            node_id: The id of this node, unique within the cluster.
            directory: The data directory. It is created if it does not exist.
            members: The addresses of the nodes that form the group, by their ids: the
                `initial_members` of `Node.start_group`. Give each node the same, at every start.
                The node listens on its own address, unless `listen_address` or
                `advertised_address` is set. `{1: "127.0.0.1:0"}` is a single node. Without it, the
                store resumes from its directory, or waits until another member adds this node.
            group_id: The id of the store's group.
            options: Any other options of `Node.open` and `Node.start_group`, such as `cluster_key`.

        Raises:
            Error: Those of `Node.open` and `Node.start_group`.
        """
        node: dict[str, Any] = {"cluster": cluster, "node_id": node_id, "directory": directory}
        group: dict[str, Any] = {} if members is None else {"initial_members": members}
        of_node = inspect.signature(Node.open).parameters
        of_group = inspect.signature(Node.start_group).parameters.keys() - {"self", "machine"}
        for name, value in options.items():
            if name == "initial_members":
                message = f"{cls.__name__}.open takes the initial members as `members`"
                raise UsageError(message, code=Code.INVALID_ARGUMENT)
            if name not in of_node and name not in of_group:
                message = (
                    f"{cls.__name__}.open has no option `{name}`: help(libraft.Node.open) and "
                    "help(libraft.Node.start_group) have them"
                )
                raise UsageError(message, code=Code.INVALID_ARGUMENT)
            (node if name in of_node else group)[name] = value
        return cls._of(NativeStore.open(node, group_id, group))

    @classmethod
    def attach(cls: type[_Store], directory: str | os.PathLike[str], group_id: int = 1) -> _Store:
        """Uses a store that another process of this host runs, and never runs its node.

        Blocks until it is connected. If that process ends, calls wait for its successor.

        Raises:
            UnavailableError: No process runs a node in the directory (Code.UNREACHABLE).
            UsageError: The node runs no store with this id (Code.GROUP_NOT_FOUND).
            OperationalError: This process may not use the directory (Code.PERMISSION_DENIED).
        """
        return cls._of(NativeStore.attach(directory, group_id))

    @property
    def group(self) -> Group:
        """The store's group: its members, status, snapshots and backups. Do not propose to it.

        Raises:
            UsageError: Another process runs the node (Code.NOT_FOUND).
        """
        return self._native.group()

    @classmethod
    def _of(cls: type[_Store], native: NativeStore) -> _Store:
        store = cls.__new__(cls)
        store._native = native
        return store

    def __repr__(self) -> str:
        return f"<libraft.{type(self).__name__}>"
