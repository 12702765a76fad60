"""A replicated object of one language, with a client of the other, and the `raftctl` of npm."""

import json
import os
import subprocess
import sys
from pathlib import Path

import libraft
import pytest
from rig import ROOT, TIMEOUT_S, Cluster, Member, Process, wait_for

HERE = Path(__file__).parent
PROGRAMS = {"python": [sys.executable, HERE / "shop.py"], "node": ["node", HERE / "shop.mjs"]}
RAFTCTL = ROOT / "bindings/node/raftctl.js"


def raftctl(*words, key=""):
    environment = {**os.environ, "LIBRAFT_CLIENT_KEY": key}
    options = {"capture_output": True, "text": True, "timeout": TIMEOUT_S, "env": environment}
    done = subprocess.run([RAFTCTL, *words], **options)
    return done.returncode, (done.stdout + done.stderr).strip()


@pytest.mark.parametrize(("of_members", "of_client"), [("python", "node"), ("node", "python")])
def test_each_command_applies_once_while_members_are_killed(tmp_path, of_members, of_client):
    cluster_key = libraft.generate_cluster_key()
    key = libraft.generate_client_key(cluster_key, "shop", "tests", "write", 3600)
    with Cluster(tmp_path) as cluster:
        members = [Member(cluster, number) for number in (1, 2, 3)]
        addresses = [member.address for member in members]

        def start(member):
            words = [*PROGRAMS[of_members], member.number, cluster_key, *addresses]
            member.start(*words, cwd=tmp_path)

        def call(*words):
            return raftctl("call", "--endpoints", ",".join(addresses), *words, key=key)

        def wait_for_more_commands():
            for one in members:
                one.wait_for(
                    "it is ready", lambda it=one: not raftctl("ready", "-d", it.directory)[0]
                )
            goal = int(call("count_of", "item-0")[1]) + 20
            client.wait_for("more commands", lambda: int(call("countOf", "item-0")[1]) >= goal)

        for member in members:
            start(member)
        client = Process(cluster, "client")
        client.start(*PROGRAMS[of_client], "client", key, *addresses)
        assert client.read_line() == "LookupError: sold out"
        # One of them leads, and one has the client's pending calls.
        for member in members:
            wait_for_more_commands()
            member.kill()
            start(member)
        wait_for_more_commands()
        client.write_line("stop")
        total = int(client.read_line())
        assert client.read_line() == "done"
        for member in members:
            with libraft.Client.attach(member.directory) as local:
                queries = [b'{"method":"count_of","args":["item-%d"]}' % n for n in range(8)]
                assert (
                    sum(json.loads(local.query(1, one).value)["value"] for one in queries) == total
                )

        assert call("echo", str(10**400)) == (0, str(10**400))
        assert call("add_item", "fig", "2", "-k", "dry_run=true") == (0, "2")
        for _ in range(2):
            assert call("addItem", "fig", "--idempotency-key", "once") == (0, "1")
        # The client has used this key, and has written the call in its own way.
        again = ["--idempotency-key", "trial"]
        assert call("add_item", "é", "2.0", "-k", "dry_run=true", *again) == (0, "2")
        assert "already used" in call("add_item", "é", "2", "-k", "dry_run=false", *again)[1]
        assert call("add_item", "fig", "-1") == (1, "raftctl: LookupError: sold out")
        assert call("missing") == (1, 'raftctl: there is no method "missing"')
        assert "do not fit" in call("count_of", "a", "b")[1]


def test_raftctl_of_npm_ends_in_order_and_passes_on_its_streams_and_signals(tmp_path):
    with Cluster(tmp_path) as cluster:
        server, holder = Member(cluster, 1), Process(cluster, "holder")
        here = ["-d", server.directory]
        member = ["--cluster", "shop", "--node-id", "1", "--members", f"1={server.address}"]
        server.start(RAFTCTL, "serve", *member, *here)
        wait_for("it is ready", lambda: raftctl("ready", *here)[0] == 0)
        assert raftctl("call", *here, "add_item")[0] == 1
        script = "trap 'exit 7' TERM; echo held; while true; do sleep 0.05; done"
        holder.start(RAFTCTL, "lock", *here, "job", "--", "sh", "-c", script)
        assert holder.read_line() == "held"
        assert holder.terminate() == 7
        assert raftctl("lock", *here, "--no-wait", "job", "--", "echo", "free") == (0, "free")
        assert server.terminate() == 0
