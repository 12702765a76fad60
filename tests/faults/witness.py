"""A witness beside two members of a store: what it needs, and what happens when its disk is full.

tests/faults/witness.py RAFTCTL
"""

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import libraft

sys.path.append(str(Path(__file__).resolve().parents[1] / "rig"))
from rig import Cluster, Member, die_with_parent, used_bytes, wait_for, work_folder  # noqa: E402

MIB = 1 << 20
VALUE = bytes(256 << 10)
WRITERS = 16


class Site:
    """Two servers, a spare one and the witness, each run by `raftctl serve`."""

    def __init__(self, cluster: Cluster) -> None:
        self.first, self.second, self.witness, self.spare = (Member(cluster, number) for number in (1, 2, 3, 4))
        listed = ",".join(f"{it.number}={it.address}" for it in (self.first, self.second, self.witness))
        self.listed = ["--members", listed]

    def command(self, member: Member, *options: str) -> list[str]:
        node = ["--cluster", "sites", "--node-id", str(member.number), "-d", str(member.directory)]
        return [sys.argv[1], "serve", *node, "--listen-address", member.address, *self.listed, *options]

    def raftctl(self, member: Member, *words: str) -> subprocess.CompletedProcess[str]:
        command = [sys.argv[1], *words, "-d", str(member.directory)]
        return subprocess.run(command, capture_output=True, text=True)

    def wait_until_ready(self, member: Member) -> None:
        member.wait_for("it is ready", lambda: self.raftctl(member, "ready").returncode == 0)

    @contextlib.contextmanager
    def store(self, *before_witness: str) -> Iterator[libraft.Store]:
        self.witness.start(*before_witness, *self.command(self.witness, "--witness"))
        for server in (self.first, self.second):
            server.start(*self.command(server))
        self.wait_until_ready(self.first)
        with libraft.Store.attach(self.first.directory) as store:
            yield store


def write(store: libraft.Store, count: int, keys: int) -> None:
    def put(number: int) -> None:
        store.put(f"key/{number % keys}", VALUE)
        if number % 256 == 0:
            store.compact(store.revision())

    with ThreadPoolExecutor(WRITERS) as writers:
        list(writers.map(put, range(count)))


def test_a_witness_stays_small_while_both_servers_are_up(site: Site) -> None:
    with site.store() as store:
        largest = 0
        for _ in range(8):
            write(store, 1024, keys=1024)
            largest = max(largest, used_bytes(site.witness.directory))
        status = Path(f"/proc/{site.witness.pid}/status").read_text()
        peak = int(status.split("VmHWM:")[1].split()[0]) << 10
        print(f"  after 2 GiB of writes: {peak // MIB} MiB of memory, {largest // MIB} MiB of disk")
        assert largest < 512 * MIB and peak < 64 * MIB


def test_a_full_witness_refuses_writes_until_the_dead_server_is_replaced(site: Site) -> None:
    site.witness.directory.mkdir()
    mount = f'mount -t tmpfs -o size=600m none {site.witness.directory} && exec "$@"'
    with site.store("unshare", "--map-root-user", "--mount", "sh", "-c", mount, "sh") as store:
        store.put("first", "kept")
        site.second.kill()
        try:
            write(store, 4096, keys=64)
            raise AssertionError("1 GiB has fitted")
        except libraft.Error as error:
            assert error.code == libraft.Code.NO_SPACE, error
        site.spare.start(*site.command(site.spare))
        site.spare.wait_for("it is open", lambda: site.raftctl(site.spare, "status").returncode == 0)
        replaced = site.raftctl(site.first, "replace", "2", "4", site.spare.address)
        assert replaced.returncode == 0, replaced.stderr
        wait_for("a spare voter", lambda: site.raftctl(site.first, "health", "--can-stop").returncode == 0)
        site.first.kill()
    with libraft.Store.attach(site.spare.directory) as store:
        write(store, 64, keys=64)
        assert store.get("first") is not None


def main() -> None:
    die_with_parent()
    tests = {name: it for name, it in globals().items() if name.startswith("test_")}
    for name, test in tests.items():
        with work_folder("witness") as folder, Cluster(folder) as cluster:
            test(Site(cluster))
        print(f"ok {name}", flush=True)
    print(f"{len(tests)} passed")


if __name__ == "__main__":
    main()
