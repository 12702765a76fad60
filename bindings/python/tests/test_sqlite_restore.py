"""libraft.sqlite replaces its file: crashes, power cuts, and connections that are open.

tests/examples/sql/run counts the space and the writes of a member, which needs processes.
"""

import concurrent.futures
import contextlib
import contextvars
import io
import os
import sqlite3
import struct
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import TIMEOUT_S, wait_for
from libraft.sqlite import Database, gate
from libraft.sqlite.file import View
from libraft.testing import ClusterNode
from libraft.testing.fixtures import ClusterFactory
from test_sqlite_machine import INSERT, Machine, OpenMachine, as_commands
from test_sqlite_machine import open_machine as open_machine

FILL = """
    INSERT INTO t(a) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {})
    SELECT randomblob(1000) FROM n
"""
OLD_ROWS, NEW_ROWS = 30, 50
# Kills a restore before each line of its switch in turn, in a folder of its own.
CRASHES = """
import io, itertools, os, signal, sys
from test_sqlite_restore import FILL, OLD_ROWS, Machine

def trace(frame, event, _):
    if frame.f_code.co_name not in ("receive", "_switch_to", "_rename", "_remove_received"):
        return None
    if event == "line" and next(lines) == step:
        os.kill(os.getpid(), signal.SIGKILL)
    return trace

snapshot = sys.stdin.buffer.read()
for step in itertools.count():
    if os.fork() == 0:
        machine, lines = Machine(f"{step:04}/t.db"), itertools.count()
        machine.open()
        machine.run(FILL.format(OLD_ROWS))
        sys.settrace(trace)
        machine.restore_snapshot(io.BytesIO(snapshot))
        os._exit(0)
    if (status := os.waitstatus_to_exitcode(os.wait()[1])) != -signal.SIGKILL:
        sys.exit(status)
"""
SHELL = """
import sqlite3, sys
connection = sqlite3.connect(sys.argv[1], isolation_level=None)
print(flush=True)
for line in sys.stdin:
    try:
        print(connection.execute(line).fetchall(), flush=True)
    except sqlite3.Error as error:
        print(error, flush=True)
"""
COUNT = "SELECT count(*) FROM t"


class Writer(io.BytesIO):
    """A writer that keeps the lengths of the files."""

    is_comparison = False

    def _announce_files(self, lengths: list[int]) -> None:
        self.lengths = lengths


def saved_in_first_format(source: Machine, view: View) -> bytes:
    """The snapshot as the release candidates have stored it, which any reader can supply."""
    writer = Writer()
    source.save_snapshot(view, writer)  # type: ignore[arg-type]
    source.release_snapshot(view)
    writer.seek(len(b"LRSQSNP2lrfold\0\1"))
    snapshot = b"LRSQSNP1" + struct.pack("<QQ", *writer.lengths)
    for name, length in zip(("database", "database-wal"), writer.lengths, strict=True):
        writer.seek(struct.calcsize(f"<BH{len(name)}sQ"), os.SEEK_CUR)
        snapshot += writer.read(length)
    assert writer.read() == b"\0"
    return snapshot


@pytest.fixture
def snapshot(open_machine: OpenMachine) -> bytes:
    """Half of its rows are in the WAL, where an old read has kept them."""
    source = open_machine("source")
    source.run(FILL.format(NEW_ROWS // 2))
    with source.read():
        source.run(FILL.format(NEW_ROWS // 2))
        view = source.prepare_snapshot()
    return saved_in_first_format(source, view)


@pytest.fixture
def machine(open_machine: OpenMachine) -> Machine:
    """Its rows are in the WAL."""
    machine = open_machine()
    machine.run(FILL.format(OLD_ROWS))
    assert machine.count() == OLD_ROWS
    return machine


def restore(machine: Machine, snapshot: bytes) -> bool:
    """Whether the file was replaced."""
    before = machine.path.stat().st_ino
    machine.restore_snapshot(io.BytesIO(snapshot))  # type: ignore[arg-type]
    assert (machine.applied_index, machine.count()) == (2, NEW_ROWS)
    assert not list(machine.path.parent.glob("*received*"))
    return machine.path.stat().st_ino != before


@contextlib.contextmanager
def shell(path: Path) -> Iterator[Callable[[str], str]]:
    """A connection in another process. It has opened the file when the first answer is due."""
    command = [sys.executable, "-c", SHELL, str(path)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as it:

        def ask(sql: str) -> str:
            assert it.stdin and it.stdout
            if sql:
                print(sql, file=it.stdin, flush=True)
            return str(it.stdout.readline().strip())

        yield ask


def test_a_snapshot_of_the_first_format_is_restored_with_its_wal(
    machine: Machine, snapshot: bytes
) -> None:
    magic, file_bytes, wal_bytes = struct.unpack_from("<8sQQ", snapshot)
    assert (magic, len(snapshot)) == (b"LRSQSNP1", 24 + file_bytes + wal_bytes)
    assert snapshot[24:].startswith(b"SQLite format 3") and wal_bytes > 0
    restore(machine, snapshot)


def test_a_new_group_saves_a_folder_with_the_files_as_they_are(
    libraft_cluster: ClusterFactory, tmp_path: Path
) -> None:
    class Unpacking(Machine):
        def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
            assert reader.read(8) == b"LRSQSNP2"
            reader.read_folder(tmp_path / "folder")
            assert reader.read() == b""

    def starter(kind: type[Machine], **options: Any) -> Callable[[ClusterNode], Database]:
        def start(node: ClusterNode) -> Database:
            machine = kind(node.directory / "t.db")
            return Database(node.start_group(1, machine, **options), machine)

        return start

    archive = libraft.DirectoryStorage(tmp_path / "archive")
    cluster = libraft_cluster(starter(Machine), size=1)
    cluster[1].propose(FILL.format(NEW_ROWS))
    cluster[1].group.backup(archive).result()
    path = cluster[1].machine.path
    cluster.stop(1)
    libraft_cluster(starter(Unpacking, restore_from=archive), size=1)
    saved = {file.name: file.read_bytes() for file in (tmp_path / "folder").iterdir()}
    assert saved == {"database": path.read_bytes(), "database-wal": b""}


def test_a_kill_at_any_step_of_a_restore_leaves_the_old_state_or_the_new_one(
    snapshot: bytes, tmp_path: Path
) -> None:
    (steps := tmp_path / "steps").mkdir()
    search_path = os.pathsep.join([str(Path(__file__).parent), *sys.path])
    environment = {**os.environ, "PYTHONPATH": search_path}
    command = [sys.executable, "-B", "-c", CRASHES]
    subprocess.run(command, input=snapshot, cwd=steps, env=environment, check=True)
    states = []
    for folder in sorted(steps.iterdir()):
        machine = Machine(folder / "t.db")
        index = machine.open()
        try:
            with contextlib.closing(sqlite3.connect(machine.path)) as connection:
                assert connection.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            states.append((index, machine.count()))
            assert not list(folder.glob("*received*"))
            assert restore(machine, snapshot)
        finally:
            machine.destroy()
    assert states == sorted(states) and set(states) == {(1, OLD_ROWS), (2, NEW_ROWS)}


def test_the_new_file_and_the_end_of_the_old_wal_are_durable_before_the_rename(
    machine: Machine, snapshot: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    steps: list[tuple[str, bool]] = []

    def record(name: str) -> None:
        def call(file: Any, *more: Any) -> None:
            path = os.readlink(f"/proc/self/fd/{file}") if name == "fsync" else ""
            steps.append((Path(path).name or name, os.path.exists(f"{machine.path}-wal")))
            real(file, *more)

        real = getattr(os, name)
        monkeypatch.setattr(os, name, call)

    for name in ("fsync", "replace", "ftruncate"):
        record(name)
    assert restore(machine, snapshot)
    without_wal = [name for name, has_wal in steps if not has_wal]
    assert without_wal == ["new", "database", "replace", "new", "ftruncate"]


def test_the_new_file_has_the_permissions_and_the_locks_of_the_old_one(
    machine: Machine, snapshot: bytes
) -> None:
    machine.path.chmod(0o640)
    assert restore(machine, snapshot)
    assert machine.path.stat().st_mode & 0o777 == 0o640
    machine.run(INSERT)
    # Without the locks, this connection would take itself for the last one, and delete the WAL.
    with shell(machine.path) as ask:
        assert [ask(""), ask(COUNT)] == ["", f"[({NEW_ROWS + 1},)]"]
    assert os.path.exists(f"{machine.path}-wal")


@pytest.mark.parametrize("before", [[], [COUNT], ["BEGIN", COUNT]], ids=["unused", "idle", "busy"])
def test_a_connection_of_another_process_keeps_its_transaction_and_then_sees_the_new_state(
    machine: Machine, snapshot: bytes, before: list[str]
) -> None:
    with shell(machine.path) as ask:
        for sql in ("", *before):
            ask(sql)
        restore(machine, snapshot)
        machine.run(INSERT)
        if "BEGIN" in before:
            assert [ask(COUNT), ask("COMMIT")] == [f"[({OLD_ROWS},)]", "[]"]
        assert ask(COUNT) == f"[({NEW_ROWS + 1},)]"
    assert restore(machine, snapshot)


def test_an_unused_connection_of_this_process_sees_the_new_state(
    machine: Machine, snapshot: bytes
) -> None:
    with contextlib.closing(sqlite3.connect(machine.path)) as connection:
        restore(machine, snapshot)
        assert connection.execute(COUNT).fetchall() == [(NEW_ROWS,)]


def test_the_wal_stays_after_a_repeated_restore_has_ended_the_locks_of_the_process(
    machine: Machine, snapshot: bytes
) -> None:
    with contextlib.closing(sqlite3.connect(machine.path)) as own:
        own.execute(COUNT).fetchall()
        # So libraft verifies the file if a crash has followed its rename.
        machine.path.read_bytes()
        for step in (lambda: restore(machine, snapshot), lambda: None):
            with shell(machine.path) as ask:
                ask("")
                ask(COUNT)
            assert os.path.exists(f"{machine.path}-wal")
            step()


def test_a_process_that_opens_the_file_during_the_rename_gets_an_error_and_does_no_harm(
    machine: Machine, snapshot: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    def replace(*paths: Path) -> None:
        shells.append(stack.enter_context(shell(machine.path)))
        of_file = f":{machine.path.stat().st_ino} "
        locks = Path("/proc/locks")
        wait_for(
            lambda: any("BREAKING" in it and of_file in it for it in locks.read_text().split("\n"))
        )
        os.rename(*paths)

    shells: list[Callable[[str], str]] = []
    monkeypatch.setattr(os, "replace", replace)
    with contextlib.ExitStack() as stack:
        assert restore(machine, snapshot)
        machine.run(INSERT)
        [ask] = shells
        ask("")
        assert ask("SELECT sum(length(a)) FROM t").startswith(("file is not", "database disk"))
    assert os.path.exists(f"{machine.path}-wal")
    assert machine.count() == NEW_ROWS + 1


def test_a_restore_waits_for_a_short_read_and_new_reads_wait_for_the_restore(
    machine: Machine, snapshot: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    def close(self: gate.Gate) -> bool:
        is_empty = real(self)
        is_closed.set()
        return is_empty

    is_closed, real = threading.Event(), gate.Gate.close
    monkeypatch.setattr(gate, "WAIT_MAX_S", 10 * TIMEOUT_S)
    monkeypatch.setattr(gate.Gate, "close", close)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        with machine.read() as connection:
            restored = threads.submit(restore, machine, snapshot)
            assert is_closed.wait(TIMEOUT_S)
            # A free-threaded Python passes the context on, which would make this a nested read.
            later = threads.submit(contextvars.Context().run, machine.count)
            assert connection.execute(COUNT).fetchall() == [(OLD_ROWS,)]
        assert (restored.result(), later.result()) == (True, NEW_ROWS)


def test_a_long_read_and_a_prepared_snapshot_keep_their_state(
    machine: Machine, snapshot: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(gate, "WAIT_MAX_S", 0)
    view = machine.prepare_snapshot()
    with machine.read() as connection:
        restore(machine, snapshot)
        assert connection.execute(COUNT).fetchall() == view.connection.own(COUNT) == [(OLD_ROWS,)]
    machine.release_snapshot(view)
    assert restore(machine, snapshot)


def test_a_snapshot_that_is_refused_changes_nothing(
    machine: Machine, open_machine: OpenMachine, snapshot: bytes
) -> None:
    class Edited(Machine):
        schema = Machine.schema + "; CREATE TABLE more(a)"

    with pytest.raises(RuntimeError, match="another `schema`"):
        restore(open_machine("edited", Edited), snapshot)
    with pytest.raises(EOFError):
        restore(machine, snapshot[:-1])
    assert machine.run(INSERT) == [[OLD_ROWS + 1]]
    assert not list(machine.path.parent.glob("*received*"))


def test_a_database_closes_after_it_could_not_open_the_new_file(
    open_machine: OpenMachine, snapshot: bytes
) -> None:
    class Failing(Machine):
        def configure(self, connection: sqlite3.Connection) -> None:
            if self.applied_index:
                raise OSError("no descriptor is left")

    machine = open_machine(kind=Failing)
    machine.run(INSERT)
    with pytest.raises(OSError, match="no descriptor"):
        restore(machine, snapshot)
    assert open_machine().count() == NEW_ROWS


@as_commands
def test_a_member_that_has_run_commands_takes_a_snapshot_with_an_index_of_dates(
    open_machine: OpenMachine, machine: Machine
) -> None:
    source = open_machine("source")
    source.has_effects = True
    source.run(FILL.format(NEW_ROWS))
    source.run("CREATE INDEX by_day ON t(date(at))")
    snapshot = saved_in_first_format(source, source.prepare_snapshot())
    with contextlib.closing(sqlite3.connect(machine.path)):  # so that the snapshot is copied
        assert not restore(machine, snapshot)
