// Reads a range, changes it under a lock, and sees that change. Each run adds a report.
#include <iostream>
#include <libraft.hpp>

int main() {
  libraft::NodeOptions node;
  node.cluster = "reports";
  node.node_id = 1;
  node.directory = "reports";
  libraft::GroupOptions group;
  group.initial_members = {{1, "127.0.0.1:0"}};
  auto store = libraft::Store::open(node, group).value();

  auto reports = libraft::KeyRange::prefix("reports/");
  auto page = store.range(reports).value();
  auto changes = store.watch(reports, {page.revision}).value();

  auto write = libraft::Operation::put("reports/" + std::to_string(page.items.size() + 1), "done");
  auto lock = store.lock("reporter").value();
  bool written = store.txn({lock.guard()}, {write}).value().succeeded;

  if (written) std::cout << "new: " << changes.next()->item.key << "\n";
}
