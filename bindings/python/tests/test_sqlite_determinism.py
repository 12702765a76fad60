"""libraft.sqlite: no command makes members differ, stops them all, or corrupts their files."""

import contextlib
import errno
import io
import sqlite3
import struct
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from libraft.sqlite import CommandError
from test_sqlite_machine import INSERT, Body, Machine, OpenMachine, as_commands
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


STORED_DATES = [
    "CREATE INDEX i ON t(datetime(a))",
    "CREATE INDEX i ON t(id) WHERE julianday(a) > 0",
    "CREATE TABLE u(a, b AS (date(a)) STORED UNIQUE)",
    "ALTER TABLE t ADD COLUMN b AS (unixepoch(a))",
]


@as_commands
@pytest.mark.parametrize("sql", STORED_DATES)
def test_a_command_that_every_member_runs_stores_no_date(machine: Machine, sql: str) -> None:
    with pytest.raises(CommandError, match="non-deterministic"):
        machine.run(sql)


@pytest.mark.parametrize(
    ("sql", "said"),
    [
        ("SELECT count(*) FROM sqlite_stmt", "could differ|no such table"),
        ("SELECT count(*) FROM dbstat", "could differ|no such table"),
        ("SELECT fts3_tokenizer('simple')", "could differ|no such function"),
        ("PRAGMA main.data_version", "could differ"),
        ("SELECT * FROM pragma_data_version", "could differ"),
        ("/**/ EXPLAIN SELECT 1", "could differ"),
        ("\ufeffEXPLAIN SELECT 1", "could differ"),
        ("PRAGMA /* ( */ 'data_version'", "could differ"),
        ("PRAGMA quick_check", "not authorized"),
        ("CREATE TABLE u(a CHECK (total_changes(a)))", "could not load"),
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


@as_commands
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
    raise OSError(errno.ENOSPC, "no space left")


class Sum:
    step = inverse = shortage

    def finalize(self) -> int:
        return 0

    value = finalize


BY_KEYWORD = (lambda c: c.create_function("f", 1, func=shortage), "SELECT f(1)")


@pytest.mark.filterwarnings("ignore:Passing keyword arguments")
@pytest.mark.parametrize(
    ("register", "sql"),
    [
        *([BY_KEYWORD] if sys.version_info < (3, 15) else []),
        (lambda c: c.create_function("f", 1, shortage), "SELECT f(1)"),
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
    with pytest.raises(OSError, match="no space"):
        machine.run(body)
    assert machine.applied_index == 0


class Comparison(io.BytesIO):
    is_comparison = True

    def close(self) -> None:
        self.written = self.getvalue()
        super().close()


def compared(machine: Machine) -> bytes:
    view, writer = machine.prepare_snapshot(), Comparison()
    try:
        machine.save_snapshot(view, writer)  # type: ignore[arg-type]
    finally:
        machine.release_snapshot(view)
    return writer.written


@pytest.mark.parametrize("change", ["PRAGMA user_version = 1", "UPDATE child SET rowid = 7"])
def test_the_comparison_sees_rowids_and_the_user_version(machine: Machine, change: str) -> None:
    machine.run("CREATE TABLE u(a PRIMARY KEY) WITHOUT ROWID")
    machine.run("INSERT INTO child(t) VALUES (NULL)")
    before = compared(machine)
    machine.run("SELECT 1")
    assert compared(machine) == before
    machine.run(change)
    assert compared(machine) != before


def test_the_comparison_does_not_depend_on_a_query_plan(open_machine: OpenMachine) -> None:
    machine = open_machine()
    machine.run("CREATE TABLE j(a, b, PRIMARY KEY(a, b)) WITHOUT ROWID")
    machine.run(script("INSERT INTO j VALUES (1, 2), (2, 1)", "ANALYZE", "CREATE INDEX i ON j(b)"))
    compared(machine)  # its connection keeps these statistics
    machine.run("ANALYZE")
    assert compared(machine) == compared(open_machine())


@pytest.mark.parametrize("change", ["c0 = 'y'", "c1998 = 1", "rowid = 7"])
def test_the_comparison_reads_the_widest_table_and_no_virtual_column(
    machine: Machine, change: str
) -> None:
    columns = ", ".join(f"c{number}" for number in range(1999))
    machine.run(script(f"CREATE TABLE w({columns}, last)", "INSERT INTO w(c0) VALUES ('x')"))
    machine.run("INSERT INTO t(a) VALUES ('no JSON')")
    machine.run("ALTER TABLE t ADD COLUMN b AS (json_extract(a, '$.x'))")
    before = compared(machine)
    machine.run(f"UPDATE w SET {change}")
    assert compared(machine) != before


@pytest.mark.parametrize("call", ["lower(a, 'tr')", "rank(a, 1)"])
def test_a_schema_that_a_new_connection_cannot_load_is_refused(
    open_machine: OpenMachine, call: str
) -> None:
    class Overloading(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            for name in ("lower", "rank", "mine"):
                connection.create_function(name, 2, lambda a, _: a, deterministic=True)

    machine = open_machine(kind=Overloading)
    with pytest.raises(CommandError, match="could not load .* another name"):
        machine.run(f"CREATE INDEX i ON t({call})")
    machine.run("CREATE INDEX i ON t(mine(a, 1))")
    machine = open_machine(kind=Overloading)
    assert (machine.run(INSERT), machine.count()) == ([[1]], 1)


@pytest.mark.parametrize("column", ["DEFAULT {} CHECK (b IS 1)", "AS (a + {}) NOT NULL"])
def test_an_added_column_has_its_constraint_checked(machine: Machine, column: str) -> None:
    machine.run(INSERT)
    with pytest.raises(CommandError, match="constraint failed"):
        machine.run(f"ALTER TABLE t ADD COLUMN b {column.format('NULL')}")
    add = f"ALTER TABLE t ADD COLUMN b {column.format(1)}"
    with pytest.raises(CommandError, match="not authorized"):
        machine.run(script(add, "PRAGMA quick_check"))
    machine.run(add)


EXTERNAL = script(
    "CREATE VIRTUAL TABLE e USING fts5(a, content = t)", "INSERT INTO t(a) VALUES ('not indexed')"
)
RTREE = script(
    "CREATE VIRTUAL TABLE r USING rtree(id, a, b)", "INSERT INTO r VALUES (1, 12345, 12346)"
)


@pytest.mark.parametrize("has_external", [False, True])
@pytest.mark.parametrize("is_caught", [False, True])
@pytest.mark.parametrize("sql", ["INSERT INTO r VALUES (2, 1, 2)", "DELETE FROM f"])
def test_damage_in_a_virtual_table_is_no_result(
    open_machine: OpenMachine, has_external: bool, is_caught: bool, sql: str
) -> None:
    def body(connection: sqlite3.Connection) -> None:
        with contextlib.suppress(*[sqlite3.Error] * is_caught):
            connection.execute(sql)

    machine = open_machine()
    for setup in [RTREE, FULL_TEXT] + [EXTERNAL] * has_external:
        machine.run(setup)
    with contextlib.closing(sqlite3.connect(machine.path, isolation_level=None)) as disk:
        if sql == "DELETE FROM f":
            disk.execute("UPDATE f_data SET block = x'0000' WHERE id = 1")  # the totals
        else:
            [node] = disk.execute("SELECT data FROM r_node").fetchone()
            disk.execute("UPDATE r_node SET data = ?", [struct.pack(">HH", 0, 0x4001) + node[4:]])
    machine = open_machine()
    index = machine.applied_index
    with pytest.raises(sqlite3.DatabaseError, match="malformed"):
        machine.run(body)
    assert open_machine().applied_index == index


def test_damage_that_an_integrity_check_misses_is_no_result(open_machine: OpenMachine) -> None:
    machine = open_machine()
    machine.run("CREATE VIRTUAL TABLE p USING fts4(a)")
    words = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500)"
    machine.run(f"{words} INSERT INTO p SELECT 'w' || i FROM n")
    with contextlib.closing(sqlite3.connect(machine.path, isolation_level=None)) as disk:
        root = bytearray(disk.execute("SELECT root FROM p_segdir").fetchone()[0])
        root[2] ^= 0x40
        disk.execute("UPDATE p_segdir SET root = ?", [root])
    search = "INSERT INTO t(a) SELECT rowid FROM p WHERE p MATCH 'w777'"
    with pytest.raises(sqlite3.DatabaseError, match="malformed"):
        open_machine().run(script(INSERT, search))


def test_a_drop_is_not_refused_for_the_writes_of_a_full_text_index(
    open_machine: OpenMachine,
) -> None:
    machine = open_machine()
    machine.run("CREATE VIRTUAL TABLE p USING fts5(a)")
    for _ in range(20):  # a merge is due after 16 segments
        machine.run("CREATE TABLE o(a)")
        machine.run(script("INSERT INTO p VALUES ('word')", "DROP TABLE o"))


def test_deleting_the_rows_that_a_search_generates_fails_only_the_command(machine: Machine) -> None:
    def found(connection: sqlite3.Connection) -> Iterator[list[int]]:
        try:
            for _ in connection.execute("SELECT a FROM p WHERE p MATCH 'spam' ORDER BY rank"):
                yield [0]
        except sqlite3.Error as error:
            raise ValueError from error

    machine.run("CREATE VIRTUAL TABLE p USING FTS5(a)")
    machine.run("INSERT INTO p VALUES ('spam'), ('spam too'), ('more more spam')")
    with pytest.raises(CommandError, match="ValueError"):
        machine.run(lambda it: it.executemany("DELETE FROM p WHERE rowid > ?", found(it)))


@pytest.mark.parametrize("option", ["content = p_content", "cont = other"])
def test_external_content_is_recognised_under_any_name(machine: Machine, option: str) -> None:
    table = option.split()[-1]
    machine.run(script(f"CREATE TABLE {table}(a)", f"INSERT INTO {table} VALUES ('not indexed')"))
    machine.run(f"CREATE VIRTUAL TABLE p USING fts5(a, {option})")
    with pytest.raises(CommandError, match="malformed"):
        machine.run("DELETE FROM p")


def test_deleting_rows_of_an_open_search_fails_only_the_command(machine: Machine) -> None:
    def delete_while_searching(connection: sqlite3.Connection) -> None:
        for _ in connection.execute("SELECT a FROM p WHERE p MATCH 'spam' ORDER BY rank"):
            connection.execute("DELETE FROM p")

    machine.run("CREATE VIRTUAL TABLE p USING FTS5(a)")
    machine.run("INSERT INTO p VALUES ('spam'), ('spam too'), ('more more spam')")
    with pytest.raises(CommandError, match="malformed|missing row"):  # by SQLite's version
        machine.run(delete_while_searching)


def test_misuse_of_an_external_content_index_fails_the_command_alone(machine: Machine) -> None:
    misuse = script("DELETE FROM e")
    machine.run(RTREE)
    machine.run(FULL_TEXT)
    with pytest.raises(CommandError, match="malformed"):
        machine.run(lambda connection: [EXTERNAL(connection), misuse(connection)])
    machine.run(EXTERNAL)
    with pytest.raises(CommandError, match="malformed"):
        machine.run(misuse)
    machine.run("INSERT INTO e(e) VALUES ('rebuild')")
    machine.run(misuse)
