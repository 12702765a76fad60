// Changes of the members of a group.
#ifndef LIBRAFT_MEMBERSHIP_HPP
#define LIBRAFT_MEMBERSHIP_HPP

#include <string>
#include <utility>

#include "convert.hpp"

LIBRAFT_NAMESPACE_BEGIN

enum class ChangeKind : std::int32_t {
  add_learner = LIBRAFT_CHANGE_ADD_LEARNER,
  add_voter = LIBRAFT_CHANGE_ADD_VOTER,
  promote = LIBRAFT_CHANGE_PROMOTE,
  demote = LIBRAFT_CHANGE_DEMOTE,
  remove = LIBRAFT_CHANGE_REMOVE,
  set_address = LIBRAFT_CHANGE_SET_ADDRESS,
};

/// One step of a membership change, for Group::change_membership.
struct Change {
  ChangeKind kind = ChangeKind::add_learner;
  std::uint64_t node_id = 0;
  /// For steps that add a node or set its address: the address that the node advertises.
  std::string address{};
  /// Selects the incarnation (data directory) of the node, as in Member; empty if only one is a
  /// member. A node whose directory was emptied has two until the old one is removed.
  std::string incarnation{};
  /// Makes the change even if fewer than a majority of the new voters respond and have caught up.
  bool force = false;

  /// Adds a node as a learner: it gets all entries and does not vote.
  static Change add_learner(std::uint64_t node_id, std::string address) {
    return {ChangeKind::add_learner, node_id, std::move(address)};
  }
  /// Adds a node as a voter. It joins as a learner, and votes once it has caught up.
  static Change add_voter(std::uint64_t node_id, std::string address) {
    return {ChangeKind::add_voter, node_id, std::move(address)};
  }
  /// Makes a learner a voter, once it has caught up.
  static Change promote(std::uint64_t node_id) { return {ChangeKind::promote, node_id}; }
  /// Makes a voter a learner.
  static Change demote(std::uint64_t node_id) { return {ChangeKind::demote, node_id}; }
  /// Removes a member.
  static Change remove(std::uint64_t node_id) { return {ChangeKind::remove, node_id}; }
  /// Changes a member's address.
  static Change set_address(std::uint64_t node_id, std::string address) {
    return {ChangeKind::set_address, node_id, std::move(address)};
  }

  /// The same step, for this incarnation of the node.
  Change of(const std::string &directory) const {
    Change step = *this;
    step.incarnation = directory;
    return step;
  }
  /// The same step, with `force` set.
  Change forced() const {
    Change step = *this;
    step.force = true;
    return step;
  }

  /// It points into this object.
  libraft_member_change to_c() const noexcept {
    auto raw = detail::sized<libraft_member_change>();
    raw.kind = static_cast<std::int32_t>(kind);
    raw.force = force;
    raw.node_id = node_id;
    raw.address = detail::or_null(address);
    raw.incarnation = detail::or_null(incarnation);
    return raw;
  }
};

LIBRAFT_NAMESPACE_END

#endif
