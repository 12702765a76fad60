//! Generated from core/src/types/error.rs by `make generate`: edit that file.

use std::ffi::CStr;

use libraft::Code;

/// An argument is missing, out of range, or contradicts another.
pub const LIBRAFT_ERR_INVALID_ARGUMENT: i32 = 101;
/// A handle was freed, was never valid, or is of another kind. Only C has handles.
pub const LIBRAFT_ERR_INVALID_HANDLE: i32 = 102;
/// The size in a struct is invalid, or the struct uses fields that this version of the library does
/// not know. Only C has such structs.
pub const LIBRAFT_ERR_INVALID_SIZE: i32 = 103;
/// A string is not valid UTF-8.
pub const LIBRAFT_ERR_INVALID_UTF8: i32 = 104;
/// A proposal is empty. It needs at least one byte.
pub const LIBRAFT_ERR_EMPTY_PROPOSAL: i32 = 105;
/// A proposal, a batch, or the result that the state machine returned, is larger than allowed.
pub const LIBRAFT_ERR_TOO_LARGE: i32 = 106;
/// A blocking call was made in a callback, or on another thread of the library, where it would
/// deadlock.
pub const LIBRAFT_ERR_WOULD_DEADLOCK: i32 = 107;
/// This process was forked from one that had opened a node. It cannot use that node, nor open
/// another one. Fork before you open a node, or call exec in the child.
pub const LIBRAFT_ERR_FORKED: i32 = 108;
/// The address to listen on is not loopback, and connections are neither encrypted nor
/// authenticated. Set `insecure_transport` to allow this.
pub const LIBRAFT_ERR_INSECURE_ADDRESS: i32 = 109;
/// This kind of state machine, or this build of the library, does not support the operation.
pub const LIBRAFT_ERR_UNSUPPORTED: i32 = 110;
/// Only the leader can do this, and this replica is not the leader. The error names the leader if
/// it is known.
pub const LIBRAFT_ERR_NOT_LEADER: i32 = 201;
/// The group has no leader at present. A majority of its voters must run and reach each other to
/// elect one.
pub const LIBRAFT_ERR_NO_LEADER: i32 = 202;
/// Too many calls or entries are pending, uncommitted or unapplied. Wait for completions, then try
/// again.
pub const LIBRAFT_ERR_BUSY: i32 = 203;
/// The call took longer than its timeout. A proposal may still be applied later: the outcome says
/// whether that is possible.
pub const LIBRAFT_ERR_TIMEOUT: i32 = 204;
/// A new leader took over before the membership change was committed, so the change was not made.
/// Retry it on the new leader.
pub const LIBRAFT_ERR_OVERWRITTEN: i32 = 205;
/// This replica cannot determine the outcome of the proposal, because it received a snapshot
/// instead of the entries. The proposal may have been applied.
pub const LIBRAFT_ERR_OUTCOME_LOST: i32 = 206;
/// The group is still forming: some of its initial members have not connected to each other yet.
pub const LIBRAFT_ERR_FORMING: i32 = 207;
/// There is no such group on this node.
pub const LIBRAFT_ERR_GROUP_NOT_FOUND: i32 = 301;
/// The group already runs on this node.
pub const LIBRAFT_ERR_GROUP_EXISTS: i32 = 302;
/// The membership change is impossible. For example, it would leave no voter, or add a member
/// twice.
pub const LIBRAFT_ERR_MEMBERSHIP_INVALID: i32 = 303;
/// Another membership change is still in progress.
pub const LIBRAFT_ERR_MEMBERSHIP_BUSY: i32 = 304;
/// The node is not a member of the group.
pub const LIBRAFT_ERR_UNKNOWN_MEMBER: i32 = 305;
/// The only initial member is another node, or the initial members contradict the data directory.
/// Or they name only this node, and the group has other members, or is asked to add one.
pub const LIBRAFT_ERR_INITIAL_MEMBERS_CONFLICT: i32 = 306;
/// This replica was removed from the group. If its node is added again, the replica resumes
/// automatically.
pub const LIBRAFT_ERR_REMOVED: i32 = 307;
/// A file could not be read or written.
pub const LIBRAFT_ERR_IO: i32 = 401;
/// The disk is full. Service resumes automatically when space is available.
pub const LIBRAFT_ERR_NO_SPACE: i32 = 402;
/// A file is damaged. The message names the file and the position.
pub const LIBRAFT_ERR_CORRUPTED: i32 = 403;
/// Another process, or another node of this process, has the data directory open.
pub const LIBRAFT_ERR_DIRECTORY_IN_USE: i32 = 404;
/// The data directory belongs to another cluster or to another node, or the checkpoint store does
/// not match it.
pub const LIBRAFT_ERR_WRONG_IDENTITY: i32 = 405;
/// The data directory was written by a newer version of libraft.
pub const LIBRAFT_ERR_NEWER_FORMAT: i32 = 406;
/// This user may not read or write the data directory.
pub const LIBRAFT_ERR_PERMISSION_DENIED: i32 = 407;
/// Data could not be written durably. The node no longer votes or acknowledges entries: close it,
/// and check the disk.
pub const LIBRAFT_ERR_STORAGE_FAILED: i32 = 408;
/// The storage has no object with this name, or the archive has no such backup.
pub const LIBRAFT_ERR_NOT_FOUND: i32 = 409;
/// The process or its host is short of file descriptors, memory or threads. Service resumes
/// automatically when they are available.
pub const LIBRAFT_ERR_RESOURCE_EXHAUSTED: i32 = 410;
/// `apply` failed, and the group stopped on this node. Every member applies the same entry, so
/// `apply` fails on all of them, and again after a restart. Check a command before you propose it,
/// and let `apply` return errors as results.
pub const LIBRAFT_ERR_APPLY_FAILED: i32 = 501;
/// `open` of the state machine failed, so the group did not start on this node.
pub const LIBRAFT_ERR_OPEN_FAILED: i32 = 502;
/// The state machine has applied entries that this node's log does not hold.
pub const LIBRAFT_ERR_MACHINE_AHEAD: i32 = 503;
/// `prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot. The group continues.
pub const LIBRAFT_ERR_SAVE_FAILED: i32 = 504;
/// `restore_snapshot` failed, or took too long. The group stopped on this node.
pub const LIBRAFT_ERR_RESTORE_FAILED: i32 = 505;
/// `sync` of the state machine failed, and the group stopped on this node.
pub const LIBRAFT_ERR_SYNC_FAILED: i32 = 506;
/// The address to listen on is in use.
pub const LIBRAFT_ERR_ADDRESS_IN_USE: i32 = 601;
/// An address has the wrong form, or its host name cannot be resolved.
pub const LIBRAFT_ERR_ADDRESS_INVALID: i32 = 602;
/// Another node could not be reached. The call had no effect.
pub const LIBRAFT_ERR_UNREACHABLE: i32 = 603;
/// A connection was refused during the handshake, because the nodes do not belong together. The
/// message says why.
pub const LIBRAFT_ERR_HANDSHAKE_REFUSED: i32 = 604;
/// The node is closed, or was closed while the call was pending.
pub const LIBRAFT_ERR_CLOSED: i32 = 701;
/// The group is stopped, or was stopped while the call was pending.
pub const LIBRAFT_ERR_STOPPED: i32 = 702;
/// The revision was compacted. Read the current state, and continue from its revision.
pub const LIBRAFT_ERR_COMPACTED: i32 = 801;
/// The store has not reached the revision yet.
pub const LIBRAFT_ERR_FUTURE_REVISION: i32 = 802;
/// The write would exceed the quota of the store, or its table of idempotency keys is full. Delete
/// keys, wait for compaction or expiry, or raise the limit.
pub const LIBRAFT_ERR_QUOTA_EXCEEDED: i32 = 803;
/// The lease has expired or was revoked, or its holder could not renew it in time.
pub const LIBRAFT_ERR_LEASE_LOST: i32 = 804;
/// The idempotency key was already used for a different transaction.
pub const LIBRAFT_ERR_IDEMPOTENCY_CONFLICT: i32 = 805;
/// The library panicked, which is a defect. The call failed, or the group is out of service. Please
/// report it.
pub const LIBRAFT_ERR_PANICKED: i32 = 901;
/// The library detected a state that should be impossible, which is a defect. Please report it.
pub const LIBRAFT_ERR_INTERNAL: i32 = 902;

/// The proposal was committed and applied. An error never has this outcome.
pub const LIBRAFT_OUTCOME_APPLIED: i32 = 0;
/// The call had no effect, and never will have one. It is safe to retry.
pub const LIBRAFT_OUTCOME_REJECTED: i32 = 1;
/// The call may have taken effect, or may still do so. Check the state machine before you retry.
pub const LIBRAFT_OUTCOME_UNKNOWN: i32 = 2;

/// Every code of the core with its name.
pub const CODES: &[(Code, &CStr)] = &[
    (Code::InvalidArgument, c"INVALID_ARGUMENT"),
    (Code::InvalidHandle, c"INVALID_HANDLE"),
    (Code::InvalidSize, c"INVALID_SIZE"),
    (Code::InvalidUtf8, c"INVALID_UTF8"),
    (Code::EmptyProposal, c"EMPTY_PROPOSAL"),
    (Code::TooLarge, c"TOO_LARGE"),
    (Code::WouldDeadlock, c"WOULD_DEADLOCK"),
    (Code::Forked, c"FORKED"),
    (Code::InsecureAddress, c"INSECURE_ADDRESS"),
    (Code::Unsupported, c"UNSUPPORTED"),
    (Code::NotLeader, c"NOT_LEADER"),
    (Code::NoLeader, c"NO_LEADER"),
    (Code::Busy, c"BUSY"),
    (Code::Timeout, c"TIMEOUT"),
    (Code::Overwritten, c"OVERWRITTEN"),
    (Code::OutcomeLost, c"OUTCOME_LOST"),
    (Code::Forming, c"FORMING"),
    (Code::GroupNotFound, c"GROUP_NOT_FOUND"),
    (Code::GroupExists, c"GROUP_EXISTS"),
    (Code::MembershipInvalid, c"MEMBERSHIP_INVALID"),
    (Code::MembershipBusy, c"MEMBERSHIP_BUSY"),
    (Code::UnknownMember, c"UNKNOWN_MEMBER"),
    (Code::InitialMembersConflict, c"INITIAL_MEMBERS_CONFLICT"),
    (Code::Removed, c"REMOVED"),
    (Code::Io, c"IO"),
    (Code::NoSpace, c"NO_SPACE"),
    (Code::Corrupted, c"CORRUPTED"),
    (Code::DirectoryInUse, c"DIRECTORY_IN_USE"),
    (Code::WrongIdentity, c"WRONG_IDENTITY"),
    (Code::NewerFormat, c"NEWER_FORMAT"),
    (Code::PermissionDenied, c"PERMISSION_DENIED"),
    (Code::StorageFailed, c"STORAGE_FAILED"),
    (Code::NotFound, c"NOT_FOUND"),
    (Code::ResourceExhausted, c"RESOURCE_EXHAUSTED"),
    (Code::ApplyFailed, c"APPLY_FAILED"),
    (Code::OpenFailed, c"OPEN_FAILED"),
    (Code::MachineAhead, c"MACHINE_AHEAD"),
    (Code::SaveFailed, c"SAVE_FAILED"),
    (Code::RestoreFailed, c"RESTORE_FAILED"),
    (Code::SyncFailed, c"SYNC_FAILED"),
    (Code::AddressInUse, c"ADDRESS_IN_USE"),
    (Code::AddressInvalid, c"ADDRESS_INVALID"),
    (Code::Unreachable, c"UNREACHABLE"),
    (Code::HandshakeRefused, c"HANDSHAKE_REFUSED"),
    (Code::Closed, c"CLOSED"),
    (Code::Stopped, c"STOPPED"),
    (Code::Compacted, c"COMPACTED"),
    (Code::FutureRevision, c"FUTURE_REVISION"),
    (Code::QuotaExceeded, c"QUOTA_EXCEEDED"),
    (Code::LeaseLost, c"LEASE_LOST"),
    (Code::IdempotencyConflict, c"IDEMPOTENCY_CONFLICT"),
    (Code::Panicked, c"PANICKED"),
    (Code::Internal, c"INTERNAL"),
];
