"""Errors: their classes, their codes, and their builtin base classes."""

import ast
import pickle
import re
from pathlib import Path

import libraft
import pytest
from conftest import fails

TOP = Path(__file__).resolve().parents[3]


def test_the_classes_say_what_to_do_next() -> None:
    assert {found.__name__ for found in libraft.Error.__subclasses__()} == {
        "UsageError",
        "UnavailableError",
        "NotLeaderError",
        "OutcomeUnknownError",
        "ClosedError",
        "StateMachineError",
        "OperationalError",
        "InternalError",
    }


@pytest.mark.parametrize("kind", [*libraft.Error.__subclasses__(), libraft.WaitTimeoutError])
def test_an_error_can_be_pickled(kind: type[libraft.Error]) -> None:
    error = kind("late", code=libraft.Code.TIMEOUT, outcome=libraft.Outcome.UNKNOWN)
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (kind, "late", vars(error))


def without_text(file: Path) -> list[str]:
    """Returns the class attributes in the file that have no docstring below them."""
    bodies = [
        node.body for node in ast.parse(file.read_text()).body if isinstance(node, ast.ClassDef)
    ]
    return [
        ast.unparse(value)
        for body in bodies
        for value, below in zip(body, [*body[1:], None], strict=True)
        if isinstance(value, ast.Assign | ast.AnnAssign)
        and not isinstance(below, ast.Expr)
        and not ast.unparse(value).startswith("_")
    ]


@pytest.mark.parametrize("name", ["codes", "errors", "events", "membership", "status"])
def test_every_field_and_value_has_documentation(name: str) -> None:
    assert without_text(Path(libraft.__file__).with_name(f"{name}.py")) == []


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


def test_the_version_is_that_of_the_crate() -> None:
    manifest = (TOP / "Cargo.toml").read_text()
    found = re.search(r'^version = "(.*)"', manifest, re.M)
    assert found is not None
    assert libraft.version() == libraft.__version__ == found[1]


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


def test_sizes_that_cannot_be_are_refused(group: libraft.Group) -> None:
    with fails(libraft.Code.EMPTY_PROPOSAL):
        group.propose(b"")
    with fails(libraft.Code.EMPTY_PROPOSAL):
        group.propose_batch([])
    with fails(libraft.Code.EMPTY_PROPOSAL):
        group.propose_batch([b"good", b""])
    with fails(libraft.Code.TOO_LARGE, match="proposal_bytes_max"):
        group.propose(bytes((8 << 20) + 1))
    with fails(libraft.Code.INVALID_ARGUMENT, match="`to` must be an unsigned"):
        group.transfer_leadership(1 << 64)
    with fails(libraft.Code.UNKNOWN_MEMBER):
        group.transfer_leadership(9).result()


def test_objects_of_the_library_are_made_by_the_library_only() -> None:
    for owner in (libraft.Node, libraft.Group, libraft.Future, libraft.Completion):
        with pytest.raises(TypeError):
            owner()
