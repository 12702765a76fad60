"""Commands of libraft.sqlite at the limits of a group, and of SQLite."""

import contextlib
import os
import sqlite3
import time
from typing import Any

import pytest
from libraft.sqlite import Database, SqliteStateMachine
from libraft.testing import Cluster


def test_a_migration_has_no_timeout_and_parts_fit_any_proposal_limit(tmp_path: Any) -> None:
    class Slow(SqliteStateMachine):
        schema = "CREATE TABLE t(a)"

        def is_migration(self, command: Any) -> bool:
            return True

        def execute(self, connection: sqlite3.Connection, command: Any) -> None:
            time.sleep(0.5)
            connection.execute("INSERT INTO t VALUES (?)", [os.urandom(1 << 20)])

    def start(node: Any) -> Database:
        machine = Slow(node.directory / "slow.db")
        limits = {"evaluate_timeout_ms": 100, "proposal_bytes_max": 1 << 16}
        return Database(node.start_group(1, machine, **limits), machine)

    with Cluster(start, size=1, directory=tmp_path, tick_ms=20) as cluster:
        cluster[1].propose("fill", timeout=60)
        with cluster[1].read() as connection:
            assert connection.execute("SELECT length(a) FROM t").fetchall() == [(1 << 20,)]


def alone(machine: SqliteStateMachine, directory: Any) -> Cluster[Database]:
    return Cluster(
        lambda node: Database(node.start_group(1, machine), machine), size=1, directory=directory
    )


class Scripted(SqliteStateMachine):
    schema = (
        "CREATE VIRTUAL TABLE r USING rtree(id, a, b); INSERT INTO r VALUES (1, 0, 1), (2, 0, 1)"
    )

    def configure(self, connection: sqlite3.Connection) -> None:
        connection.execute("PRAGMA temp_store = FILE")
        connection.create_function("token", 0, lambda: os.urandom(4))

    def execute(self, connection: sqlite3.Connection, command: Any) -> None:
        for _ in connection.execute("SELECT id FROM r WHERE a >= 0 LIMIT ?", [command["rows"]]):
            with contextlib.suppress(sqlite3.OperationalError):
                connection.execute("UPDATE r SET b = 5")
        connection.execute(command["sql"])


def test_a_write_that_a_read_has_locked_out_and_temporary_files_fail_no_member(
    tmp_path: Any,
) -> None:
    with alone(Scripted(tmp_path / "a.db"), tmp_path) as cluster:
        cluster[1].propose({"rows": 2, "sql": "CREATE TABLE t(a)"})
        cluster[1].propose({"rows": 0, "sql": "INSERT INTO t VALUES (1)"})
        with cluster[1].read() as connection:
            assert connection.execute("SELECT count(*) FROM t").fetchall() == [(1,)]


def test_a_schema_takes_no_value_that_may_differ_between_members(tmp_path: Any) -> None:
    class Seeded(Scripted):
        schema = "CREATE TABLE u(id DEFAULT (token()), name); INSERT INTO u(name) VALUES ('admin')"

    with pytest.raises(RuntimeError, match=r"calls token\(\)"):
        Seeded(tmp_path / "a.db").open()
