// Storages of the program's own, folders in snapshots, and how fast snapshots are transferred.
#include <atomic>
#include <fstream>
#include <stdexcept>
#include <thread>

#include "harness.hpp"

using namespace testing;
using libraft::Code;

namespace {

/// A storage in memory. A test may replace what it answers.
class Objects : public libraft::Storage {
 public:
  explicit Objects(Gate *destroyed = nullptr) : destroyed_(destroyed) {}
  ~Objects() override {
    if (destroyed_ != nullptr) {
      destroyed_->pass();
    }
  }

  libraft::Result<void> put(std::string_view name, libraft::bytes_view content) override {
    if (instead_of_put) {
      return instead_of_put();
    }
    const std::lock_guard<std::mutex> lock(mutex_);
    objects_[std::string(name)] = content.string();
    return {};
  }
  libraft::Result<std::optional<std::string>> get(std::string_view name) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto found = objects_.find(std::string(name));
    if (found == objects_.end() || (loses_blocks && is_block(name))) {
      return std::nullopt;
    }
    return damages_blocks && is_block(name) ? found->second + "?" : found->second;
  }
  libraft::Result<void> remove(std::string_view name) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    objects_.erase(std::string(name));
    return {};
  }
  libraft::Result<std::vector<std::string>> list(std::string_view prefix) override {
    if (cannot_list) {
      return libraft::Error(Code::permission_denied, "not your bucket");
    }
    const std::lock_guard<std::mutex> lock(mutex_);
    std::vector<std::string> names;
    for (const auto &[name, content] : objects_) {
      if (name.compare(0, prefix.size(), prefix) == 0) {
        names.push_back(name);
      }
    }
    return names;
  }

  std::function<libraft::Result<void>()> instead_of_put;
  std::atomic<bool> damages_blocks{false}, loses_blocks{false}, cannot_list{false};

 private:
  static bool is_block(std::string_view name) { return name.find("blocks/") != name.npos; }

  std::mutex mutex_;
  std::map<std::string, std::string> objects_;
  Gate *destroyed_;
};

/// A node with one group, whose snapshots are in a storage.
World world_with(libraft::SharedStorage storage, std::shared_ptr<libraft::AnyStateMachine> machine,
                 const std::string &directory) {
  libraft::NodeOptions options = node_options(directory);
  options.snapshot_storage = std::move(storage);
  return World(ok(libraft::Node::open(options)), std::move(machine), directory);
}

/// Leaves a snapshot in the storage.
void save(const std::shared_ptr<Objects> &storage, const std::string &directory) {
  World world = world_with(storage, std::make_shared<Memory>(), directory);
  world.wait_ready();
  ok(get(world.group.propose("saved")));
  ok(get(world.group.take_snapshot()));
}

}  // namespace

TEST_CASE("a snapshot is kept in the program's storage, which lives as long as its last user") {
  Gate destroyed;
  const std::string directory = fresh_directory();
  {
    auto storage = std::make_shared<Objects>(&destroyed);
    save(storage, directory);
    auto machine = std::make_shared<Memory>();
    bool is_restored = false;
    machine->instead_of_restore = [&](libraft::SnapshotReader &reader) {
      is_restored = true;
      return machine->state.restore(reader);
    };
    World world = world_with(std::move(storage), machine, directory);
    world.wait_ready();
    CHECK(is_restored);
    CHECK(machine->state.bytes == "saved");
    CHECK(destroyed.passed() == 0);
    ok(get(world.group.take_snapshot()));
  }
  CHECK(destroyed.wait());
  CHECK(destroyed.passed() == 1);
}

TEST_CASE("a storage that fails or blocks costs the snapshot, and not the group") {
  auto storage = std::make_shared<Objects>();
  World world = world_with(storage, std::make_shared<Memory>(), fresh_directory());
  world.wait_ready();
  ok(get(world.group.propose("x")));
  storage->instead_of_put = [] { return libraft::Error(Code::no_space, "the bucket is full"); };
  const libraft::Error error = get(world.group.take_snapshot()).error();
  CHECK(error.code() == Code::no_space);
  CHECK(error.message().find("the bucket is full") != std::string::npos);

  Gate putting, go_on;
  storage->instead_of_put = [&]() -> libraft::Result<void> {
    putting.pass();
    CHECK(go_on.wait());
    return libraft::Error(Code::io, "too late");
  };
  auto snapshot = world.group.take_snapshot();
  REQUIRE(putting.wait());
  ok(get(world.group.propose("y")));
  go_on.pass();
  CHECK(get(std::move(snapshot)).error().code() == Code::io);
  storage->instead_of_put = nullptr;
  ok(get(world.group.take_snapshot()));
}

TEST_CASE("a damaged or lost object is noticed, and the snapshot is used once it is back") {
  const std::string directory = fresh_directory();
  auto storage = std::make_shared<Objects>();
  save(storage, directory);
  for (const bool is_lost : {false, true}) {
    storage->loses_blocks = is_lost;
    storage->damages_blocks = !is_lost;
    World world = world_with(storage, std::make_shared<Memory>(), directory);
    const libraft::Error error = world.group.wait_ready(timeout).error();
    CHECK(error.code() == Code::corrupted);
    CAPTURE(error.message());
    CHECK(error.message().find(is_lost ? "is missing" : "is damaged") != std::string::npos);
  }
  storage->loses_blocks = storage->damages_blocks = false;
  auto machine = std::make_shared<Memory>();
  World world = world_with(storage, machine, directory);
  world.wait_ready();
  CHECK(machine->state.bytes == "saved");
}

TEST_CASE("a node serves without its storage until that can list its objects") {
  auto storage = std::make_shared<Objects>();
  storage->cannot_list = true;
  World world = world_with(storage, std::make_shared<Memory>(), fresh_directory());
  world.wait_ready();
  ok(get(world.group.propose("x")));
  CHECK_FALSE(get(world.group.take_snapshot()));
  storage->cannot_list = false;
  // The node asks again by itself.
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  libraft::Result<std::uint64_t> taken = get(world.group.take_snapshot());
  while (!taken && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(10ms);
    taken = get(world.group.take_snapshot());
  }
  ok(taken);
}

TEST_CASE("a directory is a storage") {
  const std::string path = fresh_directory();
  auto machine = std::make_shared<Memory>();
  World world =
      world_with(ok(libraft::open_directory_storage(path)), machine, fresh_directory());
  world.wait_ready();
  ok(get(world.group.take_snapshot()));
  CHECK(std::filesystem::recursive_directory_iterator(path) !=
        std::filesystem::recursive_directory_iterator());
  CHECK(libraft::open_directory_storage("").error().code() == Code::invalid_argument);
}

TEST_CASE("a group is backed up, and its backups are found, checked and removed") {
  auto objects = std::make_shared<Objects>();
  const libraft::SharedStorage archive = objects;
  World world(std::make_shared<Memory>());
  world.wait_ready();
  CHECK_FALSE(ok(libraft::find_backup(archive, 1)));
  const std::uint64_t index = ok(get(world.group.propose("one"))).index;
  const libraft::Backup first = ok(get(world.group.backup(archive)));
  CHECK(first.group_id == 1);
  CHECK(first.index >= index);
  CHECK(first.term > 0);
  CHECK(first.bytes == 3);
  CHECK(first.written_bytes == 3);

  ok(get(world.group.propose("two")));
  std::promise<libraft::Result<libraft::Backup>> made;
  ok(world.group.backup(archive, [&](libraft::Completion done) { made.set_value(done.backup()); }));
  const libraft::Backup second = ok(get(made.get_future()));
  CHECK(second.index > first.index);
  CHECK(ok(libraft::find_backup(archive, 1)).value().index == second.index);
  CHECK(ok(libraft::find_backup(archive, 1, second.index, true)).value().index == first.index);
  CHECK_FALSE(ok(libraft::find_backup(archive, 2)));

  objects->damages_blocks = true;
  CHECK(libraft::find_backup(archive, 1, 0, true).error().code() == Code::corrupted);
  ok(libraft::remove_backup(archive, 1, second.index));
  CHECK(ok(libraft::find_backup(archive, 1)).value().index == first.index);

  objects->instead_of_put = [] { return libraft::Error(Code::no_space, "the bucket is full"); };
  ok(get(world.group.propose("three")));
  CHECK(get(world.group.backup(archive)).error().code() == Code::no_space);
  CHECK(get(world.group.backup({})).error().code() == Code::invalid_argument);
}

TEST_CASE("a new group begins with the state of a backup") {
  const libraft::SharedStorage archive = std::make_shared<Objects>();
  {
    World world(std::make_shared<Memory>());
    world.wait_ready();
    ok(get(world.group.propose("kept")));
    ok(get(world.group.backup(archive)));
  }
  libraft::Node node = ok(libraft::Node::open(node_options(fresh_directory())));
  libraft::GroupOptions options = group_options(node);
  options.restore_from = archive;
  auto machine = std::make_shared<Memory>();
  libraft::Group group = ok(node.start_group(options, machine));
  ok(group.wait_ready(timeout));
  CHECK(machine->state.bytes == "kept");
}

TEST_CASE("a scheduled backup is listed, and pruned once it is removed") {
  const libraft::SharedStorage archive = std::make_shared<Objects>();
  libraft::Node node = ok(libraft::Node::open(node_options(fresh_directory())));
  libraft::GroupOptions options = group_options(node);
  options.backup_to = archive;
  libraft::Group group = ok(node.start_group(options, std::make_shared<Memory>()));
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (ok(group.status()).backup_index == 0) {
    REQUIRE((std::chrono::steady_clock::now() < deadline));
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  CHECK_FALSE(ok(group.backup_failure()));
  ok(get(group.propose("state")));
  const libraft::Backup made = ok(get(group.backup(archive)));

  const libraft::BackupList list = ok(libraft::list_backups(archive));
  REQUIRE(list.backups.size() == 2);
  CHECK(list.problems.empty());
  CHECK(list.backups[1].backup.index == made.index);
  CHECK(list.backups[1].formation == ok(group.status()).formation);
  ok(libraft::remove_backup(archive, 1, made.index));
  CHECK(ok(libraft::prune_backups(archive)) == 1);
}

TEST_CASE("a folder is saved and restored, and the reader says what it yields") {
  const std::string directory = fresh_directory(), from = fresh_directory(),
                    to = fresh_directory();
  std::filesystem::create_directories(from + "/sub");
  std::ofstream(from + "/sub/file") << "content";
  const auto machine = [&] {
    auto made = std::make_shared<Memory>();
    made->instead_of_save = [&](libraft::SnapshotWriter &writer) {
      return writer.write_folder(from);
    };
    return made;
  };
  std::uint64_t index = 0;
  {
    World world(machine(), directory);
    world.wait_ready();
    ok(get(world.group.propose("x")));
    index = ok(get(world.group.take_snapshot()));
  }
  auto restored = machine();
  libraft::SnapshotInfo info;
  restored->instead_of_restore = [&](libraft::SnapshotReader &reader) {
    info = ok(reader.info());
    return reader.read_folder(to);
  };
  World world(restored, directory);
  world.wait_ready();
  std::string content;
  std::ifstream(to + "/sub/file") >> content;
  CHECK(content == "content");
  CHECK(info.index == index);
  CHECK(info.term > 0);
  CHECK(info.bytes > content.size());
}

TEST_CASE("a folder that is not there fails the snapshot, whatever save_snapshot returns") {
  auto machine = std::make_shared<Memory>();
  machine->instead_of_save = [](libraft::SnapshotWriter &writer) -> libraft::Result<void> {
    (void)writer.write_folder("no-such-folder");
    return {};
  };
  World world(machine);
  world.wait_ready();
  ok(get(world.group.propose("x")));
  const libraft::Error error = get(world.group.take_snapshot()).error();
  CHECK(error.code() == Code::save_failed);
  CHECK(error.message().find("no-such-folder") != std::string::npos);
}

TEST_CASE("a node receives snapshots no faster than it allows") {
  World world(std::make_shared<Memory>());
  world.wait_ready();
  // A group of one grows only when it is started without initial members.
  ok(world.group.stop());
  libraft::GroupOptions growing = group_options(world.node);
  growing.initial_members.clear();
  world.group = ok(world.node.start_group(growing, std::make_shared<Memory>()));
  std::string entry(50000, ' ');
  for (char &byte : entry) {
    byte = static_cast<char>(std::rand());
  }
  ok(get(world.group.propose(entry)));
  libraft::NodeOptions options = node_options(fresh_directory());
  options.node_id = 2;
  libraft::Node node = ok(libraft::Node::open(options));
  ok(node.limit_snapshots(0, 25000));
  libraft::GroupOptions group_options;
  group_options.group_id = 1;
  auto machine = std::make_shared<Memory>();
  libraft::Group group = ok(node.start_group(group_options, machine));
  const auto start = std::chrono::steady_clock::now();
  ok(get(world.group.change_membership(
      {libraft::Change::add_learner(2, ok(node.status()).address)})));
  ok(group.wait_ready(timeout));
  CHECK(std::chrono::steady_clock::now() - start > 1500ms);
  CHECK(machine->state.bytes == entry);
  CHECK(libraft::Node().limit_snapshots(1, 1).error().code() == Code::invalid_argument);
}

#if LIBRAFT_EXCEPTIONS
TEST_CASE("an exception of a storage fails the snapshot with its type and its text") {
  auto storage = std::make_shared<Objects>();
  storage->instead_of_put = []() -> libraft::Result<void> {
    throw std::runtime_error("no network");
  };
  World world = world_with(storage, std::make_shared<Memory>(), fresh_directory());
  world.wait_ready();
  ok(get(world.group.propose("x")));
  const libraft::Error error = get(world.group.take_snapshot()).error();
  CHECK(error.code() == Code::io);
  CHECK(error.message().find("std::runtime_error: no network") != std::string::npos);
}
#endif

TEST_CASE("a call of a storage that nobody waits for learns it") {
  Gate wanted, destroyed;
  {
    auto storage = std::make_shared<Objects>(&destroyed);
    storage->instead_of_put = [&]() -> libraft::Result<void> {
      while (!libraft::Storage::call_cancelled()) {
        wanted.pass();
        std::this_thread::sleep_for(10ms);
      }
      return libraft::Error(Code::io, "given up");
    };
    World world = world_with(std::move(storage), std::make_shared<Memory>(), fresh_directory());
    world.wait_ready();
    ok(get(world.group.propose("a")));
    const auto taken = world.group.take_snapshot();
    CHECK(wanted.wait());
  }
  // The storage lives until its last call has returned.
  CHECK(destroyed.wait());
  CHECK(!libraft::Storage::call_cancelled());
}
