"""The connection that a program gets: it stays in its transaction, and remembers disk errors."""

import contextlib
import functools
import re
import sqlite3
import threading
import types
import weakref
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Literal, NoReturn

from libraft.sqlite import alchemy, rules
from libraft.sqlite.cursor import Cursor
from libraft.sqlite.journal import Aggregate, Journal, Signature

BUSY_TIMEOUT_MS = 10_000

_CREATORS = ("create_function", "create_aggregate", "create_window_function")
_DROP = re.compile(r"\bdrop\b", re.IGNORECASE)
_HEAD_KEYWORDS = ("name", "narg", "n_arg")
_INTERRUPT_INTERVAL_S = 0.005
_LIMITS = [value for name, value in vars(sqlite3).items() if name.startswith("SQLITE_LIMIT_")]


def _setting(name: str, callback: str | None = None, position: int = 0) -> Any:
    """A method that changes the connection. `callback` is its parameter at `position`."""

    def call(connection: Connection, *arguments: Any, **options: Any) -> Any:
        if not connection._is_configuring:
            raise sqlite3.ProgrammingError(f"call {name} in `configure`: it outlasts a transaction")
        values = list(arguments)
        if callback is not None:
            watch: Callable[[Any], Any] = connection.watch
            if name != "create_collation":
                given = [*values, *(options[key] for key in _HEAD_KEYWORDS if key in options)]
                signature = (name, given[0], given[1], bool(options.get("deterministic")))
                watch = functools.partial(connection._journaled, signature)
            if callback in options:
                options[callback] = watch(options[callback])
            elif position < len(values):
                values[position] = watch(values[position])
        return getattr(sqlite3.Connection, name)(connection, *values, **options)

    return call


class Connection(sqlite3.Connection):
    """A connection that is lent to the program for one transaction at a time."""

    def __init__(self, path: Path, mode: Literal["ro", "rw"]) -> None:
        super().__init__(
            f"{path.absolute().as_uri()}?mode={mode}",
            uri=True,
            timeout=BUSY_TIMEOUT_MS / 1000,
            isolation_level=None,
            check_same_thread=False,
        )
        self.unjournaled_function = ""
        """The last function of the program whose value may differ between members."""
        self._is_writer = mode == "rw"
        self._is_lent = self._is_restricted = self._is_configuring = False
        self._borrower = 0
        self._cursors: weakref.WeakSet[Cursor] = weakref.WeakSet()
        self._last_error: BaseException | None = None
        self._refusal: str | None = None
        self._complaint: str | None = None
        self._uncached_statements = 0
        self._is_altering = self._has_savepoint = False
        # Before a DROP: for each table in lower case, one whose rows its deletion would change.
        self._cascades: dict[str, str] = {}
        # The limits that `configure` has changed, with their values before and after.
        self._own_limits: dict[int, int] = {}
        self._program_limits: dict[int, int] = {}
        self.lock = threading.RLock()
        """Held during each call of the program. Without it, a thread that has the interpreter's
        lock could wait for SQLite's mutex, whose owner needs the interpreter for a callback.
        """
        self.local_error: BaseException | None = None
        """The first error of this transaction that other members may not have had."""
        self.suspect_error: BaseException | None = None
        """The first error of this transaction that may be damage or misuse."""
        self.has_created_virtual_table = False
        """Whether this transaction has tried to."""
        self.sequence_checks: list[str] | None = None
        """See `integrity.check_sequences`. Valid while the connection `is_reusable`."""
        self.writes = 0
        """How many statements of the program have changed rows, or failed."""
        self.has_stale_search = False
        """Whether another statement wrote while that of `suspect_error` was unfinished."""
        self.virtual_tables: set[str] = set()
        """Their names, in lower case."""
        self.has_written_virtual_table = False
        """Whether a statement that may still be cached writes one, or a table that it keeps."""
        self.has_work_at_commit = False
        """Whether a commit may check deferred foreign keys, or flush virtual tables."""
        self.has_violations = False
        """See `integrity.check_deferred`."""
        self.is_reusable = True
        """False once the next borrower might notice a difference from a new connection."""
        self.is_disposed = False
        self.is_for_queries = False
        """See `queries.restrict`."""
        self.alchemy: alchemy.Transactions | None = None
        """Set once SQLAlchemy has connected."""
        self.journal: Journal | None = None
        """Set while a command is evaluated or replayed."""
        self.functions: list[Signature] = []
        """Those that the program has created."""
        self.has_borrowed_functions = False
        """Whether `define` has added to them, so that only a replay may use this connection."""
        super().set_authorizer(self._authorize)

    def own(self, sql: str, *parameters: object) -> list[Any]:
        """Runs a statement of the library, and returns its rows as tuples."""
        return self.own_with(sql, parameters)

    def own_with(self, sql: str, parameters: Any) -> list[Any]:
        text_factory, self.text_factory = self.text_factory, _decode
        try:
            return sqlite3.Cursor(self).execute(rules.OWN_PREFIX + sql, parameters).fetchall()
        finally:
            self.text_factory = text_factory

    @property
    def can_defer_commit(self) -> bool:
        """Whether the next command, and the last one, cannot tell if a commit lies between them."""
        return self.is_reusable and not self.has_work_at_commit and not self._has_savepoint

    def dispose(self) -> None:
        self._take_back()
        super().close()
        self.is_disposed, self.is_reusable = True, False

    @contextlib.contextmanager
    def configuring(self) -> Iterator[None]:
        """Lets the program run any statement, such as a PRAGMA."""
        self._is_configuring, self._borrower = True, threading.get_ident()
        before = {limit: self.getlimit(limit) for limit in _LIMITS}
        try:
            yield
            for limit, value in before.items():
                if self.getlimit(limit) != value:
                    self._own_limits[limit] = value
                    self._program_limits[limit] = self.getlimit(limit)
        finally:
            self._is_configuring = False
            self._take_back()
            # Expires the cached statements, so that the authorizer sees them before their next use.
            super().set_authorizer(self._authorize)

    @contextlib.contextmanager
    def lent(self) -> Iterator[None]:
        """Lets the program use the open transaction. Nothing of that use outlasts the block."""
        factories = (self.row_factory, self.text_factory)
        self._borrower, self._last_error, self.local_error = threading.get_ident(), None, None
        self.suspect_error, self.has_created_virtual_table = None, False
        self.has_stale_search = self._has_savepoint = False
        self._set_limits(self._program_limits)
        self._is_lent = self._is_restricted = True
        try:
            yield
        except BaseException:
            # A cancelled read may have passed the connection to a thread that has yet to use it.
            self.is_reusable &= self._is_writer
            raise
        finally:
            self._take_back()
            self.row_factory, self.text_factory = factories
        if not self.in_transaction:
            # Only a conflict clause rolls back on every member. A disk error does so on one.
            self.local_error = self.local_error or (None if self._last_error else _lost())
            raise self._last_error or _lost()

    def lower_limit(self, limit: int, value: int) -> None:
        """Holds for each later borrower."""
        own = self._own_limits.setdefault(limit, self.getlimit(limit))
        self._program_limits[limit] = min(value, self._program_limits.get(limit, own))

    def _set_limits(self, limits: dict[int, int]) -> None:
        for limit, value in limits.items():
            super().setlimit(limit, value)

    def _take_back(self) -> None:
        """Ends all calls and statements, which would fail a commit, or pin an old state."""
        self._is_lent = False
        # Repeated, because SQLite ignores an interrupt that comes before the statement begins.
        while not self.lock.acquire(timeout=_INTERRUPT_INTERVAL_S):
            self.is_reusable = False
            self.interrupt()
        try:
            for cursor in list(self._cursors):
                cursor.close()
            self._cursors.clear()
            self._is_restricted = False  # only now, because a call may have been preparing
            self._set_limits(self._own_limits)  # the library's statements must not fail on them
        except BaseException:
            self.is_reusable = False
            raise
        finally:
            self.lock.release()

    def guard(self, call: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        """Makes a call of the program. Records its error, because the program may catch it."""
        with self.lock:
            if threading.get_ident() != self._borrower and not self._is_writer:
                self.is_reusable = False  # that thread may outlast the block
            self._check_lent()
            self._refusal, self._complaint, self._is_altering = None, None, False
            try:
                return call(*arguments, **options)
            except (sqlite3.Error, MemoryError) as error:
                if self._refusal and ("authoriz" in str(error) or "prohibited" in str(error)):
                    error.args = (f"not authorized: {self._refusal}",)
                elif self._complaint and "user-defined" in str(error):
                    error.args = (self._complaint,)
                self._last_error = error
                self.record(error)
                self.note_rollback()
                raise

    def refuse(self, message: str) -> Exception:
        """The exception for a function of the library, whose message `sqlite3` would drop."""
        self._complaint = message
        return ValueError(message)

    def admit(self, sql: str) -> tuple[str, str]:
        """Checks a statement. Returns the text to run, and a command's text without literals."""
        if self._is_configuring:
            return sql, ""
        if not self.in_transaction:
            # The statement would be committed by itself.
            raise self._last_error or _lost()
        if not isinstance(sql, str):
            raise TypeError(f"a statement must be a str, not {type(sql).__name__}")
        if sql.startswith(rules.OWN_PREFIX):
            raise sqlite3.ProgrammingError(f"{rules.OWN_PREFIX}is reserved for libraft")
        if not self._is_writer:
            return sql, ""
        code = rules.check_command_text(sql)
        if self.journal is not None:
            rules.check_effect_text(sql)
        self._has_savepoint |= "savepoint" in sql.lower()
        if self.virtual_tables and "rollback" in code.lower():
            self.note_rollback()
        if "drop" in code.lower() and _DROP.search(code):
            self._cascades = self._find_cascades()
        if not self.is_reusable:
            # A cached statement is of the old schema, and a restarted member does not have it.
            self._uncached_statements += 1
            sql = f"/* {self._uncached_statements} */ {sql}"
        return sql, code

    def changes_since(self, total_changes: int, rowcount: int) -> int:
        """The rows that a finished statement has changed, also through triggers."""
        if self.virtual_tables or self.has_created_virtual_table:
            # These write their own tables when they like, for example in a read.
            return max(rowcount, 0)
        return self.total_changes - total_changes

    def replay(self, sql: str, parameters: Any) -> tuple[int, sqlite3.Error | None]:
        """Runs a statement of a journal. Returns how many rows it has changed, and its error."""
        text, _ = self.admit(sql)
        cursor, before, failure = sqlite3.Cursor(self), self.total_changes, None
        self._is_altering, self.text_factory = False, bytes
        try:
            cursor.execute(text, parameters).fetchall()
        except sqlite3.Error as error:
            self.record(error)
            self.note_rollback()
            failure = error
        return self.changes_since(before, cursor.rowcount), failure

    def define(self, signature: Any) -> None:
        """Creates a function of the leader that this program lacks. The journal has its values."""

        def missing(*_: object) -> NoReturn:
            raise LookupError(f"this program has no function {name}")

        method, name, count, is_deterministic = signature
        if (method, name, count, is_deterministic) in self.functions:
            return
        self.has_borrowed_functions = True
        options = {"deterministic": True} if is_deterministic else {}
        create = getattr(super(), _CREATORS[_CREATORS.index(method)])
        create(name, count, self._journaled(signature, missing), **options)
        super().set_authorizer(self._authorize)  # expires the cached statements

    @contextlib.contextmanager
    def unrestricted(self) -> Iterator[None]:
        """For the library's statements within one of the program."""
        self._is_restricted = False
        self._set_limits(self._own_limits)
        try:
            yield
        finally:
            self._set_limits(self._program_limits)
            self._is_restricted = True

    def _find_cascades(self) -> dict[str, str]:
        """`DROP TABLE` runs the actions of foreign keys, which would lose rows in a rebuild."""
        with self.unrestricted():
            if self.own("PRAGMA foreign_keys") == [(0,)]:
                return {}
            tables = self.own(
                "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0"
            )
            return {
                parent.lower(): child
                for (child,) in sorted(tables)
                for _, _, parent, _, _, _, on_delete, _ in self.own(
                    f"PRAGMA foreign_key_list({quoted(child)})"
                )
                if on_delete not in ("NO ACTION", "RESTRICT")
            }

    def note_failure(self, error: sqlite3.Error, writes_before: int | None) -> None:
        """A statement has failed, which began when `writes` had that value."""
        if error is self.suspect_error:
            self.has_stale_search |= writes_before != self.writes
        self.writes += 1

    def note_rollback(self) -> None:
        """Virtual tables keep state in memory, and a rollback does not undo all of it."""
        if self.virtual_tables:
            self.is_reusable = False

    def _check_lent(self) -> None:
        if self._is_lent or self._is_configuring:
            return
        message = "the connection is valid only during `execute`, or in the `with` block of a read"
        if self.alchemy is not None:
            raise alchemy.KeptEngineError(f"{message}: create an engine for each connection")
        raise sqlite3.ProgrammingError(message)

    def record(self, error: BaseException) -> None:
        if self._is_writer:
            if self.suspect_error is not None and rules.is_of_stale_cursor(self.suspect_error):
                # SQLite repeats the error for each later write of the transaction.
                rules.note_stale_cursor(error, "see the command's first error")
            cause = rules.local_cause(error, runs_once=self.journal is not None)
            self.local_error = self.local_error or cause
            if rules.may_be_misuse(error):
                self.suspect_error = self.suspect_error or error

    def watch(self, function: Any) -> Any:
        """Records the errors of a callback, which `sqlite3` replaces with one of its own."""

        def call(*arguments: object) -> Any:
            try:
                return function(*arguments)
            except BaseException as error:
                self.record(error)
                raise

        return call if callable(function) else function

    def _journaled(self, signature: Signature, callback: Any) -> Any:
        """Makes a function or an aggregate of the program use the journal, when there is one."""
        method, name, _, is_deterministic = signature

        def call(function: Any, *arguments: object) -> Any:
            if self.journal is None:
                if not is_deterministic:
                    self.unjournaled_function = name
                return function(*arguments)
            return self.journal.call(function, arguments, name if is_deterministic else "")

        def create() -> object:
            if self.journal is not None:
                return Aggregate(callback, self.watch(call))
            self.unjournaled_function = name
            aggregate = callback()
            names = [n for n in ("step", "inverse", "value", "finalize") if hasattr(aggregate, n)]
            return types.SimpleNamespace(**{n: self.watch(getattr(aggregate, n)) for n in names})

        if not callable(callback):
            return callback
        self.functions.append(signature)
        is_scalar = method == "create_function"
        return self.watch(functools.partial(call, callback) if is_scalar else create)

    def _authorize(self, action: int, *names: str | None) -> int:
        if not self._is_restricted:
            return sqlite3.SQLITE_OK
        first, second, database = ((name or "").lower() for name in names[:3])
        if self._is_altering and (action, first) == (sqlite3.SQLITE_PRAGMA, "quick_check"):
            return sqlite3.SQLITE_OK  # ADD COLUMN checks its constraints with it
        is_alchemy_pragma = self.alchemy is not None and action == sqlite3.SQLITE_PRAGMA
        if is_alchemy_pragma and alchemy.is_inspection(first, second, database):
            return sqlite3.SQLITE_OK
        self._is_altering |= action == sqlite3.SQLITE_ALTER_TABLE
        self.has_created_virtual_table |= action == sqlite3.SQLITE_CREATE_VTABLE
        refusal = rules.refusal(action, first, second, database, is_writer=self._is_writer)
        if action == sqlite3.SQLITE_DROP_TABLE and first in self._cascades:
            refusal = (
                f"dropping {first} would change the rows of {self._cascades[first]} that refer to "
                "it; do that in a command for which `is_migration` is true"
            )
        if refusal:
            self._refusal = self._refusal or refusal
            return sqlite3.SQLITE_DENY
        if self._is_writer and rules.changes_cached_state(action, first, self.virtual_tables):
            self.is_reusable = False
        if action in rules.WRITES and first.startswith(tuple(self.virtual_tables)):
            self.has_written_virtual_table = True
        return sqlite3.SQLITE_OK

    def create_function(self, *arguments: Any, **options: Any) -> None:
        is_alchemy = self.alchemy is not None or any(map(alchemy.is_connecting, arguments))
        if self._is_configuring or not is_alchemy:
            self._create_function(*arguments, **options)
            return
        name, count, function = arguments
        self._check_lent()
        self.is_reusable &= self.journal is not None  # an evaluation first ends its batch
        self.alchemy = self.alchemy or alchemy.Transactions(self)
        # SQLite replaces no function while a statement runs, such as one of an earlier engine.
        if name not in self.alchemy.functions:
            signature = ("create_function", name, count, bool(options.get("deterministic")))
            function = self._journaled(signature, function)
            self.guard(super().create_function, name, count, function, **options)
            self.alchemy.functions.add(name)
            if self.journal is not None:
                self.journal.statements.append(list(signature))

    _create_function = _setting("create_function", "func", 2)
    create_aggregate = _setting("create_aggregate", "aggregate_class", 2)
    create_window_function = _setting("create_window_function", "aggregate_class", 2)
    create_collation = _setting("create_collation", "callback", 1)
    enable_load_extension = _setting("enable_load_extension")
    load_extension = _setting("load_extension")
    set_progress_handler = _setting("set_progress_handler")
    set_trace_callback = _setting("set_trace_callback")
    setconfig = _setting("setconfig")
    setlimit = _setting("setlimit")

    def set_authorizer(self, *_: Any, **__: Any) -> NoReturn:
        raise sqlite3.NotSupportedError("libraft needs the authorizer of this connection")

    def backup(self, *arguments: Any, **options: Any) -> None:
        self._check_reader("backup")
        self.guard(super().backup, *arguments, **options)

    def serialize(self, **options: Any) -> Any:
        self._check_reader("serialize")
        return self.guard(super().serialize, **options)

    def deserialize(self, *_: Any, **__: Any) -> NoReturn:
        raise sqlite3.NotSupportedError("the connection must keep its file: load data with SQL")

    def _check_reader(self, name: str) -> None:
        """The members' files differ, and a backup would wait for the command's own transaction."""
        if self._is_writer:
            raise sqlite3.NotSupportedError(f"call {name} on the connection of a read")

    def cursor(self, factory: Any = None) -> Any:
        if factory is not None:
            raise sqlite3.NotSupportedError("libraft must see all errors: use no cursor factory")
        if self.alchemy is not None:
            self.alchemy.begin()
        return self._cursor()

    def _cursor(self) -> Any:
        with self.lock:
            self._check_lent()
            cursor = super().cursor(Cursor)
            self._cursors.add(cursor)
            return cursor

    def execute(self, sql: str, parameters: Any = (), /) -> Any:
        return self._cursor().execute(sql, parameters)

    def executemany(self, sql: str, parameters: Any, /) -> Any:
        return self._cursor().executemany(sql, parameters)

    def executescript(self, sql_script: str, /) -> Any:
        return self._cursor().executescript(sql_script)

    def __enter__(self) -> Connection:
        """`with connection:` is a savepoint: an exception undoes the block."""
        self.execute("SAVEPOINT libraft_block")
        return self

    def __exit__(self, exception_type: object, *_: object) -> Literal[False]:
        if exception_type is not None:
            self.execute("ROLLBACK TO libraft_block")
        self.execute("RELEASE libraft_block")
        return False

    def commit(self) -> None:
        if self.alchemy is None:
            raise sqlite3.ProgrammingError("libraft commits the transaction: return instead")
        self.alchemy.commit()

    def rollback(self) -> None:
        if self.alchemy is None:
            raise sqlite3.ProgrammingError("libraft rolls the transaction back: raise an exception")
        if self._is_lent and self.in_transaction:
            self.alchemy.roll_back()

    def close(self) -> None:
        if self.alchemy is None:
            raise sqlite3.ProgrammingError("libraft closes the connection when the group stops")

    def blobopen(self, *_: Any, **__: Any) -> NoReturn:
        raise sqlite3.NotSupportedError("libraft must see all errors: use SQL to access a blob")


def quoted(name: str) -> str:
    return '"{}"'.format(name.replace('"', '""'))


def _decode(text: bytes) -> str:
    return text.decode(errors="replace")


def _lost() -> sqlite3.Error:
    return sqlite3.OperationalError("SQLite has rolled the transaction back")
