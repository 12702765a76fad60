"""One of three nodes, of which one counts: python job.py NODE_ID [ADDRESS_1 ADDRESS_2 ADDRESS_3]"""

import sys
import time
from contextlib import suppress

import libraft

me = int(sys.argv[1])
addresses = sys.argv[2:] or ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"]
members = dict(enumerate(addresses, start=1))
store = libraft.Store.open(cluster="job", node_id=me, directory=f"store-{me}", members=members)


def count(store):
    try:
        print("the counter is", store.increment("counter"), flush=True)
    except libraft.Error as error:  # for example, two nodes are down
        print(error, file=sys.stderr)
    time.sleep(1)


with suppress(KeyboardInterrupt), store:
    while True:
        print("waiting for the lock", flush=True)
        with store.lock("job", ttl=5) as lock:
            while lock.valid_for:
                count(store)
