"""Below feature level 3, every member executes every command.

The results must stay those of 1.0.0-rc.2, which may run beside this member or have written its log.
"""

import itertools
import logging

from libraft._libraft import Entry
from libraft.machine import Refusal
from libraft.sqlite import alchemy, encoding, integrity, replay
from libraft.sqlite.encoding import Proposal
from libraft.sqlite.state import State
from libraft.sqlite.tables import Applied

# How many commands may share a transaction. Each statement may wait for the interpreter's lock.
SHARED_MAX = 32

_log = logging.getLogger("libraft.sqlite")


class _NotFirstError(Exception):
    """A command needs a rollback, which would undo the earlier commands of its transaction."""


def apply(state: State, entries: list[Entry]) -> list[bytes | Refusal]:
    """Applies one or more entries from the front of the list."""
    state.file.renew_writer_for(effects=False)
    shared = itertools.takewhile(
        lambda it: it.data != encoding.VACUUM and not it.is_effect, entries
    )
    if commands := list(shared):
        return _apply_together(state, commands)
    return [replay.vacuum(state, entries[0].index)]


def _apply_together(state: State, entries: list[Entry]) -> list[bytes | Refusal]:
    """The members' batches differ, so no outcome may depend on where a transaction ends."""
    file, applied = state.file, state.applied
    file.renew_writer()
    results: list[bytes | Refusal] = []
    try:
        with state.tables.transaction():
            for entry in entries:
                applied, result = _apply_entry(state, entry, applied, is_first=not results)
                results.append(result)
                has_raised = isinstance(result, bytes) and result.startswith(encoding.RAISED)
                if not file.writer.in_transaction or has_raised:
                    break
    except _NotFirstError:
        pass
    else:
        state.applied = applied
        return results
    # Outside of the handler, whose exception would be the context of those of `execute`.
    return _apply_together(state, entries[: len(results)])


def _apply_entry(
    state: State, entry: Entry, before: Applied, *, is_first: bool
) -> tuple[Applied, bytes | Refusal]:
    """Returns the new row of `libraft_applied`, and the result."""
    tables = state.tables
    proposal = Proposal.decode(entry.data)
    if proposal is None:
        return tables.pass_over(before, entry.index), Refusal(encoding.NO_COMMAND)
    if proposal.schema_hash not in (encoding.NO_SCHEMA, state.program.schema_hash):
        if before.last_command == 0:
            raise state.other_schema()
        return tables.pass_over(before, entry.index), encoding.OTHER_SCHEMA
    applied = tables.begin_command(before, proposal, entry.index)
    result = tables.earlier_result(proposal, applied)
    if result is None:
        state.set_context(applied.position, proposal.time_ms, entry.machine_version)
        result = _execute(state, entry, proposal, is_first=is_first)
        if result.startswith(encoding.RAISED):
            tables.begin()
            tables.begin_command(before, proposal, entry.index)
            tables.record_result(proposal, applied.position, result)
    return applied, result


def _execute(state: State, entry: Entry, proposal: Proposal, *, is_first: bool) -> bytes:
    """Commits unless that can wait. Rolls back if the result is an exception."""
    program, writer, tables = state.program, state.file.writer, state.tables
    index = program.context.index
    try:
        with writer.lent():
            command = encoding.decode_value(proposal.command)
            is_migration = program.is_migration(command)
            if not is_migration:
                result = encoding.encode_value(program.execute(writer, command))
        if is_migration:
            if not is_first:
                raise _NotFirstError
            state.begin_migration()
            tables.begin_command(state.applied, proposal, entry.index)
            with writer.lent():
                result = encoding.encode_value(program.execute(writer, command))
            integrity.check_foreign_keys(writer)
        if writer.suspect_error is not None:
            raise writer.suspect_error  # only a rollback lets us find its cause
        if writer.local_error is None:
            tables.check_command()
            tables.record_result(proposal, index, result)
            if not writer.can_defer_commit:
                writer.own("COMMIT")
            return result
    except Exception as error:
        writer.record(error)
        if writer.local_error is None:
            if not is_first:
                raise _NotFirstError from None
            _log.debug("the command of entry %d failed", entry.index, exc_info=True)
            tables.roll_back()
            writer.note_rollback()
            if writer.suspect_error is None or integrity.is_misuse(writer):
                result = encoding.encode_exception(error)
                return alchemy.without_addresses(result) if writer.alchemy else result
            writer.local_error = writer.suspect_error
    # The other members have probably executed the command. This one does so after a restart.
    raise writer.local_error
