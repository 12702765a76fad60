"""The calls of docs/tutorials/store.md, on one node."""

import libraft
from libraft import Compare, Operation

store = libraft.Store.open(
    cluster="shop", node_id=1, directory="shop-data", members={1: "127.0.0.1:0"}
)
with store:
    store.put("apples", "10")
    apples = store.get("apples")
    print("apples:", apples.text)

    unchanged = Compare.mod_revision("apples", "==", apples.mod_revision)
    sell = [Operation.put("apples", "9"), Operation.put("orders/17", "apple")]
    for _ in range(2):
        sold = store.txn([unchanged], then=sell).succeeded
        print("sold" if sold else "not sold")

    for _ in range(2):
        total = store.increment("revenue", 30, idempotency_key="order-17")
        print("revenue:", total)

    with store.watch(prefix="tills/") as changes:
        with store.lease(ttl=10) as lease:
            store.put("tills/1", "open", lease=lease)
        for _ in range(2):
            event = next(changes)
            print(event.kind, event.item.key.decode())
