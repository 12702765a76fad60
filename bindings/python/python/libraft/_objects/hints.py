"""Reads the type hints of a program."""

import annotationlib
import ast
import collections.abc
import contextlib
import functools
import inspect
import sys
import textwrap
import typing
from collections.abc import Iterable, Iterator
from typing import Any

NONE: Any = inspect.Parameter.empty
"""Stands for a hint that is missing."""

_SCALARS = (str, int, float, bool, type(None))
LISTS = (
    list,
    collections.abc.Sequence,
    collections.abc.MutableSequence,
    collections.abc.Collection,
    collections.abc.Iterable,
)
DICTS = (dict, collections.abc.Mapping, collections.abc.MutableMapping)


def name_key(name: str) -> str:
    """`add_item` and `addItem` are the same name."""
    return (name[:1] + name[1:].replace("_", "")).lower()


def of(owner: Any) -> dict[str, Any]:
    """Those of a function or a class. One that only a type checker can resolve stays a name."""
    try:
        return typing.get_type_hints(owner, format=annotationlib.Format.FORWARDREF)
    except Exception:  # a hint may be any text
        return {}


@functools.cache
def _of_fields(cls: Any) -> dict[str, Any]:
    found = of(cls.__init__) if inspect.isfunction(cls.__init__) else {}
    found.pop("return", None)
    for base in reversed(cls.__mro__):
        if is_of_program(base):
            found |= _of_assignments(base)
    return found | of(cls)


def of_fields(cls: Any) -> dict[str, Any]:
    """Those of an instance's attributes: from `__init__`, `self.name: hint`, and the class."""
    return _of_fields(cls)


def _of_assignments(cls: type) -> dict[str, Any]:
    """Python keeps these only in the source, which a program need not have."""
    found: dict[str, Any] = {}
    constructor = inspect.unwrap(vars(cls).get("__init__", len))
    with contextlib.suppress(OSError, TypeError, SyntaxError):
        names = inspect.getclosurevars(constructor).nonlocals
        for node in ast.walk(ast.parse(textwrap.dedent(inspect.getsource(constructor)))):
            if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Attribute):
                found[node.target.attr] = typing.evaluate_forward_ref(
                    annotationlib.ForwardRef(ast.unparse(node.annotation)),
                    globals=constructor.__globals__,
                    locals=names,
                    format=annotationlib.Format.FORWARDREF,
                )
    return found


def split(hint: Any) -> tuple[Any, tuple[Any, ...]]:
    """The class or the form of a hint, and its arguments. It looks through aliases."""
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if isinstance(origin, typing.TypeAliasType):
        return split(origin.__value__)
    if isinstance(origin, typing.NewType):
        return split(origin.__supertype__)
    if origin in (typing.Annotated, typing.Final) and arguments:
        return split(arguments[0])
    return (type(None) if origin is None else origin), arguments


def is_plain(hint: Any) -> bool:
    """Whether a value of JSON needs no conversion to have this type."""
    if isinstance(hint, typing.TypeAliasType):
        return False  # it may name itself
    origin, arguments = split(hint)
    if origin in DICTS:
        return not arguments or (split(arguments[0])[0] in (str, Any) and is_plain(arguments[1]))
    if origin in LISTS or origin is typing.Union:
        return all(map(is_plain, arguments))
    return origin in (*_SCALARS, Any, object, NONE)


def is_of_program(cls: object) -> bool:
    """Whether it is a class, and not one of the standard library."""
    return isinstance(cls, type) and cls.__module__.split(".")[0] not in sys.stdlib_module_names


def stored_name(cls: type) -> str:
    """It does not depend on the module or the function that defines the class."""
    return cls.__qualname__.rpartition("<locals>.")[2]


@functools.cache
def is_replicated(cls: Any) -> bool:
    return any(
        hasattr(it, "_libraft_mark")
        for base in cls.__mro__
        for it in vars(base).values()
        if inspect.isfunction(it)
    )


def is_model(cls: type) -> bool:
    """Whether it is a model of pydantic."""
    return hasattr(cls, "__pydantic_fields__") and hasattr(cls, "model_validate_json")


def classes_in(hints: Iterable[Any]) -> Iterator[type]:
    """The program's classes that these hints name, with their subclasses and their fields."""
    waiting, seen = list(hints), dict[int, Any]()
    while waiting:
        origin, arguments = split(hint := waiting.pop())
        if id(hint) in seen:
            continue
        seen[id(hint)] = hint
        if origin is typing.Literal:
            waiting += map(type, arguments)
        elif arguments:
            waiting += [origin, *arguments]
        elif is_of_program(origin) and not origin.__module__.startswith(("pydantic.", "libraft.")):
            yield origin
            waiting += [*of_fields(origin).values(), *type.__subclasses__(origin)]
