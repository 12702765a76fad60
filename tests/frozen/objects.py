"""Checks that the replicated objects of 1.0.0-rc.2 open whole, and survive a change of class.

objects.py check    converts the directories and the backups in 1.0.0-rc.2/objects.tar.gz
objects.py write    writes that file; run it with the package of that release
"""

import contextlib
import json
import shutil
import sys
import tarfile
import time
from pathlib import Path

import libraft

PACKED = Path(__file__).resolve().parent / "1.0.0-rc.2/objects.tar.gz"
WORK = PACKED.parents[3] / "target/frozen/objects"


class Plain:
    count = 0

    def __init__(self):
        self.items = {"z": [], 1: (b"\xff", {2.5})}
        self.tags = {"new"}
        self.log = []

    @libraft.command
    def add(self, name):
        self.count += 1
        self.items[name] = [libraft.context().random.random(), libraft.context().index]
        self.tags.add(name)
        self.log.append(1 / len(name))

    @libraft.query
    def show(self):
        return repr([self.count, self.items, sorted(self.tags), self.log])


class Shared(Plain):
    def __init__(self):
        super().__init__()
        self.items["z"] = self.log


class OwnSnapshot(Plain):
    def __init__(self):
        super().__init__()
        self.items = {}

    def save_snapshot(self, writer):
        writer.write(json.dumps([self.count, self.items, sorted(self.tags), self.log]).encode())

    def restore_snapshot(self, reader):
        self.count, self.items, tags, self.log = json.loads(reader.read())
        self.tags = set(tags)


CLASSES = {1: Plain, 2: Shared, 3: OwnSnapshot}


@contextlib.contextmanager
def running(name, classes, **options):
    directory, members = WORK / name, {1: "127.0.0.1:0"}
    with libraft.Node.open(
        cluster="frozen", node_id=1, directory=directory, segment_bytes=1 << 20
    ) as node:
        machines = {it: libraft.ObjectStateMachine(cls()) for it, cls in classes.items()}
        groups = {
            it: node.start_group(it, machine, initial_members=members, **options)
            for it, machine in machines.items()
        }
        yield [(group, libraft.proxy(classes[it], group)) for it, group in groups.items()]


def write():
    archive = libraft.DirectoryStorage(WORK / "archive")
    with running("node", CLASSES) as objects:
        for group, proxy in objects:
            proxy.add("in the snapshot")
            group.take_snapshot().result()
            group.backup(archive).result()
            proxy.add("in the log")
            with contextlib.suppress(libraft.CommandError):  # the first half stays
                proxy.add("")
            with contextlib.suppress(libraft.RefusedError):
                proxy.add("too", "many")
            group.backup(archive).result()
        shown = [proxy.show() for _, proxy in objects]
        (WORK / "shown").write_text(json.dumps([group.status().last_index, shown]))
    (WORK / "node/log/reserve").unlink()
    with tarfile.open(PACKED, "w:gz") as packed:
        for name in ("node", "archive", "shown"):
            packed.add(
                WORK / name, name, filter=lambda it: it.replace(uname="", gname="", deep=False)
            )


def next_release(cls):
    def add(self, name):
        raise SystemExit("history has run again")

    return type(cls.__name__, (cls,), {"add": add})


def check():
    with tarfile.open(PACKED) as packed:
        packed.extractall(WORK)
    last_index, shown = json.loads((WORK / "shown").read_text())
    restoring = {"restore_from": libraft.DirectoryStorage(WORK / "archive")}
    for name, options in (("node", {}), ("restored", restoring)):
        with running(name, CLASSES, **options) as objects:
            assert [proxy.show() for _, proxy in objects] == shown
            for (group, proxy), before in zip(objects, shown, strict=True):
                with contextlib.suppress(ZeroDivisionError):
                    proxy.add("")
                assert proxy.show() == before
                proxy.add("ab")
                deadline = time.monotonic() + 60
                while group.status().snapshot_index <= last_index:
                    assert time.monotonic() < deadline, "no snapshot follows the conversion"
                    time.sleep(0.01)
            after = [proxy.show() for _, proxy in objects]
            assert after[1].count("0.5]") == 2, "the shared list is two lists"
        with running(name, {it: next_release(cls) for it, cls in CLASSES.items()}) as objects:
            assert [proxy.show() for _, proxy in objects] == after
    print(f"{2 * len(CLASSES)} passed")


if __name__ == "__main__":
    shutil.rmtree(WORK, ignore_errors=True)
    (WORK / "archive").mkdir(parents=True)
    {"check": check, "write": write}[sys.argv[1]]()
