"""A store at the end of the interpreter, in forked children, and over many calls."""

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest
from conftest import TIMEOUT_S, open_store

pytestmark = pytest.mark.slow

# A free-threaded build works only with its own allocator.
ALLOCATOR = {} if sysconfig.get_config_var("Py_GIL_DISABLED") else {"PYTHONMALLOC": "malloc"}
PREAMBLE = """
import gc, logging, os, sys, threading, time
import libraft
from rig import die_with_parent, wait_for

OPTIONS = dict(cluster="tests", node_id=1, directory=sys.argv[1], members={1: "127.0.0.1:0"})
store = libraft.Store.open(**OPTIONS, tick_ms=20, proposal_timeout_ms=60_000)

def fork():
    child = os.fork()
    if child == 0:
        die_with_parent()
    return child

def wait_for_child():
    assert os.wait()[1] == 0
"""


def run(program: str, directory: Path) -> str:
    path = [str(Path(__file__).resolve().parents[3] / "tests/rig"), str(Path(__file__).parent)]
    done = subprocess.run(
        [sys.executable, "-u", "-W", "ignore", "-c", PREAMBLE + program, str(directory)],
        env={**os.environ, "PYTHONPATH": ":".join([*path, *sys.path]), **ALLOCATOR},
        capture_output=True,
        text=True,
        timeout=3 * TIMEOUT_S,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, ""), done.stderr
    return done.stdout


def test_the_end_of_the_program_closes_a_store_with_a_lock_and_waiters(tmp_path: Path) -> None:
    program = """
def wait(call):
    try:
        call()
    except libraft.ClosedError:
        pass

store.put("a", "kept")
store.lock("job", ttl=2).lost.add_done_callback(lambda _: print("lost"))
for call in (store.watch("b").next, lambda: store.lock("job", ttl=2)):
    threading.Thread(target=wait, args=[call], daemon=True).start()
wait_for("the waiter", lambda: store.range(prefix="job/").count == 2)
"""
    assert run(program, tmp_path) == "lost\n"
    with open_store(tmp_path) as store, store.lock("job", timeout=TIMEOUT_S):
        assert store.range("a").items[0].text == "kept"


@pytest.mark.parametrize("parent", ["runs the node", "is attached"])
def test_a_forked_child_uses_the_store_but_not_its_parents_lock(
    tmp_path: Path, parent: str
) -> None:
    program = """
import asyncio

async def increment():
    return await libraft.AsyncStore(store).increment("a")

asyncio.run(increment())
watch = store.watch("a")
with store:
    with store.lock("job", ttl=60) as lock, store.lease(60) as lease:
        if fork() == 0:
            assert (lock.valid_for, lease.valid_for, lock.lost.done()) == (0, 0, True)
            assert (store.increment("a"), asyncio.run(increment())) == (2, 3)
            assert next(watch).text == "2" and store.try_lock("job") is None
            with store.lock("other") as own:
                assert own.valid_for > 0
            sys.exit()
        wait_for_child()
        assert store.txn([lock.guard]) and store.leases() == [lock.lease_id, lease.id]
        assert [next(watch).text, next(watch).text] == ["2", "3"]
"""
    if parent == "runs the node":
        run(program, tmp_path)
    else:
        with open_store(tmp_path):
            run(program, tmp_path)


def test_a_forked_child_closes_an_inherited_store_at_its_end(tmp_path: Path) -> None:
    program = """
if fork() == 0:
    store.lock("job").lost.add_done_callback(lambda _: print("lost"))
    sys.exit()
wait_for_child()
"""
    assert run(program, tmp_path) == "lost\n"


def test_a_forked_child_that_closes_an_inherited_watch_ends_its_wait(tmp_path: Path) -> None:
    program = """
watch = store.watch("a")
if fork() == 0:
    try:
        watch.next(0)
    except TimeoutError:
        wait_for("the watcher", lambda: store.status().watchers == 1)
    watch.close()
    # The member keeps a remote wait for up to 15 s. A watch that is still open then asks again.
    wait_for("no watcher", lambda: store.status().watchers == 0, pause_s=0.5)
    sys.exit()
wait_for_child()
"""
    run(program, tmp_path)


def test_stores_locks_leases_and_watches_leave_nothing_behind(tmp_path: Path) -> None:
    program = """
from memory import allocated_bytes

BIG = "x" * 8000

def use():
    with libraft.Store.attach(sys.argv[1]) as attached:
        attached.lease(0.5)
    for _ in range(10):
        store.watch(BIG)
        store.get(BIG)
        with store.lock(BIG) as lock:
            lock.lost.done()

def resources():
    return len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd"))

use()
before, allocated = resources(), []
for _ in range(10):
    use()
    allocated.append(allocated_bytes())
wait_for("threads and files to end", lambda: all(a <= b for a, b in zip(resources(), before)))
print(min(later - earlier for earlier, later in zip(allocated, allocated[1:])))
"""
    # The member is in this process, so the program's memory is that of its handles alone.
    with open_store(tmp_path):
        least_growth = int(run(program, tmp_path))
    assert least_growth < 8000, "each round leaks more than one key"
