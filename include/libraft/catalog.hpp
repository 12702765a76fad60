// EXPERIMENTAL. The catalog: groups that are created, moved and deleted while the cluster runs.
#ifndef LIBRAFT_CATALOG_HPP
#define LIBRAFT_CATALOG_HPP

#include <memory>
#include <vector>

#include "experimental_records.hpp"
#include "node.hpp"

LIBRAFT_NAMESPACE_BEGIN
namespace experimental {

/// What a group needs to start on this node.
struct Replica {
  /// They have the group's id, and neither `initial_members` nor `restore_from`.
  GroupOptions options;
  /// The library shares it until the group has stopped.
  std::shared_ptr<AnyStateMachine> machine;
};

/// Supplies the state machines of the groups that the catalog gives this node, and deletes their
/// states. Derive from this class and pass it to Catalog::start.
///
/// Threads: each call has a thread of the library, and may block, but must not wait for a call of
/// the library. Up to 32 run at once, never two for one group id. Closing the node waits for them.
///
/// Errors: after an error or an exception the node fails its health check, and the call is
/// repeated.
class GroupFactory : public detail::Interface {
 public:
  /// Returns the options and the state machine of a group that is about to start on this node,
  /// after its creation, a move, or a restart of the node.
  virtual Result<Replica> start(const CatalogGroup &group) = 0;

  /// Deletes the state of a group that was deleted or moved away, durably. The library has released
  /// its state machine, and its log and snapshots are gone. The id does not start on this node
  /// again until this has succeeded.
  ///
  /// It is repeated after a crash, and also called if the group never started here. So a state that
  /// does not exist is no error.
  virtual Result<void> delete_state(const CatalogGroup &group) = 0;
};

/// A handle to the catalog of a cluster. The catalog is a group that every node runs. It records
/// which other groups exist, and which nodes have their replicas. It runs until its group is
/// stopped or the node is closed, also after this handle is destroyed. docs/guides/groups.md is the
/// guide.
///
/// Any node can make any call, if a majority of the catalog's voters runs. By default a call times
/// out only if it makes no progress for `proposal_timeout`. After an error with an unknown outcome,
/// the decision may be recorded, and the nodes then carry it out.
class Catalog : public detail::Handle<libraft_catalog, libraft_catalog_free> {
 public:
  using Handle::Handle;

  /// Starts the catalog on a node, and from then on the groups that it gives this node. Returns at
  /// once. The library shares the factory until the catalog has stopped.
  ///
  /// `options` are those of the catalog's own group, the same on all nodes: `initial_members` lists
  /// its voters. Any other node waits until it is added to that group, usually as a learner.
  static Result<Catalog> start(Node &node, const GroupOptions &options,
                               std::shared_ptr<GroupFactory> factory) {
    if (!factory) {
      return detail::null_error("group factory");
    }
    const detail::RawGroupOptions given(options);
    auto table = detail::table_of<libraft_group_factory>(std::move(factory));
    table.start = on_start;
    table.delete_state = on_delete;
    return detail::fetched<Catalog>(libraft_catalog_start, node.handle(), &given.raw, &table);
  }

  /// Like `start`, for a catalog whose groups are all stores: see libraft_catalog_start_stores.
  static Result<Catalog> start_stores(Node &node, const GroupOptions &options) {
    const detail::RawGroupOptions given(options);
    return detail::fetched<Catalog>(libraft_catalog_start_stores, node.handle(), &given.raw);
  }

  /// The catalog's own group. Change its members to add a node to the cluster, or to remove one
  /// that has no replicas.
  Result<Group> group() const {
    return detail::fetched<Group>(libraft_catalog_get_group, handle());
  }

  /// Completes when the catalog has caught up on this node, and has started the node's groups.
  /// Fails with Code::open_failed if the factory has. The default timeout is 30 seconds.
  Call<void> wait_ready(How<void> how = {}) {
    return detail::call(how, libraft_catalog_wait_ready, handle());
  }

  /// Creates a group, such as `{7, {1, 2, 3}}`, which begins empty. Completes when it has a leader,
  /// and runs on this node if that is a member. Members that are down start it when they return.
  ///
  /// Fails with Code::group_exists; Code::unknown_member for a node outside the catalog;
  /// Code::unreachable if no majority of the members runs; Code::no_space.
  Call<CatalogGroup> create_group(const GroupSpec &spec, How<CatalogGroup> how = {}) {
    const auto raw = spec.to_c();
    return detail::call<libraft_call_get_catalog_group>(how, libraft_catalog_create_group, handle(),
                                                        &raw);
  }

  /// Moves a group's replica. Completes when the new member has the state and votes, and the old
  /// one is removed. To abandon a move that cannot complete, move the replica back.
  ///
  /// Fails with Code::group_not_found, Code::unknown_member or Code::membership_invalid;
  /// Code::overwritten if another call has undone the move.
  Call<CatalogGroup> move_replica(std::uint64_t group_id, std::uint64_t from, std::uint64_t to,
                                  How<CatalogGroup> how = {}) {
    return detail::call<libraft_call_get_catalog_group>(how, libraft_catalog_move_replica, handle(),
                                                        group_id, from, to);
  }

  /// Like `move_replica`, for any new set of members, also a larger or a smaller one.
  Call<CatalogGroup> set_members(std::uint64_t group_id, const std::vector<std::uint64_t> &members,
                                 How<CatalogGroup> how = {}) {
    return detail::call<libraft_call_get_catalog_group>(how, libraft_catalog_set_members, handle(),
                                                        group_id, members.data(), members.size());
  }

  /// Deletes a group and its data for good. Completes when every member that this node can reach
  /// has deleted its replica. Backups stay. Fails with Code::group_not_found.
  Call<void> delete_group(std::uint64_t group_id, How<void> how = {}) {
    return detail::call(how, libraft_catalog_delete_group, handle(), group_id);
  }

  /// Reads all groups of the catalog linearizably, sorted by id.
  Call<std::vector<CatalogGroup>> list_groups(How<std::vector<CatalogGroup>> how = {}) const {
    return detail::call<libraft_call_get_catalog_groups>(how, libraft_catalog_list_groups,
                                                         handle());
  }

 private:
  static std::int32_t on_start(void *self, libraft_request *request,
                               const libraft_catalog_group *raw,
                               libraft_replica *replica) noexcept {
    return detail::answer(request, Code::io, [&]() -> Result<void> {
      auto made = detail::object_of<GroupFactory>(self).start(CatalogGroup::from_c(*raw));
      if (!made) {
        return made.error();
      }
      if (!made->machine) {
        return detail::null_error("state machine");
      }
      const detail::RawGroupOptions given(made->options);
      const auto table = detail::MachineCallbacks::table(std::move(made->machine));
      return detail::checked(libraft_replica_set, replica, &given.raw, &table);
    });
  }

  static std::int32_t on_delete(void *self, libraft_request *request,
                                const libraft_catalog_group *raw) noexcept {
    return detail::answer(request, Code::io, [&] {
      return detail::object_of<GroupFactory>(self).delete_state(CatalogGroup::from_c(*raw));
    });
  }
};

}  // namespace experimental
LIBRAFT_NAMESPACE_END

#endif
