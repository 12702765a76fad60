#include "host.hpp"

#include <cstdlib>
#include <thread>

#include "queries.hpp"

namespace driver {

namespace {

std::atomic<std::uint64_t> logged{0};

/// Runs the command and answers it on a new thread.
template <typename Body>
void spawn(const Request &request, Body body) {
  std::thread([id = request.id, body]() mutable { answer(id, body()); }).detach();
}

/// The answer to a call that completes with an index, with nothing, or with both and a result.
libraft::Result<Words> to_words(const libraft::Result<libraft::Applied> &applied) {
  if (!applied) {
    return applied.error();
  }
  return Words()
      .add("index", applied->index)
      .add("term", applied->term)
      .add("result", hex(applied->result));
}
libraft::Result<Words> to_words(const libraft::Result<std::uint64_t> &index) {
  return index ? libraft::Result<Words>(Words().add("index", *index)) : index.error();
}
libraft::Result<Words> to_words(const libraft::Result<void> &nothing) {
  return nothing ? libraft::Result<Words>(Words()) : nothing.error();
}

/// Makes a call in the requested form, and answers with its result. `start` gets its last argument.
template <typename T, typename Start>
void make(const Request &request, bool blocks, Start start) {
  if (blocks) {
    return spawn(request, [call = std::make_shared<libraft::Call<T>>(start(request.timeout()))] {
      return to_words(call->get());
    });
  }
  const auto reply = [id = request.id](libraft::Result<T> result) { answer(id, to_words(result)); };
  const auto accepted = start(libraft::How<T>(request.timeout(), reply)).accepted();
  if (!accepted) {
    answer(request.id, accepted);
  }
}

std::optional<std::uint64_t> optional_number(const Request &request, const std::string &name) {
  return request.find(name) != nullptr ? std::optional(request.number(name)) : std::nullopt;
}

libraft::ProposeOptions propose_options(const Request &request) {
  libraft::ProposeOptions options;
  if (request.find("idempotency_key") != nullptr) {
    options.idempotency_key = request.bytes("idempotency_key");
  }
  options.idempotent = request.is_on("idempotent");
  options.expected_term = optional_number(request, "expected_term");
  return options;
}

libraft::Result<std::vector<libraft::Change>> steps(const Request &request) {
  using libraft::ChangeKind;
  static const std::map<std::string, ChangeKind> kinds = {
      {"add_learner", ChangeKind::add_learner}, {"add_voter", ChangeKind::add_voter},
      {"promote", ChangeKind::promote},         {"demote", ChangeKind::demote},
      {"remove", ChangeKind::remove},           {"set_address", ChangeKind::set_address},
  };
  std::vector<libraft::Change> changes;
  for (const std::string &step : request.list("steps")) {
    const auto [verb, operand] = cut(step, ':');
    const auto [node_id, address] = cut(operand, '@');
    const auto kind = kinds.find(verb);
    if (kind == kinds.end()) {
      return invalid_request("there is no step '" + verb + "'");
    }
    changes.push_back({kind->second, std::strtoull(node_id.c_str(), nullptr, 10), address});
  }
  return changes;
}

libraft::Result<void> set_log(const std::string &name) {
  static const std::string names[] = {"off", "error", "warn", "info", "debug", "trace"};
  for (std::int32_t level = 0; level < 6; ++level) {
    if (names[level] == name) {
      return libraft::set_log_callback(static_cast<libraft::LogLevel>(level),
                                       [](const libraft::LogRecord &) { ++logged; });
    }
  }
  return invalid_request("there is no level '" + name + "'");
}

}  // namespace

void Host::serve(const Request &request) {
  const std::string &command = request.command;
  if (command == "open") {
    spawn(request, [this, request] { return open(request); });
  } else if (command.rfind("store_", 0) == 0) {
    spawn(request, [this, request, found = node(request).value_or(nullptr)] {
      return stores_.execute(request, found.get());
    });
  } else if (command == "query" || command.rfind("watch", 0) == 0) {
    spawn(request, [request, found = started(request)] {
      return found ? execute_query(request, *found->group) : found.error();
    });
  } else if (command == "close") {
    close(request);
  } else if (command == "close_in_callback") {
    close_in_callback(request);
  } else if (command == "propose" || command == "propose_batch" || command == "read_index" ||
             command == "read" || command == "take_snapshot" || command == "change_membership" ||
             command == "transfer_leadership" || command == "wait_ready" ||
             command == "wait_for_room" || command == "stop") {
    call(request);
  } else {
    answer(request.id, at_once(request));
  }
}

libraft::Result<Words> Host::at_once(const Request &request) {
  const std::string &command = request.command;
  if (command == "version") {
    return Words().add("version", libraft::version());
  }
  if (command == "destroyed") {
    return Words().add("count", destroyed.load());
  }
  if (command == "log") {
    return to_words(set_log(request.text("level")));
  }
  if (command == "logged") {
    return Words().add("count", logged.load());
  }
  const libraft::Result<Node> node = this->node(request);
  if (!node) {
    return node.error();
  }
  if (command == "node_status") {
    return describe(**node);
  }
  if (command == "start_group") {
    return start_group(request);
  }
  const libraft::Result<Started> started = this->started(request);
  if (!started) {
    return started.error();
  }
  if (command == "group_status") {
    return describe(*started->group);
  }
  if (command == "members") {
    return describe_members(*started->group);
  }
  if (command == "dump") {
    const Ledger ledger = started->machine->ledger();
    return Words()
        .add("applied", ledger.applied)
        .add("count", ledger.count)
        .add("hash", ledger.hash)
        .add("keys", ledger.items.size());
  }
  if (command == "events") {
    return to_words(set_events(request));
  }
  if (command == "wake_at") {
    const auto time_ms = optional_number(request, "time_ms");
    return to_words(libraft::experimental::wake_at(*started->group, time_ms));
  }
  if (command == "machine") {
    return to_words(set_machine(request));
  }
  return command == "misuse" ? misuse(request)
                             : invalid_request("there is no command '" + command + "'");
}

libraft::Result<Words> Host::open(const Request &request) {
  libraft::NodeOptions options;
  options.cluster = request.text("cluster");
  options.node_id = request.number("node");
  options.directory = request.bytes("directory");
  options.listen_address = request.bytes("listen");
  options.advertised_address = request.bytes("advertise");
  options.tuning =
      request.tuning({"tick_ms", "election_ticks", "heartbeat_ticks", "segment_bytes"});
  options.insecure_transport = request.is_on("insecure");
  libraft::Result<libraft::Node> opened = libraft::Node::open(options);
  if (!opened) {
    return opened.error();
  }
  auto node = std::make_shared<libraft::Node>(*std::move(opened));
  const libraft::Result<libraft::NodeStatus> status = node->status();
  const std::lock_guard<std::mutex> lock(mutex_);
  nodes_[options.node_id] = node;
  return Words().add("address", hex(status ? status->address : std::string()));
}

libraft::Result<Words> Host::start_group(const Request &request) {
  libraft::GroupOptions options;
  options.group_id = request.number("group");
  options.machine_version = request.number("machine_version");
  for (const std::string &member : request.list("members")) {
    const auto [node_id, address] = cut(member, '@');
    options.initial_members.push_back({std::strtoull(node_id.c_str(), nullptr, 10), address});
  }
  // The timeout is set by name, since 0 in its field would mean the default.
  options.tuning = request.tuning({"proposal_bytes_max", "pending_bytes_max", "pending_count_max",
                                   "snapshot_entries", "snapshot_log_bytes", "retained_entries",
                                   "snapshot_transfer_timeout_ms", "snapshot_restore_timeout_ms",
                                   "state_comparison_interval_ms", "proposal_timeout_ms",
                                   "evaluate_timeout_ms"});
  auto machine =
      std::make_shared<Shared>(Form{request.text("machine"), request.text("style") == "async",
                                    request.is_on("quick"), request.bytes("state"),
                                    optional_number(request, "evaluates_from")});
  machine->set_fail(request.text("fail"));
  libraft::Result<libraft::Group> group =
      (*node(request))->start_group(options, make_machine(machine));
  if (!group) {
    return group.error();
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  groups_[{request.number("node"), options.group_id}] = {
      std::make_shared<libraft::Group>(*std::move(group)), machine};
  return Words();
}

void Host::call(const Request &request) {
  const libraft::Result<Started> found = started(request);
  if (!found) {
    return answer(request.id, found.error());
  }
  libraft::Group &group = *found->group;
  const bool blocks = request.text("form") == "blocking";
  if (request.command == "propose" && request.text("via") == "client") {
    spawn(request, [request, own = *node(request)] {
      libraft::Client client = own->client().value();
      auto call = client.propose(request.number("group"), request.bytes("data"),
                                 propose_options(request), request.timeout());
      return to_words(call.get());
    });
  } else if (request.command == "propose") {
    make<libraft::Applied>(request, blocks, [&](auto how) {
      return group.propose(request.bytes("data"), propose_options(request), std::move(how));
    });
  } else if (request.command == "propose_batch") {
    propose_batch(request, *found);
  } else if (request.command == "wait_ready") {
    make<void>(request, true, [&](auto how) { return group.wait_ready(std::move(how)); });
  } else if (request.command == "wait_for_room") {
    make<void>(request, true, [&](auto how) { return group.wait_for_room(std::move(how)); });
  } else if (request.command == "stop") {
    make<void>(request, true, [&](auto how) { return group.stop(std::move(how)); });
  } else if (request.command == "read_index") {
    make<std::uint64_t>(request, blocks,
                        [&](auto how) { return group.read_index(std::move(how)); });
  } else if (request.command == "take_snapshot") {
    make<std::uint64_t>(request, blocks,
                        [&](auto how) { return group.take_snapshot(std::move(how)); });
  } else if (request.command == "transfer_leadership") {
    make<void>(request, blocks, [&](auto how) {
      return group.transfer_leadership(request.number("to"), std::move(how));
    });
  } else if (request.command == "change_membership") {
    const libraft::Result<std::vector<libraft::Change>> changes = steps(request);
    if (!changes) {
      return answer(request.id, changes.error());
    }
    make<std::uint64_t>(request, blocks, [&](auto how) {
      return group.change_membership(*changes, std::move(how));
    });
  } else {  // read
    const auto accepted = group.read_index([id = request.id, key = request.bytes("key"),
                                            machine = found->machine](libraft::Completion read) {
      if (!read) {
        return answer(id, read.error());
      }
      const Ledger ledger = machine->ledger();
      const auto item = ledger.items.find(key);
      const bool is_found = item != ledger.items.end();
      answer(id, Words()
                     .add("index", read.index())
                     .add("found", is_found ? 1 : 0)
                     .add("value", hex(is_found ? item->second : std::string())));
    }, libraft::Delivery{});
    if (!accepted) {
      answer(request.id, accepted);
    }
  }
}

void Host::propose_batch(const Request &request, const Started &started) {
  libraft::Batch batch;
  for (const std::string &entry : request.list("data")) {
    batch.add(unhex(entry));
  }
  const libraft::Result<void> accepted = started.group->propose_batch(
      batch, [id = request.id](const libraft::Completions &completions) {
        Words words;
        for (const libraft::Completion done : completions) {
          words.add(
              "r", done ? std::to_string(done.index()) + ":" + std::to_string(done.term()) + ":" +
                              hex(done.result())
                        : std::string(code_name(done.code())) + ":" + outcome_name(done.outcome()));
        }
        answer(id, words);
      }, libraft::Delivery{});
  if (!accepted) {
    answer(request.id, accepted);
  }
}

void Host::close(const Request &request) {
  const libraft::Result<Node> found = node(request);
  if (!found) {
    return answer(request.id, found.error());
  }
  if (request.text("how") == "forget") {
    const std::uint64_t node_id = request.number("node");
    **found = libraft::Node();
    const std::lock_guard<std::mutex> lock(mutex_);
    nodes_.erase(node_id);
    for (auto at = groups_.begin(); at != groups_.end();) {
      at = at->first.first == node_id ? groups_.erase(at) : std::next(at);
    }
    answer(request.id, Words());
  } else {
    make<void>(request, request.text("how") != "async",
               [&](auto how) { return (*found)->close(std::move(how)); });
  }
}

void Host::close_in_callback(const Request &request) {
  const libraft::Result<Node> node = this->node(request);
  const libraft::Result<Started> started = this->started(request);
  if (!node || !started) {
    return answer(request.id, node ? started.error() : node.error());
  }
  started->machine->before_next_apply([id = request.id, node = *node] {
    answer(id, Words().add("code", code_name(node->close().get().error().code())));
  });
}

libraft::Result<void> Host::set_events(const Request &request) {
  std::function<void(const libraft::Event &)> callback;
  if (request.is_on("on")) {
    callback = [request](const libraft::Event &event) {
      const std::string line = describe(request.number("node"), request.number("group"), event);
      if (!line.empty()) {
        print_line(line);
      }
    };
  }
  return started(request)->group->set_event_callback(std::move(callback));
}

libraft::Result<void> Host::set_machine(const Request &request) {
  const std::shared_ptr<Shared> machine = started(request)->machine;
  if (request.find("block_ms") != nullptr) {
    machine->set_block(std::chrono::milliseconds(request.number("block_ms")));
  }
  if (request.find("fail") != nullptr) {
    machine->set_fail(request.text("fail"));
  }
  if (request.find("pend") != nullptr) {
    machine->set_pend(request.text("pend"));
  }
  if (request.is_on("release")) {
    machine->release();
  }
  return {};
}

libraft::Result<Words> Host::misuse(const Request &request) {
  libraft::Group &group = *started(request)->group;
  libraft::NodeOptions options;
  options.node_id = 99;
  options.directory = "never-made";
  const std::string what = request.text("what");
  if (what == "null") {
    return to_words(group.propose({nullptr, 8}).get());
  }
  if (what == "null_in_batch") {
    libraft::Batch batch;
    batch.add("good");
    batch.add({nullptr, 8});
    const auto results = group.propose_batch(batch).get();
    return results ? libraft::Result<Words>(Words()) : results.error();
  }
  if (what == "null_option" || what == "not_utf8") {
    options.cluster = what == "not_utf8" ? "\xff" : "";
    const libraft::Result<libraft::Node> node = libraft::Node::open(options);
    return node ? libraft::Result<Words>(Words()) : node.error();
  }
  if (what == "unknown_option") {
    options.cluster = "misuse";
    options.tuning = {{"no_such_option", 1}};
    return libraft::Node::open(options).error();
  }
  if (what == "no_machine") {
    libraft::GroupOptions group_options;
    group_options.group_id = 99;
    const auto started = (*node(request))->start_group(group_options, nullptr);
    return started ? libraft::Result<Words>(Words()) : started.error();
  }
  if (what == "wrong_step") {
    return to_words(group.change_membership({{static_cast<libraft::ChangeKind>(77), 1, ""}}).get());
  }
  return invalid_request("there is no misuse '" + what + "' in C++");
}

libraft::Result<Host::Node> Host::node(const Request &request) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = nodes_.find(request.number("node"));
  return found == nodes_.end() ? invalid_request("there is no such node here")
                               : libraft::Result<Node>(found->second);
}

libraft::Result<Host::Started> Host::started(const Request &request) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = groups_.find({request.number("node"), request.number("group")});
  return found == groups_.end() ? invalid_request("there is no such group here")
                                : libraft::Result<Started>(found->second);
}

}  // namespace driver
