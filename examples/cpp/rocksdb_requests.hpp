// What kv_on_rocksdb.cpp and its client agree on: the region of a key, and the bytes of a request.
#ifndef ROCKSDB_REQUESTS_HPP
#define ROCKSDB_REQUESTS_HPP

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

namespace kv {

constexpr std::uint64_t default_regions = 64;

// FNV-1a. It decides where a key is stored, so it must be the same everywhere, and never change.
inline std::uint64_t fnv(std::string_view bytes, std::uint64_t hash = 0xcbf29ce484222325) {
  for (const char byte : bytes) hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
  return hash;
}

// The id of a key's group, from 1 on. Only the part before the first '/' counts, so related keys
// share a region.
inline std::uint64_t region_of(std::string_view key, std::uint64_t regions) {
  return 1 + fnv(key.substr(0, key.find('/'))) % regions;
}

// An entry is a list of operations, and a query is one. Each is a Head, the key and the value.
struct Head {
  // The first letter of put, del, expect or absent in an entry, and of get or keys in a query.
  std::int32_t kind;
  std::uint32_t key_bytes, value_bytes;
};
struct Operation {
  std::int32_t kind;
  std::string_view key, value;
};

inline std::string to_bytes(char kind, const std::string &key, const std::string &value = {}) {
  const Head head{kind, static_cast<std::uint32_t>(key.size()),
                  static_cast<std::uint32_t>(value.size())};
  return std::string(reinterpret_cast<const char *>(&head), sizeof head) + key + value;
}

// Returns no operations if the bytes are malformed.
inline std::vector<Operation> to_operations(std::string_view bytes) {
  std::vector<Operation> operations;
  while (!bytes.empty()) {
    Head head{};
    if (bytes.size() < sizeof head) return {};
    std::memcpy(&head, bytes.data(), sizeof head);
    const std::size_t length = sizeof head + head.key_bytes + head.value_bytes;
    if (length > bytes.size()) return {};
    operations.push_back({head.kind, bytes.substr(sizeof head, head.key_bytes),
                          bytes.substr(sizeof head + head.key_bytes, head.value_bytes)});
    bytes.remove_prefix(length);
  }
  return operations;
}

}  // namespace kv

#endif
