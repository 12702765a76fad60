// Storages: where snapshots are kept.
#ifndef LIBRAFT_STORAGE_HPP
#define LIBRAFT_STORAGE_HPP

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "request.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace detail {

/// The request that a storage answers on this thread, while this object lives.
class StorageCall {
 public:
  explicit StorageCall(libraft_request *request) noexcept
      : outer_(std::exchange(current, request)) {}
  StorageCall(const StorageCall &) = delete;
  StorageCall &operator=(const StorageCall &) = delete;
  ~StorageCall() { current = outer_; }

  static inline thread_local libraft_request *current = nullptr;

 private:
  libraft_request *outer_;
};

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
/// ignored. find_backup and remove_backup call them on the thread of their caller, and wait without
/// limit.
class Storage {
 public:
  Storage() = default;
  Storage(const Storage &) = delete;
  Storage &operator=(const Storage &) = delete;
  virtual ~Storage() = default;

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
    const libraft_request *request = detail::StorageCall::current;
    return request != nullptr && libraft_request_cancelled(request) != 0;
  }
};

namespace detail {

/// The callbacks of a storage. `user_data` is a shared_ptr, which destroy deletes.
struct StorageTrampoline {
  using Pointer = std::shared_ptr<Storage>;

  static Storage &storage(void *user_data) noexcept { return **static_cast<Pointer *>(user_data); }

  /// Answers with the result or the exception of `body`.
  template <typename Body>
  static std::int32_t answer(libraft_request *request, Body &&body) noexcept {
    const StorageCall call(request);
#if LIBRAFT_EXCEPTIONS
    try {
      return settle(request, caught(Code::io, body));
    } catch (...) {  // such as no memory for the text
      return LIBRAFT_ERR_IO;
    }
#else
    return settle(request, body());
#endif
  }

  static std::int32_t settle(libraft_request *request, const Result<void> &result) {
    if (result) {
      return LIBRAFT_OK;
    }
    set_message(request, result.error().message());
    return failed(result.error(), Code::io);
  }

  static void destroy(void *user_data) noexcept { delete static_cast<Pointer *>(user_data); }

  static std::int32_t put(void *user_data, libraft_request *request, const char *name,
                          const void *data, std::size_t length) noexcept {
    return answer(request, [&] { return storage(user_data).put(name, {data, length}); });
  }

  static std::int32_t get(void *user_data, libraft_request *request, const char *name, void *buffer,
                          std::size_t capacity, std::size_t *length) noexcept {
    return answer(request, [&]() -> Result<void> {
      const Result<std::optional<std::string>> found = storage(user_data).get(name);
      if (!found) {
        return found.error();
      }
      if (!*found) {
        return Error(Code::not_found, "there is no such object");
      }
      const std::string &content = **found;
      if (content.size() > capacity) {
        return Error(Code::corrupted, "it has " + std::to_string(content.size()) +
                                          " bytes, more than any object that was put");
      }
      std::copy(content.begin(), content.end(), static_cast<char *>(buffer));
      *length = content.size();
      return {};
    });
  }

  static std::int32_t remove(void *user_data, libraft_request *request, const char *name) noexcept {
    return answer(request, [&] { return storage(user_data).remove(name); });
  }

  static std::int32_t list(void *user_data, libraft_request *request, const char *prefix,
                           libraft_names *names) noexcept {
    return answer(request, [&]() -> Result<void> {
      const Result<std::vector<std::string>> listed = storage(user_data).list(prefix);
      if (!listed) {
        return listed.error();
      }
      for (const std::string &name : *listed) {
        Result<void> added = checked(
            [&](libraft_error **error) { return libraft_names_add(names, name.c_str(), error); });
        if (!added) {
          return added;
        }
      }
      return {};
    });
  }

  static std::int32_t sync(void *user_data, libraft_request *request) noexcept {
    return answer(request, [&] { return storage(user_data).sync(); });
  }

  static libraft_storage_callbacks table(Pointer storage) {
    libraft_storage_callbacks table;
    libraft_storage_callbacks_init(&table);
    table.destroy = destroy;
    table.put = put;
    table.get = get;
    table.remove = remove;
    table.list = list;
    table.sync = sync;
    table.user_data = new Pointer(std::move(storage));
    return table;
  }
};

}  // namespace detail

/// A storage that nodes share: one of the program's, or one that open_directory_storage opened.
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
      const libraft_storage_callbacks table = detail::StorageTrampoline::table(std::move(storage));
      libraft_storage *handle = nullptr;
      detail::checked([&](libraft_error **error) {
        return libraft_storage_open(&table, &handle, error);
      }).value();
      *this = SharedStorage(handle);
    }
  }

  /// Takes ownership of a handle of the C API.
  explicit SharedStorage(libraft_storage *handle) : handle_(handle, libraft_storage_free) {}

  /// The handle, for the C API; null if there is no storage. This object keeps ownership.
  libraft_storage *handle() const noexcept { return handle_.get(); }

 private:
  std::shared_ptr<libraft_storage> handle_;
};

/// Opens a storage that keeps each object in a file below the directory `path`, and creates the
/// directory if it does not exist. Several nodes and processes may use it at the same time. Blocks
/// on the disk.
///
/// Errors: Code::permission_denied, Code::no_space, Code::io; Code::invalid_argument for no path;
/// Code::would_deadlock in a callback.
inline Result<SharedStorage> open_directory_storage(const std::string &path) {
  libraft_storage *handle = nullptr;
  const Result<void> opened = detail::checked([&](libraft_error **error) {
    return libraft_storage_open_directory(path.c_str(), &handle, error);
  });
  return opened ? Result<SharedStorage>(SharedStorage(handle)) : opened.error();
}

LIBRAFT_NAMESPACE_END

#endif
