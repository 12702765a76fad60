// Connections that the program supplies.
#include <sys/socket.h>
#include <unistd.h>

#include "harness.hpp"

using namespace testing;
using libraft::Code;
using libraft::Result;

namespace {

/// Connects nodes 1 and 2 with socket pairs, and fails for others.
class Pairs : public libraft::Connector {
 public:
  Result<int> connect(std::uint64_t node_id, const std::string &address) override {
    if (node_id == 3) {
      return libraft::Error(Code::io, "no tunnel to " + address);
    }
    if (node_id == 4) {
      return -1;
    }
    const std::lock_guard<std::mutex> lock(mutex_);
    int ends[2];
    if (nodes_.count(node_id) == 0 || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) {
      return libraft::Error(Code::io, "not connected");
    }
    if (const Result<void> accepted = nodes_[node_id]->accept(ends[1]); !accepted) {
      close(ends[0]);
      return accepted.error();
    }
    return ends[0];
  }

  void set_nodes(std::map<std::uint64_t, libraft::Node *> nodes) {
    const std::lock_guard<std::mutex> lock(mutex_);
    nodes_ = std::move(nodes);
  }

 private:
  std::mutex mutex_;
  std::map<std::uint64_t, libraft::Node *> nodes_;
};

}  // namespace

TEST_CASE("a group forms over supplied sockets, and reports why a connector fails") {
  const auto pairs = std::make_shared<Pairs>();
  const std::string key = ok(libraft::generate_cluster_key());
  const auto open = [&](std::uint64_t node_id) {
    libraft::NodeOptions options = node_options(fresh_directory());
    options.node_id = node_id;
    options.advertised_address = "node-" + std::to_string(node_id) + ".invalid:1";
    options.election_ticks = 1000;
    options.cluster_key = key;
    options.connector = pairs;
    return ok(libraft::Node::open(options));
  };
  libraft::Node first = open(1), second = open(2);
  pairs->set_nodes({{1, &first}, {2, &second}});
  libraft::GroupOptions options = group_options(first);
  options.initial_members = {{1, "node-1.invalid:1"}, {2, "node-2.invalid:1"}};
  libraft::Group one = ok(first.start_group(options, std::make_shared<Memory>()));
  libraft::Group two = ok(second.start_group(options, std::make_shared<Memory>()));
  ok(one.wait_ready(timeout));
  ok(two.wait_ready(timeout));
  ok(get(two.propose("through a pair")));

  libraft::Group &leader = ok(one.status()).role == libraft::Role::leader ? one : two;
  const std::map<std::uint64_t, std::string> reasons = {{3, "no tunnel to far.invalid:1"},
                                                        {4, "-1 is not an open descriptor"}};
  for (const auto &[node_id, reason] : reasons) {
    const libraft::Error error =
        get(leader.change_membership({libraft::Change::add_voter(node_id, "far.invalid:1")})).error();
    CAPTURE(error.message());
    CHECK(error.message().find(reason) != std::string::npos);
  }
  pairs->set_nodes({});
}

TEST_CASE("a socket that a node does not accept is closed") {
  libraft::Node plain = ok(libraft::Node::open(node_options(fresh_directory())));
  int ends[2];
  REQUIRE(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
  CHECK(plain.accept(ends[1], "read").error().code() == Code::invalid_argument);
  char byte;
  CHECK(read(ends[0], &byte, 1) == 0);
  close(ends[0]);
  CHECK(plain.accept(-1).error().code() == Code::invalid_argument);
}
