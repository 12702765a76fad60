// State machines that evaluate, and that ask to be woken.
#include <libraft/experimental.hpp>
#include <stdexcept>
#include <vector>

#include "harness.hpp"

using namespace testing;
using libraft::experimental::EvaluateRequest;
using libraft::experimental::Evaluating;
using libraft::experimental::HostFault;
using libraft::experimental::wake_at;

namespace {

using Evaluate = std::function<Result<void>(EvaluateRequest &)>;

struct Effects : Evaluating<Memory> {
  using Evaluating::Evaluating;
  Result<void> evaluate(EvaluateRequest &request) override { return instead_of_evaluate(request); }
  Evaluate instead_of_evaluate;
};

struct EvaluatingWorld {
  explicit EvaluatingWorld(Evaluate evaluate, std::uint64_t evaluates_from = 0)
      : machine(std::make_shared<Effects>(evaluates_from)) {
    machine->instead_of_evaluate = std::move(evaluate);
    libraft::GroupOptions options = group_options();
    options.tuning["evaluate_timeout_ms"] = 600'000;
    group = ok(node.start_group(options, machine));
    done(group.wait_ready(timeout));
  }

  std::shared_ptr<Effects> machine;
  libraft::Node node = ok(libraft::Node::open(node_options()));
  libraft::Group group;
};

/// A fault of the host stops the member, and any other failure only rejects the request.
void check_blame(Code code, const Evaluate &evaluate) {
  EvaluatingWorld world(evaluate);
  CHECK(code_of(world.group.propose("x")) == code);
  CHECK(ok(world.group.status()).failure.has_value() == (code == Code::apply_failed));
}

}  // namespace

TEST_CASE("evaluate sets results, refusals and the effect, which apply gets with its time") {
  std::uint64_t time_ms = 0;
  std::uint64_t index = 0;
  EvaluatingWorld world([&](EvaluateRequest &request) {
    const auto [data, position] = request.requests()[0];
    time_ms = request.time_ms();
    index = request.index();
    if (data == "bad") {
      request.refuse(position, "it is bad");
      request.set_evaluation(1);
    } else {
      request.set_result(position, "result of " + data.string());
      request.set_evaluation(1, "effect of " + data.string());
    }
    return Result<void>();
  });
  world.machine->instead_of_apply = [&](libraft::ApplyRequest &request) {
    const libraft::Entry entry = request.entries()[0];
    CHECK(entry.is_effect);
    CHECK(entry.time_ms == time_ms);
    world.machine->state += entry.data.text();
    return Result<void>();
  };
  const libraft::Applied applied = done(world.group.propose("x"));
  CHECK(applied.result == "result of x");
  CHECK(applied.index == index);
  check_failure(world.group.propose("bad"), Code::entry_refused, "it is bad");
  CHECK(world.machine->state == "effect of x");
}

TEST_CASE("evaluate is not turned on by its name, nor below its first version") {
  struct Lookalike : Memory {
    Result<void> evaluate(EvaluateRequest &) { return HostFault(state); }
    int wake_at = 0;
    int evaluates_from = 0;
  };
  libraft::Node node = ok(libraft::Node::open(node_options()));
  libraft::Group group = ok(node.start_group(group_options(), std::make_shared<Lookalike>()));
  done(group.wait_ready(timeout));
  CHECK(done(group.propose("x")).result == "!x");

  EvaluatingWorld world([](EvaluateRequest &) { return HostFault("too early"); }, 1);
  CHECK(done(world.group.propose("x")).result == "!x");
}

TEST_CASE("evaluate is answered later") {
  Gate deferred;
  std::optional<libraft::Later<EvaluateRequest>> later;
  EvaluatingWorld world([&](EvaluateRequest &request) {
    later.emplace(request.later());
    deferred.pass();
    return Result<void>();
  });
  auto call = world.group.propose("x");
  REQUIRE(deferred.wait());
  const auto check_error = [&](Code code, const std::string &text) {
    const libraft::Error error = call.get().error();
    CHECK(error.code() == code);
    CHECK(error.message().contains(text));
  };
  SUBCASE("completed") {
    later->set_result(0, later->requests()[0].data);
    later->set_evaluation(1, "effect");
    ok(later->complete());
    CHECK(ok(call.get()).result == "x");
    CHECK(world.machine->state == "effect");
  }
  SUBCASE("with a count that the batch does not have") {
    later->set_evaluation(2);
    ok(later->complete());
    check_error(Code::evaluate_failed, "`results_count` is 2");
  }
  SUBCASE("with a fault of the host") {
    ok(later->fail(HostFault("the disk is full")));
    check_error(Code::apply_failed, "the disk is full");
  }
#if LIBRAFT_EXCEPTIONS
  SUBCASE("without memory") {
    ok(later->complete_with([]() -> Result<void> { throw std::bad_alloc(); }));
    check_error(Code::apply_failed, "bad_alloc");
  }
#endif
}

TEST_CASE("only a fault of the host stops the member that evaluates") {
  check_blame(Code::evaluate_failed, [](auto &) { return libraft::Error(Code::io, "no"); });
  check_blame(Code::apply_failed, [](auto &) { return HostFault("no"); });
#if LIBRAFT_EXCEPTIONS
  const auto throwing = [](auto thrown) { return [=](auto &) -> Result<void> { throw thrown; }; };
  check_blame(Code::evaluate_failed, throwing(std::runtime_error("no")));
  check_blame(Code::evaluate_failed, throwing(std::bad_array_new_length()));
  check_blame(Code::evaluate_failed, throwing(std::system_error(ENOENT, std::system_category())));
  check_blame(Code::apply_failed, throwing(HostFault("no")));
  check_blame(Code::apply_failed, throwing(std::bad_alloc()));
  for (const int number : {ENOMEM, ENOSPC, EDQUOT, EIO, EROFS}) {
    CAPTURE(number);
    check_blame(Code::apply_failed, throwing(std::system_error(number, std::system_category())));
  }
  check_blame(Code::apply_failed, [](auto &) -> Result<void> {
    try {
      throw std::filesystem::filesystem_error("write", {ENOSPC, std::generic_category()});
    } catch (...) {
      std::throw_with_nested(std::runtime_error("cannot sort"));
    }
  });
#endif
}

TEST_CASE("a group and a request ask for an empty entry, and the last call wins") {
  Gate woken;
  std::vector<std::uint64_t> times_ms;
  World world;
  world.machine->instead_of_apply = [&](libraft::ApplyRequest &request) {
    const libraft::Entry entry = request.entries()[0];
    CHECK(entry.data.empty());
    times_ms.push_back(entry.time_ms);
    ok(wake_at(request, entry.time_ms + 3'600'000));
    ok(wake_at(request, times_ms.size() == 1 ? std::optional(entry.time_ms + 50) : std::nullopt));
    woken.pass();
    return Result<void>();
  };
  ok(wake_at(world.group, 1));
  REQUIRE(woken.wait(2));
  CHECK(times_ms[1] >= times_ms[0] + 50);
}
