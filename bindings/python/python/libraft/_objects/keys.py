"""The identity of a key: bytes that are the same for all keys that are equal."""

import datetime
import enum
import numbers
import uuid
from decimal import Decimal
from typing import Any

from libraft._objects.hints import stored_name

_EPOCH = datetime.datetime(1970, 1, 1)


def identity_of(key: Any) -> bytes | None:
    """`None` if only the key's own `__eq__` can tell. Raises TypeError if it has no hash."""
    kind: Any = type(key)
    if kind is str:
        return b"s" + str.encode(key, errors="surrogatepass")
    if kind is int:
        return b"i%x" % key
    hash(key)
    equality = kind.__eq__
    if equality is str.__eq__:
        return identity_of(str.__str__(key))
    if equality is bytes.__eq__:
        return b"b" + bytes(key)
    if key is None:
        return b"n"
    if equality is tuple.__eq__ or equality is frozenset.__eq__:
        return _of_items(key)
    if isinstance(key, numbers.Number) and not isinstance(key, complex):
        return _of_number(key)
    if isinstance(key, enum.Enum) and equality is object.__eq__:
        name = key.value if isinstance(key, enum.Flag) else key.name
        return f"e{stored_name(kind)}.{name}".encode()
    if kind is uuid.UUID:
        return b"u%x" % key.int
    if kind is datetime.date:
        return b"d%x" % key.toordinal()
    return _of_time(key) if kind is datetime.datetime else None


def key_of(identity: bytes) -> str | int:
    """The inverse, for the keys that are exactly a `str` or an `int`."""
    if identity[0] == ord("s"):
        return identity[1:].decode(errors="surrogatepass")
    return int(identity[1:], 16)


def _of_items(key: tuple[Any, ...] | frozenset[Any]) -> bytes | None:
    items = [identity_of(item) for item in key]
    if None in items:
        return None
    parts = [b"%x:%b" % (len(item), item) for item in items if item]
    return b"(" + b"".join(parts) if isinstance(key, tuple) else b"{" + b"".join(sorted(parts))


def _of_number(key: Any) -> bytes | None:
    if key != key:
        raise TypeError("NaN is equal to no key, so it cannot be one")
    if not isinstance(key, int | float | Decimal | numbers.Rational):
        return None
    if abs(key) == float("inf"):
        return b"r+" if float(key) > 0 else b"r-"
    top, bottom = key.as_integer_ratio()  # type: ignore[union-attr]
    return b"i%x" % top if bottom == 1 else b"r%x/%x" % (top, bottom)


def _of_time(key: datetime.datetime) -> bytes | None:
    offset = key.utcoffset()
    # In the hour that a zone repeats or skips, a time is equal to none of another zone.
    if offset != key.replace(fold=1 - key.fold).utcoffset():
        return None
    since = key.replace(tzinfo=None) - _EPOCH - (offset or datetime.timedelta())
    return b"%c%x" % (b"t" if offset is None else b"z", since // datetime.timedelta(microseconds=1))
