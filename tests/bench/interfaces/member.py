"""The member in Python: see run.py. A single call in flight blocks, and many are awaited."""

import asyncio
import sys

import libraft
import libraft.sqlite
from load import awaited, blocking, next_item, next_key, serve

FEATURE, NODE_ID, DIRECTORY, *ADDRESSES = sys.argv[1:]
MEMBERS = dict(enumerate(ADDRESSES, 1))
NODE = {"cluster": "bench", "node_id": int(NODE_ID), "directory": f"{DIRECTORY}/raft"}
ADDRESS = MEMBERS[int(NODE_ID)]
WATCHERS = 2000


class Counter(libraft.StateMachine):
    count = 0

    def apply(self, entries):
        first, self.count = self.count, self.count + len(entries)
        return [number.to_bytes(8) for number in range(first, self.count)]

    def query(self, data):
        return self.count.to_bytes(8)

    def save_snapshot(self, writer):
        writer.write(self.count.to_bytes(8))

    def restore_snapshot(self, reader):
        self.count = int.from_bytes(reader.read())


class Table:
    def __init__(self):
        self.values = {}

    @libraft.command
    def set(self, key: str, value: str) -> None:
        self.values[key] = value

    @libraft.query
    def get(self, key: str) -> str | None:
        return self.values.get(key)


class Rows(libraft.sqlite.SqliteStateMachine):
    schema = "CREATE TABLE rows(key TEXT PRIMARY KEY, value TEXT)"

    def execute(self, connection, command):
        connection.execute("REPLACE INTO rows VALUES (?, ?)", command)


def start_group(machine):
    node = libraft.Node.open(**NODE, listen_address=ADDRESS)
    return node, node.start_group(1, machine, initial_members=MEMBERS)


def of_futures(calls):
    return {name: (lambda it, call=call: call(it).result(), call) for name, call in calls.items()}


def callbacks():
    node, group = start_group(Counter())
    calls = {
        "propose": group.propose,
        "keyed": lambda data: group.propose(data, idempotent=True),
        "batch": lambda data: group.propose_batch([data] * 64),
        "query": group.query,
    }
    return node, group, of_futures(calls)


def replicated_object():
    table = libraft.replicate(Table(), **NODE, members=MEMBERS)
    write, read = table.proxy.set, table.proxy.get
    calls = {
        "propose": (lambda it: write(*next_item(it)), lambda it: write.aio(*next_item(it))),
        "query": (lambda _: read(next_key()), lambda _: read.aio(next_key())),
    }
    return table, table.group, calls


def sqlite():
    machine = Rows(f"{DIRECTORY}/rows.db")
    node, group = start_group(machine)
    rows = libraft.sqlite.Database(group, machine)
    select = "SELECT value FROM rows WHERE key = ?"

    def read(_):
        with rows.read() as connection:
            return connection.execute(select, [next_key()]).fetchall()

    calls = {
        "propose": (
            lambda it: rows.propose([next_key(), it]),
            lambda it: rows.apropose([next_key(), it]),
        ),
        "query": (lambda _: rows.query(select, [next_key()]), None),
        "read": (read, None),
    }
    return node, group, calls


def store():
    on_disk = {"store_directory": f"{DIRECTORY}/keys"} if FEATURE == "store-on-disk" else {}
    own = libraft.AsyncStore.open(**NODE, members=MEMBERS, clients_max=8, **on_disk)
    client = libraft.AsyncStore.connect([ADDRESS])
    calls = {
        "put": lambda data: own.put(next_key(), data),
        "get": lambda _: own.get(next_key()),
        "range": lambda _: own.range(prefix="k/", limit=10_000),
        "client-put": lambda data: client.put(next_key(), data),
    }
    return own, own.group, of_futures(calls)


async def watched(group, data, seconds):
    async def write():
        await asyncio.gather(*map(anext, watches), group.propose(data))

    watches = [group.watch(b"count") for _ in range(WATCHERS)]
    await asyncio.gather(*map(anext, watches))
    rate = await awaited(write, 1, seconds)
    for watch in watches:
        watch.close()
    return rate


def main():
    features = {"callbacks": callbacks, "object": replicated_object, "sqlite": sqlite}
    _owner, group, calls = features.get(FEATURE, store)()

    def measure(call, size_bytes, in_flight, seconds):
        data = "x" * size_bytes if FEATURE in ("object", "sqlite") else b"x" * size_bytes
        if call == "watched":
            return asyncio.run(watched(group, data, seconds))
        wait, begin = calls[call]
        if in_flight == 1:
            return blocking(lambda: wait(data), seconds)
        return asyncio.run(awaited(lambda: begin(data), in_flight, seconds))

    serve(lambda: group.status().role == libraft.Role.LEADER, measure)


main()
