"""A node with a group of each kind that 1.0.0-rc.1 has. It runs on that release, and on this build.

directory_node.py NODE_ID FOLDER ADDRESS...

Each line of input names a method of `Program` and its arguments in JSON, and gets one in answer.
"""

import json
import logging
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

import libraft
from libraft.sqlite import Database, SqliteStateMachine

CATALOG, STORE, LIST, TABLE, TENANT = 1, 2, 3, 4, 10
PAUSE_S = 0.05


class List(libraft.StateMachine):
    def __init__(self):
        self.texts = []

    def apply(self, entries):
        self.texts += [bytes(entry.data).decode() for entry in entries]

    def save_snapshot(self, writer):
        writer.write(json.dumps(self.texts).encode())

    def restore_snapshot(self, reader):
        self.texts = json.loads(reader.read())


class Table(SqliteStateMachine):
    schema = "CREATE TABLE texts(text)"

    def execute(self, connection, command):
        connection.execute("INSERT INTO texts VALUES (?)", [command])


def until_accepted(call: Callable[[], object]) -> None:
    """Repeats only a call that had no effect. The test's timeout ends the wait."""
    while True:
        try:
            call()
            return
        except libraft.Error as error:
            if error.outcome != libraft.Outcome.REJECTED:
                raise
            print(error, file=sys.stderr)
            time.sleep(PAUSE_S)


class Program(libraft.GroupFactory):
    def __init__(self, node, folder, members):
        self.node, self.list, self.tenant = node, List(), List()
        self.catalog = node.start_catalog(CATALOG, self, initial_members=members)
        self.store = node.start_store(STORE, initial_members=members)
        node.start_group(LIST, self.list, initial_members=members)
        table = Table(folder / "table.db")
        self.table = Database(node.start_group(TABLE, table, initial_members=members), table)

    def start(self, _group):
        return self.tenant

    def delete(self, _group):
        raise AssertionError("no group was deleted")

    def groups(self):
        while self.node.group(TENANT) is None:
            time.sleep(PAUSE_S)
        return [self.node.group(it) for it in (CATALOG, STORE, LIST, TABLE, TENANT)]

    def create_tenant(self):
        self.catalog.wait_ready(timeout=60).result()
        until_accepted(lambda: self.catalog.create_group(TENANT, [1, 2, 3]).result())

    def write(self, text):
        for group in self.groups():
            group.wait_ready(timeout=60).result()
        until_accepted(lambda: self.store.put(text, ""))
        until_accepted(lambda: self.table.propose(text))
        until_accepted(lambda: self.node.group(LIST).propose(text.encode()).result())
        until_accepted(lambda: self.node.group(TENANT).propose(text.encode()).result())

    def read(self):
        with self.table.read() as connection:
            rows = [text for (text,) in connection.execute("SELECT text FROM texts")]
        keys = [item.key.decode() for item in self.store.range(prefix="")]
        return [keys, rows, self.list.texts, self.tenant.texts]

    def levels(self):
        return [group.status().feature_level for group in self.groups()]

    def take_snapshots(self):
        for group_id in (STORE, LIST, TENANT):
            self.node.group(group_id).take_snapshot().result()

    def back_up(self, archive):
        for group_id in (STORE, LIST, TABLE, TENANT):
            self.node.group(group_id).backup(libraft.DirectoryStorage(archive)).result()


def main():
    logging.basicConfig(level=logging.INFO)
    node_id, folder = int(sys.argv[1]), Path(sys.argv[2])
    members = dict(enumerate(sys.argv[3:], start=1))
    with libraft.Node.open(
        cluster="directories",
        node_id=node_id,
        directory=folder / "raft",
        listen_address=members[node_id],
        cluster_key=os.environ["LIBRAFT_CLUSTER_KEY"],
    ) as node:
        program = Program(node, folder, members)
        for line in sys.stdin:
            method, *arguments = json.loads(line)
            print(json.dumps(getattr(program, method)(*arguments)), flush=True)


if __name__ == "__main__":
    main()
