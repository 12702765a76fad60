// The keys of a store: ranges of them, and what reads and watches return.
#ifndef LIBRAFT_ITEM_HPP
#define LIBRAFT_ITEM_HPP

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "bytes.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A set of adjacent keys, which are compared as bytes. It owns copies of its bounds.
class KeyRange {
 public:
  /// Exactly this key.
  static KeyRange key(bytes_view key) { return {LIBRAFT_RANGE_KEY, key, {}}; }
  /// The keys that start with `prefix`. An empty prefix selects all keys.
  static KeyRange prefix(bytes_view prefix) { return {LIBRAFT_RANGE_PREFIX, prefix, {}}; }
  /// The keys from `start`, inclusive, to `end`, exclusive.
  static KeyRange between(bytes_view start, bytes_view end) {
    return {LIBRAFT_RANGE_BETWEEN, start, end};
  }
  /// `start` and all greater keys.
  static KeyRange starting_at(bytes_view start) { return {LIBRAFT_RANGE_FROM, start, {}}; }
  /// All keys.
  static KeyRange all() { return prefix({}); }

  /// The range for the C API. It points into this object.
  libraft_range to_c() const noexcept {
    return {kind_, 0, key_.data(), key_.size(), end_.data(), end_.size()};
  }

 private:
  KeyRange(std::int32_t kind, bytes_view key, bytes_view end)
      : kind_(kind), key_(key.text()), end_(end.text()) {}

  std::int32_t kind_;
  std::string key_, end_;
};

/// A read of a range. By default it is linearizable, and returns every item with its value.
struct Query {
  Query(KeyRange keys) : range(std::move(keys)) {}

  KeyRange range;
  /// Reads the keys as they were at this revision. 0 means the current one.
  std::uint64_t revision = 0;
  /// Returns at most this many items. 0 means no limit.
  std::uint64_t limit = 0;
  /// Omits the values.
  bool keys_only = false;
  /// Reads what this member has applied, without asking the leader, so the result may be stale.
  /// Ignored within a transaction.
  bool local = false;
};

/// A key and its value, at some revision. The strings may hold any bytes.
struct Item {
  std::string key;
  /// Empty if only keys were asked for.
  std::string value;
  /// The revisions that created the key, and that last modified it.
  std::uint64_t create_revision = 0;
  std::uint64_t mod_revision = 0;
  /// How many times the key was put since it was created.
  std::uint64_t version = 0;
  /// The id of the lease whose end deletes the key; 0 if there is none.
  std::uint64_t lease = 0;
};

/// The result of a Query.
struct Page {
  /// In ascending order of their keys.
  std::vector<Item> items;
  /// How many keys the range has, regardless of the limit.
  std::uint64_t count = 0;
  /// Whether the limit has cut off further items.
  bool more = false;
  /// The revision of the store when the read began. Unless the query named another, the items are
  /// those of this revision, and a watch after it misses no change.
  std::uint64_t revision = 0;
};

/// What happened to a key. It is deleted by a transaction, or by the end of its lease.
enum class StoreEventKind : std::int32_t {
  put = LIBRAFT_STORE_EVENT_PUT,
  deletion = LIBRAFT_STORE_EVENT_DELETE,
};

/// One change of one key.
struct StoreEvent {
  StoreEventKind kind = StoreEventKind::put;
  /// The key after the change. After a deletion it has only `key` and `mod_revision`.
  Item item;
  /// The key before the change, if it existed.
  std::optional<Item> previous;

  const std::string &key() const noexcept { return item.key; }
  const std::string &value() const noexcept { return item.value; }
  /// The revision of the change.
  std::uint64_t revision() const noexcept { return item.mod_revision; }
};

/// A part of the history of a range.
struct Changes {
  /// In the order in which they were applied. A revision is never split between two results.
  std::vector<StoreEvent> events;
  /// The revision through which the events are complete. Continue after it.
  std::uint64_t revision = 0;
};

namespace detail {

inline Item item(const libraft_item &raw) {
  return {{raw.key, raw.key_len}, {raw.value, raw.value_len}, raw.create_revision,
          raw.mod_revision,       raw.version,                raw.lease};
}

inline std::optional<Item> optional_item(const libraft_item *raw) {
  return raw == nullptr ? std::nullopt : std::optional<Item>(item(*raw));
}

inline Page page(const libraft_page *raw) {
  Page read{{}, raw->count, raw->more != 0, raw->revision};
  read.items.reserve(raw->items_count);
  for (std::size_t at = 0; at < raw->items_count; ++at) {
    read.items.push_back(item(raw->items[at]));
  }
  return read;
}

inline Changes changes(const libraft_changes *raw) {
  Changes read{{}, raw->revision};
  read.events.reserve(raw->events_count);
  for (std::size_t at = 0; at < raw->events_count; ++at) {
    const libraft_store_event &event = raw->events[at];
    read.events.push_back(
        {static_cast<StoreEventKind>(event.kind), item(event.item), optional_item(event.previous)});
  }
  return read;
}

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
