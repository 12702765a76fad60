"""What the commands of a replicated object do to its state, beside those of a plain one."""

# ruff: noqa: F401 - the commands are text, and use these names
import collections
import copy
import dataclasses
import datetime
import enum
import heapq
import json
import math
import os
import pickle
import random
import re
import uuid
import zoneinfo
from decimal import Decimal
from fractions import Fraction
from typing import NamedTuple

import libraft
import pydantic
import pytest
from libraft._objects.keys import identity_of
from libraft._objects.values import Classes, Codec
from object_rig import Alone


class Colour(enum.Enum):
    RED = 1


class Side(enum.StrEnum):
    BUY = "a"


class Pair(NamedTuple):
    left: int
    right: int


@dataclasses.dataclass(frozen=True)
class Point:
    x: float


@dataclasses.dataclass(slots=True)
class Item:
    tags: list[str]


class Model(pydantic.BaseModel):
    when: datetime.datetime
    notes: list[str] = []
    _cache: int = 0

    def model_post_init(self, context):
        self.notes.append("made")


class Tree:
    def __init__(self, parent=None):
        self.parent, self.children = parent, []


class Stranger:
    pass


def shown(value):
    return re.sub(" at 0x\\w+", "", repr(value))


NOON = datetime.datetime(2027, 1, 1, 12, tzinfo=datetime.UTC)
BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")


@libraft.state(types=[Colour, Side, Pair, Point, Item, Model, Tree])
class Thing:
    """Runs any code."""

    count = 0

    def __init__(self):
        self.one = {}
        self.two = {"a": [1]}
        self.groups = collections.defaultdict(lambda: [0])
        self.tags = set()
        self.log = []

    @libraft.command
    def run(self, code):
        exec(code, names := {**globals(), "self": self})
        return shown(names.get("result"))

    @libraft.query
    def read(self, code):
        return self.run(code)

    @libraft.query
    def state(self):
        values = vars(self).items()
        return {name: shown(sorted(map(repr, it)) if name == "tags" else it) for name, it in values}


@libraft.state(types=[Colour, Side, Pair, Point, Item, Model, Tree], one_record=True)
class Whole(Thing):
    pass


KEYS = [
    *("0", "1", "True", "1.0", "Decimal(1)", "0.5", "Fraction(1, 2)", "math.inf", "-1", "2**70"),
    *("'a'", "Side.BUY", "'\\ud800'", "b'a'", "None", "Colour.RED", "uuid.UUID(int=1)"),
    *("(1, 2)", "Pair(1.0, 2)", "((1,), 2)", "frozenset({1, 2})", "Point(1)", "Point(1.0)"),
    *("(Point(1), 2)", "NOON", "NOON.astimezone(BERLIN)", "NOON.replace(tzinfo=None)"),
]
VALUES = [
    "1",
    "'x'",
    "None",
    "[]",
    "[3, 1]",
    "{'k': []}",
    "Item(['t'])",
    "collections.deque([1], 2)",
]
STATEMENTS = """
D[K] = V
D[K] = V
D[K].append(2)
del D[K]
D[K] += 1
result = D[K]
result = D.get(K, 5), K in D, len(D), bool(D)
result = D.pop(K)
result = D.pop(K, 5)
result = D.popitem()
D.setdefault(K, []).append(7)
D.update({K: V, K: V})
D.update([(K, V)], name=V)
D |= {K: V}
D.clear()
result = list(D), list(reversed(D)), list(D.values()), list(reversed(D.items()))
result = D | {K: 1}, {K: 1} | D, {**D}, dict(D), D.copy(), copy.deepcopy(D), f"{D}"
result = D == {}, {} == D, D != self.one, (K, 1) in D.items(), len(D.keys() & {K})
result = isinstance(D, dict), isinstance(D, collections.defaultdict), hasattr(self, "extra")
D[K] = D.pop(K)
D = {key: value for key, value in D.items() if key != K}
D = dict(reversed(D.items()))
self.one, self.two = self.two, self.one
self.extra = D; D = {}
self.log.append(D); D = {K: V}
old = D; D = {}; old[K] = V; result = old
for key in D: D[key] = V
for value in D.values(): value.append(1)
del self.extra
self.extra = V
vars(self).pop("extra", None)
self.count += 1
result = copy.deepcopy(self).state()
heapq.heappush(self.two.setdefault("heap", []), self.count)
self.tags.add(K)
self.tags.add(K)
self.tags.discard(K)
self.tags.remove(K)
self.tags |= {K, K}
self.tags -= {K}
self.tags ^= {K}
self.tags.update([K], [K])
self.tags = {K}
result = K in self.tags, len(self.tags), self.tags <= {K}, {K} <= self.tags, self.tags == set()
result = len(self.tags | {K}), len({K} - self.tags), self.tags.isdisjoint([K])
real = same = {K}; real |= self.tags; result = len(same)
raise LookupError("stop")
""".strip().splitlines()


def random_command(chance):
    lines = []
    for line in chance.choices(STATEMENTS, k=chance.randint(1, 3)):
        table = chance.choice(["self.one", "self.two", "self.groups"])
        words = {"D": lambda table=table: table}
        words |= {"K": lambda: chance.choice(KEYS), "V": lambda: chance.choice(VALUES)}
        parts = re.split(r"\b([DKV])\b", line)
        lines.append("".join(words[part]() if part in words else part for part in parts))
    return "\n".join(lines)


@pytest.mark.parametrize("seed", [int(os.environ.get("LIBRAFT_SEED", 1)) + it for it in range(2)])
def test_random_commands_do_what_they_do_on_a_plain_object(seed):
    chance, plain, replicated = random.Random(seed), Thing(), Alone(Thing())
    succeeded = 0
    for _ in range(600):
        code, trial = random_command(chance), copy.deepcopy(plain)
        try:
            expected = {"value": trial.run(code)}
        except Exception as error:
            expected = type(error).__name__
        answer = replicated.call("run", code)
        # Only the constructor's attribute may have a factory that is no class.
        if "function cannot be stored" not in answer.get("error", {}).get("message", ""):
            assert answer.get("error", {}).get("type", answer) == expected, (seed, code, answer)
            if "value" in answer:
                plain, succeeded = trial, succeeded + 1
        assert replicated.query("state") == {"value": plain.state()}, (seed, code)
        if chance.random() < 0.02:
            replicated = replicated.restarted(Thing())
    assert succeeded > 200


def run(thing, code):
    answer = thing.call("run", code)
    return answer["value"] if "value" in answer else answer["error"]["message"]


ORDINARY = """[Decimal("1.10"), Fraction(1, 3), NOON.astimezone(BERLIN), NOON.date(), NOON.timetz(),
    datetime.timedelta(1), uuid.UUID(int=5), Colour.RED, Side.BUY, Pair(1, 2), Point(1),
    Item(["a"]), collections.deque([1], 3), collections.Counter("aab"), 1j, -0.0,
    collections.OrderedDict(a=1), collections.defaultdict(list, a=[1]),
    Model(when=NOON), bytearray(b"a"), range(3), math.nan]"""


@pytest.mark.parametrize("cls", [Thing, Whole])
def test_ordinary_values_keep_their_types(cls):
    thing = Alone(cls()) if cls is Thing else Alone(type("Whole", (Whole,), {"__init__": bare})())
    run(thing, f"self.log = {ORDINARY}; self.log[-4]._cache = 7")
    assert run(thing, "result = self.log") == repr(eval(ORDINARY))
    details = "result = self.log[-4]._cache, self.log[-4].model_fields_set"
    assert run(thing, details) == "(7, {'when'})"


def bare(self):
    self.log = []


def test_one_record_may_share_and_form_cycles_within_itself():
    thing = Alone(Thing())
    run(thing, "root = self.one['t'] = Tree(); root.children += [Tree(root)] * 2")
    check = "root = self.one['t']; a, b = root.children; result = a is b and a.parent is root"
    assert run(thing, check) == "True"


@pytest.mark.parametrize(
    ("code", "names"),
    [
        ("self.one[1] = self.one[2] = []", "one[1] and one[2] hold the same list"),
        ("self.log.append(self.two['a'])", "log and two['a'] hold the same list"),
        ("self.extra = self.one", "one and extra hold the same dict"),
        ("self.log = [self.tags]", "tags and log hold the same set"),
        ("self.one = dict(self.two)", "two['a'] and one['a'] hold the same list"),
        ("self.one = dict.fromkeys('ab', Item([]))", "one['a'] and one['b'] hold the same"),
        ("self.one = dict.fromkeys('ab', ([],))", "one['a'] and one['b'] hold the same list"),
        ("self.log.append(self)", "log: only a class with"),
        ("self.one[1] = Stranger()", "one[1]: Stranger is not allowed"),
        ("self.log = [open]", "log: a value of type builtin_function_or_method cannot be stored"),
        ("self.log = [random_command]", "log: a value of type function cannot be stored"),
        ("self.tags.add(Tree())", "a key of tags must not be mutable"),
        ("self.one[[]] = 1", "unhashable"),
        ("self.one[math.nan] = 1", "NaN is equal to no key"),
        ("json.dumps(self.two)", "not JSON serializable"),
        ("json.dumps([self.two], default=str)", "not JSON serializable"),
    ],
)
def test_what_would_not_come_back_as_it_is_fails_its_command(code, names):
    thing = Alone(Thing())
    before = thing.query("state")["value"]
    assert names in run(thing, f"self.count = 5; {code}")
    assert thing.query("state")["value"] == before


def test_classes_of_one_name_in_two_classes_stay_apart():
    class Order:
        class Status(enum.Enum):
            OPEN = 1

    class Payment:
        class Status(enum.Enum):
            OPEN = 1

    codec, both = (
        Codec(Classes(Thing, [Order.Status, Payment.Status])),
        [*Order.Status, *Payment.Status],
    )
    assert codec.decode(codec.encode(both, str)) == both
    assert len({identity_of(member) for member in both}) == 2


def test_a_mutable_value_of_the_class_is_refused_unless_it_is_a_constant_or_a_tool():
    for value in (Item([]), iter(range(9)), collections.defaultdict(lambda: 0), Point([])):
        with pytest.raises(libraft.ArgumentTypeError, match="belongs to the class"):
            Alone(type("Wrong", (Thing,), {"allStats": value})())
    careless = type("Careless", (), {"items": [], "__module__": __name__})
    with pytest.raises(TypeError, match="belongs to the class"):
        Codec(Classes(Thing, [careless])).encode(careless(), str)
    Alone(type("Right", (Thing,), {"STATS": Item([]), "tool": Tree(os.getpid)})())


def test_what_cannot_change_may_be_in_two_records():
    code = "self.one = dict.fromkeys('ab', (Point(1), Colour.RED, NOON, 'text', Decimal(1)))"
    assert run(Alone(Thing()), code) == "None"


def test_an_object_that_is_one_record_shares_freely():
    declared = type("Whole", (Whole,), {"__init__": bare})()
    shared = Thing()
    shared.groups, shared.extra = None, shared.log
    for instance in (declared, shared):
        thing = Alone(instance)
        run(thing, "self.other = self.log; self.me = self")
        assert (
            run(thing, "self.log.append(1); result = self.other, self.me is self") == "([1], True)"
        )


def test_a_query_changes_nothing_and_a_view_ends_with_its_command():
    thing = Alone(Thing())
    before = thing.query("state")["value"]
    for _ in ("before the state has begun", "after"):
        assert "value" in thing.query("read", "self.two['a'].append(2); self.count = 9")
        assert "value" in thing.call("read", "self.two.clear()")
        assert thing.query("state")["value"] == before
    run(thing, "Tree.kept = self.two")
    assert "after its command had ended" in run(thing, "Tree.kept[1] = 2")
    del Tree.kept


def test_an_effect_holds_only_what_has_changed():
    thing = Alone(Thing())
    run(thing, "self.log = [os.urandom(20).hex() for _ in range(9000)]")
    run(thing, "self.one = {key: os.urandom(99) for key in range(2000)}")
    changes = ["self.log.append('x')", "self.log.pop(0); self.log.append('y')", "self.one[7] = 1"]
    for code in [*changes, "self.one = {key: it for key, it in self.one.items() if key != 9}"]:
        assert run(thing, code) == "None"
        assert 0 < len(thing.effects[-1]) < 600, code


def test_a_change_that_exceeds_an_entry_takes_effect_with_its_last_part():
    thing, fill = Alone(Thing()), "self.one = {key: os.urandom(999) for key in range(3000)}"
    run(thing, "pass")
    assert not thing.step(Alone.encode("run", fill))
    assert thing.query("read", "result = len(self.one)") == {"value": "0"}
    follower = thing.restarted(Thing())
    first = len(thing.effects)
    assert run(thing, fill) == "None"
    assert len(thing.effects) - first > 3
    follower.follow(thing.effects[first:])
    assert follower.query("state") == thing.query("state")

    assert not thing.step(Alone.encode("run", fill))
    leader = thing.restarted(Thing())
    assert run(leader, "self.count = 1") == "None"
    assert leader.query("read", "result = self.one") == follower.query("read", "result = self.one")


@pytest.mark.parametrize("value", [os.getpid, Stranger(), getattr, type, collections.ChainMap()])
def test_a_record_names_no_function_and_no_other_class(value):
    with pytest.raises(TypeError, match="not allowed"):
        Codec(Classes(Thing, [])).decode(pickle.dumps(value))


def test_a_record_names_no_class_that_the_reader_does_not_allow():
    data = Codec(Classes(Thing, [Stranger])).encode(Stranger(), str)
    with pytest.raises(TypeError, match="allows no class"):
        Codec(Classes(Thing, [])).decode(data)
