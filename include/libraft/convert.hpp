// Conversions between the types of C and those of C++.
#ifndef LIBRAFT_CONVERT_HPP
#define LIBRAFT_CONVERT_HPP

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <string>

#include "config.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The 16 bytes that identify a data directory, or the formation of a group.
using Uuid = std::array<std::uint8_t, 16>;

namespace detail {

inline Uuid uuid(const std::uint8_t (&bytes)[16]) noexcept {
  Uuid uuid{};
  std::copy(std::begin(bytes), std::end(bytes), uuid.begin());
  return uuid;
}

/// Milliseconds for the C API; a negative duration becomes 0.
inline std::uint64_t milliseconds(std::chrono::milliseconds time) noexcept {
  return time.count() > 0 ? static_cast<std::uint64_t>(time.count()) : 0;
}

inline std::chrono::milliseconds from_milliseconds(std::uint64_t count) noexcept {
  return std::chrono::milliseconds(static_cast<std::chrono::milliseconds::rep>(count));
}

/// For options in which an empty string means "not set".
inline const char *or_null(const std::string &text) noexcept {
  return text.empty() ? nullptr : text.c_str();
}

/// The defaults of a struct of options, as set by the library.
template <typename Options>
const Options &defaults(std::int32_t (*init)(Options *)) noexcept {
  static const Options defaults = [init] {
    Options options;
    init(&options);
    return options;
  }();
  return defaults;
}

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
