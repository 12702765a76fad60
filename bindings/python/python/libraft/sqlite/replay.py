"""Every member applies an effect in one transaction, and stops if it differs from the leader."""

import contextlib
import logging
import sqlite3

from libraft._libraft import Entry
from libraft.sqlite import effects, encoding
from libraft.sqlite.connection import Connection
from libraft.sqlite.effects import Outcome
from libraft.sqlite.journal import SIGNATURE_FIELDS, Journal
from libraft.sqlite.state import State
from libraft.sqlite.tables import Applied

_log = logging.getLogger("libraft.sqlite")


def apply(state: State, entry: Entry) -> None:
    kind, data, tables = entry.data[:1], entry.data[1:], state.tables
    state.file.renew_writer_for(effects=True)
    if kind == effects.VACUUM:
        state.vacuum_result = vacuum(state, entry.index)
        return
    state.vacuum_result = None
    if kind == effects.FILE:
        state.applied = _load(state, data, entry.index)
        return
    with tables.transaction():
        if kind in (effects.COMMANDS, effects.LAST_PART):
            applied = _apply_commands(state, data, entry.index, has_parts=kind != effects.COMMANDS)
        elif kind in (effects.PART, effects.DISCARD):
            if tables.last_part()[0] != data[:16]:
                tables.discard_parts()
            if kind == effects.PART:
                tables.add_part(data[:16], data[16:])
            applied = tables.pass_over(state.applied, entry.index)
        else:
            raise RuntimeError(f"entry {entry.index} is no effect that this libraft.sqlite knows")
    state.applied = applied


def vacuum(state: State, index: int) -> bytes:
    """Records the index first, so that a vacuum that ends the process is not repeated."""
    with state.tables.transaction():
        applied = state.tables.pass_over(state.applied, index)
    state.applied = applied
    if (error := state.file.vacuum()) is not None:
        path = state.program.path
        _log.warning("%s keeps its size, because its vacuum has failed: %s", path, error)
        return encoding.encode_exception(error)
    return encoding.encode_value(None)


def _apply_commands(state: State, data: bytes, index: int, *, has_parts: bool) -> Applied:
    applied, writer = state.applied, state.file.writer
    outcomes = list(effects.decode(b"".join([*state.tables.parts(), data]) if has_parts else data))
    if outcomes[0].is_migration:
        state.begin_migration()
    if has_parts:
        state.tables.discard_parts()
    for outcome in outcomes:
        applied = _record(state, outcome, applied, index)
        if not outcome.statements:
            continue
        for signature in outcome.functions:
            writer.define(signature)
        state.functions.time_ms = outcome.time_ms
        writer.own(f"SAVEPOINT {effects.SAVEPOINT}")
        if difference := _replay(writer, outcome):
            raise RuntimeError(
                f"{state.program.path} differs from the leader's database in entry {index}: "
                f"{difference}. Run the leader's version of SQLite, its pragmas and collations. "
                "If this member does, empty it, so that it gets the state from the group"
            )
        writer.own(f"RELEASE {effects.SAVEPOINT}")
    writer.is_reusable &= not writer.has_borrowed_functions
    return applied


def _record(state: State, outcome: Outcome, before: Applied, index: int) -> Applied:
    """Writes the library's tables."""
    if outcome.schema_hash != state.program.schema_hash:
        raise state.other_schema()
    applied = state.tables.begin_command(before, outcome, index)
    if outcome.key[0]:
        state.tables.record_key(applied.position, *outcome.key)
        state.tables.set_applied(applied)  # resets `last_insert_rowid()`, as on the leader
    return applied


def _replay(writer: Connection, outcome: Outcome) -> str | None:
    """Returns the first difference from the leader."""
    journal = writer.journal = Journal(outcome.functions)
    try:
        with writer.lent():
            for statement in outcome.statements:
                if len(statement) == SIGNATURE_FIELDS:
                    writer.define(statement)
                    continue
                sql, parameters, values, _, changes, has_failed = journal.running = statement
                journal.text = sql or journal.text
                values.reverse()
                changed, error = writer.replay(journal.text, parameters)
                if cause := writer.local_error or writer.suspect_error:
                    raise cause
                if journal.error or values:
                    difference = "calls functions more or less often"
                elif error is not None and not has_failed:
                    difference = f"fails only here ({error})"
                elif error is None and has_failed:
                    difference = "has failed only on the leader"
                elif changed != changes:
                    difference = f"changes {changed} rows instead of {changes}"
                else:
                    continue
                raise _DiffersError(f"`{journal.text:.200}` {difference}")
    except _DiffersError as error:
        return str(error)
    finally:
        writer.journal = None
    return None


class _DiffersError(Exception):
    """Leaves the lent connection, whose transaction the statement may have ended."""


def _load(state: State, data: bytes, index: int) -> Applied:
    """The parts are a database. It gets the library's tables, and then replaces this one."""
    [outcome], tables = effects.decode(data), state.tables
    with state.file.replacement() as path:
        with open(path, "wb") as file:
            file.writelines(tables.parts())
        with contextlib.closing(sqlite3.connect(path, autocommit=False)) as loaded:
            tables.begin()
            try:
                applied = _record(state, outcome, state.applied, index)
                tables.copy_to(loaded)
            finally:
                tables.roll_back()
            loaded.commit()
    return applied
