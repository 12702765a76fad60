"""Two stores on one node, each with its keys on another disk."""

import libraft

ALONE = {1: "127.0.0.1:0"}

with libraft.Node.open(cluster="shop", node_id=1, directory="fast/raft") as node:
    hot = node.start_store(1, initial_members=ALONE, store_directory="fast/orders")
    cold = node.start_store(2, initial_members=ALONE, store_directory="cheap/invoices")
    cold.set_limits(quota_bytes=500 << 30)

    number = hot.increment("orders")
    cold.put(f"invoice/{number:08}", bytes(1 << 20))
    newest = cold.range(prefix="invoice/", reverse=True, limit=1, keys_only=True)
    print(newest.items[0].key_text)
