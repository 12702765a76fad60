#include <iostream>
#include <libraft.hpp>

int main() {
  libraft::NodeOptions options;
  options.cluster = "hello";
  options.node_id = 1;
  options.directory = "hello-store";
  libraft::GroupOptions group_options;
  group_options.initial_members = {{1, "127.0.0.1:0"}};
  libraft::Store store = libraft::Store::open(options, group_options).value();

  libraft::Watch watch = store.watch(libraft::KeyRange::key("runs")).value();
  {
    const libraft::Lock lock = store.lock("job").value(); // one holder in the whole cluster
    store.increment("runs").value();
  } // unlocks
  for (const auto &event : watch) {
    std::cout << "the counter is " << event->item.value << "\n";
    break;
  }
}
