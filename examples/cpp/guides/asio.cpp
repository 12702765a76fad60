#include <unistd.h>

#include <asio.hpp>
#include <iostream>

#include "counter.hpp"

asio::awaitable<void> poll(libraft::Queue &queue) {
  // asio closes its descriptor, so it gets a copy.
  asio::posix::stream_descriptor readable(co_await asio::this_coro::executor, dup(*queue.fd()));
  for (;;) {
    co_await readable.async_wait(readable.wait_read, asio::use_awaitable);
    queue.poll().value();
  }
}

// asio's coroutines await only its own operations. This makes one of a call, which `start` makes.
template <typename T>
asio::awaitable<libraft::Result<T>> await_call(libraft::Queue &queue, auto start) {
  const auto initiate = [&queue, start](auto handler) {
    const auto shared = std::make_shared<decltype(handler)>(std::move(handler));
    const auto finish = [shared](libraft::Result<T> result) {
      asio::post(asio::get_associated_executor(*shared),
                 [shared, result]() mutable { (*shared)(std::move(result)); });
    };
    const libraft::Result<void> accepted = start(libraft::How<T>(queue, finish)).accepted();
    if (!accepted) finish(accepted.error());
  };
  co_return co_await asio::async_initiate<decltype(asio::use_awaitable), void(libraft::Result<T>)>(
      initiate, asio::use_awaitable);
}

asio::awaitable<void> count(Member &member) {
  const auto wait_ready = [&](auto how) { return member.group.wait_ready(std::move(how)); };
  (co_await await_call<void>(member.queue, wait_ready)).value();
  const auto propose = [&](auto how) { return member.group.propose("+1", std::move(how)); };
  (co_await await_call<libraft::Applied>(member.queue, propose)).value();
  std::cout << "the counter is " << member.counter->count << "\n";
}

int main() {
  asio::io_context loop;
  Member member;
  const auto stop = [&](const std::exception_ptr &failure) {
    if (failure) std::rethrow_exception(failure);
    loop.stop();
  };
  asio::co_spawn(loop, poll(member.queue), stop);
  asio::co_spawn(loop, count(member), stop);
  loop.run();
}
