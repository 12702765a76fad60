// The streams of snapshots, and snapshots by fork.
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <bit>
#include <cmath>
#include <csignal>
#include <thread>

#include "harness.hpp"

using namespace testing;
using libraft::SnapshotReader;
using libraft::SnapshotWriter;

namespace {

struct Forking : libraft::ForkingStateMachine {
  Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries()) state += entry.data.text();
    return {};
  }
  Result<void> save_snapshot(SnapshotWriter &writer) override {
    if (state.ends_with("crash")) kill(getpid(), SIGKILL);
    if (state.ends_with("fail")) return libraft::Error(Code::save_failed, "on purpose");
    if (fcntl(descriptor, F_GETFD) >= 0) return libraft::Error(Code::save_failed, "it is open");
    if (state.ends_with("wait")) {
      std::filesystem::create_directory(folder + "/saving");
      while (!std::filesystem::exists(folder + "/may-save")) usleep(1000);
    }
    writer.stream() << state;
    return {};
  }
  Result<void> restore_snapshot(SnapshotReader &reader) override {
    std::getline(reader.stream(), state);
    restored = state;
    return {};
  }

  std::string state, restored, folder;
  int descriptor = -1;
};

struct ForkingWorld {
  explicit ForkingWorld(const std::string &folder)
      : node(ok(libraft::Node::open(node_options(folder)))),
        group(ok(node.start_group(group_options(), machine))) {
    machine->folder = folder;
    done(group.wait_ready(timeout));
  }

  void wait_until_saving() const {
    while (!std::filesystem::exists(machine->folder + "/saving")) std::this_thread::sleep_for(1ms);
  }

  std::shared_ptr<Forking> machine = std::make_shared<Forking>();
  libraft::Node node;
  libraft::Group group;
};

/// Saves a snapshot with `save`, and returns how the next start ends, which calls `restore`.
Result<void> save_and_restore(decltype(Memory::instead_of_save) save,
                              decltype(Memory::instead_of_restore) restore) {
  const libraft::NodeOptions options = node_options();
  {
    World world(options);
    world.machine->instead_of_save = std::move(save);
    done(world.group.propose("a"));
    done(world.group.take_snapshot());
  }
  libraft::Node node = ok(libraft::Node::open(options));
  const auto machine = std::make_shared<Memory>();
  machine->instead_of_restore = std::move(restore);
  return get(ok(node.start_group(group_options(), machine)).wait_ready(timeout));
}

}  // namespace

TEST_CASE("a stream needs no flush, and keeps its order with the other writes and reads") {
  const std::string large(200'000, 'x');
  const auto save = [&](SnapshotWriter &writer) {
    auto later = writer.later();
    writer.stream() << 0.1 + 0.2 << ' ';
    (void)later.write(large);
    later.stream() << 7;
    return later.complete();
  };
  ok(save_and_restore(save, [&](SnapshotReader &reader) {
    double sum = 0;
    int last = 0;
    std::string middle(large.size() + 1, '?');
    reader.stream() >> sum;
    const Result<void> read = reader.read_exactly(std::as_writable_bytes(std::span(middle)));
    reader.stream() >> last;
    CHECK((sum == 0.1 + 0.2 && middle == " " + large && last == 7));
    return read;
  }));
}

TEST_CASE("a stream reads every double that it has written") {
  const std::array reals{-HUGE_VAL, HUGE_VAL, -0.0, 5e-324, -1.5, std::nan(""), -std::nan("")};
  const auto save = [&](SnapshotWriter &writer) {
    for (const double real : reals) writer.stream() << ' ' << real;
    return Result<void>();
  };
  ok(save_and_restore(save, [&](SnapshotReader &reader) {
    for (const double real : reals) {
      double read = 7;
      reader.stream() >> read;
      CHECK(std::bit_cast<std::uint64_t>(read) == std::bit_cast<std::uint64_t>(real));
    }
    return Result<void>();
  }));
}

TEST_CASE("a stream that has failed fails its request") {
  const auto save = [](SnapshotWriter &writer) { return writer.write("no number"); };
  const Result<void> restored = save_and_restore(save, [](SnapshotReader &reader) {
    int number = 0;
    reader.stream() >> number;
    return Result<void>();
  });
  CHECK(restored.error().code() == Code::restore_failed);

  World world;
  world.machine->instead_of_save = [](SnapshotWriter &writer) {
    writer.stream().setstate(std::ios::failbit);
    return Result<void>();
  };
  done(world.group.propose("a"));
  check_failure(world.group.take_snapshot(), Code::save_failed, "stream");
}

// A sanitizer's run-time does not survive a fork of several threads.
#if !defined(__SANITIZE_THREAD__) && !defined(__SANITIZE_ADDRESS__)
TEST_CASE("a forked child saves the state of its moment, while entries are applied") {
  const std::string folder = fresh_directory();
  const std::string large(3'000'000, 'x');
  {
    ForkingWorld world(folder);
    world.machine->descriptor = fcntl(STDERR_FILENO, F_DUPFD, 500);
    done(world.group.propose(large + "wait"));
    auto saved = world.group.take_snapshot();
    world.wait_until_saving();
    done(world.group.propose("more"));
    std::filesystem::create_directory(folder + "/may-save");
    done(std::move(saved));
    close(world.machine->descriptor);
  }
  const ForkingWorld world(folder);
  CHECK((world.machine->restored == large + "wait"));
  CHECK((world.machine->state == large + "waitmore"));
}

TEST_CASE("the stream of a child needs no lock of the global locale") {
  const std::locale before = std::locale::global(std::locale("C.UTF-8"));
  {
    const std::jthread locker([](const std::stop_token &stop) {
      while (!stop.stop_requested()) (void)std::locale();
    });
    ForkingWorld world(fresh_directory());
    for (int round = 0; round < 30; round++) {
      done(world.group.propose("a"));
      done(world.group.take_snapshot());
    }
  }
  std::locale::global(before);
}

TEST_CASE("a child that fails, dies or hangs costs only its snapshot, and is reaped") {
  ForkingWorld world(fresh_directory());
  done(world.group.propose("fail"));
  check_failure(world.group.take_snapshot(), Code::save_failed, "on purpose");
  done(world.group.propose("crash"));
  check_failure(world.group.take_snapshot(), Code::save_failed, "has died");
  done(world.group.propose("wait"));
  auto saved = world.group.take_snapshot();
  world.wait_until_saving();
  done(world.node.close());
  CHECK(!get(std::move(saved)));
  CHECK(waitpid(-1, nullptr, WNOHANG) == -1);
}
#endif
