"""Tools for the tests of your program: a cluster in one process, and entries for `apply`.

    def test_the_count_survives_the_leader(libraft_cluster):
        cluster = libraft_cluster(lambda node: node.start_group(1, Counter()))
        cluster[1].propose(b"+1").result()
        cluster.stop(cluster.leader())
        assert cluster[cluster.leader()].propose(b"+1").result().value == b"2"

pytest finds the fixture `libraft_cluster` once libraft is installed. `Cluster` and `AsyncCluster`
need no test framework.
"""

import datetime
from typing import Any

from libraft._libraft import Entry, allow_test_clock
from libraft.calls import Group
from libraft.catalog import AnyMachine
from libraft.machine import _alarm_of
from libraft.testing.async_cluster import AsyncCluster
from libraft.testing.cluster import Cluster, ClusterNode

__all__ = ["AsyncCluster", "Cluster", "ClusterNode", "advance_clock", "entries", "wake_time_ms"]


def entries(
    *data: bytes,
    first_index: int = 1,
    term: int = 1,
    machine_version: int = 0,
    time_ms: int = 0,
    is_effect: bool = False,
) -> list[Entry]:
    """Returns entries with consecutive indexes, to call a state machine's `apply` directly."""
    numbers = {"term": term, "machine_version": machine_version, "time_ms": time_ms}
    return [
        Entry(one, index=index, is_effect=is_effect, **numbers)
        for index, one in enumerate(data, first_index)
    ]


def advance_clock(group: Group, delay: float | datetime.timedelta) -> Any:
    """Experimental: moves the clock of a replicated object forwards, by seconds, for good.

    Returns a future, which completes when the timers that are due have run. The group's leader must
    be in this process.
    """
    allow_test_clock()
    seconds = delay.total_seconds() if isinstance(delay, datetime.timedelta) else delay
    return group.propose(b"advance the clock by %d" % round(seconds * 1000), idempotent=True)


def wake_time_ms(machine: AnyMachine) -> int | None:
    """Experimental: the time that a state machine has asked for with `wake_at`, if any."""
    return _alarm_of(machine).time_ms()
