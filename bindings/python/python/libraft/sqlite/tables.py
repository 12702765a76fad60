"""The library's tables in the database: the applied index, formations and idempotency keys."""

import contextlib
import hashlib
import re
import sqlite3
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from libraft.sqlite.connection import Connection
from libraft.sqlite.effects import Outcome
from libraft.sqlite.encoding import (
    KEY_EXPIRED,
    KEY_REUSED,
    NO_FORMATION,
    NO_SCHEMA,
    Position,
    Proposal,
)
from libraft.sqlite.file import DatabaseFile
from libraft.sqlite.integrity import check_loadable, check_sequences
from libraft.sqlite.rules import RESERVED

# Bounds the work of one entry. Each entry adds at most one key, so expiry keeps up.
_EXPIRED_KEYS_MAX = 256
_VERSION = 1
_TABLES = (
    "libraft_applied(entry INTEGER NOT NULL, formation BLOB NOT NULL, "
    "last_command INTEGER NOT NULL, base_entry INTEGER NOT NULL, base_command INTEGER NOT NULL)",
    "libraft_state(version INTEGER NOT NULL, schema_hash BLOB NOT NULL, expired INTEGER NOT NULL)",
    "libraft_formations(first_entry INTEGER PRIMARY KEY, formation BLOB NOT NULL)",
    "libraft_keys(entry INTEGER PRIMARY KEY, key BLOB NOT NULL UNIQUE, "
    "command_hash BLOB NOT NULL, result BLOB NOT NULL)",
)
_SET_APPLIED = (
    "REPLACE INTO libraft_applied(rowid, entry, formation, last_command, base_entry, base_command) "
    "VALUES (1, ?, ?, ?, ?, ?)"
)


class Applied(NamedTuple):
    """The row of `libraft_applied`."""

    entry: int = 0
    """The applied index. It may be that of an entry without a command."""
    formation: bytes = NO_FORMATION
    """The formation of the last command."""
    last_command: int = 0
    """The index of that command."""
    base_entry: int = 0
    """The value of `entry` before the first command of the formation. Members may differ in it."""
    base_command: int = 0
    """The value of `last_command` at that time."""

    @property
    def position(self) -> int:
        """Commands that share an entry have indexes of their own, which run ahead of the log's."""
        return max(self.entry, self.last_command)


class Tables:
    """Each method works within the writer's open transaction."""

    def __init__(self, file: DatabaseFile, path: Path) -> None:
        self._file = file
        self._path = path
        # This transaction has seen that no key is left up to this index.
        self._keyless_through = 0

    @property
    def _writer(self) -> Connection:
        return self._file.writer

    def begin(self) -> None:
        """Begins that transaction."""
        self._keyless_through = 0
        self._writer.own("BEGIN IMMEDIATE")

    @contextlib.contextmanager
    def transaction(self) -> Iterator[None]:
        """Commits the transaction that is open at the end of the block, if there is one."""
        self.begin()
        try:
            yield
            if self._writer.in_transaction:
                self._writer.own("COMMIT")
        except BaseException:
            self.roll_back()
            raise

    def roll_back(self) -> None:
        if self._writer.in_transaction:
            self._writer.own("ROLLBACK")

    def create(self, schema: str) -> None:
        """Creates all tables of a new database. Checks that an existing one has this schema."""
        if self._writer.own("SELECT 1 FROM sqlite_master WHERE name = 'libraft_state'"):
            [row] = self._writer.own("SELECT version, schema_hash FROM libraft_state")
            return check_state(f"the database {self._path}", row, schema)
        if self._writer.own("SELECT 1 FROM sqlite_master"):
            raise RuntimeError(
                f"{self._path} has tables that libraft.sqlite has not created, and that the other "
                "members may lack. Start with a new file, and pass this one to `Database.load`"
            )
        for table in _TABLES:
            self._writer.own(f"CREATE TABLE {table}")
        self._writer.own("INSERT INTO libraft_state VALUES (?, ?, 0)", _VERSION, _hash_text(schema))
        self.set_applied(Applied())
        self._writer.unjournaled_function = ""
        with self._writer.lent():
            self._writer.executescript(schema)
        if name := self._writer.unjournaled_function:
            raise RuntimeError(
                f"every member runs `schema`, which calls {name}(): declare that function "
                "deterministic, or insert those rows with a command"
            )
        if self._writer.local_error is not None:
            raise self._writer.local_error
        self._check_schema()

    def check_command(self) -> None:
        """Raises if the command that has just run must not be committed."""
        if not self._writer.is_reusable:
            self._check_schema()
        check_sequences(self._writer)

    def _check_schema(self) -> None:
        """Raises for what neither the text of a statement nor the authorizer reveals."""
        check_loadable(self._writer)
        sql = "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0 ORDER BY name"
        for (table,) in self._writer.own(sql):
            for (parent,) in self._writer.own(
                'SELECT "table" FROM pragma_foreign_key_list(?)', table
            ):
                if RESERVED.fullmatch(parent):
                    raise sqlite3.ProgrammingError(f"the name {parent} is reserved for libraft")
            # SQLite renames duplicates of `a` to `a:1` up to `a:4`, and then uses random numbers.
            rows = self._writer.own("SELECT lower(name) FROM pragma_table_info(?)", table)
            columns = [name for (name,) in rows]
            for match in filter(None, (re.fullmatch(r"(?s)(.*):([0-9]+)", c) for c in columns)):
                if int(match[2]) > 4 and f"{match[1]}:4" in columns:
                    raise sqlite3.ProgrammingError(
                        f"SQLite gives random names to the duplicates of the column {match[1]} in "
                        f"{table}: name them with AS"
                    )

    def applied(self) -> Applied:
        return Applied(*self._writer.own("SELECT * FROM libraft_applied")[0])

    def set_applied(self, applied: Applied) -> None:
        """This also resets changes() and last_insert_rowid(), which a restart would change."""
        self._writer.own(_SET_APPLIED, *applied)

    def pass_over(self, applied: Applied, entry: int) -> Applied:
        """Records only the index of an entry."""
        applied = applied._replace(entry=entry)
        self.set_applied(applied)
        return applied

    def begin_command(self, applied: Applied, command: Proposal | Outcome, entry: int) -> Applied:
        """Writes what a command changes even if it fails. Its index is the new `position`."""
        self._expire_keys(command.expire_through, applied)
        return self._advance(applied, command.formation_base, entry)

    def _advance(self, applied: Applied, named: Position, entry: int) -> Applied:
        """Records a command's index and the formation that it names, and returns the new row.

        Raises if the database is not the result of this log. The library knows an on-disk state
        only by its index, so it cannot tell the file of another formation from the right one.
        """
        index = max(applied.position + 1, entry)
        if named.formation != NO_FORMATION:
            is_new = named.formation != applied.formation
            if is_new:
                applied = Applied(
                    entry, named.formation, index, applied.position, applied.last_command
                )
            # No proposer, not even one with a wrong file, names an index below the state that the
            # formation began with. So a right file passes, whichever entries were skipped since.
            has_foreign_commands = applied.base_command > named.log_index
            if has_foreign_commands or (is_new and self._first_entry(named.formation)):
                raise RuntimeError(
                    f"{self._path} belongs to another history of the group than entry {entry}, "
                    f"whose formation is {uuid.UUID(bytes=named.formation)}. Put back the file and "
                    "the -wal file that belong to this node's data directory. Or, if a majority "
                    "runs without this node, move all three away to get the state from the group"
                )
            if is_new:
                sql = "INSERT INTO libraft_formations VALUES (?, ?)"
                self._writer.own(sql, index, named.formation)
        last = index if named.formation != NO_FORMATION or index > entry else applied.last_command
        applied = Applied(entry, applied.formation, last, applied.base_entry, applied.base_command)
        self.set_applied(applied)
        return applied

    def earlier_result(self, proposal: Proposal, applied: Applied) -> bytes | None:
        """The result of a proposal that must not be executed, because of its idempotency key."""
        if not proposal.key:
            return None
        [(expired, command_hash, result)] = self._writer.own(
            "SELECT expired, command_hash, result FROM libraft_state "
            "LEFT JOIN libraft_keys ON key = ?",
            proposal.key,
        )
        if command_hash == hash_of(proposal.command):
            return bytes(result)
        if expired > self._index_in_this_history(proposal.since, applied):
            return KEY_EXPIRED
        return None if command_hash is None else KEY_REUSED

    def record_result(self, proposal: Proposal, index: int, result: bytes) -> None:
        if proposal.key:
            self.record_key(index, proposal.key, hash_of(proposal.command), result)

    def record_key(self, index: int, key: bytes, command_hash: bytes, result: bytes) -> None:
        sql = "INSERT INTO libraft_keys VALUES (?, ?, ?, ?)"
        self._writer.own(sql, index, key, command_hash, result)

    def copy_to(self, other: sqlite3.Connection) -> None:
        """Gives another database these tables."""
        for table in _TABLES:
            name = table.partition("(")[0]
            other.execute(f"CREATE TABLE {table}")
            for row in self._writer.own(f"SELECT * FROM {name}"):
                other.execute(f"INSERT INTO {name} VALUES ({', '.join('?' * len(row))})", row)

    def add_part(self, change: bytes, data: bytes) -> None:
        """Keeps a part of a change that exceeds an entry. No command sees this table."""
        self._writer.own("CREATE TABLE IF NOT EXISTS libraft_parts(change BLOB, data BLOB)")
        self._writer.own("INSERT INTO libraft_parts VALUES (?, ?)", change, data)

    def last_part(self) -> tuple[bytes, int]:
        """The unfinished change, and its number of parts."""
        if not self._writer.own("SELECT 1 FROM sqlite_master WHERE name = 'libraft_parts'"):
            return b"", 0
        sql = "SELECT change, rowid FROM libraft_parts ORDER BY rowid DESC LIMIT 1"
        [(change, count)] = self._writer.own(sql)
        return change, count

    def parts(self) -> Iterator[bytes]:
        for number in range(1, self.last_part()[1] + 1):
            yield self._writer.own("SELECT data FROM libraft_parts WHERE rowid = ?", number)[0][0]

    def discard_parts(self) -> None:
        self._writer.own("DROP TABLE IF EXISTS libraft_parts")

    def _expire_keys(self, through_index: int, applied: Applied) -> None:
        if through_index <= self._keyless_through:
            return
        [(last,)] = self._writer.own(
            "SELECT max(entry) FROM "
            "(SELECT entry FROM libraft_keys WHERE entry <= ? ORDER BY entry LIMIT ?)",
            through_index,
            _EXPIRED_KEYS_MAX,
        )
        if last is None:
            self._keyless_through = min(through_index, applied.position)
        else:
            self._writer.own("DELETE FROM libraft_keys WHERE entry <= ?", last)
            self._writer.own("UPDATE libraft_state SET expired = ?", last)

    def _first_entry(self, formation: bytes) -> int:
        sql = "SELECT first_entry FROM libraft_formations WHERE formation = ?"
        rows = self._writer.own(sql, formation)
        return int(rows[0][0]) if rows else 0

    def _index_in_this_history(self, position: Position, applied: Applied) -> int:
        """A restore takes indexes back, so an old position may lie beyond its formation's end."""
        if position.formation == applied.formation != NO_FORMATION:
            return position.log_index
        first = self._first_entry(position.formation)
        if first == 0:
            return 0
        sql = "SELECT min(first_entry) FROM libraft_formations WHERE first_entry > ?"
        [(successor,)] = self._writer.own(sql, first)
        return min(position.log_index, int(successor) - 1) if successor else position.log_index


def check_state(what: str, row: tuple[int, bytes], schema: str) -> None:
    """Raises unless the version and the schema's hash in `libraft_state` suit this program."""
    version, schema_hash = row
    if version > _VERSION:
        raise RuntimeError(f"{what} has format version {version}: upgrade libraft here")
    if schema_hash != _hash_text(schema):
        raise RuntimeError(
            f"{what} was created with another `schema`. A member that replays the log from its "
            "start would differ. Restore the text of `schema`, and alter the tables with a command"
        )


def schema_hash_of(schema: str) -> bytes:
    """What an entry has of its proposer's `schema`."""
    return _hash_text(schema)[: len(NO_SCHEMA)]


def _hash_text(schema: str) -> bytes:
    """Ignores the amount of white space, which a formatter may change."""
    return hash_of(" ".join(schema.split()).encode())


def hash_of(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()
