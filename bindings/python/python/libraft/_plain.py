"""The encodings of replicated objects below feature level 3: JSON for calls, and plain snapshots.

docs/internals/formats.md describes both. Their limits are fixed, and below those of any
interpreter, so that all members accept the same values.
"""

import itertools
import json
import re
from typing import Any

_DEPTH_MAX = 64
_DIGITS_MAX = 600
_INTEGER_END = 10**_DIGITS_MAX
_MAGIC = "libraft python object 1"
_MUTABLE: dict[str, Any] = {"dict": dict, "list": list, "set": set, "bytearray": bytearray}


def to_json(value: Any, path: str) -> bytes:
    """Raises TypeError for what JSON would lose or change, except that a tuple becomes a list."""
    _check_json(value, (path,))
    return json.dumps(value, separators=(",", ":")).encode()


def _check_json(value: Any, path: tuple[Any, ...]) -> None:
    if isinstance(value, dict | list | tuple):
        if len(path) > _DEPTH_MAX:
            raise TypeError(f"{_shown(path[:4])} is nested more than {_DEPTH_MAX} deep")
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            if isinstance(value, dict) and not isinstance(key, str):
                raise TypeError(f"{_shown(path)} has the key {key!r}, but JSON's keys are strings")
            _check_json(item, (*path, key))
    elif not isinstance(value, str | int | float | None):
        raise TypeError(f"{_shown(path)} is of type {type(value).__name__}, which is not JSON")
    elif isinstance(value, int | float) and not abs(value) < _INTEGER_END:
        raise TypeError(f"{_shown(path)} is NaN, infinite or longer than {_DIGITS_MAX} digits")


def _shown(path: tuple[Any, ...]) -> str:
    return str(path[0]) + "".join(f"[{key!r}]" for key in path[1:])


def from_json(data: bytes) -> Any:
    """Raises ValueError for anything but JSON within the limits."""
    text = data.decode()
    if text.count("[") + text.count("{") > _DEPTH_MAX:
        outside_strings = "".join(re.sub(r"\\.", "", text).split('"')[::2])
        steps = (1 if mark in "[{" else -1 for mark in re.findall(r"[][{}]", outside_strings))
        if max(itertools.accumulate(steps), default=0) > _DEPTH_MAX:
            raise ValueError("it is nested too deeply")
    return _DECODER.decode(text)


def _number(text: str) -> int | float:
    digits = text.lstrip("-")
    if digits.isdigit() and len(digits) <= _DIGITS_MAX:
        return int(text)
    if not abs(float(text)) < _INTEGER_END:
        raise ValueError("a number is out of range")
    return float(text)


_DECODER = json.JSONDecoder(parse_int=_number, parse_float=_number, parse_constant=_number)


def check_class(cls: type) -> None:
    """Raises TypeError if instances keep state where `save` does not look."""
    for base in cls.__mro__[:-1]:
        if base.__module__ in ("builtins", "collections") or vars(base).get("__slots__"):
            raise TypeError(f"{base.__name__} keeps its state outside of `__dict__`")
        for name, value in vars(base).items():
            if type(value) in _MUTABLE.values() and name.islower() and not name.startswith("__"):
                raise TypeError(f"{base.__name__}.{name} is set in the class, not in `__init__`")


def save(instance: object, initial_names: list[str]) -> bytes:
    """Each mutable container becomes one row, which preserves aliases and cycles at any depth."""
    containers: list[tuple[Any, Any]] = [(dict(sorted(vars(instance).items())), None)]
    numbers: dict[int, int] = {}

    def encode(value: Any, place: Any, depth: int = 0) -> Any:
        kind = type(value)
        if value is None or kind in (str, bool, float) or (kind is int and abs(value) < 1 << 64):
            return value
        if kind in (int, bytes):
            return [kind.__name__, hex(value) if kind is int else value.hex()]
        if kind in (tuple, frozenset) and depth < _DEPTH_MAX:
            return row(value, place, depth + 1)
        if kind in _MUTABLE.values():
            if numbers.setdefault(id(value), len(containers)) == len(containers):
                containers.append((value, place))
            return ["row", numbers[id(value)]]
        path = ""
        while place[0] is not None:
            place, path = place[0], f"[{place[1]!r}]{path}"
        what = "is nested too deeply" if depth == _DEPTH_MAX else f"is of type {kind.__name__}"
        raise TypeError(f"{type(instance).__name__}.{place[1]}{path} {what}")

    def row(value: Any, place: Any, depth: int = 0) -> list[Any]:
        if type(value) is dict:
            return ["dict", *(encode(one, (place, it[0])) for it in value.items() for one in it)]
        items = [encode(one, (place, at), depth) for at, one in enumerate(value)]
        if isinstance(value, set | frozenset):
            items.sort(key=ascii)  # equal states must have equal bytes
        return [type(value).__name__, *items]

    rows = [row(value, place) for value, place in containers]  # `containers` grows meanwhile
    text = json.dumps([_MAGIC, initial_names, *rows], separators=(",", ":"), ensure_ascii=False)
    return text.encode(errors="surrogatepass")


def load(data: bytes) -> tuple[dict[str, Any], list[str]]:
    """Returns the attributes, and the `initial_names` of `save`."""
    if not data.startswith(f'["{_MAGIC}",'.encode()):
        raise ValueError("the snapshot is not the default snapshot of a Python object")
    _, initial_names, *rows = json.loads(data.decode(errors="surrogatepass"))
    containers = [_MUTABLE[row[0]]() for row in rows]

    def decode(value: Any) -> Any:
        match value:
            case ["row", number]:
                return containers[number]
            case ["int", digits]:
                return int(digits, 16)
            case ["bytes", digits]:
                return bytes.fromhex(digits)
            case [kind, *items]:
                return {"tuple": tuple, "frozenset": frozenset}[kind](map(decode, items))
        return value

    for container, (kind, *encoded) in zip(containers, rows, strict=True):
        items = map(decode, encoded)
        fill = container.update if kind in ("dict", "set") else container.extend
        fill(zip(items, items, strict=True) if kind == "dict" else items)
    return containers[0], initial_names
