// Groups of several nodes.
#include <thread>
#include <vector>

#include "harness.hpp"

using namespace testing;
using libraft::Change;
using libraft::Code;

namespace {

/// Three nodes, of which the first two form the group.
struct Cluster {
  std::vector<std::shared_ptr<Memory>> machines;
  std::vector<libraft::Node> nodes;
  std::vector<libraft::Group> groups;
  std::vector<std::string> addresses;
  std::string key = ok(libraft::generate_cluster_key());

  Cluster() {
    for (std::uint64_t id = 1; id <= 3; ++id) {
      libraft::NodeOptions options = node_options(fresh_directory());
      options.node_id = id;
      // 20 s, so that a busy host or a slow sync does not move the leadership.
      options.election_ticks = 1000;
      options.cluster_key = key;
      nodes.push_back(ok(libraft::Node::open(options)));
      addresses.push_back(ok(nodes.back().status()).address);
    }
    for (std::size_t at = 0; at < 3; ++at) {
      libraft::GroupOptions options;
      options.proposal_timeout = timeout;
      options.group_id = 1;
      if (at < 2) {
        options.initial_members = {{1, addresses[0]}, {2, addresses[1]}};
      }
      machines.push_back(std::make_shared<Memory>());
      groups.push_back(ok(nodes[at].start_group(options, machines.back())));
    }
    ok(groups[0].wait_ready(timeout));
    ok(groups[1].wait_ready(timeout));
  }

  /// Promotes a learner, as soon as it has caught up.
  void promote(std::size_t leader, std::uint64_t node_id) {
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    libraft::Result<void> promoted;
    do {
      promoted = get(groups[leader].change_membership({Change::promote(node_id)}));
    } while (!promoted && promoted.error().code() == Code::membership_invalid &&
             std::chrono::steady_clock::now() < deadline);
    ok(promoted);
  }

  /// The position of the leader, as the first node knows it.
  std::size_t leader() {
    ok(groups[0].wait_ready(timeout));
    return static_cast<std::size_t>(ok(groups[0].status()).leader.value().node_id - 1);
  }
};

}  // namespace

TEST_CASE("any member proposes, the leader changes, a newcomer gets the state") {
  Gate connected;
  ok(libraft::set_log_callback(libraft::LogLevel::info, [&](const libraft::LogRecord &record) {
    if (record.level == libraft::LogLevel::info && record.target.substr(0, 7) == "libraft" &&
        record.message.find("connected") != std::string_view::npos) {
      connected.pass();
    }
  }));
  Cluster cluster;
  CHECK(connected.wait(2));
  ok(get(cluster.groups[0].propose("a")));
  ok(get(cluster.groups[1].propose("b")));

  const std::size_t leader = cluster.leader(), follower = 1 - leader;
  const libraft::Error error = get(cluster.groups[follower].transfer_leadership(1)).error();
  CHECK(error.code() == Code::not_leader);
  CHECK(error.retriable());
  REQUIRE(error.leader());
  CHECK(error.leader()->node_id == leader + 1);
  CHECK(error.leader()->address == cluster.addresses[leader]);

  const Change add = Change::add_learner(3, cluster.addresses[2]);
  ok(get(cluster.groups[follower].change_membership({add})));
  ok(cluster.groups[2].wait_ready(timeout));
  cluster.promote(leader, 3);
  CHECK(ok(cluster.groups[leader].members()).size() == 3);
  ok(get(cluster.groups[2].read_index()));
  CHECK(cluster.machines[2]->state.bytes == "ab");

  ok(get(cluster.groups[leader].transfer_leadership(3)));
  ok(get(cluster.groups[2].propose("c")));
  ok(get(cluster.groups[0].read_index()));
  CHECK(cluster.machines[0]->state.bytes == "abc");
  ok(libraft::set_log_callback(libraft::LogLevel::off, nullptr));
  const auto wrong = libraft::set_log_callback(static_cast<libraft::LogLevel>(77), nullptr);
  CHECK(wrong.error().code() == Code::invalid_argument);
}

TEST_CASE("health reports whether a node serves, and why not") {
  Cluster cluster;
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!ok(cluster.nodes[0].health()).healthy) {
    REQUIRE(std::chrono::steady_clock::now() < deadline);
    std::this_thread::sleep_for(10ms);
  }
  const libraft::Health member = ok(cluster.nodes[0].health());
  CHECK((member.problems.empty() && !member.can_stop));
  const libraft::Health waiting = ok(cluster.nodes[2].health());
  CHECK((!waiting.healthy && waiting.can_stop));
  CHECK(waiting.problems ==
        std::vector<std::string>{"group 1: this node waits to be added to the group by its leader"});
}

TEST_CASE("the cluster key is changed while the cluster works") {
  Cluster cluster;
  const std::string fresh = ok(libraft::generate_cluster_key());
  // Accept the new key everywhere, then use it everywhere, then refuse the old one.
  for (const std::string &keys : {cluster.key + " " + fresh, fresh + " " + cluster.key, fresh}) {
    for (libraft::Node &node : cluster.nodes) {
      ok(node.set_credentials(libraft::Credentials::cluster_key(keys)));
      ok(get(cluster.groups[0].propose("a")));
    }
  }
  const std::string metrics = ok(cluster.nodes[0].metrics());
  CHECK(metrics.find("libraft_group_calls_total{group=\"1\",outcome=\"succeeded\"}") != metrics.npos);
  const auto missing = libraft::Credentials::certificate("no-such.pem", "key", "authorities");
  CHECK(cluster.nodes[0].set_credentials(missing).error().code() == Code::invalid_argument);
}

TEST_CASE("a node takes a list of cluster keys, and names a bad one by its position") {
  const std::string key = ok(libraft::generate_cluster_key());
  libraft::NodeOptions options = node_options(fresh_directory());
  options.cluster_keys = {key, "a password"};
  const std::string message(libraft::Node::open(options).error().message());
  CHECK(message.find("key 2 of 2 in `cluster_keys`") != message.npos);
  options.cluster_keys[1] = ok(libraft::generate_cluster_key());
  libraft::Node node = ok(libraft::Node::open(options));
  // A node with plain connections would refuse this.
  ok(node.set_credentials(libraft::Credentials::cluster_key(key)));
}
