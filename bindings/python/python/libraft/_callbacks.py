"""Adapts the program's state machines and factories to the native half.

A method of an adapter returns the answer, or a `Deferred` if the callback is to be awaited. A
callback is finished when it answers: the checks here only catch common mistakes.
"""

import errno
import inspect
import logging
import threading
import weakref
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

from libraft._libraft import Entry, NativeReader, NativeReply, NativeWriter
from libraft._threads import finalize_dropped
from libraft._values import invalid, wrong_type
from libraft._wakeup import running_loop
from libraft.catalog import GroupFactory
from libraft.machine import (
    Batch,
    ConcurrentStateMachine,
    HostFaultError,
    OnDiskStateMachine,
    StateMachine,
    _alarm_of,
)
from libraft.records import CatalogGroup
from libraft.snapshot import SnapshotReader, SnapshotWriter

if TYPE_CHECKING:
    import asyncio

type _Loop = asyncio.AbstractEventLoop
_Stream = SnapshotReader | SnapshotWriter

_HOST_ERRNOS = (errno.ENOSPC, errno.EDQUOT, errno.EIO, errno.EROFS)

# The last state machine of each group, by the number of its node and its id.
machines: weakref.WeakValueDictionary[tuple[int, int], object] = weakref.WeakValueDictionary()
# The numbers of the nodes whose callbacks an event loop runs.
_nodes: weakref.WeakKeyDictionary[_Loop, set[int]] = weakref.WeakKeyDictionary()
# Event loops hold their tasks only weakly.
_tasks: dict[asyncio.Task[object], Deferred] = {}


def run_here(node: int) -> bool:
    """Whether callbacks of a node run on the event loop of this thread."""
    loop = running_loop() if _nodes else None
    return loop is not None and node in _nodes.get(loop, ())


async def finish(node: int) -> None:
    """Waits for the callbacks of a closed node that are suspended on this event loop."""
    import asyncio

    await asyncio.sleep(0)  # those that are queued become tasks
    of_node = {task for task, deferred in _tasks.copy().items() if deferred.node == node}
    if suspended := of_node & asyncio.all_tasks():
        await asyncio.wait(suspended)


class _Adapter:
    def __init__(self, target: Any, callbacks: list[str], node: int, loop: _Loop | None) -> None:
        self._target = target
        self._node = node
        self._loop = loop
        if any(map(self._is_async, callbacks)):
            self._need_loop()
        # A new start would wait for the callbacks that a closed event loop has left suspended.
        for task in [task for task in list(_tasks) if task.get_loop().is_closed()]:
            if deferred := _tasks.pop(task, None):
                deferred.reply.cancel(has_begun=True)
        # The callbacks that it has dropped before they began are cancelled when they are freed.
        if closed_loops := [it for it in list(_nodes) if it.is_closed()]:
            for closed in closed_loops:
                _nodes.pop(closed, None)
            finalize_dropped()

    def _is_async(self, name: str) -> bool:
        return inspect.iscoroutinefunction(getattr(self._target, name, None))

    def _need_loop(self) -> _Loop:
        if self._loop is None:
            raise invalid(
                f"{type(self._target).__name__} has callbacks that are coroutines, but no event "
                "loop to run them on: call start_group or start_catalog from a coroutine"
            )
        _nodes.setdefault(self._loop, set()).add(self._node)
        return self._loop

    def _answer(
        self,
        returned: object,
        finish: Callable[[Any], object] = lambda value: value,
        stream: _Stream | None = None,
    ) -> object:
        if inspect.isawaitable(returned):
            return Deferred(self._node, self._need_loop(), returned, finish, stream)
        return finish(returned)


class MachineAdapter(_Adapter):
    def __init__(self, machine: object, node: int, loop: _Loop | None) -> None:
        if not isinstance(machine, StateMachine | ConcurrentStateMachine):
            raise wrong_type(
                "the state machine must be an object of a subclass of libraft.StateMachine, "
                f"ConcurrentStateMachine or OnDiskStateMachine, not {_name_of(machine)}"
            )
        self.is_concurrent = isinstance(machine, ConcurrentStateMachine)
        self.is_on_disk = isinstance(machine, OnDiskStateMachine)
        self.has_query = getattr(machine.query, "__func__", None) is not StateMachine.query
        self.has_concurrent_queries = getattr(machine, "concurrent_queries", False)
        callbacks = ["apply", "query", "prepare_snapshot", "save_snapshot", "restore_snapshot"]
        if self.is_on_disk:
            callbacks += ["open", "sync"]
        records_of = getattr(type(machine), "_libraft_records", None)
        self.is_object = records_of is not None
        self.records = records_of and records_of(machine)
        self.alarm = _alarm_of(machine)
        self.evaluates_from = machine.evaluates_from
        if self.evaluates_from is not None:
            if not hasattr(machine, "evaluate"):
                raise invalid(f"{_name_of(machine)} sets `evaluates_from`, but has no `evaluate`")
            callbacks.append("evaluate")
        super().__init__(machine, callbacks, node, loop)
        self.restores_asynchronously = self._is_async("restore_snapshot")
        for name in filter(self._is_async, ["destroy", "release_snapshot"]):
            raise invalid(
                f"`{name}` of {_name_of(machine)} cannot be a coroutine, because it may be called "
                "after the event loop has ended: make it a plain `def`"
            )

    def open(self) -> object:
        return self._answer(self._target.open())

    def apply(self, entries: list[Entry]) -> object:
        results = self._target.apply(entries)
        return results if results is None or type(results) is list else self._answer(results)

    def evaluate(self, *fields: Any) -> object:
        return self._answer(self._target.evaluate(Batch(*fields)))

    def query(self, data: bytes) -> object:
        answer = self._target.query(data)
        return answer if type(answer) is bytes else self._answer(answer)

    def sync(self) -> object:
        return self._answer(self._target.sync(), lambda value: check_done("sync", value))

    def prepare_snapshot(self) -> object:
        return self._answer(self._target.prepare_snapshot())

    def save_snapshot(self, view: object, native: NativeWriter) -> object:
        writer = SnapshotWriter(native)

        def finish(value: object) -> None:
            writer._finish()
            # `return writer.write(state)` is harmless.
            if not (isinstance(value, int) and writer._was_used):
                _check_is_no_state("save_snapshot", value, "pass it to writer.write()")

        arguments = (view, writer) if self.is_concurrent else (writer,)
        return self._answer(self._target.save_snapshot(*arguments), finish, writer)

    def restore_snapshot(self, native: NativeReader) -> object:
        reader = SnapshotReader(native)

        def finish(value: object) -> None:
            reader._finish()
            # `return connection.executescript(state)` is harmless.
            if not hasattr(value, "fetchone"):
                _check_is_no_state("restore_snapshot", value, "store it in the state machine")

        return self._answer(self._target.restore_snapshot(reader), finish, reader)

    def release_snapshot(self, view: object) -> None:
        self._target.release_snapshot(view)

    def destroy(self) -> None:
        machine, self._target = self._target, None
        check_done("destroy", machine.destroy())


class FactoryAdapter(_Adapter):
    def __init__(self, factory: object, node: int, loop: _Loop | None) -> None:
        if not isinstance(factory, GroupFactory):
            raise wrong_type(
                "`factory` must be an object of a subclass of libraft.GroupFactory, "
                f"not {_name_of(factory)}"
            )
        super().__init__(factory, ["start", "delete"], node, loop)

    def start(self, group: CatalogGroup) -> object:
        def finish(started: object) -> tuple[MachineAdapter, object]:
            machine, options = started if isinstance(started, tuple) else (started, None)
            adapter = MachineAdapter(machine, self._node, self._loop)
            machines[self._node, group.group_id] = machine
            return adapter, options

        return self._answer(self._target.start(group), finish)

    def delete(self, group: CatalogGroup) -> object:
        return self._answer(self._target.delete(group), lambda value: check_done("delete", value))


class Deferred:
    """Awaits a callback in an ordinary task, and then answers its request."""

    def __init__(
        self,
        node: int,
        loop: _Loop,
        awaitable: Awaitable[object],
        finish: Callable[[Any], object],
        stream: _Stream | None,
    ) -> None:
        self.node = node
        self._loop = loop
        self._awaitable: Any = awaitable
        self._finish = finish
        self._stream = stream
        # Any other awaitable may stand for work that is running already.
        self._has_begun = not inspect.iscoroutine(awaitable)

    def start(self, reply: NativeReply) -> None:
        self.reply = reply
        try:
            self._loop.call_soon_threadsafe(self._create_task)
        except RuntimeError:  # the event loop is closed
            self._cancel()

    def _create_task(self) -> None:
        task = self._loop.create_task(self._run())
        _tasks[task] = self
        task.add_done_callback(self._on_done)

    async def _run(self) -> object:
        self._has_begun = True
        return self._finish(await self._awaitable)

    def _on_done(self, task: asyncio.Task[object]) -> None:
        del _tasks[task]
        if self._stream is not None and self._stream._unfinished:
            # The answer waits for a read or a write that still runs, and an event loop must not.
            threading.Thread(target=self._send, args=[task], daemon=True).start()
        else:
            self._send(task)

    def _send(self, task: asyncio.Task[object]) -> None:
        if task.cancelled():
            self._cancel()
        elif (error := task.exception()) is not None:
            self.reply.fail(error)
        else:
            self.reply.succeed(task.result())

    def _cancel(self) -> None:
        if not self._has_begun:
            self._awaitable.close()  # or Python warns that it was never awaited
        self.reply.cancel(self._has_begun)

    # An event loop that is closed drops what it has not run.
    __del__ = _cancel


def on_evaluate_failed(error: BaseException) -> bool:
    """Logs the stack trace, and returns whether the host is to blame."""
    logging.getLogger("libraft").warning("evaluate has failed", exc_info=error)
    if isinstance(error, OSError) and error.errno in _HOST_ERRNOS:
        return True
    return isinstance(error, HostFaultError | MemoryError)


def check_done(name: str, value: object) -> None:
    """Raises if a callback has returned its work instead of doing it."""
    if inspect.isawaitable(value):
        advice = "await it"
    elif hasattr(value, "add_done_callback"):
        advice = "wait for its result"
    elif inspect.isgenerator(value) or inspect.isasyncgen(value) or isinstance(value, map):
        advice = "the callback must not yield, or be lazy"
    else:
        return
    raise wrong_type(f"{name} returned {_name_of(value)}, which has not run: {advice}")


def _check_is_no_state(name: str, value: object, advice: str) -> None:
    check_done(name, value)
    if value is not None:
        raise wrong_type(
            f"{name} returned {_name_of(value)}, which would be discarded: if that is the state, "
            f"{advice}. Return None"
        )


def _name_of(value: object) -> str:
    return f"the class {value.__name__} itself" if isinstance(value, type) else type(value).__name__
