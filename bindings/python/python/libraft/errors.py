"""The base class of all errors."""

import functools
import traceback
from typing import Any

from libraft.records import Code, Leader, Outcome, Problem


class Error(Exception):
    """A failed call.

    The subclass says what to do next, and `code` names the cause.
    """

    def __init__(
        self,
        message: str,
        *,
        code: Code,
        outcome: Outcome = Outcome.REJECTED,
        retriable: bool = False,
        leader: Leader | None = None,
        problem: Problem | None = None,
    ) -> None:
        super().__init__(message)
        self.code = code
        """The cause."""
        self.message = message
        """What happened, to what, and what to do about it. The message is human-readable: do not
        parse it.
        """
        self.outcome = outcome
        """Whether the call may have taken effect, or may still do so."""
        self.retriable = retriable
        """Whether the same call can succeed later and cannot apply anything twice."""
        self.leader = leader
        """The leader, when the error is about leadership and the leader is known."""
        self.problem = problem
        """The problem that has made the call fail, if the node has observed one."""

    def __reduce__(self) -> tuple[Any, ...]:
        # By default, pickle and copy would call the class without its keyword arguments.
        return functools.partial(type(self), code=self.code), self.args, self.__dict__


def describe(error: BaseException) -> str:
    """Describes what a callback raised, with the stack trace, for the message of an Error."""
    what = "".join(traceback.format_exception_only(type(error), error)).strip()
    if error.__traceback__ is None:
        return what
    where = "".join(traceback.format_exception(type(error), error, error.__traceback__)).strip()
    return f"{what}\n{where}"
