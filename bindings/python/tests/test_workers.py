"""Processes of one host that share a node: the workers of gunicorn, and a takeover."""

import http.client
import itertools
import os
import re
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import libraft
import pytest
from rig import ROOT, TIMEOUT_S, Cluster, Process, split_address, wait_for

pytestmark = pytest.mark.slow

WORKER = Path(__file__).with_name("worker.py")
WORKERS = 4
CLIENTS = 8
GUNICORN_CONFIG = "import rig\ndef post_fork(server, worker): rig.die_with_parent()\n"


class Answer(NamedTuple):
    counter: int
    pid: int
    runs_node: int


class Load:
    """Clients that repeat each request, with the same key, until it is answered."""

    def __init__(self, address: str) -> None:
        self.answers: list[Answer] = []
        self.server_errors: list[bytes] = []
        self._address = split_address(address)
        self._keys = itertools.count()
        self._stop = threading.Event()
        self._threads = ThreadPoolExecutor(CLIENTS)
        self._clients = [self._threads.submit(self._run) for _ in range(CLIENTS)]

    def __enter__(self) -> Load:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self._stop.set()
        self._threads.shutdown()
        for client in [] if failure else self._clients:
            client.result()

    def request(self, key: int) -> Answer | None:
        connection = http.client.HTTPConnection(*self._address, timeout=TIMEOUT_S)
        try:
            connection.request("GET", f"/{key}")
            response = connection.getresponse()
            body = response.read()
        except ConnectionError, http.client.HTTPException:
            return None
        finally:
            connection.close()
        if response.status != 200:
            self.server_errors.append(body)
            return None
        return Answer(*map(int, body.split()))

    def _run(self) -> None:
        while not self._stop.is_set():
            self.answers.append(self._answer(next(self._keys)))

    def _answer(self, key: int) -> Answer:
        return wait_for(f"an answer to request {key}", lambda: self.request(key))


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with Cluster(tmp_path) as cluster:
        cluster.environment["STORE_DIRECTORY"] = str(tmp_path / "store")
        path = [str(WORKER.parent), str(ROOT / "tests/rig"), os.environ.get("PYTHONPATH", "")]
        cluster.environment["PYTHONPATH"] = ":".join(path)
        yield cluster


@pytest.mark.parametrize("preload", [False, True], ids=["plain", "preload"])
def test_gunicorn_counts_each_request_once_through_a_reload_and_a_kill(
    cluster: Cluster, preload: bool
) -> None:
    address, server = cluster.reserve_address(), Process(cluster, "gunicorn")
    (cluster.folder / "gunicorn.conf.py").write_text(GUNICORN_CONFIG)
    options = f"-w {WORKERS} -b {address} --timeout {TIMEOUT_S} --no-control-socket".split()
    options += ["--preload"] * preload
    server.start(sys.executable, "-m", "gunicorn", *options, "worker", cwd=cluster.folder)
    gone: set[int] = set()

    def wait_until_all_serve(load: Load) -> dict[int, int]:
        """Returns for each current worker whether it runs the node."""
        start = len(load.answers)

        def workers() -> dict[int, int] | None:
            recent = {it.pid: it.runs_node for it in load.answers[start:] if it.pid not in gone}
            has_node = preload or any(recent.values())
            return recent if len(recent) == WORKERS and has_node else None

        found = server.wait_for("answers from all workers", workers)
        assert sum(found.values()) == (0 if preload else 1)
        return found

    with Load(address) as load:
        gone |= wait_until_all_serve(load).keys()
        os.kill(server.pid, signal.SIGHUP)
        workers = wait_until_all_serve(load)
        # With --preload the master runs the node, and any worker will do.
        victim = max(workers, key=workers.__getitem__)
        gone.add(victim)
        os.kill(victim, signal.SIGKILL)
        wait_until_all_serve(load)

    total = len(load.answers)
    assert sorted(answer.counter for answer in load.answers) == list(range(1, total + 1))
    assert load.server_errors == []
    assert server.terminate() == 0
    with libraft.Store.open(cluster="workers", node_id=1, directory=cluster.folder / "store") as it:
        it.wait_ready(TIMEOUT_S)
        assert it.increment("counter", 0) == total


def said(process: Process, word: str) -> list[int]:
    return [int(number) for number in re.findall(f"^{word} (\\d+)\n", process.output(), re.M)]


def test_another_process_takes_over_from_one_that_is_killed(
    cluster: Cluster, capsys: pytest.CaptureFixture[str]
) -> None:
    holder, writers = Process(cluster, "holder"), [Process(cluster, name) for name in "abc"]
    holder.start(sys.executable, WORKER, "hold")
    token, runs_node = map(int, holder.read_line().split())
    assert runs_node
    for writer in writers:
        writer.start(sys.executable, WORKER, "write", writer.name)

    def wait_until_all(what: str, condition: Callable[[Process], object]) -> None:
        for writer in writers:
            writer.wait_for(what, lambda: condition(writer))  # noqa: B023

    with libraft.Store.attach(cluster.folder / "store") as store:
        wait_until_all("writes", lambda writer: len(said(writer, "wrote")) >= 20)
        wait_for("the queue", lambda: store.range(prefix="job/").count == 1 + len(writers))
        assert not any(said(writer, "locked") for writer in writers)

        killed_at = time.monotonic()
        holder.kill()
        store.wait_ready(TIMEOUT_S)
        store.put("probe", "", idempotency_key="probe")
        seconds, mib = time.monotonic() - killed_at, store.status().used_bytes / (1 << 20)
        with capsys.disabled():
            print(f"\nthe takeover of {mib:.1f} MiB took {seconds:.2f} s; the target is 2 s")

        written = {writer: len(said(writer, "wrote")) for writer in writers}
        wait_until_all("more writes", lambda it: len(said(it, "wrote")) >= written[it] + 20)
        wait_until_all("the lock", lambda writer: said(writer, "locked"))
        store.put("stop", "")
        wait_until_all("the last write", lambda writer: said(writer, "stopped"))
        counts = list(range(1, int(store.range("counter").items[0].text) + 1))
        store.delete("counter")
        wait_until_all("the last event", lambda writer: said(writer, "ended"))
        assert store.range(prefix="state/", limit=1, count=True).count == 10 * 1024

    assert sorted(count for writer in writers for count in said(writer, "wrote")) == counts
    assert [said(writer, "saw") for writer in writers] == [counts] * len(writers)
    assert all(said(writer, "locked")[0] > token for writer in writers)
    assert sum(said(writer, "stopped")[0] for writer in writers) == 1
