"""The cursor that a program gets: its connection sees every statement, call and error."""

import collections
import functools
import re
import sqlite3
import sys
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from libraft.sqlite import alchemy, journal, rules

# `total_changes` does not count these, or not yet.
_MAY_WRITE = re.compile(r"\b(returning|rollback)\b", re.IGNORECASE)
_RETURNING = re.compile(r"\breturning\b", re.IGNORECASE)


def _guarded(method: Callable[..., Any]) -> Any:
    @functools.wraps(method)
    def call(cursor: Any, *arguments: Any, **options: Any) -> Any:
        try:
            return cursor.connection.guard(method, cursor, *arguments, **options)
        except sqlite3.Error as error:
            cursor.connection.note_failure(error, cursor._writes_before)
            raise

    return call


def _fetching(method: Callable[..., Any]) -> Any:
    @functools.wraps(method)
    def fetch(cursor: Any, *arguments: Any, **options: Any) -> Any:
        try:
            return method(cursor, *arguments, **options)
        except sqlite3.Error as error:
            if cursor._writes_before != cursor.connection.writes:
                rules.note_stale_cursor(error, "call `fetchall()` before you write")
            raise

    return _guarded(fetch)


def _with_true_error(execute: Callable[[str, Any], object], sql: str, parameters: Any) -> None:
    """If a parameter cannot be bound, `sqlite3` raises the connection's previous result, with the
    true error as its context. That result depends on the statement cache, so on the member.
    """
    handled = sys.exc_info()[1]
    try:
        execute(sql, parameters)
        return
    except sqlite3.Error as error:
        is_from_module = error.__traceback__ is not None and error.__traceback__.tb_next is None
        cause = error.__context__
        if cause is None or cause is handled or not is_from_module:
            raise
    raise cause


class Cursor(sqlite3.Cursor):
    connection: Any
    _rows: collections.deque[Any] | None = None
    """The rows of a RETURNING clause that the program has not fetched yet."""
    _writes_before: int | None = None
    """The connection's `writes` when the statement began."""
    _rowcount: int | None = None
    """That of an `executemany` in a journal."""

    @property
    def rowcount(self) -> int:
        return super().rowcount if self._rowcount is None else self._rowcount

    @_guarded
    def execute(self, sql: str, parameters: Any = (), /) -> Cursor:
        if self._is_journaled(sql):
            self._run(self._write, sql, parameters)
        elif _RETURNING.search(self._run(super().execute, sql, parameters)):
            self._finish()
        return self

    def _finish(self) -> None:
        """No savepoint can begin or end while a write is unfinished. SQLite has all of its rows in
        memory already.
        """
        if self.description:
            factory, self.row_factory = self.row_factory, None
            try:
                self._rows = collections.deque(super().fetchall())
            finally:
                self.row_factory = factory

    def _is_journaled(self, sql: object) -> bool:
        is_recording = self.connection.journal is not None
        return is_recording and isinstance(sql, str) and journal.may_write(sql)

    def _write(self, text: str, parameters: Any) -> None:
        """Runs a statement to its end, and records it."""
        connection, has_begun = self.connection, False
        parameters = connection.journal.begin(text, parameters)
        before = connection.total_changes
        try:
            _with_true_error(super().execute, text, parameters)
            has_begun = True
            self._finish()
        except BaseException as error:
            if has_begun and not hasattr(error, "sqlite_errorcode"):
                connection.journal.error = error  # Python has failed on a row, and left the rest
            connection.journal.end(connection.changes_since(before, super().rowcount), error)
            raise
        connection.journal.end(connection.changes_since(before, super().rowcount), None)

    def _write_each(self, text: str, parameters: Iterable[Any]) -> None:
        super().executemany(text, ())  # checks the statement
        count = super().rowcount
        for one in parameters:
            self._write(text, one)
            count += max(super().rowcount, 0)
        self._rows, self._rowcount = None, count

    @_guarded
    def executemany(self, sql: str, parameters: Any, /) -> Cursor:
        if self._is_journaled(sql):
            self._run(self._write_each, sql, self._counted(parameters))
            return self
        if self.connection.alchemy is not None:
            parameters = alchemy.in_common_order(parameters)
        self._run(super().executemany, sql, self._counted(parameters))
        return self

    def _counted(self, parameters: Iterable[Any]) -> Iterator[Any]:
        """The parameters may come from a search, for which each execution is another write."""
        for one in parameters:
            yield one
            self.connection.writes += 1
            self._writes_before = self.connection.writes

    def _run(self, execute: Callable[[str, Any], object], sql: str, parameters: Any) -> str:
        """Returns the statement without literals."""
        connection = self.connection
        self._rows, self._writes_before, changes = None, connection.writes, connection.total_changes
        self._rowcount = None
        text, code = connection.admit(sql)
        try:
            _with_true_error(execute, text, parameters)
        except sqlite3.Error as error:
            # What its triggers and cascades have changed is counted although the statement failed.
            if connection.total_changes != changes:
                rules.note_stale_cursor(error, "keep triggers and cascades away from its tables")
            raise
        if connection.total_changes != changes or _MAY_WRITE.search(code):
            connection.writes += 1
        return str(code)

    def executescript(self, sql_script: str, /) -> Cursor:
        """Unlike the method of `sqlite3`, this does not commit first."""
        statement = ""
        for piece in sql_script.split(";"):
            statement += piece + ";"
            if sqlite3.complete_statement(statement):
                self.execute(statement).fetchall()
                statement = ""
        self.execute(statement).fetchall()
        return self

    @_fetching
    def fetchone(self) -> Any:
        if self._rows is None:
            return super().fetchone()
        return next(iter(self._take(1)), None)

    @_fetching
    def fetchmany(self, size: int | None = None) -> list[Any]:
        size = self.arraysize if size is None else size
        return super().fetchmany(size) if self._rows is None else self._take(size)

    @_fetching
    def fetchall(self) -> list[Any]:
        return super().fetchall() if self._rows is None else self._take(len(self._rows))

    @_fetching
    def __next__(self) -> Any:
        return super().__next__() if self._rows is None else next(iter(self._take(1)))

    def close(self) -> None:
        with self.connection.lock:
            self._rows = None
            super().close()

    def _take(self, count: int) -> list[Any]:
        left = self._rows or collections.deque()
        rows = [left.popleft() for _ in range(min(count, len(left)))]
        factory: Any = self.row_factory
        return rows if factory is None else [factory(self, row) for row in rows]
