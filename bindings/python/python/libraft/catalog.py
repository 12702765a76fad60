"""The groups of a catalog, and the callbacks that start and delete them on a node."""

import abc
import asyncio
import concurrent.futures
import inspect
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypeAlias

from libraft._tasks import CallbackTask, start
from libraft.machine import ConcurrentStateMachine, StateMachine

AnyMachine: TypeAlias = StateMachine | ConcurrentStateMachine[Any]
Started: TypeAlias = AnyMachine | tuple[AnyMachine, Mapping[str, Any]]

# How often a thread that waits for a coroutine checks whether its node is closing.
_CHECK_EVERY_S = 0.1


@dataclass(frozen=True)
class CatalogGroup:
    """What the catalog records of a group."""

    group_id: int
    """The group's id."""
    generation: int
    """Higher than that of any earlier group of the catalog."""
    members: list[int] = field(hash=False)
    """The nodes that have its voters, or are to get them, in ascending order.

    Empty in `GroupFactory.delete`.
    """
    leaving: list[int] = field(hash=False)
    """The nodes that keep their replicas until a move is complete."""
    settled: bool
    """Whether exactly `members` vote.

    False while the group forms, moves, or takes an emptied node back.
    """
    problem: str
    """Why the last attempt to settle has failed; empty if none has. It is repeated."""
    data: bytes
    """The `data` with which it was created."""


class GroupFactory(abc.ABC):
    """Supplies the state machines of the groups that the catalog gives a node, and deletes them.

    Each call has a thread of the library, and may block, but must not wait for a call of the
    library. Up to 32 run at once, never two for one group id. Closing the node waits for them.

    The methods may be `async def`. They then run on the event loop on which `Node.start_catalog`
    was called, and closing the node cancels `start`. It waits for both while that loop runs.
    Close the node before you cancel all tasks: a cancelled `delete` is repeated only by the next
    process.

    An exception fails the node's health, and the call is repeated.
    """

    @abc.abstractmethod
    def start(self, group: CatalogGroup) -> Started | Awaitable[Started]:
        """Returns a new state machine for a group that is about to start on this node.

        Called after the group's creation, a move, or a restart of the node. To set options of
        `Node.start_group`, other than `initial_members` and `restore_from`, return a tuple:
        `return machine, {"snapshot_entries": 1000}`.
        """

    @abc.abstractmethod
    def delete(self, group: CatalogGroup) -> Awaitable[None] | None:
        """Deletes the state of a group that was deleted or moved away, durably.

        `destroy` of its state machine has returned, and its log and snapshots are gone. The id does
        not start on this node again until this has succeeded.

        It is repeated after a crash, and also called if the group never started here. So a state
        that does not exist is no error.
        """


# The deletions that were cancelled, or whose event loops stopped before they had ended.
_left_behind: "dict[object, concurrent.futures.Future[Any]]" = {}


def check_not_deleting(deleted: object) -> None:
    """Raises while an earlier `delete` of this state may still take effect."""
    if deleted in _left_behind and not _left_behind[deleted].done():
        raise RuntimeError(
            "an earlier `delete` of the group may still take effect, because it was cancelled or "
            "its event loop had stopped: if this lasts, restart the process"
        )
    _left_behind.pop(deleted, None)


def settle(
    returned: object,
    loop: asyncio.AbstractEventLoop | None,
    is_closing: Callable[[], bool],
    deleted: object | None,
) -> object:
    """The result of a factory's callback. Blocks while `loop` awaits it, if it is awaitable.

    `deleted` identifies the state for a `delete`, and is None for a `start`.
    """
    if not inspect.isawaitable(returned):
        return returned
    if loop is None or loop.is_closed():
        # Otherwise Python warns that the coroutine was never awaited.
        getattr(returned, "close", lambda: None)()
        raise RuntimeError(
            "a callback returned an awaitable, but there is no event loop to await it on: call "
            "start_catalog from a coroutine, and close the node before its event loop"
        )
    ended: concurrent.futures.Future[asyncio.Future[object]] = concurrent.futures.Future()
    tasks: list[asyncio.Future[object]] = []

    def begin() -> None:
        if ended.set_running_or_notify_cancel():
            tasks.append(start(coroutine) if deleted else loop.create_task(coroutine))
            tasks[0].add_done_callback(ended.set_result)

    coroutine = returned if inspect.iscoroutine(returned) else _await(returned)
    loop.call_soon_threadsafe(begin)
    may_cancel = not deleted
    while not concurrent.futures.wait([ended], _CHECK_EVERY_S).done and not loop.is_closed():
        if not is_closing():
            continue
        if ended.cancel():
            break
        if tasks and may_cancel:
            loop.call_soon_threadsafe(tasks[0].cancel)
            may_cancel = False
        if not loop.is_running():
            break
    if ended.cancel():
        coroutine.close()
    elif ended.done():
        task = ended.result()
        is_interrupted = isinstance(task, CallbackTask) and task.is_interrupted
        if is_interrupted and (task.cancelled() or task.exception()):
            # Nothing tells when a thread that it awaited has ended.
            _left_behind[deleted] = concurrent.futures.Future()
        return task.result()
    elif deleted:
        _left_behind[deleted] = ended
    raise RuntimeError("the callback was cancelled, because its node or event loop is closed")


async def _await(awaitable: Awaitable[object]) -> object:
    return await awaitable
