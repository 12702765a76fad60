"""Snapshots as files: what `save_snapshot` writes to and `restore_snapshot` reads from."""

import gc
import io
import os
import sys
import threading
from collections.abc import Buffer, Callable, Coroutine
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from libraft._libraft import NativeReader, NativeWriter
from libraft._values import invalid

if TYPE_CHECKING:
    import concurrent.futures


class _Stream(io.RawIOBase):
    """A call that is forgotten or interrupted leaves a gap, so its callback must not succeed."""

    _was_used = False
    # The awaitable call that has not been awaited to a successful end.
    _unfinished: str | None = None
    _problem: str | None = None

    def _admit(self, name: str) -> None:
        self._was_used = True
        if self._unfinished or self._problem:
            self._fail(f"{name}() was called")

    def _finish(self) -> None:
        """Called when the callback has returned."""
        if self._unfinished or self._problem:
            self._fail("the callback returned")

    def _fail(self, event: str) -> None:
        self._problem = self._problem or (
            f"{event} before {self._unfinished}() had finished, so a part of the snapshot may be "
            "missing: await each call, and let the callback fail if one does"
        )
        raise invalid(self._problem)

    def _awaitable[Result](
        self, name: str, blocking: Callable[[], Result]
    ) -> Coroutine[Any, Any, Result]:
        """Not a coroutine itself: the call must count even if it is never awaited."""

        async def call() -> Result:
            import asyncio

            result = await asyncio.wrap_future(_on_thread(blocking))
            self._unfinished = None
            return result

        self._admit(name)
        self._unfinished = name
        call.__qualname__ = name  # for Python's warning that it was never awaited
        return call()


class SnapshotWriter(_Stream):
    """A file object to write a snapshot to. Any thread may use it until the callback has ended.

    For many small writes, wrap it in an `io.BufferedWriter`; for text, in an `io.TextIOWrapper`.
    `pickle.dump` and similar functions accept it as it is. Close every wrapper before the callback
    returns, the outermost first, as `with` does. As with any file, the snapshot may otherwise lack
    what a wrapper still holds.

    `write` and `write_folder` block. In an `async def`, await `awrite` and `awrite_folder` instead.
    """

    def __init__(self, native: NativeWriter) -> None:
        super().__init__()
        self._is_wrapped = False
        self._native = native

    def writable(self) -> bool:
        """True."""
        self._is_wrapped = True  # the wrappers of `io` ask this first
        return True

    def write(self, data: Buffer, /) -> int:
        """Writes all of `data`, and returns its length in bytes."""
        self._admit("write")
        return self._native.write(data)

    def awrite(self, data: Buffer, /) -> Coroutine[Any, Any, int]:
        """Like `write`, but the event loop continues while it waits for the disk or the network.

        Await it before the next call, and before the callback returns. Otherwise the save fails,
        as it does if this call fails or its task is cancelled. A call that is made too early raises
        UsageError. If the snapshot is cancelled, the call raises ValueError.

        `data` may be changed at once. Each call starts a thread, so pass about 1 MiB at a time.
        """
        unchanging = data if isinstance(data, bytes) else memoryview(data).tobytes()
        return self._awaitable("awrite", lambda: self._native.write(unchanging))

    @property
    def is_comparison(self) -> bool:
        """Whether the state is not kept, but only compared with those of other members.

        See the option `state_comparison_interval_ms`. A state machine that always has a hash of its
        state may then write that in place of the state.
        """
        return self._native.is_comparison()

    def _announce_files(self, lengths: list[int]) -> None:
        self._native.announce_files(lengths)

    @property
    def cancelled(self) -> bool:
        """Whether the snapshot was cancelled: by a restore, or because the group or the node stops.

        A `save_snapshot` that runs long before it writes should poll this and return early. Writes
        also fail once it is cancelled.
        """
        return self._native.cancelled()

    def write_folder(self, path: str | os.PathLike[str]) -> None:
        """Writes all files and folders in the folder `path`, such as the checkpoint of a database.

        Nothing in the folder may change meanwhile. Owners, permissions and times are not written.
        Other data may come before and after the folder, but flush an `io.BufferedWriter` first.

        Raises OSError if a file cannot be read, or is a link or another special file.
        """
        self._admit("write_folder")
        self._native.write_folder(path)

    def awrite_folder(self, path: str | os.PathLike[str]) -> Coroutine[Any, Any, None]:
        """Like `write_folder`, but awaitable. The rules of `awrite` apply."""
        return self._awaitable("awrite_folder", lambda: self._native.write_folder(path))

    def _finish(self) -> None:
        # A wrapper closes its writer when it is destroyed, but a reference cycle delays that.
        if self._is_wrapped and not self.closed:
            _close_wrappers(self)
        super()._finish()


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


class SnapshotReader(_Stream):
    """A file object to read a snapshot from. Any thread may use it until the callback has ended.

    `read(n)` returns n bytes unless the snapshot ends first. For many small reads, wrap it in an
    `io.BufferedReader`.

    `read` and `read_folder` block. In an `async def`, await `aread` and `aread_folder` instead.
    """

    def __init__(self, native: NativeReader) -> None:
        super().__init__()
        self._native = native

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

    def readinto(self, buffer: Buffer, /) -> int:
        """Fills `buffer`, and returns the number of bytes read, which is smaller at the end."""
        self._admit("read")
        with memoryview(buffer) as view, view.cast("B") as target:
            data = self._native.read(len(target))
            target[: len(data)] = data
            return len(data)

    def read(self, size: int = -1, /) -> bytes:
        """Reads `size` bytes, or the rest of the snapshot if that is less or if `size` is -1."""
        if size is None or size < 0:
            return self.readall()
        self._admit("read")
        return self._native.read(size)

    def aread(self, size: int = -1, /) -> Coroutine[Any, Any, bytes]:
        """Like `read`, but the event loop continues while it waits for the storage.

        Await it before the next call, and before the callback returns. Otherwise the restore fails,
        as it does if this call fails or its task is cancelled. A call that is made too early raises
        UsageError. If the restore is cancelled, the call raises ValueError.

        Each call starts a thread, so read about 1 MiB at a time.
        """
        size = sys.maxsize if size < 0 else size
        return self._awaitable("aread", lambda: self._native.read(size))

    def read_folder(self, path: str | os.PathLike[str]) -> None:
        """Creates the folder `path` with what `write_folder` wrote. It is durable on return.

        The folder must be empty, or not exist yet. After an error, delete what is in it. Do not
        read from an `io.BufferedReader` first: it takes more of the snapshot than it returns.

        The files of an on-disk state are hard-linked where possible, and copied otherwise. Either
        way they are the program's.

        Raises OSError if a file cannot be written, or if no folder was written at this position.
        """
        self._admit("read_folder")
        self._native.read_folder(path)

    def aread_folder(self, path: str | os.PathLike[str]) -> Coroutine[Any, Any, None]:
        """Like `read_folder`, but awaitable. The rules of `aread` apply."""
        return self._awaitable("aread_folder", lambda: self._native.read_folder(path))


def _on_thread[Result](blocking: Callable[[], Result]) -> concurrent.futures.Future[Result]:
    """Runs a call on a thread of its own.

    In the event loop's executor, slow receivers could occupy all threads. And the interpreter would
    wait for them at exit, before the nodes are closed.
    """
    import concurrent.futures

    future: concurrent.futures.Future[Result] = concurrent.futures.Future()

    def run() -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(blocking())
            except BaseException as error:
                future.set_exception(error)

    threading.Thread(target=run, name="libraft-snapshot", daemon=True).start()
    return future
