"""Clusters: three nodes and more, in one process."""

import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import libraft
import pytest
from conftest import TIMEOUT_S, Counter, OpenNode, fails, wait_for
from libraft import Change

KEY = libraft.generate_cluster_key()


class Member:
    def __init__(self, open_node: OpenNode, node_id: int) -> None:
        # 20 s, so that a busy host or a slow sync does not move the leadership.
        self.node = open_node(node_id, election_ticks=1000, cluster_key=KEY)
        self.machine = Counter()
        self.group: libraft.Group

    def start(self, members: dict[int, str], **options: Any) -> None:
        options.setdefault("proposal_timeout_ms", 60_000)
        self.group = self.node.start_group(1, self.machine, initial_members=members, **options)


def cluster(open_node: OpenNode, count: int, **options: Any) -> dict[int, Member]:
    members = {node_id: Member(open_node, node_id) for node_id in range(1, count + 1)}
    addresses = {node_id: member.node.status().address for node_id, member in members.items()}
    for member in members.values():
        member.start(addresses, **options)
    for member in members.values():
        member.group.wait_ready(TIMEOUT_S).result()
    return members


@pytest.fixture
def trio(open_node: OpenNode) -> dict[int, Member]:
    return cluster(open_node, 3)


def leader_of(members: dict[int, Member]) -> int:
    found: list[int] = []

    def find() -> bool:
        for node_id, member in members.items():
            if member.group.status().role == libraft.Role.LEADER:
                found.append(node_id)
        return bool(found)

    wait_for(find)
    return found[0]


def test_what_one_proposes_all_apply(trio: dict[int, Member]) -> None:
    for member in trio.values():
        member.group.propose(b"x").result()
    for member in trio.values():
        member.group.read_index().result()
        assert member.machine.count == 3


def test_leadership_moves_where_it_is_asked_to(trio: dict[int, Member]) -> None:
    for to in (1, 2, 3, 1):
        leader = leader_of(trio)
        if leader != to:
            trio[leader].group.transfer_leadership(to).result()
            wait_for(lambda to=to: leader_of(trio) == to)  # type: ignore[misc]
    follower = trio[2].group
    with fails(libraft.Code.NOT_LEADER) as caught:
        follower.transfer_leadership(3).result()
    assert caught.value.leader is not None
    assert caught.value.leader.node_id == 1
    assert str(caught.value).endswith(f"(leader: node 1 at {caught.value.leader.address})")


def test_members_come_and_go(trio: dict[int, Member], open_node: OpenNode) -> None:
    leader = trio[leader_of(trio)].group
    leader.propose_batch([b"x"] * 5).result()
    newcomer = Member(open_node, 4)
    newcomer.start({})
    address = newcomer.node.status().address
    leader.change_membership([Change.add_learner(4, address)]).result()
    assert {m.node_id: m.role for m in leader.members()}[4] == libraft.MemberRole.LEARNER
    newcomer.group.wait_ready(TIMEOUT_S).result()
    assert newcomer.machine.count == 5
    leader.change_membership(iter([Change.promote(4)])).result()
    assert {m.node_id: m.role for m in leader.members()}[4] == libraft.MemberRole.VOTER
    gone = next(node_id for node_id in trio if trio[node_id].group is not leader)
    leader.change_membership([Change.demote(4), Change.remove(gone)]).result()
    assert gone not in {member.node_id for member in leader.members()}
    with fails(libraft.Code.UNKNOWN_MEMBER):
        leader.change_membership([Change.promote(9)]).result()
    with fails(libraft.Code.ADDRESS_INVALID):
        leader.change_membership([Change.add_voter(5, "")]).result()
    with fails(libraft.Code.MEMBERSHIP_INVALID):
        leader.change_membership([Change.remove(m.node_id) for m in leader.members()]).result()
    with pytest.raises(libraft.ArgumentTypeError, match="must be a libraft.Change, not tuple"):
        leader.change_membership([("promote", 4)])  # type: ignore[list-item]
    with pytest.raises(libraft.ArgumentTypeError, match="a list of libraft.Change, not int"):
        leader.change_membership(4)  # type: ignore[arg-type]


def test_metrics_report_the_leader_and_the_calls(trio: dict[int, Member]) -> None:
    leader = trio[leader_of(trio)]
    leader.group.propose_batch([b"x", b"y"]).result()
    lines = leader.node.metrics().splitlines()
    assert 'libraft_group_is_leader{group="1"} 1' in lines
    assert 'libraft_group_call_seconds_count{group="1"} 1' in lines


def test_health_reports_whether_a_node_serves_and_why_not(trio: dict[int, Member]) -> None:
    leader = leader_of(trio)
    node, other = trio[leader].node, trio[leader % 3 + 1].node
    wait_for(lambda: node.health() == libraft.Health(healthy=True, can_stop=True, problems=[]))
    other.close()
    assert not other.health()
    assert other.health().problems == ["the node was closed"]
    wait_for(lambda: not node.health().can_stop)
    sick = [member.node_id for member in trio[leader].group.members() if member.problem]
    assert sick == [leader % 3 + 1]


def test_the_cluster_key_is_changed_while_the_cluster_works(trio: dict[int, Member]) -> None:
    new = libraft.generate_cluster_key()
    # Accept the new key everywhere, then use it everywhere, then refuse the old one.
    for keys in (f"{KEY} {new}", f"{new} {KEY}", new):
        for member in trio.values():
            member.node.set_credentials(libraft.ClusterKey(keys))
            member.group.propose(b"x").result()
    assert KEY not in repr(libraft.ClusterKey(KEY))
    node = trio[1].node
    assert node.status().certificate_expires_seconds == 0
    with fails(libraft.Code.INVALID_ARGUMENT, match="no-such.pem"):
        node.set_credentials(libraft.Certificate("no-such.pem", "no-such.pem", "no-such.pem"))
    with pytest.raises(libraft.ArgumentTypeError, match="a ClusterKey or a Certificate, not str"):
        node.set_credentials(new)  # type: ignore[arg-type]
    with pytest.raises(libraft.ArgumentTypeError, match="separated by spaces, must be a str"):
        node.set_credentials(libraft.ClusterKey([new]))  # type: ignore[arg-type]


@pytest.mark.parametrize("form", [Path, str, Path.read_bytes, Path.read_text])
def test_a_certificate_is_given_as_paths_or_as_contents(
    open_node: OpenNode, tmp_path: Path, form: Callable[[Path], Any]
) -> None:
    (tmp_path / "names").write_text("subjectAltName=URI:spiffe://tests/1")
    for command in (
        "req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=ca",
        "req -new -newkey ed25519 -nodes -keyout 1.key -out 1.csr -subj /CN=1",
        "x509 -req -in 1.csr -CA ca.pem -CAkey ca.key -set_serial 1 -extfile names -out 1.pem",
    ):
        subprocess.run(["openssl", *command.split()], cwd=tmp_path, check=True)
    files = {"certificate": "1.pem", "private_key": "1.key", "authorities": "ca.pem"}
    parts = {option: form(tmp_path / name) for option, name in files.items()}
    node = open_node(1, certificate_name="spiffe://tests/{node_id}", **parts)
    assert node.status().certificate_expires_seconds > 0
    node.set_credentials(libraft.Certificate(**parts))
    parts["private_key"] = b"\x30\x82 in DER."
    with fails(libraft.Code.INVALID_ARGUMENT, match="`private_key` is not the content"):
        node.set_credentials(libraft.Certificate(**parts))
    with pytest.raises(libraft.ArgumentTypeError, match="bytes or os.PathLike, not int"):
        open_node(2, certificate=7)


def test_a_node_proves_itself_with_the_first_of_its_cluster_keys_and_accepts_all(
    open_node: OpenNode,
) -> None:
    new, unknown = libraft.generate_cluster_key(), libraft.generate_cluster_key()
    nodes = {
        1: open_node(1, tick_ms=100, cluster_keys=[KEY, new, unknown]),
        2: open_node(2, tick_ms=100, cluster_keys=(new, KEY)),
    }
    members = {node_id: node.status().address for node_id, node in nodes.items()}
    groups = [node.start_group(1, Counter(), initial_members=members) for node in nodes.values()]
    for group in groups:
        group.wait_ready(TIMEOUT_S).result()


def test_wrong_cluster_keys_are_refused_and_not_shown(open_node: OpenNode) -> None:
    wrong: list[tuple[dict[str, Any], str]] = [
        ({"cluster_keys": [KEY], "cluster_key": KEY}, "both `cluster_keys` and `cluster_key`"),
        ({"cluster_keys": [KEY, KEY[:-1]]}, "key 2 of 2 in `cluster_keys` cannot be used"),
        ({"cluster_keys": [KEY, None]}, "item 2 of 2 in `cluster_keys` must be a str"),
        ({"cluster_keys": KEY}, "must be a list of str, not str"),
        ({"cluster_keys": {KEY}}, "must be a list of str, not set"),
    ]
    for options, message in wrong:
        with fails(libraft.Code.INVALID_ARGUMENT, match=message) as raised:
            open_node(1, **options)
        assert KEY[14:22] not in str(raised.value)


def test_without_a_majority_a_proposal_ends_with_a_timeout_of_unknown_outcome(
    open_node: OpenNode,
) -> None:
    members = cluster(open_node, 2, proposal_timeout_ms=300)
    leader = leader_of(members)
    (other,) = set(members) - {leader}
    members[other].node.close()
    with pytest.raises(libraft.OutcomeUnknownError) as caught:
        members[leader].group.propose(b"x").result(TIMEOUT_S)
    assert caught.value.code == libraft.Code.TIMEOUT
