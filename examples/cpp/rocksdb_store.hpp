// The state machine of kv_on_rocksdb.cpp: keys and values in RocksDB. Copy it, and change what an
// entry may contain.
#ifndef ROCKSDB_STORE_HPP
#define ROCKSDB_STORE_HPP

#include <rocksdb/db.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/utilities/write_batch_with_index.h>

#include <chrono>
#include <condition_variable>
#include <cstring>
#include <filesystem>
#include <libraft.hpp>
#include <mutex>
#include <stdexcept>
#include <string>
#include <vector>

#include "rocksdb_logger.hpp"
#include "rocksdb_snapshot.hpp"

namespace kv {

namespace fs = std::filesystem;
using libraft::Result;
using rocksdb::Slice;

// ---------------------------------------------------------------- entries

// An entry is a list of operations. Each is a Head, the key and the value.
struct Head {
  std::int32_t kind;  // the first letter of put, del, expect (the key has this value) or absent
  std::uint32_t key_bytes, value_bytes;
};
struct Operation {
  std::int32_t kind;
  Slice key, value;
};

inline std::string to_bytes(char kind, const std::string &key, const std::string &value) {
  const Head head{kind, static_cast<std::uint32_t>(key.size()),
                  static_cast<std::uint32_t>(value.size())};
  return std::string(reinterpret_cast<const char *>(&head), sizeof head) + key + value;
}

// An invalid entry throws: it is better to stop than to diverge from the others.
inline std::vector<Operation> to_operations(std::string_view entry) {
  std::vector<Operation> operations;
  while (!entry.empty()) {
    Head head{};
    if (entry.size() >= sizeof head) std::memcpy(&head, entry.data(), sizeof head);
    const std::size_t length = sizeof head + head.key_bytes + head.value_bytes;
    if (std::strchr("pdea", head.kind) == nullptr || head.key_bytes == 0 || length > entry.size())
      throw std::runtime_error("an entry is not of this program: who else is here?");
    const char *const key = entry.data() + sizeof head, *const value = key + head.key_bytes;
    operations.push_back({head.kind, {key, head.key_bytes}, {value, head.value_bytes}});
    entry.remove_prefix(length);
  }
  return operations;
}

// ---------------------------------------------------------------- the state machine

// The files of a database: a folder for recent data, and one for old data, which may be on another
// disk. They are deleted with this object, unless they are to be kept.
struct Folders {
  fs::path recent, old;
  bool are_kept = false;

  Folders(const fs::path &in, const fs::path &old_in, const std::string &name)
      : recent(in / name), old(old_in / name) {}
  Folders(const Folders &) = delete;
  ~Folders() {
    std::error_code ignored;  // the next start deletes what is left
    if (!are_kept) fs::remove_all(old, ignored), fs::remove_all(recent, ignored);
  }
};

struct Database {
  std::unique_ptr<Folders> folders;
  std::unique_ptr<rocksdb::DB> db;  // closes before the folders are deleted
};

// The state at one index. It outlives a restore, which replaces the database.
struct View {
  explicit View(std::shared_ptr<Database> of) : database(std::move(of)), at(database->db.get()) {}

  std::shared_ptr<Database> database;
  rocksdb::ManagedSnapshot at;  // is released before the database closes
};

struct StoreOptions {
  fs::path directory, old_directory;
  std::uint64_t recent_bytes = UINT64_MAX;  // above that, RocksDB moves old data to old_directory
  std::uint64_t blob_bytes = 4096;          // values from this length on go to files of their own
  std::uint64_t memory_bytes = 64 << 20;    // how much is written before it goes to a sorted file
};

// The directory has the database in the folder `db-N`. The file `current` has the number N.
class Store : public libraft::OnDiskStateMachine<std::unique_ptr<View>> {
 public:
  // The node must be open: its lock keeps other processes away from these folders.
  explicit Store(StoreOptions options) : options_(std::move(options)) {
    fs::create_directories(options_.directory);
    fs::create_directories(options_.old_directory);
    const fs::path current = options_.directory / "current";
    std::string number;
    if (fs::exists(current)) {
      check(rocksdb::ReadFileToString(env_, current, &number));
      number_ = std::stoull(number);
    } else {
      // The file is written before the first database, so it is lost, or its disk is not mounted.
      if (const std::vector<fs::path> found = databases(); !found.empty())
        throw std::runtime_error(current.string() + " is missing, but " + found[0].string() +
                                 " exists: mount the disk. If it is lost, move that folder away");
      // Never that of a database on a disk that is not mounted now.
      const auto now = std::chrono::system_clock::now();
      number_ = static_cast<std::uint64_t>(now.time_since_epoch().count());
      make_current(number_);
    }
    // A crash leaves databases behind that were not current yet, or no longer.
    const std::string name = "db-" + std::to_string(number_);
    for (const fs::path &found : databases())
      if (found.filename() != name && found.parent_path() == current.parent_path()) {
        fs::remove_all(options_.old_directory / found.filename());  // the rest there is not ours
        fs::remove_all(found);
      }
    std::unique_ptr<Folders> folders = folders_named(name);
    folders->are_kept = true;
    const fs::path old = folders->old;
    const bool is_missing = !fs::exists(old) || fs::is_empty(old);
    try {
      use(open_database(std::move(folders)));
    } catch (const std::exception &error) {
      if (!is_missing) throw;
      throw std::runtime_error(error.what() + ("; " + old.string()) +
                               " has no files: if its disk is not mounted, mount it");
    }
  }

  Result<void> open(libraft::OpenRequest &request) override {
    request.set_opened(applied_);
    return {};
  }

  // Writes the effect of all entries and the index of the last one at once. RocksDB does not sync
  // its log here: writes lost in a power failure are still in the log of libraft, which reapplies
  // them.
  Result<void> apply(libraft::ApplyRequest &request) override {
    rocksdb::WriteBatchWithIndex batch(rocksdb::BytewiseComparator(), 0, true);
    std::uint64_t applied = 0;
    for (const libraft::Entry entry : request.entries()) {
      request.set_result(entry.position, add(to_operations(entry.data.text()), batch) ? "1" : "0");
      applied = entry.index;
    }
    check(batch.Put(applied_key, std::to_string(applied)));
    check(database_->db->Write({}, batch.GetWriteBatch()));
    const std::lock_guard lock(mutex_);
    applied_ = applied;
    applied_changed_.notify_all();
    return {};
  }

  // Syncing the log is enough. A flush would write everything again, to many small files.
  Result<void> sync(libraft::SyncRequest &) override {
    check(database_->db->SyncWAL());
    return {};
  }

  // This copies nothing. While the view exists, RocksDB keeps the values that are overwritten.
  Result<std::unique_ptr<View>> prepare_snapshot() override {
    return std::make_unique<View>(database_);
  }

  // The index of the last entry is one of the keys.
  Result<void> save_snapshot(std::unique_ptr<View> &view,
                             libraft::SnapshotWriter &writer) override {
    write_keys(*view->database->db, view->at.snapshot(), writer);
    return {};
  }

  // The old database stays current until the new one is complete and durable. If the restore is
  // cancelled or fails, `next` deletes its files; after a crash, the next start does.
  Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    std::unique_ptr<Folders> folders = folders_named("db-" + std::to_string(number_ + 1));
    if (fs::exists(folders->recent))  // its keys would become part of the new state
      throw std::runtime_error(folders->recent.string() + " is left over: restart this process");
    std::shared_ptr<Database> next = open_database(std::move(folders));
    read_keys(*next->db, reader);
    next->folders->are_kept = true;  // before a crash or an error can leave it current
    make_current(number_ + 1);
    ++number_;
    database_->folders->are_kept = false;  // they go with the last client who reads them
    use(std::move(next));
    return {};
  }

  std::string get(const std::string &key) {
    const std::shared_ptr<Database> database = at(0);
    rocksdb::PinnableSlice value;
    const rocksdb::Status status =
        database->db->Get({}, database->db->DefaultColumnFamily(), key, &value);
    if (status.IsNotFound()) return "none\n";
    check(status);
    return "value " + std::to_string(value.size()) + "\n" + value.ToString() + "\n";
  }

  // The first 1,000 keys from `from` on.
  std::string keys(const std::string &from) {
    std::string lines;
    int count = 0;
    const std::shared_ptr<Database> database = at(0);
    const std::unique_ptr<rocksdb::Iterator> item(database->db->NewIterator({}));
    item->Seek(from.empty() ? first_key : from);
    for (; item->Valid() && count < 1000; item->Next(), ++count)
      lines += item->key().ToString() + "\n";
    check(item->status());
    return "keys " + std::to_string(count) + "\n" + lines;
  }

  // Counts and hashes (FNV-1a) all keys and values.
  std::string state(std::uint64_t index) {
    std::uint64_t count = 0, hash = 0xcbf29ce484222325;
    const auto add = [&](const Slice &bytes) {
      for (std::size_t i = 0; i < bytes.size(); ++i)
        hash = (hash ^ static_cast<unsigned char>(bytes[i])) * 0x100000001b3;
      hash = (hash ^ bytes.size()) * 0x100000001b3;
    };
    const std::shared_ptr<Database> database = at(index);
    rocksdb::ReadOptions once;
    once.fill_cache = false;
    const std::unique_ptr<rocksdb::Iterator> item(database->db->NewIterator(once));
    for (item->Seek(first_key); item->Valid(); item->Next(), ++count) {
      add(item->key());
      add(item->value());
    }
    check(item->status());
    return "state " + std::to_string(count) + " " + std::to_string(hash) + "\n";
  }

  std::uint64_t applied() {
    const std::lock_guard lock(mutex_);
    return applied_;
  }

 private:
  // The folders of all databases, on both disks.
  std::vector<fs::path> databases() const {
    std::vector<fs::path> found;
    for (const fs::path &parent : {options_.directory, options_.old_directory})
      for (const fs::directory_entry &entry : fs::directory_iterator(parent))
        if (entry.path().filename().string().rfind("db-", 0) == 0) found.push_back(entry.path());
    return found;
  }

  // The empty key has the index of the last entry in the database. Keys of clients are longer.
  static constexpr const char *applied_key = "";
  inline static const std::string first_key = std::string(1, '\0');

  // Adds the operations of an entry to a batch, if all its conditions hold. These also see what
  // earlier entries have put into the batch.
  bool add(const std::vector<Operation> &operations, rocksdb::WriteBatchWithIndex &batch) {
    for (const auto &[kind, key, value] : operations) {
      if (kind != 'e' && kind != 'a') continue;
      rocksdb::PinnableSlice found;
      const rocksdb::Status status =
          batch.GetFromBatchAndDB(database_->db.get(), {}, key, &found);
      if (!status.IsNotFound()) check(status);
      if (status.IsNotFound() ? kind == 'e' : kind == 'a' || found != value) return false;
    }
    for (const auto &[kind, key, value] : operations) {
      if (kind == 'p') check(batch.Put(key, value));
      if (kind == 'd') check(batch.Delete(key));
    }
    return true;
  }

  std::unique_ptr<Folders> folders_named(const std::string &name) const {
    return std::make_unique<Folders>(options_.directory, options_.old_directory, name);
  }

  std::shared_ptr<Database> open_database(std::unique_ptr<Folders> folders) const {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.db_paths = {{folders->recent, options_.recent_bytes}, {folders->old, UINT64_MAX}};
    options.write_buffer_size = options_.memory_bytes;
    options.enable_blob_files = options_.blob_bytes > 0;
    options.min_blob_size = options_.blob_bytes;
    options.enable_blob_garbage_collection = true;  // else deleted values keep their space
    options.info_log = std::make_shared<RocksLogger>();
    rocksdb::DB *db = nullptr;
    check(rocksdb::DB::Open(options, folders->recent, &db));
    return std::make_shared<Database>(
        Database{std::move(folders), std::unique_ptr<rocksdb::DB>(db)});
  }

  // Makes `db-N` the database of the next start. A crash leaves the old one or the new one.
  void make_current(std::uint64_t number) {
    const auto sync_folder = [&](const fs::path &path) {
      std::unique_ptr<rocksdb::Directory> folder;
      check(env_->NewDirectory(path, &folder));
      check(folder->Fsync());
    };
    sync_folder(options_.old_directory);
    sync_folder(options_.directory);
    const fs::path current = options_.directory / "current", next = options_.directory / "next";
    check(rocksdb::WriteStringToFile(env_, std::to_string(number), next, true));
    fs::rename(next, current);
    sync_folder(options_.directory);
  }

  void use(std::shared_ptr<Database> database) {
    std::string applied = "0";
    const rocksdb::Status status = database->db->Get({}, applied_key, &applied);
    if (!status.IsNotFound()) check(status);
    const std::lock_guard lock(mutex_);
    database_.swap(database);
    applied_ = std::stoull(applied);
    applied_changed_.notify_all();
  }

  // The database, once it has everything up to `index`.
  std::shared_ptr<Database> at(std::uint64_t index) {
    std::unique_lock lock(mutex_);
    const auto is_there = [&] { return applied_ >= index; };
    if (!applied_changed_.wait_for(lock, std::chrono::seconds(30), is_there))
      throw std::invalid_argument("this process has not applied that index");
    return database_;
  }

  const StoreOptions options_;
  rocksdb::Env *const env_ = rocksdb::Env::Default();
  std::uint64_t number_ = 1;

  // Only the state machine's functions change these, and they never overlap. Others need the mutex.
  std::mutex mutex_;
  std::condition_variable applied_changed_;
  std::shared_ptr<Database> database_;
  std::uint64_t applied_ = 0;
};

}  // namespace kv

#endif
