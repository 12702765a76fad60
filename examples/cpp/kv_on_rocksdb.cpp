// kv_on_rocksdb: a sharded, replicated key-value store whose state is in RocksDB. It may be far
// larger than the memory, and a restart reads none of it.
//
// A hash divides the keys into 64 regions. Each region is a Raft group, which a catalog creates,
// moves and deletes. A node keeps all its regions in one database.
//
//     c++ -std=c++17 -O2 kv_on_rocksdb.cpp $(pkg-config --cflags --libs libraft) -lrocksdb
//
// Three processes form the catalog. Give each the same three --member, at every start:
//
//     M="--member 1=127.0.0.1:7001 --member 2=127.0.0.1:7002 --member 3=127.0.0.1:7003"
//     kv_on_rocksdb --node 1 --directory data-1 --listen 127.0.0.1:7001 --clients 8001 $M
//     kv_on_rocksdb --node 2 --directory data-2 --listen 127.0.0.1:7002 --clients 8002 $M
//     kv_on_rocksdb --node 3 --directory data-3 --listen 127.0.0.1:7003 --clients 8003 $M
//
// Ask any of them, once, to create the regions:
//
//     echo 'create 1 2 3' | nc -N 127.0.0.1 8001
//
// A process that joins later starts without --member. Add it, and move regions to it:
//
//     kv_on_rocksdb --node 4 --directory data-4 --listen 127.0.0.1:7004 --clients 8004
//     echo 'add 4 127.0.0.1:7004' | nc -N 127.0.0.1 8001
//     echo 'move 17 3 4' | nc -N 127.0.0.1 8001
//
// With --regions 1 there is no catalog: the three processes form the only region themselves. Only
// such a store can begin with a backup, because the groups of a catalog begin empty.
//
// The state machine and the callbacks of the catalog are in rocksdb_region.hpp, the layout of the
// database in rocksdb_store.hpp, and the form of the snapshots in rocksdb_snapshot.hpp.
// The node keeps the older part of its log in a second RocksDB, instead of sled: see
// rocksdb_checkpoint.hpp. raftctl cannot open that database, so this program has the commands for a
// stopped node itself:
//
//     kv_on_rocksdb --node 1 --directory data-1 --stopped inspect
//
// Clients connect to a port of 127.0.0.1. Each request is one line, and gets one answer. The bytes
// of a value follow the line, and may be any bytes. The part of a key before its first '/' decides
// on its region. A node that lacks the region answers GROUP_NOT_FOUND, and names those that have
// it.
//
//     put LENGTH KEY, then the bytes     ok INDEX
//     del KEY                            ok INDEX, also if there was no such key
//     expect LENGTH KEY, then the bytes  ok INDEX if the key has this value, else conflict
//     absent KEY                         ok INDEX if there is no such key, else conflict
//     begin, then any of these, commit   ok INDEX; or conflict: then nothing was changed. The keys
//                                        must be in one region. An error before the commit drops
//                                        the batch and the connection.
//     get KEY                            value LENGTH, then the bytes; or none. Linearizable.
//     peek KEY                           as get, but from this process's own state: quicker, and
//                                        maybe older
//     locate KEY                         region REGION
//
// These concern one region:
//
//     use REGION                         ok. It selects the region; at first that is region 1.
//     keys [KEY]                         keys COUNT, then a line for each: the first 1,000, or the
//                                        first 1,000 from KEY on. Linearizable.
//     state INDEX                        state KEYS HASH: a hash of this process's own state, once
//                                        it has applied INDEX. It reads everything.
//     backup                             ok INDEX BYTES WRITTEN, with --archive
//     status                             status NAME=VALUE ...
//
// These concern the cluster, and any node takes them:
//
//     create NODE...                     ok. It creates all missing regions, on these nodes.
//     regions                            regions REGION=NODE,NODE,... ...
//     move REGION FROM TO                ok, once the node TO has the region instead of FROM
//     drop REGION                        ok. The region and its keys are deleted for good.
//     add NODE ADDRESS, remove NODE      ok. Move a node's regions away before you remove it.
//     stored                             stored REGION=KEYS ...: what this process's database
//                                        holds. It reads everything.
//
// Any request may fail with: error CODE OUTCOME retriable|final MESSAGE. After the outcome
// `unknown` the change may still take effect.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <fstream>
#include <iostream>
#include <iterator>
#include <libraft/experimental.hpp>
#include <stdexcept>
#include <string>
#include <thread>
#include <tuple>

#include "rocksdb_checkpoint.hpp"
#include "rocksdb_requests.hpp"

using libraft::Result;
using libraft::experimental::Catalog;
namespace stopped = libraft::experimental::stopped;

constexpr std::size_t line_bytes_max = 4096;
constexpr std::size_t value_bytes_max = kv::entry_bytes_max - 2 * line_bytes_max;
constexpr std::uint64_t regions_max = 10'000;
constexpr int clients_max = 64;

// ---------------------------------------------------------------- connections

// Serves a client until it disconnects, or until the start of its next request is unknown.
void serve(int socket, kv::Requests &requests) {
  const int on = 1;
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  using File = std::unique_ptr<FILE, int (*)(FILE *)>;
  const File in(fdopen(socket, "r"), fclose), out(fdopen(dup(socket), "w"), fclose);
  kv::Session session;
  for (char buffer[line_bytes_max]; in && out && fgets(buffer, sizeof buffer, in.get());) {
    std::string line = buffer;
    if (line.empty() || line.back() != '\n') return;  // a zero byte, or too long
    line.erase(line.find_last_not_of("\r\n") + 1);
    if (line.empty()) continue;  // such as the line break that a person types after a value
    const std::size_t space = std::min(line.find(' '), line.size());
    const std::string name = line.substr(0, space);
    std::string arguments = line.substr(std::min(space + 1, line.size())), value, answer;
    if (name == "put" || name == "expect") {
      const std::uint64_t length = kv::take_number(arguments).value_or(UINT64_MAX);
      if (length > value_bytes_max) {
        fputs("error INVALID_ARGUMENT rejected final usage: put LENGTH KEY, then the bytes "
              "(8 MiB at most)\n", out.get());
        return;
      }
      value.resize(length);
      if (fread(value.data(), 1, length, in.get()) < length) return;
    }
    answer = requests.serve(name, arguments, value, session);
    fwrite(answer.data(), 1, answer.size(), out.get());
    if (fflush(out.get()) != 0) return;
    // The rest of a batch must not be mistaken for separate requests.
    if (session.batch && answer.rfind("error", 0) == 0) return;
  }
}

// Listens on a port of this host. With port 0, the system chooses one, and `port` becomes it.
int listen_for_clients(std::uint16_t &port) {
  const int on = 1, listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in here{};
  socklen_t length = sizeof here;
  here.sin_family = AF_INET;
  here.sin_port = htons(port);
  here.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (bind(listener, reinterpret_cast<sockaddr *>(&here), sizeof here) != 0 ||
      listen(listener, 64) != 0 ||
      getsockname(listener, reinterpret_cast<sockaddr *>(&here), &length) != 0)
    throw std::runtime_error("cannot listen on port " + std::to_string(port) + ": " +
                             std::strerror(errno));
  port = ntohs(here.sin_port);
  return listener;
}

// ---------------------------------------------------------------- the program

struct Settings {
  libraft::NodeOptions node;
  libraft::GroupOptions group;
  kv::StoreOptions store;
  std::string directory, archive, restore_from, stopped_command, confirmation, plan;
  std::uint64_t clients_port = 0, backup_seconds = 0, stopped_group = 1;
};

const char *const usage =
    "usage: kv_on_rocksdb --node N --directory DIR [--listen HOST:PORT] [--clients PORT]\n"
    "    LIBRAFT_CLUSTER_KEY   in the environment: a secret that protects the connections (raftctl cluster-key)\n"
    "    --advertise HOST:PORT the address at which the others reach this node, if not that of --listen\n"
    "    --member N=HOST:PORT  an initial member; give all of them the same list\n"
    "    --regions N           how many regions the keys are divided into (64); it never changes\n"
    "    --restore-from DIR    with --regions 1: a new store begins with the newest backup in DIR\n"
    "    --archive DIR         where backups go\n"
    "    --backup-seconds N    with --archive: makes a backup every N seconds\n"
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
    "                          or lift-mark. See docs/recovery.md for inventory and apply\n"
    "    --plan FILE           for apply: the output of raftctl recover plan\n"
    "    --group N             for recover and forget-group: a region (1), or the catalog (1000000)\n"
    "    --confirm yes         for the last three commands, which can lose data: see docs/operations.md\n"
    "    --confirm force       for forget-group --force\n";

Settings read_settings(int argc, char **argv) {
  Settings settings;
  settings.node.cluster = "kv-on-rocksdb";
  if (const char *key = std::getenv("LIBRAFT_CLUSTER_KEY"))
    settings.node.credentials.cluster_key = key;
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
      {"--clients", &settings.clients_port},
      {"--backup-seconds", &settings.backup_seconds},
      {"--recent-bytes", &settings.store.recent_bytes},
      {"--blob-bytes", &settings.store.blob_bytes},
      {"--memory-bytes", &settings.store.memory_bytes}};
  const std::tuple<const char *, libraft::Tuning *, const char *> tunings[] = {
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
  if (!is_understood || settings.directory.empty() || settings.clients_port > UINT16_MAX ||
      settings.store.regions == 0 || settings.store.regions > regions_max ||
      (settings.store.regions > 1 && !settings.restore_from.empty()) ||
      (settings.backup_seconds > 0 && settings.archive.empty())) {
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
                                "read docs/operations.md, then repeat this with --confirm yes, " +
                                "or with --confirm force where that page says --force");
  const std::uint64_t group_id = settings.stopped_group;
  if (command == "apply") return stopped::apply(settings.node, plan);
  if (command == "lift-mark") return stopped::lift_mark(settings.node);
  return stopped::forget_group(settings.node, group_id, is_forced);
}

// Starts the catalog, which starts the node's regions; or the only region, without a catalog.
std::optional<Catalog> start_regions(libraft::Node &node, libraft::GroupOptions options,
                                     const std::shared_ptr<kv::Store> &store) {
  if (store->regions() == 1) {
    options.group_id = 1;
    node.start_group(options, std::make_shared<kv::Region>(store, 1)).value();
    return std::nullopt;
  }
  libraft::GroupOptions catalog;
  catalog.group_id = kv::catalog_id;
  catalog.initial_members = options.initial_members;
  return Catalog::start(node, catalog, std::make_shared<kv::Regions>(store, options)).value();
}

int main(int argc, char **argv) try {
  Settings settings = read_settings(argc, argv);
  umask(077);  // RocksDB's files hold the log and the state, so only their owner may read them

  // Block these signals before any thread starts, because `sigwait` below waits for them.
  sigset_t ending;
  sigemptyset(&ending);
  sigaddset(&ending, SIGTERM);
  sigaddset(&ending, SIGINT);
  pthread_sigmask(SIG_BLOCK, &ending, nullptr);
  std::signal(SIGPIPE, SIG_IGN);  // a client may leave before it has its answer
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
  const std::string address = node.status()->address;
  if (!settings.restore_from.empty())
    settings.group.restore_from = libraft::open_directory_storage(settings.restore_from).value();
  libraft::SharedStorage archive;
  if (!settings.archive.empty())
    archive = libraft::open_directory_storage(settings.archive).value();

  const auto store = std::make_shared<kv::Store>(settings.store);
  // Static, because threads use it until the program has ended.
  static kv::Requests requests(node, start_regions(node, settings.group, store), store, archive);
  if (settings.backup_seconds > 0)
    std::thread([every = std::chrono::seconds(settings.backup_seconds)] {
      requests.back_up_every(every);
    }).detach();

  auto port = static_cast<std::uint16_t>(settings.clients_port);
  const int listener = listen_for_clients(port);
  for (int i = 0; i < clients_max; ++i)  // more clients wait in the kernel's queue
    std::thread([listener] {
      for (;;)
        if (const int client = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC); client >= 0)
          serve(client, requests);
    }).detach();
  std::cout << "kv: node " << settings.node.node_id << " at " << address
            << " serves clients on port " << port << std::endl;

  int signal_number = 0;
  sigwait(&ending, &signal_number);
  node.close().value();
  std::cout << "kv: closed" << std::endl;
  std::_Exit(0);  // clients' threads still run, and see that the node is closed
} catch (const std::exception &error) {
  std::cerr << "kv: " << error.what() << "\n";
  return 1;
}
