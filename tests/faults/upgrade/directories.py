"""Starts the three data directories of 1.0.0-rc.1 under this build, at first with one member down.

directories.py OLDER RAFTCTL

OLDER is that release, from tests/rig/build-release. This build's Python package is in PYTHONPATH.
"""

import json
import subprocess
import sys
from pathlib import Path

import libraft

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "rig"))
from rig import TIMEOUT_S, Cluster, Member, die_with_parent, work_folder  # noqa: E402

OLD, NEW = Path(sys.argv[1], "python").resolve(), Path(libraft.__file__).parents[1]
RAFTCTL = sys.argv[2]


def ask(member: Member, *request: object) -> object:
    member.write_line(json.dumps(request))
    return json.loads(member.read_line())


class Site:
    """Three members, and what they have acknowledged."""

    def __init__(self, cluster: Cluster) -> None:
        self.members = [Member(cluster, number) for number in (1, 2, 3)]
        self.written: list[str] = []

    def start(self, member: Member, package: Path) -> None:
        member.directory.mkdir(exist_ok=True)
        program = ["env", f"PYTHONPATH={package}", sys.executable, HERE / "directory_node.py"]
        addresses = [it.address for it in self.members]
        member.start(*program, member.number, member.directory, *addresses)

    def write(self, *members: Member) -> None:
        for member in members:
            self.written.append(f"text-{len(self.written):02}")
            ask(member, "write", self.written[-1])

    def check(self, member: Member, level: int) -> None:
        """Each group has every write once, and that feature level."""
        member.wait_for("all writes", lambda: ask(member, "read") == [self.written] * 4)
        member.wait_for(f"level {level}", lambda: ask(member, "levels") == [level] * 5)


def run(site: Site, folder: Path) -> None:
    first, second, third = site.members
    archive = str(folder / "archive")
    for member in site.members:
        site.start(member, OLD)
    ask(first, "create_tenant")
    for _ in range(2):
        site.write(*site.members)
        ask(first, "back_up", archive)
    for member in site.members:
        ask(member, "take_snapshots")
    site.write(*site.members)
    for member in site.members:
        member.kill()

    for member in (first, second):
        site.start(member, NEW)
    site.write(first, second)
    for member in (first, second):
        site.check(member, level=1)
    print("ok two of three directories serve, at feature level 1", flush=True)

    for member in (first, second):
        site.write(member)
        ask(member, "back_up", archive)
    subprocess.run([RAFTCTL, "backups", "verify", archive], check=True, timeout=TIMEOUT_S)
    print("ok their groups are backed up, beside the older backups", flush=True)

    site.start(third, OLD)
    log = folder / f"{first.name}.log"
    first.wait_for("the refusal", lambda: "node 3 has feature level 1" in log.read_text())
    site.write(first, second)
    third.kill()
    print("ok the older node is refused", flush=True)

    site.start(third, NEW)
    site.write(*site.members)
    for member in site.members:
        site.check(member, level=3)
    print("ok the third directory catches up, and the groups reach feature level 3", flush=True)


def main() -> None:
    die_with_parent()
    with work_folder("directories") as folder, Cluster(folder) as cluster:
        run(Site(cluster), folder)


if __name__ == "__main__":
    main()
