"""libraft.sqlite: no command makes members differ, stops them all, or corrupts their files."""

import contextlib
import errno
import io
import sqlite3
from collections.abc import Callable
from typing import Any

import pytest
from libraft.sqlite import CommandError
from test_sqlite_machine import INSERT, Body, Machine, OpenMachine
from test_sqlite_machine import machine as machine
from test_sqlite_machine import open_machine as open_machine


def script(*statements: str | tuple[str, list[Any]]) -> Body:
    """A pair is run with `executemany`. Returns the rows of the last statement."""

    def body(connection: sqlite3.Connection) -> Any:
        for one in statements:
            cursor = (
                connection.execute(one) if isinstance(one, str) else connection.executemany(*one)
            )
            rows = cursor.fetchall()
        return rows

    return body


def outcome(machine: Machine, body: Body) -> Any:
    try:
        return machine.run(body)
    except CommandError as error:
        return str(error)


def test_a_savepoint_may_begin_and_end_while_returned_rows_are_unread(machine: Machine) -> None:
    def body(connection: sqlite3.Connection) -> Any:
        with connection:
            cursor = connection.execute("INSERT INTO t(a) VALUES (1), (2), (3), (4) RETURNING a")
            first = cursor.fetchone()
            connection.execute("SAVEPOINT mine")
        cursor.row_factory = lambda _, row: row[0]
        return [first, next(cursor), cursor.fetchmany(), cursor.fetchall(), cursor.fetchone()]

    assert machine.run(body) == [[1], 2, [3], [4], None]


def test_a_savepoint_within_a_write_fails_the_command_alone(open_machine: OpenMachine) -> None:
    class Nested(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            connection.create_function("f", 0, lambda: connection.execute("SAVEPOINT a").rowcount)

    with pytest.raises(CommandError):
        open_machine(kind=Nested).run("INSERT INTO t(a) VALUES (f())")


@pytest.mark.parametrize(
    ("sql", "said"),
    [
        ("CREATE INDEX i ON t(datetime(a))", "non-deterministic"),
        ("CREATE INDEX i ON t(id) WHERE julianday(a) > 0", "non-deterministic"),
        ("CREATE TABLE u(a, b AS (date(a)) STORED UNIQUE)", "non-deterministic"),
        ("ALTER TABLE t ADD COLUMN b AS (unixepoch(a))", "non-deterministic"),
        ("SELECT count(*) FROM sqlite_stmt", "could differ|no such table"),
        ("SELECT count(*) FROM dbstat", "could differ|no such table"),
        ("SELECT fts3_tokenizer('simple')", "could differ|no such function"),
        ("PRAGMA main.data_version", "could differ"),
        ("SELECT * FROM pragma_data_version", "could differ"),
        ("/**/ EXPLAIN SELECT 1", "could differ"),
        ("CREATE TABLE u AS SELECT a, a, a, a, a, a FROM t", "random names"),
        ("PRAGMA cache_size = 1", "PRAGMA cache_size .* `configure`"),
        ("DELETE FROM 'libraft_keys'", "reserved"),
        ("DROP TABLE 'libraft_keys'", "reserved"),
        ("ALTER TABLE 'libraft_keys' RENAME TO mine", "reserved"),
        ("CREATE TRIGGER x AFTER INSERT ON 'libraft_keys' BEGIN SELECT 1; END", "reserved"),
        ("CREATE TABLE u(a REFERENCES 'libraft_keys')", "reserved"),
    ],
)
def test_what_could_differ_is_refused_with_a_reason(machine: Machine, sql: str, said: str) -> None:
    with pytest.raises(CommandError, match=said):
        machine.run(sql)
    assert machine.run(INSERT) == [[1]]


def test_a_reserved_name_may_be_in_a_literal_or_a_comment(machine: Machine) -> None:
    assert machine.run("SELECT 'it''s libraft_keys' -- libraft_state") == [["it's libraft_keys"]]


def test_a_command_cannot_configure_the_connection(machine: Machine) -> None:
    with pytest.raises(CommandError, match="call create_function in `configure`"):
        machine.run(lambda connection: connection.create_function("f", 0, int))


PLANNED = [
    script("CREATE TABLE u(id INTEGER PRIMARY KEY, a, b)", "CREATE INDEX ia ON u(a, id DESC)"),
    script("CREATE INDEX ib ON u(b)", "ANALYZE"),
    script(("INSERT INTO u VALUES (?, ?, 1)", [(i, i // 5) for i in range(500)])),
]
PLAN = script("SELECT id FROM u WHERE a = 3 AND b = 1 LIMIT 1")
STATISTICS = "INSERT INTO sqlite_stat1 VALUES ('u', 'ia', '500 5 1'), ('u', 'ib', '500 500')"
CACHED = [script("CREATE TABLE u(a)"), script(("INSERT INTO u VALUES (?)", [[1]]))]
NO_ROWS: tuple[str, list[Any]] = ("INSERT INTO u VALUES (?)", [])
FULL_TEXT = script("CREATE VIRTUAL TABLE f USING fts5(a)", "INSERT INTO f VALUES ('x y')")
SET_RANK = "INSERT INTO f(f, rank) VALUES ('rank', 'bm25(10.0)')"
RANK = script("INSERT INTO f VALUES ('x z')", "SELECT rank FROM f('x')")


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ([*PLANNED, script("ANALYZE", "SELECT nonsense")], PLAN),
        ([*PLANNED, script("SAVEPOINT s", "ANALYZE", "ROLLBACK TO s")], PLAN),
        ([*PLANNED, script(STATISTICS)], PLAN),
        ([*CACHED, script("DROP TABLE u")], script(NO_ROWS)),
        (CACHED, script("DROP TABLE u", NO_ROWS)),
        ([FULL_TEXT, script(SET_RANK, "INSERT INTO f VALUES ('z')", "SELECT nonsense")], RANK),
        ([FULL_TEXT, RANK, script("INSERT INTO f_config VALUES ('rank', 'bm25(10.0)')")], RANK),
    ],
)
def test_a_restarted_member_gets_the_result_of_one_that_kept_running(
    open_machine: OpenMachine, before: list[Body], after: Body
) -> None:
    running, restarted = open_machine("running"), open_machine("restarted")
    for body in before:
        assert outcome(running, body) == outcome(restarted, body)
    assert outcome(running, after) == outcome(open_machine("restarted"), after)


def test_ordinary_commands_keep_their_connection(machine: Machine) -> None:
    machine.run(FULL_TEXT)
    body = script(
        INSERT, "INSERT INTO f SELECT value FROM json_each('[1]')", "SELECT * FROM f('x')"
    )
    connections = []
    for _ in range(3):
        machine.run(lambda connection: [connections.append(connection), body(connection)])  # type: ignore[func-returns-value]
    assert connections[0] is connections[2]


def shortage(*_: object) -> Any:
    raise OSError(errno.EMFILE, "too many open files")


class Sum:
    step = inverse = shortage

    def finalize(self) -> int:
        return 0

    value = finalize


@pytest.mark.parametrize(
    ("register", "sql"),
    [
        (lambda c: c.create_function("f", 1, func=shortage), "SELECT f(1)"),
        (lambda c: c.create_aggregate("f", 1, Sum), "SELECT f(1)"),
        (lambda c: c.create_aggregate("f", 1, shortage), "SELECT f(1)"),
        (lambda c: c.create_window_function("f", 1, Sum), "SELECT f(1) OVER ()"),
        (lambda c: c.create_collation("f", shortage), "SELECT 'a' < 'b' COLLATE f"),
    ],
)
def test_a_shortage_in_a_function_of_the_program_is_no_result(
    open_machine: OpenMachine, register: Callable[[sqlite3.Connection], None], sql: str
) -> None:
    class Configured(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            register(connection)

    def body(connection: sqlite3.Connection) -> None:
        with contextlib.suppress(Exception):
            connection.execute(sql).fetchall()

    machine = open_machine(kind=Configured)
    with pytest.raises(OSError, match="too many"):
        machine.run(body)
    assert machine.applied_index == 0


@pytest.mark.parametrize("change", ["PRAGMA user_version = 1", "UPDATE child SET rowid = 7"])
def test_the_comparison_sees_rowids_and_the_user_version(machine: Machine, change: str) -> None:
    class Comparison(io.BytesIO):
        is_comparison = True

        def close(self) -> None:
            pass

    def compared() -> bytes:
        view, writer = machine.prepare_snapshot(), Comparison()
        machine.save_snapshot(view, writer)  # type: ignore[arg-type]
        machine.release_snapshot(view)
        return writer.getvalue()

    machine.run("CREATE TABLE u(a PRIMARY KEY) WITHOUT ROWID")
    machine.run("INSERT INTO child(t) VALUES (NULL)")
    before = compared()
    machine.run("SELECT 1")
    assert compared() == before
    machine.run(change)
    assert compared() != before
