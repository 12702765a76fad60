// Calls in all their forms, and the lifetimes of handles.
#include <vector>

#include "harness.hpp"

using namespace testing;
using libraft::Applied;

TEST_CASE("a callback may be move-only, gets the only result, and is destroyed afterwards") {
  const auto seen = std::make_shared<std::string>();
  World world;
  auto call = world.group.propose("a", [seen, owned = std::make_unique<char>('?')](auto applied) {
    *seen = applied->result + *owned;
  });
  CHECK(get(std::move(call)).error().outcome() == libraft::Outcome::unknown);
  done(world.node.close());
  CHECK((*seen == "!a?" && seen.use_count() == 1));
}

TEST_CASE("a call that is refused says so at once, and destroys its callback uncalled") {
  World world;
  const auto calls = std::make_shared<int>(0);
  auto call = world.group.propose("", [calls](auto) { ++*calls; });
  CHECK(call.accepted().error().code() == Code::empty_proposal);
  CHECK(code_of(std::move(call)) == Code::empty_proposal);
  CHECK_FALSE(world.group.propose("", [calls](auto) { ++*calls; }, libraft::quick));
  CHECK((*calls == 0 && calls.use_count() == 1));
}

TEST_CASE("a batch has one result for each entry, in every form") {
  Gate called;
  World world;
  libraft::Batch batch;
  batch.add("dropped");
  batch.clear();
  batch.add("a");
  batch.add("bc");
  const auto copied = [&](Result<std::vector<Result<Applied>>> results) {
    CHECK((results->size() == 2 && results->back()->result == "!bc"));
    called.pass();
  };
  const auto borrowed = [&](libraft::Completions all) {
    CHECK((all.size() == 2 && all[1].position() == 1 && all[1].result() == "!bc"));
    called.pass();
  };
  copied(get(world.group.propose_batch(batch)));
  ok(world.group.propose_batch(batch, copied).accepted());
  ok(world.group.propose_batch(batch, borrowed, libraft::quick));
  CHECK(called.wait(3));
}

TEST_CASE("a timeout of 0 is not the default, a huge one does not overflow, and cancel works") {
  Gate timed_out, go_on;
  libraft::GroupOptions options = group_options();
  options.proposal_timeout = 1h;
  World world(node_options(), options);
  world.machine->instead_of_apply = [&](auto &) {
    go_on.wait();
    return Result<void>();
  };
  auto endless = world.group.propose("x", std::chrono::hours::max());
  CHECK(code_of(world.group.propose("x", 0s)) == Code::timeout);
  CHECK(code_of(world.group.propose("x", -1us)) == Code::timeout);
  const auto expect_timeout = [&](const auto &result) {
    CHECK(result.error().code() == Code::timeout);
    timed_out.pass();
  };
  ok(world.group.propose("x", {1ms, expect_timeout}).accepted());
  ok(world.group.propose("x", expect_timeout, {false, 1ms}));
  CHECK(timed_out.wait(2));
  CHECK_FALSE(endless.wait_for(0s));
  endless.cancel();
  CHECK(code_of(std::move(endless)) == Code::cancelled);
  go_on.pass();
}

TEST_CASE("a callback cannot wait for a call, whose result stays") {
  World world;
  std::optional<libraft::Call<std::uint64_t>> snapshot;
  world.machine->instead_of_apply = [&](auto &) {
    snapshot = world.group.take_snapshot();
    CHECK(snapshot->get().error().code() == Code::would_deadlock);
    return Result<void>();
  };
  done(world.group.propose("x"));
  done(std::move(*snapshot));
}

TEST_CASE("assigning to a node closes it, and a moved handle is refused") {
  const libraft::NodeOptions options = node_options();
  World world(options);
  libraft::Group taken = std::move(world.group);
  CHECK(code_of(world.group.propose("x")) == Code::invalid_argument);
  done(taken.propose("x"));
  world.node = {};
  CHECK(world.machine.use_count() == 1);
  CHECK(World(options).machine->state == "x");
}

TEST_CASE("a node may be destroyed inside of a callback") {
  Gate over;
  World world;
  auto destroy = [&over, owned = std::move(world.node)](auto) mutable {
    owned = {};
    over.pass();
  };
  ok(world.group.propose("x", std::move(destroy)).accepted());
  REQUIRE(over.wait());
  done(world.group.stop());
}

#if LIBRAFT_EXCEPTIONS
TEST_CASE("an exception of a callback goes to the handler, and the library goes on") {
  static Gate strays;
  World world;
  libraft::set_stray_exception_handler([]() noexcept { strays.pass(); });
  ok(world.group.propose("x", [](auto) { throw 1; }).accepted());
  ok(world.group.propose("x", [](auto) { throw 2; }, libraft::quick));
  REQUIRE(strays.wait(2));
  ok(world.group.set_event_callback([](auto) { throw 3; }));
  done(world.group.take_snapshot());
  CHECK(strays.wait(3));
  libraft::set_stray_exception_handler(nullptr);
}
#endif
