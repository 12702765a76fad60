# Generated from core/src/types/error.rs by `make generate`: edit that file.
"""The exceptions: one for each code."""

import builtins

from libraft.codes import Code
from libraft.errors import Error

__all__ = [
    "AddressInUseError",
    "AddressInvalidError",
    "ApplyFailedError",
    "ArgumentTypeError",
    "BusyError",
    "ClosedError",
    "CorruptedError",
    "DirectoryInUseError",
    "EmptyProposalError",
    "ForkedError",
    "FormingError",
    "GroupExistsError",
    "GroupNotFoundError",
    "HandshakeRefusedError",
    "InitialMembersConflictError",
    "InsecureAddressError",
    "InternalError",
    "InvalidArgumentError",
    "InvalidHandleError",
    "InvalidSizeError",
    "InvalidUtf8Error",
    "IoError",
    "MachineAheadError",
    "MembershipBusyError",
    "MembershipInvalidError",
    "NewerFormatError",
    "NoLeaderError",
    "NoSpaceError",
    "NotFoundError",
    "NotLeaderError",
    "OpenFailedError",
    "OutcomeLostError",
    "OverwrittenError",
    "PanickedError",
    "PermissionDeniedError",
    "RemovedError",
    "RestoreFailedError",
    "SaveFailedError",
    "StoppedError",
    "StorageFailedError",
    "SyncFailedError",
    "TimeoutError",
    "TooLargeError",
    "UnknownMemberError",
    "UnreachableError",
    "UnsupportedError",
    "WouldDeadlockError",
    "WrongIdentityError",
]


class InvalidArgumentError(Error, ValueError):
    """An argument is missing, out of range, or contradicts another."""

    code = Code.INVALID_ARGUMENT


class ArgumentTypeError(InvalidArgumentError, TypeError):
    """An argument is of the wrong type, or missing."""


class InvalidHandleError(Error):
    """A handle was freed, was never valid, or is of another kind. Only C has handles."""

    code = Code.INVALID_HANDLE


class InvalidSizeError(Error):
    """The size in a struct is invalid, or the struct uses fields that this version of the library
    does not know.

    Only C has such structs.
    """

    code = Code.INVALID_SIZE


class InvalidUtf8Error(Error, ValueError):
    """A string is not valid UTF-8."""

    code = Code.INVALID_UTF8


class EmptyProposalError(Error, ValueError):
    """A proposal is empty. It needs at least one byte."""

    code = Code.EMPTY_PROPOSAL


class TooLargeError(Error, ValueError):
    """A proposal, or the result that the state machine returned for it, is larger than allowed."""

    code = Code.TOO_LARGE


class WouldDeadlockError(Error):
    """A call that blocks was made in a callback, or on another thread of the library.

    It would wait for itself.
    """

    code = Code.WOULD_DEADLOCK


class ForkedError(Error):
    """This process was forked from one that had opened a node.

    It cannot use that node, nor open another one. Fork before you open a node, or call exec in the
    child.
    """

    code = Code.FORKED


class InsecureAddressError(Error):
    """The address to listen on is not loopback, and connections are neither encrypted nor
    authenticated.

    Set `insecure_transport` to allow this.
    """

    code = Code.INSECURE_ADDRESS


class UnsupportedError(Error):
    """This kind of state machine, or this build of the library, does not support the operation."""

    code = Code.UNSUPPORTED


class NotLeaderError(Error):
    """Only the leader can do this, and this replica is not the leader.

    The error names the leader if it is known.
    """

    code = Code.NOT_LEADER


class NoLeaderError(Error):
    """The group has no leader at present.

    A majority of its voters must run and reach each other to elect one.
    """

    code = Code.NO_LEADER


class BusyError(Error):
    """Too much is pending, uncommitted or not applied yet. Wait for completions, then try again."""

    code = Code.BUSY


class TimeoutError(Error, builtins.TimeoutError):
    """The call took longer than its timeout.

    A proposal may still be applied later: the outcome says whether that is possible.
    """

    code = Code.TIMEOUT


class OverwrittenError(Error):
    """A new leader took over before the membership change was committed, so the change was not
    made.

    Ask the new leader to make it.
    """

    code = Code.OVERWRITTEN


class OutcomeLostError(Error):
    """This replica cannot know what became of the proposal, because it received a snapshot instead
    of the entries.

    The proposal may have been applied.
    """

    code = Code.OUTCOME_LOST


class FormingError(Error):
    """The group is still forming: some of its initial members have not connected to each other
    yet.
    """

    code = Code.FORMING


class GroupNotFoundError(Error):
    """There is no such group on this node."""

    code = Code.GROUP_NOT_FOUND


class GroupExistsError(Error):
    """The group already runs on this node."""

    code = Code.GROUP_EXISTS


class MembershipInvalidError(Error):
    """The membership change is impossible.

    For example, it would leave no voter, or add a member twice.
    """

    code = Code.MEMBERSHIP_INVALID


class MembershipBusyError(Error):
    """Another membership change is still in progress."""

    code = Code.MEMBERSHIP_BUSY


class UnknownMemberError(Error):
    """The node is not a member of the group."""

    code = Code.UNKNOWN_MEMBER


class InitialMembersConflictError(Error):
    """The initial members do not include this node, or they contradict what the data directory
    holds.

    Or they name only this node, and the group has other members, or is asked to add one.
    """

    code = Code.INITIAL_MEMBERS_CONFLICT


class RemovedError(Error):
    """This replica was removed from the group.

    If its node is added again, the replica resumes by itself.
    """

    code = Code.REMOVED


class IoError(Error, OSError):
    """A file could not be read or written."""

    code = Code.IO


class NoSpaceError(Error, OSError):
    """The disk is full. Service resumes by itself when there is space again."""

    code = Code.NO_SPACE


class CorruptedError(Error):
    """A file is damaged. The message names the file and the place."""

    code = Code.CORRUPTED


class DirectoryInUseError(Error):
    """Another process, or another node of this process, has the data directory open."""

    code = Code.DIRECTORY_IN_USE


class WrongIdentityError(Error):
    """The data directory belongs to another cluster or to another node."""

    code = Code.WRONG_IDENTITY


class NewerFormatError(Error):
    """The data directory was written by a newer version of libraft."""

    code = Code.NEWER_FORMAT


class PermissionDeniedError(Error, PermissionError):
    """This user may not read or write the data directory."""

    code = Code.PERMISSION_DENIED


class StorageFailedError(Error):
    """Data could not be written durably.

    The node no longer votes or acknowledges entries: close it, and check the disk.
    """

    code = Code.STORAGE_FAILED


class NotFoundError(Error):
    """The storage has no object of this name, or the archive no such backup."""

    code = Code.NOT_FOUND


class ApplyFailedError(Error):
    """`apply` failed, and the group stopped on this node.

    Every member applies the same entry, so `apply` fails on all of them, and again after a restart.
    Check a command before you propose it, and let `apply` return errors as results.
    """

    code = Code.APPLY_FAILED


class OpenFailedError(Error):
    """`open` of the state machine failed, so the group did not start on this node."""

    code = Code.OPEN_FAILED


class MachineAheadError(Error):
    """The state machine has applied entries that this node's log does not hold."""

    code = Code.MACHINE_AHEAD


class SaveFailedError(Error):
    """`prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot.

    The group continues.
    """

    code = Code.SAVE_FAILED


class RestoreFailedError(Error):
    """`restore_snapshot` failed, or took too long. The group stopped on this node."""

    code = Code.RESTORE_FAILED


class SyncFailedError(Error):
    """`sync` of the state machine failed, and the group stopped on this node."""

    code = Code.SYNC_FAILED


class AddressInUseError(Error, OSError):
    """The address to listen on is in use."""

    code = Code.ADDRESS_IN_USE


class AddressInvalidError(Error, ValueError):
    """An address has the wrong form, or its host name cannot be resolved."""

    code = Code.ADDRESS_INVALID


class UnreachableError(Error):
    """Another node could not be reached. The call had no effect."""

    code = Code.UNREACHABLE


class HandshakeRefusedError(Error):
    """A connection was refused because the nodes do not belong together. The message says why."""

    code = Code.HANDSHAKE_REFUSED


class ClosedError(Error):
    """The node is closed, or was closed while the call was pending."""

    code = Code.CLOSED


class StoppedError(Error):
    """The group is stopped, or was stopped while the call was pending."""

    code = Code.STOPPED


class PanickedError(Error):
    """The library panicked, which is a defect.

    The call failed, or the group is out of service. Please report it.
    """

    code = Code.PANICKED


class InternalError(Error):
    """The library detected a state that should be impossible, which is a defect.

    Please report it.
    """

    code = Code.INTERNAL
