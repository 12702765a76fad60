"""Connects futures to `asyncio` and `concurrent.futures`, and hands over what calls acquire."""

import contextlib
import contextvars
import functools
from collections.abc import AsyncIterable, AsyncIterator, Callable, Coroutine, Generator
from typing import TYPE_CHECKING, Any

from libraft._libraft import Future, submit
from libraft._values import Duration
from libraft._wakeup import mailbox_of, mailbox_of_thread, running_loop

if TYPE_CHECKING:
    import concurrent.futures


def add_done_callback[T](future: Future[T], callback: Callable[[Future[T]], object]) -> None:
    loop = running_loop()
    if not future.done():
        in_context = functools.partial(contextvars.copy_context().run, callback, future)
        future._notify(mailbox_of(loop) if loop else mailbox_of_thread(), in_context, callback)
    elif loop:
        loop.call_soon(callback, future)
    else:
        callback(future)


def as_concurrent[T](future: Future[T]) -> concurrent.futures.Future[T]:
    import concurrent.futures

    copy: concurrent.futures.Future[T] = concurrent.futures.Future()
    copy.set_running_or_notify_cancel()

    def complete() -> None:
        if error := future.exception():
            copy.set_exception(error)
        else:
            copy.set_result(future.result())

    future._notify(mailbox_of_thread(), complete, complete)
    return copy


def keep(resource: Any) -> Any:
    """Hands a watch, a lease or a lock over to the program."""
    if resource is not None:
        resource._keep()
    return resource


async def acquire(form: type, name: str, timeout: Duration | None, *arguments: object) -> Any:
    """Makes a call that returns a resource, and gives that the class `form`."""
    future = submit(name, timeout, *arguments)
    try:
        resource = await future
    except BaseException:
        # It may have arrived just before the cancellation, whose traceback would keep it held.
        if not future.cancel() and future.exception() is None and future.result() is not None:
            future.result()._discard()
        raise
    return None if resource is None else keep(form(resource))


class Opening[Resource](Coroutine[Any, Any, Resource]):
    """A coroutine that can also be used in `async with`, which then releases its result."""

    def __init__(self, opening: Coroutine[Any, Any, Any]) -> None:
        self._opening = opening
        self._opened = contextlib.AsyncExitStack()

    def __await__(self) -> Generator[Any, Any, Resource]:
        return self._opening.__await__()

    def send(self, value: Any, /) -> Any:
        return self._opening.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._opening.throw(*exception)

    def close(self) -> None:
        self._opening.close()

    async def __aenter__(self) -> Resource:
        entered: Resource = await self._opened.enter_async_context(await self._opening)
        return entered

    async def __aexit__(self, *exception: Any) -> None:
        await self._opened.__aexit__(*exception)

    async def __aiter__[T](self: Opening[AsyncIterable[T]]) -> AsyncIterator[T]:
        async with self as watch:
            async for event in watch:
                yield event
