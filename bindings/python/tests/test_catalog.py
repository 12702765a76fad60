"""Groups that a catalog creates, moves and deletes."""

import asyncio
import contextlib
import gc
import subprocess
import sys
import threading
import weakref
from pathlib import Path
from typing import Any

import libraft
import pytest
from abandoning import ABANDONING, fail_beside_work
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails, wait_for
from libraft import CatalogGroup, Code
from libraft.testing.fixtures import ClusterFactory

PATIENT: dict[str, Any] = {"proposal_timeout_ms": 60_000}
ROOM = 7


class Rooms(libraft.GroupFactory):
    def __init__(self) -> None:
        self.machines: dict[int, Counter] = {}
        # Each deleted group, and how often its state machine had been destroyed by then.
        self.deleted: list[tuple[CatalogGroup, int]] = []
        self.failing = ""

    def start(self, group: CatalogGroup) -> Any:
        if self.failing == "start":
            raise OSError("the volume is missing")
        machine = self.machines[group.group_id] = Counter()
        return machine, {"no_such_option": 1} if self.failing == "options" else PATIENT

    def delete(self, group: CatalogGroup) -> None:
        if self.failing == "delete":
            raise OSError("the volume is read-only")
        self.deleted.append((group, self.machines.pop(group.group_id, Counter()).destroyed))


def start_alone(node: libraft.Node, factory: libraft.GroupFactory) -> libraft.Catalog:
    return node.start_catalog(1, factory, initial_members=ALONE, **PATIENT)


def room_on(node: libraft.Node) -> libraft.Group:
    wait_for(lambda: node.group(ROOM))
    room = node.group(ROOM)
    assert room is not None
    return room


def problems(node: libraft.Node) -> str:
    return "\n".join(node.health().problems)


def test_a_group_is_created_while_a_node_is_down_and_then_moved_and_deleted(
    open_node: OpenNode,
) -> None:
    nodes = {node_id: open_node(node_id) for node_id in (1, 2, 3)}
    voters = {node_id: node.status().address for node_id, node in nodes.items()}
    rooms = {node_id: Rooms() for node_id in nodes}

    def start(node_id: int) -> libraft.Catalog:
        return nodes[node_id].start_catalog(1, rooms[node_id], initial_members=voters, **PATIENT)

    catalogs = {node_id: start(node_id) for node_id in nodes}
    for catalog in catalogs.values():
        catalog.wait_ready(TIMEOUT_S).result()
    nodes[3].drain(TIMEOUT_S).result()
    assert (nodes[3].status().drained, nodes[3].status().led_groups) == (True, 0)
    nodes[3].undrain()
    wait_for(lambda: not nodes[3].status().drained)
    nodes[3].close()

    created = catalogs[1].create_group(ROOM, [3, 1, 2], data=b"lobby").result()
    assert (created.group_id, created.members, created.data) == (ROOM, [1, 2, 3], b"lobby")
    assert nodes[1].groups() == [catalogs[1].group, nodes[1].group(ROOM)]
    room_on(nodes[1]).propose(b"x").result()
    nodes[3] = open_node(3, listen_address=voters[3])
    catalogs[3] = start(3)
    room_on(nodes[3]).read_index().result()
    assert rooms[3].machines[ROOM].count == 1

    assert catalogs[2].set_members(ROOM, {1, 3}).result().members == [1, 3]
    moved = catalogs[2].move_replica(ROOM, 1, 2).result()
    assert (moved.members, moved.leaving, moved.settled) == ([2, 3], [], True)
    assert catalogs[3].list_groups().result() == [moved]
    room_on(nodes[2]).read_index().result()
    assert rooms[2].machines[ROOM].count == 1
    wait_for(lambda: rooms[1].deleted)
    assert nodes[1].group(ROOM) is None

    room = room_on(nodes[3])
    events = room.events()
    catalogs[3].delete_group(ROOM).result()
    [(deleted, destroyed)] = rooms[3].deleted
    assert (deleted.generation, deleted.data, destroyed) == (created.generation, b"lobby", 1)
    list(events)  # They end with the group.
    with fails(Code.STOPPED):
        room.propose(b"x").result()
    with fails(Code.GROUP_NOT_FOUND):
        catalogs[1].delete_group(ROOM).result()


def test_a_deleted_group_is_released_and_its_id_starts_empty(open_node: OpenNode) -> None:
    node, rooms = open_node(), Rooms()
    catalog = start_alone(node, rooms)
    earlier = None
    for _ in range(2):
        catalog.create_group(ROOM, [1]).result()
        assert room_on(node) != earlier
        earlier = room_on(node)
        earlier.propose(b"x").result()
        assert rooms.machines[ROOM].count == 1
        machine = weakref.ref(rooms.machines[ROOM])
        catalog.delete_group(ROOM).result()
        gc.collect()
        assert machine() is None


@pytest.mark.parametrize(
    ("failing", "problem"),
    [("start", "the volume is missing"), ("options", "no_such_option"), ("delete", "read-only")],
)
def test_a_callback_that_fails_is_reported_by_the_health_and_repeated(
    open_node: OpenNode, failing: str, problem: str
) -> None:
    node, rooms = open_node(), Rooms()
    rooms.failing = failing
    catalog = start_alone(node, rooms)
    call: libraft.Future[Any] = catalog.create_group(ROOM, [1])
    if failing == "delete":
        call.result()
        call = catalog.delete_group(ROOM)
    wait_for(lambda: problem in problems(node))
    assert not call.done()
    rooms.failing = ""
    call.result()
    wait_for(node.health)


def test_close_raises_the_failure_of_a_group_that_the_program_never_looked_up(
    open_node: OpenNode,
) -> None:
    class Unreadable(libraft.OnDiskStateMachine[None]):
        def open(self) -> int:
            raise OSError("the database is damaged")

        apply = sync = prepare_snapshot = save_snapshot = restore_snapshot = open  # type: ignore[assignment]

    class Damaged(Rooms):
        def start(self, group: CatalogGroup) -> Any:
            return Unreadable()

    node = open_node()
    start_alone(node, Damaged()).create_group(ROOM, [1])
    wait_for(lambda: "the database is damaged" in problems(node))
    with fails(Code.OPEN_FAILED, "the database is damaged"):
        node.close()


def test_close_waits_for_a_callback_and_destroys_what_it_returns(open_node: OpenNode) -> None:
    entered, may_return = threading.Event(), threading.Event()

    class Slow(Rooms):
        def start(self, group: CatalogGroup) -> Any:
            entered.set()
            may_return.wait(TIMEOUT_S)
            return super().start(group)

    node, rooms = open_node(), Slow()
    created = start_alone(node, rooms).create_group(ROOM, [1])
    assert entered.wait(TIMEOUT_S)
    closed = node.aclose()
    assert created.exception(TIMEOUT_S) is not None
    assert not closed.done()
    may_return.set()
    closed.result(TIMEOUT_S)
    assert rooms.machines[ROOM].destroyed == 1


def test_coroutines_run_on_the_event_loop_and_close_waits_for_delete(open_node: OpenNode) -> None:
    async def main() -> None:
        deleting, may_delete = asyncio.Event(), asyncio.Event()
        applying, may_apply = asyncio.Event(), asyncio.Event()
        starting, cancelled = asyncio.Event(), asyncio.Event()

        class Suspended(Counter):
            async def apply(self, entries: list[libraft.Entry]) -> Any:  # type: ignore[override]
                applying.set()
                await may_apply.wait()

        machine = Suspended()

        class Asynchronous(libraft.GroupFactory):
            async def start(self, group: CatalogGroup) -> Counter:
                if group.group_id != ROOM:
                    starting.set()
                    try:
                        await asyncio.Event().wait()
                    finally:
                        cancelled.set()
                return machine

            async def delete(self, group: CatalogGroup) -> None:
                deleting.set()
                await may_delete.wait()
                deleting.clear()

        node = open_node()
        catalog = start_alone(node, Asynchronous())
        with fails(Code.WOULD_DEADLOCK):
            catalog.create_group(8, [1, 2, 3]).result()
        await catalog.create_group(ROOM, [1])
        room_on(node).propose(b"x")
        await applying.wait()
        catalog.delete_group(ROOM)
        await asyncio.to_thread(wait_for, lambda: "still runs" in problems(node))
        assert not deleting.is_set()
        may_apply.set()
        await deleting.wait()
        assert machine.destroyed == 1
        catalog.create_group(9, [1])
        await starting.wait()
        closed = node.aclose()
        with fails(Code.WOULD_DEADLOCK):
            closed.result(TIMEOUT_S)
        await cancelled.wait()
        # Two of the periods in which a callback's thread looks whether to cancel it.
        assert not (await asyncio.wait([asyncio.ensure_future(closed)], timeout=0.2))[0]
        may_delete.set()
        await closed
        assert not deleting.is_set()

    asyncio.run(asyncio.wait_for(main(), TIMEOUT_S))


def test_a_node_has_the_groups_of_the_program_and_of_its_stores(open_node: OpenNode) -> None:
    node = open_node()
    store = node.start_store(3, initial_members=ALONE)
    group = node.start_group(2, Counter(), initial_members=ALONE)
    assert node.groups() == [group, store.group]
    group.wait_ready(TIMEOUT_S).result()
    group.stop().result()
    assert node.group(2) is None
    node.forget_group(2).result()
    with fails(Code.GROUP_NOT_FOUND):
        node.forget_group(2).result()


def test_wrong_arguments_are_explained(open_node: OpenNode) -> None:
    node = open_node()
    with fails(Code.INVALID_ARGUMENT, "GroupFactory, not the class Rooms itself"):
        node.start_catalog(1, Rooms)  # type: ignore[arg-type]
    catalog = start_alone(node, Rooms())
    with fails(Code.GROUP_EXISTS):
        node.start_catalog(2, Rooms())
    with fails(Code.INVALID_ARGUMENT, "a list of node ids, not int"):
        catalog.create_group(ROOM, 1)  # type: ignore[arg-type]
    with fails(Code.UNKNOWN_MEMBER):
        catalog.create_group(ROOM, [1, 9]).result()


def test_the_test_cluster_waits_for_the_groups_of_a_catalog(
    libraft_cluster: ClusterFactory,
) -> None:
    cluster = libraft_cluster(lambda node: node.start_catalog(1, Rooms(), **PATIENT))
    cluster[1].create_group(ROOM, [1, 2, 3]).result()
    for node_id in (2, 3):
        cluster.empty(node_id)
        cluster.start(node_id)
    room_on(cluster.node(cluster.leader(ROOM)).node).propose(b"entry").result()


@pytest.mark.parametrize("is_deleted", [False, True])
def test_a_machine_that_outlives_its_group_is_destroyed_before_its_files_are_used_again(
    open_node: OpenNode, is_deleted: bool
) -> None:
    async def main() -> None:
        applying, may_apply = asyncio.Event(), asyncio.Event()
        holders: set[object] = set()
        seen: list[int] = []

        class Ledger(libraft.OnDiskStateMachine[None]):
            def open(self) -> int:
                seen.append(len(holders))
                holders.add(self)
                return 0

            async def apply(self, entries: list[libraft.Entry]) -> None:
                applying.set()
                await may_apply.wait()

            def destroy(self) -> None:
                # A round trip through the node, which gives an early `open` its chance.
                if self in holders and len(seen) == 1:
                    done = threading.Thread(target=lambda: catalog.list_groups().result())
                    done.start()
                    done.join()
                holders.discard(self)

            def sync(self, *_: Any, **__: Any) -> None: ...

            prepare_snapshot = save_snapshot = restore_snapshot = sync

        class Ledgers(libraft.GroupFactory):
            def start(self, group: CatalogGroup) -> Ledger:
                return Ledger()

            def delete(self, group: CatalogGroup) -> None:
                seen.append(len(holders))

        node = open_node()
        catalog = start_alone(node, Ledgers())
        assert len({await catalog.create_group(ROOM, [1])}) == 1
        room_on(node).propose(b"x")
        await applying.wait()
        await room_on(node).stop()
        await catalog.group.stop()
        catalog = start_alone(node, Ledgers())
        await catalog.wait_ready()
        if is_deleted:
            catalog.delete_group(ROOM)
            await asyncio.to_thread(wait_for, lambda: seen[1:] or "has stopped" in problems(node))
        else:
            await asyncio.to_thread(wait_for, lambda: room_on(node).status().term)
        may_apply.set()
        await asyncio.to_thread(wait_for, lambda: seen[1:])
        await node.aclose()
        assert seen == [0, 0]

    asyncio.run(asyncio.wait_for(main(), TIMEOUT_S))


@pytest.mark.parametrize("times_out", [False, True])
@pytest.mark.parametrize("callback", ["apply", "delete"])
def test_nothing_uses_the_files_that_the_thread_of_a_cancelled_callback_may_change(
    open_node: OpenNode,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    callback: str,
    times_out: bool,
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", 0)
    calls: list[str] = []
    tasks: list[Any] = []
    may_write = threading.Event()

    async def write(name: str) -> None:
        calls.append(name)
        tasks.append(asyncio.current_task())
        writing = asyncio.to_thread(may_write.wait, TIMEOUT_S)
        await asyncio.wait_for(writing, 0.01 if times_out else None)

    class Ledger(libraft.OnDiskStateMachine[None]):
        def open(self) -> int:
            calls.append("open")
            return 0

        async def apply(self, entries: list[libraft.Entry]) -> None:
            await write("apply")

        def sync(self, *_: Any, **__: Any) -> None: ...

        prepare_snapshot = save_snapshot = restore_snapshot = sync

    class Ledgers(libraft.GroupFactory):
        def start(self, group: CatalogGroup) -> Ledger:
            return Ledger()

        async def delete(self, group: CatalogGroup) -> None:
            await write("delete")

    async def main() -> None:
        node = open_node()
        catalog = start_alone(node, Ledgers())
        await catalog.create_group(ROOM, [1])
        _ = room_on(node).propose(b"x") if callback == "apply" else catalog.delete_group(ROOM)
        await asyncio.to_thread(wait_for, lambda: tasks)
        if not times_out:
            tasks[0].cancel()
        await asyncio.wait(tasks)
        with contextlib.suppress(libraft.StateMachineError):
            await node.aclose()
        options = {"cluster": "tests", "node_id": 1, "directory": str(tmp_path / "node-1")}
        command = [sys.executable, "-c", f"import libraft; libraft.Node.open(**{options})"]
        other = await asyncio.to_thread(subprocess.run, command, capture_output=True, check=False)
        async with open_node() as node:
            start_alone(node, Ledgers())
            await asyncio.to_thread(wait_for, lambda: calls[2:] or "restart the" in problems(node))
            may_write.set()
        assert calls == ["open", callback]
        assert b"end that process" in other.stderr
        assert callback == "delete" or "only after a restart of the process" in caplog.text

    asyncio.run(main())


@pytest.mark.parametrize("times_out", [False, True])
def test_close_and_the_next_start_wait_for_the_thread_of_a_start(
    open_node: OpenNode, caplog: pytest.LogCaptureFixture, times_out: bool
) -> None:
    calls: list[str] = []
    entered = threading.Event()

    def provision() -> None:
        entered.set()
        wait_for(lambda: calls[1:] or "has left behind" in caplog.text)
        calls.append("provisioned")

    class Slow(libraft.GroupFactory):
        async def start(self, group: CatalogGroup) -> Counter:
            calls.append("start")
            if not entered.is_set():
                job = asyncio.get_running_loop().run_in_executor(None, provision)
                assert entered.wait(TIMEOUT_S)
                await asyncio.wait_for(job, 0 if times_out else None)
            return Counter()

        def delete(self, group: CatalogGroup) -> None: ...

    async def main() -> None:
        async with open_node() as node:
            start_alone(node, Slow()).create_group(ROOM, [1])
            await asyncio.to_thread(wait_for, lambda: calls.count("start") > times_out)
        calls.append("closed")

    asyncio.run(main())
    assert calls[:2] == ["start", "provisioned"]


@pytest.mark.parametrize("form", ["awaited", *ABANDONING])
def test_a_failed_delete_is_repeated_and_fences_its_id_if_it_has_abandoned_work(
    open_node: OpenNode, monkeypatch: pytest.MonkeyPatch, form: str
) -> None:
    monkeypatch.setattr("libraft._tasks.GRACE_S", 0.1)
    forms = [form]

    class ApiError(Exception):
        @property
        def exceptions(self) -> None:
            raise KeyError("this is no exception group")

    async def fail() -> None:
        raise ApiError

    class Remote(Rooms):
        async def delete(self, group: CatalogGroup) -> None:  # type: ignore[override]
            if forms:
                await fail_beside_work(forms.pop(), fail)
            super().delete(group)

    async def main() -> None:
        async with open_node() as node:
            catalog = start_alone(node, rooms := Remote())
            await catalog.create_group(ROOM, [1])
            await catalog.delete_group(ROOM)
            assert len(rooms.deleted) == 1
            catalog.create_group(ROOM, [1])
            await asyncio.to_thread(
                wait_for, lambda: rooms.machines or "left work behind" in problems(node)
            )
            assert bool(rooms.machines) == (form == "awaited")

    asyncio.run(main())


def test_a_catalog_restarts_while_a_callback_of_the_previous_one_runs(open_node: OpenNode) -> None:
    starting, may_return = threading.Event(), threading.Event()

    class Slow(Rooms):
        def start(self, group: CatalogGroup) -> Any:
            if group.group_id == ROOM:
                starting.set()
                may_return.wait(2 * TIMEOUT_S)
            return Counter()

    node, rooms = open_node(), Rooms()
    catalog = start_alone(node, Slow())
    catalog.create_group(8, [1]).result()
    catalog.create_group(ROOM, [1])
    assert starting.wait(TIMEOUT_S)
    catalog.group.stop().result()
    try:
        start_alone(node, rooms).delete_group(8)
        wait_for(lambda: node.group(8) is None)
        wait_for(lambda: "previous catalog" in problems(node))
        assert not rooms.machines
    finally:
        may_return.set()
    room_on(node).propose(b"x").result()
    assert rooms.machines[ROOM].count == 1


def test_a_destroy_that_is_a_coroutine_is_refused(open_node: OpenNode) -> None:
    class Lazy(Counter):
        async def destroy(self) -> None: ...  # type: ignore[override]

    with fails(Code.INVALID_ARGUMENT):
        open_node().start_group(ROOM, Lazy(), initial_members=ALONE)


def test_a_stop_releases_a_snapshot_that_waits_behind_other_backups(
    open_node: OpenNode, tmp_path: Path
) -> None:
    preparing, may_prepare, may_save = (threading.Event() for _ in range(3))
    events: list[str] = []

    class Slow(libraft.OnDiskStateMachine[None]):
        def apply(self, *_: Any, **__: Any) -> None: ...

        restore_snapshot = sync = apply

        def open(self) -> int:
            return 0

        def prepare_snapshot(self) -> None:
            if not preparing.is_set():
                preparing.set()
                may_prepare.wait(TIMEOUT_S)

        def save_snapshot(self, prepared: None, writer: libraft.SnapshotWriter) -> None:
            events.append("save")
            may_save.wait(TIMEOUT_S)

        def destroy(self) -> None:
            events.append("destroy")

    node = open_node()
    groups = [node.start_group(group_id, Slow(), initial_members=ALONE) for group_id in (1, 2, 3)]
    try:
        # The later two occupy both threads for backups.
        for group in groups:
            group.propose(b"x").result()
            group.backup(libraft.DirectoryStorage(tmp_path / f"archive-{group.group_id}"))
            assert preparing.wait(TIMEOUT_S)
        wait_for(lambda: len(events) == 2)
        may_prepare.set()
        groups[0].propose(b"x").result()
        groups[0].stop().result()
        assert events == ["save", "save", "destroy"]
    finally:
        may_save.set()
