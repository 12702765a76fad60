// The leases and locks of a store.
#ifndef LIBRAFT_LEASE_HPP
#define LIBRAFT_LEASE_HPP

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "group.hpp"
#include "reply.hpp"
#include "txn.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A lease that this process holds. Keys that are put with it are deleted when it ends. Destroying
/// it revokes it. A forked child does not hold it.
///
/// Threads: as Store, whose two forms of calls it also has.
class Lease {
 public:
  /// No lease: it is not valid, and its calls fail with Code::invalid_argument.
  Lease() noexcept = default;
  /// Takes ownership of a handle of the C API, whose lease was granted.
  explicit Lease(libraft_lease *handle) noexcept
      : handle_(handle), id_(libraft_lease_id(handle)) {}

  Lease(Lease &&) noexcept = default;
  /// Revokes the lease that this object held.
  Lease &operator=(Lease &&other) noexcept {
    const Lease old(std::move(*this));
    handle_ = std::move(other.handle_);
    id_ = other.id_;
    return *this;
  }
  /// Revokes the lease unless it is lost, and waits for that; in a callback it does not wait. If
  /// that fails, the lease expires.
  ~Lease() {
    if (valid_for().count() > 0 &&
        libraft_lease_revoke_wait(handle(), nullptr) == LIBRAFT_ERR_WOULD_DEADLOCK) {
      libraft_lease_revoke(handle(), nullptr, nullptr, nullptr);
    }
  }

  /// The handle, for the C API. This object keeps ownership.
  libraft_lease *handle() const noexcept { return handle_.get(); }

  std::uint64_t id() const noexcept { return id_; }
  operator LeaseId() const noexcept { return LeaseId::held(id_); }
  /// The TTL that was granted.
  std::chrono::milliseconds ttl() const noexcept {
    return detail::from_milliseconds(libraft_lease_ttl_ms(handle()));
  }
  /// How much longer the lease is certain to exist, unless it is revoked, or the group is restored
  /// or recovered. Zero once it is lost. It does not use the network.
  std::chrono::milliseconds valid_for() const noexcept {
    return detail::from_milliseconds(libraft_lease_valid_for_ms(handle()));
  }

  /// Renews the lease, and so extends `valid_for`. Result<void>.
  ///
  /// Errors: Code::lease_lost, also if the renewal came too late.
  template <typename Callback = use_future>
  auto renew(Callback &&callback = {}) {
    return call(libraft_lease_renew, std::forward<Callback>(callback));
  }
  /// Ends the lease, and deletes its keys. It counts as lost from the start of the call, and
  /// expires if the call fails. Revoking a lease that has ended does nothing. Result<void>.
  template <typename Callback = use_future>
  auto revoke(Callback &&callback = {}) {
    return call(libraft_lease_revoke, std::forward<Callback>(callback));
  }
  /// Completes when the lease is lost, for whatever reason. Result<void>.
  template <typename Callback = use_future>
  auto lost(Callback &&callback = {}) const {
    return call(libraft_lease_lost, std::forward<Callback>(callback));
  }

  /// Releases the lease without revoking it. It is no longer renewed, so it expires.
  void abandon() noexcept { handle_ = {}; }

 private:
  template <typename Function, typename Callback>
  auto call(Function function, Callback &&callback) const {
    return detail::replied(detail::to_nothing, std::forward<Callback>(callback),
                           detail::calling(function, handle()));
  }

  detail::Handle<libraft_lease, libraft_lease_free> handle_;
  // A copy, so that a put in a forked child does not silently lose its lease.
  std::uint64_t id_ = 0;
};

/// Who renews a lease: the library on its own thread, or the program with Lease::renew. A program
/// that hangs loses a manual lease.
enum class Renewal { automatic, manual };

/// The status of a lease.
struct LeaseInfo {
  std::uint64_t id = 0;
  /// The TTL that was granted.
  std::chrono::milliseconds ttl{};
  /// An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
  /// the holder must use Lease::valid_for.
  std::chrono::milliseconds remaining{};
  /// The keys that its end will delete, in order.
  std::vector<std::string> keys;
};

/// How to take a lock.
struct LockOptions {
  /// How long the lock outlives a holder that has crashed or is cut off. At most `lock_ttl_max`.
  std::chrono::milliseconds ttl =
      detail::from_milliseconds(detail::defaults(libraft_lock_options_init).ttl_ms);
  /// What Store::holder shows to others, such as the address of an elected leader.
  std::string value;
  /// How long Store::lock waits.
  std::chrono::milliseconds timeout = wait_forever;

  /// The options for the C API. They point into this object.
  libraft_lock_options to_c() const noexcept {
    libraft_lock_options raw;
    libraft_lock_options_init(&raw);
    raw.ttl_ms = detail::milliseconds(ttl);
    raw.value = value.data();
    raw.value_len = value.size();
    raw.timeout_ms = detail::timeout_ms(timeout);
    return raw;
  }
};

/// A lock that this process has acquired. The library renews it until it is unlocked or destroyed.
/// A forked child does not hold it.
///
/// A holder can lose the lock at any time, for example while it is paused. So guard writes to the
/// store with `guard`, and let any other resource refuse a `token` that is lower than one it has
/// seen. Nothing else protects an outside resource.
///
/// Threads: as Store, whose two forms of calls it also has.
class Lock {
 public:
  /// No lock: it is not valid, and its calls fail with Code::invalid_argument.
  Lock() noexcept = default;
  /// Takes ownership of a handle of the C API, whose lock was acquired.
  explicit Lock(libraft_lock *handle) : handle_(handle), lease_id_(libraft_lock_lease_id(handle)) {
    libraft_compare guard;
    if (libraft_lock_guard(handle, &guard, nullptr) == LIBRAFT_OK) {
      key_ = bytes_view(guard.key, guard.key_len).text();
      token_ = guard.number;
    }
  }

  Lock(Lock &&) noexcept = default;
  /// Unlocks the lock that this object held.
  Lock &operator=(Lock &&other) noexcept {
    const Lock old(std::move(*this));
    handle_ = std::move(other.handle_);
    key_ = std::move(other.key_);
    lease_id_ = other.lease_id_;
    token_ = other.token_;
    return *this;
  }
  /// Unlocks, and waits for that unless the lock is lost or this is a callback. If it fails, the
  /// lock expires.
  ~Lock() {
    if (valid_for().count() > 0) {
      libraft_lock_unlock_wait(handle(), nullptr, nullptr);
    }
  }

  /// The handle, for the C API. This object keeps ownership.
  libraft_lock *handle() const noexcept { return handle_.get(); }

  /// The fencing token. Every later holder of this lock has a higher one.
  std::uint64_t token() const noexcept { return token_; }
  /// The holder's key in the store.
  const std::string &key() const noexcept { return key_; }
  /// The lock's lease. Keys that are put with it are deleted when the lock is released or lost.
  std::uint64_t lease_id() const noexcept { return lease_id_; }
  operator LeaseId() const noexcept { return LeaseId::held(lease_id_); }
  /// A comparison that holds as long as the store counts this holder as the current one.
  Compare guard() const { return Compare::create_revision(key_, token_); }
  /// How much longer no one else can acquire the lock, unless its lease is revoked or its key
  /// deleted. Zero once it is lost. It does not use the network.
  std::chrono::milliseconds valid_for() const noexcept {
    return detail::from_milliseconds(libraft_lock_valid_for_ms(handle()));
  }

  /// Completes when the lock is lost, also by an unlock. Result<void>.
  template <typename Callback = use_future>
  auto lost(Callback &&callback = {}) const {
    return detail::replied(detail::to_nothing, std::forward<Callback>(callback),
                           detail::calling(libraft_lock_lost, handle()));
  }
  /// Releases the lock; never that of a later holder. If the call fails, the lock expires.
  /// Result<bool>: whether it was still valid when the call began.
  template <typename Callback = use_future>
  auto unlock(Callback &&callback = {}) {
    const auto was_valid = [](const Completion &done) {
      return Result<bool>(*detail::result_as<std::int32_t>(done) != 0);
    };
    return detail::replied(was_valid, std::forward<Callback>(callback),
                           detail::calling(libraft_lock_unlock, handle()));
  }

 private:
  detail::Handle<libraft_lock, libraft_lock_free> handle_;
  std::string key_;
  std::uint64_t lease_id_ = 0, token_ = 0;
};

namespace detail {

inline std::optional<LeaseInfo> lease_info(const libraft_lease_info *raw) {
  if (raw == nullptr) {
    return std::nullopt;
  }
  LeaseInfo info{raw->id, from_milliseconds(raw->ttl_ms), from_milliseconds(raw->remaining_ms), {}};
  for (std::size_t at = 0; at < raw->keys_count; ++at) {
    info.keys.emplace_back(raw->keys[at].key, raw->keys[at].key_len);
  }
  return info;
}

/// Owns the handle of a lease or a lock from its call until its completion.
template <typename Raw, void (*free)(Raw *)>
class Asked {
 public:
  /// Stays valid when this object is moved.
  Raw **out() noexcept { return handle_->out(); }
  Raw *release() noexcept { return std::exchange(*out(), nullptr); }

 private:
  std::unique_ptr<Handle<Raw, free>> handle_ = std::make_unique<Handle<Raw, free>>();
};

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
