// The callbacks of a catalog, a checkpoint store and a connector.
#include <sys/socket.h>

#include <filesystem>
#include <libraft/experimental.hpp>

#include "harness.hpp"

using namespace testing;
using namespace libraft::experimental;
using Ids = std::vector<std::uint64_t>;

namespace {

/// Its first replica lacks a state machine.
struct Rooms : GroupFactory {
  Result<Replica> start(const CatalogGroup &group) override {
    return Replica{{group.group_id}, starts++ == 0 ? nullptr : std::make_shared<Memory>()};
  }
  Result<void> delete_state(const CatalogGroup &group) override {
    deleted = group.data;
    return {};
  }

  int starts = 0;
  std::string deleted;
};

class MapStore : public CheckpointStore {
  Result<std::optional<Found>> first(Range keys) override {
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
  Result<void> sync() override { return {}; }

  std::mutex mutex_;
  std::map<std::string, std::string> rows_;
};

/// Connects nodes 1 and 2 with pairs of sockets, and fails for others.
struct Pairs : Connector {
  Result<int> connect(std::uint64_t node_id, const std::string &address) override {
    const auto node = node_id <= 2 ? nodes[node_id - 1].lock() : nullptr;
    int ends[2];
    if (!node || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) {
      return libraft::Error(Code::io, "no tunnel to " + address);
    }
    (void)accept(*node, ends[1]);
    return ends[0];
  }

  std::weak_ptr<libraft::Node> nodes[2];
};

}  // namespace

TEST_CASE("a factory starts and deletes groups, and is asked again after a failure") {
  const auto rooms = std::make_shared<Rooms>();
  libraft::Node node = ok(libraft::Node::open(node_options()));
  CHECK_FALSE(Catalog::start(node, group_options(), nullptr));
  Catalog catalog = ok(Catalog::start(node, group_options(), rooms));
  done(catalog.wait_ready(timeout));
  CHECK(done(catalog.create_group({7, {1}, "red"})).members == Ids{1});
  CHECK(ok(node.groups()) == Ids{1, 7});
  CHECK(done(ok(node.group(7)).propose("a", timeout)).result == "!a");
  CHECK(done(catalog.list_groups()).at(0).data == "red");
  done(catalog.delete_group(7));
  done(node.close());
  CHECK((rooms->starts == 2 && rooms->deleted == "red" && rooms.use_count() == 1));
}

TEST_CASE("a log that outgrows the journal is read back from the program's checkpoint store") {
  const auto store = std::make_shared<MapStore>();
  libraft::NodeOptions options = node_options();
  options.tuning = {{"segment_bytes", 1 << 20}, {"segments_max", 2}};
  options.extensions = {ok(make_extension(store))};
  libraft::GroupOptions of_group = group_options();
  of_group.tuning["snapshot_log_bytes"] = 0;
  World world(options, of_group);
  for (char letter = 'a'; letter < 'o'; ++letter) {
    done(world.group.propose(std::string(300'000, letter)));
  }
  world.node = {};
  world.group = {};
  CHECK((World(options, of_group).machine->state == world.machine->state));
  const Inspection found = ok(stopped::inspect(options));
  CHECK(found.groups.at(0).members.at(0).incarnation == found.incarnation);
  const std::string plan = ok(stopped::plan({ok(stopped::inventory(options))}, {}));
  CHECK(ok(stopped::describe_plan(plan)).find(found.cluster) != std::string::npos);
  ok(stopped::apply(options, plan));
  CHECK(stopped::forget_group(options, 1).error().code() == Code::membership_invalid);
  ok(stopped::forget_group(options, 1, true));
  options.extensions.clear();
  CHECK(stopped::verify(options).error().code() == Code::wrong_identity);
  CHECK(store.use_count() == 1);
}

TEST_CASE("a group forms over supplied sockets, and reports why a connector fails") {
  const auto pairs = std::make_shared<Pairs>();
  const std::string key = ok(libraft::generate_cluster_key());
  libraft::GroupOptions of_group = group_options();
  of_group.initial_members = {{1, "one.invalid:1"}, {2, "two.invalid:1"}};
  std::vector<std::shared_ptr<libraft::Node>> nodes;
  for (const libraft::InitialMember &member : of_group.initial_members) {
    libraft::NodeOptions options = node_options();
    options.node_id = member.node_id;
    options.advertised_address = member.address;
    options.election_timeout = 20s;  // so that a busy host does not move the leadership
    options.credentials.cluster_key = key;
    options.extensions = {ok(make_extension(pairs))};
    nodes.push_back(std::make_shared<libraft::Node>(ok(libraft::Node::open(options))));
    pairs->nodes[member.node_id - 1] = nodes.back();
  }
  libraft::Group group = ok(nodes[0]->start_group(of_group, std::make_shared<Memory>()));
  ok(nodes[1]->start_group(of_group, std::make_shared<Memory>()));
  done(group.wait_ready(timeout));
  check_failure(group.change_membership({libraft::Change::add_voter(3, "far.invalid:1")}),
                Code::unreachable, "no tunnel to far.invalid:1");
}

TEST_CASE("a catalog keeps its stores in their directory") {
  const std::string directory = fresh_directory(), stores = fresh_directory();
  libraft::Node node = ok(libraft::Node::open(node_options(directory)));
  libraft::GroupOptions options = group_options();
  options.extensions = {ok(store_directory(stores))};
  Catalog catalog = ok(Catalog::start_stores(node, options));
  done(catalog.create_group({7, {1}}));
  libraft::Store store = ok(libraft::Store::attach(directory, 7, timeout));
  done(store.put("a", ""));
  done(store.txn({}, {libraft::Operation::put_with_ttl("b", "", timeout)}));
  libraft::RangeOptions backwards;
  backwards.reverse = true;
  const libraft::Item last = done(store.range(libraft::KeyRange::all(), backwards)).items.at(0);
  CHECK(last.key == "b");
  CHECK(last.lease != 0);
  CHECK(!std::filesystem::is_empty(stores));
}
