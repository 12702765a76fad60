// Groups that a catalog creates, moves and deletes.
#include <atomic>
#include <stdexcept>
#include <thread>
#include <vector>

#include "harness.hpp"

using namespace testing;
using libraft::CatalogGroup;
using libraft::Code;
using libraft::Result;
using Ids = std::vector<std::uint64_t>;

namespace {

class Rooms : public libraft::GroupFactory {
 public:
  Result<libraft::Replica> start(const CatalogGroup &group) override {
    if (instead_of_start && is_broken) {
      return instead_of_start();
    }
    libraft::GroupOptions options;
    options.group_id = group.group_id;
    options.proposal_timeout = timeout;
    options.proposal_bytes_max = 1024;
    const auto machine = std::make_shared<Memory>();
    const std::lock_guard<std::mutex> lock(mutex_);
    machines_[group.group_id] = machine;
    return libraft::Replica{options, machine};
  }

  Result<void> delete_state(const CatalogGroup &group) override {
    const std::lock_guard<std::mutex> lock(mutex_);
    deleted_data += machines_[group.group_id].expired() ? group.data : "a machine that is in use";
    deleted.pass();
    return {};
  }

  std::string state(std::uint64_t group_id) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return machines_.at(group_id).lock()->state.bytes;
  }

  std::function<Result<libraft::Replica>()> instead_of_start;
  std::atomic<bool> is_broken{true};
  Gate deleted;
  std::string deleted_data;

 private:
  std::mutex mutex_;
  std::map<std::uint64_t, std::weak_ptr<Memory>> machines_;
};

struct Host {
  libraft::NodeOptions options;
  std::shared_ptr<Rooms> rooms = std::make_shared<Rooms>();
  libraft::Node node;
  libraft::Catalog catalog;

  Host(std::uint64_t node_id, std::uint64_t election_ticks)
      : options(node_options(fresh_directory())) {
    options.node_id = node_id;
    options.election_ticks = election_ticks;
    node = ok(libraft::Node::open(options));
  }

  std::string address() const { return ok(node.status()).address; }

  /// Appends a text to a group, and returns the group's state on this node.
  std::string append(std::uint64_t group_id, const std::string &text) {
    libraft::Group group = ok(node.group(group_id));
    ok(group.wait_ready(timeout));
    ok(get(group.propose(text)));
    return rooms->state(group_id);
  }

  Ids running() {
    Ids ids;
    for (const libraft::Group &group : ok(node.groups())) {
      ids.push_back(ok(group.status()).group_id);
    }
    return ids;
  }
};

template <typename Condition>
void wait_until(Condition condition) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!condition()) {
    REQUIRE(std::chrono::steady_clock::now() < deadline);
    std::this_thread::sleep_for(10ms);
  }
}

/// The first two nodes are the voters of the catalog, and the others are its learners.
std::vector<Host> form(std::uint64_t count) {
  std::vector<Host> hosts;
  libraft::GroupOptions options;
  options.group_id = 1;
  options.proposal_timeout = timeout;
  for (std::uint64_t id = 1; id <= count; ++id) {
    // 20 s, so that a busy host does not move the leadership. A failed callback waits as long.
    const Host &host = hosts.emplace_back(id, count > 1 ? 1000 : 10);
    if (id <= 2) {
      options.initial_members.push_back({id, host.address()});
    }
  }
  for (Host &host : hosts) {
    host.catalog = ok(host.node.start_catalog(options, host.rooms));
  }
  for (Host &host : hosts) {
    if (const std::uint64_t id = host.options.node_id; id > 2) {
      const libraft::Change add = libraft::Change::add_learner(id, host.address());
      ok(get(ok(hosts[0].catalog.group()).change_membership({add})));
    }
    ok(host.catalog.wait_ready(timeout));
  }
  return hosts;
}

}  // namespace

TEST_CASE("a group is created while a node is down, moves with its state, and is deleted") {
  std::vector<Host> hosts = form(4);
  Host &one = hosts[0], &two = hosts[1], &four = hosts[3];
  ok(hosts[2].node.close());
  const CatalogGroup made = ok(get(two.catalog.create_group({7, {3, 1, 2}, "red"})));
  CHECK((made.group_id == 7 && made.members == Ids{1, 2, 3} && made.data == "red"));
  CHECK((made.settled && made.leaving.empty() && made.problem.empty()));
  CHECK(two.append(7, "a") == "a");
  CHECK(two.running() == Ids{1, 7});

  CHECK(ok(get(four.catalog.move_replica(7, 3, 4))).members == Ids{1, 2, 4});
  CHECK(four.append(7, "b") == "ab");
  CHECK(get(ok(four.node.group(7)).propose(std::string(1025, 'x'))).error().code() ==
        Code::too_large);
  CHECK(ok(get(one.catalog.set_members(7, {1, 4}))).members == Ids{1, 4});
  REQUIRE(two.rooms->deleted.wait());
  CHECK((two.rooms->deleted_data == "red" && two.running() == Ids{1}));

  const std::vector<CatalogGroup> listed = ok(get(two.catalog.list_groups()));
  CHECK((listed.size() == 1 && listed[0].generation == made.generation));
  ok(get(two.catalog.delete_group(7)));
  CHECK((one.rooms->deleted_data == "red" && four.rooms->deleted_data == "red"));
  CHECK(ok(get(one.catalog.list_groups())).empty());
  CHECK(ok(get(one.catalog.create_group({7, {1}}))).generation > made.generation);
  CHECK(one.append(7, "c") == "c");
}

TEST_CASE("a drained node hands over its groups") {
  std::vector<Host> hosts = form(2);
  ok(get(hosts[0].catalog.create_group({7, {1, 2}})));
  ok(get(hosts[0].node.drain(timeout)));
  CHECK(ok(hosts[0].node.status()).drained);
  wait_until([&] { return ok(hosts[1].node.status()).led_groups == 2; });
  ok(hosts[0].node.undrain());
  std::promise<Result<void>> drained;
  ok(hosts[1].node.drain(timeout, [&](Result<void> result) { drained.set_value(result); }));
  ok(get(drained.get_future()));
  CHECK(!ok(hosts[0].node.status()).drained);
  wait_until([&] { return ok(hosts[0].node.status()).led_groups == 2; });
}

TEST_CASE("a factory that fails is named by the health, and asked again") {
  std::vector<Host> hosts = form(1);
  Host &host = hosts[0];
  std::string expected;
  SUBCASE("an error") {
    host.rooms->instead_of_start = [] { return libraft::Error(Code::io, "the rooms are full"); };
    expected = "the rooms are full";
  }
  SUBCASE("no state machine") {
    host.rooms->instead_of_start = [] { return libraft::Replica{}; };
    expected = "the state machine is null";
  }
#if LIBRAFT_EXCEPTIONS
  SUBCASE("an exception") {
    host.rooms->instead_of_start = []() -> libraft::Replica { throw std::range_error("no room"); };
    expected = "std::range_error: no room";
  }
#endif
  std::promise<Result<CatalogGroup>> created;
  ok(host.catalog.create_group({7, {1}},
                               [&](Result<CatalogGroup> result) { created.set_value(result); }));
  wait_until([&] { return host.catalog.wait_ready(timeout).error().code() == Code::open_failed; });
  CHECK(ok(host.node.health()).problems.back().find(expected) != std::string::npos);
  host.rooms->is_broken = false;
  CHECK(ok(get(created.get_future())).group_id == 7);
}

TEST_CASE("a catalog refuses mistakes, and holds its factory only while it runs") {
  std::vector<Host> hosts = form(1);
  Host &host = hosts[0];
  libraft::GroupOptions options = group_options(host.node);
  options.group_id = 2;
  CHECK(host.node.start_catalog(options, nullptr).error().code() == Code::invalid_argument);
  CHECK(host.node.start_catalog(options, host.rooms).error().code() == Code::group_exists);
  CHECK(host.rooms.use_count() == 2);
  CHECK(get(host.catalog.create_group({7, {1, 2}})).error().code() == Code::unknown_member);
  CHECK(get(host.catalog.create_group({7, {1}, std::string(4097, 'x')})).error().code() ==
        Code::too_large);
  CHECK(get(host.catalog.move_replica(7, 1, 2)).error().code() == Code::group_not_found);
  CHECK(get(libraft::Catalog().list_groups()).error().code() == Code::invalid_argument);
  ok(host.node.close());
  CHECK(host.rooms.use_count() == 1);
  CHECK(get(host.catalog.delete_group(7)).error().code() == Code::closed);
}
