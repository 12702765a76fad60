// Errors: why a call failed, and its outcome.
#ifndef LIBRAFT_ERROR_HPP
#define LIBRAFT_ERROR_HPP

#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "code.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Why a call failed. It is returned in a Result. Result::value throws it as a subclass that says
/// what to do next, such as UnavailableError: see error_kinds.hpp. Copying it never throws.
class Error : public std::exception {
 public:
  /// An error created by the program, for example in a state machine. Its outcome is
  /// Outcome::rejected.
  Error(Code code, std::string message)
      : content_(std::make_shared<Content>(
            Content{code, Outcome::rejected, std::move(message), false, std::nullopt})) {}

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

  /// Copies an error object of the C API, which may be NULL if only the code is known.
  static Error copy(const libraft_error *error, std::int32_t code) {
    Content content{static_cast<Code>(code), Outcome::unknown, {}, false, std::nullopt};
    if (error == nullptr) {
      content.message = std::string("libraft answered ") + libraft_code_name(code);
    } else {
      content.outcome = static_cast<Outcome>(libraft_error_outcome(error));
      content.message = spelled(libraft_error_message(error));
      content.retriable = libraft_error_retriable(error) == 1;
      std::uint64_t node_id = 0;
      const char *address = nullptr;
      if (libraft_error_leader(error, &node_id, &address) == LIBRAFT_OK) {
        content.leader = Leader{node_id, address == nullptr ? "" : address};
      }
    }
    return Error(std::move(content));
  }

  /// As `copy`, and frees it.
  static Error take(libraft_error *error, std::int32_t code) {
    const std::unique_ptr<libraft_error, void (*)(libraft_error *)> owned(error,
                                                                          libraft_error_free);
    return copy(error, code);
  }

#if LIBRAFT_EXCEPTIONS
  /// Throws it as the subclass that its code and outcome select.
  [[noreturn]] void raise() const;
#endif

 private:
  struct Content {
    Code code;
    Outcome outcome;
    std::string message;
    bool retriable;
    std::optional<Leader> leader;
  };

  // Messages name options as C does. Here an option that is a duration has no unit in its name.
  static std::string spelled(std::string message) {
    for (std::size_t at = 0; (at = message.find("_ms`", at)) != std::string::npos;) message.erase(at, 3);
    return message;
  }

  explicit Error(Content content) : content_(std::make_shared<Content>(std::move(content))) {}

  std::shared_ptr<const Content> content_;
};

LIBRAFT_NAMESPACE_END

#include "error_kinds.hpp"

#endif
