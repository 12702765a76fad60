// Membership: the members of a group, and changes to them.
#ifndef LIBRAFT_MEMBERSHIP_HPP
#define LIBRAFT_MEMBERSHIP_HPP

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "status.hpp"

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
  std::string address;
  /// Selects the incarnation (data directory) of the node, as in Member; zeros if only one is a
  /// member. A node whose directory was emptied has two until the old one is removed.
  Uuid incarnation{};
  /// Makes the change even if fewer than a majority of the new voters respond and have caught up.
  bool force = false;

  /// Adds a node as a learner: it gets all entries and does not vote.
  static Change add_learner(std::uint64_t node_id, std::string address) {
    return {ChangeKind::add_learner, node_id, std::move(address), {}, false};
  }
  /// Adds a node as a voter. It joins as a learner, and votes once it has caught up.
  static Change add_voter(std::uint64_t node_id, std::string address) {
    return {ChangeKind::add_voter, node_id, std::move(address), {}, false};
  }
  /// Makes a learner a voter, once it has caught up.
  static Change promote(std::uint64_t node_id) { return plain(ChangeKind::promote, node_id); }
  /// Makes a voter a learner.
  static Change demote(std::uint64_t node_id) { return plain(ChangeKind::demote, node_id); }
  /// Removes a member.
  static Change remove(std::uint64_t node_id) { return plain(ChangeKind::remove, node_id); }
  /// Changes a member's address.
  static Change set_address(std::uint64_t node_id, std::string address) {
    return {ChangeKind::set_address, node_id, std::move(address), {}, false};
  }

  /// The same step, for this incarnation of the node.
  Change of(const Uuid &directory) const {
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

 private:
  static Change plain(ChangeKind kind, std::uint64_t node_id) {
    return {kind, node_id, {}, {}, false};
  }
};

namespace detail {

inline std::vector<Member> members(const libraft_members *list) {
  std::vector<Member> members;
  const std::size_t count = libraft_members_count(list);
  members.reserve(count);
  for (std::size_t position = 0; position < count; ++position) {
    const libraft_member *member = libraft_members_at(list, position);
    members.push_back({member->raft_id, member->node_id, uuid(member->incarnation), member->address,
                       static_cast<MemberRole>(member->role), member->match_index,
                       member->applied_index, member->last_contact_ms,
                       member->sent_snapshot_bytes, member->sent_snapshot_total_bytes,
                       member->different_at_index, member->text,
                       member->machine_version, member->feature_level, member->problem});
  }
  return members;
}

/// The same for the C API; it points into `changes`.
inline std::vector<libraft_change> to_c(const std::vector<Change> &changes) {
  std::vector<libraft_change> steps;
  steps.reserve(changes.size());
  for (const Change &change : changes) {
    libraft_change step{};
    step.kind = static_cast<std::int32_t>(change.kind);
    step.node_id = change.node_id;
    step.address = change.address.empty() ? nullptr : change.address.c_str();
    std::copy(change.incarnation.begin(), change.incarnation.end(), step.incarnation);
    step.force = change.force ? 1 : 0;
    steps.push_back(step);
  }
  return steps;
}

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
