// kv_on_rocksdb: a sharded, replicated key-value store whose state is in RocksDB. It may be far
// larger than the memory, and a restart reads none of it.
//
// A hash divides the keys into 64 regions. Each region is a Raft group, which a catalog creates,
// moves and deletes. A node keeps all its regions in one database.
//
//     c++ -std=c++23 -O2 kv_on_rocksdb.cpp $(pkg-config --cflags --libs libraft) -lrocksdb
//
// Three processes form the catalog. Give each the same three --member, at every start:
//
//     M="--member 1=127.0.0.1:7001 --member 2=127.0.0.1:7002 --member 3=127.0.0.1:7003"
//     kv_on_rocksdb --node 1 --directory data-1 --listen 127.0.0.1:7001 $M
//     kv_on_rocksdb --node 2 --directory data-2 --listen 127.0.0.1:7002 $M
//     kv_on_rocksdb --node 3 --directory data-3 --listen 127.0.0.1:7003 $M
//
// Create the regions, once. Each has the number of regions as its data:
//
//     export LIBRAFT_DIRECTORY=data-1/raft
//     for region in $(seq 64); do raftctl create $region --data 64; done
//
// Clients connect to the same ports: see rocksdb_client.cpp. A process that joins later starts
// without --member. Add it to the catalog, and move regions to it:
//
//     kv_on_rocksdb --node 4 --directory data-4 --listen 127.0.0.1:7004
//     raftctl add 4 127.0.0.1:7004 --group 1000000 --learner
//     raftctl rebalance
//
// With --regions 1 there is no catalog: the three processes form the only region themselves.
//
// The state machine and the callbacks of the catalog are in rocksdb_region.hpp, the layout of the
// database in rocksdb_store.hpp, and the form of the snapshots in rocksdb_snapshot.hpp.
// The node keeps the older part of its log in a second RocksDB, instead of sled: see
// rocksdb_checkpoint.hpp. raftctl cannot open that database, so this program has the commands for a
// stopped node itself:
//
//     kv_on_rocksdb --node 1 --directory data-1 --stopped inspect
//
// On SIGUSR1 a node prints how far its own database has applied each region. On SIGUSR2 it also
// reads everything, and prints a count and a hash of the keys.
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <iostream>
#include <iterator>
#include <libraft/experimental.hpp>
#include <stdexcept>
#include <string>
#include <tuple>

#include "rocksdb_checkpoint.hpp"
#include "rocksdb_region.hpp"

using libraft::Result;
using libraft::experimental::Catalog;
namespace stopped = libraft::experimental::stopped;

constexpr std::uint64_t regions_max = 10'000;

struct Settings {
  libraft::NodeOptions node;
  libraft::GroupOptions group;
  kv::StoreOptions store;
  std::string directory, archive, restore_from, stopped_command, confirmation, plan;
  std::uint64_t stopped_group = 1;
};

const char *const usage =
    "usage: kv_on_rocksdb --node N --directory DIR [--listen HOST:PORT]\n"
    "    LIBRAFT_CLUSTER_KEY   in the environment: a secret that protects the connections (raftctl cluster-key)\n"
    "    --advertise HOST:PORT the address at which the others reach this node, if not that of --listen\n"
    "    --member N=HOST:PORT  an initial member; give all of them the same list\n"
    "    --regions N           how many regions the keys are divided into (64); it never changes\n"
    "    --restore-from DIR    with --regions 1: a new store begins with the newest backup in DIR\n"
    "    --archive DIR         where the leaders back up their regions; the same for all nodes\n"
    "    --backup-ms N         how often they do (an hour)\n"
    "    --clients N           how many clients may be connected (256)\n"
    "    --old-directory DIR   for old data, maybe on another disk\n"
    "    --recent-bytes N      about how much data stays out of --old-directory\n"
    "    --blob-bytes N        values from N bytes on go to files of their own (4096; 0: none)\n"
    "    --memory-bytes N      how much RocksDB gathers before it writes a sorted file (64 MiB)\n"
    "    --snapshot-entries N  compacts the log after N entries (100000)\n"
    "    --snapshot-log-bytes N  or after N bytes (0: never)\n"
    "    --retained-entries N  keeps N entries for members that lag a little (10000)\n"
    "    --segment-bytes N     the size of a file of the journal (64 MiB)\n"
    "    --segments N          above N files, the journal moves its oldest entries to RocksDB (8)\n"
    "    --stopped COMMAND     instead of running: inspect, verify, inventory, apply, forget-group,\n"
    "                          or lift-mark. See docs/runbooks/majority-is-lost.md for inventory and apply\n"
    "    --plan FILE           for apply: the output of raftctl recover plan\n"
    "    --group N             for recover and forget-group: a region (1), or the catalog (1000000)\n"
    "    --confirm yes         for the last three commands, which can lose data: see docs/runbooks\n"
    "    --confirm force       for forget-group --force\n";

Settings read_settings(int argc, char **argv) {
  Settings settings;
  settings.node.cluster = "kv-on-rocksdb";
  if (const char *key = std::getenv("LIBRAFT_CLUSTER_KEY"))
    settings.node.credentials.cluster_key = key;
  settings.node.tuning["clients_max"] = 256;
  // A member that lags compares the leader's snapshot with its own state, and gets only the rest.
  settings.group.tuning["snapshot_reuse_state"] = 1;
  const std::pair<const char *, std::string *> texts[] = {
      {"--directory", &settings.directory},
      {"--listen", &settings.node.listen_address},
      {"--advertise", &settings.node.advertised_address},
      {"--restore-from", &settings.restore_from},
      {"--stopped", &settings.stopped_command},
      {"--confirm", &settings.confirmation},
      {"--plan", &settings.plan},
      {"--archive", &settings.archive}};
  const std::pair<const char *, std::uint64_t *> numbers[] = {
      {"--node", &settings.node.node_id},
      {"--regions", &settings.store.regions},
      {"--group", &settings.stopped_group},
      {"--recent-bytes", &settings.store.recent_bytes},
      {"--blob-bytes", &settings.store.blob_bytes},
      {"--memory-bytes", &settings.store.memory_bytes}};
  const std::tuple<const char *, libraft::Tuning *, const char *> tunings[] = {
      {"--clients", &settings.node.tuning, "clients_max"},
      {"--backup-ms", &settings.group.tuning, "backup_interval_ms"},
      {"--segment-bytes", &settings.node.tuning, "segment_bytes"},
      {"--segments", &settings.node.tuning, "segments_max"},
      {"--snapshot-entries", &settings.group.tuning, "snapshot_entries"},
      {"--snapshot-log-bytes", &settings.group.tuning, "snapshot_log_bytes"},
      {"--retained-entries", &settings.group.tuning, "retained_entries"}};
  bool is_understood = true;
  for (int i = 1; i < argc && is_understood; ++i) {
    const std::string name = argv[i];
    is_understood = false;
    if (++i == argc) break;
    for (const auto &[known, text] : texts)
      if (name == known) *text = argv[i], is_understood = true;
    for (const auto &[known, number] : numbers)
      if (name == known) *number = std::strtoull(argv[i], nullptr, 10), is_understood = true;
    for (const auto &[known, tuning, key] : tunings)
      if (name == known) (*tuning)[key] = std::strtoull(argv[i], nullptr, 10), is_understood = true;
    if (name == "--old-directory") settings.store.old_directory = argv[i], is_understood = true;
    if (const std::string value = argv[i]; name == "--member" && value.find('=') != value.npos) {
      settings.group.initial_members.push_back(
          {std::strtoull(argv[i], nullptr, 10), value.substr(value.find('=') + 1)});
      is_understood = true;
    }
  }
  if (!is_understood || settings.directory.empty() ||
      settings.store.regions == 0 || settings.store.regions > regions_max ||
      (settings.store.regions > 1 && !settings.restore_from.empty())) {
    std::cerr << usage;
    std::exit(2);
  }
  settings.node.directory = settings.directory + "/raft";
  settings.store.directory = settings.directory + "/state";
  if (settings.store.old_directory.empty())
    settings.store.old_directory = settings.store.directory / "old";
  else  // so that nodes may share it
    settings.store.old_directory /= "node-" + std::to_string(settings.node.node_id);
  return settings;
}

std::shared_ptr<kv::RocksCheckpoint> open_checkpoint(const Settings &settings) {
  using Access = kv::RocksCheckpoint::Access;
  const std::string &command = settings.stopped_command, path = settings.directory + "/checkpoint";
  if (command == "inspect" || command == "verify" || command == "inventory")
    return std::make_shared<kv::RocksCheckpoint>(path, Access::read);
  // RocksDB creates files whenever it opens, and the node could not read those of another user.
  if (struct stat found; stat(path.c_str(), &found) == 0 && found.st_uid != geteuid())
    throw std::runtime_error(path + " belongs to user " + std::to_string(found.st_uid) +
                             ": run this program as that user");
  if (!command.empty()) return std::make_shared<kv::RocksCheckpoint>(path, Access::write);
  std::filesystem::create_directories(settings.directory);
  return std::make_shared<kv::RocksCheckpoint>(path);
}

void inspect(const libraft::NodeOptions &options) {
  const libraft::experimental::Inspection node = stopped::inspect(options).value();
  std::cout << "node " << node.node_id << " of cluster " << node.cluster << "\n";
  if (!node.mark.empty()) std::cout << "the directory is marked: " << node.mark << "\n";
  for (const libraft::experimental::StoppedGroup &group : node.groups) {
    std::cout << "group " << group.group_id << " ends at term " << group.last_term << " index "
              << group.last_index << ", members";
    for (const libraft::Member &member : group.members)
      std::cout << " " << member.node_id
                << (member.role == libraft::MemberRole::learner ? " (learner)" : "");
    if (group.recoveries > 0) std::cout << ", recovered " << group.recoveries << " times";
    if (group.lacks_snapshot) std::cout << ", but lacks its snapshot";
    std::cout << "\n";
  }
}

// Does what the command of raftctl with this name does.
Result<void> run_stopped(const Settings &settings) {
  const std::string &command = settings.stopped_command;
  if (command == "verify") return stopped::verify(settings.node);
  if (command == "inventory") {
    std::cout << stopped::inventory(settings.node).value();
    return {};
  }
  inspect(settings.node);
  if (command == "inspect") return {};
  std::string plan;
  if (command == "apply") {
    std::ifstream file(settings.plan);
    if (!file) throw std::invalid_argument("cannot read the --plan " + settings.plan);
    plan.assign(std::istreambuf_iterator<char>(file), {});
    std::cout << stopped::describe_plan(plan).value() << "\n";
  } else if (command != "forget-group" && command != "lift-mark") {
    throw std::invalid_argument("there is no command " + command);
  }
  const bool is_forced = settings.confirmation == "force";
  if (settings.confirmation != "yes" && !is_forced)
    throw std::invalid_argument(command + " can lose acknowledged writes, so nothing was changed: " +
                                "read docs/runbooks, then repeat this with --confirm yes, " +
                                "or with --confirm force where that page says --force");
  const std::uint64_t group_id = settings.stopped_group;
  if (command == "apply") return stopped::apply(settings.node, plan);
  if (command == "lift-mark") return stopped::lift_mark(settings.node);
  return stopped::forget_group(settings.node, group_id, is_forced);
}

// Starts the catalog, which starts the node's regions; or the only region, without a catalog. They
// run until the node closes.
void start_regions(libraft::Node &node, libraft::GroupOptions options,
                   const std::shared_ptr<kv::Store> &store) {
  if (store->regions() == 1) {
    options.group_id = 1;
    node.start_group(options, std::make_shared<kv::Region>(store, 1)).value();
    return;
  }
  libraft::GroupOptions catalog;
  catalog.group_id = kv::catalog_id;
  catalog.initial_members = options.initial_members;
  catalog.backup_to = options.backup_to;
  Catalog::start(node, catalog, std::make_shared<kv::Regions>(store, options)).value();
}

void print_hash(kv::View &view) {
  std::uint64_t count = 0, hash = kv::fnv({});
  for (kv::Scan item = view.scan(std::string(1, '\0')); item.is_valid(); item.next(), ++count)
    for (const std::string_view bytes : {item.key(), item.value()})
      hash = kv::fnv(kv::big_endian(bytes.size()), kv::fnv(bytes, hash));
  std::cout << " keys=" << count << " hash=" << hash;
}

// Prints a line for each region. `stored` also counts the keys of copies that are not current.
void report(kv::Store &store, bool reads_everything) {
  std::map<std::uint64_t, std::uint64_t> stored;
  if (reads_everything) stored = store.count_keys();
  for (std::uint64_t region = 1; region <= store.regions(); ++region) {
    std::cout << "region=" << region;
    if (reads_everything) std::cout << " stored=" << stored[region];
    try {
      const std::unique_ptr<kv::View> view = store.view(region);
      std::cout << " applied=" << view->applied() << " restores=" << view->copy()
                << " restoring=" << view->has_partial_copy();
      if (reads_everything) print_hash(*view);
    } catch (const libraft::Error &) {  // the region is not on this node
    }
    std::cout << std::endl;
  }
}

int main(int argc, char **argv) try {
  Settings settings = read_settings(argc, argv);
  umask(077);  // RocksDB's files hold the log and the state, so only their owner may read them

  // Block these signals before any thread starts, because `sigwait` below waits for them.
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGTERM, SIGINT, SIGUSR1, SIGUSR2}) sigaddset(&signals, number);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  libraft::set_log_callback(libraft::LogLevel::info, [](const libraft::LogRecord &record) {
    std::cerr << "kv: " << record.target << ": " << record.message << std::endl;
  }).value();

  // This comes after the signal mask, because RocksDB starts threads.
  settings.node.extensions = {
      libraft::experimental::make_extension(open_checkpoint(settings)).value()};
  if (!settings.stopped_command.empty()) {
    run_stopped(settings).value();
    if (settings.stopped_command != "inventory") std::cout << settings.stopped_command << ": done\n";
    return 0;
  }

  libraft::Node node = libraft::Node::open(settings.node).value();
  if (!settings.restore_from.empty())
    settings.group.restore_from = libraft::open_directory_storage(settings.restore_from).value();
  if (!settings.archive.empty())
    settings.group.backup_to = libraft::open_directory_storage(settings.archive).value();

  const auto store = std::make_shared<kv::Store>(settings.store);
  start_regions(node, settings.group, store);
  std::cout << "kv: node " << settings.node.node_id << " at " << node.status()->address
            << std::endl;

  for (int number = 0; sigwait(&signals, &number) == 0 && number != SIGTERM && number != SIGINT;)
    report(*store, number == SIGUSR2);
  node.close().value();
  std::cout << "kv: closed" << std::endl;
} catch (const std::exception &error) {
  std::cerr << "kv: " << error.what() << "\n";
  return 1;
}
