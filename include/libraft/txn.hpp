// The parts of a transaction: ranges of keys, comparisons and operations.
#ifndef LIBRAFT_TXN_HPP
#define LIBRAFT_TXN_HPP

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "store_records.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A set of adjacent keys, which are compared as bytes. It owns copies of its bounds.
class KeyRange {
 public:
  /// Exactly this key.
  static KeyRange key(bytes_view key) { return {LIBRAFT_STORE_RANGE_KEY, key, {}}; }
  /// The keys that start with `prefix`. An empty prefix selects all keys.
  static KeyRange prefix(bytes_view prefix) { return {LIBRAFT_STORE_RANGE_PREFIX, prefix, {}}; }
  /// The keys from `start`, inclusive, to `end`, exclusive.
  static KeyRange between(bytes_view start, bytes_view end) {
    return {LIBRAFT_STORE_RANGE_BETWEEN, start, end};
  }
  /// `start` and all greater keys.
  static KeyRange starting_at(bytes_view start) { return {LIBRAFT_STORE_RANGE_FROM, start, {}}; }
  /// All keys.
  static KeyRange all() { return prefix({}); }

  /// It points into this object.
  libraft_store_key_range to_c() const noexcept {
    auto raw = detail::sized<libraft_store_key_range>();
    raw.kind = kind_;
    detail::lend(key_, raw.key, raw.key_len);
    detail::lend(end_, raw.end, raw.end_len);
    return raw;
  }

 private:
  KeyRange(std::int32_t kind, bytes_view key, bytes_view end)
      : kind_(kind), key_(key.text()), end_(end.text()) {}

  std::int32_t kind_;
  std::string key_, end_;
};

/// The operator of a Compare. The key's field is the left operand.
enum class Relation : std::int32_t {
  equal = LIBRAFT_STORE_RELATION_EQUAL,
  not_equal = LIBRAFT_STORE_RELATION_NOT_EQUAL,
  less = LIBRAFT_STORE_RELATION_LESS,
  greater = LIBRAFT_STORE_RELATION_GREATER,
};

/// A condition on one key. The numbers of a key that does not exist are 0, and every comparison of
/// its value is false. It owns copies of its bytes.
class Compare {
 public:
  static Compare value(bytes_view key, bytes_view value, Relation relation = Relation::equal) {
    return {LIBRAFT_STORE_TARGET_VALUE, relation, key, value, 0};
  }
  static Compare version(bytes_view key, std::uint64_t version,
                         Relation relation = Relation::equal) {
    return {LIBRAFT_STORE_TARGET_VERSION, relation, key, {}, version};
  }
  static Compare create_revision(bytes_view key, std::uint64_t revision,
                                 Relation relation = Relation::equal) {
    return {LIBRAFT_STORE_TARGET_CREATE_REVISION, relation, key, {}, revision};
  }
  static Compare mod_revision(bytes_view key, std::uint64_t revision,
                              Relation relation = Relation::equal) {
    return {LIBRAFT_STORE_TARGET_MOD_REVISION, relation, key, {}, revision};
  }
  static Compare lease(bytes_view key, LeaseId lease, Relation relation = Relation::equal) {
    return {LIBRAFT_STORE_TARGET_LEASE, relation, key, {}, lease.id};
  }
  static Compare exists(bytes_view key) { return version(key, 0, Relation::greater); }
  static Compare absent(bytes_view key) { return version(key, 0); }

  /// It points into this object.
  libraft_store_compare to_c() const noexcept {
    auto raw = detail::sized<libraft_store_compare>();
    raw.target = target_;
    raw.relation = static_cast<std::int32_t>(relation_);
    detail::lend(key_, raw.key, raw.key_len);
    detail::lend(value_, raw.value, raw.value_len);
    raw.number = number_;
    return raw;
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

/// One step of a transaction. Each does what the method of Store with its name does. It owns copies
/// of its bytes.
class Operation {
 public:
  static Operation get(bytes_view key) { return range(KeyRange::key(key)); }
  static Operation range(KeyRange keys, const RangeOptions &options = {}) {
    Operation step(OperationKind::get, std::move(keys));
    step.options_ = options.to_c();
    return step;
  }
  static Operation put(bytes_view key, bytes_view value, LeaseId lease = {}) {
    Operation step(OperationKind::put, KeyRange::key(key));
    step.value_ = value.text();
    step.lease_ = lease;
    return step;
  }
  static Operation put_with_ttl(bytes_view key, bytes_view value, std::chrono::milliseconds ttl) {
    Operation step = put(key, value);
    step.ttl_ = ttl;
    return step;
  }
  static Operation delete_key(bytes_view key) { return delete_range(KeyRange::key(key)); }
  static Operation delete_range(KeyRange keys) {
    return {OperationKind::deletion, std::move(keys)};
  }
  static Operation increment(bytes_view key, std::int64_t amount = 1) {
    Operation step(OperationKind::increment, KeyRange::key(key));
    step.amount_ = amount;
    return step;
  }

  /// It points into this object, and to `keys`, which it fills.
  libraft_store_operation to_c(libraft_store_key_range &keys) const noexcept {
    auto raw = detail::sized<libraft_store_operation>();
    raw.kind = static_cast<std::int32_t>(kind_);
    keys = keys_.to_c();
    raw.range = &keys;
    raw.options = kind_ == OperationKind::get ? &options_ : nullptr;
    detail::lend(value_, raw.value, raw.value_len);
    raw.lease = lease_.id;
    raw.amount = amount_;
    detail::lend(ttl_, raw.ttl_ms);
    return raw;
  }

 private:
  Operation(OperationKind kind, KeyRange keys) : kind_(kind), keys_(std::move(keys)) {}

  OperationKind kind_;
  KeyRange keys_;
  libraft_store_range_options options_{};
  std::string value_;
  LeaseId lease_;
  std::int64_t amount_ = 0;
  std::optional<std::chrono::milliseconds> ttl_;
};

namespace detail {

/// `raw` points into this object, and into the operations.
struct RawOperations {
  explicit RawOperations(List<Operation> operations) : ranges(operations.size()) {
    for (std::size_t at = 0; at < operations.size(); ++at) {
      raw.push_back(operations[at].to_c(ranges[at]));
    }
  }

  std::vector<libraft_store_key_range> ranges;
  std::vector<libraft_store_operation> raw;
};

}  // namespace detail

LIBRAFT_NAMESPACE_END

#endif
