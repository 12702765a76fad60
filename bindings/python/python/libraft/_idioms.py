"""The base classes of the generated classes: closing, `with`, iteration, and callbacks."""

from __future__ import annotations

import atexit
import contextlib
import logging
import os
import socket
import time
import weakref
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Self

from libraft import _callbacks, _libraft
from libraft import _log as _log  # the native half needs it even while the interpreter ends
from libraft._libraft import DEFAULT, RUNTIME, Future, Handle, NativeGroup, call, run, submit
from libraft._values import Duration, seconds
from libraft._wakeup import finish_callbacks, running_loop
from libraft.errors import Error
from libraft.records import Code, Event, GroupEvent, QueryAnswer

# How long the program's callbacks may take when it ends.
_GRACE_AT_EXIT_S = 3

# The process that has opened each store or attached client, and the call that closes it.
# `close_all` knows none that a forked child has inherited.
_openers: weakref.WeakKeyDictionary[Handle, tuple[int, str]] = weakref.WeakKeyDictionary()


@atexit.register
def _close_at_exit() -> None:
    deadline = time.monotonic() + _GRACE_AT_EXIT_S
    for handle, (process, close) in list(_openers.items()):
        if process != os.getpid():
            with contextlib.suppress(Error):
                run(close, _GRACE_AT_EXIT_S, handle)
    _libraft.close_all(_GRACE_AT_EXIT_S)
    finish_callbacks(deadline - time.monotonic())


def _closing(raised: object) -> contextlib.AbstractContextManager[None]:
    """An exception from a `with` block has priority over an error of the close."""
    return contextlib.suppress(Error) if raised else contextlib.nullcontext()


class NodeIdioms(Handle):
    def close(self, timeout: Duration | None = None) -> None:
        """Stops all groups, and releases the data directory. Does nothing if the node is closed.

        Blocks until running callbacks have returned, but does not wait for a suspended coroutine.
        In a callback, or on the event loop that callbacks run on, it begins to close the node and
        raises UsageError: use `aclose` there.

        If a callback has stopped a group and no call has reported that, this raises the failure.
        The node is closed anyway. It also closes when it is garbage-collected, and at exit.
        """
        closing = self.aclose(timeout)
        _libraft.check_may_block(self._node_number)
        closing.result()

    def aclose(self, timeout: Duration | None = None) -> Future[None]:
        """Like `close`, but returns a Future."""
        return submit("Node.close", timeout, self)

    def accept(self, connection: socket.socket, already_read: bytes = b"") -> None:
        """Experimental: takes over a connection from another node that the program has accepted.

        The option `connector` is the other end. The node needs a key or a certificate.

        Args:
            connection: A connected TCP or Unix stream socket. It is detached: the library owns
                its descriptor, and closes it if the node refuses it.
            already_read: The bytes of that node that the program has read, at most 64 KiB.
        """
        _libraft.accept(self, connection, already_read)

    def __repr__(self: Any) -> str:
        with contextlib.suppress(Error):
            now = self.status()
            return f"<libraft.Node {now.node_id} of cluster '{now.cluster}' at {now.address}>"
        return "<libraft.Node of another process>"

    def _start_group(self, machine: object, options: object) -> Any:
        adapter = _callbacks.MachineAdapter(machine, self._node_number, running_loop())
        group = _libraft.start_group(self, adapter, options)
        _callbacks.machines[self._node_number, group.group_id] = machine
        return group

    def _start_catalog(self, factory: object, options: object) -> Any:
        adapter = _callbacks.FactoryAdapter(factory, self._node_number, running_loop())
        return _libraft.start_catalog(self, adapter, options)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, raised: object, *_: object) -> None:
        with _closing(raised):
            self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, raised: object, *_: object) -> None:
        """Closes the node, and waits for its suspended callbacks."""
        try:
            with _closing(raised):
                await self.aclose()
        finally:
            await _callbacks.finish(self._node_number)


class GroupIdioms(NativeGroup):
    def __eq__(self, other: object) -> bool:
        """Whether both refer to the same start of a group."""
        return isinstance(other, NativeGroup) and call("Group.equals", self, other)

    def __hash__(self: Any) -> int:
        return hash(self.group_id)

    def __repr__(self: Any) -> str:
        return f"<libraft.Group {self.group_id}>"

    def _has_machine(self: Any, machine: object) -> bool:
        return _callbacks.machines.get((self._node_number, self.group_id)) is machine


class _AnyStore(Handle):
    @classmethod
    def open(
        cls,
        *,
        cluster: str,
        node_id: int,
        directory: str | os.PathLike[str],
        members: Mapping[int, str] | None = None,
        timeout: Duration | None = None,
        **options: Any,
    ) -> Self:
        """Opens a node that runs this store and nothing else.

        Blocks while the log is recovered, but not until the group has a leader. `AsyncStore(store)`
        and `Store(async_store)` give the same store in the other form.

        Several processes of one host may open the same directory, with the same options. The first
        runs the node, and the others reach it through its socket. When it ends, another takes over.
        In a forked child, the store attaches anew at its first call, and holds no lease or lock. A
        child of a process that has run a node cannot take over.

        Args:
            cluster: The name of the cluster, as in `Node.open`.
            node_id: The id of this node, unique within the cluster.
            directory: The data directory. It is created if it does not exist.
            members: The addresses of the nodes that form the group, by their ids. Give each node
                the same, at every start. The node listens on its own address, unless
                `listen_address` or `advertised_address` is set. `{1: "127.0.0.1:0"}` is a single
                node. Without it, the store resumes, or waits until another member adds this node.
            options: Any other options of `Node.open` and `Node.start_group`, such as `cluster_key`.
                `group_id` is 1 by default.
        """
        options.update(cluster=cluster, node_id=node_id, directory=directory, members=members)
        return cls._opened(run("Runtime.open_store", timeout, RUNTIME, options))

    @classmethod
    def attach(
        cls,
        directory: str | os.PathLike[str],
        group_id: int = 1,
        *,
        timeout: Duration | None = None,
    ) -> Self:
        """Uses a store that another process of this host runs, and never runs its node.

        Blocks until it is connected, by default for up to two seconds. If that process ends, calls
        wait for its successor. Fails with Code.UNREACHABLE, Code.GROUP_NOT_FOUND or
        Code.PERMISSION_DENIED.
        """
        return cls._opened(run("Runtime.attach_store", timeout, RUNTIME, directory, group_id))

    @classmethod
    def connect(
        cls,
        addresses: Sequence[str],
        client_key: str | None = None,
        group_id: int = 1,
        *,
        timeout: Duration | None = None,
    ) -> Self:
        """Uses a store of other hosts, as a client: without a directory, and without a vote.

        Blocks until a member has answered. The client learns the other members, and goes to another
        one when its own dies, hangs or has no leader. Watches, leases and locks continue there.
        Fails with Code.GROUP_NOT_FOUND, Code.PERMISSION_DENIED or Code.HANDSHAKE_REFUSED; with
        Code.UNREACHABLE at the timeout, of which it has none by default.

        Args:
            addresses: Those of some members, whose nodes need the option `clients_max`.
            client_key: From `raftctl client-key`, or the path of a file that has it. None for
                nodes whose connections are plain.
            group_id: The id of the store's group.
        """
        arguments = addresses, client_key, group_id
        return cls._opened(run("Runtime.connect_store", timeout, RUNTIME, *arguments))

    @classmethod
    def _opened(cls, handle: Handle) -> Self:
        store = cls(handle)
        _openers[store] = os.getpid(), "Store.close"
        return store


class StoreIdioms(_AnyStore):
    def close(self, timeout: Duration | None = None) -> None:
        """Closes the store in this process: stops its group, or closes the node that `open` opened.

        Waits end with ClosedError. Leases and locks that are still held count as lost, and expire.
        Does nothing if the store is closed. In a callback, it only begins, and raises UsageError.
        """
        submit("Store.close", timeout, self).result()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, raised: object, *_: object) -> None:
        with _closing(raised):
            self.close()


class AsyncStoreIdioms(_AnyStore):
    def close(self, timeout: Duration | None = None) -> Future[None]:
        """Like `Store.close`, but returns a Future."""
        return submit("Store.close", timeout, self)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, raised: object, *_: object) -> None:
        with _closing(raised):
            await self.close()


class _AnyClient(Handle):
    @classmethod
    def connect(
        cls,
        addresses: Sequence[str],
        client_key: str | None = None,
        *,
        timeout: Duration | None = None,
    ) -> Self:
        """Connects to a cluster, and learns its other nodes. Blocks until one has answered.

        `AsyncClient(client)` and `Client(async_client)` give the same client in the other form.
        Fails with Code.PERMISSION_DENIED or Code.HANDSHAKE_REFUSED; with Code.UNREACHABLE at the
        timeout, of which it has none by default.

        Args:
            addresses: Those of some nodes, which need the option `clients_max`.
            client_key: From `raftctl client-key`, or the path of a file that has it. None for
                nodes whose connections are plain.
        """
        return cls(run("Runtime.connect_client", timeout, RUNTIME, addresses, client_key))

    @classmethod
    def attach(
        cls, directory: str | os.PathLike[str], *, timeout: Duration | None = DEFAULT
    ) -> Self:
        """Calls the groups of the node that runs in `directory`, without a key or a port.

        Blocks until that node has started, by default for up to two seconds. While it restarts,
        calls wait for it. In a forked child, the client attaches anew at its first call. Fails with
        Code.UNREACHABLE, or with Code.PERMISSION_DENIED for another user than the node's.
        """
        client = cls(run("Runtime.attach_client", timeout, RUNTIME, directory))
        _openers[client] = os.getpid(), "Client.close"
        return client


class ClientIdioms(_AnyClient):
    def close(self, timeout: Duration | None = None) -> None:
        """Closes the client. Pending calls fail, and a proposal may still take effect.

        Does nothing if the client is closed. It also closes when it is garbage-collected.
        """
        submit("Client.close", timeout, self).result()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, raised: object, *_: object) -> None:
        with _closing(raised):
            self.close()


class AsyncClientIdioms(_AnyClient):
    def close(self, timeout: Duration | None = None) -> Future[None]:
        """Like `Client.close`, but returns a Future."""
        return submit("Client.close", timeout, self)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, raised: object, *_: object) -> None:
        with _closing(raised):
            await self.close()


class _Cursor[T](Handle):
    """Waiting and taking are separate calls, so a wait that ends early loses no event."""

    _class: str

    def _poll(self) -> T | Future[None] | None:
        event: T | None = call(f"{self._class}.take", self)
        if event is not None or call(f"{self._class}.has_ended", self):
            return event
        return submit(f"{self._class}.ready", None, self)

    def _keep(self) -> None:
        """It closes when it is garbage-collected."""

    def _discard(self) -> None:
        call(f"{self._class}.close", self)


class _BlockingCursor[T](_Cursor[T]):
    def next(self, timeout: Duration | None = None) -> T | None:
        """Blocks until there is an event and returns it. Returns None after the last one.

        Raises WaitTimeoutError after `timeout` seconds, which loses no event.
        """
        deadline = None if timeout is None else time.monotonic() + seconds(timeout)
        while isinstance(polled := self._poll(), Future):
            try:
                polled.result(None if deadline is None else deadline - time.monotonic())
            finally:
                polled.cancel()
        return polled

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        if (event := self.next()) is None:
            raise StopIteration
        return event

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._discard()


class _AwaitedCursor[T](_Cursor[T]):
    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        while isinstance(polled := self._poll(), Future):
            await polled
        if polled is None:
            raise StopAsyncIteration
        return polled

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self._discard()


class EventsIdioms(_BlockingCursor[GroupEvent], _AwaitedCursor[GroupEvent]):
    _class = "Events"


class QueryWatchIdioms(_BlockingCursor[QueryAnswer], _AwaitedCursor[QueryAnswer]):
    _class = "QueryWatch"


class WatchIdioms(_BlockingCursor[Event]):
    _class = "Watch"


class AsyncWatchIdioms(_AwaitedCursor[Event]):
    _class = "Watch"


class _Held(Handle):
    """A lease or a lock. Leaving its `with` block releases it, or else lets it expire."""

    _class: str
    _release_call: str
    _lost: Future[None] | None = None

    @property
    def lost(self) -> Future[None]:
        """A Future that is done when `valid_for` has become zero. It cannot be cancelled.

        Use `lost.done()`, `lost.result(timeout)`, `await` or `lost.add_done_callback`.
        """
        if self._holder != os.getpid():  # a forked child holds nothing
            return Future._completed()
        if self._lost is None:
            self._lost = submit(f"{self._class}.lost", None, self)._shielded()
        return self._lost

    def _keep(self) -> None:
        self._holder = os.getpid()
        call(f"{self._class}.keep", self)

    def _release(self) -> Future[object]:
        return submit(self._release_call, DEFAULT, self)._shielded()

    def _discard(self) -> None:
        with self._releasing():
            self._release()

    @contextlib.contextmanager
    def _releasing(self) -> Iterator[None]:
        """A release that fails needs nothing from the program, so it does not raise."""
        try:
            yield
        except Error as error:
            # In a forked child it belongs to the parent. In a callback the release has begun.
            if error.code not in (Code.CLOSED, Code.FORKED, Code.WOULD_DEADLOCK):
                message = "a %s was not released, and will expire: %s"
                logging.getLogger("libraft.store").warning(message, self._class.lower(), error)


class _BlockingHeld(_Held):
    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        with self._releasing():
            self._release().result()


class _AwaitedHeld(_Held):
    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        with self._releasing():
            await self._release()


class LeaseIdioms(_BlockingHeld):
    _class, _release_call = "Lease", "Lease.revoke"


class AsyncLeaseIdioms(_AwaitedHeld):
    _class, _release_call = "Lease", "Lease.revoke"


class LockIdioms(_BlockingHeld):
    _class, _release_call = "Lock", "Lock.unlock"


class AsyncLockIdioms(_AwaitedHeld):
    _class, _release_call = "Lock", "Lock.unlock"
