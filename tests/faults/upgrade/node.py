"""A node with a store, a state machine on disk and a catalog. It runs on either release.

node.py NODE_ID FOLDER ARCHIVE ADDRESS...
"""

import inspect
import json
import os
import shutil
import signal
import sqlite3
import sys
import tempfile
from pathlib import Path

import libraft

CATALOG, STORE, LEDGER, TENANT = 1, 2, 3, 10
# A member that is down for a moment needs a snapshot.
SHORT_LOG = {"snapshot_entries": 100, "retained_entries": 10}


class Ledger(libraft.OnDiskStateMachine):
    """The entries, in SQLite. A snapshot is a folder."""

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
    """The entries, in memory."""

    def __init__(self):
        self.texts = []

    def apply(self, entries):
        self.texts += [bytes(entry.data).decode() for entry in entries]

    def query(self, data):
        return json.dumps(self.texts).encode()

    def save_snapshot(self, writer):
        writer.write(self.query(b""))

    def restore_snapshot(self, reader):
        self.texts = json.loads(reader.read())


class Tenants(libraft.GroupFactory):
    def start(self, group):
        return Tenant(), SHORT_LOG

    def delete(self, group):
        raise AssertionError("no group was deleted")


def main():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    node_id, folder, archive = int(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]
    members = dict(enumerate(sys.argv[4:], start=1))
    # These change what a node sends, and an older one must still understand it.
    newer = {"zone": f"zone-{node_id}", "snapshot_compression": True}
    known = inspect.signature(libraft.Node.open).parameters
    with libraft.Node.open(
        cluster="upgrade",
        node_id=node_id,
        directory=folder / "raft",
        listen_address=members[node_id],
        cluster_key=os.environ["LIBRAFT_CLUSTER_KEY"],
        clients_max=32,
        **{name: value for name, value in newer.items() if name in known},
    ) as node:
        shared = {"initial_members": members, "backup_to": libraft.DirectoryStorage(archive)}
        shared["backup_interval_ms"] = 1000
        node.start_catalog(CATALOG, Tenants(), **shared)
        node.start_store(STORE, **shared, **SHORT_LOG)
        node.start_group(LEDGER, Ledger(folder), **shared, **SHORT_LOG)
        signal.sigwait([signal.SIGTERM])


if __name__ == "__main__":
    main()
