// The state machine. An entry or a query is some commands in RESP, and its result their replies.
#ifndef DATABASE_HPP
#define DATABASE_HPP

#include <algorithm>
#include <deque>
#include <iomanip>
#include <libraft/experimental.hpp>
#include <map>
#include <set>

#include "resp.hpp"

/// Only the thread that polls the queue touches it, so it has no lock. A forked child saves it.
class Database final : public libraft::ForkingStateMachine {
 public:
  explicit Database(libraft::Queue &queue) : queue_(queue) {}

  /// Whether a command must be an entry. TTL must, since only an entry has a time.
  static bool needs_entry(const resp::Command &command) {
    return !mistake(command) && !specs().at(command[0]).is_read;
  }

  /// The error for a command that is unknown, or has the wrong number of arguments.
  static std::optional<std::string> mistake(const resp::Command &command) {
    const auto spec = specs().find(command[0]);
    if (spec == specs().end()) return resp::error("ERR unknown command '" + command[0] + "'");
    if (command.size() >= spec->second.words_min && command.size() <= spec->second.words_max) {
      return std::nullopt;
    }
    return resp::error("ERR wrong number of arguments for '" + command[0] + "' command");
  }

 private:
  template <typename T>
  using Result = libraft::Result<T>;

  struct Spec {
    std::size_t words_min, words_max;
    bool is_read = false;
  };

  /// A string is a single item.
  struct Value {
    bool is_list = false;
    std::deque<std::string> items{};
    std::int64_t expires_ms = 0;
  };

  /// A command throws it before it changes anything.
  using Refusal = std::invalid_argument;

  static const std::map<std::string, Spec> &specs() {
    constexpr std::size_t any = SIZE_MAX;
    static const std::map<std::string, Spec> all = {
        {"PING", {1, 1, true}},   {"GET", {2, 2, true}},    {"EXISTS", {2, any, true}},
        {"LLEN", {2, 2, true}},   {"LRANGE", {4, 4, true}}, {"DBSIZE", {1, 1, true}},
        {"SET", {3, 5}},          {"DEL", {2, any}},        {"INCR", {2, 2}},
        {"DECR", {2, 2}},         {"INCRBY", {3, 3}},       {"EXPIRE", {3, 3}},
        {"PEXPIRE", {3, 3}},      {"TTL", {2, 2}},          {"LPUSH", {3, any}},
        {"RPUSH", {3, any}},      {"LPOP", {2, 2}},         {"RPOP", {2, 2}},
        {"BLPOP", {3, any}},      {"BRPOP", {3, any}}};
    return all;
  }

  libraft::Queue *queue() const noexcept override { return &queue_; }

  Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries()) {
      // Keys expire by the time of entries, so all members remove them at the same index.
      now_ms_ = static_cast<std::int64_t>(entry.time_ms);
      while (!expiries_.empty() && expiries_.begin()->first <= now_ms_) {
        erase(std::string(expiries_.begin()->second));
      }
      request.set_result(entry.position, run_all(entry.data.text()));
    }
    return wake_for_next_expiry(request);
  }

  Result<void> query(libraft::QueryRequest &request) override {
    for (std::string_view rest = request.data().text(); auto command = resp::take_command(rest);) {
      if (needs_entry(*command)) throw std::invalid_argument("a query must change nothing");
    }
    request.set_result(run_all(request.data().text()));
    return {};
  }

  Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    std::ostream &out = writer.stream();
    for (const auto &[key, value] : values_) {
      out << std::quoted(key) << value.is_list << ' ' << value.expires_ms << ' '
          << value.items.size();
      for (const std::string &item : value.items) out << std::quoted(item);
    }
    return {};
  }

  Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    values_.clear();
    expiries_.clear();
    std::istream &in = reader.stream();
    for (std::string key; in >> std::quoted(key);) {
      Value &value = values_[key];
      std::size_t count = 0;
      in >> value.is_list >> value.expires_ms >> count;
      value.items.resize(count);
      for (std::string &item : value.items) in >> std::quoted(item);
      if (value.expires_ms != 0) expiries_.emplace(value.expires_ms, key);
    }
    return wake_for_next_expiry(reader);
  }

  /// The leader then makes an empty entry, even if no client writes.
  Result<void> wake_for_next_expiry(auto &request) {
    if (expiries_.empty()) return libraft::experimental::wake_at(request, std::nullopt);
    return libraft::experimental::wake_at(request, expiries_.begin()->first);
  }

  std::string run_all(std::string_view commands) {
    std::string replies;
    while (const auto command = resp::take_command(commands)) {
      try {
        replies += mistake(*command).or_else([&] { return std::optional(run(*command)); }).value();
      } catch (const Refusal &refusal) {
        replies += resp::error(refusal.what());
      }
    }
    return replies;
  }

  std::string run(const resp::Command &command) {
    const std::string &name = command[0];
    const auto arguments = std::span(command).subspan(1);
    if (name == "PING") return "+PONG\r\n";
    if (name == "DBSIZE") return resp::number(values_.size());
    const std::string &key = command[1];
    if (name == "EXISTS" || name == "DEL") {
      return resp::number(std::ranges::count_if(arguments, [&](const std::string &each) {
        return name == "DEL" ? erase(each) : values_.contains(each);
      }));
    }
    if (name == "GET") return find(key, false) ? resp::bulk(values_[key].items[0]) : resp::nil;
    if (name == "SET") return set(command);
    if (name == "INCR" || name == "DECR") return add(key, name == "INCR" ? 1 : -1);
    if (name == "INCRBY") return add(key, number(command[2]));
    if (name.ends_with("EXPIRE")) {
      const std::int64_t at_ms = deadline(command[2], name == "EXPIRE");
      return resp::number(+(at_ms > now_ms_ ? expire(key, at_ms) : erase(key)));
    }
    if (name == "TTL") {
      if (!values_.contains(key)) return resp::number(-2);
      const std::int64_t at_ms = values_[key].expires_ms;
      return resp::number(at_ms == 0 ? -1 : (at_ms - now_ms_ + 500) / 1000);
    }
    if (name == "LLEN") return resp::number(find(key, true) ? values_[key].items.size() : 0);
    if (name == "LRANGE") return range(key, number(command[2]), number(command[3]));
    if (name.ends_with("PUSH")) return push(key, arguments.subspan(1), name == "LPUSH");
    if (name == "LPOP" || name == "RPOP") {
      return find(key, true) ? resp::bulk(pop(key, name == "LPOP")) : resp::nil;
    }
    // BLPOP and BRPOP never wait here: the server does.
    for (const std::string &each : arguments.first(arguments.size() - 1)) {
      if (find(each, true)) return resp::array(std::array{each, pop(each, name == "BLPOP")});
    }
    return resp::nil_array;
  }

  std::string set(const resp::Command &command) {
    const std::string unit = command.size() == 5 ? resp::capitals(command[3]) : "";
    if (command.size() > 3 && unit != "EX" && unit != "PX") throw Refusal("ERR syntax error");
    const std::int64_t at_ms = unit.empty() ? 0 : deadline(command[4], unit == "EX");
    if (!unit.empty() && at_ms <= now_ms_) throw Refusal("ERR invalid expire time");
    erase(command[1]);
    values_[command[1]].items = {command[2]};
    if (at_ms != 0) expire(command[1], at_ms);
    return resp::ok;
  }

  std::string add(const std::string &key, std::int64_t step) {
    std::int64_t sum = find(key, false) ? number(values_[key].items[0]) : 0;
    if (__builtin_add_overflow(sum, step, &sum)) throw Refusal("ERR increment would overflow");
    values_[key].items = {std::to_string(sum)};
    return resp::number(sum);
  }

  std::string push(const std::string &key, std::span<const std::string> items, bool is_left) {
    if (!find(key, true)) values_[key].is_list = true;
    auto &list = values_[key].items;
    for (const std::string &item : items) list.insert(is_left ? list.begin() : list.end(), item);
    return resp::number(list.size());
  }

  std::string pop(const std::string &key, bool is_left) {
    auto &list = values_[key].items;
    const auto end = is_left ? list.begin() : list.end() - 1;
    std::string item = std::move(*end);
    list.erase(end);
    if (list.empty()) erase(key);
    return item;
  }

  std::string range(const std::string &key, std::int64_t first, std::int64_t last) {
    if (!find(key, true)) return resp::array_of(0);
    const auto &list = values_[key].items;
    const auto size = std::ssize(list);
    first = std::max<std::int64_t>(first < 0 ? first + size : first, 0);
    last = std::min<std::int64_t>(last < 0 ? last + size : last, size - 1);
    if (first > last) return resp::array_of(0);
    return resp::array(std::ranges::subrange(list.begin() + first, list.begin() + last + 1));
  }

  /// Whether the key exists. It must then have this type.
  bool find(const std::string &key, bool is_list) const {
    const auto found = values_.find(key);
    if (found != values_.end() && found->second.is_list != is_list) {
      throw Refusal("WRONGTYPE Operation against a key holding the wrong kind of value");
    }
    return found != values_.end();
  }

  bool expire(const std::string &key, std::int64_t at_ms) {
    if (!values_.contains(key)) return false;
    expiries_.erase({std::exchange(values_[key].expires_ms, at_ms), key});
    return expiries_.emplace(at_ms, key).second;
  }

  bool erase(const std::string &key) {
    const auto removed = values_.extract(key);
    if (removed) expiries_.erase({removed.mapped().expires_ms, key});
    return !removed.empty();
  }

  std::int64_t deadline(const std::string &duration, bool is_seconds) const {
    const std::int64_t count = number(duration);
    if (count > 1LL << 50) throw Refusal("ERR invalid expire time");
    return now_ms_ + std::max<std::int64_t>(count, 0) * (is_seconds ? 1000 : 1);
  }

  static std::int64_t number(const std::string &text) {
    if (const auto parsed = resp::to_number(text)) return *parsed;
    throw Refusal("ERR value is not an integer or out of range");
  }

  libraft::Queue &queue_;
  /// Ordered, so that equal states have equal snapshots.
  std::map<std::string, Value> values_;
  std::set<std::pair<std::int64_t, std::string>> expiries_;
  /// The time of the entry that is being applied.
  std::int64_t now_ms_ = 0;
};

#endif
