// The status of a store, and its limits.
#ifndef LIBRAFT_STORE_STATUS_HPP
#define LIBRAFT_STORE_STATUS_HPP

#include <chrono>
#include <cstdint>
#include <optional>

#include "convert.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// New limits for a store; those without a value stay as they are. They are replicated state.
/// libraft_store_limits in libraft.h describes them.
struct Limits {
  std::optional<std::uint64_t> quota_bytes;
  std::optional<std::chrono::milliseconds> history;
  std::optional<std::chrono::milliseconds> idempotency_window;
  std::optional<std::uint64_t> idempotency_bytes_max;
  std::optional<std::chrono::milliseconds> lock_ttl_max;

  /// The limits for the C API.
  libraft_store_limits to_c() const noexcept {
    const auto time = [](const std::optional<std::chrono::milliseconds> &given) -> std::uint64_t {
      return given ? detail::milliseconds(*given) : LIBRAFT_LIMIT_UNCHANGED;
    };
    libraft_store_limits raw;
    libraft_store_limits_init(&raw);
    raw.quota_bytes = quota_bytes.value_or(raw.quota_bytes);
    raw.history_ms = time(history);
    raw.idempotency_window_ms = time(idempotency_window);
    raw.idempotency_bytes_max = idempotency_bytes_max.value_or(raw.idempotency_bytes_max);
    raw.lock_ttl_ms_max = time(lock_ttl_max);
    return raw;
  }
};

/// The status of a store, as one member has applied it. libraft_store_status in libraft.h describes
/// the fields.
struct StoreStatus {
  std::uint64_t revision = 0;
  std::uint64_t compacted_revision = 0;
  std::uint64_t applied_index = 0;
  std::uint64_t keys = 0;
  std::uint64_t used_bytes = 0;
  std::uint64_t history_bytes = 0;
  std::uint64_t leases = 0;
  std::uint64_t watchers = 0;
  std::uint64_t idempotency_keys = 0;
  std::uint64_t idempotency_bytes = 0;
  /// The limits in force. All of them have a value.
  Limits limits;
};

namespace detail {

inline StoreStatus store_status(const libraft_store_status *raw) noexcept {
  const Limits limits{raw->quota_bytes, from_milliseconds(raw->history_ms),
                      from_milliseconds(raw->idempotency_window_ms), raw->idempotency_bytes_max,
                      from_milliseconds(raw->lock_ttl_ms_max)};
  return {raw->revision,         raw->compacted_revision, raw->applied_index, raw->keys,
          raw->used_bytes,       raw->history_bytes,      raw->leases,        raw->watchers,
          raw->idempotency_keys, raw->idempotency_bytes,  limits};
}

}  // namespace detail
LIBRAFT_NAMESPACE_END

#endif
