"""The recipes of docs/guides/store-recipes.md."""

import contextlib
import queue
import runpy
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from libraft import Store
from libraft.store import Operation

RECIPES = Path(__file__).resolve().parents[3] / "examples/python/store"
TIMEOUT = 60


def found[T](value: T | None) -> T:
    assert value is not None
    return value


def recipe(file: str, name: str) -> Any:
    return runpy.run_path(str(RECIPES / f"{file}.py"))[name]


@pytest.fixture
def stores(tmp_path: Path) -> Iterator[list[Store]]:
    """Three handles that share a node, as three workers do."""
    options: dict[str, Any] = {
        "cluster": "recipes",
        "node_id": 1,
        "directory": tmp_path,
        "tick_ms": 20,
    }
    with contextlib.ExitStack() as opened:
        yield [
            opened.enter_context(Store.open(members={1: "127.0.0.1:0"}, **options))
            for _ in range(3)
        ]


def until_closed(function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


def test_an_elected_job_moves_on_when_its_holder_is_deposed_and_no_period_runs_twice(
    stores: list[Store],
) -> None:
    runs, slots = queue.Queue[int](), stores[0].watch("runs/report")
    first_run, deposed = threading.Lock(), threading.Event()

    def job(token: int) -> None:
        hangs = first_run.acquire(blocking=False)
        runs.put(token)
        if hangs:
            deposed.wait(TIMEOUT)

    for store in stores[1:]:
        until_closed(recipe("elected_job", "run_elected"), store, "report", 0.05, job)
    tokens = [runs.get(timeout=TIMEOUT)]
    stores[0].revoke_lease(found(stores[0].holder("locks/report")).lease)
    tokens.append(runs.get(timeout=TIMEOUT))
    deposed.set()
    tokens += [runs.get(timeout=TIMEOUT) for _ in range(3)]
    periods = [float(found(slots.next(TIMEOUT)).text) for _ in tokens]
    assert periods == sorted(set(periods))
    assert tokens == sorted(set(tokens))


def test_an_elected_job_continues_after_an_exception_and_with_a_longer_period(
    stores: list[Store],
) -> None:
    runs, run_elected = queue.Queue[float](), recipe("elected_job", "run_elected")

    def fail(period: float) -> None:
        runs.put(period)
        raise ConnectionError

    for store, period in zip(stores[1:], (0.05, 0.2), strict=True):
        until_closed(run_elected, store, "report", period, lambda _, period=period: fail(period))
        for _ in range(2):
            while runs.get(timeout=TIMEOUT) != period:
                pass
        store.close()


def test_an_address_stays_registered_while_any_process_announces_it(stores: list[Store]) -> None:
    changes = stores[0].watch(prefix="services/")
    for store in stores[1:]:
        until_closed(recipe("discovery", "announce"), store, "api", "10.0.0.1:80")
        lease = found(changes.next(TIMEOUT)).item.lease
    addresses = recipe("discovery", "addresses")
    assert addresses(stores[0], "api") == ["10.0.0.1:80"]
    stores[2].close()
    stores[0].revoke_lease(lease)
    assert addresses(stores[0], "api") == ["10.0.0.1:80"]


def test_flags_are_followed_across_a_compaction(stores: list[Store]) -> None:
    store = stores[0]
    store.put("flags/a", "1")
    flags = recipe("flags", "follow")(stores[1], "flags/")
    assert next(flags) == {b"flags/a": b"1"}
    store.delete("flags/a")
    store.compact(store.put("flags/b", "2"))
    assert next(flags) == {b"flags/b": b"2"}
    store.txn(then=[Operation.delete("flags/b"), Operation.put("flags/c", b"\xff")])
    assert next(flags) == {b"flags/c": b"\xff"}
    stores[1].close()
    assert next(flags, None) is None


def test_a_service_registers_again_after_it_has_lost_its_lease(stores: list[Store]) -> None:
    changes = stores[0].watch(prefix="services/")
    until_closed(recipe("discovery", "announce"), stores[1], "api", "10.0.0.1:80")
    stores[0].revoke_lease(found(changes.next(TIMEOUT)).item.lease)
    assert [found(changes.next(TIMEOUT)).kind for _ in range(2)] == ["delete", "put"]
    assert recipe("discovery", "addresses")(stores[2], "api") == ["10.0.0.1:80"]


def test_a_repeated_transfer_moves_the_money_once(stores: list[Store]) -> None:
    transfer = recipe("payments", "transfer")
    assert [transfer(store, "r1", "ada", "bob", 30) for store in stores] == [-30] * 3
    assert found(stores[0].get("balances/bob")).text == "30"
    with pytest.raises(ValueError, match="request id"):
        transfer(stores[0], None, "ada", "bob", 30)
