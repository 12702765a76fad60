"""Backups and snapshots in an S3 bucket, with a real server: SeaweedFS, on the loopback address."""

import json
import os
import subprocess
import sys
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import boto3  # type: ignore[import-untyped]
import libraft
import pytest
import rig
from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]
from conftest import ALONE, TIMEOUT_S, Counter, OpenNode, wait_for
from libraft.s3 import S3Storage
from libraft.testing import Cluster, ClusterNode

pytestmark = pytest.mark.slow

SERVER = rig.ROOT / "target/tools/seaweedfs/bin/weed"
ENVIRONMENT = {
    "AWS_ACCESS_KEY_ID": "tests",
    "AWS_SECRET_ACCESS_KEY": "secret",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_DEFAULT_REGION": "us-east-1",
}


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
                except (BotoCoreError, ClientError):
                    return False
                return True

            server.wait_for("it accepts objects", accepts_objects)
            yield url


@pytest.fixture
def storage(endpoint: str) -> S3Storage:
    return S3Storage("tests", f"{uuid.uuid4()}/", endpoint)


def raftctl(node: ClusterNode, *words: str) -> str:
    main = "import sys; from libraft._raftctl import main; sys.exit(main())"
    done = subprocess.run(
        [sys.executable, "-c", main, *words],
        env={**os.environ, "LIBRAFT_DIRECTORY": str(node.directory.parent / "libraft")},
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_a_store_that_has_lost_all_disks_waits_and_is_restored_from_the_bucket(
    storage: S3Storage,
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
    storage: S3Storage, open_node: OpenNode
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


def test_the_storage_does_what_a_storage_must(storage: S3Storage) -> None:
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


def test_the_package_works_without_boto3_and_says_how_to_get_it() -> None:
    program = "import sys; sys.modules['boto3'] = None; import libraft; print('ok', flush=True)"
    command = [sys.executable, "-c", f"{program}; import libraft.s3"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.stdout == "ok\n" and 'pip install "libraft[s3]"' in done.stderr
