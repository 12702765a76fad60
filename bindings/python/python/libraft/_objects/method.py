"""A method of a proxy."""

import dataclasses
import datetime
import random
import time
from collections.abc import AsyncGenerator, Generator
from typing import Any, cast

from libraft._libraft import DEFAULT, plain_json
from libraft._objects import calls, errors
from libraft._objects.context import Step, running
from libraft._objects.marks import Mark
from libraft._values import Duration, invalid, wrong_type
from libraft.errors import Error
from libraft.exceptions import RefusedError, UnavailableError
from libraft.records import Code, Outcome

_Key = str | bytes | None
_Wait = Duration | None
# Yields futures, gets their results or their errors, and returns the fields of a result.
type _Calls = Generator[Any, Any, dict[str, Any]]

_NOT_YET = "not yet, at revision "
_WAIT_S = 10.0
# An attempt that times out has an unknown outcome, so the last one gets this much.
_ATTEMPT_S_MIN = 1.0
# A program may seed the module's own.
_seeds = random.Random()


@dataclasses.dataclass(frozen=True)
class Method[**P, R]:
    """A command or a query of a proxy. Calling it blocks until there is a result.

    Raises CommandError if the method has raised, RefusedError if it does not exist or take these
    arguments, ArgumentTypeError if they cannot be sent, and the errors of `propose` or `query`.
    """

    _mark: Mark
    _owner: type
    _target: Any
    _ids: tuple[int, ...]  # the first argument of a client's calls; empty for a group
    _key: _Key = None
    _timeout: _Wait = DEFAULT

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        # The first attempt is spelled out here and in `aio`, which saves most calls a generator.
        data = self._encode(args, kwargs)
        began = time.monotonic()
        try:
            answer = self._begin(data, self._timeout).result()
        except RefusedError as error:
            if (revision := _awaited_revision(error)) is None:
                raise
        else:
            result = calls.parse(answer.value)
            if "ask_leader" in result:
                result = _wait(self._checked(data, answer))
            return self._value_of(result)
        return self._value_of(_wait(self._repeat(data, revision, began)))

    async def aio(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """The same call, for asyncio."""
        data = self._encode(args, kwargs)
        began = time.monotonic()
        try:
            answer = await self._begin(data, self._timeout)
        except RefusedError as error:
            if (revision := _awaited_revision(error)) is None:
                raise
        else:
            result = calls.parse(answer.value)
            if "ask_leader" in result:
                result = await _await(self._checked(data, answer))
            return self._value_of(result)
        return self._value_of(await _await(self._repeat(data, revision, began)))

    def options(self, *, idempotency_key: _Key = None, timeout: _Wait = DEFAULT) -> Method[P, R]:
        """The same method with a timeout, or a key with which any process may repeat a command.

        The same key with another method or other arguments fails with Code.IDEMPOTENCY_CONFLICT.
        A command that raises NotYet waits for 10 s, unless there is another timeout.
        """
        return dataclasses.replace(self, _key=idempotency_key, _timeout=timeout)

    def watch(self, /, *args: P.args, **kwargs: P.kwargs) -> Generator[R]:
        """Yields the result of a query, and then each one that differs. It may skip some."""
        data, last = self._encode(args, kwargs), None
        with self._watch(data) as answers:
            for answer in answers:
                if (result := _wait(self._checked(data, answer))) != last:
                    yield self._value_of(last := result)

    async def awatch(self, /, *args: P.args, **kwargs: P.kwargs) -> AsyncGenerator[R]:
        """The same as `watch`, for `async for`."""
        data, last = self._encode(args, kwargs), None
        async with self._watch(data) as answers:
            async for answer in answers:
                if (result := await _await(self._checked(data, answer))) != last:
                    yield self._value_of(last := result)

    def _watch(self, data: bytes) -> Any:
        if self._timeout is not DEFAULT:
            raise invalid("a watch has no timeout")
        return self._target.watch(*self._ids, data)

    def _encode(self, args: Any, kwargs: Any) -> bytes:
        if type(running.get()) is Step:
            raise invalid(f"a method cannot call a proxy: call `self.{self._mark.name}` instead")
        mark = self._mark
        if not kwargs and (plain := plain_json(list(args))):
            call = mark.call_head + plain
        else:
            try:
                call = calls.dumps(calls.encode_call(mark, args, kwargs))[:-1].encode()
            except TypeError as error:
                raise wrong_type(str(error)) from None
        if not mark.is_command:
            return call + b"}"
        # The context of a command, in a group below feature level 3.
        stamps = (time.time_ns() // 1_000_000, _seeds.getrandbits(53))
        return call + b',"time_ms":%d,"seed":%d}' % stamps

    def _begin(self, data: bytes, timeout: _Wait) -> Any:
        """Returns the future of one attempt."""
        if not self._mark.is_command:
            return self._target.query(*self._ids, data, timeout=timeout)
        key = self._key
        return self._target.propose(
            *self._ids, data, idempotency_key=key, idempotent=not key, timeout=timeout
        )

    def _repeat(self, data: bytes, revision: bytes | None, began: float) -> _Calls:
        """Calls a command again after each change of the state, while it raises NotYet."""
        while True:
            yield from self._change(revision, began)
            timeout = None if (left := self._left(began)) is None else max(left, _ATTEMPT_S_MIN)
            try:
                return _fields_of((yield self._begin(data, timeout)))
            except RefusedError as error:
                if (revision := _awaited_revision(error)) is None:
                    raise

    def _left(self, began: float) -> float | None:
        timeout: Any = _WAIT_S if self._timeout is DEFAULT else self._timeout
        seconds = timeout.total_seconds() if isinstance(timeout, datetime.timedelta) else timeout
        return None if seconds is None else seconds - (time.monotonic() - began)

    def _change(self, revision: bytes | None, began: float) -> Generator[Any, Any]:
        """Waits until the records have another revision."""
        answer = None
        while (left := self._left(began)) is None or left > 0:
            try:
                answer = yield self._target.query(
                    *self._ids, b"revision", after=answer, timeout=left
                )
            except Error as error:
                if error.code != Code.TIMEOUT:
                    raise
                break
            if answer.value != revision:
                return
        message = f"{self._mark.name} has raised NotYet until the call's timeout"
        raise UnavailableError(message, code=Code.TIMEOUT, retriable=True)

    def _checked(self, data: bytes, answer: Any) -> _Calls:
        """A member whose class does not match the state leaves the query to the leader."""
        result = _fields_of(answer)
        if result.pop("ask_leader", None) is not None:
            try:
                done = yield self._target.propose(*self._ids, data, timeout=self._timeout)
                return _fields_of(done)
            except Error as error:
                is_barred = error.code in (Code.ENTRY_REFUSED, Code.PERMISSION_DENIED)
                if not is_barred:
                    raise
        return result

    def _value_of(self, result: dict[str, Any]) -> R:
        if "error" in result:
            raise errors.raised(result["error"], self._owner)
        if "refused" in result:
            raise RefusedError(result["refused"], code=Code.ENTRY_REFUSED)
        value: R = result.get("value")  # type: ignore[assignment]
        mark = self._mark
        if not mark.has_plain_result:
            path = f"{mark.name} has succeeded, but its result"
            value = calls.decode(value, mark.hints["return"], path)
        return value


def _awaited_revision(error: RefusedError) -> bytes | None:
    """The revision at which a command has raised NotYet, if that is the error."""
    is_not_yet = error.outcome == Outcome.REJECTED and error.message.startswith(_NOT_YET)
    return error.message.removeprefix(_NOT_YET).encode() if is_not_yet else None


def _fields_of(answer: Any) -> dict[str, Any]:
    return cast(dict[str, Any], calls.parse(answer.value))


def _wait(steps: _Calls) -> dict[str, Any]:
    try:
        future = next(steps)
        while True:
            try:
                answer = future.result()
            except Error as error:
                future = steps.throw(error)
            else:
                future = steps.send(answer)
    except StopIteration as end:
        return cast(dict[str, Any], end.value)


async def _await(steps: _Calls) -> dict[str, Any]:
    try:
        future = next(steps)
        while True:
            try:
                answer = await future
            except Error as error:
                future = steps.throw(error)
            else:
                future = steps.send(answer)
    except StopIteration as end:
        return cast(dict[str, Any], end.value)
