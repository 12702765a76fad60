"""What Python adds to the store: conversions, idioms, and the lifetime of its objects."""

import gc
import pickle
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import libraft
import pytest
from conftest import Counter, fails, open_store
from libraft import AsyncStore, Code, Compare, Operation, Store
from libraft.store import Event, EventKind, Item, Page
from rig import wait_for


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


def test_a_put_has_a_ttl_or_a_lease_and_a_range_can_be_reversed(store: Store) -> None:
    store.put("a", "", ttl=600)
    store.txn(then=[Operation.put_with_ttl("b", "", 300)])
    page = store.range(prefix="", reverse=True)
    assert keys(page) == "ba"
    leases = [store.lease_info(item.lease) for item in page.items]
    assert [lease.ttl for lease in leases if lease] == [300, 600]
    with fails(Code.INVALID_ARGUMENT):
        store.put("c", "", ttl=600, lease=page.items[0].lease)
    with fails(Code.INVALID_ARGUMENT):
        store.put("c", "", ttl=0)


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
    done = store.txn(holding, then, otherwise=[Operation.get(start="a", limit=1, count=True)])
    assert not done and (keys(done.results[0]), done.results[0].count) == ("a", 2)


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
    assert store.changes("a", after=4, wait=0).events == []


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


def test_a_client_has_the_role_of_its_key(tmp_path: Path) -> None:
    cluster_key = libraft.generate_cluster_key()
    with open_store(tmp_path, cluster_key=cluster_key, clients_max=1) as store:
        store.put("a", "b")
        key = libraft.generate_client_key(cluster_key, "tests", "web", "read", 600)
        with Store.connect([store.group.members()[0].address], key) as client:
            assert keys(client.range("a")) == "a"
            with fails(Code.PERMISSION_DENIED):
                client.put("a", "c")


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
