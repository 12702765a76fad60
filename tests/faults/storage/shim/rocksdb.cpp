// Exports the checkpoint store of the RocksDB example to src/external_store.rs.
#include <exception>

#include "../../../../examples/cpp/rocksdb_checkpoint.hpp"

using kv::RocksCheckpoint;

struct View {
  const char *data;
  std::size_t length;
  operator libraft::bytes_view() const { return {data, length}; }
};

struct Output {
  void (*add)(Output *, View);
  void put(std::string_view text) { add(this, {text.data(), text.size()}); }
};

// Returns whether `body` has succeeded. Otherwise the output is the message.
template <typename Body>
static bool attempt(Output *output, Body body) try {
  body();
  return true;
} catch (const std::exception &error) {
  output->put(error.what());
  return false;
}

extern "C" {

bool store_open(const char *path, RocksCheckpoint **store, Output *output) {
  return attempt(output, [&] { *store = new RocksCheckpoint(path); });
}

bool store_first(RocksCheckpoint *store, View start, View end, Output *output) {
  return attempt(output, [&] {
    if (const auto found = store->first({start, end}).value()) {
      output->put(found->key);
      output->put(found->value);
    }
  });
}

// `views` has two elements for each range, and then two for each put.
bool store_write(RocksCheckpoint *store, const View *views, std::size_t deleted_count,
                 std::size_t puts_count, Output *output) {
  return attempt(output, [&] {
    std::vector<RocksCheckpoint::Range> deleted;
    std::vector<RocksCheckpoint::Put> puts;
    for (; deleted.size() < deleted_count; views += 2) deleted.push_back({views[0], views[1]});
    for (; puts.size() < puts_count; views += 2) puts.push_back({views[0], views[1]});
    store->write(deleted, puts).value();
  });
}

bool store_sync(RocksCheckpoint *store, Output *output) {
  return attempt(output, [&] { store->sync().value(); });
}

void store_close(RocksCheckpoint *store) { delete store; }
}
