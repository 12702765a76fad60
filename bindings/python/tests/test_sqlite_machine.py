"""libraft.sqlite without a cluster: each kind of command, as an effect and as an entry of rc.2."""

import concurrent.futures
import contextlib
import errno
import os
import resource
import signal
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import TIMEOUT_S, fails
from libraft import Code
from libraft.sqlite import CommandError, SqliteStateMachine, decode_result, encode_command
from libraft.sqlite.encoding import Position, Proposal, command_bytes
from libraft.testing import entries

Body = Callable[[sqlite3.Connection], Any]
OpenMachine = Callable[..., "Machine"]
OLD, NEW = b"o" * 16, b"n" * 16  # formations
INSERT = "INSERT INTO t(a) VALUES (1) RETURNING id"
# Below feature level 3, every member runs the commands.
as_commands = pytest.mark.parametrize("open_machine", ["commands"], indirect=True)
as_effects = pytest.mark.parametrize("open_machine", ["effects"], indirect=True)


class Machine(SqliteStateMachine):
    """Runs the SQL of a command, or else `body`."""

    schema = """
        CREATE TABLE t(id INTEGER PRIMARY KEY, a, at DEFAULT CURRENT_TIMESTAMP);
        CREATE TABLE child(t REFERENCES t DEFERRABLE INITIALLY DEFERRED, text DEFAULT 'a;b');
        CREATE TRIGGER tidy AFTER DELETE ON t BEGIN DELETE FROM child WHERE t = old.id; END
    """
    body: Body
    has_effects = False

    def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
        if isinstance(command, str):
            return connection.execute(command).fetchall()
        return self.body(connection)

    def step(self, requests: list[bytes], *followers: Machine, term: int = 1) -> list[Any]:
        """Leads for one entry."""
        index, first = self.applied_index + 1, Proposal.decode(requests[0])
        evaluation = self.evaluate(
            libraft.Batch(requests, first.time_ms if first else 0, index, term)
        )
        assert len(evaluation.effect) < 1 << 20
        for member in [*followers, self] if evaluation.effect else []:
            member.apply(entries(evaluation.effect, first_index=index, is_effect=True))
        return list(evaluation.results)

    def lead(self, requests: list[bytes], *followers: Machine) -> list[Any]:
        results: list[Any] = []
        while len(results) < len(requests):
            results += self.step(requests[len(results) :], *followers)
        return results

    def send(self, data: bytes) -> Any:
        if not self.has_effects:
            return decode_result(*self.apply(entries(data, first_index=self.applied_index + 1)))
        try:
            return decode_result(*self.lead([data]))
        except libraft.HostFaultError as fault:
            raise fault.__cause__ or fault from None

    def run(self, command: str | Body, **options: Any) -> Any:
        if not isinstance(command, str):
            self.body = command
        return self.send(encode_command(command if isinstance(command, str) else None, **options))

    def propose(self, **fields: Any) -> Any:
        return self.send(Proposal(command_bytes(INSERT), 0, **fields).encode())

    def count(self) -> Any:
        with self.read() as connection:
            return connection.execute("SELECT count(*) FROM t").fetchone()[0]


@pytest.fixture(params=["commands", "effects"])
def open_machine(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[OpenMachine]:
    """Opens a database. Closes the state machine that has it open, if there is one."""
    opened: dict[str, Machine] = {}

    def open_machine(name: str = "one", kind: type[Machine] = Machine) -> Machine:
        if name in opened:
            opened.pop(name).destroy()
        machine = opened[name] = kind(tmp_path / "new" / f"{name}.db")
        machine.has_effects = request.param == "effects"
        machine.open()
        return machine

    yield open_machine
    for machine in opened.values():
        machine.destroy()


@pytest.fixture
def machine(open_machine: OpenMachine) -> Machine:
    return open_machine()


def test_rows_keys_and_the_applied_index_survive_a_restart(open_machine: OpenMachine) -> None:
    assert open_machine().run(INSERT, idempotency_key="k") == [[1]]
    machine = open_machine()
    assert machine.applied_index == 1
    assert (machine.run(INSERT, idempotency_key="k"), machine.count()) == ([[1]], 1)


def test_the_wal_is_synced_before_an_index_is_reported_as_durable(
    open_machine: OpenMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced, fsync = [], os.fsync

    def record(descriptor: int) -> None:
        synced.append(Path(os.readlink(f"/proc/self/fd/{descriptor}")).name)
        fsync(descriptor)

    monkeypatch.setattr(os, "fsync", record)
    machine = open_machine()
    assert synced[-2:] == ["one.db-wal", "new"]
    synced.clear()
    machine.sync()
    assert synced == ["one.db-wal", "new"]


def insert_and(then: str | Exception | Body) -> Body:
    def body(connection: sqlite3.Connection) -> Any:
        connection.execute(INSERT).fetchall()
        if isinstance(then, Exception):
            raise then
        return connection.execute(then).fetchall() if isinstance(then, str) else then(connection)

    return body


def go_on_after_a_rollback(connection: sqlite3.Connection) -> None:
    for sql in ("INSERT OR ROLLBACK INTO t(id) VALUES (1)", INSERT):
        with contextlib.suppress(sqlite3.Error):
            connection.execute(sql).fetchall()


@pytest.mark.parametrize(
    ("then", "said"),
    [
        (KeyError("x"), "KeyError: 'x'"),
        (PermissionError("not yours"), "PermissionError: not yours"),
        (PermissionError("alice", "may not"), "PermissionError: .* may not"),
        (ValueError("\ud800" * 10_000), "ValueError"),
        ("INSERT INTO t(id) VALUES (1)", "IntegrityError: UNIQUE"),
        ("INSERT INTO child(t) VALUES (99)", "IntegrityError: FOREIGN KEY"),
        (go_on_after_a_rollback, "IntegrityError: UNIQUE"),
        (lambda connection: object(), "not JSON serializable"),
        (lambda connection: connection.commit(), "libraft commits"),
        (lambda connection: connection.close(), "libraft closes"),
        ("COMMIT", "not authorized"),
        ("/* libraft_internal */ COMMIT", "reserved"),
        ("DELETE FROM LIBRAFT_KEYS", "reserved"),
        ("PRAGMA foreign_keys = OFF", "not authorized"),
        ("ATTACH ':memory:' AS other", "not authorized"),
        ("CREATE TEMP TABLE x(a)", "not authorized"),
        ("CREATE TABLE temp.x(a)", "not authorized"),
        ("CREATE TRIGGER temp.x AFTER INSERT ON t BEGIN SELECT 1; END", "not authorized"),
        ("SELECT total_changes()", "OperationalError"),
    ],
    ids=lambda value: ascii(getattr(value, "__name__", value))[:30],
)
def test_a_command_that_fails_changes_nothing_and_becomes_a_result(
    open_machine: OpenMachine, then: str | Exception | Body, said: str
) -> None:
    machine = open_machine()
    machine.run("SELECT 1")  # so that the library's COMMIT is in the cache of statements
    with pytest.raises(CommandError, match=said):
        machine.run(insert_and(then))
    machine = open_machine()
    assert (machine.applied_index, machine.count()) == (2, 0)


@pytest.mark.parametrize("data", [b"x", b"LRSQ", encode_command("SELECT 1")[:59], bytes(100)])
def test_bytes_that_are_no_command_get_an_error(machine: Machine, data: bytes) -> None:
    with fails(Code.INVALID_ARGUMENT, "has no command"):
        machine.send(data)
    assert machine.run(INSERT) == [[1]]


def test_no_version_and_no_length_of_an_entry_stops_the_machine(machine: Machine) -> None:
    entry = encode_command(INSERT, idempotency_key="k")
    others = [entry[:4] + bytes([version]) + entry[5:] for version in (1, *range(3, 256))]
    for data in others + [others[0][:length] for length in range(1, len(entry))]:
        with fails(Code.INVALID_ARGUMENT, "has no command"):
            machine.send(data)
    assert machine.run(INSERT) == [[1]]


@pytest.mark.parametrize("text", [b"", b"\xff", b"[" * 200_000, b"1" * 10_000], ids=len)
def test_a_command_that_is_no_json_gets_an_error(machine: Machine, text: bytes) -> None:
    with pytest.raises(CommandError):
        machine.send(Proposal(b"j" + text, 0).encode())
    assert machine.run(INSERT) == [[1]]


@contextlib.contextmanager
def files_limited_to(size_bytes: int) -> Iterator[None]:
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    assert signal.getsignal(signal.SIGXFSZ) == signal.SIG_IGN
    resource.setrlimit(resource.RLIMIT_FSIZE, (size_bytes, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)


# The small row fails at the commit. The large one exceeds the cache, and fails in its statement.
@pytest.mark.parametrize("size_bytes", [3 << 19, 8 << 20])
@pytest.mark.parametrize("handling", ["none", "swallowed", "replaced"])
def test_a_disk_error_is_no_result_even_if_the_command_catches_it(
    open_machine: OpenMachine, size_bytes: int, handling: str
) -> None:
    def write(connection: sqlite3.Connection) -> str:
        try:
            connection.execute("INSERT INTO t(a) VALUES (zeroblob(?))", [size_bytes])
            return "written"
        except sqlite3.Error:
            if handling == "none":
                raise
        if handling == "replaced":
            raise ValueError("refused")
        return "refused"

    machine = open_machine()
    with files_limited_to(1 << 20), pytest.raises(sqlite3.OperationalError, match="disk"):
        machine.run(write, idempotency_key="k")
    machine = open_machine()
    assert machine.applied_index == 0
    assert (machine.run(write, idempotency_key="k"), machine.count()) == ("written", 1)


@pytest.mark.parametrize(
    ("open_machine", "error"),
    [
        ("commands", MemoryError()),
        ("commands", OSError(errno.EMFILE, "too many open files")),
        ("effects", MemoryError()),
        ("effects", OSError(errno.ENOSPC, "no space left")),
    ],
    indirect=["open_machine"],
)
def test_a_shortage_on_one_member_is_no_result(machine: Machine, error: Exception) -> None:
    def wrap(connection: sqlite3.Connection) -> None:
        raise ValueError("wrapped") from error

    for body in (insert_and(error), insert_and(wrap)):
        with pytest.raises(type(error)):
            machine.run(body)
    assert (machine.applied_index, machine.count()) == (0, 0)


def test_nothing_that_a_command_leaves_behind_affects_the_next(machine: Machine) -> None:
    kept = []

    def leave(connection: sqlite3.Connection) -> None:
        kept.append(connection.execute("INSERT INTO t(id) VALUES (7), (8), (9) RETURNING id"))
        connection.row_factory = lambda cursor, row: "changed"

    machine.run(leave)
    assert machine.run("SELECT count(*), last_insert_rowid(), changes() FROM t") == [[3, 1, 1]]
    with pytest.raises(sqlite3.ProgrammingError, match="valid only during"):
        kept[0].connection.execute(INSERT)


def test_scripts_and_with_blocks_stay_within_the_transaction(machine: Machine) -> None:
    def body(connection: sqlite3.Connection) -> None:
        connection.executescript("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES (';')")
        with contextlib.suppress(KeyError), connection:
            insert_and(KeyError())(connection)
        with connection:
            connection.execute(INSERT).fetchall()

    with pytest.raises(CommandError, match="ZeroDivisionError"):
        machine.run(lambda connection: [body(connection), 1 / 0])  # type: ignore[func-returns-value]
    machine.run(body)
    assert (machine.count(), machine.run("SELECT a FROM f")) == (1, [[";"]])


def test_time_and_random_numbers_depend_on_the_entry_alone(open_machine: OpenMachine) -> None:
    sql = (
        "INSERT INTO t(a) VALUES (random()) RETURNING at, datetime('now', 'localtime', '+1 day'), "
        "strftime('%f'), a, hex(randomblob(8))"
    )
    one, other = open_machine("one"), open_machine("other")
    [first] = one.run(sql, time_ms=86_400_250)
    assert first[:3] == ["1970-01-02 00:00:00", "1970-01-03 00:00:00", "00.250"]
    assert other.run(sql, time_ms=86_400_250) == [first]
    assert one.run(sql, time_ms=86_400_250)[0][3] != first[3]


def test_a_repetition_gets_the_first_result_or_error_and_another_command_an_error(
    machine: Machine,
) -> None:
    for _ in range(2):
        with pytest.raises(CommandError, match="no such table"):
            machine.run("SELECT * FROM later", idempotency_key="failed")
        machine.run("CREATE TABLE IF NOT EXISTS later(a)")
        assert machine.run(INSERT, idempotency_key="succeeded") == [[1]]
    with fails(Code.INVALID_ARGUMENT, "used for another command"):
        machine.run("DELETE FROM t", idempotency_key="succeeded")
    assert machine.count() == 1
    assert encode_command({"a": 1, "b": 2}) == encode_command({"b": 2, "a": 1})


def test_a_retry_after_its_key_has_expired_has_no_effect(machine: Machine) -> None:
    start = Position(OLD)
    machine.propose(formation_base=start)
    attempt = {"formation_base": start, "key": b"k", "since": Position(OLD, 1)}
    assert machine.propose(**attempt) == [[2]]
    assert machine.propose(**attempt, expire_through=1) == [[2]]
    with fails(Code.OUTCOME_LOST, "may have been applied") as caught:
        machine.propose(**attempt, expire_through=2)
    assert (caught.value.outcome, machine.count()) == (libraft.Outcome.UNKNOWN, 2)
    assert machine.propose(formation_base=start, key=b"later", since=Position(OLD, 2)) == [[3]]


@pytest.mark.parametrize("lost", [OLD, b"?" * 16])
def test_a_mark_from_before_a_restore_does_not_hide_an_expiry(
    machine: Machine, lost: bytes
) -> None:
    machine.propose(formation_base=Position(OLD))
    attempt = {"formation_base": Position(NEW, 1), "key": b"k", "since": Position(lost, 1000)}
    assert machine.propose(**attempt) == [[2]]
    with fails(Code.OUTCOME_LOST):
        machine.propose(**attempt, expire_through=2)


@pytest.mark.parametrize("gap", [0, 5])
def test_the_file_of_another_formation_stops_its_member_and_no_other(
    open_machine: OpenMachine, gap: int
) -> None:
    """With a gap, the old file ends before the first command of the new formation."""

    def send(proposer: Machine, formation: bytes, index: int, *members: Machine) -> None:
        base = proposer.formation_base(formation)
        data = Proposal(command_bytes(INSERT), 0, formation_base=base).encode()
        for member in members:
            member.apply(entries(data, first_index=index))

    old, restored = open_machine("old"), open_machine("restored")
    send(old, OLD, 1, old, restored)
    send(old, OLD, 2, old)
    send(restored, NEW, 2 + gap, restored)
    # The member with the wrong file proposes first, and nobody can tell.
    for index in (10, 11):
        send(old, NEW, index, old, restored)
    old = open_machine("old")
    with pytest.raises(RuntimeError, match="belongs to another history"):
        send(restored, NEW, 12, old)
    with pytest.raises(RuntimeError, match="belongs to another history"):
        restored.propose(formation_base=Position(OLD, 100))


def test_an_edited_schema_and_a_foreign_database_are_refused(
    open_machine: OpenMachine, tmp_path: Path
) -> None:
    class Edited(Machine):
        schema = Machine.schema + "; CREATE TABLE more(a)"

    open_machine()
    with pytest.raises(RuntimeError, match="another `schema`"):
        open_machine(kind=Edited)
    with contextlib.closing(sqlite3.connect(tmp_path / "new/foreign.db")) as foreign:
        foreign.execute("CREATE TABLE mine(a)")
    with pytest.raises(RuntimeError, match="has not created"):
        open_machine("foreign")


def test_a_read_keeps_its_state_and_the_next_one_sees_the_newest(machine: Machine) -> None:
    machine.run("INSERT INTO t(a) VALUES (1), (2), (3)")
    with machine.read() as connection:
        machine.run(INSERT)
        assert connection.execute("SELECT count(*) FROM t").fetchone() == (3,)
        with pytest.raises(sqlite3.OperationalError, match="readonly"):
            connection.execute(INSERT)
        unfinished = connection.execute("SELECT * FROM t")
    assert machine.count() == 4
    with pytest.raises(sqlite3.ProgrammingError):
        unfinished.fetchall()


def test_a_read_that_outlasts_its_group_leaves_the_locks_of_the_next_start(
    open_machine: OpenMachine,
) -> None:
    stopped = open_machine()
    with stopped.read():
        machine = open_machine()
    with fails(Code.STOPPED), stopped.read():
        pass
    # The last connection to a database deletes the WAL. Only locks say that there are others.
    program = "import sqlite3, sys; c = sqlite3.connect(sys.argv[1]); c.execute('SELECT * FROM t')"
    subprocess.run([sys.executable, "-c", f"{program}; c.close()", machine.path], check=True)
    assert os.path.exists(f"{machine.path}-wal")


def test_the_end_of_a_read_interrupts_its_query_on_another_thread(
    open_machine: OpenMachine,
) -> None:
    class Signalling(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            connection.create_function("signal", 1, lambda i: running.set() if i == 9 else None)

    numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e8)"
    sql = f"{numbers} SELECT i, (SELECT a FROM t) FROM n WHERE i = 1 OR (i < 10 AND signal(i))"
    running, machine = threading.Event(), open_machine(kind=Signalling)
    machine.run(INSERT)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        with machine.read() as connection:
            query = threads.submit(lambda: connection.execute(sql).fetchall())
            assert running.wait(TIMEOUT_S)
        machine.run(INSERT)
        assert machine.count() == 2
        with pytest.raises(sqlite3.OperationalError, match="interrupted"):
            query.result()


def test_the_connection_of_a_cancelled_read_is_not_lent_again(machine: Machine) -> None:
    with contextlib.suppress(TimeoutError), machine.read() as cancelled:
        raise TimeoutError
    with machine.read(), pytest.raises(sqlite3.ProgrammingError, match="valid only during"):
        cancelled.execute("SELECT 1")


def test_a_database_leaves_its_neighbours_alone(open_machine: OpenMachine) -> None:
    neighbour = open_machine("payments-received")
    open_machine("payments")
    assert neighbour.path.exists()


@pytest.mark.parametrize(
    "pragma", ["synchronous = OFF", "journal_mode = MEMORY", "wal_autocheckpoint = 10"]
)
def test_configure_must_not_weaken_durability(open_machine: OpenMachine, pragma: str) -> None:
    class Hasty(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            connection.execute(f"PRAGMA {pragma}").fetchall()

    with pytest.raises(RuntimeError, match=f"PRAGMA {pragma.split()[0]} is .* `configure`"):
        open_machine(kind=Hasty)


def test_a_checkpoint_that_fails_stops_the_member(machine: Machine) -> None:
    large = "INSERT INTO t(a) VALUES (zeroblob(5000000))"
    machine.run(large)
    # The WAL has room for the second row, but the file has not.
    with files_limited_to(8 << 20), pytest.raises(sqlite3.OperationalError, match="disk"):
        machine.run(large)


@as_commands
def test_a_member_that_executed_a_skipped_command_does_not_stop_the_others(
    open_machine: OpenMachine,
) -> None:
    executed, skipped = open_machine("executed"), open_machine("skipped")
    for index, members in ((2, [executed]), (3, [executed, skipped]), (4, [executed, skipped])):
        proposal = Proposal(command_bytes(INSERT), 0, formation_base=executed.formation_base(OLD))
        for member in members:
            member.apply(entries(proposal.encode(), first_index=index))
    assert skipped.count() == 2


@pytest.mark.parametrize("name", ["execute", "configure", "sync"])
def test_a_callback_must_not_be_a_coroutine(tmp_path: Path, name: str) -> None:
    async def callback(*_: object) -> None:
        pass

    with fails(Code.INVALID_ARGUMENT, f"{name} must not be an `async def`"):
        type("Awaiting", (Machine,), {name: callback})(tmp_path / "one.db")


def test_only_a_read_may_copy_the_database(machine: Machine) -> None:
    def give_up(status: int, *_: int) -> None:
        assert status == sqlite3.SQLITE_DONE, "the backup waits"

    with contextlib.closing(sqlite3.connect(":memory:")) as target:
        bodies: list[Body] = [
            lambda connection: connection.backup(target, progress=give_up),
            lambda connection: connection.serialize(),
            lambda connection: connection.deserialize(b""),
        ]
        for body in bodies:
            with pytest.raises(CommandError, match="NotSupportedError"):
                machine.run(body)
        machine.run(INSERT)
        with machine.read() as connection:
            connection.backup(target)
        assert target.execute("SELECT count(*) FROM t").fetchone() == (1,)


def test_a_command_cannot_begin_a_read(machine: Machine) -> None:
    with pytest.raises(CommandError, match="use its connection"):
        machine.run(lambda _: machine.count())


def test_limits_bind_the_program_and_not_the_library(open_machine: OpenMachine) -> None:
    class Limited(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, 1000)
            connection.setlimit(sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER, 2)

    machine = open_machine(kind=Limited)
    for _ in range(2):
        with pytest.raises(CommandError, match="x{2000}"):
            machine.run(insert_and(ValueError("x" * 2000)), idempotency_key="k")
    with pytest.raises(CommandError, match="too big"):
        machine.run("SELECT zeroblob(1001)")
    with machine.read() as connection, pytest.raises(sqlite3.DataError, match="too big"):
        connection.execute("SELECT zeroblob(1001)")


def test_an_isolation_level_leaves_no_transaction_open(open_machine: OpenMachine) -> None:
    class Immediate(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            connection.isolation_level = "IMMEDIATE"

    machine = open_machine(kind=Immediate)
    machine.apply(entries(b"no command"))
    assert machine.run(INSERT) == [[1]]


REBUILD = """
    CREATE TABLE new(id INTEGER PRIMARY KEY, name TEXT NOT NULL);
    INSERT INTO new SELECT * FROM rides {};
    DROP TABLE rides;
    ALTER TABLE new RENAME TO rides
"""


class Rides(Machine):
    schema = """
        CREATE TABLE rides(id INTEGER PRIMARY KEY AUTOINCREMENT, name);
        CREATE TABLE payments(ride REFERENCES rides ON DELETE CASCADE);
        INSERT INTO rides VALUES (1, 'ada');
        INSERT INTO payments VALUES (1)
    """

    def is_migration(self, command: Any) -> bool:
        return bool(command.startswith("-- migration"))

    def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
        connection.executescript(command)
        return connection.execute("SELECT count(*) FROM payments").fetchone()[0]


def test_a_table_is_rebuilt_only_by_a_migration_which_keeps_the_rows_that_refer_to_it(
    open_machine: OpenMachine,
) -> None:
    machine = open_machine(kind=Rides)
    with pytest.raises(CommandError, match=r"would change the rows of payments.*is_migration"):
        machine.run(REBUILD.format(""))
    with pytest.raises(CommandError, match="a row of payments refers to no row of rides"):
        machine.run("-- migration" + REBUILD.format("WHERE false"))
    for _ in range(2):
        assert machine.run("-- migration" + REBUILD.format(""), idempotency_key="v2") == 1
    assert machine.run("DELETE FROM rides") == 0
    assert open_machine(kind=Rides).applied_index == 5


@pytest.mark.parametrize(
    "sql",
    [
        "INSERT INTO rides VALUES ({}, 'bob')",
        "DELETE FROM payments; DELETE FROM sqlite_sequence; UPDATE rides SET id = {}",
    ],
)
def test_the_last_rowids_of_a_sequence_are_refused(open_machine: OpenMachine, sql: str) -> None:
    machine = open_machine(kind=Rides)
    with pytest.raises(CommandError, match="AUTOINCREMENT"):
        machine.run(sql.format(2**63 - 2))
    machine.run("INSERT INTO rides(name) VALUES ('bob')")


@pytest.mark.parametrize("column", ['"without rowid"', "_rowid_"])
def test_no_column_name_hides_the_end_of_a_sequence(machine: Machine, column: str) -> None:
    machine.run(f"CREATE TABLE odd(id INTEGER PRIMARY KEY AUTOINCREMENT, {column})")
    machine.run(f"INSERT INTO odd({column}) VALUES ('text')")
    with pytest.raises(CommandError, match="AUTOINCREMENT"):
        machine.run(f"UPDATE odd SET id = {2**63 - 1}")


@pytest.mark.parametrize("column", ["a$autoincrement", "a\u20acautoincrement", '"autoincrement"'])
def test_a_column_name_makes_no_sequence(machine: Machine, column: str) -> None:
    machine.run(f"CREATE TABLE odd({column} TEXT PRIMARY KEY)")
    machine.run("INSERT INTO odd VALUES ('text')")


def test_a_table_that_refers_to_itself_is_dropped_only_by_a_migration(machine: Machine) -> None:
    machine.run(
        "CREATE TABLE folders(id INTEGER PRIMARY KEY, up REFERENCES folders ON DELETE CASCADE)"
    )
    with pytest.raises(CommandError, match="is_migration"):
        machine.run("DROP TABLE folders")


def test_a_migration_leaves_no_reference_to_a_missing_table(open_machine: OpenMachine) -> None:
    rename = "DELETE FROM payments; ALTER TABLE rides RENAME TO old; DROP TABLE old"
    with pytest.raises(CommandError, match="payments refers to old"):
        open_machine(kind=Rides).run(f"-- migration\n{rename}")


@pytest.mark.parametrize("value", [2**64, [], "\ud800"])
def test_a_value_that_cannot_be_bound_fails_alike_whatever_came_before(
    machine: Machine, value: object
) -> None:
    update = "UPDATE t SET a = ?"
    machine.run("INSERT INTO t(a) VALUES (1), (2), (3)")

    def alone(connection: sqlite3.Connection) -> None:
        connection.execute(update, [value])

    def during_select(connection: sqlite3.Connection) -> None:
        for _ in connection.execute("SELECT id FROM t"):
            alone(connection)

    def after_error(connection: sqlite3.Connection) -> None:
        with contextlib.suppress(sqlite3.IntegrityError):
            connection.execute("INSERT INTO t(id) VALUES (1)")
        alone(connection)

    errors = set()
    for body in (alone, during_select, after_error):
        with pytest.raises(CommandError) as raised:
            machine.run(body)
        errors.add(str(raised.value))
    assert len(errors) == 1


def test_deleting_a_row_that_a_join_reads_fails_only_the_command(machine: Machine) -> None:
    def delete(connection: sqlite3.Connection) -> None:
        connection.executescript("""
            CREATE TABLE o(id INTEGER PRIMARY KEY, status, price); CREATE INDEX os ON o(status);
            CREATE TABLE l(id INTEGER PRIMARY KEY, o INTEGER, price); CREATE INDEX lo ON l(o);
            INSERT INTO o VALUES (1, 'x', 5);
            INSERT INTO l VALUES (1, 1, 1), (2, 1, 2), (3, 1, NULL)
        """)
        join = "FROM o JOIN l ON l.o = o.id WHERE o.status = 'x'"
        for order, _ in connection.execute(f"SELECT o.id, coalesce(l.price, o.price) {join}"):
            connection.execute("DELETE FROM o WHERE id = ?", [order])

    with contextlib.suppress(CommandError):  # whether SQLite notices depends on its version
        machine.run(delete)
    machine.run("CREATE TABLE checked(a CHECK (a > 0))")
    with pytest.raises(CommandError, match="CHECK"):
        machine.run("INSERT INTO checked VALUES (0)")


def test_a_cascade_into_the_join_of_its_statement_fails_only_the_command(machine: Machine) -> None:
    schema = """
        CREATE TABLE u(id INTEGER PRIMARY KEY, last);
        CREATE TABLE o(id INTEGER PRIMARY KEY, u REFERENCES u ON DELETE CASCADE, price);
        CREATE INDEX ou ON o(u);
        CREATE TABLE l(id INTEGER PRIMARY KEY, o INTEGER, price); CREATE INDEX lo ON l(o);
        INSERT INTO u VALUES (1, 0); INSERT INTO o VALUES (1, 1, 5);
        INSERT INTO l VALUES (1, 1, 1), (2, 1, 2), (3, 1, NULL)
    """
    machine.run(lambda connection: connection.executescript(schema).fetchall())
    join = "FROM o JOIN l ON l.o = o.id WHERE o.u = 1"

    def replace(connection: sqlite3.Connection) -> None:
        try:
            connection.execute(f"REPLACE INTO u SELECT o.u, coalesce(l.price, o.price) {join}")
        finally:
            connection.execute("INSERT INTO u VALUES (3, 0)")

    with contextlib.suppress(CommandError):  # whether SQLite notices depends on its version
        machine.run(replace)
    machine.run("INSERT INTO u VALUES (2, 0)")
