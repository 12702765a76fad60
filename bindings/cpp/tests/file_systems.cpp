// File-system adaptors. programs/rocksdb_faults.cpp fails each of their calls in turn.
#include <atomic>
#include <libraft/experimental.hpp>
#include <set>
#include <stdexcept>

#include "harness.hpp"

using namespace testing;
using libraft::experimental::FileAdaptor;
using libraft::experimental::FileMode;
using libraft::experimental::open_file_system_storage;

namespace {

/// A file system in memory, without folders. A test may replace `open` and `close`.
struct Files : libraft::experimental::FileSystemAdaptor {
  /// It stores what was written when it is closed.
  struct File : FileAdaptor {
    explicit File(Files &of) : files(of) { ++files.open_count; }
    ~File() override { --files.open_count; }
    Result<std::size_t> read(void *buffer, std::size_t capacity) override {
      const std::size_t count = content.copy(static_cast<char *>(buffer), capacity);
      content.erase(0, count);
      return count;
    }
    Result<std::size_t> write(libraft::bytes_view data) override {
      content += data.text().front();
      return 1;
    }
    Result<void> sync() override { return {}; }
    Result<void> close() override {
      const std::lock_guard<std::mutex> lock(files.mutex);
      if (!created_path.empty()) {
        files.contents[created_path] = content;
      }
      return files.instead_of_close ? files.instead_of_close() : Result<void>();
    }
    Files &files;
    std::string created_path, content;
  };

  Result<std::unique_ptr<FileAdaptor>> open(const std::string &path, FileMode mode) override {
    if (instead_of_open) {
      return instead_of_open();
    }
    const std::lock_guard<std::mutex> lock(mutex);
    auto file = std::make_unique<File>(*this);
    if (mode == FileMode::create) {
      file->created_path = path;
    } else if (contents.count(path) == 0) {
      return libraft::Error(Code::not_found, "there is no such file");
    } else {
      file->content = contents[path];
    }
    return file;
  }
  Result<void> rename(const std::string &from, const std::string &to) override {
    const std::lock_guard<std::mutex> lock(mutex);
    contents[to] = contents[from];
    contents.erase(from);
    return {};
  }
  Result<std::vector<std::string>> list(const std::string &folder) override {
    const std::lock_guard<std::mutex> lock(mutex);
    std::set<std::string> names;
    for (const auto &[path, content] : contents) {
      if (path.rfind(folder + "/", 0) == 0) {
        const std::string rest = path.substr(folder.size() + 1);
        names.insert(rest.substr(0, std::min(rest.find('/'), rest.size()) + 1));
      }
    }
    return std::vector<std::string>(names.begin(), names.end());
  }
  Result<void> delete_file(const std::string &path) override {
    const std::lock_guard<std::mutex> lock(mutex);
    contents.erase(path);
    return {};
  }

  std::function<std::unique_ptr<FileAdaptor>()> instead_of_open;
  std::function<Result<void>()> instead_of_close;
  std::atomic<int> open_count{0};
  std::mutex mutex;
  std::map<std::string, std::string> contents;
};

}  // namespace

TEST_CASE("a backup on the program's file system fails cleanly, and is then made and restored") {
  CHECK(open_file_system_storage(nullptr, "/").error().code() == Code::invalid_argument);
  const auto files = std::make_shared<Files>();
  const libraft::SharedStorage archive = ok(open_file_system_storage(files, "/"));
  World world;
  done(world.group.propose("kept"));
  SUBCASE("a null file") {
    files->instead_of_open = [] { return nullptr; };
    check_failure(world.group.backup(archive), Code::io, "the file is null");
  }
  SUBCASE("a file that cannot write") {
    files->instead_of_open = [] { return std::make_unique<FileAdaptor>(); };
    check_failure(world.group.backup(archive), Code::io, "does not override write");
  }
  SUBCASE("an error of close") {
    files->instead_of_close = [] { return libraft::Error(Code::no_space, "over the quota"); };
    check_failure(world.group.backup(archive), Code::no_space, "over the quota");
  }
#if LIBRAFT_EXCEPTIONS
  SUBCASE("an exception of close") {
    files->instead_of_close = []() -> Result<void> { throw std::runtime_error("no network"); };
    check_failure(world.group.backup(archive), Code::io, "std::runtime_error: no network");
  }
#endif
  CHECK(files->open_count == 0);
  CHECK(files->contents.empty());
  files->instead_of_open = nullptr;
  files->instead_of_close = nullptr;
  done(world.group.backup(archive));
  libraft::GroupOptions options = group_options();
  options.restore_from = archive;
  CHECK(World(node_options(), options).machine->state == "kept");
}
