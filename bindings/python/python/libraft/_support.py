"""Checks the interpreter, so that unsupported ones fail with a clear message."""


def _check() -> None:
    if _interpreter_number() != 0:
        raise ImportError(
            "libraft does not support subinterpreters: import it in the main interpreter"
        )


def _interpreter_number() -> int:
    """Returns 0 in the main interpreter, and if there are no subinterpreters."""
    # The name of the module depends on the version of Python.
    for name in ("_interpreters", "_xxsubinterpreters"):
        try:
            current = __import__(name).get_current()
        except ImportError:
            continue
        # Up to Python 3.12 this is an object that converts to int; later, a tuple that begins with
        # the number.
        return int(current[0] if isinstance(current, tuple) else current)
    return 0


_check()
