"""The value of a record is a pickle that can name no function, and only the allowed classes.

A class of the program is stored as its name and its fields, so it can move to another module, and
gain or lose a field.
"""

import collections
import datetime
import enum
import functools
import importlib
import io
import pickle
import types
import uuid
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Literal, NoReturn

from libraft._libraft import unpickle_plain
from libraft._objects import hints
from libraft._objects.fields import Fields, fields_of

type Purpose = Literal["command", "query", "migration"]

_PROTOCOL = 5
SCALARS = frozenset({str, int, float, bool, bytes, type(None)})
_CONTAINERS = ("deque", "defaultdict", "OrderedDict", "Counter")
# Their own `__reduce__` names nothing but these.
_STANDARD = {
    *(("builtins", name) for name in ("int", "float", "str", "bool", "bytes", "complex", "range")),
    *(("builtins", name) for name in ("list", "dict", "set", "frozenset", "tuple", "bytearray")),
    *(("collections", name) for name in _CONTAINERS),
    *(("datetime", name) for name in ("datetime", "date", "time", "timedelta", "timezone")),
    *(("pathlib", name) for name in ("PosixPath", "PurePosixPath", "PureWindowsPath")),
    ("decimal", "Decimal"),
    ("fractions", "Fraction"),
    ("uuid", "UUID"),
    ("zoneinfo", "ZoneInfo"),
}
encode_scalar = functools.partial(pickle.dumps, protocol=_PROTOCOL)
_MUTABLE = (list, dict, set, bytearray, collections.deque)


# A pickle names these three, and `Decoder.find_class` gives it others.
def named(name: str) -> None: ...
def new(name: str, *value: Any) -> None: ...
def fill(instance: object, fields: dict[str, Any]) -> None: ...


def is_mutable(value: object) -> bool:
    if isinstance(value, _MUTABLE):
        return True
    if not hints.is_of_program(cls := type(value)) or isinstance(value, type | tuple | enum.Enum):
        return False
    is_frozen = getattr(getattr(cls, "__dataclass_params__", None), "frozen", False)
    is_frozen = is_frozen or (hints.is_model(cls) and cls.model_config.get("frozen"))  # type: ignore[attr-defined]
    return not is_frozen and not isinstance(value, str | int | float | datetime.tzinfo)


OF_THE_CLASS = (
    "belongs to the class, and is not stored: set it in `__init__`, or name it in capitals if it "
    "never changes"
)


def holds_state(value: Any) -> bool:
    """Whether a command could change it. What cannot be stored is a tool, such as a connection."""
    if isinstance(value, (*_MUTABLE, Iterator, types.SimpleNamespace)):
        return True
    if isinstance(value, tuple):
        return any(map(holds_state, value))
    try:
        Codec(Classes(object, [])).encode(value, str)
    except TypeError:
        return False
    is_frozen = hints.is_of_program(type(value)) and not isinstance(value, enum.Enum | type)
    return is_mutable(value) or (is_frozen and any(map(holds_state, fields_of(value).values())))


@functools.cache
def _shared_values(cls: Any) -> list[str]:
    bases = [] if hints.is_model(cls) else filter(hints.is_of_program, cls.__mro__)
    members = (item for base in bases for item in vars(base).items())
    return [name for name, it in members if name[0].islower() and isinstance(it, _MUTABLE)]


class Classes:
    """The program's classes that a state may hold, by their names. The object's own has none."""

    def __init__(self, own: type, allowed: Iterable[type]) -> None:
        self.own = own
        self.by_name: dict[str, type] = {"": own}
        self.names: dict[type, str] = {own: ""}
        self.samples: dict[object, object] = {}
        self.checked_tables: set[str] = set()
        self.is_open = True
        """Whether it still takes the classes of the constructor's values."""
        self.allow(allowed)

    def allow(self, allowed: Iterable[type]) -> None:
        for cls in allowed:
            if cls not in self.names:
                self.names[cls] = name = hints.stored_name(cls)
                first = self.by_name.setdefault(name, cls)
                # The class that `dataclass(slots=True)` has replaced lingers as a subclass.
                if (first.__module__, first.__qualname__) != (cls.__module__, cls.__qualname__):
                    raise TypeError(f"two of the state's classes are called {name}")

    def name_of(self, cls: type) -> str:
        if self.is_open and hints.is_of_program(cls):
            self.allow(hints.classes_in([cls]))
        if cls in self.names:
            return self.names[cls]
        if not hints.is_of_program(cls):
            raise TypeError(f"a value of type {cls.__name__} cannot be stored")
        raise TypeError(
            f"{cls.__name__} is not allowed in the state: name it in a type hint of "
            f"{self.own.__name__}, or in `@libraft.state(types=[...])`"
        )


class Codec:
    """Reads and writes the records of one command."""

    refusal: str | None = None
    """Why this class cannot read a record. The call is refused, whatever it has caught."""

    def __init__(self, classes: Classes, purpose: Purpose = "command") -> None:
        self.classes = classes
        self.purpose = purpose
        self._written: list[tuple[Callable[[], str], Any]] = []

    @functools.cached_property
    def fields(self) -> Fields:
        return Fields(self.purpose, self.refuse, self.classes.samples)

    def check_copies(self) -> None:
        """See `Fields.check_copies`. A call that has met no instance has no `fields` yet."""
        if "fields" in vars(self):
            self.fields.check_copies()

    def refuse(self, why: str) -> NoReturn:
        self.refusal = why
        raise TypeError(why)

    def decode(self, data: bytes) -> Any:
        if (plain := unpickle_plain(data)) is not None:
            return plain
        decoder = _Decoder(io.BytesIO(data))
        decoder.codec = self
        return decoder.load()

    def encode(self, value: object, place: Callable[[], str]) -> bytes:
        """Raises TypeError, with the name of the record, if the value cannot be stored."""
        if type(value) in SCALARS:
            return encode_scalar(value)
        encoder = _Encoder(file := io.BytesIO(), _PROTOCOL)
        encoder.codec = self
        try:
            encoder.dump(value)
        except (TypeError, RecursionError) as error:
            raise TypeError(f"{place()}: {error}") from None
        self._written.append((place, encoder.memo))
        return file.getvalue()

    def add_container(self, container: object, place: Callable[[], str]) -> None:
        """The container's items are records, so it belongs to its attribute alone."""
        self._written.append((place, {id(container): (0, container)}))

    def check_sharing(self) -> None:
        """Raises TypeError if a mutable object is in two of the records that were encoded."""
        if len(self._written) < 2:
            return
        owners: dict[int, Callable[[], str]] = {}
        for place, memo in self._written:
            objects = memo.copy()
            for identity in owners.keys() & objects.keys():
                if is_mutable(shared := objects[identity][1]):
                    raise TypeError(
                        f"{owners[identity]()} and {place()} hold the same "
                        f"{shared.__class__.__name__}: copy it, or declare the class with "
                        "`@libraft.state(one_record=True)`"
                    )
            owners |= dict.fromkeys(objects, place)


class _Encoder(pickle.Pickler):
    codec: Codec

    def reducer_override(self, value: Any) -> Any:
        cls = value.__class__  # a view has that of its container
        if value is named or value is new or value is fill:
            return NotImplemented
        if isinstance(value, type):
            is_standard = (value.__module__, value.__name__) in _STANDARD
            return NotImplemented if is_standard else (named, (self.codec.classes.name_of(value),))
        if cls is uuid.UUID:
            return cls, (None, value.bytes)
        if (cls.__module__, cls.__name__) == ("zoneinfo", "ZoneInfo") and value.key:
            return cls, (value.key,)
        if cls.__name__ == "TzInfo" and cls.__module__.startswith("pydantic"):
            return datetime.timezone, (value.utcoffset(None),)
        if (cls.__module__, cls.__name__) in _STANDARD:
            return NotImplemented
        if cls is not type(value) and cls is self.codec.classes.own:
            raise TypeError("only a class with `@libraft.state(one_record=True)` can hold `self`")
        name = self.codec.classes.name_of(cls)
        if isinstance(value, enum.Enum):
            return new, (name, value.value if isinstance(value, enum.Flag) else value.name)
        if isinstance(value, tuple) and hasattr(cls, "_fields"):
            return new, (name, dict(zip(cls._fields, value, strict=True)))
        if any(map(_keeps_hidden_state, cls.__mro__)):
            raise TypeError(f"{name} keeps its state outside of its attributes")
        if name and (shared := _shared_values(cls)):
            raise TypeError(f"{name}.{shared[0]} {OF_THE_CLASS}")
        return new, (name,), self.codec.fields.to_write(value), None, None, fill


def _keeps_hidden_state(cls: type) -> bool:
    """Whether C has written it."""
    return cls.__flags__ & 0x300 != 0x200 and cls is not object and cls.__module__ != "typing"


@functools.cache
def _with_dict(cls: type) -> type:
    """A migration must see the fields that a class with slots has lost."""
    if cls.__dictoffset__:
        return cls
    return type(
        cls.__name__, (cls,), {"__module__": cls.__module__, "__class__": property(lambda _: cls)}
    )


class _Decoder(pickle.Unpickler):
    codec: Codec

    def find_class(self, module: str, name: str) -> Any:
        if module == __name__ and name in ("named", "new", "fill"):
            return getattr(self, name)
        if (module, name) not in _STANDARD:
            raise TypeError(f"the state names {module}.{name}, which is not allowed")
        return getattr(importlib.import_module(module), name)

    def named(self, name: str) -> Any:
        if name not in self.codec.classes.by_name:
            self.codec.refuse(
                f"the state holds a {name}, but this program allows no class of that name: list "
                "it in `@libraft.state(types=[...])`"
            )
        return self.codec.classes.by_name[name]

    def new(self, name: str, *value: Any) -> Any:
        cls = self.named(name)
        if not value:
            is_migration = self.codec.purpose == "migration"
            return object.__new__(_with_dict(cls) if is_migration else cls)
        try:
            if issubclass(cls, tuple):
                return cls(**value[0])
            return cls(value[0]) if issubclass(cls, enum.Flag) else cls[value[0]]
        except TypeError, ValueError, KeyError:
            self.codec.refuse(
                f"the state holds a {name} of {value[0]!r:.200}, which this one lacks"
            )

    def fill(self, instance: Any, fields: dict[str, Any]) -> None:
        self.codec.fields.fill(instance, fields)
