"""Errors: their classes, their codes, and their builtin base classes."""

import pickle

import libraft
import pytest


@pytest.mark.parametrize("kind", [*libraft.Error.__subclasses__(), libraft.WaitTimeoutError])
def test_an_error_can_be_pickled(kind: type[libraft.Error]) -> None:
    error = kind("late", code=libraft.Code.TIMEOUT, outcome=libraft.Outcome.UNKNOWN)
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (kind, "late", vars(error))


def test_they_are_what_python_calls_such_errors() -> None:
    assert issubclass(libraft.UsageError, ValueError)
    assert issubclass(libraft.ArgumentTypeError, TypeError)
    assert issubclass(libraft.OperationalError, OSError)
    assert str(libraft.Outcome.UNKNOWN) == "unknown"


def test_names_that_are_exported_exist_and_have_documentation() -> None:
    assert len(set(libraft.__all__)) == len(libraft.__all__)
    for name in libraft.__all__:
        assert getattr(libraft, name).__doc__, name
    for owner in (libraft.Node, libraft.Group, libraft.Future, libraft.StateMachine):
        for name in vars(owner):
            if not name.startswith("_"):
                assert getattr(owner, name).__doc__, f"{owner.__name__}.{name}"


@pytest.mark.parametrize(
    ("data", "complaint"),
    [
        (None, "a proposal must be bytes-like, not NoneType"),
        (5, "a proposal must be bytes-like, not int"),
        ([1, 2], "a proposal must be bytes-like, not list"),
        ("text", "not str: encode the text first"),
    ],
)
def test_proposals_of_the_wrong_type_are_refused(
    group: libraft.Group, data: object, complaint: str
) -> None:
    with pytest.raises(libraft.ArgumentTypeError, match=complaint) as caught:
        group.propose(data)  # type: ignore[arg-type]
    assert caught.value.code == libraft.Code.INVALID_ARGUMENT
    assert caught.value.outcome == libraft.Outcome.REJECTED


@pytest.mark.parametrize("entries", [None, 5, b"bytes", "text", [b"good", None], [5]])
def test_batches_of_the_wrong_type_are_refused(group: libraft.Group, entries: object) -> None:
    with pytest.raises(libraft.ArgumentTypeError):
        group.propose_batch(entries)  # type: ignore[arg-type]
