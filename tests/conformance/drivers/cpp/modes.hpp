// The modes of the driver besides the line protocol.
#ifndef DRIVER_MODES_HPP
#define DRIVER_MODES_HPP

#include <string>

namespace driver {

/// One case of the exit matrix. Returns the exit code of the program.
int run_exit(const std::string &name, const std::string &directory);

}  // namespace driver

#endif
