// A file-system adaptor on RocksDB's Env. With it, libraft keeps snapshots and backups wherever the
// Env keeps files: on the local disk, encrypted, or on a distributed file system.
//
// The Env must implement IsDirectory, replace the target of RenameFile atomically, and report a
// missing path as NotFound or PathNotFound.
#ifndef ROCKSDB_FILE_SYSTEM_HPP
#define ROCKSDB_FILE_SYSTEM_HPP

#include <rocksdb/env.h>

#include <cstring>
#include <libraft/experimental.hpp>
#include <memory>
#include <string>
#include <vector>

namespace kv {

class EnvAdaptor : public libraft::experimental::FileSystemAdaptor {
 public:
  template <typename T>
  using Result = libraft::Result<T>;
  using File = libraft::experimental::FileAdaptor;
  using FileMode = libraft::experimental::FileMode;

  // The Env must outlive the adaptor.
  explicit EnvAdaptor(rocksdb::Env *env) : env_(env) {}

  Result<std::unique_ptr<File>> open(const std::string &path, FileMode mode) override {
    if (mode == FileMode::read) {
      auto reader = std::make_unique<Reader>();
      const rocksdb::Status status = env_->NewSequentialFile(path, &reader->file, {});
      if (!status.ok()) return error_of(status);
      return reader;
    }
    auto writer = std::make_unique<Writer>();
    rocksdb::EnvOptions options;
    options.use_mmap_writes = false;  // else Close sets the length, after the sync
    const rocksdb::Status status = env_->NewWritableFile(path, &writer->file, options);
    if (!status.ok()) return error_of(status);
    return writer;
  }

  Result<void> rename(const std::string &from, const std::string &to) override {
    return result_of(env_->RenameFile(from, to));
  }

  Result<std::vector<std::string>> list(const std::string &folder) override {
    std::vector<std::string> children, names;
    bool is_folder = false;
    rocksdb::Status status = env_->GetChildren(folder, &children);
    if (status.IsNotFound()) {
      // GetChildren says the same if it lacks the permission, which must not pass for empty.
      status = env_->IsDirectory(folder, &is_folder);
      if (status.ok()) status = rocksdb::Status::IOError("it exists, but cannot be listed");
    }
    if (!status.ok()) return error_of(status);
    for (const std::string &child : children) {
      status = env_->IsDirectory(folder + "/" + child, &is_folder);
      if (is_missing(status)) continue;  // it was deleted or renamed meanwhile
      if (!status.ok()) return error_of(status);
      names.push_back(is_folder ? child + "/" : child);
    }
    return names;
  }

  Result<void> delete_file(const std::string &path) override {
    return result_of(env_->DeleteFile(path));
  }

  Result<void> create_folder(const std::string &path) override {
    return result_of(env_->CreateDirIfMissing(path));
  }

  Result<void> sync_folder(const std::string &path) override {
    std::unique_ptr<rocksdb::Directory> folder;
    const rocksdb::Status status = env_->NewDirectory(path, &folder);
    return result_of(status.ok() ? folder->Fsync() : status);
  }

  Result<void> delete_folder(const std::string &path) override {
    return result_of(env_->DeleteDir(path));
  }

 private:
  struct Reader : File {
    Result<std::size_t> read(void *buffer, std::size_t capacity) override {
      rocksdb::Slice bytes;
      const rocksdb::Status status = file->Read(capacity, &bytes, static_cast<char *>(buffer));
      if (!status.ok()) return error_of(status);
      // An Env may return its own memory instead.
      if (bytes.data() != buffer) std::memmove(buffer, bytes.data(), bytes.size());
      return bytes.size();
    }
    std::unique_ptr<rocksdb::SequentialFile> file;
  };

  struct Writer : File {
    Result<std::size_t> write(libraft::bytes_view data) override {
      const rocksdb::Status status = file->Append(rocksdb::Slice(data.text()));
      if (!status.ok()) return error_of(status);
      return data.size();
    }
    Result<void> sync() override {
      const rocksdb::Status status = file->Flush();
      return result_of(status.ok() ? file->Sync() : status);
    }
    Result<void> close() override { return result_of(file->Close()); }
    std::unique_ptr<rocksdb::WritableFile> file;
  };

  static bool is_missing(const rocksdb::Status &status) {
    return status.IsNotFound() || status.IsPathNotFound();
  }

  static libraft::Error error_of(const rocksdb::Status &status) {
    if (is_missing(status)) return {libraft::Code::not_found, status.ToString()};
    return {status.IsNoSpace() ? libraft::Code::no_space : libraft::Code::io, status.ToString()};
  }

  static Result<void> result_of(const rocksdb::Status &status) {
    if (!status.ok()) return error_of(status);
    return {};
  }

  rocksdb::Env *env_;
};

}  // namespace kv

#endif
