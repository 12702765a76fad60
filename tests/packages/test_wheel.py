"""The entry points of the installed Python package. `run python` installs it, and runs these."""

import signal
import subprocess

import libraft
import pytest

TIMEOUT_S = 60


@pytest.fixture
def store(tmp_path, monkeypatch):
    monkeypatch.setenv("LIBRAFT_DIRECTORY", str(tmp_path))
    members = {1: "127.0.0.1:0"}
    with libraft.Store.open(cluster="c", node_id=1, directory=tmp_path, members=members) as store:
        yield store


def lock(script):
    command = ["raftctl", "lock", "name", "--", "sh", "-c", script]
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)


def test_pytest_finds_the_fixture_of_the_package(libraft_cluster):
    libraft_cluster(print)


def test_raftctl_exits_with_the_code_of_its_command(store):
    assert lock("exit 7").wait(TIMEOUT_S) == 7


def test_a_killed_raftctl_lock_leaves_no_process(store):
    raftctl = lock(f"sleep {2 * TIMEOUT_S} & echo started; wait")
    assert raftctl.stdout.readline() == b"started\n"
    raftctl.kill()
    # The output ends when the watchdog, a second raftctl, has killed `sleep`.
    raftctl.communicate(timeout=TIMEOUT_S)


def test_ctrl_c_ends_raftctl(store):
    # A shell starts a background job with SIGINT ignored, and raftctl would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    raftctl = subprocess.Popen(["raftctl", "top"], stdout=subprocess.PIPE)
    assert raftctl.stdout.readline()
    raftctl.send_signal(signal.SIGINT)
    assert raftctl.wait(TIMEOUT_S) == -signal.SIGINT
