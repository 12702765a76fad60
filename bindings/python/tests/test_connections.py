"""Connections that the program supplies, and the example that shares a port with an HTTP server."""

import contextlib
import http.client
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

import libraft
from conftest import TIMEOUT_S, Counter, OpenNode, fails

EXAMPLE = Path(__file__).resolve().parents[3] / "examples/python/shared_port/counter.py"
MEMBERS = {1: "node-1.invalid:1", 2: "node-2.invalid:1"}


def test_a_group_forms_over_supplied_sockets_and_reports_why_a_connector_fails(
    open_node: OpenNode,
) -> None:
    def hand_over(node: libraft.Node, connection: socket.socket) -> None:
        with connection, contextlib.suppress(libraft.ClosedError):
            node.accept(connection, connection.recv(5))

    def connect(node_id: int, address: str) -> Any:
        if node_id == 3:
            raise OSError(f"no tunnel to {address}")
        if node_id == 4:
            return 7
        near, far = socket.socketpair()
        threading.Thread(target=hand_over, args=(nodes[node_id], far)).start()
        return near

    options = {"cluster_key": libraft.generate_cluster_key(), "election_ticks": 1000}
    nodes = {
        node_id: open_node(node_id, advertised_address=address, connector=connect, **options)
        for node_id, address in MEMBERS.items()
    }
    groups = [node.start_group(1, Counter(), initial_members=MEMBERS) for node in nodes.values()]
    for group in groups:
        group.wait_ready(TIMEOUT_S).result()
        group.propose(b"+1").result()
    (leader,) = (group for group in groups if group.status().role == libraft.Role.LEADER)
    for node_id, reason in {3: "no tunnel to far.invalid:1", 4: "socket.socket, not int"}.items():
        with fails(libraft.Code.UNREACHABLE, reason):
            leader.change_membership([libraft.Change.add_voter(node_id, "far.invalid:1")]).result()


def count(address: str, method: str) -> int:
    """Repeats the request until the group serves it."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        with contextlib.closing(http.client.HTTPConnection(address, timeout=TIMEOUT_S)) as client:
            client.request(method, "/counter")
            response = client.getresponse()
            body = response.read()
        if response.status == 200:
            return int(body)
        assert time.monotonic() < deadline, body


def test_the_example_replicates_through_the_port_of_its_http_server(tmp_path: Path) -> None:
    environment = {**os.environ, "LIBRAFT_CLUSTER_KEY": libraft.generate_cluster_key()}
    with contextlib.ExitStack() as stack:
        # A socket that is bound, but does not listen, keeps its port free for the example.
        addresses = []
        for _ in range(3):
            reserved = stack.enter_context(socket.socket())
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
            addresses.append(f"127.0.0.1:{reserved.getsockname()[1]}")
        for node_id in "123":
            command = [sys.executable, str(EXAMPLE), node_id, str(tmp_path / node_id), *addresses]
            process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE)
            stack.enter_context(process)
            stack.callback(process.send_signal, signal.SIGKILL)
            assert process.stdout is not None
            assert process.stdout.readline().startswith(b"serving")
        assert count(addresses[0], "GET") == 0
        added = count(addresses[0], "POST")
        assert added >= 1
        assert all(count(address, "GET") >= added for address in addresses)
