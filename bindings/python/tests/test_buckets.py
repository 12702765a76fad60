"""What the providers of S3 do differently, with a mock on the loopback address."""

import json
import os
import subprocess
import sys

import libraft
import pytest
from conftest import ALONE, TIMEOUT_S, Counter, fails, wait_for
from mock_bucket import MockBucket, inherited_variables, refusal

ADDRESS = "s3://bucket/a b+%7E~{ü}"
EXPIRY = "2999-01-01T00:00:00Z"


class Blob(libraft.StateMachine):
    value = b""

    def apply(self, entries):
        self.value = bytes(entries[-1].data)

    def save_snapshot(self, writer):
        writer.write(self.value)

    def restore_snapshot(self, reader):
        self.value = reader.read()


@pytest.fixture
def bucket(monkeypatch):
    for name in inherited_variables():
        monkeypatch.delenv(name)
    with MockBucket() as server:
        for name, value in server.environment().items():
            monkeypatch.setenv(name, value)
        yield server
        server.shutdown()


def started(node, machine, **options):
    group = node.start_group(1, machine, initial_members=ALONE, **options)
    group.wait_ready(TIMEOUT_S).result()
    return group


def test_a_bucket_of_google_with_object_lock_gets_backups_under_their_exact_names(
    bucket, open_node
):
    def needs_checksum(request):
        is_unchecked = request.command == "PUT" and "x-amz-checksum-sha256" not in request.headers
        return refusal(400, "InvalidRequest") if is_unchecked or request.command == "POST" else None

    bucket.namespace = "http://doc.s3.amazonaws.com/2006-03-01"
    bucket.rule = needs_checksum
    prefix = ADDRESS.removeprefix("s3://bucket/")
    bucket.objects = {f"{prefix}/backups/": b"", f"{prefix}/backups/1/.DS_Store": b""}
    backup = started(open_node(), Counter()).backup(ADDRESS).result()
    assert f"{prefix}/backups/{backup.name}" in bucket.objects
    assert libraft.find_backup(ADDRESS, 1, verify=True).name == backup.name
    assert not libraft.list_backups(ADDRESS).problems
    libraft.remove_backups(ADDRESS, "1")
    assert len(bucket.objects) == 2


@pytest.mark.parametrize(
    ("answer", "cause"),
    [(refusal(404, "NoSuchBucket"), "NoSuchBucket"), ((200, "<html></html>"), "no listing")],
)
def test_nothing_but_a_listing_passes_for_an_empty_archive(bucket, answer, cause):
    bucket.rule = lambda _: answer
    with fails(libraft.Code.PERMISSION_DENIED, cause):
        libraft.find_backup(ADDRESS, 1)


@pytest.mark.parametrize("source", ["instance", "pod", "web identity"])
def test_a_role_gives_the_credentials(bucket, monkeypatch, tmp_path, source):
    keys = {"AccessKeyId": "role", "SecretAccessKey": "s", "Expiration": EXPIRY}
    fields = "".join(f"<{k}>{v}</{k}>" for k, v in (keys | {"SessionToken": "t"}).items())
    assumed = "AssumeRoleWithWebIdentityResult"
    signatures = []

    def serve(request):
        if request.path.startswith("/bucket"):
            return signatures.append(request.headers["Authorization"])
        if request.command == "POST":
            return 200, f"<A><{assumed}><Credentials>{fields}</Credentials></{assumed}></A>"
        is_name = request.path.endswith(("/token", "/security-credentials/"))
        return 200, "name" if is_name else json.dumps(keys | {"Token": "t"})

    bucket.rule = serve
    token = tmp_path / "token"
    token.write_text("token")
    variables = {
        "instance": {},
        "pod": {
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{bucket.url}/pod",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(token),
        },
        "web identity": {"AWS_WEB_IDENTITY_TOKEN_FILE": str(token), "AWS_ROLE_ARN": "arn"},
    }
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    for name, value in variables[source].items():
        monkeypatch.setenv(name, value)
    assert libraft.find_backup(ADDRESS, 1) is None
    assert "Credential=role/" in signatures[0]


@pytest.mark.usefixtures("bucket")
def test_a_child_that_was_forked_after_a_listing_uses_the_bucket():
    program = f"""
import libraft, os
libraft.list_backups({ADDRESS!r})
if os.fork() == 0:
    os._exit(len(libraft.list_backups({ADDRESS!r}).backups) + 7)
libraft.list_backups({ADDRESS!r})
raise SystemExit(os.waitstatus_to_exitcode(os.wait()[1]))
"""
    done = subprocess.run([sys.executable, "-c", program], timeout=TIMEOUT_S, check=False)
    assert done.returncode == 7


def test_a_chain_in_cold_storage_is_replaced_and_not_called_damaged(bucket, open_node):
    group = started(open_node(), Blob(), backup_to=ADDRESS, backup_interval_ms=50)
    wait_for(lambda: group.status().backup_index)
    cold = set(bucket.objects)
    frozen = libraft.find_backup(ADDRESS, 1)
    bucket.rule = lambda it: refusal(403, "InvalidObjectState") if it.key in cold else None
    with fails(libraft.Code.PERMISSION_DENIED, "cold storage"):
        libraft.find_backup(ADDRESS, 1)
    index = group.propose(b"later").result().index
    wait_for(lambda: group.status().backup_index >= index)
    assert libraft.find_backup(ADDRESS, 1, verify=True).chain != frozen.chain


def test_no_snapshot_relies_on_a_block_whose_removal_may_still_arrive(bucket, open_node):
    delayed = []

    def time_out_once(request):
        is_block = len(bucket.objects.get(request.key, b"")) > 5_000
        if request.command == "DELETE" and is_block and not delayed:
            delayed.append(request.key)
            return refusal(504, "GatewayTimeout")
        return None

    bucket.rule = time_out_once
    node = open_node(snapshot_storage=ADDRESS)
    group = started(node, Blob(), retained_entries=0)
    usual, other = os.urandom(10_000), os.urandom(10_000)
    for value in (usual, other, other, usual):
        group.propose(value).result()
        group.take_snapshot().result()
        if value is other:
            wait_for(lambda: delayed)
    node.close()
    bucket.objects.pop(delayed[0], None)
    machine = Blob()
    started(open_node(snapshot_storage=ADDRESS), machine)
    assert machine.value == usual
