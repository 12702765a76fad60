// EXPERIMENTAL. State machines that run a request once, on the leader, and that ask to be woken.
#ifndef LIBRAFT_EVALUATION_HPP
#define LIBRAFT_EVALUATION_HPP

#include <libraft_experimental.h>

#include <cerrno>
#include <new>
#include <optional>
#include <system_error>

#include "group.hpp"
#include "state_machine.hpp"

LIBRAFT_NAMESPACE_BEGIN
namespace experimental {

class EvaluateRequest;

/// Turns on `evaluate` for a `Machine`, which is StateMachine or another kind.
/// A proposal is then a request, and `apply` gets effects: see EFFECTS in libraft_experimental.h.
///
///     class Tokens : public libraft::experimental::Evaluating<libraft::StateMachine> { ... };
template <typename Machine>
class Evaluating : public Machine {
 public:
  /// Proposals are requests from this `machine_version` of the group on. A program whose group has
  /// had commands passes a higher version than theirs, and its `apply` looks at Entry::is_effect.
  explicit Evaluating(std::uint64_t evaluates_from = 0)
      : evaluator_{sizeof evaluator_, on_evaluate, evaluates_from} {}

  /// Turns the requests of a batch into results and one effect, and ends with
  /// EvaluateRequest::set_evaluation. It runs on the leader alone, on the same threads as `apply`.
  ///
  /// It must change nothing, and may use clocks, chance and any library. A request must see the
  /// changes of those before it in the batch: if that is hard, answer only the first.
  ///
  /// After an error or an exception the library tries fewer requests, and rejects a single one
  /// with Code::evaluate_failed. The group continues, except after a HostFault.
  virtual Result<void> evaluate(EvaluateRequest &request) = 0;

 private:
  const libraft_evaluator *evaluator_any() const noexcept final { return &evaluator_; }
  static std::int32_t on_evaluate(void *self, libraft_request *request, const libraft_batch *batch,
                                  libraft_results *results) noexcept;

  libraft_evaluator evaluator_;
};

/// An error of `evaluate` for which this host is to blame, and not a request. Return it or throw
/// it. The group stops on this node as if `apply` had failed, and the next leader takes the batch.
///
/// These exceptions count as one too, also if they are nested: std::bad_alloc, and a
/// std::system_error for ENOMEM, ENOSPC, EDQUOT, EIO or EROFS.
class HostFault : public Error {
 public:
  explicit HostFault(std::string message)
      : Error(static_cast<Code>(LIBRAFT_HOST_FAULT), std::move(message)) {}
};

/// What a caller has proposed. `data` is borrowed until `evaluate` is answered.
struct BatchRequest {
  /// It is empty in the request that wake_at has asked for, which has no caller.
  bytes_view data;
  /// Its position in the batch, from 0: for EvaluateRequest::set_result.
  std::size_t position;

  static BatchRequest from_c(const libraft_batch_request &raw, std::size_t at) noexcept {
    return {{raw.data, raw.data_len}, at};
  }
};

/// The batch of requests that wait on the leader, and their answer.
class EvaluateRequest : public Request<EvaluateRequest, Code::evaluate_failed> {
 public:
  EvaluateRequest(libraft_request *raw, const libraft_batch &batch,
                  libraft_results *results) noexcept
      : Request(raw), batch_(batch), results_(results) {}

  /// In order; at least one.
  detail::View<BatchRequest, libraft_batch_request> requests() const noexcept {
    return {batch_.requests, batch_.requests_count};
  }
  /// The index that the entry with the effect gets, if it is appended.
  std::uint64_t index() const noexcept { return batch_.index; }
  /// The leader's term.
  std::uint64_t term() const noexcept { return batch_.term; }
  /// The active version of the state machine.
  std::uint64_t machine_version() const noexcept { return batch_.machine_version; }
  /// The leader's clock, in milliseconds since the Unix epoch. The entry gets the same time.
  std::uint64_t time_ms() const noexcept { return batch_.time_ms; }

  /// Sets the result of the request at `position`. By default it is empty. The caller gets it once
  /// the effect is committed and applied.
  void set_result(std::size_t position, bytes_view result) {
    (void)checked(libraft_results_set, results_, position, result.data(), result.size());
  }

  /// Refuses the request at `position`: its caller gets Code::entry_refused with this message.
  void refuse(std::size_t position, const std::string &message) {
    (void)checked(libraft_results_refuse, results_, position, message.c_str());
  }

  /// Required: says that the first `results_count` requests are answered, at least one, and what
  /// they change. The others come again. An empty effect does not reach `apply`.
  void set_evaluation(std::size_t results_count, bytes_view effect = {}) {
    (void)checked(libraft_request_set_evaluation, handle(), results_count, effect.data(),
                  effect.size());
  }

 protected:
  EvaluateRequest(const EvaluateRequest &) = default;

#if LIBRAFT_EXCEPTIONS
  /// Classifies an exception before its text is made, for which there may be no memory.
  template <typename Body>
  std::int32_t answer(Body &&body) noexcept {  // NOLINT(bugprone-derived-method-shadowing-*): CRTP
    bool is_host_fault = false;
    const std::int32_t code = Request::answer([&]() -> Result<void> {
      try {
        return body();
      } catch (...) {
        is_host_fault = blames_host();
        throw;
      }
    });
    return is_host_fault ? LIBRAFT_HOST_FAULT : code;
  }

 private:
  /// Judges the current exception. It catches by type, since a program may lack dynamic_cast.
  static bool blames_host() noexcept {
    try {
      throw;
    } catch (const HostFault &) {
      return true;
    } catch (const std::bad_array_new_length &) {
      return false;  // an absurd length is absurd on every host
    } catch (const std::bad_alloc &) {
      return true;
    } catch (const std::system_error &thrown) {
      return blames_host(thrown.code());
    } catch (const std::nested_exception &thrown) {
      try {
        if (thrown.nested_ptr()) {
          thrown.rethrow_nested();
        }
        return false;
      } catch (...) {
        return blames_host();
      }
    } catch (...) {
      return false;
    }
  }

  static bool blames_host(const std::error_code &code) noexcept {
#ifdef EDQUOT
    // std::errc lacks it, so the system's category does not translate it.
    if (code == static_cast<std::errc>(EDQUOT) ||
        code == std::error_code(EDQUOT, std::system_category())) {
      return true;
    }
#endif
    return code == std::errc::no_space_on_device || code == std::errc::io_error ||
           code == std::errc::read_only_file_system || code == std::errc::not_enough_memory;
  }
#endif

 private:
  friend struct detail::MachineCallbacks;

  libraft_batch batch_;
  libraft_results *results_;
};

template <typename Machine>
std::int32_t Evaluating<Machine>::on_evaluate(void *self, libraft_request *request,
                                              const libraft_batch *batch,
                                              libraft_results *results) noexcept {
  return detail::MachineCallbacks::serve<Evaluating>(
      self, EvaluateRequest(request, *batch, results), &Evaluating::evaluate);
}

/// Asks for an entry without data, or an empty request if the state machine evaluates, once the
/// leader's clock has reached `time_ms`, in milliseconds since the Unix epoch. std::nullopt
/// cancels. Call it on every member, from the state: see libraft_request_wake_at.
///
/// `request` is what any function of the state machine has received. Threads: any; never blocks.
/// Fails with Code::invalid_handle once the request is answered.
template <typename Kind, Code code>
Result<void> wake_at(Request<Kind, code> &request, std::optional<std::uint64_t> time_ms) {
  return detail::checked(libraft_request_wake_at, request.handle(),
                         time_ms.value_or(LIBRAFT_WAKE_NEVER));
}

/// The same outside the functions of the state machine.
inline Result<void> wake_at(Group &group, std::optional<std::uint64_t> time_ms) {
  return detail::checked(libraft_group_wake_at, group.handle(),
                         time_ms.value_or(LIBRAFT_WAKE_NEVER));
}

}  // namespace experimental
LIBRAFT_NAMESPACE_END

#endif
