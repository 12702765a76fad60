"""Snapshots as files."""

import dataclasses
import io
import pickle
import random
import threading
import time
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, OpenNode, fails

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


def saved_and_restored(open_node: OpenNode, save: Any, restore: Any) -> "tuple[Blob, Blob]":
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


def test_reads_are_whole_across_chunks(open_node: OpenNode) -> None:
    pieces: list[bytes] = []

    def save(writer: libraft.SnapshotWriter) -> None:
        view = memoryview(LARGE)
        for at in range(0, len(LARGE), 99_991):
            assert writer.write(view[at : at + 99_991]) == len(view[at : at + 99_991])

    def restore(reader: libraft.SnapshotReader) -> None:
        while piece := reader.read(700_001):
            pieces.append(piece)

    saved_and_restored(open_node, save, restore)
    assert b"".join(pieces) == LARGE
    assert {len(piece) for piece in pieces[:-1]} == {700_001}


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


def test_text_and_readinto(open_node: OpenNode) -> None:
    found: list[object] = []

    def save(writer: libraft.SnapshotWriter) -> None:
        # The program does not flush the wrapper. It is flushed when it is destroyed, before the
        # callback returns.
        io.TextIOWrapper(io.BufferedWriter(writer), encoding="utf-8").write("grüße\n")

    def restore(reader: libraft.SnapshotReader) -> None:
        buffer = bytearray(4)
        found.append(reader.readinto(buffer))
        found.append(bytes(buffer) + reader.read())
        found.append(reader.read(10))
        assert reader.readable()
        assert not reader.writable()

    saved_and_restored(open_node, save, restore)
    assert found == [4, "grüße\n".encode(), b""]


def test_a_wrapper_that_outlives_the_save_is_flushed(open_node: OpenNode) -> None:
    kept: list[io.TextIOWrapper] = []
    found: list[bytes] = []

    def save(writer: libraft.SnapshotWriter) -> None:
        kept.append(io.TextIOWrapper(io.BufferedWriter(writer), encoding="utf-8"))
        kept[-1].write("the end")

    saved_and_restored(open_node, save, lambda reader: found.append(reader.read()))
    assert found == [b"the end"]


def test_an_empty_snapshot_is_one(open_node: OpenNode) -> None:
    found: list[bytes] = []
    saved_and_restored(open_node, lambda writer: None, lambda reader: found.append(reader.read()))
    assert found == [b""]


def test_another_thread_may_write_but_none_after_the_answer(open_node: OpenNode) -> None:
    def save(writer: libraft.SnapshotWriter) -> None:
        thread = threading.Thread(target=writer.write, args=(b"from another thread",))
        thread.start()
        thread.join(TIMEOUT_S)

    found: list[bytes] = []
    first, second = saved_and_restored(open_node, save, lambda reader: found.append(reader.read()))
    assert found == [b"from another thread"]
    with pytest.raises(ValueError, match="the callback that it was handed to has answered"):
        first.file.write(b"too late")
    with pytest.raises(ValueError, match="the callback that it was handed to has answered"):
        second.file.read(1)


def test_a_writer_takes_bytes_only(open_node: OpenNode) -> None:
    blob = Blob()
    blob.save = lambda writer: writer.write("text")
    group = open_node().start_group(1, blob, initial_members=ALONE)
    group.wait_ready(TIMEOUT_S).result()
    with fails(libraft.Code.SAVE_FAILED, match="encode the text first"):
        group.take_snapshot().result()


def files_in(folder: Path) -> "dict[str, bytes | None]":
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


def test_a_folder_with_a_link_is_refused_by_name(open_node: OpenNode, tmp_path: Path) -> None:
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder" / "link").symlink_to("elsewhere")
    blob = Blob()
    blob.save = lambda writer: writer.write_folder(tmp_path / "folder")
    group = open_node().start_group(1, blob, initial_members=ALONE)
    group.wait_ready(TIMEOUT_S).result()
    with fails(libraft.Code.SAVE_FAILED, match="folder/link is neither a file nor a folder"):
        group.take_snapshot().result()


def test_a_reader_says_what_it_reads(open_node: OpenNode) -> None:
    found: list[libraft.SnapshotInfo] = []
    saved = Blob()
    with open_node() as node:
        group = node.start_group(1, saved, initial_members=ALONE)
        group.wait_ready(TIMEOUT_S).result()
        index, term = group.propose(b"x").result().index, group.status().term
        assert group.take_snapshot().result() == index
    blob = Blob()
    blob.restore = lambda reader: found.append(reader.info)
    with open_node() as node:
        node.start_group(1, blob).wait_ready(TIMEOUT_S).result()
    assert found == [libraft.SnapshotInfo(index=index, term=term, bytes=len(b"state"))]
    with pytest.raises(dataclasses.FrozenInstanceError):
        found[0].index = 0  # type: ignore[misc]


class Transfer:
    """A snapshot of 2 MiB, which a new member of a group receives."""

    STATE = random.Random(1).randbytes(2 << 20)

    def __init__(self, first: libraft.Node, second: libraft.Node) -> None:
        self.saved, self.arrived = threading.Event(), threading.Event()
        sender, receiver = Blob(), Blob()
        sender.save, receiver.restore = self.save, self.restore
        # A group of one grows only when it is started without initial members.
        formed = first.start_group(1, Blob(), initial_members=ALONE)
        formed.wait_ready(TIMEOUT_S).result()
        formed.stop().result()
        group = first.start_group(1, sender)
        group.wait_ready(TIMEOUT_S).result()
        second.start_group(1, receiver)
        address = second.status().address
        group.change_membership([libraft.Change.add_learner(2, address)]).result()

    def save(self, writer: libraft.SnapshotWriter) -> None:
        writer.write(self.STATE)
        self.saved.set()

    def restore(self, reader: libraft.SnapshotReader) -> None:
        assert reader.read() == self.STATE
        self.arrived.set()


@pytest.mark.parametrize("side", ["send", "receive"])
def test_a_transfer_takes_as_long_as_its_limit_says(open_node: OpenNode, side: str) -> None:
    limit = {f"snapshot_{side}_bytes_per_second": 1 << 20}
    nodes = open_node(1, **limit), open_node(2, **limit)
    start = time.monotonic()
    assert Transfer(*nodes).arrived.wait(TIMEOUT_S)
    assert time.monotonic() - start > 1.5


@pytest.mark.parametrize("side", ["send", "receive"])
def test_a_transfer_that_has_begun_follows_a_new_limit(open_node: OpenNode, side: str) -> None:
    nodes = open_node(1), open_node(2)
    unlimited = {"send_bytes_per_second": 0, "receive_bytes_per_second": 0}
    for node in nodes:
        # The transfer would take more than three minutes.
        node.limit_snapshots(**{**unlimited, f"{side}_bytes_per_second": 10_000})
    transfer = Transfer(*nodes)
    assert transfer.saved.wait(TIMEOUT_S)
    for node in nodes:
        node.limit_snapshots(**unlimited)
    assert transfer.arrived.wait(TIMEOUT_S)


def test_a_limit_is_a_number_of_bytes(open_node: OpenNode) -> None:
    with fails(libraft.Code.INVALID_ARGUMENT, match="`send_bytes_per_second` must be"):
        open_node().limit_snapshots(send_bytes_per_second=-1, receive_bytes_per_second=0)


def test_an_abandoned_callback_sees_its_cancellation(open_node: OpenNode) -> None:
    saving, found = threading.Event(), list[bool]()

    def save(writer: libraft.SnapshotWriter) -> None:
        found.append(writer.cancelled)
        saving.set()
        deadline = time.monotonic() + TIMEOUT_S
        while not writer.cancelled and time.monotonic() < deadline:
            time.sleep(0.001)
        found.append(writer.cancelled)

    machine = Blob()
    machine.restore = lambda reader: found.append(reader.cancelled)
    with open_node() as node:
        group = node.start_group(1, machine, initial_members=ALONE)
        group.propose(b"x").result()
        group.take_snapshot().result()
        group.stop().result()
        group = node.start_group(1, machine)
        group.wait_ready(TIMEOUT_S).result()
        machine.save = save
        group.propose(b"y").result()
        taken = group.take_snapshot()
        assert saving.wait(TIMEOUT_S)
    with pytest.raises(libraft.Error):
        taken.result()
    assert found == [False, False, True]
