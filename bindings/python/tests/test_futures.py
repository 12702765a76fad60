"""Futures in `asyncio` and `concurrent.futures`."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import functools
import gc
import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Any

import libraft
import pytest
from conftest import TIMEOUT_S, Counter


@pytest.fixture
def gate(counter: Counter) -> Iterator[threading.Event]:
    """Proposals complete only after this event is set."""
    opened = threading.Event()
    counter.before_apply = lambda: opened.wait(TIMEOUT_S)
    yield opened
    opened.set()


def test_concurrent_futures_waits_for_them_together_with_others(
    group: libraft.Group, gate: threading.Event
) -> None:
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        ours = group.propose(b"x").as_concurrent()
        others: set[concurrent.futures.Future[Any]] = {ours, pool.submit(gate.wait, TIMEOUT_S)}
        done, pending = concurrent.futures.wait(others, timeout=0.01)
        assert (done, pending) == (set(), others)
        pool.submit(gate.set)
        done, pending = concurrent.futures.wait(others, timeout=TIMEOUT_S)
        assert (done, pending) == (others, set())
        assert ours.result().term == group.status().term


def test_asyncio_takes_them_wherever_it_takes_awaitables(group: libraft.Group) -> None:
    async def program() -> None:
        proposed = [group.propose(b"x") for _ in range(10)]
        done = await asyncio.gather(*proposed)
        assert len({one.index for one in done}) == 10
        assert (await asyncio.wait_for(group.propose(b"x"), TIMEOUT_S)).index > done[-1].index
        assert (await asyncio.shield(group.propose(b"x"))).term == done[0].term
        assert (await asyncio.ensure_future(group.propose(b"x"))).term == done[0].term
        for next_one in asyncio.as_completed([group.propose(b"x") for _ in range(3)]):
            assert (await next_one).term == done[0].term
        # create_task accepts only coroutines, so wrap the future in one.
        task = asyncio.create_task(asyncio.wait_for(group.propose(b"x"), TIMEOUT_S))
        assert (await task).term == done[0].term

    asyncio.run(program())


def test_asyncio_wait_returns_the_futures_that_it_was_given(
    group: libraft.Group, gate: threading.Event
) -> None:
    async def program() -> None:
        futures: Any = {group.propose(b"x") for _ in range(10)}
        done, pending = await asyncio.wait(futures, timeout=0.01)
        assert (len(done), len(pending)) == (0, 10)
        gate.set()
        done, pending = await asyncio.wait(futures, timeout=TIMEOUT_S)
        assert (len(done), len(pending)) == (10, 0)
        assert done == futures

    asyncio.run(program())


def test_a_timeout_of_one_who_waits_leaves_the_future_to_be_asked_again(
    group: libraft.Group, gate: threading.Event
) -> None:
    async def program() -> None:
        future = group.propose(b"x")
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(future, 0.01)
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(asyncio.gather(future, group.propose(b"y")), 0.01)
        assert group.propose(b"z").cancel() and not future.done()
        gate.set()
        assert (await future).index > 0
        assert not future.cancel()

    asyncio.run(program())


def test_callbacks_run_on_the_event_loop_in_order_and_in_their_context(
    group: libraft.Group, gate: threading.Event
) -> None:
    seen: list[object] = []
    who: contextvars.ContextVar[str] = contextvars.ContextVar("who")

    async def program() -> None:
        loop = asyncio.get_running_loop()
        errors: list[object] = []
        loop.set_exception_handler(lambda _, what: errors.append(what["exception"]))
        future = group.propose(b"x")
        last = asyncio.Event()

        def called(done: libraft.Future[libraft.Completion]) -> None:
            assert asyncio.get_running_loop() is loop
            seen.append((done is future, who.get()))

        def taken_back(_: object) -> None:
            seen.append("taken back")

        def fail(_: object) -> None:
            raise ValueError("of a callback")

        who.set("first")
        future.add_done_callback(called)
        future.add_done_callback(taken_back)
        future.add_done_callback(fail)
        future.add_done_callback(taken_back)
        who.set("second")
        future.add_done_callback(called)
        assert future.remove_done_callback(taken_back) == 2
        assert future.remove_done_callback(taken_back) == 0
        future.add_done_callback(lambda _: last.set())
        gate.set()
        await asyncio.wait_for(last.wait(), TIMEOUT_S)
        assert seen == [(True, "first"), (True, "second")]
        assert [str(error) for error in errors] == ["of a callback"]
        future.add_done_callback(called)
        assert len(seen) == 2  # not at once, but soon
        await asyncio.sleep(0)
        assert len(seen) == 3

    asyncio.run(program())


def test_callbacks_run_on_a_thread_of_python_where_there_is_no_event_loop(
    group: libraft.Group,
    gate: threading.Event,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    odd: list[object] = []
    monkeypatch.setattr(threading, "excepthook", lambda what: odd.append(what.exc_type))
    threads: list[threading.Thread] = []
    last = threading.Event()
    future = group.propose(b"x")

    def fail(_: object) -> None:
        raise ValueError("of a callback")

    class Odd(BaseException):
        pass

    def leave(_: object) -> None:
        raise Odd

    def called(done: libraft.Future[libraft.Completion]) -> None:
        # This is a normal Python thread, so it may wait for calls.
        group.propose(b"from a callback").result(TIMEOUT_S)
        threads.append(threading.current_thread())

    future.add_done_callback(fail)
    future.add_done_callback(called)
    future.add_done_callback(threads.append)  # type: ignore[arg-type]
    assert future.remove_done_callback(threads.append) == 1  # type: ignore[arg-type]
    future.add_done_callback(leave)
    group.propose(b"y").add_done_callback(lambda _: last.set())
    gate.set()
    assert last.wait(TIMEOUT_S)
    assert odd == [ValueError, Odd]
    (thread,) = threads
    assert thread is not threading.main_thread()
    future.add_done_callback(lambda _: threads.append(threading.current_thread()))
    assert threads[1] is threading.current_thread()


def test_futures_and_callbacks_leave_nothing_behind(group: libraft.Group, counter: Counter) -> None:
    kept: list[weakref.ref[Any]] = []

    def keep(what: object) -> None:
        kept.append(weakref.ref(what))

    async def program(wait: Callable[[Any], Any]) -> None:
        keep(asyncio.get_running_loop())
        future = group.propose(b"x")
        future.add_done_callback(keep)
        keep(future)
        await wait(future)

    for _ in range(10):
        future = group.propose(b"x")
        future.add_done_callback(keep)
        concurrent.futures.wait([future.as_concurrent()], TIMEOUT_S)
        asyncio.run(program(lambda future: asyncio.wait([future])))
        # These event loops are closed before the calls complete.
        opened = threading.Event()
        counter.before_apply = functools.partial(opened.wait, TIMEOUT_S)
        asyncio.run(program(lambda _: asyncio.sleep(0)))
        asyncio.run(program(lambda future: asyncio.wait([future], timeout=0)))
        asyncio.run(
            program(lambda future: asyncio.wait([asyncio.ensure_future(future)], timeout=0))
        )
        opened.set()
        future = group.propose(b"x")
        future.result(TIMEOUT_S)
    del future
    # Completions for a closed event loop are dropped when the next loop is first used.
    asyncio.run(program(lambda future: future))
    # The thread that runs callbacks keeps the last future until its callback has returned.
    for _ in range(1000):
        group.propose(b"x").result(TIMEOUT_S)
        gc.collect()
        alive = [known for known in kept if known() is not None]
        if not alive:
            break
    assert not alive


def test_asking_again_and_again_leaves_nothing_behind(
    group: libraft.Group, gate: threading.Event
) -> None:
    def waiting() -> int:
        return sum(isinstance(known, asyncio.Future) for known in gc.get_objects())

    async def program() -> None:
        future, events = group.propose(b"x"), group.events()
        before = waiting()
        for _ in range(500):
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(future, 0.0001)
            # There is an event after a while: a warning that the state machine applies nothing.
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(events.__anext__(), 0.0001)
        gc.collect()
        assert waiting() < before + 200
        gate.set()
        assert (await future).index > 0

    asyncio.run(program())


def test_a_task_that_ends_the_event_loop_loses_no_result_of_another(
    group: libraft.Group, gate: threading.Event
) -> None:
    async def wait(future: libraft.Future[Any], ends_loop: bool) -> int:
        done = await future
        if ends_loop:
            raise KeyboardInterrupt
        return int(done.index)

    future = group.propose(b"x")
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        first, second = (loop.create_task(wait(future, ends)) for ends in (True, False))
        loop.call_soon(gate.set)
        with pytest.raises(KeyboardInterrupt):
            loop.run_until_complete(second)
        assert isinstance(first.exception(), KeyboardInterrupt)
        assert loop.run_until_complete(asyncio.wait_for(second, TIMEOUT_S)) == future.result().index


def test_a_cancelled_task_gets_the_message_and_others_keep_waiting(
    group: libraft.Group, gate: threading.Event
) -> None:
    async def program() -> None:
        future = group.propose(b"x")
        cancelled, other = asyncio.ensure_future(future), asyncio.ensure_future(future)
        await asyncio.sleep(0)
        cancelled.cancel("enough")
        with pytest.raises(asyncio.CancelledError, match="enough"):
            await cancelled
        gate.set()
        assert (await other).index == future.result().index

    asyncio.run(program())
