// A state machine with a RocksDB of its own, whose snapshots are the files of a checkpoint. The
// sender copies nothing, and the receiver writes each file once.
//
//     c++ -std=c++23 rocksdb_files.cpp $(pkg-config --cflags --libs libraft) -lrocksdb
//     ./a.out data-1 1 127.0.0.1:7001 127.0.0.1:7002 127.0.0.1:7003
//
// The arguments are a directory, the number of this node, and the addresses of all nodes. Give them
// one LIBRAFT_CLUSTER_KEY. Each line of the input is `KEY=VALUE`, or `KEY` to read a value.
#include <rocksdb/db.h>
#include <rocksdb/utilities/checkpoint.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <libraft.hpp>
#include <stdexcept>

#include "rocksdb_env.hpp"

namespace fs = std::filesystem;
using libraft::Result;

// A folder that is deleted with this object.
struct Scratch {
  explicit Scratch(fs::path folder) : path(std::move(folder)) {}
  Scratch(const Scratch &) = delete;
  ~Scratch() {
    std::error_code ignored;  // the next `open` deletes it
    fs::remove_all(path, ignored);
  }
  const fs::path path;
};

// The state is the folder `db-N` with the highest N. Snapshots pass through the folder `scratch`.
class Values : public libraft::OnDiskStateMachine<std::unique_ptr<Scratch>> {
 public:
  explicit Values(fs::path directory) : directory_(std::move(directory)) {}

  Result<void> open(libraft::OpenRequest &request) override {
    fs::remove_all(scratch_);
    fs::create_directories(scratch_);
    sync_folder(directory_ / "..");
    for (const fs::path &name : fs::directory_iterator(directory_))
      if (const std::string text = name.filename(); text.rfind("db-", 0) == 0)
        number_ = std::max(number_, std::stoull(text.substr(3)));
    open_database();
    request.set_opened(std::stoull(get(applied_key, "0")));
    return {};
  }

  Result<void> apply(libraft::ApplyRequest &request) override {
    rocksdb::WriteBatch batch;
    for (const libraft::Entry entry : request.entries()) {
      const std::string_view line = entry.data.text();
      if (const std::size_t at = line.find('='); at != line.npos)
        check(batch.Put(line.substr(0, at), line.substr(at + 1)));
      check(batch.Put(applied_key, std::to_string(entry.index)));
    }
    check(db_->Write({}, &batch));
    return {};
  }

  // It never runs during a restore, which closes the database.
  Result<void> query(libraft::QueryRequest &request) override {
    request.set_result(get(request.data().string(), ""));
    return {};
  }

  Result<void> sync(libraft::SyncRequest &) override {
    check(db_->SyncWAL());
    return {};
  }

  // A checkpoint consists of hard links, and so outlives a restore.
  Result<std::unique_ptr<Scratch>> prepare_snapshot() override {
    auto view = std::make_unique<Scratch>(scratch_ / std::to_string(++views_));
    rocksdb::Checkpoint *maker = nullptr;
    check(rocksdb::Checkpoint::Create(db_.get(), &maker));
    check(std::unique_ptr<rocksdb::Checkpoint>(maker)->CreateCheckpoint(view->path));
    return view;
  }

  Result<void> save_snapshot(std::unique_ptr<Scratch> &view,
                             libraft::SnapshotWriter &writer) override {
    return writer.write_folder(view->path);
  }

  // One rename switches states. It cannot replace a folder, so the new one has a new name.
  Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    const Scratch received(scratch_ / "received");
    reader.read_folder(received.path).value();
    db_.reset();
    fs::rename(received.path, folder(number_ + 1));
    ++number_;
    open_database();
    return {};
  }

 private:
  static constexpr const char *applied_key = "=applied";  // no key of a client has a `=`

  fs::path folder(unsigned long long number) const {
    return directory_ / ("db-" + std::to_string(number));
  }

  // The old state is deleted only once the name of the new one is durable.
  void open_database() {
    fs::create_directory(folder(number_));
    sync_folder(directory_);
    for (const fs::path &other : fs::directory_iterator(directory_))
      if (other != folder(number_) && other != scratch_) fs::remove_all(other);
    rocksdb::Options options;
    options.env = kv::ordered_env();
    options.create_if_missing = number_ == 0;
    rocksdb::DB *db = nullptr;
    check(rocksdb::DB::Open(options, folder(number_), &db));
    db_.reset(db);
  }

  std::string get(const std::string &key, std::string value) {
    std::string found;
    const rocksdb::Status status = db_->Get({}, key, &found);
    if (status.IsNotFound()) return value;
    check(status);
    return found;
  }

  static void sync_folder(const fs::path &path) {
    std::unique_ptr<rocksdb::Directory> opened;
    check(kv::ordered_env()->NewDirectory(path, &opened));
    check(opened->Fsync());
  }

  // What a state machine throws stops its group on this node.
  static void check(const rocksdb::Status &status) {
    if (!status.ok()) throw std::runtime_error("RocksDB: " + status.ToString());
  }

  const fs::path directory_, scratch_ = directory_ / "scratch";
  unsigned long long number_ = 0, views_ = 0;
  std::unique_ptr<rocksdb::DB> db_;
};

int main(int count, char **arguments) try {
  if (count < 4) throw std::invalid_argument("usage: rocksdb_files DIRECTORY NODE ADDRESS...");
  const fs::path directory = arguments[1];
  const std::vector<std::string> addresses(arguments + 3, arguments + count);
  libraft::NodeOptions options;
  options.cluster = "rocksdb-files";
  if (const char *key = std::getenv("LIBRAFT_CLUSTER_KEY")) options.credentials.cluster_key = key;
  options.node_id = std::stoull(arguments[2]);
  options.directory = directory / "raft";
  options.listen_address = addresses.at(options.node_id - 1);
  libraft::Node node = libraft::Node::open(options).value();

  libraft::GroupOptions group_options;
  group_options.group_id = 1;
  group_options.tuning["retained_entries"] = 0;  // for a demo: a lagging member needs a snapshot
  for (const std::string &address : addresses)
    group_options.initial_members.push_back({group_options.initial_members.size() + 1, address});
  auto values = std::make_unique<Values>(directory / "state");
  libraft::Group group = node.start_group(group_options, std::move(values)).value();

  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::string value;
      if (line.find('=') == line.npos)
        value = group.query(line).get().value().result;
      else
        group.propose(line).get().value();
      std::cout << "ok " << value << std::endl;
    } catch (const libraft::Error &error) {
      std::cout << "error " << error.message() << std::endl;
    }
  }
} catch (const std::exception &error) {
  std::cerr << error.what() << "\n";
  return 1;
}
