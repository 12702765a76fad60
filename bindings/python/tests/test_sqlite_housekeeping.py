"""libraft.sqlite: temporary data, the size of the WAL, and commands that share a transaction."""

import asyncio
import concurrent.futures
import contextlib
import os
import random
import sqlite3
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from conftest import TIMEOUT_S
from libraft.sqlite import Database, SqliteStateMachine, encode_command, file, gate
from libraft.sqlite.encoding import Position, Proposal, command_bytes
from libraft.testing import ClusterNode, entries
from libraft.testing.fixtures import ClusterFactory
from test_sqlite_machine import INSERT, OLD, Machine, OpenMachine, as_commands, files_limited_to
from test_sqlite_machine import machine as machine
from test_sqlite_machine import open_machine as open_machine

LARGE = "INSERT INTO t(a) VALUES (zeroblob(1100000))"
SORTS = """
import sys
from libraft.sqlite import SqliteStateMachine, decode_result, encode_command
from libraft.testing import entries

class Sorting(SqliteStateMachine):
    schema = '''CREATE TABLE t AS
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
        SELECT randomblob(1000) AS a FROM n'''

    def execute(self, connection, command):
        connection.execute(command)

machine = Sorting(sys.argv[1])
machine.open()
with machine.read() as connection:
    connection.execute("SELECT a FROM t ORDER BY a").fetchall()
decode_result(*machine.apply(entries(encode_command("CREATE INDEX by_a ON t(a)"))))
"""


def test_large_sorts_use_no_temporary_folder(tmp_path: Path) -> None:
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    os.utime(temporary, (0, 0))
    environment = {**os.environ, "SQLITE_TMPDIR": str(temporary)}  # SQLite reads it once
    subprocess.run([sys.executable, "-c", SORTS, tmp_path / "t.db"], env=environment, check=True)
    assert temporary.stat().st_mtime == 0


@pytest.fixture
def small_wal(monkeypatch: pytest.MonkeyPatch) -> None:
    """One LARGE command exceeds the limit, and no wait ends by itself."""
    monkeypatch.setattr(file, "WAL_BYTES_MAX", 1 << 20)
    monkeypatch.setattr(gate, "WAIT_MAX_S", 10 * TIMEOUT_S)


def wal_bytes(machine: SqliteStateMachine) -> int:
    return Path(f"{machine.path}-wal").stat().st_size


def elsewhere(call: Callable[[], Any]) -> Any:
    return concurrent.futures.ThreadPoolExecutor().submit(call).result(TIMEOUT_S)


@pytest.mark.usefixtures("small_wal")
def test_a_new_read_waits_until_a_large_wal_is_truncated_and_commands_do_not(
    libraft_cluster: ClusterFactory,
) -> None:
    def start(node: ClusterNode) -> Database:
        machine = Machine(node.directory / "t.db")
        return Database(node.start_group(1, machine), machine)

    async def read(**options: Any) -> tuple[int, int]:
        async with database.aread(local=True, **options) as connection:
            [(count,)] = connection.execute("SELECT count(*) FROM t")
            return count, wal_bytes(database.machine)

    async def hold(may_end: asyncio.Event) -> None:
        async with database.aread(local=True):
            await may_end.wait()

    async def main() -> None:
        await database.apropose(INSERT)
        may_end = asyncio.Event()
        old = asyncio.create_task(hold(may_end))
        await database.apropose(LARGE)
        new = asyncio.create_task(read(timeout=None))
        await database.apropose(INSERT)
        assert (await read(timeout=0))[1] > 1 << 20
        assert not new.done()
        may_end.set()
        await old
        assert await asyncio.wait_for(new, TIMEOUT_S) == (3, 0)

    database = libraft_cluster(start, size=1)[1]
    asyncio.run(main())


@pytest.mark.usefixtures("small_wal")
def test_no_read_waits_for_its_outer_read_a_snapshot_or_an_old_read(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    def nested() -> Any:
        with machine.read():
            machine.run(LARGE)
            return machine.count(), machine.count()

    assert elsewhere(nested) == (1, 1)
    view = machine.prepare_snapshot()
    machine.run(LARGE)
    assert elsewhere(machine.count) == 2
    machine.release_snapshot(view)
    with machine.read():
        with monkeypatch.context() as patch:
            patch.setattr(gate, "WAIT_MAX_S", 0)
            machine.run(LARGE)
        assert elsewhere(machine.count) == 3
    machine.run(INSERT)
    assert wal_bytes(machine) == 0


@pytest.mark.usefixtures("small_wal")
def test_a_checkpoint_that_fails_for_a_read_stops_the_member(machine: Machine) -> None:
    with machine.read():
        machine.run(LARGE)
    with files_limited_to(1 << 20):
        assert machine.count() == 1
    for call in (machine.sync, lambda: machine.run(INSERT)):
        with pytest.raises(sqlite3.OperationalError, match="disk"):
            call()


class Scripted(Machine):
    schema = """
        CREATE TABLE t(id INTEGER PRIMARY KEY, a);
        CREATE TABLE child(t REFERENCES t ON DELETE CASCADE)
    """

    def is_migration(self, command: Any) -> bool:
        return bool(command.startswith("-- migration"))

    def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
        [before] = connection.execute("SELECT changes(), last_insert_rowid()")
        with contextlib.suppress(sqlite3.IntegrityError):
            connection.executescript(command)
        return before


def proposed(command: str, **fields: Any) -> bytes:
    return Proposal(command_bytes(command), 0, formation_base=Position(OLD), **fields).encode()


@as_commands
def test_a_batch_needs_one_statement_of_ours_for_a_command_and_two_more_for_a_key(
    open_machine: OpenMachine,
) -> None:
    class Traced(Machine):
        schema = Scripted.schema

        def configure(self, connection: sqlite3.Connection) -> None:
            connection.set_trace_callback(statements.append)

    statements: list[str] = []
    machine = open_machine(kind=Traced)
    machine.send(proposed(INSERT))
    for has_keys, own in ((False, 1), (True, 3)):
        keys = [b"%d" % number * has_keys for number in range(30)]
        batch = [proposed(INSERT, key=key, since=Position(OLD), expire_through=1) for key in keys]
        statements.clear()
        machine.apply(entries(*batch, first_index=machine.applied_index + 1))
        assert len(statements) <= 30 * (1 + own) + 3


COMMANDS = [
    *["INSERT INTO t(a) VALUES (random()), (random())"] * 6,
    "INSERT INTO child SELECT max(id) FROM t",
    "DELETE FROM t WHERE id % 3 = 0",
    "-- migration\nDELETE FROM t WHERE id % 3 = 1",
    "INSERT INTO t(a) VALUES (0); INSERT INTO missing VALUES (1)",
    "INSERT OR ROLLBACK INTO t(id) SELECT id FROM t",
    "SAVEPOINT mine; INSERT INTO t(a) VALUES (0)",
    "ROLLBACK TO mine",
    "INSERT INTO later SELECT max(id) + 1 FROM t",
    "DELETE FROM later",
    "DROP TABLE later",
    "CREATE TABLE later(t REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
]
# Each commit adds a segment to the index.
FULL_TEXT = [
    "CREATE VIRTUAL TABLE f USING fts5(a)",
    *["INSERT INTO f VALUES ('word')"] * 3,
    "INSERT INTO t(a) SELECT count(*) FROM f_data",
]


def test_no_result_and_no_row_depends_on_how_commands_are_batched(
    open_machine: OpenMachine,
) -> None:
    choices = random.Random(1)
    log = [encode_command("SELECT 1"), b"no command"]
    if open_machine().has_effects:
        log = [proposed("SELECT 1")] * 2  # a refusal would have no entry, and so no index
    for index in range(3, 600):
        key = choices.choice([b"", b"%d" % choices.randrange(20)])
        since, expired = Position(OLD, index - choices.randrange(3)), max(0, index // 10 * 10 - 15)
        log.append(proposed(choices.choice(COMMANDS), key=key, since=since, expire_through=expired))
    log += map(proposed, FULL_TEXT)

    def outcome(batch: int) -> Any:
        machine, results = open_machine(str(batch), Scripted), []
        for at in range(0, len(log), batch):
            if machine.has_effects:
                results += machine.lead(log[at : at + batch])
            else:
                results += machine.apply(entries(*log[at : at + batch], first_index=at + 1))
        with machine.read() as connection:
            tables = ("t", "child", "libraft_keys", "libraft_state", "libraft_applied")
            tables = tables[:-1] if machine.has_effects else tables  # their entries differ
            return results, [connection.execute(f"SELECT * FROM {t}").fetchall() for t in tables]

    assert outcome(1) == outcome(7) == outcome(len(log))
