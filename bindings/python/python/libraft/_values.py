"""The rarer conversions of arguments and results. The native half does the frequent ones."""

import contextlib
import functools
import inspect
import re
from collections.abc import Iterable, Mapping, Set
from datetime import timedelta
from typing import Any

from libraft import records
from libraft._libraft import Handle, wrap_connector, wrap_storage
from libraft.exceptions import ArgumentTypeError, UsageError
from libraft.storage import DirectoryStorage, Storage

type Duration = float | timedelta
"""A length of time, as calls accept it. A number means seconds."""

new_object = object.__new__  # for the native half


def seconds(duration: Duration) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def simplify(value: Any) -> object:
    """An equivalent of an argument that the native half knows, or None."""
    if isinstance(value, Storage):
        return _storage(value)
    if isinstance(value, records.QueryAnswer):
        return value.formation, value.index
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, Set) and not all(isinstance(item, int) for item in value):
        return None  # only the order of node ids never matters
    if isinstance(value, Iterable):
        with contextlib.suppress(TypeError):  # it has no buffer
            return memoryview(value).tobytes()  # type: ignore[arg-type]
        return list(value)
    if hasattr(value, "__index__"):
        return int(value)
    if inspect.iscoroutinefunction(value):
        raise invalid("a connector cannot be asynchronous: it has a thread of its own; write `def`")
    return wrap_connector(value) if callable(value) else None


def _storage(storage: Storage) -> Handle:
    # The library uses its own storage without the interpreter. A subclass may have other methods.
    if type(storage) is DirectoryStorage:
        return storage._handle()
    for name in ("put", "get", "remove", "list", "sync"):
        method = getattr(storage, name)
        if inspect.iscoroutinefunction(method) or inspect.isasyncgenfunction(method):
            raise invalid(
                f"{type(storage).__name__}.{name} is asynchronous, but a storage cannot be: "
                f"writer.write would block the event loop that it runs on; write `def {name}`"
            )
    return wrap_storage(storage)


@functools.cache
def constant(enum: str, name: str) -> object:
    """The member of an enum, by its name in CamelCase."""
    return getattr(records, enum)[re.sub(r"\B(?=[A-Z])", "_", name).upper()]


def variant(enum: str, name: str, fields: dict[str, object]) -> object:
    """A value of an enum whose variants have fields."""
    if enum == "OperationResult":  # the program knows which operation it belongs to
        return next(iter(fields.values()), None)
    given = {field: value for field, value in fields.items() if value is not None}
    return getattr(records, enum)(constant(f"{enum}Kind", name), **given)


def invalid(message: str) -> UsageError:
    return UsageError(message, code=records.Code.INVALID_ARGUMENT)


def wrong_type(message: str) -> ArgumentTypeError:
    return ArgumentTypeError(message, code=records.Code.INVALID_ARGUMENT)
