// Groups: proposing, reading, and changing the membership.
#ifndef LIBRAFT_GROUP_HPP
#define LIBRAFT_GROUP_HPP

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "batch.hpp"
#include "completion.hpp"
#include "event.hpp"
#include "membership.hpp"
#include "options.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A timeout without limit.
inline constexpr std::chrono::milliseconds wait_forever = std::chrono::milliseconds::max();

namespace detail {

inline std::uint64_t timeout_ms(std::chrono::milliseconds timeout) noexcept {
  return timeout == wait_forever ? LIBRAFT_WAIT_FOREVER : milliseconds(timeout);
}

// What `promised` and `called_back` call.

inline auto proposing(libraft_group *group, bytes_view data) {
  return [group, data](const libraft_completer *completer, void *user_data, libraft_error **error) {
    return libraft_group_propose(group, data.data(), data.size(), completer, user_data, error);
  };
}

inline auto proposing(libraft_group *group, const Batch &batch) {
  return
      [group, &batch](const libraft_completer *completer, void *user_data, libraft_error **error) {
        return libraft_group_propose_batch(group, batch.data(), batch.offsets(), batch.size(),
                                           completer, user_data, error);
      };
}

inline auto waiting_for_room(libraft_group *group, std::chrono::milliseconds timeout) {
  return
      [group, timeout](const libraft_completer *completer, void *user_data, libraft_error **error) {
        return libraft_group_wait_for_room_async(group, timeout_ms(timeout), completer, user_data,
                                                 error);
      };
}

inline auto reading(libraft_group *group) {
  return [group](const libraft_completer *completer, void *user_data, libraft_error **error) {
    return libraft_group_read_index(group, completer, user_data, error);
  };
}

inline auto changing(libraft_group *group, const std::vector<libraft_change> &steps) {
  return
      [group, &steps](const libraft_completer *completer, void *user_data, libraft_error **error) {
        return libraft_group_change_membership(group, steps.data(), steps.size(), completer,
                                               user_data, error);
      };
}

inline auto transferring(libraft_group *group, std::uint64_t to) {
  return [group, to](const libraft_completer *completer, void *user_data, libraft_error **error) {
    return libraft_group_transfer_leadership(group, to, completer, user_data, error);
  };
}

inline auto taking_snapshot(libraft_group *group) {
  return [group](const libraft_completer *completer, void *user_data, libraft_error **error) {
    return libraft_group_take_snapshot(group, completer, user_data, error);
  };
}

inline auto backing_up(libraft_group *group, const SharedStorage &archive) {
  return
      [group, &archive](const libraft_completer *completer, void *user_data, libraft_error **error) {
        return libraft_group_backup(group, archive.handle(), completer, user_data, error);
      };
}

}  // namespace detail

/// A handle to one Raft group on a node. The group itself runs until it is stopped or its node is
/// closed; Node::group gives another handle.
///
/// Every asynchronous call has two forms. With a callback, it returns whether the call was
/// accepted; if so, the callback is called exactly once, possibly before the call returns. Without
/// one, it returns a future, which also reports a refusal. Never wait for a future in a callback or
/// a state machine: completing it may need the waiting thread.
///
/// Threads: any thread may call any method at any time, even while another stops the group. Only
/// assigning and destroying the handle itself must not overlap with other uses.
class Group {
 public:
  /// A handle to no group: every call on it fails with Code::invalid_argument.
  Group() noexcept = default;
  /// Takes ownership of a handle of the C API.
  explicit Group(libraft_group *handle) noexcept : handle_(handle) {}

  /// The handle, for the C API. This object keeps ownership.
  libraft_group *handle() const noexcept { return handle_.get(); }

  /// Waits until the group has a leader, and this replica has applied every entry that was
  /// committed before the call. Blocks.
  ///
  /// Errors: Code::timeout; what stopped the group, such as Code::open_failed or
  /// Code::apply_failed; Code::would_deadlock in a callback.
  Result<void> wait_ready(std::chrono::milliseconds timeout) {
    return detail::checked([&](libraft_error **error) {
      return libraft_group_wait_ready(handle(), detail::timeout_ms(timeout), error);
    });
  }

  /// Proposes one entry. It completes when the entry is committed and this node's state machine has
  /// applied it. Any member may propose: a follower forwards the proposal to the leader. The bytes
  /// are copied.
  ///
  /// An entry that makes `apply` fail stops the group on every member, and again after each
  /// restart, since every member applies the same entries. So check a command before you propose
  /// it, and let `apply` return errors as results.
  ///
  /// Errors: Code::empty_proposal, Code::too_large, Code::busy, Code::no_space, Code::stopped,
  /// Code::closed at once; later any of 2xx to 9xx. A change of leadership delays the call, but is
  /// not an error. Nor is a lost connection. After Code::timeout and
  /// Code::outcome_lost check the outcome: if it is unknown, the entry may have been applied, so
  /// check the state machine first. After Code::busy wait for completions, or call `wait_for_room`.
  std::future<Result<Applied>> propose(bytes_view data) {
    return detail::promised<detail::ToApplied>(detail::proposing(handle(), data));
  }
  /// As above; `callback` gets a Completion.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> propose(bytes_view data, Callback &&callback) {
    return detail::called_back(std::forward<Callback>(callback), false,
                               detail::proposing(handle(), data));
  }
  /// As above; `callback` runs on the event loop, so it must not block.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> propose(bytes_view data, Callback &&callback, quick_t) {
    return detail::called_back(std::forward<Callback>(callback), true,
                               detail::proposing(handle(), data));
  }

  /// Proposes many entries at once: all are accepted or none. Each accepted entry succeeds or fails
  /// independently, so check every result: when the leader is overloaded, some fail with
  /// Code::busy.
  ///
  /// Errors: as `propose`; Code::invalid_argument if there are none.
  std::future<Result<std::vector<Result<Applied>>>> propose_batch(const Batch &batch) {
    return detail::promised<detail::ToBatch>(detail::proposing(handle(), batch));
  }
  /// As above; `callback` gets Completions, once, one for each entry in order.
  template <typename Callback, typename = detail::if_batch_callback<Callback>>
  Result<void> propose_batch(const Batch &batch, Callback &&callback) {
    return detail::called_back(std::forward<Callback>(callback), false,
                               detail::proposing(handle(), batch));
  }
  /// As above; `callback` runs on the event loop, so it must not block.
  template <typename Callback, typename = detail::if_batch_callback<Callback>>
  Result<void> propose_batch(const Batch &batch, Callback &&callback, quick_t) {
    return detail::called_back(std::forward<Callback>(callback), true,
                               detail::proposing(handle(), batch));
  }

  /// Completes when it is worth proposing again after Code::busy or Code::no_space: there is room
  /// for the proposal that was refused last, and at least half of the limits on pending calls is
  /// free. The room is shared: others may propose first. A follower waits longer after each
  /// refusal by its leader.
  ///
  /// Errors: Code::busy if 1,024 calls wait for room already; Code::timeout; what stopped the
  /// group.
  std::future<Result<void>> wait_for_room(std::chrono::milliseconds timeout) {
    return detail::promised<detail::ToNothing>(detail::waiting_for_room(handle(), timeout));
  }
  /// As above; `callback` gets a Completion.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> wait_for_room(std::chrono::milliseconds timeout, Callback &&callback) {
    return detail::called_back(std::forward<Callback>(callback), false,
                               detail::waiting_for_room(handle(), timeout));
  }

  /// Makes a read of the program's own state linearizable: completes once this node's state machine
  /// has applied everything that was committed, anywhere, before the call. The value is an index up
  /// to which it has applied the log.
  std::future<Result<std::uint64_t>> read_index() {
    return detail::promised<detail::ToIndex>(detail::reading(handle()));
  }
  /// As above; `callback` gets a Completion.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> read_index(Callback &&callback) {
    return detail::called_back(std::forward<Callback>(callback), false, detail::reading(handle()));
  }
  /// As above; `callback` runs on the event loop, so it must not block.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> read_index(Callback &&callback, quick_t) {
    return detail::called_back(std::forward<Callback>(callback), true, detail::reading(handle()));
  }

  /// Changes the membership: all steps take effect together, or none. Completes when the new
  /// membership has taken effect. Any member may make the call: a follower forwards it.
  ///
  /// The change waits until it is safe: until its new voters have caught up, and a majority of the
  /// future voters responds. The timeout is paused while they catch up.
  ///
  /// Errors: Code::no_leader; Code::not_leader if the leadership moves meanwhile;
  /// Code::membership_invalid, also for any change of a group that a Catalog has created;
  /// Code::unknown_member, Code::membership_busy, Code::unreachable, Code::timeout (the message
  /// names the missing members)...
  std::future<Result<void>> change_membership(const std::vector<Change> &changes) {
    const std::vector<libraft_change> steps = detail::to_c(changes);
    return detail::promised<detail::ToNothing>(detail::changing(handle(), steps));
  }
  /// As above; `callback` gets a Completion.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> change_membership(const std::vector<Change> &changes, Callback &&callback) {
    const std::vector<libraft_change> steps = detail::to_c(changes);
    return detail::called_back(std::forward<Callback>(callback), false,
                               detail::changing(handle(), steps));
  }

  /// Transfers leadership to another voter. Completes when another leader is known. That one keeps
  /// the leadership, whatever its `priority`, until it fails, stops or is drained. Only the leader
  /// can make this call.
  ///
  /// Errors: Code::not_leader, Code::unknown_member, Code::busy; Code::timeout after an election
  /// timeout.
  std::future<Result<void>> transfer_leadership(std::uint64_t to_node_id) {
    return detail::promised<detail::ToNothing>(detail::transferring(handle(), to_node_id));
  }
  /// As above; `callback` gets a Completion.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> transfer_leadership(std::uint64_t to_node_id, Callback &&callback) {
    return detail::called_back(std::forward<Callback>(callback), false,
                               detail::transferring(handle(), to_node_id));
  }

  /// Takes a snapshot of this node's state machine now; completes with the snapshot's index when it
  /// is durable.
  ///
  /// Errors: Code::busy, Code::save_failed, or any of 4xx to 9xx.
  std::future<Result<std::uint64_t>> take_snapshot() {
    return detail::promised<detail::ToIndex>(detail::taking_snapshot(handle()));
  }
  /// As above; `callback` gets a Completion.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> take_snapshot(Callback &&callback) {
    return detail::called_back(std::forward<Callback>(callback), false,
                               detail::taking_snapshot(handle()));
  }

  /// Backs up the state of this replica to an archive while the group keeps running. Any replica
  /// will do: the leader, a follower or a learner. Only the parts of the state that the archive
  /// lacks are written. If nothing was applied since the last backup, the value is that one. An
  /// archive may hold backups of many groups. See find_backup.
  ///
  /// Errors: those of read_index, if this replica lags or has no leader; Code::busy,
  /// Code::save_failed, what stopped the group, or those of the archive.
  std::future<Result<Backup>> backup(const SharedStorage &archive) {
    return detail::promised<detail::ToBackup>(detail::backing_up(handle(), archive));
  }
  /// As above; `callback` gets a Completion.
  template <typename Callback, typename = detail::if_completion_callback<Callback>>
  Result<void> backup(const SharedStorage &archive, Callback &&callback) {
    return detail::called_back(std::forward<Callback>(callback), false,
                               detail::backing_up(handle(), archive));
  }

  /// The current status of the group's replica on this node. Also works after the group was
  /// stopped.
  ///
  /// Errors: Code::invalid_argument, Code::invalid_handle, Code::forked.
  Result<GroupStatus> status() const {
    libraft_group_status info;
    libraft_group_status_init(&info);
    const Result<void> asked = detail::checked(
        [&](libraft_error **error) { return libraft_group_get_status(handle(), &info, error); });
    return asked ? Result<GroupStatus>(detail::group_status(info)) : asked.error();
  }

  /// The error that stopped the group on this node, if there is one.
  ///
  /// Errors: Code::closed.
  Result<std::optional<Error>> failure() const {
    libraft_error *failure = nullptr;
    const Result<void> asked = detail::checked(
        [&](libraft_error **error) { return libraft_group_failure(handle(), &failure, error); });
    return detail::failure(asked, failure);
  }

  /// The problem that keeps this replica from working normally, if there is one. The replica keeps
  /// running, and the warning clears when the problem is resolved.
  ///
  /// Errors: Code::closed.
  Result<std::optional<Error>> warning() const {
    libraft_error *warning = nullptr;
    const Result<void> asked = detail::checked(
        [&](libraft_error **error) { return libraft_group_warning(handle(), &warning, error); });
    return detail::failure(asked, warning);
  }

  /// The error of the last scheduled backup or prune, if there is one and this node leads the
  /// group: see `backup_to`.
  ///
  /// Errors: Code::closed.
  Result<std::optional<Error>> backup_failure() const {
    libraft_error *failure = nullptr;
    const Result<void> asked = detail::checked([&](libraft_error **error) {
      return libraft_group_backup_failure(handle(), &failure, error);
    });
    return detail::failure(asked, failure);
  }

  /// The members of the group, as this node knows them now.
  ///
  /// Errors: Code::invalid_argument, Code::invalid_handle, Code::forked.
  Result<std::vector<Member>> members() const {
    detail::Handle<libraft_members, libraft_members_free> members;
    const Result<void> asked = detail::checked([&](libraft_error **error) {
      return libraft_group_members(handle(), members.out(), error);
    });
    return asked ? Result<std::vector<Member>>(detail::members(members.get())) : asked.error();
  }

  /// Sets the callback for the group's events, replacing the previous one; an empty function
  /// removes it. Events are delivered on the completion thread, in order, one at a time. While the
  /// callback blocks, up to 1,024 events are queued; later ones are dropped.
  ///
  /// Errors: Code::invalid_argument, Code::invalid_handle, Code::forked.
  Result<void> set_event_callback(std::function<void(const Event &)> callback) {
    using Callback = std::function<void(const Event &)>;
    const bool is_set = static_cast<bool>(callback);
    auto *user_data = is_set ? new Callback(std::move(callback)) : nullptr;
    return detail::checked([&](libraft_error **error) {
      return libraft_group_set_event_callback(
          handle(), is_set ? on_event : nullptr, user_data,
          [](void *data) { delete static_cast<Callback *>(data); }, error);
    });
  }

  /// Stops the group on this node, fails pending calls with Code::stopped, and returns when the
  /// library has released the state machine. The data stays, so the group can be started again.
  /// Stopping a stopped group is not an error. Waits for running callbacks, but not for pending
  /// requests: these may still be answered, and keep the state machine alive until then.
  ///
  /// Errors: Code::would_deadlock in a callback: the group still stops, asynchronously.
  Result<void> stop() {
    return detail::checked(
        [&](libraft_error **error) { return libraft_group_stop(handle(), error); });
  }

  /// Begins what `stop` does; `callback` gets a `const Result<void> &` when it is done.
  ///
  /// Errors: on an error, `callback` is not called. Code::stopped if it is stopped already.
  template <typename Callback>
  Result<void> stop_async(Callback &&callback) {
    return detail::begin(std::forward<Callback>(callback), [&](auto done, void *data, auto error) {
      return libraft_group_stop_async(handle(), done, data, error);
    });
  }

 private:
  static void on_event(void *user_data, const libraft_event *event) noexcept {
    detail::call_back([&] {
      (*static_cast<std::function<void(const Event &)> *>(user_data))(detail::event(*event));
    });
  }

  detail::Handle<libraft_group, libraft_group_free> handle_;
};

LIBRAFT_NAMESPACE_END

#endif
