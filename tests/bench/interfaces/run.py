"""Times each feature through each interface, beside Rust and a peer that does the same job.

`make bench-interfaces` runs it, and docs/internals/benchmarks.md describes the method.

A member is started as `PROGRAM FEATURE NODE_ID DIRECTORY ADDRESS ADDRESS ADDRESS`, and answers each
line of its input with a line:

    leads                             `true` or `false`
    CALL BYTES IN_FLIGHT SECONDS      the calls a second, each begun by the end of another
"""

import argparse
import contextlib
import os
import statistics
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "rig"))
from rig import ROOT, Cluster, Member, Process, wait_for, work_folder

HERE = Path(__file__).resolve().parent
BATCH_ENTRIES = 64
RANGE_KEYS = 10_000
LANGUAGES = ("Rust", "C", "C++", "Python", "Node.js", "Java")
WITH_STORE = ("Rust", "C++", "Python", "Node.js", "Java")
# Bytes, and calls in flight.
LOADS = ((16, 1), (16, 256), (10_000, 64))
SMALL_LOADS = LOADS[:2]


@dataclass(frozen=True)
class Row:
    call: str
    size_bytes: int
    in_flight: int
    interfaces: tuple[str, ...]


def rows(calls, loads, interfaces):
    return [Row(call, *load, interfaces) for call in calls.split() for load in loads]


FEATURES = {
    "callbacks": [
        *rows("propose keyed query", LOADS, LANGUAGES),
        *rows("batch", [(16, 64), (16, 4096)], LANGUAGES),
        *rows("watched", [(16, 1)], ("Rust", "Python", "Node.js")),
    ],
    "object": rows("propose", LOADS, ("Rust", "Python", "Node.js", "PySyncObj"))
    + rows("query", SMALL_LOADS, ("Rust", "Python", "Node.js")),
    "sqlite": rows("propose", LOADS, ("Rust", "Python", "sqlite3"))
    + rows("query", [(16, 1)], ("Rust", "Python", "sqlite3"))
    + rows("read", [(16, 1)], ("Python", "sqlite3")),
    "store": [
        *rows("put get", SMALL_LOADS, (*WITH_STORE, "etcd")),
        *rows("range", [(16, 1)], (*WITH_STORE, "etcd")),
        *rows("client-put", SMALL_LOADS, (*WITH_STORE, "etcd")),
        *rows("put", LOADS[2:], (*WITH_STORE, "etcd")),
    ],
    "store-on-disk": [
        *rows("put get", SMALL_LOADS, ("Rust", "Python", "Node.js", "Java", "etcd")),
        *rows("range", [(16, 1)], ("Rust", "Python", "Node.js", "Java", "etcd")),
    ],
}
PEERS = ("PySyncObj", "sqlite3", "etcd")


def main():
    features = [*FEATURES, "snapshots", "import"]
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("build", type=Path, help="cargo's folder, such as target/release")
    parser.add_argument("--features", nargs="+", choices=features, default=features)
    parser.add_argument("--interfaces", nargs="+", default=[*LANGUAGES, *PEERS])
    parser.add_argument("--calls", nargs="+", help="only the rows with these calls")
    parser.add_argument("--seconds", type=float, default=0.5, help="the length of a turn")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--state-mib", default="512", help="the size of a snapshot")
    options = parser.parse_args()
    for feature in filter(FEATURES.__contains__, options.features):
        chosen = [it for it in FEATURES[feature] if not options.calls or it.call in options.calls]
        if chosen:
            measure(feature, chosen, options)
    if "snapshots" in options.features:
        print("\nsnapshots: seconds (as a multiple of a direct write and sync)", flush=True)
        command = [options.build / "libraft-bench", "snapshots", "--brief"]
        subprocess.run([*command, "--state-mib", options.state_mib], check=True)
    if "import" in options.features:
        print(f"\n`import libraft` takes {import_ms():.0f} ms")


def measure(feature, chosen, options):
    names = [it for it in options.interfaces if any(it in row.interfaces for row in chosen)]
    print(f"\n{feature}: calls a second (as a multiple of Rust's; of the peer's)")
    print(f"{'call':11}{'bytes':>6}{'in flight':>10}" + "".join(f"{it:>25}" for it in names))
    with work_folder("bench-interfaces") as folder, contextlib.ExitStack() as stack:
        clusters = {}
        for name in names:
            (folder / name).mkdir()
            cluster = stack.enter_context(Cluster(folder / name))
            clusters[name] = start(cluster, name, feature, options.build.resolve())
        for members in clusters.values():
            filled = 0
            while "store" in feature and filled < 2 * RANGE_KEYS:
                filled += rate(members, Row("put", 16, 256, ()), 1)
        for row in chosen:
            turns = {name: [] for name in names if name in row.interfaces}
            # The first turn warms up. The turns alternate, because a host's speed drifts.
            for number in range(options.rounds + 1):
                for name, rates in turns.items():
                    rates.append(rate(clusters[name], row, options.seconds / (1 if number else 2)))
            show(row, names, {name: statistics.median(it[1:]) for name, it in turns.items()})


def start(cluster, name, feature, build):
    """Returns the processes that answer lines."""
    del cluster.environment["LIBRAFT_CLUSTER_KEY"]  # no peer uses TLS
    members = [Member(cluster, number) for number in (1, 2, 3)]
    if name == "etcd":
        return start_etcd(cluster, members)
    java = ["java", "--enable-native-access=ALL-UNNAMED", "-cp", f"{ROOT}/target/java/classes"]
    program = {
        "Rust": [build / "libraft-bench", "member"],
        "C": [build / "bench-c"],
        "C++": [build / "bench-cpp"],
        "Python": [sys.executable, HERE / "member.py"],
        "Node.js": ["node", HERE / "member.mjs"],
        "Java": [*java, HERE / "Member.java"],
        "PySyncObj": [sys.executable, HERE / "peers.py"],
        "sqlite3": [sys.executable, HERE / "peers.py"],
    }[name]
    # Rust has no objects and no SQLite, so its state machine stands in.
    feature = "callbacks" if name == "Rust" and "store" not in feature else feature
    addresses = [member.address for member in members]
    members = members[:1] if name == "sqlite3" else members
    for member in members:
        member.directory.mkdir()
        member.start(*program, feature, member.number, member.directory, *addresses)
    return members


def start_etcd(cluster, members):
    peers = ",".join(f"{member.name}=http://{member.address}" for member in members)
    clients = []
    for member in members:
        own, url = f"http://{member.address}", f"http://{cluster.reserve_address()}"
        member.start(
            ROOT / "target/tools/bin/etcd",
            *("--name", member.name, "--data-dir", member.directory, "--initial-cluster", peers),
            *("--listen-peer-urls", own, "--initial-advertise-peer-urls", own),
            *("--listen-client-urls", url, "--advertise-client-urls", url),
        )
        clients.append(Process(cluster, f"client-{member.number}"))
        clients[-1].start("node", HERE / "etcd.mjs", url)
    return clients


def ask(process, line):
    process.write_line(line)
    return process.read_line()


def rate(members, row, seconds):
    def leader():
        return next((it for it in members if ask(it, "leads") == "true"), None)

    entries = BATCH_ENTRIES if row.call == "batch" else 1
    line = f"{row.call} {row.size_bytes} {row.in_flight // entries} {seconds}"
    return entries * float(ask(wait_for("a leader", leader), line))


def show(row, names, rates):
    bases = [rates.get("Rust"), next((rates[it] for it in PEERS if it in rates), None)]

    def cell(name):
        if name not in rates:
            return "-"
        ratios = "; ".join(f"{rates[name] / base:.2f}" for base in bases if base)
        return f"{rates[name]:,.0f} ({ratios})"

    cells = "".join(f"{cell(name):>25}" for name in names)
    print(f"{row.call:11}{row.size_bytes:6}{row.in_flight:10}{cells}", flush=True)


def import_ms():
    program = "import time; t = time.perf_counter(); import libraft; print(time.perf_counter() - t)"
    command = [sys.executable, "-c", program]
    # An installed package has its bytecode.
    cache = {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": f"{ROOT}/target/pycache"}
    runs = (subprocess.check_output(command, env=os.environ | cache) for _ in range(9))
    return 1000 * statistics.median(map(float, runs))


if __name__ == "__main__":
    main()
