"""Replicated objects. tests/objects of the repository has failovers, and calls from Node.js."""

import asyncio
import collections
import errno
import json
import math
import time
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import libraft
import pytest
from conftest import ALONE, fails
from libraft import Code
from libraft.testing import entries
from object_rig import restore, saved

if TYPE_CHECKING:
    from numbers import Number


class Shop:
    def __init__(self) -> None:
        self.stock: dict[str, int] = {}

    @libraft.command
    def add_item(self, name: str, count: int = 1, *, dry_run: bool = False) -> int:
        total = self.count(name) + count
        if not dry_run:
            self.stock[name] = total
        return total

    @libraft.command
    def spoil(self, how: str) -> object:
        self.add_item("spoiled")
        if how in ERRORS:
            raise ERRORS[how]
        return {"ids": {1: 2}}

    @libraft.command(machine_version=2)
    def draw(self) -> list[float]:
        return [libraft.context().time_ms, *(libraft.context().random.random() for _ in "ab")]

    @libraft.query
    def count(self, name: str) -> int:
        return self.stock.get(name, 0)

    @libraft.query
    def echo(self, value: Any) -> Any:
        return value

    def unmarked(self) -> None:
        self.stock.clear()


ERRORS: dict[str, BaseException] = {
    "key": KeyError("pear"),
    "owner": PermissionError("not the owner"),
    "memory": MemoryError(),
    "recursion": RecursionError(),
    "disk": OSError("disk"),
    "access": PermissionError(errno.EACCES, "denied"),
    "interrupt": KeyboardInterrupt(),
}


def replicate(instance: Any, directory: Path) -> libraft.Replicated[Any]:
    options: Any = {"tick_ms": 20, "segment_bytes": 1 << 20, "proposal_timeout_ms": 60_000}
    return libraft.replicate(
        instance, cluster="tests", node_id=1, directory=directory, members=ALONE, **options
    )


@pytest.fixture(params=["member", "client"])
def shop(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Shop]:
    with replicate(Shop(), tmp_path) as member, libraft.connect(Shop, directory=tmp_path) as client:
        yield member if request.param == "member" else client


def call(method: object, *args: object, **fields: object) -> bytes:
    return json.dumps({"method": method, "args": args, "time_ms": 5, "seed": 6, **fields}).encode()


def test_calls_block_or_are_awaited_and_a_key_applies_once(shop: Shop) -> None:
    assert shop.add_item("pear") == shop.add_item(name="pear", count=0, dry_run=True) == 1
    assert asyncio.run(shop.add_item.aio("pear", 2)) == 3
    once = shop.add_item.options(idempotency_key="order-1", timeout=60)
    assert [once("pear"), once("pear"), asyncio.run(shop.count.aio("pear"))] == [4, 4, 4]
    assert abs(shop.draw()[0] / 1000 - time.time()) < 3600
    assert shop.draw()[1] != shop.draw()[1]
    assert not hasattr(shop, "unmarked") and not hasattr(shop, "stock")


def test_a_key_belongs_to_a_method_and_its_arguments_also_after_a_restart(tmp_path: Path) -> None:
    def repeat(shop: Shop) -> None:
        add_item = shop.add_item.options(idempotency_key="order-1")
        assert add_item("pear", 2) == add_item(count=2, name="pear") == 2
        spoil = shop.spoil.options(idempotency_key="order-2")
        with pytest.raises(libraft.CommandError, match="pear"):
            spoil("key")
        with fails(Code.IDEMPOTENCY_CONFLICT):
            add_item("pear", 3)
        with fails(Code.IDEMPOTENCY_CONFLICT):
            shop.add_item.options(idempotency_key="order-2")("key")
        assert [shop.count("pear"), shop.count("spoiled")] == [2, 0]

    member = replicate(Shop(), tmp_path)
    with member as shop:
        repeat(shop)
        member.group.take_snapshot().result()
    with replicate(Shop(), tmp_path), libraft.connect(Shop, directory=tmp_path) as shop:
        repeat(shop)


def test_an_annotation_may_name_what_only_a_type_checker_imports(tmp_path: Path) -> None:
    class Mirror:
        @libraft.command
        def echo(self, value: Number | int) -> Number | int:
            return value

    with replicate(Mirror(), tmp_path) as mirror:
        assert mirror.echo(7) == 7


def test_a_query_is_followed(shop: Shop) -> None:
    counts = shop.count.watch("pear")
    assert next(counts) == 0
    shop.add_item("plum")
    shop.add_item("pear")
    assert next(counts) == 1
    counts.close()

    async def follow() -> None:
        async for count in shop.count.awatch("pear"):
            if count == 3:
                break
            await shop.add_item.aio("pear")

    asyncio.run(follow())


def test_values_are_json_and_others_are_refused_by_name(shop: Shop) -> None:
    exact = [-(10**599), 1.0, 1e300, "\ud800\\[" * 70, {"a": None}, True]
    assert repr(shop.echo(exact)) == repr(exact)
    assert shop.echo((1, (2,))) == [1, [2]]
    cycle: list[object] = []
    cycle.append(cycle)
    wrong = {"NaN": math.nan, "digits": 10**600, "key 1": {1: 2}, "bytes": b"", "nested": cycle}
    for name, value in wrong.items():
        with fails(Code.INVALID_ARGUMENT, name):
            shop.echo(value)


def test_errors_reach_the_caller_and_change_nothing(shop: Shop) -> None:
    expected = {"key": "KeyError: 'pear'", "owner": "PermissionError: not", "": "TypeError.*'ids'"}
    expected |= {how: type(error).__name__ for how, error in ERRORS.items() if how not in expected}
    for how, text in expected.items():
        with pytest.raises(libraft.CommandError, match=text):
            shop.spoil(how)
    untyped: Any = shop
    with pytest.raises(libraft.CommandError, match="unhashable"):
        untyped.count([])
    for method in (untyped.add_item, untyped.count):
        with pytest.raises(libraft.RefusedError, match="do not fit"):
            method(colour="red")
    assert shop.count("spoiled") == 0


@pytest.mark.parametrize("how", ["memory", "recursion", "disk", "access", "interrupt"])
def test_below_level_3_an_error_that_others_may_not_have_stops_the_member(how: str) -> None:
    with pytest.raises(type(ERRORS[how])):
        libraft.ObjectStateMachine(Shop()).apply(entries(call("spoil", how)))


def test_invalid_entries_are_refused_and_change_nothing() -> None:
    def adding(count: bytes) -> bytes:
        return call("add_item", "pear", 77).replace(b"77", count)

    invalid = [
        *(b"\xff", b"[]", b"null", b"{", b"[" * 10**6, "{}".encode("utf-16")),
        *map(adding, [b"NaN", b"1e999", b"9" * 601, b"9" * 10**6, b"[" * 63 + b"]" * 63]),
        *map(call, ["count", "unmarked", "__init__", "_add_item", "stock", "\ud800", None, "draw"]),
        call("count", "pear"),
        call("add_item"),
        call("add_item", "pear", 1, 2),
        call("add_item", "pear", 1, {"name": 2}),
        *(call("add_item", "pear", **{name: True}) for name in ("kwargs", "seed", "time_ms")),
    ]
    shop = Shop()
    machine = libraft.ObjectStateMachine(shop)
    for result in machine.apply(entries(*invalid, machine_version=1)):
        assert isinstance(result, libraft.Refusal) and result.message.isascii()
    assert json.loads(machine.query(call("add_item", "pear")))["is_command"]
    assert shop.stock == {}


def test_an_older_program_refuses_a_new_command_as_the_newer_one_does() -> None:
    class Older:
        @libraft.command
        def other(self) -> None: ...

    def draw(instance: object, version: int) -> list[Any]:
        machine = libraft.ObjectStateMachine(instance)
        return machine.apply(entries(call("draw"), machine_version=version))

    assert draw(Older(), 1) == draw(Shop(), 1)
    assert draw(Shop(), 2) == draw(Shop(), 2)
    time_ms, first, second = json.loads(draw(Shop(), 2)[0])["value"]
    assert time_ms == 5 and first != second
    with fails(Code.INVALID_ARGUMENT):
        libraft.context()


def test_classes_that_cannot_work_are_refused_at_once() -> None:
    async def later(self: object) -> None: ...

    with fails(Code.INVALID_ARGUMENT, "not async"):
        libraft.command(later)
    wrong: dict[str, dict[str, object]] = {
        "class, not in": {"orders": []},
        "outside of": {"__slots__": ("orders",)},
        "differ by": {"addItem": libraft.command(lambda self: None)},
        "public": {"_hidden": libraft.query(lambda self: None)},
        "or neither": {"save_snapshot": print},
    }
    for text, attributes in wrong.items():
        with fails(Code.INVALID_ARGUMENT, text):
            libraft.ObjectStateMachine(type("Wrong", (Shop,), attributes)())


def test_the_default_snapshot_keeps_types_order_aliases_and_cycles() -> None:
    before: Any = Shop()
    of_before = libraft.ObjectStateMachine(before)
    before.plain = {"z": (1, [2.0]), 3: b"\xff", (4,): -0.0, None: bytearray(b"a"), "n": math.nan}
    before.more = [1 << 70, "\ud83d\ude00", True, {1, 2}, frozenset({(3,)}), ["row", 0]]
    before.alias, before.huge = before.plain["z"][1], 10**5000
    before.chain = link = []  # type: ignore[var-annotated]
    for _ in range(5000):
        link.append(link := [])
    link.append(before.chain)
    after: Any = Shop()
    restore(libraft.ObjectStateMachine(after), saved(of_before))
    assert repr([after.plain, after.more]) == repr([before.plain, before.more])
    assert after.alias is after.plain["z"][1] and after.huge == before.huge
    link = after.chain
    for _ in range(5001):
        [link] = link
    assert link is after.chain


def test_equal_sets_have_equal_snapshots() -> None:
    shops: list[Any] = [Shop(), Shop()]
    one, other = map(libraft.ObjectStateMachine, shops)
    shops[0].ids, shops[1].ids = set([0, 8]), set([8, 0])  # noqa: C405
    assert list(shops[0].ids) != list(shops[1].ids) and saved(one) == saved(other)


def test_a_restore_keeps_what_a_newer_constructor_adds_and_nothing_else() -> None:
    class Newer(Shop):
        def __init__(self) -> None:
            super().__init__()
            self.orders: list[int] = []

    older, newer = Shop(), Newer()
    of_older: Any = libraft.ObjectStateMachine(older)
    machine = libraft.ObjectStateMachine(newer)
    del older.stock
    newer.orders.append(1)
    vars(newer)["late"] = 1
    restore(machine, saved(of_older))
    assert vars(newer) == {"orders": []}


class OwnSnapshot(Shop):
    def __init__(self) -> None:
        self.stock = collections.Counter()

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        writer.write(json.dumps(self.stock).encode())

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.stock = collections.Counter(json.loads(reader.read()))


@pytest.mark.parametrize("cls", [Shop, OwnSnapshot])
def test_a_member_restarts_from_its_snapshot(tmp_path: Path, cls: type[Shop]) -> None:
    async def run(count: int) -> None:
        member = replicate(cls(), tmp_path)
        async with member as shop:
            assert await shop.add_item.aio("pear") == await member.count.aio("pear") == count
            await member.group.take_snapshot()

    for count in (1, 2):
        asyncio.run(run(count))
