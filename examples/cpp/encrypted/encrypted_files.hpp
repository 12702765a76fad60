// The real file system with encrypted contents, for the log and the snapshots. A file begins with a
// sector that holds its nonce, so that the sectors of the library stay aligned on the disk.
#ifndef ENCRYPTED_FILES_HPP
#define ENCRYPTED_FILES_HPP

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <libraft/experimental.hpp>

#include "cipher.hpp"

using libraft::Result;

/// The library acts on these two codes.
[[noreturn]] inline void throw_system_error(int number) {
  const bool is_full = number == ENOSPC || number == EDQUOT;
  const auto other = is_full ? libraft::Code::no_space : libraft::Code::io;
  throw libraft::Error(number == ENOENT ? libraft::Code::not_found : other, std::strerror(number));
}

template <typename Number>
Number checked(Number result) {
  if (result < 0) throw_system_error(errno);
  return result;
}

struct Descriptor {
  Descriptor(const std::string &path, int flags)
      : number(checked(open(path.c_str(), flags | O_CLOEXEC, 0600))) {}
  Descriptor(const Descriptor &) = delete;
  ~Descriptor() { close(number); }

  int number;
};

class EncryptedFile final : public libraft::experimental::RandomAccessFile {
 public:
  EncryptedFile(const Cipher &cipher, const std::string &path, int flags)
      : cipher_(cipher), file_(path, flags) {
    // A file without a whole header is new, or a power cut has left it empty.
    Bytes header = read_raw(0, sector);
    if (header.size() < sector) {
      header.resize(sector);
      check_openssl(RAND_bytes(header.data(), sizeof nonce_) == 1);
      if (flags != O_RDONLY) write_raw(0, header);
    }
    std::memcpy(&nonce_, header.data(), sizeof nonce_);
  }

  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) override {
    const Bytes plain = read_sectors(offset, buffer.size());
    const libraft::bytes_view wanted = libraft::bytes_view(plain).sub(offset % sector, buffer.size());
    std::ranges::copy(wanted.span(), buffer.begin());
    return wanted.size();
  }

  Result<void> write_at(libraft::bytes_view data, std::uint64_t offset) override {
    const bool is_aligned = offset % sector == 0 && data.size() % sector == 0;
    Bytes plain = is_aligned ? Bytes() : read_sectors(offset, data.size());
    plain.resize(std::max(plain.size(), offset % sector + data.size()));
    std::ranges::copy(data, plain.data() + offset % sector);
    convert(Direction::encrypt, plain, offset / sector);
    write_raw(offset / sector + 1, plain);
    return {};
  }

  Result<std::uint64_t> size() override {
    const auto end = static_cast<std::uint64_t>(checked(lseek(file_.number, 0, SEEK_END)));
    return std::max(end, sector) - sector;
  }

  Result<void> truncate(std::uint64_t size_bytes) override {
    const std::uint64_t whole_bytes = size_bytes / sector * sector;
    const Bytes last = read_sectors(whole_bytes, size_bytes % sector);
    checked(ftruncate(file_.number, static_cast<off_t>(sector + whole_bytes)));
    return write_at(libraft::bytes_view(last).sub(0, size_bytes % sector), whole_bytes);
  }

  Result<void> sync() override {
    checked(fdatasync(file_.number));
    return {};
  }

 private:
  using Bytes = std::vector<unsigned char>;
  static constexpr std::uint64_t sector = Cipher::sector_bytes;

  /// The plain text of all sectors that have a part of this range.
  Bytes read_sectors(std::uint64_t offset, std::size_t count) {
    const std::size_t sectors = (offset % sector + count + sector - 1) / sector;
    Bytes bytes = read_raw(offset / sector + 1, sectors * sector);
    convert(Direction::decrypt, bytes, offset / sector);
    return bytes;
  }

  void convert(Direction direction, std::span<unsigned char> bytes, std::uint64_t first) {
    for (std::size_t at = 0; at < bytes.size(); at += sector) {
      const std::size_t count = std::min(sector, bytes.size() - at);
      cipher_.convert(direction, bytes.subspan(at, count), nonce_, first + at / sector);
    }
  }

  /// A regular file gives a short read only at its end.
  Bytes read_raw(std::uint64_t first, std::size_t count) const {
    Bytes bytes(count);
    const auto start = static_cast<off_t>(first * sector);
    bytes.resize(static_cast<std::size_t>(checked(pread(file_.number, bytes.data(), count, start))));
    return bytes;
  }

  void write_raw(std::uint64_t first, std::span<const unsigned char> rest) const {
    for (auto at = static_cast<off_t>(first * sector); !rest.empty();) {
      const ssize_t count = checked(pwrite(file_.number, rest.data(), rest.size(), at));
      rest = rest.subspan(static_cast<std::size_t>(count));
      at += count;
    }
  }

  const Cipher &cipher_;
  Descriptor file_;
  std::uint64_t nonce_ = 0;
};

class EncryptedFiles final : public libraft::experimental::FileSystemAdaptor {
 public:
  explicit EncryptedFiles(const Cipher &cipher) : cipher_(cipher) {}

  Result<std::unique_ptr<libraft::experimental::FileAdaptor>> open(
      const std::string &path, libraft::experimental::FileMode mode) override {
    using enum libraft::experimental::FileMode;
    const int flags = mode == read ? O_RDONLY : mode == update ? O_RDWR : O_RDWR | O_CREAT | O_EXCL;
    return std::make_unique<EncryptedFile>(cipher_, path, flags);
  }

  Result<void> rename(const std::string &from, const std::string &to) override {
    checked(::rename(from.c_str(), to.c_str()));
    return {};
  }

  Result<std::vector<std::string>> list(const std::string &folder) override {
    std::vector<std::string> names;
    std::error_code failure;
    for (const auto &entry : std::filesystem::directory_iterator(folder, failure)) {
      names.push_back(entry.path().filename().string() + (entry.is_directory() ? "/" : ""));
    }
    if (failure) throw_system_error(failure.value());
    return names;
  }

  Result<void> delete_file(const std::string &path) override {
    checked(unlink(path.c_str()));
    return {};
  }

  Result<void> create_folder(const std::string &path) override {
    if (mkdir(path.c_str(), 0700) < 0 && errno != EEXIST) throw_system_error(errno);
    return {};
  }

  Result<void> sync_folder(const std::string &path) override {
    checked(fsync(Descriptor(path, O_RDONLY).number));
    return {};
  }

 private:
  Cipher cipher_;
};

#endif
