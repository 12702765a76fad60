"""A node with a store, a state on disk, an object, SQLite and a catalog, on either release.

node.py NODE_ID FOLDER ARCHIVE ADDRESS...
"""

import json
import os
import shutil
import signal
import sqlite3
import sys
import tempfile
from pathlib import Path

import libraft
from libraft.sqlite import Database, SqliteStateMachine

CATALOG, STORE, LEDGER, DIARY, TABLE, TENANT = 1, 2, 3, 4, 5, 10
IS_NEWER = hasattr(libraft, "Evaluation")
# A member that is down for a moment needs a snapshot.
SHORT_LOG = {"snapshot_entries": 100, "retained_entries": 10}


class Ledger(libraft.OnDiskStateMachine):
    """The entries, in SQLite. An entry's result is its time. A snapshot is a folder."""

    def __init__(self, folder):
        self.folder = folder

    def open(self):
        self.database = sqlite3.connect(self.folder / "ledger.db", check_same_thread=False)
        self.database.execute("CREATE TABLE IF NOT EXISTS entries(at INTEGER PRIMARY KEY, text)")
        return self.database.execute("SELECT ifnull(max(at), 0) FROM entries").fetchone()[0]

    def apply(self, entries):
        rows = [(entry.index, bytes(entry.data).decode()) for entry in entries]
        with self.database:
            self.database.executemany("INSERT INTO entries VALUES (?, ?)", rows)
        return [str(entry.time_ms if IS_NEWER else 0).encode() for entry in entries]

    def query(self, data):
        rows = self.database.execute("SELECT text FROM entries ORDER BY at")
        return json.dumps([text for (text,) in rows]).encode()

    def sync(self):
        """Each transaction is durable."""

    def prepare_snapshot(self):
        copy = Path(tempfile.mkdtemp(dir=self.folder))
        shutil.copy(self.folder / "ledger.db", copy)
        return copy

    def save_snapshot(self, prepared, writer):
        writer.write_folder(prepared)

    def release_snapshot(self, prepared):
        shutil.rmtree(prepared)

    def restore_snapshot(self, reader):
        with tempfile.TemporaryDirectory(dir=self.folder) as received:
            reader.read_folder(received)
            self.database.close()
            os.replace(Path(received, "ledger.db"), self.folder / "ledger.db")
        self.open()


class Tenant(libraft.StateMachine):
    """The entries, in memory. The newer program evaluates."""

    evaluates_from = 1

    def __init__(self):
        self.texts = []

    def evaluate(self, batch):
        effect = json.dumps([bytes(request).decode() for request in batch.requests])
        return libraft.Evaluation([b"evaluated"] * len(batch.requests), effect.encode())

    def apply(self, entries):
        for entry in entries:
            text = bytes(entry.data).decode()
            self.texts += json.loads(text) if IS_NEWER and entry.is_effect else [text]

    def query(self, data):
        return json.dumps(self.texts).encode()

    def save_snapshot(self, writer):
        writer.write(self.query(b""))

    def restore_snapshot(self, reader):
        self.texts = json.loads(reader.read())


class Diary:
    """The entries, in a replicated object."""

    def __init__(self):
        self.texts = []

    @libraft.command
    def add(self, text):
        self.texts.append(text)

    @libraft.query
    def read(self):
        return self.texts


class Table(SqliteStateMachine):
    """The commands, in libraft.sqlite."""

    schema = "CREATE TABLE texts(text)"

    def execute(self, connection, command):
        connection.execute("INSERT INTO texts VALUES (?)", [command])


class Tenants(libraft.GroupFactory):
    def start(self, group):
        return Tenant(), {**SHORT_LOG, "machine_version": int(IS_NEWER)}

    def delete(self, group):
        raise AssertionError("no group was deleted")


def main():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    node_id, folder, archive = int(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]
    members = dict(enumerate(sys.argv[4:], start=1))
    with libraft.Node.open(
        cluster="upgrade",
        node_id=node_id,
        directory=folder / "raft",
        listen_address=members[node_id],
        cluster_key=os.environ["LIBRAFT_CLUSTER_KEY"],
        clients_max=32,
        zone=f"zone-{node_id}",
        snapshot_compression=True,
    ) as node:
        shared = {"initial_members": members, "backup_to": libraft.DirectoryStorage(archive)}
        shared["backup_interval_ms"] = 1000
        node.start_catalog(CATALOG, Tenants(), **shared)
        node.start_store(STORE, **shared, **SHORT_LOG)
        node.start_group(LEDGER, Ledger(folder), **shared, **SHORT_LOG)
        node.start_group(DIARY, libraft.ObjectStateMachine(Diary()), **shared, **SHORT_LOG)
        table = Table(folder / "table.db")
        Database(node.start_group(TABLE, table, **shared, **SHORT_LOG), table)
        signal.sigwait([signal.SIGTERM])


if __name__ == "__main__":
    main()
