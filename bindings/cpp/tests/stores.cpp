// The store: conversions, scoped locks and leases, and watches.
#include <sys/wait.h>
#include <unistd.h>

#include <thread>

#include "harness.hpp"

using namespace testing;
using libraft::Compare;
using libraft::KeyRange;
using libraft::Operation;

namespace {

libraft::Store open_store(const std::string &directory = fresh_directory()) {
  return ok(libraft::Store::open(node_options(directory), group_options()));
}

/// Returns once the lock "job" has this many keys: its holder's, and those of the waiters.
void wait_for_contenders(libraft::Store &store, std::uint64_t count) {
  for (;;) {
    const libraft::Page page = done(store.range(KeyRange::prefix("job/")));
    if (page.count == count) {
      return;
    }
    REQUIRE(!done(store.changes(KeyRange::prefix("job/"), page.revision, timeout)).events.empty());
  }
}

}  // namespace

TEST_CASE("a client reads a store with a key that allows no more") {
  libraft::NodeOptions options = node_options(fresh_directory());
  options.credentials.cluster_key = ok(libraft::generate_cluster_key());
  options.tuning["clients_max"] = 1;
  libraft::Store store = ok(libraft::Store::open(options, group_options()));
  done(store.put("a", "b"));
  const std::string key = ok(libraft::generate_client_key(options.credentials.cluster_key,
                                                          options.cluster, "c", "read", 600000));
  const std::string address = ok(ok(store.group()).members()).at(0).address;
  libraft::Store client = ok(libraft::Store::connect(address, key));
  CHECK(done(client.get("a")).value_or(libraft::Item()).value == "b");
}

TEST_CASE("keys and values of a store may hold any bytes") {
  libraft::Store store = open_store();
  const std::string key("a\0\xff", 3);
  const std::vector<std::uint8_t> value{0, 1, 255};
  CHECK(done(store.put(key, "old")) == 2);
  CHECK(done(store.put(key, value)) == 3);
  const libraft::Item item = done(store.get(key)).value_or(libraft::Item());
  CHECK(item.key == key);
  CHECK(item.value == std::string("\0\1\xff", 3));
  CHECK((item.create_revision == 2 && item.mod_revision == 3 && item.version == 2));
  CHECK(!done(store.get("a")));
  CHECK(done(store.delete_key(key)));
  CHECK(!done(store.delete_key(key)));
}

TEST_CASE("a full store is ready, and reports its problem") {
  libraft::Store store = open_store();
  done(store.set_limits({{"quota_bytes", 4096}}));
  done(store.put("a", std::string(3000, 'a')));
  CHECK(code_of(store.put("b", std::string(3000, 'b'))) == libraft::Code::quota_exceeded);
  libraft::Health health;
  while (health.problems.empty()) {
    health = done(store.health());
  }
  CHECK(health.problems[0].kind == libraft::ProblemKind::store_full);
  CHECK((done(store.ready()) && !health.healthy));
}

TEST_CASE("an empty expected value or idempotency key is not a missing one") {
  libraft::Store store = open_store();
  CHECK(!done(store.compare_and_set("a", libraft::bytes_view(), "x")));
  CHECK(done(store.compare_and_set("a", std::nullopt, "")));
  CHECK(!done(store.compare_and_set("a", std::nullopt, "x")));
  CHECK(done(store.compare_and_set("a", "", "x")));
  CHECK(done(store.increment("n", 5, {"request-1"})) == 5);
  CHECK(done(store.increment("n", 5, {"request-1"})) == 5);
  CHECK(code_of(store.increment("n", 5, {""})) == Code::invalid_argument);
  CHECK(code_of(store.put({nullptr, 8}, "x")) == Code::invalid_argument);
  CHECK(code_of(libraft::Store().get("a")) == Code::invalid_argument);
}

TEST_CASE("a lock is released when its scope ends, and its guard then fails") {
  libraft::Store store = open_store();
  std::vector<Compare> guard;
  {
    libraft::LockOptions options;
    options.value = "me";
    const libraft::Lock lock = done(store.lock("job", options));
    const libraft::Item holder = done(store.holder("job")).value_or(libraft::Item());
    CHECK((holder.key == lock.key() && holder.value == "me"));
    CHECK((holder.create_revision == lock.token() && holder.lease == lock.lease_id()));
    CHECK(!done(store.try_lock("job")));
    guard.push_back(lock.guard());
    CHECK(done(store.txn(guard, {Operation::put("owned", "x", lock)})).succeeded);
  }
  CHECK(!done(store.get("owned")));
  CHECK(!done(store.txn(guard, {})).succeeded);
  std::optional<libraft::Lock> next = done(store.try_lock("job"));
  REQUIRE(next);
  auto lost = next->lost();
  CHECK(done(next->unlock()));
  CHECK(!done(next->unlock()));
  done(std::move(lost));
}

TEST_CASE("a call gives its lock only once, and assigning to a lock releases it") {
  libraft::Store store = open_store();
  auto call = store.lock("one", {}, timeout);
  libraft::Lock lock = ok(call.get());
  CHECK(call.get().error().code() == Code::invalid_argument);
  lock = done(store.lock("two"));
  CHECK(!done(store.holder("one")));
  CHECK(done(store.holder("two")).value_or(libraft::Item()).create_revision == lock.token());
}

TEST_CASE("a lock call that is cancelled or abandoned leaves the queue") {
  libraft::Store store = open_store();
  libraft::Lock lock = done(store.lock("job"));
  auto cancelled = store.lock("job");
  (void)store.lock("job");
  wait_for_contenders(store, 3);
  cancelled.cancel();
  CHECK(code_of(std::move(cancelled)) == Code::cancelled);
  wait_for_contenders(store, 2);
  lock = {};
  wait_for_contenders(store, 0);
}

TEST_CASE("a lease is revoked when its scope ends, unless it is abandoned") {
  libraft::Store store = open_store();
  std::uint64_t abandoned = 0;
  {
    libraft::Lease lease = done(store.lease(1h, libraft::Renewal::manual));
    libraft::Lease other = done(store.lease(2h));
    done(store.put("a", "x", {lease}));
    CHECK(code_of(store.put("a", "y", {libraft::Lease()})) == Code::lease_lost);
    done(lease.renew());
    CHECK((lease.ttl() == 1h && lease.valid_for() > 30min));
    const libraft::LeaseInfo info = done(store.lease_info(lease)).value_or(libraft::LeaseInfo());
    CHECK((info.id == lease.id() && info.ttl == 1h && info.keys == std::vector<std::string>{"a"}));
    auto lost = other.lost();
    abandoned = other.id();
    other.abandon();
    done(std::move(lost));
  }
  CHECK(!done(store.get("a")));
  CHECK(done(store.leases()) == std::vector<std::uint64_t>{abandoned});
  CHECK(done(store.renew_lease(abandoned)) == 2h);
  done(store.revoke_lease(abandoned));
  CHECK(!done(store.lease_info(abandoned)));
  CHECK(done(store.leases()).empty());
}

TEST_CASE("a lease that is destroyed in a callback is revoked") {
  libraft::Store store = open_store();
  libraft::Watch watch = done(store.watch(KeyRange::key("a")));
  libraft::Lease lease = done(store.lease(1h));
  done(store.put("a", "x", {lease}));
  ok(store.revision([owned = std::move(lease)](auto) mutable { owned = {}; }).accepted());
  REQUIRE(watch.next(timeout));
  CHECK(ok(watch.next(timeout)).kind == libraft::StoreEventKind::deletion);
}

TEST_CASE("a loop over a watch can be left and begun again without a gap") {
  libraft::Store store = open_store();
  done(store.put("k/0", "before"));
  libraft::Watch watch = done(store.watch(KeyRange::prefix("k/")));
  CHECK(watch.next(0ms).error().code() == Code::timeout);
  done(store.txn({}, {Operation::put("k/0", "after"), Operation::put("k/1", "new")}));
  done(store.delete_key("k/0"));
  std::string seen;
  for (const std::uint64_t complete : {2u, 3u, 4u}) {
    for (const Result<libraft::StoreEvent> &event : watch) {
      const libraft::Item &item = event->item;
      seen += item.key + "=" + item.value + "@" + std::to_string(item.mod_revision) + "<" +
              (event->previous ? event->previous->value : "-") + " ";
      break;
    }
    CHECK(ok(watch.revision()) == complete);
  }
  CHECK(seen == "k/0=after@3<before k/1=new@3<- k/0=@4<after ");
}

TEST_CASE("a loop over a watch ends after a final error, or when another thread closes it") {
  libraft::Store store = open_store();
  done(store.put("a", "1"));
  done(store.compact(done(store.put("a", "2"))));
  std::vector<Code> codes;
  for (const auto &event : done(store.watch(KeyRange::all(), {1}))) {
    codes.push_back(event.error().code());
  }
  CHECK(codes == std::vector<Code>{Code::compacted});

  libraft::Watch watch = done(store.watch(KeyRange::all()));
  Gate seen;
  std::thread loop([&] {
    for ([[maybe_unused]] const auto &event : watch) {
      seen.pass();
    }
  });
  done(store.put("a", "3"));
  CHECK(seen.wait());
  watch.close();
  loop.join();
  CHECK(seen.passed() == 1);
}

TEST_CASE("destroying a store releases its directory, even if a lock and a watch outlive it") {
  const std::string directory = fresh_directory();
  libraft::Store store = open_store(directory);
  const libraft::Lock lock = done(store.lock("job"));
  const libraft::Watch watch = done(store.watch(KeyRange::all()));
  store = {};
  done(lock.lost());
  CHECK(libraft::Node::open(node_options(directory)));
}

TEST_CASE("a forked child uses the store, and its destructors leave the parent's lock alone") {
  libraft::Store store = open_store();
  libraft::Lock lock = done(store.lock("job"));
  const pid_t child = fork();
  if (child == 0) {
    alarm(300);
    const bool worked = store.put("from", "child").get() && lock.valid_for() == 0ms &&
                        !store.txn({lock.guard()}, {}).get() && !store.put("a", "x", {lock}).get();
    lock = {};
    store = {};
    _exit(worked ? 0 : 1);
  }
  int status = -1;
  REQUIRE(waitpid(child, &status, 0) == child);
  CHECK(status == 0);
  CHECK(done(store.get("from")));
  CHECK(done(store.txn({lock.guard()}, {})).succeeded);
}
