"""The awaitable calls of a snapshot's writer and reader."""

import asyncio
import concurrent.futures
import contextlib
import random
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, OpenNode, fails
from test_storages import Memory

# More than the largest block, so that one call has to wait for the storage.
STATE = random.Random(1).randbytes(20 << 20)
Save = Callable[[libraft.SnapshotWriter], Awaitable[None] | None]

pytestmark = pytest.mark.filterwarnings("ignore:coroutine 'a.*' was never awaited")


class Machine(libraft.StateMachine):
    """Its callbacks are coroutines if the functions that a test passes are."""

    def __init__(self, save: Any = None, restore: Any = None) -> None:
        self.save, self.restore = save, restore

    def apply(self, entries: list[libraft.Entry]) -> None:
        pass

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> Any:
        return self.save(writer)

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> Any:
        return self.restore(reader)


class Gate:
    """Holds up one kind of call to a storage until it is opened."""

    def __init__(self, storage: Memory, call: str) -> None:
        self.call, self.reached, self.opened = call, threading.Event(), threading.Event()
        self.storage, self.timed_out = storage, False
        storage.before = self.hold

    def hold(self, call: str) -> None:
        if call == self.call:
            self.reached.set()
            assert self.opened.wait(TIMEOUT_S)
            self.timed_out |= self.storage.call_cancelled()

    async def wait_reached(self) -> None:
        assert await asyncio.to_thread(self.reached.wait, TIMEOUT_S)


@contextlib.asynccontextmanager
async def running(node: libraft.Node, machine: Machine) -> AsyncIterator[libraft.Group]:
    async with node:
        group = node.start_group(1, machine, initial_members=ALONE)
        await group.wait_ready(TIMEOUT_S)
        await group.propose(b"x")
        yield group


def test_what_is_awaited_comes_back_in_order(open_node: OpenNode, tmp_path: Path) -> None:
    (tmp_path / "source").mkdir()
    (tmp_path / "source/file").write_bytes(b"content")
    found: list[bytes] = []

    async def save(writer: libraft.SnapshotWriter) -> None:
        buffer = bytearray(b"first")
        written = writer.awrite(buffer)
        buffer[:] = b"changed"
        assert await written == 5
        await writer.awrite_folder(tmp_path / "source")
        writer.write(b"blocking")
        await asyncio.create_task(writer.awrite(STATE))

    async def restore(reader: libraft.SnapshotReader) -> None:
        found.append(await reader.aread(5))
        await reader.aread_folder(tmp_path / "target")
        found.extend([reader.read(8), await reader.aread(), await reader.aread(1)])

    async def program() -> None:
        async with running(open_node(), Machine(save)) as group:
            await group.take_snapshot()
        async with running(open_node(), Machine(restore=restore)):
            assert found == [b"first", b"blocking", STATE, b""]

    asyncio.run(program())
    assert (tmp_path / "target/file").read_bytes() == b"content"


def test_a_call_that_is_left_behind_does_not_block_the_event_loop(open_node: OpenNode) -> None:
    async def program() -> None:
        storage, returned = Memory(), asyncio.Event()
        gate = Gate(storage, "put")

        async def save(writer: libraft.SnapshotWriter) -> None:
            task = asyncio.create_task(writer.awrite(STATE))
            await gate.wait_reached()
            task.cancel()
            returned.set()

        async with running(open_node(snapshot_storage=storage), Machine(save)) as group:
            taken = group.take_snapshot()
            await returned.wait()
            # The event loop answers the request before it gets this result.
            await asyncio.to_thread(lambda: None)
            gate.opened.set()
            with fails(libraft.Code.SAVE_FAILED, match=r"awrite\(\)"):
                await taken
        assert not gate.timed_out

    asyncio.run(program())


async def forgets_to_await(writer: libraft.SnapshotWriter) -> None:
    await writer.awrite(b"first")
    _ = writer.awrite(b"second")


def is_no_coroutine(writer: libraft.SnapshotWriter) -> None:
    _ = writer.awrite(b"state")


async def leaves_a_task_running(writer: libraft.SnapshotWriter) -> None:
    task = asyncio.create_task(writer.awrite(STATE))
    task.add_done_callback(lambda task: task.cancelled() or task.exception())  # keeps the log quiet


async def writes_concurrently(writer: libraft.SnapshotWriter) -> None:
    await asyncio.gather(writer.awrite(b"first"), writer.awrite(b"second"))


async def ignores_a_refusal(writer: libraft.SnapshotWriter) -> None:
    first = writer.awrite(b"first")
    with pytest.raises(libraft.UsageError):
        writer.write(b"second")
    with contextlib.suppress(OSError):
        await first


async def ignores_a_cancelled_task(writer: libraft.SnapshotWriter) -> None:
    while True:
        task = asyncio.create_task(writer.awrite(STATE))
        await asyncio.sleep(0)  # lets the task start
        if task.cancel():  # false if the write has already finished, which leaves no gap
            break
    await asyncio.wait([task])


async def ignores_an_error(writer: libraft.SnapshotWriter) -> None:
    with contextlib.suppress(OSError):
        await writer.awrite_folder("no such folder")


async def a_helper(writer: libraft.SnapshotWriter) -> None:
    await writer.awrite(b"state")


async def returns_a_coroutine(writer: libraft.SnapshotWriter) -> Any:
    return a_helper(writer)


def yields(_: libraft.SnapshotWriter) -> Any:
    yield b"state"


async def yields_asynchronously(_: libraft.SnapshotWriter) -> Any:
    yield b"state"


@pytest.mark.parametrize(
    ("save", "message"),
    [
        (returns_a_coroutine, "has not run: await it"),
        (yields, "must not yield"),
        (lambda writer: map(writer.write, [b"state"]), "or be lazy"),
        (lambda _: concurrent.futures.Future(), "wait for its result"),
        (yields_asynchronously, "must not yield"),
        (forgets_to_await, r"returned before awrite\(\) had finished"),
        (is_no_coroutine, r"returned before awrite\(\) had finished"),
        (leaves_a_task_running, r"returned before awrite\(\) had finished"),
        (writes_concurrently, r"awrite\(\) was called before awrite\(\) had finished"),
        (ignores_a_refusal, r" write\(\) was called before awrite\(\) had finished"),
        (ignores_a_cancelled_task, r"awrite\(\) had finished"),
        (ignores_an_error, r"awrite_folder\(\) had finished"),
    ],
)
def test_a_save_that_may_lack_a_part_is_neither_a_snapshot_nor_a_backup(
    open_node: OpenNode, save: Save, message: str
) -> None:
    async def program() -> None:
        machine, archive = Machine(save), Memory()
        async with running(open_node(), machine) as group:
            snapshot_index = group.status().snapshot_index
            with fails(libraft.Code.SAVE_FAILED, match=message):
                await group.take_snapshot()
            with fails(libraft.Code.SAVE_FAILED, match=message):
                await group.backup(archive)
            assert group.status().snapshot_index == snapshot_index
            assert libraft.find_backup(archive, 1) is None
            machine.save = lambda writer: writer.awrite(b"state")
            assert await group.take_snapshot() > snapshot_index

    asyncio.run(program())


def test_a_restore_that_forgets_to_await_fails(open_node: OpenNode, tmp_path: Path) -> None:
    async def restore(reader: libraft.SnapshotReader) -> None:
        _ = reader.aread_folder(tmp_path / "target")

    async def program() -> None:
        async with running(open_node(), Machine(lambda writer: writer.awrite(b"state"))) as group:
            await group.take_snapshot()
        with fails(libraft.Code.RESTORE_FAILED, match=r"returned before aread_folder\(\)"):
            async with running(open_node(), Machine(restore=restore)):
                pass

    asyncio.run(program())
