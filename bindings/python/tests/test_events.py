"""Events, read with `for` and `async for`."""

import asyncio
import threading

import libraft
from conftest import TIMEOUT_S
from libraft import Event, EventKind


def is_snapshot(event: Event) -> bool:
    return event.kind == EventKind.SNAPSHOT_TAKEN


def test_events_can_be_awaited_and_a_cancelled_wait_loses_none(group: libraft.Group) -> None:
    async def program() -> None:
        events = group.events()
        waiting = asyncio.ensure_future(anext(events))
        await asyncio.sleep(0)
        waiting.cancel()
        await group.propose(b"x")
        await group.take_snapshot()
        async for event in events:
            if is_snapshot(event):
                break
        await group.stop()
        rest = [event.kind async for event in events]
        assert EventKind.ROLE in rest

    asyncio.run(asyncio.wait_for(program(), TIMEOUT_S))


def test_a_waiting_thread_is_notified_of_the_end(group: libraft.Group) -> None:
    kinds: list[EventKind] = []
    events = group.events()
    thread = threading.Thread(target=lambda: kinds.extend(event.kind for event in events))
    thread.start()
    group.stop().result()
    thread.join(TIMEOUT_S)
    assert not thread.is_alive()
    assert kinds
