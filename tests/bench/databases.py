"""On-disk state machines on SQLite and RocksDB, for snapshots.py.

They are made to be measured: their restores do not survive a crash. The examples show how to.
"""

import abc
import contextlib
import hashlib
import io
import itertools
import shutil
import sqlite3
import struct
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import libraft
import rocksdict

KEY_BYTES, VALUE_BYTES = 16, 100
PIECE_BYTES = 1 << 20
# The key whose value is the index of the last applied entry.
APPLIED = b"applied"
# An entry: the keys with the numbers range(start, stop, step) get the values of this version.
ENTRY = struct.Struct("<4Q")
LENGTHS = struct.Struct("<II")

Pairs = Iterable[tuple[bytes, bytes]]


def entry(numbers: range, version: int = 0) -> bytes:
    return ENTRY.pack(numbers.start, numbers.stop, numbers.step, version)


def pairs_of(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Keys and values are hashes, so they are scattered and cannot be compressed."""
    start, stop, step, version = ENTRY.unpack(data)
    for number in range(start, stop, step):
        key = hashlib.shake_128(b"%d" % number).digest(KEY_BYTES)
        yield key, hashlib.shake_128(b"%d %d" % (number, version)).digest(VALUE_BYTES)


class Database(libraft.OnDiskStateMachine[Any]):
    # About how many bytes of a snapshot one key and its value take.
    pair_bytes: int

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.path = folder / "database"
        self.restores = 0
        self._views = (folder / f"view-{number}" for number in itertools.count())

    def apply(self, entries: list[libraft.Entry]) -> None:
        changes = (pair for one in entries for pair in pairs_of(one.data))
        self.put(itertools.chain(changes, [(APPLIED, b"%020d" % entries[-1].index)]))

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.replace(reader)
        self.sync()
        self.restores += 1

    def digest(self) -> str:
        digest = hashlib.sha256()
        for key, value in self.pairs():
            digest.update(key + value)
        return digest.hexdigest()

    def settle(self) -> None:
        """Finishes the background work that loading has caused."""

    @abc.abstractmethod
    def compact(self) -> None:
        """Rewrites the files, without changing a key."""

    @abc.abstractmethod
    def put(self, pairs: Pairs) -> None: ...

    @abc.abstractmethod
    def pairs(self) -> Pairs: ...

    @abc.abstractmethod
    def replace(self, reader: libraft.SnapshotReader) -> None: ...


class SqliteFile(Database):
    """The snapshot is a copy of the file, page by page."""

    pair_bytes = 137

    def open(self) -> int:
        self._db = sqlite3.connect(self.path, check_same_thread=False)
        self._db.executescript(
            "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA cache_size = -131072;"
            "CREATE TABLE IF NOT EXISTS kv (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID"
        )
        found = self._db.execute("SELECT value FROM kv WHERE key = ?", [APPLIED]).fetchone()
        return int(found[0]) if found else 0

    def put(self, pairs: Pairs) -> None:
        with self._db:
            self._db.executemany("INSERT OR REPLACE INTO kv VALUES (?, ?)", pairs)

    def pairs(self) -> Pairs:
        # On the state machine's connection, a scan would make its `sync` fail.
        with contextlib.closing(sqlite3.connect(self.path)) as db:
            yield from db.execute("SELECT key, value FROM kv ORDER BY key")

    def sync(self) -> None:
        self._db.execute("PRAGMA wal_checkpoint(FULL)")

    def compact(self) -> None:
        self._db.execute("VACUUM")

    def prepare_snapshot(self) -> Path:
        view = next(self._views)
        with contextlib.closing(sqlite3.connect(view)) as copy:
            self._db.backup(copy)
        return view

    def save_snapshot(self, prepared: Path, writer: libraft.SnapshotWriter) -> None:
        with prepared.open("rb") as file:
            shutil.copyfileobj(file, writer, PIECE_BYTES)

    def release_snapshot(self, prepared: Path) -> None:
        prepared.unlink()

    def replace(self, reader: libraft.SnapshotReader) -> None:
        self._db.close()
        with self.path.open("wb") as file:
            shutil.copyfileobj(reader, file, PIECE_BYTES)
        self.open()

    def destroy(self) -> None:
        self._db.close()


class Rocks(Database):
    def open(self) -> int:
        self._db = rocksdict.Rdict(str(self.path), rocksdict.Options(raw_mode=True))
        return int(self._db.get(APPLIED, b"0"))

    def put(self, pairs: Pairs) -> None:
        batch = rocksdict.WriteBatch(raw_mode=True)
        for key, value in pairs:
            batch.put(key, value)
        self._db.write(batch)

    def pairs(self) -> Pairs:
        return self._db.items()

    def sync(self) -> None:
        self._db.flush_wal(True)

    def settle(self) -> None:
        self.compact()

    def compact(self) -> None:
        everything = rocksdict.CompactOptions()
        everything.set_bottommost_level_compaction(rocksdict.BottommostLevelCompaction.force())
        self._db.compact_range(None, None, everything)

    def destroy(self) -> None:
        self._db.close()

    def delete(self) -> None:
        self._db.close()
        shutil.rmtree(self.path)


class RocksCheckpoint(Rocks):
    """The snapshot is the folder of a checkpoint."""

    pair_bytes = 124

    def prepare_snapshot(self) -> Path:
        view = next(self._views)
        rocksdict.Checkpoint(self._db).create_checkpoint(str(view))
        return view

    def save_snapshot(self, prepared: Path, writer: libraft.SnapshotWriter) -> None:
        writer.write_folder(prepared)

    def release_snapshot(self, prepared: Path) -> None:
        shutil.rmtree(prepared)

    def replace(self, reader: libraft.SnapshotReader) -> None:
        self.delete()
        reader.read_folder(self.path)
        self.open()


class RocksSortedKeys(Rocks):
    """The snapshot is all keys in order, as in examples/cpp/rocksdb_snapshot.hpp."""

    pair_bytes = LENGTHS.size + KEY_BYTES + VALUE_BYTES

    def prepare_snapshot(self) -> list[Pairs]:
        # An iterator sees the database as it was when the iterator was made.
        return [self._db.items()]

    def save_snapshot(self, prepared: list[Pairs], writer: libraft.SnapshotWriter) -> None:
        with io.BufferedWriter(writer, PIECE_BYTES) as file:
            for key, value in prepared[0]:
                file.write(LENGTHS.pack(len(key), len(value)) + key + value)

    def release_snapshot(self, prepared: list[Pairs]) -> None:
        prepared.clear()  # the iterator keeps the database open

    def replace(self, reader: libraft.SnapshotReader) -> None:
        self.delete()
        self.open()
        self.put(self._read(io.BufferedReader(reader, PIECE_BYTES)))

    @staticmethod
    def _read(file: io.BufferedReader) -> Pairs:
        while lengths := file.read(LENGTHS.size):
            key_bytes, value_bytes = LENGTHS.unpack(lengths)
            yield file.read(key_bytes), file.read(value_bytes)


KINDS = {kind.__name__: kind for kind in (SqliteFile, RocksCheckpoint, RocksSortedKeys)}
