#include <sys/epoll.h>

#include <iostream>

#include "counter.hpp"

// Any type of coroutine can await a call. This one starts at once, and ends by itself.
struct Detached {
  struct promise_type {
    Detached get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
};

Detached count(Member &member, bool &is_closed) {
  (co_await member.group.wait_ready(member.queue)).value();
  (co_await member.group.propose("+1", member.queue)).value();
  std::cout << "the counter is " << member.counter->count << "\n";
  (co_await member.node.close(member.queue)).value();
  is_closed = true;
}

int main() {
  Member member;
  const int epoll = epoll_create1(0);
  epoll_event event{.events = EPOLLIN, .data = {}};
  epoll_ctl(epoll, EPOLL_CTL_ADD, member.queue.fd().value(), &event);

  bool is_closed = false;
  count(member, is_closed);
  while (!is_closed) {  // NOLINT(bugprone-infinite-loop): the poll resumes `count`
    if (epoll_wait(epoll, &event, 1, -1) == 1) member.queue.poll().value();
  }
}
