"""Proposals and reads: the program's side of a replicated database, on a member or a client."""

import abc
import contextlib
import os
import sqlite3
import time
import uuid
from collections.abc import AsyncGenerator, AsyncIterator, Generator, Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

from libraft._libraft import DEFAULT, Completion, Future, submit
from libraft._values import Duration
from libraft.calls import AsyncClient, Client, Group, QueryWatch
from libraft.exceptions import ArgumentTypeError, RefusedError, UnavailableError
from libraft.records import Code, QueryAnswer
from libraft.sqlite import encoding, loading, queries, steps
from libraft.sqlite.encoding import Basis, Position, Proposal
from libraft.sqlite.machine import SqliteStateMachine, not_open, refuse_in_execute
from libraft.sqlite.queries import Parameters, Rows
from libraft.sqlite.steps import Steps, deadline_after
from libraft.sqlite.window import LENGTH_MS_DEFAULT


class AnyDatabase(abc.ABC):
    """The calls that a Database and a DatabaseClient have in common."""

    def propose(
        self,
        command: Any,
        *,
        idempotency_key: str | None = None,
        since: str | None = None,
        timeout: Duration | None = 30.0,
    ) -> Any:
        """Has the leader execute a command, and returns its result once that is committed.

        Retries what had no effect, for example while the group forms. With a key it also retries
        after an unknown outcome.

        Args:
            command: Bytes, or a value that JSON can hold. `execute` gets it as `json.loads` returns
                it, with the keys of dictionaries sorted.
            idempotency_key: 1 to 1,024 bytes of UTF-8. Within the window, a repetition through any
                member is not executed, and gets the first result or CommandError.
            since: What `mark` returned before the first attempt with this key. With it, the command
                is never executed twice, even after the window. Without it, a call after the window
                is a new command.
            timeout: How many seconds to wait in all. None means no limit.

        Raises:
            CommandError: `execute` raised an exception. The command changed nothing.
            UsageError: An argument is wrong, or the key was used for another command.
            UnavailableError: The time is up, and the command had no effect.
            OutcomeUnknownError: The command may have been executed. Repeat it with the same key and
                `since`. But after Code.OUTCOME_LOST its key may have expired: check the database.
            Error: The group has stopped or failed on this node, or the client cannot use it.
        """
        return steps.run(self._propose(command, idempotency_key, since, deadline_after(timeout)))

    async def apropose(
        self,
        command: Any,
        *,
        idempotency_key: str | None = None,
        since: str | None = None,
        timeout: Duration | None = 30.0,
    ) -> Any:
        """Like `propose`, but awaitable. If its task is cancelled, the outcome is unknown."""
        deadline = deadline_after(timeout)
        return await steps.arun(self._propose(command, idempotency_key, since, deadline))

    def mark(self, *, timeout: Duration | None = 30.0) -> str:
        """Returns the group's present position in the log, as a short text.

        Take it before the first attempt of a command, store it with the idempotency key, and pass
        it as `since` to every attempt, on any member. It waits and fails like a linearizable read,
        because a command with the position of a member that lags might never be executed.
        """
        return str(steps.run(self._position(deadline_after(timeout))))

    async def amark(self, *, timeout: Duration | None = 30.0) -> str:
        """Like `mark`, but awaitable."""
        return str(await steps.arun(self._position(deadline_after(timeout))))

    def query(
        self, sql: str, parameters: Parameters = (), *, timeout: Duration | None = 30.0
    ) -> Rows:
        """Runs one statement that only reads, and returns its rows as tuples. It is linearizable.

        Commands continue meanwhile. The statement may run for 2 s. Its rows may have 256 columns,
        and 4 MiB as JSON; so may each value that it reads.

        Raises:
            StateMachineError: With Code.QUERY_FAILED: the statement is wrong, writes, or exceeds
                a limit.
            UnavailableError: The group did not answer within `timeout` seconds.
        """
        return steps.run(self._query(sql, parameters, deadline_after(timeout)))

    async def aquery(
        self, sql: str, parameters: Parameters = (), *, timeout: Duration | None = 30.0
    ) -> Rows:
        """Like `query`, but awaitable."""
        return await steps.arun(self._query(sql, parameters, deadline_after(timeout)))

    def watch(self, sql: str, parameters: Parameters = ()) -> Generator[Rows]:
        """Yields the rows of a `query` at once, and again when they differ. It may skip states."""
        refuse_in_execute()
        with self._watch(queries.encode(sql, parameters)) as answers:
            for answer in answers:
                yield queries.decode_rows(answer.value)

    async def awatch(self, sql: str, parameters: Parameters = ()) -> AsyncGenerator[Rows]:
        """Like `watch`, for `async for`."""
        refuse_in_execute()
        async with self._watch(queries.encode(sql, parameters)) as answers:
            async for answer in answers:
                yield queries.decode_rows(answer.value)

    def vacuum(self, *, timeout: Duration | None = None) -> None:
        """Has all members give back the space of deleted rows, and returns once one has.

        Commands wait meanwhile. Each member needs room for two copies of the remaining data. Its
        file shrinks as soon as no read is open. No row and no rowid changes, also after a crash.

        Raises:
            CommandError: The leader has failed, for example for lack of space. Such a member
                logs a warning, and continues with its file as it was.
            OutcomeUnknownError: The time is up, or the member is lost. The vacuum may continue.
        """
        steps.run(self._vacuum(deadline_after(timeout)))

    async def avacuum(self, *, timeout: Duration | None = None) -> None:
        """Like `vacuum`, but awaitable."""
        await steps.arun(self._vacuum(deadline_after(timeout)))

    def load(self, path: str | os.PathLike[str], *, timeout: Duration | None = None) -> None:
        """Makes a copy of a SQLite file the group's database, in place of what `schema` created.

        The file is only read, by this process, which needs room for a temporary copy. It takes
        effect as a whole or not at all, and only before the group's first command.

        Raises:
            CommandError: The database has had a command or a load. Nothing has changed.
            UsageError: The file cannot be read, or the group is below feature level 3.
            OutcomeUnknownError: The time is up. The file may have been loaded.
        """
        deadline = deadline_after(timeout)
        steps.run(self._position(deadline))
        with contextlib.closing(loading.commands(Path(path), self._configure)) as commands:
            try:
                for command, key in commands:
                    steps.run(self._send(command, key, None, deadline, is_idempotent=True))
            except RefusedError as error:
                message = "a load needs feature level 3: upgrade libraft on all members"
                raise encoding.invalid(message) from error

    def _configure(self, connection: sqlite3.Connection) -> None:  # noqa: B027
        """Only a member has the functions and collations of the program."""

    def _propose(
        self, command: Any, key: str | None, since: str | None, deadline: float
    ) -> Steps[Any]:
        data, key_bytes = encoding.command_bytes(command), encoding.key_bytes(key)
        if since is not None and key is None:
            raise encoding.invalid("`since` needs an `idempotency_key`")
        first = None if since is None else Position.parse(since)
        return self._send(data, key_bytes, first, deadline, is_idempotent=bool(key))

    def _send(
        self, data: bytes, key: bytes, first: Position | None, deadline: float, is_idempotent: bool
    ) -> Steps[Any]:
        def attempt() -> Steps[Completion]:
            nonlocal first
            formation, basis = yield from self._basis(deadline)
            first = first or Position(formation, basis.applied_index)
            entry = Proposal(
                command=data,
                time_ms=time.time_ns() // 1_000_000,
                key=key,
                since=first,
                formation_base=basis.formation_base(formation),
                expire_through=basis.expire_through,
                schema_hash=basis.schema_hash,
            )
            proposed = self._submit(entry.encode(), formation)
            return (yield from steps.wait(proposed, deadline, has_effect=True))

        done = yield from steps.retry(attempt, deadline, is_idempotent=is_idempotent)
        return encoding.decode_result(done.value)

    def _query(self, sql: str, parameters: Parameters, deadline: float) -> Steps[Rows]:
        data = queries.encode(sql, parameters)
        answer = yield from steps.read(lambda: self._ask(data), deadline)
        return queries.decode_rows(answer.value)

    def _vacuum(self, deadline: float) -> Steps[None]:
        def attempt() -> Steps[Completion]:
            formation, _ = yield from self._position(deadline)  # the group serves, as a database
            # Without the usual timeout of a proposal, which a large database would exceed.
            proposed = self._submit(encoding.VACUUM, formation, timeout=None)
            return (yield from steps.wait(proposed, deadline, has_effect=True))

        done = yield from steps.retry(attempt, deadline, is_idempotent=False)
        encoding.decode_result(done.value)

    def _position(self, deadline: float) -> Steps[Position]:
        formation, basis = yield from self._basis(deadline)
        return Position(formation, basis.applied_index)

    @abc.abstractmethod
    def _basis(self, deadline: float) -> Steps[tuple[bytes, Basis]]:
        """The group's present formation, and the basis of a member that has caught up with it."""

    @abc.abstractmethod
    def _submit(self, data: bytes, formation: bytes, **options: Any) -> Future[Completion]: ...

    @abc.abstractmethod
    def _ask(self, data: bytes) -> Future[QueryAnswer]: ...

    @abc.abstractmethod
    def _watch(self, data: bytes) -> QueryWatch: ...


class Database(AnyDatabase):
    """Experimental: proposes commands to a SqliteStateMachine and reads it, on any member.

    Every method may be called from any thread. They block, so they are refused in `execute`; a
    coroutine uses those that begin with `a`, such as `apropose`.

    Args:
        group: The group that runs `machine` on this node.
        machine: Its state machine.
        idempotency_window_ms: How long an idempotency key and its result are kept at least. Give
            all members the same value, because the shortest counts, also for clients. By default
            10 min.
    """

    def __init__(
        self,
        group: Group,
        machine: SqliteStateMachine,
        *,
        idempotency_window_ms: int | timedelta = LENGTH_MS_DEFAULT,
    ) -> None:
        if not isinstance(group, Group) or not isinstance(machine, SqliteStateMachine):
            message = "Database takes a Group, and the SqliteStateMachine that it was started with"
            raise ArgumentTypeError(message, code=Code.INVALID_ARGUMENT)
        if not group._has_machine(machine):
            raise encoding.invalid(
                f"group {group.group_id} was started with another state machine: pass that one"
            )
        if isinstance(idempotency_window_ms, timedelta):
            idempotency_window_ms = idempotency_window_ms // timedelta(milliseconds=1)
        if not isinstance(idempotency_window_ms, int) or idempotency_window_ms < 1:
            raise encoding.invalid("`idempotency_window_ms` must be an int of at least 1")
        self.group = group
        """The group, for its status, members and backups."""
        self.machine = machine
        """The state machine."""
        machine._set_window(idempotency_window_ms)
        self._formation: bytes | None = None

    @contextlib.contextmanager
    def read(
        self, *, local: bool = False, timeout: Duration | None = 30.0
    ) -> Iterator[sqlite3.Connection]:
        """Lends a read-only connection that sees one state, while commands are applied.

        The read is linearizable: it sees every command that was acknowledged before, on any member.
        With `local`, it sees what this member has applied, and needs no leader. Keep the block
        short, because the write-ahead log grows meanwhile. When that is too large, a read first
        waits for the open ones, for 5 s or `timeout` at most.

        Raises:
            UnavailableError: The group did not answer within `timeout` seconds. With `local`, the
                database is not open yet, or waits for the state of another member.
            UsageError: It is called in `execute`, even with `local`.
            Error: The group has stopped or failed on this node.
        """
        deadline = deadline_after(timeout)
        if local:
            self._check_in_service()
        else:
            steps.run(self._catch_up(deadline))
        with self.machine._read(deadline) as connection:
            yield connection

    @contextlib.asynccontextmanager
    async def aread(
        self, *, local: bool = False, timeout: Duration | None = 30.0
    ) -> AsyncIterator[sqlite3.Connection]:
        """Like `read`, for `async with`. Queries block: run long ones with `asyncio.to_thread`.

        The end of the block, also by cancellation, interrupts a query that still runs.
        """
        deadline = deadline_after(timeout)
        if local:
            self._check_in_service()
        else:
            await steps.arun(self._catch_up(deadline))
        async with self.machine._aread(deadline) as connection:
            yield connection

    def _check_in_service(self) -> None:
        refuse_in_execute()
        opened_index, status = self.machine._opened_index, self.group.status()
        if status.failure is not None:
            # If the group refuses this at once, its error has the outcome of a read.
            refused = self.group.read_index()
            raise (refused.exception() if refused.done() else None) or status.failure
        # The status has an index, and at least that of the file, once libraft has accepted it.
        if opened_index is None or status.applied_index < max(opened_index, 1):
            raise not_open(self.machine.path)
        # The file awaits its replacement, and may have the effect of an entry that is skipped.
        if status.warning is not None and status.warning.code == Code.RESTORE_FAILED:
            raise UnavailableError(str(status.warning), code=Code.FORMING, retriable=True)

    def _position(self, deadline: float) -> Steps[Position]:
        yield from self._catch_up(deadline)
        self._formation = self._formation or uuid.UUID(self.group.status().formation).bytes
        return Position(self._formation, self.machine._basis().applied_index)

    def _basis(self, deadline: float) -> Steps[tuple[bytes, Basis]]:
        # A group keeps its formation while it runs, so only the first call must catch up.
        formation = self._formation or (yield from self._position(deadline)).formation
        return formation, self.machine._basis()

    def _configure(self, connection: sqlite3.Connection) -> None:
        self.machine.configure(connection)

    def _catch_up(self, deadline: float) -> Steps[int]:
        return steps.read(self.group.read_index, deadline)

    def _submit(self, data: bytes, formation: bytes, **options: Any) -> Future[Completion]:
        return self.group.propose(data, **options)

    def _ask(self, data: bytes) -> Future[QueryAnswer]:
        return self.group.query(data)

    def _watch(self, data: bytes) -> QueryWatch:
        return self.group.watch(data)


class DatabaseClient(AnyDatabase):
    """Experimental: proposes commands to a SqliteStateMachine and queries it, from any process.

    Every method may be called from any thread, and has the retries, results and errors of that of
    a Database. Each command is preceded by a small query.

    Args:
        client: From `Client.connect`, `Client.attach` or `Node.client`. You close it.
        group_id: The group that runs the state machine.
    """

    def __init__(self, client: Client | AsyncClient, group_id: int = 1) -> None:
        if not isinstance(client, Client | AsyncClient):
            message = "DatabaseClient takes a Client or an AsyncClient, and the id of a group"
            raise ArgumentTypeError(message, code=Code.INVALID_ARGUMENT)
        self._client = AsyncClient(client)
        self._group_id = group_id

    def _basis(self, deadline: float) -> Steps[tuple[bytes, Basis]]:
        answer = yield from steps.read(lambda: self._ask(encoding.BASIS_QUERY), deadline)
        return uuid.UUID(answer.formation).bytes, Basis.decode(answer.value)

    def _submit(self, data: bytes, formation: bytes, **options: Any) -> Future[Completion]:
        # A client follows a restore, after which an entry that names the old formation would stop
        # the members.
        arguments = (self._client, self._group_id, str(uuid.UUID(bytes=formation)), data)
        return submit("Client.propose_in", options.get("timeout", DEFAULT), *arguments)

    def _ask(self, data: bytes) -> Future[QueryAnswer]:
        return self._client.query(self._group_id, data)

    def _watch(self, data: bytes) -> QueryWatch:
        return self._client.watch(self._group_id, data)
