import sys
import time
from contextlib import suppress

import libraft

MEMBERS = {1: "127.0.0.1:7001", 2: "127.0.0.1:7002", 3: "127.0.0.1:7003"}


class Counter(libraft.StateMachine):
    count = 0

    def apply(self, entries):  # every node gets the same entries, in the same order
        self.count += len(entries)

    def save_snapshot(self, writer):
        writer.write(b"%d" % self.count)

    def restore_snapshot(self, reader):
        self.count = int(reader.read())


me, counter = int(sys.argv[1]), Counter()
node = libraft.Node.open(
    cluster="hello", node_id=me, directory=f"data-{me}", listen_address=MEMBERS[me]
)
with suppress(KeyboardInterrupt), node:
    group = node.start_group(1, counter, initial_members=MEMBERS)
    print("waiting for nodes", [other for other in MEMBERS if other != me], flush=True)
    while True:
        try:
            group.propose(b"+1").result()  # durable on a majority, and applied here
            print("the counter is", counter.count, flush=True)
        except libraft.Error as error:  # for example, two nodes are down
            print(error, flush=True)
        time.sleep(1)
