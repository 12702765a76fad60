"""The futures that calls return. They work with `asyncio`, threads and `concurrent.futures`."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import os
import sys
import threading
from collections.abc import Callable
from typing import Any, ClassVar, TypeVar, final

from libraft._libraft import CompletionQueue, NativeFuture
from libraft.readiness import selector_for

T = TypeVar("T")


class _MadeWhenUsed:
    """An attribute of `concurrent.futures.Future` that is created when it is first read.

    Most futures do without: programs only await them, or call `result`.
    """

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, future: "Future[Any] | None", owner: type) -> Any:
        if future is None:
            return self
        future._make_attributes()
        return future.__dict__[self._name]


@final
class Future(NativeFuture[T], concurrent.futures.Future[T]):
    """The result of a call, which may still be in progress.

    Await it, or call `result` on a thread that may block. Any number of tasks may await it, on any
    event loop. The call continues if they are cancelled.

    It is a `concurrent.futures.Future`: `concurrent.futures.wait` and `as_completed` accept it,
    also together with other futures. All functions of `asyncio` that accept awaitables accept it,
    and so does `asyncio.wait` (which returns tasks in place of the futures up to Python 3.10).

    `asyncio.create_task` and `TaskGroup.create_task` accept only coroutines, no futures of any
    kind. Pass them `asyncio.wait_for(future, timeout)`, or a coroutine that awaits the future.
    Outside a task group, `asyncio.ensure_future(future)` makes a task as well.
    """

    _condition = _MadeWhenUsed()
    _state = _MadeWhenUsed()
    _result = _MadeWhenUsed()
    _exception = _MadeWhenUsed()
    _waiters = _MadeWhenUsed()
    _done_callbacks = _MadeWhenUsed()

    def add_done_callback(self, fn: "Callable[[Future[T]], object]") -> None:
        """Calls `fn` with this future when it is done.

        If an event loop is running on this thread, it calls `fn` soon, as for a future of
        `asyncio`.

        Otherwise `fn` is called as for a future of `concurrent.futures`: at once if the future is
        done, or else later, on a thread that the library starts for this. An exception is logged.
        `fn` should be quick there, because callbacks of other futures wait for the same thread.
        """
        self._check_process()
        loop = asyncio._get_running_loop()
        if loop is None:
            return super().add_done_callback(fn)  # type: ignore[arg-type]
        callbacks = self._loops.get(loop)
        if callbacks is None:
            if self.done():
                loop.call_soon(fn, self)
                return
            callbacks = self._loops[loop] = _LoopCallbacks(self, loop)
            self._notify_loop(loop, callbacks)
        # The callback runs in the context of the code that adds it, as everywhere in asyncio.
        callbacks.waiting.append((fn, contextvars.copy_context()))

    def remove_done_callback(self, fn: "Callable[[Future[T]], object]") -> int:
        """Removes a callback, and returns how often it had been added."""
        removed = sum(callbacks.remove(fn) for callbacks in list(self._loops.values()))
        if "_done_callbacks" in self.__dict__:
            with self._condition:
                kept = [callback for callback in self._done_callbacks if callback != fn]
                removed += len(self._done_callbacks) - len(kept)
                self._done_callbacks[:] = kept
        return removed

    def set_running_or_notify_cancel(self) -> bool:
        """Raises InvalidStateError: only the library completes its futures."""
        raise concurrent.futures.InvalidStateError("only the library completes this future")

    def set_result(self, result: T) -> None:
        """Raises InvalidStateError: only the library completes its futures."""
        self.set_running_or_notify_cancel()

    def set_exception(self, exception: BaseException | None) -> None:
        """Raises InvalidStateError: only the library completes its futures."""
        self.set_running_or_notify_cancel()

    @property
    def _loops(self) -> "dict[asyncio.AbstractEventLoop, _LoopCallbacks]":
        loops: dict[asyncio.AbstractEventLoop, _LoopCallbacks]
        loops = self.__dict__.setdefault("_loop_callbacks", {})
        return loops

    def _make_attributes(self) -> None:
        """Creates the attributes that `concurrent.futures` uses, and keeps them up to date."""
        self._check_process()
        with _lock:
            if "_done_callbacks" in self.__dict__:
                return
            if not self.done():
                # This must come first, because it fails when the interpreter is about to end.
                _CompletionThread.complete_later(self)
            # Never wait for a condition here: the thread that holds it may wait for this lock.
            concurrent.futures.Future.__init__(self)
        if self.done():
            self._complete()

    def _complete(self) -> None:
        """Stores the outcome in the attributes, which wakes waiters of `concurrent.futures`."""
        self._make_attributes()
        result, error = self._outcome()
        with contextlib.suppress(concurrent.futures.InvalidStateError):  # it was done already
            if error is None:
                concurrent.futures.Future.set_result(self, result)
            else:
                concurrent.futures.Future.set_exception(self, error)


class _LoopCallbacks:
    """The callbacks of a future on one event loop, which calls this object at completion."""

    def __init__(self, future: Future[Any], loop: asyncio.AbstractEventLoop) -> None:
        self._future = future
        self._loop = loop
        self.waiting: list[tuple[Callable[[Future[Any]], object], contextvars.Context]] = []

    def __call__(self) -> None:
        self._future._loops.pop(self._loop, None)
        for fn, context in self.waiting:
            self._loop.call_soon(fn, self._future, context=context)

    def remove(self, fn: Callable[[Future[Any]], object]) -> int:
        before = len(self.waiting)
        self.waiting[:] = [waiting for waiting in self.waiting if waiting[0] != fn]
        return before - len(self.waiting)


# Reentrant, because a finalizer or a signal handler may need it on the thread that holds it.
_lock = threading.RLock()


class _CompletionThread(threading.Thread):
    """Completes the attributes of futures. It runs only while futures are pending.

    The library's own threads do not do this, because they might have to wait for the interpreter.
    """

    _current: "ClassVar[_CompletionThread | None]" = None

    def __init__(self) -> None:
        super().__init__(name="libraft-futures", daemon=True)
        self._queue = CompletionQueue()
        self._pending = 0

    @classmethod
    def complete_later(cls, future: Future[Any]) -> None:
        with _lock:
            thread = cls._current or cls()
            thread._pending += 1
            if thread is not cls._current:
                thread.start()
                cls._current = thread
            future._notify_queue(thread._queue, future._complete)

    def run(self) -> None:
        with selector_for(self._queue.fileno()) as selector:
            while self._pending > 0:
                selector.select()
                self._complete_all()

    def _complete_all(self) -> None:
        completed = self._queue.take()
        for complete in completed:
            try:
                complete()
            except BaseException:
                # concurrent.futures handles only subclasses of Exception. Report all others here,
                # so that the remaining futures still complete.
                threading.excepthook(threading.ExceptHookArgs((*sys.exc_info(), self)))
        with _lock:
            self._pending -= len(completed)
            if self._pending == 0 and _CompletionThread._current is self:
                _CompletionThread._current = None


def _reset_in_child() -> None:
    """A forked child has no completion thread, and the lock may be held forever."""
    global _lock
    _lock = threading.RLock()
    _CompletionThread._current = None


if hasattr(os, "register_at_fork"):  # Windows does not fork
    os.register_at_fork(after_in_child=_reset_in_child)


def finish(timeout: float) -> None:
    """Waits at the end of the interpreter for callbacks of futures, which are all done by then."""
    thread = _CompletionThread._current
    if thread is not None:
        thread.join(max(0.0, timeout))
