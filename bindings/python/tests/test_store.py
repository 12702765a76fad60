"""What Python adds to the store: conversions, idioms, and the lifetime of its objects."""

import contextlib
import gc
import inspect
import pickle
import signal
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails, open_store
from libraft import AsyncStore, Code, Compare, Operation, Store
from libraft.store import Event, EventKind, Item, Page
from rig import Cluster, wait_for


def keys(page: Page) -> str:
    return "".join(item.key_text for item in page.items)


def directory_is_free(directory: Path) -> bool:
    try:
        libraft.Node.open(cluster="tests", node_id=1, directory=directory).close()
    except libraft.OperationalError as error:
        assert error.code == Code.DIRECTORY_IN_USE
        return False
    return True


def test_text_and_bytes_are_the_same_keys_and_values(store: Store) -> None:
    assert store.get("é") is None
    assert store.put("é", "ü") == 2
    item = store.get(bytearray("é".encode()))
    assert item == Item("é".encode(), "ü".encode(), 2, 2, 1, 0)
    assert (item.key_text, item.text) == ("é", "ü")
    assert pickle.loads(pickle.dumps(item)) == item
    assert not store.compare_and_set("é", None, "x")
    assert store.compare_and_set("é", memoryview("ü".encode()), b"\xff\x00")
    assert not store.compare_and_set("é", "", "x")
    assert store.range("é").items[0].value == b"\xff\x00"
    assert (store.delete("é"), store.delete("é")) == (True, False)


def test_a_range_is_a_key_a_prefix_or_two_bounds(store: Store) -> None:
    before = [store.put(key, "value") for key in "abcd"][1]
    assert keys(store.range("b")) == keys(store.range(prefix="b")) == "b"
    assert keys(store.range(start="b", end="d")) == "bc"
    assert [item.key for item in store.range(start="c")] == [b"c", b"d"]
    assert keys(store.range(start="b", local=True)) == "bcd"
    assert keys(store.range(prefix="", revision=before)) == "ab"
    page = store.range(prefix="", limit=1, keys_only=True)
    assert page == Page([Item(b"a", b"", 2, 2, 1, 0)], count=4, more=True, revision=5)
    assert store.delete_range(start="c") == 2
    store.compact(store.revision())
    with fails(Code.COMPACTED):
        store.range("a", revision=before)


def test_a_transaction_returns_the_results_of_the_branch_it_took(store: Store) -> None:
    store.put("a", "1")
    holding = [
        Compare.exists("a"),
        Compare.absent("b"),
        Compare.value("a", "!=", "2"),
        Compare.version("a", "<", 2),
        Compare.create_revision("a", ">", 1),
        Compare.mod_revision("a", "==", 2),
        Compare.lease("a", "==", 0),
    ]
    then = [Operation.increment("a", -3), Operation.put("b", "x"), Operation.delete(prefix="c")]
    done = store.txn(holding, then)
    assert done and (done.results, done.revision) == ([-2, None, 0], 3)
    done = store.txn(holding, then, otherwise=[Operation.get(start="a", limit=1)])
    assert not done and (keys(done.results[0]), done.results[0].count) == ("a", 2)


@pytest.mark.parametrize(
    "write",
    [
        lambda store, **key: store.put("a", "2", **key),
        lambda store, **key: store.delete("a", **key),
        lambda store, **key: store.delete_range(prefix="a", **key),
        lambda store, **key: store.compare_and_set("a", "1", "2", **key),
        lambda store, **key: store.increment("a", **key),
        lambda store, **key: store.txn(then=[Operation.increment("a")], **key),
    ],
)
def test_a_keyed_write_is_applied_once(store: Store, write: Callable[..., object]) -> None:
    store.put("a", "1")
    assert write(store, idempotency_key="once") == write(store, idempotency_key=b"once")
    assert store.revision() == 3


def test_mistakes_get_a_code_and_change_nothing(store: Any, tmp_path: Path) -> None:
    anything: Any = None
    mistakes: list[tuple[str, Callable[[], object]]] = [
        ("`value` must be a str or bytes-like, not int", lambda: store.put("a", 5)),
        ("`key` must be", lambda: store.get(None)),
        ("the key is empty", lambda: store.put("", "")),
        ("the key is empty", lambda: store.watch("")),
        ("`lease` must be a Lease, a Lock or an id", lambda: store.put("a", "", lease="7")),
        ("`amount` must be between", lambda: store.increment("a", 1 << 63)),
        ("`idempotency_key` must be", lambda: store.delete("a", idempotency_key=1)),
        ("exactly one of", lambda: store.delete_range()),
        ("exactly one of", lambda: store.delete_range("a", prefix="a")),
        ("exactly one of", lambda: store.range(prefix="a", end="b")),
        ("`local` must be a bool", lambda: store.range("a", local=1)),
        ("`after` must be an unsigned", lambda: store.watch("a", after=-1)),
        ("timeout must be a number", lambda: store.watch("a").next("1")),
        ("list of Compare, but contains Operation", lambda: store.txn([Operation.get("a")])),
        ("list of Operation, not Operation", lambda: store.txn(then=Operation.get("a"))),
        ("`relation` must be", lambda: Compare.value("a", anything, "b")),
        ("`ttl` must be a number of seconds", lambda: store.lease("1")),
        ("`ttl` is not a number", lambda: store.lock("a", ttl=float("nan"))),
        ("TTL", lambda: store.lease(float("inf"))),
        ("TTL", lambda: store.lease(-1)),
        ("`quota_bytes` must be an int", lambda: store.set_limits(quota_bytes=1e9)),
        ("Store.open has no option `speed`", lambda: open_store(tmp_path, speed=1)),
        ("as `members`", lambda: open_store(tmp_path, initial_members=ALONE)),
        ("`directory` must be", lambda: Store.attach(anything)),
        ("Store.open", lambda: Store(cluster="tests")),
    ]
    for message, mistake in mistakes:
        with fails(Code.INVALID_ARGUMENT, message):
            mistake()
    with fails(Code.INVALID_UTF8):
        store.put("\ud800", "")
    assert (store.revision(), store.leases()) == (1, [])


def test_only_the_given_limits_change(store: Store) -> None:
    store.set_limits(quota_bytes=1 << 20, history_ms=0, idempotency_window_ms=1000)
    store.set_limits(idempotency_bytes_max=4096, lock_ttl_ms_max=2000)
    assert store.status().limits == libraft.store.Limits(1 << 20, 0, 1000, 4096, 2000)


def test_a_watch_continues_after_a_timeout_and_another_resumes_it(store: Store) -> None:
    store.put("a", "before")
    with store.watch(prefix="a") as watch:
        with pytest.raises(TimeoutError):
            watch.next(0.01)
        store.put("a", "after")
        store.delete("a")
        put = next(watch)
        assert (put.kind, put.key, put.text, put.revision) == (EventKind.PUT, b"a", "after", 3)
    assert list(watch) == []
    deleted = Event(EventKind.DELETE, Item(b"a", b"", 0, 4, 0, 0), put.item)
    assert next(store.watch("a", after=watch.revision)) == deleted
    assert store.changes("a", after=3) == libraft.store.Changes([deleted], 4)
    assert store.changes("a", after=4, timeout=0).events == []


def test_a_watch_continues_after_an_outage_and_leaving_a_lock_in_it_only_logs(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with Cluster(tmp_path) as cluster, contextlib.ExitStack() as stores:
        members = {node_id: cluster.reserve_address() for node_id in (1, 2)}
        options: dict[str, Any] = {"members": members, "tick_ms": 20, "proposal_timeout_ms": 3000}

        def start(node_id: int) -> Store:
            directory = tmp_path / str(node_id)
            store = Store.open(cluster="tests", node_id=node_id, directory=directory, **options)
            return stores.enter_context(store)

        first, second = start(1), start(2)
        first.wait_ready(TIMEOUT_S)
        watch = first.watch("a", after=1)
        with first.lock("job", ttl=60):
            second.close()
            with fails(Code.NO_LEADER):
                next(watch)
        assert "was not released, and will expire" in caplog.text
        second = start(2)
        for store in (first, second):
            store.wait_ready(TIMEOUT_S)
        second.put("a", "after the outage")
        assert next(watch).text == "after the outage"


def test_closing_or_dropping_a_watch_ends_its_wait(store: Store) -> None:
    closed, dropped = store.watch("a"), store.watch("b")
    with pytest.raises(TimeoutError):
        dropped.next(0)
    with ThreadPoolExecutor() as threads, closed:
        events = threads.submit(lambda: list(closed))
        wait_for("both watchers", lambda: store.status().watchers == 2)
    assert events.result() == []
    del dropped
    wait_for("no watcher", lambda: store.status().watchers == 0)


def test_closing_the_store_ends_waits_and_loses_locks(store: Store) -> None:
    with store.lock("a") as lock, ThreadPoolExecutor() as threads, store:
        waits: list[Any] = [threads.submit(store.lock, "a"), threads.submit(next, store.watch("b"))]
        wait_for("the waiter", lambda: store.range(prefix="a/").count == 2)
    assert [wait.exception().code for wait in waits] == [Code.CLOSED] * 2
    assert (lock.valid_for, lock.lost.done()) == (0, True)
    with fails(Code.CLOSED):
        store.get("a")


def test_leaving_the_block_of_a_lease_or_a_lock_deletes_its_keys(store: Store) -> None:
    with pytest.raises(ZeroDivisionError), store.lease(60.3) as lease:
        with store.lock("job", ttl=60, value="here") as lock:
            store.put("a", "", lease=lease)
            store.put("b", "", lease=lock)
            store.put("c", "", lease=lease.id)
            info = store.lease_info(lease)
            assert info and (info.id, info.ttl, info.keys) == (lease.id, 60.3, [b"a", b"c"])
            assert store.renew_lease(lease.id) == lease.ttl == 60.3
            assert store.leases() == [lease.id, lock.lease_id]
            holder = store.holder("job")
            assert holder == Item(lock.key, b"here", lock.token, lock.token, 1, lock.lease_id)
            assert store.txn([lock.guard]) and store.try_lock("job") is None
            with fails(Code.TIMEOUT):
                store.lock("job", timeout=0.01)
            assert 0 < lock.valid_for < 60 and not lock.lost.done()
        assert lock.lost.done() and not store.txn([lock.guard])
        assert keys(store.range(start="a", end="d")) == "ac"
        raise ZeroDivisionError
    assert (keys(store.range(start="a", end="d")), store.lease_info(lease)) == ("", None)


def test_a_holder_learns_of_a_loss(store: Store) -> None:
    with store.lease(1, auto_renew=False) as lease, store.lock("a", ttl=60) as lock:
        store.revoke_lease(lock)
        for held in (lease, lock):
            held.lost.result(TIMEOUT_S)
            assert held.valid_for == 0
        with fails(Code.LEASE_LOST):
            lease.renew()
        assert lock.unlock() is False


def test_the_collector_releases_no_lock_and_closes_the_store_after_it(tmp_path: Path) -> None:
    lost = open_store(tmp_path).lock("a", ttl=60).lost
    gc.collect()
    with Store.attach(tmp_path) as other:
        holder = other.holder("a")
        assert holder is not None and not lost.done()
        # The reply may be lost when the store closes.
        AsyncStore(other).revoke_lease(holder.lease)
        wait_for("the store to close", lambda: directory_is_free(tmp_path))
    assert lost.done()


@pytest.mark.parametrize("call", ["lock", "changes"])
def test_ctrl_c_ends_a_wait(store: Store, call: str) -> None:
    def waiters() -> int:
        return len(store.leases()) - 1 if call == "lock" else store.status().watchers

    def interrupt() -> None:
        wait_for("the wait", waiters)
        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)

    if call == "lock":
        store.lock("a", ttl=60)
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    # `caught` keeps the frames of the call alive.
    with ThreadPoolExecutor() as threads, pytest.raises(KeyboardInterrupt) as caught:
        threads.submit(interrupt)
        store.lock("a", ttl=60) if call == "lock" else store.changes("a", after=1)
    signal.signal(signal.SIGINT, previous)
    wait_for(f"the end of the wait after {caught}", lambda: waiters() == 0)


def test_only_the_handle_that_runs_the_node_has_the_group(store: Store, tmp_path: Path) -> None:
    store.wait_ready(None)
    events = store.group.events()
    store.put("a", "1")
    store.group.take_snapshot().result()
    assert libraft.EventKind.SNAPSHOT_TAKEN in (event.kind for event in events)
    with open_store(tmp_path / "store") as second, Store.attach(tmp_path / "store") as attached:
        assert (second.increment("a"), attached.increment("a")) == (2, 3)
        wait_for("health", lambda: attached.health().healthy and store.health().healthy)
        assert "libraft_store_keys" in attached.metrics()
        with fails(Code.NOT_FOUND):
            _ = second.group
        store.close()
        assert attached.increment("a", idempotency_key="after the takeover") == 4
        assert second.group.group_id == 1


def test_a_dropped_store_of_a_node_runs_on(open_node: OpenNode, tmp_path: Path) -> None:
    node = open_node()
    node.start_store(7, initial_members=ALONE, proposal_timeout_ms=60_000).put("a", "1")
    gc.collect()
    with Store.attach(tmp_path / "node-1", 7) as store:
        assert store.increment("a") == 2


def test_a_blocking_call_in_a_callback_has_no_effect(
    store: Store, group: libraft.Group, counter: Counter
) -> None:
    writes = []

    def inside() -> None:
        with fails(Code.WOULD_DEADLOCK):
            store.increment("a", 10)
        writes.append(AsyncStore(store).increment("a"))

    counter.before_apply = inside
    group.propose(b"x").result()
    assert (writes[0].result(), store.increment("a", 0)) == (1, 1)


@pytest.mark.parametrize("name", ["Store", "Lease", "Lock"])
def test_both_forms_have_the_same_documented_methods(name: str) -> None:
    def methods(name: str) -> dict[str, object]:
        members = inspect.getmembers(getattr(libraft.store, name))
        public = {name: member for name, member in members if not name.startswith("_")}
        assert all(member.__doc__ for member in public.values())
        return {
            name: callable(member) and inspect.signature(member).parameters
            for name, member in public.items()
        }

    assert methods(name) == methods(f"Async{name}")
