"""The processes of the RocksDB example, and a client for them."""

import os
import socket
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "rig"))
from rig import ROOT, TIMEOUT_S, Cluster, Member, Relay  # noqa: E402

WORK = ROOT / "target/rocksdb"
PROGRAM = WORK / "kv_on_rocksdb"
WARNINGS = "-Wall -Wextra -pedantic -Werror -Wshadow -Wconversion -Wsign-conversion -Wold-style-cast".split()


class Refused(Exception):
    """A request was answered with an error."""


class Client:
    """A connection to a node. Requests may be sent before earlier ones are answered."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT_S)
        self.answers = self.socket.makefile("rb")

    def send(self, line: str, value: bytes = b"") -> None:
        self.socket.sendall(line.encode() + b"\n" + value)

    def receive(self) -> list[str]:
        line = self.answers.readline().decode()
        if not line:
            raise ConnectionError("the node has closed the connection")
        if line.startswith("error"):
            raise Refused(line.strip())
        return line.split()

    def ask(self, line: str, value: bytes = b"") -> list[str]:
        self.send(line, value)
        return self.receive()

    def put(self, key: str, value: bytes) -> int:
        """Puts a value, and retries if the leader changed meanwhile. Returns the index."""
        while True:
            try:
                return int(self.ask(f"put {len(value)} {key}", value)[1])
            except Refused as refusal:
                if " unknown " not in str(refusal) and " retriable " not in str(refusal):
                    raise

    def get(self, key: str, request: str = "get") -> bytes | None:
        answer = self.ask(f"{request} {key}")
        return self.answers.read(int(answer[1]) + 1)[:-1] if answer[0] == "value" else None


class Node(Member):
    """A process of the example, and a connection to it."""

    def __init__(self, cluster: Cluster, number: int, *options: object) -> None:
        super().__init__(cluster, number)
        self.command = [PROGRAM, *self.node_options(), *options]

    def put_behind_relay(self, cluster: Cluster) -> Relay:
        """Makes the others reach it through a relay. Call it before the first start."""
        relay = Relay(cluster, self.address)
        self.address = relay.address
        self.command += ["--advertise", relay.address]
        return relay

    def serve(self, *options: object) -> None:
        """Starts the process, and connects to it. The options also apply to later starts."""
        self.command += options
        self.start(*self.command)
        # kv: node 1 at ADDRESS serves clients on port PORT
        self.port = int(self.read_line().split()[-1])
        self.client = Client(self.port)

    def stopped(self, command: str, *options: str) -> tuple[int, str]:
        """Runs a command for the stopped node. Returns its exit status and its output."""
        words = [str(word) for word in (*self.command, "--stopped", command, *options)]
        done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT_S)
        return done.returncode, done.stdout + done.stderr

    def status(self, name: str) -> int:
        return int(dict(word.split("=", 1) for word in self.client.ask("status")[1:])[name])

    def state(self, index: int) -> list[str]:
        return self.client.ask(f"state {index}")


def build(library: Path) -> None:
    (WORK / "lib").mkdir(parents=True, exist_ok=True)
    shared = WORK / "lib/libraft.so.1"
    shared.unlink(missing_ok=True)
    shared.symlink_to(library / "libraft.so")
    flags = ["-std=c++17", *os.environ.get("CXXFLAGS", "-O1").split(), *WARNINGS, f"-I{ROOT}/include"]
    libraries = [shared, f"-Wl,-rpath,{WORK}/lib", "-pthread", "-lrocksdb"]
    subprocess.run(["g++", *flags, ROOT / "examples/cpp/kv_on_rocksdb.cpp", "-o", PROGRAM, *libraries], check=True)


def expect_refusal(request, words: str) -> None:
    try:
        answer = request()
    except Refused as refusal:
        assert words in str(refusal), refusal
    else:
        raise AssertionError(f"expected an error with '{words}', not {answer}")


passed = 0


def ok(sentence: str) -> None:
    global passed
    passed += 1
    print(f"ok {sentence}", flush=True)
