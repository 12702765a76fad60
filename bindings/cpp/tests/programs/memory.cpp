// A separate program, which checks that memory does not grow with the number of proposals,
// callbacks, errors and snapshots. LIBRAFT_MEMORY_PROPOSALS sets the number of proposals; the
// default is a million.
#include <cstdio>
#include <cstdlib>
#include <future>
#include <libraft.hpp>
#include <memory>
#include <vector>

#include "../../../../tests/rig/allocated.h"

namespace {

constexpr std::size_t batch_size = 64;

class Counter : public libraft::StateMachine {
  libraft::Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries()) {
      ++count_;
      request.set_result(entry.position, {&count_, sizeof count_});
    }
    return {};
  }
  libraft::Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return writer.write({&count_, sizeof count_});
  }
  libraft::Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    return reader.read_exactly(&count_, sizeof count_);
  }
  std::uint64_t count_ = 0;
};

/// Makes `batch_size` single proposals, two batches, a read, and one proposal that must fail.
void round(libraft::Group &group, const libraft::Batch &batch) {
  std::vector<libraft::Call<libraft::Applied>> single;
  for (std::size_t i = 0; i < batch_size; ++i) {
    single.push_back(group.propose("0123456789abcdef0123456789abcdef"));
  }
  auto together = group.propose_batch(batch);
  std::promise<bool> called;
  const auto notify = [&](const auto &results) { called.set_value(results->front().has_value()); };
  group.propose_batch(batch, notify).accepted().value();
  group.read_index([](libraft::Completion) {}, libraft::quick).value();
  for (auto &call : single) {
    call.value();
  }
  together.value();
  group.status().value();
  if (!called.get_future().get() || group.propose("").get()) {
    std::fputs("memory: a call did not end as it must\n", stderr);
    std::exit(1);
  }
}

}  // namespace

int main() {
  const char *given = std::getenv("LIBRAFT_MEMORY_PROPOSALS");
  const std::uint64_t proposals = given == nullptr ? 1000000 : std::strtoull(given, nullptr, 10);
  libraft::NodeOptions options;
  options.cluster = "memory";
  options.node_id = 1;
  options.directory = "data";
  options.tuning["segment_bytes"] = 1 << 20;
  libraft::Node node = libraft::Node::open(options).value();
  libraft::GroupOptions group_options;
  group_options.group_id = 1;
  group_options.initial_members = {{1, node.status()->address}};
  group_options.tuning["snapshot_entries"] = 20000;
  group_options.tuning["retained_entries"] = 1000;
  libraft::Group group = node.start_group(group_options, std::make_unique<Counter>()).value();
  group.wait_ready(std::chrono::seconds(60)).value();
  libraft::Batch batch;
  for (std::size_t i = 0; i < batch_size; ++i) {
    batch.add("0123456789abcdef0123456789abcdef");
  }
  std::uint64_t least[TENTHS] = {};
  for (std::uint64_t done = 0; done < proposals; done += 3 * batch_size) {
    round(group, batch);
    note_allocated(least, done, proposals);
  }
  const std::uint64_t growth = least_growth(least);
  const bool steady = growth <= GROWTH_BYTES_MAX;
  std::printf("%s memory: a fifth of %llu proposals adds %llu bytes to %llu KiB\n",
              steady ? "ok" : "FAILED", static_cast<unsigned long long>(proposals),
              static_cast<unsigned long long>(growth), static_cast<unsigned long long>(least[9] >> 10));
  return steady ? 0 : 1;
}
