"""Clients of counter.py. Run these with pytest."""

import libraft
import pytest
from counter import Counter

CLUSTER_KEY = libraft.generate_cluster_key()


@pytest.fixture
def access(tmp_path):
    """Runs a counter as group 7. Yields the addresses and a key file."""
    key_file = tmp_path / "web.key"
    key_file.write_text(libraft.generate_client_key(CLUSTER_KEY, "shop", "web", "write", 3600))
    options = {"cluster": "shop", "node_id": 1, "cluster_key": CLUSTER_KEY, "clients_max": 8}
    with libraft.Node.open(directory=tmp_path / "node", **options) as node:
        members = {1: node.status().address}
        node.start_group(7, Counter(), initial_members=members).wait_ready().result()
        yield list(members.values()), str(key_file)


def test_a_client_watches_a_query(access):
    client = libraft.Client.connect(*access)
    with client.watch(7, b"") as answers:
        assert next(answers).value == b"0"
        client.propose(7, b"+1")
        assert next(answers).value == b"1"


def test_an_addition_that_is_repeated_counts_once_and_another_entry_is_refused(access):
    with libraft.Client.connect(*access) as client:
        for _ in range(2):
            assert client.propose(7, b"+1", idempotency_key="visit-17").value == b"1"
        with pytest.raises(libraft.RefusedError):
            client.propose(7, b"+2")
