"""What a command knows besides its object."""

import dataclasses
import datetime
import functools
import random
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from libraft._libraft import NativeObject
from libraft._objects import calls, hints
from libraft._objects.marks import Mark
from libraft._values import invalid


@dataclasses.dataclass(frozen=True)
class Context:
    """The index, the time and the random numbers of a command, and its timers."""

    index: int
    """Higher than that of every earlier command."""
    time_ms: int
    """The leader's clock, since the Unix epoch. It goes back if that clock does."""
    machine_version: int
    seed: int

    @functools.cached_property
    def random(self) -> random.Random:
        """Numbers that follow from `seed`. Make no secrets of them."""
        return random.Random(self.seed)

    def call_at[**P](
        self,
        time_ms: int | datetime.datetime,
        command: Callable[P, object],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> int:
        """Runs a command of this object once, when `time_ms` has come. Returns the timer's number.

        The timer is a change of the command that sets it, and so is as durable. It is gone when its
        command has run, also if that raises: the leader then logs the exception.
        """
        if isinstance(time_ms, datetime.datetime):
            time_ms = round(time_ms.timestamp() * 1000)
        step = _step_with_timers()
        mark = step.marks.get(hints.name_key(getattr(command, "__name__", "")))
        if mark is None or not mark.is_command:
            raise TypeError(f"a timer needs a command, such as `self.expire`, and not {command!r}")
        mark.signature.bind(*args, **kwargs)
        call = calls.dumps(calls.encode_call(mark, args, kwargs))
        return step.records.schedule(max(round(time_ms), 0), call.encode())

    def call_later[**P](
        self,
        delay: float | datetime.timedelta,
        command: Callable[P, object],
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> int:
        """Like `call_at`, with a delay in seconds."""
        seconds = delay.total_seconds() if isinstance(delay, datetime.timedelta) else delay
        return self.call_at(self.time_ms + round(seconds * 1000), command, *args, **kwargs)

    def cancel(self, timer: int) -> bool:
        """Removes a timer. Returns whether it was still set."""
        return _step_with_timers().records.cancel(timer)


class Step:
    """A command or a query that runs on a draft of the state."""

    __slots__ = ("context", "marks", "numbers", "records")

    def __init__(
        self, records: NativeObject, marks: dict[str, Mark], numbers: tuple[int, int, int] | None
    ) -> None:
        self.records = records
        self.marks = marks
        self.numbers = numbers
        """The first fields of its context. A query has none."""
        self.context: Context | None = None


running: ContextVar[Step | Context | None] = ContextVar("libraft_running", default=None)
"""Below feature level 3, a command has only its context."""


def context() -> Context:
    """The context of the command that this thread executes. Raises UsageError elsewhere."""
    current = running.get()
    if isinstance(current, Context):
        return current
    if current is None or current.numbers is None:
        raise invalid("only a command of a replicated object has a context")
    if current.context is None:
        current.context = Context(*current.numbers, random.SystemRandom().getrandbits(53))
    return current.context


def _step_with_timers() -> Step:
    current: Any = running.get()
    if not isinstance(current, Step) or current.numbers is None:
        raise RuntimeError("only a running command has timers, in a group with feature level 3")
    return current
