"""`snapshot_compression`, with the file of a SQLite database as the state."""

import contextlib
import random
import socket
import sqlite3
import threading
from pathlib import Path

import libraft
from conftest import ALONE, TIMEOUT_S, OpenNode, wait_for


class Blob(libraft.StateMachine):
    def __init__(self, state: bytes = b"") -> None:
        self.state = state

    def apply(self, entries: list[libraft.Entry]) -> None:
        pass

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        writer.write(self.state)

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.state = reader.read()


class CountingProxy:
    """Counts the bytes that reach an address through it."""

    def __init__(self) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.counts: list[int] = []

    def serve(self, address: str) -> None:
        host, port = address.split(":")
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listener.accept()
                far = socket.create_connection((host, int(port)))
                threading.Thread(target=self.relay, args=(near, far, self.counts)).start()
                threading.Thread(target=self.relay, args=(far, near, [])).start()

    def relay(self, source: socket.socket, target: socket.socket, counts: list[int]) -> None:
        with source, contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                counts.append(len(data))
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


def database(path: Path) -> bytes:
    draw = random.Random(1)
    words = Path(__file__).read_text().split()
    rows = (
        (f"user{draw.randrange(10**7)}@example.org", " ".join(draw.choices(words, k=12)))
        for _ in range(60_000)
    )
    with contextlib.closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("CREATE TABLE users (mail, note)")
        connection.execute("CREATE INDEX by_mail ON users (mail)")
        connection.executemany("INSERT INTO users VALUES (?, ?)", rows)
    return path.read_bytes()


def bytes_below(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def test_a_database_shrinks_on_disk_on_the_wire_and_in_a_backup(
    open_node: OpenNode, tmp_path: Path
) -> None:
    state = database(tmp_path / "database")
    with open_node(1) as node:
        node.start_group(1, Blob(), initial_members=ALONE).wait_ready(TIMEOUT_S).result()
    leader = open_node(1, snapshot_compression=True)
    group = leader.start_group(1, Blob(state), retained_entries=0)
    group.wait_ready(TIMEOUT_S).result()
    group.propose(b"x").result()
    group.take_snapshot().result()
    stored = bytes_below(tmp_path / "node-1/snapshots")

    # The new member does not have the option.
    proxy = CountingProxy()
    joined = Blob()
    with proxy.listener, open_node(2) as member:
        address = member.status().address
        threading.Thread(target=proxy.serve, args=(address,), daemon=True).start()
        member.start_group(1, joined)
        group.change_membership([libraft.Change.add_learner(2, proxy.address)]).result()
        wait_for(lambda: joined.state == state)
    sent = sum(proxy.counts)
    assert bytes_below(tmp_path / "node-2/snapshots") > len(state)

    archive = libraft.DirectoryStorage(tmp_path / "archive")
    backup = group.backup(archive).result()
    assert backup.written_bytes < bytes_below(tmp_path / "archive") < backup.written_bytes + 4096
    leader.close()
    ratios = [len(state) / size for size in (stored, sent, backup.written_bytes)]
    print(ratios)
    assert 2.3 < min(ratios) < max(ratios) < 1.1 * min(ratios)

    restarted = Blob()
    open_node(1).start_group(1, restarted).wait_ready(TIMEOUT_S).result()
    assert restarted.state == state
    restored = Blob()
    other = open_node(1, directory=tmp_path / "other", snapshot_compression=True)
    group = other.start_group(1, restored, initial_members=ALONE, restore_from=archive)
    group.wait_ready(TIMEOUT_S).result()
    assert restored.state == state
    assert bytes_below(tmp_path / "other/snapshots") < 1.1 * stored
