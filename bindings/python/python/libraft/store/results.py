"""What the calls of a store return."""

import enum
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, TypeAlias

Data: TypeAlias = str | bytes | bytearray | memoryview
"""A key or a value, as calls accept it. Text is stored as UTF-8."""


@dataclass(frozen=True, slots=True)
class Item:
    """A key and its value, at some revision."""

    key: bytes
    """The key. Never empty."""
    value: bytes
    """The value. Empty if only keys were asked for."""
    create_revision: int
    """The revision that created the key. A key that is deleted and put again gets a new one."""
    mod_revision: int
    """The revision that last modified the key."""
    version: int
    """How many times the key was put since it was created."""
    lease: int
    """The id of the lease whose end deletes the key; 0 if there is none."""

    @property
    def text(self) -> str:
        """The value as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return self.value.decode()

    @property
    def key_text(self) -> str:
        """The key as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return self.key.decode()


@dataclass(frozen=True, slots=True)
class Page:
    """The result of reading a range. Iterating over it yields its items."""

    items: list[Item]
    """In ascending order of their keys, compared as bytes."""
    count: int
    """How many keys the range has, regardless of the limit."""
    more: bool
    """Whether the limit has cut off further items."""
    revision: int
    """The revision of the store when the read began. Unless the call named another, the items are
    those of this revision, and a watch after it misses no change.
    """

    def __iter__(self) -> Iterator[Item]:
        return iter(self.items)

    def __len__(self) -> int:
        return len(self.items)


@dataclass(frozen=True, slots=True)
class TxnResult:
    """The result of a transaction."""

    succeeded: bool
    """Whether all comparisons held."""
    results: list[Any]
    """One for each operation of the branch that was executed: a Page for `get`, None for `put`, the
    number of deleted keys for `delete`, and the new value for `increment`.
    """
    revision: int
    """The revision of the store after the transaction."""

    def __bool__(self) -> bool:
        """The same as `succeeded`, so that `if store.txn(...):` means what it says."""
        return self.succeeded


class EventKind(str, enum.Enum):
    """Whether a key was put or deleted."""

    PUT = "put"
    """The key was created or modified."""
    DELETE = "delete"
    """The key was deleted, by a transaction or by the end of its lease."""

    __str__ = str.__str__


@dataclass(frozen=True, slots=True)
class Event:
    """One change of one key."""

    kind: EventKind
    """What happened to the key."""
    item: Item
    """The key after the change. After a deletion, it has only `key` and `mod_revision`."""
    previous: Item | None
    """The key before the change; None if it did not exist."""

    @property
    def key(self) -> bytes:
        """The key."""
        return self.item.key

    @property
    def value(self) -> bytes:
        """The new value. Empty after a deletion."""
        return self.item.value

    @property
    def revision(self) -> int:
        """The revision of the change."""
        return self.item.mod_revision

    @property
    def text(self) -> str:
        """The new value as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return self.item.text

    @property
    def key_text(self) -> str:
        """The key as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return self.item.key_text


@dataclass(frozen=True, slots=True)
class Changes:
    """A part of the history of a range."""

    events: list[Event]
    """In the order in which they were applied. A revision is never split between two results."""
    revision: int
    """The revision through which the events are complete. Continue after it."""


@dataclass(frozen=True, slots=True)
class LeaseInfo:
    """The status of a lease."""

    id: int
    """The lease's id."""
    ttl: float
    """The TTL that was granted, in seconds."""
    remaining: float
    """An estimate of the seconds until the lease expires. It is no guarantee: the holder must use
    `Lease.valid_for`.
    """
    keys: list[bytes]
    """The keys that its end will delete, in order."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The limits that decide results. They are replicated: see `Store.set_limits`."""

    quota_bytes: int
    """Puts and new leases are refused if the keys, their history and the leases would take more
    memory than this. 1 GiB by default.
    """
    history_ms: int
    """History is compacted when it is older than this, or earlier if it takes more than half of the
    quota that the keys leave free. 0 means never by age. Five minutes by default.
    """
    idempotency_window_ms: int
    """An idempotency key is kept for at least this long. Ten minutes by default."""
    idempotency_bytes_max: int
    """New idempotency keys are refused if the keys and their results would take more memory than
    this. 256 MiB by default, in addition to the quota.
    """
    lock_ttl_ms_max: int
    """The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long.
    60 seconds by default.
    """


@dataclass(frozen=True, slots=True)
class StoreStatus:
    """The status of a store, as one member has applied it."""

    revision: int
    """The current revision."""
    compacted_revision: int
    """The oldest revision that can be read; 0 if nothing was compacted."""
    applied_index: int
    """The index of the last entry that the store has applied."""
    keys: int
    """How many keys exist."""
    used_bytes: int
    """What the keys, their history and the leases count toward the quota."""
    history_bytes: int
    """The part of `used_bytes` that a compaction would free."""
    leases: int
    """How many leases exist, including those of locks."""
    watchers: int
    """How many watchers are waiting for a change on this member."""
    idempotency_keys: int
    """How many idempotency keys are kept."""
    idempotency_bytes: int
    """What they count toward `idempotency_bytes_max`."""
    limits: Limits
    """The limits in force."""
