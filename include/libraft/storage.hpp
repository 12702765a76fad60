// Storages: where snapshots are kept, and archives of backups.
#ifndef LIBRAFT_STORAGE_HPP
#define LIBRAFT_STORAGE_HPP

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "call.hpp"
#include "records.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace detail {
/// The request that a storage answers on this thread.
inline thread_local libraft_request *storage_request = nullptr;
}  // namespace detail

/// Keeps the objects of snapshots, which are written once and never changed: in files, in a
/// database or in a bucket. Derive from it, and set NodeOptions::snapshot_storage.
///
/// Names consist of lower-case letters, digits, `-` and `/`, and have at most 200 bytes. Objects
/// have at most 16 MiB.
///
/// Every function may fail: it returns an Error, or throws in a program with exceptions.
/// Code::no_space lets the library remove expendable objects, and put the object again. A storage
/// that fails or blocks only delays snapshots. But a snapshot is the only durable copy of an
/// in-memory state, so a storage that members share must not lose or expire objects.
///
/// Threads: the functions run on several threads at once, and may block. A node waits for a call
/// for 30 s, and for `list` for 10 minutes. After that the call may keep running, but its result is
/// ignored.
class Storage : public detail::Interface {
 public:
  /// Stores an object atomically: after a crash it must be either complete or absent. The same
  /// object may be put again.
  virtual Result<void> put(std::string_view name, bytes_view content) = 0;

  /// The content of an object; std::nullopt if there is none of this name.
  virtual Result<std::optional<std::string>> get(std::string_view name) = 0;

  /// Removes an object. It is not an error if there is none.
  virtual Result<void> remove(std::string_view name) = 0;

  /// The names that begin with `prefix`, which ends with a `/`.
  virtual Result<std::vector<std::string>> list(std::string_view prefix) = 0;

  /// Makes all earlier puts and removals durable. Omit it if they are already durable when they
  /// return.
  virtual Result<void> sync() { return {}; }

  /// Whether the storage call on this thread was cancelled: it has timed out, or the node has
  /// closed. A function that waits or retries should poll this, and fail.
  static bool call_cancelled() noexcept {
    const libraft_request *request = detail::storage_request;
    return request != nullptr && libraft_request_cancelled(request) != 0;
  }
};

namespace detail {

/// Like `answer`, for a request that Storage::call_cancelled asks about.
template <typename Body>
std::int32_t answer_storage(libraft_request *request, Body body) noexcept {
  libraft_request *const outer = std::exchange(storage_request, request);
  const std::int32_t code = answer(request, Code::io, body);
  storage_request = outer;
  return code;
}

inline Result<void> add_names(const Result<std::vector<std::string>> &listed,
                              libraft_names *names) {
  if (!listed) {
    return listed.error();
  }
  for (const std::string &name : *listed) {
    (void)libraft_names_add(names, name.c_str(), nullptr);  // if it fails, so does the request
  }
  return {};
}

struct StorageCallbacks {
  template <typename Body>
  static std::int32_t serve(void *self, libraft_request *request, Body body) noexcept {
    return answer_storage(request, [&] { return body(object_of<Storage>(self)); });
  }

  static std::int32_t put(void *self, libraft_request *request, const char *name, const void *data,
                          std::size_t size) noexcept {
    return serve(self, request, [&](Storage &storage) { return storage.put(name, {data, size}); });
  }

  static std::int32_t get(void *self, libraft_request *request, const char *name, void *buffer,
                          std::size_t capacity, std::size_t *length) noexcept {
    return serve(self, request, [&](Storage &storage) -> Result<void> {
      const Result<std::optional<std::string>> found = storage.get(name);
      if (!found) {
        return found.error();
      }
      if (!*found) {
        return Error(Code::not_found, "there is no such object");
      }
      if ((*found)->size() > capacity) {
        return Error(Code::corrupted, "it is larger than any object that was put");
      }
      *length = (*found)->copy(static_cast<char *>(buffer), capacity);
      return {};
    });
  }

  static std::int32_t remove(void *self, libraft_request *request, const char *name) noexcept {
    return serve(self, request, [&](Storage &storage) { return storage.remove(name); });
  }

  static std::int32_t list(void *self, libraft_request *request, const char *prefix,
                           libraft_names *names) noexcept {
    return serve(self, request,
                 [&](Storage &storage) { return add_names(storage.list(prefix), names); });
  }

  static std::int32_t sync(void *self, libraft_request *request) noexcept {
    return serve(self, request, [](Storage &storage) { return storage.sync(); });
  }
};

}  // namespace detail

/// A storage that nodes share: one of the program's, a directory, or a bucket.
/// Copies refer to the same storage, which lives until the last user has released it.
class SharedStorage {
 public:
  /// No storage.
  SharedStorage() = default;

  /// Shares a storage of the program's: std::make_shared<MyStorage>(...). A null pointer is no
  /// storage. Throws Code::busy if a million handles are open.
  template <typename Derived,
            typename = std::enable_if_t<std::is_convertible_v<Derived *, Storage *>>>
  SharedStorage(std::shared_ptr<Derived> storage) {
    if (storage) {
      auto table = detail::table_of<libraft_storage_callbacks, Storage>(std::move(storage));
      table.put = detail::StorageCallbacks::put;
      table.get = detail::StorageCallbacks::get;
      table.remove = detail::StorageCallbacks::remove;
      table.list = detail::StorageCallbacks::list;
      table.sync = detail::StorageCallbacks::sync;
      *this = detail::fetched<SharedStorage>(libraft_storage_open, &table).value();
    }
  }

  /// Opens a path, or "s3://bucket/prefix". Throws the errors that open_directory_storage returns.
  template <typename Text,
            typename = std::enable_if_t<std::is_convertible_v<const Text &, std::string> &&
                                        !std::is_null_pointer_v<Text>>>
  SharedStorage(const Text &address) {
    const std::string text = address;
    *this = detail::fetched<SharedStorage>(libraft_storage_open_directory, text.c_str()).value();
  }

  /// Takes ownership of a handle of the C API.
  explicit SharedStorage(libraft_storage *handle) : handle_(handle, libraft_storage_free) {}

  /// The handle, for the C API; null if there is no storage. This object keeps ownership.
  libraft_storage *handle() const noexcept { return handle_.get(); }

 private:
  std::shared_ptr<libraft_storage> handle_;
};

/// Opens a storage that keeps each object in a file below the directory `path`, which is created
/// when it is first used. Several nodes and processes may use it at the same time. A `path` of the
/// form `s3://bucket/prefix` opens that bucket instead. Any other scheme is refused.
inline Result<SharedStorage> open_directory_storage(const std::string &path) {
  return detail::fetched<SharedStorage>(libraft_storage_open_directory, path.c_str());
}

// Group::backup makes backups. The calls below need no node, and by default have no timeout.

/// Finds the newest backup of a group, if there is one. Those of a group that a catalog has deleted
/// do not count. Fails with Code::corrupted, or as the archive does.
inline Call<std::optional<Backup>> find_backup(const SharedStorage &archive, std::uint64_t group_id,
                                               const FindOptions &options = {},
                                               How<std::optional<Backup>> how = {}) {
  const auto raw = options.to_c();
  return detail::call<libraft_call_get_backup>(how, libraft_find_backup, archive.handle(), group_id,
                                               &raw);
}

/// Lists all backups in an archive.
inline Call<BackupList> list_backups(const SharedStorage &archive, How<BackupList> how = {}) {
  return detail::call<libraft_call_get_backup_list>(how, libraft_list_backups, archive.handle());
}

/// Removes all backups in a folder of an archive: the `chain` of a backup, or a group's id for all
/// of its chains. Fails with Code::not_found if there are none.
inline Call<void> remove_backups(const SharedStorage &archive, const std::string &folder,
                                 How<void> how = {}) {
  return detail::call(how, libraft_remove_backups, archive.handle(), folder.c_str());
}

LIBRAFT_NAMESPACE_END

#endif
