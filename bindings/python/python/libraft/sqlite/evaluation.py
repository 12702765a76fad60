"""The leader runs commands in a transaction that it rolls back. Their journals are the effect."""

import logging
import os
import time
from dataclasses import dataclass

from libraft.machine import Batch, Evaluation, Refusal, _alarm_of
from libraft.sqlite import effects, encoding, integrity, loading
from libraft.sqlite.effects import Outcome
from libraft.sqlite.encoding import Proposal
from libraft.sqlite.journal import Journal
from libraft.sqlite.state import State
from libraft.sqlite.tables import Applied, hash_of

# No command begins after this time, so that each has nearly all of `evaluate_timeout_ms`.
_BATCH_S = 0.05

_log = logging.getLogger("libraft.sqlite")


@dataclass
class _LargeEffect:
    """It spans entries, and its requests are answered with the last."""

    batch: Batch
    """The last one that has got a part."""
    results: list[bytes | Refusal]
    data: bytes
    change: bytes


class Evaluator:
    def __init__(self, state: State) -> None:
        self._state = state
        self._large: _LargeEffect | None = None
        self._alarm = _alarm_of(state.program)
        self._alarm.set_converting(False)

    def evaluate(self, batch: Batch) -> Evaluation:
        state, large, self._large = self._state, self._large, None
        state.file.renew_writer_for(effects=True)
        state.tables.begin()
        try:
            change, count = state.tables.last_part()
            if large is not None and change == large.change and _continues(large, batch):
                return self._next_part(large, batch, count)
            first = Proposal.decode(batch.requests[0], is_request=True)
            if first is not None and first.command.startswith(encoding.LOAD):
                return loading.evaluate(state, first)
            if count > 0:
                return Evaluation([], effects.DISCARD)
            if batch.requests[0] == encoding.VACUUM:
                # It takes too long for an evaluation. Its request comes again after `apply`.
                result, state.vacuum_result = state.vacuum_result, None
                return Evaluation([], effects.VACUUM) if result is None else Evaluation([result])
            results, data = self._run_batch(batch)
        finally:
            self._alarm.set_converting(False)
            writer = state.file.writer
            state.tables.roll_back()
            # Both keep state in memory, which the rollback may not have undone.
            writer.is_reusable &= writer.alchemy is None and not writer.has_written_virtual_table
        if len(data) > effects.PART_BYTES:
            return self._next_part(_LargeEffect(batch, results, data, os.urandom(16)), batch, 0)
        return Evaluation(results, effects.COMMANDS + data if data else b"")

    def _next_part(self, large: _LargeEffect, batch: Batch, count: int) -> Evaluation:
        end = (count + 1) * effects.PART_BYTES
        part = large.data[end - effects.PART_BYTES : end]
        if end >= len(large.data):
            return Evaluation(large.results, effects.LAST_PART + part)
        self._large, large.batch = large, batch
        return Evaluation([], effects.PART + large.change + part)

    def _run_batch(self, batch: Batch) -> tuple[list[bytes | Refusal], bytes]:
        """Answers at least one request, and goes on while the connection is as good as new."""
        state, applied, writer = self._state, self._state.applied, self._state.file.writer
        results: list[bytes | Refusal] = []
        outcomes: list[bytes] = []
        size_bytes, deadline = 0, time.monotonic() + _BATCH_S
        for request in batch.requests:
            proposal = Proposal.decode(request)
            if proposal is None:
                if results:
                    break  # a vacuum or a load must be the first of its batch
                results.append(Refusal(encoding.NO_COMMAND))
            elif proposal.schema_hash not in (encoding.NO_SCHEMA, state.program.schema_hash):
                if applied.last_command == 0:
                    raise state.other_schema()
                results.append(encoding.OTHER_SCHEMA)
            elif ran := self._run(batch, proposal, applied, is_first=not results):
                applied, result, outcome = ran
                results.append(result)
                outcomes.append(outcome)
                size_bytes += len(result) + len(outcome)
            else:
                break
            is_full = size_bytes >= effects.PART_BYTES // 2 or time.monotonic() >= deadline
            if is_full or not writer.in_transaction or not writer.is_reusable:
                break
        return results, b"".join(outcomes)

    def _run(
        self, batch: Batch, proposal: Proposal, before: Applied, *, is_first: bool
    ) -> tuple[Applied, bytes, bytes] | None:
        """Returns the new row of `libraft_applied`, the result and the outcome.

        None is for a migration, which must wait for a transaction of its own.
        """
        state, tables, writer = self._state, self._state.tables, self._state.file.writer
        # The keys of this batch get higher indexes if its effect spans entries.
        through = min(proposal.expire_through, state.applied.position)
        schema_hash = state.program.schema_hash
        outcome = Outcome(batch.time_ms, proposal.formation_base, through, schema_hash)
        applied = tables.begin_command(before, outcome, batch.index)
        if (result := tables.earlier_result(proposal, applied)) is not None:
            return applied, result, outcome.encode()
        state.set_context(applied.position, batch.time_ms, batch.machine_version)
        outcome.functions = list(writer.functions)
        journal = writer.journal = Journal()
        try:
            writer.own(f"SAVEPOINT {effects.SAVEPOINT}")
            with writer.lent():
                command = encoding.decode_value(proposal.command)
                outcome.is_migration = bool(state.program.is_migration(command))
                if not outcome.is_migration:
                    result = encoding.encode_value(state.program.execute(writer, command))
            if result is None:
                if not is_first:
                    return None
                self._alarm.set_converting(True)
                state.begin_migration()
                tables.begin_command(before, outcome, batch.index)
                writer.own(f"SAVEPOINT {effects.SAVEPOINT}")
                journal = writer.journal = Journal()
                outcome.functions = list(writer.functions)
                with writer.lent():
                    result = encoding.encode_value(state.program.execute(writer, command))
                integrity.check_foreign_keys(writer)
            self._check(journal)
            writer.own(f"RELEASE {effects.SAVEPOINT}")
            outcome.statements = journal.statements
        except Exception as error:
            result = self._fail(error)
        finally:
            writer.journal = None
            if writer.alchemy is not None:
                writer.alchemy.forget()
        if proposal.key:
            outcome.key = (proposal.key, hash_of(proposal.command), result)
            if writer.in_transaction:
                tables.record_key(applied.position, *outcome.key)
        return applied, result, outcome.encode()

    def _check(self, journal: Journal) -> None:
        """Raises whatever would otherwise fail the replay, and so stop all members."""
        writer = self._state.file.writer
        if error := writer.local_error or writer.suspect_error or journal.error:
            raise error
        self._state.tables.check_command()
        if writer.has_work_at_commit or not writer.is_reusable:
            integrity.check_deferred(writer)

    def _fail(self, error: Exception) -> bytes:
        """Undoes the command and returns its result, unless this member is at fault."""
        writer = self._state.file.writer
        writer.record(error)
        if writer.local_error is not None:
            raise writer.local_error
        _log.debug("command %d failed", self._state.program.context.index, exc_info=error)
        writer.note_rollback()
        if writer.suspect_error is not None:
            self._state.tables.roll_back()
            if not integrity.is_misuse(writer):
                raise writer.suspect_error
        elif writer.in_transaction:
            writer.own(f"ROLLBACK TO {effects.SAVEPOINT}")
            writer.own(f"RELEASE {effects.SAVEPOINT}")
        return encoding.encode_exception(error)


def _continues(large: _LargeEffect, batch: Batch) -> bool:
    count = len(large.results)
    is_same = large.batch.requests[:count] == batch.requests[:count]
    return is_same and large.batch.term == batch.term
