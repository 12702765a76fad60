// The requests of the clients of kv_on_rocksdb.cpp, which lists them.
#ifndef ROCKSDB_REQUESTS_HPP
#define ROCKSDB_REQUESTS_HPP

#include <algorithm>
#include <charconv>
#include <iostream>
#include <libraft/experimental.hpp>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "rocksdb_region.hpp"

namespace kv {

constexpr std::size_t entry_bytes_max = 8 << 20;

// Returns the number at the start of a text, if there is one. Removes it with the space after it.
inline std::optional<std::uint64_t> take_number(std::string &text) {
  std::uint64_t number = 0;
  const char *const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc() || (rest != end && *rest != ' ')) return std::nullopt;
  text.erase(0, static_cast<std::size_t>(rest - text.data()) + 1);
  return number;
}

// What a connection remembers between requests.
struct Session {
  std::uint64_t region = 1;          // see `use`
  std::optional<std::string> batch;  // the operations since `begin`
  std::uint64_t batch_region = 1;
};

class Requests {
 public:
  // There is no catalog if the store has one region.
  Requests(libraft::Node &node, std::optional<libraft::experimental::Catalog> catalog,
           std::shared_ptr<Store> store, libraft::SharedStorage archive)
      : node_(node), catalog_(std::move(catalog)), store_(std::move(store)),
        archive_(std::move(archive)) {}

  // Answers a request. `value` has the bytes that follow it.
  std::string serve(const std::string &name, const std::string &arguments, const std::string &value,
                    Session &session) try {
    if (name == "begin") {
      session.batch.emplace();
      return "ok\n";
    }
    if (name == "commit" && session.batch)
      return change(session.batch_region, *std::exchange(session.batch, std::nullopt));
    for (const char *known : {"put", "del", "expect", "absent", "get", "peek", "locate"})
      if (name == known) return serve_key(name, arguments, value, session);
    if (name == "keys") return keys(*linearizable_view(session.region), arguments);
    if (name == "status") return status(session.region);
    if (name == "backup") {
      const libraft::Backup made = back_up(group(session.region)).value();
      return "ok" + words({made.index, made.bytes, made.written_bytes}) + "\n";
    }
    return serve_operator(name, arguments, session);
  } catch (const libraft::Error &error) {
    const bool is_unknown = error.outcome() == libraft::Outcome::unknown;
    return std::string("error ") + error.name() + (is_unknown ? " unknown " : " rejected ") +
           (error.retriable() ? "retriable " : "final ") + error.what() + "\n";
  } catch (const std::invalid_argument &error) {
    return std::string("error INVALID_ARGUMENT rejected final ") + error.what() + "\n";
  } catch (const std::exception &error) {  // RocksDB could not read
    return std::string("error IO rejected final ") + error.what() + "\n";
  }

  // A backup writes only the blocks that are new, whichever member has made the earlier ones.
  [[noreturn]] void back_up_every(std::chrono::seconds interval) {
    for (;;) {
      std::this_thread::sleep_for(interval);
      for (const std::uint64_t id : node_.groups().value_or({})) {
        Result<libraft::Group> region = node_.group(id);
        if (id == catalog_id || !region) continue;
        if (const Result<libraft::Backup> made = back_up(*std::move(region)))
          std::cout << "kv: backup of index " << made->index << " of region " << id << ": "
                    << made->written_bytes << " of " << made->bytes << " bytes were new"
                    << std::endl;
        else
          std::cerr << "kv: no backup of region " << id << ": " << made.error().what() << std::endl;
      }
    }
  }

 private:
  using Numbers = std::vector<std::uint64_t>;

  static std::string words(const Numbers &numbers) {
    std::string text;
    for (const std::uint64_t number : numbers) text += " " + std::to_string(number);
    return text;
  }

  std::string serve_key(const std::string &name, const std::string &key, const std::string &value,
                        Session &session) {
    if (key.empty()) throw std::invalid_argument("a key is missing");
    const std::uint64_t region = store_->region_of(key);
    if (name == "locate") return "region" + words({region}) + "\n";
    if (name == "get" || name == "peek") {
      const std::optional<std::string> found =
          (name == "get" ? linearizable_view(region) : store_->view(region))->get(key);
      return found ? "value" + words({found->size()}) + "\n" + *found + "\n" : "none\n";
    }
    const std::string operation = to_bytes(name[0], key, value);
    if (!session.batch) return change(region, operation);
    if (session.batch->size() + operation.size() > entry_bytes_max)
      throw std::invalid_argument("a batch may have 8 MiB");
    if (!session.batch->empty() && region != session.batch_region)
      throw std::invalid_argument("the keys of a batch must be in one region");
    session.batch_region = region;
    *session.batch += operation;
    return "ok\n";
  }

  std::string serve_operator(const std::string &name, std::string arguments, Session &session) {
    Numbers numbers;
    while (const std::optional<std::uint64_t> number = take_number(arguments))
      numbers.push_back(*number);
    const auto is = [&](const char *known, std::size_t count) {
      return name == known && numbers.size() == count && (arguments.empty() || name == "add");
    };
    if (is("state", 1)) return state(*store_->view(session.region, numbers[0]));
    if (is("regions", 0)) return regions();
    if (is("stored", 0)) return stored();
    if (is("use", 1))
      session.region = numbers[0];
    else if (is("add", 1) && catalog_)
      change_cluster(libraft::Change::add_learner(numbers[0], arguments));
    else if (is("add", 1))
      change_cluster(libraft::Change::add_voter(numbers[0], arguments));
    else if (is("remove", 1))
      change_cluster(libraft::Change::remove(numbers[0]));
    else if (is("create", numbers.size()))
      create(numbers);
    else if (is("move", 3))
      catalog().move_replica(numbers[0], numbers[1], numbers[2]).value();
    else if (is("drop", 1))
      catalog().delete_group(numbers[0]).value();
    else
      throw std::invalid_argument("there is no such request; see the start of kv_on_rocksdb.cpp");
    return "ok\n";
  }

  // ---------------------------------------------------------------- one region

  // If the region is not here, the error says where the client finds it.
  libraft::Group group(std::uint64_t region) {
    Result<libraft::Group> found = node_.group(region);
    if (found || !catalog_) return std::move(found).value();
    std::string where = " does not exist";
    for (const CatalogGroup &listed : catalog_->list_groups().value())
      if (listed.group_id == region) where = " is on the nodes" + words(listed.members);
    throw libraft::Error(libraft::Code::group_not_found, "region" + words({region}) + where);
  }

  // Proposes an entry, and waits until it is applied here.
  std::string change(std::uint64_t region, const std::string &entry) {
    const libraft::Applied applied = group(region).propose(entry).value();
    return applied.result == "0" ? "conflict\n" : "ok" + words({applied.index}) + "\n";
  }

  // After read_index, the state of this process has everything that was acknowledged before.
  std::unique_ptr<View> linearizable_view(std::uint64_t region) {
    libraft::Group replica = group(region);
    replica.read_index().value();
    std::unique_ptr<View> view = store_->view(region);
    // Otherwise the view may be that of a later replica, which has not caught up.
    if (replica.status()->role == libraft::Role::stopped)
      throw libraft::Error(libraft::Code::stopped, "the region has left this node");
    return view;
  }

  // The first 1,000 keys from `from` on.
  static std::string keys(View &view, const std::string &from) {
    std::string lines;
    std::uint64_t count = 0;
    for (Scan item = view.scan(from); item.is_valid() && count < 1000; item.next())
      if (!item.key().empty()) lines.append(item.key()).append("\n"), ++count;
    return "keys" + words({count}) + "\n" + lines;
  }

  // Counts and hashes all keys and values.
  static std::string state(View &view) {
    std::uint64_t count = 0, hash = fnv({});
    for (Scan item = view.scan(std::string(1, '\0')); item.is_valid(); item.next(), ++count)
      for (const std::string_view bytes : {item.key(), item.value()})
        hash = fnv(big_endian(bytes.size()), fnv(bytes, hash));
    return "state" + words({count, hash}) + "\n";
  }

  std::string status(std::uint64_t region) {
    const libraft::Group replica = group(region);
    const libraft::GroupStatus now = replica.status().value();
    const std::unique_ptr<View> view = store_->view(region);
    std::string text = "status term=" + std::to_string(now.term) +
                       " leader=" + std::to_string(now.leader ? now.leader->node_id : 0) +
                       " first=" + std::to_string(now.first_index) +
                       " applied=" + std::to_string(view->applied()) +
                       " restores=" + std::to_string(view->copy()) +
                       " restoring=" + std::to_string(view->has_partial_copy());
    for (const libraft::Member &member : replica.members().value())
      text += " member=" + std::to_string(member.node_id) + "@" + member.address;
    return text + "\n";
  }

  Result<libraft::Backup> back_up(libraft::Group region) {
    if (!archive_.handle()) throw std::invalid_argument("this process has no --archive");
    return region.backup(archive_).get();
  }

  // ---------------------------------------------------------------- the cluster

  libraft::experimental::Catalog &catalog() {
    if (!catalog_) throw std::invalid_argument("a store with --regions 1 has no catalog");
    return *catalog_;
  }

  void change_cluster(const libraft::Change &step) {
    (catalog_ ? catalog_->group() : node_.group(1))->change_membership({step}).value();
  }

  // A request, and not a part of the start, which would bring back a region that was dropped.
  void create(const Numbers &nodes) {
    std::vector<libraft::Call<CatalogGroup>> calls;
    for (std::uint64_t region = 1; region <= store_->regions(); ++region)
      calls.push_back(catalog().create_group({region, nodes, std::to_string(store_->regions())}));
    for (auto &call : calls)
      if (const auto created = call.get(); created.error().code() != libraft::Code::group_exists)
        created.value();
  }

  std::string regions() {
    std::string text = "regions";
    for (const CatalogGroup &region : catalog().list_groups().value()) {
      std::string members = words(region.members).substr(1);
      std::replace(members.begin(), members.end(), ' ', ',');
      text += words({region.group_id}) + "=" + members;
    }
    return text + "\n";
  }

  std::string stored() {
    std::string text = "stored";
    for (const auto &[region, count] : store_->count_keys())
      text += words({region}) + "=" + std::to_string(count);
    return text + "\n";
  }

  libraft::Node &node_;
  std::optional<libraft::experimental::Catalog> catalog_;
  const std::shared_ptr<Store> store_;
  const libraft::SharedStorage archive_;
};

}  // namespace kv

#endif
