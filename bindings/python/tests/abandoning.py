"""The ways in which a callback can fail while work of it continues."""

import asyncio
import concurrent.futures
import contextlib
from collections.abc import Awaitable, Callable

ABANDONING = [
    "unawaited",
    "cancelled",
    "timeout",
    "shield",
    "gather",
    "late gather",
    "task",
    "cancelled task",
    "failing task",
    "hidden timeout",
    "cause",
]
_tasks: list[object] = []


async def fail_beside_work(form: str, fail: Callable[[], Awaitable[object]]) -> None:
    """The work is that of a thread which the library does not see. It ends only if "awaited"."""
    job: concurrent.futures.Future[None] = concurrent.futures.Future()
    job.set_running_or_notify_cancel()

    async def work() -> None:
        # Like anyio, this does not ask the event loop for the future.
        await asyncio.Future()

    async def give_up(error: Exception) -> None:
        # This is how aiohttp ends a request.
        response = asyncio.get_running_loop().create_future()
        asyncio.get_running_loop().call_soon(response.set_exception, error)
        with contextlib.suppress(type(error)):
            await response

    match form:
        case "awaited":
            # None of these stands for work.
            of_others = asyncio.get_running_loop().create_future()
            asyncio.get_running_loop().call_soon(of_others.add_done_callback, id)
            waits = asyncio.sleep(60), asyncio.Event().wait(), asyncio.Queue[None]().get()
            helpers: list[asyncio.Task[object]] = [asyncio.create_task(wait) for wait in waits]
            helpers.append(asyncio.create_task(asyncio.wait(helpers.copy())))
            helpers.append(asyncio.create_task(asyncio.wait_for(asyncio.Event().wait(), 60)))
            await asyncio.sleep(0)
            for helper in helpers:
                helper.cancel()
            await asyncio.wait(helpers)
            asyncio.get_running_loop().call_soon(job.set_result, None)
            await asyncio.wait_for(asyncio.gather(asyncio.wrap_future(job), asyncio.sleep(0)), 60)
        case "unawaited":
            asyncio.wrap_future(job)
        case "cancelled":
            asyncio.wrap_future(job).cancel()
        case "timeout" | "shield":
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(asyncio.shield(work()) if form == "shield" else work(), 0.01)
        case "gather":
            await asyncio.gather(asyncio.Future(), fail())
        case "late gather":
            await asyncio.wait([failed := asyncio.ensure_future(fail())])
            await asyncio.gather(asyncio.wrap_future(job), failed)
        case "task":
            _tasks.append(asyncio.create_task(work()))
        case "cancelled task":
            # Like a request of httpx, this learns of the work's end through an event.
            request = asyncio.create_task(asyncio.Event().wait())
            try:
                await fail()
            finally:
                request.cancel()
        case "failing task":
            try:
                await fail()
            finally:
                _tasks.append(asyncio.create_task(give_up(ConnectionResetError())))
        case "hidden timeout":
            await asyncio.gather(give_up(TimeoutError()), return_exceptions=True)
        case "cause":
            try:
                job.result(timeout=0)
            finally:
                await fail()
    await fail()
