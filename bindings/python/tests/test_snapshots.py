"""Snapshots as files."""

import io
import pickle
from pathlib import Path
from typing import Any

import libraft
from conftest import ALONE, TIMEOUT_S, OpenNode

LARGE = b"0123456789abcdef" * (5 << 16)  # 5 MiB: several chunks


class Blob(libraft.StateMachine):
    """A state machine whose save and restore callbacks a test can replace."""

    def __init__(self) -> None:
        self.save: Any = lambda writer: writer.write(b"state")
        self.restore: Any = lambda reader: reader.read()
        self.file: Any = None

    def apply(self, entries: list[libraft.Entry]) -> None:
        pass

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        self.file = writer
        self.save(writer)

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.file = reader
        self.restore(reader)


def saved_and_restored(open_node: OpenNode, save: Any, restore: Any) -> tuple[Blob, Blob]:
    first, second = Blob(), Blob()
    first.save, second.restore = save, restore
    with open_node() as node:
        group = node.start_group(1, first, initial_members=ALONE)
        group.wait_ready(TIMEOUT_S).result()
        group.propose(b"x").result()
        group.take_snapshot().result()
    with open_node() as node:
        node.start_group(1, second).wait_ready(TIMEOUT_S).result()
    return first, second


def test_the_usual_modules_take_them_as_files(open_node: OpenNode) -> None:
    state = {"numbers": list(range(50_000)), "text": "é" * 10_000, "bytes": LARGE}
    found: list[object] = []

    def save(writer: libraft.SnapshotWriter) -> None:
        pickle.dump(state, writer)
        with io.BufferedWriter(writer, 1 << 16) as buffered:
            for number in range(10_000):
                buffered.write(b"%d\n" % number)

    def restore(reader: libraft.SnapshotReader) -> None:
        buffered = io.BufferedReader(reader, 1 << 16)
        found.append(pickle.load(buffered))
        found.append([int(line) for line in buffered])

    saved_and_restored(open_node, save, restore)
    assert found == [state, list(range(10_000))]


def test_a_wrapper_that_outlives_the_save_is_flushed(open_node: OpenNode) -> None:
    kept: list[io.TextIOWrapper] = []
    found: list[bytes] = []

    def save(writer: libraft.SnapshotWriter) -> None:
        kept.append(io.TextIOWrapper(io.BufferedWriter(writer), encoding="utf-8"))
        kept[-1].write("the end")

    saved_and_restored(open_node, save, lambda reader: found.append(reader.read()))
    assert found == [b"the end"]


def files_in(folder: Path) -> dict[str, bytes | None]:
    """The contents of all files. A folder has None."""
    return {
        str(path.relative_to(folder)): path.read_bytes() if path.is_file() else None
        for path in folder.rglob("*")
    }


def test_a_folder_comes_back_as_it_was_between_other_data(
    open_node: OpenNode, tmp_path: Path
) -> None:
    source, target = tmp_path / "source", tmp_path / "target"
    (source / "sub" / "empty").mkdir(parents=True)
    (source / "sub" / "large").write_bytes(LARGE)
    (source / "no bytes").touch()
    found: list[bytes] = []

    def save(writer: libraft.SnapshotWriter) -> None:
        writer.write(b"before")
        writer.write_folder(source)
        writer.write(b"after")

    def restore(reader: libraft.SnapshotReader) -> None:
        found.append(reader.read(6))
        reader.read_folder(str(target))
        found.append(reader.read())

    saved_and_restored(open_node, save, restore)
    assert found == [b"before", b"after"]
    assert files_in(target) == files_in(source)
