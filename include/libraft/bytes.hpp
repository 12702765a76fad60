// A view of bytes, used for proposals, results and snapshots.
#ifndef LIBRAFT_BYTES_HPP
#define LIBRAFT_BYTES_HPP

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "config.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// A non-owning pointer to bytes, with their length. Constructed from a C string, a std::string, or
/// any contiguous container of bytes (std::span, std::vector<std::uint8_t>, std::array...).
///
/// The function that provides a view documents how long it is valid. Bytes passed to the library
/// are copied before the function returns.
class bytes_view {
 public:
  using value_type = std::uint8_t;
  using const_iterator = const std::uint8_t *;

  constexpr bytes_view() noexcept = default;
  bytes_view(const void *data, std::size_t size) noexcept
      : data_(static_cast<const std::uint8_t *>(data)), size_(size) {}
  bytes_view(std::string_view text) noexcept : bytes_view(text.data(), text.size()) {}
  /// A NUL-terminated string; NULL gives an empty view.
  bytes_view(const char *text) noexcept
      : bytes_view(text == nullptr ? std::string_view() : std::string_view(text)) {}

  template <typename Container,
            typename Pointer = decltype(std::declval<const Container &>().data()),
            typename = std::enable_if_t<sizeof(std::remove_pointer_t<Pointer>) == 1>,
            typename = decltype(std::declval<const Container &>().size())>
  bytes_view(const Container &container) noexcept
      : bytes_view(container.data(), container.size()) {}

  constexpr const std::uint8_t *data() const noexcept { return data_; }
  constexpr std::size_t size() const noexcept { return size_; }
  constexpr bool empty() const noexcept { return size_ == 0; }
  constexpr const_iterator begin() const noexcept { return data_; }
  constexpr const_iterator end() const noexcept { return data_ + size_; }
  /// The byte at `position`, which must be less than size().
  constexpr std::uint8_t operator[](std::size_t position) const noexcept { return data_[position]; }

  /// At most `length` bytes, starting at `offset`; empty if `offset` is out of range.
  bytes_view sub(std::size_t offset, std::size_t length = SIZE_MAX) const noexcept {
    offset = offset < size_ ? offset : size_;
    return {data_ + offset, length < size_ - offset ? length : size_ - offset};
  }

  /// The same bytes, as a string view.
  std::string_view text() const noexcept { return {reinterpret_cast<const char *>(data_), size_}; }
  /// The same bytes, as a span.
  std::span<const std::byte> span() const noexcept { return std::as_bytes(std::span(data_, size_)); }
  /// A copy.
  std::string string() const { return std::string(text()); }

 private:
  const std::uint8_t *data_ = nullptr;
  std::size_t size_ = 0;
};

inline bool operator==(bytes_view one, bytes_view other) noexcept {
  return one.text() == other.text();
}
inline bool operator!=(bytes_view one, bytes_view other) noexcept {
  return !(one == other);
}

LIBRAFT_NAMESPACE_END

#endif
