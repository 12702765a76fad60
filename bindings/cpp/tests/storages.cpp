// Storages of the program's own, and backups.
#include <stdexcept>
#include <thread>

#include "harness.hpp"

using namespace testing;

namespace {

/// A storage in memory. A test may replace `put`.
struct Objects : libraft::Storage {
  Result<void> put(std::string_view name, libraft::bytes_view content) override {
    if (instead_of_put) {
      return instead_of_put();
    }
    const std::lock_guard<std::mutex> lock(mutex);
    objects[std::string(name)] = content.string();
    return {};
  }
  Result<std::optional<std::string>> get(std::string_view name) override {
    const std::lock_guard<std::mutex> lock(mutex);
    const auto found = objects.find(std::string(name));
    return found == objects.end() ? std::nullopt : std::make_optional(found->second);
  }
  Result<void> remove(std::string_view name) override {
    const std::lock_guard<std::mutex> lock(mutex);
    objects.erase(std::string(name));
    return {};
  }
  Result<std::vector<std::string>> list(std::string_view prefix) override {
    const std::lock_guard<std::mutex> lock(mutex);
    std::vector<std::string> names;
    for (const auto &[name, content] : objects) {
      if (name.compare(0, prefix.size(), prefix) == 0) {
        names.push_back(name);
      }
    }
    return names;
  }

  std::function<Result<void>()> instead_of_put;
  std::mutex mutex;
  std::map<std::string, std::string> objects;
};

}  // namespace

TEST_CASE("a backup in the program's storage is found, restored and removed") {
  const libraft::SharedStorage archive = std::make_shared<Objects>();
  World world;
  done(world.group.propose("kept"));
  const libraft::Backup made = done(world.group.backup(archive));
  CHECK(done(libraft::find_backup(archive, 1, {0, true})).value().bytes == 4);
  CHECK_FALSE(done(libraft::find_backup(archive, 1, {made.made_at_seconds - 1})));
  CHECK(done(libraft::list_backups(archive)).backups.at(0).name == made.name);
  libraft::GroupOptions options = group_options();
  options.restore_from = archive;
  CHECK(World(node_options(), options).machine->state == "kept");
  done(libraft::remove_backups(archive, made.chain));
  CHECK(done(libraft::list_backups(archive)).backups.empty());
}

TEST_CASE("an address is a storage, unless its scheme is unknown") {
  const std::string archive = fresh_directory();
  World world;
  done(world.group.propose("x"));
  done(world.group.backup(archive));
  CHECK(done(libraft::list_backups(archive.c_str())).backups.size() == 1);
  const libraft::Error no_bucket = libraft::open_directory_storage("s3://").error();
  CHECK(no_bucket.message().find("a storage in S3") != std::string::npos);
  CHECK(libraft::open_directory_storage("gs://b").error().code() == Code::invalid_argument);
}

TEST_CASE("a storage fails a snapshot with its error, and learns that a call is cancelled") {
  static Gate putting, cancelled;  // a call may outlive its node
  const auto storage = std::make_shared<Objects>();
  libraft::NodeOptions options = node_options();
  options.snapshot_storage = storage;
  World world(options);
  done(world.group.propose("x"));
  SUBCASE("an error") {
    storage->instead_of_put = [] { return libraft::Error(Code::no_space, "the bucket is full"); };
    check_failure(world.group.take_snapshot(), Code::no_space, "the bucket is full");
  }
#if LIBRAFT_EXCEPTIONS
  SUBCASE("an exception") {
    storage->instead_of_put = []() -> Result<void> { throw std::runtime_error("no network"); };
    check_failure(world.group.take_snapshot(), Code::io, "std::runtime_error: no network");
  }
#endif
  SUBCASE("a close") {
    storage->instead_of_put = [] {
      while (!libraft::Storage::call_cancelled()) {
        putting.pass();
        std::this_thread::sleep_for(10ms);
      }
      cancelled.pass();
      return libraft::Error(Code::io, "given up");
    };
    ok(world.group.take_snapshot().accepted());
    CHECK(putting.wait());
    world.node = {};
    CHECK(cancelled.wait());
  }
}
