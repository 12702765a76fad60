"""Snapshots as files: what `save_snapshot` writes to and `restore_snapshot` reads from."""

import asyncio
import concurrent.futures
import contextlib
import functools
import gc
import io
import os
import sys
import threading
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

    from libraft._libraft import AwaitedCalls, NativeReader, NativeWriter

_Result = TypeVar("_Result")
# How often an awaitable call checks whether its snapshot was cancelled.
_CHECK_INTERVAL_S = 0.1


class SnapshotWriter(io.RawIOBase):
    """A file object to write a snapshot to. Any thread may use it until the callback has ended.

    For many small writes, wrap it in an `io.BufferedWriter`; for text, in an `io.TextIOWrapper`.
    `pickle.dump` and similar functions accept it as it is. Close every wrapper before the callback
    returns, the outermost first, as `with` does. As with any file, the snapshot may otherwise lack
    what a wrapper still holds.

    `write` and `write_folder` block. In an `async def`, await `awrite` and `awrite_folder` instead.
    """

    def __init__(self, native: "NativeWriter", calls: "AwaitedCalls") -> None:
        super().__init__()
        self._native = native
        self._calls = calls

    def writable(self) -> bool:
        """True."""
        # The wrappers of `io` ask this first. The reference keeps the garbage collector from
        # closing this writer before them.
        self._calls.flush_with(functools.partial(_close_forgotten_wrappers, self))
        return True

    def write(self, data: "ReadableBuffer", /) -> int:
        """Writes all of `data`, and returns its length in bytes."""
        self._calls.admit("write")
        return self._native.write(data)

    def awrite(self, data: "ReadableBuffer", /) -> Coroutine[Any, Any, int]:
        """Like `write`, but the event loop continues while it waits for the disk or the network.

        Await it before the next call, and before the callback returns. Otherwise the save fails,
        as it does if this call fails or its task is cancelled. A call that is made too early raises
        UsageError. If the snapshot is cancelled, the call raises ValueError within 0.1 s.

        `data` may be changed at once. Each call starts a thread, so pass about 1 MiB at a time.
        """
        unchanging = data if isinstance(data, bytes) else memoryview(data).tobytes()
        return _awaitable(self, "awrite", lambda: self._native.write(unchanging))

    @property
    def is_comparison(self) -> bool:
        """Whether the state is not kept, but only compared with those of other members.

        See the option `state_comparison_interval_ms`. A state machine that always has a hash of its
        state may then write that in place of the state.
        """
        return self._native.is_comparison()

    @property
    def cancelled(self) -> bool:
        """Whether the snapshot was cancelled: the group has stopped or the node is closing.

        A `save_snapshot` that runs long before it writes should poll this and return early. Writes
        also fail once it is cancelled.
        """
        return self._native.cancelled()

    def write_folder(self, path: "str | os.PathLike[str]") -> None:
        """Writes all files and folders in the folder `path`, such as the checkpoint of a database.

        Nothing in the folder may change meanwhile. Owners, permissions and times are not written.
        Other data may come before and after the folder, but flush an `io.BufferedWriter` first.

        Raises OSError if a file cannot be read, or is a link or another special file.
        """
        self._calls.admit("write_folder")
        self._native.write_folder(path)

    def awrite_folder(self, path: "str | os.PathLike[str]") -> Coroutine[Any, Any, None]:
        """Like `write_folder`, but awaitable. The rules of `awrite` apply."""
        return _awaitable(self, "awrite_folder", lambda: self._native.write_folder(path))


def _close_forgotten_wrappers(writer: SnapshotWriter) -> None:
    """A wrapper closes its writer when it is destroyed, but a reference cycle delays that."""
    if not writer.closed:
        _close_wrappers(writer)


def _close_wrappers(stream: io.IOBase) -> None:
    """Closes the file objects that write to `stream`, the outermost first."""
    kinds = (io.BufferedWriter, io.TextIOWrapper)
    for wrapper in gc.get_referrers(stream):
        if issubclass(type(wrapper), kinds) and not wrapper.closed:
            _close_wrappers(wrapper)
            wrapper.close()


@dataclass(frozen=True)
class SnapshotInfo:
    """Metadata of a snapshot, available before it is read."""

    index: int
    """The index of the last entry that the snapshot includes. An on-disk state machine may store it
    as the index that `open` returns.
    """
    term: int
    """The term of that entry."""
    bytes: int
    """The length of the state."""


class SnapshotReader(io.RawIOBase):
    """A file object to read a snapshot from. Any thread may use it until the callback has ended.

    `read(n)` returns n bytes unless the snapshot ends first. For many small reads, wrap it in an
    `io.BufferedReader`.

    `read` and `read_folder` block. In an `async def`, await `aread` and `aread_folder` instead.
    """

    def __init__(self, native: "NativeReader", calls: "AwaitedCalls") -> None:
        super().__init__()
        self._native = native
        self._calls = calls

    @property
    def info(self) -> SnapshotInfo:
        """Index, term and length of the snapshot."""
        return SnapshotInfo(*self._native.info())

    @property
    def cancelled(self) -> bool:
        """Whether the restore was cancelled: the group has stopped or the node is closing.

        A `restore_snapshot` that runs long after it has read should poll this and return early.
        Reads also fail once it is cancelled.
        """
        return self._native.cancelled()

    def readable(self) -> bool:
        """True."""
        return True

    def readinto(self, buffer: "WriteableBuffer", /) -> int:
        """Fills `buffer`, and returns the number of bytes read, which is smaller at the end."""
        self._calls.admit("read")
        with memoryview(buffer) as view, view.cast("B") as target:
            data = self._native.read(len(target))
            target[: len(data)] = data
            return len(data)

    def read(self, size: int = -1, /) -> bytes:
        """Reads `size` bytes, or the rest of the snapshot if that is less or if `size` is -1."""
        if size is None or size < 0:
            return self.readall()
        self._calls.admit("read")
        return self._native.read(size)

    def aread(self, size: int = -1, /) -> Coroutine[Any, Any, bytes]:
        """Like `read`, but the event loop continues while it waits for the storage.

        Await it before the next call, and before the callback returns. Otherwise the restore fails,
        as it does if this call fails or its task is cancelled. A call that is made too early raises
        UsageError. If the restore is cancelled, the call raises ValueError within 0.1 s.

        Each call starts a thread, so read about 1 MiB at a time.
        """
        size = sys.maxsize if size < 0 else size
        return _awaitable(self, "aread", lambda: self._native.read(size))

    def read_folder(self, path: "str | os.PathLike[str]") -> None:
        """Creates the folder `path` with what `write_folder` wrote. It is durable on return.

        The folder must be empty, or not exist yet. After an error, delete what is in it. Do not
        read from an `io.BufferedReader` first: it takes more of the snapshot than it returns.

        Raises OSError if a file cannot be written, or if no folder was written at this position.
        """
        self._calls.admit("read_folder")
        self._native.read_folder(path)

    def aread_folder(self, path: "str | os.PathLike[str]") -> Coroutine[Any, Any, None]:
        """Like `read_folder`, but awaitable. The rules of `aread` apply.

        If the restore is cancelled, it raises only when it has stopped writing to the folder. If
        its task is cancelled, it may still write one more piece.
        """
        return _awaitable(self, "aread_folder", lambda: self._native.read_folder(path), _to_its_end)


async def _unless_cancelled(
    stream: SnapshotWriter | SnapshotReader, running: "concurrent.futures.Future[_Result]"
) -> _Result:
    """A blocking call sees its cancellation only once the storage or the network has answered.

    It changes no state, so unlike the future of `wrap_future`, this wait may be abandoned.
    """
    loop, may_continue = asyncio.get_running_loop(), asyncio.Event()

    def notify(_: object) -> None:
        with contextlib.suppress(RuntimeError):  # the event loop has closed
            loop.call_soon_threadsafe(may_continue.set)

    running.add_done_callback(notify)
    # Always suspend, so that a callback that does not await the call fails every time.
    await asyncio.sleep(0)
    while not running.done() and not stream.cancelled:
        timer = loop.call_later(_CHECK_INTERVAL_S, may_continue.set)
        await may_continue.wait()
        may_continue.clear()
        timer.cancel()
    return _result(stream, running)


async def _to_its_end(
    stream: SnapshotReader, running: "concurrent.futures.Future[_Result]"
) -> _Result:
    """For a call that changes files."""
    future = asyncio.wrap_future(running)
    try:
        # Unlike a plain `await`, this always suspends.
        await asyncio.wait([future])
    finally:
        future.cancel()
    return _result(stream, running)


def _result(
    stream: SnapshotWriter | SnapshotReader, running: "concurrent.futures.Future[_Result]"
) -> _Result:
    if stream.cancelled:
        raise ValueError("the snapshot was cancelled: its group has stopped or its node closes")
    return running.result()


def _awaitable(
    stream: SnapshotWriter | SnapshotReader,
    name: str,
    blocking: Callable[[], _Result],
    wait: Callable[..., Coroutine[Any, Any, _Result]] = _unless_cancelled,
) -> Coroutine[Any, Any, _Result]:
    """Not a coroutine itself: the call must count as pending even if it is never awaited."""
    calls = stream._calls

    async def call() -> _Result:
        try:
            result = await wait(stream, _on_thread(blocking))
        except BaseException as error:
            calls.end(repr(error))
            raise
        calls.end(None)
        return result

    calls.begin(name)
    call.__qualname__ = name  # for Python's warning that it was never awaited
    return call()


def _on_thread(blocking: Callable[[], _Result]) -> "concurrent.futures.Future[_Result]":
    """Runs a call on a thread of its own.

    In the event loop's executor, slow receivers could occupy all threads. And the interpreter would
    wait for them at exit, before the nodes are closed.
    """
    future: concurrent.futures.Future[_Result] = concurrent.futures.Future()

    def run() -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(blocking())
            except BaseException as error:
                future.set_exception(error)

    threading.Thread(target=run, name="libraft-snapshot", daemon=True).start()
    return future
