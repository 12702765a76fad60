"""A storage in a bucket of Amazon S3, or of a server with the same interface.

The text `s3://bucket/prefix` is such a storage too, with credentials from the environment. This
module is for the other credentials of boto3, which it needs: `pip install "libraft[s3]"`.
"""

from collections.abc import Iterator
from typing import Any, cast

from libraft.storage import Storage

try:
    import boto3  # type: ignore[import-untyped]
    from botocore import exceptions  # type: ignore[import-untyped]
    from botocore.config import Config  # type: ignore[import-untyped]
except ImportError as missing:
    raise ImportError('libraft.s3 needs boto3: pip install "libraft[s3]"') from missing

__all__ = ["S3Storage"]

_ATTEMPTS_MAX = 5
_INTERRUPTED = (
    exceptions.IncompleteReadError,
    exceptions.ReadTimeoutError,
    exceptions.ResponseStreamingError,
)


class S3Storage(Storage):
    """Keeps backups or snapshots in a bucket, under keys that begin with `prefix`.

    The bucket must exist, list objects as soon as they are written, and not expire them. The
    credentials need `s3:GetObject`, `s3:PutObject`, `s3:DeleteObject` and `s3:ListBucket`.

    `endpoint` is the URL of a server other than Amazon's. Credentials and region come from where
    boto3 finds them, such as `AWS_ACCESS_KEY_ID`. For other settings, pass an S3 `client` of boto3
    instead. The constructor does not contact the server, so a program starts while that is down.
    """

    def __init__(
        self, bucket: str, prefix: str = "", endpoint: str | None = None, *, client: Any = None
    ) -> None:
        if client is None:
            retries = {"mode": "standard", "total_max_attempts": _ATTEMPTS_MAX}
            config = Config(
                retries=retries, connect_timeout=5, read_timeout=30, max_pool_connections=32
            )
            # A client may be shared by threads, but the default session may not.
            client = boto3.Session().client("s3", endpoint_url=endpoint, config=config)
            client.meta.events.register("before-send.s3", _end_if_cancelled)
        elif endpoint is not None:
            raise ValueError("pass either `endpoint` or `client`")
        self._client, self._bucket, self._prefix = client, bucket, prefix

    def put(self, name: str, data: bytes) -> None:
        """Stores an object. S3 does so atomically and durably, so `sync` has nothing to do."""
        self._client.put_object(Bucket=self._bucket, Key=self._prefix + name, Body=data)

    def get(self, name: str) -> bytes | None:
        """Returns an object, or None if there is no such object. A missing bucket is an error."""
        attempts = 0
        while True:
            try:
                answer = self._client.get_object(Bucket=self._bucket, Key=self._prefix + name)
            except self._client.exceptions.NoSuchKey:
                return None
            try:
                return cast(bytes, answer["Body"].read())
            except _INTERRUPTED:
                # boto3 repeats a request only until its answer begins.
                attempts += 1
                if attempts == _ATTEMPTS_MAX:
                    raise

    def remove(self, name: str) -> None:
        """Removes an object. Does nothing if there is no such object."""
        self._client.delete_object(Bucket=self._bucket, Key=self._prefix + name)

    def list(self, prefix: str) -> Iterator[str]:
        """Returns the names of all objects that begin with `prefix`."""
        pages = self._client.get_paginator("list_objects_v2")
        for page in pages.paginate(Bucket=self._bucket, Prefix=self._prefix + prefix):
            for found in page.get("Contents", []):
                # Some servers and tools keep an empty object for each folder.
                if not found["Key"].endswith("/"):
                    yield found["Key"].removeprefix(self._prefix)


def _end_if_cancelled(**_: object) -> None:
    """Runs before each attempt at a request, so that retries do not hold up a closing node."""
    if Storage.call_cancelled():
        raise InterruptedError("the call was cancelled")
