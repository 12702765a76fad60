"""libraft.testing: the test cluster, its fixture, and entries for unit tests."""

import asyncio
from pathlib import Path
from typing import NamedTuple

import libraft
import pytest
from conftest import Counter, fails
from libraft import Code
from libraft.testing import AsyncCluster, Cluster, ClusterNode, entries
from libraft.testing.fixtures import ClusterFactory


class Program(NamedTuple):
    group: libraft.Group
    counter: Counter


def start(node: ClusterNode) -> Program:
    counter = Counter()
    return Program(node.start_group(1, counter, proposal_timeout_ms=60_000), counter)


def test_a_unit_test_calls_apply_with_entries_that_it_has_constructed(counter: Counter) -> None:
    made = entries(b"a", b"b", first_index=7, term=2, machine_version=3)
    fields = [(one.index, one.term, one.data, one.machine_version) for one in made]
    assert fields == [(7, 2, b"a", 3), (8, 2, b"b", 3)]
    assert len(counter.apply([*made, libraft.Entry(bytearray(b"c"))])) == counter.count == 3
    with fails(Code.INVALID_ARGUMENT, "encode the text first"):
        libraft.Entry("text")  # type: ignore[arg-type]


def test_the_programs_files_survive_a_restart_but_not_the_emptying_of_the_node(
    libraft_cluster: ClusterFactory,
) -> None:
    stops = []

    def count_starts(node: ClusterNode) -> str:
        with open(node.directory / "starts", "a") as file:
            file.write("+")
        node.on_stop(lambda: stops.append("older"))
        # A closed node would refuse to start a group.
        node.on_stop(lambda: stops.append(str(node.node.start_group(9, Counter()).group_id)))
        return (node.directory / "starts").read_text()

    cluster = libraft_cluster(count_starts, size=1)
    cluster.restart(1)
    assert (cluster[1], stops) == ("++", ["9", "older"])
    cluster.empty(1)
    cluster.start(1)
    assert cluster[1] == "+"


def test_every_cleanup_has_a_quorum_when_the_cluster_closes(tmp_path: Path) -> None:
    counts: list[int] = []

    def start(node: ClusterNode) -> None:
        store = node.start_store()
        node.on_stop(lambda: counts.append(store.increment("stops")))

    Cluster(start, directory=tmp_path).close()
    assert counts == [1, 2, 3]


def test_if_the_start_function_raises_the_cluster_raises_that_and_closes(tmp_path: Path) -> None:
    counters = []

    def start_badly(node: ClusterNode) -> None:
        counters.append(start(node).counter)
        if node.node_id == 2:
            raise LookupError("not today")

    with pytest.raises(LookupError, match="not today"):
        Cluster(start_badly, directory=tmp_path)
    assert [counter.destroyed for counter in counters] == [1, 1]
    assert list(tmp_path.iterdir()) == []


def test_state_machines_with_coroutines_run_on_the_event_loop_of_the_test(tmp_path: Path) -> None:
    loops = set()

    class Awaiting(Counter):
        async def apply(self, entries: list[libraft.Entry]) -> list[bytes]:  # type: ignore[override]
            loops.add(asyncio.get_running_loop())
            return super().apply(entries)

    async def start_awaiting(node: ClusterNode) -> Program:
        counter = Awaiting()
        return Program(node.start_group(1, counter, proposal_timeout_ms=60_000), counter)

    async def main() -> None:
        async with AsyncCluster(start_awaiting, directory=tmp_path) as cluster:
            leader = await cluster.leader()
            await cluster[leader].group.propose(b"kept")
            await cluster.empty(leader)
            await cluster.start(leader)
            await cluster.restart(leader)
            assert cluster[leader].counter.count == 1
        assert loops == {asyncio.get_running_loop()}

    asyncio.run(main())
