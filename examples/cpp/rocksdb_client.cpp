// rocksdb_client: a shell for kv_on_rocksdb.cpp. It knows which region has a key. libraft finds a
// node that has the region, also while regions move and nodes fail.
//
//     c++ -std=c++23 -O2 rocksdb_client.cpp $(pkg-config --cflags --libs libraft)
//     echo 'put greeting "hello world" get greeting' | rocksdb_client 127.0.0.1:7001,127.0.0.1:7002
//
// If the nodes have a cluster key, set LIBRAFT_CLIENT_KEY to a key from `raftctl client-key`. A
// second argument is the --regions of the nodes.
//
// It reads commands, and prints their answers. A key or a value in double quotes may have any
// bytes, with a backslash before each " and \ in it.
//
//     put KEY VALUE                      ok INDEX
//     del KEY                            ok INDEX, also if there was no such key
//     expect KEY VALUE                   ok INDEX if the key has this value, else conflict
//     absent KEY                         ok INDEX if there is no such key, else conflict
//     begin, then any of these, commit   ok INDEX; or conflict: then nothing was changed. The keys
//                                        must be in one region, or the answer is invalid.
//     get KEY                            value LENGTH, then a line with the bytes; or none
//     keys REGION KEY                    keys COUNT, then a line for each: 1,000 from KEY on
//     locate KEY                         region REGION
//
// All reads are linearizable. A call may fail with: error CODE OUTCOME retriable|final MESSAGE.
// After the outcome `unknown` the change may still take effect.
#include <cstdlib>
#include <iomanip>
#include <iostream>
#include <libraft.hpp>
#include <stdexcept>
#include <string>

#include "rocksdb_requests.hpp"

std::string read_word() {
  std::string word;
  if (!(std::cin >> std::quoted(word))) throw std::invalid_argument("the last command is cut off");
  return word;
}

// Reads the arguments of an operation, and appends it to an entry. Returns its key.
std::string read_operation(const std::string &name, std::string &entry) {
  const bool has_value = name == "put" || name == "expect";
  if (!has_value && name != "del" && name != "absent")
    throw std::invalid_argument("there is no command " + name + ": see rocksdb_client.cpp");
  const std::string key = read_word();
  entry += kv::to_bytes(name[0], key, has_value ? read_word() : "");
  return key;
}

// Reads the rest of a command, and returns its answer.
std::string run(libraft::Client &client, std::uint64_t regions, std::string name) try {
  if (name == "locate") return "region " + std::to_string(kv::region_of(read_word(), regions));
  if (name == "get") {
    const std::string key = read_word();
    return client.query(kv::region_of(key, regions), kv::to_bytes('g', key)).value().result;
  }
  if (name == "keys") {
    const std::uint64_t region = std::stoull(read_word());
    return client.query(region, kv::to_bytes('k', read_word())).value().result;
  }
  std::string entry, key;
  if (name == "begin")
    while ((name = read_word()) != "commit") key = read_operation(name, entry);
  else
    key = read_operation(name, entry);
  return client.propose(kv::region_of(key, regions), entry).value().result;
} catch (const libraft::Error &error) {
  const bool is_unknown = error.outcome() == libraft::Outcome::unknown;
  return std::string("error ") + error.name() + (is_unknown ? " unknown " : " rejected ") +
         (error.retriable() ? "retriable " : "final ") + error.what();
}

int main(int argc, char **argv) try {
  std::ios::sync_with_stdio(false);
  const std::uint64_t regions =
      argc > 2 ? std::strtoull(argv[2], nullptr, 10) : kv::default_regions;
  if (argc < 2 || argc > 3 || regions == 0)
    throw std::invalid_argument("usage: rocksdb_client HOST:PORT[,HOST:PORT...] [REGIONS]");
  const char *const key = std::getenv("LIBRAFT_CLIENT_KEY");
  libraft::Client client = libraft::Client::connect(argv[1], key ? key : "").value();
  for (std::string name; std::cin >> name;) std::cout << run(client, regions, name) << std::endl;
} catch (const std::exception &error) {
  std::cerr << "kv: " << error.what() << "\n";
  return 1;
}
