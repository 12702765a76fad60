"""Generates a cluster key like `raftctl cluster-key`, without building raftctl."""

import hashlib
import secrets

PREFIX = "libraft-key-1-"


def new_cluster_key() -> str:
    key = secrets.token_bytes(32)
    return PREFIX + (key + hashlib.sha256(PREFIX.encode() + key).digest()[:4]).hex()
