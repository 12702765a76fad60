"""Snapshots in storages that the program writes, and in the ready-made one."""

import random
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails

STATE = random.Random(1).randbytes(3 << 20)


class Memory(libraft.Storage):
    """Keeps objects in memory. `before` is called with the method's name, and may raise or wait."""

    def __init__(self) -> None:
        self.objects: dict[str, bytes] = {}
        self.before: Callable[[str], object] = lambda method: None

    def put(self, name: str, data: bytes) -> None:
        self.before("put")
        self.objects[name] = data

    def get(self, name: str) -> bytes | None:
        self.before("get")
        return self.objects.get(name)

    def remove(self, name: str) -> None:
        self.before("remove")
        self.objects.pop(name, None)

    def list(self, prefix: str) -> Iterable[str]:
        self.before("list")
        return (name for name in tuple(self.objects) if name.startswith(prefix))

    def sync(self) -> None:
        self.before("sync")

    def blocks(self) -> set[str]:
        """The names of the large objects: the state."""
        return {name for name, data in self.objects.items() if len(data) > 1 << 16}


class Large(Counter):
    """A counter with a state that fills a block."""

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        super().save_snapshot(writer)
        writer.write(STATE)

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        super().restore_snapshot(reader)
        assert reader.read() == STATE


def start(node: libraft.Node, machine: Any, group_id: int = 1, **options: Any) -> libraft.Group:
    """Starts a group that keeps nothing in its log that a snapshot has."""
    group = node.start_group(group_id, machine, retained_entries=0, **options)
    group.wait_ready(TIMEOUT_S).result()
    return group


def save_in(storage: libraft.Storage, open_node: OpenNode) -> None:
    """Counts to 3, and closes the node after a snapshot."""
    with open_node(snapshot_storage=storage) as node:
        group = start(node, Large(), initial_members=ALONE)
        group.propose_batch([b"x"] * 3).result()
        group.take_snapshot().result()


def test_a_node_starts_again_from_its_storage(open_node: OpenNode) -> None:
    storage, machine = Memory(), Large()
    save_in(storage, open_node)
    assert storage.blocks()
    with open_node(snapshot_storage=storage) as node:
        start(node, machine)
        assert machine.count == 3


@pytest.mark.parametrize(
    ("exception", "expected"),
    [
        (libraft.Error("the quota is used up", code=libraft.Code.NO_SPACE), libraft.Code.NO_SPACE),
        (OSError(28, "No space left on device"), libraft.Code.NO_SPACE),
        (PermissionError(13, "Permission denied"), libraft.Code.PERMISSION_DENIED),
        (SystemExit("the storage wants to end the program"), libraft.Code.IO),
    ],
)
def test_an_exception_becomes_the_error_that_fits(
    open_node: OpenNode, exception: BaseException, expected: libraft.Code
) -> None:
    def fail(method: str) -> None:
        if method == "put":
            raise exception

    storage = Memory()
    group = start(open_node(snapshot_storage=storage), Large(), initial_members=ALONE)
    group.propose(b"x").result()
    storage.before = fail
    with fails(expected, match=str(exception.args[-1])):
        group.take_snapshot().result()


@pytest.mark.parametrize("method", ["put", "get", "remove", "list", "sync"])
def test_a_coroutine_is_refused_when_the_node_is_opened(open_node: OpenNode, method: str) -> None:
    async def coroutine(*arguments: object) -> None:
        pass

    class Asynchronous(Memory):
        pass

    setattr(Asynchronous, method, coroutine)
    with fails(
        libraft.Code.INVALID_ARGUMENT, match=f"Asynchronous.{method} is asynchronous, but a storage"
    ):
        open_node(snapshot_storage=Asynchronous())


def test_an_awaitable_does_not_pass_for_a_stored_object(open_node: OpenNode) -> None:
    async def later() -> None:
        pass

    storage = Memory()
    group = start(open_node(snapshot_storage=storage), Large(), initial_members=ALONE)
    group.propose(b"x").result()
    storage.put = lambda name, data: later()  # type: ignore[assignment, method-assign]
    with pytest.raises(libraft.Error, match="put returned coroutine"):
        group.take_snapshot().result()


def test_a_path_is_a_storage_and_another_scheme_is_refused(
    group: libraft.Group, tmp_path: Path
) -> None:
    group.propose(b"x").result()
    backup = group.backup(tmp_path / "archive").result()
    assert libraft.list_backups(str(tmp_path / "archive")).backups == [backup]
    for address in ("gs://bucket", Path("s3://bucket")):
        with fails(libraft.Code.INVALID_ARGUMENT, "is not a folder"):
            libraft.list_backups(address)
    with fails(libraft.Code.INVALID_ARGUMENT, "is not a folder"):
        libraft.DirectoryStorage("s3://bucket")


def test_a_directory_can_be_used_by_the_storage_of_a_program(
    open_node: OpenNode, tmp_path: Path
) -> None:
    class Counting(libraft.DirectoryStorage):
        puts = 0

        def put(self, name: str, data: bytes) -> None:
            self.puts += 1
            super().put(name, data)

    storage, machine = Counting(tmp_path / "snapshots"), Large()
    save_in(storage, open_node)
    assert storage.puts > 0
    with open_node(snapshot_storage=storage) as node:
        start(node, machine)
        assert machine.count == 3
    storage.put("blocks/1", b"one")
    storage.sync()
    assert storage.get("blocks/1") == b"one"
    assert "blocks/1" in storage.list("blocks/")
    storage.remove("blocks/1")
    assert storage.get("blocks/1") is None
