"""The processes of the RocksDB example: its nodes, its client, and raftctl."""

import os
import signal
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "rig"))
from rig import ROOT, TIMEOUT_S, Cluster, Member, Relay, wait_for  # noqa: E402

WORK = ROOT / "target/rocksdb"
PROGRAM = WORK / "kv_on_rocksdb"
CLIENT = WORK / "rocksdb_client"
FILES = WORK / "rocksdb_files"
WARNINGS = "-Wall -Wextra -pedantic -Werror -Wshadow -Wconversion -Wsign-conversion -Wold-style-cast".split()


class Refused(Exception):
    """A request was answered with an error."""


def quoted(word: str | bytes) -> bytes:
    data = word.encode() if isinstance(word, str) else word
    return b'"' + data.replace(b"\\", b"\\\\").replace(b'"', b'\\"') + b'"'


def raftctl(cluster: Cluster, *words: object) -> str:
    command = [str(word) for word in (WORK / "raftctl", *words)]
    done = subprocess.run(command, env=cluster.environment, capture_output=True, text=True, timeout=TIMEOUT_S)
    if done.returncode != 0:
        raise Refused(done.stderr)
    return done.stdout


class Client:
    """A process of rocksdb_client, with a key that may write. It ends when its input does."""

    def __init__(self, node: "Node") -> None:
        """It is given only the address of `node`, which must run."""
        key = raftctl(node.cluster, "client-key", "--cluster", "kv-on-rocksdb", "--name", "test", "--role", "write")
        self.process = subprocess.Popen([CLIENT, node.address, str(node.regions)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, env={**os.environ, "LIBRAFT_CLIENT_KEY": key.strip()})

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.communicate(timeout=TIMEOUT_S)

    def ask(self, name: str, *words: str | bytes) -> list[str]:
        """Returns the first line of the answer."""
        self.process.stdin.write(b" ".join([name.encode(), *map(quoted, words), b"\n"]))
        self.process.stdin.flush()
        line = self.process.stdout.readline().decode()
        if not line:
            raise ConnectionError("the client has ended")
        if line.startswith("error"):
            raise Refused(line.strip())
        return line.split()

    def insist(self, name: str, *words: str | bytes) -> list[str]:
        """Like `ask`, for a command that is safe to repeat after an unknown outcome."""
        def attempt() -> list[str] | None:
            try:
                return self.ask(name, *words)
            except Refused as refusal:
                if " unknown " not in str(refusal) and " retriable " not in str(refusal):
                    raise
                return None

        return wait_for(f"an answer to {name}", attempt)

    def put(self, key: str, value: bytes) -> int:
        """Returns the index of the entry."""
        return int(self.insist("put", key, value)[1])

    def get(self, key: str) -> bytes | None:
        answer = self.insist("get", key)
        return None if answer == ["none"] else self.process.stdout.read(int(answer[1]) + 1)[:-1]

    def keys(self, region: int, first: str) -> list[str]:
        count = int(self.insist("keys", str(region), first)[1])
        return [self.process.stdout.readline().decode()[:-1] for _ in range(count)]


class Node(Member):
    """A process of kv_on_rocksdb."""

    def __init__(self, cluster: Cluster, number: int, regions: int, *options: object) -> None:
        super().__init__(cluster, number)
        self.cluster, self.regions = cluster, regions
        self.command = [PROGRAM, *self.node_options(), "--regions", regions, *options]

    def put_behind_relay(self, cluster: Cluster) -> Relay:
        """Makes the others reach it through a relay. Call it before the first start."""
        relay = Relay(cluster, self.address)
        self.address = relay.address
        self.command += ["--advertise", relay.address]
        return relay

    def serve(self, *options: object) -> None:
        """Starts the process, and waits until it listens. Later starts keep the options."""
        self.command += options
        self.start(*self.command)
        self.read_line()

    def raftctl(self, *words: object) -> str:
        return raftctl(self.cluster, *words, "--directory", self.directory / "raft")

    def stopped(self, command: str, *options: str) -> tuple[int, str]:
        """Runs a command for the stopped node. Returns its exit status and its output."""
        words = [str(word) for word in (*self.command, "--stopped", command, *options)]
        done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT_S)
        return done.returncode, done.stdout + done.stderr

    def report(self, request: signal.Signals = signal.SIGUSR2) -> dict[int, dict[str, int]]:
        """What its database has of each region. SIGUSR1 leaves out what takes a scan."""
        os.kill(self.pid, request)
        lines = (self.read_line().split() for _ in range(self.regions))
        fields = ({name: int(value) for name, value in (word.split("=") for word in line)} for line in lines)
        return {of["region"]: of for of in fields}

    def status(self, name: str) -> int:
        return self.report(signal.SIGUSR1)[1][name]

    def state(self, index: int) -> tuple[int, int]:
        """The count and the hash of the keys of region 1, once it has applied `index`."""
        wait_for(f"node {self.number} applies {index}", lambda: self.status("applied") >= index)
        region = self.report()[1]
        return region["keys"], region["hash"]


def build(library: Path) -> None:
    (WORK / "lib").mkdir(parents=True, exist_ok=True)
    shared = WORK / "lib/libraft.so.1"
    for link, name in ((shared, "libraft.so"), (WORK / "raftctl", "raftctl")):
        link.unlink(missing_ok=True)
        link.symlink_to(library / name)
    flags = ["-std=c++23", *os.environ.get("CXXFLAGS", "-O1").split(), *WARNINGS, f"-I{ROOT}/include"]
    for program, libraries in ((PROGRAM, ["-lrocksdb"]), (CLIENT, []), (FILES, ["-lrocksdb"])):
        source = ROOT / f"examples/cpp/{program.name}.cpp"
        subprocess.run(["g++", *flags, source, "-o", program, shared, f"-Wl,-rpath,{WORK}/lib", "-pthread", *libraries], check=True)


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
