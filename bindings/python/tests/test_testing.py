"""libraft.testing: the test cluster, its fixture, and entries for unit tests."""

import asyncio
import errno
import socket
from pathlib import Path
from typing import NamedTuple

import libraft
import pytest
from conftest import Counter, fails, wait_for
from libraft import Code, MemberRole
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


def test_a_store_keeps_its_keys_when_the_leader_is_emptied(libraft_cluster: ClusterFactory) -> None:
    cluster = libraft_cluster(lambda node: node.start_store(proposal_timeout_ms=60_000))
    leader = cluster.leader()
    before = cluster[leader]
    before.put("a", "1")
    cluster.empty(leader)
    with fails(Code.CLOSED):
        before.get("a")
    cluster.start(leader)
    assert cluster[leader].increment("a", idempotency_key="once") == 2


def test_another_node_leads_when_the_leader_is_stopped_which_catches_up_at_its_start(
    libraft_cluster: ClusterFactory,
) -> None:
    cluster = libraft_cluster(start)
    first = cluster.leader()
    cluster[first].group.propose(b"before").result()
    cluster.stop(first)
    second = cluster.leader()
    assert second != first and cluster.running == sorted({1, 2, 3} - {first})
    cluster[second].group.propose(b"after").result()
    cluster.start(first)
    assert cluster[first].counter.count == 2


def test_each_node_in_turn_can_be_emptied_and_votes_again_when_its_start_returns(
    libraft_cluster: ClusterFactory,
) -> None:
    cluster = libraft_cluster(start)
    cluster[1].group.propose(b"kept").result()
    for node_id in cluster.node_ids:
        before = cluster.node(node_id).node.status().incarnation
        cluster.empty(node_id)
        cluster.start(node_id)
        incarnation = cluster.node(node_id).node.status().incarnation
        members = cluster[node_id].group.members()
        own = [(one.incarnation, one.role) for one in members if one.node_id == node_id]
        assert incarnation != before and own == [(incarnation, MemberRole.VOTER)]
        assert cluster[node_id].counter.count == 1


def test_all_nodes_can_be_stopped_and_started_one_by_one(libraft_cluster: ClusterFactory) -> None:
    cluster = libraft_cluster(start)
    cluster[2].group.propose(b"kept").result()
    cluster.stop(*cluster.node_ids)
    for node_id in cluster.node_ids:
        cluster.start(node_id)
    assert cluster[1].counter.count == 1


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


def test_the_port_of_a_stopped_node_stays_reserved_and_close_leaves_no_file(tmp_path: Path) -> None:
    with Cluster(lambda node: node.initial_members[1], size=1, directory=tmp_path) as cluster:
        host, port = cluster[1].split(":")
        cluster.stop(1)
        with socket.socket() as other, pytest.raises(OSError) as caught:
            other.bind((host, int(port)))
        assert caught.value.errno == errno.EADDRINUSE
    cluster.close()
    assert list(tmp_path.iterdir()) == []


def test_the_leader_of_a_registered_group_is_found_among_several_groups(
    libraft_cluster: ClusterFactory,
) -> None:
    def start_two(node: ClusterNode) -> None:
        start(node)
        if node.node_id == 2:
            alone = {2: node.initial_members[2]}
            node.register(node.node.start_group(7, Counter(), initial_members=alone))

    cluster = libraft_cluster(start_two)
    assert cluster.leader(7) == 2
    with fails(Code.INVALID_ARGUMENT, r"group_id.*\[1, 7\]"):
        cluster.leader()


def test_a_wait_that_cannot_end_says_what_it_waits_for_and_which_nodes_run(tmp_path: Path) -> None:
    said = r"for group 1 on node 1; the running nodes are \[1, 2, 3\]\nnode 1: "
    with pytest.raises(TimeoutError, match=said):
        Cluster(lambda node: node.node_id < 3 and start(node), directory=tmp_path, timeout=0.2)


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


def test_an_exception_in_apply_that_no_call_has_raised_fails_the_test(tmp_path: Path) -> None:
    with fails(Code.APPLY_FAILED), Cluster(start, size=1, directory=tmp_path) as cluster:
        cluster[1].group.propose(b"raise")
        wait_for(lambda: cluster[1].group.status().failure)
    assert list(tmp_path.iterdir()) == []


def test_a_mistake_gets_a_clear_error_and_changes_nothing(libraft_cluster: ClusterFactory) -> None:
    cluster = libraft_cluster(start, size=1)
    with fails(Code.INVALID_ARGUMENT, "there is no node 4"):
        cluster.stop(1, 4)
    with fails(Code.INVALID_ARGUMENT, "node 1 is running already"):
        cluster.start(1)
    with fails(Code.INVALID_ARGUMENT, "at least one node"):
        libraft_cluster(start, size=0)
    with fails(Code.INVALID_ARGUMENT, "`listen_address` differs"):
        libraft_cluster(start, listen_address="127.0.0.1:0")
    cluster.stop(1)
    with fails(Code.INVALID_ARGUMENT, "node 1 is stopped"):
        cluster[1]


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


def test_a_store_runs_in_the_test_cluster(libraft_cluster: ClusterFactory) -> None:
    def start_store(node: ClusterNode) -> libraft.Store:
        store = node.node.start_store(1, initial_members=node.initial_members)
        node.register(store.group)
        return store

    cluster = libraft_cluster(start_store)
    leader = cluster.leader()
    cluster[leader].put("flag", "on")
    cluster.empty(leader)
    cluster.start(leader)
    item = cluster[leader].get("flag")
    assert item is not None and item.value == b"on"
