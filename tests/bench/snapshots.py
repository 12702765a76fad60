"""Measures how much of a real database is sent to a member that lags. `make bench-snapshots` runs
it, and docs/performance.md has the figures.

Nodes 1 and 2 run in this process, and each builds its database from the log. Node 3 is a child
process behind a relay, which counts every byte that it is sent, with TLS and Raft's messages.
"""

import argparse
import contextlib
import os
import sqlite3
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "rig"))
import libraft  # noqa: E402
from databases import KINDS, Database, RocksCheckpoint, RocksSortedKeys, SqliteFile, entry  # noqa: E402
from rig import TIMEOUT_S, Cluster, Member, Relay, wait_for, work_folder  # noqa: E402

MIB = 1 << 20
KEYS_PER_ENTRY = 5000
# The title, the state machine, and `snapshot_reuse_state`.
ROWS = [
    ("RocksDB checkpoint, default options", RocksCheckpoint, False),
    ("RocksDB checkpoint, `snapshot_reuse_state`", RocksCheckpoint, True),
    ("SQLite file, `snapshot_reuse_state`", SqliteFile, True),
    ("sorted keys of a RocksDB, `snapshot_reuse_state`", RocksSortedKeys, True),
]
COLUMNS = ["no old state", "unchanged", "100 updates", "100 inserts"]
COLUMNS += ["from another leader", "after a compaction"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--state-mib", type=int, default=64, help="the state of the table")
    parser.add_argument("--resumed-mib", type=int, default=100, help="the state that is resumed")
    parser.add_argument("--member", nargs="+", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.member:
        return run_member(*arguments.member)

    print(f"MiB sent of a database of {arguments.state_mib} MiB (SQLite {sqlite3.sqlite_version})")
    print(f"| on-disk state | {' | '.join(COLUMNS)} |\n|---|{'---:|' * len(COLUMNS)}", flush=True)
    for title, kind, reuses_state in ROWS:
        with loaded_group(kind, reuses_state, arguments.state_mib) as group:
            figures = " | ".join(f"{sent / MIB:.2f}" for sent in measure_changes(group))
        print(f"| {title} | {figures} |", flush=True)
    for options, reuses_state in [("default options", False), ("`snapshot_reuse_state`", True)]:
        with loaded_group(RocksSortedKeys, reuses_state, arguments.resumed_mib) as group:
            first_bytes = arguments.resumed_mib * MIB * 7 // 10
            more_bytes = measure_resuming(group, first_bytes)
        print(
            f"sorted keys, {arguments.resumed_mib} MiB, {options}: killed after "
            f"{first_bytes / MIB:.0f} MiB, 0.1% of the keys updated: "
            f"{more_bytes / MIB:.1f} MiB more",
            flush=True,
        )


def measure_changes(group: Group) -> Iterator[int]:
    """The bytes sent in each of COLUMNS. The member has the state of the column before."""
    yield group.catch_up(leader=1)
    yield group.catch_up(leader=1)
    group.propose(entry(range(100), version=1))
    yield group.catch_up(leader=1)
    group.propose(entry(range(group.keys_count, group.keys_count + 100)))
    yield group.catch_up(leader=1)
    yield group.catch_up(leader=2)
    group.databases[2].compact()
    yield group.catch_up(leader=2)


def measure_resuming(group: Group, first_bytes: int) -> int:
    """The bytes sent after a transfer was killed, and the state has changed."""
    killed = threading.Event()

    def kill() -> None:
        group.member.kill()
        killed.set()

    group.relay.call_after(first_bytes, kill)
    group.start_member(group.compact_logs(leader=1))
    wait_for("the member has got the first part", killed.is_set)
    group.propose(entry(range(0, group.keys_count, 1000), version=1))
    return group.catch_up(leader=1)


class Group:
    """Three voters. The third runs only while it catches up."""

    def __init__(self, cluster: Cluster, kind: type[Database], reuses_state: bool) -> None:
        self.member = Member(cluster, 3)
        self.relay = Relay(cluster, self.member.address)
        self.databases = {n: kind(cluster.folder / f"state-{n}") for n in (1, 2)}
        self.keys_count = 0
        self._cluster, self._kind, self._reuses_state = cluster, kind, reuses_state
        self._addresses = [cluster.reserve_address(), cluster.reserve_address(), self.relay.address]
        self._replicas: dict[int, libraft.Group] = {}

    def form(self, nodes: contextlib.ExitStack) -> None:
        key = self._cluster.environment["LIBRAFT_CLUSTER_KEY"]
        for number, database in self.databases.items():
            folder, address = self._cluster.folder, self._addresses[number - 1]
            node = nodes.enter_context(open_node(number, folder, address, address, key))
            self._replicas[number] = start(node, database, self._reuses_state, self._addresses)
        self.start_member(0)
        self.member.read_line()
        self.member.kill()

    def load(self, state_mib: int) -> None:
        self.keys_count = state_mib * MIB // self._kind.pair_bytes
        for first in range(0, self.keys_count, KEYS_PER_ENTRY):
            self.propose(entry(range(first, min(first + KEYS_PER_ENTRY, self.keys_count))))
        for database in self.databases.values():
            database.settle()

    def propose(self, data: bytes) -> int:
        """Returns the index, once nodes 1 and 2 have applied it."""
        index = retried(lambda: self._replicas[1].propose(data).result()).index
        retried(lambda: self._replicas[2].read_index().result())
        return index

    def catch_up(self, leader: int) -> int:
        """Returns the bytes that the member is sent until it has the leader's state."""
        index = self.compact_logs(leader)
        term, before = self._replicas[leader].status().term, self.relay.sent_bytes
        self.start_member(index)
        self.member.read_line()
        sent_bytes = self.relay.sent_bytes - before
        found = self.member.read_line()
        self.member.kill()
        if found != f"1 {self.databases[leader].digest()}":
            raise RuntimeError(f"the member has not restored the leader's state once: {found}")
        if self._replicas[leader].status().term != term:
            raise RuntimeError("the leader has changed during a transfer: use an idle host")
        return sent_bytes

    def compact_logs(self, leader: int) -> int:
        """Appends an entry that changes no key, and deletes it from the logs. Returns its index."""
        index = self.propose(entry(range(0)))

        def is_compacted(replica: libraft.Group) -> bool:
            retried(lambda: replica.take_snapshot().result())
            return replica.status().first_index > index

        def leads() -> bool:
            for replica in self._replicas.values():
                if replica is not self._replicas[leader]:
                    with contextlib.suppress(libraft.NotLeaderError, libraft.UnavailableError):
                        replica.transfer_leadership(leader).result()
            return self._replicas[leader].status().role == libraft.Role.LEADER

        for replica in self._replicas.values():
            wait_for("the log is compacted", lambda: is_compacted(replica))  # noqa: B023
        wait_for(f"node {leader} leads", leads)
        return index

    def start_member(self, index: int) -> None:
        settings = [self._kind.__name__, int(self._reuses_state), index, self._cluster.folder]
        settings += [self.member.address, *self._addresses]
        self.member.start(sys.executable, __file__, "--member", *settings)


@contextlib.contextmanager
def loaded_group(kind: type[Database], reuses_state: bool, state_mib: int) -> Iterator[Group]:
    with (
        work_folder("bench") as folder,
        Cluster(folder) as cluster,
        contextlib.ExitStack() as nodes,
    ):
        group = Group(cluster, kind, reuses_state)
        group.form(nodes)
        group.load(state_mib)
        yield group


def run_member(
    kind: str, reuses_state: str, index: str, folder: str, listen_address: str, *addresses: str
) -> None:
    """Prints a line when node 3 has applied `index`, and then one that describes its state."""
    database = KINDS[kind](Path(folder, "state-3"))
    key = os.environ["LIBRAFT_CLUSTER_KEY"]
    with open_node(3, Path(folder), listen_address, addresses[2], key) as node:
        replica = start(node, database, reuses_state == "1", list(addresses))
        retried(lambda: replica.wait_ready(TIMEOUT_S).result())
        wait_for("the member catches up", lambda: replica.status().applied_index >= int(index))
        print("caught up", flush=True)
        description = f"{database.restores} {database.digest()}"
    print(description, flush=True)
    threading.Event().wait()


def open_node(number: int, folder: Path, listen: str, advertised: str, key: str) -> libraft.Node:
    return libraft.Node.open(
        cluster="bench",
        node_id=number,
        directory=folder / f"node-{number}",
        listen_address=listen,
        advertised_address=advertised,
        cluster_key=key,
        segment_bytes=MIB,
    )


def start(
    node: libraft.Node, database: Database, reuses_state: bool, addresses: list[str]
) -> libraft.Group:
    # Snapshots are taken only on request, and the log up to them is compacted at once.
    return node.start_group(
        1,
        database,
        initial_members=dict(enumerate(addresses, start=1)),
        snapshot_entries=0,
        snapshot_log_bytes=0,
        retained_entries=0,
        snapshot_reuse_state=reuses_state,
    )


def retried[Result](call: Callable[[], Result]) -> Result:
    """Repeats a call that has had no effect, as during an election."""

    def attempt() -> list[Result]:
        with contextlib.suppress(libraft.UnavailableError, libraft.NotLeaderError):
            return [call()]
        return []

    return wait_for("a call to the group succeeds", attempt)[0]


if __name__ == "__main__":
    main()
