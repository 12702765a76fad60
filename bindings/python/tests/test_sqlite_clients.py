"""libraft.sqlite from a client: commands, queries and watches."""

import asyncio
import concurrent.futures
import contextlib
import sqlite3
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, OpenNode, fails, wait_for
from libraft import Code
from libraft.sqlite import CommandError, Database, DatabaseClient, queries
from libraft.testing.fixtures import ClusterFactory
from test_sqlite_cluster import Gated, Ledger, starter

CENTS = "SELECT cents FROM payments"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)"


class Pausing(Gated):
    """A query that calls `pause()` waits for `may_continue`."""

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self.has_paused, self.may_continue = threading.Event(), threading.Event()

    def configure(self, connection: sqlite3.Connection) -> None:
        connection.row_factory = sqlite3.Row
        connection.create_function("pause", 0, self.pause)

    def pause(self) -> bool:
        self.has_paused.set()
        return self.may_continue.wait(TIMEOUT_S)


@pytest.fixture
def node(open_node: OpenNode) -> libraft.Node:
    return open_node(clients_max=4)


@pytest.fixture
def machine(tmp_path: Path) -> Pausing:
    return Pausing(tmp_path / "ledger.db")


@pytest.fixture
def member(node: libraft.Node, machine: Pausing) -> Database:
    group = node.start_group(1, machine, initial_members=ALONE, proposal_timeout_ms=60_000)
    group.wait_ready(TIMEOUT_S).result()
    return Database(group, machine)


@pytest.fixture
def client(member: Database, tmp_path: Path) -> Iterator[DatabaseClient]:
    with libraft.Client.attach(tmp_path / "node-1", timeout=TIMEOUT_S) as attached:
        yield DatabaseClient(attached)


def test_clients_and_members_share_results_errors_and_keys(
    node: libraft.Node, member: Database, client: DatabaseClient
) -> None:
    with libraft.Client.connect([node.status().address], timeout=TIMEOUT_S) as remote:
        for database in (client, DatabaseClient(remote), member):
            assert database.propose(5, idempotency_key="k", since=database.mark()) == 1
            with pytest.raises(CommandError, match="IntegrityError: CHECK"):
                database.propose(-1)
            with fails(Code.INVALID_ARGUMENT, "used for another command"):
                database.propose(6, idempotency_key="k")
            database.vacuum()
            assert database.query(CENTS) == [(5,)]


def test_a_raw_proposal_is_refused_and_the_group_continues(
    node: libraft.Node, client: DatabaseClient
) -> None:
    with node.client() as raw:
        for data in (b"5", b"LRSQ\xff".ljust(80, b"\0")):
            with fails(Code.ENTRY_REFUSED, "has no command"):
                raw.propose(1, data)
        with fails(Code.QUERY_FAILED, "DatabaseClient"):
            raw.query(1, CENTS.encode())
    assert client.propose(5) == 1


def test_a_keyed_command_is_applied_once_although_its_member_is_lost(
    libraft_cluster: ClusterFactory,
) -> None:
    cluster_key = libraft.generate_cluster_key()
    cluster = libraft_cluster(starter(Gated), clients_max=4, cluster_key=cluster_key)
    status = cluster.node(1).node.status()
    key = libraft.generate_client_key(cluster_key, status.cluster, "web", "write", 3600)
    machines: list[Any] = [cluster[node_id].machine for node_id in cluster.node_ids]
    with libraft.Client.connect([status.address], key, timeout=TIMEOUT_S) as remote:
        client = DatabaseClient(remote)
        client.propose(1)
        for machine in machines:
            machine.gate.clear()
        before = cluster[1].group.status().commit_index
        with concurrent.futures.ThreadPoolExecutor() as threads:
            keyed = threads.submit(client.propose, 2, idempotency_key="k", timeout=TIMEOUT_S)
            try:
                wait_for(lambda: cluster[2].group.status().commit_index > before)
                cluster[1].group.stop()
                wait_for(lambda: cluster[1].group.status().failure)
            finally:
                for machine in machines:
                    machine.gate.set()
            assert keyed.result() == 2
        assert client.query(CENTS) == [(1,), (2,)]


def test_keys_expire_where_only_short_lived_clients_propose(
    node: libraft.Node, member: Database
) -> None:
    Database(member.group, member.machine, idempotency_window_ms=1)
    with node.client() as raw:
        mark = DatabaseClient(raw).mark()
        DatabaseClient(raw).propose(5, idempotency_key="k", since=mark)
        keys = "SELECT * FROM libraft_keys"
        wait_for(lambda: DatabaseClient(raw).propose(1) and not member.query(keys))
        with fails(Code.OUTCOME_LOST, "may have been applied"):
            DatabaseClient(raw).propose(5, idempotency_key="k", since=mark)
        assert DatabaseClient(raw).propose(7, idempotency_key="next")


def test_a_client_follows_a_restore_and_stops_no_member(
    open_node: OpenNode,
    node: libraft.Node,
    member: Database,
    client: DatabaseClient,
    tmp_path: Path,
) -> None:
    archive = libraft.DirectoryStorage(tmp_path / "archive")
    client.propose(1)
    member.group.backup(archive).result()
    client.propose(2)
    node.close()
    (tmp_path / "node-1").rename(tmp_path / "lost")
    machine = Ledger(tmp_path / "restored.db")
    group = open_node().start_group(1, machine, initial_members=ALONE, restore_from=archive)
    Database(group, machine).propose(3, idempotency_key="restored")

    def has_followed() -> bool:
        with contextlib.suppress(libraft.UsageError):
            return bool(client.propose(4, idempotency_key="k"))
        return False

    wait_for(has_followed)
    assert client.query(CENTS) == [(1,), (3,), (4,)]


def test_values_keep_their_types(client: DatabaseClient) -> None:
    values = (None, -(2**63), 1.0, float("inf"), "\N{SNOWMAN}", b"\0\xff")
    [row] = client.query("SELECT ?, ?, ?, ?, ?, ?", values)
    assert repr(row) == repr(values)
    assert client.query("SELECT :blob", {"blob": b"x"}) == [(b"x",)]
    with fails(Code.INVALID_ARGUMENT, "no values of the type list"):
        client.query("SELECT ?", [["eA=="]])


def test_a_query_changes_nothing(client: DatabaseClient, tmp_path: Path) -> None:
    client.propose(5)
    for sql in (
        "DELETE FROM payments",
        "SELECT 1; DELETE FROM payments",
        "PRAGMA user_version = 1",
        "PRAGMA wal_checkpoint",
        "COMMIT",
        "CREATE TEMP TABLE payments(cents)",
        f"ATTACH '{tmp_path}/other.db' AS other",
        f"VACUUM INTO '{tmp_path}/other.db'",
    ):
        with fails(Code.QUERY_FAILED):
            client.query(sql)
    assert client.query(CENTS) == [(5,)]
    assert not (tmp_path / "other.db").exists()


def test_a_query_is_bounded_in_size_and_time(
    client: DatabaseClient, member: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    with fails(Code.QUERY_FAILED, "use LIMIT"):
        client.query(f"{ENDLESS} SELECT zeroblob(1000000) FROM n")
    with fails(Code.QUERY_FAILED, "too big"):
        client.query("SELECT length(randomblob(5000000))")
    with member.read() as connection:
        assert connection.execute("SELECT length(randomblob(5000000))").fetchall()
    monkeypatch.setattr(queries, "TIME_MAX_S", 0.01)
    with fails(Code.QUERY_FAILED, "has run for"):
        client.query(f"{ENDLESS} SELECT count(*) FROM n")


def test_queries_share_a_connection_that_keeps_its_limits_and_serves_no_read(
    member: Database, machine: Pausing, monkeypatch: pytest.MonkeyPatch
) -> None:
    large = "SELECT length(randomblob(5000000))"
    prepared: list[object] = []
    restrict = queries.restrict
    monkeypatch.setattr(queries, "restrict", lambda it: (prepared.append(it), restrict(it)))
    for cents in (1, 2, 3):
        member.propose(cents)
        assert member.query(CENTS)[-1] == (cents,)
        with member.read() as connection:
            assert connection.execute(large).fetchone()[0] == 5000000
    assert len(prepared) == 1
    member.query("SELECT length(?)", ["x" * 100_000])
    member.query(CENTS)
    assert len(prepared) == 2, "a connection keeps no large parameter"
    with fails(Code.QUERY_FAILED, "too big"):
        member.query(large)


def test_a_slow_query_holds_up_no_command(
    client: DatabaseClient, member: Database, machine: Pausing, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(queries, "TIME_MAX_S", TIMEOUT_S)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        slow = threads.submit(member.query, "SELECT pause(), (SELECT count(*) FROM payments)")
        try:
            assert machine.has_paused.wait(TIMEOUT_S)
            assert (member.propose(1), client.propose(2)) == (1, 2)
        finally:
            machine.may_continue.set()
        assert slow.result() == [(1, 0)]


def test_a_watch_yields_the_rows_when_they_differ(client: DatabaseClient, member: Database) -> None:
    for cents, database in ((10, client), (20, member)):
        with contextlib.closing(database.watch(f"{CENTS} WHERE cents = ?", [cents])) as watch:
            assert next(watch) == []
            member.propose(1)
            member.propose(cents)
            assert next(watch) == [(cents,)]


def test_a_coroutine_proposes_queries_and_watches(client: DatabaseClient, member: Database) -> None:
    async def main() -> None:
        for cents, database in ((10, client), (20, member)):
            sql = f"{CENTS} WHERE cents = {cents}"
            async with contextlib.aclosing(database.awatch(sql)) as watch:
                assert await anext(watch) == []
                await database.apropose(cents, idempotency_key=sql, since=await database.amark())
                await database.avacuum()
                assert await anext(watch) == await database.aquery(sql) == [(cents,)]

    asyncio.run(main())


def test_a_command_that_a_restore_overtakes_stops_no_member(
    open_node: OpenNode, tmp_path: Path
) -> None:
    archive = libraft.DirectoryStorage(tmp_path / "archive")

    def start(node: libraft.Node, name: str, **options: Any) -> Database:
        machine = Ledger(tmp_path / name)
        return Database(node.start_group(1, machine, initial_members=ALONE, **options), machine)

    node = open_node()
    lost = start(node, "lost.db")
    lost.propose(1)
    lost.group.backup(archive).result()
    restored: list[Database] = []

    class HeldUp(DatabaseClient):
        def _submit(self, *arguments: Any, **options: Any) -> Any:
            if not restored:
                node.close()
                (tmp_path / "node-1").rename(tmp_path / "lost")
                restored.append(start(open_node(), "restored.db", restore_from=archive))
                restored[0].propose(2)
                wait_for(self.has_followed)
            return super()._submit(*arguments, **options)

        def has_followed(self) -> bool:
            with contextlib.suppress(libraft.Error):
                return bool(self.query(CENTS))
            return False

    with libraft.Client.attach(tmp_path / "node-1") as attached:
        database = HeldUp(attached)
        database.propose(3, timeout=TIMEOUT_S)
        assert [cents for (cents,) in database.query(CENTS)] == [1, 2, 3]
