"""The futures and tasks for which a callback waits.

Work outside the event loop, on a thread or a server, reports its end through a future. So unless
each of them has got a result, or an exception other than a timeout, that work may continue. It does
not matter what has abandoned the wait: a timeout, a task group, `gather` or the callback itself.
"""

import asyncio
import concurrent.futures
import sys
from typing import Any

# The futures that these modules and functions make only coordinate tasks. Any other may stand for
# work. httpx cancels that of anyio's task group whenever it connects.
_COORDINATORS = {
    "asyncio.locks",
    "asyncio.queues",
    "asyncio.taskgroups",
    "asyncio.tasks._cancel_and_wait",
    "asyncio.tasks._wait",
    "asyncio.tasks.sleep",
    "asyncio.tasks.wait_for",
    "anyio._backends._asyncio.__aexit__",
    "anyio._backends._asyncio._wait",
}


class Waits:
    """Use it only on the event loop's thread."""

    def __init__(self) -> None:
        self._pending: set[asyncio.Future[Any]] = set()
        self._has_abandoned = False

    def add(self, future: "asyncio.Future[Any]") -> None:
        if future in self._pending or isinstance(future, _Untracked):
            return
        self._pending.add(future)
        future.add_done_callback(self._remove)
        # It may end before its members, and asyncio has no API that lists them.
        if type(future).__name__ == "_GatheringFuture":
            for member in getattr(future, "_children", []):
                self.add(member)

    def create_future(self, loop: asyncio.AbstractEventLoop) -> "asyncio.Future[Any]":
        """It is added once the callback waits for it. Connections have some that nobody awaits."""
        caller = sys._getframe(1)
        module, function = caller.f_globals.get("__name__"), caller.f_code.co_name
        if module in _COORDINATORS or f"{module}.{function}" in _COORDINATORS:
            return _Untracked(loop=loop)
        future = _Future(loop=loop)
        future.waits = self
        return future

    def pending(self) -> "list[asyncio.Future[Any]]":
        return [future for future in self._pending if not future.done()]

    def have_completed(self) -> bool:
        return not self._has_abandoned and all(
            future.done() and not self._is_abandoned(future) for future in self._pending
        )

    def owns(self, task: object) -> bool:
        return isinstance(task, TrackedTask) and task.waits is self

    def _is_abandoned(self, future: "asyncio.Future[Any]") -> bool:
        if future.cancelled():
            # The waits of its own tasks are tracked themselves.
            return not self.owns(future)
        # `exception()` would keep asyncio from logging one that the program never retrieves.
        return is_timeout(getattr(future, "_exception", None))

    def _remove(self, future: "asyncio.Future[Any]") -> None:
        self._has_abandoned |= self._is_abandoned(future)
        self._pending.discard(future)


def is_timeout(error: Any) -> bool:
    """Also if the error has a timeout as its cause, as its context or in its group."""
    errors, seen = [error], {id(None)}
    while errors:
        if id(error := errors.pop()) in seen:
            continue
        if isinstance(error, TimeoutError | asyncio.TimeoutError | concurrent.futures.TimeoutError):
            return True
        seen.add(id(error))
        errors += [error.__cause__, error.__context__]
        # By its name, because Python 3.10 has the class only from a backport.
        if any(base.__name__ == "BaseExceptionGroup" for base in type(error).__mro__):
            errors += error.exceptions
    return False


class TrackedTask(asyncio.Task[object]):
    """A task that adds each future that it awaits to `waits`."""

    waits: Waits


class _Untracked(asyncio.Future[Any]):
    """A future that stands for no work which could change the state."""


class _Future(asyncio.Future[Any]):
    waits: Waits

    def add_done_callback(self, callback: Any, /, **options: Any) -> None:
        if self.waits.owns(asyncio.current_task(self.get_loop())):
            self.waits.add(self)
        super().add_done_callback(callback, **options)
