"""What a comparison of states reads. Equal databases have different files, but equal rows."""

import contextlib
import io
import sqlite3
from collections.abc import Iterator

from libraft.snapshot import SnapshotWriter
from libraft.sqlite.connection import Connection, quoted

_VIRTUAL_COLUMN = 2  # as `hidden` of PRAGMA table_xinfo


def write_rows(reader: Connection, writer: SnapshotWriter) -> None:
    text_factory = reader.text_factory
    schema = reader.own(
        "SELECT type = 'table' AND rootpage > 0, CAST(name AS BLOB), CAST(sql AS BLOB) "
        "FROM sqlite_master ORDER BY name"
    )
    user_version = reader.own("PRAGMA user_version")
    reader.text_factory = lambda text: ("text", text)  # it need not be valid UTF-8
    try:
        with io.BufferedWriter(writer) as buffered:
            buffered.write(repr((schema, user_version)).encode())
            for has_rows, name, _ in schema:
                # After a restore, the applied index may be that of an entry without a command.
                if has_rows and name != b"libraft_applied":
                    buffered.write(name)
                    for sql in _queries(reader, quoted(name.decode())):
                        with contextlib.closing(sqlite3.Cursor(reader).execute(sql)) as rows:
                            buffered.writelines(ascii(row).encode() for row in rows)
    finally:
        reader.text_factory = text_factory


def _queries(reader: Connection, table: str) -> Iterator[str]:
    """Together they read all that a table stores, in an order that no query plan changes."""
    described = reader.own(f"PRAGMA table_xinfo({table})")
    # A virtual column is computed from the others, and that may fail.
    columns = [quoted(name) for _, name, *_, hidden in described if hidden != _VIRTUAL_COLUMN]
    # Only a WITHOUT ROWID table is an index itself. SQLite ignores NOT INDEXED for it.
    order = ", ".join(
        f"{quoted(name)} COLLATE {quoted(collation)} {'DESC' if is_descending else 'ASC'}"
        for _, _, name, is_descending, collation, is_key in reader.own(
            f"PRAGMA index_xinfo({table})"
        )
        if is_key
    )
    if not order:
        taken = {name.lower() for _, name, *_ in described}
        columns += [name for name in ("rowid", "_rowid_", "oid") if name not in taken][:1]
    source = f"{table} ORDER BY {order}" if order else f"{table} NOT INDEXED"
    count = reader.getlimit(sqlite3.SQLITE_LIMIT_COLUMN)
    for first in range(0, len(columns), count):
        yield f"SELECT {', '.join(columns[first : first + count])} FROM {source}"
