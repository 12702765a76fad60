// Requests: what a state machine is asked to do, and how it answers.
#ifndef LIBRAFT_REQUEST_HPP
#define LIBRAFT_REQUEST_HPP

#include <memory>
#include <span>
#include <string>
#include <utility>

#include "callback.hpp"
#include "streams.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace detail {
struct MachineCallbacks;
}

/// A request that is answered later: once, from any thread. What it lends (entries, writer, reader)
/// lives until then. One that is destroyed without an answer fails.
///
/// It may outlive its group and its node: until it is answered, it keeps the state machine. If it
/// fails for an on-disk state machine, this process cannot start the group again: see
/// docs/concepts/callbacks.md.
template <typename Kind>
class Later final : public Kind {
 public:
  Later(Later &&other) noexcept : Kind(other), is_open_(std::exchange(other.is_open_, false)) {}
  ~Later() {
    if (is_open_) {
      (void)complete_with([] {
        return Error(Kind::failure_code, "the program dropped the request without an answer");
      });
    }
  }

  /// Answers with the Result<void> that `body` returns, or with the exception that it throws. Fails
  /// with Code::invalid_handle if the request was answered before.
  template <typename Body>
  Result<void> complete_with(Body &&body) {
    is_open_ = false;
    return detail::checked(libraft_request_complete, this->handle(), this->answer(body));
  }
  /// Answers with success, unless a function of the request has failed.
  Result<void> complete() {
    return complete_with([] { return Result<void>(); });
  }
  /// Answers with a failure.
  Result<void> fail(const Error &error) {
    return complete_with([&] { return error; });
  }

 private:
  template <typename, Code>
  friend class Request;
  explicit Later(const Kind &borrowed) noexcept : Kind(borrowed) {}

  bool is_open_ = true;
};

/// The base of requests. A callback receives one by reference, and answers with its return value.
/// If setting, writing or reading anything fails, so does the request.
template <typename Kind, Code code>
class Request {
 public:
  explicit Request(libraft_request *raw) noexcept : handle_(raw) {}
  Request &operator=(const Request &) = delete;

  /// The handle, for the C API. It is valid until the request is answered.
  libraft_request *handle() const noexcept { return handle_; }

  /// Whether the request was cancelled, because the group has stopped or the node is closing. A
  /// long-running callback should poll this and return early.
  bool cancelled() const noexcept { return libraft_request_cancelled(handle_) != 0; }

  /// Defers the answer. The callback then returns `{}`.
  Later<Kind> later() {
    Later<Kind> deferred(static_cast<const Kind &>(*this));
    is_deferred_ = true;
    so_far_ = {};  // the later answer reports it
    return deferred;
  }

 protected:
  static constexpr Code failure_code = code;

  Request(const Request &) = default;

  /// Like detail::checked, and records the first error.
  template <typename... Arguments>
  Result<void> checked(Arguments... arguments) {
    return recorded(detail::checked(arguments...));
  }

  Result<void> recorded(Result<void> result) {
    if (!result && so_far_) {
      so_far_ = result;
    }
    return result;
  }

  template <typename Body>
  std::int32_t answer(Body &&body) noexcept {
    return detail::answer(handle_, code, [&] {
      const Result<void> result = body();
      if (result && !is_deferred_) {
        (void)recorded(static_cast<Kind *>(this)->finish());
      }
      return result ? so_far_ : result;
    });
  }

  /// Runs before a request is answered with success.
  static Result<void> finish() { return {}; }

 private:
  friend struct detail::MachineCallbacks;

  libraft_request *handle_;
  bool is_deferred_ = false;
  Result<void> so_far_;
};

/// A committed entry. `data` is borrowed until the request is answered.
struct Entry {
  /// Its position in the group's log. Indexes ascend, with gaps where the library's own entries
  /// are.
  std::uint64_t index;
  /// The term in which it was proposed.
  std::uint64_t term;
  /// The bytes that were proposed, or an effect. Only the entry that experimental::wake_at has
  /// asked for is empty.
  bytes_view data;
  /// Its position in the request, from 0: for ApplyRequest::set_result.
  std::size_t position;
  /// The active version of the state machine, the same on all members: see
  /// GroupOptions::machine_version.
  std::uint64_t machine_version;
  /// The leader's clock when it made the entry, in milliseconds since the Unix epoch: the same on
  /// all members. It can go back, and is 0 below feature level 3.
  std::uint64_t time_ms = 0;
  /// Whether `data` is an effect, and not a command: see experimental::Evaluating.
  bool is_effect = false;

  static Entry from_c(const libraft_entry &raw, std::size_t at) noexcept {
    const bytes_view bytes(raw.data, raw.data_len);
    return {raw.index, raw.term, bytes, at, raw.machine_version, raw.time_ms, raw.is_effect == 1};
  }
};

/// The entries of one request, in order.
using Entries = detail::View<Entry, libraft_entry>;

/// A request to apply entries, in order.
class ApplyRequest : public Request<ApplyRequest, Code::apply_failed> {
 public:
  ApplyRequest(libraft_request *raw, Entries given, libraft_results *results) noexcept
      : Request(raw), entries_(given), results_(results) {}

  const Entries &entries() const noexcept { return entries_; }

  /// Sets the result of the entry at `position`, which its proposer receives. By default it is
  /// empty. The results of one request may have 256 MiB together.
  void set_result(std::size_t position, bytes_view result) {
    (void)checked(libraft_results_set, results_, position, result.data(), result.size());
  }

  /// Refuses the entry at `position`: its proposer gets Code::entry_refused with this message, and
  /// the group continues. See libraft_results_refuse.
  void refuse(std::size_t position, const std::string &message) {
    (void)checked(libraft_results_refuse, results_, position, message.c_str());
  }

 protected:
  ApplyRequest(const ApplyRequest &) = default;

 private:
  Entries entries_;
  libraft_results *results_;
};

/// The query of a client.
class QueryRequest : public Request<QueryRequest, Code::query_failed> {
 public:
  QueryRequest(libraft_request *raw, bytes_view given, libraft_results *results) noexcept
      : Request(raw), data_(given), results_(results) {}

  /// The bytes that the caller has sent. They are borrowed until the request is answered.
  bytes_view data() const noexcept { return data_; }

  /// Sets the answer, which the caller receives. By default it is empty.
  void set_result(bytes_view result) {
    (void)checked(libraft_results_set, results_, std::size_t{0}, result.data(), result.size());
  }

 protected:
  QueryRequest(const QueryRequest &) = default;

 private:
  bytes_view data_;
  libraft_results *results_;
};

/// A request to open the state machine. It precedes all others.
class OpenRequest : public Request<OpenRequest, Code::open_failed> {
 public:
  using Request::Request;

  /// For an on-disk state machine: the index of the last entry applied to its durable
  /// state; 0 for a fresh one.
  void set_opened(std::uint64_t applied_index) {
    (void)checked(libraft_request_set_opened, handle(), applied_index);
  }

 protected:
  OpenRequest(const OpenRequest &) = default;
};

/// A request to make all applied entries durable.
class SyncRequest : public Request<SyncRequest, Code::sync_failed> {
 public:
  using Request::Request;

 protected:
  SyncRequest(const SyncRequest &) = default;
};

/// The stream to which save_snapshot writes the state. It may wait for the disk or the network.
class SnapshotWriter : public Request<SnapshotWriter, Code::save_failed> {
 public:
  SnapshotWriter(libraft_request *raw, libraft_snapshot_writer *writer) noexcept
      : Request(raw), writer_(writer) {}

  /// Writes the next bytes of the state. It either takes all of them or fails.
  Result<void> write(bytes_view data) {
    (void)recorded(finish());
    return checked(libraft_snapshot_writer_write, writer_, data.data(), data.size());
  }

  /// A buffered stream that writes the next bytes of the state. It needs no flush, and if it fails,
  /// so does the request. It has the classic locale, and writes a double without loss.
  std::ostream &stream() {
    if (!output_) {
      output_ = std::make_shared<detail::SnapshotOutput>(writer_);
    }
    return output_->stream;
  }

  /// Defers the answer. Both objects then have the same stream.
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): it adds to that method
  Later<SnapshotWriter> later() {
    stream();
    return Request::later();
  }

  /// Writes the names and contents of all files and folders below a folder, such as a checkpoint of
  /// a database. The state may have other parts before and after. Nothing in the folder may change
  /// meanwhile. Owners, permissions and times are not written, and a symbolic link is an error.
  Result<void> write_folder(const std::string &path) {
    (void)recorded(finish());
    return checked(libraft_snapshot_writer_write_folder, writer_, path.c_str());
  }

  /// Whether the state is not kept, but only compared with those of other members: see
  /// `state_comparison_interval_ms`. A state machine that always has a hash of its state
  /// may then write that in place of the state.
  bool is_comparison() const noexcept {
    return libraft_snapshot_writer_is_comparison(writer_) != 0;
  }

 protected:
  SnapshotWriter(const SnapshotWriter &) = default;

 private:
  friend Request;
  friend class ForkingStateMachine;

  Result<void> finish() { return output_ ? output_->flush() : Result<void>(); }

  libraft_snapshot_writer *writer_;
  std::shared_ptr<detail::SnapshotOutput> output_;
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

  static SnapshotInfo from_c(const libraft_snapshot_info &raw) noexcept {
    return {raw.index, raw.term, raw.bytes};
  }
};

/// The stream from which restore_snapshot reads the state. It may wait for the disk or the network.
class SnapshotReader : public Request<SnapshotReader, Code::restore_failed> {
 public:
  SnapshotReader(libraft_request *raw, libraft_snapshot_reader *reader) noexcept
      : Request(raw), reader_(reader) {}

  /// Fills the buffer unless the state ends, and returns the number of bytes.
  Result<std::size_t> read(void *buffer, std::size_t capacity) {
    char *const bytes = static_cast<char *>(buffer);
    const std::size_t taken = input_ ? input_->take(bytes, capacity) : 0;
    if (taken > 0 && taken == capacity) {
      return taken;
    }
    std::size_t length = 0;
    const auto done =
        checked(libraft_snapshot_reader_read, reader_, bytes + taken, capacity - taken, &length);
    return done ? Result<std::size_t>(taken + length) : done.error();
  }
  Result<std::size_t> read(std::span<std::byte> buffer) {
    return read(buffer.data(), buffer.size());
  }

  /// A buffered stream that reads the next bytes of the state, in the classic locale. If it fails
  /// before the end of the state, so does the request. `read_folder` cannot follow it.
  std::istream &stream() {
    if (!input_) {
      input_ = std::make_shared<detail::SnapshotInput>(reader_);
    }
    return input_->stream;
  }

  /// Reads exactly `length` bytes. Fails with Code::corrupted if the state ends early.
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
  Result<void> read_exactly(std::span<std::byte> buffer) {
    return read_exactly(buffer.data(), buffer.size());
  }

  /// Creates a folder with everything that SnapshotWriter::write_folder wrote at this position in
  /// the state. It must be empty, or not exist yet. Everything in it is durable on return. After an
  /// error, delete what is in it before you try again. The files of an on-disk state are
  /// hard-linked where possible, and copied otherwise. Either way they are the program's.
  Result<void> read_folder(const std::string &path) {
    if (input_) {
      return recorded(Error(Code::invalid_argument, "`stream` reads ahead: read a folder first"));
    }
    return checked(libraft_snapshot_reader_read_folder, reader_, path.c_str());
  }

  Result<SnapshotInfo> info() const {
    return detail::fetched<SnapshotInfo>(libraft_snapshot_reader_info, reader_);
  }

 protected:
  SnapshotReader(const SnapshotReader &) = default;

 private:
  friend Request;

  Result<void> finish() const { return input_ ? input_->check() : Result<void>(); }

  libraft_snapshot_reader *reader_;
  std::shared_ptr<detail::SnapshotInput> input_;
};

LIBRAFT_NAMESPACE_END

#endif
