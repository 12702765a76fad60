#include <iostream>
#include <libraft.hpp>

class Counter : public libraft::StateMachine {
  libraft::Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries())
      request.set_result(entry.position, std::to_string(++count_));
    return {};
  }
  libraft::Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return writer.write({&count_, sizeof count_});
  }
  libraft::Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    return reader.read_exactly(&count_, sizeof count_);
  }
  unsigned long long count_ = 0; // the state: every entry adds one
};

int main() {
  libraft::NodeOptions options;
  options.cluster = "hello";
  options.node_id = 1;
  options.directory = "hello-data";
  libraft::Node node = libraft::Node::open(options).value();
  libraft::GroupOptions group_options;
  group_options.group_id = 1;
  group_options.initial_members = {{1, node.status().value().address}};
  libraft::Group group = node.start_group(group_options, std::make_unique<Counter>()).value();
  group.wait_ready(std::chrono::seconds(10)).value();
  std::cout << "the counter is " << group.propose("+1").value().result << "\n";
}
