# Generated from core/src/types/error.rs by `make generate`: edit that file.
"""What errors have: a code, an outcome, and perhaps a leader."""

import enum
from dataclasses import dataclass


class Code(enum.IntEnum):
    """The cause of an error. The numbers never change."""

    INVALID_ARGUMENT = 101
    """An argument is missing, out of range, or contradicts another."""
    INVALID_HANDLE = 102
    """A handle was freed, was never valid, or is of another kind. Only C has handles."""
    INVALID_SIZE = 103
    """The size in a struct is invalid, or the struct uses fields that this version of the library
    does not know.

    Only C has such structs.
    """
    INVALID_UTF8 = 104
    """A string is not valid UTF-8."""
    EMPTY_PROPOSAL = 105
    """A proposal is empty. It needs at least one byte."""
    TOO_LARGE = 106
    """A proposal, a batch, or the result that the state machine returned, is larger than
    allowed.
    """
    WOULD_DEADLOCK = 107
    """A blocking call was made in a callback, or on another thread of the library, where it
    would deadlock.
    """
    FORKED = 108
    """This process was forked from one that had opened a node.

    It cannot use that node, nor open another one. Fork before you open a node, or call exec in the
    child.
    """
    INSECURE_ADDRESS = 109
    """The address to listen on is not loopback, and connections are neither encrypted nor
    authenticated.

    Set `insecure_transport` to allow this.
    """
    UNSUPPORTED = 110
    """This kind of state machine, or this build of the library, does not support the operation."""
    NOT_LEADER = 201
    """Only the leader can do this, and this replica is not the leader.

    The error names the leader if it is known.
    """
    NO_LEADER = 202
    """The group has no leader at present.

    A majority of its voters must run and reach each other to elect one.
    """
    BUSY = 203
    """Too many calls or entries are pending, uncommitted or unapplied.

    Wait for completions, then try again.
    """
    TIMEOUT = 204
    """The call took longer than its timeout.

    A proposal may still be applied later: the outcome says whether that is possible.
    """
    OVERWRITTEN = 205
    """A new leader took over before the membership change was committed, so the change was not
    made.

    Retry it on the new leader.
    """
    OUTCOME_LOST = 206
    """This replica cannot determine the outcome of the proposal, because it received a snapshot
    instead of the entries.

    The proposal may have been applied.
    """
    FORMING = 207
    """The group is still forming: some of its initial members have not connected to each other
    yet.
    """
    GROUP_NOT_FOUND = 301
    """There is no such group on this node."""
    GROUP_EXISTS = 302
    """The group already runs on this node."""
    MEMBERSHIP_INVALID = 303
    """The membership change is impossible.

    For example, it would leave no voter, or add a member twice.
    """
    MEMBERSHIP_BUSY = 304
    """Another membership change is still in progress."""
    UNKNOWN_MEMBER = 305
    """The node is not a member of the group."""
    INITIAL_MEMBERS_CONFLICT = 306
    """The only initial member is another node, or the initial members contradict the data
    directory.

    Or they name only this node, and the group has other members, or is asked to add one.
    """
    REMOVED = 307
    """This replica was removed from the group.

    If its node is added again, the replica resumes automatically.
    """
    IO = 401
    """A file could not be read or written."""
    NO_SPACE = 402
    """The disk is full. Service resumes automatically when space is available."""
    CORRUPTED = 403
    """A file is damaged. The message names the file and the position."""
    DIRECTORY_IN_USE = 404
    """Another process, or another node of this process, has the data directory open."""
    WRONG_IDENTITY = 405
    """The data directory belongs to another cluster or to another node, or the checkpoint store
    does not match it.
    """
    NEWER_FORMAT = 406
    """The data directory was written by a newer version of libraft."""
    PERMISSION_DENIED = 407
    """This user may not read or write the data directory."""
    STORAGE_FAILED = 408
    """Data could not be written durably.

    The node no longer votes or acknowledges entries: close it, and check the disk.
    """
    NOT_FOUND = 409
    """The storage has no object with this name, or the archive has no such backup."""
    RESOURCE_EXHAUSTED = 410
    """The process or its host is short of file descriptors, memory or threads.

    Service resumes automatically when they are available.
    """
    APPLY_FAILED = 501
    """`apply` failed, and the group stopped on this node.

    Every member applies the same entry, so `apply` fails on all of them, and again after a restart.
    Check a command before you propose it, and let `apply` return errors as results.
    """
    OPEN_FAILED = 502
    """`open` of the state machine failed, so the group did not start on this node."""
    MACHINE_AHEAD = 503
    """The state machine has applied entries that this node's log does not hold."""
    SAVE_FAILED = 504
    """`prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot.

    The group continues.
    """
    RESTORE_FAILED = 505
    """`restore_snapshot` failed, or took too long. The group stopped on this node."""
    SYNC_FAILED = 506
    """`sync` of the state machine failed, and the group stopped on this node."""
    ADDRESS_IN_USE = 601
    """The address to listen on is in use."""
    ADDRESS_INVALID = 602
    """An address has the wrong form, or its host name cannot be resolved."""
    UNREACHABLE = 603
    """Another node could not be reached. The call had no effect."""
    HANDSHAKE_REFUSED = 604
    """A connection was refused during the handshake, because the nodes do not belong together.

    The message says why.
    """
    CLOSED = 701
    """The node is closed, or was closed while the call was pending."""
    STOPPED = 702
    """The group is stopped, or was stopped while the call was pending."""
    COMPACTED = 801
    """The revision was compacted. Read the current state, and continue from its revision."""
    FUTURE_REVISION = 802
    """The store has not reached the revision yet."""
    QUOTA_EXCEEDED = 803
    """The write would exceed the quota of the store, or its table of idempotency keys is full.

    Delete keys, wait for compaction or expiry, or raise the limit.
    """
    LEASE_LOST = 804
    """The lease has expired or was revoked, or its holder could not renew it in time."""
    IDEMPOTENCY_CONFLICT = 805
    """The idempotency key was already used for a different transaction."""
    PANICKED = 901
    """The library panicked, which is a defect.

    The call failed, or the group is out of service. Please report it.
    """
    INTERNAL = 902
    """The library detected a state that should be impossible, which is a defect.

    Please report it.
    """


class Outcome(str, enum.Enum):
    """Whether a call had an effect."""

    APPLIED = "applied"
    """The proposal was committed and applied. An error never has this outcome."""
    REJECTED = "rejected"
    """The call had no effect, and never will have one. It is safe to retry."""
    UNKNOWN = "unknown"
    """The call may have taken effect, or may still do so.

    Check the state machine before you retry.
    """

    __str__ = str.__str__


@dataclass(frozen=True)
class Leader:
    """The leader of a group, as far as this node knows."""

    node_id: int
    """The leader's node id."""
    address: str
    """The address that the leader advertises to its peers."""
