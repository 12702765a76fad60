"""What a class says about its methods and its state."""

import annotationlib
import contextlib
import dataclasses
import functools
import inspect
import json
from collections.abc import Callable, Iterable
from typing import Any

from libraft._objects import hints
from libraft._values import invalid, wrong_type

_POSITIONAL = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)


@dataclasses.dataclass(frozen=True)
class Mark:
    """A command or a query."""

    name: str
    is_command: bool
    version: int
    signature: inspect.Signature
    function: Callable[..., Any]

    def bind(self, args: Any, kwargs: Any) -> inspect.BoundArguments | None:
        with contextlib.suppress(TypeError):
            return self.signature.bind(*args, **kwargs)
        # JavaScript passes keyword-only arguments as an object in the last position.
        if args and isinstance(args[-1], dict) and not kwargs:
            parameters = self.signature.parameters.values()
            only = (one.name for one in parameters if one.kind is one.KEYWORD_ONLY)
            names = {hints.name_key(name): name for name in only}
            keywords: Any = {names.get(hints.name_key(name)): it for name, it in args[-1].items()}
            if names and None not in keywords:
                with contextlib.suppress(TypeError):
                    return self.signature.bind(*args[:-1], **keywords)
        return None

    @functools.cached_property
    def hints(self) -> dict[str, Any]:
        """Read at the first call, when the classes that they name exist."""
        return hints.of(self.function)

    @functools.cached_property
    def plain_counts(self) -> range:
        """The numbers of positional arguments that need neither binding nor conversion."""
        parameters = self.signature.parameters.values()
        required = [one for one in parameters if one.default is one.empty]
        is_simple = all(one.kind in _POSITIONAL for one in required) and all(
            hints.is_plain(self.hints.get(one.name, Any)) for one in parameters
        )
        count_max = sum(one.kind in _POSITIONAL for one in parameters)
        return range(len(required), count_max + 1) if is_simple else range(0)

    @functools.cached_property
    def call_head(self) -> bytes:
        """The JSON of a call, up to its arguments."""
        return b'{"method":%b,"args":' % json.dumps(self.name).encode()

    @functools.cached_property
    def has_plain_result(self) -> bool:
        return hints.is_plain(self.hints.get("return", Any))

    def convert(self, bound: inspect.BoundArguments, how: Callable[[Any, Any, str], Any]) -> None:
        """Replaces each argument by what `how` makes of it, its hint and its name."""
        for name, value in bound.arguments.items():
            hint, path = self.hints.get(name, hints.NONE), f"{name} of {self.name}"
            match self.signature.parameters[name].kind:
                case inspect.Parameter.VAR_POSITIONAL:
                    bound.arguments[name] = tuple(how(one, hint, path) for one in value)
                case inspect.Parameter.VAR_KEYWORD:
                    bound.arguments[name] = {key: how(it, hint, path) for key, it in value.items()}
                case _:
                    bound.arguments[name] = how(value, hint, path)


def mark(method: Any, name: str, value: object) -> Any:
    lazy = inspect.CO_COROUTINE | inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
    if not inspect.isfunction(method) or method.__code__.co_flags & lazy:
        raise wrong_type(f"{method!r} must be a plain method: not async, a generator or static")
    vars(method)[name] = value
    return method


def _marked(cls: type, mark_name: str) -> Iterable[tuple[str, Any]]:
    for base in reversed(cls.__mro__):
        for name, value in vars(base).items():
            if inspect.isfunction(value) and mark_name in vars(value):
                yield name, vars(value)[mark_name]


def marks_of(cls: type) -> dict[str, Mark]:
    """By the keys of their names. A method that overrides a marked one has its mark."""
    marks: dict[str, Mark] = {}
    for name, (is_command, version) in _marked(cls, "_libraft_mark"):
        function, key = getattr(cls, name), hints.name_key(name)
        method = function.__get__(cls)
        signature = inspect.signature(method, annotation_format=annotationlib.Format.FORWARDREF)
        if name.startswith("_") or (key in marks and marks[key].name != name):
            raise invalid(f"{name} must be public, and differ by more than case and `_`")
        marks[key] = Mark(name, is_command, version, signature, function)
    if not marks:
        raise invalid(f"{cls.__name__} has no method with @libraft.command or @libraft.query")
    return marks


def migrations_of(cls: type) -> dict[int, str]:
    """The names of the methods, in the order of their numbers."""
    marked = sorted((number, name) for name, number in dict(_marked(cls, "_libraft_step")).items())
    numbers = [number for number, _ in marked]
    if marked and (numbers[0] < 1 or numbers != list(range(numbers[0], numbers[0] + len(marked)))):
        raise invalid(f"the migrations of {cls.__name__} must count upwards from 1, not {numbers}")
    return dict(marked)


@dataclasses.dataclass(frozen=True)
class StateOptions:
    """The arguments of `libraft.state`."""

    types: tuple[type, ...] = ()
    one_record: bool = False


def options_of(cls: type) -> StateOptions:
    return getattr(cls, "_libraft_state", StateOptions())
