// Requests: what a state machine is asked to do, and how it answers.
#ifndef LIBRAFT_REQUEST_HPP
#define LIBRAFT_REQUEST_HPP

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "bytes.hpp"
#include "exception.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace detail {
struct Trampoline;
}

template <typename Kind>
class Later;

/// The base class of requests. A callback receives it by reference, and answers with its return
/// value. Alternatively it calls later(), returns `{}`, and answers later from any thread.
class Request {
 public:
  Request &operator=(const Request &) = delete;

  /// The handle, for the C API. It is valid until the request is answered.
  libraft_request *handle() const noexcept { return handle_; }

  /// Whether the request was cancelled, because the group has stopped or the node is closing. A
  /// long-running callback should poll this and return early.
  bool cancelled() const noexcept { return libraft_request_cancelled(handle_) != 0; }

 protected:
  explicit Request(libraft_request *handle) noexcept : handle_(handle) {}
  Request(const Request &) = default;
  ~Request() = default;

  /// Records the first error: the request will fail with it.
  void remember(const Result<void> &result) {
    if (!result && failure_) {
      failure_ = result;
    }
  }

  void defer() noexcept { is_deferred_ = true; }

 private:
  template <typename>
  friend class Later;
  friend struct detail::Trampoline;

  libraft_request *handle_;
  bool is_deferred_ = false;
  Result<void> failure_;
};

namespace detail {

/// Sets the failure message of a request. Invalid UTF-8 is converted to ASCII.
inline void set_message(libraft_request *request, std::string message) {
  if (libraft_request_set_message(request, message.c_str(), nullptr) == LIBRAFT_ERR_INVALID_UTF8) {
    for (char &byte : message) {
      byte = static_cast<unsigned char>(byte) < 0x80 ? byte : '?';
    }
    libraft_request_set_message(request, message.c_str(), nullptr);
  }
}

/// The code with which to fail a request: `otherwise`, if the error's own code does not denote a
/// failure.
inline std::int32_t failed(const Error &error, Code otherwise) noexcept {
  const auto code = static_cast<std::int32_t>(error.code());
  return code == LIBRAFT_OK || code == LIBRAFT_PENDING ? static_cast<std::int32_t>(otherwise)
                                                       : code;
}

}  // namespace detail

/// A request that is answered later: by complete() or fail(), once, from any thread. All that it
/// lends (entries, writer, reader) lives until then. One that is dropped without an answer fails.
///
/// It may outlive its group and its node: until it is answered, it keeps the state machine.
template <typename Kind>
class Later final : public Kind {
 public:
  Later(Later &&other) noexcept : Kind(other), is_open_(std::exchange(other.is_open_, false)) {}
  Later &operator=(Later &&) = delete;
  ~Later() {
    if (is_open_) {
      (void)fail(Error(Kind::failure_code, "the program dropped the request without an answer"));
    }
  }

  /// Answers with success, or with a failure if an earlier call on the request failed.
  ///
  /// Errors: Code::invalid_handle if it was answered before.
  Result<void> complete() {
    return this->failure_ ? answer(LIBRAFT_OK) : fail(this->failure_.error());
  }

  /// Answers with the Result<void> that `body` returns, or with the exception that it throws.
  template <typename Body>
  Result<void> complete_with(Body &&body) {
    const Result<void> done = detail::caught(Kind::failure_code, std::forward<Body>(body));
    return done ? complete() : fail(done.error());
  }

  /// Answers with a failure, which stops the group on this node (a failed save only fails the
  /// snapshot).
  Result<void> fail(const Error &error) {
    detail::set_message(this->handle(), error.message());
    return answer(detail::failed(error, Kind::failure_code));
  }

 private:
  friend Kind;
  explicit Later(const Kind &borrowed) noexcept : Kind(borrowed) {}

  Result<void> answer(std::int32_t code) {
    is_open_ = false;
    return detail::checked([&](libraft_error **error) {
      return libraft_request_complete(this->handle(), code, error);
    });
  }

  bool is_open_ = true;
};

/// A committed entry. `data` is borrowed until the request is answered.
struct Entry {
  /// Its position in the group's log. Indexes ascend, with gaps where the library's own entries
  /// are.
  std::uint64_t index;
  /// The term in which it was proposed.
  std::uint64_t term;
  /// The bytes that were proposed.
  bytes_view data;
  /// Its position in the request, from 0: for ApplyRequest::set_result.
  std::size_t position;
  /// The active version of the state machine, the same on all members: see
  /// GroupOptions::machine_version.
  std::uint64_t machine_version;
};

/// The entries of one request, in order.
class Entries {
 public:
  class iterator {
   public:
    iterator(const libraft_entry *entries, std::size_t position) noexcept
        : entries_(entries), position_(position) {}
    Entry operator*() const noexcept {
      const libraft_entry &entry = entries_[position_];
      return {entry.index, entry.term, {entry.data, entry.data_len}, position_,
              entry.machine_version};
    }
    iterator &operator++() noexcept {
      ++position_;
      return *this;
    }
    bool operator!=(const iterator &other) const noexcept { return position_ != other.position_; }

   private:
    const libraft_entry *entries_;
    std::size_t position_;
  };

  Entries(const libraft_entry *entries, std::size_t count) noexcept
      : entries_(entries), count_(count) {}

  std::size_t size() const noexcept { return count_; }
  iterator begin() const noexcept { return {entries_, 0}; }
  iterator end() const noexcept { return {entries_, count_}; }
  /// The entry at `position`, which must be less than size().
  Entry operator[](std::size_t position) const noexcept { return *iterator(entries_, position); }

 private:
  const libraft_entry *entries_;
  std::size_t count_;
};

/// A request to apply entries, in order.
class ApplyRequest : public Request {
 public:
  const Entries &entries() const noexcept { return entries_; }

  /// Sets the result of the entry at `position`, which its proposer receives. The bytes are copied.
  /// An entry whose result is not set has an empty one. If it fails (there is no such position;
  /// more than 256 MiB for one request), so will the request.
  void set_result(std::size_t position, bytes_view result) {
    libraft_error *error = nullptr;
    const std::int32_t code =
        libraft_results_set(results_, position, result.data(), result.size(), &error);
    if (code != LIBRAFT_OK) {
      remember(Error::take(error, code));
    }
  }

  /// To answer later: see Later.
  Later<ApplyRequest> later() {
    defer();
    return Later<ApplyRequest>(*this);
  }

 protected:
  ApplyRequest(const ApplyRequest &) = default;
  ~ApplyRequest() = default;

  /// The default code of a failure.
  static constexpr Code failure_code = Code::apply_failed;

 private:
  friend struct detail::Trampoline;
  ApplyRequest(libraft_request *handle, Entries entries, libraft_results *results) noexcept
      : Request(handle), entries_(entries), results_(results) {}

  Entries entries_;
  libraft_results *results_;
};

/// A request to open the state machine. It precedes all others.
class OpenRequest : public Request {
 public:
  /// For an on-disk state machine: the index of the last entry whose effect is in its durable
  /// state; 0 for a fresh one. If it fails, so will the request.
  void set_opened(std::uint64_t applied_index) {
    remember(detail::checked([&](libraft_error **error) {
      return libraft_request_set_opened(handle(), applied_index, error);
    }));
  }

  /// To answer later: see Later.
  Later<OpenRequest> later() {
    defer();
    return Later<OpenRequest>(*this);
  }

 protected:
  OpenRequest(const OpenRequest &) = default;
  ~OpenRequest() = default;

  /// The default code of a failure.
  static constexpr Code failure_code = Code::open_failed;

 private:
  friend struct detail::Trampoline;
  explicit OpenRequest(libraft_request *handle) noexcept : Request(handle) {}
};

/// A request to make all applied entries durable.
class SyncRequest : public Request {
 public:
  /// To answer later: see Later.
  Later<SyncRequest> later() {
    defer();
    return Later<SyncRequest>(*this);
  }

 protected:
  SyncRequest(const SyncRequest &) = default;
  ~SyncRequest() = default;

  /// The default code of a failure.
  static constexpr Code failure_code = Code::sync_failed;

 private:
  friend struct detail::Trampoline;
  explicit SyncRequest(libraft_request *handle) noexcept : Request(handle) {}
};

/// The stream to which save_snapshot writes the state.
class SnapshotWriter : public Request {
 public:
  /// Writes the next bytes of the state: all are taken, or it fails, and so will the snapshot.
  /// Blocks on the disk or the network. The bytes are copied.
  ///
  /// Errors: Code::no_space, Code::io; Code::invalid_handle once the request is answered.
  Result<void> write(bytes_view data) {
    Result<void> written = detail::checked([&](libraft_error **error) {
      return libraft_snapshot_writer_write(writer_, data.data(), data.size(), error);
    });
    remember(written);
    return written;
  }

  /// Whether the state is not kept, but only compared with those of other members: see
  /// GroupOptions::state_comparison_interval. A state machine that always has a hash of its state
  /// may then write that in place of the state.
  bool is_comparison() const noexcept {
    return libraft_snapshot_writer_is_comparison(writer_) != 0;
  }

  /// Writes the names and contents of all files and folders below a folder, such as a checkpoint of
  /// a database. SnapshotReader::read_folder creates them again. The state may have other parts
  /// before and after. Nothing in the folder may change meanwhile. Owners, permissions and times
  /// are not written.
  ///
  /// Errors: as `write`; Code::permission_denied, and Code::unsupported for what is neither a file
  /// nor a folder, such as a symbolic link.
  Result<void> write_folder(const std::string &path) {
    Result<void> written = detail::checked([&](libraft_error **error) {
      return libraft_snapshot_writer_write_folder(writer_, path.c_str(), error);
    });
    remember(written);
    return written;
  }

  /// To answer later: see Later.
  Later<SnapshotWriter> later() {
    defer();
    return Later<SnapshotWriter>(*this);
  }

 protected:
  SnapshotWriter(const SnapshotWriter &) = default;
  ~SnapshotWriter() = default;

  /// The default code of a failure.
  static constexpr Code failure_code = Code::save_failed;

 private:
  friend struct detail::Trampoline;
  SnapshotWriter(libraft_request *handle, libraft_snapshot_writer *writer) noexcept
      : Request(handle), writer_(writer) {}

  libraft_snapshot_writer *writer_;
};

/// Metadata of a snapshot, available before it is read.
struct SnapshotInfo {
  /// The index of the last entry that the snapshot includes. An on-disk state machine may store it
  /// as its applied index.
  std::uint64_t index = 0;
  /// The term of that entry.
  std::uint64_t term = 0;
  /// The length of the state in bytes.
  std::uint64_t bytes = 0;
};

/// The stream from which restore_snapshot reads the state.
class SnapshotReader : public Request {
 public:
  /// Fills the buffer unless the state ends, and returns the number of bytes. Blocks on the disk.
  ///
  /// Errors: Code::io, Code::corrupted; Code::invalid_argument for no capacity;
  /// Code::invalid_handle once the request is answered.
  Result<std::size_t> read(void *buffer, std::size_t capacity) {
    std::size_t length = 0;
    Result<void> read = detail::checked([&](libraft_error **error) {
      return libraft_snapshot_reader_read(reader_, buffer, capacity, &length, error);
    });
    if (!read) {
      remember(read);
      return read.error();
    }
    return length;
  }

  /// Reads exactly `length` bytes.
  ///
  /// Errors: as `read`; Code::corrupted if the state ends early.
  Result<void> read_exactly(void *buffer, std::size_t length) {
    if (length == 0) {
      return {};
    }
    Result<std::size_t> got = read(buffer, length);
    if (!got) {
      return got.error();
    }
    if (*got < length) {
      return Error(Code::corrupted,
                   "the snapshot ends " + std::to_string(length - *got) + " bytes too early");
    }
    return {};
  }

  /// Creates a folder with everything that SnapshotWriter::write_folder wrote at this position in
  /// the state. It must be empty, or not exist yet. Everything in it is durable on return. After an
  /// error, delete what is in it before you try again.
  ///
  /// Errors: as `read`; Code::invalid_argument if the folder is not empty, Code::corrupted if no
  /// folder was written at this position, Code::no_space, Code::permission_denied.
  Result<void> read_folder(const std::string &path) {
    Result<void> read = detail::checked([&](libraft_error **error) {
      return libraft_snapshot_reader_read_folder(reader_, path.c_str(), error);
    });
    remember(read);
    return read;
  }

  /// Metadata of the snapshot, available before it is read.
  ///
  /// Errors: Code::invalid_handle once the request is answered.
  Result<SnapshotInfo> info() const {
    libraft_snapshot_info info;
    libraft_snapshot_info_init(&info);
    const Result<void> asked = detail::checked([&](libraft_error **error) {
      return libraft_snapshot_reader_info(reader_, &info, error);
    });
    return asked ? Result<SnapshotInfo>(SnapshotInfo{info.index, info.term, info.bytes})
                 : asked.error();
  }

  /// To answer later: see Later.
  Later<SnapshotReader> later() {
    defer();
    return Later<SnapshotReader>(*this);
  }

 protected:
  SnapshotReader(const SnapshotReader &) = default;
  ~SnapshotReader() = default;

  /// The default code of a failure.
  static constexpr Code failure_code = Code::restore_failed;

 private:
  friend struct detail::Trampoline;
  SnapshotReader(libraft_request *handle, libraft_snapshot_reader *reader) noexcept
      : Request(handle), reader_(reader) {}

  libraft_snapshot_reader *reader_;
};

LIBRAFT_NAMESPACE_END

#endif
