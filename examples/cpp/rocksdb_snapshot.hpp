// The snapshots of kv_on_rocksdb.cpp: a RocksDB as a stream of sorted keys.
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

// A snapshot is this line, and then all keys in order. Each is the lengths of the key and of the
// value (four bytes each, little-endian), the key and the value.
//
// So equal states are equal bytes, and libraft sends a lagging member only what differs. The files
// of a checkpoint are quicker to restore, but differ between members and after each compaction.
// docs/snapshots.md compares the two, also for backups.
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
inline void write_keys(rocksdb::DB &db, const rocksdb::Snapshot *snapshot,
                       libraft::SnapshotWriter &writer) {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> item(db.NewIterator(options));
  std::string piece(snapshot_format);
  for (item->SeekToFirst(); item->Valid(); item->Next()) {
    append_length(piece, item->key().size());
    append_length(piece, item->value().size());
    piece.append(item->key().ToStringView()).append(item->value().ToStringView());
    if (piece.size() < piece_bytes) continue;
    writer.write(piece).value();
    piece.clear();
  }
  check(item->status());  // an iterator that has failed is not valid either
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

// Fills an empty database. It is durable on return.
inline void read_keys(rocksdb::DB &db, libraft::SnapshotReader &reader) {
  BufferedReader input(reader);
  if (input.take(snapshot_format.size()) != snapshot_format)
    throw std::runtime_error("the snapshot was not written by this version of this program");
  rocksdb::WriteOptions without_log;  // an incomplete database is never used
  without_log.disableWAL = true;
  while (!input.is_at_end()) {
    rocksdb::WriteBatch batch;
    while (!input.is_at_end() && batch.GetDataSize() < piece_bytes) {
      const std::size_t key_bytes = to_length(input.take(4));
      const std::size_t value_bytes = to_length(input.take(4));
      const std::string_view both = input.take(key_bytes + value_bytes);
      check(batch.Put(both.substr(0, key_bytes), both.substr(key_bytes)));
    }
    check(db.Write(without_log, &batch));
  }
  check(db.Flush({}));
}

}  // namespace kv

#endif
