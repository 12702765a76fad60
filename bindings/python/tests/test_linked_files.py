"""A state that consists of files is written once. This file is also the member's program."""

import asyncio
import os
import random
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, wait_for

STATE_BYTES = 32 << 20
FILE_BYTES = {"large": 24 << 20, **{f"sub/{number}": 64 << 10 for number in range(128)}}
HEAD = b"h" * 32


def fill(folder: Path, seed: int) -> None:
    (folder / "sub").mkdir(parents=True)
    generator = random.Random(seed)
    for name, length in FILE_BYTES.items():
        (folder / name).write_bytes(generator.randbytes(length))


def assert_equal(left: Path, right: Path) -> None:
    assert all((left / name).read_bytes() == (right / name).read_bytes() for name in FILE_BYTES)


class Folder(libraft.OnDiskStateMachine[None]):
    """Its state is the folder `state`, and it restores to `new`."""

    def __init__(self, root: Path) -> None:
        self.state, self.new = root / "state", root / "new"
        self.link_counts: set[int] = set()

    def open(self) -> int:
        shutil.rmtree(self.new, ignore_errors=True)
        return 0

    def apply(self, entries: list[libraft.Entry]) -> None:
        pass

    def sync(self) -> None:
        pass

    def prepare_snapshot(self) -> None:
        pass

    def save_snapshot(self, prepared: None, writer: libraft.SnapshotWriter) -> None:
        writer.write(HEAD)
        writer.write_folder(self.state)
        writer.write(b"tail")

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> Any:
        assert reader.read(len(HEAD)) == HEAD
        reader.read_folder(self.new)
        self.switch(reader)

    def switch(self, reader: libraft.SnapshotReader) -> None:
        assert reader.read() == b"tail"
        self.link_counts = {(self.new / name).stat().st_nlink for name in FILE_BYTES}
        shutil.rmtree(self.state, ignore_errors=True)
        self.new.rename(self.state)


class AwaitedFolder(Folder):
    async def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        assert await reader.aread(len(HEAD)) == HEAD
        await reader.aread_folder(self.new)
        self.switch(reader)


@pytest.fixture
def leader(open_node: OpenNode, tmp_path: Path) -> libraft.Group:
    """Has its state in `one/state`, and can only send that to a new member."""
    fill(tmp_path / "one/state", 1)
    node = open_node()
    founder = node.start_group(1, Folder(tmp_path / "one"), initial_members=ALONE)
    founder.wait_ready(TIMEOUT_S).result()
    founder.stop().result()
    group = node.start_group(1, Folder(tmp_path / "one"), retained_entries=0)
    group.wait_ready(TIMEOUT_S).result()
    group.propose(b"x").result()
    group.take_snapshot().result()
    return group


def test_an_awaited_restore_links_its_files(
    leader: libraft.Group, open_node: OpenNode, tmp_path: Path
) -> None:
    machine = AwaitedFolder(tmp_path / "two")

    async def program() -> None:
        async with open_node(2) as node:
            group = node.start_group(1, machine)
            await leader.change_membership([libraft.Change.add_learner(2, node.status().address)])
            await group.wait_ready(TIMEOUT_S)

    asyncio.run(program())
    assert machine.link_counts == {2}
    assert_equal(tmp_path / "one/state", machine.state)


def test_a_state_machine_in_memory_gets_copies_since_it_needs_the_snapshot_again(
    leader: libraft.Group, open_node: OpenNode, tmp_path: Path
) -> None:
    folder = Folder(tmp_path / "two")

    class InMemory(Counter):
        def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
            folder.restore_snapshot(reader)

    node = open_node(2)
    group = node.start_group(1, InMemory())
    leader.change_membership([libraft.Change.add_learner(2, node.status().address)]).result()
    group.wait_ready(TIMEOUT_S).result()
    assert folder.link_counts == {1}


def used_bytes(root: Path) -> int:
    """The space of a member, apart from its log. A file with two names counts once."""
    files = [path for path in root.rglob("*") if "log" not in path.relative_to(root).parts]
    return sum({it.st_ino: it.st_blocks * 512 for it in map(os.stat, files)}.values())


def written_bytes() -> int:
    counters = dict(line.split(": ") for line in Path("/proc/self/io").read_text().splitlines())
    return int(counters["wchar"])


class Measured(Folder):
    """Reports the moment at which it has both states, and may be killed in it."""

    def __init__(self, root: Path, fate: str) -> None:
        super().__init__(root)
        self.root, self.fate = root, fate
        self.written_before = written_bytes()

    def switch(self, reader: libraft.SnapshotReader) -> None:
        peak = used_bytes(self.root) / STATE_BYTES
        if self.fate != "killed before the switch":
            super().switch(reader)
        if self.fate == "killed after a change":
            with (self.state / "large").open("r+b") as file:
                file.write(b"changed")
        print(peak, (written_bytes() - self.written_before) / STATE_BYTES, flush=True)
        if self.fate != "lives":
            os.kill(os.getpid(), signal.SIGKILL)


def run_member(root: str, listen: str, fate: str) -> None:
    options: Any = {"tick_ms": 20, "segment_bytes": 1 << 20, "listen_address": listen}
    with libraft.Node.open(
        cluster="tests", node_id=2, directory=Path(root, "node"), **options
    ) as node:
        print(node.status().address, flush=True)
        node.start_group(1, Measured(Path(root), fate)).wait_ready(TIMEOUT_S).result()
        wait_for(lambda: not any(Path(root, "node/snapshots/files").iterdir()))


@pytest.mark.parametrize(
    ("fate", "written_again_max"),
    [
        ("lives", 0),
        ("killed before the switch", 0.15),
        ("killed after the switch", 1.15),
        ("killed after a change", 1.15),
    ],
)
def test_a_member_needs_twice_its_state_and_writes_it_once(
    leader: libraft.Group, tmp_path: Path, fate: str, written_again_max: float
) -> None:
    root = tmp_path / "two"
    fill(root / "state", 2)

    def run(listen: str, fate: str, written_max: float) -> str:
        command = [sys.executable, __file__, str(root), listen, fate]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as member:
            assert member.stdout
            address = member.stdout.readline().strip()
            if address != listen:
                leader.change_membership([libraft.Change.add_learner(2, address)])
            peak, written = map(float, member.stdout.readline().split())
            assert member.wait() == (0 if fate == "lives" else -signal.SIGKILL)
        assert 2 <= peak < 2.1
        assert written < written_max
        return address

    # No other test has this host, so the port stays free for the restart.
    address = run(f"127.97.{os.getpid() >> 8 & 255}.{os.getpid() & 255}:0", fate, 1.15)
    if fate != "lives":
        run(address, "lives", written_again_max)
    assert_equal(tmp_path / "one/state", root / "state")
    assert used_bytes(root) < 1.05 * STATE_BYTES


if __name__ == "__main__":
    run_member(*sys.argv[1:])
