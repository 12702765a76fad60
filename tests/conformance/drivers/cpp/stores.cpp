#include "stores.hpp"

#include <cstdlib>

namespace driver {

namespace {

using libraft::Compare;
using libraft::KeyRange;
using libraft::Operation;
using libraft::Result;
using std::to_string;
using std::chrono::milliseconds;

/// The words that `describe` gives for the value of a result, or its error.
template <typename Value, typename Describe>
Result<Words> answered(Result<Value> result, Describe describe) {
  return result ? Result<Words>(describe(*std::move(result))) : result.error();
}
Result<Words> answered(const Result<void> &result) {
  return result ? Result<Words>(Words()) : result.error();
}

/// Describes a number or a flag as `name=`.
auto as(const char *name) {
  return [name](auto value) { return Words().add(name, to_string(value)); };
}

std::uint64_t number(const std::string &text) {
  return std::strtoull(text.c_str(), nullptr, 10);
}
std::int64_t amount(const std::string &text) {
  return std::strtoll(text.c_str(), nullptr, 10);
}

std::optional<std::string> optional_bytes(const Request &request, const std::string &name) {
  return request.find(name) == nullptr ? std::nullopt : std::optional(request.bytes(name));
}

KeyRange range(const Request &request) {
  if (request.find("key") != nullptr) {
    return KeyRange::key(request.bytes("key"));
  }
  if (request.find("prefix") != nullptr) {
    return KeyRange::prefix(request.bytes("prefix"));
  }
  return request.find("end") == nullptr
             ? KeyRange::starting_at(request.bytes("start"))
             : KeyRange::between(request.bytes("start"), request.bytes("end"));
}

std::string word(const libraft::Item &item) {
  return hex(item.key) + ":" + hex(item.value) + ":" + to_string(item.create_revision) + ":" +
         to_string(item.mod_revision) + ":" + to_string(item.version) + ":" + to_string(item.lease);
}

std::string word(const libraft::OperationResult &result) {
  switch (result.kind) {
    case libraft::OperationKind::get:
      return "get:" + to_string(result.page.count) + ":" +
             (result.page.items.empty() ? "-" : hex(result.page.items[0].value));
    case libraft::OperationKind::deletion:
      return "delete:" + to_string(result.count);
    case libraft::OperationKind::increment:
      return "increment:" + to_string(result.value);
    default:
      return "put";
  }
}

template <typename Element>
std::string list(const std::vector<Element> &elements) {
  std::string text;
  for (const Element &element : elements) {
    text += (text.empty() ? "" : ",") + word(element);
  }
  return text.empty() ? "-" : text;
}

Compare compare(const std::string &text) {
  using libraft::Relation;
  std::vector<std::string> fields = split(text, ':');
  fields.resize(4);
  const std::string key = unhex(fields[0]), &field = fields[1];
  const Relation relation = fields[2] == "equal"       ? Relation::equal
                            : fields[2] == "not_equal" ? Relation::not_equal
                            : fields[2] == "less"      ? Relation::less
                                                       : Relation::greater;
  const std::uint64_t operand = number(fields[3]);
  return field == "value"             ? Compare::value(key, unhex(fields[3]), relation)
         : field == "version"         ? Compare::version(key, operand, relation)
         : field == "create_revision" ? Compare::create_revision(key, operand, relation)
         : field == "mod_revision"    ? Compare::mod_revision(key, operand, relation)
                                      : Compare::lease(key, operand, relation);
}

Operation operation(const std::string &text) {
  std::vector<std::string> fields = split(text, ':');
  fields.resize(4);
  const std::string &verb = fields[0], key = unhex(fields[1]);
  return verb == "get"             ? Operation::get(key)
         : verb == "get_prefix"    ? Operation::range(KeyRange::prefix(key))
         : verb == "put"           ? Operation::put(key, unhex(fields[2]), number(fields[3]))
         : verb == "delete"        ? Operation::delete_key(key)
         : verb == "delete_prefix" ? Operation::delete_range(KeyRange::prefix(key))
                                   : Operation::increment(key, amount(fields[2]));
}

template <typename Part>
std::vector<Part> parts(const Request &request, const std::string &name,
                        Part (*parse)(const std::string &)) {
  std::vector<Part> parsed;
  if (request.find(name) != nullptr) {
    for (const std::string &text : request.list(name)) {
      parsed.push_back(parse(text));
    }
  }
  return parsed;
}

Result<Words> on_keys(const Request &request, libraft::Store &store) {
  const std::string &command = request.command, key = request.bytes("key");
  const std::string value = request.bytes("value");
  const libraft::WriteOptions once{optional_bytes(request, "idempotency_key")};
  if (command == "store_put") {
    const libraft::PutOptions options{request.number("lease"), once.idempotency_key};
    return answered(store.put(key, value, options, request.timeout()).get(), as("revision"));
  }
  if (command == "store_get") {
    return answered(store.get(key, request.timeout()).get(), [](const auto &item) {
      return item ? Words().add("found", 1).add("item", word(*item)) : Words().add("found", "0");
    });
  }
  if (command == "store_range") {
    libraft::RangeOptions query;
    query.revision = request.number("revision");
    query.limit = request.number("limit");
    query.keys_only = request.is_on("keys_only");
    query.count = request.is_on("count");
    query.local = request.is_on("local");
    return answered(store.range(range(request), query).get(), [](const libraft::Page &page) {
      return Words()
          .add("count", page.count)
          .add("more", page.more)
          .add("revision", page.revision)
          .add("items", list(page.items));
    });
  }
  if (command == "store_delete") {
    return request.find("key") != nullptr
               ? answered(store.delete_key(key, once).get(), as("deleted"))
               : answered(store.delete_range(range(request), once).get(), as("deleted"));
  }
  if (command == "store_increment") {
    return answered(store.increment(key, amount(request.text("amount")), once).get(), as("value"));
  }
  if (command == "store_compare_and_set") {
    const std::optional<std::string> expected = optional_bytes(request, "expected");
    return answered(store.compare_and_set(key, expected, value, once).get(), as("succeeded"));
  }
  return invalid_request("there is no command '" + command + "'");
}

Words describe(const libraft::StoreStatus &status) {
  return Words()
      .add("revision", status.revision)
      .add("compacted_revision", status.compacted_revision)
      .add("keys", status.keys)
      .add("leases", status.leases)
      .add("watchers", status.watchers)
      .add("quota_bytes", status.limits.quota_bytes);
}

}  // namespace

Result<Words> Stores::execute(const Request &request, libraft::Node *node) {
  if (request.command == "store_open" || request.command == "store_start") {
    return open(request, node);
  }
  for (const char *verb : {"next", "renew", "revoke", "unlock", "valid", "lost"}) {
    if (request.command == std::string("store_") + verb) {
      return on_object(request);
    }
  }
  const auto store = stores_.find(request.text("node"));
  return store ? on_store(request, *store) : invalid_request("there is no such store here");
}

Result<Words> Stores::open(const Request &request, libraft::Node *node) {
  libraft::GroupOptions group;
  group.group_id = request.number("group");
  for (const std::string &member : request.list("members")) {
    const auto [node_id, address] = cut(member, '@');
    group.initial_members.push_back({number(node_id), address});
  }
  request.set("proposal_timeout_ms", group.proposal_timeout);
  const auto add = [&](libraft::Store store) {
    stores_.add(request.text("node"), std::move(store));
    return Words();
  };
  if (request.command == "store_start") {
    return node ? answered(node->start_store(group), add)
                : invalid_request("there is no such node here");
  }
  libraft::NodeOptions options;
  options.cluster = request.text("cluster");
  options.node_id = request.number("node");
  options.directory = request.bytes("directory");
  options.tuning = request.tuning({"tick_ms", "election_ticks", "heartbeat_ticks"});
  return answered(libraft::Store::open(options, group), add);
}

Result<Words> Stores::on_store(const Request &request, libraft::Store &store) {
  const std::string &command = request.command;
  if (command == "store_ready") {
    return answered(store.wait_ready(request.timeout()).get());
  }
  if (command == "store_close") {
    return answered(store.close().get());
  }
  if (command == "store_compact") {
    return answered(store.compact(request.number("revision")).get());
  }
  if (command == "store_status") {
    return answered(store.status().get(), describe);
  }
  if (command == "store_set_quota") {
    return answered(store.set_limits(request.tuning({"quota_bytes"})).get());
  }
  if (command == "store_watch") {
    auto started = store.watch(range(request), {request.number("after")});
    return answered(started.get(), [&](libraft::Watch watch) {
      watches_.add(request.text("name"), std::move(watch));
      return Words();
    });
  }
  if (command == "store_lease") {
    using libraft::Renewal;
    const Renewal renewal = request.is_on("auto_renew") ? Renewal::automatic : Renewal::manual;
    auto granted = store.lease(milliseconds(request.number("ttl_ms")), renewal);
    return answered(granted.get(), [&](libraft::Lease lease) {
      const std::uint64_t id = lease.id();
      leases_.add(request.text("name"), std::move(lease));
      return Words().add("id", id);
    });
  }
  if (command == "store_holder") {
    return answered(store.holder(request.bytes("lock")).get(), [](const auto &item) {
      Words words = Words().add("found", item.has_value());
      if (item) {
        words.add("token", item->create_revision).add("value", hex(item->value));
      }
      return words;
    });
  }
  if (command == "store_lock" || command == "store_try_lock") {
    return lock(request, store);
  }
  return command == "store_txn" ? txn(request, store) : on_keys(request, store);
}

Result<Words> Stores::txn(const Request &request, libraft::Store &store) {
  std::vector<Compare> compares = parts(request, "compares", compare);
  if (request.find("guard") != nullptr) {
    const auto held = locks_.find(request.text("guard"));
    if (!held) {
      return invalid_request("there is no such lock here");
    }
    compares.push_back(held->guard());
  }
  const libraft::WriteOptions once{optional_bytes(request, "idempotency_key")};
  auto executed = store.txn(compares, parts(request, "then", operation),
                            parts(request, "otherwise", operation), once);
  return answered(executed.get(), [](const libraft::TxnResult &done) {
    return Words()
        .add("succeeded", done.succeeded)
        .add("revision", done.revision)
        .add("results", list(done.results));
  });
}

Result<Words> Stores::lock(const Request &request, libraft::Store &store) {
  libraft::LockOptions options;
  options.value = request.bytes("value");
  request.set("ttl_ms", options.ttl);
  const auto add = [&](libraft::Lock held) {
    const Words words = Words().add("token", held.token()).add("lease", held.lease_id());
    locks_.add(request.text("name"), std::move(held));
    return words;
  };
  if (request.command == "store_lock") {
    return answered(store.lock(request.bytes("lock"), options, request.timeout()).get(), add);
  }
  return answered(store.try_lock(request.bytes("lock"), options).get(), [&](auto held) {
    return (held ? add(*std::move(held)) : Words()).add("acquired", held.has_value());
  });
}

Result<Words> Stores::on_object(const Request &request) {
  const std::string &command = request.command, name = request.text("name");
  const auto lease = leases_.find(name);
  const auto held = locks_.find(name);
  if (const auto watch = watches_.find(name); watch && command == "store_next") {
    return answered(watch->next(), [](const libraft::StoreEvent &event) {
      return Words()
          .add("kind", event.kind == libraft::StoreEventKind::put ? "put" : "delete")
          .add("item", word(event.item))
          .add("previous", event.previous ? word(*event.previous) : "-");
    });
  }
  if (lease && (command == "store_renew" || command == "store_revoke")) {
    return answered((command == "store_renew" ? lease->renew() : lease->revoke()).get());
  }
  if (held && command == "store_unlock") {
    return answered(held->unlock().get(), as("was_valid"));
  }
  if ((lease || held) && command == "store_valid") {
    return as("valid")((held ? held->valid_for() : lease->valid_for()).count() > 0);
  }
  if ((lease || held) && command == "store_lost") {
    return answered((held ? held->lost() : lease->lost()).get());
  }
  return invalid_request("there is no such command or name here");
}

}  // namespace driver
