// Calls the bank: ./teller DIRECTORY METHOD ACCOUNT [CENTS [IDEMPOTENCY_KEY]]
#include <iostream>
#include <libraft.hpp>

std::string call(const std::vector<std::string> &arguments) {
  if (arguments.size() < 3) throw std::invalid_argument("give DIRECTORY METHOD ACCOUNT");
  const std::string &directory = arguments[0], &method = arguments[1], &account = arguments[2];
  const std::string cents = arguments.size() > 3 ? arguments[3] : "";
  const std::string command = method + " " + account + " " + cents;
  // libraft repeats the command through a failover, and applies it once.
  libraft::ProposeOptions once;
  once.idempotent = true;
  if (arguments.size() > 4) once.idempotency_key = arguments[4];

  auto client = libraft::Client::attach(directory).value();
  if (method == "balance") return client.query(1, account).value().result;
  return client.propose(1, command, once).value().result;
}

int main(int count, char **arguments) try {
  std::cout << call({arguments + 1, arguments + count}) << "\n";
} catch (const std::exception &error) {
  std::cerr << error.what() << "\n";
  return 1;
}
