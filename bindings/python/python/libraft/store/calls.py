"""The two forms of a call: blocking, and awaited.

Most methods are written once, in the blocking class, as `return self._call(native, ...)`. The
awaited class shares that function, and its `_call` returns the future instead of waiting for it.
"""

import contextlib
from collections.abc import Callable, Coroutine, Generator
from contextlib import AbstractAsyncContextManager
from typing import Any, Concatenate, ParamSpec, TypeVar

from libraft._libraft import NativeWait, check_may_block
from libraft.futures import Future

_P = ParamSpec("_P")
_T = TypeVar("_T")
_Resource = TypeVar("_Resource", bound=AbstractAsyncContextManager[Any, None])


class Blocking:
    def _call(self, start: Callable[_P, Future[_T]], *args: _P.args, **kwargs: _P.kwargs) -> _T:
        # Before the call, so that a refusal has no effect.
        check_may_block()
        return start(*args, **kwargs).result()

    def _wait(self, start: Callable[_P, NativeWait[_T]], *args: _P.args, **kwargs: _P.kwargs) -> _T:
        """Makes a call that ends if the caller is interrupted."""
        check_may_block()
        wait = start(*args, **kwargs)
        try:
            wait.arrived().result()
            return wait.take()
        finally:
            wait.cancel()


class Awaited:
    def _call(
        self, start: Callable[_P, Future[_T]], *args: _P.args, **kwargs: _P.kwargs
    ) -> Future[_T]:
        return start(*args, **kwargs)

    async def _wait(
        self, start: Callable[_P, NativeWait[_T]], *args: _P.args, **kwargs: _P.kwargs
    ) -> _T:
        """Makes a call that ends if the task is cancelled."""
        wait = start(*args, **kwargs)
        try:
            await wait.arrived()
            return wait.take()
        finally:
            wait.cancel()


def awaited(
    method: Callable[Concatenate[Any, _P], _T],
) -> Callable[Concatenate[Any, _P], Future[_T]]:
    """Gives a method of a `Blocking` class the type that it has in an `Awaited` class."""
    return method  # type: ignore[return-value]


class Opening(Coroutine[Any, Any, _Resource]):
    """A coroutine that can also be used in `async with`, which then releases its result."""

    def __init__(self, opening: Coroutine[Any, Any, _Resource]) -> None:
        self._opening = opening
        self._opened = contextlib.AsyncExitStack()

    def __await__(self) -> Generator[Any, Any, _Resource]:
        return self._opening.__await__()

    def send(self, value: Any, /) -> Any:
        return self._opening.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._opening.throw(*exception)

    def close(self) -> None:
        self._opening.close()

    async def __aenter__(self) -> _Resource:
        resource = await self._opening
        await self._opened.enter_async_context(resource)
        return resource

    async def __aexit__(self, *exception: Any) -> None:
        await self._opened.__aexit__(*exception)
