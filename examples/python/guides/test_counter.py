"""Tests of counter.py. Run them with pytest."""

from counter import Counter
from libraft.testing import entries


def test_each_entry_adds_one():
    assert Counter().apply(entries(b"+1", b"+1")) == [b"1", b"2"]


def start(node):
    return node.start_group(1, Counter())


def test_the_count_survives_the_loss_of_the_leaders_disk(libraft_cluster):
    cluster = libraft_cluster(start)
    leader = cluster.leader()
    cluster[leader].propose(b"+1").result()
    cluster.empty(leader)
    cluster.start(leader)
    assert cluster[leader].propose(b"+1").result().value == b"2"


def test_a_snapshot_has_the_whole_state(libraft_cluster):
    cluster = libraft_cluster(start)
    cluster[1].propose(b"+1").result()
    cluster.wait_ready()
    for node_id in (1, 2):
        cluster[node_id].take_snapshot().result()
    cluster.empty(3)
    cluster.start(3)
    assert cluster[3].propose(b"+1").result().value == b"2"
