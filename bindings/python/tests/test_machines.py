"""State machines of the three kinds, their callbacks, and the handling of their exceptions."""

import asyncio
import contextlib
import gc
import io
import itertools
import sys
import threading
import time
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails, wait_for


class Shared(libraft.ConcurrentStateMachine["list[bytes]"]):
    """Keeps all entries. Saves them while `apply` continues."""

    def __init__(self) -> None:
        self.entries: list[bytes] = []
        self.released: list[list[bytes]] = []
        self.may_save = threading.Event()
        self.saving = threading.Event()

    def apply(self, entries: list[libraft.Entry]) -> None:
        self.entries += [entry.data for entry in entries]

    def prepare_snapshot(self) -> list[bytes]:
        return list(self.entries)

    def save_snapshot(self, prepared: list[bytes], writer: libraft.SnapshotWriter) -> None:
        self.saving.set()
        assert self.may_save.wait(TIMEOUT_S)
        writer.write(b"\n".join(prepared))

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.entries = reader.read().split(b"\n")

    def release_snapshot(self, prepared: list[bytes]) -> None:
        self.released.append(prepared)


class Filed(libraft.OnDiskStateMachine[bytes]):
    """Keeps a count, and the index of the last entry, in a file."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self.count = 0
        self.index = 0
        self.synced = 0

    def open(self) -> int:
        if self.file.exists():
            self.read(self.file.read_bytes())
        return self.index

    def read(self, data: bytes) -> None:
        self.count, self.index = map(int, data.split())

    def view(self) -> bytes:
        return b"%d %d" % (self.count, self.index)

    def apply(self, entries: list[libraft.Entry]) -> None:
        self.count += len(entries)
        self.index = entries[-1].index

    def sync(self) -> None:
        self.file.write_bytes(self.view())
        self.synced += 1

    def prepare_snapshot(self) -> bytes:
        return self.view()

    def save_snapshot(self, prepared: bytes, writer: libraft.SnapshotWriter) -> None:
        writer.write(prepared)

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.read(reader.read())
        self.sync()


class Coroutines(libraft.StateMachine):
    """All callbacks are coroutines that suspend."""

    def __init__(self) -> None:
        self.count = 0
        self.loops: set[asyncio.AbstractEventLoop] = set()

    async def apply(self, entries: list[libraft.Entry]) -> list[bytes]:
        await asyncio.sleep(0)
        self.loops.add(asyncio.get_running_loop())
        if any(entry.data == b"raise" for entry in entries):
            raise ValueError("as it was asked to")
        self.count += len(entries)
        return [entry.data for entry in entries]

    async def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        await writer.awrite(b"%d" % self.count)

    async def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.count = int(await reader.aread())


def start(node: libraft.Node, machine: Any, **options: Any) -> libraft.Group:
    group = node.start_group(1, machine, initial_members=ALONE, **options)
    group.wait_ready(TIMEOUT_S).result()
    return group


def test_a_concurrent_machine_applies_while_it_is_saved(open_node: OpenNode) -> None:
    machine = Shared()
    with open_node() as node:
        group = start(node, machine)
        group.propose(b"before").result()
        taken = group.take_snapshot()
        assert machine.saving.wait(TIMEOUT_S)
        group.propose(b"beside").result(TIMEOUT_S)
        assert not taken.done()
        machine.may_save.set()
        taken.result(TIMEOUT_S)
    assert machine.released == [[b"before"]]
    again = Shared()
    with open_node() as node:
        node.start_group(1, again).wait_ready(TIMEOUT_S).result()
        assert again.entries == [b"before", b"beside"]


def test_coroutines_run_on_the_event_loop_that_started_the_group(open_node: OpenNode) -> None:
    async def program() -> None:
        machine = Coroutines()
        async with open_node() as node:
            group = node.start_group(1, machine, initial_members=ALONE)
            await group.wait_ready(TIMEOUT_S)
            assert (await group.propose(b"one")).value == b"one"
            await group.take_snapshot()
            assert machine.loops == {asyncio.get_running_loop()}
        again = Coroutines()
        node = open_node()
        group = node.start_group(1, again)
        await group.wait_ready(TIMEOUT_S)
        assert again.count == 1
        with fails(libraft.Code.APPLY_FAILED, match="as it was asked to"):
            await group.propose(b"raise")

    asyncio.run(program())


def test_coroutines_without_an_event_loop_are_refused(open_node: OpenNode) -> None:
    with fails(libraft.Code.INVALID_ARGUMENT, match="from a coroutine"):
        open_node().start_group(1, Coroutines(), initial_members=ALONE)


def test_blocking_the_loop_that_callbacks_run_on_is_refused(open_node: OpenNode) -> None:
    async def program() -> None:
        node = open_node()
        group = node.start_group(1, Coroutines(), initial_members=ALONE)
        with fails(libraft.Code.WOULD_DEADLOCK):
            group.wait_ready(TIMEOUT_S).result()
        await group.wait_ready(TIMEOUT_S)
        with fails(libraft.Code.WOULD_DEADLOCK):
            node.close()
        await node.aclose()

    asyncio.run(program())


def test_a_coroutine_that_outlives_its_group_keeps_its_machine(open_node: OpenNode) -> None:
    async def program() -> None:
        entered, held = asyncio.Event(), asyncio.Event()
        destroyed: list[str] = []

        class Slow(Coroutines):
            async def apply(self, entries: list[libraft.Entry]) -> list[bytes]:
                entered.set()
                await held.wait()
                destroyed.append("returned")
                return await super().apply(entries)

            def destroy(self) -> None:
                destroyed.append("destroyed")

        node = open_node()
        group = node.start_group(1, Slow(), initial_members=ALONE)
        await group.wait_ready(TIMEOUT_S)
        pending = group.propose(b"x")
        await asyncio.wait_for(entered.wait(), TIMEOUT_S)
        await node.aclose()
        with fails(libraft.Code.CLOSED):
            await pending
        held.set()
        while len(destroyed) < 2:
            await asyncio.sleep(0)
            gc.collect()
        assert destroyed == ["returned", "destroyed"]

    asyncio.run(asyncio.wait_for(program(), TIMEOUT_S))


class Suspended(Coroutines):
    """Its `apply` waits for `may_return`."""

    def __init__(self) -> None:
        super().__init__()
        self.entered, self.may_return = asyncio.Event(), asyncio.Event()

    async def apply(self, entries: list[libraft.Entry]) -> list[bytes]:
        self.entered.set()
        await self.may_return.wait()
        return await super().apply(entries)


def test_what_apply_raises_is_reported_to_every_caller_with_its_stack_trace(
    group: libraft.Group, counter: Counter
) -> None:
    with fails(libraft.Code.APPLY_FAILED) as caught:
        group.propose(b"raise").result()
    message = caught.value.message
    assert "ValueError: as it was asked to" in message.splitlines()[0]
    assert "Traceback (most recent call last):" in message
    assert 'raise ValueError("as it was asked to")' in message
    failure = group.status().failure
    assert isinstance(failure, libraft.StateMachineError)
    assert failure.message == message
    for later in (
        lambda: group.propose(b"x"),
        lambda: group.read_index(),
        lambda: group.wait_ready(),
    ):
        with fails(libraft.Code.APPLY_FAILED) as again:
            later().result(TIMEOUT_S)
        assert again.value.message == message
    assert group.status().role == libraft.Role.STOPPED


def results_of(returned: Any) -> Callable[[list[libraft.Entry]], Any]:
    return lambda entries: returned


@pytest.mark.parametrize(
    ("returned", "complaint"),
    [
        ([], "apply returned 0 results for 1 entry: return a list with one"),
        ([b"a", b"b"], "apply returned more than 1 result for 1 entry"),
        (itertools.repeat(b"for ever"), "apply returned more than 1 result for 1 entry"),
        ([5], "result 1 of 1 that apply returned must be bytes-like, not int"),
        (["text"], "encode the text first"),
        (5, "apply returned int instead of a list: return "),
        (b"a", r"apply returned bytes instead of a list: return \[result\]"),
        (bytearray(b"a"), "apply returned bytearray instead of a list"),
        ("a", "apply returned str instead of a list"),
        ({b"a": 1}, "apply returned dict instead of a list"),
        ({b"a"}, "apply returned set instead of a list"),
    ],
)
def test_results_that_make_no_sense_fail_the_group(
    group: libraft.Group, counter: Counter, returned: Any, complaint: str
) -> None:
    counter.apply = results_of(returned)  # type: ignore[assignment, method-assign]
    with fails(libraft.Code.APPLY_FAILED, match=complaint) as caught:
        group.propose(b"x").result()
    # There is no stack trace, because no code of the program raised.
    assert len(caught.value.message.splitlines()) == 1


@pytest.mark.parametrize("state", [b"state", io.BytesIO(b"state"), iter([b"state"]), {"a": 1}, 7])
def test_a_state_that_is_returned_instead_of_written_fails_the_snapshot(
    group: libraft.Group, counter: Counter, state: Any
) -> None:
    counter.save_snapshot = lambda writer: state  # type: ignore[method-assign]
    with fails(libraft.Code.SAVE_FAILED, match=r"pass it to writer\.write\(\)"):
        group.take_snapshot().result()


def test_a_state_that_a_restore_returns_instead_of_keeping_stops_the_group(
    open_node: OpenNode,
) -> None:
    with open_node() as node:
        group = start(node, Counter())
        group.propose(b"x").result()
        group.take_snapshot().result()

    class Functional(Counter):
        def restore_snapshot(self, reader: libraft.SnapshotReader) -> Any:
            return reader.read()

    group = open_node().start_group(1, Functional())
    with fails(libraft.Code.RESTORE_FAILED, match="store it in the state machine"):
        group.wait_ready(TIMEOUT_S).result()


def test_a_machine_is_destroyed_once_and_let_go_of(open_node: OpenNode) -> None:
    machine = Counter()
    node = open_node()
    group = start(node, machine)
    group.stop().result()
    assert machine.destroyed == 1
    node.close()
    assert machine.destroyed == 1
    known = weakref.ref(machine)
    del machine, group, node
    gc.collect()
    # Only the fixture still refers to the node, which no longer has a state machine.
    assert known() is None


class Endless(Filed):
    """Its `apply` never ends."""

    entered: asyncio.Event

    async def apply(self, entries: list[libraft.Entry]) -> None:  # type: ignore[override]
        self.entered.set()
        await asyncio.Event().wait()


@pytest.mark.parametrize("end", ["cancelled", "closed"])
def test_an_interrupted_callback_is_a_failure_that_close_does_not_raise(
    open_node: OpenNode, tmp_path: Path, end: str
) -> None:
    node, machine = open_node(), Endless(tmp_path / "state")

    async def program() -> libraft.Group:
        machine.entered = asyncio.Event()
        group = node.start_group(1, machine, initial_members=ALONE)
        await group.wait_ready()
        group.propose(b"x")
        await machine.entered.wait()
        return group

    if end == "cancelled":
        group = asyncio.run(program())
    else:
        with contextlib.closing(asyncio.new_event_loop()) as loop:
            group = loop.run_until_complete(program())
        node.start_group(2, Counter())  # any start notices the closed event loop
    wait_for(lambda: group.status().failure)
    node.close()
    with fails(libraft.Code.OPEN_FAILED, match="restart the process"):
        start(open_node(), Filed(machine.file))


@pytest.mark.parametrize("is_queued", [False, True])
def test_a_callback_that_never_began_bars_no_id(
    open_node: OpenNode, tmp_path: Path, is_queued: bool
) -> None:
    node, file = open_node(), tmp_path / "state"
    queued = threading.Event()

    class Loop(asyncio.SelectorEventLoop):
        def call_soon_threadsafe(self, *arguments: Any) -> Any:  # type: ignore[override]
            super().call_soon_threadsafe(*arguments)
            queued.set()

    async def program() -> libraft.Group:
        group = node.start_group(1, Endless(file), initial_members=ALONE)
        await group.wait_ready()
        return group

    with contextlib.closing(Loop()) as loop:
        group = loop.run_until_complete(program())
        if not is_queued:
            loop.close()
        queued.clear()
        group.propose(b"x")
        assert not is_queued or queued.wait(TIMEOUT_S)
    if is_queued and "free-threading" in sys.version:
        node.start_group(2, Counter())  # only a start frees what the event loop has dropped
    wait_for(lambda: group.status().failure)
    node.close()
    start(open_node(), again := Filed(file))
    assert again.count == 1


class Held(Endless):
    """Its `apply` ends as `outcome` does."""

    async def apply(self, entries: list[libraft.Entry]) -> None:  # type: ignore[override]
        self.entered.set()
        await self.outcome

    async def suspend(self, node: libraft.Node) -> libraft.Group:
        self.entered, self.outcome = asyncio.Event(), asyncio.get_running_loop().create_future()
        group = node.start_group(1, self, initial_members=ALONE)
        await group.wait_ready()
        group.propose(b"x")
        await self.entered.wait()
        return group


def test_the_end_of_async_with_waits_for_callbacks(open_node: OpenNode, tmp_path: Path) -> None:
    async def program() -> None:
        machine = Held(tmp_path / "state")
        async with open_node() as node:
            await machine.suspend(node)
            await node.aclose()
            asyncio.get_running_loop().call_later(0.2, machine.outcome.set_result, None)
        assert machine.outcome.done()

    asyncio.run(program())


def test_a_start_that_waits_for_a_callback_learns_that_it_has_failed(
    open_node: OpenNode, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def program() -> None:
        node, machine = open_node(), Held(tmp_path / "state")
        await (await machine.suspend(node)).stop()
        group = node.start_group(1, Filed(machine.file))
        wait_for(lambda: "previous state machine" in caplog.text)
        machine.outcome.set_exception(ValueError())
        with fails(libraft.Code.OPEN_FAILED, match="restart the process"):
            await group.wait_ready()

    asyncio.run(program())


def test_a_timeout_of_one_tick_does_not_expire_with_the_current_tick(
    open_node: OpenNode, tmp_path: Path
) -> None:
    async def program() -> None:
        group = await Held(tmp_path / "state").suspend(open_node(tick_ms=200))
        for _ in range(2):
            await asyncio.sleep(0.1)  # to the middle of a tick
            begun = time.monotonic()
            with fails(libraft.Code.TIMEOUT):
                await group.propose(b"y", timeout=0.2)
            assert time.monotonic() - begun >= 0.2

    asyncio.run(program())
