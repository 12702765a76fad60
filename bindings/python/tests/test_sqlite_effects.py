"""libraft.sqlite runs `execute` on the leader, and the members replay its statements."""

import contextlib
import datetime
import enum
import errno
import os
import sqlite3
import time
import uuid
from collections.abc import Iterator
from typing import Any

import pytest
from libraft.sqlite import CommandError, decode_result, encode_command
from libraft.sqlite.encoding import VACUUM, Position, Proposal, command_bytes
from libraft.testing import entries
from test_sqlite_determinism import STORED_DATES, compared, script
from test_sqlite_machine import INSERT, OLD, Body, Machine, OpenMachine, as_effects
from test_sqlite_machine import open_machine as open_machine

pytestmark = as_effects

ROWS = "SELECT rowid, * FROM t"


class Pair:
    """A leader, and a follower that has none of its code."""

    def __init__(self, open_machine: OpenMachine, kind: type[Machine] = Machine) -> None:
        self.leader, self.follower = open_machine("leader", kind), open_machine("follower")

    def run(self, body: Body | str, time_ms: int = 0) -> Any:
        self.leader.body = script(body) if isinstance(body, str) else body
        [result] = self.leader.lead([encode_command(None, time_ms=time_ms)], self.follower)
        assert compared(self.leader) == compared(self.follower)
        return decode_result(result)

    def check(self, body: Body) -> list[Any]:
        """Returns the rows that `body` has left, which the follower must have too."""
        seen: list[Any] = []

        def look(connection: sqlite3.Connection) -> None:
            body(connection)
            seen.append(connection.execute(ROWS).fetchall())

        self.run(look)
        with self.follower.read() as connection:
            assert repr(seen) == repr([connection.execute(ROWS).fetchall()])
        return [row[2] for row in seen[0]]


@pytest.fixture
def pair(open_machine: OpenMachine) -> Pair:
    return Pair(open_machine)


class Colour(enum.IntEnum):
    RED = 7


class Ticket:
    def __conform__(self, _: object) -> str:
        return uuid.uuid4().hex


def test_the_members_store_the_values_that_the_leader_has_bound(pair: Pair) -> None:
    def body(connection: sqlite3.Connection) -> None:
        buffer = bytearray(b"before")
        values = [os.urandom(9), time.time(), Ticket(), Colour.RED, buffer, True, None, -0.0]
        values += [float("inf"), -(2**63), "\0\N{SNOWMAN}", b""]
        insert = connection.executemany("INSERT INTO t(a) VALUES (?)", ([one] for one in values))
        assert insert.rowcount == len(values)
        buffer[:] = b"after"
        connection.execute("INSERT INTO t(a) VALUES (:a)", {"a": Ticket(), "unused": object()})
        connection.execute("WITH n AS (SELECT ?) REPLACE INTO t(a) SELECT * FROM n", [Ticket()])
        connection.execute("PRAGMA 'user_version' = 3")

    assert pair.check(body)[3:7] == [7, b"before", 1, None]
    assert pair.run("PRAGMA user_version") == [[3]]


def test_failed_statements_and_savepoints_are_replayed(pair: Pair) -> None:
    def body(connection: sqlite3.Connection) -> None:
        for sql in (
            "INSERT OR FAIL INTO t(id, a) VALUES (1, 'kept'), (1, 'twice')",
            "INSERT INTO t(id, a) VALUES (2, 'undone'), (1, 'twice')",
            "INSERT INTO missing VALUES (1)",
            "CREATE TEMP TABLE refused(a)",
            "SAVEPOINT open",
        ):
            with contextlib.suppress(sqlite3.Error):
                connection.execute(sql)
        with contextlib.suppress(KeyError), connection:
            connection.execute(INSERT)
            raise KeyError
        with contextlib.suppress(OverflowError):
            connection.executemany("INSERT INTO t(a) VALUES (?)", [["first"], [2**64]])
        connection.execute("INSERT INTO t(a) VALUES (last_insert_rowid() || ' ' || changes())")

    assert pair.check(body) == ["kept", "first", "2 1"]


def test_a_write_that_only_an_open_read_has_failed_is_not_replayed(pair: Pair) -> None:
    def body(connection: sqlite3.Connection) -> None:
        connection.execute("INSERT INTO t(a) VALUES (1), (2), (3)")
        for _ in connection.execute("SELECT * FROM t"):
            with pytest.raises(sqlite3.OperationalError, match="locked"):
                connection.execute("DROP TABLE child")
            break

    pair.check(body)
    assert pair.run("SELECT count(*) FROM child") == [[0]]


class Pick:
    def __init__(self) -> None:
        self.total = os.urandom(1)[0]

    def step(self, value: int) -> object:
        self.total += 1000 // value
        return self

    inverse = step

    def finalize(self) -> int:
        return self.total

    value = finalize


class WithFunctions(Machine):
    def configure(self, connection: sqlite3.Connection) -> None:
        def nested() -> Any:
            return connection.execute("SELECT token()").fetchone()[0]

        connection.create_function("token", 0, lambda: os.urandom(8))
        connection.create_function("nested", 0, nested)
        connection.create_function("writes", 0, lambda: connection.execute(INSERT).rowcount)
        connection.create_function("salted", 1, lambda a: f"{a} {id(self)}", deterministic=True)
        connection.create_aggregate("pick", 1, Pick)
        connection.create_window_function("slide", 1, Pick)


def test_a_member_gets_the_values_of_functions_that_it_does_not_have(
    open_machine: OpenMachine,
) -> None:
    def body(connection: sqlite3.Connection) -> None:
        connection.execute("SELECT token(), random()").fetchall()
        connection.executescript("""
            INSERT INTO t(a) VALUES (token()), (nested()), (random()), (randomblob(5)), (salted(1));
            INSERT INTO t(a) SELECT pick(id) FROM t;
            INSERT INTO t(a) SELECT slide(id) OVER (ROWS 1 PRECEDING) FROM t
        """)
        for sql in ("SELECT pick(id - 3) FROM t", "VALUES (writes())"):
            with pytest.raises(sqlite3.OperationalError, match="user-defined"):
                connection.execute(f"INSERT INTO t(a) {sql}")

    pair = Pair(open_machine, WithFunctions)
    assert len(pair.check(body)) == 12
    with pytest.raises(CommandError, match="no such function"):
        pair.follower.run("SELECT token()")


@pytest.mark.parametrize(
    ("damage", "sql", "said"),
    [
        ("DELETE FROM t WHERE id = 1", "UPDATE t SET a = 0", "changes 1 rows instead of 2"),
        ("INSERT INTO child(t) VALUES (1)", "DELETE FROM t", "changes 3 rows instead of 2"),
        ("INSERT INTO t(id) VALUES (3)", "INSERT OR ROLLBACK INTO t(id) VALUES (3)", "only here"),
        ("DELETE FROM t", "INSERT INTO t(id) VALUES (1)", "only on the leader"),
        ("DELETE FROM t", "INSERT INTO t(a) SELECT max(random()) FROM t", "functions"),
    ],
)
def test_a_member_whose_replay_differs_stops_and_commits_nothing(
    pair: Pair, damage: str, sql: str, said: str
) -> None:
    def body(connection: sqlite3.Connection) -> None:
        with contextlib.suppress(sqlite3.IntegrityError):
            connection.execute(sql)

    pair.run("INSERT INTO t(a) VALUES (1), (2)")
    with contextlib.closing(sqlite3.connect(pair.follower.path, autocommit=True)) as other:
        other.execute(damage)
    before = compared(pair.follower)
    with pytest.raises(RuntimeError, match=f"differs from the leader's .* {said}"):
        pair.run(body)
    assert (pair.follower.applied_index, compared(pair.follower)) == (1, before)


def test_a_member_that_replaces_a_function_of_sqlite_stops(open_machine: OpenMachine) -> None:
    class Replacing(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            connection.create_function("lower", 1, str.casefold, deterministic=True)

    request = encode_command("INSERT INTO t(a) VALUES (lower('\N{GREEK CAPITAL LETTER PI}'))")
    with pytest.raises(RuntimeError, match="differs from the leader's"):
        open_machine("leader").lead([request], open_machine("follower", Replacing))


@pytest.mark.parametrize("sql", ["CREATE TABLE 'libraft_parts'(a)", "DELETE FROM libraft_child"])
def test_the_tables_that_effects_need_are_reserved(pair: Pair, sql: str) -> None:
    with pytest.raises(CommandError, match="reserved"):
        pair.run(sql)


def test_only_a_write_to_a_virtual_table_needs_a_new_connection(pair: Pair) -> None:
    def connection_of(sql: str) -> sqlite3.Connection:
        lent = []
        pair.run(lambda connection: [lent.append(connection), script(sql)(connection)])
        return lent[0]

    pair.run("CREATE VIRTUAL TABLE f USING fts5(a)")
    first = connection_of(INSERT)
    assert connection_of("INSERT INTO f VALUES ('word')") is first
    assert connection_of(INSERT) is not first


def test_an_error_of_the_network_fails_only_its_command(pair: Pair) -> None:
    def body(connection: sqlite3.Connection) -> None:
        connection.execute(INSERT)
        raise OSError(errno.ECONNREFUSED, "the payment service is down")

    with pytest.raises(CommandError, match="ConnectionRefusedError"):
        pair.run(body)
    assert pair.follower.count() == 0


def test_commands_share_an_entry_run_once_and_have_ascending_indexes(
    open_machine: OpenMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Counting(Machine):
        def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
            indexes.append(self.context.index)
            return super().execute(connection, command)

    def request(sql: str, key: bytes, **fields: Any) -> bytes:
        fields.setdefault("since", Position(OLD))
        return Proposal(command_bytes(sql), 0, key, formation_base=Position(OLD), **fields).encode()

    monkeypatch.setattr("libraft.sqlite.evaluation._BATCH_S", 60)
    indexes: list[int] = []
    pair = Pair(open_machine, Counting)
    orphan = "INSERT INTO child(t) VALUES (99)"
    batch = [request(INSERT, b"a"), request(orphan, b"b"), request(INSERT, b"a")]
    batch += [request(INSERT, b"c")]
    first, failed, repeated, last = pair.leader.step(batch, pair.follower)
    assert [decode_result(one) for one in (first, repeated, last)] == [[[1]], [[1]], [[2]]]
    assert b"FOREIGN KEY" in failed
    assert pair.follower.lead(batch, pair.leader) == [first, failed, repeated, last]
    # A mark that is taken now is after these keys, although the log has only two entries.
    mark = Position(OLD, pair.leader._basis().applied_index)
    pair.leader.step([request(INSERT, b"d", since=mark, expire_through=4)], pair.follower)
    assert indexes == [1, 2, 4, 9]
    assert compared(pair.leader) == compared(pair.follower)


def test_a_deferred_foreign_key_may_be_violated_until_its_command_ends(pair: Pair) -> None:
    pair.run(script("INSERT INTO child(t) VALUES (5)", "INSERT INTO t(id) VALUES (5)"))
    with pytest.raises(CommandError, match="FOREIGN KEY"):
        pair.run("UPDATE t SET id = 6")
    assert pair.run("SELECT id FROM t") == [[5]]


def test_commands_of_rc2_and_effects_share_a_database_and_its_keys(pair: Pair) -> None:
    request = encode_command(INSERT, idempotency_key="k")
    [result] = pair.leader.apply(entries(request))
    assert pair.leader.lead([request]) == [result]
    pair.leader.run(STORED_DATES[0])
    assert (pair.leader.run(INSERT), pair.leader.count()) == ([[2]], 2)


def large(connection: sqlite3.Connection) -> str:
    connection.executemany("INSERT INTO t(a) VALUES (?)", [[os.urandom(1 << 20)] for _ in range(3)])
    return uuid.uuid4().hex


def test_a_large_change_spans_entries_and_takes_effect_with_the_last(
    pair: Pair, open_machine: OpenMachine
) -> None:
    runs: list[str] = []
    pair.leader.body = lambda connection: runs.append(large(connection))
    while not pair.leader.step([encode_command(None)], pair.follower):
        pair.follower = open_machine("follower")
        assert pair.follower.count() == 0
    assert (len(runs), pair.follower.count(), pair.follower.applied_index) == (1, 3, 7)
    assert pair.run("SELECT name FROM sqlite_master WHERE name LIKE '%parts'") == []


@pytest.mark.parametrize("next_request", [encode_command(None), VACUUM], ids=["same", "vacuum"])
def test_a_new_leader_discards_an_unfinished_change(pair: Pair, next_request: bytes) -> None:
    before = compared(pair.leader)
    pair.leader.body, pair.follower.body = large, script("SELECT count(*) FROM t")
    for _ in range(2):
        assert pair.leader.step([encode_command(None)], pair.follower) == []
    [result] = pair.follower.lead([next_request], pair.leader)
    assert decode_result(result) == (None if next_request == VACUUM else [[0]])
    assert compared(pair.leader) == compared(pair.follower) == before
    assert len(pair.check(large)) == 3


@pytest.fixture
def zone(monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    def set_zone(name: str) -> None:
        monkeypatch.setenv("TZ", name)
        time.tzset()

    yield set_zone
    monkeypatch.undo()
    time.tzset()


def test_a_member_stores_the_local_time_of_the_leader(
    pair: Pair, zone: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    def apply(given: Any) -> Any:
        zone("XXX+3")
        return Machine.apply(pair.follower, given)

    zone("XXX-10")
    monkeypatch.setattr(pair.follower, "apply", apply)
    sql = "INSERT INTO t(a) VALUES (datetime('2027-01-31 20:00:00', 'localtime'))"
    assert pair.check(script(sql)) == ["2027-02-01 06:00:00"]


@pytest.mark.parametrize(
    "call",
    [
        "date()",
        "date('NOW', 'auto')",
        "date('now', 'unixepoch')",
        "strftime()",
        "strftime('%Y', 'now', 'start of year')",
        "unixepoch('now', 'utc') - unixepoch()",
        "unixepoch('now', 'localtime') - unixepoch()",
        "typeof(unixepoch('subsec'))",
        "datetime('2027-01-31 20:00', 'utc')",
    ],
)
def test_a_date_function_gives_the_answer_of_sqlite(pair: Pair, zone: Any, call: str) -> None:
    zone("XXX-10")
    with contextlib.closing(sqlite3.connect(":memory:")) as plain:
        [(expected, now)] = plain.execute(f"SELECT {call}, datetime()")
    time_ms = int(datetime.datetime.fromisoformat(f"{now}Z").timestamp()) * 1000
    assert pair.run(f"INSERT INTO t(a) VALUES ({call}) RETURNING a", time_ms) == [[expected]]


@pytest.mark.parametrize("schema", STORED_DATES)
def test_an_index_or_a_column_may_store_a_date_but_not_one_of_the_clock(
    pair: Pair, schema: str
) -> None:
    pair.run(schema)
    insert = f"INSERT INTO {'u' if 'TABLE u' in schema else 't'}(a) VALUES "
    pair.run(f"{insert} ('2027-01-31'), (CURRENT_TIMESTAMP), (time('now'))")
    with pytest.raises(CommandError, match="cannot use the clock"):
        pair.run(f"{insert} ('now')")
    pair.run("INSERT INTO child(text) VALUES (datetime() || julianday() || date() || unixepoch())")
    with contextlib.closing(sqlite3.connect(pair.follower.path)) as plain:
        assert plain.execute("PRAGMA integrity_check").fetchall() == [("ok",)]


def test_only_the_owner_can_read_the_files(
    open_machine: OpenMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    def note_modes(*_: object) -> None:
        modes.update({file.name: file.stat().st_mode & 0o777 for file in folder.iterdir()})

    modes: dict[str, int] = {}
    umask = os.umask(0o022)
    try:
        machine = open_machine()
        folder = machine.path.parent
        monkeypatch.setattr("libraft.sqlite.vacuum._check", note_modes)
        machine.send(VACUUM)
    finally:
        os.umask(umask)
    assert modes == {f"one.db{end}": 0o600 for end in ("", "-wal", "-shm", "-libraft-received")}
