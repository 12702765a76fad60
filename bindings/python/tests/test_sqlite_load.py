"""libraft.sqlite: a database begins as an existing file."""

import contextlib
import sqlite3
from pathlib import Path

import pytest
from conftest import ALONE, OpenNode, fails
from libraft import Code
from libraft.sqlite import CommandError, Database, DatabaseClient, decode_result, loading
from libraft.sqlite.encoding import Position, Proposal
from libraft.testing import ClusterNode
from libraft.testing.fixtures import ClusterFactory
from test_sqlite_machine import INSERT, OLD, Machine, OpenMachine, as_effects
from test_sqlite_machine import open_machine as open_machine

# More than an entry can hold, with a layout that a member's file must not have.
EXISTING = """
    PRAGMA page_size = 1024; PRAGMA auto_vacuum = FULL; PRAGMA journal_mode = WAL;
    PRAGMA user_version = 9;
    CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a);
    CREATE INDEX by_day ON t(date(a));
    INSERT INTO t VALUES (41, randomblob({}));
    CREATE TABLE plain(a); INSERT INTO plain(rowid, a) VALUES (5, 'x');
    CREATE VIRTUAL TABLE notes USING fts5(body); INSERT INTO notes VALUES ('some words');
    ANALYZE
"""


def start(node: ClusterNode) -> Database:
    machine = Machine(node.directory / "t.db")
    group = node.start_group(1, machine, retained_entries=0, proposal_timeout_ms=60_000)
    return Database(group, machine)


def test_all_members_begin_with_the_file_and_a_second_load_is_refused(
    libraft_cluster: ClusterFactory, tmp_path: Path
) -> None:
    cluster, path = libraft_cluster(start), tmp_path / "existing.db"
    with contextlib.closing(sqlite3.connect(path)) as existing:  # its changes are in its WAL
        existing.executescript(EXISTING.format(9 << 20))
        cluster[cluster.leader() % 3 + 1].load(path)
    assert cluster[1].propose(INSERT) == [[42]]
    with pytest.raises(CommandError, match="has had a command"):
        cluster[2].load(path)
    for node_id in cluster.node_ids:
        cluster[node_id].group.take_snapshot().result()
    cluster.empty(3)
    cluster.start(3)
    sql = (
        "SELECT max(length(t.a)), count(*), plain.rowid, body, user_version, page_size "
        "FROM t, plain, notes('words'), pragma_user_version, pragma_page_size"
    )
    for node_id in cluster.node_ids:
        with cluster[node_id].read() as connection:
            assert connection.execute(sql).fetchall() == [(9 << 20, 2, 5, "some words", 9, 4096)]


def test_a_client_loads_the_file_of_a_former_member_after_files_that_are_refused(
    libraft_cluster: ClusterFactory, tmp_path: Path
) -> None:
    former = libraft_cluster(start, size=1)
    former[1].propose(INSERT, idempotency_key="k")
    path = former[1].machine.path
    former.stop(1)
    (tmp_path / "text.db").write_text("no database" * 100)
    with contextlib.closing(sqlite3.connect(tmp_path / "wide.db")) as wide:
        wide.executescript("PRAGMA encoding = 'UTF-16'; CREATE TABLE t(a)")

    with libraft_cluster(start, size=1).node(1).node.client() as client:
        database = DatabaseClient(client)
        for name in ("text.db", "wide.db", "missing.db"):
            with fails(Code.INVALID_ARGUMENT, f"{name} cannot be loaded"):
                database.load(tmp_path / name)
        database.load(path)
        assert database.propose(INSERT, idempotency_key="k") == [[2]]


def test_a_load_is_refused_while_every_member_runs_the_commands(
    open_node: OpenNode, tmp_path: Path
) -> None:
    class Older(Machine):
        evaluates_from = None

    machine = Older(tmp_path / "t.db")
    database = Database(open_node().start_group(1, machine, initial_members=ALONE), machine)
    with contextlib.closing(sqlite3.connect(tmp_path / "existing.db")) as existing:
        existing.executescript(EXISTING.format(1))
    with fails(Code.INVALID_ARGUMENT, "feature level 3"):
        database.load(tmp_path / "existing.db")


@as_effects
def test_each_part_may_be_repeated_and_an_interrupted_load_has_no_effect(
    open_machine: OpenMachine, tmp_path: Path
) -> None:
    def requests() -> list[bytes]:
        fields = (Position(OLD), Position(OLD), 0, machine.schema_hash)
        commands = loading.commands(tmp_path / "existing.db", machine.configure)
        return [Proposal(command, 0, key, *fields).encode() for command, key in commands]

    with contextlib.closing(sqlite3.connect(tmp_path / "existing.db")) as existing:
        existing.executescript(EXISTING.format(1 << 20))
    machine = open_machine()
    first, second = requests(), requests()
    machine.lead([*first[:-1], second[0]])
    with pytest.raises(CommandError, match="interrupted"):
        machine.send(first[-1])
    for request in second:
        assert machine.count() == 0
        machine = open_machine()
        assert [decode_result(one) for one in machine.lead([request, request])] == [None, None]
    assert machine.run(INSERT) == [[42]]
