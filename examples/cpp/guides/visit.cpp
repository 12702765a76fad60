// A client of a store, and of a counter in group 7: ./visit KEY_FILE ADDRESS,ADDRESS...
#include <iostream>
#include <libraft.hpp>

int main(int count, char **arguments) {
  if (count != 3) return 2;
  const std::string key_file = arguments[1], addresses = arguments[2];

  auto store = libraft::Store::connect(addresses, key_file).value();
  store.put("flags/dark-mode", "on").value();

  auto client = libraft::Client::connect(addresses, key_file).value();
  client.propose(7, "+1").value();
  auto answer = client.query(7, "").value().result;
  std::cout << "the counter is " << answer << "\n";
}
