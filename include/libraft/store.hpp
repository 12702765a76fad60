// The store: a replicated key-value store with etcd's data model.
#ifndef LIBRAFT_STORE_HPP
#define LIBRAFT_STORE_HPP

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client.hpp"
#include "group.hpp"
#include "lease.hpp"
#include "options.hpp"
#include "watch.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace detail {

inline int32_t get_ready(libraft_call *call, int32_t *ready, libraft_error **error) {
  const libraft_health *health = nullptr;
  const int32_t code = libraft_call_get_health(call, &health, error);
  if (code == LIBRAFT_OK) *ready = health->ready;
  return code;
}

}  // namespace detail

/// A replicated key-value store, with revisions, transactions, watches, leases and locks.
/// Destroying it closes it, and waits for that except in a callback. In a forked child, a store
/// from `open` or `attach` keeps working, but without the parent's calls, watches and leases.
///
/// A call waits through elections, and retries where that is safe. At its timeout it fails with
/// Code::timeout, or Code::unreachable if no process runs the node. A write may then have an
/// unknown outcome; one with an `idempotency_key` can be repeated safely. Calls that are in flight
/// together take effect in any order.
class Store : public detail::Handle<libraft_store, libraft_store_free> {
 public:
  using Handle::Handle;

  /// Opens a node that runs a store and nothing else. A `group_id` of 0 means 1. Unless
  /// `listen_address` or `advertised_address` is set, the node listens on its address in
  /// `initial_members`; a single member may have port 0 there. Blocks until the node is open.
  ///
  /// Several processes of one host may open the same directory, with the same options. The first
  /// runs the node, and the others reach it through its socket. When it ends, another takes over.
  static Result<Store> open(const NodeOptions &node_options, const GroupOptions &group_options) {
    const detail::RawNodeOptions of_node(node_options);
    const detail::RawGroupOptions of_group(group_options);
    return detail::fetched<Store>(libraft_store_open, &of_node.raw, &of_group.raw);
  }

  /// Uses the store that another process of this host runs, and never runs its node. Blocks until
  /// it is connected, by default for up to two seconds. Fails with Code::unreachable,
  /// Code::group_not_found or Code::permission_denied.
  static Result<Store> attach(const std::string &directory, std::uint64_t group_id = 1,
                              std::optional<Timeout> timeout = {}) {
    auto options = detail::sized<libraft_store_attach_options>();
    options.directory = directory.c_str();
    options.timeout_ms = detail::call_options(timeout).timeout_ms;
    return detail::fetched<Store>(libraft_store_attach, &options, group_id);
  }

  /// Uses a store of other hosts, as a client: see libraft_store_connect. `addresses` are separated
  /// by commas. Blocks until a member has answered, by default without limit.
  static Result<Store> connect(const std::string &addresses, const std::string &client_key,
                               std::uint64_t group_id = 1, std::optional<Timeout> timeout = {}) {
    const auto options = detail::connect_options(addresses, client_key, timeout);
    return detail::fetched<Store>(libraft_store_connect, &options, group_id);
  }

  /// Completes when this member has caught up with the leader. The default timeout is 30 seconds.
  Call<void> wait_ready(How<void> how = {}) { return call(how, libraft_store_wait_ready); }

  // Keys.

  /// Reads one key linearizably, if it exists.
  Call<std::optional<Item>> get(bytes_view key, How<std::optional<Item>> how = {}) const {
    return call<libraft_call_get_item>(how, libraft_store_get, key.data(), key.size());
  }

  /// Reads a range linearizably. All items belong to one revision. Fails with Code::compacted or
  /// Code::future_revision.
  Call<Page> range(const KeyRange &keys, const RangeOptions &options = {},
                   How<Page> how = {}) const {
    const auto raw_keys = keys.to_c();
    const auto raw = options.to_c();
    return call<libraft_call_get_page>(how, libraft_store_range, &raw_keys, &raw);
  }

  /// Executes `then` if all `compares` hold, and else `otherwise`, atomically. Later operations see
  /// the effects of earlier ones, and no key may be written twice.
  ///
  /// This and the writes below fail with Code::too_large, Code::quota_exceeded or
  /// Code::idempotency_conflict; with Code::lease_lost if a put names a lease that has ended.
  /// Nothing has changed then.
  Call<TxnResult> txn(List<Compare> compares, List<Operation> then, List<Operation> otherwise = {},
                      const WriteOptions &options = {}, How<TxnResult> how = {}) {
    const auto conditions = detail::to_c(compares);
    const detail::RawOperations on_success(then), on_failure(otherwise);
    auto raw = detail::sized<libraft_store_transaction>();
    detail::lend(conditions, raw.compares, raw.compares_count);
    detail::lend(on_success.raw, raw.then, raw.then_count);
    detail::lend(on_failure.raw, raw.otherwise, raw.otherwise_count);
    detail::lend(options.idempotency_key, raw.idempotency_key, raw.idempotency_key_len);
    return call<libraft_call_get_txn_result>(how, libraft_store_txn, &raw);
  }

  /// Creates or replaces a key. Returns the revision of the change.
  Call<std::uint64_t> put(bytes_view key, bytes_view value, const PutOptions &options = {},
                          How<std::uint64_t> how = {}) {
    const auto raw = options.to_c();
    return call<libraft_call_get_number>(how, libraft_store_put, key.data(), key.size(),
                                         value.data(), value.size(), &raw);
  }

  /// Deletes a key. Returns whether it existed.
  Call<bool> delete_key(bytes_view key, const WriteOptions &options = {}, How<bool> how = {}) {
    const auto raw = options.to_c();
    return call<libraft_call_get_flag>(how, libraft_store_delete, key.data(), key.size(), &raw);
  }

  /// Deletes a range. Returns how many keys it had.
  Call<std::uint64_t> delete_range(const KeyRange &keys, const WriteOptions &options = {},
                                   How<std::uint64_t> how = {}) {
    const auto raw_keys = keys.to_c();
    const auto raw = options.to_c();
    return call<libraft_call_get_number>(how, libraft_store_delete_range, &raw_keys, &raw);
  }

  /// Puts `value` if the key has the value `expected`; with std::nullopt, if it does not exist.
  /// Returns whether the key was put.
  Call<bool> compare_and_set(bytes_view key, std::optional<bytes_view> expected, bytes_view value,
                             const WriteOptions &options = {}, How<bool> how = {}) {
    auto old = detail::sized<libraft_bytes>();
    if (expected) {
      old.data = reinterpret_cast<const char *>(expected->data());
      old.data_len = expected->size();
    }
    const auto raw = options.to_c();
    return call<libraft_call_get_flag>(how, libraft_store_compare_and_set, key.data(), key.size(),
                                       expected ? &old : nullptr, value.data(), value.size(), &raw);
  }

  /// Adds to an integer in decimal text, and returns the new value. A key that does not exist
  /// counts as 0.
  Call<std::int64_t> increment(bytes_view key, std::int64_t amount = 1,
                               const WriteOptions &options = {}, How<std::int64_t> how = {}) {
    const auto raw = options.to_c();
    return call<libraft_call_get_integer>(how, libraft_store_increment, key.data(), key.size(),
                                          amount, &raw);
  }

  // History.

  /// Reads the current revision linearizably. An empty store has revision 1.
  Call<std::uint64_t> revision(How<std::uint64_t> how = {}) const {
    return call<libraft_call_get_number>(how, libraft_store_revision);
  }

  /// Watches the changes of a range. The timeout is that of its start.
  Call<Watch> watch(const KeyRange &keys, const WatchOptions &options = {},
                    How<Watch> how = {}) const {
    const auto raw_keys = keys.to_c();
    const auto raw = options.to_c();
    return call<libraft_call_take_watch>(how, libraft_store_watch, &raw_keys, &raw);
  }

  /// The next changes of a range after the revision `after`. If there are none, it waits for up to
  /// `wait`; by default the call has no other limit. The result may have no events, also earlier:
  /// continue after its revision. Fails with Code::compacted or Code::no_leader.
  Call<Changes> changes(const KeyRange &keys, std::uint64_t after, Timeout wait = wait_forever,
                        How<Changes> how = {}) const {
    const auto raw = keys.to_c();
    return call<libraft_call_get_changes>(how, libraft_store_changes, &raw, after,
                                          detail::wait_ms(wait));
  }

  /// Drops the history before the revision `oldest`. This also happens automatically. Fails with
  /// Code::compacted if it has happened already, or with Code::future_revision.
  Call<void> compact(std::uint64_t oldest, How<void> how = {}) {
    return call(how, libraft_store_compact, oldest);
  }

  // Leases and locks.

  /// Takes a lease that ends when it has not been renewed for `ttl`: from 100 ms to one year, and
  /// best at least five election timeouts.
  Call<Lease> lease(std::chrono::milliseconds ttl, Renewal renewal = Renewal::automatic,
                    How<Lease> how = {}) {
    auto raw = detail::sized<libraft_store_lease_options>();
    raw.manual_renewal = renewal == Renewal::manual;
    return call<libraft_call_take_lease>(how, libraft_store_lease, detail::milliseconds(ttl), &raw);
  }

  /// Renews a lease for a holder elsewhere, and returns its TTL. Fails with Code::lease_lost.
  Call<std::chrono::milliseconds> renew_lease(LeaseId id, How<std::chrono::milliseconds> how = {}) {
    return call<libraft_call_get_number>(how, libraft_store_renew_lease, id.id);
  }

  /// Ends any lease, and deletes its keys. Returns the revision afterwards. Its holder may count it
  /// as valid until its next renewal. Fails with Code::lease_lost.
  Call<std::uint64_t> revoke_lease(LeaseId id, How<std::uint64_t> how = {}) {
    return call<libraft_call_get_number>(how, libraft_store_revoke_lease, id.id);
  }

  /// Reads the status of a lease linearizably, unless it has ended.
  Call<std::optional<LeaseInfo>> lease_info(LeaseId id,
                                            How<std::optional<LeaseInfo>> how = {}) const {
    return call<libraft_call_get_lease_info>(how, libraft_store_lease_info, id.id);
  }

  /// Reads the ids of all leases linearizably, in ascending order.
  Call<std::vector<std::uint64_t>> leases(How<std::vector<std::uint64_t>> how = {}) const {
    return call<libraft_call_get_numbers>(how, libraft_store_leases);
  }

  /// Completes when this call holds the lock `name`, also through elections and outages. Waiters
  /// acquire it in the order of their arrival. A lock is not reentrant. By default the call has no
  /// timeout. If it fails or is cancelled, it holds nothing. A lock that is never taken from its
  /// Call is unlocked once that is destroyed.
  Call<Lock> lock(bytes_view name, const LockOptions &options = {}, How<Lock> how = {}) {
    const auto raw = options.to_c();
    return call<libraft_call_take_lease>(how, libraft_store_lock, name.data(), name.size(), &raw);
  }

  /// Acquires the lock `name` if it is free. Fails with Code::busy while no lock is granted after a
  /// restore or a recovery.
  Call<std::optional<Lock>> try_lock(bytes_view name, const LockOptions &options = {},
                                     How<std::optional<Lock>> how = {}) {
    const auto raw = options.to_c();
    return call<libraft_call_take_lease>(how, libraft_store_try_lock, name.data(), name.size(),
                                         &raw);
  }

  /// Reads linearizably which key holds the lock `name`. Its value is that of the holder's
  /// LockOptions, and its `create_revision` the token.
  Call<std::optional<Item>> holder(bytes_view name, How<std::optional<Item>> how = {}) const {
    return call<libraft_call_get_item>(how, libraft_store_holder, name.data(), name.size());
  }

  // Operation.

  /// The store's group: its members, status, snapshots and backups. Do not propose to it. Fails
  /// with Code::not_found if another process runs the node.
  Result<Group> group() const { return detail::fetched<Group>(libraft_store_group, handle()); }

  /// The status of the store, as this member has applied it.
  Call<StoreStatus> status(How<StoreStatus> how = {}) const {
    return call<libraft_call_get_store_status>(how, libraft_store_get_status);
  }

  /// Changes the named fields of Limits on all members, atomically: `{{"history_ms", 60000}}`.
  Call<void> set_limits(const Tuning &limits, How<void> how = {}) {
    return call(how, libraft_store_set_limits, detail::to_text(limits).c_str());
  }

  /// Node::ready, from whichever process runs the node.
  Call<bool> ready(How<bool> how = {}) const {
    return call<detail::get_ready>(how, libraft_store_health);
  }

  /// Node::health, from whichever process runs the node.
  Call<Health> health(How<Health> how = {}) const {
    return call<libraft_call_get_health>(how, libraft_store_health);
  }

  /// Node::metrics, from whichever process runs the node.
  Call<std::string> metrics(How<std::string> how = {}) const {
    return call<libraft_call_get_text>(how, libraft_store_metrics);
  }

  /// Closes the store in this process, and its node if `open` has opened one. Waits fail with
  /// Code::closed. Leases and locks that are still held count as lost, and expire. By default the
  /// call has no timeout. Closing a closed store does nothing.
  Call<void> close(How<void> how = {}) { return call(how, libraft_store_close); }

 private:
  template <auto getter = libraft_call_wait, typename T, typename Function, typename... Arguments>
  Call<T> call(How<T> &how, Function function, Arguments... arguments) const {
    return detail::call<getter>(how, function, handle(), arguments...);
  }
};

LIBRAFT_NAMESPACE_END

#endif
