"""The native half converts plain values exactly as `json` and `pickle` do, or leaves them alone."""

import json
import pickle
import random
import subprocess
import sys

import pytest
from libraft._libraft import parse_plain, plain_json, unpickle_plain

TEXTS = ["", "a", 'a"b', "\\", "\n\0\x1f\x7f", "é\u2028😀", "x" * 255, "x" * 256, "y" * 70_000]
INTEGERS = [0, 255, 256, 65_535, 65_536, -1, 2**31 - 1, -(2**31)]
FLOATS = [0.1, -0.0, 1.0, 1e16, 5e-324, 1.7976931348623157e308]


def value_of(chance: random.Random, scalars: list[object], depth: int = 0) -> object:
    def items() -> list[object]:
        return [value_of(chance, scalars, depth + 1) for _ in range(chance.randrange(4))]

    match chance.randrange(3 if depth < 4 else 1):
        case 0:
            return chance.choice(scalars)
        case 1:
            return items()
    return {chance.choice(TEXTS[:-1]): item for item in items()}


@pytest.mark.parametrize("floats", [[], FLOATS])
def test_json_gives_a_plain_value_back_with_its_types(floats: list[float]) -> None:
    chance = random.Random(1)
    scalars = [*TEXTS[:-1], *INTEGERS, *floats, 2**63 - 1, -(2**63), True, False, None]
    for _ in range(500):
        value = [value_of(chance, scalars)]
        data = plain_json(value)
        assert data is not None
        assert repr(json.loads(data)) == repr(value)
        for text in (data, json.dumps(value).encode()):
            parsed = parse_plain(text)
            assert repr(parsed) == repr(value) or (floats and parsed is None)


def test_what_json_would_change_is_left_to_python() -> None:
    cycle: list[object] = []
    cycle.append(cycle)
    for value in ((1,), {1: 2}, b"", float("nan"), 2**63, "\ud800", cycle, random.Random()):
        assert plain_json([value]) is None
    for text in (b"[0.1]", b"[18446744073709551616]", b"[-0]", b'["\\ud800"]', b"[1] 2", b"[NaN]"):
        assert parse_plain(text) is None
    assert parse_plain(b"[" * 100_000) is None


def test_only_the_pickle_of_one_text_or_small_integer_needs_no_unpickler() -> None:
    for plain in (*TEXTS[:-1], *INTEGERS):
        assert repr(unpickle_plain(pickle.dumps(plain, 5))) == repr(plain)
    assert unpickle_plain(pickle.dumps(TEXTS[-1], 5)) in (TEXTS[-1], None)
    for other in (True, None, 1.5, 2**31, b"a", "\ud800", ["a"], ("a",), ("a", "b"), {"a"}):
        assert unpickle_plain(pickle.dumps(other, 5)) is None


def test_the_import_leaves_asyncio_and_objects_to_their_first_use() -> None:
    program = (
        "import sys, libraft\n"
        "assert not {'asyncio', 'libraft.objects'} & sys.modules.keys()\n"
        "assert 'replicate' in dir(libraft) and not hasattr(libraft, 'replicat')\n"
        "assert libraft.objects.replicate is libraft.replicate\n"
        "from libraft import *\n"
    )
    subprocess.run([sys.executable, "-c", program], check=True)
