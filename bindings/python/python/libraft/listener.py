"""The events of a group."""

import time
from typing import TYPE_CHECKING

from libraft.events import Event

if TYPE_CHECKING:
    from libraft._libraft import EventQueue


class Events:
    """The events of a group since the call of `Group.events`. Read them with `for` or `async for`.

    The iteration ends when the group stops. Up to 1,024 unread events are kept; further events are
    dropped.
    """

    def __init__(self, queue: "EventQueue") -> None:
        self._queue = queue

    def next(self, timeout: float | None = None) -> Event | None:
        """Blocks until there is an event and returns it. Returns None after the last one.

        Raises WaitTimeoutError after `timeout` seconds.
        """
        deadline = None if timeout is None else time.monotonic() + timeout
        while True:
            # Read `ended` first, so that an event that comes just before the end is not lost.
            ended = self._queue.ended()
            event = self._queue.take()
            if event is not None or ended:
                return event
            left = None if deadline is None else max(0.0, deadline - time.monotonic())
            self._queue.changed().result(left)

    def __iter__(self) -> "Events":
        return self

    def __next__(self) -> Event:
        event = self.next()
        if event is None:
            raise StopIteration
        return event

    def __aiter__(self) -> "Events":
        return self

    async def __anext__(self) -> Event:
        while True:
            ended = self._queue.ended()
            event = self._queue.take()
            if event is not None:
                return event
            if ended:
                raise StopAsyncIteration
            await self._queue.changed()
