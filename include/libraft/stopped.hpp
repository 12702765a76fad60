// Inspects, verifies and repairs the directory of a stopped node, as the commands of raftctl with
// the same names do. A program with a CheckpointStore must offer these calls to its operators,
// because raftctl cannot open that store.
//
// Each function takes the options with which the node is opened. It uses the directories and the
// `checkpoint_store`, and never calls a `snapshot_storage`. If `cluster` or `node_id` is set, it
// must match the directory. The functions block, and no node can open the directory meanwhile.
//
// Errors of all functions: Code::not_found if the directory holds no node; Code::directory_in_use
// if the node is running; those of Node::open, except the ones for the address. The repairs fail
// with Code::permission_denied if this process is root and the node ran as another user.
#ifndef LIBRAFT_STOPPED_HPP
#define LIBRAFT_STOPPED_HPP

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "membership.hpp"
#include "options.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A group in the directory of a stopped node.
struct StoppedGroup {
  /// The group's id.
  std::uint64_t group_id = 0;
  /// The number of this node's replica within the group; 0 if it waits to be added.
  std::uint64_t raft_id = 0;
  /// Identifies the formation of the group.
  Uuid formation{};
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
};

/// What a stopped node would find at its next start.
struct Inspection {
  /// The name of the cluster.
  std::string cluster;
  /// The node's id.
  std::uint64_t node_id = 0;
  /// Identifies the data directory.
  Uuid incarnation{};
  /// Why the node does not start, if a member has reported its directory as rolled back or copied;
  /// otherwise empty.
  std::string mark;
  /// The groups that the node holds, by ascending id.
  std::vector<StoppedGroup> groups;
};

namespace detail {

/// Calls a function of the C API that takes the options first, and the error last.
template <typename Function, typename... Arguments>
Result<void> on_stopped(Function function, const NodeOptions &options, Arguments... arguments) {
  std::vector<const char *> keys;
  const libraft_node_options given = options.to_c(keys);
  return checked([&](libraft_error **error) { return function(&given, arguments..., error); });
}

}  // namespace detail

namespace stopped {

/// Describes the node and its groups. Writes neither to the directories nor to the store.
inline Result<Inspection> inspect(const NodeOptions &options) {
  detail::Handle<libraft_inspection, libraft_inspection_free> handle;
  Result<void> done = detail::on_stopped(libraft_stopped_inspect, options, handle.out());
  if (!done) {
    return done.error();
  }
  const libraft_stopped_node &node = *libraft_inspection_node(handle.get());
  Inspection inspection{node.cluster, node.node_id, detail::uuid(node.incarnation), node.mark, {}};
  for (std::size_t position = 0; position < node.groups_count; ++position) {
    detail::Handle<libraft_members, libraft_members_free> members;
    done = detail::checked([&](libraft_error **error) {
      return libraft_inspection_members(handle.get(), position, members.out(), error);
    });
    if (!done) {
      return done.error();
    }
    const libraft_stopped_group &group = *libraft_inspection_group_at(handle.get(), position);
    inspection.groups.push_back({group.group_id, group.raft_id, detail::uuid(group.formation),
                                 group.recoveries, group.term, group.commit_index,
                                 group.first_index, group.last_index, group.last_term,
                                 group.snapshot_index, group.lacks_snapshot != 0,
                                 detail::members(members.get())});
  }
  return inspection;
}

/// Reads and checks every entry, and every snapshot in the snapshot directory. Writes nothing.
///
/// Errors: Code::corrupted, whose message has a line for each damaged part.
inline Result<void> verify(const NodeOptions &options) {
  return detail::on_stopped(libraft_stopped_verify, options);
}

/// Makes this node the only member of a group that has permanently lost its majority. Durable on
/// return.
///
/// This can lose acknowledged writes: those that only other members have. It asks no question, so
/// show the operator the result of `inspect` first. Recover one node only: the one with the highest
/// `last_term`, and among those the highest `last_index`. The others are refused until they have
/// forgotten the group and were added again. A mark is lifted once every group of the directory is
/// recovered or forgotten.
///
/// Errors: Code::group_not_found; Code::membership_invalid if the node is not a member.
inline Result<void> recover(const NodeOptions &options, std::uint64_t group_id) {
  return detail::on_stopped(libraft_stopped_recover, options, group_id);
}

/// Deletes this node's data of a group. If the group has formed, the node never forms it again, and
/// can only join as a new member. Durable on return.
///
/// With `force`, this can lose acknowledged writes. Use it only if the node was removed from the
/// group, or the group was recovered without it.
///
/// Errors: Code::group_not_found; Code::membership_invalid if the group has formed and `force` is
/// not set.
inline Result<void> forget_group(const NodeOptions &options, std::uint64_t group_id,
                                 bool force = false) {
  return detail::on_stopped(libraft_stopped_forget_group, options, group_id, force ? 1 : 0);
}

/// Lets a node start although its directory has a mark. This can lose acknowledged writes, unless
/// the member that caused the mark was wrong.
inline Result<void> lift_mark(const NodeOptions &options) {
  return detail::on_stopped(libraft_stopped_lift_mark, options);
}

}  // namespace stopped
LIBRAFT_NAMESPACE_END

#endif
