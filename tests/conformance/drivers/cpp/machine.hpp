// The ledger as a libraft state machine. It supports every kind and style, and fails on the
// suite's request.
#ifndef DRIVER_MACHINE_HPP
#define DRIVER_MACHINE_HPP

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <libraft/experimental.hpp>
#include <memory>
#include <mutex>
#include <string>

#include "ledger.hpp"

namespace driver {

/// The kind and the style of a state machine.
struct Form {
  std::string kind = "memory";
  /// Answers from another thread, after the callback has returned.
  bool is_async = false;
  bool is_quick = false;
  /// The folder of an on-disk state machine.
  std::string folder;
  std::optional<std::uint64_t> evaluates_from{};
};

/// The ledger and its behaviour, shared by the state machine and the driver's commands.
class Shared {
 public:
  explicit Shared(Form form) : form_(std::move(form)) {}

  const Form &form() const { return form_; }
  Ledger ledger();
  void set_block(std::chrono::milliseconds block);
  void set_fail(const std::string &callback);
  void set_pend(const std::string &callback);
  void release();
  /// The next apply calls this first.
  void before_next_apply(std::function<void()> action);

  // The callbacks.
  libraft::Result<void> open(libraft::OpenRequest &request);
  libraft::Result<void> apply(libraft::ApplyRequest &request);
  libraft::Result<void> evaluate(libraft::experimental::EvaluateRequest &request);
  libraft::Result<void> query(libraft::QueryRequest &request);
  libraft::Result<void> sync();
  libraft::Result<Ledger> prepare();
  libraft::Result<void> save(libraft::SnapshotWriter &writer, const Ledger &ledger);
  libraft::Result<void> restore(libraft::SnapshotReader &reader);

 private:
  /// Every callback calls this first. It waits or fails if the suite has asked for that.
  libraft::Result<void> behave(const std::string &callback);
  libraft::Result<void> write_file();

  const Form form_;
  std::mutex mutex_;
  std::condition_variable released_;
  Ledger ledger_;
  std::chrono::milliseconds block_{0};
  std::string fail_, pend_;
  std::uint64_t releases_ = 0;
  std::function<void()> before_apply_;
};

/// The number of state machines destroyed since the driver started.
extern std::atomic<std::uint64_t> destroyed;

std::shared_ptr<libraft::AnyStateMachine> make_machine(const std::shared_ptr<Shared> &shared);

}  // namespace driver

#endif
