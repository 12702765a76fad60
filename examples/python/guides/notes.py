"""A state that consists of files, with its snapshots in our own storage. Each run adds a file."""

import shutil
from pathlib import Path

import libraft
from sqlite_storage import SqliteStorage

FOLDER = Path("notes-state")


def clear():
    if FOLDER.exists():
        shutil.rmtree(FOLDER)
    FOLDER.mkdir()


class Notes(libraft.StateMachine):
    def apply(self, entries):
        for entry in entries:
            (FOLDER / str(entry.index)).write_bytes(entry.data)

    def save_snapshot(self, writer):
        writer.write_folder(FOLDER)

    def restore_snapshot(self, reader):
        clear()
        reader.read_folder(FOLDER)


storage = SqliteStorage("notes-snapshots")
with libraft.Node.open(
    cluster="notes", node_id=1, directory="notes-data", snapshot_storage=storage
) as node:
    clear()  # libraft rebuilds the state from a snapshot and the log
    group = node.start_group(1, Notes(), initial_members={1: "127.0.0.1:0"})
    group.propose(b"a note").result()
    group.take_snapshot().result()
    print("notes:", len(list(FOLDER.iterdir())))
