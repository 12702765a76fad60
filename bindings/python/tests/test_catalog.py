"""Groups that a catalog creates, moves and deletes."""

import asyncio
from typing import Any

import libraft
import pytest
from conftest import ALONE, Counter, OpenNode, fails, wait_for
from libraft import CatalogGroup, Code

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
    return "\n".join(problem.message for problem in node.health().problems)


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
    call: libraft.Future[Any] = catalog.create_group(ROOM, voters=1)
    if failing == "delete":
        call.result()
        call = catalog.delete_group(ROOM)
    wait_for(lambda: problem in problems(node))
    assert not call.done()
    rooms.failing = ""
    call.result()
    wait_for(node.health)


def test_a_destroy_that_is_a_coroutine_is_refused(open_node: OpenNode) -> None:
    class Lazy(Counter):
        async def destroy(self) -> None: ...  # type: ignore[override]

    with fails(Code.INVALID_ARGUMENT):
        open_node().start_group(ROOM, Lazy(), initial_members=ALONE)


def test_the_callbacks_of_a_factory_may_be_coroutines(open_node: OpenNode) -> None:
    loops = []

    class Awaited(libraft.GroupFactory):
        async def start(self, group: CatalogGroup) -> Counter:
            loops.append(asyncio.get_running_loop())
            return Counter()

        async def delete(self, group: CatalogGroup) -> None:
            loops.append(asyncio.get_running_loop())

    async def program() -> None:
        async with open_node() as node:
            catalog = start_alone(node, Awaited())
            await catalog.wait_ready()
            creating = catalog.create_group(ROOM, {1})
            with fails(Code.WOULD_DEADLOCK):
                creating.result()
            assert (await creating).members == [1]
            await room_on(node).propose(b"x")
            await catalog.delete_group(ROOM)
        assert loops == [asyncio.get_running_loop()] * 2

    asyncio.run(program())
