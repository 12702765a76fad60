"""Iterators over the changes of a range."""

import time
from collections.abc import AsyncIterator

from libraft._libraft import NativeWatch
from libraft.futures import Future
from libraft.store.calls import Opening
from libraft.store.results import Event


class _Watch:
    def __init__(self, native: NativeWatch) -> None:
        self._native = native

    @property
    def revision(self) -> int:
        """The revision through which all events have been returned.

        A watch after it, on any member, continues without a gap. It repeats the events of a
        revision that was returned in part.
        """
        return self._native.revision()

    def close(self) -> None:
        """Ends the iteration, also on other threads and tasks. Never blocks.

        A watch that is garbage-collected is closed too.
        """
        self._native.close()

    def __repr__(self) -> str:
        return f"<libraft.store.{type(self).__name__} after revision {self.revision}>"


class Watch(_Watch):
    """The changes of a range, in order, each exactly once. Read them with `for`.

    After an error that is `retriable`, such as Code.NO_LEADER, and after an interruption, the same
    watch continues without a gap. After any other error it ends. Code.COMPACTED means that it fell
    too far behind: read the range, and watch after the revision of that read. When the store
    closes, it raises ClosedError.

    Every method may be called from any thread. Leaving its `with` block closes it.
    """

    def next(self, timeout: float | None = None) -> Event | None:
        """Blocks until there is an event and returns it. Returns None once the watch has ended.

        Raises WaitTimeoutError after `timeout` seconds; the watch can be continued.
        """
        began = time.monotonic()
        while isinstance(polled := self._native.poll(), Future):
            # The first wait gets the argument itself, and checks its type.
            polled.result(timeout)
            if timeout is not None:
                now = time.monotonic()
                timeout, began = timeout - (now - began), now
        return polled

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Event:
        event = self.next()
        if event is None:
            raise StopIteration
        return event

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncWatch(_Watch):
    """A `Watch` for `async for` and `async with`. Cancelling a wait for an event loses none."""

    def __aiter__(self) -> "AsyncWatch":
        return self

    async def __anext__(self) -> Event:
        while isinstance(polled := self._native.poll(), Future):
            await polled
        if polled is None:
            raise StopAsyncIteration
        return polled

    async def __aenter__(self) -> "AsyncWatch":
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class OpeningWatch(Opening[AsyncWatch]):
    """A watch that begins when it is awaited, entered with `async with`, or iterated over."""

    async def __aiter__(self) -> AsyncIterator[Event]:
        async with self as watch:
            async for event in watch:
                yield event
