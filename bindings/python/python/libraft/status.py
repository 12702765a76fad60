# Generated from core/src/types/status.rs by `make generate`: edit that file.
"""The status of nodes and groups."""

import enum
from dataclasses import dataclass

from libraft.codes import Leader
from libraft.errors import Error


class Role(str, enum.Enum):
    """The role of a replica in its group."""

    FORMING = "forming"
    """The group is forming or starting, or this node waits to be added."""
    FOLLOWER = "follower"
    """Follows a leader."""
    PRE_CANDIDATE = "pre_candidate"
    """Asks the other voters whether they would vote for it."""
    CANDIDATE = "candidate"
    """Asks the other voters for their votes."""
    LEADER = "leader"
    """Leads the group."""
    LEARNER = "learner"
    """Receives all entries but does not vote."""
    STOPPED = "stopped"
    """Stopped: by the program, by a failure, or because it was removed from the group."""

    __str__ = str.__str__


class MemberRole(str, enum.Enum):
    """Whether a member votes."""

    VOTER = "voter"
    """Votes."""
    LEARNER = "learner"
    """Receives all entries but does not vote."""
    OUTGOING = "outgoing"
    """Still votes. The membership change in progress demotes or removes it."""

    __str__ = str.__str__


@dataclass(frozen=True)
class NodeStatus:
    """The status of a node."""

    cluster: str
    """The cluster's name."""
    node_id: int
    """This node's id."""
    incarnation: str
    """Identifies this data directory.

    If the directory is emptied, the node gets a new incarnation.
    """
    boot_counter: int
    """How many times the data directory has been opened."""
    address: str
    """The address that other nodes connect to, with the actual port."""
    groups: int
    """How many groups run on this node."""
    connected_peers: int
    """How many other nodes are connected now."""
    refused_frames: int
    """How many frames (messages between nodes) were refused since the node was opened."""
    refused_connections: int
    """How many connections were refused since the node was opened."""
    journal_bytes: int
    """The size of the journal's files in bytes."""
    checkpoint_bytes: int
    """The size of the checkpoint store in bytes.

    It holds the entries that were moved out of the journal. 0 if the program has supplied a store
    of its own.
    """
    segments: int
    """How many journal segments are in use."""
    full: bool
    """Whether new entries are refused because the disk is full."""
    failure: Error | None
    """The error that put the whole node out of service, if there is one."""
    free_bytes: int
    """Free space on the disk of the log in bytes, as last measured."""
    free_bytes_min: int
    """The free space that the log leaves on its disk, in bytes.

    New entries are refused if they would use it.
    """
    snapshot_bytes: int
    """The size of the snapshots in bytes."""
    disk_wait_ms: int
    """How long the current write to the disk has taken so far, in milliseconds.

    0 if there is none.
    """
    certificate_expires_seconds: int
    """When the certificate of this node expires, in seconds since the Unix epoch.

    0 if it never does, as with `cluster_key`.
    """
    sending_snapshots: int
    """How many snapshots this node is sending."""
    waiting_snapshots: int
    """How many more wait for their turn: see `snapshot_transfers_max`."""
    sleeping_groups: int
    """How many of its groups sleep, because they are idle."""
    led_groups: int
    """How many of its groups this node leads."""
    drained: bool
    """Whether the node keeps leadership away from itself: see `drain`."""


@dataclass(frozen=True)
class GroupStatus:
    """The status of a group's replica on this node.

    The term and the indexes are 0 until the group has read its log, shortly after its start.
    """

    group_id: int
    """The group's id."""
    raft_id: int
    """This replica's number within the group, which is never reused.

    0 while the node waits to be added.
    """
    formation: str
    """Identifies this formation of the group.

    A group that is formed again gets a new one. Zero while the group forms.
    """
    term: int
    """The current term."""
    first_index: int
    """The index of the first entry in the log."""
    last_index: int
    """The index of the last entry in the log."""
    commit_index: int
    """The index of the last committed entry, as far as this replica knows."""
    applied_index: int
    """The index up to which the state machine has applied the log."""
    snapshot_index: int
    """The index of the newest snapshot; 0 if there is none."""
    pending_proposals: int
    """How many calls of this node to the group are pending: proposals, reads and others."""
    pending_bytes: int
    """Bytes of the pending proposals."""
    leader: Leader | None
    """The leader, if it is known."""
    role: Role
    """The role of this replica in the group."""
    failure: Error | None
    """The error that stopped the group on this node, if there is one."""
    warning: Error | None
    """A problem that keeps this replica from working normally, if there is one.

    The replica keeps running, and the warning clears when the problem is resolved.
    """
    received_snapshot_bytes: int
    """How many bytes of a snapshot this node has received from another member so far.

    0 if no transfer is in progress.
    """
    received_snapshot_total_bytes: int
    """The size of that snapshot in bytes.

    0 if it is unknown, because an on-disk state machine writes it while it is sent.
    """
    compared_index: int
    """The last index at which the states of all members were compared and found equal.

    0 if there is none.
    """
    machine_version: int
    """The active version of the state machine: see `machine_version`."""
    feature_level: int
    """The feature level of the group: which extensions of the log and message formats it uses.

    It rises when the group first needs a newer one, and every member's libraft supports it.
    """
    failures_tolerated: int
    """How many more voters may fail before the group becomes unavailable, as last reported by the
    leader.

    0 if there is no leader.
    """
    healthy: bool
    """Whether this replica is in service: it is a member, has a working leader, has caught up, and
    has no warning.

    If not, the node's health gives the reason.
    """
    can_stop: bool
    """Whether the group remains available if this replica stops now.

    False for a voter that knows no leader.
    """
    pending_change: str
    """A human-readable description of the membership changes that were requested on this node or
    initiated by it, and of what they are waiting for.

    Empty if there are none. Only a leader has any.
    """
    backup_index: int
    """The index of the newest backup in `backup_to` that was verified.

    Only the leader knows it; on other members it is 0.
    """
    backup_age_ms: int
    """How long ago a verified backup in `backup_to` was last known to hold the current state, in
    milliseconds.

    It stays low while the group is idle. If no backup is known, this is the time since the member
    became the leader. Only the leader knows it; on other members it is 0.
    """
    backup_failure: Error | None
    """Why the last scheduled backup or prune failed, if it did.

    It is retried. Only the leader knows it.
    """
    has_predecessor: bool
    """Whether this formation began with a restore or a recovery.

    An earlier formation may then have acknowledged entries that this one lacks. False until the
    replica knows its members.
    """


@dataclass(frozen=True)
class Member:
    """A member of a group."""

    raft_id: int
    """The replica's number within the group, which is never reused."""
    node_id: int
    """The node's id."""
    incarnation: str
    """Identifies the node's data directory.

    If the directory is emptied, the node gets a new incarnation.
    """
    address: str
    """The address that the node advertises."""
    role: MemberRole
    """Whether the member votes."""
    match_index: int
    """The index of the last entry that is known to be in the member's log.

    Only the leader knows it; on other members it is 0.
    """
    applied_index: int
    """The index up to which the member's state machine has applied the log, as the member last
    reported.

    Only the leader knows it; on other members it is 0.
    """
    last_contact_ms: int
    """How long ago the leader last heard from the member, in milliseconds.

    Only the leader knows it; on other members it is 0.
    """
    sent_snapshot_bytes: int
    """How many bytes of a snapshot this node has sent to the member so far.

    0 if no transfer is in progress.
    """
    sent_snapshot_total_bytes: int
    """The size of that snapshot in bytes.

    0 if it is unknown, because an on-disk state machine writes it while it is sent.
    """
    different_at_index: int
    """The index at which the member's state was last found to differ from that of other members.

    0 if there is none.
    """
    text: str
    """The application-defined text of the member: its `member_text`."""
    machine_version: int
    """The newest version of the state machine that the member supports, as it last reported: its
    `machine_version`.
    """
    feature_level: int
    """The highest feature level that the member's libraft supports, as the member last reported.

    Only the leader knows it; on other members it is 0.
    """
    problem: str
    """The member's problem, as a human-readable phrase that follows its name: "is behind".

    Empty if there is none. Only the leader knows it; on other members it is empty.
    """
