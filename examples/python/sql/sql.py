#!/usr/bin/env python3
r"""sql: SQLite, replicated. Every process has the whole database in a file.

Changes go through libraft, which passes them to every process in the same order (Sql.execute).
They are safe as long as a majority of the processes survives. A client may connect to any process.
libraft.sqlite does the rest: the applied index, snapshots, and `now` and random() in SQL.

Three processes form a group. Give each the same three --member, at every start:

    M="--member 1=127.0.0.1:7001 --member 2=127.0.0.1:7002 --member 3=127.0.0.1:7003"
    sql.py --node 1 --directory data-1 --listen 127.0.0.1:7001 --clients 127.0.0.1:8001 $M
    sql.py --node 2 --directory data-2 --listen 127.0.0.1:7002 --clients 127.0.0.1:8002 $M
    sql.py --node 3 --directory data-3 --listen 127.0.0.1:7003 --clients 127.0.0.1:8003 $M

A process that joins later starts without --member. Ask the leader to add it:

    sql.py --node 4 --directory data-4 --listen 127.0.0.1:7004 --clients 127.0.0.1:8004
    printf '.add 4 127.0.0.1:7004\n.promote 4\n' | nc -N 127.0.0.1 8001

The requests and answers are those of examples/c/sql.c, which explains them, and what keeps the
databases equal. Do not mix processes of both in one cluster: this one makes other random numbers.
"""

import argparse
import json
import logging
import os
import re
import signal
import socketserver
import sqlite3
import sys
import threading
from pathlib import Path
from typing import Any

import libraft
from libraft import Change
from libraft.sqlite import CommandError, Database, SqliteStateMachine

LINE_BYTES_MAX = 4 << 20
VALUE_BYTES_MAX = 16 << 20
RESULT_BYTES_MAX = 1 << 20  # of a change, such as INSERT ... RETURNING
ROWS_BYTES_MAX = 64 << 20  # of a SELECT
# Only these are tried on this process's own database, which may be stale. A change that has nothing
# to do there, such as DROP TABLE IF EXISTS, would succeed without reaching the other processes.
QUERY = re.compile(r"\s*(EXPLAIN|SELECT|VALUES|WITH)", re.IGNORECASE)

to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=bytes.hex).encode


class Sql(SqliteStateMachine):
    """The state machine. A command is a client's request, and its result is the answer."""

    def execute(self, connection: sqlite3.Connection, command: str) -> bytes:
        before = connection.total_changes
        rows = run(connection, command, is_query=False)
        return f"{rows}ok {self.context.index} {connection.total_changes - before}\n".encode()

    def configure(self, connection: sqlite3.Connection) -> None:
        connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, VALUE_BYTES_MAX)


def run(connection: sqlite3.Connection, request: str, *, is_query: bool) -> str:
    """Runs SQL, [SQL, PARAMETER ...], or a list of these. Returns a line for each row."""
    parsed: list[Any] = json.loads(request) if request.startswith("[") else [request]
    lines, length, bytes_max = [], 0, ROWS_BYTES_MAX if is_query else RESULT_BYTES_MAX
    for sql, *parameters in parsed if isinstance(parsed[0], list) else [parsed]:
        if is_query and not QUERY.match(sql):
            raise sqlite3.OperationalError("this is no query")
        for row in connection.execute(sql, parameters):
            lines.append(to_json(row) + "\n")
            length += len(lines[-1])
            if length > bytes_max:
                raise ValueError("too many rows; use LIMIT")
    return "".join(lines)


def refusal(message: str) -> bytes:
    return f"error SQL rejected final {message}".replace("\n", " ").encode() + b"\n"


# ---------------------------------------------------------------- the requests of clients


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, address: tuple[str, int], database: Database) -> None:
        super().__init__(address, Client)
        self.database = database


class Client(socketserver.StreamRequestHandler):
    server: Server
    disable_nagle_algorithm = True

    def handle(self) -> None:
        # A line that is longer than any request, or cut off, ends the connection.
        while (line := self.rfile.readline(LINE_BYTES_MAX)).endswith(b"\n"):
            if request := line.decode(errors="replace").strip():
                self.wfile.write(self.answer(request))

    def answer(self, request: str) -> bytes:
        try:
            if not request.startswith("."):
                return self.run(request, local=True)
            name, _, arguments = request.partition(" ")
            return self.command(name, arguments)
        except CommandError as error:
            return refusal(error.message)
        except libraft.Error as error:
            message = str(error.message).replace("\n", " | ")
            again = "retriable" if error.retriable else "final"
            return f"error {error.code.name} {error.outcome} {again} {message}\n".encode()
        except ValueError as error:
            return f"error INVALID_ARGUMENT rejected final {error}\n".encode()

    def run(self, request: str, *, local: bool) -> bytes:
        with self.server.database.read(local=local) as connection:
            try:
                return f"{run(connection, request, is_query=True)}ok\n".encode()
            except sqlite3.Error:
                pass  # it is a change, or names a table that this process does not have yet
            except (ArithmeticError, LookupError, RecursionError, TypeError, ValueError) as error:
                return refusal(str(error))
        return bytes(self.server.database.propose(request))

    def command(self, name: str, arguments: str) -> bytes:
        group = self.server.database.group
        node, _, address = arguments.partition(" ")
        if name == ".linearizable":
            return self.run(arguments, local=False)
        if name == ".status":
            now = group.status()
            leader = now.leader.node_id if now.leader else 0
            return (
                f"ok role={now.role} term={now.term} leader={leader} first={now.first_index} "
                f"last={now.last_index} commit={now.commit_index} applied={now.applied_index} "
                f"snapshot={now.snapshot_index}\n"
            ).encode()
        if name == ".members":
            rows = [[member.node_id, member.role, member.address] for member in group.members()]
            return "\n".join([*map(json.dumps, rows), "ok\n"]).encode()
        if name == ".transfer":
            group.transfer_leadership(int(node)).result()
        elif name == ".add":
            group.change_membership([Change.add_learner(int(node), address)]).result()
        elif name in (".promote", ".remove"):
            change = Change.promote if name == ".promote" else Change.remove
            group.change_membership([change(int(node))]).result()
        else:
            raise ValueError(
                "there are .linearizable, .status, .members, .add, .promote, .remove and .transfer"
            )
        return b"ok\n"


# ---------------------------------------------------------------- the program


def read_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="sql", allow_abbrev=False)
    parser.add_argument("--node", type=int, required=True, metavar="N")
    parser.add_argument("--directory", type=Path, required=True, metavar="DIR")
    parser.add_argument("--listen", default="127.0.0.1:0", metavar="HOST:PORT")
    parser.add_argument("--clients", required=True, metavar="HOST:PORT")
    parser.add_argument("--member", action="append", default=[], metavar="N=HOST:PORT")
    parser.add_argument("--snapshot-entries", type=int, default=100_000, metavar="N")
    parser.add_argument("--retained-entries", type=int, default=10_000, metavar="N")
    return parser.parse_args()


def main() -> None:
    arguments = read_arguments()
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="sql: %(name)s: %(message)s")
    # Block these signals before any thread starts, because `sigwait` below waits for them.
    ending = {signal.SIGTERM, signal.SIGINT}
    signal.pthread_sigmask(signal.SIG_BLOCK, ending)
    machine = Sql(arguments.directory / "sql.db")
    members = [member.split("=", 1) for member in arguments.member]
    host, _, port = arguments.clients.rpartition(":")
    with libraft.Node.open(
        cluster="sql",
        node_id=arguments.node,
        directory=arguments.directory / "raft",
        listen_address=arguments.listen,
        # The same secret for all processes: raftctl cluster-key
        cluster_key=os.environ.get("LIBRAFT_CLUSTER_KEY", ""),
    ) as node:
        group = node.start_group(
            1,
            machine,
            initial_members={int(number): address for number, address in members},
            snapshot_entries=arguments.snapshot_entries,
            retained_entries=arguments.retained_entries,
        )
        with Server((host, int(port)), Database(group, machine)) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            signal.sigwait(ending)
            server.shutdown()


if __name__ == "__main__":
    main()
