// How the calls of a store or a catalog return their results: through a future or a callback.
#ifndef LIBRAFT_REPLY_HPP
#define LIBRAFT_REPLY_HPP

#include <future>
#include <memory>
#include <type_traits>
#include <utility>

#include "completion.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The default for the last argument of a call of a Store, a Lease, a Lock or a Catalog: it returns
/// a future instead of calling a callback.
struct use_future {};

namespace detail {

/// The result of a completion, as the struct or the number that the C API documents for its call.
template <typename Raw>
const Raw *result_as(const Completion &completion) noexcept {
  return static_cast<const Raw *>(static_cast<const void *>(completion.result().data()));
}

/// The conversion that passes the result of a completion to `convert`.
template <typename Raw, typename Value>
auto converting(Value (*convert)(const Raw *)) noexcept {
  return [convert](const Completion &done) { return Result<Value>(convert(result_as<Raw>(done))); };
}

inline Result<void> to_nothing(const Completion &) noexcept {
  return {};
}

inline Result<std::uint64_t> to_number(const Completion &done) {
  return *result_as<std::uint64_t>(done);
}

/// Makes a call of the C API with `call`, as `called_back` does. If it succeeds, `convert` turns
/// its completion into a Result. That goes to `callback`, or to the future that this returns.
template <typename Convert, typename Callback, typename Call>
auto replied(Convert convert, Callback &&callback, Call &&call) {
  using Value = decltype(convert(std::declval<const Completion &>()));
  if constexpr (std::is_same_v<std::decay_t<Callback>, use_future>) {
    const auto promise = std::make_shared<std::promise<Value>>();
    std::future<Value> future = promise->get_future();
    const auto fulfil = [promise](Value value) { promise->set_value(std::move(value)); };
    const Result<void> accepted = replied(std::move(convert), fulfil, call);
    if (!accepted) {
      fulfil(accepted.error());
    }
    return future;
  } else {
    static_assert(std::is_invocable_v<std::decay_t<Callback> &, Value>,
                  "the last argument must be a callback that takes the Result of the call");
    auto deliver = [to_value = std::move(convert),
                    receive = std::forward<Callback>(callback)](Completion done) mutable {
      receive(done ? to_value(done) : Value(done.error()));
    };
    return called_back(std::move(deliver), false, call);
  }
}

/// The `call` of `replied` for a function whose first arguments are these.
template <typename Function, typename... Arguments>
auto calling(Function function, Arguments... arguments) noexcept {
  return [=](const libraft_completer *completer, void *user_data, libraft_error **error) {
    return function(arguments..., completer, user_data, error);
  };
}

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
