"""Demonstrates examples/patroni. Two Patroni and `raftctl serve` are the members of a store, and
patronictl is a client. The primary's host is killed under synchronous writes, and later returns.
Both databases must end up with every row whose commit was acknowledged.

Run it with the Python that `.ci/setup patroni` installs.
"""

import argparse
import contextlib
import itertools
import json
import os
import secrets
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import psycopg2
import yaml

sys.path.append(str(Path(__file__).resolve().parents[2] / "rig"))
from rig import Cluster, Member, die_with_parent, split_address, wait_for, work_folder  # noqa: E402

PROGRAMS = Path(sys.executable).parent
PASSWORD = secrets.token_hex()
WRITERS = 4
# How many commits each primary must acknowledge.
ROWS = 500
begun = time.monotonic()


def say(sentence: str) -> None:
    print(f"{time.monotonic() - begun:7.2f} s  {sentence}", flush=True)


def connect(*hosts: Host, **options: str):
    ports = ",".join(str(split_address(host.sql_address)[1]) for host in hosts)
    names = ",".join("127.0.0.1" for _ in hosts)
    login = {"user": "postgres", "password": PASSWORD}
    connection = psycopg2.connect(host=names, port=ports, **login, **options)
    connection.autocommit = True
    return contextlib.closing(connection)


class Host(Member):
    """A Patroni that is a member of the store, with its PostgreSQL."""

    def __init__(self, cluster: Cluster, number: int) -> None:
        super().__init__(cluster, number)
        self.sql_address = cluster.reserve_address()
        self._api_address = cluster.reserve_address()

    def configure(self, members: dict[int, str], key_file: Path) -> None:
        store = {
            "cluster": "pg",
            "node_id": self.number,
            "directory": str(self.directory / "raft"),
            "members": members,
            "cluster_key_file": str(key_file),
            "options": {"clients_max": 16},
        }
        shared = {
            "loop_wait": 2,
            "retry_timeout": 9,
            "synchronous_mode": True,
            "postgresql": {"use_pg_rewind": True},
        }
        versions = Path("/usr/lib/postgresql").glob("*/bin/postgres")
        postgresql = {
            "listen": self.sql_address,
            "connect_address": self.sql_address,
            "bin_dir": str(max(versions).parent),
            "data_dir": str(self.directory / "data"),
            "authentication": {
                "superuser": {"username": "postgres", "password": PASSWORD},
                "replication": {"username": "replicator", "password": PASSWORD},
            },
            "pg_hba": ["host all,replication all 127.0.0.1/32 md5"],
            "basebackup": {"checkpoint": "fast"},
            # A server that is killed leaves no file outside the folder.
            "parameters": {"unix_socket_directories": "", "dynamic_shared_memory_type": "mmap"},
        }
        configuration = {
            "scope": "demo",
            "name": self.name,
            "libraft": store,
            "restapi": {"listen": self._api_address, "connect_address": self._api_address},
            "bootstrap": {"dcs": shared, "initdb": ["no-sync", {"locale": "C"}]},
            "postgresql": postgresql,
            "watchdog": {"mode": "off"},
        }
        self.directory.mkdir()
        (self.directory / "patroni.yml").write_text(yaml.safe_dump(configuration))

    def power_on(self) -> None:
        host = [sys.executable, Path(__file__).resolve().with_name("host.py")]
        home = ["env", f"HOME={self.directory}"]
        self.start(*host, *home, PROGRAMS / "patroni", "patroni.yml", cwd=self.directory)

    def power_off(self) -> None:
        """Kills Patroni and all processes of PostgreSQL: see host.py."""
        if self.is_started:
            self.terminate()

    def query(self, statement: str) -> list:
        with connect(self) as connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return [row[0] for row in cursor] if cursor.description else []


class Writers:
    """Threads that insert rows into whichever database is the primary, until the block ends."""

    def __init__(self, hosts: list[Host]) -> None:
        self.acknowledged: list[int] = []
        self._hosts = hosts
        self._ids = itertools.count()
        self._is_done = threading.Event()
        self._threads = [threading.Thread(target=self._run, daemon=True) for _ in range(WRITERS)]

    def __enter__(self) -> Writers:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, raised: object, *_: object) -> None:
        self._is_done.set()
        if not raised:
            wait_for("the writers to end", lambda: not any(it.is_alive() for it in self._threads))

    def wait_for_more(self) -> None:
        count = len(self.acknowledged) + ROWS
        wait_for(f"{ROWS} more commits", lambda: len(self.acknowledged) >= count)

    def _run(self) -> None:
        while not self._is_done.wait(0.2):
            with (
                contextlib.suppress(psycopg2.DatabaseError),
                connect(*self._hosts, target_session_attrs="read-write") as connection,
            ):
                while not self._is_done.wait(0.01):
                    row = next(self._ids)
                    connection.cursor().execute("INSERT INTO orders VALUES (%s)", [row])
                    self.acknowledged.append(row)


class Operator:
    """Uses patronictl and raftctl as from another host: with addresses and a client's key."""

    def __init__(self, cluster: Cluster, raftctl: Path, members: list[Member]) -> None:
        self._members = members
        self._environment = cluster.environment
        self._programs = {"raftctl": raftctl, "patronictl": PROGRAMS / "patronictl"}
        self.endpoints = [member.address for member in members]
        keys = {role: cluster.folder / f"{role}.key" for role in ("write", "admin")}
        for role, file in keys.items():
            file.write_text(self.run(f"raftctl client-key --cluster pg --name demo --role {role}"))
        store = {"endpoints": self.endpoints, "client_key": str(keys["write"])}
        file = cluster.folder / "patronictl.yml"
        file.write_text(yaml.safe_dump({"scope": "demo", "libraft": store}))
        self._environment = {
            "PYTHONPATH": cluster.environment["PYTHONPATH"],
            "PYTHONDONTWRITEBYTECODE": "1",
            "PATRONICTL_CONFIG_FILE": str(file),
            "LIBRAFT_CLIENT_KEY": str(keys["admin"]),
        }

    def run(self, command: str) -> str:
        program, *words = command.split()
        return subprocess.check_output(
            [self._programs[program], *words],
            env=self._environment,
            stdin=subprocess.DEVNULL,
            text=True,
            preexec_fn=die_with_parent,
        )

    def show(self, command: str) -> None:
        lines = self.run(command).splitlines()
        print("", f"$ {command}", *lines, sep="\n    ", end="\n\n", flush=True)

    def roles(self) -> dict[str, str]:
        """The name of the host that has each role."""
        for member in self._members:
            if member.is_started:
                member.check_alive()
        try:
            rows = json.loads(self.run("patronictl list --format json"))
        except subprocess.CalledProcessError:
            return {}  # the store has not formed yet
        return {it["Role"]: it["Member"] for it in rows if it["State"] in ("running", "streaming")}

    def wait_for_pair(self, hosts: list[Host]) -> tuple[Host, Host]:
        """Returns the primary and its synchronous standby."""

        def pair() -> tuple[Host, Host] | None:
            roles = self.roles()
            for primary, standby in itertools.permutations(hosts):
                if roles == {"Leader": primary.name, "Sync Standby": standby.name}:
                    return primary, standby
            return None

        return wait_for("a primary and a synchronous standby", pair, pause_s=1)


def stall_replication(primary: Host, writers: Writers) -> None:
    """On loopback, even an asynchronous standby has nearly every row. So give the primary commits
    that the standby lacks: they are lost with it, and must not have been acknowledged."""
    (sender,) = primary.query("SELECT pid FROM pg_stat_replication")
    os.kill(sender, signal.SIGSTOP)
    too_many = len(writers.acknowledged) + ROWS
    waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    wait_for(
        "commits that the standby lacks",
        lambda: primary.query(waiting) == [WRITERS] or len(writers.acknowledged) > too_many,
    )


def check_rows(host: Host, acknowledged: list[int]) -> None:
    wanted = set(acknowledged)
    if lost := wanted - set(host.query("SELECT id FROM orders")):
        raise AssertionError(f"{host.name} lacks {len(lost)} acknowledged rows: {min(lost)}, ...")
    say(f"{host.name} is the primary, and has all {len(wanted):,} rows that were acknowledged")


def play(hosts: list[Host], operator: Operator) -> None:
    first, second = operator.wait_for_pair(hosts)
    say("two Patroni and `raftctl serve` have formed a store, and elected a primary")
    operator.show("patronictl list")
    operator.show("patronictl edit-config --set ttl=20 --force --quiet")
    # The worst case: the same host leads the store too.
    operator.show(f"raftctl transfer {first.number} --endpoints {','.join(operator.endpoints)}")
    first.query("CREATE TABLE orders (id bigint PRIMARY KEY)")

    with Writers(hosts) as writers:
        writers.wait_for_more()
        stall_replication(first, writers)
        first.power_off()
        say(f"{first.name} was killed after {len(writers.acknowledged):,} commits, amid others")
        writers.wait_for_more()
        say(f"its lease has expired, and {second.name} takes the writes")
    check_rows(second, writers.acknowledged)
    operator.show("patronictl list")

    first.power_on()
    if operator.wait_for_pair(hosts) != (second, first):
        raise AssertionError(f"{first.name} has returned as the primary")
    say(f"{first.name} has returned as the standby")
    operator.show(f"patronictl switchover --candidate {first.name} --force")
    if operator.wait_for_pair(hosts) != (first, second):
        raise AssertionError("the switchover has not changed the primary")
    check_rows(first, writers.acknowledged)
    operator.show("patronictl list")

    for host in (second, first):
        if status := host.interrupt():
            raise AssertionError(f"{host.name} has shut down with the exit code {status}")


def main() -> None:
    die_with_parent()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("raftctl", type=Path)
    parser.add_argument("python_path", type=Path, help="the folder with the package libraft")
    arguments = parser.parse_args()
    with (
        work_folder("patroni") as folder,
        Cluster(folder) as cluster,
        contextlib.ExitStack() as cleanup,
    ):
        folder.chmod(0o755)  # for the user nobody: see host.py
        cluster.environment["PYTHONPATH"] = str(arguments.python_path.resolve())
        cluster.environment["PYTHONDONTWRITEBYTECODE"] = "1"
        key_file = folder / "cluster.key"
        key_file.write_text(cluster.environment["LIBRAFT_CLUSTER_KEY"])
        hosts, voter = [Host(cluster, 1), Host(cluster, 2)], Member(cluster, 3)
        members = {member.number: member.address for member in (*hosts, voter)}

        listed = ",".join(f"{number}={address}" for number, address in members.items())
        serve = f"serve --cluster pg --node-id 3 --members {listed} --option clients_max=16"
        voter.start(arguments.raftctl, *serve.split(), "--directory", voter.directory)
        for host in hosts:
            host.configure(members, key_file)
            cleanup.callback(host.power_off)
            host.power_on()
        play(hosts, Operator(cluster, arguments.raftctl, [*hosts, voter]))


if __name__ == "__main__":
    main()
