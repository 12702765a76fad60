// EXPERIMENTAL. File-system adaptors: snapshots, backups and the log on the program's file system.
#ifndef LIBRAFT_FILE_SYSTEM_HPP
#define LIBRAFT_FILE_SYSTEM_HPP

#include <libraft_experimental.h>

#include "options.hpp"

LIBRAFT_NAMESPACE_BEGIN
namespace detail {
struct FileSystemCallbacks;
}

namespace experimental {

class RandomAccessFile;

/// What a file is opened for.
enum class FileMode : std::int32_t {
  /// To read an existing file from its start.
  read = LIBRAFT_FILE_READ,
  /// To write a new, empty file. No file has this name yet.
  create = LIBRAFT_FILE_CREATE,
  /// To read and write an existing file at offsets. Only for a log.
  update = LIBRAFT_FILE_UPDATE,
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

  /// Makes the content and the length survive a power cut. In a storage only `close` follows, so
  /// that may do it instead.
  virtual Result<void> sync() {
    return Error(Code::unsupported, "the file does not override sync");
  }

  /// Called exactly once, whatever else has failed. An error fails the put or the get. The file is
  /// then destroyed in any case.
  virtual Result<void> close() { return {}; }

 private:
  friend struct detail::FileSystemCallbacks;

  // A program may lack dynamic_cast.
  virtual RandomAccessFile *with_offsets() noexcept { return nullptr; }
};

/// A file with offsets, as the log needs it. It serves a storage too. The calls of a log come from
/// any thread, one at a time.
class RandomAccessFile : public FileAdaptor {
 public:
  /// Reads bytes from `offset` on, and returns their count. That may be less than `buffer` holds,
  /// but is 0 only at or beyond the end of the file.
  virtual Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) = 0;

  /// Writes all of `data` at `offset`, which is not beyond the end of the file.
  virtual Result<void> write_at(bytes_view data, std::uint64_t offset) = 0;

  /// The length of the file in bytes.
  virtual Result<std::uint64_t> size() = 0;

  /// Cuts the file to this length, which is at most its own.
  virtual Result<void> truncate(std::uint64_t size_bytes) = 0;

  Result<void> sync() override = 0;

  Result<std::size_t> read(void *buffer, std::size_t capacity) override {
    Result<std::size_t> count = read_at({static_cast<std::byte *>(buffer), capacity}, position_);
    position_ += count ? *count : 0;
    return count;
  }

  Result<std::size_t> write(bytes_view data) override {
    const Result<void> written = write_at(data, std::exchange(position_, position_ + data.size()));
    return written ? Result<std::size_t>(data.size()) : written.error();
  }

 private:
  RandomAccessFile *with_offsets() noexcept final { return this; }

  std::uint64_t position_ = 0;
};

/// A file system of the program's own, such as HDFS, an encrypting layer or RocksDB's Env. Derive
/// from it, and pass it to open_file_system_storage or log_file_system. libraft_experimental.h
/// says how the library uses it, and what it relies on.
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

  /// Renames a file within its folder, and replaces `to` if that exists. It must be atomic: for
  /// readers, and after a power cut, `to` is either what it was or the new file. Only a file of the
  /// log may be open meanwhile.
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

  template <typename Count>
  static Result<void> set_count(const Result<Count> &result, Count *count) {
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

  template <typename Body>
  static std::int32_t at_offsets(libraft_request *request, void *file, Body body) noexcept {
    return answer_storage(request, [&]() -> Result<void> {
      experimental::RandomAccessFile *known = static_cast<File *>(file)->with_offsets();
      return known ? body(*known) : Error(Code::unsupported, "a log needs a RandomAccessFile");
    });
  }

  static libraft_file_system_adaptor table(std::shared_ptr<Adaptor> adaptor) {
    auto raw = table_of<libraft_file_system_adaptor>(std::move(adaptor));
    raw.open = open;
    raw.read = read;
    raw.write = write;
    raw.sync = sync;
    raw.close = close;
    raw.rename = rename;
    raw.list = list;
    raw.delete_file = on_path<&Adaptor::delete_file>;
    raw.create_folder = on_path<&Adaptor::create_folder>;
    raw.sync_folder = on_path<&Adaptor::sync_folder>;
    raw.delete_folder = on_path<&Adaptor::delete_folder>;
    raw.read_at = [](void *, libraft_request *request, void *file, void *buffer,
                     std::size_t capacity, std::uint64_t offset, std::size_t *count) {
      return at_offsets(request, file, [&](auto &it) {
        return set_count(it.read_at({static_cast<std::byte *>(buffer), capacity}, offset), count);
      });
    };
    raw.write_at = [](void *, libraft_request *request, void *file, const void *data,
                      std::size_t size, std::uint64_t offset) {
      return at_offsets(request, file, [&](auto &it) { return it.write_at({data, size}, offset); });
    };
    raw.size = [](void *, libraft_request *request, void *file, std::uint64_t *size_bytes) {
      return at_offsets(request, file, [&](auto &it) { return set_count(it.size(), size_bytes); });
    };
    raw.truncate = [](void *, libraft_request *request, void *file, std::uint64_t size_bytes) {
      return at_offsets(request, file, [&](auto &it) { return it.truncate(size_bytes); });
    };
    return raw;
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
  const auto table = detail::FileSystemCallbacks::table(std::move(adaptor));
  return detail::fetched<SharedStorage>(libraft_storage_open_file_system, &table, root.c_str());
}

/// Keeps a node's log in the folder `root` of a file system whose files are RandomAccessFiles. Pass
/// it in NodeOptions::extensions, together with a CheckpointStore. The folder must exist, durably,
/// when the node opens. The adaptor must keep the promises of docs/guides/log-file-system.md.
inline Result<Extension> log_file_system(std::shared_ptr<FileSystemAdaptor> adaptor,
                                         const std::string &root) {
  if (!adaptor) {
    return detail::null_error("file-system adaptor");
  }
  const auto table = detail::FileSystemCallbacks::table(std::move(adaptor));
  const auto made =
      detail::fetched<libraft_extension *>(libraft_log_file_system_open, &table, root.c_str());
  return made ? Result<Extension>(Extension(*made, libraft_extension_free)) : made.error();
}

}  // namespace experimental
LIBRAFT_NAMESPACE_END

#endif
