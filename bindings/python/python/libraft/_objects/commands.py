"""Below feature level 3, every member runs each command on the object itself.

Logs of 1.0.0-rc.2 are replayed this way, so no result, refusal or failure here may ever change.
"""

from typing import Any

from libraft import _plain
from libraft._libraft import Entry
from libraft._objects import hints
from libraft._objects.context import Context, running
from libraft._objects.errors import message_of
from libraft._objects.marks import Mark
from libraft.errors import Error
from libraft.machine import Refusal

# Another member may execute the same command without one of these.
_LOCAL_ERRORS = (MemoryError, RecursionError, OSError, SystemError, ImportError, Warning, Error)
# Programs raise these too, for reasons of their own. Those of the system have an `errno`.
_BORROWED_ERRORS = (PermissionError, FileNotFoundError, FileExistsError)


def execute(
    instance: object, marks: dict[str, Mark], data: bytes, entry: Entry | None
) -> bytes | Refusal:
    """Runs a command, or a query if there is no entry."""

    def refuse(message: str, **fields: bool) -> bytes | Refusal:
        return Refusal(message) if entry else _plain.to_json({"refused": message, **fields}, "")

    call = _decode(data, is_command=entry is not None)
    if call is None:
        return refuse("this is not a call of a replicated object, or exceeds its limits")
    mark = marks.get(hints.name_key(call["method"]))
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
    if entry:
        running.set(Context(entry.index, call["time_ms"], entry.machine_version, call["seed"]))
    try:
        value = getattr(instance, mark.name)(*bound.args, **bound.kwargs)
        return _plain.to_json({"value": value}, f"the result of {mark.name}")
    except Exception as error:
        is_borrowed = isinstance(error, _BORROWED_ERRORS) and error.errno is None
        if entry and isinstance(error, _LOCAL_ERRORS) and not is_borrowed:
            raise
        described = {"type": type(error).__name__, "message": message_of(error)}
        return _plain.to_json({"error": described}, "")
    finally:
        running.set(None)


def _decode(data: bytes, *, is_command: bool) -> dict[str, Any] | None:
    try:
        call = {"args": [], "kwargs": {}} | _plain.from_json(data)
    except TypeError, ValueError:
        return None
    if [type(call.get(name)) for name in ("method", "args", "kwargs")] != [str, list, dict]:
        return None
    numbers = [call.get("time_ms"), call.get("seed")] if is_command else []
    return call if all(type(one) is int and 0 <= one < 1 << 53 for one in numbers) else None
