# Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

"""A replicated key-value store with etcd's data model. The calls of `Store` block, and those of
`AsyncStore` are awaited.
"""

from libraft.calls import (
    AsyncLease,
    AsyncLock,
    AsyncStore,
    AsyncWatch,
    Compare,
    Lease,
    Lock,
    Operation,
    Store,
    Watch,
)
from libraft.records import (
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
