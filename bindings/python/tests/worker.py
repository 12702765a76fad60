"""A process that shares the store in STORE_DIRECTORY: see `test_workers.py`.

It is a WSGI application, or with arguments a program: `hold`, or `write NAME`.
"""

import os
import sys
import threading
from collections.abc import Callable
from typing import Any

import libraft

STATE_MIB = 10

store = libraft.Store.open(
    cluster="workers",
    node_id=1,
    directory=os.environ["STORE_DIRECTORY"],
    members={1: "127.0.0.1:0"},
    proposal_timeout_ms=120_000,
)


def runs_node() -> bool:
    try:
        return store.group.group_id == 1
    except libraft.UsageError:
        return False


def application(request: dict[str, Any], respond: Callable[..., object]) -> list[bytes]:
    """Counts the request once, however often it is sent."""
    count = store.increment("counter", idempotency_key=request["PATH_INFO"])
    answer = f"{count} {os.getpid()} {int(runs_node())}".encode()
    respond("200 OK", [("Content-Length", str(len(answer)))])
    return [answer]


def say(*words: object) -> None:
    os.write(1, " ".join(map(str, words)).encode() + b"\n")


def hold() -> None:
    """Fills the store, and holds the lock until it is killed."""
    for mib in range(STATE_MIB):
        for first in range(0, 1024, 128):
            keys = [f"state/{mib}/{kib}" for kib in range(first, first + 128)]
            store.txn(then=[libraft.Operation.put(key, os.urandom(1024)) for key in keys])
    say(store.lock("job", ttl=5).token, int(runs_node()))
    threading.Event().wait()


def write(name: str) -> None:
    """Writes and watches until the key `stop` exists, and takes the lock once. Retries nothing."""
    watch = store.watch("counter", after=1)

    def follow() -> None:
        for event in watch:
            if event.kind == libraft.store.EventKind.DELETE:
                return
            say("saw", event.text)

    def lock() -> None:
        with store.lock("job", ttl=60) as lock:
            say("locked", lock.token)

    threads = [threading.Thread(target=target) for target in (follow, lock)]
    for thread in threads:
        thread.start()
    writes = 0
    while store.get("stop") is None:
        writes += 1
        say("wrote", store.increment("counter", idempotency_key=f"{name}-{writes}"))
    say("stopped", int(runs_node()))
    for thread in threads:
        thread.join()
    say("ended", 1)
    threading.Event().wait()


if __name__ == "__main__":
    hold() if sys.argv[1] == "hold" else write(sys.argv[2])
