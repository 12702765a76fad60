"""A replicated key-value store with etcd's data model, inside the program's own process.

It has revisions, transactions, watches, leases, and locks with fencing tokens. The calls of `Store`
block, and those of `AsyncStore` are awaited.

    members = {1: "127.0.0.1:0"}
    with libraft.Store.open(cluster="shop", node_id=1, directory="data", members=members) as store:
        store.put("flags/dark-mode", "on")
        with store.lock("cron") as lock:
            print("this process runs the jobs, with the fencing token", lock.token)
"""

from libraft._libraft import Compare, Operation
from libraft.store.async_store import AsyncStore
from libraft.store.leases import AsyncLease, AsyncLock, Lease, Lock
from libraft.store.results import (
    Changes,
    Event,
    EventKind,
    Item,
    LeaseInfo,
    Limits,
    Page,
    StoreStatus,
    TxnResult,
)
from libraft.store.store import Store
from libraft.store.watch import AsyncWatch, Watch

__all__ = [
    "AsyncLease",
    "AsyncLock",
    "AsyncStore",
    "AsyncWatch",
    "Changes",
    "Compare",
    "Event",
    "EventKind",
    "Item",
    "Lease",
    "LeaseInfo",
    "Limits",
    "Lock",
    "Operation",
    "Page",
    "Store",
    "StoreStatus",
    "TxnResult",
    "Watch",
]
