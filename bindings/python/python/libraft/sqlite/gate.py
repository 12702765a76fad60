"""Holds new reads back, to truncate the WAL or replace the file at a moment without reads."""

import contextvars
import math
import threading
import time
from dataclasses import dataclass

# No read waits longer than this, and none waits for a read that is older.
WAIT_MAX_S = 5.0
POLL_S = 0.005


@dataclass(eq=False)
class Read:
    began: float
    """By `time.monotonic`. A read within another has the time of that one."""
    is_open: bool = True


# The reads of the present thread or task. Some may have ended.
_own: contextvars.ContextVar[tuple[Read, ...]] = contextvars.ContextVar("libraft_reads", default=())


class Gate:
    """Knows the open reads of a database. Any thread may use it, and only `drain` waits."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._reads: set[Read] = set()
        self._closed_until = -math.inf

    def enter(self, deadline: float) -> Read | None:
        """Begins a read. None means to try again; from `deadline` on, the read begins anyway."""
        own = [read for read in _own.get() if read.is_open]
        with self._lock:
            now = time.monotonic()
            # A read within another must not wait for that.
            outer = next((read for read in own if read in self._reads), None)
            if outer is None and now < min(self._closed_until, deadline):
                return None
            read = Read(outer.began if outer else now)
            self._reads.add(read)
        _own.set((*own, read))
        return read

    def enter_long(self) -> Read:
        """Begins a read that does not wait, and that no other waits for."""
        read = Read(-math.inf)
        with self._lock:
            self._reads.add(read)
            self._closed_until = -math.inf
        return read

    def leave(self, read: Read) -> None:
        with self._lock:
            self._reads.remove(read)
            read.is_open = False

    def close(self) -> bool:
        """Holds new reads back until `open`, or until an open one is old. True if none is open."""
        with self._lock:
            oldest = min((read.began for read in self._reads), default=time.monotonic())
            self._closed_until = oldest + WAIT_MAX_S
            return not self._reads

    def drain(self) -> None:
        """Closes the gate, and waits for the open reads as long as a new read would."""
        deadline = time.monotonic() + WAIT_MAX_S
        while not self.close() and time.monotonic() < min(self._closed_until, deadline):
            time.sleep(POLL_S)

    def open(self) -> None:
        with self._lock:
            self._closed_until = -math.inf
