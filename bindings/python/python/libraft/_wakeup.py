"""Wakes event loops, and the thread for callbacks, when their mailboxes have completions.

Only a function that needs `asyncio` imports it, here and elsewhere: that takes as long as all the
rest of `import libraft`.
"""

import functools
import os
import selectors
import sys
import threading
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING

from libraft._libraft import Mailbox

if TYPE_CHECKING:
    import asyncio

# Event loops do not report that they close, so the thread that serves one checks this often.
_CHECK_LOOP_S = 0.25

_of_loops: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, Mailbox]
_of_loops = weakref.WeakKeyDictionary()
if hasattr(os, "register_at_fork"):  # Windows does not fork
    os.register_at_fork(after_in_child=_of_loops.clear)
# By process id, because a forked child lacks the thread of its parent.
_of_thread: dict[int, Mailbox] = {}


def running_loop() -> asyncio.AbstractEventLoop | None:
    if "asyncio" not in sys.modules:
        return None
    import asyncio

    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def mailbox_of(loop: asyncio.AbstractEventLoop) -> Mailbox:
    """The mailbox of the running event loop."""
    if loop not in _of_loops:
        # A completion that waits for a closed event loop would keep that in memory.
        for reference in _of_loops.keyrefs():
            if (other := reference()) and other.is_closed():
                _of_loops[other].close()
        mailbox = Mailbox()
        reader = functools.partial(mailbox.deliver, _call_soon)
        try:
            loop.add_reader(mailbox.fileno(), reader)
        except AttributeError, NotImplementedError:  # such as the default event loop of Windows
            _Relay(loop, mailbox.fileno(), reader).start()
        _of_loops[loop] = mailbox
    return _of_loops[loop]


def _call_soon(callback: Callable[[], object]) -> None:
    import asyncio

    asyncio.get_running_loop().call_soon(callback)


def mailbox_of_thread() -> Mailbox:
    """The mailbox of the thread that runs callbacks of futures. It starts at its first use."""
    if (process := os.getpid()) not in _of_thread:
        mailbox = Mailbox()
        thread = threading.Thread(
            target=_serve, args=[mailbox], name="libraft-futures", daemon=True
        )
        if _of_thread.setdefault(process, mailbox) is mailbox:
            try:
                thread.start()
            except RuntimeError:  # the next use tries again
                del _of_thread[process]
                raise
    return _of_thread[process]


def _serve(mailbox: Mailbox) -> None:
    with _selector_for(mailbox.fileno()) as selector:
        while True:
            selector.select()
            mailbox.deliver(_call_on_thread)


def _call_on_thread(callback: Callable[[], object]) -> None:
    try:
        callback()
    except BaseException:
        threading.excepthook(threading.ExceptHookArgs((*sys.exc_info(), None)))


def finish_callbacks(timeout: float) -> None:
    """Waits until the thread has run the callbacks that are due."""
    if mailbox := _of_thread.get(os.getpid()):
        finished = threading.Event()
        mailbox.post(finished.set)
        finished.wait(timeout)


def _selector_for(descriptor: int) -> selectors.BaseSelector:
    """Windows has only `select`, which elsewhere refuses descriptors above 1023."""
    selector = getattr(selectors, "PollSelector", selectors.SelectSelector)()
    selector.register(descriptor, selectors.EVENT_READ)
    return selector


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
        with _selector_for(self._descriptor) as selector:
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
