"""The connection that a program gets: it stays in its transaction, and remembers disk errors."""

import contextlib
import functools
import re
import sqlite3
import weakref
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Literal, NoReturn

BUSY_TIMEOUT_MS = 10_000

# Every member gets these errors for the same statement. Any other may affect a single member.
_DETERMINISTIC = {
    sqlite3.SQLITE_ABORT,
    sqlite3.SQLITE_AUTH,
    sqlite3.SQLITE_CONSTRAINT,
    sqlite3.SQLITE_ERROR,
    sqlite3.SQLITE_LOCKED,
    sqlite3.SQLITE_MISMATCH,
    sqlite3.SQLITE_MISUSE,
    sqlite3.SQLITE_RANGE,
    sqlite3.SQLITE_TOOBIG,
}
_REFUSED_ACTIONS = {sqlite3.SQLITE_ATTACH, sqlite3.SQLITE_DETACH, sqlite3.SQLITE_TRANSACTION}
# Full-text search needs the first two. The others concern only the content of the database.
_ALLOWED_PRAGMAS = {
    "data_version",
    "page_size",
    "foreign_key_list",
    "index_info",
    "index_list",
    "table_info",
    "table_xinfo",
    "user_version",
}
# The authorizer does not see a statement that comes from the cache. This prefix keeps the library's
# own, such as COMMIT, apart from those of commands, which must not contain it.
_OWN_PREFIX = "/* libraft_internal */ "
# The authorizer does not see every reference to a table either, such as a foreign key.
_RESERVED = re.compile("libraft_(applied|formations|internal|keys|state)", re.IGNORECASE)


def is_local(error: BaseException) -> bool:
    """Whether an error may have happened on this member only, so that it must not be a result."""
    if isinstance(error, sqlite3.Error):
        code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR)
        # CORRUPT_VTAB is the answer of a full-text index to its integrity check.
        return code != sqlite3.SQLITE_CORRUPT_VTAB and code & 0xFF not in _DETERMINISTIC
    # Without a number, it is the program's own exception: `raise PermissionError("not yours")`.
    return isinstance(error, MemoryError) or isinstance(error, OSError) and error.errno is not None


def _recording(method: Callable[..., Any]) -> Any:
    """Records the errors of a cursor's method, because the program may catch them."""

    @functools.wraps(method)
    def call(cursor: Any, *arguments: Any, **options: Any) -> Any:
        try:
            return method(cursor, *arguments, **options)
        except (sqlite3.Error, MemoryError) as error:
            cursor.connection.record(error)
            raise

    return call


def _checking(method: Callable[..., Any]) -> Any:
    @functools.wraps(method)
    def call(cursor: Any, sql: str, *arguments: Any) -> Any:
        cursor.connection.check(sql)
        return method(cursor, sql, *arguments)

    return call


class Cursor(sqlite3.Cursor):
    execute = _checking(_recording(sqlite3.Cursor.execute))
    executemany = _checking(_recording(sqlite3.Cursor.executemany))
    fetchone = _recording(sqlite3.Cursor.fetchone)
    fetchmany = _recording(sqlite3.Cursor.fetchmany)
    fetchall = _recording(sqlite3.Cursor.fetchall)
    __next__ = _recording(sqlite3.Cursor.__next__)

    def executescript(self, sql_script: str, /) -> "Cursor":
        """Unlike the method of `sqlite3`, this does not commit first."""
        statement = ""
        for piece in sql_script.split(";"):
            statement += piece + ";"
            if sqlite3.complete_statement(statement):
                self.execute(statement).fetchall()
                statement = ""
        self.execute(statement).fetchall()
        return self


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
        self._is_writer = mode == "rw"
        self._is_lent = self._is_configuring = False
        self._cursors: weakref.WeakSet[Cursor] = weakref.WeakSet()
        self._last_error: BaseException | None = None
        self.local_error: BaseException | None = None
        """The first error of this transaction that other members may not have had."""
        self.set_authorizer(self._authorize)

    def own(self, sql: str, *parameters: object) -> list[Any]:
        """Runs a statement of the library, and returns its rows as tuples."""
        return sqlite3.Cursor(self).execute(_OWN_PREFIX + sql, parameters).fetchall()

    def dispose(self) -> None:
        super().close()

    @contextlib.contextmanager
    def configuring(self) -> Iterator[None]:
        """Lets the program run any statement, such as a PRAGMA."""
        self._is_configuring = True
        try:
            yield
        finally:
            self._is_configuring = False
            self._close_cursors()
            # Expires the cached statements, so that the authorizer sees them before their next use.
            self.set_authorizer(self._authorize)

    @contextlib.contextmanager
    def lent(self) -> Iterator[None]:
        """Lets the program use the open transaction. Nothing of that use outlasts the block."""
        factories = (self.row_factory, self.text_factory)
        self._is_lent, self._last_error, self.local_error = True, None, None
        try:
            yield
        finally:
            self._is_lent = False
            self.row_factory, self.text_factory = factories
            self._close_cursors()
        if not self.in_transaction:
            # Only a conflict clause rolls back on every member. A disk error does so on one.
            self.local_error = self.local_error or (None if self._last_error else _lost())
            raise self._last_error or _lost()

    def _close_cursors(self) -> None:
        """An unfinished statement would fail the commit, or keep a reader at an old state."""
        for cursor in list(self._cursors):
            cursor.close()
        self._cursors.clear()

    def record(self, error: BaseException) -> None:
        self._last_error = error
        if self.local_error is None and self._is_writer and is_local(error):
            self.local_error = error

    def check(self, sql: str) -> None:
        if self._is_configuring:
            return
        if not self._is_lent:
            raise sqlite3.ProgrammingError(
                "the connection is valid only during `execute`, or in the `with` block of a read"
            )
        if not self.in_transaction:
            # The statement would be committed by itself.
            raise self._last_error or _lost()
        if self._is_writer and (name := _RESERVED.search(sql)):
            raise sqlite3.ProgrammingError(f"the name {name[0]} is reserved for libraft")

    def _authorize(
        self, action: int, subject: str | None, _: str | None, database: str | None, __: str | None
    ) -> int:
        is_refused = (
            action in _REFUSED_ACTIONS
            or (action == sqlite3.SQLITE_PRAGMA and str(subject).lower() not in _ALLOWED_PRAGMAS)
            or (action == sqlite3.SQLITE_PRAGMA and database == "temp")
            # Every way to create a temporary object inserts into the schema of `temp`.
            or (action == sqlite3.SQLITE_INSERT and database == "temp")
        )
        return sqlite3.SQLITE_DENY if self._is_lent and is_refused else sqlite3.SQLITE_OK

    def cursor(self, factory: Any = None) -> Any:
        if factory is not None:
            raise sqlite3.NotSupportedError("libraft must see all errors: use no cursor factory")
        cursor = super().cursor(Cursor)
        self._cursors.add(cursor)
        return cursor

    def execute(self, sql: str, parameters: Any = (), /) -> Any:
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, parameters: Any, /) -> Any:
        return self.cursor().executemany(sql, parameters)

    def executescript(self, sql_script: str, /) -> Any:
        return self.cursor().executescript(sql_script)

    def __enter__(self) -> "Connection":
        """`with connection:` is a savepoint: an exception undoes the block."""
        self.execute("SAVEPOINT libraft_block")
        return self

    def __exit__(self, exception_type: object, *_: object) -> Literal[False]:
        if exception_type is not None:
            self.execute("ROLLBACK TO libraft_block")
        self.execute("RELEASE libraft_block")
        return False

    def commit(self) -> NoReturn:
        raise sqlite3.ProgrammingError("libraft commits the transaction: return instead")

    def rollback(self) -> NoReturn:
        raise sqlite3.ProgrammingError("libraft rolls the transaction back: raise an exception")

    def close(self) -> NoReturn:
        raise sqlite3.ProgrammingError("libraft closes the connection when the group stops")

    def blobopen(self, *_: Any, **__: Any) -> NoReturn:
        raise sqlite3.NotSupportedError("libraft must see all errors: use SQL to access a blob")


def _lost() -> sqlite3.Error:
    return sqlite3.OperationalError("SQLite has rolled the transaction back")
