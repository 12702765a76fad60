"""libraft.sqlite in a cluster: retries, expiry, snapshots and restores."""

import asyncio
import concurrent.futures
import contextlib
import errno
import shutil
import sqlite3
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, OpenNode, fails, wait_for
from libraft import Code
from libraft.sqlite import CommandError, Database, SqliteStateMachine, decode_result
from libraft.sqlite.encoding import Proposal
from libraft.sqlite.file import View
from libraft.testing import ClusterNode
from libraft.testing.fixtures import ClusterFactory


class Ledger(SqliteStateMachine):
    schema = "CREATE TABLE payments(cents CHECK (cents > 0), receipt, at)"

    def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
        sql = "INSERT INTO payments VALUES (?, randomblob(2000), julianday())"
        return connection.execute(sql, [command]).lastrowid


def starter(
    kind: type[Ledger] = Ledger, window_ms: int = 600_000, **options: Any
) -> Callable[[ClusterNode], Database]:
    def start(node: ClusterNode) -> Database:
        machine = kind(node.directory / "ledger.db")
        group = node.start_group(1, machine, **{"proposal_timeout_ms": 60_000, **options})
        return Database(group, machine, idempotency_window_ms=window_ms)

    return start


def rows(database: Database, table: str = "payments") -> list[Any]:
    with database.read(timeout=TIMEOUT_S) as connection:
        return connection.execute(f"SELECT * FROM {table}").fetchall()


def test_a_key_is_applied_once_through_any_member_also_one_that_got_a_snapshot(
    libraft_cluster: ClusterFactory,
) -> None:
    cluster = libraft_cluster(starter(retained_entries=0))
    with pytest.raises(CommandError, match="IntegrityError: CHECK"):
        cluster[1].propose(-1)
    assert [cluster[node_id].propose(5, idempotency_key="k") for node_id in (1, 2, 3)] == [1] * 3
    for node_id in cluster.node_ids:
        cluster[node_id].group.take_snapshot().result()
    cluster.empty(3)
    cluster.start(3)
    assert cluster[3].group.status().first_index > 2, "it has got a snapshot"
    cluster.restart(3)
    assert cluster[3].propose(5, idempotency_key="k") == 1
    with fails(Code.INVALID_ARGUMENT, "used for another command"):
        cluster[3].propose(6, idempotency_key="k")
    assert len(rows(cluster[1])) == 1 and rows(cluster[1]) == rows(cluster[2]) == rows(cluster[3])


def test_a_disk_error_stops_one_member_which_executes_the_command_at_its_next_start(
    libraft_cluster: ClusterFactory,
) -> None:
    class Failing(Ledger):
        evaluates_from = None  # as below feature level 3

        def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
            result = super().execute(connection, command)
            if self.path in broken:
                raise OSError(errno.EIO, "the disk is broken")
            return result

    broken = set()
    cluster = libraft_cluster(starter(Failing))
    broken.add(cluster[3].machine.path)
    with pytest.raises(libraft.StateMachineError, match="the disk is broken"):
        cluster[3].propose(5, idempotency_key="k")
    assert cluster[1].propose(5, idempotency_key="k") == 1
    broken.clear()
    cluster.restart(3)
    assert len(rows(cluster[3])) == 1 and rows(cluster[3]) == rows(cluster[1])


class Gated(Ledger):
    """Applies nothing while `gate` is closed."""

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self.gate = threading.Event()
        self.gate.set()

    def apply(self, entries: list[libraft.Entry]) -> list[bytes | libraft.Refusal]:
        assert self.gate.wait(TIMEOUT_S)
        return super().apply(entries)


def test_a_disk_error_of_the_leader_leaves_the_command_to_the_next(
    libraft_cluster: ClusterFactory,
) -> None:
    class Failing(Ledger):
        def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
            result = super().execute(connection, command)
            runs.append(self)
            if len(runs) == 1:
                raise OSError(errno.EIO, "the disk is broken")
            return result

    runs: list[Ledger] = []
    cluster = libraft_cluster(starter(Failing))
    other = cluster[cluster.leader() % 3 + 1]
    assert other.propose(5, idempotency_key="k") == 1
    assert len(runs) == 2 and len(rows(other)) == 1
    [failed] = (node for node in cluster.node_ids if cluster[node].machine is runs[0])
    with pytest.raises(libraft.StateMachineError, match="the disk is broken"):
        rows(cluster[failed])
    cluster.restart(failed)
    assert rows(cluster[failed]) == rows(other)


def test_an_unknown_outcome_is_retried_only_with_a_key(libraft_cluster: ClusterFactory) -> None:
    database = libraft_cluster(starter(Gated, proposal_timeout_ms=200), size=1)[1]
    assert isinstance(database.machine, Gated)
    database.propose(1, idempotency_key="first")
    database.machine.gate.clear()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        try:
            with pytest.raises(libraft.OutcomeUnknownError):
                database.propose(2, timeout=TIMEOUT_S)
            database.machine.gate.set()
            rows(database)
            database.machine.gate.clear()
            submit, attempts = database._submit, []
            database._submit = lambda *given: attempts.append(given) or submit(*given)  # type: ignore
            keyed = threads.submit(database.propose, 3, idempotency_key="k", timeout=TIMEOUT_S)
            wait_for(lambda: len(attempts) >= 2)
        finally:
            database.machine.gate.set()
        assert keyed.result() == 3
    assert [row[0] for row in rows(database)] == [1, 2, 3]


def test_a_rejection_after_an_unknown_outcome_is_still_unknown(
    libraft_cluster: ClusterFactory,
) -> None:
    database = libraft_cluster(starter(Gated), size=1)[1]
    assert isinstance(database.machine, Gated)
    database.propose(1)
    database.machine.gate.clear()
    before = database.group.status().last_index
    with concurrent.futures.ThreadPoolExecutor() as threads:
        try:
            keyed = threads.submit(database.propose, 2, idempotency_key="k", timeout=TIMEOUT_S)
            wait_for(lambda: database.group.status().commit_index > before)
            database.group.stop()
            with pytest.raises(libraft.OutcomeUnknownError, match="an earlier attempt"):
                keyed.result()
        finally:
            database.machine.gate.set()


def test_keys_expire_on_all_members_and_a_late_retry_is_not_applied_again(
    libraft_cluster: ClusterFactory,
) -> None:
    cluster = libraft_cluster(starter(window_ms=1))
    mark = cluster[1].mark()
    assert cluster[1].propose(5, idempotency_key="k", since=mark) == 1
    wait_for(lambda: cluster[1].propose(1) and not rows(cluster[1], "libraft_keys"))
    for node_id in cluster.node_ids:
        assert rows(cluster[node_id], "libraft_keys") == []
        with fails(Code.OUTCOME_LOST, "may have been applied"):
            cluster[node_id].propose(5, idempotency_key="k", since=mark)
    assert [row[0] for row in rows(cluster[2])].count(5) == 1
    assert cluster[2].propose(7, idempotency_key="next", since=cluster[2].mark())


def test_a_wall_clock_that_jumps_expires_no_key(
    libraft_cluster: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    database = libraft_cluster(starter(), size=1)[1]
    database.propose(5, idempotency_key="k")
    for years in (10, 20):
        monkeypatch.setattr(time, "time_ns", lambda years=years: (60 + years) * 365 * 86400 * 10**9)
        database.propose(1)
    assert database.propose(5, idempotency_key="k") == 1


@pytest.mark.parametrize("has_old_reader", [False, True])
def test_a_backup_has_the_state_of_its_index_although_commands_go_on(
    libraft_cluster: ClusterFactory, tmp_path: Path, has_old_reader: bool
) -> None:
    class Busy(Ledger):
        def save_snapshot(self, prepared: View, writer: libraft.SnapshotWriter) -> None:
            saving.set()
            assert may_save.wait(TIMEOUT_S)
            super().save_snapshot(prepared, writer)

    saving, may_save = threading.Event(), threading.Event()
    archive = libraft.DirectoryStorage(tmp_path / "archive")
    database = libraft_cluster(starter(Busy), size=1)[1]
    with contextlib.ExitStack() as old_reader:
        if has_old_reader:  # it keeps the next commands in the WAL
            old_reader.enter_context(database.read())
        for number in range(1, 11):
            database.propose(number, idempotency_key=str(number))
        expected = rows(database)
        backup = database.group.backup(archive)
        assert saving.wait(TIMEOUT_S)
    database.propose(11)
    with contextlib.closing(sqlite3.connect(database.machine.path)) as other:
        other.execute("PRAGMA wal_checkpoint(PASSIVE)")
    database.propose(12)
    may_save.set()
    backup.result()

    restored = libraft_cluster(starter(restore_from=archive))
    assert rows(restored[2]) == expected
    assert restored[2].propose(10, idempotency_key="10") == 10
    assert restored[3].propose(20) == 11
    assert len(rows(restored[1], "libraft_formations")) == 2


def test_members_with_equal_rows_pass_the_comparison_and_another_row_fails_it(
    libraft_cluster: ClusterFactory,
) -> None:
    class Diverging(Ledger):
        evaluates_from = None  # as below feature level 3

        def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
            is_wrong = command == 13 and "node-3" in str(self.path)
            return super().execute(connection, command + is_wrong)

    cluster = libraft_cluster(starter(Diverging, state_comparison_interval_ms=20))
    with cluster[2].read():  # so that its files differ from those of the others
        cluster[1].propose(1)
        index = cluster[1].machine.applied_index
        wait_for(lambda: cluster[cluster.leader()].group.status().compared_index >= index)
    cluster[1].propose(13)
    # Until the third hash arrives, two different ones are a tie.
    members = cluster[1].group.members
    wait_for(lambda: [one.node_id for one in members() if one.different_at_index] == [3])


def test_a_database_refuses_the_state_machine_of_another_group(
    open_node: OpenNode, tmp_path: Path
) -> None:
    machines: dict[int, Ledger] = {}

    class Tenants(libraft.GroupFactory):
        def start(self, group: libraft.CatalogGroup) -> Ledger:
            machines[group.group_id] = Ledger(tmp_path / f"{group.generation}.db")
            return machines[group.group_id]

        def delete(self, group: libraft.CatalogGroup) -> None:
            del machines[group.group_id]

    node = open_node()
    catalog = node.start_catalog(1, Tenants(), initial_members=ALONE, proposal_timeout_ms=60_000)
    catalog.wait_ready(TIMEOUT_S).result()
    for group_id in 7, 8:
        catalog.create_group(group_id, [1]).result()
    group = node.group(7)
    assert group is not None
    assert Database(group, machines[7]).propose(1) == 1
    with fails(Code.INVALID_ARGUMENT, "another state machine"):
        Database(group, machines[8])


@pytest.mark.parametrize("call", ["local read", "read", "propose", "amark", "other"])
def test_a_call_in_execute_is_refused_alike_on_a_member_that_stops(
    open_node: OpenNode, tmp_path: Path, call: str
) -> None:
    """The refusal becomes the command's result, so another error would make replicas diverge."""
    errors: list[str] = []

    class Calling(Ledger):
        evaluates_from = None  # as below feature level 3

        def execute(self, connection: sqlite3.Connection, stops: Any) -> None:
            if stops:
                group.stop()
                wait_for(lambda: group.status().failure)
            try:
                calls[call]()
            except libraft.Error as error:
                errors.append(repr(error))

    machine = Calling(tmp_path / "ledger.db")
    group = open_node().start_group(1, machine, initial_members=ALONE)
    database = Database(group, machine)
    calls: dict[str, Callable[[], object]] = {
        "local read": lambda: database.read(local=True).__enter__(),
        "read": lambda: database.read().__enter__(),
        "propose": lambda: database.propose(False),
        "amark": lambda: asyncio.run(database.amark(timeout=0)),
        "other": lambda: Ledger(tmp_path / "other.db").read().__enter__(),
    }
    database.propose(False)
    with contextlib.suppress(libraft.Error):
        database.propose(True)
    wait_for(lambda: len(errors) == 2)
    assert errors[0] == errors[1]
    assert errors[0].startswith("UsageError")


def test_a_local_read_never_shows_a_file_that_is_refused(
    open_node: OpenNode, tmp_path: Path
) -> None:
    is_open, may_return = threading.Event(), threading.Event()

    class Slow(Ledger):
        def open(self) -> int:
            index = super().open()
            is_open.set()
            assert may_return.wait(TIMEOUT_S)
            return index

    node, other = open_node(), Ledger(tmp_path / "ledger.db")
    group = node.start_group(1, other, initial_members=ALONE)
    Database(group, other).propose(1)
    group.stop().result()
    machine = Slow(other.path)
    group = node.start_group(2, machine, initial_members=ALONE)
    database = Database(group, machine)
    assert is_open.wait(TIMEOUT_S)
    try:
        with fails(Code.FORMING, "not open yet"), database.read(local=True):
            pass
    finally:
        may_return.set()
    with fails(Code.MACHINE_AHEAD, "had no log"):
        group.wait_ready(TIMEOUT_S).result()
    with fails(Code.MACHINE_AHEAD, "had no log"), database.read(local=True):
        pass


def test_a_local_read_is_refused_while_the_file_awaits_its_replacement(
    libraft_cluster: ClusterFactory,
) -> None:
    cluster = libraft_cluster(starter(retained_entries=0))
    cluster[3].propose(1)
    cluster[3].group.take_snapshot().result()
    path = cluster[3].machine.path
    cluster.stop(1, 2, 3)
    path.unlink()
    cluster.start(3, wait=False)
    wait_for(lambda: cluster[3].group.status().warning)
    with fails(Code.FORMING, "before the log begins"), cluster[3].read(local=True):
        pass


def test_a_local_read_does_not_show_a_member_without_a_state_as_empty(
    open_node: OpenNode, tmp_path: Path
) -> None:
    machine = Ledger(tmp_path / "ledger.db")
    database = Database(open_node().start_group(1, machine), machine)

    def is_open() -> bool:
        with contextlib.suppress(libraft.UnavailableError), machine.read():
            return True
        return False

    wait_for(is_open)
    with fails(Code.FORMING, "wait until the group is ready"), database.read(local=True):
        pass


def test_a_read_that_is_connecting_does_not_reach_the_next_database(tmp_path: Path) -> None:
    is_connecting, may_connect = threading.Event(), threading.Event()

    class Slow(Ledger):
        def configure(self, connection: sqlite3.Connection) -> None:
            if threading.current_thread() is not threading.main_thread():
                is_connecting.set()
                assert may_connect.wait(TIMEOUT_S)

    class Next(Ledger):
        schema = "CREATE TABLE secrets(text)"

    def read() -> Any:
        with old.read() as connection:
            return connection.execute("SELECT count(*) FROM payments").fetchone()

    old, new = (kind(tmp_path / "group" / "ledger.db") for kind in (Slow, Next))
    old.open()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reading = pool.submit(read)
        assert is_connecting.wait(TIMEOUT_S)
        old.destroy()
        # Windows deletes no file that is open.
        with contextlib.suppress(PermissionError):
            shutil.rmtree(old.path.parent)
            new.open()
        may_connect.set()
    new.destroy()
    assert reading.result() == (0,)


def test_a_local_read_reports_the_failure_of_its_group(open_node: OpenNode, tmp_path: Path) -> None:
    class Refusing(Ledger):
        def open(self) -> int:
            super().open()
            raise ValueError("this is the file of another tenant")

    machine = Refusing(tmp_path / "ledger.db")
    group = open_node().start_group(1, machine, initial_members=ALONE)
    with fails(Code.OPEN_FAILED, "another tenant"):
        group.wait_ready(TIMEOUT_S).result()
    with fails(Code.OPEN_FAILED, "another tenant"), Database(group, machine).read(local=True):
        pass


def test_a_coroutine_proposes_and_reads_without_waiting_for_the_group_to_form(
    open_node: OpenNode, tmp_path: Path
) -> None:
    async def main() -> None:
        machine = Ledger(tmp_path / "ledger.db")
        database = Database(open_node().start_group(1, machine, initial_members=ALONE), machine)
        calls = [database.apropose(1, idempotency_key=str(key % 5)) for key in range(10)]
        assert sorted(await asyncio.gather(*calls)) == [1, 1, 2, 2, 3, 3, 4, 4, 5, 5]
        with pytest.raises(CommandError):
            await database.apropose(0)
        async with database.aread() as connection:
            assert connection.execute("SELECT count(*) FROM payments").fetchone() == (5,)

    asyncio.run(main())


def test_without_a_majority_only_local_reads_succeed(libraft_cluster: ClusterFactory) -> None:
    cluster = libraft_cluster(starter())
    cluster[1].propose(1)
    cluster.stop(2, 3)
    with pytest.raises(libraft.UnavailableError), cluster[1].read(timeout=0.1):
        pass
    # The outcome depends on whether the node has noticed that it has no leader.
    with pytest.raises((libraft.OutcomeUnknownError, libraft.UnavailableError)):
        asyncio.run(cluster[1].apropose(2, timeout=0.1))
    with cluster[1].read(local=True) as connection:
        assert connection.execute("SELECT cents FROM payments").fetchall() == [(1,)]


@pytest.mark.parametrize(
    ("command", "options", "said"),
    [
        ({1}, {}, "JSON can hold"),
        (float("nan"), {}, "JSON can hold"),
        (1, {"idempotency_key": ""}, "has 0 bytes"),
        (1, {"idempotency_key": "k" * 1025}, "has 1025 bytes"),
        (1, {"idempotency_key": 7}, "must be a str"),
        (1, {"since": "7"}, "needs an `idempotency_key`"),
        (1, {"idempotency_key": "k", "since": "7"}, "Database.mark"),
    ],
)
def test_a_wrong_argument_gets_a_clear_error_and_changes_nothing(
    libraft_cluster: ClusterFactory, command: Any, options: dict[str, Any], said: str
) -> None:
    database = libraft_cluster(starter(), size=1)[1]
    with fails(Code.INVALID_ARGUMENT, said):
        database.propose(command, **options)
    assert database.machine.applied_index == 0


def test_a_proposal_from_a_callback_is_refused_and_has_no_effect(
    libraft_cluster: ClusterFactory,
) -> None:
    class Proposing(Ledger):
        def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
            return database.propose(7) if command == 0 else super().execute(connection, command)

    database: Database = libraft_cluster(starter(Proposing), size=1)[1]
    with pytest.raises(CommandError, match="would wait for the thread"):
        database.propose(0)
    assert database.propose(1) == 1


def test_a_mark_right_after_a_start_is_current(libraft_cluster: ClusterFactory) -> None:
    def start(node: ClusterNode) -> Database:
        database = starter(window_ms=1)(node)
        marks.append(database.mark())
        return database

    marks: list[str] = []
    cluster = libraft_cluster(start, size=1)
    cluster[1].propose(5, idempotency_key="expires")
    wait_for(lambda: cluster[1].propose(1) and not rows(cluster[1], "libraft_keys"))
    cluster.restart(1)
    assert asyncio.run(cluster[1].amark()) == marks[-1]
    assert cluster[1].propose(5, idempotency_key="k", since=marks[-1])


def test_a_file_with_one_command_more_than_the_restored_backup_stops_its_member(
    libraft_cluster: ClusterFactory, tmp_path: Path
) -> None:
    archive = libraft.DirectoryStorage(tmp_path / "archive")
    old = libraft_cluster(starter(), size=1)
    old[1].propose(1)
    old[1].group.backup(archive).result()
    old[1].propose(2)
    old_path = old[1].machine.path
    old.stop(1)

    restored = libraft_cluster(starter(restore_from=archive))
    path = restored[3].machine.path
    restored.stop(3)
    shutil.copy(old_path, path)
    restored.start(3)
    assert [restored[node_id].propose(3) for node_id in (1, 2)] == [2, 3]
    with pytest.raises(libraft.StateMachineError, match="belongs to another history"):
        rows(restored[3])


def test_a_member_with_another_schema_stops_and_its_commands_have_no_effect(
    libraft_cluster: ClusterFactory,
) -> None:
    class Edited(Ledger):
        schema = Ledger.schema.replace("cents > 0", "cents > 10")

    cluster = libraft_cluster(lambda node: starter(Edited if node.node_id == 3 else Ledger)(node))
    assert cluster[1].propose(5) == 1
    with pytest.raises(libraft.StateMachineError, match="another `schema`"):
        rows(cluster[3])
    late = Proposal(b"j20", 0, schema_hash=cluster[3].machine.schema_hash).encode()
    with pytest.raises(libraft.UsageError, match="`schema`"):
        decode_result(cluster[2].group.propose(late).result().value)
    assert len(rows(cluster[2])) == 1


def test_a_new_command_is_deployed_one_member_at_a_time(libraft_cluster: ClusterFactory) -> None:
    class Refunding(Ledger):
        def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
            if command == "refund":
                return connection.execute("DELETE FROM payments").rowcount
            return super().execute(connection, command)

    starters = dict.fromkeys((1, 2, 3), starter())
    cluster = libraft_cluster(lambda node: starters[node.node_id](node))
    for node_id in starters:
        assert cluster[1].group.status().machine_version == 0
        starters[node_id] = starter(Refunding, machine_version=1)
        cluster.restart(node_id)
        cluster[node_id].propose(5, idempotency_key=f"payment {node_id}")
    wait_for(lambda: cluster[1].group.status().machine_version == 1)
    assert cluster[1].propose("refund") == 3
    assert [rows(cluster[node_id]) for node_id in starters] == [[], [], []]
