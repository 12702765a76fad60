"""Opening and closing nodes."""

import asyncio
import gc
import time
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails, wait_for


def wait_until_free(open_node: OpenNode) -> libraft.Node:
    """Opens node 1 as soon as its data directory is free."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        try:
            return open_node()
        except libraft.OperationalError as error:
            assert error.code == libraft.Code.DIRECTORY_IN_USE
            assert time.monotonic() < deadline
            time.sleep(0.01)


def failed(open_node: OpenNode, node_id: int) -> tuple[libraft.Node, libraft.Group]:
    """Returns a node with a failed group. No call has reported the failure yet."""
    node = open_node(node_id)
    group = node.start_group(1, Counter(), initial_members={node_id: "127.0.0.1:0"})
    group.wait_ready(TIMEOUT_S).result()
    events = group.events()
    # Ignore the future, so that no call reports the failure.
    group.propose(b"raise")
    for event in events:
        if event.kind == libraft.EventKind.FAILED:
            break
    return node, group


async def awaited(future: libraft.Future[Any]) -> None:
    await future


@pytest.mark.parametrize(
    "ask",
    [
        lambda group: group.wait_ready().result(),
        lambda group: group.propose(b"refused at once"),
        lambda group: group.propose_batch([b"refused at once"]),
        lambda group: asyncio.run(awaited(group.wait_ready())),
    ],
)
def test_close_does_not_raise_again_what_a_call_has_raised(
    open_node: OpenNode, ask: Callable[[libraft.Group], object]
) -> None:
    node, group = failed(open_node, 1)
    with fails(libraft.Code.APPLY_FAILED):
        ask(group)
    node.close()


def test_close_raises_what_was_waited_for_and_never_inspected(open_node: OpenNode) -> None:
    node = open_node()
    group = node.start_group(1, Counter(), initial_members=ALONE)
    group.wait_ready(TIMEOUT_S).result()
    wait_for(group.propose(b"raise").done)
    with fails(libraft.Code.APPLY_FAILED):
        node.close()


def test_with_closes_also_after_an_exception(open_node: OpenNode) -> None:
    with pytest.raises(ZeroDivisionError), open_node() as node:
        1 / 0  # noqa: B018
    assert node.status().groups == 0
    open_node().close()

    async def program() -> None:
        with pytest.raises(ZeroDivisionError):
            async with open_node():
                1 / 0  # noqa: B018
        async with open_node() as opened:
            assert opened.status().boot_counter == 4

    asyncio.run(program())


def test_a_forgotten_node_closes_when_it_is_collected(tmp_path: Path, open_node: OpenNode) -> None:
    node = libraft.Node.open(cluster="tests", node_id=1, directory=tmp_path / "node-1")
    group = node.start_group(1, Counter(), initial_members=ALONE)
    known = weakref.ref(node)
    del node
    gc.collect()
    assert known() is None
    # The group keeps its node open.
    group.wait_ready(TIMEOUT_S).result()
    group.propose(b"x").result()
    del group
    gc.collect()
    wait_until_free(open_node).close()


def test_calling_the_class_says_how_a_node_is_opened() -> None:
    node_class: Any = libraft.Node
    with pytest.raises(TypeError, match=r"Node\.open\("):
        node_class("cluster", node_id=1)


def test_a_node_that_waits_to_be_added_is_not_ready_and_its_errors_name_the_problem(
    open_node: OpenNode,
) -> None:
    node = open_node()
    group = node.start_group(7, Counter())
    kind = libraft.ProblemKind.NOT_ADDED
    wait_for(lambda: [problem.kind for problem in node.health().problems] == [kind])
    (problem,) = node.health().problems
    assert (problem.severity, problem.group_id) == (libraft.Severity.UNREADY, 7)
    assert problem.since_seconds > 0
    assert not node.ready()
    with pytest.raises(libraft.Error) as caught:
        group.read_index(timeout=0.1).result()
    assert caught.value.problem is not None
    assert caught.value.problem.kind == kind


def test_a_node_whose_groups_serve_is_ready(open_node: OpenNode) -> None:
    node = open_node()
    node.start_group(1, Counter(), initial_members=ALONE)
    wait_for(node.ready)
