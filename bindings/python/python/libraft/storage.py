"""Storages: where snapshots and backups are kept.

To keep them where you like, in a database or a bucket, derive a class from `Storage`, and pass an
object of it to `Node.open` as `snapshot_storage`. `DirectoryStorage` is the ready-made one.
"""

import abc
import os
from collections.abc import Iterable

from libraft._libraft import NativeStorage


class Storage(abc.ABC):
    """Keeps objects by their names. Each is written once and never changed.

    Names consist of lower-case letters, digits, `-` and `/`, and have at most 200 characters.
    Objects have at most 16 MiB.

    - Methods may be called on several threads at once, and may block. They cannot be coroutines.
    - An exception fails the snapshot that needed the object, whose error has the text of the
      exception. Raise an OSError with `errno.ENOSPC` if there is no space: the library then
      removes what it can spare, and tries again.
    - A storage that fails, blocks or loses objects costs snapshots, but nothing else: the library
      checks every object that it gets.
    """

    @abc.abstractmethod
    def put(self, name: str, data: bytes) -> None:
        """Stores an object.

        It must be there as a whole or not at all, even after a crash. The same object may be put
        again.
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
        """Makes durable what was put and removed.

        Override this if it is not durable when `put` and `remove` return.
        """

    @staticmethod
    def call_cancelled() -> bool:
        """Whether nobody waits any more for the call of a storage that runs on this thread.

        That is so when the call has taken too long, or the node has closed without it. A method
        that waits or tries again should look at this now and then, and raise.
        """
        return NativeStorage.is_call_cancelled()


class DirectoryStorage(Storage):
    """Keeps each object as a file in a directory, which is created if it does not exist.

    Leaves 32 MiB of the disk free.
    """

    def __init__(self, path: "str | os.PathLike[str]") -> None:
        self._native = NativeStorage.open_directory(path)

    def put(self, name: str, data: bytes) -> None:
        """Stores an object. Fails with Code.NO_SPACE if the disk is full."""
        self._native.put(name, data)

    def get(self, name: str) -> bytes | None:
        """Returns an object, or None if there is no such object."""
        return self._native.get(name)

    def remove(self, name: str) -> None:
        """Removes an object. Does nothing if there is no such object."""
        self._native.remove(name)

    def list(self, prefix: str) -> Iterable[str]:
        """Returns the names of all objects that begin with `prefix`."""
        return self._native.list(prefix)

    def sync(self) -> None:
        """Makes durable what was put and removed."""
        self._native.sync()
