// The calls of docs/tutorials/store.md, on one node.
#include <iostream>
#include <libraft.hpp>

using namespace std::chrono_literals;
using libraft::Compare, libraft::KeyRange, libraft::Operation;

int main() {
  libraft::NodeOptions node;
  node.cluster = "shop";
  node.node_id = 1;
  node.directory = "shop-data";
  libraft::GroupOptions group;
  group.initial_members = {{1, "127.0.0.1:0"}};
  auto store = libraft::Store::open(node, group).value();

  store.put("apples", "10").value();
  auto apples = store.get("apples").value();
  std::cout << "apples: " << apples->value << "\n";

  auto unchanged = Compare::mod_revision("apples", apples->mod_revision);
  std::vector sell{Operation::put("apples", "9"), Operation::put("orders/17", "apple")};
  for (int attempt = 0; attempt < 2; attempt++) {
    bool sold = store.txn({unchanged}, sell).value().succeeded;
    std::cout << (sold ? "sold\n" : "not sold\n");
  }

  for (int attempt = 0; attempt < 2; attempt++) {
    auto total = store.increment("revenue", 30, libraft::WriteOptions{"order-17"}).value();
    std::cout << "revenue: " << total << "\n";
  }

  auto changes = store.watch(KeyRange::prefix("tills/")).value();
  auto lease = store.lease(10s).value();
  store.put("tills/1", "open", {lease}).value();
  lease.revoke().value();
  for (const auto &event : changes) {
    const bool is_put = event->kind == libraft::StoreEventKind::put;
    std::cout << (is_put ? "put " : "delete ") << event->item.key << "\n";
    if (!is_put) break;
  }
}
