// One of three nodes, of which one counts: ./job NODE_ID [ADDRESS_1 ADDRESS_2 ADDRESS_3]
#include <iostream>
#include <libraft.hpp>
#include <thread>

using namespace std::chrono_literals;

void count(libraft::Store &store) {
  if (const auto counter = store.increment("counter").get())
    std::cout << "the counter is " << *counter << std::endl;
  else // for example, two nodes are down
    std::cerr << counter.error().message() << "\n";
  std::this_thread::sleep_for(1s);
}

int main(int argument_count, char **arguments) try {
  if (argument_count < 2) throw std::invalid_argument("give the node's id");
  std::vector<std::string> addresses(arguments + 2, arguments + argument_count);
  if (addresses.empty()) addresses = {"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"};
  libraft::GroupOptions members;
  for (std::uint64_t id = 1; id <= addresses.size(); id++)
    members.initial_members.push_back({id, addresses[id - 1]});
  libraft::NodeOptions node;
  node.cluster = "job";
  node.node_id = std::stoul(arguments[1]);
  node.directory = "store-" + std::to_string(node.node_id);
  auto store = libraft::Store::open(node, members).value();

  for (;;) {
    std::cout << "waiting for the lock" << std::endl;
    auto lock = store.lock("job", {5s}).value();
    while (lock.valid_for() > 0s) count(store);
  }
} catch (const std::exception &error) {
  std::cerr << error.what() << "\n";
  return 1;
}
