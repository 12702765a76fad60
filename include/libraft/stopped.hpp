// EXPERIMENTAL.
//
// Inspects, verifies and repairs the directory of a stopped node, as the commands of raftctl with
// the same names do. A program with a CheckpointStore must offer these calls to its operators,
// because raftctl cannot open that store.
//
// Each function takes the options with which the node is opened. It uses the directories and the
// checkpoint store, and never calls a `snapshot_storage`. If `cluster` or `node_id` is set, it
// must match the directory. The functions block, and no node can open the directory meanwhile.
//
// Errors of all functions: Code::not_found if the directory holds no node; Code::directory_in_use
// if the node is running; those of Node::open, except the ones for the address. The repairs fail
// with Code::permission_denied if this process is root and the node ran as another user.
#ifndef LIBRAFT_STOPPED_HPP
#define LIBRAFT_STOPPED_HPP

#include <libraft_experimental.h>

#include "options.hpp"

LIBRAFT_NAMESPACE_BEGIN
namespace experimental {

/// A group in the directory of a stopped node.
struct StoppedGroup {
  /// The group's id.
  std::uint64_t group_id = 0;
  /// Whether the node waits to be added to the group.
  bool waits_to_be_added = false;
  /// Identifies the formation of the group.
  std::string formation;
  /// How often the group was recovered from the loss of its majority.
  std::uint64_t recoveries = 0;
  /// The replica's current term.
  std::uint64_t term = 0;
  /// The last entry known to be committed. Later entries may be committed too.
  std::uint64_t commit_index = 0;
  /// The first entry in the log; `last_index` + 1 if the log is empty.
  std::uint64_t first_index = 0;
  /// The last entry in the log, or in the snapshot before it.
  std::uint64_t last_index = 0;
  /// The term of that entry.
  std::uint64_t last_term = 0;
  /// The index of the newest snapshot in the snapshot directory; 0 if there is none.
  std::uint64_t snapshot_index = 0;
  /// Whether the state machine needs a snapshot to start, and the directory has none that the log
  /// continues. The state is then lost, unless the program has a `snapshot_storage`.
  bool lacks_snapshot = false;
  /// The members, as far as this node knows. Their progress is not known.
  std::vector<Member> members;

  static StoppedGroup from_c(const libraft_stopped_group &raw) {
    StoppedGroup record;
    detail::copy(record.group_id, raw.group_id);
    detail::copy(record.waits_to_be_added, raw.waits_to_be_added);
    detail::copy(record.formation, raw.formation);
    detail::copy(record.recoveries, raw.recoveries);
    detail::copy(record.term, raw.term);
    detail::copy(record.commit_index, raw.commit_index);
    detail::copy(record.first_index, raw.first_index);
    detail::copy(record.last_index, raw.last_index);
    detail::copy(record.last_term, raw.last_term);
    detail::copy(record.snapshot_index, raw.snapshot_index);
    detail::copy(record.lacks_snapshot, raw.lacks_snapshot);
    detail::copy(record.members, raw.members, raw.members_count);
    return record;
  }
};

/// What a stopped node would find at its next start.
struct Inspection {
  /// The name of the cluster.
  std::string cluster;
  /// The node's id.
  std::uint64_t node_id = 0;
  /// Identifies the data directory.
  std::string incarnation;
  /// Why the node does not start, if a member has reported its directory as rolled back or copied;
  /// otherwise empty.
  std::string mark;
  /// The groups that the node holds, by ascending id.
  std::vector<StoppedGroup> groups;

  static Inspection from_c(const libraft_stopped_node &raw) {
    Inspection record;
    detail::copy(record.cluster, raw.cluster);
    detail::copy(record.node_id, raw.node_id);
    detail::copy(record.incarnation, raw.incarnation);
    detail::copy(record.mark, raw.mark);
    detail::copy(record.groups, raw.groups, raw.groups_count);
    return record;
  }
};

namespace stopped {

/// Describes the node and its groups. Writes neither to the directories nor to the store.
inline Result<Inspection> inspect(const NodeOptions &options) {
  const detail::RawNodeOptions given(options);
  return detail::fetched<Inspection>(libraft_stopped_inspect, &given.raw);
}

/// Reads and checks every entry, and every snapshot in the snapshot directory. Writes nothing.
///
/// Errors: Code::corrupted, whose message has a line for each damaged part.
inline Result<void> verify(const NodeOptions &options) {
  const detail::RawNodeOptions given(options);
  return detail::checked(libraft_stopped_verify, &given.raw);
}

/// Describes the directory for `plan`, as the text of a file. Writes nothing.
inline Result<std::string> inventory(const NodeOptions &options) {
  const detail::RawNodeOptions given(options);
  return detail::fetched<std::string>(libraft_stopped_inventory, &given.raw);
}

/// Plans the recovery from a lost majority, from the inventories of all surviving nodes and the ids
/// of the `lost` ones. Returns the text of a file, and touches no directory.
///
/// Errors: Code::unknown_member if a member has no inventory and is not named as lost.
inline Result<std::string> plan(const std::vector<std::string> &inventories,
                                const std::vector<std::uint64_t> &lost) {
  std::vector<const char *> texts;
  for (const std::string &text : inventories) texts.push_back(text.c_str());
  return detail::fetched<std::string>(libraft_stopped_plan, texts.data(), texts.size(), lost.data(),
                                      lost.size());
}

/// Says what a plan keeps, what may be lost, and what needs a backup, in text for the operator.
inline Result<std::string> describe_plan(const std::string &plan) {
  return detail::fetched<std::string>(libraft_stopped_describe_plan, plan.c_str());
}

/// Applies this node's part of a plan, and lifts its mark. Durable on return. It is safe to repeat.
/// If it is interrupted, the node does not start until it was repeated.
///
/// This can lose acknowledged writes: those that only the lost nodes have. It asks no question, so
/// show the operator the result of `describe_plan` first, and have them confirm that no lost node
/// can start.
///
/// Errors: Code::invalid_argument, which changes nothing, if the plan was not made from this
/// directory as it is now.
inline Result<void> apply(const NodeOptions &options, const std::string &plan) {
  const detail::RawNodeOptions given(options);
  return detail::checked(libraft_stopped_apply, &given.raw, plan.c_str());
}

/// Deletes this node's data of a group. If the group has formed, the node never forms it again, and
/// can only join as a new member. Durable on return.
///
/// With `force`, this can lose acknowledged writes. Use it only if the node was removed from the
/// group.
///
/// Errors: Code::group_not_found; Code::membership_invalid if the group has formed and `force` is
/// not set.
inline Result<void> forget_group(const NodeOptions &options, std::uint64_t group_id,
                                 bool force = false) {
  const detail::RawNodeOptions given(options);
  return detail::checked(libraft_stopped_forget_group, &given.raw, group_id, force);
}

/// Lets a node start although its directory has a mark. This can lose acknowledged writes, unless
/// the member that caused the mark was wrong.
inline Result<void> lift_mark(const NodeOptions &options) {
  const detail::RawNodeOptions given(options);
  return detail::checked(libraft_stopped_lift_mark, &given.raw);
}

}  // namespace stopped

}  // namespace experimental
LIBRAFT_NAMESPACE_END

#endif
