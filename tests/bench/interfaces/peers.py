"""PySyncObj, which never syncs, and plain `sqlite3`, which has one copy: see run.py."""

import sqlite3
import sys
import threading
import time

from load import blocking, next_item, next_key, serve
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated

FEATURE, NODE_ID, DIRECTORY, *ADDRESSES = sys.argv[1:]


class Table(SyncObj):
    def __init__(self):
        own = ADDRESSES[int(NODE_ID) - 1]
        options = SyncObjConf(journalFile=f"{DIRECTORY}/journal", appendEntriesUseBatch=False)
        # Its snapshots halve its rate, and on a busy host its elections lose calls.
        options.logCompactionMinEntries = options.logCompactionMinTime = 10**9
        options.raftMinTimeout, options.raftMaxTimeout = 2.0, 3.0
        super().__init__(own, [it for it in ADDRESSES if it != own], options)
        self.values = {}

    @replicated
    def set(self, key, value):
        self.values[key] = value


def pysyncobj():
    def measure(_, size_bytes, in_flight, seconds):
        def completed(_, error):
            nonlocal count
            count += error == FAIL_REASON.SUCCESS
            if time.perf_counter() < began + seconds:
                table.set(*next_item(data), callback=completed)
            else:
                ended.release()

        # Its best settings for each load. With the defaults, a call waits for a timer of 100 ms.
        options = table.conf
        options.appendEntriesUseBatch = in_flight > 1
        options.appendEntriesPeriod = options.autoTickPeriod = 0.001 if in_flight > 1 else 0.05
        data, ended = "x" * size_bytes, threading.Semaphore(0)
        table.set("", "", sync=True)  # ends its sleep
        began, count = time.perf_counter(), 0
        for _ in range(in_flight):
            table.set(*next_item(data), callback=completed)
        for _ in range(in_flight):
            ended.acquire()
        rate = count / (time.perf_counter() - began)
        # Its heartbeats must not take the processors during the turns of others.
        options.appendEntriesPeriod = options.autoTickPeriod = 0.05
        return rate

    table = Table()
    serve(table._isLeader, measure)


def plain_sqlite():
    """Each write is a transaction of its own, which is synced."""

    def measure(call, size_bytes, _, seconds):
        def write():
            connection.execute("REPLACE INTO rows VALUES (?, ?)", [next_key(), data])

        def read():
            connection.execute("SELECT value FROM rows WHERE key = ?", [next_key()]).fetchall()

        data = "x" * size_bytes
        return blocking(write if call == "propose" else read, seconds)

    connection = sqlite3.connect(f"{DIRECTORY}/rows.db", autocommit=True)
    connection.executescript(
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;"
        "CREATE TABLE rows(key TEXT PRIMARY KEY, value TEXT)"
    )
    serve(lambda: True, measure)


if FEATURE == "object":
    pysyncobj()
else:
    plain_sqlite()
