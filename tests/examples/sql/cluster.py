"""A cluster of the SQL example, and a client for it."""

import copy
import hashlib
import json
import socket
import sqlite3
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "rig"))
import rig  # noqa: E402
from rig import TIMEOUT_S, wait_for  # noqa: E402


class RefusedError(Exception):
    """The answer was an error. `may_repeat` says whether the request had no effect, and may
    succeed later."""

    def __init__(self, line: str) -> None:
        super().__init__(line)
        self.may_repeat = " retriable " in line


class Member(rig.Member):
    """A process of the example, and a connection to it."""

    def __init__(self, cluster: "Cluster", number: int) -> None:
        super().__init__(cluster, number)
        self.clients_address = cluster.reserve_address()
        self.command = [*cluster.command, *self.node_options(), "--clients", self.clients_address]
        self.connection = None

    def for_another_thread(self) -> "Member":
        """The same process, with a separate connection. Threads that share one would read each
        other's answers."""
        other = copy.copy(self)
        other.connection = None
        return other

    def serve(self, *options: str) -> None:
        """Starts the process, and waits until it serves clients."""
        self.connection = None
        self.start(*self.command, *options)
        self.wait_for("it serves clients", self.answers)

    def answers(self) -> bool:
        try:
            return bool(self.status())
        except OSError:
            return False

    def ask(self, request: str | list) -> list:
        """Returns the rows. Raises OSError if the member is gone."""
        line = request if isinstance(request, str) else json.dumps(request)
        try:
            if not self.connection:
                connected = socket.create_connection(rig.split_address(self.clients_address), TIMEOUT_S)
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
        return sqlite3.connect(f"file:{self.directory}/sql.db?mode=ro", uri=True, timeout=TIMEOUT_S)

    def content(self) -> tuple[int, str]:
        """The index of the last entry, and a hash of all tables but the one that has that index.
        Members may differ in its other indexes."""
        database = self.database()
        database.execute("BEGIN")
        [[applied]] = database.execute("SELECT entry FROM libraft_applied")
        schema = database.execute("SELECT type, name, sql FROM sqlite_schema ORDER BY name").fetchall()
        digest = hashlib.sha256(repr(schema).encode())
        for kind, name, _ in schema:
            if kind == "table" and name != "libraft_applied":
                for row in database.execute(f'SELECT * FROM "{name}"'):
                    digest.update(repr(row).encode())
        database.close()
        return applied, digest.hexdigest()

    def written_bytes(self) -> int:
        lines = Path(f"/proc/{self.pid}/io").read_text().splitlines()
        return int(dict(line.split(": ") for line in lines)["write_bytes"])


class Cluster(rig.Cluster):
    """Three members, and any number that join. `command` is the program with its first
    arguments."""

    def __init__(self, command: list[str], folder: Path) -> None:
        super().__init__(folder)
        self.command, self.options = command, ()
        self.members = [Member(self, number) for number in (1, 2, 3)]
        self.initial = rig.member_options(*self.members)

    def start(self, *options: str) -> None:
        """Starts the first three members. Members that join get the same options."""
        self.options = options
        for member in self.members:
            member.serve(*self.initial, *options)

    def for_another_thread(self) -> "Cluster":
        """The same processes, with separate connections."""
        other = copy.copy(self)
        other.members = [member.for_another_thread() for member in self.members]
        return other

    def running(self) -> list[Member]:
        return [member for member in self.members if member.is_started]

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
                member = member if member and member.is_started else self.running()[0]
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
        member = Member(self, len(self.members) + 1)
        member.serve(*self.options)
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

    def terminate(self) -> None:
        for member in self.running():
            member.terminate()
