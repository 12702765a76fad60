"""The sharded store: under load, regions move to a new node, and one is deleted."""

import contextlib
import itertools
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from nodes import Client, Node, Refused, expect_refusal, ok
from rig import Cluster, member_options, wait_for

REGIONS = 64
WRITERS = 8
# The logs are short, so a region that moves is sent as a snapshot.
OPTIONS = ["--snapshot-entries", "5", "--retained-entries", "1", "--segment-bytes", 4 << 20]


def value_of(key: str) -> bytes:
    return key.encode() * 20


class Router:
    """A client of the whole cluster. It tries the nodes in turn, until one has the region."""

    def __init__(self, nodes: list[Node], first: int = 0) -> None:
        self.nodes, self.turn = nodes, first
        self.clients: dict[int, Client] = {}

    def call(self, request: Callable[[Client], object]) -> object:
        """The request must be safe to repeat. Raises Refused if its region does not exist."""
        failures = []

        def attempt() -> list | None:
            self.turn += 1
            port = self.nodes[self.turn % len(self.nodes)].port
            try:
                self.clients[port] = self.clients.get(port) or Client(port)
                return [request(self.clients[port])]
            except OSError as error:
                self.clients.pop(port, None)
                failures.append(error)
            except Refused as refusal:
                if "does not exist" in str(refusal) or "INVALID_ARGUMENT" in str(refusal):
                    raise
                failures.append(refusal)
            return None

        try:
            return wait_for("an answer", attempt, pause_s=0.005)[0]
        except TimeoutError as timeout:
            raise timeout from failures[-1]

    def ask(self, line: str, value: bytes = b"") -> list[str]:
        return self.call(lambda client: client.ask(line, value))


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
        router = Router(self.nodes, writer)
        for number in itertools.takewhile(lambda _: self.is_running, itertools.count()):
            key = f"user-{writer}-{number}"
            try:
                router.ask(f"put {len(value_of(key))} {key}", value_of(key))
                self.acknowledged.append(key)
            except Refused as refusal:
                assert "does not exist" in str(refusal), refusal

    def wait_for_more(self, count: int) -> None:
        goal = len(self.acknowledged) + count
        wait_for(f"{count} more writes", lambda: len(self.acknowledged) >= goal)


def pairs(answer: list[str]) -> dict[int, str]:
    return {int(word.split("=")[0]): word.split("=")[1] for word in answer[1:]}


def stored(node: Node) -> dict[int, int]:
    """How many keys of each region the node's database holds."""
    return {region: int(count) for region, count in pairs(node.client.ask("stored")).items()}


def status_of(node: Node, region: int, name: str) -> int:
    node.client.ask(f"use {region}")
    return node.status(name)


def move_a_quarter(router: Router, four: Node, load: Load) -> dict[int, int]:
    """Moves a quarter of the regions to the new node. Returns the node that each has left."""
    moves = {region: 1 + region % 3 for region in range(1, REGIONS // 4 + 1)}
    begun, before = time.monotonic(), len(load.acknowledged)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda region: Router(router.nodes, region).ask(f"move {region} {moves[region]} 4"), moves))
    written = len(load.acknowledged) - before
    print(f"   {len(moves)} replicas moved in {time.monotonic() - begun:.1f} s, during {written} writes", flush=True)
    assert written > 0
    for region, members in pairs(router.ask("regions")).items():
        expected = {1, 2, 3, 4} - {moves.get(region, 4)}
        assert set(map(int, members.split(","))) == expected, (region, members)
    assert any(status_of(four, region, "restores") for region in moves), "no region was sent as a snapshot"
    return moves


def check_contents(router: Router, nodes: list[Node], keys: dict[str, int]) -> None:
    """Each database must hold the acknowledged keys of its node's regions, and no other key."""
    counts, placement = Counter(keys.values()), pairs(router.ask("regions"))
    for node in nodes:
        own = {region: count for region, count in counts.items() if str(node.number) in placement.get(region, "")}
        wait_for(f"node {node.number} has the keys of its regions, and no others", lambda: stored(node) == own)
        for key, region in keys.items():
            assert region not in own or node.client.get(key, "peek") == value_of(key), (node.number, key)


def test(cluster: Cluster) -> None:
    one, two, three, four = (Node(cluster, number, *OPTIONS) for number in (1, 2, 3, 4))
    nodes = [one, two, three]
    for node in nodes:
        node.serve(*member_options(*nodes))
    router, load = Router(nodes), Load(nodes)
    router.ask("create 1 2 3")
    assert pairs(router.ask("regions")) == dict.fromkeys(range(1, REGIONS + 1), "1,2,3")
    ok(f"the catalog creates {REGIONS} regions on three nodes")

    with load.running():
        load.wait_for_more(10 * REGIONS)
        assert all(len(list(node.directory.glob("state/db-*"))) == 1 for node in nodes)
        ok("each node keeps its regions in one database")

        four.serve()
        assert two.client.ask(f"add 4 {four.address}") == ["ok"]
        nodes.append(four)
        moves = move_a_quarter(router, four, load)
        ok("a fourth node joins, and regions move to it under load")

        # The last region has not moved, so node 3 is one of its members.
        deleted = REGIONS
        assert stored(three)[deleted] > 0
        three.kill()
        assert four.client.ask(f"drop {deleted}") == ["ok"]
        assert deleted not in stored(one) and deleted not in stored(two)
        load.wait_for_more(REGIONS)
        three.serve()
        wait_for("node 3 deletes the keys", lambda: deleted not in stored(three))
        ok(f"region {deleted} is deleted, and its keys leave all databases, also that of a node that was down")

    keys = {key: int(one.client.ask(f"locate {key}")[1]) for key in load.acknowledged}
    gone = next(key for key, region in keys.items() if region == deleted)
    for node in nodes:
        node.kill()
    for node in nodes:
        node.serve()
    check_contents(router, nodes, keys)
    assert sorted(pairs(router.ask("regions"))) == list(range(1, deleted))
    kept = sum(region != deleted for region in keys.values())
    ok(f"after a crash of all nodes, each of the {kept} acknowledged writes of the other regions is on its three nodes")

    moved = next(key for key, region in keys.items() if moves.get(region) == 1)
    assert router.call(lambda client: client.get(moved)) == value_of(moved)
    expect_refusal(lambda: one.client.get(moved), "is on the nodes 2 3 4")
    expect_refusal(lambda: one.client.get(gone), "does not exist")
    for line in ("begin", f"del {moved}"):
        four.client.ask(line)
    expect_refusal(lambda: four.client.ask(f"del {gone}"), "must be in one region")
    ok("a node names the nodes of a region that it lacks, and refuses a batch over two regions")

    router.ask("create 1 2 3")
    assert router.call(lambda client: client.get(gone)) is None
    ok("a region that is created again begins empty")
    assert [node.terminate() for node in nodes] == [0] * len(nodes)
