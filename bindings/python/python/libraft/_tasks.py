"""The tasks that await the callbacks of state machines."""

import asyncio
import contextlib
import contextvars
import inspect
from collections.abc import Awaitable
from typing import Any, Protocol

# How long a callback may continue after the program has cancelled its task.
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


class CallbackTask(asyncio.Task[object]):
    """Programs cancel all tasks at shutdown, but an interrupted callback ends its group."""

    def __init__(self, awaitable: Awaitable[object]) -> None:
        self._mark = _current.get()
        # Whether the program has cancelled it, even if that has not taken effect.
        self._was_cancelled = False
        super().__init__(awaitable if inspect.iscoroutine(awaitable) else _await(awaitable))

    def cancel(self, msg: Any = None) -> bool:
        # `asyncio.timeout` and task groups cancel the task from the callback's own context.
        if self.done() or _current.get(None) is self._mark:
            return super().cancel(msg)
        self._was_cancelled = True
        # A task group ignores cancelled tasks, so the callback would succeed without their work.
        grace_s = 0 if self._awaits_tasks() else GRACE_S
        self._cancel_at(self.get_loop().time() + grace_s, msg)
        return True

    def was_interrupted(self) -> bool:
        """Whether a cancellation has ended it. A thread that it awaited may then still run."""
        return self.cancelled() or (self._was_cancelled and self.exception() is not None)

    def _awaits_tasks(self) -> bool:
        """Whatever waits for a task gives it a done callback, with the waiter's context."""
        return any(
            context.get(_current) is self._mark
            for task in asyncio.all_tasks(self.get_loop())
            for _, context in task._callbacks or ()
        )

    def _cancel_at(self, deadline: float, msg: Any) -> None:
        """The callback may wait for a task that was cancelled, and the shutdown waits for it."""
        loop = self.get_loop()
        request = _running.get(self)
        is_ignored = request and request.is_cancelled() and not request.changes_files()
        if self.done() or is_ignored or loop.time() >= deadline:
            super().cancel(msg)
        else:
            loop.call_later(_CHECK_EVERY_S, self._cancel_at, deadline, msg)


def start(awaitable: Awaitable[object]) -> CallbackTask:
    """Awaits a callback on the running event loop."""
    token = _current.set(object())
    try:
        return CallbackTask(awaitable)
    finally:
        _current.reset(token)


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
        if task.get_loop().is_closed() and not request.changes_files() and _running.pop(task, None):
            # Its `finally` blocks must precede `destroy`. They cannot await any more.
            with contextlib.suppress(BaseException):
                task.get_coro().close()  # type: ignore[attr-defined]
            task.remove_done_callback(request)


async def _await(awaitable: Awaitable[object]) -> object:
    return await awaitable
