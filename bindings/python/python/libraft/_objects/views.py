"""An attribute that is a dict or a set, as one command sees it: each item is a record.

A view is no subclass of its container, since code in C would then bypass it and see an empty one.
Such code refuses a view instead.
"""

import collections
import dis
import functools
import itertools
import os
import sys
import traceback
from collections.abc import (
    Callable,
    ItemsView,
    Iterable,
    Iterator,
    KeysView,
    MutableMapping,
    MutableSet,
    ValuesView,
)
from types import CodeType
from typing import Any

from libraft._libraft import NativeObject
from libraft._objects.keys import identity_of, key_of
from libraft._objects.values import SCALARS, Codec, encode_scalar, is_mutable

_MISSING: Any = object()
# Such a key follows from its identity.
_OWN_IDENTITIES = (str, int)
# The first call of a process checks this many keys of a table.
_CHECKED_KEYS_MAX = 10_000


class View:
    """The keys of a table, in their order."""

    __slots__ = (
        "_changes",
        "_codec",
        "_name",
        "_others",
        "_records",
        "_table",
    )
    __hash__ = None  # type: ignore[assignment]

    def __init__(self, records: NativeObject, codec: Codec, name: str) -> None:
        self._records = records
        self._codec = codec
        self._name = name
        self._table = table_of(name)
        self._changes = 0
        # The identities of all keys, once a key has been used that has none of its own.
        self._others: dict[Any, bytes] | None = None

    def _identity(self, key: Any) -> bytes:
        if self._name not in self._codec.classes.checked_tables:
            self._check_keys()
        if (identity := identity_of(key)) is not None:
            return identity
        if self._others is None:
            self._others = {key: identity for identity, key in self._walk()}
        return self._others.setdefault(key, invented_identity())

    def _check_keys(self) -> None:
        """A release may have changed what a class of keys is equal to."""
        for identity, key in itertools.islice(self._walk(), _CHECKED_KEYS_MAX):
            if identity_of(key) != (None if identity.startswith(b"?") else identity):
                self._codec.refuse(
                    f"the key {key!r} of {self._name} was stored by another definition of its "
                    f"class: declare a migration that sets `{self._name}` to a copy"
                )
        self._codec.classes.checked_tables.add(self._name)

    def _walk(self, *, reverse: bool = False) -> Iterator[tuple[bytes, Any]]:
        """Not a generator itself: a change counts from this call on."""

        def walk(changes: int) -> Iterator[tuple[bytes, Any]]:
            position = None
            while changes == self._changes:
                if not (record := self._records.next(self._table, position, reverse)):
                    return
                position, identity, key = record
                decoded = self._codec.decode(key) if key else key_of(identity)
                if key:
                    self._codec.fields.keep(decoded)
                yield identity, decoded
            raise RuntimeError(f"{self.__class__.__name__} changed size during iteration")

        return walk(self._changes)

    def _add(self, identity: bytes, key: Any) -> None:
        if not self._records.contains(self._table, identity):
            stored = encode_key(self._codec, self._name, key)
            self._records.put(self._table, (identity, stored, b""))
            self._changes += 1

    def _remove(self, identity: bytes) -> bool:
        is_removed = self._records.remove(self._table, identity)
        self._changes += is_removed
        return is_removed

    def _is_written(self) -> bool:
        return True

    def __len__(self) -> int:
        return self._records.count(self._table)

    def __contains__(self, key: object) -> bool:
        return self._records.contains(self._table, self._identity(key))

    def __iter__(self) -> Iterator[Any]:
        return (key for _, key in self._walk())

    def __eq__(self, other: object) -> bool:
        return bool(self.copy() == other)

    def __repr__(self) -> str:
        # With `default=str`, JSON would hold this text in place of the container.
        callers = (frame for frame, _ in itertools.islice(traceback.walk_stack(sys._getframe()), 3))
        if any(frame.f_globals.get("__name__") == "json.encoder" for frame in callers):
            raise TypeError(f"{self._name} is not JSON serializable: pass its `copy()`")
        return repr(self.copy())

    def __reduce_ex__(self, protocol: Any) -> Any:
        return self.copy().__reduce_ex__(protocol)

    def copy(self) -> Any:
        raise NotImplementedError

    def clear(self) -> None:
        self._changes += len(self)
        self._records.replace(self._table, [])


def table_of(name: str) -> bytes:
    return b"." + name.encode(errors="surrogatepass")


def invented_identity() -> bytes:
    return b"?" + os.urandom(16)


def encode_key(codec: Codec, name: str, key: Any) -> bytes:
    if type(key) in _OWN_IDENTITIES:
        return b""
    if is_mutable(key) or (isinstance(key, tuple | frozenset) and any(map(is_mutable, key))):
        raise TypeError(f"a key of {name} must not be mutable, as {key!r} is")
    return codec.encode(key, lambda: f"the key {key!r} of {name}")


class DictView(View, MutableMapping[Any, Any]):
    """A dict or a defaultdict. It keeps the values that it has given out, to write them later."""

    __slots__ = ("_stored_factory", "_touched", "default_factory")

    def __init__(self, records: NativeObject, codec: Codec, name: str) -> None:
        super().__init__(records, codec, name)
        self._touched: dict[bytes, tuple[Any, Any]] = {}
        self.default_factory: Callable[[], Any] | None = None
        self._stored_factory = self.default_factory

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return collections.defaultdict if self.default_factory else dict

    def _is_written(self) -> bool:
        return not self._touched and self.default_factory is self._stored_factory

    def _value(self, identity: bytes, key: Any, default: Any = None) -> Any:
        if touched := self._touched.get(identity):
            return touched[1]
        if (data := self._records.get(self._table, identity)) is None:
            return default
        if type(value := self._codec.decode(data)) not in SCALARS:
            self._touched[identity] = (key, value)
        return value

    def _items(self, *, reverse: bool = False) -> Iterator[tuple[Any, Any]]:
        return ((key, self._value(it, key)) for it, key in self._walk(reverse=reverse))

    def get(self, key: Any, default: Any = None, /) -> Any:
        return self._value(self._identity(key), key, default)

    def __getitem__(self, key: Any) -> Any:
        if (value := self.get(key, _MISSING)) is _MISSING:
            if self.default_factory is None:
                raise KeyError(key)
            value = self[key] = self.default_factory()
        return value

    def __setitem__(self, key: Any, value: Any) -> None:
        identity = self._identity(key)
        if type(value) in SCALARS and type(key) in _OWN_IDENTITIES:
            # Neither can change, or be refused, so they need not wait for the commit.
            self._changes += self._records.put(self._table, (identity, b"", encode_scalar(value)))
            self._touched.pop(identity, None)
        else:
            self._add(identity, key)
            self._touched[identity] = (key, value)

    def __delitem__(self, key: Any) -> None:
        if not self._remove(identity := self._identity(key)):
            raise KeyError(key)
        self._touched.pop(identity, None)

    def setdefault(self, key: Any, default: Any = None, /) -> Any:
        if (value := self.get(key, _MISSING)) is _MISSING:
            value = self[key] = default
        return value

    def pop(self, key: Any, default: Any = _MISSING, /) -> Any:
        if (value := self.get(key, _MISSING)) is _MISSING and default is not _MISSING:
            return default
        del self[key]
        return value

    def popitem(self) -> tuple[Any, Any]:
        for key in reversed(self):
            return key, self.pop(key)
        raise KeyError("popitem(): dictionary is empty")

    def clear(self) -> None:
        super().clear()
        self._touched.clear()

    def copy(self) -> dict[Any, Any]:
        if self.default_factory:
            return collections.defaultdict(self.default_factory, self._items())
        return dict(self._items())

    def keys(self) -> KeysView[Any]:
        return _Keys(self)

    def values(self) -> ValuesView[Any]:
        return _Values(self)

    def items(self) -> ItemsView[Any, Any]:
        return _Items(self)

    def __reversed__(self) -> Iterator[Any]:
        return (key for _, key in self._walk(reverse=True))

    def __or__(self, other: Any) -> Any:
        return self.copy() | other

    def __ror__(self, other: Any) -> Any:
        return other | self.copy()

    def __ior__(self, other: Any) -> Any:
        self.update(other)
        return self


class _Keys(KeysView[Any]):
    _mapping: DictView

    def __iter__(self) -> Iterator[Any]:
        return iter(self._mapping)

    def __reversed__(self) -> Iterator[Any]:
        return reversed(self._mapping)


class _Values(ValuesView[Any]):
    _mapping: DictView

    def __iter__(self) -> Iterator[Any]:
        return (value for _, value in self._mapping._items())

    def __reversed__(self) -> Iterator[Any]:
        return (value for _, value in self._mapping._items(reverse=True))


class _Items(ItemsView[Any, Any]):
    _mapping: DictView

    def __iter__(self) -> Iterator[tuple[Any, Any]]:
        return self._mapping._items()

    def __reversed__(self) -> Iterator[tuple[Any, Any]]:
        return self._mapping._items(reverse=True)

    def __contains__(self, item: Any) -> bool:
        is_pair = isinstance(item, tuple) and len(item) == 2
        return is_pair and item[0] in self._mapping and super().__contains__(item)


class SetView(View, MutableSet[Any]):
    """A set. What does not change it is answered by a copy."""

    __slots__ = ()

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return set

    @classmethod
    def _from_iterable(cls, values: Iterable[Any]) -> set[Any]:
        return set(values)

    def copy(self) -> set[Any]:
        return set(iter(self))

    def add(self, value: Any) -> None:
        self._add(self._identity(value), value)

    def discard(self, value: Any) -> None:
        self._remove(self._identity(value))

    def update(self, *others: Iterable[Any]) -> None:
        for value in [value for other in others for value in other]:
            self.add(value)

    def difference_update(self, *others: Iterable[Any]) -> None:
        for value in [value for other in others for value in other]:
            self.discard(value)

    def intersection_update(self, *others: Iterable[Any]) -> None:
        self.difference_update(self.copy() - self.copy().intersection(*others))

    def symmetric_difference_update(self, other: Iterable[Any]) -> None:
        self ^= set(other)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or not hasattr(set, name):
            raise AttributeError(f"'set' object has no attribute {name!r}")
        return getattr(self.copy(), name)


@functools.lru_cache(1024)
def _is_in_place(code: CodeType, offset: int) -> bool:
    instructions = (one for one in dis.get_instructions(code) if one.offset == offset)
    return any(one.opname == "BINARY_OP" and one.argrepr.endswith("=") for one in instructions)


def _reflected(name: str) -> Callable[[SetView, Any], Any]:
    def operate(self: SetView, other: Any) -> Any:
        # For `real |= view`, Python asks the view too, and a new set would hide the change.
        caller = sys._getframe(1)
        in_place = isinstance(other, set) and _is_in_place(caller.f_code, caller.f_lasti)
        operation = getattr(other, f"__{'i' * in_place}{name}__", None)
        return operation(self.copy()) if operation else NotImplemented

    return operate


for _name in ("or", "and", "sub", "xor"):
    setattr(SetView, f"__r{_name}__", _reflected(_name))
