// The snapshots of kv_on_rocksdb.cpp: a range of a RocksDB as a stream of sorted keys.
#ifndef ROCKSDB_SNAPSHOT_HPP
#define ROCKSDB_SNAPSHOT_HPP

#include <rocksdb/db.h>

#include <algorithm>
#include <cstdint>
#include <libraft.hpp>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace kv {

// What a state machine throws becomes the error that stops the group on this node.
inline void check(const rocksdb::Status &status) {
  if (!status.ok()) throw std::runtime_error("RocksDB: " + status.ToString());
}

// The keys that begin with `begin`. `end` is the first key after them.
struct Range {
  std::string begin, end;
};

// The keys of a range in order, from `from` on, without their common prefix.
class Scan {
 public:
  Scan(rocksdb::DB &db, const rocksdb::Snapshot *at, Range range, const std::string &from = {})
      : range_(std::move(range)), end_(range_.end) {
    rocksdb::ReadOptions options;
    options.snapshot = at;
    options.fill_cache = false;
    options.iterate_upper_bound = &end_;
    item_.reset(db.NewIterator(options));
    item_->Seek(range_.begin + from);
  }
  Scan(const Scan &) = delete;  // the iterator points to `end_`

  bool is_valid() const {
    check(item_->status());  // a failure must not look like the end
    return item_->Valid();
  }
  void next() { item_->Next(); }
  std::string_view key() const { return item_->key().ToStringView().substr(range_.begin.size()); }
  std::string_view value() const { return item_->value().ToStringView(); }

 private:
  const Range range_;
  const rocksdb::Slice end_;
  std::unique_ptr<rocksdb::Iterator> item_;
};

// A snapshot is this line, and then all keys of a scan. Each is the lengths of the key and of the
// value (four bytes each, little-endian), the key and the value.
//
// So equal states are equal bytes, and libraft sends a lagging member only what differs. The files
// of a checkpoint are quicker to restore, but differ between members and after each compaction.
constexpr std::string_view snapshot_format = "kv-on-rocksdb sorted keys 1\n";
// How much is passed to libraft or to RocksDB at a time.
constexpr std::size_t piece_bytes = 1 << 20;

inline void append_length(std::string &to, std::size_t length) {
  for (int shift = 0; shift < 32; shift += 8) to += static_cast<char>(length >> shift);
}

inline std::size_t to_length(std::string_view bytes) {
  std::size_t length = 0;
  for (std::size_t i = 0; i < 4; ++i)
    length |= std::size_t{static_cast<unsigned char>(bytes[i])} << (8 * i);
  return length;
}

// Writes fail once the request is cancelled, which ends the scan.
inline void write_keys(Scan &&item, libraft::SnapshotWriter &writer) {
  std::string piece(snapshot_format);
  for (; item.is_valid(); item.next()) {
    append_length(piece, item.key().size());
    append_length(piece, item.value().size());
    piece.append(item.key()).append(item.value());
    if (piece.size() < piece_bytes) continue;
    writer.write(piece).value();
    piece.clear();
  }
  writer.write(piece).value();
}

// Buffers a snapshot, so that a small key does not cost a call to libraft.
class BufferedReader {
 public:
  explicit BufferedReader(libraft::SnapshotReader &reader)
      : reader_(reader), unread_bytes_(reader.info().value().bytes) {}

  bool is_at_end() const { return unread_bytes_ == 0 && position_ == buffer_.size(); }

  // The next bytes. They are valid until the next call.
  std::string_view take(std::size_t length) {
    if (const std::size_t held = buffer_.size() - position_; held < length) {
      if (length - held > unread_bytes_) throw std::runtime_error("the snapshot ends too early");
      const std::size_t more = std::min<std::uint64_t>(length - held + piece_bytes, unread_bytes_);
      buffer_.erase(0, std::exchange(position_, 0)).resize(held + more);
      reader_.read_exactly(buffer_.data() + held, more).value();
      unread_bytes_ -= more;
    }
    return std::string_view(buffer_).substr(std::exchange(position_, position_ + length), length);
  }

 private:
  libraft::SnapshotReader &reader_;
  std::uint64_t unread_bytes_;
  std::string buffer_;
  std::size_t position_ = 0;
};

// Fills an empty range. The keys are durable after the next sync of RocksDB's log.
inline void read_keys(rocksdb::DB &db, const Range &range, libraft::SnapshotReader &reader) {
  BufferedReader input(reader);
  if (input.take(snapshot_format.size()) != snapshot_format)
    throw std::runtime_error("the snapshot was not written by this version of this program");
  while (!input.is_at_end()) {
    rocksdb::WriteBatch batch;
    while (!input.is_at_end() && batch.GetDataSize() < piece_bytes) {
      const std::size_t key_bytes = to_length(input.take(4));
      const std::size_t value_bytes = to_length(input.take(4));
      const std::string_view both = input.take(key_bytes + value_bytes);
      const std::string key = range.begin + std::string(both.substr(0, key_bytes));
      check(batch.Put(key, both.substr(key_bytes)));
    }
    check(db.Write({}, &batch));
  }
}

}  // namespace kv

#endif
