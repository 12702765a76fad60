"""A database begins as an existing file: its parts are proposed, and the last request installs it.

Only a database that has had no command can be replaced, so a load never loses a write.
"""

import contextlib
import os
import sqlite3
import struct
import tempfile
from collections.abc import Callable, Generator
from pathlib import Path

from libraft.machine import Evaluation
from libraft.sqlite import effects, encoding, rules, vacuum
from libraft.sqlite.connection import Connection, quoted
from libraft.sqlite.encoding import Proposal
from libraft.sqlite.file import PAGE_BYTES
from libraft.sqlite.state import State
from libraft.sqlite.tables import hash_of

# The kind of the command, the id of the load, and how many parts precede it. The last has no data.
_HEAD = struct.Struct("<c16sI")
_DONE = encoding.encode_value(None)


def commands(
    source: Path, configure: Callable[[sqlite3.Connection], None]
) -> Generator[tuple[bytes, bytes]]:
    """Yields the commands that load a file, each with its idempotency key."""
    change = os.urandom(16)
    with tempfile.TemporaryDirectory(prefix="libraft-") as folder:
        copy = Path(folder, "database")
        try:
            _write_copy(source, copy, configure)
        except sqlite3.Error as error:
            raise encoding.invalid(f"{source} cannot be loaded: {error}") from error
        with open(copy, "rb") as file:
            count = 0
            while part := file.read(effects.PART_BYTES):
                yield _HEAD.pack(encoding.LOAD, change, count) + part, b""
                count += 1
    yield _HEAD.pack(encoding.LOAD, change, count), change


def _write_copy(source: Path, copy: Path, configure: Callable[[sqlite3.Connection], None]) -> None:
    """Makes a consistent copy, in the layout of a member's file."""
    reader = Connection(source, "ro")
    try:
        with reader.configuring():
            configure(reader)
        if reader.own("PRAGMA encoding") != [("UTF-8",)]:
            raise sqlite3.NotSupportedError("its text is not in UTF-8")
        if (damage := reader.own("PRAGMA quick_check(1)")[0][0]) != "ok":
            raise sqlite3.DatabaseError(damage)
        reader.own(f"PRAGMA page_size = {PAGE_BYTES}")
        vacuum.write_copy(reader, copy)
    finally:
        reader.dispose()
    # The file of a former member has the library's tables, which are those of another group.
    with contextlib.closing(sqlite3.connect(copy, isolation_level=None)) as database:
        for (name,) in database.execute("SELECT name FROM sqlite_master").fetchall():
            if rules.RESERVED.fullmatch(name) or name == "libraft_parts":
                database.execute(f"DROP TABLE {quoted(name)}")


def evaluate(state: State, proposal: Proposal) -> Evaluation:
    """Answers one of the `commands`, which may be a repetition."""
    if len(proposal.command) < _HEAD.size:
        return _failure("this is no part of a file")
    _, change, number = _HEAD.unpack_from(proposal.command)
    if (result := state.tables.earlier_result(proposal, state.applied)) is not None:
        return Evaluation([result])
    if state.applied.last_command > 0:
        return _failure("the database has had a command or a load, whose changes would be lost")
    if proposal.schema_hash != state.program.schema_hash:
        return Evaluation([encoding.OTHER_SCHEMA])
    unfinished, count = state.tables.last_part()
    count = count if unfinished == change else 0
    if number < count:
        return Evaluation([_DONE])
    if number == count and (part := proposal.command[_HEAD.size :]):
        return Evaluation([_DONE], effects.PART + change + part)
    if number > count or count == 0:
        return _failure("another call has interrupted the load, which had no effect")
    outcome = effects.Outcome(0, proposal.formation_base, 0, proposal.schema_hash)
    outcome.key = (proposal.key, hash_of(proposal.command), _DONE)
    return Evaluation([_DONE], effects.FILE + outcome.encode())


def _failure(message: str) -> Evaluation:
    return Evaluation([encoding.encode_exception(RuntimeError(message))])
