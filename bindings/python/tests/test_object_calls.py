"""Typed arguments and results, exceptions, timers and waiting commands of replicated objects."""

import asyncio
import collections
import dataclasses
import datetime
import enum
import uuid
import zoneinfo
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from typing import Any, Literal, NamedTuple, TypedDict

import libraft
import pydantic
import pytest
from conftest import ALONE, fails
from libraft import Code
from libraft.testing import advance_clock, wake_time_ms
from object_rig import Alone


class Side(enum.StrEnum):
    BUY = "buy"


class Level(enum.Enum):
    LOW = 1


@dataclasses.dataclass(frozen=True)
class Cat:
    born: datetime.date


@dataclasses.dataclass
class Dog:
    price: Decimal
    friends: list[Dog] = dataclasses.field(default_factory=list)


class Puppy(Dog):
    pass


class Pair(NamedTuple):
    side: Side
    count: int


class Row(TypedDict):
    id: uuid.UUID


class Order(pydantic.BaseModel):
    price: Decimal


class Account:
    def __init__(self, opened: datetime.date):
        self.opened = opened

    def __eq__(self, other):
        return vars(self) == vars(other)

    def __repr__(self):
        return repr(vars(self))


DAY = datetime.date(2027, 1, 1)
type Tree = list[Tree] | Decimal
TYPED = [
    (Side, Side.BUY),
    (Level | None, Level.LOW),
    (Level | None, None),
    (Literal[Level.LOW, 2], Level.LOW),
    (Cat | Dog, Dog(Decimal("1.10"), [Dog(Decimal(2))])),
    (list[Cat | Dog | int], [Cat(DAY), 5]),
    (uuid.UUID | int, 5),
    (str | datetime.date, "2027-01-01"),
    (datetime.datetime, datetime.datetime(2027, 1, 1, tzinfo=zoneinfo.ZoneInfo("Asia/Tokyo"))),
    (tuple[datetime.timedelta, bytes], (datetime.timedelta(1, 2, 3), b"\xff")),
    (tuple[Side, ...], (Side.BUY,)),
    (dict[int, set[Level]], {1: {Level.LOW}}),
    (dict[tuple[int, Side], int], {(1, Side.BUY): 2}),
    (dict[Level, Cat], {Level.LOW: Cat(DAY)}),
    (collections.deque[uuid.UUID], collections.deque([uuid.UUID(int=1)])),
    (Pair, Pair(Side.BUY, 1)),
    (Row, {"id": uuid.UUID(int=1)}),
    (Order, Order(price=Decimal("0.10"))),
    (Account, Account(DAY)),
    (Tree, [[Decimal(1)], Decimal(2)]),
]
LOST = [(Dog, Puppy(Decimal(1))), (str | datetime.date, DAY), (Any, Level.LOW), (list, [DAY])]


def replicate(instance, directory):
    options = {"tick_ms": 20, "segment_bytes": 1 << 20, "proposal_timeout_ms": 60_000}
    return libraft.replicate(
        instance, cluster="tests", node_id=1, directory=directory, members=ALONE, **options
    )


def echo_of(hint):
    def echo(self, value):
        self.seen = repr(value)
        return value

    echo.__annotations__ = {"value": hint, "return": hint}
    return libraft.command(echo)


def test_values_arrive_as_their_hints_say_or_not_at_all(tmp_path):
    methods = {f"echo{at}": echo_of(hint) for at, (hint, _) in enumerate(TYPED + LOST)}
    methods["seen_value"] = libraft.query(lambda self: self.seen)
    methods["unhinted"] = libraft.command(lambda self, value: None)
    with replicate(type("Echo", (), methods)(), tmp_path) as echo:
        for at, (_, value) in enumerate(TYPED):
            assert repr(getattr(echo, f"echo{at}")(value)) == echo.seen_value() == repr(value)
        for at, (_, value) in enumerate(LOST, len(TYPED)):
            with fails(Code.INVALID_ARGUMENT, "needs a type hint"):
                getattr(echo, f"echo{at}")(value)
        with fails(Code.INVALID_ARGUMENT, "Side"):
            echo.unhinted(Side.BUY)
        with fails(Code.ENTRY_REFUSED, "value of echo0 does not fit"):
            echo.echo0("sell")


class Removal(pydantic.BaseModel):
    kind: Literal["removal"] = "removal"


class Patch(pydantic.BaseModel):
    kind: Literal["patch"] = "patch"
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)
    name: str | None = None
    email: str | None = None
    parts: list[Patch] = []


def test_a_method_sees_which_fields_of_a_model_its_caller_has_set(tmp_path):
    class Users:
        @libraft.command
        def patch(self, patch: Removal | Patch) -> tuple[list[set[str]], Patch]:
            return [one.model_fields_set for one in (patch, *patch.parts)], patch

    patch = Patch(name=None, parts=[Patch(email="a")])
    with replicate(Users(), tmp_path) as users:
        assert users.patch(patch)[0] == [{"name", "parts"}, {"email"}]
        assert users.patch(patch)[1].model_dump() == patch.model_dump()


class SoldOutError(LookupError):
    def __init__(self, seat, *, row):
        super().__init__(f"no seat {seat}")
        self.row = row


class Hall:
    def __init__(self):
        self.seats = []
        self.log = []

    @libraft.command
    def sell(self):
        self.seats.append(1)
        raise SoldOutError(4, row=2)

    @libraft.command
    def put(self, seat):
        self.seats.append(seat)

    @libraft.command
    def take(self):
        self.log.append("tried")
        if not self.seats:
            raise libraft.NotYet
        return self.seats.pop(), self.log

    @libraft.command
    def later(self, delay_s, text, fails=False):
        timer = libraft.context().call_later(delay_s, self.note, text, when=DAY)
        assert not fails
        return timer

    @libraft.command
    def note(self, text, *, when: datetime.date):
        self.log.append(f"{text} {when.year}")
        assert text != "raises"

    @libraft.command
    def cancel(self, timer):
        return libraft.context().cancel(timer)

    @libraft.command
    def numbers(self):
        context = libraft.context()
        return context.index, context.time_ms, context.random.random()

    @libraft.command
    def nested(self):
        PROXIES[0].put(1)

    @libraft.query
    def show(self):
        return self.seats, self.log


PROXIES = []


def test_an_exception_keeps_its_class_its_attributes_and_its_place(tmp_path):
    with replicate(Hall(), tmp_path) as hall:
        with pytest.raises(SoldOutError) as raised:
            hall.sell()
        error = raised.value
        assert isinstance(error, libraft.CommandError)
        assert (error.type_name, error.args, error.row) == ("SoldOutError", ("no seat 4",), 2)
        assert "raise SoldOutError(4, row=2)" in error.traceback
        PROXIES[:] = [hall]
        with pytest.raises(libraft.CommandError, match="cannot call a proxy"):
            hall.nested()
        assert hall.show() == [[], []]


def test_each_command_of_a_batch_has_its_own_index_and_random_numbers():
    hall, call = Alone(Hall()), Alone.encode("numbers")
    results = [*hall.step(call, call, call), *hall.restarted(Hall()).step(call)]
    indexes, times, draws = zip(*(eval(result)["value"] for result in results), strict=True)
    assert list(indexes) == sorted(set(indexes))
    assert (set(times), len(set(draws))) == ({hall.time_ms}, 4)


def test_a_timer_runs_once_after_a_restart_unless_its_command_failed_or_it_was_cancelled():
    hall = Alone(Hall())
    for text, delay_s in [("second", 3), ("raises", 2), ("first", 1)]:
        hall.call("later", delay_s, text)
    hall.call("later", 1, "undone", True)
    timer = hall.call("later", 1, "cancelled")["value"]
    assert [hall.call("cancel", timer)["value"] for _ in "ab"] == [True, False]
    hall = hall.restarted(Hall())
    assert wake_time_ms(hall.machine) == hall.time_ms + 1_000
    hall.time_ms += 999
    assert hall.call("show") == {"value": [[], []]}
    hall.time_ms += 2_001
    assert hall.call("show") == hall.call("show") == {"value": [[], ["first 2027", "second 2027"]]}
    assert wake_time_ms(hall.machine) is None


def test_a_timer_waits_for_a_leader_that_has_its_command():
    older = type("Hall", (), {"__init__": Hall.__init__, "show": Hall.show})
    hall = Alone(Hall())
    hall.call("later", 0, "kept")
    hall = hall.restarted(older())
    hall.step(b"")
    hall.time_ms += 10_000
    assert hall.restarted(Hall()).call("show") == {"value": [[], ["kept 2027"]]}


def test_a_timer_needs_no_caller_and_a_test_can_move_the_clock(tmp_path):
    member = replicate(Hall(), tmp_path)
    with member as hall:
        hall.later(0.05, "soon")
        hall.later(3_600, "late")
        assert next(log for _, log in hall.show.watch() if log) == ["soon 2027"]
        advance_clock(member.group, datetime.timedelta(hours=1)).result()
        assert hall.show() == [[], ["soon 2027", "late 2027"]]


def test_a_command_waits_for_a_change_and_keeps_its_key_meanwhile(tmp_path):
    with (
        replicate(Hall(), tmp_path) as hall,
        (connected := libraft.connect(Hall, directory=tmp_path)) as client,
    ):
        with fails(Code.TIMEOUT, "NotYet"):
            hall.take.options(idempotency_key="k", timeout=0.2)()
        with fails(Code.ENTRY_REFUSED, "not yet"):  # only the proxy repeats it
            connected.client.propose(1, Alone.encode("take"), idempotent=True, timeout=None)
        with ThreadPoolExecutor() as pool:
            blocked = pool.submit(hall.take.options(idempotency_key="k", timeout=None))
            awaited = pool.submit(asyncio.run, client.take.options(timeout=60).aio())
            for seat in (1, 2):
                hall.later(3_600, "no record changes")
                hall.put(seat)
            assert {blocked.result()[0], awaited.result()[0]} == {1, 2}
        assert hall.show() == [[], ["tried", "tried"]]
