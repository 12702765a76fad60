"""What differs in a free-threaded Python."""

import gc
import sys

_IS_FREE_THREADED = "free-threading" in sys.version


def finalize_dropped() -> None:
    """Frees the objects that this thread has dropped, but another one has made.

    A free-threaded Python leaves that to their thread (PEP 703), which may be idle for long.
    """
    if _IS_FREE_THREADED:
        gc.collect()
        gc.collect()  # what those have held, such as the statements in the cache of a connection
