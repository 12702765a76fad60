// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

#ifndef LIBRAFT_ERROR_KINDS_HPP
#define LIBRAFT_ERROR_KINDS_HPP

#include "error.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The call is invalid, and would fail again. It had no effect. Correct the program or its options.
/// Codes: Code::invalid_argument, Code::invalid_handle, Code::invalid_size, Code::invalid_utf8,
/// Code::empty_proposal, Code::too_large, Code::would_deadlock, Code::forked,
/// Code::insecure_address, Code::unsupported, Code::term_mismatch, Code::group_not_found,
/// Code::group_exists, Code::membership_invalid, Code::unknown_member,
/// Code::initial_members_conflict, Code::not_found, Code::address_invalid, Code::compacted,
/// Code::future_revision, Code::lease_lost, Code::idempotency_conflict.
class UsageError final : public Error {
 public:
  explicit UsageError(Error error) : Error(std::move(error)) {}
};

/// The group cannot serve the call at present. It had no effect. Retry it later; after Code::busy
/// or Code::no_space, call `wait_for_room` first. Codes: Code::no_leader, Code::busy,
/// Code::timeout, Code::forming, Code::membership_busy, Code::no_space, Code::resource_exhausted,
/// Code::unreachable, Code::quota_exceeded.
class UnavailableError final : public Error {
 public:
  explicit UnavailableError(Error error) : Error(std::move(error)) {}
};

/// Only the leader can serve the call. It had no effect. Send it to the node that `leader` names,
/// or retry it later if the leader is not known. Codes: Code::not_leader, Code::overwritten.
class NotLeaderError final : public Error {
 public:
  explicit NotLeaderError(Error error) : Error(std::move(error)) {}
};

/// The call may have taken effect, or may still do so. Check the state before you repeat it, unless
/// it is idempotent. Codes: Code::outcome_lost, Code::already_applied, or that of another cause,
/// such as Code::timeout.
class OutcomeUnknownError final : public Error {
 public:
  explicit OutcomeUnknownError(Error error) : Error(std::move(error)) {}
};

/// The node is closed, the group was stopped or removed on this node, or the call was cancelled.
/// The call had no effect. Use another member. Codes: Code::removed, Code::closed, Code::stopped,
/// Code::cancelled.
class ClosedError final : public Error {
 public:
  explicit ClosedError(Error error) : Error(std::move(error)) {}
};

/// The program's state machine failed. Correct it, and restart the group if it has stopped.
/// `outcome` says whether the call may have taken effect. Codes: Code::apply_failed,
/// Code::open_failed, Code::machine_ahead, Code::save_failed, Code::restore_failed,
/// Code::sync_failed, Code::query_failed, Code::evaluate_failed.
class StateMachineError final : public Error {
 public:
  explicit StateMachineError(Error error) : Error(std::move(error)) {}
};

/// A disk, a data directory, a storage or the network needs an operator. The message says what to
/// do, and `outcome` whether the call may have taken effect. Codes: Code::io, Code::corrupted,
/// Code::directory_in_use, Code::wrong_identity, Code::newer_format, Code::permission_denied,
/// Code::storage_failed, Code::address_in_use, Code::backups_exist, Code::handshake_refused.
class OperationalError final : public Error {
 public:
  explicit OperationalError(Error error) : Error(std::move(error)) {}
};

/// The library has a defect. Please report it. `outcome` says whether the call may have taken
/// effect. Codes: Code::panicked, Code::internal.
class InternalError final : public Error {
 public:
  explicit InternalError(Error error) : Error(std::move(error)) {}
};

/// The program's state machine has refused the entry. That is its result: the message is the
/// program's, and the call is not to be repeated. Codes: Code::entry_refused.
class RefusedError final : public Error {
 public:
  explicit RefusedError(Error error) : Error(std::move(error)) {}
};

#if LIBRAFT_EXCEPTIONS
/// Throws an error as the class that its code and outcome select.
[[noreturn]] inline void throw_error(const Error &error) {
  switch (error.code()) {
    case Code::invalid_argument:
    case Code::invalid_handle:
    case Code::invalid_size:
    case Code::invalid_utf8:
    case Code::empty_proposal:
    case Code::too_large:
    case Code::would_deadlock:
    case Code::forked:
    case Code::insecure_address:
    case Code::unsupported:
    case Code::term_mismatch:
    case Code::group_not_found:
    case Code::group_exists:
    case Code::membership_invalid:
    case Code::unknown_member:
    case Code::initial_members_conflict:
    case Code::not_found:
    case Code::address_invalid:
    case Code::compacted:
    case Code::future_revision:
    case Code::lease_lost:
    case Code::idempotency_conflict:
      if (error.outcome() == Outcome::unknown) throw OutcomeUnknownError(error);
      throw UsageError(error);
    case Code::no_leader:
    case Code::busy:
    case Code::timeout:
    case Code::forming:
    case Code::membership_busy:
    case Code::no_space:
    case Code::resource_exhausted:
    case Code::unreachable:
    case Code::quota_exceeded:
      if (error.outcome() == Outcome::unknown) throw OutcomeUnknownError(error);
      throw UnavailableError(error);
    case Code::not_leader:
    case Code::overwritten:
      if (error.outcome() == Outcome::unknown) throw OutcomeUnknownError(error);
      throw NotLeaderError(error);
    case Code::outcome_lost:
    case Code::already_applied:
      throw OutcomeUnknownError(error);
    case Code::removed:
    case Code::closed:
    case Code::stopped:
    case Code::cancelled:
      if (error.outcome() == Outcome::unknown) throw OutcomeUnknownError(error);
      throw ClosedError(error);
    case Code::apply_failed:
    case Code::open_failed:
    case Code::machine_ahead:
    case Code::save_failed:
    case Code::restore_failed:
    case Code::sync_failed:
    case Code::query_failed:
    case Code::evaluate_failed:
      throw StateMachineError(error);
    case Code::io:
    case Code::corrupted:
    case Code::directory_in_use:
    case Code::wrong_identity:
    case Code::newer_format:
    case Code::permission_denied:
    case Code::storage_failed:
    case Code::address_in_use:
    case Code::backups_exist:
    case Code::handshake_refused:
      throw OperationalError(error);
    case Code::panicked:
    case Code::internal:
      throw InternalError(error);
    case Code::entry_refused:
      if (error.outcome() == Outcome::unknown) throw OutcomeUnknownError(error);
      throw RefusedError(error);
    case Code::ok:
      break;
  }
  throw error;
}
#endif

LIBRAFT_NAMESPACE_END

#endif
