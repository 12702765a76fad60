"""A replicated object whose class changes, or whose state is that of 1.0.0-rc.2."""

import dataclasses
import enum
import json
import time
import uuid

import libraft
import pydantic
import pytest
from conftest import fails
from libraft import Code
from libraft.testing import Cluster, advance_clock, entries
from object_rig import Alone, restore, saved


class Shop:
    def __init__(self):
        self.owed = {}
        self.id = str(uuid.uuid4())

    @libraft.command
    def charge(self, who, cents):
        self.owed[who] = self.owed.get(who, 0) + cents

    @libraft.command
    def run(self, code):
        exec(code, names := {"self": self})
        return names.get("result")

    @libraft.query
    def show(self):
        return self.owed


class Renamed(Shop):
    def __init__(self):
        self.debts = {}
        self.id = ""

    def charge(self, who, cents):
        self.debts[who] = self.debts.get(who, 0) + cents

    def show(self):
        return self.debts


class Migrated(Renamed):
    @libraft.migration(1)
    def rename(self):
        self.debts = {who: cents * 10 for who, cents in self.owed.items()}
        del self.owed


def value(shop, code):
    answer = shop.call("run", code)
    return answer["value"] if "value" in answer else answer["error"]["message"]


def charged(instance=None):
    shop = Alone(instance or Shop())
    shop.call("charge", "ada", 5)
    return shop


def test_an_attribute_gets_its_initial_value_once_and_an_unknown_one_is_kept():
    class Newer(Shop):
        def __init__(self):
            super().__init__()
            self.token = str(uuid.uuid4())
            self.gone = 1

    older = charged()
    first_id = value(older, "result = self.id")
    newer = older.restarted(Newer())
    assert newer.query("show") == {"value": {"ada": 5}}
    token = value(newer, "del self.gone; result = self.token")
    older = newer.restarted(Shop())
    older.call("charge", "ada", 1)
    state = value(older.restarted(Newer()), "result = vars(self)")
    assert state == {"owed": {"ada": 6}, "id": first_id, "token": token}


def test_a_rename_is_refused_with_both_names_also_of_a_value_in_the_class():
    assert "`owed` and gained `debts`" in charged().restarted(Renamed()).call("show")
    older = charged(type("Shop", (Shop,), {"count": 0, "limit": 5})())
    value(older, "self.count += 1")
    assert "value" in older.restarted(type("Shop", (Shop,), {"count": 0, "most": 5})()).call("show")
    newer = older.restarted(type("Shop", (Shop,), {"total": 0, "limit": 5})())
    assert "`count` and gained `total`" in newer.call("show")


def test_a_migration_runs_once_and_bars_the_classes_that_lack_it():
    newer = charged().restarted(Migrated())
    assert "ask_leader" in newer.query("show")
    assert newer.call("show") == newer.restarted(Migrated()).call("show") == {"value": {"ada": 50}}
    assert "has had migration 1" in newer.restarted(Shop()).call("show")
    assert charged(Migrated()).call("show") == {"value": {"ada": 5}}
    later = type("Later", (Renamed,), {"second": libraft.migration(2)(lambda self: None)})
    assert "needs migration 1" in charged().restarted(later()).call("show")
    assert newer.restarted(later()).call("show") == {"value": {"ada": 50}}


@pytest.mark.parametrize("one_record", [False, True])
def test_a_migration_for_another_change_does_not_hide_a_rename(one_record):
    older = charged(libraft.state(one_record=one_record)(type("Shop", (Shop,), {}))())
    other = type("Other", (Renamed,), {"step": libraft.migration(1)(lambda self: None)})
    assert "`owed` and gained `debts`" in older.restarted(other()).call("show")
    assert older.restarted(Migrated()).call("show") == {"value": {"ada": 50}}


def test_a_name_that_a_migration_has_deleted_may_return_and_a_new_object_is_not_migrated():
    class Later(Migrated):
        def __init__(self):
            super().__init__()
            self.owed = 7

    migrated = charged().restarted(Migrated())
    migrated.call("show")
    assert value(migrated.restarted(Later()), "result = self.owed") == 7
    assert Alone(Migrated()).restarted(Migrated()).call("show") == {"value": {}}


def test_a_reader_stays_with_the_older_class_and_a_slow_timer_is_waited_for(tmp_path):
    class Slow(Shop):
        @libraft.command
        def sweep(self):
            time.sleep(0.5)
            self.owed["swept"] = 1

    classes = dict.fromkeys((1, 2, 3), Slow)
    key = libraft.generate_cluster_key()

    def start(node):
        machine = libraft.ObjectStateMachine(classes[node.node_id]())
        return node.start_group(1, machine, evaluate_timeout_ms=200)

    options = {"cluster": "shop", "cluster_key": key, "clients_max": 2, "tick_ms": 20}
    with Cluster(start, directory=tmp_path, **options) as cluster:
        shop = libraft.proxy(Slow, cluster[1])
        shop.run.options(timeout=60)("import libraft; libraft.context().call_later(0, self.sweep)")
        assert next(owed for owed in shop.show.watch() if owed) == {"swept": 1}
        addresses = list(cluster.node(1).initial_members.values())
        reader_key = libraft.generate_client_key(key, "shop", "reader", "read", 3600)
        for node_id in (1, 2):
            classes[node_id] = Migrated
            cluster.restart(node_id)
            libraft.proxy(Migrated, cluster[node_id]).show()
        for _ in range(5):
            with libraft.connect(Shop, addresses, reader_key) as reader:
                assert reader.show() == {"swept": 1}


def test_a_call_that_meets_a_class_or_a_member_which_this_release_lacks_is_refused():
    def shop_with(*types):
        return libraft.state(types=types)(type("Shop", (Shop,), {"types": types}))()

    shop = Alone(shop_with(enum.Enum("Kind", "OLD NEW", module=__name__)))
    value(shop, "self.owed['x'] = self.types[0].NEW")
    for older in (shop_with(), shop_with(enum.Enum("Kind", "OLD", module=__name__))):
        older = shop.restarted(older)
        assert "ask_leader" in older.query("show")
        assert "the state holds" in older.call("run", "try: self.owed['x']\nexcept: self.owed = 0")


def test_a_timer_that_no_class_can_run_is_reported_until_one_has_run_it(shops):
    class Newer(Shop):
        @libraft.command
        def forget(self):
            self.owed.clear()

    cluster, install = shops
    for node_id in (1, 2, 3):
        shop = install(node_id, Newer)
    shop.run("import libraft; libraft.context().call_later(3600, self.forget)")
    for cls, is_reported in ((Shop, True), (Newer, False)):
        for node_id in (1, 2, 3):
            shop = install(node_id, cls)
        advance_clock(cluster[1], 3600).result()
        is_shown = lambda: "TIMER_WAITS" in dict(problems(cluster, cluster.leader()))  # noqa: E731
        wait_until(lambda expected=is_reported, is_shown=is_shown: is_shown() == expected)
        assert bool(shop.show()) == is_reported


def test_a_migration_that_raises_changes_nothing():
    class Broken(Renamed):
        @libraft.migration(1)
        def rename(self):
            self.owed.clear()
            raise LookupError("a bug")

    broken = charged().restarted(Broken())
    assert broken.call("show") == "migration 1 has failed: LookupError: a bug"
    assert broken.restarted(Shop()).call("show") == {"value": {"ada": 5}}


def dataclass_of(slots):
    def make(**defaults):
        fields = [(name, int, default) for name, default in defaults.items()]
        return dataclasses.make_dataclass("Job", fields, slots=slots, module=__name__)

    return make


def model_of(**defaults):
    fields = {name: (int, default) for name, default in defaults.items()}
    return pydantic.create_model("Job", __module__=__name__, **fields)


@pytest.mark.parametrize("make", [dataclass_of(False), dataclass_of(True), model_of])
def test_a_field_may_be_added_or_unknown_but_not_renamed(make):
    def shop_with(job, **members):
        return libraft.state(types=[job])(type("Shop", (Shop,), {"Job": job, **members}))()

    shop = Alone(shop_with(make(a=1, b=2)))
    value(shop, "self.owed['x'] = self.Job(b=7)")
    shop = shop.restarted(shop_with(make(a=1)))
    value(shop, "self.owed['x'].a = 5")
    copied = "import copy; self.owed['y'] = [copy.replace(self.owed.pop('x'))]"
    assert "would lose `b`" in shop.call("run", copied)
    other = shop.restarted(shop_with(make(a=1)))
    value(other, "self.owed.pop('x'); self.owed['x'] = self.Job(a=9)")
    assert value(other.restarted(shop_with(make(a=1, b=2))), "result = self.owed['x'].b") == 2
    shop = shop.restarted(shop_with(make(a=1, b=2, c=3)))
    assert value(shop, "job = self.owed['x']; result = job.a, job.b, job.c") == [5, 7, 3]
    renamed_job = make(a=1, b=2, d=0)
    renamed_job.c = property(lambda job: job.d)
    renamed = shop.restarted(shop_with(renamed_job))
    assert "`c` and gained `d`" in renamed.call("run", "self.owed['x']")

    reads = libraft.migration(1)(lambda self: list(self.owed.values()))
    unrelated = shop.restarted(shop_with(make(a=1, b=2, d=0), step=reads))
    assert "`c` and gained `d`" in unrelated.call("run", "self.owed['x']")

    def rename(self):
        for job in self.owed.values():
            job.d = job.c

    migrated = shop.restarted(shop_with(make(a=1, b=2, d=0), step=libraft.migration(1)(rename)))
    assert value(migrated, "result = self.owed['x'].d") == 3


def test_a_new_field_whose_default_varies_has_one_value():
    @dataclasses.dataclass
    class Job:
        def __post_init__(self):
            self.slug = "set by the class"

    fields = [("tags", list, dataclasses.field(default_factory=list))]
    fields += [("id", str, dataclasses.field(default_factory=lambda: str(uuid.uuid4())))]
    newer = dataclasses.make_dataclass("Job", fields, bases=(Job,), module=__name__)

    def shop_with(job):
        members = {"Job": job, "id_of": libraft.query(lambda self: self.owed["x"].id)}
        return libraft.state(types=[job])(type("Shop", (Shop,), members))()

    older = dataclasses.make_dataclass("Job", [], bases=(Job,), module=__name__)
    shop = Alone(shop_with(older))
    value(shop, "self.owed['x'] = self.Job()")
    shop = shop.restarted(shop_with(newer))
    assert "`id`, whose default varies" in shop.call("id_of")
    assert {"value": value(shop, "result = self.owed['x'].id")} == shop.query("id_of")


def test_keys_whose_equality_a_release_has_changed_need_a_migration():
    def shop_with(base, **members):
        kind = base("Kind", {"ONE": "one"}, module=__name__)
        return libraft.state(types=[kind])(type("Shop", (Shop,), {"Kind": kind, **members}))()

    shop, read = Alone(shop_with(enum.Enum)), "result = self.owed.get('one')"
    value(shop, "self.owed[self.Kind.ONE] = 5")
    assert "another definition" in shop.restarted(shop_with(enum.StrEnum)).call("run", read)
    step = libraft.migration(1)(lambda self: setattr(self, "owed", self.owed.copy()))
    assert value(shop.restarted(shop_with(enum.StrEnum, step=step)), read) == 5


class OwnSnapshot(Shop):
    def save_snapshot(self, writer):
        writer.write(json.dumps(self.owed).encode())

    async def restore_snapshot(self, reader):
        self.owed = json.loads(await reader.aread())


@pytest.mark.parametrize("cls", [Shop, OwnSnapshot])
def test_commands_and_snapshots_below_level_3_become_records(cls):
    older = Alone(cls())
    older.machine.apply(entries(Alone.encode("charge", "ada", 5)))
    assert b'"ada"' in saved(older.machine)
    shop = older.restarted(cls())
    shop.machine.apply(entries(Alone.encode("run", "self.owed['bob'] = 1; 1 / 0")))
    before = {"value": {"ada": 5, "bob": 1}}
    # A leader may give up its first batch.
    shop.machine.evaluate(libraft.Batch([Alone.encode("charge", "ada", 100)]))
    assert shop.query("show") == before
    assert value(shop, "self.owed.clear(); 1 / 0") == "division by zero"
    older.follow(shop.effects)
    assert older.query("show") == shop.restarted(cls()).query("show") == before


def test_a_converted_state_with_shared_objects_keeps_them():
    shop = Alone(Shop())
    shop.machine.apply(entries(Alone.encode("run", "self.owed['a'] = self.owed['b'] = []")))
    value(shop, "self.owed['a'].append(1)")
    assert shop.query("show") == {"value": {"a": [1], "b": [1]}}


def test_a_conversion_notices_a_rename_and_runs_a_migration():
    older = libraft.ObjectStateMachine(Shop())
    older.apply(entries(Alone.encode("charge", "ada", 5)))
    renamed, migrated = Alone(Renamed()), Alone(Migrated())
    for shop in (renamed, migrated):
        restore(shop.machine, saved(older))
    assert "`owed` and gained `debts`" in renamed.call("show")
    assert migrated.call("show") == {"value": {"ada": 50}}


def problems(cluster, node_id):
    return [(it.kind.name, it.detail) for it in cluster.node(node_id).node.health().problems]


def wait_until(holds):
    deadline = time.monotonic() + 60
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.02)


@pytest.fixture
def shops(tmp_path):
    classes = dict.fromkeys((1, 2, 3), Shop)

    def start(node):
        return node.start_group(1, libraft.ObjectStateMachine(classes[node.node_id]()))

    with Cluster(start, directory=tmp_path) as cluster:

        def install(node_id, cls):
            classes[node_id] = cls
            cluster.stop(node_id)
            cluster.start(node_id)
            return libraft.proxy(cls, cluster[node_id])

        libraft.proxy(Shop, cluster[1]).charge("ada", 5)
        yield cluster, install


def test_an_older_class_leads_until_none_answers(shops):
    cluster, install = shops
    first, second = install(1, Migrated), install(2, Migrated)
    first.charge("ada", 1)
    assert first.show() == second.show() == next(first.show.watch()) == {"ada": 6}
    wait_until(lambda: cluster.leader() == 3)
    cluster.stop(3)
    assert first.show() == second.show() == {"ada": 60}

    cluster.start(3)
    older = libraft.proxy(Shop, cluster[3])
    older.charge("ada", 1)
    assert older.show() == {"ada": 61}
    wait_until(lambda: "migration 1" in dict(problems(cluster, 3)).get("CLASS_DIFFERS", ""))


def test_a_member_with_a_renamed_attribute_is_not_ready(shops):
    cluster, install = shops
    assert install(1, Renamed).show() == {"ada": 5}
    wait_until(lambda: "`debts`" in dict(problems(cluster, 1)).get("CLASS_DIFFERS", ""))
    assert not cluster.node(1).node.health().ready


def test_the_refusal_of_an_unknown_command_uses_up_no_key(shops):
    class Newer(Shop):
        @libraft.command
        def forgive(self):
            return self.owed.pop("ada")

    cluster, install = shops
    with fails(Code.ENTRY_REFUSED, "no method"):
        libraft.proxy(Newer, cluster[1]).forgive.options(idempotency_key="k")()
    for node_id in (1, 2, 3):
        shop = install(node_id, Newer)
    assert shop.forgive.options(idempotency_key="k")() == 5
