// The store: a replicated key-value store with etcd's data model.
#ifndef LIBRAFT_STORE_HPP
#define LIBRAFT_STORE_HPP

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "health.hpp"
#include "lease.hpp"
#include "store_status.hpp"
#include "watch.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A replicated key-value store, with revisions, transactions, watches, leases and locks.
/// Destroying it closes it. In a forked child, a store from `open` or `attach` keeps working, but
/// holds none of the parent's leases and locks.
///
/// A call whose last argument is `callback` returns at once, and its comment names its Result.
/// Without that argument, it returns a std::future of the Result; never wait for one in a callback.
/// With it, it returns whether the call was accepted. If so, the callback gets the Result exactly
/// once, on the completion thread. Calls that are in flight together take effect in any order.
///
/// Errors: a call waits through elections, and retries where that is safe, for up to
/// `proposal_timeout`. Then it fails with Code::timeout, or Code::unreachable if no process runs
/// the node. A write without an idempotency key may then have an unknown outcome. Any call may also
/// fail with Code::invalid_argument, Code::too_large, Code::busy, Code::closed, or the failure of
/// the group. Calls that block fail with Code::would_deadlock in a callback.
///
/// Threads: any thread may call any method at any time, even while another closes the store. Only
/// assigning and destroying the object itself must not overlap with other uses.
class Store {
 public:
  /// No store: every call on it fails with Code::invalid_argument.
  Store() noexcept = default;
  /// Takes ownership of a handle of the C API.
  explicit Store(libraft_store *handle) noexcept : handle_(handle) {}

  /// Opens a node that runs a store and nothing else. A `group_id` of 0 means 1. Unless
  /// `listen_address` or `advertised_address` is set, the node listens on its address in
  /// `initial_members`; a single member may have port 0 there. Blocks until the node is open.
  ///
  /// Several processes of one host may open the same directory, with the same options. The first
  /// runs the node, and the others reach it through its socket. When it ends, another takes over.
  ///
  /// Errors: those of Node::open and Node::start_group.
  static Result<Store> open(const NodeOptions &node_options, const GroupOptions &group_options) {
    std::vector<const char *> keys;
    std::vector<libraft_initial_member> members;
    const libraft_node_options raw_node = node_options.to_c(keys);
    const libraft_group_options raw_group = group_options.to_c(members);
    libraft_store *store = nullptr;
    const Result<void> opened = detail::checked([&](libraft_error **error) {
      return libraft_store_open(&raw_node, &raw_group, &store, error);
    });
    return opened ? Result<Store>(Store(store)) : opened.error();
  }

  /// Uses the store that another process of this host runs, and never runs its node. Blocks until
  /// it is connected.
  ///
  /// Errors: Code::unreachable, Code::group_not_found, Code::permission_denied.
  static Result<Store> attach(const std::string &directory, std::uint64_t group_id = 1) {
    libraft_store *store = nullptr;
    const Result<void> attached = detail::checked([&](libraft_error **error) {
      return libraft_store_attach(directory.c_str(), group_id, &store, error);
    });
    return attached ? Result<Store>(Store(store)) : attached.error();
  }

  Store(Store &&) noexcept = default;
  /// Closes the store that this object held.
  Store &operator=(Store &&other) noexcept {
    const Store old(std::move(*this));
    handle_ = std::move(other.handle_);
    is_owner_ = other.is_owner_;
    return *this;
  }
  /// Closes the store and waits until it is closed; in a callback it only starts closing.
  ~Store() {
    if (handle() != nullptr && is_owner_) {
      libraft_store_close(handle(), nullptr);
    }
  }

  /// The handle, for the C API. This object keeps ownership.
  libraft_store *handle() const noexcept { return handle_.get(); }

  /// Waits until this member has caught up with the leader. Blocks.
  Result<void> wait_ready(std::chrono::milliseconds timeout) {
    return detail::checked([&](libraft_error **error) {
      return libraft_store_wait_ready(handle(), detail::timeout_ms(timeout), error);
    });
  }

  // Keys.

  /// Reads one key linearizably. Result<std::optional<Item>>.
  template <typename Callback = use_future>
  auto get(bytes_view key, Callback &&callback = {}) const {
    libraft_query raw;
    libraft_query_init(&raw);
    raw.range = {LIBRAFT_RANGE_KEY, 0, key.data(), key.size(), nullptr, 0};
    const auto first = +[](const libraft_page *page) { return detail::optional_item(page->items); };
    return call(detail::converting(first), std::forward<Callback>(callback),
                libraft_store_range, &raw);
  }

  /// Reads a KeyRange or a Query. All items belong to one revision. Result<Page>.
  ///
  /// Errors: Code::compacted, Code::future_revision.
  template <typename Callback = use_future>
  auto range(const Query &query, Callback &&callback = {}) const {
    libraft_query raw;
    libraft_query_init(&raw);
    raw.range = query.range.to_c();
    raw.revision = query.revision;
    raw.limit = query.limit;
    raw.keys_only = query.keys_only;
    raw.local = query.local;
    return call(detail::converting(detail::page), std::forward<Callback>(callback),
                libraft_store_range, &raw);
  }

  /// Executes `then` if all `compares` hold, and else `otherwise`, atomically. Later operations see
  /// the effects of earlier ones, and no key may be written twice. Result<TxnResult>.
  ///
  /// Errors, also of the writes below: Code::quota_exceeded; Code::lease_lost if a put names a
  /// lease that has ended; Code::idempotency_conflict; those of `range`. Then nothing changes.
  template <typename Callback = use_future>
  auto txn(const std::vector<Compare> &compares, const std::vector<Operation> &then,
           const std::vector<Operation> &otherwise = {}, IdempotencyKey idempotency_key = {},
           Callback &&callback = {}) {
    const std::vector<libraft_compare> raw_compares = detail::txn_parts(compares);
    const std::vector<libraft_operation> raw_then = detail::txn_parts(then);
    const std::vector<libraft_operation> raw_otherwise = detail::txn_parts(otherwise);
    libraft_txn raw = detail::keyed_txn(idempotency_key);
    raw.compares = raw_compares.data();
    raw.compares_count = raw_compares.size();
    raw.then = raw_then.data();
    raw.then_count = raw_then.size();
    raw.otherwise = raw_otherwise.data();
    raw.otherwise_count = raw_otherwise.size();
    return call(detail::converting(detail::txn_result), std::forward<Callback>(callback),
                libraft_store_txn, &raw);
  }

  /// Creates or replaces a key, which is deleted when `lease` ends. Result<std::uint64_t>: the
  /// revision of the change.
  template <typename Callback = use_future>
  auto put(bytes_view key, bytes_view value, LeaseId lease = {},
           IdempotencyKey idempotency_key = {}, Callback &&callback = {}) {
    libraft_operation operation = detail::key_operation(LIBRAFT_OPERATION_PUT, key, value);
    operation.lease = lease.id;
    const auto changed = +[](const libraft_txn_result *done) { return done->revision; };
    return write(nullptr, operation, idempotency_key, changed, std::forward<Callback>(callback));
  }

  /// Deletes a key. Result<bool>: whether it existed.
  template <typename Callback = use_future>
  auto delete_key(bytes_view key, IdempotencyKey idempotency_key = {}, Callback &&callback = {}) {
    const libraft_operation operation = detail::key_operation(LIBRAFT_OPERATION_DELETE, key);
    const auto existed = +[](const libraft_txn_result *done) { return done->results->deleted > 0; };
    return write(nullptr, operation, idempotency_key, existed, std::forward<Callback>(callback));
  }

  /// Deletes a range. Result<std::uint64_t>: how many keys it had.
  template <typename Callback = use_future>
  auto delete_range(const KeyRange &keys, IdempotencyKey idempotency_key = {},
                    Callback &&callback = {}) {
    libraft_operation operation{};
    operation.kind = LIBRAFT_OPERATION_DELETE;
    operation.range = keys.to_c();
    const auto count = +[](const libraft_txn_result *done) { return done->results->deleted; };
    return write(nullptr, operation, idempotency_key, count, std::forward<Callback>(callback));
  }

  /// Puts `value` if the key has the value `expected`; with std::nullopt, if it does not exist.
  /// Result<bool>: whether the key was put.
  template <typename Callback = use_future>
  auto compare_and_set(bytes_view key, std::optional<bytes_view> expected, bytes_view value,
                       IdempotencyKey idempotency_key = {}, Callback &&callback = {}) {
    const bytes_view old = expected.value_or(bytes_view());
    const libraft_compare compare{expected ? LIBRAFT_TARGET_VALUE : LIBRAFT_TARGET_VERSION,
                                  LIBRAFT_RELATION_EQUAL,
                                  key.data(), key.size(), old.data(), old.size(), 0, {}};
    const libraft_operation operation = detail::key_operation(LIBRAFT_OPERATION_PUT, key, value);
    const auto was_put = +[](const libraft_txn_result *done) { return done->succeeded != 0; };
    return write(&compare, operation, idempotency_key, was_put, std::forward<Callback>(callback));
  }

  /// Adds to a value that is an integer in decimal text. A key that does not exist counts as 0.
  /// Result<std::int64_t>: the new value.
  template <typename Callback = use_future>
  auto increment(bytes_view key, std::int64_t amount = 1, IdempotencyKey idempotency_key = {},
                 Callback &&callback = {}) {
    libraft_operation operation = detail::key_operation(LIBRAFT_OPERATION_INCREMENT, key);
    operation.amount = amount;
    const auto sum = +[](const libraft_txn_result *done) { return done->results->value; };
    return write(nullptr, operation, idempotency_key, sum, std::forward<Callback>(callback));
  }

  // History.

  /// Reads the current revision linearizably. Result<std::uint64_t>.
  template <typename Callback = use_future>
  auto revision(Callback &&callback = {}) const {
    return call(detail::to_number, std::forward<Callback>(callback), libraft_store_revision);
  }

  /// Watches the changes of a range after the revision `after`, such as that of a Page. Without
  /// one, it blocks while it reads the current revision, and the watch sees every change that
  /// begins after this returns.
  Result<Watch> watch(KeyRange keys, std::optional<std::uint64_t> after = {}) const {
    std::uint64_t start = after.value_or(0);
    libraft_store *other = nullptr;
    const Result<void> made = detail::checked([&](libraft_error **error) {
      const std::int32_t code =
          after ? LIBRAFT_OK : libraft_store_revision_wait(handle(), &start, error);
      return code == LIBRAFT_OK ? libraft_store_cancellable(handle(), &other, error) : code;
    });
    return made ? Result<Watch>(Watch(other, std::move(keys), start)) : made.error();
  }

  /// The next changes of a range after the revision `after`. Waits for up to `timeout` if there are
  /// none. Result<Changes>, which may have no events even before the timeout: continue after its
  /// revision.
  ///
  /// Errors: Code::compacted; Code::no_leader if this member has lost contact with its group.
  template <typename Callback = use_future>
  auto changes(const KeyRange &keys, std::uint64_t after, std::chrono::milliseconds timeout,
               Callback &&callback = {}) const {
    const libraft_range raw = keys.to_c();
    return call(detail::converting(detail::changes), std::forward<Callback>(callback),
                libraft_store_changes, &raw, after, detail::timeout_ms(timeout));
  }

  /// Drops the history before the revision `oldest`. This also happens automatically. Result<void>.
  ///
  /// Errors: Code::compacted if that has already happened; Code::future_revision.
  template <typename Callback = use_future>
  auto compact(std::uint64_t oldest, Callback &&callback = {}) {
    return call(detail::to_nothing, std::forward<Callback>(callback),
                libraft_store_compact, oldest);
  }

  // Leases and locks.

  /// Takes a lease that ends when it has not been renewed for `ttl`: from 100 ms to one year, and
  /// best at least five election timeouts. Result<Lease>.
  ///
  /// Errors: Code::quota_exceeded.
  template <typename Callback = use_future>
  auto lease(std::chrono::milliseconds ttl, Renewal renewal = Renewal::automatic,
             Callback &&callback = {}) {
    detail::Asked<libraft_lease, libraft_lease_free> asked;
    libraft_lease **const out = asked.out();
    auto granted = [owned = std::move(asked)](const Completion &) mutable {
      return Result<Lease>(Lease(owned.release()));
    };
    return call(std::move(granted), std::forward<Callback>(callback), libraft_store_lease,
                detail::milliseconds(ttl), renewal == Renewal::automatic, out);
  }

  /// Renews a lease for a holder elsewhere. Result<std::chrono::milliseconds>: its TTL.
  ///
  /// Errors: Code::lease_lost.
  template <typename Callback = use_future>
  auto renew_lease(LeaseId id, Callback &&callback = {}) {
    const auto ttl = +[](const std::uint64_t *ms) { return detail::from_milliseconds(*ms); };
    return call(detail::converting(ttl), std::forward<Callback>(callback),
                libraft_store_renew_lease, id.id);
  }

  /// Ends any lease, and deletes its keys. Its holder may count it as valid until its next renewal.
  /// Result<std::uint64_t>: the revision afterwards.
  ///
  /// Errors: Code::lease_lost.
  template <typename Callback = use_future>
  auto revoke_lease(LeaseId id, Callback &&callback = {}) {
    return call(detail::to_number, std::forward<Callback>(callback),
                libraft_store_revoke_lease, id.id);
  }

  /// Reads the status of a lease linearizably. Result<std::optional<LeaseInfo>>, which is empty if
  /// the lease has ended.
  template <typename Callback = use_future>
  auto lease_info(LeaseId id, Callback &&callback = {}) const {
    return call(detail::converting(detail::lease_info), std::forward<Callback>(callback),
                libraft_store_lease_info, id.id);
  }

  /// Reads the ids of all leases linearizably. Result<std::vector<std::uint64_t>>, ascending.
  template <typename Callback = use_future>
  auto leases(Callback &&callback = {}) const {
    const auto ids = [](const Completion &done) -> Result<std::vector<std::uint64_t>> {
      const std::uint64_t *first = detail::result_as<std::uint64_t>(done);
      return std::vector<std::uint64_t>(first, first + done.result().size() / sizeof *first);
    };
    return call(ids, std::forward<Callback>(callback), libraft_store_leases);
  }

  /// Completes when this call holds the lock `name`, also through elections and outages. Waiters
  /// acquire it in the order of their arrival. A lock is not reentrant. Destroying the future does
  /// not end the wait, but unlocks when it is over; `cancel` ends it. Result<Lock>.
  ///
  /// Errors: Code::timeout, Code::quota_exceeded.
  template <typename Callback = use_future>
  auto lock(bytes_view name, const LockOptions &options = {}, Callback &&callback = {}) {
    const libraft_lock_options raw = options.to_c();
    detail::Asked<libraft_lock, libraft_lock_free> asked;
    libraft_lock **const out = asked.out();
    auto acquired = [owned = std::move(asked)](const Completion &) mutable {
      return Result<Lock>(Lock(owned.release()));
    };
    return call(std::move(acquired), std::forward<Callback>(callback), libraft_store_lock,
                name.data(), name.size(), &raw, out);
  }

  /// Like `lock`, but does not wait for another holder. Result<std::optional<Lock>>, which is empty
  /// if there is one.
  ///
  /// Errors: also Code::busy, while no lock is granted after a restore or a recovery.
  template <typename Callback = use_future>
  auto try_lock(bytes_view name, const LockOptions &options = {}, Callback &&callback = {}) {
    const libraft_lock_options raw = options.to_c();
    detail::Asked<libraft_lock, libraft_lock_free> asked;
    libraft_lock **const out = asked.out();
    auto tried = [owned = std::move(asked)](const Completion &done) mutable {
      using Tried = std::optional<Lock>;
      const bool is_acquired = *detail::result_as<std::int32_t>(done) != 0;
      return Result<Tried>(is_acquired ? Tried(std::in_place, owned.release()) : Tried());
    };
    return call(std::move(tried), std::forward<Callback>(callback), libraft_store_try_lock,
                name.data(), name.size(), &raw, out);
  }

  /// Reads linearizably which key holds the lock `name`. Its value is that of the holder's
  /// LockOptions, and its `create_revision` the token. Result<std::optional<Item>>.
  template <typename Callback = use_future>
  auto holder(bytes_view name, Callback &&callback = {}) const {
    return call(detail::converting(detail::optional_item), std::forward<Callback>(callback),
                libraft_store_holder, name.data(), name.size());
  }

  /// Another handle to this store, so that `cancel` can end some waits and leave others. Destroying
  /// it cancels its waits, and leaves the store open.
  Result<Store> cancellable() const {
    Store other;
    other.is_owner_ = false;
    const Result<void> made = detail::checked([&](libraft_error **error) {
      return libraft_store_cancellable(handle(), other.handle_.out(), error);
    });
    return made ? Result<Store>(std::move(other)) : made.error();
  }

  /// Makes the calls of `lock` and `changes` on this object fail with Code::stopped: those that are
  /// waiting, and all later ones. Never blocks.
  void cancel() noexcept { libraft_store_cancel(handle(), nullptr); }

  // Operation.

  /// The store's group: its members, status, snapshots and backups. Do not propose to it.
  ///
  /// Errors: Code::not_found if another process runs the node.
  Result<Group> group() const {
    libraft_group *raw = nullptr;
    const Result<void> found = detail::checked(
        [&](libraft_error **error) { return libraft_store_group(handle(), &raw, error); });
    return found ? Result<Group>(Group(raw)) : found.error();
  }

  /// The status of the store, as this member has applied it. Result<StoreStatus>.
  template <typename Callback = use_future>
  auto status(Callback &&callback = {}) const {
    return call(detail::converting(detail::store_status), std::forward<Callback>(callback),
                libraft_store_get_status);
  }

  /// Changes the given limits on all members. Of two concurrent calls, one may be lost. Blocks.
  Result<void> set_limits(const Limits &limits) {
    const libraft_store_limits raw = limits.to_c();
    return detail::checked([&](libraft_error **error) {
      return libraft_store_set_limits_wait(handle(), &raw, error);
    });
  }

  /// Node::health, from whichever process runs the node. Result<Health>.
  template <typename Callback = use_future>
  auto health(Callback &&callback = {}) const {
    const auto read = +[](const libraft_health *raw) {
      return detail::health(raw->healthy, raw->can_stop, raw->problems);
    };
    return call(detail::converting(read), std::forward<Callback>(callback), libraft_store_health);
  }

  /// Node::metrics, from whichever process runs the node. Result<std::string>.
  template <typename Callback = use_future>
  auto metrics(Callback &&callback = {}) const {
    const auto text = [](const Completion &done) {
      return Result<std::string>(done.result().string());
    };
    return call(text, std::forward<Callback>(callback), libraft_store_metrics);
  }

  /// Closes the store in this process, and its node if `open` has opened one. Waits end with
  /// Code::closed. Leases and locks that are still held count as lost, and expire. Closing a closed
  /// store is not an error. Blocks.
  ///
  /// Errors: Code::would_deadlock in a callback: the store still closes. Code::storage_failed or
  /// Code::io if the end of the log could not be written.
  Result<void> close() {
    return detail::checked(
        [&](libraft_error **error) { return libraft_store_close(handle(), error); });
  }

  /// Begins what `close` does; `callback` gets a `const Result<void> &` when it is done.
  ///
  /// Errors: on an error, `callback` is not called. Code::closed if it is closed already.
  template <typename Callback>
  Result<void> close_async(Callback &&callback) {
    return detail::begin(std::forward<Callback>(callback), [&](auto done, void *data, auto error) {
      return libraft_store_close_async(handle(), done, data, error);
    });
  }

 private:
  template <typename Convert, typename Callback, typename Function, typename... Arguments>
  auto call(Convert convert, Callback &&callback, Function function, Arguments... arguments) const {
    return detail::replied(std::move(convert), std::forward<Callback>(callback),
                           detail::calling(function, handle(), arguments...));
  }

  /// Executes one operation, if `compare` is null or holds.
  template <typename Value, typename Callback>
  auto write(const libraft_compare *compare, const libraft_operation &operation,
             const IdempotencyKey &key, Value (*convert)(const libraft_txn_result *),
             Callback &&callback) {
    libraft_txn raw = detail::keyed_txn(key);
    raw.compares = compare;
    raw.compares_count = compare == nullptr ? 0 : 1;
    raw.then = &operation;
    raw.then_count = 1;
    return call(detail::converting(convert), std::forward<Callback>(callback), libraft_store_txn,
                &raw);
  }

  detail::Handle<libraft_store, libraft_store_free> handle_;
  bool is_owner_ = true;
};

LIBRAFT_NAMESPACE_END

#endif
