// Batches: entries that are proposed together.
#ifndef LIBRAFT_BATCH_HPP
#define LIBRAFT_BATCH_HPP

#include <cstddef>
#include <ranges>
#include <string>
#include <vector>

#include "bytes.hpp"

LIBRAFT_NAMESPACE_BEGIN

/// Entries for Group::propose_batch, stored contiguously. Proposing does not modify the batch: it
/// can be proposed again, or cleared and refilled without allocating.
class Batch {
 public:
  Batch() = default;
  /// Copies the entries of a range, such as a std::span of strings.
  template <std::ranges::input_range Entries>
    requires std::convertible_to<std::ranges::range_reference_t<Entries>, bytes_view>
  Batch(Entries &&entries) {
    for (auto &&entry : entries) {
      add(entry);
    }
  }

  /// Copies an entry to the end of the batch.
  void add(bytes_view entry) {
    if (entry.data() == nullptr && !entry.empty()) {
      has_null_ = true;  // the library will refuse the batch, as it refuses such an entry
      return;
    }
    data_.append(entry.text());
    offsets_.push_back(data_.size());
  }
  void clear() noexcept {
    data_.clear();
    offsets_.resize(1);
    has_null_ = false;
  }
  /// Reserves space for this many entries of this total size.
  void reserve(std::size_t entries, std::size_t bytes) {
    data_.reserve(bytes);
    offsets_.reserve(entries + 1);
  }

  /// How many entries there are.
  std::size_t size() const noexcept { return offsets_.size() - 1; }
  bool empty() const noexcept { return size() == 0; }

  /// The bytes of all entries and their offsets, including the end offset, in the form of the C
  /// API.
  const char *data() const noexcept { return has_null_ ? nullptr : data_.data(); }
  const std::size_t *offsets() const noexcept { return offsets_.data(); }

 private:
  std::string data_;
  std::vector<std::size_t> offsets_ = {0};
  bool has_null_ = false;
};

LIBRAFT_NAMESPACE_END

#endif
