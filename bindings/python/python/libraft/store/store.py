"""The store, with calls that block."""

from collections.abc import Iterable

from libraft._libraft import Compare, KeyRange, Operation
from libraft.errors import Error
from libraft.health import Health
from libraft.store.calls import Blocking
from libraft.store.leases import AnyLease, Lease, Lock
from libraft.store.opening import BaseStore
from libraft.store.results import Changes, Data, Item, LeaseInfo, Page, StoreStatus, TxnResult
from libraft.store.watch import Watch

# How many seconds a lock outlives its holder, unless the call says otherwise.
LOCK_TTL = 10.0


class Store(BaseStore, Blocking):
    """A replicated key-value store, from `Store.open`, `Store.attach` or `Node.start_store`.

    Its calls block; other threads continue, and Ctrl-C interrupts them. For `asyncio`, and in a
    callback of a state machine, use `AsyncStore`. Every method may be called from any thread.

    Keys and values are text, which is stored as UTF-8, or bytes. Results have bytes. A range is
    `key`, or `prefix`, or `start` (inclusive) with or without `end` (exclusive). Times are seconds.

    A call waits through elections, and retries where that is safe, for up to `proposal_timeout_ms`.
    Then it raises UnavailableError, or OutcomeUnknownError if a write may have been applied. A
    write with an `idempotency_key` is applied at most once: a repetition through any member returns
    the first result, for ten minutes by default. The same key with another request is an error.

    Close the store when it is no longer needed, best with `with`. Otherwise it closes at the end of
    the program, or when it is garbage-collected and has no watch, lease or lock.
    """

    def get(self, key: Data) -> Item | None:
        """Reads one key, linearizably. Returns None if it does not exist."""
        return self._call(self._native.get, key)

    def range(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        revision: int = 0,
        limit: int = 0,
        keys_only: bool = False,
        local: bool = False,
    ) -> Page:
        """Reads a range, linearizably. All items belong to one revision.

        Args:
            revision: Reads the keys as they were at this revision. 0 means the current one.
            limit: Returns at most this many items. 0 means no limit.
            keys_only: Omits the values.
            local: Reads what this member has applied, without asking the leader. The result may be
                stale, and after a restart older than an earlier one.

        Raises:
            UsageError: Code.COMPACTED or Code.FUTURE_REVISION.
        """
        keys = KeyRange(key, prefix, start, end)
        return self._call(self._native.range, keys, revision, limit, keys_only, local)

    def put(
        self,
        key: Data,
        value: Data,
        *,
        lease: AnyLease | None = None,
        idempotency_key: Data | None = None,
    ) -> int:
        """Creates or replaces a key. Returns the revision of the change.

        With `lease`, which may be a Lease, a Lock or an id, the key is deleted when that ends.
        Without it, the key loses any lease that it had. Raises as `txn` does.
        """
        return self._call(self._native.put, Operation.put(key, value, lease=lease), idempotency_key)

    def delete(self, key: Data, *, idempotency_key: Data | None = None) -> bool:
        """Deletes a key. Returns whether it existed."""
        return self._call(self._native.delete, Operation.delete(key), idempotency_key)

    def delete_range(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        idempotency_key: Data | None = None,
    ) -> int:
        """Deletes a range. Returns how many keys it had."""
        operation = Operation.delete(key, prefix=prefix, start=start, end=end)
        return self._call(self._native.count, operation, idempotency_key)

    def compare_and_set(
        self, key: Data, expected: Data | None, value: Data, *, idempotency_key: Data | None = None
    ) -> bool:
        """Puts `value` if the key has the value `expected`; with None, if it does not exist.

        Returns whether the key was put. Raises as `txn` does.
        """
        return self._call(self._native.compare_and_set, key, expected, value, idempotency_key)

    def increment(self, key: Data, amount: int = 1, *, idempotency_key: Data | None = None) -> int:
        """Adds `amount`, which may be negative, to an integer. Returns the new value.

        The value is a signed 64-bit integer in decimal text. A key that does not exist counts as 0.
        The key keeps its lease. Raises as `txn` does.
        """
        return self._call(self._native.count, Operation.increment(key, amount), idempotency_key)

    def txn(
        self,
        compares: Iterable[Compare] = (),
        then: Iterable[Operation] = (),
        otherwise: Iterable[Operation] = (),
        *,
        idempotency_key: Data | None = None,
    ) -> TxnResult:
        """Atomically executes `then` if all comparisons hold, and `otherwise` if not.

        Later operations see the effects of earlier ones, and all changes get the same revision. No
        key may be written twice. Each list has at most 128 items. After an error other than
        OutcomeUnknownError, nothing has changed.

        Raises:
            UsageError: A key is empty or exceeds 8 KiB, a value exceeds 2 MiB or the transaction
                4 MiB; a put names a lease that has ended (Code.LEASE_LOST); or the idempotency key
                was used for another request (Code.IDEMPOTENCY_CONFLICT).
            UnavailableError: The store is full (Code.QUOTA_EXCEEDED).
        """
        return self._call(self._native.txn, compares, then, otherwise, idempotency_key)

    def revision(self) -> int:
        """The current revision, read linearizably. An empty store has revision 1."""
        return self._call(self._native.revision)

    def watch(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: int | None = None,
    ) -> Watch:
        """Watches the changes of a range after the revision `after`, such as that of a Page.

        Without `after`, it sees every change that begins after this call has returned.
        """
        keys = KeyRange(key, prefix, start, end)
        if after is None:
            return Watch(self._wait(self._native.watch, keys))
        return Watch(self._native.watch_after(keys, after))

    def changes(
        self,
        key: Data | None = None,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: int,
        timeout: float | None = None,
    ) -> Changes:
        """The next changes of a range after the revision `after`.

        Waits for up to `timeout` seconds if there are none. The result may have no events, also
        before the timeout, to report how far other keys have advanced: continue after its revision.

        Raises:
            UsageError: The history after `after` is incomplete (Code.COMPACTED).
            UnavailableError: This member has lost contact with its group (Code.NO_LEADER).
        """
        return self._wait(self._native.changes, KeyRange(key, prefix, start, end), after, timeout)

    def compact(self, revision: int) -> None:
        """Drops the history before `revision`. This also happens automatically: see `Limits`.

        Raises:
            UsageError: That has already happened (Code.COMPACTED), or Code.FUTURE_REVISION.
        """
        return self._call(self._native.compact, revision)

    def lease(self, ttl: float, *, auto_renew: bool = True) -> Lease:
        """Takes a lease that ends when it has not been renewed for `ttl` seconds.

        `ttl` is from 0.1 to a year. Choose at least five election timeouts, or a change of leader
        may cost the lease. The library renews it on its own thread, without the interpreter's lock.
        With `auto_renew=False` the program calls `renew`, and so loses the lease if it hangs.
        """
        return Lease(self._wait(self._native.lease, ttl, auto_renew))

    def renew_lease(self, lease: AnyLease) -> float:
        """Renews a lease for a holder elsewhere, such as a client of this program.

        Returns its TTL in seconds. Fails with Code.LEASE_LOST if it has ended.
        """
        return self._call(self._native.renew_lease, lease)

    def revoke_lease(self, lease: AnyLease) -> int:
        """Ends any lease, and deletes its keys. Returns the revision afterwards.

        Its holder may count it as valid until its next renewal. Fails with Code.LEASE_LOST if it
        has ended.
        """
        return self._call(self._native.revoke_lease, lease)

    def lease_info(self, lease: AnyLease) -> LeaseInfo | None:
        """The status of a lease, read linearizably. None if it has ended."""
        return self._call(self._native.lease_info, lease)

    def leases(self) -> list[int]:
        """The ids of all leases in ascending order, read linearizably."""
        return self._call(self._native.leases)

    def lock(
        self, name: Data, *, ttl: float = LOCK_TTL, value: Data = b"", timeout: float | None = None
    ) -> Lock:
        """Waits until this call holds the lock `name`, also through elections and outages.

        Waiters acquire it in the order of their arrival. A lock is not reentrant. A call that fails
        or is interrupted leaves the queue.

        Args:
            ttl: How many seconds the lock outlives a holder that has crashed or is cut off. At most
                `Limits.lock_ttl_ms_max`.
            value: What `holder` shows to others, such as the address of an elected leader.
            timeout: How many seconds to wait. By default there is no limit.

        Raises:
            UnavailableError: Code.TIMEOUT or Code.QUOTA_EXCEEDED.
        """
        return Lock(self._wait(self._native.lock, name, ttl, value, timeout))

    def try_lock(self, name: Data, *, ttl: float = LOCK_TTL, value: Data = b"") -> Lock | None:
        """Like `lock`, but returns None if the lock has another holder.

        Fails with Code.BUSY while no lock is granted after a restore or a recovery.
        """
        native = self._wait(self._native.try_lock, name, ttl, value)
        return None if native is None else Lock(native)

    def holder(self, name: Data) -> Item | None:
        """The key that holds the lock `name`, read linearizably. None if the lock is free.

        Its value is the holder's `value`, and its `create_revision` the token.
        """
        return self._call(self._native.holder, name)

    def wait_ready(self, timeout: float | None = 30.0) -> None:
        """Waits until this member has caught up with the leader, and serves.

        Raises UnavailableError after `timeout` seconds. None means no limit.
        """
        return self._call(self._native.wait_ready, timeout)

    def status(self) -> StoreStatus:
        """The status of the store, as this member has applied it."""
        return self._call(self._native.status)

    def set_limits(
        self,
        *,
        quota_bytes: int | None = None,
        history_ms: int | None = None,
        idempotency_window_ms: int | None = None,
        idempotency_bytes_max: int | None = None,
        lock_ttl_ms_max: int | None = None,
    ) -> None:
        """Changes the given `Limits` on all members. Keys, leases and locks that exceed them stay.

        It reads the other limits and writes them back, so concurrent calls may undo each other.
        """
        changes = {
            "quota_bytes": quota_bytes,
            "history_ms": history_ms,
            "idempotency_window_ms": idempotency_window_ms,
            "idempotency_bytes_max": idempotency_bytes_max,
            "lock_ttl_ms_max": lock_ttl_ms_max,
        }
        return self._call(self._native.set_limits, changes)

    def health(self) -> Health:
        """`Node.health`, from whichever process runs the node."""
        return self._call(self._native.health)

    def metrics(self) -> str:
        """`Node.metrics`, from whichever process runs the node."""
        return self._call(self._native.metrics)

    def close(self) -> None:
        """Closes the store in this process: stops its group, or closes the node that `open` opened.

        Waits end with ClosedError. Leases and locks that are still held count as lost, and expire:
        they are not revoked, since another thread may still rely on them. Does nothing if the store
        is closed. In a callback, this begins to close the store, and raises UsageError.
        """
        self._native.close().result()

    def __enter__(self) -> "Store":
        return self

    def __exit__(self, exception_type: type[BaseException] | None, *_: object) -> None:
        """Closes the store. An exception from the block has priority over an error of the close."""
        try:
            self.close()
        except Error:
            if exception_type is None:
                raise
