// Prints the warnings of RocksDB, instead of writing its file LOG. A RocksDB that was built with
// assertions, as Debian's is, aborts the process if it appends to that file after a full disk.
#ifndef ROCKSDB_LOGGER_HPP
#define ROCKSDB_LOGGER_HPP

#include <rocksdb/env.h>

#include <cstdarg>
#include <cstdio>

namespace kv {

class RocksLogger : public rocksdb::Logger {
 public:
  RocksLogger() : Logger(rocksdb::WARN_LEVEL) {}

  using Logger::Logv;
  void Logv(const char *format, va_list arguments) override {
    char line[1024];
    std::vsnprintf(line, sizeof line, format, arguments);
    std::fprintf(stderr, "kv: RocksDB: %s\n", line);
  }

  // RocksDB would list all its options at every start.
  void LogHeader(const char *, va_list) override {}
};

}  // namespace kv

#endif
