"""Calls that wait and retry, written once for threads and for coroutines."""

import asyncio
import contextlib
import math
import time
from collections.abc import Callable, Generator
from typing import Any

from libraft._libraft import Future, NativeAttempts, check_may_block
from libraft._values import Duration, seconds
from libraft.errors import Error
from libraft.exceptions import ArgumentTypeError, OutcomeUnknownError, UnavailableError, UsageError
from libraft.records import Code, Outcome
from libraft.sqlite.machine import refuse_in_execute

# A call yields what it waits for: a future or None, and the longest wait in seconds.
type Steps[T] = Generator[tuple[Future[Any] | None, float], None, T]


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
    attempts = NativeAttempts(is_idempotent, deadline - time.monotonic())
    while True:
        try:
            return (yield from attempt())
        except Error as error:
            pause_s = attempts.pause_after(error.code, error.outcome)
            if pause_s is None:
                if attempts.may_have_effect() and error.outcome == Outcome.REJECTED:
                    message = f"an earlier attempt may have been applied; the last failed: {error}"
                    raise _unknown(message, error.code) from error
                raise
        yield None, pause_s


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
