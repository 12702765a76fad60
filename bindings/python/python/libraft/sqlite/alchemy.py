"""What SQLAlchemy may do with a lent connection. Its transactions are savepoints.

SQLAlchemy needs calls that the program is refused, such as `commit`. They must stay refused, or a
command that has failed under 1.0.0-rc.1 would succeed on a member that runs or replays it now. So
they are allowed only once SQLAlchemy has connected, and that connection is never lent again.
"""

import gc
import re
import sqlite3
import threading
import traceback
from collections.abc import Iterable
from typing import Any

_SAVEPOINT = "libraft_sqlalchemy"
_ADDRESS = re.compile(rb" at 0x[0-9a-fA-F]+")
_TABLE_PRAGMAS = ("foreign_key_list", "index_info", "index_list", "table_info", "table_xinfo")

_this_thread = threading.local()


class KeptEngineError(sqlite3.ProgrammingError):
    """Stops a member that runs every command, since one that has restarted would get no error."""


class Transactions:
    """Begins a transaction with SQLAlchemy's first cursor, as `sqlite3` does with a statement."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self._is_open = False
        self.functions: set[str] = set()
        """The names of those that SQLAlchemy has created."""
        if _note_collection not in gc.callbacks:
            gc.callbacks.append(_note_collection)

    def forget(self) -> None:
        """The command has ended, and its savepoints with it."""
        self._is_open = False

    def begin(self) -> None:
        if not self._is_open:
            self._connection.execute(f"SAVEPOINT {_SAVEPOINT}")
            self._is_open = True

    def commit(self) -> None:
        if self._is_open:
            self._connection.execute(f"RELEASE {_SAVEPOINT}")
            self._is_open = False

    def roll_back(self) -> None:
        # The collector rolls an abandoned session back, at a time that differs between members.
        if self._is_open and not getattr(_this_thread, "is_collecting", False):
            self._connection.execute(f"ROLLBACK TO {_SAVEPOINT}")
            self.commit()


def is_connecting(function: object) -> bool:
    """SQLAlchemy's first act on a connection is to create a function of its own, for REGEXP."""
    return str(getattr(function, "__module__", "")).startswith("sqlalchemy.")


def is_inspection(pragma: str, argument: str, database: str) -> bool:
    """Whether a pragma is one that SQLAlchemy reads, and that is the same on all members."""
    if pragma == "read_uncommitted":
        return not argument
    return database == "temp" and pragma in _TABLE_PRAGMAS


def in_common_order(parameters: Iterable[Any]) -> Iterable[Any]:
    """The ORM lists the links of a many-to-many relationship by the addresses of their objects, so
    each member would give them other rowids.
    """
    modules = (frame.f_globals.get("__name__") for frame, _ in traceback.walk_stack(None))
    if "sqlalchemy.orm.dependency" not in modules:
        return parameters
    return sorted(parameters, key=lambda row: [_as_text(value) for value in row])


def without_addresses(result: bytes) -> bytes:
    """SQLAlchemy's errors quote objects and blobs by their addresses, and a key stores them."""
    return _ADDRESS.sub(b"", result)


def _as_text(value: object) -> str:
    return repr(bytes(value) if isinstance(value, memoryview) else value)


def _note_collection(phase: str, _: object) -> None:
    _this_thread.is_collecting = phase == "start"
