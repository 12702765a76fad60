# Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

"""The exceptions, by what the caller does next."""

from libraft.errors import Error


class UsageError(Error, ValueError):
    """The call is invalid, and would fail again. It had no effect. Correct the program or its
    options. Codes: Code.INVALID_ARGUMENT, Code.INVALID_HANDLE, Code.INVALID_SIZE,
    Code.INVALID_UTF8, Code.EMPTY_PROPOSAL, Code.TOO_LARGE, Code.WOULD_DEADLOCK, Code.FORKED,
    Code.INSECURE_ADDRESS, Code.UNSUPPORTED, Code.TERM_MISMATCH, Code.GROUP_NOT_FOUND,
    Code.GROUP_EXISTS, Code.MEMBERSHIP_INVALID, Code.UNKNOWN_MEMBER,
    Code.INITIAL_MEMBERS_CONFLICT, Code.NOT_FOUND, Code.ADDRESS_INVALID, Code.COMPACTED,
    Code.FUTURE_REVISION, Code.LEASE_LOST, Code.IDEMPOTENCY_CONFLICT.
    """


class UnavailableError(Error):
    """The group cannot serve the call at present. It had no effect. Retry it later; after
    Code.BUSY or Code.NO_SPACE, call `wait_for_room` first. Codes: Code.NO_LEADER, Code.BUSY,
    Code.TIMEOUT, Code.FORMING, Code.MEMBERSHIP_BUSY, Code.NO_SPACE, Code.RESOURCE_EXHAUSTED,
    Code.UNREACHABLE, Code.QUOTA_EXCEEDED.
    """


class NotLeaderError(Error):
    """Only the leader can serve the call. It had no effect. Send it to the node that `leader`
    names, or retry it later if the leader is not known. Codes: Code.NOT_LEADER,
    Code.OVERWRITTEN.
    """


class OutcomeUnknownError(Error):
    """The call may have taken effect, or may still do so. Check the state before you repeat it,
    unless it is idempotent. Codes: Code.OUTCOME_LOST, Code.ALREADY_APPLIED, or that of another
    cause, such as Code.TIMEOUT.
    """


class ClosedError(Error):
    """The node is closed, the group was stopped or removed on this node, or the call was
    cancelled. The call had no effect. Use another member. Codes: Code.REMOVED, Code.CLOSED,
    Code.STOPPED, Code.CANCELLED.
    """


class StateMachineError(Error):
    """The program's state machine failed. Correct it, and restart the group if it has stopped.
    `outcome` says whether the call may have taken effect. Codes: Code.APPLY_FAILED,
    Code.OPEN_FAILED, Code.MACHINE_AHEAD, Code.SAVE_FAILED, Code.RESTORE_FAILED,
    Code.SYNC_FAILED, Code.QUERY_FAILED, Code.EVALUATE_FAILED.
    """


class OperationalError(Error, OSError):
    """A disk, a data directory, a storage or the network needs an operator. The message says
    what to do, and `outcome` whether the call may have taken effect. Codes: Code.IO,
    Code.CORRUPTED, Code.DIRECTORY_IN_USE, Code.WRONG_IDENTITY, Code.NEWER_FORMAT,
    Code.PERMISSION_DENIED, Code.STORAGE_FAILED, Code.ADDRESS_IN_USE, Code.BACKUPS_EXIST,
    Code.HANDSHAKE_REFUSED.
    """


class InternalError(Error):
    """The library has a defect. Please report it. `outcome` says whether the call may have taken
    effect. Codes: Code.PANICKED, Code.INTERNAL.
    """


class RefusedError(Error):
    """The program's state machine has refused the entry. That is its result: the message is the
    program's, and the call is not to be repeated. Codes: Code.ENTRY_REFUSED.
    """


class ArgumentTypeError(UsageError, TypeError):
    """An argument has the wrong type."""


class WaitTimeoutError(OutcomeUnknownError, TimeoutError):
    """The program has stopped waiting, as in `result(timeout)`. The call continues."""
