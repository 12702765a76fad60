// Generated from core/src/types/error.rs by `make generate`: edit that file.
#ifndef LIBRAFT_CODE_ERRORS_HPP
#define LIBRAFT_CODE_ERRORS_HPP

#include <utility>

#include "error.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// An argument is missing, out of range, or contradicts another.
class InvalidArgumentError final : public Error {
 public:
  explicit InvalidArgumentError(Error error) : Error(std::move(error)) {}
};

/// A handle was freed, was never valid, or is of another kind. Only C has handles.
class InvalidHandleError final : public Error {
 public:
  explicit InvalidHandleError(Error error) : Error(std::move(error)) {}
};

/// The size in a struct is invalid, or the struct uses fields that this version of the library does
/// not know. Only C has such structs.
class InvalidSizeError final : public Error {
 public:
  explicit InvalidSizeError(Error error) : Error(std::move(error)) {}
};

/// A string is not valid UTF-8.
class InvalidUtf8Error final : public Error {
 public:
  explicit InvalidUtf8Error(Error error) : Error(std::move(error)) {}
};

/// A proposal is empty. It needs at least one byte.
class EmptyProposalError final : public Error {
 public:
  explicit EmptyProposalError(Error error) : Error(std::move(error)) {}
};

/// A proposal, or the result that the state machine returned for it, is larger than allowed.
class TooLargeError final : public Error {
 public:
  explicit TooLargeError(Error error) : Error(std::move(error)) {}
};

/// A call that blocks was made in a callback, or on another thread of the library. It would wait
/// for itself.
class WouldDeadlockError final : public Error {
 public:
  explicit WouldDeadlockError(Error error) : Error(std::move(error)) {}
};

/// This process was forked from one that had opened a node. It cannot use that node, nor open
/// another one. Fork before you open a node, or call exec in the child.
class ForkedError final : public Error {
 public:
  explicit ForkedError(Error error) : Error(std::move(error)) {}
};

/// The address to listen on is not loopback, and connections are neither encrypted nor
/// authenticated. Set `insecure_transport` to allow this.
class InsecureAddressError final : public Error {
 public:
  explicit InsecureAddressError(Error error) : Error(std::move(error)) {}
};

/// This kind of state machine, or this build of the library, does not support the operation.
class UnsupportedError final : public Error {
 public:
  explicit UnsupportedError(Error error) : Error(std::move(error)) {}
};

/// Only the leader can do this, and this replica is not the leader. The error names the leader if
/// it is known.
class NotLeaderError final : public Error {
 public:
  explicit NotLeaderError(Error error) : Error(std::move(error)) {}
};

/// The group has no leader at present. A majority of its voters must run and reach each other to
/// elect one.
class NoLeaderError final : public Error {
 public:
  explicit NoLeaderError(Error error) : Error(std::move(error)) {}
};

/// Too much is pending, uncommitted or not applied yet. Wait for completions, then try again.
class BusyError final : public Error {
 public:
  explicit BusyError(Error error) : Error(std::move(error)) {}
};

/// The call took longer than its timeout. A proposal may still be applied later: the outcome says
/// whether that is possible.
class TimeoutError final : public Error {
 public:
  explicit TimeoutError(Error error) : Error(std::move(error)) {}
};

/// A new leader took over before the membership change was committed, so the change was not made.
/// Ask the new leader to make it.
class OverwrittenError final : public Error {
 public:
  explicit OverwrittenError(Error error) : Error(std::move(error)) {}
};

/// This replica cannot know what became of the proposal, because it received a snapshot instead of
/// the entries. The proposal may have been applied.
class OutcomeLostError final : public Error {
 public:
  explicit OutcomeLostError(Error error) : Error(std::move(error)) {}
};

/// The group is still forming: some of its initial members have not connected to each other yet.
class FormingError final : public Error {
 public:
  explicit FormingError(Error error) : Error(std::move(error)) {}
};

/// There is no such group on this node.
class GroupNotFoundError final : public Error {
 public:
  explicit GroupNotFoundError(Error error) : Error(std::move(error)) {}
};

/// The group already runs on this node.
class GroupExistsError final : public Error {
 public:
  explicit GroupExistsError(Error error) : Error(std::move(error)) {}
};

/// The membership change is impossible. For example, it would leave no voter, or add a member
/// twice.
class MembershipInvalidError final : public Error {
 public:
  explicit MembershipInvalidError(Error error) : Error(std::move(error)) {}
};

/// Another membership change is still in progress.
class MembershipBusyError final : public Error {
 public:
  explicit MembershipBusyError(Error error) : Error(std::move(error)) {}
};

/// The node is not a member of the group.
class UnknownMemberError final : public Error {
 public:
  explicit UnknownMemberError(Error error) : Error(std::move(error)) {}
};

/// The initial members do not include this node, or they contradict what the data directory holds.
/// Or they name only this node, and the group has other members, or is asked to add one.
class InitialMembersConflictError final : public Error {
 public:
  explicit InitialMembersConflictError(Error error) : Error(std::move(error)) {}
};

/// This replica was removed from the group. If its node is added again, the replica resumes by
/// itself.
class RemovedError final : public Error {
 public:
  explicit RemovedError(Error error) : Error(std::move(error)) {}
};

/// A file could not be read or written.
class IoError final : public Error {
 public:
  explicit IoError(Error error) : Error(std::move(error)) {}
};

/// The disk is full. Service resumes by itself when there is space again.
class NoSpaceError final : public Error {
 public:
  explicit NoSpaceError(Error error) : Error(std::move(error)) {}
};

/// A file is damaged. The message names the file and the place.
class CorruptedError final : public Error {
 public:
  explicit CorruptedError(Error error) : Error(std::move(error)) {}
};

/// Another process, or another node of this process, has the data directory open.
class DirectoryInUseError final : public Error {
 public:
  explicit DirectoryInUseError(Error error) : Error(std::move(error)) {}
};

/// The data directory belongs to another cluster or to another node.
class WrongIdentityError final : public Error {
 public:
  explicit WrongIdentityError(Error error) : Error(std::move(error)) {}
};

/// The data directory was written by a newer version of libraft.
class NewerFormatError final : public Error {
 public:
  explicit NewerFormatError(Error error) : Error(std::move(error)) {}
};

/// This user may not read or write the data directory.
class PermissionDeniedError final : public Error {
 public:
  explicit PermissionDeniedError(Error error) : Error(std::move(error)) {}
};

/// Data could not be written durably. The node no longer votes or acknowledges entries: close it,
/// and check the disk.
class StorageFailedError final : public Error {
 public:
  explicit StorageFailedError(Error error) : Error(std::move(error)) {}
};

/// The storage has no object of this name, or the archive no such backup.
class NotFoundError final : public Error {
 public:
  explicit NotFoundError(Error error) : Error(std::move(error)) {}
};

/// `apply` failed, and the group stopped on this node. Every member applies the same entry, so
/// `apply` fails on all of them, and again after a restart. Check a command before you propose it,
/// and let `apply` return errors as results.
class ApplyFailedError final : public Error {
 public:
  explicit ApplyFailedError(Error error) : Error(std::move(error)) {}
};

/// `open` of the state machine failed, so the group did not start on this node.
class OpenFailedError final : public Error {
 public:
  explicit OpenFailedError(Error error) : Error(std::move(error)) {}
};

/// The state machine has applied entries that this node's log does not hold.
class MachineAheadError final : public Error {
 public:
  explicit MachineAheadError(Error error) : Error(std::move(error)) {}
};

/// `prepare_snapshot` or `save_snapshot` failed, so there is no new snapshot. The group continues.
class SaveFailedError final : public Error {
 public:
  explicit SaveFailedError(Error error) : Error(std::move(error)) {}
};

/// `restore_snapshot` failed, or took too long. The group stopped on this node.
class RestoreFailedError final : public Error {
 public:
  explicit RestoreFailedError(Error error) : Error(std::move(error)) {}
};

/// `sync` of the state machine failed, and the group stopped on this node.
class SyncFailedError final : public Error {
 public:
  explicit SyncFailedError(Error error) : Error(std::move(error)) {}
};

/// The address to listen on is in use.
class AddressInUseError final : public Error {
 public:
  explicit AddressInUseError(Error error) : Error(std::move(error)) {}
};

/// An address has the wrong form, or its host name cannot be resolved.
class AddressInvalidError final : public Error {
 public:
  explicit AddressInvalidError(Error error) : Error(std::move(error)) {}
};

/// Another node could not be reached. The call had no effect.
class UnreachableError final : public Error {
 public:
  explicit UnreachableError(Error error) : Error(std::move(error)) {}
};

/// A connection was refused because the nodes do not belong together. The message says why.
class HandshakeRefusedError final : public Error {
 public:
  explicit HandshakeRefusedError(Error error) : Error(std::move(error)) {}
};

/// The node is closed, or was closed while the call was pending.
class ClosedError final : public Error {
 public:
  explicit ClosedError(Error error) : Error(std::move(error)) {}
};

/// The group is stopped, or was stopped while the call was pending.
class StoppedError final : public Error {
 public:
  explicit StoppedError(Error error) : Error(std::move(error)) {}
};

/// The library panicked, which is a defect. The call failed, or the group is out of service. Please
/// report it.
class PanickedError final : public Error {
 public:
  explicit PanickedError(Error error) : Error(std::move(error)) {}
};

/// The library detected a state that should be impossible, which is a defect. Please report it.
class InternalError final : public Error {
 public:
  explicit InternalError(Error error) : Error(std::move(error)) {}
};

#if LIBRAFT_EXCEPTIONS
[[noreturn]] inline void Error::raise() const {
  switch (code()) {
    case Code::invalid_argument:
      throw InvalidArgumentError(*this);
    case Code::invalid_handle:
      throw InvalidHandleError(*this);
    case Code::invalid_size:
      throw InvalidSizeError(*this);
    case Code::invalid_utf8:
      throw InvalidUtf8Error(*this);
    case Code::empty_proposal:
      throw EmptyProposalError(*this);
    case Code::too_large:
      throw TooLargeError(*this);
    case Code::would_deadlock:
      throw WouldDeadlockError(*this);
    case Code::forked:
      throw ForkedError(*this);
    case Code::insecure_address:
      throw InsecureAddressError(*this);
    case Code::unsupported:
      throw UnsupportedError(*this);
    case Code::not_leader:
      throw NotLeaderError(*this);
    case Code::no_leader:
      throw NoLeaderError(*this);
    case Code::busy:
      throw BusyError(*this);
    case Code::timeout:
      throw TimeoutError(*this);
    case Code::overwritten:
      throw OverwrittenError(*this);
    case Code::outcome_lost:
      throw OutcomeLostError(*this);
    case Code::forming:
      throw FormingError(*this);
    case Code::group_not_found:
      throw GroupNotFoundError(*this);
    case Code::group_exists:
      throw GroupExistsError(*this);
    case Code::membership_invalid:
      throw MembershipInvalidError(*this);
    case Code::membership_busy:
      throw MembershipBusyError(*this);
    case Code::unknown_member:
      throw UnknownMemberError(*this);
    case Code::initial_members_conflict:
      throw InitialMembersConflictError(*this);
    case Code::removed:
      throw RemovedError(*this);
    case Code::io:
      throw IoError(*this);
    case Code::no_space:
      throw NoSpaceError(*this);
    case Code::corrupted:
      throw CorruptedError(*this);
    case Code::directory_in_use:
      throw DirectoryInUseError(*this);
    case Code::wrong_identity:
      throw WrongIdentityError(*this);
    case Code::newer_format:
      throw NewerFormatError(*this);
    case Code::permission_denied:
      throw PermissionDeniedError(*this);
    case Code::storage_failed:
      throw StorageFailedError(*this);
    case Code::not_found:
      throw NotFoundError(*this);
    case Code::apply_failed:
      throw ApplyFailedError(*this);
    case Code::open_failed:
      throw OpenFailedError(*this);
    case Code::machine_ahead:
      throw MachineAheadError(*this);
    case Code::save_failed:
      throw SaveFailedError(*this);
    case Code::restore_failed:
      throw RestoreFailedError(*this);
    case Code::sync_failed:
      throw SyncFailedError(*this);
    case Code::address_in_use:
      throw AddressInUseError(*this);
    case Code::address_invalid:
      throw AddressInvalidError(*this);
    case Code::unreachable:
      throw UnreachableError(*this);
    case Code::handshake_refused:
      throw HandshakeRefusedError(*this);
    case Code::closed:
      throw ClosedError(*this);
    case Code::stopped:
      throw StoppedError(*this);
    case Code::panicked:
      throw PanickedError(*this);
    case Code::internal:
      throw InternalError(*this);
    case Code::ok:
      break;
  }
  throw *this;
}
#endif

LIBRAFT_NAMESPACE_END

#endif
