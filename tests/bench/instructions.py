"""Counts the user instructions and the messages for one proposal of 16 bytes, with one in flight.
`make bench` runs it, and docs/internals/benchmarks.md describes the method.

The members are those of `raftctl bench`: cli/src/bench/member.rs lists their commands.
"""

import argparse
import contextlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "rig"))
from rig import die_with_parent, wait_for, work_folder  # noqa: E402

# The mode of `raftctl bench` that measures each path.
MODES = {"quick": "callback", "default": "default"}
CALLGRIND = ["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no"]
SAMPLES = 5


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("raftctl", type=Path, help="an optimised build")
    parser.add_argument("--paths", nargs="+", choices=MODES, default=list(MODES))
    parser.add_argument("--proposals", type=int, default=200, help="at least, in each sample")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="where to keep the profiles")
    options = parser.parse_args()

    print("\nfor one proposal of 16 bytes: user instructions, and messages in the cluster")
    print(f"{'path':>8} {'leader':>9} {'spread':>7} {'follower':>9} {'spread':>7} {'messages':>9}")
    for path in options.paths:
        with cluster(options.raftctl, path, []) as (leader, *followers):
            messages = count_messages(leader, followers, options.proposals)
        with cluster(options.raftctl, path, CALLGRIND) as (leader, follower, third):
            of_leader = count_instructions(leader, leader, options)
            # Otherwise the group would go on without the slow follower, which would get batches.
            third.kill()
            of_follower = count_instructions(follower, leader, options)
        print(f"{path:>8} {of_leader} {of_follower} {messages:9.1f}", flush=True)


class Member:
    """A process that answers each command with one line."""

    def __init__(self, command: list[str], path: str, folder: Path) -> None:
        self.path = path
        self.folder = folder
        self.process = subprocess.Popen(
            command,
            cwd=folder,
            # Slow ticks keep heartbeats out of the counts, and a slow leader in office.
            env={**os.environ, "BENCH_MACHINE": path, "BENCH_TICK_MS": "5000"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            preexec_fn=die_with_parent,
        )
        self.address = ""

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def read(self) -> str:
        return self.process.stdout.readline().strip() or sys.exit("a member has exited")

    def ask(self, line: str) -> str:
        self.send(line)
        return self.read()

    def propose(self, count_min: int) -> int:
        """Makes at least `count_min` proposals, one at a time. Returns how many."""
        first, count = int(self.ask("applied")), 0
        while count < count_min:
            self.ask(f"run 16 1 {MODES[self.path]} 0.5")
            count = int(self.ask("applied")) - first
        if self.ask("role") != "Leader":
            sys.exit("the leader has changed: the host is too busy")
        return count

    def tell_callgrind(self, *words: str) -> None:
        command = ["vgdb", f"--pid={self.process.pid}", *words]
        subprocess.run(command, check=True, capture_output=True)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


@contextlib.contextmanager
def cluster(raftctl: Path, path: str, tool: list[str]) -> Iterator[list[Member]]:
    """Three members that run under `tool`, the leader first."""
    with work_folder("instructions") as folder, contextlib.ExitStack() as cleanup:
        members = []
        for node_id in "123":
            command = [*tool, str(raftctl.resolve()), "bench-member", node_id, node_id]
            members.append(Member(command, path, folder))
            cleanup.callback(members[-1].kill)
        for member in members:
            member.address = member.read()
        addresses = [f"{node_id}={it.address}" for node_id, it in enumerate(members, start=1)]
        for member in members:
            member.send(" ".join(["start", *addresses]))
        for member in members:
            member.read()
        leader = wait_for(
            "a leader", lambda: next((it for it in members if it.ask("role") == "Leader"), None)
        )
        yield [leader, *(member for member in members if member is not leader)]


def count_instructions(member: Member, leader: Member, options: argparse.Namespace) -> str:
    """The minimum and the spread of what `member` executes for a proposal, in all its threads."""
    member.tell_callgrind("instrumentation", "on")
    # Translating the code takes so long that it would change the order of events in a sample.
    leader.propose(options.proposals // 10)
    samples = []
    for number in range(1, SAMPLES + 1):
        member.tell_callgrind("zero")
        proposals = leader.propose(options.proposals)
        member.tell_callgrind("dump")
        profile = member.folder / f"callgrind.out.{member.process.pid}.{number}"
        instructions = int(re.findall(r"^totals: (\d+)", profile.read_text(), re.M)[0])
        samples.append((instructions / proposals, proposals, profile))
    member.tell_callgrind("instrumentation", "off")

    # A delay on a busy host only adds work.
    least, proposals, profile = min(samples)
    if options.keep:
        options.keep.mkdir(parents=True, exist_ok=True)
        role = "leader" if member is leader else "follower"
        shutil.copy(profile, options.keep / f"{member.path}-{role}-{proposals}-proposals.out")
    return f"{round(least, -2):9,.0f} {max(samples)[0] / least - 1:7.0%}"


def count_messages(leader: Member, followers: list[Member], proposals_min: int) -> float:
    """The TCP segments with data that all members send for each proposal, at their full speed."""
    ends = [f"{end} {it.address}" for it in (leader, *followers) for end in ("src", "dst")]

    def segments() -> int:
        sockets = subprocess.check_output(["ss", "--tcp", "--info", " or ".join(ends)], text=True)
        return sum(map(int, re.findall(r"\bdata_segs_out:(\d+)", sockets)))

    before = segments()
    proposals = leader.propose(proposals_min)
    return (segments() - before) / proposals


if __name__ == "__main__":
    main()
