// One node of the bank: ./server NODE_ID [ADDRESS_1 ADDRESS_2 ADDRESS_3]
#include <csignal>
#include <fstream>
#include <iostream>

#include "bank.hpp"

int main(int count, char **arguments) try {
  if (count < 2) throw std::invalid_argument("give the node's id");
  const std::uint64_t me = std::stoul(arguments[1]);
  std::vector<std::string> addresses(arguments + 2, arguments + count);
  if (addresses.empty()) addresses = {"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"};
  libraft::GroupOptions members;
  members.group_id = 1;
  for (std::uint64_t id = 1; id <= addresses.size(); id++)
    members.initial_members.push_back({id, addresses[id - 1]});
  std::string key;
  if (!(std::ifstream("cluster.key") >> key)) throw std::runtime_error("cannot read cluster.key");

  // Block these before the node starts its threads, so that only sigwait receives them.
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGINT);
  sigaddset(&stop, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &stop, nullptr);

  libraft::NodeOptions options;
  options.cluster = "bank";
  options.node_id = me;
  options.directory = "bank-" + std::to_string(me);
  options.listen_address = addresses.at(me - 1);
  options.credentials.cluster_key = key;
  auto node = libraft::Node::open(options).value();
  auto group = node.start_group(members, std::make_unique<Bank>()).value();

  std::cout << "node " << me << " is running" << std::endl;
  int received = 0;
  sigwait(&stop, &received); // your program goes here, and may call `group`
  node.close().value();
} catch (const std::exception &error) {
  std::cerr << error.what() << "\n";
  return 1;
}
