// A list of notes whose log and snapshots are encrypted at rest.
//
//     c++ -std=c++23 notes.cpp $(pkg-config --cflags --libs libraft libcrypto sqlite3) -o notes
//     export NOTES_SECRET=$(openssl rand -hex 32)
//     echo "the code is 1234" | ./notes data add
//     ./notes data list
//     grep -r 1234 data
//
// `snapshot` takes one. `verify` checks the stopped node, which raftctl cannot do.
#include <iostream>

#include "encrypted_files.hpp"
#include "encrypted_store.hpp"

namespace experimental = libraft::experimental;

struct Notes : libraft::StateMachine {
  Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries()) text += entry.data.text();
    return {};
  }
  Result<void> query(libraft::QueryRequest &request) override {
    request.set_result(text);
    return {};
  }
  Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return writer.write(text);
  }
  Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    text.resize(reader.info()->bytes);
    return reader.read_exactly(text.data(), text.size());
  }

  std::string text;
};

libraft::NodeOptions node_options(const std::string &folder, const Cipher &cipher) {
  const auto files = std::make_shared<EncryptedFiles>(cipher);
  for (const std::string &path : {folder, folder + "/log", folder + "/snapshots"}) {
    files->create_folder(path).value();
    files->sync_folder(path + "/..").value();
  }
  const auto store = std::make_shared<EncryptedStore>(cipher, folder + "/checkpoint.db");
  libraft::NodeOptions options{.cluster = "notes", .node_id = 1, .directory = folder + "/node"};
  options.snapshot_storage =
      experimental::open_file_system_storage(files, folder + "/snapshots").value();
  options.extensions = {experimental::log_file_system(files, folder + "/log").value(),
                        experimental::make_extension(store).value()};
  options.tuning = {{"segment_bytes", 1 << 20}, {"segments_max", 4}};
  return options;
}

int main(int count, char **words) try {
  const char *secret = std::getenv("NOTES_SECRET");
  if (count != 3 || secret == nullptr) {
    throw std::invalid_argument("usage: NOTES_SECRET=... notes FOLDER add|list|snapshot|verify");
  }
  const std::string command = words[2];
  const libraft::NodeOptions options = node_options(words[1], Cipher(secret));
  if (command == "verify") {
    experimental::stopped::verify(options).value();
    return 0;
  }
  libraft::Node node = libraft::Node::open(options).value();
  const libraft::GroupOptions alone{.group_id = 1, .initial_members = {{1, "127.0.0.1:0"}}};
  libraft::Group group = node.start_group(alone, std::make_unique<Notes>()).value();
  group.wait_ready().value();
  if (command == "add") {
    for (std::string line; std::getline(std::cin, line);) group.propose(line + "\n").value();
  } else if (command == "snapshot") {
    group.take_snapshot().value();
  } else {
    std::cout << group.query("all").value().result;
  }
  node.close().value();
} catch (const std::exception &error) {
  std::cerr << "notes: " << error.what() << "\n";
  return 1;
}
