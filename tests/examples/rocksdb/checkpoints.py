"""Tests examples/cpp/rocksdb_files.cpp: a lagging member receives the files of a checkpoint."""

import json
import os

from nodes import FILES, Refused, ok, raftctl
from rig import Cluster, Member, killed_at, used_bytes, wait_for

KEYS = 64


class Node(Member):
    def serve(self, addresses: list[str], prefix: list[str] | None = None) -> None:
        self.start(*prefix or [], FILES, self.directory, self.number, *addresses)

    def ask(self, line: str) -> str:
        """Repeats a line until it succeeds."""

        def attempt() -> str | None:
            self.write_line(line)
            answer = self.read_line()
            return answer if answer.startswith("ok ") else None

        return wait_for(f"an answer to {line[:20]}", attempt)[3:]


def test(cluster: Cluster) -> None:
    one, two, member = nodes = [Node(cluster, number) for number in (1, 2, 3)]
    addresses, state = [node.address for node in nodes], member.directory / "state"

    def control(node: Node, *words: str) -> str:
        return raftctl(cluster, *words, "--directory", node.directory / "raft")

    def status(node: Node) -> dict:
        try:
            return json.loads(control(node, "status", "--json"))["groups"][0]["status"]
        except (Refused, IndexError):  # it is starting
            return {}

    def leave_behind(version: str) -> None:
        member.ask("version")
        control(member, "snapshot")
        member.kill()
        one.ask(f"version={version}")
        needed = status(one)["last_index"]

        def is_compacted(node: Node) -> bool:
            node.ask("other=1")
            control(node, "snapshot")
            return status(node)["first_index"] > needed

        for node in (one, two):
            wait_for("the log to be compacted", lambda: is_compacted(node))

    for node in nodes:
        node.serve(addresses)
    values = [os.urandom(1 << 19).hex() for _ in range(KEYS)]
    for key, value in enumerate(values):
        one.ask(f"{key}={value}")
    member.ask("version")
    control(member, "backup", cluster.folder / "archive")  # moves RocksDB's log into tables

    leave_behind("1")
    member.serve(addresses)
    peak_bytes, needed = 0, status(one)["first_index"]

    def has_switched() -> bool:
        nonlocal peak_bytes
        peak_bytes = max(peak_bytes, used_bytes(member.directory, "log"))
        return not (state / "db-0").exists()

    wait_for("the member to restore a snapshot", has_switched, pause_s=0)
    wait_for("the member to catch up", lambda: status(member).get("applied_index", 0) >= needed)
    peak, written = (it / used_bytes(state) for it in (peak_bytes, member.bytes_passed_to_write()))
    print(f"   {peak:.2f} times the state at the peak, and {written:.2f} written", flush=True)
    assert peak < 2.25 and written < 1.4
    assert member.ask("version") == "1"
    ok("a member that lags needs twice its state, and writes the files of a checkpoint once")

    for version, has_switched_before in (("2", False), ("3", True)):
        leave_behind(version)
        [old] = state.glob("db-*")
        if has_switched_before:
            member.serve(addresses, killed_at("rmdir|unlinkat", old))
        else:
            member.serve(addresses, killed_at("rename|renameat2?", state / "scratch/received"))
        member.wait_until_killed()
        assert len(list(state.glob("db-*"))) == 1 + has_switched_before
        member.serve(addresses)
        assert member.ask("version") == version
        assert all(member.ask(str(key)) == value for key, value in enumerate(values))
        assert len(list(state.glob("db-*"))) == 1 and not any((state / "scratch").iterdir())
    ok("a member that is killed before or after its switch gets the new state, and leaves nothing behind")
