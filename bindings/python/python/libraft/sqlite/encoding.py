"""The bytes of entries and of their results. docs/internals/formats.md describes them."""

import json
import struct
import uuid
from typing import Any, NamedTuple

from libraft.exceptions import ArgumentTypeError, OutcomeUnknownError, UsageError
from libraft.machine import Refusal
from libraft.objects import CommandError
from libraft.records import Code, Outcome

KEY_BYTES_MAX = 1024
NO_FORMATION = bytes(16)
NO_SCHEMA = bytes(8)
# The entry of a vacuum. It is shorter than a header, so no command can be taken for it.
VACUUM = b"LRSQ vacuum"
# The query that a `Basis` answers.
BASIS_QUERY = b"LRSQ basis"
NO_COMMAND = "the entry has no command: propose through libraft.sqlite.Database or DatabaseClient"

_MAGIC = b"LRSQ"
_VERSION = 2
_READ_VERSIONS = (0, _VERSION)  # 1.0.0-rc.1 executes both, and members must agree
_HEADER = struct.Struct("<4sBq16sqq16sq8sH")
_BASIS = struct.Struct("<16sqqq8s")
_TIME_MS_MAX = 253_402_300_799_999  # the end of the year 9999, and of SQLite's calendar
_MESSAGE_CHARACTERS_MAX = 4096

# The first byte of a command or a result.
_JSON = b"j"
LOAD = b"l"
_BYTES = b"b"
RAISED = b"e"
KEY_REUSED = b"r"
KEY_EXPIRED = b"x"
OTHER_SCHEMA = b"s"


class Position(NamedTuple):
    """An index of the log. After a restore, indexes repeat, so the formation belongs to it."""

    formation: bytes = NO_FORMATION
    log_index: int = 0

    def __str__(self) -> str:
        return f"{uuid.UUID(bytes=self.formation)}/{self.log_index}"

    @classmethod
    def parse(cls, mark: str) -> Position:
        try:
            formation, index = mark.split("/")
            if 0 <= int(index) < 1 << 63:
                return cls(uuid.UUID(formation).bytes, int(index))
        except AttributeError, TypeError, ValueError:
            pass
        raise invalid(f"`since` is {mark!r}, but must be a text that Database.mark has returned")


class Proposal(NamedTuple):
    """A command, with everything else that `apply` needs to know of its proposer."""

    command: bytes
    time_ms: int
    key: bytes = b""
    since: Position = Position()
    """No earlier attempt with this key has an index at or below this."""
    formation_base: Position = Position()
    """The group's formation, and the proposer's applied index before its first command."""
    expire_through: int = 0
    """The keys that were recorded at or below this index are older than the window."""
    schema_hash: bytes = NO_SCHEMA
    """The beginning of the hash of the proposer's `schema`."""

    def encode(self) -> bytes:
        fields = (self.time_ms, *self.formation_base, self.expire_through, *self.since)
        header = _HEADER.pack(_MAGIC, _VERSION, *fields, self.schema_hash, len(self.key))
        return header + self.key + self.command

    @classmethod
    def decode(cls, data: bytes, *, is_request: bool = False) -> Proposal | None:
        """Returns None for bytes that are no proposal. Never raises: a client may send any."""
        if len(data) < _HEADER.size:
            return None
        magic, version, time_ms, *fields, schema_hash, key_bytes = _HEADER.unpack_from(data)
        if magic != _MAGIC or version not in _READ_VERSIONS:
            return None
        key_end = _HEADER.size + key_bytes
        key, command = data[_HEADER.size : key_end], data[key_end:]
        is_known = command[:1] in (_JSON, _BYTES) or (is_request and command[:1] == LOAD)
        if not is_known or not 0 <= time_ms <= _TIME_MS_MAX:
            return None
        since, formation_base = Position(*fields[3:]), Position(*fields[:2])
        return cls(command, time_ms, key, since, formation_base, fields[2], schema_hash)


class Basis(NamedTuple):
    """What a proposal needs to know of a member's database. A client asks a member for it."""

    formation: bytes
    """The formation of the last command."""
    base_entry: int
    """The applied index before the first command of that formation."""
    applied_index: int
    """`Applied.position`: every later command has a higher index."""
    expire_through: int
    schema_hash: bytes

    def formation_base(self, formation: bytes) -> Position:
        has_begun = self.formation == formation
        return Position(formation, self.base_entry if has_begun else self.applied_index)

    def encode(self) -> bytes:
        return _BASIS.pack(*self)

    @classmethod
    def decode(cls, data: bytes) -> Basis:
        if len(data) != _BASIS.size:
            raise invalid("the group does not answer as a SqliteStateMachine: check its id")
        return cls(*_BASIS.unpack(data))


def encode_command(command: Any, *, idempotency_key: str | None = None, time_ms: int = 0) -> bytes:
    """Returns the data of an entry with this command, for a unit test that calls `apply`.

    `time_ms` is the time that the command sees, in milliseconds since the Unix epoch. Programs use
    `Database.propose`, whose entries also expire keys and name the formation.
    """
    return Proposal(command_bytes(command), time_ms, key_bytes(idempotency_key)).encode()


def decode_result(result: bytes | Refusal) -> Any:
    """Returns what `execute` has returned, given a result of `apply`.

    Raises:
        CommandError: `execute` raised an exception.
        UsageError: The idempotency key belongs to another command, or the entry had no command.
        OutcomeUnknownError: The idempotency key may have expired since the first attempt.
    """
    if isinstance(result, Refusal):
        raise invalid(result.message)
    kind = result[:1]
    if kind == RAISED:
        raise CommandError(*json.loads(result[1:]))
    if kind == KEY_REUSED:
        raise invalid("the idempotency key was used for another command: give each its own key")
    if kind == KEY_EXPIRED:
        raise OutcomeUnknownError(
            "this attempt had no effect, but an earlier one may have been applied: idempotency "
            "keys that were recorded since the first attempt have expired. Check the database",
            code=Code.OUTCOME_LOST,
            outcome=Outcome.UNKNOWN,
        )
    if kind == OTHER_SCHEMA:
        raise invalid("the command had no effect: its proposer's `schema` is not the group's")
    if kind not in (_JSON, _BYTES):
        raise invalid(NO_COMMAND)
    return decode_value(result)


def encode_value(value: Any, *, sort_keys: bool = False) -> bytes:
    if isinstance(value, bytes | bytearray | memoryview):
        return _BYTES + bytes(value)
    text = json.dumps(value, allow_nan=False, separators=(",", ":"), sort_keys=sort_keys)
    return _JSON + text.encode()


def decode_value(data: bytes) -> Any:
    return data[1:] if data.startswith(_BYTES) else json.loads(data[1:])


def encode_exception(error: Exception) -> bytes:
    try:
        message = str(error)[:_MESSAGE_CHARACTERS_MAX]
    except MemoryError:
        raise
    except Exception:
        message = "(the __str__ of the exception failed)"
    return RAISED + json.dumps([type(error).__name__, message]).encode()


def command_bytes(command: Any) -> bytes:
    """Equal commands get equal bytes, so that a retry may build its dictionaries in any order."""
    try:
        return encode_value(command, sort_keys=True)
    except (RecursionError, TypeError, ValueError) as error:
        message = f"a command must be bytes, or a value that JSON can hold: {error}"
        raise ArgumentTypeError(message, code=Code.INVALID_ARGUMENT) from None


def key_bytes(key: str | None) -> bytes:
    if key is None:
        return b""
    if not isinstance(key, str):
        message = f"`idempotency_key` must be a str, not {type(key).__name__}"
        raise ArgumentTypeError(message, code=Code.INVALID_ARGUMENT)
    data = key.encode(errors="surrogatepass")
    if not 1 <= len(data) <= KEY_BYTES_MAX:
        raise invalid(f"`idempotency_key` has {len(data)} bytes: use 1 to {KEY_BYTES_MAX}")
    return data


def invalid(message: str) -> UsageError:
    return UsageError(message, code=Code.INVALID_ARGUMENT)
