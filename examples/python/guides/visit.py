"""A client of a store, and of a counter in group 7: python visit.py KEY_FILE ADDRESS..."""

import sys

import libraft

key_file, *addresses = sys.argv[1:]

with libraft.Store.connect(addresses, key_file) as store:
    store.put("flags/dark-mode", "on")

with libraft.Client.connect(addresses, key_file) as client:
    client.propose(7, b"+1")
    answer = client.query(7, b"").value
print("the counter is", answer.decode())
