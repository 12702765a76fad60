"""The state machine of a replicated object. It runs the class's methods, and Rust does the rest."""

import contextlib
import copy
import logging
from typing import Any, cast

from libraft import _plain
from libraft._libraft import (
    EVALUATES_FROM_LEVEL,
    OBJECT_SNAPSHOT_MAGIC,
    Entry,
    NativeObject,
    NativeObjectSnapshot,
    plain_json,
)
from libraft._objects import calls, commands, errors, hints
from libraft._objects.context import Step, running
from libraft._objects.marks import Mark, marks_of, migrations_of
from libraft._objects.transaction import Layout, Transaction
from libraft._objects.values import Purpose
from libraft._objects.views import DictView
from libraft._values import wrong_type
from libraft.machine import Batch, ConcurrentStateMachine, Evaluation, Refusal, _alarm_of
from libraft.snapshot import SnapshotReader, SnapshotWriter

_LOG = logging.getLogger("libraft")

type _Numbers = tuple[int, int, int]
type _Outcome = tuple[str, bytes]


class _RefusedError(Exception):
    """The call does not run."""


class ObjectStateMachine(ConcurrentStateMachine[NativeObjectSnapshot | bytes]):
    """Experimental: the state machine of a new object, for `start_group`, a catalog or a test.

    Raises ArgumentTypeError if the object cannot be stored. A class with the methods
    `save_snapshot` and `restore_snapshot` of a StateMachine is one record, which they encode.
    """

    evaluates_from = EVALUATES_FROM_LEVEL

    def __init__(self, instance: object) -> None:
        if isinstance(instance, type):
            raise wrong_type(f"replicate an object, such as {instance.__name__}(), not its class")
        self._marks = marks_of(type(instance))
        self._named = {mark.name: mark for mark in self._marks.values()}
        self._migrations = migrations_of(type(instance))
        self.machine_version = max(mark.version for mark in self._marks.values())
        """The newest version that a command names: pass it to `start_group`."""
        if hasattr(instance, "save_snapshot") != hasattr(instance, "restore_snapshot"):
            raise wrong_type("a class has both `save_snapshot` and `restore_snapshot`, or neither")
        try:
            self._layout = layout = Layout(instance)
        except TypeError as error:
            raise wrong_type(str(error)) from None
        versions = (min(self._migrations, default=1) - 1, max(self._migrations, default=0))
        self._records = NativeObject(_alarm_of(self), versions, layout.attributes, layout.defaults)
        # The state of an object with callbacks, while drafts use that object.
        self._saved: bytes | None = None

    def _libraft_records(self) -> NativeObject | None:
        """The records, if the native half may apply effects to them by itself.

        This method also marks an object, whose idempotency keys compare only the method and the
        arguments of a call.
        """
        is_own = getattr(self.apply, "__func__", None) is ObjectStateMachine.apply
        return self._records if is_own else None

    def _object(self) -> Any:
        """The object itself, which is the state until that has begun."""
        if self._saved is not None:
            self._layout.restore(self._saved)
            self._saved = None
        return self._layout.instance

    def apply(self, entries: list[Entry]) -> list[bytes | Refusal]:
        results = [b"" if one.is_effect else self._apply_command(one) for one in entries]
        was_unconverted = self._records.is_unconverted()
        self._records.apply([(one.index, one.data) for one in entries if one.is_effect])
        if was_unconverted and self._records.has_begun() and not self._layout.has_callbacks:
            self._layout.instance = object.__new__(type(self._layout.instance))
        return results

    def _apply_command(self, entry: Entry) -> bytes | Refusal:
        if not self._records.is_unconverted():
            self._records.set_unconverted(self._layout.attributes)
        return commands.execute(self._object(), self._marks, entry.data, entry)

    def query(self, data: bytes) -> bytes:
        lacks = self._records.begin_query(data)
        if isinstance(lacks, bytes):
            return lacks
        if lacks is None:
            return self._records.end_query(self._query_object(data))
        outcome, result = self._call(data, None, lacks)
        if outcome == "refused":  # the leader may have a newer class
            return self._records.pass_query_on(result.decode())
        if outcome == "is command":
            result = calls.dumps({"refused": result.decode(), "is_command": True}).encode()
        return self._records.end_query(result)

    def _query_object(self, data: bytes) -> bytes:
        instance = self._object()
        if not self._records.is_unconverted() and not self._layout.has_callbacks:
            instance = copy.deepcopy(instance)  # the leader has yet to store it
        return cast(bytes, commands.execute(instance, self._marks, data, None))

    def evaluate(self, batch: Batch) -> Evaluation:
        records = self._records
        records.begin_batch(batch.requests, batch.time_ms, batch.index, batch.term)
        while step := records.next_step():
            index, time_ms, what, detail = step
            numbers = (index, time_ms, batch.machine_version)
            if isinstance(what, list):
                records.end_step(*self._prepare(numbers, what, detail))
                continue
            outcome, result = self._call(what, numbers, [])
            if detail and outcome in ("raised", "refused"):
                text = result.decode()
                why = text if outcome == "refused" else calls.loads(text)["error"]["traceback"]
                _LOG.error("the timer %.200s has failed: %s", what.decode(), why)
            records.end_step(outcome, result)
        results, effect = records.end_batch()
        return Evaluation([Refusal(it) if isinstance(it, str) else it for it in results], effect)

    def _prepare(self, numbers: _Numbers, lacks: list[str], version: int) -> _Outcome:
        what = "storing the object"
        try:
            if not self._records.has_begun():
                self._store()
            transaction = Transaction(self._layout, self._records, "migration")
            with contextlib.ExitStack() as stack:
                stack.callback(transaction.end)
                stack.callback(
                    running.reset, running.set(Step(self._records, self._marks, numbers))
                )
                due = [(number, it) for number, it in self._migrations.items() if number > version]
                if lacks or due:
                    instance = transaction.open()
                    transaction.add_initial(lacks)
                    for number, name in due:
                        what = f"migration {number}"
                        getattr(instance, name)()
                    transaction.commit()
        except BaseException as error:
            _LOG.error("%s has failed", what, exc_info=error)
            why = f"{what} has failed: {type(error).__name__}: {errors.message_of(error)}"
            return "refused", why.encode(errors="replace")
        return "returned", b""

    def _store(self) -> None:
        instance = self._object()
        if self._layout.has_callbacks:
            self._saved = self._layout.save()
        Transaction(self._layout, self._records, "command").store(instance)

    def _call(self, data: bytes, numbers: _Numbers | None, lacks: list[str]) -> _Outcome:
        """Runs a request, or a query if there are no `numbers`."""
        try:
            mark, args, kwargs = self._decode(data, is_request=numbers is not None)
        except _RefusedError as refusal:
            return refusal.args[0], refusal.args[1].encode(errors="replace")
        purpose: Purpose = "command" if mark.is_command else "query"
        transaction = Transaction(self._layout, self._records, purpose)
        running.set(Step(self._records, self._marks, numbers if mark.is_command else None))
        try:
            outcome, result = _run(transaction, mark, args, kwargs, lacks)
        finally:
            running.set(None)
            transaction.end()
        return ("refused", why.encode()) if (why := transaction.refusal) else (outcome, result)

    def _decode(self, data: bytes, *, is_request: bool) -> tuple[Mark, Any, Any]:
        try:
            call = calls.parse(data)
            method, args, kwargs = call["method"], call.get("args", []), call.get("kwargs", {})
        except ValueError, TypeError, KeyError, RecursionError:
            method = args = kwargs = None
        if type(method) is not str or type(args) is not list or type(kwargs) is not dict:
            raise _RefusedError("refused", "this is not a call of a replicated object")
        if (mark := self._named.get(method) or self._marks.get(hints.name_key(method))) is None:
            raise _RefusedError("refused", f"there is no method {calls.dumps(method[:100])}")
        if mark.is_command and not is_request:
            raise _RefusedError("is command", f'"{mark.name}" is not a query')
        if not kwargs and len(args) in mark.plain_counts:
            return mark, args, kwargs
        if not (bound := mark.bind(args, kwargs)):
            why = f'the arguments do not fit the parameters of "{mark.name}"'
            raise _RefusedError("refused", why)
        try:
            mark.convert(bound, calls.decode)
        except Exception as error:  # a constructor may raise any
            raise _RefusedError("refused", errors.message_of(error)) from None
        return mark, bound.args, bound.kwargs

    def prepare_snapshot(self) -> NativeObjectSnapshot | bytes:
        """Until the state has begun, a member below feature level 3 may have to read it."""
        records, layout = self._records, self._layout
        if records.is_unconverted() and records.has_parts():
            raise RuntimeError("the object is being converted to records")
        # The older format has no version, so a new object would be migrated after a restore.
        is_older = records.is_unconverted() or not self._migrations
        if is_older and not records.has_begun() and not records.has_parts():
            # A new object may hold what only records can.
            with contextlib.suppress(*() if records.is_unconverted() else [TypeError]):
                instance = self._object()
                if layout.has_callbacks:
                    return layout.save()
                return _plain.save(instance, layout.attributes)
        return records.snapshot()

    def save_snapshot(self, prepared: NativeObjectSnapshot | bytes, writer: SnapshotWriter) -> None:
        if isinstance(prepared, bytes):
            writer.write(prepared)
        else:
            prepared.save(writer._native)

    def restore_snapshot(self, reader: SnapshotReader) -> None:
        layout = self._layout
        start = reader.read(len(OBJECT_SNAPSHOT_MAGIC))
        if start == OBJECT_SNAPSHOT_MAGIC:
            return self._records.restore(reader._native)
        data = start + reader.read()
        names: list[str] = []
        self._saved = None
        if layout.has_callbacks:
            layout.restore(data)
        else:
            values, names = _plain.load(data)
            # An attribute that is new in this version has its initial value, unlike a deleted one.
            added = {name: layout.initial(name) for name in layout.attributes if name not in names}
            layout.instance.__dict__ = added | values
        return self._records.set_unconverted(names)


def _run(
    transaction: Transaction, mark: Mark, args: Any, kwargs: Any, lacks: list[str]
) -> _Outcome:
    try:
        instance = transaction.open()
        if lacks:
            transaction.add_initial(lacks)
        value = getattr(instance, mark.name)(*args, **kwargs)
        value = value.copy() if type(value) is DictView else value
        if plain := plain_json(value):
            result = b'{"value":%b}' % plain
        else:
            hint = mark.hints.get("return", Any)
            value = calls.encode(value, hint, f"the result of {mark.name}", is_result=True)
            result = calls.dumps({"value": value}).encode()
        if not mark.is_command:
            return "queried", result
        transaction.commit()
        return "returned", result
    except BaseException as error:
        if isinstance(error, errors.NotYet) and mark.is_command:
            return "not yet", b""
        result = calls.dumps({"error": errors.describe(error)}).encode()
        return "raised" if mark.is_command else "queried", result
