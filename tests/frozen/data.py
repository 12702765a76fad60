"""Checks that this build opens the data directories and restores the backups of earlier releases.

data.py check            each tests/frozen/*/data.tar.gz
data.py write VERSION    writes that file with this build, when a release is frozen
"""

import contextlib
import enum
import shutil
import sys
import tarfile
import time
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from uuid import UUID

import libraft
from libraft.sqlite import Database, SqliteStateMachine

FROZEN = Path(__file__).resolve().parent
WORK = FROZEN.parents[1] / "target/frozen"
ALONE = {1: "127.0.0.1:0"}
LIST, STORE, BANK, CATALOG, TENANT = 1, 2, 3, 4, 70
WITNESS = 3
YEAR_S = 365 * 86_400
BACKUP_KEY = (
    "libraft-backup-1-f48c77b749c1f899394cab2b80330b08e8eeb64226ce0d784973c1d687a55663c1465df3"
)
# The large entries push the first ones out of the journal, into sled and its value files.
BEFORE_SNAPSHOT = [b"first", b"second"]
AFTER_SNAPSHOT = [b"third", *(bytes([number]) * 200_000 for number in range(20)), b"last"]


class List(libraft.StateMachine):
    def __init__(self):
        self.items = []

    def apply(self, entries):
        self.items += [bytes(entry.data) for entry in entries]

    def save_snapshot(self, writer):
        writer.write(b" ".join(self.items))

    def restore_snapshot(self, reader):
        self.items = reader.read().split()


class Bank(SqliteStateMachine):
    schema = "CREATE TABLE payments(cents INTEGER)"

    def execute(self, connection, command):
        connection.execute("INSERT INTO payments VALUES (?)", [command])


class Program(libraft.GroupFactory):
    """One node with a group of each kind."""

    def __init__(self, folder, **options):
        self.node = libraft.Node.open(
            cluster="frozen",
            node_id=1,
            directory=folder / "raft",
            segment_bytes=1 << 20,
            segments_max=2,
            cluster_key=(folder.parent / "keys/cluster").read_text(),
            clients_max=1,
        )
        options |= {"initial_members": ALONE, "snapshot_log_bytes": 0}
        self.list, self.tenant, bank = List(), List(), Bank(folder / "bank.db")
        self.group = self.node.start_group(LIST, self.list, **options)
        self.store = self.node.start_store(STORE, **options)
        self.bank = Database(self.node.start_group(BANK, bank, **options), bank)

    def start_catalog(self):
        return self.node.start_catalog(CATALOG, self, initial_members=ALONE)

    def start(self, group):
        return self.tenant

    def delete(self, group_id):
        raise AssertionError("no group was deleted")


class Counter:
    count = 0

    @libraft.command
    def add(self, amount):
        self.count += amount
        return self.count


class SecondLevel:
    """Another node, with what 1.0.0-rc.1 could not write."""

    def __init__(self, folder, **options):
        self.node = libraft.Node.open(
            cluster="frozen", node_id=1, directory=folder / "raft", snapshot_compression=True
        )
        options |= {"initial_members": ALONE, "backup_key": BACKUP_KEY}
        self.store = self.node.start_store(STORE, store_directory=folder / "store", **options)
        machine = libraft.ObjectStateMachine(Counter())
        self.counter = libraft.proxy(Counter, self.node.start_group(LIST, machine, **options))

    def add_once(self, amount):
        return self.counter.add.options(idempotency_key=f"add-{amount}")(amount)

    def write(self, archive):
        for amount in (1, 2):
            self.add_once(amount)
            self.store.put(f"key-{amount}", "value" * 200)
            for group_id in (LIST, STORE):
                # The second backup is an increment.
                self.node.group(group_id).backup(archive).result()
                self.node.group(group_id).take_snapshot().result()
        self.add_once(4)

    def check(self):
        assert self.store.get("key-2").text == "value" * 200
        self.add_once(4)
        with contextlib.suppress(libraft.Error):  # a snapshot has the key, but not its result
            self.add_once(1)
        assert self.counter.add(0) == 7


class Size(enum.Enum):
    LARGE = 1


@dataclass
class Order:
    size: Size
    parts: tuple


def order(name):
    parts = (name, b"\xff", -0.0, 1 << 70, {2}, Decimal("0.10"), UUID(int=7), Path("a/b"))
    return Order(Size.LARGE, (*parts, datetime(2027, 1, 31, tzinfo=UTC)))


@libraft.state(types=[Order, Size])
class Shop:
    def __init__(self):
        self.orders, self.names, self.queue, self.timers = {}, set(), deque(), []

    @libraft.command
    def add(self, name):
        self.orders[name, 1] = order(name)
        self.names.add(name)
        self.queue.append(name)
        self.timers.append(libraft.context().call_later(100 * YEAR_S, self.add, "late"))
        return len(self.queue)

    @libraft.command
    def check(self, names):
        assert dict(self.orders) == {(name, 1): order(name) for name in names}
        assert (set(self.names), self.queue) == (set(names), deque(names))
        assert all(libraft.context().cancel(timer) for timer in self.timers)


class ThirdLevel:
    """Another node, with records, effects, timers and results: in a snapshot, and in the log."""

    NAMES = ("in the snapshot", "in the log")

    def __init__(self, folder, **options):
        self.node = libraft.Node.open(
            cluster="frozen", node_id=1, directory=folder / "raft", segment_bytes=1 << 20
        )
        options |= {"initial_members": ALONE}
        self.group = self.node.start_group(LIST, libraft.ObjectStateMachine(Shop()), **options)
        self.shop = libraft.proxy(Shop, self.group)

    def add(self, name):
        return self.shop.add.options(idempotency_key=name)(name)

    def write(self, archive):
        self.group.wait_ready().result()
        for name in self.NAMES:
            self.group.take_snapshot().result()
            self.add(name)
            self.group.backup(archive).result()

    def check(self):
        assert [self.add(name) for name in self.NAMES] == [1, 2]
        self.shop.check(list(self.NAMES))


LEVELS = {"second": SecondLevel, "third": ThirdLevel}


def open_site(folder, node_id):
    directory = folder / f"sites/{node_id}/raft"
    return libraft.Node.open(
        cluster="frozen", node_id=node_id, directory=directory, segment_bytes=1 << 20
    )


def start_site(node, **options):
    return node.start_group(LIST, List(), witness=node.status().node_id == WITNESS, **options)


def write_sites(folder):
    """Two servers and a witness. Only the first server and the witness have the last entry."""
    with contextlib.ExitStack() as stack:
        nodes = {it: stack.enter_context(open_site(folder, it)) for it in (1, 2, WITNESS)}
        members = {node_id: node.status().address for node_id, node in nodes.items()}
        first, second, _ = (start_site(node, initial_members=members) for node in nodes.values())
        second.propose(b"both", timeout=60).result()
        nodes[2].close()
        index = first.propose(b"one", timeout=60).result().index
    (folder / "sites/index").write_text(str(index))


def check_sites(folder):
    """Each node opens alone, since the others no longer have their addresses."""
    index = int((folder / "sites/index").read_text())
    for node_id in (1, WITNESS):
        with open_site(folder, node_id) as node:
            group = start_site(node)
            deadline = time.monotonic() + 60
            while group.status().last_index < index:
                assert time.monotonic() < deadline, group.status()
                time.sleep(0.01)
            assert group.members()[-1].role == libraft.MemberRole.WITNESS


def write(version):
    folder = fresh(WORK / "written")
    key = libraft.generate_cluster_key()
    (folder / "keys/cluster").write_text(key)
    client_key = libraft.generate_client_key(key, "frozen", "web", "write", 100 * YEAR_S)
    (folder / "keys/client").write_text(client_key)
    program = Program(folder / "node")
    with program.node as node:
        program.group.propose(BEFORE_SNAPSHOT[0]).result()
        program.group.backup(archive(folder)).result()
        program.group.propose(BEFORE_SNAPSHOT[1]).result()
        program.group.take_snapshot().result()

        store = program.store
        store.put("color", "red")
        store.put("color", "blue")
        store.put("leased", "yes", lease=store.lease(ttl=YEAR_S))
        store.increment("counter", idempotency_key="once")
        program.bank.propose(300)
        for group_id in (LIST, STORE, BANK):
            node.group(group_id).backup(archive(folder)).result()

        store.put("after", "the backup")
        program.bank.propose(25)
        program.start_catalog().create_group(TENANT, [1], data=b"tenant").result()
        node.group(TENANT).propose(b"rent").result()
        for data in AFTER_SNAPSHOT:
            program.group.propose(data).result()

    for name, level in LEVELS.items():
        program = level(folder / name)
        with program.node:
            program.write(libraft.DirectoryStorage(folder / f"{name}-archive"))
    write_sites(folder)

    def anonymous(member):
        member.uid = member.gid = 0
        member.uname = member.gname = ""
        return member

    # The reserve has no content, and a node creates it again.
    for reserve in folder.glob("**/raft/log/reserve"):
        reserve.unlink()
    with tarfile.open(FROZEN / version / "data.tar.gz", "w:gz") as packed:
        archives = [f"{name}-archive" for name in LEVELS]
        for name in ("node", "archive", "keys", "sites", *LEVELS, *archives):
            packed.add(folder / name, name, filter=anonymous)


def check_directory(folder):
    program = Program(folder / "node")
    with program.node as node:
        check_state(program, BEFORE_SNAPSHOT + AFTER_SNAPSHOT, [(300,), (25,)])
        assert program.store.get("after").text == "the backup"
        assert program.store.get("leased").lease in program.store.leases()
        catalog = program.start_catalog()
        catalog.wait_ready(timeout=60).result()
        assert [(it.group_id, it.data) for it in catalog.list_groups().result()] == [
            (TENANT, b"tenant")
        ]
        with libraft.Client.connect([node.status().address], str(folder / "keys/client")) as client:
            client.propose(TENANT, b"more", timeout=60)
        assert program.tenant.items == [b"rent", b"more"]


def check_backups(folder):
    program = Program(folder / "restored", restore_from=archive(folder))
    with program.node:
        check_state(program, BEFORE_SNAPSHOT, [(300,)])
        assert program.store.get("after") is None


def check_level(folder, level):
    restoring = {"restore_from": libraft.DirectoryStorage(folder / f"{level}-archive")}
    for name, options in ((level, {}), (f"{level}-restored", restoring)):
        program = LEVELS[level](folder / name, **options)
        with program.node:
            program.check()


def check_new_chain(folder):
    """No restore at feature level 3 runs the commands of an earlier level."""
    program = Program(folder / "node")
    with program.node as node:
        program.bank.propose(1)
        chains = set(folder.glob(f"archive/backups/{BANK}/*/*"))
        node.group(BANK).backup(archive(folder)).result()
        program.store.put("new", "chain")
        node.group(STORE).backup(archive(folder)).result()
        assert len(set(folder.glob(f"archive/backups/{BANK}/*/*")) - chains) == 1
        assert len(list(folder.glob(f"archive/backups/{STORE}/*/*"))) == 2


def check_state(program, items, payments):
    program.group.propose(b"new").result()
    assert program.list.items == [*items, b"new"]
    with program.bank.read() as connection:
        assert connection.execute("SELECT * FROM payments").fetchall() == payments
    assert program.store.get("color").text == "blue"
    assert program.store.get("color").version == 2
    assert program.store.increment("counter") == 2


def archive(folder):
    return libraft.DirectoryStorage(folder / "archive")


def fresh(folder):
    shutil.rmtree(folder, ignore_errors=True)
    for name in ("node", "restored", "archive", "keys"):
        (folder / name).mkdir(parents=True)
    return folder


def check():
    releases = sorted(FROZEN.glob("*/data.tar.gz"))
    for path in releases:
        folder = fresh(WORK / path.parent.name)
        with tarfile.open(path) as packed:
            packed.extractall(folder)
        check_directory(folder)
        check_backups(folder)
        if path.parent.name != "1.0.0-rc.1":
            check_level(folder, "second")
            check_sites(folder)
            if path.parent.name == "1.0.0-rc.2":
                check_new_chain(folder)
            else:
                check_level(folder, "third")
    print(f"{2 * len(releases)} passed")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["check"]:
            check()
        case ["write", version]:
            write(version)
        case _:
            sys.exit(__doc__)
