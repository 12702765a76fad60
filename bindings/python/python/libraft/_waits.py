"""The futures and tasks for which a callback waits.

Work outside the event loop, on a thread or a server, reports its end through a future. So unless
each of them has got a result or an exception, that work may continue. It does not matter what has
abandoned the wait: a timeout, a task group, `gather` or the callback itself.
"""

import asyncio
from typing import Any


class Waits:
    """Use it only on the event loop's thread."""

    def __init__(self) -> None:
        self._pending: set[asyncio.Future[Any]] = set()
        self._has_cancelled = False

    def add(self, future: "asyncio.Future[Any]") -> None:
        if future in self._pending:
            return
        self._pending.add(future)
        future.add_done_callback(self._remove)
        # It may end before its members, and asyncio has no API that lists them.
        if type(future).__name__ == "_GatheringFuture":
            for member in getattr(future, "_children", []):
                self.add(member)

    def create_future(self, loop: asyncio.AbstractEventLoop) -> "asyncio.Future[Any]":
        """It is added once something waits for it. Connections have futures that nobody awaits."""
        future = _Future(loop=loop)
        future.waits = self
        return future

    def pending(self) -> "list[asyncio.Future[Any]]":
        return [future for future in self._pending if not future.done()]

    def have_completed(self) -> bool:
        return not self._has_cancelled and all(
            future.done() and not future.cancelled() for future in self._pending
        )

    def _remove(self, future: "asyncio.Future[Any]") -> None:
        self._has_cancelled |= future.cancelled()
        self._pending.discard(future)


class _Future(asyncio.Future[Any]):
    waits: Waits

    def add_done_callback(self, callback: Any, /, **options: Any) -> None:
        self.waits.add(self)
        super().add_done_callback(callback, **options)
