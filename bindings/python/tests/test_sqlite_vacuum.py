"""libraft.sqlite gives back the space of deleted rows, and no command can tell."""

import contextlib
import io
import os
import sqlite3
import subprocess
import sys
from pathlib import Path
from typing import Any

import libraft
import pytest
from libraft.sqlite import CommandError, Database, comparison
from libraft.sqlite.encoding import VACUUM
from libraft.testing import ClusterNode
from libraft.testing.fixtures import ClusterFactory
from test_sqlite_machine import INSERT, Machine, OpenMachine, files_limited_to
from test_sqlite_machine import open_machine as open_machine

MIB = 1 << 20
FILL = """
    INSERT INTO t(a) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
    SELECT zeroblob(3000) FROM n
"""
# A plain VACUUM renumbers `plain`, sorts the schema, and drops `sqlite_sequence`.
AWKWARD = """
    CREATE TABLE gone(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE gone;
    CREATE VIEW early AS SELECT 1;
    CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES ('word');
    CREATE INDEX by_at ON t(at);
    CREATE TABLE keyed(a PRIMARY KEY, b AS (a + 1)) WITHOUT ROWID; INSERT INTO keyed VALUES (1);
    CREATE TABLE indexed(a UNIQUE); INSERT INTO indexed(rowid, a) VALUES (8, 'x');
    CREATE TABLE plain(a); INSERT INTO plain(rowid, a) VALUES (5, 'x'), (9, 'y');
    PRAGMA user_version = 7; ANALYZE
"""
CRASHES = """
import os, resource, signal, sys
from libraft.sqlite.encoding import VACUUM
from test_sqlite_machine import Machine

machine = Machine(sys.argv[1])
machine.open()
signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
resource.setrlimit(resource.RLIMIT_FSIZE, (int(sys.argv[2]),) * 2)
machine.send(VACUUM)
"""


def thinned(machine: Machine, kept: int = 10) -> Machine:
    machine.run(FILL)
    machine.run(lambda connection: connection.executescript(AWKWARD).fetchall())
    machine.run(f"DELETE FROM t WHERE id > {kept}", idempotency_key="k")
    return machine


def size_bytes(path: Path) -> int:
    return sum(file.stat().st_size for file in path.parent.glob(f"{path.name}*"))


def state(machine: Machine) -> Any:
    """What a comparison of states sees, and the order of the schema."""

    class Kept(io.BytesIO):
        def close(self) -> None:
            self.written = self.getvalue()
            super().close()

    view, rows = machine.prepare_snapshot(), Kept()
    try:
        comparison.write_rows(view.connection, rows)  # type: ignore[arg-type]
        return rows.written, view.connection.own("SELECT rowid, name FROM sqlite_master")
    finally:
        machine.release_snapshot(view)


def test_a_member_that_has_vacuumed_equals_one_that_has_not(open_machine: OpenMachine) -> None:
    small, large = thinned(open_machine("small")), thinned(open_machine("large"))
    small.send(VACUUM)
    with contextlib.suppress(libraft.UsageError):
        large.send(b"neither a command nor a vacuum")
    assert size_bytes(small.path) < MIB < 8 * MIB < size_bytes(large.path)
    assert state(small) == state(large)
    for sql in ("INSERT INTO plain VALUES (0) RETURNING rowid", "SELECT * FROM f('word')", INSERT):
        assert small.run(sql) == large.run(sql)
    assert state(open_machine("small")) == state(large)


def test_an_open_read_keeps_its_state_and_only_delays_the_space(open_machine: OpenMachine) -> None:
    machine = thinned(open_machine())
    with machine.read() as connection:
        machine.send(VACUUM)
        machine.run(INSERT)
        assert connection.execute("SELECT count(*) FROM t").fetchone() == (10,)
    assert machine.count() == 11
    assert size_bytes(machine.path) < MIB


def test_a_vacuum_without_space_fails_and_the_member_continues(open_machine: OpenMachine) -> None:
    thinned(open_machine(), kept=1000)
    machine = open_machine()
    before = state(machine)
    with files_limited_to(MIB), pytest.raises(CommandError, match="disk"):
        machine.send(VACUUM)
    assert state(machine) == before
    assert not list(machine.path.parent.glob("*received*"))
    assert machine.run(INSERT) == [[1001]]


@pytest.mark.parametrize("phase", ["copy", "replacement"])
def test_a_crash_in_a_vacuum_loses_nothing(open_machine: OpenMachine, phase: str) -> None:
    """A file that reaches its limit kills the process. The WAL is larger than the copy."""
    reference = thinned(open_machine("reference"), kept=1000)
    reference.send(VACUUM)
    limit_bytes = MIB if phase == "copy" else reference.path.stat().st_size + 2 * 4096
    path = reference.path.with_name("crashing.db")
    with contextlib.closing(sqlite3.connect(path)) as copy:
        with thinned(open_machine("source"), kept=1000).read() as connection:
            connection.backup(copy)
    search_path = os.pathsep.join([str(Path(__file__).parent), *sys.path])
    command = [sys.executable, "-B", "-c", CRASHES, str(path), str(limit_bytes)]
    crashed = subprocess.run(command, env={**os.environ, "PYTHONPATH": search_path}, check=False)
    assert crashed.returncode < 0
    assert (Path(f"{path}-wal").stat().st_size > MIB) == (phase == "replacement")
    machine = open_machine("crashing")
    assert state(machine) == state(reference)
    assert not list(path.parent.glob("*received*"))


def test_all_members_a_backup_and_a_new_member_are_small_after_a_vacuum(
    libraft_cluster: ClusterFactory, tmp_path: Path
) -> None:
    def start(node: ClusterNode) -> Database:
        machine = Machine(node.directory / "t.db")
        group = node.start_group(1, machine, retained_entries=0, proposal_timeout_ms=60_000)
        return Database(group, machine)

    cluster = libraft_cluster(start)
    cluster[1].propose(FILL)
    cluster[1].propose("DELETE FROM t WHERE id > 10")
    # The read keeps the file of this member large, but not its backup.
    with cluster[1].read():
        cluster[1].vacuum()
        assert cluster[1].group.backup(libraft.DirectoryStorage(tmp_path)).result().bytes < MIB
    for node_id in cluster.node_ids:
        cluster[node_id].mark()
        cluster[node_id].group.take_snapshot().result()
    cluster.empty(3)
    cluster.start(3)
    for node_id in cluster.node_ids:
        with cluster[node_id].read() as connection:
            assert connection.execute("SELECT count(*) FROM t").fetchone() == (10,)
        assert size_bytes(cluster[node_id].machine.path) < MIB
