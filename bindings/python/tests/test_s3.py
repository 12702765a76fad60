"""Backups and snapshots in an S3 bucket, with a real server: SeaweedFS, on the loopback address."""

import json
import os
import ssl
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, cast

import boto3  # type: ignore[import-untyped]
import libraft
import pytest
import rig
from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, fails, wait_for
from gateway import Gateway, cut, delay
from libraft._libraft import run
from libraft.s3 import S3Storage
from libraft.testing import Cluster, ClusterNode

pytestmark = pytest.mark.slow

SERVER = rig.ROOT / "target/tools/seaweedfs/bin/weed"
ENVIRONMENT = {
    "AWS_ACCESS_KEY_ID": "tests",
    "AWS_SECRET_ACCESS_KEY": "secret",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_DEFAULT_REGION": "us-east-1",
}
RAFTCTL = [sys.executable, "-c", "from libraft._raftctl import main; raise SystemExit(main())"]


class Addressed(libraft.Storage):
    """Calls the storage that the library opens for an address."""

    def __init__(self, address: str) -> None:
        self.address = address

    def put(self, name: str, data: bytes) -> None:
        run("Storage.put", None, self.address, name, data)

    def get(self, name: str) -> bytes | None:
        return cast(bytes | None, run("Storage.get", None, self.address, name))

    def remove(self, name: str) -> None:
        run("Storage.remove", None, self.address, name)

    def list(self, prefix: str) -> Iterator[str]:
        return iter(cast(Iterable[str], run("Storage.list", None, self.address, prefix)))


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of a server with the bucket `tests`. It takes its keys from the environment."""
    folder = tmp_path_factory.mktemp("s3")
    with pytest.MonkeyPatch.context() as patch:
        for name, value in ENVIRONMENT.items():
            patch.setenv(name, value)
        with rig.Cluster(folder) as cluster:
            ports = {
                f"{part}.port{kind}": rig.split_address(cluster.reserve_address())[1]
                for part in ("master", "volume", "filer", "s3")
                for kind in ("", ".grpc")
            }
            options = {
                **ports,
                "ip": "127.0.0.1",
                "dir": ".",
                "s3.port.iceberg": 0,
                "s3.localSocket": "s3.socket",
                "filer.localSocket": "filer.socket",
                "master.volumeSizeLimitMB": 64,
                "master.telemetry": "false",
                "volume.max": 32,
                "volume.minFreeSpace": 0,
            }
            server = rig.Process(cluster, "seaweedfs")
            words = [f"-{name}={value}" for name, value in options.items()]
            server.start(SERVER, "server", "-s3", *words, cwd=folder)
            url = f"http://127.0.0.1:{ports['s3.port']}"
            client = boto3.client("s3", endpoint_url=url)

            def accepts_objects() -> bool:
                try:
                    if not client.list_buckets()["Buckets"]:
                        client.create_bucket(Bucket="tests")
                    client.put_object(Bucket="tests", Key="probe", Body=bytes(1 << 20))
                except BotoCoreError, ClientError:
                    return False
                return True

            server.wait_for("it accepts objects", accepts_objects)
            yield url


@pytest.fixture
def address(endpoint: str, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setenv("AWS_ENDPOINT_URL", endpoint)
    return f"s3://tests/{uuid.uuid4()}/a b+ü"


@pytest.fixture(params=["boto3", "address"])
def storage(request: pytest.FixtureRequest, endpoint: str, address: str) -> S3Storage | str:
    if request.param == "address":
        return address
    return S3Storage("tests", f"{uuid.uuid4()}/", endpoint)


@pytest.fixture
def gateway(
    endpoint: str, address: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Gateway]:
    """Stands between `address` and the server."""
    with rig.Cluster(tmp_path) as cluster:
        gateway = Gateway(cluster, endpoint.removeprefix("http://"))
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://{gateway.address}")
        yield gateway


def raftctl(node: ClusterNode | None, *words: str, status: int = 0) -> str:
    directory = {"LIBRAFT_DIRECTORY": str(node.directory.parent / "libraft")} if node else {}
    done = subprocess.run(
        [*RAFTCTL, *words],
        env={**os.environ, **directory},
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    assert done.returncode == status, done.stdout + done.stderr
    return done.stderr if status else done.stdout


def start_counter(node: libraft.Node, **options: Any) -> libraft.Group:
    group = node.start_group(1, Counter(), initial_members=ALONE, **options)
    group.wait_ready(TIMEOUT_S).result()
    group.propose(b"x").result()
    return group


def test_a_store_that_has_lost_all_disks_waits_and_is_restored_from_the_bucket(
    storage: S3Storage | str,
) -> None:
    values = {f"key/{number}": os.urandom(500_000) for number in range(12)}

    def start(node: ClusterNode) -> libraft.Store:
        return node.start_store(backup_to=storage, backup_interval_ms=200)

    def back_up(cluster: Cluster[libraft.Store], keys: list[str]) -> None:
        for key in keys:
            cluster[1].put(key, values[key])

        def statuses() -> list[Any]:
            nodes = map(cluster.node, cluster.running)
            return [json.loads(raftctl(it, "status", "--json"))["groups"][0] for it in nodes]

        written = max(it["status"]["commit_index"] for it in statuses())
        wait_for(lambda: any(it["status"]["backup_index"] >= written for it in statuses()))

    with Cluster(start, timeout=TIMEOUT_S, tick_ms=100) as cluster:
        # The second disaster also restores what the restored group has backed up.
        for first, end in [(0, 9), (9, 12)]:
            back_up(cluster, list(values)[first : end - 1])
            back_up(cluster, [list(values)[end - 1]])
            cluster.stop(1, 2, 3)
            cluster.empty(1, 2, 3)
            cluster.start(1, 2, 3, wait=False)
            wait_for(lambda: "raftctl restore" in raftctl(cluster.node(2), "status"))
            assert not cluster.node(2).node.ready()
            raftctl(cluster.node(2), "restore", "--yes")
            cluster.wait_ready()
            for node_id in (1, 2, 3):
                items = [cluster[node_id].get(key) for key in values]
                assert [item.value for item in items if item] == list(values.values())[:end]
        raftctl(cluster.node(1), "backups", "verify")


def test_a_state_comes_back_from_its_snapshot_in_the_bucket(
    storage: S3Storage | str, open_node: OpenNode
) -> None:
    for count in (1, 2):
        node, counter = open_node(snapshot_storage=storage), Counter()
        group = node.start_group(1, counter, initial_members=ALONE, retained_entries=0)
        group.wait_ready(TIMEOUT_S).result()
        group.propose(b"x").result()
        group.take_snapshot().result()
        assert counter.count == count
        node.close()


@pytest.mark.parametrize(
    ("bucket", "secret", "cause"),
    [("tests", "wrong", "SignatureDoesNotMatch"), ("misspelled", "secret", "NoSuchBucket")],
)
def test_a_bucket_that_cannot_be_read_is_not_taken_for_an_empty_one(
    endpoint: str, open_node: OpenNode, bucket: str, secret: str, cause: str
) -> None:
    keys = {"aws_access_key_id": "tests", "aws_secret_access_key": secret}
    storage = S3Storage(bucket, client=boto3.client("s3", endpoint_url=endpoint, **keys))
    with pytest.raises(ClientError, match=cause):
        storage.get("backups/1")
    node = open_node()
    node.start_group(1, Counter(), initial_members=ALONE, backup_to=storage)
    wait_for(lambda: any(cause in problem.message for problem in node.health().problems))
    assert not node.ready()


def test_the_storage_does_what_a_storage_must(storage: libraft.Storage | str) -> None:
    if isinstance(storage, str):
        storage = Addressed(storage)
    assert storage.get("blocks/1") is None
    storage.remove("blocks/1")
    # More than the server lists at once.
    names = [f"blocks/{number}" for number in range(1, 1003)]
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda name: storage.put(name, b""), [*names, "blocks-of-others/1"]))
    assert sorted(storage.list("blocks/")) == sorted(names)
    largest = os.urandom(16 << 20)
    storage.put("blocks/1", largest)
    assert storage.get("blocks/1") == largest
    storage.remove("blocks/1")
    assert storage.get("blocks/1") is None


@pytest.mark.parametrize(
    ("bucket", "secret", "cause"),
    [("tests", "hidden", "SignatureDoesNotMatch"), ("misspelled", "secret", "NoSuchBucket")],
)
@pytest.mark.usefixtures("address")
def test_an_address_that_cannot_be_read_is_not_taken_for_an_empty_archive(
    open_node: OpenNode, monkeypatch: pytest.MonkeyPatch, bucket: str, secret: str, cause: str
) -> None:
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", secret)
    address = f"s3://{bucket}/archive"
    with fails(libraft.Code.PERMISSION_DENIED, cause):
        Addressed(address).get("backups/1")
    message = raftctl(None, "backups", "list", address, status=1)
    assert cause in message and address in message
    assert secret not in message and "X-Amz" not in message
    node = open_node()
    node.start_group(1, Counter(), initial_members=ALONE, backup_to=address)
    wait_for(lambda: any(cause in problem.message for problem in node.health().problems))
    assert not node.ready()


def test_raftctl_backs_up_to_a_bucket_and_manages_it_without_a_node(
    address: str, tmp_path: Path
) -> None:
    directory = ["--directory", str(tmp_path / "node")]
    with rig.Cluster(tmp_path) as cluster:
        server = rig.Process(cluster, "raftctl")
        words = ["serve", "--cluster", "tests", "--node-id", "1", "--backup-to", address]
        member = ["--member", f"1={cluster.reserve_address()}"]
        server.start(*RAFTCTL, *words, *member, *directory, cwd=tmp_path)
        put = [*RAFTCTL, "put", "key", "value", *directory]
        server.wait_for("it serves", lambda: subprocess.run(put, check=False).returncode == 0)
        raftctl(None, "backup", *directory)
        raftctl(None, "backup", f"{address}/second", *directory)
        assert "gs:/" in raftctl(None, "backup", "gs://tests", *directory, status=1)
    assert not (tmp_path / "s3:").exists()
    for archive in (address, f"{address}/second"):
        assert json.loads(raftctl(None, "backups", "list", archive, "--json"))
        raftctl(None, "backups", "verify", archive)
        raftctl(None, "backups", "remove", "1", archive, "--yes", "--force")
        assert not libraft.list_backups(archive).backups


def test_backups_reuse_their_connections(
    address: str, gateway: Gateway, open_node: OpenNode
) -> None:
    group = start_counter(open_node())
    for _ in range(10):
        group.propose(b"x").result()
        newest = group.backup(address).result()
    assert libraft.find_backup(address, 1, verify=True) == newest
    assert gateway.connections < 5


def test_a_request_is_repeated_after_a_broken_connection_or_a_busy_server(
    address: str, gateway: Gateway
) -> None:
    storage, content = Addressed(address), os.urandom(1 << 20)
    gateway.on_request = cut(after_bytes=500_000, times=2)
    storage.put("blocks/1", content)
    gateway.on_answer = cut(after_bytes=500_000, times=2)
    assert storage.get("blocks/1") == content
    assert gateway.connections >= 5
    gateway.refusals = [b"HTTP/1.1 %d No\r\nContent-Length: 0\r\n\r\n" % it for it in (503, 429)]
    assert storage.get("blocks/1") == content
    # Only the server can say that an object is missing, or that there are none.
    gateway.refusals = [b"HTTP/1.1 %d No\r\nContent-Length: 0\r\n\r\n" % it for it in (200, 404)]
    with fails(libraft.Code.PERMISSION_DENIED, "404"):
        storage.get("blocks/1")
    with fails(libraft.Code.PERMISSION_DENIED, "no listing"):
        storage.list("blocks/")


def test_a_listing_fails_if_the_server_goes_away_after_its_first_page(
    address: str, gateway: Gateway
) -> None:
    storage = Addressed(address)
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda number: storage.put(f"blocks/{number}", b""), range(1001)))
    gateway.on_request = cut(at=b"continuation-token")
    with fails(libraft.Code.TIMEOUT) as caught:
        storage.list("blocks/")
    assert gateway.address in str(caught.value) and "X-Amz" not in str(caught.value)


def test_a_group_serves_while_its_bucket_is_away_and_backs_up_when_that_returns(
    address: str, gateway: Gateway, open_node: OpenNode
) -> None:
    node = open_node()
    group = start_counter(node, backup_to=address, backup_interval_ms=200)
    wait_for(lambda: group.status().backup_index)
    gateway.on_request = cut()
    index = group.propose(b"x").result().index
    wait_for(lambda: any(gateway.address in it.message for it in node.health().problems))
    assert group.status().backup_index < index
    index = group.propose(b"x").result().index
    gateway.on_request = lambda data: data
    wait_for(lambda: group.status().backup_index >= index)


def test_a_slow_server_is_awaited_and_a_silent_one_is_asked_again(
    address: str, gateway: Gateway
) -> None:
    storage, content = Addressed(address), os.urandom(300_000)
    storage.put("blocks/1", content)
    connections = gateway.connections

    gateway.on_answer = delay
    assert storage.get("blocks/1") == content
    assert gateway.connections == connections
    gateway.on_answer = lambda data: data if gateway.connections > connections else b""
    started = time.monotonic()
    assert storage.get("blocks/1") == content
    assert time.monotonic() - started < 30  # a node waits no longer


def test_a_node_closes_while_the_server_is_silent(
    address: str, gateway: Gateway, open_node: OpenNode
) -> None:
    node, asked = open_node(snapshot_storage=address), threading.Event()
    group = start_counter(node)

    def swallow(_: bytes) -> bytes:
        asked.set()
        return b""

    gateway.on_request = swallow
    snapshot = group.take_snapshot()
    assert asked.wait(TIMEOUT_S)
    node.close()
    assert snapshot.exception()


@pytest.mark.parametrize("variable", ["AWS_CA_BUNDLE", "SSL_CERT_FILE"])
def test_a_server_needs_a_certificate_that_the_host_trusts(
    address: str, gateway: Gateway, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, variable: str
) -> None:
    (tmp_path / "names").write_text("subjectAltName=IP:127.0.0.1")
    for command in (
        "req -x509 -newkey ed25519 -nodes -keyout other.key -out other.pem -subj /CN=other",
        "req -x509 -newkey ed25519 -nodes -keyout ca.key -out ca.pem -subj /CN=ca",
        "req -new -newkey ed25519 -nodes -keyout s3.key -out s3.csr -subj /CN=s3",
        "x509 -req -in s3.csr -CA ca.pem -CAkey ca.key -set_serial 1 -extfile names -out s3.pem",
    ):
        subprocess.run(["openssl", *command.split()], cwd=tmp_path, check=True)
    gateway.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    gateway.tls.load_cert_chain(tmp_path / "s3.pem", tmp_path / "s3.key")
    monkeypatch.setenv("AWS_ENDPOINT_URL", f"https://{gateway.address}")
    monkeypatch.delenv("AWS_CA_BUNDLE", raising=False)
    monkeypatch.setenv(variable, str(tmp_path / "other.pem"))
    assert "certificate" in raftctl(None, "backups", "list", address, status=1)
    monkeypatch.setenv(variable, str(tmp_path / "ca.pem"))
    storage, content = Addressed(address), os.urandom(300_000)
    storage.put("blocks/1", content)
    connections = gateway.connections

    gateway.on_answer = delay
    assert storage.get("blocks/1") == content
    assert gateway.connections == connections


def test_the_package_works_without_boto3_and_says_how_to_get_it() -> None:
    program = "import sys; sys.modules['boto3'] = None; import libraft; print('ok', flush=True)"
    command = [sys.executable, "-c", f"{program}; import libraft.s3"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.stdout == "ok\n" and 'pip install "libraft[s3]"' in done.stderr
