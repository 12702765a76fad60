"""Runs the clients of a store behind HAProxy, while members are killed, paused and restarted.

Throughout, each write is applied once, a watch misses nothing and never fails, and a lock is kept.
The pauses of writes depend on the host, so they are only printed.

The clients run in this process, in a network namespace where the members' addresses do not answer.
The members and HAProxy run in another one. The only way there is a listener that HAProxy inherits.
"""

import argparse
import contextlib
import itertools
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from pathlib import Path

import libraft

sys.path.append(str(Path(__file__).resolve().parents[1] / "rig"))
from rig import ROOT, TIMEOUT_S, Cluster, Process, wait_for, work_folder  # noqa: E402

RAFTCTL = os.environ.get("RAFTCTL", ROOT / "target/debug/raftctl")
# Set in the process that runs inside the namespace of the clients.
INSIDE = "LIBRAFT_BALANCER_NETWORK"
# These exist only in the members' namespace, so no other program can hold the port.
NETWORK = "192.0.2.0/24"
PORT = 7001
HOSTS = {number: f"192.0.2.{number}" for number in (1, 2, 3)}
# Longer than every default timeout of a client.
QUIET_S = 15
# A renewal is due after a third of this, and may then take a minute.
LOCK_TTL_S = 90

# Without health checks and retries, HAProxy hides no fault from the clients.
HAPROXY = """\
global
    maxconn 500
    log stdout format raw daemon
listen store
    mode tcp
    bind fd@{listener}
    balance roundrobin
    retries 0
    timeout connect 1m
    timeout client {idle_timeout_s}s
    timeout server {idle_timeout_s}s
    log global
    option tcplog
"""


def early(site: Site) -> None:
    """`connect` without a timeout waits for members that start later."""
    site.start_haproxy()
    connecting = in_thread(lambda: site.connect(timeout=None))
    time.sleep(QUIET_S)
    assert not connecting.done(), f"connect did not wait: {connecting.exception()}"
    site.start_members()
    begun = time.monotonic()
    store = connecting.result(TIMEOUT_S)
    print(f"early: connected {time.monotonic() - begun:.2f} s after the members were ready")
    with witnessed(store), Writer(store, "keyed") as writer:
        writer.wait_for_writes()


def kill(site: Site) -> None:
    """Each member is killed in turn, so the client's is among them."""
    store = site.start()
    with witnessed(store), Writer(store, "keyed") as writer:
        for number, member in site.members.items():
            writer.wait_for_writes()
            with writer.timed(f"kill (aim 0.5 s): {site.describe(number)}"):
                member.kill()
            site.start_members()


def pause(site: Site) -> None:
    """Each member is paused in turn, until writes have resumed without it."""
    store = site.start()
    with witnessed(store), Writer(store, "keyed") as writer:
        for number, member in site.members.items():
            writer.wait_for_writes()
            with writer.timed(f"pause (aim 4 s): {site.describe(number)}"):
                os.kill(member.pid, signal.SIGSTOP)
                os.waitid(os.P_PID, member.pid, os.WSTOPPED)
            os.kill(member.pid, signal.SIGCONT)
            site.wait_until(number, "ready")


def idle(site: Site) -> None:
    """The client makes no call for much longer than HAProxy's timeout."""
    store = site.start(idle_timeout_s=2)
    with witnessed(store):
        time.sleep(QUIET_S)
        # A connection that timed out has the termination state cD or sD.
        closed = sum(site.haproxy.output().count(state) for state in (" cD ", " sD "))
        with (
            Writer(store, "keyed") as writer,
            writer.timed(f"idle: HAProxy closed {closed} connections"),
        ):
            pass


def restart(site: Site) -> None:
    """A rolling restart fails no write, even without an idempotency key."""
    store = site.start()
    with witnessed(store), Writer(store, "keyed") as writer, contextlib.ExitStack() as stack:
        plain = [stack.enter_context(Writer(site.connect(), f"plain-{n}")) for n in range(8)]
        for number in [*HOSTS] * 3:
            for one in plain:
                one.wait_for_writes()
            site.wait_until(number, "health", "--can-stop")
            with writer.timed(f"restart: {site.describe(number)}"):
                assert site.members[number].terminate() == 0
                site.start_members()


SCENARIOS = {scenario.__name__: scenario for scenario in (early, kill, pause, idle, restart)}


@contextlib.contextmanager
def witnessed(store: libraft.Store) -> Iterator[None]:
    """Holds a lock, and watches the counter `keyed`, during the block."""
    lock = store.lock("lock", ttl=LOCK_TTL_S, timeout=TIMEOUT_S)
    watch = store.watch("keyed", timeout=TIMEOUT_S)
    seen: list[int] = []

    def follow() -> None:
        for event in watch:
            seen.append(int(event.item.text))

    watching = in_thread(follow)
    yield
    count = int(store.get("keyed", timeout=TIMEOUT_S).text)
    wait_for("the watch catches up", lambda: watching.done() or seen[-1:] == [count])
    assert not watching.done(), f"the watch ended: {watching.exception()}"
    assert seen == list(range(1, count + 1)), "the watch missed or repeated a change"
    watch.close()

    # The TTL alone would outlast most scenarios.
    deadline = time.monotonic() + lock.valid_for
    wait_for(
        "the lock is renewed",
        lambda: lock.lost.done() or time.monotonic() + lock.valid_for > deadline + 1,
    )
    assert not lock.lost.done(), "the lock was lost"
    assert store.txn([lock.guard], timeout=TIMEOUT_S).succeeded, "the store has dropped the lock"


class Writer:
    """Increments a counter of its own during a `with` block. No write may fail, and each must add
    one. Only the writes of the counter `keyed` have idempotency keys."""

    def __init__(self, store: libraft.Store, key: str) -> None:
        self._store = store
        self._key = key
        self._times = [time.monotonic()]  # its start, and then the end of each write
        self._stop = threading.Event()
        self._writing = in_thread(self._write)

    def __enter__(self) -> Writer:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self._stop.set()
        if not failure:
            self._writing.result(TIMEOUT_S)
            count = int(self._store.get(self._key, timeout=TIMEOUT_S).text)
            assert count == len(self._times) - 1, f"{self._key} is {count} at the end"

    def wait_for_writes(self) -> None:
        goal = len(self._times) + 20
        wait_for("writes resume", lambda: self._writing.done() or len(self._times) >= goal)
        if self._writing.done():
            self._writing.result()

    @contextlib.contextmanager
    def timed(self, what: str) -> Iterator[None]:
        """Waits for writes after the block, and prints their longest pause since its start."""
        first = len(self._times) - 1
        yield
        self.wait_for_writes()
        pause_s = max(end - start for start, end in itertools.pairwise(self._times[first:]))
        print(f"{what}: writes paused for {pause_s:.2f} s")

    def _write(self) -> None:
        while not self._stop.is_set():
            number = len(self._times)
            once = str(number) if self._key == "keyed" else None
            count = self._store.increment(self._key, idempotency_key=once, timeout=TIMEOUT_S)
            assert count == number, f"{self._key} is {count} after {number} writes"
            self._times.append(time.monotonic())


class Site:
    """The members and HAProxy, in their network namespace."""

    def __init__(self, cluster: Cluster, clients: contextlib.ExitStack) -> None:
        self._cluster = cluster
        self._clients = clients
        holder = Process(cluster, "namespace")
        script = f"ip link set lo up; ip address add {NETWORK} dev lo; echo; exec cat"
        holder.start("unshare", "--net", "sh", "-ec", script)
        holder.read_line()
        self._inside = ["nsenter", "--net", f"--target={holder.pid}"]
        self._listener = cluster.closing(socket.create_server(("127.0.0.1", 0)))
        self._key = self._raftctl("client-key", "--cluster=shop", "--name=web", "--role=write")
        self.haproxy = Process(cluster, "haproxy")
        self.members = {number: Process(cluster, f"member-{number}") for number in HOSTS}

    def start(self, **options: int) -> libraft.Store:
        """Starts everything, and returns a client."""
        self.start_haproxy(**options)
        self.start_members()
        for host in HOSTS.values():
            with socket.socket() as direct:
                direct.settimeout(0.1)
                assert direct.connect_ex((host, PORT)) != 0, "a client can bypass HAProxy"
        return self.connect()

    def start_haproxy(self, idle_timeout_s: int = 3600) -> None:
        """By default the timeout is so long that it frees no client from a paused member."""
        listener = self._listener.fileno()
        text = HAPROXY.format(listener=listener, idle_timeout_s=idle_timeout_s)
        for number, host in HOSTS.items():
            text += f"    server member-{number} {host}:{PORT}\n"
        file = self._cluster.folder / "haproxy.cfg"
        file.write_text(text)
        self.haproxy.start(*self._inside, "haproxy", "-db", "-f", file, pass_fds=[listener])
        socket.create_connection(self._listener.getsockname()).close()
        self.haproxy.read_line()  # its record of that connection

    def start_members(self) -> None:
        """Starts those that are down, waits until all are ready, and allows the long lock."""
        members = ",".join(f"{number}={host}:{PORT}" for number, host in HOSTS.items())
        serve = [RAFTCTL, "serve", "--cluster=shop", f"--members={members}", "-oclients_max=100"]
        for number, member in self.members.items():
            if not member.is_started:
                member.start(*self._inside, *serve, f"--node-id={number}", self._directory(number))
        for number in HOSTS:
            self.wait_until(number, "ready")
        self.wait_until(1, "store", f"--lock-ttl-ms-max={LOCK_TTL_S * 1000}")

    def connect(self, timeout: float | None = TIMEOUT_S) -> libraft.Store:
        address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        store = libraft.Store.connect([address], self._key, timeout=timeout)
        return self._clients.enter_context(store)

    def wait_until(self, number: int, *command: str) -> None:
        """Repeats a command of raftctl on a member until it succeeds."""

        def succeeds() -> bool:
            with contextlib.suppress(subprocess.CalledProcessError):
                self._raftctl(*command, self._directory(number))
                return True
            return False

        self.members[number].wait_for(" ".join(command), succeeds)

    def describe(self, number: int) -> str:
        """Names a member's role, because a fault of the leader also costs an election."""
        metrics = self._raftctl("metrics", self._directory(number))
        is_leader = 'libraft_group_is_leader{cluster="shop",group="1"} 1' in metrics
        return f"member {number}, {'the leader' if is_leader else 'a follower'}"

    def _directory(self, number: int) -> str:
        return f"--directory={self._cluster.folder}/member-{number}"

    def _raftctl(self, *arguments: str) -> str:
        command = [*self._inside, RAFTCTL, *arguments]
        environment = self._cluster.environment
        return subprocess.check_output(command, env=environment, stderr=subprocess.PIPE, text=True)


def in_thread(function: Callable[[], object]) -> Future:
    """Unlike an executor's thread, this one does not keep a failed test from exiting."""
    future: Future = Future()

    def run() -> None:
        try:
            future.set_result(function())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def enter_namespace() -> None:
    if INSIDE not in os.environ:
        os.environ[INSIDE] = "1"
        user = [] if os.getuid() == 0 else ["--map-root-user"]
        os.execvp("unshare", ["unshare", *user, "--net", sys.executable, "-u", *sys.argv])
    # An unprivileged user's PATH may lack `ip`.
    os.environ["PATH"] = f"{ROOT}/target/tools/bin:{os.environ['PATH']}:/usr/sbin"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    # Packets to the members are dropped without an answer, as by a firewall.
    subprocess.run(["ip", "route", "add", NETWORK, "dev", "lo"], check=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="|".join(SCENARIOS), help="by default, all")
    names = parser.parse_args().names or list(SCENARIOS)
    if unknown := set(names) - set(SCENARIOS):
        parser.error(f"there is no scenario {unknown.pop()}")
    enter_namespace()
    failed = 0
    for name in names:
        try:
            with (
                work_folder(f"balancer-{name}") as folder,
                Cluster(folder) as cluster,
                contextlib.ExitStack() as clients,
            ):
                SCENARIOS[name](Site(cluster, clients))
            print(f"ok {name}")
        except Exception:
            traceback.print_exc()
            print(f"FAILED {name}")
            failed += 1
    print(f"{len(names) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
