// EXPERIMENTAL. File-system adaptors: snapshots and backups on a file system of the program.
#ifndef LIBRAFT_FILE_SYSTEM_HPP
#define LIBRAFT_FILE_SYSTEM_HPP

#include <libraft_experimental.h>

#include "storage.hpp"

LIBRAFT_NAMESPACE_BEGIN
namespace experimental {

/// What a file is opened for.
enum class FileMode : std::int32_t {
  /// To read an existing file from its start.
  read = LIBRAFT_FILE_READ,
  /// To write a new, empty file. No file has this name yet.
  create = LIBRAFT_FILE_CREATE,
};

/// An open file of a FileSystemAdaptor. One for reading overrides `read`, and one for writing
/// `write` and `sync`. It is opened, used, closed and destroyed on one thread.
class FileAdaptor : public detail::Interface {
 public:
  /// Reads the next bytes, and returns their count. That may be less than `capacity`, which is
  /// 1 MiB, but is 0 only at the end of the file.
  virtual Result<std::size_t> read(void * /*buffer*/, std::size_t /*capacity*/) {
    return Error(Code::unsupported, "the file does not override read");
  }

  /// Appends at least one byte from the start of `data`, and returns how many. `data` is all that
  /// the file still lacks, at most 16 MiB.
  virtual Result<std::size_t> write(bytes_view /*data*/) {
    return Error(Code::unsupported, "the file does not override write");
  }

  /// Makes the content and the length survive a power cut. Only `close` follows, so that may do it
  /// instead.
  virtual Result<void> sync() {
    return Error(Code::unsupported, "the file does not override sync");
  }

  /// Called exactly once, whatever else has failed. An error fails the put or the get. The file is
  /// then destroyed in any case.
  virtual Result<void> close() { return {}; }
};

/// A file system of the program's own, such as HDFS, an encrypting layer or RocksDB's Env. Derive
/// from it, and pass it to open_file_system_storage. libraft_file_system_adaptor in
/// libraft_experimental.h says how the library uses it, and what it relies on.
///
/// Threads: as for Storage, and Storage::call_cancelled works here too.
///
/// Errors: a function returns an Error, or throws in a program with exceptions. Code::not_found
/// must mean that the path or its folder does not exist, and never that it cannot be reached.
/// After Code::no_space the library removes expendable objects.
class FileSystemAdaptor : public detail::Interface {
 public:
  /// Opens a file. Paths begin with the storage's root, and have `/` between their parts.
  virtual Result<std::unique_ptr<FileAdaptor>> open(const std::string &path, FileMode mode) = 0;

  /// Renames a closed file within its folder, and replaces `to` if that exists. It must be atomic:
  /// for readers, and after a power cut, `to` is either what it was or the new file.
  virtual Result<void> rename(const std::string &from, const std::string &to) = 0;

  /// The names directly in a folder, in any order, without `.` and `..`. That of a folder ends with
  /// `/`. Fail rather than leave out a name that existed throughout the call.
  virtual Result<std::vector<std::string>> list(const std::string &folder) = 0;

  /// Deletes a file. If there is none, it may succeed or fail with Code::not_found.
  virtual Result<void> delete_file(const std::string &path) = 0;

  /// Creates a folder, and succeeds if it exists. If its parent is missing, it may create that too,
  /// or fail with Code::not_found. Omit it if `open` needs no folders.
  virtual Result<void> create_folder(const std::string & /*path*/) { return {}; }

  /// Makes the names directly in a folder survive a power cut: those that were created, renamed or
  /// deleted. Omit it only if such changes are durable when their functions return.
  virtual Result<void> sync_folder(const std::string & /*path*/) { return {}; }

  /// Deletes a folder only if it is empty: another node may just have put a file there. Errors are
  /// ignored. Without it, removed backups leave empty folders.
  virtual Result<void> delete_folder(const std::string & /*path*/) { return {}; }
};

}  // namespace experimental

namespace detail {

struct FileSystemCallbacks {
  using Adaptor = experimental::FileSystemAdaptor;
  using File = experimental::FileAdaptor;

  static std::int32_t open(void *self, libraft_request *request, const char *path,
                           std::int32_t mode, void **file) noexcept {
    return answer_storage(request, [&]() -> Result<void> {
      auto opened = object_of<Adaptor>(self).open(path, static_cast<experimental::FileMode>(mode));
      if (!opened) {
        return opened.error();
      }
      if (!*opened) {
        return null_error("file");
      }
      *file = opened->release();
      return {};
    });
  }

  static Result<void> set_count(const Result<std::size_t> &result, std::size_t *count) {
    if (!result) {
      return result.error();
    }
    *count = *result;
    return {};
  }

  static std::int32_t read(void *, libraft_request *request, void *file, void *buffer,
                           std::size_t capacity, std::size_t *count) noexcept {
    return answer_storage(request, [&] {
      return set_count(static_cast<File *>(file)->read(buffer, capacity), count);
    });
  }

  static std::int32_t write(void *, libraft_request *request, void *file, const void *data,
                            std::size_t size, std::size_t *count) noexcept {
    return answer_storage(
        request, [&] { return set_count(static_cast<File *>(file)->write({data, size}), count); });
  }

  static std::int32_t sync(void *, libraft_request *request, void *file) noexcept {
    return answer_storage(request, [&] { return static_cast<File *>(file)->sync(); });
  }

  static std::int32_t close(void *, libraft_request *request, void *file) noexcept {
    const std::unique_ptr<File> owned(static_cast<File *>(file));
    return answer_storage(request, [&] { return owned->close(); });
  }

  static std::int32_t rename(void *self, libraft_request *request, const char *from,
                             const char *to) noexcept {
    return answer_storage(request, [&] { return object_of<Adaptor>(self).rename(from, to); });
  }

  template <Result<void> (Adaptor::*function)(const std::string &)>
  static std::int32_t on_path(void *self, libraft_request *request, const char *path) noexcept {
    return answer_storage(request, [&] { return (object_of<Adaptor>(self).*function)(path); });
  }

  static std::int32_t list(void *self, libraft_request *request, const char *folder,
                           libraft_names *names) noexcept {
    return answer_storage(request,
                          [&] { return add_names(object_of<Adaptor>(self).list(folder), names); });
  }
};

}  // namespace detail

namespace experimental {

/// Opens a storage for snapshots or backups in the folder `root` of a file system. The folder must
/// exist, durably, when the storage is first used. Its files are those of open_directory_storage.
/// The storage shares the adaptor until its last call has returned, and all files are closed.
inline Result<SharedStorage> open_file_system_storage(std::shared_ptr<FileSystemAdaptor> adaptor,
                                                      const std::string &root) {
  if (!adaptor) {
    return detail::null_error("file-system adaptor");
  }
  using Callbacks = detail::FileSystemCallbacks;
  auto table = detail::table_of<libraft_file_system_adaptor>(std::move(adaptor));
  table.open = Callbacks::open;
  table.read = Callbacks::read;
  table.write = Callbacks::write;
  table.sync = Callbacks::sync;
  table.close = Callbacks::close;
  table.rename = Callbacks::rename;
  table.list = Callbacks::list;
  table.delete_file = Callbacks::on_path<&FileSystemAdaptor::delete_file>;
  table.create_folder = Callbacks::on_path<&FileSystemAdaptor::create_folder>;
  table.sync_folder = Callbacks::on_path<&FileSystemAdaptor::sync_folder>;
  table.delete_folder = Callbacks::on_path<&FileSystemAdaptor::delete_folder>;
  return detail::fetched<SharedStorage>(libraft_storage_open_file_system, &table, root.c_str());
}

}  // namespace experimental
LIBRAFT_NAMESPACE_END

#endif
