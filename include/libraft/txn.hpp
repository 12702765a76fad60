// The transactions of a store, and their results.
#ifndef LIBRAFT_TXN_HPP
#define LIBRAFT_TXN_HPP

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "item.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// With a key, a write is applied at most once: a repetition through any member returns the first
/// result. The store then retries by itself when the outcome is unknown.
using IdempotencyKey = std::optional<bytes_view>;

/// The lease of a put: a Lease, a Lock, or an id. 0 means none.
struct LeaseId {
  constexpr LeaseId(std::uint64_t number = 0) noexcept : id(number) {}
  /// That of a Lease or a Lock. An empty one counts as ended, or its keys would be permanent.
  static constexpr LeaseId held(std::uint64_t number) noexcept {
    return number != 0 ? number : UINT64_MAX;
  }
  std::uint64_t id;
};

/// The operator of a Compare. The key's field is the left operand.
enum class Relation : std::int32_t {
  equal = LIBRAFT_RELATION_EQUAL,
  not_equal = LIBRAFT_RELATION_NOT_EQUAL,
  less = LIBRAFT_RELATION_LESS,
  greater = LIBRAFT_RELATION_GREATER,
};

/// A condition on one key. The numbers of a key that does not exist are 0, and every comparison of
/// its value is false. It owns copies of its bytes.
class Compare {
 public:
  static Compare value(bytes_view key, bytes_view value, Relation relation = Relation::equal) {
    return {LIBRAFT_TARGET_VALUE, relation, key, value, 0};
  }
  static Compare version(bytes_view key, std::uint64_t version,
                         Relation relation = Relation::equal) {
    return {LIBRAFT_TARGET_VERSION, relation, key, {}, version};
  }
  static Compare create_revision(bytes_view key, std::uint64_t revision,
                                 Relation relation = Relation::equal) {
    return {LIBRAFT_TARGET_CREATE_REVISION, relation, key, {}, revision};
  }
  static Compare mod_revision(bytes_view key, std::uint64_t revision,
                              Relation relation = Relation::equal) {
    return {LIBRAFT_TARGET_MOD_REVISION, relation, key, {}, revision};
  }
  static Compare lease(bytes_view key, LeaseId lease, Relation relation = Relation::equal) {
    return {LIBRAFT_TARGET_LEASE, relation, key, {}, lease.id};
  }
  static Compare exists(bytes_view key) { return version(key, 0, Relation::greater); }
  static Compare absent(bytes_view key) { return version(key, 0); }

  /// The comparison for the C API. It points into this object.
  libraft_compare to_c() const noexcept {
    return {target_, static_cast<std::int32_t>(relation_), key_.data(), key_.size(), value_.data(),
            value_.size(), number_, {}};
  }

 private:
  Compare(std::int32_t target, Relation relation, bytes_view key, bytes_view value,
          std::uint64_t number)
      : target_(target),
        relation_(relation),
        key_(key.text()),
        value_(value.text()),
        number_(number) {}

  std::int32_t target_;
  Relation relation_;
  std::string key_, value_;
  std::uint64_t number_;
};

/// What an Operation does.
enum class OperationKind : std::int32_t {
  get = LIBRAFT_OPERATION_GET,
  put = LIBRAFT_OPERATION_PUT,
  deletion = LIBRAFT_OPERATION_DELETE,
  increment = LIBRAFT_OPERATION_INCREMENT,
};

/// One step of a transaction. Each does what the method of Store with its name does. It owns copies
/// of its bytes.
class Operation {
 public:
  static Operation get(bytes_view key) { return range(KeyRange::key(key)); }
  static Operation range(Query query) { return {OperationKind::get, std::move(query)}; }
  static Operation put(bytes_view key, bytes_view value, LeaseId lease = {}) {
    return {OperationKind::put, KeyRange::key(key), value, lease};
  }
  static Operation delete_key(bytes_view key) { return delete_range(KeyRange::key(key)); }
  static Operation delete_range(KeyRange range) {
    return {OperationKind::deletion, std::move(range)};
  }
  static Operation increment(bytes_view key, std::int64_t amount = 1) {
    return {OperationKind::increment, KeyRange::key(key), {}, {}, amount};
  }

  /// The operation for the C API. It points into this object.
  libraft_operation to_c() const noexcept {
    libraft_operation raw{};
    raw.kind = static_cast<std::int32_t>(kind_);
    raw.keys_only = query_.keys_only;
    raw.range = query_.range.to_c();
    raw.value = value_.data();
    raw.value_len = value_.size();
    raw.lease = lease_.id;
    raw.amount = amount_;
    raw.revision = query_.revision;
    raw.limit = query_.limit;
    return raw;
  }

 private:
  Operation(OperationKind kind, Query query, bytes_view value = {}, LeaseId lease = {},
            std::int64_t amount = 0)
      : kind_(kind),
        query_(std::move(query)),
        value_(value.text()),
        lease_(lease),
        amount_(amount) {}

  OperationKind kind_;
  Query query_;
  std::string value_;
  LeaseId lease_;
  std::int64_t amount_;
};

/// The result of an Operation. Fields that its kind does not use are empty.
struct OperationResult {
  OperationKind kind = OperationKind::put;
  /// For a get, the items.
  Page page;
  /// For a deletion, how many keys were deleted.
  std::uint64_t deleted = 0;
  /// For an increment, the new value.
  std::int64_t value = 0;
};

/// The result of a transaction.
struct TxnResult {
  /// Whether all comparisons held.
  bool succeeded = false;
  /// One for each operation of the branch that was executed.
  std::vector<OperationResult> results;
  /// The revision of the store after the transaction.
  std::uint64_t revision = 0;
};

namespace detail {

inline TxnResult txn_result(const libraft_txn_result *raw) {
  TxnResult read{raw->succeeded != 0, {}, raw->revision};
  for (std::size_t at = 0; at < raw->results_count; ++at) {
    const libraft_operation_result &result = raw->results[at];
    read.results.push_back({static_cast<OperationKind>(result.kind),
                            result.page == nullptr ? Page() : page(result.page), result.deleted,
                            result.value});
  }
  return read;
}

/// Comparisons or operations for the C API.
template <typename Part>
auto txn_parts(const std::vector<Part> &parts) {
  std::vector<decltype(parts.front().to_c())> raw;
  raw.reserve(parts.size());
  for (const Part &part : parts) {
    raw.push_back(part.to_c());
  }
  return raw;
}

/// A transaction without comparisons and operations.
inline libraft_txn keyed_txn(const IdempotencyKey &key) noexcept {
  libraft_txn raw;
  libraft_txn_init(&raw);
  if (key) {
    // For C, NULL would mean that there is no key, and an empty one must be refused.
    raw.idempotency_key = key->empty() ? static_cast<const void *>("") : key->data();
    raw.idempotency_key_len = key->size();
  }
  return raw;
}

/// An operation on one key, which it borrows.
inline libraft_operation key_operation(std::int32_t kind, bytes_view key,
                                       bytes_view value = {}) noexcept {
  libraft_operation raw{};
  raw.kind = kind;
  raw.range = {LIBRAFT_RANGE_KEY, 0, key.data(), key.size(), nullptr, 0};
  raw.value = value.data();
  raw.value_len = value.size();
  return raw;
}

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
