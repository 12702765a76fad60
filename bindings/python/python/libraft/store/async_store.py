"""The store, with calls that are awaited."""

from libraft._libraft import KeyRange
from libraft.errors import Error
from libraft.futures import Future
from libraft.store.calls import Awaited, Opening, awaited
from libraft.store.leases import AsyncLease, AsyncLock
from libraft.store.opening import BaseStore
from libraft.store.results import Changes, Data
from libraft.store.store import LOCK_TTL, Store
from libraft.store.watch import AsyncWatch, OpeningWatch


class AsyncStore(BaseStore, Awaited):
    """A `Store` whose calls are awaited. It has the same methods, and works on any event loop.

    Get one from `AsyncStore.open`, `AsyncStore.attach` or `AsyncStore(store)`. Like `Node.open`,
    the first two block: while the event loop serves others, call them with `asyncio.to_thread`.

    Most calls begin at once and return a Future, so threads can use them too, to have many calls in
    flight. Such calls take effect in any order, and continue if their task is cancelled. `watch`,
    `changes`, `lease`, `lock` and `try_lock` are coroutines: they begin when they are awaited, and
    cancelling them ends the wait and releases what they have acquired.
    """

    get = awaited(Store.get)
    range = awaited(Store.range)
    put = awaited(Store.put)
    delete = awaited(Store.delete)
    delete_range = awaited(Store.delete_range)
    compare_and_set = awaited(Store.compare_and_set)
    increment = awaited(Store.increment)
    txn = awaited(Store.txn)
    revision = awaited(Store.revision)
    compact = awaited(Store.compact)
    renew_lease = awaited(Store.renew_lease)
    revoke_lease = awaited(Store.revoke_lease)
    lease_info = awaited(Store.lease_info)
    leases = awaited(Store.leases)
    holder = awaited(Store.holder)
    wait_ready = awaited(Store.wait_ready)
    status = awaited(Store.status)
    set_limits = awaited(Store.set_limits)
    health = awaited(Store.health)
    metrics = awaited(Store.metrics)

    def watch(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: int | None = None,
    ) -> OpeningWatch:
        """See `Store.watch`. Use it with `await`, `async with` or `async for`.

        Without `after`, the watch sees every change that begins after the `await` has returned, or
        within the `async with` block.
        """
        keys = KeyRange(key, prefix, start, end)

        async def watch() -> AsyncWatch:
            if after is None:
                return AsyncWatch(await self._wait(self._native.watch, keys))
            return AsyncWatch(self._native.watch_after(keys, after))

        return OpeningWatch(watch())

    async def changes(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: int,
        timeout: float | None = None,
    ) -> Changes:
        """See `Store.changes`."""
        keys = KeyRange(key, prefix, start, end)
        return await self._wait(self._native.changes, keys, after, timeout)

    def lease(self, ttl: float, *, auto_renew: bool = True) -> Opening[AsyncLease]:
        """See `Store.lease`. Use it with `await` or `async with`."""

        async def lease() -> AsyncLease:
            return AsyncLease(await self._wait(self._native.lease, ttl, auto_renew))

        return Opening(lease())

    def lock(
        self, name: Data, *, ttl: float = LOCK_TTL, value: Data = b"", timeout: float | None = None
    ) -> Opening[AsyncLock]:
        """See `Store.lock`. Use it with `await` or `async with`."""

        async def lock() -> AsyncLock:
            return AsyncLock(await self._wait(self._native.lock, name, ttl, value, timeout))

        return Opening(lock())

    async def try_lock(
        self, name: Data, *, ttl: float = LOCK_TTL, value: Data = b""
    ) -> AsyncLock | None:
        """See `Store.try_lock`."""
        native = await self._wait(self._native.try_lock, name, ttl, value)
        return None if native is None else AsyncLock(native)

    def close(self) -> Future[None]:
        """Begins to close the store: see `Store.close`. The Future is done when it is closed."""
        return self._native.close()

    async def __aenter__(self) -> "AsyncStore":
        return self

    async def __aexit__(self, exception_type: type[BaseException] | None, *_: object) -> None:
        """Closes the store. An exception from the block has priority over an error of the close."""
        try:
            await self.close()
        except Error:
            if exception_type is None:
                raise
