"""Fills a store on disk with one member, and measures its memory, its file and its restarts."""

import argparse
import os
import random
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "rig"))
import libraft  # noqa: E402
from rig import Cluster, Member, used_bytes, work_folder  # noqa: E402

MIB = 1 << 20
VALUE_BYTES = 1024
PUTS_PER_TXN = 128
WRITERS = 8
READS = 10_000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("raftctl")
    parser.add_argument("--mib", type=int, default=8192, help="the size of all values")
    parser.add_argument("--random", action="store_true", help="write the keys in random order")
    options = parser.parse_args()
    count = options.mib * MIB // VALUE_BYTES

    def key(number: int) -> str:
        return f"key/{number * (0x9E3779B97F4A7C15 if options.random else 1) % 2**64:016x}"

    with work_folder("store-on-disk") as folder, Cluster(folder) as cluster:
        member, keys = Member(cluster, 1), folder / "keys"

        def start(after: str) -> libraft.Store:
            begun = time.monotonic()
            member.start(
                *(options.raftctl, "serve", "--cluster", "bench", "--node-id", 1),
                *("--directory", member.directory, "--store-directory", keys),
                *("--members", f"1={member.address}"),
            )
            store = libraft.Store.attach(member.directory, timeout=600)
            store.get(key(0), timeout=600)
            print(f"serves {time.monotonic() - begun:.2f} s after {after}", flush=True)
            return store

        with start("its first start") as store:
            store.set_limits(quota_bytes=1 << 40)
            begun = time.monotonic()
            fill(store, count, key)
            print(f"{count / (time.monotonic() - begun):,.0f} puts a second")
            print(f"{used_bytes(keys) // MIB} MiB in the file; {peak_mib(member)} MiB of memory")
        member.kill()
        with start("SIGKILL") as store:
            assert store.status().keys == count
            begun = time.monotonic()
            for _ in range(READS):
                assert len(store.get(key(random.randrange(count))).value) == VALUE_BYTES
            print(f"{(time.monotonic() - begun) / READS * 1000:.3f} ms for a random get")
            print(f"{peak_mib(member)} MiB of memory")
        member.terminate()
        start("SIGTERM").close()


def fill(store: libraft.Store, count: int, key: Callable[[int], str]) -> None:
    value = os.urandom(VALUE_BYTES)

    def write(first: int) -> None:
        for at in range(first * PUTS_PER_TXN, count, WRITERS * PUTS_PER_TXN):
            puts = [libraft.Operation.put(key(it), value) for it in range(at, at + PUTS_PER_TXN)]
            store.txn(then=puts, timeout=600)

    with ThreadPoolExecutor(WRITERS) as writers:
        list(writers.map(write, range(WRITERS)))


def peak_mib(member: Member) -> int:
    """The peak of its resident memory, which does not include the page cache."""
    status = Path(f"/proc/{member.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) // 1024


if __name__ == "__main__":
    main()
