"""Which limits of a group hold for the commands of libraft.sqlite."""

import os
import sqlite3
import time
from typing import Any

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
