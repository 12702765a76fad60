// A state that consists of files, with its snapshots in our own storage. Each run adds a file.
// Create the folder notes-snapshots first.
#include <iostream>

#include "folder_storage.hpp"

const std::string folder = "notes-state";

void clear() {
  std::filesystem::remove_all(folder);
  std::filesystem::create_directory(folder);
}

class Notes : public libraft::StateMachine {
  libraft::Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries()) {
      std::ofstream file(folder + "/" + std::to_string(entry.index), std::ios::binary);
      if (!(file << entry.data.text()).flush()) throw std::runtime_error("cannot write a note");
    }
    return {};
  }

  libraft::Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return writer.write_folder(folder);
  }

  libraft::Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    clear();
    return reader.read_folder(folder);
  }
};

int main() {
  libraft::NodeOptions options;
  options.cluster = "notes";
  options.node_id = 1;
  options.directory = "notes-data";
  options.snapshot_storage = std::make_shared<FolderStorage>("notes-snapshots");
  auto node = libraft::Node::open(options).value();
  clear(); // libraft rebuilds the state from a snapshot and the log
  libraft::GroupOptions alone;
  alone.group_id = 1;
  alone.initial_members = {{1, "127.0.0.1:0"}};
  auto group = node.start_group(alone, std::make_unique<Notes>()).value();
  group.propose("a note").value();
  group.take_snapshot().value();
  const std::filesystem::directory_iterator files(folder);
  std::cout << "notes: " << std::distance(begin(files), end(files)) << "\n";
}
