"""Proposals, reads, and the futures that they return."""

import asyncio
import os
import signal
import struct
import threading
import time

import libraft
import pytest
from conftest import TIMEOUT_S, Counter, fails


def test_futures_can_be_awaited_more_than_once_and_by_many(group: libraft.Group) -> None:
    async def program() -> None:
        futures = [group.propose(b"%d" % number) for number in range(500)]
        done = await asyncio.gather(*futures)
        assert [struct.unpack("<Q", one.value)[0] for one in done] == list(range(1, 501))
        assert (await futures[0]).index == done[0].index
        both = await asyncio.gather(*(wait(futures[1]) for _ in range(2)))
        assert both[0].index == both[1].index

    async def wait(future: libraft.Future[libraft.Completion]) -> libraft.Completion:
        return await future

    asyncio.run(program())
    # A second event loop must work as well, because each is woken through its own descriptor.
    asyncio.run(program_of_one(group))


async def program_of_one(group: libraft.Group) -> None:
    assert (await group.propose(b"again")).value == struct.pack("<Q", 501)


def test_result_takes_a_timeout_and_the_call_continues(
    group: libraft.Group, counter: Counter
) -> None:
    held = threading.Event()
    counter.before_apply = lambda: held.wait(TIMEOUT_S)
    future = group.propose(b"x")
    for wait in (lambda: future.result(0.01), lambda: future.exception(timeout=0)):
        with pytest.raises(TimeoutError) as caught:
            wait()
        error = caught.value
        assert isinstance(error, libraft.WaitTimeoutError)
        assert isinstance(error, libraft.OutcomeUnknownError)
        assert (error.code, error.outcome) == (libraft.Code.TIMEOUT, libraft.Outcome.UNKNOWN)
        assert not error.retriable
        assert "still in progress" in str(error)
    assert not future.done()
    assert "pending" in repr(future)
    held.set()
    assert future.result(TIMEOUT_S).value == struct.pack("<Q", 1)
    assert future.exception() is None
    assert future.done()
    with fails(libraft.Code.INVALID_ARGUMENT):
        future.result(float("nan"))
    with pytest.raises(TypeError):
        future.result("soon")  # type: ignore[arg-type]


def test_a_signal_ends_a_wait(group: libraft.Group, counter: Counter) -> None:
    # A shell starts programs in the background with this signal ignored.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    held = threading.Event()
    counter.before_apply = lambda: held.wait(TIMEOUT_S)
    future = group.propose(b"x")
    begun = time.monotonic()
    # On a slow host the signal may come before the wait, but still inside the block.
    with pytest.raises(KeyboardInterrupt):
        threading.Timer(0.05, os.kill, (os.getpid(), signal.SIGINT)).start()
        future.result(TIMEOUT_S)
    assert time.monotonic() - begun < TIMEOUT_S
    held.set()
    future.result(TIMEOUT_S)


def test_a_blocking_wait_inside_a_callback_is_refused(
    group: libraft.Group, counter: Counter
) -> None:
    inside: list[BaseException] = []

    def wait_inside() -> None:
        counter.before_apply = lambda: None
        try:
            group.read_index().result()
        except libraft.Error as error:
            inside.append(error)

    counter.before_apply = wait_inside
    group.propose(b"x").result()
    assert isinstance(inside[0], libraft.UsageError)
    assert inside[0].code == libraft.Code.WOULD_DEADLOCK
