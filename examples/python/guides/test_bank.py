"""Tests of bank.py. Run them with pytest."""

from bank import Bank
from libraft.sqlite import Database, decode_result, encode_command
from libraft.testing import entries


def test_a_charge_returns_the_balance(tmp_path):
    machine = Bank(tmp_path / "bank.db")
    machine.open()
    [result] = machine.apply(entries(encode_command({"name": "alice", "cents": 300})))
    assert decode_result(result) == 700
    machine.destroy()


def test_a_job_that_is_repeated_through_another_member_charges_once(libraft_cluster):
    def start(node):
        machine = Bank(node.directory / "bank.db")
        return Database(node.start_group(1, machine), machine)

    cluster = libraft_cluster(start)
    job = {"key": "order-17", "since": cluster[1].mark()}
    command = {"name": "alice", "cents": 300}
    for bank in (cluster[1], cluster[2]):
        assert bank.propose(command, idempotency_key=job["key"], since=job["since"]) == 700
