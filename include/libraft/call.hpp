// Calls that take time: their timeouts, their results, and how to cancel them.
#ifndef LIBRAFT_CALL_HPP
#define LIBRAFT_CALL_HPP

#include <atomic>
#include <chrono>
#include <coroutine>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "callback.hpp"
#include "completion.hpp"
#include "queue.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The options of a proposal, from a member or a client: see libraft_call_options.
struct ProposeOptions {
  /// An entry whose key the group knows is not applied, and its caller gets the first result.
  /// The same key with other bytes fails with Code::idempotency_conflict.
  std::optional<std::string> idempotency_key{};
  /// Without an `idempotency_key`, the library generates one for this call.
  bool idempotent = false;
  /// The entry is appended in this term, or the call fails with Code::term_mismatch.
  std::optional<std::uint64_t> expected_term{};
};

namespace detail {

inline libraft_call_options call_options(const std::optional<Timeout> &timeout) noexcept {
  auto raw = sized<libraft_call_options>();
  if (timeout) {
    raw.timeout_ms = timeout->count() <= 1 ? 1 : wait_ms(*timeout);  // in C, 0 is the default
  }
  return raw;
}

/// A call that has completed. A callback of a proposal or a read gets only its completions.
struct Finished {
  libraft_call *call;
  const libraft_completion *const *completions;
  std::size_t count;
};

/// The completion at `position` of such a call.
inline Result<Applied> applied(const Finished &finished, std::size_t position) {
  if (finished.completions != nullptr) {
    return Completion::from_c(*finished.completions[position]).applied();
  }
  const libraft_completion *raw = nullptr;
  const auto got = checked(libraft_call_get_completion, finished.call, position, &raw);
  return got ? Result<Applied>(Applied::from_c(*raw)) : got.error();
}

inline Result<Applied> only_applied(const Finished &finished) { return applied(finished, 0); }

/// Like `function(arguments..., how, call, error)`, with `options` added to `how`.
template <typename Function, typename... Arguments>
auto proposing(const ProposeOptions &options, Function function, Arguments... arguments) {
  return [=, &options](libraft_call_options *how, libraft_call **call, libraft_error **error) {
    if (options.idempotency_key) {
      how->idempotency_key = options.idempotency_key->data();
      how->idempotency_key_len = options.idempotency_key->size();
    }
    how->idempotent = options.idempotent;
    // No leader has the term 0, but in C it would allow any.
    const std::optional<std::uint64_t> &term = options.expected_term;
    how->expected_term = term == 0U ? UINT64_MAX : term.value_or(0);
    return function(arguments..., how, call, error);
  };
}

template <typename T>
using Reader = Result<T> (*)(const Finished &);

/// A callback of any type, also one that cannot be copied.
template <typename T>
struct Continuation : Interface {
  virtual void run(Result<T> result) = 0;

  static void complete(void *user_data, const libraft_completion *const *completions,
                       std::size_t count) noexcept {
    const std::unique_ptr<Continuation> self(static_cast<Continuation *>(user_data));
    call_back([&] { self->run(self->read({completions[0]->call, completions, count})); });
  }

  Reader<T> read = nullptr;
};

template <typename T, typename Callback>
struct ContinuationOf final : Continuation<T> {
  explicit ContinuationOf(Callback given) : callback(std::move(given)) {}
  void run(Result<T> result) override { callback(std::move(result)); }

  Callback callback;
};

/// Resumes a coroutine when a call completes, unless the coroutine was destroyed before.
class Resumption {
 public:
  Resumption() = default;
  Resumption(Resumption &&) = default;
  ~Resumption() {
    if (slot_) {
      slot_->store(nullptr);
    }
  }

  /// After success, another thread may have resumed the coroutine and destroyed this object.
  Result<void> request(libraft_call *call, libraft_queue *queue, std::coroutine_handle<> waiting) {
    slot_ = std::make_shared<std::atomic<void *>>(waiting.address());
    auto shared = std::make_unique<Slot>(slot_);
    auto options = sized<libraft_call_options>();
    options.queue = queue;
    options.user_data = shared.get();
    options.abandon = destroy<Slot>;
    options.callback = [](void *self, const libraft_completion *const *, std::size_t) {
      const std::unique_ptr<Slot> slot(static_cast<Slot *>(self));
      if (void *address = (*slot)->exchange(nullptr)) {
        call_back(std::coroutine_handle<>::from_address(address));
      }
    };
    Result<void> requested = checked(libraft_call_notify, call, &options);
    if (requested) {
      // NOLINTNEXTLINE(bugprone-unused-return-value): the callback frees it, or already has
      (void)shared.release();
    }
    return requested;
  }

 private:
  using Slot = std::shared_ptr<std::atomic<void *>>;
  Slot slot_;
};

}  // namespace detail

/// The last argument of every call: any of a timeout, a queue and a callback, in this order, as in
/// `500ms` or `{queue, callback}`.
///
/// The call ends at its timeout, retries included. Unless a comment names another default, that is
/// the group's `proposal_timeout`. If the call is accepted, the callback gets its Result<T> exactly
/// once: in Queue::poll, or else usually on a completion thread of the node, and possibly before
/// the call returns.
template <typename T>
class How {
 public:
  How(std::optional<Timeout> timeout = {}) noexcept : timeout_(timeout) {}
  template <typename Rep, typename Period>
  How(std::chrono::duration<Rep, Period> timeout) noexcept : timeout_(timeout) {}
  template <typename Callback,
            typename = std::enable_if_t<std::is_invocable_v<Callback &, Result<T>>>>
  How(Callback callback) : How(std::nullopt, std::move(callback)) {}
  template <typename Callback>
  How(std::optional<Timeout> timeout, Callback callback)
      : timeout_(timeout), then_(new detail::ContinuationOf<T, Callback>(std::move(callback))) {}
  How(Queue &queue) noexcept : How(std::nullopt, queue) {}
  How(std::optional<Timeout> timeout, Queue &queue) noexcept
      : timeout_(timeout), queue_(detail::handle_of(&queue)) {}
  template <typename Callback>
  How(Queue &queue, Callback callback) : How(std::nullopt, queue, std::move(callback)) {}
  template <typename Callback>
  How(std::optional<Timeout> timeout, Queue &queue, Callback callback)
      : How(timeout, std::move(callback)) {
    queue_ = detail::handle_of(&queue);
  }

 private:
  template <typename>
  friend class Call;

  std::optional<Timeout> timeout_;
  libraft_queue *queue_ = nullptr;
  std::unique_ptr<detail::Continuation<T>> then_;
};

/// A call that has been made. Destroying this object neither waits for the call nor cancels it.
///
/// Threads: `cancel` and `wait_for` may overlap with any other method.
template <typename T>
class [[nodiscard]] Call : public detail::Handle<libraft_call, libraft_call_free> {
 public:
  /// Waits for the result, and takes it. That works once, and not if a callback gets the result. In
  /// a callback it fails with Code::would_deadlock instead of waiting, and the call continues.
  Result<T> get() {
    if (!accepted_) {
      return accepted_.error();
    }
    if (read_ == nullptr) {
      // The outcome must not invite a retry of a call that may have succeeded.
      return Error(Code::invalid_argument, "the result was taken before, or goes to a callback",
                   Outcome::unknown);
    }
    if (const Result<bool> waited = poll(wait_forever); !waited) {
      return waited.error();
    }
    return std::exchange(read_, nullptr)({handle(), nullptr, count_});
  }

  /// Short for `get().value()`.
  T value() { return get().value(); }

  /// `co_await call` gives what `get` would. The coroutine continues in Queue::poll if the call was
  /// given a queue. Otherwise it may continue on a thread of the library, which all such coroutines
  /// share. Either way it then is a callback, where waiting fails with Code::would_deadlock.
  auto operator co_await() noexcept {
    struct Awaiter {
      bool await_ready() const {
        return !call.accepted_ || !call.read_ || (!call.queue_ && call.wait_for({}));
      }
      bool await_suspend(std::coroutine_handle<> waiting) {
        const Result<void> requested = resumption.request(call.handle(), call.queue_, waiting);
        if (!requested) {
          call.accepted_ = Error(requested.error().code(), requested.error().message(),
                                 Outcome::unknown);  // the call continues
        }
        return requested.has_value();
      }
      Result<T> await_resume() { return call.get(); }

      Call &call;
      detail::Resumption resumption;
    };
    return Awaiter{*this, {}};
  }

  /// Waits for up to `time`, but not in a callback. Returns whether the call has completed.
  bool wait_for(Timeout time) const { return !accepted_ || poll(time).value_or(false); }

  /// Completes the call with Code::cancelled, unless it has completed. Its callback may run inside
  /// this function. A write may still take effect: see the outcome.
  void cancel() const noexcept { (void)libraft_call_cancel(handle(), nullptr); }

  /// The error, if the call was refused at once. Its callback is then never called.
  Result<void> accepted() const noexcept { return accepted_; }

  /// Makes a call of the C API that has `count` completions.
  template <typename Function, typename... Arguments>
  Call(How<T> &how, detail::Reader<T> read, std::size_t count, Function function,
       Arguments... arguments)
      : read_(read), count_(count), queue_(how.queue_) {
    libraft_call_options options = detail::call_options(how.timeout_);
    if (how.then_) {
      how.then_->read = std::exchange(read_, nullptr);
      options.callback = detail::Continuation<T>::complete;
      options.user_data = how.then_.get();
      options.queue = queue_;
      options.abandon = detail::destroy<detail::Continuation<T>>;
    }
    libraft_call *call = nullptr;
    accepted_ = detail::checked(function, arguments..., &options, &call);
    if (accepted_) {
      handle_.reset(call);
      (void)how.then_.release();  // the completion frees it, or has done so already
    }
  }

 private:
  Result<bool> poll(Timeout time) const {
    return detail::fetched<bool>(libraft_call_poll, handle(), detail::wait_ms(time));
  }

  Result<void> accepted_;
  detail::Reader<T> read_;
  std::size_t count_;
  libraft_queue *queue_;
};

namespace detail {

template <typename T, auto getter>
Result<T> read_with(const Finished &finished) {
  if constexpr (std::is_void_v<T>) {
    return checked(getter, finished.call);
  } else {
    return fetched<T>(getter, finished.call);
  }
}

/// Makes the call `function(arguments..., how, call, error)`, whose result has this getter.
template <auto getter = libraft_call_wait, typename T, typename Function, typename... Arguments>
Call<T> call(How<T> &how, Function function, Arguments... arguments) {
  return Call<T>(how, read_with<T, getter>, 1, function, arguments...);
}

}  // namespace detail

LIBRAFT_NAMESPACE_END

#endif
