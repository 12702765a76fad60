// The state machine of kv_on_rocksdb.cpp: the keys and values of one region. Copy it, and change
// what an entry and a query may contain.
#ifndef ROCKSDB_REGION_HPP
#define ROCKSDB_REGION_HPP

#include <rocksdb/utilities/write_batch_with_index.h>

#include <algorithm>
#include <libraft/experimental.hpp>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "rocksdb_store.hpp"

namespace kv {

using libraft::experimental::CatalogGroup;
using libraft::experimental::Replica;

// ---------------------------------------------------------------- the state machine

class Region : public libraft::OnDiskStateMachine<std::unique_ptr<View>> {
 public:
  Region(std::shared_ptr<Store> store, std::uint64_t id) : store_(std::move(store)), id_(id) {
    if (!read(store_->db(), region_key(id_)))
      check(store_->db().Put({}, region_key(id_), big_endian(0)));
  }

  Result<void> open(libraft::OpenRequest &request) override {
    const std::unique_ptr<View> view = store_->view(id_);
    copy_ = view->copy();
    delete_partial_copy();
    request.set_opened(view->applied());
    return {};
  }

  // Writes the effect of all entries and the index of the last one at once. RocksDB does not sync
  // its log here: writes lost in a power failure are still in the log of libraft, which reapplies
  // them.
  Result<void> apply(libraft::ApplyRequest &request) override {
    rocksdb::WriteBatchWithIndex batch(rocksdb::BytewiseComparator(), 0, true);
    std::uint64_t applied = 0;
    for (const libraft::Entry entry : request.entries()) {
      applied = entry.index;
      // A client can send anything, and an exception would stop the region on all its nodes.
      const std::vector<Operation> operations = to_operations(entry.data.text());
      if (!is_valid(operations))
        request.set_result(entry.position, "invalid");
      else if (!add(operations, batch))
        request.set_result(entry.position, "conflict");
      else
        request.set_result(entry.position, "ok " + std::to_string(applied));
    }
    check(batch.Put(range_of(id_, copy_).begin, std::to_string(applied)));
    store_->write(*batch.GetWriteBatch(), false);
    return {};
  }

  // Entries wait meanwhile, so a query reads only a little. An exception fails only this query.
  Result<void> query(libraft::QueryRequest &request) override {
    const std::vector<Operation> operations = to_operations(request.data().text());
    const Operation asked = operations.size() == 1 ? operations[0] : Operation{};
    if (asked.kind == 'g' && is_own(asked.key))
      request.set_result(get(std::string(asked.key)));
    else if (asked.kind == 'k')
      request.set_result(keys(std::string(asked.key)));
    else
      request.set_result("invalid");
    return {};
  }

  // Syncing the log is enough. A flush would write everything again, to many small files.
  Result<void> sync(libraft::SyncRequest &) override {
    check(store_->db().SyncWAL());
    return {};
  }

  Result<std::unique_ptr<View>> prepare_snapshot() override { return store_->view(id_); }

  // The index of the last entry is one of the keys.
  Result<void> save_snapshot(std::unique_ptr<View> &view,
                             libraft::SnapshotWriter &writer) override {
    write_keys(view->scan(), writer);
    return {};
  }

  // Fills a new copy. One durable write makes it the current one and deletes the old one, so a
  // restore that is interrupted leaves the old state. The other regions are not affected.
  Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    delete_partial_copy();
    read_keys(store_->db(), range_of(id_, copy_ + 1), reader);
    const Range old = range_of(id_, copy_);
    rocksdb::WriteBatch batch;
    check(batch.Put(region_key(id_), big_endian(copy_ + 1)));
    check(batch.DeleteRange(old.begin, old.end));
    store_->write(batch, true);
    ++copy_;
    return {};
  }

 private:
  // The empty key has the index of the last entry.
  bool is_own(std::string_view key) const {
    return !key.empty() && region_of(key, store_->regions()) == id_;
  }

  bool is_valid(const std::vector<Operation> &operations) const {
    const auto is_known = [&](const Operation &it) {
      return (it.kind == 'p' || it.kind == 'd' || it.kind == 'e' || it.kind == 'a') &&
             is_own(it.key);
    };
    return !operations.empty() && std::all_of(operations.begin(), operations.end(), is_known);
  }

  std::string get(const std::string &key) {
    const std::optional<std::string> found = store_->view(id_)->get(key);
    return found ? "value " + std::to_string(found->size()) + "\n" + *found : "none";
  }

  // The first 1,000 keys from `from` on.
  std::string keys(const std::string &from) {
    const std::unique_ptr<View> view = store_->view(id_);
    std::string lines;
    std::uint64_t count = 0;
    for (Scan item = view->scan(from); item.is_valid() && count < 1000; item.next())
      if (!item.key().empty()) lines.append("\n").append(item.key()), ++count;
    return "keys " + std::to_string(count) + lines;
  }

  // Adds the operations of an entry to a batch, if all its conditions hold. These also see what
  // earlier entries have put into the batch.
  bool add(const std::vector<Operation> &operations, rocksdb::WriteBatchWithIndex &batch) {
    const std::string prefix = range_of(id_, copy_).begin;
    for (const auto &[kind, key, value] : operations) {
      if (kind != 'e' && kind != 'a') continue;
      rocksdb::PinnableSlice found;
      const rocksdb::Status status =
          batch.GetFromBatchAndDB(&store_->db(), {}, prefix + std::string(key), &found);
      if (!status.IsNotFound()) check(status);
      if (status.IsNotFound() ? kind == 'e' : kind == 'a' || found != value) return false;
    }
    for (const auto &[kind, key, value] : operations) {
      if (kind == 'p') check(batch.Put(prefix + std::string(key), value));
      if (kind == 'd') check(batch.Delete(prefix + std::string(key)));
    }
    return true;
  }

  // The keys that an interrupted restore has left would become part of the next state.
  void delete_partial_copy() {
    if (!store_->view(id_)->has_partial_copy()) return;
    const Range next = range_of(id_, copy_ + 1);
    rocksdb::WriteBatch batch;
    check(batch.DeleteRange(next.begin, next.end));
    store_->write(batch, false);
  }

  const std::shared_ptr<Store> store_;
  const std::uint64_t id_;
  std::uint64_t copy_ = 0;
};

// ---------------------------------------------------------------- regions that come and go

// A region's group has the region's number as its id. The catalog's id is above all of those.
constexpr std::uint64_t catalog_id = 1'000'000;

// The catalog calls this when it gives this node a region, or takes one away.
class Regions : public libraft::experimental::GroupFactory {
 public:
  Regions(std::shared_ptr<Store> store, libraft::GroupOptions options)
      : store_(std::move(store)), options_(std::move(options)) {}

  // The `data` of a region is the number of regions, on which all nodes must agree.
  Result<Replica> start(const CatalogGroup &group) override {
    if (group.data != std::to_string(store_->regions()))
      throw std::runtime_error("the cluster has --regions " + group.data + ", unlike this node");
    libraft::GroupOptions options = options_;
    options.group_id = group.group_id;
    options.initial_members.clear();
    return Replica{options, std::make_shared<Region>(store_, group.group_id)};
  }

  Result<void> delete_state(const CatalogGroup &group) override {
    store_->delete_region(group.group_id);
    return {};
  }

 private:
  const std::shared_ptr<Store> store_;
  const libraft::GroupOptions options_;
};

}  // namespace kv

#endif
