// State machines: what the program supplies, one class for each kind.
#ifndef LIBRAFT_STATE_MACHINE_HPP
#define LIBRAFT_STATE_MACHINE_HPP

#include <memory>
#include <utility>

#include "queue.hpp"
#include "request.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// What all kinds have in common. Derive from StateMachine, ForkingStateMachine,
/// ConcurrentStateMachine or OnDiskStateMachine.
///
/// Every function of a state machine returns `{}` when it is done, or an Error; in a program with
/// exceptions it may throw instead. A failure stops the group on this node, since continuing would
/// make the replicas diverge (a failed save or query fails only that). Its text, for an exception
/// with its type and those nested in it, is part of the error that pending calls, wait_ready and
/// the status report.
///
/// Threads: the functions of one state machine never overlap, except for save_snapshot of a
/// prepared snapshot, and for concurrent_queries. Those of different groups may overlap, quick ones
/// too. They run on threads of the library, and may block indefinitely, unless the state machine is
/// quick. Inside them, blocking calls of the library fail with Code::would_deadlock.
class AnyStateMachine : public detail::Interface {
 public:
  /// True if apply takes microseconds and never blocks: it is then called on an event loop, which
  /// saves two wake-ups. Asked once, when the group is started.
  virtual bool quick() const noexcept { return false; }

  /// If this is not null, Queue::poll calls the functions that never overlap. The others, and the
  /// destructor, stay on threads of the library. The state machine then cannot be quick, and the
  /// thread that polls must not wait for a call of its group. Asked once, at the group's start.
  virtual Queue *queue() const noexcept { return nullptr; }

  /// Must be true if restore_snapshot answers later. Such a restore cannot be repeated, so the
  /// library verifies the whole snapshot first. Asked once, when the group is started.
  virtual bool restores_asynchronously() const noexcept { return false; }

  /// True if entries need not wait for queries; only for concurrent and on-disk state machines. Up
  /// to eight queries then run at a time, beside every function but open, restore_snapshot and the
  /// destructor. A query must see every entry whose apply has ended, and none in part. Asked once.
  virtual bool concurrent_queries() const noexcept { return false; }

  /// Opens the state machine. Called once each time the group starts, before anything else. An
  /// on-disk state machine reports its applied index with OpenRequest::set_opened.
  virtual Result<void> open(OpenRequest &request) = 0;

  /// Applies entries, in order, and sets a result for each. It must be deterministic: time,
  /// randomness and the like must come from the entry. A failure stops the group on this node, and
  /// sooner or later on every other, since all apply the same entries: so refuse a bad command
  /// instead, with ApplyRequest::refuse.
  virtual Result<void> apply(ApplyRequest &request) = 0;

  /// Answers `query` of a Group or a Client. The state includes every entry that was committed
  /// before that call. It must change nothing, since it runs on one member only.
  virtual Result<void> query(QueryRequest &) {
    return Error(Code::query_failed, "the state machine has no `query`");
  }

  /// Makes everything that was applied durable. Called for on-disk state machines, before the
  /// library deletes log entries that the state machine has applied: when a snapshot is due or
  /// requested. What was applied after it is applied again after a crash, from the index that
  /// `open` reports. It is not called when the group stops.
  virtual Result<void> sync(SyncRequest &request) = 0;

  /// Replaces the state by what the reader yields. After a crash it may be called again with the
  /// same snapshot. An on-disk state machine makes the new state durable before it answers: the
  /// library deletes its copy then.
  virtual Result<void> restore_snapshot(SnapshotReader &reader) = 0;

 private:
  friend struct detail::MachineCallbacks;

  virtual std::int32_t kind() const noexcept = 0;
  // A prepared snapshot, as the C API carries it.
  virtual Result<void *> prepare_any() = 0;
  virtual Result<void> save_any(void *snapshot, SnapshotWriter &writer) = 0;
  virtual void release_any(void *snapshot) noexcept = 0;
  // Only experimental::Evaluating has one.
  virtual const libraft_evaluator *evaluator_any() const noexcept { return nullptr; }
};

/// The state is in memory, and rebuilt from a snapshot and the log at every start, when it must be
/// empty. Nothing is applied while it is saved.
class StateMachine : public AnyStateMachine {
 public:
  Result<void> open(OpenRequest &) override { return {}; }

  /// Writes the whole state.
  virtual Result<void> save_snapshot(SnapshotWriter &writer) = 0;

 private:
  Result<void> sync(SyncRequest &) final { return {}; }
  std::int32_t kind() const noexcept override { return LIBRAFT_MACHINE_IN_MEMORY; }
  Result<void *> prepare_any() final { return nullptr; }
  Result<void> save_any(void *, SnapshotWriter &writer) override { return save_snapshot(writer); }
  void release_any(void *) noexcept final {}
};

/// As StateMachine, but save_snapshot runs in a forked child, on a copy of the state, while entries
/// continue to be applied. There it must take no lock, and cannot answer later: see
/// LIBRAFT_MACHINE_FORKING in libraft.h. Not on Windows.
class ForkingStateMachine : public StateMachine {
  std::int32_t kind() const noexcept final { return LIBRAFT_MACHINE_FORKING; }
  Result<void> save_any(void *, SnapshotWriter &writer) final {
    output_->writer = writer.writer_;
    writer.output_ = output_;
    return save_snapshot(writer);
  }

  // Constructing a stream locks the global locale. So each child gets an unused copy of this one.
  std::shared_ptr<detail::SnapshotOutput> output_ =
      std::make_shared<detail::SnapshotOutput>(nullptr);
};

namespace detail {

/// The base class of state machines whose snapshots are prepared, and then saved concurrently with
/// apply.
template <typename Snapshot>
class PreparingStateMachine : public AnyStateMachine {
 public:
  /// Takes an immutable view of the state. Must be quick: nothing is applied meanwhile.
  virtual Result<Snapshot> prepare_snapshot() = 0;

  /// Writes the view. It is destroyed afterwards, whether it was saved or not.
  virtual Result<void> save_snapshot(Snapshot &snapshot, SnapshotWriter &writer) = 0;

 private:
  Result<void *> prepare_any() final {
    Result<Snapshot> prepared = prepare_snapshot();
    if (!prepared) {
      return prepared.error();
    }
    return static_cast<void *>(std::make_unique<Snapshot>(*std::move(prepared)).release());
  }
  Result<void> save_any(void *snapshot, SnapshotWriter &writer) final {
    return save_snapshot(*static_cast<Snapshot *>(snapshot), writer);
  }
  void release_any(void *snapshot) noexcept final { delete static_cast<Snapshot *>(snapshot); }
};

}  // namespace detail

/// As StateMachine, but a snapshot is prepared quickly, as a value of type `Snapshot`, and then
/// saved while entries continue to be applied.
template <typename Snapshot>
class ConcurrentStateMachine : public detail::PreparingStateMachine<Snapshot> {
 public:
  Result<void> open(OpenRequest &) override { return {}; }

 private:
  Result<void> sync(SyncRequest &) final { return {}; }
  std::int32_t kind() const noexcept final { return LIBRAFT_MACHINE_CONCURRENT; }
};

/// The state machine keeps its own state on disk, with the index of the last entry in it.
///
/// - Store the index of every entry, also of one that is refused or changes nothing.
/// - Store the index in the same transaction as the effect of the entry. Save it with each
///   snapshot, too: after a restore, `open` must return the index of the restored state.
/// - Automatic snapshots hold no state. They only let the log be compacted. The state is saved when
///   another member needs it.
/// - A power failure may lose the entries applied since the last `sync`. The library then reapplies
///   them.
template <typename Snapshot>
class OnDiskStateMachine : public detail::PreparingStateMachine<Snapshot> {
 private:
  std::int32_t kind() const noexcept final { return LIBRAFT_MACHINE_ON_DISK; }
};

namespace detail {

struct MachineCallbacks {
  /// Passes a request to a function of the state machine, as its last argument.
  template <typename Machine = AnyStateMachine, typename Kind, typename Method,
            typename... Arguments>
  static std::int32_t serve(void *self, Kind request, Method method, Arguments... arguments) {
    auto &machine = static_cast<Machine &>(object_of<AnyStateMachine>(self));
    const auto code = request.answer([&] { return (machine.*method)(arguments..., request); });
    return code == LIBRAFT_OK && request.is_deferred_ ? LIBRAFT_PENDING : code;
  }

  static std::int32_t open(void *self, libraft_request *request) noexcept {
    return serve(self, OpenRequest(request), &AnyStateMachine::open);
  }

  static std::int32_t apply(void *self, libraft_request *request,
                            const libraft_entry *const *entries, std::size_t count,
                            libraft_results *results) noexcept {
    return serve(self, ApplyRequest(request, {entries, count}, results), &AnyStateMachine::apply);
  }

  static std::int32_t query(void *self, libraft_request *request, const void *data,
                            std::size_t length, libraft_results *results) noexcept {
    return serve(self, QueryRequest(request, {data, length}, results), &AnyStateMachine::query);
  }

  static std::int32_t sync(void *self, libraft_request *request) noexcept {
    return serve(self, SyncRequest(request), &AnyStateMachine::sync);
  }

  static std::int32_t prepare(void *self, libraft_request *request) noexcept {
    return answer(request, Code::save_failed, [&]() -> Result<void> {
      const Result<void *> prepared = object_of<AnyStateMachine>(self).prepare_any();
      if (!prepared) {
        return prepared.error();
      }
      Result<void> set = checked(libraft_request_set_snapshot, request, *prepared);
      if (!set) {
        release(self, *prepared);
      }
      return set;
    });
  }

  static std::int32_t save(void *self, libraft_request *request, void *snapshot,
                           libraft_snapshot_writer *writer) noexcept {
    return serve(self, SnapshotWriter(request, writer), &AnyStateMachine::save_any, snapshot);
  }

  static std::int32_t restore(void *self, libraft_request *request,
                              libraft_snapshot_reader *reader) noexcept {
    return serve(self, SnapshotReader(request, reader), &AnyStateMachine::restore_snapshot);
  }

  static void release(void *self, void *snapshot) noexcept {
    object_of<AnyStateMachine>(self).release_any(snapshot);
  }

  static libraft_state_machine table(std::shared_ptr<AnyStateMachine> machine) {
    auto raw = table_of<libraft_state_machine>(machine);
    raw.kind = machine->kind();
    raw.quick = machine->quick();
    raw.queue = handle_of(machine->queue());
    raw.restores_asynchronously = machine->restores_asynchronously();
    raw.concurrent_queries = machine->concurrent_queries();
    raw.evaluator = machine->evaluator_any();
    raw.open = open;
    raw.apply = apply;
    raw.query = query;
    raw.sync = raw.kind == LIBRAFT_MACHINE_ON_DISK ? sync : nullptr;
    if (raw.kind == LIBRAFT_MACHINE_CONCURRENT || raw.kind == LIBRAFT_MACHINE_ON_DISK) {
      raw.prepare_snapshot = prepare;
      raw.release_snapshot = release;
    }
    raw.save_snapshot = save;
    raw.restore_snapshot = restore;
    return raw;
  }
};

}  // namespace detail

LIBRAFT_NAMESPACE_END

#endif
