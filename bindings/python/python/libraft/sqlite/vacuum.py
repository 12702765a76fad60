"""Makes a compact copy of the database that no command can tell from the original.

So it does not matter if only some members use theirs: one may lack the space.
A plain VACUUM would not do, because it renumbers the rows of a table that has no index.
"""

import contextlib
import sqlite3
from pathlib import Path

from libraft.sqlite.connection import Connection, quoted

_SCHEMA = "SELECT rowid, type, name, tbl_name, sql FROM sqlite_master ORDER BY rowid"
_TABLES_WITHOUT_INDEX = (
    "SELECT name FROM sqlite_master AS t WHERE type = 'table' AND rootpage > 0 "
    "AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name))"
)


def write_copy(writer: Connection, path: Path) -> None:
    writer.own("PRAGMA auto_vacuum = NONE")  # the copy would take a value from `configure`
    writer.own("VACUUM INTO ?", str(path))
    schema = writer.own(_SCHEMA)
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as copy:
        copy.execute("PRAGMA synchronous = OFF")  # a crash discards it
        copy.execute("BEGIN")
        if any(name == "sqlite_sequence" for _, _, name, _, _ in schema):
            # VACUUM leaves this table out if all tables with AUTOINCREMENT were dropped.
            copy.execute("CREATE TABLE libraft_vacuum(id INTEGER PRIMARY KEY AUTOINCREMENT)")
            copy.execute("DROP TABLE libraft_vacuum")
        # VACUUM sorts the schema by type, and a command may read it in the order of its rowids.
        copy.execute("PRAGMA writable_schema = ON")
        copy.execute("UPDATE sqlite_master SET rowid = -rowid")
        renumber = "UPDATE sqlite_master SET rowid = ? WHERE type = ? AND name = ?"
        copy.executemany(renumber, [row[:3] for row in schema])
        copy.execute("COMMIT")
        _check(writer, copy, _SCHEMA)
        # SQLite does not promise that VACUUM INTO keeps rowids. New ones would be 1, 2, 3 ...
        for (table,) in writer.own(_TABLES_WITHOUT_INDEX):
            for end in ("min", "max"):
                _check(writer, copy, f"SELECT {end}(_rowid_) FROM {quoted(table)}")


def _check(writer: Connection, copy: sqlite3.Connection, sql: str) -> None:
    if writer.own(sql) != copy.execute(sql).fetchall():
        raise sqlite3.NotSupportedError(f"a vacuum would change the result of {sql}")
