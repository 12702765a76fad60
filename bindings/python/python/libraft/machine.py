"""State machines: the base classes for a program's replicated state.

Derive a class from the kind you need, and pass an instance to `Node.start_group`. Callbacks run on
the library's threads, one at a time. Callbacks that are coroutines run on the event loop that
`start_group` was called on. An exception in a callback stops the group on this node, and every call
then raises it. Only a failed `save_snapshot` or `query` does not stop the group. A cancelled task
counts as a failure too, but `close` does not raise it.

A callback must end only when all of its work has ended. If a coroutine of an on-disk state machine
fails and stops its group, the group runs on this node again only after a restart of the process.

In a coroutine, use `await writer.awrite(data)` and `await reader.aread(size)`: `write` and `read`
block the event loop.
"""

import abc
from collections.abc import Awaitable, Iterable
from dataclasses import dataclass

from libraft._libraft import Entry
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


class _AnyStateMachine(abc.ABC):
    """The callbacks that all kinds have."""

    @abc.abstractmethod
    def apply(self, entries: list[Entry]) -> Results | Awaitable[Results]:
        """Applies entries in order, and returns a list with bytes, None or a Refusal for each.

        It may return None instead of the list if there are no results. It must be deterministic, so
        it must not use the clock or random numbers: the proposer puts such values into the entry.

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

        Not a coroutine.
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
