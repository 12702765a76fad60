"""The library's log records in `logging`."""

import logging
import sys
import time

import libraft
import pytest
from conftest import TIMEOUT_S


def wait_for_record(caplog: pytest.LogCaptureFixture, text: str) -> logging.LogRecord:
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        for record in caplog.records:
            if text in record.getMessage():
                return record
        assert time.monotonic() < deadline
        time.sleep(0.01)


def test_a_failure_is_logged_as_an_error_below_libraft(
    group: libraft.Group, caplog: pytest.LogCaptureFixture
) -> None:
    group.propose(b"raise").exception()
    record = wait_for_record(caplog, "a replica is out of service")
    assert record.levelno == logging.ERROR
    assert record.name.startswith("libraft.replica")
    assert record.lineno > 0
    assert "as it was asked to" in record.getMessage()


def test_a_handler_that_raises_is_no_harm(
    group: libraft.Group, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Broken(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            raise RuntimeError("this handler is broken")

    errors: list[str] = []
    monkeypatch.setattr(sys, "unraisablehook", lambda raised: errors.append(str(raised.exc_value)))
    handler = Broken()
    logging.getLogger("libraft").addHandler(handler)
    try:
        group.propose(b"raise").exception()
        deadline = time.monotonic() + TIMEOUT_S
        while "this handler is broken" not in errors:
            assert time.monotonic() < deadline
            time.sleep(0.01)
        group.stop().result()
    finally:
        logging.getLogger("libraft").removeHandler(handler)
