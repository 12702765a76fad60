// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

#ifndef LIBRAFT_STORE_RECORDS_HPP
#define LIBRAFT_STORE_RECORDS_HPP

#include <libraft_store.h>

#include "records.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Whether a key was put or deleted.
enum class StoreEventKind : std::int32_t {
  /// The key was created or modified.
  put = LIBRAFT_STORE_EVENT_PUT,
  /// The key was deleted, by a transaction or by the end of its lease.
  deletion = LIBRAFT_STORE_EVENT_DELETE,
};

/// The result of the operation of the same name.
enum class OperationKind : std::int32_t {
  /// A range was read.
  /// Fields: `page`.
  get = LIBRAFT_STORE_OPERATION_GET,
  /// The key was put.
  put = LIBRAFT_STORE_OPERATION_PUT,
  /// A range was deleted.
  /// Fields: `count`.
  deletion = LIBRAFT_STORE_OPERATION_DELETE,
  /// An integer was changed.
  /// Fields: `value`.
  increment = LIBRAFT_STORE_OPERATION_INCREMENT,
};

/// A key and its value, at some revision.
struct Item {
  /// The key. Never empty.
  std::string key{};
  /// The value. Empty if only keys were asked for.
  std::string value{};
  /// The revision that created the key. A key that is deleted and put again gets a new one.
  std::uint64_t create_revision{};
  /// The revision that last modified the key.
  std::uint64_t mod_revision{};
  /// How many times the key was put since it was created.
  std::uint64_t version{};
  /// The lease whose end deletes the key; 0 if there is none.
  std::uint64_t lease{};

  static Item from_c(const libraft_store_item &raw) {
    Item record;
    detail::copy(record.key, raw.key, raw.key_len);
    detail::copy(record.value, raw.value, raw.value_len);
    detail::copy(record.create_revision, raw.create_revision);
    detail::copy(record.mod_revision, raw.mod_revision);
    detail::copy(record.version, raw.version);
    detail::copy(record.lease, raw.lease);
    return record;
  }
};

/// The result of reading a range.
struct Page {
  /// In the order of their keys, compared as bytes: ascending, unless the read was in reverse.
  std::vector<Item> items{};
  /// The number of items. If the read has asked for a count, the keys beyond the limit are
  /// included.
  std::uint64_t count{};
  /// Whether the limit has cut off further items.
  bool more{};
  /// The revision of the store when the read began. Unless the query named another, the items are
  /// those of this revision, and a watch after it misses no change.
  std::uint64_t revision{};

  static Page from_c(const libraft_store_page &raw) {
    Page record;
    detail::copy(record.items, raw.items, raw.items_count);
    detail::copy(record.count, raw.count);
    detail::copy(record.more, raw.more);
    detail::copy(record.revision, raw.revision);
    return record;
  }
};

/// One change of one key.
struct StoreEvent {
  /// What happened to the key.
  StoreEventKind kind{};
  /// The key after the change. Its `mod_revision` is the revision of the change. After a deletion,
  /// the value is empty and the other numbers are 0.
  Item item{};
  /// The key before the change, if it existed.
  std::optional<Item> previous{};

  static StoreEvent from_c(const libraft_store_event &raw) {
    StoreEvent record;
    detail::copy(record.kind, raw.kind);
    detail::copy(record.item, raw.item);
    detail::copy(record.previous, raw.previous);
    return record;
  }
};

/// A part of the history of a range.
struct Changes {
  /// In the order in which they were applied. A revision is never split between two results.
  std::vector<StoreEvent> events{};
  /// The revision through which the events are complete. Continue after it.
  std::uint64_t revision{};

  static Changes from_c(const libraft_store_change_list &raw) {
    Changes record;
    detail::copy(record.events, raw.events, raw.events_count);
    detail::copy(record.revision, raw.revision);
    return record;
  }
};

/// The result of the operation of the same name.
struct OperationResult {
  /// Fields that this kind does not use are zero.
  OperationKind kind{};
  /// The items.
  Page page{};
  /// How many keys were deleted.
  std::uint64_t count{};
  /// The new value.
  std::int64_t value{};

  static OperationResult from_c(const libraft_store_operation_result &raw) {
    OperationResult record;
    detail::copy(record.kind, raw.kind);
    detail::copy(record.page, raw.page);
    detail::copy(record.count, raw.count);
    detail::copy(record.value, raw.value);
    return record;
  }
};

/// The result of a transaction.
struct TxnResult {
  /// Whether all comparisons held.
  bool succeeded{};
  /// One for each operation of the branch that was executed.
  std::vector<OperationResult> results{};
  /// The revision of the store after the transaction.
  std::uint64_t revision{};

  static TxnResult from_c(const libraft_store_txn_result &raw) {
    TxnResult record;
    detail::copy(record.succeeded, raw.succeeded);
    detail::copy(record.results, raw.results, raw.results_count);
    detail::copy(record.revision, raw.revision);
    return record;
  }
};

/// The options of a read.
struct RangeOptions {
  /// Reads the keys as they were at this revision. 0 means the current one.
  std::uint64_t revision{};
  /// Returns at most this many items. 0 means no limit.
  std::uint64_t limit{};
  /// Omits the values.
  bool keys_only{};
  /// Also counts the keys beyond the limit, which takes time in proportion to their number.
  bool count{};
  /// Reads what this member has applied, without asking the leader. The result may be stale, and
  /// after a restart older than an earlier one. Ignored within a transaction.
  bool local{};
  /// Returns the items in descending order, so that a limit keeps the last keys of the range.
  bool reverse{};

  /// It points into this object.
  libraft_store_range_options to_c() const noexcept {
    auto raw = detail::sized<libraft_store_range_options>();
    detail::lend(revision, raw.revision);
    detail::lend(limit, raw.limit);
    detail::lend(keys_only, raw.keys_only);
    detail::lend(count, raw.count);
    detail::lend(local, raw.local);
    detail::lend(reverse, raw.reverse);
    return raw;
  }
};

/// The options of a write.
struct WriteOptions {
  /// With a key, the write is applied at most once: a repetition through any member returns the
  /// first result, for ten minutes by default. The same key with another request is an error.
  std::optional<std::string> idempotency_key{};

  /// It points into this object.
  libraft_store_write_options to_c() const noexcept {
    auto raw = detail::sized<libraft_store_write_options>();
    detail::lend(idempotency_key, raw.idempotency_key, raw.idempotency_key_len);
    return raw;
  }
};

/// The options of a put.
struct PutOptions {
  /// The key is deleted when this lease ends. Without it, the key loses any lease that it had.
  LeaseId lease{};
  /// With a key, the put is applied at most once: a repetition returns the first result.
  std::optional<std::string> idempotency_key{};
  /// The key is deleted after this long, from 0.1 seconds to a year, unless it is put again. It
  /// gets a lease of its own, so this excludes `lease`.
  std::optional<std::chrono::milliseconds> ttl{};

  /// It points into this object.
  libraft_store_put_options to_c() const noexcept {
    auto raw = detail::sized<libraft_store_put_options>();
    detail::lend(lease, raw.lease);
    detail::lend(idempotency_key, raw.idempotency_key, raw.idempotency_key_len);
    detail::lend(ttl, raw.ttl_ms);
    return raw;
  }
};

/// The options of a watch.
struct WatchOptions {
  /// Watches the changes after this revision, such as that of a page. Without it, the watch sees
  /// every change that begins after the call has completed.
  std::uint64_t after{};

  /// It points into this object.
  libraft_store_watch_options to_c() const noexcept {
    auto raw = detail::sized<libraft_store_watch_options>();
    detail::lend(after, raw.after);
    return raw;
  }
};

/// How to take a lock.
struct LockOptions {
  /// How long the lock outlives a holder that has crashed or is cut off. 10 seconds by default; at
  /// most `lock_ttl_ms_max`.
  std::chrono::milliseconds ttl{};
  /// What `holder` shows to others, such as the address of an elected leader.
  std::string value{};

  /// It points into this object.
  libraft_store_lock_options to_c() const noexcept {
    auto raw = detail::sized<libraft_store_lock_options>();
    detail::lend(ttl, raw.ttl_ms);
    detail::lend(value, raw.value, raw.value_len);
    return raw;
  }
};

/// The status of a lease.
struct LeaseInfo {
  /// The lease's id.
  std::uint64_t id{};
  /// The TTL that was granted.
  std::chrono::milliseconds ttl{};
  /// An estimate of the time until the lease expires, on this member's clock. It is no guarantee:
  /// the holder must use `valid_for`.
  std::chrono::milliseconds remaining{};
  /// The keys that its end will delete, in order.
  std::vector<std::string> keys{};

  static LeaseInfo from_c(const libraft_lease_info &raw) {
    LeaseInfo record;
    detail::copy(record.id, raw.id);
    detail::copy(record.ttl, raw.ttl_ms);
    detail::copy(record.remaining, raw.remaining_ms);
    detail::copy(record.keys, raw.keys, raw.keys_count);
    return record;
  }
};

/// The limits that decide results. They are replicated state, so that all members decide alike: see
/// `set_limits`.
struct Limits {
  /// Puts and new leases are refused if the keys, their history and the leases would take more than
  /// this, in memory or on disk. 1 GiB by default.
  std::uint64_t quota_bytes{};
  /// History is compacted when it is older than this, or earlier if it takes more than half of the
  /// quota that the keys leave free. 0 means never by age. Five minutes by default.
  std::uint64_t history_ms{};
  /// An idempotency key is kept for at least this long. Ten minutes by default.
  std::uint64_t idempotency_window_ms{};
  /// New idempotency keys are refused if the keys and their results would take more memory than
  /// this. 256 MiB by default, in addition to the quota.
  std::uint64_t idempotency_bytes_max{};
  /// The longest TTL of a lock. After a restore or a recovery, no lock is granted for this long. 60
  /// seconds by default.
  std::uint64_t lock_ttl_ms_max{};
  /// How many comparisons a transaction may have, and how many operations in each branch. 128 by
  /// default, and at most 65,536.
  std::uint64_t operations_max{};

  static Limits from_c(const libraft_store_limits &raw) {
    Limits record;
    detail::copy(record.quota_bytes, raw.quota_bytes);
    detail::copy(record.history_ms, raw.history_ms);
    detail::copy(record.idempotency_window_ms, raw.idempotency_window_ms);
    detail::copy(record.idempotency_bytes_max, raw.idempotency_bytes_max);
    detail::copy(record.lock_ttl_ms_max, raw.lock_ttl_ms_max);
    detail::copy(record.operations_max, raw.operations_max);
    return record;
  }
};

/// The status of a store, as one member has applied it.
struct StoreStatus {
  /// The current revision.
  std::uint64_t revision{};
  /// The oldest revision that can be read; 0 if nothing was compacted.
  std::uint64_t compacted_revision{};
  /// The index of the last entry that the store has applied.
  std::uint64_t applied_index{};
  /// How many keys exist.
  std::uint64_t keys{};
  /// What the keys, their history and the leases count toward the quota.
  std::uint64_t used_bytes{};
  /// The part of `used_bytes` that a compaction would free.
  std::uint64_t history_bytes{};
  /// How many leases exist, including those of locks.
  std::uint64_t leases{};
  /// How many watchers are waiting for a change on this member.
  std::uint64_t watchers{};
  /// How many idempotency keys are kept.
  std::uint64_t idempotency_keys{};
  /// What they count toward `idempotency_bytes_max`.
  std::uint64_t idempotency_bytes{};
  /// The limits in force.
  Limits limits{};

  static StoreStatus from_c(const libraft_store_status &raw) {
    StoreStatus record;
    detail::copy(record.revision, raw.revision);
    detail::copy(record.compacted_revision, raw.compacted_revision);
    detail::copy(record.applied_index, raw.applied_index);
    detail::copy(record.keys, raw.keys);
    detail::copy(record.used_bytes, raw.used_bytes);
    detail::copy(record.history_bytes, raw.history_bytes);
    detail::copy(record.leases, raw.leases);
    detail::copy(record.watchers, raw.watchers);
    detail::copy(record.idempotency_keys, raw.idempotency_keys);
    detail::copy(record.idempotency_bytes, raw.idempotency_bytes);
    detail::copy(record.limits, raw.limits);
    return record;
  }
};

LIBRAFT_NAMESPACE_END

#endif
