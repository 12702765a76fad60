"""How a method's exception reaches its caller."""

import contextlib
import functools
import traceback
from collections.abc import Iterator
from typing import Any

from libraft._libraft import plain_json
from libraft.errors import Error

MESSAGE_CHARACTERS_MAX = 4096
_TRACEBACK_CHARACTERS_MAX = 16_384


class NotYet(Exception):
    """Experimental: raised by a command, it makes the caller wait.

    The command changes nothing, and uses up no idempotency key. Its proxy calls it again when the
    object has changed, and fails with Code.TIMEOUT when the call's timeout has passed.
    """


class CommandError(Exception):
    """A command or a query raised an exception, and has changed nothing.

    It is also an instance of that exception's class, or of the nearest base class that this process
    has, with the arguments and attributes that are JSON.
    """

    def __init__(self, type_name: str, message: str, traceback: str = "") -> None:
        self.args = (type_name, message)
        self.type_name = type_name
        """The name of the exception's class, such as `ValueError`."""
        self.message = message
        """The exception's text, cut after 4,096 characters."""
        self.traceback = traceback
        """Where the leader has raised it. It is also a note of this exception."""
        self._text = f"{type_name}: {message}"

    def __str__(self) -> str:
        return self._text

    def __reduce__(self) -> tuple[Any, ...]:
        # Its own class exists only in this process.
        return CommandError, (self.type_name, self.message, self.traceback)


def message_of(error: BaseException) -> str:
    with contextlib.suppress(Exception):
        return str(error)[:MESSAGE_CHARACTERS_MAX]
    return "(its __str__ failed)"


def describe(error: BaseException) -> dict[str, Any]:
    """The field `error` of a result."""
    frames = error.__traceback__
    while frames and frames.tb_frame.f_globals.get("__package__") == __package__:
        frames = frames.tb_next
    text = "".join(traceback.format_exception(type(error), error, frames))
    fields = dict(vars(error), args=list(error.args))
    if isinstance(error, OSError):
        fields |= {"errno": error.errno, "strerror": error.strerror}
    bases = [base for base in type(error).__mro__ if issubclass(base, Exception)]
    return {
        "type": type(error).__name__,
        "message": message_of(error),
        "traceback": text[-_TRACEBACK_CHARACTERS_MAX:],
        "bases": [base.__name__ for base in bases],
        "modules": [base.__module__ for base in bases],
        "fields": {name: it for name, it in fields.items() if _is_small_json(name, it)},
    }


def _is_small_json(name: str, value: object) -> bool:
    is_json = not name.startswith("__") and plain_json(value) is not None
    return is_json and len(repr(value)) <= MESSAGE_CHARACTERS_MAX


def raised(described: dict[str, Any], owner: type) -> CommandError:
    """The caller's exception. `owner` is the class of the proxy. It runs no code of the program."""
    names = described.get("bases", [described["type"]])
    modules = described.get("modules", ["builtins"] * len(names))
    near = {base.__module__ for base in owner.__mro__}
    found = (_find(name, module, near) for name, module in zip(names, modules, strict=False))
    cls: Any = next(filter(None, found), CommandError)
    built_in = cls
    while built_in.__module__ != "builtins" or issubclass(built_in, CommandError):
        built_in = built_in.__base__
    error: CommandError = built_in.__new__(cls)
    text = described.get("traceback", "")
    CommandError.__init__(error, described["type"], described["message"], text)
    if cls is not CommandError:
        for name, value in described.get("fields", {}).items():
            if not name.startswith("__"):
                with contextlib.suppress(AttributeError, TypeError):
                    BaseException.__setattr__(error, name, value)
    if text:
        vars(error)["__notes__"] = [text.rstrip()]
    return error


def _find(name: str, module: str, near: set[str]) -> type | None:
    """A program's main module has another name in a process that imports it."""
    classes = [cls for cls in _subclasses(Exception) if cls.__name__ == name]
    exact = [cls for cls in classes if cls.__module__ == module]
    classes = exact or [cls for cls in classes if cls.__module__ in near]
    return _joined(classes[-1]) if classes else None


def _subclasses(cls: type[Exception]) -> Iterator[type]:
    for subclass in cls.__subclasses__():
        # The others would end a loop of the caller, or look like a failure of the call itself.
        if subclass not in (CommandError, Error, StopIteration, StopAsyncIteration, ExceptionGroup):
            if not issubclass(subclass, CommandError):
                yield subclass
            yield from _subclasses(subclass)


@functools.cache
def _joined(cls: type) -> type | None:
    with contextlib.suppress(TypeError):
        if not issubclass(cls, Error):
            return type(cls.__name__, (CommandError, cls), {"__module__": cls.__module__})
    return None
