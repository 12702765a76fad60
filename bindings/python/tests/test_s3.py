"""The example that keeps snapshots in an S3 bucket, with a real server."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import TIMEOUT_S

pytestmark = pytest.mark.slow

TOP = Path(__file__).resolve().parents[3]
EXAMPLE = TOP / "examples/python/s3"
SERVER = TOP / "target/tools/bin/s3s-fs"
KEYS = {"AWS_ACCESS_KEY_ID": "tests", "AWS_SECRET_ACCESS_KEY": "secret"}


@pytest.fixture
def endpoint(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The address of a server with an empty bucket `snapshots`, which is a folder."""
    for name, value in KEYS.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("AWS_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("AWS_DEFAULT_REGION", "us-east-1")
    (tmp_path / "s3" / "snapshots").mkdir(parents=True)
    user, password = KEYS.values()
    access = ["--access-key", user, "--secret-key", password]
    server = subprocess.Popen(
        [str(SERVER), "--host", "127.0.0.1", "--port", "0", *access, str(tmp_path / "s3")],
        env={"RUST_LOG": "s3s_fs=info"},
        stdout=subprocess.PIPE,
        text=True,
    )
    try:
        assert server.stdout is not None
        lines = (line for line in server.stdout if "running at" in line)
        yield next(lines).split()[-1]
    finally:
        server.kill()
        server.communicate()


def run(endpoint: str, folder: Path, note: str, **environment: str) -> str:
    command = [sys.executable, str(EXAMPLE / "notes.py"), "--bucket", "snapshots"]
    done = subprocess.run(
        [*command, "--directory", str(folder / "data"), "--endpoint", endpoint, note],
        env={**os.environ, **environment},
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    return done.stdout + done.stderr


def test_notes_come_back_from_the_bucket(endpoint: str, tmp_path: Path) -> None:
    assert run(endpoint, tmp_path, "buy milk") == "buy milk\n"
    assert run(endpoint, tmp_path, "sell it") == "the bucket had 1 notes\nbuy milk\nsell it\n"


def test_the_cluster_key_comes_from_the_environment(tmp_path: Path) -> None:
    told = run("http://127.0.0.1:1", tmp_path, "buy milk", LIBRAFT_CLUSTER_KEY="wrong", **KEYS)
    assert "raftctl cluster-key" in told


def test_a_refusal_of_the_server_is_reported(endpoint: str, tmp_path: Path) -> None:
    told = run(endpoint, tmp_path, "buy milk", AWS_SECRET_ACCESS_KEY="wrong")
    assert "S3Storage.list failed" in told
    assert "SignatureDoesNotMatch" in told


def test_the_storage_does_what_a_storage_must(
    endpoint: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.syspath_prepend(EXAMPLE)
    from notes import S3Storage  # type: ignore[import-not-found]

    storage = S3Storage("snapshots", prefix="mine/", endpoint=endpoint)
    assert storage.get("blocks/1") is None
    storage.remove("blocks/1")
    storage.put("blocks/1", b"one")
    storage.put("blocks/1", b"one")
    assert storage.get("blocks/1") == b"one"
    # More than the server lists at once.
    folder = tmp_path / "s3/snapshots/mine/blocks"
    names = [f"blocks/{number}" for number in range(1, 1502)]
    for name in names[1:]:
        (folder / name.removeprefix("blocks/")).write_bytes(b"x")
    storage.put("manifests/1", b"another")
    assert sorted(storage.list("blocks/")) == sorted(names)
    storage.remove("blocks/1")
    assert storage.get("blocks/1") is None
