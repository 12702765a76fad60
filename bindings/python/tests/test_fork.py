"""Forked children: what they may do, and what they must not hold."""

import contextlib
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter

PREAMBLE = """
import logging, os, sys, threading
import libraft

def open_node(directory=sys.argv[1], **options):
    return libraft.Node.open(cluster="tests", node_id=1, directory=directory, **options)

def wait_for_child():
    sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
"""


@contextlib.contextmanager
def running(program: str, directory: Path) -> Iterator[subprocess.Popen[str]]:
    """Children that wait for the end of the standard input live until the block ends."""
    command = [sys.executable, "-u", "-W", "ignore", "-c", PREAMBLE + program, str(directory)]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def read_line(process: subprocess.Popen[str]) -> str:
    assert process.stdout is not None
    return process.stdout.readline().strip()


def test_a_child_of_a_process_that_only_imported_libraft_opens_a_node(tmp_path: Path) -> None:
    program = """
if os.fork():
    wait_for_child()
open_node().close()
"""
    with running(program, tmp_path) as process:
        assert process.wait(TIMEOUT_S) == 0


def test_a_child_of_a_process_that_found_the_directory_in_use_opens_a_node_and_logs(
    tmp_path: Path,
) -> None:
    program = """
try:
    open_node()
except libraft.Error as error:
    print(error.code.name)
if os.fork():
    wait_for_child()
logging.basicConfig(level=logging.DEBUG, stream=sys.stdout, format="logged%(message).0s")
open_node(sys.argv[1] + "-child").close()
"""
    with (
        libraft.Node.open(cluster="tests", node_id=1, directory=tmp_path / "data"),
        running(program, tmp_path / "data") as process,
    ):
        assert process.wait(TIMEOUT_S) == 0
        assert [read_line(process), read_line(process)] == ["DIRECTORY_IN_USE", "logged"]


def test_a_child_keeps_nothing_of_a_killed_parent(tmp_path: Path) -> None:
    program = """
class Empty(libraft.StateMachine):
    def apply(self, entries): pass
    def save_snapshot(self, writer): pass
    def restore_snapshot(self, reader): pass

node = open_node()
print(node.status().address)
node.start_group(1, Empty(), initial_members={1: node.status().address, 2: input()})
input()
if os.fork() == 0:
    print("forked")
sys.stdin.read()
"""
    with socket.create_server(("127.0.0.1", 0)) as peer, running(program, tmp_path) as process:
        assert process.stdin is not None
        peer.settimeout(TIMEOUT_S)
        address = read_line(process)
        host, port = address.split(":")
        # The node accepts these while it starts the group and dials its peer.
        accepted = socket.create_connection((host, int(port)))
        control = socket.socket(socket.AF_UNIX)
        folder = os.open(tmp_path, os.O_RDONLY)
        control_path = f"/proc/self/fd/{folder}/control"
        control.connect(control_path)
        print(f"127.0.0.1:{peer.getsockname()[1]}", file=process.stdin, flush=True)
        dialed, _ = peer.accept()
        print(file=process.stdin, flush=True)
        assert read_line(process) == "forked"
        process.kill()
        process.wait()

        for connection in (accepted, dialed, control):
            with connection, contextlib.suppress(ConnectionResetError):
                connection.settimeout(TIMEOUT_S)
                while connection.recv(4096):
                    pass
        with socket.socket(socket.AF_UNIX) as client, pytest.raises(ConnectionRefusedError):
            client.connect(control_path)
        os.close(folder)
        libraft.Node.open(
            cluster="tests", node_id=1, directory=tmp_path, listen_address=address
        ).close()


def test_a_node_opens_again_while_another_thread_keeps_forking(tmp_path: Path) -> None:
    program = """
def reopen():
    address = "127.0.0.1:0"
    for _ in range(10):
        with open_node(listen_address=address) as node:
            address = node.status().address
    print("reopened")

thread = threading.Thread(target=reopen)
thread.start()
children = 0
while thread.is_alive() and children < 300:
    if os.fork() == 0:
        os.close(1)
        os.read(0, 1)
        os._exit(0)
    children += 1
    thread.join(0.002)
"""
    with running(program, tmp_path) as process:
        assert read_line(process) == "reopened"


def test_a_child_of_a_process_with_a_node_uses_an_inherited_storage(tmp_path: Path) -> None:
    program = """
archive = libraft.DirectoryStorage(sys.argv[1] + "-archive")
node = open_node()
if os.fork():
    wait_for_child()
print(libraft.find_backup(archive, 1))
"""
    with running(program, tmp_path / "data") as process:
        assert (read_line(process), process.wait(TIMEOUT_S)) == ("None", 0)


def test_each_forked_worker_uses_the_client_that_its_parent_has_attached(tmp_path: Path) -> None:
    program = """
client = libraft.Client.attach(sys.argv[1], timeout=None)
client.propose(1, b"parent", timeout=60)
for _ in range(4):
    if not os.fork():
        client.propose(1, b"worker", timeout=60)
        next(client.watch(1, b""))
        sys.exit()
print([os.wait()[1] for _ in range(4)], client.query(1, b"", timeout=60).value)
"""

    class Queried(Counter):
        def query(self, data: bytes) -> bytes:
            return b"%d" % self.count

    with running(program, tmp_path) as process:
        with libraft.Node.open(cluster="tests", node_id=1, directory=tmp_path) as node:
            node.start_group(1, Queried(), initial_members=ALONE)
            assert read_line(process) == "[0, 0, 0, 0] b'5'"
