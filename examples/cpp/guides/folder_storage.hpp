// A storage with one file for each object, in an existing folder. An exception fails the call.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <libraft.hpp>
#include <random>

class FolderStorage : public libraft::Storage {
 public:
  explicit FolderStorage(std::filesystem::path folder) : folder_(std::move(folder)) {}

  libraft::Result<void> put(std::string_view name, libraft::bytes_view content) override {
    const auto temporary = path_of(name) += "." + std::to_string(std::random_device()()) + ".new";
    std::ofstream file;
    file.exceptions(std::ios::failbit | std::ios::badbit);
    file.open(temporary, std::ios::binary);
    file << content.text();
    file.close();
    sync_path(temporary);
    std::filesystem::rename(temporary, path_of(name));
    return {};
  }

  libraft::Result<std::optional<std::string>> get(std::string_view name) override {
    if (!std::filesystem::exists(path_of(name))) return std::optional<std::string>();
    std::string content(std::filesystem::file_size(path_of(name)), '\0');
    std::ifstream file(path_of(name), std::ios::binary);
    file.exceptions(std::ios::failbit | std::ios::badbit);
    file.read(content.data(), static_cast<std::streamsize>(content.size()));
    return std::optional(std::move(content));
  }

  libraft::Result<void> remove(std::string_view name) override {
    std::filesystem::remove(path_of(name));
    return {};
  }

  libraft::Result<std::vector<std::string>> list(std::string_view prefix) override {
    std::vector<std::string> names;
    for (const auto &file : std::filesystem::directory_iterator(folder_)) {
      std::string name = file.path().filename();
      std::replace(name.begin(), name.end(), '_', '/');
      if (name.rfind(prefix, 0) == 0 && !file.path().has_extension()) names.push_back(name);
    }
    return names;
  }

  libraft::Result<void> sync() override {
    sync_path(folder_);
    return {};
  }

 private:
  // No name has an underscore.
  std::filesystem::path path_of(std::string_view name) const {
    std::string file(name);
    std::replace(file.begin(), file.end(), '/', '_');
    return folder_ / file;
  }

  static void sync_path(const std::filesystem::path &path) {
    const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    const int error = file < 0 || ::fsync(file) != 0 ? errno : 0;
    if (file >= 0) ::close(file);
    if (error != 0) throw std::system_error(error, std::generic_category(), path);
  }

  const std::filesystem::path folder_;
};
