"""The queries of clients: SQL that only reads, and is bounded in time and in size."""

import base64
import json
import sqlite3
import threading
import time
from collections.abc import Mapping, Sequence
from typing import Any

from libraft._libraft import parse_plain, plain_json
from libraft.exceptions import ArgumentTypeError
from libraft.records import Code
from libraft.sqlite.connection import Connection

Parameters = Sequence[Any] | Mapping[str, Any]
Rows = list[tuple[Any, ...]]

PREFIX = b"LRSQ sql "
# A client takes a member that is silent for three seconds for one that hangs.
TIME_MAX_S = 2.0
ANSWER_BYTES_MAX = 4 << 20

_COLUMNS_MAX = 256
_CACHED_BYTES_MAX = 16 << 10
_CHECK_INTERVAL_S = 0.02


def encode(sql: str, parameters: Parameters) -> bytes:
    try:
        if not isinstance(sql, str) or isinstance(parameters, str):
            raise TypeError("it takes a str, and a sequence or a mapping of parameters")
        if isinstance(parameters, Mapping):
            return PREFIX + _to_json([sql, {name: _pack(one) for name, one in parameters.items()}])
        return PREFIX + _to_json([sql, [_pack(one) for one in parameters]])
    except TypeError as error:
        message = f"the query cannot be sent: {error}"
        raise ArgumentTypeError(message, code=Code.INVALID_ARGUMENT) from None


def decode_rows(answer: bytes) -> Rows:
    return [tuple(map(_unpack, row)) for row in _from_json(answer)]


def restrict(reader: Connection) -> None:
    """Prepares a new connection, which from now on serves only queries."""
    reader.is_for_queries = True
    reader.row_factory, reader.text_factory = None, str
    reader.own("PRAGMA temp_store = FILE")  # a large sort must not exhaust the memory
    reader.lower_limit(sqlite3.SQLITE_LIMIT_LENGTH, ANSWER_BYTES_MAX)
    reader.lower_limit(sqlite3.SQLITE_LIMIT_COLUMN, _COLUMNS_MAX)


def answer(reader: Connection, data: bytes, time_limit: TimeLimit) -> bytes:
    sql, packed = _from_json(data.removeprefix(PREFIX))
    parameters: Parameters
    if isinstance(packed, dict):
        parameters = {name: _unpack(one) for name, one in packed.items()}
    else:
        parameters = [_unpack(one) for one in packed]
    # A connection caches its statements, with their last parameters.
    reader.is_reusable &= len(data) <= _CACHED_BYTES_MAX
    rows, size_bytes = [], 1
    time_limit.begin(reader)
    try:
        for row in reader.execute(sql, parameters):
            rows.append(_to_json([_pack(value) for value in row]))
            size_bytes += len(rows[-1]) + 1
            if size_bytes > ANSWER_BYTES_MAX:
                raise sqlite3.DataError(f"the rows exceed {ANSWER_BYTES_MAX} bytes: use LIMIT")
    except sqlite3.OperationalError as error:
        if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_INTERRUPT:
            raise TimeoutError(f"the query has run for {TIME_MAX_S} s: add an index") from None
        raise
    finally:
        time_limit.end(reader)
    return b"[" + b",".join(rows) + b"]"


class TimeLimit:
    """Interrupts the queries that run too long, from a thread that ends when there are none.

    Not a progress handler, which would wait for the interpreter's lock at each call.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._deadlines: dict[Connection, float] = {}
        self._has_thread = self._was_used = False

    def begin(self, reader: Connection) -> None:
        with self._lock:
            if not self._has_thread:
                threading.Thread(target=self._watch, name="libraft-sqlite", daemon=True).start()
            self._has_thread = self._was_used = True
            self._deadlines[reader] = time.monotonic() + TIME_MAX_S

    def end(self, reader: Connection) -> None:
        with self._lock:
            del self._deadlines[reader]

    def _watch(self) -> None:
        while True:
            time.sleep(_CHECK_INTERVAL_S)
            with self._lock:
                if not self._deadlines and not self._was_used:
                    self._has_thread = False
                    return
                self._was_used = False
                # Repeated, because SQLite ignores an interrupt before the statement begins.
                for reader, deadline in self._deadlines.items():
                    if time.monotonic() >= deadline:
                        reader.is_reusable = False
                        reader.interrupt()


def _pack(value: object) -> object:
    """A blob becomes a list, which no other value is."""
    if isinstance(value, bytes | bytearray | memoryview):
        return [base64.b64encode(value).decode()]
    if value is not None and not isinstance(value, int | float | str):
        raise TypeError(f"SQLite has no values of the type {type(value).__name__}")
    return value


def _unpack(value: object) -> object:
    return base64.b64decode(value[0]) if isinstance(value, list) else value


def _to_json(value: object) -> bytes:
    return plain_json(value) or json.dumps(value, separators=(",", ":")).encode()


def _from_json(data: bytes) -> Any:
    return parse_plain(data) or json.loads(data)
