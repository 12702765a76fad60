"""Checks that keep a command from stopping all members, and damage from becoming a result."""

import contextlib
import re
import sqlite3

from libraft.sqlite.connection import Connection, quoted
from libraft.sqlite.rules import is_of_stale_cursor, without_quotes

_PAGE_BYTES = 512
# No command inserts enough rows to get from here to the largest rowid.
_SEQUENCE_LIMIT = 2**63 - 2**32
# SQLite allows 500 in a compound query.
_TERMS_MAX = 100
# SQLite's names may contain these. A byte order mark before a word is white space.
_IN_NAME = r"[\w$\x80-\U0010ffff]"
_AUTOINCREMENT = re.compile(
    rf"(?<!{_IN_NAME})\ufeff*autoincrement(?!{_IN_NAME})", re.IGNORECASE | re.ASCII
)
# FTS5 accepts any prefix of an option's name.
_CONTENT_OPTION = re.compile(r"[(,][\s\ufeff]*(c|co|con|cont|conte|conten|content)[\s\ufeff]*=")
_STORED_TABLES = "FROM main.sqlite_master WHERE type = 'table' AND rootpage > 0"


def check_loadable(writer: Connection) -> None:
    """Raises unless a connection without the program's functions can load the writer's schema.

    Every connection begins as such, and those of other programs remain so. No other connection
    sees the open transaction, so the schema is copied to a database in memory.
    """
    rows = writer.own(
        "SELECT type, name, tbl_name, rootpage, sql FROM sqlite_master "
        "WHERE name NOT GLOB 'sqlite_stat*' ORDER BY rowid"
    )
    with contextlib.closing(sqlite3.connect(":memory:", isolation_level=None)) as plain:
        # SQLite requires root pages to exist and to be distinct, but does not read them.
        plain.execute(f"PRAGMA page_size = {_PAGE_BYTES}")
        plain.execute("CREATE TABLE pages AS SELECT zeroblob(?)", [(len(rows) + 2) * _PAGE_BYTES])
        plain.execute("PRAGMA writable_schema = ON")
        plain.execute("DELETE FROM sqlite_master")
        for page, (*names, root_page, sql) in enumerate(rows, 2):
            row = (*names, page if root_page else 0, sql)
            plain.execute("INSERT INTO sqlite_master VALUES (?, ?, ?, ?, ?)", row)
        [version] = plain.execute("PRAGMA schema_version").fetchone()
        plain.execute(f"PRAGMA schema_version = {version + 1}")
        plain.execute("PRAGMA writable_schema = OFF")
        try:
            plain.execute("SELECT count(*) FROM sqlite_master").fetchall()
            return
        except sqlite3.DatabaseError as error:
            reason = str(error)
    # Outside of the handler, because SQLITE_CORRUPT as its context would stop the member.
    raise sqlite3.ProgrammingError(
        f"a new connection could not load this schema: {reason}. A function with the name of a "
        "built-in one must be used like that one: give yours another name"
    )


def check_foreign_keys(writer: Connection) -> None:
    """Raises if a table or a row refers to none. The message is the same on all members."""
    for (child,) in writer.own(f"SELECT name {_STORED_TABLES} ORDER BY name"):
        for _, _, parent, *_ in writer.own(f"PRAGMA foreign_key_list({quoted(child)})"):
            if not writer.own(f"PRAGMA table_info({quoted(parent)})"):
                raise sqlite3.IntegrityError(f"{child} refers to {parent}, which does not exist")
    if violations := writer.own("PRAGMA main.foreign_key_check"):
        child, parent = min((child, parent) for child, _, parent, _ in violations)
        raise sqlite3.IntegrityError(f"a row of {child} refers to no row of {parent}")


def prepare_deferred_check(writer: Connection) -> None:
    """Only a commit reports violations of deferred foreign keys, and an evaluation has none.

    But for a new parent row, SQLite reads the children exactly if it has counted a violation. The
    key of this child is a function, which so tells us.
    """

    def note_violation(_: None) -> None:
        writer.has_violations = True

    create = sqlite3.Connection.create_function
    create(writer, "libraft_violated", 1, note_violation, deterministic=True)
    writer.own("CREATE TEMP TABLE libraft_parent(id INTEGER PRIMARY KEY)")
    writer.own(
        "CREATE TEMP TABLE libraft_child(a, parent AS (libraft_violated(a)) "
        "REFERENCES libraft_parent DEFERRABLE INITIALLY DEFERRED)"
    )
    writer.own("INSERT INTO temp.libraft_child DEFAULT VALUES")


def check_deferred(writer: Connection) -> None:
    """Raises what a commit would."""
    writer.has_violations = False
    writer.own("INSERT INTO temp.libraft_parent DEFAULT VALUES")
    if writer.has_violations:
        raise sqlite3.IntegrityError("FOREIGN KEY constraint failed")


def check_sequences(writer: Connection) -> None:
    """Refuses the largest rowids with AUTOINCREMENT. When they run out, SQLite reports a full disk,
    which would stop all members.
    """
    if writer.sequence_checks is None or not writer.is_reusable:
        writer.sequence_checks = _sequence_checks(writer)
    for sql in writer.sequence_checks:
        if found := writer.own(sql):
            [table] = found[0]
            message = f"{table} has AUTOINCREMENT, so its rowids must be below {_SEQUENCE_LIMIT}"
            raise sqlite3.IntegrityError(message)


def _sequence_checks(writer: Connection) -> list[str]:
    """A few queries that return the names of the tables whose rowids are used up."""
    queries = []
    for name, sql in writer.own(f"SELECT name, sql {_STORED_TABLES} ORDER BY name"):
        if _AUTOINCREMENT.search(without_quotes(sql)):
            [key] = (row[1] for row in writer.own(f"PRAGMA table_info({quoted(name)})") if row[5])
            literal = "'{}'".format(name.replace("'", "''"))
            # With old statistics, a comparison of each rowid would be planned as a scan.
            last = f"(SELECT max({quoted(key)}) FROM {quoted(name)})"
            queries.append(f"SELECT {literal} WHERE {last} >= {_SEQUENCE_LIMIT}")
        elif name == "sqlite_sequence":
            is_used_up = f"CAST(seq AS INTEGER) >= {_SEQUENCE_LIMIT}"
            queries.append(f"SELECT CAST(name AS TEXT) FROM sqlite_sequence WHERE {is_used_up}")
    starts = range(0, len(queries), _TERMS_MAX)
    return [" UNION ALL ".join(queries[start : start + _TERMS_MAX]) for start in starts]


def is_misuse(writer: Connection) -> bool:
    """Whether all members got the `suspect_error` of a command, which has been rolled back.

    A full-text index reports the program's mistakes as corruption: an index that disagrees with
    its external content, or the deletion of a row that an open search has yet to return. An
    integrity check misses some damage, so one of these must have been possible too.
    """
    if writer.suspect_error is not None and is_of_stale_cursor(writer.suspect_error):
        # A CHECK may use the time, and so fail later for an intact row.
        writer.is_reusable = False
        writer.own("PRAGMA ignore_check_constraints = ON")
        return writer.own("PRAGMA integrity_check(1)") == [("ok",)]
    tables = _virtual_tables(writer)
    is_possible = any(
        is_text and (is_external or writer.has_stale_search)
        for _, _, is_text, is_external in tables
    )
    if not is_possible and not writer.has_created_virtual_table:
        return False
    writer.own("BEGIN IMMEDIATE")
    try:
        for name, is_rtree, is_text, is_external in tables:
            if is_rtree and writer.own("SELECT rtreecheck(?)", name) != [("ok",)]:
                return False
            if is_text and not is_external:
                writer.own(f"INSERT INTO {quoted(name)}({quoted(name)}) VALUES ('integrity-check')")
        return True
    finally:
        if writer.in_transaction:
            writer.own("ROLLBACK")


def _virtual_tables(writer: Connection) -> list[tuple[str, bool, bool, bool]]:
    """The name of each, whether it is an R-tree, whether it is a full-text index, and whether the
    program must keep that index consistent with its content.
    """
    # Not with LIKE, whose meaning `configure` can change.
    rows = writer.own("SELECT name, rootpage, sql FROM main.sqlite_master WHERE type = 'table'")
    stored = {name for name, _, _ in rows}
    virtual = ((name, sql.lower()) for name, page, sql in rows if page == 0)
    return [
        (
            name,
            "rtree" in sql and f"{name}_node" in stored,
            "fts" in sql and not stored.isdisjoint([f"{name}_idx", f"{name}_segdir"]),
            bool(_CONTENT_OPTION.search(without_quotes(sql))) or f"{name}_content" not in stored,
        )
        for name, sql in virtual
    ]
