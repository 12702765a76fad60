// The results of proposals and reads.
#ifndef LIBRAFT_COMPLETION_HPP
#define LIBRAFT_COMPLETION_HPP

#include <string>

#include "convert.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The result of a proposal that was applied.
struct Applied {
  /// The index and term of its entry.
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  /// What the state machine set as its result.
  std::string result;

  static Applied from_c(const libraft_completion &raw) {
    return {raw.index, raw.term, bytes_view(raw.result, raw.result_len).string()};
  }
};

/// The result of a proposal or a read, without a copy. Borrowed until the callback returns.
class Completion {
 public:
  /// Whether the call succeeded.
  explicit operator bool() const noexcept { return raw_->code == LIBRAFT_OK; }
  Code code() const noexcept { return static_cast<Code>(raw_->code); }
  Outcome outcome() const noexcept { return static_cast<Outcome>(raw_->outcome); }
  /// For a proposal, the index of its entry. For a read, one up to which the log is applied.
  std::uint64_t index() const noexcept { return raw_->index; }
  /// The term of the entry.
  std::uint64_t term() const noexcept { return raw_->term; }
  /// What the state machine set as the entry's result.
  bytes_view result() const noexcept { return {raw_->result, raw_->result_len}; }
  /// The position of the entry in its batch.
  std::size_t position() const noexcept { return raw_->position; }
  /// Why it failed; Code::ok if it did not.
  Error error() const { return *this ? detail::no_error() : Error::copy(raw_->error, raw_->code); }
  /// An owning copy.
  Result<Applied> applied() const {
    return *this ? Result<Applied>(Applied::from_c(*raw_)) : error();
  }

  static Completion from_c(const libraft_completion &raw, std::size_t = 0) noexcept {
    return Completion(&raw);
  }

 private:
  explicit Completion(const libraft_completion *raw) noexcept : raw_(raw) {}

  const libraft_completion *raw_;
};

/// The results of the entries of a batch, in order. Borrowed until the callback returns.
using Completions = detail::View<Completion, libraft_completion>;

LIBRAFT_NAMESPACE_END

#endif
