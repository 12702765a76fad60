"""Snapshots and backups on two file systems of fsspec. Run them with pytest."""

import libraft
import pytest
from counter import Counter
from fsspec_storage import FsspecStorage


@pytest.fixture(params=["memory", "file"])
def storage(request, tmp_path):
    return FsspecStorage(f"{request.param}://{tmp_path}/objects")


def test_a_counter_is_restored_from_its_snapshot_and_from_its_backup(storage, tmp_path):
    def count(directory, **options):
        with libraft.Node.open(
            cluster="counter", node_id=1, directory=tmp_path / directory, snapshot_storage=storage
        ) as node:
            group = node.start_group(
                1, Counter(), initial_members={1: "127.0.0.1:0"}, retained_entries=0, **options
            )
            value = group.propose(b"+1").result().value
            group.take_snapshot().result()
            group.backup(storage).result()
            return int(value)

    assert [count("first"), count("first"), count("second", restore_from=storage)] == [1, 2, 3]


def test_objects_are_replaced_listed_and_removed(storage):
    for name, data in [("a/b/c", b"old"), ("a/b/c", b"new"), ("a/empty", b""), ("ab/d", b"")]:
        storage.put(name, data)
    storage.fs.pipe_file(f"{storage.root}/a/torn.1.new", b"left by a crash")
    assert sorted(storage.list("a/")) == ["a/b/c", "a/empty"]
    assert [storage.get(name) for name in ("a/b/c", "a/empty", "a/none")] == [b"new", b"", None]
    storage.remove("a/b/c")
    storage.remove("a/b/c")
    assert storage.list("a/b/") == storage.list("none/") == []


def test_a_folder_that_cannot_be_read_does_not_pass_for_empty(storage, monkeypatch):
    def refuse(*arguments, **options):
        raise PermissionError

    monkeypatch.setattr(storage.fs, "ls", refuse)
    with pytest.raises(PermissionError):
        storage.list("a/")
