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
from abandoning import ABANDONING, fail_beside_work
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


def test_the_event_loop_runs_while_a_call_waits_for_the_storage(open_node: OpenNode) -> None:
    storage = Memory()

    async def opens_the_gate(call: str, awaitable: Awaitable[object], meanwhile: Any) -> object:
        gate = Gate(storage, call)
        task = asyncio.ensure_future(awaitable)
        await gate.wait_reached()
        assert not meanwhile()
        assert not task.done()
        gate.opened.set()
        return await task

    async def save(writer: libraft.SnapshotWriter) -> None:
        await opens_the_gate("put", writer.awrite(STATE), lambda: writer.is_comparison)

    async def restore(reader: libraft.SnapshotReader) -> None:
        assert await opens_the_gate("get", reader.aread(), lambda: reader.cancelled) == STATE

    async def program() -> None:
        async with running(open_node(snapshot_storage=storage), Machine(save)) as group:
            await group.take_snapshot()
        async with running(open_node(snapshot_storage=storage), Machine(restore=restore)):
            pass

    asyncio.run(program())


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


@pytest.mark.parametrize("ending", ["stop", "close"])
def test_cancellation_ends_a_write_that_waits_for_the_storage(
    open_node: OpenNode, ending: str
) -> None:
    async def program() -> None:
        storage, ended = Memory(), asyncio.Future[str]()
        gate = Gate(storage, "put")

        async def save(writer: libraft.SnapshotWriter) -> None:
            try:
                await writer.awrite(STATE)
            except Exception as error:
                ended.set_result(str(error))
            finally:
                gate.opened.set()

        node = open_node(snapshot_storage=storage)
        async with running(node, Machine(save)) as group:
            taken = group.take_snapshot()
            await gate.wait_reached()
            await (group.stop() if ending == "stop" else node.aclose())
            assert "the snapshot was cancelled" in await ended
            with pytest.raises(libraft.Error):
                await taken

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
    task = asyncio.create_task(writer.awrite(STATE))
    await asyncio.sleep(0)  # lets the task start
    task.cancel()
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
        (ignores_a_cancelled_task, r"awrite\(\) ended with CancelledError"),
        (ignores_an_error, r"awrite_folder\(\) ended with .*no such folder"),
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


class Endless(libraft.OnDiskStateMachine[None]):
    """Writes a state that has no end."""

    def __init__(self) -> None:
        self.ended: asyncio.Future[bool] = asyncio.Future()

    def open(self) -> int:
        return 0

    def apply(self, entries: list[libraft.Entry]) -> None:
        pass

    def sync(self) -> None:
        pass

    def prepare_snapshot(self) -> None:
        pass

    async def save_snapshot(self, prepared: None, writer: libraft.SnapshotWriter) -> None:
        try:
            while True:
                await writer.awrite(STATE)
        finally:
            self.ended.set_result(writer.cancelled)

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        raise AssertionError("the state has no end")


def test_a_stop_ends_a_write_that_waits_for_a_slow_link(open_node: OpenNode) -> None:
    async def program() -> None:
        first, second = open_node(1), open_node(2)
        async with first, second:
            # A group of one grows only when it is started without initial members.
            formed = first.start_group(1, Endless(), initial_members=ALONE)
            await formed.wait_ready(TIMEOUT_S)
            await formed.stop()
            machine = Endless()
            group = first.start_group(1, machine)
            await group.wait_ready(TIMEOUT_S)
            events = second.start_group(1, Endless()).events()
            await group.change_membership([libraft.Change.add_learner(2, second.status().address)])
            async for event in events:
                if event.kind == libraft.EventKind.SNAPSHOT_RECEIVING:
                    break
            # From now on, one block takes more than a quarter of an hour.
            first.limit_snapshots(send_bytes_per_second=1000, receive_bytes_per_second=0)
            await group.propose(b"x")
            assert not machine.ended.done()
            await group.stop()
            assert await machine.ended

    asyncio.run(asyncio.wait_for(program(), TIMEOUT_S))


@pytest.mark.parametrize("call", ["aread", "aread_folder"])
def test_an_on_disk_group_that_is_stopped_during_a_read_starts_again(
    open_node: OpenNode, tmp_path: Path, call: str
) -> None:
    (tmp_path / "source").mkdir()
    (tmp_path / "source/file").write_bytes(STATE)
    storage, gates = Memory(), asyncio.Queue[Gate]()
    restores: list[Any] = []

    class Files(Endless):
        async def save_snapshot(self, prepared: None, writer: libraft.SnapshotWriter) -> None:
            await writer.awrite_folder(tmp_path / "source")

        async def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:  # type: ignore[override]
            restores.append(asyncio.current_task())
            if len(restores) == 1:
                gates.put_nowait(Gate(storage, "get"))
            folder = tmp_path / f"restored-{len(restores)}"
            await (reader.aread() if call == "aread" else reader.aread_folder(folder))

    async def program() -> None:
        async with open_node(1) as first, open_node(2, snapshot_storage=storage) as second:
            formed = first.start_group(1, Files(), initial_members=ALONE)
            await formed.propose(b"x")
            await formed.stop()
            group, learner = first.start_group(1, Files()), second.start_group(1, Files())
            await group.wait_ready(TIMEOUT_S)
            await group.change_membership([libraft.Change.add_learner(2, second.status().address)])
            gate = await gates.get()
            await gate.wait_reached()
            await learner.stop()
            # Only `aread` may end while its thread runs.
            ended, _ = await asyncio.wait(restores, timeout=None if call == "aread" else 0.3)
            gate.opened.set()
            assert bool(ended) == (call == "aread")
            await second.start_group(1, Files()).wait_ready(TIMEOUT_S)

    asyncio.run(asyncio.wait_for(program(), TIMEOUT_S))


@pytest.mark.parametrize("form", ["awaited", "job", *ABANDONING])
def test_a_restore_is_repeated_only_if_it_has_left_no_work_behind(
    open_node: OpenNode, monkeypatch: pytest.MonkeyPatch, form: str
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", 0.1)
    storage, may_return = Memory(), threading.Event()
    attempts: list[object] = []

    def refuse(call: str) -> None:
        if call == "get":
            raise OSError("the storage is down")

    async def restore(reader: libraft.SnapshotReader) -> None:
        attempts.append(reader)
        if attempts[1:]:
            assert await reader.aread() == STATE
            return
        if form == "job":
            asyncio.get_running_loop().run_in_executor(None, may_return.wait)
        before, storage.before = storage.before, refuse
        try:
            await fail_beside_work(form, reader.aread)
        finally:
            storage.before = before

    async def program() -> None:
        saving = Machine(lambda writer: writer.awrite(STATE))
        async with running(open_node(snapshot_storage=storage), saving) as group:
            await group.take_snapshot()
        try:
            async with running(open_node(snapshot_storage=storage), Machine(restore=restore)):
                pass
        finally:
            may_return.set()

    if form == "awaited":
        asyncio.run(program())
    else:
        with pytest.raises(libraft.Error, match="may still change the state"):
            asyncio.run(program())
    assert len(attempts) == (2 if form == "awaited" else 1)
