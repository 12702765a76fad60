// The file-system adaptor on RocksDB's Env, with a fault in each call of each callback in turn.
// Each run takes snapshots, transfers one, backs up, restarts, restores, and removes the backup.
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <mutex>
#include <stdexcept>
#include <thread>

#include "../../../../examples/cpp/rocksdb_file_system.hpp"

namespace {

using namespace std::chrono_literals;
using libraft::Result;
using libraft::experimental::FileAdaptor;
using libraft::experimental::FileMode;

constexpr auto timeout = 60s;
const std::string callbacks[] = {"open",          "read",        "write",        "sync",
                                 "close",         "rename",      "list",         "delete_file",
                                 "create_folder", "sync_folder", "delete_folder"};

void require(bool condition, const std::string &what) {
  if (!condition) throw std::runtime_error("not so: " + what);
}

template <typename Condition>
void wait_until(const std::string &what, Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!condition()) {
    require(std::chrono::steady_clock::now() < deadline, what);
    std::this_thread::sleep_for(5ms);
  }
}

// One fault, and what the adaptor of its run has seen.
struct Fault {
  // The call fails without an effect, or it has its effect and then throws.
  enum Kind { error, exception };

  template <typename Call>
  auto inject(const std::string &name, Call call) -> decltype(call()) {
    if (name != callback || ++calls != number) return call();
    if (kind == error) return libraft::Error(libraft::Code::io, "injected");
    (void)call();
    throw std::runtime_error("injected");
  }
  bool has_happened() const { return calls >= number; }

  std::string callback;
  int number;
  Kind kind;
  std::atomic<int> calls{0}, open_files{0}, misuses{0}, destructions{0};
};

class FaultyFile : public FileAdaptor {
 public:
  FaultyFile(std::unique_ptr<FileAdaptor> file, Fault &fault)
      : file_(std::move(file)), fault_(fault) {
    ++fault_.open_files;
  }
  ~FaultyFile() override {
    if (closes_ != 1) ++fault_.misuses;
    --fault_.open_files;
  }
  Result<std::size_t> read(void *buffer, std::size_t capacity) override {
    return fault_.inject("read", [&] { return file_->read(buffer, capacity); });
  }
  Result<std::size_t> write(libraft::bytes_view data) override {
    return fault_.inject("write", [&] { return file_->write(data); });
  }
  Result<void> sync() override {
    return fault_.inject("sync", [&] { return file_->sync(); });
  }
  Result<void> close() override {
    ++closes_;
    return fault_.inject("close", [&] { return file_->close(); });
  }

 private:
  std::unique_ptr<FileAdaptor> file_;
  Fault &fault_;
  int closes_ = 0;
};

class FaultyAdaptor : public kv::EnvAdaptor {
 public:
  explicit FaultyAdaptor(std::shared_ptr<Fault> fault)
      : EnvAdaptor(rocksdb::Env::Default()), fault_(std::move(fault)) {}
  ~FaultyAdaptor() override {
    fault_->misuses += fault_->open_files;
    ++fault_->destructions;
  }
  Result<std::unique_ptr<FileAdaptor>> open(const std::string &path, FileMode mode) override {
    auto file = fault_->inject("open", [&] { return EnvAdaptor::open(path, mode); });
    if (!file) return file;
    return std::make_unique<FaultyFile>(std::move(*file), *fault_);
  }
  Result<void> rename(const std::string &from, const std::string &to) override {
    return fault_->inject("rename", [&] { return EnvAdaptor::rename(from, to); });
  }
  Result<std::vector<std::string>> list(const std::string &folder) override {
    return fault_->inject("list", [&] { return EnvAdaptor::list(folder); });
  }
  Result<void> delete_file(const std::string &path) override {
    return fault_->inject("delete_file", [&] { return EnvAdaptor::delete_file(path); });
  }
  Result<void> create_folder(const std::string &path) override {
    return fault_->inject("create_folder", [&] { return EnvAdaptor::create_folder(path); });
  }
  Result<void> sync_folder(const std::string &path) override {
    return fault_->inject("sync_folder", [&] { return EnvAdaptor::sync_folder(path); });
  }
  Result<void> delete_folder(const std::string &path) override {
    return fault_->inject("delete_folder", [&] { return EnvAdaptor::delete_folder(path); });
  }

 private:
  std::shared_ptr<Fault> fault_;
};

// Its state is all entries.
class Text : public libraft::StateMachine {
 public:
  // Whether it has restored a snapshot, and has this state.
  bool is_restored(const std::string &state) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return has_restored_ && state_ == state;
  }

 private:
  Result<void> apply(libraft::ApplyRequest &request) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const libraft::Entry entry : request.entries()) state_ += entry.data.text();
    return {};
  }
  Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return writer.write(state_);
  }
  Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    has_restored_ = true;
    state_.resize(reader.info()->bytes);
    return reader.read_exactly(state_.data(), state_.size());
  }

  std::mutex mutex_;
  std::string state_;
  bool has_restored_ = false;
};

struct Member {
  Member(const std::string &folder, std::uint64_t node_id, const libraft::SharedStorage &storage) {
    libraft::NodeOptions options;
    options.cluster = "tests";
    options.node_id = node_id;
    options.directory = folder + "/" + std::to_string(node_id);
    options.snapshot_storage = storage;
    options.election_timeout = 200ms;
    options.tuning["segment_bytes"] = 1 << 20;
    node = libraft::Node::open(options).value();
  }

  void start(libraft::GroupOptions options = {}) {
    options.group_id = 1;
    options.proposal_timeout = timeout;
    options.tuning["retained_entries"] = 0;
    text = std::make_shared<Text>();
    group = node.start_group(options, text).value();
  }

  void form(const libraft::SharedStorage &restore_from = {}) {
    libraft::GroupOptions options;
    options.initial_members = {{node.status()->node_id, node.status()->address}};
    options.restore_from = restore_from;
    start(options);
  }

  libraft::Node node;
  libraft::Group group;
  std::shared_ptr<Text> text;
};

// Repeats a call until it succeeds. Only the fault may fail it, and it must say so.
template <typename Call>
void insist(const std::string &what, Call call) {
  wait_until(what, [&] {
    const auto result = call().get();
    const std::string message = result.error().message();
    require(result || message.find("injected") != std::string::npos, what + ": " + message);
    return result.has_value();
  });
}

void run_scenario(const std::string &folder, const libraft::SharedStorage &storage) {
  {
    Member first(folder, 1, storage), second(folder, 2, storage);
    first.form();
    first.group.wait_ready(timeout).value();
    // A group grows only if it is started without its list of one member.
    first.group.stop().value();
    first.start();
    first.group.wait_ready(timeout).value();
    const std::uint64_t index = first.group.propose("one ").value().index;
    insist("a snapshot", [&] { return first.group.take_snapshot(); });
    wait_until("the log is compacted", [&] { return first.group.status()->first_index > index; });

    second.start();
    const auto learner = libraft::Change::add_learner(2, second.node.status()->address);
    first.group.change_membership({learner}, timeout).value();
    wait_until("the transfer", [&] { return second.text->is_restored("one "); });

    first.group.propose("two").value();
    insist("the next snapshot", [&] { return first.group.take_snapshot(); });
    insist("a backup", [&] { return first.group.backup(storage); });
  }
  Member restarted(folder, 1, storage);
  restarted.start();
  wait_until("the restart", [&] { return restarted.text->is_restored("one two"); });

  Member restored(folder, 3, storage);
  restored.form(storage);
  wait_until("the restore", [&] { return restored.text->is_restored("one two"); });

  wait_until("the removal of the backup", [&] {
    (void)libraft::remove_backups(storage, "1").get();
    const auto listed = libraft::list_backups(storage).get();
    return listed && listed->backups.empty();
  });
}

// Returns whether the scenario has come to the call with the fault.
bool run(const std::string &callback, int number, Fault::Kind kind) {
  const std::string folder = callback + "-" + std::to_string(number) + "-" + std::to_string(kind);
  const std::shared_ptr<Fault> fault(new Fault{callback, number, kind});
  try {
    std::filesystem::remove_all(folder);
    std::filesystem::create_directories(folder + "/files");
    run_scenario(folder, libraft::experimental::open_file_system_storage(
                             std::make_shared<FaultyAdaptor>(fault), folder + "/files")
                             .value());
    wait_until("the adaptor is destroyed", [&] { return fault->destructions == 1; });
    require(fault->misuses == 0, "each file is closed once, before the adaptor is destroyed");
    for (const auto &file : std::filesystem::recursive_directory_iterator(folder + "/files"))
      require(file.path().extension() != ".new", "no temporary file is left");
    std::filesystem::remove_all(folder);
  } catch (const std::exception &error) {
    std::cerr << folder << ": " << error.what() << std::endl;
    std::_Exit(1);
  }
  return fault->has_happened();
}

}  // namespace

int main() try {
  for (const std::string &callback : callbacks) {
    // Runs mostly wait, so several share the numbers. The first that is not reached ends them.
    std::atomic<int> next{0}, faults{0};
    std::vector<std::thread> threads(4);
    for (std::thread &thread : threads) {
      thread = std::thread([&] {
        for (int at = next++; run(callback, at / 2 + 1, Fault::Kind(at % 2)); at = next++) ++faults;
      });
    }
    for (std::thread &thread : threads) thread.join();
    std::cout << callback << ": " << faults << " faults" << std::endl;
    require(faults >= 2, "the scenario calls " + callback);
  }
} catch (const std::exception &error) {
  std::cerr << error.what() << "\n";
  return 1;
}
