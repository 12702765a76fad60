"""The end of the interpreter, and forked children. tests/conformance checks more of this."""

import subprocess
import sys
from pathlib import Path

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter

pytestmark = pytest.mark.slow

PROGRAM = """
import atexit, os, sys, threading, time
import libraft

class Counter(libraft.StateMachine):
    count = 0
    def apply(self, entries):
        for entry in entries:
            self.count += 1
            inside(entry)
    def save_snapshot(self, writer):
        writer.write(b"%d" % self.count)
    def restore_snapshot(self, reader):
        self.count = int(reader.read())

def inside(entry):
    pass

node = libraft.Node.open(cluster="tests", node_id=1, directory=sys.argv[1], tick_ms=20)
machine = Counter()
group = node.start_group(1, machine, initial_members={1: "127.0.0.1:0"})
group.wait_ready(60).result()
group.propose(b"acknowledged").result()
entered = threading.Event()
"""


def run(
    program: str, folder: Path, *, preamble: str = PROGRAM, code: int = 0
) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        [sys.executable, "-X", "dev", "-c", preamble + program, str(folder / "node")],
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    assert done.returncode == code, (done.returncode, done.stdout, done.stderr)
    return done


def count_of(folder: Path) -> int:
    """Returns the count that a new node recovers from the directory."""
    machine = Counter()
    with libraft.Node.open(
        cluster="tests", node_id=1, directory=folder / "node", tick_ms=20
    ) as node:
        node.start_group(1, machine, initial_members=ALONE).wait_ready(TIMEOUT_S).result()
        return machine.count


def test_a_forgotten_close_is_made_up_for_at_the_end(tmp_path: Path) -> None:
    done = run("machine.destroy = lambda: print('destroyed', flush=True)", tmp_path)
    assert done.stdout == "destroyed\n"
    assert not done.stderr
    assert count_of(tmp_path) == 1


@pytest.mark.parametrize("seconds", [1, 3.0, 600])
def test_a_callback_that_is_running_gets_three_seconds_and_never_crashes_the_process(
    tmp_path: Path, seconds: float
) -> None:
    # A process that waited for the whole ten minutes would exceed the time limit of `run`.
    run(
        f"""
def inside(entry):
    entered.set()
    time.sleep({seconds})
group.propose(b"x")
entered.wait()
""",
        tmp_path,
    )
    assert count_of(tmp_path) == 2


def test_a_callback_that_returns_while_the_interpreter_ends_is_no_harm(tmp_path: Path) -> None:
    """The callback returns to Python while the interpreter is being torn down."""
    done = run(
        """
def inside(entry):
    entered.set()
    # Not a lock of Python's: a system call that ends when the other end is closed.
    os.read(reading, 1)
reading, writing = os.pipe()
class Closer:
    # The names of modules are gone by then.
    def __del__(self, close=os.close, writing=writing, sleep=time.sleep, write=os.write):
        close(writing)
        sleep(0.5)  # time for the thread to continue, if the interpreter lets it
        write(1, b"closed\\n")
sys.kept_until_the_end = Closer()
group.propose(b"x")
entered.wait()
""",
        tmp_path,
    )
    assert done.stdout == "closed\n"
    assert count_of(tmp_path) == 2


@pytest.mark.parametrize("seconds", [1, 3.0, 600])
def test_a_storage_that_is_busy_at_the_end_never_crashes_the_process(
    tmp_path: Path, seconds: float
) -> None:
    storage = f"""
class Slow(libraft.Storage):
    def put(self, name, data):
        entered.set()
        time.sleep({seconds})
    def get(self, name):
        pass
    def remove(self, name):
        pass
    def list(self, prefix):
        return []

node = """
    preamble = PROGRAM.replace("node = ", storage, 1)
    preamble = preamble.replace("tick_ms=20", "tick_ms=20, snapshot_storage=Slow()")
    run("group.take_snapshot()\nassert Slow and entered.wait(60)", tmp_path, preamble=preamble)
    assert count_of(tmp_path) == 1


def test_callbacks_of_futures_run_before_the_end(tmp_path: Path) -> None:
    done = run(
        """
# The second member never comes.
lonely = node.start_group(2, Counter(), initial_members={1: "127.0.0.1:0", 2: "127.0.0.1:1"})
def called(future):
    time.sleep(0.5)  # an interpreter that does not wait would end now
    print(type(future.exception()).__name__, flush=True)
ready = lonely.wait_ready(600)
ready.add_done_callback(called)
threading.Thread(target=ready.as_concurrent().exception, daemon=True).start()
""",
        tmp_path,
    )
    assert done.stdout == "ClosedError\n"


def test_a_forked_child_is_refused_everything_and_ends_normally(tmp_path: Path) -> None:
    done = run(
        """
pending = group.propose(b"x")
events = group.events()
child = os.fork()
if child == 0:
    def refused(call):
        try:
            call()
        except libraft.UsageError as error:
            return error.code == libraft.Code.FORKED
        return False
    calls = [
        lambda: group.propose(b"y"), lambda: group.propose_batch([b"y"]), group.read_index,
        group.status, group.members, group.events, group.stop, group.wait_ready, node.status,
        node.close, node.aclose, pending.result, lambda: events.next(1),
        lambda: node.start_group(2, machine),
        lambda: libraft.Node.open(cluster="tests", node_id=2, directory=sys.argv[1] + "-2"),
        lambda: pending.add_done_callback(print), pending.as_concurrent,
    ]
    print([refused(call) for call in calls].count(True), "of", len(calls), flush=True)
    repr(node), repr(group), repr(pending)
    del node, group, pending, events, calls
    sys.exit(0)
_, status = os.waitpid(child, 0)
print("child", os.waitstatus_to_exitcode(status), flush=True)
pending.result()
group.propose(b"z").result()
print("parent", machine.count)
""",
        tmp_path,
    )
    assert done.stdout == "17 of 17\nchild 0\nparent 3\n"


def test_subinterpreters_are_refused_with_a_sentence(tmp_path: Path) -> None:
    program = """
import sys
try:
    import _interpreters as interpreters
except ImportError:
    import _xxsubinterpreters as interpreters
number = interpreters.create()
raised = interpreters.run_string(number, '''
import sys
sys.path[:] = {path!r}
try:
    import libraft
except ImportError as error:
    print(error, flush=True)
''')
print("raised", raised)
""".replace("{path!r}", repr(sys.path))
    done = run(program, tmp_path, preamble="")
    assert "libraft does not support loading in subinterpreters" in done.stdout
    assert "raised None" in done.stdout


@pytest.mark.parametrize("kind", ["def", "async def"])
def test_the_program_ends_while_a_callback_of_the_catalog_runs(tmp_path: Path, kind: str) -> None:
    waits = "time.sleep(600)" if kind == "def" else "await asyncio.sleep(600)"
    program = f"""
import asyncio

class Stuck(libraft.GroupFactory):
    {kind} start(self, group):
        entered.set()
        {waits}
    def delete(self, group):
        pass

async def main():
    # Otherwise the development mode prints warnings on a busy host.
    asyncio.get_running_loop().slow_callback_duration = float("inf")
    catalog = node.start_catalog(2, Stuck(), initial_members={{1: "127.0.0.1:0"}})
    catalog.create_group(7, [1])
    await asyncio.to_thread(entered.wait)

asyncio.run(main())
"""
    assert not run(program, tmp_path).stderr
    assert count_of(tmp_path) == 1


SUSPENDED = """
import asyncio, subprocess

class Files(libraft.OnDiskStateMachine):
    def open(self, *_):
        pass
    sync = prepare_snapshot = save_snapshot = restore_snapshot = apply = open

may_return = asyncio.Event()

class Suspended(Files):
    async def apply(self, entries):
        entered.set()
        await may_return.wait()

async def main():
    node.start_group(2, Suspended(), initial_members={1: "127.0.0.1:0"}).propose(b"x")
    await asyncio.to_thread(entered.wait)
    await node.aclose()

loop = asyncio.new_event_loop()
loop.run_until_complete(main())
"""


def test_the_program_ends_after_its_event_loop_has_closed_during_a_callback(tmp_path: Path) -> None:
    run(SUSPENDED + "loop.close()", tmp_path)
