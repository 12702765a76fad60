// Queues, coroutines, and the conversions to the standard library.
#include <thread>

#include "harness.hpp"

using namespace testing;
using libraft::Applied;
using libraft::Queue;

namespace {

/// It starts at once, and is destroyed with this object.
struct Task {
  struct promise_type {
    Task get_return_object() { return {std::coroutine_handle<promise_type>::from_promise(*this)}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_always final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
  ~Task() { handle.destroy(); }

  std::coroutine_handle<> handle;
};

struct OnLoop : Memory {
  explicit OnLoop(Queue &given) : loop(given) {}
  Queue *queue() const noexcept override { return &loop; }

  Queue &loop;
};

Task propose_twice(libraft::Group &group, Queue &queue, std::string &results) {
  ok(co_await group.wait_ready({timeout, queue}));
  results += ok(co_await group.propose("a", queue)).result;
  CHECK((co_await group.propose("", queue)).error().code() == Code::empty_proposal);
  results += ok(co_await group.propose("b", queue)).result;
}

}  // namespace

TEST_CASE("a queue runs the state machine, events, callbacks and coroutines on its thread") {
  Queue queue = ok(Queue::open());
  const auto machine = std::make_shared<OnLoop>(queue);
  const auto loop = std::this_thread::get_id();
  int on_loop = 0;
  const auto count = [&](auto &&) { on_loop += std::this_thread::get_id() == loop ? 1 : 0; };
  machine->instead_of_query = [&](auto &request) {
    count(request);
    return Result<void>();
  };
  libraft::Node node = ok(libraft::Node::open(node_options()));
  libraft::Group group = ok(node.start_group(group_options(), machine));
  ok(group.set_event_callback(queue, [&](const libraft::Event &event) {
    if (event.kind == libraft::EventKind::leader_start) count(event);
  }));
  std::string results;
  const Task task = propose_twice(group, queue, results);
  while (!task.handle.done()) ok(queue.poll(timeout));
  CHECK(results == "!a!b");
  ok(group.query("q", {queue, count}).accepted());
  ok(group.propose("c", count, {.queue = &queue}));
  for (int polls = 0; on_loop < 4 && polls < 60; ++polls) ok(queue.poll(1s));
  CHECK(on_loop == 4);
}

TEST_CASE("a call without a queue is awaited on a thread that may block") {
  World world;
  Gate may_apply, is_resumed;
  world.machine->instead_of_apply = [&](libraft::ApplyRequest &) {
    may_apply.wait();
    return Result<void>();
  };
  const auto await = [](World &in, Gate &resumed) -> Task {
    ok(co_await in.group.propose("a"));
    // The event loop of the node is free meanwhile.
    for (const auto first = ok(in.group.status()).last_index;
         ok(in.group.status()).applied_index <= first;) {
      (void)in.group.propose("b");
      std::this_thread::sleep_for(1ms);
    }
    struct Pass : std::suspend_always {
      void await_suspend(std::coroutine_handle<>) const { gate.pass(); }
      Gate &gate;
    };
    co_await Pass{{}, resumed};
  };
  const Task task = await(world, is_resumed);
  may_apply.pass();
  CHECK(is_resumed.wait());
  done(world.node.close());
}

TEST_CASE("a coroutine or a queue may be destroyed while a call is pending") {
  World world;
  Queue queue = ok(Queue::open());
  std::string results;
  (void)propose_twice(world.group, queue, results);
  ok(queue.poll(timeout));
  CHECK(results.empty());

  const auto held = std::make_shared<int>();
  ok(world.group.propose("a", {queue, [held](Result<Applied>) { ++*held; }}).accepted());
  queue = Queue();
  CHECK(code_of(world.group.propose("b", {queue, [](auto) {}})) == Code::invalid_handle);
  done(world.node.close());
  CHECK(held.use_count() == 1);
  CHECK(*held == 0);
}

TEST_CASE("a batch comes from a span, and takes an expected term but no key") {
  World world;
  const std::array<std::string, 2> entries = {"a", "b"};
  const std::uint64_t term = done(world.group.propose(std::as_bytes(std::span(entries[0])))).term;
  const auto in_term = [&](std::uint64_t expected) {
    return done(world.group.propose_batch(std::span(entries), {.expected_term = expected}));
  };
  CHECK(in_term(term).at(1)->result == "!b");
  for (const auto &result : in_term(term + 1)) CHECK(result.error().code() == Code::term_mismatch);
  check_failure(world.group.propose_batch(entries, {.idempotent = true}), Code::invalid_argument,
                "no idempotency key");
  CHECK(world.machine->state == "aab");
}

TEST_CASE("a result converts to and from std::expected") {
  using libraft::Error;
  const std::expected<bool, Error> no = Result<bool>(false);
  CHECK(no == false);
  std::expected<std::unique_ptr<int>, Error> moved =
      Result<std::unique_ptr<int>>(std::make_unique<int>(7));
  CHECK(**Result<std::unique_ptr<int>>(std::move(moved)) == 7);
  const std::expected<void, Error> failed = Result<void>(Error(Code::busy, "later"));
  CHECK(Result<void>(failed).error().code() == Code::busy);
}
