"""Calls that wait and retry, written once for threads and for coroutines."""

import asyncio
import contextlib
import math
import time
from collections.abc import Callable, Generator
from typing import Any

from libraft._libraft import Future, check_may_block
from libraft._values import Duration, seconds
from libraft.errors import Error
from libraft.exceptions import ArgumentTypeError, OutcomeUnknownError, UnavailableError, UsageError
from libraft.records import Code, Outcome
from libraft.sqlite.machine import refuse_in_execute

# A call yields what it waits for: a future or None, and the longest wait in seconds.
type Steps[T] = Generator[tuple[Future[Any] | None, float], None, T]

_RETRY_PAUSE_S = 0.05


def deadline_after(timeout: Duration | None) -> float:
    if timeout is None:
        return math.inf
    timeout = seconds(timeout)
    if not isinstance(timeout, int | float):
        message = f"`timeout` must be a number of seconds, not {type(timeout).__name__}"
        raise ArgumentTypeError(message, code=Code.INVALID_ARGUMENT)
    return time.monotonic() + timeout


def wait[T](future: Future[T], deadline: float, *, has_effect: bool) -> Steps[T]:
    yield future, max(0.0, deadline - time.monotonic())
    if future.done():
        return future.result()
    raise _timeout(has_effect)


def read[T](call: Callable[[], Future[T]], deadline: float) -> Steps[T]:
    return retry(lambda: wait(call(), deadline, has_effect=False), deadline, is_idempotent=True)


def retry[T](attempt: Callable[[], Steps[T]], deadline: float, *, is_idempotent: bool) -> Steps[T]:
    # After one unknown outcome, a later rejection does not mean that the call had no effect.
    is_unknown = False
    while True:
        try:
            return (yield from attempt())
        except Error as error:
            was_unknown, is_unknown = is_unknown, is_unknown or error.outcome == Outcome.UNKNOWN
            may_retry = is_idempotent if isinstance(error, OutcomeUnknownError) else error.retriable
            if not may_retry or time.monotonic() + _RETRY_PAUSE_S >= deadline:
                if was_unknown and error.outcome != Outcome.UNKNOWN:
                    message = f"an earlier attempt may have been applied; the last failed: {error}"
                    raise _unknown(message, error.code) from error
                raise
        yield None, _RETRY_PAUSE_S


def _timeout(has_effect: bool) -> Error:
    if has_effect:
        return _unknown("the command has timed out, and may still be applied", Code.TIMEOUT)
    message = "the group has not answered in time: check that a majority of its members runs"
    return UnavailableError(message, code=Code.TIMEOUT, retriable=True)


def _unknown(message: str, code: Code) -> Error:
    return OutcomeUnknownError(message, code=code, outcome=Outcome.UNKNOWN)


def run[T](steps: Steps[T]) -> T:
    try:
        check_may_block()  # before the first step, so that a refusal has no effect
    except UsageError as error:
        message = (
            "a blocking call of a Database would wait for the thread that it is called on: in "
            "`execute`, use the connection; in another callback, leave the call to your own thread"
        )
        raise UsageError(message, code=error.code) from None
    while True:
        try:
            future, wait_s = next(steps)
        except StopIteration as end:
            result: T = end.value
            return result
        if future is None:
            time.sleep(wait_s)
        else:
            with contextlib.suppress(TimeoutError):
                future.exception(wait_s)


async def arun[T](steps: Steps[T]) -> T:
    refuse_in_execute()
    while True:
        try:
            future, wait_s = next(steps)
        except StopIteration as end:
            result: T = end.value
            return result
        if future is None:
            await asyncio.sleep(wait_s)
        else:
            with contextlib.suppress(TimeoutError, Error):
                await asyncio.wait_for(future, wait_s)
