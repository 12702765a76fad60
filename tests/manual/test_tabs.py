"""Follows the pages that have a tab for each language, as a reader of one language would.

A reader copies the files that the tab links to, and types the commands of the page. Only the
addresses and the paths differ. Run it with `tests/run manual`, which builds the bindings.
"""

import os
import re
import runpy
import shlex
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import libraft
import pytest
from rig import ROOT, TIMEOUT_S, Cluster, Member, die_with_parent, wait_for, work_folder

# For each tab, the commands that compile and run a program of the guides.
LANGUAGES = {
    "Python": ("", "python {name}.py"),
    "Node.js": ("", "node {name}.mjs"),
    "Java": (
        "javac -Xlint:all -Werror -cp libraft-1.0.0-rc.3.jar *.java",
        "java --enable-native-access=ALL-UNNAMED -cp libraft-1.0.0-rc.3.jar:. {Name}",
    ),
    "C++": (
        "c++ -std=c++23 {name}.cpp $(pkg-config --cflags --libs libraft) -o {name}",
        "./{name}",
    ),
}
COUNTER = ROOT / "examples/python/guides/counter.py"
ARCHIVE = "libraft-1.0.0-rc.3-x86_64-unknown-linux-gnu"
RAFTCTL = "import sys; from libraft._raftctl import main; sys.exit(main())"
TAB = re.compile(r"^<details>\n<summary>(.*?)</summary>\n(.*?)^</details>$", re.M | re.S)


def test_the_bank_survives_a_kill_a_lost_disk_and_a_repeated_request(reader: Reader) -> None:
    reader.prepare_bank()
    reader.type_block()
    for number in reader.nodes:
        assert reader.start(number, "server") == f"node {number} is running"
    reader.wait_until_ready("bank")
    reader.type_block()
    for garbage in ("-5", "0", "1000000000"):
        answer = reader.shell(f"! teller bank-1 deposit ada {garbage} 2>&1")
        assert answer.startswith("give an account")
    first = "deposit bob 7 first"
    assert reader.shell(f"teller bank-1 {first}") == "7\n"
    reader.type_block(snapshot=r"the state at index \d+ is saved")

    reader.nodes[1].kill()
    reader.type_block()
    reader.start(1, "server")
    reader.type_block()

    # The JVM reports the signal, after its shutdown hooks.
    assert reader.nodes[3].interrupt() == (130 if reader.language == "Java" else 0)
    shutil.rmtree(reader.folder / "bank-3")
    reader.start(3, "server")
    reader.type_block(until="the node is ready\n$")
    # Only the snapshot can have told the emptied node about this key, and its result.
    assert reader.shell(f"teller bank-3 {first}") == "7\n"
    assert reader.shell("teller bank-3 balance bob") == "7\n"
    reader.type_block()
    assert not reader.blocks("console")


def test_the_service_of_the_bank_restarts_without_an_outage(reader: Reader) -> None:
    reader.prepare_bank()
    reader.open("tutorials/three-hosts.md")
    [create_key] = re.findall(r"^.*raftctl cluster-key.*", reader.page, re.M)
    [command] = re.findall(r"^ExecStart=(.*) 1 \$MEMBERS$", reader.page, re.M)
    [members] = re.findall(r'^Environment="MEMBERS=(.*)"', reader.page, re.M)
    variables = re.findall(r"^Environment=(\w.*)", reader.page, re.M)
    successes = ["0", *re.findall(r"^SuccessExitStatus=(.*)", reader.page, re.M)]
    assert members.split() == [node.address for node in reader.nodes.values()]
    # A service has none of the variables of the reader's terminal.
    service = f"env -u CLASSPATH -u LD_LIBRARY_PATH {' '.join(variables)} {command}"

    reader.shell(create_key)
    for number in reader.nodes:
        reader.start(number, service)
    reader.wait_until_ready("bank")
    reader.type_block(status="node 1 of cluster 'bank' at .*, 2 other nodes connected")
    assert not reader.blocks("console")
    for number, node in reader.nodes.items():
        reader.shell(f"until raftctl health --can-stop -d bank-{number}; do sleep 0.1; done")
        assert str(node.terminate()) in successes
        reader.start(number, service)
        reader.wait_until_ready("bank")
    assert reader.shell("teller bank-3 balance ada") == "100\n"


def test_the_shop_sells_once_and_the_job_moves_on_when_its_node_is_killed(reader: Reader) -> None:
    reader.open("tutorials/store.md")
    shop, job = reader.blocks("sh")
    assert [reader.shell(shop)] == reader.blocks("text")

    def start(number: int) -> None:
        assert reader.start(number, job.removesuffix(" 1\n")) == "waiting for the lock"

    def counts(node: Member) -> list[int]:
        return [int(count) for count in re.findall(r"the counter is (\d+)\n", node.output())]

    def next_holder() -> Member:
        goals = {node: len(counts(node)) + 2 for node in reader.nodes.values()}
        return wait_for("the job", lambda: [it for it in goals if len(counts(it)) >= goals[it]])[0]

    for number in reader.nodes:
        start(number)
    holder = next_holder()
    assert [node for node in reader.nodes.values() if counts(node)] == [holder]
    holder.kill()
    assert counts(next_holder())[0] > counts(holder)[-1]
    start(holder.number)
    reader.wait_until_ready("store")
    reader.type_block(put=r"^put at revision \d+$")
    assert not reader.blocks("console")
    # Ctrl-C ends each, also the last, which has no quorum.
    for node in reader.nodes.values():
        assert node.interrupt() == {"Python": 0, "Java": 130}.get(reader.language, -signal.SIGINT)


def test_a_client_writes_to_a_store_and_proposes_to_a_counter(reader: Reader) -> None:
    visit = reader.compile("guides/clients.md", "visit")
    counter = runpy.run_path(str(COUNTER))["Counter"]()
    key = libraft.generate_cluster_key()
    client_key = libraft.generate_client_key(key, "shop", "web", "write", 3600)
    (reader.folder / "web.key").write_text(client_key)
    options = {"cluster": "shop", "node_id": 1, "cluster_key": key, "clients_max": 8}
    with libraft.Node.open(directory=reader.folder / "node", **options) as node:
        members = {1: node.status().address}
        node.start_group(7, counter, initial_members=members).wait_ready().result()
        with node.start_store(1, initial_members=members) as store:
            store.group.wait_ready().result()
            assert reader.shell(f"{visit} web.key {members[1]}") == "the counter is 1\n"
            assert store.get("flags/dark-mode").text == "on"


def test_a_watch_after_a_read_sees_a_guarded_write(reader: Reader) -> None:
    report = reader.compile("guides/store.md", "report")
    assert reader.shell(f"{report}; {report}") == "new: reports/1\nnew: reports/2\n"


def test_a_folder_comes_back_from_a_storage_of_the_program(reader: Reader) -> None:
    notes = reader.compile("guides/snapshot-storage.md", "notes")
    storage = reader.folder / "notes-snapshots"
    if reader.language == "Python":  # Its storage is a database, and imports this.
        shutil.copy(COUNTER, reader.folder)
    else:
        storage.mkdir()
    for count in (1, 2, 3):
        assert reader.shell(notes) == f"notes: {count}\n"
    assert any(
        b"a note" in it.read_bytes() for it in [storage, *storage.rglob("*")] if it.is_file()
    )


@pytest.fixture(params=LANGUAGES)
def reader(request: pytest.FixtureRequest) -> Iterator[Reader]:
    with work_folder("manual") as folder, Cluster(folder) as cluster:
        yield Reader(cluster, request.param)


class Reader:
    """A reader of one language, with four terminals in a folder in which libraft is installed."""

    def __init__(self, cluster: Cluster, language: str) -> None:
        self.language = language
        self.folder = cluster.folder
        self.nodes = {number: Member(cluster, number) for number in (1, 2, 3)}
        self.page = ""
        # What the reader has typed into each terminal. The alias lets `exec` run another one.
        self.profile = "shopt -s expand_aliases; alias exec='exec '\n"
        self.environment = cluster.environment
        del self.environment["LIBRAFT_CLUSTER_KEY"]
        install(self.folder, self.environment)

    def open(self, page: str) -> None:
        """Turns to a page, without the other languages' tabs. Copies the files of its own."""
        text = (ROOT / "docs" / page).read_text()
        own = "".join(body for language, body in TAB.findall(text) if language == self.language)
        for file in re.findall(r"\]\(\.\./\.\./(examples/.*?)\)", own):
            shutil.copy(ROOT / file, self.folder)
        text = TAB.sub(lambda tab: tab[2] if tab[1] == self.language else "", text)
        text = re.sub("/var/lib/bank|/opt/bank", str(self.folder), text)
        self.page = re.sub(r"10\.0\.0\.(\d):7001", lambda it: self.nodes[int(it[1])].address, text)

    def blocks(self, kind: str) -> list[str]:
        return re.findall(rf"^```{kind}\n(.*?)^```", self.page, re.S | re.M)

    def prepare_bank(self) -> None:
        self.open("tutorials/state-machine.md")
        definitions, *compilation = self.blocks("sh")
        self.profile += definitions
        self.shell("".join(compilation))

    def compile(self, page: str, name: str) -> str:
        """Compiles a program of a guide, and returns the command that runs it."""
        self.open(page)
        build, run = (it.format(name=name, Name=name.title()) for it in LANGUAGES[self.language])
        self.shell(build)
        return run

    def shell(self, command: str) -> str:
        """Returns the standard output. The command must succeed."""
        done = subprocess.run(
            ["bash", "-ec", self.profile + command],
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            preexec_fn=die_with_parent,
        )
        assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout

    def type_block(self, **patterns: str) -> None:
        """Runs the next `console` block, and removes it from the page. A command must print what
        the page shows, unless one of its words has a pattern for an output that varies."""
        block = self.blocks("console")[0]
        self.page = self.page.replace(f"```console\n{block}```", "", 1)
        exports = ""
        for command, shown in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", block, re.M):
            is_refused = shown == "insufficient funds\n"
            printed = self.shell(exports + (f"! {command} 2>&1" if is_refused else command))
            if command.startswith("export "):
                exports += command + "\n"
            if varying := [patterns[word] for word in command.split() if word in patterns]:
                assert re.search(varying[0], shown), command
                assert re.search(varying[0], printed), printed
            else:
                assert printed.splitlines() == shown.splitlines(), command

    def start(self, number: int, command: str) -> str:
        """Starts a node in its terminal, and returns the first line that it prints."""
        addresses = " ".join(node.address for node in self.nodes.values())
        script = f"{self.profile}exec {command} {number} {addresses}"
        self.nodes[number].start("bash", "-ec", script, cwd=self.folder)
        return self.nodes[number].read_line()

    def wait_until_ready(self, prefix: str) -> None:
        for number in self.nodes:
            self.shell(f"until raftctl ready --directory {prefix}-{number}; do sleep 0.1; done")


def install(folder: Path, environment: dict[str, str]) -> None:
    """Puts the debug builds where first-program.md installs the packages."""
    programs, libraries = folder / "venv/bin", folder / ARCHIVE / "lib"
    for path in (programs, libraries, folder / "node_modules/.bin"):
        path.mkdir(parents=True)
    python = shlex.quote(sys.executable)
    for name, command in {"python": python, "raftctl": f"{python} -c '{RAFTCTL}'"}.items():
        (programs / name).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        (programs / name).chmod(0o755)
    (folder / "node_modules/libraft").symlink_to(ROOT / "bindings/node")
    (folder / "node_modules/.bin/raftctl").symlink_to("../libraft/raftctl.js")
    (folder / "libraft-1.0.0-rc.3.jar").symlink_to(ROOT / "target/java/classes")
    for name in ("libraft.so", "libraft.so.1"):
        (libraries / name).symlink_to(ROOT / "target/debug/libraft.so")
    (libraries / "libraft.pc").write_text(
        "Name: libraft\nDescription: the debug build\nVersion: 1\n"
        f"Cflags: -I{ROOT}/include -Wall -Wextra -Werror\nLibs: -L{libraries} -lraft -pthread\n"
    )
    environment["PATH"] = f"{programs}:{os.environ['PATH']}"
    environment["PKG_CONFIG_PATH"] = environment["LD_LIBRARY_PATH"] = str(libraries)
