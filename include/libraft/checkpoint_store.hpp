// Checkpoint stores: an ordered key-value store of the program, in place of sled.
#ifndef LIBRAFT_CHECKPOINT_STORE_HPP
#define LIBRAFT_CHECKPOINT_STORE_HPP

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "storage.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Holds the part of a node's log that has outlived the journal: votes, memberships, and entries
/// that are not compacted yet. The default is sled. To use another ordered key-value store, derive
/// from this class and set NodeOptions::checkpoint_store.
///
/// The store is as important as the log directory, and belongs to it from the first start: it must
/// be empty then, and a node refuses any other store later. Nothing else may change its keys, so
/// keep it apart from the state machine's data, which a restore replaces. raftctl cannot open it:
/// offer the functions of stopped.hpp to your operators.
///
/// Keys have 1 to 32 bytes, and compare as std::string does. A value is never empty. It has at most
/// 64 KiB, except for one value per group, which grows with the group's members and with the terms
/// in its log. A batch usually has less than 5 MiB, and is larger if it holds a large entry or
/// thousands of groups. Arguments are valid until the function returns.
///
/// Threads: any thread may call any function, and the functions may block. `first` may run on
/// several threads at once, also during `write` and `sync`. Those two run one at a time. The
/// functions must not call the node.
///
/// Errors: a function returns an Error, or throws in a program with exceptions. A running node
/// tries again after a failed `first`, and after a `write` that fails with
/// Code::resource_exhausted. It waits for a call without limit. Meanwhile it is not healthy, and
/// accepts entries until its journal is full. After Code::no_space from `write` it behaves as on a
/// full disk. Any other error of `write` or `sync` takes the node out of service. Code::corrupted
/// from `first` means that data is lost. An error that lasts while a node is being opened fails the
/// opening.
class CheckpointStore {
 public:
  /// The keys from `start` on and below `end`, which is greater than `start`.
  struct Range {
    bytes_view start, end;
  };
  /// A key to store, and its value.
  struct Put {
    bytes_view key, value;
  };
  /// A key that was found, and its value.
  struct Found {
    std::string key, value;
  };

  CheckpointStore() = default;
  CheckpointStore(const CheckpointStore &) = delete;
  CheckpointStore &operator=(const CheckpointStore &) = delete;
  virtual ~CheckpointStore() = default;

  /// The smallest key in `keys` with its value; std::nullopt if there is none. It sees every batch
  /// whose `write` has returned, and a concurrent batch either completely or not at all.
  virtual Result<std::optional<Found>> first(Range keys) = 0;

  /// Applies one batch: deletes all keys in the `deleted` ranges, and then stores `puts`. The
  /// ranges may overlap, and may cover gigabytes. The keys of `puts` ascend, and may exist.
  ///
  /// The batch is atomic, also if the call fails or the power does. A crash may lose batches that
  /// are not synced, but if one survives, all earlier ones must survive too.
  virtual Result<void> write(const std::vector<Range> &deleted, const std::vector<Put> &puts) = 0;

  /// Makes everything that `first` can see survive a power cut, including the batches of a process
  /// that has crashed. The node then overwrites its only other copy.
  virtual Result<void> sync() = 0;
};

namespace detail {

/// The callbacks of a checkpoint store. `user_data` is a shared_ptr, which destroy deletes.
struct CheckpointTrampoline {
  using Pointer = std::shared_ptr<CheckpointStore>;

  static CheckpointStore &store(void *user_data) noexcept {
    return **static_cast<Pointer *>(user_data);
  }

  static CheckpointStore::Range range(const libraft_key_range &keys) noexcept {
    return {{keys.start, keys.start_len}, {keys.end, keys.end_len}};
  }

  static void destroy(void *user_data) noexcept { delete static_cast<Pointer *>(user_data); }

  static std::int32_t first(void *user_data, libraft_request *request,
                            const libraft_key_range *keys, libraft_lookup *lookup) noexcept {
    return StorageTrampoline::answer(request, [&]() -> Result<void> {
      const auto found = store(user_data).first(range(*keys));
      if (!found) {
        return found.error();
      }
      if (!*found) {
        return {};
      }
      const CheckpointStore::Found &pair = **found;
      return checked([&](libraft_error **error) {
        return libraft_lookup_set(lookup, pair.key.data(), pair.key.size(), pair.value.data(),
                                  pair.value.size(), error);
      });
    });
  }

  static std::int32_t write(void *user_data, libraft_request *request,
                            const libraft_key_range *deleted, std::size_t deleted_count,
                            const libraft_key_value *puts, std::size_t puts_count) noexcept {
    return StorageTrampoline::answer(request, [&] {
      std::vector<CheckpointStore::Range> ranges;
      for (std::size_t at = 0; at < deleted_count; ++at) {
        ranges.push_back(range(deleted[at]));
      }
      std::vector<CheckpointStore::Put> pairs;
      for (std::size_t at = 0; at < puts_count; ++at) {
        pairs.push_back({{puts[at].key, puts[at].key_len}, {puts[at].value, puts[at].value_len}});
      }
      return store(user_data).write(ranges, pairs);
    });
  }

  static std::int32_t sync(void *user_data, libraft_request *request) noexcept {
    return StorageTrampoline::answer(request, [&] { return store(user_data).sync(); });
  }

  static libraft_checkpoint_callbacks table(Pointer store) {
    libraft_checkpoint_callbacks table;
    libraft_checkpoint_callbacks_init(&table);
    table.destroy = destroy;
    table.first = first;
    table.write = write;
    table.sync = sync;
    table.user_data = new Pointer(std::move(store));
    return table;
  }
};

}  // namespace detail

/// A checkpoint store as the options hold it. Copies refer to the same store, which lives until the
/// last of them and its node are destroyed.
class SharedCheckpointStore {
 public:
  /// No store: the node uses sled.
  SharedCheckpointStore() = default;

  /// Shares a store of the program's: std::make_shared<MyStore>(...). A null pointer is no store.
  /// Throws Code::busy if a million handles are open.
  template <typename Derived,
            typename = std::enable_if_t<std::is_convertible_v<Derived *, CheckpointStore *>>>
  SharedCheckpointStore(std::shared_ptr<Derived> store) {
    if (store) {
      const libraft_checkpoint_callbacks table =
          detail::CheckpointTrampoline::table(std::move(store));
      libraft_checkpoint_store *handle = nullptr;
      detail::checked([&](libraft_error **error) {
        return libraft_checkpoint_store_open(&table, &handle, error);
      }).value();
      *this = SharedCheckpointStore(handle);
    }
  }

  /// Takes ownership of a handle of the C API.
  explicit SharedCheckpointStore(libraft_checkpoint_store *handle)
      : handle_(handle, libraft_checkpoint_store_free) {}

  /// The handle, for the C API; null if there is no store. This object keeps ownership.
  libraft_checkpoint_store *handle() const noexcept { return handle_.get(); }

 private:
  std::shared_ptr<libraft_checkpoint_store> handle_;
};

LIBRAFT_NAMESPACE_END

#endif
