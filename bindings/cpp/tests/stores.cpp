// The store: conversions, both forms of calls, scoped locks and leases, and watches.
#include <sys/wait.h>
#include <unistd.h>

#include <thread>

#include "harness.hpp"

using namespace testing;
using libraft::Code;
using libraft::Compare;
using libraft::KeyRange;
using libraft::Operation;
using libraft::Relation;
using libraft::Result;

namespace {

libraft::Store open_store(const std::string &directory = fresh_directory()) {
  libraft::GroupOptions options;
  options.initial_members = {{1, "127.0.0.1:0"}};
  options.proposal_timeout = timeout;
  return ok(libraft::Store::open(node_options(directory), options));
}

template <typename Value>
Value done(std::future<Result<Value>> future) {
  return ok(get(std::move(future)));
}

template <typename Value>
Code code_of(std::future<Result<Value>> future) {
  return get(std::move(future)).error().code();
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

void wait_for_watcher(libraft::Store &store) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (done(store.status()).watchers == 0) {
    REQUIRE(std::chrono::steady_clock::now() < deadline);
    std::this_thread::sleep_for(1ms);
  }
}

}  // namespace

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

TEST_CASE("a query selects its range, revision and limit") {
  libraft::Store store = open_store();
  for (const char *key : {"a", "b/1", "b/2", "c"}) {
    done(store.put(key, "x"));
  }
  CHECK(done(store.range(KeyRange::all())).count == 4);
  CHECK(done(store.range(KeyRange::between("a", "b/2"))).count == 2);
  CHECK(done(store.range(KeyRange::starting_at("b/1"))).count == 3);
  libraft::Query query = KeyRange::prefix("b/");
  query.limit = 1;
  query.keys_only = true;
  const libraft::Page page = done(store.range(query));
  REQUIRE(page.items.size() == 1);
  CHECK((page.items[0].key == "b/1" && page.items[0].value.empty()));
  CHECK((page.count == 2 && page.more && page.revision == 5));
  query.revision = 3;
  CHECK(done(store.range(query)).count == 1);
  done(store.compact(4));
  CHECK(code_of(store.range(query)) == Code::compacted);
  CHECK(done(store.delete_range(KeyRange::prefix("b/"))) == 2);
}

TEST_CASE("a transaction compares, and returns the results of one branch") {
  libraft::Store store = open_store();
  done(store.put("a", "1"));
  const libraft::TxnResult result = done(store.txn(
      {Compare::value("a", "2", Relation::less), Compare::exists("a"), Compare::absent("b"),
       Compare::mod_revision("a", 2), Compare::lease("a", 7, Relation::not_equal)},
      {Operation::put("b", "x"), Operation::get("b"), Operation::increment("n", -4),
       Operation::delete_key("a")}));
  CHECK((result.succeeded && result.revision == 3));
  REQUIRE(result.results.size() == 4);
  CHECK(result.results[0].kind == libraft::OperationKind::put);
  REQUIRE(result.results[1].page.items.size() == 1);
  CHECK(result.results[1].page.items[0].value == "x");
  CHECK((result.results[2].value == -4 && result.results[3].deleted == 1));
  CHECK(!done(store.txn({Compare::exists("a")}, {}, {Operation::put("c", "else")})).succeeded);
  CHECK(done(store.get("c")));
}

TEST_CASE("an empty expected value or idempotency key is not a missing one") {
  libraft::Store store = open_store();
  CHECK(!done(store.compare_and_set("a", libraft::bytes_view(), "x")));
  CHECK(done(store.compare_and_set("a", std::nullopt, "")));
  CHECK(!done(store.compare_and_set("a", std::nullopt, "x")));
  CHECK(done(store.compare_and_set("a", "", "x")));
  CHECK(done(store.increment("n", 5, "request-1")) == 5);
  CHECK(done(store.increment("n", 5, "request-1")) == 5);
  CHECK(code_of(store.increment("n", 5, libraft::bytes_view())) == Code::invalid_argument);
  CHECK(code_of(store.put({nullptr, 8}, "x")) == Code::invalid_argument);
  CHECK(code_of(libraft::Store().get("a")) == Code::invalid_argument);
}

TEST_CASE("a callback gets the result of a call of a store, and cannot block") {
  std::promise<Code> blocked;
  libraft::Store store = open_store();
  ok(store.increment("n", 3, {}, [&, owned = std::make_unique<int>(3)](Result<std::int64_t> sum) {
    blocked.set_value(sum && *sum == *owned ? store.wait_ready(timeout).error().code() : Code::ok);
  }));
  CHECK(get(blocked.get_future()) == Code::would_deadlock);
  CHECK(libraft::Store().get("a", [](auto) {}).error().code() == Code::invalid_argument);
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
    options.timeout = 1ms;
    CHECK(code_of(store.lock("job", options)) == Code::timeout);
    wait_for_contenders(store, 1);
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

TEST_CASE("assigning to a lock releases the one that it held") {
  libraft::Store store = open_store();
  libraft::Lock lock = done(store.lock("one"));
  lock = done(store.lock("two"));
  CHECK(!done(store.holder("one")));
  CHECK(done(store.holder("two")).value_or(libraft::Item()).create_revision == lock.token());
}

TEST_CASE("a lock call that is cancelled or abandoned leaves the queue") {
  libraft::Store store = open_store();
  libraft::Lock lock = done(store.lock("job"));
  libraft::Store other = ok(store.cancellable());
  auto cancelled = other.lock("job");
  (void)store.lock("job");
  wait_for_contenders(store, 3);
  other.cancel();
  CHECK(code_of(std::move(cancelled)) == Code::stopped);
  other = {};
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
    done(store.put("a", "x", lease));
    CHECK(code_of(store.put("a", "y", libraft::Lease())) == Code::lease_lost);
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
  libraft::Watch watch = ok(store.watch(KeyRange::key("a")));
  libraft::Lease lease = done(store.lease(1h));
  done(store.put("a", "x", lease));
  ok(store.revision([owned = std::move(lease)](auto) mutable { owned = {}; }));
  REQUIRE(watch.next(timeout));
  const auto deleted = watch.next(timeout);
  REQUIRE(deleted);
  CHECK(ok(*deleted).kind == libraft::StoreEventKind::deletion);
}

TEST_CASE("a loop over a watch can be left and begun again without a gap") {
  libraft::Store store = open_store();
  done(store.put("k/0", "before"));
  libraft::Watch watch = ok(store.watch(KeyRange::prefix("k/")));
  CHECK(!watch.next(0ms));
  done(store.txn({}, {Operation::put("k/0", "after"), Operation::put("k/1", "new")}));
  done(store.delete_key("k/0"));
  std::string seen;
  for (const std::uint64_t complete : {2u, 3u, 4u}) {
    for (const Result<libraft::StoreEvent> &event : watch) {
      seen += event->key() + "=" + event->value() + "@" + std::to_string(event->revision()) + "<" +
              (event->previous ? event->previous->value : "-") + " ";
      break;
    }
    CHECK(watch.revision() == complete);
  }
  CHECK(seen == "k/0=after@3<before k/1=new@3<- k/0=@4<after ");
}

TEST_CASE("closing a watch ends a loop on another thread") {
  libraft::Store store = open_store();
  libraft::Watch watch = ok(store.watch(KeyRange::all()));
  Gate seen;
  auto loop = std::async(std::launch::async, [&] {
    for (const auto &event : watch) {
      (void)event;
      seen.pass();
    }
  });
  done(store.put("a", "x"));
  REQUIRE(seen.wait());
  wait_for_watcher(store);
  watch.close();
  CHECK(loop.wait_for(timeout) == std::future_status::ready);
  CHECK(seen.passed() == 1);
  CHECK(done(store.status()).watchers == 0);
  ok(store.close());
}

TEST_CASE("a watch yields the error that ends it") {
  libraft::Store store = open_store();
  done(store.put("a", "1"));
  done(store.compact(done(store.put("a", "2"))));
  libraft::Watch behind = ok(store.watch(KeyRange::all(), 1));
  libraft::Watch current = ok(store.watch(KeyRange::all()));
  std::vector<Code> codes;
  for (const auto &event : behind) {
    codes.push_back(event.error().code());
  }
  ok(store.close());
  for (const auto &event : current) {
    codes.push_back(event.error().code());
  }
  CHECK(codes == std::vector<Code>{Code::compacted, Code::closed});
}

TEST_CASE("the progress of other keys does not end a watch") {
  libraft::Node node = ok(libraft::Node::open(node_options(fresh_directory())));
  libraft::Store store = ok(node.start_store(group_options(node)));
  libraft::Watch watch = ok(store.watch(KeyRange::key("quiet")));
  auto next = std::async(std::launch::async, [&] { return watch.next(); });
  wait_for_watcher(store);
  const std::uint64_t newest = done(store.put("busy", "x"));
  ok(node.close());  // the store reports its progress first, and then the error
  const auto error = get(std::move(next));
  CHECK((error && !*error));
  CHECK(watch.revision() == newest);
}

TEST_CASE("a store on the program's node reports its state, also to one that is attached") {
  const std::string directory = fresh_directory();
  libraft::Node node = ok(libraft::Node::open(node_options(directory)));
  libraft::Store store = ok(node.start_store(group_options(node)));
  ok(store.wait_ready(timeout));
  CHECK(ok(ok(store.group()).status()).group_id == 1);
  libraft::Store attached = ok(libraft::Store::attach(directory));
  CHECK(attached.group().error().code() == Code::not_found);
  libraft::Limits limits;
  limits.history = 7min;
  ok(attached.set_limits(limits));
  done(attached.put("a", "x"));
  const libraft::StoreStatus status = done(store.status());
  CHECK((status.revision == 2 && status.keys == 1));
  CHECK((status.limits.history == 7min && status.limits.quota_bytes == 1u << 30));
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!done(attached.health()).healthy) {
    REQUIRE(std::chrono::steady_clock::now() < deadline);
    std::this_thread::sleep_for(1ms);
  }
  CHECK(done(attached.metrics()).find("libraft_group") != std::string::npos);
  std::promise<bool> closed;
  ok(store.close_async([&](const Result<void> &result) { closed.set_value(result.has_value()); }));
  CHECK(get(closed.get_future()));
}

TEST_CASE("destroying a store releases its directory, even if a lock and a watch outlive it") {
  const std::string directory = fresh_directory();
  libraft::Store store = open_store(directory);
  const libraft::Lock lock = done(store.lock("job"));
  const libraft::Watch watch = ok(store.watch(KeyRange::all()));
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
    const bool worked = store.put("from", "child").get() && lock.valid_for() == 0ms;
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
