// The state machine of docs/tutorials/state-machine.md. A command is like "deposit ada 100".
#pragma once

#include <libraft.hpp>
#include <map>
#include <sstream>

class Bank : public libraft::StateMachine {
  libraft::Result<void> apply(libraft::ApplyRequest &request) override {
    for (const libraft::Entry entry : request.entries()) {
      const auto [account, cents] = parse(entry.data);
      if (cents == 0)
        request.refuse(entry.position, "give an account's name, and a positive number of cents");
      else if (balance(account) + cents < 0)
        request.refuse(entry.position, "insufficient funds");
      else
        request.set_result(entry.position, std::to_string(balances_[account] += cents));
    }
    return {};
  }

  // A query is the name of an account.
  libraft::Result<void> query(libraft::QueryRequest &request) override {
    request.set_result(std::to_string(balance(request.data().string())));
    return {};
  }

  libraft::Result<void> save_snapshot(libraft::SnapshotWriter &writer) override {
    std::string text;
    for (const auto &[account, cents] : balances_)
      text += account + " " + std::to_string(cents) + "\n";
    return writer.write(text);
  }

  libraft::Result<void> restore_snapshot(libraft::SnapshotReader &reader) override {
    std::string text(reader.info()->bytes, '\0');
    reader.read_exactly(text.data(), text.size()).value();
    balances_.clear();
    std::istringstream lines(text);
    for (std::string account; lines >> account;) lines >> balances_[account];
    return {};
  }

  // Returns the account and the change of its balance, which is 0 if the command is malformed.
  static std::pair<std::string, long long> parse(libraft::bytes_view command) {
    std::istringstream words(command.string());
    std::string method, account;
    long long cents = 0;
    words >> method >> account >> cents;
    if (!words.eof() || cents <= 0 || cents >= 1'000'000'000) return {};
    if (method == "deposit") return {account, cents};
    if (method == "withdraw") return {account, -cents};
    return {};
  }

  long long balance(const std::string &account) const {
    const auto found = balances_.find(account);
    return found == balances_.end() ? 0 : found->second;
  }

  std::map<std::string, long long> balances_;
};
