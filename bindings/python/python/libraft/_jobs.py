"""The jobs that a callback passes to executors.

Cancelling the future of `run_in_executor` does not end its thread, so it cannot tell when the job
has stopped using the state machine.
"""

import asyncio
import concurrent.futures
import contextlib
import threading
from collections.abc import Callable
from typing import Any

_Job = concurrent.futures.Future[Any]
# The actions for which no thread could be started. Dropping one would call `destroy`.
_stranded: list[object] = []


class Jobs:
    """Tracks jobs until they have returned, or were cancelled before they began."""

    def __init__(self) -> None:
        # The executors' threads remove from it.
        self._jobs: set[_Job] = set()

    def begin(self, run: Callable[..., Any], /, executor: Any, func: Any, *arguments: Any) -> Any:
        """Calls `run`, which is the `run_in_executor` of an event loop."""
        if executor is not None:
            # A pool of processes could not pickle a wrapper of `func`.
            return run(_Observed(executor, self._add), func, *arguments)
        job: _Job = concurrent.futures.Future()

        def work() -> Any:
            if not job.set_running_or_notify_cancel():
                return None
            try:
                return func(*arguments)
            finally:
                job.set_result(None)

        future = asyncio.ensure_future(run(None, work))
        future.add_done_callback(lambda _: job.cancel())
        self._add(job)
        return future

    def have_ended(self) -> bool:
        return all(job.done() for job in self._jobs.copy())

    def call_when_ended(self, action: Callable[[], object]) -> None:
        """Calls `action` at once, or else on a thread of its own, for which the process waits.

        The event loop may close before, and `destroy` may wait for the executor's threads.
        """
        if self.have_ended():
            action()
            return

        def wait() -> None:
            for job in self._jobs.copy():
                with contextlib.suppress(concurrent.futures.CancelledError):
                    job.exception()
            action()

        try:
            threading.Thread(target=wait, name="libraft-jobs", daemon=False).start()
        except RuntimeError:
            _stranded.append(action)

    def _add(self, job: _Job) -> None:
        self._jobs.add(job)
        job.add_done_callback(self._jobs.discard)


class _Observed(concurrent.futures.Executor):
    def __init__(self, executor: Any, observe: Callable[[_Job], None]) -> None:
        self._executor, self._observe = executor, observe

    def submit(self, /, *arguments: Any, **keywords: Any) -> Any:
        job = self._executor.submit(*arguments, **keywords)
        self._observe(job)
        return job
