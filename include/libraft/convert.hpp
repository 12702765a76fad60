// The boundary to C: its handles, its values, and its functions.
#ifndef LIBRAFT_CONVERT_HPP
#define LIBRAFT_CONVERT_HPP

#include <chrono>
#include <initializer_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <vector>

#include "bytes.hpp"
#include "result.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// The lease of a put: a Lease, a Lock, or an id. 0 means none.
struct LeaseId {
  constexpr LeaseId(std::uint64_t number = 0) noexcept : id(number) {}
  std::uint64_t id;
};

/// An argument that borrows values: from a std::span, a std::vector, an array, or braces.
template <typename T>
struct List : std::span<const T> {
  List() noexcept = default;
  List(std::initializer_list<T> values) noexcept : std::span<const T>(values) {}
  template <std::convertible_to<std::span<const T>> Values>
  List(Values &&values) noexcept : std::span<const T>(std::forward<Values>(values)) {}
};

namespace detail {

/// The base of the classes that own a handle of the C API. They are move-only.
template <typename Raw, void (*destroy)(Raw *)>
class Handle {
 public:
  /// An empty object, as a move leaves it: its calls fail with Code::invalid_argument.
  Handle() noexcept = default;
  /// Takes ownership of a handle of the C API.
  explicit Handle(Raw *raw) noexcept : handle_(raw) {}

  /// The handle, for the C API. This object keeps ownership.
  Raw *handle() const noexcept { return handle_.get(); }

 protected:
  struct Destroy {
    void operator()(Raw *raw) const noexcept { destroy(raw); }
  };
  std::unique_ptr<Raw, Destroy> handle_;
};

/// Borrows an array of pointers, and converts each element when it is read.
template <typename Element, typename Raw>
class View {
 public:
  struct iterator {
    Element operator*() const noexcept { return Element::from_c(*array[position], position); }
    iterator &operator++() noexcept {
      ++position;
      return *this;
    }
    bool operator!=(const iterator &other) const noexcept { return position != other.position; }

    const Raw *const *array;
    std::size_t position;
  };

  View(const Raw *const *array, std::size_t count) noexcept : array_(array), count_(count) {}

  std::size_t size() const noexcept { return count_; }
  iterator begin() const noexcept { return {array_, 0}; }
  iterator end() const noexcept { return {array_, count_}; }
  /// The element at `position`, which must be less than size().
  Element operator[](std::size_t position) const noexcept { return *iterator{array_, position}; }

 private:
  const Raw *const *array_;
  std::size_t count_;
};

// From C++ to C. The results point into the arguments.

/// A struct with its size, and the default of every field.
template <typename Raw>
Raw sized() noexcept {
  Raw raw{};
  raw.struct_size = sizeof raw;
  return raw;
}

/// For options in which an empty string means "not set".
inline const char *or_null(const std::string &text) noexcept {
  return text.empty() ? nullptr : text.c_str();
}

inline std::uint64_t milliseconds(std::chrono::milliseconds time) noexcept {
  return time.count() > 0 ? static_cast<std::uint64_t>(time.count()) : 0;
}

template <typename T, typename Raw>
void lend(const T &value, Raw &raw) noexcept {
  if constexpr (std::is_same_v<T, std::chrono::milliseconds>) {
    raw = milliseconds(value);
  } else if constexpr (std::is_same_v<T, std::optional<std::chrono::milliseconds>>) {
    // In C, 0 means none.
    raw = !value ? 0 : value->count() > 0 ? milliseconds(*value) : 1;
  } else if constexpr (std::is_same_v<T, LeaseId>) {
    raw = value.id;
  } else if constexpr (std::is_same_v<T, std::string>) {
    raw = value.c_str();
  } else {
    raw = value;
  }
}

template <typename T, typename Raw>
void lend(const T &values, const Raw *&raw, std::size_t &count) noexcept {
  raw = values.data();
  count = values.size();
}

template <typename T, typename Raw>
void lend(const std::optional<T> &values, const Raw *&raw, std::size_t &count) noexcept {
  if (values) {
    lend(*values, raw, count);
  }
}

template <typename Values>
auto to_c(const Values &values) {
  std::vector<decltype(values.front().to_c())> raw;
  raw.reserve(values.size());
  for (const auto &value : values) {
    raw.push_back(value.to_c());
  }
  return raw;
}

// From C to C++. The results own their memory.

template <typename T, typename Raw>
void copy(T &value, Raw raw) {
  // A record is an aggregate. If its first field is a bool, any pointer would construct it.
  if constexpr (std::is_scalar_v<T> ||
                (std::is_constructible_v<T, Raw> && !std::is_aggregate_v<T>)) {
    value = static_cast<T>(raw);  // a number, a duration, a text or a handle
  } else if constexpr (std::is_same_v<T, std::string>) {
    value.assign(raw->data, raw->data_len);
  } else if (raw != nullptr) {
    value = T::from_c(*raw);
  }
}

template <typename T, typename Raw>
void copy(std::optional<T> &value, Raw raw) {
  if (raw != nullptr) {
    detail::copy(value.emplace(), raw);
  }
}

inline void copy(std::optional<Error> &value, const libraft_error *raw) {
  if (raw != nullptr) {
    value = Error::copy(raw, libraft_error_code(raw));
  }
}

inline void copy(std::string &value, const char *raw, std::size_t length) {
  value.assign(raw, length);
}

template <typename T, typename Raw>
void copy(std::vector<T> &values, const Raw *raw, std::size_t count) {
  values.resize(count);
  for (std::size_t at = 0; at < count; ++at) {
    detail::copy(values[at], raw[at]);
  }
}

/// Calls a function of the C API with these arguments, and its `error`.
template <typename Function, typename... Arguments>
Result<void> checked(Function function, Arguments... arguments) {
  libraft_error *error = nullptr;
  const std::int32_t code = function(arguments..., &error);
  if (code == LIBRAFT_OK) {
    return {};
  }
  const Handle<libraft_error, libraft_error_free> owned(error);
  return Error::copy(error, code);
}

/// Like `checked`, for a function that has an output after these arguments, and perhaps its count.
template <typename T, typename... Parameters, typename... Arguments>
Result<T> fetched(std::int32_t (*function)(Parameters...), Arguments... arguments) {
  using Output = std::tuple_element_t<sizeof...(Arguments), std::tuple<Parameters...>>;
  using Raw = std::remove_pointer_t<Output>;
  const auto fetch = [&](auto... count) -> Result<T> {
    Raw raw{};
    if (const Result<void> done = checked(function, arguments..., &raw, &count...); !done) {
      return done.error();
    }
    // libraft_free ignores what belongs to a call or a reader.
    Handle<const void, libraft_free> memory;
    if constexpr (std::is_const_v<std::remove_pointer_t<Raw>>) {
      memory = Handle<const void, libraft_free>(raw);
    }
    T value{};
    detail::copy(value, raw, count...);
    return Result<T>(std::move(value));
  };
  if constexpr (sizeof...(Parameters) == sizeof...(Arguments) + 3) {
    return fetch(std::size_t{0});
  } else {
    return fetch();
  }
}

}  // namespace detail

LIBRAFT_NAMESPACE_END

#endif
