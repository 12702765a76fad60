"""Replicated objects: the marked methods of an ordinary class are a state machine.

Experimental: this interface may change in any release. Its entries and snapshots stay readable.
docs/guides/objects.md is the guide.
"""

import annotationlib
import contextlib
import dataclasses
import functools
import inspect
import os
import random
import time
import warnings
from collections.abc import AsyncGenerator, Callable, Generator, Mapping, Sequence
from contextvars import ContextVar
from typing import Any, Concatenate, cast, overload

from libraft import _plain
from libraft._libraft import DEFAULT, Entry
from libraft._values import Duration, invalid, wrong_type
from libraft.calls import AsyncClient, Client, Group, Node
from libraft.errors import Error
from libraft.exceptions import RefusedError
from libraft.machine import Refusal, StateMachine
from libraft.records import Code
from libraft.snapshot import SnapshotReader, SnapshotWriter

_Key = str | bytes | None
_Wait = Duration | None
type _Unbound[**P, R] = Callable[Concatenate[Any, P], R]

# Another member may execute the same command without one of these.
_LOCAL_ERRORS = (MemoryError, RecursionError, OSError, SystemError, ImportError, Warning, Error)
# Programs raise these too, for reasons of their own. Those of the system have an `errno`.
_BORROWED_ERRORS = (PermissionError, FileNotFoundError, FileExistsError)
_MESSAGE_CHARACTERS_MAX = 4096
_TRIAL_BYTES_MAX = 1 << 20
_SNAPSHOT_ADVICE = "snapshots would fail. Use plain data, or write `save_snapshot` yourself"

_context: ContextVar[Context | None] = ContextVar("libraft_context", default=None)


class CommandError(Exception):
    """A command or a query raised an exception."""

    def __init__(self, type_name: str, message: str) -> None:
        super().__init__(type_name, message)
        self.type_name = type_name
        """The name of the exception's class, such as `ValueError`."""
        self.message = message
        """The exception's text, cut after 4,096 characters."""

    def __str__(self) -> str:
        return f"{self.type_name}: {self.message}"


@dataclasses.dataclass(frozen=True)
class Context:
    """What a command may depend on, besides its object. It is the same on all members."""

    index: int
    time_ms: int
    """The caller's clock, since the Unix epoch. It may be behind that of an earlier command."""
    machine_version: int
    seed: int

    @functools.cached_property
    def random(self) -> random.Random:
        """Numbers that follow from `seed`. Make no secrets of them."""
        return random.Random(self.seed)


def context() -> Context:
    """The context of the command that this thread executes. Raises UsageError elsewhere."""
    if (current := _context.get()) is None:
        raise invalid("only a command of a replicated object has a context")
    return current


@dataclasses.dataclass(frozen=True)
class Method[**P, R]:
    """A command or a query of a proxy. Calling it blocks until there is a result.

    Raises CommandError if the method has raised, RefusedError if it does not exist or take these
    arguments, ArgumentTypeError if they are not JSON, and the errors of `propose` or `query`.
    """

    _mark: _Mark
    _target: Any
    _ids: tuple[int, ...]  # the first argument of a client's calls; empty for a group
    _key: _Key = None
    _timeout: _Wait = DEFAULT

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return cast(R, _value_of(self._submit(args, kwargs).result()))

    async def aio(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """The same call, for asyncio."""
        return cast(R, _value_of(await self._submit(args, kwargs)))

    def options(self, *, idempotency_key: _Key = None, timeout: _Wait = DEFAULT) -> Method[P, R]:
        """The same method with a timeout, or a key with which any process may repeat a command.

        The same key with another method or other arguments fails with Code.IDEMPOTENCY_CONFLICT.
        """
        return dataclasses.replace(self, _key=idempotency_key, _timeout=timeout)

    def watch(self, /, *args: P.args, **kwargs: P.kwargs) -> Generator[R]:
        """Yields the result of a query, and then each one that differs. It may skip some."""
        with self._watch(args, kwargs) as answers:
            yield from map(_value_of, answers)

    async def awatch(self, /, *args: P.args, **kwargs: P.kwargs) -> AsyncGenerator[R]:
        """The same as `watch`, for `async for`."""
        async with self._watch(args, kwargs) as answers:
            async for answer in answers:
                yield _value_of(answer)

    def _watch(self, args: Any, kwargs: Any) -> Any:
        if self._timeout is not DEFAULT:
            raise invalid("a watch has no timeout")
        return self._target.watch(*self._ids, self._encode(args, kwargs))

    def _submit(self, args: Any, kwargs: Any) -> Any:
        if not self._mark.is_command:
            return self._target.query(*self._ids, self._encode(args, kwargs), timeout=self._timeout)
        options = dict(idempotency_key=self._key, idempotent=not self._key, timeout=self._timeout)
        stamps = {"time_ms": time.time_ns() // 10**6, "seed": random.SystemRandom().getrandbits(53)}
        return self._target.propose(*self._ids, self._encode(args, kwargs, **stamps), **options)

    def _encode(self, args: Any, kwargs: Any, **fields: int) -> bytes:
        # JavaScript knows only positions. The members refuse arguments that do not fit.
        if kwargs and (bound := self._mark.bind(args, kwargs)):
            for one in bound.signature.parameters.values():
                is_simple = isinstance(one.default, str | int | None)
                if bound.kwargs and is_simple and one.kind is one.POSITIONAL_OR_KEYWORD:
                    bound.arguments.setdefault(one.name, one.default)
            args, kwargs = bound.args, bound.kwargs
        call = {"method": self._mark.name, "args": args, "kwargs": kwargs, **fields}
        try:
            return _plain.to_json(call, self._mark.name)
        except TypeError as error:
            raise wrong_type(str(error)) from None


def _value_of(answer: Any) -> Any:
    result = _plain.from_json(answer.value)
    if "error" in result:
        raise CommandError(result["error"]["type"], result["error"]["message"])
    if "refused" in result:
        raise RefusedError(result["refused"], code=Code.ENTRY_REFUSED)
    return result.get("value")


@dataclasses.dataclass(frozen=True)
class _Mark:
    name: str
    is_command: bool
    version: int
    signature: inspect.Signature

    def bind(self, args: Any, kwargs: Any) -> inspect.BoundArguments | None:
        with contextlib.suppress(TypeError):
            return self.signature.bind(*args, **kwargs)
        # JavaScript passes keyword-only arguments as an object in the last position.
        if args and isinstance(args[-1], dict) and not kwargs:
            parameters = self.signature.parameters.values()
            names = {_key(one.name): one.name for one in parameters if one.kind is one.KEYWORD_ONLY}
            keywords: Any = {names.get(_key(name)): value for name, value in args[-1].items()}
            if names and None not in keywords:
                with contextlib.suppress(TypeError):
                    return self.signature.bind(*args[:-1], **keywords)
        return None


def _key(name: str) -> str:
    """`add_item` and `addItem` are the same name."""
    return (name[:1] + name[1:].replace("_", "")).lower()


@overload
def command[**P, R](method: _Unbound[P, R], /) -> Method[P, R]: ...
@overload
def command[**P, R](*, machine_version: int) -> Callable[[_Unbound[P, R]], Method[P, R]]: ...
def command(method: Any = None, /, *, machine_version: int = 0) -> Any:
    """Marks a method that changes the object. Every member runs it, so it must be deterministic.

    A command that is added later names the `machine_version` that has introduced it.
    """
    mark = functools.partial(_mark, is_command=True, version=machine_version)
    return mark if method is None else mark(method)


def query[**P, R](method: _Unbound[P, R], /) -> Method[P, R]:
    """Marks a method that changes nothing. One member runs it, after all completed commands."""
    return cast(Method[P, R], _mark(method, is_command=False, version=0))


def _mark(method: Any, *, is_command: bool, version: int) -> Any:
    lazy = inspect.CO_COROUTINE | inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
    if not inspect.isfunction(method) or method.__code__.co_flags & lazy:
        raise wrong_type(f"{method!r} must be a plain method: not async, a generator or static")
    vars(method)["_libraft_mark"] = (is_command, version)
    return method


def _marks_of(cls: type) -> dict[str, _Mark]:
    """By their keys. A method that overrides a marked one has its mark."""
    marks: dict[str, _Mark] = {}
    for name, value in (item for base in cls.__mro__[::-1] for item in vars(base).items()):
        if inspect.isfunction(value) and (marked := vars(value).get("_libraft_mark")):
            method = getattr(cls, name).__get__(cls)
            signature = inspect.signature(method, annotation_format=annotationlib.Format.FORWARDREF)
            mark = _Mark(name, marked[0], marked[1], signature)
            if name.startswith("_") or marks.get(_key(name), mark).name != name:
                raise invalid(f"{name} must be public, and differ by more than case and `_`")
            marks[_key(name)] = mark
    if not marks:
        raise invalid(f"{cls.__name__} has no method with @libraft.command or @libraft.query")
    return marks


class ObjectStateMachine(StateMachine):
    """Experimental: the state machine of a new object, for `start_group`, a catalog or a test.

    Raises ArgumentTypeError if the default snapshot cannot hold the object. A class replaces that
    snapshot with the methods `save_snapshot` and `restore_snapshot` of a StateMachine.
    """

    # Idempotency keys compare only the method and the arguments of its calls.
    _libraft_is_object = True

    def __init__(self, instance: object) -> None:
        if isinstance(instance, type):
            raise wrong_type(f"replicate an object, such as {instance.__name__}(), not its class")
        self._object: Any = instance
        self._marks = _marks_of(type(instance))
        self.machine_version = max(mark.version for mark in self._marks.values())
        """The newest version that a command names: pass it to `start_group`."""
        self._has_own_snapshot = hasattr(instance, "save_snapshot")
        if self._has_own_snapshot != hasattr(instance, "restore_snapshot"):
            raise wrong_type("a class has both `save_snapshot` and `restore_snapshot`, or neither")
        self._calls = {mark.name: 0 for mark in self._marks.values()}
        self._needs_trials = not self._has_own_snapshot
        if not self._has_own_snapshot:
            try:
                _plain.check_class(type(instance))
                self._initial_names = sorted(vars(instance))
                self._initial = _plain.save(instance, self._initial_names)
            except TypeError as error:
                raise wrong_type(f"{error}: {_SNAPSHOT_ADVICE}") from None

    def apply(self, entries: list[Entry]) -> list[bytes | Refusal]:
        return [self._execute(entry.data, entry) for entry in entries]

    def query(self, data: bytes) -> bytes:
        return cast(bytes, self._execute(data, None))

    def _execute(self, data: bytes, entry: Entry | None) -> bytes | Refusal:
        def refuse(message: str, **fields: bool) -> bytes | Refusal:
            return Refusal(message) if entry else _plain.to_json({"refused": message, **fields}, "")

        call = _decode(data, is_command=entry is not None)
        if call is None:
            return refuse("this is not a call of a replicated object, or exceeds its limits")
        mark = self._marks.get(_key(call["method"]))
        name = _plain.to_json(call["method"][:100], "").decode()
        # An older program, which lacks the command, gives the same refusal.
        if entry and not (mark and mark.is_command and mark.version <= entry.machine_version):
            return refuse(f"there is no command {name} in version {entry.machine_version}")
        if mark is None:
            return refuse(f"there is no method {name}")
        if mark.is_command and not entry:
            return refuse(f"{name} is not a query", is_command=True)
        if not (bound := mark.bind(call["args"], call["kwargs"])):
            return refuse(f"the arguments do not fit the parameters of {name}")
        if entry is None:
            return self._invoke(mark.name, bound, None)
        context = Context(entry.index, call["time_ms"], entry.machine_version, call["seed"])
        result = self._invoke(mark.name, bound, context)
        self._try_snapshot(mark.name)
        return result

    def _invoke(self, name: str, bound: inspect.BoundArguments, context: Context | None) -> bytes:
        _context.set(context)
        try:
            value = getattr(self._object, name)(*bound.args, **bound.kwargs)
            return _plain.to_json({"value": value}, f"the result of {name}")
        except Exception as error:
            is_borrowed = isinstance(error, _BORROWED_ERRORS) and error.errno is None
            if context and isinstance(error, _LOCAL_ERRORS) and not is_borrowed:
                raise
            message = "(its __str__ failed)"
            with contextlib.suppress(Exception):
                message = str(error)[:_MESSAGE_CHARACTERS_MAX]
            return _plain.to_json({"error": {"type": type(error).__name__, "message": message}}, "")
        finally:
            _context.set(None)

    def _try_snapshot(self, name: str) -> None:
        """Snapshots are rare. So a small state is tried after calls 1, 2, 4, 8... of a command."""
        self._calls[name] += 1
        if self._needs_trials and self._calls[name].bit_count() == 1:
            try:
                self._needs_trials = len(_plain.save(self._object, [])) < _TRIAL_BYTES_MAX
            except TypeError as error:
                self._needs_trials = False
                warnings.warn(f"after {name}, {error}: {_SNAPSHOT_ADVICE}", stacklevel=1)

    def save_snapshot(self, writer: SnapshotWriter) -> Any:
        if self._has_own_snapshot:
            return self._object.save_snapshot(writer)
        writer.write(_plain.save(self._object, self._initial_names))

    def restore_snapshot(self, reader: SnapshotReader) -> Any:
        if self._has_own_snapshot:
            return self._object.restore_snapshot(reader)
        attributes, older_names = _plain.load(reader.read())
        initial = _plain.load(self._initial)[0]
        # An attribute that is new in this version keeps its initial value. A deleted one does not.
        added = {name: value for name, value in initial.items() if name not in older_names}
        self._object.__dict__ = added | attributes


def _decode(data: bytes, *, is_command: bool) -> dict[str, Any] | None:
    try:
        call = {"args": [], "kwargs": {}} | _plain.from_json(data)
    except TypeError, ValueError:
        return None
    if [type(call.get(name)) for name in ("method", "args", "kwargs")] != [str, list, dict]:
        return None
    numbers = [call.get("time_ms"), call.get("seed")] if is_command else []
    return call if all(type(one) is int and 0 <= one < 1 << 53 for one in numbers) else None


def proxy[T](cls: type[T], target: Group | Client | AsyncClient, group_id: int = 1) -> T:
    """Experimental: gives the marked methods of `cls` for a group here, or one of a client."""
    ids = () if isinstance(target, Group) else (group_id,)
    target = AsyncClient(target) if isinstance(target, Client) else target
    methods: Any = {mark.name: Method(mark, target, ids) for mark in _marks_of(cls).values()}
    return cast(T, type(f"{cls.__name__}Proxy", (), {"__slots__": (), **methods})())


class Replicated[T]:
    """A member or a client of a replicated object. `with` and `async with` give its `proxy`."""

    node: Node
    """Only a member has it."""
    group: Group
    """Only a member has it."""
    client: Client
    """Only a client has it."""

    def __init__(self, proxy: T, owner: Node | AsyncClient, **parts: object) -> None:
        self.proxy = proxy
        """The marked methods, with their types. They are attributes of this object too."""
        self._owner = owner
        vars(self).update(parts)

    def __getattr__(self, name: str) -> Method[..., Any]:
        return cast(Method[..., Any], getattr(vars(self).get("proxy"), name))

    def close(self) -> None:
        """Closes the node or the client."""
        self.__exit__(None)

    def __enter__(self) -> T:
        return self.proxy

    def __exit__(self, *raised: Any) -> None:
        (self.node if isinstance(self._owner, Node) else self.client).__exit__(*raised)

    async def __aenter__(self) -> T:
        return self.proxy

    async def __aexit__(self, *raised: Any) -> None:
        await self._owner.__aexit__(*raised)


def replicate[T](
    instance: T,
    *,
    cluster: str,
    node_id: int,
    directory: str | os.PathLike[str],
    members: Mapping[int, str] | None = None,
    group_id: int = 1,
    **options: Any,
) -> Replicated[T]:
    """Experimental: opens a node that replicates a new object. From now on, use only its proxy.

    Blocks while the log is recovered, but not until there is a leader. The arguments are those of
    `Store.open`: `options` are any others of `Node.open` and `Node.start_group`, and so are the
    errors. One process opens a directory, and others `connect` to it.
    """
    machine = ObjectStateMachine(instance)
    options.setdefault("machine_version", machine.machine_version)
    members = options.pop("initial_members", members) or {}
    if node_id in members and not options.keys() & {"listen_address", "advertised_address"}:
        options["listen_address"] = members[node_id]
        if not members[node_id].endswith(":0"):
            options["advertised_address"] = members[node_id]
    names = inspect.signature(Node.open).parameters
    of_node = {name: options.pop(name) for name in names if name in options}
    node = Node.open(cluster=cluster, node_id=node_id, directory=directory, **of_node)
    with contextlib.ExitStack() as on_failure:
        on_failure.push(node)
        group = node.start_group(group_id, machine, initial_members=members, **options)
        on_failure.pop_all()
    return Replicated(proxy(type(instance), group), node, node=node, group=group)


def connect[T](
    cls: type[T],
    addresses: Sequence[str] | None = None,
    client_key: str | None = None,
    *,
    directory: str | os.PathLike[str] | None = None,
    group_id: int = 1,
    timeout: _Wait = 10.0,
) -> Replicated[T]:
    """Experimental: reaches an object of either language, and blocks until a node has answered.

    Give `addresses` as to `Client.connect`, or a `directory` as to `Client.attach`. Only the marks
    and signatures of `cls` are used.
    """
    if addresses is not None and directory is None:
        client = AsyncClient.connect(addresses, client_key, timeout=timeout)
    elif directory is not None and addresses is None:
        client = AsyncClient.attach(directory, timeout=timeout)
    else:
        raise invalid("give either `addresses` or `directory`")
    return Replicated(proxy(cls, client, group_id), client, client=Client(client))
