"""Arguments and results as JSON.

A value's own type decides how it is written, and the hint how it is read. So a value is sent only
if its hint reads it back as it was. docs/internals/formats.md lists the forms.
"""

import base64
import collections
import collections.abc
import dataclasses
import datetime
import enum
import importlib
import json
import pathlib
import typing
import uuid
from collections.abc import Callable, Iterator
from decimal import Decimal
from typing import Any

from libraft._libraft import parse_plain, plain_json
from libraft._objects import hints
from libraft._objects.fields import fields_of
from libraft._objects.marks import Mark

_DEPTH_MAX = 62
_UNSET = "__unset__"
_INTEGER_END = 10**600
_COLLECTIONS: dict[Any, type] = {
    **dict.fromkeys(hints.LISTS, list),
    **dict.fromkeys((set, collections.abc.Set, collections.abc.MutableSet), set),
    frozenset: frozenset,
    collections.deque: collections.deque,
}
_SEQUENCES = (list, tuple, collections.deque)


def _refuse_constant(name: str) -> None:
    raise ValueError(f"{name} is not JSON")


dumps = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode
loads = json.JSONDecoder(parse_constant=_refuse_constant).decode


def parse(data: bytes) -> Any:
    """Like `loads`, for a call or an answer."""
    return parse_plain(data) or loads(data.decode())


def _write_datetime(time: datetime.datetime) -> str:
    zone = f"[{key}]" if (key := getattr(time.tzinfo, "key", None)) else ""
    return time.isoformat() + zone


def _read_datetime(text: str) -> datetime.datetime:
    text, _, zone = text.removesuffix("]").partition("[")
    time = datetime.datetime.fromisoformat(text)
    return time.astimezone(importlib.import_module("zoneinfo").ZoneInfo(zone)) if zone else time


def _write_bytes(data: bytes) -> str:
    return base64.b64encode(data).decode()


# How to write each, and how to read it. A class precedes its base classes.
_FORMS: dict[type, tuple[Callable[[Any], Any], Callable[[Any], Any]]] = {
    Decimal: (str, lambda number: Decimal(str(number))),
    uuid.UUID: (str, uuid.UUID),
    datetime.datetime: (_write_datetime, _read_datetime),
    datetime.date: (datetime.date.isoformat, datetime.date.fromisoformat),
    datetime.time: (datetime.time.isoformat, datetime.time.fromisoformat),
    datetime.timedelta: (datetime.timedelta.total_seconds, lambda s: datetime.timedelta(seconds=s)),
    bytes: (_write_bytes, lambda text: base64.b64decode(text, validate=True)),
    bytearray: (_write_bytes, lambda text: bytearray(base64.b64decode(text, validate=True))),
    pathlib.Path: (str, pathlib.Path),
}


def encode_call(mark: Mark, args: Any, kwargs: Any) -> dict[str, Any]:
    """Raises TypeError for an argument that would not arrive as it is."""
    if not kwargs and all(map(plain_json, args)):
        return {"method": mark.name, "args": args}
    if bound := mark.bind(args, kwargs):
        mark.convert(bound, encode)
        # JavaScript knows only positions.
        for one in bound.signature.parameters.values():
            is_simple = type(one.default) in (str, int, bool, type(None))
            if bound.kwargs and is_simple and one.kind is one.POSITIONAL_OR_KEYWORD:
                bound.arguments.setdefault(one.name, one.default)
        args, kwargs = bound.args, bound.kwargs
    else:
        # The leader decides whether they fit, since its class may be another.
        args, kwargs = _write(args, mark.name), _write(kwargs, mark.name)
    return {"method": mark.name, "args": args, "kwargs": kwargs}


def encode(value: Any, hint: Any, path: str, *, is_result: bool = False) -> Any:
    """Raises TypeError unless `decode` gives the value back."""
    if plain_json(value):
        return value
    data = _write(value, path, is_result=is_result)
    _compare(value, decode(data, hint, path), path, hint is not hints.NONE)
    return data


def _write(value: Any, path: str, depth: int = 0, *, is_result: bool = False) -> Any:
    def write(item: Any, step: str) -> Any:
        return _write(item, path + step, depth + 1, is_result=is_result)

    if isinstance(value, enum.Enum):
        return write(value.value, "")
    if isinstance(value, str | int | float | None):
        if isinstance(value, int | float) and not abs(value) < _INTEGER_END:
            raise TypeError(f"{path} is NaN, infinite or longer than 600 digits")
        return value
    if depth >= _DEPTH_MAX:
        raise TypeError(f"{path[:100]} is nested more than {_DEPTH_MAX} deep")
    if isinstance(value, dict):
        items = ((write(key, ""), write(item, f"[{key!r}]")) for key, item in value.items())
        return {key if isinstance(key, str) else dumps(key): item for key, item in items}
    if isinstance(value, (*_SEQUENCES, set, frozenset)):
        written = [write(item, f"[{at}]") for at, item in enumerate(value)]
        # Equal calls must have equal bytes, for their idempotency keys.
        return written if isinstance(value, _SEQUENCES) else sorted(written, key=dumps)
    for kind, (form, _) in _FORMS.items():
        if isinstance(value, kind):
            return form(value)
    if hints.is_model(type(value)):
        data = value.model_dump(mode="json", by_alias=True, round_trip=True)
        # A method may ask which fields its caller has set.
        unset = [
            sorted(type(it).model_fields.keys() - it.model_fields_set) for it in _models(value)
        ]
        return (
            data | {_UNSET: unset} if any(unset) and type(data) is dict and not is_result else data
        )
    if not hints.is_of_program(value.__class__):
        raise TypeError(f"{path} is of type {type(value).__name__}, which cannot be sent")
    return {name: write(item, f".{name}") for name, item in fields_of(value).items()}


def _models(value: Any) -> Iterator[Any]:
    """The models in a value, in an order that JSON keeps."""
    if hints.is_model(type(value)):
        yield value
        value = vars(value)
    if isinstance(value, (dict, *_SEQUENCES)):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _models(item)


def _read_model(data: Any, cls: Any) -> Any:
    unset = data.get(_UNSET, []) if isinstance(data, dict) else []
    model = cls.model_validate_json(
        dumps({k: it for k, it in data.items() if k != _UNSET} if unset else data)
    )
    for one, names in zip(_models(model), unset, strict=False):
        one.model_fields_set.difference_update(names)
    return model


def _compare(sent: Any, read: Any, path: str, has_hint: bool) -> None:
    """A tuple may arrive as a list, and a subclass of a type of JSON as that type."""
    if isinstance(sent, dict) and isinstance(read, dict):
        for key, item in sent.items():
            if key not in read:
                raise TypeError(f"{path} has the key {key!r}, which needs a type hint")
            _compare(item, read[key], f"{path}[{key!r}]", has_hint)
        return
    is_same_class = sent.__class__ is type(read)
    if isinstance(sent, _SEQUENCES) and (is_same_class or isinstance(sent, list | tuple)):
        if isinstance(read, _SEQUENCES):
            for at, (item, other) in enumerate(zip(sent, read, strict=True)):
                _compare(item, other, f"{path}[{at}]", has_hint)
            return
    elif is_same_class and hints.is_of_program(type(read)) and not isinstance(read, enum.Enum):
        if not hints.is_model(type(read)):
            return _compare(fields_of(sent), fields_of(read), path, has_hint)
    is_enum = isinstance(sent, enum.Enum)
    is_scalar = isinstance(sent, str | int | float) and (has_hint or not is_enum)
    if not ((is_same_class or is_scalar or isinstance(sent, set | frozenset)) and sent == read):
        name = sent.__class__.__name__
        raise TypeError(f"{path} is of type {name}, which needs a type hint that says so")


def decode(data: Any, hint: Any, path: str) -> Any:
    """Raises TypeError if a conversion fails. What needs none is not checked."""
    try:
        return _read(data, hint)
    except (TypeError, ValueError, LookupError, ArithmeticError, AttributeError) as error:
        raise TypeError(f"{path} does not fit its type hint: {error}") from error


def _read(data: Any, hint: Any) -> Any:
    origin, arguments = hints.split(hint)
    if origin is typing.Union:
        return _read_union(data, arguments)
    if origin is typing.Literal:
        members = (one for one in arguments if isinstance(one, enum.Enum) and one.value == data)
        return next(members, data)
    if data is None or not isinstance(origin, type):
        return data
    if issubclass(origin, enum.Enum):
        # JSON may have changed the type of the value.
        members = (one for one in origin if _write(one, "") == data)
        return one if (one := next(members, None)) is not None else origin(data)
    if origin in _FORMS:
        return _FORMS[origin][1](data)
    if hints.is_model(origin):
        return _read_model(data, origin)
    if origin in _COLLECTIONS and isinstance(data, list):
        return _COLLECTIONS[origin](
            _read(item, arguments[0] if arguments else Any) for item in data
        )
    if issubclass(origin, tuple) and isinstance(data, list):
        return _read_tuple(data, origin, arguments)
    if typing.is_typeddict(origin) and isinstance(data, dict):
        return {key: _read(it, hints.of_fields(origin).get(key)) for key, it in data.items()}
    if (origin in hints.DICTS or issubclass(origin, dict)) and isinstance(data, dict):
        of_key, of_item = (*arguments, Any, Any)[:2]
        items = {_read_key(key, of_key): _read(item, of_item) for key, item in data.items()}
        return origin(items) if origin in (collections.Counter, collections.OrderedDict) else items
    if _has_fields(origin):
        return _read_instance(data, origin)
    return data


def _has_fields(cls: type) -> bool:
    is_value = issubclass(cls, str | int | float | list | tuple | dict | enum.Enum)
    return hints.is_of_program(cls) and not is_value and not typing.is_protocol(cls)


def _read_union(data: Any, options: tuple[Any, ...]) -> Any:
    """The option that is nearest to the data, of those that can read it."""

    def distance(option: Any) -> int:
        origin, _ = hints.split(option)
        if isinstance(data, dict) and isinstance(origin, type) and _has_fields(origin):
            return len(data.keys() ^ hints.of_fields(origin).keys())
        return 0 if origin is type(data) else 1 << 20

    errors = []
    for option in sorted(options, key=distance):
        try:
            read = _read(data, option)
        except (TypeError, ValueError, LookupError, ArithmeticError, AttributeError) as error:
            errors.append(error)
            continue
        if read is not data or hints.split(option)[0] is type(data):
            return read
    if (
        errors
        and data is not None
        and all(it is type(None) or not hints.is_plain(it) for it in options)
    ):
        raise errors[0]
    return data


def _read_key(text: str, hint: Any) -> Any:
    origin, _ = hints.split(hint)
    is_json = isinstance(origin, type) and issubclass(origin, int | float | tuple | frozenset)
    if is_json or (isinstance(origin, type) and _has_fields(origin)):
        return _read(loads(text), hint)
    try:
        return _read(text, hint)
    except ValueError, TypeError:
        return _read(loads(text), hint)


def _read_tuple(data: list[Any], cls: Any, arguments: tuple[Any, ...]) -> Any:
    if names := getattr(cls, "_fields", None):
        of_fields = hints.of_fields(cls)
        return cls(*(_read(it, of_fields.get(name)) for it, name in zip(data, names, strict=True)))
    if len(arguments) != len(data) or Ellipsis in arguments:
        arguments = (arguments[0] if Ellipsis in arguments else Any,) * len(data)
    return tuple(map(_read, data, arguments, strict=True))


def _read_instance(data: Any, cls: Any) -> Any:
    """A field that this version does not know is kept."""
    if not isinstance(data, dict):
        raise TypeError(f"{cls.__name__} needs an object")
    of_fields = hints.of_fields(cls)
    known = {hints.name_key(name): name for name in of_fields}
    names: Any = (key if key in of_fields else known.get(hints.name_key(key), key) for key in data)
    fields = {
        name: _read(it, of_fields.get(name)) for name, it in zip(names, data.values(), strict=True)
    }
    if dataclasses.is_dataclass(cls):
        given = [one.name for one in dataclasses.fields(cls) if one.init and one.name in fields]
        instance = cls(**{name: fields.pop(name) for name in given})  # type: ignore[operator]
    else:
        instance = object.__new__(cls)
    for name, value in fields.items():
        if name.startswith("__") or callable(getattr(cls, name, None)):
            raise TypeError(f"{name} is no field of {cls.__name__}")
        object.__setattr__(instance, name, value)
    return instance
