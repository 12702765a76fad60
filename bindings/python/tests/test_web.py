"""The FastAPI server of docs/guides/web-servers.md, under gunicorn with four workers."""

import contextlib
import http.client
import itertools
import os
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from rig import ROOT, TIMEOUT_S, Cluster, Process, split_address, wait_for

pytestmark = pytest.mark.slow

EXAMPLE = ROOT / "examples/web/fastapi"
CLIENTS = 8
GUNICORN_CONFIG = "import rig\ndef post_fork(server, worker): rig.die_with_parent()\n"


def request(address: str, method: str, query: str = "", key: str = "") -> tuple[int, str]:
    """Repeats the request, as the guide says, until it has another answer than 503."""

    def attempt() -> tuple[int, str] | None:
        connection = http.client.HTTPConnection(*split_address(address), timeout=TIMEOUT_S)
        with contextlib.closing(connection):
            try:
                headers = {"Idempotency-Key": key} if key else {}
                connection.request(method, f"/counters/visits{query}", headers=headers)
                response = connection.getresponse()
                return (
                    None if response.status == 503 else (response.status, response.read().decode())
                )
            except ConnectionError, http.client.HTTPException:
                return None

    return wait_for(f"an answer to {method} {key}", attempt)


def test_each_request_counts_once_through_a_reload_and_kills(tmp_path: Path) -> None:
    answers: dict[str, tuple[int, str]] = {}
    numbers, may_end = itertools.count(), threading.Event()

    def send() -> None:
        while not may_end.is_set():
            key = f"key-{next(numbers)}"
            answers[key] = request(address, "POST", "?by=1", key)

    def workers() -> set[str]:
        return set(Path(f"/proc/{server.pid}/task/{server.pid}/children").read_text().split())

    def wait_until_served(without: set[str]) -> None:
        server.wait_for("four workers", lambda: len(now := workers()) == 4 and not now & without)
        count = len(answers)
        server.wait_for("more answers", lambda: len(answers) > count + 10 * CLIENTS)

    with Cluster(tmp_path) as cluster, ThreadPoolExecutor(CLIENTS) as threads:
        path = [str(EXAMPLE), str(ROOT / "tests/rig"), os.environ.get("PYTHONPATH", "")]
        cluster.environment.update(PYTHONPATH=":".join(path), PYTHONDONTWRITEBYTECODE="1")
        (tmp_path / "gunicorn.conf.py").write_text(GUNICORN_CONFIG)
        address = cluster.reserve_address()
        node, server = Process(cluster, "node"), Process(cluster, "gunicorn")
        options = f"-w 4 -k asgi -b {address} --timeout {TIMEOUT_S} --no-control-socket".split()
        server.start(sys.executable, "-m", "gunicorn", *options, "app:app", cwd=tmp_path)
        node.start(sys.executable, EXAMPLE / "counters.py", cwd=tmp_path)
        refusal = (409, "visits would be negative")
        assert request(address, "POST", "?by=-1", "refused") == refusal
        assert request(address, "POST", "?by=1")[0] == 422
        assert request(address, "POST", "?by=1", "refused")[0] == 422

        clients = [threads.submit(send) for _ in range(CLIENTS)]
        try:
            wait_until_served(set())
            old = workers()
            os.kill(server.pid, signal.SIGHUP)
            wait_until_served(old)
            victim = min(workers())
            os.kill(int(victim), signal.SIGKILL)
            wait_until_served({victim})
            node.kill()
            node.start(sys.executable, EXAMPLE / "counters.py", cwd=tmp_path)
            wait_until_served(set())
        finally:
            may_end.set()
        for client in clients:
            client.result()

        assert set(answers.values()) == {(200, str(n + 1)) for n in range(len(answers))}
        assert request(address, "POST", "?by=1", "key-0") == answers["key-0"]
        assert request(address, "POST", "?by=-1", "refused") == refusal
        assert request(address, "GET") == (200, str(len(answers)))
        assert (server.terminate(), node.terminate()) == (0, 0)
    assert "Traceback" not in (tmp_path / "gunicorn.log").read_text()
