"""The groups of a catalog, and the callbacks that start and delete them on a node."""

import abc
import asyncio
import concurrent.futures
import inspect
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeAlias

from libraft._tasks import Callback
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
    If a `delete` is cancelled, or fails after it has abandoned work as a timeout does, its id runs
    on this node again only after a restart of the process. Such a `start` ends when its calls of
    `asyncio.to_thread` have ended. The library does not see other threads, so create files in
    `open`.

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


class _Guard(Protocol):
    def fence(self) -> None:
        """Keeps the group's id from starting on this node until the process exits."""

    def release(self) -> None:
        """Lets the deletion be repeated."""


# The guards of the deletions whose tasks have not ended.
_guards: "dict[concurrent.futures.Future[Any], _Guard]" = {}


def _release_guard(ended: "concurrent.futures.Future[Any]") -> None:
    if _has_succeeded(ended):
        _guards.pop(ended).release()
    elif not ended.exception():
        if ended.result().has_abandoned_work():
            _guards[ended].fence()
        ended.result().call_after_jobs(_guards.pop(ended).release)


def _has_succeeded(ended: "concurrent.futures.Future[Any]") -> bool:
    if not ended.done() or ended.exception() is not None:
        return False
    return not ended.result().cancelled() and ended.result().exception() is None


def settle(
    returned: object,
    loop: asyncio.AbstractEventLoop | None,
    is_closing: Callable[[], bool],
    share_guard: Callable[[], _Guard] | None,
) -> object:
    """The result of a factory's callback. Blocks while `loop` awaits it, if it is awaitable.

    `share_guard` is None for a `start`.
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
    callback = Callback()
    start = callback.start if share_guard else callback.start_cancellable

    def begin() -> None:
        try:
            if ended.set_running_or_notify_cancel():
                # Not with the loop's task factory, which may begin the callback right here.
                tasks.append(start(coroutine))
                tasks[0].add_done_callback(ended.set_result)
        except BaseException as error:
            # A signal handler has raised it, and `close` waits for this call.
            if not ended.done():
                ended.set_exception(RuntimeError(f"{error!r} has interrupted the callback"))
            raise

    coroutine = returned if inspect.iscoroutine(returned) else _await(returned)
    loop.call_soon_threadsafe(begin)
    may_cancel = not share_guard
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
    else:
        if share_guard:
            _guards[ended] = share_guard()
            ended.add_done_callback(_release_guard)
        elif not _has_succeeded(ended):
            # They may still create files, so the next call and `close` must wait.
            callback.jobs.wait()
        if ended.done():
            return ended.result().result()
    raise RuntimeError("the callback was cancelled, because its node or event loop is closed")


async def _await(awaitable: Awaitable[object]) -> object:
    return await awaitable
