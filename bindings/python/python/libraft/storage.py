"""Storages: where snapshots and backups are kept.

Pass one to a group as `backup_to`, or to `Node.open` as `snapshot_storage`: a path, the text
`s3://bucket/prefix`, or an object. For another place, derive a class from `Storage`.
"""

import abc
import os
from collections.abc import Iterable
from typing import cast

from libraft._libraft import Handle, call, is_storage_call_cancelled, run


class Storage(abc.ABC):
    """Keeps objects by their names. Each is written once and never changed.

    Names consist of lower-case letters, digits, `-` and `/`, and have at most 200 characters.
    Objects have at most 16 MiB.

    - Methods may be called on several threads at once, and may block. They cannot be coroutines.
    - An exception fails the snapshot that needed the object, whose error has the text of the
      exception. Raise an OSError with `errno.ENOSPC` if there is no space: the library then removes
      expendable objects, and tries again.
    - A storage that fails or blocks only delays snapshots. But a snapshot is the only durable copy
      of an in-memory state, so a storage that members share must not lose or expire objects.
    """

    @abc.abstractmethod
    def put(self, name: str, data: bytes) -> None:
        """Stores an object.

        It must be atomic: even after a crash, the object is either complete or absent. The same
        object may be put again.
        """

    @abc.abstractmethod
    def get(self, name: str) -> bytes | None:
        """Returns an object. Returns None if there is no such object."""

    @abc.abstractmethod
    def remove(self, name: str) -> None:
        """Removes an object. Does nothing if there is no such object."""

    @abc.abstractmethod
    def list(self, prefix: str) -> Iterable[str]:
        """Returns the names of all objects that begin with `prefix`, which ends with a `/`."""

    def sync(self) -> None:
        """Makes all earlier puts and removals durable.

        Override this unless they are already durable when `put` and `remove` return.
        """

    @staticmethod
    def call_cancelled() -> bool:
        """Whether the storage call on this thread was cancelled.

        That happens when the call has timed out, or the node has closed. A method that waits or
        retries should poll this, and raise.
        """
        return is_storage_call_cancelled()


class DirectoryStorage(Storage):
    """Keeps each object as a file in a directory, which is created when it is first used.

    Leaves 32 MiB of the disk free.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        call("Storage.open_directory", os.fspath(path) or ".")  # abspath would hide a scheme
        self._path = os.path.abspath(path)
        self._handles: dict[int, Handle] = {}
        self._handle()

    def _handle(self) -> Handle:
        """A forked child opens the directory again: its parent's storage may be locked forever."""
        if (process := os.getpid()) not in self._handles:
            self._handles.setdefault(process, call("Storage.open_directory", self._path))
        return self._handles[process]

    def put(self, name: str, data: bytes) -> None:
        """Stores an object. Fails with Code.NO_SPACE if the disk is full."""
        run("Storage.put", None, self._handle(), name, data)

    def get(self, name: str) -> bytes | None:
        """Returns an object, or None if there is no such object."""
        return cast(bytes | None, run("Storage.get", None, self._handle(), name))

    def remove(self, name: str) -> None:
        """Removes an object. Does nothing if there is no such object."""
        run("Storage.remove", None, self._handle(), name)

    def list(self, prefix: str) -> Iterable[str]:
        """Returns the names of all objects that begin with `prefix`."""
        return cast(Iterable[str], run("Storage.list", None, self._handle(), prefix))

    def sync(self) -> None:
        """Makes all earlier puts and removals durable."""
        run("Storage.sync", None, self._handle())
