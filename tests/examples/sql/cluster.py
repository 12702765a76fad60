"""Processes of the SQL example, and a client for them. They exit with the program that
started them."""

import copy
import ctypes
import hashlib
import json
import os
import signal
import socket
import sqlite3
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
WAIT_S = 60
PAUSE_S = 0.02

sys.path.append(str(ROOT / "tests/examples"))
from cluster_key import new_cluster_key  # noqa: E402

# All members have the same key, and processes inherit it.
os.environ.setdefault("LIBRAFT_CLUSTER_KEY", new_cluster_key())


class RefusedError(Exception):
    """The answer was an error. `may_repeat` says whether the request had no effect, and may
    succeed later."""

    def __init__(self, line: str) -> None:
        super().__init__(line)
        self.may_repeat = " retriable " in line


def wait_for(what: str, condition):
    """Returns the first result that is true."""
    deadline = time.monotonic() + WAIT_S
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {WAIT_S} s for {what}")
        time.sleep(PAUSE_S)
    return result


def end_with_parent() -> None:
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG


class Member:
    """A process of the example. `command` is the program with its first arguments."""

    def __init__(self, command: list[str], folder: Path, number: int) -> None:
        self.command, self.number = command, number
        self.directory = folder / f"member-{number}"
        self.log = folder / f"member-{number}.log"
        # No other process uses these addresses, because they contain this process's id.
        pid = os.getpid()
        self.host = f"127.{1 + (pid >> 16)}.{pid >> 8 & 255}.{pid & 255}"
        self.address = f"{self.host}:{7000 + number}"
        self.process: subprocess.Popen | None = None
        self.connection = None

    def for_another_thread(self) -> "Member":
        """The same process, with a separate connection. Threads that share one would read each
        other's answers."""
        other = copy.copy(self)
        other.connection = None
        return other

    def start(self, *options: str) -> None:
        arguments = ["--node", str(self.number), "--directory", str(self.directory), "--listen", self.address]
        arguments += ["--clients", f"{self.host}:{8000 + self.number}", *options]
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(
                [*self.command, *arguments],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=end_with_parent,
            )
        wait_for(f"member {self.number} to serve clients; see {self.log}", self.answers)

    def answers(self) -> bool:
        if self.process.poll() is not None:
            raise RuntimeError(f"member {self.number} ended: {self.log.read_text()[-2000:]}")
        try:
            return bool(self.status())
        except OSError:
            return False

    def kill(self) -> None:
        self.end(signal.SIGKILL)

    def end(self, signal_number: int = signal.SIGTERM) -> None:
        self.process.send_signal(signal_number)
        self.process.wait(WAIT_S)
        self.process = self.connection = None

    def ask(self, request: str | list) -> list:
        """Returns the rows. Raises OSError if the member is gone."""
        line = request if isinstance(request, str) else json.dumps(request)
        try:
            if not self.connection:
                connected = socket.create_connection((self.host, 8000 + self.number), WAIT_S)
                self.connection = connected.makefile("rwb")
            self.connection.write(line.encode() + b"\n")
            self.connection.flush()
            lines = []
            while not lines or lines[-1].startswith("["):
                lines.append(self.connection.readline().decode())
        except OSError:
            self.connection = None
            raise
        if not lines[-1]:
            self.connection = None
            raise ConnectionResetError("the member is gone")
        if lines[-1].startswith("error"):
            raise RefusedError(lines[-1].strip())
        self.end_line = lines.pop().strip()
        return [json.loads(row) for row in lines]

    def status(self) -> dict[str, str]:
        self.ask(".status")
        return dict(word.split("=") for word in self.end_line.split()[1:])

    def database(self) -> sqlite3.Connection:
        """Opens the database file while the program runs, as `sqlite3 -readonly` does."""
        return sqlite3.connect(f"file:{self.directory}/sql.db?mode=ro", uri=True, timeout=WAIT_S)

    def content(self) -> tuple[int, str]:
        """The index of the last entry, and a hash of all tables."""
        database = self.database()
        database.execute("BEGIN")
        [[applied]] = database.execute("SELECT entry FROM libraft_applied")
        schema = database.execute("SELECT type, name, sql FROM sqlite_schema ORDER BY name").fetchall()
        digest = hashlib.sha256(repr(schema).encode())
        for kind, name, _ in schema:
            for row in database.execute(f'SELECT * FROM "{name}"') if kind == "table" else ():
                digest.update(repr(row).encode())
        database.close()
        return applied, digest.hexdigest()

    def written_bytes(self) -> int:
        lines = Path(f"/proc/{self.process.pid}/io").read_text().splitlines()
        return int(dict(line.split(": ") for line in lines)["write_bytes"])


class Cluster:
    """Three members, and any number that join."""

    def __init__(self, command: list[str], folder: Path, *options: str) -> None:
        self.command, self.folder, self.options = command, folder, options
        self.members = [Member(command, folder, number) for number in (1, 2, 3)]
        self.initial = [word for member in self.members for word in ("--member", f"{member.number}={member.address}")]
        for member in self.members:
            member.start(*self.initial, *options)

    def running(self) -> list[Member]:
        return [member for member in self.members if member.process]

    def leader(self) -> Member:
        def find() -> Member | None:
            leaders = [member for member in self.running() if member.status()["role"] == "leader"]
            return leaders[0] if len(leaders) == 1 else None

        return wait_for("a leader", find)

    def ask(self, request: str | list, member: Member | None = None) -> list:
        """Sends a request to any member. Retries after a broken connection, a retriable error or an
        unknown outcome, so the request must be safe to repeat."""

        def attempt() -> list | None:
            nonlocal member
            try:
                member = member if member and member.process else self.running()[0]
                return [member.ask(request)]
            except OSError:
                return None
            except RefusedError as error:
                if error.may_repeat or " unknown " in str(error):
                    return None
                raise

        return wait_for(f"an answer to {str(request)[:100]}", attempt)[0]

    def order(self, request: str) -> None:
        """Asks the leader for a membership change."""

        def attempt() -> bool:
            try:
                self.leader().ask(request)
                return True
            except (OSError, RefusedError):
                return False

        wait_for(request, attempt)

    def join(self) -> Member:
        """Adds a new member as a voter."""
        member = Member(self.command, self.folder, len(self.members) + 1)
        member.start(*self.options)
        self.order(f".add {member.number} {member.address}")
        self.order(f".promote {member.number}")
        self.members.append(member)
        return member

    def contents(self) -> list[str]:
        """A hash of each member's database, once all have applied the same entries."""

        def hashes() -> list[str] | None:
            found = [member.content() for member in self.running()]
            return [content for _, content in found] if len({applied for applied, _ in found}) == 1 else None

        # After a snapshot, a member's index may be that of an internal libraft entry. After this
        # statement, it is not.
        self.ask("CREATE TABLE IF NOT EXISTS the_end(a)")
        return wait_for("all members to apply the same entries", hashes)

    def end(self) -> None:
        for member in self.running():
            member.end()
