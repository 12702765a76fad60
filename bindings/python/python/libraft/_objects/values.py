"""The value of a record is a pickle that can name no function, and only the allowed classes.

A class of the program is stored as its name and its fields, so it can move to another module, and
gain or lose a field.
"""

import collections
import contextlib
import copyreg
import dataclasses
import datetime
import enum
import functools
import importlib
import io
import pickle
import uuid
from collections.abc import Callable, Iterable
from typing import Any, Literal, NoReturn

from libraft._objects import hints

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
_MUTABLE = (list, dict, set, bytearray, collections.deque)


# A pickle names these three, and `Decoder.find_class` gives it others.
def named(name: str) -> None: ...
def new(name: str, *value: Any) -> None: ...
def fill(instance: object, fields: dict[str, Any]) -> None: ...


def fields_of(instance: Any) -> dict[str, Any]:
    cls = type(instance)
    if hints.is_model(cls):
        return {**vars(instance), **(instance.model_extra or {}), **_model_details(instance)}
    slots: list[str] = copyreg._slotnames(cls)  # type: ignore[attr-defined]
    fields = {name: getattr(instance, name) for name in slots if hasattr(instance, name)}
    fields |= getattr(instance, "__dict__", {})
    fields.pop("__orig_class__", None)
    return fields


def _model_details(model: Any) -> dict[str, Any]:
    unset = sorted(type(model).model_fields.keys() - model.model_fields_set)
    return {"__unset__": unset, "__private__": dict(model.__pydantic_private__ or {})}


def is_mutable(value: object) -> bool:
    if isinstance(value, _MUTABLE):
        return True
    if not hints.is_of_program(cls := type(value)) or isinstance(value, type | tuple | enum.Enum):
        return False
    is_frozen = getattr(getattr(cls, "__dataclass_params__", None), "frozen", False)
    is_frozen = is_frozen or (hints.is_model(cls) and cls.model_config.get("frozen"))  # type: ignore[attr-defined]
    return not is_frozen and not isinstance(value, str | int | float | datetime.tzinfo)


class Classes:
    """The program's classes that a state may hold, by their names. The object's own has none."""

    def __init__(self, own: type, allowed: Iterable[type]) -> None:
        self.own = own
        self.by_name: dict[str, type] = {"": own}
        self.names: dict[type, str] = {own: ""}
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

    def __init__(self, classes: Classes, purpose: Purpose = "command") -> None:
        self.classes = classes
        self.is_migration = purpose == "migration"
        self.is_query = purpose == "query"
        self.refusal: str | None = None
        """Why this class cannot read a record. The call is refused, whatever it has caught."""
        self.unknown_fields: dict[int, tuple[object, dict[str, Any]]] = {}
        """The fields that a dataclass or a model does not declare, by the id of its instance."""
        self._of_records: dict[object, tuple[object, dict[str, Any]]] = {}
        self._written: list[tuple[Callable[[], str], Any]] = []

    def refuse(self, why: str) -> NoReturn:
        self.refusal = why
        raise TypeError(why)

    def decode(self, data: bytes, record: object = None) -> Any:
        """`record` is any name of the record, as long as `encode` gets the same."""
        decoder = _Decoder(io.BytesIO(data))
        decoder.codec = self
        value = decoder.load()
        if record and id(value) in self.unknown_fields:
            self._of_records[record] = self.unknown_fields[id(value)]
        return value

    def encode(self, value: object, place: Callable[[], str], record: object = None) -> bytes:
        """Raises TypeError, with the name of the record, if the value cannot be stored."""
        if type(value) in SCALARS:
            return pickle.dumps(value, _PROTOCOL)
        # `dataclasses.replace` copies only the fields that it knows.
        old, unknown = self._of_records.get(record, (None, {}))
        if type(old) is type(value):
            self.unknown_fields.setdefault(id(value), (value, unknown))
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
        _, unknown = self.codec.unknown_fields.get(id(value), (None, {}))
        return new, (name,), unknown | fields_of(value), None, None, fill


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
            return object.__new__(_with_dict(cls) if self.codec.is_migration else cls)
        if issubclass(cls, tuple):
            return cls(**value[0])
        if not issubclass(cls, enum.Flag) and value[0] not in cls.__members__:
            self.codec.refuse(f"the state holds {name}.{value[0]}, which this program lacks")
        return cls(value[0]) if issubclass(cls, enum.Flag) else cls[value[0]]

    def fill(self, instance: Any, fields: dict[str, Any]) -> None:
        cls = instance.__class__
        if hints.is_model(cls):
            return self._fill_model(instance, fields)
        if dataclasses.is_dataclass(cls) and cls is not self.codec.classes.own:
            declared = {one.name: one for one in dataclasses.fields(cls)}
            for name in self._new_fields(instance, declared, fields):
                if (one := declared[name]).default_factory is not dataclasses.MISSING:
                    fields[name] = self._default(cls, name, one.default_factory)
                elif one.default is not dataclasses.MISSING:
                    fields[name] = one.default
        for name in copyreg._slotnames(cls):  # type: ignore[attr-defined]
            with contextlib.suppress(KeyError):
                object.__setattr__(instance, name, fields.pop(name))
        if hasattr(instance, "__dict__"):
            vars(instance).update(fields)
        elif fields:
            self.codec.unknown_fields.setdefault(id(instance), (instance, {}))[1].update(fields)

    def _fill_model(self, model: Any, fields: dict[str, Any]) -> None:
        """Without `model_construct`, which would run `model_post_init` again."""
        cls, unset, private = type(model), fields.pop("__unset__"), fields.pop("__private__")
        declared, given = cls.model_fields, fields.keys() - set(unset)
        extra = {
            name: fields.pop(name)
            for name in list(fields)
            if name not in declared and _allows_extra(cls)
        }
        for name in self._new_fields(model, declared, fields):
            if not (one := declared[name]).is_required():
                make = functools.partial(
                    one.get_default, call_default_factory=True, validated_data=fields
                )
                fields[name] = self._default(cls, name, make) if one.default_factory else make()
        for name, one in cls.__private_attributes__.items():
            if name not in private and (
                one.default_factory or repr(one.default) != "PydanticUndefined"
            ):
                private[name] = one.default_factory() if one.default_factory else one.get_default()
        model.__setstate__(
            {
                "__dict__": {name: fields[name] for name in declared if name in fields} | fields,
                "__pydantic_fields_set__": given & {*fields, *extra},
                "__pydantic_extra__": extra if _allows_extra(cls) else None,
                "__pydantic_private__": private if cls.__private_attributes__ else None,
            }
        )

    def _new_fields(self, instance: Any, declared: Any, stored: dict[str, Any]) -> list[str]:
        """Those that are to get their defaults. Only a migration sees the unknown ones."""
        if declared.keys() == stored.keys():
            return []
        cls = instance.__class__
        assigned = {it for base in cls.__mro__ for it in getattr(base, "__static_attributes__", ())}
        gained = [name for name in declared if name not in stored]
        lost = [it for it in stored if not (it in declared or it in assigned or hasattr(cls, it))]
        if self.codec.is_migration:
            # A default would hide a rename that the migration does not make.
            return [] if lost else gained
        if lost and gained:
            self.codec.refuse(
                f"{cls.__name__} has lost the field `{'`, `'.join(lost)}` and gained "
                f"`{'`, `'.join(gained)}`, which looks like a rename: declare a migration"
            )
        if lost:
            is_visible = hasattr(instance, "__dict__") and not hints.is_model(cls)
            unknown = {name: stored[name] if is_visible else stored.pop(name) for name in lost}
            self.codec.unknown_fields[id(instance)] = (instance, unknown)
        return gained

    def _default(self, cls: Any, name: str, factory: Callable[[], Any]) -> Any:
        """A command stores the value, but each query would get another id or time."""
        value = factory()
        is_reading = isinstance(value, datetime.date | datetime.time | float | int) and value
        if self.codec.is_query and (is_reading or value != factory()):
            self.codec.refuse(
                f"a stored {cls.__name__} lacks the field `{name}`, whose default varies: declare "
                "a migration that reads each one"
            )
        return value


def _allows_extra(model: Any) -> bool:
    return bool(model.model_config.get("extra") == "allow")
