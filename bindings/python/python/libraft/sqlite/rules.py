"""What a statement may do, and which errors every member gets for it."""

import errno
import functools
import re
import sqlite3
from collections.abc import Callable

from libraft.sqlite.alchemy import KeptEngineError

# The authorizer does not see a statement that comes from the cache. This prefix keeps the library's
# own, such as COMMIT, apart from those of the program, which must not begin with it.
OWN_PREFIX = "/* libraft_internal */ "
RESERVED = re.compile("libraft_(applied|formations|keys|state)", re.IGNORECASE)

_RESERVED_FOR_EFFECTS = re.compile(r"libraft_(child|parent|parts)\b")
_OF_STALE_CURSOR = "libraft_of_stale_cursor"
_HOST_ERRNOS = (errno.ENOSPC, errno.EDQUOT, errno.EIO, errno.EROFS)
_CACHED_CHARACTERS_MAX = 4096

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
# These concern only the content of the database.
_CONTENT_PRAGMAS = (
    "foreign_key_list",
    "index_info",
    "index_list",
    "table_info",
    "table_xinfo",
    "user_version",
)
_FULL_TEXT_PRAGMAS = ("data_version", "page_size")
# Tables and functions that describe the connection, the process or the layout of the file.
_LOCAL_TABLES = {"dbstat", "pragma_data_version", "sqlite_dbpage", "sqlite_memstat", "sqlite_stmt"}
_LOCAL_FUNCTIONS = {"fts3_tokenizer", "fts5_source_id", "load_extension", "sqlite_offset"}
WRITES = {sqlite3.SQLITE_DELETE, sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE}
_QUERIES = {
    sqlite3.SQLITE_FUNCTION,
    sqlite3.SQLITE_PRAGMA,
    sqlite3.SQLITE_READ,
    sqlite3.SQLITE_RECURSIVE,
    sqlite3.SQLITE_SAVEPOINT,
    sqlite3.SQLITE_SELECT,
}
# These actions name a table or a module in their second argument, and others in their first.
_TABLE_IS_SECOND = {
    sqlite3.SQLITE_ALTER_TABLE,
    sqlite3.SQLITE_CREATE_INDEX,
    sqlite3.SQLITE_CREATE_TRIGGER,
    sqlite3.SQLITE_CREATE_VTABLE,
}
_QUOTED_OR_COMMENT = re.compile(
    r"""("[^"]*"|`[^`]*`|\[[^\]]*\])|'[^']*'|--[^\n]*|/\*.*?(?:\*/|\Z)""", re.DOTALL
)
# SQLite takes a byte order mark for white space.
_LOCAL_STATEMENT = re.compile(
    r"[\s;\ufeff]*(?:(explain)\b|pragma\b[^(=]*(data_version))", re.IGNORECASE
)


def cached_if_short[T](function: Callable[[str], T]) -> Callable[[str], T]:
    """For a function of a statement's text, which may also be that of a large import."""
    cached = functools.lru_cache(256)(function)
    return lambda sql: cached(sql) if len(sql) <= _CACHED_CHARACTERS_MAX else function(sql)


def local_cause(error: BaseException | None, *, runs_once: bool) -> BaseException | None:
    """Finds an error that must stop this member, instead of being a result.

    If all members run the command, that is any which may have happened on this one only. If it
    `runs_once`, it is a fault of the host. Also looks at the exceptions that this one wraps.
    """
    seen = set()
    while error is not None and id(error) not in seen:
        if _is_host_fault(error) if runs_once else _is_local(error):
            return error
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return None


def note_stale_cursor(error: BaseException, advice: str) -> None:
    """A statement has failed after a write. A join reports a row that was deleted as damage."""
    code = getattr(error, "sqlite_errorcode", None)
    if code == sqlite3.SQLITE_CORRUPT and not is_of_stale_cursor(error):
        vars(error)[_OF_STALE_CURSOR] = True
        cause = "the command may have deleted a row that this statement was reading"
        error.args = (f"{error}, or {cause}: {advice}",)


def is_of_stale_cursor(error: BaseException) -> bool:
    return _OF_STALE_CURSOR in vars(error)


def may_be_misuse(error: BaseException) -> bool:
    """Either damage or misuse: `integrity.is_misuse` decides."""
    code = getattr(error, "sqlite_errorcode", None)
    return code == sqlite3.SQLITE_CORRUPT_VTAB or is_of_stale_cursor(error)


def _is_host_fault(error: BaseException) -> bool:
    if isinstance(error, OSError):
        return error.errno in _HOST_ERRNOS
    return isinstance(error, MemoryError) or hasattr(error, "sqlite_errorcode") and _is_local(error)


def _is_local(error: BaseException) -> bool:
    if isinstance(error, KeptEngineError):
        return True
    if isinstance(error, sqlite3.Error):
        code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR)
        if code == sqlite3.SQLITE_BUSY:
            # SQLite has one code for another connection's lock and for a misplaced savepoint.
            return "SQL statements in progress" not in str(error)
        return not may_be_misuse(error) and code & 0xFF not in _DETERMINISTIC
    if isinstance(error, OSError):
        # Without a number, it is the program's own: `raise PermissionError("alice", "may not")`.
        return isinstance(error.errno, int)
    return isinstance(error, MemoryError | SystemExit | KeyboardInterrupt)


def without_literals(sql: str) -> str:
    """Replaces string literals and comments with spaces."""
    return _QUOTED_OR_COMMENT.sub(lambda match: match[1] or " ", sql)


def without_quotes(sql: str) -> str:
    """Like `without_literals`, and replaces quoted names too."""
    return _QUOTED_OR_COMMENT.sub(" ", sql)


@cached_if_short
def check_command_text(sql: str) -> str:
    """Refuses what the authorizer does not see. Returns the statement without literals."""
    code = without_literals(sql)
    if name := RESERVED.search(code):
        raise sqlite3.ProgrammingError(f"the name {name[0]} is reserved for libraft")
    # The name of a pragma may be a literal.
    text = _QUOTED_OR_COMMENT.sub(lambda match: " " if match[0][0] in "-/" else match[0], sql)
    if word := _LOCAL_STATEMENT.match(text):
        raise sqlite3.ProgrammingError(_differs(word[1] or word[2]))
    return code


def check_effect_text(sql: str) -> None:
    """Refuses the names of tables that only effects need. A name may be a literal."""
    if name := _RESERVED_FOR_EFFECTS.search(sql.lower()):
        raise sqlite3.ProgrammingError(f"the name {name[0]} is reserved for libraft")


def refusal(action: int, first: str, second: str, database: str, *, is_writer: bool) -> str | None:
    """Why an action is not authorized, or None. The names are in lower case."""
    if action == sqlite3.SQLITE_TRANSACTION:
        return "libraft begins and ends the transaction; use a savepoint"
    if action in (sqlite3.SQLITE_ATTACH, sqlite3.SQLITE_DETACH):
        return "other databases are not replicated"
    # Every way to create a temporary object inserts into the schema of `temp`.
    if database == "temp" and action in (sqlite3.SQLITE_INSERT, sqlite3.SQLITE_PRAGMA):
        return "temporary objects would outlast the transaction, on this connection only"
    if action == sqlite3.SQLITE_PRAGMA:
        if first in _CONTENT_PRAGMAS or first in _FULL_TEXT_PRAGMAS:
            return None
        if first in ("foreign_keys", "defer_foreign_keys", "foreign_key_check"):
            return (
                f"leave out PRAGMA {first}: libraft turns foreign keys off, and then checks them, "
                "in a command for which `is_migration` is true"
            )
        return (
            f"PRAGMA {first} may depend on the connection or change it; set pragmas in "
            f"`configure`. Allowed here are {', '.join(_CONTENT_PRAGMAS)}"
        )
    if action == sqlite3.SQLITE_FUNCTION:
        return _differs(f"{second}()") if second in _LOCAL_FUNCTIONS else None
    if is_writer and action not in (sqlite3.SQLITE_ANALYZE, sqlite3.SQLITE_SAVEPOINT):
        table = second if action in _TABLE_IS_SECOND else first
        if RESERVED.fullmatch(table):
            return f"the name {table} is reserved for libraft"
        if table in _LOCAL_TABLES:
            return _differs(table)
    return None


def changes_cached_state(action: int, table: str, virtual_tables: set[str]) -> bool:
    """Whether an action changes the schema, statistics, or the options of a virtual table."""
    if action in WRITES:
        is_options = table.endswith("_config") and table.removesuffix("_config") in virtual_tables
        return is_options or table.startswith("sqlite_stat")
    return action not in _QUERIES


def _differs(what: str) -> str:
    return f"{what} could differ between the members"
