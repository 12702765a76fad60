// Nodes: a process's membership in a cluster.
#ifndef LIBRAFT_NODE_HPP
#define LIBRAFT_NODE_HPP

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "catalog.hpp"
#include "credentials.hpp"
#include "group.hpp"
#include "health.hpp"
#include "store.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace detail {

/// The groups that were started on a node, so that `close` can report their failures.
class WatchedGroups {
 public:
  void watch(std::uint64_t group_id, Group group) {
    const std::lock_guard<std::mutex> lock(mutex_);
    groups_.insert_or_assign(group_id, std::move(group));
  }
  /// The failure of one of their state machines. It is reported only once.
  Result<void> failure() {
    const std::lock_guard<std::mutex> lock(mutex_);
    const std::map<std::uint64_t, Group> groups = std::exchange(groups_, {});
    for (const auto &[group_id, group] : groups) {
      const Result<std::optional<Error>> failure = group.failure();
      if (failure && *failure && is_failure((*failure)->code())) {
        return **failure;
      }
    }
    return {};
  }

 private:
  static bool is_failure(Code code) {
    return code == Code::open_failed || code == Code::apply_failed || code == Code::sync_failed ||
           code == Code::restore_failed;
  }

  std::mutex mutex_;
  std::map<std::uint64_t, Group> groups_;
};

}  // namespace detail

/// An identity, an address and a data directory. Destroying it closes it: after that, its callbacks
/// have returned and the directory can be opened again.
///
/// Threads: any thread may call any method at any time, even while another closes it. Only
/// assigning and destroying the object itself must not overlap with other uses.
class Node {
 public:
  /// No node: every call on it fails with Code::invalid_argument.
  Node() = default;
  /// Takes ownership of a handle of the C API.
  explicit Node(libraft_node *handle) : handle_(handle) {}

  /// Opens a node: reads or creates its identity, recovers its log, and listens for connections. No
  /// group runs yet. Blocks while the log is recovered.
  ///
  /// Errors: Code::invalid_argument, Code::invalid_utf8, Code::would_deadlock, Code::forked; of the
  /// directory Code::directory_in_use, Code::wrong_identity, Code::corrupted and others of 4xx; of
  /// the address Code::address_in_use, Code::address_invalid, Code::insecure_address.
  static Result<Node> open(const NodeOptions &options) {
    std::vector<const char *> keys;
    const libraft_node_options given = options.to_c(keys);
    libraft_node *node = nullptr;
    const Result<void> opened = detail::checked(
        [&](libraft_error **error) { return libraft_node_open(&given, &node, error); });
    return opened ? Result<Node>(Node(node)) : opened.error();
  }

  Node(Node &&) noexcept = default;
  /// Closes the node that this object held.
  Node &operator=(Node &&other) noexcept {
    Node old(std::move(*this));
    handle_ = std::move(other.handle_);
    groups_ = std::move(other.groups_);
    return *this;
  }
  /// Closes the node and waits until it is closed; in a callback it only starts closing.
  ~Node() {
    if (handle() != nullptr) {
      libraft_node_close(handle(), nullptr);
    }
  }

  /// The handle, for the C API. This object keeps ownership.
  libraft_node *handle() const noexcept { return handle_.get(); }

  /// Deletes this node's log and snapshots of a group on which no other member relies. Stop the
  /// group first. Blocks until the deletion is durable. The files of an on-disk state machine are
  /// the program's to delete, afterwards. These groups can be forgotten:
  ///
  /// - One that could not form. It can then be formed again, with other initial members.
  /// - One from which this node was removed, if its status had `can_stop` when it was last stopped.
  ///   The node can be added again.
  /// - One whose only member is this node. Its id cannot form another group here.
  ///
  /// Errors: Code::group_not_found; Code::group_exists if it runs; Code::membership_invalid if
  /// other members may rely on this node's data; Code::busy if its data is still in use: call
  /// again; Code::would_deadlock in a callback.
  Result<void> forget_group(std::uint64_t group_id) {
    return detail::checked([&](libraft_error **error) {
      return libraft_node_forget_group(handle(), group_id, error);
    });
  }

  /// Starts a group on this node, or resumes the one in the data directory. Returns at once: see
  /// Group::wait_ready, which reports later failures. The library shares the state machine until
  /// the group has stopped; a std::unique_ptr may be given as well.
  ///
  /// Errors: Code::group_exists, Code::initial_members_conflict, Code::closed,
  /// Code::invalid_argument, or one of 4xx.
  Result<Group> start_group(const GroupOptions &options, std::shared_ptr<AnyStateMachine> machine) {
    if (!machine) {
      return Error(Code::invalid_argument, "the state machine is null: a group needs one");
    }
    std::vector<libraft_initial_member> members;
    const libraft_group_options given = options.to_c(members);
    const libraft_state_machine table = detail::Trampoline::table(std::move(machine));
    libraft_group *group = nullptr;
    const Result<void> started = detail::checked([&](libraft_error **error) {
      return libraft_group_start(handle(), &given, &table, &group, error);
    });
    if (!started) {
      return started.error();
    }
    Result<Group> watched = this->group(options.group_id);
    if (watched) {
      groups_->watch(options.group_id, *std::move(watched));
    }
    return Group(group);
  }

  /// Starts a store as a group of this node, beside any other groups. A `group_id` of 0 means 1.
  /// Returns at once: see Store::wait_ready. Destroying the store stops its group.
  ///
  /// Errors: as `start_group`.
  Result<Store> start_store(const GroupOptions &options) {
    std::vector<libraft_initial_member> members;
    const libraft_group_options given = options.to_c(members);
    libraft_store *store = nullptr;
    const Result<void> started = detail::checked([&](libraft_error **error) {
      return libraft_store_start(handle(), &given, &store, error);
    });
    return started ? Result<Store>(Store(store)) : started.error();
  }

  /// Starts the catalog on this node, and from then on the groups that it gives this node. Returns
  /// at once: see Catalog::wait_ready. The library shares the factory until the catalog has
  /// stopped.
  ///
  /// `options` are those of the catalog's own group, the same on all nodes: `initial_members` lists
  /// its voters, and `machine_version` is ignored. Any other node waits until it is added to that
  /// group, usually as a learner.
  ///
  /// Errors: as `start_group`; Code::group_exists also if the node has a catalog.
  Result<Catalog> start_catalog(const GroupOptions &options,
                                std::shared_ptr<GroupFactory> factory) {
    if (!factory) {
      return Error(Code::invalid_argument, "the group factory is null: a catalog needs one");
    }
    std::vector<libraft_initial_member> members;
    const libraft_group_options given = options.to_c(members);
    const libraft_group_factory table = detail::FactoryTrampoline::table(std::move(factory));
    libraft_catalog *catalog = nullptr;
    const Result<void> started = detail::checked([&](libraft_error **error) {
      return libraft_catalog_start(handle(), &given, &table, &catalog, error);
    });
    return started ? Result<Catalog>(Catalog(catalog)) : started.error();
  }

  /// A new handle to a group that was started on this node.
  ///
  /// Errors: Code::group_not_found.
  Result<Group> group(std::uint64_t group_id) {
    libraft_group *group = nullptr;
    const Result<void> found = detail::checked([&](libraft_error **error) {
      return libraft_node_group(handle(), group_id, &group, error);
    });
    return found ? Result<Group>(Group(group)) : found.error();
  }

  /// New handles to all groups that run on this node, sorted by id. The catalog's own group is one
  /// of them.
  ///
  /// Errors: Code::invalid_handle, Code::forked.
  Result<std::vector<Group>> groups() {
    const std::uint64_t *ids = nullptr;
    std::size_t count = 0;
    detail::Handle<libraft_bytes, libraft_bytes_free> memory;
    const Result<void> listed = detail::checked([&](libraft_error **error) {
      return libraft_node_groups(handle(), &ids, &count, memory.out(), error);
    });
    if (!listed) {
      return listed.error();
    }
    std::vector<Group> running;
    for (std::size_t i = 0; i < count; ++i) {
      Result<Group> found = group(ids[i]);
      if (found) {
        running.push_back(*std::move(found));
      } else if (found.error().code() != Code::group_not_found) {  // it may have stopped since
        return found.error();
      }
    }
    return running;
  }

  /// Moves the leadership of all groups to other nodes, and keeps it away until `undrain` or a
  /// restart. The node keeps its votes, and leads a group only if no other member can. Completes
  /// when it leads no group that has another voter. Returns a future of a Result<void>, or passes
  /// that Result to `callback`.
  ///
  /// Errors: Code::timeout, which names a group that it still leads; the node stays drained.
  /// Code::closed.
  template <typename Callback = use_future>
  auto drain(std::chrono::milliseconds timeout, Callback &&callback = {}) {
    return detail::replied(
        detail::to_nothing, std::forward<Callback>(callback),
        detail::calling(libraft_node_drain, handle(), detail::timeout_ms(timeout)));
  }

  /// Lets a drained node lead again. Returns at once.
  ///
  /// Errors: Code::closed.
  Result<void> undrain() {
    return detail::checked(
        [&](libraft_error **error) { return libraft_node_undrain(handle(), error); });
  }

  /// Changes `snapshot_send_bytes_per_second` and `snapshot_receive_bytes_per_second` while the
  /// node runs. The limits apply immediately to transfers in progress. 0 means no limit.
  Result<void> limit_snapshots(std::uint64_t send_bytes_per_second,
                               std::uint64_t receive_bytes_per_second) {
    return detail::checked([&](libraft_error **error) {
      return libraft_node_limit_snapshots(handle(), send_bytes_per_second, receive_bytes_per_second,
                                          error);
    });
  }

  /// The node's metrics in the Prometheus text format. Answer HTTP requests for `/metrics` with it,
  /// with the content type `text/plain; version=0.0.4`.
  ///
  /// Errors: Code::invalid_handle, Code::forked.
  Result<std::string> metrics() const {
    libraft_bytes *text = nullptr;
    const Result<void> asked = detail::checked(
        [&](libraft_error **error) { return libraft_node_metrics(handle(), &text, error); });
    if (!asked) {
      return asked.error();
    }
    std::string copy(reinterpret_cast<const char *>(libraft_bytes_data(text)), libraft_bytes_len(text));
    libraft_bytes_free(text);
    return copy;
  }

  /// Whether the node is healthy, why not, and whether its groups remain available without it. Use
  /// it for a readiness probe. Never blocks.
  ///
  /// Errors: Code::invalid_handle, Code::forked. An unhealthy node is not an error.
  Result<Health> health() const {
    std::int32_t healthy = 0, can_stop = 0;
    libraft_bytes *text = nullptr;
    const Result<void> asked = detail::checked([&](libraft_error **error) {
      return libraft_node_health(handle(), &healthy, &can_stop, &text, error);
    });
    if (!asked) {
      return asked.error();
    }
    const std::unique_ptr<libraft_bytes, void (*)(libraft_bytes *)> owned(text, libraft_bytes_free);
    const bytes_view lines(libraft_bytes_data(text), libraft_bytes_len(text));
    return detail::health(healthy, can_stop, lines.text());
  }

  /// Replaces the cluster key, or the certificate, while the node runs. Nodes that are no longer
  /// accepted are disconnected. The connections to all others are renewed one after another,
  /// without an election.
  ///
  /// Errors: Code::invalid_argument if the credentials are invalid, or if the node was opened
  /// without any. Then nothing changes.
  Result<void> set_credentials(const Credentials &credentials) {
    return detail::checked([&](libraft_error **error) {
      return libraft_node_set_credentials(
          handle(), credentials.cluster_key_.c_str(), credentials.certificate_.c_str(),
          credentials.private_key_.c_str(), credentials.authorities_.c_str(), error);
    });
  }

  /// Takes over a connection from another node that the program has accepted, for example on the
  /// port of its HTTP server. `descriptor` is a connected TCP or Unix stream socket. The library
  /// owns it, and closes it if the call fails. `already_read` has the bytes of that node that the
  /// program has read from it, at most 64 KiB. Never blocks. See Connector for the other end.
  ///
  /// Errors: Code::invalid_argument if the node has neither a key nor a certificate, for any other
  /// kind of descriptor, or if the peer has already reset the connection; Code::closed.
  Result<void> accept(int descriptor, bytes_view already_read = {}) {
    return detail::checked([&](libraft_error **error) {
      return libraft_node_accept(handle(), descriptor, already_read.data(), already_read.size(),
                                 error);
    });
  }

  /// The current status of the node.
  ///
  /// Errors: Code::closed.
  Result<NodeStatus> status() const {
    libraft_node_status info;
    libraft_node_status_init(&info);
    const Result<void> asked = detail::checked(
        [&](libraft_error **error) { return libraft_node_get_status(handle(), &info, error); });
    return asked ? Result<NodeStatus>(detail::node_status(info)) : asked.error();
  }

  /// The error that put the node out of service, if there is one.
  ///
  /// Errors: Code::closed.
  Result<std::optional<Error>> failure() const {
    libraft_error *failure = nullptr;
    const Result<void> asked = detail::checked(
        [&](libraft_error **error) { return libraft_node_failure(handle(), &failure, error); });
    return detail::failure(asked, failure);
  }

  /// Stops all groups, fails pending calls with Code::closed, and releases the data directory,
  /// which can be opened again when this returns. Closing a closed node is not an error. Waits for
  /// running callbacks and for a prepared snapshot that is being saved, but not for other pending
  /// requests: these may still be answered, and keep the state machine alive until then.
  ///
  /// Errors: Code::would_deadlock in a callback: the node still closes, asynchronously. With the
  /// following errors the node is closed, and they report failures that might otherwise go
  /// unnoticed: the first close returns the failure of a state machine whose group `start_group`
  /// started (Code::apply_failed and others); Code::storage_failed or Code::io mean that the end of
  /// the log could not be written.
  Result<void> close() {
    const Result<void> closed =
        detail::checked([&](libraft_error **error) { return libraft_node_close(handle(), error); });
    return closed ? groups_->failure() : closed;
  }

  /// Begins what `close` does; `callback` gets a `const Result<void> &` when the directory can be
  /// opened again.
  ///
  /// Errors: on an error, `callback` is not called. Code::closed if it is closed already.
  template <typename Callback>
  Result<void> close_async(Callback &&callback) {
    return detail::begin(std::forward<Callback>(callback), [&](auto done, void *data, auto error) {
      return libraft_node_close_async(handle(), done, data, error);
    });
  }

  /// Releases the node without waiting: if it is not closed, this begins to close it.
  void free() noexcept { handle_ = {}; }

 private:
  detail::Handle<libraft_node, libraft_node_free> handle_;
  std::unique_ptr<detail::WatchedGroups> groups_ = std::make_unique<detail::WatchedGroups>();
};

LIBRAFT_NAMESPACE_END

#endif
