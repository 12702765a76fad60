// What the tests share: a state machine that keeps all entries, and a node with one group.
#ifndef HARNESS_HPP
#define HARNESS_HPP

#include <doctest/doctest.h>

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <libraft.hpp>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace testing {

using namespace std::chrono_literals;
using libraft::Code;
using libraft::Result;

// A test that waits longer fails.
inline constexpr std::chrono::seconds timeout = 60s;

/// Returns the name of a folder that does not exist yet. It is relative to the working directory,
/// which ctest empties.
inline std::string fresh_directory() {
  static int count = 0;
  const std::string name = "data-" + std::to_string(count++);
  std::filesystem::remove_all(name);
  return name;
}

/// Lets threads wait until `pass` was called often enough.
class Gate {
 public:
  void pass() {
    const std::lock_guard<std::mutex> lock(mutex_);
    ++passed_;
    changed_.notify_all();
  }
  bool wait(int count = 1) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, timeout, [&] { return passed_ >= count; });
  }
  int passed() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return passed_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  int passed_ = 0;
};

/// The value of a result that must be a success. If it is an error, the test fails and shows it.
template <typename Value>
Value ok(Result<Value> result) {
  CAPTURE(result.error().message());
  REQUIRE(result.has_value());
  return *std::move(result);
}

/// The result of a call. The test fails if it does not complete in time.
template <typename Value>
Result<Value> get(libraft::Call<Value> call) {
  REQUIRE(call.wait_for(timeout));
  return call.get();
}

template <typename Value>
Value done(libraft::Call<Value> call) {
  return ok(get(std::move(call)));
}

template <typename Value>
Code code_of(libraft::Call<Value> call) {
  return get(std::move(call)).error().code();
}

template <typename Value>
void check_failure(libraft::Call<Value> call, Code code, const std::string &text) {
  const libraft::Error error = get(std::move(call)).error();
  CAPTURE(error.message());
  CHECK(error.code() == code);
  CHECK(error.message().find(text) != std::string::npos);
}

/// Its state is all entries, and the result of one is the entry with a '!' in front. A test may
/// replace its callbacks.
struct Memory : libraft::StateMachine {
  Result<void> apply(libraft::ApplyRequest &request) override {
    if (instead_of_apply) {
      return instead_of_apply(request);
    }
    for (const libraft::Entry entry : request.entries()) {
      state += entry.data.text();
      request.set_result(entry.position, "!" + entry.data.string());
    }
    return {};
  }
  Result<void> query(libraft::QueryRequest &request) override {
    return instead_of_query ? instead_of_query(request) : StateMachine::query(request);
  }
  Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return instead_of_save ? instead_of_save(writer) : writer.write(state);
  }
  Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    state.resize(reader.info()->bytes);
    return instead_of_restore ? instead_of_restore(reader)
                              : reader.read_exactly(state.data(), state.size());
  }

  std::string state;
  std::function<Result<void>(libraft::ApplyRequest &)> instead_of_apply;
  std::function<Result<void>(libraft::QueryRequest &)> instead_of_query;
  std::function<Result<void>(libraft::SnapshotWriter &)> instead_of_save;
  std::function<Result<void>(libraft::SnapshotReader &)> instead_of_restore;
};

inline libraft::NodeOptions node_options(const std::string &directory = fresh_directory()) {
  libraft::NodeOptions options;
  options.cluster = "tests";
  options.node_id = 1;
  options.directory = directory;
  options.election_timeout = 200ms;
  options.tuning["segment_bytes"] = 4 << 20;
  return options;
}

/// Options of group 1, with this node as its only member. After a snapshot, the state is nowhere
/// else.
inline libraft::GroupOptions group_options() {
  libraft::GroupOptions options;
  options.group_id = 1;
  options.initial_members = {{1, "127.0.0.1:0"}};
  options.tuning["retained_entries"] = 0;
  options.proposal_timeout = timeout;
  return options;
}

/// A node that runs one group, which is ready.
struct World {
  explicit World(const libraft::NodeOptions &of_node = node_options(),
                 const libraft::GroupOptions &of_group = group_options())
      : node(ok(libraft::Node::open(of_node))), group(ok(node.start_group(of_group, machine))) {
    done(group.wait_ready(timeout));
  }

  std::shared_ptr<Memory> machine = std::make_shared<Memory>();
  libraft::Node node;
  libraft::Group group;
};

}  // namespace testing

#endif
