"""What the tests share."""

import contextlib
import struct
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import libraft
import pytest

TIMEOUT_S = 60.0
ALONE = {1: "127.0.0.1:0"}
OpenNode = Callable[..., libraft.Node]


class Counter(libraft.StateMachine):
    """Counts entries. Raises an exception for the entry `raise`."""

    def __init__(self) -> None:
        self.count = 0
        self.destroyed = 0
        self.before_apply: Callable[[], object] = lambda: None

    def apply(self, entries: list[libraft.Entry]) -> list[bytes]:
        results = []
        for entry in entries:
            if entry.data == b"raise":
                raise ValueError("as it was asked to")
            self.before_apply()
            self.count += 1
            results.append(struct.pack("<Q", self.count))
        return results

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        writer.write(struct.pack("<Q", self.count))

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        (self.count,) = struct.unpack("<Q", reader.read(8))

    def destroy(self) -> None:
        self.destroyed += 1


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


@contextlib.contextmanager
def fails(
    code: libraft.Code, match: str | None = None
) -> Iterator[pytest.ExceptionInfo[libraft.Error]]:
    """Like `pytest.raises`, for an error with this code."""
    with pytest.raises(libraft.Error, match=match) as caught:
        yield caught
    assert caught.value.code == code, caught.value


@pytest.fixture
def open_node(tmp_path: Path) -> Iterator[OpenNode]:
    """Opens nodes below the test's folder, and closes them after the test."""
    opened = []

    def open_node(node_id: int = 1, **options: Any) -> libraft.Node:
        options.setdefault("cluster", "tests")
        options.setdefault("directory", tmp_path / f"node-{node_id}")
        options.setdefault("tick_ms", 20)
        options.setdefault("segment_bytes", 1 << 20)
        node = libraft.Node.open(node_id=node_id, **options)
        opened.append(node)
        return node

    yield open_node
    for node in opened:
        # The first close may raise the failure of a group. The second one must raise nothing.
        with contextlib.suppress(libraft.Error):
            node.close()
        node.close()


@pytest.fixture
def counter() -> Counter:
    return Counter()


@pytest.fixture
def group(open_node: OpenNode, counter: Counter) -> libraft.Group:
    """A group with one member, whose state machine is `counter`."""
    group = open_node().start_group(1, counter, initial_members=ALONE, proposal_timeout_ms=60_000)
    group.wait_ready(TIMEOUT_S).result()
    return group


def open_store(directory: Path, **options: Any) -> libraft.Store:
    """A store with one member."""
    options = {"tick_ms": 20, "segment_bytes": 1 << 20, "proposal_timeout_ms": 60_000, **options}
    return libraft.Store.open(
        cluster="tests", node_id=1, directory=directory, members=ALONE, **options
    )


@pytest.fixture(params=["in memory", "on disk"])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[libraft.Store]:
    keys = tmp_path / "keys" if request.param == "on disk" else None
    with open_store(tmp_path / "store", store_directory=keys) as store:
        yield store


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Prints the last line, which is the same for every test runner of this repository."""
    stats = terminalreporter.stats
    failed = len(stats.get("failed", [])) + len(stats.get("error", []))
    terminalreporter.write_line(f"{len(stats.get('passed', []))} passed, {failed} failed")
