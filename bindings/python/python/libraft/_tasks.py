"""The tasks that await the callbacks of state machines.

Programs cancel all tasks at shutdown, but an interrupted callback ends its group. So that
cancellation is deferred. This includes the tasks that the callback creates: a task group ignores
cancelled tasks, so the callback would succeed without their work.
"""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import logging
from collections.abc import Awaitable, Callable, Coroutine, Generator
from typing import Any, Protocol, cast

from libraft._jobs import Jobs
from libraft._waits import TrackedTask, Waits, is_timeout

# How long a callback may continue after the program has cancelled one of its tasks.
GRACE_S = 3.0
_CHECK_EVERY_S = 0.05
_LOGGER = logging.getLogger("libraft")


class _Request(Protocol):
    def __call__(self, task: "asyncio.Future[object]", /) -> None:
        """Answers the request with the outcome of the task."""

    def abandon(self) -> None:
        """Answers for a callback whose event loop was closed."""

    def is_cancelled(self) -> bool:
        """Whether the group has stopped, so that the answer is ignored."""

    def changes_files(self) -> bool:
        """Whether the callback may change files that the group's next state machine uses."""


# Marks the callback that is running, or has scheduled the running code. It is not the request,
# which would delay `destroy` for as long as a copy of the context exists.
_current: contextvars.ContextVar[object] = contextvars.ContextVar("libraft_callback")
# Event loops hold their tasks only weakly.
_running: "dict[CallbackTask, _Request]" = {}


class Callback:
    """Awaits a callback on the running event loop, and tracks its tasks and executor jobs."""

    def __init__(self) -> None:
        # The task that awaits the callback, until that has ended or is interrupted.
        self._main: CallbackTask | None = None
        self._others: set[CallbackTask] = set()
        self._deferred: dict[CallbackTask, Any] = {}
        # Whether the program has cancelled the main task, even if that has not taken effect.
        self._was_cancelled = False
        self._has_deadline = False
        # How often the callback has cancelled one of its own tasks, or one has ended for that.
        self._own_cancellations = 0
        # Its event loop until it has ended, which includes the cleanup after an interruption.
        self._loop: Any = None
        # Takes the place of the callback once that has ended cancelled.
        self._cleanup: Coroutine[Any, Any, None] | None = None
        self.waits = Waits()
        self._has_failed_cleanly = False
        self.jobs = Jobs()

    def start(self, awaitable: Awaitable[object]) -> "CallbackTask":
        self._main = self._begin(awaitable, self._step_main)
        return self._main

    def start_cancellable(self, awaitable: Awaitable[object]) -> "CallbackTask":
        """Like `start`, but no cancellation is deferred."""
        return self._begin(awaitable, self._step)

    def defer(self, task: "CallbackTask", msg: Any) -> bool:
        """Returns False if the task's cancellation is to take effect at once."""
        if self._main is None:
            return False
        # `asyncio.timeout` and task groups cancel from the callback's own context.
        if _current.get(None) is self:
            self._own_cancellations += 1
            return False
        self._was_cancelled |= task is self._main
        self._deferred.setdefault(task, msg)
        if self._is_due(task):
            # Whoever cancels all tasks may not have reached the main task yet.
            task.get_loop().call_soon(self._cancel_if_due, task)
        elif not self._has_deadline:
            self._has_deadline = True
            self._interrupt_at(task.get_loop().time() + GRACE_S)
        return True

    def has_failed_cleanly(self) -> bool:
        """Whether it has raised an `Exception`, and all of its work had completed by its end."""
        return self._has_failed_cleanly

    def _unfinished_tasks(self) -> "list[CallbackTask]":
        return [task for task in self._others if not task.done()]

    def _begin(self, awaitable: Awaitable[object], step: Callable[..., Any]) -> "CallbackTask":
        task = CallbackTask(self, _Steps(self._run(awaitable), step))
        task.add_done_callback(self._end)
        if inspect.iscoroutine(awaitable):
            # If it is cancelled before its first step, Python would warn that it was never awaited.
            task.add_done_callback(lambda _: awaitable.close())
        self._loop = task.get_loop()
        return task

    def _end(self, _: object) -> None:
        self._loop = None
        self._stop_deferring()

    def _is_due(self, task: "CallbackTask") -> bool:
        """Whether the program has cancelled this task alone, and the callback would notice."""
        return task in self._deferred and not self._was_cancelled and not task.is_in_task_group()

    def _cancel_if_due(self, task: "CallbackTask") -> None:
        if self._is_due(task):
            asyncio.Task.cancel(task, self._deferred.pop(task))

    def _interrupt_at(self, deadline: float) -> None:
        """The callback may wait for a task that was cancelled, and the shutdown waits for it."""
        if self._main is None or all(task.done() for task in self._deferred):
            self._has_deadline = False
            return
        loop, request = self._main.get_loop(), _running.get(self._main)
        is_ignored = request and request.is_cancelled() and not request.changes_files()
        if is_ignored or loop.time() >= deadline:
            self._interrupt()
        else:
            loop.call_later(_CHECK_EVERY_S, self._interrupt_at, deadline)

    def _interrupt(self) -> None:
        if self._main is not None:
            # All at once, or a nested task group could end before it is cancelled.
            for task in (*self._others, self._main):
                self._deferred.setdefault(task, None)
            self._stop_deferring()

    def _stop_deferring(self) -> None:
        self._main = None
        while self._deferred:
            task, msg = self._deferred.popitem()
            task.cancel(msg)

    async def _run(self, awaitable: Awaitable[object]) -> object:
        try:
            return await awaitable
        except Exception as error:
            # A task that is left behind may give up its work in any way, and nobody would notice.
            is_cut_short = is_timeout(error) or bool(self._unfinished_tasks())
            await self._wait(self.waits.pending, self._loop.time() + GRACE_S)
            self._has_failed_cleanly = self.waits.have_completed() and not is_cut_short
            # `gather` leaves its other members running. The program may share all other tasks.
            for task in self._left_by_gather():
                task.cancel()
            await self._wait(self._left_by_gather, self._loop.time() + GRACE_S)
            raise

    def _left_by_gather(self) -> "list[CallbackTask]":
        return [task for task in self._others if task.is_left_by_gather()]

    async def _await_cleanup(self) -> None:
        """The `finally` blocks of the cancelled tasks should precede `destroy`."""
        deadline = self._loop.time() + GRACE_S
        while self._unfinished_tasks() and self._loop.time() < deadline:
            with contextlib.suppress(asyncio.CancelledError):
                await self._wait(self._unfinished_tasks, deadline)
        raise asyncio.CancelledError

    async def _wait(self, select: Callable[[], list[Any]], deadline: float) -> None:
        while (tasks := select()) and (left_s := deadline - self._loop.time()) > 0:
            await asyncio.wait(tasks, timeout=left_s)

    def _step_main(self, coroutine: Any, error: tuple[Any, ...]) -> Any:
        if self._cleanup is None:
            try:
                return self._step_callback(coroutine, error)
            except asyncio.CancelledError:
                if not self._unfinished_tasks():
                    raise
            self._cleanup, error = self._await_cleanup(), ()
        return self._step(self._cleanup, error)

    def _step_callback(self, coroutine: Any, error: tuple[Any, ...]) -> Any:
        try:
            return self._step(coroutine, error)
        except asyncio.CancelledError:
            self._interrupt()
            raise
        except (KeyboardInterrupt, SystemExit):
            raise
        except BaseException as end:
            has_failed = not isinstance(end, StopIteration)
            if self._main is not None and not (has_failed and self._was_cancelled):
                raise
            # An interrupted callback neither succeeds nor fails.
            if has_failed:
                _LOGGER.warning("a callback failed after its task was cancelled", exc_info=True)
            self._interrupt()
            raise asyncio.CancelledError from end

    def _step_other(self, coroutine: Any, error: tuple[Any, ...]) -> Any:
        if self._main is None:
            return self._step(coroutine, error)
        task = cast(CallbackTask, asyncio.current_task())
        if self._is_due(task):
            error = (asyncio.CancelledError(self._deferred.pop(task)),)
        task.note_step(self._own_cancellations, error)
        try:
            return self._step(coroutine, error)
        except asyncio.CancelledError as end:
            # It may have awaited a future that the program has cancelled.
            is_foreign = (
                task in self._deferred or not self._own_cancellations or task.is_foreign(end)
            )
            if self._was_cancelled or (is_foreign and task.is_in_task_group()):
                self._interrupt()
            elif not is_foreign:
                self._own_cancellations += 1
            raise

    def _step(self, coroutine: Any, error: tuple[Any, ...]) -> Any:
        """Hooks into the event loop for one step, so no other task of the program is affected."""
        resume, arguments = (coroutine.throw, error) if error else (coroutine.send, (None,))
        loop = self._loop
        if loop is None:
            return resume(*arguments)
        _current.set(self)
        factory, own_factory = loop.get_task_factory(), self._create_task
        loop.set_task_factory(own_factory)
        attributes = getattr(loop, "__dict__", {})
        hooks = {
            "run_in_executor": functools.partial(self.jobs.begin, loop.run_in_executor),
            "create_future": functools.partial(self.waits.create_future, loop),
        }
        replaced = {name: attributes[name] for name in hooks if name in attributes}
        attributes.update(hooks)
        try:
            awaited = resume(*arguments)
            if asyncio.isfuture(awaited):
                self.waits.add(awaited)
            return awaited
        finally:
            for name in hooks:
                del attributes[name]
            attributes.update(replaced)
            if loop.get_task_factory() is own_factory:
                loop.set_task_factory(factory)

    def _create_task(self, loop: Any, coroutine: Any, /, **options: Any) -> "CallbackTask":
        if not asyncio.iscoroutine(coroutine):
            raise TypeError(f"a coroutine was expected, got {coroutine!r}")
        task = CallbackTask(self, _Steps(coroutine, self._step_other), loop=loop, **options)
        self._others.add(task)
        task.add_done_callback(self._others.discard)
        self.waits.add(task)
        return task


class _Steps(Coroutine[Any, Any, Any]):
    """Passes each resumption of a coroutine through `step`, with the error to throw, if any."""

    def __init__(self, coroutine: Any, step: Callable[..., Any]) -> None:
        self._coroutine, self._step = coroutine, step

    def send(self, _: None, /) -> Any:
        return self._step(self._coroutine, ())

    def throw(self, *error: Any) -> Any:
        return self._step(self._coroutine, error)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, Any]:
        return _await(self._coroutine).__await__()

    def __getattr__(self, name: str) -> Any:
        """Debuggers and libraries inspect the coroutine of a task."""
        return getattr(self._coroutine, name)


class CallbackTask(TrackedTask):
    """The task of a callback, or one that it has created."""

    def __init__(self, owner: Callback, steps: _Steps, **options: Any) -> None:
        self._owner, self.waits = owner, owner.waits
        self._is_in_task_group = False
        # The task of the callback that has passed this one to `gather`.
        self._gatherer: asyncio.Task[Any] | None = None
        self._own_cancellations = 0
        # The last cancellation of each origin that was thrown into it.
        self._foreign: BaseException | None = None
        self._own: BaseException | None = None
        super().__init__(steps, **options)

    def add_done_callback(self, callback: Any, /, **options: Any) -> None:
        name = getattr(callback, "__qualname__", "")
        # This recognises the task groups of asyncio and anyio.
        self._is_in_task_group |= "TaskGroup." in name
        if name.startswith("gather.") and _current.get(None) is self._owner:
            self._gatherer = asyncio.current_task(self.get_loop())
            super().add_done_callback(CallbackTask._forget_gatherer)
        super().add_done_callback(callback, **options)

    def cancel(self, msg: Any = None) -> bool:
        return (not self.done() and self._owner.defer(self, msg)) or super().cancel(msg)

    def is_in_task_group(self) -> bool:
        """Whether the callback would take its cancellation for a success."""
        return self._is_in_task_group

    def is_left_by_gather(self) -> bool:
        """Asked by the task of a failed callback. A background task may still be gathering."""
        by = self._gatherer
        return not self.done() and by is not None and (by.done() or by is asyncio.current_task())

    def _forget_gatherer(self) -> None:
        """The program may keep this task, which must not keep the callback's result."""
        self._gatherer = None

    def note_step(self, own_cancellations: int, error: tuple[Any, ...]) -> None:
        is_cancellation = error and isinstance(error[0], asyncio.CancelledError)
        if is_cancellation and own_cancellations == self._own_cancellations:
            self._foreign = error[0]
        elif is_cancellation:
            self._own = error[0]
        self._own_cancellations = own_cancellations

    def is_foreign(self, error: BaseException) -> bool:
        """Whether the error has ended a wait during which the callback cancelled no task.

        The waits of a cleanup after the callback's own cancellation do not count.
        """
        contexts: set[int] = set()
        context = error.__context__
        while context is not None and id(context) not in contexts:
            contexts.add(id(context))
            context = context.__context__
        return error is self._foreign and id(self._own) not in contexts

    def has_abandoned_work(self) -> bool:
        """Whether the callback's work may continue, after this task has ended without success."""
        return self.cancelled() or not self._owner.has_failed_cleanly()

    def call_after_jobs(self, action: Callable[[], object]) -> None:
        self._owner.jobs.call_when_ended(action)


def start_task(awaitable: Awaitable[object], request: _Request) -> None:
    """Awaits a callback on the running event loop, and then answers its request."""
    task = Callback().start(awaitable)
    _running[task] = request
    task.add_done_callback(_running.pop)
    task.add_done_callback(request)


def end_orphans() -> None:
    """Interrupts the callbacks whose event loops were closed.

    One that changes files stays for good: nothing tells when a thread that it awaited has ended.
    """
    for task, request in _running.copy().items():
        is_orphan = task.get_loop().is_closed() and not request.changes_files()
        if is_orphan and _running.pop(task, None) is not None:
            # Its `finally` blocks must precede `destroy`. They cannot await any more.
            with contextlib.suppress(BaseException):
                task.get_coro().close()
            task.call_after_jobs(request.abandon)


async def _await(awaitable: Awaitable[object]) -> object:
    return await awaitable
