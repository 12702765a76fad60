"""The programs of the READMEs and of docs/coming-from.md are run unchanged."""

import re
import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import TIMEOUT_S

README = Path(__file__).resolve().parents[1] / "README.md"
PROGRAMS = re.findall(r"^```python\n(.*?)^```", README.read_text(), re.S | re.M)
MIGRATION = Path(__file__).resolve().parents[3] / "docs/coming-from.md"
HELLO = Path(__file__).resolve().parents[3] / "examples/hello"


def first_program(page: Path) -> str:
    found = re.search(r"^```python\n(.*?)^```", page.read_text(), re.S | re.M)
    assert found is not None
    return found[1]


@pytest.mark.parametrize("page", [README, MIGRATION])
def test_the_program_counts_on_when_it_is_run_again(tmp_path: Path, page: Path) -> None:
    (tmp_path / "hello.py").write_text(first_program(page))
    for count in (1, 2):
        done = subprocess.run(
            [sys.executable, "hello.py"],
            cwd=tmp_path,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        assert (done.stdout, done.returncode) == (f"the counter is {count}\n", 0), done.stderr


def free_ports(count: int) -> list[int]:
    """Returns ports that are free now."""
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [found.getsockname()[1] for found in sockets]
    for found in sockets:
        found.close()
    return ports


class ThreeNodes:
    """A program for three nodes, each with its output in a file."""

    def __init__(self, folder: Path, program: str) -> None:
        self.folder = folder
        program = program.replace(".sleep(1)", ".sleep(0.02)")
        for shown, free in zip((7001, 7002, 7003), free_ports(3), strict=True):
            assert str(shown) in program
            program = program.replace(str(shown), str(free))
        (folder / "hello.py").write_text(PROGRAMS[0])
        (folder / "three.py").write_text(program)
        self.running: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, number: int) -> None:
        with (self.folder / f"output-{number}").open("ab") as output:
            self.running[number] = subprocess.Popen(
                [sys.executable, "three.py", str(number)],
                cwd=self.folder,
                stdout=output,
                stderr=subprocess.STDOUT,
            )

    def kill(self, number: int) -> None:
        node = self.running.pop(number)
        node.kill()
        node.wait()

    def wait_until_all_count_on(self) -> None:
        """Waits until each node has counted five more times. One count may be an old proposal."""
        outputs = [self.folder / f"output-{number}" for number in self.running]
        before = [output.read_text().count("the counter is") for output in outputs]
        deadline = time.monotonic() + TIMEOUT_S
        for output, count in zip(outputs, before, strict=True):
            while output.read_text().count("the counter is") < count + 5:
                assert time.monotonic() < deadline, output.read_text()[-2000:]
                time.sleep(0.05)


@pytest.mark.parametrize(
    "program", [(HELLO / "three_nodes.py").read_text(), PROGRAMS[1]], ids=["blocking", "asyncio"]
)
def test_of_three_nodes_any_one_may_be_killed_and_comes_back(tmp_path: Path, program: str) -> None:
    nodes = ThreeNodes(tmp_path, program)
    try:
        for number in (1, 2, 3):
            nodes.start(number)
        nodes.wait_until_all_count_on()
        # One of the three is the leader.
        for number in (1, 2, 3):
            nodes.kill(number)
            nodes.wait_until_all_count_on()
            nodes.start(number)
            nodes.wait_until_all_count_on()
    finally:
        for number in list(nodes.running):
            nodes.kill(number)


def test_the_counter_of_three_nodes_is_restored_from_a_snapshot(tmp_path: Path) -> None:
    definitions, _ = (HELLO / "three_nodes.py").read_text().split("\nme, counter =")
    names: dict[str, Any] = {}
    exec(definitions, names)
    for count in (1, 2):
        counter = names["Counter"]()
        with libraft.Node.open(cluster="hello", node_id=1, directory=tmp_path) as node:
            group = node.start_group(1, counter, initial_members={1: "127.0.0.1:0"})
            group.wait_ready(TIMEOUT_S).result()
            group.propose(b"+1").result()
            group.take_snapshot().result()
        assert counter.count == count


def test_the_other_pieces_are_python(tmp_path: Path) -> None:
    for piece in re.findall(r"^```python\n(.*?)^```", README.read_text(), re.S | re.M)[1:]:
        body = "".join(f"    {line}\n" for line in piece.splitlines())
        compile(f"async def piece():\n{body}", "README.md", "exec")
