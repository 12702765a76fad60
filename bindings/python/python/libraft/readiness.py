"""Waits for the descriptor of a mailbox, which is readable while completions are waiting."""

import asyncio
import selectors
import threading
import weakref
from collections.abc import Callable

# Event loops do not report that they close, so the thread that serves one checks this often.
_CHECK_LOOP_S = 0.25


def selector_for(descriptor: int) -> selectors.BaseSelector:
    """Windows has only `select`, which elsewhere refuses descriptors above 1023."""
    selector = getattr(selectors, "PollSelector", selectors.SelectSelector)()
    selector.register(descriptor, selectors.EVENT_READ)
    return selector


def add_reader(
    loop: asyncio.AbstractEventLoop, descriptor: int, reader: Callable[[], object]
) -> None:
    """Has `loop` call `reader`, which owns `descriptor`, whenever that is readable."""
    try:
        loop.add_reader(descriptor, reader)
    except (AttributeError, NotImplementedError):  # such as the default event loop of Windows
        _Relay(loop, descriptor, reader).start()


class _Relay(threading.Thread):
    """Watches a descriptor for an event loop, until the loop is closed or garbage-collected."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, descriptor: int, reader: Callable[[], object]
    ) -> None:
        super().__init__(name="libraft-loop", daemon=True)
        self._loop = weakref.ref(loop)
        self._descriptor = descriptor
        self._reader = reader
        self._has_read = threading.Event()

    def run(self) -> None:
        with selector_for(self._descriptor) as selector:
            while self._is_loop_open():
                if selector.select(_CHECK_LOOP_S):
                    self._wake_loop()
                    # The descriptor stays readable until the loop has called the reader.
                    while not self._has_read.wait(_CHECK_LOOP_S) and self._is_loop_open():
                        pass

    def _is_loop_open(self) -> bool:
        loop = self._loop()
        return loop is not None and not loop.is_closed()

    def _wake_loop(self) -> None:
        self._has_read.clear()
        loop = self._loop()
        try:
            if loop is not None:
                loop.call_soon_threadsafe(self._read)
        except RuntimeError:
            if self._is_loop_open():
                raise

    def _read(self) -> None:
        try:
            self._reader()
        finally:
            self._has_read.set()
