import sys
import time
from contextlib import suppress

import libraft

MEMBERS = {1: "127.0.0.1:7001", 2: "127.0.0.1:7002", 3: "127.0.0.1:7003"}

me = int(sys.argv[1])
store = libraft.Store.open(cluster="hello", node_id=me, directory=f"store-{me}", members=MEMBERS)
with suppress(KeyboardInterrupt), store:
    print("waiting for nodes", [other for other in MEMBERS if other != me], flush=True)
    store.wait_ready(timeout=None)
    store.compare_and_set("flags/greeting", None, f"hello from node {me}")  # the first one wins
    print(store.get("flags/greeting").text, flush=True)
    while True:
        print("waiting for the lock", flush=True)
        with store.lock("job", ttl=5) as lock:  # one holder in the whole cluster
            while lock.valid_for:
                try:
                    print("the counter is", store.increment("counter"), flush=True)
                except libraft.Error as error:  # for example, two nodes are down
                    print(error, flush=True)
                time.sleep(1)
