"""Reads a range, changes it under a lock, and sees that change. Each run adds a report."""

import libraft
from libraft import Operation

with libraft.Store.open(
    cluster="reports", node_id=1, directory="reports", members={1: "127.0.0.1:0"}
) as store:
    page = store.range(prefix="reports/")
    changes = store.watch(prefix="reports/", after=page.revision)

    write = Operation.put(f"reports/{len(page.items) + 1}", "done")
    with store.lock("reporter") as lock:
        written = store.txn([lock.guard], then=[write]).succeeded

    if written:
        print("new:", next(changes).item.key.decode())
