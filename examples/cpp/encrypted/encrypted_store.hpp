// A checkpoint store on SQLite, with encrypted values. Its keys hold only numbers of the library.
#ifndef ENCRYPTED_STORE_HPP
#define ENCRYPTED_STORE_HPP

#include <sqlite3.h>

#include <libraft/experimental.hpp>
#include <mutex>

#include "cipher.hpp"

class EncryptedStore final : public libraft::experimental::CheckpointStore {
 public:
  /// Throws if the secret is wrong. To the library, its files would look damaged.
  EncryptedStore(const Cipher &cipher, const std::string &path) : cipher_(cipher) {
    check(sqlite3_open(path.c_str(), std::out_ptr(database_)));
    run("pragma synchronous = extra");
    run("create table if not exists log (key blob primary key, value blob)");
    if (const auto any = run("select key, value from log limit 1")) cipher_.unseal(any->value);
  }

  libraft::Result<std::optional<Found>> first(Range keys) override {
    const std::scoped_lock lock(mutex_);
    auto found = run("select key, value from log where key >= ? and key < ? order by key limit 1",
                     {keys.start, keys.end});
    if (found) found->value = cipher_.unseal(std::move(found->value));
    return found;
  }

  libraft::Result<void> write(const std::vector<Range> &deleted,
                              const std::vector<Put> &puts) override {
    const std::scoped_lock lock(mutex_);
    run("begin");
    try {
      for (const Range &keys : deleted) {
        run("delete from log where key >= ? and key < ?", {keys.start, keys.end});
      }
      for (const Put &put : puts) {
        run("replace into log values (?, ?)", {put.key, cipher_.seal(put.value.string())});
      }
      run("commit");
    } catch (...) {
      sqlite3_exec(database_.get(), "rollback", nullptr, nullptr, nullptr);
      throw;
    }
    return {};
  }

  /// Each commit has synced.
  libraft::Result<void> sync() override { return {}; }

 private:
  /// Returns the first row, if that has two columns.
  std::optional<Found> run(const char *sql, std::initializer_list<libraft::bytes_view> blobs = {}) {
    std::unique_ptr<sqlite3_stmt, decltype(&sqlite3_finalize)> statement(nullptr, sqlite3_finalize);
    check(sqlite3_prepare_v2(database_.get(), sql, -1, std::out_ptr(statement), nullptr));
    for (int number = 0; const libraft::bytes_view blob : blobs) {
      check(sqlite3_bind_blob64(statement.get(), ++number, blob.data(), blob.size(), nullptr));
    }
    if (check(sqlite3_step(statement.get())) != SQLITE_ROW) return std::nullopt;
    const auto column = [&](int number) {
      const void *bytes = sqlite3_column_blob(statement.get(), number);
      const auto size = static_cast<std::size_t>(sqlite3_column_bytes(statement.get(), number));
      return libraft::bytes_view(bytes, size).string();
    };
    return Found{column(0), column(1)};
  }

  int check(int code) const {
    if (code == SQLITE_OK || code == SQLITE_ROW || code == SQLITE_DONE) return code;
    throw libraft::Error(code == SQLITE_FULL ? libraft::Code::no_space : libraft::Code::io,
                         sqlite3_errmsg(database_.get()));
  }

  Cipher cipher_;
  std::mutex mutex_;
  std::unique_ptr<sqlite3, decltype(&sqlite3_close)> database_{nullptr, sqlite3_close};
};

#endif
