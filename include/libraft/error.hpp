// Errors: why a call failed, and its outcome.
#ifndef LIBRAFT_ERROR_HPP
#define LIBRAFT_ERROR_HPP

#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "code.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The leader of a group, as far as this node knows.
struct Leader {
  std::uint64_t node_id = 0;
  /// The address that it advertises to its peers.
  std::string address;

  static Leader from_c(const libraft_leader &raw) { return {raw.node_id, raw.address}; }
};

/// Why a call failed. It is returned in a Result. Result::value throws it as a subclass that says
/// what to do next, such as UnavailableError: see error_kinds.hpp. Copying it never throws.
class Error : public std::exception {
 public:
  /// An error created by the program, for example in a state machine.
  Error(Code code, std::string message, Outcome outcome = Outcome::rejected)
      : content_(std::make_shared<Content>(
            Content{code, outcome, std::move(message), false, std::nullopt, {}})) {}

  Code code() const noexcept { return content_->code; }
  /// The code's name, such as "NOT_LEADER".
  const char *name() const noexcept {
    return libraft_code_name(static_cast<std::int32_t>(content_->code));
  }
  Outcome outcome() const noexcept { return content_->outcome; }
  /// A human-readable message: what happened, to what, and what to do about it.
  const std::string &message() const noexcept { return content_->message; }
  const char *what() const noexcept override { return content_->message.c_str(); }
  /// Whether retrying the call can succeed, and cannot apply anything twice.
  bool retriable() const noexcept { return content_->retriable; }
  const std::optional<Leader> &leader() const noexcept { return content_->leader; }
  /// The kind of the problem that has made the call fail, if the node has observed one.
  std::optional<ProblemKind> problem_kind() const noexcept { return content_->problem_kind; }

  /// Copies an error object of the C API, which may be NULL if only the code is known.
  static Error copy(const libraft_error *error, std::int32_t code) {
    Content content{static_cast<Code>(code), Outcome::unknown, {}, false, std::nullopt, {}};
    if (error == nullptr) {
      content.message = std::string("libraft answered ") + libraft_code_name(code);
    } else {
      content.outcome = static_cast<Outcome>(libraft_error_outcome(error));
      content.message = libraft_error_message(error);
      content.retriable = libraft_error_retriable(error) == 1;
      if (const std::int32_t kind = libraft_error_problem_kind(error); kind != 0) {
        content.problem_kind = static_cast<ProblemKind>(kind);
      }
      std::uint64_t node_id = 0;
      const char *address = nullptr;
      if (libraft_error_leader(error, &node_id, &address) == LIBRAFT_OK) {
        content.leader = Leader{node_id, address == nullptr ? "" : address};
      }
    }
    return Error(std::move(content));
  }

 private:
  struct Content {
    Code code;
    Outcome outcome;
    std::string message;
    bool retriable;
    std::optional<Leader> leader;
    std::optional<ProblemKind> problem_kind;
  };

  explicit Error(Content content) : content_(std::make_shared<Content>(std::move(content))) {}

  std::shared_ptr<const Content> content_;
};

LIBRAFT_NAMESPACE_END

#endif
