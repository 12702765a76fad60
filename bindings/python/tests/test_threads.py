"""Threads that use the same objects at once. Only a free-threaded build runs them in parallel."""

import asyncio
import concurrent.futures
import platform
import sys
import sysconfig
import threading
import weakref
from collections.abc import Callable

import libraft
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, wait_for

THREADS = 4
ROUNDS = 300 if sysconfig.get_config_var("Py_GIL_DISABLED") else 5


def at_once[T](work: Callable[[], T]) -> list[T]:
    barrier = threading.Barrier(THREADS, timeout=TIMEOUT_S)

    def run(_: int) -> T:
        barrier.wait()
        return work()

    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        return list(pool.map(run, range(THREADS)))


def test_a_free_threaded_build_stays_without_the_global_lock(group: libraft.Group) -> None:
    group.propose(b"x").result()
    has_lock = sys._is_gil_enabled()
    assert has_lock == (not sysconfig.get_config_var("Py_GIL_DISABLED"))


def test_event_loops_on_many_threads_get_their_own_results(group: libraft.Group) -> None:
    async def propose() -> list[int]:
        done = await asyncio.gather(*(group.propose(b"x") for _ in range(ROUNDS)))
        return [int.from_bytes(completion.value, "little") for completion in done]

    counts = [count for counts in at_once(lambda: asyncio.run(propose())) for count in counts]
    assert sorted(counts) == list(range(1, THREADS * ROUNDS + 1))


def test_a_thread_local_value_of_apply_lasts_until_its_thread_ends(open_node: OpenNode) -> None:
    local = threading.local()
    values: list[weakref.ref[threading.Event]] = []

    def use_value() -> None:
        if not hasattr(local, "value"):
            local.value = threading.Event()
            values.append(weakref.ref(local.value))

    machine = Counter()
    machine.before_apply = use_value
    node = open_node()
    group = node.start_group(1, machine, initial_members=ALONE)
    for _ in range(100):
        group.propose(b"x").result()
    # Elsewhere, each callback gets a new thread state.
    assert (len(values) < 100) == (platform.libc_ver()[0] == "glibc")
    node.close()
    wait_for(lambda: all(value() is None for value in values))
