"""Replaces the SQL functions whose results would differ between the members."""

import functools
import random
import sqlite3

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


class Functions:
    """Gives the functions of a connection their time and random numbers from the current entry."""

    def __init__(self) -> None:
        self.random = random.Random(0)
        self._time_ms = self._blob_bytes_max = 0
        self._original = sqlite3.connect(":memory:", check_same_thread=False)

    def install(self, connection: sqlite3.Connection) -> None:
        self._blob_bytes_max = connection.getlimit(sqlite3.SQLITE_LIMIT_LENGTH)
        for name in _TIME_FUNCTIONS:
            # Not `deterministic`, so that SQLite refuses them in indexes and generated columns. A
            # function cannot tell that it is called for one, where `now` would corrupt the file.
            connection.create_function(name, -1, functools.partial(self._call_with_time, name))
        for keyword, name in _KEYWORDS.items():
            connection.create_function(keyword, 0, functools.partial(self._call_with_time, name))
        connection.create_function("random", 0, lambda: self.random.getrandbits(64) - (1 << 63))
        connection.create_function("randomblob", 1, self._randomblob)
        for name in _REFUSED:
            connection.create_function(name, -1, _refuse)

    def begin(self, index: int, time_ms: int) -> None:
        self._time_ms = time_ms
        self.random.seed(index << 64 | time_ms)

    def close(self) -> None:
        self._original.close()

    def _call_with_time(self, name: str, *arguments: object) -> str | float | None:
        """Calls SQLite's own function, with the time of the entry for `now`, in the zone UTC."""
        place = _TIME_FUNCTIONS[name]
        value, *modifiers = arguments[place:] or ["now"]
        word = _as_word(value)
        time = [value]
        # Newer versions of SQLite take `subsec` for `now`, too.
        if word in ("now", "subsec", "subsecond"):
            time = [self._time_ms / 1000, "unixepoch", *([] if word == "now" else [word])]
        modifiers = [one for one in modifiers if _as_word(one) not in ("localtime", "utc")]
        values = [*arguments[:place], *time, *modifiers]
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
