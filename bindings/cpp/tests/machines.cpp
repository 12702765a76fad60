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

TEST_CASE("a new member links the files of a state on disk") {
  struct Files : libraft::OnDiskStateMachine<int> {
    Result<void> open(libraft::OpenRequest &request) override {
      request.set_opened(0);
      return {};
    }
    Result<void> apply(libraft::ApplyRequest &) override { return {}; }
    Result<void> sync(libraft::SyncRequest &) override { return {}; }
    Result<int> prepare_snapshot() override { return 0; }
    Result<void> save_snapshot(int &, libraft::SnapshotWriter &writer) override {
      return writer.write_folder(folder);
    }
    Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
      Result<void> read = reader.read_folder(folder);
      link_count = std::filesystem::hard_link_count(folder + "/file");
      return read;
    }
    std::string folder = fresh_directory();
    std::uintmax_t link_count = 0;
  };
  const auto from = std::make_shared<Files>(), to = std::make_shared<Files>();
  std::filesystem::create_directories(from->folder);
  std::ofstream(from->folder + "/file") << std::string(100000, 'x');
  libraft::Node node = ok(libraft::Node::open(node_options()));
  libraft::Group group = ok(node.start_group(group_options(), from));
  done(group.wait_ready(timeout));
  // A group of one grows only after a start without its initial member.
  done(group.stop());
  libraft::GroupOptions options = group_options();
  options.initial_members.clear();
  group = ok(node.start_group(options, from));
  done(group.propose("x"));
  done(group.take_snapshot());
  libraft::NodeOptions of_joiner = node_options();
  of_joiner.node_id = 2;
  libraft::Node joiner = ok(libraft::Node::open(of_joiner));
  libraft::Group joining = ok(joiner.start_group(options, to));
  done(group.change_membership({libraft::Change::add_learner(2, ok(joiner.status()).address)}));
  done(joining.wait_ready(timeout));
  CHECK(to->link_count == 2);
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

TEST_CASE("a client with a key proposes and queries, and a failed query stops nothing") {
  Gate deferred;
  std::optional<libraft::Later<libraft::QueryRequest>> later;
  libraft::NodeOptions options = node_options();
  options.credentials.cluster_key = ok(libraft::generate_cluster_key());
  options.tuning["clients_max"] = 2;
  World world(options);
  const std::string key = ok(libraft::generate_client_key(options.credentials.cluster_key,
                                                          options.cluster, "c", "write", 600000));
  const std::chrono::milliseconds briefly(50);
  const libraft::Error error = libraft::Client::connect("nowhere.invalid:1", key, briefly).error();
  CHECK(error.code() == Code::unreachable);
  CHECK(error.message().find("nowhere.invalid:1") != std::string::npos);
  libraft::Client client = ok(libraft::Client::connect(ok(world.node.status()).address, key));
  CHECK(done(client.propose(1, "a", timeout)).result == "!a");
  check_failure(client.query(1, "?", timeout), Code::query_failed, "has no `query`");

  world.machine->instead_of_query = [&](libraft::QueryRequest &request) {
    if (request.data() == "later") {
      later.emplace(request.later());
      deferred.pass();
    } else {
      request.set_result(world.machine->state + request.data().string());
    }
    return Result<void>();
  };
  auto call = client.query(1, "later", timeout);
  REQUIRE(deferred.wait());
  ok(later->fail({Code::busy, "not " + later->data().string()}));
  check_failure(std::move(call), Code::query_failed, "not later");
  CHECK(done(client.propose(1, "b", timeout)).result == "!b");
  CHECK(done(client.query(1, "?", timeout)).result == "ab?");
  CHECK(done(ok(world.node.client()).query(1, "!", timeout)).result == "ab!");

  const auto change = libraft::Change::remove(1);
  CHECK(code_of(client.change_membership(1, {change}, timeout)) == Code::permission_denied);
  done(client.close());
  CHECK(code_of(client.query(1, "?")) == Code::closed);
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
