# Generated from core/src/types/event.rs by `make generate`: edit that file.
"""What happens to a group."""

import enum
from dataclasses import dataclass

from libraft.codes import Code
from libraft.status import Role


class EventKind(str, enum.Enum):
    """What happened."""

    ROLE = "role"
    """This replica's role changed. See `role` and `term`."""
    LEADER = "leader"
    """The group has a new leader, or none that this replica knows of. See `node_id` and `term`."""
    MEMBERSHIP = "membership"
    """A new membership has taken effect. See `index`."""
    SNAPSHOT_TAKEN = "snapshot_taken"
    """This node took a snapshot of its state machine. See `index` and `bytes`."""
    SNAPSHOT_INSTALLED = "snapshot_installed"
    """This node restored its state machine from a snapshot that another member sent.

    See `index`.
    """
    FAILED = "failed"
    """The group is out of service on this node. The group's status says why."""
    SNAPSHOT_SENDING = "snapshot_sending"
    """This node is sending a snapshot to another node.

    The event is emitted at the start of the transfer, then after every 16 MiB, and at the end. See
    `node_id`, `index`, `bytes` and `total_bytes`.
    """
    SNAPSHOT_RECEIVING = "snapshot_receiving"
    """This node is receiving a snapshot from another node.

    The event is emitted at the start of the transfer, then after every 16 MiB, and at the end. See
    `node_id`, `index`, `bytes` and `total_bytes`.
    """
    WARNING = "warning"
    """The warning in the group's status appeared, changed or disappeared.

    A warning is a problem that keeps this replica from working normally.
    """
    SNAPSHOT_STALLED = "snapshot_stalled"
    """A snapshot transfer to or from this node has made no progress for 10 seconds.

    It continues if the other node responds within `snapshot_transfer_timeout_ms`. See `node_id`,
    `index`, `bytes` and `total_bytes`.
    """
    SNAPSHOT_INTERRUPTED = "snapshot_interrupted"
    """A snapshot transfer to or from this node failed.

    The leader retries, and the transfer resumes from the data already received. See `node_id`,
    `index`, `bytes`, `total_bytes` and `code`.
    """
    STATE_DIFFERS = "state_differs"
    """This member's state differs from that of other members after applying the same entries.

    If no majority has equal states, the event is emitted for each member. See
    `state_comparison_interval_ms`. See `node_id` and `index`.
    """

    __str__ = str.__str__


@dataclass(frozen=True)
class Event:
    """Something that happened to a group on this node.

    Fields that do not belong to this kind of event are 0 or None.
    """

    kind: EventKind
    """What happened."""
    role: Role | None = None
    """The replica's new role."""
    term: int = 0
    """The current term."""
    index: int = 0
    """The index that the event is about: the snapshot's, the one since which the membership is
    in force, or the one at which states were compared.
    """
    node_id: int = 0
    """The leader; the node that sends or receives the snapshot; or the one whose state differs.

    0 if there is none.
    """
    bytes: int = 0
    """The size of the snapshot; during a transfer, the bytes sent or received so far."""
    total_bytes: int = 0
    """The size of the snapshot in transfer.

    0 if it is unknown, because an on-disk state machine writes it while it is sent.
    """
    code: Code | None = None
    """The cause. The log of the process has the message."""
