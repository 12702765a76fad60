// The member in C++: see run.py.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <format>
#include <functional>
#include <iostream>
#include <latch>
#include <libraft.hpp>
#include <map>
#include <memory>
#include <span>
#include <string>

namespace {

using Clock = std::chrono::steady_clock;

class Counter : public libraft::StateMachine {
 public:
  libraft::Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries()) {
      ++count_;
      request.set_result(entry.position, {&count_, sizeof count_});
    }
    return {};
  }
  libraft::Result<void> query(libraft::QueryRequest &request) override {
    request.set_result({&count_, sizeof count_});
    return {};
  }
  libraft::Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return writer.write({&count_, sizeof count_});
  }
  libraft::Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    return reader.read_exactly(&count_, sizeof count_);
  }

 private:
  std::uint64_t count_ = 0;
};

/// Keeps calls in flight: the completion of one makes the next.
struct Load {
  /// The continuation of every call.
  auto then() {
    return [this](const auto &result) {
      if (!result) {
        std::cerr << result.error().what() << "\n";
        std::abort();
      }
      repeat();
    };
  }

  void repeat() {
    if (Clock::now() < end) {
      ++count;
      call(*this);
    } else {
      ended.count_down();
    }
  }

  std::function<void(Load &)> call;
  std::string data;
  Clock::time_point end;
  std::latch ended;
  std::atomic<std::uint64_t> count{0};
};

/// Visits all keys, in a scattered order.
std::string next_key() {
  static std::atomic<std::uint64_t> number;
  return std::format("k/{:06}", (number += 7919) % 100'000);
}

void serve(const libraft::Group &group,
           const std::map<std::string, std::function<void(Load &)>> &calls) {
  for (std::string name; std::cin >> name; std::cout << '\n' << std::flush) {
    if (name == "leads") {
      std::cout << std::boolalpha << (group.status().value().role == libraft::Role::leader);
      continue;
    }
    std::size_t size_bytes = 0;
    int in_flight = 0;
    double seconds = 0;
    std::cin >> size_bytes >> in_flight >> seconds;
    const auto began = Clock::now();
    const auto length = duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
    Load load{calls.at(name), std::string(size_bytes, 'x'), began + length, std::latch(in_flight)};
    for (int i = 0; i < in_flight; ++i) {
      load.repeat();
    }
    load.ended.wait();
    const std::chrono::duration<double> elapsed = Clock::now() - began;
    std::cout << static_cast<double>(load.count) / elapsed.count();
  }
}

void serve_callbacks(const libraft::NodeOptions &of_node, const libraft::GroupOptions &of_group) {
  libraft::Node node = libraft::Node::open(of_node).value();
  libraft::Group group = node.start_group(of_group, std::make_unique<Counter>()).value();
  libraft::ProposeOptions keyed;
  keyed.idempotent = true;
  const auto batch = [&](Load &it) {
    libraft::Batch entries;
    for (int i = 0; i < 64; ++i) {
      entries.add(it.data);
    }
    (void)group.propose_batch(entries, it.then());
  };
  serve(group, {{"propose", [&](Load &it) { (void)group.propose(it.data, it.then()); }},
                {"keyed", [&](Load &it) { (void)group.propose(it.data, keyed, it.then()); }},
                {"batch", batch},
                {"query", [&](Load &it) { (void)group.query(it.data, it.then()); }}});
}

void serve_store(const libraft::NodeOptions &of_node, const libraft::GroupOptions &of_group) {
  libraft::Store own = libraft::Store::open(of_node, of_group).value();
  libraft::Store client = libraft::Store::connect(of_node.listen_address, "").value();
  const auto keys = libraft::KeyRange::prefix("k/");
  libraft::RangeOptions limit;
  limit.limit = 10'000;
  serve(own.group().value(),
        {{"put", [&](Load &it) { (void)own.put(next_key(), it.data, {}, it.then()); }},
         {"get", [&](Load &it) { (void)own.get(next_key(), it.then()); }},
         {"range", [&](Load &it) { (void)own.range(keys, limit, it.then()); }},
         {"client-put", [&](Load &it) { (void)client.put(next_key(), it.data, {}, it.then()); }}});
}

}  // namespace

int main(int count, char **words) try {
  const std::span arguments(words, static_cast<std::size_t>(count));
  libraft::NodeOptions of_node;
  of_node.cluster = "bench";
  of_node.node_id = std::stoul(arguments[2]);
  of_node.directory = arguments[3];
  of_node.listen_address = arguments[3 + of_node.node_id];
  of_node.tuning["clients_max"] = 8;
  libraft::GroupOptions of_group;
  of_group.group_id = 1;
  of_group.initial_members = {{1, arguments[4]}, {2, arguments[5]}, {3, arguments[6]}};
  (std::string(arguments[1]) == "callbacks" ? serve_callbacks : serve_store)(of_node, of_group);
} catch (const std::exception &error) {
  std::cerr << error.what() << "\n";
  return 1;
}
