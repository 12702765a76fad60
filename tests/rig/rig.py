"""The rig for Python tests that run clusters of processes: see docs/internals/testing.md."""

import contextlib
import ctypes
import hashlib
import os
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Self

ROOT = Path(__file__).resolve().parents[2]
# The timeout of every wait, long enough for a busy host.
TIMEOUT_S = 120

_PR_SET_PDEATHSIG = 1
# Looked up now, because a forked child of a program with threads must not call the dynamic linker.
_prctl = ctypes.CDLL(None).prctl


def die_with_parent() -> None:
    """Makes the kernel kill the calling process when the thread that started it ends."""
    _prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


def wait_for[Result](
    what: str, condition: Callable[[], Result | None], pause_s: float = 0.02
) -> Result:
    """Polls `condition`, and returns its first true result. Raises TimeoutError after TIMEOUT_S."""
    deadline = time.monotonic() + TIMEOUT_S
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {TIMEOUT_S} s for: {what}")
        time.sleep(pause_s)
    return result


@contextlib.contextmanager
def work_folder(name: str) -> Iterator[Path]:
    """A new folder under target/tmp. It is deleted afterwards, unless the block raises."""
    (ROOT / "target/tmp").mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=ROOT / "target/tmp"))
    try:
        yield folder
    except BaseException:
        print(f"the data and the logs are kept in {folder}", file=sys.stderr)
        raise
    shutil.rmtree(folder)


def used_bytes(folder: Path, *skipped: str) -> int:
    """The space of the files below `folder`, each counted once, without folders of these names."""
    sizes = {}
    for parent, folders, names in os.walk(folder):
        folders[:] = set(folders) - set(skipped)
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                status = os.lstat(Path(parent, name))
                sizes[status.st_ino] = status.st_blocks * 512
    return sum(sizes.values())


def killed_at(call: str, *paths: Path) -> list[str]:
    """Put before a command, this kills it when it begins a system call on one of `paths`. `call`
    is a regular expression for its name."""
    options = [f"--trace=/^({call})$", f"--inject=/^({call})$:signal=KILL"]
    options += [f"--trace-path={path}" for path in paths]
    return ["strace", "-D", "-f", "-qqq", "-o", os.devnull, *options]


def split_address(address: str) -> tuple[str, int]:
    """Converts HOST:PORT to the form that `socket` takes."""
    host, _, port = address.rpartition(":")
    return host, int(port)


def _new_cluster_key() -> str:
    """Generates a key like `raftctl cluster-key`, so that raftctl need not be built."""
    prefix, key = "libraft-key-1-", secrets.token_bytes(32)
    return prefix + (key + hashlib.sha256(prefix.encode() + key).digest()[:4]).hex()


class Cluster:
    """Owns the processes and the addresses of a test. The end of its `with` block kills the
    processes and releases the addresses.

    Processes inherit `environment`, which holds a new key as LIBRAFT_CLUSTER_KEY.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.environment = {**os.environ, "LIBRAFT_CLUSTER_KEY": _new_cluster_key()}
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def reserve_address(self) -> str:
        """Returns HOST:PORT, for a server that sets SO_REUSEADDR.

        A socket that does not listen holds the port, so the system assigns it to no other
        program, even while the server is down.
        """
        holder = self._cleanup.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{holder.getsockname()[1]}"

    def closing(self, listener: socket.socket) -> socket.socket:
        """Closes a listening socket with the cluster, and wakes a thread that accepts on it."""
        self._cleanup.enter_context(listener)
        self._cleanup.callback(listener.shutdown, socket.SHUT_RDWR)
        return listener

    def spawn(
        self,
        command: list[str],
        output: Path,
        log: Path,
        cwd: Path | None,
        pass_fds: Sequence[int] = (),
    ) -> subprocess.Popen[bytes]:
        """Starts a child that appends its standard output and error to two files. Tests use
        `Process.start` instead."""
        with output.open("ab") as stdout, log.open("ab") as stderr:
            child = subprocess.Popen(
                command,
                cwd=cwd,
                env=self.environment,
                stdin=subprocess.PIPE,
                stdout=stdout,
                stderr=stderr,
                pass_fds=pass_fds,
                preexec_fn=die_with_parent,
            )
        self._cleanup.enter_context(child)
        self._cleanup.callback(child.kill)
        return child


class Relay:
    """Forwards connections to `target`, and counts the bytes that are sent there. A node that
    advertises the relay's address gets all its snapshots through it."""

    def __init__(self, cluster: Cluster, target: str) -> None:
        self.sent_bytes = 0
        self._target = split_address(target)
        self._lock = threading.Lock()
        self._alarm: tuple[int, Callable[[], object]] | None = None
        listener = cluster.closing(socket.create_server(("127.0.0.1", 0)))
        self.address = f"127.0.0.1:{listener.getsockname()[1]}"
        threading.Thread(target=self._accept, args=(listener,), daemon=True).start()

    def call_after(self, more_bytes: int, action: Callable[[], object]) -> None:
        """Calls `action` on a thread of the relay, which forwards nothing more meanwhile."""
        with self._lock:
            self._alarm = (self.sent_bytes + more_bytes, action)

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):  # the cluster has closed the listener
            while True:
                threading.Thread(
                    target=self._serve, args=listener.accept()[:1], daemon=True
                ).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(self._target) as server:
            answers = threading.Thread(target=self._copy, args=(server, client, False), daemon=True)
            answers.start()
            self._copy(client, server, True)
            answers.join()

    def _copy(self, source: socket.socket, sink: socket.socket, is_counted: bool) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if is_counted:
                    self._count(len(data))
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)  # also ends the other direction

    def _count(self, size_bytes: int) -> None:
        with self._lock:
            self.sent_bytes += size_bytes
            if self._alarm and self.sent_bytes >= self._alarm[0]:
                self._alarm[1]()
                self._alarm = None


class Process:
    """A program that can be started, killed and started again.

    Its standard output goes to NAME.out in the cluster's folder, and its standard error to
    NAME.log. Start it from the main thread, because it dies with the thread that started it.
    """

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.name = name
        self._cluster = cluster
        self._output = cluster.folder / f"{name}.out"
        self._log = cluster.folder / f"{name}.log"
        self._child: subprocess.Popen[bytes] | None = None
        self._read_bytes = 0

    @property
    def is_started(self) -> bool:
        """True from `start` until `kill` or `terminate`, even if the process has crashed."""
        return self._child is not None

    @property
    def pid(self) -> int:
        return self._started().pid

    def start(
        self, *command: object, cwd: Path | None = None, pass_fds: Sequence[int] = ()
    ) -> None:
        """Runs `command`, and does not wait until it is ready."""
        assert not self.is_started, f"{self.name} is already started"
        self._read_bytes = self._output.stat().st_size if self._output.exists() else 0
        words = [str(word) for word in command]
        self._child = self._cluster.spawn(words, self._output, self._log, cwd, pass_fds)

    def kill(self) -> None:
        """Sends SIGKILL, and waits until the process has exited."""
        self._stop(signal.SIGKILL)

    def terminate(self) -> int:
        """Sends SIGTERM, waits until the process has exited, and returns its exit status."""
        return self._stop(signal.SIGTERM)

    def interrupt(self) -> int:
        """Like `terminate`, with the signal of Ctrl-C."""
        return self._stop(signal.SIGINT)

    def wait_for[Result](self, what: str, condition: Callable[[], Result | None]) -> Result:
        """Like the function `wait_for`, but fails as soon as the process exits. The error quotes
        the end of the process's output."""

        def checked() -> Result | None:
            status = self._started().poll()
            result = condition()
            if not result and status is not None:
                raise RuntimeError(f"{self.name} exited with {status} before: {what}{self._tail()}")
            return result

        try:
            return wait_for(what, checked, pause_s=0.005)
        except TimeoutError as timeout:
            raise TimeoutError(f"{self.name}: {timeout}{self._tail()}") from None

    def wait_until_killed(self) -> None:
        """For a process that was started with `killed_at`."""
        status = self._started().wait(TIMEOUT_S)
        assert status == -signal.SIGKILL, f"{self.name} exited with {status}{self._tail()}"
        self._child = None

    def bytes_passed_to_write(self) -> int:
        lines = Path(f"/proc/{self.pid}/io").read_text().splitlines()
        return int(dict(line.split(": ") for line in lines)["wchar"])

    def check_alive(self) -> None:
        """Fails if the process has exited. The error quotes the end of its output."""
        if (status := self._started().poll()) is not None:
            raise RuntimeError(f"{self.name} exited with {status}{self._tail()}")

    def output(self) -> str:
        """The standard output of all its runs so far."""
        return self._output.read_text(errors="replace")

    def write_line(self, line: str) -> None:
        """Sends a line to its standard input."""
        stdin = self._started().stdin
        assert stdin
        os.write(stdin.fileno(), f"{line}\n".encode())

    def read_line(self) -> str:
        """Waits for the next line of the standard output of this run."""

        def whole_line() -> bytes | None:
            with self._output.open("rb") as output:
                output.seek(self._read_bytes)
                line = output.readline()
            return line if line.endswith(b"\n") else None

        line = self.wait_for("a line of output", whole_line)
        self._read_bytes += len(line)
        return line.decode().rstrip("\n")

    def _started(self) -> subprocess.Popen[bytes]:
        assert self._child, f"{self.name} is not started"
        return self._child

    def _stop(self, signal_number: int) -> int:
        child = self._started()
        child.send_signal(signal_number)
        status = child.wait(TIMEOUT_S)
        self._child = None
        return status

    def _tail(self) -> str:
        files = (self._output, self._log)
        return "".join(f"\n{file}:\n{file.read_text(errors='replace')[-2000:]}" for file in files)


class Member(Process):
    """A process that runs a node. It keeps its address and its directory across restarts."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        super().__init__(cluster, f"member-{number}")
        self.number = number
        self.address = cluster.reserve_address()
        self.directory = cluster.folder / self.name

    def node_options(self) -> list[str]:
        """The options by which the examples name a node."""
        directory = str(self.directory)
        return ["--node", str(self.number), "--directory", directory, "--listen", self.address]


def member_options(*members: Member) -> list[str]:
    """The options by which the examples name the initial members of a group."""
    return [word for one in members for word in ("--member", f"{one.number}={one.address}")]
