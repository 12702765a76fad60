// The nodes and groups of this process, and the commands that operate on them.
#ifndef DRIVER_HOST_HPP
#define DRIVER_HOST_HPP

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "line.hpp"
#include "machine.hpp"
#include "stores.hpp"

namespace driver {

class Host {
 public:
  /// Starts the command of a line. A command that blocks gets its own thread.
  void serve(const Request &request);

 private:
  struct Started {
    std::shared_ptr<libraft::Group> group;
    std::shared_ptr<Shared> machine;
  };
  using Node = std::shared_ptr<libraft::Node>;

  /// Commands that are answered immediately.
  libraft::Result<Words> at_once(const Request &request);
  libraft::Result<Words> open(const Request &request);
  libraft::Result<Words> start_group(const Request &request);
  /// Asynchronous commands for a group.
  void call(const Request &request);
  void propose_batch(const Request &request, const Started &started);
  void close(const Request &request);
  void close_in_callback(const Request &request);
  libraft::Result<void> set_events(const Request &request);
  libraft::Result<void> set_machine(const Request &request);
  libraft::Result<Words> misuse(const Request &request);

  libraft::Result<Node> node(const Request &request);
  libraft::Result<Started> started(const Request &request);

  std::mutex mutex_;
  std::map<std::uint64_t, Node> nodes_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, Started> groups_;
  Stores stores_;
};

/// The status of nodes, groups and members, as words of the protocol.
libraft::Result<Words> describe(const libraft::Node &node);
libraft::Result<Words> describe(const libraft::Group &group);
libraft::Result<Words> describe_members(const libraft::Group &group);
/// The line of an event; empty for one that the protocol does not know.
std::string describe(std::uint64_t node_id, std::uint64_t group_id, const libraft::Event &event);

}  // namespace driver

#endif
