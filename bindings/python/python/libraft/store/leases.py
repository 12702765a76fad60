"""Leases and locks, as their holder sees them."""

import contextlib
import logging
from collections.abc import Iterator
from typing import Generic, TypeAlias, TypeVar

from libraft._libraft import Compare, NativeLease, NativeLock
from libraft.codes import Code
from libraft.errors import Error
from libraft.futures import Future
from libraft.store.calls import Awaited, Blocking, awaited

_Native = TypeVar("_Native", NativeLease, NativeLock)
_Self = TypeVar("_Self")


class _Held(Generic[_Native]):
    def __init__(self, native: _Native) -> None:
        self._native: _Native = native
        self._lease_id = native.lease_id()

    @property
    def valid_for(self) -> float:
        """For how many more seconds it is certain to be held, unless it is revoked or deleted, or
        the group is restored or recovered.

        0.0 once it is lost, and from then on. Makes no call.
        """
        return self._native.valid_for()

    @property
    def lost(self) -> Future[None]:
        """A Future that is done when `valid_for` has become zero, for whatever reason.

        Use `lost.done()`, `lost.result(timeout)`, `await` or `lost.add_done_callback`.
        """
        return self._native.lost()

    @contextlib.contextmanager
    def _leaving(self) -> Iterator[None]:
        """A release that fails needs nothing from the program, so it does not raise."""
        try:
            yield
        except Error as error:
            # In a forked child it belongs to the parent. In a callback the release has begun.
            if error.code not in (Code.CLOSED, Code.FORKED, Code.WOULD_DEADLOCK):
                message = "%r was not released, and will expire: %s"
                logging.getLogger("libraft.store").warning(message, self, error)


class _BlockingHeld(_Held[_Native], Blocking):
    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *_: object) -> None:
        with self._leaving():
            self._native.release().result()


class _AwaitedHeld(_Held[_Native], Awaited):
    async def __aenter__(self: _Self) -> _Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        with self._leaving():
            await self._native.release()


class _Lease(_Held[NativeLease]):
    @property
    def id(self) -> int:
        """The lease's id, which is never reused."""
        return self._lease_id

    @property
    def ttl(self) -> float:
        """The TTL that was granted, in seconds."""
        return self._native.ttl()

    def __repr__(self) -> str:
        return f"<libraft.store.{type(self).__name__} {self.id}>"


class _Lock(_Held[NativeLock]):
    @property
    def token(self) -> int:
        """The fencing token. Every later holder of this lock has a higher one."""
        return self._native.token()

    @property
    def key(self) -> bytes:
        """The holder's key in the store."""
        return self._native.key()

    @property
    def lease_id(self) -> int:
        """The lock's lease. Keys that are put with it are deleted when the lock ends."""
        return self._lease_id

    @property
    def guard(self) -> Compare:
        """A comparison that holds as long as the store counts this holder as the current one."""
        return self._native.guard()

    def __repr__(self) -> str:
        return f"<libraft.store.{type(self).__name__} {self.key!r} with token {self.token}>"


class Lease(_Lease, _BlockingHeld[NativeLease]):
    """A lease from `Store.lease`. Keys that are put with it are deleted when it ends.

    It is held until it is revoked or lost, or the store closes, even if the program drops this
    object. Leaving its `with` block revokes it; if that fails, it expires, and nothing is raised. A
    forked child does not hold it. Every method may be called from any thread.
    """

    def renew(self) -> None:
        """Renews the lease, and so extends `valid_for`.

        Raises:
            UsageError: The lease has ended, or the renewal came too late (Code.LEASE_LOST).
        """
        return self._call(self._native.renew)

    def revoke(self) -> None:
        """Ends the lease, and deletes its keys. Does nothing if it has ended.

        It counts as lost from the start of the call. If the call fails, the lease expires.
        """
        return self._call(self._native.release)


class Lock(_Lock, _BlockingHeld[NativeLock]):
    """A lock from `Store.lock`. The library renews it on its own thread.

    A holder can lose the lock at any time, for example while it is paused, and nothing interrupts
    its `with` block. So guard writes to the store with `guard`, and let any other resource refuse a
    `token` that is lower than one it has seen. Nothing else protects an outside resource.

    It is held until it is unlocked or lost, or the store closes, even if the program drops this
    object. Leaving its `with` block unlocks it; if that fails, it expires, and nothing is raised. A
    forked child does not hold it. Every method may be called from any thread.
    """

    def unlock(self) -> bool:
        """Releases the lock; never that of a later holder.

        Returns whether it was still valid when the call began. If the call fails, the lock expires.
        """
        return self._call(self._native.release)


class AsyncLease(_Lease, _AwaitedHeld[NativeLease]):
    """A `Lease` whose calls return a Future. Leaving its `async with` block revokes it."""

    renew = awaited(Lease.renew)
    revoke = awaited(Lease.revoke)


class AsyncLock(_Lock, _AwaitedHeld[NativeLock]):
    """A `Lock` whose calls return a Future. Leaving its `async with` block unlocks it."""

    unlock = awaited(Lock.unlock)


AnyLease: TypeAlias = Lease | AsyncLease | Lock | AsyncLock | int
"""A lease, as calls accept it: the object, a lock for its lease, or an id."""
