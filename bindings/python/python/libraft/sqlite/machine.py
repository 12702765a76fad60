"""The state machine: each command acts as if it had a transaction of its own."""

import abc
import asyncio
import contextlib
import functools
import inspect
import math
import os
import sqlite3
import threading
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any, ClassVar

from libraft._libraft import EVALUATES_FROM_LEVEL, Entry
from libraft.exceptions import UnavailableError
from libraft.machine import Batch, Evaluation, HostFaultError, OnDiskStateMachine, Refusal
from libraft.records import Code
from libraft.snapshot import SnapshotReader, SnapshotWriter
from libraft.sqlite import commands, comparison, encoding, gate, queries, replay
from libraft.sqlite.connection import Connection
from libraft.sqlite.encoding import Basis, Position
from libraft.sqlite.evaluation import Evaluator
from libraft.sqlite.file import DatabaseFile, View
from libraft.sqlite.functions import Functions
from libraft.sqlite.state import Context, State
from libraft.sqlite.tables import Applied, Tables, check_state, schema_hash_of
from libraft.sqlite.window import Window

_QUERY_WAIT_MAX_S = 0.5

_this_thread = threading.local()


def refuse_in_execute() -> None:
    """Call it before any check that differs between members, which may all run the command."""
    if getattr(_this_thread, "is_executing", False):
        raise encoding.invalid("`execute` cannot read or call a database: use its connection")


class SqliteStateMachine(OnDiskStateMachine[View]):
    """Experimental: a state machine for the SQLite database at `path`. Implement `execute`.

    Pass an instance to `Node.start_group`, and then both to `Database`. The file and its folder are
    created if they are missing. The file and its `-wal` file belong to the node's data directory:
    keep, empty and restore them together. Other programs may read them, but must never write.
    """

    schema: ClassVar[str] = ""
    """SQL statements that set up a new database. Never edit them once a database exists, which is
    refused: alter its tables with a command instead.
    """

    context: Context
    """The index, time and random numbers of the command. Valid during `execute`."""

    concurrent_queries = True
    evaluates_from = EVALUATES_FROM_LEVEL

    def __init__(self, path: str | os.PathLike[str]) -> None:
        # With a callback on an event loop, a blocking `propose` there would be refused too late.
        own = ("execute", "is_migration", "configure", "query")
        for name in (*own, *OnDiskStateMachine.__abstractmethods__):
            if inspect.iscoroutinefunction(getattr(self, name)):
                raise encoding.invalid(f"{type(self).__name__}.{name} must not be an `async def`")
        self.path = Path(path).absolute()
        """The database file."""
        self.__window = Window()
        self.__state: State | None = None
        self.__opened_index: int | None = None

    @property
    def applied_index(self) -> int:
        """The index of the last entry in the database."""
        return self.__applied.entry

    @property
    def __applied(self) -> Applied:
        return Applied() if self.__state is None else self.__state.applied

    @property
    def _opened_index(self) -> int | None:
        """What `open` has returned, which libraft may still refuse. 0 after a restore."""
        return self.__opened_index

    @functools.cached_property
    def schema_hash(self) -> bytes:
        """Identifies `schema` in the entries that `Database` proposes."""
        return schema_hash_of(self.schema)

    def formation_base(self, formation: bytes) -> Position:
        """The applied index before the first command of a formation, which `Database` proposes."""
        return self._basis().formation_base(formation)

    def _basis(self) -> Basis:
        now = self.__applied
        expire_through = self.__window.expired_through(now.position)
        return Basis(now.formation, now.base_entry, now.position, expire_through, self.schema_hash)

    def _set_window(self, length_ms: int) -> None:
        self.__window.length_s = length_ms / 1000

    @abc.abstractmethod
    def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
        """Executes a command in a transaction, and returns its result.

        It runs on the leader, on a thread of the library, and all members replay its statements.
        The command and the result are bytes, or values that JSON can hold. Its changes are
        committed if this returns. If this raises, they are rolled back, and `Database.propose`
        raises a CommandError. An error of the disk or of memory stops the group on this member
        instead, even if you catch it.

        It may use clocks and chance. Keep no state outside of the database: it may be called again
        for a command, as after a failover, and at most one call takes effect.
        """

    def is_migration(self, command: Any) -> bool:
        """Whether a command runs with foreign keys off, as the rebuild of a table requires.

        No `ON DELETE` or `ON UPDATE` action then runs. All foreign keys are checked before the
        commit instead. Like `execute`, it may raise.
        """
        return False

    def configure(self, connection: sqlite3.Connection) -> None:
        """Called for each new connection, also of a reader, on any thread.

        Override it to set a `row_factory`, limits, functions or collations. Write nothing here,
        and leave the pragmas of the journal, such as `synchronous`, as they are.
        """

    def read(self) -> contextlib.AbstractContextManager[sqlite3.Connection]:
        """Lends a read-only connection that sees one state: what this member has applied so far.

        Any thread may call this, while commands are applied. `Database.read` is linearizable.

        Raises:
            UnavailableError: The database is not open yet.
            ClosedError: The group has stopped.
            UsageError: It is called in `execute`.
        """
        return self._read(math.inf)

    def query(self, data: bytes) -> bytes:
        """Answers `Database.query` and all calls of a DatabaseClient, while commands are applied.

        If you override it, pass on the queries that begin with `LRSQ`, and use `read` for yours.
        """
        if data == encoding.BASIS_QUERY:
            return self._basis().encode()
        if not data.startswith(queries.PREFIX):
            raise ValueError("this is no query of libraft.sqlite: use its DatabaseClient")
        with self._read(time.monotonic() + _QUERY_WAIT_MAX_S, is_query=True) as reader:
            return queries.answer(reader, data, self.__opened().file.time_limit)

    @contextlib.contextmanager
    def _read(self, deadline: float, *, is_query: bool = False) -> Iterator[Connection]:
        refuse_in_execute()
        file, deadline = self.__opened().file, min(deadline, time.monotonic() + gate.WAIT_MAX_S)
        while (read := file.admit(deadline)) is None:
            time.sleep(gate.POLL_S)
        with file.reading(read, is_query=is_query) as connection:
            yield connection

    @contextlib.asynccontextmanager
    async def _aread(self, deadline: float) -> AsyncIterator[sqlite3.Connection]:
        file, deadline = self.__opened().file, min(deadline, time.monotonic() + gate.WAIT_MAX_S)
        while (read := file.admit(deadline)) is None:
            await asyncio.sleep(gate.POLL_S)
        with file.reading(read) as connection:
            yield connection

    def open(self) -> int:
        """Opens or creates the database, and returns its applied index."""
        with contextlib.ExitStack() as on_failure:
            functions = Functions()
            on_failure.callback(functions.close)
            file = DatabaseFile(self.path, self.configure, functions)
            on_failure.callback(file.close)
            tables = Tables(file, self.path)
            with tables.transaction():
                tables.create(self.schema)
            # After a crash of the process alone, the database has more than what is durable.
            file.sync()
            state = State(self, file, tables, functions, tables.applied())
            on_failure.pop_all()
        self.__evaluator = Evaluator(state)
        self.__state, self.__opened_index = state, state.applied.entry
        return self.applied_index

    def evaluate(self, batch: Batch) -> Evaluation:
        """Executes commands on the leader, and rolls them back. `apply` gets their statements."""
        try:
            with self.__opened().file.writing(), _executing():
                return self.__evaluator.evaluate(batch)
        except (sqlite3.Error, OSError, RuntimeError) as error:
            # The errors of a command are results, so this one is of this member's file.
            raise HostFaultError(str(error)) from error

    def apply(self, entries: list[Entry]) -> list[bytes | Refusal]:
        """Replays effects, executes commands, and refuses other entries.

        `decode_result` reads the result of a command.
        """
        state = self.__opened()
        results: list[bytes | Refusal] = []
        while (done := len(results)) < len(entries):
            with state.file.writing(), _executing():
                if entries[done].is_effect:
                    replay.apply(state, entries[done])
                    results.append(b"")
                else:
                    results += commands.apply(state, entries[done : done + commands.SHARED_MAX])
                state.file.checkpoint()
        return results

    def sync(self) -> None:
        """Makes all applied commands durable."""
        file = self.__opened().file
        with file.writing():
            file.sync()

    def prepare_snapshot(self) -> View:
        """Opens a read transaction, which pins the present state."""
        file = self.__opened().file
        with file.writing():
            return file.open_view()

    def save_snapshot(self, prepared: View, writer: SnapshotWriter) -> None:
        """Writes the files of the database, or its rows for a comparison of states."""
        if writer.is_comparison:
            comparison.write_rows(prepared.connection, writer)
        else:
            self.__opened().file.save(prepared, writer)

    def release_snapshot(self, prepared: View) -> None:
        """Ends the read transaction."""
        self.__opened().file.return_reader(prepared.connection, prepared.read)

    def restore_snapshot(self, reader: SnapshotReader) -> None:
        """Replaces the database atomically. Open reads keep the state that they see."""
        state = self.__opened()
        with state.file.writing():
            with state.file.receive(reader) as received:
                row = received.execute("SELECT version, schema_hash FROM libraft_state").fetchone()
                check_state("the database of the snapshot", row, self.schema)
            state.applied, state.vacuum_result = state.tables.applied(), None
            self.__opened_index = 0

    def destroy(self) -> None:
        """Closes the database."""
        if self.__state is not None:
            self.__state.file.close()
            self.__state.functions.close()

    def __opened(self) -> State:
        if self.__state is None:
            raise not_open(self.path)
        return self.__state


def not_open(path: Path) -> UnavailableError:
    message = f"{path} is not open yet: wait until the group is ready"
    return UnavailableError(message, code=Code.FORMING, retriable=True)


@contextlib.contextmanager
def _executing() -> Iterator[None]:
    _this_thread.is_executing = True
    try:
        yield
    finally:
        _this_thread.is_executing = False
