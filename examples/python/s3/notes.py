#!/usr/bin/env python3
"""notes: a replicated list of notes, whose snapshots are kept in an S3 bucket.

The class S3Storage works for every program: copy it. It needs boto3 (pip install boto3), and takes
credentials and region from where boto3 finds them, such as AWS_ACCESS_KEY_ID.

    notes.py --bucket my-bucket --directory data "buy milk"

Each run adds a note, takes a snapshot, and prints all notes. The next run gets the earlier notes
back from the bucket. With --endpoint, the bucket is on another server than that of AWS.
LIBRAFT_CLUSTER_KEY in the environment protects the node's port (raftctl cluster-key generates one).
"""

import argparse
import io
import json
import os
import sys
from collections.abc import Iterator

import boto3  # type: ignore[import-untyped]
import libraft
from boto3.s3.transfer import TransferConfig  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]


class S3Storage(libraft.Storage):
    """Keeps snapshots in an S3 bucket. Their keys begin with `prefix`.

    S3 stores an object as a whole or not at all, and durably, so this class needs no `sync`.
    """

    def __init__(self, bucket: str, prefix: str = "", endpoint: str | None = None) -> None:
        # boto3 repeats requests that fail. One client serves all threads.
        retries = {"mode": "standard", "max_attempts": 5}
        config = Config(retries=retries, connect_timeout=5, read_timeout=30)
        self.client = boto3.client("s3", endpoint_url=endpoint, config=config)
        self.bucket = bucket
        self.prefix = prefix

    def put(self, name: str, data: bytes) -> None:
        self.client.put_object(Bucket=self.bucket, Key=self.prefix + name, Body=data)

    def get(self, name: str) -> bytes | None:
        data = io.BytesIO()
        # Unlike get_object, this also retries an interrupted download.
        transfer = TransferConfig(use_threads=False)
        try:
            self.client.download_fileobj(self.bucket, self.prefix + name, data, Config=transfer)
        except self.client.exceptions.ClientError as error:
            if error.response["Error"]["Code"] == "404":
                return None
            raise
        return data.getvalue()

    def remove(self, name: str) -> None:
        self.client.delete_object(Bucket=self.bucket, Key=self.prefix + name)

    def list(self, prefix: str) -> Iterator[str]:
        # A page has up to 1,000 objects.
        pages = self.client.get_paginator("list_objects_v2")
        for page in pages.paginate(Bucket=self.bucket, Prefix=self.prefix + prefix):
            for found in page.get("Contents", []):
                yield found["Key"].removeprefix(self.prefix)


class Notes(libraft.StateMachine):
    """The state: a list of notes."""

    def __init__(self) -> None:
        self.notes: list[str] = []

    def apply(self, entries: list[libraft.Entry]) -> None:
        self.notes += [entry.data.decode(errors="replace") for entry in entries]

    def save_snapshot(self, writer: libraft.SnapshotWriter) -> None:
        writer.write(json.dumps(self.notes).encode())

    def restore_snapshot(self, reader: libraft.SnapshotReader) -> None:
        self.notes = json.loads(reader.read())
        print(f"the bucket had {len(self.notes)} notes")


def main() -> None:
    parser = argparse.ArgumentParser(prog="notes", description="Keeps notes.")
    parser.add_argument("--bucket", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--endpoint", metavar="URL")
    parser.add_argument("note")
    arguments = parser.parse_args()
    notes = Notes()
    storage = S3Storage(arguments.bucket, prefix="notes/", endpoint=arguments.endpoint)
    try:
        with libraft.Node.open(
            cluster="notes",
            cluster_key=os.environ.get("LIBRAFT_CLUSTER_KEY", ""),
            node_id=1,
            directory=arguments.directory,
            snapshot_storage=storage,
        ) as node:
            alone = {1: "127.0.0.1:0"}
            # Without `retained_entries`, the notes of a snapshot are in the bucket only.
            group = node.start_group(1, notes, initial_members=alone, retained_entries=0)
            group.wait_ready().result()
            group.propose(arguments.note.encode()).result()
            group.take_snapshot().result()
            print(*notes.notes, sep="\n")
    except libraft.Error as error:
        sys.exit(f"notes: {error}")


if __name__ == "__main__":
    main()
