// Keeps snapshots in RocksDB's Env, with a file-system adaptor. The state is a list of words.
//
//     c++ -std=c++23 snapshots_in_rocksdb.cpp $(pkg-config --cflags --libs libraft) -lrocksdb
//     ./a.out data hello        adds a word, and takes a snapshot
//     ./a.out data world        restores the list from the Env, and adds another word
#include <cstdlib>
#include <iostream>
#include <stdexcept>

#include "rocksdb_file_system.hpp"

using libraft::Result;

class Words : public libraft::StateMachine {
  Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries())
      request.set_result(entry.position, words_ += entry.data.string() + " ");
    return {};
  }
  Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return writer.write(words_);
  }
  Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    words_.resize(reader.info()->bytes);
    std::cout << "restoring " << words_.size() << " bytes from RocksDB's Env\n";
    return reader.read_exactly(words_.data(), words_.size());
  }
  std::string words_;
};

int main(int count, char **arguments) try {
  if (count != 3) throw std::invalid_argument("usage: snapshots_in_rocksdb DIRECTORY WORD");
  libraft::NodeOptions options;
  options.cluster = "words";
  if (const char *key = std::getenv("LIBRAFT_CLUSTER_KEY")) options.credentials.cluster_key = key;
  options.node_id = 1;
  options.directory = arguments[1];
  // The storage's root must exist, and its name must be durable.
  const auto files = std::make_shared<kv::EnvAdaptor>(rocksdb::Env::Default());
  const std::string root = options.directory + ".snapshots";
  files->create_folder(root).value();
  files->sync_folder(root + "/..").value();
  options.snapshot_storage = libraft::experimental::open_file_system_storage(files, root).value();
  libraft::Node node = libraft::Node::open(options).value();
  libraft::GroupOptions group_options;
  group_options.group_id = 1;
  group_options.initial_members = {{1, node.status()->address}};
  libraft::Group group = node.start_group(group_options, std::make_unique<Words>()).value();
  group.wait_ready(std::chrono::seconds(10)).value();
  std::cout << "the words are " << group.propose(arguments[2]).get()->result << "\n";
  std::cout << "a snapshot at index " << group.take_snapshot().value() << " is in RocksDB's Env\n";
} catch (const std::exception &error) {
  std::cerr << error.what() << "\n";
  return 1;
}
