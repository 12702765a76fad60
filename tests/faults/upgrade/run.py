"""Upgrades a cluster from an older release to this build, under the load of the older clients.

run.py OLDER RAFTCTL

OLDER is a folder from tests/rig/build-release. This build's Python package is in PYTHONPATH.
"""

import json
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import libraft
from libraft.sqlite import DatabaseClient
from node import CATALOG, DIARY, LEDGER, STORE, TABLE, TENANT, Diary

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "rig"))
from rig import TIMEOUT_S, Cluster, Member, Process, die_with_parent, wait_for, work_folder  # noqa: E402


@dataclass
class Release:
    python: Path
    raftctl: Path

    def command(self, program, *arguments):
        return ["env", f"PYTHONPATH={self.python}", sys.executable, HERE / program, *arguments]


OLD = Release(Path(sys.argv[1], "python").resolve(), Path(sys.argv[1], "raftctl"))
NEW = Release(Path(libraft.__file__).parents[1], Path(sys.argv[2]))


class Site:
    def __init__(self, cluster, archive):
        self.cluster, self.archive = cluster, archive
        self.members = [Member(cluster, number) for number in (1, 2, 3)]
        self.addresses = [member.address for member in self.members]
        self.releases = {}

    def command(self, member, release):
        arguments = [str(member.number), member.directory, self.archive, *self.addresses]
        return release.command("node.py", *arguments)

    def start(self, member, release):
        self.releases[member] = release
        member.directory.mkdir(exist_ok=True)
        member.start(*self.command(member, release))

    def capture(self, *command):
        environment = self.cluster.environment
        return subprocess.run(
            command, capture_output=True, text=True, env=environment, timeout=TIMEOUT_S
        )

    def run(self, release, *words):
        return self.capture(release.raftctl, *words)

    def raftctl(self, member, *words):
        return self.run(self.releases[member], *words, "-d", member.directory / "raft")

    def until(self, member, *words):
        member.wait_for(" ".join(words), lambda: self.raftctl(member, *words).returncode == 0)

    def stop(self, member):
        self.until(member, "health", "--can-stop")
        assert member.terminate() == 0

    def restart(self, member, release):
        self.stop(member)
        self.start(member, release)
        self.until(member, "ready")

    def groups(self, member):
        groups = json.loads(self.raftctl(member, "status", "--json").stdout)["groups"]
        return {group["status"]["group_id"]: group["status"] for group in groups}

    def wait_for_level(self, member, level):
        def levels():
            return {group_id: it["feature_level"] for group_id, it in self.groups(member).items()}

        wanted = dict.fromkeys((CATALOG, STORE, LEDGER, DIARY, TABLE, TENANT), level)
        wait_for(f"feature level {level}", lambda: levels() == wanted)

    def check(self, outcomes):
        """Each member has every acknowledged write once, and no rejected one."""
        for member in self.members:
            directory = member.directory / "raft"
            with libraft.Client.attach(directory) as client:
                found = {it: json.loads(client.query(it, b"").value) for it in (LEDGER, TENANT)}
                found[DIARY] = libraft.proxy(Diary, client, DIARY).read()
                rows = DatabaseClient(client, TABLE).query("SELECT text FROM texts")
                found[TABLE] = [text for (text,) in rows]
            with libraft.Store.attach(directory, STORE) as store:
                found[STORE] = [item.key.decode() for item in store.range(prefix="")]
            for group, texts in found.items():
                known, distinct = outcomes[str(group)], set(texts)
                where = f"group {group} on {member.name}"
                assert len(distinct) == len(texts), f"{where} has a write twice"
                assert distinct.issuperset(known["acknowledged"]), f"{where} has lost a write"
                assert distinct.isdisjoint(known["rejected"]), f"{where} has a rejected write"


def passed(what):
    print("ok", what, flush=True)


def refusal(call):
    try:
        call()
    except libraft.Error as error:
        assert error.outcome == libraft.Outcome.REJECTED, error
        return str(error)
    raise AssertionError("the call has succeeded")


def upgrade(site):
    """Returns the outcomes of the writes that the older backups have."""
    first, second, third = site.members
    for member in site.members:
        site.start(member, OLD)
    site.until(first, "create", str(TENANT))
    key = site.run(OLD, "client-key", "--cluster", "upgrade", "--name", "old", "--role", "write")
    key = key.stdout.strip()
    load = Process(site.cluster, "load")
    load.start(*OLD.command("load.py", key, *site.addresses))

    def go_on():
        load.write_line("")
        return json.loads(load.read_line())

    backed_up = go_on()
    site.until(first, "backup", "--all", str(site.archive.with_name("older-archive")))
    for member in (first, second):
        site.restart(member, NEW)
        go_on()
    passed("two nodes are upgraded")

    witness = Member(site.cluster, 4)
    witness.start(
        *(NEW.raftctl, "serve", "--witness", "--cluster", "upgrade", "--node-id", 4),
        *("--group", LEDGER, "-d", witness.directory, "--listen-address", witness.address),
    )
    witness.wait_for("its start", lambda: site.run(NEW, "status", "-d", witness.directory).stdout)
    add_witness = ["add", "4", witness.address, "--group", str(LEDGER)]
    for group in (LEDGER, TENANT):
        site.until(first, "transfer", "1", "--group", str(group))
    with libraft.Client.connect(site.addresses, key) as client:

        def keyed(text, key):
            return client.propose(LEDGER, text, idempotency_key=key).value

        assert keyed("older key", "older") == keyed("other bytes", "older") == b"0"
        assert client.propose(TENANT, "command").value == b""
        passed("times, digests and effects wait for the last node")

        site.stop(third)
        go_on()
        site.start(third, OLD)
        site.until(third, "ready")
        passed("an older node takes the snapshots of newer ones")
        site.restart(second, OLD)
        go_on()
        site.stop(first)
        go_on()
        site.start(first, NEW)
        site.until(first, "ready")
        site.wait_for_level(first, 2)
        passed("a node goes back, and a newer one takes the snapshots of older ones")

        site.until(second, "health", "--can-stop")
        second.kill()
        site.start(second, NEW)
        site.until(second, "ready")
        site.restart(third, NEW)
        for member in site.members:
            site.wait_for_level(member, 3)
        assert int(keyed("newer key", "newer")) > 0
        assert "other bytes" in refusal(lambda: keyed("other bytes", "newer"))
        # The older key matches any bytes. The snapshots of feature level 2 had no results.
        try:
            assert keyed("other bytes", "older") == b"0"
        except libraft.Error as error:
            assert error.code == libraft.Code.ALREADY_APPLIED, error
        wait_for("the version", lambda: site.groups(first)[TENANT]["machine_version"] == 1)
        assert client.propose(TENANT, "request").value == b"evaluated"
        site.until(first, *add_witness)
        passed("the last node is upgraded, and new features work")

    go_on()
    site.until(third, "snapshot", "--group", str(LEDGER))
    site.stop(third)
    site.start(third, OLD)

    def refused_count():
        return site.raftctl(third, "health").stdout.count("this node is too old for the group")

    third.wait_for("the refusals", lambda: refused_count() == 5)
    third.kill()
    site.start(third, NEW)
    site.until(third, "ready")
    passed("the older release refuses the groups, which the newer one opens again")

    outcomes = go_on()
    load.kill()
    outcomes[str(LEDGER)]["acknowledged"] += ["older key", "newer key"]
    outcomes[str(LEDGER)]["rejected"].append("other bytes")
    outcomes[str(TENANT)]["acknowledged"] += ["command", "request"]
    site.check(outcomes)
    site.until(first, "backups", "verify")
    counts = sum(len(it["acknowledged"]) for it in outcomes.values())
    passed(f"every node has all {counts} acknowledged writes, and the archive is sound")
    return backed_up


def restore(site, outcomes):
    for member in site.members:
        site.start(member, NEW)
    site.until(site.members[0], "restore", "--all", "--yes")
    for member in site.members:
        site.until(member, "ready")
    site.check(outcomes)
    passed("a new cluster begins with the older backups")


def main():
    die_with_parent()
    with work_folder("upgrade") as folder:
        with Cluster(folder) as cluster:
            backed_up = upgrade(Site(cluster, folder / "archive"))
        for number in (1, 2, 3):
            shutil.rmtree(folder / f"member-{number}")
        with Cluster(folder) as cluster:
            restore(Site(cluster, folder / "older-archive"), backed_up)


if __name__ == "__main__":
    main()
