"""The bytes of a snapshot: the database file, and the beginning of its write-ahead log."""

import struct
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from libraft.snapshot import SnapshotReader, SnapshotWriter

# A folder follows, whose files the receiver writes only once.
_MAGIC = b"LRSQSNP2"
# Only read: the lengths of both files follow, and then their contents.
_FIRST_MAGIC = b"LRSQSNP1"
_LENGTHS = struct.Struct("<QQ")
_FILE, _WAL = "database", "database-wal"
_COPY_BYTES = 1 << 20


class Source(NamedTuple):
    read: Callable[[int, int], bytes]
    """Takes a size and an offset."""
    size_bytes: int


def write(writer: SnapshotWriter, file: Source, wal: Source) -> None:
    """Writes the bytes of a folder itself, as docs/internals/formats.md describes them.

    `write_folder` would need a copy of the files: they grow meanwhile, and closing its descriptor
    would release SQLite's locks.
    """
    writer._announce_files([file.size_bytes, wal.size_bytes])
    writer.write(_MAGIC + b"lrfold\0\1")
    for name, source in ((_FILE, file), (_WAL, wal)):
        head = struct.pack(f"<BH{len(name)}sQ", 2, len(name), name.encode(), source.size_bytes)
        _send(head, source, writer)
    writer.write(b"\0")


def read(reader: SnapshotReader, folder: Path) -> Path:
    """Creates `folder`, and returns the database in it."""
    magic = reader.read(len(_MAGIC))
    if magic == _MAGIC:
        reader.read_folder(folder)
    elif magic == _FIRST_MAGIC:
        folder.mkdir(0o700)
        file_bytes, wal_bytes = _LENGTHS.unpack(reader.read(_LENGTHS.size))
        _receive(reader, file_bytes, folder / _FILE)
        _receive(reader, wal_bytes, folder / _WAL)
    else:
        raise ValueError("the snapshot is of another state machine, or of a newer libraft")
    return folder / _FILE


def _send(head: bytes, source: Source, writer: SnapshotWriter) -> None:
    writer.write(head)
    offset = 0
    while offset < source.size_bytes:
        if not (data := source.read(min(_COPY_BYTES, source.size_bytes - offset), offset)):
            raise EOFError("a file of the database has shrunk while it was saved")
        offset += writer.write(data)


def _receive(reader: SnapshotReader, size_bytes: int, path: Path) -> None:
    with open(path, "wb") as file:
        while file.tell() < size_bytes:
            if not (data := reader.read(min(_COPY_BYTES, size_bytes - file.tell()))):
                raise EOFError("the snapshot is truncated")
            file.write(data)
