"""The library's tables in the database: the applied index, formations and idempotency keys."""

import hashlib
import uuid
from pathlib import Path

from libraft.sqlite.connection import Connection
from libraft.sqlite.encoding import KEY_EXPIRED, KEY_REUSED, NO_FORMATION, Position, Proposal

# Bounds the work of one entry. Each entry adds at most one key, so expiry keeps up.
_EXPIRED_KEYS_MAX = 256
_VERSION = 1
_TABLES = (
    "libraft_applied(entry INTEGER NOT NULL)",
    "libraft_state(version INTEGER NOT NULL, schema_hash BLOB NOT NULL, expired INTEGER NOT NULL)",
    "libraft_formations(first_entry INTEGER PRIMARY KEY, formation BLOB NOT NULL)",
    "libraft_keys(entry INTEGER PRIMARY KEY, key BLOB NOT NULL UNIQUE, "
    "command_hash BLOB NOT NULL, result BLOB NOT NULL)",
)


class Tables:
    """Each method works within the writer's open transaction."""

    def __init__(self, writer: Connection, path: Path) -> None:
        self._writer = writer
        self._path = path

    def create(self, schema: str) -> None:
        """Creates all tables of a new database. Checks that an existing one has this schema."""
        if self._writer.own("SELECT 1 FROM sqlite_master WHERE name = 'libraft_state'"):
            [row] = self._writer.own("SELECT version, schema_hash FROM libraft_state")
            return check_state(f"the database {self._path}", row, schema)
        if self._writer.own("SELECT 1 FROM sqlite_master"):
            raise RuntimeError(
                f"{self._path} has tables that libraft.sqlite has not created, and that the other "
                "members may lack. Start with a new file, and load the data with commands"
            )
        for table in _TABLES:
            self._writer.own(f"CREATE TABLE {table}")
        self._writer.own("INSERT INTO libraft_state VALUES (?, ?, 0)", _VERSION, _hash_text(schema))
        self.set_applied_index(0)
        with self._writer.lent():
            self._writer.executescript(schema)

    def applied_index(self) -> int:
        return int(self._writer.own("SELECT entry FROM libraft_applied")[0][0])

    def set_applied_index(self, index: int) -> None:
        """This also resets changes() and last_insert_rowid(), which a restart would change."""
        self._writer.own("REPLACE INTO libraft_applied(rowid, entry) VALUES (1, ?)", index)

    def formation_start(self) -> Position:
        """The formation of the newest command, and the index of its first one."""
        rows = self._writer.own(
            "SELECT formation, first_entry FROM libraft_formations ORDER BY 2 DESC LIMIT 1"
        )
        return Position(*rows[0]) if rows else Position()

    def enter_formation(self, current: Position, named: Position, index: int) -> Position:
        """Records the formation that an entry names, and returns its start.

        Raises if the database is not the result of this log. The library knows an on-disk state
        only by its index, so it cannot tell the file of another formation from the right one.
        """
        if named.formation == NO_FORMATION:
            return current
        is_new = named.formation != current.formation
        start = Position(named.formation, index) if is_new else current
        # A proposer that names a later start has the wrong file itself, and must not stop others.
        has_missed_commands = 0 < named.log_index < start.log_index
        if has_missed_commands or (is_new and self._first_entry(named.formation)):
            raise RuntimeError(
                f"{self._path} belongs to another history of the group than entry {index}, whose "
                f"formation is {uuid.UUID(bytes=named.formation)}. Put back the file that belongs "
                "to this node's data directory, or move both away to get the state from the group"
            )
        if is_new:
            self._writer.own("INSERT INTO libraft_formations VALUES (?, ?)", index, start.formation)
        return start

    def earlier_result(self, proposal: Proposal) -> bytes | None:
        """The result of a proposal that must not be executed, because of its idempotency key."""
        if not proposal.key:
            return None
        rows = self._writer.own(
            "SELECT command_hash, result FROM libraft_keys WHERE key = ?", proposal.key
        )
        if rows and rows[0][0] == _hash(proposal.command):
            return bytes(rows[0][1])
        [(expired,)] = self._writer.own("SELECT expired FROM libraft_state")
        if expired > self._index_in_this_history(proposal.since):
            return KEY_EXPIRED
        return KEY_REUSED if rows else None

    def record_result(self, proposal: Proposal, index: int, result: bytes) -> None:
        if proposal.key:
            row = (index, proposal.key, _hash(proposal.command), result)
            self._writer.own("INSERT INTO libraft_keys VALUES (?, ?, ?, ?)", *row)

    def expire_keys(self, through_index: int) -> None:
        if through_index <= 0:
            return
        [(last,)] = self._writer.own(
            "SELECT max(entry) FROM "
            "(SELECT entry FROM libraft_keys WHERE entry <= ? ORDER BY entry LIMIT ?)",
            through_index,
            _EXPIRED_KEYS_MAX,
        )
        if last is not None:
            self._writer.own("DELETE FROM libraft_keys WHERE entry <= ?", last)
            self._writer.own("UPDATE libraft_state SET expired = ?", last)

    def _first_entry(self, formation: bytes) -> int:
        sql = "SELECT first_entry FROM libraft_formations WHERE formation = ?"
        rows = self._writer.own(sql, formation)
        return int(rows[0][0]) if rows else 0

    def _index_in_this_history(self, position: Position) -> int:
        """A restore takes indexes back, so an old position may lie beyond its formation's end."""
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


def _hash_text(schema: str) -> bytes:
    """Ignores the amount of white space, which a formatter may change."""
    return _hash(" ".join(schema.split()).encode())


def _hash(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()
