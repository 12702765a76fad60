"""The Python programs of docs/guides."""

import runpy
import subprocess
import sys
from pathlib import Path

import pytest
from libraft.testing.fixtures import ClusterFactory

pytestmark = pytest.mark.slow

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
COUNTS = ["the counter is 1\n", "the counter is 2\n"]


def run_python(*arguments: str | Path, cwd: Path) -> str:
    command = [sys.executable, "-B", *map(str, arguments)]
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.parametrize(
    ("program", "outputs"),
    [
        ("coming-from/dragonboat.py", COUNTS),
        ("coming-from/hashicorp.py", COUNTS),
        ("python/guides/sqlite_storage.py", COUNTS),
        ("python/guides/bank.py", ["IntegrityError\n[('alice', 700)]\n"] * 2),
        ("python/guides/hot_and_cold.py", ["invoice/00000001\n", "invoice/00000002\n"]),
        ("python/guides/rooms.py", ["visitors: 1\n"] * 2),
    ],
)
def test_a_program_is_run_twice(tmp_path: Path, program: str, outputs: list[str]) -> None:
    assert [run_python(EXAMPLES / program, cwd=tmp_path) for _ in outputs] == outputs


def test_the_tests_among_the_examples_pass(tmp_path: Path) -> None:
    plugins = ["-p", "libraft.testing.fixtures", "-p", "no:cacheprovider"]
    folder = EXAMPLES / "python/guides"
    run_python("-m", "pytest", *plugins, "--basetemp", tmp_path / "data", folder, cwd=tmp_path)


def test_the_counter_on_disk_is_saved_only_for_a_member_that_needs_it(
    libraft_cluster: ClusterFactory,
) -> None:
    counter = runpy.run_path(str(EXAMPLES / "coming-from/dragonboat.py"))["Counter"]
    saves, save = [], counter.save_snapshot

    def counted(*arguments: object) -> None:
        saves.append(1)
        save(*arguments)

    counter.save_snapshot = counted
    cluster = libraft_cluster(
        lambda node: node.start_group(1, counter(node.directory), retained_entries=0)
    )
    for node_id in cluster.node_ids:
        cluster[node_id].propose(b"+1").result()
        cluster[node_id].take_snapshot().result()
    assert not saves
    cluster.empty(3)
    cluster.start(3)
    cluster.restart(3)
    assert saves
    assert cluster[3].propose(b"+1").result().value == b"4"
