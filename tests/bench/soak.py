"""Runs a store in three processes under a steady load, with locks, watchers and backups. Fails
unless their memory, descriptors, threads and disk space level off. See
docs/internals/testing.md.
"""

import argparse
import contextlib
import itertools
import os
import random
import signal
import statistics
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "rig"))
import libraft  # noqa: E402
from rig import TIMEOUT_S, Cluster, Member, wait_for, work_folder  # noqa: E402

MIB = 1 << 20
# The load of each member. Together they write 600 KiB a second, which fills a journal of the
# default size in a quarter of an hour.
STEPS_PER_SECOND = 5
KEYS = 200
VALUE_BYTES_MAX = 100 << 10
# By how much the median of the last third may exceed that of the second. Files come and go in large
# pieces, so disk space varies more.
GROWTH_MAX = {
    "memory MiB": 0.05,
    "descriptors": 0.05,
    "threads": 0.05,
    "data MiB": 0.1,
    "archive MiB": 0.1,
}
ROWS = 12
SAMPLES_PER_ROW = 30


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--member", nargs="+", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.member:
        return run_member(min(1, options.minutes / 60), *options.member)

    with work_folder("soak") as folder, Cluster(folder) as cluster:
        members = [Member(cluster, number) for number in (1, 2, 3)]
        archive, addresses = folder / "archive", [member.address for member in members]
        for member in members:
            place = [member.number, member.directory, archive, *addresses]
            member.start(sys.executable, __file__, "--minutes", options.minutes, "--member", *place)
        for member in members:
            member.read_line()
        samples = observe(members, archive, options.minutes * 60)
        for member in members:
            os.kill(member.pid, signal.SIGTERM)
        for member in members:
            print(f"{member.name}: {member.read_line()}")
        backed_up_at = max(file.st_mtime for file in files(archive / "backups"))
        assert time.time() - backed_up_at < options.minutes * 20, "no backup in the last third"
        judge(samples)


def observe(members: list[Member], archive: Path, length_s: float) -> list[list[float]]:
    """Samples the figures of GROWTH_MAX for `length_s`, and prints their medians as it goes."""
    print("the three members together")
    print_row("minute", list(GROWTH_MAX))
    begun, samples, count = time.monotonic(), [], ROWS * SAMPLES_PER_ROW
    for number in range(1, count + 1):
        time.sleep(max(0, begun + length_s * number / count - time.monotonic()))
        usages = [usage(member) for member in members]
        samples.append([*map(sum, zip(*usages, strict=True)), disk_mib(archive)])
        if number % SAMPLES_PER_ROW == 0:
            row = [f"{median:.0f}" for median in medians(samples[-SAMPLES_PER_ROW:])]
            print_row(f"{(time.monotonic() - begun) / 60:.1f}", row)
    return samples


def judge(samples: list[list[float]]) -> None:
    third = len(samples) // 3
    figures = zip(
        GROWTH_MAX, medians(samples[third:-third]), medians(samples[-third:]), strict=True
    )
    growth = {name: last / second - 1 for name, second, last in figures}
    print("the last third, against the second")
    print_row("", [f"{part:+.1%}" for part in growth.values()])
    if growing := [name for name, part in growth.items() if part > GROWTH_MAX[name]]:
        sys.exit(f"FAILED: still growing: {', '.join(growing)}")


def usage(member: Member) -> list[float]:
    member.check_alive()
    process = Path(f"/proc/{member.pid}")
    resident_pages = int((process / "statm").read_text().split()[1])
    return [
        resident_pages * os.sysconf("SC_PAGESIZE") / MIB,
        len(os.listdir(process / "fd")),
        len(os.listdir(process / "task")),
        disk_mib(member.directory),
    ]


def files(folder: Path) -> Iterator[os.stat_result]:
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # a member has just removed it
                yield os.lstat(f"{parent}/{name}")


def disk_mib(folder: Path) -> float:
    return sum(file.st_blocks for file in files(folder)) * 512 / MIB


def medians(samples: list[list[float]]) -> list[float]:
    return [statistics.median(figure) for figure in zip(*samples, strict=True)]


def print_row(title: str, cells: list[str]) -> None:
    print(f"{title:>6}", *(f"{cell:>12}" for cell in cells), flush=True)


def run_member(scale: float, number: str, directory: str, archive: str, *addresses: str) -> None:
    """Runs the load until SIGTERM. With a `scale` of 1 the limits are the defaults. A shorter run
    has smaller ones, so that it too reaches them in its first third."""
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    with libraft.Store.open(
        cluster="soak",
        node_id=int(number),
        directory=directory,
        members=dict(enumerate(addresses, start=1)),
        cluster_key=os.environ["LIBRAFT_CLUSTER_KEY"],
        segment_bytes=max(1, round(64 * scale)) * MIB,
        backup_to=libraft.DirectoryStorage(archive),
        backup_interval_ms=int(120_000 * scale),
        retained_backups=3,
        proposal_timeout_ms=TIMEOUT_S * 1000,
    ) as store:
        store.wait_ready(TIMEOUT_S)
        store.set_limits(history_ms=int(300_000 * scale), idempotency_window_ms=int(6e5 * scale))
        held = store.lock(f"held/{number}", ttl=30)
        watcher = Watcher(store)
        print("ready", flush=True)
        begun, failures, revision = time.monotonic(), 0, 0
        for step in itertools.count():
            if stopping.is_set():
                break
            time.sleep(max(0, begun + step / STEPS_PER_SECOND - time.monotonic()))
            assert held.valid_for > 0, "the held lock was lost"
            assert watcher.is_alive(), "the watcher has failed"
            try:
                revision = take_step(store, step, f"turns/{number}") or revision
            except libraft.Error as error:  # an election on a busy host
                if not (error.retriable or isinstance(error, libraft.OutcomeUnknownError)):
                    raise
                failures += 1
        wait_for("the watcher has seen all changes", lambda: watcher.revision >= revision)
        assert failures <= step / 100, f"{failures} of {step} steps have failed"
        summary = f"{step} steps, of which {failures} failed; {watcher.revision} revisions watched"
        print(f"{summary}; {time.process_time() / (time.monotonic() - begun):.1%} of a core")
        sys.stdout.flush()
        signal.pause()  # The others may still need this member for their quorum.


def take_step(store: libraft.Store, step: int, own_key: str) -> int | None:
    """Puts or deletes a key, or takes a lock that all members want. Returns a put's revision."""
    key = f"keys/{random.randrange(KEYS)}"
    if step % 10 == 0:
        with store.lock("contended") as lock, store.watch(own_key) as watch:
            revision = store.put(own_key, str(lock.token), lease=lock)
            assert watch.next(TIMEOUT_S).revision <= revision, "a new watch has missed a change"
        return revision
    if step % 10 == 1:
        store.delete(key)
        return None
    value = os.urandom(random.randrange(VALUE_BYTES_MAX))
    return store.put(key, value, idempotency_key=os.urandom(16) if step % 2 else None)


class Watcher(threading.Thread):
    """Watches all keys. Each revision changes one, so none may be missing."""

    def __init__(self, store: libraft.Store) -> None:
        super().__init__(daemon=True)
        self.revision = store.revision()
        self._watch = store.watch(prefix="", after=self.revision)
        self.start()

    def run(self) -> None:
        while True:
            try:
                for event in self._watch:
                    assert 0 <= event.revision - self.revision <= 1, f"a gap after {self.revision}"
                    self.revision = event.revision
                return
            except libraft.Error as error:
                if error.code != libraft.Code.NO_LEADER:
                    raise


if __name__ == "__main__":
    main()
