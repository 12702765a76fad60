// Group factories: how a catalog starts and deletes the groups of a node.
#ifndef LIBRAFT_GROUP_FACTORY_HPP
#define LIBRAFT_GROUP_FACTORY_HPP

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "options.hpp"
#include "storage.hpp"
#include "trampoline.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// What the catalog records of a group.
struct CatalogGroup {
  std::uint64_t group_id = 0;
  /// Higher than that of any earlier group of the catalog, and less than 2^48.
  std::uint64_t generation = 0;
  /// The nodes that have its voters, or are to get them, in ascending order. Empty in
  /// GroupFactory::delete_state.
  std::vector<std::uint64_t> members;
  /// The nodes that keep their replicas until a move is complete.
  std::vector<std::uint64_t> leaving;
  /// Whether exactly `members` vote. False while the group forms, moves, or takes an emptied node
  /// back.
  bool settled = false;
  /// Why the last attempt to settle has failed; empty if none has. It is repeated.
  std::string problem;
  /// The `data` with which it was created.
  std::string data;
};

/// What a group needs to start on this node.
struct Replica {
  /// They have the group's id, and neither `initial_members` nor `restore_from`.
  GroupOptions options;
  /// The library shares it until the group has stopped.
  std::shared_ptr<AnyStateMachine> machine;
};

/// Supplies the state machines of the groups that the catalog gives this node, and deletes their
/// states. Derive from this class and pass it to Node::start_catalog.
///
/// Threads: each call has a thread of the library, and may block, but must not wait for a future of
/// the library. Up to 32 run at once, never two for one group id. Closing the node waits for them.
///
/// Errors: after an error or an exception the node fails its health check, and the call is
/// repeated.
class GroupFactory {
 public:
  GroupFactory() = default;
  GroupFactory(const GroupFactory &) = delete;
  GroupFactory &operator=(const GroupFactory &) = delete;
  virtual ~GroupFactory() = default;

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

namespace detail {

inline CatalogGroup catalog_group(const libraft_catalog_group *raw) {
  CatalogGroup group;
  group.group_id = raw->group_id;
  group.generation = raw->generation;
  group.members.assign(raw->members, raw->members + raw->members_count);
  group.leaving.assign(raw->leaving, raw->leaving + raw->leaving_count);
  group.settled = raw->settled != 0;
  group.problem = raw->problem;
  group.data.assign(static_cast<const char *>(raw->data), raw->data_len);
  return group;
}

/// The callbacks of a group factory. `user_data` is a shared_ptr, which destroy deletes.
struct FactoryTrampoline {
  using Pointer = std::shared_ptr<GroupFactory>;

  static GroupFactory &factory(void *user_data) noexcept {
    return **static_cast<Pointer *>(user_data);
  }

  static void destroy(void *user_data) noexcept { delete static_cast<Pointer *>(user_data); }

  static std::int32_t start(void *user_data, libraft_request *request,
                            const libraft_catalog_group *group, libraft_replica *replica) noexcept {
    return StorageTrampoline::answer(request, [&]() -> Result<void> {
      Result<Replica> made = factory(user_data).start(catalog_group(group));
      if (!made) {
        return made.error();
      }
      if (!made->machine) {
        return Error(Code::invalid_argument, "the state machine is null: a group needs one");
      }
      std::vector<libraft_initial_member> members;
      const libraft_group_options options = made->options.to_c(members);
      const libraft_state_machine machine = Trampoline::table(std::move(made->machine));
      return checked([&](libraft_error **error) {
        return libraft_replica_set(replica, &options, &machine, error);
      });
    });
  }

  static std::int32_t delete_state(void *user_data, libraft_request *request,
                                   const libraft_catalog_group *group) noexcept {
    return StorageTrampoline::answer(
        request, [&] { return factory(user_data).delete_state(catalog_group(group)); });
  }

  /// The table of callbacks for a factory, which must not be null.
  static libraft_group_factory table(Pointer pointer) {
    libraft_group_factory table;
    libraft_group_factory_init(&table);
    table.destroy = destroy;
    table.start = start;
    table.delete_state = delete_state;
    table.user_data = new Pointer(std::move(pointer));
    return table;
  }
};

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
