"""The store with `asyncio`: its idioms, and cancellation."""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest
from conftest import ALONE, TIMEOUT_S, fails
from libraft import AsyncStore, Code, Store
from rig import wait_for


async def until(what: str, condition: Callable[[], bool]) -> None:
    await asyncio.to_thread(wait_for, what, condition)


def test_tasks_that_share_a_lock_lose_no_update(tmp_path: Path) -> None:
    async def add_one(store: AsyncStore) -> int:
        async with store.lock("lock", ttl=60) as lock:
            item = await store.get("sum")
            await store.put("sum", str(int(item.text if item else 0) + 1))
            return lock.token

    async def main() -> None:
        async with AsyncStore.open(
            cluster="tests", node_id=1, directory=tmp_path, members=ALONE, tick_ms=20
        ) as store:
            await store.wait_ready(TIMEOUT_S)
            tokens = await asyncio.gather(*(add_one(store) for _ in range(10)))
            assert (len(set(tokens)), await store.increment("sum", 0)) == (10, 10)
            async with store.lease(60) as lease:
                await lease.renew()
                assert await store.leases() == [lease.id]
            await lease.lost
            assert await store.leases() == []
        with fails(Code.CLOSED):
            await store.get("sum")

    asyncio.run(main())


def test_a_cancelled_waiter_leaves_the_queue(store: Store) -> None:
    async def main() -> None:
        waiter = asyncio.create_task(AsyncStore(store).lock("a", ttl=60))
        await until("the waiter", lambda: store.range(prefix="a/").count == 2)
        waiter.cancel()
        await until("the waiter to leave", lambda: store.leases() == [lock.lease_id])
        assert waiter.cancelled()

    with store.lock("a", ttl=60) as lock:
        asyncio.run(main())


def test_a_lock_that_arrives_for_a_cancelled_task_is_released(store: Store) -> None:
    async def main() -> None:
        waiter = asyncio.create_task(AsyncStore(store).lock("a", ttl=60))
        await asyncio.sleep(0)
        # This blocks the event loop, so the task cannot take the lock that it has acquired.
        wait_for("the lock", lambda: store.holder("a"))
        store.revision()
        waiter.cancel()
        await until("the release", lambda: store.leases() == [])
        assert waiter.cancelled()

    asyncio.run(main())


def test_a_cancelled_wait_for_an_event_loses_none(store: Store) -> None:
    async def main() -> None:
        async with AsyncStore(store).watch("a") as watch:
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(watch), 0.01)
            waiter = asyncio.ensure_future(anext(watch))
            await asyncio.sleep(0)
            store.put("a", "1")
            waiter.cancel()
            assert (await anext(watch)).text == "1"
            last = asyncio.ensure_future(anext(watch, None))
            await asyncio.sleep(0)
        assert await last is None

    asyncio.run(main())


def test_cancelling_a_loop_over_a_watch_ends_its_wait(store: Store) -> None:
    seen = []

    async def follow() -> None:
        async for event in AsyncStore(store).watch(prefix="", after=1):
            seen.append(event.key)

    async def main() -> None:
        store.put("a", "")
        following = asyncio.create_task(follow())
        changes = asyncio.ensure_future(AsyncStore(store).changes("b", after=1))
        await until("the waits", lambda: store.status().watchers == 2)
        following.cancel()
        changes.cancel()
        await until("no watcher", lambda: store.status().watchers == 0)

    asyncio.run(main())
    assert seen == [b"a"]


def test_a_wait_for_a_loss_that_times_out_does_not_end_the_future(store: Store) -> None:
    async def main() -> None:
        async with AsyncStore(store).lock("job") as lock:
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(lock.lost, 0.01)
            assert not lock.lost.done()
        await lock.lost

    asyncio.run(main())
