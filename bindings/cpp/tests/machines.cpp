// How state machines answer their requests.
#include <fstream>
#include <stdexcept>
#include <vector>

#include "harness.hpp"

using namespace testing;

TEST_CASE("a state machine is released if its group cannot be started") {
  World world;
  const auto machine = std::make_shared<Memory>();
  CHECK(world.node.start_group(group_options(), machine).error().code() == Code::group_exists);
  CHECK(machine.use_count() == 1);
}

TEST_CASE("an error that a state machine ignores fails its request") {
  World world;
  world.machine->instead_of_save = [](libraft::SnapshotWriter &writer) {
    (void)writer.write_folder("no-such-folder");
    return Result<void>();
  };
  done(world.group.propose("x"));
  check_failure(world.group.take_snapshot(), Code::save_failed, "no-such-folder");
  world.machine->instead_of_apply = [](libraft::ApplyRequest &request) {
    request.set_result(request.entries().size(), "beyond");
    return Result<void>();
  };
  check_failure(world.group.propose("x"), Code::apply_failed, "no entry at position 1");
}

TEST_CASE("a folder is restored, and read_exactly fails at the end of the state") {
  const std::string from = fresh_directory(), to = fresh_directory();
  std::filesystem::create_directories(from);
  std::ofstream(from + "/file") << "content";
  World world;
  world.machine->instead_of_save = [&](auto &writer) { return writer.write_folder(from); };
  world.machine->instead_of_restore = [&](libraft::SnapshotReader &reader) {
    CHECK(reader.read_folder(to));
    char more[64];
    return reader.read_exactly(more, sizeof more);
  };
  done(world.group.propose("x"));
  done(world.group.take_snapshot());
  done(world.group.stop());
  world.group = ok(world.node.start_group(group_options(), world.machine));
  check_failure(world.group.wait_ready(timeout), Code::restore_failed, "64 bytes too early");
  CHECK(std::filesystem::file_size(to + "/file") == 7);
}

TEST_CASE("a request is answered later at most once, and fails when it is dropped") {
  Gate deferred;
  std::optional<libraft::Later<libraft::ApplyRequest>> later;
  World world;
  world.machine->instead_of_apply = [&](libraft::ApplyRequest &request) {
    later.emplace(request.later());
    deferred.pass();
    return Result<void>();
  };
  auto call = world.group.propose("x");
  REQUIRE(deferred.wait());
  SUBCASE("completed") {
    later->set_result(0, later->entries()[0].data);
    ok(later->complete());
    CHECK(later->complete().error().code() == Code::invalid_handle);
    CHECK(done(std::move(call)).result == "x");
  }
  SUBCASE("failed, with a code that is no failure") {
    ok(later->fail({Code::ok, "too late"}));
    check_failure(std::move(call), Code::apply_failed, "too late");
  }
  SUBCASE("dropped") {
    later.reset();
    check_failure(std::move(call), Code::apply_failed, "without an answer");
  }
}

#if LIBRAFT_EXCEPTIONS
TEST_CASE("whatever is thrown becomes an error with its type and its text") {
  const auto nested = [] {
    try {
      throw std::out_of_range("no seat");
    } catch (...) {
      std::throw_with_nested(std::runtime_error("cannot sit"));
    }
  };
  const std::vector<std::pair<std::function<void()>, std::string>> throwers = {
      {nested, "cannot sit; because of std::out_of_range: no seat"},
      {[] { throw 42; }, "int: not a std::exception"},
      {[] { throw "a text"; }, "char const*: a text"},
      {[] { throw std::string("caf\xe9"); }, "caf?"},
      {[] { libraft::throw_error({Code::busy, "later"}); }, "libraft::UnavailableError: later"},
  };
  for (const auto &thrower : throwers) {
    World world;
    world.machine->instead_of_apply = [&](auto &) {
      thrower.first();
      return Result<void>();
    };
    check_failure(world.group.propose("x"), Code::apply_failed, thrower.second);
  }
}
#endif
