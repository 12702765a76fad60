#!/usr/bin/env python3
"""Calls every function of the headers through ctypes: with nothing but NULL, and with a handle that
is invented, or of another kind. The argument is the shared library.
"""

import ctypes
import re
import sys
from pathlib import Path

INVALID_ARGUMENT, INVALID_HANDLE = 101, 102

library = ctypes.CDLL(sys.argv[1])
code = "".join(header.read_text() for header in (Path(__file__).parents[2] / "include").glob("*.h"))
handles = re.findall(r"^typedef struct (\w+) \1;", code, re.M)
functions = re.findall(r"^\w[\w ]*[ *](libraft_\w+)\(([^)]*)\);", code, re.M)
assert len(functions) > 100, "the form of the headers has changed"

queue, error = ctypes.c_void_p(), ctypes.c_void_p()
assert library.libraft_queue_open(None, ctypes.byref(queue), None) == 0
assert library.libraft_queue_open(None, None, ctypes.byref(error)) == INVALID_ARGUMENT


def plausible(parameter):
    """An output, a string, or a struct that has only its size; otherwise a length or NULL."""
    if "*" in parameter:
        return (ctypes.c_uint64 * 8)(16)
    return ctypes.c_void_p(1 if parameter.endswith("capacity") else 0)


for name, declared in functions:
    function, parameters = getattr(library, name), declared.split(",")
    returns_code = declared.endswith("**error") and name != "libraft_set_log_callback"
    returned = function(*[None] * len(parameters))
    assert not returns_code or returned == INVALID_ARGUMENT, f"{name} returned {returned} for NULL"

    kind = declared.removeprefix("const ").split()[0]
    if kind not in handles:
        continue
    # These check a table of callbacks or a socket first.
    checks_more = name in ("libraft_group_start", "libraft_catalog_start", "libraft_node_accept")
    for wrong in (ctypes.c_void_p(0x7777777777777777), ctypes.byref(queue), error if kind == "libraft_queue" else queue):
        returned = function(wrong, *map(plausible, parameters[1:]))
        is_refused = returned == INVALID_HANDLE or (checks_more and returned == INVALID_ARGUMENT)
        assert not returns_code or is_refused, f"{name} returned {returned} for a wrong handle"
