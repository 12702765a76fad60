"""State machines: the base classes for a program's replicated state.

Derive a class from the kind you need, and pass an instance to `Node.start_group`. Callbacks run on
the library's threads, one at a time. Callbacks that are coroutines run on the event loop that
`start_group` was called on. An exception in a callback stops the group on this node, and every call
then raises it. Only a failed `save_snapshot`, `query` or `evaluate` does not stop the group. A
cancelled task counts as a failure too, but `close` does not raise it.

A callback must end only when all of its work has ended. If a coroutine of an on-disk state machine
fails and stops its group, the group runs on this node again only after a restart of the process.

In a coroutine, use `await writer.awrite(data)` and `await reader.aread(size)`: `write` and `read`
block the event loop.
"""

import abc
import weakref
from collections.abc import Awaitable, Iterable
from dataclasses import dataclass
from typing import Any

from libraft._libraft import Entry, NativeAlarm
from libraft.snapshot import SnapshotReader, SnapshotWriter


@dataclass(frozen=True)
class Refusal:
    """The result of an entry that `apply` does not accept. Return it; it is not an exception.

    The caller gets a RefusedError, and the group continues. Like any result, a refusal must be the
    same on all members. It undoes nothing, so check a command before you change the state.
    """

    message: str
    """The message of the caller's error. It is cut after 4096 bytes of UTF-8."""


Results = Iterable[bytes | Refusal | None] | None


@dataclass(frozen=True)
class Batch:
    """Experimental: the requests that wait on the leader, and the fields of their future entry."""

    requests: list[bytes]
    """At least one, in order. An empty one is that of `wake_at`, and has no caller."""
    time_ms: int = 0
    """The leader's clock, since the Unix epoch."""
    index: int = 1
    term: int = 1
    machine_version: int = 0


@dataclass(frozen=True)
class Evaluation:
    """Experimental: what `evaluate` returns."""

    results: Iterable[bytes | Refusal | None]
    """Those of the first requests, at least one. The other requests come again."""
    effect: bytes = b""
    """What these requests change. Unless it is empty, `apply` gets it on every member."""


class HostFaultError(Exception):
    """Experimental: raised by `evaluate`, it stops the group on this node, and the next leader
    evaluates the requests. So do MemoryError and an OSError of ENOSPC, EDQUOT, EIO or EROFS."""


# By the id of their state machine, whose attributes a program may save, copy or replace as a whole.
_alarms: dict[int, NativeAlarm] = {}


def _alarm_of(machine: object) -> NativeAlarm:
    if id(machine) not in _alarms:
        weakref.finalize(machine, _alarms.pop, id(machine), None).atexit = False
        _alarms.setdefault(id(machine), NativeAlarm())
    return _alarms[id(machine)]


class _AnyStateMachine(abc.ABC):
    """The callbacks that all kinds have."""

    evaluates_from: int | None = None
    """Experimental: turns on your method `evaluate(self, batch: Batch) -> Evaluation`, from this
    `machine_version` on. A new program sets 0. Read once, when the group starts.

    `evaluate` runs on the leader alone, and may be a coroutine. It must change nothing, and may use
    clocks and chance. A request must see the changes of those before it: if that is hard, answer
    only the first. `apply` gets the effect, and must not refuse it. An exception is logged, and
    fails one request with Code.EVALUATE_FAILED: but see HostFaultError.
    """

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        # A mixin keeps its own `wake_at`, also if it is listed after this class.
        owners = [base for base in cls.__mro__ if "wake_at" in vars(base)]
        if owners[0] is _AnyStateMachine and len(owners) > 1:
            cls.wake_at = vars(owners[1])["wake_at"]  # type: ignore[method-assign]

    @abc.abstractmethod
    def apply(self, entries: list[Entry]) -> Results | Awaitable[Results]:
        """Applies entries in order, and returns a list with bytes, None or a Refusal for each.

        It may return None instead of the list if there are no results. It must be deterministic, so
        it must not use the clock or random numbers: take `entry.time_ms`, or use `evaluate`.

        An exception stops the group on this node, and sooner or later on every node, because all
        apply the same entries. So catch the errors of a bad command here, and refuse it.
        """

    @abc.abstractmethod
    def restore_snapshot(self, reader: SnapshotReader) -> None | Awaitable[None]:
        """Replaces the whole state with the one that `save_snapshot` wrote, here or on another
        node.

        After a crash it is called again. So is a plain `def` after an error of `reader`: all of its
        work must have ended before it raises.
        """

    def query(self, data: bytes) -> bytes | None | Awaitable[bytes | None]:
        """Answers `query` of a group or a client, if you override it. The state includes every
        entry that was committed before that call.

        It must change nothing, since it runs on one member only. Entries wait until it ends. An
        exception fails only this query: the client gets its type and message, but no stack trace.
        """
        raise NotImplementedError

    def wake_at(self, time_ms: int | None) -> None:
        """Experimental: like `Group.wake_at`, on any thread, also before the group has started."""
        _alarm_of(self).wake_at(time_ms)

    def destroy(self) -> None:
        """Called once, when the library no longer uses this object, even if it never opened.

        Not a coroutine.
        """


class StateMachine(_AnyStateMachine):
    """A state in memory, which is rebuilt from a snapshot and the log at every start."""

    @abc.abstractmethod
    def save_snapshot(self, writer: SnapshotWriter) -> None | Awaitable[None]:
        """Writes the state. Nothing is applied meanwhile."""


class ConcurrentStateMachine[Prepared](_AnyStateMachine):
    """A state in memory, which is saved while entries are applied."""

    concurrent_queries: bool = False
    """If true, entries do not wait for queries. Up to eight then run at a time, on other threads or
    as other tasks, beside every callback but `open`, `restore_snapshot` and `destroy`. A query must
    see every entry whose `apply` has ended, and no entry in part."""

    @abc.abstractmethod
    def prepare_snapshot(self) -> Prepared | Awaitable[Prepared]:
        """Returns a view of the state that does not change, such as a copy.

        This must be quick, because nothing is applied meanwhile.
        """

    @abc.abstractmethod
    def save_snapshot(self, prepared: Prepared, writer: SnapshotWriter) -> None | Awaitable[None]:
        """Writes a view that `prepare_snapshot` returned. Meanwhile `apply` continues."""

    def release_snapshot(self, prepared: Prepared) -> None:
        """Called once for each view from `prepare_snapshot`, when it is no longer needed.

        `restore_snapshot` waits until all views are released. Not a coroutine.
        """


class OnDiskStateMachine[Prepared](ConcurrentStateMachine[Prepared]):
    """A state on disk, which the program stores itself, with the index of the last entry in it.

    - Store the index of every entry, also of one that is refused or changes nothing.
    - Store the index in the same transaction as the effect of the entry. Save it with each
      snapshot, too: after a restore, `open` must return the index of the restored state.
    - Automatic snapshots hold no state. They only let the log be compacted. The state is saved when
      another member needs it.
    - A power failure may lose the entries applied since the last `sync`. The library then reapplies
      them.
    - `restore_snapshot` must make the new state durable before it returns. A crash or a stop can
      interrupt it, and `open` must succeed afterwards: switch states atomically.
    """

    @abc.abstractmethod
    def open(self) -> int | Awaitable[int]:
        """Opens the state, and returns the index of the last entry that is durable in it, or 0.

        Called once each time the group starts, before any other callback. Store the index together
        with the state, because entries after that index are applied again.
        """

    @abc.abstractmethod
    def sync(self) -> None | Awaitable[None]:
        """Makes everything applied so far durable.

        Called before the library deletes applied entries from its log: when a snapshot is due or
        requested. Not called when the group stops. After the next start, `open` returns the index
        of the durable state, and the entries after it are applied again.
        """
