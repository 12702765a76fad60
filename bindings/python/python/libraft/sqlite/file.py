"""The database file and its write-ahead log (WAL): connections, checkpoints, views and restores."""

import concurrent.futures
import contextlib
import errno
import logging
import os
import shutil
import signal
import sqlite3
import struct
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import ClassVar, NamedTuple

from libraft._threads import finalize_dropped
from libraft.exceptions import ClosedError
from libraft.records import Code
from libraft.snapshot import SnapshotReader, SnapshotWriter
from libraft.sqlite import integrity, queries, stream, vacuum
from libraft.sqlite.connection import BUSY_TIMEOUT_MS, Connection
from libraft.sqlite.functions import Functions
from libraft.sqlite.gate import Gate, Read

# Above this size, new reads wait for the open ones, so that the WAL can be truncated.
WAL_BYTES_MAX = 64 << 20
PAGE_BYTES = 4096

# Above this size, the WAL is checkpointed. SQLite truncates it to this size when it restarts it.
_CHECKPOINT_BYTES = 4 << 20
_CHECKPOINT_WAIT_MS = 100
_IDLE_READERS_MAX = 8
# SQLite gives the WAL and its index the mode of the database.
_FILE_MODE = 0o600
_WAL_HEADER_BYTES = 32
_FRAME_HEADER_BYTES = 24
# The shortest file that SQLite refuses. It takes a shorter one for empty, and deletes the WAL.
_INVALID_FILE_BYTES = 2
# The offset and the length of the bytes on which SQLite takes its shared lock.
_SHARED_LOCK_RANGE = (0x40000002, 510)
# The pragmas of the writer that durability and snapshots rely on, with their allowed values. The
# first value is set.
_PRAGMAS: dict[str, tuple[int | str, ...]] = {
    "page_size": (PAGE_BYTES,),
    "locking_mode": ("normal",),
    "journal_mode": ("wal",),
    "journal_size_limit": (_CHECKPOINT_BYTES,),
    "synchronous": (1, 2, 3),
    "wal_autocheckpoint": (0,),
    "query_only": (0,),
    "writable_schema": (0,),
}

_log = logging.getLogger("libraft.sqlite")


class View(NamedTuple):
    """The database at one index, while it changes: the file, and the beginning of the WAL.

    While the transaction of `connection` is open, SQLite only appends to that part of the WAL, and
    changes only those pages of the file that it contains.
    """

    connection: Connection
    database_bytes: int
    """After a vacuum the file may be longer, and SQLite may cut it to this size at any time."""
    wal_bytes: int
    """0 if the file alone has everything."""
    read: Read


class DatabaseFile:
    """An open database. Readers may be used on any thread, and the rest while `writing`."""

    def __init__(
        self, path: Path, configure: Callable[[sqlite3.Connection], None], functions: Functions
    ) -> None:
        self._path = path
        self._wal = Path(f"{path}-wal")
        # The file of a vacuum, or the folder of a restore.
        self._received = Path(f"{path}-libraft-received")
        self._configure = configure
        self._functions = functions
        self._gate = Gate()
        self._truncate_at_bytes = WAL_BYTES_MAX
        # After a vacuum or a restore, the next truncation of the WAL also cuts the file.
        self._may_shrink = False
        self._writer_lock = threading.Lock()
        # The error of a checkpoint that a reader has run.
        self._failure: Exception | None = None
        self._lock = threading.Lock()
        # Held while a reader opens the files. After `close`, another database may have their names.
        self._opening_lock = threading.Lock()
        self._idle_readers: list[Connection] = []
        self._is_closed = False
        self.time_limit = queries.TimeLimit()
        path.parent.mkdir(parents=True, exist_ok=True)
        _sync_folder(path.parent.parent)
        self._remove_received()
        self._descriptor = _Descriptor.of(path)
        try:
            self.writer = self._connect(is_writer=True)
        except BaseException:
            self._descriptor.release()
            raise
        self._descriptor.keep_wal(True)

    def close(self) -> None:
        """Readers that are in use are closed when they are returned."""
        with self._writer_lock, self._opening_lock, self._lock:
            self._is_closed = True
            readers, self._idle_readers = self._idle_readers, []
        self._gate.open()
        self._descriptor.keep_wal(False)
        self._disconnect_all(readers)
        self._descriptor.release()

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        """Keeps readers from using the writer for a checkpoint. Raises if one of theirs failed."""
        with self._writer_lock:
            if self._failure is not None:
                raise self._failure
            yield

    def sync(self) -> None:
        """Commits are not synced, since libraft has a log. SQLite syncs what leaves the WAL."""
        # Windows syncs only a file that is open for writing.
        _sync(self._wal, os.O_RDWR)
        _sync_folder(self._path.parent)

    def renew_writer_for(self, *, effects: bool) -> None:
        """Effects and the commands that every member runs have different functions."""
        if self._functions.are_for_effects != effects:
            self._functions.are_for_effects, self.writer.is_reusable = effects, False
            self.sync()  # or a later program would run the last commands again after a power cut
        self.renew_writer()

    def renew_writer(self) -> None:
        """Replaces a writer that may remember what a restarted member would not.

        The new one is opened first, because the last connection to close deletes the WAL.
        """
        if not self.writer.is_reusable:
            old, self.writer = self.writer, self._connect(is_writer=True)
            self._disconnect(old)

    def checkpoint(self) -> None:
        """Replaces SQLite's automatic checkpoint, which ignores errors.

        The kernel reports a failed sync once, so `sync` would later succeed without the data.
        """
        wal_bytes = self._wal.stat().st_size
        if wal_bytes > _CHECKPOINT_BYTES:
            self.writer.own("PRAGMA wal_checkpoint(PASSIVE)")
        self._limit_wal(wal_bytes)

    def _limit_wal(self, wal_bytes: int) -> None:
        """Passive checkpoints never restart the WAL while reads keep overlapping."""
        if wal_bytes <= WAL_BYTES_MAX and not self._may_shrink:
            self._truncate_at_bytes = WAL_BYTES_MAX
        elif wal_bytes > self._truncate_at_bytes or self._may_shrink:
            if not self._gate.close():
                return
            # Only other processes can be reading now.
            self.writer.own(f"PRAGMA busy_timeout = {_CHECKPOINT_WAIT_MS}")
            try:
                self.writer.own("PRAGMA wal_checkpoint(TRUNCATE)")
            finally:
                self.writer.own(f"PRAGMA busy_timeout = {BUSY_TIMEOUT_MS}")
            # If they defeat the checkpoint, they must not delay every transaction.
            self._truncate_at_bytes = self._wal.stat().st_size + WAL_BYTES_MAX
            self._may_shrink = False
        self._gate.open()

    def vacuum(self) -> Exception | None:
        """Replaces the database with a compact copy in one transaction.

        Returns an error that has left the database intact. That must not stop the member, since
        all members may lack the space for the copy.
        """
        self.writer.is_reusable = is_written = False
        try:
            with self.replacement() as copy:
                vacuum.write_copy(self.writer, copy)
                is_written = True
        except (sqlite3.Error, OSError) as error:
            if is_written and getattr(error, "sqlite_errorcode", 0) != sqlite3.SQLITE_FULL:
                raise
            return error
        return None

    @contextlib.contextmanager
    def replacement(self) -> Iterator[Path]:
        """Yields an empty file. Its database then replaces this one, in one transaction."""
        try:
            self._received.touch(_FILE_MODE)
            yield self._received
            self._copy_from(self._received)
        finally:
            self._remove_received()

    def admit(self, deadline: float) -> Read | None:
        """Like `Gate.enter`. Pass the result to `reading`."""
        read = self._gate.enter(deadline)
        if read is None:
            self._limit_idle_wal()
        return read

    def _limit_idle_wal(self) -> None:
        """There may be no further command, after which `apply` would truncate the WAL."""
        if self._writer_lock.acquire(blocking=False):
            try:
                if not self._is_closed and self._failure is None:
                    self._limit_wal(self._wal.stat().st_size)
            except Exception as error:
                self._failure = error
                self._gate.open()
            finally:
                self._writer_lock.release()

    @contextlib.contextmanager
    def reading(self, read: Read, *, is_query: bool = False) -> Iterator[Connection]:
        reader = self._take_reader(read, is_query=is_query)
        try:
            with reader.lent():
                yield reader
        finally:
            self.return_reader(reader, read)

    def _take_reader(self, read: Read, *, is_query: bool = False) -> Connection:
        """Returns a connection whose transaction sees the present state, and no later one."""
        with self._lock:
            alike = (it for it in reversed(self._idle_readers) if it.is_for_queries == is_query)
            if reader := next(alike, None):
                self._idle_readers.remove(reader)
        try:
            if reader is None:
                reader = self._connect(is_writer=False)
                if is_query:
                    queries.restrict(reader)
            reader.own("BEGIN")
            reader.own("SELECT entry FROM libraft_applied")
            return reader
        except BaseException:
            if reader is not None:
                self._disconnect(reader)
            self._gate.leave(read)
            raise

    def return_reader(self, reader: Connection, read: Read) -> None:
        try:
            self._put_back(reader)
        finally:
            self._gate.leave(read)
        if self._may_shrink:
            self._limit_idle_wal()

    def _put_back(self, reader: Connection) -> None:
        if reader.is_reusable:
            with contextlib.suppress(sqlite3.Error):  # SQLite may have ended the transaction
                reader.own("ROLLBACK")
        with self._lock:
            is_usable = not self._is_closed and reader.is_reusable and not reader.in_transaction
            if is_usable:
                self._idle_readers.append(reader)
                if len(self._idle_readers) <= _IDLE_READERS_MAX:
                    return
                reader = self._idle_readers.pop(0)
        self._disconnect(reader)

    def open_view(self) -> View:
        # The transaction comes first, so that the WAL cannot restart after it was measured.
        read = self._gate.enter_long()
        reader = self._take_reader(read)
        try:
            [(pages,)] = reader.own("PRAGMA page_count")
            [(_, frames, moved)] = self.writer.own("PRAGMA wal_checkpoint(PASSIVE)")
            if frames < 0:
                raise RuntimeError(f"another process runs a checkpoint of {self._path}")
        except BaseException:
            self.return_reader(reader, read)
            raise
        # Older readers can keep SQLite from moving the whole WAL into the file.
        wal_bytes = _WAL_HEADER_BYTES + frames * (_FRAME_HEADER_BYTES + PAGE_BYTES)
        return View(reader, pages * PAGE_BYTES, wal_bytes if moved < frames else 0, read)

    def save(self, view: View, writer: SnapshotWriter) -> None:
        """Streams the files as they are, so that a snapshot needs no space on this disk."""
        file_bytes = min(os.fstat(self._descriptor.number).st_size, view.database_bytes)
        with open(self._wal, "rb", buffering=0) as wal:
            file = stream.Source(self._descriptor.read, file_bytes)
            stream.write(writer, file, stream.Source(lambda n, _: wal.read(n), view.wal_bytes))

    @contextlib.contextmanager
    def receive(self, reader: SnapshotReader) -> Iterator[sqlite3.Connection]:
        """Yields the database of a snapshot, which then replaces this one atomically.

        Its file is renamed if nothing else has the old file open. Otherwise it is copied in one
        transaction, so that the other connections see the old state and then the new one.
        """
        try:
            received = stream.read(reader, self._received)
            with contextlib.closing(sqlite3.connect(received, isolation_level=None)) as new:
                new.execute("PRAGMA synchronous = OFF")  # `_rename` syncs it
                yield new
                new.execute("PRAGMA wal_checkpoint(TRUNCATE)")  # `close` would ignore an error
            if not self._switch_to(received):
                _log.info("%s may be open elsewhere, so its snapshot is copied", self._path)
                self._copy_from(received)
        finally:
            self._remove_received()
        self.renew_writer()  # the old one's date functions may not suit the new schema
        self.sync()
        self.checkpoint()

    def _copy_from(self, path: Path) -> None:
        self.writer.is_reusable = False
        self._may_shrink = True
        with contextlib.closing(sqlite3.connect(path)) as source:
            source.backup(self.writer)

    def _switch_to(self, received: Path) -> bool:
        """Closes all connections for `_rename`. Only Linux tells whether there are others."""
        if sys.platform != "linux":
            return False
        self._gate.drain()
        try:
            with self._opening_lock:
                with self._lock:
                    readers, self._idle_readers = self._idle_readers, []
                self._disconnect_all(readers)
                return self._rename(received)
        finally:
            self._gate.open()
            self.renew_writer()
            self._descriptor.keep_wal(True)

    def _rename(self, received: Path) -> bool:
        """False if the old file has stayed."""
        try:
            with self._descriptor.leased():
                self._descriptor.keep_wal(False)
        except OSError:
            return False
        # The last connection moves the WAL into the file, and deletes it. It must not return after
        # a power cut, because SQLite would apply it to the new file.
        with contextlib.closing(sqlite3.connect(self._path)) as last:
            last.execute("PRAGMA schema_version")
        if self._wal.exists():
            return False
        _sync_folder(self._path.parent)
        old, status = self._descriptor, self._path.stat()
        with contextlib.ExitStack() as stack:
            try:
                # Those who could read the old file can read the new one.
                os.chown(received, status.st_uid, status.st_gid)
                os.chmod(received, status.st_mode)
            except OSError:
                return False
            _sync(received, os.O_RDWR)
            new = _Descriptor.of(received)
            stack.callback(lambda: (old if self._descriptor is new else new).release())
            try:
                stack.enter_context(old.leased())
                os.replace(received, self._path)
            except OSError:
                return False
            self._descriptor = new
            _sync_folder(self._path.parent)
            # A process that waits for the lease has found the old file. It must get an error.
            os.ftruncate(old.number, _INVALID_FILE_BYTES)
        return True

    def _remove_received(self) -> None:
        if self._received.is_dir():
            shutil.rmtree(self._received)
        for suffix in ("-journal", "-shm", "-wal", ""):
            Path(f"{self._received}{suffix}").unlink(missing_ok=True)

    def _open_reader(self) -> Connection:
        with self._opening_lock:
            if self._is_closed:
                raise ClosedError(f"{self._path} is closed: its group stopped", code=Code.STOPPED)
            reader = Connection(self._path, "ro")
            self._descriptor.retain()
            try:
                reader.own("PRAGMA schema_version")  # opens the WAL and its index
            except BaseException:
                self._disconnect(reader)
                raise
            return reader

    def _open_reader_off_main_thread(self) -> Connection:
        """There a signal handler could interrupt the opening, and wait for it in `close`."""
        if threading.current_thread() is not threading.main_thread():
            return self._open_reader()
        opened: concurrent.futures.Future[Connection] = concurrent.futures.Future()

        def run() -> None:
            try:
                opened.set_result(self._open_reader())
            except BaseException as error:
                opened.set_exception(error)

        def discard(_: object) -> None:
            if opened.exception() is None:
                self._disconnect(opened.result())

        try:
            try:
                # Not an executor, whose global lock a handler that reads would wait for.
                threading.Thread(target=run, name="libraft-sqlite", daemon=True).start()
            except RuntimeError as error:
                # Unless the interpreter exits, or has no thread left, a handler has raised it.
                if "new thread" not in str(error):
                    raise
                return self._open_reader()
            return opened.result()
        except BaseException:
            opened.add_done_callback(discard)
            raise

    def _connect(self, *, is_writer: bool) -> Connection:
        if is_writer:
            connection = Connection(self._path, "rw")
            self._descriptor.retain()
        else:
            connection = self._open_reader_off_main_thread()
        try:
            # A temporary folder that is missing or full would stop all members at one command.
            connection.own("PRAGMA temp_store = MEMORY")
            if is_writer:
                self._set_up_writer(connection)
            with connection.configuring():
                self._configure(connection)
                if is_writer:
                    self._functions.install(connection)
            if connection.in_transaction:
                raise RuntimeError("`configure` must not leave a transaction open")
            # Any other level would begin transactions for the library's own statements.
            connection.isolation_level = None
            if is_writer:
                _check_pragmas(connection)
            # After `configure`, whose `PRAGMA temp_store` would drop the temporary tables.
            if is_writer and self._functions.are_for_effects:
                integrity.prepare_deferred_check(connection)
        except BaseException:
            self._disconnect(connection)
            raise
        return connection

    def _set_up_writer(self, writer: Connection) -> None:
        for name, values in _PRAGMAS.items():
            writer.own(f"PRAGMA {name} = {values[0]}")
        if writer.own("PRAGMA journal_mode") != [("wal",)]:
            raise RuntimeError(f"SQLite cannot use a WAL for {self._path}: use a local disk")
        writer.own("PRAGMA foreign_keys = ON")
        writer.own("PRAGMA fullfsync = ON")  # only macOS has it: see `_sync`
        rows = writer.own("SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage = 0")
        writer.virtual_tables = {name.lower() for (name,) in rows}
        may_defer = writer.own("SELECT 1 FROM sqlite_master WHERE instr(lower(sql), 'deferred')")
        writer.has_work_at_commit = bool(rows or may_defer)

    def _disconnect_all(self, readers: list[Connection]) -> None:
        """The writer is last, because it then checkpoints the WAL and deletes it."""
        for connections in (readers, [self.writer]):
            for connection in connections:
                self._disconnect(connection)
            finalize_dropped()  # SQLite closes a connection only with its last statement

    def _disconnect(self, connection: Connection) -> None:
        if not connection.is_disposed:
            connection.dispose()
            self._descriptor.release()


class _Descriptor:
    """A descriptor of a database file, shared in the process.

    Closing any descriptor of a file releases all of the process's POSIX locks on it, and so those
    of SQLite. Therefore each connection holds a reference, and the last one closes the descriptor.
    """

    _lock = threading.Lock()
    _by_inode: ClassVar[dict[tuple[int, int], _Descriptor]] = {}

    def __init__(self, path: Path) -> None:
        flags = os.O_RDWR | os.O_CREAT | getattr(os, "O_BINARY", 0)
        self.number = os.open(path, flags, _FILE_MODE)
        self._position_lock = threading.Lock()
        self._inode = _inode(os.fstat(self.number))
        self._references = 0
        self._by_inode[self._inode] = self

    @classmethod
    def of(cls, path: Path) -> _Descriptor:
        with cls._lock:
            known = cls._by_inode.get(_inode(path.stat())) if path.exists() else None
            descriptor = known or cls(path)
            descriptor._references += 1
            return descriptor

    def read(self, size_bytes: int, offset: int) -> bytes:
        """Like `os.pread`, which Windows lacks."""
        with self._position_lock:
            os.lseek(self.number, offset, os.SEEK_SET)
            return os.read(self.number, size_bytes)

    def keep_wal(self, keeps: bool) -> None:
        """Takes SQLite's shared lock as well, so that no closing connection deletes the WAL.

        This kind of lock outlasts the close of another descriptor, as when libraft verifies a file
        of a restore that a crash has interrupted.
        """
        if sys.platform == "linux":
            import fcntl

            kind = fcntl.F_RDLCK if keeps else fcntl.F_UNLCK
            lock = struct.pack("hhqqi0q", kind, os.SEEK_SET, *_SHARED_LOCK_RANGE, 0)
            fcntl.fcntl(self.number, fcntl.F_OFD_SETLK, lock)

    @contextlib.contextmanager
    def leased(self) -> Iterator[None]:
        """Raises OSError if anything else has the file open. Otherwise it makes `open` wait.

        SQLite's locks would not do: a connection takes none before its first statement.
        """
        import fcntl

        if self._references > 1:
            raise BlockingIOError
        # An `open` sends this signal, which a process ignores. The default, SIGIO, would end it.
        fcntl.fcntl(self.number, fcntl.F_SETSIG, signal.SIGURG)
        fcntl.fcntl(self.number, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        try:
            yield
        finally:
            with contextlib.suppress(BlockingIOError):  # the kernel has revoked it
                fcntl.fcntl(self.number, fcntl.F_SETLEASE, fcntl.F_UNLCK)

    def retain(self) -> None:
        with self._lock:
            self._references += 1

    def release(self) -> None:
        with self._lock:
            self._references -= 1
            if self._references == 0:
                del self._by_inode[self._inode]
                os.close(self.number)


def _check_pragmas(writer: Connection) -> None:
    for name, values in _PRAGMAS.items():
        [(value,)] = writer.own(f"PRAGMA {name}")
        if value not in values:
            raise RuntimeError(
                f"PRAGMA {name} is {value}, but libraft relies on {values[0]}: do not set it in "
                "`configure`"
            )


def _inode(status: os.stat_result) -> tuple[int, int]:
    return status.st_dev, status.st_ino


def _sync_folder(path: Path) -> None:
    if sys.platform != "win32":  # which cannot open a folder
        _sync(path, os.O_RDONLY)


def _sync(path: Path, flags: int) -> None:
    descriptor = os.open(path, flags)
    try:
        os.fsync(descriptor)
        if sys.platform == "darwin":
            import fcntl

            # There `fsync` leaves the data in the drive's cache.
            try:
                fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
            except OSError as error:
                if error.errno not in (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):
                    raise
    finally:
        os.close(descriptor)
