"""The programs of examples/hello, which the READMEs show, are run unchanged."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import TIMEOUT_S
from rig import Cluster, Member

pytestmark = pytest.mark.slow

HELLO = Path(__file__).resolve().parents[3] / "examples/hello"


@pytest.mark.parametrize("name", ["hello.py", "store.py"])
def test_the_program_counts_on_when_it_is_run_again(tmp_path: Path, name: str) -> None:
    shutil.copy(HELLO / name, tmp_path / "hello.py")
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


def interrupt_all(members: list[Member]) -> None:
    """Ctrl-C gives no traceback, also on the last node, which has no quorum."""
    assert [member.interrupt() for member in members] == [0, 0, 0]


def wait_until_all_count_on(members: list[Member]) -> None:
    """Waits until each started node has counted five more times. One count may be an old
    proposal."""

    def counts(member: Member) -> int:
        return member.output().count("the counter is")

    def wait_until(member: Member, count: int) -> None:
        member.wait_for(f"it has counted {count} times", lambda: counts(member) >= count)

    for member, before in [(member, counts(member)) for member in members if member.is_started]:
        wait_until(member, before + 5)


def test_of_three_nodes_any_one_may_be_killed_and_comes_back(tmp_path: Path) -> None:
    with Cluster(tmp_path) as cluster:
        members = [Member(cluster, number) for number in (1, 2, 3)]
        program = (
            (HELLO / "three_nodes_asyncio.py").read_text().replace(".sleep(1)", ".sleep(0.02)")
        )
        for member in members:
            shown = f'"127.0.0.1:{7000 + member.number}"'
            assert shown in program
            program = program.replace(shown, f'"{member.address}"')
        shutil.copy(HELLO / "hello.py", tmp_path)
        (tmp_path / "three.py").write_text(program)

        def start(member: Member) -> None:
            member.start(sys.executable, "three.py", member.number, cwd=tmp_path)
            assert member.read_line() == f"waiting for nodes {sorted({1, 2, 3} - {member.number})}"

        for member in members:
            start(member)
        wait_until_all_count_on(members)
        # One of the three is the leader.
        for member in members:
            member.kill()
            wait_until_all_count_on(members)
            start(member)
            wait_until_all_count_on(members)
        interrupt_all(members)


def test_the_first_program_has_15_lines_and_counts_through_kills(tmp_path: Path) -> None:
    program = (HELLO / "replicated.py").read_text()
    assert len(program.splitlines()) <= 15
    with Cluster(tmp_path) as cluster:
        members = [Member(cluster, number) for number in (1, 2, 3)]
        for member in members:
            program = program.replace(f"127.0.0.1:{7000 + member.number}", member.address)
        (tmp_path / "first.py").write_text(program)
        for member in members:
            member.start(sys.executable, "first.py", member.number, cwd=tmp_path)
        for at, member in enumerate(members):
            member.write_line("5")
            assert member.read_line() == f"the counter is {10 * at + 5}"
            member.kill()
            members[at - 1].write_line("5")
            assert members[at - 1].read_line() == f"the counter is {10 * at + 10}"
            member.start(sys.executable, "first.py", member.number, cwd=tmp_path)


def test_the_tour_of_the_store_prints_what_its_comments_say(tmp_path: Path) -> None:
    program = HELLO / "store_tour.py"
    command = [sys.executable, str(program)]
    printed = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=TIMEOUT_S)
    assert printed.splitlines() == re.findall("# prints (.*)", program.read_text())
