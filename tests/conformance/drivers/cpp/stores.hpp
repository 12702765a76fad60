// The stores of this process, and the commands that operate on them.
#ifndef DRIVER_STORES_HPP
#define DRIVER_STORES_HPP

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "line.hpp"

namespace driver {

/// Objects by their names. Any thread may use it.
template <typename Object>
class Named {
 public:
  void add(const std::string &name, Object object) {
    // Destroying the one that it replaces may block, so that happens after the unlock.
    std::shared_ptr<Object> added = std::make_shared<Object>(std::move(object));
    const std::lock_guard<std::mutex> lock(mutex_);
    objects_[name].swap(added);
  }
  std::shared_ptr<Object> find(const std::string &name) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto found = objects_.find(name);
    return found == objects_.end() ? nullptr : found->second;
  }

 private:
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Object>> objects_;
};

class Stores {
 public:
  /// Executes a command that begins with `store_`. `node` is the node that the request names, or
  /// null. Blocks.
  libraft::Result<Words> execute(const Request &request, libraft::Node *node);

 private:
  libraft::Result<Words> open(const Request &request, libraft::Node *node);
  libraft::Result<Words> on_store(const Request &request, libraft::Store &store);
  libraft::Result<Words> txn(const Request &request, libraft::Store &store);
  libraft::Result<Words> lock(const Request &request, libraft::Store &store);
  /// The commands for a lease, a lock or a watch.
  libraft::Result<Words> on_object(const Request &request);

  Named<libraft::Store> stores_;
  Named<libraft::Lease> leases_;
  Named<libraft::Lock> locks_;
  Named<libraft::Watch> watches_;
};

}  // namespace driver

#endif
