// Results: a value or an error.
#ifndef LIBRAFT_RESULT_HPP
#define LIBRAFT_RESULT_HPP

#include <cstdio>
#include <cstdlib>
#include <expected>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>

#include "error_kinds.hpp"

LIBRAFT_NAMESPACE_BEGIN

namespace detail {

/// Called when the value of a failed result is accessed.
[[noreturn]] inline void no_value(const Error &error) {
#if LIBRAFT_EXCEPTIONS
  throw_error(error);
#else
  std::fprintf(stderr, "libraft: the value of a failed call was used: %s: %s\n", error.name(),
               error.what());
  std::abort();
#endif
}

inline const Error &no_error() {
  static const Error none(Code::ok, "it worked");
  return none;
}

}  // namespace detail

/// What a call returns: a value, or an Error. It has the form of std::expected, and converts to
/// and from std::expected<T, Error>.
///
///     libraft::Node node = libraft::Node::open(options).value();  // or throws
///
///     auto opened = libraft::Node::open(options);                 // without exceptions
///     if (!opened) std::fputs(opened.error().what(), stderr);
///     libraft::Node node = std::move(*opened);
///
/// Accessing the value of a failed call, with value(), * or ->, throws its error. Without
/// exceptions, it is a bug that ends the program with a message.
template <typename T>
class [[nodiscard]] Result {
 public:
  Result(T value) : content_(std::in_place_index<0>, std::move(value)) {}
  Result(Error error) : content_(std::in_place_index<1>, std::move(error)) {}
  /// Converts from anything that a T can be constructed from: for example a
  /// Result<std::optional<std::string>> from std::nullopt, or from a string.
  template <typename From,
            typename = std::enable_if_t<std::conjunction_v<
                std::is_class<T>, std::negation<std::is_same<std::decay_t<From>, Result>>,
                std::negation<std::is_base_of<Error, std::decay_t<From>>>,
                std::is_convertible<From, T>>>>
  Result(From &&from) : content_(std::in_place_index<0>, std::forward<From>(from)) {}
  template <std::same_as<std::expected<T, Error>> Expected>
  Result(Expected from) : Result(from ? Result(*std::move(from)) : Result(from.error())) {}

  /// Convert a Result<bool> with `=`. In parentheses or braces, std::expected would test it.
  operator std::expected<T, Error>() const & { return Result(*this); }
  operator std::expected<T, Error>() && {
    if (!has_value()) {
      return std::unexpected(error());
    }
    return std::move(*this).value();
  }

  bool has_value() const noexcept { return content_.index() == 0; }
  explicit operator bool() const noexcept { return has_value(); }

  T &value() & { return *checked(); }
  const T &value() const & { return *const_cast<Result *>(this)->checked(); }
  T value() && { return std::move(*checked()); }
  T &operator*() & { return *checked(); }
  const T &operator*() const & { return value(); }
  T operator*() && { return std::move(*checked()); }
  T *operator->() { return checked(); }
  const T *operator->() const { return &value(); }
  T value_or(T other) && { return has_value() ? std::move(*checked()) : std::move(other); }

  /// Why it failed; Code::ok if it did not.
  const Error &error() const noexcept {
    const Error *error = std::get_if<1>(&content_);
    return error == nullptr ? detail::no_error() : *error;
  }

 private:
  T *checked() {
    T *value = std::get_if<0>(&content_);
    if (value == nullptr) {
      detail::no_value(error());
    }
    return value;
  }

  std::variant<T, Error> content_;
};

/// As above, for a call that returns nothing. `{}` is success.
template <>
class [[nodiscard]] Result<void> {
 public:
  Result() noexcept = default;
  Result(Error error) noexcept : error_(std::move(error)) {}
  template <std::same_as<std::expected<void, Error>> Expected>
  Result(const Expected &from) : Result(from ? Result() : Result(from.error())) {}

  operator std::expected<void, Error>() const {
    return error_ ? std::unexpected(*error_) : std::expected<void, Error>();
  }

  bool has_value() const noexcept { return !error_.has_value(); }
  explicit operator bool() const noexcept { return has_value(); }
  /// Throws the error, if there is one.
  void value() const {
    if (error_) {
      detail::no_value(*error_);
    }
  }
  void operator*() const { value(); }
  /// Why it failed; Code::ok if it did not.
  const Error &error() const noexcept { return error_ ? *error_ : detail::no_error(); }

 private:
  std::optional<Error> error_;
};

LIBRAFT_NAMESPACE_END

#endif
