import libraft
from libraft import Compare, Operation

store = libraft.Store.open(cluster="shop", node_id=1, directory="shop", members={1: "127.0.0.1:0"})
with store:
    store.put("stock/apples", "10")
    apples = store.get("stock/apples")
    print(apples.text)  # prints 10

    unchanged = Compare.mod_revision("stock/apples", "==", apples.mod_revision)
    sell = [Operation.put("stock/apples", "9"), Operation.put("orders/17", "1 apple")]
    print(store.txn([unchanged], then=sell).succeeded)  # prints True
    print(store.txn([unchanged], then=sell).succeeded)  # prints False

    for _ in range(2):
        total = store.increment("revenue", 30, idempotency_key="order-17")
    print(total)  # prints 30

    with store.watch(prefix="tills/") as changes:
        with store.lease(ttl=10) as lease:
            store.put("tills/1", "open", lease=lease)
            print(next(changes).kind)  # prints put
        print(next(changes).kind)  # prints delete
