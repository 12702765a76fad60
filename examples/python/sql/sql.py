#!/usr/bin/env python3
r"""sql: SQLite, replicated. Every process has the whole database in a file.

Changes go through libraft, which passes them to every process in the same order (Database.apply).
They are safe as long as a majority of the processes survives. A client may connect to any process.

Three processes form a group. Give each the same three --member, at every start:

    M="--member 1=127.0.0.1:7001 --member 2=127.0.0.1:7002 --member 3=127.0.0.1:7003"
    sql.py --node 1 --directory data-1 --listen 127.0.0.1:7001 --clients 127.0.0.1:8001 $M
    sql.py --node 2 --directory data-2 --listen 127.0.0.1:7002 --clients 127.0.0.1:8002 $M
    sql.py --node 3 --directory data-3 --listen 127.0.0.1:7003 --clients 127.0.0.1:8003 $M

A process that joins later starts without --member. Ask the leader to add it:

    sql.py --node 4 --directory data-4 --listen 127.0.0.1:7004 --clients 127.0.0.1:8004
    printf '.add 4 127.0.0.1:7004\n.promote 4\n' | nc -N 127.0.0.1 8001

The requests and answers are those of examples/c/sql.c, which explains them, and what keeps the
databases equal. Do not mix processes of both in one cluster: this one makes other random numbers.

This needs Python 3.11, which has the codes of SQLite's errors.
"""

import argparse
import functools
import json
import logging
import os
import random
import signal
import socketserver
import sqlite3
import sys
import threading
import time
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import libraft
from libraft import Change

LINE_BYTES_MAX = 4 << 20
VALUE_BYTES_MAX = 16 << 20
RESULT_BYTES_MAX = 1 << 20  # of a change, such as INSERT ... RETURNING
ROWS_BYTES_MAX = 64 << 20  # of a SELECT
COPY_BYTES = 1 << 20
SIZES = "%20d %20d\n"  # the beginning of a snapshot

# These errors may affect a single process. Others are results, since every process gets them.
FAILURES = {
    sqlite3.SQLITE_BUSY,
    sqlite3.SQLITE_CANTOPEN,
    sqlite3.SQLITE_CORRUPT,
    sqlite3.SQLITE_FULL,
    sqlite3.SQLITE_INTERNAL,
    sqlite3.SQLITE_INTERRUPT,
    sqlite3.SQLITE_IOERR,
    sqlite3.SQLITE_NOMEM,
    sqlite3.SQLITE_NOTADB,
    sqlite3.SQLITE_PROTOCOL,
}
REFUSED = {
    sqlite3.SQLITE_TRANSACTION,
    sqlite3.SQLITE_SAVEPOINT,
    sqlite3.SQLITE_ATTACH,
    sqlite3.SQLITE_DETACH,
    sqlite3.SQLITE_CREATE_TEMP_INDEX,
    sqlite3.SQLITE_CREATE_TEMP_TABLE,
    sqlite3.SQLITE_CREATE_TEMP_TRIGGER,
    sqlite3.SQLITE_CREATE_TEMP_VIEW,
}


def authorize(action: int, one: str | None, two: str | None, *_: str | None) -> int:
    if action in (sqlite3.SQLITE_ANALYZE, sqlite3.SQLITE_READ, sqlite3.SQLITE_SELECT):
        return sqlite3.SQLITE_OK
    if action == sqlite3.SQLITE_PRAGMA and one not in ("data_version", "page_size"):
        return sqlite3.SQLITE_DENY
    is_ours = "libraft_applied" in ((one or "").lower(), (two or "").lower())
    return sqlite3.SQLITE_DENY if is_ours or action in REFUSED else sqlite3.SQLITE_OK


def connect(path: Path, mode: str) -> sqlite3.Connection:
    """There is no cache of statements, because what the program itself has prepared is allowed."""
    return sqlite3.connect(
        f"{path.absolute().as_uri()}?mode={mode}",
        uri=True,
        timeout=10,
        isolation_level=None,
        check_same_thread=False,
        cached_statements=0,
    )


to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=bytes.hex).encode


def run(db: sqlite3.Connection, request: str, bytes_max: int) -> list[str]:
    """Runs SQL, [SQL, PARAMETER ...], or a list of these. Returns a line for each row."""
    parsed = json.loads(request) if request.startswith("[") else [request]
    lines, length = [], 0
    for sql, *parameters in parsed if isinstance(parsed[0], list) else [parsed]:
        # The authorizer does not see all that can refer to a table, such as foreign keys.
        if bytes_max == RESULT_BYTES_MAX and "libraft_applied" in sql.lower():
            raise ValueError("libraft_applied belongs to this program")
        for row in db.execute(sql, parameters):
            lines.append(to_json(row))
            length += len(lines[-1])
            if length > bytes_max:
                raise ValueError("too many rows; use LIMIT")
    return lines


# ---------------------------------------------------------------- the state machine


class View(NamedTuple):
    """A view of the database while it changes: the file, and the beginning of the write-ahead log.

    As long as the transaction of `db` is open, SQLite changes neither, and only appends to the log.
    """

    db: sqlite3.Connection
    log_bytes: int  # 0 if the file alone has everything


class Database(libraft.OnDiskStateMachine[View]):
    def __init__(self, directory: Path) -> None:
        self.path = directory / "sql.db"
        self.log = directory / "sql.db-wal"
        self.received = directory / "received.db"
        self.random = random.Random()
        self.entry_ms = 0
        self.clock = sqlite3.connect(":memory:", check_same_thread=False)

    def open(self) -> int:
        # This descriptor stays open: to close one would release SQLite's locks of the file.
        self.file = os.open(self.path, os.O_RDONLY | os.O_CREAT, 0o666)
        self.writer = connect(self.path, "rw")
        for statement in (
            "PRAGMA journal_mode = WAL",
            "PRAGMA synchronous = NORMAL",  # see `sync`
            "PRAGMA foreign_keys = ON",
            "CREATE TABLE IF NOT EXISTS libraft_applied(entry INTEGER NOT NULL)",
        ):
            self.writer.execute(statement)
        self.writer.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, VALUE_BYTES_MAX)
        self.replace_functions()
        # After a crash of the process alone, the database has more than what is durable.
        self.sync()
        [index] = self.writer.execute("SELECT max(entry) FROM libraft_applied").fetchone()
        return index or 0

    def replace_functions(self) -> None:
        """Functions get the time and random numbers from the entry."""
        new = functools.partial(self.writer.create_function, deterministic=True)
        for name in ("date", "time", "datetime", "julianday", "unixepoch"):
            new(name, -1, functools.partial(self.call_with_time, name, 0))
        new("strftime", -1, functools.partial(self.call_with_time, "strftime", 1))
        for name in ("date", "time"):
            new(f"current_{name}", 0, functools.partial(self.call_with_time, name, 0))
        new("current_timestamp", 0, functools.partial(self.call_with_time, "datetime", 0))
        self.writer.create_function("random", 0, lambda: self.random.getrandbits(64) - (1 << 63))
        self.writer.create_function("randomblob", 1, self.randomblob)
        for name in ("total_changes", "sqlite_version", "sqlite_source_id", "timediff"):
            self.writer.create_function(name, -1, refuse)

    def call_with_time(self, name: str, place: int, *arguments: object) -> object:
        """Calls SQLite's own function, with the time of the entry in place of `now`."""
        values = list(arguments)
        given = values[place] if len(values) > place else "now"
        text = given.decode(errors="replace") if isinstance(given, bytes) else str(given)
        # SQLite reads a text up to its first zero. Newer versions take `subsec` for `now`, too.
        text = text.partition("\0")[0].lower()
        if text in ("now", "subsec", "subsecond"):
            now = [self.entry_ms / 1000, "unixepoch"]
            values[place : place + 1] = now if text == "now" else [*now, text]
        marks = ", ".join("?" * len(values))
        return self.clock.execute(f"SELECT {name}({marks})", values).fetchone()[0]

    def randomblob(self, length: int) -> bytes:
        if length > VALUE_BYTES_MAX:
            raise ValueError("too long")
        return self.random.randbytes(max(length, 1))

    def apply(self, entries: list[libraft.Entry]) -> list[bytes]:
        return [self.apply_entry(entry) for entry in entries]

    def apply_entry(self, entry: libraft.Entry) -> bytes:
        """An entry is the time in milliseconds, a space, and the request.

        Each entry has a transaction of its own. With this module, only the end of a transaction
        tells whether deferred foreign keys are resolved, and that must not depend on the other
        entries in the batch. It costs little, since nothing is synced.
        """
        milliseconds, _, request = entry.data.decode().partition(" ")
        self.entry_ms = int(milliseconds)
        self.random.seed(entry.index)
        try:
            return self.run_entry(entry.index, request)
        except (MemoryError, OSError):
            raise
        except Exception as error:
            code = getattr(error, "sqlite_errorcode", 0)
            # CORRUPT_VTAB is the answer of a full-text index to its integrity check.
            if code != sqlite3.SQLITE_CORRUPT_VTAB and code & 0xFF in FAILURES:
                raise
            self.run_entry(entry.index, None)
            return refusal(error)

    def run_entry(self, index: int, request: str | None) -> bytes:
        self.writer.execute("BEGIN IMMEDIATE")
        try:
            # This also sets changes() and last_insert_rowid(), which a restart would change.
            self.writer.execute("REPLACE INTO libraft_applied(rowid, entry) VALUES (1, ?)", [index])
            before = self.writer.total_changes
            lines = []
            if request is not None:
                self.writer.set_authorizer(authorize)
                lines = run(self.writer, request, RESULT_BYTES_MAX)
                self.writer.set_authorizer(None)
            lines.append(f"ok {index} {self.writer.total_changes - before}\n")
            self.writer.execute("COMMIT")
            return "\n".join(lines).encode()
        except BaseException:
            self.writer.set_authorizer(None)
            if self.writer.in_transaction:
                self.writer.execute("ROLLBACK")
            raise

    def sync(self) -> None:
        """SQLite does not sync its write-ahead log at each transaction, since libraft has a log of
        its own. What has left the write-ahead log is durable already."""
        for path in (self.log, self.log.parent):
            descriptor = os.open(path, os.O_RDONLY)
            os.fsync(descriptor)
            os.close(descriptor)

    def prepare_snapshot(self) -> View:
        db = connect(self.path, "ro")
        # The transaction comes first, so that the log cannot be reset after it was measured.
        db.execute("BEGIN")
        db.execute("SELECT entry FROM libraft_applied").fetchone()
        _, frames, moved = self.writer.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()
        [page_bytes] = db.execute("PRAGMA page_size").fetchone()
        if frames < 0:
            db.close()
            raise RuntimeError("another process moves the write-ahead log into the database")
        # Old readers can keep SQLite from moving the whole log into the file.
        return View(db, 32 + frames * (24 + page_bytes) if moved < frames else 0)

    def save_snapshot(self, prepared: View, writer: libraft.SnapshotWriter) -> None:
        """This runs while more entries are applied."""
        file_bytes = os.fstat(self.file).st_size
        writer.write((SIZES % (file_bytes, prepared.log_bytes)).encode())
        with open(self.log, "rb") as log:
            for file, length in ((self.file, file_bytes), (log.fileno(), prepared.log_bytes)):
                for at in range(0, length, COPY_BYTES):
                    writer.write(os.pread(file, min(COPY_BYTES, length - at), at))

    def release_snapshot(self, prepared: View) -> None:
        prepared.db.close()

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        """Replaces the whole database in one transaction. So a crash leaves the old state or the
        new one, and concurrent readers are not disturbed.
        """
        received_log = self.received.with_name("received.db-wal")
        sizes = reader.read(len(SIZES % (0, 0))).split()
        for path, length in zip((self.received, received_log), map(int, sizes), strict=True):
            with open(path, "wb") as file:
                while file.tell() < length:
                    if not (data := reader.read(min(COPY_BYTES, length - file.tell()))):
                        raise EOFError("the snapshot is cut off")
                    file.write(data)
        with closing(connect(self.received, "rw")) as source:
            source.execute("UPDATE libraft_applied SET entry = ?", [reader.info.index])
            source.backup(self.writer)
        self.sync()
        self.received.unlink()


def refuse(*_: object) -> None:
    raise ValueError("this function could differ between the replicas")


def refusal(error: Exception) -> bytes:
    return f"error SQL rejected final {error}".replace("\n", " ").encode() + b"\n"


# ---------------------------------------------------------------- the requests of clients


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, address: tuple[str, int], group: libraft.Group, path: Path) -> None:
        super().__init__(address, Client)
        self.group, self.path = group, path


class Client(socketserver.StreamRequestHandler):
    server: Server
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with closing(connect(self.server.path, "ro")) as self.db:
            self.db.set_authorizer(authorize)
            # A line that is longer than any request, or cut off, ends the connection.
            while (line := self.rfile.readline(LINE_BYTES_MAX)).endswith(b"\n"):
                if request := line.decode(errors="replace").strip():
                    self.wfile.write(self.answer(request))

    def answer(self, request: str) -> bytes:
        try:
            if not request.startswith("."):
                return self.run(request)
            name, _, arguments = request.partition(" ")
            return self.command(name, arguments)
        except libraft.Error as error:
            message = str(error.message).replace("\n", " | ")
            again = "retriable" if error.retriable else "final"
            return f"error {error.code.name} {error.outcome} {again} {message}\n".encode()
        except ValueError as error:
            return f"error INVALID_ARGUMENT rejected final {error}\n".encode()

    def run(self, request: str) -> bytes:
        try:
            return "\n".join([*run(self.db, request, ROWS_BYTES_MAX), "ok\n"]).encode()
        except sqlite3.Error:
            # It is a change, or names a table that this process does not have yet.
            entry = f"{time.time_ns() // 1_000_000} {request}"
            return self.server.group.propose(entry.encode()).result().result
        except (ArithmeticError, LookupError, RecursionError, TypeError, ValueError) as error:
            return refusal(error)

    def command(self, name: str, arguments: str) -> bytes:
        group = self.server.group
        node, _, address = arguments.partition(" ")
        if name == ".linearizable":
            # After this, the database of this process has everything that was acknowledged before.
            group.read_index().result()
            return self.run(arguments)
        if name == ".status":
            now = group.status()
            leader = now.leader.node_id if now.leader else 0
            return (
                f"ok role={now.role} term={now.term} leader={leader} first={now.first_index} "
                f"last={now.last_index} commit={now.commit_index} applied={now.applied_index} "
                f"snapshot={now.snapshot_index}\n"
            ).encode()
        if name == ".members":
            rows = [[member.node_id, member.role, member.address] for member in group.members()]
            return "\n".join([*map(json.dumps, rows), "ok\n"]).encode()
        if name == ".transfer":
            group.transfer_leadership(int(node)).result()
        elif name == ".add":
            group.change_membership([Change.add_learner(int(node), address)]).result()
        elif name in (".promote", ".remove"):
            change = Change.promote if name == ".promote" else Change.remove
            group.change_membership([change(int(node))]).result()
        else:
            raise ValueError(
                "there are .linearizable, .status, .members, .add, .promote, .remove and .transfer"
            )
        return b"ok\n"


# ---------------------------------------------------------------- the program


def read_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="sql", allow_abbrev=False)
    parser.add_argument("--node", type=int, required=True, metavar="N")
    parser.add_argument("--directory", type=Path, required=True, metavar="DIR")
    parser.add_argument("--listen", default="127.0.0.1:0", metavar="HOST:PORT")
    parser.add_argument("--clients", required=True, metavar="HOST:PORT")
    parser.add_argument("--member", action="append", default=[], metavar="N=HOST:PORT")
    parser.add_argument("--snapshot-entries", type=int, default=100_000, metavar="N")
    parser.add_argument("--retained-entries", type=int, default=10_000, metavar="N")
    return parser.parse_args()


def main() -> None:
    arguments = read_arguments()
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="sql: %(name)s: %(message)s")
    os.environ["TZ"] = "UTC0"  # for datetime(..., 'localtime')
    time.tzset()
    # Block these signals before any thread starts, because `sigwait` below waits for them.
    ending = {signal.SIGTERM, signal.SIGINT}
    signal.pthread_sigmask(signal.SIG_BLOCK, ending)
    arguments.directory.mkdir(parents=True, exist_ok=True)
    database = Database(arguments.directory)
    members = [member.split("=", 1) for member in arguments.member]
    host, _, port = arguments.clients.rpartition(":")
    with libraft.Node.open(
        cluster="sql",
        node_id=arguments.node,
        directory=arguments.directory / "raft",
        listen_address=arguments.listen,
        # The same secret for all processes: raftctl cluster-key
        cluster_key=os.environ.get("LIBRAFT_CLUSTER_KEY", ""),
    ) as node:
        group = node.start_group(
            1,
            database,
            initial_members={int(number): address for number, address in members},
            snapshot_entries=arguments.snapshot_entries,
            retained_entries=arguments.retained_entries,
        )
        with Server((host, int(port)), group, database.path) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            signal.sigwait(ending)
            server.shutdown()
    database.writer.close()  # moves the write-ahead log into the database


if __name__ == "__main__":
    main()
