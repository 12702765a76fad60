"""Replaces the SQL functions whose results would differ between the members."""

import datetime
import functools
import random
import sqlite3
from collections.abc import Callable
from typing import Any

from libraft.sqlite.connection import Connection
from libraft.sqlite.journal import Journal

# For each function, the position of its time value among the arguments.
_TIME_FUNCTIONS = {
    "date": 0,
    "time": 0,
    "datetime": 0,
    "julianday": 0,
    "unixepoch": 0,
    "strftime": 1,
}
_KEYWORDS = {"current_date": "date", "current_time": "time", "current_timestamp": "datetime"}
_REFUSED = (
    "sqlite_compileoption_get",
    "sqlite_compileoption_used",
    "sqlite_source_id",
    "sqlite_version",
    "timediff",
    "total_changes",
)
_NOW = ("now", "subsec", "subsecond")
_ZONES = ("localtime", "utc")
_EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
# In `p5` of the opcode PureFunc: the value is for a partial index, a generated column or an index.
_STORED = 0x02 | 0x08 | 0x20
_EXPLAINED_MAX = 256


class Functions:
    """Gives the functions of a connection their time and random numbers from the current entry."""

    def __init__(self) -> None:
        self.random = random.Random(0)
        self.time_ms = self._blob_bytes_max = 0
        self.are_for_effects = True
        """False for the commands that every member runs, whose rules must stay as they were."""
        self._original = sqlite3.connect(":memory:", check_same_thread=False)
        self._stored: dict[str, set[str]] = {}

    def install(self, connection: Connection) -> None:
        def create(name: str, count: int, call: Callable[..., Any], is_pure: bool = False) -> None:
            call = connection.watch(call)
            sqlite3.Connection.create_function(connection, name, count, call, deterministic=is_pure)

        def by_chance(function: Callable[..., Any], *arguments: object) -> Any:
            journal = connection.journal
            return journal.call(function, arguments) if journal else function(*arguments)

        self._blob_bytes_max = connection.getlimit(sqlite3.SQLITE_LIMIT_LENGTH)
        self._stored = {}
        for name in _TIME_FUNCTIONS:
            # Only a deterministic one may be in an index or a generated column.
            create(name, -1, functools.partial(self._date, connection, name), self.are_for_effects)
        for keyword, name in _KEYWORDS.items():
            create(keyword, 0, functools.partial(self._call_with_time, name))
        create("random", 0, lambda: by_chance(lambda: self.random.getrandbits(64) - (1 << 63)))
        create("randomblob", 1, functools.partial(by_chance, self._randomblob))
        for name in _REFUSED:
            create(name, -1, _refuse)

    def begin(self, index: int, time_ms: int) -> None:
        self.time_ms = time_ms
        self.random.seed(index << 64 | time_ms)

    def close(self) -> None:
        self._original.close()

    def _date(self, connection: Connection, name: str, *arguments: object) -> Any:
        """SQLite's own answer, with the time of the entry and the leader's time zone."""
        journal = connection.journal
        if journal is None:
            return self._call_with_time(name, *arguments)
        place, values = _TIME_FUNCTIONS[name], list(arguments)
        if len(values) == place:
            values.append("now")
        words = [_as_word(value) for value in values[place:]]
        is_now = bool(words) and words[0] in _NOW
        is_zoned = any(word in _ZONES for word in words[1:])
        if (is_now or is_zoned) and name in self._stored_by(connection, journal):
            raise connection.refuse(
                f"this statement computes {name}() for an index or a generated column, so {name}() "
                "cannot use the clock or the time zone in it: use CURRENT_TIMESTAMP or a parameter"
            )
        if is_now:
            now = _EPOCH + datetime.timedelta(milliseconds=self.time_ms)
            modifiers = [] if words[0] == "now" else [words[0]]
            values[place : place + 1] = [f"{now:%F %T.%f}Z", *modifiers]
        if is_zoned:
            return journal.call(self._call, (name, *values), name)
        return self._call(name, *values)

    def _stored_by(self, connection: Connection, journal: Journal) -> set[str]:
        """The functions whose values the running write stores. No function can tell that of its
        own call, and a value that changes with time would corrupt an index.
        """
        if journal.running is None:
            return set()
        if len(self._stored) >= _EXPLAINED_MAX or not connection.is_reusable:
            self._stored.clear()
        if (stored := self._stored.get(journal.text)) is None:
            with connection.unrestricted():
                sql = journal.text.lstrip("; \t\r\n")
                program = connection.own_with(f"EXPLAIN {sql}", journal.running[1])
            stored = self._stored[journal.text] = {
                function.partition("(")[0]
                for _, opcode, _, _, _, function, flags, _ in program
                if opcode == "PureFunc" and flags & _STORED
            }
        return stored

    def _call_with_time(self, name: str, *arguments: object) -> str | float | None:
        """Calls SQLite's own function, with the time of the entry for `now`, in the zone UTC."""
        place = _TIME_FUNCTIONS[name]
        value, *modifiers = arguments[place:] or ["now"]
        word = _as_word(value)
        time = [value]
        # Newer versions of SQLite take `subsec` for `now`, too.
        if word in _NOW:
            time = [self.time_ms / 1000, "unixepoch", *([] if word == "now" else [word])]
        modifiers = [one for one in modifiers if _as_word(one) not in _ZONES]
        return self._call(name, *arguments[:place], *time, *modifiers)

    def _call(self, name: str, *values: object) -> str | float | None:
        marks = ", ".join("?" * len(values))
        row = self._original.execute(f"SELECT {name}({marks})", values).fetchone()
        result: str | float | None = row[0]
        return result

    def _randomblob(self, argument: object) -> bytes:
        [length] = self._original.execute("SELECT ifnull(CAST(? AS INT), 0)", [argument]).fetchone()
        if length > self._blob_bytes_max:
            raise OverflowError("the blob is too big")
        return self.random.randbytes(max(length, 1))


def _as_word(value: object) -> str:
    """The value as SQLite compares it with a keyword: up to its first zero, in lower case."""
    text = value.decode(errors="replace") if isinstance(value, bytes) else str(value)
    return text.partition("\0")[0].lower()


def _refuse(*_: object) -> None:
    raise ValueError("this function could differ between the members")
