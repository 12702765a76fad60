// Queues: callbacks on the thread of the program's own event loop.
#ifndef LIBRAFT_QUEUE_HPP
#define LIBRAFT_QUEUE_HPP

#include <chrono>

#include "convert.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A time to wait. Every std::chrono::duration converts to it without overflow.
using Timeout = std::chrono::duration<double, std::milli>;

/// A timeout without limit.
inline constexpr Timeout wait_forever = Timeout::max();

namespace detail {

inline std::uint64_t wait_ms(Timeout time) noexcept {
  using Whole = std::chrono::milliseconds;
  if (time >= Whole::max()) {
    return LIBRAFT_WAIT_FOREVER;
  }
  return time.count() > 0 ? milliseconds(std::chrono::ceil<Whole>(time)) : 0;
}

}  // namespace detail

/// Above these limits, a call with a callback on the queue fails with Code::busy. A call that is
/// awaited is bounded only by the limits of its node. Zero means the default.
struct QueueOptions {
  /// How many callbacks of calls may be outstanding. Each entry of a batch counts. By default
  /// 65,536.
  std::uint64_t completions_max{};
  /// How many bytes of the results of proposals may wait. By default 64 MiB.
  std::uint64_t result_bytes_max{};
};

/// Runs callbacks on the thread that polls it: those of calls (How), of events
/// (Group::set_event_callback) and of state machines (AnyStateMachine::queue). It also resumes
/// coroutines. See docs/guides/event-loops.md.
///
/// Declare it before the node. Destroying it destroys the callbacks that have not run, and leaves
/// their coroutines suspended.
class Queue : public detail::Handle<libraft_queue, libraft_queue_free> {
 public:
  using Handle::Handle;

  /// Fails with Code::resource_exhausted if the process has no free file descriptor.
  static Result<Queue> open(const QueueOptions &options = {}) {
    auto raw = detail::sized<libraft_queue_options>();
    raw.completions_max = options.completions_max;
    raw.result_bytes_max = options.result_bytes_max;
    return detail::fetched<Queue>(libraft_queue_open, &raw);
  }

  /// A descriptor that is readable while callbacks wait. Never read or close it.
  Result<int> fd() const { return detail::fetched<int>(libraft_queue_fd, handle()); }

  /// Runs the callbacks that wait now. If there are none, it first waits for up to `wait`.
  /// Threads: one at a time, and not in one of its callbacks; otherwise it fails with Code::busy.
  Result<void> poll(Timeout wait = {}) {
    const libraft_queue_events *events = nullptr;
    return detail::checked(libraft_queue_poll, handle(), std::size_t{0}, detail::wait_ms(wait),
                           &events);
  }
};

namespace detail {

/// An empty Queue must not pass for no queue, which would move its callbacks to other threads.
inline libraft_queue *handle_of(const Queue *queue) noexcept {
  static char invalid;
  if (queue == nullptr) {
    return nullptr;
  }
  return queue->handle() != nullptr ? queue->handle() : reinterpret_cast<libraft_queue *>(&invalid);
}

}  // namespace detail

LIBRAFT_NAMESPACE_END

#endif
