"""The tasks that await the callbacks of state machines.

Programs cancel all tasks at shutdown, but an interrupted callback ends its group. So that
cancellation is deferred. This includes the tasks that the callback creates: a task group ignores
cancelled tasks, so the callback would succeed without their work.
"""

import asyncio
import contextlib
import contextvars
import inspect
from collections.abc import Awaitable, Callable, Coroutine, Generator
from typing import Any, Protocol

# How long a callback may continue after the program has cancelled one of its tasks.
GRACE_S = 3.0
_CHECK_EVERY_S = 0.05


class _Request(Protocol):
    def __call__(self, task: "asyncio.Future[object]", /) -> None:
        """Answers the request with the outcome of the task."""

    def is_cancelled(self) -> bool:
        """Whether the group has stopped, so that the answer is ignored."""

    def changes_files(self) -> bool:
        """Whether the callback may change files that the group's next state machine uses."""


# Marks the callback that is running, or has scheduled the running code. It is not the request,
# which would delay `destroy` for as long as a copy of the context exists.
_current: contextvars.ContextVar[object] = contextvars.ContextVar("libraft_callback")
# Event loops hold their tasks only weakly.
_running: "dict[asyncio.Future[object], _Request]" = {}


class _Callback:
    """What the tasks of one callback share."""

    def __init__(self) -> None:
        self.main: CallbackTask | None = None
        """The task that awaits the callback, while cancellations are deferred."""
        self.was_cancelled = False
        """Whether the program has cancelled one of its tasks, even if that has not taken effect."""
        self._deferred: dict[CallbackTask, Any] = {}

    def create_task(self, loop: Any, coroutine: Any, /, **options: Any) -> "asyncio.Task[Any]":
        """The event loop's task factory while one of the tasks runs."""
        if not asyncio.iscoroutine(coroutine):
            raise TypeError(f"a coroutine was expected, got {coroutine!r}")
        return CallbackTask(_Steps(self, coroutine, is_main=False), loop=loop, **options)

    def defer(self, task: "CallbackTask", msg: Any) -> bool:
        """Returns False if the task's cancellation is to take effect at once."""
        # `asyncio.timeout` and task groups cancel from the callback's own context.
        if self.main is None or _current.get(None) is self:
            return False
        self._deferred.setdefault(task, msg)
        if not self.was_cancelled:
            self.was_cancelled = True
            self._interrupt_at(task.get_loop().time() + GRACE_S)
        return True

    def stop_deferring(self) -> None:
        self.main = None
        while self._deferred:
            task, msg = self._deferred.popitem()
            task.cancel(msg)

    def _interrupt_at(self, deadline: float) -> None:
        """The callback may wait for a task that was cancelled, and the shutdown waits for it."""
        if self.main is None:
            return
        loop, request = self.main.get_loop(), _running.get(self.main)
        is_ignored = request and request.is_cancelled() and not request.changes_files()
        if is_ignored or loop.time() >= deadline:
            self._deferred.setdefault(self.main, None)
            self.stop_deferring()
        else:
            loop.call_later(_CHECK_EVERY_S, self._interrupt_at, deadline)


class _Steps(Coroutine[Any, Any, Any]):
    """Runs a coroutine, and adds the tasks that it creates to a callback."""

    def __init__(self, callback: _Callback, coroutine: Any, *, is_main: bool) -> None:
        self.callback, self._coroutine, self._is_main = callback, coroutine, is_main

    def send(self, value: Any, /) -> Any:
        return self._step(self._coroutine.send, value)

    def throw(self, *error: Any) -> Any:
        return self._step(self._coroutine.throw, *error)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, Any]:
        return _await(self._coroutine).__await__()

    def __getattr__(self, name: str) -> Any:
        """Debuggers and libraries inspect the coroutine of a task."""
        return getattr(self._coroutine, name)

    def _step(self, resume: Callable[..., Any], *arguments: Any) -> Any:
        callback = self.callback
        if callback.main is None:
            try:
                return resume(*arguments)
            except Exception as end:
                # An interrupted callback neither succeeds nor fails.
                if self._is_main:
                    raise asyncio.CancelledError from end
                raise
        _current.set(callback)
        loop, own = callback.main.get_loop(), callback.create_task
        previous = loop.get_task_factory()
        loop.set_task_factory(own)
        try:
            return resume(*arguments)
        finally:
            if loop.get_task_factory() is own:
                loop.set_task_factory(previous)


class CallbackTask(asyncio.Task[object]):
    """The task of a callback, or one that it has created."""

    def __init__(self, steps: _Steps, **options: Any) -> None:
        self._owner = steps.callback
        super().__init__(steps, **options)

    def cancel(self, msg: Any = None) -> bool:
        return (not self.done() and self._owner.defer(self, msg)) or super().cancel(msg)

    def was_interrupted(self) -> bool:
        """Whether a cancellation or a timeout has ended it. A thread that it awaited may run on."""
        if self.cancelled():
            return True
        error = self.exception()
        return error is not None and (self._owner.was_cancelled or _follows_cancellation(error))


def _follows_cancellation(error: BaseException) -> bool:
    """The timeouts of asyncio raise their errors from a CancelledError."""
    errors = [error]
    for it in errors:
        members = getattr(it, "exceptions", None)
        causes = (it.__cause__, it.__context__, *(members if type(members) is tuple else ()))
        errors.extend(new for new in causes if isinstance(new, BaseException) and new not in errors)
    return any(isinstance(it, asyncio.CancelledError) for it in errors)


def start(awaitable: Awaitable[object]) -> CallbackTask:
    """Awaits a callback on the running event loop."""
    callback = _Callback()
    coroutine = awaitable if inspect.iscoroutine(awaitable) else _await(awaitable)
    callback.main = task = CallbackTask(_Steps(callback, coroutine, is_main=True))
    task.add_done_callback(lambda _: callback.stop_deferring())
    return task


def start_task(awaitable: Awaitable[object], request: _Request) -> None:
    """Awaits a callback on the running event loop, and then answers its request."""
    task = start(awaitable)
    _running[task] = request
    task.add_done_callback(_running.pop)
    task.add_done_callback(request)


def end_orphans() -> None:
    """Drops the requests of the tasks whose event loops were closed, which interrupts them.

    One that changes files stays for good: nothing tells when a thread that it awaited has ended.
    """
    for task, request in _running.copy().items():
        is_orphan = task.get_loop().is_closed() and not request.changes_files()
        if is_orphan and _running.pop(task, None) is not None:
            # Its `finally` blocks must precede `destroy`. They cannot await any more.
            with contextlib.suppress(BaseException):
                task.get_coro().close()  # type: ignore[attr-defined]
            task.remove_done_callback(request)


async def _await(awaitable: Awaitable[object]) -> object:
    return await awaitable
