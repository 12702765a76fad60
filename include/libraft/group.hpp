// Groups: proposing, reading, and changing the membership.
#ifndef LIBRAFT_GROUP_HPP
#define LIBRAFT_GROUP_HPP

#include <functional>
#include <memory>
#include <vector>

#include "batch.hpp"
#include "membership.hpp"
#include "query.hpp"
#include "storage.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Selects the cheapest form of a proposal or a read. It has no Call, so it cannot be cancelled,
/// and its callback borrows the result. It returns what Call::accepted would.
struct Delivery {
  /// Whether the callback takes only microseconds and never blocks. An event loop then calls it
  /// directly, which saves a thread switch. It may overlap with other callbacks.
  bool is_quick = false;
  /// By default the group's `proposal_timeout`.
  std::optional<Timeout> timeout{};
  /// Its poll runs the callback.
  Queue *queue = nullptr;
};

inline constexpr Delivery quick{true};

/// A handle to one Raft group on a node. The group itself runs until it is stopped or its node is
/// closed; Node::group gives another handle.
class Group : public detail::Handle<libraft_group, libraft_group_free> {
 public:
  using Handle::Handle;

  /// Completes when the group has a leader, and this replica has applied every entry that was
  /// committed before the call. The default timeout is 30 seconds.
  Call<void> wait_ready(How<void> how = {}) {
    return detail::call(how, libraft_group_wait_ready, handle());
  }

  /// Proposes one entry, from any member. Completes when the entry is committed and this node's
  /// state machine has applied it. A change of leader only delays that.
  ///
  /// An entry that makes `apply` fail stops the group on every member, and again after each
  /// restart. So let `apply` refuse a bad command: the call then fails with Code::entry_refused.
  ///
  /// Fails with Code::empty_proposal, Code::too_large or Code::outcome_lost; with Code::busy or
  /// Code::no_space: see `wait_for_room`.
  Call<Applied> propose(bytes_view data, How<Applied> how = {}) {
    return propose(data, ProposeOptions(), std::move(how));
  }

  /// The same with an idempotency key, or an expected term.
  Call<Applied> propose(bytes_view data, const ProposeOptions &options, How<Applied> how = {}) {
    return {how, detail::only_applied, 1,
            detail::proposing(options, libraft_group_propose, handle(), data.data(), data.size())};
  }

  /// The cheapest form: `callback` gets a Completion.
  template <typename Callback>
  Result<void> propose(bytes_view data, Callback callback, const Delivery &delivery) {
    return deliver(single(std::move(callback)), delivery, libraft_group_propose, data.data(),
                   data.size());
  }

  /// Proposes many entries in one call, which is faster. Each may fail alone, so check every
  /// result.
  Call<std::vector<Result<Applied>>> propose_batch(const Batch &batch,
                                                   How<std::vector<Result<Applied>>> how = {}) {
    return propose_batch(batch, ProposeOptions(), std::move(how));
  }

  /// The same with an expected term, which holds for each entry. A batch takes no idempotency key.
  Call<std::vector<Result<Applied>>> propose_batch(const Batch &batch,
                                                   const ProposeOptions &options,
                                                   How<std::vector<Result<Applied>>> how = {}) {
    return {how, entries_of, batch.size(),
            detail::proposing(options, libraft_group_propose_batch, handle(), batch.data(),
                              batch.offsets(), batch.size())};
  }

  /// The cheapest form: `callback` gets all Completions at once.
  template <typename Callback>
  Result<void> propose_batch(const Batch &batch, Callback callback, const Delivery &delivery) {
    return deliver(std::move(callback), delivery, libraft_group_propose_batch, batch.data(),
                   batch.offsets(), batch.size());
  }

  /// Makes a read of the program's own state linearizable, on any member. Completes once this
  /// replica has applied every entry that was committed before the call, with the applied index.
  Call<std::uint64_t> read_index(How<std::uint64_t> how = {}) {
    const auto read = [](const detail::Finished &finished) {
      const Result<Applied> done = detail::applied(finished, 0);
      return done ? Result<std::uint64_t>(done->index) : done.error();
    };
    return {how, read, 1, libraft_group_read_index, handle()};
  }

  /// The cheapest form: `callback` gets a Completion.
  template <typename Callback>
  Result<void> read_index(Callback callback, const Delivery &delivery) {
    return deliver(single(std::move(callback)), delivery, libraft_group_read_index);
  }

  /// A linearizable read: returns the answer of AnyStateMachine::query on this node. Fails with
  /// Code::query_failed.
  Call<QueryAnswer> query(bytes_view data, How<QueryAnswer> how = {}) {
    return detail::call<libraft_call_get_query_answer>(how, libraft_group_query, handle(),
                                                       data.data(), data.size(), nullptr);
  }

  /// Like `query`, but first waits for a change: see QueryPosition.
  Call<QueryAnswer> query_after(bytes_view data, const QueryPosition &after,
                                How<QueryAnswer> how = {}) {
    const auto options = after.to_c();
    return detail::call<libraft_call_get_query_answer>(how, libraft_group_query, handle(),
                                                       data.data(), data.size(), &options);
  }

  /// Follows the answer to a query, on this node.
  Result<QueryWatch> watch(bytes_view data) {
    return detail::fetched<QueryWatch>(libraft_group_watch, handle(), data.data(), data.size());
  }

  /// Completes when it is worth proposing again after Code::busy or Code::no_space. The room is the
  /// group's, so others may propose first. The default timeout is 30 seconds.
  Call<void> wait_for_room(How<void> how = {}) {
    return detail::call(how, libraft_group_wait_for_room, handle());
  }

  /// Changes the membership, from any member. All steps take effect together. Returns the index of
  /// the change. A node that is added must run the group, started without `initial_members`.
  ///
  /// The leader waits until the new voters have caught up, and a majority of the future voters
  /// responds. To add a voter with a large state, set a long timeout, or repeat the call after
  /// Code::timeout: the node stays a learner, and keeps what it has received. It also fails with
  /// Code::membership_invalid or Code::unreachable.
  Call<std::uint64_t> change_membership(List<Change> changes, How<std::uint64_t> how = {}) {
    const auto raw = detail::to_c(changes);
    return detail::call<libraft_call_get_number>(how, libraft_group_change_membership, handle(),
                                                 raw.data(), raw.size());
  }

  /// Transfers the leadership to another voter, which keeps it whatever its `priority`. Fails with
  /// Code::not_leader on a follower. The default timeout is two election timeouts.
  Call<void> transfer_leadership(std::uint64_t to, How<void> how = {}) {
    return detail::call(how, libraft_group_transfer_leadership, handle(), to);
  }

  /// Takes a snapshot of this node's state machine, and returns its index once it is durable. After
  /// Code::save_failed the group continues. By default a save that makes progress has no timeout.
  Call<std::uint64_t> take_snapshot(How<std::uint64_t> how = {}) {
    return detail::call<libraft_call_get_number>(how, libraft_group_take_snapshot, handle());
  }

  /// Backs up the state while the group runs, from any replica. The backup includes every entry
  /// that was committed before the call. Only data that the archive lacks is written. By default a
  /// backup that makes progress has no timeout.
  Call<Backup> backup(const SharedStorage &archive, How<Backup> how = {}) {
    return detail::call<libraft_call_get_backup>(how, libraft_group_backup, handle(),
                                                 archive.handle());
  }

  /// The status of the group's replica on this node. Also works after the group was stopped.
  Result<GroupStatus> status() const {
    return detail::fetched<GroupStatus>(libraft_group_get_status, handle());
  }

  /// The members of the group, as far as this node knows them.
  Result<std::vector<Member>> members() const {
    return detail::fetched<std::vector<Member>>(libraft_group_members, handle());
  }

  /// All that this node knows of the group, as JSON. Its fields may change between versions.
  Result<std::string> diagnostics() const {
    return detail::fetched<std::string>(libraft_group_diagnostics, handle());
  }

  /// Sets the callback for the group's events, in place of the previous one; an empty function
  /// removes it. It runs on a completion thread. While it blocks, up to 1,024 events are queued,
  /// and others are dropped.
  Result<void> set_event_callback(std::function<void(const Event &)> callback) {
    auto *user_data = callback ? new EventCallback(std::move(callback)) : nullptr;
    return detail::checked(libraft_group_set_event_callback, handle(),
                           user_data ? on_event : nullptr, user_data,
                           detail::destroy<EventCallback>);
  }

  /// The same for a callback that Queue::poll runs.
  Result<void> set_event_callback(Queue &queue, std::function<void(const Event &)> callback) {
    if (!callback) {
      return set_event_callback({});
    }
    return detail::checked(libraft_group_set_event_queue, handle(), queue.handle(), on_event,
                           new EventCallback(std::move(callback)), detail::destroy<EventCallback>);
  }

  /// Stops the group on this node, unless it is stopped. Pending calls fail with Code::stopped. The
  /// data stays, so the group can be started again. It waits for running callbacks, but not for
  /// requests that are answered later. By default the call has no timeout.
  Call<void> stop(How<void> how = {}) { return detail::call(how, libraft_group_stop, handle()); }

 private:
  using EventCallback = std::function<void(const Event &)>;

  static void on_event(void *self, std::uint64_t, const libraft_event *event) noexcept {
    detail::call_back([&] { (*static_cast<EventCallback *>(self))(Event::from_c(*event)); });
  }

  static Result<std::vector<Result<Applied>>> entries_of(const detail::Finished &finished) {
    std::vector<Result<Applied>> results;
    results.reserve(finished.count);
    for (std::size_t position = 0; position < finished.count; ++position) {
      results.push_back(detail::applied(finished, position));
    }
    return results;
  }

  template <typename Callback>
  static auto single(Callback callback) {
    return [inner = std::move(callback)](Completions all) mutable { inner(all[0]); };
  }

  template <typename Callback, typename Function, typename... Arguments>
  Result<void> deliver(Callback callback, const Delivery &delivery, Function function,
                       Arguments... arguments) {
    auto pending = std::make_unique<Callback>(std::move(callback));
    libraft_call_options options = detail::call_options(delivery.timeout);
    options.quick = delivery.is_quick;
    options.queue = detail::handle_of(delivery.queue);
    options.user_data = pending.get();
    options.abandon = detail::destroy<Callback>;
    options.callback = [](void *self, const libraft_completion *const *all, std::size_t count) {
      const std::unique_ptr<Callback> owned(static_cast<Callback *>(self));
      detail::call_back([&] { (*owned)(Completions(all, count)); });
    };
    Result<void> accepted = detail::checked(function, handle(), arguments..., &options, nullptr);
    if (accepted) {
      (void)pending.release();  // the completion frees it, or has done so already
    }
    return accepted;
  }
};

LIBRAFT_NAMESPACE_END

#endif
