// The catalog: groups that are created, moved and deleted while the cluster runs.
#ifndef LIBRAFT_CATALOG_HPP
#define LIBRAFT_CATALOG_HPP

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "group.hpp"
#include "group_factory.hpp"
#include "reply.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A group that is to be created, such as `{7, {1, 2, 3}}`.
struct GroupSpec {
  /// Its id, which no other group of the cluster has, in the catalog or outside.
  std::uint64_t group_id = 0;
  /// The nodes of its voters: 1 to 15. Each is a member of the catalog, and a majority must run.
  std::vector<std::uint64_t> members = {};
  /// Application-defined bytes that every node can read, such as the kind of the group or its range
  /// of keys. At most 4 KiB. They never change.
  std::string data = {};
  /// The version of its state machine from the first entry on. It rises later, as that of any
  /// group: see `machine_version` in GroupOptions.
  std::uint64_t machine_version = 0;
};

namespace detail {

inline std::vector<CatalogGroup> catalog_groups(const libraft_catalog_groups *raw) {
  std::vector<CatalogGroup> groups;
  groups.reserve(raw->groups_count);
  for (std::size_t i = 0; i < raw->groups_count; ++i) {
    groups.push_back(catalog_group(raw->groups[i]));
  }
  return groups;
}

}  // namespace detail

/// A handle to the catalog of a cluster, from Node::start_catalog. The catalog is a group that
/// every node runs. It records which other groups exist, and which nodes have their replicas. It
/// runs until its group is stopped or the node is closed, also after this handle is destroyed.
/// docs/groups.md is the guide.
///
/// A call whose last argument is `callback` returns at once, and its comment names its Result.
/// Without that argument, it returns a std::future of the Result; never wait for one in a callback.
/// With it, it returns whether the call was accepted. If so, the callback gets the Result exactly
/// once, on the completion thread.
///
/// Errors: any node of the catalog can make any call, if a majority of its voters runs. Otherwise
/// the call fails as Group::propose does. After an error with an unknown outcome, the decision may
/// be recorded. The nodes then carry it out, and keep trying until another call replaces it.
///
/// Threads: any thread may call any method at any time. Only assigning and destroying the handle
/// itself must not overlap with other uses.
class Catalog {
 public:
  /// No catalog: every call on it fails with Code::invalid_argument.
  Catalog() noexcept = default;
  /// Takes ownership of a handle of the C API.
  explicit Catalog(libraft_catalog *handle) noexcept : handle_(handle) {}

  /// The handle, for the C API. This object keeps ownership.
  libraft_catalog *handle() const noexcept { return handle_.get(); }

  /// A new handle to the catalog's own group. Change its members to add a node to the cluster, or
  /// to remove one. Stopping it leaves the other groups running.
  Result<Group> group() const {
    libraft_group *own = nullptr;
    const Result<void> found = detail::checked(
        [&](libraft_error **error) { return libraft_catalog_get_group(handle(), &own, error); });
    return found ? Result<Group>(Group(own)) : found.error();
  }

  /// Waits until the catalog has caught up on this node, and Node::group finds each of the node's
  /// groups. They may not have a leader yet. Blocks.
  ///
  /// Errors: as Group::wait_ready; Code::open_failed if a callback of the factory has failed.
  Result<void> wait_ready(std::chrono::milliseconds timeout) {
    return detail::checked([&](libraft_error **error) {
      return libraft_catalog_wait_ready(handle(), detail::timeout_ms(timeout), error);
    });
  }

  /// Creates a group, which begins empty. Completes when it has a leader, and runs on this node if
  /// that is a member. Members that are down start it when they return. Result<CatalogGroup>.
  ///
  /// Errors: Code::group_exists; Code::unknown_member for a node that is not in the catalog;
  /// Code::invalid_argument, Code::too_large; Code::unreachable if no majority of the members runs;
  /// Code::no_space if no majority of them, or of the catalog's voters, has space. With an unknown
  /// outcome: Code::timeout if no majority has started it in time; Code::open_failed if its state
  /// machine has failed to open on this node.
  template <typename Callback = use_future>
  auto create_group(const GroupSpec &spec, Callback &&callback = {}) {
    libraft_group_spec raw;
    libraft_group_spec_init(&raw);
    raw.group_id = spec.group_id;
    raw.members = spec.members.data();
    raw.members_count = spec.members.size();
    raw.data = spec.data.data();
    raw.data_len = spec.data.size();
    raw.machine_version = spec.machine_version;
    return detail::replied(detail::converting(detail::catalog_group),
                           std::forward<Callback>(callback),
                           detail::calling(libraft_catalog_create_group, handle(), &raw));
  }

  /// Moves a group's replica from one node to another. Completes when the new member has the state
  /// and votes, and the old one is removed. That node deletes its replica next, or when it returns.
  /// The timeout is paused while the state is transferred. Result<CatalogGroup>.
  ///
  /// The call may be repeated. To abandon a move that cannot complete, move the replica back, or on
  /// to a third node.
  ///
  /// Errors: Code::group_not_found; Code::unknown_member if `from` is not a member, or `to` is not
  /// in the catalog; Code::membership_invalid if both are members; Code::timeout with an unknown
  /// outcome, which says what is missing; Code::overwritten if another call has undone the move.
  template <typename Callback = use_future>
  auto move_replica(std::uint64_t group_id, std::uint64_t from, std::uint64_t to,
                    Callback &&callback = {}) {
    return detail::replied(
        detail::converting(detail::catalog_group), std::forward<Callback>(callback),
        detail::calling(libraft_catalog_move_replica, handle(), group_id, from, to));
  }

  /// Like `move_replica`, for any new set of members, also a larger or a smaller one.
  template <typename Callback = use_future>
  auto set_members(std::uint64_t group_id, const std::vector<std::uint64_t> &members,
                   Callback &&callback = {}) {
    return detail::replied(detail::converting(detail::catalog_group),
                           std::forward<Callback>(callback),
                           detail::calling(libraft_catalog_set_members, handle(), group_id,
                                           members.data(), members.size()));
  }

  /// Deletes a group and its data for good. Completes when every member that this node can reach
  /// has deleted its replica. The others do so when they return. Backups stay. Result<void>.
  ///
  /// Errors: Code::group_not_found; Code::timeout with an unknown outcome if a member is late.
  template <typename Callback = use_future>
  auto delete_group(std::uint64_t group_id, Callback &&callback = {}) {
    return detail::replied(detail::to_nothing, std::forward<Callback>(callback),
                           detail::calling(libraft_catalog_delete_group, handle(), group_id));
  }

  /// Reads all groups of the cluster's catalog linearizably, sorted by id.
  /// Result<std::vector<CatalogGroup>>.
  template <typename Callback = use_future>
  auto list_groups(Callback &&callback = {}) const {
    return detail::replied(detail::converting(detail::catalog_groups),
                           std::forward<Callback>(callback),
                           detail::calling(libraft_catalog_list_groups, handle()));
  }

 private:
  detail::Handle<libraft_catalog, libraft_catalog_free> handle_;
};

LIBRAFT_NAMESPACE_END

#endif
