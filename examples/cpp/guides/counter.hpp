// The state machine and the group of epoll.cpp and asio.cpp.
#ifndef COUNTER_HPP
#define COUNTER_HPP

#include <libraft.hpp>

class Counter : public libraft::StateMachine {
 public:
  explicit Counter(libraft::Queue &queue) : queue_(queue) {}

  unsigned long long count = 0;  // the loop's thread may read it without a lock

 private:
  libraft::Queue *queue() const noexcept override { return &queue_; }

  libraft::Result<void> apply(libraft::ApplyRequest &request) override {
    count += request.entries().size();
    return {};
  }
  libraft::Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    writer.stream() << count;
    return {};
  }
  libraft::Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    reader.stream() >> count;
    return {};
  }

  libraft::Queue &queue_;
};

struct Member {
  libraft::Queue queue = libraft::Queue::open().value();  // declared first, so destroyed last
  std::shared_ptr<Counter> counter = std::make_shared<Counter>(queue);
  libraft::Node node =
      libraft::Node::open({.cluster = "loop", .node_id = 1, .directory = "loop-data"}).value();
  libraft::Group group =
      node.start_group({.group_id = 1, .initial_members = {{1, "127.0.0.1:0"}}}, counter).value();
};

#endif
