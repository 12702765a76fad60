"""Passes the library's log records to `logging`: to the logger `libraft` and its children."""

import logging

# The library's numbers for error, warn, info, debug and trace.
_LEVELS = {
    1: logging.ERROR,
    2: logging.WARNING,
    3: logging.INFO,
    4: logging.DEBUG,
    5: logging.DEBUG,
}

# A library is silent until the program configures logging.
logging.getLogger("libraft").addHandler(logging.NullHandler())


def emit(level: int, target: str, line: int, message: str) -> None:
    """Passes on a log record of the native half."""
    logger = logging.getLogger(target.replace("::", "."))
    if logger.isEnabledFor(_LEVELS[level]):
        record = logger.makeRecord(logger.name, _LEVELS[level], target, line, message, (), None)
        logger.handle(record)
