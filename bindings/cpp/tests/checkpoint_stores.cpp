// Nodes with a checkpoint store of the program's, and the calls for a stopped node.
#include <atomic>
#include <thread>

#include "harness.hpp"

using namespace testing;
using libraft::Code;
using libraft::Result;

namespace {

class MapStore : public libraft::CheckpointStore {
 public:
  Result<std::optional<Found>> first(Range keys) override {
    if (reads_fail) {
      failed_reads.pass();
#if LIBRAFT_EXCEPTIONS
      throw std::runtime_error("out of order");
#else
      return libraft::Error(Code::io, "out of order");
#endif
    }
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto found = rows_.lower_bound(keys.start.string());
    if (found == rows_.end() || found->first >= keys.end.text()) {
      return std::nullopt;
    }
    return Found{found->first, found->second};
  }

  Result<void> write(const std::vector<Range> &deleted, const std::vector<Put> &puts) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const Range &keys : deleted) {
      rows_.erase(rows_.lower_bound(keys.start.string()), rows_.lower_bound(keys.end.string()));
    }
    for (const Put &put : puts) {
      rows_[put.key.string()] = put.value.string();
    }
    return {};
  }

  Result<void> sync() override {
    if (bytes() > 100'000) {
      synced_entries.pass();
    }
    return {};
  }

  std::size_t bytes() {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::size_t sum = 0;
    for (const auto &row : rows_) {
      sum += row.second.size();
    }
    return sum;
  }

  std::atomic<bool> reads_fail{false};
  Gate failed_reads, synced_entries;

 private:
  std::mutex mutex_;
  std::map<std::string, std::string> rows_;
};

libraft::NodeOptions with_store(const std::string &directory, std::shared_ptr<MapStore> store) {
  libraft::NodeOptions options = node_options(directory);
  options.segment_bytes = 1 << 20;
  options.segments_max = 2;
  options.checkpoint_store = std::move(store);
  return options;
}

/// A node whose group takes no snapshot by itself.
struct Running {
  libraft::Node node;
  std::shared_ptr<Memory> machine = std::make_shared<Memory>();
  libraft::Group group;

  explicit Running(const libraft::NodeOptions &options) : node(ok(libraft::Node::open(options))) {
    libraft::GroupOptions of_group = group_options(node);
    of_group.snapshot_log_bytes = 0;
    group = ok(node.start_group(of_group, machine));
    ok(group.wait_ready(timeout));
  }

  /// Proposes twice as much as the journal holds, so the last proposals wait for the store.
  auto fill() {
    std::vector<std::future<Result<libraft::Applied>>> proposals;
    for (char letter = 'a'; letter < 'o'; ++letter) {
      proposals.push_back(group.propose(std::string(300'000, letter)));
    }
    return proposals;
  }
};

bool mentions(const std::string &text, const char *words) {
  return text.find(words) != std::string::npos;
}

}  // namespace

TEST_CASE("a log is kept in a store whose reads fail for a while, and leaves it when compacted") {
  const auto store = std::make_shared<MapStore>();
  const libraft::NodeOptions options = with_store(fresh_directory(), store);
  std::string bytes;
  {
    Running running(options);
    store->reads_fail = true;
    auto proposals = running.fill();
    REQUIRE(store->failed_reads.wait(2));
    const auto is_reported = [&] {
      const std::vector<std::string> problems = ok(running.node.health()).problems;
      return !problems.empty() && mentions(problems[0], "out of order");
    };
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    while (!is_reported()) {
      REQUIRE(std::chrono::steady_clock::now() < deadline);
      std::this_thread::sleep_for(10ms);
    }
    store->reads_fail = false;
    for (auto &proposal : proposals) {
      ok(get(std::move(proposal)));
    }
    REQUIRE(store->synced_entries.wait());
    ok(running.node.close());
    bytes = running.machine->state.bytes;
  }
  Running again(options);
  ok(get(again.group.read_index()));
  CHECK((again.machine->state.bytes == bytes));
  for (int round = 0; store->bytes() > 10'000; ++round) {
    REQUIRE(round < 100);
    ok(get(again.group.propose(std::string(300'000, 'x'))));
    ok(get(again.group.take_snapshot()));
  }
}

TEST_CASE("a stopped node is inspected and repaired with its own store only") {
  const std::string directory = fresh_directory();
  auto store = std::make_shared<MapStore>();
  const std::weak_ptr<MapStore> watched = store;
  libraft::NodeOptions options = with_store(directory, std::move(store));
  CHECK(libraft::stopped::inspect(options).error().code() == Code::not_found);
  std::uint64_t index = 0;
  {
    Running running(options);
    index = ok(get(running.group.propose("one"))).index;
    CHECK(libraft::stopped::inspect(options).error().code() == Code::directory_in_use);
  }
  for (const auto &other : {std::make_shared<MapStore>(), std::shared_ptr<MapStore>()}) {
    const libraft::NodeOptions wrong = with_store(directory, other);
    CHECK(libraft::Node::open(wrong).error().code() == Code::wrong_identity);
    CHECK(libraft::stopped::recover(wrong, 1).error().code() == Code::wrong_identity);
  }
  const libraft::Inspection found = ok(libraft::stopped::inspect(options));
  CHECK((found.cluster == "tests" && found.node_id == 1 && found.mark.empty()));
  REQUIRE(found.groups.size() == 1);
  const libraft::StoppedGroup &group = found.groups[0];
  CHECK((group.group_id == 1 && group.first_index == 2 && group.last_index >= index));
  CHECK((group.members.size() == 1 && group.members[0].incarnation == found.incarnation));
  ok(libraft::stopped::verify(options));
  ok(libraft::stopped::lift_mark(options));

  CHECK(libraft::stopped::recover(options, 2).error().code() == Code::group_not_found);
  ok(libraft::stopped::recover(options, 1));
  CHECK(ok(libraft::stopped::inspect(options)).groups.at(0).recoveries == 1);
  CHECK(libraft::stopped::forget_group(options, 1).error().code() == Code::membership_invalid);
  ok(libraft::stopped::forget_group(options, 1, true));
  CHECK(ok(libraft::stopped::inspect(options)).groups.empty());
  options = {};
  CHECK(watched.expired());
}
