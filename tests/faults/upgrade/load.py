"""Clients that write numbers to the groups of node.py, and watch the store.

load.py KEY ADDRESS...

For each line of input, it waits until each group has taken further writes, and prints the outcomes
of all writes so far. It exits with an error if the watch fails, or misses a revision.
"""

import itertools
import json
import os
import sys
import threading
import traceback

import libraft
from libraft.sqlite import DatabaseClient
from node import DIARY, LEDGER, STORE, TABLE, TENANT, Diary

# A node that misses as many needs a snapshot.
WRITES_PER_STEP = 250
changed = threading.Condition()
GROUPS = (STORE, LEDGER, DIARY, TABLE, TENANT)
outcomes = {it: {"acknowledged": [], "rejected": []} for it in GROUPS}
watched = set()


def write(group, call):
    for text in map(str, itertools.count()):
        try:
            call(text)
            outcome = "acknowledged"
        except libraft.Error as error:
            print(f"group {group}, write {text}: {error}", file=sys.stderr)
            if error.outcome != libraft.Outcome.REJECTED:
                continue
            outcome = "rejected"
        with changed:
            outcomes[group][outcome].append(text)
            changed.notify()


def watch(changes, revision):
    for change in changes:
        revision += 1
        assert change.revision == revision, f"the watch has missed revision {revision}"
        with changed:
            watched.add(change.key.decode())
            changed.notify()


def fail(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main():
    key, *addresses = sys.argv[1:]
    client = libraft.Client.connect(addresses, key)
    store = libraft.Store.connect(addresses, key, group_id=STORE)
    threading.excepthook = fail
    for target, *arguments in [
        (watch, store.watch(prefix=""), store.revision()),
        (write, STORE, lambda text: store.put(text, "")),
        (write, LEDGER, lambda text: client.propose(LEDGER, text)),
        (write, DIARY, libraft.proxy(Diary, client, DIARY).add),
        (write, TABLE, DatabaseClient(client, TABLE).propose),
        (write, TENANT, lambda text: client.propose(TENANT, text)),
    ]:
        threading.Thread(target=target, args=arguments, daemon=True).start()
    acknowledged = [it["acknowledged"] for it in outcomes.values()]
    for _ in sys.stdin:
        with changed:
            for texts, before in [(texts, len(texts)) for texts in acknowledged]:
                while len(texts) < before + WRITES_PER_STEP:
                    changed.wait()
            last = outcomes[STORE]["acknowledged"][-1]
            while last not in watched:
                changed.wait()
            print(json.dumps(outcomes), flush=True)


if __name__ == "__main__":
    main()
