"""What a command has done on the leader: its statements that may write, and their functions.

A replay runs these statements again. It gets the values of functions from here, and so runs none
of the program's code but its collations.
"""

import functools
import hashlib
import re
import sqlite3
from collections.abc import Callable, Sequence
from typing import Any

from libraft.sqlite import rules

# A statement is `[sql, parameters, values, values by arguments, changed rows, has failed]`. Its
# `sql` is None if it is that of the previous one. A signature among them creates that function.
type Statement = list[Any]
# The method that creates a function, its name, its number of arguments, and `deterministic`.
type Signature = tuple[str, str, int, bool]

SIGNATURE_FIELDS = 4

_RAISED: list[object] = []  # no value of SQLite is a list
_PLAIN = (int, float, str, bytes, type(None))
_READS = re.compile(
    r"[\s;\ufeff]*(\Z|(select|values|(pragma))\b|with\b(?!.*\b(insert|update|delete|into)\b))",
    re.IGNORECASE | re.DOTALL,
)


_HELD_BY_A_READ = (sqlite3.SQLITE_LOCKED, sqlite3.SQLITE_BUSY)


class Journal:
    """Records statements, or supplies the values of the one that is replayed."""

    def __init__(self, leader_functions: Sequence[Signature] | None = None) -> None:
        """A replay has the functions of the leader."""
        self.statements: list[Statement] = []
        self.running: Statement | None = None
        self.text = ""
        """The SQL of `running`."""
        self.error: BaseException | None = None
        """Why the statements do not tell what has happened. The command then fails."""
        self._leader_functions = leader_functions
        self._is_in_function = False
        self._previous_text = ""

    def begin(self, text: str, parameters: Any) -> Any:
        """Returns the parameters to bind, which are adapted only once."""
        if self._is_in_function:
            raise sqlite3.NotSupportedError("a function must not write while its statement does")
        if isinstance(parameters, dict):
            parameters = _Named(parameters)
        elif hasattr(parameters, "__getitem__"):
            parameters = [_adapted(parameters[at]) for at in range(len(parameters))]
        else:
            raise sqlite3.ProgrammingError("parameters are of unsupported type")
        self.text = text
        self.running = [None if text == self._previous_text else text, parameters, [], {}]
        return parameters

    def end(self, changes: int, error: BaseException | None) -> None:
        statement, self.running = self.running, None
        code = sqlite3.SQLITE_OK if error is None else getattr(error, "sqlite_errorcode", None)
        # These have had no effect. An open read causes the last two, and a replay has none.
        if statement and code is not None and code & 0xFF not in _HELD_BY_A_READ:
            self.statements.append([*statement, changes, error is not None])
            self._previous_text = self.text

    def call(self, function: Callable[..., Any], arguments: Any, pure_name: str = "") -> Any:
        """Calls a function of SQL, and records its value. A replay gets that value instead.

        SQLite may also call a deterministic function to plan a statement, unless that is cached.
        So those have a `pure_name`, and their values are found by their arguments, not their order.
        """
        statement = self.running
        if statement is None:
            return function(*arguments)
        if pure_name:
            key = hashlib.sha256(ascii((pure_name, arguments)).encode()).hexdigest()[:24]
            if key not in statement[3]:
                functions = self._leader_functions
                if functions is not None and all(it[1] != pure_name for it in functions):
                    self.error = LookupError("the leader has not had this function")
                statement[3][key] = _RAISED
                statement[3][key] = self._compute(function, arguments)
            value = statement[3][key]
        elif self._leader_functions is not None:
            if not statement[2]:
                self.error = LookupError("it calls a function more often than on the leader")
                raise self.error
            value = statement[2].pop()
        else:
            statement[2].append(_RAISED)
            value = statement[2][-1] = self._compute(function, arguments)
        if value == _RAISED:
            raise ValueError("the function has raised an exception on the leader")
        return value

    def _compute(self, function: Callable[..., Any], arguments: Any) -> Any:
        """The reads of a function are no part of the statement that calls it."""
        statement, self.running, self._is_in_function = self.running, None, True
        try:
            return _plain(function(*arguments))
        finally:
            self.running, self._is_in_function = statement, False


class Aggregate:
    """An aggregate of the program, whose methods are functions in a journal."""

    def __init__(self, aggregate_class: Any, call: Callable[..., Any]) -> None:
        self._call = call
        call(lambda: setattr(self, "_aggregate", aggregate_class()))

    def __getattr__(self, name: str) -> Any:
        def method(*arguments: object) -> Any:
            value = getattr(vars(self)["_aggregate"], name)(*arguments)
            return None if name in ("step", "inverse") else value

        return functools.partial(self._call, method)


class _Named(dict[str, Any]):
    """Takes only the parameters that the statement has: the others may be of any type."""

    def __init__(self, source: dict[str, Any]) -> None:
        self._source = source

    def __missing__(self, name: str) -> Any:
        value = self[name] = _adapted(self._source[name])
        return value


@rules.cached_if_short
def may_write(sql: str) -> bool:
    read = _READS.match(rules.without_literals(sql))
    # The name of a pragma may be a literal.
    return read is None or (read[3] is not None and "user_version" in sql.lower())


def _adapted(value: Any) -> Any:
    if type(value) in _PLAIN:
        return value
    return _plain(sqlite3.adapt(value, sqlite3.PrepareProtocol, value))


def _plain(value: Any) -> Any:
    """The value as SQLite takes it, whatever a subclass overrides or the program does later."""
    if type(value) in _PLAIN:
        return value
    if isinstance(value, int):
        return int.__int__(value)
    if isinstance(value, float):
        return float.__float__(value)
    if isinstance(value, str):
        return str.__str__(value)
    try:
        return bytes(memoryview(value))
    except TypeError:
        raise sqlite3.ProgrammingError(f"type '{type(value).__name__}' is not supported") from None
