#include <iostream>
#include <libraft.hpp>

// Prints the library version, and shows that a call on an empty node handle returns an error.
int main() {
  const libraft::Error error = libraft::Node().status().error();
  std::cout << "libraft " << libraft::version() << "\n";
  return error.code() == libraft::Code::invalid_argument ? 0 : 1;
}
