"""Replicated objects: the marked methods of an ordinary class are a state machine.

Experimental: this interface may change in any release. Its entries and snapshots stay readable.
docs/guides/objects.md is the guide.
"""

import contextlib
import functools
import inspect
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Concatenate, cast, overload

from libraft._objects.context import Context, context
from libraft._objects.errors import CommandError, NotYet
from libraft._objects.machine import ObjectStateMachine
from libraft._objects.marks import StateOptions, mark, marks_of
from libraft._objects.method import Method
from libraft._values import Duration, invalid
from libraft.calls import AsyncClient, Client, Group, Node

__all__ = [
    "CommandError",
    "Context",
    "Method",
    "NotYet",
    "ObjectStateMachine",
    "Replicated",
    "command",
    "connect",
    "context",
    "migration",
    "proxy",
    "query",
    "replicate",
    "state",
]

_Wait = Duration | None
type _Unbound[**P, R] = Callable[Concatenate[Any, P], R]


@overload
def command[**P, R](method: _Unbound[P, R], /) -> Method[P, R]: ...
@overload
def command[**P, R](*, machine_version: int) -> Callable[[_Unbound[P, R]], Method[P, R]]: ...
def command(method: Any = None, /, *, machine_version: int = 0) -> Any:
    """Marks a method that changes the object. The leader runs it, as a transaction: its changes
    take effect if it returns, and not otherwise.

    `replicate` gives its group the highest `machine_version` of all commands.
    """
    marked = functools.partial(mark, name="_libraft_mark", value=(True, machine_version))
    return marked if method is None else marked(method)


def query[**P, R](method: _Unbound[P, R], /) -> Method[P, R]:
    """Marks a method whose changes are dropped. One member runs it, after completed commands."""
    return cast(Method[P, R], mark(method, "_libraft_mark", (False, 0)))


def migration[F: Callable[[Any], None]](number: int, /) -> Callable[[F], F]:
    """Marks a method that adapts the state of an older class. Number a class's migrations from 1.

    It runs once, as a command, when no voter with an older class answers. The attributes that the
    constructor has gained have their initial values by then. A new object needs no migration.
    """
    return functools.partial(mark, name="_libraft_step", value=number)


def state[C: type](*, types: Iterable[type] = (), one_record: bool = False) -> Callable[[C], C]:
    """Says how a class is stored.

    `types` are the program's classes that the state may hold, besides those in the class's type
    hints and in its constructor's values. With `one_record`, attributes and items may share
    objects, but each call decodes the whole state.
    """

    def declare(cls: C) -> C:
        cls._libraft_state = StateOptions(tuple(types), one_record)  # type: ignore[attr-defined]
        return cls

    return declare


def proxy[T](cls: type[T], target: Group | Client | AsyncClient, group_id: int = 1) -> T:
    """Experimental: gives the marked methods of `cls` for a group here, or one of a client."""
    ids = () if isinstance(target, Group) else (group_id,)
    target = AsyncClient(target) if isinstance(target, Client) else target
    methods: Any = {it.name: Method(it, cls, target, ids) for it in marks_of(cls).values()}
    return cast(T, type(f"{cls.__name__}Proxy", (), {"__slots__": (), **methods})())


class Replicated[T]:
    """A member or a client of a replicated object. `with` and `async with` give its `proxy`."""

    node: Node
    """Only a member has it."""
    group: Group
    """Only a member has it."""
    client: Client
    """Only a client has it."""

    def __init__(self, proxy: T, owner: Node | AsyncClient, **parts: object) -> None:
        self.proxy = proxy
        """The marked methods, with their types. They are attributes of this object too."""
        self._owner = owner
        vars(self).update(parts)

    def __getattr__(self, name: str) -> Method[..., Any]:
        return cast(Method[..., Any], getattr(vars(self).get("proxy"), name))

    def close(self) -> None:
        """Closes the node or the client."""
        self.__exit__(None)

    def __enter__(self) -> T:
        return self.proxy

    def __exit__(self, *raised: Any) -> None:
        (self.node if isinstance(self._owner, Node) else self.client).__exit__(*raised)

    async def __aenter__(self) -> T:
        return self.proxy

    async def __aexit__(self, *raised: Any) -> None:
        await self._owner.__aexit__(*raised)


def replicate[T](
    instance: T,
    *,
    cluster: str,
    node_id: int,
    directory: str | os.PathLike[str],
    members: Mapping[int, str] | None = None,
    group_id: int = 1,
    **options: Any,
) -> Replicated[T]:
    """Experimental: opens a node that replicates a new object. From now on, use only its proxy.

    Blocks while the log is recovered, but not until there is a leader. The arguments are those of
    `Store.open`: `options` are any others of `Node.open` and `Node.start_group`, and so are the
    errors. One process opens a directory, and others `connect` to it.
    """
    machine = ObjectStateMachine(instance)
    options.setdefault("machine_version", machine.machine_version)
    members = options.pop("initial_members", members) or {}
    if node_id in members and not options.keys() & {"listen_address", "advertised_address"}:
        options["listen_address"] = members[node_id]
        if not members[node_id].endswith(":0"):
            options["advertised_address"] = members[node_id]
    names = inspect.signature(Node.open).parameters
    of_node = {name: options.pop(name) for name in names if name in options}
    node = Node.open(cluster=cluster, node_id=node_id, directory=directory, **of_node)
    with contextlib.ExitStack() as on_failure:
        on_failure.push(node)
        group = node.start_group(group_id, machine, initial_members=members, **options)
        on_failure.pop_all()
    return Replicated(proxy(type(instance), group), node, node=node, group=group)


def connect[T](
    cls: type[T],
    addresses: Sequence[str] | None = None,
    client_key: str | None = None,
    *,
    directory: str | os.PathLike[str] | None = None,
    group_id: int = 1,
    timeout: _Wait = 10.0,
) -> Replicated[T]:
    """Experimental: reaches an object of either language, and blocks until a node has answered.

    Give `addresses` as to `Client.connect`, or a `directory` as to `Client.attach`. Only the marks
    and signatures of `cls` are used.
    """
    if addresses is not None and directory is None:
        client = AsyncClient.connect(addresses, client_key, timeout=timeout)
    elif directory is not None and addresses is None:
        client = AsyncClient.attach(directory, timeout=timeout)
    else:
        raise invalid("give either `addresses` or `directory`")
    return Replicated(proxy(cls, client, group_id), client, client=Client(client))
