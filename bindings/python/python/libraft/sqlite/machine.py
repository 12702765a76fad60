"""The state machine: each command acts as if it had a transaction of its own."""

import abc
import asyncio
import contextlib
import functools
import inspect
import itertools
import logging
import math
import os
import random
import sqlite3
import threading
import time
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from libraft._libraft import Entry
from libraft.exceptions import UnavailableError
from libraft.machine import OnDiskStateMachine, Refusal
from libraft.records import Code
from libraft.snapshot import SnapshotReader, SnapshotWriter
from libraft.sqlite import alchemy, comparison, encoding, gate, integrity, queries
from libraft.sqlite.connection import Connection
from libraft.sqlite.encoding import Basis, Position, Proposal
from libraft.sqlite.file import DatabaseFile, View
from libraft.sqlite.functions import Functions
from libraft.sqlite.tables import Applied, Tables, check_state, schema_hash_of
from libraft.sqlite.window import Window

# How many commands may share a transaction. Each statement may wait for the interpreter's lock.
_SHARED_MAX = 32
_QUERY_WAIT_MAX_S = 0.5

_log = logging.getLogger("libraft.sqlite")
_this_thread = threading.local()


def refuse_in_execute() -> None:
    """Call it before any check that differs between members: the error is a command's result."""
    if getattr(_this_thread, "is_executing", False):
        raise encoding.invalid("`execute` cannot read or call a database: use its connection")


@dataclass(frozen=True)
class Context:
    """What a command may depend on, apart from the database. It is the same on every member."""

    index: int
    """The index of the command's entry."""
    time_ms: int
    """When the command was proposed, in milliseconds since the Unix epoch, by the proposer's clock.

    It is `now` in SQL. It may be earlier than the time of the previous command.
    """
    machine_version: int
    """The active version of the state machine: see `machine_version` of a group."""
    random: random.Random
    """The source of `random()` in SQL. Its numbers are predictable: make no secrets of them."""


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

    def __init__(self, path: str | os.PathLike[str]) -> None:
        # With a callback on an event loop, a blocking `propose` there would be refused too late.
        own = ("execute", "is_migration", "configure", "query")
        for name in (*own, *OnDiskStateMachine.__abstractmethods__):
            if inspect.iscoroutinefunction(getattr(self, name)):
                raise encoding.invalid(f"{type(self).__name__}.{name} must not be an `async def`")
        self.path = Path(path).absolute()
        """The database file."""
        self.__applied = Applied()
        self.__window = Window()
        self.__file: DatabaseFile | None = None
        self.__opened_index: int | None = None

    @property
    def applied_index(self) -> int:
        """The index of the last entry in the database."""
        return self.__applied.entry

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
        expire_through = self.__window.expired_through(now.entry)
        return Basis(now.formation, now.base_entry, now.entry, expire_through, self.schema_hash)

    def _set_window(self, length_ms: int) -> None:
        self.__window.length_s = length_ms / 1000

    @abc.abstractmethod
    def execute(self, connection: sqlite3.Connection, command: Any) -> Any:
        """Executes a command in a transaction, and returns its result.

        It runs on every member, on a thread of the library. The command and the result are bytes,
        or values that JSON can hold. Its changes are committed if this returns. If this
        raises, they are rolled back, and `Database.propose` raises a CommandError. An error of the
        disk or of memory stops the group on this member instead, even if you catch it. It may be
        called again for a command whose changes libraft has rolled back.

        It must be deterministic: use only the database, the command and `self.context`, and keep no
        state outside of the database. In SQL, `now` and `random()` are the same on all members.
        """

    def is_migration(self, command: Any) -> bool:
        """Whether a command runs with foreign keys off, as the rebuild of a table requires.

        No `ON DELETE` or `ON UPDATE` action then runs. All foreign keys are checked before the
        commit instead. Like `execute`, it must be deterministic, and may raise.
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
            return queries.answer(reader, data)

    @contextlib.contextmanager
    def _read(self, deadline: float, *, is_query: bool = False) -> Iterator[Connection]:
        refuse_in_execute()
        file, deadline = self.__opened(), min(deadline, time.monotonic() + gate.WAIT_MAX_S)
        while (read := file.admit(deadline)) is None:
            time.sleep(gate.POLL_S)
        with file.reading(read, is_query=is_query) as connection:
            yield connection

    @contextlib.asynccontextmanager
    async def _aread(self, deadline: float) -> AsyncIterator[sqlite3.Connection]:
        file, deadline = self.__opened(), min(deadline, time.monotonic() + gate.WAIT_MAX_S)
        while (read := file.admit(deadline)) is None:
            await asyncio.sleep(gate.POLL_S)
        with file.reading(read) as connection:
            yield connection

    def open(self) -> int:
        """Opens or creates the database, and returns its applied index."""
        with contextlib.ExitStack() as on_failure:
            self.__functions = Functions()
            on_failure.callback(self.__functions.close)
            file = DatabaseFile(self.path, self.configure, self.__functions)
            on_failure.callback(file.close)
            self.__tables = Tables(file, self.path)
            with _transaction(file.writer, self.__tables):
                self.__tables.create(self.schema)
            # After a crash of the process alone, the database has more than what is durable.
            file.sync()
            self.__applied = self.__tables.applied()
            on_failure.pop_all()
        self.__file, self.__opened_index = file, self.applied_index
        return self.applied_index

    def apply(self, entries: list[Entry]) -> list[bytes | Refusal]:
        """Executes the commands, and refuses other entries. `decode_result` reads the results."""
        file = self.__opened()
        results: list[bytes | Refusal] = []
        while (done := len(results)) < len(entries):
            following = entries[done : done + _SHARED_MAX]
            commands = list(itertools.takewhile(lambda it: it.data != encoding.VACUUM, following))
            with file.writing():
                try:
                    _this_thread.is_executing = True
                    if commands:
                        results += self.__apply_together(commands)
                    else:
                        results.append(self.__vacuum(entries[done]))
                finally:
                    _this_thread.is_executing = False
                file.checkpoint()
        return results

    def __vacuum(self, entry: Entry) -> bytes:
        """Records the index first, so that a vacuum that ends the process is not repeated."""
        file = self.__opened()
        file.renew_writer()
        with _transaction(file.writer, self.__tables):
            applied = self.__pass_over(entry, self.__applied)
        self.__applied = applied
        if (error := file.vacuum()) is not None:
            _log.warning("%s keeps its size, because its vacuum has failed: %s", self.path, error)
            return encoding.encode_exception(error)
        return encoding.encode_value(None)

    def __apply_together(self, entries: list[Entry]) -> list[bytes | Refusal]:
        """Applies one or more entries from the front of the list, in one transaction.

        The members' batches differ, so no outcome may depend on where a transaction ends.
        """
        file, applied = self.__opened(), self.__applied
        file.renew_writer()
        results: list[bytes | Refusal] = []
        try:
            with _transaction(file.writer, self.__tables):
                for entry in entries:
                    applied, result = self.__apply_entry(entry, applied, is_first=not results)
                    results.append(result)
                    has_raised = isinstance(result, bytes) and result.startswith(encoding.RAISED)
                    if not file.writer.in_transaction or has_raised:
                        break
        except _NotFirstError:
            pass
        else:
            self.__applied = applied
            return results
        # Outside of the handler, whose exception would be the context of those of `execute`.
        return self.__apply_together(entries[: len(results)])

    def __apply_entry(
        self, entry: Entry, before: Applied, *, is_first: bool
    ) -> tuple[Applied, bytes | Refusal]:
        """Returns the new row of `libraft_applied`, and the result."""
        tables = self.__tables
        proposal = Proposal.decode(entry.data)
        if proposal is None:
            return self.__pass_over(entry, before), Refusal(encoding.NO_COMMAND)
        if proposal.schema_hash not in (encoding.NO_SCHEMA, self.schema_hash):
            # The group's first command decides which schema is the right one.
            if before.last_command == 0:
                raise RuntimeError(
                    "the group's first command came from a member with another `schema` than that "
                    f"of {self.path}, which has no command yet. Adopt that member's text, and "
                    "delete this file and its -wal file. To keep this text instead, stop that "
                    "member and use `raftctl skip`, which loses its commands for good"
                )
            return self.__pass_over(entry, before), encoding.OTHER_SCHEMA
        applied = self.__begin(entry, proposal, before)
        result = tables.earlier_result(proposal, applied)
        if result is None:
            result = self.__execute(entry, proposal, is_first=is_first)
            if result.startswith(encoding.RAISED):
                tables.begin()
                self.__begin(entry, proposal, before)
                tables.record_result(proposal, entry.index, result)
        return applied, result

    def __pass_over(self, entry: Entry, before: Applied) -> Applied:
        """Records only the index."""
        applied = before._replace(entry=entry.index)
        self.__tables.set_applied(applied)
        return applied

    def __begin(self, entry: Entry, proposal: Proposal, before: Applied) -> Applied:
        """Writes what an entry changes whether or not its command succeeds."""
        self.__tables.expire_keys(proposal.expire_through, before)
        return self.__tables.advance(before, proposal.formation_base, entry.index)

    def __execute(self, entry: Entry, proposal: Proposal, *, is_first: bool) -> bytes:
        """Commits unless that can wait. Rolls back if the result is an exception."""
        writer, functions = self.__opened().writer, self.__functions
        functions.begin(entry.index, proposal.time_ms)
        self.context = Context(
            entry.index, proposal.time_ms, entry.machine_version, functions.random
        )
        try:
            with writer.lent():
                command = encoding.decode_value(proposal.command)
                is_migration = self.is_migration(command)
                if not is_migration:
                    result = encoding.encode_value(self.execute(writer, command))
            if is_migration:
                if not is_first:
                    raise _NotFirstError
                result = self.__migrate(entry, proposal, command)
            if writer.suspect_error is not None:
                raise writer.suspect_error  # only a rollback lets us find its cause
            if writer.local_error is None:
                if not writer.is_reusable:
                    self.__tables.check_schema()
                integrity.check_sequences(writer)
                self.__tables.record_result(proposal, entry.index, result)
                if not writer.can_defer_commit:
                    writer.own("COMMIT")
                return result
        except Exception as error:
            writer.record(error)
            if writer.local_error is None:
                if not is_first:
                    raise _NotFirstError from None
                _log.debug("the command of entry %d failed", entry.index, exc_info=True)
                _roll_back(writer)
                writer.note_rollback()
                if writer.suspect_error is None or integrity.is_misuse(writer):
                    result = encoding.encode_exception(error)
                    return alchemy.without_addresses(result) if writer.alchemy else result
                writer.local_error = writer.suspect_error
        # The other members have probably executed the command. This one does so after a restart.
        raise writer.local_error

    def __migrate(self, entry: Entry, proposal: Proposal, command: Any) -> bytes:
        """Begins the transaction anew, because SQLite ignores the pragma within one."""
        writer = self.__opened().writer
        writer.own("ROLLBACK")
        writer.is_reusable = False  # the next connection enforces foreign keys again
        writer.own("PRAGMA foreign_keys = OFF")
        self.__tables.begin()
        self.__begin(entry, proposal, self.__applied)
        with writer.lent():
            result = encoding.encode_value(self.execute(writer, command))
        integrity.check_foreign_keys(writer)
        return result

    def sync(self) -> None:
        """Makes all applied commands durable."""
        file = self.__opened()
        with file.writing():
            file.sync()

    def prepare_snapshot(self) -> View:
        """Opens a read transaction, which pins the present state."""
        file = self.__opened()
        with file.writing():
            return file.open_view()

    def save_snapshot(self, prepared: View, writer: SnapshotWriter) -> None:
        """Writes the files of the database, or its rows for a comparison of states."""
        if writer.is_comparison:
            comparison.write_rows(prepared.connection, writer)
        else:
            self.__opened().save(prepared, writer)

    def release_snapshot(self, prepared: View) -> None:
        """Ends the read transaction."""
        self.__opened().return_reader(prepared.connection, prepared.read)

    def restore_snapshot(self, reader: SnapshotReader) -> None:
        """Replaces the database atomically. Open reads keep the state that they see."""
        file = self.__opened()
        with file.writing():
            with file.receive(reader) as received:
                row = received.execute("SELECT version, schema_hash FROM libraft_state").fetchone()
                check_state("the database of the snapshot", row, self.schema)
            self.__applied, self.__opened_index = self.__tables.applied(), 0

    def destroy(self) -> None:
        """Closes the database."""
        if self.__file is not None:
            self.__file.close()
            self.__functions.close()

    def __opened(self) -> DatabaseFile:
        if self.__file is None:
            raise not_open(self.path)
        return self.__file


class _NotFirstError(Exception):
    """A command needs a rollback, which would undo the earlier commands of its transaction."""


def not_open(path: Path) -> UnavailableError:
    message = f"{path} is not open yet: wait until the group is ready"
    return UnavailableError(message, code=Code.FORMING, retriable=True)


@contextlib.contextmanager
def _transaction(writer: Connection, tables: Tables) -> Iterator[None]:
    """Commits the transaction that is open at the end of the block, if there is one."""
    tables.begin()
    try:
        yield
        if writer.in_transaction:
            writer.own("COMMIT")
    except BaseException:
        _roll_back(writer)
        raise


def _roll_back(writer: Connection) -> None:
    if writer.in_transaction:
        writer.own("ROLLBACK")
