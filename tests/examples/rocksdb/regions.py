"""The sharded store: under load, regions move to a new node, and one is deleted."""

import contextlib
import itertools
import json
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from nodes import Client, Node, Refused, expect_refusal, ok
from rig import Cluster, member_options, wait_for

REGIONS = 64
CATALOG = 1_000_000
# The last region does not move, so node 3 is one of its members.
DELETED = REGIONS
WRITERS = 8
# The logs are short, so a region that moves is sent as a snapshot.
OPTIONS = ["--snapshot-entries", "5", "--retained-entries", "1", "--segment-bytes", 4 << 20]


def value_of(key: str) -> bytes:
    return key.encode() * 20


def fnv(data: bytes, digest: int = 0xCBF29CE484222325) -> int:
    for byte in data:
        digest = (digest ^ byte) * 0x100000001B3 % 2**64
    return digest


def hash_of(keys: list[str]) -> int:
    """What a node reports for a region with these keys."""
    parts = (part for key in sorted(keys) for part in (key.encode(), value_of(key)))
    return fnv(b"".join(part + len(part).to_bytes(8, "big") for part in parts))


class Load:
    """Writers that put new keys all over the regions, and record what was acknowledged."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes, self.is_running = nodes, False
        self.acknowledged: list[str] = []

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        self.is_running = True
        with ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(self.write, number) for number in range(WRITERS)]
            try:
                yield
            finally:
                self.is_running = False
        for writer in writers:
            writer.result()

    def write(self, writer: int) -> None:
        with Client(self.nodes[writer % 3]) as client:
            for number in itertools.takewhile(lambda _: self.is_running, itertools.count()):
                key = f"user-{writer}-{number}"
                try:
                    client.put(key, value_of(key))
                    self.acknowledged.append(key)
                except Refused as refusal:
                    assert "GROUP_NOT_FOUND" in str(refusal), refusal
                    assert client.ask("locate", key) == ["region", str(DELETED)], (key, refusal)

    def wait_for_more(self, count: int) -> None:
        goal = len(self.acknowledged) + count
        wait_for(f"{count} more writes", lambda: len(self.acknowledged) >= goal)


def create(node: Node, region: int) -> None:
    node.raftctl("create", region, 1, 2, 3, "--data", REGIONS)


def placement(node: Node) -> dict[int, set[int]]:
    return {group["group_id"]: set(group["members"]) for group in json.loads(node.raftctl("groups", "--json"))["groups"]}


def stored(node: Node, region: int) -> int:
    """How many keys of the region the node's database holds."""
    return node.report()[region]["stored"]


def move_a_quarter(one: Node, four: Node, load: Load) -> None:
    moves = {region: 1 + region % 3 for region in range(1, REGIONS // 4 + 1)}
    begun, before = time.monotonic(), len(load.acknowledged)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda region: one.raftctl("move", region, moves[region], 4), moves))
    written = len(load.acknowledged) - before
    print(f"   {len(moves)} replicas moved in {time.monotonic() - begun:.1f} s, during {written} writes", flush=True)
    assert written > 0
    assert placement(one) == {region: {1, 2, 3, 4} - {moves.get(region, 4)} for region in range(1, REGIONS + 1)}
    assert any(region.get("restores") for region in four.report().values()), "no region was sent as a snapshot"


def check_contents(nodes: list[Node], keys: dict[int, list[str]]) -> None:
    """Each database must hold the acknowledged keys of its node's regions, and no other key."""
    members = placement(nodes[0])
    states = {region: (len(keys[region]), hash_of(keys[region])) for region in members if keys[region]}

    def has_its_own(node: Node) -> bool:
        held = {region: (of["stored"], of.get("hash")) for region, of in node.report().items() if of["stored"]}
        return held == {region: state for region, state in states.items() if node.number in members[region]}

    for node in nodes:
        wait_for(f"node {node.number} has the keys of its regions, and no others", lambda: has_its_own(node))


def test(cluster: Cluster) -> None:
    one, two, three, four = (Node(cluster, number, REGIONS, *OPTIONS) for number in (1, 2, 3, 4))
    nodes = [one, two, three]
    for node in nodes:
        node.serve(*member_options(*nodes))
    load = Load(nodes)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda region: create(one, region), range(1, REGIONS + 1)))
    assert placement(two) == {region: {1, 2, 3} for region in range(1, REGIONS + 1)}
    ok(f"the catalog creates {REGIONS} regions on three nodes")

    with load.running():
        load.wait_for_more(10 * REGIONS)
        assert all(len(list(node.directory.glob("state/db-*"))) == 1 for node in nodes)
        ok("each node keeps its regions in one database")

        four.serve()
        two.raftctl("add", 4, four.address, "--group", CATALOG, "--learner")
        nodes.append(four)
        move_a_quarter(one, four, load)
        ok("a fourth node joins, and regions move to it under load")

        assert stored(three, DELETED) > 0
        three.kill()
        four.raftctl("delete-group", DELETED, "--yes")
        assert stored(one, DELETED) == stored(two, DELETED) == 0
        load.wait_for_more(REGIONS)
        three.serve()
        wait_for("node 3 deletes the keys", lambda: stored(three, DELETED) == 0)
        ok(f"region {DELETED} is deleted, and its keys leave all databases, also that of a node that was down")

    with Client(one) as client:
        keys = defaultdict(list)
        for key in load.acknowledged:
            keys[int(client.ask("locate", key)[1])].append(key)
        gone = keys.pop(DELETED)[0]
        for node in nodes:
            node.kill()
        for node in nodes:
            node.serve()
        check_contents(nodes, keys)
        assert sorted(placement(one)) == list(range(1, DELETED))
        kept = sum(map(len, keys.values()))
        ok(f"after a crash of all nodes, each of the {kept} acknowledged writes of the other regions is on its three nodes")

        # Region 3 has left node 1, which is the only one that this client was given.
        moved = keys[3][0]
        assert client.insist("begin", "del", gone, "del", moved, "commit") == ["invalid"]
        assert client.get(moved) == value_of(moved) and client.keys(3, "") == sorted(keys[3])
        expect_refusal(lambda: client.get(gone), "GROUP_NOT_FOUND")
        ok("a client finds a region that has moved, and a batch over two regions changes nothing")

        create(one, DELETED)
        assert client.get(gone) is None
        ok("a region that is created again begins empty")
    assert [node.terminate() for node in nodes] == [0] * len(nodes)
