"""A replicated SQLite database: you write one function, which gets a connection and a command.

    class Bank(libraft.sqlite.SqliteStateMachine):
        schema = "CREATE TABLE payments(account TEXT, cents INTEGER CHECK (cents > 0))"

        def execute(self, connection, command):
            return connection.execute("INSERT INTO payments VALUES (?, ?)", command).lastrowid

    machine = Bank("data/bank.db")
    bank = libraft.sqlite.Database(node.start_group(1, machine, initial_members=...), machine)
    bank.propose(["alice", 500], idempotency_key="order-17")
    with bank.read() as connection:
        print(connection.execute("SELECT sum(cents) FROM payments").fetchone())

Other processes use a DatabaseClient. docs/guides/sqlite.md has the guarantees and their limits.
Experimental: this interface may change in any release. Its files and entries stay readable.
"""

from libraft.objects import CommandError
from libraft.sqlite.database import AnyDatabase, Database, DatabaseClient
from libraft.sqlite.encoding import decode_result, encode_command
from libraft.sqlite.machine import SqliteStateMachine
from libraft.sqlite.state import Context

__all__ = [
    "AnyDatabase",
    "CommandError",
    "Context",
    "Database",
    "DatabaseClient",
    "SqliteStateMachine",
    "decode_result",
    "encode_command",
]
