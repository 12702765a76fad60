"""The programs of the READMEs and of docs/coming-from.md are run unchanged."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import TIMEOUT_S
from rig import Cluster, Member, wait_for

pytestmark = pytest.mark.slow

README = Path(__file__).resolve().parents[1] / "README.md"
PROGRAMS = re.findall(r"^```python\n(.*?)^```", README.read_text(), re.S | re.M)
MIGRATION = Path(__file__).resolve().parents[3] / "docs/coming-from.md"
HELLO = Path(__file__).resolve().parents[3] / "examples/hello"


def first_program(page: Path) -> str:
    found = re.search(r"^```python\n(.*?)^```", page.read_text(), re.S | re.M)
    assert found is not None
    return found[1]


@pytest.mark.parametrize(
    "program",
    [first_program(README), first_program(MIGRATION), (HELLO / "store.py").read_text()],
    ids=["readme", "migration", "store"],
)
def test_the_program_counts_on_when_it_is_run_again(tmp_path: Path, program: str) -> None:
    (tmp_path / "hello.py").write_text(program)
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


@pytest.mark.parametrize(
    "program", [(HELLO / "three_nodes.py").read_text(), PROGRAMS[1]], ids=["blocking", "asyncio"]
)
def test_of_three_nodes_any_one_may_be_killed_and_comes_back(tmp_path: Path, program: str) -> None:
    with Cluster(tmp_path) as cluster:
        members = [Member(cluster, number) for number in (1, 2, 3)]
        program = program.replace(".sleep(1)", ".sleep(0.02)")
        for member in members:
            shown = f'"127.0.0.1:{7000 + member.number}"'
            assert shown in program
            program = program.replace(shown, f'"{member.address}"')
        (tmp_path / "hello.py").write_text(PROGRAMS[0])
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


def test_the_job_of_three_stores_moves_on_when_its_node_is_killed(tmp_path: Path) -> None:
    with Cluster(tmp_path) as cluster:
        members = [Member(cluster, number) for number in (1, 2, 3)]
        program = (HELLO / "store_three_nodes.py").read_text().replace(".sleep(1)", ".sleep(0.02)")
        for member in members:
            shown = f'"127.0.0.1:{7000 + member.number}"'
            assert shown in program
            program = program.replace(shown, f'"{member.address}"')
        (tmp_path / "three.py").write_text(program)

        def start(member: Member) -> None:
            member.start(sys.executable, "three.py", member.number, cwd=tmp_path)
            assert member.read_line() == f"waiting for nodes {sorted({1, 2, 3} - {member.number})}"

        def counts(member: Member) -> list[int]:
            return [int(count) for count in re.findall(r"the counter is (\d+)\n", member.output())]

        def next_holder() -> Member:
            goals = {member: len(counts(member)) + 5 for member in members}
            return wait_for(
                "the job", lambda: [one for one in members if len(counts(one)) >= goals[one]]
            )[0]

        for member in members:
            start(member)
        [flag] = {member.read_line() for member in members}
        assert re.fullmatch("hello from node [123]", flag)
        for _ in range(2):
            holder = next_holder()
            holder.kill()
            assert counts(next_holder())[-1] > counts(holder)[-1]
            start(holder)
            assert holder.read_line() == flag
        printed = [count for member in members for count in counts(member)]
        assert len(printed) == len(set(printed))
        interrupt_all(members)


def test_the_tour_of_the_store_prints_what_its_comments_say(tmp_path: Path) -> None:
    program = program_with("# prints")
    command = [sys.executable, "-c", program]
    printed = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=TIMEOUT_S)
    assert printed.splitlines() == re.findall("# prints (.*)", program)


def program_with(text: str) -> str:
    [program] = [program for program in PROGRAMS if text in program]
    return str(program)


def run_python(*arguments: str, cwd: Path) -> str:
    command = [sys.executable, *arguments]
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_bank_charges_once_when_it_is_run_again(tmp_path: Path) -> None:
    (tmp_path / "bank.py").write_text(first_program(MIGRATION.with_name("sqlite.md")))
    for _ in range(2):
        assert run_python("bank.py", cwd=tmp_path) == "IntegrityError\n[('alice', 700)]\n"


def test_the_tests_in_the_readme_pass(tmp_path: Path) -> None:
    (tmp_path / "hello.py").write_text(PROGRAMS[0])
    (tmp_path / "test_hello.py").write_text(program_with("libraft_cluster"))
    plugin = ["-p", "libraft.testing.fixtures"]  # an installed package needs no option
    output = run_python("-m", "pytest", *plugin, "--basetemp", "data", cwd=tmp_path)
    assert "1 passed" in output
