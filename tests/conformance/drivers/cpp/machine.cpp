#include "machine.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <random>
#include <stdexcept>
#include <thread>

namespace driver {

std::atomic<std::uint64_t> destroyed{0};

using libraft::experimental::EvaluateRequest;

namespace {

constexpr std::uint64_t wake_delay_ms = 50;

/// Fails as a user's state machine would: with an exception, if exceptions are enabled.
libraft::Error failure(libraft::Code code, const std::string &message) {
#if LIBRAFT_EXCEPTIONS
  (void)code;
  throw std::runtime_error(message);
#else
  return {code, message};
#endif
}

libraft::Error system_failure(const std::string &what) {
  return failure(libraft::Code::io, what + ": " + std::strerror(errno));
}

libraft::Code code_of(const std::string &callback) {
  return callback == "apply"     ? libraft::Code::apply_failed
         : callback == "open"    ? libraft::Code::open_failed
         : callback == "sync"    ? libraft::Code::sync_failed
         : callback == "restore" ? libraft::Code::restore_failed
                                 : libraft::Code::save_failed;
}

/// Syncs a file or a folder.
bool sync_path(const std::string &path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const bool is_synced = file >= 0 && fsync(file) == 0;
  if (file >= 0) {
    ::close(file);
  }
  return is_synced;
}

}  // namespace

Ledger Shared::ledger() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return ledger_;
}

void Shared::set_block(std::chrono::milliseconds block) {
  const std::lock_guard<std::mutex> lock(mutex_);
  block_ = block;
}

void Shared::set_fail(const std::string &callback) {
  const std::lock_guard<std::mutex> lock(mutex_);
  fail_ = callback;
}

void Shared::set_pend(const std::string &callback) {
  const std::lock_guard<std::mutex> lock(mutex_);
  pend_ = callback;
}

void Shared::release() {
  const std::lock_guard<std::mutex> lock(mutex_);
  pend_.clear();
  ++releases_;
  released_.notify_all();
}

void Shared::before_next_apply(std::function<void()> action) {
  const std::lock_guard<std::mutex> lock(mutex_);
  before_apply_ = std::move(action);
}

libraft::Result<void> Shared::behave(const std::string &callback) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (pend_ == callback) {
    released_.wait(lock, [this, releases = releases_] { return releases_ != releases; });
  }
  if (fail_ == callback) {
    lock.unlock();
    return failure(code_of(callback), "planned failure of " + callback);
  }
  return {};
}

libraft::Result<void> Shared::open(libraft::OpenRequest &request) {
  if (const auto behaved = behave("open"); !behaved) {
    return behaved;
  }
  if (form_.kind != "disk") {
    return {};
  }
  std::string bytes;
  if (std::FILE *file = std::fopen((form_.folder + "/state").c_str(), "rb")) {
    char part[4096];
    for (std::size_t got; (got = std::fread(part, 1, sizeof part, file)) > 0;) {
      bytes.append(part, got);
    }
    std::fclose(file);
    std::optional<Ledger> ledger = Ledger::from_bytes(bytes);
    if (!ledger) {
      return failure(libraft::Code::open_failed, "the file state is no ledger");
    }
    const std::lock_guard<std::mutex> lock(mutex_);
    ledger_ = *std::move(ledger);
  } else if (errno != ENOENT) {
    return system_failure("the file state cannot be read");
  }
  request.set_opened(ledger().applied);
  return {};
}

libraft::Result<void> Shared::apply(libraft::ApplyRequest &request) {
  std::unique_lock<std::mutex> lock(mutex_);
  const std::function<void()> action = std::exchange(before_apply_, nullptr);
  const std::chrono::milliseconds block = block_;
  lock.unlock();
  if (block.count() > 0) {
    std::this_thread::sleep_for(block);
  }
  if (action) {
    action();
  }
  if (const auto behaved = behave("apply"); !behaved) {
    return behaved;
  }
  lock.lock();
  for (const libraft::Entry entry : request.entries()) {
    const libraft::Result<std::uint64_t> count = ledger_.apply(entry);
    if (!count) {
      return failure(libraft::Code::apply_failed, count.error().message());
    }
    if (entry.data.text().starts_with('w')) {
      libraft::experimental::wake_at(request, entry.time_ms + wake_delay_ms).value();
    }
    if (entry.data.text().starts_with('!')) {
      request.refuse(entry.position, entry.data.string().substr(1));
    } else {
      request.set_result(entry.position, little_endian(*count, 8));
    }
  }
  return {};
}

libraft::Result<void> Shared::evaluate(EvaluateRequest &request) {
  if (const auto behaved = behave("evaluate"); !behaved) {
    return behaved;
  }
  if (const std::lock_guard<std::mutex> lock(mutex_); fail_ == "host") {
    return libraft::experimental::HostFault("planned failure of host");
  }
  for (const auto [data, position] : request.requests()) {
    if (data.text().starts_with('x')) {
      return failure(libraft::Code::evaluate_failed, data.sub(1).string());
    }
    if (!data.text().starts_with('!')) {
      std::string token;
      for (const std::uint64_t field :
           {request.index(), request.term(), request.machine_version(), request.time_ms()}) {
        token += std::to_string(field) + ":";
      }
      token += std::to_string(std::random_device()());
      request.set_result(position, token);
      request.set_evaluation(position + 1, data.string() + token);
      return {};
    }
    request.refuse(position, data.sub(1).string());
  }
  request.set_evaluation(request.requests().size());
  return {};
}

libraft::Result<void> Shared::query(libraft::QueryRequest &request) {
  const auto behaved = behave("query");
  if (behaved) {
    request.set_result(ledger().items[request.data().string()]);
  }
  return behaved;
}

libraft::Result<void> Shared::sync() {
  const auto behaved = behave("sync");
  return behaved ? write_file() : behaved;
}

libraft::Result<void> Shared::write_file() {
  const std::string path = form_.folder + "/state", fresh = path + ".new";
  const std::string bytes = ledger().to_bytes();
  std::FILE *file = std::fopen(fresh.c_str(), "wb");
  if (file == nullptr) {
    return system_failure(fresh + " cannot be opened");
  }
  const bool is_whole = std::fwrite(bytes.data(), 1, bytes.size(), file) == bytes.size();
  if ((std::fclose(file) != 0) | !is_whole || !sync_path(fresh) ||
      std::rename(fresh.c_str(), path.c_str()) != 0 || !sync_path(form_.folder)) {
    return system_failure(path + " cannot be written");
  }
  return {};
}

libraft::Result<Ledger> Shared::prepare() {
  const auto behaved = behave("prepare");
  return behaved ? libraft::Result<Ledger>(ledger()) : behaved.error();
}

/// The length of a state's header, which contains a hash of all entries.
constexpr std::size_t head_bytes = 36;

libraft::Result<void> Shared::save(libraft::SnapshotWriter &writer, const Ledger &ledger) {
  const auto behaved = behave("save");
  if (!behaved) {
    return behaved;
  }
  const std::string bytes = ledger.to_bytes();
  // For a comparison, the header is enough.
  return writer.write(writer.is_comparison() ? bytes.substr(0, head_bytes) : bytes);
}

libraft::Result<void> Shared::restore(libraft::SnapshotReader &reader) {
  if (const auto behaved = behave("restore"); !behaved) {
    return behaved;
  }
  std::string bytes(4096, '\0');
  std::size_t length = 0;
  for (;;) {
    const libraft::Result<std::size_t> got = reader.read(&bytes[length], bytes.size() - length);
    if (!got) {
      return got.error();
    }
    if (*got == 0) {
      break;
    }
    length += *got;
    bytes.resize(length + 4096 > bytes.size() ? 2 * bytes.size() : bytes.size());
  }
  std::optional<Ledger> ledger = Ledger::from_bytes({bytes.data(), length});
  if (!ledger) {
    return failure(libraft::Code::restore_failed, "the snapshot is no ledger");
  }
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    ledger_ = *std::move(ledger);
  }
  return form_.kind == "disk" ? write_file() : libraft::Result<void>();
}

namespace {

/// Answers on this thread, or from a new one.
template <typename Kind, typename Body>
libraft::Result<void> respond(const Form &form, Kind &request, Body body) {
  if (!form.is_async) {
    return body(request);
  }
  std::thread([later = request.later(), body]() mutable {
    (void)later.complete_with([&] { return body(later); });
  }).detach();
  return {};
}

/// What state machines of all kinds have in common.
template <typename Base>
class Common : public Base {
 public:
  template <typename... Arguments>
  explicit Common(std::shared_ptr<Shared> shared, Arguments... of_base)
      : Base(of_base...), shared_(std::move(shared)) {}
  ~Common() override { ++destroyed; }

  bool quick() const noexcept override { return shared_->form().is_quick; }
  bool restores_asynchronously() const noexcept override { return shared_->form().is_async; }
  bool concurrent_queries() const noexcept override { return shared_->form().kind != "memory"; }
  libraft::Result<void> query(libraft::QueryRequest &request) override {
    return shared_->query(request);
  }
  libraft::Result<void> open(libraft::OpenRequest &request) override {
    return shared_->open(request);
  }
  libraft::Result<void> apply(libraft::ApplyRequest &request) override {
    return respond(shared_->form(), request, [shared = shared_](libraft::ApplyRequest &apply) {
      return shared->apply(apply);
    });
  }
  libraft::Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    return respond(shared_->form(), reader, [shared = shared_](libraft::SnapshotReader &restore) {
      return shared->restore(restore);
    });
  }
  /// It overrides a function only if `Base` evaluates.
  libraft::Result<void> evaluate(EvaluateRequest &request) {
    return respond(shared_->form(), request,
                   [shared = shared_](EvaluateRequest &batch) { return shared->evaluate(batch); });
  }

 protected:
  libraft::Result<void> save(const Ledger &ledger, libraft::SnapshotWriter &writer) {
    return respond(shared_->form(), writer,
                   [shared = shared_, ledger](libraft::SnapshotWriter &save) {
                     return shared->save(save, ledger);
                   });
  }

  const std::shared_ptr<Shared> shared_;
};

template <typename Base>
class Memory final : public Common<Base> {
  using Common<Base>::Common;
  libraft::Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    return this->save(this->shared_->ledger(), writer);
  }
};

/// State machines that copy the state and save the copy.
template <typename Base>
class Preparing : public Common<Base> {
  using Common<Base>::Common;
  libraft::Result<Ledger> prepare_snapshot() override { return this->shared_->prepare(); }
  libraft::Result<void> save_snapshot(Ledger &ledger, libraft::SnapshotWriter &writer) override {
    return this->save(ledger, writer);
  }
};

template <typename Base>
class Disk final : public Preparing<Base> {
  using Preparing<Base>::Preparing;
  libraft::Result<void> sync(libraft::SyncRequest &) override { return this->shared_->sync(); }
};

template <template <typename> class Machine, typename Base>
std::shared_ptr<libraft::AnyStateMachine> make(const std::shared_ptr<Shared> &shared) {
  if (const std::optional<std::uint64_t> from = shared->form().evaluates_from) {
    return std::make_shared<Machine<libraft::experimental::Evaluating<Base>>>(shared, *from);
  }
  return std::make_shared<Machine<Base>>(shared);
}

}  // namespace

std::shared_ptr<libraft::AnyStateMachine> make_machine(const std::shared_ptr<Shared> &shared) {
  if (shared->form().kind == "disk") {
    return make<Disk, libraft::OnDiskStateMachine<Ledger>>(shared);
  }
  if (shared->form().kind == "concurrent") {
    return make<Preparing, libraft::ConcurrentStateMachine<Ledger>>(shared);
  }
  return make<Memory, libraft::StateMachine>(shared);
}

}  // namespace driver
