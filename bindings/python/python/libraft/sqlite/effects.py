"""The bytes of effects. docs/internals/formats.md describes them."""

import io
import json
import secrets
import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from libraft.sqlite.encoding import Position
from libraft.sqlite.journal import Signature, Statement

# Well below the default of `proposal_bytes_max`, which must hold the results too.
PART_BYTES = 512 << 10

# Around each command, and so around its savepoints. The program cannot name it.
SAVEPOINT = f"libraft_{secrets.token_hex(8)}"

# The first byte of an effect.
COMMANDS = b"c"
FILE = b"f"
PART = b"p"
LAST_PART = b"l"
DISCARD = b"d"
VACUUM = b"v"

_HEAD = struct.Struct("<q16sqq8s?HHQQ")


@dataclass(slots=True)
class Outcome:
    """What one command changes."""

    time_ms: int
    formation_base: Position
    expire_through: int
    schema_hash: bytes
    is_migration: bool = False
    key: tuple[bytes, bytes, bytes] = (b"", b"", b"")
    """The idempotency key if there is one, the hash of its command, and its result."""
    functions: Sequence[Signature] = ()
    statements: Sequence[Statement] = ()

    def encode(self) -> bytes:
        blobs: list[bytes] = []

        def set_aside(blob: bytes) -> dict[str, int]:
            blobs.append(blob)
            return {"": len(blob)}

        lists = [self.functions, self.statements]
        text = json.dumps(lists, ensure_ascii=False, separators=(",", ":"), default=set_aside)
        fields = [*self.key, text.encode(errors="surrogatepass")]
        head = (self.time_ms, *self.formation_base, self.expire_through, self.schema_hash)
        return b"".join([_HEAD.pack(*head, self.is_migration, *map(len, fields)), *fields, *blobs])


def decode(data: bytes) -> Iterator[Outcome]:
    stream = io.BytesIO(data)

    def take_blob(value: dict[str, Any]) -> Any:
        return stream.read(value[""]) if "" in value else value

    decoder = json.JSONDecoder(object_hook=take_blob)
    while head := stream.read(_HEAD.size):
        time_ms, formation, base, through, schema, is_migration, *sizes = _HEAD.unpack(head)
        key, command_hash, result, text = map(stream.read, sizes)
        (functions, statements), _ = decoder.raw_decode(text.decode(errors="surrogatepass"))
        start = (time_ms, Position(formation, base), through, schema, is_migration)
        yield Outcome(*start, (key, command_hash, result), functions, statements)
