"""Snapshots as files: what `save_snapshot` writes to and `restore_snapshot` reads from."""

import io
import os
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

    from libraft._libraft import NativeReader, NativeWriter


class SnapshotWriter(io.RawIOBase):
    """A file object to write a snapshot to. Any thread may use it until the callback has ended.

    For many small writes, wrap it in an `io.BufferedWriter`; for text, in an `io.TextIOWrapper`.
    `pickle.dump` and similar functions accept it as it is.
    """

    def __init__(self, native: "NativeWriter") -> None:
        super().__init__()
        self._native = native

    def writable(self) -> bool:
        """True."""
        return True

    def write(self, data: "ReadableBuffer", /) -> int:
        """Writes all of `data`, and returns its length in bytes."""
        return self._native.write(data)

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
        self._native.write_folder(path)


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
    """

    def __init__(self, native: "NativeReader") -> None:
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

    def readinto(self, buffer: "WriteableBuffer", /) -> int:
        """Fills `buffer`, and returns the number of bytes read, which is smaller at the end."""
        with memoryview(buffer) as view, view.cast("B") as target:
            data = self._native.read(len(target))
            target[: len(data)] = data
            return len(data)

    def read(self, size: int = -1, /) -> bytes:
        """Reads `size` bytes, or the rest of the snapshot if that is less or if `size` is -1."""
        if size is None or size < 0:
            return self.readall()
        return self._native.read(size)

    def read_folder(self, path: "str | os.PathLike[str]") -> None:
        """Creates the folder `path` with what `write_folder` wrote. It is durable on return.

        The folder must be empty, or not exist yet. After an error, delete what is in it. Do not
        read from an `io.BufferedReader` first: it takes more of the snapshot than it returns.

        Raises OSError if a file cannot be written, or if no folder was written at this position.
        """
        self._native.read_folder(path)
