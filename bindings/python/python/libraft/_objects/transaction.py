"""The object as one command or query sees it, and the records that it leaves.

Each attribute is a record, which is decoded when it is first read. At the end, all that was read or
assigned is encoded again, and the draft keeps what differs. A *whole* object is one record.
"""

import asyncio
import collections
import functools
import inspect
from collections.abc import Callable
from typing import Any

from libraft import _plain
from libraft._callbacks import check_done
from libraft._libraft import NativeObject, NativeReader, NativeWriter
from libraft._objects import hints
from libraft._objects.keys import identity_of
from libraft._objects.marks import options_of
from libraft._objects.values import OF_THE_CLASS, Classes, Codec, Purpose, holds_state
from libraft._objects.views import (
    DictView,
    SetView,
    View,
    encode_key,
    invented_identity,
    table_of,
)
from libraft._values import invalid
from libraft.snapshot import SnapshotReader, SnapshotWriter

ATTRIBUTES = b""
_WHOLE = b""
# These begin the record of an attribute whose items are records, or of an object with callbacks.
_DICT, _DEFAULTDICT, _SET, _OWN = b"d", b"f", b"s", b"o"
_CONTAINERS = frozenset({dict, collections.defaultdict, set, DictView, SetView})
_MISSING: Any = object()

type _Record = tuple[bytes, bytes, bytes]


class Layout:
    """What a member knows of its class. Raises TypeError if the new object cannot be stored."""

    def __init__(self, instance: Any) -> None:
        cls = type(instance)
        self.instance = instance
        self.has_callbacks = hasattr(instance, "save_snapshot")
        self.is_whole = self.has_callbacks or options_of(cls).one_record
        self.attributes: list[str] = [] if self.has_callbacks else sorted(vars(instance))
        self.defaults: list[str] = []
        self.factories: dict[str, Any] = {}
        self.current: Transaction | None = None
        members = {name: it for base in cls.__mro__[-2::-1] for name, it in vars(base).items()}
        methods = filter(inspect.isfunction, members.values())
        named = [hint for method in methods for hint in hints.of(method).values()]
        named += [*hints.of_fields(cls).values(), *options_of(cls).types]
        self.classes = Classes(cls, hints.classes_in(named))
        if not self.has_callbacks:
            _plain.check_class(cls)
            self._read_constructor(members)
            self.lazy_class = _lazy_class(cls, members, self)
        self.classes.is_open = False

    def _read_constructor(self, members: dict[str, Any]) -> None:
        self.defaults = [
            name
            for name, value in members.items()
            if name.islower() and not name.startswith(("__", "_abc_", "_libraft_"))
            if not hasattr(type(value), "__get__") and not callable(value)
        ]
        codec, name = Codec(self.classes), type(self.instance).__name__
        for key, value in members.items():
            is_variable = not key.isupper() and not key.startswith(("__", "_abc_", "_libraft_"))
            if is_variable and not hasattr(type(value), "__get__") and holds_state(value):
                raise TypeError(f"{name}.{key} {OF_THE_CLASS}")
        values = dict(vars(self.instance))
        for key, value in values.items():
            if type(value) is collections.defaultdict:
                self.factories[key] = value.default_factory
                values[key] = dict(value)
        self._initial = {
            key: codec.encode(value, lambda key=key: f"{name}.{key}")  # type: ignore[misc]
            for key, value in values.items()
        }

    def initial(self, name: str) -> Any:
        """A copy of the value that the constructor has given to an attribute."""
        value = Codec(self.classes).decode(self._initial[name])
        if name in self.factories:
            return collections.defaultdict(self.factories[name], value)
        return value

    def save(self) -> bytes:
        """Calls the class's own `save_snapshot`."""
        chunks: list[bytes] = []
        writer = SnapshotWriter(NativeWriter(chunks.append))
        _finish("save_snapshot", self.instance.save_snapshot(writer))
        writer._finish()
        return b"".join(chunks)

    def restore(self, data: bytes) -> None:
        """Calls the class's own `restore_snapshot`."""
        reader = SnapshotReader(NativeReader(data))
        _finish("restore_snapshot", self.instance.restore_snapshot(reader))
        reader._finish()


def _finish(name: str, returned: Any) -> None:
    check_done(name, asyncio.run(returned) if inspect.iscoroutine(returned) else returned)


class _Ended:
    def __getattr__(self, name: str) -> Any:
        raise invalid("a container of a replicated object was used after its command had ended")


_ENDED: Any = _Ended()


class Transaction:
    """Call `end` in any case."""

    def __init__(self, layout: Layout, records: NativeObject, purpose: Purpose) -> None:
        self._layout = layout
        self._records = records
        self._codec = Codec(layout.classes, purpose)
        self._views: dict[str, View] = {}
        self._loaded: set[str] = set()
        self.values: dict[str, Any] = {}
        """The object's `__dict__`, with the attributes that were read or assigned."""
        self.object: Any = None
        self._is_whole = False
        layout.current = self

    def open(self) -> Any:
        """Returns the object."""
        layout = self._layout
        if (whole := self._records.get(ATTRIBUTES, _WHOLE)) is None:
            if layout.has_callbacks:
                self._codec.refuse("`save_snapshot` has not written the state, so cannot read it")
            self.object = object.__new__(layout.lazy_class)
            layout.lazy_class._libraft_set_values(self.object, self.values)
            return self.object
        self._is_whole = True
        if whole[:1] == _OWN:
            layout.restore(whole[1:])
            self.object = layout.instance
        else:
            self.object = self._codec.decode(whole)
        return self.object

    @property
    def refusal(self) -> str | None:
        return self._codec.refusal

    def end(self) -> None:
        self._layout.current = None
        for view in self._views.values():
            view._records = _ENDED

    def add_initial(self, names: list[str]) -> None:
        """Gives each attribute its initial value, unless it has a value."""
        values = vars(self.object) if names and self._is_whole else self.values
        for name in names:
            if name not in values and (self._is_whole or self.load(name) is _MISSING):
                values[name] = self._layout.initial(name)

    def load(self, name: str) -> Any:
        """Puts an attribute into the object, unless the command has assigned or deleted it."""
        if name not in self._loaded:
            data = None if name in self.values else self._records.get(ATTRIBUTES, _identity(name))
            if data is not None:
                self.values[name] = self._decode(name, data)
            if name in self.values:
                self._loaded.add(name)
        return self.values.get(name, _MISSING)

    def load_all(self) -> dict[str, Any]:
        stored, position = {}, None
        while record := self._records.next(ATTRIBUTES, position, False):
            position, name = record[0], record[1].decode(errors="surrogatepass")
            if (value := self.load(name)) is not _MISSING:
                stored[name] = value
        ordered = stored | self.values
        self.values.clear()
        self.values.update(ordered)
        return self.values

    def _decode(self, name: str, data: bytes) -> Any:
        kind, view = data[:1], None
        if kind == _SET:
            self._views[name] = SetView(self._records, self._codec, name)
        elif kind in (_DICT, _DEFAULTDICT):
            self._views[name] = view = DictView(self._records, self._codec, name)
        else:
            return self._codec.decode(data)
        if view is not None and kind == _DEFAULTDICT:
            own = self._layout.factories.get(name)
            view.default_factory = self._codec.decode(data[1:]) if data[1:] else own
            view._stored_factory = view.default_factory
        return self._views[name]

    def commit(self) -> None:
        """Writes what the command has left. Raises TypeError if that cannot be stored."""
        if self._is_whole:
            self._write_whole(self.object)
        elif self._layout.is_whole:
            self._write_whole(plain_object(type(self._layout.instance), self.load_all()))
        else:
            self._write_attributes()
        self._codec.check_copies()

    def store(self, instance: Any) -> None:
        """Writes an object into the empty state: whole, if it cannot be taken apart."""
        if not self._layout.is_whole:
            self.values.update(vars(instance))
            try:
                return self._write_attributes()
            except TypeError:
                self._codec = Codec(self._layout.classes)
        return self._write_whole(instance)

    def _write_whole(self, instance: Any) -> None:
        if self._layout.has_callbacks and instance is self._layout.instance:
            data = _OWN + self._layout.save()
        else:
            data = self._codec.encode(instance, lambda: type(instance).__name__)
        for name in self._views:
            self._records.replace(table_of(name), [])
        # The records without values tell which attributes a migration has left.
        names = [] if self._layout.has_callbacks else vars(instance)
        empty = [(_identity(name), b"", b"") for name in names]
        self._records.replace(ATTRIBUTES, [(_WHOLE, b"", data), *empty])

    def _write_attributes(self) -> None:
        if all(map(self._is_written, self.values)) and self._loaded <= self.values.keys():
            return
        # All is encoded first: one attribute may hold the view of another.
        writes = [self._encode(name, value) for name, value in self.values.items()]
        self._codec.check_sharing()
        records = self._records
        for name, data, items, is_complete in writes:
            records.put(ATTRIBUTES, (_identity(name), b"", data))
            table = table_of(name)
            if is_complete:
                records.replace(table, items)
            else:
                for item in items:
                    records.put(table, item)
        for name in self._loaded.difference(self.values):
            records.remove(ATTRIBUTES, _identity(name))
            records.replace(table_of(name), [])

    def _is_written(self, name: str) -> bool:
        """Whether an attribute is its own view, and all of its changes are in the draft."""
        view = self._views.get(name)
        return view is not None and self.values[name] is view and view._is_written()

    def _encode(self, name: str, value: Any) -> tuple[str, bytes, list[_Record], bool]:
        """The attribute's record, those of its items, and whether these are all of its items."""
        codec = self._codec
        if type(value) not in _CONTAINERS:
            return name, codec.encode(value, lambda: name), [], True
        codec.add_container(value, lambda: name)
        is_view = value is self._views.get(name)
        if isinstance(value, set):
            return (
                name,
                _SET,
                [] if is_view else [self._item(name, it, b"") for it in value],
                not is_view,
            )

        def encode(key: Any, item: Any) -> bytes:
            return codec.encode(item, lambda: f"{name}[{key!r}]")

        if is_view:
            items = [
                (it, b"", encode(key, item)) for it, (key, item) in value._touched.copy().items()
            ]
        else:
            items = [self._item(name, key, encode(key, item)) for key, item in value.items()]
        return name, self._dict_record(name, value), items, not is_view

    def _item(self, name: str, key: Any, data: bytes) -> _Record:
        return identity_of(key) or invented_identity(), encode_key(self._codec, name, key), data

    def _dict_record(self, name: str, value: Any) -> bytes:
        if (factory := getattr(value, "default_factory", None)) is None:
            return _DICT
        # The constructor's factory is a part of the class, and so may be any function.
        own = self._layout.factories.get(name)
        if getattr(factory, "__code__", factory) == getattr(own, "__code__", own):
            return _DEFAULTDICT
        return _DEFAULTDICT + self._codec.encode(factory, lambda: f"the factory of {name}")


def _identity(name: str) -> bytes:
    return name.encode(errors="surrogatepass")


def plain_object(cls: type, values: dict[str, Any]) -> Any:
    instance: Any = object.__new__(cls)
    vars(instance).update(values)
    return instance


class _Default:
    """Stands before a value of the class, which a stored attribute of that name hides."""

    def __init__(self, load: Callable[[Any], Any], value: Any) -> None:
        self._load = load
        self._value = value

    def __get__(self, instance: object, owner: type) -> Any:
        if (stored := self._load(instance)) is not _MISSING:
            return stored
        get = getattr(type(self._value), "__get__", None)
        return get(self._value, instance, owner) if get else self._value


def _lazy_class(cls: Any, members: dict[str, Any], layout: Layout) -> Any:
    """A subclass whose instance loads an attribute from the current transaction on demand."""
    own_dict = next(vars(base)["__dict__"] for base in cls.__mro__ if "__dict__" in vars(base))

    def load(self: object, name: str) -> Any:
        current = layout.current
        return current.load(name) if current and current.object is self else _MISSING

    def load_all(self: object) -> Any:
        current = layout.current
        return current.load_all() if current and current.object is self else own_dict.__get__(self)

    def get(self: object, name: str) -> Any:
        if (value := load(self, name)) is not _MISSING:
            return value
        if "__getattr__" in members:
            return cls.__getattr__(self, name)
        raise AttributeError(f"{cls.__name__!r} object has no attribute {name!r}")

    def delete(self: object, name: str) -> None:
        load(self, name)
        cls.__delattr__(self, name)

    def assign_all(self: object, values: dict[str, Any]) -> None:
        values, old = dict(values), load_all(self)
        old.clear()
        old.update(values)

    namespace = {
        name: _Default(functools.partial(load, name=name), value)
        for name, value in members.items()
        if not name.startswith(("__", "_abc_"))
        if not hasattr(type(value), "__get__") or isinstance(value, functools.cached_property)
    }
    return type(cls)(
        cls.__name__,
        (cls,),
        {
            **namespace,
            "__module__": cls.__module__,
            "__qualname__": cls.__qualname__,
            "__class__": property(lambda _: cls),
            "__dict__": property(load_all, assign_all),
            "__getattr__": get,
            "__delattr__": delete,
            "__reduce_ex__": lambda self, it: plain_object(cls, load_all(self)).__reduce_ex__(it),
            "_libraft_set_values": own_dict.__set__,
        },
    )
