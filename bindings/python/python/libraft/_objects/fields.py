"""The fields of an instance, when another release of its class has stored it.

A field that the class has gained gets its default, and one that it has lost is kept. To do both at
once looks like a rename, and is refused.
"""

import contextlib
import copyreg
import dataclasses
import functools
import pickle
from collections.abc import Callable
from typing import Any, NoReturn

from libraft._objects import hints


def fields_of(instance: Any) -> dict[str, Any]:
    cls = instance.__class__
    if hints.is_model(cls):
        return {**vars(instance), **(instance.model_extra or {}), **_model_details(instance)}
    slots: list[str] = copyreg._slotnames(cls)  # type: ignore[attr-defined]
    fields = {name: getattr(instance, name) for name in slots if hasattr(instance, name)}
    fields |= getattr(instance, "__dict__", {})
    fields.pop("__orig_class__", None)
    return fields


def _model_details(model: Any) -> dict[str, Any]:
    unset = sorted(type(model).model_fields.keys() - model.model_fields_set)
    private, extra = dict(model.__pydantic_private__ or {}), list(model.model_extra or ())
    return {"__unset__": unset, "__private__": private, "__extra__": extra}


class Fields:
    """Those of the instances that one call reads and writes."""

    def __init__(
        self, purpose: str, refuse: Callable[[str], NoReturn], samples: dict[object, object]
    ) -> None:
        """`samples` outlasts the call, and has the first value of each default's factory."""
        self._purpose = purpose
        self._refuse = refuse
        self._samples = samples
        self._read: dict[int, object] = {}
        self._made: list[object] = []
        # By the id of their instance: the fields that it has no room for.
        self._hidden: dict[int, dict[str, Any]] = {}
        # The instances with lost fields that have not been written again, with those names.
        self._unwritten: dict[int, list[str]] = {}

    def to_write(self, instance: object) -> dict[str, Any]:
        self._unwritten.pop(id(instance), None)
        if id(instance) not in self._read:
            self._made.append(instance)
        return self._hidden.get(id(instance), {}) | fields_of(instance)

    def keep(self, instance: object) -> None:
        """The instance stays stored, although it is not written."""
        self._unwritten.pop(id(instance), None)

    def check_copies(self) -> None:
        """`dataclasses.replace` copies only the fields that it knows, and loses the others."""
        for identity, lost in self._unwritten.items():
            old = self._read[identity]
            known = {name: it for name, it in fields_of(old).items() if not name.startswith("__")}
            copies = (fields_of(it) for it in self._made if type(it) is type(old))
            if any(new.get(name, new) is it for new in copies for name, it in known.items()):
                self._refuse(
                    f"a copy of a stored {type(old).__name__} would lose `{'`, `'.join(lost)}`, "
                    "which this release lacks: finish the release, or delete it in a migration"
                )

    def fill(self, instance: Any, fields: dict[str, Any]) -> None:
        cls: Any = instance.__class__
        self._read[id(instance)] = instance
        if hints.is_model(cls):
            return self._fill_model(instance, fields)
        if not hints.is_replicated(cls) and dataclasses.is_dataclass(cls):
            declared = {one.name: one for one in dataclasses.fields(cls)}
            for name in self._gained(instance, declared, fields):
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
            self._hidden[id(instance)] = fields

    def _fill_model(self, model: Any, fields: dict[str, Any]) -> None:
        """Without `model_construct`, which would run `model_post_init` again."""
        cls, unset, private = type(model), fields.pop("__unset__"), fields.pop("__private__")
        declared, extra_names = cls.model_fields, fields.pop("__extra__")
        given = fields.keys() - set(unset)
        allows_extra = cls.model_config.get("extra") == "allow"
        extra = {it: fields.pop(it) for it in extra_names if allows_extra and it not in declared}
        for name in self._gained(model, declared, fields):
            if not (one := declared[name]).is_required():
                make = functools.partial(one.get_default, call_default_factory=True)
                is_derived = getattr(one, "default_factory_takes_validated_data", False)
                if is_derived or not one.default_factory:
                    fields[name] = make(validated_data=fields)
                else:
                    fields[name] = self._default(cls, name, make)
        for name, one in cls.__private_attributes__.items():
            if name not in private and one.default_factory:
                private[name] = self._default(cls, name, one.default_factory)
            elif name not in private and repr(one.default) != "PydanticUndefined":
                private[name] = one.get_default()
        values = {name: fields.pop(name) for name in declared if name in fields}
        # Only a migration sees the lost fields.
        values |= {
            it: fields.pop(it)
            for it in list(fields)
            if self._purpose == "migration" or _is_derived(cls, it)
        }
        self._hidden[id(model)] = fields
        model.__setstate__(
            {
                "__dict__": values,
                "__pydantic_fields_set__": given & {*values, *extra},
                "__pydantic_extra__": extra if allows_extra else None,
                "__pydantic_private__": private if cls.__private_attributes__ else None,
            }
        )

    def _gained(self, instance: Any, declared: Any, stored: dict[str, Any]) -> list[str]:
        """The fields that are to get their defaults."""
        if declared.keys() == stored.keys():
            return []
        cls = instance.__class__
        gained = [name for name in declared if name not in stored]
        lost = [name for name in stored if name not in declared and not _is_derived(cls, name)]
        if self._purpose == "migration":
            # A default would hide a rename that the migration does not make.
            return [] if lost else gained
        if lost and gained:
            self._refuse(
                f"{cls.__name__} has lost the field `{'`, `'.join(lost)}` and gained "
                f"`{'`, `'.join(gained)}`, which looks like a rename: declare a migration"
            )
        if lost:
            self._unwritten[id(instance)] = lost
        return gained

    def _default(self, cls: Any, name: str, factory: Callable[[], Any]) -> Any:
        """A command stores the value, but each query would get another id or time."""
        if self._purpose == "query":
            first = self._samples.setdefault((cls, name), _fingerprint(factory()))
            if _fingerprint(factory()) != first:
                self._refuse(
                    f"a stored {cls.__name__} lacks the field `{name}`, whose default varies: "
                    "declare a migration that reads each one"
                )
        return factory()


def _fingerprint(value: object) -> object:
    try:
        return pickle.dumps(value)
    except pickle.PicklingError, AttributeError, TypeError:  # its class has no importable name
        return repr(fields_of(value))


def _is_derived(cls: type, name: str) -> bool:
    """Whether the class's own code sets this attribute, which is no field."""
    is_assigned = any(name in getattr(it, "__static_attributes__", ()) for it in cls.__mro__)
    return is_assigned or isinstance(getattr(cls, name, None), functools.cached_property)
