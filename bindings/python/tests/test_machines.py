"""State machines of the three kinds, their callbacks, and the handling of their exceptions."""

import asyncio
import contextlib
import gc
import io
import itertools
import math
import sys
import threading
import weakref
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails

if sys.version_info >= (3, 11):
    from asyncio import TaskGroup
else:

    class TaskGroup(contextlib.AbstractAsyncContextManager["TaskGroup"]):
        """Waits for one task, and ignores its cancellation, as later versions of asyncio do."""

        def create_task(self, coroutine: Any) -> "asyncio.Task[Any]":
            self.ended, task = asyncio.Event(), asyncio.create_task(coroutine)
            task.add_done_callback(lambda _: self.ended.set())
            return task

        async def __aexit__(self, *_: object) -> None:
            await self.ended.wait()


class Shared(libraft.ConcurrentStateMachine["list[bytes]"]):
    """Keeps all entries. Saves them while `apply` continues."""

    def __init__(self) -> None:
        self.entries: list[bytes] = []
        self.released: list[list[bytes]] = []
        self.may_save = threading.Event()
        self.saving = threading.Event()

    def apply(self, entries: list[libraft.Entry]) -> None:
        self.entries += [entry.data for entry in entries]

    def prepare_snapshot(self) -> "list[bytes]":
        return list(self.entries)

    def save_snapshot(self, prepared: "list[bytes]", writer: libraft.SnapshotWriter) -> None:
        self.saving.set()
        assert self.may_save.wait(TIMEOUT_S)
        writer.write(b"\n".join(prepared))

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.entries = reader.read().split(b"\n")

    def release_snapshot(self, prepared: "list[bytes]") -> None:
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

    async def apply(self, entries: list[libraft.Entry]) -> "list[bytes]":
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


def test_a_state_in_memory_comes_back_from_snapshot_and_log(open_node: OpenNode) -> None:
    first = Counter()
    with open_node() as node:
        group = start(node, first)
        group.propose_batch([b"x"] * 5).result()
        index = group.take_snapshot().result()
        assert group.status().snapshot_index == index
        group.propose(b"y").result()
    again = Counter()
    with open_node() as node:
        node.start_group(1, again).wait_ready(TIMEOUT_S).result()
        assert again.count == 6
    assert [first.destroyed, again.destroyed] == [1, 1]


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


def test_an_on_disk_machine_says_how_far_it_is_and_is_not_shown_the_rest_again(
    open_node: OpenNode, tmp_path: Path
) -> None:
    first = Filed(tmp_path / "state")
    with open_node() as node:
        group = start(node, first)
        group.propose_batch([b"x"] * 7).result()
        group.take_snapshot().result()
        assert first.synced >= 1
        group.propose(b"y").result()
    again = Filed(tmp_path / "state")
    with open_node() as node:
        node.start_group(1, again).wait_ready(TIMEOUT_S).result()
        assert again.count == 8


def test_an_on_disk_machine_beyond_the_log_is_refused(open_node: OpenNode, tmp_path: Path) -> None:
    (tmp_path / "state").write_bytes(b"1000 1000")
    group = open_node().start_group(1, Filed(tmp_path / "state"), initial_members=ALONE)
    with fails(libraft.Code.MACHINE_AHEAD):
        group.wait_ready(TIMEOUT_S).result()


def test_coroutines_run_on_the_event_loop_that_started_the_group(open_node: OpenNode) -> None:
    async def program() -> None:
        machine = Coroutines()
        async with open_node() as node:
            group = node.start_group(1, machine, initial_members=ALONE)
            await group.wait_ready(TIMEOUT_S)
            assert (await group.propose(b"one")).result == b"one"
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
    with fails(libraft.Code.INVALID_ARGUMENT, match="call start_group from a coroutine"):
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
            async def apply(self, entries: list[libraft.Entry]) -> "list[bytes]":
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

    async def apply(self, entries: list[libraft.Entry]) -> "list[bytes]":
        self.entered.set()
        await self.may_return.wait()
        return await super().apply(entries)


def cancel_other_tasks() -> "asyncio.Future[Any]":
    others = asyncio.all_tasks() - {asyncio.current_task()}
    for task in others:
        task.cancel()
    return asyncio.gather(*others, return_exceptions=True)


def test_cancelling_all_tasks_lets_a_callback_finish(
    open_node: OpenNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", math.inf)

    async def program() -> None:
        async with open_node() as node:
            machine = Suspended()
            group = node.start_group(1, machine, initial_members=ALONE)
            await group.wait_ready(TIMEOUT_S)
            pending = group.propose(b"x")
            await machine.entered.wait()
            cancelled = cancel_other_tasks()
            machine.may_return.set()
            await cancelled
            assert (await pending).result == b"x"
            assert (await group.propose(b"goodbye")).result == b"goodbye"
            assert group.status().failure is None
            # Once the node is closed, nothing waits for a callback.
            machine.entered.clear()
            machine.may_return.clear()
            group.propose(b"x")
            await machine.entered.wait()
            cancelled = cancel_other_tasks()
        await asyncio.wait_for(cancelled, TIMEOUT_S)

    asyncio.run(program())


@pytest.mark.parametrize(
    ("cancelled", "grace_s", "is_applied"),
    [
        ("all", math.inf, True),
        ("all", 0, False),
        ("work", math.inf, True),
        ("work", 0, False),
        ("background", 0, True),
        ("background", math.inf, True),
        ("awaited", math.inf, False),
    ],
)
def test_a_callback_is_acknowledged_only_if_its_own_tasks_have_finished(
    open_node: OpenNode,
    monkeypatch: pytest.MonkeyPatch,
    cancelled: str,
    grace_s: float,
    is_applied: bool,
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", grace_s)
    futures: dict[str, asyncio.Future[Any]] = {}

    class Parallel(Suspended):
        async def write(self, entries: list[libraft.Entry]) -> None:
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.may_return.wait(), 0.001)
            self.entered.set()
            await futures["awaited"]
            await Coroutines.apply(self, entries)

        async def apply(self, entries: list[libraft.Entry]) -> "list[bytes]":
            futures["background"] = asyncio.create_task(self.may_return.wait())
            with contextlib.suppress(asyncio.CancelledError):
                async with TaskGroup() as tasks:
                    futures["work"] = tasks.create_task(self.write(entries))
            return [b""]

    async def program() -> None:
        async with open_node() as node:
            machine, loop = Parallel(), asyncio.get_running_loop()
            awaited = futures["awaited"] = loop.create_future()
            group = node.start_group(1, machine, initial_members=ALONE)
            await group.wait_ready(TIMEOUT_S)
            pending = group.propose(b"x")
            await machine.entered.wait()
            assert (loop.get_task_factory(), vars(loop).get("run_in_executor")) == (None, None)
            if cancelled == "background":
                # It is about to continue, but must not.
                machine.may_return.set()
            _ = cancel_other_tasks() if cancelled == "all" else futures[cancelled].cancel()
            if not awaited.done():
                awaited.set_result(None)
            with contextlib.nullcontext() if is_applied else fails(libraft.Code.STOPPED):
                await pending
            assert machine.count == is_applied
        assert futures["background"].cancelled() == (cancelled != "work" or not is_applied)

    asyncio.run(program())


@pytest.mark.parametrize("cancels_member", [False, True])
def test_a_callback_may_cancel_a_task_that_its_task_group_awaits(
    open_node: OpenNode, cancels_member: bool
) -> None:
    async def end_slowly() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            for _ in range(10):
                await asyncio.sleep(0)

    async def join(helper: "asyncio.Task[None]") -> None:
        try:
            await asyncio.gather(helper, asyncio.Event().wait())
        finally:
            await helper

    class Impatient(Coroutines):
        async def apply(self, entries: list[libraft.Entry]) -> "list[bytes]":
            helper = asyncio.create_task(end_slowly())
            async with TaskGroup() as tasks:
                member = tasks.create_task(join(helper))
                await asyncio.sleep(0)
                (member if cancels_member else helper).cancel()
            return await super().apply(entries)

    async def program() -> None:
        async with open_node() as node:
            group = node.start_group(1, Impatient(), initial_members=ALONE)
            await group.wait_ready(TIMEOUT_S)
            assert (await group.propose(b"x")).result == b"x"

    asyncio.run(program())


def test_an_error_that_the_shutdown_causes_does_not_fail_the_group(open_node: OpenNode) -> None:
    late: list[asyncio.Task[Any]] = []

    class Failing(Suspended):
        async def apply(self, entries: list[libraft.Entry]) -> "list[bytes]":
            try:
                return await super().apply(entries)
            finally:
                late.append(asyncio.create_task(asyncio.Event().wait()))

    async def program() -> None:
        async with open_node() as node:
            machine = Failing()
            group = node.start_group(1, machine, initial_members=ALONE)
            await group.wait_ready(TIMEOUT_S)
            pending = group.propose(b"raise")
            await machine.entered.wait()
            machine.may_return.set()
            await cancel_other_tasks()
            with fails(libraft.Code.STOPPED):
                await pending
            assert late[0].cancelled()

    asyncio.run(program())


def test_a_callback_can_cancel_its_own_task_as_timeouts_do(
    open_node: OpenNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", math.inf)

    class Impatient(Coroutines):
        async def apply(self, entries: list[libraft.Entry]) -> "list[bytes]":
            task = asyncio.current_task()
            assert task is not None
            asyncio.get_running_loop().call_later(0, task.cancel)
            with pytest.raises(asyncio.CancelledError):
                await asyncio.Event().wait()
            return [b"timed out"]

    async def program() -> None:
        async with open_node() as node:
            group = node.start_group(1, Impatient(), initial_members=ALONE)
            await group.wait_ready(TIMEOUT_S)
            assert (await group.propose(b"x")).result == b"timed out"

    asyncio.run(program())


def test_a_cancelled_callback_that_does_not_finish_stops_the_group_without_a_failure(
    open_node: OpenNode, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", 0.1)

    async def program() -> None:
        node, machine = open_node(), Suspended()
        group = node.start_group(1, machine, initial_members=ALONE)
        await group.wait_ready(TIMEOUT_S)
        pending = group.propose(b"x")
        await machine.entered.wait()
        await cancel_other_tasks()
        with fails(libraft.Code.STOPPED):
            await pending
        await group.stop()
        assert isinstance(group.status().failure, libraft.ClosedError)
        # The entry is not lost.
        again = Coroutines()
        await node.start_group(1, again).wait_ready(TIMEOUT_S)
        assert again.count == 1
        await node.aclose()

    asyncio.run(program())
    assert "group 1 stops on this node: the task of its `apply` was cancelled" in caplog.text


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize("moment", ["during apply", "before apply", "with apply scheduled"])
def test_a_loop_that_ends_stops_the_group_without_a_failure(
    open_node: OpenNode, moment: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", 0.1)
    node, scheduled = open_node(), threading.Event()

    async def program() -> libraft.Group:
        machine = Suspended()
        group = node.start_group(1, machine, initial_members=ALONE)
        await group.wait_ready(TIMEOUT_S)
        if moment == "during apply":
            group.propose(b"x")
            await machine.entered.wait()
        return group

    class Loop(asyncio.SelectorEventLoop):
        def call_soon_threadsafe(self, *arguments: Any, **options: Any) -> Any:  # type: ignore[override]
            super().call_soon_threadsafe(*arguments, **options)
            scheduled.set()

    if moment == "with apply scheduled":
        loop = Loop()
        group = loop.run_until_complete(program())
        group.propose(b"x")
        assert scheduled.wait(TIMEOUT_S)
        loop.close()
    else:
        group = asyncio.run(program())
    with fails(libraft.Code.STOPPED):
        group.propose(b"y").result(TIMEOUT_S)
    assert isinstance(group.status().failure, libraft.ClosedError)
    node.close()


@pytest.mark.parametrize("has_executor", [False, True])
@pytest.mark.parametrize("end", ["cancelled", "timed out", "loop closed"])
@pytest.mark.parametrize("callback", ["apply", "save_snapshot"])
def test_nothing_is_freed_while_the_thread_of_a_callback_uses_it(
    open_node: OpenNode, callback: str, end: str, has_executor: bool
) -> None:
    node, loop = open_node(), asyncio.new_event_loop()
    executor = ThreadPoolExecutor(1) if has_executor else None
    entered, may_return, destroyed = (threading.Event() for _ in range(3))
    task: asyncio.Future[Any] = loop.create_future()
    calls: list[str] = []

    def job() -> None:
        entered.set()
        may_return.wait(TIMEOUT_S)
        calls.append("job")

    async def work(*_: Any) -> None:
        running = loop.run_in_executor(executor, job)
        assert entered.wait(TIMEOUT_S)
        task.set_result(asyncio.current_task())
        await asyncio.wait_for(running, 0 if end == "timed out" else None)

    class Machine(libraft.ConcurrentStateMachine[None]):
        def apply(self, *_: Any, **__: Any) -> None: ...

        prepare_snapshot = save_snapshot = restore_snapshot = apply

        def release_snapshot(self, snapshot: None) -> None:
            calls.append("release")

        def destroy(self) -> None:
            calls.append("destroy")
            if executor:
                executor.shutdown(wait=may_return.is_set())
            destroyed.set()

    async def program() -> None:
        machine = Machine()
        setattr(machine, callback, work)
        group = node.start_group(1, machine, initial_members=ALONE)
        proposed = group.propose(b"x")
        if callback == "save_snapshot":
            await proposed
            group.take_snapshot()
        await task
        with contextlib.suppress(libraft.StateMachineError):
            await group.stop()
        if end != "loop closed":
            await cancel_other_tasks()

    loop.run_until_complete(program())
    loop.close()
    # A start ends the callbacks of closed event loops.
    node.start_group(2, Counter(), initial_members=ALONE).wait_ready(TIMEOUT_S).result()
    may_return.set()
    assert destroyed.wait(TIMEOUT_S)
    assert calls == (["job", "destroy"] if callback == "apply" else ["job", "release", "destroy"])


def test_the_tasks_of_an_interrupted_callback_clean_up_before_destroy(
    open_node: OpenNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", TIMEOUT_S)
    calls: list[str] = []
    entered = asyncio.Event()

    async def transaction() -> None:
        try:
            entered.set()
            await asyncio.Event().wait()
        finally:
            for _ in range(10):
                await asyncio.sleep(0)
            await asyncio.to_thread(calls.append, "rollback")

    class Machine(Counter):
        async def apply(self, entries: list[libraft.Entry]) -> None:  # type: ignore[override]
            await asyncio.gather(transaction(), asyncio.Event().wait())

        def destroy(self) -> None:
            calls.append("destroy")

    async def program() -> None:
        async with open_node() as node:
            node.start_group(1, Machine(), initial_members=ALONE).propose(b"x")
            await entered.wait()

    asyncio.run(program())
    assert calls == ["rollback", "destroy"]


@pytest.mark.parametrize(
    ("is_stuck", "is_shielded"), [(False, False), (True, False), (False, True)]
)
def test_a_callback_fails_only_when_the_rest_of_its_gather_has_ended(
    open_node: OpenNode, monkeypatch: pytest.MonkeyPatch, is_stuck: bool, is_shielded: bool
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", 0 if is_stuck else TIMEOUT_S)
    cancelled_at_end: list[bool | None] = []

    async def write() -> None:
        for _ in itertools.count() if is_stuck else range(10):
            await asyncio.sleep(0)

    async def fail() -> None:
        raise ValueError("planned")

    class Machine(Counter):
        async def apply(self, entries: list[libraft.Entry]) -> None:  # type: ignore[override]
            own, other = asyncio.current_task(), asyncio.create_task(write())
            assert own
            own.add_done_callback(
                lambda _: cancelled_at_end.append(other.cancelled() if other.done() else None)
            )
            await asyncio.gather(asyncio.shield(other) if is_shielded else other, fail())

    async def program() -> None:
        async with open_node() as node:
            await node.start_group(1, Machine(), initial_members=ALONE).propose(b"x")

    with fails(libraft.Code.APPLY_FAILED, match="planned"):
        asyncio.run(program())
    assert cancelled_at_end == [is_stuck]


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


@pytest.mark.parametrize(
    ("returned", "expected"),
    [(None, b""), ([None], b""), ((b"tuple",), b"tuple"), ([bytearray(b"array")], b"array")],
)
def test_results_may_be_missing_or_bytes_like(
    group: libraft.Group, counter: Counter, returned: Any, expected: bytes
) -> None:
    counter.apply = results_of(returned)  # type: ignore[assignment, method-assign]
    assert group.propose(b"x").result().result == expected


def test_an_awaitable_from_a_plain_callback_needs_a_loop_as_well(
    group: libraft.Group, counter: Counter
) -> None:
    async def later() -> None:
        pass

    def apply(entries: list[libraft.Entry]) -> "Awaitable[None]":
        return later()

    counter.apply = apply  # type: ignore[assignment, method-assign]
    with fails(libraft.Code.APPLY_FAILED, match="there is no event loop to await it on"):
        group.propose(b"x").result()


def test_a_failed_save_fails_the_snapshot_only(group: libraft.Group, counter: Counter) -> None:
    def save(writer: libraft.SnapshotWriter) -> None:
        writer.write(b"half of it")
        raise OSError("the save does not go well")

    counter.save_snapshot = save  # type: ignore[method-assign]
    with fails(libraft.Code.SAVE_FAILED, match="the save does not go well"):
        group.take_snapshot().result()
    group.propose(b"x").result()
    del counter.save_snapshot
    group.take_snapshot().result()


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
    with fails(libraft.Code.RESTORE_FAILED, match="store it in the machine"):
        group.wait_ready(TIMEOUT_S).result()


def test_a_failed_restore_stops_the_group(open_node: OpenNode) -> None:
    with open_node() as node:
        group = start(node, Counter())
        group.propose(b"x").result()
        group.take_snapshot().result()

    class Forgetful(Counter):
        def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
            raise RuntimeError("it is gone")

    group = open_node().start_group(1, Forgetful())
    with fails(libraft.Code.RESTORE_FAILED, match="it is gone"):
        group.wait_ready(TIMEOUT_S).result()


@pytest.mark.parametrize("how", [KeyboardInterrupt, SystemExit, StopIteration])
def test_exceptions_of_every_kind_end_in_the_error(
    group: libraft.Group, counter: Counter, how: type[BaseException]
) -> None:
    def leave() -> None:
        raise how("out of here")

    counter.before_apply = leave
    with fails(libraft.Code.APPLY_FAILED, match=how.__name__):
        group.propose(b"x").result()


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


def test_a_machine_is_destroyed_when_its_group_cannot_start(
    open_node: OpenNode, group: libraft.Group
) -> None:
    machine = Counter()
    node = open_node(2)
    node.close()
    with fails(libraft.Code.CLOSED):
        node.start_group(1, machine, initial_members={2: "127.0.0.1:0"})
    assert machine.destroyed == 1


@pytest.mark.parametrize(
    ("machine", "name"),
    [(None, "NoneType"), (5, "int"), (object(), "object"), (Counter, "the class Counter itself")],
)
def test_what_is_no_state_machine_is_refused(open_node: OpenNode, machine: Any, name: str) -> None:
    complaint = f"must be an object of a subclass .*, not {name}$"
    with pytest.raises(libraft.ArgumentTypeError, match=complaint):
        open_node().start_group(1, machine, initial_members=ALONE)


def test_the_version_in_force_and_what_a_member_says(open_node: OpenNode) -> None:
    versions: list[int] = []

    class Versioned(Counter):
        def apply(self, entries: list[libraft.Entry]) -> "list[bytes]":
            versions.extend(entry.machine_version for entry in entries)
            return [b""] * len(entries)

    with open_node() as node:
        group = start(node, Versioned(), machine_version=3, member_text="http://here")
        assert group.status().machine_version == 3
        while not group.members()[0].text:
            group.propose(b"before").result()
        group.propose(b"after").result()
        (member,) = group.members()
        assert (member.text, member.machine_version) == ("http://here", 3)
    assert set(versions) == {3}
