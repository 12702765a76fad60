"""An open database, as commands, evaluations and replays share it."""

import random
import sqlite3
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from libraft.sqlite.file import DatabaseFile
from libraft.sqlite.functions import Functions
from libraft.sqlite.tables import Applied, Tables


@dataclass(frozen=True)
class Context:
    """What libraft tells `execute` about its command."""

    index: int
    """Unique, and higher than that of every earlier command."""
    time_ms: int
    """The leader's clock, in milliseconds since the Unix epoch.

    It is `now` in SQL. It may be earlier than the time of the previous command.
    """
    machine_version: int
    """The active version of the state machine: see `machine_version` of a group."""
    random: random.Random
    """The source of `random()` in SQL. Its numbers are predictable: make no secrets of them."""


class Program(Protocol):
    """The parts of a SqliteStateMachine that run a command."""

    context: Context
    path: Path

    @property
    def execute(self) -> Callable[[sqlite3.Connection, Any], Any]: ...
    @property
    def is_migration(self) -> Callable[[Any], bool]: ...
    @property
    def schema_hash(self) -> bytes: ...


@dataclass
class State:
    program: Program
    file: DatabaseFile
    tables: Tables
    functions: Functions
    applied: Applied
    """As it is committed."""
    vacuum_result: bytes | None = None
    """Set if the last effect was a vacuum, whose caller has no answer yet."""

    def set_context(self, index: int, time_ms: int, machine_version: int) -> None:
        self.functions.begin(index, time_ms)
        self.program.context = Context(index, time_ms, machine_version, self.functions.random)

    def begin_migration(self) -> None:
        """Begins the transaction anew, because SQLite ignores the pragma within one."""
        self.tables.roll_back()
        self.file.writer.is_reusable = False  # the next connection enforces foreign keys again
        self.file.writer.own("PRAGMA foreign_keys = OFF")
        self.tables.begin()

    def other_schema(self) -> RuntimeError:
        """The group's first command decides which schema is the right one."""
        return RuntimeError(
            "the group's first command came from a member with another `schema` than that "
            f"of {self.program.path}, which has no command yet. Adopt that member's text, and "
            "delete this file and its -wal file. To keep this text instead, stop that "
            "member and use `raftctl skip`, which loses its commands for good"
        )
