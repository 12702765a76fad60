// A cursor over the changes of a range of a store.
#ifndef LIBRAFT_WATCH_HPP
#define LIBRAFT_WATCH_HPP

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "group.hpp"
#include "item.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The changes of a range, in order, each exactly once. A loop over it blocks until the next one:
///
///     for (const libraft::Result<libraft::StoreEvent> &event : watch) {
///       if (event) use(event->key(), event->value());
///       else report(event.error());  // or just use `event->`, which throws it
///     }
///
/// After an error that is retriable, such as Code::no_leader, the watch can be continued without a
/// gap; pause before you do. After any other error it ends. Code::compacted means that it fell too
/// far behind: read the range, and watch after the revision of that read.
///
/// Threads: one at a time, and not in a callback. Only `close` may overlap with other calls.
class Watch {
 public:
  /// Marks the end of a loop.
  struct sentinel {};

  /// An input iterator over Result<StoreEvent>. Incrementing it blocks.
  class iterator {
   public:
    using value_type = Result<StoreEvent>;
    using difference_type = std::ptrdiff_t;

    explicit iterator(Watch &watch) : watch_(&watch), current_(watch.next()) {}
    const Result<StoreEvent> &operator*() const noexcept { return *current_; }
    iterator &operator++() {
      current_ = watch_->next();
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(sentinel) const noexcept { return !current_; }
    bool operator!=(sentinel) const noexcept { return current_.has_value(); }

   private:
    Watch *watch_;
    std::optional<Result<StoreEvent>> current_;
  };

  /// Takes ownership of a handle from libraft_store_cancellable. See Store::watch.
  Watch(libraft_store *handle, KeyRange range, std::uint64_t after)
      : handle_(handle), range_(std::move(range)), received_{{}, after} {}

  /// Waits for the next event. A loop that was left can be begun again, and misses nothing.
  iterator begin() { return iterator(*this); }
  sentinel end() const noexcept { return {}; }

  /// Waits for the next event, or an error. Returns nothing if there is none within `timeout`, or
  /// if the watch has ended.
  std::optional<Result<StoreEvent>> next(std::chrono::milliseconds timeout = wait_forever) {
    using std::chrono::milliseconds;
    const auto start = std::chrono::steady_clock::now();
    // A result without events may only report the progress of other keys.
    for (milliseconds left = timeout; !has_ended() && position_ == received_.events.size();) {
      const Result<void> received = receive(left);
      if (!received && !has_ended()) {
        if (!received.error().retriable()) {
          has_ended_->store(true);
        }
        return Result<StoreEvent>(received.error());
      }
      const auto spent = std::chrono::floor<milliseconds>(std::chrono::steady_clock::now() - start);
      if (spent >= timeout) {
        break;
      }
      left = timeout == wait_forever ? timeout : timeout - spent;
    }
    if (has_ended() || position_ == received_.events.size()) {
      return std::nullopt;
    }
    return Result<StoreEvent>(std::move(received_.events[position_++]));
  }

  /// The revision through which all events have been returned. A watch after it, on any member,
  /// continues without a gap. It repeats the events of a revision that was returned in part.
  std::uint64_t revision() const noexcept {
    const bool has_more = position_ < received_.events.size();
    return has_more ? received_.events[position_].revision() - 1 : received_.revision;
  }

  /// Whether the watch was closed, or has returned an error that is not retriable.
  bool has_ended() const noexcept { return !has_ended_ || has_ended_->load(); }

  /// Ends the watch, and with it a loop on another thread. Never blocks.
  void close() noexcept {
    if (!has_ended()) {
      has_ended_->store(true);
      libraft_store_cancel(handle_.get(), nullptr);
    }
  }

 private:
  Result<void> receive(std::chrono::milliseconds timeout) {
    const libraft_range range = range_.to_c();
    const libraft_changes *changes = nullptr;
    detail::Handle<libraft_bytes, libraft_bytes_free> memory;
    const Result<void> waited = detail::checked([&](libraft_error **error) {
      return libraft_store_changes_wait(handle_.get(), &range, received_.revision,
                                        detail::timeout_ms(timeout), &changes, memory.out(), error);
    });
    if (waited) {
      received_ = detail::changes(changes);
      position_ = 0;
    }
    return waited;
  }

  detail::Handle<libraft_store, libraft_store_free> handle_;
  KeyRange range_;
  Changes received_;
  std::size_t position_ = 0;
  std::unique_ptr<std::atomic<bool>> has_ended_ = std::make_unique<std::atomic<bool>>(false);
};

LIBRAFT_NAMESPACE_END

#endif
