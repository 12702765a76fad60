"""libraft.sqlite under SQLAlchemy, which gets the lent connection as `creator`."""

import contextlib
import gc
import sqlite3
import uuid
from typing import Any

import pytest
import sqlalchemy
from libraft.sqlite import CommandError, decode_result, encode_command
from sqlalchemy import Column, ForeignKey, Table, func, select, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship
from sqlalchemy.pool import NullPool, StaticPool
from test_sqlite_machine import INSERT, Machine, OpenMachine, as_commands, as_effects
from test_sqlite_machine import open_machine as open_machine


class Base(DeclarativeBase):
    pass


class Tag(Base):
    __tablename__ = "tags"
    id: Mapped[int] = mapped_column(primary_key=True)


LINKS = Table(
    "links",
    Base.metadata,
    Column("user", ForeignKey("users.id")),
    Column("tag", ForeignKey(Tag.id)),
)


class User(Base):
    __tablename__ = "users"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(unique=True)
    photo: Mapped[bytes | None]
    joined: Mapped[str] = mapped_column(server_default=func.now())
    orders: Mapped[list[Order]] = relationship(cascade="all, delete-orphan")
    tags: Mapped[list[Tag]] = relationship(secondary=LINKS)


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    user: Mapped[int] = mapped_column(ForeignKey("users.id"), index=True)
    lot: Mapped[int] = mapped_column(default=func.random())


def engine(connection: sqlite3.Connection, **options: Any) -> sqlalchemy.Engine:
    return sqlalchemy.create_engine("sqlite://", creator=lambda: connection, **options)


def with_tables(machine: Machine) -> Machine:
    machine.run(lambda connection: Base.metadata.create_all(engine(connection)))
    return machine


@pytest.fixture
def machine(open_machine: OpenMachine) -> Machine:
    return with_tables(open_machine())


def names(machine: Machine) -> list[str]:
    with machine.read() as connection, Session(engine(connection)) as session:
        return list(session.scalars(select(User.name).order_by(User.id)))


@pytest.mark.parametrize("pool", [None, StaticPool, NullPool])
def test_the_orm_writes_the_same_rows_on_all_members(open_machine: OpenMachine, pool: Any) -> None:
    def enroll(connection: sqlite3.Connection) -> Any:
        with Session(engine(connection, poolclass=pool)) as session:
            ada = User(name="ada", orders=[Order(), Order()])
            session.add_all([ada, User(name="bob")])
            session.commit()
            return [ada.joined, [order.lot for order in ada.orders]]

    one, other = with_tables(open_machine("one")), with_tables(open_machine("other"))
    joined, lots = one.run(enroll, time_ms=86_400_000)
    assert (joined, len(set(lots))) == ("1970-01-02 00:00:00", 2)
    assert other.run(enroll, time_ms=86_400_000) == [joined, lots]
    assert names(one) == names(other) == ["ada", "bob"]


@as_commands
def test_many_to_many_links_have_the_same_rowids_on_all_members(open_machine: OpenMachine) -> None:
    def link(connection: sqlite3.Connection) -> Any:
        with Session(engine(connection)) as session, session.begin():
            session.add_all(users.pop())
        return connection.execute("SELECT rowid, * FROM links").fetchall()

    users = [[User(name=str(number), tags=[Tag()]) for number in range(50)] for _ in range(2)]
    one, other = with_tables(open_machine("one")), with_tables(open_machine("other"))
    assert one.run(link) == other.run(link)


def test_a_commit_of_a_session_does_not_end_the_transaction_of_its_command(
    machine: Machine,
) -> None:
    def commit_and_fail(connection: sqlite3.Connection) -> None:
        with Session(engine(connection)) as session:
            session.add(User(name="ada"))
            session.commit()
            session.execute(text("COMMIT"))

    with pytest.raises(CommandError, match="not authorized"):
        machine.run(commit_and_fail)
    assert names(machine) == []


def test_a_rollback_undoes_only_what_its_session_has_not_committed(machine: Machine) -> None:
    def body(connection: sqlite3.Connection) -> None:
        connection.execute(INSERT)
        with Session(engine(connection)) as session:
            session.add(User(name="ada"))
            with contextlib.suppress(IntegrityError), session.begin_nested():
                session.add_all([User(name="nested"), User(name="ada")])
            session.commit()
            session.add(User(name="bob"))
            session.flush()
        connection.execute(INSERT)
        with engine(connection).connect() as core:
            core.execute(sqlalchemy.delete(User))

    machine.run(body)
    assert (names(machine), machine.count()) == (["ada"], 2)


@pytest.mark.parametrize("collects", [False, True])
def test_an_abandoned_session_has_one_effect_whenever_it_is_collected(
    machine: Machine, collects: bool
) -> None:
    def abandon(connection: sqlite3.Connection) -> None:
        cycle: list[Any] = [Session(engine(connection))]
        cycle.append(cycle)
        cycle[0].add(User(name="ada"))
        cycle[0].flush()
        del cycle
        if collects:
            gc.collect()

    machine.run(abandon)
    assert names(machine) == ["ada"]


@as_commands
def test_the_error_of_a_command_has_no_address(machine: Machine) -> None:
    def add(connection: sqlite3.Connection) -> None:
        with Session(engine(connection)) as session, session.begin():
            session.add(User(name="ada", photo=b"jpeg"))

    machine.run(add)
    with pytest.raises(CommandError, match=r"(?s)IntegrityError.*UNIQUE.*<memory>"):
        machine.run(add)


def test_what_sqlalchemy_may_do_ends_with_its_command(machine: Machine) -> None:
    def body(connection: sqlite3.Connection) -> Any:
        with engine(connection).begin() as core:
            core.execute(sqlalchemy.insert(User), [{"name": "ada"}, {"name": "bob"}])
            found = core.scalars(select(User.name).where(User.name.regexp_match("^a"))).all()
            return [found, sqlalchemy.inspect(core).get_indexes("orders")[0]["column_names"]]

    assert machine.run(body) == [["ada"], ["user"]]
    python_only = "SELECT 'a' REGEXP '(?P<name>a)'"  # SQLite may have a REGEXP of its own
    for sql in (python_only, "PRAGMA read_uncommitted", "PRAGMA temp.table_info(t)"):
        with pytest.raises(CommandError):
            machine.run(sql)
    with pytest.raises(CommandError, match="libraft commits"):
        machine.run(lambda connection: connection.commit())


@as_commands
def test_an_engine_that_keeps_its_connection_stops_the_member(machine: Machine) -> None:
    engines: list[sqlalchemy.Engine] = []

    def body(connection: sqlite3.Connection) -> None:
        engines.append(engine(connection))
        with engines[0].begin() as core:
            core.execute(text("DELETE FROM users"))

    machine.run(body)
    with pytest.raises(sqlite3.ProgrammingError, match="create an engine for each"):
        machine.run(body)


@as_effects
def test_sessions_share_an_entry_and_may_use_chance(open_machine: OpenMachine) -> None:
    def enroll(connection: sqlite3.Connection) -> Any:
        with Session(engine(connection)) as session, session.begin():
            name = uuid.uuid4().hex
            session.add(User(name=name, tags=[Tag() for _ in range(20)]))
            session.flush()
            matching = sqlalchemy.update(User).where(User.name.regexp_match(f"(?P<all>{name})"))
            session.execute(matching.values(photo=name.encode()))
        return name

    leader, follower = with_tables(open_machine("leader")), with_tables(open_machine("follower"))
    leader.body = enroll
    leader.lead([encode_command(None)], follower)  # so that SQLAlchemy has compiled its statements
    results = leader.lead([encode_command(None)] * 20, follower)
    assert leader.applied_index < 20
    assert names(follower)[1:] == [decode_result(result) for result in results]
    sql = "SELECT links.rowid, * FROM links JOIN users ON id = user WHERE photo NOT NULL"
    with leader.read() as one, follower.read() as other:
        rows = one.execute(sql).fetchall()
        assert (len(rows), rows) == (21 * 20, other.execute(sql).fetchall())


@as_effects
def test_a_function_of_sqlalchemy_replaces_that_of_sqlite_only_once_it_has_connected(
    machine: Machine,
) -> None:
    def body(connection: sqlite3.Connection) -> None:
        sql = "INSERT INTO t(a) VALUES (floor(2.5))"
        connection.execute(sql)
        with engine(connection).begin() as core:
            core.execute(text(sql))

    machine.run(body)
    assert machine.run("SELECT typeof(a) FROM t") == [["real"], ["integer"]]


def test_a_session_of_a_read_cannot_write(machine: Machine) -> None:
    with machine.read() as connection, Session(engine(connection)) as session:
        session.add(User(name="ada"))
        with pytest.raises(sqlalchemy.exc.OperationalError, match="readonly"):
            session.commit()
